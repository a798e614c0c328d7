/** The search field. */
import { button, h } from '../drawing/dom.ts';
import type { Session } from '../drawing/session.ts';
import { Finder } from '../model/event_search.ts';
import { yieldToBrowser } from '../model/load_protocol.ts';
import { fieldNames, parseQuery } from '../model/search_query.ts';
import { formatCount, t } from '../model/text.ts';

const waitMs = 90;
/** A run with more events is searched in slices of `sliceMs`, so that the user can keep typing. */
const atOnceEventsMax = 30_000;
const sliceMs = 30;

/** The search field. Enter goes to the next hit, and Shift+Enter to the previous one. */
export class SearchBar {
  readonly element: HTMLElement;
  private readonly input = h('input', {
    type: 'search',
    class: 'search-input',
    placeholder: t`search  /`,
    'aria-label': searchHint(),
    title: searchHint(),
    autocomplete: 'off',
    spellcheck: 'false',
  });
  private readonly count = h('span', { class: 'search-count', role: 'status' });
  private readonly session: Session;
  private finder: Finder;
  private readonly go: (event: number) => void;
  private timer: ReturnType<typeof setTimeout> | undefined;
  private error = '';
  /** The search that is in progress, or null. A newer one replaces it. */
  private running: Generator<number, Int32Array> | null = null;

  constructor(session: Session, go: (event: number) => void) {
    this.session = session;
    this.finder = new Finder(session.model);
    this.go = go;
    this.element = h(
      'div',
      { class: 'search', role: 'search' },
      this.input,
      this.count,
      button('\u2039', t`Previous hit (Shift N)`, () => this.step(-1)),
      button('\u203a', t`Next hit (N)`, () => this.step(1)),
    );
    this.input.addEventListener('input', () => {
      clearTimeout(this.timer);
      this.timer = setTimeout(() => void this.run(), waitMs);
    });
    this.input.addEventListener('keydown', (event) => {
      if (event.key === 'Enter') {
        void this.run(() => this.step(event.shiftKey ? -1 : 1));
      } else if (event.key === 'Escape') {
        this.input.value = '';
        void this.run();
        this.input.blur();
      }
    });
    session.onChange((change) => {
      if (change === 'search' || change === 'selection') this.renderCount();
      else if (change === 'model') this.finder = new Finder(session.model);
    });
  }

  focus(): void {
    this.input.focus();
    this.input.select();
  }

  /** Runs the query from a URL. */
  follow(query: string): void {
    if (query === this.input.value.trim()) return;
    this.input.value = query;
    void this.run();
  }

  step(direction: 1 | -1): void {
    const event = this.session.hitFrom(direction);
    if (event >= 0) this.go(event);
  }

  /** Searches for the field's text, and then calls `onFound`, unless a newer search has started. */
  private async run(onFound?: () => void): Promise<void> {
    clearTimeout(this.timer);
    const text = this.input.value.trim();
    const query = parseQuery(text);
    const search = (this.running = this.finder.find(query));
    const isLong = this.session.model.trace.length > atOnceEventsMax;
    performance.mark('detcd search');
    let sinceMs = performance.now();
    let step = search.next();
    for (; step.done !== true; step = search.next()) {
      if (!isLong || performance.now() - sinceMs < sliceMs) continue;
      // The address has the query while its hits are still unknown.
      if (this.session.query !== text) this.session.setSearchResults(new Int32Array(0), text);
      this.count.ariaBusy = 'true';
      this.count.textContent = `${Math.floor(100 * step.value)} %`;
      await yieldToBrowser(); // oxlint-disable-line no-await-in-loop
      if (this.running !== search || !this.element.isConnected) return;
      sinceMs = performance.now();
    }
    this.running = null;
    this.count.ariaBusy = 'false';
    this.error = step.value.length === 0 ? this.finder.whyNoHits(query) : '';
    this.session.setSearchResults(step.value, text);
    performance.measure('detcd search', 'detcd search');
    onFound?.();
  }

  private renderCount(): void {
    const { hits, selected } = this.session;
    const at = hits.indexOf(selected);
    const all = formatCount(hits.length);
    const position = at >= 0 ? t`${formatCount(at + 1)} of ${all}` : all;
    this.count.textContent = this.error || (this.input.value.trim() === '' ? '' : position);
    this.count.classList.toggle('is-error', this.error !== '');
    this.input.setAttribute('aria-invalid', String(this.error !== ''));
  }
}

function searchHint(): string {
  return t`Search events: words, or ${Object.values(fieldNames()).join(':, ')}:, t:1s..2s`;
}
