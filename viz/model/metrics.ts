/**
 * Derives what a monitoring system would have seen of a run: throughput, latency, errors and outages.
 * drawing/charts.ts plots them, and chapters.ts describes the outages.
 *
 * An outage is a time in which operations were attempted and none succeeded. It starts with the first attempt
 * and not with the last success, so that an idle workload has none:
 *
 *     operations   [ok]      [ timeout ][ timeout ][ ok ]
 *     outage                 |--------------------------|
 */
import type { Lane } from '../../sim/base/lane.ts';
import { faultsEndNsOf } from '../../sim/faults/schedule.ts';
import type { RunInfo } from '../../sim/trace/run_info.ts';
import { hasEtcdClients, isRecordedHistory } from './lanes.ts';
import { type MessageTable, Outcome } from './messages.ts';
import { isWrite, methodOf, type OperationColumns, Status } from './operations.ts';
import { eventsOf, lowerBound, type TraceView } from './trace.ts';

/** The successes and errors of a run, each in time order. An operation counts when it returns. */
export interface Metrics {
  /** The measured events. A run without operations is measured by its messages, when they are sent. */
  readonly subject: 'operations' | 'messages';
  readonly okNs: Float64Array;
  /** The latency of each entry of `okNs`. */
  readonly latencyNs: Float64Array;
  /** The lowest and the highest of `latencyNs`. Both are 0 if it is empty. */
  readonly latencyRangeNs: readonly [number, number];
  /** The operations that failed or have an unknown outcome, or the lost messages. */
  readonly errorNs: Float64Array;
  readonly outages: readonly Outage[];
  /** When the recovery phase starts. The workload's clients stop then. */
  readonly faultsEndNs: number;
}

/** A time in which no attempt succeeded. */
export interface Outage {
  readonly startNs: number;
  readonly endNs: number;
  /** The operations that it refers to. Only requests to etcd are known to be writes. */
  readonly of: 'writes' | 'operations';
  /** Whether it is only the system's startup, ends with a success, or lasts until the last attempt. */
  readonly kind: 'startup' | 'temporary' | 'final';
  /** The invocation of its first attempt. */
  readonly startEvent: number;
  /** The return of the operation that ends it, or -1. */
  readonly endEvent: number;
}

/** Derives the metrics from a run's operations, or from its messages if it has none. */
export function metricsOf(
  trace: TraceView,
  { lanes, bootMs = 0, options, faultSchedule }: RunInfo,
  operations: OperationColumns,
  messages: MessageTable,
): Metrics {
  const faultsEndNs = faultsEndNsOf(bootMs + options.durationMs, faultSchedule);
  const { returnOrder, statuses, startNs, endNs } = operations;
  if (startNs.length === 0) {
    const rows = Int32Array.from({ length: messages.length }, (_, row) => row);
    const having = (outcome: number): Int32Array => rows.filter((row) => messages.outcomes[row] === outcome);
    const series = seriesOf(
      having(Outcome.delivered),
      having(Outcome.dropped),
      messages.sentNs,
      messages.sentNs,
      messages.endNs,
    );
    return { subject: 'messages', ...series, outages: [], faultsEndNs };
  }
  const ok = returnOrder.filter((row) => statuses[row] === Status.ok);
  const errors = returnOrder.filter((row) => statuses[row] !== Status.ok);
  const series = seriesOf(ok, errors, endNs, startNs, endNs);
  const outages = isRecordedHistory(lanes) ? [] : outagesOf(trace, lanes, operations, ok, faultsEndNs);
  return { subject: 'operations', ...series, outages, faultsEndNs };
}

function seriesOf(
  ok: Int32Array,
  errors: Int32Array,
  atNs: Float64Array,
  startNs: Float64Array,
  endNs: Float64Array,
): Omit<Metrics, 'subject' | 'outages' | 'faultsEndNs'> {
  const latencyNs = valuesOf(ok, (row) => (endNs[row] as number) - (startNs[row] as number));
  let [low, high] = [latencyNs[0] ?? 0, 0];
  for (const each of latencyNs) [low, high] = [Math.min(low, each), Math.max(high, each)];
  const timeOf = (row: number): number => atNs[row] as number;
  return {
    okNs: valuesOf(ok, timeOf),
    latencyNs,
    latencyRangeNs: [low, high],
    errorNs: valuesOf(errors, timeOf),
  };
}

function valuesOf(rows: Int32Array, valueOf: (row: number, at: number) => number): Float64Array {
  return new Float64Array(rows).map(valueOf);
}

function median(values: Float64Array): number {
  return values.toSorted()[values.length >> 1] ?? 0;
}

/** The least length of an outage. It is higher in a long run, and if operations are slow or rare. */
const outageNsMin = { short: 250e6, long: 1e9, shareOfRun: 1 / 50 };
/** A first success until this time, or before the first fault, ends the startup and not an outage. */
const startupNsMax = 2.5e9;
const latenciesPerOutage = 5;
const intervalsPerOutage = 3;

function outagesOf(
  trace: TraceView,
  lanes: readonly Lane[],
  operations: OperationColumns,
  ok: Int32Array,
  faultsEndNs: number,
): Outage[] {
  const { startNs, endNs, invokeEvents, returnEvents } = operations;
  const onlyEtcd =
    hasEtcdClients(lanes) &&
    [...operations.rowsByLane.keys()].every((lane) => lanes[lane]?.kind === 'client');
  const writes = onlyEtcd
    ? invokeEvents.map((event) => Number(isWrite({ method: methodOf(trace, event) })))
    : undefined;
  const of = writes?.includes(1) === true ? 'writes' : 'operations';
  const counts = (row: number): boolean => of === 'operations' || writes?.[row] === 1;
  const successes = ok.filter(counts);
  const successNs = valuesOf(successes, (row) => endNs[row] as number);
  const lengthNsMin = Math.max(
    outageNsMin.short,
    Math.min(outageNsMin.long, (trace.timesNs.at(-1) ?? 0) * outageNsMin.shareOfRun),
    // Very few operations say nothing about what is usual.
    ...(successes.length < 10
      ? []
      : [
          latenciesPerOutage *
            median(valuesOf(successes, (row) => (endNs[row] as number) - (startNs[row] as number))),
          intervalsPerOutage * median(successNs.map((atNs, at) => atNs - (successNs[at - 1] ?? 0))),
        ]),
  );
  const startupNs = Math.max(startupNsMax, trace.timesNs[eventsOf(trace, 'fault')[0] ?? -1] ?? Infinity);
  // A client abandons its pending operation when the workload stops.
  const givenUpNs = (row: number): number =>
    returnEvents[row] === -1 && lanes[operations.lanes[row] as number]?.kind === 'client'
      ? Math.min(endNs[row] as number, faultsEndNs)
      : (endNs[row] as number);
  const outages: Outage[] = [];
  for (let at = 0; at <= successes.length; at++) {
    const [fromNs, toNs] = [successNs[at - 1] ?? 0, successNs[at] ?? Infinity];
    if (toNs - fromNs < lengthNsMin) continue;
    const attempts: number[] = [];
    // An operation that was pending long before, such as a blocking read, is no attempt.
    for (let row = lowerBound(startNs, fromNs - lengthNsMin); (startNs[row] ?? Infinity) < toNs; row++)
      if (counts(row) && givenUpNs(row) > fromNs) attempts.push(row);
    const [first] = attempts;
    if (first === undefined) continue;
    const lastNs = attempts.reduce((latest, row) => Math.max(latest, givenUpNs(row)), 0);
    const outage: Outage = {
      startNs: Math.max(fromNs, startNs[first] as number),
      endNs: Math.min(toNs, lastNs),
      of,
      kind: at === successes.length ? 'final' : at === 0 && toNs <= startupNs ? 'startup' : 'temporary',
      startEvent: invokeEvents[first] as number,
      endEvent: returnEvents[successes[at] ?? -1] ?? -1,
    };
    if (outage.endNs - outage.startNs >= lengthNsMin) outages.push(outage);
  }
  return outages;
}
