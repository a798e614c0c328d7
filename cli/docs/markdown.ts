/** Renders the docs' Markdown as HTML, and splits it into passages for the search. */
import highlighter from 'highlight.js/lib/core';
import bash from 'highlight.js/lib/languages/bash';
import go from 'highlight.js/lib/languages/go';
import shell from 'highlight.js/lib/languages/shell';
import sql from 'highlight.js/lib/languages/sql';
import typescript from 'highlight.js/lib/languages/typescript';
import xml from 'highlight.js/lib/languages/xml';
import { Marked, Renderer, type Token, type Tokens } from 'marked';

for (const [name, language] of Object.entries({ bash, go, shell, sql, typescript, xml }))
  highlighter.registerLanguage(name, language);
highlighter.registerAliases('js', { languageName: 'typescript' });

export const escaped = (text: string): string =>
  text.replaceAll('&', '&amp;').replaceAll('<', '&lt;').replaceAll('"', '&quot;');

/** Returns the path of the web page for a Markdown file. The root's index.html is the viewer. */
export const pagePathOf = (path: string): string =>
  path === 'README.md' ? 'overview.html' : path.replace(/README\.md$/, 'index.md').replace(/\.md$/, '.html');

/** A heading of the first three levels, and the text up to the next one. */
export interface Passage {
  readonly depth: number;
  readonly heading: string;
  /** The heading's id. */
  readonly anchor: string;
  /** Plain text, without code blocks. */
  readonly text: string;
  /** The text of its code blocks. */
  readonly code: string;
  /** Other words for its heading, from a comment such as `<!-- keywords: split brain, netsplit -->`. */
  readonly keywords?: string;
  /** In a reference, the identifier, flag or command that it documents. */
  readonly name?: string;
  /** Set for a definition in the glossary. */
  readonly isTerm?: true;
}

/** Returns the anchor that GitHub gives the first heading with this text. */
export const slugOf = (heading: string): string =>
  heading
    .toLowerCase()
    .replaceAll(/[^\w -]/g, '')
    .replaceAll(' ', '-');

/** Returns a function that gives each heading of a document its anchor. Repeated headings are numbered. */
function uniqueAnchors(): (heading: string) => string {
  const taken = new Set<string>();
  return (heading) => {
    const slug = slugOf(heading);
    let anchor = slug;
    for (let count = 1; taken.has(anchor); count++) anchor = `${slug}-${count}`;
    taken.add(anchor);
    return anchor;
  };
}

const isComment = (html: string): boolean => html.startsWith('<!--');

function plainText(tokens: readonly Token[]): string {
  return tokens.map(textOf).join('');
}

function textOf(token: Token): string {
  const { type, text = '', tokens } = token as Tokens.Generic & { text?: string };
  if (type === 'code' || type === 'image' || type === 'space' || type === 'br' || isComment(text)) return ' ';
  if (type === 'list') return (token as Tokens.List).items.map((item) => `${textOf(item)} `).join('');
  if (type === 'table')
    return (token as Tokens.Table).rows
      .map((row) => `${row.map((cell) => plainText(cell.tokens)).join(' · ')} `)
      .join('');
  return tokens === undefined ? text : plainText(tokens);
}

/** Returns the text of inline Markdown. */
export const withoutMarkup = (markdown: string): string => plainText(new Marked().lexer(markdown));

const inOneLine = (text: string): string => text.replaceAll(/\s+/g, ' ').trim();

/** Returns the items of a list or the rows of a table, if each starts with code, such as an option. */
function definitionsIn(token: Token): string[] {
  const { items = [], rows = [] } = token as Partial<Pick<Tokens.List, 'items'> & Pick<Tokens.Table, 'rows'>>;
  const all = [...items.map((item) => [item]), ...rows];
  return all.every(([first]) => first?.text.startsWith('`'))
    ? all.map((cells) => inOneLine(cells.map(({ tokens }) => plainText(tokens)).join(' · ')))
    : [];
}

/**
 * Splits a document at its headings. A reference's members and flags, and the glossary's terms, are passages
 * too.
 */
export function passagesOf(markdown: string, isReference = false): Passage[] {
  const anchorOf = uniqueAnchors();
  const passages: { -readonly [Key in keyof Passage]: Passage[Key] }[] = [];
  const listed: Passage[] = [];
  for (const token of new Marked().lexer(markdown)) {
    const { depth = Infinity } = token as Partial<Tokens.Heading>;
    const anchor = token.type === 'heading' ? anchorOf(textOf(token)) : '';
    const text = inOneLine(textOf(token));
    const definitions = isReference ? definitionsIn(token) : [];
    const keywords = /^<!-- keywords: (.*) -->/.exec(token.raw)?.[1];
    const last = passages.at(-1);
    const term = last?.heading === 'Glossary' ? /^\*\*(.+?)\.\*\*/.exec(token.raw)?.[1] : undefined;
    if (depth <= 3) {
      const named = isReference && { name: text.replace('()', '') };
      passages.push({ depth, heading: text, anchor, text: '', code: '', ...named });
    } else if (last === undefined) continue;
    else if (keywords !== undefined) last.keywords = keywords;
    else if (token.type === 'code') last.code += `${(token as Tokens.Code).text}\n`;
    else if (term !== undefined)
      listed.push({ ...last, depth: 4, heading: term, text, code: '', keywords: '', isTerm: true });
    else if (definitions.length === 0) last.text = `${last.text} ${text}`.trim();
    else
      for (const definition of definitions) {
        const name = /^(?:-\w, )?([\w-]*)/.exec(definition)?.[1] ?? '';
        listed.push({
          ...last,
          depth: 4,
          heading: `${last.heading} › ${name}`,
          name,
          text: definition,
          code: '',
        });
      }
  }
  return [...passages, ...listed];
}

/** Renders a document. `resolve` maps the target of each link to its URL, or to null for plain text. */
export function renderMarkdown(markdown: string, resolve: (target: string) => string | null): string {
  const anchorOf = uniqueAnchors();
  const marked = new Marked({
    renderer: {
      link(token) {
        const href = resolve(token.href);
        if (href === null) return this.parser.parseInline(token.tokens);
        return Renderer.prototype.link.call(this, { ...token, href });
      },
      heading({ depth, tokens }) {
        const id = escaped(anchorOf(plainText(tokens)));
        const html = this.parser.parseInline(tokens);
        const linked = depth === 1 || html.includes('<a ') ? html : `<a href="#${id}">${html}</a>`;
        return `<h${depth} id="${id}">${linked}</h${depth}>\n`;
      },
      // Code and tables scroll sideways, so they must be reachable by keyboard.
      code({ text, lang: language = '' }) {
        const isKnown = highlighter.getLanguage(language) !== undefined;
        const html = isKnown ? highlighter.highlight(text, { language }).value : escaped(text);
        return `<div class="code" data-language="${escaped(language)}"><pre tabindex="0"><code>${html}</code></pre></div>\n`;
      },
      table(token) {
        return `<div class="table" tabindex="0">${Renderer.prototype.table.call(this, token)}</div>\n`;
      },
      image: ({ href, text }) =>
        `<a class="picture" href="${escaped(href)}"><img src="${escaped(href)}" alt="${escaped(text)}"></a>`,
      // The docs are plain Markdown, so a placeholder such as <NAME> is text.
      html: ({ text }) => (isComment(text) ? '' : escaped(text)),
    },
  });
  return marked.parse(markdown, { async: false });
}
