/**
 * Plays a lesson next to its run: shows the text and the question, sets the time window, and hides future
 * events.
 *
 * The address holds the learner's place. A button only moves the address, and `restore` then shows the place,
 * so a click, Back, a reload and a pasted link all take the same path.
 */
import { button, type Child, h, replaceChildren } from '../drawing/dom.ts';
import type { Session } from '../drawing/session.ts';
import type { Timeline } from '../drawing/timeline.ts';
import { hasView, pageAddress } from '../model/address.ts';
import { logLane } from '../model/logs.ts';
import type { RunModel } from '../model/run_model.ts';
import { translatable, t, translated } from '../model/text.ts';
import type { StageSetup, StageStep } from '../panels/stage.ts';
import { course } from './all_lessons.ts';
import { type Experiment, initialSettings, type Settings } from './experiments/experiment.ts';
import { ExperimentView } from './experiments/experiment_view.ts';
import {
  choiceOrder,
  endsOf,
  type Lesson,
  type LessonStep,
  type LessonView,
  modelNotice,
  runAddress,
  runCommand,
  runName,
  renderText,
  type Scene,
  resolveScenes,
  stageStepOf,
} from './lesson.ts';
import { hasTools, type LessonPlace, placeParams, readPlace } from './lesson_address.ts';
import { clearProgress, LessonAnswers, noChoice } from './progress.ts';

interface PlayerHost {
  /**
   * Replaces the displayed run. The implementation must then call `LessonPlayer.attach` with the new run's
   * page.
   */
  display(model: RunModel): void;
  /** Refuses the parameters of the address that neither the run's page nor the player reads. */
  refuseUnused(): void;
  /** Whether the user allows shortcuts of a single character. */
  hasSingleKeys(): boolean;
}

/** Controls which run, time window and question are shown at each step of a lesson. */
export class LessonPlayer {
  readonly lesson: Lesson;
  readonly models: readonly RunModel[];
  private readonly scenes: readonly Scene[];
  private readonly host: PlayerHost;
  private readonly panel: LessonPanel;
  private readonly answers: LessonAnswers;
  /** The steps whose answers a link has revealed. They are not the learner's progress. */
  private readonly revealed = new Set<number>();
  private place: LessonPosition;
  private stageStep: StageStep | undefined;
  private parts: RunParts | null = null;
  private sessions: readonly Session[] = [];
  private curtain: Curtain | null = null;
  private view: LessonView | null = null;
  /** The experiment's view, from when the learner first opens it. It is detached while a step is shown. */
  private experimentView: ExperimentView | null = null;
  /**
   * Whether the learner is viewing the cluster animation (the stage) rather than the timeline. It is stored
   * here so that the same view opens when a step displays a different run.
   */
  private isOnStage = true;

  /** Starts at the step that the address names. Throws LessonError if a step does not match its run. */
  constructor(lesson: Lesson, models: readonly RunModel[], host: PlayerHost) {
    this.lesson = lesson;
    this.models = models;
    this.scenes = resolveScenes(lesson, models);
    this.answers = new LessonAnswers(lesson, this.scenes);
    this.host = host;
    this.place = { step: this.readAddress().step, chosen: null, arrived: false };
    this.panel = new LessonPanel(lesson, endsOf(lesson, models, this.scenes), {
      choose: (choice) => this.choose(choice),
      goTo: (step) => this.go({ step, settings: null }),
      skip: () => this.skip(),
      experiment: () => this.openExperiment(),
      startOver: () => this.startOver(),
      answered: () => this.answers.read().map((choice) => choice !== null),
    });
  }

  /**
   * The run to display: the current step's run, or always the first run if the lesson shows two side by side.
   */
  get model(): RunModel {
    return this.modelAt(this.place.step);
  }

  private modelAt(step: number): RunModel {
    const { steps, sideBySide = false } = this.lesson;
    return this.models[sideBySide ? 0 : (steps[Math.min(step, steps.length - 1)]?.run ?? 0)] as RunModel;
  }

  /** Adds the lesson panel to a run's page. */
  attach(parts: RunParts): void {
    this.parts = parts;
    parts.page.classList.add('in-lesson');
    parts.side.prepend(this.panel.element);
    const second = this.models[1];
    const names = this.lesson.runs.map(runName);
    const below =
      this.lesson.sideBySide === true && second !== undefined
        ? parts.compareWith(second, names[1] ?? '')
        : null;
    this.sessions = below === null ? [parts.session] : [parts.session, below];
    this.curtain = new Curtain(parts.session, [...parts.page.querySelectorAll('.stage')]);
    this.view = this.lesson.view?.(this.scenes) ?? null;
    if (this.view !== null) {
      parts.page.classList.add('has-view');
      this.view.element.classList.add('lesson-view');
      parts.page.querySelector('.center')?.append(this.view.element);
    }
    pageAddress.bind({
      read: () => {
        const settings = this.place.isInExperiment === true ? this.experimentView?.settings : undefined;
        return placeParams(this.lesson, { step: this.place.step, settings: settings ?? null });
      },
      restore: (params) => this.restore(params),
    });
    const { plain } = this.lesson;
    if (plain !== undefined) parts.page.classList.add('from-zero');
    // Hide the scenario's name, because one like `bug-local-reads` gives away the answer.
    parts.page.querySelector('h1')?.replaceChildren(t`How machines agree`);
    document.title = `${translated(this.lesson.title)} \u00b7 detcd`;
    const pair = below === null ? null : { second: below, names };
    if (this.view === null)
      parts.setStage({ plain: plain ?? null, pair, step: () => this.stageStep }, this.isOnStage);
    // A click on the picture or the header must not take the focus away from the lesson's keys.
    parts.page.tabIndex = -1;
    parts.page.addEventListener('keydown', (event) => this.onPageKey(event));
  }

  /**
   * Handles a key outside the panel. A presentation clicker sends PageUp and PageDown. The keys that answer
   * take precedence over the viewer's shortcuts, until the summary of a lesson that has the viewer's tools.
   */
  private onPageKey(event: KeyboardEvent): void {
    const { key, target } = event;
    if (key.startsWith('Page')) return this.panel.onKey(event);
    if (!(target instanceof Element) || target.closest(ownKeys) !== null) return;
    if (key.startsWith('Arrow') && target === this.parts?.page) return this.panel.onKey(event);
    const isForTools = hasTools(this.lesson, { step: this.place.step, settings: null });
    if (letterOf(event) < 0 || isForTools || !this.host.hasSingleKeys()) return;
    event.stopPropagation();
    this.panel.onKey(event);
  }

  private go(place: LessonPlace): void {
    pageAddress.go({ lesson: this.lesson.id, ...placeParams(this.lesson, place) });
  }

  /** Reads the place that the address names, and refuses the values that do not fit it. */
  private readAddress(): LessonPlace {
    const { values } = pageAddress;
    const place = readPlace(this.lesson, values);
    if (values.isOn('shown') || values.isOn('embed')) this.revealed.add(place.step);
    const scene = this.scenes[place.step];
    const event = this.choiceAt(place.step) === null ? scene?.at : scene?.shown;
    const endNs = scene && event !== undefined ? timeOf(scene, event) : this.modelAt(place.step).durationNs;
    values.timeNs('t', endNs);
    return place;
  }

  /** Shows the place that the address names. */
  private restore(params: URLSearchParams): void {
    const { parts } = this;
    if (parts === null) return;
    const { step, settings } = this.readAddress();
    this.host.refuseUnused();
    this.experimentView?.element.remove();
    parts.page.classList.remove('in-experiment');
    this.place = { step, chosen: null, arrived: false };
    if (this.model !== parts.session.model) {
      this.isOnStage = parts.page.querySelector('.ring-view') !== null;
      return this.host.display(this.model);
    }
    this.enter(hasTools(this.lesson, { step, settings }) && hasView(params));
    if (settings === null) this.panel.element.focus({ preventScroll: true });
    else this.showExperiment(parts, settings);
  }

  private choiceAt(step: number): number | null {
    return this.answers.read()[step] ?? (this.revealed.has(step) ? noChoice : null);
  }

  private startOver(): void {
    if (!confirm(t`Clear your answers to this lesson?`)) return;
    clearProgress(this.lesson);
    this.revealed.clear();
    this.go({ step: 0, settings: null });
  }

  /** Opens the experiment with the settings that it had last. */
  private openExperiment(): void {
    const { experiment } = this.lesson;
    if (experiment !== undefined)
      this.go({
        step: this.place.step,
        settings: this.experimentView?.settings ?? initialSettings(experiment),
      });
  }

  /** Shows the experiment instead of the current step, to which the learner can return. */
  private showExperiment(parts: RunParts, settings: Settings): void {
    const experiment = this.lesson.experiment as Experiment;
    const view = new ExperimentView(experiment, settings, () => {
      pageAddress.forgetRefusals();
      pageAddress.update();
    });
    this.experimentView = view;
    this.place = { ...this.place, isInExperiment: true };
    parts.page.classList.remove('lesson-over');
    parts.page.classList.add('in-experiment');
    parts.page.querySelector('.center')?.append(view.element);
    this.panel.render(this.place, undefined);
    parts.announce(translated(experiment.text));
    view.focus();
  }

  /** Plays the animation up to the event that answers the question, and only then shows the answer. */
  private choose(choice: number): void {
    const { step } = this.place;
    this.answers.write(step, choice);
    const place = { ...this.place, chosen: choice, isPlaying: true };
    this.place = place;
    const playing = this.reveal();
    if (matchMedia('(prefers-reduced-motion: reduce)').matches) return this.showAnswer();
    this.panel.render(place, this.scenes[step]);
    this.panel.element.focus({ preventScroll: true });
    void playing.then(() => this.place === place && this.showAnswer());
  }

  private skip(): void {
    this.parts?.skipStage();
    void this.view?.play(this.place.step, true);
    this.showAnswer();
  }

  private showAnswer(): void {
    this.place = { ...this.place, isPlaying: false };
    this.parts?.page.classList.remove('is-asking');
    this.panel.render(this.place, this.scenes[this.place.step]);
    this.panel.element.querySelector<HTMLElement>('.lesson-answer')?.focus({ preventScroll: true });
  }

  /** Tells the stage about a step, or about none. */
  private stage(at: number, isOpen: boolean): void {
    const [step, scene] = [this.lesson.steps[at], this.scenes[at]];
    this.stageStep = step && scene && stageStepOf(this.lesson, step, scene, isOpen);
  }

  /**
   * Starts the current step, and advances playback to the event at which the step asks its question. After
   * the last step, shows the lesson's summary and the whole run, unless `keepsWindow`.
   */
  private enter(keepsWindow: boolean): void {
    const { parts, curtain, place } = this;
    if (parts === null || curtain === null) return;
    const { step } = place;
    const scene = this.scenes[step];
    const known = this.choiceAt(step);
    parts.page.classList.toggle('is-asking', scene !== undefined && known === null);
    // A beginners' lesson ends on the picture of its last step.
    this.stage(
      scene === undefined && this.lesson.plain !== undefined ? step - 1 : step,
      scene !== undefined && known === null,
    );
    if (scene === undefined) {
      curtain.open();
      void this.view?.play(step - 1, true);
      parts.page.classList.add('lesson-over');
      this.panel.render({ step, chosen: null, arrived: true }, undefined);
      if (!keepsWindow) parts.session.show({ startNs: 0, endNs: parts.session.model.durationNs });
      // In a beginner lesson, leave the animation at the event that the last step revealed.
      const last = this.scenes.at(-1);
      if (this.lesson.plain !== undefined) parts.session.select(last?.shown ?? -1);
      // A link to the summary shows the same picture as the way through the steps.
      else if (!keepsWindow && this.view === null && this.sessions.every(({ selected }) => selected < 0))
        this.sessions.find(({ model }) => model === last?.run)?.select(last?.shown ?? -1);
      return;
    }
    parts.page.classList.remove('lesson-over');
    // In a beginner lesson, show the text at once instead of after playback, because it defines the terms
    // that appear in the animation.
    this.place = { step, chosen: known, arrived: known !== null || this.lesson.plain !== undefined };
    this.panel.render(this.place, scene);
    if (known !== null) {
      void this.reveal();
      return;
    }
    const atNs =
      timeOf(scene, scene.at) + (this.lesson.steps[step]?.stopsBefore === true ? -marginNs : marginNs);
    const { startNs } = this.frameEvent(scene, scene.at);
    // Clear the ARIA live region. Otherwise a screen reader would announce the selected operation's result,
    // which can give away the answer.
    parts.announce('');
    void Promise.all([curtain.moveTo(atNs, startNs), this.view?.play(step, false)]).then(() => {
      if (this.place.step !== step || this.place.isInExperiment === true || this.curtain !== curtain) return;
      if (!this.place.arrived) {
        this.place = { ...this.place, arrived: true };
        this.panel.render(this.place, scene);
      }
      parts.announce(
        `${renderText(this.lesson.steps[step]?.title ?? '', scene)}: ${renderText(this.lesson.steps[step]?.text ?? '', scene)}`.replaceAll(
          '*',
          '',
        ),
      );
    });
  }

  /** Plays up to the event that answers the current question. Resolves when the picture is there. */
  private async reveal(): Promise<void> {
    const scene = this.scenes[this.place.step];
    if (scene === undefined) return;
    this.stage(this.place.step, false);
    this.frameEvent(scene, scene.shown);
    // The answer says what happened. A screen reader need not read the selected trace event as well.
    this.parts?.announce('');
    const playing = this.view?.play(this.place.step, true) ?? this.parts?.playStage();
    await Promise.all([playing, this.curtain?.moveTo(timeOf(scene, scene.shown) + marginNs)]);
  }

  /**
   * Sets the time window for the current step, selects the event `selected` and scrolls its lane into view.
   */
  private frameEvent(scene: Scene, selected: number): { readonly startNs: number } {
    const { parts, lesson, place } = this;
    const step = lesson.steps[place.step];
    if (parts === null || step === undefined) return { startNs: 0 };
    const atNs = timeOf(scene, scene.at);
    const endNs = timeOf(scene, selected) + step.camera.afterMs * 1e6;
    const beforeNs = step.camera.beforeMs * 1e6;
    // Once the answer is revealed, show less of the time before the question.
    const lead =
      selected === scene.at ? beforeNs : Math.min(beforeNs, Math.max(leadNsMin, (endNs - atNs) * 0.6));
    const startNs = Math.max(0, atNs - lead);
    parts.session.show({ startNs, endNs });
    const focused = this.sessions[this.sessions.length > 1 ? (step.run ?? 0) : 0];
    for (const session of this.sessions) session.select(session === focused ? selected : -1);
    const { trace, info } = scene.run;
    const noted = logLane(trace, info.lanes, selected);
    const lane = noted < 0 ? (trace.lanes[selected] as number) : noted;
    const row = parts.timeline.rows.list.find((candidate) => candidate.lane.id === lane);
    if (row !== undefined && focused === parts.session) bringIntoView(parts, row.y, row.height);
    return { startNs };
  }
}

/**
 * The virtual time between an event and the edge of the `Curtain`, the overlay that hides later events. The
 * margin makes the event clearly either visible or hidden.
 */
const marginNs = 300_000;
const leadNsMin = 15_000_000;

/** The elements that need letters and arrows themselves. */
const ownKeys = 'input:not([type=range]), textarea, select, dialog, [role=menu], [popover]';

/** Returns the position of the choice that a key stands for, or -1. */
function letterOf({ key }: KeyboardEvent): number {
  return key.length === 1 ? 'abcd1234'.indexOf(key.toLowerCase()) % 4 : -1;
}

function timeOf({ run }: Scene, event: number): number {
  return run.trace.timesNs[event] as number;
}

function bringIntoView({ timeline }: RunParts, y: number, height: number): void {
  const above = y - timeline.scrollY;
  const below = y + height - (timeline.scrollY + timeline.height);
  if (above < 0) timeline.scrollBy(above);
  else if (below > 0) timeline.scrollBy(below);
}

/** The parts of a run's page that are exposed to a lesson, or to the panel that describes an injected bug. */
export interface RunParts {
  readonly session: Session;
  readonly timeline: Timeline;
  /** The root element of the run's page. */
  readonly page: HTMLElement;
  /** The sidebar. A lesson, or the description of an injected bug, inserts its panel at the top. */
  readonly side: HTMLElement;
  /** Writes a message to the ARIA live region. */
  readonly announce: (message: string) => void;
  /** Configures the cluster animation (the stage). If `isShown`, displays it instead of the timeline. */
  readonly setStage: (setup: StageSetup, isShown: boolean) => void;
  /** Plays the stage up to the selected event. Resolves when it is there, or at once if it is not shown. */
  readonly playStage: () => Promise<void>;
  /** Makes the stage jump to the selected event. */
  readonly skipStage: () => void;
  /** Shows a second run below the first, and returns its session. */
  readonly compareWith: (model: RunModel, name: string) => Session;
}

/**
 * The learner's position in a lesson. `chosen` is the index of the chosen answer. It is null until the
 * learner answers, and `noChoice` if the learner clicked "Show me" instead.
 */
interface LessonPosition {
  readonly step: number;
  readonly chosen: number | null;
  /**
   * Whether the step's text is shown and its question can be answered. This normally becomes true when
   * the picture has loaded and playback reaches the step's event. It is true from the start in beginner
   * lessons and in steps that are already answered.
   */
  readonly arrived: boolean;
  /** Whether the learner has answered, and is watching the animation that shows the outcome. */
  readonly isPlaying?: boolean;
  /** Whether the lesson's experiment is shown instead of the step. */
  readonly isInExperiment?: boolean;
}

interface LessonActions {
  readonly choose: (choice: number) => void;
  readonly goTo: (step: number) => void;
  /** Ends the animation and shows the answer. */
  readonly skip: () => void;
  readonly experiment: () => void;
  /** Clears the lesson's answers, and returns to its first step. */
  readonly startOver: () => void;
  /** Returns for each step whether the learner has answered it. */
  readonly answered: () => readonly boolean[];
}

/** The lesson's sidebar panel. It is re-rendered after every step and answer. */
class LessonPanel {
  readonly element: HTMLElement;
  private readonly lesson: Lesson;
  /**
   * For each of the lesson's runs, the virtual time in ns from which the learner can continue it
   * interactively.
   */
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

  /** Letters and digits choose an answer. Arrow keys, PageUp and PageDown change the step. */
  onKey(event: KeyboardEvent): void {
    const { key } = event;
    const all = (selector: string) => this.element.querySelectorAll<HTMLElement>(selector);
    let target = all('.choice')[letterOf(event)];
    if (key === 'ArrowRight' || key === 'PageDown')
      target = all('.lesson-show, .lesson-nav > :last-child')[0];
    if (key === 'ArrowLeft' || key === 'PageUp') target = all('.lesson-nav > :first-child')[0];
    if (target === undefined || event.ctrlKey || event.metaKey || event.altKey) return;
    event.preventDefault();
    event.stopPropagation();
    target.click();
  }

  render(place: LessonPosition, scene: Scene | undefined): void {
    const { element, lesson } = this;
    const step = lesson.steps[place.step];
    const experiment = place.isInExperiment === true ? lesson.experiment : undefined;
    const body =
      experiment !== undefined
        ? this.experiment(experiment, place)
        : step === undefined || scene === undefined
          ? this.ending()
          : this.step(step, scene, place);
    const head = this.head(place);
    replaceChildren(element, head, ...body);
    this.writeNotes = () =>
      speakerNotes.write([...notesOf(lesson, place, scene), modelNotice(lesson)], (event) =>
        this.onKey(event),
      );
    this.writeNotes();
    element.scrollTop = 0;
    // If the answer does not fit, first drop the choices that are neither right nor the learner's.
    element.classList.remove('is-crowded', 'is-tight');
    element.classList.toggle('is-crowded', element.scrollHeight > element.clientHeight);
    element.style.scrollPaddingTop = `${head.offsetHeight}px`;
    const isUnderHead = (part: Element): boolean =>
      part.getBoundingClientRect().top < head.getBoundingClientRect().bottom - 1;
    const wanted = element.querySelector('.lesson-answer') ?? element.querySelector('.lesson-question');
    wanted?.scrollIntoView({ block: 'nearest' });
    const terms = element.querySelector('.lesson-terms');
    if (place.chosen === null && wanted !== null && terms !== null && isUnderHead(terms)) {
      element.classList.add('is-tight');
      const [panel, first, last] = [element, terms, wanted].map((part) => part.getBoundingClientRect()) as [
        DOMRect,
        DOMRect,
        DOMRect,
      ];
      // If even that is not enough, the choices stay in view.
      element.scrollTop += Math.max(first.top - panel.top - 4, last.bottom - panel.bottom);
    }
    // If the answer has pushed its question out of view, it repeats it, with the right choice.
    const prompt = element.querySelector('legend');
    if (wanted?.matches('.lesson-answer') !== true || prompt === null) return;
    if (!isUnderHead(prompt)) return;
    const right = h(
      'b',
      {},
      `\u2713\u00a0${element.querySelector('.choice.right > :last-child')?.textContent}`,
    );
    wanted.prepend(h('p', { class: 'lesson-asked', 'aria-hidden': 'true' }, prompt.textContent, ' ', right));
    wanted.scrollIntoView({ block: 'nearest' });
    if (isUnderHead(wanted)) wanted.scrollIntoView({ block: 'start' });
  }

  /** Returns the lesson's title and the buttons that lead to its parts. They stay in view when it scrolls. */
  private head({ step, isInExperiment = false }: LessonPosition): HTMLElement {
    const { lesson, actions } = this;
    const answered = actions.answered();
    const number = course.indexOf(lesson) + 1;
    return h(
      'div',
      { class: 'lesson-head' },
      h(
        'p',
        { class: 'lesson-where' },
        h('a', { href: '#lessons' }, t`Lessons`),
        number === 0 ? ` \u203a ${t`More about etcd`}` : t` \u203a ${number} of ${course.length}`,
        answered.includes(true) && step < lesson.steps.length ? this.startOver() : null,
      ),
      button(t`Notes`, t`Speaker notes, in a separate window`, () => this.openNotes(), 'plain lesson-notes'),
      h('h2', { id: 'lesson-title' }, translated(lesson.title)),
      modelNotice(lesson) === '' ? null : h('p', { class: 'lesson-model' }, modelNotice(lesson)),
      progress(lesson, isInExperiment ? -1 : step, answered, actions.goTo),
      lesson.experiment &&
        h(
          'button',
          {
            type: 'button',
            class: 'lesson-experiment',
            title: translated(lesson.experiment.title),
            'aria-current': isInExperiment ? 'step' : undefined,
            onclick: actions.experiment,
          },
          t`Experiment`,
        ),
    );
  }

  private startOver(): HTMLElement {
    const onclick = this.actions.startOver;
    return h('button', { type: 'button', class: 'lesson-clear', onclick }, t`Clear my answers`);
  }

  private experiment({ title, text, tasks }: Experiment, { step }: LessonPosition): Child[] {
    const onclick = (): void => this.actions.goTo(step);
    return [
      h('h3', {}, translated(title)),
      h('p', {}, ...withDefinitions(translated(text))),
      h(
        'ul',
        { class: 'lesson-tasks' },
        ...tasks.map((task) => h('li', {}, ...withDefinitions(translated(task)))),
      ),
      h('p', { class: 'quiet' }, t`Each change runs the simulation again, in your browser.`),
      h(
        'div',
        { class: 'lesson-nav' },
        h('button', { type: 'button', class: 'plain', onclick }, t`\u2190 Back to the lesson`),
      ),
    ];
  }

  private openNotes(): void {
    speakerNotes.open();
    this.writeNotes();
    this.element.focus({ preventScroll: true });
  }

  private step(step: LessonStep, scene: Scene, place: LessonPosition): Child[] {
    const { question } = step;
    const revealed = place.chosen !== null && place.isPlaying !== true;
    const run = this.lesson.runs.length > 1 ? this.lesson.runs[step.run ?? 0] : undefined;
    const choices = choiceOrder(step).map((at, letter) =>
      this.choice(renderText(question.choices[at] ?? '', scene), at, letter, question.right, place),
    );
    return [
      run === undefined ? null : h('p', { class: 'lesson-run' }, t`The run ${runName(run)}`),
      h('h3', {}, translated(step.title)),
      newTerms(step.terms ?? []),
      place.arrived
        ? h('p', {}, ...withDefinitions(renderText(step.text, scene)))
        : h('p', { class: 'lesson-waits', role: 'status' }, t`Waiting for ${translated(step.waits)} \u2026`),
      h(
        'fieldset',
        { class: 'lesson-question', disabled: !place.arrived },
        h('legend', {}, renderText(question.prompt, scene)),
        ...choices,
      ),
      revealed ? renderAnswer(step, scene, place.chosen) : null,
      place.isPlaying === true
        ? h('p', { class: 'lesson-waits', role: 'status' }, t`Watch what happens \u2026`)
        : null,
      this.navigation(place),
    ];
  }

  private choice(
    message: string,
    at: number,
    letter: number,
    right: number,
    { chosen, isPlaying }: LessonPosition,
  ): HTMLElement {
    const state =
      chosen === null || isPlaying === true ? '' : at === right ? 'right' : at === chosen ? 'wrong' : 'other';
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
      h('span', {}, message),
    );
  }

  private navigation({ step, chosen, arrived, isPlaying = false }: LessonPosition): HTMLElement {
    const { goTo, choose, skip } = this.actions;
    const isAnswered = chosen !== null && !isPlaying;
    const last = step === this.lesson.steps.length - 1;
    return h(
      'div',
      { class: 'lesson-nav' },
      h(
        'button',
        { type: 'button', class: 'plain', disabled: step === 0, onclick: () => goTo(step - 1) },
        t`\u2190 Back`,
      ),
      isAnswered
        ? null
        : h(
            'button',
            {
              type: 'button',
              class: 'lesson-show',
              disabled: !arrived,
              onclick: () => (isPlaying ? skip() : choose(noChoice)),
            },
            isPlaying ? t`Skip` : t`Show me`,
          ),
      h(
        'button',
        {
          type: 'button',
          class: isAnswered ? 'primary lesson-next' : 'plain lesson-next',
          disabled: !isAnswered,
          onclick: () => goTo(step + 1),
        },
        last ? t`To the summary` : t`Next \u2192`,
      ),
    );
  }

  /**
   * Returns the links and hints for exploring the run after the lesson ends. Beginner lessons do not show
   * them.
   */
  private nextSteps(): Child[] {
    const { lesson } = this;
    return [
      h('p', {}, t`Continue live to crash a member, cut a link or put a key, and see what happens.`),
      ...lesson.runs.map((run, at) =>
        h(
          'a',
          { class: 'lesson-live primary', href: runAddress(run, this.ends[at] ?? 0) },
          lesson.runs.length > 1 ? t`Continue live: the cluster ${runName(run)}` : t`Continue live`,
        ),
      ),
      h('p', { class: 'quiet' }, t`The same on the command line:`),
      h('pre', {}, lesson.runs.map(runCommand).join('\n')),
    ];
  }

  private ending(): Child[] {
    const { lesson } = this;
    const next = course.includes(lesson) ? course[course.indexOf(lesson) + 1] : undefined;
    return [
      h('h3', {}, t`What to remember`),
      h('p', { class: 'lesson-home' }, ...withDefinitions(translated(lesson.end))),
      lesson.experiment &&
        h(
          'button',
          { type: 'button', class: 'lesson-experiment', onclick: this.actions.experiment },
          translated(lesson.experiment.title),
        ),
      ...(lesson.plain === undefined ? this.nextSteps() : []),
      this.actions.answered().includes(true) ? this.startOver() : null,
      h(
        'div',
        { class: 'lesson-nav' },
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

function progress(
  lesson: Lesson,
  now: number,
  answered: readonly boolean[],
  goTo: (step: number) => void,
): HTMLElement {
  const items = lesson.steps.map(({ title }, at) =>
    h(
      'li',
      {},
      h(
        'button',
        {
          type: 'button',
          class: at === now ? 'now' : answered[at] === true ? 'answered' : '',
          'aria-current': at === now ? 'step' : undefined,
          // Omit the titles of other open steps, which could give away the current step's answer.
          'aria-label':
            at !== now && answered[at] !== true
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

/** Renders *starred* terms as definitions, and prevents line breaks in "x = 1". */
function withDefinitions(text: string): Child[] {
  return text
    .replaceAll(' = ', '\u00a0=\u00a0')
    .split(/\*(\p{L}[\p{L}\d +-]*)\*/u)
    .map((piece, at) => (at % 2 === 0 ? piece : h('dfn', {}, piece)));
}

/** Renders the definitions of the terms that a step is the first to use. */
function newTerms(definitions: readonly string[]): Child {
  if (definitions.length === 0) return null;
  const items = definitions.map((text) => h('li', {}, ...withDefinitions(translated(text))));
  return h('ul', { class: 'lesson-terms', 'aria-label': t`New terms` }, ...items);
}

function renderAnswer(step: LessonStep, scene: Scene, chosen: number | null): HTMLElement {
  const [right, skipped] = [chosen === step.question.right, chosen === noChoice];
  const head = skipped ? t`This is what happened` : right ? t`Right` : t`Not quite`;
  return h(
    'div',
    { class: `lesson-answer ${right || skipped ? 'right' : 'wrong'}`, role: 'status', tabindex: -1 },
    h('strong', {}, head),
    h('p', {}, ...withDefinitions(renderText(step.answer, scene))),
    checked(step, scene),
  );
}

/**
 * Renders the claim that a step asserts about its run, and whether the claim holds. A claim that holds is
 * collapsed, because it only repeats the answer.
 */
function checked({ assert }: LessonStep, scene: Scene): HTMLElement {
  const [holds, claimText] = [assert.holds(scene), renderText(assert.claim, scene)];
  const mark = h('span', { 'aria-hidden': 'true' }, holds ? '\u2713 ' : '\u2717 ');
  return holds
    ? h('details', { class: 'lesson-check' }, h('summary', {}, mark, t`Checked in this run`), claimText)
    : h('p', { class: 'lesson-check' }, mark, t`Does not hold in this run: `, claimText);
}

/** Returns the speaker notes: the step's text, the correct choice, the explanation and the next step. */
function notesOf(
  { title, steps, end, experiment }: Lesson,
  { step: at, chosen, isPlaying, isInExperiment }: LessonPosition,
  scene: Scene | undefined,
): Child[] {
  const step = steps[at];
  const paragraph = (text: string): HTMLElement => h('p', {}, ...withDefinitions(text));
  if (isInExperiment === true && experiment !== undefined)
    return [h('h1', {}, translated(experiment.title)), ...experiment.tasks.map(translated).map(paragraph)];
  if (step === undefined || scene === undefined)
    return [h('h1', {}, translated(title)), paragraph(translated(end))];
  const { prompt, choices, right } = step.question;
  const letter = String.fromCharCode(65 + choiceOrder(step).indexOf(right));
  return [
    h('h1', {}, t`${at + 1} of ${steps.length}: ${translated(step.title)}`),
    paragraph(renderText(step.text, scene)),
    h('h2', {}, renderText(prompt, scene)),
    h(
      'p',
      {},
      h('mark', {}, `${letter}: ${renderText(choices[right] ?? '', scene)}`),
      chosen === null || isPlaying === true ? t` (not shown yet)` : '',
    ),
    paragraph(renderText(step.answer, scene)),
    h('p', {}, t`Next: ${translated(steps[at + 1]?.title ?? translatable('what to remember'))}`),
  ];
}

/**
 * A popup window for speaker notes. It stays open across lessons, and forwards its key presses to the lesson
 * panel.
 */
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

/**
 * An overlay that hides everything on the timeline after a given time, so that the learner cannot see the
 * answer. It moves smoothly unless the user prefers reduced motion.
 */
class Curtain {
  private readonly covers: readonly HTMLElement[];
  private readonly session: Session;
  private atNs = Infinity;
  private frame = 0;

  constructor(session: Session, stages: readonly Element[]) {
    this.session = session;
    this.covers = stages.map((stage) => {
      const cover = h('div', { class: 'curtain', 'aria-hidden': 'true' });
      stage.append(cover);
      return cover;
    });
    session.onChange((change) => {
      if (change === 'window' || change === 'size') this.place();
    });
  }

  /**
   * Moves the curtain's edge from `fromNs` to `atNs`, and resolves when it arrives. If another move
   * interrupts this one, the promise never settles.
   */
  moveTo(atNs: number, fromNs = this.atNs): Promise<boolean> {
    cancelAnimationFrame(this.frame);
    const prefersReducedMotion = matchMedia('(prefers-reduced-motion: reduce)').matches;
    if (prefersReducedMotion || !Number.isFinite(fromNs) || fromNs >= atNs) {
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

  /** Uncovers the whole run. */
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
    for (const cover of this.covers) {
      cover.hidden = !(share < 1);
      cover.style.left = `${Math.max(0, share) * 100}%`;
    }
  }
}
