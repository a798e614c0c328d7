/**
 * The start page, shown when no run is open. It is also the home page of the documentation site. Loaded on
 * demand.
 */
import { button, h, svg } from '../drawing/dom.ts';
import type { Theme } from '../drawing/theme.ts';
import { workerClass } from '../model/run_source.ts';
import { latestLessonKey, readStored } from '../model/storage.ts';
import { reasonOf, t } from '../model/text.ts';
import { languageSwitch, logo } from './header.ts';
import { runHomeCluster } from './home_cluster.ts';
import { exampleSection } from './home_example.ts';
import '../style/pages.css';
import '../style/home.css';

/** A file that could not be opened, and the reason. */
export interface LoadFailure {
  readonly name: string;
  readonly reason: string;
}

/**
 * Returns a link to a page of the documentation. A server that has the docs says so in a `<meta>` element. A
 * saved file or a copy of the viewer alone gets no link.
 */
function docsLink(page: string, label: string): HTMLElement[] {
  const hasDocs = document.querySelector('meta[name="detcd-docs"]') !== null;
  return hasDocs ? [h('a', { href: `docs/${page}.html` }, label)] : [];
}

/** Returns the link to the first lesson. For a learner who has begun, it then leads to their place. */
function lessonsLink(): HTMLElement {
  const link = h('a', { href: '#lesson=agree', class: 'filled' }, t`Start the lessons`);
  const leadOn = async (): Promise<void> => {
    const href = (await import('./lesson_list.ts')).continueAddress();
    if (href !== null) Object.assign(link, { href, textContent: t`Continue the lessons` });
  };
  if (readStored(latestLessonKey) !== null) leadOn().catch(() => undefined);
  return link;
}

/**
 * Renders the introduction with a live cluster, a failing test, and links to the other pages. `pick` opens
 * the file picker. Aborting `stop` ends the cluster's simulator.
 */
export function startPage(
  pick: () => void,
  failure: LoadFailure | null,
  theme: Theme,
  stop: AbortSignal,
): HTMLElement {
  const cluster = h('section', { class: 'home-cluster', 'aria-label': t`Live machines` });
  // The picture has the same facts for screen readers.
  const timeline = h('div', { class: 'home-timeline', inert: true });
  const hasSimulator = workerClass() !== undefined;
  if (hasSimulator)
    runHomeCluster(cluster, timeline, theme, stop).catch((error: unknown) =>
      cluster.append(errorBox({ name: t`Live machines`, reason: reasonOf(error) })),
    );
  const card = h(
    'div',
    { class: 'wide-card' },
    h(
      'div',
      { class: 'first-screen' },
      topBar(theme),
      failure === null ? null : errorBox(failure),
      h('div', { class: 'hero' }, introduction(), cluster, timeline),
    ),
    exampleSection([
      ...docsLink('tutorials/test-your-service', t`Test your service`),
      ...docsLink('tutorials/test-a-postgres-service', t`Test with PostgreSQL`),
    ]),
    installCommands(),
    h('h2', {}, t`Teach and explore`),
    h('div', { class: 'entry-cards' }, ...entryCards(pick)),
    hasSimulator ? moreLinks() : null,
  );
  return h('main', { class: 'start front' }, card);
}

function moreLinks(): HTMLElement {
  return h(
    'nav',
    { class: 'more-links', 'aria-label': t`More to see` },
    h(
      'a',
      { href: '#scenario=recorded-leader-isolated&seed=34&bugs=local-reads' },
      t`A stale read: find out why in three minutes`,
    ),
    h('a', { href: '#inside' }, t`Inside one member: WAL, page cache and B+tree`),
  );
}

function topBar(theme: Theme): HTMLElement {
  return h(
    'nav',
    { class: 'home-bar', 'aria-label': t`Main` },
    logo(),
    h('a', { href: '#lessons' }, t`Lessons`),
    h('a', { href: '#challenges', class: 'if-wide' }, t`Challenges`),
    h('a', { href: '#scenarios', class: 'if-wide' }, t`Scenarios`),
    ...docsLink('index', t`Docs`),
    languageSwitch(),
    button('\u25d0', t`Light or dark`, () => theme.toggle()),
  );
}

function introduction(): HTMLElement {
  return h(
    'div',
    { class: 'headline' },
    h('h1', {}, t`Watch machines agree. `, h('br', {}), t`Then break them.`),
    h(
      'p',
      { class: 'lead' },
      t`Several computers can keep the same data, even if one fails. One program for that is called etcd, and its method is called Raft. detcd simulates it, or your own program, breaks it, and replays every failure exactly.`,
    ),
    h(
      'p',
      { class: 'home-actions' },
      lessonsLink(),
      ...docsLink('tutorials/test-your-service', t`Test my program`),
    ),
  );
}

/**
 * Renders the commands that install detcd from the server of this page, which names its tarball in a `<meta>`
 * element. Returns null if the server has none.
 */
function installCommands(): HTMLElement | null {
  const tarball = document.querySelector<HTMLMetaElement>('meta[name="detcd-tarball"]');
  if (tarball === null) return null;
  const { href } = new URL(tarball.content, location.href);
  // npm records the source of a package, and the address of `detcd view` does not last. `npm pack` downloads.
  const commands = tarball.hasAttribute('data-temporary')
    ? `npm pack ${href}\nnpm install --save-dev ./${tarball.content}`
    : `npm install --save-dev ${href}`;
  return h(
    'div',
    { class: 'home-install' },
    h('pre', {}, h('code', {}, commands)),
    h(
      'p',
      {},
      t`For vitest, Jest and other test runners. `,
      ...docsLink('how-to/install', t`How to install`),
    ),
  );
}

/** Returns one entry point for each kind of visitor. */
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
      h('em', {}, `${way}\u00a0\u2192`),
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
      '#live=on',
      'M18 3 L8 16 H15 L13 25 L24 11 H17 Z',
      t`I want a live cluster`,
      t`Send requests, crash members and partition the network by hand.`,
      t`Start a cluster`,
    ),
    entryCard(
      '#challenges',
      'M7 27 V3 M7 4 H26 L21 10 L26 16 H7',
      t`I want a challenge`,
      t`Break a guarantee with a few faults of your own. The checkers keep the score.`,
      t`See the challenges`,
    ),
    entryCard(
      '#scenarios',
      'M4 5 H28 M4 14 H14 M4 23 H14 M20 12 L29 18 L20 24 Z',
      t`I want to run a scenario`,
      t`Partitions, crashes and disk faults, on etcd and on models of other systems.`,
      t`See the scenarios`,
    ),
    entryCard(
      '#gallery',
      'M16 3 L30 26 H2 Z M16 11 V17 M16 21 V22',
      t`I want to see real bugs`,
      t`Known bugs of etcd, each with a minimal scenario that reproduces it.`,
      t`See the known bugs`,
    ),
    entryCard(
      null,
      'M4 8 H28 M4 16 H14 M20 12 L28 20 M28 12 L20 20 M4 24 H28',
      t`I have a file`,
      t`Drop a run\u2019s trace (.detcd) or a swarm\u2019s results (.jsonl) anywhere on this page.`,
      t`Choose a file`,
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

/** Shows an error message, without a stack trace. */
function errorBox({ name, reason }: LoadFailure): HTMLElement {
  return h('div', { class: 'error', role: 'alert' }, h('strong', {}, `\u2717 ${name}`), h('p', {}, reason));
}
