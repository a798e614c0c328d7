import { describe, expect, it } from 'vitest';
import { detection } from '../../../scenarios/models/detection.ts';
import { suspicionMs } from '../../../scenarios/models/swim.ts';
import { swimScenarios } from '../../../scenarios/models/swim_scenarios.ts';
import { detcdHere } from '../../cli/run_here.ts';
import { runs } from '../../support/runs.ts';
import { runScenario } from '../../../sim/run/run.ts';

const seeds = Array.from({ length: runs(1, 100) }, (_, i) => String(i + 1));

describe('gossip membership keeps its guarantees', () => {
  it.each(swimScenarios)('$name', { tags: 'slow' }, (scenario) => {
    const reached = new Set<string>();
    for (const seed of seeds) {
      const { info } = runScenario({ scenario, seed });
      expect([seed, ...info.verdict.violations.map(({ message }) => message)]).toEqual([seed]);
      for (const each of info.sometimes) if (each.reached) reached.add(each.goal);
    }
    expect(reached.size).toBe(Object.keys(scenario.sometimes ?? {}).length);
  });
});

it('the suspicion timeout grows with the cluster size and shrinks with confirmations', () => {
  const seconds = [3, 10, 100].map((machines) =>
    [0, 1, 2].map((shared) => suspicionMs(machines, shared) / 1000),
  );
  expect(seconds.map((row) => row.map((each) => Math.round(each)))).toEqual([
    [4, 4, 4],
    [24, 11, 4],
    [48, 23, 8],
  ]);
});

it('the detection study measures gossip alongside leases', { tags: 'long' }, () => {
  for (const create of detection.slice(0, 3)) {
    const { metrics = {} } = runScenario({ scenario: create(), seed: '1' }).info.summary;
    expect(Object.keys(metrics)).toHaveLength(4);
    expect(metrics['firstDetectionMs']).toBeGreaterThan(1000);
  }
});

it('detcd compare suggests the closest comparison name', () => {
  expect(detcdHere('compare', 'detecton').err).toContain('Did you mean detection?');
});
