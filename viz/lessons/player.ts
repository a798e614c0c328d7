/**
 * Takes somebody through a lesson beside its run: the text and the question, the stretch of time in view, and a curtain over what comes after.
 */
import { momentText } from '../../sim/base/moment_text.ts';
import { button, type Child, h, replaceChildren } from '../drawing/dom.ts';
import type { Session } from '../drawing/session.ts';
import type { Timeline } from '../drawing/timeline.ts';
import { eventSentence } from '../model/event_words.ts';
import { noteLane } from '../model/notes.ts';
import type { RunModel } from '../model/run_model.ts';
import { later, t, translated } from '../model/text.ts';
import type { Cast } from '../panels/stage.ts';
import { lessons } from './all_lessons.ts';
import {
  choiceOrder,
  endsOf,
  type Lesson,
  type LessonStep,
  runAddress,
  runCommand,
  say,
  type Scene,
  walk,
} from './lesson.ts';

interface PlayerHost {
  /** Shows a run in the place of the one that is shown; the player is attached to its page. */
  display(model: RunModel): void;
  /** The learner is at this step now, counted from 1. */
  moved(step: number): void;
}

/** Leads through a lesson: which run is in view, which stretch of it, what is hidden, what is asked. */
export class LessonPlayer {
  readonly lesson: Lesson;
  readonly models: readonly RunModel[];
  private readonly scenes: readonly Scene[];
  private readonly host: PlayerHost;
  private readonly panel: LessonPanel;
  /** What was chosen at each step: going back does not ask again. */
  private readonly chosen = new Map<number, number>();
  private place: Place;
  private parts: RunParts | null = null;
  private sessions: readonly Session[] = [];
  private curtain: Curtain | null = null;
  /** Who has turned to the lanes keeps them when the next step is of another run. */
  private isOnStage = true;

  /** Throws LessonError if a step does not fit its run. `step` counts from 0. */
  constructor(lesson: Lesson, models: readonly RunModel[], step: number, host: PlayerHost) {
    this.lesson = lesson;
    this.models = models;
    this.scenes = walk(lesson, models);
    this.host = host;
    this.place = { step: Math.min(Math.max(0, step), lesson.steps.length), chosen: null, arrived: false };
    this.panel = new LessonPanel(lesson, endsOf(lesson, models, this.scenes), {
      choose: (choice) => this.choose(choice),
      goTo: (next) => this.goTo(next),
    });
  }

  /** The run that the present step is about. */
  get model(): RunModel {
    return this.models[this.runShown] as RunModel;
  }

  private get runShown(): number {
    if (this.lesson.sideBySide === true) return 0;
    const { steps } = this.lesson;
    return steps[Math.min(this.place.step, steps.length - 1)]?.run ?? 0;
  }

  /** The step that it begins at opens with its answer. */
  skipQuestion(): void {
    this.chosen.set(this.place.step, -1);
  }

  /** Takes its place on the page of a run. */
  attach(parts: RunParts): void {
    this.parts = parts;
    parts.page.classList.add('in-lesson');
    parts.side.prepend(this.panel.element);
    const second = this.models[1];
    const names = this.lesson.runs.map(({ name }) => translated(name));
    const below =
      this.lesson.sideBySide === true && second !== undefined
        ? parts.compareWith(second, names[1] ?? '')
        : null;
    this.sessions = below === null ? [parts.session] : [parts.session, below];
    this.curtain = new Curtain(parts.session, [...parts.page.querySelectorAll('.stage')]);
    this.enter();
    const { plain } = this.lesson;
    if (plain !== undefined) parts.page.classList.add('from-zero');
    // Not the scenario's name: `bug-local-reads` tells how it ends.
    parts.page.querySelector('h1')?.replaceChildren(t`How machines agree`);
    document.title = `${translated(this.lesson.title)} \u00b7 detcd`;
    const pair = below === null ? null : { second: below, names };
    const asked = () => (this.place.chosen === null ? this.lesson.steps[this.place.step] : undefined);
    parts.setStage({ plain: plain ?? null, pair, asked }, this.isOnStage);
    // A clicker works wherever the last click has left the keyboard.
    parts.page.addEventListener(
      'keydown',
      (event) => event.key.startsWith('Page') && this.panel.onKey(event),
    );
    this.panel.element.focus({ preventScroll: true });
  }

  goTo(step: number): void {
    const before = this.model;
    this.place = {
      step: Math.min(Math.max(0, step), this.lesson.steps.length),
      chosen: null,
      arrived: false,
    };
    this.host.moved(this.place.step + 1);
    this.isOnStage = this.parts?.page.querySelector('.ring-view') !== null;
    if (this.model === before) this.enter();
    else this.host.display(this.model);
    this.panel.element.focus({ preventScroll: true });
  }

  private choose(choice: number): void {
    const { step } = this.place;
    this.chosen.set(step, choice);
    this.place = { ...this.place, chosen: choice };
    this.parts?.page.classList.remove('is-asking');
    this.panel.render(this.place, this.scenes[step]);
    this.reveal();
    this.panel.element.querySelector<HTMLElement>('.lesson-answer')?.focus();
  }

  /** Begins a step: time runs up to what it waits for. */
  private enter(): void {
    const { parts, curtain, place } = this;
    if (parts === null || curtain === null) return;
    const { step } = place;
    const scene = this.scenes[step];
    const known = this.chosen.get(step) ?? null;
    parts.page.classList.toggle('is-asking', scene !== undefined && known === null);
    if (scene === undefined) {
      curtain.open();
      parts.page.classList.add('lesson-over');
      this.panel.render({ ...place, arrived: true }, undefined);
      parts.session.show({ startNs: 0, endNs: parts.session.model.durationNs });
      // A beginner's film ends with the last step.
      if (this.lesson.plain !== undefined) parts.session.select(this.scenes.at(-1)?.shown ?? -1);
      return;
    }
    parts.page.classList.remove('lesson-over');
    // A beginner's stage has words that only the text explains.
    this.place = { step, chosen: known, arrived: known !== null || this.lesson.plain !== undefined };
    this.panel.render(this.place, scene);
    if (known !== null) {
      this.reveal();
      return;
    }
    const atNs = timeOf(scene, scene.at) + (this.lesson.steps[step]?.stopsBefore === true ? -hairNs : hairNs);
    const { startNs } = this.look(scene, scene.at);
    // A selected call is read out with its result.
    parts.announce('');
    void curtain.moveTo(atNs, startNs).then(() => {
      if (this.place.step !== step || this.curtain !== curtain) return;
      if (!this.place.arrived) {
        this.place = { ...this.place, arrived: true };
        this.panel.render(this.place, scene);
      }
      parts.announce(
        `${say(this.lesson.steps[step]?.title ?? '', scene)}: ${say(this.lesson.steps[step]?.text ?? '', scene)}`.replaceAll(
          '*',
          '',
        ),
      );
    });
  }

  private reveal(): void {
    const scene = this.scenes[this.place.step];
    if (scene === undefined) return;
    this.look(scene, scene.shown);
    void this.curtain?.moveTo(timeOf(scene, scene.shown) + hairNs);
  }

  /** The camera: the stretch of time, the selected event, and its lane. */
  private look(scene: Scene, selected: number): { readonly startNs: number } {
    const { parts, lesson, place } = this;
    const step = lesson.steps[place.step];
    if (parts === null || step === undefined) return { startNs: 0 };
    const atNs = timeOf(scene, scene.at);
    const endNs = timeOf(scene, selected) + step.camera.afterMs * 1e6;
    const beforeNs = step.camera.beforeMs * 1e6;
    // With the answer in view, what led to the question needs less room.
    const lead =
      selected === scene.at ? beforeNs : Math.min(beforeNs, Math.max(leadNsMin, (endNs - atNs) * 0.6));
    const startNs = Math.max(0, atNs - lead);
    parts.session.show({ startNs, endNs });
    const looking = this.sessions[this.sessions.length > 1 ? (step.run ?? 0) : 0];
    for (const session of this.sessions) session.select(session === looking ? selected : -1);
    const { trace, info } = scene.run;
    const noted = noteLane(trace, info.lanes, selected);
    const lane = noted < 0 ? (trace.lanes[selected] as number) : noted;
    const row = parts.timeline.rows.list.find((candidate) => candidate.lane.id === lane);
    if (row !== undefined && looking === parts.session) bringIntoView(parts, row.y, row.height);
    return { startNs };
  }
}

/** So that the event itself is seen in front of the curtain. */
const hairNs = 300_000;
const leadNsMin = 15_000_000;

function timeOf({ run }: Scene, event: number): number {
  return run.trace.timesNs[event] as number;
}

function bringIntoView({ timeline }: RunParts, y: number, height: number): void {
  const above = y - timeline.scrollY;
  const below = y + height - (timeline.scrollY + timeline.height);
  if (above < 0) timeline.scrollBy(above);
  else if (below > 0) timeline.scrollBy(below);
}

/** What the page of a run offers to whoever guides through it. */
export interface RunParts {
  readonly session: Session;
  readonly timeline: Timeline;
  /** The whole page of the run, for a class that says who guides. */
  readonly page: HTMLElement;
  /** The column beside the lanes; what guides comes first in it. */
  readonly side: HTMLElement;
  /** Says a sentence in the live region. */
  readonly announce: (words: string) => void;
  /** Says what the stage has on it, and whether it takes the place of the lanes now. */
  readonly setStage: (cast: Cast, isShown: boolean) => void;
  /** Shows a second run below the first; what looks at it. */
  readonly compareWith: (model: RunModel, name: string) => Session;
}

/** Where a learner is: `chosen` is -1 for one who asked to be shown, null for one who has not answered. */
interface Place {
  readonly step: number;
  readonly chosen: number | null;
  /** The run has come to what the step waits for. */
  readonly arrived: boolean;
}

interface LessonActions {
  readonly choose: (choice: number) => void;
  readonly goTo: (step: number) => void;
}

/** The text of a lesson, beside the lanes. Its place is drawn anew for every step and every answer. */
class LessonPanel {
  readonly element: HTMLElement;
  private readonly lesson: Lesson;
  /** Where each run is left, in virtual ns. */
  private readonly ends: readonly number[];
  private readonly actions: LessonActions;
  private writeNotes = (): void => undefined;

  constructor(lesson: Lesson, ends: readonly number[], actions: LessonActions) {
    this.lesson = lesson;
    this.ends = ends;
    this.actions = actions;
    this.element = h('section', { class: 'lesson', 'aria-labelledby': 'lesson-title', tabindex: -1 });
    this.element.addEventListener('keydown', (event) => this.onKey(event));
  }

  /** Letters and digits answer; arrows go on and back, and so do the keys of a clicker. */
  onKey(event: KeyboardEvent): void {
    const { key } = event;
    const all = (selector: string) => this.element.querySelectorAll<HTMLElement>(selector);
    const number = key.length === 1 ? 'abcd1234'.indexOf(key.toLowerCase()) % 4 : -1;
    let meant = all('.choice')[number];
    if (key === 'ArrowRight' || key === 'PageDown')
      meant = all('.lesson-show, .lesson-turn > :last-child')[0];
    if (key === 'ArrowLeft' || key === 'PageUp') meant = all('.lesson-turn > :first-child')[0];
    if (meant === undefined || event.ctrlKey || event.metaKey || event.altKey) return;
    event.preventDefault();
    event.stopPropagation();
    meant.click();
  }

  render(place: Place, scene: Scene | undefined): void {
    const { lesson, actions } = this;
    const step = lesson.steps[place.step];
    const body = step === undefined || scene === undefined ? this.ending() : this.step(step, scene, place);
    const number = lessons.findIndex(({ id }) => id === lesson.id) + 1;
    replaceChildren(
      this.element,
      h(
        'p',
        { class: 'lesson-where' },
        h('a', { href: '#lessons' }, t`Lessons`),
        t` \u203a ${number} of ${lessons.length}`,
      ),
      button(
        t`Notes`,
        t`Notes for the speaker, in a window of their own`,
        () => this.openNotes(),
        'plain lesson-notes',
      ),
      h('h2', { id: 'lesson-title' }, translated(lesson.title)),
      progress(lesson, place.step, actions.goTo),
      ...body,
    );
    this.writeNotes = () => speakerNotes.write(notesOf(lesson, place, scene), (event) => this.onKey(event));
    this.writeNotes();
    this.element.scrollTop = 0;
    this.element.querySelector('.lesson-answer')?.scrollIntoView({ block: 'nearest' });
  }

  private openNotes(): void {
    speakerNotes.open();
    this.writeNotes();
    this.element.focus({ preventScroll: true });
  }

  private step(step: LessonStep, scene: Scene, place: Place): Child[] {
    const { question } = step;
    const revealed = place.chosen !== null;
    const runName = this.lesson.runs.length > 1 ? this.lesson.runs[step.run ?? 0]?.name : undefined;
    const choices = choiceOrder(step).map((at, letter) =>
      this.choice(say(question.choices[at] ?? '', scene), at, letter, question.right, place),
    );
    return [
      runName === undefined ? null : h('p', { class: 'lesson-run' }, t`The run ${translated(runName)}`),
      h('h3', {}, translated(step.title)),
      place.arrived
        ? h('p', {}, ...withNewWords(say(step.text, scene)))
        : h('p', { class: 'lesson-waits', role: 'status' }, t`Waiting for ${translated(step.waits)} \u2026`),
      h(
        'fieldset',
        { class: 'lesson-question', disabled: !place.arrived },
        h('legend', {}, say(question.ask, scene)),
        ...choices,
      ),
      revealed ? answer(step, scene, place.chosen, this.lesson.plain !== undefined) : null,
      this.turn(place),
    ];
  }

  private choice(words: string, at: number, letter: number, right: number, { chosen }: Place): HTMLElement {
    const state = chosen === null ? '' : at === right ? 'right' : at === chosen ? 'wrong' : 'other';
    const mark = { right: '\u2713', wrong: '\u2717', other: '', '': '' }[state];
    return h(
      'button',
      {
        type: 'button',
        class: `choice ${state}`,
        disabled: chosen !== null,
        'aria-pressed': chosen === null ? undefined : String(at === chosen),
        onclick: () => this.actions.choose(at),
      },
      h('span', { class: 'choice-mark', 'aria-hidden': 'true' }, mark || String.fromCharCode(65 + letter)),
      h('span', {}, words),
    );
  }

  private turn({ step, chosen, arrived }: Place): HTMLElement {
    const { goTo, choose } = this.actions;
    const last = step === this.lesson.steps.length - 1;
    return h(
      'div',
      { class: 'lesson-turn' },
      h(
        'button',
        { type: 'button', class: 'plain', disabled: step === 0, onclick: () => goTo(step - 1) },
        t`\u2190 Back`,
      ),
      chosen === null
        ? h(
            'button',
            { type: 'button', class: 'lesson-show', disabled: !arrived, onclick: () => choose(-1) },
            t`Show me`,
          )
        : null,
      h(
        'button',
        {
          type: 'button',
          class: chosen === null ? 'plain lesson-next' : 'primary lesson-next',
          disabled: chosen === null,
          onclick: () => goTo(step + 1),
        },
        last ? t`To the summary` : t`Next \u2192`,
      ),
    );
  }

  /** For who knows the page's tools. */
  private waysOn(): Child[] {
    const { lesson } = this;
    return [
      h(
        'p',
        {},
        t`Nothing is hidden any more: look around, every message and every fsync can be selected. Or keep the cluster, live: crash a member, cut a link, put a key, and see what comes of it.`,
      ),
      ...lesson.runs.map((run, at) =>
        h(
          'a',
          { class: 'lesson-live primary', href: runAddress(run, this.ends[at] ?? 0) },
          lesson.runs.length > 1
            ? t`Go on from here, live: the cluster ${translated(run.name)}`
            : t`Go on from here, live`,
        ),
      ),
      h('p', { class: 'quiet' }, t`The same on the command line:`),
      h('pre', {}, lesson.runs.map(runCommand).join('\n')),
    ];
  }

  private ending(): Child[] {
    const { lesson } = this;
    const next = lessons[lessons.findIndex(({ id }) => id === lesson.id) + 1];
    return [
      h('h3', {}, t`What to remember`),
      h('p', { class: 'lesson-home' }, ...withNewWords(translated(lesson.end))),
      ...(lesson.plain === undefined ? this.waysOn() : []),
      h(
        'div',
        { class: 'lesson-turn' },
        h(
          'button',
          { type: 'button', class: 'plain', onclick: () => this.actions.goTo(lesson.steps.length - 1) },
          t`\u2190 Back`,
        ),
        h(
          'a',
          {
            class: lesson.plain === undefined ? 'plain' : 'primary',
            href: next === undefined ? '#lessons' : `#lesson=${next.id}`,
          },
          next === undefined
            ? t`All lessons`
            : lesson.plain === undefined
              ? t`Next: ${translated(next.title)}`
              : t`Next lesson \u2192`,
        ),
      ),
    ];
  }
}

function progress(lesson: Lesson, now: number, goTo: (step: number) => void): HTMLElement {
  const items = lesson.steps.map(({ title }, at) =>
    h(
      'li',
      {},
      h(
        'button',
        {
          type: 'button',
          class: at < now ? 'past' : at === now ? 'now' : '',
          'aria-current': at === now ? 'step' : undefined,
          // What comes next may tell how this step ends.
          'aria-label':
            at > now
              ? t`Step ${at + 1} of ${lesson.steps.length}`
              : t`Step ${at + 1} of ${lesson.steps.length}: ${translated(title)}`,
          onclick: () => goTo(at),
        },
        String(at + 1),
      ),
    ),
  );
  return h('nav', { class: 'lesson-steps', 'aria-label': t`Steps of the lesson` }, h('ol', {}, ...items));
}

/** A word between stars is explained there. No line breaks within "x = 1". */
function withNewWords(text: string): Child[] {
  return text
    .replaceAll(' = ', '\u00a0=\u00a0')
    .split(/\*(\p{L}[\p{L} ]*)\*/u)
    .map((piece, at) => (at % 2 === 0 ? piece : h('dfn', {}, piece)));
}

function answer(step: LessonStep, scene: Scene, chosen: number | null, isPlain: boolean): HTMLElement {
  const [right, asked] = [chosen === step.question.right, chosen === -1];
  const head = asked ? t`This is what happened` : right ? t`Right` : t`Not quite`;
  const { run, shown } = scene;
  // A value may have a thousand letters.
  const happened = eventSentence(run, shown).replaceAll(/(\w{24})\w+/g, '$1\u2026');
  const when = momentText(run.trace.timesNs[shown] as number);
  return h(
    'div',
    { class: `lesson-answer ${right || asked ? 'right' : 'wrong'}`, role: 'status', tabindex: -1 },
    h('strong', {}, head),
    h('p', {}, ...withNewWords(say(step.answer, scene))),
    isPlain ? null : h('p', { class: 'quiet' }, `${when}: ${happened}`),
    checked(step, scene, isPlain),
  );
}

/** For a beginner it is folded: it says the answer once more, and would be a fifth of all that there is to read. */
function checked({ assert }: LessonStep, scene: Scene, isPlain: boolean): HTMLElement {
  const [holds, says] = [assert.holds(scene), say(assert.says, scene)];
  const mark = h('span', { 'aria-hidden': 'true' }, holds ? '\u2713 ' : '\u2717 ');
  if (isPlain && holds)
    return h('details', { class: 'lesson-check' }, h('summary', {}, mark, t`Checked in this run`), says);
  const head = holds ? t`Checked in this run: ` : t`Does not hold in this run: `;
  return h('p', { class: 'lesson-check' }, mark, head, says);
}

/** What the speaker knows and the audience does not yet: the right choice, why, and what comes next. */
function notesOf(
  { title, steps, end }: Lesson,
  { step: at, chosen }: Place,
  scene: Scene | undefined,
): Child[] {
  const step = steps[at];
  const told = (text: string): HTMLElement => h('p', {}, ...withNewWords(text));
  if (step === undefined || scene === undefined)
    return [h('h1', {}, translated(title)), told(translated(end))];
  const { ask, choices, right } = step.question;
  const letter = String.fromCharCode(65 + choiceOrder(step).indexOf(right));
  return [
    h('h1', {}, t`${at + 1} of ${steps.length}: ${translated(step.title)}`),
    told(say(step.text, scene)),
    h('h2', {}, say(ask, scene)),
    h(
      'p',
      {},
      h('mark', {}, `${letter}: ${say(choices[right] ?? '', scene)}`),
      chosen === null ? t` (not shown yet)` : '',
    ),
    told(say(step.answer, scene)),
    h('p', {}, t`Next: ${translated(steps[at + 1]?.title ?? later('what to remember'))}`),
  ];
}

/** A second window, for the speaker's own screen. It stays from lesson to lesson, and the keys work in it, too. */
class SpeakerNotes {
  private window: Window | null = null;

  open(): void {
    this.window = open('', 'detcd-notes', 'popup,width=560,height=720');
  }

  write(notes: readonly Child[], onKey: (event: KeyboardEvent) => void): void {
    if (this.window?.closed !== false) return;
    const { document: page } = this.window;
    page.title = t`Notes \u00b7 detcd`;
    page.documentElement.style.cssText =
      'font: 19px/1.45 system-ui, sans-serif; padding: 0 1em; color-scheme: light dark';
    page.onkeydown = onKey;
    replaceChildren(page.body, ...notes);
  }
}

const speakerNotes = new SpeakerNotes();

const sweepMs = 700;

/** Hides what happens after a moment, on every lane. It moves as if time passed, or at once for those who asked for less motion. */
class Curtain {
  private readonly cloths: readonly HTMLElement[];
  private readonly session: Session;
  private atNs = Infinity;
  private frame = 0;

  constructor(session: Session, stages: readonly Element[]) {
    this.session = session;
    this.cloths = stages.map((stage) => {
      const cloth = h('div', { class: 'curtain', 'aria-hidden': 'true' });
      stage.append(cloth);
      return cloth;
    });
    session.onChange((change) => {
      if (change === 'window' || change === 'size') this.place();
    });
  }

  /** Resolves when it is there, with false if it was sent elsewhere meanwhile. */
  moveTo(atNs: number, fromNs = this.atNs): Promise<boolean> {
    cancelAnimationFrame(this.frame);
    const calm = matchMedia('(prefers-reduced-motion: reduce)').matches;
    if (calm || !Number.isFinite(fromNs) || fromNs >= atNs) {
      this.put(atNs);
      return Promise.resolve(true);
    }
    const began = performance.now();
    return new Promise((resolve) => {
      const target = atNs;
      const step = (): void => {
        const share = Math.min(1, (performance.now() - began) / sweepMs);
        this.put(share === 1 ? target : fromNs + (target - fromNs) * share);
        if (share === 1) resolve(true);
        else this.frame = requestAnimationFrame(step);
      };
      step();
    });
  }

  /** Nothing is hidden any more. */
  open(): void {
    cancelAnimationFrame(this.frame);
    this.put(Infinity);
  }

  private put(atNs: number): void {
    this.atNs = atNs;
    this.place();
  }

  private place(): void {
    const { startNs, endNs } = this.session.window;
    const share = (this.atNs - startNs) / (endNs - startNs);
    for (const cloth of this.cloths) {
      cloth.hidden = !(share < 1);
      cloth.style.left = `${Math.max(0, share) * 100}%`;
    }
  }
}
