/**
 * Builds the legs of messages. A leg is one request, response or datagram on its way: its payload, its
 * arrival, and the obstacle that lost or delayed it. An event is an index into the trace, and the `order` of
 * a write or a read is its position among those indexes, so the two can be compared: 7.5 is after event 7.
 */
import type { LaneId } from '../base/lane.ts';
import { msg, type StructuredMessage } from '../base/message.ts';
import type { ByteStream, Moment } from '../run/world/recorder.ts';
import type { Payload } from '../trace/explanation.ts';
import { argument, dropReasons, Kind } from '../trace/kinds.ts';
import { eventsOfKind } from '../trace/trace.ts';
import { abridge, type Capture, causeOfEvent, isSlow, type Leg, momentOf, slowNs } from './action.ts';

export const bodyLengthMax = 2048;
export const requestSummaryMax = 72;
export const responseSummaryMax = 48;
const headersMax = 50;

/** Cuts a message's content down to the size that an explanation stores. Empty parts are left out. */
export function boundedPayload({ title, headers = [], body = '' }: Payload): Payload {
  const kept = headers
    .slice(0, headersMax)
    .map(([name, value]) => [name, value.slice(0, bodyLengthMax)] as const);
  return {
    title: abridge(title, bodyLengthMax),
    ...(kept.length > 0 && { headers: kept }),
    ...(body !== '' && { body: body.slice(0, bodyLengthMax) }),
    ...(body.length > bodyLengthMax && { isTruncated: true }),
  };
}

const linkKey = (sender: LaneId, receiver: LaneId): string => `${sender} ${receiver}`;

/** Finds out whether the messages of a run arrived, and what stood in their way. */
export class Deliveries {
  private readonly capture: Capture;
  private readonly dropsByLink: Map<string, number[]>;
  /** The events that start, pause, resume or end a process, by lane. */
  private readonly processEvents: Map<LaneId, number[]>;

  /** Indexes the run's dropped packets, and the events that change whether a process is running. */
  constructor(capture: Capture) {
    const { trace } = capture;
    this.capture = capture;
    const senderOf = (drop: number): LaneId => trace.arg(drop, argument('drop', 'from'));
    const receiverOf = (drop: number): LaneId => trace.lanes[drop] as number;
    this.dropsByLink = Map.groupBy(eventsOfKind(trace, 'drop'), (drop) =>
      linkKey(senderOf(drop), receiverOf(drop)),
    );
    const kinds = ['boot', 'pause', 'resume', 'crash', 'failed', 'stopped'] as const;
    const events = kinds.flatMap((kind) => eventsOfKind(trace, kind)).sort((a, b) => a - b);
    this.processEvents = Map.groupBy(events, (event) => trace.lanes[event] as number);
  }

  /** Returns the leg of a packet, given its `send` event and the events that deliver or drop its copies. */
  packetLeg(send: number, to: LaneId, ends: readonly number[]): Omit<Leg, 'summary'> {
    const { trace } = this.capture;
    const sent = momentOf(trace, send);
    // `requestDrop` is the drop of a client operation's request or response.
    const drops = ends.filter(
      (end) => trace.kinds[end] === Kind.drop || trace.kinds[end] === Kind.requestDrop,
    );
    const deliveries = ends.filter((end) => !drops.includes(end)).sort((a, b) => a - b);
    const [arrival] = deliveries.map((event) => momentOf(trace, event));
    // A drop matters only if no copy arrived.
    if (arrival === undefined && drops[0] !== undefined)
      return { ...sent, deliveries, obstacle: this.describeDrop(drops[0]) };
    // The packet arrived, or is missing without a drop. Only the receiver can have held it up.
    return { ...sent, arrival, deliveries, obstacle: this.obstacleAtReceiver(to, sent, arrival) };
  }

  /**
   * Finds what held up a write to a TCP connection: the drop of one of its segments, or else the receiver's
   * state. `arrival` is undefined if the write never arrived. `oldestUnreadWrite` is the first earlier write
   * that the receiver had yet to read, if any. TCP delivers in order, so its drop holds up this write too.
   */
  obstacleOnStream(
    { from, to }: ByteStream,
    sent: Moment,
    arrival?: Moment,
    oldestUnreadWrite?: Moment,
  ): Leg['obstacle'] {
    if (!isSlow(sent, arrival)) return undefined;
    const drops = this.dropsByLink.get(linkKey(from.machine, to.machine)) ?? [];
    const writes = oldestUnreadWrite === undefined ? [sent] : [sent, oldestUnreadWrite];
    const drop = drops.find((event) => writes.some((write) => this.isDropOf(event, write)));
    const arrivalOrder = arrival?.order ?? Infinity;
    const wasDroppedBeforeArrival = drop !== undefined && drop < arrivalOrder;
    if (wasDroppedBeforeArrival) return this.describeDrop(drop);
    return this.obstacleAtReceiver(to.machine, sent, arrival);
  }

  /**
   * Whether a dropped segment belongs to a write. The trace does not link the two, so it counts if it was
   * sent after the write, while the sender was still handling the same event (their `cause`).
   */
  private isDropOf(drop: number, write: Moment): boolean {
    const { causes } = this.capture.trace;
    const send = causes[drop] as number;
    return send > write.order && causeOfEvent(this.capture, send) === write.cause;
  }

  /** Names the reason of a `drop` or `requestDrop` event. */
  private describeDrop(drop: number): StructuredMessage {
    const { trace, world } = this.capture;
    const reason = dropReasons[trace.arg(drop, argument('drop', 'reason'))];
    if (reason === 'partition') return msg('explain/by-partition', 'a partition');
    if (reason === 'targetDown' || reason === 'restarted') {
      const lane = trace.lanes[drop] as number;
      const machine = world.nameOf(lane);
      // A process's first event is its boot, so any event before the drop shows that it had started.
      const hasStarted = this.processEvents.get(lane)?.some((event) => event < drop);
      if (hasStarted) return msg('explain/by-down', '{machine} was down', { machine });
      return msg('explain/by-unstarted', '{machine} had not started yet', { machine });
    }
    if (reason === 'senderDown') return msg('explain/by-sender-down', 'its sender lost power');
    if (reason === 'stall') return msg('explain/by-stalled-connection', 'the connection is stalled');
    if (reason === 'forgotten') return msg('explain/by-forgotten', 'a NAT has forgotten the connection');
    if (reason === 'closed') return msg('explain/by-proxy', 'a proxy has closed the connection');
    if (reason === 'blackhole') return msg('explain/by-blackhole', 'the connection is blackholed');
    return reason === 'reset' ? msg('explain/by-reset', 'a reset') : msg('explain/by-loss', 'packet loss');
  }

  /**
   * Finds whether the receiver of a late or lost message was paused or down when the message was due. Its
   * last start, pause, resumption or end before that time gives its state.
   */
  private obstacleAtReceiver(receiver: LaneId, sent: Moment, arrival?: Moment): Leg['obstacle'] {
    const isLateOrLost = isSlow(sent, arrival);
    if (!isLateOrLost) return undefined;
    const { trace, world } = this.capture;
    // A message that nothing holds up arrives within `slowNs`.
    const dueNs = sent.atNs + slowNs;
    const last = this.processEvents
      .get(receiver)
      ?.findLast((event) => (trace.timesNs[event] as number) < dueNs);
    const kind = last === undefined ? undefined : trace.kinds[last];
    const machine = world.nameOf(receiver);
    if (kind === Kind.pause) return msg('explain/by-pause', '{machine} was paused', { machine });
    const isDown = kind === Kind.crash || kind === Kind.failed || kind === Kind.stopped;
    // Being down loses a message, so it cannot explain one that was only late.
    return isDown && !arrival ? msg('explain/by-down', '{machine} was down', { machine }) : undefined;
  }
}
