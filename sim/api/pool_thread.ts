/**
 * The entry point of a thread of sim/pool/worker_pool.ts. It executes each task that it receives, and posts
 * the result.
 */
import { parentPort, workerData } from 'node:worker_threads';
import { builtInScenarios } from '../../scenarios/catalogue.ts';
import { type LoadedScenario, ScenarioLoader, type ScenarioReference } from '../load/loader.ts';
import { withUpstream } from '../services/etcd/upstream/service.ts';
import { candidateResultOf } from '../search/shrink/candidates.ts';
import { simulate } from '../search/replays.ts';
import { encodeRunFile } from '../trace/codec.ts';
import { executeRun } from '../pool/execute_run.ts';
import { speculatively } from '../watchdog/watchdog.ts';
import type {
  CandidateReply,
  CandidateTask,
  PoolThreadData,
  SeedReply,
  SeedTask,
} from '../pool/worker_pool.ts';
import { StillLoading, whenLoaded } from '../load/still_loading.ts';
import { consoleOfSeed } from '../pool/seed_console.ts';

const { port, completed } = workerData as PoolThreadData;
const loader = new ScenarioLoader({ builtIn: builtInScenarios, extendService: withUpstream });
const loaded = new Map<string, LoadedScenario>();

function scenarioOf(reference: ScenarioReference): LoadedScenario {
  const key = JSON.stringify(reference);
  const scenario = loaded.get(key) ?? loader.loadReference(reference);
  loaded.set(key, scenario);
  return scenario;
}

function replyTo({ scenario, base, candidate, target, eventsMax }: CandidateTask): CandidateReply {
  try {
    const request = { ...base, scenario: scenarioOf(scenario) };
    const replay = speculatively(() => simulate(request, candidate, eventsMax));
    const { outcome, file } = candidateResultOf(replay, target);
    return { outcome, bytes: file && encodeRunFile(file) };
  } catch (error) {
    if (error instanceof StillLoading) throw error;
    // The shrinker then runs the candidate itself, and gets the error if the candidate is its cause.
    return null;
  }
}

/* oxlint-disable unicorn/require-post-message-target-origin */
function perform(task: SeedTask | CandidateTask): void {
  if (task.kind === 'candidate') port.postMessage(replyTo(task));
  else {
    const scenario = scenarioOf(task.scenario);
    const run = (): SeedReply => {
      const coverage = task.hasCoverage ? [] : undefined;
      let output = '';
      const console = consoleOfSeed(scenario, task.run.seed, (text) => (output += text));
      const { settings, limitMs, isRepeated } = task;
      const { result, file } = executeRun(task.run, scenario, settings, {
        coverage,
        limitMs,
        console,
        isRepeated,
      });
      const bytes = task.keepsTrace && file !== null && encodeRunFile(file);
      return {
        result,
        ...(bytes && { bytes }),
        ...(coverage && { coverage }),
        ...(output !== '' && { output }),
      };
    };
    parentPort?.postMessage(task.limitMs === Infinity ? speculatively(run) : run());
  }
  Atomics.add(completed, 0, 1);
  Atomics.notify(completed, 0);
}

parentPort?.on('message', (task: SeedTask | CandidateTask) => void whenLoaded(() => perform(task)));
