/**
 * Decides whether a fault can block progress at one liveness poll. That is a weaker condition than calm
 * (cluster/calm.ts): a quorum must elect a leader, and a follower must catch up, while other faults are
 * active.
 */
import { nsPerMs } from '../../../../core/limits.ts';
import { MessageType } from '../../../../core/raft/message.ts';
import { isFaultless } from '../../../world/disk/faults.ts';
import { hasUsualLinks } from '../cluster/calm.ts';
import type { Cluster } from './cluster.ts';
import type { MemberProcess } from './member/process.ts';

/** The time between two liveness polls. */
export const pollIntervalMs = 100;
export const pollIntervalNs = pollIntervalMs * nsPerMs;
/**
 * A member whose disk syncs take longer than this on average does not count as healthy, so most liveness
 * deadlines do not apply to it.
 */
const slowSyncNs = 10 * nsPerMs;

/** The members and the network at one poll. Most deadlines apply only to the members in `healthy`. */
export class ClusterHealth {
  readonly leaders: readonly MemberProcess[];
  /** The members that are running with a healthy disk and an accurate clock. */
  readonly healthy: readonly MemberProcess[];
  /** The time since which all members have been calm. No fault has affected a request that arrived later. */
  readonly calmSinceNs: number;
  /**
   * The last time at which a watcher on any member was lagging behind the store or waiting for a future
   * revision.
   */
  laggedNs = 0;
  /** When a change of users or roles was last observed. */
  authChangedNs = 0;
  /** Whether all links have their fault-free parameters, and none is clogged or still delivers late. */
  readonly isNetworkHealthy: boolean;
  readonly cluster: Cluster;
  private readonly voters: readonly number[];

  constructor(cluster: Cluster) {
    const { scheduler, timing } = cluster.clusterState;
    this.cluster = cluster;
    // The deadlines of a calm cluster do not allow for slow links.
    this.calmSinceNs = timing.lagMs === 0 ? cluster.calm.allCalmSinceNs() : Infinity;
    const { links, slowestLinks } = cluster.clusterState.world;
    // A delay is at most its minimum and seven times its mean.
    const dueNs = scheduler.nowNs + slowestLinks.delayMinNs + 7 * links.delayMeanNs + pollIntervalNs;
    this.isNetworkHealthy = hasUsualLinks(cluster.clusterState, dueNs);
    this.voters = cluster.clusterState.roster.voters;
    this.leaders = cluster.processes.filter(
      ({ member, paused, clock }) =>
        member?.role === 'leader' && !member.isStopping && !paused && clock.isTrue,
    );
    const { members } = cluster;
    this.healthy = cluster.processes.filter(({ number, serves, clock, disk }) => {
      const { syncMinNs, syncMeanNs } = disk.latency;
      // Syncs that were queued while the disk was slow still take their time.
      const hasBacklog = disk.busyUntilNs > scheduler.nowNs + pollIntervalNs;
      const isFast = syncMinNs + syncMeanNs <= slowSyncNs && !disk.stalled && !hasBacklog;
      const isGood = isFast && isFaultless(disk.faults);
      const awaitsSnapshot = cluster.clusterState.databaseSize?.receivers.includes(number) === true;
      return serves && clock.isTrue && isGood && !awaitsSnapshot && members.includes(number);
    });
  }

  get hasLeader(): boolean {
    return this.cluster.processes.some(({ member }) => member?.role === 'leader');
  }

  private process(member: number): MemberProcess | undefined {
    return this.cluster.processes[member - 1];
  }

  /**
   * Whether the leader is cut off from a quorum of voters. Returns false if the leader recently received a
   * follower's response, because an injected fault may be replaying old responses.
   */
  isCutOffFromQuorum({ number, member, messages }: MemberProcess): boolean {
    const { network, scheduler } = this.cluster.clusterState;
    if (scheduler.nowNs - messages.followerResponseNs <= 2 * pollIntervalNs) return false;
    const config = member?.configuration ?? null;
    if (config === null || config.outgoing.length > 0) return false;
    const reachable = config.voters.filter((voter) => {
      const other = this.process(voter);
      if (voter === number || other === undefined) return voter === number;
      const canRespond = [MessageType.appResp, MessageType.heartbeatResp].some((type) =>
        network.isOpen(voter, number, type),
      );
      return other.takesMessages && !other.paused && canRespond;
    });
    return reachable.length * 2 <= config.voters.length;
  }

  areConnected(one: number, other: number): boolean {
    const { network } = this.cluster.clusterState;
    return !network.isDisturbed(one, other) && !network.isDisturbed(other, one);
  }

  /** Whether a quorum of voters is healthy and each of them can reach every running member. */
  get hasQuorum(): boolean {
    if (!this.isNetworkHealthy) return false;
    const running = this.cluster.processes.filter(({ isUp }) => isUp);
    const healthy = this.healthy.filter(
      ({ number }) =>
        this.voters.includes(number) && running.every((other) => this.areConnected(number, other.number)),
    );
    return healthy.length * 2 > this.voters.length;
  }

  /** The healthy followers that lag behind a healthy leader that they can reach. */
  get laggingFollowers(): readonly MemberProcess[] {
    if (!this.isNetworkHealthy) return [];
    return this.healthy.filter(({ number, member }) => {
      const leader = this.leaders.find((each) => each.number === member?.leader);
      if (leader === undefined || member === null || !this.healthy.includes(leader)) return false;
      return (
        this.areConnected(number, leader.number) && member.commitIndex < (leader.member?.commitIndex ?? 0)
      );
    });
  }
}
