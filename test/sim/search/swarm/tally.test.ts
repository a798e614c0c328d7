import * as fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import { canary, type SwarmResult, tally } from '../../../../sim/search/swarm.ts';
import { failureReasons } from '../../../../sim/search/search_verdict.ts';
import { failing, result } from './results.ts';
import { msg } from '../../../../sim/base/message.ts';
import {
  createViolation,
  failureSignature,
  violationKey,
  type Violation,
} from '../../../../sim/trace/violation.ts';
import { verdictOf } from '../../../../sim/run/verdict/verdict.ts';
import { builtInProfiles } from '../../../../sim/services/profiles.ts';

describe('violationKey', () => {
  const lost = (index: number): Violation =>
    createViolation(
      { id: 'test/durability' },
      msg('test/entry-lost', 'lost entry {index}', { index }),
      index,
    );

  it('ignores field values and times', () => {
    expect(violationKey(lost(17))).toBe(violationKey(lost(9)));
  });

  it('separates properties, kinds of message and source lines', () => {
    const changes = [
      {},
      { id: 'test/other' },
      { messageId: 'test/vote-lost' },
      { location: { file: 'a.ts', line: 8 } },
      { location: { file: 'a.ts', line: 13 } },
    ];
    expect(new Set(changes.map((change) => violationKey({ ...lost(1), ...change }))).size).toBe(
      changes.length,
    );
  });
});

describe('failureSignature', () => {
  const staleRead = createViolation(
    { id: 'history/linearizability' },
    msg('test/stale', '{key}', { key: 'a' }),
    1,
    {
      operations: [4],
    },
  );

  it('separates scenarios', () => {
    expect(failureSignature('a', staleRead)).not.toBe(failureSignature('b', staleRead));
  });

  it('ignores how a history checker describes the violation, but not that it was undecided', () => {
    const lostWrite = { ...staleRead, ...msg('test/lost', '{key}', { key: 'b' }), operations: [9] };
    const undecided = createViolation(staleRead, msg('test/undecided', 'undecided'), 0);
    expect(failureSignature('a', lostWrite)).toBe(failureSignature('a', staleRead));
    expect(failureSignature('a', undecided)).not.toBe(failureSignature('a', staleRead));
  });
});

describe('a tally', () => {
  const results = [
    result('a', 1, { reached: ['g'], missed: ['h'], faults: { crash: 2 } }),
    result('a', 2, { reached: ['g'], missed: ['h'], faults: { crash: 1, heal: 4 } }),
    failing('b', 1, 'history/linearizability', 'get(key1) = c1.2'),
    failing('b', 12, 'history/linearizability', 'get(key4) = c9.1'),
    failing('b', 3, 'progress', 'no leader'),
    result('power-failure', 1, { canary: true, passed: false, bugs: ['respond-before-fsync'] }),
  ];

  it('counts runs, failure groups, goals and faults, and counts canaries separately', () => {
    const counted = tally(results);
    expect(counted).toMatchObject({
      runs: 5,
      failedRuns: 3,
      faults: { crash: 3, heal: 4 },
      canary: { runs: 1, found: 1 },
      disagreements: [],
    });
    expect(counted.scenarios.map(({ scenario, runs, failedRuns }) => [scenario, runs, failedRuns])).toEqual([
      ['a', 2, 0],
      ['b', 3, 3],
    ]);
    expect(counted.scenarios[0]?.goals).toEqual([
      { goal: 'g', reached: 2, of: 2 },
      { goal: 'h', reached: 0, of: 2 },
    ]);
    expect(counted.groups.map(({ runs }) => runs.map(({ seed }) => seed))).toEqual([['1', '12'], ['3']]);
  });

  it('does not depend on the order in which the results came', async () => {
    const expected = tally(results);
    await fc.assert(
      fc.property(fc.shuffledSubarray(results, { minLength: results.length }), (shuffled) => {
        expect(tally(shuffled)).toEqual(expected);
      }),
      { numRuns: 30 },
    );
  });

  it('fails for each failure reason, and passes without one', () => {
    const passing = [result('a', 1, { reached: ['g'] }), result('a', 2, { missed: ['g'] })];
    expect(failureReasons(tally(passing), { a: 2 })).toEqual([]);
    expect(verdictOf([...passing, failing('a', 3, 'c', 's')], 'test').reasons).toMatchObject([
      { message: '1 of 3 runs failed' },
    ]);
    const missed = tally([result('a', 1, { missed: ['g'] }), result('a', 2, { missed: ['g'] })]);
    expect(failureReasons(missed, { a: 2 })).toMatchObject([
      { message: 'a never reached this goal in 2 runs: g' },
    ]);
    expect(failureReasons(missed, { a: 3 })).toEqual([]);
    expect(failureReasons(missed, { a: 0 })).toEqual([]);
    const silent = tally([...passing, result('power-failure', 1, { canary: true })]);
    expect(failureReasons(silent, { a: 2 })).toMatchObject([
      { message: 'the canary, respond-before-fsync, was not found in 1 runs' },
    ]);
    const threw = tally([
      ...passing,
      result('power-failure', 1, { canary: true, passed: false, digest: null }),
    ]);
    expect(failureReasons(threw, { a: 2 })).toHaveLength(1);
  });

  it('needs the invariant and the check of the history to detect a canary', () => {
    const found = (...violated: string[]): number =>
      tally([result(canary.scenario, 1, { canary: true, passed: false, checks: { violated } })]).canary.found;
    expect([found(...canary.checks), ...canary.checks.map((id) => found(id))]).toEqual([1, 0, 0]);
  });

  it('checks a goal after a third as many full runs, in a swarm with short runs', () => {
    const runs = [300, 1000, 1000].map((durationMs, seed) =>
      result('a', seed, { durationMs, missed: ['g'] }),
    );
    const counted = tally(runs, { fullDurationsMs: new Map([['a', 1000]]) });
    expect(failureReasons(counted, { a: 6 })).toMatchObject([{ fields: { goal: 'g' } }]);
    expect(failureReasons(counted, { a: 7 })).toEqual([]);
    expect(failureReasons(tally(runs), { a: 6 })).toEqual([]);
  });

  it('gives a goal no chance in a single fault, and checks each scenario by its own limit', () => {
    const missing = (name: string, seed: string) => ({ ...result(name, 1, { missed: ['g'] }), seed });
    const counted = tally([missing('a', '1'), missing('a', '1f1'), missing('b', '1'), missing('b', '2')]);
    expect(failureReasons(counted, { a: 2, b: 2 })).toMatchObject([{ fields: { scenario: 'b' } }]);
    expect(failureReasons(counted, { a: 1, b: 0 })).toMatchObject([{ fields: { scenario: 'a' } }]);
  });

  it('counts a repeated run once, reports differing digests, and keeps the failure', () => {
    const twice = tally([result('a', 1), result('a', 1)]);
    expect(twice.runs).toBe(1);
    expect(failureReasons(twice, { a: 1 })).toEqual([]);
    const other = tally([result('a', 1), { ...failing('a', 1, 'c', 's'), digest: 'other' }]);
    expect(other.runs).toBe(1);
    expect(other.failedRuns).toBe(1);
    expect(other.disagreements).toEqual([{ scenario: 'a', seed: '1', digests: ['a-1', 'other'] }]);
    expect(
      failureReasons(other, { a: 1 })
        .map(({ message }) => message)
        .join(),
    ).toContain('a seed 1 is not deterministic');
    // A different cluster size makes it a different run.
    expect(tally([result('a', 1), result('a', 1, { members: 5, digest: 'x' })]).disagreements).toEqual([]);
  });
});

describe('a cause', () => {
  const builtIn = { scenarios: new Set(['a', 'b', 'c']), profiles: builtInProfiles };
  const onEtcd = { checked: ['etcd/no-panic'] };
  function failure(scenario: string, changed: Partial<Violation> = {}, run: Partial<SwarmResult> = onEtcd) {
    const violation = {
      ...createViolation({ id: 'raft/follower-commit' }, msg('test/a', 'a'), 1),
      ...changed,
    };
    const failures = [{ ...violation, signature: failureSignature(scenario, violation) }];
    return result(scenario, 1, { passed: false, failures, ...run });
  }
  const groupsOf = (...results: SwarmResult[]): string[] =>
    tally(results, { builtIn }).groups.map(({ runs }) => runs.map(({ scenario }) => scenario).join('+'));
  const at = (line: number) => ({ location: { file: 'app.ts', line } });

  it('spans the built-in scenarios of etcd, and starts with the cheapest run', () => {
    const other = failure('c', { id: 'watch/unique' });
    expect(groupsOf(failure('a', {}, { ...onEtcd, work: 9 }), failure('b'), other)).toEqual(['b+a', 'c']);
  });

  it("spans the user's scenarios at one source line", () => {
    expect(groupsOf(failure('x', at(1)), failure('y', at(1)), failure('z', at(2)))).toEqual(['x+y', 'z']);
  });

  it('does not span other programs, releases, or the checks of single scenarios', () => {
    expect(groupsOf(failure('x'), failure('y'))).toEqual(['x', 'y']);
    expect(groupsOf(failure('a'), failure('b', {}, {}))).toEqual(['a', 'b']);
    expect(groupsOf(failure('a'), failure('b', {}, { ...onEtcd, etcd: 'v3.6.18' }))).toEqual(['a', 'b']);
    const own = { scope: 'scenario' } as const;
    expect(groupsOf(failure('a', own), failure('b', own))).toEqual(['a', 'b']);
  });
});
