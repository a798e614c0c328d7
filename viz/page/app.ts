/** From an empty document to a run, in the reader's language: by its link, by a file, or from the start page. */
import { h, replaceChildren } from '../drawing/dom.ts';
import { Theme } from '../drawing/theme.ts';
import type { RunParts } from '../lessons/player.ts';
import { liveStart } from '../live/live_start.ts';
import { specOfLink } from '../live/run_link.ts';
import { Workshop } from '../live/workshop.ts';
import type { Progress } from '../model/load_protocol.ts';
import { prepareReading, readRunFile } from '../model/read_run_file.ts';
import type { RunModel } from '../model/run_model.ts';
import {
  fetchTrace,
  isResults,
  linkWords,
  liveScenarios,
  runLive,
  sourceOf,
  workerClass,
} from '../model/run_source.ts';
import { type Language, reasonOf, speak, t } from '../model/text.ts';
import { runOfLink } from './link.ts';
import type { PlacesHost, Rooms } from './rooms.ts';
import { fetchControls, type OpenRun, openRun } from './run_page.ts';
import type { Mistake } from './start_page.ts';

export async function startApp(root: HTMLElement): Promise<void> {
  const words = linkWords(new URL(location.href));
  const theme = new Theme(words.get('theme'));
  await useLanguage(
    words.get('lang') ?? chosenLanguage() ?? navigator.languages.find((tag) => /^(?:en|zh)\b/.test(tag)),
  );
  const app = new App(root, theme);
  app.fromAddress();
  addEventListener('hashchange', () => app.followAddress());
  addEventListener('language', (event) => {
    const { detail: tag } = event as CustomEvent<string>;
    chosenLanguage(tag);
    void useLanguage(tag).then(() => app.showAgain());
  });
}

// --- the language

// The build compiles what is asked for with `?messages`: vite.config.ts.
const [english] = Object.values(
  import.meta.glob<Language>('../languages/en.json', { query: '?messages', import: 'default', eager: true }),
);
const [fetchChinese] = Object.values(
  import.meta.glob<Language>('../languages/zh.json', { query: '?messages', import: 'default' }),
);

/** Chinese is fetched by who reads it. If it can't be had, the page is English. */
async function useLanguage(tag = ''): Promise<void> {
  const chinese = tag.startsWith('zh') ? ((await fetchChinese?.().catch(() => null)) ?? null) : null;
  speak(chinese ?? (english as Language));
  document.documentElement.lang = chinese === null ? 'en' : 'zh-Hans';
}

/** The one that was chosen last by the switch; with a tag: it is chosen now. */
function chosenLanguage(tag?: string): string | null {
  // Storage may be forbidden, as for some file:// pages.
  try {
    if (tag !== undefined) localStorage.setItem('detcd-language', tag);
    return localStorage.getItem('detcd-language');
  } catch {
    return null;
  }
}

// --- what is shown

class App {
  private readonly root: HTMLElement;
  private readonly theme: Theme;
  private readonly picker = h('input', {
    type: 'file',
    accept: '.detcd,.gz,.jsonl',
    multiple: true,
    hidden: true,
    'aria-label': t`Trace file`,
  });
  private readonly workshop = new Workshop({
    display: (model) => this.display(model),
    moveTo: (words) => {
      const link = new URL(location.href);
      link.search = '';
      link.hash = words.toString();
      history.replaceState(null, '', link);
    },
  });
  private readonly places = new Places({
    show: (page, title) => {
      this.loads++;
      this.leave();
      this.workshop.leave();
      document.title = title;
      replaceChildren(this.root, page);
    },
    whileLoading: (name, work) => {
      this.workshop.leave();
      this.whileLoading(name, work);
    },
    display: (model) => this.display(model),
    fail: (name, reason) => void this.showStart({ name, reason }),
  });
  private shown: OpenRun | null = null;
  private run = '';
  /** Counts loads, so that a slow one that was overtaken does not replace the newer. */
  private loads = 0;
  /** The start page's simulator must not take a core from the trace that is opened next. */
  private starting = new AbortController();

  constructor(root: HTMLElement, theme: Theme) {
    this.root = root;
    this.theme = theme;
    document.body.append(this.picker);
    this.picker.addEventListener('change', () => {
      void this.openFiles([...(this.picker.files ?? [])]);
      this.picker.value = '';
    });
    this.acceptDrops();
    // What was done to a live run is in no address: the browser asks before it is lost.
    addEventListener('beforeunload', (event) => {
      if (this.workshop.underway?.live.isChanged === true) event.preventDefault();
    });
  }

  /** A link to another view of the run that is shown moves only the view. */
  followAddress(): void {
    const address = new URL(location.href);
    if (this.shown !== null && runOfLink(address) === this.run) this.shown.follow(address);
    else this.fromAddress();
  }

  /** In another language. A run stays, also one that is live or came from a file. */
  showAgain(): void {
    const model = this.shown?.parts.session.model;
    if (model === undefined) this.fromAddress();
    else this.display(model);
  }

  fromAddress(): void {
    const address = new URL(location.href);
    const source = sourceOf(address, document);
    const live = liveStart(address);
    if (this.places.open(address)) return;
    if (live !== null) {
      this.whileLoading(live.spec.scenario, async () => {
        const [model] = await Promise.all([this.workshop.start(live), fetchControls()]);
        return model;
      });
      return;
    }
    if (source.kind === 'none') void this.showStart(null);
    else if (source.kind === 'embedded')
      this.load(t`the embedded trace`, () => Promise.resolve(source.bytes));
    else if (source.kind === 'url') this.load(source.url, () => fetchTrace(source.url));
    else {
      this.load(source.request.scenario, async (progress) =>
        runLive((await specOfLink(address)) ?? source.request, progress),
      );
    }
  }

  /** A swarm's results may be several files; of traces the first is opened. */
  private async openFiles(files: readonly File[]): Promise<void> {
    const [first] = files;
    if (first === undefined) return;
    if (await isResults(first)) this.places.openResults(files);
    else this.openFile(first);
  }

  private openFile(file: File): void {
    this.load(file.name, async () => new Uint8Array(await file.arrayBuffer()), true);
  }

  private load(name: string, bytes: (progress: Progress) => Promise<Uint8Array>, isDropped = false): void {
    prepareReading();
    const number = this.loads + 1;
    this.whileLoading(name, async (progress) => {
      const read = await bytes(progress);
      const model = await readRunFile(read, progress, (reason) => {
        if (number === this.loads) void this.showStart({ name, reason });
      });
      if (number !== this.loads) return model;
      this.workshop.adopt({ model, bytes: read }, new URL(location.href));
      this.workshop.isDropped = isDropped;
      return model;
    });
  }

  /** Shows what is being done until there is a run. */
  private whileLoading(name: string, work: (progress: Progress) => Promise<RunModel>): void {
    const number = ++this.loads;
    const words = h('p', { class: 'loading-words', role: 'status' }, t`loading`);
    performance.mark('detcd load');
    this.leave();
    replaceChildren(
      this.root,
      h('main', { class: 'loading' }, h('div', { class: 'spinner' }), h('h1', {}, name), words),
    );
    const progress = (text: string): void => {
      words.textContent = text;
    };
    work(progress)
      .then((model) => {
        if (number === this.loads) this.display(model);
      })
      .catch((error: unknown) => {
        const reason = reasonOf(error);
        // It stays the newest load: its checksums may yet tell a better reason.
        if (number === this.loads) void this.showStart({ name, reason }, number);
      });
  }

  private display(model: RunModel): void {
    const window = this.shown?.window();
    this.leave();
    document.title = t`${model.info.scenario} \u00b7 seed ${model.info.seed} \u00b7 detcd`;
    this.run = runOfLink(new URL(location.href));
    this.shown = openRun(this.root, model, this.theme, () => this.picker.click(), this.workshop);
    // A fork is shown where one was in the run that it left.
    if (window === undefined) this.shown.follow(new URL(location.href));
    else this.shown.show(window);
    this.places.guide(this.shown.parts, new URL(location.href));
  }

  private leave(): void {
    this.starting.abort();
    this.shown?.close();
    this.shown = null;
    this.theme.forget();
  }

  private async showStart(mistake: Mistake | null, number = ++this.loads): Promise<void> {
    this.leave();
    this.workshop.leave();
    document.title = 'detcd';
    const { startPage } = await import('./start_page.ts');
    if (number !== this.loads) return;
    this.starting = new AbortController();
    const scenarios = liveScenarios(this.starting.signal).then((found) => found.scenarios);
    replaceChildren(
      this.root,
      startPage(() => this.picker.click(), scenarios, mistake),
    );
    prepareReading();
  }

  private acceptDrops(): void {
    const { classList } = document.body;
    addEventListener('dragover', (event) => {
      event.preventDefault();
      classList.add('dropping');
    });
    addEventListener('dragleave', (event) => {
      if (event.relatedTarget === null) classList.remove('dropping');
    });
    addEventListener('drop', (event) => {
      event.preventDefault();
      classList.remove('dropping');
      void this.openFiles([...(event.dataTransfer?.files ?? [])]);
    });
  }
}

// --- addresses and files that lead elsewhere than to a run. The code of these places is fetched when somebody goes there.

const names = ['lesson', 'lessons', 'gallery', 'swarm', 'fleet'] as const;

/** Whether an address leads to one of the places beside runs. */
function leadsHere(address: URL): boolean {
  const words = linkWords(address);
  return names.some((name) => words.has(name));
}

class Places {
  private readonly host: PlacesHost;
  private rooms: Promise<Rooms> | null = null;

  constructor(host: PlacesHost) {
    this.host = host;
  }

  /** Goes there, if the address leads to one. */
  open(address: URL): boolean {
    if (!leadsHere(address)) return false;
    this.enter((rooms) => rooms.open(address));
    return true;
  }

  /** Files of results that were dropped or chosen. */
  openResults(files: readonly File[]): void {
    this.enter((rooms) => rooms.openResults(files));
  }

  /** Somebody is shown a run: whoever guides through it takes a place beside it, if the address says so. */
  guide(parts: RunParts, address: URL): void {
    const words = linkWords(address);
    if (words.has('lesson') || words.has('bug')) this.enter((rooms) => rooms.guide(parts, address));
  }

  private enter(go: (rooms: Rooms) => void): void {
    if (workerClass() === undefined) {
      this.host.fail(
        t`this page`,
        t`it can only show recorded runs; lessons, known bugs and swarms need \`detcd view\``,
      );
      return;
    }
    this.rooms ??= import('./rooms.ts').then((module) => new module.Rooms(this.host));
    this.rooms.then(go).catch((error: unknown) => {
      this.rooms = null;
      this.host.fail(t`this page`, reasonOf(error));
    });
  }
}
