/**
 * The element `<detcd-run>`, which api.ts describes. It owns the moment shown, and its view draws that.
 * Everything is in a shadow root, and it has no listener outside of that.
 */
import { h, replaceChildren } from '../drawing/dom.ts';
import { type FigureView, parseTimeNs } from '../model/figure_values.ts';
import type { RunModel } from '../model/run_model.ts';
import { reasonOf, t } from '../model/text.ts';
import css from '../style/element.css?inline';
import type { DetcdRunElement } from './api.ts';
import { attributeNames, readTheme, readView } from './attributes.ts';
import { loadRun } from './load_run.ts';
import { PageTheme } from './page_theme.ts';
import { Playback } from './playback.ts';
import { timelineView } from './timeline_view.ts';
import type { View, ViewHost } from './view.ts';

const views: Readonly<Record<FigureView, () => Promise<(host: ViewHost) => View>>> = {
  timeline: () => Promise.resolve(timelineView),
  stage: async () => (await import('./stage_view.ts')).stageView,
  steps: async () => (await import('./steps_view.ts')).stepsView,
};

/** A constructed sheet needs no `style-src` in a content security policy. It works only in its own window. */
const sheets = new WeakMap<Window, CSSStyleSheet>();

function sheetOf(window: Window & typeof globalThis): CSSStyleSheet {
  const known = sheets.get(window);
  if (known !== undefined) return known;
  const sheet = new window.CSSStyleSheet();
  sheet.replaceSync(css);
  sheets.set(window, sheet);
  return sheet;
}

/** The view on screen. */
interface ShownView {
  readonly model: RunModel;
  /** The attributes that it was built from. */
  readonly key: string;
  readonly view: View;
  readonly playback: Playback | null;
}

// Node has no HTMLElement, and a framework imports this module there to render a page.
const Base = (globalThis.HTMLElement as typeof HTMLElement | undefined) ?? (Object as unknown as never);

export class RunElement extends Base implements DetcdRunElement {
  static readonly observedAttributes = attributeNames;
  declare src: string;
  declare view: string;
  declare from: string;
  declare to: string;
  declare time: string;
  declare theme: string;
  readonly #root = this.attachShadow({ mode: 'open' });
  readonly #figure = h('div', {
    class: 'run-figure',
    onkeydown: (event) => this.#onKey(event as KeyboardEvent),
  });
  readonly #theme = new PageTheme(this.#figure);
  #run: Promise<RunModel> | null = null;
  #shown: ShownView | null = null;
  /** The moment that was last asked for, which may lie beyond the run, or null. */
  #wantedNs: number | null = null;
  /** Counts the renderings, so that a slow one cannot replace a later one. */
  #renderings = 0;

  static {
    for (const name of attributeNames)
      Object.defineProperty(this.prototype, name, {
        get(this: Element) {
          return this.getAttribute(name) ?? '';
        },
        set(this: Element, value: string | null | undefined) {
          if (value === null || value === undefined) this.removeAttribute(name);
          else this.setAttribute(name, value);
        },
      });
  }

  /** The viewer passes a `run` that it has loaded or simulated itself, in place of `src`. */
  constructor(run?: Promise<RunModel>) {
    super();
    this.#run = run ?? null;
    this.#root.append(this.#theme.probe, this.#figure);
  }

  connectedCallback(): void {
    const window = this.ownerDocument.defaultView;
    if (window !== null) this.#root.adoptedStyleSheets = [sheetOf(window)];
    // A property that a script has set before the element was defined hides the accessor.
    for (const name of [...attributeNames, 'currentTime'].filter((each) => Object.hasOwn(this, each))) {
      const value: unknown = Reflect.get(this, name);
      Reflect.deleteProperty(this, name);
      Reflect.set(this, name, value);
    }
    void this.#render();
  }

  disconnectedCallback(): void {
    this.pause();
  }

  attributeChangedCallback(name: string, before: string | null, value: string | null): void {
    const isNewRun = name === 'src' && (value !== before || this.#shown === null);
    if (isNewRun) {
      this.#run = null;
      this.#showMessage('');
    }
    if (name === 'time' || (isNewRun && before !== null && value !== before))
      this.#moveTo(parseTimeNs(this.time) ?? null);
    void this.#render();
  }

  get currentTime(): number {
    return this.#atNs / 1e9;
  }

  set currentTime(seconds: number) {
    if (!Number.isFinite(seconds))
      throw new TypeError(
        `currentTime: expected a number of seconds, got ${typeof seconds} ${String(seconds)}`,
      );
    this.#moveTo(seconds * 1e9);
  }

  get duration(): number {
    return (this.#shown?.model.durationNs ?? Number.NaN) / 1e9;
  }

  get paused(): boolean {
    return this.#shown?.playback?.isPlaying !== true;
  }

  play(): void {
    if (this.isConnected) this.#shown?.playback?.play(true);
  }

  pause(): void {
    this.#shown?.playback?.play(false);
  }

  get #atNs(): number {
    const [shown, wantedNs] = [this.#shown, this.#wantedNs];
    if (shown === null) return wantedNs === Infinity ? 0 : (wantedNs ?? 0);
    return Math.min(wantedNs ?? shown.view.period.startNs, shown.model.durationNs);
  }

  #moveTo(atNs: number | null): void {
    const beforeNs = this.#atNs;
    this.#wantedNs = atNs === null ? null : Math.max(0, Math.round(atNs));
    this.#showMoment();
    // Only a change is reported, so that elements can follow each other without a loop.
    if (this.#atNs !== beforeNs) this.dispatchEvent(new Event('timeupdate'));
  }

  #showMoment(): void {
    this.#shown?.view.show(this.#wantedNs === null ? null : this.#atNs);
    this.#shown?.playback?.show(this.#atNs);
  }

  /** Shows what the attributes describe, or else a message that says why it cannot. */
  async #render(): Promise<void> {
    const rendering = ++this.#renderings;
    const isStale = (): boolean => rendering !== this.#renderings || !this.isConnected;
    // Wait for the other attributes that the parser or a script is about to set.
    await Promise.resolve();
    if (isStale()) return;
    try {
      this.#theme.choose(readTheme(this));
      if (this.#shown === null) this.#showMessage(t`loading`, 'status');
      const model = await (this.#run ??= loadRun(this.src));
      const { view, period } = readView(this, model.durationNs);
      const key = JSON.stringify([view, period]);
      const makeView = await views[view]();
      if (isStale() || (this.#shown?.model === model && this.#shown.key === key)) return;
      const [beforeNs, wasPlaying] = [this.#shown === null ? 0 : this.#atNs, !this.paused];
      this.#showMessage('');
      const seek = (atNs: number): void => {
        this.pause();
        this.#moveTo(atNs);
      };
      this.#showView(model, key, makeView({ model, period, theme: this.#theme, seek }));
      if (this.#atNs !== beforeNs) this.dispatchEvent(new Event('timeupdate'));
      if (wasPlaying) this.play();
    } catch (error) {
      if (isStale()) return;
      const message = reasonOf(error);
      this.#showMessage(message, 'alert');
      this.dispatchEvent(new ErrorEvent('error', { message, error }));
    }
  }

  #showView(model: RunModel, key: string, view: View): void {
    const playback =
      view.after === undefined ? null : new Playback(view.period, view.after, (atNs) => this.#moveTo(atNs));
    this.#shown = { model, key, view, playback };
    replaceChildren(this.#figure, view.element, playback?.element);
    this.#showMoment();
    this.dispatchEvent(new Event('load'));
  }

  /** Replaces the view with a message. */
  #showMessage(message: string, role?: 'status' | 'alert'): void {
    this.pause();
    this.#shown = null;
    this.#theme.clearListeners();
    this.#figure.replaceChildren(h('p', { class: 'figure-message', role }, message));
  }

  /** Handles a key, and keeps it from the page, where it might turn a slide. Other keys pass. */
  #onKey(event: KeyboardEvent): void {
    const { key, target } = event;
    if (this.#shown === null || event.ctrlKey || event.metaKey || event.altKey) return;
    const { view, playback } = this.#shown;
    const isNative =
      target instanceof HTMLInputElement
        ? /^(?:Arrow|Page|Home|End)/.test(key)
        : target instanceof HTMLButtonElement && (key === ' ' || key === 'Enter');
    if (!isNative && key === ' ' && playback !== null) {
      playback.toggle();
      event.preventDefault();
    } else if (!isNative && view.onKey?.(event, this.#atNs) === true) event.preventDefault();
    if (isNative || event.defaultPrevented) event.stopPropagation();
  }
}

/** Defines `<detcd-run>`, unless there is no page, or another copy of the script has. */
export function defineRunElement(): void {
  if ('customElements' in globalThis && customElements.get('detcd-run') === undefined)
    customElements.define('detcd-run', RunElement);
}
