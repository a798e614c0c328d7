/**
 * Builds the viewer. Besides index.html, it writes standalone.html, which has its script and styles inlined
 * and a placeholder for a trace.
 *
 * standalone.html contains `tracePlaceholder` exactly once. `detcd run` replaces it with the base64 of a
 * trace file, gzipped or not. The result opens from file:// without network requests. Base64 has no '$' or
 * '<', so it needs no escaping in String.replace or HTML.
 */
import { existsSync, readdirSync, readFileSync } from 'node:fs';
import { fileURLToPath } from 'node:url';
import MessageFormat from '@messageformat/core';
import compileModule from '@messageformat/core/compile-module.js';
import { build, defineConfig, type Plugin } from 'vite';

type Texts = Record<string, string>;

const tracePlaceholder = '__DETCD_TRACE__';
const page = 'index.html';

/** A Vite plugin that adds standalone.html to the build. `root` is the viewer's source directory. */
function standalonePage(root: string): Plugin {
  return {
    name: 'detcd-standalone-page',
    async generateBundle() {
      const source = await wholePage(root);
      check(source);
      this.emitFile({ type: 'asset', fileName: 'standalone.html', source });
    },
  };
}

/**
 * Builds the viewer a second time, as a single HTML file. Lazily loaded modules and the web worker that loads
 * traces are inlined.
 */
async function wholePage(root: string): Promise<string> {
  const built = await build({
    root,
    base: './',
    configFile: false,
    logLevel: 'warn',
    plugins: [workerInside(), catalogues()],
    worker: { format: 'es', rolldownOptions: { output: { codeSplitting: false } } },
    build: {
      write: false,
      target: 'es2023',
      modulePreload: false,
      rolldownOptions: { output: { codeSplitting: false }, checks: { pluginTimings: false } },
    },
  });
  if (Array.isArray(built) || !('output' in built))
    throw new Error('standalone page: expected Vite to return a single build result');
  const html = built.output.find(({ fileName }) => fileName === page);
  if (html?.type !== 'asset') throw new Error(`standalone page: the build has no ${page}`);
  let text = String(html.source);
  for (const file of built.output) {
    if (file.type === 'chunk' && file.isEntry) text = inlineScript(text, file.fileName, file.code);
    else if (file.type === 'asset' && file.fileName.endsWith('.css'))
      text = inlineStyle(text, file.fileName, String(file.source));
  }
  const place = `<script type="application/octet-stream" id="detcd-trace">${tracePlaceholder}</script>`;
  return text.replace('</body>', () => `${place}\n  </body>`);
}

function workerInside(): Plugin {
  return {
    name: 'detcd-worker-inside',
    enforce: 'pre',
    resolveId(source, importer) {
      if (!source.endsWith('/load_worker_class.ts') || importer === undefined) return null;
      return this.resolve(source.replace('_class', '_inside'), importer);
    },
  };
}

/**
 * Resolves `languages/zh.json?messages` to the catalogue with its ICU messages precompiled, so the viewer
 * needs no ICU parser.
 */
function catalogues(): Plugin {
  const mark = '\0messages:';
  return {
    name: 'detcd-catalogues',
    enforce: 'pre',
    resolveId: {
      filter: { id: /\.json\?messages$/ },
      handler: (source) => mark + /(\w+)\.json/.exec(source)?.[1],
    },
    load: { filter: { id: /messages:/ }, handler: (id) => catalogueModule(id.slice(mark.length)) },
  };
}

/** The source of a module that exports a `Language`. Messages without arguments stay strings. */
function catalogueModule(language: string): string {
  const read = (url: URL): unknown => JSON.parse(readFileSync(url, 'utf8'));
  const file = read(new URL(`languages/${language}.json`, import.meta.url)) as Record<string, Texts>;
  const directory = new URL(`languages/${language}/`, import.meta.url);
  const areas = existsSync(directory) ? readdirSync(directory).toSorted() : [];
  const merged = (all: readonly Texts[]): Texts =>
    Object.fromEntries(all.flatMap((texts) => Object.entries(texts)));
  const sections = {
    messages: merged(Object.values(file)),
    byId: merged(areas.map((name) => read(new URL(name, directory)) as Texts)),
  };
  const where = (texts: Record<string, string>, hasArguments: boolean): Record<string, string> =>
    Object.fromEntries(
      Object.entries(texts).filter(([, text]) => text !== '' && text.includes('{') === hasArguments),
    );
  const compiled = compileModule(new MessageFormat(language), {
    messages: where(sections.messages, true),
    byId: where(sections.byId, true),
  });
  const fields = Object.entries(sections).map(
    ([name, texts]) => `${name}: { ...${JSON.stringify(where(texts, false))}, ...compiled.${name} }`,
  );
  return `${compiled.replace('export default', 'const compiled =')};\nexport default { ${fields.join(', ')} };`;
}

/**
 * Replaces a script tag with the script's code, placed at the end of the body so that it runs after the
 * page's elements exist.
 */
function inlineScript(html: string, fileName: string, code: string): string {
  const tag = new RegExp(`\\s*<script[^>]*src="\\./${escaped(fileName)}"[^>]*></script>`);
  if (!tag.test(html)) throw new Error(`standalone page: no script tag for ${fileName} in ${page}`);
  // Only these two sequences are special to HTML inside a script element. In JavaScript they occur only in
  // strings and regular expressions, where the backslash changes nothing.
  const safe = code.replaceAll(/<\/(script)/gi, '<\\/$1').replaceAll('<!--', '<\\!--');
  return html.replace(tag, '').replace('</body>', () => `<script type="module">${safe}</script>\n  </body>`);
}

function inlineStyle(html: string, fileName: string, css: string): string {
  const tag = new RegExp(`<link[^>]*href="\\./${escaped(fileName)}"[^>]*>`);
  if (!tag.test(html)) throw new Error(`standalone page: no link tag for ${fileName} in ${page}`);
  return html.replace(tag, () => `<style>${css.replaceAll('</', '<\\/')}</style>`);
}

function escaped(text: string): string {
  return text.replaceAll(/[.*+?^${}()|[\]\\]/g, '\\$&');
}

function check(html: string): void {
  const places = html.split(tracePlaceholder).length - 1;
  if (places !== 1)
    throw new Error(`standalone page: expected its placeholder once, found it ${places} times`);
  if (/<(script|link)[^>]+(src|href)="\.\//.test(html))
    throw new Error('standalone page: it still references an external file');
}

const sources = fileURLToPath(new URL('.', import.meta.url));

export default defineConfig({
  root: sources,
  base: './',
  plugins: [standalonePage(sources), catalogues()],
  worker: { format: 'es' },
  build: {
    outDir: '../dist/viz',
    emptyOutDir: true,
    target: 'es2023',
    modulePreload: { polyfill: false },
    sourcemap: true,
    license: { fileName: 'LICENSES.md' },
    // Disable the slow plugin warning: the standalone plugin runs a whole nested build.
    rolldownOptions: {
      checks: { pluginTimings: false },
      // Put all code needed at startup in one chunk, to save requests and compress better.
      output: {
        codeSplitting: {
          groups: [{ name: 'first', tags: ['$initial'] }],
        },
      },
    },
  },
});
