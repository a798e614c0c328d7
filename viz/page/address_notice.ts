/** The notice that lists the values of the address that the page has refused. */
import { button, h } from '../drawing/dom.ts';
import { t } from '../model/text.ts';

let notice: HTMLElement | null = null;

/** Shows the messages above any page, until the user closes them. An empty list removes the notice. */
export function showRefusals(messages: readonly string[], close: () => void): void {
  notice?.remove();
  if (messages.length === 0) return;
  notice = h(
    'aside',
    { class: 'address-notice', 'aria-label': t`The address` },
    h(
      'div',
      { role: 'alert' },
      h('strong', {}, t`This part of the address was not used`),
      ...messages.map((message) => h('p', {}, message)),
    ),
    button('\u00d7', t`Close`, close),
  );
  document.body.append(notice);
}
