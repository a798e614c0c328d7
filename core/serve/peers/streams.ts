/**
 * The bytes of the two streams between members. That of messages is simple: each is a length, big-endian in 64 bits, and a raftpb.Message. That of
 * appends (msgAppV2) leaves out what follows from what came before. A byte says what comes:
 *
 *     2  a whole message: term 3, entries 11 and 12 after index 10
 *     1  one entry, 13; commit index 12        it follows the last one, of the same term: nothing else needs to be said
 *     0                                        nothing: the connection lives
 *     2  a whole message: term 4, ...          another term, or a gap: all of it again
 */
import { bigEndian64 } from '../../base/bytes.ts';
import { type NodeId, type NodeIdTable, noNode } from '../../base/ids.ts';
import { ProtobufError, ProtobufReader } from '../../base/protobuf.ts';
import { emptySnapshot, type Entry } from '../../raft/entry.ts';
import { type Message, MessageType } from '../../raft/message.ts';
import { decodeEntry, encodeEntry, encodeWith, readMessage, writeMessage } from '../../raft/wire.ts';

/** etcd takes no longer message either. */
export const messageBytesMax = 512 * 1024 * 1024;
const Kind = { heartbeat: 0, entries: 1, message: 2 } as const;
const heartbeatBytes = Uint8Array.of(Kind.heartbeat);
const entriesByte = Uint8Array.of(Kind.entries);
const messageByte = Uint8Array.of(Kind.message);

/** Entries of one append: each is at least two fields. */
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

/** Who is at the two ends of a stream, which does not repeat it. */
interface StreamEnds {
  readonly local: NodeId;
  readonly remote: NodeId;
}

/** Throws ProtobufError and RangeError on bytes that are no such stream. */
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
    } else throw new RangeError(`an append stream with a frame of kind ${kind}`);
  }
}

/** How one kind of stream writes messages. */
export interface StreamEncoder {
  encode(message: Message): readonly Uint8Array[];
  /** What says only that the connection lives. */
  heartbeat(): Uint8Array;
}

export class MessageEncoder implements StreamEncoder {
  private readonly ids: NodeIdTable;
  private readonly beat: Uint8Array;

  constructor(ids: NodeIdTable) {
    this.ids = ids;
    const { heartbeat } = MessageType;
    const message = { type: heartbeat, to: noNode, from: noNode, term: 0, commit: 0, context: '' } as Message;
    this.beat = Buffer.concat(this.encode(message));
  }

  encode(message: Message): readonly Uint8Array[] {
    const bytes = encodePeerMessage(message, this.ids);
    return [bigEndian64(bytes.length), bytes];
  }

  heartbeat(): Uint8Array {
    return this.beat;
  }
}

/** Throws ProtobufError and RangeError on bytes that are no such stream. */
export function* readMessages(ids: NodeIdTable, onMessage: (message: Message) => void): FrameReader {
  for (;;) {
    const message = yield* readFramedMessage(ids);
    if (message !== null && !isLinkHeartbeat(message)) onMessage(message);
  }
}

/** One message with its length. */
export function* readFramedMessage(ids: NodeIdTable): Generator<number, Message | null, Uint8Array> {
  const length = yield* readLength(messageBytesMax);
  return decodePeerMessage(yield length, ids);
}

function isLinkHeartbeat({ type, from, to }: Message): boolean {
  return type === MessageType.heartbeat && from === noNode && to === noNode;
}

/** Reads a stream of frames: yields how many bytes it wants next, and is given exactly those. */
export type FrameReader = Generator<number, void, Uint8Array>;
const noBytes = new Uint8Array(0);

/** The same bytes as the core takes them: a Buffer's `slice` is no copy. */
export function plainBytes({ buffer, byteOffset, length }: Uint8Array): Uint8Array {
  return new Uint8Array(buffer, byteOffset, length);
}

/** Gives a frame reader the bytes that it wants, however they arrive. */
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

  /** Throws what the reader throws. */
  push(chunk: Uint8Array): void {
    this.rest.push(plainBytes(chunk));
    this.held += chunk.length;
    while (!this.ended && this.held >= this.wanted) this.want(this.reader.next(this.take(this.wanted)));
  }

  /** What came and was not asked for. */
  takeRest(): Uint8Array {
    return this.take(this.held);
  }

  private take(count: number): Uint8Array {
    if (this.head.length < count) {
      this.head =
        this.head.length === 0 && this.rest.length === 1 ? (this.rest[0] as Uint8Array) : this.join();
      this.rest = [];
    }
    const taken = this.head.subarray(0, count);
    this.head = this.head.subarray(count);
    this.held -= count;
    return taken;
  }

  private join(): Uint8Array {
    return plainBytes(Buffer.concat([this.head, ...this.rest]));
  }
}

/** The reader of one big-endian 64-bit length, which must not exceed the limit. Throws RangeError. */
function* readLength(limit: number): Generator<number, number, Uint8Array> {
  const bytes = yield 8;
  const length = Number(new DataView(bytes.buffer, bytes.byteOffset).getBigUint64(0));
  if (length > limit) throw new RangeError(`a frame of ${length} bytes, expected at most ${limit}`);
  return length;
}

/** What etcd 3.4 sends to other members; the rest is between raft and its own member. */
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
 * Null for a type that has no business on the network. Entry and snapshot data are views of `bytes`. Throws ProtobufError.
 */
export function decodePeerMessage(bytes: Uint8Array, ids: NodeIdTable): Message | null {
  if (!networkTypes.has(typeOf(bytes))) return null;
  const message = readMessage(new ProtobufReader(bytes), ids);
  if (message.type === MessageType.snap && message.snapshot === emptySnapshot) {
    throw new ProtobufError('a message of type MsgSnap without a snapshot');
  }
  return message;
}

/** -1: it names none. */
function typeOf(bytes: Uint8Array): number {
  const reader = new ProtobufReader(bytes);
  while (reader.next()) {
    if (reader.field === 1) return reader.uint();
    reader.skip();
  }
  return -1;
}
