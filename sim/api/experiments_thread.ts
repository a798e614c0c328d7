/** The thread of experiments_main.ts. Its `workerData` is a serialized `ExperimentTask`. */
import { writeFileSync } from 'node:fs';
import { deserialize } from 'node:v8';
import { parentPort, workerData } from 'node:worker_threads';
import { builtInScenarios } from '../../scenarios/catalogue.ts';
import { explainRun } from '../explain/explain.ts';
import { readProjectFile } from '../host/project_paths.ts';
import { ScenarioLoader } from '../load/loader.ts';
import { whenLoaded } from '../load/still_loading.ts';
import type { ExperimentEvent, ExperimentTask } from '../pool/experiments.ts';
import { Replays } from '../search/replays.ts';
import { builtInFaults } from '../services/etcd/faults/index.ts';
import { withUpstream } from '../services/etcd/upstream/service.ts';
import { decodeRunFile } from '../trace/codec.ts';
import { withFigures } from '../trace/summary/run_figures.ts';

const { scenario, base, bytes, shrunk, workMax, tried } = deserialize(
  workerData as Uint8Array,
) as ExperimentTask;
const loader = new ScenarioLoader({ builtIn: builtInScenarios, extendService: withUpstream });

/** The write is complete before the next replay, which may kill the process. */
const report = (event: ExperimentEvent): void => writeFileSync(3, `${JSON.stringify(event)}\n`);
// oxlint-disable-next-line unicorn/require-post-message-target-origin
const startStep = (step: 'replay' | 'forcing'): void => parentPort?.postMessage(step);

function experiment(): void {
  const request = { ...base, scenario: loader.loadReference(scenario) };
  const failing = withFigures(decodeRunFile(bytes), builtInFaults);
  const earlier = new Replays(request, failing);
  if (earlier.record(failing).file?.info.digest !== failing.info.digest) return;
  report({ kind: 'repeated' });
  const { explanation, detail } = explainRun(request, failing, {
    shrunk,
    earlier,
    readSource: readProjectFile,
    hasExperiments: true,
    workMax,
    mayForce: null,
    onReplay: () => startStep('replay'),
    ...(tried && {
      mayForce(branch) {
        if (tried.some(({ site, value }) => site === branch.site && value === branch.value)) return false;
        report({ kind: 'forcing', branch });
        startStep('forcing');
        return true;
      },
    }),
  }).info;
  report({ kind: 'result', ...(explanation && { explanation }), ...(detail && { detail }) });
}

try {
  await whenLoaded(experiment);
} finally {
  // A test file's top level may have left a timer or a server.
  process.exit();
}
