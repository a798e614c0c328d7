/**
 * etcd's protocol between members, rafthttp: over HTTP/1, with whoever is in the cluster as far as this member knows. What m1 asks of m2:
 *
 *     GET  /raft/stream/msgapp/m1     a stream: m2 writes its appends to it as long as the connection lives (streams.ts)
 *     GET  /raft/stream/message/m1    the same for all other messages
 *     POST /raft                      one message, as long as m2 has not asked m1 for its streams (remote_peer.ts)
 *     POST /raft/snapshot             a snapshot's message, then the database (raft_requests.ts)
 *     POST /leases and others         what members ask each other apart from raft (calls.ts)
 *
 * m2 asks the same of m1. So between two members there are four streams, and each reads those that it has asked for.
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
import type { MemberProgram, PeerAnswer, PeerCall } from '../../server/ports.ts';
import type { Membership } from '../../server/state.ts';
import { etcdVersion } from '../../version.ts';
import type { JoinedCluster } from '../config/member_config.ts';
import type { ListenUrl, ServeConfig } from '../config/serve_config.ts';
import { listenAt, sharedRoom } from '../endpoints/listener.ts';
import { answerJson, answerText, notFound } from '../endpoints/reply.ts';
import type { PeerHandler, PeerTransport } from '../host/network.ts';
import { Strangers } from '../security/strangers.ts';
import { dialOptions, tlsOptions } from '../security/tls.ts';
import { callPeer, IncomingCalls, memberListJson, methodNotAllowed } from './calls.ts';
import { type Identity, PeerDialer } from './dialer.ts';
import { RaftRequests } from './raft_requests.ts';
import { RemotePeer, silenceMsMax } from './remote_peer.ts';

/** Three times in the time after which a reader gives up, as etcd's members do. */
const heartbeatMs = silenceMsMax / 3;

interface RaftHttpParts {
  readonly identity: Identity;
  readonly listenUrls: readonly ListenUrl[];
  /** What https addresses are served with; null if none is. */
  readonly serverTls: TlsOptions | null;
  /** What https addresses are dialed with. */
  readonly clientTls: ConnectionOptions | null;
  /** Members that are known before the log tells of them: of the cluster that this one joins. */
  readonly remotes: ReadonlyMap<NodeId, readonly string[]>;
  readonly log: Log;
}

export class RaftHttp implements PeerTransport {
  private readonly parts: RaftHttpParts;
  private readonly dialer: PeerDialer;
  private readonly face: PeerFace;
  private readonly raft: RaftRequests;
  private readonly calls: IncomingCalls;
  private readonly peers = new Map<NodeId, RemotePeer>();
  /** Who is not among the members that this one's log tells of, and sends messages all the same; the last one heard is the last. */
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
    this.face = new PeerFace(handle, parts.serverTls, new Strangers(parts.log));
  }

  /** Holds the addresses; who comes before `start` is asked to come again. Throws ConfigError. */
  listen(): Promise<void> {
    return this.face.listen(this.parts.listenUrls);
  }

  start(handler: PeerHandler): Promise<void> {
    this.handler = handler;
    this.onMembers();
    this.timer = setInterval(() => {
      for (const peer of this.peers.values()) peer.heartbeat();
    }, heartbeatMs);
    return Promise.resolve();
  }

  // --- who is there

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
   * Of members, and of those that were, the log tells all there is to know. Of the rest only so many are kept as there are members, those that
   * were heard last: a leader is heard all the time, whoever else claims to be one.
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

  /** One that this member's log does not tell of so far may be the leader that sends it. */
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

  programOf(member: NodeId): MemberProgram {
    return this.peers.get(member)?.program ?? 'unknown';
  }

  // --- what this member sends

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
    const answered = url === null ? Promise.resolve(null) : callPeer(this.dialer, url, identity, call);
    void answered.then((answer) => this.handler?.onPeerAnswer(token, answer));
  }

  answerPeer(call: RequestId, answer: PeerAnswer): void {
    this.calls.answer(call, answer);
  }

  // --- what others ask

  private handle(request: IncomingMessage, response: ServerResponse): void {
    response.on('error', () => undefined);
    const path = (request.url ?? '/').split('?', 1)[0] as string;
    // Members are no browsers.
    if (request.headers.origin !== undefined) return answerText(response, 403, 'web pages are no members\n');
    if (this.raft.handle(request, response, path) || this.calls.handle(request, response, path)) return;
    const membership = this.handler?.membership() ?? null;
    if (path === '/version') {
      const etcdcluster = membership?.version ?? 'not_decided';
      answerJson(response, 200, JSON.stringify({ etcdserver: etcdVersion, etcdcluster }));
    } else if (path === '/members' && request.method !== 'GET') methodNotAllowed(response, 'GET');
    else if (path === '/members') {
      const { ids, clusterId } = this.parts.identity;
      response.setHeader('X-Etcd-Cluster-ID', clusterId.toString(16));
      answerJson(response, 200, memberListJson(membership?.list() ?? [], ids));
    } else notFound(response);
  }

  async stop(): Promise<void> {
    this.handler = null;
    if (this.timer !== null) clearInterval(this.timer);
    for (const peer of this.peers.values()) peer.stop();
    this.peers.clear();
    this.calls.close();
    this.dialer.close();
    await this.face.close();
  }
}

/** How members are served and dialed over TLS; null where it is not used. */
interface PeerTls {
  readonly server: TlsOptions | null;
  readonly client: ConnectionOptions | null;
}

/** Throws ConfigError, which names the file. */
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

/** Where other members are served. */
class PeerFace {
  private readonly tls: TlsOptions | null;
  private readonly handle: RequestListener;
  private readonly strangers: Strangers;
  private readonly servers: Server[] = [];
  private readonly share = sharedRoom(peerConnectionsMax);

  constructor(handle: RequestListener, tls: TlsOptions | null, strangers: Strangers) {
    this.handle = handle;
    this.strangers = strangers;
    this.tls = tls;
  }

  /** Throws ConfigError if an address can't be had; none is held then. */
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
    this.strangers.guard(server);
    // A snapshot may take long to arrive.
    server.requestTimeout = 0;
    this.share(server);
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
