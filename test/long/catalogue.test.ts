import { describe, expect, it } from 'vitest';
import { catalogue } from '../../scenarios/catalogue.ts';
import { runScenario } from '../../sim/run/run.ts';
import type { RunInfo } from '../../sim/trace/run_info.ts';
import { testSeed } from '../seed.ts';

/** Runs continue past `least` only while a goal is unreached. `most` is high so that any first seed will do. */
const seeds = { least: 8, most: 300 };

function shown({ scenario, seed, verdict }: RunInfo): string {
  const first =
    verdict.violations[0]?.message ?? verdict.checks.find(({ status }) => status !== 'passed')?.id;
  return `${scenario} seed ${seed}: ${first ?? ''}`;
}

describe(`at least ${seeds.least} seeds of every scenario`, () => {
  it.each(catalogue)('$name: all pass, digests differ, each goal is reached by some seed', (scenario) => {
    const infos: RunInfo[] = [];
    const missed = new Set(scenario.sometimes.map(({ goal }) => goal));
    while (infos.length < (missed.size > 0 ? seeds.most : seeds.least)) {
      const { info } = runScenario({ scenario, seed: String(testSeed + infos.length) });
      for (const { goal, reached } of info.sometimes) if (reached) missed.delete(goal);
      infos.push(info);
    }
    expect(infos.filter(({ verdict }) => !verdict.passed).map(shown)).toEqual([]);
    expect(new Set(infos.map(({ digest }) => digest)).size).toBe(infos.length);
    expect([...missed]).toEqual([]);
  });
});

describe('the canary', () => {
  it('respond-before-fsync is found within 50 seeds, and the red run replays red', () => {
    const scenario = catalogue.find(({ name }) => name === 'majority-crash');
    if (scenario === undefined) throw new Error('the catalogue lacks majority-crash');
    const bugs = ['respond-before-fsync'] as const;
    const red: RunInfo[] = [];
    const namesClient = ({ verdict }: RunInfo): boolean =>
      verdict.violations.some(({ message }) => /by c\d+ /.test(message));
    for (let seed = 1; seed <= 50 && !red.some(namesClient); seed++) {
      const { info } = runScenario({ scenario, seed: String(seed), bugs });
      if (!info.verdict.passed) red.push(info);
    }
    expect(red.length).toBeGreaterThan(0);
    const [first] = red;
    if (first === undefined) return;
    const again = runScenario({ scenario, seed: first.seed, bugs, faultSchedule: first.faultSchedule }).info;
    expect(again.digest).toBe(first.digest);
    expect(again.verdict.passed).toBe(false);
    expect(red.some(namesClient)).toBe(true);
  });
});
