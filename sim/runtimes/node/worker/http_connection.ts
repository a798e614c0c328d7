/**
 * A keep-alive connection of a workload's `fetch`. It carries one request at a time, on an ordinary socket.
 * Its timeouts, its rules for reuse and its error codes are those of undici's default agent.
 */
import type * as Net from 'node:net';
import { Readable } from 'node:stream';
import { allowsBody, HttpDecoder, type HttpHead, headerValues } from '../../../protocols/http1.ts';
import { readOnlyBuiltinOf } from '../builtins.ts';
import { startDefaultTimer } from '../event_loop.ts';
import { current } from '../process.ts';

const connectMsMax = 10_000;
const silenceMsMax = 300_000;
const tcpKeepAliveMs = 60_000;
const defaultIdleMs = 4000;
/** An idle connection is closed this long before the time that the server has announced. */
const idleMarginMs = 2000;
const idleMsMax = 600_000;
const headBytesMax = 16_384;

const failures = {
  connectTimeout: ['ConnectTimeoutError', 'UND_ERR_CONNECT_TIMEOUT', 'Connect Timeout Error'],
  headTimeout: ['HeadersTimeoutError', 'UND_ERR_HEADERS_TIMEOUT', 'Headers Timeout Error'],
  bodyTimeout: ['BodyTimeoutError', 'UND_ERR_BODY_TIMEOUT', 'Body Timeout Error'],
  largeHead: ['HeadersOverflowError', 'UND_ERR_HEADERS_OVERFLOW', 'Headers Overflow Error'],
  closed: ['SocketError', 'UND_ERR_SOCKET', 'other side closed'],
  unexpected: ['SocketError', 'UND_ERR_SOCKET', 'bad response'],
  malformed: ['HTTPParserError', 'HPE_INVALID_CONSTANT', 'Response does not match the HTTP/1.1 protocol'],
  shortBody: [
    'ResponseContentLengthMismatchError',
    'UND_ERR_RES_CONTENT_LENGTH_MISMATCH',
    'Response body length does not match content-length header',
  ],
} as const;

/** A response whose head has arrived. A later failure destroys its body. */
export interface IncomingResponse {
  readonly head: HttpHead;
  readonly body: Readable;
  isComplete: boolean;
}

/** A request in progress. */
interface Exchange {
  readonly resolve: (response: IncomingResponse) => void;
  readonly reject: (error: unknown) => void;
  readonly signal: AbortSignal | undefined;
  response?: IncomingResponse;
}

export class HttpConnection {
  readonly socket: Net.Socket;
  private readonly decoder = new HttpDecoder('response');
  private exchange: Exchange | undefined;
  private timer: NodeJS.Timeout | undefined;
  private readonly onAbort = (): void => this.close(this.exchange?.signal?.reason as Error);

  constructor({ hostname, port }: URL) {
    const net = readOnlyBuiltinOf(current(), 'net') as typeof Net;
    this.decoder.splitsBodies = true;
    this.socket = net
      .connect({ host: hostname, port: Number(port || 80) })
      .setKeepAlive(true, tcpKeepAliveMs)
      .on('connect', () => this.failAfter(silenceMsMax, 'headTimeout'))
      .on('data', (bytes: Buffer) => this.onData(bytes))
      .on('end', () => this.onEnd())
      .on('error', (error) => this.onError(error));
  }

  get isIdle(): boolean {
    return this.exchange === undefined;
  }

  /** Sends a request on an idle connection. Rejects with the connection's error or the signal's reason. */
  send(request: string, signal: AbortSignal | undefined): Promise<IncomingResponse> {
    return new Promise((resolve, reject) => {
      this.exchange = { resolve, reject, signal };
      signal?.addEventListener('abort', this.onAbort);
      if (this.socket.connecting) this.failAfter(connectMsMax, 'connectTimeout');
      else this.failAfter(silenceMsMax, 'headTimeout');
      this.socket.ref().write(request);
    });
  }

  private onData(bytes: Buffer): void {
    // The decoder would wait for the end of a head, which a server of another protocol never sends.
    const isStart = this.exchange?.response === undefined && this.decoder.unreadBytes === 0;
    if (isStart && !'HTTP/'.startsWith(bytes.toString('latin1', 0, 'HTTP/'.length)))
      return this.fail('malformed');
    this.decoder.push(bytes);
    this.readParts();
    // Bytes that follow a response must not be taken for the next one.
    if (this.isIdle && this.decoder.unreadBytes > 0) this.close();
    if (this.exchange?.response !== undefined) this.failAfter(silenceMsMax, 'bodyTimeout');
  }

  private readParts(): void {
    while (this.exchange !== undefined) {
      const { response } = this.exchange;
      const part = this.decoder.next();
      if (part === 'incomplete') return;
      if (part === 'malformed') return this.fail(isCounted(response?.head) ? 'shortBody' : 'malformed');
      if (part.kind === 'head') this.onHead(part, this.exchange);
      if (part.kind === 'body' && response?.body.push(part.bytes) === false) this.socket.pause();
      if (part.kind === 'end' && response !== undefined) this.onComplete(response);
    }
  }

  private onHead(head: HttpHead, exchange: Exchange): void {
    const invalidAt = head.headers.findIndex(([name]) => !/^[\w!#-'*+.^`|~-]+$/.test(name));
    // undici blames the length for any error of its parser after that header.
    if (invalidAt >= 0)
      return this.fail(isCounted({ headers: head.headers.slice(0, invalidAt) }) ? 'shortBody' : 'malformed');
    if (!isWellFormed(head)) return this.fail('malformed');
    if (head.end - head.start > headBytesMax) return this.fail('largeHead');
    if (head.status === 100 || head.status === 101) return this.fail('unexpected');
    if (head.status < 200) return;
    const body = new Readable({ read: () => void this.socket.resume() });
    // The reader destroys the body to cancel the request.
    body.on('error', (error) => this.exchange === exchange && this.close(error));
    exchange.response = { head, body, isComplete: false };
    exchange.resolve(exchange.response);
  }

  private onComplete(response: IncomingResponse): void {
    this.endExchange();
    response.isComplete = true;
    response.body.push(null);
    const idleMs = idleMsAfter(response.head);
    if (!isPersistent(response.head) || idleMs <= 0 || this.socket.writableLength > 0) return this.close();
    // As in undici, an idle connection keeps no process alive.
    this.socket.unref().resume();
    this.timer = startDefaultTimer(() => this.close(), idleMs);
  }

  private onError(error: NodeJS.ErrnoException): void {
    if (error.code === 'ECONNRESET' && this.expectsEnd) this.onEnd();
    else this.close(error);
  }

  private onEnd(): void {
    if (!this.expectsEnd) return this.fail('closed');
    this.decoder.close();
    this.readParts();
    if (!this.isIdle) this.fail('malformed');
  }

  /** Whether the current response is the connection's last. */
  private get expectsEnd(): boolean {
    const head = this.exchange?.response?.head;
    return head !== undefined && !isPersistent(head);
  }

  private failAfter(ms: number, failure: keyof typeof failures): void {
    this.timer?.close();
    // The server is not to blame for a reader that has stopped reading.
    const onTimeout = (): void => (this.socket.isPaused() ? this.failAfter(ms, failure) : this.fail(failure));
    this.timer = startDefaultTimer(onTimeout, ms);
  }

  private fail(failure: keyof typeof failures): void {
    const [name, code, message] = failures[failure];
    this.close(Object.assign(new Error(message), { name, code }));
  }

  /** Closes the connection. The request in progress, if there is one, fails with `error`. */
  private close(error?: Error): void {
    const { exchange } = this;
    this.endExchange();
    this.socket.destroy();
    if (exchange?.response === undefined) exchange?.reject(error);
    else exchange.response.body.destroy(error);
  }

  private endExchange(): void {
    this.timer?.close();
    this.exchange?.signal?.removeEventListener('abort', this.onAbort);
    this.exchange = undefined;
  }
}

/** Whether a response declares its length. */
function isCounted(head: Pick<HttpHead, 'headers'> | undefined): boolean {
  return head !== undefined && headerValues(head.headers, 'content-length').length > 0;
}

function isWellFormed(head: HttpHead): boolean {
  if (!head.isValid || (head.isChunked && isCounted(head))) return false;
  const isText = (text: string): boolean => /^[\t -~\x80-\xff]*$/.test(text);
  return isText(head.title) && head.headers.every(([, value]) => isText(value));
}

/** Whether the connection stays open after a response (RFC 9112, section 9.3). */
function isPersistent(head: HttpHead): boolean {
  if (allowsBody(head.status) && !head.isChunked && !isCounted(head)) return false;
  const options = headerValues(head.headers, 'connection').join();
  return head.version === '1.0' ? /\bkeep-alive\b/i.test(options) : !/\bclose\b/i.test(options);
}

function idleMsAfter({ headers }: HttpHead): number {
  const seconds = /timeout=(\d+)/.exec(headerValues(headers, 'keep-alive').join())?.[1];
  return seconds === undefined ? defaultIdleMs : Math.min(Number(seconds) * 1000 - idleMarginMs, idleMsMax);
}
