/**
 * Leader election. Candidates join a queue, as for a lock (lock.ts), and the first candidate is the leader.
 * The leader publishes ("proclaims") a value by writing it to its key. Observers see successive leaders in
 * the order of their fencing tokens.
 */
import type { ByteString } from '../../base/bytes.ts';
import type { KeyValue } from '../../store/mvcc/revision.ts';
import type { EtcdClient, Task, WatchHandle } from '../api.ts';
import { prefixRange } from '../keys.ts';
import {
  type RecipeResult,
  deadlineNs,
  done,
  failure,
  retryUntil,
  leftMs,
  refusedPauseMs,
} from './attempt.ts';
import { joinWaitQueue, leaveWaitQueue, ownedBy, type Ownership, waitUntilFirst } from './lock.ts';
import type { Session } from './session.ts';

/**
 * Elects one leader at a time. The leader can publish a value with `proclaim`.
 *
 * Guaranteed: successive leaders have increasing fencing tokens. There is at most one leader at each store
 * revision. A replaced leader cannot proclaim.
 *
 * Not guaranteed: that a replaced leader notices immediately (see `Mutex`). It must use its token to fence
 * writes to external resources.
 */
export class Election {
  /** The session whose lease holds the candidacy. */
  readonly session: Session;
  private readonly prefix: ByteString;

  constructor(session: Session, name: ByteString) {
    this.session = session;
    this.prefix = `${name}/` as ByteString;
  }

  /** Waits until this session is elected, with `value` as its proclaimed value. */
  *campaign(value: ByteString, timeoutMs: number): Task<RecipeResult<Ownership>> {
    const { session, prefix } = this;
    const untilNs = yield* deadlineNs(session.client, timeoutMs);
    const joined = yield* joinWaitQueue(session, prefix, value, untilNs);
    if (joined.status !== 'ok') return joined;
    const place = joined.value;
    if (place.value !== value) {
      const changed = yield* this.proclaim(place, value);
      if (changed.status !== 'ok') return changed;
    }
    return yield* waitUntilFirst(session, prefix, place, untilNs);
  }

  /**
   * Changes the proclaimed value and returns the write's revision. Returns `lost` if this session is no
   * longer the leader.
   */
  *proclaim(leadership: Ownership, value: ByteString): Task<RecipeResult<number>> {
    const { client, lease } = this.session;
    const put = yield* client.txn({
      compare: [ownedBy(leadership)],
      success: [{ kind: 'put', put: { key: leadership.key, value, lease } }],
      failure: [],
    });
    if (put.status !== 'ok') return failure(put);
    return put.response.succeeded ? done(put.response.header.revision) : { status: 'lost' };
  }

  /** Gives up leadership. The result's value is false if leadership was already lost. */
  resign(leadership: Ownership, timeoutMs: number): Task<RecipeResult<boolean>> {
    return leaveWaitQueue(this.session, leadership, timeoutMs);
  }
}

/** The current leader of an election. */
export interface Leader {
  /** The leader's fencing token. Every later leader has a higher one. */
  readonly token: number;
  /** The value that the leader last proclaimed. */
  readonly value: ByteString;
  /** Revision of the leader's last proclamation. */
  readonly modRevision: number;
}

function leaderOf({ create_revision, mod_revision, value }: KeyValue): Leader {
  return { token: create_revision, value, modRevision: mod_revision };
}

/**
 * Observes the leader without campaigning.
 *
 * Guaranteed: leaders appear in token order, each leader's proclamations appear in order, and the latest
 * eventually appears.
 *
 * Not guaranteed: that every leader appears, or that the observed leader is still the leader.
 */
export class LeaderObserver {
  private readonly client: EtcdClient;
  private readonly prefix: ByteString;
  private leader: Leader | null = null;
  private watch: WatchHandle | null = null;

  constructor(client: EtcdClient, name: ByteString) {
    this.client = client;
    this.prefix = `${name}/` as ByteString;
  }

  /** Returns the leader once it changes or proclaims a new value, or null on timeout. */
  *next(timeoutMs: number): Task<Leader | null> {
    const untilNs = yield* deadlineNs(this.client, timeoutMs);
    for (;;) {
      const seen =
        this.watch === null ? yield* this.readLeader(untilNs) : yield* this.awaitChange(this.watch, untilNs);
      if (seen !== null) return seen;
      if ((yield* leftMs(this.client, untilNs)) <= 0) return null;
    }
  }

  /**
   * Reads the current leader and starts a watch from the next revision. Returns null if the read fails, there
   * is no leader, or nothing has changed since `next` last returned.
   */
  private *readLeader(untilNs: number): Task<Leader | null> {
    const { client, prefix } = this;
    // A linearizable read, so that the result is not older than earlier watch events.
    const first = yield* retryUntil(client, untilNs, () =>
      client.range({ ...prefixRange(prefix), sort_order: 'ASCEND', sort_target: 'CREATE', limit: 1 }),
    );
    if (first.status !== 'ok') {
      yield* client.sleep(Math.min(refusedPauseMs, yield* leftMs(client, untilNs)));
      return null;
    }
    const [kv] = first.response.kvs;
    const start_revision = first.response.header.revision + 1;
    const scope = kv === undefined ? prefixRange(prefix) : { key: kv.key };
    this.watch = yield* client.watch({ ...scope, start_revision });
    if (kv === undefined || kv.mod_revision === this.leader?.modRevision) return null;
    this.leader = leaderOf(kv);
    return this.leader;
  }

  private *awaitChange(watch: WatchHandle, untilNs: number): Task<Leader | null> {
    const update = yield* watch.next(yield* leftMs(this.client, untilNs));
    if (update === null || update.kind === 'progress' || update.kind === 'created') return null;
    const [event] = update.kind === 'events' ? update.events.slice(-1) : [];
    if (event?.type === 'PUT' && event.kv.create_revision === this.leader?.token) {
      this.leader = leaderOf(event.kv);
      return this.leader;
    }
    // The leader is gone, a first candidate appeared, or the watch ended. Read the leader again.
    yield* watch.cancel();
    this.watch = null;
    return null;
  }
}
