/**
 * Barriers: `Barrier` blocks all clients until it is released, and `DoubleBarrier` synchronizes a fixed
 * group.
 */
import type { RequestOp, TxnResponse } from '../../api/kv.ts';
import { type ByteString, emptyByteString } from '../../base/bytes.ts';
import type { LeaseId } from '../../store/mvcc/revision.ts';
import type { EtcdClient, Task } from '../api.ts';
import { prefixRange } from '../keys.ts';
import { type RecipeResult, deadlineNs, done, failure, retryUntil, leftMs } from './attempt.ts';
import type { Session } from './session.ts';

/**
 * Blocks all waiting clients while it is held.
 *
 * Guaranteed: a `wait` that starts after `hold` has returned blocks until `release`, and then all waiters
 * proceed.
 *
 * Not guaranteed: release when the holder crashes. As in etcd's recipe, the barrier has no lease, so another
 * client must release it.
 */
export class Barrier {
  private readonly client: EtcdClient;
  private readonly key: ByteString;

  constructor(client: EtcdClient, key: ByteString) {
    this.client = client;
    this.key = key;
  }

  /**
   * Raises the barrier, so that `wait` blocks. The result's value is false if it was already held. If the
   * outcome is unknown, the request may still take effect later.
   */
  *hold(): Task<RecipeResult<boolean>> {
    const { client, key } = this;
    const held = yield* client.txn({
      compare: [{ target: 'CREATE', result: 'EQUAL', key, create_revision: 0 }],
      success: [{ kind: 'put', put: { key, value: emptyByteString } }],
      failure: [],
    });
    return held.status === 'ok' ? done(held.response.succeeded) : failure(held);
  }

  /** Releases the barrier, whichever client holds it. The result's value is false if it was not held. */
  *release(timeoutMs: number): Task<RecipeResult<boolean>> {
    const { client, key } = this;
    const untilNs = yield* deadlineNs(client, timeoutMs);
    const got = yield* retryUntil(client, untilNs, () => client.get(key));
    if (got.status !== 'ok') return failure(got);
    const [held] = got.response.kvs;
    if (held === undefined) return done(false);
    // Delete the key only if it is unchanged. Otherwise a delayed request could release a barrier that was
    // held again later.
    const { mod_revision } = held;
    const deleted = yield* retryUntil(client, untilNs, () =>
      client.txn({
        compare: [{ target: 'MOD', result: 'EQUAL', key, mod_revision }],
        success: [{ kind: 'delete_range', delete_range: { key } }],
        failure: [],
      }),
    );
    return deleted.status === 'ok' ? done(deleted.response.succeeded) : failure(deleted);
  }

  /** Waits until the barrier is released. Returns immediately if it is not held. */
  *wait(timeoutMs: number): Task<RecipeResult<null>> {
    const { client, key } = this;
    const untilNs = yield* deadlineNs(client, timeoutMs);
    for (;;) {
      const got = yield* retryUntil(client, untilNs, () => client.get(key));
      if (got.status !== 'ok') return failure(got);
      if (got.response.kvs.length === 0) return done(null);
      const start_revision = got.response.header.revision + 1;
      const watch = yield* client.watch({ key, start_revision, filters: ['NOPUT'] });
      const update = yield* watch.next(yield* leftMs(client, untilNs));
      yield* watch.cancel();
      // The watch saw the key's deletion, so the barrier was released. Proceed even if it is held again by
      // now.
      if (update?.kind === 'events') return done(null);
      if ((yield* leftMs(client, untilNs)) <= 0) return { status: 'timeout' };
    }
  }
}

/**
 * Makes a fixed number of participants start together and finish together.
 *
 * Guaranteed: `enter` succeeds only after `count` distinct participants have called it. `leave` succeeds only
 * after all of them have left or lost their sessions.
 *
 * Not guaranteed: that all participants who entered are still alive. A name can be used only once, because
 * the key that records that all have entered is never deleted.
 */
export class DoubleBarrier {
  private readonly session: Session;
  private readonly waiters: ByteString;
  private readonly readyKey: ByteString;
  private readonly ownKey: ByteString;
  private readonly count: number;

  /**
   * `participant` must stay the same across sessions. A participant that re-enters with a new session must
   * not count twice while its old lease is still alive in the cluster.
   */
  constructor(session: Session, name: ByteString, count: number, participant: ByteString) {
    this.session = session;
    this.waiters = `${name}/waiters/` as ByteString;
    this.readyKey = `${name}/ready` as ByteString;
    this.ownKey = `${this.waiters}${participant}` as ByteString;
    this.count = count;
  }

  /** Joins the group, and waits up to `timeoutMs` until all its participants have entered. */
  *enter(timeoutMs: number): Task<RecipeResult<null>> {
    const untilNs = yield* deadlineNs(this.session.client, timeoutMs);
    const register = yield* this.register(untilNs);
    if (register.status !== 'ok') return register;
    return yield* this.until(untilNs, true, ({ ready, waiting }) => ready || waiting >= this.count);
  }

  private *register(untilNs: number): Task<RecipeResult<null>> {
    const { client, lease } = this.session;
    const put = yield* retryUntil(client, untilNs, () => client.put(this.ownKey, emptyByteString, { lease }));
    return put.status === 'ok' ? done(null) : failure(put);
  }

  /** Leaves and waits for the others to leave. The participant must not enter again. */
  *leave(timeoutMs: number): Task<RecipeResult<null>> {
    const { client, lease } = this.session;
    const untilNs = yield* deadlineNs(client, timeoutMs);
    const key = this.ownKey;
    const left = yield* retryUntil(client, untilNs, () =>
      client.txn({
        compare: [{ target: 'LEASE', result: 'EQUAL', key, lease }],
        success: [{ kind: 'delete_range', delete_range: { key } }],
        failure: [],
      }),
    );
    if (left.status !== 'ok') return failure(left);
    return yield* this.until(untilNs, false, ({ waiting }) => waiting === 0);
  }

  /**
   * Waits until `enough` returns true for the barrier's state. If `isPresent`, also keeps this participant's
   * key registered meanwhile. Every participant rechecks on every change, because the last participant to
   * arrive may crash before it writes the ready key.
   */
  private *until(
    untilNs: number,
    isPresent: boolean,
    enough: (state: BarrierState) => boolean,
  ): Task<RecipeResult<null>> {
    const { client, lease } = this.session;
    for (;;) {
      const seen = yield* retryUntil(client, untilNs, () =>
        client.txn({ compare: [], success: this.stateQueries(), failure: [] }),
      );
      if (seen.status !== 'ok') return failure(seen);
      const state = stateOf(seen.response);
      if (enough(state)) return yield* this.markReady(state, untilNs);
      if (isPresent && state.ownLease !== lease) {
        // This participant's key is missing or has another lease, for example because a delayed request from
        // its earlier session overwrote it. Register again.
        const register = yield* this.register(untilNs);
        if (register.status !== 'ok') return register;
        continue;
      }
      const start_revision = seen.response.header.revision + 1;
      const watch = yield* client.watch({ ...prefixRange(this.waiters), start_revision });
      const update = yield* this.session.nextOf(watch, untilNs);
      yield* watch.cancel();
      if (update === 'timeout' || update === 'lost') return { status: update };
    }
  }

  private stateQueries(): RequestOp[] {
    return [
      { kind: 'range', range: { key: this.readyKey } },
      { kind: 'range', range: { ...prefixRange(this.waiters), count_only: true } },
      { kind: 'range', range: { key: this.ownKey } },
    ];
  }

  /**
   * Writes the ready key, which records that everyone has entered. A slow participant needs it, because
   * others may have left by the time it counts them.
   */
  private *markReady({ ready, waiting }: BarrierState, untilNs: number): Task<RecipeResult<null>> {
    const { client } = this.session;
    if (ready || waiting === 0) return done(null);
    const put = yield* retryUntil(client, untilNs, () => client.put(this.readyKey, emptyByteString));
    return put.status === 'ok' ? done(null) : failure(put);
  }
}

interface BarrierState {
  readonly ready: boolean;
  readonly waiting: number;
  /** The lease of this participant's key, or null if the key does not exist. */
  readonly ownLease: LeaseId | null;
}

function stateOf({ responses }: TxnResponse): BarrierState {
  const [ready, waiters, own] = responses;
  return {
    ready: ready?.kind === 'range' && ready.range.count > 0,
    waiting: waiters?.kind === 'range' ? waiters.range.count : 0,
    ownLease: (own?.kind === 'range' ? own.range.kvs[0]?.lease : undefined) ?? null,
  };
}
