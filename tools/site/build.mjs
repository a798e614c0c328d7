// `npm run site [-- --base /PATH/]`: builds a static site in dist/site, with the docs (VitePress), the API
// reference (TypeDoc), the package's tarball, and the viewer as its home page. docs/README.md is the table of
// contents. A dead link, an undocumented export or an unexported type fails the build.
import { cpSync, existsSync, mkdirSync, readFileSync, readdirSync, rmSync, writeFileSync } from 'node:fs';
import { extname, join } from 'node:path';
import { parseArgs } from 'node:util';
import { build } from '../build_targets.mjs';
import { fail, install, root, run, shell } from '../setup.mjs';

const { base } = parseArgs({ options: { base: { type: 'string', default: '/' } } }).values;
if (!/^\/(?:.*\/)?$/.test(base)) fail(`--base: expected a path that begins and ends with /, got "${base}"`);
const here = join(root, 'tools/site');
const pages = join(here, 'dist');
/** @param {string[]} path */
const read = (...path) => readFileSync(join(...path), 'utf8');
/** @type {{ version: string, description: string, exports: Record<string, { types?: string }> }} */
const manifest = JSON.parse(read(root, 'package.json'));

/**
 * @param {string} path
 * @param {string} text
 */
function write(path, text) {
  mkdirSync(join(pages, path, '..'), { recursive: true });
  writeFileSync(join(pages, path), text);
}

/** Copies the docs. Each README.md becomes its folder's index.md, except at the root, which is the viewer's. */
function copyDocuments() {
  cpSync(join(root, 'docs'), join(pages, 'docs'), {
    recursive: true,
    filter: (path) => !path.endsWith('.md'),
  });
  const inDocs = readdirSync(join(root, 'docs'), { recursive: true, encoding: 'utf8' }).map((name) =>
    join('docs', name),
  );
  for (const path of ['README.md', 'CONTRIBUTING.md', 'CHANGELOG.md', ...inDocs].filter((name) =>
    name.endsWith('.md'),
  ))
    write(
      path === 'README.md' ? 'overview.md' : path.replace('README', 'index'),
      read(root, path)
        .replaceAll(/\]\((?:\.\.\/)*examples(?=\))/g, '$&/index.md')
        .replaceAll(
          /\]\(([^)]*README\.md)/g,
          (_, target) =>
            `](${target.replace('README', join(path, '..', target) === 'README.md' ? 'overview' : 'index')}`,
        ),
    );
  write('examples/index.md', read(root, 'examples/README.md') + exampleSources());
}

/** Returns the examples' source files as Markdown, because the site's readers may not have the repository. */
function exampleSources() {
  const folders = readdirSync(join(root, 'examples')).filter((name) =>
    existsSync(join(root, 'examples', name, 'package.json')),
  );
  return folders
    .map((name) => {
      const files = readdirSync(join(root, 'examples', name)).filter((file) =>
        /\.(?:[jt]s|go|sql)$/.test(file),
      );
      const blocks = files.map(
        (file) => `\`\`\`${extname(file).slice(1)} [${file}]\n${read(root, 'examples', name, file)}\`\`\`\n`,
      );
      return `\n## ${name}\n\n::: code-group\n${blocks.join('')}:::\n`;
    })
    .join('');
}

/** Writes a reference page for each entry point of the package. Returns their sidebar entries. */
async function buildReference() {
  // Import dynamically, because reference.mjs needs TypeDoc, which is not installed until `install` has run.
  const { writeReference } = await import('./reference.mjs');
  const entries = Object.entries(manifest.exports).flatMap(([path, { types }]) =>
    types === undefined ? [] : [{ text: `detcd${path.slice(1)}`, file: join(root, types) }],
  );
  /** @param {string} text */
  const pageOf = (text) => text.replace('/', '-');
  const files = Object.fromEntries(entries.map(({ text, file }) => [pageOf(text), file]));
  if (!(await writeReference(pages, files))) fail('the API reference is incomplete: fix the warnings above');
  return entries.map(({ text }) => ({ text, link: `/reference/${pageOf(text)}` }));
}

/** @param {{ text: string, link: string }[]} reference */
function sidebar(reference) {
  const [, ...sections] = read(root, 'docs/README.md').split('\n## ');
  const groups = sections.map((section) => ({
    text: section.split('\n')[0],
    items: [...section.matchAll(/^- \[(.*?)\]\((.*?)\.md\)/gm)].map(([, text, path]) => ({
      text,
      link: `/docs/${path}`,
    })),
  }));
  return [...groups, { text: 'Types', items: reference }];
}

await build('package');
install(here);
rmSync(pages, { recursive: true, force: true });
copyDocuments();
mkdirSync(join(pages, 'public'));
const tarball = `detcd-${manifest.version}.tgz`;
run('npm', ['pack', '--loglevel=error', '--pack-destination', join(pages, 'public')], {
  shell,
  stdio: ['ignore', 'ignore', 'inherit'],
});
const home = read(root, 'dist/viz/index.html');
const [icon] = /data:image[^"]*/.exec(home) ?? fail('dist/viz/index.html has no icon');
const config = {
  title: 'detcd',
  description: manifest.description,
  base,
  srcExclude: ['public/**'],
  outDir: join(root, 'dist/site'),
  // The docs are plain Markdown, so a placeholder such as <NAME> must not be parsed as HTML.
  markdown: { html: false, attrs: { disable: true } },
  vite: { build: { chunkSizeWarningLimit: 2000 } },
  head: [['link', { rel: 'icon', href: icon }]],
  themeConfig: {
    logo: { src: icon, alt: '' },
    // A target makes VitePress load the page instead of routing to it.
    logoLink: { link: base, target: '_self' },
    nav: [
      { text: 'Overview', link: '/overview' },
      { text: 'Docs', link: '/docs/' },
      { text: 'Examples', link: '/examples/' },
      { text: 'Lessons', link: '/#lessons', target: '_self' },
      { text: 'Download', link: `${base}${tarball}`, target: '_self' },
    ],
    sidebar: sidebar(await buildReference()),
    search: { provider: 'local' },
    outline: [2, 3],
  },
};
write('.vitepress/config.mjs', `export default ${JSON.stringify(config)};\n`);
run(process.execPath, [join(here, 'node_modules/vitepress/bin/vitepress.js'), 'build', pages], {
  // Otherwise VitePress would treat the link to the tarball as a link to a page.
  env: { ...process.env, VITE_EXTRA_EXTENSIONS: 'tgz' },
});
cpSync(join(root, 'dist/viz'), join(root, 'dist/site'), { recursive: true });
writeFileSync(
  join(root, 'dist/site/index.html'),
  home.replace('<title>', `<meta name="detcd-tarball" content="${tarball}" />\n    <title>`),
);
process.stdout.write('the site is in dist/site\n');
