import { describe, expect, it } from 'vitest';
import { catalogue } from '../../../../scenarios/catalogue.ts';
import { runScenario } from '../../../../sim/run/run.ts';
import type { RunInfo } from '../../../../sim/trace/run_info.ts';
import { testSeed } from '../../../support/seed.ts';

// corpus.test.ts has three short runs of each scenario. `npm run suite -- soak` tries further seeds, and checks the goals.
it.each(catalogue)('$name passes at its full size and duration', (scenario) => {
  const { verdict } = runScenario({ scenario, seed: String(testSeed) }).info;
  expect(verdict).toMatchObject({ passed: true, violations: [] });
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
