/**
 * Tracks when a cluster has no reason to leave a request unanswered. It uses only what the simulator sees on
 * both implementations of etcd.
 *
 * A member is disturbed by a fault of the network, by a change of roles or members, and by a problem of its
 * own, of the leader, or of so many voters that the others are no quorum. It is calm one round after the last
 * disturbance. A faulty minority disturbs only itself:
 *
 *     n1 (leader)   ------------------------------------
 *     n2            ------------------------------------
 *     n3            ---- killed ... restarted, behind ...|<- round ->|-------      (- is calm)
 */
import { healthIntervalMs, nsPerMs } from '../../../../core/limits.ts';
import type { FaultInjector } from '../../../run/machines/fault_injector.ts';
import { argument, Kind } from '../../../trace/kinds.ts';
import { defaultDiskLatency, isFaultless } from '../../../world/disk/faults.ts';
import type { Calm, Connectivity } from '../checkers/api/exchanges.ts';
import { etcdFaults } from '../faults/index.ts';
import type { EtcdMachine } from '../state/machine.ts';
import type { ClusterState } from '../state/cluster_state.ts';
import { checkMajority } from '../../../faults/majority.ts';

/** The parts of a `BaseCluster` that show its disturbances. */
interface ObservedCluster {
  readonly clusterState: ClusterState;
  readonly injector: Pick<FaultInjector, 'tcp' | 'resolver'>;
  readonly processes: readonly EtcdMachine[];
  readonly clients: readonly { readonly endpoint: number }[];
  readonly copies: { isDamaged(member: number): boolean };
  readonly members: readonly number[];
  readonly voterCount: number;
  leader(): number;
  isHealthy(member: number): boolean;
  commitIndex(member: number): number;
  lastIndex(member: number): number;
}

/** The `disturbs` of etcd's faults. A generic fault disturbs its `member`, or else the whole cluster. */
const disturbedByKind = new Map(etcdFaults.map(({ kind, disturbs }) => [kind as string, disturbs]));
/** The trace events after which a member may have dropped requests, or restarted its leases and watches. */
const changeKinds: ReadonlySet<number> = new Set([Kind.role, Kind.snapshotInstalled]);
/** How long a member takes to give up a silent connection to a peer (etcd: ConnReadTimeout). */
const peerTimeoutMs = 5000;

/**
 * Whether all links have the scenario's parameters, none is clogged, and none still delivers after `dueNs`.
 * Partitions do not count.
 */
export function hasUsualLinks({ network, scheduler, world }: ClusterState, dueNs: number): boolean {
  return (
    network.hasParameters(world.links) &&
    !network.hasOwnSettings() &&
    !network.isClogged(scheduler.nowNs) &&
    !network.hasBacklog(dueNs)
  );
}

/** The disturbances of one cluster. */
export class CalmTracker implements Calm {
  /** The removal of a member counts too, because its process ends with whatever it has received. */
  hasHadFault = false;
  private readonly cluster: ObservedCluster;
  private networkNs = -Infinity;
  private changeNs = 0;
  /** By machine: its last problem of its own, which may last into the future. */
  private readonly ownNs: number[];
  private readonly reloadsNs = new Map<number, number>();
  private rolesNs = 0;
  private readonly faulted = new Set<number>();
  /** The machines that had a problem at the last poll, and have not been found sound since. */
  private readonly impaired = new Set<EtcdMachine>();
  private members: readonly number[] = [];
  private backlogged = new Set<object>();
  private rows = 0;
  private nextPollNs = 0;
  private previous = { ns: 0, lastIndex: 0, commitIndexes: [] as number[] };
  private voters = { list: [] as readonly number[], count: 0 };

  constructor(cluster: ObservedCluster) {
    const { world, scheduler, exchanges } = cluster.clusterState;
    this.cluster = cluster;
    this.ownNs = [0, ...cluster.processes.map(() => 0)];
    world.observe(() => {
      if (scheduler.nowNs < this.nextPollNs) return;
      this.poll();
      exchanges.reportOverdue();
    });
  }

  /**
   * Without a fault, nothing is lost that must be sent again, and the members only have to hear the leader.
   */
  get settleNs(): number {
    const { roundMs, heartbeatMs, lagMs } = this.cluster.clusterState.timing;
    return (this.hasHadFault ? roundMs : heartbeatMs + lagMs) * nsPerMs;
  }

  disturbedNs(member: number): number {
    const { cluster, ownNs } = this;
    const { scheduler, roster } = cluster.clusterState;
    this.catchUp();
    const of = (each: number): number =>
      (roster.members.includes(each) ? ownNs[each] : undefined) ?? scheduler.nowNs;
    const quorumNs = roster.voters.map(of).sort((a, b) => a - b)[cluster.voterCount >> 1] ?? scheduler.nowNs;
    return Math.max(this.networkNs, this.changeNs, of(member), of(cluster.leader()), quorumNs);
  }

  reloadedNs(member: number): number {
    this.catchUp();
    return this.reloadsNs.get(member) ?? 0;
  }

  rolesChangedNs(): number {
    this.catchUp();
    return this.rolesNs;
  }

  allCalmSinceNs(): number {
    const { clusterState, members, processes } = this.cluster;
    let lastNs = 0;
    // A deadline may be shorter than the time between two polls, so the members are examined now.
    for (const machine of processes)
      if (members.includes(machine.number))
        lastNs = Math.max(
          lastNs,
          clusterState.exchanges.disturbedNs(machine.number),
          this.impairedUntilNs(machine),
        );
    return lastNs + this.settleNs;
  }

  connectivity(member: number): Connectivity {
    const { cluster } = this;
    const { scheduler, roster } = cluster.clusterState;
    const sinceNs = scheduler.nowNs - healthIntervalMs * nsPerMs - this.settleNs;
    const timeoutNs = peerTimeoutMs * nsPerMs;
    const isSteady = (each: number): boolean =>
      this.networkNs + timeoutNs < sinceNs &&
      (this.ownNs[each] ?? Infinity) + (this.faulted.has(each) ? timeoutNs : 0) < sinceNs;
    const connected = roster.voters.filter((each) => each === member || (isSteady(each) && isSteady(member)));
    return { isLeader: cluster.leader() === member, voters: cluster.voterCount, connected: connected.length };
  }

  /** Finds the disturbances that may have come and gone since the last poll. */
  private catchUp(): void {
    const { clusterState, voterCount: count } = this.cluster;
    const { trace, scheduler, roster } = clusterState;
    const { list } = this.voters;
    if (count !== this.voters.count || (list !== roster.voters && list.join() !== roster.voters.join()))
      this.changeNs = scheduler.nowNs;
    this.voters = { list: roster.voters, count };
    if (this.members !== roster.members)
      this.hasHadFault ||= this.members.some(
        (each) => each < this.ownNs.length && !roster.members.includes(each),
      );
    this.members = roster.members;
    // Without a fault, a member settles in less than the time between two polls.
    for (const machine of this.hasHadFault ? [] : this.impaired) {
      if (!roster.members.includes(machine.number)) continue;
      const isOver = this.impairedUntilNs(machine) < scheduler.nowNs;
      if (isOver) this.impaired.delete(machine);
      else this.ownNs[machine.number] = Math.max(this.ownNs[machine.number] as number, scheduler.nowNs);
    }
    for (const { kinds, length } = trace; this.rows < length; this.rows++) {
      const kind = kinds[this.rows] as number;
      if (kind === Kind.fault) this.onFault(trace.text(this.rows, argument('fault', 'text')));
      const member = trace.lanes[this.rows] as number;
      if (member >= this.ownNs.length) continue;
      if (changeKinds.has(kind)) this.changeNs = scheduler.nowNs;
      if (kind === Kind.role) this.rolesNs = trace.timesNs[this.rows] as number;
      else if (kind === Kind.recovered || kind === Kind.snapshotInstalled)
        this.reloadsNs.set(member, trace.timesNs[this.rows] as number);
    }
  }

  private onFault(text: string): void {
    const { kind, member } = JSON.parse(text) as { kind: string; member?: unknown };
    const disturbs = disturbedByKind.get(kind);
    if (disturbs === 'nothing' || kind === checkMajority.kind) return;
    const { nowNs } = this.cluster.clusterState.scheduler;
    this.hasHadFault = true;
    const hitsClient = this.cluster.clients.some(({ endpoint }) => endpoint === member);
    if (typeof member !== 'number' || disturbs === 'cluster' || hitsClient) this.networkNs = nowNs;
    else if (member < this.ownNs.length) {
      this.faulted.add(member);
      this.ownNs[member] = Math.max(this.ownNs[member] as number, nowNs);
    }
  }

  private poll(): void {
    const { cluster, ownNs, previous } = this;
    const { scheduler, timing, exchanges } = cluster.clusterState;
    const { nowNs } = scheduler;
    this.nextPollNs = nowNs + (timing.roundMs * nsPerMs) / 4;
    this.catchUp();
    const sound: number[] = [];
    for (const machine of cluster.processes) {
      const { number } = machine;
      const commitIndex = cluster.commitIndex(number);
      // A member that falls behind without a reason, and then makes no progress, has no excuse.
      const isCatchingUp =
        commitIndex < previous.lastIndex &&
        (commitIndex > (previous.commitIndexes[number] ?? 0) ||
          Math.max(ownNs[number] as number, this.networkNs, this.changeNs) + this.settleNs >= previous.ns);
      const untilNs = isCatchingUp ? nowNs : this.impairedUntilNs(machine);
      ownNs[number] = Math.max(ownNs[number] as number, untilNs);
      if (untilNs < nowNs) sound.push(number);
      else this.impaired.add(machine);
    }
    if (!this.isNetworkSound(sound)) this.networkNs = nowNs;
    const leader = cluster.leader();
    const commitIndexes = ownNs.map((_, member) => cluster.commitIndex(member));
    const lastIndex = leader && cluster.lastIndex(leader);
    if (this.hasDeliveredBacklog() && previous.lastIndex > 0)
      exchanges.onBacklog(Math.max(0, lastIndex - previous.lastIndex));
    this.previous = { ns: nowNs, lastIndex, commitIndexes };
  }

  /** Returns the time until which a member's process, disk or clock is known to have a problem. */
  private impairedUntilNs({ number, disk, clock, preemption, failpoints }: EtcdMachine): number {
    const { cluster } = this;
    const { scheduler, databaseSize, timing, roster } = cluster.clusterState;
    const { nowNs } = scheduler;
    const { syncMinNs, syncMeanNs } = disk.latency;
    const isSound =
      cluster.isHealthy(number) &&
      roster.members.includes(number) &&
      !cluster.copies.isDamaged(number) &&
      !disk.stalled &&
      isFaultless(disk.faults) &&
      syncMinNs + syncMeanNs <= defaultDiskLatency.syncMinNs + defaultDiskLatency.syncMeanNs &&
      disk.busyUntilNs < nowNs + (timing.roundMs * nsPerMs) / 10 &&
      clock.driftPpm === 0 &&
      !clock.frozen &&
      databaseSize?.receivers.includes(number) !== true;
    return Math.max(
      isSound ? 0 : nowNs,
      failpoints.awakeNs,
      preemption === null ? 0 : Math.min(nowNs, preemption.endNs) + preemption.settings.stallNs,
      databaseSize?.blockedUntilNs[number] ?? 0,
    );
  }

  /** Whether a connection has caught up since the last poll. Its old proposals then arrive at once. */
  private hasDeliveredBacklog(): boolean {
    const live = [...this.cluster.injector.tcp.live];
    const hasCaughtUp = live.some((socket) => !socket.isRetransmitting && this.backlogged.has(socket));
    this.backlogged = new Set(live.filter((socket) => socket.isRetransmitting));
    return hasCaughtUp;
  }

  /** TCP's backoff outlasts a partition, and a forgotten connection outlasts its healing. */
  private isNetworkSound(members: readonly number[]): boolean {
    const { clusterState, injector, clients } = this.cluster;
    const { network, scheduler, world, timing } = clusterState;
    const { tcp, resolver } = injector;
    const ends = [...members, ...clients.map(({ endpoint }) => endpoint)];
    for (const { local, remote, isRetransmitting } of tcp.live)
      if (isRetransmitting && ends.includes(local.machine) && ends.includes(remote.machine)) return false;
    return (
      world.links.lossPer10k === 0 &&
      hasUsualLinks(clusterState, scheduler.nowNs + (timing.roundMs * nsPerMs) / 4) &&
      network.disturbed().length + tcp.stalls.size + tcp.segmentation.size + resolver.modes.size === 0
    );
  }
}
