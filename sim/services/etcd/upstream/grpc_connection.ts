/**
 * A synchronous gRPC client on one of the world's TCP connections: the part of HTTP/2 (RFC 9113) that gRPC
 * uses, without TLS. Node's `http2` cannot serve here, because it needs an event loop.
 *
 *     client   preface, SETTINGS            HEADERS, DATA (END_STREAM)
 *     server                      SETTINGS                              HEADERS, DATA, HEADERS (grpc-status)
 *
 * Like grpc-go, it sends no call before the server's SETTINGS. A call that ends before then has certainly had
 * no effect.
 */
import type { Connection, ConnectionEvents } from '../../../../core/client/balancer.ts';
import { GrpcDecoder } from '../../../protocols/grpc.ts';
import { encodeHeaders, type HeaderList, HpackDecoder } from '../../../protocols/hpack.ts';
import {
  FrameFlag,
  frameHeaderBytes,
  FrameType,
  Http2Decoder,
  type Http2Frame,
  http2Preface,
} from '../../../protocols/http2.ts';
import type { TcpSocket } from '../../../world/tcp_socket.ts';
import { TcpStream } from '../../../world/tcp_stream.ts';

/**
 * The outcome of a call: the server's status, `unsent` if the server has certainly not processed it, or
 * `lost` if it may have.
 */
export type CallEnd = { readonly code: number; readonly message: string } | 'unsent' | 'lost';

/** Receives a call's events. None arrives after `onEnd`, or after the call is cancelled. */
export interface CallHandler {
  onMessage(message: Uint8Array): void;
  onEnd(end: CallEnd): void;
}

const ErrorCode = { refusedStream: 7, cancel: 8 };
const initialWindowSetting = 4;
const frameBytesMax = 16_384;
const initialWindowBytes = 65_535;
/** The connection's receive window is this large, so that a call that is not read cannot block the others. */
const connectionWindowBytes = 1 << 30;
const noBytes: Buffer = Buffer.alloc(0);

function uint32(value: number): Buffer {
  const bytes = Buffer.alloc(4);
  bytes.writeUInt32BE(value);
  return bytes;
}

/** Reads the server's status from the headers that end a call. */
export function statusOf(trailers: ReadonlyMap<string, string>): Exclude<CallEnd, 'unsent'> {
  const code = trailers.get('grpc-status');
  const message = (trailers.get('grpc-message') ?? '').replace(/%([\da-f]{2})/gi, (_, hex: string) =>
    String.fromCharCode(Number.parseInt(hex, 16)),
  );
  return code === undefined ? 'lost' : { code: Number(code), message };
}

/** One call, which is one HTTP/2 stream. */
export class GrpcCall {
  /** The stream's id, or 0 while the call has not been sent. */
  id = 0;
  isStarted = false;
  unsent = noBytes;
  endsAfterUnsent = false;
  sendWindow = 0;
  readonly decoder = new GrpcDecoder();
  /** The messages that the handler has not accepted yet. */
  readonly unread: Uint8Array[] = [];
  /** The received bytes for which the server has not been given new window. */
  unacknowledgedBytes = 0;
  /** How many more messages the handler accepts. */
  credit = Infinity;
  /** The server's status, which waits for the unread messages. */
  end: CallEnd | null = null;
  readonly fields: HeaderList;
  readonly handler: CallHandler;

  constructor(fields: HeaderList, handler: CallHandler) {
    this.fields = fields;
    this.handler = handler;
  }
}

/** A client's connection to one server. */
export class GrpcConnection implements Connection {
  events: ConnectionEvents | null = null;
  private readonly stream: TcpStream;
  private readonly authority: string;
  private readonly hpack = new HpackDecoder();
  private readonly calls = new Set<GrpcCall>();
  private state: 'connecting' | 'ready' | 'draining' | 'closed' = 'connecting';
  private nextId = 1;
  /** The received bytes for which the connection's window has not been renewed. */
  private unacknowledgedBytes = 0;
  private readonly frames = new Http2Decoder('server');
  private output: Buffer[] = [];
  private headerBlock = { bytes: noBytes, endsStream: false };
  private sendWindow = initialWindowBytes;
  private initialSendWindow = initialWindowBytes;

  /** Takes over a socket that is connecting. `authority` is the server's `host:port`. */
  constructor(socket: TcpSocket, authority: string) {
    this.authority = authority;
    this.stream = new TcpStream(socket, {
      onData: (bytes) => (bytes === null ? this.close() : this.onData(bytes)),
      onError: () => this.close(),
    });
    this.output.push(Buffer.from(http2Preface));
    this.queueFrame(FrameType.settings, 0, 0, noBytes);
    this.queueFrame(FrameType.window, 0, 0, uint32(connectionWindowBytes));
    this.flush();
  }

  /** The state that both ends of its TCP connection share. */
  get path(): TcpSocket['path'] {
    return this.stream.socket.path;
  }

  /** Whether new calls can start on it. */
  get isUsable(): boolean {
    return this.state === 'connecting' || this.state === 'ready';
  }

  /** Whether a new call would be sent at once. */
  get isReady(): boolean {
    return this.state === 'ready';
  }

  /** Whether the network is losing what this end sends. */
  get isRetransmitting(): boolean {
    return this.stream.socket.retransmitNs > 0;
  }

  /** Creates a call of the method at `path`. It starts with `start` or its first `send`. */
  createCall(path: string, metadata: Readonly<Record<string, string>>, handler: CallHandler): GrpcCall {
    const fields = {
      ':method': 'POST',
      ':scheme': 'http',
      ':path': path,
      ':authority': this.authority,
      'content-type': 'application/grpc',
      te: 'trailers',
      ...metadata,
    };
    const call = new GrpcCall(Object.entries(fields), handler);
    this.calls.add(call);
    return call;
  }

  /** Whether the call has neither ended nor been cancelled. */
  isOpen(call: GrpcCall): boolean {
    return this.calls.has(call);
  }

  /** Sends the headers of a call that has no message yet. */
  start(call: GrpcCall): void {
    call.isStarted = true;
    this.flush();
  }

  /** Sends a message. `isLast` ends the client's side of the call. */
  send(call: GrpcCall, message: Uint8Array, isLast: boolean): void {
    call.unsent = Buffer.concat([call.unsent, Buffer.of(0), uint32(message.length), message]);
    call.endsAfterUnsent = isLast;
    this.start(call);
  }

  /**
   * Lets the handler receive `count` more messages, and passes on those that are waiting. Unread
   * messages use up the stream's window, which then blocks the server.
   */
  addCredit(call: GrpcCall, count: number): void {
    call.credit += count;
    this.deliver(call);
    this.flush();
  }

  /** Ends a call without notifying its handler. */
  cancel(call: GrpcCall): void {
    if (!this.calls.delete(call) || call.id === 0) return;
    this.queueFrame(FrameType.reset, 0, call.id, uint32(ErrorCode.cancel));
    this.flush();
  }

  ping(): void {
    this.queueFrame(FrameType.ping, 0, 0, Buffer.alloc(8));
    this.flush();
  }

  /** Resets the connection, and ends its calls. Their handlers are called before this returns. */
  close(): void {
    this.state = 'closed';
    this.stream.close('reset');
    this.events?.onClosed();
    for (const call of this.calls) this.endCall(call, call.id === 0 ? 'unsent' : 'lost');
  }

  private endCall(call: GrpcCall, end: CallEnd): void {
    if (this.calls.delete(call)) call.handler.onEnd(end);
  }

  // --- Sending

  private queueFrame(type: number, flags: number, id: number, payload: Buffer): void {
    const header = Buffer.alloc(frameHeaderBytes);
    header.writeUIntBE(payload.length, 0, 3);
    header.writeUInt8(type, 3);
    header.writeUInt8(flags, 4);
    header.writeUInt32BE(id, 5);
    this.output.push(header, payload);
  }

  /** Writes the queued frames, and as much of each call as the server's windows allow. */
  private flush(): void {
    if (this.state === 'closed') return;
    for (const call of this.calls) {
      if (call.id === 0 && call.isStarted && this.state === 'ready') this.open(call);
      while (call.id > 0) {
        const length = Math.min(call.unsent.length, call.sendWindow, this.sendWindow, frameBytesMax);
        if (length <= 0) break;
        const isLast = call.endsAfterUnsent && length === call.unsent.length;
        this.queueFrame(
          FrameType.data,
          isLast ? FrameFlag.endStream : 0,
          call.id,
          call.unsent.subarray(0, length),
        );
        call.unsent = call.unsent.subarray(length);
        call.sendWindow -= length;
        this.sendWindow -= length;
      }
    }
    if (this.output.length > 0) this.stream.write(Buffer.concat(this.output.splice(0)));
    // As gRPC's own clients do. A server that is stopping would wait a second for it.
    if (this.state === 'draining' && this.calls.size === 0) this.close();
  }

  private open(call: GrpcCall): void {
    call.id = this.nextId;
    call.sendWindow = this.initialSendWindow;
    this.nextId += 2;
    this.queueFrame(
      FrameType.headers,
      FrameFlag.endHeaders,
      call.id,
      Buffer.from(encodeHeaders(call.fields)),
    );
  }

  // --- Receiving

  private onData(bytes: Uint8Array): void {
    for (const frame of this.frames.push(bytes)) if (this.state !== 'closed') this.onFrame(frame);
    this.flush();
  }

  private onFrame({ type, flags, stream: id, content, payloadBytes }: Http2Frame): void {
    const call = id === 0 ? undefined : [...this.calls].find((each) => each.id === id);
    const payload = Buffer.from(content.buffer, content.byteOffset, content.length);
    switch (type) {
      case FrameType.data:
        this.renewWindow(payloadBytes);
        if (call === undefined) return;
        call.unread.push(...call.decoder.push(content));
        call.unacknowledgedBytes += payloadBytes;
        return this.deliver(call);
      case FrameType.headers:
        this.headerBlock = { bytes: noBytes, endsStream: (flags & FrameFlag.endStream) !== 0 };
        return this.onHeaderFragment(call, flags, payload);
      case FrameType.continuation:
        return this.onHeaderFragment(call, flags, payload);
      case FrameType.reset:
        if (call === undefined || call.end !== null) return;
        return this.endCall(call, payload.readUInt32BE(0) === ErrorCode.refusedStream ? 'unsent' : 'lost');
      case FrameType.settings:
        return (flags & FrameFlag.ack) === 0 ? this.onSettings(payload) : undefined;
      case FrameType.ping:
        return (flags & FrameFlag.ack) === 0
          ? this.queueFrame(FrameType.ping, FrameFlag.ack, 0, payload)
          : this.events?.onAlive();
      case FrameType.goAway:
        return this.onGoAway(payload.readUInt32BE(0));
      case FrameType.window:
        if (id === 0) this.sendWindow += payload.readUInt32BE(0);
        else if (call !== undefined) call.sendWindow += payload.readUInt32BE(0);
    }
  }

  private renewWindow(receivedBytes: number): void {
    this.unacknowledgedBytes += receivedBytes;
    if (this.unacknowledgedBytes < connectionWindowBytes / 2) return;
    this.queueFrame(FrameType.window, 0, 0, uint32(this.unacknowledgedBytes));
    this.unacknowledgedBytes = 0;
  }

  private onSettings(payload: Buffer): void {
    for (let at = 0; at < payload.length; at += 6) {
      if (payload.readUInt16BE(at) !== initialWindowSetting) continue;
      const change = payload.readUInt32BE(at + 2) - this.initialSendWindow;
      this.initialSendWindow += change;
      for (const call of this.calls) call.sendWindow += change;
    }
    this.queueFrame(FrameType.settings, FrameFlag.ack, 0, noBytes);
    if (this.state !== 'connecting') return;
    this.state = 'ready';
    this.events?.onAlive();
  }

  /** The server still completes the calls up to `lastId`, and has not processed the others. */
  private onGoAway(lastId: number): void {
    this.state = 'draining';
    this.events?.onClosed();
    for (const call of this.calls) if (call.id === 0 || call.id > lastId) this.endCall(call, 'unsent');
  }

  /** The headers of a cancelled call must be decoded too, because they change the compression state. */
  private onHeaderFragment(call: GrpcCall | undefined, flags: number, fragment: Buffer): void {
    const { headerBlock } = this;
    headerBlock.bytes = Buffer.concat([headerBlock.bytes, fragment]);
    if ((flags & FrameFlag.endHeaders) === 0) return;
    const fields = this.hpack.decode(headerBlock.bytes);
    // The compression state is lost, so no later block could be read.
    if (fields === null) return this.close();
    if (call === undefined || !headerBlock.endsStream) return;
    call.end = statusOf(new Map(fields));
    this.deliver(call);
  }

  private deliver(call: GrpcCall): void {
    while (this.calls.has(call) && call.unread.length > 0) {
      if (call.credit === 0) return;
      call.credit--;
      call.handler.onMessage(call.unread.shift() as Uint8Array);
    }
    if (call.end !== null) return this.endCall(call, call.end);
    if (!this.calls.has(call) || call.unacknowledgedBytes < frameBytesMax) return;
    this.queueFrame(FrameType.window, 0, call.id, uint32(call.unacknowledgedBytes));
    call.unacknowledgedBytes = 0;
  }
}
