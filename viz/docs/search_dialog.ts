/** The dialog that searches the docs. It fetches the index when it is first opened. */
import { h, replaceChildren } from '../drawing/dom.ts';
import { describeNoHits, DocsSearch, type SearchablePage, type SearchHit } from './search.ts';

export class SearchDialog {
  private readonly root: string;
  private readonly input = h('input', {
    type: 'search',
    placeholder: 'A question, an error message, an option …',
    'aria-label': 'Search the docs',
    autocomplete: 'off',
    oninput: () => void this.update(),
  });
  private readonly status = h('p', { role: 'status' });
  private readonly hits = h('ol', { class: 'hits' });
  private readonly dialog = h(
    'dialog',
    { class: 'search', 'aria-label': 'Search' },
    h('div', {}, this.input, h('button', { type: 'button', onclick: () => this.dialog.close() }, 'Close')),
    this.status,
    this.hits,
  );
  private search: Promise<DocsSearch> | null = null;

  /** `root` is the relative URL of the viewer. */
  constructor(root: string) {
    this.root = root;
    document.body.append(this.dialog);
    this.dialog.addEventListener('keydown', (event) => this.handleKey(event));
    // A click on the backdrop targets the dialog itself. A hit on the same page does not load a new one.
    this.dialog.addEventListener('click', ({ target }) => {
      if (target === this.dialog || (target as Element).closest('a') !== null) this.dialog.close();
    });
  }

  open(): void {
    this.dialog.showModal();
    this.input.select();
    void this.update();
  }

  private async update(): Promise<void> {
    this.search ??= this.load();
    const search = await this.search.catch(() => null);
    if (search === null) {
      this.search = null;
      this.status.textContent = 'The search index could not be loaded. Type to try again.';
      return;
    }
    const query = this.input.value.trim();
    const hits = search.find(query);
    replaceChildren(this.hits, ...hits.map((hit) => this.item(hit)));
    this.status.textContent =
      query === ''
        ? 'Type to search the tutorials, the guides and the reference.'
        : hits.length === 0
          ? describeNoHits(query)
          : `Best matches: ${hits.length}`;
  }

  private async load(): Promise<DocsSearch> {
    this.status.textContent = 'Loading …';
    const response = await fetch(`${this.root}docs/search.json`);
    return new DocsSearch((await response.json()) as SearchablePage[]);
  }

  private item({ url, section, title, heading, excerpt }: SearchHit): HTMLElement {
    return h(
      'li',
      {},
      h(
        'a',
        { href: this.root + url },
        h('strong', {}, heading === '' ? title : `${title} › ${heading}`),
        h('small', {}, section),
        h('span', {}, ...excerpt.map((piece, at) => (at % 2 === 1 ? h('mark', {}, piece) : piece))),
      ),
    );
  }

  /** The arrow keys move through the hits, and Enter in the field opens the first. */
  private handleKey(event: KeyboardEvent): void {
    const stops = [this.input, ...this.hits.querySelectorAll('a')];
    const at = stops.findIndex((stop) => stop === event.target);
    const step = { ArrowDown: 1, ArrowUp: -1 }[event.key];
    if (step !== undefined) stops.at((at + step) % stops.length)?.focus();
    else if (event.key === 'Enter' && at === 0 && !event.isComposing) stops[1]?.click();
    // In a search field, the browser would first use Escape to clear the text.
    else if (event.key === 'Escape') this.dialog.close();
    else return;
    event.preventDefault();
  }
}
