import * as fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import { RaftCluster, type RaftClusterOptions } from './raft_cluster.ts';
import { runs } from '../../support/runs.ts';

const options: fc.Arbitrary<RaftClusterOptions> = fc.record({
  async: fc.boolean(),
  preVote: fc.boolean(),
  checkQuorum: fc.boolean(),
  stepDownOnRemoval: fc.boolean(),
  messageBytesMax: fc.constantFrom(0, 40, 1_000_000),
  inflightMessagesMax: fc.constantFrom(1, 2, 512),
  committedBytesPerReadyMax: fc.constantFrom(1, 60, 1_000_000),
  gentle: fc.boolean(),
});
const decisions = fc.array(fc.nat({ max: 2 ** 31 - 1 }), { minLength: 500, maxLength: 3000, size: 'max' });

describe("the paper's five safety properties", { tags: 'vital' }, () => {
  it('hold under message loss, duplication, reordering, crashes and membership changes', async () => {
    const sums = { elections: 0, commits: 0, crashes: 0, snapshots: 0, joint: 0, simple: 0 };
    await fc.assert(
      fc.property(options, fc.nat(), decisions, (option, seed, history) => {
        const cluster = new RaftCluster(option, seed);
        for (const decision of history) cluster.decide(decision);
        const { checker } = cluster;
        sums.elections += checker.elections;
        sums.commits += checker.commits;
        sums.crashes += checker.crashes;
        sums.snapshots += checker.snapshots;
        sums.joint += checker.jointChanges;
        sums.simple += checker.simpleChanges;
      }),
      { numRuns: runs(60, 400), endOnFailure: true },
    );
    // Make sure that the runs exercised each kind of event.
    expect(sums.elections).toBeGreaterThan(50);
    expect(sums.commits).toBeGreaterThan(500);
    expect(sums.crashes).toBeGreaterThan(50);
    expect(sums.snapshots).toBeGreaterThan(10);
    expect(sums.joint).toBeGreaterThan(10);
    expect(sums.simple).toBeGreaterThan(10);
  });
});
