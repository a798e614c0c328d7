/**
 * The captions of the view inside a member. Each describes a step, and names the parts that the step
 * concerns.
 */
import type {
  EntryView,
  MemberChange,
  MemberStep,
  Recovery,
  RequestView,
  WalRecordView,
} from '../model/member_recording.ts';
import { plainName, t, translated } from '../model/text.ts';

/** The parts of a member. Each file appears twice: in the page cache and on disk. */
export type PartName = 'api' | 'log' | 'index' | 'batch' | 'cachedWal' | 'cachedDb' | 'wal' | 'db';

export interface Caption {
  /** A description of this step. */
  readonly title: string;
  /** An explanation of why such a step matters. It holds for any run. */
  readonly detail: string;
  /** The parts that the step changes or reads, the most important first. */
  readonly parts: readonly PartName[];
  /** Whether the step is routine, so that playback spends little time on it. */
  readonly isMinor: boolean;
}

const nameOf = (member: number): string => `n${member}`;

/** Formats a size in whole KB, or in bytes if it is smaller than one. */
export function formatBytes(bytes: number): string {
  return bytes < 1024 ? `${bytes} B` : `${Math.round(bytes / 1024)} KB`;
}

function caption(parts: readonly PartName[], title: string, detail: string, isMinor = false): Caption {
  return { parts, title, detail, isMinor };
}

/** Names the `count` entries that end at the index `last`: "entry 18" or "entries 18 to 20". */
function entriesUpTo(last: number, count: number): string {
  return count > 1 ? t`entries ${last - count + 1} to ${last}` : t`entry ${last}`;
}

const entriesIn = (entries: readonly EntryView[]): string =>
  entriesUpTo(entries.at(-1)?.index ?? 0, (entries.at(-1)?.index ?? 0) - (entries[0]?.index ?? 0) + 1);

/** Describes a step of the member with this number. */
export function captionOf(step: MemberStep, member: number): Caption {
  const { change, state } = step;
  const { memory, database } = state;
  const name = nameOf(member);
  switch (change.kind) {
    case 'start':
      return caption(
        [],
        memory === null ? t`${name} is down` : t`Inside ${name}`,
        t`Everything here is read from the running member and from the bytes of its simulated disk.`,
      );
    case 'request':
      return caption(
        ['api'],
        t`${change.request.client} sends a request: ${change.request.label}`,
        t`The member holds the request in memory until it can respond.`,
      );
    case 'response':
      return caption(['api'], responseTitle(change.request), t`Only now does the client learn the outcome.`);
    case 'role':
      return caption(
        ['log'],
        t`${name} is ${translated(plainName(change.role))} in term ${change.term}`,
        t`Only a leader can commit entries.`,
        true,
      );
    case 'forward':
      return caption(
        ['api'],
        t`${name} forwards the request to the leader, ${nameOf(change.leader)}`,
        t`Only the leader decides the order of the log.`,
      );
    case 'append':
      if (change.recovery !== undefined)
        return recoveryCaption(change.recovery, entriesUpTo(change.entry.index, change.count));
      return caption(
        ['log'],
        change.count > 1
          ? t`Entries ${change.entry.index - change.count + 1} to ${change.entry.index} are appended to the Raft log`
          : t`Entry ${change.entry.index} is appended to the Raft log`,
        t`A new entry is only in memory. It has not changed any key yet.`,
        change.count === 1 && change.entry.label === 'no-op',
      );
    case 'replicate':
      return caption(
        ['log'],
        t`${name} sends ${entriesUpTo(change.index, change.count)} to ${change.to.map(nameOf).join(', ')}`,
        t`The followers write to their disks while the leader writes to its own.`,
      );
    case 'acknowledge':
      return caption(
        ['log'],
        t`${name} acknowledges its log up to entry ${change.index} to ${nameOf(change.peer)}`,
        t`The leader now counts on this copy, so it must survive a power loss.`,
      );
    case 'acknowledged':
      return caption(
        ['log'],
        t`${nameOf(change.peer)} acknowledges entry ${change.index}`,
        t`The leader tracks how much of the log each follower has.`,
        true,
      );
    case 'commit':
      return caption(
        ['log'],
        change.count > 1
          ? t`Entries ${change.index - change.count + 1} to ${change.index} are committed`
          : t`Entry ${change.index} is committed`,
        t`A committed entry is on a majority of the members, so it can be applied.`,
      );
    case 'walWrite':
    case 'walSync':
    case 'walSynced':
      return walCaption(change.kind, change.records);
    case 'lyingSync':
      return caption(
        ['cachedWal'],
        t`fsync reports success, but nothing reaches the disk`,
        t`This disk has a fault. The member takes its records for durable, and they are not.`,
      );
    case 'apply':
      return caption(
        ['log'],
        t`Entry ${change.entry.index} is applied`,
        t`It changes no key, so it creates no revision.`,
        true,
      );
    case 'store':
      if (change.isRepeated === true)
        return caption(
          ['index', 'batch', 'log'],
          t`Entry ${change.entry.index} is applied again, as revision ${change.record.revision}`,
          t`Its change was only in the batch, which the crash destroyed. The log still has the entry.`,
        );
      return caption(
        ['index', 'batch', 'log'],
        t`Entry ${change.entry.index} is applied as revision ${change.record.revision}`,
        change.record.value === null
          ? t`A delete removes nothing. It adds a tombstone to the key index and to the batch.`
          : t`The key index gains the revision, and the batch gains its record. No old value is overwritten.`,
      );
    case 'readIndex':
      return caption(
        ['api', 'log'],
        change.leader === member
          ? t`ReadIndex: ${name} asks the followers whether it still leads`
          : t`ReadIndex: ${name} asks the leader for its commit index`,
        t`A read adds nothing to the log. It must only find out how far the log is committed.`,
      );
    case 'readConfirmed':
      return caption(
        ['api', 'log'],
        t`The read index is ${change.index}`,
        t`A majority has confirmed the leader. The read proceeds once this member has applied that entry.`,
      );
    case 'lookup':
      return caption(
        change.page === null ? ['index', 'batch'] : ['index', 'db'],
        change.page === null
          ? t`The key index leads from ${change.key} to revision ${change.revision}, in the batch`
          : t`The key index leads from ${change.key} to revision ${change.revision}, in page ${change.page}`,
        t`The B+tree is ordered by revision, so the key index must first turn a key into a revision.`,
      );
    case 'compact':
      return caption(
        ['index'],
        t`Revisions before ${change.revision} can no longer be read`,
        t`The compaction has begun. The member deletes the old records in the background.`,
      );
    case 'prune':
      return caption(
        ['index', 'batch'],
        t`The compaction deletes ${change.count} records`,
        t`Overwritten values and old tombstones leave the key index now, and the file with the next commit.`,
      );
    case 'pagesWrite':
      return caption(
        ['cachedDb'],
        t`The batch is written to new pages: ${change.pages.join(', ')}`,
        t`The B+tree is copied on write. No page that is in use changes, so the old tree stays intact.`,
      );
    case 'metaWrite':
      return caption(
        ['cachedDb', 'db'],
        t`The new pages are synced, and a meta page is written`,
        t`The meta page points to the new tree. Until it is durable, a restart finds the old tree.`,
      );
    case 'metaSynced':
      return caption(
        ['db'],
        t`The batch is committed, with consistent index ${database.consistentIndex}`,
        t`One meta page switched the data and the consistent index together. The replaced pages are free.`,
      );
    case 'defragCopy':
      return caption(
        ['cachedDb'],
        t`Defragmentation copies the live records to a new file of ${formatBytes(database.copyBytes)}`,
        t`The copy has no free pages. The old file stays in place until the copy is durable.`,
      );
    case 'defragRename':
      return caption(
        ['db'],
        t`The copy replaces the database file`,
        t`Only this step returns space to the file system.`,
      );
    case 'snapshot':
      return caption(
        ['db', 'index'],
        t`A snapshot up to entry ${change.index} replaces the database`,
        t`The leader no longer had the entries that this member was missing.`,
      );
    case 'crash':
      return caption(
        ['cachedWal', 'cachedDb'],
        change.lostEntries === 0
          ? t`The power fails`
          : t`The power fails, and the WAL loses ${change.lostEntries} entries`,
        t`Memory and the page cache are gone. The member must rebuild everything from its disk.`,
      );
    case 'exit':
      return caption(
        ['log'],
        change.panic === undefined ? t`The process ends` : t`${name} panics, and its process ends`,
        t`Its memory is gone. The page cache belongs to the operating system, so it survives.`,
      );
    case 'openBackend':
      return caption(
        ['index', 'db'],
        t`${name} starts, and finds consistent index ${memory?.consistentIndex} in its database`,
        t`It scans the B+tree to rebuild the key index, which is never stored.`,
      );
    case 'readWal':
      return restoreCaption(memory?.entries.at(-1)?.index ?? memory?.applied ?? 0, change.missing ?? []);
    case 'skip':
      return caption(
        ['log', 'db'],
        t`The entries up to ${change.index} are not applied again`,
        t`The consistent index says that the database already contains their changes.`,
      );
  }
}

function restoreCaption(last: number, missing: readonly EntryView[]): Caption {
  // A recording has only the newest entries of the log, but all that followed `last` are lost.
  const [from, to] = [Math.min(last + 1, missing[0]?.index ?? 0), missing.at(-1)?.index ?? 0];
  return missing.length === 0
    ? caption(
        ['log', 'wal'],
        t`The WAL restores the Raft log up to entry ${last}`,
        t`Each record has a checksum. A partly written last record is cut off, and other damage stops the member.`,
      )
    : caption(
        ['log', 'wal'],
        t`The WAL restores the Raft log up to entry ${last}, without ${entriesUpTo(to, to - from + 1)}`,
        t`An entry that had not reached the disk is lost here. It returns only if the next leader has a copy.`,
      );
}

/** Describes an append at the indexes of lost entries. `appended` names all of its entries. */
function recoveryCaption({ regained, replaced, leader, isNewLeader }: Recovery, appended: string): Caption {
  const source = isNewLeader ? t`the new leader, ${nameOf(leader)}` : t`the leader, ${nameOf(leader)}`;
  if (regained.length === 0)
    return caption(
      ['log'],
      t`The lost entry ${replaced?.index} is replaced by another from ${source}`,
      t`That leader had no copy of the lost entry (${translated(replaced?.label ?? '')}), which therefore never takes effect.`,
    );
  return caption(
    ['log'],
    regained.length > 1
      ? t`The lost ${entriesIn(regained)} return from ${source}`
      : t`The lost entry ${regained[0]?.index} returns from ${source}`,
    t`The leader’s log has a copy of what this member lost. The member now appends ${appended}.`,
  );
}

function responseTitle({ client, label, result }: RequestView): string {
  if (result?.isError === true) return t`${client} gets an error: ${result.text}`;
  if (result?.isConditionFalse === true) return t`${client} gets its response: the condition is false`;
  return result === undefined || result.text === ''
    ? t`${client} gets its response: ${label} is done`
    : t`${client} gets its response: the value is ${result.text}`;
}

function walCaption(
  kind: Extract<MemberChange, { records: unknown }>['kind'],
  records: readonly WalRecordView[],
): Caption {
  const entries = records.flatMap((record) => record.entry ?? []);
  const [first, last] = [entries[0]?.index, entries.at(-1)?.index];
  const isMinor = entries.every(({ label }) => label === 'no-op');
  if (kind === 'walSync')
    return caption(
      ['wal', 'cachedWal'],
      t`The member calls fsync on the WAL`,
      t`It keeps working meanwhile, but acknowledges nothing that depends on these records.`,
      isMinor,
    );
  if (kind === 'walSynced')
    return caption(
      ['wal'],
      last === undefined
        ? t`fsync completes`
        : first === last
          ? t`fsync completes: entry ${last} is on disk`
          : t`fsync completes: entries ${first} to ${last} are on disk`,
      t`From now on, these records survive a power loss.`,
      isMinor,
    );
  return last === undefined
    ? caption(
        ['cachedWal'],
        t`Raft’s state is written to the WAL`,
        t`A new term or vote must be synced. A new commit index need not be, because Raft can learn it again.`,
        true,
      )
    : caption(
        ['cachedWal'],
        first === last
          ? t`Entry ${last} is written to the WAL`
          : t`Entries ${first} to ${last} are written to the WAL`,
        t`write() only copies the record to the page cache. It is not on the disk yet.`,
        isMinor,
      );
}
