/**
 * Derives the message table and message descriptions. drawing/messages.ts draws them.
 *
 * A message's flight starts at its send event and ends at an event whose cause is that send. A duplicate
 * delivery gets its own row:
 *
 *     event 10  send                   row 0 begins
 *     event 12  deliver    cause 10    row 0 ends
 *     event 15  duplicate  cause 10    row 1: from event 10 to event 15
 *
 * A message without an ending event is in flight until the run ends.
 */
import { formatShortDuration } from '../../sim/faults/fault.ts';
import { argument, dropReasons, Kind, customMessageTypes } from '../../sim/trace/kinds.ts';
import type { Lane, LaneId } from '../../sim/base/lane.ts';
import { isEtcdMember } from './lanes.ts';
import { paperMessage } from './paper_messages.ts';
import { translatable, t, translated } from './text.ts';
import { type Effects, eventsOf, lowerBound, type TraceView } from './trace.ts';

/**
 * Message groups, by purpose. Each has a colour. Heartbeats are thin and grey because they are most of the
 * traffic.
 */
export const groupNames = ['append', 'vote', 'snapshot', 'read', 'client', 'heartbeat'] as const;
type GroupName = (typeof groupNames)[number];

export const Group = { append: 0, vote: 1, snapshot: 2, read: 3, client: 4, heartbeat: 5 } as const;

interface MessageType {
  readonly name: string;
  readonly label: string;
  readonly group: number;
  readonly response: boolean;
  readonly preVote: boolean;
}

function messageType(
  name: string,
  label: string,
  group: GroupName,
  response = false,
  preVote = false,
): MessageType {
  return { name, label, group: Group[group], response, preVote };
}

/** The name, label and group of each Raft message type, indexed by raftpb.MessageType. */
const types: readonly MessageType[] = [
  messageType('MsgHup', translatable('start of an election'), 'vote'),
  messageType('MsgBeat', translatable('heartbeat tick'), 'heartbeat'),
  messageType('MsgProp', translatable('proposal'), 'append'),
  messageType('MsgApp', translatable('append'), 'append'),
  messageType('MsgAppResp', translatable('append response'), 'append', true),
  messageType('MsgVote', translatable('vote request'), 'vote'),
  messageType('MsgVoteResp', translatable('vote response'), 'vote', true),
  messageType('MsgSnap', translatable('snapshot'), 'snapshot'),
  messageType('MsgHeartbeat', translatable('heartbeat'), 'heartbeat'),
  messageType('MsgHeartbeatResp', translatable('heartbeat response'), 'heartbeat', true),
  messageType('MsgUnreachable', translatable('report of an unreachable member'), 'append'),
  messageType('MsgSnapStatus', translatable('snapshot status'), 'snapshot', true),
  messageType('MsgCheckQuorum', translatable('quorum check'), 'heartbeat'),
  messageType('MsgTransferLeader', translatable('leadership transfer'), 'vote'),
  messageType('MsgTimeoutNow', translatable('order to campaign now'), 'vote'),
  messageType('MsgReadIndex', translatable('read index request'), 'read'),
  messageType('MsgReadIndexResp', translatable('read index response'), 'read', true),
  messageType('MsgPreVote', translatable('pre-vote request'), 'vote', false, true),
  messageType('MsgPreVoteResp', translatable('pre-vote response'), 'vote', true, true),
];

/** The viewer's own type numbers, above raftpb's, for client requests and responses. */
const requestType = 40;
const responseType = 41;
const clientRequest = messageType('request', translatable('client request'), 'client');
const clientResponse = messageType('response', translatable('client response'), 'client', true);

/**
 * Looks up a message type by number. `own` lists the message type names that a user-defined service
 * registered (`RunInfo.messageTypes`).
 */
export function typeOf(number: number, own: readonly string[] = []): MessageType {
  if (number === requestType) return clientRequest;
  if (number === responseType) return clientResponse;
  const name = isOwn(number) ? own[number - customMessageTypes.first] : undefined;
  if (name !== undefined) return messageType(name, name, 'append');
  return types[number] ?? messageType(`type ${number}`, t`message of type ${number}`, 'append');
}

export const Outcome = { delivered: 0, dropped: 1, inFlight: 2 } as const;

/**
 * All messages of a run, stored in columns with one row per message, in send order. A duplicate delivery has
 * its own row, right after the original.
 */
export interface MessageTable {
  readonly length: number;
  readonly sentNs: Float64Array;
  /** When the message was delivered or dropped, or the end of the run if it is still in flight. */
  readonly endNs: Float64Array;
  /** The running maximum of `endNs`. Binary search on it finds the first row that may still be in flight. */
  readonly latestEndNs: Float64Array;
  readonly sendEvents: Int32Array;
  /** The event that delivered or dropped each message, or -1 if it is still in flight. */
  readonly endEvents: Int32Array;
  readonly from: Uint16Array;
  readonly to: Uint16Array;
  readonly types: Uint8Array;
  readonly groups: Uint8Array;
  readonly outcomes: Uint8Array;
  readonly copies: Uint8Array;
  /** For each event, the row of the message that it starts or ends, or -1. */
  readonly rowOfEvent: Int32Array;
  /** The median latency. A message dropped at the sender is drawn for half of this time. */
  readonly typicalFlightNs: number;
  /** In a live run: when the messages in flight will arrive, by send event, as far as that is known. */
  readonly arrivalsNs?: ReadonlyMap<number, number>;
  /** The names of a custom service's message types, to pass to `typeOf`. */
  readonly ownTypes?: readonly string[];
  /** The lanes of the PostgreSQL servers. */
  readonly sqlServers?: ReadonlySet<number>;
}

interface Ends {
  /**
   * For each send event, the first event that delivers or drops its message. 0 means none, which is safe
   * because event 0 cannot be a delivery or a drop.
   */
  readonly first: Int32Array;
  readonly more: Map<number, number[]>;
  extra: number;
}

const sendTo = argument('send', 'to');
const sendType = argument('send', 'type');

/**
 * Returns the group, and so the colour, of a message that is not Raft's. Next to etcd it must not look like
 * an append. Between upstream members it is a handshake, a probe or a keep-alive.
 */
function ownGroupOf(isMember: readonly boolean[], from: number, to: number): number {
  if (isMember[from] === true && isMember[to] === true) return Group.heartbeat;
  return isMember.includes(true) ? Group.client : Group.append;
}

export function messageTable(
  trace: TraceView,
  endOfRunNs: number,
  lanes: readonly Lane[] = [],
): MessageTable {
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
  const isMember = lanes.map(isEtcdMember);
  let latest = 0;
  for (let i = 0; i < rows; i++) {
    latest = Math.max(latest, table.endNs[i] as number);
    table.latestEndNs[i] = latest;
    if (isOwn(table.types[i] as number))
      table.groups[i] = ownGroupOf(isMember, table.from[i] as number, table.to[i] as number);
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

/**
 * Returns the time at which a message's arrow ends. The arrow of a dropped message lasts at least half the
 * median latency, so that it is visible even if the message was dropped as it was sent.
 */
export function visibleEndNs(table: MessageTable, row: number): number {
  const endNs = table.endNs[row] as number;
  if (table.outcomes[row] !== Outcome.dropped) return endNs;
  return Math.max(endNs, (table.sentNs[row] as number) + table.typicalFlightNs / 2);
}

/** Returns the time that a message's arrow takes. For one still in flight, that may be an estimate. */
export function flightNsOf(table: MessageTable, row: number): number {
  const sentNs = table.sentNs[row] as number;
  if (table.outcomes[row] !== Outcome.inFlight) return visibleEndNs(table, row) - sentNs;
  const arrivalNs = table.arrivalsNs?.get(table.sendEvents[row] as number);
  return arrivalNs === undefined ? table.typicalFlightNs : arrivalNs - sentNs;
}

/**
 * Returns a row range [first, end) that includes every message overlapping the time range, and possibly
 * others.
 */
function rowsTouching(table: MessageTable, startNs: number, endNs: number): readonly [number, number] {
  // The stage of a live run can be later than the last event.
  const fromNs = Math.min(startNs, table.latestEndNs.at(-1) ?? 0);
  const first = lowerBound(table.latestEndNs, fromNs - table.typicalFlightNs);
  return [first, Math.max(first, lowerBound(table.sentNs, endNs))];
}

/** Returns up to `limit` rows that overlap the time range. A result of that length may be truncated. */
export function messagesTouching(
  table: MessageTable,
  startNs: number,
  endNs: number,
  limit: number,
): number[] {
  const rows: number[] = [];
  const [first, end] = rowsTouching(table, startNs, endNs);
  for (let row = first; row < end && rows.length < limit; row++) {
    if (table.outcomes[row] === Outcome.inFlight || visibleEndNs(table, row) >= startNs) rows.push(row);
  }
  return rows;
}

/** The messages in flight on one directed link. */
export interface LinkTraffic {
  readonly from: number;
  readonly to: number;
  /** The messages, as row indexes into the `MessageTable`, in send order. */
  readonly rows: readonly number[];
}

/**
 * Returns the links that have messages in flight right after `event`, sorted by sender and receiver. A
 * message is in flight until it is delivered or dropped, so a message that a partition drops as it is sent is
 * never included.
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

/**
 * Whether a message is in flight right after `event`. Compares event indexes instead of times, because
 * several events can share a timestamp.
 */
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
const dropReason = argument('drop', 'reason');
const requestDropReason = argument('requestDrop', 'reason');
const requestOperation = argument('requestSend', 'operation');

const reasonLabels: Readonly<Record<string, string>> = {
  loss: translatable('the network lost it'),
  partition: translatable('the link was cut'),
  targetDown: translatable('the receiver was down'),
  queueFull: translatable('the queue was full'),
  corrupt: translatable('it was corrupted in transit'),
  restarted: translatable('the receiver had restarted'),
  reset: translatable('its connection was reset'),
  blackhole: translatable('its connection was blackholed'),
  senderDown: translatable('its sender lost power'),
  stall: translatable('its connection was stalled'),
  forgotten: translatable('a NAT had forgotten its connection'),
  closed: translatable('a proxy had closed its connection'),
};

/** Whether a program or a custom service named this message type. */
export const isOwn = (type: number): boolean => type >= customMessageTypes.first;

/**
 * Names a packet with data between a program and a PostgreSQL server. The trace calls all of those `data`.
 */
function sqlLabel(messages: MessageTable, row: number): string | undefined {
  const { from, to, ownTypes, sqlServers } = messages;
  if (sqlServers === undefined || typeOf(messages.types[row] as number, ownTypes).name !== 'data')
    return undefined;
  const [isFromServer, isToServer] = [from, to].map((lanes) => sqlServers.has(lanes[row] as number));
  if (isFromServer === isToServer) return undefined;
  return isToServer === true ? t`SQL request` : t`SQL response`;
}

/** Returns a short arrow label, such as "append 13–15", "vote? term 4" or "op 17". */
export function messageChip(
  trace: TraceView,
  messages: MessageTable,
  row: number,
  { hasTerm = true } = {},
): string {
  const send = messages.sendEvents[row] as number;
  const type = messages.types[row] as number;
  if (trace.kinds[send] !== Kind.send) return t`op ${trace.arg(send, requestOperation)}`;
  const { name, label } = typeOf(type, messages.ownTypes);
  if (isOwn(type)) return sqlLabel(messages, row) ?? label;
  const term = trace.arg(send, sendTerm);
  const index = trace.arg(send, sendIndex);
  const entries = trace.arg(send, sendEntries);
  const reject = trace.arg(send, sendReject) === 1 ? t` no` : '';
  switch (name) {
    case 'MsgApp':
      if (entries === 0) return t`empty append`;
      return t`append ${entries === 1 ? index + 1 : `${index + 1}\u2013${index + entries}`}`;
    case 'MsgAppResp':
      return t`ack ${index}${reject}`;
    case 'MsgVote':
      return hasTerm ? t`vote? term ${term}` : t`vote?`;
    case 'MsgVoteResp':
      return reject === '' ? t`vote yes` : t`vote no`;
    case 'MsgPreVote':
      return hasTerm ? t`pre-vote? term ${term}` : t`pre-vote?`;
    case 'MsgPreVoteResp':
      return reject === '' ? t`pre-vote yes` : t`pre-vote no`;
    default:
      return translated(label);
  }
}

/** Describes a message, such as "RequestVote (MsgVote) from n1 to n2, 1.2 ms in flight; term 3, …". */
export function describeMessageRow(
  trace: TraceView,
  messages: MessageTable,
  row: number,
  nameOf: (lane: LaneId) => string,
): string {
  const send = messages.sendEvents[row] as number;
  const { label } = typeOf(messages.types[row] as number, messages.ownTypes);
  const [from, to] = [nameOf(messages.from[row] as number), nameOf(messages.to[row] as number)];
  const copy = messages.copies[row] === 1 ? t` (duplicate)` : '';
  const raft = paperMessage(trace, send, nameOf);
  const fields = raft?.fields.map(({ name, value }, at) => `${at === 0 ? ';' : ','} ${name} ${value}`);
  const details = fields?.join('') ?? describeDetails(trace, send);
  return t`${raft?.name ?? sqlLabel(messages, row) ?? translated(label)} from ${from} to ${to}${copy}, ${describeOutcome(trace, messages, row)}${details}`;
}

function describeOutcome(trace: TraceView, messages: MessageTable, row: number): string {
  const flight = formatShortDuration((messages.endNs[row] as number) - (messages.sentNs[row] as number));
  if (messages.outcomes[row] === Outcome.inFlight) return t`still in flight when the run ended`;
  if (messages.outcomes[row] === Outcome.delivered) return t`${flight} in flight`;
  return t`lost: ${describeDrop(trace, messages.endEvents[row] as number)}`;
}

/** Describes the reason for a drop event. */
export function describeDrop(trace: TraceView, event: number): string {
  const position = trace.kinds[event] === Kind.drop ? dropReason : requestDropReason;
  const reason = dropReasons[trace.arg(event, position)] ?? '';
  return translated(reasonLabels[reason] ?? translatable('for an unknown reason'));
}

/** Describes the contents of a message that is not Raft's. */
function describeDetails(trace: TraceView, send: number): string {
  if (trace.kinds[send] !== Kind.send) return t` (operation ${trace.arg(send, requestOperation)})`;
  // A custom service describes its message in the log event that directly follows the send.
  return trace.kinds[send + 1] === Kind.log && trace.causes[send + 1] === send
    ? `: ${trace.text(send + 1, argument('log', 'text'))}`
    : '';
}

/** Returns the event at the other end of a message, sync or operation, or -1. */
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
