import * as fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import { RaftCluster, type RaftClusterOptions } from './raft_cluster.ts';
import { runs } from '../../support/runs.ts';

const calmRoundsMax = 600;

function options(overrides: Partial<RaftClusterOptions>): RaftClusterOptions {
  return {
    async: false,
    preVote: true,
    checkQuorum: true,
    stepDownOnRemoval: true,
    messageBytesMax: 1_000_000,
    inflightMessagesMax: 512,
    committedBytesPerReadyMax: 1_000_000,
    gentle: true,
    ...overrides,
  };
}

/**
 * Runs without faults until every member has applied a new proposal. Returns how many steps (calls of
 * `calmRound`) that took.
 */
function roundsToCommit(cluster: RaftCluster): number {
  let target = 0;
  for (let round = 1; round <= calmRoundsMax; round++) {
    cluster.calmRound();
    // Pick the leader with the highest term, since a deposed leader may not have stepped down yet.
    const leaders = cluster.nodes.filter((node) => node.raw.role === 'leader');
    const leader = leaders.sort((a, b) => b.raw.term - a.raw.term)[0];
    if (leader === undefined) continue;
    if (target === 0 || round % 50 === 0) {
      if (leader.raw.propose(new Uint8Array([round])) !== null) continue;
      target = leader.raw.lastIndex;
    }
    const { config } = leader.raw.status();
    const members = cluster.nodes.filter(
      ({ id }) => config.voters.includes(id) || config.learners.includes(id),
    );
    if (members.every((node) => node.raw.appliedIndex >= target)) return round;
  }
  return Infinity;
}

describe('liveness', () => {
  it('the cluster commits again after faults stop, from any state', { tags: 'slow' }, async () => {
    const arbitrary = fc.record({
      async: fc.boolean(),
      messageBytesMax: fc.constantFrom(0, 40, 1_000_000),
      inflightMessagesMax: fc.constantFrom(1, 2, 512),
      committedBytesPerReadyMax: fc.constantFrom(1, 60, 1_000_000),
    });
    const decisions = fc.array(fc.nat({ max: 2 ** 31 - 1 }), {
      minLength: 300,
      maxLength: 2000,
      size: 'max',
    });
    await fc.assert(
      fc.property(arbitrary, fc.nat(), decisions, (option, seed, history) => {
        const cluster = new RaftCluster(options(option), seed);
        for (const decision of history) cluster.decide(decision);
        expect(roundsToCommit(cluster)).toBeLessThanOrEqual(calmRoundsMax);
      }),
      { numRuns: runs(25, 300), endOnFailure: true },
    );
  });

  it('a member that rejoins after a partition never deposes a healthy leader', async () => {
    const partitionArbitrary = fc.array(
      fc.record({ member: fc.nat({ max: 2 }), rounds: fc.integer({ min: 1, max: 80 }) }),
      {
        minLength: 1,
        maxLength: 5,
      },
    );
    await fc.assert(
      fc.property(fc.nat(), partitionArbitrary, (seed, partitions) => {
        const cluster = new RaftCluster(options({}), seed);
        expect(roundsToCommit(cluster)).toBeLessThanOrEqual(calmRoundsMax);
        const leader = cluster.nodes.find((node) => node.raw.role === 'leader');
        const term = leader?.raw.term;
        for (const { member, rounds } of partitions) {
          const isolated = cluster.nodes[member]?.id;
          const isolatedRounds = isolated === leader?.id ? 0 : rounds;
          for (let i = 0; i < isolatedRounds; i++) cluster.calmRound(isolated);
          for (let i = 0; i < 40; i++) cluster.calmRound();
          expect(leader?.raw.role).toBe('leader');
          expect(leader?.raw.term).toBe(term);
        }
      }),
      { numRuns: runs(25, 300), endOnFailure: true },
    );
  });

  it('without pre-vote and check-quorum, a rejoining member deposes the leader', () => {
    const cluster = new RaftCluster(options({ preVote: false, checkQuorum: false }), 1);
    roundsToCommit(cluster);
    const leader = cluster.nodes.find((node) => node.raw.role === 'leader');
    const other = cluster.nodes.find((node) => node.id !== leader?.id);
    const term = leader?.raw.term ?? 0;
    for (let i = 0; i < 80; i++) cluster.calmRound(other?.id);
    for (let i = 0; i < 40; i++) cluster.calmRound();
    expect(leader?.raw.term).toBeGreaterThan(term);
  });
});
