/**
 * The frames of HTTP/2 (RFC 9113, section 4.1). The client sends a fixed preface before its first frame.
 *
 *     length, 3 bytes | type | flags | stream, 4 bytes | payload
 *
 * The length field limits a frame to 16 MiB. `Http2Decoder` keeps no state of streams, settings or header
 * compression, and skips the preface unchecked. So no input is malformed.
 */
import { concatBytes } from '../../core/base/bytes.ts';
import { Decoder, readBigEndian } from './decoder.ts';
import { type HeaderList, HpackDecoder } from './hpack.ts';

/** The client's first bytes (section 3.4). */
export const http2Preface = 'PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n';
/** The size of a frame without its payload. */
export const frameHeaderBytes = 9;
/** The types of frames (section 6). */
export const FrameType = {
  data: 0,
  headers: 1,
  reset: 3,
  settings: 4,
  pushPromise: 5,
  ping: 6,
  goAway: 7,
  window: 8,
  continuation: 9,
} as const;
/** The bits of a frame's flags. Their meaning depends on its type. */
export const FrameFlag = { endStream: 1, ack: 1, endHeaders: 4, padded: 8, priority: 32 } as const;

const priorityBytes = 5;
const streamIdBytes = 4;

/** A frame, from the offset `start` up to `end`. */
export interface Http2Frame {
  readonly type: number;
  readonly flags: number;
  readonly stream: number;
  /** The payload without padding, a priority or a promised stream. Empty if those do not fit in it. */
  readonly content: Uint8Array;
  /** The size of the whole payload, which is what flow control counts. */
  readonly payloadBytes: number;
  readonly start: number;
  readonly end: number;
}

function contentOf(type: number, flags: number, payload: Uint8Array): Uint8Array {
  const isPromise = type === FrameType.pushPromise;
  if (type !== FrameType.data && type !== FrameType.headers && !isPromise) return payload;
  const isPadded = (flags & FrameFlag.padded) !== 0;
  const hasPriority = type === FrameType.headers && (flags & FrameFlag.priority) !== 0;
  const end = payload.length - (isPadded ? (payload[0] ?? 0) : 0);
  const start = (isPadded ? 1 : 0) + (hasPriority ? priorityBytes : 0) + (isPromise ? streamIdBytes : 0);
  return payload.subarray(start, Math.max(0, end));
}

/** Decodes the frames that one side of a connection sends. */
export class Http2Decoder extends Decoder<Http2Frame> {
  private readonly sender: 'client' | 'server';

  constructor(sender: 'client' | 'server', offset = 0) {
    super(offset);
    this.sender = sender;
  }

  protected *decode(): Generator<Http2Frame | 'incomplete', void, void> {
    if (this.sender === 'client') yield* this.read(http2Preface.length);
    for (;;) {
      const start = this.offset;
      const header = yield* this.read(frameHeaderBytes);
      const payload = yield* this.read(readBigEndian(header, 0, 3));
      const [type, flags] = [header[3] as number, header[4] as number];
      // The highest bit is reserved, and a receiver must ignore it.
      const stream = readBigEndian(header, 5, 4) & 0x7fff_ffff;
      const content = contentOf(type, flags, payload);
      yield { type, flags, stream, content, payloadBytes: payload.length, start, end: this.offset };
    }
  }
}

/** A part of a request or a response, or the reset of its stream. */
export type StreamPart = Pick<Http2Frame, 'stream' | 'start' | 'end'> &
  Readonly<
    | { kind: 'headers'; headers: HeaderList; endsStream: boolean }
    | { kind: 'data'; bytes: Uint8Array }
    | { kind: 'reset' }
  >;

const headerFrames = new Set<number>([FrameType.headers, FrameType.pushPromise, FrameType.continuation]);

/** Decodes what one side sends on its streams. Frames about the connection, such as pings, are skipped. */
export class Http2Streams {
  /** Whether headers could not be decompressed. All later ones depend on them, so decoding has ended. */
  isMalformed = false;
  private readonly frames: Http2Decoder;
  private readonly hpack = new HpackDecoder();
  /** The frames of the header block that is in progress. */
  private readonly block: Http2Frame[] = [];

  constructor(sender: 'client' | 'server', offset = 0) {
    this.frames = new Http2Decoder(sender, offset);
  }

  /** Adds the next bytes, and returns the parts that they complete. */
  push(bytes: Uint8Array): StreamPart[] {
    return this.pushFrames(bytes).flatMap(({ part }) => part ?? []);
  }

  /** Like `push`, but returns every frame, with the part that it completes. */
  pushFrames(bytes: Uint8Array): { readonly frame: Http2Frame; readonly part: StreamPart | undefined }[] {
    if (this.isMalformed) return [];
    return Array.from(this.frames.push(bytes), (frame) => ({ frame, part: this.partOf(frame) }));
  }

  private partOf(frame: Http2Frame): StreamPart | undefined {
    const { type, flags, stream, content, start, end } = frame;
    if (this.isMalformed) return undefined;
    if (type === FrameType.data) return { kind: 'data', bytes: content, stream, start, end };
    if (type === FrameType.reset) return { kind: 'reset', stream, start, end };
    if (!headerFrames.has(type)) return undefined;
    this.block.push(frame);
    return (flags & FrameFlag.endHeaders) === 0 ? undefined : this.endBlock(end);
  }

  private endBlock(end: number): StreamPart | undefined {
    const { type, flags, stream, start } = this.block[0] as Http2Frame;
    const fragments = this.block.splice(0).map(({ content }) => content);
    const headers = this.hpack.decode(concatBytes(fragments));
    this.isMalformed = headers === null;
    // A promise is no part of the response. It is decompressed because later blocks may refer to its headers.
    if (headers === null || type !== FrameType.headers) return undefined;
    return { kind: 'headers', headers, endsStream: (flags & FrameFlag.endStream) !== 0, stream, start, end };
  }
}
