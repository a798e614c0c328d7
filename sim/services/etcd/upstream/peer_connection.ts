/**
 * Finds the Raft messages on one connection to a member's peer port. The protocol, rafthttp, is HTTP/1.1:
 *
 *     GET  /raft/stream/msgapp/ID    the chunked response is an endless stream of appends
 *     GET  /raft/stream/message/ID   the same for all other messages
 *     POST /raft                     the request's body is one message, while no stream is open
 *     POST /raft/snapshot            the request's body is a MsgSnap with its length, then the database
 *
 * Other requests, such as probes and forwarded lease renewals, carry no Raft message. A direction that cannot be
 * parsed, such as one with TLS, is ignored from there on.
 */
import { concatBytes, fromBytes } from '../../../../core/base/bytes.ts';
import { type NodeId, NodeIdTable, noNode } from '../../../../core/base/ids.ts';
import { ProtobufError } from '../../../../core/base/protobuf.ts';
import type { Message } from '../../../../core/raft/message.ts';
import {
  ByteFeed,
  decodePeerMessage,
  type FrameReader,
  readAppends,
  readFramedMessage,
  readMessages,
} from '../../../../core/raft/peer_streams.ts';

/** A Raft message on the wire. The `from` and `to` of an append may be `noNode`. */
export interface PeerMessage {
  readonly message: Message;
  /** The size of the whole transfer if the message is a snapshot, and otherwise 0. */
  readonly snapshotBytes: number;
}

/** Gives every member id a number when it is first seen, because an observer is not told the membership. */
export class SeenIds extends NodeIdTable {
  private readonly seen = new Map<bigint, NodeId>([[0n, noNode]]);

  override find(foreign: bigint): NodeId {
    if (!this.seen.has(foreign)) this.seen.set(foreign, this.seen.size as NodeId);
    return this.seen.get(foreign) as NodeId;
  }
}

/** The two directions of one connection. */
export class PeerConnection {
  private readonly ids: SeenIds;
  /** The first lines of the requests whose response has not begun. */
  private readonly unanswered: string[] = [];
  private readonly feeds: Record<'client' | 'server', ByteFeed | null>;
  private found: PeerMessage[] = [];

  constructor(ids: SeenIds) {
    this.ids = ids;
    this.feeds = { client: new ByteFeed(this.readRequests()), server: new ByteFeed(this.readResponses()) };
  }

  /** Takes the next bytes that one side has sent, and returns the messages that end in them. */
  push(sender: 'client' | 'server', bytes: Uint8Array): readonly PeerMessage[] {
    this.found = [];
    try {
      this.feeds[sender]?.push(bytes);
    } catch (error) {
      if (!(error instanceof ProtobufError || error instanceof RangeError)) throw error;
      this.feeds[sender] = null;
    }
    return this.found;
  }

  private readonly add = (message: Message | null, snapshotBytes = 0): void => {
    if (message !== null) this.found.push({ message, snapshotBytes });
  };

  private *readRequests(): FrameReader {
    for (;;) {
      const head = yield* readHead();
      this.unanswered.push(head.firstLine);
      if (head.firstLine.startsWith('POST /raft ')) {
        const parts: Uint8Array[] = [];
        yield* readBody(head, (part) => parts.push(part));
        this.add(decodePeerMessage(concatBytes(parts), this.ids));
      } else if (head.firstLine.startsWith('POST /raft/snapshot ')) yield* this.readSnapshot(head);
      else yield* readBody(head, () => undefined);
    }
  }

  /** The receiver gives the message to Raft only once it has the whole database. */
  private *readSnapshot(head: HttpHead): FrameReader {
    const { ids } = this;
    let message: Message | null = null;
    const feed = new ByteFeed(
      (function* (): FrameReader {
        message = yield* readFramedMessage(ids);
      })(),
    );
    let size = 0;
    yield* readBody(head, (part) => {
      size += part.length;
      if (message === null) feed.push(part);
    });
    this.add(message, size);
  }

  private *readResponses(): FrameReader {
    for (;;) {
      const head = yield* readHead();
      const request = this.unanswered.shift() ?? '';
      const reader = head.firstLine.startsWith('HTTP/1.1 200 ') ? this.streamReader(request) : null;
      const feed = reader && new ByteFeed(reader);
      yield* readBody(head, (part) => feed?.push(part));
    }
  }

  private streamReader(request: string): FrameReader | null {
    if (request.startsWith('GET /raft/stream/message/')) return readMessages(this.ids, this.add);
    if (!request.startsWith('GET /raft/stream/msgapp/')) return null;
    return readAppends(this.ids, { local: noNode, remote: noNode }, this.add);
  }
}

// --- HTTP/1.1 (RFC 9112), as far as Go's net/http uses it between members

interface HttpHead {
  readonly firstLine: string;
  /** The body's size in bytes, unless it is chunked. */
  readonly length: number | 'chunked';
}

const lineBytesMax = 8192;
const newline = 10;

function* readLine(): Generator<number, string, Uint8Array> {
  let line = '';
  for (let byte = yield 1; byte[0] !== newline; byte = yield 1) {
    line += fromBytes(byte);
    if (line.length > lineBytesMax) throw new RangeError('expected the end of a line');
  }
  return line.trimEnd();
}

function* readHead(): Generator<number, HttpHead, Uint8Array> {
  const firstLine = yield* readLine();
  if (!firstLine.includes('HTTP/1.')) throw new RangeError('expected an HTTP message');
  let length: HttpHead['length'] = 0;
  for (let line = yield* readLine(); line !== ''; line = yield* readLine()) {
    if (/^transfer-encoding: *chunked$/i.test(line)) length = 'chunked';
    else if (/^content-length: *\d+$/i.test(line)) length = Number(line.slice(line.indexOf(':') + 1));
  }
  return { firstLine, length };
}

function* readBody({ length }: HttpHead, onPart: (part: Uint8Array) => unknown): FrameReader {
  if (length !== 'chunked') return void onPart(yield length);
  for (;;) {
    const size = Number.parseInt(yield* readLine(), 16);
    if (!(size >= 0)) throw new RangeError('expected the size of a chunk');
    onPart(yield size);
    // After the last chunk, which is empty, this is the end of the empty list of trailers.
    yield* readLine();
    if (size === 0) return;
  }
}
