/**
 * Finds the Raft messages on one connection to a member's peer port. The protocol, rafthttp, is HTTP/1.1:
 *
 *     GET  /raft/stream/msgapp/ID    the chunked response is an endless stream of appends
 *     GET  /raft/stream/message/ID   the same for all other messages
 *     POST /raft                     the request's body is one message, while no stream is open
 *     POST /raft/snapshot            the request's body is a MsgSnap with its length, then the database
 *
 * Other requests, such as probes and forwarded lease renewals, carry no Raft message. A direction that cannot
 * be parsed, such as one with TLS, is ignored from there on.
 */
import { concatBytes } from '../../../../core/base/bytes.ts';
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
import { HttpDecoder } from '../../../protocols/http1.ts';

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
    return this.seen.getOrInsertComputed(foreign, () => this.seen.size as NodeId);
  }
}

/** The consumer of one request's or response's body. */
interface BodyReader {
  push(part: Uint8Array): unknown;
  end?(): void;
}

interface Direction {
  readonly decoder: HttpDecoder;
  /** Null if the current body carries no Raft message. */
  body: BodyReader | null;
}

/** The two directions of one connection. */
export class PeerConnection {
  private readonly ids: SeenIds;
  /** The methods and targets of the requests whose response has not begun. */
  private readonly unanswered: string[] = [];
  private readonly directions: Record<'client' | 'server', Direction | null> = {
    client: { decoder: new HttpDecoder('request'), body: null },
    server: { decoder: new HttpDecoder('response'), body: null },
  };
  private found: PeerMessage[] = [];

  constructor(ids: SeenIds) {
    this.ids = ids;
  }

  /** Takes the next bytes that one side has sent, and returns the messages that end in them. */
  push(sender: 'client' | 'server', bytes: Uint8Array): readonly PeerMessage[] {
    const direction = this.directions[sender];
    if (direction === null) return [];
    this.found = [];
    try {
      for (const part of direction.decoder.push(bytes)) {
        if (part.kind === 'head')
          direction.body =
            sender === 'client' ? this.beginRequest(part.title) : this.beginResponse(part.status);
        else if (part.kind === 'body') direction.body?.push(part.bytes);
        else if (part.kind === 'end') direction.body?.end?.();
      }
    } catch (error) {
      if (!(error instanceof ProtobufError || error instanceof RangeError)) throw error;
      this.directions[sender] = null;
    }
    return this.found;
  }

  private readonly add = (message: Message | null, snapshotBytes = 0): void => {
    if (message !== null) this.found.push({ message, snapshotBytes });
  };

  private beginRequest(request: string): BodyReader | null {
    this.unanswered.push(request);
    if (request === 'POST /raft/snapshot') return this.snapshotReader();
    if (request !== 'POST /raft') return null;
    const parts: Uint8Array[] = [];
    return {
      push: (part) => parts.push(part),
      end: () => this.add(decodePeerMessage(concatBytes(parts), this.ids)),
    };
  }

  /** The receiver gives the message to Raft only once it has the whole database. */
  private snapshotReader(): BodyReader {
    const { ids } = this;
    let message: Message | null = null;
    const feed = new ByteFeed(
      (function* (): FrameReader {
        message = yield* readFramedMessage(ids);
      })(),
    );
    let size = 0;
    return {
      push(part) {
        size += part.length;
        if (message === null) feed.push(part);
      },
      end: () => this.add(message, size),
    };
  }

  private beginResponse(status: number): BodyReader | null {
    const request = this.unanswered.shift() ?? '';
    if (status !== 200) return null;
    if (request.startsWith('GET /raft/stream/message/'))
      return new ByteFeed(readMessages(this.ids, this.add));
    if (!request.startsWith('GET /raft/stream/msgapp/')) return null;
    return new ByteFeed(readAppends(this.ids, { local: noNode, remote: noNode }, this.add));
  }
}
