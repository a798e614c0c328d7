import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { describe, expect, it, onTestFinished } from 'vitest';
import type { Variant } from '../../../bench/bugs/case.ts';
import { formatTotals, lostBugs, summarize } from '../../../bench/bugs/report.ts';
import { ratesOf } from '../../../bench/records/bug_report.ts';
import { emptyResult, search, type SearchOptions } from '../../../bench/bugs/search.ts';
import { SimulatorProcess } from '../../../bench/bugs/simulator_process.ts';

/** Returns a variant that takes a CPU second for each run, and fails in these seeds. */
const failingIn =
  (ids: Record<number, string>): Variant =>
  ({ seed }) =>
    Promise.resolve({
      cpuSeconds: 1,
      failures: ids[seed] === undefined ? [] : [{ id: ids[seed], message: '' }],
    });

describe('a search', () => {
  it.each<[string, Partial<SearchOptions>, object]>([
    [
      'stops at the expected failure',
      {},
      { outcome: 'found', runs: 4, cpuSeconds: 4, failure: { seed: 4 }, otherFailures: [{ seed: 2 }] },
    ],
    ['starts at the first seed', { from: 5 }, { runs: 2, failure: { seed: 6 } }],
    ['keeps its budget of runs', { seeds: 3 }, { outcome: 'missed', runs: 3, failure: null }],
    ['ignores a failure after its CPU budget', { seeds: null, cpu: 3.5 }, { outcome: 'missed', runs: 3 }],
    [
      'counts all failures for a rate',
      { rate: true },
      { runs: 4, rate: { runs: 9, failingRuns: 2, cpuSeconds: 9 } },
    ],
    [
      'gives the twin the failing seed, and then the first ones',
      { twins: 3 },
      { twinRuns: 3, falsePositives: [{ seed: 4 }, { seed: 2 }] },
    ],
    [
      'can run only the twin',
      { seeds: 0, twins: 3 },
      { runs: 0, falsePositives: [{ seed: 2 }, { seed: 3 }] },
    ],
  ])('%s', async (_, options, expected) => {
    const result = await search(
      {
        buggy: failingIn({ 2: 'other', 4: 'bug', 6: 'bug' }),
        fixed: failingIn({ 2: 'other', 3: 'other', 4: 'bug' }),
        isExpected: ({ id }) => id === 'bug',
      },
      { from: 1, seeds: 9, cpu: null, twins: 0, ...options },
    );
    expect(result).toMatchObject(expected);
  });

  it("reports a twin's symptom even if another failure comes first", async () => {
    const fixed: Variant = ({ seed }) =>
      Promise.resolve({
        cpuSeconds: 1,
        failures: ['other', 'bug'].slice(0, seed).map((id) => ({ id, message: '' })),
      });
    const { falsePositives } = await search(
      { buggy: fixed, fixed, isExpected: ({ id }) => id === 'bug' },
      { from: 1, seeds: 0, cpu: null, twins: 2 },
    );
    expect(falsePositives).toEqual([
      { seed: 1, id: 'other', message: '' },
      { seed: 2, id: 'bug', message: '', isSymptom: true },
    ]);
  });

  it('counts a symptom only if the twin passes the same schedule', async () => {
    const symptom = { id: 'bug', message: '' };
    const buggy: Variant = ({ seed }) =>
      Promise.resolve({
        cpuSeconds: 1,
        failures: [symptom],
        replayOnTwin: () => Promise.resolve(seed < 3 ? symptom : undefined),
      });
    expect(
      await search({ buggy, isExpected: () => true }, { from: 1, seeds: 9, cpu: null, twins: 0 }),
    ).toMatchObject({
      failure: { seed: 3 },
      falsePositives: [{ seed: 1 }, { seed: 2 }],
    });
  });
});

describe('a report', () => {
  /** A case without CPU seconds was missed. */
  const setOf = (...cases: [name: string, cpuSeconds?: number][]) =>
    summarize(
      { name: 'set', seeds: 1, cpu: null },
      cases.map(([name, cpuSeconds]) => ({
        ...emptyResult(),
        name,
        from: 1,
        ...(cpuSeconds && { outcome: 'found', cpuSeconds }),
      })),
    );

  it('counts a missed bug as infinitely slow', () => {
    expect(setOf(['a'], ['b', 10], ['c', 1], ['d', 2])).toMatchObject({ found: 3, medianCpuSeconds: 6 });
    expect(setOf(['a'], ['b', 1]).medianCpuSeconds).toBeNull();
  });

  it('leaves skipped cases out of the median', () => {
    const set = setOf(['a', 2]);
    const skipped = { ...emptyResult(), name: 'b', from: 1, outcome: 'skipped' as const };
    expect(summarize(set, [...set.cases, skipped]).medianCpuSeconds).toBe(2);
  });

  it('lists a bug once for each strategy of its failing runs', () => {
    const found = (name: string, ...strategies: string[]) => ({
      ...emptyResult(),
      name,
      from: 1,
      failure: { seed: 1, id: 'bug', message: '', strategies },
    });
    const cases = [found('a', 'storm', 'outage'), found('a', 'storm'), found('b', 'storm')];
    expect(summarize(setOf(), cases).bugsByStrategy).toEqual({ storm: ['a', 'b'], outage: ['a'] });
  });

  it('sums the faults of shrunk runs, and counts those that fail on their twin', () => {
    const shrunk = [{ faults: 1, failsOnTwin: true }, { faults: 2, failsOnTwin: false }, { faults: 4 }];
    const cases = shrunk.map((each) => ({
      ...emptyResult(),
      name: 'a',
      from: 1,
      shrunk: { ...each, steps: [] },
    }));
    expect(formatTotals(summarize(setOf(), cases))).toContain('shrinking: 7; failing on the twin: 1 of 2');
  });

  it('counts the hits per CPU minute over all first seeds', () => {
    const searched = (name: string, failingRuns: number, cpuSeconds: number) => ({
      ...emptyResult(),
      name,
      from: 1,
      rate: { runs: 10, failingRuns, cpuSeconds },
    });
    expect(ratesOf([searched('a', 1, 10), searched('a', 5, 20), searched('b', 0, 30)])).toEqual([
      { name: 'a', hits: 6, runs: 20, perMinute: 12 },
      { name: 'b', hits: 0, runs: 10, perMinute: 0 },
      { name: 'all', hits: 6, runs: 30, perMinute: 6 },
    ]);
  });

  it('calls a bug lost if no first seed finds it any more', () => {
    const [before, now] = [setOf(['a', 1], ['b', 1], ['c']), setOf(['a'], ['a', 1], ['b'], ['c'])];
    expect(lostBugs([before], [now])).toEqual(['set/b']);
  });
});

it('a crash, an endless loop and a missing verdict fail only their own run', { tags: 'slow' }, async () => {
  const folder = mkdtempSync(join(tmpdir(), 'detcd-library-'));
  const library = join(folder, 'library.mjs');
  writeFileSync(
    library,
    'export const run = (code) => ({ passed: eval(code), violations: [], checks: [] });',
  );
  const simulator = new SimulatorProcess();
  onTestFinished(() => {
    simulator.stop();
    rmSync(folder, { recursive: true });
  });
  const failureOf = async (scenario: string, runMsMax = Infinity) =>
    (await simulator.variantOf('.', { library, runMsMax })({ scenario, seed: 1 })).failures[0]?.id;
  expect(await failureOf('process.exit()')).toBe('run/no-exception');
  expect(await failureOf('null.field')).toBe('run/no-exception');
  expect(await failureOf('for (;;);', 50)).toBe('run/terminates');
  if (process.platform === 'linux') {
    const endless = await simulator.variantOf('.', { library })({ scenario: 'for (;;);', seed: 1 }, 0.01);
    expect(endless.cpuSeconds).toBeGreaterThan(0.01);
  }
  expect(await failureOf('false')).toBe('inconclusive');
  expect(await failureOf('true')).toBeUndefined();
  await expect(failureOf('throw { name: "UsageError", message: "no Go" }')).rejects.toThrow('no Go');
});
