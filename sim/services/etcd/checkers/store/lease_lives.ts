/**
 * Derives each lease's lifetime from a history: which operations renewed it, which found it alive or gone,
 * and its latest possible expiry.
 *
 * Only a leader expires leases, and a new leader resets every TTL. A late expiry is therefore a violation
 * only if responses prove that one leader was active throughout. Response headers carry the term. Among ten
 * consecutive quorum responses of one term, at least one comes from that term's leader.
 *
 *     term 4 certainly has a leader   |-----------------------------------------------|
 *     last renewal of the lease          x
 *     its TTL                            |=========|
 *     one election timeout, by the slowest clock   |====|
 *     4 s of leader activity for the revoke             |=====|
 *     a client finds the lease alive                            x   <- violation
 */
import type { RequestOp } from '../../../../../core/api/kv.ts';
import { lowerBound, partitionPoint } from '../../../../../core/base/binary_search.ts';
import { nsPerMs, nsPerSecond, requestTimeoutMsOf } from '../../../../../core/limits.ts';
import {
  type EtcdOperation,
  type EtcdResponse,
  grantedLease,
  grantedTtl,
  headerOf,
  isLocalRead,
  type LeaseId,
} from '../history/etcd_history.ts';

/** The lifetime of one lease, as far as a history shows it. */
export interface LeaseLife {
  readonly lease: LeaseId;
  readonly ttlNs: number;
  /** The grant, then the renewals that returned a TTL, in call order. */
  readonly holds: Hold[];
  /**
   * `ends` lists the revokes that ended the lease or may have ended it. `maybeRenewed` lists the renewals
   * that got no response.
   */
  readonly ends: EtcdOperation[];
  readonly maybeRenewed: EtcdOperation[];
  /** Operations that found the lease gone. */
  readonly gone: EtcdOperation[];
  /**
   * Operations that proved that the lease existed, by attaching a key to it or by reading one of its keys.
   */
  readonly alive: EtcdOperation[];
}

interface Hold {
  readonly operation: EtcdOperation;
  readonly forNs: number;
}

export function livesOf(operations: readonly EtcdOperation[]): Map<LeaseId, LeaseLife> {
  const lives = new Map<LeaseId, LeaseLife>();
  const seen = new Set<LeaseId>();
  for (const operation of operations) {
    const { outcome } = operation;
    const lease = grantedLease(operation);
    if (outcome.status === 'fail' || lease === null) continue;
    // Skip a lease id that was granted twice, because responses could refer to either grant.
    if (seen.has(lease)) lives.delete(lease);
    const ttl = grantedTtl(operation);
    if (outcome.status !== 'ok' || ttl === undefined || seen.has(lease)) {
      seen.add(lease);
      continue;
    }
    seen.add(lease);
    const ttlNs = ttl * nsPerSecond;
    lives.set(lease, {
      lease,
      ttlNs,
      holds: [{ operation, forNs: ttlNs }],
      ends: [],
      maybeRenewed: [],
      gone: [],
      alive: [],
    });
  }
  for (const operation of operations) classify(operation, lives);
  return lives;
}

function classify(operation: EtcdOperation, lives: ReadonlyMap<LeaseId, LeaseLife>): void {
  const { input, outcome } = operation;
  if (outcome.status === 'fail') return;
  const output = outcome.status === 'ok' ? outcome.output : null;
  if (input.kind === 'lease_keep_alive') {
    const life = lives.get(input.lease_keep_alive.ID);
    if (output?.kind === 'lease_keep_alive') {
      const { TTL } = output.lease_keep_alive;
      if (TTL > 0) life?.holds.push({ operation, forNs: TTL * nsPerSecond });
      else life?.gone.push(operation);
    } else if (output === null) life?.maybeRenewed.push(operation);
    else life?.gone.push(operation);
  } else if (input.kind === 'lease_revoke') {
    const life = lives.get(input.lease_revoke.ID);
    if (output?.kind === 'error') life?.gone.push(operation);
    else life?.ends.push(operation);
  } else if (input.kind === 'put' || input.kind === 'txn') {
    if (output?.kind === 'error') {
      // A "lease not found" error does not say which lease is gone, so use it only if the request names a
      // single lease.
      const [lease, ...others] = new Set(leasesIn(input));
      if (output.error === 'leaseNotFound' && lease !== undefined && others.length === 0)
        lives.get(lease)?.gone.push(operation);
    } else if (output !== null)
      for (const lease of attachedBy(input, output)) lives.get(lease)?.alive.push(operation);
  }
  if (
    output?.kind === 'range' &&
    input.kind === 'range' &&
    input.range.serializable !== true &&
    (input.range.revision ?? 0) === 0
  ) {
    for (const { lease } of output.range.kvs) if (lease) lives.get(lease)?.alive.push(operation);
  }
}

/** The leases to which a request attaches keys, in either branch. */
export function leasesIn(input: EtcdOperation['input']): LeaseId[] {
  if (input.kind === 'put') return input.put.lease ? [input.put.lease] : [];
  return input.kind === 'txn' ? [...input.txn.success, ...input.txn.failure].flatMap(leasesIn) : [];
}

/** The leases to which the request attached a key. For a txn, only on the branch taken. */
function attachedBy(input: RequestOp, output: EtcdResponse | undefined): LeaseId[] {
  if (input.kind === 'put') return leasesIn(input);
  if (input.kind !== 'txn' || output?.kind !== 'txn') return [];
  const { succeeded, responses } = output.txn;
  const taken = succeeded ? input.txn.success : input.txn.failure;
  return taken.flatMap((each, i) => attachedBy(each, responses[i]));
}

/** An upper bound on the cluster size. etcd's FAQ recommends at most 7 members. */
const membersMax = 9;
/** If two quorum responses are at most this far apart, the leader counts as active between them. */
const stallNs = nsPerSecond;
/**
 * A leader that has been in office for this long is assumed to have applied its log, even if no lease renewal
 * proves it.
 */
const lagNs = 5 * nsPerSecond;

/**
 * The evidence in a history that one Raft term had an active leader. It covers the time from `certainNs` to
 * `lastNs`.
 */
class Leadership {
  /** The times of a chain of quorum operations, each called after the previous one returned. */
  private readonly calls: number[] = [];
  private readonly returns: number[] = [];
  /** For each of those operations, the time for which the leader had certainly been active by its return. */
  private readonly activeNs: number[] = [];
  /** The times of a chain of lease renewals, each called after the previous one returned. */
  private readonly renewalCalls: number[] = [];
  private readonly renewalReturns: number[] = [];

  /**
   * Records a completed operation that needed a quorum, unless it overlaps the previous one. Operations must
   * be added in the order in which they returned.
   */
  addQuorum(callNs: number, returnNs: number): void {
    if (callNs < (this.returns.at(-1) ?? 0)) return;
    const isSteady = returnNs - (this.calls.at(-1) ?? -Infinity) <= stallNs;
    this.activeNs.push(
      (this.activeNs.at(-1) ?? 0) + (isSteady ? returnNs - (this.returns.at(-1) as number) : 0),
    );
    this.calls.push(callNs);
    this.returns.push(returnNs);
  }

  addRenewal(callNs: number, returnNs: number): void {
    if (callNs < (this.renewalReturns.at(-1) ?? 0)) return;
    this.renewalCalls.push(callNs);
    this.renewalReturns.push(returnNs);
  }

  /**
   * The time by which this term certainly had a leader.
   *
   * One response with this term does not prove it. A member may have just learned the term from a candidate,
   * and put that term in a response that an older leader produced. In a sequence of non-overlapping calls
   * each member can do that only once. So at least one of the first `membersMax + 1` responses comes from
   * this term's leader.
   */
  get certainNs(): number {
    return this.returns[membersMax] ?? Infinity;
  }

  /** Until this time, no leader of a later term committed anything. */
  get lastNs(): number {
    return this.calls.at(-1) ?? -Infinity;
  }

  /**
   * Returns a time by which this leader was certainly running the expiry timers of all leases granted before
   * `afterNs`.
   *
   * A successful renewal proves that, because the leader first waits until it has applied its committed
   * entries. Without a renewal, it is assumed after `lagNs`. Renewals count only after `stepDownNs`, because
   * an older leader can still serve them until it steps down.
   */
  clockRunsNs(afterNs: number, stepDownNs: number): number {
    const fromNs = Math.max(afterNs, this.certainNs + stepDownNs);
    return Math.min(this.renewalReturns[lowerBound(this.renewalCalls, fromNs)] ?? Infinity, fromNs + lagNs);
  }

  /** Returns the duration for which the leader was certainly active between the two times. */
  workedNs(fromNs: number, toNs: number): number {
    const first = lowerBound(this.calls, fromNs);
    const last = partitionPoint(this.returns, (ns) => ns <= toNs) - 1;
    return first < last ? (this.activeNs[last] as number) - (this.activeNs[first] as number) : 0;
  }
}

/** Collects the evidence of an active leader for each Raft term. Empty if the responses carry no terms. */
function reignsOf(operations: readonly EtcdOperation[]): ReadonlyMap<number, Leadership> {
  const reigns = new Map<number, Leadership>();
  const completed = operations.flatMap((operation) => {
    const { outcome, returnNs, callNs, input } = operation;
    if (outcome.status !== 'ok' || returnNs === null) return [];
    const term = headerOf(outcome.output)?.raft_term ?? 0;
    return term > 0 && !isLocalRead(input) ? [{ term, callNs, returnNs, input }] : [];
  });
  completed.sort((a, b) => a.returnNs - b.returnNs || a.callNs - b.callNs);
  for (const { term, callNs, returnNs, input } of completed) {
    const reign = reigns.getOrInsertComputed(term, () => new Leadership());
    // A renewal needs no quorum, so it does not prove that the leader can commit.
    if (input.kind === 'lease_keep_alive') reign.addRenewal(callNs, returnNs);
    else reign.addQuorum(callNs, returnNs);
  }
  return reigns;
}

/**
 * How long etcd may take to revoke an expired lease: a scan every 500 ms, a retry after the request timeout,
 * and time to commit.
 */
const revokeNsOf = (electionNs: number): number =>
  (500 + requestTimeoutMsOf(electionNs / nsPerMs) + 500) * nsPerMs;
/**
 * The number of concurrent revokes (etcd's channel of 16 expired leases), and the time allowed for each
 * batch.
 */
const revokesAtOnce = 16;
const revokesNs = 500 * nsPerMs;
/**
 * etcd revokes at most 1,000 expired leases per second. If a new leader has more leases than that, it spreads
 * out their expiries to 750 per second.
 */
const revokesPerSecond = 1000;
const spreadPerSecond = 750;

/** Returns the time over which a new leader may spread the expiries of this many leases. */
export const spreadMsOf = (leases: number): number =>
  leases < revokesPerSecond ? 0 : 1000 * Math.ceil(leases / spreadPerSecond);

const million = 1_000_000;
/** If a member's clock may be slower than this (half speed), late lease expiry is not checked. */
const slowestPpm = million / 2;

interface FoundAlive {
  readonly operation: EtcdOperation;
  /** The lease's last grant or renewal. */
  readonly held: EtcdOperation;
  readonly dueNs: number;
  readonly term: number;
  /** How long the leader was certainly active after `dueNs`. */
  readonly workedNs: number;
}

/**
 * Computes the time by which each lease must have expired.
 *
 * Only a leader expires leases, and a new leader extends each lease by its full TTL plus an election timeout.
 * So a deadline exists only under a leader whose lease timers were certainly running. After the TTL, the
 * leader gets a grace period to revoke the lease. Only time in which responses prove that it could commit
 * counts towards that period.
 */
export class LeaseDeadlines {
  /** The number of leases with a provable deadline: a leader was active for long enough after their TTL. */
  boundedCount = 0;
  private readonly reigns: ReadonlyMap<number, Leadership>;
  private readonly leases: number;
  private readonly options: { readonly slowPpm: number; readonly electionNs: number };

  constructor(operations: readonly EtcdOperation[], leases: number, options: LeaseDeadlines['options']) {
    this.reigns = leases === 0 || options.slowPpm > slowestPpm ? new Map() : reignsOf(operations);
    this.leases = leases;
    this.options = options;
  }

  /** Returns the first operation that found the lease alive after its deadline, or null. */
  foundAlive(life: LeaseLife): FoundAlive | null {
    let isBounded = false;
    for (const [term, reign] of this.reigns) {
      // A new leader restarts the TTL, so renewals from before its term do not matter. The method `under`
      // accounts for renewals during the term.
      const [grant] = life.holds;
      // A leader steps down after two election timeouts without contact with a quorum.
      const runsNs = reign.clockRunsNs(
        grant?.operation.returnNs ?? Infinity,
        this.longestNs(2 * this.options.electionNs),
      );
      if (runsNs === Infinity) continue;
      const found = this.under(life, term, reign, runsNs);
      if (found !== null) return found;
      isBounded ||= this.workedNs(reign, this.dueNs(life, runsNs), reign.lastNs) > this.graceNs;
    }
    if (isBounded) this.boundedCount++;
    return null;
  }

  private under(life: LeaseLife, term: number, reign: Leadership, runsNs: number): FoundAlive | null {
    const holds = byCall(life.holds.map(({ operation }) => operation));
    // A renewal without a response may take effect at any time after its call.
    const sureUntilNs = life.maybeRenewed.reduce((least, { callNs }) => Math.min(least, callNs), Infinity);
    let heldNs = runsNs;
    let held = holds[0] as EtcdOperation;
    let next = 0;
    for (const operation of byCall([...life.alive, ...holds])) {
      const { callNs } = operation;
      if (callNs > reign.lastNs || (operation.returnNs ?? Infinity) >= sureUntilNs) break;
      for (; next < holds.length && (holds[next] as EtcdOperation).callNs < callNs; next++) {
        held = holds[next] as EtcdOperation;
        heldNs = Math.max(heldNs, held.returnNs ?? Infinity);
      }
      const dueNs = this.dueNs(life, heldNs);
      // Skip this operation if the lease was not yet due to expire. Also skip it if a renewal was called at
      // the same instant, because that renewal may have kept the lease alive.
      const other = holds[next] === operation ? holds[next + 1] : holds[next];
      if (dueNs >= callNs || other?.callNs === callNs) continue;
      const workedNs = this.workedNs(reign, dueNs, callNs);
      if (workedNs > this.graceNs) return { operation, held, dueNs, term, workedNs };
    }
    return null;
  }

  private dueNs({ ttlNs }: LeaseLife, heldNs: number): number {
    const spreadNs = spreadMsOf(this.leases) * nsPerMs;
    const { electionNs } = this.options;
    // etcd's minimum TTL is one and a half election timeouts.
    const lastsNs = Math.max(ttlNs, 1.5 * electionNs) + electionNs + spreadNs;
    return heldNs + this.longestNs(lastsNs);
  }

  private workedNs(reign: Leadership, fromNs: number, toNs: number): number {
    return fromNs < toNs ? reign.workedNs(fromNs, toNs) : 0;
  }

  private get graceNs(): number {
    return (
      this.longestNs(revokeNsOf(this.options.electionNs)) + Math.ceil(this.leases / revokesAtOnce) * revokesNs
    );
  }

  /** Returns the real time that `ns` takes on the slowest clock. */
  private longestNs(ns: number): number {
    return Math.ceil((ns / (million - this.options.slowPpm)) * million);
  }
}

function byCall(operations: readonly EtcdOperation[]): EtcdOperation[] {
  return operations.toSorted((a, b) => a.callNs - b.callNs || a.id - b.id);
}
