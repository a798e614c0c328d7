/**
 * Draws bars and marks on lanes that share a time axis. It uses HTML with positions in percent, so that the
 * chart fits any width while its text keeps its size.
 */
import { type Child, h } from '../../drawing/dom.ts';
import { valuesFrom } from './experiment.ts';

/** The colour of a bar or a mark. */
export type Tone = 'idle' | 'active' | 'pending' | 'good' | 'bad';

/** The parts of a chart whose axis runs from 0 to `endMs`. */
export class TimeChart {
  private readonly endMs: number;

  constructor(endMs: number) {
    this.endMs = endMs;
  }

  /** Returns a time's position in a lane, as a CSS length. */
  position(ms: number): string {
    return `${((100 * Math.min(ms, this.endMs)) / this.endMs).toFixed(2)}%`;
  }

  /** Returns an element of this class that covers a period. Its label is shown only if all of it fits. */
  span(kind: string, fromMs: number, toMs: number, label?: string): HTMLElement {
    const style = `left: ${this.position(fromMs)}; right: calc(100% - ${this.position(toMs)})`;
    return h('div', { class: kind, style }, label === undefined ? null : h('span', {}, label));
  }

  bar(tone: Tone, fromMs: number, toMs: number, label?: string): HTMLElement {
    return this.span(`chart-bar is-${tone}`, fromMs, toMs, label);
  }

  /** Returns a dot on line `line` of `lines`, counted from 0. Its label is on the side that has more room. */
  mark(tone: Tone, atMs: number, [line, lines]: readonly [number, number], label?: string): HTMLElement {
    const side = atMs > this.endMs / 2 ? ' is-late' : '';
    const style = `left: ${this.position(atMs)}; top: ${(100 * (line + 0.5)) / lines}%`;
    const text = label === undefined ? null : h('span', {}, label);
    return h('div', { class: `chart-mark is-${tone}${side}`, style }, text);
  }

  lane(name: string | null, ...items: Child[]): HTMLElement {
    return h(
      'div',
      { class: 'chart-lane' },
      name === null ? null : h('p', {}, name),
      h('div', { class: 'chart-track' }, ...items),
    );
  }

  /** Returns the chart, with a tick every `tickMs`. Marks and spans among `children` cross all lanes. */
  draw(tickMs: number, format: (ms: number) => string, ...children: Child[]): HTMLElement {
    const ticks = valuesFrom(0, this.endMs, tickMs).map((ms) =>
      h('span', { style: `left: ${this.position(ms)}` }, format(ms)),
    );
    return h('div', { class: 'chart' }, ...children, h('div', { class: 'chart-axis' }, ...ticks));
  }
}

/** Returns the key to a chart's colours. */
export function chartKey(...entries: (readonly [kind: string, meaning: string])[]): HTMLElement {
  const items = entries.map(([kind, meaning]) => h('li', {}, h('i', { class: kind }), meaning));
  return h('ul', { class: 'chart-key' }, ...items);
}

/** Returns a picture that screen readers treat as one image, because the outcome's text describes it. */
export function figure(label: string, ...children: Child[]): HTMLElement {
  return h('div', { class: 'experiment-figure', role: 'img', 'aria-label': label }, ...children);
}
