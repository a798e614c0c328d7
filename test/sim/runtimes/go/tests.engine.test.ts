/** Go tests that use a `postgres()` machine. */
import { expect, it } from 'vitest';
import { completeScenario } from '../../../../sim/load/complete_scenario.ts';
import { runScenario } from '../../../../sim/run/run.ts';
import type { Scenario } from '../../../../sim/run/scenario/scenario.ts';
import { postgres } from '../../../../sim/services/postgres/service.ts';
import { tests } from '../../../../sim/workloads/tests/workload.ts';
import { canUseEngine } from '../../../support/engines.ts';
import { hasGo, suitesFolder, undecidedChecks } from './support.ts';

it.runIf(hasGo && canUseEngine('postgres'))(
  'a test fails while its database is down, and that is only counted',
  () => {
    const scenario: Scenario = {
      machines: { db: postgres({ setup: `${suitesFolder}/database/schema.sql` }) },
      workload: tests(`${suitesFolder}/database`, {
        env: { DATABASE_URL: 'postgres://postgres@localhost/postgres?sslmode=disable' },
      }),
      *nemesis(nemesis) {
        yield* nemesis.sleep(1500);
        nemesis.crash('db');
        yield* nemesis.sleep(8000);
        nemesis.restart('db');
      },
    };
    const { info } = runScenario({ scenario: completeScenario(scenario, 'database.ts'), seed: '1' });
    expect([info.verdict.violations, undecidedChecks(info)]).toEqual([[], []]);
    const [outcomes] = info.activity?.tests?.[0]?.tests ?? [];
    expect(outcomes?.passed).toBeGreaterThan(0);
    expect(outcomes?.failed).toBeGreaterThan(0);
  },
);
