/**
 * The simulation thread's side of a Node process. It tells the worker thread when to run the process, and
 * executes the process's system calls (see protocol.ts).
 */
import { nsPerMs } from '../../../core/limits.ts';
import { lineOf } from '../../run/world/location.ts';
import type { ProcessHost } from '../../run/machines/process.ts';
import { noteSpin } from '../../run/machines/spin.ts';
import type { Moment, RuntimeWaits } from '../../run/world/snapshot.ts';
import { hitCollectors } from './breakpoint/hit_collector.ts';
import type { Executable } from './launch/executable.ts';
import { PollCounter } from './polling.ts';
import {
  type CallbackId,
  type ChildSetup,
  dispatch,
  type NamedCall,
  type TurnEvent,
  type WorldCalls,
} from './protocol.ts';
import { nameProjectFile } from '../../host/project_paths.ts';
import { EndlessTurn, sessionOf, type WorkerSession } from './session.ts';

let processCount = 0;

/** The handle of a process whose code runs in the worker. */
export class RemoteProcess implements WorldCalls {
  readonly host: ProcessHost;
  /** Whether it is a worker thread that waits in `Atomics.wait`. Its events wait too. */
  isBlocked = false;
  /** The moments that the process has marked, for `describeWaits`. */
  readonly moments: Moment[] = [];
  private readonly deferred: (() => void)[] = [];
  private readonly id = ++processCount;
  private readonly session: WorkerSession;
  private calls: object = {};
  private polls: PollCounter | undefined;

  constructor(host: ProcessHost) {
    this.host = host;
    this.session = sessionOf(host.world);
    host.onEnd(() => this.session.release(this.id));
  }

  /**
   * Starts the process and runs it until its event loop is idle. `calls` are the system calls that it can
   * make.
   */
  start(executable: Executable, calls: object, child?: ChildSetup): void {
    if (child?.thread !== undefined) this.session.borrowThread(this.id);
    const { name, pid, machine } = this.host;
    const { recorder, conditionProbe } = this.host.world;
    // Forcing a condition of a workload or a test would change the question.
    const isProgram = !('builtIn' in executable) && executable.isWorkload !== true && !executable.test;
    if (isProgram) this.host.world.hasConditions = true;
    this.session.probe = conditionProbe;
    this.calls = calls;
    if (recorder?.hasSources === true) this.host.describeWaits = () => this.describeWaits();
    if (!('builtIn' in executable))
      this.host.watchResources((report) => report(recorder?.source && lineOf(recorder.source)));
    this.turn('start', {
      session: this.session.id,
      name,
      machine: machine.number,
      pid,
      randomPath: this.host.forkRandom().path,
      executable,
      child,
      hasCoverage: this.session.coverage !== undefined,
      probe: isProgram ? conditionProbe?.settings : undefined,
      capture:
        recorder === null
          ? undefined
          : recorder.hasSources && !('builtIn' in executable)
            ? 'sources'
            : 'messages',
    });
  }

  /**
   * Runs one of the process's registered callbacks now. Call it only from a `ProcessHost` callback, never
   * from a system call.
   */
  invoke<Args extends readonly unknown[]>(callback: CallbackId<Args>, ...args: NoInfer<Args>): void {
    this.turn('callback', callback, ...args);
  }

  /** Schedules one of the process's registered callbacks to run as a separate event. */
  post<Args extends readonly unknown[]>(callback: CallbackId<Args>, ...args: NoInfer<Args>): void {
    this.host.post(() => this.invoke(callback, ...args));
  }

  turn(...event: TurnEvent): void {
    if (this.isBlocked) return this.whenUnblocked(() => this.turn(...event));
    const { host } = this;
    const clocks = [
      host.nowNs(),
      Number(host.wallNs() / BigInt(nsPerMs)),
      host.world.scheduler.nowNs,
    ] as const;
    const breakpoint = hitCollectors.get(host.world)?.breakpointFor(host.machine.number);
    this.polls = undefined;
    try {
      this.apply(this.session.turn(this, this.id, clocks, event, breakpoint));
    } catch (error) {
      throw error instanceof EndlessTurn ? noteSpin(host, error.lines) : error;
    }
  }

  private describeWaits(): RuntimeWaits {
    const { tasks = [], paths = [] } = this.session.describeWaits(this.id) ?? {};
    for (const path of paths) nameProjectFile(path);
    return { tasks: tasks.map((task) => ({ ...task, since: this.moments[task.since ?? -1] })) };
  }

  /** Runs `work` now, or after the thread has been woken. */
  whenUnblocked(work: () => void): void {
    if (this.isBlocked) this.deferred.push(work);
    else work();
  }

  /** Continues the turn that the thread suspended, and then handles the events that have waited. */
  wake(result: 'ok' | 'timed-out'): void {
    this.isBlocked = false;
    this.turn('wake', result);
    while (this.canRun && this.deferred.length > 0) this.deferred.shift()?.();
  }

  private get canRun(): boolean {
    return !this.isBlocked && !this.host.hasEnded;
  }

  systemCall(batch: readonly NamedCall[], call: NamedCall): unknown {
    this.apply(batch);
    this.host.checkRunning();
    const result = this.execute(call);
    const polls = (this.polls ??= new PollCounter());
    const { isPolling } = polls;
    polls.count(call, result, this.host.world.trace.length);
    if (polls.isPolling !== isPolling) this.session.setPolling(this.id, polls.isPolling);
    return result;
  }

  private apply(batch: readonly NamedCall[]): void {
    for (const call of batch) if (!this.host.hasEnded) this.execute(call);
  }

  private execute(call: NamedCall): unknown {
    const [{ recorder }, site] = [this.host.world, call[2]];
    if (recorder === null || site === undefined) return dispatch(this.calls, call);
    return recorder.at(site, () => dispatch(this.calls, call));
  }
}
