import { describe, expect, it } from 'vitest';
import { Invariants } from '../../../../../sim/services/etcd/invariants/invariants.ts';

function found(act: (checks: Invariants) => void): string[] {
  const checks = new Invariants(5, (member) => `n${member}`);
  act(checks);
  return checks.violations.map(({ invariant, description }) => `${invariant}: ${description.message}`);
}

const three = { voters: [1, 2, 3], outgoing: [] };
const five = { voters: [1, 2, 3, 4, 5], outgoing: [] };
const voter = (id: number) => ({ id, isLearner: false });

describe('elected by a quorum of the voters', () => {
  it('holds with the votes of a majority, including the candidate itself', () => {
    const violations = found((checks) => {
      checks.onVoteGranted(2, 4, 1);
      checks.elections.onLeader(1, 4, three, three);
      checks.elections.onLeader(1, 4, three, five);
      checks.elections.onLeader(3, 5, { voters: [3], outgoing: [] }, { voters: [3], outgoing: [] });
    });
    expect(violations).toEqual([]);
  });

  it.each([
    ['a vote of another term', 3, 1, three],
    ['a vote for another candidate', 4, 3, three],
    ["a learner's vote", 4, 1, { voters: [1, 3, 4], outgoing: [] }],
    ['a minority', 4, 1, five],
    ['one half of a joint configuration', 4, 1, { voters: [1, 2], outgoing: [1, 3, 4] }],
  ])('is violated by %s', (_what, term, candidate, voters) => {
    const violations = found((checks) => {
      checks.onVoteGranted(2, term, candidate);
      checks.elections.onLeader(1, 4, voters, voters);
    });
    expect(violations.length).toBe(1);
    expect(violations[0]).toContain('electedByVoters: n1 became leader of term 4 with the votes of n1');
  });
});

describe('one membership', () => {
  it('holds if all members agree after the same change, including a learner promotion', () => {
    const violations = found(({ elections: ballots }) => {
      for (const member of [1, 2]) {
        ballots.onMembers(member, [voter(1), voter(2)], 7);
        ballots.onMembers(member, [voter(2), voter(1), { id: 3, isLearner: true }], 8);
        ballots.onMembers(member, [voter(1), voter(2), voter(3)], 9);
        ballots.onMembers(member, [voter(2), voter(3)], 10);
      }
    });
    expect(violations).toEqual([]);
  });

  it('is violated by two member lists after one change, and by a removed member that returns', () => {
    const violations = found(({ elections: ballots }) => {
      ballots.onMembers(1, [voter(1), voter(2), voter(3)], 7);
      ballots.onMembers(2, [voter(1), voter(2), { id: 3, isLearner: true }], 7);
      ballots.onMembers(1, [voter(1), voter(2)], 8);
      ballots.onMembers(1, [voter(1), voter(2), voter(3)], 9);
    });
    expect(violations).toEqual([
      'oneMembership: after the change at entry 7, n1 has the members n1, n2, n3, but n2 has n1, n2, n3 (learner)',
      'oneMembership: n3 was removed by entry 8, but is a member again after entry 9',
    ]);
  });
});
