/** Checks that a deposed leader stops renewing leases, and that a leader expires each lease on time. */
import { spreadMsOf } from '../checkers/store/lease_lives.ts';
import { nsPerMs, nsPerSecond } from '../../../../core/limits.ts';
import type { Lease } from '../../../../core/store/lease/lease.ts';
import { msg } from '../../../base/message.ts';
import type { Timing } from './timing.ts';
import type { OrderingInvariant, ReportViolation } from './ordering_guarantees.ts';

/**
 * For how long a deposed leader may keep renewing leases. A leader without a quorum steps down within two
 * election timeouts, and the new leader extends all leases to cover that time.
 */
const deposedLeaderNs = ({ roundMs }: Timing): number => 2.5 * roundMs * nsPerMs;
/**
 * By how much a lease's deadline may exceed its TTL. A new leader extends leases by an election timeout, and
 * by more if very many would expire together.
 */
const leaseSlackMs = ({ electionMs }: Timing): number => electionMs + 2000;

export class LeaseInvariants {
  /** The most leases that a leader has had. */
  private leasesMax = 0;
  /** By lease: the last TTL and deadline that were returned to its client. */
  private readonly leaseDeadlines = new Map<bigint, { readonly ttl: number; readonly untilNs: number }>();
  private newestTerm = 0;
  private newestLeader = 0;
  private electedNs = 0;
  private readonly nameOf: (member: number) => string;
  private readonly report: ReportViolation;
  private readonly checkCounts: Record<OrderingInvariant, number>;
  private readonly timing: Timing;

  constructor(
    nameOf: (member: number) => string,
    report: ReportViolation,
    checkCounts: Record<OrderingInvariant, number>,
    timing: Timing,
  ) {
    this.nameOf = nameOf;
    this.report = report;
    this.checkCounts = checkCounts;
    this.timing = timing;
  }

  onLeader(member: number, term: number, nowNs: number): void {
    if (term <= this.newestTerm) return;
    this.newestTerm = term;
    this.newestLeader = member;
    this.electedNs = nowNs;
  }

  /**
   * Called when a member that considers itself the leader renews a lease. The TTL counts from the request, so
   * a pause that only delays the response does no harm.
   */
  onRenewal(member: number, term: number, arrivedNs: number): void {
    this.checkCounts.leadersRenew++;
    const sinceNs = arrivedNs - this.electedNs;
    if (term >= this.newestTerm || sinceNs < deposedLeaderNs(this.timing)) return;
    const description = msg(
      'etcd/renewal-by-deposed-leader',
      '{member} renewed a lease as the leader of term {term}, but {newestLeader} was elected in term {newestTerm} {elapsedMs} ms earlier',
      {
        member: this.nameOf(member),
        term,
        newestLeader: this.nameOf(this.newestLeader),
        newestTerm: this.newestTerm,
        elapsedMs: Math.round(sinceNs / nsPerMs),
      },
    );
    this.report('leadersRenew', description, [member]);
  }

  /**
   * Records the TTL that a member returned for a lease request that arrived at `arrivedNs`. A deposed
   * leader's responses are ignored, because the new leader does not know about them.
   */
  onLeaseResponse(
    term: number,
    { ID, TTL: ttl }: { readonly ID: bigint; readonly TTL: number },
    arrivedNs: number,
  ): void {
    if (term >= this.newestTerm) this.leaseDeadlines.set(ID, { ttl, untilNs: arrivedNs + ttl * nsPerSecond });
  }

  /**
   * Checks that a leader would expire each lease neither too early nor too late. Call it only while all
   * clocks are accurate.
   */
  onLeaseTimes(
    leader: number,
    term: number,
    leases: readonly Pick<Lease, 'id' | 'ttl' | 'remainingTtl' | 'expiryMs'>[],
    nowNs: number,
  ): void {
    this.leasesMax = Math.max(this.leasesMax, leases.length);
    if (term < this.newestTerm) return;
    this.checkCounts.leaseTimes++;
    for (const { id, ttl, remainingTtl, expiryMs } of leases) {
      const deadline = this.leaseDeadlines.get(id);
      // If the lease has a checkpointed remaining TTL, a new leader would use it, so the lease could end that
      // early.
      const endMs = remainingTtl > 0 ? Math.min(expiryMs, nowNs / nsPerMs + remainingTtl * 1000) : expiryMs;
      // Compare with the deadline given to the client only if the TTL is the same. A different TTL means that
      // the lease id was granted again.
      const earlyMs = deadline?.ttl === ttl ? deadline.untilNs / nsPerMs - endMs : 0;
      const lateMs = expiryMs - (nowNs / nsPerMs + ttl * 1000);
      if (earlyMs >= 1)
        this.report(
          'leaseTimes',
          msg(
            'etcd/lease-deadline-early',
            '{leader} would expire lease {lease} {earlyMs} ms before the deadline given to its client',
            { leader: this.nameOf(leader), lease: String(id), earlyMs: Math.round(earlyMs) },
          ),
          [leader],
        );
      else if (lateMs > leaseSlackMs(this.timing) + spreadMsOf(this.leasesMax))
        this.report(
          'leaseTimes',
          msg(
            'etcd/lease-deadline-late',
            '{leader} would expire lease {lease} {lateMs} ms later than its TTL allows',
            { leader: this.nameOf(leader), lease: String(id), lateMs: Math.round(lateMs) },
          ),
          [leader],
        );
    }
  }
}
