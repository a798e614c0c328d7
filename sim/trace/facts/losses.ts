/** Reads which entries left a member's log, and what the other members had of them at that time. */
import type { LaneId } from '../../base/lane.ts';
import type { LogChangeName } from '../kinds.ts';
import { type EventSource, lastEventAt, type Moment, placeOf, positionAt } from './events.ts';
import { commonPrefix, type LogRun, runsOf } from './log_shape.ts';
import type { MemberProgress } from './progress.ts';

/** The entries that one event has removed from the end of a member's log. */
export interface EntryLoss extends Moment {
  readonly lane: LaneId;
  /**
   * The kind of `event`: a power loss, a leader's `append` or `snapshot` that overwrote the entries, a `wipe`
   * of the disk, or a `start` that did not find them.
   */
  readonly by: LogChangeName;
  readonly firstIndex: number;
  readonly lastIndex: number;
  /** The same entries, with their terms. */
  readonly runs: readonly LogRun[];
  /**
   * How many of them, from the first on, the member had synced. A sound disk loses none of those in a crash.
   */
  readonly syncedCount: number;
  /** How many of them, from the first on, any member had committed. */
  readonly committedCount: number;
  /**
   * For each other member: how many of them, from the first on, its log has, or null if that is unknown. This
   * is the state at the end of that instant, so members that lose power together do not vouch for each other.
   */
  readonly copies: readonly { readonly lane: LaneId; readonly count: number | null }[];
  /** The members in `copies` that have all of them. */
  readonly holders: readonly LaneId[];
}

/** Returns the losses of a cluster's members, in trace order. */
export function readLosses(trace: EventSource, members: ReadonlyMap<LaneId, MemberProgress>): EntryLoss[] {
  const losses = [...members].flatMap(([lane, { removals }]) =>
    removals.map(({ event, by, log, firstIndex, syncedIndex }): EntryLoss => {
      const { lastIndex } = log;
      const place = placeOf(trace, event);
      const countUpTo = (index: number): number => Math.max(0, Math.min(index, lastIndex) - firstIndex + 1);
      const instantEnd = lastEventAt(trace, place.atNs);
      const copies = [...members]
        .filter(([other]) => other !== lane)
        .map(([other, { points }]) => {
          const point = points[positionAt(points, instantEnd)];
          // A member that has not started has no log.
          if (point === undefined) return { lane: other, count: 0 };
          return { lane: other, count: point.log && countUpTo(commonPrefix(log, point.log)) };
        });
      const committed = [...members.values()].map(({ points }) => {
        const known = points[positionAt(points, event - 1)]?.committedLog;
        return known ? commonPrefix(log, known) : 0;
      });
      return {
        ...place,
        by,
        firstIndex,
        lastIndex,
        runs: runsOf(log, firstIndex - 1),
        syncedCount: countUpTo(syncedIndex),
        committedCount: countUpTo(Math.max(...committed)),
        copies,
        holders: copies.flatMap((copy) => (copy.count === countUpTo(lastIndex) ? [copy.lane] : [])),
      };
    }),
  );
  return losses.sort((a, b) => a.event - b.event);
}
