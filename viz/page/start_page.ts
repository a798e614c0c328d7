/** The start page, shown when no run is open. Loaded on demand. */
import { h, replaceChildren, svg } from '../drawing/dom.ts';
import { Ring } from '../drawing/ring.ts';
import { palettes } from '../drawing/theme.ts';
import { LiveRun } from '../live/live_run.ts';
import { busyCluster } from '../live/live_start.ts';
import { translatable, t, translated } from '../model/text.ts';
import type { CatalogueEntry } from '../model/worker_protocol.ts';
import { advancePlayback, newsAt } from '../panels/stage.ts';
import { languageSwitch, logo } from './header.ts';
import '../style/live.css';
import '../style/pages.css';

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

/** The introduction, written for beginners. */
const welcome = () => ({
  headline: t`Watch machines agree. `,
  dare: t`Then break them.`,
  lead: t`Several computers can keep the same data, even if one fails. One program for that is called etcd. detcd simulates it, breaks it, and checks every answer.`,
  wish: t`I want to understand`,
  pitch: t`How do computers agree? Five short lessons, from zero.`,
  begin: t`Begin`,
});

/**
 * Renders the introduction, four cards that link to the main features, and the scenario catalogue. `pick`
 * opens the file picker. `scenarios` resolves to an empty list if there is no simulator. Content that needs
 * `scenarios` is appended at the end of the page, to avoid layout shifts.
 */
export function startPage(
  pick: () => void,
  scenarios: Promise<readonly CatalogueEntry[]>,
  failure: LoadFailure | null,
): HTMLElement {
  const more = h(
    'nav',
    { class: 'more-links', 'aria-label': t`More to see` },
    h('a', { href: '#gallery' }, t`Known bugs, each with a minimal scenario`),
  );
  const { headline, dare, lead } = welcome();
  // The first screen avoids technical terms. The content below it uses them.
  const first = h(
    'div',
    { class: 'first-screen' },
    h(
      'div',
      { class: 'headline' },
      logo(),
      h('h1', {}, headline, h('br', {}), dare),
      h('p', { class: 'lead' }, lead),
    ),
    failure === null ? null : errorBox(failure),
    h('div', { class: 'entry-cards' }, ...entryCards(pick)),
    languageSwitch(),
    h('h2', {}, t`More, for those who know the subject \u2193`),
  );
  const card = h('div', { class: 'wide-card' }, first, more);
  void scenarios.then((found) => {
    if (found.length > 0) {
      more.append(
        h(
          'a',
          { href: '#scenario=recorded-leader-isolated&seed=34&bugs=local-reads' },
          t`A stale read: find out why in three minutes`,
        ),
        h('a', { href: '#live=on' }, t`An empty cluster, live`),
      );
      card.append(startForm(found), catalogueOf(linksTo(found)));
      // The animation is decorative, so ignore its errors.
      runBehind(first).catch(() => undefined);
    }
    card.append(
      h('h2', {}, t`On the command line`),
      h('pre', {}, 'npx detcd run leader-isolated --seed 42 --out runs\nnpx detcd swarm --time 10m'),
    );
  });
  return h('main', { class: 'start front' }, card);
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
 * Returns one entry point each for beginners, teachers, users with a failing trace and users with swarm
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
  const { wish, pitch, begin } = welcome();
  return [
    entryCard(
      '#lesson=agree',
      'M4 6 L16 2 L28 6 L16 10 Z M9 9 V16 C12 19 20 19 23 16 V9 M28 6 V15',
      wish,
      pitch,
      begin,
    ),
    entryCard(
      '#lessons',
      'M3 3 H29 V19 H3 Z M16 19 V23 M10 27 L16 23 L22 27 M9 14 L14 9 L18 12 L23 7',
      t`I teach`,
      t`All lessons, a presenter mode with notes, clips for slides, one file for offline use.`,
      t`See the lessons`,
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

// --- The animated cluster next to the headline

const behind = { scenario: 'lesson-leaders-die', seed: '1', options: { durationMs: 120_000 } };
/** The virtual time at which the start page's animation begins. The cluster has elected a leader by then. */
const behindFromNs = 2_200_000_000;
/** The virtual time by which the simulation stays ahead of the animation. */
const aheadNs = 100_000_000;
/** Limits the animation to about 30 frames per second. */
const frameMsMin = 30;

/**
 * Runs a simulated cluster and animates it until the start page closes. The animation is appended last, so
 * that it comes last in tab order, and CSS moves it to the top.
 */
async function runBehind(place: HTMLElement): Promise<void> {
  const live = await LiveRun.open(behind, null, behindFromNs + aheadNs);
  const picture = svg('svg', { 'aria-hidden': 'true' }) as SVGSVGElement;
  const news = h('span', {});
  let isPlaying = !matchMedia('(prefers-reduced-motion: reduce)').matches;
  let [atNs, lastMs, isFetching] = [behindFromNs, 0, false];
  const go = h('button', { type: 'button', class: 'plain', onclick: () => (isPlaying = !isPlaying) });
  const draw = (): void => {
    const palette = palettes[document.documentElement.dataset['theme'] === 'dark' ? 'dark' : 'light'];
    new Ring(picture, live.model, atNs, { palette, plain: 'glance' }).draw();
    news.textContent = newsAt(live.model, atNs, 'glance');
  };
  const turn = (nowMs: number): void => {
    if (!place.isConnected) return live.close();
    requestAnimationFrame(turn);
    const label = isPlaying ? t`Pause` : t`Play`;
    if (go.textContent !== label) go.textContent = label;
    if (!isPlaying || nowMs - lastMs < frameMsMin) return;
    const { model } = live;
    atNs = Math.min(model.durationNs, advancePlayback(model, atNs, Math.min(100, nowMs - lastMs), 'glance'));
    if (live.over && atNs >= model.durationNs) atNs = behindFromNs;
    lastMs = nowMs;
    if (!isFetching && model.durationNs - atNs < aheadNs) {
      isFetching = true;
      void live.until(() => false, aheadNs).finally(() => (isFetching = false));
    }
    draw();
  };
  place.append(h('div', { class: 'behind' }, picture, h('p', {}, h('b', {}, t`live`), news, go)));
  draw();
  turn(performance.now());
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
