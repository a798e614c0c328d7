/**
 * Splits the bytes of a TCP connection into messages, and pairs requests with responses. The protocol is
 * recognized from the client's first bytes:
 *
 *     HTTP/1     responses answer requests in order (RFC 9112, section 9.3.2)
 *     HTTP/2     by stream (RFC 9113). A gRPC stream has one message for each length-prefixed record
 *     RESP       Redis's protocol (resp.ts)
 *     SQL        by the statements that a database's service has traced (see sim/run/machines/sql.ts)
 *     other      each write is a message, and none is paired
 *
 * The input is whatever a program wrote, so every decoder stops at the first thing that it cannot parse.
 */
import type { HeaderList } from '../run/world/recorder.ts';
import { describeCommand, describeResp, readResp, type RespFrame, RespPairing } from './resp.ts';
import { formatSqlBody, formatSqlResult, type SqlFacts } from '../trace/sql.ts';

/** A message within one direction of a connection. */
export interface WireMessage {
  /** The offset of its first byte. */
  readonly start: number;
  /** The offset after its last byte. */
  end: number;
  /** Further offsets at which the receiver may act on it, such as the end of its headers or trailers. */
  readonly marks: number[];
  /** Its first line. Empty if only the runtime knows it. */
  readonly title: string;
  readonly headers?: HeaderList;
  body: string;
}

/** A request with its response, or a message that stands alone. */
export interface Exchange {
  readonly protocol: 'http' | 'http2' | 'grpc' | 'resp' | 'sql' | 'other';
  /** Absent if the server sent a message of its own accord. */
  readonly request?: WireMessage | undefined;
  readonly response?: WireMessage | undefined;
  /** The HTTP/2 stream. */
  readonly stream?: number;
  /** Whether it only sets up or probes the connection. */
  readonly isSetup?: boolean;
}

/** One direction of a connection. `bytes` has one byte per character. */
export interface WireInput {
  readonly bytes: string;
  /** The end offset of each write. */
  readonly writeEnds: readonly number[];
}

const http2Preface = 'PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n';

/** Decodes a connection. `isGrpc` tells which HTTP/2 streams carry gRPC. */
export function decodeConnection(
  client: WireInput,
  server: WireInput,
  isGrpc: (stream: number) => boolean,
): Exchange[] {
  const first = client.bytes.slice(startOf(client.bytes));
  if (first.startsWith(http2Preface)) return decodeHttp2(client.bytes, server.bytes, isGrpc);
  if (/^[A-Z-]+ \S+ HTTP\/1\.[01]\r\n/.test(first)) return decodeHttp(client, server);
  if (/^\*\d+\r\n\$/.test(first)) return decodeResp(client.bytes, server.bytes);
  return unpaired(client, startOf(client.bytes), server, startOf(server.bytes));
}

const tlsHeaderBytes = 5;

/** Skips the one record of a simulated TLS handshake. What follows it is not encrypted. */
function startOf(bytes: string): number {
  return bytes.startsWith('\x16\x03') && bytes.length >= tlsHeaderBytes
    ? tlsHeaderBytes + bigEndian(bytes, 3, 2)
    : 0;
}

function unpaired(client: WireInput, clientAt: number, server: WireInput, serverAt: number): Exchange[] {
  const writesOf = ({ bytes, writeEnds }: WireInput, from: number): WireMessage[] =>
    writeEnds.flatMap((end, i) => {
      const start = Math.max(from, writeEnds[i - 1] ?? 0);
      return end > start ? { start, end, marks: [], title: '', body: bytes.slice(start, end) } : [];
    });
  return [
    ...writesOf(client, clientAt).map((request) => ({ protocol: 'other' as const, request })),
    ...writesOf(server, serverAt).map((response) => ({ protocol: 'other' as const, response })),
  ];
}

function inPairs(
  protocol: Exchange['protocol'],
  requests: readonly WireMessage[],
  responses: readonly WireMessage[],
): Exchange[] {
  return Array.from({ length: Math.max(requests.length, responses.length) }, (_, i) => ({
    protocol,
    request: requests[i],
    response: responses[i],
  }));
}

// --- SQL

/** Returns the exchanges of a connection's statements. The server has written `serverBytes` in all. */
export function sqlExchanges(statements: readonly SqlFacts[], serverBytes: number): Exchange[] {
  let answered = 0;
  return statements.map(({ text, request, result, isSetup, ...statement }) => {
    // The client has not read the rest, so it is not decoded. That it was sent may still explain a retry.
    const unread = answered < serverBytes ? { start: answered, end: serverBytes } : undefined;
    const response = statement.response ?? unread;
    answered = response?.end ?? answered;
    return {
      protocol: 'sql',
      request: request && { ...request, marks: [], title: text, body: '' },
      response: response && {
        ...response,
        marks: [],
        title: result === undefined ? 'response' : formatSqlResult(result),
        body: result === undefined ? '' : formatSqlBody(result),
      },
      isSetup: isSetup === true && result?.error === undefined,
    };
  });
}

// --- HTTP/1

function decodeHttp(client: WireInput, server: WireInput): Exchange[] {
  const exchanges: Exchange[] = [];
  let [clientAt, serverAt] = [startOf(client.bytes), startOf(server.bytes)];
  for (;;) {
    const request = readHttp(client.bytes, clientAt, null);
    if (request === undefined) return exchanges;
    let response = readHttp(server.bytes, serverAt, request.title);
    // An interim response, such as 100 Continue, precedes the real one.
    while (response !== undefined && /^1(?!01)/.test(response.title))
      response = readHttp(server.bytes, response.end, request.title);
    exchanges.push({ protocol: 'http', request, response });
    [clientAt, serverAt] = [request.end, response?.end ?? server.bytes.length];
    if (response?.title.startsWith('101') === true)
      return [...exchanges, ...unpaired(client, clientAt, server, serverAt)];
  }
}

/** Reads a request, or the response to the request with the title `answers`. */
function readHttp(bytes: string, start: number, answers: string | null): WireMessage | undefined {
  const headEnd = bytes.indexOf('\r\n\r\n', start);
  if (headEnd < 0) return undefined;
  const [first = '', ...lines] = bytes.slice(start, headEnd).split('\r\n');
  const title = first.replace(answers === null ? / HTTP\/1\.[01]$/ : /^HTTP\/1\.[01] /, '');
  if (title === first) return undefined;
  const headers = lines.map((line) => {
    const colon = line.indexOf(':');
    return [line.slice(0, colon), line.slice(colon + 1).trim()] as const;
  });
  const valueOf = (name: string): string | undefined =>
    headers.find((header) => header[0].toLowerCase() === name)?.[1];
  const bodyAt = headEnd + '\r\n\r\n'.length;
  const message = { start, end: bodyAt, marks: [bodyAt], title, headers, body: '' };
  if (answers !== null && (answers.startsWith('HEAD ') || /^(?:1|204|304)/.test(title))) return message;
  if (/chunked/i.test(valueOf('transfer-encoding') ?? '')) return readChunks(bytes, message);
  const length = Number(valueOf('content-length') ?? (answers === null ? 0 : Infinity));
  const end = Math.min(bytes.length, bodyAt + (length > 0 ? length : 0));
  return { ...message, end, body: bytes.slice(bodyAt, end) };
}

function readChunks(bytes: string, message: WireMessage): WireMessage {
  const header = /([\da-f]+)[^\r]*\r\n/iy;
  for (;;) {
    header.lastIndex = message.end;
    const size = Number.parseInt(header.exec(bytes)?.[1] ?? '', 16);
    if (Number.isNaN(size)) return message;
    const at = header.lastIndex;
    if (size === 0) {
      const trailersEnd = bytes.indexOf('\r\n\r\n', at - '\r\n'.length);
      return { ...message, end: trailersEnd < 0 ? bytes.length : trailersEnd + '\r\n\r\n'.length };
    }
    message.body += bytes.slice(at, at + size);
    message.end = Math.min(bytes.length, at + size + '\r\n'.length);
    message.marks.push(message.end);
  }
}

// --- HTTP/2 and gRPC

const frameHeaderBytes = 9;
const grpcPrefixBytes = 5;
const FrameType = { data: 0, headers: 1 } as const;
const paddedFlag = 8;

/** A DATA or HEADERS frame. Only the former has `data`. */
interface Frame {
  readonly start: number;
  readonly end: number;
  readonly data: string;
}

function bigEndian(bytes: string, at: number, count: number): number {
  let value = 0;
  for (let i = 0; i < count; i++) value = value * 256 + bytes.charCodeAt(at + i);
  return value;
}

function framesByStream(bytes: string, from: number): Map<number, Frame[]> {
  const streams = new Map<number, Frame[]>();
  for (let start = from; start + frameHeaderBytes <= bytes.length;) {
    const end = start + frameHeaderBytes + bigEndian(bytes, start, 3);
    if (end > bytes.length) break;
    const [type, flags] = [bytes.charCodeAt(start + 3), bytes.charCodeAt(start + 4)];
    const stream = bigEndian(bytes, start + 5, 4);
    let data = type === FrameType.data ? bytes.slice(start + frameHeaderBytes, end) : '';
    if (data !== '' && (flags & paddedFlag) !== 0) data = data.slice(1, data.length - data.charCodeAt(0));
    if (type === FrameType.data || type === FrameType.headers) {
      if (!streams.has(stream)) streams.set(stream, []);
      streams.get(stream)?.push({ start, end, data });
    }
    start = end;
  }
  return streams;
}

function wholeStream(frames: readonly Frame[]): WireMessage[] {
  const [first, last] = [frames[0], frames.at(-1)];
  if (first === undefined || last === undefined) return [];
  const body = frames.map(({ data }) => data).join('');
  return [{ start: first.start, end: last.end, marks: frames.map(({ end }) => end), title: '', body }];
}

function grpcMessages(frames: readonly Frame[]): WireMessage[] {
  const messages: WireMessage[] = [];
  let [pending, start] = ['', 0];
  for (const frame of frames) {
    if (pending === '') start = frame.start;
    // The caller of a unary call gets its response only with the trailers.
    if (frame.data === '') messages.at(-1)?.marks.push(frame.end);
    pending += frame.data;
    while (pending.length >= grpcPrefixBytes) {
      const size = grpcPrefixBytes + bigEndian(pending, 1, 4);
      if (pending.length < size) break;
      messages.push({
        start,
        end: frame.end,
        marks: [],
        title: '',
        body: pending.slice(grpcPrefixBytes, size),
      });
      [pending, start] = [pending.slice(size), frame.start];
    }
  }
  return messages;
}

function decodeHttp2(client: string, server: string, isGrpc: (stream: number) => boolean): Exchange[] {
  const answers = framesByStream(server, startOf(server));
  return [...framesByStream(client, startOf(client) + http2Preface.length)].flatMap(([stream, frames]) => {
    const answer = answers.get(stream) ?? [];
    // An error is a response without a message.
    const isError = answer.every(({ data }) => data === '');
    const exchanges = isGrpc(stream)
      ? inPairs('grpc', grpcMessages(frames), isError ? wholeStream(answer) : grpcMessages(answer))
      : inPairs('http2', wholeStream(frames), wholeStream(answer));
    return exchanges.map((exchange) => ({ ...exchange, stream }));
  });
}

// --- RESP

function respFrames(bytes: string): (RespFrame & { readonly start: number })[] {
  const frames = [];
  for (let start = startOf(bytes), frame; (frame = readResp(bytes, start)) !== undefined; start = frame.end)
    frames.push({ ...frame, start });
  return frames;
}

const setupCommand = /^(?:hello|auth|client|select|info|ping|command|sentinel|readonly|quit)(?: |$)/i;

function isRespSetup({ request, response }: Exchange): boolean {
  return setupCommand.test(request?.title ?? '') && !/^(?:WRONGPASS|NOAUTH) /.test(response?.title ?? '');
}

function decodeResp(client: string, server: string): Exchange[] {
  const messageOf = ({ start, end }: { start: number; end: number }, title: string): WireMessage => ({
    start,
    end,
    marks: [],
    title,
    body: '',
  });
  const pairing = new RespPairing<number>();
  const exchanges = respFrames(client).map((command, at): Exchange => {
    pairing.add(command.value, at);
    return { protocol: 'resp', request: messageOf(command, describeCommand(command.value)) };
  });
  for (const reply of respFrames(server)) {
    const at = pairing.take(reply) ?? exchanges.length;
    exchanges[at] = {
      ...exchanges[at],
      protocol: 'resp',
      response: messageOf(reply, describeResp(reply.value)),
    };
  }
  return exchanges.map((each) => ({ ...each, isSetup: isRespSetup(each) }));
}
