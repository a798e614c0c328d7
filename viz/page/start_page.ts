/** The page that one sees without a run: what this is, and every way to a run. It is fetched only then. */
import { h, replaceChildren, svg } from '../drawing/dom.ts';
import { phoneShape, Ring } from '../drawing/ring.ts';
import { palettes } from '../drawing/theme.ts';
import { LiveRun } from '../live/live_run.ts';
import { busyCluster } from '../live/live_start.ts';
import { later, t, translated } from '../model/text.ts';
import type { CatalogueEntry } from '../model/worker_protocol.ts';
import { filmAfter, newsAt } from '../panels/stage.ts';
import { languageSwitch, logo } from './header.ts';
import '../style/live.css';
import '../style/pages.css';

/** A file that could not be shown, and why. */
export interface Mistake {
  readonly name: string;
  readonly reason: string;
}

interface StoryLink {
  readonly href: string;
  readonly name: string;
  readonly words: string;
}

/** Runs that fail: a planted bug each, and the checkers that find it. */
const brokenRuns = [
  {
    scenario: 'majority-crash',
    href: '#scenario=recorded-majority-crash&seed=14&bugs=respond-before-fsync',
    name: later('majority-crash, broken'),
    words: later(
      'The same story with a planted bug: members answer before their disks have the data. The checkers find it.',
    ),
  },
  {
    scenario: 'leader-isolated',
    href: '#scenario=recorded-leader-isolated&seed=34&bugs=local-reads',
    name: later('leader-isolated, a stale read'),
    words: later(
      'A leader that was cut off goes on answering reads by itself, with a planted bug: find out why in three minutes.',
    ),
  },
];

/** What a beginner reads here. */
const welcome = () => ({
  headline: t`Watch machines agree. `,
  dare: t`Then break them.`,
  lead: t`Several computers can keep the same data, even if one fails. One program for that is called etcd. detcd simulates it, breaks it, and checks every answer.`,
  wish: t`I want to understand`,
  promise: t`How do computers agree? Five short lessons, from zero.`,
  begin: t`Begin`,
});

/**
 * What one sees without a trace: what this is, four doors for four people, and everything that can be run here. `pick` asks for a file;
 * `scenarios` are none where nothing can be run. What comes with them is added at the end, so that nothing moves.
 */
export function startPage(
  pick: () => void,
  scenarios: Promise<readonly CatalogueEntry[]>,
  mistake: Mistake | null,
): HTMLElement {
  const more = h(
    'nav',
    { class: 'beside-doors', 'aria-label': t`More to see` },
    h('a', { href: '#gallery' }, t`Known bugs, each in its shortest story`),
  );
  const { headline, dare, lead } = welcome();
  // What comes after it has words that a beginner does not know.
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
    mistake === null ? null : errorBox(mistake),
    h('div', { class: 'doors' }, ...doors(pick)),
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
      // The doors work without it.
      runBehind(first).catch(() => undefined);
    }
    card.append(
      h('h2', {}, t`On the command line`),
      h('pre', {}, 'npx detcd run leader-isolated --seed 42 --out runs\nnpx detcd swarm --time 10m'),
    );
  });
  return h('main', { class: 'start front' }, card);
}

function linksTo(scenarios: readonly CatalogueEntry[]): readonly StoryLink[] {
  const isThere = ({ scenario }: (typeof brokenRuns)[number]): boolean =>
    scenarios.some(({ name }) => name === scenario);
  const stories = scenarios.map(({ name, sentence }) => ({
    href: `#scenario=${encodeURIComponent(name)}&seed=1`,
    name,
    words: sentence,
  }));
  return [
    ...brokenRuns
      .filter(isThere)
      .toReversed()
      .map(({ href, name, words }) => ({ href, name: translated(name), words })),
    ...stories,
  ];
}

/** A beginner, a teacher, somebody with a failure, somebody with a swarm's report: one click each. */
function doors(pick: () => void): HTMLElement[] {
  const door = (to: string | null, path: string, name: string, words: string, way: string): HTMLElement => {
    const inside = [icon(path), h('strong', {}, name), h('span', {}, words), h('em', {}, `${way} \u2192`)];
    return to === null
      ? h('button', { type: 'button', class: 'door drop takes', onclick: pick }, ...inside)
      : h('a', { class: 'door', href: to }, ...inside);
  };
  const { wish, promise, begin } = welcome();
  return [
    door(
      '#lesson=agree',
      'M4 6 L16 2 L28 6 L16 10 Z M9 9 V16 C12 19 20 19 23 16 V9 M28 6 V15',
      wish,
      promise,
      begin,
    ),
    door(
      '#lessons',
      'M3 3 H29 V19 H3 Z M16 19 V23 M10 27 L16 23 L22 27 M9 14 L14 9 L18 12 L23 7',
      t`I teach`,
      t`All lessons, a presenter mode with notes, clips for slides, one file for a stick.`,
      t`See the lessons`,
    ),
    door(
      null,
      'M4 8 H28 M4 16 H14 M20 12 L28 20 M28 12 L20 20 M4 24 H28',
      t`I have a failure`,
      t`Drop its trace (.detcd) anywhere on this page. It opens where a guarantee broke.`,
      t`Choose a trace`,
    ),
    door(
      null,
      'M4 26 V16 H9 V26 M13 26 V8 H18 V26 M22 26 V12 H27 V26',
      t`I have a swarm\u2019s report`,
      t`Drop its results (.jsonl), all shards at once: failures by their cause, each a click from its run.`,
      t`Choose results`,
    ),
  ];
}

// --- the cluster behind the headline

const behind = { scenario: 'lesson-leaders-die', seed: '1', options: { durationMs: 120_000 } };
/** By then somebody leads. */
const behindFromNs = 2_200_000_000;
/** So far the run is ahead of its film. */
const aheadNs = 100_000_000;
/** Half of a screen's frames are enough for it. */
const frameMsMin = 30;

/** A live run in everyday words, for as long as the page is shown. It comes last in `place` for the keyboard, and at the top for the eye. */
async function runBehind(place: HTMLElement): Promise<void> {
  const live = await LiveRun.open(behind, null, behindFromNs + aheadNs);
  const picture = svg('svg', { 'aria-hidden': 'true' }) as SVGSVGElement;
  const news = h('span', {});
  let isPlaying = !matchMedia('(prefers-reduced-motion: reduce)').matches;
  let [atNs, lastMs, isFetching] = [behindFromNs, 0, false];
  const go = h('button', { type: 'button', class: 'plain', onclick: () => (isPlaying = !isPlaying) });
  const draw = (): void => {
    const palette = palettes[document.documentElement.dataset['theme'] === 'dark' ? 'dark' : 'light'];
    new Ring(picture, live.model, atNs, {
      palette,
      isUpright: false,
      plain: 'glance',
      phone: phoneShape(picture),
    }).draw();
    news.textContent = newsAt(live.model, atNs, 'glance');
  };
  const turn = (nowMs: number): void => {
    if (!place.isConnected) return live.close();
    requestAnimationFrame(turn);
    const label = isPlaying ? t`Pause` : t`Play`;
    if (go.textContent !== label) go.textContent = label;
    if (!isPlaying || nowMs - lastMs < frameMsMin) return;
    const { model } = live;
    atNs = Math.min(model.durationNs, filmAfter(model, atNs, Math.min(100, nowMs - lastMs), 'glance'));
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
    svg('path', { d: path, class: 'door-line' }),
  );
}

/** Everything that can be run here, found by words of the reader's language, or English ones. */
function catalogueOf(links: readonly StoryLink[]): HTMLElement {
  const list = h('ul', { class: 'try' });
  const found = h('p', { class: 'found', role: 'status' });
  const search = h('input', {
    type: 'search',
    class: 'find',
    placeholder: t`Find: partition, disk, lease \u2026`,
    'aria-label': t`Find scenarios by words`,
  });
  const render = (): void => {
    const words = search.value.toLowerCase().split(/\s+/).filter(Boolean);
    const shown = links.filter(({ name, words: sentence }) =>
      words.every((word) => `${name} ${sentence} ${translated(sentence)}`.toLowerCase().includes(word)),
    );
    replaceChildren(
      list,
      ...shown.map(({ href, name, words: sentence }) =>
        h('li', {}, h('a', { href }, name), h('span', {}, translated(sentence))),
      ),
    );
    found.textContent =
      shown.length === links.length
        ? t`${links.length} stories`
        : t`${shown.length} of ${links.length} stories`;
  };
  search.addEventListener('input', render);
  render();
  return h(
    'section',
    { 'aria-labelledby': 'catalogue-title' },
    h(
      'div',
      { class: 'catalogue-head' },
      h('h2', { id: 'catalogue-title' }, t`Run a story now, in this page`),
      search,
    ),
    found,
    list,
  );
}

/** Never a stack. */
function errorBox({ name, reason }: Mistake): HTMLElement {
  return h('div', { class: 'error', role: 'alert' }, h('strong', {}, `\u2717 ${name}`), h('p', {}, reason));
}

// --- live runs

/** An address that starts a live run. `scenario` is '' for an empty cluster; `traffic`: its clients put and get all the time. */
export function liveAddress(choice: {
  readonly scenario: string;
  readonly traffic: boolean;
  readonly seed: string;
  readonly members: string;
  readonly clients: string;
}): string {
  const words = new URLSearchParams({ live: 'on' });
  const { traffic, ...rest } = choice;
  if (traffic) words.set('traffic', 'on');
  for (const [name, value] of Object.entries(rest)) if (value !== '') words.set(name, value);
  return `#${words.toString()}`;
}

/** No scenario has such a name. */
const traffic = '+traffic';

/** Starts a live run: an empty cluster of some size, or a scenario whose script goes on beside what the person does. */
export function startForm(scenarios: readonly CatalogueEntry[]): HTMLElement {
  const scenario = h(
    'select',
    { id: 'live-scenario' },
    h('option', { value: '' }, t`nothing but what I do`),
    h('option', { value: traffic }, t`nothing, while its clients put and get`),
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
    h('h2', { id: 'live-title' }, t`Or start a cluster, and do to it what you like`),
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
