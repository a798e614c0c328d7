import { nsPerMs } from '../../../../core/limits.ts';
import type { BaseCluster } from './base_cluster.ts';

/** How long the backlog may grow, while restarted members read their logs and proposals in flight arrive. */
const backlogGrowthMs = 1000;

/**
 * The deadline of a step of the recovery phase. It restarts whenever the backlog shrinks. The backlog is
 * the entries that were in some log in the step's first second, and that a member has yet to append or apply.
 *
 * No fixed time is enough for a backlog: with some knob values, the leader replicates one entry per round
 * trip. Later entries do not count, so a cluster that is busy without recovering still misses the deadline.
 */
export class RecoveryDeadline {
  private readonly cluster: BaseCluster;
  private readonly timeoutNs: number;
  private readonly mustRecover: boolean;
  private readonly growthEndNs: number;
  private lastIndex = 0;
  private lastBacklog = 0;
  /**
   * How many more appends and applies may restart the deadline. The backlog grows again if a member restarts
   * or truncates its log, and a member that does so forever must not postpone the deadline forever.
   */
  private allowance = 0;
  private endNs: number;

  constructor(cluster: BaseCluster, timeoutMs: number, startNs = cluster.world.scheduler.nowNs) {
    this.cluster = cluster;
    this.timeoutNs = timeoutMs * nsPerMs;
    this.endNs = startNs + this.timeoutNs;
    this.mustRecover = !cluster.isBroken && cluster.copies.safetyLostNs < 0;
    this.growthEndNs = cluster.world.scheduler.nowNs + backlogGrowthMs * nsPerMs;
    this.observeBacklog();
  }

  /** Whether the time is up, for a step that polls. */
  hasPassed(): boolean {
    this.observeBacklog();
    return this.cluster.world.scheduler.nowNs >= this.endNs;
  }

  /** Allows at least the whole timeout from now. */
  restart(): void {
    this.endNs = Math.max(this.endNs, this.cluster.world.scheduler.nowNs + this.timeoutNs);
  }

  /** Runs the simulation until `isDone` returns true, or the time is up. */
  runUntil(isDone: () => boolean): void {
    // With a stop condition, the clock stays at the last event, so it may never reach the deadline itself.
    while (!isDone() && this.cluster.world.scheduler.nextNs <= this.endNs)
      this.cluster.run(this.endNs, () => {
        this.observeBacklog();
        return isDone();
      });
  }

  private observeBacklog(): void {
    // A cluster that is not required to recover gets no extra time.
    if (!this.mustRecover) return;
    const { cluster } = this;
    if (cluster.world.scheduler.nowNs <= this.growthEndNs) {
      for (const member of cluster.members)
        this.lastIndex = Math.max(this.lastIndex, cluster.lastIndex(member));
      this.allowance = 2 * this.lastIndex * cluster.members.length;
    }
    const backlog = this.backlog();
    if (backlog < this.lastBacklog && this.allowance > 0) {
      this.allowance -= this.lastBacklog - backlog;
      this.restart();
    }
    this.lastBacklog = backlog;
  }

  /** Counts the appends and the applies that are left, over all members. */
  private backlog(): number {
    const { cluster, lastIndex } = this;
    let count = 0;
    for (const { member, number } of cluster.processes) {
      count += Math.max(0, lastIndex - cluster.lastIndex(number));
      count += Math.max(0, lastIndex - (member?.appliedIndex ?? 0));
    }
    return count;
  }
}
