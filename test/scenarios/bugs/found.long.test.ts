import { describe, expect, it } from 'vitest';
import { isCaught } from '../../../scenarios/bugs/hunt.ts';
import { hunted } from '../../../scenarios/bugs/hunted.ts';
import { injectedBugs } from '../../../scenarios/bugs/registry.ts';
import { findScenario } from '../../../scenarios/catalogue.ts';
import { runScenario } from '../../../sim/run/run.ts';
import { withStoredFaults } from '../../support/fault_schedules.ts';

// The record may be older than the list of bugs.
const found = injectedBugs.flatMap(({ id: bug, check }) => {
  const run = hunted.findings.find((finding) => finding.bug === bug)?.found;
  return run ? [{ bug, check, ...run }] : [];
});

/**
 * `npm run record -- known-bugs` searches for the injected bugs with random seeds and stores its findings.
 * These tests only replay the stored fault schedules of the runs that found a bug.
 */
describe('the last hunt', () => {
  it.each(found)('$scenario with seed $seed fails with $bug and passes without it', (run) => {
    const scenario = findScenario(run.scenario);
    if (scenario === undefined) throw new Error(`unknown scenario ${run.scenario}`);
    // A new hunt may find a bug with the same seed as the last one, and with other faults.
    const request = withStoredFaults({ scenario, seed: run.seed, bugs: [run.bug] }, true);
    const { verdict } = runScenario(request).info;
    const broken = verdict.checks.filter(({ status }) => status === 'violated').map(({ id }) => id);
    expect(isCaught(run, broken)).toBe(true);
    expect(runScenario({ ...request, bugs: [] }).info.verdict.violations).toEqual([]);
  });
});
