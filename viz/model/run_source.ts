/**
 * Where a run comes from: the page itself, an address, or the simulator, which is a worker of its own. The standalone page has no simulator,
 * unless it was saved with one inside (panels/export_dialog.ts).
 */
import type { Knobs } from '../../sim/trace/run_info.ts';
import type { Progress } from './load_protocol.ts';
import { t } from './text.ts';
import type { Catalogue, LiveOptions, RunSpec, WorkerMessage, WorkerRequest } from './worker_protocol.ts';
import { MessageError } from '../../sim/base/message.ts';

/** Where the page is asked to take its run from. */
type Source =
  | { readonly kind: 'embedded'; readonly bytes: Uint8Array }
  | { readonly kind: 'url'; readonly url: string }
  | { readonly kind: 'live'; readonly request: RunSpec }
  | { readonly kind: 'none' };

const embeddedId = 'detcd-trace';
export const simulatorId = 'detcd-simulator';

/** As much of a document as is asked here. */
export interface PageTexts {
  getElementById(id: string): { readonly textContent: string | null } | null;
}

/** What the page's address and the page itself say, the embedded trace first. */
export function sourceOf(address: URL, page: PageTexts): Source {
  const embedded = embeddedBytes(page, embeddedId);
  if (embedded !== null) return { kind: 'embedded', bytes: embedded };
  const words = linkWords(address);
  const trace = words.get('trace');
  if (trace !== null) return { kind: 'url', url: trace };
  const scenario = words.get('scenario');
  if (scenario === null) return { kind: 'none' };
  return { kind: 'live', request: { scenario, seed: words.get('seed') ?? '1', options: liveOptions(words) } };
}

/** Query and fragment together; the fragment wins. */
export function linkWords(address: URL): URLSearchParams {
  const words = new URLSearchParams(address.search);
  for (const [name, value] of new URLSearchParams(address.hash.slice(1))) words.set(name, value);
  return words;
}

/** Sizes and planted bugs that a link asks for. */
export function liveOptions(words: URLSearchParams): LiveOptions {
  const number = (name: string): number | undefined => {
    const value = Number(words.get(name) ?? Number.NaN);
    return Number.isFinite(value) ? value : undefined;
  };
  const members = number('members');
  const clients = number('clients');
  const durationMs = number('durationMs');
  const bugs = words.get('bugs')?.split(',').filter(Boolean);
  const knobs = words.get('knobs');
  return {
    ...(knobs === null ? {} : { knobs: knobsOf(knobs) }),
    ...(members === undefined ? {} : { members }),
    ...(clients === undefined ? {} : { clients }),
    ...(durationMs === undefined ? {} : { durationMs }),
    ...(bugs === undefined ? {} : { bugs }),
  };
}

/** Turned bounds as a link has them: `snapshotCount:10,pageBytes:1024`; nothing where none is turned. */
export function knobWords(knobs: Knobs): string {
  return Object.entries(knobs)
    .map(([name, value]) => `${name}:${value}`)
    .join(',');
}

function knobsOf(words: string): Knobs {
  const pairs = words.split(',').filter(Boolean);
  return Object.fromEntries(
    pairs.map((pair) => {
      const [name = '', value] = pair.split(':');
      return [name, Number(value)];
    }),
  );
}

/** What a standalone page has inside: base64 of the file's bytes, or the untouched placeholder, which starts with '_'. */
function embeddedBytes(page: PageTexts, id: string): Uint8Array<ArrayBuffer> | null {
  const text = page.getElementById(id)?.textContent?.trim() ?? '';
  if (text === '' || text.startsWith('_')) return null;
  const binary = atob(text);
  const bytes = new Uint8Array(binary.length);
  for (let i = 0; i < binary.length; i++) bytes[i] = binary.charCodeAt(i);
  return bytes;
}

/** Fetches a trace relative to the page. Throws an Error whose message is for people. */
export async function fetchTrace(url: string): Promise<Uint8Array> {
  let response: Response;
  try {
    response = await fetch(new URL(url, location.href));
  } catch {
    throw new Error(t`expected a file at this address, but it could not be reached`);
  }
  if (!response.ok) throw new Error(t`expected a file at this address, found HTTP status ${response.status}`);
  return new Uint8Array(await response.arrayBuffer());
}

type WorkerClass = new () => Worker;

// The glob is empty in a build without the worker, and in the standalone page, which must not ask for other files.
const workers = import.meta.glob<WorkerClass>('../worker/run_worker.ts', {
  query: '?worker',
  import: 'default',
  eager: true,
});

let inside: WorkerClass | undefined;

/** The simulator that the page has inside. It is started as a plain script: from file:// browsers start no module as a worker. */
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

/** The worker that runs scenarios; undefined where there is none. */
export function workerClass(): WorkerClass | undefined {
  inside ??= workerInside();
  return inside ?? (location.protocol === 'file:' ? undefined : Object.values(workers)[0]);
}

/** Runs a scenario in the worker and returns its run file. Throws an Error whose message is for people. */
export async function runLive(request: RunSpec, progress: Progress): Promise<Uint8Array> {
  const answer = await ask({ type: 'run', ...request }, (message) => {
    if (message.type === 'progress') {
      const seconds = (message.virtualMs / 1000).toFixed(1);
      progress(t`running: ${seconds} of ${message.durationMs / 1000} virtual seconds`);
    }
  });
  if (answer.type === 'result') return answer.bytes;
  throw answer.type === 'error' ? new MessageError(answer.error) : new Error(t`the worker gave no result`);
}

/** The scenarios that can be run live; none where there is no worker, or after `stop`. */
export async function liveScenarios(stop?: AbortSignal): Promise<Pick<Catalogue, 'scenarios' | 'unlisted'>> {
  const none = { scenarios: [], unlisted: [] };
  if (workerClass() === undefined) return none;
  try {
    const answer = await ask({ type: 'catalogue' }, () => undefined, stop);
    return answer.type === 'catalogue' ? answer : none;
  } catch {
    return none;
  }
}

/** One question to a worker of its own, until `stop` says that nobody waits for the answer. */
export function ask(
  request: WorkerRequest,
  hear: (message: WorkerMessage) => void,
  stop?: AbortSignal,
): Promise<WorkerMessage> {
  const Made = workerClass();
  if (Made === undefined) {
    return Promise.reject(new Error(t`this page can only show recorded runs; live runs need \`detcd view\``));
  }
  const worker = new Made();
  return new Promise<WorkerMessage>((resolve, reject) => {
    worker.addEventListener('message', ({ data }: MessageEvent<WorkerMessage>) => {
      hear(data);
      if (data.type !== 'progress') resolve(data);
    });
    worker.addEventListener('error', (event) => {
      reject(new Error(event.message || t`the worker that runs scenarios could not be started`));
    });
    stop?.addEventListener('abort', () => reject(stop.reason as Error));
    worker.postMessage(request, []);
  }).finally(() => worker.terminate());
}

/** Whether a file has a swarm's or a fleet's results: traces may be lines of JSON, too, so its name does not say. */
export async function isResults(file: Blob): Promise<boolean> {
  return /^\{\s*"kind": ?"detcd (?:swarm|fleet)"/.test(await file.slice(0, 32).text());
}
