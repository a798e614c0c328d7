/**
 * Finds a run's messages and what became of each. They come from three places:
 *
 *     TCP connections       the recorded bytes (tcp_messages.ts)
 *     datagrams             `send` events, with their recorded contents
 *     client operations     `invoke`, `requestSend` and the events that follow them
 *
 * An event is an index into the trace, so a smaller one is earlier. A leg is one request, response or
 * datagram on its way, and its ends are the events that deliver or drop it.
 * An operation's `packets` are the events that send, deliver or drop its requests and responses.
 * An action is one step of a run as a reader sees it, such as a call with its response.
 */
import { fromBytes } from '../../core/base/bytes.ts';
import type { LaneId } from '../base/lane.ts';
import { dataText } from '../checkers/linearizability/model.ts';
import type { ServiceStep } from '../run/scenario/service.ts';
import { argument, Kind, statusNames } from '../trace/kinds.ts';
import { describeInvocation, type Invocation, operationLabel } from '../trace/operation_label.ts';
import type { SqlFacts } from '../trace/sql.ts';
import { eventsOfKind, type Trace } from '../trace/trace.ts';
import {
  abridge,
  type Action,
  actionAt,
  type Capture,
  type Leg,
  type MessageAction,
  momentOf,
  textOrSize,
} from './action.ts';
import { bodyLengthMax, boundedPayload, Deliveries, requestSummaryMax, responseSummaryMax } from './legs.ts';
import { sortByPreference } from './lists.ts';
import { tcpMessages } from './tcp_messages.ts';

/**
 * Returns the messages of a run, in no particular order. Once the clients have made `callsMax` remote calls
 * after time 0, it leaves out the operations that have no source line.
 */
export function messagesOf(capture: Capture, callsMax = Infinity): Action[] {
  const deliveries = new Deliveries(capture);
  const overTcp = tcpMessages(capture, deliveries);
  // An operation that is a call on a connection has an action already, whose first event is its `invoke`.
  const invokesOverTcp = new Set(overTcp.map(({ events }) => events[0]));
  const invokes = eventsOfKind(capture.trace, 'invoke').filter((invoke) => !invokesOverTcp.has(invoke));
  const operationAt = operationReaderOf(capture);
  // The scenario's own properties cannot see the recovery phase's probes, so those explain nothing.
  const hidesProbes = capture.info.verdict.violations.every(({ scope }) => scope === 'scenario');
  const operations: Action[] = [];
  let calls = 0;
  for (const invoke of invokes) {
    if (calls >= callsMax && !capture.recorder.sources.has(invoke)) continue;
    if (hidesProbes && isProbe(capture.trace, invoke)) continue;
    const operation = operationAt(invoke);
    // An operation is remote if it sent a request, and otherwise local.
    const remote = remoteAction(capture, deliveries, operation);
    operations.push(remote ?? localAction(capture, operation));
    if (remote !== undefined && remote.atNs > 0 && capture.info.lanes[remote.lane]?.kind === 'client')
      calls++;
  }
  return [...overTcp, ...datagramActions(capture, deliveries), ...operations];
}

function isProbe(trace: Trace, invoke: number): boolean {
  const invocation = JSON.parse(trace.text(invoke, argument('invoke', 'text'))) as Invocation | null;
  return invocation?.isProbe === true;
}

/** Returns the lane that a `send`, `requestSend` or `responseSend` event is addressed to. */
const receiverOf = (trace: Trace, send: number): LaneId => trace.arg(send, argument('send', 'to'));

// --- Datagrams

/** Returns an action for each datagram that a program has sent. */
function datagramActions(capture: Capture, deliveries: Deliveries): MessageAction[] {
  const { trace, recorder } = capture;
  const allEnds = (['deliver', 'duplicate', 'drop'] as const).flatMap((kind) => eventsOfKind(trace, kind));
  const endsBySend = Map.groupBy(allEnds, (event) => trace.causes[event]);
  return [...recorder.datagrams].map(([send, data]) => {
    const to = receiverOf(trace, send);
    const ends = endsBySend.get(send) ?? [];
    const request = { ...deliveries.packetLeg(send, to, ends), ...datagramContent(data) };
    return { kind: 'message', ...actionAt(capture, send), to, events: [send, ...ends], request };
  });
}

/**
 * Returns a datagram's one-line summary and its payload. The payload's title is the summary's first word,
 * which normally names the kind of message: `UDP` for the packet `UDP ping`, or `vote` for `vote {term: 2}`.
 */
function datagramContent(data: unknown): Pick<Leg, 'summary' | 'payload'> {
  // A datagram is either a UDP packet, or any value that a program has sent as a message, even null.
  const { type, bytes } = (data ?? {}) as { readonly type?: unknown; readonly bytes?: unknown };
  if (type === 'udp' && bytes instanceof Uint8Array) {
    const text = textOrSize(fromBytes(bytes));
    const body = text === '' ? 'UDP (0 bytes)' : `UDP ${text}`;
    // The packet may carry JSON, whose keys then lose their quotes.
    const summary = abridge(compactJson(body), requestSummaryMax);
    return { summary, payload: boundedPayload({ title: 'UDP', body }) };
  }
  const json = dataText(data);
  // `{"term": 2, "type": "vote"}` becomes `vote {term: 2}`.
  let line = compactJson(json);
  // If the end will be cut off, move the short fields to the front.
  if (line.length > requestSummaryMax) line = compactJson(formatScalarsFirst(data));
  const title = line.split(' ', 1)[0] as string;
  return { summary: abridge(line, requestSummaryMax), payload: boundedPayload({ title, body: json }) };
}

/** Formats data with an object's nested fields last, because the end of a long summary is cut off. */
function formatScalarsFirst(data: unknown): string {
  const isObject = (value: unknown): value is object => typeof value === 'object' && value !== null;
  const isPlainObject = isObject(data) && Object.getPrototypeOf(data) === Object.prototype;
  if (!isPlainObject) return dataText(data);
  const fields = sortByPreference(Object.entries(data), ([, value]) => !isObject(value));
  return `{${fields.map(([name, value]) => `${dataText(name)}: ${dataText(value)}`).join(', ')}}`;
}

/**
 * Returns actions for the messages that a service, such as etcd, lists to explain a violation. Each one's
 * `order` is its `send` event, from which the trace shows whether it arrived.
 */
export function tracedMessages(capture: Capture, sends: readonly ServiceStep[]): MessageAction[] {
  const { trace } = capture;
  const deliveries = new Deliveries(capture);
  const allEnds = (['deliver', 'drop'] as const).flatMap((kind) => eventsOfKind(trace, kind));
  return sends.map(({ order: send, lane, label }) => {
    const end = allEnds.find((event) => trace.causes[event] === send);
    const to = receiverOf(trace, send);
    const ends = end === undefined ? [] : [end];
    // The diagram shows `label`. `summary` is its plain text, by which actions are compared.
    const request = { ...deliveries.packetLeg(send, to, ends), summary: label.message, label };
    return { kind: 'message', ...momentOf(trace, send), lane, to, events: [send, ...ends], request };
  });
}

/** The tokens of JSON that `extractTag` needs: a field such as `"type": "put"`, a string, or a bracket. */
const jsonToken = /"(?:type|kind|op|f)": "(?<tag>[\w-]+)"(?:, )?|"(?:\\.|[^"\\])*"|[{}[\]]/g;
const quotedKey = /"([A-Za-z_]\w*)": /g;

/**
 * Cuts out the top-level field that names an object's kind: `{"type": "put", "key": "x"}` has the tag `put`
 * and the rest `{"key": "x"}`. A nested field of that name does not count.
 */
function extractTag(json: string): { tag?: string; rest: string } {
  if (!json.startsWith('{')) return { rest: json };
  let depth = 0;
  for (const match of json.matchAll(jsonToken)) {
    // A token is a field that names a kind, a bracket, or a string. Strings are matched only so that the
    // brackets inside them do not change the depth.
    const [token] = match;
    const tag = match.groups?.['tag'];
    if (token === '{' || token === '[') depth++;
    if (token === '}' || token === ']') depth--;
    if (tag !== undefined && depth === 1)
      return { tag, rest: json.slice(0, match.index) + json.slice(match.index + token.length) };
  }
  return { rest: json };
}

/**
 * Shortens JSON for a label. The value that names its kind, the tag, moves to the front, and keys lose their
 * quotes: `{"key": "x", "type": "put"}` becomes `put {key: "x"}`. A space always follows the tag.
 */
function compactJson(json: string): string {
  const { tag, rest } = extractTag(json);
  // If the tag was the last field, it has left a comma behind.
  const fields = rest.replace(/, \}$/, '}').replaceAll(quotedKey, '$1: ');
  if (tag === undefined) return fields;
  return `${tag} ${fields === '{}' ? '' : fields}`;
}

// --- Client operations

/** A client's operation, as the trace has it. */
interface Operation {
  readonly id: number;
  readonly invoke: number;
  /** Its name and its arguments: `put x = 1`. */
  readonly call: string;
  /** Undefined if it never returned. */
  readonly result: Readonly<{ event: number; status: string; text: string }> | undefined;
  /** The events that send, deliver or drop its requests and responses. */
  readonly packets: readonly number[];
  readonly sql: SqlFacts | undefined;
}

/** The JSON of a `return` event. */
type EventJson = Readonly<Record<string, unknown>>;

const packetKinds = [
  'requestSend',
  'requestDeliver',
  'responseSend',
  'responseDeliver',
  'requestDrop',
] as const;

/** Returns a function that gathers the events of the operation that starts with an `invoke` event. */
function operationReaderOf({ trace, recorder }: Capture): (invoke: number) => Operation {
  const packets = packetKinds.flatMap((kind) => eventsOfKind(trace, kind));
  // All kinds of packet event store the operation's id in the same argument as `requestSend`.
  const packetsById = Map.groupBy(packets, (event) => trace.arg(event, argument('requestSend', 'operation')));
  const returnsById = new Map(
    eventsOfKind(trace, 'return').map((event) => [trace.arg(event, argument('return', 'operation')), event]),
  );
  const sqlByInvoke = new Map(recorder.calls.map(({ event, facts }) => [event, facts.sql]));
  return (invoke) => {
    const id = trace.arg(invoke, argument('invoke', 'operation'));
    const call = formatCall(JSON.parse(trace.text(invoke, argument('invoke', 'text'))) as Invocation);
    const returned = returnsById.get(id);
    const result = returned === undefined ? undefined : resultOf(trace, returned, call);
    return { id, invoke, call, result, packets: packetsById.get(id) ?? [], sql: sqlByInvoke.get(invoke) };
  };
}

/** Formats an operation by its description, or else as one on a register: `cas x = 2, if it is 1`. */
function formatCall(invocation: Invocation): string {
  const text = describeInvocation(invocation);
  return invocation.description === undefined ? text : compactJson(operationLabel(text));
}

/**
 * Reads the `status` and `text` arguments of the `return` event of a call such as `get x`. The text is a JSON
 * object, a plain value, or an error message. A result without a value shows its status, such as `ok`.
 */
function resultOf(trace: Trace, event: number, callText: string): Operation['result'] {
  const status = statusNames[trace.arg(event, argument('return', 'status'))] ?? '';
  const text = trace.text(event, argument('return', 'text'));
  const isObject = text.startsWith('{"') || text === '{}';
  if (isObject) return { event, status, text: formatResult(JSON.parse(text) as EventJson, status) };
  // From a `get`, null means that the key is absent. Another operation just has nothing to return.
  if (status === 'ok' && text === 'null')
    return { event, status, text: callText.startsWith('get ') ? 'absent' : status };
  return { event, status, text };
}

/** Formats a result by its description, or else its value, or else its status and its other fields. */
function formatResult({ description, value, ...rest }: EventJson, status: string): string {
  // `unknown` means that the client gave up waiting. A null value means that the key does not exist.
  if (description === 'unknown') return 'no response in time';
  if (typeof description === 'string') return compactJson(description);
  if (value !== undefined) return value === null ? 'absent' : dataText(value);
  return Object.keys(rest).length === 0 ? status : `${status} ${compactJson(dataText(rest))}`;
}

/** Returns the action of an operation that sent no request, such as a statement of an embedded database. */
function localAction(capture: Capture, { id, invoke, call, result, sql }: Operation): Action {
  return {
    kind: 'operation',
    ...actionAt(capture, invoke),
    operation: id,
    events: result === undefined ? [invoke] : [invoke, result.event],
    summary: abridge(call, requestSummaryMax),
    outcome: abridge(result?.text ?? '', responseSummaryMax),
    isDisrupted: result?.status !== 'ok',
    ...(sql && { sql, text: sql.text.slice(0, bodyLengthMax) }),
  };
}

/**
 * Returns the action of an operation with its requests and its response, or undefined if it sent none. The
 * last attempt becomes the action's own request, and the earlier ones its `attempts`.
 */
function remoteAction(capture: Capture, deliveries: Deliveries, operation: Operation): Action | undefined {
  const { trace } = capture;
  const { id, invoke, result } = operation;
  const { responseSend, clientUsedResponse } = findResponse(trace, operation);
  // Retries after the answered request are left out, so that the response is shown with its own request.
  const requestSends = requestsUpTo(trace, operation, responseSend);
  const attempts = attemptsOf(trace, deliveries, operation, requestSends);
  const lastAttempt = attempts.at(-1);
  if (lastAttempt === undefined) return undefined;
  // A result that did not come from a response is the client's own error, such as a timeout.
  const clientError = clientUsedResponse ? undefined : result;
  return {
    kind: 'message',
    ...actionAt(capture, invoke),
    to: lastAttempt.to,
    request: lastAttempt.request,
    operation: id,
    events: [invoke, result?.event, requestSends.at(-1), responseSend].filter((event) => event !== undefined),
    attempts: attempts.slice(0, -1),
    response: responseLegOf(trace, deliveries, operation),
    failure: clientError && { ...momentOf(trace, clientError.event), text: clientError.text },
  };
}

/** Returns the leg of an operation's response, or undefined if no server sent one. */
function responseLegOf(trace: Trace, deliveries: Deliveries, operation: Operation): Leg | undefined {
  const { responseSend, clientUsedResponse } = findResponse(trace, operation);
  if (responseSend === undefined) return undefined;
  // The trace has a response's content only as the operation's result, so an unused one gets a placeholder.
  const text = clientUsedResponse && operation.result ? operation.result.text : 'response';
  return {
    ...transitOf(trace, deliveries, operation, responseSend),
    ...legContent(text, responseSummaryMax),
  };
}

/** Returns the receiver and the leg of each request of an operation. They are numbered if it was retried. */
function attemptsOf(trace: Trace, deliveries: Deliveries, operation: Operation, sends: readonly number[]) {
  return sends.map((send, index) => ({
    to: receiverOf(trace, send),
    request: {
      ...transitOf(trace, deliveries, operation, send),
      ...legContent(operation.call, requestSummaryMax),
      ...(sends.length > 1 && { attempt: index + 1 }),
    },
  }));
}

/** Returns a leg's text in its three forms: whole, cut for a label, and as a payload for the viewer. */
function legContent(text: string, summaryMax: number) {
  return { text, summary: abridge(text, summaryMax), payload: boundedPayload({ title: text }) };
}

/** Returns when one of an operation's packets was sent, and when it arrived or why it did not. */
function transitOf(trace: Trace, deliveries: Deliveries, { packets }: Operation, send: number) {
  const to = receiverOf(trace, send);
  const end = packets.find((event) => trace.causes[event] === send && trace.lanes[event] === to);
  return deliveries.packetLeg(send, to, end === undefined ? [] : [end]);
}

/**
 * Finds the event that sent an operation's response. With retries there can be several. It is the one that
 * the client used as its result, or else the last one that was sent, which was lost or came too late.
 */
function findResponse(trace: Trace, { packets, result }: Operation) {
  // The status `unknown` means that the client gave up without a response.
  if (result !== undefined && result.status !== 'unknown') {
    const deliveries = packets.filter((event) => trace.kinds[event] === Kind.responseDeliver);
    const lastBeforeReturn = deliveries.findLast((event) => event < result.event);
    if (lastBeforeReturn !== undefined)
      return { responseSend: trace.causes[lastBeforeReturn], clientUsedResponse: true };
  }
  const lastSent = packets.findLast((event) => trace.kinds[event] === Kind.responseSend);
  return { responseSend: lastSent, clientUsedResponse: false };
}

/** Returns the events that sent an operation's requests, up to the one that `response` answers, if any. */
function requestsUpTo(trace: Trace, { packets }: Operation, response: number | undefined): number[] {
  const requests = packets.filter((event) => trace.kinds[event] === Kind.requestSend);
  if (response === undefined) return requests;
  const server = trace.lanes[response];
  // A response is taken to answer the last request that was sent to its server before it.
  const lastIndex = requests.findLastIndex((send) => send < response && receiverOf(trace, send) === server);
  return requests.slice(0, lastIndex + 1);
}
