import { compileFunction } from 'node:vm';
import { mixedRegisters, registers } from '../../scenarios/api.ts';
import { catalogue } from '../../scenarios/catalogue.ts';
import { runScenario } from '../../sim/run/run.ts';
import type { EtcdScenario } from '../../sim/services/etcd/service.ts';
import { completeScenario } from '../../sim/load/complete_scenario.ts';
import * as library from '../../sim/api/browser.ts';
import type { CompleteScenario } from '../../sim/run/scenario/scenario.ts';
import type { RunInfo } from '../../sim/trace/run_info.ts';
import { testFile } from '../../viz/live/scenario_file.ts';
import { entryOf } from '../../viz/worker/requests.ts';

export function known(name: string): EtcdScenario {
  const scenario = catalogue.find((each) => each.name === name);
  if (scenario === undefined) throw new Error(`no scenario ${name}`);
  return scenario;
}

/** Evaluates a saved file and returns its scenario. Throws if it is invalid. */
export function scenarioIn(text: string): CompleteScenario {
  const body = text
    .replaceAll(/^import .*$/gm, '')
    .replace(/^export default |^const recorded = /m, 'return ');
  const imports = { mixedRegisters, registers, etcd: library.etcd, scenario: library.scenario };
  return completeScenario(
    Reflect.apply(compileFunction(body, Object.keys(imports)), null, Object.values(imports)),
    'saved.ts',
  );
}

export interface SavedRun {
  readonly original: RunInfo;
  /** The run of the exported scenario. */
  readonly again: RunInfo;
}

/**
 * Runs a catalogue scenario, exports the run as a test, and runs the export. Returns null if it cannot be
 * exported.
 */
export function savedRun(name: string, seed: string, durationMs: number): SavedRun | null {
  const original = runScenario({ scenario: known(name), seed, durationMs }).info;
  const saved = testFile(original, entryOf(known(name)), 'as it was');
  if (saved.kind === 'none') return null;
  const scenario = scenarioIn(saved.text);
  const again = runScenario({ scenario, seed }).info;
  return { original, again };
}
