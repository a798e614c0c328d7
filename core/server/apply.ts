/**
 * Applies committed entries one at a time, in log order, with the same result on every member.
 *
 * Each request is checked against the active alarms, then against the user's permissions, and then executed
 * on the store (etcd: applierV3Corrupt, Capped, Auth, Quota, Backend). If a client of this member is waiting
 * for the entry, it receives the result. After a restart the backend may be ahead of the snapshot:
 *
 *     log       1 2 3 4 5 6 7     replayed from the snapshot on, here from 4
 *     snapshot      3             the Raft configuration, membership and v2 store are rebuilt from here
 *     backend           5         already has 4 and 5, so their keys, leases and users are not changed twice
 */
import { type ErrorResponse, errors } from '../api/errors.ts';
import { type PutRequest, type RequestOp, type TxnRequest, txnsIn } from '../api/kv.ts';
import type { AlarmMember, AlarmRequest } from '../api/maintenance.ts';
import {
  type InternalRaftRequest,
  type RaftEntry,
  type RaftRequest,
  readRaftEntry,
  type RequestHeader,
} from '../api/raft_request.ts';
import {
  type ClientRequest,
  type ClientResponse,
  isAuthRequest,
  isRequestOp,
  revisionHeader,
  validateRequest,
} from '../api/rpcs.ts';
import { assertDefined, AssertionError } from '../base/assert.ts';
import type { ByteString } from '../base/bytes.ts';
import { noNode, type RequestId } from '../base/ids.ts';
import { ProtobufError } from '../base/protobuf.ts';
import { v2PathCostMax, sharedEntryBytesMax } from '../limits.ts';
import { type Clock, DiskError, type Failpoint, FailpointCrash } from '../ports.ts';
import { type ConfState, emptyConfState, type Entry, EntryType, SharedByEntry } from '../raft/entry.ts';
import { type ConfChange, ConfChangeType, isV2, makeConfChange } from '../raft/membership.ts';
import { type Message, MessageType } from '../raft/message.ts';
import type { RawNode } from '../raft/node.ts';
import { confChangeOf } from '../raft/wire.ts';
import type { AppliedPosition } from '../storage/backend/backend.ts';
import { BackendError } from '../storage/backend/page.ts';
import { SnapError } from '../storage/snap/snapshotter.ts';
import { WalError } from '../storage/wal/record.ts';
import type { AuthInfo } from '../store/auth/tokens.ts';
import type { Lessor } from '../store/lease/lessor.ts';
import { type LeaseId, MvccError } from '../store/mvcc/revision.ts';
import { V2SnapshotError } from '../store/v2/json.ts';
import { membershipWriteOf, parseAttributes } from '../store/v2/membership_keys.ts';
import { applyV2, decodeV2Request, type V2Request } from '../store/v2/request.ts';
import { V2Store } from '../store/v2/store.ts';
import { cleanPath } from '../store/v2/tree.ts';
import { applyAuthRequest, checkAuth, checkCommitted } from './apply_auth.ts';
import { applyRequest } from './apply_kv.ts';
import { walDirectory } from './boot.ts';
import type { FailpointSite, MemberConfig } from './config.ts';
import type { MemberObserver } from './observer.ts';
import type { Proposer, V3Waiter, Waiter } from './pending.ts';
import type { EtcdPorts, V2Result } from './ports.ts';
import {
  BackendSink,
  Membership,
  type MembershipError,
  type MembershipSink,
  type MemberState,
  readTree,
  V2Sink,
} from './state.ts';

/** The decoded request of each entry. It is decoded once and shared by all members in this process. */
export const entryRequests = new SharedByEntry(({ data }) => readRaftEntry(data));

/** The member that owns the state, with its callbacks for applied entries. */
export interface ApplierHost {
  readonly config: MemberConfig;
  readonly ports: EtcdPorts;
  readonly node: RawNode;
  readonly state: MemberState;
  readonly proposer: Proposer;
  /**
   * The applier sets this whenever it applies a client's v2 request or a SYNC, because the v2 store may then
   * hold keys with a TTL.
   */
  v2MayExpire: boolean;
  readonly observer: MemberObserver | null;
  readonly leaseClock: { onRevoked(lease: LeaseId): void; isRevoking(lease: LeaseId): boolean };
  /** Raises the NOSPACE alarm after a put or lease grant that exceeds the quota was applied. */
  readonly requests: { raiseNoSpace(): void };
  respondV2(id: RequestId, result: V2Result): void;
  /** Called with the result of an entry that a request on this member was waiting for. */
  onResult(waiter: V3Waiter, response: ClientResponse): void;
  /** Called after a conf change was applied or rejected. `waiter` is set if this member proposed it. */
  onConfChange(waiter: Waiter | undefined, change: ConfChange, refused: MembershipError | null): void;
  /**
   * Called when an entry without data is applied, normally the first entry of a term. The leader starts its
   * leader-only work here.
   */
  onTermStarted(term: number): void;
}

export class Applier {
  /** Index and term of the last applied entry. */
  appliedIndex: number;
  appliedTerm: number;
  /** The Raft configuration as of the last applied entry. */
  confState: ConfState;
  private readonly node: RawNode;
  private readonly state: MemberState;
  private readonly proposer: Proposer;
  private readonly clock: Clock;
  private readonly quotaBytes: number;
  private readonly host: ApplierHost;
  private readonly observer: MemberObserver | null;
  private readonly failpoint: Failpoint<FailpointSite>;
  /** Injected bug: auth changes are saved without the consistent index (etcd issue 11651). */
  private readonly skipsConsistentIndex: boolean;
  /**
   * The decoded requests of large entries, keyed by the entry's data. `readAhead` decodes an entry when it
   * arrives from a peer, and keeping the result until the entry is applied avoids decoding it twice.
   */
  private readonly known = new WeakMap<Uint8Array, RaftEntry>();

  constructor(host: ApplierHost) {
    const { state, config } = host;
    this.host = host;
    this.node = host.node;
    this.state = state;
    this.proposer = host.proposer;
    this.clock = host.ports.clock;
    this.quotaBytes = config.quotaBytes;
    this.observer = host.observer;
    this.failpoint = config.failpoint;
    this.skipsConsistentIndex = state.bugs.has('auth-applied-twice');
    const start = state.snapshot?.metadata;
    this.appliedIndex = start?.index ?? 0;
    this.appliedTerm = start?.term ?? 0;
    this.confState = start?.confState ?? emptyConfState;
  }

  apply(entries: readonly Entry[]): void {
    const { consistentIndex, store, bugs } = this.state;
    const { position } = consistentIndex;
    const countedEarly = bugs.has('index-before-data') ? entries.at(-1) : undefined;
    for (const entry of entries) {
      if (entry.index !== this.appliedIndex + 1)
        throw new AssertionError(`applying entry ${entry.index} after ${this.appliedIndex}`);
      this.appliedIndex = entry.index;
      this.appliedTerm = entry.term;
      const isNew = entry.index > position.index;
      if (isNew) consistentIndex.stage(countedEarly ?? entry);
      else if (this.isFromOwnTerm(entry)) throw truncatedLogError(entry, position);
      if (countedEarly !== undefined) consistentIndex.settle();
      this.failpoint(
        entry.type === EntryType.normal ? 'beforeApplyOneEntryNormal' : 'beforeApplyOneConfChange',
      );
      try {
        const respond = this.applyOne(entry, isNew);
        if (isNew) {
          if (!this.skipsConsistentIndex || !isAuthChange(entry)) consistentIndex.settle();
          this.observer?.onApply(entry, store.currentRevision, store.digest);
        }
        respond?.();
      } catch (error) {
        throw isStorageError(error) || error instanceof FailpointCrash ? error : new ApplyError(entry, error);
      }
    }
  }

  private applyOne(entry: Entry, isNew: boolean): Responder | null {
    if (this.host.config.skippedEntries.has(entry.index)) this.skip(entry);
    else if (entry.type !== EntryType.normal) return this.applyConfChange(entry, isNew);
    else if (entry.data.length > 0) return this.applyNormal(entry, isNew);
    else this.host.onTermStarted(entry.term);
    return null;
  }

  private skip(entry: Entry): void {
    const text = `${entryName(entry)} was skipped because of --skip-entry: this member's data may now differ from the other members'`;
    this.host.ports.log.line('warning', text);
    // Raft expects every conf change in its log to be applied. A change for node 0 is a no-op.
    if (entry.type !== EntryType.normal)
      this.confState = this.node.applyConfChange(makeConfChange(ConfChangeType.addNode, noNode));
  }

  /**
   * Whether this member is the leader and the entry is from its current term. Such an entry was proposed
   * after this process started, so the backend cannot already contain it.
   */
  private isFromOwnTerm(entry: Entry): boolean {
    return this.node.role === 'leader' && entry.term === this.node.term;
  }

  /** Resets the applied position after a snapshot replaced the state. */
  restart(): void {
    const { metadata } = assertDefined(this.state.snapshot, 'the snapshot of the restored state');
    this.appliedIndex = metadata.index;
    this.appliedTerm = metadata.term;
    this.confState = metadata.confState;
  }

  private applyConfChange(entry: Entry, isNew: boolean): Responder | null {
    const { membership, ids } = this.state;
    const change = confChangeOf(entry, ids);
    if (isV2(change)) {
      this.confState = this.node.applyConfChange(change);
      return null;
    }
    const refused = membership.check(change);
    if (isNew) this.observer?.onConfChange?.(entry, change, refused);
    // Raft expects every conf change in its log to be applied. As in etcd, a rejected change is applied as a
    // no-op for node 0.
    this.confState = this.node.applyConfChange(refused === null ? change : { ...change, nodeId: noNode });
    if (refused === null) this.withSinks(isNew, (sinks) => membership.apply(change, sinks));
    this.observer?.onMembers?.(membership.list(), entry.index, true);
    return () => this.host.onConfChange(this.proposer.take(change.id), change, refused);
  }

  private withSinks(isNew: boolean, change: (sinks: readonly MembershipSink[]) => void): void {
    const { backend, ids, v2, bugs } = this.state;
    const tree = new V2Sink(v2, ids, bugs);
    if (!isNew) {
      change([tree]);
      return;
    }
    change([tree, new BackendSink(backend.lockForApply(), ids)]);
    backend.unlock();
  }

  /**
   * Checks that a message's entries or snapshot can be decoded and safely applied. Returns a description of
   * the problem, or null if there is none.
   *
   * Call this on messages from the network before passing them to Raft. An undecodable entry or snapshot
   * would crash every member, and again on every restart. No genuine member, detcd or etcd, sends one.
   */
  findDecodeError(message: Message): string | null {
    const { type } = message;
    try {
      if (type === MessageType.snap)
        readTree(message.snapshot, new V2Store(), new Membership(this.state.ids));
      if (type === MessageType.prop || type === MessageType.app)
        for (const entry of message.entries) this.readAhead(entry);
      return null;
    } catch (error) {
      const isKnown =
        error instanceof ProtobufError || error instanceof V2SnapshotError || error instanceof SyntaxError;
      if (!isKnown) throw error;
      return `its payload cannot be decoded: ${error.message}`;
    }
  }

  private readAhead(entry: Entry): void {
    const { ids } = this.state;
    if (entry.type === EntryType.confChangeV2)
      throw new ProtobufError('unsupported ConfChangeV2 entry (joint consensus)');
    if (entry.type === EntryType.confChange)
      new Membership(ids).check(confChangeOf(entry, ids) as ConfChange);
    else if (entry.data.length > 0) {
      const read = entryRequests.of(entry);
      checkReadable(read);
      if (entry.data.length > sharedEntryBytesMax) this.known.set(entry.data, read);
    }
  }

  private applyNormal(entry: Entry, isNew: boolean): Responder | null {
    const read = this.known.get(entry.data) ?? entryRequests.of(entry);
    // The entry stays in memory for a while, so drop the decoded copy.
    this.known.delete(entry.data);
    if (read.kind === 'v2') return this.applyV2(decodeV2Request(read.bytes), isNew);
    return isNew && read.kind === 'v3' ? this.applyV3(entry, read) : null;
  }

  private applyV2(request: V2Request, isNew: boolean): Responder | null {
    const { membership, v2, ids } = this.state;
    const write = membershipWriteOf(request);
    if (write === null) {
      const applied = applyV2(v2, request, this.clock.wallNs());
      this.host.v2MayExpire = true;
      this.observer?.onV2Applied?.(request, applied);
      const waiter = this.proposer.take(Number(request.id));
      if (waiter?.kind === 'v2') return () => this.host.respondV2(waiter.invocation.id, applied);
    } else if (write.kind === 'clusterVersion') {
      this.withSinks(isNew, (sinks) => membership.setVersion(write.version, sinks));
    } else {
      const attributes = parseAttributes(write.json);
      const member = ids.local(write.member);
      this.withSinks(isNew, (sinks) => membership.setAttributes(member, attributes, sinks));
    }
    return null;
  }

  private applyV3(entry: Entry, { header, request }: InternalRaftRequest): Responder | null {
    const { state, host } = this;
    const waiter = this.proposer.take(header.ID);
    // A read changes nothing, so only the member with the waiting client executes it.
    if (request.kind === 'range' && waiter === undefined) return null;
    const growth = growthBytes(request);
    const fits = growth === 0 || state.backend.sizeBytes + growth < this.quotaBytes;
    const at = { index: entry.index, nowNs: this.clock.nowNs(), isAwaited: waiter !== undefined };
    // These two injected bugs make one member's state diverge from the other members'.
    const refuses = !fits && state.bugs.has('quota-refuses-at-apply');
    const skips = waiter === undefined && state.bugs.has('txn-reads-skipped');
    const done = skips && request.kind === 'txn' ? withoutReads(request) : request;
    if (request.kind === 'lease_revoke' && host.leaseClock.isRevoking(request.lease_revoke.ID)) {
      const lease = state.lessor.lookup(request.lease_revoke.ID);
      if (lease !== undefined) host.observer?.onLeaseExpired?.(lease.id, [...lease.keys]);
    }
    let response = refuses ? errors.noSpace : applyV3(state, header, done, at);
    if (request.kind === 'lease_revoke') host.leaseClock.onRevoked(request.lease_revoke.ID);
    if (!fits && (refuses || response.kind !== 'error')) {
      // Every member applies the request even though it exceeds the quota, but the client gets an error. The
      // NOSPACE alarm then blocks further writes (etcd: quotaApplierV3).
      response = errors.noSpace;
      if (!state.alarms.has('NOSPACE')) host.requests.raiseNoSpace();
    }
    if (response.kind === 'error') this.observer?.onRejected?.(response.message);
    if (waiter === undefined || waiter.kind === 'v2') return null;
    return () => {
      if (response.kind !== 'error') this.observer?.onWriteAcknowledged(entry, waiter.invocation.id);
      host.onResult(waiter, response);
    };
  }
}

/** Delivers an entry's result. It is called once the entry counts as applied. */
type Responder = () => void;

/**
 * Thrown when a committed entry cannot be applied. The state is then partly updated and unusable, so the
 * process exits with this message. Client requests never cause it: `validateRequest` and the state machine
 * return a response for every input.
 */
export class ApplyError extends AssertionError {
  override readonly name = 'ApplyError';
  readonly index: number;

  constructor(entry: Entry, reason: unknown) {
    super(
      `${entryName(entry)} can't be applied: ${reason instanceof Error ? reason.message : String(reason)}`,
    );
    this.index = entry.index;
  }
}

/**
 * Validates a decoded request from a peer. Throws if the request is malformed, too large to store, or
 * overwrites cluster metadata. `Applier.findDecodeError` catches the error.
 */
function checkReadable(read: RaftEntry): void {
  if (read.kind === 'v2') {
    const request = decodeV2Request(read.bytes);
    const write = membershipWriteOf(request);
    if (write?.kind === 'attributes') parseAttributes(write.json);
    else if (write === null ? !targetsClientKeys(request) : !/^\d+\.\d+\.\d+$/.test(write.version))
      throw new ProtobufError('a v2 request modifies keys reserved for cluster metadata');
    if (isPathTooLong(request.path)) throw new ProtobufError('a v2 path has too many levels');
  } else if (read.kind === 'v3' && isAuthRequest(read.request)) {
    // The name would exceed the backend's maximum key size.
    if (validateRequest(read.request) === errors.requestTooLarge)
      throw new ProtobufError('a user or role name is too long');
  }
}

/**
 * Whether a v2 request's path is in the clients' key space, which is under /1. Also true for a SYNC request,
 * which only expires keys and has no path.
 */
function targetsClientKeys({ method, path }: V2Request): boolean {
  return (method as string) === 'SYNC' || /^\/1(\/|$)/.test(cleanPath(path));
}

/** Whether storing the path in the v2 store would take too much memory. */
export function isPathTooLong(path: ByteString): boolean {
  return path.length * path.split('/').length > v2PathCostMax;
}

/** Whether the error reports a disk failure or corrupt data on disk. */
export function isStorageError(error: unknown): error is Error {
  return (
    error instanceof DiskError ||
    error instanceof WalError ||
    error instanceof SnapError ||
    error instanceof BackendError ||
    error instanceof MvccError
  );
}

/** Formats an entry for messages, for example `entry 17 of term 3 (txn)`. */
export function entryName(entry: Entry): string {
  return `entry ${entry.index} of term ${entry.term} (${requestName(entry)})`;
}

function requestName(entry: Entry): string {
  if (entry.type !== EntryType.normal) return 'membership change';
  const read = entryRequests.of(entry);
  return read.kind === 'v3' ? read.request.kind.replaceAll('_', ' ') : `${read.kind} request`;
}

/**
 * Returns the error for a Raft log that ends before the backend's applied index. The member would otherwise
 * mistake the new `entry` for one that it has already applied, and silently skip it.
 */
function truncatedLogError(entry: Entry, applied: AppliedPosition): WalError {
  const expected = `entries up to ${applied.index}, which the backend has applied`;
  return new WalError('gap', walDirectory, 0, expected, `a log that ends before ${entry.index}`);
}

function isAuthChange(entry: Entry): boolean {
  if (entry.type !== EntryType.normal || entry.data.length === 0) return false;
  const read = entryRequests.of(entry);
  return read.kind === 'v3' && isAuthRequest(read.request);
}

// --- Applying one v3 request

/** Requests that are rejected while a CORRUPT alarm is active. Alarm and auth requests still work. */
const keyKinds: ReadonlySet<string> = new Set([
  'range',
  'put',
  'delete_range',
  'txn',
  'compact',
  'lease_grant',
  'lease_revoke',
]);

interface ApplyContext {
  /** Raft index of the entry. */
  readonly index: number;
  /** Current time on this member's clock. */
  readonly nowNs: number;
  /** Whether a client of this member is waiting for the response. */
  readonly isAwaited: boolean;
}

/** Checks alarms and permissions, then executes the request. A rejected request changes nothing. */
export function applyV3(
  state: MemberState,
  header: RequestHeader,
  request: RaftRequest,
  at: ApplyContext,
): ClientResponse {
  const { auth, lessor, bugs } = state;
  const keysOf = (lease: LeaseId | null): Iterable<ByteString> => keysOfLeases(lessor, lease);
  const denied = checkCommitted(auth, header, request, keysOf, bugs);
  return checkAlarms(state, request) ?? (denied === null ? perform(state, request, at) : errors[denied]);
}

/** Returns the error if an active alarm blocks the request, otherwise null. */
function checkAlarms({ alarms }: MemberState, request: RaftRequest | ClientRequest): ErrorResponse | null {
  if (alarms.has('CORRUPT') && keyKinds.has(request.kind)) return errors.corrupt;
  return alarms.has('NOSPACE') && isBlockedByNoSpace(request) ? errors.noSpace : null;
}

/** Checks alarms and permissions for a request that this member serves locally. Returns the error or null. */
export function checkLocalRequest(
  state: MemberState,
  info: AuthInfo | null,
  request: ClientRequest,
): ErrorResponse | null {
  return checkAlarms(state, request) ?? checkPermission(state, info, request);
}

/** Returns the auth error if the user may not make the request, otherwise null. */
export function checkPermission(
  { auth, lessor, bugs }: MemberState,
  info: AuthInfo | null,
  request: ClientRequest,
): ErrorResponse | null {
  const denied = checkAuth(auth, info, request, (lease) => keysOfLeases(lessor, lease), bugs);
  return denied === null ? null : errors[denied];
}

function keysOfLeases(lessor: Lessor, lease: LeaseId | null): Iterable<ByteString> {
  if (lease !== null) return lessor.lookup(lease)?.keys ?? [];
  return lessor.list().flatMap(({ keys }) => [...keys]);
}

function perform(state: MemberState, request: RaftRequest, at: ApplyContext): ClientResponse {
  const { store, lessor, auth } = state;
  if (isRequestOp(request)) return applyRequest(store, request, lessor, state.bugs, at.isAwaited);
  if (isAuthRequest(request as ClientRequest)) {
    return applyAuthRequest(auth, request as Parameters<typeof applyAuthRequest>[1], store.currentRevision);
  }
  const header = revisionHeader(store.currentRevision);
  switch (request.kind) {
    case 'compact': {
      const refused = store.compact(request.compact.revision ?? 0);
      if (refused === 'compacted') return errors.compacted;
      return refused === 'future' ? errors.futureRevision : { kind: 'compact', compact: { header } };
    }
    case 'lease_grant':
      return grant(state, request.lease_grant.ID ?? 0n, request.lease_grant.TTL, at.nowNs);
    case 'lease_revoke':
      if (lessor.revoke(request.lease_revoke.ID, store) !== null) return errors.leaseNotFound;
      return { kind: 'lease_revoke', lease_revoke: { header: revisionHeader(store.currentRevision) } };
    case 'lease_checkpoint':
      lessor.checkpoint(request.lease_checkpoint.checkpoints, at.nowNs);
      return { kind: 'lease_leases', lease_leases: { header, leases: [] } };
    case 'alarm':
      return { kind: 'alarm', alarm: { header, alarms: applyAlarm(state, request.alarm) } };
    case 'internal_authenticate': {
      const { name, simple_token } = request.internal_authenticate;
      const result = auth.authenticate(name, simple_token, at.index, at.nowNs);
      if (result.kind === 'refused') return errors[result.error];
      return { kind: 'authenticate', authenticate: { header, token: result.value } };
    }
    default:
      // This kind of request comes from a newer etcd version. No client of this member is waiting for it.
      return errors.notCapable;
  }
}

function grant(state: MemberState, id: LeaseId, ttl: number, nowNs: number): ClientResponse {
  const granted = state.lessor.grant(id, ttl, nowNs);
  if (granted === 'exists') return errors.leaseExists;
  if (granted === 'ttl-too-large') return errors.leaseTtlTooLarge;
  if (granted === 'not-found') return errors.leaseNotFound;
  const header = revisionHeader(state.store.currentRevision);
  return { kind: 'lease_grant', lease_grant: { header, ID: id, TTL: granted.ttl, error: '' as ByteString } };
}

/** Returns the alarms that the response lists. */
function applyAlarm(state: MemberState, request: AlarmRequest): AlarmMember[] {
  const { alarms, backend } = state;
  const { action = 'GET', memberID = 0n, alarm = 'NONE' } = request;
  if (action === 'GET') return alarms.list(alarm);
  // An unknown action is a no-op. In etcd 3.4, the member that received the request crashes while responding.
  if (typeof action === 'number') return [];
  const member = { memberID, alarm };
  if (action === 'ACTIVATE') {
    if (alarm === 'NONE') return [];
    alarms.activate(member, backend);
    return [member];
  }
  return alarms.deactivate(member, backend) ? [member] : [];
}

// --- Classifying requests and estimating their size

/** Generous estimate of a key-value pair's storage overhead (etcd: kvOverhead). */
const pairOverheadBytes = 256;
const leaseOverheadBytes = 64;

/** Estimates, as etcd does, how many bytes the request may add to the database. */
export function growthBytes(request: RaftRequest | ClientRequest): number {
  if (request.kind === 'put') return putBytes(request.put);
  if (request.kind === 'txn') return txnBytes(request.txn);
  return request.kind === 'lease_grant' ? leaseOverheadBytes : 0;
}

/**
 * Whether a NOSPACE alarm blocks the request at apply time. Puts in nested txns are not blocked here, because
 * etcd 3.4 does not block them and all members must agree. The member that receives such a txn rejects it
 * before proposing it.
 */
export function isBlockedByNoSpace(request: RaftRequest | ClientRequest): boolean {
  if (request.kind !== 'txn') return growthBytes(request) > 0;
  const { success, failure } = request.txn;
  return success.some((op) => op.kind === 'put') || failure.some((op) => op.kind === 'put');
}

function putBytes({ key, value }: PutRequest): number {
  return pairOverheadBytes + key.length + (value?.length ?? 0);
}

/**
 * Estimates the bytes that a txn may add: the total size of the puts in its larger branch, including nested
 * txns.
 */
function txnBytes(txn: TxnRequest): number {
  const known = new Map<TxnRequest, number>();
  const branchBytes = (operations: readonly RequestOp[]): number => {
    let bytes = 0;
    for (const op of operations) {
      if (op.kind === 'put') bytes += putBytes(op.put);
      else if (op.kind === 'txn') bytes += known.get(op.txn) ?? 0;
    }
    return bytes;
  };
  // Iterate in reverse so that nested txns are sized before their parents.
  for (const one of txnsIn(txn).toReversed())
    known.set(one, Math.max(branchBytes(one.success), branchBytes(one.failure)));
  return known.get(txn) ?? 0;
}

/**
 * Whether the request is a range or a txn of only ranges. As in etcd, a nested txn counts as a write and goes
 * through the log.
 */
export function isReadOnly(request: RequestOp): boolean {
  if (request.kind !== 'txn') return request.kind === 'range';
  const { success, failure } = request.txn;
  return success.every((op) => op.kind === 'range') && failure.every((op) => op.kind === 'range');
}

/** For an injected bug: returns the txn without its range operations. */
function withoutReads<Txn extends { readonly kind: 'txn'; readonly txn: TxnRequest }>(request: Txn): Txn {
  const writes = (operations: readonly RequestOp[]): RequestOp[] =>
    operations
      .filter(({ kind }) => kind !== 'range')
      .map((operation) => (operation.kind === 'txn' ? withoutReads(operation) : operation));
  const { txn } = request;
  return { ...request, txn: { ...txn, success: writes(txn.success), failure: writes(txn.failure) } };
}
