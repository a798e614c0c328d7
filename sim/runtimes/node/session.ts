/**
 * The worker thread, as the world's thread sees it. Programs need a thread of their own, because replacing
 * the clock, the sockets and the error handlers would break a test runner. All runs share one worker, so that
 * code is compiled once. Each run has a session in it, and several can be open at the same time.
 */
import { Session as InspectorSession } from 'node:inspector';
import { MessageChannel, type Worker } from 'node:worker_threads';
import { startThread } from '../../../core/serve/config/package_root.ts';
import { printError } from '../../../core/serve/host/printing.ts';
import { UsageError } from '../../base/input.ts';
import { withoutWatchdog } from '../../run/process.ts';
import type { World } from '../../run/world.ts';
import { Channel } from './channel.ts';
import type { WorkerCalls, WorldCalls } from './protocol.ts';

/** The wall time that one turn may take. */
const turnMsMax = 10_000;
/** The same for starting the thread and for bundling. */
const prepareMsMax = 120_000;

class WorkerThread {
  isTerminated = false;
  openSessions = 0;
  /** Ended processes. They are released before the next call, because one can end in the middle of a turn. */
  readonly ended: number[] = [];
  private readonly channel: Channel<WorkerCalls>;
  private readonly worker: Worker;
  private readonly inspectPort = process.env['DETCD_INSPECT'];
  private timeoutMs = prepareMsMax;
  private inspector: InspectorSession | null = null;

  constructor() {
    const { port1, port2 } = new MessageChannel();
    const shared = new Int32Array(new SharedArrayBuffer(12));
    this.worker = startThread('program', {
      workerData: { port: port2, shared },
      transferList: [port2],
      execArgv: [],
      // With a small young generation, GC would promote the objects of pending calls to the old one.
      resourceLimits: { maxYoungGenerationSizeMb: 192 },
    });
    // A blocked caller receives no events. It detects the worker's death by the missing heartbeats.
    this.worker.on('error', () => undefined).unref();
    this.channel = new Channel({ port: port1, shared }, (ms, isBundling) =>
      this.onSilence(ms, Math.max(this.timeoutMs, isBundling ? prepareMsMax : 0)),
    );
    this.call(prepareMsMax, (worker) => {
      // Waits until the worker serves, so that its start does not count against the first turn.
      worker.release([]);
      if (this.inspectPort !== undefined) awaitDebugger(worker, this.inspectPort);
    });
  }

  /** Makes calls to the worker, and meanwhile serves `served`. Throws UsageError if a program is stuck. */
  call<Result>(
    timeoutMs: number,
    work: (worker: WorkerCalls) => Result,
    served: Partial<WorldCalls> = {},
  ): Result {
    if (this.isTerminated)
      throw new UsageError('this run cannot continue: a stuck program has ended its worker thread.');
    const { channel, ended } = this;
    this.timeoutMs = this.inspectPort === undefined ? timeoutMs : Infinity;
    try {
      return withoutWatchdog(() => {
        if (ended.length > 0) channel.other.release(ended.splice(0));
        channel.served = served;
        return work(channel.other);
      });
    } catch (error) {
      const { name, message } = error as Error;
      if (name === 'UsageError') throw new UsageError(message);
      if (name !== 'Stuck') throw error;
      withoutWatchdog(() => this.terminate());
      throw new UsageError(
        `${message} has not yielded for ${timeoutMs / 1000} s. Virtual time passes only while a program waits for a timer, a socket or a file.`,
      );
    } finally {
      channel.served = {};
    }
  }

  /** Ends the thread, which must be idle. */
  retire(): void {
    this.isTerminated = true;
    void this.worker.terminate();
  }

  private terminate(): void {
    this.isTerminated = true;
    this.inspector?.disconnect();
    // If it were terminated inside the inspector's call, it would lose only that call and keep looping.
    Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 1000);
    void this.worker.terminate();
  }

  /**
   * Only the inspector can interrupt a loop, and only from the main thread. Elsewhere the line stays unknown.
   */
  private onSilence(ms: number, timeoutMs: number): void {
    if (ms > timeoutMs + 1000)
      throw Object.assign(new Error('a program is out of memory, or'), { name: 'Stuck' });
    if (ms < timeoutMs || this.inspector !== null) return;
    const inspector = (this.inspector = new InspectorSession());
    const message = JSON.stringify({
      id: 1,
      method: 'Runtime.evaluate',
      params: { expression: '__detcdIsStuck()' },
    });
    inspector.connect();
    inspector.on('NodeWorker.attachedToWorker', ({ params: { sessionId, workerInfo } }) => {
      // `workerId` counts the threads that this inspector session has seen. Only the title has the thread's
      // id.
      if (workerInfo.title.startsWith(`[worker ${this.worker.threadId}]`))
        inspector.post('NodeWorker.sendMessageToWorker', { sessionId, message });
    });
    inspector.post('NodeWorker.enable', { waitForDebuggerOnStart: false });
  }
}

function awaitDebugger(worker: WorkerCalls, port: string): void {
  const url = /^\d+$/.test(port) && Number(port) < 65_536 ? worker.openInspector(Number(port)) : undefined;
  if (url === undefined)
    throw new UsageError(`DETCD_INSPECT: expected a free port such as 9229, got "${port}".`);
  printError('Waiting for a debugger: attach your editor, or open chrome://inspect.\n');
  worker.waitForDebugger();
}

let sharedThread: WorkerThread | null = null;
let sessionCount = 0;

/**
 * Makes the next run start a new worker, in which no program has run. Does nothing while a run is open, or
 * under a debugger, which is attached to this worker.
 */
export function retireWorker(): void {
  if (sharedThread?.openSessions === 0 && process.env['DETCD_INSPECT'] === undefined) sharedThread.retire();
}

/** One run's share of the worker. It does not refer to the run, so that an abandoned run can be collected. */
export class WorkerSession {
  readonly id = ++sessionCount;
  private readonly thread = (sharedThread =
    sharedThread?.isTerminated === false ? sharedThread : new WorkerThread());
  private isClosed = false;

  constructor() {
    this.thread.openSessions++;
  }

  /** Throws UsageError if the program has a syntax error or cannot be bundled. */
  compile(file: string): void {
    this.thread.call(prepareMsMax, (worker) => worker.compile(file));
  }

  /** See `WorkerCalls.turn`. */
  turn(served: WorldCalls, ...args: Parameters<WorkerCalls['turn']>): ReturnType<WorkerCalls['turn']> {
    if (this.isClosed) throw new UsageError('this run cannot continue: it is closed.');
    return this.thread.call(turnMsMax, (worker) => worker.turn(...args), served);
  }

  /** Frees a process that has ended. */
  release(process: number): void {
    this.thread.ended.push(process);
  }

  /** Frees all of its processes. It may be called more than once. */
  close(): void {
    if (this.isClosed || this.thread.isTerminated) return;
    this.isClosed = true;
    this.thread.openSessions--;
    this.thread.call(turnMsMax, (worker) => worker.closeSession(this.id));
  }
}

const sessions = new WeakMap<World, WorkerSession>();
const abandoned = new FinalizationRegistry<WorkerSession>((session) => session.close());

/** Returns the session of a run, which starts the worker if necessary. A service closes it in `dispose`. */
export function sessionOf(world: World): WorkerSession {
  let session = sessions.get(world);
  if (session === undefined) {
    sessions.set(world, (session = new WorkerSession()));
    abandoned.register(world, session);
  }
  return session;
}
