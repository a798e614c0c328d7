/**
 * The clock beneath a process's instance of Node's `performance`, so that marks, measures and observers work
 * as in Node. No virtual time passes while code runs, so the event loop always appears idle. Observers get no
 * entries from Node itself, such as those of GC or HTTP.
 */

const noop = (): void => undefined;
/** More than Node has types of entries, or milestones. */
const slots = 16;

/** The stand-ins that Node's sources in `internal/perf` need. */
export interface PerformanceParts {
  /** For `internal/perf/utils`. */
  readonly utils: object;
  readonly eventLoopUtilization: (later?: { idle: number }, earlier?: { idle: number }) => object;
  /** The members that differ from those of the native binding `performance`. */
  readonly binding: object;
}

/** `now` returns the process's uptime in milliseconds, and `wallMs` is its present time. */
export function performanceOn(now: () => number, wallMs: number): PerformanceParts {
  const originMs = wallMs - Math.floor(now());
  return {
    utils: {
      now,
      getMilestoneTimestamp: () => 0,
      getTimeOriginTimestamp: () => originMs,
      refreshTimeOrigin: noop,
    },
    eventLoopUtilization: (later = { idle: 0 }, earlier) => ({
      idle: earlier === undefined ? now() - later.idle : later.idle - earlier.idle,
      active: 0,
      utilization: 0,
    }),
    binding: {
      now,
      observerCounts: new Uint32Array(slots),
      milestones: new Float64Array(slots),
      loopIdleTime: now,
      uvMetricsInfo: () => [0, 0, 0],
      setupObservers: noop,
      updateGarbageCollectionTracking: noop,
    },
  };
}
