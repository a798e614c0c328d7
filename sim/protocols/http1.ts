/**
 * HTTP/1.1 (RFC 9112). A message is decoded into these parts:
 *
 *     no body                      head                                end
 *     Content-Length               head   body                         end
 *     Transfer-Encoding: chunked   head   body for each, lastChunk     end, after the trailers
 *     a response with neither      head   body, at `close`             end
 *
 * Most callers only observe a connection, so the decoder goes on wherever it can tell where a message ends. A
 * server rejects the rest by `isValid`. Lines end with CRLF. Chunk extensions and trailers are skipped.
 */
import { Decoder } from './decoder.ts';

/** A message's start line and headers. Strings have one byte per character. */
export interface HttpHead {
  readonly kind: 'head';
  /** The start line without the version, such as `GET /` or `200 OK`. */
  readonly title: string;
  readonly version: string;
  /** The status code, or 0 for a request. */
  readonly status: number;
  /** The names and values, as they were sent. */
  readonly headers: readonly (readonly [string, string])[];
  readonly isChunked: boolean;
  /** Whether every header has a name, and Content-Length is absent or a single number. */
  readonly isValid: boolean;
  /** The offset of its first byte. */
  readonly start: number;
  readonly end: number;
}

/** A part of a message. `end` is the offset after it, which for a chunk is before the CRLF. */
export type HttpPart =
  | HttpHead
  | { readonly kind: 'body'; readonly bytes: Uint8Array; readonly end: number }
  | { readonly kind: 'lastChunk' | 'end'; readonly end: number };

/** Yields the parts of a body, and returns whether it is complete. */
type BodyReading = Generator<HttpPart | 'incomplete', boolean, void>;

const startLines = {
  request: /^(?<title>.*) HTTP\/(?<version>1\.[01])$/s,
  response: /^HTTP\/(?<version>1\.[01]) (?<title>(?<status>\d{3}).*)$/s,
};

/** Returns the values of a header, whose `name` must be in lower case. */
export function headerValues(headers: HttpHead['headers'], name: string): string[] {
  return headers.filter((header) => header[0].toLowerCase() === name).map((header) => header[1]);
}

/** Returns whether a response with this status may have a body (RFC 9112, section 6.3). */
export function allowsBody(status: number): boolean {
  return status >= 200 && status !== 204 && status !== 304;
}

/** Returns the text of a request. It adds no header. */
export function encodeRequest(
  method: string,
  path: string,
  headers: HttpHead['headers'],
  body: string,
): string {
  return [`${method} ${path} HTTP/1.1`, ...headers.map((header) => header.join(': ')), '', body].join('\r\n');
}

/** Decodes the requests or the responses of a connection. */
export class HttpDecoder extends Decoder<HttpPart> {
  /** Whether the next response is to a HEAD request, and so has no body. Set it before taking its head. */
  isResponseToHead = false;
  /** Whether a body or a chunk is returned in pieces, as its bytes arrive. */
  splitsBodies = false;
  private readonly type: 'request' | 'response';
  private isClosed = false;

  constructor(type: 'request' | 'response', offset = 0) {
    super(offset);
    this.type = type;
  }

  /**
   * Marks the end of the input. A truncated body or chunk is then returned as it is, and no `end` follows.
   */
  close(): this {
    this.isClosed = true;
    return this;
  }

  protected *decode(): Generator<HttpPart | 'incomplete', void, void> {
    for (;;) {
      const start = this.offset;
      const text = yield* this.readUntil('\r\n\r\n');
      const head = text === null ? null : this.parseHead(text, start);
      if (head === null) return;
      const hasBody = this.type === 'request' || (allowsBody(head.status) && !this.isResponseToHead);
      yield head;
      if (hasBody && !(yield* head.isChunked ? this.readChunks() : this.readBody(this.lengthOf(head))))
        return;
      yield { kind: 'end', end: this.offset };
    }
  }

  private parseHead(text: string, start: number): HttpHead | null {
    const [first = '', ...lines] = text.split('\r\n');
    const { title, version = '', status = '0' } = startLines[this.type].exec(first)?.groups ?? {};
    if (title === undefined) return null;
    const headers = lines.map((line) => {
      const colon = line.indexOf(':');
      return [line.slice(0, Math.max(0, colon)), line.slice(colon + 1).trim()] as const;
    });
    const lengths = headerValues(headers, 'content-length');
    return {
      kind: 'head',
      title,
      version,
      status: Number(status),
      headers,
      isChunked: headerValues(headers, 'transfer-encoding').some((value) => /chunked/i.test(value)),
      isValid:
        headers.every(([name]) => name !== '') && (lengths.length === 0 || /^\d+$/.test(lengths.join())),
      start,
      end: this.offset,
    };
  }

  private lengthOf({ headers }: HttpHead): number | 'untilClose' {
    const length = Number.parseInt(headerValues(headers, 'content-length')[0] ?? '', 10);
    if (length >= 0) return length;
    return this.type === 'request' ? 0 : 'untilClose';
  }

  private *readBody(length: number | 'untilClose'): BodyReading {
    let missing = length === 'untilClose' ? Infinity : length;
    while (missing > 0) {
      while (this.unreadBytes < (this.splitsBodies ? 1 : missing) && !this.isClosed) yield 'incomplete';
      const bytes = yield* this.read(Math.min(missing, this.unreadBytes));
      missing -= bytes.length;
      yield { kind: 'body', bytes, end: this.offset };
      if (this.isClosed && this.unreadBytes === 0) break;
    }
    return length === 'untilClose' || missing === 0;
  }

  private *readChunks(): BodyReading {
    for (;;) {
      const size = Number.parseInt((yield* this.readUntil('\r\n')) ?? '', 16);
      if (size === 0) break;
      if (!(size > 0 && (yield* this.readBody(size)))) return false;
      yield* this.read('\r\n'.length);
    }
    yield { kind: 'lastChunk', end: this.offset };
    for (;;) {
      const trailer = yield* this.readUntil('\r\n');
      if (trailer === null || trailer === '') return trailer === '';
    }
  }
}
