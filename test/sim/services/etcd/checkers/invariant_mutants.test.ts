import * as fc from 'fast-check';
import { afterEach, describe, expect, it, vi } from 'vitest';
import { apiGuarantees } from '../../../../../sim/services/etcd/checkers/api/check.ts';
import type { WatchResponse } from '../../../../../core/api/watch.ts';
import { fromText } from '../../../../../core/base/bytes.ts';
import { inflightMessagesMax, nsPerSecond } from '../../../../../core/limits.ts';
import {
  invariantGuarantees,
  type InvariantName,
  Invariants,
} from '../../../../../sim/services/etcd/invariants/invariants.ts';
import { drawFrom } from '../../../checkers/linearizability/histories.ts';
import { verbatim } from '../../../../../sim/base/message.ts';
import { Member } from '../../../../../core/server/member.ts';
import { Backend } from '../../../../../core/storage/backend/backend.ts';
import { mixedRegisters, registers } from '../../../../../scenarios/workloads/registers.ts';
import type { Cluster } from '../../../../../sim/services/etcd/builtin/cluster.ts';
import { openCluster } from '../open_cluster.ts';
import { runs } from '../../../../support/runs.ts';

/** One observed event in a three-member cluster. */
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
      readonly kind: 'leadership';
      readonly member: number;
      readonly term: number;
      readonly wrong?: InvariantName;
    }
  | { readonly kind: 'stops' | 'panics'; readonly member: number };

const members = [1, 2, 3];
const voters = { voters: members, outgoing: [] };

/** A valid event sequence: elections, replicated and applied entries, compactions and restarts. */
function validEvents(seed: number): Seen[] {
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
    seen.push({ kind: 'leadership', member: leader, term });
    for (const member of members)
      seen.push({ kind: 'compacts', member, revision: term, hashes: [term, term] });
    const member = 1 + draw(3);
    seen.push({ kind: 'restarts', member, term, vote: leader, log: log.slice() });
  }
  return seen;
}

/**
 * Feeds the invariant checkers the events of one leader's term. The members behave correctly, except that
 * `wrong` may name one step to take too early.
 */
function reportTerm(
  { ordering: reported, leases, clients, responses, audit }: Invariants,
  { member, term, wrong }: Of<'leadership'>,
): void {
  const readContext = fromText('a read');
  const nowNs = term * 100 * nsPerSecond;
  const follower = other(member);
  reported.onCampaign(member, term, wrong === 'appliedBeforeCampaign' ? 7 : 0);
  reported.onVote(follower, term, member, wrong === 'leaderStability' && term % 3 === 0 ? 0 : Infinity);
  if (wrong !== 'upToDateVotes') reported.onUpToDate(follower, member, term);
  reported.onVoteOrPreVoteGranted(follower, member, term);
  reported.onTimeout(member, Infinity, wrong === 'leaderStability' && term % 3 === 1);
  reported.onAppendResponse(member, term, follower, 7);
  reported.onTimeoutNow(member, term, follower, wrong === 'leaderStability' && term % 3 === 2 ? 8 : 7);
  leases.onLeader(member, term, nowNs);
  leases.onRenewal(other(member), wrong === 'leadersRenew' ? term - 1 : term, nowNs + 5 * nsPerSecond);
  reported.onHeartbeat(member, term, fromText('1'));
  reported.onReadRequest(member, term, follower, readContext, voters);
  reported.onHeartbeatResponse(
    member,
    term,
    follower,
    fromText(wrong === 'confirmedReads' && term % 2 === 0 ? '1' : '2'),
    voters,
  );
  reported.onRead(member, wrong === 'confirmedReads' && term % 2 === 1 ? 6 : 7, 7);
  reported.onReadConfirmed(member, term, follower, readContext, voters);
  reported.onProposalDone(member, 2 * term, 7);
  reported.onProposalDone(member, wrong === 'uniqueProposals' ? 2 * term : 2 * term + 1, 8);
  leases.onLeaseResponse(term, { ID: 1n, TTL: 5 }, nowNs);
  const lease = { id: 1n, ttl: 5, remainingTtl: 0, expiryMs: term * 100_000 + 5000 };
  const off = [{ remainingTtl: 4 }, { expiryMs: lease.expiryMs - 1 }, { expiryMs: lease.expiryMs + 4000 }][
    term % 3
  ];
  leases.onLeaseTimes(member, term, [wrong === 'leaseTimes' ? { ...lease, ...off } : lease], nowNs);
  const received = { watch_id: 1, events: [{}] } as unknown as WatchResponse;
  reported.onWatchResponse(member, term, {
    ...received,
    events: [],
    canceled: wrong === 'endedWatches' && term % 2 === 0,
  });
  if (wrong === 'endedWatches' && term % 2 === 1) reported.onStreamClosed(term);
  reported.onWatchResponse(member, term, received);
  clients.onClaim(4, 1n, nowNs, wrong === 'claimedLeases' ? nowNs - 1 : nowNs);
  reported.onAppendMatched(member, term, 7);
  reported.onFollowerCommit(member, wrong === 'followerCommit' && term % 2 === 0 ? 8 : 7, 7);
  reported.onAcknowledged(member, term, wrong === 'followerCommit' && term % 2 === 1 ? 8 : 7);
  reported.onApply(member, 7, !(wrong === 'logFirst' && term % 2 === 0));
  reported.onRepaired(member, 9, wrong === 'logFirst' && term % 2 === 1 ? 8 : 9);
  reported.onCompacted(member, term, wrong === 'compactionRemoves' ? 1 : 0);
  reported.onLogUsed(member, verbatim('votes'), wrong !== 'syncedStart');
  const owed = { snapshotIndex: 5, lastIndex: 7, consistentIndex: 6 };
  const less = [{ snapshotIndex: 4 }, { lastIndex: 6 }, { consistentIndex: 5 }][term - 1];
  const lost = less === undefined ? 'no log' : { ...owed, ...less };
  reported.onCrashRecoveryTest(
    member,
    verbatim('has stopped'),
    owed,
    wrong === 'bootableDisk' ? lost : { ...owed, lastIndex: 8 },
  );
  reported.onChange(member, 9, 7, wrong === 'singleChanges' ? 6 : 7);
  clients.onWatchRead(4, 1, wrong === 'watchDelivery' ? { kind: 'progress', revision: 7 } : null, null);
  clients.onResumed(4, 1, wrong === 'resumedWatches' ? 6 : 7, 7);
  responses.onRefusal(member, 'put', 'corrupt cluster', wrong !== 'justifiedRejections');
  responses.onCall(4, 1, wrong === 'attempts' ? () => verbatim('it is given up') : null);
  responses.compareReported(member, 'leases', wrong === 'ownState' ? '7' : '7, 9', '7, 9');
  audit.onInstalled(member, wrong === 'audited' && term === 3 ? 1 : 0);
  const held = wrong === 'audited' && term !== 3 ? [] : ['lease 7'];
  audit.onInventory(follower, term, ['lease 7'], ['lease 7']);
  audit.onInventory(member, term, held, term % 2 === 0 ? held : ['lease 7']);
}

function feed(checks: Invariants, each: Seen, syncs: number): void {
  const { member } = each;
  const { logs, local: upkeep, health: standing, elections: ballots } = checks;
  switch (each.kind) {
    case 'vote':
      return checks.onVoteGranted(member, each.term, each.leader);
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
      return checks.onAppendAcknowledged(member, each.index, each.term);
    case 'commits':
      checks.onQuorum(member, each.index, each.term, voters, voters);
      checks.onCommit(each.term, each.index, each.term);
      return checks.onAcked(each.term, each.index, each.term);
    case 'applies':
      return checks.onApply(member, each.index, each.hash, each.digest);
    case 'works': {
      const calm = { unappliedEntries: 0, queuedWatchResponses: 0, watchControls: 0, overdueNs: 0 };
      return upkeep.onGauges(member, { ...calm, ...each });
    }
    case 'members': {
      const known = members.map((id) => ({ id, isLearner: id === 3 && each.learner }));
      return standing.onMembers(member, each.index, known, true);
    }
    case 'compacts':
      return each.hashes.forEach((hash, at) => {
        const reported = { revision: each.revision, compactRevision: each.revision, hash };
        upkeep.onCompaction(member, at === 1, [reported]);
      });
    case 'restarts':
      return checks.onRecovered(member, each.term, each.vote, (index) => each.log[index] ?? -1);
    case 'leadership':
      return reportTerm(checks, each);
    case 'stops':
      return standing.onStopped(member, 'no log', 0);
    case 'panics':
      return checks.onPanic(member, 'it should not');
  }
}

function broken(seen: readonly Seen[]): Set<InvariantName> {
  const checks = new Invariants(3, (member) => `n${member}`);
  seen.forEach((each, at) => feed(checks, each, at + 1));
  return new Set(checks.violations.map(({ invariant }) => invariant));
}

type Of<Kind extends Seen['kind']> = Extract<Seen, { readonly kind: Kind }>;

/**
 * Returns a mutation that replaces one event of the given kind with the events that `change` returns. That
 * can drop the event, alter it or add to it.
 */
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

/**
 * For each invariant, a mutation of a valid event sequence that violates it. The type makes the compiler
 * require one for every invariant. Liveness properties need a running cluster and are tested below.
 */
const mutants: Readonly<
  Record<
    Exclude<InvariantName, 'liveness' | 'maintenance'>,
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
  durableState: one('restarts', (each) => [{ ...each, log: each.log.slice(0, -1) }]),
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
  healthyDisk: one('works', (each) => [each, { kind: 'stops', member: each.member }]),
  appliedBeforeCampaign: one('leadership', (each) => [{ ...each, wrong: 'appliedBeforeCampaign' }]),
  leaderStability: one('leadership', (each) => [{ ...each, wrong: 'leaderStability' }]),
  confirmedReads: one('leadership', (each) => [{ ...each, wrong: 'confirmedReads' }]),
  leadersRenew: one('leadership', (each) => [{ ...each, wrong: 'leadersRenew' }]),
  followerCommit: one('leadership', (each) => [{ ...each, wrong: 'followerCommit' }]),
  logFirst: one('leadership', (each) => [{ ...each, wrong: 'logFirst' }]),
  claimedLeases: one('leadership', (each) => [{ ...each, wrong: 'claimedLeases' }]),
  compactionRemoves: one('leadership', (each) => [{ ...each, wrong: 'compactionRemoves' }]),
  syncedStart: one('leadership', (each) => [{ ...each, wrong: 'syncedStart' }]),
  bootableDisk: one('leadership', (each) => [{ ...each, wrong: 'bootableDisk' }]),
  upToDateVotes: one('leadership', (each) => [{ ...each, wrong: 'upToDateVotes' }]),
  singleChanges: one('leadership', (each) => [{ ...each, wrong: 'singleChanges' }]),
  watchDelivery: one('leadership', (each) => [{ ...each, wrong: 'watchDelivery' }]),
  resumedWatches: one('leadership', (each) => [{ ...each, wrong: 'resumedWatches' }]),
  justifiedRejections: one('leadership', (each) => [{ ...each, wrong: 'justifiedRejections' }]),
  attempts: one('leadership', (each) => [{ ...each, wrong: 'attempts' }]),
  ownState: one('leadership', (each) => [{ ...each, wrong: 'ownState' }]),
  uniqueProposals: one('leadership', (each) => [{ ...each, wrong: 'uniqueProposals' }]),
  leaseTimes: one('leadership', (each) => [{ ...each, wrong: 'leaseTimes' }]),
  endedWatches: one('leadership', (each) => [{ ...each, wrong: 'endedWatches' }]),
  audited: one('leadership', (each) => [{ ...each, wrong: 'audited' }]),
  noPanic: one('works', (each) => [each, { kind: 'panics', member: each.member }]),
};

const numRuns = runs(8, 40);

describe('the observed events of a cluster', () => {
  it('are accepted if valid', () => {
    for (let seed = 1; seed <= numRuns; seed++)
      expect([...broken(validEvents(seed))], `seed ${seed}`).toEqual([]);
  });

  it.each(Object.keys(mutants) as (keyof typeof mutants)[])(
    'is rejected after one mutation: %s',
    async (name) => {
      await fc.assert(
        fc.property(fc.integer({ min: 1, max: 1_000_000 }), fc.nat(), (seed, pick) => {
          expect([...broken(mutants[name](validEvents(seed), pick))]).toContain(name);
        }),
        { numRuns },
      );
    },
  );
});

describe('properties that need a running cluster', () => {
  afterEach(() => void vi.restoreAllMocks());

  /**
   * Corrupts the members' WAL files so that they cannot restart. It bypasses the fault atlas, which tracks
   * disk damage, so the checkers still expect the cluster to recover.
   */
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

  it.each(Object.entries(defects))('report a violation of %s', { tags: 'slow' }, (id, defect) => {
    expect(report(defect)?.violations.map((violation) => violation.id)).toContain(id);
  });

  it(
    'are the only properties of the service without a mutant, and hold without a defect',
    { tags: 'slow' },
    () => {
      const mutated = (Object.keys(mutants) as InvariantName[]).map((name) => invariantGuarantees[name].id);
      const { checks = [], violations } = report() ?? {};
      // api_models.test.ts has an invalid history for each model.
      const ofModels = Object.values(apiGuarantees).map(({ id }) => id);
      expect(checks.map(({ id }) => id).toSorted()).toEqual(
        [...new Set([...mutated, ...ofModels, ...Object.keys(defects)])].toSorted(),
      );
      expect(violations).toEqual([]);
    },
  );
});
