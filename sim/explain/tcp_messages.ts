/**
 * Finds the messages on a run's TCP connections. It decodes the recorded bytes (wire.ts), and joins them with
 * the calls that the runtime reported. A message has arrived once its receiver has been given its last byte.
 */
import { type ByteString, toBytes, toText } from '../../core/base/bytes.ts';
import { groupBy } from '../base/group_by.ts';
import type { ByteStream, CallFacts, HeaderList, RecordedCall, Transfer } from '../run/world/recorder.ts';
import type { Payload } from '../trace/explanation.ts';
import { argument, Kind, statusNames } from '../trace/kinds.ts';
import { eventsOfKind, type Trace } from '../trace/trace.ts';
import { abridge, type Capture, isText, type Leg, type MessageAction, momentOf } from './action.ts';
import {
  bodyLengthMax,
  boundedPayload,
  type Deliveries,
  requestSummaryMax,
  responseSummaryMax,
} from './legs.ts';
import { decodeConnection, type Exchange, sqlExchanges, type WireInput, type WireMessage } from './wire.ts';

const utf8BytesMax = 4;
const grpcOk = '0';

/** The two directions of a connection, by their writers. */
type Streams = Readonly<{ client: ByteStream; server: ByteStream }>;

/** An exchange with the runtime's report of its call. A gRPC stream is one call with many exchanges. */
type CallExchange = Exchange & Streams & { readonly call: RecordedCall | undefined };

/** The readable content of a message. `text` stands for it in one line (default: its title and its body). */
type Content = Payload & { readonly text?: string };
type Contents = Readonly<{ request: Content; response: Content }>;

/** Returns the messages on all TCP connections, and the calls that never got a connection. */
export function tcpMessages(capture: Capture, deliveries: Deliveries): MessageAction[] {
  const { trace, recorder } = capture;
  const timeouts = timeoutsOf(trace);
  const unmatched = new Set(recorder.calls);
  const messages: MessageAction[] = [];
  for (const exchange of exchangesOf(capture)) {
    const message = actionOfExchange(capture, deliveries, exchange);
    const { call, request } = exchange;
    // A call's start and end describe only its first exchange.
    const startsCall = call !== undefined && request !== undefined && unmatched.has(call);
    messages.push(startsCall ? withCall(trace, message, call, timeouts.get(call.event)) : message);
    if (call !== undefined) unmatched.delete(call);
  }
  return [...messages, ...[...unmatched].flatMap((call) => unsentAction(trace, call) ?? [])];
}

/** Returns the timeouts of operations, by `invoke` event. Only the trace has those of a script's requests. */
function timeoutsOf(trace: Trace): Map<number, MessageAction['failure']> {
  const status = argument('return', 'status');
  const returns = eventsOfKind(trace, 'return').filter(
    (event) => statusNames[trace.arg(event, status)] === 'unknown',
  );
  const timeouts = returns.map((event) => ({ ...momentOf(trace, event), text: 'no response' }));
  return new Map(timeouts.map((timeout) => [timeout.cause, timeout]));
}

/** Decodes every connection, except those of clients whose calls the trace already has as operations. */
function exchangesOf({ recorder }: Capture): CallExchange[] {
  const inSendOrder = recorder.calls.toSorted((a, b) => (a.linked?.order ?? 0) - (b.linked?.order ?? 0));
  const callsBySocket = groupBy(inSendOrder, ({ lane, facts }) => `${lane}:${facts.port}`);
  const serverStreams = new Set<ByteStream>();
  // The side that writes first counts as the client, as it does in every protocol that wire.ts knows.
  return [...recorder.streams.values()].flatMap((client) => {
    const { from, to } = client;
    const isTraced = recorder.traced.has(from.machine) || recorder.traced.has(to.machine);
    if (serverStreams.has(client) || isTraced) return [];
    const server = recorder.streamOf(to, from);
    serverStreams.add(server);
    return exchangesOn({ client, server }, callsBySocket.get(`${from.machine}:${from.port}`) ?? []);
  });
}

/** Decodes one connection, and matches its exchanges with its calls: by stream in HTTP/2, or in order. */
function exchangesOn({ client, server }: Streams, calls: readonly RecordedCall[]): CallExchange[] {
  const byStream = new Map(calls.map((call) => [call.facts.stream, call]));
  const isGrpc = (stream: number): boolean =>
    headerOf(byStream.get(stream)?.facts.requestHeaders, 'content-type')?.includes('grpc') === true;
  const statements = calls.flatMap(({ facts }) => facts.sql ?? []);
  const exchanges =
    statements.length > 0
      ? sqlExchanges(statements, server.writes.at(-1)?.end ?? 0)
      : decodeConnection(wireInputOf(client), wireInputOf(server), isGrpc);
  return exchanges.map((exchange, index) => {
    const call = exchange.stream === undefined ? calls[index] : byStream.get(exchange.stream);
    return { ...exchange, client, server, call: exchange.protocol === 'other' ? undefined : call };
  });
}

/** Returns the recorded bytes of a stream in the form that the decoders take. */
function wireInputOf({ chunks, writes }: ByteStream): WireInput {
  return { bytes: chunks.join(''), writeEnds: writes.map(({ end }) => end) };
}

// --- Actions

/** Returns the action of an exchange. A response without a request is a one-way message from the server. */
function actionOfExchange(capture: Capture, deliveries: Deliveries, exchange: CallExchange): MessageAction {
  const { client, server, isSetup } = exchange;
  const contents = contentsOf(capture, exchange);
  const isUnpaired = exchange.protocol === 'other';
  const legOf = (stream: ByteStream, message: WireMessage, content: Content, summaryMax: number): Leg => {
    const { text = `${content.title} ${content.body ?? ''}` } = content;
    const framing = framingOf(stream, message, exchange.protocol);
    const summary = abridge(text, summaryMax);
    return {
      ...transitOf(deliveries, stream, message),
      framing,
      text,
      summary,
      payload: boundedPayload(content),
    };
  };
  if (exchange.request === undefined) {
    const pushed = legOf(server, exchange.response as WireMessage, contents.response, requestSummaryMax);
    return { ...actionOfLegs(capture.trace, server, pushed), isUnpaired };
  }
  const request = legOf(client, exchange.request, contents.request, requestSummaryMax);
  const response =
    exchange.response && legOf(server, exchange.response, contents.response, responseSummaryMax);
  return { ...actionOfLegs(capture.trace, client, request, response), isUnpaired, isSetup };
}

/** Returns the action of a request that was written to a stream, and of its response. */
function actionOfLegs(trace: Trace, stream: ByteStream, request: Leg, response?: Leg): MessageAction {
  const { atNs, order, cause, source } = request;
  const lane = stream.from.machine;
  // A write has no trace event. Its first packet stands for it, or else the event before it.
  const before = Math.floor(order);
  const isSentAtOnce = trace.kinds[before + 1] === Kind.send && trace.lanes[before + 1] === lane;
  const main = isSentAtOnce ? before + 1 : before;
  const events = distinctEvents([main, ...request.deliveries, ...(response?.deliveries ?? [])]);
  const to = stream.to.machine;
  return { kind: 'message', atNs, order, cause, source, lane, to, events, request, response, stream };
}

/** Removes the repetitions from a list of events, and the -1 that stands for no event. */
const distinctEvents = (events: readonly number[]): number[] =>
  [...new Set(events)].filter((event) => event >= 0);

/** Adds the caller's view to a message: the call's start, and its error if no response came first. */
function withCall(
  trace: Trace,
  message: MessageAction,
  call: RecordedCall,
  timeout: MessageAction['failure'],
): MessageAction {
  const { atNs, order, cause, source = message.source, facts } = call;
  const error = failureOf(call) ?? timeout;
  const answeredOrder = message.response?.arrival?.order ?? Infinity;
  const failure = error !== undefined && error.order <= answeredOrder ? error : undefined;
  const events = distinctEvents([call.event, ...message.events]);
  const operation = operationOf(trace, call);
  return { ...message, atNs, order, cause, source, events, failure, operation, sql: facts.sql };
}

/** Returns the error with which a call has ended, if it has. */
function failureOf({ ended, facts: { outcome } }: RecordedCall): MessageAction['failure'] {
  return ended && outcome && outcome.status !== 'ok' ? { ...ended, text: outcome.text } : undefined;
}

/** Returns the id of the client operation that a call is, if it is one. */
function operationOf(trace: Trace, { event }: RecordedCall): number | undefined {
  return event < 0 ? undefined : trace.arg(event, argument('invoke', 'operation'));
}

/** Returns the action of a call that never got a connection. Its own lane stands for the receiver. */
function unsentAction(trace: Trace, call: RecordedCall): MessageAction | undefined {
  const { atNs, order, cause, lane, event, source, facts } = call;
  const failure = failureOf(call);
  // A call that succeeded did have a connection, in a protocol that could not be decoded.
  const hasSucceeded = call.ended !== undefined && failure === undefined;
  if (hasSucceeded || facts.description === undefined) return undefined;
  const request = {
    atNs,
    order,
    cause,
    summary: abridge(facts.description, requestSummaryMax),
    deliveries: [],
  };
  const events = [event < 0 ? Math.floor(order) : event];
  const operation = operationOf(trace, call);
  return { kind: 'message', atNs, order, cause, lane, to: lane, events, source, request, failure, operation };
}

// --- Contents

/** Returns the first value of a header. */
const headerOf = (headers: HeaderList | undefined, name: string): string | undefined =>
  headers?.find(([each]) => each === name)?.[1];

/** Returns the readable contents of an exchange's request and response. */
function contentsOf(capture: Capture, exchange: CallExchange): Contents {
  if (exchange.protocol === 'grpc') return grpcContents(capture, exchange);
  const request = decodeContent(exchange.request);
  const response = decodeContent(exchange.response);
  if (exchange.protocol === 'http2')
    return withHttp2Headers({ request, response }, exchange.call?.facts ?? {});
  // The rows of a SQL result are text already, and its title summarizes them.
  if (exchange.protocol === 'sql')
    return { request, response: { ...response, body: exchange.response?.body ?? '', text: response.title } };
  if (exchange.protocol !== 'http' || response.body === '') return { request, response };
  // A body says more than the reason phrase: `201 {"id":1}` instead of `201 Created`.
  const [statusCode] = response.title.split(' ');
  return { request, response: { ...response, text: `${statusCode} ${response.body}` } };
}

/** Returns a message with the start of its body as text, or with the body's size if it is binary. */
function decodeContent({ title = '', headers = [], body = '' }: Partial<WireMessage> = {}): Content {
  // One character beyond the limit shows that the body is truncated.
  const start = body.slice(0, utf8BytesMax * (bodyLengthMax + 1));
  return { title, headers, body: isText(start) ? toText(start as ByteString) : `(${body.length} bytes)` };
}

/** Adds the titles and the headers that the runtime reported. On the wire, HTTP/2 compresses them. */
function withHttp2Headers({ request, response }: Contents, facts: CallFacts): Contents {
  const { requestHeaders = [], responseHeaders = [] } = facts;
  const title = `${headerOf(requestHeaders, ':method') ?? 'request'} ${headerOf(requestHeaders, ':path') ?? ''}`;
  const status = headerOf(responseHeaders, ':status') ?? 'response';
  return {
    request: { ...request, title, headers: requestHeaders },
    response: { ...response, title: status, headers: responseHeaders },
  };
}

/** Returns the contents of a gRPC exchange. Only a built-in service can decode its own protobuf messages. */
function grpcContents({ services }: Capture, exchange: CallExchange): Contents {
  const { requestHeaders = [], responseHeaders = [] } = exchange.call?.facts ?? {};
  const path = headerOf(requestHeaders, ':path') ?? '';
  const error = grpcErrorOf(exchange.response, responseHeaders);
  const bytesOf = (message?: WireMessage) => message && toBytes(message.body as ByteString);
  const responseBytes = error === undefined ? bytesOf(exchange.response) : undefined;
  const service = services.find(({ machines }) => machines.includes(exchange.server.from.machine))?.instance;
  const { request, response } = service?.describeCall?.(path, bytesOf(exchange.request), responseBytes) ?? {};
  const method = request?.label ?? path.slice('/'.length);
  const outcome = error ?? response?.label ?? 'response';
  return {
    request: { title: path, headers: requestHeaders, body: request?.body ?? '', text: method },
    response: { title: outcome, headers: responseHeaders, body: response?.body ?? '', text: outcome },
  };
}

/** Returns the error of a gRPC response without a message. `headers` is empty if it never arrived. */
function grpcErrorOf(response: WireMessage | undefined, headers: HeaderList): string | undefined {
  const isKnownOk = headers.length > 0 && (headerOf(headers, 'grpc-status') ?? grpcOk) === grpcOk;
  if (response?.body !== '' || isKnownOk) return undefined;
  return (headerOf(headers, 'grpc-message') ?? 'response').replaceAll('%20', ' ');
}

// --- Writes and reads

/** Returns when a message was written and read, or how much of it was, and what held it up. */
function transitOf(deliveries: Deliveries, stream: ByteStream, message: WireMessage): Omit<Leg, 'summary'> {
  const { writes, reads } = stream;
  const { start, end, marks, isUnfinished } = message;
  const firstWrite = transferOfByte(writes, start) as Transfer;
  const lastWrite = transferOfByte(writes, end - 1) ?? firstWrite;
  const arrival = transferOfByte(reads, end - 1);
  const inputs = [
    ...readsOf(stream, message),
    ...marks.flatMap((mark) => transferOfByte(reads, mark - 1) ?? []),
  ];
  const readBytes = (reads.at(-1)?.end ?? 0) - start;
  return {
    ...firstWrite,
    arrival,
    deliveries: [...new Set(inputs.map(({ cause }) => cause))],
    isUnfinished,
    torn: arrival === undefined && readBytes > 0 ? { readBytes, bytes: end - start } : undefined,
    obstacle: deliveries.obstacleOnStream(
      stream,
      lastWrite,
      arrival,
      oldestUnreadWrite(stream, firstWrite, start),
    ),
  };
}

/** Returns the oldest write before the byte `offset` that was not yet fully read at the time of `write`. */
function oldestUnreadWrite(
  { writes, reads }: ByteStream,
  write: Transfer,
  offset: number,
): Transfer | undefined {
  const earlierReadCount = binarySearch(reads, ({ order }) => order >= write.order);
  const bytesRead = reads[earlierReadCount - 1]?.end ?? 0;
  return bytesRead < offset ? transferOfByte(writes, bytesRead) : undefined;
}

/** Finds whether a read ended within one of a message's writes, or included a neighbouring message. */
function framingOf(stream: ByteStream, message: WireMessage, protocol: Exchange['protocol']): Leg['framing'] {
  const { start, end } = message;
  const pieces = readsOf(stream, message);
  if (pieces.slice(0, -1).some((read) => !isBoundary(stream.writes, read.end))) {
    const sizes = pieces.map((read, index) => Math.min(read.end, end) - (pieces[index - 1]?.end ?? start));
    return { kind: 'split', sizes };
  }
  const isReadAlone = isBoundary(stream.reads, start) && isBoundary(stream.reads, end);
  // A known protocol has a parser that expects several messages in one read.
  return protocol === 'other' && !isReadAlone ? { kind: 'joined' } : undefined;
}

/** Whether a byte offset is the start of the stream or the end of one of the writes or reads. */
function isBoundary(transfers: readonly Transfer[], offset: number): boolean {
  return offset === 0 || transferOfByte(transfers, offset - 1)?.end === offset;
}

/** Returns the reads that include a part of a message. */
function readsOf({ reads }: ByteStream, message: WireMessage): Transfer[] {
  const first = binarySearch(reads, ({ end }) => end > message.start);
  const last = binarySearch(reads, ({ end }) => end >= message.end);
  return reads.slice(first, last + 1);
}

/** Returns the write, or the read, that includes the byte at an offset. */
function transferOfByte(transfers: readonly Transfer[], offset: number): Transfer | undefined {
  return transfers[binarySearch(transfers, ({ end }) => end > offset)];
}

/** Returns the index from which on all transfers meet a condition. It is their number if none does. */
function binarySearch(transfers: readonly Transfer[], isReached: (transfer: Transfer) => boolean): number {
  let [low, high] = [0, transfers.length];
  while (low < high) {
    const middle = Math.floor((low + high) / 2);
    if (isReached(transfers[middle] as Transfer)) high = middle;
    else low = middle + 1;
  }
  return low;
}
