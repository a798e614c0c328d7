/**
 * Distributed locks as in etcd's clientv3/concurrency, and fencing to use them safely.
 *
 * Each contender puts a key under the lock's prefix, attached to its session's lease. The key with the lowest
 * create revision holds the lock. Each waiter watches only its predecessor, so a release wakes one waiter:
 *
 *     key                create revision
 *     backup/694d71a0    12                 holds the lock; 12 is its fencing token
 *     backup/694d71b4    15                 waits until the key of 12 is deleted
 *     backup/694d71c9    16                 waits until the key of 15 is deleted
 *
 * If 15 gives up, 16 wakes, finds 12 ahead of it and waits for that. When no predecessor is left, the waiter
 * rechecks its own key. Its lease may have expired meanwhile, and another client may hold the lock (Jepsen's
 * report on etcd 3.4.3).
 *
 * A lock cannot stop a holder that was paused past its lease's expiry. The protected resource must reject
 * tokens below the highest that it has seen (`FencedRegister`), or be written in a txn that checks ownership
 * (`ownedBy`).
 */
import type { Compare } from '../../api/kv.ts';
import { type ByteString, emptyByteString } from '../../base/bytes.ts';
import type { EtcdClient, Task } from '../api.ts';
import { prefixRange } from '../keys.ts';
import { type RecipeResult, deadlineNs, done, failure, retryUntil } from './attempt.ts';
import type { Session } from './session.ts';

/** A key in the wait queue of a lock or election. */
export interface Ownership {
  /** The owner's key in the queue. */
  readonly key: ByteString;
  /**
   * The key's create revision, which is higher for every later owner. Pass it to external resources as a
   * fencing token, so that they can reject a stale owner.
   */
  readonly token: number;
}

/**
 * Returns a txn compare that holds only while the caller still owns the lock. A write to the same etcd
 * cluster that is guarded by it needs no other fencing.
 */
export function ownedBy({ key, token }: Ownership): Compare {
  return { target: 'CREATE', result: 'EQUAL', key, create_revision: token };
}

/**
 * The session's key in the wait queue under `prefix`. It is named after the lease, so a session has at most
 * one.
 */
function waitQueueKey({ lease }: Session, prefix: ByteString): ByteString {
  return `${prefix}${lease.toString(16)}` as ByteString;
}

interface WaitQueueEntry extends Ownership {
  readonly value: ByteString;
}

/** Joins the wait queue, or returns the session's existing place in it. */
export function* joinWaitQueue(
  session: Session,
  prefix: ByteString,
  value: ByteString,
  untilNs: number,
): Task<RecipeResult<WaitQueueEntry>> {
  const { client, lease } = session;
  const key = waitQueueKey(session, prefix);
  // Safe to retry after an unknown outcome: if the first attempt was applied, the second only reads.
  const joined = yield* retryUntil(client, untilNs, () =>
    client.txn({
      compare: [{ target: 'CREATE', result: 'EQUAL', key, create_revision: 0 }],
      success: [{ kind: 'put', put: { key, value, lease } }],
      failure: [{ kind: 'range', range: { key } }],
    }),
  );
  if (joined.status !== 'ok') return failure(joined);
  const { header, succeeded, responses } = joined.response;
  if (succeeded) return done({ key, token: header.revision, value });
  const [found] = responses;
  const kv = found?.kind === 'range' ? found.range.kvs[0] : undefined;
  if (kv === undefined) return { status: 'lost' };
  return done({ key, token: kv.create_revision, value: kv.value });
}

/**
 * How long a client that stops waiting for a lock keeps trying to delete its key from the wait queue. If it
 * fails, the key stays until the session ends.
 */
const withdrawTimeoutMs = 3000;

/**
 * Waits until the session's entry (`place`) is first in the wait queue. Leaves the queue on a timeout or an
 * error.
 */
export function* waitUntilFirst(
  session: Session,
  prefix: ByteString,
  place: WaitQueueEntry,
  untilNs: number,
): Task<RecipeResult<Ownership>> {
  const turn = yield* awaitTurn(session, prefix, place, untilNs);
  if (turn.status === 'ok') return done(place);
  if (turn.status !== 'lost') yield* leaveWaitQueue(session, place, withdrawTimeoutMs);
  return turn;
}

/** Waits until all earlier keys are gone, then verifies that the session's own key still exists. */
function* awaitTurn(
  session: Session,
  prefix: ByteString,
  place: Ownership,
  untilNs: number,
): Task<RecipeResult<null>> {
  const { client } = session;
  for (;;) {
    const before = yield* retryUntil(client, untilNs, () => client.range(nextBefore(prefix, place)));
    if (before.status !== 'ok') return failure(before);
    const [predecessor] = before.response.kvs;
    if (predecessor === undefined) break;
    const start_revision = before.response.header.revision + 1;
    const watch = yield* client.watch({ key: predecessor.key, start_revision, filters: ['NOPUT'] });
    const update = yield* session.nextOf(watch, untilNs);
    yield* watch.cancel();
    if (update === 'timeout' || update === 'lost') return { status: update };
  }
  if (client.bugs.has('lock-without-recheck')) return done(null);
  // Check that this session's own key still exists, because its lease may have expired during the wait.
  // Without this check two clients could hold the lock (Jepsen's etcd 3.4.3 report).
  const own = yield* retryUntil(client, untilNs, () => client.get(place.key));
  if (own.status !== 'ok') return failure(own);
  return own.response.kvs[0]?.create_revision === place.token ? done(null) : { status: 'lost' };
}

function nextBefore(prefix: ByteString, { token }: Ownership) {
  return {
    ...prefixRange(prefix),
    sort_order: 'DESCEND',
    sort_target: 'CREATE',
    limit: 1,
    max_create_revision: token - 1,
    keys_only: true,
  } as const;
}

/**
 * Deletes the session's key from the wait queue. The result's value is false if the key was already gone.
 * Safe to retry, because it never deletes a key that was created later.
 */
export function* leaveWaitQueue(
  session: Session,
  place: Ownership,
  timeoutMs: number,
): Task<RecipeResult<boolean>> {
  const { client } = session;
  const untilNs = yield* deadlineNs(client, timeoutMs);
  const left = yield* retryUntil(client, untilNs, () =>
    client.txn({
      compare: [ownedBy(place)],
      success: [{ kind: 'delete_range', delete_range: { key: place.key } }],
      failure: [],
    }),
  );
  return left.status === 'ok' ? done(left.response.succeeded) : failure(left);
}

/**
 * A FIFO lock that one session holds at a time.
 *
 * Guaranteed: successive holders have increasing tokens, and at most one session holds the lock at each store
 * revision.
 *
 * Not guaranteed:
 *
 * - That a holder notices losing the lock. One that is paused or partitioned for longer than its session's
 *   TTL may still act as the holder. Protect the resource with `FencedRegister` or a txn with `ownedBy`.
 * - That an attempt with an unknown outcome leaves no key in the wait queue. Close the session to remove it.
 */
export class Mutex {
  /** The session whose lease holds the lock. */
  readonly session: Session;
  private readonly prefix: ByteString;

  constructor(session: Session, name: ByteString) {
    this.session = session;
    this.prefix = `${name}/` as ByteString;
  }

  /** Waits for the lock. After `timeout` or `lost`, the lock is not held. */
  *lock(timeoutMs: number): Task<RecipeResult<Ownership>> {
    const { session, prefix } = this;
    const untilNs = yield* deadlineNs(session.client, timeoutMs);
    const joined = yield* joinWaitQueue(session, prefix, emptyByteString, untilNs);
    if (joined.status !== 'ok') return joined;
    return yield* waitUntilFirst(session, prefix, joined.value, untilNs);
  }

  /**
   * Takes the lock only if no other session holds it or waits for it. Otherwise returns `timeout` without
   * waiting.
   */
  *tryLock(): Task<RecipeResult<Ownership>> {
    return yield* this.lock(0);
  }

  /** Releases the lock. The result's value is false if the lock was already lost. */
  unlock(ownership: Ownership, timeoutMs: number): Task<RecipeResult<boolean>> {
    return leaveWaitQueue(this.session, ownership, timeoutMs);
  }
}

/** Tokens are zero-padded to fit any revision below 2^53, so that string order equals numeric order. */
const tokenDigits = 16;

/** The result of `FencedRegister.write`. */
export interface FencedWrite {
  /** False if the register has seen a higher token, which means that the writer has lost the lock. */
  readonly accepted: boolean;
  /** The store's revision after the request. */
  readonly revision: number;
}

/**
 * A register that remembers the highest fencing token that it was written with, and rejects lower ones. Any
 * resource protected by a lock must do the same. This one stores the token in etcd.
 *
 * Guaranteed: the tokens of accepted writes never decrease.
 *
 * Not guaranteed: exclusion between threads that share a token, or that a write with an unknown outcome is
 * applied before the same owner's next write.
 */
export class FencedRegister {
  private readonly client: EtcdClient;
  private readonly fenceKey: ByteString;
  private readonly valueKey: ByteString;

  constructor(client: EtcdClient, key: ByteString) {
    this.client = client;
    this.fenceKey = `${key}/fence` as ByteString;
    this.valueKey = `${key}/value` as ByteString;
  }

  /** Writes `value`, unless the register has already seen a token higher than `token`. */
  *write(token: number, value: ByteString): Task<RecipeResult<FencedWrite>> {
    const { fenceKey, valueKey } = this;
    const padded = String(token).padStart(tokenDigits, '0') as ByteString;
    const written = yield* this.client.txn({
      // A VALUE compare on a missing key is false, so the first write is accepted.
      compare: [{ target: 'VALUE', result: 'GREATER', key: fenceKey, value: padded }],
      success: [],
      failure: [
        { kind: 'put', put: { key: fenceKey, value: padded } },
        { kind: 'put', put: { key: valueKey, value } },
      ],
    });
    if (written.status !== 'ok') return failure(written);
    const { succeeded, header } = written.response;
    return done({ accepted: !succeeded, revision: header.revision });
  }

  /** Reads the register. The result's value is null if the register was never written. */
  *read(): Task<RecipeResult<ByteString | null>> {
    const got = yield* this.client.get(this.valueKey);
    return got.status === 'ok' ? done(got.response.kvs[0]?.value ?? null) : failure(got);
  }
}
