/** Tests a service with Postgres through `ready` and `httpWorkload` alone. */
import { describe, expect, it } from 'vitest';
import { completeScenario } from '../../../../sim/load/complete_scenario.ts';
import { runScenario } from '../../../../sim/run/run.ts';
import type { CompleteScenario, Scenario } from '../../../../sim/run/scenario/scenario.ts';
import { factsOf } from '../../../../sim/trace/summary/notes.ts';
import { inconclusiveReasons } from '../../../../sim/run/verdict/tested_something.ts';
import { node } from '../../../../sim/runtimes/node/node.ts';
import { httpWorkload } from '../../../../sim/workloads/http/workload.ts';
import { postgres } from '../../../../sim/services/postgres/service.ts';
import { canUseEngine } from '../../../support/engines.ts';
import { root } from '../../../tidy/sources.ts';
import { seeds } from '../../services/postgres/support.ts';

const testdata = `${root}/test/sim/workloads/http/testdata`;

function notes(BUG: string): CompleteScenario {
  const scenario: Scenario = {
    machines: {
      db: postgres({ setup: { sql: 'create table notes (id serial primary key, text text not null)' } }),
      api: node(`${testdata}/notes.mjs`, { env: { BUG }, ready: { port: 3000 } }),
    },
    primary: 'api',
    workload: httpWorkload('http://api:3000', { openApi: `${testdata}/notes.yaml` }),
  };
  return completeScenario(scenario, 'notes.ts');
}

describe.runIf(canUseEngine('postgres'))('under the default nemesis', () => {
  it.each([0, 1, 2, 3, 4])('a correct service earns a pass in 100 seeds (part %i)', (part) => {
    const scenario = notes('');
    const runs = seeds(100)
      .slice(20 * part, 20 * part + 20)
      .map((seed) => runScenario({ scenario, seed }).info);
    expect(
      runs.flatMap(({ seed, verdict }) => verdict.violations.map(({ message }) => `${seed}: ${message}`)),
    ).toEqual([]);
    // A rare route may not be drawn again after the faults.
    const warnings = runs.flatMap((run) => run.warnings ?? []);
    expect(warnings.filter(({ messageId }) => messageId !== 'workload/not-repeated')).toEqual([]);
    expect(inconclusiveReasons(runs.map(factsOf), 'test')).toEqual([]);
    for (const { verdict } of runs)
      for (const id of ['service/ready', 'http/no-hang', 'workload/serves-again'])
        expect(verdict.checks).toContainEqual(expect.objectContaining({ id, status: 'passed' }));
  });

  it.each([
    ['no-error-handler', 'process/no-failure'],
    ['no-timeout', 'http/no-hang'],
    ['no-reconnect', 'workload/serves-again'],
  ])('the bug %s violates %s', (bug, id) => {
    const scenario = notes(bug);
    const isFound = (seed: string): boolean =>
      runScenario({ scenario, seed }).info.verdict.violations[0]?.id === id;
    expect(seeds(60).some(isFound)).toBe(true);
  });
});
