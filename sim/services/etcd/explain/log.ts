/**
 * The life of one member's log: the truncations that removed entries from it, and a read of its WAL that
 * gives other entries than the member has written.
 */
import type { LaneId } from '../../../base/lane.ts';
import { msg } from '../../../base/message.ts';
import type { EntryLoss } from '../../../trace/facts/losses.ts';
import { Kind } from '../../../trace/kinds.ts';
import { type Account, Rank } from './account.ts';
import { addAppend } from './entry.ts';
import { addDelivery } from './member.ts';
import { absent, inSnapshot, type Past } from './past.ts';

/** Adds the last truncation without a conflict, which Raft forbids, if any member has made one. */
export function followNeedlessTruncation(account: Account): void {
  const { past } = account;
  const needless = past.truncations().filter((each) => !hasConflict(past, each));
  const named = past.named(past.members);
  const truncation = needless.findLast(({ lane }) => named.includes(lane)) ?? needless.at(-1);
  if (truncation !== undefined) addTruncation(account, truncation);
}

/** Adds a member's last truncation, if its log has not grown past the removed entries since. */
export function followTruncation(account: Account, lane: LaneId): void {
  const { past } = account;
  const truncation = past.truncations(lane).at(-1);
  if (truncation !== undefined && past.termAt(lane, truncation.lastIndex + 1, past.end) === absent)
    addTruncation(account, truncation);
}

/** Whether an append has replaced an entry by one of another term. */
function hasConflict(past: Past, { event, lane, firstIndex }: EntryLoss): boolean {
  return past.termAt(lane, firstIndex, event) !== absent;
}

/** Adds a truncation, its cause, and how the member got and acknowledged the removed entry `index`. */
function addTruncation(account: Account, truncation: EntryLoss, index = truncation.firstIndex): void {
  const { past } = account;
  const { event, lane, firstIndex: first, lastIndex: last } = truncation;
  const isFlaw = !hasConflict(past, truncation);
  const entries =
    first === last
      ? msg('etcd-step/entry', 'entry {index}', { index: first })
      : msg('etcd-step/entries', 'entries {first} to {last}', { first, last });
  const label = isFlaw
    ? msg(
        'etcd-step/truncates-needlessly',
        'removes {entries} from its log, in an append that conflicts with no entry',
        { entries },
      )
    : msg(
        'etcd-step/truncates-log',
        'removes {entries} from its log, and appends entry {first} of term {term}',
        { entries, first, term: past.termAt(lane, first, event) },
      );
  account.add(event, isFlaw ? Rank.flaw : Rank.pivot, label);
  const cause = past.causeOf(event);
  if (past.isDelivery(cause)) addDelivery(account, cause, isFlaw ? Rank.pivot : Rank.stage);
  const since = past.sourceOf(lane, index, event - 1);
  if (past.trace.kinds[since] === Kind.append) addAppend(account, since, index, Rank.stage);
  const ack = past.sends('MsgAppResp', lane).findLast((send) => {
    const message = send > since && send < event && past.messageOf(send);
    return message !== false && !message.isRejection && message.index >= index;
  });
  account.addMessage(ack, isFlaw ? Rank.pivot : Rank.context);
}

/**
 * Adds a read of a member's WAL in the instant of the violation, if it gives an entry that the member's log
 * does not have. A restart reads the WAL, and so does a test of crash recovery. Returns whether it added one.
 */
export function followReadBack(account: Account, lane: LaneId): boolean {
  const { past } = account;
  const reads = [...past.records('readBack', lane), ...past.records('load', lane)];
  for (const read of reads.filter(({ atNs }) => atNs === past.violation.atNs)) {
    const writes = (['append', 'snapshotInstalled', 'recovered'] as const).map((kind) =>
      past.lastOn(kind, lane, read.order - 1e-7),
    );
    const written = Math.max(...writes);
    if (written < 0) continue;
    const termAt = (index: number): number => past.termAt(lane, index, written);
    const stray = read.entries?.find(({ index, term }) => ![term, inSnapshot].includes(termAt(index)));
    if (stray === undefined) continue;
    const { index, term } = stray;
    const truncation = past
      .truncations(lane)
      .findLast(({ firstIndex, lastIndex }) => firstIndex <= index && index <= lastIndex);
    if (truncation !== undefined) addTruncation(account, truncation, index);
    const own =
      termAt(index) === absent
        ? msg('etcd-step/no-such-entry', 'no such entry')
        : msg('etcd-step/other-term', 'term {term} there', { term: termAt(index) });
    account.add(
      read,
      Rank.pivot,
      msg(
        'etcd-step/reads-back',
        'reading its WAL back gives another log: entry {index} of term {term}, but the log that it last wrote has {own}',
        { index, term, own },
      ),
    );
    return true;
  }
  return false;
}
