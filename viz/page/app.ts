/** Starts the viewer: chooses the theme and language, and opens what the URL specifies. */
import { isTestRun } from '../../sim/trace/summary/suite.ts';
import { h, replaceChildren } from '../drawing/dom.ts';
import { Theme } from '../drawing/theme.ts';
import type { RunParts } from '../lessons/player.ts';
import { keepOverReloads } from '../live/handover.ts';
import { liveStart } from '../live/live_start.ts';
import { specOfLink } from '../model/run_link.ts';
import { Workspace } from '../live/workspace.ts';
import type { Progress } from '../model/load_protocol.ts';
import { prepareReading, readRunFile } from '../model/read_run_file.ts';
import { takeToken } from '../model/replay_client.ts';
import { type DebuggerDock, debuggerFor } from '../debugger/dock.ts';
import { fetchTrace } from '../model/fetch_trace.ts';
import type { RunModel } from '../model/run_model.ts';
import {
  embeddedResults,
  isResults,
  linkParams,
  runLive,
  sourceOf,
  workerClass,
} from '../model/run_source.ts';
import { reasonOf, t } from '../model/text.ts';
import { pageAddress, withParams } from '../model/address.ts';
import { reportPage } from './report_page.ts';
import { testRunPage } from './test_run_page.ts';
import { showRefusals } from './address_notice.ts';
import { chooseLanguage, followPreferences } from './preferences.ts';
import { shareView } from './run_address.ts';
import { isFigureLink, isReportLink, runNames, runOfLink, switchNames, viewParams } from './link.ts';
import type { SectionHost, SectionRouter } from './section_router.ts';
import { fetchControls, type OpenRun, openRun } from './run_page.ts';
import type { LoadFailure } from './start_page.ts';

export async function startApp(root: HTMLElement): Promise<void> {
  takeToken();
  keepOverReloads();
  const params = linkParams(new URL(location.href));
  const theme = new Theme(params.get('theme'));
  pageAddress.onRefusals = (messages) => showRefusals(messages, () => pageAddress.forgetRefusals());
  await followPreferences(theme);
  const app = new App(root, theme);
  app.fromAddress();
  // `detcd view FILE` adds this element.
  const file = document.querySelector<HTMLMetaElement>('meta[name="detcd-file"]');
  if (file !== null) void app.followFile(decodeURIComponent(file.content));
  addEventListener('hashchange', () => {
    // A new token means that the server was restarted, perhaps with another run.
    if (takeToken()) return location.reload();
    pageAddress.forgetRefusals();
    const translating = followPreferences(theme);
    if (translating === null) app.followAddress();
    else void translating.then(() => app.followAddress(true));
  });
  addEventListener('language', (event) => {
    void chooseLanguage((event as CustomEvent<string>).detail).then(() => app.showAgain());
  });
  // The history's entry must be up to date before a link or a key leaves it.
  addEventListener(
    'click',
    ({ target }) => target instanceof Element && target.closest('a') && pageAddress.flush(),
    true,
  );
  addEventListener(
    'keydown',
    ({ key, altKey, ctrlKey, metaKey }) =>
      (key === 'F5' || altKey || ctrlKey || metaKey) && pageAddress.flush(),
    true,
  );
}

// --- Navigation

/** Whether the run has a report, and the URL does not ask for the timeline. */
function showsReport({ info }: RunModel): boolean {
  return isReportLink(new URL(location.href)) && (info.explanation !== undefined || isTestRun(info));
}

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
  private readonly workspace = new Workspace({
    display: (model) => void this.displayTimeline(model),
    reopen: () => this.fromAddress(),
    moveTo: (params) => {
      pageAddress.flush();
      const link = new URL(location.href);
      // A fork of an attempt at a challenge is another attempt.
      for (const [name, value] of linkParams(link))
        if (['challenge', 'lang', 'theme'].includes(name)) params.set(name, value);
      link.search = '';
      link.hash = params.toString();
      history.pushState(null, '', link);
    },
  });
  private readonly sections = new LazySections({
    show: (page, title) => {
      this.loads++;
      this.leave();
      this.workspace.leave();
      document.title = title;
      replaceChildren(this.root, page);
    },
    whileLoading: (name, work) => {
      this.workspace.leave();
      this.whileLoading(name, work);
    },
    display: (model) => this.display(model),
    openAddress: () => this.fromAddress(),
    toggleTheme: () => this.theme.toggle(),
    fail: (name, reason) => void this.showStart({ name, reason }),
  });
  private shown: OpenRun | null = null;
  /** The displayed run, whether as a report or as a timeline. */
  private model: RunModel | null = null;
  /** The displayed run's debugger. It keeps its state between the report and the timeline. */
  private dock: DebuggerDock | null = null;
  private run = '';
  /**
   * The number of loads started so far. A load that finishes compares its own number with this one, so that a
   * slow load cannot replace a newer one.
   */
  private loads = 0;
  /**
   * Aborting this stops the simulator worker that the start page uses, so that it does not compete for CPU
   * while a trace loads.
   */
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
  }

  /**
   * Handles a URL change. If the URL names the same run, only the view changes. `isTranslated` tells that
   * the language has changed with it.
   */
  followAddress(isTranslated = false): void {
    for (const name of switchNames) pageAddress.values.isOn(name);
    const address = new URL(location.href);
    const { model } = this;
    const params = linkParams(address);
    // The stage reads its time only when it opens.
    const isLessonMoment = params.has('lesson') && params.has('t');
    if (model === null || runOfLink(address) !== this.run || isLessonMoment) return this.fromAddress();
    if (isTranslated) this.showAgain();
    if (this.shown === null || showsReport(model)) return this.display(model);
    pageAddress.restore();
    this.refuseUnused(model);
  }

  /** Refuses the parameters that the displayed run has no use for, and notes the run that the rest names. */
  private refuseUnused({ info }: RunModel): void {
    const address = new URL(location.href);
    if (info.explanation === undefined && !isTestRun(info))
      for (const name of ['report', 'row']) pageAddress.values.refuse(name, t`this run has no report`);
    // A lesson's player is bound later, and the router then checks its parameters.
    if (!linkParams(address).has('lesson')) pageAddress.refuseOthers(runNames(address));
    this.run = runOfLink(new URL(location.href));
  }

  /**
   * Re-renders after a language change. The displayed run is kept, even if it is live or from a local file.
   */
  showAgain(): void {
    pageAddress.flush();
    this.closeDock();
    const before = this.shown?.parts.session;
    if (before === undefined) return this.model === null ? this.fromAddress() : this.display(this.model);
    const { view, parts } = this.displayTimeline(before.model, false);
    // The address does not hold the view of a live run, or the time window of a lesson.
    if (before.live) view.restore(linkParams(withParams(new URL(location.href), viewParams(before))));
    else parts.session.show(before.window);
  }

  /** Reloads the run whenever the user's scenario file is saved. */
  async followFile(status: string): Promise<void> {
    const { Reloader } = await import('./reloader.ts');
    await new Reloader(status, this.workspace, () => this.fromAddress()).poll();
  }

  /** Opens the page that the address names, or the start page with the reason why it cannot. */
  fromAddress(): void {
    for (const name of switchNames) pageAddress.values.isOn(name);
    try {
      this.openAddress();
    } catch (error) {
      void this.showStart({ name: t`The address`, reason: reasonOf(error) });
    }
  }

  private openAddress(): void {
    const address = new URL(location.href);
    const file = linkParams(address).get('file');
    if (file !== null)
      return void this.showStart({
        name: file,
        reason: t`the viewer no longer has the file: drop it here again`,
      });
    const results = embeddedResults(document);
    if (results !== null) return this.sections.openEmbedded(results);
    if (this.sections.open(address)) return;
    const source = sourceOf(address, document);
    const live = liveStart(address);
    if (live !== null) {
      this.whileLoading(live.spec.scenario, async () => {
        const started = this.workspace.start(live, linkParams(address));
        const [model] = await Promise.all([started, fetchControls()]);
        return model;
      });
      return;
    }
    if (source.kind === 'none') {
      void this.showStart(null);
      pageAddress.refuseOthers([]);
    } else if (source.kind === 'embedded')
      this.load(t`the embedded trace`, () => Promise.resolve(source.bytes), { address: null });
    else if (source.kind === 'url')
      this.load(source.url, () => fetchTrace(source.url), { address: source.url });
    else {
      this.load(source.request.scenario, async (progress) =>
        runLive((await specOfLink(address)) ?? source.request, progress),
      );
    }
  }

  /**
   * Opens files that the user chose or dropped. If the first holds swarm or fleet results, all of them open
   * on the results page. Otherwise the first opens as a trace.
   */
  private async openFiles(files: readonly File[]): Promise<void> {
    const [first] = files;
    if (first === undefined) return;
    if (await isResults(first)) this.sections.openResults(files);
    else this.openFile(first);
  }

  /** Opens a trace file under an address of its own, so that nothing mistakes it for the run before it. */
  private openFile(file: File): void {
    pageAddress.unbindAll();
    const params = linkParams(new URL(location.href));
    // After a reload, the address still has the view of this file.
    if (params.get('file') !== file.name || this.model !== null) {
      const kept = [...params].filter(([name]) => name === 'theme' || name === 'lang');
      const own = new URLSearchParams([['file', file.name], ...kept]);
      history.pushState(null, '', `${location.pathname}#${own.toString()}`);
    }
    this.load(file.name, async () => new Uint8Array(await file.arrayBuffer()), { isDropped: true });
  }

  private load(
    name: string,
    bytes: (progress: Progress) => Promise<Uint8Array>,
    { isDropped = false, address = '' }: { isDropped?: boolean; address?: string | null } = {},
  ): void {
    prepareReading();
    const number = this.loads + 1;
    this.whileLoading(name, async (progress) => {
      const read = await bytes(progress);
      const model = await readRunFile(read, progress, (reason) => {
        if (number === this.loads) void this.showStart({ name, reason });
      });
      if (number !== this.loads) return model;
      this.workspace.adopt({ model, bytes: read, address }, new URL(location.href));
      this.workspace.isDropped = isDropped;
      return model;
    });
  }

  /** Shows progress while `work` produces a run, and then displays the run. */
  private whileLoading(name: string, work: (progress: Progress) => Promise<RunModel>): void {
    const number = ++this.loads;
    const status = h('p', { class: 'loading-status', role: 'status' }, t`loading`);
    performance.mark('detcd load');
    this.leave();
    replaceChildren(
      this.root,
      h('main', { class: 'loading' }, h('div', { class: 'spinner' }), h('h1', {}, name), status),
    );
    const progress = (text: string): void => {
      status.textContent = text;
    };
    work(progress)
      .then((model) => {
        if (number === this.loads) this.display(model);
      })
      .catch((error: unknown) => {
        const reason = reasonOf(error);
        // Show the error under this load's number, so that it does not count as a new load. A checksum error
        // that arrives later for the same file can then still replace the message.
        if (number === this.loads) void this.showStart({ name, reason }, number);
      });
  }

  private display(model: RunModel): void {
    if (isFigureLink(new URL(location.href))) return void this.displayFigure(model);
    if (!showsReport(model)) return void this.displayTimeline(model);
    this.enter(model);
    const { explanation } = model.info;
    const share = (): void => void shareView(this.workspace, model, this.root);
    const { element, view } =
      explanation === undefined || isTestRun(model.info)
        ? testRunPage(model, this.theme, this.dock)
        : reportPage(model, explanation, this.theme, this.dock, share);
    replaceChildren(this.root, element);
    pageAddress.bind(view);
    this.refuseUnused(model);
  }

  private async displayFigure(model: RunModel): Promise<void> {
    this.enter(model);
    const { embeddedPage } = await import('./embedded_page.ts');
    if (this.model !== model) return;
    replaceChildren(this.root, embeddedPage(model));
    this.refuseUnused(model);
  }

  private enter(model: RunModel): void {
    this.leave(model);
    this.dock ??= debuggerFor(model, this.workspace.replays);
    const { explanation, scenario, seed } = model.info;
    document.title = t`${explanation?.test ?? scenario} \u00b7 seed ${seed} \u00b7 detcd`;
    this.model = model;
  }

  /** With `keepsWindow`, the time window of the timeline before stays, as when switching between forks. */
  private displayTimeline(model: RunModel, keepsWindow = true): OpenRun {
    const window = keepsWindow ? this.shown?.parts.session.window : undefined;
    this.enter(model);
    const shown = openRun(this.root, model, this.theme, () => this.picker.click(), this.workspace, this.dock);
    this.shown = shown;
    pageAddress.bind(shown.view, window === undefined);
    if (window !== undefined) shown.parts.session.show(window);
    this.refuseUnused(model);
    this.sections.guide(shown.parts, new URL(location.href));
    return shown;
  }

  private closeDock(): void {
    this.dock?.close();
    this.dock = null;
  }

  private leave(next?: RunModel): void {
    pageAddress.unbindAll();
    if (next !== this.model) this.closeDock();
    this.starting.abort();
    this.shown?.close();
    this.shown = null;
    this.model = null;
    this.theme.clearListeners();
    // The address would override the stored choice at the next reload.
    this.theme.onChange(() => {
      if (linkParams(new URL(location.href)).has('theme')) pageAddress.set({ theme: this.theme.name });
    });
  }

  private async showStart(failure: LoadFailure | null, number = ++this.loads): Promise<void> {
    this.leave();
    this.workspace.leave();
    document.title = 'detcd';
    const { startPage } = await import('./start_page.ts');
    if (number !== this.loads) return;
    this.starting = new AbortController();
    replaceChildren(
      this.root,
      startPage(() => this.picker.click(), failure, this.theme, this.starting.signal),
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

// --- Sections other than runs: lessons, challenges, known bugs, results and the inside of a member

const names = ['lesson', 'lessons', 'scenarios', 'gallery', 'results', 'inside', 'challenges'] as const;

/** Whether a URL opens one of the sections. */
function isSectionAddress(address: URL): boolean {
  const params = linkParams(address);
  // A challenge's link that also names a run opens that run, and `guide` then adds the challenge to it.
  return names.some((name) => params.has(name)) || (params.has('challenge') && !params.has('scenario'));
}

class LazySections {
  private readonly host: SectionHost;
  private router: Promise<SectionRouter> | null = null;

  constructor(host: SectionHost) {
    this.host = host;
  }

  /** Opens the section that the URL names. Returns false if it names none. */
  open(address: URL): boolean {
    if (!isSectionAddress(address)) return false;
    this.enter((router) => {
      // The user may have moved on while the router was loading.
      if (runOfLink(address) === runOfLink(new URL(location.href))) router.open(address);
    });
    return true;
  }

  /** Opens the results of a saved page, which need no simulator. */
  openEmbedded(json: string): void {
    this.load((router) => router.openEmbedded(json));
  }

  /** Opens result files that the user dropped or chose. */
  openResults(files: readonly File[]): void {
    this.enter((router) => router.openResults(files));
  }

  /** Attaches a lesson, a challenge or a bug's description to the displayed run, if the URL names one. */
  guide(parts: RunParts, address: URL): void {
    const params = linkParams(address);
    if (['lesson', 'bug', 'challenge'].some((name) => params.has(name)))
      this.enter((router) => router.guide(parts, address));
  }

  private enter(go: (router: SectionRouter) => void): void {
    if (workerClass() === undefined) {
      this.host.fail(
        t`this viewer`,
        t`it can only show recorded runs; lessons, known bugs and swarms need \`detcd view\``,
      );
    } else this.load(go);
  }

  private load(go: (router: SectionRouter) => void): void {
    this.router ??= import('./section_router.ts').then((module) => new module.SectionRouter(this.host));
    this.router.then(go).catch((error: unknown) => {
      this.router = null;
      this.host.fail(t`this viewer`, reasonOf(error));
    });
  }
}
