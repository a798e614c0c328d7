/** A cluster of detcd's own etcd, and the routing of its events. */
import { errors } from '../../../../core/api/errors.ts';
import type { ClientRequest } from '../../../../core/api/rpcs.ts';
import { nodeId, requestId } from '../../../../core/base/ids.ts';
import { lastIndex } from '../../../../core/raft/log.ts';
import type { FaultInjector } from '../../../run/machines/fault_injector.ts';
import type { Endpoint, World } from '../../../run/world/world.ts';
import { BaseCluster, type Respond } from '../cluster/base_cluster.ts';
import { ClusterFaultContext } from './cluster_fault_context.ts';
import type { LogLineage } from './member/log_recorder.ts';
import { OperationLinks } from './member/operation_recorder.ts';
import { memberConfigs, MemberProcess } from './member/process.ts';
import type { PeerCallEnvelope, PeerResponseEnvelope } from './member/peer_calls.ts';
import type { StreamEnvelope } from './member/streams.ts';
import {
  type DamagedFrame,
  type RequestEnvelope,
  type ResponseEnvelope,
  type SnapshotEnvelope,
  simulatorToken,
  Transport,
} from './member/transport.ts';
import {
  adminEndpoint,
  type CommittedEntry,
  Ev,
  ClusterState,
  type ClusterStateOptions,
} from '../state/cluster_state.ts';
import { msg, type StructuredMessage } from '../../../base/message.ts';
import { about } from '../../../trace/subject.ts';

export class Cluster extends BaseCluster<MemberProcess> implements Endpoint {
  readonly faultContext: ClusterFaultContext;
  readonly tolerates: BaseCluster['tolerates'] = (issue) => issue === 'unlistedRole' || issue === 'lateAlarm';
  /** The liveness checker. Its `check` is called after the first event at or after `nextNs`. */
  liveness: { readonly nextNs: number; check(nowNs: number): void } = {
    nextNs: Infinity,
    check: () => undefined,
  };
  readonly transport: Transport;

  constructor(world: World, injector: FaultInjector, options: ClusterStateOptions) {
    const clusterState = new ClusterState(world, options);
    const transport = new Transport(clusterState);
    const lineage: LogLineage = new Map();
    const links = new OperationLinks();
    const processes = memberConfigs(options).map(
      (config) => new MemberProcess(clusterState, transport, config, lineage, links),
    );
    super(clusterState, injector, processes, transport);
    this.transport = transport;
    this.faultContext = new ClusterFaultContext(clusterState, transport, processes, this.clients);
    const { v2, v2Watches } = clusterState;
    v2.sender = (member, call, request) => processes[member - 1]?.v2Request(call, request) ?? false;
    v2Watches.opener = (member, request) => processes[member - 1]?.v2Watch(request) ?? null;
    for (const { number } of processes) world.routes[number] = this;
    for (const { endpoint } of this.clients) world.routes[endpoint] = this;
    world.observe(() => this.check());
  }

  lastIndex(member: number): number {
    const log = this.process(member).member?.raft?.raftLog;
    return log === undefined ? 0 : lastIndex(log);
  }

  committedEntries(): readonly CommittedEntry[] {
    return this.clusterState.applied;
  }

  sendRead(via: number, key: string): number {
    return this.faultContext.sendRead(via, key);
  }

  request(via: number, request: ClientRequest, cause: number, respond: Respond): void {
    const process = this.process(via);
    if (!process.serves) return respond(null);
    const envelope = { client: adminEndpoint, call: requestId(0), operation: 0, token: simulatorToken };
    // The member must finish its turn before it gets another request.
    const later: Respond = (response) => this.clusterState.world.after(0, () => respond(response));
    process.request({ ...envelope, request, respond: later }, cause);
  }

  downloadSnapshot(via: number, _cause: number, receive: (database: Uint8Array | null) => void): void {
    receive(this.process(via).member?.state?.backend.snapshot() ?? null);
  }

  firstIdOf(machine: number): bigint {
    return this.process(machine).config.ids.foreign(nodeId(machine));
  }

  get restoredId(): bigint {
    return this.process(1).config.clusterId;
  }

  /** Until a new cluster has decided its version, its members reject all requests. */
  override serves(member: number): boolean {
    return super.serves(member) && this.process(member).member?.state?.membership.version !== null;
  }

  override resetMembers(founders: readonly number[]): void {
    super.resetMembers(founders);
    this.transport.restoreEvent = this.clusterState.trace.length;
    for (const { logRecorder, operationRecorder } of this.processes) {
      logRecorder.onNewCluster();
      operationRecorder.onNewCluster();
    }
    this.clusterState.applied.length = 0;
    this.clusterState.crashPointCounts.clear();
  }

  // --- Checking and routing events

  private check(): void {
    const { nowNs } = this.clusterState.scheduler;
    if (nowNs >= this.liveness.nextNs) this.liveness.check(nowNs);
    if (this.hasNewViolations) this.traceViolations();
  }

  onEvent(kind: number, a: number, b: number, payload: unknown, target: number): void {
    switch (kind) {
      case Ev.message:
      case Ev.messageCopy:
        this.deliver(kind, target, a, b, payload);
        return;
      case Ev.machineTimer:
      case Ev.machineTask:
      case Ev.diskDone:
      case Ev.syncCallback:
        this.clusterState.world.endpoints[target]?.onEvent(kind, a, b, payload, target);
        return;
      case Ev.request:
        this.deliverRequest(target, a, b, payload as RequestEnvelope);
        return;
      case Ev.response:
        this.deliverResponse(target, a, b, payload as ResponseEnvelope);
        return;
      default:
        this.dispatchRare(kind, target, a, b, payload);
    }
  }

  private dispatchRare(kind: number, target: number, a: number, b: number, payload: unknown): void {
    if (kind === Ev.boot) {
      if (target > this.processes.length) this.client(target).machine.onEvent(kind, a, b, payload);
      else if (!this.copies.postponesStart(target, b)) this.process(target).onEvent(kind, a, b, payload);
    } else if (kind === Ev.snapshot) this.deliverSnapshot(target, a, b, payload as SnapshotEnvelope);
    else if (kind === Ev.peerRequest) this.deliverPeerCall(target, a, payload as PeerCallEnvelope);
    else if (kind === Ev.peerResponse)
      this.deliverPeerResponse(target, a, b, payload as PeerResponseEnvelope);
    else if (kind === Ev.stream) this.deliverFrame(target, payload as StreamEnvelope);
    else if (kind === Ev.corrupted) this.transport.corruption.arrive(target, a, b, payload as DamagedFrame);
    else if (kind === Ev.snapshotSent) this.process(target).snapshotSent(a, b, payload as boolean);
  }

  /**
   * Returns the process that currently receives Raft messages for a member's address. If that member is down,
   * it may be another member that has taken over the address.
   */
  private at(address: number): MemberProcess {
    const process = this.process(address);
    const standIn = process.takesMessages ? 0 : this.clusterState.standInOf(address);
    return standIn > 0 && this.process(standIn).takesMessages ? this.process(standIn) : process;
  }

  private deliver(kind: number, to: number, sendEvent: number, from: number, payload: unknown): void {
    const process = this.at(to);
    if (process.defer(kind, sendEvent, from, payload)) return;
    const message = this.transport.arrive(
      process.number,
      sendEvent,
      from,
      payload,
      kind === Ev.messageCopy,
      process.takesMessages,
    );
    if (message !== null) process.message(message, this.transport.arrivalEvent);
  }

  private deliverSnapshot(to: number, sendEvent: number, from: number, envelope: SnapshotEnvelope): void {
    const process = this.process(to);
    if (process.defer(Ev.snapshot, sendEvent, from, envelope)) return;
    const message = this.transport.arriveSnapshot(to, sendEvent, from, envelope, process.takesMessages);
    if (message !== null) process.snapshot(message, envelope.database, this.transport.arrivalEvent);
  }

  private deliverPeerCall(to: number, sendEvent: number, envelope: PeerCallEnvelope): void {
    const process = this.process(to);
    if (process.defer(Ev.peerRequest, sendEvent, envelope.from, envelope)) return;
    const id = this.transport.peers.arrive(to, envelope, process.takesMessages);
    if (id !== null) process.peerRequest(id, envelope.from, envelope.call, sendEvent);
  }

  private deliverPeerResponse(
    to: number,
    row: number,
    incarnation: number,
    envelope: PeerResponseEnvelope,
  ): void {
    const process = this.process(to);
    if (!process.defer(Ev.peerResponse, row, incarnation, envelope))
      process.peerResponse(envelope, incarnation);
  }

  private deliverFrame(to: number, envelope: StreamEnvelope): void {
    if (to > this.processes.length) {
      this.client(to).frame(envelope);
      return;
    }
    const process = this.process(to);
    if (!process.defer(Ev.stream, 0, 0, envelope)) process.frame(envelope);
  }

  private deliverRequest(to: number, sendEvent: number, from: number, envelope: RequestEnvelope): void {
    const process = this.process(to);
    if (process.defer(Ev.request, sendEvent, from, envelope)) return;
    const row = this.transport.arriveCall(to, sendEvent, from, envelope.operation, true);
    // A direct request has no connection yet, so it fails in its handshake.
    if (row < 0 || (process.isOff && envelope.isDirect === false)) return;
    const isOpen = process.takesConnections && !process.isTerminating;
    if (
      isOpen &&
      !(envelope.requiresLeader === true && envelope.stream === undefined && process.isLeaderless)
    )
      return process.request(envelope, row);
    // If the port is closed, the connection is refused and the request certainly had no effect.
    const { call, operation, client } = envelope;
    this.transport.sendResponse(row, to, client, {
      call,
      operation,
      response: isOpen ? errors.noLeader : null,
    });
  }

  private deliverResponse(to: number, sendEvent: number, from: number, envelope: ResponseEnvelope): void {
    const row = this.transport.arriveCall(to, sendEvent, from, envelope.operation, false);
    if (row >= 0) this.client(to).response(envelope);
  }

  // --- Checks at the end of a run

  /**
   * Checks that the members have converged: all are running and have applied the same entries with the same
   * result. Returns null if so, and otherwise a description of the difference. The members in `excused` may
   * be down.
   */
  disagreement(excused: readonly number[] = []): StructuredMessage | null {
    const processes = this.members
      .map((member) => this.process(member))
      // Skip members that are down if they are excused, or were added but never started.
      .filter(({ number, isUp, incarnation }) => isUp || (incarnation > 0 && !excused.includes(number)));
    const [first] = processes;
    const model = first?.member;
    for (const { number, member } of processes) {
      if (member === null || model === null || model === undefined)
        return about('etcd:memberDown').msg('convergence/member-down', '{member} is not running', {
          member: `n${number}`,
        });
      if (member.appliedIndex !== model.appliedIndex) {
        return msg(
          'convergence/applied-index-differs',
          '{member} has applied {appliedIndex} entries, but {other} has applied {otherIndex}',
          {
            member: `n${number}`,
            appliedIndex: member.appliedIndex,
            other: `n${first?.number}`,
            otherIndex: model.appliedIndex,
          },
        );
      }
      if (member.commitIndex !== member.appliedIndex)
        return msg('convergence/unapplied-entries', '{member} has not applied all committed entries', {
          member: `n${number}`,
        });
      if (member.stateDigest !== model.stateDigest)
        return about('differentFinalStates').msg(
          'convergence/state-differs',
          'the state of {member} differs from that of {other}',
          {
            member: `n${number}`,
            other: `n${first?.number}`,
          },
        );
    }
    return null;
  }
}
