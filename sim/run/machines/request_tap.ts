/**
 * Follows each HTTP/1 request that a client sends to a user's program, at the server's end of the connection.
 * There, neither a lost connection nor a client's timeout hides whether the program has ended the request:
 *
 *     it writes the last byte of the response        ended, whether or not that arrives
 *     it starts an event stream, or an upgrade       ended, because those may stay open
 *     it closes the connection, or its process ends  ended
 *     its runtime closes it, because the client did  ended, unless the runtime calls `keepOpen`
 *
 * Go's server closes a connection only once the handler has returned. Node's does so at once, and
 * runtimes/node/abandoned_requests.ts then follows the handler.
 */
import { type ByteString, fromBytes, toBytes } from '../../../core/base/bytes.ts';
import { type HttpHead, HttpDecoder, headerValues } from '../../protocols/http1.ts';
import type { ConnectionTap } from '../../world/tcp_segment.ts';
import type { TcpSocket } from '../../world/tcp_socket.ts';
import { parseHello } from '../../world/tls.ts';
import type { World } from '../world/world.ts';
import { isInterim } from './http_tap.ts';
import type { ProcessHost } from './process.ts';

/** The method and the address of a request. */
export interface RequestLine {
  readonly method: string;
  /** The value of its Host header. */
  readonly authority: string;
  /** The path with its query. */
  readonly target: string;
}

/** A request whose headers a server has read. */
export interface ReceivedRequest extends RequestLine {
  /** The numbers of the two machines. They are equal if a client runs the server itself, as a test may. */
  readonly client: number;
  readonly server: number;
  /** Whether the server has sent the headers of the response. */
  hasHead: boolean;
  /** Whether only the server keeps it from ending, and not a client that has yet to send or to read. */
  awaitsServer(): boolean;
}

/** Is given each request, and returns the function to call when it ends. */
export type RequestObserver = (request: ReceivedRequest) => (hasResponse: boolean) => void;

/** A request whose end only its runtime can see. */
export interface FollowedRequest {
  setAwaited(isAwaited: boolean): void;
  end(hasResponse: boolean): void;
}

interface Exchange {
  readonly request: ReceivedRequest;
  readonly acceptsOnlyEvents: boolean;
  readonly onEnd: ReturnType<RequestObserver>;
  /** Whether the server has read all of the request. */
  isRead: boolean;
}

const observers = new WeakMap<World, RequestObserver>();

/** Sets the observer of a run's requests. Without one, no connection is followed. */
export function observeRequests(world: World, observer: RequestObserver): void {
  observers.set(world, observer);
}

/** Returns the tap of a connection that a program has accepted, unless it does not come from a client. */
export function tapRequests(host: ProcessHost, socket: TcpSocket): RequestTap | undefined {
  const observer = observerOf(host, socket.remote.machine);
  return observer && new RequestTap(socket, observer);
}

/** Lists a request that is not HTTP/1, unless it does not come from a client. At first it is not awaited. */
export function followRequest(
  host: ProcessHost,
  line: RequestLine,
  client: number,
): FollowedRequest | undefined {
  const request = { ...line, client, server: host.machine.number, hasHead: false, awaitsServer: () => false };
  const end = observerOf(host, client)?.(request);
  return end && handOver(request, end);
}

function observerOf({ world, machine }: ProcessHost, client: number): RequestObserver | undefined {
  const isFromClient = machine.isClient ? client === machine.number : world.lanes[client]?.kind === 'client';
  return isFromClient ? observers.get(world) : undefined;
}

function handOver(request: ReceivedRequest, end: FollowedRequest['end']): FollowedRequest {
  return { end, setAwaited: (isAwaited) => void (request.awaitsServer = () => isAwaited) };
}

function namesOnlyEvents({ headers }: Pick<HttpHead, 'headers'>, name: 'accept' | 'content-type'): boolean {
  return /^text\/event-stream\s*(?:;[^,]*)?$/i.test(headerValues(headers, name).join());
}

/** Whether a response is meant to stay open: an event stream, or an upgrade as to WebSocket. */
export function staysOpen(head: Pick<HttpHead, 'status' | 'headers'>): boolean {
  return head.status === 101 || namesOnlyEvents(head, 'content-type');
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

/** The server's end of one connection. Responses answer requests in order. */
export class RequestTap implements ConnectionTap {
  private readonly socket: TcpSocket;
  private readonly observer: RequestObserver;
  private readonly plaintext = { read: new Plaintext(), written: new Plaintext() };
  private readonly requests = new HttpDecoder('request');
  private readonly responses = new HttpDecoder('response');
  /** The requests that have not ended, oldest first. */
  private readonly open: Exchange[] = [];
  private newest: Exchange | undefined;
  /** Whether the connection carries no further HTTP/1. */
  private isOver = false;

  constructor(socket: TcpSocket, observer: RequestObserver) {
    this.socket = socket;
    this.observer = observer;
    this.requests.splitsBodies = this.responses.splitsBodies = true;
  }

  onRead(bytes: Uint8Array): void {
    if (this.isOver) return;
    this.requests.push(this.plaintext.read.of(bytes));
    for (let part = this.requests.next(); part !== 'incomplete'; part = this.requests.next()) {
      if (part === 'malformed') return this.onClose();
      if (part.kind === 'head') this.begin(part);
      else if (part.kind === 'end' && this.newest !== undefined) this.newest.isRead = true;
    }
  }

  onWrite(bytes: Uint8Array): void {
    const { responses, open } = this;
    if (this.isOver) return;
    responses.push(this.plaintext.written.of(bytes));
    for (;;) {
      const request = open[0]?.request;
      responses.isResponseToHead = request?.method === 'HEAD';
      const part = responses.next();
      if (part === 'incomplete') return;
      if (part === 'malformed' || request === undefined) return this.onClose();
      if (part.kind === 'head') {
        request.hasHead = !isInterim(part.status);
        if (staysOpen(part) || request.method === 'CONNECT') return this.onClose();
      } else if (part.kind === 'end' && request.hasHead) open.shift()?.onEnd(true);
    }
  }

  onClose(): void {
    this.isOver = true;
    for (const { onEnd } of this.open.splice(0)) onEnd(false);
  }

  /**
   * Lets the request that is being served outlive the connection, if its client has sent all of it and has
   * then left.
   */
  keepOpen(): FollowedRequest | undefined {
    const { socket, open } = this;
    const [oldest] = open;
    if (oldest?.isRead !== true || (socket.isEstablished && !socket.hasPeerEnded)) return undefined;
    open.shift();
    this.onClose();
    // Even the headers of an event stream may wait for the first event.
    if (!oldest.acceptsOnlyEvents || oldest.request.hasHead) return handOver(oldest.request, oldest.onEnd);
    oldest.onEnd(false);
    return undefined;
  }

  private begin(head: HttpHead): void {
    const { socket } = this;
    const [method = '', target = ''] = head.title.split(' ');
    const request: ReceivedRequest = {
      method,
      authority: headerValues(head.headers, 'host')[0] ?? '',
      target,
      client: socket.remote.machine,
      server: socket.local.machine,
      hasHead: false,
      awaitsServer: () => this.awaitsServer(exchange),
    };
    const acceptsOnlyEvents = namesOnlyEvents(head, 'accept');
    const exchange: Exchange = { request, acceptsOnlyEvents, onEnd: this.observer(request), isRead: false };
    this.open.push((this.newest = exchange));
  }

  private awaitsServer({ request, acceptsOnlyEvents, isRead }: Exchange): boolean {
    const { socket } = this;
    // Even the headers of an event stream may wait for the first event.
    if (acceptsOnlyEvents && !request.hasHead) return false;
    if (!socket.isEstablished) return true;
    return (isRead || socket.isReadable) && socket.hasRoom;
  }
}
