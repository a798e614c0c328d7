/**
 * Decides when threads run, and keeps their time. A thread runs in an event of the world until it waits or is
 * preempted. No virtual time passes during such a turn, and the machine has as many CPUs as threads.
 *
 * Computation is paid for afterwards. A thread has a budget of preemption points, drawn from the seed. System
 * calls and the points that an engine marks use it up. The thread then sleeps for what they cost:
 *
 *     backend 1   |select ... ran out|    100 points = 50 µs, plus latency     |... update|
 *     backend 2                            |select ... update, wait for fsync|
 *
 * That lets statements overlap, and lets a timer interrupt a thread that never waits.
 */
import type { ProcessHost } from '../../../run/machines/process.ts';
import type { RandomStream } from '../../../world/random.ts';
import { drawLatenessNs } from '../../../world/time.ts';
import type { Blocking, Suspension, Thread } from './process.ts';

/** The conditions that end a wait. A wait needs at least one of them. */
export interface WaitOptions {
  /** It is also called while other processes run, so it must not read a program's memory. */
  readonly until?: () => boolean;
  /** From `deadlineAfter` (default: none). */
  readonly deadlineNs?: number;
  /** Whether a signal ends the wait (default true). */
  readonly isInterruptible?: boolean;
}

/** The reason why a wait ended. */
export type WaitOutcome = 'ready' | 'signal' | 'timeout';

/** The virtual CPU time of one preemption point. */
const pointNs = 500;
/** How many preemption points a system call counts as. */
export const systemCallPoints = 4;
/**
 * Each boot draws one of these as its mean quantum, so that seeds differ in how much statements interleave.
 */
const meanQuanta = [100, 1000, 5000];
/**
 * A thread that keeps computing gets ever longer turns, up to 10 ms. Short ones would only waste real time.
 */
const quantumMax = 20_000;
/** The range of the time from a wake-up to the thread's turn. */
const wakeNs = [2000, 40_000] as const;
/** Reading the clock takes this long, so that no two timestamps in microseconds are equal. */
const clockReadNs = 1000;

/** The scheduler of one kernel. */
export class ThreadScheduler {
  private readonly host: ProcessHost;
  private readonly random: RandomStream;
  private readonly runTurn: (thread: Thread) => void;
  private readonly meanQuantum: number;
  private readonly waiting: Thread[] = [];
  /** The last reading of the monotonic clock. During a turn it can be ahead of the machine's clock. */
  private lastReadNs = 0;

  constructor(host: ProcessHost, runTurn: (thread: Thread) => void) {
    this.host = host;
    this.random = host.forkRandom().fork('scheduler');
    this.runTurn = runTurn;
    this.meanQuantum = this.random.pick(meanQuanta);
  }

  // --- Time

  /** The monotonic time that programs see. */
  get nowNs(): number {
    return Math.max(this.host.nowNs(), this.lastReadNs);
  }

  /** Reads the monotonic clock for a program. */
  readClockNs(): number {
    const stepNs = this.host.machine.clock.frozen ? 0 : clockReadNs;
    return (this.lastReadNs = Math.max(this.host.nowNs(), this.lastReadNs + stepNs));
  }

  /** Returns the end of a timeout on the machine's clock. A negative timeout never ends. */
  deadlineAfter(timeoutNs: number): number {
    // A timeout of decades means "never", and is beyond the range of the world's time.
    if (timeoutNs < 0 || timeoutNs > 2 ** 51) return Infinity;
    return timeoutNs === 0 ? 0 : this.nowNs + Math.ceil(timeoutNs);
  }

  /** Calls back a little after a deadline, and then wakes the threads that can continue. */
  setTimer(deadlineNs: number, callback: () => void): void {
    this.host.setTimer(Math.max(0, deadlineNs - this.host.nowNs()) + drawLatenessNs(this.random), () => {
      callback();
      this.wakeUp();
    });
  }

  /** The CPU time of the thread's process, including what the thread has not paid for yet. */
  cpuNsOf(thread: Thread, budget: number): number {
    return thread.process.cpuNs + (thread.quantum - budget) * pointNs;
  }

  // --- For the running thread

  /** Suspends the thread until one of the conditions holds. It does not suspend it if one holds already. */
  *wait(thread: Thread, options: WaitOptions): Blocking<WaitOutcome> {
    const { until, deadlineNs = Infinity, isInterruptible = true } = options;
    const findOutcome = (): WaitOutcome | null => {
      if (until?.() === true) return 'ready';
      if (isInterruptible && thread.hasSignal) return 'signal';
      return deadlineNs < Infinity && this.host.nowNs() >= deadlineNs ? 'timeout' : null;
    };
    const isOver = (): boolean => {
      if (findOutcome() !== null) return true;
      this.ensureTimer(thread, deadlineNs);
      return false;
    };
    for (;;) {
      const outcome = findOutcome();
      if (outcome !== null) return outcome;
      yield { isOver };
    }
  }

  /**
   * The world cannot cancel a timer, and a server sets a timeout for each poll. So a thread gets a new timer
   * only while none of its timers fires by the deadline.
   */
  private ensureTimer(thread: Thread, deadlineNs: number): void {
    if (deadlineNs >= thread.timerNs) return;
    thread.timerNs = deadlineNs;
    this.setTimer(deadlineNs, () => {
      if (thread.timerNs === deadlineNs) thread.timerNs = Infinity;
      this.host.machine.cause = thread.cause;
    });
  }

  /** Ends the thread's time slice, and returns how it pays for the `usedPoints`. */
  preempt(thread: Thread, usedPoints: number): Suspension {
    thread.process.cpuNs += usedPoints * pointNs;
    thread.preemptions++;
    this.refill(thread);
    return { delayNs: usedPoints * pointNs + drawLatenessNs(this.random) };
  }

  // --- For the kernel

  /** Schedules the first turn of a new thread. */
  start(thread: Thread): void {
    this.refill(thread);
    this.schedule(thread, this.drawWakeNs());
  }

  /** Takes over a thread whose turn has ended. */
  suspend(thread: Thread, suspension: Suspension): void {
    if ('delayNs' in suspension) {
      suspension.onSaved?.();
      return this.schedule(thread, suspension.delayNs);
    }
    thread.isWaitOver = suspension.isOver;
    thread.preemptions = 0;
    this.waiting.push(thread);
  }

  /** Schedules every thread whose wait is over. Call it after anything that a thread may be waiting for. */
  readonly wakeUp = (): void => {
    const { waiting } = this;
    let kept = 0;
    for (const thread of waiting) {
      if (thread.hasEnded) continue;
      if (thread.isWaitOver?.() === true) this.schedule(thread, this.drawWakeNs());
      else waiting[kept++] = thread;
    }
    waiting.length = kept;
  };

  /** Draws the time from a wake-up to the thread's turn. */
  drawWakeNs(): number {
    return this.random.between(...wakeNs);
  }

  private schedule(thread: Thread, delayNs: number): void {
    thread.isWaitOver = null;
    this.host.post(() => {
      if (thread.hasEnded) return;
      thread.cause = this.host.machine.cause;
      this.runTurn(thread);
      if (!this.host.hasEnded) this.wakeUp();
    }, delayNs);
  }

  private refill(thread: Thread): void {
    const mean = Math.min(quantumMax / 2, this.meanQuantum << Math.min(thread.preemptions >> 2, 10));
    thread.budget = thread.quantum = this.random.between(1, 2 * mean);
  }
}
