/**
 * What other members send to /raft: single messages, requests for streams, snapshots. Each is looked at first: another cluster's members, versions
 * that do not fit and removed members are refused, in etcd's words.
 */
import type { IncomingMessage, ServerResponse } from 'node:http';
import type { NodeId, NodeIdTable } from '../../base/ids.ts';
import { ProtobufError } from '../../base/protobuf.ts';
import { type Message, MessageType } from '../../raft/message.ts';
import { etcdVersion } from '../../version.ts';
import { answerText } from '../endpoints/reply.ts';
import type { PeerHandler, SnapshotReceipt } from '../host/network.ts';
import { methodNotAllowed, readBytes } from './calls.ts';
import {
  headerText,
  hexOf,
  type Identity,
  incompatibility,
  parseHexId,
  programHeader,
  senderOf,
} from './dialer.ts';
import { silenceMsMax, type StreamKind } from './remote_peer.ts';
import { ByteFeed, decodePeerMessage, messageBytesMax, readFramedMessage } from './streams.ts';

interface RaftRequestParts {
  readonly identity: Identity;
  /** Null: not started, or stopped. */
  readonly handler: () => PeerHandler | null;
  /** A member is heard from, and says where it is found. */
  readonly onSender: (id: bigint, peerUrls: readonly string[]) => void;
  /** A known member asks for a stream. False: it is not known. */
  readonly onStream: (from: NodeId, kind: StreamKind, response: ServerResponse) => boolean;
}

/** Everything below /raft: messages, streams, snapshots. */
export class RaftRequests {
  private readonly parts: RaftRequestParts;

  constructor(parts: RaftRequestParts) {
    this.parts = parts;
  }

  /** False: not one of its paths. */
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
    if (isStream) response.setHeader('X-Server-Version', etcdVersion);
    const handler = this.parts.handler();
    const refused = incompatibility(request.headers, identity.clusterId);
    if (request.method !== method) methodNotAllowed(response, method);
    else if (refused !== null) answerText(response, 412, `${refused}\n`);
    else if (handler === null) answerText(response, 503, 'not ready\n');
    else if (isStream) this.onStream(handler, request, response, path);
    else {
      this.noteSender(request);
      if (path === '/raft') this.onPost(handler, request, response);
      else {
        const isFromRemoved = (message: Message): boolean => refusesRemoved(handler, message, response);
        receiveSnapshot(request, { handler, ids: identity.ids, response, isRefused: isFromRemoved });
      }
    }
    return true;
  }

  /** A member that has just been added learns so where to answer to. */
  private noteSender({ headers }: IncomingMessage): void {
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
    if (kind === undefined) return answerText(response, 404, 'invalid path\n');
    if (from === null || from === 0n) return answerText(response, 404, 'invalid from\n');
    const sender = ids.find(from);
    if (sender !== null && handler.membership()?.isRemoved(sender) === true) {
      return answerText(response, 410, 'removed member\n');
    }
    if (headerText(request.headers, 'X-Raft-To') !== hexOf(id, ids)) {
      return answerText(response, 412, 'to field mismatch\n');
    }
    if (sender !== null && this.parts.onStream(sender, kind as StreamKind, response)) return;
    this.noteSender(request);
    answerText(response, 404, 'error sender not found\n');
  }

  private onPost(handler: PeerHandler, request: IncomingMessage, response: ServerResponse): void {
    readBytes(request, response, messageBytesMax, 'error reading raft message', (bytes) => {
      const message = this.decode(bytes, response);
      if (message === undefined || refusesRemoved(handler, message, response)) return;
      if (message !== null && message.type !== MessageType.snap) handler.onMessage(message);
      response.writeHead(204).end();
    });
  }

  /** Undefined: it can't be read, which is answered. */
  private decode(bytes: Uint8Array, response: ServerResponse): Message | null | undefined {
    try {
      return decodePeerMessage(bytes, this.parts.identity.ids);
    } catch (error) {
      if (!(error instanceof ProtobufError)) throw error;
      answerText(response, 400, 'error unmarshalling raft message\n');
      return undefined;
    }
  }
}

function refusesRemoved(handler: PeerHandler, message: Message | null, response: ServerResponse): boolean {
  if (message === null || handler.membership()?.isRemoved(message.from) !== true) return false;
  answerText(response, 403, 'cannot process message from removed member\n');
  return true;
}

interface SnapshotReceiverParts {
  readonly handler: Pick<PeerHandler, 'receiveSnapshot'>;
  readonly ids: NodeIdTable;
  readonly response: ServerResponse;
  /** Answers, and returns true, if the message comes from a member that was removed. */
  readonly isRefused: (message: Message) => boolean;
}

/**
 * Takes a posted snapshot: its message with its length, then the database as it is. That goes to the disk as it comes, so that its
 * size is no matter of memory; it is answered when raft has it.
 */
export function receiveSnapshot(request: IncomingMessage, parts: SnapshotReceiverParts): void {
  const receiver = new SnapshotReceiver(parts);
  request.setTimeout(silenceMsMax, () => receiver.fail('i/o timeout'));
  request.on('error', () => undefined);
  request.on('data', (piece: Buffer) => receiver.take(piece));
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

  take(piece: Buffer): void {
    if (this.isOver) return;
    this.hasBytes ||= piece.length > 0;
    if (this.receipt !== null) return this.receipt.write(piece);
    try {
      this.feed.push(piece);
    } catch (error) {
      if (error instanceof RangeError) return this.fail('rafthttp: error limit exceeded');
      if (error instanceof ProtobufError) return this.fail(error.message);
      throw error;
    }
    if (this.message !== undefined) this.begin(this.message);
  }

  /** The message is whole: the database is next. */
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
      else answerText(response, 500, `failed to save KV snapshot (${refused})\n`);
    });
  }

  /** Whoever sent it is told what etcd's members say, if it is still there. */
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
    answerText(response, status, `${text}\n`);
  }
}
