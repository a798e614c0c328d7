// `npm run site [-- --base /PATH/]`: one folder for any static host, dist/site. It has the documents (VitePress), a reference made from the
// package's types (TypeDoc), the live page, and the package itself. docs/README.md is the table of contents; a link that leads nowhere fails the build.
import { cpSync, existsSync, mkdirSync, readFileSync, readdirSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { parseArgs } from 'node:util';
import { fail, install, root, run, shell } from '../setup.mjs';

const { base } = parseArgs({ options: { base: { type: 'string', default: '/' } } }).values;
if (!/^\/(?:.*\/)?$/.test(base)) fail(`--base: expected a path that begins and ends with /, got "${base}"`);
const here = join(root, 'tools/site');
const pages = join(here, 'dist');
const read = (...path) => readFileSync(join(...path), 'utf8');
const manifest = JSON.parse(read(root, 'package.json'));

function write(path, text) {
  mkdirSync(join(pages, path, '..'), { recursive: true });
  writeFileSync(join(pages, path), text);
}

/** Folders have an index here, where a repository has a README. */
function copyDocuments() {
  cpSync(join(root, 'docs'), join(pages, 'docs'), {
    recursive: true,
    filter: (path) => !path.endsWith('.md'),
  });
  const inDocs = readdirSync(join(root, 'docs'), { recursive: true }).map((name) => join('docs', name));
  for (const path of ['README.md', 'CONTRIBUTING.md', 'CHANGELOG.md', ...inDocs].filter((name) =>
    name.endsWith('.md'),
  ))
    write(path.replace('README', 'index'), read(root, path).replaceAll('README.md)', 'index.md)'));
  write('examples/index.md', read(root, 'examples/README.md') + exampleSources());
  write('index.md', read(pages, 'index.md').replace('](examples)', '](examples/index.md)'));
  write(
    'docs/tutorials/test-your-service.md',
    read(pages, 'docs/tutorials/test-your-service.md').replace('](../examples)', '](../examples/index.md)'),
  );
}

/** Who reads the site has no repository to look into. */
function exampleSources() {
  const folders = readdirSync(join(root, 'examples')).filter((name) =>
    existsSync(join(root, 'examples', name, 'package.json')),
  );
  return folders
    .map((name) => {
      const files = readdirSync(join(root, 'examples', name)).filter((file) => /\.[jt]s$/.test(file));
      const blocks = files.map((file) => `\`\`\`ts [${file}]\n${read(root, 'examples', name, file)}\`\`\`\n`);
      return `\n## ${name}\n\n::: code-group\n${blocks.join('')}:::\n`;
    })
    .join('');
}

/** A page for each export of the package. Returns their entries of the sidebar. */
async function writeReference() {
  const { Application } = await import('typedoc');
  const entries = Object.entries(manifest.exports).filter(([, { types }]) => types !== undefined);
  const names = entries.map(([path]) => `detcd${path.slice(1)}`);
  const entryPoints = entries.map(([, { types }], at) => {
    const file = `entries/${names[at].replace('/', '-')}.d.ts`;
    write(
      file,
      `/** @module ${names[at].replace('/', '-')} */\nexport * from '../../../../${types.replace('.d.ts', '.js')}';\n`,
    );
    return join(pages, file);
  });
  const compilerOptions = { module: 'nodenext', target: 'es2023', strict: true, types: [] };
  write('entries/tsconfig.json', JSON.stringify({ compilerOptions }));
  const typedoc = await Application.bootstrapWithPlugins({
    entryPoints,
    tsconfig: join(pages, 'entries/tsconfig.json'),
    plugin: [import.meta.resolve('typedoc-plugin-markdown').replace('file://', '')],
    out: join(pages, 'reference'),
    name: 'Types',
    router: 'module',
    entryFileName: 'index',
    readme: 'none',
    disableSources: true,
    excludePrivate: true,
    hidePageHeader: true,
    hideBreadcrumbs: true,
    useCodeBlocks: true,
    excludeExternals: true,
    groupOrder: ['Functions', 'Variables', 'Interfaces', '*'],
    validation: { notExported: false },
    logLevel: 'Warn',
  });
  await typedoc.generateOutputs((await typedoc.convert()) ?? fail('TypeDoc could not read the types'));
  return names.map((text) => ({ text, link: `/reference/${text.replace('/', '-')}` }));
}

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

await import('../build.mjs');
install(here);
rmSync(pages, { recursive: true, force: true });
copyDocuments();
cpSync(join(root, 'dist/viz'), join(pages, 'public/page'), { recursive: true });
run('npm', ['pack', '--loglevel=error', '--pack-destination', join(pages, 'public')], {
  shell,
  stdio: ['ignore', 'ignore', 'inherit'],
});
const config = {
  title: 'detcd',
  description: manifest.description,
  base,
  srcExclude: ['public/**'],
  outDir: join(root, 'dist/site'),
  // The documents are plain Markdown: <NAME> is a word there.
  markdown: { html: false, attrs: { disable: true } },
  vite: { build: { chunkSizeWarningLimit: 2000 } },
  themeConfig: {
    nav: [
      { text: 'Documents', link: '/docs/' },
      { text: 'Examples', link: '/examples/' },
      { text: 'Live page', link: '/page/index.html', target: '_self' },
      { text: 'Download', link: `${base}detcd-${manifest.version}.tgz`, target: '_self' },
    ],
    sidebar: sidebar(await writeReference()),
    search: { provider: 'local' },
    outline: [2, 3],
  },
};
write('.vitepress/config.mjs', `export default ${JSON.stringify(config)};\n`);
run(process.execPath, [join(here, 'node_modules/vitepress/bin/vitepress.js'), 'build', pages], {
  // Else a link to the package would be taken for one to a page.
  env: { ...process.env, VITE_EXTRA_EXTENSIONS: 'tgz' },
});
process.stdout.write('the site is in dist/site\n');
