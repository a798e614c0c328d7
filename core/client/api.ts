/**
 * The client API for scripts. A script is a generator that yields effects and is resumed with their results.
 *
 *     const put = yield* client.put(bytes('a'), bytes('1'));
 *     if (put.status === 'unknown') ...      // indeterminate: the write may have been applied
 *
 * A `ClientEffect` is plain data. The script's driver passes it to a `Client` (client.ts) and resumes the
 * script with the result. The driver is the simulator's scheduler, or `detcd etcd ctl` with real connections,
 * so the same script runs in both.
 */
import type { AuthenticateResponse } from '../api/auth.ts';
import type { ErrorResponse } from '../api/errors.ts';
import type {
  CompactionResponse,
  DeleteRangeResponse,
  PutRequest,
  PutResponse,
  RangeRequest,
  RangeResponse,
  TxnRequest,
  TxnResponse,
} from '../api/kv.ts';
import type {
  LeaseGrantResponse,
  LeaseKeepAliveResponse,
  LeaseRevokeResponse,
  LeaseTimeToLiveResponse,
} from '../api/lease.ts';
import type { DefragmentResponse } from '../api/maintenance.ts';
import type {
  ClientRequest,
  RequestBodies,
  RequestKind,
  ResponseBodies,
  SuccessResponse,
  Tagged,
} from '../api/rpcs.ts';
import type { ByteString } from '../base/bytes.ts';
import type { NodeId } from '../base/ids.ts';
import { type BugSwitches, noBugs } from '../bugs.ts';
import { nsPerMs } from '../limits.ts';
import type { Random } from '../ports.ts';
import type { LeaseId } from '../store/mvcc/revision.ts';
import type { WatchEvent, WatchCreateRequest } from '../store/watch/messages.ts';

/**
 * An etcd client for generator-based scripts and for recipes such as locks and elections. Keys and values are
 * byte strings: see `keys.ts`.
 */
export interface EtcdClient {
  /** This client's random source, for scripts' choices and backoff. */
  readonly random: Random;
  /**
   * The injected bugs that are enabled. The recipes (locks, elections and so on) check them.
   * @internal
   */
  readonly bugs: BugSwitches;

  /**
   * Sends any API request. As in clientv3, a put, a delete or a txn is not retried after an error. A read
   * or a lease request is retried if the member responds that it is unavailable.
   */
  call(request: ClientRequest, options?: CallOptions): Task<Outcome>;

  /** Reads one key, or a range if `range_end` is set. */
  get(key: ByteString, options?: GetOptions): Task<Outcome<RangeResponse>>;
  /** Sends a RangeRequest. `get` is the shorthand. */
  range(request: RangeRequest, options?: CallOptions): Task<Outcome<RangeResponse>>;
  /** Writes one key. */
  put(key: ByteString, value: ByteString, options?: PutOptions): Task<Outcome<PutResponse>>;
  /** Deletes one key, or a range if the options have `range_end`. */
  delete(key: ByteString, options?: DeleteOptions): Task<Outcome<DeleteRangeResponse>>;
  /** Runs an atomic compare-then-act transaction. */
  txn(request: TxnRequest, options?: CallOptions): Task<Outcome<TxnResponse>>;
  /**
   * Discards the history before `revision`. With `physical`, the member responds only after it has deleted
   * that history from its database.
   */
  compact(revision: number, physical?: boolean): Task<Outcome<CompactionResponse>>;

  /**
   * Makes the member at `endpoint` release its database's free space. The member serves no requests while it
   * does so. The stored data does not change.
   */
  defragment(endpoint: number, options?: Omit<CallOptions, 'endpoint'>): Task<Outcome<DefragmentResponse>>;

  /** Grants a lease. If `id` is absent or 0, the member chooses one. */
  leaseGrant(ttlSeconds: number, id?: LeaseId): Task<Outcome<LeaseGrantResponse>>;
  /** Ends a lease and deletes its keys. */
  leaseRevoke(id: LeaseId): Task<Outcome<LeaseRevokeResponse>>;
  /** Renews a lease once. Use `keepAlive` to renew it continuously. */
  leaseKeepAlive(id: LeaseId): Task<Outcome<LeaseKeepAliveResponse>>;
  /** Reads a lease's remaining TTL. With `withKeys`, the response also lists the lease's keys. */
  leaseTimeToLive(id: LeaseId, withKeys?: boolean): Task<Outcome<LeaseTimeToLiveResponse>>;
  /**
   * Starts renewing the lease in the background. `ttlSeconds` is the TTL from the grant response. As in
   * clientv3, all renewals share one stream, which stays on its member until that member or its connection
   * ends it.
   */
  keepAlive(id: LeaseId, ttlSeconds: number): Task<LeaseKeeper>;

  /**
   * Starts a watch. It resumes automatically after a connection failure. With `requireLeader`, a member that
   * has no leader ends it with the update `canceled`.
   */
  watch(options: WatchOptions): Task<WatchHandle>;

  /**
   * Authenticates. Later calls carry the token, and the client gets a new one automatically if a member
   * rejects it.
   */
  authenticate(name: ByteString, password: ByteString): Task<Outcome<AuthenticateResponse>>;
  /** Discards the credentials of `authenticate`, so that later requests are anonymous. */
  signOut(): Task;

  /**
   * Replaces the members over which the client spreads its requests in turn (default: all). One member pins
   * the client to it. Open watches and renewals move only when their stream breaks.
   */
  setEndpoints(endpoints: readonly number[]): Task;

  /** Waits for `ms` milliseconds. */
  sleep(ms: number): Task;
  /** The client's own clock, integer nanoseconds since an arbitrary origin. */
  now(): Task<number>;
}

/** The options that every request accepts. */
export interface CallOptions {
  /**
   * Sends the request once to this member, on a connection of its own, and fails if that is refused. By
   * default it goes to the next of the client's endpoints whose connection is ready.
   */
  readonly endpoint?: number;
  /** Timeout for the whole call, including retries. Defaults to the client's timeout. */
  readonly timeoutMs?: number;
}

/**
 * Options of `get`: the other fields of a RangeRequest. Reads are linearizable by default. With
 * `serializable`, one member serves the read from its local state, which may be stale.
 */
export type GetOptions = Omit<RangeRequest, 'key'> & CallOptions;
/** Options of `put`: the other fields of a PutRequest, such as `lease`. */
export type PutOptions = Omit<PutRequest, 'key' | 'value'> & CallOptions;

/** Options of `delete`. */
export interface DeleteOptions extends CallOptions {
  /** Absent or empty: this key alone. "\0": every key >= `key`. Otherwise keys in [key, range_end). */
  readonly range_end?: ByteString;
  /** Whether the response includes the deleted pairs (default false). */
  readonly prev_kv?: boolean;
}

/**
 * The outcome of a request.
 *
 * - `fail`: the request definitely did not change the store and never will.
 * - `unknown`: the request may have been applied, or may still be applied later.
 */
export type Outcome<Response = SuccessResponse> =
  | { readonly status: 'ok'; readonly response: Response }
  /** `error` is the member's error response, or null if there was no response. */
  | { readonly status: 'fail'; readonly message: string; readonly error: ErrorResponse | null }
  | { readonly status: 'unknown'; readonly message: string; readonly error: ErrorResponse | null };

/**
 * Options of `watch`. With `fragment`, the server may split a large response, and the client reassembles it.
 */
export interface WatchOptions extends Omit<WatchCreateRequest, 'watch_id'> {
  /** If true, the script gets one `created` update when the watch is first established. */
  readonly created_notify?: boolean;
}

/** A watch. If its stream breaks, it resumes on the next member without missing or duplicating events. */
export interface WatchHandle {
  /** Returns the next update, or null on timeout. Updates are buffered until they are read. */
  next(timeoutMs: number): Task<WatchUpdate | null>;
  /**
   * Requests a `progress` update, which confirms that all events up to its revision were delivered. The
   * member may ignore the request.
   */
  progress(): Task;
  /** Ends the watch. */
  cancel(): Task;
}

/** One update from a watch. `compacted` and `canceled` are final: `next` keeps returning them. */
export type WatchUpdate =
  /** Events in order. A revision is never split across updates. */
  | { readonly kind: 'events'; readonly revision: number; readonly events: readonly WatchEvent[] }
  /**
   * All events up to this revision were delivered. Sent only with `progress_notify` or after `progress()`.
   */
  | { readonly kind: 'progress'; readonly revision: number }
  /**
   * The watch is established. Without a start revision, events begin after `revision`. Sent only with
   * `created_notify`.
   */
  | { readonly kind: 'created'; readonly revision: number }
  /**
   * The watch has ended, because a compaction discarded events that it had not delivered yet. A new watch can
   * start at `compactRevision`, but it misses the discarded events.
   */
  | { readonly kind: 'compacted'; readonly compactRevision: number }
  /** The script or the member has ended the watch, for example with "etcdserver: no leader". */
  | { readonly kind: 'canceled'; readonly reason: string };

/** Renews a lease in the background, a third of its TTL after each response, rounded up to 500 ms. */
export interface LeaseKeeper {
  /** The lease that is being renewed. */
  readonly lease: LeaseId;
  /** Returns the current state. */
  state(): Task<KeeperState>;
  /**
   * Waits until the lease is lost or `stop` is called, and returns the final state. Returns null on timeout.
   */
  lost(timeoutMs: number): Task<KeeperState | null>;
  /** Stops renewing. The lease then expires after its TTL, unless it is revoked first. */
  stop(): Task;
}

/** The state of a lease that a `LeaseKeeper` renews. */
export type KeeperState =
  /**
   * The lease is being renewed. It cannot expire before `untilNs` on the client's clock, barring clock drift.
   * Until the first renewal succeeds, `untilNs` is the time at which renewing began.
   */
  | { readonly kind: 'kept'; readonly untilNs: number }
  /**
   * The lease is lost. The reason is `expired` if a member reported that the lease does not exist, or
   * `silent` if no renewal succeeded for a whole TTL. As in clientv3, that is noticed up to a second late,
   * when the lease may be gone already, so rely on it only until `untilNs`.
   */
  | { readonly kind: 'lost'; readonly reason: 'expired' | 'silent' }
  | { readonly kind: 'stopped' };

/**
 * An operation that a script yields, as plain data. The driver (the simulator's scheduler, or a real client's
 * event loop) performs it and resumes the script with the result documented on each variant.
 */
export type ClientEffect =
  /** Result: Outcome<SuccessResponse>. */
  | { readonly kind: 'request'; readonly request: ClientRequest; readonly options: CallOptions }
  /** Result: undefined, after the delay. */
  | { readonly kind: 'sleep'; readonly ns: number }
  /** Result: the client's clock in nanoseconds, immediately. */
  | { readonly kind: 'now' }
  /** Result: Outcome<AuthenticateResponse>. */
  | { readonly kind: 'signIn'; readonly name: ByteString; readonly password: ByteString }
  /** Result: undefined, immediately. */
  | { readonly kind: 'signOut' }
  /** Result: undefined, immediately. */
  | { readonly kind: 'setEndpoints'; readonly endpoints: readonly NodeId[] }
  /** Result: WatchId, immediately. */
  | { readonly kind: 'watch'; readonly options: WatchOptions }
  /** Result: WatchUpdate, or null on timeout. */
  | { readonly kind: 'watchNext'; readonly watch: WatchId; readonly timeoutNs: number }
  /** Result: undefined, immediately. */
  | { readonly kind: 'watchProgress'; readonly watch: WatchId }
  | { readonly kind: 'watchCancel'; readonly watch: WatchId }
  /** Result: KeeperId, immediately. */
  | { readonly kind: 'keep'; readonly lease: LeaseId; readonly ttlSeconds: number }
  /** Result: KeeperState, immediately. */
  | { readonly kind: 'keeperState'; readonly keeper: KeeperId }
  /** Result: KeeperState once the lease is lost or its renewal is stopped, or null on timeout. */
  | { readonly kind: 'keeperLost'; readonly keeper: KeeperId; readonly timeoutNs: number }
  /** Result: undefined, immediately. */
  | { readonly kind: 'keeperStop'; readonly keeper: KeeperId };

/** Identifies a watch within one client. `KeeperId` does the same for a `LeaseKeeper`. */
export type WatchId = number;
export type KeeperId = number;

/**
 * A generator that performs client operations and returns `Result`. Run it with `yield*`, as in `const got =
 * yield* client.get(key)`.
 */
export type Task<Result = void> = Generator<ClientEffect, Result, unknown>;

/** Yields one effect and returns its result, whose type is documented on the `ClientEffect` variant. */
function* perform<Result>(effect: ClientEffect): Task<Result> {
  return (yield effect) as Result;
}

/** Converts milliseconds, which may be fractional, to the whole nanoseconds that effects use. */
export function nanoseconds(ms: number): number {
  return Math.round(ms * nsPerMs);
}

/** Creates the client API for scripts. Its methods perform no I/O; they only yield effects. */
export function etcdClient(random: Random, bugs: BugSwitches = noBugs): EtcdClient {
  return { random, bugs, ...callMethods, ...leaseMethods, ...otherMethods };
}

/** Makes a call and narrows the response to the request's kind. */
function* typedCall<Kind extends RequestKind>(
  kind: Kind,
  body: RequestBodies[Kind],
  options: CallOptions = {},
): Task<Outcome<ResponseBodies[Kind]>> {
  // TypeScript cannot correlate `kind` with `body` through the union.
  const request = { kind, [kind]: body } as unknown as Tagged<RequestBodies>;
  return narrowOutcome(kind, yield* perform<Outcome>({ kind: 'request', request, options }));
}

function narrowOutcome<Kind extends RequestKind>(
  kind: Kind,
  outcome: Outcome,
): Outcome<ResponseBodies[Kind]> {
  if (outcome.status !== 'ok') return outcome;
  const bodies = outcome.response as unknown as Readonly<Record<Kind, ResponseBodies[Kind]>>;
  return { status: 'ok', response: bodies[kind] };
}

/** Splits `options` into call options and request fields. */
function split<Options extends CallOptions>(
  options: Options,
): readonly [CallOptions, Omit<Options, keyof CallOptions>] {
  const { endpoint, timeoutMs, ...rest } = options;
  const call = {
    ...(endpoint === undefined ? {} : { endpoint }),
    ...(timeoutMs === undefined ? {} : { timeoutMs }),
  };
  return [call, rest];
}

const callMethods: Pick<
  EtcdClient,
  'call' | 'get' | 'range' | 'put' | 'delete' | 'txn' | 'compact' | 'defragment'
> = {
  call: (request, options = {}) => perform<Outcome>({ kind: 'request', request, options }),
  get: (key, options: GetOptions = {}) => {
    const [call, rest] = split(options);
    return typedCall('range', { key, ...rest }, call);
  },
  range: (request, options) => typedCall('range', request, options),
  put: (key, value, options: PutOptions = {}) => {
    const [call, rest] = split(options);
    return typedCall('put', { key, value, ...rest }, call);
  },
  delete: (key, options = {}) => {
    const [call, rest] = split(options);
    return typedCall('delete_range', { key, ...rest }, call);
  },
  txn: (request, options) => typedCall('txn', request, options),
  compact: (revision, physical = false) =>
    typedCall('compact', physical ? { revision, physical } : { revision }),
  defragment: (endpoint, options) => typedCall('defragment', {}, { ...options, endpoint }),
};

const leaseMethods: Pick<
  EtcdClient,
  'leaseGrant' | 'leaseRevoke' | 'leaseKeepAlive' | 'leaseTimeToLive' | 'keepAlive'
> = {
  leaseGrant: (TTL, ID) => typedCall('lease_grant', ID === undefined ? { TTL } : { TTL, ID }),
  leaseRevoke: (ID) => typedCall('lease_revoke', { ID }),
  leaseKeepAlive: (ID) => typedCall('lease_keep_alive', { ID }),
  leaseTimeToLive: (ID, keys = false) => typedCall('lease_time_to_live', keys ? { ID, keys } : { ID }),
  *keepAlive(lease, ttlSeconds) {
    return leaseKeeper(lease, yield* perform<KeeperId>({ kind: 'keep', lease, ttlSeconds }));
  },
};

const otherMethods: Pick<
  EtcdClient,
  'watch' | 'authenticate' | 'signOut' | 'setEndpoints' | 'sleep' | 'now'
> = {
  *watch(options: WatchOptions) {
    return watchHandle(yield* perform<WatchId>({ kind: 'watch', options }));
  },
  *authenticate(name: ByteString, password: ByteString) {
    return narrowOutcome('authenticate', yield* perform<Outcome>({ kind: 'signIn', name, password }));
  },
  signOut: () => perform({ kind: 'signOut' }),
  setEndpoints: (endpoints) => perform({ kind: 'setEndpoints', endpoints: endpoints as readonly NodeId[] }),
  sleep: (ms) => perform({ kind: 'sleep', ns: nanoseconds(ms) }),
  now: () => perform<number>({ kind: 'now' }),
};

function watchHandle(watch: WatchId): WatchHandle {
  return {
    next: (timeoutMs) =>
      perform<WatchUpdate | null>({ kind: 'watchNext', watch, timeoutNs: nanoseconds(timeoutMs) }),
    progress: () => perform({ kind: 'watchProgress', watch }),
    cancel: () => perform({ kind: 'watchCancel', watch }),
  };
}

function leaseKeeper(lease: LeaseId, keeper: KeeperId): LeaseKeeper {
  return {
    lease,
    state: () => perform<KeeperState>({ kind: 'keeperState', keeper }),
    lost: (timeoutMs) =>
      perform<KeeperState | null>({ kind: 'keeperLost', keeper, timeoutNs: nanoseconds(timeoutMs) }),
    stop: () => perform({ kind: 'keeperStop', keeper }),
  };
}
