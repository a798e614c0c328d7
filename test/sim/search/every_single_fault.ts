import type { CompleteScenario } from '../../../sim/run/scenario/scenario.ts';
import { planSingleFaults, runSeed } from '../../../sim/search/seed_run.ts';
import type { RunInfo } from '../../../sim/trace/run_info.ts';

/** Runs every single fault of seed 1, as `singleFaults: Infinity` does, but goes on after a failure. */
export function tryEverySingleFault(scenario: CompleteScenario): { runs: RunInfo[]; failures: RunInfo[] } {
  const runs = Array.from(
    { length: planSingleFaults({ scenario, seed: '1' }, 0, true).total },
    (_, at) => runSeed({ scenario, seed: `1f${at + 1}` }).file.info,
  );
  return { runs, failures: runs.filter(({ verdict }) => !verdict.passed) };
}
