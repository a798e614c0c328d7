import { expect, it } from 'vitest';
import { capacity, multiraftScenarios } from '../../../scenarios/models/multiraft_scenarios.ts';
import { applyCommand, type Range, splitOff } from '../../../scenarios/models/percolator.ts';
import { runs, sample } from '../../support/runs.ts';
import { withStoredFaults } from '../../support/fault_schedules.ts';
import { builtInFaults } from '../../../sim/services/etcd/faults/index.ts';
import { runScenario } from '../../../sim/run/run.ts';

it.each(sample(multiraftScenarios, ({ name }) => name === 'multiraft-bank'))(
  '$name keeps its guarantees, and shows write skew only under snapshot isolation',
  { tags: 'slow' },
  (scenario) => {
    const infos = Array.from(
      { length: runs(1, 12) },
      (_, i) => runScenario({ scenario, seed: String(i + 1), durationMs: runs(3000, 12_000) }).info,
    );
    // Random faults do not always produce write skew, so also run a stored fault schedule that does.
    if (scenario.name === 'multiraft-write-skew')
      infos.push(runScenario(withStoredFaults({ scenario, seed: '1', durationMs: 3000 })).info);
    expect(infos.flatMap(({ verdict }) => verdict.violations)).toEqual([]);
    const lost = infos
      .flatMap(({ verdict }) => verdict.checks)
      .find(({ status }) => status === 'not guaranteed');
    expect(lost?.detail?.message ?? '').toMatch(
      scenario.name === 'multiraft-write-skew' ? /^G2-item: / : /^$/,
    );
    // The viewer must accept the run file, even though it contains client crashes.
    for (const info of infos) builtInFaults.checkRecorded(info);
  },
);

it('a transaction’s first record is final, even across a split', () => {
  const first: Range = { start: '', end: null, clock: 0, cells: {} };
  const at = { key: 'k', startTs: 7 };
  const prewrite = { op: 'prewrite', ...at, primary: 'k', value: 1 } as const;
  applyCommand(first, prewrite);
  const range = splitOff(first, 'k');
  expect(applyCommand(range, { op: 'get', key: 'k', startTs: 8 }).lock?.startTs).toBe(7);
  applyCommand(range, { op: 'end', ...at, commitTs: 0 });
  expect(applyCommand(range, prewrite)).toEqual({ conflict: true });
  expect(applyCommand(range, { op: 'end', ...at, commitTs: 9 })).toEqual({ ts: 0 });
  expect(applyCommand(range, { op: 'get', key: 'k', startTs: 10 })).toEqual({});
});

it(
  'twelve stores write faster with many groups than with one, and slower with transactions',
  { tags: 'long' },
  () => {
    const [one = 0, many = 0, inTransactions = 0] = capacity
      .slice(-3)
      .map(
        (create) => runScenario({ scenario: create(), seed: '1' }).info.summary.metrics?.['keysPerSecond'],
      );
    expect(many).toBeGreaterThan(2 * one);
    expect(inTransactions).toBeGreaterThan(0);
    expect(inTransactions).toBeLessThan(many / 2);
  },
);
