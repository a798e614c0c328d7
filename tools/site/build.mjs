// `npm run site`: builds a static site in dist/site. It has the viewer and the docs as `detcd view` serves them
// (cli/docs), the API reference (TypeDoc) and the package's tarball. A dead link, an undocumented export or an
// unexported type fails the build.
import { cpSync, mkdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { pathToFileURL } from 'node:url';
import { parseArgs } from 'node:util';
import { build } from '../build_targets.mjs';
import { fail, install, root, run, shell } from '../setup.mjs';
import { deadLinks } from './dead_links.mjs';

parseArgs({ options: {} });
const here = join(root, 'tools/site');
const site = join(root, 'dist/site');
/** @param {string[]} path */
const read = (...path) => readFileSync(join(...path), 'utf8');
/** @type {{ version: string, exports: Record<string, { types?: string }> }} */
const manifest = JSON.parse(read(root, 'package.json'));

/** Returns the Markdown of a page for each entry point, and of a table of contents that also lists those. */
async function apiReference() {
  // Import dynamically, because reference.mjs needs TypeDoc, which is not installed until `install` has run.
  const { writeReference } = await import('./reference.mjs');
  const entries = Object.entries(manifest.exports).flatMap(([path, { types }]) => {
    const name = `detcd${path.slice(1)}`;
    const about = `the exports of \`${name}\``;
    return types === undefined
      ? []
      : [{ name, about, page: name.replace('/', '-'), file: join(root, types) }];
  });
  entries.push({
    name: 'Nested types',
    about: 'the types inside the exported ones, which cannot be imported',
    page: 'nested-types',
    file: join(root, 'dist/types/sim/api/nested_types.d.ts'),
  });
  const pages = join(here, 'dist');
  rmSync(pages, { recursive: true, force: true });
  if (!(await writeReference(pages, Object.fromEntries(entries.map(({ page, file }) => [page, file])))))
    fail('the API reference is incomplete: fix the warnings above');
  const items = entries.map(({ name, page, about }) => `- [${name}](../api/${page}.md): ${about}\n`);
  return new Map(entries.map(({ page }) => [`api/${page}.md`, read(pages, 'reference', `${page}.md`)])).set(
    'docs/README.md',
    `${read(root, 'docs/README.md')}\n## API\n\n${items.join('')}`,
  );
}

await build('package');
install(here);
const { DocsSite } = await import(pathToFileURL(join(root, 'dist/cli/docs/site.js')).href);
const docs = await DocsSite.read(await apiReference());
/** @type {Map<string, Buffer>} */
const files = new Map();
for (const path of docs.paths) files.set(path, await docs.file(path));
const dead = deadLinks(files);
if (dead.length > 0) fail(`the site has dead links:\n${dead.join('\n')}`);

rmSync(site, { recursive: true, force: true });
cpSync(join(root, 'dist/viz'), site, { recursive: true });
for (const [path, content] of files) {
  mkdirSync(dirname(join(site, path)), { recursive: true });
  writeFileSync(join(site, path), content);
}
run('npm', ['pack', '--loglevel=error', '--ignore-scripts', '--pack-destination', site], {
  shell,
  stdio: ['ignore', 'ignore', 'inherit'],
});
const tarball = `<meta name="detcd-tarball" content="detcd-${manifest.version}.tgz" />`;
writeFileSync(join(site, 'index.html'), read(site, 'index.html').replace('</head>', `${tarball}</head>`));
process.stdout.write('the site is in dist/site\n');
