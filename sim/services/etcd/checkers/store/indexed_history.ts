/**
 * The store check's input. Each operation gets an index and a `Role`: it produced a revision, observed one,
 * may have produced one, or has none (errors, compactions).
 */
import type { RangeRequest, RequestOp } from '../../../../../core/api/kv.ts';
import { nsPerSecond } from '../../../../../core/limits.ts';
import {
  type EtcdHistory,
  isLocalRead,
  type EtcdOperation,
  type EtcdRequest,
  type EtcdResponse,
  grantedLease,
  grantedTtl,
  isOneKey,
  type LeaseId,
  noLease,
  type RangeResult,
  revisionOf,
} from '../history/etcd_history.ts';
import { type LeaseLife, livesOf } from './lease_lives.ts';
import { KeyTable, LeaseTable } from './key_table.ts';
import { hasWritten, mayWrite } from './writes.ts';

/** An operation's role in the store check. */
export const Role = {
  /** Irrelevant: a failed operation, or a read without a response. */
  none: 0,
  /** Produced the revision in its response. */
  write: 1,
  /** Observed the state at the revision in its response. */
  observe: 2,
  /** Observed a possibly stale state (a serializable read). */
  stale: 3,
  /** Got no response, and may have produced some revision. */
  open: 4,
  /**
   * A completed revoke. It produced the revision in its response if the lease had keys, and otherwise only
   * observed it.
   */
  revoke: 5,
  grant: 6,
  /** Its response has no usable revision: errors, compactions and renewals. */
  unnumbered: 7,
} as const;

/** The operations of a history, with their roles and with numbers for their keys and leases. */
export class IndexedHistory {
  readonly table = new KeyTable();
  readonly leases = new LeaseTable();
  readonly operations: EtcdOperation[] = [];
  /** The numbers by which `operations` are ordered. */
  readonly columns = {
    role: [] as number[],
    /** The revision in the response. The role tells whether there is one. */
    revision: [] as number[],
    callNs: [] as number[],
    callSequence: [] as number[],
    /** Infinity if the operation never returned. */
    returnNs: [] as number[],
    returnSequence: [] as number[],
  };
  /**
   * The indexes of the operations that can have produced a revision that no response claims: writes without a
   * response (`Role.open`) and completed lease revokes (`Role.revoke`).
   */
  readonly open: number[] = [];
  /**
   * The indexes of the operations whose responses have no usable revision (`Role.unnumbered`), such as errors
   * and compactions.
   */
  readonly unnumbered: number[] = [];
  /**
   * The indexes of the writes that were added with `addEffect`. They are replayed, but their responses are
   * not checked.
   */
  readonly effects = new Set<number>();
  /** Reads of specific revisions. `finish` sorts them by revision. */
  readonly past: PastRead[] = [];
  /** Number of operations of role `write`. */
  writes = 0;
  /** Whether a response lacks its revision, which makes the store check inapplicable. */
  lacksRevision = false;
  lastRevision = 0;
  /** The index of the operation whose response showed `lastRevision`, or -1 if a watch event showed it. */
  lastSeenBy = -1;
  /**
   * If true, renewals constrain the order: a lease lives for the TTL that a renewal returned, and is gone if
   * a renewal reports so.
   */
  readonly renewalsHold: boolean;
  /**
   * The leases whose renewals constrain the order: those granted once, with a known TTL. Empty unless
   * `renewalsHold` is true.
   */
  lives: ReadonlyMap<LeaseId, LeaseLife> = new Map();
  private expiries: EtcdOperation[] = [];
  private complete = false;

  constructor(renewalsHold: boolean) {
    this.renewalsHold = renewalsHold;
  }

  /**
   * The number of operations. After `finish` it includes each lease's possible expiry, modelled as a revoke
   * without a response.
   */
  get count(): number {
    return this.operations.length;
  }

  add(operation: EtcdOperation): void {
    const { input, outcome } = operation;
    const i = this.append(operation);
    if (outcome.status === 'fail') return;
    if (input.kind === 'lease_grant') {
      const expiry = expiryOf(operation, this.expiries.length);
      if (expiry !== null) this.expiries.push(expiry);
    }
    this.internKeys(input);
    if (outcome.status === 'unknown') this.addUnknown(i, input);
    else this.addCompleted(i, input, outcome.output);
  }

  /** Adds only a write's effect at its revision. The rest of its response is not checked. */
  addEffect(operation: EtcdOperation, output: EtcdResponse): void {
    const revision = revisionOf(output);
    if (revision === undefined) return;
    const input = takenBranch(operation.input, output);
    const i = this.append({ ...operation, input, outcome: { status: 'unknown' } });
    this.internKeys(input);
    this.columns.role[i] = Role.write;
    this.columns.revision[i] = revision;
    this.writes++;
    this.effects.add(i);
    if (revision > this.lastRevision) [this.lastRevision, this.lastSeenBy] = [revision, i];
  }

  /** Call after adding the last operation. */
  finish(watches: EtcdHistory['watches']): void {
    if (this.complete) return;
    this.complete = true;
    const { expiries } = this;
    this.expiries = [];
    if (this.renewalsHold && expiries.length > 0) this.lives = livesOf(this.operations);
    for (const expiry of expiries) this.add(this.postponeExpiry(expiry));
    this.past.sort(comparePastReads);
    for (const { responses } of watches) {
      for (const { response } of responses) {
        for (const { kv } of response.events ?? []) {
          this.table.intern(kv.key);
          if (kv.mod_revision > this.lastRevision)
            [this.lastRevision, this.lastSeenBy] = [kv.mod_revision, -1];
        }
      }
    }
  }

  at(i: number): EtcdOperation {
    return this.operations[i] as EtcdOperation;
  }

  private append(operation: EtcdOperation): number {
    const { role, revision, callNs, callSequence, returnNs, returnSequence } = this.columns;
    role.push(Role.none);
    revision.push(0);
    callNs.push(operation.callNs);
    callSequence.push(operation.callSequence);
    returnNs.push(operation.returnNs ?? Infinity);
    returnSequence.push(operation.returnSequence ?? Infinity);
    return this.operations.push(operation) - 1;
  }

  private postponeExpiry(expiry: EtcdOperation): EtcdOperation {
    const { input } = expiry;
    const life = input.kind === 'lease_revoke' ? this.lives.get(input.lease_revoke.ID) : undefined;
    let { callNs, callSequence } = expiry;
    for (const { operation, forNs } of life?.holds ?? [])
      if (operation.callNs + forNs > callNs) [callNs, callSequence] = [operation.callNs + forNs, 0];
    return { ...expiry, callNs, callSequence };
  }

  private internKeys(input: EtcdRequest): void {
    switch (input.kind) {
      case 'put':
        this.table.intern(input.put.key);
        if (input.put.lease !== undefined && input.put.lease !== noLease) this.leases.intern(input.put.lease);
        return;
      case 'range':
        if (isOneKey(input.range.range_end)) this.table.intern(input.range.key);
        return;
      case 'delete_range':
        if (isOneKey(input.delete_range.range_end)) this.table.intern(input.delete_range.key);
        return;
      case 'txn':
        for (const { key } of input.txn.compare) this.table.intern(key);
        for (const each of input.txn.success) this.internKeys(each);
        for (const each of input.txn.failure) this.internKeys(each);
        return;
      case 'lease_revoke':
        this.leases.intern(input.lease_revoke.ID);
        return;
      case 'lease_keep_alive':
        this.leases.intern(input.lease_keep_alive.ID);
        return;
      default:
    }
  }

  private addCompleted(i: number, input: EtcdRequest, output: EtcdResponse): void {
    const { kind } = input;
    if (kind === 'lease_grant') {
      const lease = grantedLease(this.at(i));
      if (lease !== null && output.kind !== 'error') {
        const revision = revisionOf(output);
        if (revision !== undefined) this.leases.granted(this.leases.intern(lease), revision);
      }
    }
    if (output.kind === 'error' || kind === 'compact' || kind === 'lease_keep_alive') {
      this.columns.role[i] = Role.unnumbered;
      this.unnumbered.push(i);
      // A compacted revision must have existed.
      const compacted = input.kind === 'compact' && output.kind === 'compact' ? input.compact.revision : 0;
      if (compacted > this.lastRevision) [this.lastRevision, this.lastSeenBy] = [compacted, i];
      return;
    }
    const revision = revisionOf(output);
    if (revision === undefined) {
      if (kind === 'lease_grant') {
        this.columns.role[i] = Role.unnumbered;
        this.unnumbered.push(i);
      } else this.lacksRevision = true;
      return;
    }
    this.columns.revision[i] = revision;
    if (revision > this.lastRevision) [this.lastRevision, this.lastSeenBy] = [revision, i];
    this.columns.role[i] = this.roleOf(input, output);
    if (this.columns.role[i] === Role.write) this.writes++;
    if (this.columns.role[i] === Role.revoke) this.open.push(i);
    addPastReads(i, input, output, this.past);
  }

  private roleOf(input: EtcdRequest, output: EtcdResponse): number {
    if (input.kind === 'lease_revoke') return Role.revoke;
    if (input.kind === 'lease_grant') return Role.grant;
    if (hasWritten(input, output)) return Role.write;
    return isLocalRead(input) ? Role.stale : Role.observe;
  }

  private addUnknown(i: number, input: EtcdRequest): void {
    if (!mayWrite(input)) {
      if (input.kind === 'compact' || input.kind === 'lease_grant') {
        this.columns.role[i] = Role.unnumbered;
        this.unnumbered.push(i);
      }
      return;
    }
    this.columns.role[i] = Role.open;
    this.open.push(i);
  }
}

/**
 * Models the expiry of the lease that `operation` grants as a revoke without a response, called at the
 * earliest time that the TTL can elapse. Returns null if the operation grants no known lease.
 */
function expiryOf(operation: EtcdOperation, number: number): EtcdOperation | null {
  const { input, outcome, callNs, callSequence } = operation;
  if (input.kind !== 'lease_grant' || outcome.status === 'fail') return null;
  const ID = grantedLease(operation);
  const ttl = grantedTtl(operation);
  if (ID === null || ttl === undefined) return null;
  return {
    id: -1 - number,
    process: -1,
    client: 'its time to live',
    input: { kind: 'lease_revoke', lease_revoke: { ID } },
    callNs: callNs + ttl * nsPerSecond,
    callSequence,
    returnNs: null,
    returnSequence: null,
    outcome: { status: 'unknown' },
  };
}

/** Reduces a txn to the branches that its response shows were taken. */
function takenBranch(input: EtcdRequest, output: EtcdResponse): EtcdRequest {
  if (input.kind !== 'txn' || output.kind !== 'txn') return input;
  const { succeeded, responses } = output.txn;
  const operations = succeeded ? input.txn.success : input.txn.failure;
  const success = operations.map((each, n): RequestOp => {
    const response = responses[n];
    return response === undefined ? each : (takenBranch(each, response) as RequestOp);
  });
  return { kind: 'txn', txn: { compare: [], success, failure: [] } };
}

/** An observation of the store at a specific revision, which may be older than the response. */
export interface PastRead {
  /** The index of the operation that made the read, or -1 if the read was derived from a watch. */
  readonly by: number;
  readonly revision: number;
  readonly request: RangeRequest;
  readonly response: RangeResult;
}

/** Sorts reads in replay order. */
export function comparePastReads(a: PastRead, b: PastRead): number {
  return a.revision - b.revision || a.by - b.by;
}

/** Collects a response's reads of specific revisions, including those in the branches that a txn took. */
function addPastReads(by: number, input: EtcdRequest, output: EtcdResponse, into: PastRead[]): void {
  if (input.kind === 'range') {
    const revision = input.range.revision ?? 0;
    if (revision > 0 && output.kind === 'range')
      into.push({ by, revision, request: input.range, response: output.range });
  } else if (input.kind === 'txn' && output.kind === 'txn') {
    const { succeeded, responses } = output.txn;
    const operations = succeeded ? input.txn.success : input.txn.failure;
    for (let n = 0; n < operations.length; n++) {
      const response = responses[n];
      if (response !== undefined) addPastReads(by, operations[n] as RequestOp, response, into);
    }
  }
}
