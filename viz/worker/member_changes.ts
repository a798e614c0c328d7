/**
 * Derives a member's steps by comparing two consecutive samples of it. Nothing here knows the order in which
 * a member works: a step exists only because its state, its files or its part of the trace changed.
 */
import { MessageType } from '../../core/raft/message.ts';
import { argument, Kind } from '../../sim/trace/kinds.ts';
import type { Trace } from '../../sim/trace/trace.ts';
import type { MemberChange, MemberInternals, MemoryView, WalRecordView } from '../model/member_recording.ts';
import { paperMessage } from '../model/paper_messages.ts';

/** Two consecutive samples of a member, and the trace events on its lane between them. */
export interface SamplePair {
  readonly before: MemberInternals;
  readonly after: MemberInternals;
  readonly trace: Trace;
  readonly events: readonly number[];
}

/** Returns what changed between two samples, other than client requests and responses. */
export function changesBetween(pair: SamplePair): MemberChange[] {
  const { before, after, trace, events } = pair;
  const has = (kind: number): boolean => events.some((event) => trace.kinds[event] === kind);
  if (has(Kind.crash)) {
    const count = ({ wal }: MemberInternals): number => wal.entryCount;
    return [{ kind: 'crash', lostEntries: Math.max(0, count(before) - count(after)) }];
  }
  if (after.memory === null) return before.memory === null ? [] : [exitOf(pair)];
  if (before.memory === null)
    return [
      { kind: 'openBackend' },
      { kind: 'readWal', ...(before.wal.torn && { cutOff: before.wal.torn }) },
    ];
  if (has(Kind.snapshotInstalled)) return [{ kind: 'snapshot', index: after.memory.applied }];
  return [
    ...raftChanges(before.memory, after.memory),
    ...storeChanges(before.memory, after.memory),
    ...sentMessages(pair, after.memory),
    ...walChanges(pair),
    ...databaseChanges(pair),
  ];
}

function exitOf({ trace, events }: SamplePair): MemberChange {
  const failure = events.find((event) => trace.kinds[event] === Kind.failed);
  if (failure === undefined) return { kind: 'exit' };
  const text = trace.text(failure, 0);
  const delivery = events.findLast((event) => trace.kinds[event] === Kind.deliver);
  const raft = paperMessage(trace, trace.causes[delivery ?? -1] ?? -1, (lane) => `n${lane}`);
  if (raft === undefined) return { kind: 'exit', panic: { text } };
  const fields = raft.fields.map(({ name, value }) => `${name} ${value}`);
  return { kind: 'exit', panic: { text, message: `${raft.name}: ${fields.join(', ')}` } };
}

function raftChanges(before: MemoryView, after: MemoryView): MemberChange[] {
  const changes: MemberChange[] = [];
  const { role, term, commit, readIndex, leader } = after;
  if (role !== before.role || term !== before.term) changes.push({ kind: 'role', role, term });
  const [last, lastBefore] = [after.entries.at(-1), before.entries.at(-1)];
  if (last !== undefined && (last.index !== lastBefore?.index || last.term !== lastBefore.term)) {
    const overwritten = before.entries.find((old) =>
      after.entries.some((entry) => entry.index === old.index && entry.term !== old.term),
    );
    const first = overwritten?.index ?? (lastBefore?.index ?? before.applied) + 1;
    changes.push({ kind: 'append', entry: last, count: Math.max(1, last.index - first + 1) });
  }
  const ahead = after.followers.find(
    ({ member, match }) => match > (before.followers.find((each) => each.member === member)?.match ?? match),
  );
  if (commit > before.commit) changes.push({ kind: 'commit', index: commit, count: commit - before.commit });
  else if (ahead !== undefined)
    changes.push({ kind: 'acknowledged', index: ahead.match, peer: ahead.member });
  if (readIndex === -1 && before.readIndex !== -1) changes.push({ kind: 'readIndex', leader });
  else if (readIndex !== null && readIndex >= 0 && readIndex !== before.readIndex)
    changes.push({ kind: 'readConfirmed', index: readIndex });
  return changes;
}

function storeChanges(before: MemoryView, after: MemoryView): MemberChange[] {
  const { applied } = after;
  if (after.batchDeletes > before.batchDeletes)
    return [{ kind: 'prune', count: after.batchDeletes - before.batchDeletes }];
  if (applied <= before.applied) return [];
  // After a restart, the entries up to the consistent index pass without effect. They make one step together.
  if (applied <= before.consistentIndex)
    return applied === before.consistentIndex ? [{ kind: 'skip', index: applied }] : [];
  if (after.compacted > before.compacted) return [{ kind: 'compact', revision: after.compacted }];
  const entry = after.entries.find(({ index }) => index === applied);
  const record = after.batch.at(-1);
  if (entry === undefined) return [];
  return after.revision > before.revision && record !== undefined
    ? [{ kind: 'store', entry, record }]
    : [{ kind: 'apply', entry, count: applied - before.applied }];
}

function sentMessages({ trace, events }: SamplePair, { commit }: MemoryView): MemberChange[] {
  const field = (event: number, name: string): number => trace.arg(event, argument('send', name));
  const sent = (type: number): number[] =>
    events.filter((event) => trace.kinds[event] === Kind.send && field(event, 'type') === type);
  const changes: MemberChange[] = [];
  const [proposal] = sent(MessageType.prop);
  if (proposal !== undefined) changes.push({ kind: 'forward', leader: field(proposal, 'to') });
  const appends = sent(MessageType.app).filter((event) => field(event, 'entries') > 0);
  const index = Math.max(...appends.map((event) => field(event, 'index') + field(event, 'entries')));
  if (appends.length > 0)
    changes.push({
      kind: 'replicate',
      index,
      count: index - Math.min(...appends.map((event) => field(event, 'index'))),
      to: [...new Set(appends.map((event) => field(event, 'to')))],
    });
  // A follower also responds to an append that only carries a new commit index. That acknowledges nothing
  // new.
  const response = sent(MessageType.appResp).find(
    (event) => field(event, 'reject') === 0 && field(event, 'index') > commit,
  );
  if (response !== undefined)
    changes.push({ kind: 'acknowledge', index: field(response, 'index'), peer: field(response, 'to') });
  return changes;
}

function walChanges({
  before: { wal: before },
  after: { wal: after },
  trace,
  events,
}: SamplePair): MemberChange[] {
  const known = ({ offset, hex }: WalRecordView): WalRecordView | undefined =>
    before.records.find((each) => each.offset === offset && each.hex === hex);
  const unsynced = after.records.filter(({ isDurable }) => !isDurable);
  const written = unsynced.filter((record) => known(record) === undefined);
  const synced = after.records.filter((record) => record.isDurable && known(record)?.isDurable === false);
  const hasLied = events.some(
    (event) =>
      trace.kinds[event] === Kind.diskFault &&
      trace.text(event, 0) === 'lying sync' &&
      trace.text(event, 1).endsWith('.wal'),
  );
  const changes: MemberChange[] = [];
  if (synced.length > 0) changes.push({ kind: 'walSynced', records: synced });
  if (hasLied) changes.push({ kind: 'lyingSync' });
  if (written.length > 0) changes.push({ kind: 'walWrite', records: written });
  if (after.isSyncing && !before.isSyncing && unsynced.length > 0)
    changes.push({ kind: 'walSync', records: unsynced });
  return changes;
}

function databaseChanges({
  before: { database: before },
  after: { database: after },
}: SamplePair): MemberChange[] {
  if (after.copyBytes > 0) return before.copyBytes === 0 ? [{ kind: 'defragCopy' }] : [];
  if (before.copyBytes > 0) return [{ kind: 'defragRename' }];
  if (after.path[0]?.meta?.txid !== before.path[0]?.meta?.txid) return [{ kind: 'metaSynced' }];
  const written = after.unsynced.filter(({ id }) => !before.unsynced.some((each) => each.id === id));
  if (written.some(({ kind }) => kind === 'meta')) return [{ kind: 'metaWrite' }];
  return written.length > 0 ? [{ kind: 'pagesWrite', pages: written.map(({ id }) => id) }] : [];
}
