/** A request that a user's program has read from a client, in any version of HTTP (see request_tap.ts). */
import { type HttpHead, headerValues } from '../../protocols/http1.ts';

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
  /** Whether it may be a stream of messages, which the baseline may show to stay open. */
  mayBeStream: boolean;
  /** When its client left, if the request has outlived that. */
  leftNs?: number;
  /** Whether only the server keeps it from ending, and not a client that has yet to send or to read. */
  awaitsServer(): boolean;
}

/** Follows one request. */
export interface RequestFollower {
  /**
   * Is called when the client gives up, or a fault ends its connection. Returns whether the server is to go
   * on as if the client waited.
   */
  keepsWaiting(isByFault: boolean): boolean;
  onEnd(hasResponse: boolean): void;
}

/** Is given each request. */
export type RequestObserver = (request: ReceivedRequest) => RequestFollower;

/** Whether a header's only type is that of an event stream. */
export function namesOnlyEvents(
  { headers }: Pick<HttpHead, 'headers'>,
  name: 'accept' | 'content-type',
): boolean {
  return /^text\/event-stream\s*(?:;[^,]*)?$/i.test(headerValues(headers, name).join());
}

/** Whether a response is meant to stay open: an event stream, or an upgrade as to WebSocket. */
export function staysOpen(head: Pick<HttpHead, 'status' | 'headers'>): boolean {
  return head.status === 101 || namesOnlyEvents(head, 'content-type');
}
