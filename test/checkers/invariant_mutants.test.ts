import * as fc from 'fast-check';
import { afterEach, describe, expect, it, vi } from 'vitest';
import type { WatchResponse } from '../../core/api/watch.ts';
import { fromText } from '../../core/base/bytes.ts';
import { inflightMessagesMax, nsPerSecond } from '../../core/limits.ts';
import { invariantGuarantees, type InvariantName, Invariants } from '../../sim/services/etcd/invariants.ts';
import { drawFrom } from './linearizability/histories.ts';
import { verbatim } from '../../sim/base/message.ts';
import { Member } from '../../core/server/member.ts';
import { Backend } from '../../core/storage/backend/backend.ts';
import { mixedRegisters, registers } from '../../scenarios/workloads/registers.ts';
import type { Cluster } from '../../sim/services/etcd/cluster.ts';
import { openCluster } from '../etcd/open_cluster.ts';

/** What is seen of a cluster of three, one thing after the other. */
type Seen =
  | { readonly kind: 'vote'; readonly member: number; readonly term: number; readonly leader: number }
  | {
      readonly kind: 'leads';
      readonly member: number;
      readonly term: number;
      readonly log: readonly number[];
    }
  | {
      readonly kind: 'stores';
      readonly member: number;
      readonly index: number;
      readonly term: number;
      readonly previousTerm: number;
      readonly hash: number;
      readonly isSynced: boolean;
    }
  | { readonly kind: 'commits'; readonly member: number; readonly index: number; readonly term: number }
  | {
      readonly kind: 'applies';
      readonly member: number;
      readonly index: number;
      readonly hash: number;
      readonly digest: number;
    }
  | {
      readonly kind: 'works';
      readonly member: number;
      readonly appliedIndex: number;
      readonly consistentIndex: number;
      readonly inflightMessages: number;
    }
  | { readonly kind: 'members'; readonly member: number; readonly index: number; readonly learner: boolean }
  | {
      readonly kind: 'compacts';
      readonly member: number;
      readonly revision: number;
      readonly hashes: readonly number[];
    }
  | {
      readonly kind: 'restarts';
      readonly member: number;
      readonly term: number;
      readonly vote: number;
      readonly log: readonly number[];
    }
  | {
      readonly kind: 'conduct';
      readonly member: number;
      readonly term: number;
      readonly wrong?: InvariantName;
    }
  | { readonly kind: 'stops' | 'panics'; readonly member: number };

const members = [1, 2, 3];
const voters = { voters: members, outgoing: [] };

/** Elections, entries that all store and apply, compactions and restarts: nothing is wrong. */
function story(seed: number): Seen[] {
  const draw = drawFrom(seed);
  const seen: Seen[] = [];
  const log = [0];
  for (let term = 1; term <= 4; term++) {
    const leader = 1 + draw(3);
    for (const member of members) seen.push({ kind: 'vote', member, term, leader });
    seen.push({ kind: 'leads', member: leader, term, log: log.slice() });
    for (let left = 1 + draw(3); left > 0; left--) {
      const [index, previousTerm, hash] = [log.length, log.at(-1) as number, draw(1 << 20)];
      log.push(term);
      for (const member of members)
        seen.push({ kind: 'stores', member, index, term, previousTerm, hash, isSynced: true });
      seen.push({ kind: 'commits', member: leader, index, term });
      for (const member of members) {
        seen.push({ kind: 'applies', member, index, hash, digest: hash + 1 });
        const inflightMessages = draw(inflightMessagesMax);
        seen.push({ kind: 'works', member, appliedIndex: index, consistentIndex: index, inflightMessages });
        seen.push({ kind: 'members', member, index, learner: false });
      }
    }
    seen.push({ kind: 'conduct', member: leader, term });
    for (const member of members)
      seen.push({ kind: 'compacts', member, revision: term, hashes: [term, term] });
    const member = 1 + draw(3);
    seen.push({ kind: 'restarts', member, term, vote: leader, log: log.slice() });
  }
  return seen;
}

/** A term of office, in which everybody does what he should, or one thing too early. */
function conduct(
  { conduct: told, answers, audit }: Invariants,
  { member, term, wrong }: Of<'conduct'>,
): void {
  const asked = fromText('a read');
  const nowNs = term * 100 * nsPerSecond;
  const follower = other(member);
  told.onCampaign(member, term, wrong === 'appliedBeforeCampaign' ? 7 : 0);
  told.onVote(follower, term, member, wrong === 'leaderStays' && term % 3 === 0 ? 0 : Infinity);
  if (wrong !== 'upToDateVotes') told.onUpToDate(follower, member, term);
  told.onAgreed(follower, member, term);
  told.onTimeout(member, Infinity, wrong === 'leaderStays' && term % 3 === 1);
  told.onAppendAnswer(member, term, follower, 7);
  told.onHandOver(member, term, follower, wrong === 'leaderStays' && term % 3 === 2 ? 8 : 7);
  told.onLeader(member, term, nowNs);
  told.onRenewal(other(member), wrong === 'leadersRenew' ? term - 1 : term, nowNs + 5 * nsPerSecond);
  told.onHeartbeat(member, term, fromText('1'));
  told.onReadAsked(member, term, follower, asked, voters);
  told.onHeartbeatAnswer(
    member,
    term,
    follower,
    fromText(wrong === 'confirmedReads' && term % 2 === 0 ? '1' : '2'),
    voters,
  );
  told.onRead(member, wrong === 'confirmedReads' && term % 2 === 1 ? 6 : 7, 7);
  told.onReadConfirmed(member, term, follower, asked, voters);
  told.onProposalDone(member, 2 * term, 7);
  told.onProposalDone(member, wrong === 'uniqueProposals' ? 2 * term : 2 * term + 1, 8);
  told.onLeasePromised(term, { ID: 1n, TTL: 5 }, nowNs);
  const lease = { id: 1n, ttl: 5, remainingTtl: 0, expiryMs: term * 100_000 + 5000 };
  const off = [{ remainingTtl: 4 }, { expiryMs: lease.expiryMs - 1 }, { expiryMs: lease.expiryMs + 4000 }][
    term % 3
  ];
  told.onLeaseTimes(member, term, [wrong === 'leaseTimes' ? { ...lease, ...off } : lease], nowNs);
  const heard = { watch_id: 1, events: [{}] } as unknown as WatchResponse;
  told.onWatchAnswer(member, term, {
    ...heard,
    events: [],
    canceled: wrong === 'endedWatches' && term % 2 === 0,
  });
  if (wrong === 'endedWatches' && term % 2 === 1) told.onStreamClosed(term);
  told.onWatchAnswer(member, term, heard);
  told.onClaim(4, 1n, nowNs, wrong === 'claimedLeases' ? nowNs - 1 : nowNs);
  told.onShown(member, term, 7);
  told.onCommitLearnt(member, wrong === 'shownEntries' && term % 2 === 0 ? 8 : 7, 7);
  told.onAcknowledged(member, term, wrong === 'shownEntries' && term % 2 === 1 ? 8 : 7);
  told.onApply(member, 7, !(wrong === 'logFirst' && term % 2 === 0));
  told.onRepaired(member, 9, wrong === 'logFirst' && term % 2 === 1 ? 8 : 9);
  told.onCompacted(member, term, wrong === 'compactionRemoves' ? 1 : 0);
  told.onRelied(member, verbatim('votes'), wrong !== 'syncedStart');
  const owed = { snapshotIndex: 5, lastIndex: 7, consistentIndex: 6 };
  const less = [{ snapshotIndex: 4 }, { lastIndex: 6 }, { consistentIndex: 5 }][term - 1];
  const lost = less === undefined ? 'no log' : { ...owed, ...less };
  told.onRehearsed(
    member,
    verbatim('has stopped'),
    owed,
    wrong === 'bootableDisk' ? lost : { ...owed, lastIndex: 8 },
  );
  told.onChange(member, 9, 7, wrong === 'singleChanges' ? 6 : 7);
  told.onHanded(4, 1, wrong === 'handedOn' ? { kind: 'progress', revision: 7 } : null, null);
  told.onResumed(4, 1, wrong === 'resumedWatches' ? 6 : 7, 7);
  answers.onRefusal(member, 'put', 'corrupt cluster', wrong !== 'neededRefusals');
  answers.onCall(4, 1, wrong === 'attempts' ? () => verbatim('it is given up') : null);
  answers.onTold(member, 'leases', wrong === 'ownState' ? '7' : '7, 9', '7, 9');
  audit.onInstalled(member, wrong === 'audited' && term === 3 ? 1 : 0);
  const held = wrong === 'audited' && term !== 3 ? [] : ['lease 7'];
  audit.onInventory(follower, term, ['lease 7'], ['lease 7']);
  audit.onInventory(member, term, held, term % 2 === 0 ? held : ['lease 7']);
}

function tell(checks: Invariants, each: Seen, syncs: number): void {
  const { member } = each;
  const { logs, upkeep, standing, ballots } = checks;
  switch (each.kind) {
    case 'vote':
      return checks.onPromisedVote(member, each.term, each.leader);
    case 'leads':
      ballots.onLeader(member, each.term, voters, voters);
      return checks.onLeader(member, each.term, (index) => each.log[index] ?? -1);
    case 'stores':
      checks.onAppend(member, each.index, each.term, each.previousTerm, each.hash);
      logs.onWrite(member);
      logs.onAppend(member, each.index, each.term);
      logs.onAppended(member);
      if (each.isSynced) {
        logs.onSyncStarted(member, syncs);
        logs.onSyncDone(member, syncs, 'member/wal/0.wal', false);
      }
      return checks.onPromisedAppend(member, each.index, each.term);
    case 'commits':
      checks.onQuorum(member, each.index, each.term, voters, voters);
      checks.onCommit(each.term, each.index, each.term);
      return checks.onAcked(each.term, each.index, each.term);
    case 'applies':
      return checks.onApply(member, each.index, each.hash, each.digest);
    case 'works': {
      const calm = { unappliedEntries: 0, watchAnswers: 0, watchControls: 0, overdueNs: 0 };
      return upkeep.onGauges(member, { ...calm, ...each });
    }
    case 'members': {
      const known = members.map((id) => ({ id, isLearner: id === 3 && each.learner }));
      return standing.onMembers(member, each.index, known, true);
    }
    case 'compacts':
      return each.hashes.forEach((hash, at) => {
        const told = { revision: each.revision, compactRevision: each.revision, hash };
        upkeep.onCompaction(member, at === 1, [told]);
      });
    case 'restarts':
      return checks.onRecovered(member, each.term, each.vote, (index) => each.log[index] ?? -1);
    case 'conduct':
      return conduct(checks, each);
    case 'stops':
      return standing.onStopped(member, 'no log', 0);
    case 'panics':
      return checks.onPanic(member, 'it should not');
  }
}

function broken(seen: readonly Seen[]): Set<InvariantName> {
  const checks = new Invariants(3, (member) => `n${member}`);
  seen.forEach((each, at) => tell(checks, each, at + 1));
  return new Set(checks.violations.map(({ invariant }) => invariant));
}

type Of<Kind extends Seen['kind']> = Extract<Seen, { readonly kind: Kind }>;

/** Changes one of a kind: leaves it out, says it otherwise, or says more. */
function one<Kind extends Seen['kind']>(
  kind: Kind,
  change: (each: Of<Kind>) => readonly Seen[],
  isPossible: (each: Of<Kind>) => boolean = () => true,
) {
  return (seen: readonly Seen[], pick: number): Seen[] => {
    const possible = seen.flatMap((each, at) =>
      each.kind === kind && isPossible(each as Of<Kind>) ? [at] : [],
    );
    const at = possible[pick % possible.length] as number;
    return [...seen.slice(0, at), ...change(seen[at] as Of<Kind>), ...seen.slice(at + 1)];
  };
}

const other = (member: number): number => (member % 3) + 1;

/** A guarantee without a mutant does not compile. What is to happen in time takes a whole cluster: see below. */
const mutants: Readonly<
  Record<
    Exclude<InvariantName, 'duties' | 'housekeeping'>,
    (seen: readonly Seen[], pick: number) => readonly Seen[]
  >
> = {
  electionSafety: one('leads', (each) => [each, { ...each, member: other(each.member) }]),
  logMatching: one('stores', (each) => [{ ...each, hash: each.hash + 1 }]),
  leaderCompleteness: one(
    'leads',
    (each) => [{ ...each, log: each.log.slice(0, -1) }],
    ({ term }) => term > 1,
  ),
  ackedWrites: one(
    'leads',
    (each) => [{ ...each, log: [...each.log.slice(0, -1), 0] }],
    ({ term }) => term > 1,
  ),
  stateMachineSafety: one('applies', (each) => [{ ...each, digest: each.digest + 1 }]),
  durablePromise: one('restarts', (each) => [{ ...each, log: each.log.slice(0, -1) }]),
  quorumDurable: (seen, pick) => {
    const last = seen.filter((each) => each.kind === 'stores').map(({ index }) => index)[pick % 3] as number;
    return seen.map((each) =>
      each.kind === 'stores' && each.index === last && each.member !== 1
        ? { ...each, isSynced: false }
        : each,
    );
  },
  electedByVoters: (seen, pick) =>
    seen.filter((each) => each.kind !== 'vote' || each.term !== 1 + (pick % 4)),
  oneMembership: one('members', (each) => [{ ...each, learner: true }]),
  consistentIndex: one('works', (each) => [{ ...each, consistentIndex: each.appliedIndex + 1 }]),
  keptRevisions: one('compacts', (each) => [{ ...each, hashes: [each.revision, each.revision + 1] }]),
  equalHashes: one('compacts', (each) => [{ ...each, hashes: [0, 0] }]),
  boundedQueues: one('works', (each) => [{ ...each, inflightMessages: inflightMessagesMax + 1 }]),
  goodDisk: one('works', (each) => [each, { kind: 'stops', member: each.member }]),
  appliedBeforeCampaign: one('conduct', (each) => [{ ...each, wrong: 'appliedBeforeCampaign' }]),
  leaderStays: one('conduct', (each) => [{ ...each, wrong: 'leaderStays' }]),
  confirmedReads: one('conduct', (each) => [{ ...each, wrong: 'confirmedReads' }]),
  leadersRenew: one('conduct', (each) => [{ ...each, wrong: 'leadersRenew' }]),
  shownEntries: one('conduct', (each) => [{ ...each, wrong: 'shownEntries' }]),
  logFirst: one('conduct', (each) => [{ ...each, wrong: 'logFirst' }]),
  claimedLeases: one('conduct', (each) => [{ ...each, wrong: 'claimedLeases' }]),
  compactionRemoves: one('conduct', (each) => [{ ...each, wrong: 'compactionRemoves' }]),
  syncedStart: one('conduct', (each) => [{ ...each, wrong: 'syncedStart' }]),
  bootableDisk: one('conduct', (each) => [{ ...each, wrong: 'bootableDisk' }]),
  upToDateVotes: one('conduct', (each) => [{ ...each, wrong: 'upToDateVotes' }]),
  singleChanges: one('conduct', (each) => [{ ...each, wrong: 'singleChanges' }]),
  handedOn: one('conduct', (each) => [{ ...each, wrong: 'handedOn' }]),
  resumedWatches: one('conduct', (each) => [{ ...each, wrong: 'resumedWatches' }]),
  neededRefusals: one('conduct', (each) => [{ ...each, wrong: 'neededRefusals' }]),
  attempts: one('conduct', (each) => [{ ...each, wrong: 'attempts' }]),
  ownState: one('conduct', (each) => [{ ...each, wrong: 'ownState' }]),
  uniqueProposals: one('conduct', (each) => [{ ...each, wrong: 'uniqueProposals' }]),
  leaseTimes: one('conduct', (each) => [{ ...each, wrong: 'leaseTimes' }]),
  endedWatches: one('conduct', (each) => [{ ...each, wrong: 'endedWatches' }]),
  audited: one('conduct', (each) => [{ ...each, wrong: 'audited' }]),
  noPanic: one('works', (each) => [each, { kind: 'panics', member: each.member }]),
};

const numRuns = Number(process.env['DETCD_RUNS'] ?? 40);

describe('what is seen of a cluster', () => {
  it('is accepted where nothing is wrong', () => {
    for (let seed = 1; seed <= numRuns; seed++) expect([...broken(story(seed))], `seed ${seed}`).toEqual([]);
  });

  it.each(Object.keys(mutants) as (keyof typeof mutants)[])(
    'is rejected with one thing changed: %s',
    (name) => {
      fc.assert(
        fc.property(fc.integer({ min: 1, max: 1_000_000 }), fc.nat(), (seed, pick) => {
          expect([...broken(mutants[name](story(seed), pick))]).toContain(name);
        }),
        { numRuns },
      );
    },
  );
});

describe('properties that need a running cluster', () => {
  afterEach(() => void vi.restoreAllMocks());

  /** Corrupts the members' logs without the fault atlas knowing, so that they cannot restart. */
  function destroy(cluster: Cluster, victims: readonly number[]): void {
    for (const member of victims) {
      const disk = cluster.disk(member);
      for (const { path } of disk.durableFiles()) if (path.endsWith('.wal')) disk.flipBit(path, 8 * 300);
      cluster.injector.apply({ kind: 'crash', member, mode: 'drop' });
    }
  }

  const defects: Readonly<Record<string, (cluster: Cluster) => unknown>> = {
    'etcd/liveness': () => vi.spyOn(Member.prototype, 'onRequest').mockReturnValue(undefined),
    'etcd/maintenance-runs': () => vi.spyOn(Backend.prototype, 'onInterval').mockReturnValue(undefined),
    'etcd/progress': (cluster) => destroy(cluster, [1, 2]),
    'etcd/convergence': (cluster) => destroy(cluster, [1]),
  };

  function report(defect?: (cluster: Cluster) => unknown) {
    const workload = registers({ ...mixedRegisters, anyCallsPer100: 0, pauseMeanMs: 200 });
    const { cluster, run } = openCluster({ seed: '1', clients: 1, workload });
    cluster.run(3 * nsPerSecond);
    defect?.(cluster);
    cluster.run(10 * nsPerSecond);
    run.finish();
    return run.services[0]?.instance.report?.();
  }

  it.each(Object.entries(defects))('report a violation of %s', (id, defect) => {
    expect(report(defect)?.violations.map((violation) => violation.id)).toContain(id);
  });

  it('are the only properties of the service without a mutant, and hold without a defect', () => {
    const mutated = (Object.keys(mutants) as InvariantName[]).map((name) => invariantGuarantees[name].id);
    const { checks = [], violations } = report() ?? {};
    expect(checks.map(({ id }) => id).toSorted()).toEqual([...mutated, ...Object.keys(defects)].toSorted());
    expect(violations).toEqual([]);
  });
});
