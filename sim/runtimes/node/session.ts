/**
 * The worker thread that runs Node programs, as the simulation's thread sees it. Programs need a thread of
 * their own, because replacing the clock, the sockets and the error handlers would break a test runner. All
 * runs share one worker, so that code is compiled once. Each run has a session in the worker, and several
 * sessions can be open at the same time.
 *
 * A program's own worker threads can block, so each borrows a further real thread while it runs.
 */
import { inspect } from 'node:util';
import { MessageChannel, type MessagePort, receiveMessageOnPort, type Worker } from 'node:worker_threads';
import { startThread } from '../../../core/host/threads.ts';
import { printError } from '../../../core/host/printing.ts';
import { UsageError } from '../../base/input.ts';
import { withoutWatchdog } from '../../run/machines/process.ts';
import type { ConditionProbe } from '../../run/world/conditions.ts';
import type { World } from '../../run/world/world.ts';
import type { SourceLine } from '../../trace/violation.ts';
import { watchForLoops } from '../../watchdog/watchdog.ts';
import { claimCallState, sharedCallTable } from '../../watchdog/watchdog_table.ts';
import { youngBytesOf } from '../../world/host_memory.ts';
import { CallField, openCall } from '../../world/open_call.ts';
import { Channel } from './channel.ts';
import { currentCoverage } from './code_coverage/counts.ts';
import { addInputs, type HostInput, type InputLog, inputsOf } from '../../host/inputs.ts';
import type { ProgramFiles } from './launch/executable.ts';
import { spinErrorName, turnSecondsMax, type WorkerCalls, type WorldCalls } from './protocol.ts';
import { threadVariablesOf } from './thread_variables.ts';

/** The maximum wall time for starting the worker thread. */
const startupMsMax = 120_000;
/** The watchdog normally leaves a thread within milliseconds of finding its spin. */
const leavingMsMax = 10_000;
/** The CPU time that a turn may have used when it polls. */
const pollingSecondsMax = 1;
/** With a smaller young generation, GC would promote the short-lived objects of pending calls. */
const youngMebibytes = 192;

/** A turn did not end, and its worker thread is gone. */
export class EndlessTurn extends UsageError {
  /** The line of the loop and its callers. Empty if the turn has used up the thread's memory. */
  readonly lines: readonly SourceLine[];

  constructor(lines: readonly SourceLine[]) {
    super('a Node program has spun or run out of memory, which has ended the worker thread of this run.');
    this.lines = lines;
  }
}

class WorkerThread {
  isTerminated = false;
  openSessions = 0;
  /** Whether V8's coverage counters are on. Runs that are not counted can use the thread all the same. */
  readonly hasCoverage: boolean;
  /**
   * The ids of processes that have ended, but whose resources in the worker have not been freed yet. A
   * process can end while the worker is still running its code, so `call` frees them at the start of the next
   * call.
   */
  readonly ended: number[] = [];
  /** The inputs that the worker has reported. See `WorkerCalls.closeSession`. */
  private readonly inputs: HostInput[] = [];
  private readonly channel: Channel<WorkerCalls>;
  private readonly worker: Worker;
  private readonly inspectPort = debugging?.port;
  /** The worker's row in the watchdog's table. Undefined during the startup, and under a debugger. */
  private callState: Int32Array | undefined;
  private hasStarted = false;
  /** A port that closes if the worker, which holds its other end, ends. */
  private lifeline: MessagePort;

  constructor(hasCoverage: boolean) {
    this.hasCoverage = hasCoverage;
    const { port1, port2 } = new MessageChannel();
    const shared = new Int32Array(new SharedArrayBuffer(4));
    const lifeline = new MessageChannel();
    this.lifeline = lifeline.port1;
    watchForLoops();
    this.worker = startThread('program', {
      workerData: { port: port2, shared, lifeline: lifeline.port2, youngBytes: youngBytesOf(youngMebibytes) },
      transferList: [port2, lifeline.port2],
      env: { ...threadVariablesOf(process.env), DETCD_INSPECT: this.inspectPort ?? '' },
      // See internals.ts.
      execArgv: ['--expose-internals'],
      resourceLimits: { maxYoungGenerationSizeMb: youngMebibytes },
    });
    // Ignore 'error' events. This thread is blocked during calls and would not receive them, so it detects
    // the worker's death by `lifeline`.
    this.worker.on('error', () => undefined).unref();
    this.channel = new Channel({ port: port1, shared }, (ms) => this.onSilence(ms));
    this.awaitStartup();
    if (hasCoverage) this.call((worker) => worker.startCoverage());
  }

  /** Blocks until the worker is ready. Throws UsageError if the startup fails. */
  private awaitStartup(): void {
    try {
      this.call((worker) => worker.release([]));
      this.hasStarted = true;
      if (this.inspectPort === undefined)
        this.callState = claimCallState(sharedCallTable(), this.worker.threadId);
      // That first call is still open. The watchdog would charge it with all that this thread does later.
      if (this.callState !== undefined) this.callState[CallField.limitSeconds] = 0;
    } catch (error) {
      this.retire();
      throw new UsageError(`the worker thread for Node programs did not start: ${(error as Error).message}`);
    }
  }

  /** Whether the worker has ended. */
  private hasDied(): boolean {
    const port = this.lifeline;
    // A blocked thread gets no 'close' event. But a port notices the end when it is read, and then it can no
    // longer be transferred.
    receiveMessageOnPort(port);
    try {
      this.lifeline = structuredClone(port, { transfer: [port] });
      return false;
    } catch (error) {
      // A test runner's sandbox may lack `structuredClone`.
      return (error as Error).name === 'DataCloneError';
    }
  }

  /** Called now and then while this thread waits for the worker. Throws if that will never respond. */
  private onSilence(ms: number): void {
    if (this.hasStarted) {
      if (this.isTerminated || this.hasDied()) throw new EndlessTurn([]);
      return;
    }
    if (ms > startupMsMax) throw new Error(`it has not responded for ${startupMsMax / 1000} s.`);
    if (!this.hasDied()) return;
    // The worker's own error arrives only when this thread's event loop runs again.
    this.worker.on('error', (cause) => printError(`${inspect(cause)}\n`));
    throw new Error(
      'it crashed while loading. Check the modules that NODE_OPTIONS preloads, or reinstall detcd.',
    );
  }

  /**
   * Runs `work`, which makes blocking calls to the worker. The worker's calls back to this thread are handled
   * by `served`. Throws EndlessTurn if a program spins.
   */
  call<Result>(work: (worker: WorkerCalls) => Result, served: Partial<WorldCalls> = {}): Result {
    if (this.isTerminated)
      throw new UsageError('this run cannot continue: a program that spins has ended its worker thread.');
    const { channel, ended, callState } = this;
    const limit = callState?.[CallField.limitSeconds] ?? 0;
    if (callState !== undefined) {
      callState[CallField.scenario] = openCall.state[CallField.scenario] as number;
      callState[CallField.owner] = openCall.state[CallField.owner] as number;
      callState[CallField.servingTask] = openCall.state[CallField.task] as number;
    }
    try {
      return withoutWatchdog(() => {
        if (ended.length > 0) channel.other.release(ended.splice(0));
        channel.served = served;
        return work(channel.other);
      });
    } catch (error) {
      const { name, message } = error as Error;
      if (error instanceof EndlessTurn) this.retire();
      else if (name === 'UsageError') throw new UsageError(message);
      if (name !== spinErrorName) throw error;
      // Terminating the worker while it evaluates the watchdog's probe would abort only the probe.
      if (callState !== undefined) Atomics.wait(callState, CallField.isLeft, 0, leavingMsMax);
      this.retire();
      throw new EndlessTurn(JSON.parse(message) as SourceLine[]);
    } finally {
      // The worker opens the call (worker/turn_watch.ts). It is still open if this one is nested in it.
      if (callState !== undefined) callState[CallField.limitSeconds] = this.isTerminated ? 0 : limit;
      channel.served = {};
    }
  }

  /** Sets the limit of the turn in progress, unless that has none. */
  limitTurn(seconds: number): void {
    const { callState } = this;
    if (callState !== undefined && callState[CallField.limitSeconds] !== 0)
      callState[CallField.limitSeconds] = seconds;
  }

  /** Ends a session in this thread. Adds its inputs here to `log`, and what it observed to the session. */
  closeSession({ id, coverage, probe }: WorkerSession, log: InputLog): void {
    for (const each of this.call((worker) => worker.closeSession(id))) {
      if (typeof each !== 'number') this.inputs.push(each);
      log.add(typeof each === 'number' ? (this.inputs[each] as HostInput) : each);
    }
    if (coverage !== undefined)
      for (const file of this.call((worker) => worker.takeCoverage(id))) coverage.push(file);
    probe?.add(this.call((worker) => worker.takeProbeResult(id)));
  }

  /** Returns whether the thread can take a new run. See `WorkerCalls.refresh`. */
  refresh(needsCoverage: boolean): boolean {
    return (this.hasCoverage || !needsCoverage) && this.call((worker) => worker.refresh());
  }

  /** Ends the thread. */
  retire(): void {
    this.isTerminated = true;
    void this.worker.terminate();
  }
}

/** Set inside `withDebugger`. */
let debugging: { readonly port: string; readonly from: 'start' | 'lastHit' } | undefined;
let sharedThread: WorkerThread | null = null;
let sessionCount = 0;
/** Real threads that no program's worker thread is using. They keep their compiled code. */
const spareThreads: WorkerThread[] = [];
const spareThreadsMax = 8;
/** Each takes about 50 MB. */
const borrowedThreadsMax = 64;

/** Returns the shared thread, ready for a run that must see the host's files as they are now. */
function currentThread(needsCoverage: boolean): WorkerThread {
  if (sharedThread?.isTerminated === false && !sharedThread.refresh(needsCoverage)) retireWorker();
  return (sharedThread =
    sharedThread?.isTerminated === false ? sharedThread : new WorkerThread(needsCoverage));
}

/**
 * Makes the next run start a new worker, in which no program has run. Open runs keep the old one until they
 * end.
 */
export function retireWorker(): void {
  for (const thread of spareThreads.splice(0)) thread.retire();
  if (sharedThread?.openSessions === 0) sharedThread.retire();
  sharedThread = null;
}

/** Whether `withDebugger` is running. */
export const isUnderDebugger = (): boolean => debugging !== undefined;

/** Whether DETCD_INSPECT asks for a debugger. */
export const wantsDebugger = (): boolean => (process.env['DETCD_INSPECT'] ?? '') !== '';

/**
 * Runs `work`, whose Node programs wait for a debugger on the port in DETCD_INSPECT (default 9229). They wait
 * before the first one starts, or at the last hit of a `TurnBreakpoint`. Throws UsageError if none could.
 */
export function withDebugger<Result>(from: 'start' | 'lastHit', work: () => Result): Result {
  const port = process.env['DETCD_INSPECT'] || '9229';
  const badPort = new UsageError(`DETCD_INSPECT: expected a free port such as 9229, got "${port}".`);
  if (!/^\d+$/.test(port) || Number(port) > 65_535) throw badPort;
  // A thread compiles its programs either for a debugger or not.
  retireWorker();
  debugging = { port, from };
  let result: Result;
  let outcomes: ReturnType<WorkerCalls['detachDebugger']>[];
  try {
    result = work();
  } finally {
    debugging = undefined;
    outcomes = [sharedThread, ...spareThreads].flatMap((thread) =>
      thread?.isTerminated === false ? thread.call((worker) => worker.detachDebugger()) : [],
    );
    retireWorker();
  }
  if (outcomes.includes('detached')) return result;
  if (outcomes.includes('portInUse')) throw badPort;
  throw new UsageError(
    "--inspect and DETCD_INSPECT apply to Node programs, and this run has none. To debug the scenario's own code, use node --inspect-brk.",
  );
}

function spareThread(needsCoverage: boolean): WorkerThread {
  for (let thread; (thread = spareThreads.pop()) !== undefined; thread.retire())
    if (thread.refresh(needsCoverage)) return thread;
  return new WorkerThread(needsCoverage);
}

/**
 * The state of one run in the shared worker thread. It holds no reference to the run, so that an abandoned
 * run can be garbage-collected.
 */
export class WorkerSession {
  readonly id = ++sessionCount;
  /** Gets the session's code coverage, if that is counted. */
  readonly coverage = currentCoverage();
  /** Gets the conditions that its programs evaluate, in an experiment. */
  probe: ConditionProbe | undefined;
  private readonly thread = currentThread(this.coverage !== undefined);
  /** The real threads of the programs' worker threads, by process id. */
  private readonly borrowed = new Map<number, WorkerThread>();
  /** Those whose worker thread has ended. One may still be blocked, or in the middle of its last turn. */
  private readonly returned: WorkerThread[] = [];
  private isClosed = false;
  private readonly log: InputLog;

  /** `log` gets the session's inputs. */
  constructor(log: InputLog) {
    this.log = log;
    this.thread.openSessions++;
  }

  /** Compiles a program in the worker. Throws UsageError if it has a syntax error or a missing import. */
  compile(file: string, options: ProgramFiles = {}): void {
    this.thread.call((worker) => worker.compile(this.id, file, options));
  }

  /** Runs a process in the worker until its event loop is idle. See `WorkerCalls.turn`. */
  turn(served: WorldCalls, ...args: Parameters<WorkerCalls['turn']>): ReturnType<WorkerCalls['turn']> {
    if (this.isClosed) throw new UsageError('this run cannot continue: it is closed.');
    const [process, , event] = args;
    if (debugging?.from === 'start' && event[0] === 'start' && !('builtIn' in event[1].executable))
      this.thread.call((worker) => worker.awaitDebugger());
    const thread = this.borrowed.get(process) ?? this.thread;
    return thread.call((worker) => worker.turn(...args), served);
  }

  /** Shortens the limit of a process's turn while it polls (polling.ts). */
  setPolling(process: number, isPolling: boolean): void {
    (this.borrowed.get(process) ?? this.thread).limitTurn(isPolling ? pollingSecondsMax : turnSecondsMax);
  }

  /** See `WorkerCalls.describeWaits`. A program's worker thread may be blocked, and is not asked. */
  describeWaits(process: number): ReturnType<WorkerCalls['describeWaits']> {
    if (this.isClosed || this.thread.isTerminated || this.borrowed.has(process)) return undefined;
    return this.thread.call((worker) => worker.describeWaits(process));
  }

  /**
   * Gives a process that has not run yet a real thread to itself. Throws UsageError if there are too many.
   */
  borrowThread(process: number): void {
    if (this.borrowed.size >= borrowedThreadsMax)
      throw new UsageError(
        `the programs run more than ${borrowedThreadsMax} worker threads at once: use smaller pools.`,
      );
    this.recycle();
    this.borrowed.set(process, spareThread(this.coverage !== undefined));
  }

  private recycle(): void {
    for (const thread of this.returned.splice(0)) {
      if (thread.isTerminated) continue;
      // Any call but a wake-up ends a thread that is blocked, and has no other effect then.
      thread.call((worker) => worker.release([]));
      thread.closeSession(this, this.log);
      if (spareThreads.length < spareThreadsMax) spareThreads.push(thread);
      else thread.retire();
    }
  }

  /**
   * Marks an ended process for cleanup. Its resources in the worker are freed at the start of the next call
   * to the worker.
   */
  release(process: number): void {
    const thread = this.borrowed.get(process);
    this.borrowed.delete(process);
    if (thread === undefined) this.thread.ended.push(process);
    else this.returned.push(thread);
  }

  /** Frees all of the session's processes. It may be called more than once. */
  close(): void {
    for (const process of this.borrowed.keys()) this.release(process);
    this.recycle();
    if (this.isClosed || this.thread.isTerminated) return;
    this.isClosed = true;
    this.thread.openSessions--;
    this.thread.closeSession(this, this.log);
    // A run may be part of a larger computation, such as a database's setup.
    addInputs(this.log);
    if (this.thread !== sharedThread && this.thread.openSessions === 0) this.thread.retire();
  }
}

const sessions = new WeakMap<World, WorkerSession>();
const abandoned = new FinalizationRegistry<WorkerSession>((session) => session.close());

/**
 * Returns a run's session. On first use it creates the session, and starts the worker thread if none is
 * running. A service closes the session in its `dispose`.
 */
export function sessionOf(world: World): WorkerSession {
  let session = sessions.get(world);
  if (session === undefined) {
    sessions.set(world, (session = new WorkerSession(inputsOf(world))));
    abandoned.register(world, session);
  }
  return session;
}
