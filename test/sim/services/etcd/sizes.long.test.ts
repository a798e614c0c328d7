import { describe, expect, it } from 'vitest';
import { catalogue } from '../../../../scenarios/catalogue.ts';
import { runScenario } from '../../../../sim/run/run.ts';

const clients = 3;
const durationMs = 8000;

describe.each([1, 2, 4, 7])('with %i members', (members) => {
  it.each(catalogue)('$name passes, or reports that it needs more members', (scenario) => {
    const run = () => runScenario({ scenario, seed: '1', members, clients, durationMs });
    const { membersMin = 1 } = scenario.machines.etcd;
    if (members < membersMin) expect(run).toThrow(`${scenario.name} needs at least ${membersMin} members`);
    else expect(run().info.verdict.violations).toEqual([]);
  });
});
