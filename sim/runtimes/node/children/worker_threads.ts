/**
 * `worker_threads`. A worker is a task like a child process, with its own globals, modules and event loop. It
 * shares its process's pid, output and futexes, and ends with the thread that started it.
 */
import { EventEmitter } from 'node:events';
import { posix } from 'node:path';
import { Readable, type Writable } from 'node:stream';
import real from 'node:worker_threads';
import { msg } from '../../../base/message.ts';
import { defineBuiltin } from '../builtins.ts';
import { requireInternal } from '../internals.ts';
import { simulatedPathOfUrl } from '../linux.ts';
import { reach } from '../isolation.ts';
import { childProgram } from '../loader/program.ts';
import {
  type ActiveHandle,
  current,
  type NodeProcess,
  notSimulatedStub,
  unavailableError,
  replace,
  replaceMembers,
} from '../process.ts';
import { onProcessStart } from '../process_object.ts';
import { shapeLike } from '../shapes.ts';
import { evalName } from '../launch/flags.ts';
import {
  BroadcastChannel,
  MessageChannel,
  MessagePort,
  openPort,
  pack,
  receiveMessageOnPort,
  unpack,
} from './message_port.ts';
import { ChildPipe } from './pipe.ts';
import type { ChildEvent, Redirection, TaskCalls } from '../tasks.ts';

const { codes } = requireInternal('internal/errors') as {
  readonly codes: Record<'ERR_INVALID_ARG_TYPE' | 'ERR_WORKER_PATH', new (...args: unknown[]) => Error>;
};
/** Unlike the structured clone, these keep an error's own properties, such as its `code`. */
const { serializeError, deserializeError } = requireInternal('internal/error_serdes') as {
  readonly serializeError: (error: unknown) => Uint8Array;
  readonly deserializeError: (bytes: Uint8Array) => unknown;
};

/** The data that a new worker gets from the thread that starts it, in one structured clone. */
interface Inheritance {
  readonly workerData: unknown;
  readonly environmentData: Map<unknown, unknown>;
  readonly resourceLimits: object;
}

/** Returns the values of `worker_threads` that describe the current thread. */
function threadOf({ spec }: NodeProcess) {
  const thread = spec.child?.thread;
  const inherited = thread && (unpack(thread.inheritance).value as Inheritance);
  return {
    environmentData: inherited?.environmentData ?? new Map<unknown, unknown>(),
    members: {
      isMainThread: thread === undefined,
      threadId: thread?.id ?? 0,
      threadName: thread?.name ?? '',
      parentPort: thread === undefined ? null : openPort(thread.parentPort),
      workerData: inherited === undefined ? null : inherited.workerData,
      resourceLimits: inherited?.resourceLimits ?? {},
    },
  };
}

/** Returns the path and, if the script is not a file, its text. */
function scriptOf(given: unknown, isEval: boolean): { entry: string; source?: string } {
  if (isEval) return { entry: posix.resolve(evalName(String(given))), source: String(given) };
  if (given instanceof URL && given.protocol === 'data:')
    return {
      entry: posix.resolve('[worker eval].mjs'),
      source: `await import(${JSON.stringify(given.href)});`,
    };
  if (given instanceof URL) return { entry: simulatedPathOfUrl(given) };
  if (typeof given !== 'string') throw new codes.ERR_INVALID_ARG_TYPE('filename', ['string', 'URL'], given);
  if (!/^\.{0,2}\//.test(given)) throw new codes.ERR_WORKER_PATH(given);
  return { entry: posix.resolve(given) };
}

const defaultLimits = {
  maxYoungGenerationSizeMb: 48,
  maxOldGenerationSizeMb: 2048,
  codeRangeSizeMb: 0,
  stackSizeMb: 4,
};

class Worker extends EventEmitter {
  /** -1 once the thread has exited. */
  threadId: number;
  readonly threadName: string;
  readonly resourceLimits: object;
  readonly stdin: Writable | null;
  readonly stdout: Readable;
  readonly stderr: Readable;
  readonly performance = { eventLoopUtilization: () => ({ idle: 0, active: 0, utilization: 0 }) };
  readonly #process = current();
  readonly #handle: ActiveHandle = { what: 'thread' };
  readonly #port: MessagePort;
  /** Receives the error that ended the thread. */
  readonly #errorPort: MessagePort;

  constructor(script: unknown, options: real.WorkerOptions = {}) {
    super();
    const process = this.#process;
    const { api, spec } = process;
    const { call, send } = process.remote<TaskCalls>();
    const { entry, source } = scriptOf(script, options.eval === true);
    if (options.env === real.SHARE_ENV)
      unavailableError(
        'worker_threads.SHARE_ENV',
        msg('node/advice-env-copy', 'the worker gets a copy of process.env'),
      );
    const variables = Object.entries(
      typeof options.env === 'object' && options.env !== null ? options.env : (api.env ?? {}),
    );
    const env = Object.fromEntries(variables.map(([name, value]) => [name, String(value)]));
    const resourceLimits = (this.resourceLimits = { ...defaultLimits, ...options.resourceLimits });
    const { environmentData } = process.own(threadOf);
    const inheritance = pack(
      { workerData: options.workerData, environmentData, resourceLimits } satisfies Inheritance,
      options.transferList,
    );
    const [[ownPort, parentPort], [ownErrorPort, errorPort]] = [call.createChannel(), call.createChannel()];
    const handles = [options.stdin, options.stdout, options.stderr].map((isPiped) =>
      isPiped === true ? new ChildPipe() : undefined,
    );
    const pipes = handles.map((handle) => handle?.connectToChild());
    const redirect = (stream: 1 | 2, port = pipes[stream]): Redirection =>
      port === undefined ? stream : { port };
    const readable = (stream: 1 | 2): Readable =>
      handles[stream]?.toSocket('readable').unref() ?? Readable.from([]);
    [this.stdin, this.stdout, this.stderr] = [
      handles[0]?.toSocket('writable') ?? null,
      readable(1),
      readable(2),
    ];
    this.#port = openPort(ownPort);
    this.#errorPort = openPort(ownErrorPort);
    this.#port.on('message', (value: unknown) => this.emit('message', value));
    this.#port.unref();
    const id = (this.threadId = call.allocateThreadId());
    const name = (this.threadName = options.name ?? '');
    const callback = process.register(
      process.bound((...event: ChildEvent) => {
        if (event[0] === 'online') return void this.emit('online');
        process.unregister(callback);
        this.#onExit(event[1]);
      }),
    );
    send.spawnThread(
      id,
      {
        executable: childProgram(process, { entry, source, args: (options.argv ?? []).map(String), env }),
        setup: {
          cwd: posix.resolve(),
          execArgv: options.execArgv ?? api.execArgv ?? [],
          parentPid: spec.child?.parentPid ?? 1,
          pipes,
          isEval: false,
          thread: { id, name, parentPort, errorPort, inheritance },
        },
        outputs: [redirect(1), redirect(2)],
        ports: [parentPort, errorPort, ...inheritance.ports, ...pipes.filter((port) => port !== undefined)],
      },
      callback,
    );
    this.ref();
    process.later(() => api.emit('worker', this), 0);
  }

  #onExit(code: number): void {
    this.unref();
    this.threadId = -1;
    const failure = receiveMessageOnPort(this.#errorPort);
    this.#errorPort.close();
    for (let next; (next = receiveMessageOnPort(this.#port)) !== undefined;)
      this.emit('message', next.message);
    this.#port.close();
    if (failure !== undefined)
      this.#process.attempt(() => this.emit('error', deserializeError(failure.message as Uint8Array)));
    this.emit('exit', code);
    this.removeAllListeners();
  }

  postMessage(...args: Parameters<MessagePort['postMessage']>): void {
    this.#port.postMessage(...args);
  }

  terminate(): Promise<number | undefined> {
    if (this.threadId < 0) return Promise.resolve(undefined);
    this.ref();
    this.#process.remote<TaskCalls>().send.terminateThread(this.threadId);
    return new Promise((resolve) => this.once('exit', resolve));
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.terminate();
  }

  ref(): void {
    if (this.threadId >= 0) this.#process.activeHandles.add(this.#handle);
  }

  unref(): void {
    this.#process.activeHandles.delete(this.#handle);
  }
}

/** Makes a worker's uncaught error an `error` event of its `Worker`. */
function reportErrorsToParent(process: NodeProcess): void {
  const thread = process.spec.child?.thread;
  if (thread === undefined) return;
  process.onFatalError = (error) =>
    process
      .remote<TaskCalls>()
      .send.sendOnPort(thread.errorPort, { value: new Uint8Array(serializeError(error)), ports: [] });
}

function createModule(process: NodeProcess): object {
  const { members, environmentData } = process.own(threadOf);
  reach(process, 'worker classes', () => [Worker, MessageChannel, MessagePort, BroadcastChannel]);
  const unsupported = ['moveMessagePortToContext', 'postMessageToThread'];
  const functions = {
    ...Object.fromEntries(unsupported.map((name) => [name, notSimulatedStub(`worker_threads.${name}`)])),
    receiveMessageOnPort,
    getEnvironmentData: (key: unknown) => environmentData.get(key),
    setEnvironmentData: (key: unknown, value: unknown) =>
      void (value === undefined ? environmentData.delete(key) : environmentData.set(key, value)),
  };
  return replaceMembers(
    { ...real, ...members, Worker, MessageChannel, MessagePort, BroadcastChannel },
    functions,
  );
}

/** Gives each thread its own `worker_threads`, and replaces the global channels. */
export function installWorkerThreads(): void {
  for (const name of Object.getOwnPropertyNames(real.Worker.prototype))
    if (/^(?:get|start|cpu)/.test(name))
      Reflect.set(Worker.prototype, name, notSimulatedStub(`Worker.${name}`));
  // This is also `navigator.locks`. Its locks belong to the real process.
  for (const name of ['request', 'query'])
    replace(Object.getPrototypeOf(real.locks), name, () => notSimulatedStub(`locks.${name}`));
  defineBuiltin('worker_threads', createModule);
  onProcessStart(reportErrorsToParent);
  shapeLike(real.Worker, Worker);
  replaceMembers(globalThis, { MessageChannel, MessagePort, BroadcastChannel });
}
