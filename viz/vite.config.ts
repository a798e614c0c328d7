/**
 * Builds the viewer: index.html and its assets. `--mode standalone` instead builds standalone.html, which has
 * its script and styles inlined, a placeholder for a trace, and no simulator. `--mode docs` builds
 * docs.js and docs.css, which the pages of the docs load. `--mode element` builds `<detcd-run>`.
 *
 * standalone.html contains `tracePlaceholder` exactly once. `detcd run` replaces it with the base64 of a
 * trace file, gzipped or not. The result opens from file:// without network requests. Base64 has no '$' or
 * '<', so it needs no escaping in String.replace or HTML. The results page has its JSON there instead.
 */
import { existsSync, readdirSync, readFileSync } from 'node:fs';
import { fileURLToPath } from 'node:url';
import MessageFormat from '@messageformat/core';
import compileModule from '@messageformat/core/lib/compile-module.js';
import { defineConfig, type Plugin, type UserConfig } from 'vite';
import { licenseTexts } from '../tools/license_texts.ts';
import { recordPackages } from '../tools/sbom.ts';

type Texts = Record<string, string>;

const tracePlaceholder = '__DETCD_TRACE__';
const page = 'index.html';

/** A Vite plugin that replaces the files of the build with standalone.html, which contains them all. */
function standalonePage(): Plugin {
  return {
    name: 'detcd-standalone-page',
    // Vite's own plugins must have finished the page and its script.
    generateBundle: {
      order: 'post',
      handler(_, bundle) {
        const html = bundle[page];
        if (html?.type !== 'asset') throw new Error(`standalone page: the build has no ${page}`);
        let text = String(html.source);
        for (const [name, file] of Object.entries(bundle)) {
          if (file.type === 'chunk' && file.isEntry) text = inlineScript(text, name, file.code);
          else if (file.type === 'asset' && name.endsWith('.css'))
            text = inlineStyle(text, name, String(file.source));
          // A report is passed on by itself, so it carries the licences of its code.
          else if (file.type === 'asset' && name === 'LICENSES.md')
            text += `<!--\n${String(file.source).replaceAll('-->', '--')}-->\n`;
          delete bundle[name];
        }
        const place = `<script type="application/octet-stream" id="detcd-trace">${tracePlaceholder}</script>`;
        const source = text.replace('</body>', () => `${place}\n  </body>`);
        check(source);
        this.emitFile({ type: 'asset', fileName: 'standalone.html', source });
      },
    },
  };
}

/**
 * A Vite plugin that inlines the web worker that loads traces, and leaves out the simulator's. A single file
 * could not fetch that worker, and bundling it would take most of the build's time.
 */
function standaloneWorkers(): Plugin {
  const absent = '\0no-simulator';
  return {
    name: 'detcd-standalone-workers',
    enforce: 'pre',
    resolveId: {
      filter: { id: /\/load_worker_class\.ts$|\/run_worker\.ts\?worker/ },
      handler(source, importer) {
        return source.includes('?worker')
          ? absent
          : this.resolve(source.replace('_class', '_inside'), importer);
      },
    },
    load: { filter: { id: /no-simulator$/ }, handler: () => 'export default undefined;' },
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
  const tag = new RegExp(`\\s*<script[^>]*src="\\./${RegExp.escape(fileName)}"[^>]*></script>`);
  if (!tag.test(html)) throw new Error(`standalone page: no script tag for ${fileName} in ${page}`);
  // Only these two sequences are special to HTML inside a script element. In JavaScript they occur only in
  // strings and regular expressions, where the backslash changes nothing.
  const safe = code.replaceAll(/<\/(script)/gi, '<\\/$1').replaceAll('<!--', '<\\!--');
  return html.replace(tag, '').replace('</body>', () => `<script type="module">${safe}</script>\n  </body>`);
}

function inlineStyle(html: string, fileName: string, css: string): string {
  const tag = new RegExp(`<link[^>]*href="\\./${RegExp.escape(fileName)}"[^>]*>`);
  if (!tag.test(html)) throw new Error(`standalone page: no link tag for ${fileName} in ${page}`);
  return html.replace(tag, () => `<style>${css.replaceAll('</', '<\\/')}</style>`);
}

function check(html: string): void {
  const places = html.split(tracePlaceholder).length - 1;
  if (places !== 1)
    throw new Error(`standalone page: expected its placeholder once, found it ${places} times`);
  if (/<(script|link)[^>]+(src|href)="\.\//.test(html))
    throw new Error('standalone page: it still references an external file');
}

const common = { root: fileURLToPath(new URL('.', import.meta.url)), base: './' };

// All builds write to one directory, so none may empty it. tools/build_targets.ts removes their old
// files.
const output = { outDir: '../dist/viz', emptyOutDir: false, target: 'es2023' };

const standalone: UserConfig = {
  ...common,
  plugins: [standaloneWorkers(), catalogues(), licenseTexts, recordPackages('report'), standalonePage()],
  worker: {
    format: 'es',
    plugins: () => [recordPackages('report')],
    rolldownOptions: { output: { codeSplitting: false } },
  },
  build: {
    ...output,
    modulePreload: false,
    license: { fileName: 'LICENSES.md' },
    rolldownOptions: { checks: { pluginTimings: false }, output: { codeSplitting: false } },
  },
};

const viewer: UserConfig = {
  ...common,
  plugins: [catalogues(), licenseTexts, recordPackages('viewer')],
  worker: { format: 'es', plugins: () => [recordPackages('viewer')] },
  build: {
    ...output,
    modulePreload: { polyfill: false },
    license: { fileName: 'LICENSES.md' },
    // The startup code is one chunk on purpose, and a language's strings are another.
    chunkSizeWarningLimit: Infinity,
    rolldownOptions: {
      // Vite bundles a web worker inside a plugin, which would be reported as slow.
      checks: { pluginTimings: false },
      // Put all code needed at startup in one chunk, to save requests and compress better.
      output: { codeSplitting: { groups: [{ name: 'first', tags: ['$initial'] }] } },
    },
  },
};

const docs: UserConfig = {
  ...common,
  plugins: [licenseTexts, recordPackages('viewer')],
  build: {
    ...output,
    license: { fileName: 'assets/docs-LICENSES.md' },
    lib: {
      entry: 'docs/main.ts',
      name: 'docs',
      formats: ['iife'],
      fileName: () => 'docs.js',
      cssFileName: 'docs',
    },
  },
};

/**
 * A Vite plugin that adds the types of the element. api.ts has only declarations, so it is copied as it is.
 * detcd-run.js is passed on by itself, so it carries the licences of its code. A browser decodes it in the
 * page's encoding, so it has only ASCII. The minifier's option for that would spare tagged templates.
 */
const elementFiles: Plugin = {
  name: 'detcd-element-files',
  generateBundle: {
    order: 'post',
    handler(_, { 'detcd-run.js': script, 'LICENSES.md': licenses }) {
      if (script?.type === 'chunk' && licenses?.type === 'asset')
        script.code = `${script.code}/*\n${String(licenses.source).replaceAll('*/', '*')}*/\n`.replaceAll(
          /[\u0080-\uffff]/g,
          (unit) => `\\u${unit.charCodeAt(0).toString(16).padStart(4, '0')}`,
        );
      const source = readFileSync(new URL('element/api.ts', import.meta.url));
      this.emitFile({ type: 'asset', fileName: 'element.d.ts', source });
    },
  },
};

/** Every schema of zod refers to its converter to JSON Schema, which no reader of traces calls. */
const zodWithoutJsonSchema: Plugin = {
  name: 'zod-without-json-schema',
  transform: {
    filter: { id: /zod[\\/]v4[\\/]core[\\/](?:to-json-schema|json-schema-processors)\.js$/ },
    handler: (code) =>
      Array.from(
        code.matchAll(/^export (?:const|function) (\w+)/gm),
        ([, name]) => `export const ${name} = () => {};`,
      ).join('\n'),
  },
};

/**
 * `detcd/element` loads the stage and the steps when they are shown. detcd-run.js has all views in one
 * script.
 */
const element: UserConfig = {
  ...common,
  plugins: [catalogues(), zodWithoutJsonSchema, licenseTexts, recordPackages('element'), elementFiles],
  build: {
    ...output,
    outDir: '../dist/element',
    license: { fileName: 'LICENSES.md' },
    lib: { entry: 'element/main.ts' },
    rolldownOptions: {
      checks: { pluginTimings: false },
      // d3's index registers its transitions, which the element does not use.
      treeshake: { moduleSideEffects: [{ test: /node_modules[\\/]d3/, sideEffects: false }] },
      output: [
        {
          format: 'es',
          minify: true,
          entryFileNames: 'element.js',
          chunkFileNames: '[name].js',
          codeSplitting: { groups: [{ name: 'timeline', tags: ['$initial'] }] },
        },
        {
          format: 'iife',
          name: 'detcdRun',
          minify: true,
          entryFileNames: 'detcd-run.js',
          codeSplitting: false,
        },
      ],
    },
  },
};

export default defineConfig(({ mode }) => ({ standalone, docs, element })[mode] ?? viewer);
