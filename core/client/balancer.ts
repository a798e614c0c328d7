/**
 * A client's connections, and the choice among them, as in clientv3 with grpc-go's `round_robin`. Each
 * request takes the next connection that is ready, and waits if there is none.
 *
 *     idle -> connecting -> ready -> connecting      a connection that ends is replaced at once
 *             connecting -> backoff -> connecting    after 1 s, then 1.6 times as long each time
 *
 * A request's timeout or error says nothing about its connection. So a member that is frozen, slow or cut off
 * keeps its share of the requests. Only keep-alive, which is off by default, closes a silent connection.
 */
import { assert } from '../base/assert.ts';
import type { NodeId } from '../base/ids.ts';
import { connectTimeoutMs, keepAliveTimeoutMs, nsPerMs, reconnectBackoff } from '../limits.ts';
import type { Random, Token } from '../ports.ts';
import type { Timers } from './timers.ts';

/** The settings of an etcd client. The defaults are those of clientv3, the official Go client. */
export interface ClientSettings {
  /**
   * The silence after which a connection with an open request or watch is pinged (clientv3:
   * `DialKeepAliveTime`). gRPC's minimum is 10,000. By default there is no keep-alive.
   */
  readonly keepAliveMs?: number;
  /**
   * With `keepAliveMs`, the time after which an unanswered ping, or data that TCP cannot deliver, closes the
   * connection (clientv3: `DialKeepAliveTimeout`, default 20,000).
   */
  readonly keepAliveTimeoutMs?: number;
  /** The longest wait between two attempts to connect, before jitter (gRPC: `MaxDelay`, default 120,000). */
  readonly backoffMaxMs?: number;
  /**
   * Whether a member that knows no leader rejects requests and ends watch streams, instead of holding them
   * (clientv3: `WithRequireLeader`, default false). `keepAlive` always requires a leader for its renewals.
   */
  readonly requireLeader?: boolean;
}

/** A connection to one member, from the start of its handshake. */
export interface Connection {
  /** Whether the network is losing what the client sends. */
  readonly isRetransmitting: boolean;
  /** Sends a ping. The member's process responds with `onAlive`. */
  ping(): void;
  close(): void;
}

/** Receives a connection's events, never from within `connect`. */
export interface ConnectionEvents {
  /** The member has completed the handshake, or has responded to a ping. */
  onAlive(): void;
  /** The connection was refused or has ended, or takes no new requests. */
  onClosed(): void;
}

/** The I/O that the connections need. */
export interface ConnectionPorts {
  /** Used only for jitter. */
  readonly random: Random;
  /** Opens the connection for later requests and streams to a member, in place of any earlier one. */
  connect(to: NodeId, events: ConnectionEvents): Connection;
}

interface Link {
  readonly to: NodeId;
  state: 'idle' | 'connecting' | 'ready' | 'backoff';
  connection: Connection | null;
  /** The number of attempts to connect that have failed in a row. */
  failures: number;
  /** Ends the states `connecting` and `backoff`. In `ready`, it is the next check of the keep-alive. */
  timer: Token;
  receivedNs: number;
  /** The time of the first request and of the ping since `receivedNs`, or Infinity. */
  sentNs: number;
  pingedNs: number;
}

interface BalancerParts {
  readonly ports: ConnectionPorts;
  readonly timers: Timers;
  readonly settings: ClientSettings;
  /** Whether a request or a watch stream is open on a member's connection. */
  isBusy(to: NodeId): boolean;
  /** Called when `pick` may have a connection again. */
  onReady(): void;
  /** Called when the client has closed a connection, which ends its requests and its watch stream. */
  onAborted(to: NodeId): void;
}

export class Balancer {
  /** When a connection last became ready while no other was, or Infinity while none is. */
  connectedSinceNs = Infinity;
  private readonly parts: BalancerParts;
  private readonly links = new Map<NodeId, Link>();
  private endpoints: readonly Link[] = [];
  private position: number;

  /** The round begins at index `start`. The client connects when it first needs a connection. */
  constructor(parts: BalancerParts, endpoints: readonly NodeId[], start: number) {
    this.parts = parts;
    this.position = start;
    this.setEndpoints(endpoints);
  }

  get size(): number {
    return this.endpoints.length;
  }

  /** Replaces the members that `pick` chooses from. Open requests and streams stay where they are. */
  setEndpoints(endpoints: readonly NodeId[]): void {
    assert(endpoints.length > 0, 'a client needs at least one endpoint');
    const unused = { connection: null, failures: 0, timer: 0, receivedNs: 0, sentNs: 0, pingedNs: 0 };
    for (const to of endpoints) if (!this.links.has(to)) this.links.set(to, { ...unused, to, state: 'idle' });
    this.endpoints = endpoints.map((to) => this.links.get(to) as Link);
    this.noteConnectivity();
  }

  /** Returns `preferred` if it is ready, otherwise the next member that is, or null if there is none. */
  pick(preferred: NodeId | null = null): NodeId | null {
    const { endpoints } = this;
    let picked = endpoints.find(({ to, state }) => to === preferred && state === 'ready');
    const first = this.position;
    for (let at = first; at < first + endpoints.length; at++) {
      const link = endpoints[at % endpoints.length] as Link;
      if (link.state === 'idle') this.connect(link);
      if (link.state !== 'ready' || picked !== undefined) continue;
      picked = link;
      this.position = (at + 1) % endpoints.length;
    }
    if (picked === undefined) return null;
    picked.sentNs = Math.min(picked.sentNs, this.parts.timers.nowNs());
    // An unused connection is not pinged, so a request can make a ping due.
    if (this.parts.settings.keepAliveMs !== undefined) this.arm(picked, 0);
    return picked.to;
  }

  /** A member has sent something on its connection. */
  onReceived(from: NodeId): void {
    const link = this.links.get(from) as Link;
    link.receivedNs = this.parts.timers.nowNs();
    link.sentNs = Infinity;
    link.pingedNs = Infinity;
  }

  /** A member has refused a request, so its connection has ended. */
  onRefused(by: NodeId): void {
    const link = this.links.get(by) as Link;
    if (link.state === 'ready') this.connect(link);
  }

  /**
   * Ends all backoffs, and replaces the connections that are broken, as if the client had waited long enough.
   * With `only`, it affects just that member's connection.
   */
  reconnect(only?: NodeId): void {
    for (const link of this.links.values()) {
      if (link.state === 'idle' || link.to !== (only ?? link.to)) continue;
      link.failures = 0;
      if (link.state === 'ready' && link.connection?.isRetransmitting === false) link.connection.ping();
      else this.abort(link);
    }
  }

  onTimer(to: NodeId): void {
    const link = this.links.get(to) as Link;
    if (link.state === 'ready') this.keepAlive(link);
    else if (link.state === 'backoff') this.connect(link);
    else {
      const { connection } = link;
      this.backOff(link);
      connection?.close();
    }
  }

  private connect(link: Link): void {
    link.state = 'connecting';
    this.noteConnectivity();
    this.arm(link, connectTimeoutMs * nsPerMs);
    const connection: Connection = this.parts.ports.connect(link.to, {
      onAlive: () => {
        if (link.connection === connection) this.onAlive(link);
      },
      onClosed: () => {
        if (link.connection !== connection) return;
        if (link.state === 'ready') this.connect(link);
        else this.backOff(link);
      },
    });
    link.connection = connection;
  }

  private onAlive(link: Link): void {
    this.onReceived(link.to);
    link.state = 'ready';
    link.failures = 0;
    this.parts.timers.cancel(link.timer);
    this.keepAlive(link);
    this.noteConnectivity();
    this.parts.onReady();
  }

  private backOff(link: Link): void {
    const { firstMs, factor, jitterPercent } = reconnectBackoff;
    const maxMs = this.parts.settings.backoffMaxMs ?? reconnectBackoff.maxMs;
    let waitMs = Math.min(firstMs, maxMs);
    for (let count = 0; count < link.failures; count++) waitMs = Math.min(waitMs * factor, maxMs);
    // gRPC adds no jitter to the first backoff.
    const percent =
      link.failures === 0 ? 0 : this.parts.ports.random.below(2 * jitterPercent) - jitterPercent;
    link.failures++;
    link.state = 'backoff';
    link.connection = null;
    this.arm(link, Math.round(waitMs * (1 + percent / 100) * nsPerMs));
  }

  /** Pings or closes a silent connection, and arms the timer for the next check. */
  private keepAlive(link: Link): void {
    const { timers, settings } = this.parts;
    const { connection } = link;
    if (settings.keepAliveMs === undefined || connection === null) return;
    const nowNs = timers.nowNs();
    const timeoutNs = (settings.keepAliveTimeoutMs ?? keepAliveTimeoutMs) * nsPerMs;
    // With keep-alive, grpc-go also sets TCP_USER_TIMEOUT. The kernel of a frozen process still acknowledges.
    const isUndelivered = nowNs >= link.sentNs + timeoutNs && connection.isRetransmitting;
    if (isUndelivered || nowNs >= link.pingedNs + timeoutNs) return this.abort(link);
    const pingNs = link.receivedNs + settings.keepAliveMs * nsPerMs;
    if (nowNs >= pingNs && link.pingedNs === Infinity && this.parts.isBusy(link.to)) {
      link.pingedNs = nowNs;
      connection.ping();
    }
    const duesNs = [pingNs, link.sentNs + timeoutNs, link.pingedNs + timeoutNs].filter((ns) => ns > nowNs);
    const dueNs = Math.min(...duesNs);
    if (dueNs < Infinity) this.arm(link, dueNs - nowNs);
  }

  private abort(link: Link): void {
    const { connection, state } = link;
    this.connect(link);
    connection?.close();
    if (state === 'ready') this.parts.onAborted(link.to);
  }

  private arm(link: Link, delayNs: number): void {
    const { timers } = this.parts;
    timers.cancel(link.timer);
    link.timer = timers.arm(delayNs, { kind: 'connection', to: link.to });
  }

  private noteConnectivity(): void {
    const isConnected = this.endpoints.some(({ state }) => state === 'ready');
    this.connectedSinceNs = isConnected
      ? Math.min(this.connectedSinceNs, this.parts.timers.nowNs())
      : Infinity;
  }
}
