/**
 * Optimistic multi-key transactions (clientv3/concurrency: STM). Reads are recorded with their mod revisions
 * and writes are buffered. At commit, one txn validates the reads and applies the writes:
 *
 *     t1    reads a (mod revision 5) and b (mod revision 7) at revision 9; buffers writes to both
 *     t2    writes b at revision 10
 *     t1    commit checks a = 5 and b = 7 and fails: nothing is written, and t1 reruns with the new b
 */
import type { Compare, RequestOp } from '../../api/kv.ts';
import { type ByteString, compareStrings } from '../../base/bytes.ts';
import type { LeaseId } from '../../store/mvcc/revision.ts';
import type { EtcdClient, Task } from '../api.ts';
import {
  type RecipeResult,
  deadlineNs,
  done,
  type RecipeFailure,
  failure,
  retryUntil,
  leftMs,
} from './attempt.ts';

/**
 * The isolation level, which determines what a commit validates.
 *
 * - `serializable-snapshot`: all reads are at one revision. No key that was read or written has changed
 *   since.
 * - `serializable`: all reads are at one revision. No key that was read has changed since.
 * - `repeatable-reads`: each key is read once, at the then current revision. No key that was read has changed
 *   since.
 * - `read-committed`: nothing is validated.
 */
export type Isolation = 'serializable-snapshot' | 'serializable' | 'repeatable-reads' | 'read-committed';

/**
 * The operations available to a transaction body. The body reruns after a conflict, so it must have no other
 * side effects.
 */
export interface StmTransaction {
  /** Returns null if the key does not exist. Sees the transaction's own writes. */
  get(key: ByteString): Task<ByteString | null>;
  /** Buffers a write until the commit. */
  put(key: ByteString, value: ByteString, lease?: LeaseId): void;
  /** Buffers a delete until the commit. */
  delete(key: ByteString): void;
}

/** The result of a successful `transact`. */
export interface StmCommit<Value> {
  /** The value that the body returned. */
  readonly value: Value;
  /**
   * The revision of the writes. For a read-only transaction, the revision at which it read or was validated.
   */
  readonly revision: number;
  /** The keys that the last attempt read, with the mod revisions that it saw. */
  readonly reads: readonly { readonly key: ByteString; readonly modRevision: number }[];
  /** The keys that the transaction put or deleted. */
  readonly writes: readonly ByteString[];
  /** The number of attempts that were retried because of a conflict. */
  readonly conflicts: number;
}

/** The body of a transaction. `transact` runs it again after each conflict. */
export type TransactionBody<Value> = (transaction: StmTransaction) => Task<Value>;

/** Thrown to abort the body when a read fails. */
class ReadFailed extends Error {
  override readonly name = 'ReadFailed';
  readonly failure: RecipeFailure;
  /** Whether to rerun the transaction, because its snapshot revision may have been compacted. */
  readonly retryable: boolean;

  constructor(cause: RecipeFailure, retryable: boolean) {
    super(cause.status);
    this.failure = cause;
    this.retryable = retryable;
  }
}

const conflictPauseMs = 20;

/**
 * Reruns the body until its transaction commits or the timeout passes.
 *
 * Guaranteed: committed transactions are serializable, except with `read-committed`, which can lose updates.
 *
 * Not guaranteed:
 *
 * - A definite result. A commit with an unknown outcome is not retried, because it may have been applied.
 * - Fairness under contention. One of the conflicting transactions commits, but this one can starve.
 */
export function* transact<Value>(
  client: EtcdClient,
  isolation: Isolation,
  body: TransactionBody<Value>,
  timeoutMs: number,
): Task<RecipeResult<StmCommit<Value>>> {
  const untilNs = yield* deadlineNs(client, timeoutMs);
  for (let conflicts = 0; ; conflicts++) {
    const draft = new Draft(client, isolation, untilNs);
    try {
      const value = yield* body(draft);
      const committed = yield* draft.commit();
      if (committed.status !== 'ok') return committed;
      const revision = committed.value;
      if (revision !== null)
        return done({ value, revision, conflicts, reads: draft.reads(), writes: draft.written() });
    } catch (error) {
      if (!(error instanceof ReadFailed)) throw error;
      if (!error.retryable) return error.failure;
    }
    if ((yield* leftMs(client, untilNs)) <= 0) return { status: 'timeout' };
    yield* client.sleep(client.random.below(conflictPauseMs * (conflicts + 1)));
  }
}

interface Read {
  readonly value: ByteString | null;
  /** 0 if the key did not exist. */
  readonly modRevision: number;
}

interface Write {
  /** Null deletes the key. */
  readonly value: ByteString | null;
  readonly lease: LeaseId | undefined;
}

/** One attempt of a transaction, with its read and write sets. */
class Draft implements StmTransaction {
  private readonly client: EtcdClient;
  private readonly isolation: Isolation;
  private readonly untilNs: number;
  private readonly readSet = new Map<ByteString, Read>();
  private readonly writeSet = new Map<ByteString, Write>();
  /** Revision of the first read; 0 before it. */
  private firstRevision = 0;

  constructor(client: EtcdClient, isolation: Isolation, untilNs: number) {
    this.client = client;
    this.isolation = isolation;
    this.untilNs = untilNs;
  }

  *get(key: ByteString): Task<ByteString | null> {
    const write = this.writeSet.get(key);
    if (write !== undefined) return write.value;
    const known = this.readSet.get(key);
    if (known !== undefined && this.isolation !== 'read-committed') return known.value;
    const revision = this.readsOneRevision ? this.firstRevision : 0;
    const got = yield* retryUntil(this.client, this.untilNs, () => this.client.get(key, { revision }));
    if (got.status !== 'ok') throw new ReadFailed(failure(got), got.error !== null && revision > 0);
    const { kvs, header } = got.response;
    if (this.firstRevision === 0) this.firstRevision = header.revision;
    const [kv] = kvs;
    const read = { value: kv?.value ?? null, modRevision: kv?.mod_revision ?? 0 };
    this.readSet.set(key, read);
    return read.value;
  }

  put(key: ByteString, value: ByteString, lease?: LeaseId): void {
    this.writeSet.set(key, { value, lease });
  }

  delete(key: ByteString): void {
    this.writeSet.set(key, { value: null, lease: undefined });
  }

  reads(): StmCommit<null>['reads'] {
    return [...this.readSet].map(([key, { modRevision }]) => ({ key, modRevision }));
  }

  written(): readonly ByteString[] {
    return [...this.writeSet.keys()];
  }

  /**
   * Validates the reads and applies the buffered writes. The result's value is the commit revision, or null
   * on a conflict.
   */
  *commit(): Task<RecipeResult<number | null>> {
    const compare = this.compares();
    const success = this.operations();
    // A transaction without writes needs no txn if all its reads were at one revision, or if there is nothing
    // to validate.
    if (success.length === 0 && (this.readsOneRevision || compare.length === 0))
      return done(this.firstRevision);
    const { client } = this;
    // Add a read to the failure branch, which makes the txn linearizable. A member would serve a txn with
    // only compares from its local state, which may be stale.
    const failing = [...this.readSet.keys()]
      .slice(0, 1)
      .map((key): RequestOp => ({ kind: 'range', range: { key } }));
    const send = () => client.txn({ compare, success, failure: failing });
    const committed = success.length === 0 ? yield* retryUntil(client, this.untilNs, send) : yield* send();
    if (committed.status !== 'ok') return failure(committed);
    return done(committed.response.succeeded ? committed.response.header.revision : null);
  }

  private get readsOneRevision(): boolean {
    return this.isolation === 'serializable-snapshot' || this.isolation === 'serializable';
  }

  private compares(): Compare[] {
    if (this.isolation === 'read-committed') return [];
    const compare: Compare[] = [];
    for (const [key, { modRevision }] of inOrder(this.readSet)) {
      compare.push({ target: 'MOD', result: 'EQUAL', key, mod_revision: modRevision });
    }
    if (this.isolation !== 'serializable-snapshot' || this.firstRevision === 0) return compare;
    for (const [key] of inOrder(this.writeSet)) {
      if (this.readSet.has(key)) continue;
      compare.push({ target: 'MOD', result: 'LESS', key, mod_revision: this.firstRevision + 1 });
    }
    return compare;
  }

  private operations(): RequestOp[] {
    return inOrder(this.writeSet).map(([key, { value, lease }]): RequestOp => {
      if (value === null) return { kind: 'delete_range', delete_range: { key } };
      return { kind: 'put', put: lease === undefined ? { key, value } : { key, value, lease } };
    });
  }
}

function inOrder<Value>(set: ReadonlyMap<ByteString, Value>): (readonly [ByteString, Value])[] {
  return [...set].sort(([a], [b]) => compareStrings(a, b));
}
