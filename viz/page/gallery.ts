/** The known bugs as cards; and, beside the run of one of them, its story. */
import { momentText } from '../../sim/base/moment_text.ts';
import { h, replaceChildren } from '../drawing/dom.ts';
import type { RunParts } from '../lessons/player.ts';
import { ask } from '../model/run_source.ts';
import { later, t, translated, translatedMessage } from '../model/text.ts';
import type { Exhibit, Gallery } from '../model/worker_protocol.ts';
import { showViolation } from '../panels/violation_panel.ts';
import { languageSwitch, logo } from './header.ts';
import { MessageError } from '../../sim/base/message.ts';

/** Every known bug as a card, with a filter by family and words. One click runs its script. */
export function galleryPage(gallery: Gallery): HTMLElement {
  const { missing, totals } = gallery;
  const exhibits = gallery.exhibits.map((each) => ({
    ...retold(each),
    words: `${textOf(each)} ${textOf(retold(each))}`,
  }));
  const list = h('ul', { class: 'exhibits' });
  const found = h('p', { class: 'found', role: 'status' });
  const search = h('input', {
    type: 'search',
    class: 'find',
    placeholder: t`Find: fsync, compaction, etcd #15220 \u2026`,
    'aria-label': t`Find bugs by words`,
  });
  let family: string | null = null;
  const render = (): void => {
    const words = search.value.toLowerCase().split(/\s+/).filter(Boolean);
    const shown = exhibits.filter(
      (exhibit) =>
        (family === null || familyOf(exhibit) === family) &&
        words.every((word) => exhibit.words.includes(word)),
    );
    replaceChildren(list, ...shown.map(card));
    found.textContent =
      shown.length === exhibits.length
        ? translatedMessage(totals)
        : t`${shown.length} of ${exhibits.length} bugs`;
  };
  const filters = filterButtons(exhibits, (chosen) => {
    family = chosen;
    render();
  });
  search.addEventListener('input', render);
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
        t`Bugs that etcd, raft and bbolt really had, each behind a switch of this program, each with the shortest story that shows it. Open one: its story is run here and now, and the timeline opens where a guarantee broke.`,
      ),
      h('div', { class: 'gallery-tools' }, search, filters),
      found,
      list,
      ...(missing.length === 0
        ? []
        : [
            h('h2', {}, t`Not here`),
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

/** In the reader's language. `check` stays: it is a name, by which the violation is found. */
export function retold(exhibit: Exhibit): Exhibit {
  const { source, script } = exhibit;
  const told = ['versions', 'title', 'cause', 'guarantee', 'missed', 'lesson'] as const;
  return {
    ...exhibit,
    ...Object.fromEntries(told.map((field) => [field, translated(exhibit[field])])),
    source: source === 'none' ? source : translated(source),
    script: script && { ...script, schedule: script.schedule.map(translated) },
  };
}

function textOf({ id, code, title, source, versions, cause, guarantee, check, lesson }: Exhibit): string {
  return [id, code ?? '', title, source, versions, cause, guarantee, check, lesson].join(' ').toLowerCase();
}

function filterButtons(exhibits: readonly Exhibit[], choose: (family: string | null) => void): HTMLElement {
  const present = families.filter(([letter]) => exhibits.some((exhibit) => familyOf(exhibit) === letter));
  const buttons: HTMLElement[] = [];
  const button = (name: string, family: string | null, count: number): HTMLElement => {
    const made = h(
      'button',
      { type: 'button', class: 'filter', 'aria-pressed': String(family === null) },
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
  const { id, code, title, source, versions, guarantee, check, chance } = exhibit;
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
    h('p', { class: 'exhibit-where' }, source === 'none' ? t`only planted` : `${source} \u00b7 ${versions}`),
    h('p', {}, guarantee),
    h(
      'dl',
      { class: 'facts' },
      ...fact(t`caught by`, check),
      ...(chance === null ? [] : fact(t`by chance`, translatedMessage(chance))),
      ...fact(t`name`, id),
    ),
  );
}

/** The story of a known bug beside its run: promised, the mistake, done, happened, lesson. As `detcd bugs run` tells it. */
export function attachStory(parts: RunParts, english: Exhibit): void {
  const exhibit = retold(english);
  const { session } = parts;
  const { violations } = session.model.info.verdict;
  const at = Math.max(
    0,
    violations.findIndex(({ id }) => id === exhibit.check),
  );
  const seen = violations[at];
  const show = (): void => showViolation(session, at);
  const panel = h(
    'section',
    { class: 'story', 'aria-labelledby': 'story-title', tabindex: -1 },
    h('p', { class: 'lesson-where' }, h('a', { href: '#gallery' }, t`Known bugs`)),
    h('h2', { id: 'story-title' }, exhibit.code === null ? '' : `${exhibit.code}  `, exhibit.title),
    h('p', { class: 'quiet' }, t`${exhibit.source}; versions: ${exhibit.versions}`),
    ...part(t`Promised`, h('p', {}, exhibit.guarantee)),
    ...part(t`The mistake`, h('p', {}, exhibit.cause)),
    ...part(
      t`What was done`,
      h('ol', {}, ...(exhibit.script?.schedule ?? []).map((sentence) => h('li', {}, sentence))),
    ),
    ...part(
      t`What happened`,
      seen?.id === exhibit.check
        ? h('p', { class: 'story-happened' }, translatedMessage(seen))
        : h('p', {}, t`The check \u201c${exhibit.check}\u201d found nothing in this run.`),
      seen?.id !== exhibit.check
        ? null
        : h(
            'button',
            { type: 'button', class: 'strong', onclick: show },
            t`Show it at ${momentText(Math.round(seen.atNs / 1e6) * 1e6)}`,
          ),
      h('p', { class: 'quiet' }, t`Caught by: ${exhibit.check}. ${exhibit.missed}`),
    ),
    ...part(t`Lesson`, h('p', { class: 'lesson-home' }, exhibit.lesson)),
    h('pre', {}, `npx detcd bugs run ${exhibit.code ?? exhibit.id}`),
    withoutIt(exhibit),
  );
  parts.page.classList.add('with-story');
  parts.side.prepend(panel);
  if (seen !== undefined) show();
  parts.announce(`${exhibit.title}. ${translatedMessage(seen)}`);
}

function part(title: string, ...children: readonly (HTMLElement | null)[]): HTMLElement[] {
  return [h('h3', {}, title), ...children.filter((child) => child !== null)];
}

/** The same story on the right program. */
function withoutIt({ script }: Exhibit): HTMLElement {
  const words = new URLSearchParams(script === null ? {} : { scenario: script.scenario, seed: script.seed });
  return h('p', {}, h('a', { href: `#${words.toString()}` }, t`The same story without the bug`));
}

let known: Promise<Gallery> | null = null;

/** Asks the worker for the known bugs, once. Throws an Error whose message is for people. */
export function fetchGallery(): Promise<Gallery> {
  known ??= ask({ type: 'gallery' }, () => undefined).then((answer) => {
    if (answer.type === 'gallery') return answer;
    throw answer.type === 'error'
      ? new MessageError(answer.error)
      : new Error(t`the worker knows of no bugs`);
  });
  known.catch(() => {
    known = null;
  });
  return known;
}

/** The words after `#` that run a bug's script, with its story beside the timeline; null for a bug without a script. */
export function exhibitAddress({ id, script }: Exhibit): string | null {
  if (script === null) return null;
  const { scenario, seed } = script;
  return `#${new URLSearchParams({ scenario, seed, bugs: id, bug: id }).toString()}`;
}

/** Families by the first letter of a bug's code, in the order of the list. */
export const families: readonly (readonly [letter: string, name: string])[] = [
  ['B', later('storage')],
  ['W', later('watch')],
  ['L', later('leases')],
  ['A', later('auth')],
  ['R', 'raft'],
  ['D', later('disk')],
  ['J', 'Jepsen'],
  ['', later('only planted')],
];

export function familyOf({ code }: Pick<Exhibit, 'code'>): string {
  return code === null ? '' : code.charAt(0);
}
