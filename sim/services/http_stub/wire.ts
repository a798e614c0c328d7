/** The server's side of HTTP/1.1 (RFC 9112): parses requests and formats responses. */
import { type ByteString, fromText, toBytes, toText } from '../../../core/base/bytes.ts';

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

/** The result of parsing the first request in a connection's unread bytes. `length` is its size in bytes. */
export type ParseResult =
  | { readonly kind: 'request'; readonly request: WireRequest; readonly length: number }
  | { readonly kind: 'incomplete'; readonly expectsContinue: boolean }
  | { readonly kind: 'malformed' };

const malformed: ParseResult = { kind: 'malformed' };

/** Parses the first request in `received`, which has one byte per character. */
export function parseRequest(received: string): ParseResult {
  const headLength = received.indexOf('\r\n\r\n');
  if (headLength < 0) return { kind: 'incomplete', expectsContinue: false };
  const head = parseHead(received.slice(0, headLength));
  if (head === null) return malformed;
  const { 'content-length': size = '0', 'transfer-encoding': encoding = '', expect = '' } = head.headers;
  if (!/^\d+$/.test(size)) return malformed;
  const start = headLength + '\r\n\r\n'.length;
  const body = /chunked/i.test(encoding)
    ? readChunks(received, start)
    : { bytes: received.slice(start, start + Number(size)), end: start + Number(size) };
  if (body === null) return malformed;
  if (body.end > received.length)
    return { kind: 'incomplete', expectsContinue: /100-continue/i.test(expect) };
  return { kind: 'request', request: { ...head, body: toText(body.bytes as ByteString) }, length: body.end };
}

function parseHead(text: string): RequestHead | null {
  const [first = '', ...lines] = text.split('\r\n');
  const [, method, target, version] = /^(\S+) (\S+) HTTP\/(1\.[01])$/.exec(first) ?? [];
  if (method === undefined || target === undefined) return null;
  const headers = new Map<string, string>();
  for (const line of lines) {
    const colon = line.indexOf(':');
    if (colon < 1) return null;
    const [name, value] = [line.slice(0, colon).toLowerCase(), line.slice(colon + 1).trim()];
    headers.set(name, headers.has(name) ? `${headers.get(name)}, ${value}` : value);
  }
  const isLast = version === '1.0' || /\bclose\b/i.test(headers.get('connection') ?? '');
  return { method, target, headers: Object.fromEntries(headers), isLast };
}

/**
 * Decodes a chunked body. `end` is the offset after it, or Infinity while it is incomplete. Returns null if a
 * chunk is malformed.
 */
function readChunks(received: string, start: number): { bytes: string; end: number } | null {
  let bytes = '';
  for (let at = start; ;) {
    const lineEnd = received.indexOf('\r\n', at);
    if (lineEnd < 0) return { bytes, end: Infinity };
    const size = Number.parseInt(received.slice(at, lineEnd), 16);
    if (!(size >= 0)) return null;
    if (size === 0) {
      // Trailers may follow, up to an empty line.
      const last = received.indexOf('\r\n\r\n', lineEnd);
      return { bytes, end: last < 0 ? Infinity : last + '\r\n\r\n'.length };
    }
    at = lineEnd + '\r\n'.length;
    bytes += received.slice(at, at + size);
    at += size + '\r\n'.length;
  }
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
  const hasContent = status >= 200 && status !== 204 && status !== 304;
  const fields = {
    ...headers,
    ...(hasContent && { 'content-length': fromText(body).length }),
    ...(isLast && { connection: 'close' }),
  };
  const lines = Object.entries(fields).map((field) => field.join(': '));
  const content = hasContent && method !== 'HEAD' ? body : '';
  return toBytes(fromText([`HTTP/1.1 ${status} `, ...lines, '', content].join('\r\n')));
}
