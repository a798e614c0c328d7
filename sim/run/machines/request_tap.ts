/**
 * Follows each request that a client sends to a user's program, at the server's end of the connection. It
 * does so for HTTP/1, HTTP/2 and gRPC, in every runtime. There, neither a lost connection nor a client's
 * timeout hides whether the program has ended the request:
 *
 *     it writes the last byte of the response        ended, whether or not that arrives
 *     it starts an event stream, or an upgrade       ended, because those may stay open
 *     it closes the connection, or its process ends  ended
 *     the client gives up, or a fault ends it        open if that is hidden from it (normal/open_requests.ts)
 */
import { type ByteString, concatBytes, fromBytes, toBytes } from '../../../core/base/bytes.ts';
import { msg } from '../../base/message.ts';
import { http2Preface } from '../../protocols/http2.ts';
import type { ConnectionTap } from '../../world/tcp_segment.ts';
import type { TcpSocket } from '../../world/tcp_socket.ts';
import { isHandshake, parseHello } from '../../world/tls.ts';
import type { World } from '../world/world.ts';
import { Http1RequestTap } from './http1_request_tap.ts';
import { Http2RequestTap, type ServedStream } from './http2_request_tap.ts';
import type { ProcessHost } from './process.ts';
import type { RequestObserver } from './received_request.ts';

/** A server that writes more often than this before any request does not speak HTTP/2. */
const earlyWritesMax = 16;

const observers = new WeakMap<World, RequestObserver>();

/** Sets the observer of a run's requests. Without one, no connection is followed. */
export function observeRequests(world: World, observer: RequestObserver): void {
  observers.set(world, observer);
}

/**
 * Returns the tap of a connection that a program has accepted, unless it does not come from a client.
 * `onStream` is given each stream of HTTP/2.
 */
export function tapRequests(
  host: ProcessHost,
  socket: TcpSocket,
  onStream: (stream: ServedStream) => void = () => undefined,
): RequestTap | undefined {
  const { world, machine } = host;
  const client = socket.remote.machine;
  const isFromClient = machine.isClient ? client === machine.number : world.lanes[client]?.kind === 'client';
  const observer = isFromClient ? observers.get(world) : undefined;
  if (observer === undefined) return undefined;
  return new RequestTap((firstBytes) => {
    if (firstBytes.startsWith(http2Preface)) return new Http2RequestTap(host, socket, observer, onStream);
    // A server in a test's own process cannot hang before a fault (normal/open_requests.ts).
    if (isHandshake(firstBytes) && (!machine.isClient || world.hasHadFault))
      world.warn(
        msg(
          'http/encrypted',
          'The requests to {machine} over real TLS were not checked for hangs. Let the clients use plain HTTP.',
          { machine: world.lanes[machine.number]?.group ?? world.nameOf(machine.number) },
        ),
        { kind: 'unchecked' },
      );
    return new Http1RequestTap(socket, observer);
  });
}

/** Removes the simulated TLS handshake from the start of one direction, if it has one. */
class Plaintext {
  private start: string | null = '';

  of(bytes: Uint8Array): Uint8Array {
    if (this.start === null) return bytes;
    const start = (this.start += fromBytes(bytes));
    const found = parseHello(start);
    if (found === 'incomplete') return bytes.subarray(0, 0);
    this.start = null;
    return toBytes(start.slice(found === 'notTls' ? 0 : found.length) as ByteString);
  }
}

type ProtocolTap = Http1RequestTap | Http2RequestTap;

/** The server's end of one connection. The client's first bytes decide the protocol. */
export class RequestTap implements ConnectionTap {
  protocol: ProtocolTap | undefined;
  private readonly create: (firstBytes: string) => ProtocolTap;
  private readonly plaintext = { read: new Plaintext(), written: new Plaintext() };
  /** The bytes until then. An HTTP/2 server may write its settings first. */
  private early = { read: '', written: [] as Uint8Array[] };

  constructor(create: RequestTap['create']) {
    this.create = create;
  }

  onRead(bytes: Uint8Array): void {
    const plain = this.plaintext.read.of(bytes);
    if (this.protocol !== undefined) return this.protocol.onRead(plain);
    const read = (this.early.read += fromBytes(plain));
    if (read.length < http2Preface.length && http2Preface.startsWith(read)) return;
    this.decide();
  }

  onWrite(bytes: Uint8Array): void {
    const plain = this.plaintext.written.of(bytes);
    if (this.protocol !== undefined) return this.protocol.onWrite(plain);
    if (this.early.written.push(Uint8Array.from(plain)) > earlyWritesMax) this.decide();
  }

  onClose(): void {
    this.protocol?.onClose();
  }

  hidesClose(isByFault: boolean): boolean {
    return this.protocol?.hidesClose(isByFault) === true;
  }

  private decide(): void {
    const { read, written } = this.early;
    this.early = { read: '', written: [] };
    this.protocol = this.create(read);
    this.protocol.onWrite(concatBytes(written));
    this.protocol.onRead(toBytes(read as ByteString));
  }
}
