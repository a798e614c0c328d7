/**
 * A table of events that renders only its visible rows. It also serves as the timeline's alternative for
 * screen readers.
 */
import type { LaneId } from '../../sim/base/lane.ts';
import { kindSchemas } from '../../sim/trace/kinds.ts';
import { h, replaceChildren } from '../drawing/dom.ts';
import type { Session } from '../drawing/session.ts';
import { argumentColumns, tableCells, tableColumns } from '../model/event_rows.ts';
import type { RunModel } from '../model/run_model.ts';
import { plainName, t, translated } from '../model/text.ts';
import { lowerBound } from '../model/trace.ts';

const rowHeight = 24;
/**
 * The maximum height of the table's scrollable area in pixels, because browsers limit element heights. For a
 * longer table, the scroll position is mapped to rows proportionally.
 */
const heightMax = 8_000_000;

export class EventTable {
  readonly element: HTMLElement;
  private readonly session: Session;
  private readonly go: (event: number) => void;
  private readonly lane: HTMLSelectElement;
  private readonly kind: HTMLSelectElement;
  private readonly onlyHits = h('input', { type: 'checkbox', id: 'only-hits' });
  private readonly count = h('span', { class: 'quiet', role: 'status' });
  private readonly head = h('div', { class: 'table-row table-head', role: 'row', 'aria-rowindex': 1 });
  private readonly body = h('div', { class: 'table-rows', role: 'rowgroup' });
  private readonly space = h('div', { class: 'table-space', role: 'presentation' });
  private readonly scroller: HTMLElement;
  private events: Int32Array = new Int32Array(0);
  private stale = true;

  constructor(session: Session, go: (event: number) => void) {
    this.session = session;
    this.go = go;
    const { model } = session;
    this.lane = select('Lane', [
      ['-1', t`every lane`],
      ...model.info.lanes.map(({ id, name }) => [String(id), name] as const),
    ]);
    this.kind = select('Kind', [['-1', t`every kind`]]);
    this.scroller = h(
      'div',
      { class: 'table-scroller', role: 'table', tabindex: 0, 'aria-label': t`Events` },
      h('div', { role: 'rowgroup', class: 'table-top' }, this.head),
      this.space,
    );
    this.space.append(this.body);
    this.element = h(
      'section',
      { class: 'event-table', 'aria-label': t`Event table`, hidden: true },
      h(
        'div',
        { class: 'table-bar' },
        this.lane,
        this.kind,
        h('label', { for: 'only-hits' }, this.onlyHits, t`only search hits`),
        this.count,
        h(
          'button',
          {
            type: 'button',
            class: 'close',
            'aria-label': t`Close the table (B)`,
            onclick: () => session.showTable(false),
          },
          '\u00d7',
        ),
      ),
      this.scroller,
    );
    this.listen();
  }

  private listen(): void {
    const { session, scroller } = this;
    for (const field of [this.lane, this.kind, this.onlyHits])
      field.addEventListener('change', () =>
        session.filterTable({
          lane: Number(this.lane.value),
          kind: Number(this.kind.value),
          onlyHits: this.onlyHits.checked,
        }),
      );
    scroller.addEventListener('scroll', () => this.render());
    scroller.addEventListener('keydown', (event) => this.key(event));
    this.body.addEventListener('click', (event) => {
      const found = eventOf(event.target);
      if (found >= 0) this.go(found);
    });
    this.body.addEventListener('pointermove', (event) => {
      const found = eventOf(event.target);
      session.pointAt(found < 0 ? -1 : (session.model.trace.timesNs[found] as number));
    });
    this.body.addEventListener('pointerleave', () => session.pointAt(-1));
    new ResizeObserver(() => this.render()).observe(scroller);
    session.onChange((change) => {
      if (change === 'table') this.toggle();
      else if (change === 'search') {
        this.stale = true;
        if (session.tableFilter.onlyHits) this.refill();
      } else if (change === 'rest' || change === 'tableFilter') this.refill();
      else if (change === 'selection') this.reveal(session.selected);
      else if (change === 'cursor') this.render();
    });
  }

  /** Shows or hides the table to match the session. */
  toggle(): void {
    this.element.hidden = !this.session.tableShown;
    if (this.element.hidden) return;
    if (this.stale) this.refill();
    this.reveal(this.session.selected);
    this.scroller.focus({ preventScroll: true });
  }

  /**
   * Fills the drop-down that filters by event kind. This scans the whole trace, so it is called only when the
   * table is first shown.
   */
  private offerKinds(): void {
    const { model, live } = this.session;
    const present = new Uint8Array(kindSchemas.length);
    for (const kind of model.trace.kinds) present[kind] = 1;
    // A run that is still being simulated may yet produce any kind of event, so offer all kinds.
    if (live) present.fill(1);
    kindSchemas.forEach(({ name }, kind) => {
      if (present[kind] === 1) this.kind.append(h('option', { value: kind }, translated(plainName(name))));
    });
  }

  /** Reapplies the filters and keeps the selected event in view. */
  private refill(): void {
    this.stale = false;
    if (!this.session.tableShown) {
      this.stale = true;
      return;
    }
    if (this.kind.options.length === 1) this.offerKinds();
    const { lane, kind, onlyHits } = this.session.tableFilter;
    [this.lane.value, this.kind.value, this.onlyHits.checked] = [String(lane), String(kind), onlyHits];
    this.events = tableEvents(this.session.model, { lane, kind, among: onlyHits ? this.session.hits : null });
    const columns = tableColumns(kind);
    this.scroller.style.setProperty('--columns', gridOf(kind));
    this.scroller.classList.toggle('has-descriptions', argumentColumns(kind).length === 0);
    replaceChildren(this.head, ...columns.map((name) => h('span', { role: 'columnheader' }, name)));
    this.scroller.setAttribute('aria-rowcount', String(this.events.length + 1));
    this.count.textContent = t`${this.events.length} events`;
    this.space.style.height = `${Math.min(heightMax, this.events.length * rowHeight)}px`;
    this.reveal(this.session.selected);
    this.render();
  }

  /** The number of rows that fit below the header. */
  private get visibleRows(): number {
    return Math.max(1, Math.floor((this.scroller.clientHeight - rowHeight) / rowHeight));
  }

  private get firstRow(): number {
    const { scroller, events } = this;
    const most = Math.max(0, events.length - this.visibleRows);
    const range = Math.max(1, Math.min(heightMax, events.length * rowHeight) - this.visibleRows * rowHeight);
    return Math.min(most, Math.round((scroller.scrollTop / range) * most));
  }

  private scrollToRow(row: number): void {
    const { events } = this;
    const most = Math.max(1, events.length - this.visibleRows);
    const range = Math.max(0, Math.min(heightMax, events.length * rowHeight) - this.visibleRows * rowHeight);
    this.scroller.scrollTop = (Math.max(0, Math.min(most, row)) / most) * range;
    this.render();
  }

  private reveal(event: number): void {
    if (this.element.hidden || event < 0) return this.render();
    const row = lowerBound(this.events, event);
    const first = this.firstRow;
    if (row < first || row >= first + this.visibleRows) this.scrollToRow(row - (this.visibleRows >> 1));
    else this.render();
  }

  private render(): void {
    if (this.element.hidden) return;
    const { session, events } = this;
    const { model, selected, cursorNs } = session;
    const { kind } = session.tableFilter;
    const first = this.firstRow;
    const last = Math.min(events.length, first + this.visibleRows + 1);
    // The row of the last event at or before the timeline's cursor.
    const cursor = cursorNs < 0 ? -1 : this.rowAt(cursorNs);
    const rows: HTMLElement[] = [];
    for (let row = first; row < last; row++) {
      const event = events[row] as number;
      const cells = tableCells(model, event, kind).map((text) =>
        h('span', { role: 'cell', title: text }, text),
      );
      const names = ['table-row', event === selected ? 'selected' : '', row === cursor ? 'pointed' : ''];
      const element = h(
        'div',
        {
          class: names.filter(Boolean).join(' '),
          role: 'row',
          'aria-rowindex': row + 2,
          'data-event': event,
          'aria-current': event === selected ? 'true' : undefined,
        },
        ...cells,
      );
      rows.push(element);
    }
    this.body.style.transform = `translateY(${this.scroller.scrollTop}px)`;
    replaceChildren(this.body, ...rows);
  }

  private rowAt(atNs: number): number {
    const { timesNs } = this.session.model.trace;
    let low = 0;
    let high = this.events.length;
    while (low < high) {
      const middle = (low + high) >>> 1;
      if ((timesNs[this.events[middle] as number] as number) <= atNs) low = middle + 1;
      else high = middle;
    }
    return low - 1;
  }

  private key(event: KeyboardEvent): void {
    const steps: Readonly<Record<string, number>> = {
      ArrowDown: 1,
      ArrowUp: -1,
      PageDown: this.visibleRows,
      PageUp: -this.visibleRows,
      Home: -Infinity,
      End: Infinity,
    };
    const step = steps[event.key];
    if (step === undefined || this.events.length === 0) return;
    event.preventDefault();
    event.stopPropagation();
    const { selected } = this.session;
    const at = selected < 0 ? this.firstRow - 1 : lowerBound(this.events, selected);
    const row = Math.max(0, Math.min(this.events.length - 1, at + step));
    this.go(this.events[row] as number);
  }
}

function eventOf(target: EventTarget | null): number {
  const row = target instanceof Element ? target.closest<HTMLElement>('.table-row[data-event]') : null;
  return row === null ? -1 : Number(row.dataset['event']);
}

function select(name: string, choices: readonly (readonly [string, string])[]): HTMLSelectElement {
  return h(
    'select',
    { 'aria-label': name },
    ...choices.map(([value, label]) => h('option', { value }, label)),
  );
}

/**
 * Returns the grid's tracks for a table that is filtered to `kind`. Each row is a grid of its own, so only
 * the last track may depend on the row's width.
 */
function gridOf(kind: number): string {
  const widths: Readonly<Record<string, number>> = { file: 260, from: 96, to: 96, type: 124, reason: 96 };
  const args = argumentColumns(kind).map((name) => widths[name] ?? Math.max(64, 8 * plainName(name).length));
  const own = args.length === 0 ? [112, 220] : args;
  const fixed = [76, 96, 76, ...own.slice(0, -1)].map((width) => `${width}px`);
  return [...fixed, `minmax(${own.at(-1)}px, 1fr)`].join(' ');
}

/** The criteria for the table's rows. A `lane` or `kind` of -1 matches all. */
interface RowCriteria {
  readonly lane: LaneId;
  readonly kind: number;
  /**
   * If not null, only these events (in ascending order) can be shown. Used to limit the table to search hits.
   */
  readonly among: Int32Array | null;
}

/** The events that the table shows, ascending. */
export function tableEvents(model: RunModel, filter: RowCriteria): Int32Array {
  const { kinds, lanes, length } = model.trace;
  const { lane, kind, among } = filter;
  const count = among?.length ?? length;
  const kept = new Int32Array(count);
  let filled = 0;
  for (let i = 0; i < count; i++) {
    const event = among === null ? i : (among[i] as number);
    if ((lane >= 0 && lanes[event] !== lane) || (kind >= 0 && kinds[event] !== kind)) continue;
    kept[filled++] = event;
  }
  return kept.slice(0, filled);
}
