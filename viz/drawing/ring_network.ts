/**
 * Draws the stage's network: links, the walls of a partition, watch streams and the messages in flight.
 *
 * A message is an arrow that grows from its sender to its receiver, and has a label tied to its head. A
 * response has a hollow head. A dropped message ends in a cross, at the wall if there is one. Outside the
 * lessons, a message that is dropped, ignored or rejected stays in the picture for a moment, and says so.
 */
import { messageTypeNames } from '../../core/raft/message_names.ts';
import type { LaneId } from '../../sim/base/lane.ts';
import { formatShortDuration } from '../../sim/faults/fault.ts';
import { argument, dropReasons, Kind } from '../../sim/trace/kinds.ts';
import type { LogEntryView } from '../../sim/trace/machine_view.ts';
import { describeEntries } from '../model/describe_log.ts';
import {
  describeDrop,
  flightNsOf,
  Group,
  isOwn,
  messageChip,
  messagesTouching,
  Outcome,
  typeOf,
  visibleEndNs,
} from '../model/messages.ts';
import type { RunModel } from '../model/run_model.ts';
import { plainName, t, translated } from '../model/text.ts';
import { boxAround, type Point, tint } from './ring_canvas.ts';
import { latestOperation, shortCall, shortResponse } from './ring_clients.ts';
import { type BeginnerLevel, colorsOf, detailedMax, type RingFrame } from './ring_frame.ts';
import { rim } from './ring_layout.ts';
import { alpha, groupColor } from './theme.ts';
import type { Blockage } from '../model/faults.ts';

/** Whether to draw a message group. Votes and heartbeats are hidden until leaders have been introduced. */
export function isShown(group: number | undefined, plain: BeginnerLevel | null): boolean {
  return plain !== 'copies' || (group !== Group.vote && group !== Group.heartbeat);
}

/** The straight way from the edge of one machine or client to the edge of another. */
class Route {
  readonly length: number;
  /** Unit vectors: towards the receiver, and to the right of that. */
  readonly ahead: Point;
  readonly aside: Point;
  private readonly start: Point;

  /** `offset` shifts the route to the right, so that the two directions of a link do not meet. */
  constructor(frame: RingFrame, from: number, to: number, offset = 0) {
    const [a, b] = [from, to].map((lane) => frame.places.get(lane)) as [Point, Point];
    const distance = Math.hypot(b.x - a.x, b.y - a.y) || 1;
    const ahead = { x: (b.x - a.x) / distance, y: (b.y - a.y) / distance };
    const aside = { x: -ahead.y, y: ahead.x };
    const skipped = extentOf(frame, from, ahead);
    this.ahead = ahead;
    this.aside = aside;
    this.length = Math.max(1, distance - skipped - extentOf(frame, to, { x: -ahead.x, y: -ahead.y }));
    this.start = {
      x: a.x + ahead.x * skipped + aside.x * offset,
      y: a.y + ahead.y * skipped + aside.y * offset,
    };
  }

  /** Returns the point at a share of the way, moved `forward` and `right` from there. */
  at(share: number, forward = 0, right = 0): Point {
    const { start, ahead, aside } = this;
    const along = share * this.length + forward;
    return { x: start.x + ahead.x * along + aside.x * right, y: start.y + ahead.y * along + aside.y * right };
  }

  /** Returns the share of the way at which it passes `x`. */
  shareAt(x: number): number {
    return (x - this.start.x) / (this.ahead.x * this.length);
  }

  /** Returns the outline of an arrowhead whose tip is at a share of the way. */
  head(share: number, size: number): string {
    const corners = [this.at(share), this.at(share, -size, size / 2.2), this.at(share, -size, -size / 2.2)];
    return `${pathOf(corners)}Z`;
  }
}

const pathOf = (points: readonly Point[]): string =>
  `M${points.map(({ x, y }) => `${x.toFixed(1)} ${y.toFixed(1)}`).join('L')}`;

const crossAt = ({ x, y }: Point, size: number): string =>
  `M${(x - size).toFixed(1)} ${(y - size).toFixed(1)}l${2 * size} ${2 * size}m0 ${-2 * size}l${-2 * size} ${2 * size}`;

/** Returns how far a machine or a client extends from its centre in a direction. */
function extentOf(frame: RingFrame, lane: LaneId, { x, y }: Point): number {
  const { radius, chipHeight, cardHeight } = frame;
  const cardWidth = frame.cardWidths.get(lane);
  const toBox = (halfWidth: number, depth: number): number =>
    Math.min(halfWidth / Math.abs(x), depth / Math.abs(y));
  if (cardWidth !== undefined) return toBox(cardWidth / 2, cardHeight / 2) + 3;
  const belowChips = y > 0 && chipHeight > 0 ? toBox(radius, radius + chipHeight) : 0;
  return Math.max(radius + (frame.machines.length > detailedMax ? 1 : rim), belowChips);
}

const sideOf = ({ network, connections }: RingFrame, lane: LaneId): number => {
  const own = network.sides.findIndex(({ clients }) => clients.includes(lane));
  const machine = connections.get(lane) ?? lane;
  return own >= 0 ? own : network.sides.findIndex(({ machines }) => machines.includes(machine));
};

/** Returns the x of the first wall on the way between two endpoints, or null if there is none. */
function wallBetween(frame: RingFrame, from: number, to: number): number | null {
  const [start, end] = [sideOf(frame, from), sideOf(frame, to)];
  if (start < 0 || end < 0 || start === end) return null;
  const at = start < end ? start : start - 1;
  const [left, right] = [frame.columns[at], frame.columns[at + 1]];
  return left === undefined || right === undefined ? null : (left.x + left.width + right.x) / 2;
}

/** Draws each side's ground and the walls between them. `opacity` rises as the machines reach their sides. */
export function drawWalls({ canvas, columns }: RingFrame, opacity: number): void {
  if (columns.length < 2) return;
  const { palette } = canvas;
  columns.forEach((column, at) => {
    canvas.add('sides', { ...column, rx: 16, fill: tint(palette, palette.faint), opacity: 0.7 * opacity });
    const next = columns[at + 1];
    if (next === undefined) return;
    const x = (column.x + column.width + next.x) / 2;
    const d = pathOf([column.y + 8, column.y + column.height - 8].map((y) => ({ x, y })));
    canvas.add('walls', { d, stroke: palette.faultText, 'stroke-width': 5, opacity });
    canvas.reserve(boxAround({ x, y: column.y + column.height / 2 }, 5, column.height));
  });
}

/** Draws the links within each side, the clients' connections and the watch streams. */
export function drawLinks(frame: RingFrame): void {
  const { machines } = frame;
  if (machines.length > detailedMax) return;
  const explained = new Set<Blockage>();
  machines.forEach(({ lane: { id: one } }, at) => {
    for (const { lane } of machines.slice(at + 1))
      if (sideOf(frame, one) === sideOf(frame, lane.id)) drawLink(frame, one, lane.id, explained);
  });
  if (frame.focus.subjects.includes('watches')) drawStreams(frame);
  if (frame.focus.subjects.includes('suspicions')) drawSuspicions(frame);
  for (const [client, machine] of frame.connections)
    frame.canvas.dimming(frame.dimmed.has(client), () => drawConnection(frame, client, machine));
}

/** Draws one link. Each kind of blockage gets a label only once, and is then added to `explained`. */
function drawLink(frame: RingFrame, one: number, two: number, explained: Set<Blockage>): void {
  const { canvas, model, atNs, places, network, plain } = frame;
  const { palette } = canvas;
  const [a, b] = [places.get(one), places.get(two)] as [Point, Point];
  const ends = { 'data-link': `${one} ${two}`, x1: a.x, y1: a.y, x2: b.x, y2: b.y };
  const delayNs = delayOf(model, one, two, atNs);
  canvas.add('links', {
    ...ends,
    stroke: tint(palette, palette.faint, 0.4),
    'stroke-width': delayNs > 0 ? 7 : 1.5,
  });
  // The visible line is too thin to click or tap.
  if (plain === null)
    canvas.add('grips', { ...ends, stroke: alpha(palette.background, 0), 'stroke-width': 26 });
  const label = (text: string, route: Route, stroke: string, ink: string): void =>
    canvas.float(
      { text, fill: palette.background, stroke, ink },
      [route.at(0.5), route.at(0.35)],
      route.aside,
    );
  if (delayNs > 0)
    label(formatShortDuration(delayNs), new Route(frame, one, two), palette.faint, palette.muted);
  for (const [from, to] of [
    [one, two],
    [two, one],
  ] as const) {
    const blockage = network.blockage(from, to);
    if (blockage === undefined) continue;
    // A bar across the half of the link that this direction uses.
    const route = new Route(frame, from, to);
    const d = pathOf([route.at(blockedShare, 2, -3), route.at(blockedShare, 2, 15)]);
    canvas.add('walls', { d, stroke: palette.faultText, 'stroke-width': 4 });
    if (explained.has(blockage)) continue;
    explained.add(blockage);
    const text = { dropped: t`blocked`, held: t`held back`, filtered: t`partly blocked` }[blockage];
    label(text, new Route(frame, from, to, 10), palette.faultText, palette.faultText);
  }
}

/** The point at which a blocked link stops its messages, as a share of the link's length. */
const blockedShare = 0.5;

/** Returns the minimum delay injected on a link, or 0. */
function delayOf({ info }: RunModel, from: number, to: number, atNs: number): number {
  const last = info.faultSchedule.findLast(
    (each) => each.kind === 'link' && each.atNs <= atNs && each.from.includes(from) && each.to.includes(to),
  );
  return last?.kind === 'link' ? (last.settings.delayMinNs ?? 0) : 0;
}

/** Draws a dotted line from a client to its machine, or to the wall between them. */
function drawConnection(frame: RingFrame, client: number, target: number): void {
  const { canvas, model, atNs } = frame;
  if (latestOperation(model, client, atNs) === undefined) return;
  const [route, wallX] = [new Route(frame, client, target), wallBetween(frame, client, target)];
  const d = pathOf([route.at(0), route.at(wallX === null ? 1 : clamp(route.shareAt(wallX)))]);
  const dots = { 'stroke-width': 3, 'stroke-dasharray': '0.1 7' };
  canvas.add('trails', { d, stroke: canvas.palette.muted, ...dots, 'data-client': client });
}

function drawStreams(frame: RingFrame): void {
  const { canvas, model } = frame;
  const { palette } = canvas;
  const { watch: color } = colorsOf(palette);
  const served = frame.machines.flatMap(({ view, state }) => (state === 'down' ? [] : (view.watches ?? [])));
  for (const { lane, view, state } of frame.machines) {
    for (const { client, revision } of view.watches ?? []) {
      const to = model.clients[client - 1]?.id ?? -1;
      if (!frame.places.has(to) || wallBetween(frame, lane.id, to) !== null) continue;
      const route = new Route(frame, lane.id, to);
      const d = pathOf([route.at(0, 2), route.at(1, -10)]);
      if (state === 'down') {
        // The stream is broken. It stays in the picture until the client has another.
        if (!served.some((each) => each.client === client))
          canvas.add('trails', {
            d,
            stroke: palette.faultText,
            'stroke-width': 3,
            'stroke-dasharray': '4 8',
          });
        continue;
      }
      canvas.add('trails', { d, stroke: tint(palette, color, 0.7), 'stroke-width': 5 });
      canvas.add('messages', { d: route.head(1, canvas.isSmall ? 14 : 20), fill: color });
      const text = revision === undefined ? t`watch` : t`revision ${revision}`;
      const points = [0.5, 0.7, 0.3, 0.9, 0.1].map((share) => route.at(share));
      canvas.float({ text, fill: tint(palette, color), stroke: color }, points, route.aside);
    }
  }
}

function drawSuspicions(frame: RingFrame): void {
  const { canvas } = frame;
  for (const { lane, view, isAway } of frame.machines) {
    for (const { member, state } of isAway ? [] : (view.suspicions ?? [])) {
      if (!frame.places.has(member) || member === lane.id || wallBetween(frame, lane.id, member) !== null)
        continue;
      const route = new Route(frame, lane.id, member);
      const stroke = state === 'dead' ? canvas.palette.faultText : colorsOf(canvas.palette).vote;
      const d = pathOf([route.at(0), route.at(1)]);
      canvas.add('trails', { d, stroke, 'stroke-width': 3, 'stroke-dasharray': '7 7' });
    }
  }
}

// --- Messages

const clamp = (share: number): number => Math.max(0, Math.min(1, share));
const messagesMax = 300;
/** With more messages than this in flight, labels and trails would only add noise. */
const labelledMax = 14;

export function drawMessages(frame: RingFrame): void {
  const { canvas, model, atNs, plain, places } = frame;
  const { messages } = model;
  const recent = messagesTouching(
    messages,
    atNs - (frame.isFixed ? 0 : messages.typicalFlightNs),
    atNs + 1,
    messagesMax,
  ).filter(
    (row) =>
      isShown(messages.groups[row], plain) &&
      places.has(messages.from[row] as number) &&
      places.has(messages.to[row] as number),
  );
  const fates = new Map(recent.map((row) => [row, fateOf(frame, row)]));
  const rows = recent.filter(
    (row) =>
      messages.outcomes[row] === Outcome.inFlight ||
      atNs < visibleEndNs(messages, row) ||
      fates.get(row) !== '',
  );
  const isCalm = rows.filter((row) => messages.groups[row] !== Group.heartbeat).length <= labelledMax;
  const labelled = new Set<string>();
  // A link has room for one label. Snapshots and reads are rare, so they come first.
  const rank = (row: number): number =>
    messages.groups[row] === Group.snapshot || messages.groups[row] === Group.read ? 0 : 1;
  rows.sort((a, b) => rank(a) - rank(b));
  // All heads are drawn first, so that no label covers one.
  const labels = rows.flatMap((row) => {
    const [from, to] = [messages.from[row], messages.to[row]] as [number, number];
    const isDimmed = frame.dimmed.has(from) || frame.dimmed.has(to);
    const fate = fates.get(row) ?? '';
    // The reason is given once, because a broadcast's messages usually share it.
    const text = !isCalm || labelled.has(fate) ? '' : fate || labelOf(frame, row);
    if (fate !== '') labelled.add(fate);
    const head = canvas.dimming(isDimmed, () =>
      drawMessage(frame, row, text + fate !== '', isCalm, fate !== ''),
    );
    if (text === '' || labelled.has(`${from} ${to}`)) return [];
    labelled.add(`${from} ${to}`);
    return [{ text, isDimmed, ...head }];
  });
  const { background: fill } = canvas.palette;
  for (const { text, isDimmed, centre, aside, radius, color: stroke } of labels)
    canvas.dimming(isDimmed, () => canvas.float({ text, fill, stroke }, [centre], aside, radius + 2));
}

/** Says what has become of a message that was dropped, ignored or rejected by now. Otherwise returns ''. */
function fateOf({ model: { messages, trace, facts }, atNs, isFixed, plain }: RingFrame, row: number): string {
  const [end, endNs] = [messages.endEvents[row], messages.endNs[row]] as [number, number];
  if (isFixed || plain !== null || end < 0 || atNs < endNs) return '';
  if (messages.outcomes[row] === Outcome.delivered) {
    const refusal = facts.refusalAt(end);
    return refusal === null ? '' : refusal.isIgnored ? t`ignored` : t`rejected`;
  }
  // One that is dropped as it is sent first flies to the wall. A partition drops heartbeats all the time.
  const isAtOnce = endNs === messages.sentNs[row];
  if (isAtOnce && atNs < endNs + 0.75 * flightNsOf(messages, row)) return '';
  if (messages.groups[row] === Group.heartbeat && trace.arg(end, dropReason) !== dropReasons.indexOf('loss'))
    return '';
  return describeDrop(trace, end);
}

const dropReason = argument('drop', 'reason');

/** The head of a message, as its label needs to know it. */
interface Head {
  readonly centre: Point;
  readonly radius: number;
  readonly aside: Point;
  readonly color: string;
}

function drawMessage(
  frame: RingFrame,
  row: number,
  hasLabel: boolean,
  isCalm: boolean,
  hasFailed: boolean,
): Head {
  const { canvas, model, atNs, plain, network } = frame;
  const { messages } = model;
  const { palette } = canvas;
  const [from, to, sentNs] = [messages.from[row], messages.to[row], messages.sentNs[row]] as [
    number,
    number,
    number,
  ];
  const isOfClient = frame.cardWidths.has(from) || frame.cardWidths.has(to);
  const route = new Route(frame, from, to, isOfClient ? 0 : frame.radius > 16 ? frame.radius / 5 : 2);
  const isDropped = messages.outcomes[row] === Outcome.dropped;
  const [blockage, wallX] = [network.blockage(from, to), wallBetween(frame, from, to)];
  const flightNs = blockage === 'held' ? messages.typicalFlightNs : flightNsOf(messages, row);
  const isStopped = blockage === 'held' || (isDropped && blockage !== undefined);
  const reach =
    wallX !== null && blockage !== undefined ? clamp(route.shareAt(wallX)) : isStopped ? blockedShare : 1;
  // A message that was dropped on its way stays where it was then.
  const endNs = messages.endNs[row] as number;
  const progress = clamp(((hasFailed && endNs > sentNs ? endNs : atNs) - sentNs) / Math.max(1, flightNs));
  const { group, response } = typeOf(messages.types[row] as number, messages.ownTypes);
  const isMinor = !hasLabel && (group === Group.heartbeat || (plain !== null && group === Group.append));
  const color = groupColor(palette, isMinor ? Group.heartbeat : (messages.groups[row] as number));
  const size = Math.min(frame.radius * 0.7, (canvas.isSmall ? 16 : 24) * (isMinor || !isCalm ? 0.65 : 1));
  // Playback can stop at a send. A head then stands clear of its sender, and of the rest of a broadcast.
  const first = Math.min(reach, Math.max(size / route.length, isMinor ? 0 : 0.3 * reach));
  const share = first + (reach - first) * progress;
  const [centre, radius] = [route.at(share, -0.6 * size), size / 2];
  if (isCalm && !isMinor) {
    const d = pathOf([route.at(0), centre]);
    canvas.add('trails', { d, stroke: color, 'stroke-width': canvas.isSmall ? 2.5 : 4, opacity: 0.45 });
    canvas.reserveDisc(centre, radius);
  }
  canvas.add(
    'messages',
    hasFailed || (isDropped && progress > 0.75)
      ? {
          d: crossAt(centre, 0.4 * size),
          'data-failed': row,
          stroke: palette.faultText,
          'stroke-width': size / 6,
        }
      : {
          d: route.head(share, size),
          'data-message': row,
          fill: response ? palette.background : color,
          stroke: color,
          'stroke-width': size > 16 ? 2.5 : 1.8,
        },
  );
  return { centre, radius, aside: route.aside, color: hasFailed ? palette.faultText : color };
}

const [sendTerm, sendIndex, sendEntries, sendCommit, sendReject] = [
  'term',
  'index',
  'entries',
  'commit',
  'reject',
].map((name) => argument('send', name)) as [number, number, number, number, number];
const requestOperation = argument('requestSend', 'operation');

/** Returns what a message carries, or '' if that is of no interest. */
function labelOf({ model, plain, machines, focus, goal }: RingFrame, row: number): string {
  const { trace, messages } = model;
  const [send, type] = [messages.sendEvents[row], messages.types[row]] as [number, number];
  if (trace.kinds[send] !== Kind.send) {
    const operation = model.operations.byId(trace.arg(send, requestOperation));
    if (operation === undefined || plain === 'glance') return '';
    // A card that sums up a client's work stands for its requests, except for those on its lease.
    if (goal?.cards?.has(operation.lane) === true && !operation.method.startsWith('lease')) return '';
    if (trace.kinds[send] === Kind.requestSend) return shortCall(operation, plain);
    // The response to an attempt that the client gave up on, or retried, is not the operation's result.
    return messages.endNs[row] === operation.endNs ? shortResponse(operation, plain) : '';
  }
  const { name, label, group } = typeOf(type, messages.ownTypes);
  if (isOwn(type)) {
    // A protocol that is built on Raft may use Raft's names for its messages.
    const raftType = (messageTypeNames as readonly string[]).indexOf(name);
    if (raftType >= 0) return translated(typeOf(raftType).label);
    return /^[a-z]+(?:[A-Z][a-z]+)+$/.test(name) ? plainName(name) : label;
  }
  const count = name === 'MsgApp' ? trace.arg(send, sendEntries) : 0;
  // A table of terms has no commands that a label could refer to.
  if (count > 0 && focus.subjects.includes('terms'))
    return describeEntries(trace.arg(send, sendIndex) + 1, trace.arg(send, sendIndex) + count);
  const entries = name === 'MsgApp' ? entriesOf(model, row, plain !== null) : '';
  if (entries !== '' || plain === 'glance') return entries;
  if (group === Group.vote) return messageChip(trace, messages, row, { hasTerm: false });
  const [term, receiver] = [
    trace.arg(send, sendTerm),
    machines.find(({ lane }) => lane.id === messages.to[row]),
  ];
  if (receiver !== undefined && receiver.term > 0 && term > 0 && term !== receiver.term)
    return t`term ${term}`;
  if (plain !== null) return '';
  if (group === Group.heartbeat)
    return focus.subjects.includes('reads') && name === 'MsgHeartbeat' ? t`heartbeat` : '';
  switch (name) {
    case 'MsgApp':
      return count > 0 ? t`append` : t`commit ${trace.arg(send, sendCommit)}`;
    case 'MsgAppResp':
      return trace.arg(send, sendReject) === 1 ? t`rejected` : t`ack ${trace.arg(send, sendIndex)}`;
    case 'MsgReadIndex':
      return t`read index?`;
    case 'MsgReadIndexResp':
      return t`index ${trace.arg(send, sendIndex)}`;
    default:
      return translated(label);
  }
}

/** Describes the entries of an append by the last one's command, which is in the sender's log. */
function entriesOf({ trace, messages, views }: RunModel, row: number, hidesInternal: boolean): string {
  const send = messages.sendEvents[row] as number;
  const [after, count] = [trace.arg(send, sendIndex), trace.arg(send, sendEntries)];
  const log = views?.at(messages.from[row] as number, messages.sentNs[row] as number)?.view.log;
  const isCarried = ({ index, isInternal }: LogEntryView): boolean =>
    index > after && index <= after + count && !(hidesInternal && isInternal === true);
  const carried = log?.entries.filter(isCarried) ?? [];
  const [last, more] = [carried.at(-1), (hidesInternal ? carried.length : count) - 1];
  if (last === undefined) return '';
  return more === 0 ? translated(last.command) : `${translated(last.command)} +${more}`;
}
