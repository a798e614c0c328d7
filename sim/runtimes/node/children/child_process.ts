/**
 * `child_process` and `cluster`. Each process has its own instance of Node's modules, over replacements for
 * the native Process and Pipe. Only Node itself can be started: any other program does not exist (ENOENT).
 *
 * `cluster` differs from Node in one respect. The primary does not accept connections and hand them on.
 * Instead each worker listens on the port itself, and the machine gives them the connections in turn.
 */
import type * as NodeFs from 'node:fs';
import { posix } from 'node:path';
import { msg } from '../../../base/message.ts';
import { splitFlags } from '../../flags.ts';
import { builtinOf, defineBuiltin } from '../builtins.ts';
import { instantiateBuiltin, internalBinding, requireInternal } from '../internals.ts';
import { evalName, evalSourceOf, nodeValueFlags } from '../launch/flags.ts';
import { childProgram } from '../loader/program.ts';
import { errno } from '../net/addresses.ts';
import { TcpHandle } from '../net/socket_handles.ts';
import {
  type ActiveHandle,
  type Callback,
  current,
  currentOrNone,
  type NodeProcess,
  notSimulatedStub,
  unavailableError,
} from '../process.ts';
import { signalNameOf } from '../../javascript/process.ts';
import { onProcessStart } from '../process_object.ts';
import { ChildPipe } from './pipe.ts';
import type { ChildEvent, Redirection, TaskCalls } from '../tasks.ts';

/** One of a child's streams, as Node passes it to the native `spawn`. */
interface Stdio {
  readonly type: string;
  readonly fd?: number;
  readonly handle?: ChildPipe;
}

const onlyNode = msg('node/advice-only-node', 'only Node can be started, without a shell');
const useFork = msg('node/advice-fork', 'use fork, spawn or execFile');
const refuseRedirection = notSimulatedStub(
  "redirecting a child's stdio to a file or a socket",
  msg('node/advice-pipe', "use 'pipe', 'inherit' or 'ignore'"),
);
const refuseSharedPath = notSimulatedStub(
  'sharing a Unix socket or a descriptor in a cluster',
  msg('node/advice-shared-port', 'listen on a port'),
);

const isNode = (file: string): boolean => posix.basename(file) === 'node';

/** Stands in for Node's native Process. */
class ProcessHandle implements ActiveHandle {
  readonly what = 'child process';
  pid: number | undefined;
  declare onexit: (code: number, signal: string) => void;
  private readonly process = current();
  private isRunning = false;

  /** The first of `args` is the program's name. */
  spawn(
    file: string,
    args: string[],
    cwd: string | undefined,
    envPairs: string[] | undefined,
    stdio: Stdio[],
  ): number {
    const { process } = this;
    const { flags, rest } = splitFlags(args.slice(1), nodeValueFlags);
    const [execArgv, source] = [flags.flatMap(({ words }) => words), evalSourceOf(flags)];
    const folder = posix.resolve(cwd ?? '');
    const isRunnable = isNode(file) && (source ?? rest[0]) !== undefined;
    if (!isRunnable) unavailableError(`starting ${commandOf(file, args)}`, onlyNode);
    if (!isRunnable || !(builtinOf(process, 'fs') as typeof NodeFs).existsSync(folder)) {
      // The streams of a child that never started end at once.
      for (const { handle } of stdio)
        if (handle instanceof ChildPipe) process.remote<TaskCalls>().send.closePort(handle.connectToChild());
      return errno('ENOENT');
    }
    if (stdio.some(({ type, fd = 0 }) => type === 'wrap' || fd > 2)) refuseRedirection();
    const pipes = stdio.map(({ handle }) => handle?.connectToChild());
    const redirect = (descriptor: number): Redirection => {
      const [port, from] = [pipes[descriptor], stdio[descriptor]?.fd];
      return port === undefined ? (from === 1 || from === 2 ? from : 'ignore') : { port };
    };
    const env = Object.fromEntries(
      (envPairs ?? []).map((pair) => [pair.replace(/=.*/s, ''), pair.replace(/^.*?=/s, '')]),
    );
    const entry = posix.resolve(
      folder,
      source === undefined ? (rest.shift() as string) : evalName(source, flags),
    );
    const onEvent = process.bound((...event: ChildEvent) => {
      if (event[0] !== 'exit') return;
      this.close();
      this.onexit(event[1] & 255, signalNameOf(event[2]) ?? '');
    });
    this.pid = process.remote<TaskCalls>().call.spawnProcess(
      {
        executable: childProgram(process, { entry, source, args: rest, env }),
        setup: { cwd: folder, execArgv, parentPid: process.spec.pid, pipes, isEval: source !== undefined },
        outputs: [redirect(1), redirect(2)],
        ports: pipes.filter((port) => port !== undefined),
      },
      process.registerOnce(onEvent),
    );
    this.isRunning = true;
    this.ref();
    return 0;
  }

  kill(signal: number): number {
    return this.isRunning && this.process.remote<TaskCalls>().call.signal(this.pid ?? 0, signal)
      ? 0
      : errno('ESRCH');
  }

  ref(): void {
    if (this.isRunning) this.process.activeHandles.add(this);
  }

  unref(): void {
    this.process.activeHandles.delete(this);
  }

  close(): void {
    this.isRunning = false;
    this.unref();
  }
}

/** Names a command for a warning. For a shell, that is the command that it was to run. */
function commandOf(file: string, [, option, line = '']: readonly string[]): string {
  return option === '-c' ? `\`${line.split(' ', 1)[0]}\` in a shell` : `\`${file}\``;
}

function spawnSync({ file, args }: { readonly file: string; readonly args: readonly string[] }): object {
  if (isNode(file)) unavailableError('starting Node synchronously', useFork);
  else unavailableError(`starting ${commandOf(file, args)}`, onlyNode);
  return {
    error: errno(isNode(file) ? 'ENOSYS' : 'ENOENT'),
    status: null,
    signal: null,
    output: null,
    pid: 0,
  };
}

// --- cluster

/** A worker's request to listen. */
interface ServerQuery {
  readonly act: string;
  readonly address: string | null;
  readonly port: number;
  readonly addressType: number;
  readonly flags?: number;
}

/** Returns a handle that is bound to the address, or an error number. */
function bind({ address, addressType, flags }: ServerQuery, port: number): TcpHandle | number {
  const handle = new TcpHandle(0);
  const status =
    address !== null && addressType === 4
      ? handle.bind(address, port, flags)
      : handle.bind6(address ?? '::', port, flags);
  return status === 0 ? handle : status;
}

/** The primary's record of a port that its workers share. It replaces both of Node's scheduling policies. */
class SharedPort {
  private readonly workers = new Set<number>();
  private readonly status: number;
  private readonly address: { port?: number } = {};

  /** It listens for an instant, to learn whether the port is free, or which port 0 stands for. */
  constructor(_key: string, _address: unknown, query: ServerQuery) {
    const handle = bind(query, query.port);
    this.status = typeof handle === 'number' ? handle : handle.listen();
    if (typeof handle === 'number') return;
    handle.getsockname(this.address);
    handle.close();
  }

  add({ id }: { readonly id: number }, reply: Callback): void {
    this.workers.add(id);
    reply(this.status, { sharedPort: this.address.port }, null);
  }

  has({ id }: { readonly id: number }): boolean {
    return this.workers.has(id);
  }

  /** Returns whether that was the last worker. */
  remove({ id }: { readonly id: number }): boolean {
    return this.workers.delete(id) && this.workers.size === 0;
  }
}

/**
 * Makes a worker bind the port itself when the primary's response arrives, where Node would pass a handle.
 */
function withOwnListeners(utils: Readonly<Record<'sendHelper', Callback>>): object {
  const sendHelper = (target: unknown, message: ServerQuery, handle: unknown, then: Callback): unknown => {
    if (message.act !== 'queryServer') return utils.sendHelper(target, message, handle, then);
    if (!(message.port >= 0)) refuseSharedPath();
    return utils.sendHelper(target, message, handle, (reply: { errno: number; sharedPort: number }) =>
      then(reply, reply.errno === 0 ? bind(message, reply.sharedPort) : undefined),
    );
  };
  return { ...utils, sendHelper };
}

// --- Each process's instances of Node's modules

const instancesOf = () => new Map<string, unknown>();

function load(process: NodeProcess, id: string): unknown {
  if (id === 'fs' || id === 'timers') return builtinOf(process, id);
  if (/^internal\/cluster\/\w+_handle$/.test(id)) return SharedPort;
  if (!/^(?:internal\/)?(?:child_process$|cluster\b)/.test(id)) return undefined;
  const instances = process.own(instancesOf);
  if (!instances.has(id)) {
    const exports = instantiateBuiltin(id, {
      process: process.api,
      modules: (name) => load(process, name),
      bindings: {
        process_wrap: {
          ...(internalBinding('process_wrap') as object),
          Process: ProcessHandle,
          getEnvPairs: () => Object.entries(process.api.env ?? {}).map((pair) => pair.join('=')),
        },
        pipe_wrap: { ...(internalBinding('pipe_wrap') as object), Pipe: ChildPipe },
        spawn_sync: { spawn: spawnSync },
      },
    });
    instances.set(id, id === 'internal/cluster/utils' ? withOwnListeners(exports as never) : exports);
  }
  return instances.get(id);
}

/**
 * Does what Node does before it runs a child's script: it connects stdin, the IPC channel and the cluster.
 */
function connectToParent(process: NodeProcess): void {
  const { api, spec } = process;
  const { env = {} } = api;
  if (spec.child?.pipes[0] !== undefined) {
    let stdin: object | undefined;
    const open = (pipe = new ChildPipe()): object => (
      pipe.open(0),
      Object.assign(pipe.toSocket('readable'), { fd: 0 })
    );
    Object.defineProperty(api, 'stdin', {
      configurable: true,
      enumerable: true,
      get: () => (stdin ??= open()),
    });
  }
  const { NODE_CHANNEL_FD: descriptor, NODE_CHANNEL_SERIALIZATION_MODE: serialization } = env;
  if (spec.child?.pipes[Number(descriptor)] === undefined) return;
  delete env['NODE_CHANNEL_FD'];
  delete env['NODE_CHANNEL_SERIALIZATION_MODE'];
  (builtinOf(process, 'child_process') as Record<'_forkChild', Callback>)._forkChild(
    Number(descriptor),
    serialization,
  );
  if (env['NODE_UNIQUE_ID'] === undefined) return;
  process.sharesPorts = true;
  (builtinOf(process, 'cluster') as Record<'_setupWorker', Callback>)._setupWorker();
  delete env['NODE_UNIQUE_ID'];
}

/** Gives each process its own `child_process` and `cluster`. */
export function installChildProcesses(): void {
  for (const name of ['child_process', 'cluster'])
    defineBuiltin(name, (process) => load(process, name) as object);
  onProcessStart(connectToParent);
  // `net` is shared by all processes, and asks the thread's instance of `cluster` before it listens.
  Object.defineProperties(requireInternal('cluster'), {
    isPrimary: { get: () => currentOrNone()?.sharesPorts !== true },
    _getServer: { get: () => Reflect.get(builtinOf(current(), 'cluster'), '_getServer') as unknown },
  });
}
