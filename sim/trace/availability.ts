/**
 * Measures availability, outages and latency from the operations in a trace. docs/reference/scenarios.md
 * defines each figure, and served.ts which operations are served.
 *
 * An outage is a time in which the workload kept trying and no operation was served. It lasts from the first
 * to the last attempt that failed or stalled, so a workload that sleeps has none:
 *
 *     operations   [200]     [503]  [503]  [ timeout ]     [200]  [503]          [200]
 *     outage                 |-----------------------|
 *
 * A gap between served operations is an outage from `outageNsMin` on. Only an objective sees shorter ones,
 * because it must not hold on account of a threshold. No figure depends on when the faults were injected.
 * A member without a quorum still answers a local request, such as `status`, so that ends no outage.
 * The time in which a client is paused says nothing about the service, so it does not count.
 */
import { nsPerMs } from '../../core/limits.ts';
import type { Lane, LaneId } from '../base/lane.ts';
import { argument, Kind, statusNames } from './kinds.ts';
import type { Trace } from './trace.ts';

/** The part of a trace that measurements read. */
export type TraceEvents = Readonly<Pick<Trace, 'length' | 'arg' | 'text'>> &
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
export interface Interruption {
  readonly startNs: number;
  readonly endNs: number;
  /** The invocation time of the last operation that was served before it, or -Infinity. */
  readonly workedNs: number;
  /** Whether no operation was served after it. */
  readonly isFinal: boolean;
  /** The invocation of its first attempt. */
  readonly event: number;
}

/** The phase of a run in which an operation begins. */
export type OperationPhase = 'setup' | 'faults' | 'recovery' | 'finalReads';

/** A fault of a run. Faults of one kind at one instant, such as the directions of a partition, are one. */
export interface InjectedFault {
  /** Its family, such as `partition`, `crash`, `kill` or `pause`. For a service's own fault, its kind. */
  readonly family: string;
  /** The machines that it hit. For a fault on links, such as a partition, those of the smaller side. */
  readonly machines: readonly string[];
  /** The virtual time of its injection. */
  readonly fromMs: number;
  /**
   * The time at which it ended on any of its machines or links. It is Infinity while the fault lasts, and
   * `fromMs` if the fault has no duration.
   */
  readonly toMs: number;
  /** Whether the recovery phase injected it, for `checkMajority` or to repair a machine. */
  readonly inRecovery: boolean;
  /** A description for messages, such as `isolate n3`. */
  readonly text: string;
}

/** Selects the operations of `history()` and `measure()`. An operation must match every field. */
export interface OperationFilter {
  /**
   * `write`, `read`, or a name such as `put`, `POST /orders` or one from `operationKind` (default: all).
   * Reads and writes are told apart for etcd, by the HTTP method, and by the model's `writes`.
   */
  readonly kind?: string;
  /** The number of one client, from 1 (default: all together, so that any client can end an outage). */
  readonly client?: number;
  /** The machine that it was sent to, or any machine of a group (default: all). */
  readonly machine?: string | number;
  /** The phase in which it began (default: all). `measure()` leaves out the setup and the final reads. */
  readonly phase?: OperationPhase;
  /**
   * A family of faults, such as `partition`, or one of `faults`. It selects the operations that began while
   * such a fault lasted. `history()` leaves out those that succeeded only after its end, and `measure()`
   * takes a single fault. If the field is present but undefined, it selects nothing.
   */
  readonly during?: string | InjectedFault | undefined;
  /** The earliest start in virtual time (default: the workload's first operation). */
  readonly fromMs?: number;
  /** The virtual time before which it must start (default: the end of the workload). */
  readonly toMs?: number;
}

/** How well a system served some of its workload. A figure for which the run has no data is NaN. */
export type Measurement = {
  /** The share of the time in which a client was served, averaged over the clients, from 0 to 1. */
  readonly availability: number;
  /**
   * The longest time in which clients kept trying and none was served, or 0 if no such time reached 250 ms.
   * In `check`, a shorter one counts too.
   */
  readonly longestOutageMs: number;
  /** The median latency of the served operations. */
  readonly p50Ms: number;
  /** The 99th percentile of their latency. */
  readonly p99Ms: number;
  /** Their highest latency. */
  readonly maxMs: number;
  /** The elections in the fault phase, without each service's first. */
  readonly leaderChanges: number;
};

/** An operation or a call in a trace. */
export interface Attempt {
  readonly event: number;
  readonly lane: LaneId;
  readonly isOfWorkload: boolean;
  /** Set if one member of etcd answers it without the others. */
  readonly isLocal?: boolean;
  readonly startNs: number;
  /** When it returned, or else the last time at which it was known to be pending. */
  endNs: number;
  result: 'served' | 'error' | 'none';
  /** The time at which its client was paused or ended, if that came before the client's next attempt. */
  idleNs?: number;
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

const invokeText = argument('invoke', 'text');

/** Whether an `invoke` event is a serializable range, or a call of etcd that concerns only one member. */
function isLocalRequest(trace: TraceEvents, event: number): boolean {
  const text = trace.text(event, invokeText);
  if (text.includes('"serializable":true')) return !text.includes('"kind":"txn"');
  return /"method":"(?:status|hash|hash_kv|defragment)"/.test(text);
}

/** The events of a run from which its measurements follow. */
export interface ServiceEvents {
  /** In the order of their invocations. */
  readonly attempts: readonly Attempt[];
  /** The longest latency that the workload has without faults (default: unknown, so the median stands in). */
  readonly usualNs?: number | undefined;
  /** Undefined if no machine was ever a leader. `readMeasuredEvents` reads them. */
  readonly leaderChanges?: readonly { readonly atNs: number; readonly lane: LaneId }[] | undefined;
}

/**
 * Reads a trace. An operation without a return is known to be pending only until `faultsEndNs`, when its
 * client may stop.
 */
export function readServiceEvents(
  trace: TraceEvents,
  lanes: readonly Lane[],
  faultsEndNs: number,
): ServiceEvents {
  const { length, kinds, timesNs } = trace;
  const attempts: Attempt[] = [];
  const pending = new Map<number, Attempt>();
  const latest: Attempt[] = [];
  for (let event = 0; event < length; event++) {
    const kind = kinds[event];
    if (kind === Kind.invoke) {
      const attempt: Attempt = {
        event,
        lane: trace.lanes[event] as number,
        isOfWorkload: lanes[trace.lanes[event] as number]?.kind === 'client',
        isLocal: isLocalRequest(trace, event),
        startNs: timesNs[event] as number,
        endNs: Math.min(faultsEndNs, timesNs[length - 1] as number),
        result: 'none',
      };
      pending.set(trace.arg(event, 0), attempt);
      attempts.push(attempt);
      latest[attempt.lane] = attempt;
    } else if (kind === Kind.return) {
      const attempt = pending.get(trace.arg(event, 0));
      if (attempt === undefined) continue;
      pending.delete(trace.arg(event, 0));
      attempt.endNs = timesNs[event] as number;
      attempt.result = isServedReturn(trace, event) ? 'served' : 'error';
    } else if (kind === Kind.stopped || kind === Kind.crash || kind === Kind.failed || kind === Kind.pause) {
      const [last, atNs] = [latest[trace.lanes[event] as number], timesNs[event] as number];
      if (last === undefined || (kind === Kind.pause && !last.isOfWorkload)) continue;
      last.idleNs ??= atNs;
      for (const [id, attempt] of pending) {
        if (attempt.lane !== last.lane) continue;
        attempt.endNs = Math.min(attempt.endNs, atNs);
        // Its latency would include the pause, and it may time out because of that.
        if (kind === Kind.pause) pending.delete(id);
      }
    }
  }
  return { attempts };
}

/**
 * Keeps the workload's operations in a range of time, which leaves out the setup and the final reads. An
 * operation that ended later counts as pending. The leader changes count from the start of that range.
 */
export function workloadEventsOf(
  events: ServiceEvents,
  { fromNs, toNs }: { readonly fromNs: number; readonly toNs: number },
): ServiceEvents {
  const attempts = events.attempts
    .filter(({ isOfWorkload, startNs }) => isOfWorkload && startNs >= fromNs && startNs < toNs)
    .map((each): Attempt => (each.endNs > toNs ? { ...each, endNs: toNs, result: 'none' } : each));
  return { ...events, attempts, leaderChanges: events.leaderChanges?.filter(({ atNs }) => atNs >= fromNs) };
}

/** Returns the attempts with this result, in the order of their returns. */
const having = (wanted: Attempt['result'], attempts: readonly Attempt[]): Attempt[] =>
  attempts.filter(({ result }) => result === wanted).sort((a, b) => a.endNs - b.endNs);

const latenciesOf = (attempts: readonly Attempt[]): Float64Array =>
  new Float64Array(attempts.map(({ startNs, endNs }) => endNs - startNs));

const median = (values: Float64Array): number => values.toSorted((a, b) => a - b)[values.length >> 1] ?? 0;

/** Returns the longest latency of the served attempts, without those that waited for the system to start. */
export function longestLatencyNs(attempts: readonly Attempt[]): number {
  const served = having('served', attempts);
  const started = served.filter(({ startNs }) => startNs >= (served[0]?.endNs ?? 0));
  return latenciesOf(started).reduce((a, b) => Math.max(a, b), 0);
}

/** Returns the series of these attempts. */
export function seriesOf(attempts: readonly Attempt[]): OperationSeries {
  const served = having('served', attempts);
  return {
    servedNs: new Float64Array(served.map(({ endNs }) => endNs)),
    latencyNs: latenciesOf(served),
    errorNs: new Float64Array(having('error', attempts).map(({ endNs }) => endNs)),
  };
}

/** A shorter gap is no outage. Otherwise every error would be one. */
export const outageNsMin = 250e6;
/** An operation that did not fail has stalled if it waited this many times longer than is usual. */
export const stallFactor = 3;

/** The part of the time between two served operations in which clients failed or waited. */
interface Gap extends Interruption {
  /** The attempts that failed or stalled. Without any, the gap is the usual wait for one operation. */
  readonly abnormal: readonly Attempt[];
  readonly isOutage: boolean;
}

/** Returns the gaps from `upNs` on that may last `nsMin`. `all` are in the order of invocation. */
function gapsOf(all: readonly Attempt[], upNs: number, nsMin: number, usualNs = 0): Gap[] {
  const needingQuorum = all.filter(({ isLocal }) => isLocal !== true);
  const attempts = needingQuorum.length > 0 ? needingQuorum : all;
  const served = having('served', attempts);
  const stallNs = stallFactor * Math.max(usualNs, median(latenciesOf(served)));
  const gaps: Gap[] = [];
  let oldest = 0;
  for (let at = 0; at <= served.length; at++) {
    const [before, toNs] = [served[at - 1], served[at]?.endNs ?? Infinity];
    // An operation that a later one has overtaken, such as a blocking read, says nothing about the system.
    while ((attempts[oldest]?.event ?? Infinity) <= (before?.event ?? -1)) oldest++;
    const fromNs = before?.endNs ?? upNs;
    if (toNs - fromNs < nsMin) continue;
    let end = oldest;
    while ((attempts[end]?.startNs ?? Infinity) < toNs) end++;
    const gap = gapBetween(fromNs, toNs, attempts.slice(oldest, end), stallNs);
    if (gap !== undefined) gaps.push({ ...gap, workedNs: before?.startNs ?? -Infinity });
  }
  return gaps;
}

/** Nothing was served between `fromNs` and `toNs`. An attempt that waited for over `stallNs` has stalled. */
function gapBetween(
  fromNs: number,
  toNs: number,
  attempts: readonly Attempt[],
  stallNs: number,
): Omit<Gap, 'workedNs'> | undefined {
  const waitOf = ({ startNs, endNs }: Attempt): number => Math.min(endNs, toNs) - Math.max(startNs, fromNs);
  const hasFailed = (attempt: Attempt): boolean =>
    attempt.result === 'error' &&
    ((attempt.startNs >= fromNs && attempt.endNs <= toNs) || waitOf(attempt) >= outageNsMin);
  const abnormal = attempts.filter((each) => hasFailed(each) || waitOf(each) > stallNs);
  const longestWait = longestOf(attempts, waitOf);
  if (longestWait === undefined || (abnormal.length === 0 && waitOf(longestWait) <= 0)) return undefined;
  const spanOf = (some: readonly Attempt[]) => ({
    event: some[0]?.event ?? -1,
    startNs: Math.max(some[0]?.startNs ?? 0, fromNs),
    endNs: Math.min(
      some.reduce((last, { endNs }) => Math.max(last, endNs), fromNs),
      toNs,
    ),
  });
  const isOutage =
    lengthOf(spanOf(abnormal.filter((each) => hasFailed(each) || waitOf(each) >= outageNsMin))) >=
    outageNsMin;
  const isLonger = abnormal.length > 0 && lengthOf(spanOf(abnormal)) >= waitOf(longestWait);
  const { event, startNs, endNs } = spanOf(isLonger ? abnormal : [longestWait]);
  return { event, startNs, endNs, isFinal: toNs === Infinity, abnormal, isOutage };
}

type Span = Pick<Interruption, 'startNs' | 'endNs'>;

const lengthOf = ({ startNs, endNs }: Span): number => endNs - startNs;

/** Returns the first of the longest items. */
export function longestOf<Item>(items: readonly Item[], length: (item: Item) => number): Item | undefined {
  return items.length === 0 ? undefined : items.reduce((a, b) => (length(b) > length(a) ? b : a));
}

function overlapOf(a: Span, b: Span): number {
  return Math.max(0, Math.min(a.endNs, b.endNs) - Math.max(a.startNs, b.startNs));
}

/**
 * An attempt stands for the time until its client's next one. A count would overstate the availability,
 * because a client that waits for timeouts makes fewer attempts. `outagesOf` stays within the range.
 */
function availabilityOf(
  attempts: readonly Attempt[],
  outagesOf: (own: readonly Attempt[]) => readonly Span[],
  range: Span,
): number {
  let [totalNs, downNs] = [0, 0];
  for (const own of Map.groupBy(attempts, ({ lane }) => lane).values()) {
    const outages = outagesOf(own);
    for (const [at, { startNs, endNs, result, idleNs = Infinity }] of own.entries()) {
      // Concurrent operations each count for their own length.
      const period = { startNs, endNs: Math.max(endNs, Math.min(idleNs, own[at + 1]?.startNs ?? 0)) };
      // Outside an outage, an attempt that is still pending could end either way.
      for (const known of result === 'none' ? outages : [range]) totalNs += overlapOf(period, known);
      for (const down of result === 'error' ? [range] : outages) downNs += overlapOf(period, down);
    }
  }
  return 1 - downNs / totalNs;
}

/** A measurement, with the times behind its figures. */
export interface MeasuredOperations {
  readonly figures: Measurement;
  readonly longestOutage: Interruption | undefined;
  readonly openOutage: Interruption | undefined;
  readonly slowest: Attempt | undefined;
}

/** Returns the outages that `measureOperations` counts without a filter. */
export function findOutages({ attempts, usualNs }: ServiceEvents): Interruption[] {
  return gapsOf(attempts, attempts[0]?.startNs ?? 0, outageNsMin, usualNs).filter(({ isOutage }) => isOutage);
}

/**
 * Measures the `selected` attempts that start in a range of time, and the parts of outages in it. For an
 * objective, any failure or stall and any long wait counts as an outage.
 */
export function measureOperations(
  { attempts, usualNs, leaderChanges }: ServiceEvents,
  selected: readonly Attempt[],
  { fromMs, toMs = Infinity }: OperationFilter,
  isObjective: boolean,
): MeasuredOperations {
  const upNs = attempts[0]?.startNs ?? 0;
  const [fromNs, toNs] = [fromMs === undefined ? upNs : fromMs * nsPerMs, toMs * nsPerMs];
  const isInRange = (atNs: number): boolean => atNs >= fromNs && atNs < toNs;
  const ended = selected.filter(({ startNs, result }) => isInRange(startNs) && result !== 'none');
  const served = having('served', ended).sort((a, b) => lengthOf(a) - lengthOf(b));
  const percentile = (percent: number) => served[Math.ceil((percent * served.length) / 100) - 1];
  const gapsInRange = (some: readonly Attempt[], nsMin: number): Gap[] =>
    gapsOf(some, Math.min(upNs, fromNs), nsMin, usualNs)
      .filter(({ startNs, endNs }) => endNs >= fromNs && startNs < toNs)
      .map((gap) => ({ ...gap, startNs: Math.max(gap.startNs, fromNs), endNs: Math.min(gap.endNs, toNs) }));
  const outagesOf = (some: readonly Attempt[]): Gap[] =>
    gapsInRange(some, outageNsMin).filter(({ isOutage }) => isOutage);
  const outages = isObjective
    ? gapsInRange(selected, 0).filter((gap) => gap.abnormal.length > 0 || lengthOf(gap) >= outageNsMin)
    : outagesOf(selected);
  const longestOutage = longestOf(outages, lengthOf);
  // The client of a dead member may happen to make the last attempt, while the others are still served.
  const lastLane = having('served', selected).at(-1)?.lane;
  const hasStoppedAll = ({ isOutage, abnormal }: Gap): boolean =>
    isOutage || abnormal.some(({ lane }) => lane === (lastLane ?? lane));
  const openOutage = outages.find((gap) => gap.isFinal && hasStoppedAll(gap));
  const inMs = (span: Span | undefined, absent = NaN): number =>
    span === undefined ? absent : lengthOf(span) / nsPerMs;
  // Without any operation, the lack of an outage means nothing.
  const hasData = ended.length + outages.length > 0;
  const figures = {
    // One client can stall while the others are served, so each has its own outages here.
    availability: hasData ? availabilityOf(selected, outagesOf, { startNs: fromNs, endNs: toNs }) : NaN,
    longestOutageMs: inMs(longestOutage, hasData ? 0 : NaN),
    p50Ms: inMs(percentile(50)),
    p99Ms: inMs(percentile(99)),
    maxMs: inMs(percentile(100)),
    leaderChanges:
      leaderChanges?.filter(({ atNs }) => atNs >= (fromMs ?? 0) * nsPerMs && atNs < toNs).length ?? NaN,
  };
  return { figures, longestOutage, openOutage, slowest: percentile(100) };
}

/** Returns the figures that have data. */
export function finiteOf(figures: Readonly<Record<string, number>>): Record<string, number> {
  return Object.fromEntries(Object.entries(figures).filter(([, value]) => Number.isFinite(value)));
}
