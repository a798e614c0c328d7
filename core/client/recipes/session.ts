/**
 * A session is a lease that is renewed in the background. Its keys exist while the client is alive. They are
 * deleted when renewals stop for longer than the TTL, whether because of a crash, a pause or a partition.
 */
import { errors } from '../../api/errors.ts';
import type { LeaseId } from '../../store/mvcc/revision.ts';
import type { EtcdClient, LeaseKeeper, Task, WatchUpdate, WatchHandle } from '../api.ts';
import { type RecipeResult, deadlineNs, done, failure, retryUntil, leftMs } from './attempt.ts';

/** How often a session checks that it is still alive while it waits on a watch. */
const livenessPollMs = 250;

/**
 * A lease that is renewed in the background. Locks and elections attach their keys to it.
 *
 * Not guaranteed: that the session is still alive when the client acts. `isAlive` uses the client's clock and
 * the last renewal, and the lease can expire right after the check. Work that must be exclusive needs fencing
 * (`FencedRegister` in lock.ts).
 */
export class Session {
  /** The client that renews the lease. */
  readonly client: EtcdClient;
  /** The session's lease. Keys that are attached to it are deleted when the session ends. */
  readonly lease: LeaseId;
  /** The granted TTL, which may be longer than the requested one. */
  readonly ttlSeconds: number;
  private readonly keeper: LeaseKeeper;

  constructor(client: EtcdClient, lease: LeaseId, ttlSeconds: number, keeper: LeaseKeeper) {
    this.client = client;
    this.lease = lease;
    this.ttlSeconds = ttlSeconds;
    this.keeper = keeper;
  }

  /** Whether the last successful renewal is still valid by the client's clock. */
  *isAlive(): Task<boolean> {
    const state = yield* this.keeper.state();
    return state.kind === 'kept' && (yield* this.client.now()) < state.untilNs;
  }

  /**
   * Returns the time at which the last successful renewal runs out on the client's clock, or 0 if the session
   * has ended.
   */
  *aliveUntilNs(): Task<number> {
    const state = yield* this.keeper.state();
    return state.kind === 'kept' ? state.untilNs : 0;
  }

  /** Revokes the lease, which deletes its keys. Succeeds if the lease is already gone. */
  *close(timeoutMs: number): Task<RecipeResult<null>> {
    yield* this.keeper.stop();
    const { client, lease } = this;
    const untilNs = yield* deadlineNs(client, timeoutMs);
    const revoked = yield* retryUntil(client, untilNs, () => client.leaseRevoke(lease));
    if (revoked.status === 'ok' || revoked.error?.message === errors.leaseNotFound.message) return done(null);
    return failure(revoked);
  }

  /** Stops renewing without revoking, like a crashed process. The keys stay until the lease expires. */
  *abandon(): Task {
    yield* this.keeper.stop();
  }

  /** Waits for the watch's next update, the deadline or the loss of the session, whichever comes first. */
  *nextOf(watch: WatchHandle, untilNs: number): Task<WatchUpdate | 'timeout' | 'lost'> {
    for (;;) {
      const ms = yield* leftMs(this.client, untilNs);
      if (ms <= 0) return 'timeout';
      const update = yield* watch.next(Math.min(ms, livenessPollMs));
      if (update !== null) return update;
      if (yield* this.isAlive()) continue;
      // A late renewal must not revive a session that was reported lost.
      yield* this.abandon();
      return 'lost';
    }
  }
}

/**
 * Grants a lease and starts renewing it. If a response is lost, the grant is retried, and the lease of the
 * earlier attempt expires unused.
 */
export function* openSession(
  client: EtcdClient,
  ttlSeconds: number,
  timeoutMs: number,
): Task<RecipeResult<Session>> {
  const untilNs = yield* deadlineNs(client, timeoutMs);
  const granted = yield* retryUntil(client, untilNs, () => client.leaseGrant(ttlSeconds));
  if (granted.status !== 'ok') return failure(granted);
  const { ID, TTL } = granted.response;
  return done(new Session(client, ID, TTL, yield* client.keepAlive(ID, TTL)));
}
