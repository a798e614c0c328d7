/**
 * Simulates clients' streams, which deliver in order. When a link stops delivering, the connection fails
 * after a timeout.
 */
import { errors } from '../../../../../core/api/errors.ts';
import type { WatchRequest, WatchResponse } from '../../../../../core/api/watch.ts';
import type { ByteString } from '../../../../../core/base/bytes.ts';
import type { Route } from '../../../../../core/client/calls.ts';
import { leaderlessPollsMax, nsPerMs } from '../../../../../core/limits.ts';
import type { VirtualMachine } from '../../../../run/machines/machine.ts';
import type { WatchView } from '../../../../trace/machine_view.ts';
import { otherTraffic } from '../../../../world/network.ts';
import { streamTimeoutNs } from '../../state/limits.ts';
import { Ev, type ClusterState } from '../../state/cluster_state.ts';

/** The state of a member that its clients' connections depend on. */
interface ListeningMember extends VirtualMachine {
  readonly isOff: boolean;
  readonly takesConnections: boolean;
  readonly isLeaderless: boolean;
}

export function memberAt(clusterState: ClusterState, number: number): ListeningMember {
  return clusterState.world.endpoints[number] as ListeningMember;
}

/** Whether a client and the kernel of a member's machine receive each other's packets. */
export function isReachable(clusterState: ClusterState, client: number, member: number): boolean {
  const { network } = clusterState;
  return (
    !memberAt(clusterState, member).isOff && network.isOpen(client, member) && network.isOpen(member, client)
  );
}

/** A frame on a watch stream, in either direction. */
export type StreamFrame =
  | { readonly kind: 'open'; readonly window: number; readonly token: ByteString | undefined }
  | { readonly kind: 'request'; readonly request: WatchRequest }
  | { readonly kind: 'taken'; readonly count: number }
  | { readonly kind: 'response'; readonly response: WatchResponse }
  /** The other end has closed the stream or is unreachable. */
  | { readonly kind: 'closed'; readonly reason: string };

const noLeaderFrame: StreamFrame = { kind: 'closed', reason: errors.noLeader.message };

export interface StreamEnvelope {
  readonly stream: number;
  readonly frame: StreamFrame;
}

interface Stream {
  readonly client: number;
  readonly member: number;
  /** A stream of renewals has only its end as a frame. Its messages travel as calls (transport.ts). */
  readonly carries: 'watches' | 'renewals';
  readonly requiresLeader: boolean;
  /** The arrival time of the last frame in each direction, which keeps frames in order. */
  lastToMemberNs: number;
  lastToClientNs: number;
  /** The revision of the last event that the member sent. */
  revision: number | undefined;
}

/**
 * Carries clients' streams. Each is a connection that is ordered and lossless while the link is open. A
 * frame that cannot be delivered breaks the connection. The member notices after a timeout, and the client as
 * soon after that as it can reach the member.
 */
export class WatchTransport {
  private readonly clusterState: ClusterState;
  private readonly streams = new Map<number, Stream>();
  /** The members that have streams that require a leader, and are polled for one. */
  private readonly polled = new Set<number>();
  private readonly silent = new Set<number>();
  private nextStream = 1;

  constructor(clusterState: ClusterState) {
    this.clusterState = clusterState;
  }

  /** Returns an id that no other stream of the run has. */
  allocateId(): number {
    return this.nextStream++;
  }

  /** Opens a watch stream to a member and returns its id. */
  open(client: number, route: Route, window: number): number {
    const id = this.add(client, route, 'watches');
    this.toMember(id, { kind: 'open', window, token: route.token });
    return id;
  }

  /** Opens a stream of lease renewals to a member and returns its id. */
  openForLeases(client: number, route: Route): number {
    const id = this.add(client, route, 'renewals');
    if (this.isOpen(id))
      memberAt(this.clusterState, route.to).endListeners.push((lostPower) => {
        if (!lostPower) this.toClient(id, { kind: 'closed', reason: 'connection lost' });
      });
    return id;
  }

  /** Whether the member still serves a stream. */
  isOpen(id: number): boolean {
    return this.streams.has(id);
  }

  /** Whether a stream is broken, and its client cannot learn that because the machine does not answer. */
  isSilent(id: number): boolean {
    return this.silent.has(id);
  }

  private add(client: number, { to, requiresLeader }: Route, carries: Stream['carries']): number {
    const id = this.allocateId();
    const unused = { lastToMemberNs: 0, lastToClientNs: 0, revision: undefined };
    const stream: Stream = { client, member: to, carries, requiresLeader, ...unused };
    const member = memberAt(this.clusterState, to);
    this.streams.set(id, stream);
    if (member.isOff) this.break(id, stream);
    else if (requiresLeader && member.isLeaderless) this.toClient(id, noLeaderFrame);
    else if (requiresLeader && !this.polled.has(to)) this.pollLeader(to, 0);
    return id;
  }

  /** Ends a member's streams that require a leader, all at once, when it has missed one often enough. */
  private pollLeader(number: number, misses: number): void {
    const { world, timing } = this.clusterState;
    this.polled.add(number);
    world.after(timing.electionMs * nsPerMs, () => {
      const streams = [...this.streams].filter(([, each]) => each.member === number && each.requiresLeader);
      const { paused, isLeaderless } = memberAt(this.clusterState, number);
      const missed = paused ? misses : isLeaderless ? misses + 1 : 0;
      if (streams.length > 0 && missed < leaderlessPollsMax) return this.pollLeader(number, missed);
      this.polled.delete(number);
      for (const [id, stream] of streams) {
        this.deliverToMember(
          Math.max(world.scheduler.nowNs, stream.lastToMemberNs),
          id,
          stream,
          noLeaderFrame,
        );
        this.toClient(id, noLeaderFrame);
      }
    });
  }

  toMember(id: number, frame: StreamFrame): void {
    const stream = this.streams.get(id);
    if (stream === undefined) return;
    const atNs = this.carry(stream.client, stream.member, frame);
    if (atNs < 0) this.break(id, stream);
    else {
      stream.lastToMemberNs = Math.max(stream.lastToMemberNs, atNs);
      this.deliverToMember(stream.lastToMemberNs, id, stream, frame);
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
      if (frame.kind === 'response')
        stream.revision = frame.response.events.at(-1)?.kv.mod_revision ?? stream.revision;
      if (frame.kind === 'closed') this.streams.delete(id);
    }
  }

  /**
   * Returns when a frame arrives, or -1 if the connection breaks. A frame that is lost, or is dropped by a
   * full link queue, is retransmitted until the stream timeout.
   */
  private carry(from: number, to: number, frame: StreamFrame): number {
    const { network, scheduler } = this.clusterState;
    const bytes = network.isBandwidthLimited(from, to) ? frameBytes(frame) : 0;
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
    const { scheduler } = this.clusterState;
    const frame: StreamFrame = { kind: 'closed', reason: 'connection lost' };
    const atNs = scheduler.nowNs + streamTimeoutNs;
    this.deliverToMember(Math.max(atNs, stream.lastToMemberNs), id, stream, frame);
    const notify = (): void => {
      if (isReachable(this.clusterState, stream.client, stream.member)) {
        this.silent.delete(id);
        this.schedule(scheduler.nowNs, stream.client, id, frame);
      } else {
        this.silent.add(id);
        this.clusterState.world.after(streamTimeoutNs / 8, notify);
      }
    };
    this.clusterState.world.after(Math.max(atNs, stream.lastToClientNs) - scheduler.nowNs, notify);
  }

  private deliverToMember(atNs: number, id: number, { member, carries }: Stream, frame: StreamFrame): void {
    if (carries === 'watches') this.schedule(atNs, member, id, frame);
  }

  private schedule(atNs: number, target: number, stream: number, frame: StreamFrame): void {
    const envelope: StreamEnvelope = { stream, frame };
    this.clusterState.scheduler.schedule(atNs, Ev.stream, target, 0, 0, envelope);
  }

  /** Returns the client of an open stream, or 0. */
  clientOf(stream: number): number {
    return this.streams.get(stream)?.client ?? 0;
  }

  /** Returns a member's open watch streams, for the viewer. */
  servedBy(member: number): WatchView[] {
    const { machines } = this.clusterState.world.sizes;
    return [...this.streams.values()]
      .filter((stream) => stream.member === member && stream.carries === 'watches')
      .map(({ client, revision }) => ({ client: client - machines, revision }));
  }

  /** Breaks all streams between a client and a member. */
  reset(client: number, member: number): void {
    for (const [id, stream] of this.streams) {
      if (stream.client === client && stream.member === member) this.break(id, stream);
    }
  }

  /**
   * Closes a member's streams as its kernel would after the process exits. Clients notice after one network
   * delay.
   */
  closeAll(member: number): void {
    for (const [id, stream] of this.streams) {
      if (stream.member === member) this.toClient(id, { kind: 'closed', reason: 'connection lost' });
    }
  }

  /** Breaks the streams of a member whose process has ended. */
  memberDown(member: number): void {
    for (const [id, stream] of this.streams) if (stream.member === member) this.break(id, stream);
  }

  /** Ends the streams of a client whose process has ended. Its kernel closes them, unless it lost power. */
  clientDown(client: number, lostPower: boolean): void {
    for (const [id, stream] of this.streams) {
      if (stream.client !== client) continue;
      if (lostPower) this.break(id, stream);
      else this.toMember(id, { kind: 'closed', reason: 'connection lost' });
    }
  }
}

/** Estimates a value's protobuf size: the length of strings and byte arrays, plus a few bytes per field. */
export function frameBytes(value: unknown): number {
  if (typeof value === 'string' || value instanceof Uint8Array) return 2 + value.length;
  if (typeof value === 'number' || typeof value === 'bigint') return 5;
  if (typeof value === 'boolean') return 2;
  if (typeof value !== 'object' || value === null) return 0;
  let bytes = 2;
  for (const part of Array.isArray(value) ? value : Object.values(value)) bytes += frameBytes(part);
  return bytes;
}
