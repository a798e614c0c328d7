/**
 * The entry point of a thread of worker_pool.ts. It executes each task that it receives, and posts the
 * result.
 */
import { parentPort, workerData } from 'node:worker_threads';
import { findScenario } from '../../scenarios/catalogue.ts';
import type { CompleteScenario } from '../run/scenario.ts';
import { tryCandidate } from '../search/candidates.ts';
import type { SwarmResult } from '../search/swarm.ts';
import { encodeRunFile } from '../trace/codec.ts';
import { scenarioIn } from './scenario_file.ts';
import { runOne } from './swarm_runs.ts';
import { unwatched } from './watchdog.ts';
import type { CandidateReply, CandidateTask, PoolThreadData, ScenarioFile, SeedTask } from './worker_pool.ts';

const { port, completed } = workerData as PoolThreadData;
const loaded = new Map<string, CompleteScenario>();

function scenarioFor(name: string, files: readonly ScenarioFile[]): CompleteScenario {
  const file = files.find((each) => each.name === name);
  const key = JSON.stringify(file ?? name);
  const scenario = loaded.get(key) ?? (file ? scenarioIn(file.path, file.module) : findScenario(name));
  if (scenario === undefined)
    throw new Error(`internal error: the worker thread did not load the scenario ${name}`);
  loaded.set(key, scenario);
  return scenario;
}

function replyTo({ scenario, files, base, candidate, target }: CandidateTask): CandidateReply {
  try {
    const request = { ...base, scenario: scenarioFor(scenario, files) };
    const { violations, file } = unwatched(() => tryCandidate(request, candidate, target));
    return { violations, bytes: file && encodeRunFile(file) };
  } catch {
    // The shrinker then runs the candidate itself, and gets the error if the candidate is its cause.
    return null;
  }
}

/* oxlint-disable unicorn/require-post-message-target-origin */
parentPort?.on('message', (task: SeedTask | CandidateTask) => {
  if (task.kind === 'candidate') port.postMessage(replyTo(task));
  else {
    const { files, ...settings } = task.settings;
    const scenario = scenarioFor(task.run.scenario, files);
    const run = (): SwarmResult => runOne(task.run, scenario, settings);
    parentPort?.postMessage(task.isOptional ? unwatched(run) : run());
  }
  Atomics.add(completed, 0, 1);
  Atomics.notify(completed, 0);
});
