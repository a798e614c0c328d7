/** Opens the pages other than a run, and attaches a lesson, a challenge or a bug's description to a run. */
import { challengeAddress, challenges } from '../challenges/challenges.ts';
import { attachChallenge, challengesPage } from './challenge_pages.ts';
import { button, h } from '../drawing/dom.ts';
import { memberPage } from './member_page.ts';
import { findLesson, lessons } from '../lessons/all_lessons.ts';
import type { Lesson } from '../lessons/lesson.ts';
import { LessonPlayer, type RunParts } from '../lessons/player.ts';
import { pageAddress, withParams } from '../model/address.ts';
import type { Progress } from '../model/load_protocol.ts';
import type { RunModel } from '../model/run_model.ts';
import { linkParams, liveScenarios } from '../model/run_source.ts';
import { simulateWithViews } from '../model/simulate_views.ts';
import { reasonOf, t, translated } from '../model/text.ts';
import { type LoadedResults, resultsAt, resultsOfFiles } from '../results/load_results.ts';
import { resultsPage } from '../results/results_page.ts';
import { languageSwitch, logo } from './header.ts';
import { attachBugPanel, fetchGallery, galleryPage } from './gallery.ts';
import { lessonsPage } from './lesson_list.ts';
import { singleKeysOn } from './commands.ts';
import { runNames, specNames } from './link.ts';
import { cataloguePage } from './catalogue.ts';
import '../style/lesson.css';
import '../style/pages.css';

export interface SectionHost {
  /** Shows a page other than a run. */
  show(page: HTMLElement, title: string): void;
  /** Shows progress while `work` runs. Then displays the run that it produced, or the error that it threw. */
  whileLoading(name: string, work: (progress: Progress) => Promise<RunModel>): void;
  display(model: RunModel): void;
  /** Opens the page that the address names now. */
  openAddress(): void;
  toggleTheme(): void;
  /** Shows the start page with an error. */
  fail(name: string, reason: string): void;
}

/**
 * The URL fragment `#results=dropped` refers to the result files that the user most recently dragged onto the
 * page.
 */
const dropped = 'dropped';

/** The parameters of each section that shows no run. If an address names several, the first one opens. */
const sectionNames: Readonly<Record<string, readonly string[]>> = {
  lessons: [],
  challenges: [],
  inside: [...specNames, 'at', 'step'],
  scenarios: ['subject', 'find'],
  gallery: ['find', 'family'],
  results: [],
};

export class SectionRouter {
  private readonly host: SectionHost;
  private player: LessonPlayer | null = null;
  private results: LoadedResults | null = null;
  /**
   * The number of navigations so far. A page that finishes loading is shown only if no newer navigation has
   * started.
   */
  private navigation = 0;

  constructor(host: SectionHost) {
    this.host = host;
  }

  /** Opens the section that the URL names. */
  open(address: URL): void {
    const params = linkParams(address);
    const navigation = ++this.navigation;
    const lesson = params.get('lesson');
    const results = params.get('results');
    const section = Object.keys(sectionNames).find((name) => params.has(name));
    if (lesson !== null) return this.openLesson(navigation, lesson);
    if (section === undefined) return this.openChallenge(params.get('challenge') ?? '');
    const { values } = pageAddress;
    if (section !== 'inside' && section !== 'results' && params.get(section) !== '' && !values.isOn(section))
      pageAddress.set({ [section]: 'on' });
    if (section === 'lessons') this.host.show(lessonsPage(), t`Lessons \u00b7 detcd`);
    else if (section === 'challenges') this.host.show(challengesPage(), t`Challenges \u00b7 detcd`);
    else if (section === 'inside') this.showWhenReady(navigation, t`Inside a member`, memberPage(address));
    else if (section === 'scenarios')
      this.showWhenReady(
        navigation,
        t`Scenarios`,
        liveScenarios().then(({ scenarios }) => cataloguePage(scenarios, params)),
      );
    else if (section === 'gallery')
      this.showWhenReady(navigation, t`Known bugs`, fetchGallery().then(galleryPage));
    else if (results !== null) this.openResultsAt(navigation, results);
    pageAddress.refuseOthers([section, ...(sectionNames[section] ?? [])]);
  }

  /** Opens result files that the user dropped or chose. */
  openResults(files: readonly File[]): void {
    const navigation = ++this.navigation;
    const counted = resultsOfFiles(files).then((report) => {
      this.results = report;
      if (navigation === this.navigation) history.pushState(null, '', `#results=${dropped}`);
      return this.resultsPage(report);
    });
    this.showWhenReady(navigation, files.map(({ name }) => name).join(', '), counted);
  }

  /** Attaches a lesson, a challenge or a bug's description to the displayed run, if the URL names one. */
  guide(parts: RunParts, address: URL): void {
    const params = linkParams(address);
    const values = pageAddress.valuesOf(params);
    // A trace file states its own verdict, so only a run that this page has simulated may be scored.
    const id = params.has('trace')
      ? undefined
      : values.oneOf(
          'challenge',
          challenges.map((each) => each.id),
        );
    const challenge = challenges.find((each) => each.id === id);
    if (this.player !== null && params.get('lesson') === this.player.lesson.id) this.player.attach(parts);
    else if (challenge !== undefined) attachChallenge(parts, challenge);
    else if (params.has('bug')) {
      fetchGallery()
        .then(({ exhibits }) => {
          if (!parts.page.isConnected) return;
          const find = (bug: string) => exhibits.find((each) => each.id === bug);
          const exhibit = values.parsed('bug', find, t`there is no such known bug`);
          if (exhibit !== undefined) attachBugPanel(parts, exhibit);
        })
        .catch(() => undefined);
    }
  }

  /** Opens a lesson at the step or the experiment that the address names. */
  private openLesson(navigation: number, id: string): void {
    const lesson = findLesson(id);
    if (lesson === undefined) {
      const known = lessons.map((each) => each.id).join(', ');
      this.host.fail(t`lesson`, t`expected one of ${known}; got "${id}"`);
      return;
    }
    this.host.whileLoading(translated(lesson.title), async (progress) => {
      // Preload the cluster animation, or the timeline would appear briefly before it.
      await import('../panels/stage.ts');
      const models = this.player?.lesson === lesson ? this.player.models : await loadLesson(lesson, progress);
      if (navigation !== this.navigation) return models[0] as RunModel;
      this.player = new LessonPlayer(lesson, models, {
        display: (model) => this.host.display(model),
        refuseUnused: () => pageAddress.refuseOthers(runNames(new URL(location.href))),
        hasSingleKeys: singleKeysOn,
      });
      return this.player.model;
    });
  }

  /** Starts a challenge from its beginning. */
  private openChallenge(id: string): void {
    const challenge = challenges.find((each) => each.id === id);
    if (challenge === undefined) {
      const known = challenges.map((each) => each.id).join(', ');
      this.host.fail(t`challenge`, t`expected one of ${known}; got "${id}"`);
      return;
    }
    // The values that the address already has, such as a seed, take precedence.
    const address = new URL(location.href);
    const start = new URL(challengeAddress(challenge), address);
    history.replaceState(
      null,
      '',
      withParams(start, Object.fromEntries(new URLSearchParams(address.hash.slice(1)))),
    );
    this.host.openAddress();
  }

  private openResultsAt(navigation: number, address: string): void {
    if (address !== dropped) {
      this.showWhenReady(
        navigation,
        t`Results`,
        resultsAt(address).then((results) => this.resultsPage(results)),
      );
    } else if (this.results === null) {
      this.host.fail(t`A swarm\u2019s results`, t`the viewer no longer has the file: drop it here again`);
    } else this.showWhenReady(navigation, t`Results`, Promise.resolve(this.resultsPage(this.results)));
  }

  /** Opens the results that a saved page contains. */
  openEmbedded(json: string): void {
    const page = this.resultsPage({
      data: JSON.parse(json) as LoadedResults['data'],
      address: location.href,
    });
    this.host.show(page, `${t`Results`} \u00b7 detcd`);
  }

  private resultsPage(results: LoadedResults): HTMLElement {
    const theme = button('\u25d0', t`Light or dark`, () => this.host.toggleTheme());
    const top = h(
      'header',
      { class: 'report-top' },
      logo(),
      h('div', { class: 'buttons' }, languageSwitch(), theme),
    );
    return h('div', {}, top, resultsPage(results));
  }

  /** Shows a spinner until `page` resolves. */
  private showWhenReady(navigation: number, name: string, page: Promise<HTMLElement>): void {
    const waiting = h(
      'main',
      { class: 'loading' },
      h('div', { class: 'spinner' }),
      h('h1', {}, name),
      h('p', { class: 'loading-status', role: 'status' }, t`loading`),
    );
    this.host.show(waiting, 'detcd');
    page
      .then((made) => {
        if (navigation === this.navigation) this.host.show(made, `${name} \u00b7 detcd`);
      })
      .catch((error: unknown) => {
        if (navigation === this.navigation) this.host.fail(name, reasonOf(error));
      });
  }
}

/** Simulates each of a lesson's runs in turn. Throws an Error with a user-facing message. */
async function loadLesson({ runs }: Lesson, progress: Progress): Promise<readonly RunModel[]> {
  const models: RunModel[] = [];
  for (const { name, scenario, seed, ...options } of runs) {
    const report: Progress = (text) => progress(runs.length > 1 ? `${translated(name)}: ${text}` : text);
    // Use one worker at a time. A second would not be faster on a small machine.
    models.push(await simulateWithViews({ scenario, seed, options }, report)); // oxlint-disable-line no-await-in-loop
  }
  return models;
}
