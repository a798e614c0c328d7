import { expect, it } from 'vitest';
import { callback, type Nemesis } from '../../../sim/api/library.ts';
import { withDefaults } from '../../../sim/load/scenario_schema.ts';
import { runScenario } from '../../../sim/run/run.ts';

it('an invariant that depends on the time fails at the same event in a replay, which has no script', () => {
  const fields = {
    machines: { app: callback(({ after }) => (after(900, () => undefined), {}), { count: 1 }) },
    durationMs: 1000,
    *nemesis(nemesis: Nemesis) {
      for (;;) yield* nemesis.sleep(100);
    },
    always: { early: ({ nowMs }: { nowMs: number }) => nowMs < 500 },
  };
  const request = { scenario: withDefaults(fields, 'late'), seed: '1' };
  const { faultSchedule, digest, verdict } = runScenario(request).info;
  expect(verdict.passed).toBe(false);
  expect(runScenario({ ...request, faultSchedule }).info.digest).toBe(digest);
});
