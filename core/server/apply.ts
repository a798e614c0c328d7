/**
 * What a member does with committed entries: one after the other, in log order, and alike on all members.
 *
 * An entry's request is checked against the alarms first, then against the user's permissions, then it is done on the store (etcd:
 * applierV3Corrupt, Capped, Auth, Quota, Backend). Whoever waited for the entry here gets its result as the answer. After a restart the
 * backend may be ahead:
 *
 *     log       1 2 3 4 5 6 7     applied again from the snapshot on, here from 4
 *     snapshot      3             raft's configuration, the membership and the v2 store follow from here: only memory knows them
 *     backend           5         4 and 5 are in it already: their keys, leases and users are not changed twice
 */
import { type ErrorResponse, errors } from '../api/errors.ts';
import { type PutRequest, type RequestOp, type TxnRequest, txnsIn } from '../api/kv.ts';
import type { AlarmRequest } from '../api/maintenance.ts';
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
import { noNode } from '../base/ids.ts';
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
import type { EtcdPorts } from './ports.ts';
import {
  BackendSink,
  Membership,
  type MembershipError,
  type MembershipSink,
  type MemberState,
  readTree,
  V2Sink,
} from './state.ts';

/** What entries ask for, read once for all members. */
export const entryRequests = new SharedByEntry(({ data }) => readRaftEntry(data));

/** The member whose state it is, and what it does about what was applied. */
export interface ApplierHost {
  readonly config: MemberConfig;
  readonly ports: EtcdPorts;
  readonly node: RawNode;
  readonly state: MemberState;
  readonly proposer: Proposer;
  /** The v2 store was changed: it may hold keys that expire now. */
  v2MayExpire: boolean;
  readonly observer: MemberObserver | null;
  readonly leaseClock: { onRevoked(lease: LeaseId): void };
  /** Tells everybody that a put or a lease was applied that does not fit the quota. */
  readonly requests: { raiseNoSpace(): void };
  /** Somebody here waited for the entry. */
  onResult(waiter: V3Waiter, response: ClientResponse): void;
  /** A conf change was made, or refused, that somebody here may have asked for. */
  onConfChange(waiter: Waiter | undefined, change: ConfChange, refused: MembershipError | null): void;
  /** The first entry of a leader's term, an empty one, is applied: if it is this member's, its leadership counts from now. */
  onTermOpened(term: number): void;
}

export class Applier {
  /** Index and term of the last applied entry. */
  appliedIndex: number;
  appliedTerm: number;
  /** The configuration as of that entry. */
  confState: ConfState;
  private readonly node: RawNode;
  private readonly state: MemberState;
  private readonly proposer: Proposer;
  private readonly clock: Clock;
  private readonly quotaBytes: number;
  private readonly host: ApplierHost;
  private readonly observer: MemberObserver | null;
  private readonly failpoint: Failpoint<FailpointSite>;
  /** Only with the planted bug: a change of auth is saved without the position that it was made at (etcd issue 11651). */
  private readonly forgetsPlace: boolean;
  /** Data of large entries that came over a network and were read then: to read a large one takes as long as to write it. */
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
    this.forgetsPlace = state.bugs.has('auth-applied-twice');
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
      else if (this.isOwn(entry)) throw lostEntries(entry, position);
      if (countedEarly !== undefined) consistentIndex.settle();
      this.failpoint(
        entry.type === EntryType.normal ? 'beforeApplyOneEntryNormal' : 'beforeApplyOneConfChange',
      );
      try {
        this.applyOne(entry, isNew);
      } catch (error) {
        throw isOfTheDisk(error) || error instanceof FailpointCrash ? error : new ApplyError(entry, error);
      }
      if (!isNew) continue;
      if (!this.forgetsPlace || !isAuthChange(entry)) consistentIndex.settle();
      this.observer?.onApply(entry, store.currentRevision, store.digest);
    }
  }

  private applyOne(entry: Entry, isNew: boolean): void {
    if (this.host.config.skippedEntries.has(entry.index)) this.skip(entry);
    else if (entry.type !== EntryType.normal) this.applyConfChange(entry, isNew);
    else if (entry.data.length > 0) this.applyNormal(entry, isNew);
    else this.host.onTermOpened(entry.term);
  }

  private skip(entry: Entry): void {
    const text = `${entryName(entry)} is passed over, as --skip-entry asks: from here on this member's data may differ from the others'`;
    this.host.ports.log.line('warning', text);
    // Raft waits for every change in its log; one of node 0 changes nothing.
    if (entry.type !== EntryType.normal)
      this.confState = this.node.applyConfChange(makeConfChange(ConfChangeType.addNode, noNode));
  }

  /** What a leader has in its own term it has proposed since its start: the backend can't have applied that before. */
  private isOwn(entry: Entry): boolean {
    return this.node.role === 'leader' && entry.term === this.node.term;
  }

  /** A snapshot has replaced the state. */
  restart(): void {
    const { metadata } = assertDefined(this.state.snapshot, 'the snapshot that came with the state');
    this.appliedIndex = metadata.index;
    this.appliedTerm = metadata.term;
    this.confState = metadata.confState;
  }

  private applyConfChange(entry: Entry, isNew: boolean): void {
    const { membership, ids } = this.state;
    const change = confChangeOf(entry, ids);
    if (isV2(change)) {
      this.confState = this.node.applyConfChange(change);
      return;
    }
    const refused = membership.check(change);
    // Raft waits for every change in its log. One that can't be made is given to it as a change of node 0, which has no effect (etcd).
    this.confState = this.node.applyConfChange(refused === null ? change : { ...change, nodeId: noNode });
    if (refused === null) this.withSinks(isNew, (sinks) => membership.apply(change, sinks));
    this.observer?.onMembers?.(membership.list(), entry.index, true);
    this.host.onConfChange(this.proposer.take(change.id), change, refused);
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
   * What no member could read when it applies it, in words; null if there is nothing. Ask it of messages that come over a network, before raft has
   * them: in a log or a snapshot it would end every member, at every start again. It can't come from a member, whatever that one runs.
   */
  unreadablePart(message: Message): string | null {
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
      return `nobody can read what is in it: ${error.message}`;
    }
  }

  private readAhead(entry: Entry): void {
    const { ids } = this.state;
    if (entry.type === EntryType.confChangeV2) throw new ProtobufError('a change of several members at once');
    if (entry.type === EntryType.confChange)
      new Membership(ids).check(confChangeOf(entry, ids) as ConfChange);
    else if (entry.data.length > 0) {
      const read = entryRequests.of(entry);
      checkReadable(read);
      if (entry.data.length > sharedEntryBytesMax) this.known.set(entry.data, read);
    }
  }

  private applyNormal(entry: Entry, isNew: boolean): void {
    const read = this.known.get(entry.data) ?? entryRequests.of(entry);
    // Entries stay in memory for a while: not twice.
    this.known.delete(entry.data);
    if (read.kind === 'v2') this.applyV2(decodeV2Request(read.bytes), isNew);
    else if (isNew && read.kind === 'v3') this.applyV3(entry, read);
  }

  private applyV2(request: V2Request, isNew: boolean): void {
    const { membership, v2, ids } = this.state;
    const write = membershipWriteOf(request);
    if (write === null) {
      const applied = applyV2(v2, request, this.clock.wallNs());
      this.host.v2MayExpire = true;
      const waiter = this.proposer.take(Number(request.id));
      if (waiter?.kind === 'v2') this.host.ports.network.respondV2?.(waiter.invocation.id, applied);
    } else if (write.kind === 'clusterVersion') {
      this.withSinks(isNew, (sinks) => membership.setVersion(write.version, sinks));
    } else {
      const attributes = parseAttributes(write.json);
      const member = ids.local(write.member);
      this.withSinks(isNew, (sinks) => membership.setAttributes(member, attributes, sinks));
    }
  }

  private applyV3(entry: Entry, { header, request }: InternalRaftRequest): void {
    const { state, host } = this;
    const waiter = this.proposer.take(header.ID);
    // A read changes nothing: only the member whose client asked needs the answer.
    if (request.kind === 'range' && waiter === undefined) return;
    const growth = growthBytes(request);
    const fits = growth === 0 || state.backend.sizeBytes + growth < this.quotaBytes;
    const at = { index: entry.index, nowNs: this.clock.nowNs(), isAwaited: waiter !== undefined };
    // With the planted bugs a member does not do the same as all others.
    const refuses = !fits && state.bugs.has('quota-refuses-at-apply');
    const skips = waiter === undefined && state.bugs.has('txn-reads-skipped');
    const done = skips && request.kind === 'txn' ? withoutReads(request) : request;
    let response = refuses ? errors.noSpace : applyV3(state, header, done, at);
    if (request.kind === 'lease_revoke') host.leaseClock.onRevoked(request.lease_revoke.ID);
    if (!fits && (refuses || response.kind !== 'error')) {
      // It is done here as on every member, whatever their sizes; but nothing more is to come (etcd: quotaApplierV3).
      response = errors.noSpace;
      if (!state.alarms.has('NOSPACE')) host.requests.raiseNoSpace();
    }
    if (waiter === undefined || waiter.kind === 'v2') return;
    if (response.kind !== 'error') this.observer?.onWriteAcknowledged(entry.index, entry.term);
    host.onResult(waiter, response);
  }
}

/**
 * A committed entry that this member can't apply. Its state is half-way now and must not be used: the process ends, with this sentence. What
 * clients can send never leads here, as `validateRequest` and the state machine have an answer for all of it.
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

/** Throws what `Applier.unreadablePart` knows if nobody could apply this. */
function checkReadable(read: RaftEntry): void {
  if (read.kind === 'v2') {
    const request = decodeV2Request(read.bytes);
    const write = membershipWriteOf(request);
    if (write?.kind === 'attributes') parseAttributes(write.json);
    else if (write === null ? !isOfClients(request) : !/^\d+\.\d+\.\d+$/.test(write.version))
      throw new ProtobufError('a change of what members keep for themselves');
    if (isPathTooLong(request.path)) throw new ProtobufError('a path of too many levels');
  } else if (read.kind === 'v3' && isAuthRequest(read.request)) {
    // Names that no key of the database can hold.
    if (validateRequest(read.request) === errors.requestTooLarge) throw new ProtobufError('a name too long');
  }
}

/** Clients' keys lie below /1; a SYNC has no path. */
function isOfClients({ method, path }: V2Request): boolean {
  return (method as string) === 'SYNC' || /^\/1(\/|$)/.test(cleanPath(path));
}

/** Whether the v2 store would need too much memory for it. */
export function isPathTooLong(path: ByteString): boolean {
  return path.length * path.split('/').length > v2PathCostMax;
}

/** Says what is wrong with the disk or its contents, whatever was being done. */
export function isOfTheDisk(error: unknown): error is Error {
  return (
    error instanceof DiskError ||
    error instanceof WalError ||
    error instanceof SnapError ||
    error instanceof BackendError ||
    error instanceof MvccError
  );
}

/** `entry 17 of term 3 (txn)` */
function entryName(entry: Entry): string {
  return `entry ${entry.index} of term ${entry.term} (${requestName(entry)})`;
}

function requestName(entry: Entry): string {
  if (entry.type !== EntryType.normal) return 'a change of the membership';
  const read = entryRequests.of(entry);
  return read.kind === 'v3' ? read.request.kind.replaceAll('_', ' ') : `${read.kind} request`;
}

/**
 * The log was shortened below what the backend has applied. Going on would leave this entry out of the state without a word.
 */
function lostEntries(entry: Entry, applied: AppliedPosition): WalError {
  const expected = `entries up to ${applied.index}, which the backend has applied`;
  return new WalError('gap', walDirectory, 0, expected, `an end below ${entry.index}`);
}

function isAuthChange(entry: Entry): boolean {
  if (entry.type !== EntryType.normal || entry.data.length === 0) return false;
  const read = entryRequests.of(entry);
  return read.kind === 'v3' && isAuthRequest(read.request);
}

// --- one request

/** Refused while the data may be corrupt; alarms and auth go on. */
const keyKinds: ReadonlySet<string> = new Set([
  'range',
  'put',
  'delete_range',
  'txn',
  'compact',
  'lease_grant',
  'lease_revoke',
]);

interface AppliedAt {
  /** Raft index of the entry. */
  readonly index: number;
  /** The member's clock. */
  readonly nowNs: number;
  /** Somebody here waits for the answer. */
  readonly isAwaited: boolean;
}

/** Does the request, or nothing at all if it answers with an error. */
function applyV3(
  state: MemberState,
  header: RequestHeader,
  request: RaftRequest,
  at: AppliedAt,
): ClientResponse {
  const { auth, lessor, bugs } = state;
  const keysOf = (lease: LeaseId | null): Iterable<ByteString> => keysOfLeases(lessor, lease);
  const denied = checkCommitted(auth, header, request, keysOf, bugs);
  return alarmed(state, request) ?? (denied === null ? perform(state, request, at) : errors[denied]);
}

/** Why the request may not be done for as long as an alarm is on, or null. */
function alarmed({ alarms }: MemberState, request: RaftRequest | ClientRequest): ErrorResponse | null {
  if (alarms.has('CORRUPT') && keyKinds.has(request.kind)) return errors.corrupt;
  return alarms.has('NOSPACE') && growsItself(request) ? errors.noSpace : null;
}

/** Why this member may not do alone now what it was asked for, or null. */
export function refusal(
  state: MemberState,
  info: AuthInfo | null,
  request: ClientRequest,
): ErrorResponse | null {
  return alarmed(state, request) ?? denial(state, info, request);
}

/** Why the user may not ask for it, or null. */
export function denial(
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

function perform(state: MemberState, request: RaftRequest, at: AppliedAt): ClientResponse {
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
      return applyAlarm(state, request.alarm);
    case 'internal_authenticate': {
      const { name, simple_token } = request.internal_authenticate;
      const answer = auth.authenticate(name, simple_token, at.index, at.nowNs);
      if (answer.kind === 'refused') return errors[answer.error];
      return { kind: 'authenticate', authenticate: { header, token: answer.value } };
    }
    default:
      // Proposed by a later version; nobody here waits for it.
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

function applyAlarm(state: MemberState, request: AlarmRequest): ClientResponse {
  const { alarms, backend } = state;
  const { action = 'GET', memberID = 0n, alarm = 'NONE' } = request;
  if (action === 'GET') return { kind: 'alarm', alarm: { alarms: alarms.list(alarm) } };
  // An action without a name does nothing. The etcd 3.4 that a client asks for one ends over its own answer.
  if (typeof action === 'number') return { kind: 'alarm', alarm: { alarms: [] } };
  const member = { memberID, alarm };
  if (action === 'ACTIVATE') {
    alarms.activate(member, backend);
    return { kind: 'alarm', alarm: { alarms: [member] } };
  }
  return { kind: 'alarm', alarm: { alarms: alarms.deactivate(member, backend) ? [member] : [] } };
}

// --- what a request is, by itself

/** What a pair takes besides key and value, generously (etcd: kvOverhead). */
const pairOverheadBytes = 256;
const leaseOverheadBytes = 64;

/** Bytes by which the request may make the database grow, as etcd estimates it. */
export function growthBytes(request: RaftRequest | ClientRequest): number {
  if (request.kind === 'put') return putBytes(request.put);
  if (request.kind === 'txn') return txnBytes(request.txn);
  return request.kind === 'lease_grant' ? leaseOverheadBytes : 0;
}

/**
 * Whether a committed request is refused for want of space: that a txn in a txn puts something does not count, for so decides etcd 3.4, and
 * all members must do the same. Who proposes one looks at all of it.
 */
export function growsItself(request: RaftRequest | ClientRequest): boolean {
  if (request.kind !== 'txn') return growthBytes(request) > 0;
  const { success, failure } = request.txn;
  return success.some((op) => op.kind === 'put') || failure.some((op) => op.kind === 'put');
}

function putBytes({ key, value }: PutRequest): number {
  return pairOverheadBytes + key.length + (value?.length ?? 0);
}

/** The larger branch, as of each txn in it. */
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
  // Those that are nested come last, and are needed first.
  for (const one of txnsIn(txn).toReversed())
    known.set(one, Math.max(branchBytes(one.success), branchBytes(one.failure)));
  return known.get(txn) ?? 0;
}

/**
 * True if the request can't change the store, whatever is in it: a range, or a txn of ranges. A txn in a txn counts as a write
 * and goes through the log, as in etcd.
 */
export function isReadOnly(request: RequestOp): boolean {
  if (request.kind !== 'txn') return request.kind === 'range';
  const { success, failure } = request.txn;
  return success.every((op) => op.kind === 'range') && failure.every((op) => op.kind === 'range');
}

/** Only with a planted bug: a txn for which nobody here waits, without what only its answer needs. */
function withoutReads<Txn extends { readonly kind: 'txn'; readonly txn: TxnRequest }>(request: Txn): Txn {
  const writes = (operations: readonly RequestOp[]): RequestOp[] =>
    operations
      .filter(({ kind }) => kind !== 'range')
      .map((operation) => (operation.kind === 'txn' ? withoutReads(operation) : operation));
  const { txn } = request;
  return { ...request, txn: { ...txn, success: writes(txn.success), failure: writes(txn.failure) } };
}
