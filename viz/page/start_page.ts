/**
 * The start page, shown when no run is open. It is also the home page of the documentation site. Loaded on
 * demand.
 */
import { button, h, replaceChildren, svg } from '../drawing/dom.ts';
import type { Theme } from '../drawing/theme.ts';
import { busyCluster } from '../live/live_start.ts';
import { translatable, reasonOf, t, translated } from '../model/text.ts';
import type { CatalogueEntry } from '../model/worker_protocol.ts';
import { languageSwitch, logo } from './header.ts';
import { runHomeCluster } from './home_cluster.ts';
import { exampleSection } from './home_example.ts';
import '../style/live.css';
import '../style/pages.css';
import '../style/home.css';

/** A file that could not be opened, and the reason. */
export interface LoadFailure {
  readonly name: string;
  readonly reason: string;
}

interface ScenarioLink {
  readonly href: string;
  readonly name: string;
  readonly description: string;
}

/** Example runs that fail because of an injected bug. */
const failingRuns = [
  {
    scenario: 'majority-crash',
    href: '#scenario=recorded-majority-crash&seed=14&bugs=respond-before-fsync',
    name: translatable('majority-crash, broken'),
    description: translatable(
      'The same scenario with an injected bug: members respond before they fsync. The checkers find it.',
    ),
  },
  {
    scenario: 'leader-isolated',
    href: '#scenario=recorded-leader-isolated&seed=34&bugs=local-reads',
    name: translatable('leader-isolated, a stale read'),
    description: translatable(
      'With an injected bug, a partitioned leader keeps serving reads locally: find out why in three minutes.',
    ),
  },
];

/** Returns a link to a page of the documentation, or nothing in a saved file, which has no server. */
function docsLink(page: string, label: string): HTMLElement[] {
  return location.protocol === 'file:' ? [] : [h('a', { href: `docs/${page}.html` }, label)];
}

/**
 * Renders the introduction with a live cluster, a failing test, links to the main features, and the scenario
 * catalogue. `pick` opens the file picker. `scenarios` resolves to an empty list if there is no simulator.
 * Content that needs `scenarios` has its space reserved or comes last, to avoid layout shifts.
 */
export function startPage(
  pick: () => void,
  scenarios: Promise<readonly CatalogueEntry[]>,
  failure: LoadFailure | null,
  theme: Theme,
): HTMLElement {
  const cluster = h('section', { class: 'home-cluster', 'aria-label': t`Live machines` });
  const more = h(
    'nav',
    { class: 'more-links', 'aria-label': t`More to see` },
    h('a', { href: '#gallery' }, t`Known bugs, each with a minimal scenario`),
  );
  const card = h(
    'div',
    { class: 'wide-card' },
    h(
      'div',
      { class: 'first-screen' },
      topBar(theme),
      failure === null ? null : errorBox(failure),
      h('div', { class: 'hero' }, introduction(), cluster, installLine()),
    ),
    exampleSection([
      ...docsLink('tutorials/test-your-service', t`Test your service`),
      ...docsLink('tutorials/test-a-postgres-service', t`Test with PostgreSQL`),
    ]),
    h('h2', {}, t`Teach and explore`),
    h('div', { class: 'entry-cards' }, ...entryCards(pick)),
    more,
  );
  void scenarios.then((found) => {
    if (found.length === 0) return;
    more.append(
      h(
        'a',
        { href: '#scenario=recorded-leader-isolated&seed=34&bugs=local-reads' },
        t`A stale read: find out why in three minutes`,
      ),
      h('a', { href: '#live=on&stage' }, t`An idle cluster with all faults, live`),
      h('a', { href: '#inside' }, t`Inside one member: WAL, page cache and B+tree`),
    );
    card.append(startForm(found), catalogueOf(linksTo(found)));
    runHomeCluster(cluster, theme).catch((error: unknown) =>
      cluster.append(errorBox({ name: t`Live machines`, reason: reasonOf(error) })),
    );
  });
  return h('main', { class: 'start front' }, card);
}

function topBar(theme: Theme): HTMLElement {
  return h(
    'nav',
    { class: 'home-bar', 'aria-label': t`Main` },
    logo(),
    h('a', { href: '#lessons' }, t`Lessons`),
    h('a', { href: '#challenges', class: 'if-wide' }, t`Challenges`),
    ...docsLink('index', t`Docs`),
    languageSwitch(),
    button('\u25d0', t`Light or dark`, () => theme.toggle()),
  );
}

/** The first screen avoids technical terms. The content below it uses them. */
function introduction(): HTMLElement {
  return h(
    'div',
    { class: 'headline' },
    h('h1', {}, t`Watch machines agree. `, h('br', {}), t`Then break them.`),
    h(
      'p',
      { class: 'lead' },
      t`Several computers can keep the same data, even if one fails. One program for that is called etcd. detcd simulates it, or your own program, breaks it, and replays every failure exactly.`,
    ),
    h(
      'p',
      { class: 'home-actions' },
      h('a', { href: '#lesson=agree', class: 'filled' }, t`Start the lessons`),
      ...docsLink('tutorials/test-your-service', t`Test my program`),
    ),
  );
}

/** The documentation site has the package's tarball, and names it in a `<meta>` element. */
function installLine(): HTMLElement {
  const tarball = document.querySelector<HTMLMetaElement>('meta[name="detcd-tarball"]')?.content;
  const source = tarball === undefined ? './detcd-*.tgz' : new URL(tarball, location.href).href;
  return h(
    'div',
    { class: 'home-install' },
    h('pre', {}, h('code', {}, `npm install --save-dev ${source}`)),
    h(
      'p',
      {},
      t`For vitest, Jest and other test runners. `,
      ...docsLink('how-to/install', t`How to install`),
    ),
  );
}

function linksTo(scenarios: readonly CatalogueEntry[]): readonly ScenarioLink[] {
  const isThere = ({ scenario }: (typeof failingRuns)[number]): boolean =>
    scenarios.some(({ name }) => name === scenario);
  const links = scenarios.map(({ name, description }) => ({
    href: `#scenario=${encodeURIComponent(name)}&seed=1`,
    name,
    description,
  }));
  return [
    ...failingRuns
      .filter(isThere)
      .toReversed()
      .map(({ href, name, description }) => ({ href, name: translated(name), description })),
    ...links,
  ];
}

/**
 * Returns one entry point each for teachers, students, users with a failing trace and users with swarm
 * results.
 */
function entryCards(pick: () => void): HTMLElement[] {
  const entryCard = (
    to: string | null,
    path: string,
    name: string,
    description: string,
    way: string,
  ): HTMLElement => {
    const inside = [
      icon(path),
      h('strong', {}, name),
      h('span', {}, description),
      h('em', {}, `${way} \u2192`),
    ];
    return to === null
      ? h('button', { type: 'button', class: 'entry-card drop takes', onclick: pick }, ...inside)
      : h('a', { class: 'entry-card', href: to }, ...inside);
  };
  return [
    entryCard(
      '#lessons',
      'M3 3 H29 V19 H3 Z M16 19 V23 M10 27 L16 23 L22 27 M9 14 L14 9 L18 12 L23 7',
      t`I teach`,
      t`All lessons, a presenter mode with notes, clips for slides, one file for offline use.`,
      t`See the lessons`,
    ),
    entryCard(
      '#challenges',
      'M7 27 V3 M7 4 H26 L21 10 L26 16 H7',
      t`I want a challenge`,
      t`Break a guarantee with a few faults of your own. The checkers keep the score.`,
      t`See the challenges`,
    ),
    entryCard(
      null,
      'M4 8 H28 M4 16 H14 M20 12 L28 20 M28 12 L20 20 M4 24 H28',
      t`I have a failure`,
      t`Drop its trace (.detcd) anywhere on this page. It opens at the first violation.`,
      t`Choose a trace`,
    ),
    entryCard(
      null,
      'M4 26 V16 H9 V26 M13 26 V8 H18 V26 M22 26 V12 H27 V26',
      t`I have a swarm\u2019s report`,
      t`Drop its results (.jsonl), all shards at once: failures grouped by cause, with links to their runs.`,
      t`Choose results`,
    ),
  ];
}

function icon(path: string): SVGElement {
  return svg(
    'svg',
    { viewBox: '0 0 32 28', width: 32, height: 28, 'aria-hidden': 'true' },
    svg('path', { d: path, class: 'entry-icon' }),
  );
}

/** Renders the scenario list, searchable in the current language and in English. */
function catalogueOf(links: readonly ScenarioLink[]): HTMLElement {
  const list = h('ul', { class: 'try' });
  const found = h('p', { class: 'found', role: 'status' });
  const search = h('input', {
    type: 'search',
    class: 'find',
    placeholder: t`Find: partition, disk, lease \u2026`,
    'aria-label': t`Search scenarios`,
  });
  const render = (): void => {
    const terms = search.value.toLowerCase().split(/\s+/).filter(Boolean);
    const shown = links.filter(({ name, description }) =>
      terms.every((word) => `${name} ${description} ${translated(description)}`.toLowerCase().includes(word)),
    );
    replaceChildren(
      list,
      ...shown.map(({ href, name, description }) =>
        h('li', {}, h('a', { href }, name), h('span', {}, translated(description))),
      ),
    );
    found.textContent =
      shown.length === links.length
        ? t`${links.length} scenarios`
        : t`${shown.length} of ${links.length} scenarios`;
  };
  search.addEventListener('input', render);
  render();
  return h(
    'section',
    { 'aria-labelledby': 'catalogue-title' },
    h(
      'div',
      { class: 'catalogue-head' },
      h('h2', { id: 'catalogue-title' }, t`Run a scenario in your browser`),
      search,
    ),
    found,
    list,
  );
}

/** Shows an error message, without a stack trace. */
function errorBox({ name, reason }: LoadFailure): HTMLElement {
  return h('div', { class: 'error', role: 'alert' }, h('strong', {}, `\u2717 ${name}`), h('p', {}, reason));
}

// --- The form that starts an interactive (live) run

/**
 * Builds the URL that starts a live run. `scenario` is '' for an empty cluster. With `traffic`, its clients
 * put and get continuously.
 */
export function liveAddress(choice: {
  readonly scenario: string;
  readonly traffic: boolean;
  readonly seed: string;
  readonly members: string;
  readonly clients: string;
}): string {
  const params = new URLSearchParams({ live: 'on' });
  const { traffic, ...rest } = choice;
  if (traffic) params.set('traffic', 'on');
  for (const [name, value] of Object.entries(rest)) if (value !== '') params.set(name, value);
  return `#${params.toString()}`;
}

/**
 * The value of the form's option for a fault-free cluster with client traffic. The `+` keeps it from
 * colliding with a scenario name.
 */
const traffic = '+traffic';

/**
 * Renders the form that starts a live run, from an empty cluster or from a scenario with its nemesis running.
 */
export function startForm(scenarios: readonly CatalogueEntry[]): HTMLElement {
  const scenario = h(
    'select',
    { id: 'live-scenario' },
    h('option', { value: '' }, t`nothing but what I do`),
    h('option', { value: traffic }, t`only my own faults, with client traffic`),
    ...scenarios.map(({ name }) => h('option', { value: name }, name)),
  );
  const number = (id: string, low: number, high: number): HTMLInputElement =>
    h('input', { id, type: 'number', min: low, max: high, step: 1, inputmode: 'numeric' });
  const members = number('live-members', 1, 9);
  const clients = number('live-clients', 1, 20);
  const seed = number('live-seed', 0, Number.MAX_SAFE_INTEGER);
  seed.value = '1';
  const suit = (): void => {
    const named = scenario.value === traffic ? busyCluster : scenario.value;
    const entry = scenarios.find(({ name }) => name === named);
    members.value = String(entry?.members ?? 3);
    clients.value = String(entry?.clients ?? 2);
  };
  scenario.addEventListener('change', suit);
  suit();
  const field = (label: string, input: HTMLElement): HTMLElement =>
    h('label', { for: input.id }, h('span', {}, label), input);
  const form = h(
    'form',
    { class: 'live-form', 'aria-labelledby': 'live-title' },
    h('h2', { id: 'live-title' }, t`Or start a cluster and inject your own faults`),
    h(
      'div',
      { class: 'live-fields' },
      field(t`What happens to it`, scenario),
      field(t`Members`, members),
      field(t`Clients`, clients),
      field(t`Seed`, seed),
      h('button', { type: 'submit', class: 'main' }, t`Start it`),
    ),
  );
  form.addEventListener('submit', (event) => {
    event.preventDefault();
    location.hash = liveAddress({
      scenario: scenario.value === traffic ? '' : scenario.value,
      traffic: scenario.value === traffic,
      seed: seed.value,
      members: members.value,
      clients: clients.value,
    });
  });
  return form;
}
