/**
 * The docs and examples that ship with the package, as web pages, so that the viewer's links to them work
 * offline. Each has the path of its file. `docs/NAME.html` is the same page as `docs/NAME.md`, as on the
 * documentation site.
 */
import { readdir, readFile, stat } from 'node:fs/promises';
import { posix } from 'node:path';
import { Marked } from 'marked';
import { packageRoot } from '../../core/host/package_root.ts';

/** No segment starts with a dot, so a path cannot leave the package. A file system may ignore case. */
const allowedPath = /^(?:\/(?!node_modules\b|runs\b)\w[\w.-]*)+\/?$/i;

const style = `
  :root { color-scheme: light dark; --line: #8884; }
  body { max-width: 52rem; margin: 0 auto; padding: 1rem; font: 16px/1.6 system-ui, sans-serif; }
  a { color: light-dark(#403cc1, #7aa0ff); }
  nav { display: flex; gap: 1.5rem; padding-bottom: 0.8rem; border-bottom: 1px solid var(--line); }
  nav a:first-child { margin-right: auto; font-weight: 700; }
  code { font: 0.88em ui-monospace, Menlo, Consolas, monospace; }
  pre { padding: 0.8rem 1rem; overflow: auto; border-radius: 8px; background: #8882; line-height: 1.4; }
  table { display: block; overflow: auto; border-collapse: collapse; }
  th, td { padding: 0.3rem 0.7rem; border: 1px solid var(--line); text-align: left; vertical-align: top; }
  img { max-width: 100%; }`;

const escaped = (text: string): string => text.replaceAll('&', '&amp;').replaceAll('<', '&lt;');

/** Returns the anchor that GitHub gives a heading. */
const anchorOf = (heading: string): string =>
  heading
    .toLowerCase()
    .replaceAll(/[^\w -]/g, '')
    .replaceAll(' ', '-');

const markdown = new Marked({
  renderer: {
    heading({ depth, text, tokens }) {
      return `<h${depth} id="${anchorOf(text)}">${this.parser.parseInline(tokens)}</h${depth}>\n`;
    },
    // The docs are plain Markdown, so a placeholder such as <NAME> is text.
    html: ({ text }) => (text.startsWith('<!--') ? '' : escaped(text)),
  },
});

function pageOf(path: string, title: string, body: string): Buffer {
  const root = posix.relative(posix.dirname(`${path}x`), '/') || '.';
  const links = { detcd: '', Lessons: '#lessons', Docs: 'docs/README.md', Examples: 'examples/README.md' };
  const nav = Object.entries(links).map(([label, target]) => `<a href="${root}/${target}">${label}</a>`);
  return Buffer.from(`<!doctype html>
<html lang="en"><meta charset="utf-8"><meta name="viewport" content="width=device-width, initial-scale=1">
<title>${escaped(title)} · detcd</title><link rel="icon" href="data:,"><style>${style}</style>
<nav>${nav.join('')}</nav><main>${body}</main></html>`);
}

async function render(path: string): Promise<Buffer> {
  const url = new URL(`.${path}`, packageRoot);
  if (/\.(?:png|gif)$/.test(path)) return readFile(url);
  if ((await stat(url)).isDirectory()) {
    const folder = path.endsWith('/') ? '' : `${posix.basename(path)}/`;
    const names = (await readdir(url)).filter((name) => allowedPath.test(`/${name}`));
    const items = names.map((name) => `<li><a href="${folder}${name}">${name}</a></li>`);
    return pageOf(path, path.slice(1), `<h1>${path.slice(1)}</h1><ul>${items.join('')}</ul>`);
  }
  const text = await readFile(url, 'utf8');
  return path.endsWith('.md')
    ? pageOf(path, /^# (.*)/m.exec(text)?.[1] ?? path, markdown.parse(text, { async: false }))
    : pageOf(path, path.slice(1), `<h1>${path.slice(1)}</h1><pre><code>${escaped(text)}</code></pre>`);
}

/** Returns the page or picture at a URL's path, or null if there is none. */
export async function readDocsFile(path: string): Promise<Buffer | null> {
  if (!allowedPath.test(path)) return null;
  return render(path.replace(/\/index\.html$/, '/README.md').replace(/\.html$/, '.md')).catch(() => null);
}
