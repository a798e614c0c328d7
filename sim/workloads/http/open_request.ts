/**
 * One request of `httpWorkload`, from its connection to its outcome. The client has no timeout, so that it
 * learns the outcome of a slow request too. It ends in one of these ways:
 *
 *     a complete response           its status
 *     an event stream               its status, after a second
 *     an error or an early close    no response, as when the server is killed
 *     a dead connection             no response. Only the simulator can tell it from a hang
 */
import { type ByteString, fromBytes, toText } from '../../../core/base/bytes.ts';
import { nsPerMs } from '../../../core/limits.ts';
import type { HttpDecoder, HttpHead } from '../../protocols/http1.ts';
import { type OutgoingRequest, startExchange } from '../../run/machines/http_exchange.ts';
import type { ProcessHost } from '../../run/machines/process.ts';
import { staysOpen } from '../../run/machines/received_request.ts';
import type { TcpStream } from '../../world/tcp_stream.ts';

/** A response, with as much of its body as was read. */
export interface HttpResponse extends Pick<HttpHead, 'status' | 'headers'> {
  readonly body: string;
}

/** The end of a request. */
export type Outcome = HttpResponse | { readonly status: 'refused' | 'unknown'; readonly reason: string };

const checkIntervalNs = 1000 * nsPerMs;
/** The client stops reading a response of this size, because a stream may be endless. */
const responseBytesMax = 1024 * 1024;

/** A request that has been started. */
export class OpenRequest {
  readonly host: ProcessHost;
  private readonly stream: TcpStream;
  private readonly onEnd: (outcome: Outcome) => void;
  private head: HttpHead | undefined;
  private body = '';
  private hasEnded = false;

  /** `onEnd` is not called if the client's process ends first. */
  constructor(
    host: ProcessHost,
    server: number,
    request: OutgoingRequest,
    onEnd: (outcome: Outcome) => void,
  ) {
    const { machine, world } = host;
    const { recorder } = world;
    const { cause } = machine;
    this.host = host;
    this.onEnd = onEnd;
    this.stream = startExchange(host, { machine: server, port: request.port }, request, {
      onData: (responses, hasEnded, receivedBytes) => this.onData(responses, hasEnded, receivedBytes),
      onError: (status, reason) => this.end({ status, reason }),
    });
    recorder?.addFacts(machine, recorder.beginCall(machine, cause), {
      port: this.stream.socket.local.port,
    });
    host.post(() => this.check(), checkIntervalNs);
  }

  /** Whether it has no outcome yet. */
  get isOpen(): boolean {
    return !this.hasEnded && !this.host.hasEnded;
  }

  /** Closes the connection. */
  abandon(reason: string): void {
    this.end({ status: 'unknown', reason });
  }

  private get isDead(): boolean {
    const { socket } = this.stream;
    const { fault, peerEndedNs } = socket.inspect();
    return !socket.isReadable && (fault === 'blackhole' || fault === 'forgotten' || peerEndedNs !== null);
  }

  private check(): void {
    if (this.hasEnded) return;
    if (this.head !== undefined && staysOpen(this.head)) this.accept(this.head);
    else if (this.isDead) this.abandon('the connection is half-open');
    else this.host.post(() => this.check(), checkIntervalNs);
  }

  private onData(responses: HttpDecoder, hasEnded: boolean, receivedBytes: number): void {
    for (const part of responses) {
      if (part.kind === 'head') this.head = part.status >= 200 ? part : undefined;
      else if (part.kind === 'body') this.body += fromBytes(part.bytes);
      else if (part.kind === 'end' && this.head !== undefined) return this.accept(this.head);
    }
    if (hasEnded) this.abandon('the connection was closed without a complete response');
    else if (receivedBytes > responseBytesMax && this.head !== undefined) this.accept(this.head);
  }

  private accept(head: HttpHead): void {
    this.end({
      status: head.status,
      body: toText(this.body as ByteString),
      headers: head.headers,
    });
  }

  private end(outcome: Outcome): void {
    if (!this.isOpen) return;
    this.hasEnded = true;
    this.stream.close();
    this.onEnd(outcome);
  }
}
