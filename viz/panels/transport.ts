/**
 * Playback of a finished run. `TransportBar` measures wall time and passes it to `Playhead`, which moves the
 * view and the selection.
 */
import { Kind } from '../../sim/trace/kinds.ts';
import { formatVirtualTime } from '../../sim/base/format_values.ts';
import { h, svg } from '../drawing/dom.ts';
import type { Session } from '../drawing/session.ts';
import type { RareSort } from '../model/rare.ts';
import type { RunModel } from '../model/run_model.ts';
import { translatable, t, tickText, translated, translatedMessage } from '../model/text.ts';
import { lowerBound } from '../model/trace.ts';

/** How long, in ms, the time window must stay unchanged before the playback bar is updated. */
const restMs = 80;

/**
 * If the user prefers reduced motion, playback advances in jumps at this interval instead of in every
 * animation frame.
 */
const calmStepMs = 500;
/**
 * The maximum elapsed wall time that one playback tick converts to virtual time. This keeps playback from
 * jumping ahead, for example after the computer sleeps.
 */
const frameMsMax = 200;

interface TransportActions {
  /** Selects the next or previous event. */
  readonly step: (direction: 1 | -1) => void;
  readonly announce: (label: string) => void;
}

const shapes = {
  play: 'M4 2 L14 8 L4 14 Z',
  pause: 'M3 2 H7 V14 H3 Z M9 2 H13 V14 H9 Z',
  back: 'M13 2 L5 8 L13 14 Z M2 2 H4 V14 H2 Z',
  forth: 'M3 2 L11 8 L3 14 Z M12 2 H14 V14 H12 Z',
};

/** Playback controls. Playback stops at the next violation or at the end of the run. */
export class TransportBar {
  readonly element: HTMLElement;
  private readonly session: Session;
  private readonly actions: TransportActions;
  private readonly playhead: Playhead;
  private readonly shape = svg('path', { d: shapes.play });
  private readonly go: HTMLButtonElement;
  private readonly now = h('b', { class: 'transport-now' });
  private playing = false;
  /**
   * True while playback itself is changing the selection. Such a change must not stop playback, as a
   * selection by the user does.
   */
  private moving = false;
  private lastFrameMs = 0;

  constructor(session: Session, actions: TransportActions) {
    this.session = session;
    this.actions = actions;
    this.playhead = new Playhead(session);
    this.go = button(this.shape, '', () => this.toggle());
    this.go.classList.add('transport-go');
    this.element = h(
      'div',
      { class: 'transport', role: 'group', 'aria-label': t`Play the run` },
      button(svg('path', { d: shapes.back }), t`Previous event (,)`, () => this.step(-1)),
      this.go,
      button(svg('path', { d: shapes.forth }), t`Next event (.)`, () => this.step(1)),
      this.now,
      this.speedChoice(),
    );
    let resting: ReturnType<typeof setTimeout> | undefined;
    session.onChange((change) => {
      // Stop playback when the user selects something.
      if (change === 'selection' && this.playing && !this.moving) this.stop();
      else if (change === 'playhead' || change === 'selection') this.render();
      else if (change === 'window') {
        // Debounce, because updating the numbers in every frame of a zoom would force relayouts.
        clearTimeout(resting);
        resting = setTimeout(() => this.render(), restMs);
      }
    });
    this.render();
  }

  toggle(): void {
    // A lesson hides the playback bar, because playing would reveal future events. Ignore the keyboard
    // shortcut while it is hidden.
    if (!this.element.checkVisibility()) return;
    if (this.playing) this.pause();
    else this.play();
  }

  private pause(): void {
    if (!this.playing) return;
    this.moving = true;
    this.playhead.rest();
    this.moving = false;
    this.stop();
  }

  close(): void {
    this.playing = false;
  }

  private play(): void {
    this.playing = true;
    this.playhead.begin();
    this.lastFrameMs = performance.now();
    this.render();
    this.next();
  }

  private stop(): void {
    this.playing = false;
    this.session.play(-1);
    this.render();
  }

  private step(direction: 1 | -1): void {
    this.pause();
    this.actions.step(direction);
  }

  private next(): void {
    if (isCalm()) setTimeout(() => this.onFrame(), calmStepMs);
    else requestAnimationFrame(() => this.onFrame());
  }

  private onFrame(): void {
    if (!this.playing) return;
    const nowMs = performance.now();
    const calm = isCalm();
    const elapsedMs = Math.min(calm ? 2 * calmStepMs : frameMsMax, nowMs - this.lastFrameMs);
    this.lastFrameMs = nowMs;
    this.moving = true;
    const came = this.playhead.advance(elapsedMs, !calm);
    this.moving = false;
    if (came === null) return this.next();
    this.stop();
    if (came === 'end') this.actions.announce(t`The end of the run`);
    else {
      this.session.selectViolation(came.violation);
      const broken = this.session.model.info.verdict.violations[came.violation];
      this.actions.announce(t`Stopped at a violation of ${broken?.id ?? ''}: ${translatedMessage(broken)}`);
    }
  }

  private speedChoice(): HTMLElement {
    const options = speeds.map(({ name, label }) => h('option', { value: name }, translated(label)));
    const choice = h('select', { 'aria-label': t`Speed` }, ...options);
    choice.value = this.playhead.speed.name;
    choice.addEventListener('change', () => {
      this.playhead.speed = speeds.find(({ name }) => name === choice.value) as Speed;
      this.render();
    });
    return choice;
  }

  private render(): void {
    const { playheadNs, selected, window, model } = this.session;
    const label = this.playing ? t`Pause (Space)` : t`Play (Space)`;
    if (this.go.title !== label) {
      this.go.title = label;
      this.go.setAttribute('aria-label', label);
      this.shape.setAttribute('d', this.playing ? shapes.pause : shapes.play);
    }
    const selectedNs = selected < 0 ? window.startNs : (model.trace.timesNs[selected] as number);
    const nowNs = playheadNs < 0 ? selectedNs : playheadNs;
    const windowNs = window.endNs - window.startNs;
    // During playback, show only as many digits as the zoom level can distinguish. More digits would flicker.
    this.now.textContent =
      playheadNs < 0 ? formatVirtualTime(Math.round(nowNs)) : tickText(nowNs, Math.min(1e8, windowNs / 100));
  }
}

function isCalm(): boolean {
  return matchMedia('(prefers-reduced-motion: reduce)').matches;
}

function button(shape: SVGElement, label: string, act: () => void): HTMLButtonElement {
  const picture = svg('svg', { viewBox: '0 0 16 16', width: 14, height: 14, 'aria-hidden': 'true' }, shape);
  const element = h('button', {
    type: 'button',
    class: 'plain',
    title: label,
    'aria-label': label,
    onclick: act,
  });
  element.append(picture);
  return element;
}

/** The minimum wall time that playback keeps an event selected. Rare events stay selected longer. */
const lookMsMin = 300;
const lookMsOfRare = 1500;
const notableSorts: readonly RareSort[] = ['violation', 'crash', 'leader', 'fault', 'campaign', 'snapshot'];
/** The view starts to scroll when the playhead passes this fraction of the time window. */
const edge = 0.85;

/**
 * The playback position. As it advances, it selects events and scrolls the view. It does not read a clock:
 * the caller passes in the elapsed wall time.
 */
export class Playhead {
  speed: Speed = speeds[1] as Speed;
  private readonly session: Session;
  private readonly stops: readonly Stop[];
  private lookedNs = 0;
  private lookMsLeft = 0;

  constructor(session: Session) {
    this.session = session;
    this.stops = stopsOf(session.model);
  }

  /**
   * Starts at the selected event if it is in view, or else at the window's start. At the end of the run,
   * rewinds first.
   */
  begin(): void {
    const { session } = this;
    const { model, selected, window } = session;
    const selectedNs = selected < 0 ? -1 : (model.trace.timesNs[selected] as number);
    const inView = selectedNs >= window.startNs && selectedNs <= window.endNs;
    let atNs = inView ? selectedNs : window.startNs;
    if (atNs >= (model.trace.timesNs[this.lastUpTo(model.durationNs)] ?? 0)) {
      atNs = 0;
      session.show({ startNs: 0, endNs: window.endNs - window.startNs });
    }
    this.lookedNs = atNs;
    this.lookMsLeft = 0;
    session.play(atNs);
  }

  /**
   * Advances playback by `elapsedMs` of wall time. Returns the violation at which it stopped, 'end' at the
   * end of the run, or null if playback continues. If `glides` is set, the view scrolls smoothly instead of a
   * page at a time.
   */
  advance(elapsedMs: number, glides: boolean): Stop | 'end' | null {
    const { session } = this;
    const { durationNs } = session.model;
    const { startNs, endNs } = session.window;
    const beforeNs = session.playheadNs;
    const targetNs = beforeNs + (elapsedMs / 1000) * rateNs(this.speed, endNs - startNs);
    const stop = this.stops.find(({ atNs }) => atNs > beforeNs && atNs <= targetNs);
    const atNs = Math.min(durationNs, stop?.atNs ?? targetNs);
    this.follow(beforeNs, atNs, glides);
    session.play(atNs);
    if (stop !== undefined) {
      session.select(stop.event);
      return stop;
    }
    if (atNs >= durationNs) {
      session.select(this.lastUpTo(atNs));
      return 'end';
    }
    this.lookMsLeft -= elapsedMs;
    if (this.lookMsLeft <= 0) this.selectNotable();
    return null;
  }

  /** Stops playback, leaving a recent event selected. */
  rest(): void {
    const { session } = this;
    if (this.lookMsLeft <= 0 || session.selected < 0) this.selectNotable();
    session.play(-1);
  }

  /** Scrolls to keep the playhead in view, unless the user has moved the view away from it. */
  private follow(beforeNs: number, atNs: number, glides: boolean): void {
    const { startNs, endNs } = this.session.window;
    const lengthNs = endNs - startNs;
    if (beforeNs < startNs || beforeNs > endNs || atNs < startNs + edge * lengthNs) return;
    if (!glides && atNs <= endNs) return;
    const from = atNs - (glides ? edge : 1 - edge) * lengthNs;
    this.session.show({ startNs: from, endNs: from + lengthNs });
  }

  /**
   * Selects the most important event that playback has passed since the previous call. If none of them is
   * notable, selects the latest event.
   */
  private selectNotable(): void {
    const { session } = this;
    const { rare } = session.model;
    const sinceNs = this.lookedNs;
    this.lookedNs = session.playheadNs;
    const events = rare.get(-1);
    for (const sort of notableSorts) {
      const index = events?.[sort];
      const at = index === undefined ? -1 : lowerBound(index.timesNs, session.playheadNs + 1) - 1;
      if (index === undefined || at < 0 || (index.timesNs[at] as number) <= sinceNs) continue;
      this.lookMsLeft = lookMsOfRare;
      session.select(index.refs[at] as number);
      return;
    }
    this.lookMsLeft = lookMsMin;
    const last = this.lastUpTo(session.playheadNs);
    if (last >= 0) session.select(last);
  }

  /** Returns the last event up to `atNs`, skipping log lines, or -1. */
  private lastUpTo(atNs: number): number {
    const { trace } = this.session.model;
    let last = lowerBound(trace.timesNs, atNs + 1) - 1;
    while (last > 0 && trace.kinds[last] === Kind.log) last--;
    return last;
  }
}

interface Speed {
  readonly name: string;
  readonly label: string;
  /**
   * The wall time, in seconds, that playback takes to cross the visible time window. Null means that playback
   * runs in real time.
   */
  readonly viewSeconds: number | null;
}

/**
 * The playback speeds. All but real time are relative to the visible time window, so zooming in slows
 * playback enough to see messages in flight.
 */
export const speeds: readonly Speed[] = [
  { name: 'slow', label: translatable('slow'), viewSeconds: 30 },
  { name: 'usual', label: translatable('normal speed'), viewSeconds: 10 },
  { name: 'fast', label: translatable('fast'), viewSeconds: 4 },
  { name: 'real', label: translatable('real time'), viewSeconds: null },
];

/** Returns the playback rate in virtual nanoseconds per second. */
function rateNs({ viewSeconds }: Speed, windowNs: number): number {
  return viewSeconds === null ? 1_000_000_000 : windowNs / viewSeconds;
}

/** A point where playback stops: a violation's event, and its index in the verdict. */
interface Stop {
  readonly atNs: number;
  readonly event: number;
  readonly violation: number;
}

/**
 * Returns the event to select for violation number `at`. That is the invocation of its first operation, or
 * else its first evidence event, or -1 if it has neither.
 */
function violationEvent({ info, operations }: RunModel, at: number): number {
  const violation = info.verdict.violations[at];
  if (violation === undefined) return -1;
  const illegal = violation.operations
    .map((id) => operations.byId(id))
    .find((operation) => operation !== undefined);
  return illegal?.invokeEvent ?? violation.evidence[0] ?? -1;
}

export function stopsOf(model: RunModel): Stop[] {
  const stops = model.info.verdict.violations.map((_, violation) => {
    const event = violationEvent(model, violation);
    return { event, violation, atNs: event < 0 ? -1 : (model.trace.timesNs[event] as number) };
  });
  return stops.filter(({ event }) => event >= 0).toSorted((a, b) => a.atNs - b.atNs);
}
