/** Selects the series that drawing/charts.ts plots. sim/trace/availability.ts measures them. */
import { faultsEndNsOf } from '../../sim/faults/schedule.ts';
import { type OperationSeries, readServiceEvents, seriesOf } from '../../sim/trace/availability.ts';
import type { RunInfo } from '../../sim/trace/run_info.ts';
import { type MessageTable, Outcome } from './messages.ts';
import type { TraceView } from './trace.ts';

/** The series of a run's charts. */
export interface Metrics extends OperationSeries {
  /** The first of these that the run has: the workload's operations, the programs' calls, or messages. */
  readonly subject: 'operations' | 'calls' | 'messages';
  /** For each entry of `errorNs`, how long the operation waited. Empty for messages. */
  readonly errorLatencyNs: Float64Array;
  /** The lowest and the highest latency, of served and failed operations. Both are 0 if there is none. */
  readonly latencyRangeNs: readonly [number, number];
  /** When the recovery phase starts. The workload's clients stop then. */
  readonly faultsEndNs: number;
}

export function metricsOf(
  trace: TraceView,
  { lanes, bootMs = 0, options, faultSchedule }: RunInfo,
  messages: MessageTable,
): Metrics {
  const faultsEndNs = faultsEndNsOf(bootMs + options.durationMs, faultSchedule);
  const { attempts } = readServiceEvents(trace, lanes, faultsEndNs);
  const operations = attempts.filter(({ isOfWorkload }) => isOfWorkload);
  const subject = operations.length > 0 ? 'operations' : attempts.length > 0 ? 'calls' : 'messages';
  const charted = subject === 'calls' ? attempts : operations;
  const series = subject === 'messages' ? messageSeries(messages) : seriesOf(charted);
  const failed = charted.filter(({ result }) => result === 'error').sort((a, b) => a.endNs - b.endNs);
  const errorLatencyNs = Float64Array.from(failed, ({ startNs, endNs }) => endNs - startNs);
  let [low, high] = [series.latencyNs[0] ?? errorLatencyNs[0] ?? 0, 0];
  for (const latencies of [series.latencyNs, errorLatencyNs])
    for (const each of latencies) [low, high] = [Math.min(low, each), Math.max(high, each)];
  return { subject, ...series, errorLatencyNs, latencyRangeNs: [low, high], faultsEndNs };
}

/** A message counts when it is sent. */
function messageSeries({ outcomes, sentNs, endNs }: MessageTable): OperationSeries {
  const having = (outcome: number) => (_: number, row: number) => outcomes[row] === outcome;
  return {
    servedNs: sentNs.filter(having(Outcome.delivered)),
    latencyNs: endNs.map((atNs, row) => atNs - (sentNs[row] as number)).filter(having(Outcome.delivered)),
    errorNs: sentNs.filter(having(Outcome.dropped)),
  };
}
