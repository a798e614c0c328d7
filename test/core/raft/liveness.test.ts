import * as fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import { World, type WorldOptions } from './world.ts';
import { runs } from '../../support/runs.ts';

const calmTurnsMax = 600;

function options(overrides: Partial<WorldOptions>): WorldOptions {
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
 * `calmTurn`) that took.
 */
function turnsToCommit(world: World): number {
  let target = 0;
  for (let turn = 1; turn <= calmTurnsMax; turn++) {
    world.calmTurn();
    // Pick the leader with the highest term, since a deposed leader may not have stepped down yet.
    const leaders = world.nodes.filter((node) => node.raw.role === 'leader');
    const leader = leaders.sort((a, b) => b.raw.term - a.raw.term)[0];
    if (leader === undefined) continue;
    if (target === 0 || turn % 50 === 0) {
      if (leader.raw.propose(new Uint8Array([turn])) !== null) continue;
      target = leader.raw.lastIndex;
    }
    const { config } = leader.raw.status();
    const members = world.nodes.filter(
      ({ id }) => config.voters.includes(id) || config.learners.includes(id),
    );
    if (members.every((node) => node.raw.appliedIndex >= target)) return turn;
  }
  return Infinity;
}

describe('liveness', () => {
  it('the cluster commits again after faults stop, from any state', () => {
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
    fc.assert(
      fc.property(arbitrary, fc.nat(), decisions, (option, seed, history) => {
        const world = new World(options(option), seed);
        for (const decision of history) world.decide(decision);
        expect(turnsToCommit(world)).toBeLessThanOrEqual(calmTurnsMax);
      }),
      { numRuns: runs(25, 300), endOnFailure: true },
    );
  });

  it('a member that rejoins after a partition never deposes a healthy leader', () => {
    const partitionArbitrary = fc.array(
      fc.record({ member: fc.nat({ max: 2 }), turns: fc.integer({ min: 1, max: 80 }) }),
      {
        minLength: 1,
        maxLength: 5,
      },
    );
    fc.assert(
      fc.property(fc.nat(), partitionArbitrary, (seed, partitions) => {
        const world = new World(options({}), seed);
        expect(turnsToCommit(world)).toBeLessThanOrEqual(calmTurnsMax);
        const leader = world.nodes.find((node) => node.raw.role === 'leader');
        const term = leader?.raw.term;
        for (const { member, turns } of partitions) {
          const isolated = world.nodes[member]?.id;
          const isolatedTurns = isolated === leader?.id ? 0 : turns;
          for (let i = 0; i < isolatedTurns; i++) world.calmTurn(isolated);
          for (let i = 0; i < 40; i++) world.calmTurn();
          expect(leader?.raw.role).toBe('leader');
          expect(leader?.raw.term).toBe(term);
        }
      }),
      { numRuns: runs(25, 300), endOnFailure: true },
    );
  });

  it('without pre-vote and check-quorum, a rejoining member deposes the leader', () => {
    const world = new World(options({ preVote: false, checkQuorum: false }), 1);
    turnsToCommit(world);
    const leader = world.nodes.find((node) => node.raw.role === 'leader');
    const other = world.nodes.find((node) => node.id !== leader?.id);
    const term = leader?.raw.term ?? 0;
    for (let i = 0; i < 80; i++) world.calmTurn(other?.id);
    for (let i = 0; i < 40; i++) world.calmTurn();
    expect(leader?.raw.term).toBeGreaterThan(term);
  });
});
