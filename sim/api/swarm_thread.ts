/**
 * The entry point of a swarm's worker thread. It executes each run that it receives, and posts the result.
 */
import { parentPort, workerData } from 'node:worker_threads';
import type { CompleteScenario } from '../run/scenario.ts';
import type { SwarmRun } from '../search/swarm.ts';
import { findScenario } from '../../scenarios/catalogue.ts';
import { scenarioIn } from './scenario_file.ts';
import { runOne, type WorkerSettings } from './swarm_runs.ts';

const settings = workerData as WorkerSettings;
const { files, ...runSettings } = settings;
const own = new Map(files.map(({ name, path, module }) => [name, scenarioIn(path, module)]));

function scenarioFor(name: string): CompleteScenario {
  const scenario = own.get(name) ?? findScenario(name);
  if (scenario === undefined)
    throw new Error(`internal error: the worker thread did not load the scenario ${name}`);
  return scenario;
}

parentPort?.on('message', (run: SwarmRun) => {
  // oxlint-disable-next-line unicorn/require-post-message-target-origin
  parentPort?.postMessage(runOne(run, scenarioFor(run.scenario), runSettings));
});
