/** The places beside runs: lessons, known bugs, results of swarms; and who guides through a run that is shown. */
import { download, h } from '../drawing/dom.ts';
import { findLesson, lessons } from '../lessons/all_lessons.ts';
import type { Lesson } from '../lessons/lesson.ts';
import { LessonPlayer, type RunParts } from '../lessons/player.ts';
import type { Progress } from '../model/load_protocol.ts';
import { readRunFile } from '../model/read_run_file.ts';
import type { RunModel } from '../model/run_model.ts';
import { linkWords, runLive } from '../model/run_source.ts';
import { reasonOf, t, translated } from '../model/text.ts';
import { dashboardPage, type Report, reportOfAddress, reportOfFiles } from './dashboard.ts';
import { attachStory, fetchGallery, galleryPage } from './gallery.ts';
import { languageSwitch, logo } from './header.ts';
import '../style/lesson.css';
import '../style/pages.css';

export interface PlacesHost {
  /** Shows a page that is no run. */
  show(page: HTMLElement, title: string): void;
  /** Shows a run as soon as there is one, and why there is none if there is not. */
  whileLoading(name: string, work: (progress: Progress) => Promise<RunModel>): void;
  display(model: RunModel): void;
  /** Shows the start page with what went wrong. */
  fail(name: string, reason: string): void;
}

/** Under this address are the results that were dropped last. */
const dropped = 'dropped';

export class Rooms {
  private readonly host: PlacesHost;
  private player: LessonPlayer | null = null;
  private results: Report | null = null;
  /** Counts what was asked for, so that what comes late does not replace what was asked for since. */
  private asked = 0;

  constructor(host: PlacesHost) {
    this.host = host;
  }

  /** Goes where an address leads that `leadsHere` has found to be one of these. */
  open(address: URL): void {
    const words = linkWords(address);
    const asked = ++this.asked;
    const lesson = words.get('lesson');
    const swarm = words.get('swarm') ?? words.get('fleet');
    if (lesson !== null)
      this.openLesson(lesson, Number(words.get('step') ?? '1') - 1, words.has('shown') || words.has('embed'));
    else if (words.has('lessons')) this.host.show(lessonsPage(), t`Lessons \u00b7 detcd`);
    else if (words.has('gallery')) this.later(asked, t`Known bugs`, fetchGallery().then(galleryPage));
    else if (swarm !== null) this.openSwarm(asked, swarm);
  }

  /** Files of results that were dropped or chosen. */
  openResults(files: readonly File[]): void {
    const asked = ++this.asked;
    const counted = reportOfFiles(files).then((report) => {
      this.results = report;
      if (asked === this.asked) history.pushState(null, '', `#swarm=${dropped}`);
      return dashboardPage(report);
    });
    this.later(asked, files.map(({ name }) => name).join(', '), counted);
  }

  /** Somebody is shown a run: takes a place beside it if the address says so. */
  guide(parts: RunParts, address: URL): void {
    const words = linkWords(address);
    const bug = words.get('bug');
    if (this.player !== null && words.get('lesson') === this.player.lesson.id) this.player.attach(parts);
    else if (bug !== null) {
      fetchGallery()
        .then(({ exhibits }) => {
          const exhibit = exhibits.find(({ id }) => id === bug);
          if (exhibit !== undefined && parts.page.isConnected) attachStory(parts, exhibit);
        })
        .catch(() => undefined);
    }
  }

  /** `isShown`: with the step's answer. */
  private openLesson(id: string, step: number, isShown: boolean): void {
    const lesson = findLesson(id);
    if (lesson === undefined) {
      const known = lessons.map((each) => each.id).join(', ');
      this.host.fail(t`lesson`, t`expected one of ${known}; got "${id}"`);
      return;
    }
    const at = Number.isInteger(step) ? step : 0;
    this.host.whileLoading(translated(lesson.title), async (progress) => {
      // Else the lanes would be seen first.
      await import('../panels/stage.ts');
      const models = this.player?.lesson === lesson ? this.player.models : await loadLesson(lesson, progress);
      this.player = this.playerOf(lesson, models, at);
      if (isShown) this.player.skipQuestion();
      return this.player.model;
    });
  }

  private playerOf(lesson: Lesson, models: readonly RunModel[], step: number): LessonPlayer {
    return new LessonPlayer(lesson, models, step, {
      display: (model) => this.host.display(model),
      moved: (number) => {
        const address = new URL(location.href);
        address.hash = new URLSearchParams({ lesson: lesson.id, step: String(number) }).toString();
        history.replaceState(null, '', address);
      },
    });
  }

  private openSwarm(asked: number, address: string): void {
    if (address !== dropped) {
      this.later(asked, address, reportOfAddress(address).then(dashboardPage));
    } else if (this.results === null) {
      this.host.fail(t`A swarm\u2019s results`, t`the page no longer has the file: drop it here once more`);
    } else this.later(asked, t`A swarm`, Promise.resolve(dashboardPage(this.results)));
  }

  /** A page that takes a moment. */
  private later(asked: number, name: string, page: Promise<HTMLElement>): void {
    const waiting = h(
      'main',
      { class: 'loading' },
      h('div', { class: 'spinner' }),
      h('h1', {}, name),
      h('p', { class: 'loading-words', role: 'status' }, t`loading`),
    );
    this.host.show(waiting, 'detcd');
    page
      .then((made) => {
        if (asked === this.asked) this.host.show(made, `${name} \u00b7 detcd`);
      })
      .catch((error: unknown) => {
        if (asked === this.asked) this.host.fail(name, reasonOf(error));
      });
  }
}

/** All lessons, in the order in which one should take them. */
function lessonsPage(): HTMLElement {
  const cards = lessons.map(({ id, title, summary, steps }, at) =>
    h(
      'li',
      {},
      h(
        'a',
        { class: 'lesson-card', href: `#lesson=${id}` },
        h('span', { class: 'lesson-number', 'aria-hidden': 'true' }, String(at + 1)),
        h(
          'span',
          { class: 'lesson-card-text' },
          h('strong', {}, translated(title)),
          h('span', {}, translated(summary)),
        ),
        h('span', { class: 'quiet' }, t`${steps.length} steps`),
      ),
    ),
  );
  return h(
    'main',
    { class: 'start lessons-page' },
    h(
      'div',
      { class: 'start-card' },
      h('a', { href: '#', class: 'home', 'aria-label': t`detcd: start page` }, logo()),
      languageSwitch(),
      h('h1', {}, t`Lessons`),
      h(
        'p',
        { class: 'lead' },
        t`Each is a real run of the cluster, made in this page while you wait. It stops where something is about to happen, asks what you expect, and then shows what did.`,
      ),
      forTeachers(),
      h('ol', { class: 'lesson-cards' }, ...cards),
    ),
  );
}

function forTeachers(): HTMLElement {
  const status = h('span', { role: 'status' });
  const save = async (): Promise<void> => {
    try {
      const page = await (await import('../panels/export_dialog.ts')).pageWithSimulator();
      download('detcd.html', page);
      status.textContent = `detcd.html: ${(page.size / 1e6).toFixed(1)} MB`;
    } catch (error) {
      status.textContent = t`Not saved: ${reasonOf(error)}`;
    }
  };
  const item = (name: string, words: string): HTMLElement => h('li', {}, h('b', {}, name), words);
  return h(
    'section',
    { class: 'for-teachers', 'aria-label': t`For a lecture` },
    h(
      'ul',
      {},
      item(t`Present`, t`On the stage of any lesson: full screen, large type, a clicker, and notes for you.`),
      item(t`Share`, t`A link and a QR code of one moment, a frame for your slides, a picture, a GIF.`),
      item(t`No network?`, t`One file has all lessons and the simulator. It runs from a stick.`),
    ),
    h(
      'p',
      {},
      status,
      h('button', { type: 'button', class: 'plain', onclick: () => void save() }, t`Save all as one file`),
    ),
  );
}

/** Makes every run of a lesson, one after the other. Throws an Error whose message is for people. */
async function loadLesson({ runs }: Lesson, progress: Progress): Promise<readonly RunModel[]> {
  const models: RunModel[] = [];
  for (const { name, scenario, seed, bugs } of runs) {
    const tell: Progress = (words) => progress(runs.length > 1 ? `${translated(name)}: ${words}` : words);
    const options = bugs === undefined ? {} : { bugs };
    // One worker at a time: a second one would not be quicker on a small machine.
    const bytes = await runLive({ scenario, seed, options }, tell); // oxlint-disable-line no-await-in-loop
    models.push(await readRunFile(bytes, tell)); // oxlint-disable-line no-await-in-loop
  }
  return models;
}
