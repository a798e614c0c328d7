/**
 * Follows the gRPC calls on a connection from the server's side: requests as the server reads them, and
 * responses as it writes them. Each direction has its own frames and its own header compression (RFC 9113,
 * section 4.3).
 *
 * A call ends without a status if its stream is reset, if GOAWAY excludes it, or if the connection dies. Its
 * observer then receives nothing more. Connections of other protocols are ignored.
 */
import { GrpcDecoder } from '../../../protocols/grpc.ts';
import { http2Preface, Http2Streams, type StreamPart } from '../../../protocols/http2.ts';
import type { ConnectionTap } from '../../../world/tcp_segment.ts';

/** The value of each header. For a repeated header it is the first, which is the one that etcd reads. */
export type GrpcHeaders = ReadonlyMap<string, string>;

/** Receives the events of one call. A message is passed on when its last byte is read or written. */
export interface CallObserver {
  onRequest(message: Uint8Array): void;
  onResponse?(message: Uint8Array): void;
  onTrailers?(trailers: GrpcHeaders): void;
}

/** Receives the calls of one connection. */
export interface ConnectionObserver {
  /** Returns the observer of a new call, or null to ignore the call. */
  onCall(headers: GrpcHeaders): CallObserver | null;
  /** Called if headers cannot be decoded. All later headers depend on them, so nothing more is observed. */
  onUndecodable(): void;
}

type Sender = 'client' | 'server';

/** Decodes one connection that a server has accepted. */
export class GrpcTap implements ConnectionTap {
  private readonly observer: ConnectionObserver;
  private readonly directions = { client: new Http2Streams('client'), server: new Http2Streams('server') };
  /** The observed calls, by stream id. */
  private readonly calls = new Map<
    number,
    { readonly observer: CallObserver } & Record<Sender, GrpcDecoder>
  >();
  private lastStream = 0;
  private prefaceBytes = 0;
  private isIgnored = false;

  constructor(observer: ConnectionObserver) {
    this.observer = observer;
  }

  onRead(bytes: Uint8Array): void {
    for (const byte of bytes.subarray(0, http2Preface.length - this.prefaceBytes))
      if (byte !== http2Preface.charCodeAt(this.prefaceBytes++)) this.isIgnored = true;
    this.push('client', bytes);
  }

  onWrite(bytes: Uint8Array): void {
    this.push('server', bytes);
  }

  onClose(): void {
    this.calls.clear();
  }

  private push(sender: Sender, bytes: Uint8Array): void {
    if (this.isIgnored) return;
    const direction = this.directions[sender];
    for (const part of direction.push(bytes)) this.onPart(sender, part);
    this.isIgnored = direction.isMalformed;
    if (direction.isMalformed) this.observer.onUndecodable();
  }

  private onPart(sender: Sender, part: StreamPart): void {
    const call = this.calls.get(part.stream);
    if (part.kind === 'reset') this.calls.delete(part.stream);
    else if (part.kind === 'headers')
      this.onHeaders(sender, part.stream, new Map(part.headers.toReversed()), part.endsStream);
    else if (call !== undefined) {
      for (const message of call[sender].push(part.bytes))
        if (sender === 'client') call.observer.onRequest(message);
        else call.observer.onResponse?.(message);
    }
  }

  private onHeaders(sender: Sender, stream: number, headers: GrpcHeaders, endsStream: boolean): void {
    if (sender === 'server' && endsStream) {
      this.calls.get(stream)?.observer.onTrailers?.(headers);
      this.calls.delete(stream);
    } else if (sender === 'client' && stream > this.lastStream) {
      this.lastStream = stream;
      const observer = this.observer.onCall(headers);
      if (observer !== null)
        this.calls.set(stream, { observer, client: new GrpcDecoder(), server: new GrpcDecoder() });
    }
  }
}
