/**
 * Compares two states of an upstream member's database with the log entries between them. detcd's own state
 * machine applies the entries to the first state, and must arrive at the second:
 *
 *     database at entry 40    lease 7, change 12.0
 *     entry 41                revoke lease 7
 *     database at entry 41    lease 7, change 12.0, change 13.0      violation: the lease is still stored
 *
 * It compares the changes of keys, the compacted revision, leases, users, roles, alarms and members.
 */
import type { InternalRaftRequest } from '../../../../core/api/raft_request.ts';
import {
  type ClientRequest,
  isAuthRequest,
  isRequestOp,
  validateRequest,
} from '../../../../core/api/rpcs.ts';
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
import {
  applyV3,
  checkPermission,
  entryRequests,
  growthBytes,
  isBlockedByNoSpace,
} from '../../../../core/server/apply.ts';
import type { MemberConfig } from '../../../../core/server/config.ts';
import { clusterVersionName, type MemberState, Membership } from '../../../../core/server/state.ts';
import type { Backend } from '../../../../core/storage/backend/backend.ts';
import { Buckets } from '../../../../core/storage/backend/bucket_names.ts';
import { readCompactRevision, scheduledCompactKey } from '../../../../core/store/mvcc/compaction.ts';
import { decodeKey, decodeKeyValue, parseRevisionKey } from '../../../../core/store/mvcc/revision.ts';
import { parseRaftAttributes } from '../../../../core/store/v2/membership_keys.ts';
import { formatRecord } from '../../../base/format_values.ts';
import { loadState } from '../cluster/offline.ts';
import { type Inventory, storedIn } from '../invariants/backend_invariants.ts';

/** The records of one bucket, in the order of their keys. */
type Records = Map<ByteString, Uint8Array>;

/** The result of `replay`. */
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

/**
 * Applies a step to `before`, which it uses up, and compares the result with `after`. Returns null if the log
 * does not decide the result.
 */
export function replay(before: Backend, step: Step, after: Backend, config: MemberConfig): Comparison | null {
  const checkpointsPersist = config.persistLeaseCheckpoints || !isOf35(before);
  const state = loadState(before, {
    ...config,
    leaseCheckpoints: true,
    persistLeaseCheckpoints: checkpointsPersist,
  });
  const membership = readMembership(before, config.ids);
  for (const entry of step.entries) {
    if (entry.type === EntryType.confChange) applyChange(membership, entry, config);
    const read = requestOf(entry);
    if (read !== null && !applyRequest(state, read, entry.index)) return null;
  }
  // Upstream stores each checkpoint of an entry separately, so a commit can fall between two of them.
  const isSplit = [step.previous, step.entries.at(-1)].some((entry) => {
    const request = entry && requestOf(entry)?.request;
    return request?.kind === 'lease_checkpoint' && request.lease_checkpoint.checkpoints.length > 1;
  });
  const persistLeaseCheckpoints = !isSplit && isOf35(before) === isOf35(after);
  const inventoryOf = (backend: Backend, members: Membership): Inventory => [
    `the compacted revision ${compactRevisionOf(backend, scheduledCompactKey)}`,
    ...storedIn(backend, { persistLeaseCheckpoints }),
    ...members.removed().map((id) => `the removed member ${config.ids.foreign(id).toString(16)}`),
    ...members
      .list()
      .map(
        ({ id, isLearner, peerUrls }) =>
          `${isLearner ? 'learner' : 'voter'} ${config.ids.foreign(id).toString(16)} (peers: ${peerUrls.join()})`,
      ),
  ];
  const changes = compareChanges(
    recordsOf(after, Buckets.key),
    recordsOf(before, Buckets.key),
    compactRevisionOf(before, scheduledCompactKey),
  );
  return {
    stored: [...changes.stored, ...inventoryOf(after, readMembership(after, config.ids))],
    expected: [...changes.expected, ...inventoryOf(before, membership)],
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

function requestOf(entry: Entry): InternalRaftRequest | null {
  const read = entry.type === EntryType.normal && entry.data.length > 0 ? entryRequests.of(entry) : null;
  return read?.kind === 'v3' ? read : null;
}

/** Returns false if releases differ in the request's effect, or if a known issue changes it. */
function applyRequest(state: MemberState, { header, request }: InternalRaftRequest, index: number): boolean {
  // Only newer releases count the puts of nested txns when they enforce this alarm.
  if (state.alarms.has('NOSPACE') && growthBytes(request) > 0 && !isBlockedByNoSpace(request)) return false;
  // detcd's state machine relies on a validation before the proposal. Upstream rejects some such requests
  // only when it applies them, such as an invalid permission, and executes others (etcd-16380).
  const asSent = request as ClientRequest;
  if (validateRequest(asSent, Infinity) !== null) return false;
  // etcd-repeated-grant: upstream neither orders nor finds permissions that have the same key.
  if (request.kind === 'role_grant_permission') {
    const { name, perm } = request.role_grant_permission;
    const granted = state.auth.records.roles.get(name)?.keyPermission ?? [];
    const others = granted.filter(({ key, range_end: end }) => key !== perm?.key || end !== perm.range_end);
    if (new Set([perm?.key, ...others.map(({ key }) => key)]).size <= others.length) return false;
  }
  // `applyV3` checks the permissions that all releases check, and `checkPermission` those that any does.
  const { username, auth_revision: revision = 0 } = header;
  const user = username === undefined ? null : { username, revision };
  const mayBeDenied =
    (isRequestOp(request) || isAuthRequest(asSent) || request.kind === 'lease_revoke') &&
    checkPermission(state, user, asSent) !== null;
  // Only newer releases let root revoke a lease although users or roles have changed since the proposal.
  if (mayBeDenied && request.kind === 'lease_revoke' && state.auth.checkAdmin(user) === null) return false;
  const response = applyV3(state, header, request, { index, nowNs: 0, isAwaited: false });
  return !mayBeDenied || response.kind === 'error';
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
