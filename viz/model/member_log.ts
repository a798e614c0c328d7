/** Lists the newest entries of a member's log, and those that it has lost, as sim/trace/facts knows them. */
import type { LaneId } from '../../sim/base/lane.ts';
import { positionAt } from '../../sim/trace/facts/events.ts';
import type { MemberState } from '../../sim/trace/facts/facts.ts';
import { type LogRun, termAt } from '../../sim/trace/facts/log_shape.ts';
import type { EntryLoss } from '../../sim/trace/facts/losses.ts';
import type { RunModel } from './run_model.ts';

/** A power loss takes an entry that is `unsynced` or `falselySynced`. It has taken one that is `lost`. */
export type Durability = 'durable' | 'falselySynced' | 'unsynced' | 'lost' | 'unknown';

export interface LogEntry {
  readonly index: number;
  /** Null if the trace does not record it. */
  readonly term: number | null;
  readonly durability: Durability;
}

/** Whether a leader replaced the entries, as opposed to the member's disk losing them. */
export function isOverwrite({ by }: EntryLoss): boolean {
  return by === 'append' || by === 'snapshot';
}

/** Returns the last `count` entries of a log, oldest first, or null if the log is unknown. */
export function newestEntries({ log, synced, durable }: MemberState, count: number): LogEntry[] | null {
  const durabilityOf = (index: number): Durability => {
    if (index <= (durable ?? 0)) return 'durable';
    if (synced !== null && index > synced) return 'unsynced';
    return durable === null ? 'unknown' : 'falselySynced';
  };
  const lastIndex = log?.at(-1)?.lastIndex ?? 0;
  return log && entriesIn(log, lastIndex - count + 1, lastIndex, durabilityOf);
}

/** Returns the latest loss of a member's disk, if its log has not yet grown back to that length. */
export function openLossAt({ losses, facts }: RunModel, lane: LaneId, event: number): EntryLoss | undefined {
  const loss = losses?.findLast((each) => each.lane === lane && each.event <= event);
  if (loss === undefined || isOverwrite(loss)) return undefined;
  return loss.lastIndex > (facts.stateAt(lane, event).lastIndex ?? Infinity) ? loss : undefined;
}

/** Returns the entries of a loss from one index to another, inclusive. */
export function lostEntries({ runs }: EntryLoss, firstIndex: number, lastIndex: number): LogEntry[] {
  return entriesIn(runs, firstIndex, lastIndex, () => 'lost');
}

function entriesIn(
  runs: readonly LogRun[],
  from: number,
  to: number,
  durabilityOf: (index: number) => Durability,
): LogEntry[] {
  const entries: LogEntry[] = [];
  for (const { term, firstIndex, lastIndex } of runs)
    for (let index = Math.max(from, firstIndex); index <= Math.min(to, lastIndex); index++)
      entries.push({ index, term, durability: durabilityOf(index) });
  return entries;
}

/** Returns the event that brought an entry into the log that a member has right after `event`. */
export function arrivalOf(
  { facts }: RunModel,
  lane: LaneId,
  { index, term }: LogEntry,
  event: number,
): number {
  const points = facts.progressOf(lane);
  const has = (at: number): boolean => {
    const log = points[at]?.log ?? null;
    return log !== null && index <= log.lastIndex && termAt(log, index) === term;
  };
  let at = positionAt(points, event);
  while (has(at - 1)) at--;
  return points[at]?.event ?? event;
}

/** Returns the committed entries of a loss that no other member has, or null if none is known. */
export function lostEverywhere({
  firstIndex,
  committedCount,
  copies,
}: EntryLoss): { readonly firstIndex: number; readonly lastIndex: number } | null {
  const copied = Math.max(0, ...copies.map(({ count }) => count ?? Infinity));
  return copied < committedCount
    ? { firstIndex: firstIndex + copied, lastIndex: firstIndex + committedCount - 1 }
    : null;
}
