import { mkdirSync, mkdtempSync, rmSync, symlinkSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import { onTestFinished } from 'vitest';
import { loader } from '../../../../cli/shared/run_selection.ts';
import type { LogRecord } from '../../../../sim/run/world/logs.ts';
import { type RunRequest, runScenario } from '../../../../sim/run/run.ts';
import type { CompleteScenario, RunState, Scenario } from '../../../../sim/run/scenario/scenario.ts';
import { node } from '../../../../sim/runtimes/node/node.ts';
import { installIn } from '../../search/swarm/my_scenario.ts';
import { root } from '../../../tidy/sources.ts';

/** Creates a temporary user project with these files. It is removed after the test. */
export function project(files: Readonly<Record<string, string>>): string {
  const folder = mkdtempSync(join(tmpdir(), 'detcd-programs-'));
  onTestFinished(() => rmSync(folder, { recursive: true }));
  installIn(folder);
  for (const name of ['etcd3', 'pg', 'vitest'])
    symlinkSync(join(root, 'node_modules', name), join(folder, 'node_modules', name), 'junction');
  for (const [name, text] of Object.entries({ 'package.json': '{}', ...files })) {
    mkdirSync(dirname(join(folder, name)), { recursive: true });
    writeFileSync(join(folder, name), text);
  }
  return folder;
}

/**
 * A scenario's fields, or a function that returns them. The function receives a version of `node()` that
 * resolves file names in the temporary project.
 */
export type Fields = Scenario | ((program: typeof node) => Scenario);

/**
 * Builds a scenario from the given program files. By default each file runs on a machine named after it, and
 * there are no faults.
 */
export function scenarioOf(files: Readonly<Record<string, string>>, fields: Fields = {}): CompleteScenario {
  const folder = project(files);
  const program: typeof node = (name, options) => node(join(folder, name), options);
  const machines = Object.fromEntries(
    Object.keys(files).map((name) => [name.replace(/\..*/, ''), program(name)]),
  );
  const given = typeof fields === 'function' ? fields(program) : fields;
  return loader.loadObject({ machines, nemesis: { faults: [] }, ...given }, join(folder, 'test.ts'));
}

/** Runs the scenario that `scenarioOf` builds. In the result, `lines` has the text of each logged line. */
export function simulated(
  files: Readonly<Record<string, string>>,
  fields: Fields = {},
  request: Partial<RunRequest> = {},
) {
  const scenario = scenarioOf(files, fields);
  const seen = { logs: [] as LogRecord[], exits: [] as RunState['exits'] };
  const check: Scenario['check'] = (state) => {
    Object.assign(seen, { logs: state.logs(), exits: state.exits });
    return scenario.check?.(state);
  };
  const { info, trace } = runScenario({ scenario: { ...scenario, check }, seed: '1', ...request });
  return {
    ...seen,
    info,
    trace,
    lines: seen.logs.map(({ text }) => text),
    violations: info.verdict.violations,
  };
}
