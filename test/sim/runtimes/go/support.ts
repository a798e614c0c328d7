import { mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { expect, onTestFinished } from 'vitest';
import { loader } from '../../../../cli/shared/run_selection.ts';
import { openRun, type RunRequest } from '../../../../sim/run/run.ts';
import type { CompleteScenario, Scenario } from '../../../../sim/run/scenario/scenario.ts';
import { go, type GoOptions, type GoService } from '../../../../sim/runtimes/go/go.ts';
import { hasGo as isInstalled, supportedGo } from '../../../../sim/runtimes/go/toolchain.ts';
import type { RunInfo } from '../../../../sim/trace/run_info.ts';
import { hasOracle } from '../../../support/oracle.ts';

export const hasGo = hasOracle(supportedGo, isInstalled(), 'install it from https://go.dev/dl');

export const probeFolder = fileURLToPath(new URL('testdata/probe', import.meta.url));

/** Machines that run an experiment of testdata/probe. `command` is its name and arguments. */
export function probe(command: string, options: GoOptions = {}): GoService {
  return go(probeFolder, { args: command.split(' '), ...options });
}

export const hostFolder = fileURLToPath(new URL('testdata/host', import.meta.url));

/** Machines that run an experiment of testdata/host. `command` is its name and arguments. */
export function hostProbe(command: string, options: GoOptions = {}): GoService {
  return go(hostFolder, { args: command.split(' '), ...options });
}

/** Returns the line of the probe's main.go that ends with this comment. */
export function lineOf(comment: string): { file: string; line: number } {
  const lines = readFileSync(`${probeFolder}/main.go`, 'utf8').split('\n');
  return {
    file: 'example.com/probe/main.go',
    line: lines.findIndex((each) => each.endsWith(`// ${comment}`)) + 1,
  };
}

/** Completes a scenario. By default it is short and has no faults. */
export function scenarioOf(fields: Scenario): CompleteScenario {
  const defaults = { nemesis: { faults: [] }, durationMs: 2500, recoveryMs: 0 };
  return loader.loadObject({ name: 'go', ...defaults, ...fields }, `${probeFolder}/test.ts`);
}

/** Runs a scenario, and returns its final state with its results. */
export function simulated(fields: Scenario, request: Partial<RunRequest> = {}) {
  const run = openRun({ scenario: scenarioOf(fields), seed: '1', ...request });
  const { info } = run.close();
  return { state: run.state, info, violations: info.verdict.violations };
}

/** Runs a scenario that must pass, and returns the lines of the machine `app`. */
export function outputOf(fields: Scenario): string[] {
  const { state, violations } = simulated(fields);
  expect(violations).toEqual([]);
  return state.logs().flatMap(({ machine, text }) => (machine === 'app' ? text : []));
}

/** Creates a temporary directory with these files. It is removed after the test. */
export function folderWith(files: Readonly<Record<string, string>>): string {
  const folder = mkdtempSync(join(tmpdir(), 'detcd-go-test-'));
  onTestFinished(() => rmSync(folder, { recursive: true }));
  for (const [name, text] of Object.entries(files)) {
    mkdirSync(dirname(join(folder, name)), { recursive: true });
    writeFileSync(join(folder, name), text);
  }
  return folder;
}

export const linuxFolder = fileURLToPath(new URL('testdata/linux', import.meta.url));

/** Machines that run an experiment of testdata/linux. `command` is its name and arguments. */
export function linuxProbe(command: string): GoService {
  return go(linuxFolder, { args: command.split(' ') });
}

export const suitesFolder = fileURLToPath(new URL('testdata/suites', import.meta.url));

/** Returns the ids of the checks that make a run inconclusive. */
export function undecidedChecks({ verdict }: RunInfo): string[] {
  return verdict.checks.flatMap(({ id, status }) => (status === 'unknown' ? id : []));
}
