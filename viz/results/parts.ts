/** The small elements that the sections of the results page share. */
import { type Child, h } from '../drawing/dom.ts';
import { formatCount, t, translatable } from '../model/text.ts';
import type { SubjectResults } from '../../sim/trace/summary/results.ts';

/** The names of the statuses. */
export const statusLabels: Readonly<Record<SubjectResults['status'], string>> = {
  failed: translatable('failed'),
  usage: translatable('usage error'),
  internal: translatable('internal error'),
  inconclusive: translatable('inconclusive'),
  unfinished: translatable('unfinished'),
  passed: translatable('passed'),
  notApplicable: translatable('not applicable'),
};

/** Returns a titled section, or null if it has no content. */
export function section(title: string, hint: string, content: readonly Child[]): HTMLElement | null {
  if (!content.some(Boolean)) return null;
  return h('section', {}, h('h2', {}, title), h('p', { class: 'quiet' }, hint), ...content);
}

/** Like `section`, but folded away. */
export function folded(title: string, ...content: readonly Child[]): HTMLElement | null {
  return content.some(Boolean)
    ? h('details', { class: 'folded' }, h('summary', {}, title), ...content)
    : null;
}

/** Returns a table that scrolls sideways, or null if it has no rows. The first cell names each row. */
export function table(heads: readonly string[], rows: readonly (readonly Child[])[]): HTMLElement | null {
  if (rows.length === 0) return null;
  const head = h('tr', {}, ...heads.map((text) => h('th', { scope: 'col' }, text)));
  const body = rows.map(([name, ...cells]) =>
    h('tr', {}, h('th', { scope: 'row' }, name), ...cells.map((cell) => h('td', {}, cell))),
  );
  const room = {
    class: 'table-room',
    tabindex: 0,
    role: 'group',
    'aria-label': t`Table: ${heads.join(', ')}`,
  };
  return h('div', room, h('table', {}, h('thead', {}, head), h('tbody', {}, ...body)));
}

/** Returns a table of counts by name, the rarest first. */
export function countTable(heads: readonly string[], counts: Readonly<Record<string, number>>): Child {
  const sorted = Object.entries(counts).toSorted(([, a], [, b]) => a - b);
  return table(
    heads,
    sorted.map(([name, count]) => [name, formatCount(count)]),
  );
}

/** Returns a bar with its text, such as "5 of 6 runs". */
export function shareOfRuns(count: number, runs: number): HTMLElement {
  const bar = h('i', { style: `--share: ${count === 0 ? 0 : Math.max(2, (100 * count) / runs)}%` });
  return h(
    'span',
    { class: count === 0 ? 'run-share never' : 'run-share' },
    bar,
    t`${formatCount(count)} of ${runs} runs`,
  );
}

/** Returns the position to which a key moves in a list whose last position is `last`, if it does. */
export function positionAfter(key: string, at: number, last: number): number | undefined {
  const next = {
    ArrowLeft: at - 1,
    ArrowDown: at - 1,
    ArrowRight: at + 1,
    ArrowUp: at + 1,
    Home: 0,
    End: last,
  }[key];
  return next === undefined ? undefined : Math.max(0, Math.min(last, next));
}

/** Makes the buttons of a group one stop of the Tab key, within which the arrow keys move. */
export function withArrowKeys(group: HTMLElement): HTMLElement {
  const buttons = [...group.querySelectorAll('button')];
  for (const button of buttons.slice(1)) button.tabIndex = -1;
  group.addEventListener('keydown', (event) => {
    const current = event.target as HTMLButtonElement;
    const next = buttons[positionAfter(event.key, buttons.indexOf(current), buttons.length - 1) ?? -1];
    if (next === undefined || event.altKey) return;
    event.preventDefault();
    for (const button of buttons) button.tabIndex = button === next ? 0 : -1;
    next.focus();
  });
  return group;
}
