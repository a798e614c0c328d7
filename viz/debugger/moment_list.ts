/** A list in time order that marks the current row, and dims those that are still to come. */
import { type Child, h, replaceChildren } from '../drawing/dom.ts';
import { t } from '../model/text.ts';
import { formatStepTime } from '../report/describe_step.ts';
import { note, reveal, textButton } from './parts.ts';

/** A run can have millions of rows, so only this many before and after the current one are rendered. */
const radius = 150;

interface RowRenderer<Item> {
  readonly cells: (item: Item) => readonly Child[];
  readonly choose: (item: Item) => void;
  /** Renders what a row unfolds into. */
  readonly details?: (item: Item) => HTMLElement;
}

/** It is one tab stop. The arrow keys choose a row, and Enter unfolds it. */
export class MomentList<Item extends { readonly atNs: number; readonly machine: string }> {
  readonly element = h('div', { class: 'debug-scroller debug-list' });
  private readonly renderer: RowRenderer<Item>;
  private items: readonly Item[] = [];
  /** The rendered rows, by index. */
  private readonly rows = new Map<number, HTMLElement>();
  private current = -1;

  constructor(renderer: RowRenderer<Item>) {
    this.renderer = renderer;
  }

  /** `current` is an index, or -1 if all items are still to come. */
  show(items: readonly Item[], current: number): void {
    const isRendered = items === this.items && this.rows.has(Math.max(0, current));
    this.items = items;
    this.current = current;
    if (!isRendered) this.renderAround(current);
    this.mark(Math.max(0, current));
  }

  private mark(tabStop: number): void {
    for (const [at, row] of this.rows) {
      row.ariaCurrent = String(at === this.current);
      row.tabIndex = at === tabStop ? 0 : -1;
      row.classList.toggle('is-later', at > this.current);
    }
    // The user may be working in the details of an unfolded row.
    if (this.element.querySelector('.debug-details:focus-within') === null)
      reveal(this.element, this.rows.get(tabStop));
  }

  private renderAround(middle: number): void {
    const { items, rows } = this;
    const [start, end] = [Math.max(0, middle - radius), Math.min(items.length, middle + radius)];
    rows.clear();
    for (let at = start; at < end; at++) rows.set(at, this.row(at));
    replaceChildren(
      this.element,
      start > 0 ? textButton(t`${start} earlier rows`, () => this.choose(start - 1)) : null,
      ...rows.values(),
      end < items.length ? textButton(t`${items.length - end} later rows`, () => this.choose(end)) : null,
      items.length === 0 ? note(t`Nothing.`) : null,
    );
  }

  private row(at: number): HTMLElement {
    const { cells, details } = this.renderer;
    const item = this.items[at] as Item;
    const row = momentRow(item, cells(item), () => {
      this.choose(at);
      if (details === undefined) return;
      const wasOpen = row.ariaExpanded === 'true';
      row.ariaExpanded = String(!wasOpen);
      if (wasOpen) row.nextElementSibling?.remove();
      else row.after(details(item));
    });
    if (details !== undefined) row.ariaExpanded = 'false';
    row.addEventListener('keydown', (event) => {
      const to = { ArrowUp: at - 1, ArrowDown: at + 1, Home: 0, End: this.items.length - 1 }[event.key];
      if (to === undefined) return;
      event.preventDefault();
      this.choose(to);
    });
    return row;
  }

  private choose(at: number): void {
    const item = this.items[at];
    if (item === undefined) return;
    this.renderer.choose(item);
    this.rows.get(at)?.focus();
  }
}

/** Creates a row that starts with a time and a machine. */
export function momentRow(
  { atNs, machine }: { readonly atNs: number; readonly machine: string },
  cells: readonly Child[],
  onclick: () => void,
): HTMLElement {
  return h(
    'button',
    { type: 'button', class: 'debug-row', onclick },
    h('time', {}, formatStepTime(atNs)),
    h('span', { class: 'debug-machine' }, machine),
    ...cells,
  );
}
