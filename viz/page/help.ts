/** The help dialog. Loaded on first use. */
import { h } from '../drawing/dom.ts';
import { t, translated } from '../model/text.ts';
import { commands, setSingleKeys, singleKeysOn } from './commands.ts';
import { fullLegend } from './legend.ts';

/** Creates the dialog with the keyboard shortcuts, pointer controls and legend. */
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
      t`Wheel: zoom. Drag, or Shift and wheel: pan. Click: select. Drag in the bottom strip to choose a time range.`,
    ),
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
