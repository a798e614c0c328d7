import { expect, it } from 'vitest';
import { withDefaults } from '../../sim/load/scenario_schema.ts';
import { runScenario } from '../../sim/run/run.ts';
import { callback } from '../../sim/runtimes/callback/callback.ts';
import { modelOf } from './page_model.ts';

it('labels a partition with the names of machines, and ends it when the recovery phase heals it', () => {
  const scenario = withDefaults({ machines: { store: callback(() => ({})) }, durationMs: 2000 }, 'store');
  const faultSchedule = [{ atNs: 1e9, kind: 'partition', from: [1], to: [3] }] as const;
  const { cuts, durationNs } = modelOf(runScenario({ scenario, seed: '1', faultSchedule }));
  expect(durationNs).toBeGreaterThan(2e9);
  expect(cuts).toMatchObject([{ startNs: 1e9, endNs: 2e9, label: 'store-1 \u219b store-3' }]);
});
