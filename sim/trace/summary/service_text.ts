/** Describes how well a system served its workload, in one run or in many. */
import { assert } from '../../../core/base/assert.ts';
import { nsPerMs } from '../../../core/limits.ts';
import { grouped } from '../../base/format_values.ts';
import { msg, type StructuredMessage, verbatim } from '../../base/message.ts';
import { formatShortDuration } from '../../faults/fault.ts';
import type { LongestOutage, OutageSummary, RunInfo, ServiceSummary } from '../run_info.ts';

/** Counts a run's faults. Repairs, notes and elections are not faults. */
export function countFaults({ summary }: RunInfo): number {
  assert(summary.faults !== undefined, 'a decoded run needs `withFigures` before it is shown');
  return summary.faults.length;
}

/** Formats a duration as a reader would round it: `1.2 s` or `460 ms`. */
export function formatSpan(lengthNs: number): string {
  return formatShortDuration(Number(lengthNs.toPrecision(lengthNs < 1e10 ? 2 : 3)));
}

/** Formats the counts: `74 of 106 served`. */
export function formatService({ attempts, served }: Pick<ServiceSummary, 'attempts' | 'served'>): string {
  return `${grouped(served)} of ${grouped(attempts)} served`;
}

/** Describes an outage's length: `960 ms`, `at least 1.2 s` or `130 s, never ended`. */
export function describeOutage({ durationNs, end }: OutageSummary): StructuredMessage {
  const length = formatSpan(durationNs);
  if (end === 'served') return verbatim(length);
  return end === 'never'
    ? msg('outage/never-ended', '{length}, never ended', { length })
    : msg('outage/at-least', 'at least {length}', { length });
}

/** Describes the longest outage: `none`, or `1.5 s, during crash n2 (leader)`. */
export function describeLongestOutage(longest: LongestOutage | undefined): StructuredMessage {
  if (longest === undefined) return msg('outage/none', 'none');
  const length = describeOutage(longest);
  const outage = longest.isFromStart
    ? msg('outage/from-start', '{outage}, from the start', { outage: length })
    : length;
  const [fault, ...others] = longest.faults;
  if (fault === undefined) return outage;
  const faults =
    others.length === 0
      ? fault
      : msg('outage/more-faults', '{fault} and {count} more', { fault, count: others.length });
  // An outage that never ended has outlasted its faults.
  return longest.end === 'never' && !longest.isFromStart
    ? msg('outage/after', '{outage}, after {faults}', { outage, faults })
    : msg('outage/during', '{outage}, during {faults}', { outage, faults });
}

/** Formats `describeLongestOutage` in English. */
export function formatLongestOutage(longest: LongestOutage | undefined): string {
  return describeLongestOutage(longest).message;
}

/** Returns a row for each fault: `2.2 s`, `isolate n1 (leader)`, `outage 960 ms`, `n2 elected`. */
export function faultRows({
  summary,
}: RunInfo): [time: string, label: string, outage: string, elected: string][] {
  return (summary.faults ?? []).map(({ atNs, label, outage, elected }) => [
    `${(atNs / 1e9).toFixed(1)} s`,
    label.message,
    outage === undefined ? '' : `outage ${describeOutage(outage).message}`,
    elected === undefined ? '' : `${elected} elected`,
  ]);
}

const labels = new Map([
  ['p50Ms', 'p50 latency'],
  ['p99Ms', 'p99 latency'],
  ['maxMs', 'max latency'],
]);

/** Returns a metric's name in words: `longest outage` for `longestOutageMs`. */
export function metricLabel(name: string): string {
  return (
    labels.get(name) ??
    name
      .replace(/Ms$/, '')
      .replaceAll(/(?<=[a-z\d])(?=[A-Z])/g, ' ')
      .toLowerCase()
  );
}

/** Formats a metric's value with the unit that its name implies. */
export function formatMetric(name: string, value: number): string {
  if (value < 0) return `-${formatMetric(name, -value)}`;
  // Rounding down keeps one error in a million from reading as 100%.
  if (name === 'availability') return `${Math.floor(1000 * value + 1e-9) / 10}%`;
  if (name.endsWith('OutageMs')) return value === 0 ? 'none' : formatSpan(value * nsPerMs);
  if (name.endsWith('Ms') && value > 0) return formatShortDuration(value * nsPerMs);
  return value >= 1000 ? grouped(Math.round(value)) : String(Number(value.toPrecision(4)));
}

/** Formats the size of a difference in a metric, without its sign. One in availability is in points. */
export function formatSize(name: string, difference: number): string {
  if (difference === 0) return '0';
  const size = Math.abs(difference);
  return name === 'availability' ? `${Number((100 * size).toPrecision(3))} points` : formatMetric(name, size);
}

/** Formats a difference in a metric: `+6.6 s` or `-43 points`. */
export function formatDifference(name: string, difference: number): string {
  return `${difference < 0 ? '-' : difference > 0 ? '+' : ''}${formatSize(name, difference)}`;
}
