/**
 * The script of the docs' pages, whose HTML comes from cli/docs. The docs are only in English, so nothing in
 * this directory is translated.
 */
import { h } from '../drawing/dom.ts';
import { Theme } from '../drawing/theme.ts';
import { SearchDialog } from './search_dialog.ts';
import '../style/base.css';
import '../style/docs.css';

// The script runs before the body is parsed, so that the page never shows in the wrong theme.
const theme = new Theme(new URLSearchParams(location.search).get('theme'));

addEventListener('DOMContentLoaded', () => {
  const search = new SearchDialog(document.body.dataset['root'] ?? '');
  onClick('.open-search', () => search.open());
  onClick('.theme', () => theme.toggle());
  onClick('.menu', (button) => (button.ariaExpanded = String(button.ariaExpanded !== 'true')));
  addEventListener('keydown', (event) => {
    if (event.key !== 'k' || !(event.ctrlKey || event.metaKey)) return;
    event.preventDefault();
    search.open();
  });
  const current = document.querySelector<HTMLElement>('.sidebar details [aria-current]');
  current?.closest('.sidebar')?.scrollTo(0, current.offsetTop - innerHeight / 2);
  // Browsers offer the clipboard only to secure pages, which those of `detcd view --host` are not.
  if (isSecureContext) addCopyButtons();
});

function onClick(selector: string, act: (button: Element) => void): void {
  const button = document.querySelector(selector);
  button?.addEventListener('click', () => act(button));
}

/** Adds a button to each block that holds a file or commands rather than output. */
function addCopyButtons(): void {
  for (const code of document.querySelectorAll(
    '.code:not([data-language="console"], [data-language="text"]) code',
  )) {
    const button = h('button', { type: 'button', 'aria-live': 'polite' }, 'Copy');
    const label = (text: string) => (): void => void (button.textContent = text);
    button.addEventListener('click', () => {
      navigator.clipboard.writeText(code.textContent).then(label('Copied'), label('Not copied'));
    });
    button.addEventListener('blur', label('Copy'));
    code.closest('.code')?.append(button);
  }
}
