/**
 * Finds the messages on a run's TCP connections. It decodes the recorded bytes (wire.ts), and joins them with
 * the calls that the runtime reported. A message has arrived once its receiver has been given its last byte.
 *
 * A stream is one direction of a connection. A transfer is one write or read, and its `end`, like that of a
 * message, is the offset after its last byte. An exchange is a request with its response, and each of the two
 * is a leg. A call's `facts` come from its runtime, and its `event` is its `invoke` if it is a client
 * operation. The protocol `other` is any that cannot be decoded: each write is then a message without a
 * response. An action is an exchange as an explanation shows it. A message's title is its first line, such as
 * `201 Created`. `capture` is the recorded replay, and `deliveries` finds what lost or delayed a message.
 */
import { type ByteString, toText } from '../../core/base/bytes.ts';
import type { CallDescriber } from '../protocols/grpc.ts';
import { describeGrpc } from '../run/machines/traced_call.ts';
import type { ByteStream, RecordedCall, Transfer } from '../run/world/recorder.ts';
import type { Payload } from '../trace/explanation.ts';
import { argument, Kind, statusNames } from '../trace/kinds.ts';
import { eventsOfKind, type Trace, type TracePosition } from '../trace/trace.ts';
import {
  abridge,
  type Capture,
  isText,
  lastEventAt,
  type Leg,
  type MessageAction,
  momentOf,
} from './action.ts';
import {
  bodyLengthMax,
  boundedPayload,
  type Deliveries,
  requestSummaryMax,
  responseSummaryMax,
} from './legs.ts';
import { decodeConnection, type Exchange, sqlExchanges, type WireInput, type WireMessage } from './wire.ts';
import { partitionPoint } from '../../core/base/binary_search.ts';

const utf8BytesMax = 4;

/** The two directions of a connection, by their writers. */
type Streams = Readonly<{ client: ByteStream; server: ByteStream }>;

/** An exchange with the runtime's report of its call. */
type CallExchange = Exchange & Streams & { readonly call: RecordedCall | undefined };

/** The readable content of a message. `text` stands for it in one line (default: its title and its body). */
type Content = Payload & { readonly text?: string };
type Contents = Readonly<{ request: Content; response: Content }>;

/** Returns the messages on all TCP connections, and the calls that never got a connection. */
export function tcpMessages(capture: Capture, deliveries: Deliveries): MessageAction[] {
  const { trace, recorder } = capture;
  const timeoutsByInvoke = timeoutsOf(trace);
  const seenCalls = new Set<RecordedCall>();
  const messages: MessageAction[] = [];
  for (const exchange of exchangesOf(capture)) {
    const message = actionOfExchange(capture, deliveries, exchange);
    const { call, request } = exchange;
    const startsCall = call !== undefined && request !== undefined;
    messages.push(startsCall ? withCall(trace, message, call, timeoutsByInvoke.get(call.event)) : message);
    // Even a message from the server alone shows that the call got a connection.
    if (call !== undefined) seenCalls.add(call);
  }
  const unsent = recorder.calls.filter((call) => !seenCalls.has(call));
  // A call yields no action if it has no description, or succeeded in a protocol that was not decoded.
  const unsentActions = unsent.map((call) => unsentAction(trace, call));
  return [...withPoolCallers(recorder, messages), ...unsentActions.filter((action) => action !== undefined)];
}

/**
 * Gives a pooled connection's first call the stack that opened the connection, if it has none. The pool has
 * connected for that call, and sends it from the handshake's callback, where the caller's frames are gone.
 */
function withPoolCallers(recorder: Capture['recorder'], messages: readonly MessageAction[]): MessageAction[] {
  const openers = new Map<ByteStream | undefined, MessageAction['source']>();
  for (const { inspect, source } of recorder.sockets.filter(({ isPooled }) => isPooled)) {
    const { local, remote } = inspect();
    openers.set(recorder.streamOf(local, remote), source);
  }
  return messages.map((message) => {
    const opener = openers.get(message.stream);
    if (opener === undefined || message.isSetup) return message;
    openers.delete(message.stream);
    return { ...message, source: message.source ?? opener };
  });
}

/**
 * Returns the timeouts of client operations, by `invoke` event. An operation that returns the status
 * `unknown` has timed out, which the runtime's report of its call may not show.
 */
function timeoutsOf(trace: Trace): Map<number, MessageAction['failure']> {
  const status = argument('return', 'status');
  const returns = eventsOfKind(trace, 'return').filter(
    (event) => statusNames[trace.arg(event, status)] === 'unknown',
  );
  const timeouts = returns.map((event) => ({ ...momentOf(trace, event), text: 'no response' }));
  // The `cause` of a `return` event is its operation's `invoke` event.
  return new Map(timeouts.map((timeout) => [timeout.cause, timeout]));
}

/** Decodes the connections that `pairStreams` selects, and matches their exchanges with the calls. */
function exchangesOf({ recorder, world }: Capture): CallExchange[] {
  const describe: CallDescriber = (...messages) => describeGrpc(world, ...messages);
  // A call is sent when it gets its connection (`linked`), which can be long after it started. Calls without
  // a connection match no socket, so their place does not matter.
  const inSendOrder = recorder.calls.toSorted((a, b) => (a.linked?.order ?? 0) - (b.linked?.order ?? 0));
  const callsBySocket = Map.groupBy(inSendOrder, ({ lane, facts }) => `${lane}:${facts.port}`);
  return pairStreams(recorder).flatMap((streams) => {
    const { from } = streams.client;
    return exchangesOn(streams, callsBySocket.get(`${from.machine}:${from.port}`) ?? [], describe);
  });
}

/** Pairs the two directions of each connection that was used. The recorder lists the client's first. */
function pairStreams(recorder: Capture['recorder']): Streams[] {
  const pairs: Streams[] = [];
  const serverStreams = new Set<ByteStream>();
  for (const stream of recorder.streams.values()) {
    const { from, to } = stream;
    // The trace already has the calls of a `traced` client as operations, so its bytes add nothing.
    const isTraced = recorder.traced.has(from.machine) || recorder.traced.has(to.machine);
    const isProbe = recorder.probes.has(from) || recorder.probes.has(to);
    if (isTraced || isProbe || serverStreams.has(stream) || stream.writes.length === 0) continue;
    // The reverse direction, which is empty if the server never wrote.
    const server = recorder.streamOf(to, from);
    serverStreams.add(server);
    pairs.push({ client: stream, server });
  }
  return pairs;
}

/**
 * Splits one connection into exchanges, and gives each the call that sent it. A SQL connection needs no
 * decoding, because its calls already have the byte ranges of their statements.
 */
function exchangesOn(
  { client, server }: Streams,
  calls: readonly RecordedCall[],
  describe: CallDescriber,
): CallExchange[] {
  // The `stream` field of a call or an exchange is an HTTP/2 stream id, not a direction.
  const unmatched = Map.groupBy(calls.toReversed(), ({ facts }) => facts.stream);
  const statements = calls.map(({ facts }) => facts.sql).filter((sql) => sql !== undefined);
  // A SQL response that the client never read has no range. It is taken to end at the server's last byte.
  // If the client has read that byte, it belongs to an earlier step, such as a statement's preparation.
  const writtenBytes = server.writes.at(-1)?.end ?? 0;
  const serverBytes = (server.reads.at(-1)?.end ?? 0) < writtenBytes ? writtenBytes : 0;
  const exchanges =
    statements.length > 0
      ? sqlExchanges(statements, serverBytes)
      : decodeConnection(wireInputOf(client), wireInputOf(server), describe);
  return exchanges.map((exchange) => {
    // In an unknown protocol an exchange is just one write, which need not be one call.
    const isCall = exchange.protocol !== 'other' && !exchange.isOneWay;
    // Calls are sent in order on each HTTP/2 stream, and in the other protocols on the whole connection.
    const call = isCall ? unmatched.get(exchange.stream)?.pop() : undefined;
    return { ...exchange, client, server, call };
  });
}

/** Returns the recorded bytes of a stream in the form that the decoders take. */
function wireInputOf({ chunks, writes }: ByteStream): WireInput {
  return { bytes: chunks.join(''), writeEnds: writes.map(({ end }) => end) };
}

// --- Actions

/** Returns the action of an exchange. A response without a request is a one-way message from the server. */
function actionOfExchange(capture: Capture, deliveries: Deliveries, exchange: CallExchange): MessageAction {
  const { client, server, isSetup, isOneWay = false } = exchange;
  const contents = contentsOf(exchange);
  // In an unknown protocol, a message may have a response that cannot be paired with it.
  const isUnpaired = exchange.protocol === 'other';
  const legOf = (stream: ByteStream, message: WireMessage, content: Content, summaryMax: number): Leg => {
    const text = content.text ?? `${content.title} ${content.body ?? ''}`;
    // Set if TCP split the message over several reads, or joined it with another.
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
    // An action stores a one-way message as its `request`, whichever side has sent it.
    const pushed = legOf(server, exchange.response as WireMessage, contents.response, requestSummaryMax);
    return { ...actionOfLegs(capture.trace, server, pushed), isUnpaired };
  }
  const request = legOf(client, exchange.request, contents.request, requestSummaryMax);
  const response =
    exchange.response && legOf(server, exchange.response, contents.response, responseSummaryMax);
  // `isSetup` marks a client library's own handshake or ping, so it applies only to a client's request.
  return {
    ...actionOfLegs(capture.trace, client, request, response),
    isUnpaired: isUnpaired || isOneWay,
    isSetup,
  };
}

/** Returns the action of a request that was written to a stream, and of its response. */
function actionOfLegs(trace: Trace, stream: ByteStream, request: Leg, response?: Leg): MessageAction {
  const { atNs, order, cause, source } = request;
  const lane = stream.from.machine;
  // A write has no trace event. Its first packet stands for it, or else the event before it.
  const before = lastEventAt(order);
  const isSentAtOnce = trace.kinds[before + 1] === Kind.send && trace.lanes[before + 1] === lane;
  const main = isSentAtOnce ? before + 1 : before;
  const events = distinctEvents([main, ...request.deliveries, ...(response?.deliveries ?? [])]);
  const to = stream.to.machine;
  return { kind: 'message', atNs, order, cause, source, lane, to, events, request, response, stream };
}

/** Whether a number is a trace event. The recorder uses -1 for none, as for a call that is no operation. */
const isEvent = (event: number): boolean => event >= 0;

const distinctEvents = (events: readonly number[]): number[] => [...new Set(events)].filter(isEvent);

/**
 * Adds the caller's view to a message: the call's start, and its error if no response came first. `timeout`
 * is set if the client gave up waiting, which the runtime may not report as an error.
 */
function withCall(
  trace: Trace,
  message: MessageAction,
  call: RecordedCall,
  timeout: MessageAction['failure'],
): MessageAction {
  const { atNs, order, cause, facts } = call;
  // The line that made the call says more than the one that wrote its bytes.
  const source = call.source ?? message.source;
  const error = failureOf(call) ?? timeout;
  const responseOrder = message.response?.arrival?.order ?? Infinity;
  const failure = error !== undefined && error.order <= responseOrder ? error : undefined;
  // A client's statement has no `invoke`, so a violation cites the log event of its end.
  const logged = facts.sql && !isEvent(call.event) && call.ended ? [lastEventAt(call.ended.order)] : [];
  const events = distinctEvents([call.event, ...message.events, ...logged]);
  const operation = operationOf(trace, call);
  return { ...message, atNs, order, cause, source, events, failure, operation, sql: facts.sql };
}

/** Returns the time and the text of a call's error, or undefined if it is pending or has succeeded. */
function failureOf({ ended, facts: { outcome } }: RecordedCall): MessageAction['failure'] {
  return ended && outcome && outcome.status !== 'ok' ? { ...ended, text: outcome.text } : undefined;
}

/** Returns the id of the client operation that a call is, if it is one. */
function operationOf(trace: Trace, { event }: RecordedCall): number | undefined {
  return isEvent(event) ? trace.arg(event, argument('invoke', 'operation')) : undefined;
}

/**
 * Returns the action of a call that matches no message on the wire, to show that it never got a connection.
 * Its receiver is unknown, so it is addressed to its own lane.
 */
function unsentAction(trace: Trace, call: RecordedCall): MessageAction | undefined {
  const { atNs, order, cause, lane, event, source, facts } = call;
  const failure = failureOf(call);
  // A call that succeeded did have a connection, in a protocol that could not be decoded.
  const hasSucceeded = call.ended !== undefined && failure === undefined;
  if (hasSucceeded) return undefined;
  // With neither bytes nor a description, its row would have no text.
  if (facts.description === undefined) return undefined;
  const request = {
    atNs,
    order,
    cause,
    summary: abridge(facts.description, requestSummaryMax),
    deliveries: [],
  };
  // Every row links to a trace event. A call without one of its own takes the last one before it.
  const events = [isEvent(event) ? event : lastEventAt(order)];
  const operation = operationOf(trace, call);
  return { kind: 'message', atNs, order, cause, lane, to: lane, events, source, request, failure, operation };
}

// --- Contents

/** Returns the readable contents of an exchange's request and response. */
function contentsOf(exchange: CallExchange): Contents {
  const request = decodeContent(exchange.request);
  const response = decodeContent(exchange.response);
  // A SQL result's body is formatted rows, not bytes, so keep the original. The title alone summarizes it.
  if (exchange.protocol === 'sql')
    return { request, response: { ...response, body: exchange.response?.body ?? '', text: response.title } };
  if (exchange.protocol === 'http' && response.body !== '') {
    // A body says more than the reason phrase: `201 {"id":1}` instead of `201 Created`.
    const [statusCode] = response.title.split(' ');
    return { request, response: { ...response, text: `${statusCode} ${response.body}` } };
  }
  return { request, response };
}

/** Returns a message with the start of its body as text, or with the body's size if it is binary. */
function decodeContent({ title = '', headers = [], body = '', label }: Partial<WireMessage> = {}): Content {
  if (label !== undefined) return { title, headers, body, text: label };
  // Decode enough bytes for one character more than is stored, so that the body is later marked as cut.
  const start = body.slice(0, utf8BytesMax * (bodyLengthMax + 1));
  return { title, headers, body: isText(start) ? toText(start as ByteString) : `(${body.length} bytes)` };
}

// --- Writes and reads

/** Returns when a message was written and read, or how much of it was, and what held it up. */
function transitOf(network: Deliveries, stream: ByteStream, message: WireMessage): Omit<Leg, 'summary'> {
  const { start, end, isUnfinished } = message;
  const firstWrite = transferOfByte(stream.writes, start) as Transfer;
  // The sender may be slow, so a delay counts from the write that completed the message, if one did.
  const lastWrite = transferCompleting(stream.writes, end) ?? firstWrite;
  const arrival = transferCompleting(stream.reads, end);
  // TCP delivers in order, so an obstacle to an earlier, unread write holds up this message too.
  const headOfQueue = oldestUnreadWrite(stream, message, firstWrite.order);
  return {
    // The leg takes its time, order, cause and source line from the write of its first byte.
    ...firstWrite,
    arrival,
    deliveries: deliveryEventsOf(stream, message),
    isUnfinished,
    torn: arrival === undefined ? partialReadOf(stream, message) : undefined,
    obstacle: network.obstacleOnStream(stream, lastWrite, arrival, headOfQueue),
  };
}

/** Returns the trace events at which the receiver may have acted on a message: the `cause` of each read. */
function deliveryEventsOf(stream: ByteStream, message: WireMessage): number[] {
  // A mark is a further offset at which the receiver may act, such as the end of a response's trailers.
  const readsOfMarks = message.marks.map((mark) => transferCompleting(stream.reads, mark));
  const reads = [...readsOf(stream, message), ...readsOfMarks].filter((read) => read !== undefined);
  return [...new Set(reads.map(({ cause }) => cause))];
}

/** Returns how much the receiver read of a message that never fully arrived, or undefined if nothing. */
function partialReadOf({ reads }: ByteStream, { start, end }: WireMessage): Leg['torn'] {
  const streamBytesRead = reads.at(-1)?.end ?? 0;
  return streamBytesRead > start ? { readBytes: streamBytesRead - start, bytes: end - start } : undefined;
}

/** Returns the write at the head of the queue that a message joined when it was sent, if there was one. */
function oldestUnreadWrite(
  stream: ByteStream,
  message: WireMessage,
  sentOrder: TracePosition,
): Transfer | undefined {
  const earlierReadCount = partitionPoint(stream.reads, ({ order }) => order < sentOrder);
  const firstUnreadByte = stream.reads[earlierReadCount - 1]?.end ?? 0;
  const hasQueue = firstUnreadByte < message.start;
  return hasQueue ? transferOfByte(stream.writes, firstUnreadByte) : undefined;
}

/**
 * Finds whether TCP split a message's write over several reads, or joined the message with another in one
 * read. Either breaks a parser that expects one read for each write.
 */
function framingOf(stream: ByteStream, message: WireMessage, protocol: Exchange['protocol']): Leg['framing'] {
  const { start, end } = message;
  const pieces = readsOf(stream, message);
  const endsWithinWrite = (read: Transfer): boolean => !isBoundary(stream.writes, read.end);
  // The last read completes the message, so only an earlier one can split it.
  if (pieces.slice(0, -1).some(endsWithinWrite)) {
    const sizes = pieces.map((read, index) => {
      const pieceStart = pieces[index - 1]?.end ?? start;
      return Math.min(read.end, end) - pieceStart;
    });
    return { kind: 'split', sizes };
  }
  const isReadAlone = isBoundary(stream.reads, start) && isBoundary(stream.reads, end);
  // A known protocol has a parser that expects several messages in one read.
  return protocol === 'other' && !isReadAlone ? { kind: 'joined' } : undefined;
}

/** Whether a byte offset is the start of the stream or the end of one of the writes or reads. */
function isBoundary(transfers: readonly Transfer[], offset: number): boolean {
  return offset === 0 || transferCompleting(transfers, offset)?.end === offset;
}

/** Returns the reads that include a part of a message. */
function readsOf({ reads }: ByteStream, message: WireMessage): Transfer[] {
  const first = partitionPoint(reads, ({ end }) => end <= message.start);
  const last = partitionPoint(reads, ({ end }) => end < message.end);
  return reads.slice(first, last + 1);
}

/** Returns the write, or the read, that includes the byte at an offset. */
function transferOfByte(transfers: readonly Transfer[], offset: number): Transfer | undefined {
  return transfers[partitionPoint(transfers, ({ end }) => end <= offset)];
}

/** Returns the write, or the read, that completes the first `length` bytes of a stream. */
function transferCompleting(transfers: readonly Transfer[], length: number): Transfer | undefined {
  return transferOfByte(transfers, length - 1);
}
