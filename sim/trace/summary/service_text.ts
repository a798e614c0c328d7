/** Describes how well a system served its workload, in one run or in many. */
import { nsPerMs } from '../../../core/limits.ts';
import { grouped } from '../../base/format_values.ts';
import { msg, type StructuredMessage, verbatim } from '../../base/message.ts';
import { formatShortDuration } from '../../faults/fault.ts';
import type { LongestOutage, OutageSummary, RunSummary, ServiceSummary } from '../run_info.ts';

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

/** Describes the longest outage: `none`, `1.5 s` or `700 ms, from the start`. */
export function describeLongestOutage(longest: LongestOutage | undefined): StructuredMessage {
  if (longest === undefined) return msg('outage/none', 'none');
  const outage = describeOutage(longest);
  return longest.isFromStart ? msg('outage/from-start', '{outage}, from the start', { outage }) : outage;
}

/** Formats a share from 0 to 1. Rounding down keeps one error in a million from reading as 100%. */
export function formatShare(share: number): string {
  return `${Math.floor(1000 * share + 1e-9) / 10}%`;
}

/** The name of the metric that `withServedShare` adds. */
export const servedMetric = 'servedShare';

/** Whether a metric is a share from 0 to 1, of which more is better. */
export function isShare(name: string): boolean {
  return name === servedMetric || name === 'availability';
}

/**
 * Returns a run with its metrics as they are shown. In a whole `Measurement`, the share of the requests that
 * were served replaces the availability, which depends on the workload's timeouts and pauses more than on
 * the system. Metrics that the user has picked stay as they are.
 */
export function withServedShare<Run extends Pick<RunSummary, 'metrics' | 'service'>>(run: Run): Run {
  const { metrics: { availability, ...others } = {}, service: { attempts = 0, served = 0 } = {} } = run;
  // Without a served operation, there are no latencies.
  const names = ['longestOutageMs', ...(served > 0 ? ['p50Ms', 'p99Ms', 'maxMs'] : [])];
  if (availability === undefined || !names.every((name) => name in others)) return run;
  return { ...run, metrics: { ...(attempts > 0 && { [servedMetric]: served / attempts }), ...others } };
}

const labels = new Map([
  [servedMetric, 'share served'],
  ['availability', 'availability over time'],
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
  if (isShare(name)) return formatShare(value);
  if (name.endsWith('OutageMs')) return value === 0 ? 'none' : formatSpan(value * nsPerMs);
  if (name.endsWith('Ms') && value > 0) return formatShortDuration(value * nsPerMs);
  return value >= 1000 ? grouped(Math.round(value)) : String(Number(value.toPrecision(4)));
}

/** Formats the size of a difference in a metric, without its sign. One in a share is in points. */
export function formatSize(name: string, difference: number): string {
  if (difference === 0) return '0';
  const size = Math.abs(difference);
  return isShare(name) ? `${Number((100 * size).toPrecision(3))} points` : formatMetric(name, size);
}

/** Formats a difference in a metric: `+6.6 s` or `-43 points`. */
export function formatDifference(name: string, difference: number): string {
  return `${difference < 0 ? '-' : difference > 0 ? '+' : ''}${formatSize(name, difference)}`;
}
