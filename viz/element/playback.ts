/** The element's bar, with a button, a slider and a clock. */
import { h } from '../drawing/dom.ts';
import type { TimeWindow } from '../drawing/frame.ts';
import { t } from '../model/text.ts';
import { formatStepTime } from '../report/describe_step.ts';
import type { View } from './view.ts';

/** A longer pause between two frames, as in a hidden tab, counts as this long. */
const frameMsMax = 100;

export class Playback {
  readonly element: HTMLElement;
  isPlaying = false;
  private readonly go = h('button', { type: 'button', onclick: () => this.toggle() }, t`Play`);
  private readonly slider = h('input', { type: 'range', min: 0, max: 1000, 'aria-label': t`Time` });
  private readonly clock = h('b', {});
  private readonly period: TimeWindow;
  private readonly after: NonNullable<View['after']>;
  private readonly moveTo: (atNs: number) => void;
  private atNs = 0;
  private frame = 0;

  /** `moveTo` must call `show`. */
  constructor(period: TimeWindow, after: NonNullable<View['after']>, moveTo: (atNs: number) => void) {
    [this.period, this.after, this.moveTo] = [period, after, moveTo];
    this.element = h('div', { class: 'figure-bar' }, this.go, this.slider, this.clock);
    this.slider.addEventListener('input', () => {
      this.play(false);
      moveTo(period.startNs + (this.slider.valueAsNumber / 1000) * (period.endNs - period.startNs));
    });
  }

  show(atNs: number): void {
    const { startNs, endNs } = this.period;
    this.atNs = atNs;
    this.slider.valueAsNumber = Math.round((1000 * (atNs - startNs)) / (endNs - startNs));
    this.slider.ariaValueText = this.clock.textContent = formatStepTime(atNs);
  }

  toggle(): void {
    this.play(!this.isPlaying);
  }

  /** Starts or stops. Outside the period, or at its end, it starts from the beginning. */
  play(isPlaying: boolean): void {
    cancelAnimationFrame(this.frame);
    this.isPlaying = isPlaying;
    this.go.textContent = isPlaying ? t`Pause` : t`Play`;
    if (!isPlaying) return;
    this.request(performance.now());
    const { startNs, endNs } = this.period;
    if (this.atNs < startNs || this.atNs >= endNs) this.moveTo(startNs);
  }

  private request(lastMs: number): void {
    this.frame = requestAnimationFrame((nowMs) => {
      const elapsedMs = Math.max(0, Math.min(frameMsMax, nowMs - lastMs));
      const atNs = Math.min(this.period.endNs, Math.ceil(this.after(this.atNs, elapsedMs)));
      // This comes first, because a listener of the move may stop playback.
      if (atNs < this.period.endNs) this.request(nowMs);
      else this.play(false);
      this.moveTo(atNs);
    });
  }
}
