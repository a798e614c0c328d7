import { describe, expect, it } from 'vitest';
import { catalogue } from '../../scenarios/catalogue.ts';
import { runScenario } from '../../sim/run/run.ts';
import type { RunInfo } from '../../sim/trace/run_info.ts';
import { testSeed } from '../seed.ts';

/**
 * The number of seeds to run per scenario. After `least` seeds, the test continues only while one of the
 * scenario's goals is unreached. `most` is high enough that all goals are reached whichever seed the test
 * starts from.
 */
const seeds = { least: 8, most: 300 };

function describeFailure({ scenario, seed, verdict }: RunInfo): string {
  const first =
    verdict.violations[0]?.message ?? verdict.checks.find(({ status }) => status === 'unknown')?.id;
  return `${scenario} seed ${seed}: ${first ?? ''}`;
}

describe(`at least ${seeds.least} seeds of every scenario`, () => {
  it.each(catalogue)('$name: all pass, digests differ, each goal is reached by some seed', (scenario) => {
    const infos: RunInfo[] = [];
    const missed = new Set(Object.keys(scenario.sometimes ?? {}));
    while (infos.length < (missed.size > 0 ? seeds.most : seeds.least)) {
      const { info } = runScenario({ scenario, seed: String(testSeed + infos.length) });
      for (const { goal, reached } of info.sometimes) if (reached) missed.delete(goal);
      infos.push(info);
    }
    expect(infos.filter(({ verdict }) => !verdict.passed).map(describeFailure)).toEqual([]);
    expect(new Set(infos.map(({ digest }) => digest)).size).toBe(infos.length);
    expect([...missed]).toEqual([]);
  });
});

describe('the canary', () => {
  it('respond-before-fsync is found within 50 seeds, and the failing run replays', () => {
    const scenario = catalogue.find(({ name }) => name === 'majority-crash');
    if (scenario === undefined) throw new Error('the catalogue lacks majority-crash');
    const bugs = ['respond-before-fsync'] as const;
    const failures: RunInfo[] = [];
    const namesClient = ({ verdict }: RunInfo): boolean =>
      verdict.violations.some(({ message }) => /by c\d+ /.test(message));
    for (let seed = 1; seed <= 50 && !failures.some(namesClient); seed++) {
      const { info } = runScenario({ scenario, seed: String(seed), bugs });
      if (!info.verdict.passed) failures.push(info);
    }
    expect(failures.length).toBeGreaterThan(0);
    const [first] = failures;
    if (first === undefined) return;
    const replayed = runScenario({
      scenario,
      seed: first.seed,
      bugs,
      faultSchedule: first.faultSchedule,
    }).info;
    expect(replayed.digest).toBe(first.digest);
    expect(replayed.verdict.passed).toBe(false);
    expect(failures.some(namesClient)).toBe(true);
  });
});
