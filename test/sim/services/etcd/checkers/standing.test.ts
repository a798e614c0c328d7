import { beforeEach, describe, expect, it } from 'vitest';
import { Invariants } from '../../../../../sim/services/etcd/invariants/invariants.ts';

const nameOf = (member: number): string => `n${member}`;
const voter = (id: number) => ({ id, isLearner: false });
const learner = (id: number) => ({ id, isLearner: true });

let checks: Invariants;
beforeEach(() => {
  checks = new Invariants(4, nameOf);
});

function messages(): string[] {
  return checks.violations.map(({ description }) => description.message);
}

describe('a member that stops by itself', () => {
  it('must have a disk fault that explains it', () => {
    checks.health.onStopped(1, 'sync failed', 1);
    expect(messages()).toEqual([]);
    checks.health.onStopped(2, 'no log', 0);
    expect(messages()).toEqual(['n2 failed, although its disk had no fault: no log']);
    expect(checks.violations[0]?.invariant).toBe('healthyDisk');
  });

  it('is counted against those that started', () => {
    checks.health.onStarted();
    checks.health.onStopped(1, 'sync failed', 1);
    expect(checks.checkCounts.healthyDisk).toBe(2);
  });
});

describe('a member’s view of the membership', () => {
  it('matches that of the first member to apply the same change', () => {
    checks.health.onMembers(1, 10, [voter(1), voter(2), learner(4)], true);
    checks.health.onMembers(2, 10, [voter(1), voter(2), learner(4)], true);
    checks.health.onMembers(1, 20, [voter(1), voter(2), voter(4)], true);
    expect(messages()).toEqual([]);
    checks.health.onMembers(2, 20, [voter(1), voter(2), learner(4)], true);
    expect(messages()).toEqual([
      'at entry 20, n2 has the members n1, n2, n4 (learner), but on n1 they were n1, n2, n4',
    ]);
  });

  it('is as old as the snapshot that it came from', () => {
    checks.health.onMembers(1, 10, [voter(1), learner(4)], true);
    checks.health.onMembers(1, 20, [voter(1), voter(4)], true);
    checks.health.onMembers(1, 15, [voter(1), learner(4)], false);
    expect(messages()).toEqual([]);
    checks.health.onMembers(1, 25, [voter(1), learner(4)], false);
    expect(messages()).toEqual([
      'at entry 25, n1 has the members n1, n4 (learner), but before they were n1, n4',
    ]);
  });

  it('is checked only after some member was observed to apply the change', () => {
    checks.health.onMembers(1, 15, [voter(1), voter(2)], false);
    expect(messages()).toEqual([]);
    expect(checks.checkCounts.oneMembership).toBe(0);
  });
});

describe('the log found at startup', () => {
  it('must match, entry by entry, a log that was written', () => {
    checks.onAppend(1, 1, 1, 0, 11);
    checks.onAppend(1, 2, 1, 1, 12);
    checks.onAppend(2, 2, 2, 1, 22);
    checks.onAppend(2, 3, 2, 2, 23);
    checks.matchLogs(2, 2, 2, 1, 22);
    checks.matchLogs(2, 3, 2, 2, 23);
    expect(messages()).toEqual([]);
    // Entry 2 from the older leader precedes an entry from the newer one.
    checks.matchLogs(1, 3, 2, 1, 23);
    expect(messages()).toEqual(['n2 and n1 hold entry 3 of term 2 with different entries before them']);
  });
});
