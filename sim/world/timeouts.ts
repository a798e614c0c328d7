/**
 * The timeouts that the programs of a run have set: timers, deadlines, and TCP's keep-alive and user timeout.
 * The default nemesis sizes its outages by them, and liveness deadlines allow for them. Observing them never
 * changes a run.
 */
import { nsPerMs } from '../../core/limits.ts';

/** Ordinary faults outlast a shorter timer anyway. */
export const timeoutMsMin = 1000;
/** A longer timer is usually housekeeping, and an outage of that length would cost too much. */
export const timeoutMsMax = 300_000;

/** The timeouts of one run. */
export class Timeouts {
  /** The longest timeout so far, or 0. */
  longestMs = 0;
  /** The same without those of `serviceMachines`. */
  longestOfUserMs = 0;
  /** The machines of a service that has deadlines of its own, so that its timers excuse no other delay. */
  readonly serviceMachines = new Set<number>();
  private readonly durationsMs = new Set<number>();

  /** The distinct timeouts so far, in ascending order. */
  get allMs(): number[] {
    return [...this.durationsMs].sort((a, b) => a - b);
  }

  /** Records a timeout. It is ignored if it is too short or too long. */
  add(delayNs: number, machine: number): void {
    // A deadline is often computed from the time that is left, which differs a little each time.
    const unitMs = delayNs < 10_000 * nsPerMs ? 100 : 1000;
    const ms = Math.round(delayNs / nsPerMs / unitMs) * unitMs;
    if (ms < timeoutMsMin || ms > timeoutMsMax) return;
    this.durationsMs.add(ms);
    this.longestMs = Math.max(this.longestMs, ms);
    if (!this.serviceMachines.has(machine)) this.longestOfUserMs = Math.max(this.longestOfUserMs, ms);
  }
}
