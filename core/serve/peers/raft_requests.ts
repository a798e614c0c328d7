/**
 * Handles requests under /raft: single messages, streams and snapshots. Rejects members of other clusters,
 * incompatible versions and removed members with etcd's messages.
 */
import type { IncomingMessage, ServerResponse } from 'node:http';
import type { NodeId, NodeIdTable } from '../../base/ids.ts';
import { ProtobufError } from '../../base/protobuf.ts';
import { type Message, MessageType } from '../../raft/message.ts';
import { peerVersion } from '../../version.ts';
import { sendText } from '../endpoints/reply.ts';
import type { PeerHandler, SnapshotReceipt } from '../host/network.ts';
import { methodNotAllowed, readBytes } from './calls.ts';
import {
  headerText,
  hexOf,
  type PeerIdentity,
  incompatibility,
  parseHexId,
  programHeader,
  senderOf,
} from './dialer.ts';
import { readTimeoutMs, type StreamKind } from './remote_peer.ts';
import { ByteFeed, decodePeerMessage, messageBytesMax, readFramedMessage } from '../../raft/peer_streams.ts';

interface RaftRequestParts {
  readonly identity: PeerIdentity;
  /** Returns the member's callbacks, or null before the transport starts and after it stops. */
  readonly handler: () => PeerHandler | null;
  /** Called with the id and peer URLs from a request's headers. */
  readonly onSender: (id: bigint, peerUrls: readonly string[]) => void;
  /** Called when a peer requests a stream. Returns false if the peer is unknown. */
  readonly onStream: (from: NodeId, kind: StreamKind, response: ServerResponse) => boolean;
}

/** The HTTP handler for /raft and the paths under it. */
export class RaftRequests {
  private readonly parts: RaftRequestParts;

  constructor(parts: RaftRequestParts) {
    this.parts = parts;
  }

  /** Serves the request and returns true if `path` is one of the /raft endpoints. Otherwise returns false. */
  handle(request: IncomingMessage, response: ServerResponse, path: string): boolean {
    if (path === '/raft/probing') {
      const body = JSON.stringify({ OK: true, Now: new Date().toISOString() });
      response.end(`${body}\n`);
      return true;
    }
    const isStream = path.startsWith('/raft/stream/');
    if (!isStream && path !== '/raft' && path !== '/raft/snapshot') return false;
    const method = isStream ? 'GET' : 'POST';
    const { identity } = this.parts;
    response.setHeader('X-Etcd-Cluster-ID', identity.clusterId.toString(16));
    response.setHeader(programHeader, 'detcd');
    if (isStream) response.setHeader('X-Server-Version', peerVersion);
    const handler = this.parts.handler();
    const refused = incompatibility(request.headers, identity.clusterId);
    if (request.method !== method) methodNotAllowed(response, method);
    else if (refused !== null) sendText(response, 412, `${refused}\n`);
    else if (handler === null) sendText(response, 503, 'not ready\n');
    else if (isStream) this.onStream(handler, request, response, path);
    else {
      this.recordSender(request);
      if (path === '/raft') this.onPost(handler, request, response);
      else {
        const isFromRemoved = (message: Message): boolean => refusesRemoved(handler, message, response);
        receiveSnapshot(request, { handler, ids: identity.ids, response, isRefused: isFromRemoved });
      }
    }
    return true;
  }

  /**
   * Records the sender's peer URLs. A newly added member does not know the other members yet, and needs these
   * URLs to reply.
   */
  private recordSender({ headers }: IncomingMessage): void {
    const from = senderOf(headers);
    const urls = headerText(headers, 'X-PeerURLs');
    if (from !== null && urls !== '') this.parts.onSender(from, urls.split(','));
  }

  private onStream(
    handler: PeerHandler,
    request: IncomingMessage,
    response: ServerResponse,
    path: string,
  ): void {
    const { id, ids } = this.parts.identity;
    const [, kind, hex = ''] = /^\/raft\/stream\/(msgapp|message)\/([^/]*)$/.exec(path) ?? [];
    const from = parseHexId(hex);
    if (kind === undefined) return sendText(response, 404, 'invalid path\n');
    if (from === null || from === 0n) return sendText(response, 404, 'invalid from\n');
    const sender = ids.find(from);
    if (sender !== null && handler.membership()?.isRemoved(sender) === true) {
      return sendText(response, 410, 'removed member\n');
    }
    if (headerText(request.headers, 'X-Raft-To') !== hexOf(id, ids)) {
      return sendText(response, 412, 'to field mismatch\n');
    }
    if (sender !== null && this.parts.onStream(sender, kind as StreamKind, response)) return;
    this.recordSender(request);
    sendText(response, 404, 'error sender not found\n');
  }

  private onPost(handler: PeerHandler, request: IncomingMessage, response: ServerResponse): void {
    readBytes(request, response, messageBytesMax, 'error reading raft message', (bytes) => {
      const message = this.decode(bytes, response);
      if (message === undefined || refusesRemoved(handler, message, response)) return;
      if (message !== null && message.type !== MessageType.snap) handler.onMessage(message);
      response.writeHead(204).end();
    });
  }

  /**
   * Decodes a Raft message. Returns null for a type that peers must not send. If the message is malformed,
   * responds with 400 and returns undefined.
   */
  private decode(bytes: Uint8Array, response: ServerResponse): Message | null | undefined {
    try {
      return decodePeerMessage(bytes, this.parts.identity.ids);
    } catch (error) {
      if (!(error instanceof ProtobufError)) throw error;
      sendText(response, 400, 'error unmarshalling raft message\n');
      return undefined;
    }
  }
}

function refusesRemoved(handler: PeerHandler, message: Message | null, response: ServerResponse): boolean {
  if (message === null || handler.membership()?.isRemoved(message.from) !== true) return false;
  sendText(response, 403, 'cannot process message from removed member\n');
  return true;
}

interface SnapshotReceiverParts {
  readonly handler: Pick<PeerHandler, 'receiveSnapshot'>;
  readonly ids: NodeIdTable;
  readonly response: ServerResponse;
  /** If the sender was removed from the cluster, sends an error response and returns true. */
  readonly isRefused: (message: Message) => boolean;
}

/**
 * Receives a snapshot: a length-prefixed message followed by the raw database. The database streams to disk,
 * so memory does not limit its size. Responds once Raft has the snapshot.
 */
export function receiveSnapshot(request: IncomingMessage, parts: SnapshotReceiverParts): void {
  const receiver = new SnapshotReceiver(parts);
  request.setTimeout(readTimeoutMs, () => receiver.fail('i/o timeout'));
  request.on('error', () => undefined);
  request.on('data', (chunk: Buffer) => receiver.take(chunk));
  request.on('end', () => {
    request.setTimeout(0);
    receiver.finish();
  });
  request.on('close', () => receiver.fail('unexpected EOF'));
}

class SnapshotReceiver {
  private readonly parts: SnapshotReceiverParts;
  private readonly feed: ByteFeed;
  private message: Message | null | undefined;
  private receipt: SnapshotReceipt | null = null;
  private hasBytes = false;
  private isOver = false;

  constructor(parts: SnapshotReceiverParts) {
    this.parts = parts;
    const take = (message: Message | null): void => void (this.message = message);
    this.feed = new ByteFeed(
      (function* () {
        take(yield* readFramedMessage(parts.ids));
      })(),
    );
  }

  take(chunk: Buffer): void {
    if (this.isOver) return;
    this.hasBytes ||= chunk.length > 0;
    if (this.receipt !== null) return this.receipt.write(chunk);
    try {
      this.feed.push(chunk);
    } catch (error) {
      if (error instanceof RangeError) return this.fail('rafthttp: error limit exceeded');
      if (error instanceof ProtobufError) return this.fail(error.message);
      throw error;
    }
    if (this.message !== undefined) this.begin(this.message);
  }

  /** Handles the complete snapshot message. The database follows it. */
  private begin(message: Message | null): void {
    if (message?.type !== MessageType.snap) return this.end(400, 'wrong raft message type');
    const { handler, isRefused } = this.parts;
    if (isRefused(message)) {
      this.isOver = true;
      return;
    }
    this.receipt = handler.receiveSnapshot(message);
    if (this.receipt === null) this.end(503, 'not ready');
    else this.receipt.write(this.feed.takeRest());
  }

  finish(): void {
    if (this.isOver) return;
    if (this.receipt === null) return this.fail(this.hasBytes ? 'unexpected EOF' : 'EOF');
    const { receipt } = this;
    const { response } = this.parts;
    this.isOver = true;
    receipt.finish((refused) => {
      if (refused === null) response.writeHead(204).end();
      else sendText(response, 500, `failed to save KV snapshot (${refused})\n`);
    });
  }

  /** Aborts the transfer and responds with etcd's error message. */
  fail(reason: string): void {
    if (this.isOver) return;
    const { receipt } = this;
    receipt?.abort();
    if (receipt === null) this.end(400, `failed to decode raft message (${reason})`);
    else this.end(500, `failed to save KV snapshot (${reason})`);
  }

  private end(status: number, text: string): void {
    this.isOver = true;
    const { response } = this.parts;
    response.setHeader('Connection', 'close');
    sendText(response, status, `${text}\n`);
  }
}
