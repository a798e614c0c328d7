/**
 * A client's connections, and the choice among them, as in clientv3 with grpc-go's `round_robin`. Each
 * request takes the next connection that is ready, and waits if there is none.
 *
 *     idle -> connecting -> ready -> connecting      a connection that ends is replaced at once
 *             connecting -> backoff -> connecting    after 1 s, then 1.6 times as long each time
 *
 * A request's timeout or error says nothing about its connection. So a member that is frozen, slow or cut off
 * keeps its share of the requests. Without keep-alive, which is off by default, only TCP closes a silent
 * connection, after 15 minutes or more.
 *
 * A member that is stopping takes no new requests on a connection, but still serves the open ones (HTTP/2:
 * GOAWAY). Such a connection is replaced, and drains: it keeps its streams and its keep-alive until it ends.
 */
import { assert } from '../base/assert.ts';
import type { NodeId } from '../base/ids.ts';
import {
  connectTimeoutMs,
  keepAliveTimeoutMs,
  type linuxTcpLimits,
  nsPerMs,
  nsPerSecond,
  reconnectBackoff,
} from '../limits.ts';
import type { Random, Token } from '../ports.ts';
import type { ConnectionId, Timers } from './timers.ts';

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
   * Whether a member that knows no leader rejects requests and new watches (clientv3: `WithRequireLeader`,
   * default false). After three election timeouts, it also closes the open watches, which do not resume. The
   * stream of `keepAlive` always requires a leader, and is always reopened.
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
  /** The limits of TCP, if no kernel enforces them on the connections. */
  readonly tcpLimits?: typeof linuxTcpLimits;
  /** Opens the connection for later requests and streams to a member, in place of any earlier one. */
  connect(to: NodeId, events: ConnectionEvents): Connection;
}

/** The member and the connection for a request or a stream. */
export interface PickedConnection {
  readonly to: NodeId;
  readonly connection: ConnectionId;
}

/** A connection, and the state of its keep-alive. */
interface TrackedConnection {
  readonly id: ConnectionId;
  readonly link: Link;
  readonly port: Connection;
  /** The next check of the keep-alive. */
  timer: Token;
  receivedNs: number;
  /** The time of the first request and of the ping since `receivedNs`, or Infinity. */
  sentNs: number;
  pingedNs: number;
}

/** An endpoint, and the connection that takes its new requests. */
interface Link {
  readonly to: NodeId;
  state: 'idle' | 'connecting' | 'ready' | 'backoff';
  connection: TrackedConnection | null;
  /** The number of attempts to connect that have failed in a row. */
  failures: number;
  /** Ends the states `connecting` and `backoff`. */
  timer: Token;
}

interface BalancerParts {
  readonly ports: ConnectionPorts;
  readonly timers: Timers;
  readonly settings: ClientSettings;
  /** Whether a request or a stream is open on a connection. */
  isBusy(connection: ConnectionId): boolean;
  /** Called when `pick` may have a connection again. */
  onReady(): void;
  /** Called when the client has closed a connection, which ends its requests and streams. */
  onAborted(connection: ConnectionId): void;
}

export class Balancer {
  /** When a connection last became ready while no other was, or Infinity while none is. */
  connectedSinceNs = Infinity;
  private readonly parts: BalancerParts;
  private readonly links = new Map<NodeId, Link>();
  /** The connections that are ready or draining. */
  private readonly established = new Map<ConnectionId, TrackedConnection>();
  private endpoints: readonly Link[] = [];
  private position: number;
  private nextId = 1;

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
    for (const to of endpoints)
      if (!this.links.has(to))
        this.links.set(to, { to, state: 'idle', connection: null, failures: 0, timer: 0 });
    this.endpoints = endpoints.map((to) => this.links.get(to) as Link);
    this.noteConnectivity();
  }

  /** Returns the next connection that is ready, or null if there is none. */
  pick(): PickedConnection | null {
    const { endpoints } = this;
    let picked: PickedConnection | null = null;
    const first = this.position;
    for (let at = first; at < first + endpoints.length; at++) {
      const link = endpoints[at % endpoints.length] as Link;
      if (link.state === 'idle') this.connect(link);
      if (link.state !== 'ready' || picked !== null) continue;
      picked = { to: link.to, connection: (link.connection as TrackedConnection).id };
      this.position = (at + 1) % endpoints.length;
    }
    if (picked !== null) this.onSent(picked.connection);
    return picked;
  }

  /** The client has sent something on a connection. `pick` implies it. */
  onSent(id: ConnectionId): void {
    const connection = this.established.get(id);
    if (connection === undefined) return;
    connection.sentNs = Math.min(connection.sentNs, this.parts.timers.nowNs());
    // An unused connection is not pinged, so a request can make a ping due.
    if (this.parts.settings.keepAliveMs !== undefined) this.armPing(connection, 0);
  }

  /** The member has sent something on a connection. */
  onReceived(id: ConnectionId): void {
    const connection = this.established.get(id);
    if (connection === undefined) return;
    connection.receivedNs = this.parts.timers.nowNs();
    connection.sentNs = Infinity;
    connection.pingedNs = Infinity;
  }

  /** The member has refused a request, so the connection takes no more. */
  onRefused(id: ConnectionId): void {
    const link = this.established.get(id)?.link;
    if (link?.connection?.id === id) this.connect(link);
  }

  /**
   * Ends all backoffs, and closes the connections that are broken, as if the client had waited long enough.
   * With `only`, it affects just that member's connections.
   */
  reconnect(only?: NodeId): void {
    this.forgetDrained();
    for (const link of this.links.values()) {
      if (link.state === 'idle' || link.to !== (only ?? link.to)) continue;
      link.failures = 0;
      if (link.state !== 'ready') {
        const { connection } = link;
        this.connect(link);
        connection?.port.close();
      }
      for (const connection of [...this.established.values()].filter((each) => each.link === link))
        if (connection.port.isRetransmitting) this.abort(connection);
        else connection.port.ping();
    }
  }

  onTimer(to: NodeId): void {
    const link = this.links.get(to) as Link;
    if (link.state === 'backoff') return this.connect(link);
    const { connection } = link;
    this.backOff(link);
    connection?.port.close();
  }

  /** Pings or closes a silent connection, and arms the timer for the next check. */
  keepAlive(id: ConnectionId): void {
    const { timers, settings } = this.parts;
    const connection = this.established.get(id);
    if (connection === undefined) return;
    if (settings.keepAliveMs === undefined) return this.enforceTcpLimits(connection);
    const nowNs = timers.nowNs();
    const timeoutNs = (settings.keepAliveTimeoutMs ?? keepAliveTimeoutMs) * nsPerMs;
    // With keep-alive, grpc-go also sets TCP_USER_TIMEOUT. The kernel of a frozen process still acknowledges.
    const isUndelivered = nowNs >= connection.sentNs + timeoutNs && connection.port.isRetransmitting;
    if (isUndelivered || nowNs >= connection.pingedNs + timeoutNs) return this.abort(connection);
    const pingNs = connection.receivedNs + settings.keepAliveMs * nsPerMs;
    if (nowNs >= pingNs && connection.pingedNs === Infinity && this.parts.isBusy(id)) {
      connection.pingedNs = nowNs;
      connection.port.ping();
    }
    const duesNs = [pingNs, connection.sentNs + timeoutNs, connection.pingedNs + timeoutNs];
    const dueNs = Math.min(...duesNs.filter((ns) => ns > nowNs));
    if (dueNs < Infinity) this.armPing(connection, dueNs - nowNs);
  }

  /** Closes a connection that the kernel would have given up, and arms the timer for the next check. */
  private enforceTcpLimits(connection: TrackedConnection): void {
    const { ports, timers } = this.parts;
    if (ports.tcpLimits === undefined) return;
    const { idleSeconds, intervalSeconds, probes } = ports.tcpLimits.keepAlive;
    const retransmitNs = ports.tcpLimits.retransmitMs * nsPerMs;
    // The member's kernel acknowledges data and probes, even if its process is frozen.
    if (!connection.port.isRetransmitting) this.onReceived(connection.id);
    const probedNs = connection.receivedNs + (idleSeconds + intervalSeconds * probes) * nsPerSecond;
    const leftNs = Math.min(connection.sentNs + retransmitNs, probedNs) - timers.nowNs();
    // Data that is sent later cannot time out before the next check, so a request arms no timer.
    if (leftNs > 0) this.armPing(connection, Math.min(leftNs, retransmitNs));
    else this.abort(connection);
  }

  private connect(link: Link): void {
    link.state = 'connecting';
    this.noteConnectivity();
    this.arm(link, connectTimeoutMs * nsPerMs);
    const id = this.nextId++;
    const port = this.parts.ports.connect(link.to, {
      onAlive: () => {
        if (link.connection === connection) this.onReady(connection);
        else this.onReceived(id);
      },
      onClosed: () => {
        if (link.connection !== connection) return;
        if (link.state === 'ready') this.connect(link);
        else this.backOff(link);
      },
    });
    const connection: TrackedConnection = { id, link, port, timer: 0, receivedNs: 0, sentNs: 0, pingedNs: 0 };
    link.connection = connection;
    this.forgetDrained();
  }

  private forgetDrained(): void {
    for (const [id, { link }] of this.established)
      if (link.connection?.id !== id && !this.parts.isBusy(id)) this.established.delete(id);
  }

  private onReady(connection: TrackedConnection): void {
    const { id, link } = connection;
    this.established.set(id, connection);
    this.onReceived(id);
    link.state = 'ready';
    link.failures = 0;
    this.parts.timers.cancel(link.timer);
    this.keepAlive(id);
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

  private abort(connection: TrackedConnection): void {
    const { id, link, port } = connection;
    this.established.delete(id);
    if (link.connection === connection) this.connect(link);
    port.close();
    this.parts.onAborted(id);
  }

  private armPing(connection: TrackedConnection, delayNs: number): void {
    const { timers } = this.parts;
    timers.cancel(connection.timer);
    connection.timer = timers.arm(delayNs, { kind: 'ping', connection: connection.id });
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
