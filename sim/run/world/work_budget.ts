/**
 * A run's budget of work. It counts events and never CPU time, so a run stops at the same event on every
 * computer. A run that has stopped early never passes.
 */

const defaultEventsMin = 5_000_000;
const defaultEventsPerMs = 250;

/** Returns the budget of a scenario that sets no `eventsMax`. */
export function defaultEventsMax(durationMs: number): number {
  return Math.max(defaultEventsMin, defaultEventsPerMs * durationMs);
}
