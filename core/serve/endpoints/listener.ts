/**
 * Where clients are served: gRPC and HTTP/1 on the same addresses. The first bytes of a connection tell which it speaks, and an HTTP/2
 * connection is held back until its first request is there and has been mended.
 *
 * Why mended: Go's client names a server that it was given as a URL by that URL: `:authority` is then "http://127.0.0.1:2379", in which the slash
 * is not allowed (RFC 9113, section 8.3.1). etcd takes it; Node refuses the stream. So the slashes of the first request's authority are made
 * dashes, in place: in HPACK's Huffman code both have six bits, so nothing else moves, and later requests refer to the entry that the first one
 * made in the table.
 */
import { readFileSync } from 'node:fs';
import { createServer, type RequestListener, type Server as HttpServer } from 'node:http';
import { createServer as createTcpServer, type Server as NetServer, type Socket } from 'node:net';
import { createServer as createTlsServer, type TlsOptions, type TLSSocket } from 'node:tls';
import { filesReserved, peerConnectionsMax } from '../../limits.ts';
import type { Log } from '../../ports.ts';
import { ConfigError } from '../config/errors.ts';
import type { ListenUrl } from '../config/serve_config.ts';
import {
  acknowledged,
  frameHeaderBytes,
  FrameType,
  padded,
  prefaceBytes,
  withPriority,
} from '../security/frame_gate.ts';
import { Strangers } from '../security/strangers.ts';
import type { GrpcServer } from './grpc_server.ts';
import type { HttpFace } from './http.ts';

/** Open calls have this long to end when the member stops. */
const closeWithinMs = 1000;

export class ClientFace {
  private readonly http: HttpServer;
  private readonly figures: HttpServer;
  private readonly grpc: GrpcServer;
  private readonly listeners: Listener[] = [];
  private readonly tls: TlsOptions | null;
  private readonly strangers: Strangers;

  constructor(grpc: GrpcServer, http: HttpFace, tls: TlsOptions | null, log: Log) {
    this.grpc = grpc;
    this.tls = tls;
    this.strangers = new Strangers(log);
    this.http = newHttpServer((request, response) => http.handle(request, response));
    this.figures = newHttpServer((request, response) => http.handleFigures(request, response));
  }

  /** `figures`: addresses that only tell how the member does. Throws ConfigError if an address can't be had; none is held then. */
  async listen(urls: readonly ListenUrl[], figures: readonly ListenUrl[]): Promise<void> {
    const http1 = (server: HttpServer) => (connection: Socket) => void server.emit('connection', connection);
    const http2 = (connection: Socket): void => this.grpc.accept(connection);
    const all = { http1: http1(this.http), http2 };
    const few = { http1: http1(this.figures), http2: (connection: Socket) => void connection.destroy() };
    const share = sharedRoom(connectionsMax());
    try {
      for (const [url, takers] of [
        ...urls.map((each) => [each, all] as const),
        ...figures.map((each) => [each, few] as const),
      ]) {
        const listener = new Listener(takers, url.isSecure ? this.tls : null);
        this.strangers.guard(listener.server);
        share(listener.server);
        this.listeners.push(listener);
        await listener.listen(url);
      }
    } catch (error) {
      await this.close(0);
      throw error;
    }
  }

  /** Refuses new connections and calls, and ends the rest soon. */
  async close(withinMs: number = closeWithinMs): Promise<void> {
    this.grpc.drain();
    for (const server of [this.http, this.figures]) server.closeIdleConnections();
    await Promise.all(this.listeners.splice(0).map((listener) => listener.close(withinMs)));
    this.grpc.destroy();
    for (const server of [this.http, this.figures]) server.closeAllConnections();
  }
}

/** For connections that are handed over: it listens to no address itself. */
function newHttpServer(handle: RequestListener): HttpServer {
  const server = createServer(handle);
  // It looks for slow senders only if it thinks that it listens.
  server.emit('listening');
  server.on('clientError', (_error, socket) => {
    // Whatever this is, it is no HTTP.
    if (socket.writable) socket.end('HTTP/1.1 400 Bad Request\r\nConnection: close\r\n\r\n400 Bad Request');
  });
  return server;
}

/** For servers that take so many connections together: the next one is closed, whichever it comes to. */
export function sharedRoom(connections: number): (server: NetServer) => void {
  let left = connections;
  const take = (socket: Socket): void => {
    // Not before the server's own listeners have seen it.
    if (left === 0) process.nextTick(() => socket.destroy());
    else {
      left--;
      socket.once('close', () => left++);
    }
  };
  return (server) => void server.prependListener('connection', take);
}

/** More would leave the member without a file for its log. */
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

/** What every HTTP/2 connection begins with (RFC 9113, section 3.4); no HTTP/1 request does. */
const preface = 'PRI * HTTP/2.0';
/** A connection that says nothing for so long is closed. */
const silenceMsMax = 30_000;

interface Takers {
  readonly http1: (connection: Socket) => void;
  readonly http2: (connection: Socket) => void;
}

/** Resolves when the server has the address. Rejects with ConfigError, such as for one in use. */
export function listenAt(server: NetServer, { host, port, text }: ListenUrl): Promise<void> {
  return new Promise((resolve, reject) => {
    const onError = (error: NodeJS.ErrnoException): void => {
      const reason = error.code === 'EADDRINUSE' ? 'bind: address already in use' : error.message;
      reject(new ConfigError(`listen tcp ${text.replace(/^https?:\/\//, '')}: ${reason}`));
    };
    server.once('error', onError);
    server.listen({ port, ...(host === '' ? {} : { host }) }, () => {
      server.off('error', onError);
      // Out of descriptors, or a connection that is gone before it is taken: the next may be served.
      server.on('error', () => undefined);
      resolve();
    });
  });
}

/** One address on which gRPC and HTTP/1 are served alike: the first bytes tell which. */
class Listener {
  readonly server: NetServer;
  private readonly takers: Takers;
  private readonly connections = new Set<Socket>();

  /** `tls`: null for plain connections. */
  constructor(takers: Takers, tls: TlsOptions | null) {
    this.takers = takers;
    if (tls === null) this.server = createTcpServer((socket) => this.accept(socket));
    else {
      // Clients of gRPC offer h2 alone; who can speak both, as curl, is answered like everybody who asks for pages.
      const options = { ...tls, ALPNProtocols: ['http/1.1', 'h2'] };
      this.server = createTlsServer(options, (socket) => this.acceptSecure(socket));
      // A failed handshake is the client's affair.
      this.server.on('tlsClientError', (_error, socket: TLSSocket) => socket.destroy());
    }
  }

  listen(url: ListenUrl): Promise<void> {
    return listenAt(this.server, url);
  }

  private remember(socket: Socket): void {
    this.connections.add(socket);
    socket.on('close', () => this.connections.delete(socket));
    socket.on('error', () => socket.destroy());
  }

  private acceptSecure(socket: TLSSocket): void {
    // Without ALPN it may still speak either.
    if (socket.alpnProtocol !== 'h2') {
      this.accept(socket);
      return;
    }
    this.remember(socket);
    awaitFirstRequest(socket, this.takers.http2);
  }

  private accept(socket: Socket): void {
    this.remember(socket);
    socket.setNoDelay(true);
    const giveUp = (): void => void socket.destroy();
    socket.setTimeout(silenceMsMax, giveUp);
    let held: Buffer = Buffer.alloc(0);
    const look = (): void => {
      for (
        let bytes = socket.read() as Buffer | null;
        bytes !== null;
        bytes = socket.read() as Buffer | null
      ) {
        held = Buffer.concat([held, bytes]);
      }
      const start = held.toString('latin1', 0, preface.length);
      // Too few bytes to tell: the rest is on its way. They are kept here, for what is put back would be read again at once.
      if (start.length < preface.length && preface.startsWith(start)) return;
      socket.off('readable', look);
      socket.setTimeout(0);
      socket.off('timeout', giveUp);
      socket.unshift(held);
      if (start === preface) awaitFirstRequest(socket, this.takers.http2);
      else this.takers.http1(socket);
    };
    socket.on('readable', look);
  }

  /** No new connections; those that are there end within the time. */
  close(graceMs: number): Promise<void> {
    return new Promise((resolve) => {
      const killer = setTimeout(() => {
        for (const socket of this.connections) socket.destroy();
      }, graceMs);
      this.server.close(() => {
        clearTimeout(killer);
        resolve();
      });
    });
  }
}

/**
 * More than any client says before it has acknowledged the settings, among it 64 KiB of its first request: without a look at the server's it may
 * send as much. What is longer is as it is.
 */
const heldBytesMax = 128 * 1024;

/** SETTINGS with nothing in it. */
const ownSettings = Buffer.from([0, 0, 0, FrameType.settings, 0, 0, 0, 0, 0]);

interface Frame {
  readonly type: number;
  readonly flags: number;
  readonly start: number;
  readonly end: number;
}

/**
 * Holds an HTTP/2 connection until its first request is there and has been mended (`mendAuthority`), then passes it on. A client does not ask
 * before it has seen the server's settings: empty ones are sent here, and that they were acknowledged is kept from who takes over.
 */
function awaitFirstRequest(socket: Socket, take: (socket: Socket) => void): void {
  let held: Buffer = Buffer.alloc(0);
  const release = (frames: readonly Frame[]): void => {
    socket.off('readable', look);
    const own = frames.find(({ type, flags }) => type === FrameType.settings && (flags & acknowledged) !== 0);
    const rest =
      own === undefined ? held : Buffer.concat([held.subarray(0, own.start), held.subarray(own.end)]);
    if (rest.length > 0) socket.unshift(rest);
    take(socket);
  };
  const look = (): void => {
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
    if (request !== undefined) mendAuthority(held.subarray(request.start, request.end));
    release(frames);
  };
  socket.on('readable', look);
  socket.write(ownSettings);
  look();
}

function isOpening(type: number): boolean {
  return type === FrameType.headers || type === FrameType.settings || type === FrameType.windowUpdate;
}

/** The whole frames after the preface. */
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

/** Makes the slashes in the authority of a HEADERS frame dashes. Does nothing to what it does not understand. */
export function mendAuthority(frame: Uint8Array): void {
  const flags = frame[4] ?? 0;
  const start = frameHeaderBytes + ((flags & padded) === 0 ? 0 : 1) + ((flags & withPriority) === 0 ? 0 : 5);
  const end = frame.length - ((flags & padded) === 0 ? 0 : (frame[frameHeaderBytes] ?? 0));
  const cursor = { at: start, end, bytes: frame };
  while (cursor.at < cursor.end) if (!mendField(cursor)) return;
}

interface Cursor {
  readonly bytes: Uint8Array;
  readonly end: number;
  at: number;
}

/** Number of `:authority` in HPACK's static table. */
const authorityIndex = 1;

/** One representation (RFC 7541, section 6). False: it is broken. */
function mendField(cursor: Cursor): boolean {
  const first = cursor.bytes[cursor.at] ?? 0;
  // An indexed field, or a new size of the table.
  if (first >= 0x80) return readInteger(cursor, 7) >= 0;
  if (first >= 0x20 && first < 0x40) return readInteger(cursor, 5) >= 0;
  const name = readInteger(cursor, first >= 0x40 ? 6 : 4);
  if (name < 0 || (name === 0 && !skipText(cursor))) return false;
  const at = cursor.at;
  if (!skipText(cursor)) return false;
  if (name === authorityIndex) mendText({ ...cursor, at, end: cursor.at });
  return true;
}

/** RFC 7541, section 5.1; -1: it does not end, or is absurdly large. */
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

function skipText(cursor: Cursor): boolean {
  const length = readInteger(cursor, 7);
  if (length < 0 || cursor.at + length > cursor.end) return false;
  cursor.at += length;
  return true;
}

const slash = 0x2f;
const dash = 0x2d;

function mendText(cursor: Cursor): void {
  const isCoded = ((cursor.bytes[cursor.at] ?? 0) & 0x80) !== 0;
  readInteger(cursor, 7);
  if (isCoded) mendCoded(cursor);
  else {
    for (let at = cursor.at; at < cursor.end; at++) {
      if (cursor.bytes[at] === slash) cursor.bytes[at] = dash;
    }
  }
}

const slashCode = 0b011000;
const dashCode = 0b010110;

/**
 * HPACK's code is canonical: of a length, codes count up from the first, so the length of a code follows from its leading bits. These are the
 * lowest codes that are longer than 5, 6, 7 and 8 bits, at 8 bits; authorities have no longer ones.
 */
const lengthBounds = [
  { below: 0b01010_000, bits: 5 },
  { below: 0b1011100_0, bits: 6 },
  { below: 0b11111000, bits: 7 },
  { below: 0b11111110, bits: 8 },
] as const;

function mendCoded({ bytes, at: start, end }: Cursor): void {
  const bitAt = (position: number): number => ((bytes[position >> 3] as number) >> (7 - (position & 7))) & 1;
  const read = (position: number, count: number): number => {
    let value = 0;
    for (let i = 0; i < count; i++) {
      // Behind the end it is padded with ones.
      value = value * 2 + (position + i < end * 8 ? bitAt(position + i) : 1);
    }
    return value;
  };
  for (let position = start * 8; position < end * 8;) {
    const ahead = read(position, 8);
    const bits = lengthBounds.find(({ below }) => ahead < below)?.bits;
    // A longer code, or the padding.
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
