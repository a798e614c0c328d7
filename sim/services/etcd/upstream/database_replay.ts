/**
 * Compares two states of an upstream member's database with the log entries between them. detcd's own state
 * machine applies the entries to the first state, and must arrive at the second:
 *
 *     database at entry 40    lease 7, change 12.0
 *     entry 41                revoke lease 7
 *     database at entry 41    lease 7, change 12.0, change 13.0      violation: the lease is still stored
 *
 * It compares the changes of keys, the compacted revision, leases, users, roles, alarms and members. If a
 * correct member may reject an entry (entry_effect.ts), the step has one outcome with its effect and one
 * without.
 */
import type { InternalRaftRequest } from '../../../../core/api/raft_request.ts';
import {
  type ByteString,
  emptyByteString,
  equalBytes,
  fromBytes,
  toText,
} from '../../../../core/base/bytes.ts';
import type { NodeIdTable } from '../../../../core/base/ids.ts';
import { ProtobufReader } from '../../../../core/base/protobuf.ts';
import { type Entry, EntryType } from '../../../../core/raft/entry.ts';
import { ConfChangeType } from '../../../../core/raft/membership.ts';
import { decodeConfChange } from '../../../../core/raft/wire.ts';
import { entryRequests } from '../../../../core/server/apply.ts';
import type { MemberConfig } from '../../../../core/server/config.ts';
import { clusterVersionName, Membership } from '../../../../core/server/state.ts';
import type { Backend } from '../../../../core/storage/backend/backend.ts';
import { Buckets } from '../../../../core/storage/backend/bucket_names.ts';
import { readCompactRevision, scheduledCompactKey } from '../../../../core/store/mvcc/compaction.ts';
import { decodeKey, decodeKeyValue, parseRevisionKey } from '../../../../core/store/mvcc/revision.ts';
import { parseRaftAttributes } from '../../../../core/store/v2/membership_keys.ts';
import { formatRecord } from '../../../base/format_values.ts';
import { loadState } from '../cluster/offline.ts';
import { type Inventory, storedIn } from '../invariants/backend_invariants.ts';
import { applyRequest } from './entry_effect.ts';

/** The records of one bucket, in the order of their keys. */
type Records = Map<ByteString, Uint8Array>;

/** The comparison of one outcome of a step. */
export interface Comparison {
  /** The contents of the second state, without the changes of keys that are as expected. */
  readonly stored: Inventory;
  /** The same for the result of the entries. */
  readonly expected: Inventory;
  /** The compacted revision, if a change is missing that reads at that revision need. */
  readonly overcompacted: number | null;
}

/** The entries that lead from one state to the next. */
export interface Step {
  /** The entry at the first state's consistent index, if it is known. */
  readonly previous: Entry | undefined;
  readonly entries: readonly Entry[];
}

/** The most outcomes of one step that are compared. Each one costs a copy of the database. */
const outcomesMax = 32;

/**
 * Applies a step to the first state, and compares each outcome that the log allows with `after`. `open`
 * returns a new copy of the first state. It yields null for outcomes that it cannot compute.
 */
export function* replay(
  open: () => Backend,
  step: Step,
  after: Backend,
  config: MemberConfig,
): Generator<Comparison | null> {
  /** For each outcome, the ascending indexes of the entries that are rejected in it. */
  const outcomes: number[][] = [[]];
  for (const rejected of outcomes) {
    if (rejected === outcomes[outcomesMax]) return yield null;
    const before = open();
    const state = loadState(before, {
      ...config,
      leaseCheckpoints: true,
      persistLeaseCheckpoints: config.persistLeaseCheckpoints || !isOf35(before),
    });
    const membership = readMembership(before, config.ids);
    for (const entry of step.entries) {
      const { index } = entry;
      if (entry.type === EntryType.confChange) applyChange(membership, entry, config);
      const read = rejected.includes(index) ? null : requestOf(entry);
      const effect = read && applyRequest(state, read, index);
      if (effect === 'unknown') return yield null;
      if (effect === 'optional' && index > (rejected.at(-1) ?? 0)) outcomes.push([...rejected, index]);
    }
    yield compare(before, membership, step, after, config.ids);
  }
}

/** Compares the result of a step, which is `replayed` with the members of `membership`, with `after`. */
function compare(
  replayed: Backend,
  membership: Membership,
  step: Step,
  after: Backend,
  ids: NodeIdTable,
): Comparison {
  // Upstream stores each checkpoint of an entry separately, so a commit can fall between two of them.
  const isSplit = [step.previous, step.entries.at(-1)].some((entry) => {
    const request = entry && requestOf(entry)?.request;
    return request?.kind === 'lease_checkpoint' && request.lease_checkpoint.checkpoints.length > 1;
  });
  const persistLeaseCheckpoints = !isSplit && isOf35(replayed) === isOf35(after);
  const inventoryOf = (backend: Backend, members: Membership): Inventory => [
    `the compacted revision ${compactRevisionOf(backend, scheduledCompactKey)}`,
    ...storedIn(backend, { persistLeaseCheckpoints }),
    ...members.removed().map((id) => `the removed member ${ids.foreign(id).toString(16)}`),
    ...members
      .list()
      .map(
        ({ id, isLearner, peerUrls }) =>
          `${isLearner ? 'learner' : 'voter'} ${ids.foreign(id).toString(16)} (peers: ${peerUrls.join()})`,
      ),
  ];
  const changes = compareChanges(
    recordsOf(after, Buckets.key),
    recordsOf(replayed, Buckets.key),
    compactRevisionOf(replayed, scheduledCompactKey),
  );
  return {
    stored: [...changes.stored, ...inventoryOf(after, readMembership(after, ids))],
    expected: [...changes.expected, ...inventoryOf(replayed, membership)],
    overcompacted: changes.overcompacted,
  };
}

/** Reads the revision of the last scheduled or finished compaction, or -1. */
export function compactRevisionOf(backend: Backend, key: ByteString): number {
  const view = backend.read();
  const revision = readCompactRevision(view, key);
  view.end();
  return revision;
}

/** Returns the revision of the newest stored change, or of a later compaction. A new store is at 1. */
export function storedRevisionOf(backend: Backend): number {
  const last = [...recordsOf(backend, Buckets.key).keys()].at(-1);
  const newest = last === undefined ? 1 : parseRevisionKey(last).revision.main;
  return Math.max(newest, compactRevisionOf(backend, scheduledCompactKey));
}

/** Returns the revisions, from the compacted one on, at which a delete has left the store without keys. */
export function emptyRevisionsOf(backend: Backend): number[] {
  const [keys, empty] = [new Set<ByteString>(), new Set<number>()];
  for (const [at, value] of recordsOf(backend, Buckets.key)) {
    const { revision, tombstone } = parseRevisionKey(at);
    keys[tombstone ? 'delete' : 'add'](decodeKey(value));
    empty[keys.size === 0 ? 'add' : 'delete'](revision.main);
  }
  const compacted = compactRevisionOf(backend, scheduledCompactKey);
  return [...empty].filter((revision) => revision >= compacted);
}

function requestOf(entry: Entry): InternalRaftRequest | null {
  const read = entry.type === EntryType.normal && entry.data.length > 0 ? entryRequests.of(entry) : null;
  return read?.kind === 'v3' ? read : null;
}

function applyChange(membership: Membership, entry: Entry, { ids, learnersMax }: MemberConfig): void {
  const change = decodeConfChange(entry.data, ids);
  const refused = membership.check(change);
  // Upstream's entries do not carry the limit on learners, so `check` takes the default.
  const learners = membership.list().filter(({ isLearner }) => isLearner).length;
  if (change.type === ConfChangeType.addLearnerNode && learners >= learnersMax) return;
  if (refused === null || refused === 'tooManyLearners') membership.apply(change, []);
}

function readMembership(backend: Backend, ids: NodeIdTable): Membership {
  const membership = new Membership(ids);
  const members = [...recordsOf(backend, Buckets.members)].map(([hex, json]) => ({
    id: membership.idOf(hex),
    name: '',
    clientUrls: [],
    ...parseRaftAttributes(fromBytes(json)),
  }));
  const removed = [...recordsOf(backend, Buckets.membersRemoved).keys()].map((hex) => membership.idOf(hex));
  membership.reset(members, removed, null);
  return membership;
}

/** Whether the cluster version is 3.5 or older, or not decided yet. Later ones store every checkpoint. */
function isOf35(backend: Backend): boolean {
  const version = recordsOf(backend, Buckets.cluster).get(clusterVersionName);
  return version === undefined || /^3\.[0-5]\./.test(fromBytes(version));
}

function recordsOf(backend: Backend, bucket: ByteString): Records {
  const records: Records = new Map();
  const view = backend.read();
  view.visit(bucket, emptyByteString, undefined, (key, value) => records.set(key, value).size > 0);
  view.end();
  return records;
}

/**
 * Finds the first change that differs. Up to the revision `compacted`, either side may lack the changes that
 * no read can reach, because a compaction runs in the background.
 */
function compareChanges(stored: Records, expected: Records, compacted: number): Comparison {
  /** By key: whether the stored data lacks its newest change so far, which a read or a watch needs. */
  const lacks = new Map<ByteString, boolean>();
  const differing = (at: ByteString): Comparison => ({
    stored: describeChange(at, stored.get(at)),
    expected: describeChange(at, expected.get(at)),
    overcompacted: null,
  });
  for (const [at, value] of expected) {
    const { revision, tombstone } = parseRevisionKey(at);
    const found = stored.get(at);
    if (
      found === undefined
        ? revision.main > compacted
        : found.length !== value.length || !equalBytes(found, value)
    )
      return differing(at);
    if (revision.main <= compacted)
      lacks.set(decodeKey(value), found === undefined && (!tombstone || revision.main === compacted));
  }
  for (const at of stored.keys())
    if (!expected.has(at) && parseRevisionKey(at).revision.main > compacted) return differing(at);
  return { stored: [], expected: [], overcompacted: [...lacks.values()].includes(true) ? compacted : null };
}

function describeChange(at: ByteString, value: Uint8Array | undefined): Inventory {
  if (value === undefined) return [];
  const { revision, tombstone } = parseRevisionKey(at);
  const what = tombstone
    ? `(delete ${toText(decodeKey(value))})`
    : formatRecord(decodeKeyValue(new ProtobufReader(value)));
  return [`change ${revision.main}.${revision.sub} ${what}`];
}
