/**
 * Results, deadlines and retries for the recipes, which are the coordination tools built on the client:
 * locks, elections, queues and so on.
 */
import { errors, grpcCodes } from '../../api/errors.ts';
import { nsPerMs } from '../../limits.ts';
import { type EtcdClient, nanoseconds, type Outcome, type Task } from '../api.ts';

/** The result of a recipe operation. */
export type RecipeResult<Value> = { readonly status: 'ok'; readonly value: Value } | RecipeFailure;

/** The reason why a recipe operation did not succeed. */
export type RecipeFailure =
  /** The deadline passed. */
  | { readonly status: 'timeout' }
  /**
   * The session's lease has ended, or the session no longer owns the lock or leadership. Another client may
   * own it now.
   */
  | { readonly status: 'lost' }
  /** `fail`: definitely nothing changed. `unknown`: the change may have been applied, or may still be. */
  | { readonly status: 'fail' | 'unknown'; readonly message: string };

export function done<Value>(value: Value): RecipeResult<Value> {
  return { status: 'ok', value };
}

/** Base delay before retrying a transient failure. Up to the same amount is added as jitter. */
const retryPauseMs = 50;
/**
 * How long a recipe that tracks changes (`Follower`, `LeaderObserver`) waits before it retries after a
 * permanent error, such as permission denied.
 */
export const refusedPauseMs = 500;

/** The deadline `timeoutMs` from now, in nanoseconds on the client's clock. */
export function* deadlineNs(client: EtcdClient, timeoutMs: number): Task<number> {
  return (yield* client.now()) + nanoseconds(timeoutMs);
}

/** Milliseconds until the deadline, or 0 if it has passed. */
export function* leftMs(client: EtcdClient, untilNs: number): Task<number> {
  return Math.max(0, (untilNs - (yield* client.now())) / nsPerMs);
}

/**
 * Retries a request until it succeeds, fails permanently or the deadline passes. The last attempt may overrun
 * the deadline by its own timeout. If no attempt succeeds and any had an unknown outcome, the result is
 * `unknown`.
 *
 * Use it only for reads and idempotent writes. An earlier attempt may be applied long after a later one.
 */
export function* retryUntil<Response>(
  client: EtcdClient,
  untilNs: number,
  request: () => Task<Outcome<Response>>,
): Task<Outcome<Response>> {
  let open = false;
  for (;;) {
    const outcome = yield* request();
    if (outcome.status === 'ok') return outcome;
    open ||= outcome.status === 'unknown';
    const known: Outcome<Response> = open ? { ...outcome, status: 'unknown' } : outcome;
    if (isFinal(outcome)) return known;
    if ((yield* leftMs(client, untilNs)) <= 0) return known;
    yield* client.sleep(retryPauseMs + client.random.below(retryPauseMs));
  }
}

const transientCodes: readonly number[] = [
  grpcCodes.UNAVAILABLE,
  grpcCodes.RESOURCE_EXHAUSTED,
  grpcCodes.UNKNOWN,
];

/** Whether the error is permanent. */
function isFinal({ error }: Exclude<Outcome<never>, { readonly status: 'ok' }>): boolean {
  // `notCapable` is transient: a new cluster has not decided its version yet.
  if (error === null || error.message === errors.notCapable.message) return false;
  return !transientCodes.includes(error.code);
}

/** Converts a failed outcome to a recipe failure. "Lease not found" means that the session is lost. */
export function failure(outcome: Exclude<Outcome<never>, { readonly status: 'ok' }>): RecipeFailure {
  const { status, message, error } = outcome;
  return error?.message === errors.leaseNotFound.message ? { status: 'lost' } : { status, message };
}
