/**
 * Follows the streams of an HTTP/2 connection, which include the calls of gRPC (see request_tap.ts).
 *
 * A stream waits for the server once the request is complete, unless flow control holds the response back. A
 * client gives up by resetting the stream, by closing the connection, or with gRPC's deadline. If the server
 * learns of that, its library ends the stream by itself, and only Go's runtime can tell whether the handler
 * has returned.
 */
import { codeNames } from '../../../core/base/grpc_codes.ts';
import { readBigEndian } from '../../protocols/decoder.ts';
import { grpcStatusOf } from '../../protocols/grpc.ts';
import { type HeaderList, headerOf } from '../../protocols/hpack.ts';
import {
  FrameFlag,
  frameHeaderBytes,
  FrameType,
  type Http2Frame,
  Http2Streams,
} from '../../protocols/http2.ts';
import type { ConnectionTap } from '../../world/tcp_segment.ts';
import type { TcpSocket } from '../../world/tcp_socket.ts';
import { isInterim } from './http_tap.ts';
import type { ProcessHost } from './process.ts';
import {
  namesOnlyEvents,
  type ReceivedRequest,
  type RequestFollower,
  type RequestObserver,
} from './received_request.ts';

/** A stream, as its runtime sees it. */
export interface ServedStream {
  /** Whether the stream is open, and its client is there. */
  readonly isOpen: boolean;
  /** Whether its handler still owes an end, once the client has left. The runtime sets it (default: no). */
  isHandled: () => boolean;
}

interface Stream extends ServedStream {
  isOpen: boolean;
  readonly request: ReceivedRequest;
  readonly acceptsOnlyEvents: boolean;
  /** Undefined once the request has ended, which an event stream does while it is open. */
  follower: RequestFollower | undefined;
  /** Whether the server has read all of the request. */
  isRead: boolean;
  /** Whether the runtime knows that it has a single response. */
  isUnary: boolean;
  /** The change of its flow-control window since it began. */
  creditBytes: number;
}

/** The size of a new window (RFC 9113, section 6.9.2), and the setting that changes it for streams. */
const defaultWindowBytes = 65_535;
const initialWindowSetting = 4;
const settingBytes = 6;
/** The places of a frame's type and stream, and a type that a receiver must ignore (section 4.1). */
const typeOffset = 3;
const streamIdOffset = 5;
const unknownFrameType = 0xf0;
const deadlineExceeded = codeNames.indexOf('DeadlineExceeded');

const endsData = ({ type, flags }: Http2Frame): boolean =>
  type === FrameType.data && (flags & FrameFlag.endStream) !== 0;

/** The server's end of an HTTP/2 connection. */
export class Http2RequestTap implements ConnectionTap {
  private readonly host: ProcessHost;
  private readonly socket: TcpSocket;
  private readonly observer: RequestObserver;
  private readonly onStream: (stream: ServedStream) => void;
  private readonly requests = new Http2Streams('client');
  private readonly responses = new Http2Streams('server');
  /** By id. A stream that its client has left stays until its runtime ends it. */
  private readonly streams = new Map<number, Stream>();
  private lastId = 0;
  private readBytes = 0;
  /** The offsets of the client's next frame, and of the last reset that was hidden. */
  private nextStart = -1;
  private hiddenStart = -1;
  private connectionWindowBytes = defaultWindowBytes;
  private initialWindowBytes = defaultWindowBytes;
  private hasClientGoneAway = false;

  constructor(
    host: ProcessHost,
    socket: TcpSocket,
    observer: RequestObserver,
    onStream: (stream: ServedStream) => void,
  ) {
    this.host = host;
    this.socket = socket;
    this.observer = observer;
    this.onStream = onStream;
  }

  onRead(bytes: Uint8Array): void {
    this.readBytes += bytes.length;
    for (const { frame, part } of this.requests.pushFrames(bytes)) {
      if (part?.kind === 'headers' && part.stream > this.lastId) this.begin(part.stream, part.headers);
      if (frame.stream === 0) this.onConnectionFrame(frame);
      this.nextStart = frame.end;
      this.hideReset(frame.start, bytes);
      const stream = this.streams.get(frame.stream);
      if (stream === undefined || frame.start === this.hiddenStart) continue;
      if (frame.type === FrameType.window) stream.creditBytes += incrementOf(frame);
      else if (part?.kind === 'reset') this.leave(stream);
      else stream.isRead ||= endsData(frame) || (part?.kind === 'headers' && part.endsStream);
    }
    // Go reads a frame's header before its payload.
    this.hideReset(this.nextStart, bytes);
  }

  onWrite(bytes: Uint8Array): void {
    for (const { frame, part } of this.responses.pushFrames(bytes)) {
      if (part?.kind === 'data') this.connectionWindowBytes -= frame.payloadBytes;
      const stream = this.streams.get(frame.stream);
      if (stream?.isOpen !== true || part === undefined) continue;
      if (part.kind === 'reset') this.leave(stream);
      else if (part.kind === 'headers') this.onResponseHeaders(part.stream, stream, part);
      else if (endsData(frame)) this.end(part.stream, true);
      else stream.creditBytes -= frame.payloadBytes;
    }
  }

  onClose(): void {
    const { socket } = this;
    const isClosedByServer = socket.isEstablished && !socket.hasPeerEnded && !this.hasClientGoneAway;
    for (const [id, stream] of this.streams)
      if (isClosedByServer && stream.isOpen) this.end(id, false);
      else this.leave(stream);
  }

  hidesClose(isByFault: boolean): boolean {
    return this.streams.keys().some((id) => this.keepsWaiting(id, isByFault));
  }

  /** Whether the server is not to learn that the client of a stream has given up. */
  keepsWaiting(id: number, isByFault = false): boolean {
    const stream = this.streams.get(id);
    return stream?.isOpen === true && stream.isRead && stream.follower?.keepsWaiting(isByFault) === true;
  }

  /** Records that a stream is a call with a single response, which only its runtime knows. */
  setUnary(id: number): void {
    const stream = this.streams.get(id);
    if (stream === undefined) return;
    stream.isUnary = true;
    stream.request.mayBeStream = false;
  }

  private begin(id: number, headers: HeaderList): void {
    const { socket } = this;
    const method = headerOf(headers, ':method') ?? '';
    const request: ReceivedRequest = {
      method,
      authority: headerOf(headers, ':authority') ?? '',
      target: headerOf(headers, ':path') ?? '',
      client: socket.remote.machine,
      server: socket.local.machine,
      hasHead: false,
      // The bytes of a unary call and of a stream are the same.
      mayBeStream: /^application\/(?:grpc|connect\+)/.test(headerOf(headers, 'content-type') ?? ''),
      awaitsServer: () => this.awaitsServer(stream),
    };
    const stream: Stream = {
      request,
      isOpen: true,
      isHandled: () => false,
      acceptsOnlyEvents: namesOnlyEvents({ headers }, 'accept'),
      follower: method === 'CONNECT' ? undefined : this.observer(request),
      isRead: false,
      isUnary: false,
      creditBytes: 0,
    };
    this.streams.set((this.lastId = id), stream);
    this.onStream(stream);
  }

  /**
   * Hides the frame at the offset `start` by changing its type, if it resets a stream whose client keeps
   * waiting. Its whole header must be in `bytes`, which the server is about to read.
   */
  private hideReset(start: number, bytes: Uint8Array): void {
    const at = start - (this.readBytes - bytes.length);
    // The first bytes are only a copy of what the server reads.
    if (at < 0 || at + frameHeaderBytes > bytes.length || this.readBytes === bytes.length) return;
    const id = readBigEndian(bytes, at + streamIdOffset, 4);
    if (bytes[at + typeOffset] !== FrameType.reset || !this.keepsWaiting(id)) return;
    bytes[at + typeOffset] = unknownFrameType;
    this.hiddenStart = start;
  }

  private onConnectionFrame(frame: Http2Frame): void {
    const { type, content } = frame;
    if (type === FrameType.goAway) this.hasClientGoneAway = true;
    else if (type === FrameType.window) this.connectionWindowBytes += incrementOf(frame);
    else if (type === FrameType.settings)
      for (let at = 0; at + settingBytes <= content.length; at += settingBytes)
        if (readBigEndian(content, at, 2) === initialWindowSetting)
          this.initialWindowBytes = readBigEndian(content, at + 2, 4);
  }

  private onResponseHeaders(
    id: number,
    stream: Stream,
    { headers, endsStream }: { readonly headers: HeaderList; readonly endsStream: boolean },
  ): void {
    if (endsStream)
      return grpcStatusOf(headers)?.code === deadlineExceeded ? this.leave(stream) : this.end(id, true);
    if (isInterim(Number(headerOf(headers, ':status')))) return;
    stream.request.hasHead = true;
    stream.request.mayBeStream = !stream.isUnary;
    if (!namesOnlyEvents({ headers }, 'content-type')) return;
    stream.follower?.onEnd(false);
    stream.follower = undefined;
  }

  private leave(stream: Stream): void {
    stream.isOpen = false;
    stream.request.leftNs ??= this.host.world.scheduler.nowNs;
  }

  private end(id: number, hasResponse: boolean): void {
    const stream = this.streams.get(id);
    if (stream === undefined) return;
    this.streams.delete(id);
    stream.isOpen = false;
    stream.follower?.onEnd(hasResponse);
  }

  private awaitsServer(stream: Stream): boolean {
    const { socket } = this;
    // Even the headers of an event stream may wait for the first event.
    if (!stream.isRead || this.host.hasEnded || (stream.acceptsOnlyEvents && !stream.request.hasHead))
      return false;
    if (!stream.isOpen) return stream.isHandled();
    const windowBytes = Math.min(this.connectionWindowBytes, this.initialWindowBytes + stream.creditBytes);
    return windowBytes > 0 && (!socket.isEstablished || socket.hasRoom);
  }
}

/** Returns the number of bytes that a WINDOW_UPDATE adds. The highest bit is reserved. */
function incrementOf({ content }: Http2Frame): number {
  return content.length < 4 ? 0 : readBigEndian(content, 0, 4) & 0x7fff_ffff;
}
