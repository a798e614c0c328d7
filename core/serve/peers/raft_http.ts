/**
 * etcd's peer protocol, rafthttp, over HTTP/1. Member m1 sends these requests to each peer m2:
 *
 *     GET  /raft/stream/msgapp/m1    a long-lived stream on which m2 sends its appends (peer_streams.ts)
 *     GET  /raft/stream/message/m1   the same for all other messages
 *     POST /raft                     one message, while m2 has no stream open from m1 (remote_peer.ts)
 *     POST /raft/snapshot            a snapshot message, then the database (raft_requests.ts)
 *     POST /leases and others        peer calls other than Raft messages (calls.ts)
 *
 * m2 does the same, so each pair of members has four streams. A member reads from the streams it requested.
 */
import {
  createServer,
  type IncomingMessage,
  type RequestListener,
  type Server,
  type ServerResponse,
} from 'node:http';
import { createServer as createSecureServer } from 'node:https';
import type { Socket } from 'node:net';
import type { ConnectionOptions, TlsOptions } from 'node:tls';
import type { NodeId, RequestId } from '../../base/ids.ts';
import { peerConnectionsMax } from '../../limits.ts';
import type { Log, Token } from '../../ports.ts';
import type { Message } from '../../raft/message.ts';
import type { MemberConfig } from '../../server/config.ts';
import type { MemberProgram, PeerResponse, PeerCall } from '../../server/ports.ts';
import type { Membership } from '../../server/state.ts';
import { peerVersion } from '../../version.ts';
import type { JoinedCluster } from '../config/member_config.ts';
import type { ListenUrl, ServeConfig } from '../config/serve_config.ts';
import { listenAt, createConnectionLimiter } from '../endpoints/listener.ts';
import { sendJson, sendText, notFound } from '../endpoints/reply.ts';
import type { PeerHandler, PeerTransport } from '../host/network.ts';
import { ConnectionFaultIsolator } from '../security/fault_isolation.ts';
import { dialOptions, tlsOptions } from '../security/tls.ts';
import { callPeer, IncomingCalls, memberListJson, methodNotAllowed } from './calls.ts';
import { type PeerIdentity, PeerDialer } from './dialer.ts';
import { RaftRequests } from './raft_requests.ts';
import { RemotePeer, readTimeoutMs } from './remote_peer.ts';

/** Like etcd, send three stream heartbeats per read timeout. */
const heartbeatMs = readTimeoutMs / 3;

interface RaftHttpParts {
  readonly identity: PeerIdentity;
  readonly listenUrls: readonly ListenUrl[];
  /** The TLS options for https listen URLs, or null if there are none. */
  readonly serverTls: TlsOptions | null;
  /** The TLS options for dialing https peers. */
  readonly clientTls: ConnectionOptions | null;
  /**
   * For a joining member: the peer URLs of the cluster's members, which it needs until its own log lists
   * them.
   */
  readonly remotes: ReadonlyMap<NodeId, readonly string[]>;
  readonly log: Log;
}

export class RaftHttp implements PeerTransport {
  private readonly parts: RaftHttpParts;
  private readonly dialer: PeerDialer;
  private readonly server: PeerServer;
  private readonly raft: RaftRequests;
  private readonly calls: IncomingCalls;
  private readonly peers = new Map<NodeId, RemotePeer>();
  /**
   * The URLs of peers that are not in the applied membership, least recently seen first. They come from
   * joining a cluster or from the headers of incoming requests.
   */
  private readonly remotes: Map<NodeId, readonly string[]>;
  private handler: PeerHandler | null = null;
  private timer: NodeJS.Timeout | null = null;

  constructor(parts: RaftHttpParts) {
    this.parts = parts;
    this.remotes = new Map(parts.remotes);
    this.dialer = new PeerDialer(parts.clientTls);
    const { identity } = parts;
    const handler = (): PeerHandler | null => this.handler;
    this.calls = new IncomingCalls(identity, handler);
    this.raft = new RaftRequests({
      identity,
      handler,
      onSender: (id, urls) => this.onSender(id, urls),
      onStream: (from, kind, response) => {
        const peer = this.peers.get(from);
        peer?.attach(kind, response);
        return peer !== undefined;
      },
    });
    const handle = (request: IncomingMessage, response: ServerResponse): void =>
      this.handle(request, response);
    this.server = new PeerServer(handle, parts.serverTls, new ConnectionFaultIsolator(parts.log));
  }

  /** Binds the peer URLs. Raft requests get 503 until `start` is called. Throws ConfigError. */
  listen(): Promise<void> {
    return this.server.listen(this.parts.listenUrls);
  }

  start(handler: PeerHandler): Promise<void> {
    this.handler = handler;
    this.onMembers();
    this.timer = setInterval(() => {
      for (const peer of this.peers.values()) peer.heartbeat();
    }, heartbeatMs);
    return Promise.resolve();
  }

  // --- Tracking peers

  onMembers(): void {
    const membership = this.handler?.membership() ?? null;
    if (this.handler === null || membership === null) return;
    this.forgetRemotes(membership);
    const wanted = new Map(this.remotes);
    for (const { id, peerUrls } of membership.list()) wanted.set(id, peerUrls);
    wanted.delete(this.parts.identity.id);
    for (const [id, urls] of wanted) {
      const known = this.peers.get(id);
      if (known === undefined) this.add(id, urls, this.handler);
      else known.urls.update(urls);
    }
    for (const [id, peer] of this.peers) {
      if (wanted.has(id)) continue;
      this.peers.delete(id);
      peer.stop();
    }
  }

  /**
   * Prunes `remotes`. Drops the peers that the membership now lists or has removed. Of the rest, keeps the
   * most recently seen, at most as many as the cluster has members. This bounds the effect of forged sender
   * ids, while a real leader stays because it sends constantly.
   */
  private forgetRemotes(membership: Membership): void {
    const { remotes } = this;
    for (const id of remotes.keys())
      if (membership.get(id) !== undefined || membership.isRemoved(id)) remotes.delete(id);
    const most = Math.max(this.parts.remotes.size, membership.list().length);
    for (const id of remotes.keys()) if (remotes.size > most) remotes.delete(id);
  }

  private add(id: NodeId, urls: readonly string[], handler: PeerHandler): void {
    const { identity, log } = this.parts;
    this.peers.set(id, new RemotePeer(id, urls, { identity, dialer: this.dialer, handler, log }));
  }

  /**
   * Remembers the URLs of a sender that is not in the applied membership, so that this member can reply. The
   * sender may be a leader that is bringing this member's log up to date.
   */
  private onSender(foreign: bigint, urls: readonly string[]): void {
    const { id: own, ids } = this.parts.identity;
    const membership = this.handler?.membership() ?? null;
    const known = ids.find(foreign);
    if (membership === null || known === own) return;
    if (known !== null && (membership.get(known) !== undefined || membership.isRemoved(known))) return;
    const id = ids.local(foreign);
    this.remotes.delete(id);
    this.remotes.set(id, urls);
    if (!this.peers.has(id)) this.onMembers();
  }

  connectionAgeNs(member: NodeId): number {
    return this.peers.get(member)?.connectionAgeNs ?? -1;
  }

  programOf(member: NodeId): MemberProgram {
    return this.peers.get(member)?.program ?? 'unknown';
  }

  // --- Outgoing messages

  send(to: NodeId, message: Message): void {
    const peer = this.peers.get(to);
    peer?.send(message);
  }

  sendSnapshot(to: NodeId, message: Message, database: Uint8Array): void {
    const peer = this.peers.get(to);
    const sent = peer === undefined ? Promise.resolve(false) : peer.sendSnapshot(message, database);
    void sent.then((isDelivered) => this.handler?.onSnapshotSent(to, isDelivered));
  }

  callPeer(to: NodeId, call: PeerCall, token: Token): void {
    const url = this.peers.get(to)?.urls.pick() ?? null;
    const { identity } = this.parts;
    const responded = url === null ? Promise.resolve(null) : callPeer(this.dialer, url, identity, call);
    void responded.then((reply) => this.handler?.onPeerResponse(token, reply));
  }

  respondToPeer(call: RequestId, reply: PeerResponse): void {
    this.calls.complete(call, reply);
  }

  // --- Incoming requests

  private handle(request: IncomingMessage, response: ServerResponse): void {
    response.on('error', () => undefined);
    const path = (request.url ?? '/').split('?', 1)[0] as string;
    // Only browsers send an Origin header, and no peer is a browser.
    if (request.headers.origin !== undefined)
      return sendText(response, 403, 'browser requests are not allowed on peer URLs\n');
    if (this.raft.handle(request, response, path) || this.calls.handle(request, response, path)) return;
    const membership = this.handler?.membership() ?? null;
    if (path === '/version') {
      const etcdcluster = membership?.version ?? 'not_decided';
      sendJson(response, 200, JSON.stringify({ etcdserver: peerVersion, etcdcluster }));
    } else if (path === '/members' && request.method !== 'GET') methodNotAllowed(response, 'GET');
    else if (path === '/members') {
      const { ids, clusterId } = this.parts.identity;
      response.setHeader('X-Etcd-Cluster-ID', clusterId.toString(16));
      sendJson(response, 200, memberListJson(membership?.list() ?? [], ids));
    } else notFound(response);
  }

  async stop(): Promise<void> {
    this.handler = null;
    if (this.timer !== null) clearInterval(this.timer);
    for (const peer of this.peers.values()) peer.stop();
    this.peers.clear();
    this.calls.close();
    this.dialer.close();
    await this.server.close();
  }
}

/** The TLS options for serving and dialing peers. Each is null if unused. */
interface PeerTls {
  readonly server: TlsOptions | null;
  readonly client: ConnectionOptions | null;
}

/** Loads the TLS options for peer connections. Throws a ConfigError that names the file if one is invalid. */
export async function peerTlsOf({ peerTls, listenPeerUrls, dataDirectory }: ServeConfig): Promise<PeerTls> {
  const server = await tlsOptions(peerTls, listenPeerUrls, dataDirectory, 'peer');
  return { server, client: dialOptions(peerTls, server) };
}

export function newRaftHttp(
  config: ServeConfig,
  parts: {
    readonly member: MemberConfig;
    readonly joined: JoinedCluster | null;
    readonly tls: PeerTls;
    readonly log: Log;
  },
): RaftHttp {
  const { member, joined, tls, log } = parts;
  const { id, clusterId, ids } = member;
  const known = (joined?.members ?? []).map(({ id: foreign, peerUrls }): [NodeId, readonly string[]] => [
    ids.local(foreign),
    peerUrls,
  ]);
  return new RaftHttp({
    identity: { id, clusterId, ids, peerUrls: config.advertisePeerUrls },
    listenUrls: config.listenPeerUrls,
    serverTls: tls.server,
    clientTls: tls.client,
    remotes: new Map(known),
    log,
  });
}

/** Listens on the peer URLs. */
class PeerServer {
  private readonly tls: TlsOptions | null;
  private readonly handle: RequestListener;
  private readonly faultIsolator: ConnectionFaultIsolator;
  private readonly servers: Server[] = [];
  private readonly limitConnections = createConnectionLimiter(peerConnectionsMax);

  constructor(handle: RequestListener, tls: TlsOptions | null, faultIsolator: ConnectionFaultIsolator) {
    this.handle = handle;
    this.faultIsolator = faultIsolator;
    this.tls = tls;
  }

  /** Listens on all the URLs. If any bind fails, closes all listeners and throws ConfigError. */
  async listen(urls: readonly ListenUrl[]): Promise<void> {
    try {
      for (const url of urls) await this.listenTo(url);
    } catch (error) {
      await this.close();
      throw error;
    }
  }

  private listenTo(url: ListenUrl): Promise<void> {
    const server = url.isSecure ? createSecureServer(this.tls ?? {}, this.handle) : createServer(this.handle);
    this.servers.push(server);
    this.faultIsolator.guard(server);
    // Disable the request timeout, because a snapshot may take long to arrive.
    server.requestTimeout = 0;
    this.limitConnections(server);
    server.on('clientError', (_error, socket) => socket.destroy());
    server.on('connection', (socket: Socket) => socket.setNoDelay(true));
    return listenAt(server, url);
  }

  async close(): Promise<void> {
    const closed = this.servers.splice(0).map(
      (server) =>
        new Promise<void>((resolve) => {
          server.close(() => resolve());
          server.closeAllConnections();
        }),
    );
    await Promise.all(closed);
  }
}
