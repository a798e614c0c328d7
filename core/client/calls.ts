/**
 * What becomes of one request: which member it goes to, when it goes to another one, and what its client knows in the end.
 *
 * A request is sent again only where that can do no harm (clientv3: retry.go). What a member has got may be in the log, answered or not:
 *
 *     put a=1 -> m1    m1 writes it into its log and is cut off
 *                      no answer in time: `unknown`. m2 is not asked: a=1 could come a second time, over somebody else's a=2
 *     put a=1 -> m1    m1 answers that it knows no leader: the request is in no log
 *     put a=1 -> m2    ok
 *
 * Whatever changes nothing, or nothing more the second time (reads, renewals of leases, signing in), goes to the next member whenever one is
 * not available. A member may refuse a token that has run out: then the client signs in again, and all calls wait for the new token.
 */
import { type ErrorResponse, errors, grpcCodes, outcomeOf } from '../api/errors.ts';
import type { ClientRequest, ClientResponse } from '../api/rpcs.ts';
import type { WatchRequest, WatchResponse } from '../api/watch.ts';
import { assert } from '../base/assert.ts';
import type { ByteString } from '../base/bytes.ts';
import { type NodeId, type RequestId, requestId } from '../base/ids.ts';
import { clientRetryMs, nsPerMs } from '../limits.ts';
import type { Clock, Random, StreamId, Token } from '../ports.ts';
import type { CallOptions, KeeperId, Outcome, WatchId, WatchOptions } from './api.ts';

interface Call {
  readonly id: CallId;
  readonly request: ClientRequest;
  readonly by: Caller;
  /** The only endpoint to ask, or null. */
  readonly fixed: NodeId | null;
  readonly timeoutMs: number;
  deadline: Token;
  /** The attempt under way, or null while the call waits to be sent again. */
  attempt: RequestId | null;
  endpoint: NodeId | null;
  attempts: number;
  /** An attempt may have had its effect. */
  open: boolean;
  signIns: number;
  /** Why the last attempt failed. */
  message: string;
  error: ErrorResponse | null;
}

/** New tokens that one call may cost: users and roles could change again and again. */
const signInsMax = 3;

/** Called at the end of each call, after the observer. */
type OnCallDone = (call: CallId, request: ClientRequest, by: Caller, outcome: Outcome) => void;

interface CallsParts {
  readonly ports: ClientPorts;
  readonly observer: ClientObserver | null;
  readonly timers: Timers;
  readonly balancer: Balancer<NodeId>;
  readonly signIn: SignIn;
  readonly timeoutMs: number;
  readonly onDone: OnCallDone;
}

export class Calls {
  private readonly parts: CallsParts;
  private readonly calls = new Map<CallId, Call>();
  private readonly byAttempt = new Map<RequestId, Call>();
  /** Calls that wait for a new token, and the call that gets it. */
  private awaitingToken: Call[] = [];
  private renewal: CallId | null = null;
  private nextCall = 1;
  private nextAttempt = 1;

  constructor(parts: CallsParts) {
    this.parts = parts;
  }

  begin(request: ClientRequest, options: CallOptions, by: Caller): CallId {
    const { timers, observer } = this.parts;
    const id = this.nextCall++;
    const timeoutMs = options.timeoutMs ?? this.parts.timeoutMs;
    const call: Call = {
      id,
      request,
      by,
      fixed: options.endpoint ?? null,
      timeoutMs,
      deadline: timers.arm(Math.round(timeoutMs * nsPerMs), { kind: 'callDeadline', call: id }),
      attempt: null,
      endpoint: null,
      attempts: 0,
      open: false,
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
    if (this.renewal !== null && call.request.kind !== 'authenticate') {
      this.awaitingToken.push(call);
      return;
    }
    const { ports, balancer, signIn } = this.parts;
    const attempt = requestId(this.nextAttempt++);
    const endpoint = call.fixed ?? balancer.pick();
    call.attempt = attempt;
    call.endpoint = endpoint;
    call.attempts++;
    this.byAttempt.set(attempt, call);
    const token = call.request.kind === 'authenticate' ? undefined : signIn.token;
    ports.send(endpoint, attempt, call.request, token, call.id);
  }

  // --- what comes back

  onResponse(attempt: RequestId, response: ClientResponse): void {
    const call = this.take(attempt);
    if (call === undefined) return;
    if (response.kind === 'error') this.failed(call, response);
    else this.finish(call, { status: 'ok', response });
  }

  /** The endpoint could not be reached: the attempt never got to it. */
  onRefused(attempt: RequestId): void {
    const call = this.take(attempt);
    if (call === undefined) return;
    call.message = 'connection refused';
    call.error = null;
    this.leave(call);
    if (call.fixed === null) this.sendElsewhere(call);
    else this.giveUp(call);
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
    if (outcomeOf(error) === 'unknown') call.open = true;
    // Another endpoint may do better.
    if (error.code === grpcCodes.UNAVAILABLE) this.leave(call);
    const reaction = reactionTo(call.request, error);
    if (reaction === 'elsewhere' && call.fixed === null) this.sendElsewhere(call);
    else if (reaction === 'signIn' && this.mayRenewFor(call)) this.sendWithNewToken(call);
    else this.giveUp(call);
  }

  private leave({ fixed, endpoint }: Call): void {
    if (fixed === null && endpoint !== null) this.parts.balancer.failOver(endpoint);
  }

  /** At once while there may be a member that was not asked, with a pause after each quorum that would not (clientv3). */
  private sendElsewhere(call: Call): void {
    const { balancer, timers, ports } = this.parts;
    if (call.attempts % balancer.quorum !== 0) {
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
      call.open = true;
      call.message = `no answer within ${call.timeoutMs} ms`;
      call.error = null;
      this.leave(call);
    }
    this.giveUp(call);
  }

  private giveUp(call: Call): void {
    const { error } = call;
    const message = call.message === '' ? `not sent within ${call.timeoutMs} ms` : call.message;
    const status = call.open && !isReadOnly(call.request) ? 'unknown' : 'fail';
    this.finish(call, { status, message, error });
  }

  private finish(call: Call, outcome: Outcome): void {
    const { timers, observer, onDone } = this.parts;
    this.calls.delete(call.id);
    timers.cancel(call.deadline);
    observer?.onReturn(call.id, outcome);
    if (this.renewal === call.id) this.onRenewed(outcome);
    onDone(call.id, call.request, call.by, outcome);
  }

  // --- new tokens

  private mayRenewFor({ signIns, request }: Call): boolean {
    return signIns < signInsMax && request.kind !== 'authenticate' && this.parts.signIn.hasCredentials;
  }

  private sendWithNewToken(call: Call): void {
    call.signIns++;
    this.awaitingToken.push(call);
    this.renewToken();
  }

  /** Signs in again; everything that is to be sent meanwhile waits for the new token. */
  renewToken(): void {
    if (this.renewal !== null) return;
    const request = this.parts.signIn.request();
    if (request === null) return;
    // What fails at once must not find itself to be no renewal.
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
      // Its time may be up.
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

/** The request can't change anything: without an answer it had no effect either. */
export function isReadOnly(request: ClientRequest): boolean {
  switch (request.kind) {
    case 'range':
    case 'lease_time_to_live':
    case 'lease_leases':
    case 'member_list':
    case 'status':
    case 'hash':
    case 'hash_kv':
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

/** Done twice it does the same as once: a renewal, and a sign-in, whose lost token nobody will use. */
function isRepeatable(request: ClientRequest): boolean {
  return isReadOnly(request) || request.kind === 'lease_keep_alive' || request.kind === 'authenticate';
}

/** `elsewhere`: the same request may go to another member. `signIn`: it may go again with a new token. */
type Reaction = 'giveUp' | 'elsewhere' | 'signIn';

const tokenErrors = new Set(
  [errors.invalidAuthToken, errors.authOldRevision, errors.userEmpty].map(({ message }) => message),
);

/**
 * The rule of etcd's client (clientv3, retry.go and retry_interceptor.go): only UNAVAILABLE is worth another member; requests that
 * change nothing go there in any case, all others only if the first certainly did nothing. Like etcd we do not recognise
 * duplicates, so a write with an open outcome is its caller's to judge. We know more than clientv3, which repeats
 * a write only if it had no connection: a member says `no leader` only of what is in no log.
 */
export function reactionTo(request: ClientRequest, error: ErrorResponse): Reaction {
  if (tokenErrors.has(error.message)) return 'signIn';
  // Of the cluster, not of who says it: every member would say the same.
  if (error.message === errors.unhealthy.message) return 'giveUp';
  if (error.code !== grpcCodes.UNAVAILABLE) return 'giveUp';
  return isRepeatable(request) || outcomeOf(error) === 'not-applied' ? 'elsewhere' : 'giveUp';
}

/**
 * `sticky`: the same endpoint while it answers, the next in the list after it failed. `roundRobin`: another one for each request, as
 * etcd's client does since 3.4.
 */
export type Balancing = 'sticky' | 'roundRobin';

/** Which endpoint the next request goes to. The list's order is the caller's: a client per member starts each at its own. */
export class Balancer<Endpoint> {
  private readonly endpoints: readonly Endpoint[];
  private readonly balancing: Balancing;
  private position: number;

  constructor(endpoints: readonly Endpoint[], start: number, balancing: Balancing = 'sticky') {
    assert(endpoints.length > 0, 'a client needs at least one endpoint');
    this.endpoints = endpoints;
    this.balancing = balancing;
    this.position = start % endpoints.length;
  }

  /** Endpoints that are enough to know what a majority of them says. */
  get quorum(): number {
    return Math.floor(this.endpoints.length / 2) + 1;
  }

  get current(): Endpoint {
    return this.endpoints[this.position] as Endpoint;
  }

  /** The endpoint for a request that is sent now. */
  pick(): Endpoint {
    const { current } = this;
    if (this.balancing === 'roundRobin') this.advance();
    return current;
  }

  /** Leaves an endpoint that failed; does nothing if a later failure already moved on. */
  failOver(from: Endpoint): void {
    if (from === this.current) this.advance();
  }

  private advance(): void {
    this.position = (this.position + 1) % this.endpoints.length;
  }
}

interface Credentials {
  readonly name: ByteString;
  readonly password: ByteString;
}

/** Who the client is: the name and password that it signed in with last, and the token it got for them. */
export class SignIn {
  token: ByteString | undefined;
  private credentials: Credentials | null = null;

  get hasCredentials(): boolean {
    return this.credentials !== null;
  }

  /** The request that gets a new token for the present credentials. */
  request(): ClientRequest | null {
    return this.credentials === null ? null : { kind: 'authenticate', authenticate: this.credentials };
  }

  /** A script's sign-in was answered: the client is that user from now on. */
  signedIn(request: ClientRequest, outcome: Outcome): void {
    if (request.kind !== 'authenticate' || !this.renewed(outcome)) return;
    const { name, password } = request.authenticate;
    this.credentials = { name, password };
  }

  /** The outcome of a sign-in. True if calls can go on: there is a new token, or none is needed any more. */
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

// --- what a client needs of the world, and who may observe it

/** Names a call of one client: all attempts for one request. */
export type CallId = number;
/** Names what a script waits for. */
export type WaitId = number;

/** Why a call is made: a script asked, a keeper renews its lease, or the client itself needs a new token. */
export type Caller =
  | { readonly kind: 'script' }
  | { readonly kind: 'keeper'; readonly keeper: KeeperId }
  | { readonly kind: 'client' };

/**
 * What a client needs of the world: a simulation's network, clock and randomness (sim/services/etcd), or gRPC and the machine's own
 * (cli/ctl/client.ts).
 */
export interface ClientPorts {
  readonly clock: Pick<Clock, 'nowNs' | 'armTimer'>;
  /** For pauses only. */
  readonly random: Random;
  /** Sends one attempt of a call; the answer comes as `onResponse(attempt, ...)`, or `onRefused(attempt)` if it never got there. */
  send(
    to: NodeId,
    attempt: RequestId,
    request: ClientRequest,
    token: ByteString | undefined,
    call: CallId,
  ): void;
  /** Opens a watch stream; the member may send `window` answers before the first `takeStream`. */
  openStream(to: NodeId, window: number, token: ByteString | undefined): StreamId;
  sendStream(stream: StreamId, request: WatchRequest): void;
  /** Says that `count` more answers were taken. */
  takeStream(stream: StreamId, count: number): void;
  closeStream(stream: StreamId): void;
  /** Resumes the script that waits. */
  resume(wait: WaitId, answer: unknown): void;
}

/** Is called as a client's history happens, to record it. */
export interface ClientObserver {
  /** Before the first attempt is sent. */
  onInvoke(call: CallId, request: ClientRequest, by: Caller, options: CallOptions): void;
  onReturn(call: CallId, outcome: Outcome): void;
  onWatch(watch: WatchId, options: WatchOptions): void;
  /** A watch's stream was opened again, from this revision on; 0: from now on, for nothing had been heard. */
  onWatchResumed(watch: WatchId, revision: number): void;
  /** Whole, if it came in fragments. Not called when a resumed watch is established again. */
  onWatchResponse(watch: WatchId, response: WatchResponse): void;
  onWatchCanceled(watch: WatchId): void;
}

/** What a timer is for. */
type Due =
  | { readonly kind: 'callDeadline'; readonly call: CallId }
  | { readonly kind: 'callRetry'; readonly call: CallId }
  | { readonly kind: 'watchWait'; readonly watch: WatchId; readonly wait: WaitId }
  | { readonly kind: 'streamReopen' }
  | { readonly kind: 'keeperRenew'; readonly keeper: KeeperId }
  | { readonly kind: 'keeperDeadline'; readonly keeper: KeeperId }
  | { readonly kind: 'keeperWait'; readonly keeper: KeeperId; readonly wait: WaitId }
  | { readonly kind: 'sleep'; readonly wait: WaitId };

/** A client's timers as plain data. One that was cancelled still fires, and then is for nothing. */
export class Timers {
  private readonly clock: Pick<Clock, 'nowNs' | 'armTimer'>;
  private readonly dues = new Map<Token, Due>();
  private nextToken = 1;

  constructor(clock: Pick<Clock, 'nowNs' | 'armTimer'>) {
    this.clock = clock;
  }

  nowNs(): number {
    return this.clock.nowNs();
  }

  arm(delayNs: number, due: Due): Token {
    const token = this.nextToken++;
    this.dues.set(token, due);
    this.clock.armTimer(token, delayNs);
    return token;
  }

  cancel(token: Token): void {
    this.dues.delete(token);
  }

  /** What the timer is for, or undefined if it was cancelled. */
  take(token: Token): Due | undefined {
    const due = this.dues.get(token);
    this.dues.delete(token);
    return due;
  }
}
