/**
 * Traces a program's HTTP/1, HTTP/2 and gRPC calls from the bytes at its end of each connection, for a
 * runtime that cannot see into the program's client. A call lasts from the write that completes the request's
 * headers, or its gRPC message, to the read that completes those of the response.
 */
import { type ByteString, fromBytes, toBytes } from '../../../core/base/bytes.ts';
import { grpcPathOf } from '../../protocols/grpc.ts';
import { type HeaderList, headerOf } from '../../protocols/hpack.ts';
import { HttpDecoder } from '../../protocols/http1.ts';
import { http2Preface, Http2Streams } from '../../protocols/http2.ts';
import type { SocketAddress } from '../../world/ports.ts';
import type { ConnectionTap } from '../../world/tcp_segment.ts';
import type { ProcessHost } from './process.ts';
import { type TracedCall, TracedGrpcStream, traceRequest } from './traced_call.ts';

type Port = SocketAddress['port'];

/** A server that sends more than this before any request does not speak HTTP. */
const earlyBytesMax = 1024;
const switchingProtocols = 101;
/** Whether a response, such as 100 Continue, precedes the real one. */
export const isInterim = (status: number): boolean => status < 200 && status !== switchingProtocols;

/** Observes the connection from a process's local `port`. Its first write decides the protocol. */
export function tapHttp(host: ProcessHost, port: Port): ConnectionTap {
  let tap: ConnectionTap | null | undefined;
  // A client may read an HTTP/2 server's settings before its own first write.
  let earlyReads = '';
  return {
    onWrite(bytes) {
      if (tap === undefined) {
        tap = tapFor(bytes, host, port);
        tap?.onRead(toBytes(earlyReads as ByteString));
      }
      tap?.onWrite(bytes);
    },
    onRead(bytes) {
      if (tap !== undefined) return tap?.onRead(bytes);
      earlyReads += fromBytes(bytes);
      if (earlyReads.length > earlyBytesMax) tap = null;
    },
    onClose: () => tap?.onClose(),
  };
}

/** Returns null for any other protocol, including real TLS. */
function tapFor(firstWrite: Uint8Array, host: ProcessHost, port: Port): ConnectionTap | null {
  const start = fromBytes(firstWrite.subarray(0, http2Preface.length));
  if (start === http2Preface) return new Http2Tap(host, port);
  return /^[A-Z-]+ (?:\/|http:)/.test(start) ? new Http1Tap(host, port) : null;
}

/** Responses answer requests in order. After an upgrade, as to WebSocket, the bytes are no longer HTTP. */
class Http1Tap implements ConnectionTap {
  private readonly host: ProcessHost;
  private readonly port: Port;
  private readonly requests = new HttpDecoder('request');
  private readonly responses = new HttpDecoder('response');
  private readonly pending: { readonly isHead: boolean; readonly call: TracedCall }[] = [];
  private isUpgraded = false;

  constructor(host: ProcessHost, port: Port) {
    this.host = host;
    this.port = port;
  }

  onWrite(bytes: Uint8Array): void {
    if (this.isUpgraded) return;
    for (const part of this.requests.push(bytes)) {
      if (part.kind !== 'head') continue;
      const [method, target = ''] = part.title.split(' ');
      // The target of a request to a proxy has the host already.
      const authority = target.startsWith('/') ? (headerOf(part.headers, 'host') ?? '') : '';
      const call = traceRequest(this.host, `${method} ${authority}${target}`, { port: this.port });
      this.pending.push({ isHead: method === 'HEAD', call });
    }
  }

  onRead(bytes: Uint8Array): void {
    const { responses, pending } = this;
    if (this.isUpgraded) return;
    responses.isResponseToHead = pending[0]?.isHead === true;
    for (const part of responses.push(bytes)) {
      if (part.kind !== 'head' || isInterim(part.status)) continue;
      pending.shift()?.call.endWithHttpStatus(part.status);
      responses.isResponseToHead = pending[0]?.isHead === true;
      this.isUpgraded = part.status === switchingProtocols;
    }
  }

  onClose(): void {
    for (const { call } of this.pending.splice(0)) call.abandon();
  }
}

/** Each stream is one HTTP call, or carries gRPC. */
class Http2Tap implements ConnectionTap {
  private readonly host: ProcessHost;
  private readonly port: Port;
  private readonly requests = new Http2Streams('client');
  private readonly responses = new Http2Streams('server');
  private readonly open = new Map<number, TracedCall | TracedGrpcStream>();

  constructor(host: ProcessHost, port: Port) {
    this.host = host;
    this.port = port;
  }

  onWrite(bytes: Uint8Array): void {
    for (const part of this.requests.push(bytes)) {
      const call = this.open.get(part.stream);
      if (part.kind === 'reset') this.close(part.stream);
      else if (part.kind === 'headers') this.begin(part.stream, part.headers);
      else if (call instanceof TracedGrpcStream) call.onWrite(part.bytes);
    }
  }

  onRead(bytes: Uint8Array): void {
    for (const part of this.responses.push(bytes)) {
      const call = this.open.get(part.stream);
      if (part.kind === 'reset') this.close(part.stream);
      else if (part.kind === 'headers') this.onResponseHeaders(part.stream, part.headers, part.endsStream);
      else if (call instanceof TracedGrpcStream) call.onRead(part.bytes);
    }
  }

  onClose(): void {
    for (const stream of this.open.keys()) this.close(stream);
  }

  private begin(stream: number, headers: HeaderList): void {
    const { host, port } = this;
    const method = headerOf(headers, ':method');
    const grpcPath = grpcPathOf(headers);
    // These are a request's trailers.
    if (method === undefined) return;
    if (grpcPath === undefined) {
      const target = `${headerOf(headers, ':authority') ?? ''}${headerOf(headers, ':path') ?? ''}`;
      this.open.set(stream, traceRequest(host, `${method} ${target}`, { port, stream }));
    } else this.open.set(stream, new TracedGrpcStream(host, grpcPath, { port, stream }));
  }

  private onResponseHeaders(stream: number, headers: HeaderList, endsStream: boolean): void {
    const call = this.open.get(stream);
    const status = Number(headerOf(headers, ':status') ?? 0);
    if (call instanceof TracedGrpcStream) {
      call.onHeaders(headers);
      if (endsStream) this.close(stream);
    } else if (!isInterim(status)) {
      call?.endWithHttpStatus(status);
      this.close(stream);
    }
  }

  private close(stream: number): void {
    this.open.get(stream)?.abandon();
    this.open.delete(stream);
  }
}
