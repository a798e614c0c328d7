/**
 * Connections that keep their order: clients' watch streams, and what members ask each other beside raft. When a link carries nothing any more,
 * both ends hear of it after a time.
 */
import type { WatchRequest, WatchResponse } from '../../../core/api/watch.ts';
import type { ByteString } from '../../../core/base/bytes.ts';
import { requestId, type RequestId } from '../../../core/base/ids.ts';
import type { PeerAnswer, PeerCall } from '../../../core/server/ports.ts';
import { Kind } from '../../trace/kinds.ts';
import { otherTraffic } from '../../world/network.ts';
import { peerCallTimeoutNs, streamTimeoutNs } from './limits.ts';
import { Ev, type World } from './world.ts';

/** What travels on a watch stream, to the member or to the client. */
export type StreamFrame =
  | { readonly kind: 'open'; readonly window: number; readonly token: ByteString | undefined }
  | { readonly kind: 'request'; readonly request: WatchRequest }
  | { readonly kind: 'taken'; readonly count: number }
  | { readonly kind: 'response'; readonly response: WatchResponse }
  /** The other end is gone, or can't be reached any more. */
  | { readonly kind: 'closed'; readonly reason: string };

export interface StreamEnvelope {
  readonly stream: number;
  readonly frame: StreamFrame;
}

interface Stream {
  readonly client: number;
  readonly member: number;
  /** Arrival of the last frame in each direction: a connection keeps its order. */
  lastToMemberNs: number;
  lastToClientNs: number;
}

/**
 * Clients' watch streams: a connection each, in order and without loss while the link is open. A frame that the link does not carry
 * breaks the connection, and both ends hear of it some time later.
 */
export class WatchTransport {
  private readonly world: World;
  private readonly streams = new Map<number, Stream>();
  private nextStream = 1;

  constructor(world: World) {
    this.world = world;
  }

  /** Returns an id that no other stream of the run has. */
  allocateId(): number {
    return this.nextStream++;
  }

  /** Opens a stream to a member; returns its id. */
  open(client: number, member: number, window: number, token: ByteString | undefined): number {
    const stream = this.allocateId();
    this.streams.set(stream, { client, member, lastToMemberNs: 0, lastToClientNs: 0 });
    this.toMember(stream, { kind: 'open', window, token });
    return stream;
  }

  toMember(id: number, frame: StreamFrame): void {
    const stream = this.streams.get(id);
    if (stream === undefined) return;
    const atNs = this.carry(stream.client, stream.member, frame);
    if (atNs < 0) this.break(id, stream);
    else {
      stream.lastToMemberNs = Math.max(stream.lastToMemberNs, atNs);
      this.schedule(stream.lastToMemberNs, stream.member, id, frame);
      if (frame.kind === 'closed') this.streams.delete(id);
    }
  }

  toClient(id: number, frame: StreamFrame): void {
    const stream = this.streams.get(id);
    if (stream === undefined) return;
    const atNs = this.carry(stream.member, stream.client, frame);
    if (atNs < 0) this.break(id, stream);
    else {
      stream.lastToClientNs = Math.max(stream.lastToClientNs, atNs);
      this.schedule(stream.lastToClientNs, stream.client, id, frame);
      if (frame.kind === 'closed') this.streams.delete(id);
    }
  }

  /** When a frame arrives, or -1. What is lost on the way, or finds the queue full, is sent again, which takes time. */
  private carry(from: number, to: number, frame: StreamFrame): number {
    const { network, scheduler } = this.world;
    const bytes = network.isNarrow(from, to) ? frameBytes(frame) : 0;
    for (let lateNs = 0; lateNs <= streamTimeoutNs; lateNs += streamTimeoutNs / 8) {
      const passage = network.send(from, to, scheduler.nowNs + lateNs, otherTraffic, bytes);
      if (passage.corrupt) return -1;
      if (passage.fate === 'deliver') return passage.deliverNs;
      if (passage.fate === 'hold' || passage.reason === 'partition') return -1;
    }
    return -1;
  }

  private break(id: number, stream: Stream): void {
    this.streams.delete(id);
    const { scheduler } = this.world;
    const frame: StreamFrame = { kind: 'closed', reason: 'connection lost' };
    const atNs = scheduler.nowNs + streamTimeoutNs;
    this.schedule(Math.max(atNs, stream.lastToMemberNs), stream.member, id, frame);
    this.schedule(Math.max(atNs, stream.lastToClientNs), stream.client, id, frame);
  }

  private schedule(atNs: number, target: number, stream: number, frame: StreamFrame): void {
    const envelope: StreamEnvelope = { stream, frame };
    this.world.scheduler.schedule(atNs, Ev.stream, target, 0, 0, envelope);
  }

  /** The connection between the two was given up. */
  reset(client: number, member: number): void {
    for (const [id, stream] of this.streams) {
      if (stream.client === client && stream.member === member) this.break(id, stream);
    }
  }

  /** The kernel of the member's machine closes the connections of a process that is gone: clients hear of it after one way. */
  closeAll(member: number): void {
    for (const [id, stream] of this.streams) {
      if (stream.member === member) this.toClient(id, { kind: 'closed', reason: 'connection lost' });
    }
  }

  /** The member's process is gone: its connections end. */
  memberDown(member: number): void {
    for (const [id, stream] of this.streams) if (stream.member === member) this.break(id, stream);
  }

  clientDown(client: number): void {
    for (const [id, stream] of this.streams) if (stream.client === client) this.break(id, stream);
  }
}

/** A question of one member to another, on its way there and back. */
export interface PeerCallEnvelope {
  readonly from: number;
  readonly token: number;
  /** The asker's. */
  readonly incarnation: number;
  readonly call: PeerCall;
}

/** Carries what members ask each other beside raft: an HTTP call, whose asker always hears something. */
export class PeerCallTransport {
  private readonly world: World;
  private readonly open = new Map<RequestId, { readonly to: number; readonly envelope: PeerCallEnvelope }>();
  private nextId = 1;

  constructor(world: World) {
    this.world = world;
  }

  call(to: number, cause: number, envelope: PeerCallEnvelope): void {
    const { machines, network, scheduler, trace } = this.world;
    const { from, call } = envelope;
    if (to > machines) {
      this.fail(envelope);
      return;
    }
    const sendEvent = trace.add(Kind.peerCall, from, cause, to, trace.string(call.kind));
    const bytes = network.isNarrow(from, to) ? frameBytes(call) : 0;
    const passage = network.send(from, to, scheduler.nowNs, otherTraffic, bytes);
    if (passage.fate === 'deliver' && !passage.corrupt) {
      scheduler.schedule(passage.deliverNs, Ev.peerCall, to, sendEvent, from, envelope);
    } else this.fail(envelope);
  }

  /** The call reached the machine. Returns the id to answer it by, or null when nobody takes it. */
  arrive(to: number, envelope: PeerCallEnvelope, up: boolean): RequestId | null {
    if (!up || !this.world.network.isOpen(envelope.from, to)) {
      this.fail(envelope);
      return null;
    }
    const id = requestId(this.nextId++);
    this.open.set(id, { to, envelope });
    return id;
  }

  answer(id: RequestId, cause: number, answer: PeerAnswer): void {
    const { network, scheduler, trace } = this.world;
    const call = this.open.get(id);
    if (call === undefined) return;
    this.open.delete(id);
    const { to: from, envelope } = call;
    const { from: asker, token, incarnation } = envelope;
    const sendEvent = trace.add(Kind.peerAnswer, from, cause, asker, trace.string(answer.kind));
    const bytes = network.isNarrow(from, asker) ? frameBytes(answer) : 0;
    const passage = network.send(from, asker, scheduler.nowNs, otherTraffic, bytes);
    if (passage.fate !== 'deliver' || passage.corrupt) this.fail(envelope);
    else {
      const payload: PeerAnswerEnvelope = { from, token, answer, sendEvent };
      scheduler.schedule(passage.deliverNs, Ev.peerAnswer, asker, sendEvent, incarnation, payload);
    }
  }

  /** The member's process is gone: what it was asked, it does not answer. */
  memberDown(member: number): void {
    for (const [id, { to, envelope }] of this.open) {
      if (to !== member) continue;
      this.open.delete(id);
      this.fail(envelope);
    }
  }

  /** Nobody answers: the asker's connection runs into its timeout. */
  private fail({ from, token, incarnation }: PeerCallEnvelope): void {
    const { scheduler } = this.world;
    const payload: PeerAnswerEnvelope = { from: 0, token, answer: null, sendEvent: -1 };
    scheduler.schedule(scheduler.nowNs + peerCallTimeoutNs, Ev.peerAnswer, from, -1, incarnation, payload);
  }
}

export interface PeerAnswerEnvelope {
  /** Who answers; 0: nobody. */
  readonly from: number;
  readonly token: number;
  readonly answer: PeerAnswer | null;
  /** Trace row of the answer's sending, -1 if there is none. */
  readonly sendEvent: number;
}

/** How much room a value takes on the wire, roughly as protobuf would: texts and bytes as they are, a few bytes for each field. */
export function frameBytes(value: unknown): number {
  if (typeof value === 'string' || value instanceof Uint8Array) return 2 + value.length;
  if (typeof value === 'number' || typeof value === 'bigint') return 5;
  if (typeof value === 'boolean') return 2;
  if (typeof value !== 'object' || value === null) return 0;
  let bytes = 2;
  for (const part of Array.isArray(value) ? value : Object.values(value)) bytes += frameBytes(part);
  return bytes;
}
