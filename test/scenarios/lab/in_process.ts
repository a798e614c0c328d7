/** Runs the source of a solution in this process, which saves the start of a process and of the bundler. */
import { runInThisContext } from 'node:vm';
import { transformSync } from 'rolldown/utils';
import { labStage } from '../../../scenarios/lab/api.ts';
import { membersOfSeed, type StageName } from '../../../scenarios/lab/stages.ts';
import { type Machine, openRecordLog, type Program, refused } from '../../../sim/api/browser.ts';
import { withDefaults } from '../../../sim/load/scenario_schema.ts';
import { type RunRequest, runScenario } from '../../../sim/run/run.ts';
import type { RunInfo } from '../../../sim/trace/run_info.ts';

/** Returns the function `raft` of a solution. Throws if its source does not compile. */
export function programOf(source: string): (machine: Machine) => Program {
  const { code, errors } = transformSync('raft.ts', source.replaceAll(/^import .*|^export /gm, ''));
  if (errors[0] !== undefined) throw errors[0];
  return runInThisContext(`(openRecordLog, refused) => {${code}\nreturn raft; }`)(openRecordLog, refused);
}

/** Returns the request for one seed of a stage. */
export function requestOf(source: string, stage: StageName, seed = 1): RunRequest {
  const scenario = withDefaults(labStage(stage, programOf(source)), stage);
  return { scenario, seed: String(seed), members: membersOfSeed(seed) };
}

/** Runs a stage with a fault phase that has no faults. */
export function runWithoutFaults(source: string, stage: StageName, durationMs = 1000): RunInfo {
  return runScenario({ ...requestOf(source, stage), durationMs, faultSchedule: [] }).info;
}
