import { compileFunction } from 'node:vm';
import { findScenario } from '../../scenarios/catalogue.ts';
import { type RunRequest, runScenario } from '../../sim/run/run.ts';
import { completeScenario } from '../../sim/load/complete_scenario.ts';
import * as library from '../../sim/api/browser.ts';
import type { CompleteScenario } from '../../sim/run/scenario/scenario.ts';
import type { RunInfo } from '../../sim/trace/run_info.ts';
import { exportRun } from '../../viz/worker/export_run.ts';
import { specOf } from '../../viz/model/run_source.ts';
import { checkInput } from '../../sim/base/input.ts';
import { optionsSchema } from '../../sim/testing/options.ts';
import { runResultOf, verdictOf } from '../../sim/run/verdict/verdict.ts';

export function known(name: string): CompleteScenario {
  const scenario = findScenario(name);
  if (scenario === undefined) throw new Error(`no scenario ${name}`);
  return scenario;
}

export function exported(info: RunInfo, form: 'test' | 'scenario' = 'test') {
  return exportRun({ type: 'export', spec: specOf(info), form });
}

/** Evaluates an exported test, and returns the request of its run. Throws if it is invalid. */
function requestIn(text: string): RunRequest {
  const body = text.replaceAll(/^import .*$/gm, '').replace(/^simTest/m, 'return simTest');
  const simTest = (_name: string, options: { from: number }, given: unknown): RunRequest => ({
    ...checkInput(optionsSchema, options, 'options'),
    scenario: completeScenario(given, 'saved.ts'),
    seed: String(options.from),
  });
  const imports = { findScenario, simTest, etcd: library.etcd, scenario: library.scenario };
  return Reflect.apply(compileFunction(body, Object.keys(imports)), null, Object.values(imports));
}

/** Exports a run as a test, and returns that test's run. */
export function runExported(info: RunInfo): RunInfo {
  return runScenario(requestIn(exported(info).text)).info;
}

/** The parts of a run that its exported test must repeat. */
export function essentialsOf(info: RunInfo) {
  const { outcome } = verdictOf([runResultOf(info)], 'test');
  return {
    outcome,
    operations: info.summary.operations,
    faultSchedule: info.faultSchedule,
    digest: info.digest,
  };
}
