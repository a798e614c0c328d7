import { describe, expect, it } from 'vitest';
import { catalogue } from '../../scenarios/catalogue.ts';
import { runScenario } from '../../sim/services/etcd/run.ts';

const clients = 3;
const durationMs = 8000;

describe.each([1, 2, 4, 7])('of %i members', (members) => {
  it.each(catalogue)('$name holds, or says that it needs more', (scenario) => {
    const run = () => runScenario({ scenario, seed: '1', members, clients, durationMs });
    const { name, membersMin = 1 } = scenario;
    if (members < membersMin) expect(run).toThrow(`${name} is a story of at least ${membersMin} members`);
    else expect(run().info.verdict.violations).toEqual([]);
  });
});
