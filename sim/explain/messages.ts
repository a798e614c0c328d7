/**
 * Finds a run's messages and what became of each. They come from three places:
 *
 *     TCP connections       the recorded bytes (wire.ts), joined with the calls that the runtime reported
 *     datagrams             `send` events, with their recorded contents
 *     client operations     `invoke`, `requestSend` and the events that follow them
 *
 * A message has arrived once the receiving process has been given its last byte.
 */
import { type ByteString, fromBytes, toBytes, toText } from '../../core/base/bytes.ts';
import { groupBy } from '../base/group_by.ts';
import { msg, type StructuredMessage, verbatim } from '../base/message.ts';
import { dataText } from '../checkers/linearizability/model.ts';
import type { ByteStream, HeaderList, Moment, RecordedCall, Transfer } from '../run/world/recorder.ts';
import type { ServiceStep } from '../run/scenario/service.ts';
import type { Payload } from '../trace/explanation.ts';
import { argument, dropReasons, Kind, statusNames } from '../trace/kinds.ts';
import { operationLabel } from '../trace/operation_label.ts';
import { eventsOfKind } from '../trace/trace.ts';
import {
  abridge,
  type Action,
  type Capture,
  isSlow,
  isText,
  slowNs,
  type Leg,
  type MessageAction,
  momentOf,
} from './action.ts';
import { decodeConnection, type Exchange, sqlExchanges, type WireInput, type WireMessage } from './wire.ts';

const bodyLengthMax = 2048;
const headersMax = 50;
const requestLabelMax = 72;
const responseLabelMax = 48;

/** Returns all messages of a run, in no particular order. */
export function messagesOf(capture: Capture): Action[] {
  const obstacles = new Obstacles(capture);
  const calls = tcpMessages(capture, obstacles);
  const carried = new Set(calls.map(({ events }) => events[0]));
  return [...calls, ...datagrams(capture, obstacles), ...operations(capture, obstacles, carried)];
}

// --- What stood in a message's way

class Obstacles {
  private readonly capture: Capture;
  /** The `drop` events by link, and the events that interrupt a process by lane. */
  private readonly drops: Map<string, number[]>;
  private readonly interruptions: Map<number, number[]>;

  constructor(capture: Capture) {
    const { trace } = capture;
    this.capture = capture;
    this.drops = groupBy(eventsOfKind(trace, 'drop'), (drop) => `${trace.arg(drop, 0)} ${trace.lanes[drop]}`);
    const kinds = ['boot', 'pause', 'resume', 'crash', 'failed', 'stopped'] as const;
    this.interruptions = groupBy(
      kinds.flatMap((kind) => eventsOfKind(trace, kind)).sort((a, b) => a - b),
      (event) => trace.lanes[event] as number,
    );
  }

  /** Names the reason of a `drop` or `requestDrop` event. */
  ofDrop(drop: number): StructuredMessage {
    const { trace, world } = this.capture;
    const reason = dropReasons[trace.arg(drop, argument('drop', 'reason'))];
    if (reason === 'partition') return msg('explain/by-partition', 'a partition');
    if (reason === 'targetDown' || reason === 'restarted') {
      const lane = trace.lanes[drop] ?? 0;
      const machine = world.nameOf(lane);
      return (this.interruptions.get(lane)?.[0] ?? Infinity) > drop
        ? msg('explain/by-unstarted', '{machine} had not started yet', { machine })
        : msg('explain/by-down', '{machine} was down', { machine });
    }
    if (reason === 'senderDown') return msg('explain/by-sender-down', 'its sender lost power');
    if (reason === 'stall') return msg('explain/by-stalled-connection', 'the connection is stalled');
    if (reason === 'forgotten') return msg('explain/by-forgotten', 'a NAT has forgotten the connection');
    if (reason === 'blackhole') return msg('explain/by-blackhole', 'the connection is blackholed');
    return reason === 'reset' ? msg('explain/by-reset', 'a reset') : msg('explain/by-loss', 'packet loss');
  }

  /**
   * Finds what held up a message on a TCP connection. Its segments have the cause of its write. It also waits
   * for the `earlier` write, if that has not been read yet.
   */
  onConnection(
    from: number,
    to: number,
    sent: Moment,
    arrival: Moment | undefined,
    earlier: Moment | undefined,
  ) {
    if (!isSlow(sent, arrival)) return undefined;
    const { trace } = this.capture;
    const drop = this.drops.get(`${from} ${to}`)?.find((event) => {
      const send = trace.causes[event] as number;
      const isOf = (write?: Moment): boolean =>
        write !== undefined && send > write.order && trace.causes[send] === write.cause;
      return event < (arrival?.order ?? Infinity) && (isOf(sent) || isOf(earlier));
    });
    return drop === undefined ? this.atReceiver(to, sent, arrival) : this.ofDrop(drop);
  }

  /** Finds a pause or an end of the receiving process while a message was on its way. */
  atReceiver(lane: number, sent: Moment, arrival: Moment | undefined): StructuredMessage | undefined {
    if (!isSlow(sent, arrival)) return undefined;
    const { trace, world } = this.capture;
    const last = this.interruptions
      .get(lane)
      ?.findLast((event) => (trace.timesNs[event] as number) < sent.atNs + slowNs);
    const [kind, machine] = [trace.kinds[last ?? -1], world.nameOf(lane)];
    if (kind === Kind.pause) return msg('explain/by-pause', '{machine} was paused', { machine });
    const isDown = kind === Kind.crash || kind === Kind.failed || kind === Kind.stopped;
    return isDown && arrival === undefined
      ? msg('explain/by-down', '{machine} was down', { machine })
      : undefined;
  }
}

// --- TCP

function payloadOf(title: string, headers: HeaderList | undefined, body: string): Payload {
  return {
    title: abridge(title, bodyLengthMax),
    ...(headers !== undefined &&
      headers.length > 0 && {
        headers: headers.slice(0, headersMax).map(([name, value]) => [name, value.slice(0, bodyLengthMax)]),
      }),
    ...(body !== '' && { body: body.slice(0, bodyLengthMax) }),
    ...(body.length > bodyLengthMax && { isTruncated: true }),
  };
}

function bodyText(bytes: string): string {
  const start = bytes.slice(0, 4 * bodyLengthMax + 4);
  return isText(start) ? toText(start as ByteString) : `(${bytes.length} bytes)`;
}

/** Returns the transfer that includes the byte before `end`. */
function transferAt(transfers: readonly Transfer[], end: number): Transfer | undefined {
  return transfers[indexAt(transfers, end)];
}

/** Returns the index of the first transfer whose `end`, or whose `order`, is at least `value`. */
function indexAt(transfers: readonly Transfer[], value: number, key: 'end' | 'order' = 'end'): number {
  let [low, high] = [0, transfers.length];
  while (low < high) {
    const middle = (low + high) >> 1;
    if ((transfers[middle] as Transfer)[key] < value) low = middle + 1;
    else high = middle;
  }
  return low;
}

const inputOf = ({ chunks, writes }: ByteStream): WireInput => ({
  bytes: chunks.join(''),
  writeEnds: writes.map(({ end }) => end),
});

const headerOf = (headers: HeaderList | undefined, name: string): string | undefined =>
  headers?.find(([each]) => each === name)?.[1];

function tcpMessages(capture: Capture, obstacles: Obstacles): MessageAction[] {
  const { recorder, trace } = capture;
  const callsByPort = groupBy(
    recorder.calls.toSorted((a, b) => (a.linked?.order ?? 0) - (b.linked?.order ?? 0)),
    ({ lane, facts }) => `${lane}:${facts.port}`,
  );
  // A script's HTTP request is an operation, whose end only the trace has.
  const timeouts = new Map(
    eventsOfKind(trace, 'return')
      .filter((event) => statusNames[trace.arg(event, 1)] === 'unknown')
      .map((event) => [trace.causes[event] as number, { ...momentOf(trace, event), text: 'no response' }]),
  );
  const decoded = new Set<ByteStream>();
  const sent = new Set<RecordedCall>();
  // The side that writes first counts as the client, as it does in every protocol that wire.ts knows.
  const messages = [...recorder.streams.values()].flatMap((client) => {
    const isTraced = [client.from, client.to].some(({ machine }) => recorder.traced.has(machine));
    if (decoded.has(client) || isTraced) return [];
    const server = recorder.streamOf(client.to, client.from);
    decoded.add(server);
    const calls = callsByPort.get(`${client.from.machine}:${client.from.port}`) ?? [];
    const byStream = new Map(calls.map((call) => [call.facts.stream, call]));
    const isGrpc = (stream: number): boolean =>
      headerOf(byStream.get(stream)?.facts.requestHeaders, 'content-type')?.includes('grpc') === true;
    const statements = calls.flatMap(({ facts }) => facts.sql ?? []);
    const exchanges =
      statements.length > 0
        ? sqlExchanges(statements, server.writes.at(-1)?.end ?? 0)
        : decodeConnection(inputOf(client), inputOf(server), isGrpc);
    return exchanges.map((exchange, at) => {
      const ofStream = exchange.stream === undefined ? undefined : byStream.get(exchange.stream);
      const call = ['http', 'resp', 'sql'].includes(exchange.protocol) ? calls[at] : ofStream;
      // A gRPC stream is one call with many exchanges. The call's start and end describe the first.
      const isFirst = call !== undefined && !sent.has(call);
      if (call !== undefined) sent.add(call);
      const [request, response] = describeExchange(capture, client.to.machine, exchange, call);
      const ask = exchange.request && legOf(obstacles, client, exchange.request, request, requestLabelMax);
      const answer =
        exchange.response &&
        legOf(obstacles, server, exchange.response, response, ask ? responseLabelMax : requestLabelMax);
      if (ask === undefined) return messageOf(capture, timeouts, server, answer as Leg, undefined, undefined);
      const action = messageOf(capture, timeouts, client, ask, answer, isFirst ? call : undefined);
      return exchange.isSetup === true ? { ...action, isSetup: true } : action;
    });
  });
  return [...messages, ...recorder.calls.filter((call) => !sent.has(call)).flatMap(unsent(capture))];
}

type Description = Payload & { readonly label: string };

/** Describes the request and the response of an exchange. */
function describeExchange(
  { services }: Capture,
  server: number,
  { protocol, request, response }: Exchange,
  call: RecordedCall | undefined,
): [Description, Description] {
  const { requestHeaders, responseHeaders } = call?.facts ?? {};
  const path = headerOf(requestHeaders, ':path') ?? '';
  const described = (title: string, headers: HeaderList | undefined, body: string, label?: string) => ({
    ...payloadOf(title, headers, body),
    label: label ?? `${title} ${body}`,
  });
  if (protocol === 'grpc') {
    const bytesOf = (message?: WireMessage) => message && toBytes(message.body as ByteString);
    const status = headerOf(responseHeaders, 'grpc-status') ?? '0';
    // Without a message, the response is an error, whose status only a caller that received it knows.
    const isError = response?.body === '' && (status !== '0' || responseHeaders?.length === 0);
    const { instance } = services.find(({ machines }) => machines.includes(server)) ?? {};
    const known = instance?.describeCall?.(path, bytesOf(request), isError ? undefined : bytesOf(response));
    const error = (headerOf(responseHeaders, 'grpc-message') ?? 'response').replaceAll('%20', ' ');
    const answer = isError ? error : (known?.response?.label ?? 'response');
    return [
      described(path, requestHeaders, known?.request?.body ?? '', known?.request?.label ?? path.slice(1)),
      described(answer, responseHeaders, known?.response?.body ?? '', answer),
    ];
  }
  if (protocol === 'sql') {
    const [text = '', result = ''] = [request?.title, response?.title];
    return [described(text, undefined, '', text), described(result, undefined, response?.body ?? '', result)];
  }
  const [ask, answer] = [bodyText(request?.body ?? ''), bodyText(response?.body ?? '')];
  if (protocol === 'http2')
    return [
      described(`${headerOf(requestHeaders, ':method') ?? 'request'} ${path}`, requestHeaders, ask),
      described(headerOf(responseHeaders, ':status') ?? 'response', responseHeaders, answer),
    ];
  const status = response?.title ?? '';
  return [
    described(request?.title ?? '', request?.headers, ask),
    described(
      status,
      response?.headers,
      answer,
      protocol === 'http' && answer !== '' ? `${status.split(' ', 1)[0]} ${answer}` : undefined,
    ),
  ];
}

function legOf(
  obstacles: Obstacles,
  { from, to, writes, reads }: ByteStream,
  { start, end, marks, title, isUnfinished }: WireMessage,
  { label, ...payload }: Description,
  labelMax: number,
): Leg {
  const first = transferAt(writes, start + 1) as Transfer;
  const arrival = transferAt(reads, end);
  const pieces = reads.slice(indexAt(reads, start + 1), indexAt(reads, end) + 1);
  const readBefore = reads[indexAt(reads, first.order, 'order') - 1]?.end ?? 0;
  const earlier = readBefore < start ? transferAt(writes, readBefore + 1) : undefined;
  const isSplit = pieces.slice(0, -1).some((read) => transferAt(writes, read.end)?.end !== read.end);
  const sizes = pieces.map((read, at) => Math.min(read.end, end) - (pieces[at - 1]?.end ?? start));
  const readBytes = (reads.at(-1)?.end ?? 0) - start;
  // A known protocol has a parser that expects several messages in one read.
  const isJoined =
    title === '' &&
    payload.title === '' &&
    (arrival?.end !== end || (start > 0 && transferAt(reads, start)?.end !== start));
  return {
    ...first,
    label: abridge(label, labelMax),
    payload,
    arrival,
    deliveries: [
      ...new Set(
        [...pieces, ...marks.flatMap((mark) => transferAt(reads, mark) ?? [])].map(({ cause }) => cause),
      ),
    ],
    isUnfinished,
    torn: arrival === undefined && readBytes > 0 ? { readBytes, bytes: end - start } : undefined,
    framing: isSplit
      ? msg('explain/split', 'read in pieces of {sizes} bytes', { sizes: abridge(sizes.join(' + '), 24) })
      : isJoined
        ? msg('explain/joined', 'read together with another write')
        : undefined,
    obstacle: obstacles.onConnection(
      from.machine,
      to.machine,
      transferAt(writes, end) ?? first,
      arrival,
      earlier,
    ),
  };
}

function messageOf(
  { trace }: Capture,
  timeouts: ReadonlyMap<number, MessageAction['failure']>,
  stream: ByteStream,
  request: Leg,
  response: Leg | undefined,
  call: RecordedCall | undefined,
): MessageAction {
  const { from, to } = stream;
  const { atNs, order, cause } = call ?? request;
  const next = Math.floor(request.order) + 1;
  const send = trace.kinds[next] === Kind.send && trace.lanes[next] === from.machine ? next : next - 1;
  const failure = call && (failureOf(call) ?? timeouts.get(call.event));
  const wasAnswered = (response?.arrival?.order ?? Infinity) < (failure?.order ?? 0);
  return {
    kind: 'message',
    atNs,
    order,
    cause,
    lane: from.machine,
    to: to.machine,
    events: [call?.event ?? -1, send, ...request.deliveries, ...(response?.deliveries ?? [])].filter(
      (event, at, all) => event >= 0 && all.indexOf(event) === at,
    ),
    source: call?.source ?? request.source,
    request,
    response,
    stream,
    failure: wasAnswered ? undefined : failure,
    sql: call?.facts.sql,
    ...(call !== undefined && call.event >= 0 && { operation: trace.arg(call.event, 0) }),
  };
}

function failureOf({ ended, facts: { outcome } }: RecordedCall): MessageAction['failure'] {
  return ended && outcome && outcome.status !== 'ok' ? { ...ended, text: outcome.text } : undefined;
}

/** A call that never got a connection has no receiver, so it is an action of the caller alone. */
function unsent({ trace }: Capture): (call: RecordedCall) => MessageAction[] {
  return (call) => {
    const { atNs, order, cause, lane, event, source, facts } = call;
    if (facts.description === undefined) return [];
    const failure = failureOf(call);
    // It had a connection, but in a protocol that could not be decoded.
    if (failure === undefined && call.ended !== undefined) return [];
    const request = {
      atNs,
      order,
      cause,
      label: abridge(facts.description, requestLabelMax),
      deliveries: [],
    };
    const events = [event < 0 ? Math.floor(order) : event];
    const operation = event >= 0 && { operation: trace.arg(event, 0) };
    return [
      { kind: 'message', atNs, order, cause, lane, to: lane, events, source, request, failure, ...operation },
    ];
  };
}

// --- Datagrams

function datagramText(data: unknown): string {
  const { type, bytes } = (data ?? {}) as { readonly type?: unknown; readonly bytes?: unknown };
  if (type !== 'udp' || !(bytes instanceof Uint8Array)) return dataText(data);
  const text = toText(fromBytes(bytes));
  return `UDP ${text !== '' && isText(text) && !text.includes('\ufffd') ? text : `(${bytes.length} bytes)`}`;
}

/** Formats an object with its nested fields last, because the end of a long label is cut off. */
function flatFirst(data: unknown): string | undefined {
  if (typeof data !== 'object' || data === null || Object.getPrototypeOf(data) !== Object.prototype)
    return undefined;
  if (Reflect.get(data, 'type') === 'udp') return undefined;
  const rank = ([, value]: readonly [string, unknown]): number =>
    Number(typeof value === 'object' && value !== null);
  const fields = Object.entries(data).sort((a, b) => rank(a) - rank(b));
  return `{${fields.map(([name, value]) => `${dataText(name)}: ${dataText(value)}`).join(', ')}}`;
}

function datagrams({ trace, recorder }: Capture, obstacles: Obstacles): MessageAction[] {
  const ends = groupBy(
    (['deliver', 'duplicate', 'drop'] as const).flatMap((kind) => eventsOfKind(trace, kind)),
    (event) => trace.causes[event] as number,
  );
  return [...recorder.datagrams].map(([send, data]) => {
    const [sent, to, text] = [momentOf(trace, send), trace.arg(send, 0), datagramText(data)];
    const all = ends.get(send) ?? [];
    const deliveries = all.filter((event) => trace.kinds[event] !== Kind.drop).sort((a, b) => a - b);
    const arrival = deliveries[0] === undefined ? undefined : momentOf(trace, deliveries[0]);
    const drop = arrival === undefined ? all[0] : undefined;
    const label = compact(text).length > requestLabelMax ? compact(flatFirst(data) ?? text) : compact(text);
    return {
      kind: 'message',
      ...sent,
      lane: trace.lanes[send] as number,
      to,
      events: [send, ...all],
      source: recorder.sources.get(send),
      request: {
        ...sent,
        label: abridge(label, requestLabelMax),
        payload: payloadOf(label.split(' ', 1)[0] ?? '', undefined, text),
        arrival,
        deliveries,
        obstacle: drop === undefined ? obstacles.atReceiver(to, sent, arrival) : obstacles.ofDrop(drop),
      },
    };
  });
}

/** Returns the messages of these `send` events, which a service has described. */
export function tracedMessages(capture: Capture, sends: readonly ServiceStep[]): MessageAction[] {
  const { trace } = capture;
  const obstacles = new Obstacles(capture);
  const ends = (['deliver', 'drop'] as const).flatMap((kind) => eventsOfKind(trace, kind));
  return sends.map(({ order: send, lane, label }) => {
    const [sent, end] = [momentOf(trace, send), ends.find((event) => trace.causes[event] === send)];
    const to = end === undefined ? trace.arg(send, 0) : (trace.lanes[end] as number);
    const isDropped = end !== undefined && trace.kinds[end] === Kind.drop;
    const arrival = end === undefined || isDropped ? undefined : momentOf(trace, end);
    const obstacle = isDropped ? obstacles.ofDrop(end) : obstacles.atReceiver(to, sent, arrival);
    const deliveries = arrival === undefined ? [] : [arrival.order];
    const request = { ...sent, label: label.message, message: label, arrival, deliveries, obstacle };
    return { kind: 'message', ...sent, lane, to, events: end === undefined ? [send] : [send, end], request };
  });
}

/** Finds the field that names the kind of an object in the output of `dataText`, but not in a nested one. */
function findTag(text: string): RegExpExecArray | undefined {
  if (!text.startsWith('{')) return undefined;
  let depth = 0;
  for (const token of text.matchAll(/"(?:type|kind|op|f)": "([\w-]+)"(?:, )?|"(?:\\.|[^"\\])*"|[{}[\]]/g)) {
    if (token[1] !== undefined && depth === 1) return token;
    if (token[0].length === 1) depth += '{['.includes(token[0]) ? 1 : -1;
  }
  return undefined;
}

/** Shortens the output of `dataText`: `{"key": "x", "type": "put"}` becomes `put {key: "x"}`. */
function compact(text: string): string {
  const tag = findTag(text);
  const rest = tag === undefined ? text : text.slice(0, tag.index) + text.slice(tag.index + tag[0].length);
  const plain = rest.replace(/, \}$/, '}').replaceAll(/"([A-Za-z_]\w*)": /g, '$1: ');
  return tag === undefined ? plain : `${tag[1]} ${plain === '{}' ? '' : plain}`;
}

// --- Client operations

/** The JSON of an `invoke` or a `return` event. */
type EventJson = Readonly<Record<string, unknown>>;

function describeInvocation({ description, kind, key, value, expected }: EventJson): string {
  if (typeof description === 'string') return compact(operationLabel(description));
  const written = value === undefined ? '' : ` = ${value as string}`;
  const condition = expected === undefined ? '' : `, if it is ${(expected ?? 'absent') as string}`;
  return `${kind as string} ${key as string}${written}${condition}`;
}

/** The text of a `return` is JSON, or else the message of an error. */
function describeResult(text: string, status: string, isRead: boolean): string {
  if (!text.startsWith('{"') && text !== '{}')
    return status === 'ok' ? text.replace(/^null$/, isRead ? 'absent' : status) : text;
  const { description, value, ...rest } = JSON.parse(text) as EventJson;
  if (typeof description === 'string')
    return description === 'unknown' ? 'no response in time' : compact(description);
  if (value !== undefined) return value === null ? 'absent' : dataText(value);
  return Object.keys(rest).length === 0 ? status : `${status} ${compact(dataText(rest))}`;
}

/** `carried` has the `invoke` events of the operations that are already known as messages on a connection. */
function operations(capture: Capture, obstacles: Obstacles, carried: ReadonlySet<unknown>): Action[] {
  const { trace, recorder } = capture;
  const legKinds = [
    'requestSend',
    'requestDeliver',
    'responseSend',
    'responseDeliver',
    'requestDrop',
  ] as const;
  const legEvents = legKinds.flatMap((kind) => eventsOfKind(trace, kind));
  const byOperation = groupBy(legEvents, (event) => trace.arg(event, 1));
  const returns = new Map(eventsOfKind(trace, 'return').map((event) => [trace.arg(event, 0), event]));
  const statements = new Map(recorder.calls.map(({ event, facts }) => [event, facts.sql]));
  return eventsOfKind(trace, 'invoke').flatMap((invoke): Action | [] => {
    if (carried.has(invoke)) return [];
    const [operation, lane] = [trace.arg(invoke, 0), trace.lanes[invoke] as number];
    const [events = [], returned] = [byOperation.get(operation), returns.get(operation)];
    const status = returned === undefined ? undefined : statusNames[trace.arg(returned, 1)];
    const text = describeInvocation(JSON.parse(trace.text(invoke, argument('invoke', 'text'))) as EventJson);
    const result =
      returned === undefined
        ? ''
        : describeResult(
            trace.text(returned, argument('return', 'text')),
            status ?? '',
            text.startsWith('get '),
          );
    const ofKind = (kind: number): number[] => events.filter((event) => trace.kinds[event] === kind);
    const endOf = (send: number): number | undefined =>
      events.find((event) => trace.causes[event] === send && trace.lanes[event] === trace.arg(send, 0));
    const leg = (send: number, label: string, labelMax: number): Leg => {
      const [sent, end] = [momentOf(trace, send), endOf(send)];
      const isDropped = end !== undefined && trace.kinds[end] === Kind.requestDrop;
      const arrival = end === undefined || isDropped ? undefined : momentOf(trace, end);
      return {
        ...sent,
        label: abridge(label, labelMax),
        payload: payloadOf(label, undefined, ''),
        arrival,
        deliveries: arrival === undefined ? [] : [arrival.order],
        obstacle: isDropped ? obstacles.ofDrop(end) : obstacles.atReceiver(trace.arg(send, 0), sent, arrival),
      };
    };
    const base = { ...momentOf(trace, invoke), lane, operation, source: recorder.sources.get(invoke) };
    const own = returned === undefined ? [invoke] : [invoke, returned];
    // A client may try several servers. Show the attempt that decided the outcome.
    const accepted = ofKind(Kind.responseDeliver).findLast((event) => event < (returned ?? 0));
    const answer =
      status === 'unknown' || accepted === undefined
        ? ofKind(Kind.responseSend).at(-1)
        : trace.causes[accepted];
    const send = ofKind(Kind.requestSend).findLast(
      (event) => answer === undefined || (event < answer && trace.arg(event, 0) === trace.lanes[answer]),
    );
    if (send === undefined) {
      const [call, outcome] = [abridge(text, requestLabelMax), abridge(result, responseLabelMax)];
      const label =
        result === '' ? verbatim(call) : msg('explain/outcome', '{call}: {outcome}', { call, outcome });
      const sql = statements.get(invoke);
      const statement = sql && { sql, text: sql.text.slice(0, bodyLengthMax) };
      return { kind: 'operation', ...base, events: own, label, isHit: status !== 'ok', ...statement };
    }
    const isAnswered = status !== 'unknown' && accepted !== undefined;
    const response =
      answer === undefined ? undefined : leg(answer, isAnswered ? result : 'response', responseLabelMax);
    return {
      kind: 'message',
      ...base,
      to: trace.arg(send, 0),
      events: [...own, send, ...(answer === undefined ? [] : [answer])],
      attempts: ofKind(Kind.requestSend)
        .filter((event) => event < send)
        .map((event) => ({ to: trace.arg(event, 0), request: leg(event, text, requestLabelMax) })),
      request: leg(send, text, requestLabelMax),
      response,
      failure:
        returned === undefined || isAnswered ? undefined : { ...momentOf(trace, returned), text: result },
    };
  });
}
