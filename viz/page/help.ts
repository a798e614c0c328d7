/** The help dialog. Loaded on first use. */
import { h } from '../drawing/dom.ts';
import type { RunModel } from '../model/run_model.ts';
import { t, translated } from '../model/text.ts';
import { commands, setSingleKeys, singleKeysOn } from './commands.ts';
import { legend } from './legend.ts';

/** Creates the dialog with the keyboard shortcuts, pointer controls and legend. */
export function helpDialog(model: RunModel): {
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
      t`Wheel: zoom. Drag, or Shift and wheel: pan. Click: select. Drag in the bottom strip to choose a time range.`,
    ),
    h('h2', {}, t`Legend`),
    legend(model, 'all'),
    h(
      'p',
      { class: 'quiet' },
      model.members.length > 0 ? t`A band\u2019s colour and number show the term. ` : null,
      t`Lost messages end at a cross. Red marks faults.`,
    ),
  );
  dialog.addEventListener('click', (event) => {
    if (event.target === dialog) dialog.close();
  });
  return { element: dialog, toggle: () => (dialog.open ? dialog.close() : dialog.showModal()) };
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
