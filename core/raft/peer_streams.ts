/**
 * The wire formats of the two streams on which etcd's peer protocol, rafthttp, carries Raft messages.
 *
 * On the message stream, each frame is a big-endian 64-bit length followed by a raftpb.Message.
 *
 * The append stream (msgAppV2) omits the fields that follow from the previous frame. The first byte gives the
 * frame type:
 *
 *     2  full message: term 3, entries 11 and 12 after index 10
 *     1  entries only: entry 13, commit index 12     same term, continues the previous frame
 *     0  heartbeat                                   keeps the connection alive
 *     2  full message: term 4, ...                   needed after a new term or a gap
 */
import { bigEndian64, concatBytes } from '../base/bytes.ts';
import { type NodeId, type NodeIdTable, noNode } from '../base/ids.ts';
import { ProtobufError, ProtobufReader } from '../base/protobuf.ts';
import { emptySnapshot, type Entry } from './entry.ts';
import { type Message, MessageType } from './message.ts';
import { decodeEntry, encodeEntry, encodeWith, readMessage, writeMessage } from './wire.ts';

/** The largest accepted peer message, as in etcd. */
export const messageBytesMax = 512 * 1024 * 1024;
const Kind = { heartbeat: 0, entries: 1, message: 2 } as const;
const heartbeatBytes = Uint8Array.of(Kind.heartbeat);
const entriesByte = Uint8Array.of(Kind.entries);
const messageByte = Uint8Array.of(Kind.message);

/** The limit on entries per append. Each entry takes at least 4 bytes (two fields). */
const entriesMax = messageBytesMax / 4;

export class AppendEncoder implements StreamEncoder {
  private readonly ids: NodeIdTable;
  private term = 0;
  private index = 0;

  constructor(ids: NodeIdTable) {
    this.ids = ids;
  }

  heartbeat(): Uint8Array {
    return heartbeatBytes;
  }

  encode(message: Message): readonly Uint8Array[] {
    if (message.type !== MessageType.app) return this.whole(message, 0);
    const { index, logTerm, term, entries, commit } = message;
    if (index !== this.index || logTerm !== this.term || logTerm !== term) {
      return this.whole(message, entries.at(-1)?.index ?? index);
    }
    const parts: Uint8Array[] = [entriesByte, bigEndian64(entries.length)];
    for (const entry of entries) {
      const bytes = encodeEntry(entry);
      parts.push(bigEndian64(bytes.length), bytes);
    }
    this.index += entries.length;
    parts.push(bigEndian64(commit));
    return parts;
  }

  private whole(message: Message, lastIndex: number): readonly Uint8Array[] {
    this.term = message.term;
    this.index = lastIndex;
    const bytes = encodePeerMessage(message, this.ids);
    return [messageByte, bigEndian64(bytes.length), bytes];
  }
}

/** The two members that a stream connects. Entries-only frames omit them. */
interface StreamEnds {
  readonly local: NodeId;
  readonly remote: NodeId;
}

/**
 * Parses the frames of a stream and passes each Raft message to `onMessage`. Throws ProtobufError or
 * RangeError on malformed input.
 */
export function* readAppends(
  ids: NodeIdTable,
  { local: to, remote: from }: StreamEnds,
  onMessage: (message: Message) => void,
): FrameReader {
  let term = 0;
  let index = 0;
  for (;;) {
    const kind = (yield 1)[0];
    if (kind === Kind.heartbeat) continue;
    if (kind === Kind.entries) {
      const entries: Entry[] = [];
      const start = index;
      for (let left = yield* readLength(entriesMax); left > 0; left--) {
        const entry = decodeEntry(yield yield* readLength(messageBytesMax));
        index = entry.index;
        entries.push(entry);
      }
      const commit = yield* readLength(Number.MAX_SAFE_INTEGER);
      onMessage({ type: MessageType.app, to, from, term, logTerm: term, index: start, entries, commit });
    } else if (kind === Kind.message) {
      const message = yield* readFramedMessage(ids);
      if (message === null) continue;
      term = message.term;
      if (message.type === MessageType.app) index = message.entries.at(-1)?.index ?? message.index;
      onMessage(message);
    } else throw new RangeError(`unknown frame type ${kind} on an append stream`);
  }
}

/** Encodes messages for one kind of stream. */
export interface StreamEncoder {
  encode(message: Message): readonly Uint8Array[];
  /** Returns a keep-alive frame. */
  heartbeat(): Uint8Array;
}

export class MessageEncoder implements StreamEncoder {
  private readonly ids: NodeIdTable;
  private readonly beat: Uint8Array;

  constructor(ids: NodeIdTable) {
    this.ids = ids;
    const { heartbeat } = MessageType;
    const message = { type: heartbeat, to: noNode, from: noNode, term: 0, commit: 0, context: '' } as Message;
    this.beat = concatBytes(this.encode(message));
  }

  encode(message: Message): readonly Uint8Array[] {
    const bytes = encodePeerMessage(message, this.ids);
    return [bigEndian64(bytes.length), bytes];
  }

  heartbeat(): Uint8Array {
    return this.beat;
  }
}

/**
 * Parses the frames of a stream and passes each Raft message to `onMessage`. Throws ProtobufError or
 * RangeError on malformed input.
 */
export function* readMessages(ids: NodeIdTable, onMessage: (message: Message) => void): FrameReader {
  for (;;) {
    const message = yield* readFramedMessage(ids);
    if (message !== null && !isLinkHeartbeat(message)) onMessage(message);
  }
}

/** Reads one length-prefixed message. */
export function* readFramedMessage(ids: NodeIdTable): Generator<number, Message | null, Uint8Array> {
  const length = yield* readLength(messageBytesMax);
  return decodePeerMessage(yield length, ids);
}

function isLinkHeartbeat({ type, from, to }: Message): boolean {
  return type === MessageType.heartbeat && from === noNode && to === noNode;
}

/** An incremental parser. It yields the number of bytes it needs and is resumed with exactly that many. */
export type FrameReader = Generator<number, void, Uint8Array>;
const noBytes = new Uint8Array(0);

/** Returns a plain Uint8Array view. The core expects `slice` to copy, which Buffer's does not. */
export function plainBytes({ buffer, byteOffset, length }: Uint8Array): Uint8Array {
  return new Uint8Array(buffer, byteOffset, length);
}

/** Buffers incoming chunks and feeds a `FrameReader` the byte counts that it requests. */
export class ByteFeed {
  private readonly reader: FrameReader;
  private wanted = 0;
  private ended = false;
  private head: Uint8Array = noBytes;
  private rest: Uint8Array[] = [];
  private held = 0;

  constructor(reader: FrameReader) {
    this.reader = reader;
    this.want(reader.next());
  }

  private want({ done, value }: IteratorResult<number, void>): void {
    if (done === true) this.ended = true;
    else this.wanted = value as number;
  }

  /**
   * Adds a chunk and runs the reader as far as the buffered bytes allow. Errors from the reader propagate.
   */
  push(chunk: Uint8Array): void {
    this.rest.push(plainBytes(chunk));
    this.held += chunk.length;
    while (!this.ended && this.held >= this.wanted) this.want(this.reader.next(this.take(this.wanted)));
  }

  /** Removes and returns the bytes that the reader has not consumed. */
  takeRest(): Uint8Array {
    return this.take(this.held);
  }

  private take(count: number): Uint8Array {
    if (this.head.length < count) {
      const isWhole = this.head.length === 0 && this.rest.length === 1;
      this.head = isWhole ? (this.rest[0] as Uint8Array) : concatBytes([this.head, ...this.rest]);
      this.rest = [];
    }
    const taken = this.head.subarray(0, count);
    this.head = this.head.subarray(count);
    this.held -= count;
    return taken;
  }
}

/** Reads a big-endian 64-bit length. Throws RangeError if it exceeds `limit`. */
function* readLength(limit: number): Generator<number, number, Uint8Array> {
  const bytes = yield 8;
  const length = Number(new DataView(bytes.buffer, bytes.byteOffset).getBigUint64(0));
  if (length > limit) throw new RangeError(`expected a frame of at most ${limit} bytes, found ${length}`);
  return length;
}

/** The message types that etcd 3.4 sends to peers. All other types are local to a member. */
const networkTypes: ReadonlySet<number> = new Set([
  MessageType.prop,
  MessageType.app,
  MessageType.appResp,
  MessageType.vote,
  MessageType.voteResp,
  MessageType.preVote,
  MessageType.preVoteResp,
  MessageType.snap,
  MessageType.heartbeat,
  MessageType.heartbeatResp,
  MessageType.transferLeader,
  MessageType.timeoutNow,
  MessageType.readIndex,
  MessageType.readIndexResp,
]);

export function encodePeerMessage(message: Message, ids: NodeIdTable): Uint8Array {
  return encodeWith((writer, value: Message) => writeMessage(writer, value, ids), message);
}

/**
 * Decodes a Raft message from a peer. Returns null for a type that is only valid within a member. Entry and
 * snapshot data are views into `bytes`. Throws ProtobufError on malformed input.
 */
export function decodePeerMessage(bytes: Uint8Array, ids: NodeIdTable): Message | null {
  if (!networkTypes.has(typeOf(bytes))) return null;
  const message = readMessage(new ProtobufReader(bytes), ids);
  if (message.type === MessageType.snap && message.snapshot === emptySnapshot) {
    throw new ProtobufError('a message of type MsgSnap without a snapshot');
  }
  return message;
}

/** Reads only the type of an encoded Raft message. Returns -1 if it has no type field. */
function typeOf(bytes: Uint8Array): number {
  const reader = new ProtobufReader(bytes);
  while (reader.next()) {
    if (reader.field === 1) return reader.uint();
    reader.skip();
  }
  return -1;
}
