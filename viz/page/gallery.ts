/** The gallery of known bugs, and the panel that describes a bug next to its run. */
import { formatVirtualTime } from '../../sim/base/format_values.ts';
import { h, replaceChildren } from '../drawing/dom.ts';
import type { RunParts } from '../lessons/player.ts';
import { pageAddress } from '../model/address.ts';
import { callWorker, linkParams } from '../model/run_source.ts';
import { translatable, t, translated, translatedMessage } from '../model/text.ts';
import type { Exhibit, Gallery } from '../model/worker_protocol.ts';
import { eventOfViolation, showViolation } from '../panels/violation_panel.ts';
import { languageSwitch, logo } from './header.ts';

/**
 * Shows each known bug as a card, filterable by family and keyword. Clicking a card's title runs the scenario
 * that reproduces the bug.
 */
export function galleryPage(gallery: Gallery): HTMLElement {
  const { missing, totals } = gallery;
  const exhibits = gallery.exhibits.map((each) => ({
    ...translateExhibit(each),
    searchText: `${textOf(each)} ${textOf(translateExhibit(each))}`,
  }));
  const list = h('ul', { class: 'exhibits' });
  const found = h('p', { class: 'found', role: 'status' });
  const search = h('input', {
    type: 'search',
    class: 'find',
    placeholder: t`Find: fsync, compaction, etcd #15220 \u2026`,
    'aria-label': t`Search bugs`,
    value: linkParams(new URL(location.href)).get('find') ?? '',
  });
  // The address keeps the search, so that Back from a bug returns to it.
  const linked = pageAddress.values.oneOf(
    'family',
    families.map(([letter]) => familyParam(letter)),
  );
  let family = families.find(([letter]) => familyParam(letter) === linked)?.[0] ?? null;
  const render = (): void => {
    const terms = search.value.toLowerCase().split(/\s+/).filter(Boolean);
    const shown = exhibits.filter(
      (exhibit) =>
        (family === null || familyOf(exhibit) === family) &&
        terms.every((word) => exhibit.searchText.includes(word)),
    );
    replaceChildren(list, ...shown.map(card));
    found.textContent =
      shown.length === exhibits.length
        ? translatedMessage(totals)
        : t`${shown.length} of ${exhibits.length} bugs`;
  };
  const filters = filterButtons(exhibits, family, (chosen) => {
    family = chosen;
    render();
  });
  search.addEventListener('input', render);
  // Only a link away needs the address, and some browsers limit how often it may change.
  list.addEventListener('click', () =>
    pageAddress.set({ find: search.value || null, family: family === null ? null : familyParam(family) }),
  );
  render();
  return h(
    'main',
    { class: 'start gallery' },
    h(
      'div',
      { class: 'wide-card' },
      h('a', { href: '#', class: 'home', 'aria-label': t`detcd: start page` }, logo()),
      languageSwitch(),
      h('h1', {}, t`Known bugs`),
      h(
        'p',
        { class: 'lead' },
        t`Real bugs from etcd, raft and bbolt. Each can be injected into detcd and has a minimal scenario that reproduces it. Open one to run it in your browser and jump to the violation.`,
      ),
      h('div', { class: 'gallery-tools' }, search, filters),
      found,
      list,
      ...(missing.length === 0
        ? []
        : [
            h('h2', {}, t`Not reproduced`),
            h(
              'ul',
              { class: 'missing' },
              ...missing.map(({ code, title, why }) =>
                h('li', {}, h('strong', {}, `${code}  ${translated(title)}. `), translated(why)),
              ),
            ),
          ]),
    ),
  );
}

/**
 * Translates a known bug's description into the current language. `check` stays untranslated, because it is
 * the id of the violated property.
 */
export function translateExhibit(exhibit: Exhibit): Exhibit {
  const { source, script } = exhibit;
  const translatedFields = ['versions', 'title', 'cause', 'guarantee', 'missed', 'lesson'] as const;
  return {
    ...exhibit,
    ...Object.fromEntries(translatedFields.map((field) => [field, translated(exhibit[field])])),
    source: source === 'none' ? source : translated(source),
    script: script && { ...script, schedule: script.schedule.map(translated) },
  };
}

function textOf({ id, code, title, source, versions, cause, guarantee, check, lesson }: Exhibit): string {
  return [id, code ?? '', title, source, versions, cause, guarantee, check, lesson].join(' ').toLowerCase();
}

/** Returns a family's value in the address. */
const familyParam = (letter: string): string => letter || 'synthetic';

function filterButtons(
  exhibits: readonly Exhibit[],
  chosen: string | null,
  choose: (family: string | null) => void,
): HTMLElement {
  const present = families.filter(([letter]) => exhibits.some((exhibit) => familyOf(exhibit) === letter));
  const buttons: HTMLElement[] = [];
  const button = (name: string, family: string | null, count: number): HTMLElement => {
    const made = h(
      'button',
      { type: 'button', class: 'filter', 'aria-pressed': String(family === chosen) },
      name,
      h('span', { class: 'filter-count' }, String(count)),
    );
    made.addEventListener('click', () => {
      for (const other of buttons) other.setAttribute('aria-pressed', String(other === made));
      choose(family);
    });
    buttons.push(made);
    return made;
  };
  return h(
    'div',
    { class: 'filters', role: 'group', 'aria-label': t`Family` },
    button(t`all`, null, exhibits.length),
    ...present.map(([letter, name]) =>
      button(translated(name), letter, exhibits.filter((exhibit) => familyOf(exhibit) === letter).length),
    ),
  );
}

function card(exhibit: Exhibit): HTMLElement {
  const { id, code, title, source, versions, guarantee, check, randomSearch } = exhibit;
  const address = exhibitAddress(exhibit);
  const fact = (name: string, value: string): HTMLElement[] => [h('dt', {}, name), h('dd', {}, value)];
  return h(
    'li',
    { class: 'exhibit' },
    h(
      'h2',
      { class: 'exhibit-title' },
      code === null ? null : h('span', { class: 'exhibit-code' }, code),
      address === null ? title : h('a', { href: address }, title),
    ),
    h('p', { class: 'exhibit-where' }, source === 'none' ? t`synthetic` : `${source} \u00b7 ${versions}`),
    h('p', {}, guarantee),
    h(
      'dl',
      { class: 'facts' },
      ...fact(t`caught by`, check),
      ...(randomSearch === null ? [] : fact(t`random search`, translatedMessage(randomSearch))),
      ...fact(t`name`, id),
    ),
  );
}

/**
 * Adds a panel that describes a known bug to the page of the run that reproduces it. The panel has the same
 * content as the output of `detcd etcd bugs run`: the broken guarantee, the cause, the fault schedule, the
 * violation and the lesson to learn.
 */
export function attachBugPanel(parts: RunParts, english: Exhibit): void {
  const exhibit = translateExhibit(english);
  const { session } = parts;
  const { violations } = session.model.info.verdict;
  const at = Math.max(
    0,
    violations.findIndex(({ id }) => id === exhibit.check),
  );
  const seen = violations[at];
  const { seed } = session.model.info;
  const event = seen === undefined ? -1 : eventOfViolation(session.model, seen);
  const show = (): void => {
    showViolation(session, at);
    session.reveal(event);
    session.select(event);
  };
  const panel = h(
    'section',
    { class: 'bug-panel', 'aria-labelledby': 'bug-title', tabindex: -1 },
    h('p', { class: 'lesson-where' }, h('a', { href: '#gallery' }, t`Known bugs`)),
    h('h2', { id: 'bug-title' }, exhibit.code === null ? '' : `${exhibit.code}  `, exhibit.title),
    h('p', { class: 'quiet' }, t`${exhibit.source}; versions: ${exhibit.versions}`),
    ...part(t`Guarantee`, h('p', {}, exhibit.guarantee)),
    ...part(t`The bug`, h('p', {}, exhibit.cause)),
    ...part(
      t`Fault schedule`,
      h('ol', {}, ...(exhibit.script?.schedule ?? []).map((step) => h('li', {}, step))),
    ),
    ...part(
      t`What happened`,
      seen?.id === exhibit.check
        ? h('p', { class: 'bug-violation' }, translatedMessage(seen))
        : h('p', {}, t`The check \u201c${exhibit.check}\u201d found nothing in this run.`),
      seen?.id !== exhibit.check
        ? null
        : h(
            'button',
            { type: 'button', class: 'strong', onclick: show },
            t`Show it at ${formatVirtualTime(Math.round((session.model.trace.timesNs[event] ?? 0) / 1e6) * 1e6)}`,
          ),
      h('p', { class: 'quiet' }, t`Caught by: ${exhibit.check}. ${exhibit.missed}`),
    ),
    ...part(t`Lesson`, h('p', { class: 'lesson-home' }, exhibit.lesson)),
    h(
      'pre',
      {},
      `npx detcd etcd bugs run ${exhibit.code ?? exhibit.id}${seed === exhibit.script?.seed ? '' : ` --seed ${seed}`}`,
    ),
    linkWithoutBug(exhibit, seed),
  );
  parts.page.classList.add('with-bug-panel');
  parts.side.prepend(panel);
  // The address may have restored a selection.
  if (seen !== undefined && session.selected < 0) show();
  parts.announce(`${exhibit.title}. ${translatedMessage(seen)}`);
}

function part(title: string, ...children: readonly (HTMLElement | null)[]): HTMLElement[] {
  return [h('h3', {}, title), ...children.filter((child) => child !== null)];
}

/** Links to the same scenario without the bug. */
function linkWithoutBug({ script }: Exhibit, seed: string): HTMLElement {
  const params = new URLSearchParams(script === null ? {} : { scenario: script.scenario, seed });
  return h('p', {}, h('a', { href: `#${params.toString()}` }, t`The same scenario without the bug`));
}

let known: Promise<Gallery> | null = null;

/** Fetches the known bugs from the worker and caches them. Throws an Error with a user-facing message. */
export function fetchGallery(): Promise<Gallery> {
  known ??= callWorker({ type: 'gallery' });
  known.catch(() => {
    known = null;
  });
  return known;
}

/**
 * Returns the URL fragment that runs a bug's script and shows its description, or null if it has no script.
 */
export function exhibitAddress({ id, script }: Exhibit): string | null {
  if (script === null) return null;
  const { scenario, seed } = script;
  return `#${new URLSearchParams({ scenario, seed, bugs: id, bug: id }).toString()}`;
}

/**
 * The families of known bugs, in display order. A bug's family is the first letter of its code, such as W for
 * W1.
 */
export const families: readonly (readonly [letter: string, name: string])[] = [
  ['B', translatable('storage')],
  ['W', translatable('watch')],
  ['L', translatable('leases')],
  ['A', translatable('auth')],
  ['R', 'raft'],
  ['D', translatable('disk')],
  ['J', 'Jepsen'],
  ['', translatable('synthetic')],
];

export function familyOf({ code }: Pick<Exhibit, 'code'>): string {
  return code === null ? '' : code.charAt(0);
}
