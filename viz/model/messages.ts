/**
 * Messages: what their types are for, their flights, how many were under way, and their words. How they are drawn: drawing/messages.ts.
 *
 * A flight begins with the event that sends it and ends with an event that names that one as its cause. A second ending is a second copy,
 * and a row of its own:
 *
 *     event 10  send                   row 0 begins
 *     event 12  deliver    cause 10    row 0 ends
 *     event 15  duplicate  cause 10    row 1: from event 10 to event 15
 *
 * What no event ends is in flight until the run ends.
 */
import { durationText } from '../../sim/faults/fault.ts';
import { argument, dropReasons, Kind, ownMessageTypes } from '../../sim/trace/kinds.ts';
import { later, t, translated } from './text.ts';
import { type Effects, eventsOf, grouped, lowerBound, type TimeIndex, type TraceView } from './trace.ts';

/** What a message is for. One hue per group; heartbeats are thin and grey because they are most of the traffic. */
export const groupNames = ['append', 'vote', 'snapshot', 'read', 'client', 'heartbeat'] as const;
type GroupName = (typeof groupNames)[number];

export const Group = { append: 0, vote: 1, snapshot: 2, read: 3, client: 4, heartbeat: 5 } as const;

interface MessageType {
  readonly name: string;
  readonly words: string;
  readonly group: number;
  readonly response: boolean;
  readonly preVote: boolean;
}

function messageType(
  name: string,
  words: string,
  group: GroupName,
  response = false,
  preVote = false,
): MessageType {
  return { name, words, group: Group[group], response, preVote };
}

/** By the numbers of raftpb.MessageType. */
const types: readonly MessageType[] = [
  messageType('MsgHup', later('start of an election'), 'vote'),
  messageType('MsgBeat', later('heartbeat tick'), 'heartbeat'),
  messageType('MsgProp', later('proposal'), 'append'),
  messageType('MsgApp', later('append'), 'append'),
  messageType('MsgAppResp', later('append response'), 'append', true),
  messageType('MsgVote', later('vote request'), 'vote'),
  messageType('MsgVoteResp', later('vote response'), 'vote', true),
  messageType('MsgSnap', later('snapshot'), 'snapshot'),
  messageType('MsgHeartbeat', later('heartbeat'), 'heartbeat'),
  messageType('MsgHeartbeatResp', later('heartbeat response'), 'heartbeat', true),
  messageType('MsgUnreachable', later('report of an unreachable member'), 'append'),
  messageType('MsgSnapStatus', later('snapshot status'), 'snapshot', true),
  messageType('MsgCheckQuorum', later('quorum check'), 'heartbeat'),
  messageType('MsgTransferLeader', later('leadership transfer'), 'vote'),
  messageType('MsgTimeoutNow', later('order to campaign now'), 'vote'),
  messageType('MsgReadIndex', later('read index request'), 'read'),
  messageType('MsgReadIndexResp', later('read index response'), 'read', true),
  messageType('MsgPreVote', later('pre-vote request'), 'vote', false, true),
  messageType('MsgPreVoteResp', later('pre-vote response'), 'vote', true, true),
];

/** Numbers of our own, above raftpb's, for what travels between clients and members. */
const requestType = 40;
const responseType = 41;
const clientRequest = messageType('request', later('client request'), 'client');
const clientResponse = messageType('response', later('client response'), 'client', true);

/** `own`: names that a system of one's own gave its messages (`RunInfo.messageTypes`). */
export function typeOf(number: number, own: readonly string[] = []): MessageType {
  if (number === requestType) return clientRequest;
  if (number === responseType) return clientResponse;
  const name = isOwn(number) ? own[number - ownMessageTypes.first] : undefined;
  if (name !== undefined) return messageType(name, name, 'append');
  return types[number] ?? messageType(`type ${number}`, t`message of type ${number}`, 'append');
}

export const Outcome = { delivered: 0, dropped: 1, inFlight: 2 } as const;

/** Every flight of a message, in the order of sending; a duplicate is a row of its own after the first. */
export interface MessageTable {
  readonly length: number;
  readonly sentNs: Float64Array;
  /** When it arrived or was lost; the end of the run while in flight. */
  readonly endNs: Float64Array;
  /** Largest `endNs` up to and including a row: where a search for flights that are still under way may begin. */
  readonly latestEndNs: Float64Array;
  readonly sendEvents: Int32Array;
  /** -1 while in flight. */
  readonly endEvents: Int32Array;
  readonly from: Uint16Array;
  readonly to: Uint16Array;
  readonly types: Uint8Array;
  readonly groups: Uint8Array;
  readonly outcomes: Uint8Array;
  readonly copies: Uint8Array;
  /** Row of the message an event begins or ends, -1 for other events. */
  readonly rowOfEvent: Int32Array;
  /** What a lost message's flight would usually have taken; messages lost on departure are drawn half that far. */
  readonly typicalFlightNs: number;
  /** See `typeOf`. */
  readonly ownTypes?: readonly string[];
}

interface Ends {
  /** Last ending event by send event, 0 for none yet (event 0 never ends a message). */
  readonly first: Int32Array;
  readonly more: Map<number, number[]>;
  extra: number;
}

const sendTo = argument('send', 'to');
const sendType = argument('send', 'type');

export function messageTable(trace: TraceView, endOfRunNs: number): MessageTable {
  const ends = findEnds(trace);
  const sends = eventsOf(trace, 'send', 'requestSend', 'responseSend');
  const rows = sends.length + ends.extra;
  const table = {
    length: rows,
    sentNs: new Float64Array(rows),
    endNs: new Float64Array(rows),
    latestEndNs: new Float64Array(rows),
    sendEvents: new Int32Array(rows),
    endEvents: new Int32Array(rows),
    from: new Uint16Array(rows),
    to: new Uint16Array(rows),
    types: new Uint8Array(rows),
    groups: new Uint8Array(rows),
    outcomes: new Uint8Array(rows),
    copies: new Uint8Array(rows),
    rowOfEvent: new Int32Array(trace.length).fill(-1),
    typicalFlightNs: 0,
  };
  let row = 0;
  for (let i = 0; i < sends.length; i++) {
    const send = sends[i] as number;
    const end = ends.first[send] as number;
    fillRow(trace, table, row++, send, end === 0 ? -1 : end, endOfRunNs);
    if (ends.extra === 0) continue;
    for (const other of ends.more.get(send) ?? []) fillRow(trace, table, row++, send, other, endOfRunNs);
  }
  let latest = 0;
  for (let i = 0; i < rows; i++) {
    latest = Math.max(latest, table.endNs[i] as number);
    table.latestEndNs[i] = latest;
  }
  return { ...table, typicalFlightNs: typicalFlight(table) };
}

const endings = ['deliver', 'drop', 'duplicate', 'requestDeliver', 'responseDeliver', 'requestDrop'] as const;

function findEnds(trace: TraceView): Ends {
  const ends: Ends = { first: new Int32Array(trace.length), more: new Map(), extra: 0 };
  const events = eventsOf(trace, ...endings);
  for (let i = 0; i < events.length; i++) {
    const event = events[i] as number;
    const send = trace.causes[event] as number;
    if (send < 0) continue;
    if (ends.first[send] === 0) {
      ends.first[send] = event;
      continue;
    }
    const more = ends.more.get(send) ?? [];
    more.push(event);
    ends.more.set(send, more);
    ends.extra += 1;
  }
  return ends;
}

type Filling = Omit<MessageTable, 'typicalFlightNs'>;

function fillRow(
  trace: TraceView,
  table: Filling,
  row: number,
  send: number,
  end: number,
  endOfRunNs: number,
): void {
  const kind = trace.kinds[send] as number;
  const endKind = end < 0 ? -1 : (trace.kinds[end] as number);
  const type =
    kind === Kind.send ? trace.arg(send, sendType) : kind === Kind.requestSend ? requestType : responseType;
  const dropped = endKind === Kind.drop || endKind === Kind.requestDrop;
  table.sentNs[row] = trace.timesNs[send] as number;
  table.endNs[row] = end < 0 ? endOfRunNs : (trace.timesNs[end] as number);
  table.sendEvents[row] = send;
  table.endEvents[row] = end;
  table.from[row] = trace.lanes[send] as number;
  // Members' and clients' lanes bear their numbers on the network.
  table.to[row] = end < 0 ? trace.arg(send, sendTo) : (trace.lanes[end] as number);
  table.types[row] = type;
  table.groups[row] = typeOf(type).group;
  table.outcomes[row] = end < 0 ? Outcome.inFlight : dropped ? Outcome.dropped : Outcome.delivered;
  table.copies[row] = endKind === Kind.duplicate ? 1 : 0;
  if (table.rowOfEvent[send] === -1) table.rowOfEvent[send] = row;
  if (end >= 0) table.rowOfEvent[end] = row;
}

const flightSamplesMax = 2000;

function typicalFlight(table: Filling): number {
  const flights: number[] = [];
  const stride = Math.max(1, Math.floor(table.length / flightSamplesMax));
  for (let i = 0; i < table.length; i += stride) {
    if (table.outcomes[i] === Outcome.delivered)
      flights.push((table.endNs[i] as number) - (table.sentNs[i] as number));
  }
  flights.sort((a, b) => a - b);
  return Math.max(1, flights[flights.length >> 1] ?? 1_000_000);
}

/** Where a flight visibly ends: a message lost at once still leaves its sender, or nobody would see it. */
export function visibleEndNs(table: MessageTable, row: number): number {
  const endNs = table.endNs[row] as number;
  if (table.outcomes[row] !== Outcome.dropped) return endNs;
  return Math.max(endNs, (table.sentNs[row] as number) + table.typicalFlightNs / 2);
}

/** Rows [first, end) that hold every flight which touches the stretch of time (and some that do not). */
export function rowsTouching(table: MessageTable, startNs: number, endNs: number): readonly [number, number] {
  const first = lowerBound(table.latestEndNs, startNs - table.typicalFlightNs);
  return [first, Math.max(first, lowerBound(table.sentNs, endNs))];
}

/** The rows that do touch it, up to `limit`; callers learn from the length whether there were more. */
export function messagesTouching(
  table: MessageTable,
  startNs: number,
  endNs: number,
  limit: number,
): number[] {
  const rows: number[] = [];
  const [first, end] = rowsTouching(table, startNs, endNs);
  for (let row = first; row < end && rows.length < limit; row++) {
    if (visibleEndNs(table, row) >= startNs) rows.push(row);
  }
  return rows;
}

/** Times of the messages of each group that a lane sent and received, for density at any zoom. */
export interface LaneTraffic {
  /** By group number. */
  readonly sent: readonly TimeIndex[];
  readonly received: readonly TimeIndex[];
}

const groups = groupNames.length;

/** Traffic by lane id: the events that begin and end flights, sorted by lane, direction and group. Each sort stays in the order of time. */
export function trafficByLane(messages: MessageTable, eventTimesNs: Float64Array): readonly LaneTraffic[] {
  const { rowOfEvent, sendEvents, endEvents, from, to, outcomes } = messages;
  const sorts = new Int32Array(rowOfEvent.length).fill(-1);
  let lanes = 0;
  for (let row = 0; row < messages.length; row++) {
    const group = messages.groups[row] as number;
    lanes = Math.max(lanes, (from[row] as number) + 1, (to[row] as number) + 1);
    sorts[sendEvents[row] as number] = (from[row] as number) * 2 * groups + group;
    if (outcomes[row] === Outcome.delivered)
      sorts[endEvents[row] as number] = ((to[row] as number) * 2 + 1) * groups + group;
  }
  const { starts, flat: refs } = grouped(sorts, lanes * 2 * groups);
  const timesNs = new Float64Array(refs.length);
  for (let at = 0; at < refs.length; at++) {
    const event = refs[at] as number;
    timesNs[at] = eventTimesNs[event] as number;
    refs[at] = rowOfEvent[event] as number;
  }
  const indexes = (side: number): TimeIndex[] =>
    groupNames.map((_, group) => {
      const [first, end] = starts.subarray(side * groups + group);
      return { timesNs: timesNs.subarray(first, end), refs: refs.subarray(first, end) };
    });
  return Array.from({ length: lanes }, (_, lane) => ({
    sent: indexes(lane * 2),
    received: indexes(lane * 2 + 1),
  }));
}

/** What travels on one directed link at a moment. */
export interface LinkTraffic {
  readonly from: number;
  readonly to: number;
  /** Message rows under way, the first sent first. */
  readonly rows: readonly number[];
}

/**
 * Links with something in flight right after `event`, by sender and receiver. A message that is going to be lost on the way is among them
 * until it is; one that a cut took at once never was under way.
 */
export function inFlightAt(
  { messages, trace }: { readonly messages: MessageTable; readonly trace: TraceView },
  event: number,
): readonly LinkTraffic[] {
  const atNs = trace.timesNs[event] as number;
  const links = new Map<string, { from: number; to: number; rows: number[] }>();
  const [first, end] = rowsTouching(messages, atNs, atNs + 1);
  for (let row = first; row < end; row++) {
    if (!isUnderWay(messages, row, event)) continue;
    const from = messages.from[row] as number;
    const to = messages.to[row] as number;
    const name = `${from}/${to}`;
    const link = links.get(name) ?? { from, to, rows: [] };
    links.set(name, link);
    link.rows.push(row);
  }
  return [...links.values()].sort((a, b) => a.from - b.from || a.to - b.to);
}

/** Events of one time have an order, too. */
function isUnderWay(messages: MessageTable, row: number, event: number): boolean {
  const send = messages.sendEvents[row] as number;
  const end = messages.endEvents[row] as number;
  if (send > event) return false;
  return messages.outcomes[row] === Outcome.inFlight || end > event;
}

const sendTerm = argument('send', 'term');
const sendIndex = argument('send', 'index');
const sendEntries = argument('send', 'entries');
const sendReject = argument('send', 'reject');
const sendBytes = argument('send', 'bytes');
const dropReason = argument('drop', 'reason');
const requestDropReason = argument('requestDrop', 'reason');
const requestOperation = argument('requestSend', 'operation');

const reasonWords: Readonly<Record<string, string>> = {
  loss: later('the network lost it'),
  partition: later('the link was cut'),
  targetDown: later('the receiver was down'),
  queueFull: later('the queue was full'),
  corrupt: later('it was corrupted on its way'),
  restarted: later('the receiver had restarted'),
  reset: later('its connection was reset'),
};

const isOwn = (type: number): boolean => type >= ownMessageTypes.first;

/** A few characters for an arrow's label: "append 12 +3", "vote t4", "op 17". */
export function messageChip(trace: TraceView, messages: MessageTable, row: number): string {
  const send = messages.sendEvents[row] as number;
  const type = messages.types[row] as number;
  if (trace.kinds[send] !== Kind.send) return t`op ${trace.arg(send, requestOperation)}`;
  const { name, words } = typeOf(type, messages.ownTypes);
  if (isOwn(type)) return words;
  const term = trace.arg(send, sendTerm);
  const index = trace.arg(send, sendIndex);
  const entries = trace.arg(send, sendEntries);
  const reject = trace.arg(send, sendReject) === 1 ? t` no` : '';
  switch (name) {
    case 'MsgApp':
      return entries > 0 ? t`append ${index} +${entries}` : t`append ${index}`;
    case 'MsgAppResp':
      return t`ack ${index}${reject}`;
    case 'MsgVote':
      return t`vote? term ${term}`;
    case 'MsgVoteResp':
      return reject === '' ? t`vote yes` : t`vote no`;
    case 'MsgPreVote':
      return t`pre-vote? term ${term}`;
    case 'MsgPreVoteResp':
      return reject === '' ? t`pre-vote yes` : t`pre-vote no`;
    default:
      return translated(words);
  }
}

/** A message in a sentence: "append from n1 to n2, 1.2 ms on its way; term 3, index 12, 1 entry". */
export function messageSentence(
  trace: TraceView,
  messages: MessageTable,
  row: number,
  nameOf: (lane: number) => string,
): string {
  const send = messages.sendEvents[row] as number;
  const { words } = typeOf(messages.types[row] as number, messages.ownTypes);
  const [from, to] = [nameOf(messages.from[row] as number), nameOf(messages.to[row] as number)];
  const copy = messages.copies[row] === 1 ? t` (a second copy)` : '';
  return t`${translated(words)} from ${from} to ${to}${copy}, ${fateWords(trace, messages, row)}${detailWords(trace, send)}`;
}

function fateWords(trace: TraceView, messages: MessageTable, row: number): string {
  const flight = durationText((messages.endNs[row] as number) - (messages.sentNs[row] as number));
  if (messages.outcomes[row] === Outcome.inFlight) return t`still on its way when the run ended`;
  if (messages.outcomes[row] === Outcome.delivered) return t`${flight} on its way`;
  return t`lost: ${dropWords(trace, messages.endEvents[row] as number)}`;
}

/** Why a drop event happened, in words. */
function dropWords(trace: TraceView, event: number): string {
  const position = trace.kinds[event] === Kind.drop ? dropReason : requestDropReason;
  const reason = dropReasons[trace.arg(event, position)] ?? '';
  return translated(reasonWords[reason] ?? later('for an unknown reason'));
}

function detailWords(trace: TraceView, send: number): string {
  if (trace.kinds[send] !== Kind.send) return t` (operation ${trace.arg(send, requestOperation)})`;
  // What a system says of its own message is a line of the log right behind it.
  if (isOwn(trace.arg(send, argument('send', 'type'))))
    return trace.kinds[send + 1] === Kind.log && trace.causes[send + 1] === send
      ? `: ${trace.text(send + 1, argument('log', 'text'))}`
      : '';
  const entries = trace.arg(send, sendEntries);
  const parts = [t`term ${trace.arg(send, sendTerm)}`];
  if (trace.arg(send, sendIndex) > 0) parts.push(t`index ${trace.arg(send, sendIndex)}`);
  if (entries > 0) parts.push(t`${entries} entries of ${trace.arg(send, sendBytes)} bytes`);
  if (trace.arg(send, sendReject) === 1) parts.push(t`rejected`);
  return `; ${parts.join(', ')}`;
}

/** The other end of what an event begins or ends: a message, a sync, an operation. -1 for none. */
export function otherEnd(trace: TraceView, messages: MessageTable, effects: Effects, event: number): number {
  const row = messages.rowOfEvent[event] ?? -1;
  if (row >= 0) {
    const send = messages.sendEvents[row] as number;
    return event === send ? (messages.endEvents[row] as number) : send;
  }
  const kind = trace.kinds[event];
  if (kind === Kind.syncDone || kind === Kind.return) return trace.causes[event] as number;
  const wanted = kind === Kind.syncStart ? Kind.syncDone : kind === Kind.invoke ? Kind.return : -1;
  if (wanted < 0) return -1;
  return effects.of(event).find((effect) => trace.kinds[effect] === wanted) ?? -1;
}
