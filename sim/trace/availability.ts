/**
 * Measures availability, outages and latency from the operations in a trace, for a run's summary and for the
 * viewer. served.ts defines which operations are served.
 *
 * An outage is a time in which the workload kept trying and no operation was served. It lasts from the first
 * to the last attempt that failed or stalled, so a workload that sleeps has none:
 *
 *     operations   [200]     [503]  [503]  [ timeout ]     [200]  [503]          [200]
 *     outage                 |-----------------------|
 */
import type { Lane } from '../base/lane.ts';
import { argument, Kind, statusNames } from './kinds.ts';
import type { RunSummary } from './run_info.ts';
import type { Trace } from './trace.ts';

type TraceEvents = Readonly<Pick<Trace, 'length' | 'arg' | 'text'>> &
  Readonly<Record<'timesNs' | 'kinds' | 'lanes', ArrayLike<number>>>;

/** The operations that have ended, each at the time of its end, in that order. */
export interface OperationSeries {
  readonly servedNs: Float64Array;
  /** The latency of each entry of `servedNs`. */
  readonly latencyNs: Float64Array;
  /** The operations that were not served. */
  readonly errorNs: Float64Array;
}

/** A time in which no attempt was served. */
export interface Outage {
  readonly startNs: number;
  readonly endNs: number;
  /** Whether no operation was served after it. */
  readonly isFinal: boolean;
  /** The invocation of its first attempt. */
  readonly event: number;
}

interface Attempt {
  readonly event: number;
  readonly isOfWorkload: boolean;
  readonly startNs: number;
  /** When it returned, or else the last time at which it was known to be pending. */
  endNs: number;
  result: 'served' | 'error' | 'none';
}

const returnStatus = argument('return', 'status');
const returnText = argument('return', 'text');

/**
 * Whether a `return` event is that of a served operation. Its status says whether the operation took effect,
 * and `isError` in its JSON marks the exceptions, such as a 503 response or "lease not found".
 */
export function isServedReturn(trace: TraceEvents, event: number): boolean {
  // Parsing would be slower. A string in the JSON cannot match, because its quotes are escaped.
  const text = trace.text(event, returnText);
  return statusNames[trace.arg(event, returnStatus)] === 'ok'
    ? !text.includes('"isError":true')
    : text.includes('"isError":false');
}

/**
 * Measures the workload's operations and, apart from them, the calls that the programs made themselves. An
 * operation without a return is known to be pending only until `faultsEndNs`, when its client may stop.
 */
export function measureAvailability(
  trace: TraceEvents,
  lanes: readonly Lane[],
  faultsEndNs: number,
): { readonly operations: OperationSeries; readonly calls: OperationSeries; readonly outages: Outage[] } {
  const { length, kinds, timesNs } = trace;
  const [attempts, returned]: [Attempt[], Attempt[]] = [[], []];
  const pending = new Map<number, Attempt>();
  let firstFaultNs = Infinity;
  for (let event = 0; event < length; event++) {
    const kind = kinds[event];
    if (kind === Kind.invoke) {
      const attempt: Attempt = {
        event,
        isOfWorkload: lanes[trace.lanes[event] as number]?.kind === 'client',
        startNs: timesNs[event] as number,
        endNs: Math.min(faultsEndNs, timesNs[length - 1] as number),
        result: 'none',
      };
      pending.set(trace.arg(event, 0), attempt);
      if (attempt.isOfWorkload) attempts.push(attempt);
    } else if (kind === Kind.return) {
      const attempt = pending.get(trace.arg(event, 0));
      if (attempt === undefined) continue;
      pending.delete(trace.arg(event, 0));
      attempt.endNs = timesNs[event] as number;
      attempt.result = isServedReturn(trace, event) ? 'served' : 'error';
      returned.push(attempt);
    } else if (kind === Kind.fault) firstFaultNs = Math.min(firstFaultNs, timesNs[event] as number);
    else if (kind === Kind.stopped || kind === Kind.crash || kind === Kind.failed)
      for (const attempt of pending.values())
        if (trace.lanes[attempt.event] === trace.lanes[event])
          attempt.endNs = Math.min(attempt.endNs, timesNs[event] as number);
  }
  const operations = returned.filter(({ isOfWorkload }) => isOfWorkload);
  const served = operations.filter(({ result }) => result === 'served');
  return {
    operations: seriesOf(operations),
    calls: seriesOf(returned.filter(({ isOfWorkload }) => !isOfWorkload)),
    outages: outagesOf(attempts, served, firstFaultNs),
  };
}

const latenciesOf = (attempts: readonly Attempt[]): Float64Array =>
  new Float64Array(attempts.map(({ startNs, endNs }) => endNs - startNs));

const median = (values: Float64Array): number => values.toSorted((a, b) => a - b)[values.length >> 1] ?? 0;

function seriesOf(returned: readonly Attempt[]): OperationSeries {
  const served = returned.filter(({ result }) => result === 'served');
  return {
    servedNs: new Float64Array(served.map(({ endNs }) => endNs)),
    latencyNs: latenciesOf(served),
    errorNs: new Float64Array(returned.filter(({ result }) => result === 'error').map(({ endNs }) => endNs)),
  };
}

/** A shorter interruption shows only as errors or latency. Otherwise every error would be an outage. */
const outageNsMin = 250e6;
/** An operation that did not fail has stalled if it waited this many times longer than is usual. */
const stallFactor = 3;

/** `attempts` are in the order of their invocations, and `served` in that of their returns. */
function outagesOf(attempts: readonly Attempt[], served: readonly Attempt[], firstFaultNs: number): Outage[] {
  const upNs = served[0]?.endNs ?? 0;
  // Any latency that the running system had without a fault is usual. The median covers an early fault.
  const usualNs = latenciesOf(
    served.filter(({ startNs, endNs }) => startNs >= upNs && endNs <= firstFaultNs),
  ).reduce((a, b) => Math.max(a, b), median(latenciesOf(served)));
  const outages: Outage[] = [];
  let oldest = 0;
  for (let at = 0; at <= served.length; at++) {
    const [before, toNs] = [served[at - 1], served[at]?.endNs ?? Infinity];
    // Until it first serves, or a fault comes, the system is starting.
    const fromNs = before?.endNs ?? Math.min(upNs, firstFaultNs);
    // An operation that a later one has overtaken, such as a blocking read, says nothing about the system.
    while ((attempts[oldest]?.event ?? Infinity) <= (before?.event ?? -1)) oldest++;
    if (toNs - fromNs < outageNsMin) continue;
    let [event, startNs, endNs] = [-1, 0, 0];
    for (let row = oldest; (attempts[row]?.startNs ?? Infinity) < toNs; row++) {
      const attempt = attempts[row] as Attempt;
      const [sinceNs, untilNs] = [Math.max(attempt.startNs, fromNs), Math.min(attempt.endNs, toNs)];
      const isError = attempt.result === 'error';
      const hasFailed = isError && attempt.startNs >= fromNs && attempt.endNs <= toNs;
      const hasStalled = untilNs - sinceNs >= Math.max(outageNsMin, isError ? 0 : stallFactor * usualNs);
      if (!hasFailed && !hasStalled) continue;
      if (event < 0) [event, startNs] = [attempt.event, sinceNs];
      endNs = Math.max(endNs, untilNs);
    }
    if (endNs - startNs >= outageNsMin) outages.push({ startNs, endNs, isFinal: toNs === Infinity, event });
  }
  return outages;
}

/** Returns the totals of a measurement. */
export function summarizeAvailability({
  operations,
  calls,
  outages,
}: ReturnType<typeof measureAvailability>): Pick<RunSummary, 'service' | 'calls'> {
  const count = ({ servedNs, errorNs }: OperationSeries) => ({
    attempts: servedNs.length + errorNs.length,
    served: servedNs.length,
  });
  const service = {
    ...count(operations),
    outages: outages.length,
    longestOutageNs: outages.reduce((most, { startNs, endNs }) => Math.max(most, endNs - startNs), 0),
    medianLatencyNs: median(operations.latencyNs),
  };
  return {
    ...(service.attempts + service.outages > 0 && { service }),
    ...(count(calls).attempts > 0 && { calls: count(calls) }),
  };
}
