/** Follows the requests of an HTTP/1 connection (see request_tap.ts). */
import { type HttpHead, HttpDecoder, headerValues } from '../../protocols/http1.ts';
import type { ConnectionTap } from '../../world/tcp_segment.ts';
import type { TcpSocket } from '../../world/tcp_socket.ts';
import { isInterim } from './http_tap.ts';
import {
  namesOnlyEvents,
  type ReceivedRequest,
  type RequestFollower,
  type RequestObserver,
  staysOpen,
} from './received_request.ts';

interface Exchange {
  readonly request: ReceivedRequest;
  readonly acceptsOnlyEvents: boolean;
  readonly follower: RequestFollower;
  /** Whether the server has read all of the request. */
  isRead: boolean;
}

/** The server's end of an HTTP/1 connection. Responses answer requests in order. */
export class Http1RequestTap implements ConnectionTap {
  private readonly socket: TcpSocket;
  private readonly observer: RequestObserver;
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
    this.requests.push(bytes);
    for (let part = this.requests.next(); part !== 'incomplete'; part = this.requests.next()) {
      if (part === 'malformed') return this.onClose();
      if (part.kind === 'head') this.begin(part);
      else if (part.kind === 'end' && this.newest !== undefined) this.newest.isRead = true;
    }
  }

  onWrite(bytes: Uint8Array): void {
    const { responses, open } = this;
    if (this.isOver) return;
    responses.push(bytes);
    for (;;) {
      const request = open[0]?.request;
      responses.isResponseToHead = request?.method === 'HEAD';
      const part = responses.next();
      if (part === 'incomplete') return;
      if (part === 'malformed' || request === undefined) return this.onClose();
      if (part.kind === 'head') {
        request.hasHead = !isInterim(part.status);
        if (staysOpen(part) || request.method === 'CONNECT') return this.onClose();
      } else if (part.kind === 'end' && request.hasHead) open.shift()?.follower.onEnd(true);
    }
  }

  onClose(): void {
    this.isOver = true;
    for (const { follower } of this.open.splice(0)) follower.onEnd(false);
  }

  hidesClose(isByFault: boolean): boolean {
    const [oldest] = this.open;
    return oldest?.isRead === true && oldest.follower.keepsWaiting(isByFault);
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
      mayBeStream: false,
      awaitsServer: () => this.awaitsServer(exchange),
    };
    const acceptsOnlyEvents = namesOnlyEvents(head, 'accept');
    const exchange: Exchange = {
      request,
      acceptsOnlyEvents,
      follower: this.observer(request),
      isRead: false,
    };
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
