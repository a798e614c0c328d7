/**
 * Carries the HTTP calls between members. The caller always gets either a response or a failure.
 *
 * A member forwards its clients' requests as Go's HTTP transport does. A call takes an idle connection, or
 * dials a new one, and leaves it idle afterwards. So the pool grows to the number of calls that were ever
 * open at once. This decides what a silent leader costs, with an election timeout of 1 s:
 *
 *     the call has          TCP resends after      it fails after
 *     an idle connection    0.2, 0.6, 1.4 ... s    7 s, the request timeout, even after an election
 *     to dial               1 s                    2 s, and the member tries the next leader
 *
 * No client waits for the other calls, which poll versions and hashes. They are not resent.
 */
import { requestId, type RequestId } from '../../../../../core/base/ids.ts';
import { nsPerMs, requestTimeoutMsOf } from '../../../../../core/limits.ts';
import type { PeerCall, PeerResponse } from '../../../../../core/server/ports.ts';
import { Kind } from '../../../../trace/kinds.ts';
import { otherTraffic } from '../../../../world/network.ts';
import { type ClusterState, Ev } from '../../state/cluster_state.ts';
import { dialRetransmitNs, dialTimeoutNsOf, peerCallTimeoutNs, retransmitNs } from '../../state/limits.ts';
import { frameBytes, isReachable, memberAt } from './streams.ts';

/** A call from one member to another. */
export interface PeerCallEnvelope {
  readonly from: number;
  readonly token: number;
  /** Identifies the caller's process, so that the response is dropped if the caller has restarted since. */
  readonly incarnation: number;
  readonly call: PeerCall;
  /** Set by the transport, if the call forwards a client's request. */
  readonly connection?: PooledConnection;
}

export interface PeerResponseEnvelope {
  /** The responding member, or 0 on a timeout. */
  readonly from: number;
  readonly token: number;
  readonly response: PeerResponse | null;
  /** The trace event that records the sending of the response, or -1 on a timeout. */
  readonly sendEvent: number;
}

/** The connection of a forwarded request. */
interface PooledConnection {
  /** When the request times out. */
  readonly deadlineNs: number;
  /** When the dial times out, or null once the connection is established. */
  dialDeadlineNs: number | null;
  /** The wait before the next retransmission. */
  backoffNs: number;
}

interface IdleConnection {
  readonly from: number;
  readonly to: number;
  /** When its last response reaches the caller. Until then, it is in use. */
  readonly sinceNs: number;
}

export class PeerCallTransport {
  private readonly clusterState: ClusterState;
  private readonly open = new Map<RequestId, { readonly to: number; readonly envelope: PeerCallEnvelope }>();
  private idle: IdleConnection[] = [];
  private nextId = 1;

  constructor(clusterState: ClusterState) {
    this.clusterState = clusterState;
  }

  call(to: number, cause: number, envelope: PeerCallEnvelope): void {
    const { kind } = envelope.call;
    if (to > this.clusterState.machines) this.fail(envelope);
    else if (kind === 'version' || kind === 'hash_kv') this.send(to, cause, envelope);
    else this.send(to, cause, { ...envelope, connection: this.connect(envelope.from, to) });
  }

  /** Takes an idle connection, or starts a dial. */
  private connect(from: number, to: number): PooledConnection {
    const { nowNs } = this.clusterState.scheduler;
    const { electionMs } = this.clusterState.timing;
    const deadlineNs = nowNs + requestTimeoutMsOf(electionMs) * nsPerMs;
    const at = this.idle.findIndex((each) => each.from === from && each.to === to && each.sinceNs <= nowNs);
    if (at < 0)
      return { deadlineNs, dialDeadlineNs: nowNs + dialTimeoutNsOf(electionMs), backoffNs: dialRetransmitNs };
    this.idle.splice(at, 1);
    return { deadlineNs, dialDeadlineNs: null, backoffNs: retransmitNs };
  }

  private send(to: number, cause: number, envelope: PeerCallEnvelope): void {
    const { network, scheduler, trace } = this.clusterState;
    const { from, call } = envelope;
    const sendEvent = trace.add(Kind.peerRequest, from, cause, to, trace.string(call.kind));
    const bytes = network.isBandwidthLimited(from, to) ? frameBytes(call) : 0;
    const passage = network.send(from, to, scheduler.nowNs, otherTraffic, bytes);
    if (passage.fate === 'deliver' && !passage.corrupt)
      scheduler.schedule(passage.deliverNs, Ev.peerRequest, to, sendEvent, from, envelope);
    else this.onLost(envelope, () => this.send(to, sendEvent, envelope));
  }

  /** Calls `resend` after TCP's backoff, or fails the call at its deadline if that comes first. */
  private onLost(envelope: PeerCallEnvelope, resend: () => void): void {
    const { world, scheduler } = this.clusterState;
    const { from, incarnation, connection } = envelope;
    if (connection === undefined) return this.fail(envelope);
    const leftNs = (connection.dialDeadlineNs ?? connection.deadlineNs) - scheduler.nowNs;
    if (connection.backoffNs >= leftNs) return this.fail(envelope, Math.max(leftNs, 0));
    world.after(connection.backoffNs, () => {
      if (memberAt(this.clusterState, from).incarnation === incarnation) resend();
    });
    connection.backoffNs *= 2;
  }

  /**
   * Called when a call reaches the machine. Returns the id for its response, or null if it cannot be
   * delivered.
   */
  arrive(to: number, envelope: PeerCallEnvelope, up: boolean): RequestId | null {
    const { clusterState } = this;
    const { from, connection } = envelope;
    const isDialing = connection !== undefined && connection.dialDeadlineNs !== null;
    // A handshake needs both directions.
    const arrives = isDialing
      ? isReachable(clusterState, from, to)
      : clusterState.network.isOpen(from, to) && !memberAt(clusterState, to).isOff;
    if (!arrives) {
      this.onLost(envelope, () => this.send(to, -1, envelope));
      return null;
    }
    if (!up) {
      this.fail(envelope);
      return null;
    }
    if (connection !== undefined) {
      connection.dialDeadlineNs = null;
      connection.backoffNs = retransmitNs;
    }
    const id = requestId(this.nextId++);
    this.open.set(id, { to, envelope });
    return id;
  }

  respond(id: RequestId, cause: number, response: PeerResponse): void {
    const { network, scheduler, trace } = this.clusterState;
    const call = this.open.get(id);
    if (call === undefined) return;
    this.open.delete(id);
    const { to: callee, envelope } = call;
    const { from: caller, token, incarnation, connection } = envelope;
    const sendEvent = trace.add(Kind.peerResponse, callee, cause, caller, trace.string(response.kind));
    const bytes = network.isBandwidthLimited(callee, caller) ? frameBytes(response) : 0;
    const passage = network.send(callee, caller, scheduler.nowNs, otherTraffic, bytes);
    if (passage.fate !== 'deliver' || passage.corrupt) {
      const calleeIncarnation = memberAt(this.clusterState, callee).incarnation;
      return this.onLost(envelope, () => {
        if (memberAt(this.clusterState, callee).incarnation !== calleeIncarnation) return this.fail(envelope);
        this.open.set(id, call);
        this.respond(id, sendEvent, response);
      });
    }
    // A caller that has timed out or restarted has closed the connection.
    const isAwaited = connection !== undefined && passage.deliverNs < connection.deadlineNs;
    if (isAwaited && memberAt(this.clusterState, caller).incarnation === incarnation)
      this.idle.push({ from: caller, to: callee, sinceNs: passage.deliverNs });
    const payload: PeerResponseEnvelope = { from: callee, token, response, sendEvent };
    scheduler.schedule(passage.deliverNs, Ev.peerResponse, caller, sendEvent, incarnation, payload);
  }

  /**
   * Fails the pending calls to a member whose process has ended, and closes its idle connections. A peer
   * keeps its end if it cannot learn that, as after a power loss.
   */
  memberDown(member: number, lostPower: boolean): void {
    const { network } = this.clusterState;
    this.idle = this.idle.filter(
      ({ from, to }) => from !== member && (to !== member || lostPower || !network.isOpen(to, from)),
    );
    for (const [id, { to, envelope }] of this.open) {
      if (to !== member) continue;
      this.open.delete(id);
      this.fail(envelope);
    }
  }

  /** Makes the caller time out. */
  private fail({ from, token, incarnation }: PeerCallEnvelope, afterNs = peerCallTimeoutNs): void {
    const { scheduler } = this.clusterState;
    const payload: PeerResponseEnvelope = { from: 0, token, response: null, sendEvent: -1 };
    scheduler.schedule(scheduler.nowNs + afterNs, Ev.peerResponse, from, -1, incarnation, payload);
  }
}
