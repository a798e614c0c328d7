/**
 * The life cycle of one request: endpoint choice, retries and the final outcome.
 *
 * The rules are clientv3's (retry.go). A write that reached a member is not sent again, because it may be in
 * the log, even without a response:
 *
 *     put a=1 -> m1    m1 appends it to its log and is partitioned
 *                      timeout: `unknown`. A retry could apply a=1 again, over another client's a=2
 *     get a   -> m2    m2 responds "leader changed"
 *     get a   -> m3    ok
 *
 * A repeatable request, such as a read, is retried whenever a member responds that it is unavailable. The
 * timeout covers all attempts, so a silent member fails the call. If a member rejects an expired token, the
 * client authenticates again, and all calls wait for the new token.
 */
import { connectionLost, type ErrorResponse, errors, grpcCodes, outcomeOf } from '../api/errors.ts';
import type { ClientRequest, ClientResponse } from '../api/rpcs.ts';
import type { WatchRequest, WatchResponse } from '../api/watch.ts';
import type { ByteString } from '../base/bytes.ts';
import { type NodeId, nodeId, type RequestId, requestId } from '../base/ids.ts';
import { clientAttemptsMax, clientRetryMs, nsPerMs } from '../limits.ts';
import type { Clock, StreamId, Token } from '../ports.ts';
import type { CallOptions, KeeperId, Outcome, WatchId, WatchOptions } from './api.ts';
import type { Balancer, ConnectionPorts } from './balancer.ts';
import type { CallId, ConnectionId, Timers, WaitId } from './timers.ts';

interface Call {
  readonly id: CallId;
  readonly request: ClientRequest;
  readonly by: Caller;
  /** The only endpoint to use, or null to let the balancer choose. */
  readonly fixed: NodeId | null;
  /** The stream that carries a keeper's renewal. Such a call is sent once, and has no timeout. */
  readonly stream: LeaseStream | null;
  readonly timeoutMs: number;
  deadline: Token;
  /** The attempt in flight, or null while the call waits for a retry. */
  attempt: RequestId | null;
  /** The connection of the last attempt, or null if it had one of its own. */
  connection: ConnectionId | null;
  attempts: number;
  /** True if an attempt may have been applied. */
  maybeApplied: boolean;
  signIns: number;
  /** The error message of the last attempt. */
  message: string;
  error: ErrorResponse | null;
}

/** An open stream of lease renewals. */
export interface LeaseStream {
  readonly route: Route & { readonly stream: StreamId };
  readonly connection: ConnectionId;
}

/** Maximum re-authentications per call. Repeated auth changes could otherwise cause endless retries. */
const signInsMax = 3;

/** Called at the end of each call, after the observer. */
type OnCallDone = (call: CallId, request: ClientRequest, by: Caller, outcome: Outcome) => void;

interface CallsParts {
  readonly ports: ClientPorts;
  readonly observer: ClientObserver | null;
  readonly timers: Timers;
  readonly balancer: Balancer;
  readonly signIn: SignIn;
  readonly timeoutMs: number;
  readonly requireLeader: boolean;
  readonly onDone: OnCallDone;
}

export class Calls {
  private readonly parts: CallsParts;
  private readonly calls = new Map<CallId, Call>();
  private readonly byAttempt = new Map<RequestId, Call>();
  /** Calls that wait for a new auth token. `renewal` is the Authenticate call that fetches it. */
  private awaitingToken: Call[] = [];
  private renewal: CallId | null = null;
  /** Calls that wait for a connection. */
  private readonly unconnected = new Set<Call>();
  private nextCall = 1;
  private nextAttempt = 1;

  constructor(parts: CallsParts) {
    this.parts = parts;
  }

  begin(request: ClientRequest, options: CallOptions, by: Caller, stream: LeaseStream | null = null): CallId {
    const { timers, observer } = this.parts;
    const id = this.nextCall++;
    const timeoutMs = options.timeoutMs ?? this.parts.timeoutMs;
    const timeoutNs = Math.round(timeoutMs * nsPerMs);
    const call: Call = {
      id,
      request,
      by,
      fixed: options.endpoint === undefined ? null : nodeId(options.endpoint),
      stream,
      timeoutMs,
      deadline: stream === null ? timers.arm(timeoutNs, { kind: 'callDeadline', call: id }) : 0,
      attempt: null,
      connection: null,
      attempts: 0,
      maybeApplied: false,
      signIns: 0,
      message: '',
      error: null,
    };
    this.calls.set(id, call);
    observer?.onInvoke(id, request, by, options);
    this.send(call);
    return id;
  }

  private send(call: Call): void {
    const { balancer, signIn, requireLeader: requiresLeader } = this.parts;
    if (call.stream !== null) {
      balancer.onSent(call.stream.connection);
      return this.sendAttempt(call, call.stream.route, call.stream.connection);
    }
    if (this.renewal !== null && call.request.kind !== 'authenticate') {
      this.awaitingToken.push(call);
      return;
    }
    const isDirect = call.fixed !== null;
    const picked = isDirect ? { to: call.fixed, connection: null } : balancer.pick();
    if (picked === null) {
      this.unconnected.add(call);
      return;
    }
    const token = call.request.kind === 'authenticate' ? undefined : signIn.token;
    this.sendAttempt(call, { to: picked.to, token, isDirect, requiresLeader }, picked.connection);
  }

  private sendAttempt(call: Call, route: Route, connection: ConnectionId | null): void {
    const attempt = requestId(this.nextAttempt++);
    call.attempt = attempt;
    call.connection = connection;
    call.attempts++;
    this.byAttempt.set(attempt, call);
    this.parts.ports.send(route, attempt, call.request, call.id);
  }

  /** Sends the calls that wait for a connection, if there is one now. */
  onConnected(): void {
    const waiting = [...this.unconnected];
    this.unconnected.clear();
    for (const call of waiting) this.send(call);
  }

  /** Returns the attempts in flight on one of the balancer's connections. */
  attemptsOn(connection: ConnectionId): RequestId[] {
    return [...this.byAttempt].flatMap(([id, call]) => (call.connection === connection ? id : []));
  }

  /** Ends the calls of a stream that has ended. Whatever the error, the member may have served them. */
  abandon(stream: LeaseStream, error: ErrorResponse): void {
    for (const [attempt, call] of this.byAttempt) {
      if (call.stream !== stream) continue;
      this.byAttempt.delete(attempt);
      this.finish(call, { status: 'unknown', message: error.message, error });
    }
  }

  // --- Handling responses and timeouts

  onResponse(attempt: RequestId, response: ClientResponse): void {
    const call = this.take(attempt);
    if (call === undefined) return;
    if (call.connection !== null && response !== connectionLost)
      this.parts.balancer.onReceived(call.connection);
    if (response.kind === 'error') this.failed(call, response);
    else this.finish(call, { status: 'ok', response });
  }

  /** The endpoint was unreachable, so the attempt was definitely not received. */
  onRefused(attempt: RequestId): void {
    const call = this.take(attempt);
    if (call === undefined) return;
    call.message = 'connection refused';
    call.error = null;
    if (call.connection !== null) this.parts.balancer.onRefused(call.connection);
    if (call.fixed !== null || call.stream !== null) return this.giveUp(call);
    // gRPC repeats such an attempt itself, so clientv3 does not count it.
    call.attempts--;
    this.send(call);
  }

  private take(attempt: RequestId): Call | undefined {
    const call = this.byAttempt.get(attempt);
    if (call === undefined) return undefined;
    this.byAttempt.delete(attempt);
    call.attempt = null;
    return call;
  }

  private failed(call: Call, error: ErrorResponse): void {
    call.message = error.message;
    call.error = error;
    if (outcomeOf(error) === 'unknown') call.maybeApplied = true;
    const reaction = reactionTo(call.request, error, this.parts.balancer.size);
    if (call.stream !== null) {
      // A stream keeps the token that it was opened with, so the new one is for the next stream.
      if (reaction === 'signIn') this.renewToken();
      this.giveUp(call);
    } else if (reaction === 'retry' && call.fixed === null && call.attempts < clientAttemptsMax)
      this.retry(call);
    else if (reaction === 'signIn' && this.mayRenewFor(call)) this.sendWithNewToken(call);
    else this.giveUp(call);
  }

  /** As in clientv3, it pauses whenever the call has failed as often as a majority has endpoints. */
  private retry(call: Call): void {
    const { balancer, timers, ports } = this.parts;
    if (call.attempts % (Math.floor(balancer.size / 2) + 1) !== 0) {
      this.send(call);
      return;
    }
    const pauseUs = clientRetryMs * 1000 + ports.random.below(clientRetryMs * 100);
    timers.arm(pauseUs * 1000, { kind: 'callRetry', call: call.id });
  }

  onRetry(id: CallId): void {
    const call = this.calls.get(id);
    if (call !== undefined) this.send(call);
  }

  onDeadline(id: CallId): void {
    const call = this.calls.get(id);
    if (call === undefined) return;
    if (call.attempt !== null) {
      this.byAttempt.delete(call.attempt);
      call.maybeApplied = true;
      call.message = `no response within ${call.timeoutMs} ms`;
      call.error = null;
    }
    this.giveUp(call);
  }

  private giveUp(call: Call): void {
    const { error } = call;
    const message = call.message === '' ? `not sent within ${call.timeoutMs} ms` : call.message;
    const status = call.maybeApplied && !isReadOnly(call.request) ? 'unknown' : 'fail';
    this.finish(call, { status, message, error });
  }

  private finish(call: Call, outcome: Outcome): void {
    const { timers, observer, onDone } = this.parts;
    this.calls.delete(call.id);
    this.unconnected.delete(call);
    timers.cancel(call.deadline);
    observer?.onReturn(call.id, outcome);
    if (this.renewal === call.id) this.onRenewed(outcome);
    onDone(call.id, call.request, call.by, outcome);
  }

  // --- token renewal

  private mayRenewFor({ signIns, request }: Call): boolean {
    return signIns < signInsMax && request.kind !== 'authenticate' && this.parts.signIn.hasCredentials;
  }

  private sendWithNewToken(call: Call): void {
    call.signIns++;
    this.awaitingToken.push(call);
    this.renewToken();
  }

  /**
   * Gets a new auth token with the stored credentials. Other calls wait for it before they are sent. Does
   * nothing if there are no credentials or a renewal is already running.
   */
  renewToken(): void {
    if (this.renewal !== null) return;
    const request = this.parts.signIn.request();
    if (request === null) return;
    // Set this before `begin`, so that a call that fails synchronously is still recognized as the renewal.
    this.renewal = this.nextCall;
    this.begin(request, {}, { kind: 'client' });
  }

  private onRenewed(outcome: Outcome): void {
    const { signIn } = this.parts;
    const works = signIn.renewed(outcome);
    const waiting = this.awaitingToken;
    this.renewal = null;
    this.awaitingToken = [];
    for (const call of waiting) {
      // The call may have timed out meanwhile.
      if (!this.calls.has(call.id)) continue;
      if (works) this.send(call);
      else this.giveUpUnsigned(call, outcome);
    }
  }

  private giveUpUnsigned(call: Call, outcome: Outcome): void {
    if (call.message === '' && outcome.status !== 'ok') {
      call.message = outcome.message;
      call.error = outcome.error;
    }
    this.giveUp(call);
  }
}

/**
 * Whether the request is known to change no state. Such a call ends as `fail`, never `unknown`, if it gets no
 * response.
 */
export function isReadOnly(request: ClientRequest): boolean {
  switch (request.kind) {
    case 'range':
    case 'lease_time_to_live':
    case 'lease_leases':
    case 'member_list':
    case 'status':
    case 'hash':
    case 'hash_kv':
    case 'auth_status':
    case 'user_get':
    case 'user_list':
    case 'role_get':
    case 'role_list':
      return true;
    case 'txn':
      return [...request.txn.success, ...request.txn.failure].every((op) => op.kind === 'range');
    default:
      return false;
  }
}

/** Whether clientv3 sends the request again after an error, although it may have taken effect. */
function isRepeatable(request: ClientRequest): boolean {
  switch (request.kind) {
    case 'txn':
      return false;
    // clientv3 always lets the member choose the id, so a repeated grant only leaves an unused lease behind.
    case 'lease_grant':
      return (request.lease_grant.ID ?? 0n) === 0n;
    case 'lease_revoke':
    case 'lease_keep_alive':
    case 'alarm':
    case 'move_leader':
      return true;
    default:
      return isReadOnly(request);
  }
}

/** The client's reaction to an error response. `signIn` is a retry with a new auth token. */
type RetryAction = 'giveUp' | 'retry' | 'signIn';

const tokenErrors = new Set(
  [errors.invalidAuthToken, errors.authOldRevision, errors.userEmpty].map(({ message }) => message),
);

/**
 * Decides whether to retry after an error response (clientv3: retry.go, retry_interceptor.go). `endpoints` is
 * the number of the client's endpoints. Like etcd, detcd does not deduplicate, so the caller must handle an
 * unknown outcome.
 */
export function reactionTo(request: ClientRequest, error: ErrorResponse, endpoints = 1): RetryAction {
  if (tokenErrors.has(error.message)) return 'signIn';
  if (error.message === errors.notSupportedForLearner.message && endpoints > 1) return 'retry';
  return error.code === grpcCodes.UNAVAILABLE && isRepeatable(request) ? 'retry' : 'giveUp';
}

interface Credentials {
  readonly name: ByteString;
  readonly password: ByteString;
}

/** The client's most recent credentials and its current token. */
export class SignIn {
  token: ByteString | undefined;
  private credentials: Credentials | null = null;

  get hasCredentials(): boolean {
    return this.credentials !== null;
  }

  /** The Authenticate request for the stored credentials, or null if there are none. */
  request(): ClientRequest | null {
    return this.credentials === null ? null : { kind: 'authenticate', authenticate: this.credentials };
  }

  /** Handles the outcome of a script's Authenticate call. On success, stores the credentials. */
  signedIn(request: ClientRequest, outcome: Outcome): void {
    if (request.kind !== 'authenticate' || !this.renewed(outcome)) return;
    const { name, password } = request.authenticate;
    this.credentials = { name, password };
  }

  /**
   * Updates the token from an Authenticate outcome. Returns true if there is a new token or auth is disabled.
   */
  renewed(outcome: Outcome): boolean {
    if (outcome.status === 'ok' && outcome.response.kind === 'authenticate') {
      this.token = outcome.response.authenticate.token;
      return true;
    }
    if (outcome.status === 'ok' || outcome.message !== errors.authNotEnabled.message) return false;
    this.token = undefined;
    return true;
  }

  signOut(): void {
    this.credentials = null;
    this.token = undefined;
  }
}

// --- The client's I/O and observer

/**
 * The origin of a call: a script, the background renewal of a lease (`keeper`), or the client itself when it
 * renews its auth token.
 */
export type Caller =
  | { readonly kind: 'script' }
  | { readonly kind: 'keeper'; readonly keeper: KeeperId }
  | { readonly kind: 'client' };

/** The destination and the metadata of an attempt or a stream. */
export interface Route {
  readonly to: NodeId;
  readonly token: ByteString | undefined;
  /** Whether it dials the member itself, instead of using the connection from `ClientPorts.connect`. */
  readonly isDirect: boolean;
  /** Whether a member that knows no leader must reject it. */
  readonly requiresLeader: boolean;
  /** The stream from `ClientPorts.openLeaseStream` that carries the attempt, if any. */
  readonly stream?: StreamId;
}

/**
 * The client's I/O: a simulated network, clock and random source (sim/services/etcd), or gRPC and the real
 * ones (cli/ctl/client.ts).
 */
export interface ClientPorts extends ConnectionPorts {
  readonly clock: Pick<Clock, 'nowNs' | 'armTimer'>;
  /**
   * Sends one attempt of a request. The implementation must later call `Client.onResponse(attempt, ...)`, or
   * `Client.onRefused(attempt)` if the endpoint was unreachable.
   */
  send(route: Route, attempt: RequestId, request: ClientRequest, call: CallId): void;
  /**
   * Opens a watch stream. The member may send up to `window` responses before the client acknowledges any
   * with `takeStream`.
   */
  openStream(route: Route, window: number): StreamId;
  sendStream(stream: StreamId, request: WatchRequest): void;
  /** Acknowledges `count` more responses, which reopens the flow control window. */
  takeStream(stream: StreamId, count: number): void;
  /**
   * Opens a stream of lease renewals, which `send` fills. It delivers them or ends. The implementation
   * reports the end of either kind of stream with `Client.onStreamClosed`.
   */
  openLeaseStream(route: Route): StreamId;
  closeStream(stream: StreamId): void;
  /** Resumes a suspended script with the result of its effect. */
  resume(wait: WaitId, result: unknown): void;
}

/** Callbacks for recording a client's history. */
export interface ClientObserver {
  /** Called when a call begins, before its first attempt is sent. */
  onInvoke(call: CallId, request: ClientRequest, by: Caller, options: CallOptions): void;
  onReturn(call: CallId, outcome: Outcome): void;
  onWatch(watch: WatchId, options: WatchOptions): void;
  /** A watch was recreated on a new stream, starting at `revision`; 0 means from now on. */
  onWatchResumed(watch: WatchId, revision: number): void;
  /**
   * Called for each complete watch response, after fragments are reassembled. It is not called for the
   * `created` response of a resumed watch.
   */
  onWatchResponse(watch: WatchId, response: WatchResponse): void;
  onWatchCanceled(watch: WatchId): void;
  /** The member has ended the watch's stream with an error after which the watch does not resume. */
  onWatchClosed(watch: WatchId, error: ErrorResponse): void;
}
