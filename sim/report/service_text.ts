/** Describes how well a system served its workload, in one run or in many. */
import { grouped } from '../base/format_values.ts';
import { formatShortDuration } from '../faults/fault.ts';
import type { ServiceSummary } from '../trace/run_info.ts';

/** Formats the given fields: `74 of 106 served, longest outage 4.02 s, median latency 3 ms`. */
export function formatService({
  attempts,
  served,
  longestOutageNs,
  medianLatencyNs = 0,
}: Pick<ServiceSummary, 'attempts' | 'served'> & Partial<ServiceSummary>): string {
  const parts = [`${grouped(served)} of ${grouped(attempts)} served`];
  if (longestOutageNs !== undefined)
    parts.push(longestOutageNs > 0 ? `longest outage ${formatShortDuration(longestOutageNs)}` : 'no outage');
  if (medianLatencyNs > 0) parts.push(`median latency ${formatShortDuration(medianLatencyNs)}`);
  return parts.join(', ');
}
