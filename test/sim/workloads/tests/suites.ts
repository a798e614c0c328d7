import { join } from 'node:path';
import { loader } from '../../../../cli/shared/run_selection.ts';
import { runScenario } from '../../../../sim/run/run.ts';
import type { CompleteScenario, Scenario } from '../../../../sim/run/scenario/scenario.ts';
import { withVacuityCheck } from '../../../../sim/run/verdict/verdict.ts';
import { node } from '../../../../sim/runtimes/node/node.ts';
import { tests, type TestsOptions } from '../../../../sim/workloads/tests/workload.ts';
import type { RunInfo } from '../../../../sim/trace/run_info.ts';
import { project } from '../../runtimes/node/project.ts';

/** Returns a scenario of the project's test files. Its `api.mjs`, if any, runs on the machine `api`. */
export function suiteOf(
  files: Record<string, string>,
  fields: Scenario = {},
  options?: TestsOptions,
): CompleteScenario {
  const folder = project(files);
  const machines =
    'api.mjs' in files ? { api: node(join(folder, 'api.mjs'), { ready: { port: 3000 } }) } : {};
  const workload = tests(join(folder, '**/*.test.{mjs,ts}'), options);
  return loader.loadObject(
    { machines, workload, durationMs: 2000, recoveryMs: 0, ...fields },
    join(folder, 'sim.ts'),
  );
}

export const infoOf = (scenario: CompleteScenario, seed = 1): RunInfo =>
  withVacuityCheck(runScenario({ scenario, seed: String(seed) })).info;

export const outcomesOf = ({ activity }: RunInfo) => (activity?.tests ?? []).flatMap((file) => file.tests);

/** Returns a file of node:test. `call(method, path)` sends a request to localhost. */
export const nodeTest = (body: string): string =>
  `import assert from 'node:assert'; import { after, before, beforeEach, describe, it, mock } from 'node:test';
  const call = async (method, path = '/') => {
    const response = await fetch('http://localhost:3000' + path, { method });
    return { status: response.status, text: await response.text() };
  };
  ${body}`;

/** Returns a server whose handler has this body. It returns a status, or a string with the status 200. */
export const server = (body: string, top = ''): string =>
  `import { createServer } from 'node:http'; import { setTimeout as sleep } from 'node:timers/promises';
  import * as fs from 'node:fs'; let names = []; ${top}
  const handle = async ({ method, url }) => { ${body} };
  createServer(async (request, response) => {
    const result = await handle(request);
    typeof result === 'number' ? response.writeHead(result).end() : response.end(result);
  }).listen(3000);`;
