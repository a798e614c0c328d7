/**
 * The parts of a cluster that do not depend on which implementation of etcd its members run: the clients and
 * their history, the violations, the limits on disk damage, and the view that the nemesis has of the members.
 * `Cluster` runs detcd's own etcd, and upstream/cluster.ts runs etcd's releases.
 */
import type { ClientRequest, ClientResponse } from '../../../../core/api/rpcs.ts';
import { nodeId } from '../../../../core/base/ids.ts';
import { nsPerMs } from '../../../../core/limits.ts';
import type { FaultInjector } from '../../../run/machines/fault_injector.ts';
import type { ClusterRestore } from '../../../trace/run_info.ts';
import type { VirtualDisk } from '../../../world/disk/disk.ts';
import { type DiskImage, loadImage } from '../../../world/disk/image.ts';
import type { ApiSettings } from '../checkers/api/model.ts';
import { CallHistory } from '../clients/call_history.ts';
import { ClientActor, type ClientTransport } from '../clients/client_actor.ts';
import type { EtcdFaultContext } from '../faults/context.ts';
import { invariantGuarantees, type InvariantViolation, latentInvariants } from '../invariants/invariants.ts';
import { LogCopies } from '../state/log_copies.ts';
import type { EtcdMachine } from '../state/machine.ts';
import type { CommittedEntry, ClusterState } from '../state/cluster_state.ts';
import { CalmTracker } from './calm.ts';
import type { Era } from './eras.ts';
import { StepResults } from './step_results.ts';

/** Receives a response, or null if the member has certainly not received the request. */
export type Respond = (response: ClientResponse | null) => void;

/** An invariant violation with the trace event that marks it. */
export interface TracedViolation extends InvariantViolation {
  readonly atNs: number;
  readonly event: number;
}

/** The members and clients of one run. */
export abstract class BaseCluster<Machine extends EtcdMachine = EtcdMachine> {
  readonly injector: FaultInjector;
  readonly clusterState: ClusterState;
  /** The members and spares, by number from 1. */
  readonly processes: readonly Machine[];
  readonly clients: readonly ClientActor[];
  readonly history: CallHistory;
  readonly copies: LogCopies;
  readonly calm: CalmTracker;
  /** Each restore adds one. */
  readonly eras: [Era, ...Era[]];
  readonly restores: ClusterRestore[] = [];
  readonly steps = new StepResults();
  /** The cluster id for the next restore. */
  abstract readonly restoredId: bigint;
  abstract readonly faultContext: EtcdFaultContext;
  readonly violations: TracedViolation[] = [];
  /** See `LogCopies.isDiskEffect`. */
  readonly diskEffects: TracedViolation[] = [];
  /** Whether an invariant was violated, apart from known panics. */
  isBroken = false;
  /** See `ApiSettings.mayHashDifferently`. */
  mayHashDifferently: ApiSettings['mayHashDifferently'] = () => false;
  /** Whether a violation is a known panic. The run goes on after one, so that it hides nothing. */
  isKnownPanic: (violation: TracedViolation) => boolean = () => false;
  /** See `ApiSettings.tolerates`. */
  abstract readonly tolerates: ApiSettings['tolerates'];
  private violationsSeen = 0;

  constructor(
    clusterState: ClusterState,
    injector: FaultInjector,
    processes: readonly Machine[],
    transport: ClientTransport,
    images: readonly DiskImage[] = clusterState.options.imported ?? [],
  ) {
    const { world, options, invariants, databaseSize } = clusterState;
    this.injector = injector;
    this.clusterState = clusterState;
    this.processes = processes;
    for (const [position, directory] of images.entries()) loadImage(this.disk(position + 1), directory);
    if (databaseSize !== undefined)
      for (const { number, disk } of processes)
        disk.paddingNs = (path) => databaseSize.onSync(number, path, this.leader());
    // Upstream etcd has timers of minutes, but a property must have the same deadline on both etcds.
    for (const { number } of processes) world.timeouts.serviceMachines.add(number);
    // Operation 0 stands for requests that belong to no client.
    world.nextOperationId();
    this.history = new CallHistory(options.clients, () => world.nextOperationId());
    const ids = processes.map(({ number }) => nodeId(number));
    this.clients = Array.from(
      { length: options.clients },
      (_, i) => new ClientActor(clusterState, transport, i + 1, ids, this.history),
    );
    // An operator adds a new member to the clients' endpoints, so its connections begin without a backoff.
    const announce = (spare: number): void =>
      world.after(clusterState.timing.roundMs * nsPerMs, () => {
        if (!this.serves(spare)) announce(spare);
        else for (const client of this.clients) client.reconnect(spare);
      });
    ids.slice(options.members).forEach(announce);
    const origin = { backup: null, bumpRevision: 0, founders: clusterState.roster.voters, firstIndex: 0 };
    this.eras = [{ ...origin, startNs: 0, start: { calls: -1, exchanges: 0 } }];
    this.copies = new LogCopies(clusterState, processes);
    invariants.isDiskEffect = (violation) => this.copies.isDiskEffect(violation);
    invariants.logs.forgives = (member) => this.copies.hasForgotten(member);
    clusterState.exchanges.calm = this.calm = new CalmTracker(this);
    // A narrow window makes a member wait a round trip for every few responses.
    clusterState.readsAtOnce = (endpoint) =>
      !clusterState.hasChanged('clientWatchWindow') &&
      this.clients.some((each) => each.endpoint === endpoint && each.readsAtOnce);
    clusterState.onInternalRequest = (member, request) =>
      this.history.addInternalRequest(`n${member}`, request, clusterState.scheduler.nowNs);
  }

  /**
   * Sends a member a linearizable read that belongs to no client. Returns the call's number in
   * `clusterState.admin`, or 0 if the member does not accept requests now.
   */
  abstract sendRead(via: number, key: string): number;

  /** Returns the index of the last entry in a member's log, or 0 if it is not known. */
  abstract lastIndex(member: number): number;

  /** Returns the log by index, as far as it was observed. The checkers take it as a hint only. */
  abstract committedEntries(): readonly CommittedEntry[];

  /** Returns the id in etcd's API of the member that a machine starts with. */
  abstract firstIdOf(machine: number): bigint;

  /** Sends a member a request that belongs to no client, as root. `respond` may never be called. */
  abstract request(via: number, request: ClientRequest, cause: number, respond: Respond): void;

  /** Fetches a member's database (etcdctl snapshot save). `receive` gets null if that fails. */
  abstract downloadSnapshot(via: number, cause: number, receive: (database: Uint8Array | null) => void): void;

  /** Forgets what was observed of the members, because a new cluster starts on the machines `founders`. */
  resetMembers(founders: readonly number[]): void {
    const { roster, invariants, facts } = this.clusterState;
    const usable = [...founders, ...this.spares];
    roster.reset(
      founders,
      this.processes.map(({ number }) => number).filter((each) => !usable.includes(each)),
    );
    facts.onRestore();
    invariants.reset();
    invariants.logs.forgives = (member) => this.copies.hasForgotten(member);
  }

  get era(): Era {
    return this.eras.at(-1) as Era;
  }

  /** Runs the simulation until `untilNs`, or until `stop` returns true. See `World.run`. */
  run(untilNs: number, stop: (() => boolean) | null = null): void {
    this.clusterState.world.run(untilNs, stop);
  }

  protected get hasNewViolations(): boolean {
    const { violations, diskEffects } = this.clusterState.invariants;
    return violations.length + diskEffects.length > this.violationsSeen;
  }

  /** Adds new violations to the trace, with the current time. */
  traceViolations(): void {
    const { invariants, trace } = this.clusterState;
    // Treat the most recent trace event as the cause of the new violations.
    const cause = trace.length - 1;
    for (const violation of invariants.violations.slice(this.violations.length)) {
      const event = this.clusterState.world.addEvent(
        'violation',
        invariantGuarantees[violation.invariant].id,
        cause,
      );
      const traced = { ...violation, atNs: trace.nowNs, event };
      this.violations.push(traced);
      if (this.isKnownPanic(traced)) {
        invariants.violationsKept++;
        continue;
      }
      this.isBroken = true;
      if (!latentInvariants.has(violation.invariant)) this.clusterState.world.endFaultsEarly();
    }
    for (const violation of invariants.diskEffects.slice(this.diskEffects.length)) {
      const event = this.clusterState.world.addEvent(
        'note',
        invariantGuarantees[violation.invariant].id,
        cause,
      );
      this.diskEffects.push({ ...violation, atNs: trace.nowNs, event });
    }
    this.violationsSeen = invariants.violations.length + invariants.diskEffects.length;
  }

  protected process(member: number): Machine {
    return this.processes[member - 1] as Machine;
  }

  protected client(endpoint: number): ClientActor {
    return this.clients[endpoint - this.clusterState.world.sizes.machines - 1] as ClientActor;
  }

  /**
   * Returns the keys that the history's single-key requests name, sorted. Keys that are not valid UTF-8 are
   * left out.
   */
  keysUsed(): string[] {
    return this.history.keys();
  }

  // --- the state of the members

  disk(member: number): VirtualDisk {
    return this.process(member).disk;
  }

  get members(): readonly number[] {
    const { members } = this.clusterState.roster;
    const machines = this.processes.length;
    // A client can add a member at an address that has no machine.
    return (members.at(-1) ?? 0) <= machines ? members : members.filter((member) => member <= machines);
  }

  /** The number of voters, including those that have no machine. */
  get voterCount(): number {
    return this.clusterState.roster.voters.length;
  }

  get spares(): readonly number[] {
    return this.processes
      .filter(({ incarnation, number }) => incarnation === 0 && !this.members.includes(number))
      .map(({ number }) => number)
      .filter((number) => !this.clusterState.roster.retired.includes(number));
  }

  isLearner(member: number): boolean {
    return this.clusterState.roster.learners.includes(member);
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

  /** Whether the member takes requests, with or without a leader. */
  serves(member: number): boolean {
    return this.faultContext.machine(member).serves;
  }

  /** Whether the member serves clients, in the term of a running leader. */
  isHealthy(member: number): boolean {
    const leader = this.leader();
    if (leader === 0 || !this.serves(member)) return false;
    const [own, led] = [this.process(member).member, this.process(leader).member];
    return own?.term === led?.term && own?.isStopping === false && own.hasJoined !== false;
  }

  get electionMs(): number {
    return this.clusterState.timing.electionMs;
  }

  get restartMs(): number {
    const { stopMs, progressMs, catchUpMs } = this.clusterState.timing;
    return Math.max(stopMs, progressMs, catchUpMs);
  }

  isPaused(member: number): boolean {
    return this.process(member).paused;
  }

  commitIndex(member: number): number {
    return member === 0 ? 0 : (this.process(member).member?.commitIndex ?? 0);
  }
}
