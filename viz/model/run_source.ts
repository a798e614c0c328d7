/**
 * Obtains a run from an embedded trace, a URL or the simulator worker. The standalone viewer has no simulator
 * unless it was exported with one (panels/export_dialog.ts).
 */
import type { Knobs, RunInfo } from '../../sim/trace/run_info.ts';
import { parseDecimal, runValues } from './address_values.ts';
import type { Progress } from './load_protocol.ts';
import { t } from './text.ts';
import type {
  Catalogue,
  LiveOptions,
  ResponseTo,
  RunProgress,
  RunSpec,
  WorkerRequest,
} from './worker_protocol.ts';
import { withoutRecovery } from '../../sim/faults/schedule.ts';
import { WorkerClient } from './worker_client.ts';
import { recordedFailure } from '../../sim/trace/failure.ts';

/** The source from which to load the run. */
type RunSource =
  | { readonly kind: 'embedded'; readonly bytes: Uint8Array }
  | { readonly kind: 'url'; readonly url: string }
  | { readonly kind: 'live'; readonly request: RunSpec }
  | { readonly kind: 'none' };

const embeddedId = 'detcd-trace';
export const simulatorId = 'detcd-simulator';

/** The subset of `Document` that this module needs. */
export interface PageTexts {
  getElementById(id: string): { readonly textContent: string | null } | null;
}

/** Determines the run's source. An embedded trace takes precedence over the URL. Throws as `liveOptions`. */
export function sourceOf(address: URL, page: PageTexts): RunSource {
  const embedded = embeddedBytes(page, embeddedId);
  if (embedded !== null) return { kind: 'embedded', bytes: embedded };
  const params = linkParams(address);
  const trace = params.get('trace');
  if (trace !== null) return { kind: 'url', url: trace };
  const scenario = params.get('scenario');
  if (scenario === null) return { kind: 'none' };
  return {
    kind: 'live',
    request: { scenario, seed: params.get('seed') ?? '1', options: liveOptions(params) },
  };
}

/** Returns the JSON that a saved results page has in place of a trace, or null. */
export function embeddedResults(page: PageTexts): string | null {
  const text = page.getElementById(embeddedId)?.textContent ?? '';
  return text.startsWith('{') ? text : null;
}

/** Merges a URL's query and fragment parameters. The fragment takes precedence. */
export function linkParams(address: URL): URLSearchParams {
  const params = new URLSearchParams(address.search);
  for (const [name, value] of new URLSearchParams(address.hash.slice(1))) params.set(name, value);
  return params;
}

/**
 * Reads the run's sizes, knobs and injected bugs from URL parameters. Throws an Error with a user-facing
 * message if one is malformed. The worker checks their ranges.
 */
export function liveOptions(params: URLSearchParams): LiveOptions {
  const values = runValues(params);
  const [members, clients, durationMs] = ['members', 'clients', 'durationMs'].map((name) =>
    values.parsed(name, wholeNumberOf, t`expected a whole number`),
  );
  const bugs = params.get('bugs')?.split(',').filter(Boolean);
  const knobs = values.parsed(
    'knobs',
    knobsOf,
    t`expected names with numbers, such as ${'snapshotCount:10'}`,
  );
  return {
    ...(knobs === undefined ? {} : { knobs }),
    ...(members === undefined ? {} : { members }),
    ...(clients === undefined ? {} : { clients }),
    ...(durationMs === undefined ? {} : { durationMs }),
    ...(bugs === undefined ? {} : { bugs }),
  };
}

/**
 * Returns the inputs that reproduce a run. They include its fault schedule, so the nemesis does not run
 * again.
 */
export function specOf(info: RunInfo): Required<RunSpec> {
  const { scenario, seed, options, faultSchedule } = info;
  const { members, clients, durationMs, bugs, load, knobs = {} } = options;
  return {
    scenario,
    seed,
    options: {
      members,
      clients,
      durationMs,
      knobs,
      ...(bugs.length === 0 ? {} : { bugs }),
      ...(load === undefined ? {} : { load }),
      ...recordedFailure(info),
    },
    faultSchedule: withoutRecovery(faultSchedule),
  };
}

/** Formats knobs for a URL, such as `snapshotCount:10,pageBytes:1024`. */
export function knobsParam(knobs: Knobs): string {
  return Object.entries(knobs)
    .map(([name, value]) => `${name}:${value}`)
    .join(',');
}

function wholeNumberOf(text: string): number | undefined {
  const value = parseDecimal(text);
  return Number.isInteger(value) ? value : undefined;
}

function knobsOf(text: string): Knobs | undefined {
  const knobs = text
    .split(',')
    .filter(Boolean)
    .map((pair) => {
      const [name = '', ...value] = pair.split(':');
      return [name, parseDecimal(value.join(':'))] as const;
    });
  return knobs.some(([, value]) => Number.isNaN(value)) ? undefined : Object.fromEntries(knobs);
}

/**
 * Decodes a base64 file embedded in the standalone viewer. Returns null for the unfilled placeholder, which
 * starts with '_'.
 */
function embeddedBytes(page: PageTexts, id: string): Uint8Array<ArrayBuffer> | null {
  const text = page.getElementById(id)?.textContent?.trim() ?? '';
  if (text === '' || text.startsWith('_')) return null;
  const binary = atob(text);
  const bytes = new Uint8Array(binary.length);
  for (let i = 0; i < binary.length; i++) bytes[i] = binary.charCodeAt(i);
  return bytes;
}

type WorkerClass = new () => Worker;

// Import the simulator worker. The standalone viewer has to work offline, so its build replaces the worker
// with undefined.
const workers = import.meta.glob<WorkerClass | undefined>('../worker/run_worker.ts', {
  query: '?worker',
  import: 'default',
  eager: true,
});

let inside: WorkerClass | undefined;

/**
 * Returns a worker class for the simulator code that is embedded in an exported standalone page, or undefined
 * if there is none. The code runs as a classic script, because browsers block module workers on file://.
 */
function workerInside(): WorkerClass | undefined {
  const code = embeddedBytes(document, simulatorId);
  if (code === null) return undefined;
  const address = URL.createObjectURL(new Blob(['"use strict";', code], { type: 'text/javascript' }));
  return class extends Worker {
    constructor() {
      super(address);
    }
  };
}

/** Returns the simulator's worker class, or undefined if it is unavailable. */
export function workerClass(): WorkerClass | undefined {
  inside ??= workerInside();
  return inside ?? (location.protocol === 'file:' ? undefined : Object.values(workers)[0]);
}

/** Runs a scenario in the worker and returns its trace file. Throws an Error with a user-facing message. */
export async function runLive(request: RunSpec, progress: Progress): Promise<Uint8Array> {
  const { bytes } = await callWorker({ type: 'run', ...request }, ({ virtualMs, durationMs }) => {
    const seconds = (virtualMs / 1000).toFixed(1);
    progress(t`running: ${seconds} of ${Number((durationMs / 1000).toFixed(1))} virtual seconds`);
  });
  return bytes;
}

/** Returns the runnable scenarios. The lists are empty if there is no worker. */
export function liveScenarios(): Promise<Pick<Catalogue, 'scenarios' | 'unlisted'>> {
  return callWorker({ type: 'catalogue' }).catch(() => ({ scenarios: [], unlisted: [] }));
}

/**
 * Sends one request to a new worker and resolves with its response. Aborting `stop` terminates the worker.
 */
export function callWorker<Request extends WorkerRequest>(
  request: Request,
  onProgress?: (progress: RunProgress) => void,
  stop?: AbortSignal,
): Promise<ResponseTo<Request>> {
  const client = new WorkerClient(startWorker);
  stop?.addEventListener('abort', () => client.close(stop.reason as Error));
  return client.send(request, onProgress).finally(() => client.close());
}

/** Starts the simulator's worker. Throws an Error with a user-facing message if it is unavailable. */
export function startWorker(): Worker {
  const Made = workerClass();
  if (Made !== undefined) return new Made();
  throw new Error(t`this viewer can only show recorded runs; live runs need \`detcd view\``);
}

/**
 * Whether a file holds swarm or fleet results. It checks the content, because traces can be JSON Lines too.
 */
export async function isResults(file: Blob): Promise<boolean> {
  return /^\{\s*"kind": ?"detcd (?:swarm|fleet)"/.test(await file.slice(0, 32).text());
}
