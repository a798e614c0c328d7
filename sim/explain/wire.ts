/**
 * Splits the bytes of a TCP connection into messages, and pairs requests with responses. The protocol is
 * recognized from the client's first bytes:
 *
 *     HTTP/1     responses answer requests in order (RFC 9112, section 9.3.2)
 *     HTTP/2     by stream (RFC 9113). A gRPC stream has one message for each length-prefixed record
 *     RESP       Redis's protocol
 *     SQL        by the statements that a database's service has traced (see sim/run/machines/sql.ts)
 *     other      each write is a message, and none is paired
 *
 * The input is whatever a program wrote, so the decoders (sim/protocols) stop at the first malformed message.
 *
 * A message's `start` and `end` are byte offsets in its direction. Its `marks` are further offsets at which
 * the receiver may act on it, such as the end of its headers.
 * A direction may start with a simulated TLS handshake, which is skipped. The rest is not encrypted.
 */
import { type ByteString, fromBytes, toBytes } from '../../core/base/bytes.ts';
import { type CallDescriber, GrpcDecoder, grpcPathOf, grpcStatusOf } from '../protocols/grpc.ts';
import { type HeaderList, headerOf } from '../protocols/hpack.ts';
import { HttpDecoder } from '../protocols/http1.ts';
import { http2Preface, Http2Streams, type StreamPart } from '../protocols/http2.ts';
import { RespDecoder, type RespFrame, RespPairing } from '../protocols/resp.ts';
import { describeCommand, describeResp } from './resp.ts';
import { formatSqlBody, formatSqlResult, type SqlFacts } from '../trace/sql.ts';

/** A message within one direction of a connection. */
export interface WireMessage {
  /** The offset of its first byte. */
  readonly start: number;
  /** The offset after its last byte. */
  end: number;
  /** Further offsets at which the receiver may act on it, such as the end of its headers or trailers. */
  readonly marks: number[];
  /** Its first line. Empty in an unknown protocol. */
  readonly title: string;
  /** Set for gRPC: the line that stands for it. `body` is then its decoded content, and not bytes. */
  readonly label?: string;
  readonly headers?: HeaderList;
  body: string;
  /** Whether its end was never written. */
  readonly isUnfinished?: boolean;
}

/** A request with its response, or a message that stands alone. */
export interface Exchange {
  readonly protocol: 'http' | 'http2' | 'grpc' | 'resp' | 'sql' | 'other';
  /** Absent if the server sent a message of its own accord. */
  readonly request?: WireMessage | undefined;
  readonly response?: WireMessage | undefined;
  /** The id of the HTTP/2 stream. */
  readonly stream?: number;
  /** Whether it only sets up or probes the connection. */
  readonly isSetup?: boolean;
  /** Whether it is a gRPC message that stands alone, such as a watch's event or its cancellation. */
  readonly isOneWay?: boolean;
}

/** One direction of a connection. `bytes` has one byte per character. */
export interface WireInput {
  readonly bytes: string;
  readonly writeEnds: readonly number[];
}

const httpRequestLine = /^[A-Z-]+ \S+ HTTP\/1\.[01]\r\n/;
const respCommandStart = /^\*\d+\r\n\$/;

/** Decodes a connection. `describe` decodes the gRPC messages of the methods that it knows. */
export function decodeConnection(client: WireInput, server: WireInput, describe: CallDescriber): Exchange[] {
  const first = client.bytes.slice(handshakeLength(client.bytes));
  if (first.startsWith(http2Preface)) return decodeHttp2(client.bytes, server.bytes, describe);
  if (httpRequestLine.test(first)) return decodeHttp(client, server);
  if (respCommandStart.test(first)) return decodeResp(client.bytes, server.bytes);
  return decodeWrites(client, handshakeLength(client.bytes), server, handshakeLength(server.bytes));
}

/** A TLS record's header has its type, two bytes of version, and the content's length as two bytes. */
const tlsHeader = { handshakeStart: '\x16\x03', lengthAt: 3, bytes: 5 };

/** Returns the length of a stream's simulated TLS handshake, or 0. Plain text follows its one record. */
function handshakeLength(bytes: string): number {
  const { handshakeStart, lengthAt } = tlsHeader;
  if (!bytes.startsWith(handshakeStart) || bytes.length < tlsHeader.bytes) return 0;
  const contentLength = bytes.charCodeAt(lengthAt) * 256 + bytes.charCodeAt(lengthAt + 1);
  return tlsHeader.bytes + contentLength;
}

function afterHandshake(bytes: string): Uint8Array {
  return toBytes(bytes.slice(handshakeLength(bytes)) as ByteString);
}

/** Treats each write from these byte offsets on as a one-way message, for an unknown protocol. */
function decodeWrites(client: WireInput, clientAt: number, server: WireInput, serverAt: number): Exchange[] {
  const writesOf = ({ bytes, writeEnds }: WireInput, from: number): WireMessage[] =>
    writeEnds.flatMap((end, i) => {
      // A write starts where the previous one ended. One that lies wholly before `from` is skipped.
      const start = Math.max(from, writeEnds[i - 1] ?? 0);
      return end > start ? { start, end, marks: [], title: '', body: bytes.slice(start, end) } : [];
    });
  return [
    ...writesOf(client, clientAt).map((request) => ({ protocol: 'other' as const, request })),
    ...writesOf(server, serverAt).map((response) => ({ protocol: 'other' as const, response })),
  ];
}

/** Pairs the first request with the first response, and so on. The rest of the longer list stands alone. */
function pairInOrder(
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

/**
 * Returns the exchanges of a connection's SQL statements, which already have the byte ranges of their
 * requests and responses. `serverBytes` is the total that the server has written, or 0 if all was read.
 */
export function sqlExchanges(statements: readonly SqlFacts[], serverBytes: number): Exchange[] {
  const exchanges: Exchange[] = [];
  let responsesEnd = 0;
  for (const { text, result, isSetup, request: requestRange, response: decodedRange } of statements) {
    // A response that the client never read is not decoded. The server's remaining bytes stand for it.
    const remainingRange = responsesEnd < serverBytes ? { start: responsesEnd, end: serverBytes } : undefined;
    const responseRange = decodedRange ?? remainingRange;
    if (responseRange !== undefined) responsesEnd = responseRange.end;
    const title = result === undefined ? 'response' : formatSqlResult(result);
    const body = result === undefined ? '' : formatSqlBody(result);
    exchanges.push({
      protocol: 'sql',
      request: requestRange && { ...requestRange, marks: [], title: text, body: '' },
      response: responseRange && { ...responseRange, marks: [], title, body },
      // A driver's setup statements are normally hidden, but one that failed is worth showing.
      isSetup: isSetup === true && result?.error === undefined,
    });
  }
  return exchanges;
}

// --- HTTP/1

/** A status of 1xx, other than 101 Switching Protocols. */
const interimStatus = /^1(?!01)/;

/** Decodes HTTP/1 requests and responses. After an upgrade, as to WebSocket, each write is a message. */
function decodeHttp(client: WireInput, server: WireInput): Exchange[] {
  const decoderOf = (kind: 'request' | 'response', { bytes }: WireInput): HttpDecoder =>
    new HttpDecoder(kind, handshakeLength(bytes)).push(afterHandshake(bytes)).close();
  const requests = decoderOf('request', client);
  const responses = decoderOf('response', server);
  const exchanges: Exchange[] = [];
  for (;;) {
    const request = readHttp(requests, client.bytes.length);
    if (request === undefined) return exchanges;
    // A response to HEAD has no body, whatever its Content-Length says.
    responses.isResponseToHead = request.title.startsWith('HEAD ');
    let response = readHttp(responses, server.bytes.length);
    // An interim response, such as 100 Continue, precedes the real one.
    while (response && interimStatus.test(response.title))
      response = readHttp(responses, server.bytes.length);
    exchanges.push({ protocol: 'http', request, response });
    const switchesProtocol = response?.title.startsWith('101') === true;
    if (response !== undefined && switchesProtocol)
      return [...exchanges, ...decodeWrites(client, request.end, server, response.end)];
  }
}

/** Reads the next message, or as much of its body as was sent before the offset `inputEnd`. */
function readHttp(decoder: HttpDecoder, inputEnd: number): WireMessage | undefined {
  const head = decoder.next();
  if (head === 'incomplete' || head === 'malformed' || head.kind !== 'head') return undefined;
  const { start, end, title, headers } = head;
  const message = { start, end, marks: [end], title, headers, body: '' };
  // Iteration resumes after the head, and stops early at incomplete or malformed input. For that case,
  // `message.end` tracks how far the message has got.
  for (const part of decoder) {
    switch (part.kind) {
      case 'end':
        return { ...message, end: part.end };
      case 'body':
        message.body += fromBytes(part.bytes);
        // A chunk includes the line break after it, and the receiver can act on each chunk.
        message.end = head.isChunked ? Math.min(inputEnd, part.end + '\r\n'.length) : part.end;
        if (head.isChunked) message.marks.push(message.end);
        break;
      case 'lastChunk':
        // Only trailers can follow. If they are cut off, they take up the rest of the input.
        message.end = inputEnd;
    }
  }
  return { ...message, isUnfinished: true };
}

// --- HTTP/2 and gRPC

/** Groups one direction's headers and data by HTTP/2 stream. */
function partsByStream(sender: 'client' | 'server', bytes: string): Map<number, StreamPart[]> {
  const parts = new Http2Streams(sender, handshakeLength(bytes)).push(afterHandshake(bytes));
  const ofMessages = parts.filter(({ kind }) => kind !== 'reset');
  return Map.groupBy(ofMessages, ({ stream }) => stream);
}

/** Returns the headers and the trailers among the parts of a message. */
const headersIn = (parts: readonly StreamPart[]): HeaderList =>
  parts.flatMap((part) => (part.kind === 'headers' ? part.headers : []));

/** Joins the parts of an HTTP/2 stream into one message. Returns none if there are no parts. */
function asOneMessage(parts: readonly StreamPart[]): WireMessage[] {
  const [first, last] = [parts[0], parts.at(-1)];
  if (first === undefined || last === undefined) return [];
  const headers = headersIn(parts);
  // The last status is the final one, which follows any interim response.
  const status = headerOf(headers.toReversed(), ':status');
  const title = status ?? `${headerOf(headers, ':method') ?? ''} ${headerOf(headers, ':path') ?? ''}`;
  const body = parts.map((part) => (part.kind === 'data' ? fromBytes(part.bytes) : '')).join('');
  return [{ start: first.start, end: last.end, marks: parts.map(({ end }) => end), title, headers, body }];
}

/** A gRPC message with its protobuf. A call's status has none. */
type GrpcMessage = WireMessage & { readonly bytes?: Uint8Array };

/** Splits an HTTP/2 stream into its gRPC messages. Each spans the frames that hold a part of it. */
function grpcMessages(parts: readonly StreamPart[], title: string): GrpcMessage[] {
  const messages: GrpcMessage[] = [];
  const decoder = new GrpcDecoder();
  const headers = headersIn(parts);
  // The offset of the frame in which the next message begins.
  let start = 0;
  for (const part of parts) {
    const { end } = part;
    const continuesMessage = decoder.unreadBytes > 0;
    if (!continuesMessage) start = part.start;
    if (part.kind === 'data') decoder.push(part.bytes);
    const status = part.kind === 'headers' ? grpcStatusOf(part.headers) : undefined;
    // A status is a message of its own if it is an error or the only response.
    if (status !== undefined && (status.code !== 0 || messages.length === 0))
      messages.push({ start, end, marks: [], title: status.text, headers, body: '' });
    // A unary call's message is acted on only at the trailers, or at the empty frame that ends the stream.
    else if (part.kind !== 'data' || part.bytes.length === 0) messages.at(-1)?.marks.push(end);
    for (const bytes of decoder) {
      messages.push({ start, end, marks: [], title, headers, body: '', bytes });
      // Any bytes that are left in this frame begin the next message.
      start = part.start;
    }
  }
  return messages;
}

/**
 * Pairs the messages of a gRPC stream in order, except for those that stand alone. If `describe` does not
 * know the method, the bodies stay empty, and the labels have only the method and the status.
 */
function grpcExchanges(
  path: string,
  sent: readonly StreamPart[],
  received: readonly StreamPart[],
  describe: CallDescriber,
): Exchange[] {
  const exchangeOf = (request?: GrpcMessage, response?: GrpcMessage): Exchange => {
    const described = describe(path, request?.bytes, response?.bytes);
    const ofRequest = request && described?.request;
    const ofResponse = response?.bytes && described?.response;
    const result = ofResponse?.label ?? response?.title ?? '';
    return {
      protocol: 'grpc',
      request: request && {
        ...request,
        label: ofRequest?.label ?? path.slice(1),
        body: ofRequest?.body ?? '',
      },
      response: response && { ...response, title: result, label: result, body: ofResponse?.body ?? '' },
      isOneWay: (ofRequest ?? ofResponse)?.isOneWay === true,
    };
  };
  const singles = [
    ...grpcMessages(sent, path).map((request) => exchangeOf(request)),
    ...grpcMessages(received, 'ok').map((response) => exchangeOf(undefined, response)),
  ];
  const halves = singles.filter(({ isOneWay }) => !isOneWay);
  const requests = halves.flatMap(({ request }) => request ?? []);
  const responses = halves.flatMap(({ response }) => response ?? []);
  // A response is described again, because its meaning depends on its request.
  const pairs = pairInOrder('grpc', requests, responses).map((each) =>
    exchangeOf(each.request, each.response),
  );
  return [...pairs, ...singles.filter(({ isOneWay }) => isOneWay)];
}

/** Decodes HTTP/2. A plain stream is one exchange, and a gRPC stream has one for each message. */
function decodeHttp2(client: string, server: string, describe: CallDescriber): Exchange[] {
  const responses = partsByStream('server', server);
  return [...partsByStream('client', client)].flatMap(([stream, sent]) => {
    const received = responses.get(stream) ?? [];
    const path = grpcPathOf(headersIn(sent));
    const exchanges =
      path === undefined
        ? pairInOrder('http2', asOneMessage(sent), asOneMessage(received))
        : grpcExchanges(path, sent, received, describe);
    return exchanges.map((exchange) => ({ ...exchange, stream }));
  });
}

// --- RESP

/** Decodes one direction of a Redis connection into its values. */
function respFrames(bytes: string): RespFrame[] {
  return [...new RespDecoder(handshakeLength(bytes)).push(afterHandshake(bytes))];
}

const setupCommand = /^(?:hello|auth|client|select|info|ping|command|sentinel|readonly|quit)(?: |$)/i;

/** Whether a Redis command only sets up or probes its connection. A rejected password is more than that. */
function isRespSetup({ request, response }: Exchange): boolean {
  const isRejected = /^(?:WRONGPASS|NOAUTH) /.test(response?.title ?? '');
  return setupCommand.test(request?.title ?? '') && !isRejected;
}

/** Decodes Redis's commands and their replies. A push, such as a published message, stands alone. */
function decodeResp(client: string, server: string): Exchange[] {
  const messageOf = ({ start, end }: RespFrame, title: string) => ({
    start,
    end,
    marks: [],
    title,
    body: '',
  });
  const pairing = new RespPairing<number>();
  const exchanges: Exchange[] = [];
  for (const command of respFrames(client)) {
    pairing.add(command.value, exchanges.length);
    exchanges.push({ protocol: 'resp', request: messageOf(command, describeCommand(command.value)) });
  }
  for (const reply of respFrames(server)) {
    const response = messageOf(reply, describeResp(reply.value));
    const commandIndex = pairing.take(reply);
    // A reply that answers no command is a push.
    if (commandIndex === undefined) exchanges.push({ protocol: 'resp', response });
    else exchanges[commandIndex] = { ...exchanges[commandIndex], protocol: 'resp', response };
  }
  return exchanges.map((each) => ({ ...each, isSetup: isRespSetup(each) }));
}
