/**
 * The stage: an animation of the cluster that is shown instead of the timeline. Playback slows down for
 * important events:
 *
 *     heartbeats ......  a crash   silence ......  vote round trip       heartbeats ......
 *     half real time     pauses    half real time  one second each way   half real time
 *
 * A live run is simulated only up to the moment shown, so that an action there replays nothing. In a lesson,
 * playback stops at each question, and two runs may be shown side by side. The URL can set the initial time
 * (`t`, in ns). With `embed`, a lesson, a challenge or a live run shows only the stage.
 */
import { Kind } from '../../sim/trace/kinds.ts';
import { formatVirtualTime } from '../../sim/base/format_values.ts';
import type { Evidence, GoalView } from '../challenges/goals.ts';
import { button, h, svg } from '../drawing/dom.ts';
import { Ring, type RingView } from '../drawing/ring.ts';
import type { BeginnerLevel, Highlight, StageFocus } from '../drawing/ring_frame.ts';
import type { Session } from '../drawing/session.ts';
import { palettes, type Theme } from '../drawing/theme.ts';
import { isUserChoosing, type StagePosition } from '../drawing/stage_position.ts';
import type { RunModel } from '../model/run_model.ts';
import { linkParams } from '../model/run_source.ts';
import { replayViews } from '../model/simulate_views.ts';
import { reasonOf, t } from '../model/text.ts';
import { lowerBound } from '../model/trace.ts';
import type { ViewHistory } from '../model/view_history.ts';
import type { LiveStop } from '../model/worker_protocol.ts';
import { newsAt, type StepNews } from './stage_news.ts';
import { attachStagePointer, laneTargetOf, type StageTarget } from './stage_pointer.ts';
import { followFocus, isKeyTaken, skipAhead, type StageKey, stageKeyOf } from './stage_keys.ts';
import { advancePlayback, isCalmAt } from './stage_pace.ts';
import { type StageMove, targetOfMove } from './stage_steps.ts';
import '../style/lesson.css';

/** A live run that is no longer than this has only had its head start (live/live_start.ts). */
const beginningNs = 2_000_000_000;

const prefersStill = (): boolean => matchMedia('(prefers-reduced-motion: reduce)').matches;

/** A lesson's current step, as the stage sees it. */
export interface StageStep extends StepNews {
  /** Whether the learner has yet to answer its question. */
  readonly isOpen: boolean;
  readonly stopsBefore: boolean;
  readonly focus: StageFocus | undefined;
  readonly highlight: Highlight;
  /** The time at which the other of two runs waits, so that it gives away no later answer. */
  readonly asideEndNs: number;
}

/**
 * Returns the virtual time at which a lesson's playback pauses for an event. It pauses 1 ns early if the step
 * sets `stopsBefore`. It also does so for a message delivery, whose effects have the same timestamp and often
 * give away the answer.
 */
export function restNs({ trace }: RunModel, event: number, step: StageStep | undefined): number {
  return (
    (trace.timesNs[event] as number) -
    Number(trace.kinds[event] === Kind.deliver || (step?.isOpen === true && step.stopsBefore))
  );
}

/** A challenge, as the stage sees it. */
export interface StageChallenge {
  readonly goal: GoalView;
  /** If the run solves it: the violation, and the time from which the stage plays up to it. */
  readonly solution?: { readonly startNs: number; readonly evidence: Evidence };
}

/** A lesson's or a challenge's configuration of the stage. */
export interface StageSetup {
  readonly plain: BeginnerLevel | null;
  /** A second run to show next to the first, and the names of both. */
  readonly pair: { readonly second: Session; readonly names: readonly string[] } | null;
  /** Returns the current step, or undefined once the lesson shows the whole run. */
  readonly step: () => StageStep | undefined;
  readonly challenge?: StageChallenge;
}

/**
 * The longest wall time for which the animation of one lesson step may play. Longer steps are sped up, except
 * in beginner lessons.
 */
const stepMsMax = 7000;

/** Returns the wall time, in ms, to play from `fromNs` to `toNs`. The result is capped at five minutes. */
function playbackMs(model: RunModel, fromNs: number, toNs: number): number {
  let ms = 0;
  for (let atNs = fromNs; atNs < toNs && ms < 300_000; ms += 100) atNs = advancePlayback(model, atNs, 100);
  return ms;
}

/** A live run, as the stage controls it. live/live_commands.ts carries its moves out in turn. */
export interface LiveOnStage {
  readonly canAdvance: boolean;
  /** Whether a command is under way, so that playback must wait. */
  readonly isBusy: boolean;
  /** Stops the run from advancing by itself, and simulates it up to the moment shown. */
  rest(): void;
  move(move: StageMove): void;
  /** Moves on to `toNs`, but not beyond the first `stop` that is yet to be simulated. */
  playTo(toNs: number, stop: LiveStop): void;
}

interface StageHost {
  /** The timeline's element, which the animation replaces while it is shown. */
  readonly lanes: HTMLElement;
  /** The moment shown. The stage opens paused there if it is set, and follows when the controls move it. */
  readonly position: StagePosition;
  readonly live: LiveOnStage | null;
  readonly actOn: (pointed: StageTarget) => void;
  /** Aborts when the run's page is closed. */
  readonly closed: AbortSignal;
  /** Returns a URL that reproduces this run, or null. */
  readonly address: () => Promise<URL | null>;
}

/** Enters presentation mode: full screen, large text and no tools. The mode persists across lessons. */
export function present(): void {
  const root = document.documentElement;
  const leave = (): void => {
    root.classList.remove('presenting');
    place.remove();
    removeEventListener('keydown', onKey, true);
    if (document.fullscreenElement !== null) void document.exitFullscreen();
  };
  const onKey = (event: KeyboardEvent): void => {
    if (event.key !== 'Escape' || isUserChoosing()) return;
    event.stopPropagation();
    leave();
  };
  const leaver = button('\u00d7', t`Stop presenting (Esc)`, leave, 'plain leave-presenting');
  const place = h('nav', { 'aria-label': t`Presenting` }, leaver);
  root.classList.add('presenting');
  document.body.append(place);
  addEventListener('keydown', onKey, true);
  // If full screen is refused, present in the window.
  if (document.fullscreenEnabled) root.requestFullscreen().catch(() => undefined);
  (
    document.querySelector<HTMLElement>('.lesson') ?? document.querySelector<HTMLElement>('.ring-view')
  )?.focus();
}

export class Stage {
  private readonly session: Session;
  private readonly theme: Theme;
  private readonly host: StageHost;
  private readonly element: HTMLElement;
  private readonly picture = svg('svg', {
    role: 'group',
    'aria-label': t`The machines and their messages`,
  }) as SVGSVGElement;
  private readonly news = h('p', { class: 'ring-news', role: 'status' });
  private readonly clock = h('b', {});
  private readonly slider = h('input', {
    type: 'range',
    min: 0,
    step: 1,
    'aria-label': t`Time, in milliseconds`,
  });
  private readonly speed = h(
    'select',
    { 'aria-label': t`Speed` },
    ...[0.25, 1, 4].map((value) => h('option', { value, selected: value === 1 }, `${value} \u00d7`)),
  );
  private readonly go = h('button', {
    type: 'button',
    class: 'plain ring-go',
    onclick: () => this.togglePlayback(),
  });
  private plain: BeginnerLevel | null = null;
  private pair: StageSetup['pair'] = null;
  private lessonStep: StageSetup['step'] = () => undefined;
  private challenge: StageChallenge | undefined;
  /** The views of a run that came without any, once a replay has recorded them. */
  private replayed: { readonly of: RunModel; views: ViewHistory | null } | null = null;
  /** Called once, when playback reaches its end or the stage is closed. */
  private onArrival: (() => void) | null = null;
  private readonly pictures = h('div', { class: 'ring-pictures' }, h('figure', {}, this.picture));
  private readonly otherPicture = svg('svg', { 'aria-hidden': 'true' }) as SVGSVGElement;
  private hurry = 1;
  /**
   * The parameters of the page's URL. The start time `t` is used only when the animation first opens, and is
   * then deleted.
   */
  private readonly params = linkParams(new URL(location.href));
  private atNs = 0;
  private isPlaying = false;
  /** Whether the pointer is down on a link or a message, so that playback must wait. */
  private isPressed = false;
  private frame = 0;

  constructor(session: Session, theme: Theme, host: StageHost) {
    this.session = session;
    this.theme = theme;
    this.host = host;
    const [back, forth] = [
      button('\u2039', t`Previous event`, () => this.move({ kind: 'step', to: 'event', direction: -1 })),
      button('\u203a', t`Next event`, () => this.step()),
    ];
    const bar = h(
      'div',
      { class: 'ring-bar' },
      back,
      this.go,
      forth,
      button(
        '\u00bb',
        t`Next message (Shift \u2192)`,
        () => this.move({ kind: 'step', to: 'message', direction: 1 }),
        'plain ring-message',
      ),
      button(t`+1 s`, t`+1 s: skip ahead (End)`, () => this.move(skipAhead), 'plain ring-skip'),
      this.slider,
      this.clock,
      this.speed,
      button(t`Share`, t`Share this moment: link, QR code, picture, clip`, () => void this.share()),
      button(t`Present`, t`Present: large type, full screen`, present, 'plain ring-present'),
      button(t`Lanes`, t`Back to the lanes (S)`, () => this.toggle(), 'plain ring-tool'),
    );
    this.element = h(
      'section',
      { class: 'ring-view', tabindex: -1, 'aria-label': t`The stage` },
      this.news,
      this.pictures,
      bar,
    );
    this.slider.addEventListener('input', () =>
      this.move({ kind: 'seek', toNs: Math.min(this.endNs, this.slider.valueAsNumber * 1e6) }),
    );
    attachStagePointer(this.picture, {
      hold: (isPressed) => (this.isPressed = isPressed),
      pick: (target) => this.actOn(target),
    });
    host.position.onMove(() => {
      const { atNs } = host.position;
      if (atNs === null || atNs === this.atNs) return;
      this.atNs = atNs;
      if (!this.isPlaying) this.draw();
    });
    this.element.addEventListener('keydown', (event) => this.onKey(event));
    // This runs before the timeline's shortcuts, which listen on the window.
    document.addEventListener('keydown', (event) => this.onPageKey(event), { signal: host.closed });
    followFocus(host.closed);
    session.onChange((change) => {
      if (!this.element.isConnected) return;
      if (change === 'selection' && (session.selected >= 0 || this.isInLesson)) this.follow();
      if (change === 'model' && !this.isPlaying) this.draw();
      if (change === 'table' && !this.isInLesson && !this.params.has('embed')) this.leaveForTable();
    });
    theme.onChange(() => this.draw());
    // A phone shows only one picture of a pair, which may be the second.
    const resizes = new ResizeObserver(() => this.draw());
    for (const picture of [this.picture, this.otherPicture]) resizes.observe(picture);
  }

  set({ plain, pair, step, challenge }: StageSetup, isWanted: boolean): void {
    this.challenge = challenge;
    this.lessonStep = step;
    this.plain = plain;
    this.pair = pair;
    if (pair !== null) {
      const figure = (picture: Element, at: number) =>
        h('figure', {}, h('figcaption', {}, pair.names[at]), picture);
      this.pictures.replaceChildren(...[this.picture, this.otherPicture].map(figure));
      pair.second.onChange((change) => change === 'selection' && this.element.isConnected && this.follow());
    }
    if (this.element.isConnected) this.draw();
    else if (isWanted) this.toggle();
    if (challenge?.solution !== undefined) this.playSolution();
  }

  /** Plays a solved challenge from its first fault, and rests on the violation. */
  private playSolution(): void {
    if (prefersStill()) return this.skipToEnd();
    this.atNs = this.startNs;
    this.hurry = Math.max(1, playbackMs(this.model, this.atNs, this.endNs) / stepMsMax);
    this.play(true);
  }

  /**
   * The session of the run in focus. When a lesson shows two runs side by side, that is the run that its
   * current step is about.
   */
  private get looking(): Session {
    return this.pair !== null && this.pair.second.selected >= 0 ? this.pair.second : this.session;
  }

  toggle(): void {
    const { element, host, session } = this;
    host.lanes.closest('.run')?.classList.toggle('on-stage', !element.isConnected);
    if (element.isConnected) {
      element.remove();
      host.live?.rest();
      host.position.moveTo(null);
      this.arrive();
      if (document.activeElement === document.body) host.lanes.querySelector<HTMLElement>('.stage')?.focus();
      if (!this.isInLesson)
        session.reveal(Math.max(0, lowerBound(session.model.trace.timesNs, this.atNs) - 1));
      return;
    }
    const linkedNs = host.position.atNs ?? Number(this.params.get('t') ?? Number.NaN);
    host.lanes.after(element);
    host.live?.rest();
    this.replay();
    this.atNs =
      host.live === null || this.showsFirstElection ? session.window.startNs : session.model.durationNs;
    // An embedded viewer must not steal the focus from its host page.
    if (this.params.has('embed')) element.closest('.run')?.classList.add('embedded');
    else if (host.lanes.closest('.in-lesson') === null) element.focus();
    this.params.delete('t');
    const { model, selected } = this.looking;
    if (linkedNs >= 0) this.restAt(linkedNs);
    else if (selected >= 0 && element.closest('.lesson-over') !== null)
      this.restAt(model.trace.timesNs[selected] as number);
    else this.follow();
  }

  /** Whether a live run of a user's consensus protocol has just begun, so that it plays from its start. */
  private get showsFirstElection(): boolean {
    const { machines, durationNs } = this.session.model;
    return machines.some(({ hasTerms }) => hasTerms) && durationNs <= beginningNs && !prefersStill();
  }

  /** Records the machines' views of a run that was opened without them, if the viewer can replay it. */
  private replay(): void {
    const { model } = this.session;
    if (model.views !== undefined || this.replayed?.of === model) return;
    const replayed: Stage['replayed'] = { of: model, views: null };
    this.replayed = replayed;
    this.element.setAttribute('aria-busy', 'true');
    void replayViews(model).then((views) => {
      replayed.views = views;
      this.element.removeAttribute('aria-busy');
      this.draw();
    });
  }

  /** The run that is drawn, with its views. */
  private get model(): RunModel {
    const [{ model }, { replayed }] = [this.session, this];
    return replayed?.of === model && replayed.views !== null ? { ...model, views: replayed.views } : model;
  }

  /** Plays up to a lesson's selected event, and resolves when playback is there or the stage is closed. */
  playToEnd(): Promise<void> {
    this.arrive();
    if (!this.element.isConnected) return Promise.resolve();
    return new Promise((resolve) => {
      this.onArrival = resolve;
      if (this.atNs === this.endNs) this.restAt(this.atNs);
      else this.follow();
    });
  }

  togglePlayback(): void {
    this.play(!this.isPlaying);
  }

  /** Rests at the next event. */
  step(): void {
    this.move({ kind: 'step', to: 'event', direction: 1 });
  }

  /** Jumps to the end of what may be shown. */
  skipToEnd(): void {
    this.restAt(this.endNs);
  }

  private arrive(): void {
    this.onArrival?.();
    this.onArrival = null;
  }

  /** Closes the animation and shows the event table, which is available only in the timeline view. */
  private leaveForTable(): void {
    this.toggle();
    this.session.showTable(true);
  }

  /** Opens the share dialog for the moment shown. */
  async share(): Promise<void> {
    this.play(false);
    const { model, plain, endNs } = this;
    const [atNs, speed] = [Math.ceil(this.atNs), Number(this.speed.value)];
    try {
      const [{ openSharing }, { stageFiles }, address] = await Promise.all([
        import('./share.ts'),
        import('./stage_share.ts'),
        this.host.address(),
      ]);
      const animation = {
        model,
        viewAt: (ns: number) => this.viewAt(ns),
        atNs,
        endNs,
        newsAt: (ns: number) => this.headlineAt(ns),
        after: (ns: number, elapsedMs: number) => advancePlayback(model, ns, elapsedMs * speed, plain),
      };
      const link = address === null ? null : this.linkTo(address, atNs);
      const extras = (status: HTMLElement): HTMLElement[] => stageFiles(animation, status);
      openSharing({ model, isLive: this.session.live, view: 'stage', atNs, link, extras }, this.element);
    } catch (error) {
      this.news.textContent = t`It cannot be shared: ${reasonOf(error)}`;
    }
  }

  private linkTo(address: URL, atNs: number): string {
    const params = new URLSearchParams(address.hash.slice(1));
    for (const name of ['stage', 't', 'shown', 'sel', 'cone']) params.delete(name);
    params.set('t', String(atNs));
    const isAnswered = document.querySelector('.lesson-answer') !== null;
    return new URL(`#${params.toString()}${isAnswered ? '&shown' : ''}&stage`, address).href;
  }

  private get isInLesson(): boolean {
    return this.plain !== null || this.host.lanes.closest('.in-lesson:not(.lesson-over)') !== null;
  }

  /** A lesson's current step, `over` after its last one, or undefined if the run is not a lesson's. */
  private get lessonPlace(): StageStep | 'over' | undefined {
    return this.lessonStep() ?? (this.host.lanes.closest('.in-lesson') === null ? undefined : 'over');
  }

  private get startNs(): number {
    return this.challenge?.solution?.startNs ?? this.session.window.startNs;
  }

  private get endNs(): number {
    const [{ model, selected }, { window }] = [this.looking, this.session];
    if (this.host.live !== null) return Math.max(model.durationNs, this.atNs);
    if (!this.isInLesson) return this.challenge?.solution?.evidence.toNs ?? model.durationNs;
    return selected < 0 ? window.startNs : restNs(model, selected, this.lessonStep());
  }

  /**
   * Moves playback to the selected event. In a lesson, it plays up to the event instead of jumping, unless
   * the user prefers reduced motion.
   */
  private follow(): void {
    const [{ model, selected }, { window }] = [this.looking, this.session];
    if (prefersStill() || (selected >= 0 && !this.isInLesson))
      return this.restAt(model.trace.timesNs[selected] ?? this.atNs);
    if (this.atNs < window.startNs || this.atNs > this.endNs) this.atNs = window.startNs;
    if (this.isInLesson && this.plain === null)
      this.hurry = Math.max(1, playbackMs(model, this.atNs, this.endNs) / stepMsMax);
    else this.hurry = 1;
    this.play(true);
  }

  private restAt(atNs: number): void {
    this.atNs = Math.min(atNs, this.endNs);
    this.play(false);
  }

  private move(move: StageMove): void {
    const { live } = this.host;
    if (live === null) return this.restAt(targetOfMove(this.looking.model, this.atNs, move) ?? this.atNs);
    this.play(false);
    live.move(move);
  }

  private play(isPlaying: boolean): void {
    this.isPlaying = isPlaying;
    this.go.textContent = isPlaying ? t`Pause` : t`Play`;
    cancelAnimationFrame(this.frame);
    if (isPlaying && this.host.live === null && this.atNs >= this.endNs) this.atNs = this.startNs;
    this.onFrame(performance.now());
    if (!isPlaying) this.host.live?.rest();
    if (!isPlaying && this.atNs >= this.endNs) this.arrive();
  }

  private onFrame(lastMs: number): void {
    this.draw();
    if (!this.isPlaying || !this.element.isConnected) return;
    this.frame = requestAnimationFrame((nowMs) => {
      const { live, position } = this.host;
      if (this.isPressed || position.isHeld || isUserChoosing()) return this.onFrame(nowMs);
      // The time that a live run takes to simulate counts towards the next frame.
      if (live?.isBusy === true) return this.onFrame(lastMs);
      const elapsedMs = Math.max(0, Math.min(100, nowMs - lastMs)) * Number(this.speed.value) * this.hurry;
      const { model } = this.looking;
      const toNs = advancePlayback(model, this.atNs, elapsedMs, this.plain);
      if (live?.canAdvance === true) live.playTo(toNs, isCalmAt(model, this.atNs) ? 'traffic' : 'election');
      else {
        this.atNs = Math.min(this.endNs, toNs);
        if (this.atNs >= this.endNs) return this.play(false);
      }
      this.onFrame(nowMs);
    });
  }

  /** Returns the violation that solves a challenge, once playback has reached it. */
  private evidenceAt(atNs: number): Evidence | undefined {
    const evidence = this.challenge?.solution?.evidence;
    return evidence !== undefined && atNs >= evidence.toNs ? evidence : undefined;
  }

  /** Returns how to draw a run. Of a lesson's two runs, the one that its step is not about is dimmed. */
  private viewAt(atNs: number, session = this.session): RingView {
    const isPresented = document.documentElement.classList.contains('presenting');
    const isFixed = this.params.has('lesson');
    const common = { palette: palettes[this.theme.name], plain: this.plain, isPresented, isFixed };
    if (this.challenge === undefined) {
      const { focus, clients, highlight, asideEndNs } = this.lessonStep() ?? {};
      if (highlight === undefined || session === this.looking)
        return { ...common, focus, clients, highlight };
      // While this run waits for its question, an earlier response would look like the answer.
      const hidesClients = focus?.hidesClients === true || asideEndNs !== Infinity;
      return {
        ...common,
        focus: focus && { ...focus, hidesClients },
        clients,
        highlight: { marked: [], lit: [] },
      };
    }
    const [{ goal }, evidence, { model }] = [this.challenge, this.evidenceAt(atNs), this];
    return {
      ...common,
      focus: goal.focus,
      goal: { shaded: evidence, ...goal.pictureAt(model, atNs, evidence) },
      highlight: evidence && { marked: evidence.lanes, lit: model.info.lanes.map(({ id }) => id) },
    };
  }

  private headlineAt(atNs: number): string {
    const { model } = this.looking;
    if (this.challenge === undefined) return newsAt(model, atNs, this.plain, this.lessonPlace);
    // The goal's chart stands for the checkers' messages.
    const flags = model.flags.filter(({ kind }) => kind === 'fault' || kind === 'repair');
    return this.evidenceAt(atNs)?.headline ?? newsAt({ ...model, flags }, atNs, null);
  }

  private draw(): void {
    const { picture, atNs, pair, looking, pictures } = this;
    if (!picture.isConnected) return;
    this.host.position.moveTo(atNs);
    const side = looking === this.session ? 'first' : 'second';
    if (pair !== null && pictures.dataset['looking'] !== side) pictures.dataset['looking'] = side;
    const timeOf = (session: Session): number =>
      session === looking ? atNs : Math.min(atNs, this.lessonStep()?.asideEndNs ?? Infinity);
    new Ring(picture, this.model, timeOf(this.session), this.viewAt(atNs)).draw();
    if (pair !== null)
      new Ring(
        this.otherPicture,
        pair.second.model,
        timeOf(pair.second),
        this.viewAt(atNs, pair.second),
      ).draw();
    const news = this.headlineAt(atNs);
    if (this.news.textContent !== news) this.news.textContent = news;
    this.clock.textContent = formatVirtualTime(Math.round(atNs / 1e6) * 1e6);
    Object.assign(this.slider, { max: Math.ceil(this.endNs / 1e6), value: Math.round(atNs / 1e6) });
  }

  /** Opens the menu of a target, or delays the link that the user has dragged. */
  private actOn(target: StageTarget): void {
    // Beginners' lessons have not introduced the messages' names and fields.
    if (target.kind !== 'message' || this.plain === null) this.host.actOn(target);
  }

  /** Handles a key on the picture itself. In a lesson, the keys of the rest of the page are the lesson's. */
  private onKey(event: KeyboardEvent): void {
    const { key, target } = event;
    if (target !== this.element && !(target instanceof SVGElement)) return;
    const lane = laneTargetOf(target);
    if (lane !== null && (key === 'Enter' || (key === ' ' && isKeyTaken(event)))) {
      this.actOn(lane);
      event.preventDefault();
      event.stopPropagation();
    } else if (key === 'Enter') this.press(event, 'playback');
    else if ([' ', 'ArrowLeft', 'ArrowRight'].includes(key)) this.press(event, stageKeyOf(event));
  }

  private onPageKey(event: KeyboardEvent): void {
    const { element } = this;
    if (!element.isConnected || element.closest('.in-lesson') !== null || isKeyTaken(event)) return;
    const meaning = stageKeyOf(event);
    // Firefox presses a focused button when Space is released.
    if (meaning === 'playback') element.focus({ preventScroll: true });
    this.press(event, meaning);
  }

  private press(event: KeyboardEvent, meaning: StageKey | null): void {
    if (meaning === null) return;
    event.preventDefault();
    event.stopPropagation();
    if (meaning === 'playback') this.togglePlayback();
    else this.move(meaning);
  }
}
