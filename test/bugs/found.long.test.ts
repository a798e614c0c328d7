import { describe, expect, it } from 'vitest';
import type { BugId } from '../../core/bugs.ts';
import { isCaught } from '../../scenarios/bugs/hunt.ts';
import { hunted } from '../../scenarios/bugs/hunted.ts';
import { injectedBugs } from '../../scenarios/bugs/registry.ts';
import { findScenario } from '../../scenarios/catalogue.ts';
import { runScenario } from '../../sim/run/run.ts';
import { withStoredFaults } from '../fault_schedules.ts';

const found = hunted.findings.flatMap((finding) =>
  finding.found === null ? [] : [{ bug: finding.bug as BugId, ...finding.found }],
);

/**
 * `npm run bench -- hunt` searches for the injected bugs with random seeds and stores its findings. These
 * tests only replay the stored fault schedules of the runs that found a bug.
 */
describe('the last hunt', () => {
  it('found most real bugs, half of them within 200 runs', () => {
    const real = new Set<string>(injectedBugs.flatMap(({ id, code }) => (code === null ? [] : [id])));
    const runs = hunted.findings
      .filter(({ bug, found: run }) => run !== null && real.has(bug))
      .map((finding) => finding.runs)
      .sort((a, b) => a - b);
    expect(runs.length).toBeGreaterThanOrEqual(40);
    expect(runs[runs.length >> 1]).toBeLessThan(200);
  });

  it.each(found)('$scenario with seed $seed fails with $bug and passes without it', (run) => {
    const scenario = findScenario(run.scenario);
    if (scenario === undefined) throw new Error(`unknown scenario ${run.scenario}`);
    const bug = injectedBugs.find(({ id }) => id === run.bug);
    if (bug === undefined) throw new Error(`unknown bug ${run.bug}: rerun npm run bench -- hunt`);
    const request = withStoredFaults({ scenario, seed: run.seed, bugs: [run.bug] });
    const { verdict } = runScenario(request).info;
    const broken = verdict.checks.filter(({ status }) => status === 'violated').map(({ id }) => id);
    expect(isCaught(bug, broken)).toBe(true);
    expect(runScenario({ ...request, bugs: [] }).info.verdict.violations).toEqual([]);
  });
});
