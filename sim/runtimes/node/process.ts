/**
 * A simulated Node process. All processes share one worker thread and take turns. A turn is the handling of
 * one event:
 *
 *     the simulation has an event for a process -> it becomes `current` -> its callback runs
 *     -> Node's event loop runs until it is idle
 *
 * Promises, ticks, streams and Node's parsers run unmodified within the turn. Anything that would outlast the
 * turn (a timer, a socket, a file, the thread pool) is simulated, and completes in a later event. So one
 * process's code never runs in another's turn, and a single variable determines whose clock `Date.now()`
 * reads. No virtual time passes within a turn.
 *
 * A process that has ended may still have pending Promises. They settle, but their system calls have no
 * effect.
 */
import { AsyncResource } from 'node:async_hooks';
import { isUtf8 } from 'node:buffer';
import { EventEmitter } from 'node:events';
import type { SourceMap } from 'node:module';
import thread from 'node:process';
import timers from 'node:timers';
import { inspect, types } from 'node:util';
import { nsPerMs } from '../../../core/limits.ts';
import { emitUncaught } from '../javascript/process.ts';
import type { LogLevel } from '../../../core/ports.ts';
import { framesOf, locate } from '../../run/world/location.ts';
import { msg, type StructuredMessage } from '../../base/message.ts';
import { RandomStream } from '../../world/random.ts';
import {
  type CallbackId,
  createProxy,
  type NamedCall,
  type ProcessSpec,
  type WorldCalls,
} from './protocol.ts';
import type { Escape, Located, SystemCalls } from './system_calls.ts';
import { abortToEventLoop } from './abort.ts';
import {
  creationOf,
  forgetTicks,
  installCallSites,
  originHere,
  setCompleting,
  trackCallSites,
  withCallSite,
} from './call_sites.ts';
import { internalBinding } from './internals.ts';
import { PrintedErrors } from './printed_errors.ts';
import { defineLike } from './shapes.ts';

/** A function of the program or of Node, whose arguments are only passed on. */
export type Callback = (...args: unknown[]) => unknown;

export interface Turn {
  readonly process: NodeProcess;
  readonly work: () => unknown;
}

/**
 * Proxies for calling functions in the simulation's thread, either without waiting (`send`) or synchronously
 * (`call`).
 */
export interface Remote<Calls> {
  /**
   * Queues the call without waiting for a result. Queued calls are sent before the next synchronous call, or
   * when the process becomes idle. It does nothing once the process has ended.
   */
  readonly send: {
    readonly [Name in keyof Calls]: Calls[Name] extends (...args: infer Args) => unknown
      ? (...args: Args) => void
      : never;
  };
  /** Makes the call and blocks until its result arrives. It throws `Exit` once the process has ended. */
  readonly call: Calls;
}

/**
 * The members of a program's `process` object that the runtime reads. They are optional because detcd's
 * built-in programs, such as the etcd gateway, do not have them.
 */
export type ProcessApi = EventEmitter & { _exiting?: boolean } & Partial<
    Pick<NodeJS.Process, 'exitCode' | 'execArgv' | 'cwd' | 'umask' | 'env' | 'argv' | 'stdout' | 'stderr'>
  >;

/** Keeps a process alive, as a timer or a socket does in Node. */
export interface ActiveHandle {
  readonly what:
    'timer' | 'socket' | 'server' | 'operation' | 'pipe' | 'child process' | 'thread' | 'message port';
  /** An error whose stack shows where the handle was created. */
  readonly createdAt?: Error | undefined;
}

/** A file that a process has loaded. */
export interface Script {
  /** The simulated path. */
  readonly filename: string;
  readonly realPath: string | null;
  readonly sourceMap: (() => SourceMap) | undefined;
}

/** Thrown to unwind the program's stack after it calls `process.exit`. */
export class Exit extends Error {
  constructor() {
    super();
    onUnwind();
  }
}

/**
 * The minimum duration of a thread pool operation. An exponential delay with the same mean is added to it.
 */
const operationNs = 100_000;
/** The async id under which every turn begins. In Node, it is that of the entry module. */
const roundAsyncId = 1;

export class NodeProcess {
  readonly spec: ProcessSpec;
  readonly system = this.remote<SystemCalls>();
  readonly errors = new PrintedErrors(this.system.send, realStackOf);
  /** The promises that the entry module's top level has created, such as that of `main()`. */
  readonly mainPromises = new WeakSet<object>();
  readonly name: string;
  readonly random: RandomStream;
  /** The start time, on the machine's clock. */
  readonly startedNs: number;
  /**
   * The machine's monotonic time while the process handles the current event. `wallMs` is its wall-clock
   * time.
   */
  nowNs: number;
  wallMs = 0;
  /** The object that the program sees as `process`. */
  readonly api: ProcessApi = new EventEmitter();
  /** The loaded files, by the path that stack traces show. */
  readonly scripts = new Map<string, Script>();
  readonly activeHandles = new Set<ActiveHandle>();
  /**
   * The callbacks that stand for Node's native cleanup after the `exit` event, as with atexit(3). A fatal
   * signal skips them.
   */
  readonly atExit: (() => void)[] = [];
  /**
   * Callbacks that free resources which Node would otherwise retain, such as HTTP parsers. They run once,
   * after the process has ended.
   */
  readonly cleanups = new Set<() => void>();
  /**
   * The process counts as idle, which ends its turn, after this many consecutive event loop iterations
   * without activity. HTTP/2 raises the number, because it needs several iterations for its internal work.
   */
  idleIterations = 1;
  /** Whether the process uses AsyncLocalStorage. If so, callbacks must be bound to their async context. */
  keepsContext = false;
  /** Whether other processes may listen on the same ports, as the workers of a cluster do. */
  sharesPorts = false;
  /** Whether the entry module is suspended in a top-level await. */
  isLoading = false;
  /** See `process.setUncaughtExceptionCaptureCallback`. */
  captureUncaught: Callback | null = null;
  /** See `process.addUncaughtExceptionCaptureCallback`. The latest comes first. */
  readonly addedCaptures: Callback[] = [];
  /** The value of `--unhandled-rejections`. */
  rejectionMode = 'throw';
  /** The value of `--max-http-header-size`. */
  httpHeaderBytesMax = 16_384;
  /** Whether it has `--zero-fill-buffers`. */
  zeroesBuffers = false;
  /** Set by `markOver`. */
  isOver = false;
  /** Whether it is exiting because no handle keeps it alive. */
  hasRunOutOfWork = false;
  /** Called when the process ends, before its stack unwinds. */
  onOver: (() => void) | null = null;
  /** Set by work that would take an iteration of a real event loop, such as closing a handle. */
  hasIterated = false;
  /** Set in a worker thread, whose uncaught error goes to its parent instead of failing the run. */
  onFatalError: ((error: unknown) => void) | null = null;
  /** Grows with each system call and each turn. While it stays the same, so does the simulated world. */
  worldVersion = 0;
  /** The last async id that it has used. It is out of date while the process runs. */
  lastAsyncId = roundAsyncId;
  private readonly delays: RandomStream;
  private readonly instances = new Map<unknown, unknown>();
  private readonly world: WorldCalls;
  private readonly batch: NamedCall[] = [];
  private readonly callbacks = new Map<number, (...args: never) => unknown>();
  private lastCallback = 0;

  constructor(spec: ProcessSpec, nowNs: number, world: WorldCalls) {
    this.spec = spec;
    this.world = world;
    this.name = spec.name;
    this.random = new RandomStream(spec.randomPath);
    this.delays = this.random.fork('delays');
    this.startedNs = this.nowNs = nowNs;
    if (spec.capture === 'sources') this.cleanups.add(trackCallSites());
    // A program's sockets and files refer to this object. If it logs one, it must not reach the runtime's
    // state, which differs between a run and its replay.
    for (const key of Object.keys(this)) Reflect.defineProperty(this, key, { enumerable: false });
  }

  [inspect.custom](): string {
    return '[process]';
  }

  get uptimeMs(): number {
    return (this.nowNs - this.startedNs) / nsPerMs;
  }

  /** Returns typed proxies for the functions that the simulation's thread provides to this process. */
  remote<Calls>(): Remote<Calls> {
    return {
      send: createProxy((call) => {
        this.worldVersion++;
        if (!this.isOver) this.batch.push(this.located(call));
      }),
      call: createProxy((call) => {
        if (this.isOver) throw new Exit();
        try {
          return this.world.systemCall(this.takeBatch(), this.located(call));
        } catch (error) {
          if ((error as Error).name !== 'ProcessEnded') throw error;
          // A fault has landed at the boundary of this call or of a queued one.
          this.markOver();
          throw new Exit();
        }
      }),
    } as Remote<Calls>;
  }

  private located(call: NamedCall): NamedCall {
    return this.spec.capture === 'sources' ? withCallSite(call, realStackOf) : call;
  }

  /** Writes to stdout (`info`) or stderr. Binary data and parts of a character must stay bytes. */
  print(level: LogLevel, bytes: Buffer): void {
    const data = isUtf8(bytes) ? bytes.toString() : new Uint8Array(bytes);
    if (typeof data === 'string') this.errors.onOutput(data);
    this.system.send.print(level, data);
  }

  takeBatch(): NamedCall[] {
    this.worldVersion++;
    return this.batch.splice(0);
  }

  /**
   * Registers a callback, and returns an id with which the simulation's thread can call it. The id is valid
   * until `unregister`.
   */
  register<Args extends readonly unknown[]>(callback: (...args: Args) => unknown): CallbackId<Args> {
    this.callbacks.set(++this.lastCallback, callback);
    return this.lastCallback as CallbackId<Args>;
  }

  /** Like `register`, but the callback is unregistered after its first call. */
  registerOnce<Args extends readonly unknown[]>(callback: (...args: Args) => unknown): CallbackId<Args> {
    const id: CallbackId<Args> = this.register((...args: Args) => {
      this.unregister(id);
      callback(...args);
    });
    return id;
  }

  unregister(id: number): void {
    this.callbacks.delete(id);
  }

  invoke(id: number, args: readonly unknown[]): void {
    const callback = this.callbacks.get(id);
    if (callback !== undefined) Reflect.apply(callback, undefined, args);
  }

  /** Returns this process's instance of what `make` creates, creating it on first use. */
  own<Thing>(make: (process: NodeProcess) => Thing): Thing {
    if (!this.instances.has(make)) this.instances.set(make, make(this));
    return this.instances.get(make) as Thing;
  }

  /** Binds `work` to the current async context, if the process uses one. */
  bound<Args extends unknown[], Result>(work: (...args: Args) => Result): (...args: Args) => Result {
    return this.keepsContext ? AsyncResource.bind(work) : work;
  }

  /**
   * Runs `work` after a short delay, random by default, like a thread pool operation. Keeps the process alive
   * until then.
   */
  later(work: () => unknown, delayNs = operationNs + this.delays.exponential(operationNs)): void {
    this.system.send.post(this.registerOnce(this.awaited(work)), delayNs);
  }

  /** Spends time in a blocking call. Only a worker thread can wait. A main thread runs ahead of the world. */
  block(durationNs: number): void {
    if (durationNs <= 0) return;
    if (this.spec.child?.thread === undefined)
      [this.nowNs, this.wallMs] = this.system.call.runAhead(durationNs);
    else Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, durationNs / nsPerMs);
  }

  /** Wraps `work`, and keeps the process alive until the wrapper is called. */
  awaited<Args extends unknown[]>(work: (...args: Args) => unknown): (...args: Args) => void {
    const handle: ActiveHandle = { what: 'operation' };
    this.activeHandles.add(handle);
    // A wrapper for the origin would add a frame to the stacks that the program prints.
    const origin = this.spec.capture === 'sources' ? originHere() : undefined;
    return this.bound((...args: Args) => {
      this.activeHandles.delete(handle);
      setCompleting(origin);
      try {
        work(...args);
      } finally {
        setCompleting(undefined);
      }
    });
  }

  attempt(work: () => unknown, escape?: Escape): void {
    try {
      work();
    } catch (error) {
      this.onUncaught(error, escape);
    }
  }

  onUncaught(error: unknown, escape: Escape = 'throw', origin = 'uncaughtException'): void {
    if (this.isOver) return;
    this.errors.onSeen(error);
    try {
      // As in Node, the handlers get an Error for a rejection with any other value.
      const shown =
        origin === 'unhandledRejection' && !Object.hasOwn(Object(error), 'stack') && !(error instanceof Error)
          ? Object.assign(asError(error), { code: 'ERR_UNHANDLED_REJECTION' })
          : error;
      if (!emitUncaught(this.api, this, shown, origin)) this.fail(1, error, escape);
    } catch (handlerError) {
      // Node emits no 'exit' event after an error in the handler itself.
      this.api._exiting = true;
      this.fail(7, handlerError, 'throw');
    }
  }

  private fail(code: number, error: unknown, escape: Escape): void {
    if (this.onFatalError === null) return this.exit(code, asError(error), escape);
    this.onFatalError(error);
    this.exit(1);
  }

  onUnhandled(reason: unknown, promise: Promise<unknown>): void {
    if (this.isOver) return;
    this.attempt(() => {
      const mode = this.rejectionMode;
      const escape = this.mainPromises.has(promise) ? 'main' : 'rejection';
      this.errors.onSeen(reason);
      if ((mode !== 'strict' && this.api.emit('unhandledRejection', reason, promise)) || mode === 'none')
        return;
      if (mode.startsWith('warn')) {
        if (mode === 'warn-with-error-code') this.api.exitCode = 1;
        return this.system.send.log('warning', `UnhandledPromiseRejectionWarning: ${inspect(reason)}`);
      }
      const creation = creationOf(promise);
      if (creation !== undefined)
        this.system.send.addRejection(framesOf(realStackOf(creation)).map(({ source }) => source));
      this.onUncaught(reason, escape, 'unhandledRejection');
    });
  }

  /** Emits 'beforeExit'. */
  announceExit(): void {
    this.hasIterated = false;
    this.api.emit('beforeExit', this.api.exitCode ?? 0);
  }

  /** Exits because no handle keeps the process alive. */
  exitWhenIdle(): void {
    // As in Node, 'beforeExit' is emitted again if its listeners have given the event loop any work.
    if (this.hasIterated) return this.later(() => undefined);
    this.hasRunOutOfWork = true;
    if (this.isLoading)
      this.exit(13, this.onFatalError === null ? new Error('a top-level await never settled') : undefined);
    else this.exit(Number(this.api.exitCode ?? 0));
  }

  exit(code: number, thrown?: Error, escape: Escape = 'throw'): void {
    if (this.isOver) return;
    this.api.exitCode = code;
    if (this.api._exiting !== true) {
      this.api._exiting = true;
      // pino references its worker thread here, and then waits for it synchronously.
      const count = (): number => [...this.activeHandles].filter(({ what }) => what !== 'thread').length;
      const before = count();
      this.attempt(() => this.api.emit('exit', code));
      if (count() > before)
        this.system.send.log(
          'warning',
          "an 'exit' handler started a timer or a call, which will never complete",
        );
    }
    for (const work of this.atExit.splice(0)) work();
    // Read the exit code again, because an 'exit' handler may have changed it, possibly to a string.
    const exitCode: unknown = this.api.exitCode;
    this.end(Number(exitCode ?? 0), thrown, false, escape);
  }

  /** Ends the process without running its handlers. What it has written to its sockets is still sent. */
  end(code: number, thrown?: Error, bySignal = false, escape: Escape = 'throw'): void {
    this.system.send.exit(code, thrown && this.errors.describe(thrown, escape), bySignal);
    this.markOver();
  }

  /** Notes that the process has ended. Whatever code it still runs has no effect. */
  markOver(): void {
    this.isOver = true;
    this.onOver?.();
  }
}

/** Wraps a thrown value that is not an Error. */
export function asError(thrown: unknown): Error {
  return thrown instanceof Error ? thrown : new Error(`${inspect(thrown)} was thrown`);
}

// --- Running one process at a time, each until its event loop is idle (a turn)

let running: NodeProcess | null = null;
let hadActivity = false;
let realWorkCount = 0;
let heartbeat: (isSlow?: boolean) => void = () => undefined;
let resumeTurn: (() => void) | null = null;
let onUnwind = (): void => undefined;
/** A process that has ended, and has caught this many `Exit` errors in one turn, is aborted. */
const unwindsMax = 5000;
const { setImmediate: nextRound, clearImmediate: cancelRound } = timers;
/**
 * Index 1 counts the thread's pending immediates. A module that loads before `installTurns` keeps the real
 * `setImmediate`, as that of Blob streams does, and its work must not outlast the turn.
 */
const { immediateInfo } = internalBinding('timers') as { readonly immediateInfo: Uint32Array };

const { async_id_fields: asyncIds, constants } = internalBinding('async_wrap') as {
  readonly async_id_fields: Float64Array;
  readonly constants: { readonly kAsyncIdCounter: number };
};
const { kAsyncIdCounter } = constants;
/** Stands in for a process while none is running. */
const runtime = { lastAsyncId: 0 };

/**
 * Changes the current process. Node counts async ids for the whole thread, and prints them with every socket
 * and timer. So each process gets its own count.
 */
function setRunning(process: NodeProcess | null): void {
  (running ?? runtime).lastAsyncId = asyncIds[kAsyncIdCounter] as number;
  running = process;
  asyncIds[kAsyncIdCounter] = (running ?? runtime).lastAsyncId;
}

/** Creates a resource of the loop that runs the turns. How many it needs depends on real time. */
function withoutAsyncId<Result>(create: () => Result): Result {
  const last = asyncIds[kAsyncIdCounter] as number;
  asyncIds[kAsyncIdCounter] = roundAsyncId - 1;
  const result = create();
  asyncIds[kAsyncIdCounter] = last;
  return result;
}

/** Restarts the turn's limit of CPU time. With `isSlow`, it has no limit until the next heartbeat. */
export function sendHeartbeat(isSlow?: boolean): void {
  heartbeat(isSlow);
}

/** Returns the simulated process whose code is running now, or null if there is none. */
export function currentOrNone(): NodeProcess | null {
  return running;
}

/** Runs `work` while no process is the current one. */
export function withoutProcess<Result>(work: () => Result): Result {
  const process = running;
  setRunning(null);
  try {
    return work();
  } finally {
    setRunning(process);
  }
}

export function current(): NodeProcess {
  if (running === null)
    throw new Error(
      "internal error: a program's callback ran while the simulator had not scheduled any process",
    );
  return running;
}

/**
 * Records that the current process is still busy, so that it keeps running for at least one more event loop
 * iteration.
 */
export function markActivity(): void {
  hadActivity = true;
}

/**
 * Runs `work` after the pending ticks and Promises, but before the current process becomes idle. No virtual
 * time passes.
 */
export function soon(work: Callback, ...args: unknown[]): NodeJS.Immediate {
  markActivity();
  if (running !== null) running.hasIterated = true;
  return nextRound(() => {
    markActivity();
    work(...args);
  });
}

/**
 * Wraps real asynchronous work. The simulation blocks until the work is done, and the program receives the
 * result at a virtual time that the seed determines.
 */
export function awaitRealWork<Result>(work: Promise<Result>): Promise<Result> {
  const done = (): void => {
    if (--realWorkCount === 0 && resumeTurn !== null) resumeTurn();
  };
  realWorkCount++;
  work.then(done, done);
  return new Promise((resolve) => current().later(() => resolve(work)));
}

/**
 * Runs the turns that the generator yields, one after another. A turn runs some work in one process, and
 * lasts until the event loop is idle. `onTurn` is called between turns as a heartbeat.
 */
export function takeTurns<Result>(
  turns: Generator<Turn, Result>,
  onTurn: typeof sendHeartbeat,
): Promise<Result> {
  heartbeat = onTurn;
  return new Promise((resolve, reject) => {
    let idleCount = 0;
    let unwindsLeft = Infinity;
    let next: NodeJS.Immediate | undefined;
    const scheduleRound = (): void => void (next = withoutAsyncId(() => nextRound(round)));
    onUnwind = () => {
      if (running?.isOver !== true || --unwindsLeft > 0) return;
      unwindsLeft = unwindsMax;
      // The abort may skip the code that schedules the next round, or lose one that is scheduled.
      cancelRound(next);
      scheduleRound();
      abortToEventLoop();
    };
    const round = (): void => {
      // Unbound, all later turns would inherit the async context of the code that started the work.
      resumeTurn = realWorkCount > 0 ? withoutAsyncId(() => AsyncResource.bind(scheduleRound)) : null;
      if (realWorkCount > 0) return;
      idleCount = hadActivity || immediateInfo[1] !== 0 ? 0 : idleCount + 1;
      hadActivity = false;
      if (running !== null && idleCount < running.idleIterations) return scheduleRound();
      try {
        setRunning(null);
        onTurn();
        const step = turns.next();
        if (step.done === true) return resolve(step.value);
        idleCount = 0;
        const { process, work } = step.value;
        setRunning(process);
        forgetTicks();
        // The cleanups of a process that has ended earlier must all run.
        unwindsLeft = process.isOver ? Infinity : unwindsMax;
        process.attempt(work);
        scheduleRound();
      } catch (error) {
        reject(error as Error);
      }
    };
    scheduleRound();
  });
}

/**
 * Patches `setImmediate` and installs the error handlers that turns rely on. Call this before Node loads
 * HTTP/2, which captures `setImmediate` when it loads.
 */
export function installTurns(): void {
  Object.assign(timers, { setImmediate: soon });
  installCallSites();
  thread.on('uncaughtException', (error) => running?.onUncaught(error));
  thread.on('unhandledRejection', (reason, promise) => running?.onUnhandled(reason, promise));
  thread.on('rejectionHandled', (promise) => running?.api.emit('rejectionHandled', promise));
  thread.removeAllListeners('warning');
}

// --- Helpers for replacing Node's APIs

/** Replaces the function `holder[name]` with `make(original)`, which gets the original's shape. */
export function replace(
  holder: object,
  name: string,
  make: (original: Callback) => (this: never, ...args: never) => unknown,
): void {
  const original = Reflect.get(holder, name) as Callback;
  const replacement = make(original);
  defineLike(holder, name, replacement, holder);
  // A proxy shares the original's prototype, through which every instance would lead to the original.
  if (types.isProxy(replacement) && original.prototype?.constructor === original)
    original.prototype.constructor = replacement;
}

/** Like `Object.assign`, but each function gets the shape of the one that `model` has under its name. */
export function replaceMembers<Holder extends object, Members extends object>(
  holder: Holder,
  members: Members,
  model: object = holder,
): Holder & Members {
  for (const key of Reflect.ownKeys(members) as (keyof Members)[])
    if (typeof members[key] === 'function' && key in model) defineLike(holder, key, members[key], model);
    else Reflect.set(holder, key, members[key]);
  return holder as Holder & Members;
}

/** Captures a stack that is deep enough to reach the user's code through its libraries. */
export function captureStack(framesMax = 40): Error {
  const { stackTraceLimit } = Error;
  Error.stackTraceLimit = framesMax;
  const error = new Error();
  Error.stackTraceLimit = stackTraceLimit;
  return error;
}

/** Matches the path, line and column at the end of each frame of a stack trace. */
export const stackPosition =
  /(?<=at (?:async )?|\()((?:\/|file:|[A-Z]:)[^\n]*?):(\d+):(\d+)(?=\)?(?: \{)?$)/gm;

/** Returns an error's stack with the real paths of the current process's files, instead of simulated ones. */
export function realStackOf(error: Pick<Error, 'stack'>): string {
  return String(error.stack).replace(
    stackPosition,
    (_, path: string, line: string, column: string) =>
      `${running?.scripts.get(path)?.realPath ?? path}:${line}:${column}`,
  );
}

/** Returns the innermost stack frame in the user's own code or, if there is none, in a package. */
export function locationOf(error = captureStack()): Located {
  return locate(realStackOf(error));
}

/**
 * Returns a stub for a function or constructor that is not simulated. Calling it fails the run, even if the
 * program catches the error.
 */
export function notSimulatedStub(api: string, advice?: StructuredMessage): () => never {
  return function refuse() {
    const { name: machine, system } = current();
    const message =
      advice === undefined
        ? msg('node/not-simulated', '{machine}: {api} is not simulated', { machine, api })
        : msg('node/not-simulated-advice', '{machine}: {api} is not simulated: {advice}', {
            machine,
            api,
            advice,
          });
    system.send.reportObstacle({ ...message, kind: 'api', name: api, isBlocking: true }, locationOf());
    throw Object.assign(new Error(`${api} is not simulated`), { code: 'ENOSYS' });
  };
}

/**
 * Returns the error for a feature that libraries probe for and can do without, such as the inspector. The
 * program can catch it. The run gets a warning, and fails only if the program does.
 */
export function unavailableError(api: string, advice: StructuredMessage): Error {
  const message = msg('node/unavailable', '{api} is not simulated: {advice}', { api, advice });
  current().system.send.reportObstacle(
    { ...message, kind: 'api', name: api, isBlocking: false },
    locationOf(),
  );
  return Object.assign(new Error(message.message), { code: 'ENOSYS' });
}
