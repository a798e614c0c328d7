/**
 * The page of scenarios, grouped by subject. The URL holds the filter (`#scenarios&subject=...&find=...`), so
 * that the browser's Back button returns from a run to the same list.
 */
import { h, replaceChildren } from '../drawing/dom.ts';
import { pageAddress } from '../model/address.ts';
import { t, translatable, translated } from '../model/text.ts';
import type { CatalogueEntry } from '../model/worker_protocol.ts';
import { languageSwitch, logo } from './header.ts';
import { liveForm } from './live_form.ts';
import '../style/catalogue.css';

/** A link to a run. Its texts are in English. */
interface ScenarioLink {
  readonly href: string;
  readonly name: string;
  readonly subject: string;
  readonly description: string;
}

const ownSubject = translatable('Your scenario file');
const failingSubject = translatable('Failing runs, with an injected bug');

const failingRuns: readonly ScenarioLink[] = [
  {
    href: '#scenario=recorded-leader-isolated&seed=34&bugs=local-reads',
    name: translatable('leader-isolated, a stale read'),
    subject: failingSubject,
    description: translatable(
      'With an injected bug, a partitioned leader keeps serving reads locally: find out why in three minutes.',
    ),
  },
  {
    href: '#scenario=recorded-majority-crash&seed=14&bugs=respond-before-fsync',
    name: translatable('majority-crash, broken'),
    subject: failingSubject,
    description: translatable(
      'With an injected bug, members respond before they fsync. The checkers find it.',
    ),
  },
];

/** Whether a link's texts contain all words of the query, in English or in the current language. */
function matches({ name, subject, description }: ScenarioLink, query: string): boolean {
  const text = [name, subject, description].flatMap((each) => [each, translated(each)]).join(' ');
  return query
    .toLowerCase()
    .split(/\s+/)
    .every((word) => text.toLowerCase().includes(word));
}

/** Renders the page. `params` are those of the URL. */
export function cataloguePage(scenarios: readonly CatalogueEntry[], params: URLSearchParams): HTMLElement {
  const links = scenarios
    .map(({ name, subject, description }): ScenarioLink => ({
      href: `#scenario=${encodeURIComponent(name)}&seed=1`,
      name,
      subject: subject ?? ownSubject,
      description,
    }))
    .concat(failingRuns);
  const subjects = [...new Set(links.map(({ subject }) => subject))];
  let chosen = pageAddress.valuesOf(params).oneOf('subject', subjects) ?? null;

  const search = h('input', {
    type: 'search',
    class: 'find',
    value: params.get('find') ?? '',
    placeholder: t`Find: partition, disk, lease \u2026`,
    'aria-label': t`Search scenarios`,
    oninput: () => filter(chosen),
  });
  const filters = [null, ...subjects].map((subject) => {
    const count = h('span', { class: 'filter-count' });
    const label = subject === null ? t`all` : translated(subject);
    const button = h(
      'button',
      { type: 'button', class: 'filter', onclick: () => filter(subject) },
      label,
      count,
    );
    return { subject, button, count };
  });
  const found = h('p', { class: 'found', role: 'status' });
  const groups = h('div', { class: 'catalogue-groups' });

  function render(): void {
    const matching = links.filter((link) => matches(link, search.value));
    const about = (subject: string | null): ScenarioLink[] =>
      matching.filter((link) => subject === null || link.subject === subject);
    for (const { subject, button, count } of filters) {
      button.setAttribute('aria-pressed', String(subject === chosen));
      count.textContent = String(about(subject).length);
    }
    const shown = about(chosen).length;
    found.textContent =
      shown === 0
        ? t`No scenario matches. Try fewer words, or another subject.`
        : shown === links.length
          ? t`${links.length} scenarios`
          : t`${shown} of ${links.length} scenarios`;
    replaceChildren(
      groups,
      ...(chosen === null ? subjects : [chosen]).map((each) => group(each, about(each))),
    );
  }

  function filter(subject: string | null): void {
    chosen = subject;
    pageAddress.set({ subject, find: search.value || null });
    render();
    search.scrollIntoView({ block: 'nearest' });
  }

  render();
  return h(
    'main',
    { class: 'start catalogue' },
    h(
      'div',
      { class: 'wide-card' },
      h('a', { href: '#', class: 'home', 'aria-label': t`detcd: start page` }, logo()),
      languageSwitch(),
      h('h1', {}, t`Scenarios`),
      h(
        'p',
        { class: 'lead' },
        t`A scenario combines a cluster, a workload and faults. Choose one to simulate it in your browser and read its timeline.`,
      ),
      h(
        'div',
        { class: 'catalogue-columns' },
        h('div', { class: 'catalogue-search' }, search, found),
        h(
          'div',
          { class: 'filters', role: 'group', 'aria-label': t`Subject` },
          ...filters.map(({ button }) => button),
        ),
        groups,
      ),
      liveForm(scenarios),
    ),
  );
}

function group(subject: string, links: readonly ScenarioLink[]): HTMLElement | null {
  if (links.length === 0) return null;
  const items = links.map(({ href, name, description }) =>
    h(
      'li',
      {},
      h('a', { href }, subject === failingSubject ? translated(name) : name),
      h('span', {}, translated(description)),
    ),
  );
  return h('section', {}, h('h2', {}, translated(subject)), h('ul', { class: 'try' }, ...items));
}
