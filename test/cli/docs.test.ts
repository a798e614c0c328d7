/** The docs as a website. */
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, it } from 'vitest';
import { DocsSite } from '../../cli/docs/site.ts';
import { readViewerFile } from '../../cli/shared/viewer_files.ts';
import { deadLinks } from '../../tools/site/dead_links.ts';
import { root } from '../tidy/sources.ts';

const site = await DocsSite.read();
const textOf = async (path: string): Promise<string> => String(await site.file(path));

it('has no dead link, anchor or picture', { tags: 'slow' }, async () => {
  const files = await Promise.all(
    site.paths.map(async (path) => [path, await site.file(path)] as [string, Buffer]),
  );
  expect(deadLinks(new Map(files))).toEqual([]);
});

it('detects a missing page, a missing anchor and a link that leaves the site', () => {
  const links = [
    'a.html#here',
    'a.html#gone',
    'b.html',
    '../../docs/a.html',
    '../#lessons',
    'https://etcd.io/',
  ];
  const page = `<h1 id="here"></h1>${links.map((link) => `<a href="${link}">`).join('')}`;
  expect(deadLinks(new Map([['docs/a.html', Buffer.from(page)]]))).toEqual(
    links.slice(1, 4).map((link) => `docs/a.html: ${link}`),
  );
});

it('lists every document in the navigation, and marks the current one', async () => {
  const sidebar = /<nav class="sidebar"[^]*?<\/nav>/.exec(await textOf('docs/how-to/swarm.html'))?.[0] ?? '';
  const pages = site.paths.filter((path) => /^docs\/.*\.html$/.test(path));
  expect(pages.filter((path) => !sidebar.includes(`href="../../${path}"`))).toEqual([]);
  expect(sidebar).toMatch(/<details open>(?:(?!<details).)*swarm\.html" aria-current/);
});

it('shows a group of illustrated pages as cards on the landing page', async () => {
  const contents = '## Start\n\n- [Chaos](tutorials/first-chaos-run.md): a run';
  const own = await DocsSite.read(new Map([['docs/README.md', contents]]));
  expect(String(await own.file('docs/index.html'))).toMatch(/class="directory"><div class="cards">.*<img /);
});

it("highlights code, and shows an example's sources", async () => {
  expect(await textOf('examples/retries/index.html')).toMatch(
    /retries\.test\.ts[^]*class="hljs-keyword">import/,
  );
});

it('treats HTML in a document as text, and numbers repeated headings', async () => {
  const own = await DocsSite.read(new Map([['docs/own.md', '# Own\n\n## Twice\n\n<NAME> x\n\n## Twice']]));
  expect(String(await own.file('docs/own.html'))).toMatch(/id="twice"[^]*&lt;NAME>[^]*id="twice-1"/);
});

it('serves every page of the docs that the start page links to', { tags: 'slow' }, async () => {
  const source = readFileSync(join(root, 'viz/page/start_page.ts'), 'utf8');
  const paths = [...source.matchAll(/docsLink\('([^']+)'/g)].map(([, page]) => `/docs/${page}.html`);
  expect(paths.length).toBeGreaterThan(3);
  const pages = await Promise.all(paths.map(readViewerFile));
  expect(paths.filter((_, at) => !String(pages[at]).includes('<h1 id='))).toEqual([]);
});
