/** Shows lines of code with one of them selected. */
import type { SourceExcerpt } from '../../sim/trace/explanation.ts';
import { type Child, h } from '../drawing/dom.ts';
import { t } from '../model/text.ts';
import { reveal } from './parts.ts';

const keywords =
  'async|await|break|case|catch|class|const|continue|default|defer|else|export|finally|for|func|function|go|if|import|let|new|package|range|return|select|switch|throw|try|var|while|yield';
/** Enough of JavaScript and Go to guide the eye. A real highlighter would add to the size of every report. */
const token = new RegExp(
  String.raw`(?<comment>//.*|^\s*/?\*[\s*/].*)|(?<string>(['"\x60])(?:\\.|[^\\])*?\3)|(?<keyword>\b(?:${keywords})\b)|\.?\w+|\s+|.`,
  'g',
);
const highlightedLengthMax = 500;

export class CodeView {
  readonly element = h('div', {
    class: 'debug-scroller debug-code',
    role: 'listbox',
    tabindex: 0,
    'aria-label': t`Source`,
  });
  private readonly choose: (line: number) => void;
  private shown: SourceExcerpt | undefined;

  /** `choose` gets the line that the user clicks, or moves to with the keys. */
  constructor(choose: (line: number) => void) {
    this.choose = choose;
    this.element.addEventListener('keydown', (event) => {
      const by = { ArrowUp: -1, ArrowDown: 1, PageUp: -10, PageDown: 10, Home: -Infinity, End: Infinity }[
        event.key
      ];
      if (by === undefined || this.shown === undefined) return;
      event.preventDefault();
      const { line, firstLine, lines } = this.shown;
      choose(Math.max(firstLine, Math.min(firstLine + lines.length - 1, line + by)));
    });
  }

  show(excerpt: SourceExcerpt): void {
    const { element } = this;
    const { lines, firstLine, line } = excerpt;
    if (lines !== this.shown?.lines) {
      element.replaceChildren();
      lines.forEach((text, at) => element.append(this.row(text, firstLine + at)));
    }
    this.shown = excerpt;
    const selected = element.children[line - firstLine];
    element.hidden = lines.length === 0;
    element.querySelector('[aria-selected]')?.removeAttribute('aria-selected');
    selected?.setAttribute('aria-selected', 'true');
    element.setAttribute('aria-activedescendant', selected?.id ?? '');
    reveal(element, selected);
  }

  private row(text: string, line: number): HTMLElement {
    return h(
      'div',
      { role: 'option', id: `line-${line}`, class: 'source-line', onclick: () => this.choose(line) },
      h('code', { class: 'line-number' }, String(line)),
      h('code', {}, ...(text.length > highlightedLengthMax ? [text] : highlighted(text))),
    );
  }
}

function highlighted(text: string): Child[] {
  return [...text.matchAll(token)].map((match) => {
    const kind = ['comment', 'string', 'keyword'].find((name) => match.groups?.[name] !== undefined);
    return kind === undefined ? match[0] : h('span', { class: `code-${kind}` }, match[0]);
  });
}
