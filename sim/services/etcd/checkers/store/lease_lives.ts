/**
 * What a history proves of each lease: who held it, who found it alive or gone, and when it had to be gone at the latest.
 *
 * Only a leader lets leases end, and a new leader gives all of them their full time again. So a late expiry is wrong only where answers
 * prove that one leader was at work all the time. Headers carry terms: of ten answers in a row of one term that needed a quorum, at least
 * one is the leader's own.
 *
 *     term 4 leads for certain     |-----------------------------------------------|
 *     last renewal of the lease       x
 *     its time to live                |=========|
 *     an election's more, by the slowest clock  |====|
 *     4 s of work for the revoke                     |=====|
 *     whoever finds it alive after that                      x   has found an immortal lease
 */
import type { RequestOp } from '../../../../../core/api/kv.ts';
import { nsPerMs, nsPerSecond } from '../../../../../core/limits.ts';
import {
  type EtcdOperation,
  type EtcdResponse,
  grantedLease,
  grantedTtl,
  headerOf,
  isLocalRead,
  type LeaseId,
} from '../history/etcd_history.ts';

/** What a history tells of one lease. */
export interface Life {
  readonly lease: LeaseId;
  readonly ttlNs: number;
  /** The grant, then renewals that were answered with a time to live, in the order of their calls. */
  readonly holds: Hold[];
  /** Anything that may have renewed or ended it without an answer, or did end it. */
  readonly ends: EtcdOperation[];
  readonly maybeRenewed: EtcdOperation[];
  /** Operations that found the lease gone. */
  readonly gone: EtcdOperation[];
  /** Operations that found it alive: it was attached, or a key of it was read. */
  readonly alive: EtcdOperation[];
}

interface Hold {
  readonly operation: EtcdOperation;
  readonly forNs: number;
}

export function livesOf(operations: readonly EtcdOperation[]): Map<LeaseId, Life> {
  const lives = new Map<LeaseId, Life>();
  const seen = new Set<LeaseId>();
  for (const operation of operations) {
    const { outcome } = operation;
    const lease = grantedLease(operation);
    if (outcome.status === 'fail' || lease === null) continue;
    // Of one that was granted again nobody knows which life an answer speaks of.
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
  for (const operation of operations) sort(operation, lives);
  return lives;
}

function sort(operation: EtcdOperation, lives: ReadonlyMap<LeaseId, Life>): void {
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
      // One of those that it names is gone; which one is certain only if there is no other.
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

/** All leases that a request names. */
function leasesIn(input: RequestOp): LeaseId[] {
  if (input.kind === 'put') return input.put.lease ? [input.put.lease] : [];
  return input.kind === 'txn' ? [...input.txn.success, ...input.txn.failure].flatMap(leasesIn) : [];
}

/** Those that got a key by it: of a txn, on the branch that was taken. */
function attachedBy(input: RequestOp, output: EtcdResponse | undefined): LeaseId[] {
  if (input.kind === 'put') return leasesIn(input);
  if (input.kind !== 'txn' || output?.kind !== 'txn') return [];
  const { succeeded, responses } = output.txn;
  const taken = succeeded ? input.txn.success : input.txn.failure;
  return taken.flatMap((each, i) => attachedBy(each, responses[i]));
}

/** More members than a cluster of etcd should have (etcd: FAQ, 7 at most), with room. */
const membersMax = 9;
/** etcd's default. A leader that does not hear of a quorum for two of them steps down. */
const electionNs = 1000 * nsPerMs;
/** Between two answers that needed a quorum, this near to each other, the leader was at work now and then. */
const stallNs = electionNs;
/** A leader that led for so long without a renewal to prove it has applied what it found in its log. */
const lagNs = 5 * nsPerSecond;

/** The leadership of one term, from when it is certain to where it is last seen. */
class Reign {
  /** Answers that needed a quorum, one after the other: each was called when the one before had come. */
  private readonly calls: number[] = [];
  private readonly returns: number[] = [];
  /** The same of renewals. */
  private readonly renewalCalls: number[] = [];
  private readonly renewalReturns: number[] = [];

  /** By the order of the returns. */
  addQuorum(callNs: number, returnNs: number): void {
    if (callNs < (this.returns.at(-1) ?? 0)) return;
    this.calls.push(callNs);
    this.returns.push(returnNs);
  }

  addRenewal(callNs: number, returnNs: number): void {
    if (callNs < (this.renewalReturns.at(-1) ?? 0)) return;
    this.renewalCalls.push(callNs);
    this.renewalReturns.push(returnNs);
  }

  /**
   * A member that answers in a term may have heard of it from a candidate just before, and have had the answer from an older
   * leader; each can do so once. So of as many answers in a row as there are members, and one more, one is the leader's own.
   */
  get certainNs(): number {
    return this.returns[membersMax] ?? Infinity;
  }

  /** Up to here no other term's leader committed anything. */
  get lastNs(): number {
    return this.calls.at(-1) ?? -Infinity;
  }

  /**
   * When the leader's own clock over leases surely ran and knew of all that was answered before `afterNs`: it renewed one, which
   * waits until it has applied what it committed; or it had the time to. An older leader could have renewed until it
   * stepped down, which takes it at most `stepDownNs`.
   */
  clockRunsNs(afterNs: number, stepDownNs: number): number {
    const fromNs = Math.max(afterNs, this.certainNs + stepDownNs);
    return Math.min(this.renewalReturns[firstFrom(this.renewalCalls, fromNs)] ?? Infinity, fromNs + lagNs);
  }

  /** How much of the time between the two the leader was surely at work. */
  workedNs(fromNs: number, toNs: number): number {
    const { calls, returns } = this;
    let worked = 0;
    for (let at = firstFrom(calls, fromNs); at + 1 < calls.length; at++) {
      const [call, end] = [calls[at] as number, returns[at + 1] as number];
      if (end > toNs) break;
      if (end - call <= stallNs) worked += end - (returns[at] as number);
    }
    return worked;
  }
}

function firstFrom(sorted: readonly number[], from: number): number {
  let [low, high] = [0, sorted.length];
  while (low < high) {
    const middle = (low + high) >> 1;
    if ((sorted[middle] as number) < from) low = middle + 1;
    else high = middle;
  }
  return low;
}

/** By term. Empty where answers do not tell it. */
function reignsOf(operations: readonly EtcdOperation[]): ReadonlyMap<number, Reign> {
  const reigns = new Map<number, Reign>();
  const answered = operations.flatMap((operation) => {
    const { outcome, returnNs, callNs, input } = operation;
    if (outcome.status !== 'ok' || returnNs === null) return [];
    const term = headerOf(outcome.output)?.raft_term ?? 0;
    return term > 0 && !isLocalRead(input) ? [{ term, callNs, returnNs, input }] : [];
  });
  answered.sort((a, b) => a.returnNs - b.returnNs || a.callNs - b.callNs);
  for (const { term, callNs, returnNs, input } of answered) {
    const reign = reigns.get(term) ?? new Reign();
    reigns.set(term, reign);
    // What it does not ask a quorum for proves nothing but that it is there.
    if (input.kind === 'lease_keep_alive') reign.addRenewal(callNs, returnNs);
    else reign.addQuorum(callNs, returnNs);
  }
  return reigns;
}

/** Revokes of etcd: a look every 500 ms, once more after 3 s if one is lost, and time to commit. */
const revokeNs = 500 * nsPerMs + 3 * nsPerSecond + 500 * nsPerMs;
/** Revokes under way at one time (etcd: expired leases' channel of 16), and what a leader that lags may take for them. */
const revokesAtOnce = 16;
const revokesNs = 500 * nsPerMs;
/** With more leases than a leader revokes in a second, a new one lets three quarters of that end in each (etcd). */
const revokesPerSecond = 1000;
const spreadPerSecond = 750;
/** The shortest time to live, whatever was asked for (etcd: one and a half election timeouts). */
const shortestNs = (3 * electionNs) / 2;
const million = 1_000_000;
/** A clock that may stand still tells nothing. */
const slowestPpm = million / 2;

interface FoundAlive {
  readonly operation: EtcdOperation;
  /** What held the lease last. */
  readonly held: EtcdOperation;
  readonly dueNs: number;
  readonly term: number;
  /** How long after that time its leader was surely at work. */
  readonly workedNs: number;
}

/**
 * When a lease had to be gone. Only a leader lets leases end, and each new one gives all of them their full time and an election's more.
 * So what counts is a leader whose clock over leases surely ran, and of whom answers prove that it led and could commit from then on:
 * the time to live goes by its clock, and the revoke takes only of the time in which it was at work.
 */
export class Limits {
  /** Leases that could be judged: a leader was at work long enough after their time. */
  judged = 0;
  private readonly reigns: ReadonlyMap<number, Reign>;
  private readonly leases: number;
  private readonly options: { readonly clockErrorNs: number; readonly slowPpm: number };

  constructor(operations: readonly EtcdOperation[], leases: number, options: Limits['options']) {
    this.reigns = leases === 0 || options.slowPpm > slowestPpm ? new Map() : reignsOf(operations);
    this.leases = leases;
    this.options = options;
  }

  /** The first that found the lease alive when it had to be gone; null: none. */
  foundAlive(life: Life): FoundAlive | null {
    let isJudged = false;
    for (const [term, reign] of this.reigns) {
      // Whatever the lease was given before, the leader starts its time anew; what it was given later is looked at below.
      const [grant] = life.holds;
      const runsNs = reign.clockRunsNs(grant?.operation.returnNs ?? Infinity, this.longestNs(2 * electionNs));
      if (runsNs === Infinity) continue;
      const found = this.under(life, term, reign, runsNs);
      if (found !== null) return found;
      isJudged ||= this.workedNs(reign, this.dueNs(life, runsNs), reign.lastNs) > this.graceNs;
    }
    if (isJudged) this.judged++;
    return null;
  }

  private under(life: Life, term: number, reign: Reign, runsNs: number): FoundAlive | null {
    const holds = byCall(life.holds.map(({ operation }) => operation));
    // A renewal without an answer may come at any time after its call.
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
      // Another renewal at the same time may be what it saw.
      const other = holds[next] === operation ? holds[next + 1] : holds[next];
      if (dueNs >= callNs || other?.callNs === callNs) continue;
      const workedNs = this.workedNs(reign, dueNs, callNs);
      if (workedNs > this.graceNs) return { operation, held, dueNs, term, workedNs };
    }
    return null;
  }

  private dueNs({ ttlNs }: Life, heldNs: number): number {
    const { clockErrorNs } = this.options;
    const spreadNs =
      this.leases < revokesPerSecond ? 0 : Math.ceil(this.leases / spreadPerSecond) * nsPerSecond;
    const lastsNs = Math.max(ttlNs, shortestNs) + electionNs + spreadNs;
    return heldNs + this.longestNs(lastsNs) + clockErrorNs;
  }

  private workedNs(reign: Reign, fromNs: number, toNs: number): number {
    return fromNs < toNs ? reign.workedNs(fromNs, toNs) : 0;
  }

  private get graceNs(): number {
    return this.longestNs(revokeNs) + Math.ceil(this.leases / revokesAtOnce) * revokesNs;
  }

  /** By the slowest clock. */
  private longestNs(ns: number): number {
    return Math.ceil((ns / (million - this.options.slowPpm)) * million);
  }
}

function byCall(operations: readonly EtcdOperation[]): EtcdOperation[] {
  return operations.toSorted((a, b) => a.callNs - b.callNs || a.id - b.id);
}
