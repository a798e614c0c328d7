/**
 * Runs scenarios in the browser, with the same code and digests as the CLI. A worker hosts at most one live
 * run.
 */
import { runScenario } from '../../sim/run/run.ts';
import { encodeRunFile, type RunFile } from '../../sim/trace/codec.ts';
import { buffersOf } from '../model/load_protocol.ts';
import type { LiveState, RunRequest, WorkerMessage, WorkerRequest } from '../model/worker_protocol.ts';
import { LiveSession } from './live_session.ts';
import { MemberInspector } from './inspect_member.ts';
import {
  catalogueForPage,
  explained,
  galleryForPage,
  nearestPassing,
  requestOf,
  runWithViews,
} from './requests.ts';
import { recordMember } from './record_member.ts';
import { runExperiment } from './run_experiment.ts';
import { campaignResults } from '../../sim/report/results_tally.ts';
import { collect } from '../../sim/report/swarm_report.ts';
import { parseResults } from '../../sim/search/swarm_results.ts';
import { msg, messageOfError, MessageError } from '../../sim/base/message.ts';
import { exportRun } from './export_run.ts';

/** The wall time limit for finding the nearest passing run. */
const nearestMsMax = 15_000;

const scope = self as unknown as DedicatedWorkerGlobalScope;
let live: LiveSession | null = null;
const inspector = new MemberInspector();
let preparing = false;

function post(message: WorkerMessage, transfer: Transferable[] = []): void {
  scope.postMessage(message, transfer);
}

scope.addEventListener('message', ({ data }: MessageEvent<WorkerRequest>) => {
  try {
    handle(data);
  } catch (error) {
    // Report the error to the user, because it is usually caused by an invalid URL.
    post({ type: 'error', error: messageOfError(error) });
  }
});

function handle(request: WorkerRequest): void {
  switch (request.type) {
    case 'catalogue':
      post(catalogueForPage());
      return;
    case 'gallery':
      post(galleryForPage());
      return;
    case 'swarm':
      post({
        type: 'swarm',
        results: campaignResults(collect(request.files.map(({ name, text }) => parseResults(name, text)))),
      });
      return;
    case 'export':
      post(exportRun(request));
      return;
    case 'run':
      run(request);
      return;
    case 'nearest': {
      const endMs = performance.now() + nearestMsMax;
      const found = nearestPassing(
        request,
        (runs, of) => post({ type: 'progress', virtualMs: runs, durationMs: of }),
        () => performance.now() > endMs,
      );
      if (found === null)
        throw new MessageError(
          msg('viewer/no-passing-run', 'no passing run was found by removing one fault or the injected bugs'),
        );
      const bytes = encodeRunFile(found.file);
      post({ type: 'nearest', bytes, without: found.without }, [bytes.buffer]);
      return;
    }
    case 'live':
      live = new LiveSession(request.spec, request.fork ?? null, request.endsAtViolation);
      postState(live.advance(request.toNs));
      return;
    case 'advance':
      postState(opened().advance(request.toNs, request.stop));
      return;
    case 'act':
      postState(opened().act(request.actions, request.afterNs));
      return;
    case 'look':
      post(inspector.inspect(request));
      prepare();
      return;
    case 'record':
      post(recordMember(request));
      return;
    case 'experiment':
      post({ type: 'experiment', outcome: runExperiment(request.name, request.settings, request.seeds) });
      return;
    case 'finish':
      postResult(opened().finish());
  }
}

/**
 * Uses idle time between requests to advance the inspector's paused copies of the simulation (keyframes),
 * which speeds up the next inspection.
 */
function prepare(): void {
  if (preparing) return;
  preparing = true;
  setTimeout(() => {
    preparing = false;
    if (inspector.prepare()) prepare();
  }, 0);
}

function opened(): LiveSession {
  if (live === null)
    throw new MessageError(
      msg(
        'viewer/no-live-run',
        'internal error: the worker got a request for a live run, but none has been started',
      ),
    );
  return live;
}

function postState(state: LiveState): void {
  post(state, buffersOf(state.slice));
}

function postResult(file: RunFile): void {
  const bytes = encodeRunFile(file);
  post({ type: 'result', bytes }, [bytes.buffer]);
}

function run(spec: RunRequest): void {
  const request = requestOf(spec);
  if (spec.hasViews === true) {
    const { file, views } = runWithViews(request);
    const bytes = encodeRunFile(explained(request, file));
    return post({ type: 'result', bytes, views }, [bytes.buffer]);
  }
  const file = runScenario(request, (nowNs, endNs) => {
    post({ type: 'progress', virtualMs: nowNs / 1e6, durationMs: endNs / 1e6 });
  });
  postResult(explained(request, file));
}
