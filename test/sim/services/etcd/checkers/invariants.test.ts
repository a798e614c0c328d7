import { describe, expect, it } from 'vitest';
import { Invariants } from '../../../../../sim/services/etcd/invariants/invariants.ts';

const none = (): number => -1;

function invariants(): Invariants {
  return new Invariants(3, (member) => `n${member}`);
}

function found(of: Invariants): string[] {
  return of.violations.map(({ invariant, description }) => `${invariant}: ${description.message}`);
}

describe('one leader per term', () => {
  it('is violated by a second leader in a term, but not by a new term or the same leader again', () => {
    const checks = invariants();
    checks.onLeader(1, 2, none);
    checks.onLeader(2, 3, none);
    checks.onLeader(2, 3, none);
    expect(found(checks)).toEqual([]);
    checks.onLeader(3, 3, none);
    expect(found(checks)).toEqual(['electionSafety: n2 and n3 were both leader in term 3']);
  });
});

describe('log matching', () => {
  it('is violated by one (index, term) with two contents', () => {
    const checks = invariants();
    checks.onAppend(1, 5, 2, 1, 0xaaaa);
    checks.onAppend(2, 5, 3, 1, 0xbbbb);
    checks.onAppend(3, 5, 2, 1, 0xaaaa);
    expect(found(checks)).toEqual([]);
    checks.onAppend(2, 5, 2, 1, 0xcccc);
    expect(found(checks)).toEqual(['logMatching: n1 and n2 hold entry 5 of term 2 with different data']);
  });

  it('is violated by equal entries that follow different ones', () => {
    const checks = invariants();
    checks.onAppend(1, 5, 3, 1, 7);
    checks.onAppend(2, 5, 3, 2, 7);
    expect(found(checks)).toEqual([
      'logMatching: n1 and n2 hold entry 5 of term 3 with different entries before them',
    ]);
  });
});

describe('leader completeness', () => {
  it('is violated by a later leader that lacks a committed entry', () => {
    const checks = invariants();
    checks.onCommit(2, 7, 2);
    checks.onLeader(2, 3, (index) => (index === 7 ? 2 : -1));
    expect(found(checks)).toEqual([]);
    checks.onLeader(3, 4, none);
    expect(found(checks)).toEqual([
      'leaderCompleteness: entry 7 of term 2 was committed in term 2, but the log of n3, the leader of term 4, does not have it',
    ]);
  });

  it('does not constrain a late winner of an older term', () => {
    const checks = invariants();
    checks.onCommit(5, 7, 5);
    checks.onLeader(3, 4, none);
    expect(found(checks)).toEqual([]);
  });
});

describe('state machine safety', () => {
  it('is violated by a different entry at an index, and by a different state after the same entry', () => {
    const checks = invariants();
    checks.onApply(1, 1, 11, 100);
    checks.onApply(2, 1, 11, 100);
    expect(found(checks)).toEqual([]);
    checks.onApply(3, 1, 12, 100);
    checks.onApply(3, 1, 11, 101);
    expect(found(checks)).toEqual([
      'stateMachineSafety: n3 applied a different entry at index 1 than the first member that applied that index',
      'stateMachineSafety: after applying entry 1, n3 has a different state than the first member that applied it',
    ]);
  });
});

describe('acknowledged entries and votes survive a crash', () => {
  it('is violated by a lost acknowledged entry', () => {
    const checks = invariants();
    checks.onAppendAcknowledged(1, 4, 2);
    checks.onRecovered(1, 2, 0, (index) => (index === 4 ? 2 : -1));
    expect(found(checks)).toEqual([]);
    checks.onRecovered(1, 2, 0, none);
    expect(found(checks)).toEqual([
      'durableState: n1 acknowledged entry 4 of term 2, but after its restart its disk does not have it',
    ]);
  });

  it('does not apply to a suffix that a new leader replaced', () => {
    const checks = invariants();
    checks.onAppendAcknowledged(1, 4, 2);
    checks.onAppend(1, 3, 3, 1, 0);
    checks.onRecovered(1, 3, 0, (index) => [0, 1, 1, 3][index] ?? -1);
    expect(found(checks)).toEqual([]);
  });

  it('is violated by a forgotten or changed vote', () => {
    const checks = invariants();
    checks.onVoteGranted(2, 5, 3);
    checks.onRecovered(2, 5, 3, none);
    checks.onRecovered(2, 6, 0, none);
    expect(found(checks)).toEqual([]);
    checks.onRecovered(2, 5, 1, none);
    expect(found(checks)[0]).toContain(
      'n2 voted for n3 in term 5, but after its restart its disk has term 5 and vote n1',
    );
    checks.onVoteGranted(2, 7, 3);
    checks.onRecovered(2, 4, 0, none);
    expect(found(checks)[1]).toContain('its disk has term 4 and vote none');
  });
});

describe('no acknowledged write lost', () => {
  it('is violated by a later leader that lacks the write', () => {
    const checks = invariants();
    checks.onAcked(2, 9, 2);
    checks.onLeader(3, 3, (index) => (index === 9 ? 1 : -1));
    expect(found(checks)).toEqual([
      'ackedWrites: entry 9 of term 2 was acknowledged to a client in term 2, but the log of n3, the leader of term 3, has an entry of term 1 there',
    ]);
  });
});

describe('the state after a restart', () => {
  it('matches the applied state, and is neither older than before nor ahead of the log', () => {
    const checks = invariants();
    checks.onApply(1, 4, 11, 100);
    checks.onRecoveredState(2, 4, 6, 100);
    checks.onRecoveredState(2, 4, 6, 100);
    expect(found(checks)).toEqual([]);
    checks.onRecoveredState(2, 4, 6, 101);
    checks.onRecoveredState(2, 3, 6, 100);
    checks.onRecoveredState(3, 7, 6, 100);
    expect(found(checks)).toEqual([
      'stateMachineSafety: after its restart, n2 has a different state at entry 4 than the first member that applied it',
      "durableState: n2's backend was at entry 4 after an earlier start, but is now only at 3",
      "durableState: n3's backend holds entry 7, but its log ends at 6",
    ]);
  });
});
