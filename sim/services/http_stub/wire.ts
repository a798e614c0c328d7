/** The server's side of HTTP/1.1 (RFC 9112): reads requests and formats responses. */
import { type ByteString, fromBytes, fromText, toBytes, toText } from '../../../core/base/bytes.ts';
import type { Decoded } from '../../protocols/decoder.ts';
import { allowsBody, HttpDecoder, type HttpHead } from '../../protocols/http1.ts';

/** The request line and the headers. */
interface RequestHead {
  readonly method: string;
  readonly target: string;
  /** By lower-case name. */
  readonly headers: Readonly<Record<string, string>>;
  /** Whether the client wants the connection closed after the response. */
  readonly isLast: boolean;
}

/** A complete request. The body is decoded as UTF-8. */
export interface WireRequest extends RequestHead {
  readonly body: string;
}

/** Assembles the requests of a connection. */
export class RequestReader {
  private readonly decoder = new HttpDecoder('request');
  /** The request whose body is being received. */
  private head: RequestHead | null = null;
  private body = '';

  /** Whether the client waits for `100 Continue` before it sends the rest of its request. */
  get expectsContinue(): boolean {
    return /100-continue/i.test(this.head?.headers['expect'] ?? '');
  }

  push(bytes: Uint8Array): void {
    this.decoder.push(bytes);
  }

  /** Takes the next request. The caller must close the connection after `malformed`. */
  next(): Decoded<WireRequest> {
    for (;;) {
      const part = this.decoder.next();
      if (typeof part === 'string') return part;
      if (part.kind === 'head') this.head = requestHeadOf(part);
      if (this.head === null) return 'malformed';
      if (part.kind === 'body') this.body += fromBytes(part.bytes);
      if (part.kind !== 'end') continue;
      const request = { ...this.head, body: toText(this.body as ByteString) };
      [this.head, this.body] = [null, ''];
      return request;
    }
  }
}

function requestHeadOf(head: HttpHead): RequestHead | null {
  const [, method, target] = /^(\S+) (\S+)$/.exec(head.title) ?? [];
  if (method === undefined || target === undefined || !head.isValid) return null;
  const headers = new Map<string, string>();
  for (const [sentName, value] of head.headers) {
    const name = sentName.toLowerCase();
    headers.set(name, headers.has(name) ? `${headers.get(name)}, ${value}` : value);
  }
  const isLast = head.version === '1.0' || /\bclose\b/i.test(headers.get('connection') ?? '');
  return { method, target, headers: Object.fromEntries(headers), isLast };
}

/** Parses a query string or a form. The last value of a repeated name counts. */
export function parseParameters(text: string): Record<string, string> {
  const decode = (part: string): string =>
    toText(
      fromText(part.replaceAll('+', ' ')).replaceAll(/%[\da-f]{2}/gi, (escape) =>
        String.fromCharCode(Number.parseInt(escape.slice(1), 16)),
      ) as ByteString,
    );
  const pairs = text.split('&').filter((pair) => pair !== '');
  return Object.fromEntries(
    pairs.map((pair) => {
      const [name = '', ...value] = pair.split('=');
      return [decode(name), decode(value.join('='))];
    }),
  );
}

/** A response as it is sent. */
export interface WireResponse {
  readonly status: number;
  /** By lower-case name. */
  readonly headers: Readonly<Record<string, string>>;
  readonly body: string;
}

/** Formats the response to a request. The reason phrase is optional, and is left out. */
export function formatResponse(
  { method, isLast }: Pick<RequestHead, 'method' | 'isLast'>,
  { status, headers, body }: WireResponse,
): Uint8Array {
  const hasContent = allowsBody(status);
  const fields = {
    ...headers,
    ...(hasContent && { 'content-length': fromText(body).length }),
    ...(isLast && { connection: 'close' }),
  };
  const lines = Object.entries(fields).map((field) => field.join(': '));
  const content = hasContent && method !== 'HEAD' ? body : '';
  return toBytes(fromText([`HTTP/1.1 ${status} `, ...lines, '', content].join('\r\n')));
}
