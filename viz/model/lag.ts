/**
 * Computes how many committed entries each etcd member lacks in its log, on its disk and in its store.
 * drawing/lag.ts draws it.
 *
 * The reference is the cluster's newest commit: the one with the highest term, and then the highest index. An
 * entry of another term does not count, so a deposed leader lags however long its log is:
 *
 *     index        1  2  3  4  5  6
 *     committed    2  2  3  3  3
 *     n1           2  2  2  2  2  2      its log lags by 3
 */
import type { Lane, LaneId } from '../../sim/base/lane.ts';
import type { TraceFacts } from '../../sim/trace/facts/facts.ts';
import { commonPrefix, type LogShape } from '../../sim/trace/facts/log_shape.ts';
import type { ProgressPoint } from '../../sim/trace/facts/progress.ts';
import { Kind } from '../../sim/trace/kinds.ts';
import { isEtcdMember } from './lanes.ts';
import { gallop, lowerBound, type TraceView } from './trace.ts';

export const lagKinds = ['log', 'disk', 'applied'] as const;
export type LagKind = (typeof lagKinds)[number];

/** A number of entries over time. Each value holds from its time until the next. It is NaN while unknown. */
export interface LagSeries {
  readonly timesNs: Float64Array;
  readonly entries: Float32Array;
}

export type MemberLag = Readonly<Record<LagKind, LagSeries>>;

class SeriesBuilder {
  private readonly timesNs: number[] = [0];
  private readonly entries: number[] = [NaN];

  set(atNs: number, entries: number): void {
    if (Object.is(entries, this.entries.at(-1))) return;
    this.timesNs.push(atNs);
    this.entries.push(entries);
  }

  finish(): LagSeries {
    return { timesNs: Float64Array.from(this.timesNs), entries: Float32Array.from(this.entries) };
  }
}

/** The newest commit of a cluster. `log` is null if the trace does not record the terms of its entries. */
interface Commit {
  readonly index: number;
  readonly log: LogShape | null;
}

const noCommit: Commit = { index: 0, log: null };

function newerCommit(known: Commit, { commit, committedLog }: ProgressPoint): Commit {
  if (committedLog === null)
    return known.log === null && (commit ?? 0) > known.index ? { index: commit ?? 0, log: null } : known;
  const order = (committedLog.term ?? 0) - (known.log?.term ?? 0) || committedLog.lastIndex - known.index;
  return order > 0 ? { index: committedLog.lastIndex, log: committedLog } : known;
}

/** Follows one member's progress. */
class LagBuilder {
  readonly series = { log: new SeriesBuilder(), disk: new SeriesBuilder(), applied: new SeriesBuilder() };
  readonly lane: LaneId;
  private readonly points: readonly ProgressPoint[];
  /** The times at which it leaves or joins the cluster. A removed member has no lag. */
  private readonly changes: { readonly atNs: number; readonly isRemoved: boolean }[];
  private taken = 0;
  private isRemoved = false;

  constructor(facts: TraceFacts, lane: LaneId) {
    this.lane = lane;
    this.points = facts.progressOf(lane);
    this.changes = (facts.membershipChanges ?? [])
      .filter(({ member, refusal }) => member === lane && refusal === null)
      .map(({ atNs, action }) => ({ atNs, isRemoved: action === 'remove' }));
  }

  get nextNs(): number {
    return this.points[this.taken]?.atNs ?? Infinity;
  }

  take(): ProgressPoint {
    return this.points[this.taken++] as ProgressPoint;
  }

  record(atNs: number, { index, log }: Commit): void {
    while ((this.changes[0]?.atNs ?? Infinity) <= atNs)
      this.isRemoved = this.changes.shift()?.isRemoved === true;
    const point = this.isRemoved || this.taken === 0 ? undefined : this.points[this.taken - 1];
    const matching = log && point?.log ? commonPrefix(log, point.log) : index;
    this.series.log.set(atNs, index - Math.min(matching, point?.lastIndex ?? NaN));
    this.series.disk.set(atNs, index - Math.min(matching, point?.durable ?? NaN));
    this.series.applied.set(atNs, index - Math.min(matching, point?.applied ?? NaN));
  }
}

/** Returns the lag of each etcd member, by lane id. */
export function memberLags(
  trace: TraceView,
  facts: TraceFacts,
  lanes: readonly Lane[],
): ReadonlyMap<LaneId, MemberLag> {
  const lags = new Map<LaneId, MemberLag>();
  for (const cluster of Map.groupBy(lanes.filter(isEtcdMember), ({ group }) => group).values()) {
    const members = cluster.map(({ id }) => new LagBuilder(facts, id));
    let commit = noCommit;
    for (let atNs = 0; atNs < Infinity;) {
      const before = commit;
      const changed = members.filter(({ nextNs }) => nextNs <= atNs);
      for (const member of changed) {
        while (member.nextNs <= atNs) {
          const point = member.take();
          commit = trace.kinds[point.event] === Kind.newCluster ? noCommit : newerCommit(commit, point);
        }
      }
      for (const member of commit === before ? changed : members) member.record(atNs, commit);
      atNs = members.reduce((first, { nextNs }) => Math.min(first, nextNs), Infinity);
    }
    for (const { lane, series } of members)
      lags.set(lane, {
        log: series.log.finish(),
        disk: series.disk.finish(),
        applied: series.applied.finish(),
      });
  }
  return lags;
}

/** Returns the lag at a virtual time, or NaN if it is unknown. */
export function lagAt({ timesNs, entries }: LagSeries, atNs: number): number {
  return entries[lowerBound(timesNs, Math.floor(atNs) + 1) - 1] ?? NaN;
}

/**
 * Returns the lowest lag in each of `count` consecutive intervals, and 0 where it is unknown. The lowest,
 * because every write makes a follower lag for a moment, which would hide the lag that lasts.
 */
export function lastingLags(
  { timesNs, entries }: LagSeries,
  startNs: number,
  intervalNs: number,
  count: number,
): Float32Array {
  const lags = new Float32Array(count);
  for (let column = 0, at = 0; column < count; column++) {
    const fromNs = startNs + column * intervalNs;
    at = Math.max(0, gallop(timesNs, Math.floor(fromNs) + 1, at) - 1);
    let lowest = entries[at] ?? 0;
    while (lowest > 0 && (timesNs[at + 1] ?? Infinity) < fromNs + intervalNs)
      lowest = Math.min(lowest, entries[++at] as number);
    lags[column] = lowest || 0;
  }
  return lags;
}
