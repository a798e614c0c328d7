/**
 * Serves gRPC and HTTP/1 on the same client URLs. The first bytes of a connection select the protocol. An
 * HTTP/2 connection is buffered until its first request arrives, so that its `:authority` can be patched.
 *
 * When Go's client is given a URL, it sends the whole URL as `:authority`, such as "http://127.0.0.1:2379".
 * Slashes are illegal there (RFC 9113, section 8.3.1). etcd accepts them, but Node rejects the stream, so we
 * replace them with dashes in place. Both characters have 6-bit HPACK Huffman codes, so no other bits move.
 * Later requests need no patch, because they reuse the first request's value through HPACK's dynamic table.
 */
import { readFileSync } from 'node:fs';
import { createServer, type RequestListener, type Server as HttpServer } from 'node:http';
import { createServer as createTcpServer, type Server as NetServer, type Socket } from 'node:net';
import { createServer as createTlsServer, type TlsOptions, type TLSSocket } from 'node:tls';
import { filesReserved, peerConnectionsMax } from '../../limits.ts';
import type { Log } from '../../ports.ts';
import { ConfigError } from '../../server/flag_values.ts';
import type { ListenUrl } from '../config/serve_config.ts';
import { ConnectionFaultIsolator } from '../security/fault_isolation.ts';
import type { GrpcServer } from './grpc_server.ts';
import type { HttpRouter } from './http.ts';

export class ClientServer {
  private readonly http: HttpServer;
  private readonly metrics: HttpServer;
  private readonly grpc: GrpcServer;
  private readonly listeners: Listener[] = [];
  private readonly tls: TlsOptions | null;
  private readonly faultIsolator: ConnectionFaultIsolator;

  constructor(grpc: GrpcServer, http: HttpRouter, tls: TlsOptions | null, log: Log) {
    this.grpc = grpc;
    this.tls = tls;
    this.faultIsolator = new ConnectionFaultIsolator(log);
    this.http = newHttpServer((request, response) => http.handle(request, response));
    this.metrics = newHttpServer((request, response) => http.handleMetrics(request, response));
  }

  /**
   * Listens on the client URLs and the metrics-only URLs. If any bind fails, closes all listeners and throws
   * ConfigError.
   */
  async listen(urls: readonly ListenUrl[], metrics: readonly ListenUrl[]): Promise<void> {
    const http1 = (server: HttpServer) => (connection: Socket) => void server.emit('connection', connection);
    const http2 = (connection: Socket): void => this.grpc.accept(connection);
    const all = { http1: http1(this.http), http2 };
    const metricsOnly = {
      http1: http1(this.metrics),
      http2: (connection: Socket) => void connection.destroy(),
    };
    const share = createConnectionLimiter(connectionsMax());
    try {
      for (const [url, handlers] of [
        ...urls.map((each) => [each, all] as const),
        ...metrics.map((each) => [each, metricsOnly] as const),
      ]) {
        const listener = new Listener(handlers, url.isSecure ? this.tls : null);
        this.faultIsolator.guard(listener.server);
        share(listener.server);
        this.listeners.push(listener);
        await listener.listen(url);
      }
    } catch (error) {
      await this.close();
      throw error;
    }
  }

  /** Stops accepting connections and calls. Destroys the connections that are still open at `deadline`. */
  async close(deadline = Promise.resolve()): Promise<void> {
    this.grpc.drain();
    for (const server of [this.http, this.metrics]) server.closeIdleConnections();
    await Promise.all(this.listeners.splice(0).map((listener) => listener.close(deadline)));
    this.grpc.destroy();
    for (const server of [this.http, this.metrics]) server.closeAllConnections();
  }
}

/** Creates an HTTP server that only receives connections from a `Listener` and binds no address itself. */
function newHttpServer(handle: RequestListener): HttpServer {
  const server = createServer(handle);
  // Node enforces its header and request timeouts only after the 'listening' event.
  server.emit('listening');
  server.on('clientError', (_error, socket) => {
    // The client sent invalid HTTP.
    if (socket.writable) socket.end('HTTP/1.1 400 Bad Request\r\nConnection: close\r\n\r\n400 Bad Request');
  });
  return server;
}

/**
 * Returns a function that puts servers under one shared connection limit. Connections over the limit are
 * closed.
 */
export function createConnectionLimiter(connections: number): (server: NetServer) => void {
  let left = connections;
  const take = (socket: Socket): void => {
    // The limit is reached. Destroy the socket on the next tick, after the server's other 'connection'
    // listeners have run.
    if (left === 0) process.nextTick(() => socket.destroy());
    else {
      left--;
      socket.once('close', () => left++);
    }
  };
  return (server) => void server.prependListener('connection', take);
}

/** Returns a client connection limit that leaves enough file descriptors for the WAL and for peers. */
function connectionsMax(): number {
  const files = Number(/^Max open files\s+(\d+)/m.exec(readLimits())?.[1] ?? Infinity);
  return Math.max(1, files - filesReserved - peerConnectionsMax);
}

function readLimits(): string {
  try {
    return readFileSync('/proc/self/limits', 'utf8');
  } catch {
    return '';
  }
}

/** The start of every HTTP/2 connection (RFC 9113, section 3.4). No HTTP/1 request starts this way. */
const preface = 'PRI * HTTP/2.0';
/** A new connection that stays idle for this long is closed. */
const idleMsMax = 30_000;

interface ProtocolHandlers {
  readonly http1: (connection: Socket) => void;
  readonly http2: (connection: Socket) => void;
}

/** Resolves once the server is listening. Rejects with ConfigError, for example if the address is in use. */
export function listenAt(server: NetServer, { host, port, text }: ListenUrl): Promise<void> {
  return new Promise((resolve, reject) => {
    const onError = (error: NodeJS.ErrnoException): void => {
      const reason = error.code === 'EADDRINUSE' ? 'bind: address already in use' : error.message;
      reject(new ConfigError(`listen tcp ${text.replace(/^https?:\/\//, '')}: ${reason}`));
    };
    server.once('error', onError);
    server.listen({ port, ...(host === '' ? {} : { host }) }, () => {
      server.off('error', onError);
      // Accept errors (no descriptors left, connection already reset) are transient, so keep listening.
      server.on('error', () => undefined);
      resolve();
    });
  });
}

/** Serves gRPC and HTTP/1 on one address. The first bytes of a connection select the protocol. */
class Listener {
  readonly server: NetServer;
  private readonly handlers: ProtocolHandlers;
  private readonly connections = new Set<Socket>();

  /** `tls` is null for plaintext connections. */
  constructor(handlers: ProtocolHandlers, tls: TlsOptions | null) {
    this.handlers = handlers;
    if (tls === null) this.server = createTcpServer((socket) => this.accept(socket));
    else {
      // gRPC clients offer only h2. Clients that offer both protocols, such as curl, get HTTP/1.1.
      const options = { ...tls, ALPNProtocols: ['http/1.1', 'h2'] };
      this.server = createTlsServer(options, (socket) => this.acceptSecure(socket));
      // A failed handshake affects only that client.
      this.server.on('tlsClientError', (_error, socket: TLSSocket) => socket.destroy());
    }
  }

  listen(url: ListenUrl): Promise<void> {
    return listenAt(this.server, url);
  }

  private track(socket: Socket): void {
    this.connections.add(socket);
    socket.on('close', () => this.connections.delete(socket));
    socket.on('error', () => socket.destroy());
  }

  private acceptSecure(socket: TLSSocket): void {
    // Without ALPN, the client may use either protocol.
    if (socket.alpnProtocol !== 'h2') {
      this.accept(socket);
      return;
    }
    this.track(socket);
    awaitFirstRequest(socket, this.handlers.http2);
  }

  private accept(socket: Socket): void {
    this.track(socket);
    socket.setNoDelay(true);
    const giveUp = (): void => void socket.destroy();
    socket.setTimeout(idleMsMax, giveUp);
    let held: Buffer = Buffer.alloc(0);
    const onReadable = (): void => {
      for (
        let bytes = socket.read() as Buffer | null;
        bytes !== null;
        bytes = socket.read() as Buffer | null
      ) {
        held = Buffer.concat([held, bytes]);
      }
      const start = held.toString('latin1', 0, preface.length);
      // Too few bytes have arrived to detect the protocol. Keep them in `held`, because `unshift` would
      // trigger 'readable' again at once.
      if (start.length < preface.length && preface.startsWith(start)) return;
      socket.off('readable', onReadable);
      socket.setTimeout(0);
      socket.off('timeout', giveUp);
      socket.unshift(held);
      if (start === preface) awaitFirstRequest(socket, this.handlers.http2);
      else this.handlers.http1(socket);
    };
    socket.on('readable', onReadable);
  }

  /** Stops accepting connections. Destroys the connections that are still open at `deadline`. */
  close(deadline: Promise<void>): Promise<void> {
    void deadline.then(() => this.connections.forEach((socket) => socket.destroy()));
    return new Promise((resolve) => this.server.close(() => resolve()));
  }
}

/**
 * `awaitFirstRequest` stops waiting and passes the connection on once it has buffered this many bytes. Real
 * clients stay below the limit: before acknowledging SETTINGS, they send at most about 64 KiB of their first
 * request.
 */
const heldBytesMax = 128 * 1024;

const prefaceBytes = 'PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n'.length;
/** An HTTP/2 frame header: 24-bit length, type, flags and 32-bit stream id. */
const frameHeaderBytes = 9;
const FrameType = { headers: 1, settings: 4, windowUpdate: 8 } as const;
const acknowledged = 0x01;
const padded = 0x08;
const withPriority = 0x20;

/** An empty SETTINGS frame. */
const ownSettings = Buffer.from([0, 0, 0, FrameType.settings, 0, 0, 0, 0, 0]);

interface Frame {
  readonly type: number;
  readonly flags: number;
  readonly start: number;
  readonly end: number;
}

/**
 * Buffers an HTTP/2 connection until its first request has arrived, patches that request (`patchAuthority`)
 * and passes the socket to `take`. It stops waiting early after `heldBytesMax` bytes, or if the client
 * acknowledges SETTINGS and sends another kind of frame first, such as a PING.
 *
 * Clients wait for the server's SETTINGS before they send a request. This function therefore sends an empty
 * SETTINGS frame, and removes the client's acknowledgement from the data that it passes on.
 */
function awaitFirstRequest(socket: Socket, take: (socket: Socket) => void): void {
  let held: Buffer = Buffer.alloc(0);
  const release = (frames: readonly Frame[]): void => {
    socket.off('readable', onReadable);
    const own = frames.find(({ type, flags }) => type === FrameType.settings && (flags & acknowledged) !== 0);
    const rest =
      own === undefined ? held : Buffer.concat([held.subarray(0, own.start), held.subarray(own.end)]);
    if (rest.length > 0) socket.unshift(rest);
    take(socket);
  };
  const onReadable = (): void => {
    for (let bytes = socket.read() as Buffer | null; bytes !== null; bytes = socket.read() as Buffer | null) {
      held = held.length === 0 ? bytes : Buffer.concat([held, bytes]);
    }
    const frames = framesIn(held);
    const isAcknowledged = frames.some(
      ({ type, flags }) => type === FrameType.settings && (flags & acknowledged) !== 0,
    );
    const request = frames.find(({ type }) => type === FrameType.headers);
    const isOther = frames.some(({ type }) => !isOpening(type));
    if (held.length < heldBytesMax && (!isAcknowledged || (request === undefined && !isOther))) return;
    if (request !== undefined) patchAuthority(held.subarray(request.start, request.end));
    release(frames);
  };
  socket.on('readable', onReadable);
  socket.write(ownSettings);
  onReadable();
}

function isOpening(type: number): boolean {
  return type === FrameType.headers || type === FrameType.settings || type === FrameType.windowUpdate;
}

/** Returns the complete frames after the preface. */
function framesIn(bytes: Buffer): readonly Frame[] {
  const frames: Frame[] = [];
  for (let start = prefaceBytes; start + frameHeaderBytes <= bytes.length;) {
    const end = start + frameHeaderBytes + bytes.readUIntBE(start, 3);
    if (end > bytes.length) break;
    frames.push({ type: bytes[start + 3] as number, flags: bytes[start + 4] as number, start, end });
    start = end;
  }
  return frames;
}

/** Replaces slashes with dashes in the `:authority` of a HEADERS frame. Leaves malformed input unchanged. */
export function patchAuthority(frame: Uint8Array): void {
  const flags = frame[4] ?? 0;
  const start = frameHeaderBytes + ((flags & padded) === 0 ? 0 : 1) + ((flags & withPriority) === 0 ? 0 : 5);
  const end = frame.length - ((flags & padded) === 0 ? 0 : (frame[frameHeaderBytes] ?? 0));
  const cursor = { at: start, end, bytes: frame };
  while (cursor.at < cursor.end) if (!patchField(cursor)) return;
}

interface Cursor {
  readonly bytes: Uint8Array;
  readonly end: number;
  at: number;
}

/** The index of `:authority` in HPACK's static table. */
const authorityIndex = 1;

/**
 * Advances past one HPACK header field (RFC 7541, section 6), patching its value if it is `:authority`.
 * Returns false if the field is malformed.
 */
function patchField(cursor: Cursor): boolean {
  const first = cursor.bytes[cursor.at] ?? 0;
  // An indexed field, or a dynamic table size update.
  if (first >= 0x80) return readInteger(cursor, 7) >= 0;
  if (first >= 0x20 && first < 0x40) return readInteger(cursor, 5) >= 0;
  const name = readInteger(cursor, first >= 0x40 ? 6 : 4);
  if (name < 0 || (name === 0 && !skipString(cursor))) return false;
  const at = cursor.at;
  if (!skipString(cursor)) return false;
  if (name === authorityIndex) patchString({ ...cursor, at, end: cursor.at });
  return true;
}

/** Reads an HPACK integer (RFC 7541, section 5.1). Returns -1 if it is truncated or too large. */
function readInteger(cursor: Cursor, bits: number): number {
  const mask = 2 ** bits - 1;
  const { bytes, end } = cursor;
  if (cursor.at >= end) return -1;
  let value = (bytes[cursor.at++] as number) & mask;
  if (value < mask) return value;
  for (let shift = 1; shift <= 2 ** 21; shift *= 128) {
    if (cursor.at >= end) return -1;
    const byte = bytes[cursor.at++] as number;
    value += (byte & 127) * shift;
    if (byte < 128) return value;
  }
  return -1;
}

function skipString(cursor: Cursor): boolean {
  const length = readInteger(cursor, 7);
  if (length < 0 || cursor.at + length > cursor.end) return false;
  cursor.at += length;
  return true;
}

const slash = 0x2f;
const dash = 0x2d;

function patchString(cursor: Cursor): void {
  const isCoded = ((cursor.bytes[cursor.at] ?? 0) & 0x80) !== 0;
  readInteger(cursor, 7);
  if (isCoded) patchHuffmanString(cursor);
  else {
    for (let at = cursor.at; at < cursor.end; at++) {
      if (cursor.bytes[at] === slash) cursor.bytes[at] = dash;
    }
  }
}

const slashCode = 0b011000;
const dashCode = 0b010110;

/**
 * Gives the length of an HPACK Huffman code from the next 8 bits of input: it is the `bits` of the first row
 * whose `below` exceeds those 8 bits. This works because the Huffman code is canonical. Authorities contain
 * no codes longer than 8 bits.
 */
const lengthBounds = [
  { below: 0b01010_000, bits: 5 },
  { below: 0b1011100_0, bits: 6 },
  { below: 0b11111000, bits: 7 },
  { below: 0b11111110, bits: 8 },
] as const;

function patchHuffmanString({ bytes, at: start, end }: Cursor): void {
  const bitAt = (position: number): number => ((bytes[position >> 3] as number) >> (7 - (position & 7))) & 1;
  const read = (position: number, count: number): number => {
    let value = 0;
    for (let i = 0; i < count; i++) {
      // Bits past the end read as ones, like HPACK padding.
      value = value * 2 + (position + i < end * 8 ? bitAt(position + i) : 1);
    }
    return value;
  };
  for (let position = start * 8; position < end * 8;) {
    const ahead = read(position, 8);
    const bits = lengthBounds.find(({ below }) => ahead < below)?.bits;
    // Stop at a code longer than 8 bits, or at the padding.
    if (bits === undefined || position + bits > end * 8) return;
    if (bits === 6 && read(position, 6) === slashCode) write(bytes, position, dashCode, 6);
    position += bits;
  }
}

function write(bytes: Uint8Array, position: number, code: number, bits: number): void {
  for (let i = 0; i < bits; i++) {
    const at = (position + i) >> 3;
    const mask = 1 << (7 - ((position + i) & 7));
    const isSet = ((code >> (bits - 1 - i)) & 1) === 1;
    bytes[at] = isSet ? (bytes[at] as number) | mask : (bytes[at] as number) & ~mask;
  }
}
