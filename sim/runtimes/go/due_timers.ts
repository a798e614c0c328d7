/**
 * Tells which of a Go process's timers has caused a turn, for world/heartbeats.ts. Such a turn runs the
 * goroutines that the due timers wake, and those that they wake in turn. If several timers are due, any of
 * them may have done a write, so only what holds for all of them counts.
 */
import { nsPerMs } from '../../../core/limits.ts';
import type { FiredTimer } from '../../world/heartbeats.ts';
import { timeoutMsMin } from '../../world/timeouts.ts';

interface Timer {
  readonly setNs: number;
  readonly delayNs: number;
  readonly isPeriodic: boolean;
}

/** Go rounds a deadline up by a microsecond (see overlay/clock.go). */
const slackNs = 10_000;

/** The timers of one process. All times are on Go's clock. */
export class DueTimers {
  private readonly timers = new Map<number, Timer>();
  /** The timers that this turn has stopped or set again, as they were before. */
  private readonly replaced: Timer[] = [];
  /** The number of timers at which the expired ones are dropped. */
  private sweepSize = 64;
  private lastNs = 0;
  /** When the previous turn began, and when this one did. */
  private turn = { afterNs: 0, startNs: 0 };
  private hasSetSlowTimer = false;

  onSet(id: number, timer: Timer): void {
    this.onStop(id);
    this.timers.set(id, timer);
    this.hasSetSlowTimer ||= timer.delayNs >= timeoutMsMin * nsPerMs - slackNs;
  }

  onStop(id: number): void {
    const timer = this.timers.get(id);
    if (timer !== undefined && this.timers.delete(id)) this.replaced.push(timer);
  }

  beginTurn(clockNs: number): void {
    const { timers, lastNs } = this;
    this.turn = { afterNs: lastNs, startNs: clockNs };
    this.lastNs = clockNs;
    this.replaced.length = 0;
    this.hasSetSlowTimer = false;
    if (timers.size < this.sweepSize) return;
    for (const [id, { setNs, delayNs, isPeriodic }] of timers)
      if (!isPeriodic && setNs + delayNs + slackNs < lastNs) timers.delete(id);
    this.sweepSize = 64 + 2 * timers.size;
  }

  /** Describes the timers that were due as the current turn began, if there are any. */
  describe(): FiredTimer | undefined {
    const { afterNs, startNs } = this.turn;
    const due = [...this.timers.values(), ...this.replaced].filter(({ setNs, delayNs, isPeriodic }) => {
      const periods = isPeriodic ? Math.max(1, Math.floor((startNs - setNs) / delayNs)) : 1;
      const dueNs = setNs + periods * delayNs;
      return setNs < startNs && dueNs > afterNs - slackNs && dueNs <= startNs;
    });
    if (due.length === 0) return undefined;
    return {
      delayNs: due.reduce((shortest, { delayNs }) => Math.min(shortest, delayNs), Infinity) + slackNs,
      ageNs: due.reduce((oldest, { setNs }) => Math.max(oldest, startNs - setNs), 0),
      leavesTimer: this.hasSetSlowTimer || due.every(({ isPeriodic }) => isPeriodic),
    };
  }
}
