import { expect, it } from 'vitest';
import { findScenario } from '../../../../scenarios/catalogue.ts';
import { executeRun } from '../../../../sim/pool/execute_run.ts';
import type { CompleteScenario } from '../../../../sim/run/scenario/scenario.ts';
import { canary, tally } from '../../../../sim/search/swarm.ts';
import { runs } from '../../../support/runs.ts';

const scenario = findScenario(canary.scenario) as CompleteScenario;
const seeds = Array.from({ length: runs(20, 100) }, (_, at) => String(at + 1));
const runOf = (seed: string, isCanary: boolean) =>
  executeRun({ scenario: scenario.name, seed, canary: isCanary }, scenario, { bugs: [] }).result;

it('an invariant and the check of the history detect every canary, in a small run', () => {
  const results = seeds.map((seed) => runOf(seed, true));
  expect(tally(results).canary).toMatchObject({ runs: seeds.length, found: seeds.length });
  // The 200 ordinary runs that go with ten canaries have about five million events.
  expect(Math.max(...results.map(({ work = Infinity }) => work))).toBeLessThan(10_000);
});

it('its scenario passes without the bug', () => {
  expect(seeds.slice(0, 10).filter((seed) => !runOf(seed, false).passed)).toEqual([]);
});
