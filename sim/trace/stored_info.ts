/**
 * The part of a run's description that a trace file stores. It has no figure that follows from the events, so
 * a change in how figures are defined applies to every trace. `withFigures` in run_figures.ts computes them.
 */
import type { Measurement } from './availability.ts';
import type { RunInfo } from './run_info.ts';

const defaultMetrics: Readonly<Record<keyof Measurement, true>> = {
  availability: true,
  longestOutageMs: true,
  p50Ms: true,
  p99Ms: true,
  maxMs: true,
  leaderChanges: true,
};

/**
 * Removes the figures from a run's summary. The faults stay if a service defines one of them, because only
 * that service's code knows what such a fault targets and repairs.
 */
export function withoutFigures(info: RunInfo): RunInfo {
  const { faults, metrics = {}, ...summary } = info.summary;
  const { service: _service, calls: _calls, outages: _outages, leaderChanges: _changes, ...totals } = summary;
  const isComputed = (name: string): boolean =>
    info.measurement?.hasDefaultMetrics === true && Object.hasOwn(defaultMetrics, name);
  const ownMetrics = Object.entries(metrics).filter(([name]) => !isComputed(name));
  return {
    ...info,
    summary: {
      ...totals,
      ...(ownMetrics.length > 0 && { metrics: Object.fromEntries(ownMetrics) }),
      ...(info.faultDescriptions && faults && { faults }),
    },
  };
}
