import { describe, expect, it } from 'vitest';
import { findScenario } from '../../../../scenarios/catalogue.ts';
import { runOne } from '../../../../sim/pool/swarm_runs.ts';
import { canary, canaryInterval, canaryRunsMin, swarmRuns } from '../../../../sim/search/swarm.ts';
import { runs } from '../../../support/runs.ts';

const scenario = findScenario(canary.scenario);
const swarms = Array.from({ length: runs(1, 6) }, (_, i) => 1 + i * 1000);

describe.each(swarms)(`a swarm of ${canaryRunsMin} from seed %i on`, (firstSeed) => {
  const plan = {
    scenarios: ['calm-days', 'crash-storm'],
    firstSeed,
    runs: canaryRunsMin,
    shard: { number: 1, count: 1 },
    canaryEvery: canaryInterval,
  };
  const canaries = [...swarmRuns(plan)].filter((run) => run.canary);

  it('has ten canaries', () => {
    expect(canaries).toHaveLength(canaryRunsMin / canaryInterval);
  });

  it('detects the bug in every canary', () => {
    if (scenario === undefined) throw new Error(`the catalogue lacks ${canary.scenario}`);
    const found = canaries.map((run) => runOne(run, scenario, { bugs: [] }));
    expect(found.filter(({ passed }) => passed).map(({ seed }) => seed)).toEqual([]);
    // Each run with the canary bug failed a check, rather than crashing the simulator, which would leave no
    // digest.
    expect(found.every(({ digest }) => digest !== null)).toBe(true);
  });
});
