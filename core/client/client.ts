/**
 * An etcd client, written as a synchronous state machine that runs any number of concurrent operations. Its
 * inputs are the effects that scripts yield (api.ts), responses and timers. Its output goes through
 * `ClientPorts`. The work is split into connections (balancer.ts), requests (calls.ts), watches (watches.ts)
 * and lease renewals (keepers.ts).
 */
import { connectionLost, type ErrorResponse } from '../api/errors.ts';
import type { ClientRequest, ClientResponse } from '../api/rpcs.ts';
import type { WatchResponse } from '../api/watch.ts';
import type { NodeId, RequestId } from '../base/ids.ts';
import { watchWindow } from '../limits.ts';
import type { StreamId, Token } from '../ports.ts';
import type { LeaseId } from '../store/mvcc/revision.ts';
import type { CallOptions, ClientEffect, KeeperId, KeeperState, Outcome } from './api.ts';
import { Balancer, type ClientSettings } from './balancer.ts';
import { type Caller, Calls, type ClientObserver, type ClientPorts, SignIn } from './calls.ts';
import { type CallId, type ConnectionId, Timers, type WaitId } from './timers.ts';
import { Keepers } from './keepers.ts';
import { Watches } from './watches.ts';

export interface ClientOptions extends ClientSettings {
  readonly endpoints: readonly NodeId[];
  /** Index of the first endpoint to use. Default: 0. */
  readonly start?: number;
  /** Default timeout of a call, including retries. */
  readonly timeoutMs: number;
  /** Flow control window: the maximum number of unacknowledged responses on the watch stream. */
  readonly watchWindow?: number;
}

/**
 * The result of starting an effect: its immediate result, or the id with which the script will be resumed.
 */
export type EffectStart =
  { readonly done: true; readonly result: unknown } | { readonly done: false; readonly wait: WaitId };

const nothing: EffectStart = { done: true, result: undefined };

export class Client {
  private readonly ports: ClientPorts;
  private readonly timers: Timers;
  readonly balancer: Balancer;
  private readonly signIn = new SignIn();
  private readonly calls: Calls;
  private readonly watches: Watches;
  private readonly keepers: Keepers;
  /** Maps each pending call that a script made to the id with which that script is resumed. */
  private readonly waits = new Map<CallId, WaitId>();
  private nextWait = 1;

  constructor(ports: ClientPorts, options: ClientOptions, observer: ClientObserver | null = null) {
    this.ports = ports;
    const timers = new Timers(ports.clock);
    const balancer = new Balancer(
      {
        ports,
        timers,
        settings: options,
        isBusy: (id) =>
          this.watches.uses(id) || this.keepers.uses(id) || this.calls.attemptsOn(id).length > 0,
        onReady: () => this.onConnected(),
        onAborted: (id) => this.onAborted(id),
      },
      options.endpoints,
      options.start ?? 0,
    );
    const { signIn } = this;
    const { timeoutMs, requireLeader = false } = options;
    const shared = { ports, observer, timers, balancer, signIn, requireLeader };
    this.timers = timers;
    this.balancer = balancer;
    this.calls = new Calls({
      ...shared,
      timeoutMs,
      onDone: (call, request, by, outcome) => this.onDone(call, request, by, outcome),
    });
    this.watches = new Watches({
      ...shared,
      window: options.watchWindow ?? watchWindow,
      renewToken: () => this.calls.renewToken(),
    });
    this.keepers = new Keepers({ ports, timers, balancer, signIn, calls: this.calls });
  }

  // --- Starting the effects that scripts yield

  begin(effect: ClientEffect): EffectStart {
    switch (effect.kind) {
      case 'request':
        return this.call(effect.request, effect.options);
      case 'signIn': {
        const { name, password } = effect;
        return this.call({ kind: 'authenticate', authenticate: { name, password } }, {});
      }
      case 'sleep': {
        const wait = this.nextWait++;
        this.timers.arm(effect.ns, { kind: 'sleep', wait });
        return { done: false, wait };
      }
      case 'now':
        return { done: true, result: this.timers.nowNs() };
      case 'setEndpoints':
        this.balancer.setEndpoints(effect.endpoints);
        this.onConnected();
        return nothing;
      case 'signOut':
        this.signIn.signOut();
        return nothing;
      default:
        return this.beginWatchOrKeeper(effect);
    }
  }

  private beginWatchOrKeeper(
    effect: Extract<ClientEffect, { kind: `watch${string}` | `keep${string}` }>,
  ): EffectStart {
    const { watches, keepers } = this;
    switch (effect.kind) {
      case 'watch':
        return { done: true, result: watches.begin(effect.options) };
      case 'watchNext':
        return this.waitFor((wait) => watches.next(effect.watch, effect.timeoutNs, wait));
      case 'watchProgress':
        watches.requestProgress(effect.watch);
        return nothing;
      case 'watchCancel':
        watches.cancel(effect.watch);
        return nothing;
      case 'keep':
        return { done: true, result: keepers.begin(effect.lease, effect.ttlSeconds) };
      case 'keeperState':
        return { done: true, result: this.keeperState(effect.keeper) };
      case 'keeperLost':
        return this.waitFor((wait) => keepers.lost(effect.keeper, effect.timeoutNs, wait));
      case 'keeperStop':
        keepers.stop(effect.keeper);
        return nothing;
    }
  }

  private waitFor(begin: (wait: WaitId) => unknown): EffectStart {
    const wait = this.nextWait++;
    const result = begin(wait);
    return result === null ? { done: false, wait } : { done: true, result };
  }

  private call(request: ClientRequest, options: CallOptions): EffectStart {
    const wait = this.nextWait++;
    this.waits.set(this.calls.begin(request, options, { kind: 'script' }), wait);
    return { done: false, wait };
  }

  /** The time on this client's clock until which the lease is known to be alive. */
  keptUntilNs(lease: LeaseId): number {
    return this.keepers.keptUntilNs(lease);
  }

  keeperState(keeper: KeeperId): KeeperState {
    return this.keepers.state(keeper);
  }

  /** Stops all background lease renewals. Leases that are not revoked expire after their TTL. */
  stopKeepers(): void {
    this.keepers.stopAll();
  }

  // --- Inputs: responses and timers

  onResponse(attempt: RequestId, response: ClientResponse): void {
    this.calls.onResponse(attempt, response);
  }

  /** Drops the auth token. The client signs in again when a member rejects a request without one. */
  forgetToken(): void {
    this.signIn.token = undefined;
  }

  /** The attempt's endpoint was unreachable. */
  onRefused(attempt: RequestId): void {
    this.calls.onRefused(attempt);
  }

  onStreamResponse(stream: StreamId, response: WatchResponse): void {
    this.watches.onResponse(stream, response);
  }

  /** The member closed or rejected a stream of either kind, or the connection was lost. */
  onStreamClosed(stream: StreamId, error: ErrorResponse = connectionLost): void {
    this.keepers.onClosed(stream, error);
    this.watches.onClosed(stream, error);
  }

  onTimer(token: Token): void {
    const due = this.timers.take(token);
    if (due === undefined) return;
    if (due.kind === 'callDeadline') this.calls.onDeadline(due.call);
    else if (due.kind === 'callRetry') this.calls.onRetry(due.call);
    else if (due.kind === 'connection') this.balancer.onTimer(due.to);
    else if (due.kind === 'ping') this.balancer.keepAlive(due.connection);
    else if (due.kind === 'watchWait') this.watches.onWaitTimeout(due.watch, due.wait);
    else if (due.kind === 'streamReopen') this.watches.onReopen();
    else if (due.kind === 'keeperTick') this.keepers.onTick();
    else if (due.kind === 'keeperDeadline') this.keepers.onDeadline(due.keeper);
    else if (due.kind === 'keeperWait') this.keepers.onWaitTimeout(due.keeper, due.wait);
    else this.ports.resume(due.wait, undefined);
  }

  private onConnected(): void {
    this.calls.onConnected();
    this.watches.onConnected();
    this.keepers.onConnected();
  }

  private onAborted(connection: ConnectionId): void {
    this.watches.onAborted(connection);
    this.keepers.onAborted(connection);
    for (const attempt of this.calls.attemptsOn(connection)) this.calls.onResponse(attempt, connectionLost);
  }

  private onDone(call: CallId, request: ClientRequest, by: Caller, outcome: Outcome): void {
    if (by.kind === 'keeper') {
      this.keepers.onOutcome(by.keeper, outcome);
      return;
    }
    if (by.kind === 'client') {
      this.watches.onRenewed();
      return;
    }
    if (request.kind === 'authenticate') this.signIn.signedIn(request, outcome);
    const wait = this.waits.get(call);
    this.waits.delete(call);
    if (wait !== undefined) this.ports.resume(wait, outcome);
  }
}
