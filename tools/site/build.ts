// `npm run site`: builds a static site in dist/site. It has the viewer and the docs as `detcd view` serves them
// (cli/docs), and the package's tarball. A dead link fails the build.
import { cpSync, mkdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { parseArgs } from 'node:util';
import { build } from '../build_targets.ts';
import { fail, root, run, shell } from '../setup.ts';
import { deadLinks } from './dead_links.ts';

parseArgs({ options: {} });
const site = join(root, 'dist/site');
const read = (...path: string[]) => readFileSync(join(...path), 'utf8');
const manifest: { version: string } = JSON.parse(read(root, 'package.json'));

await build('package');
// This module needs packages that the build may only just have installed.
const { DocsSite } = await import('../../cli/docs/site.ts');
const docs = await DocsSite.read();
const files = new Map<string, Buffer>();
for (const path of docs.paths)
  files.set(path, (await docs.file(path)) ?? fail(`the docs list ${path}, but have no such file.`));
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
const metas = `<meta name="detcd-docs" /><meta name="detcd-tarball" content="detcd-${manifest.version}.tgz" />`;
writeFileSync(join(site, 'index.html'), read(site, 'index.html').replace('</head>', `${metas}</head>`));
process.stdout.write('the site is in dist/site\n');
