/**
 * Carries raft messages, snapshots and client calls over the virtual network, and traces each send and
 * delivery.
 *
 * - A raft message can be duplicated, delayed or lost.
 * - A snapshot has its own connection, and its sender learns whether it arrived.
 * - A client call travels over TCP, so it arrives at most once.
 * - A renewal on a lease stream has no timeout, so a lost one, or its response, is retransmitted.
 * - A corrupted frame is never delivered. The receiver detects the bad checksum and resets the connection,
 *   which loses everything else in flight on it.
 */
import type { ClientRequest, ClientResponse } from '../../../../../core/api/rpcs.ts';
import { assert } from '../../../../../core/base/assert.ts';
import { type ByteString, fromText } from '../../../../../core/base/bytes.ts';
import { crc32c } from '../../../../../core/base/crc32c.ts';
import type { RequestId } from '../../../../../core/base/ids.ts';
import { ProtobufError } from '../../../../../core/base/protobuf.ts';
import type { Connection, ConnectionEvents } from '../../../../../core/client/balancer.ts';
import type { Route } from '../../../../../core/client/calls.ts';
import { nsPerMs } from '../../../../../core/limits.ts';
import {
  type Message,
  messageCommit,
  messageEntries,
  messageIndex,
  messageLogTerm,
  messageReject,
  messageRejectHint,
  MessageType,
} from '../../../../../core/raft/message.ts';
import { decodeMessage, encodeMessage } from '../../../../../core/raft/wire.ts';
import type { Forgery } from '../../faults/context.ts';
import { dropReasons, Kind } from '../../../../trace/kinds.ts';
import { type DropReason, otherTraffic, rememberedMessages } from '../../../../world/network.ts';
import { retransmitNs, snapshotTimeoutNs, streamTimeoutNs } from '../../state/limits.ts';
import { PeerCallTransport } from './peer_calls.ts';
import { frameBytes, isReachable, memberAt, WatchTransport } from './streams.ts';
import { Ev, type ClusterState } from '../../state/cluster_state.ts';

const { send: kindSend, deliver: kindDeliver, drop: kindDrop, duplicate: kindDuplicate } = Kind;

/**
 * A Raft message in flight: the object itself, or its encoded bytes if the run encodes messages (wire mode).
 * It is never mutated after the send.
 */
type InFlight = Message | Uint8Array;

/** A client's request in flight. `operation` is its id in the history. */
export interface RequestEnvelope extends Partial<Pick<Route, 'isDirect' | 'requiresLeader'>> {
  readonly client: number;
  readonly call: RequestId;
  readonly operation: number;
  readonly request: ClientRequest;
  readonly token: ByteString | undefined;
  /** The lease stream that carries the request, if any. */
  readonly stream?: number | undefined;
  /**
   * Set if the request came through the member's gateway. The response is then passed to this callback
   * instead of being sent over the network.
   */
  readonly respond?: (response: ClientResponse) => void;
}

/** A response in flight. `response` is null if the member's machine refused the connection. */
export interface ResponseEnvelope {
  readonly call: RequestId;
  readonly operation: number;
  readonly response: ClientResponse | null;
}

/** A snapshot in flight. */
export interface SnapshotEnvelope {
  readonly message: InFlight;
  readonly database: Uint8Array;
  /**
   * Identifies the sender's process, so that the delivery report is dropped if the sender has restarted
   * since.
   */
  readonly incarnation: number;
}

/** Anything in flight between two endpoints. `kind` is the scheduler event of its arrival. */
interface InFlightItem {
  readonly kind: number;
  readonly to: number;
  readonly sendEvent: number;
  readonly from: number;
  readonly payload: unknown;
}

/**
 * A message that a `hold` fault is keeping on its link, with the data needed to deliver it when the link is
 * healed.
 */
interface HeldItem extends InFlightItem {
  /**
   * The Raft message type, or `otherTraffic` for a client's request or response. Link faults can be limited
   * to certain classes.
   */
  readonly trafficClass: number;
}

/** A renewal on a lease stream, until its response arrives. */
interface StreamedCall {
  readonly stream: number;
  /** The request or the response, whichever was sent last. */
  last: InFlightItem | null;
  /** The wait before the next retransmission. */
  backoffNs: number;
}

const reasonCode = Object.fromEntries(dropReasons.map((name, code) => [name, code])) as Readonly<
  Record<DropReason, number>
>;

/** The auth token of the simulator's own requests. It has root's permissions. */
export const simulatorToken = fromText('world.0');

export class Transport {
  private readonly clusterState: ClusterState;

  /** The trace's length at the last restore. Earlier Raft messages were for the old cluster. */
  restoreEvent = 0;
  readonly rootToken = simulatorToken;
  readonly peers: PeerCallTransport;
  readonly watches: WatchTransport;
  readonly corruption: Corruption;
  private readonly delivered: DeliveredMessages;
  /** By operation. */
  private readonly streamedCalls = new Map<number, StreamedCall>();

  constructor(clusterState: ClusterState) {
    this.clusterState = clusterState;
    this.corruption = new Corruption(clusterState, this);
    this.delivered = new DeliveredMessages(clusterState.machines);
    this.peers = new PeerCallTransport(clusterState);
    this.watches = new WatchTransport(clusterState);
  }

  /**
   * Sends a Raft message. Raft tolerates duplicates, so a faulty link may duplicate it. A forwarded proposal
   * (MsgProp) is never duplicated: etcd would apply it twice, and relies on TCP to prevent that.
   *
   * Returns the `send` event, or -1 if a client has added the recipient at an address that has no machine.
   */
  sendMessage(from: number, cause: number, message: Message): number {
    if (message.to > this.clusterState.machines) return -1;
    const sendEvent = this.recordSend(from, cause, message, 0);
    this.transmit(from, sendEvent, message);
    return sendEvent;
  }

  private transmit(from: number, sendEvent: number, message: Message): void {
    const { clusterState } = this;
    const { to, type } = message;
    const narrow = clusterState.network.isBandwidthLimited(from, to);
    const bytes = narrow ? encodeMessage(message).length : 0;
    const passage = clusterState.network.send(from, to, clusterState.scheduler.nowNs, type, bytes);
    if (passage.fate === 'drop') {
      this.drop(to, sendEvent, from, type, passage.reason);
      return;
    }
    const payload: InFlight = clusterState.wireMode ? encodeMessage(message) : message;
    if (passage.fate === 'hold') {
      const held: HeldItem = { kind: Ev.message, trafficClass: type, to, sendEvent, from, payload };
      this.hold(held);
      return;
    }
    if (passage.corrupt) {
      this.sendDamaged(passage.deliverNs, { kind: Ev.message, to, sendEvent, from, payload });
      return;
    }
    clusterState.scheduler.schedule(passage.deliverNs, Ev.message, message.to, sendEvent, from, payload);
    if (passage.duplicateNs >= 0 && message.type !== MessageType.prop) {
      clusterState.scheduler.schedule(
        passage.duplicateNs,
        Ev.messageCopy,
        message.to,
        sendEvent,
        from,
        payload,
      );
    }
  }

  private sendDamaged(atNs: number, { kind, to, sendEvent, from, payload }: InFlightItem): void {
    const frame = this.corruption.damage(from, to, kind, payload);
    this.clusterState.scheduler.schedule(atNs, Ev.corrupted, to, sendEvent, from, frame);
  }

  /** Traces the send and returns its trace event. */
  private recordSend(from: number, cause: number, message: Message, otherBytes: number): number {
    const { trace } = this.clusterState;
    const sendEvent = trace.begin(kindSend, from, cause);
    const entries = messageEntries(message);
    let bytes = otherBytes;
    for (let i = 0; i < entries.length; i++) bytes += entries[i]?.data.length ?? 0;
    trace.argument(message.to);
    trace.argument(message.type);
    trace.argument(message.term);
    trace.argument(messageLogTerm(message));
    trace.argument(messageIndex(message));
    trace.argument(messageCommit(message));
    trace.argument(entries.length);
    trace.argument(messageReject(message) ? 1 : 0);
    trace.argument(messageRejectHint(message));
    trace.argument(bytes);
    this.clusterState.facts.sentMessages++;
    return sendEvent;
  }

  /** Sends a snapshot. It arrives whole or not at all, and is never duplicated. */
  sendSnapshot(
    from: number,
    cause: number,
    incarnation: number,
    message: Message,
    database: Uint8Array,
  ): void {
    const { clusterState } = this;
    const sendEvent = this.recordSend(from, cause, message, database.length);
    const envelope: SnapshotEnvelope = {
      message: clusterState.wireMode ? encodeMessage(message) : message,
      database,
      incarnation,
    };
    if (clusterState.databaseSize === undefined)
      return this.transmitSnapshot(from, sendEvent, message, envelope);
    clusterState.databaseSize.transfer(from, message.to, (broken) => {
      if (broken === null) return this.transmitSnapshot(from, sendEvent, message, envelope);
      this.drop(message.to, sendEvent, from, message.type, broken);
      this.reportSnapshot(from, message.to, incarnation, false);
    });
  }

  private transmitSnapshot(
    from: number,
    sendEvent: number,
    message: Message,
    envelope: SnapshotEnvelope,
  ): void {
    const { clusterState } = this;
    const { database, incarnation } = envelope;
    const { to, type } = message;
    const bytes = clusterState.network.isBandwidthLimited(from, to)
      ? encodeMessage(message).length + database.length
      : 0;
    const passage = clusterState.network.send(from, to, clusterState.scheduler.nowNs, type, bytes);
    if (passage.corrupt && passage.fate === 'deliver') {
      this.sendDamaged(passage.deliverNs, { kind: Ev.snapshot, to, sendEvent, from, payload: envelope });
    } else if (passage.fate === 'deliver') {
      clusterState.scheduler.schedule(passage.deliverNs, Ev.snapshot, to, sendEvent, from, envelope);
    } else if (passage.fate === 'hold') {
      const held: HeldItem = {
        kind: Ev.snapshot,
        trafficClass: type,
        to,
        sendEvent,
        from,
        payload: envelope,
      };
      this.hold(held);
    } else {
      this.drop(to, sendEvent, from, type, passage.reason);
      this.reportSnapshot(from, to, incarnation, false);
    }
  }

  /**
   * Delivers a snapshot. Returns its message, or null if it is dropped. The sender is notified either way.
   */
  arriveSnapshot(
    to: number,
    sendEvent: number,
    from: number,
    { message, incarnation }: SnapshotEnvelope,
    up: boolean,
  ): Message | null {
    const arrived = this.arrive(to, sendEvent, from, message, false, up);
    this.reportSnapshot(from, to, incarnation, arrived !== null);
    return arrived;
  }

  private reportSnapshot(sender: number, receiver: number, incarnation: number, arrived: boolean): void {
    const { clusterState } = this;
    const back = clusterState.network.send(receiver, sender, clusterState.scheduler.nowNs);
    // Without an acknowledgement, the sender times out.
    const acknowledged = arrived && back.fate === 'deliver';
    const atNs =
      acknowledged && back.fate === 'deliver'
        ? back.deliverNs
        : clusterState.scheduler.nowNs + snapshotTimeoutNs;
    clusterState.scheduler.schedule(atNs, Ev.snapshotSent, sender, receiver, incarnation, acknowledged);
  }

  /**
   * Delivers a message to a member's machine and sets `arrivalEvent`. Returns the message, or null if it is
   * dropped.
   */
  arrive(
    to: number,
    sendEvent: number,
    from: number,
    payload: unknown,
    copy: boolean,
    up: boolean,
  ): Message | null {
    const message = messageOf(payload);
    if (!this.clusterState.network.isOpen(from, to, message.type)) {
      this.drop(to, sendEvent, from, message.type, 'partition');
      return null;
    }
    if (!up || sendEvent < this.restoreEvent) {
      this.drop(to, sendEvent, from, message.type, 'targetDown');
      return null;
    }
    this.arrivalEvent = this.clusterState.trace.add(
      copy ? kindDuplicate : kindDeliver,
      to,
      sendEvent,
      from,
      message.type,
    );
    this.clusterState.facts.deliveredMessages++;
    this.delivered.record(from, to, message.type, sendEvent, payload);
    return message;
  }

  /** The trace event of the last delivery, which is the cause of the receiver's next events. */
  arrivalEvent = -1;

  private drop(to: number, sendEvent: number, from: number, type: number, reason: DropReason): void {
    this.clusterState.trace.add(kindDrop, to, sendEvent, from, type, reasonCode[reason]);
    this.clusterState.facts.lostMessages++;
    this.clusterState.facts.dropped(reason);
  }

  /** Opens a client's connection. A handshake or a ping takes no time, but waits for the member's process. */
  connect(client: number, to: number, events: ConnectionEvents): Connection {
    const { clusterState } = this;
    const member = memberAt(clusterState, to);
    /** The process that has accepted the connection. */
    let incarnation: number | null = null;
    let isClosed = false;
    const exchange = (retryMs: number): void => {
      if (isClosed) return;
      // TCP doubles its wait after each loss. A process that is starting or paused already listens.
      if (!isReachable(clusterState, client, to))
        return clusterState.world.after(retryMs * nsPerMs, () => exchange(2 * retryMs));
      if (
        member.isTerminating ||
        !(member.isUp || member.booting) ||
        member.incarnation !== (incarnation ?? member.incarnation)
      )
        return events.onClosed();
      if (member.paused || !member.takesConnections)
        return clusterState.world.after(20 * nsPerMs, () => exchange(retryMs));
      if (incarnation === null)
        member.endListeners.push((lostPower) => {
          if (!lostPower)
            clusterState.world.after(0, () =>
              clusterState.network.isOpen(to, client) ? events.onClosed() : exchange(200),
            );
        });
      incarnation = member.incarnation;
      events.onAlive();
    };
    clusterState.world.after(0, () => exchange(1000));
    return {
      get isRetransmitting() {
        return !isReachable(clusterState, client, to);
      },
      ping: () => clusterState.world.after(0, () => exchange(200)),
      close: () => void (isClosed = true),
    };
  }

  sendRequest(cause: number, to: number, envelope: RequestEnvelope): void {
    const { stream, operation } = envelope;
    if (stream !== undefined) {
      if (!this.watches.isOpen(stream)) return;
      this.streamedCalls.set(operation, { stream, last: null, backoffNs: retransmitNs });
    }
    const sendEvent = this.clusterState.trace.add(
      Kind.requestSend,
      envelope.client,
      cause,
      to,
      envelope.operation,
    );
    this.route(Ev.request, envelope.client, to, sendEvent, envelope.operation, envelope);
  }

  sendResponse(cause: number, from: number, client: number, envelope: ResponseEnvelope): void {
    const sendEvent = this.clusterState.trace.add(Kind.responseSend, from, cause, client, envelope.operation);
    this.route(Ev.response, from, client, sendEvent, envelope.operation, envelope);
  }

  private route(
    kind: number,
    from: number,
    to: number,
    sendEvent: number,
    operation: number,
    payload: unknown,
  ): void {
    const { clusterState } = this;
    const bytes = clusterState.network.isBandwidthLimited(from, to) ? frameBytes(payload) : 0;
    const passage = clusterState.network.send(from, to, clusterState.scheduler.nowNs, otherTraffic, bytes);
    const streamed = this.streamedCalls.get(operation);
    if (streamed !== undefined) streamed.last = { kind, to, sendEvent, from, payload };
    if (passage.fate === 'drop') {
      this.dropCall(to, sendEvent, from, operation, passage.reason);
      clusterState.facts.dropped(passage.reason);
    } else if (passage.fate === 'hold') {
      const held: HeldItem = { kind, trafficClass: otherTraffic, to, sendEvent, from, payload };
      this.hold(held);
    } else if (passage.corrupt) {
      this.sendDamaged(passage.deliverNs, { kind, to, sendEvent, from, payload });
    } else {
      // Requests travel over TCP, so a duplicate never reaches the application.
      clusterState.scheduler.schedule(passage.deliverNs, kind, to, sendEvent, from, payload);
    }
  }

  private dropCall(to: number, sendEvent: number, from: number, operation: number, reason: DropReason): void {
    const { trace, world } = this.clusterState;
    trace.add(Kind.requestDrop, to, sendEvent, from, operation, reasonCode[reason]);
    const streamed = this.streamedCalls.get(operation);
    if (streamed === undefined) return;
    const { kind, payload } = streamed.last as InFlightItem;
    world.after(streamed.backoffNs, () => {
      if (!this.watches.isOpen(streamed.stream)) return void this.streamedCalls.delete(operation);
      const sent = kind === Ev.request ? Kind.requestSend : Kind.responseSend;
      this.route(kind, from, to, trace.add(sent, from, sendEvent, to, operation), operation, payload);
    });
    streamed.backoffNs = Math.min(2 * streamed.backoffNs, streamTimeoutNs);
  }

  /** Delivers a request or response. Returns its trace event, or -1 if a partition dropped it in flight. */
  arriveCall(to: number, sendEvent: number, from: number, operation: number, isRequest: boolean): number {
    const { clusterState } = this;
    if (!clusterState.network.isOpen(from, to)) {
      this.dropCall(to, sendEvent, from, operation, 'partition');
      return -1;
    }
    if (!isRequest) this.streamedCalls.delete(operation);
    return clusterState.trace.add(
      isRequest ? Kind.requestDeliver : Kind.responseDeliver,
      to,
      sendEvent,
      from,
      operation,
    );
  }

  /** Delivers duplicates of the last `count` messages of a type that a link delivered. */
  repeat(from: number, to: number, type: number, count: number): void {
    const { scheduler } = this.clusterState;
    for (const { sendEvent, payload } of this.delivered.last(from, to, type, count)) {
      scheduler.schedule(scheduler.nowNs, Ev.messageCopy, to, sendEvent, from, payload);
    }
  }

  /**
   * Replays the last messages that `from` sent to `to`, delivering them to the member `reaches`. If `percent`
   * is below 100, each message is truncated. It is then run through the decoder, which must not crash, and
   * dropped as corrupt.
   */
  forge(from: number, to: number, type: number, { last, reaches, percent }: Forgery): void {
    const { scheduler } = this.clusterState;
    for (const { sendEvent, payload } of this.delivered.last(from, to, type, last)) {
      if (percent === 100) {
        scheduler.schedule(scheduler.nowNs, Ev.messageCopy, reaches, sendEvent, from, payload);
        continue;
      }
      const whole = payload instanceof Uint8Array ? payload : encodeMessage(payload as Message);
      tryDecode(whole.subarray(0, Math.floor((whole.length * percent) / 100)));
      this.drop(reaches, sendEvent, from, type, 'corrupt');
    }
  }

  private hold(item: HeldItem): void {
    const { network, scheduler } = this.clusterState;
    const release = (): void => {
      const passage = network.send(item.from, item.to, scheduler.nowNs, item.trafficClass);
      const at = passage.deliverNs >= 0 ? passage.deliverNs : scheduler.nowNs;
      scheduler.schedule(at, item.kind, item.to, item.sendEvent, item.from, item.payload);
    };
    network.hold(item.from, item.to, { release, lose: () => this.lose([item], 'loss') }, item.trafficClass);
  }

  /** Drops held or in-flight messages, snapshots and calls, and traces the reason. */
  lose(messages: readonly InFlightItem[], reason: DropReason): void {
    for (const { kind, to, sendEvent, from, payload } of messages) {
      if (kind === Ev.request || kind === Ev.response) {
        const { operation } = payload as RequestEnvelope | ResponseEnvelope;
        this.dropCall(to, sendEvent, from, operation, reason);
        this.clusterState.facts.dropped(reason);
      } else if (kind === Ev.snapshot) {
        const { message, incarnation } = payload as SnapshotEnvelope;
        this.drop(to, sendEvent, from, messageOf(message).type, reason);
        this.reportSnapshot(from, to, incarnation, false);
      } else this.drop(to, sendEvent, from, messageOf(payload).type, reason);
    }
  }
}

function messageOf(payload: unknown): Message {
  return payload instanceof Uint8Array ? decodeMessage(payload) : (payload as Message);
}

/**
 * Runs the message decoder on damaged bytes. A ProtobufError is expected and ignored. Any other exception
 * propagates, because it would crash a real receiver.
 */
function tryDecode(bytes: Uint8Array): void {
  try {
    decodeMessage(bytes);
  } catch (error) {
    if (!(error instanceof ProtobufError)) throw error;
  }
}

/**
 * A frame with a flipped bit. `bytes` holds the damaged bytes, and `checksum` is that of the original bytes.
 * `bytes` is null unless the payload was encoded to bytes (wire mode).
 */
export interface DamagedFrame {
  readonly kind: number;
  readonly payload: unknown;
  readonly bytes: Uint8Array | null;
  readonly checksum: number;
}

/**
 * Models bit flips on the wire. etcd relies on the checksums of TCP and TLS, so a member never sees a damaged
 * frame. The receiving machine resets the connection, which loses everything else in flight on it. New
 * messages use a new connection at once.
 */
class Corruption {
  private readonly clusterState: ClusterState;
  private readonly transport: Transport;

  constructor(clusterState: ClusterState, transport: Transport) {
    this.clusterState = clusterState;
    this.transport = transport;
  }

  /** Returns the damaged version of a payload. */
  damage(from: number, to: number, kind: number, payload: unknown): DamagedFrame {
    if (!(payload instanceof Uint8Array)) return { kind, payload, bytes: null, checksum: 0 };
    const bytes = payload.slice();
    const bit = this.clusterState.network.corruptBit(from, to, bytes.length * 8);
    bytes[bit >> 3] = (bytes[bit >> 3] as number) ^ (1 << (bit & 7));
    return { kind, payload, bytes, checksum: crc32c(0, payload) };
  }

  arrive(to: number, sendEvent: number, from: number, frame: DamagedFrame): void {
    const { kind, payload, bytes, checksum } = frame;
    const noticed = bytes === null || crc32c(0, bytes) !== checksum;
    assert(noticed, "a damaged frame must not match its sender's checksum");
    const { network } = this.clusterState;
    const damaged: InFlightItem = { kind, to, sendEvent, from, payload };
    if (!network.isOpen(from, to)) {
      this.transport.lose([damaged], 'partition');
      return;
    }
    this.transport.lose([damaged], 'corrupt');
    // Reset the connection that carried the frame. A snapshot has a connection to itself, so nothing else is
    // lost with it.
    if (kind === Ev.request) this.resetCalls(from, to);
    else if (kind === Ev.response) this.resetCalls(to, from);
    else if (kind !== Ev.snapshot) this.resetMessages(from, to);
  }

  /**
   * Resets the connection from one member to another, which loses the messages in flight on it. The opposite
   * direction has its own connection.
   */
  private resetMessages(from: number, to: number): void {
    this.loseWaiting((kind, target, b) => {
      return (kind === Ev.message || kind === Ev.messageCopy) && target === to && b === from;
    });
  }

  /**
   * Resets the one connection between a client and a member, which loses its requests and responses in flight
   * and breaks its streams.
   */
  private resetCalls(client: number, member: number): void {
    this.loseWaiting(
      (kind, target, b) =>
        (kind === Ev.request && target === member && b === client) ||
        (kind === Ev.response && target === client && b === member),
    );
    this.transport.watches.reset(client, member);
  }

  private loseWaiting(matches: (kind: number, target: number, b: number) => boolean): void {
    const waiting = this.clusterState.scheduler.takeOut((kind, target, _a, b) => matches(kind, target, b));
    const lost = waiting.map(({ kind, target, a, b, payload }): InFlightItem => {
      return { kind, to: target, sendEvent: a, from: b, payload };
    });
    this.transport.lose(lost, 'reset');
  }
}

const typesMax = 32;

interface Delivered {
  readonly sendEvent: number;
  readonly payload: unknown;
}

/** A ring buffer in two parallel arrays, so that recording a message allocates nothing. */
interface Ring {
  readonly sendEvents: number[];
  readonly payloads: unknown[];
  next: number;
}

/** The last few messages of each type that each link delivered, kept for `repeat` and `forge`. */
class DeliveredMessages {
  private readonly endpoints: number;
  private readonly rings: (Ring | undefined)[] = [];

  constructor(endpoints: number) {
    this.endpoints = endpoints;
  }

  record(from: number, to: number, type: number, sendEvent: number, payload: unknown): void {
    const slot = (from * (this.endpoints + 1) + to) * typesMax + type;
    const ring = (this.rings[slot] ??= { sendEvents: [], payloads: [], next: 0 });
    ring.sendEvents[ring.next] = sendEvent;
    ring.payloads[ring.next] = payload;
    ring.next = (ring.next + 1) % rememberedMessages;
  }

  /** Returns up to `count` of the last messages, oldest first. */
  last(from: number, to: number, type: number, count: number): readonly Delivered[] {
    const ring = this.rings[(from * (this.endpoints + 1) + to) * typesMax + type];
    if (ring === undefined) return [];
    const { sendEvents, payloads, next } = ring;
    const messages = sendEvents.map((sendEvent, i): Delivered => ({ sendEvent, payload: payloads[i] }));
    return [...messages.slice(next), ...messages.slice(0, next)].slice(-count);
  }
}
