/** The help dialog. Loaded on first use. */
import { h } from '../drawing/dom.ts';
import { fieldNames } from '../model/search_query.ts';
import { t, translated } from '../model/text.ts';
import { commands, setSingleKeys, singleKeysOn } from './commands.ts';
import { fullLegend } from '../panels/legend.ts';

/** Creates the dialog with the keyboard shortcuts, pointer controls, search syntax and legend. */
export function helpDialog(): {
  readonly element: HTMLDialogElement;
  readonly toggle: () => void;
} {
  const rows = commands
    .filter((command) => command.shown !== '')
    .map((command) =>
      h('li', {}, h('kbd', {}, command.shown), h('span', {}, translated(command.description))),
    );
  const dialog = h(
    'dialog',
    { class: 'help', 'aria-labelledby': 'help-title' },
    h('div', { class: 'head-line' }, h('h2', { id: 'help-title' }, t`Keys`), closeButton()),
    h('ul', { class: 'keys' }, ...rows),
    keysChoice(),
    h(
      'p',
      { class: 'quiet' },
      t`Wheel: scroll the lanes, or zoom if they all fit. Ctrl and wheel, or pinch: zoom. Drag or swipe: pan and scroll. Shift and wheel: pan. Click: select. Drag in the bottom strip to choose a time range.`,
    ),
    ...searchHelp(),
    h('h2', {}, t`Legend`),
    h(
      'p',
      { class: 'quiet' },
      t`Detail follows the zoom. Far out, the lanes show faults, leaders and outages. Closer, they show operations, and a band\u2019s number shows its term. Closest, they show messages and fsyncs.`,
    ),
    fullLegend(),
  );
  dialog.addEventListener('click', (event) => {
    if (event.target === dialog) dialog.close();
  });
  return { element: dialog, toggle: () => (dialog.open ? dialog.close() : dialog.showModal()) };
}

function searchHelp(): HTMLElement[] {
  const { node, kind, type, key, op, term, drop, event } = fieldNames();
  const filters = [
    [`${node}:n1,n2`, t`on these lanes`],
    [`${kind}:send`, t`of this kind of event`],
    [`${type}:MsgVote`, t`messages of this type`],
    [`${key}:/a*`, t`operations on these keys; * is any text`],
    [`${op}:17`, t`the events of this operation`],
    [`${term}:3`, t`with this term`],
    [`${drop}:${t`yes`}`, t`where a message is dropped`],
    [`${event}:120`, t`the event with this number`],
    ['t:1s..2s', t`in this range of time`],
  ];
  return [
    h('h2', {}, t`Search syntax`),
    h(
      'p',
      { class: 'quiet' },
      t`Type any text of an event\u2019s row. If no row has it as a phrase, rows with all of its words match. Filters narrow the search. Commas, or the same filter twice, give alternatives.`,
    ),
    h(
      'ul',
      { class: 'keys search-syntax' },
      ...filters.map(([example, meaning]) => h('li', {}, h('code', {}, example), h('span', {}, meaning))),
    ),
  ];
}

function keysChoice(): HTMLElement {
  const input = h('input', { id: 'single-keys', type: 'checkbox', checked: singleKeysOn() });
  input.addEventListener('change', () => setSingleKeys(input.checked));
  const label = t`enable single-character shortcuts (arrows, Home, Enter and Esc always work)`;
  return h('label', { for: 'single-keys', class: 'keys-choice' }, input, h('span', {}, label));
}

function closeButton(): HTMLElement {
  const button = h('button', { type: 'button', class: 'close', 'aria-label': t`Close` }, '\u00d7');
  button.addEventListener('click', () => button.closest('dialog')?.close());
  return button;
}
