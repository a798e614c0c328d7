import { openRun } from '../../sim/run/run.ts';
import type { RunModel } from '../../viz/model/run_model.ts';
import { requestOf } from '../../viz/worker/requests.ts';
import { modelOf } from './page_model.ts';
import { headOf } from './trace_builder.ts';

/**
 * Builds the model of a run stopped at `untilMs`. It skips the recovery phase, which dominates the time of a
 * short run.
 */
export function runningModel(scenario: string, untilMs: number): RunModel {
  const run = openRun(requestOf({ scenario, seed: '1', options: {} }));
  run.runUntil(untilMs * 1_000_000);
  const { world } = run;
  return modelOf({
    info: { ...headOf({ virtualMs: untilMs }), lanes: world.lanes },
    trace: world.trace,
  });
}
