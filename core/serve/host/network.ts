/**
 * Routes a member's output. Client responses go to callbacks in this process, and peer messages go to a
 * `PeerTransport`. peers/raft_http.ts implements etcd's peer protocol. `NoPeers` is the transport for a
 * member without peers.
 */
import type { ClientResponse } from '../../api/rpcs.ts';
import type { WatchResponse } from '../../api/watch.ts';
import type { NodeId, RequestId } from '../../base/ids.ts';
import type { StreamId, Token } from '../../ports.ts';
import type { Message, SnapMessage } from '../../raft/message.ts';
import type { EtcdNetwork, MemberProgram, PeerResponse, PeerCall, V2Result } from '../../server/ports.ts';
import type { Membership } from '../../server/state.ts';

/** Writes the database of an incoming snapshot to disk. */
export interface SnapshotReceipt {
  write(bytes: Uint8Array): void;
  /**
   * Call after the last chunk. Unless the member stops first, `done` is called once: with the reason if the
   * database is invalid, and otherwise with null.
   */
  finish(done: (refused: string | null) => void): void;
  /** Discards a partly received snapshot. */
  abort(): void;
}

/** The callbacks from a transport to the member. Each may be called at any time. */
export interface PeerHandler {
  onMessage(message: Message): void;
  /**
   * Called when a snapshot message has arrived and its database is about to follow. Returns the sink for the
   * database, or null if the member cannot accept it now.
   */
  receiveSnapshot(message: SnapMessage): SnapshotReceipt | null;
  onSnapshotSent(to: NodeId, delivered: boolean): void;
  onPeerCall(id: RequestId, from: NodeId, call: PeerCall): void;
  /** Called with the result of a `callPeer`. `response` is null if the peer was unreachable or timed out. */
  onPeerResponse(token: Token, response: PeerResponse | null): void;
  /** Called when a message to `to` could not be delivered. */
  onUnreachable(to: NodeId): void;
  /** Called when this member learns that it has been removed from the cluster. */
  onRemoved(): void;
  /** Returns the applied membership, for reading only. Null during recovery or after recovery failed. */
  membership(): Membership | null;
}

/** Connects a member to its peers. Implementations must invoke the handler asynchronously. */
export interface PeerTransport {
  /** Starts listening and dialing. Rejects on configuration errors, such as an address in use. */
  start(handler: PeerHandler): Promise<void>;
  /** Sends a Raft message. It may be lost. */
  send(to: NodeId, message: Message): void;
  /** Sends a snapshot message with its database. The outcome is always reported through `onSnapshotSent`. */
  sendSnapshot(to: NodeId, message: Message, database: Uint8Array): void;
  /** Sends an RPC to a peer. The response or failure is always reported through `onPeerResponse`. */
  callPeer(to: NodeId, call: PeerCall, token: Token): void;
  respondToPeer(call: RequestId, response: PeerResponse): void;
  /** Called when the membership changes. */
  onMembers?(): void;
  /** Returns whether a peer runs detcd or a real etcd, if that is known. */
  programOf?(member: NodeId): MemberProgram;
  /** How long the connection to a peer has been open, or -1 if it is closed. */
  connectionAgeNs?(member: NodeId): number;
  /** Stops the transport. The handler is not called afterwards. */
  stop(): Promise<void>;
}

/** The transport for a member without peers. Every peer is unreachable. */
export class NoPeers implements PeerTransport {
  private handler: PeerHandler | null = null;

  start(handler: PeerHandler): Promise<void> {
    this.handler = handler;
    return Promise.resolve();
  }

  send(_to: NodeId, _message: Message): void {
    // Drop the message. Raft tolerates message loss.
  }

  sendSnapshot(to: NodeId, _message: Message, _database: Uint8Array): void {
    setImmediate(() => this.handler?.onSnapshotSent(to, false));
  }

  callPeer(_to: NodeId, _call: PeerCall, token: Token): void {
    setImmediate(() => this.handler?.onPeerResponse(token, null));
  }

  respondToPeer(_call: RequestId, _response: PeerResponse): void {
    // There are no peers, so there are no calls to respond to.
  }

  stop(): Promise<void> {
    this.handler = null;
    return Promise.resolve();
  }
}

/** Receives the responses of a watch stream. */
export interface WatchSink {
  onResponse(response: WatchResponse): void;
  onClosed(reason: string): void;
}

/** Routes client responses to their callbacks and peer messages to the transport. */
export class NodeNetwork implements EtcdNetwork {
  readonly requests = new Map<RequestId, (response: ClientResponse) => void>();
  readonly v2Requests = new Map<RequestId, (response: V2Result) => void>();
  readonly streams = new Map<StreamId, WatchSink>();
  private readonly peers: PeerTransport;

  constructor(peers: PeerTransport) {
    this.peers = peers;
  }

  send(to: NodeId, message: Message): void {
    this.peers.send(to, message);
  }

  sendSnapshot(to: NodeId, message: Message, database: Uint8Array): void {
    this.peers.sendSnapshot(to, message, database);
  }

  callPeer(to: NodeId, call: PeerCall, token: Token): void {
    this.peers.callPeer(to, call, token);
  }

  respondToPeer(call: RequestId, response: PeerResponse): void {
    this.peers.respondToPeer(call, response);
  }

  connectionAgeNs(member: NodeId): number {
    return this.peers.connectionAgeNs?.(member) ?? Infinity;
  }

  programOf(member: NodeId): MemberProgram {
    return this.peers.programOf?.(member) ?? 'detcd';
  }

  respond(request: RequestId, response: ClientResponse): void {
    const waiting = this.requests.get(request);
    this.requests.delete(request);
    waiting?.(response);
  }

  respondV2(request: RequestId, response: V2Result): void {
    const waiting = this.v2Requests.get(request);
    this.v2Requests.delete(request);
    waiting?.(response);
  }

  sendWatch(stream: StreamId, response: WatchResponse): void {
    this.streams.get(stream)?.onResponse(response);
  }

  closeWatch(stream: StreamId, reason: string): void {
    const sink = this.streams.get(stream);
    this.streams.delete(stream);
    sink?.onClosed(reason);
  }
}
