/** The export dialog: images, the trace in several formats, and a self-contained HTML file. */
import { builtInFaults } from '../../sim/services/etcd/faults/index.ts';
import { withFigures } from '../../sim/trace/summary/run_figures.ts';
import { chromeTrace } from '../../sim/trace/chrome_trace.ts';
import { encodeRunFile } from '../../sim/trace/codec.ts';
import { jsonLines } from '../../sim/trace/json_lines.ts';
import { download, h } from '../drawing/dom.ts';
import type { Session } from '../drawing/session.ts';
import type { Timeline } from '../drawing/timeline.ts';
import type { RunModel } from '../model/run_model.ts';
import { simulatorId } from '../model/run_source.ts';
import { reasonOf, t } from '../model/text.ts';
import { yieldToBrowser } from '../model/load_protocol.ts';
import { type Picture, pngOf, viewSvg } from './svg_picture.ts';

interface ExportFormat {
  readonly name: string;
  readonly description: string;
  readonly ending: string;
  /** Whether this export needs a finished run. */
  readonly whole: boolean;
  readonly make: () => Promise<Blob>;
}

export class ExportDialog {
  readonly element: HTMLDialogElement;
  private readonly session: Session;
  private readonly timeline: Timeline;
  private readonly status = h('p', { class: 'quiet', role: 'status' });

  constructor(session: Session, timeline: Timeline) {
    this.session = session;
    this.timeline = timeline;
    const close = h('button', { type: 'button', class: 'close', 'aria-label': t`Close` }, '\u00d7');
    close.addEventListener('click', () => this.element.close());
    this.element = h(
      'dialog',
      { class: 'help export', 'aria-labelledby': 'export-title' },
      h('div', { class: 'head-line' }, h('h2', { id: 'export-title' }, t`Save`), close),
      h('ul', { class: 'exports' }, ...this.choices().map((choice) => this.item(choice))),
      this.status,
    );
    this.element.addEventListener('click', (event) => {
      if (event.target === this.element) this.element.close();
    });
  }

  toggle(): void {
    const { element, status, session } = this;
    if (element.open) {
      element.close();
      return;
    }
    status.textContent = session.live ? t`Finish the live run to save its trace.` : '';
    for (const button of element.querySelectorAll<HTMLButtonElement>('button[data-whole]'))
      button.disabled = session.live;
    element.showModal();
  }

  private picture(): Picture {
    const { frame } = this.timeline;
    if (frame === null) throw new Error(t`nothing is drawn yet`);
    return viewSvg(this.session, frame);
  }

  private choices(): readonly ExportFormat[] {
    const { model } = this.session;
    return [
      {
        name: t`Picture, SVG`,
        description: t`what the timeline shows, all lanes, as vectors`,
        ending: '.svg',
        whole: false,
        make: () => Promise.resolve(new Blob([this.picture().text], { type: 'image/svg+xml' })),
      },
      {
        name: t`Picture, PNG`,
        description: t`the same as a bitmap, at twice the screen resolution`,
        ending: '.png',
        whole: false,
        make: () => pngOf(this.picture()),
      },
      {
        name: t`Trace`,
        description: t`for the viewer and the command line`,
        ending: '.detcd',
        whole: true,
        make: () => traceBlob(model),
      },
      {
        name: t`JSON lines`,
        description: t`every event with its arguments by name; can be opened here again`,
        ending: '.jsonl.gz',
        whole: true,
        make: () => jsonLinesBlob(model),
      },
      {
        name: t`Chrome trace`,
        description: t`for Perfetto (ui.perfetto.dev) and chrome://tracing`,
        ending: '.json',
        whole: true,
        make: () => chromeBlob(model),
      },
      {
        name: t`Page`,
        description: t`one HTML file with this run, to send and to open without a network`,
        ending: '.html',
        whole: true,
        make: async () => standalonePage(await traceBlob(model)),
      },
    ];
  }

  private item(choice: ExportFormat): HTMLElement {
    const button = h('button', { type: 'button', class: 'export-choice' });
    if (choice.whole) button.dataset['whole'] = '';
    button.append(
      h('strong', {}, choice.name),
      h('span', {}, choice.description),
      h('code', {}, choice.ending),
    );
    button.addEventListener('click', () => void this.save(choice));
    return h('li', {}, button);
  }

  private async save({ name, ending, make }: ExportFormat): Promise<void> {
    const { status, session } = this;
    const file = fileName(session.model, ending);
    status.textContent = t`writing ${file}`;
    try {
      const blob = await make();
      download(file, blob);
      status.textContent = `${file}: ${sizeText(blob.size)}`;
    } catch (error) {
      const reason = reasonOf(error);
      status.textContent = t`${name} was not saved: ${reason}`;
    }
  }
}

function sizeText(bytes: number): string {
  if (bytes < 100_000) return `${Math.ceil(bytes / 1000)} kB`;
  return `${(bytes / 1e6).toFixed(1)} MB`;
}

/** Returns a name such as "leader-isolated-seed-7.svg". */
export function fileName({ info }: RunModel, ending: string): string {
  const text = `${info.scenario}-seed-${info.seed}`.replaceAll(/[^\w.-]+/g, '-');
  return `${text}${ending}`;
}

/** Returns the gzipped trace file, in the format that the CLI writes. */
export async function traceBlob(model: RunModel): Promise<Blob> {
  await yieldToBrowser();
  return gzipped([encodeRunFile(model)]);
}

async function jsonLinesBlob(model: RunModel): Promise<Blob> {
  return gzipped(await gather(jsonLines(withFigures(model, builtInFaults))));
}

async function chromeBlob(model: RunModel): Promise<Blob> {
  return new Blob(await gather(chromeTrace(model)), { type: 'application/json' });
}

const sliceMs = 20;

/**
 * Collects an export's pieces into blobs. It yields to the browser every `sliceMs`, so that the viewer stays
 * responsive during a large export.
 */
async function gather(pieces: Iterable<string>): Promise<Blob[]> {
  const gathered: Blob[] = [];
  let texts: string[] = [];
  let since = performance.now();
  for (const piece of pieces) {
    texts.push(piece);
    if (performance.now() - since < sliceMs) continue;
    gathered.push(new Blob(texts));
    texts = [];
    await yieldToBrowser();
    since = performance.now();
  }
  return [...gathered, new Blob(texts)];
}

function gzipped(parts: readonly (Blob | Uint8Array)[]): Promise<Blob> {
  const stream = new Blob(parts as BlobPart[]).stream().pipeThrough(new CompressionStream('gzip'));
  return new Response(stream, { headers: { 'content-type': 'application/gzip' } }).blob();
}

const traceId = 'detcd-trace';

/**
 * Returns the viewer and a trace as one HTML file that works from file://. Throws an Error with a user-facing
 * message.
 */
async function standalonePage(trace: Blob): Promise<Blob> {
  const { before, after } =
    document.getElementById(traceId) === null ? await fetchedTemplate() : ownTemplate();
  return new Blob([before, await base64(trace), after], { type: 'text/html' });
}

const simulators = import.meta.glob<string>('../worker/run_worker.ts', {
  query: '?worker&url',
  import: 'default',
  eager: true,
});

/**
 * Returns the viewer and the simulator as one HTML file, so that lessons and live runs work offline. It is
 * assembled on demand, to avoid publishing the simulator twice. Throws an Error with a user-facing message.
 */
export async function pageWithSimulator(): Promise<Blob> {
  if (document.getElementById(simulatorId) !== null) return standalonePage(new Blob([]));
  const [{ before, after }, code] = await Promise.all([
    fetchedTemplate(),
    fetch(Object.values(simulators)[0] ?? ''),
  ]);
  if (!code.ok) throw new Error(t`could not fetch the simulator: HTTP status ${code.status}`);
  // `detcd view FILE` prepends an import of the user's scenario file to the simulator's code. Remove that
  // import, because the file is not available offline.
  const alone = new Blob([(await code.text()).replace(/^import '[^']*';/, '')]);
  const next = `</script><script type="application/octet-stream" id="${simulatorId}">`;
  return new Blob([before, next, await base64(alone), after], { type: 'text/html' });
}

interface Template {
  readonly before: string;
  readonly after: string;
}

/** Fetches standalone.html, which the build writes next to index.html. */
async function fetchedTemplate(): Promise<Template> {
  const response = await fetch(new URL('standalone.html', location.href)).catch(() => null);
  if (response === null || !response.ok)
    throw new Error(t`could not fetch standalone.html: run \`npm run build\` to create it`);
  return split(await response.text());
}

/**
 * Returns the standalone.html template when the current page is itself a standalone viewer. It copies the
 * page and removes the elements that the viewer has added.
 */
function ownTemplate(): Template {
  const root = document.documentElement.cloneNode(true) as HTMLElement;
  root.removeAttribute('data-theme');
  root.querySelector('#app')?.replaceChildren();
  for (const child of root.querySelectorAll('body > *')) {
    if (child.id !== 'app' && child.tagName !== 'SCRIPT') child.remove();
  }
  return split(`<!doctype html>\n${root.outerHTML}\n`);
}

/** Splits the HTML around the embedded trace or its placeholder, and drops that content. */
function split(html: string): Template {
  // Use the last match, because the page's inlined script, which comes earlier, contains the same string.
  const opening = `id="${traceId}">`;
  const at = html.lastIndexOf(opening);
  const start = at + opening.length;
  const end = html.indexOf('</script>', start);
  if (at < 0 || end < 0) throw new Error(t`the HTML template has no placeholder for the trace`);
  return { before: html.slice(0, start), after: html.slice(end) };
}

async function base64(blob: Blob): Promise<string> {
  const bytes = new Uint8Array(await blob.arrayBuffer());
  const pieces: string[] = [];
  // Encode in pieces whose size is a multiple of three bytes, so that their base64 strings can be joined
  // without padding.
  const pieceBytes = 3 * 8192;
  for (let at = 0; at < bytes.length; at += pieceBytes)
    pieces.push(btoa(String.fromCharCode(...bytes.subarray(at, at + pieceBytes))));
  return pieces.join('');
}
