/** The members and clients of a cluster, and the routing of their events. */
import { nodeId } from '../../../core/base/ids.ts';
import type { FaultInjector } from '../../run/fault_injector.ts';
import type { Endpoint, World as SharedWorld } from '../../run/world.ts';
import type { VirtualDisk } from '../../world/disk/disk.ts';
import { loadImage } from '../../world/disk/image.ts';
import { CallHistory } from './call_history.ts';
import { ClientActor } from './client_actor.ts';
import { ClusterFaultContext } from './cluster_fault_context.ts';
import { invariantGuarantees, type InvariantViolation, latentInvariants } from './invariants.ts';
import { memberConfigs, MemberProcess } from './process.ts';
import type { PeerResponseEnvelope, PeerCallEnvelope, StreamEnvelope } from './streams.ts';
import {
  type DamagedFrame,
  type RequestEnvelope,
  type ResponseEnvelope,
  type SnapshotEnvelope,
  Transport,
} from './transport.ts';
import { Ev, World, type WorldOptions } from './world.ts';
import { msg, type StructuredMessage } from '../../base/message.ts';

/** An invariant violation with the trace event that marks it. */
export interface TracedViolation extends InvariantViolation {
  readonly atNs: number;
  readonly event: number;
}

export class Cluster implements Endpoint {
  readonly injector: FaultInjector;
  readonly world: World;
  readonly processes: readonly MemberProcess[];
  readonly clients: readonly ClientActor[];
  readonly faultContext: ClusterFaultContext;
  readonly history: CallHistory;
  readonly violations: TracedViolation[] = [];
  /** The violations that are expected, because the disk damage exceeded what Raft tolerates. */
  readonly expected: TracedViolation[] = [];
  private violationsSeen = 0;
  /** The liveness checker. Its `check` is called after the first event at or after `nextNs`. */
  liveness: { readonly nextNs: number; check(nowNs: number): void } = {
    nextNs: Infinity,
    check: () => undefined,
  };
  private readonly transport: Transport;

  constructor(shared: SharedWorld, injector: FaultInjector, options: WorldOptions) {
    this.injector = injector;
    this.world = new World(shared, options);
    this.transport = new Transport(this.world);
    const ids = Array.from({ length: this.world.machines }, (_, i) => nodeId(i + 1));
    this.processes = memberConfigs(options).map(
      (config) => new MemberProcess(this.world, this.transport, config),
    );
    for (const [position, directory] of (options.imported ?? []).entries()) {
      loadImage(this.process(position + 1).disk, directory);
    }
    // Operation 0 stands for requests that belong to no client.
    shared.nextOperationId();
    this.history = new CallHistory(options.clients, () => shared.nextOperationId());
    this.clients = Array.from(
      { length: options.clients },
      (_, i) => new ClientActor(this.world, this.transport, i + 1, ids, this.history),
    );
    this.faultContext = new ClusterFaultContext(this.world, this.transport, this.processes, this.clients);
    const { invariants, v2, v2Watches } = this.world;
    v2.sender = (member, call, request) => this.processes[member - 1]?.v2Request(call, request) ?? false;
    v2Watches.opener = (member, request) => this.processes[member - 1]?.v2Watch(request) ?? null;
    invariants.expects = (violation) => this.faultContext.copies.expects(violation);
    this.world.onInternalRequest = (member, request) =>
      this.history.addInternalRequest(`n${member}`, request, this.world.scheduler.nowNs);
    invariants.logs.forgives = (member) => this.faultContext.copies.forgives(member);
    for (const endpoint of [...ids, ...this.clients.map((client) => client.endpoint)])
      shared.routes[endpoint] = this;
    shared.observe(() => this.check());
  }

  // --- Running the simulation and routing its events

  /** Runs the simulation until `untilNs`, or until `stop` returns true. See `World.run`. */
  run(untilNs: number, stop: (() => boolean) | null = null): void {
    this.world.shared.run(untilNs, stop);
  }

  private check(): void {
    const { nowNs } = this.world.scheduler;
    if (nowNs >= this.liveness.nextNs) this.liveness.check(nowNs);
    const { violations, expected } = this.world.invariants;
    if (violations.length + expected.length > this.violationsSeen) this.traceViolations();
  }

  /** Adds new violations to the trace, with the current time. */
  traceViolations(): void {
    const { invariants, trace } = this.world;
    // Treat the most recent trace event as the cause of the new violations.
    const cause = trace.length - 1;
    for (const violation of invariants.violations.slice(this.violations.length)) {
      const event = this.world.shared.addEvent(
        'violation',
        invariantGuarantees[violation.invariant].id,
        cause,
      );
      this.violations.push({ ...violation, atNs: trace.nowNs, event });
      if (!latentInvariants.has(violation.invariant)) this.world.shared.endFaultsEarly();
    }
    for (const violation of invariants.expected.slice(this.expected.length)) {
      const event = this.world.shared.addEvent('note', invariantGuarantees[violation.invariant].id, cause);
      this.expected.push({ ...violation, atNs: trace.nowNs, event });
    }
    this.violationsSeen = invariants.violations.length + invariants.expected.length;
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
        this.process(target).onEvent(kind, a, b, payload);
        return;
      case Ev.request:
        this.deliverRequest(target, a, b, payload as RequestEnvelope);
        return;
      case Ev.response:
        this.deliverResponse(target, a, b, payload as ResponseEnvelope);
        return;
      case Ev.clientTimer:
        this.client(target).timer(a, b);
        return;
      case Ev.clientWake:
        this.client(target).wake(a);
        return;
      case Ev.clientTake:
        this.client(target).takeOne(a);
        return;
      default:
        this.dispatchRare(kind, target, a, b, payload);
    }
  }

  private dispatchRare(kind: number, target: number, a: number, b: number, payload: unknown): void {
    if (kind === Ev.boot) {
      if (!this.faultContext.copies.postponesStart(target, b)) this.process(target).boot(b);
    } else if (kind === Ev.snapshot) this.deliverSnapshot(target, a, b, payload as SnapshotEnvelope);
    else if (kind === Ev.peerRequest) this.deliverPeerCall(target, a, payload as PeerCallEnvelope);
    else if (kind === Ev.peerResponse)
      this.deliverPeerResponse(target, a, b, payload as PeerResponseEnvelope);
    else if (kind === Ev.stream) this.deliverFrame(target, payload as StreamEnvelope);
    else if (kind === Ev.corrupted) this.transport.corruption.arrive(target, a, b, payload as DamagedFrame);
    else if (kind === Ev.snapshotSent) this.process(target).snapshotSent(a, b, payload as boolean);
  }

  private process(member: number): MemberProcess {
    return this.processes[member - 1] as MemberProcess;
  }

  private client(endpoint: number): ClientActor {
    return this.clients[endpoint - this.world.shared.sizes.machines - 1] as ClientActor;
  }

  /**
   * Returns the process that currently receives Raft messages for a member's address. If that member is down,
   * it may be another member that has taken over the address.
   */
  private at(address: number): MemberProcess {
    const process = this.process(address);
    const standIn = process.isUp ? 0 : this.world.standInOf(address);
    return standIn > 0 && this.process(standIn).isUp ? this.process(standIn) : process;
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
      process.isUp,
    );
    if (message !== null) process.message(message, this.transport.arrivalEvent);
  }

  private deliverSnapshot(to: number, sendEvent: number, from: number, envelope: SnapshotEnvelope): void {
    const process = this.process(to);
    if (process.defer(Ev.snapshot, sendEvent, from, envelope)) return;
    const message = this.transport.arriveSnapshot(to, sendEvent, from, envelope, process.isUp);
    if (message !== null) process.snapshot(message, envelope.database, this.transport.arrivalEvent);
  }

  private deliverPeerCall(to: number, sendEvent: number, envelope: PeerCallEnvelope): void {
    const process = this.process(to);
    if (process.defer(Ev.peerRequest, sendEvent, envelope.from, envelope)) return;
    const id = this.transport.peers.arrive(to, envelope, process.isUp);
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
    if (row < 0) return;
    if (process.takesConnections) {
      process.request(envelope, row);
    } else {
      // The port is closed, so the connection is refused and the request certainly had no effect.
      const { call, operation, client } = envelope;
      this.transport.sendResponse(row, to, client, { call, operation, response: null });
    }
  }

  private deliverResponse(to: number, sendEvent: number, from: number, envelope: ResponseEnvelope): void {
    const row = this.transport.arriveCall(to, sendEvent, from, envelope.operation, false);
    if (row >= 0) this.client(to).response(envelope);
  }

  // --- Checks at the end of a run

  /**
   * Returns the keys that the history's single-key requests name, sorted. Keys that are not valid UTF-8 are
   * left out.
   */
  keysUsed(): string[] {
    return this.history.keys();
  }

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
        return msg('convergence/member-down', '{member} is not running', { member: `n${number}` });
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
        return msg('convergence/state-differs', 'the state of {member} differs from that of {other}', {
          member: `n${number}`,
          other: `n${first?.number}`,
        });
    }
    return null;
  }

  // --- the state of the members

  disk(member: number): VirtualDisk {
    return this.process(member).disk;
  }

  get members(): readonly number[] {
    const { members } = this.world.roster;
    const machines = this.processes.length;
    // A client can add a member at an address that has no machine.
    return (members.at(-1) ?? 0) <= machines ? members : members.filter((member) => member <= machines);
  }

  get spares(): readonly number[] {
    return this.processes
      .filter(({ incarnation, number }) => incarnation === 0 && !this.members.includes(number))
      .map(({ number }) => number);
  }

  isLearner(member: number): boolean {
    return this.world.roster.learners.includes(member);
  }

  endpointOfClient(client: number): number {
    return this.world.shared.endpointOfClient(client);
  }

  leader(): number {
    let leader = 0;
    let term = 0;
    for (const { member, paused, number } of this.processes) {
      if (member === null || paused || member.role !== 'leader' || member.term <= term) continue;
      leader = number;
      term = member.term;
    }
    return leader;
  }

  believesItLeads(member: number): boolean {
    return this.process(member).member?.role === 'leader';
  }

  isUp(member: number): boolean {
    const process = this.process(member);
    return process.isUp || process.booting;
  }

  isPaused(member: number): boolean {
    return this.process(member).paused;
  }

  commitIndex(member: number): number {
    return member === 0 ? 0 : (this.process(member).member?.commitIndex ?? 0);
  }
}
