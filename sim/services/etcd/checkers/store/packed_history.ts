/**
 * A history as the store's check reads it: packed while it is recorded or read, one operation after the other. Each gets its role: it made
 * a revision, saw one, may have made one without anybody hearing of it, or has none at all (errors, compactions).
 */
import type { RangeRequest, RequestOp } from '../../../../../core/api/kv.ts';
import type { ByteString } from '../../../../../core/base/bytes.ts';
import {
  type EtcdHistory,
  isLocalRead,
  type EtcdOperation,
  type EtcdRequest,
  type EtcdResponse,
  grantedLease,
  isOneKey,
  type LeaseId,
  noLease,
  type RangeAnswer,
  revisionOf,
} from '../history/etcd_history.ts';
import { type Life, livesOf } from './lease_lives.ts';
import {
  addAnsweredPlainly,
  addUnansweredPlainly,
  Columns,
  expiryOf,
  hasWritten,
  mayWrite,
  Plain,
  plainOperation,
  revisionMax,
  Role,
} from './columns.ts';
import { KeyTable, LeaseTable } from './key_table.ts';

/**
 * A history in columns of numbers, filled one operation after the other, so that a million operations need neither a million
 * objects nor a look at them: plain ones, answered or not, keep only numbers and their value; the others keep their object.
 */
export class PackedHistory {
  readonly table = new KeyTable();
  readonly leases = new LeaseTable();
  readonly columns: Columns;
  /** Operations with roles `open` and `revoke`: they can have made a revision that nobody said they made. */
  readonly open: number[] = [];
  /** Operations with role `unnumbered`. */
  readonly unnumbered: number[] = [];
  /** Writes of which only the effect is known (`addEffect`). */
  readonly effects = new Set<number>();
  /** Reads of certain revisions, by those once the history is complete. */
  readonly past: PastRead[] = [];
  /** Number of operations of role `write`. */
  writes = 0;
  /** An operation whose answer lacks the revision that this check lives on; -1 if none. */
  withoutRevision = -1;
  lastRevision = 0;
  /** The operation that saw `lastRevision`; -1 for a watcher. */
  lastSeenBy = -1;
  /** Renewals are taken at their word: a lease does not run out for the time that one tells, and is gone if one says so. */
  readonly renewalsHold: boolean;
  /** The leases of which they are: those that were granted once, for a known time. */
  lives: ReadonlyMap<LeaseId, Life> = new Map();
  /** Operations that keep their object: all that are not plain. */
  private readonly kept = new Map<number, EtcdOperation>();
  private expiries: EtcdOperation[] = [];
  private complete = false;

  constructor(capacity = 1024, renewalsHold = false) {
    this.columns = new Columns(capacity);
    this.renewalsHold = renewalsHold;
  }

  /** Operations, and an open revoke behind them for each lease that may have run out. */
  get count(): number {
    return this.columns.count;
  }

  add(operation: EtcdOperation): void {
    const { input, outcome } = operation;
    const i = this.columns.add(operation);
    if (outcome.status === 'ok') {
      const role = addAnsweredPlainly(this.columns, this.table, i, input, outcome.output);
      if (role !== Role.none) return this.answeredPlainly(i, role);
    } else if (outcome.status === 'unknown' && addUnansweredPlainly(this.columns, this.table, i, input)) {
      if (this.columns.role[i] === Role.open) this.open.push(i);
      return;
    }
    this.kept.set(i, operation);
    if (outcome.status === 'fail') return;
    if (input.kind === 'lease_grant') {
      const expiry = expiryOf(operation, this.expiries.length);
      if (expiry !== null) this.expiries.push(expiry);
    }
    this.mention(i, input);
    if (outcome.status === 'unknown') this.unanswered(i, input);
    else this.answered(i, input, outcome.output);
  }

  /** Adds only what a write did at its revision: nobody is held to the rest of its answer. */
  addEffect(operation: EtcdOperation, output: EtcdResponse): void {
    const revision = revisionOf(output);
    if (revision === undefined || revision > revisionMax) return;
    const input = takenBranch(operation.input, output);
    const i = this.columns.add(operation);
    this.kept.set(i, { ...operation, input, outcome: { status: 'unknown' } });
    this.mention(i, input);
    this.columns.role[i] = Role.write;
    this.columns.revision[i] = revision;
    this.writes++;
    this.effects.add(i);
    if (revision > this.lastRevision) [this.lastRevision, this.lastSeenBy] = [revision, i];
  }

  /** To be called once behind the last operation. */
  finish(watches: EtcdHistory['watches']): void {
    if (this.complete) return;
    this.complete = true;
    const { expiries } = this;
    this.expiries = [];
    if (this.renewalsHold && expiries.length > 0) this.lives = livesOf([...this.kept.values()]);
    for (const expiry of expiries) this.add(this.putOff(expiry));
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

  /** The operation as it was added; a plain one is put together again. */
  at(i: number): EtcdOperation {
    return this.isPlain(i)
      ? plainOperation(this.columns, i, this.table.keys[this.columns.key[i] as number] as ByteString)
      : (this.kept.get(i) as EtcdOperation);
  }

  /** Those that are not plain, in order, with their positions. */
  keptOperations(): Iterable<readonly [number, EtcdOperation]> {
    return this.kept;
  }

  isPlain(i: number): boolean {
    return this.columns.plain[i] !== Plain.no;
  }

  private putOff(expiry: EtcdOperation): EtcdOperation {
    const { input } = expiry;
    const life = input.kind === 'lease_revoke' ? this.lives.get(input.lease_revoke.ID) : undefined;
    let { callNs, callSequence } = expiry;
    for (const { operation, forNs } of life?.holds ?? [])
      if (operation.callNs + forNs > callNs) [callNs, callSequence] = [operation.callNs + forNs, 0];
    return { ...expiry, callNs, callSequence };
  }

  /** The short way for what histories are full of. */
  private answeredPlainly(i: number, role: number): void {
    if (role === Role.write) this.writes++;
    const revision = this.columns.revision[i] as number;
    if (revision <= this.lastRevision) return;
    this.lastRevision = revision;
    this.lastSeenBy = i;
  }

  private mention(i: number, input: EtcdRequest): void {
    switch (input.kind) {
      case 'put':
        if (i >= 0) this.columns.key[i] = this.table.intern(input.put.key);
        else this.table.intern(input.put.key);
        if (input.put.lease !== undefined && input.put.lease !== noLease) this.leases.intern(input.put.lease);
        return;
      case 'range':
        if (isOneKey(input.range.range_end)) {
          const key = this.table.intern(input.range.key);
          if (i >= 0) this.columns.key[i] = key;
        }
        return;
      case 'delete_range':
        if (isOneKey(input.delete_range.range_end)) this.table.intern(input.delete_range.key);
        return;
      case 'txn':
        for (const { key } of input.txn.compare) this.table.intern(key);
        for (const each of input.txn.success) this.mention(-1, each);
        for (const each of input.txn.failure) this.mention(-1, each);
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

  private answered(i: number, input: EtcdRequest, output: EtcdResponse): void {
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
      // What was compacted had been there.
      const compacted = input.kind === 'compact' && output.kind === 'compact' ? input.compact.revision : 0;
      if (compacted > this.lastRevision) [this.lastRevision, this.lastSeenBy] = [compacted, i];
      return;
    }
    const revision = revisionOf(output);
    if (revision === undefined || revision > revisionMax) {
      if (kind === 'lease_grant' && revision === undefined) {
        this.columns.role[i] = Role.unnumbered;
        this.unnumbered.push(i);
      } else this.withoutRevision = i;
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

  private unanswered(i: number, input: EtcdRequest): void {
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

/** What a request did, with the branches that its answer says it took. */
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

/** Somebody told what the store held at a revision, which may be older than the answer that tells it. */
export interface PastRead {
  /** The operation that was answered; -1 for a watcher. */
  readonly by: number;
  readonly revision: number;
  readonly request: RangeRequest;
  readonly response: RangeAnswer;
}

/** In the order in which a replay comes by. */
export function comparePastReads(a: PastRead, b: PastRead): number {
  return a.revision - b.revision || a.by - b.by;
}

/** Adds the reads of certain revisions in an answer: the request itself, or those of the branches that a txn took. */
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
