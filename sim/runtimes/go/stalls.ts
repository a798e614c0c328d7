/**
 * The stalls of one process's goroutines, and the timeouts that they spare. A timeout is any timer that fires
 * once, except that of a sleep. While it is pending, two limits apply:
 *
 * - A stall ends halfway to it. That includes a stall that began before the timer was set.
 * - Stalls take at most half of its duration, or many of them would add up. Those that overlap count once.
 *
 * So stalls never make work late that needs less than half of its timeout. A stall that has no time left
 * still takes 1 ns, which lets the other goroutines go first.
 */
import type { ProcessHost } from '../../run/machines/process.ts';
import type { Stall } from '../../world/preemption.ts';

interface Timeout {
  /** On Go's clock. */
  readonly deadlineNs: number;
  /** The value of `stalledNs` at which stalls have taken half of it. */
  readonly stalledNsMax: number;
}

/** A goroutine that waits for the CPU. Its times are true times. */
interface Wait {
  /** Null if it only waits out its own computing. */
  readonly stall: Stall | null;
  readonly startNs: number;
  /** The length of that computing, which nothing shortens. */
  readonly busyNs: number;
  lengthNs: number;
  readonly proceed: () => void;
}

/** The waits and timeouts of one process. */
export class Stalls {
  private readonly host: ProcessHost;
  private readonly onWait: (waitNs: number) => void;
  /** By timer id. Those that have fired stay until the next stall. */
  private readonly timeouts = new Map<number, Timeout>();
  private lastId = 0;
  private readonly stalled = new Set<Wait>();
  /** The value of `stalledNs` at the last start or end of a stall. */
  private total = { ns: 0, atNs: 0 };

  constructor(host: ProcessHost, onWait: (waitNs: number) => void) {
    this.host = host;
    this.onWait = onWait;
  }

  /** The time for which at least one goroutine has been stalled. */
  get stalledNs(): number {
    return this.total.ns + (this.stalled.size > 0 ? this.nowNs - this.total.atNs : 0);
  }

  private get nowNs(): number {
    return this.host.world.scheduler.nowNs;
  }

  /** Sets or resets a timeout, and shortens the stalls that are in progress. `clockNs` is Go's clock. */
  addTimeout(id: number, deadlineNs: number, clockNs: number): void {
    const halfNs = Math.max(1, Math.floor((deadlineNs - clockNs) / 2));
    this.timeouts.set((this.lastId = id), { deadlineNs, stalledNsMax: this.stalledNs + halfNs });
    if (deadlineNs <= clockNs) return;
    for (const wait of this.stalled) {
      const lengthNs = Math.max(wait.busyNs, this.nowNs + halfNs - wait.startNs);
      if (lengthNs >= wait.lengthNs) continue;
      wait.lengthNs = lengthNs;
      if (wait.stall !== null) this.host.world.testStalls.shorten(wait.stall, lengthNs);
      this.scheduleEnd(wait);
    }
  }

  removeTimeout(id: number): void {
    this.timeouts.delete(id);
  }

  /** Takes back the last call of `addTimeout`. */
  removeLastTimeout(): void {
    this.timeouts.delete(this.lastId);
  }

  /** Returns how much of a stall's length the timeouts allow now. */
  limit(stallNs: number, clockNs: number): number {
    const { timeouts, stalledNs } = this;
    let limitNs = stallNs;
    for (const [id, { deadlineNs, stalledNsMax }] of timeouts) {
      if (deadlineNs <= clockNs) timeouts.delete(id);
      else limitNs = Math.min(limitNs, Math.floor((deadlineNs - clockNs) / 2), stalledNsMax - stalledNs);
    }
    return Math.max(1, limitNs);
  }

  /** Calls `proceed` when both the stall, if any, and `busyNs` are over. */
  wait(stall: Stall | null, busyNs: number, proceed: () => void): void {
    this.begin({
      stall,
      startNs: this.nowNs,
      busyNs,
      lengthNs: Math.max(busyNs, stall?.stallNs ?? 0),
      proceed,
    });
  }

  private begin(wait: Wait): void {
    this.total = { ns: this.stalledNs, atNs: this.nowNs };
    if (wait.stall !== null) this.stalled.add(wait);
    this.onWait(wait.lengthNs);
    this.scheduleEnd(wait);
  }

  /**
   * A wait that would end during a pause starts again when the process resumes, so the other goroutines are
   * the first to learn what has happened meanwhile.
   */
  private scheduleEnd(wait: Wait): void {
    const { lengthNs } = wait;
    const dueNs = wait.startNs + lengthNs;
    this.host.post(() => {
      // It was shortened, and has another event.
      if (wait.lengthNs !== lengthNs) return;
      this.total = { ns: this.stalledNs, atNs: this.nowNs };
      this.stalled.delete(wait);
      if (this.nowNs > dueNs) this.begin({ ...wait, startNs: this.nowNs });
      else wait.proceed();
    }, dueNs - this.nowNs);
  }
}
