/**
 * The HTML of the docs' pages. Every URL is relative, so that a site works under any path. viz/docs has the
 * style sheet and the script.
 */
import { posix } from 'node:path';
import {
  type Contents,
  type ContentsEntry,
  type ContentsSection,
  contentsPath,
  entriesOf,
  isGenerated,
} from './contents.ts';
import { escaped, pagePathOf, passagesOf, renderMarkdown, slugOf } from './markdown.ts';

/** The Markdown of all pages, by their path in the package. */
export type Documents = ReadonlyMap<string, string>;

const logo = `<svg xmlns="http://www.w3.org/2000/svg" viewBox="0 0 32 32" width="30" height="30" aria-hidden="true">\
<rect x="2" y="5" width="28" height="5" rx="2.5" fill="#403cc1" class="logo-a"/>\
<rect x="8" y="13.5" width="22" height="5" rx="2.5" fill="#d38200" class="logo-b"/>\
<rect x="2" y="22" width="17" height="5" rx="2.5" fill="#403cc1" class="logo-a"/>\
<path d="M6 10 L12 22" class="logo-line"/></svg>`;

const joined = <Item>(items: readonly Item[], render: (item: Item) => string): string =>
  items.map(render).join('');

/** The page for one of the documents. */
export class DocsPage {
  private readonly path: string;
  private readonly documents: Documents;
  private readonly contents: Contents;
  /** The relative URL of the viewer, ending with a slash. */
  private readonly root: string;

  constructor(path: string, documents: Documents, contents: Contents) {
    this.path = path;
    this.documents = documents;
    this.contents = contents;
    this.root = `${posix.relative(posix.dirname(`/${path}`), '/') || '.'}/`;
  }

  render(): string {
    const { root, path } = this;
    const markdown = this.documents.get(path) ?? '';
    const passages = passagesOf(markdown);
    const outline = joined(
      passages.filter(({ depth }) => depth > 1),
      ({ depth, heading, anchor }) => `<a class="depth-${depth}" href="#${anchor}">${escaped(heading)}</a>`,
    );
    const main =
      path === contentsPath
        ? this.landing()
        : `<main id="page-content"${isGenerated(path) ? ' class="reference"' : ''}>${this.html(markdown)}${this.neighbours()}</main>
${outline && `<nav class="outline" aria-label="On this page"><b>On this page</b>${outline}</nav>`}`;
    return `<!doctype html>
<html lang="en"><head><meta charset="utf-8"><meta name="viewport" content="width=device-width, initial-scale=1">
<title>${escaped(passages[0]?.heading ?? path)} · detcd</title>
<link rel="icon" href="data:image/svg+xml,${encodeURIComponent(logo)}">
<link rel="stylesheet" href="${root}docs.css"><script src="${root}docs.js"></script></head>
<body data-root="${root}"><header><a class="skip" href="#page-content">Skip to the content</a>
<button type="button" class="menu" aria-expanded="false" aria-controls="page-contents">Menu</button>
<a class="logo" href="${root}">${logo}<b>detcd</b></a>
<button type="button" class="open-search">Search<kbd aria-hidden="true">Ctrl K</kbd></button>
<nav aria-label="Main">${this.mainLinks()}</nav>
<button type="button" class="theme" title="Light or dark" aria-label="Light or dark">\u25d0</button></header>
<div class="columns${path === contentsPath ? ' landing' : ''}">${this.sidebar()}${main}</div></body></html>
`;
  }

  private urlOf(path: string): string {
    return this.root + pagePathOf(path);
  }

  /**
   * Renders Markdown of this page. A link to a document, or to a folder with a README, leads to its page. One
   * to detcd's source becomes plain text, because the package does not have those files.
   */
  private html(markdown: string): string {
    return renderMarkdown(markdown, (target) => {
      const [file = '', anchor = ''] = target.split(/(?=#)/);
      const path = posix.join(posix.dirname(this.path), file);
      if (/^(?:core|sim|scenarios)\//.test(path)) return null;
      const found = [path, posix.join(path, 'README.md')].find((each) => this.documents.has(each));
      return found === undefined ? target : this.urlOf(found) + anchor;
    });
  }

  private link({ path, title }: Omit<ContentsEntry, 'summary'>): string {
    const current = path === this.path ? ' aria-current="page"' : '';
    return `<a href="${this.urlOf(path)}"${current}>${escaped(title)}</a>`;
  }

  private mainLinks(): string {
    const inViewer = joined(
      ['Lessons', 'Challenges', 'Scenarios'],
      (name) => `<a href="${this.root}#${name.toLowerCase()}">${name}</a>`,
    );
    return inViewer + this.link({ path: contentsPath, title: 'Docs' });
  }

  /** Lists all pages. Only the section of this page is unfolded, or else the first one. */
  private sidebar(): string {
    const { sections } = this.contents;
    const open =
      sections.find((each) => entriesOf(each).some(({ path }) => path === this.path)) ?? sections[0];
    const folds = joined(sections, (section) => {
      const links = joined(
        section.groups,
        ({ title, entries }) =>
          (title && `<b>${escaped(title)}</b>`) + joined(entries, (each) => this.link(each)),
      );
      return `<details${section === open ? ' open' : ''}><summary>${escaped(section.title)}</summary>${links}</details>`;
    });
    return `<nav class="sidebar" id="page-contents" aria-label="Documentation"><p>${this.mainLinks()}</p>${folds}</nav>`;
  }

  private neighbours(): string {
    const entries = this.contents.sections.flatMap(entriesOf);
    const at = entries.findIndex(({ path }) => path === this.path);
    const link = (rel: string, label: string, entry?: ContentsEntry): string =>
      entry === undefined
        ? ''
        : `<a rel="${rel}" href="${this.urlOf(entry.path)}"><span>${label}</span>${escaped(entry.title)}</a>`;
    const links = link('prev', 'Previous', entries[at - 1]) + link('next', 'Next', entries[at + 1]);
    return at < 0 ? '' : `<nav class="neighbours" aria-label="Previous and next page">${links}</nav>`;
  }

  // --- The landing page

  private landing(): string {
    const { introduction, sections } = this.contents;
    const parts = joined(
      sections,
      (section) => `<section><h2 id="${slugOf(section.title)}">${escaped(section.title)}</h2>
${this.html(section.introduction)}${this.directory(section)}</section>`,
    );
    return `<main id="page-content"><div class="introduction">${this.html(introduction)}</div>${parts}</main>`;
  }

  /** Shows a group as cards if each of its pages has a picture, and otherwise as a list. */
  private directory({ groups }: ContentsSection): string {
    const boxes = joined(groups, ({ title, entries }) => {
      const isIllustrated = entries.every(({ path }) => this.pictureOf(path) !== undefined);
      const items = joined(entries, (entry) => {
        const picture = isIllustrated
          ? `<img loading="lazy" alt="" src="${this.pictureOf(entry.path)}">`
          : '';
        return `<li>${picture}${this.link(entry)}${this.html(entry.summary)}</li>`;
      });
      const heading = title && `<h3>${escaped(title)}</h3>`;
      return `<div class="${isIllustrated ? 'cards' : 'list'}">${heading}<ul>${items}</ul></div>`;
    });
    return `<div class="directory">${boxes}</div>`;
  }

  /** Returns the URL of a document's first picture. */
  private pictureOf(path: string): string | undefined {
    const target = /^!\[.*\]\((.*\.png)\)/m.exec(this.documents.get(path) ?? '')?.[1];
    return target && this.root + posix.join(posix.dirname(path), target);
  }
}
