/**
 * Follows the theme of the page around an element. Pages switch themes by a class, an attribute or a media
 * query, and each of those changes the colour of their text. So the element is dark if the colour that it
 * inherits is light. A transition of that colour reports each change (style/element.css).
 */
import { h } from '../drawing/dom.ts';
import type { ThemeName } from '../drawing/theme.ts';

export class PageTheme {
  name: ThemeName = 'light';
  /** Converts a colour such as `oklch(…)` to sRGB. */
  private readonly sample = h('i', {});
  /** It must be in the shadow root, outside the figure. */
  readonly probe = h('span', { class: 'theme-probe' }, this.sample);
  private readonly figure: HTMLElement;
  private chosen: ThemeName | undefined;
  private listeners: (() => void)[] = [];

  constructor(figure: HTMLElement) {
    this.figure = figure;
    this.probe.addEventListener('transitionend', () => this.update());
    // Nothing has a transition while it is hidden, as on another slide.
    new ResizeObserver(() => this.update()).observe(figure);
  }

  /** Fixes the theme, or follows the page again if `name` is undefined. */
  choose(name: ThemeName | undefined): void {
    this.chosen = name;
    this.update();
  }

  onChange(listener: () => void): void {
    this.listeners.push(listener);
  }

  clearListeners(): void {
    this.listeners = [];
  }

  private update(): void {
    const { color } = getComputedStyle(this.probe);
    this.sample.style.color = `color-mix(in srgb, ${color}, ${color})`;
    const [red = 0, green = 0, blue = 0] =
      getComputedStyle(this.sample)
        .color.match(/-?[\d.]+(?:e-?\d+)?/g)
        ?.map(Number) ?? [];
    const name = this.chosen ?? (0.299 * red + 0.587 * green + 0.114 * blue > 0.55 ? 'dark' : 'light');
    if (name === this.name) return;
    this.figure.dataset['theme'] = this.name = name;
    for (const listener of this.listeners) listener();
  }
}
