/**
 * Makes one script of a module in TypeScript or ESM and all such modules that it imports, so that it can be run anew for each start of a process.
 * Node's own modules and CommonJS stay outside: modules.ts loads them as Node would, so that what they require by a computed name is found.
 *
 * A program of its own (`bundler.js FILE`), for the bundler waits for real threads. It prints a `Bundled` as JSON.
 */
import { existsSync, readFileSync } from 'node:fs';
import { createRequire, isBuiltin } from 'node:module';
import { dirname, isAbsolute, join } from 'node:path';
import { pathToFileURL } from 'node:url';
import { stripVTControlCharacters } from 'node:util';
import { compileFunction } from 'node:vm';
import { packageOf } from './files.ts';
import type { Loose } from './process.ts';

/** The script has neither imports nor exports: it talks to `__detcd`. Its source map counts one line before it. `met`: the modules that are in it, or would be if they were not loaded. */
export type Bundled =
  | { readonly code: string; readonly map: object; readonly met: readonly string[] }
  | { readonly complaint: string };

/** Whether Node would load it by `require`, without help. */
export function isCommonJs(file: string): boolean {
  if (/\.(?:cjs|json|node)$/.test(file)) return true;
  if (/\.(?:mjs|[cm]?tsx?|jsx)$/.test(file)) return false;
  const manifest = join(packageOf(file), 'package.json');
  if (existsSync(manifest) && JSON.parse(readFileSync(manifest, 'utf8')).type === 'module') return false;
  try {
    return typeof compileFunction(readFileSync(file, 'utf8')) === 'function';
  } catch {
    return false;
  }
}

/** Where rolldown is installed for the file or for detcd, by itself or with vite or vitest. */
export function rolldownFor(file: string): string | null {
  for (const from of [file, import.meta.url]) {
    for (const way of [['rolldown'], ['vite', 'rolldown'], ['vitest/package.json', 'vite', 'rolldown']]) {
      try {
        return way.reduce((place, name) => createRequire(place).resolve(name), from);
      } catch {
        // Not installed there: the next place.
      }
    }
  }
  return null;
}

const entry = '\0entry';
const outside = '\0outside:';
const quoted = JSON.stringify;

function plugin(
  file: string,
  loaded: readonly string[],
  met: Set<string>,
): Record<string, unknown> & ThisType<Loose> {
  return {
    name: 'detcd',
    async resolveId(name: string, importer: string, { kind }: Loose) {
      if (name === entry || name === file) return name;
      const found: string | undefined = isBuiltin(name)
        ? name
        : (await this.resolve(name, importer, { kind }))?.id;
      if (found === undefined && kind === 'import-statement')
        throw new Error(
          `${importer} imports "${name}", which ${name.startsWith('.') ? 'is not there' : 'is not installed'}`,
        );
      const isInside = found !== undefined && !isBuiltin(name) && !(isAbsolute(found) && isCommonJs(found));
      if (isInside) met.add(found);
      return isInside && !loaded.includes(found) ? found : `${outside}${found ?? name}.cjs`;
    },
    load(id: string) {
      if (id === entry) return `import * as all from ${quoted(file)}; __detcd.main(all);`;
      return id.startsWith(outside)
        ? `module.exports = __detcd.load(${quoted(id.slice(outside.length, -'.cjs'.length))});`
        : null;
    },
    transform(text: string, id: string) {
      if (!isAbsolute(id)) return null;
      try {
        return {
          code: linked(
            text,
            id,
            this.parse(text, { lang: id.endsWith('x') ? 'tsx' : id.endsWith('ts') ? 'ts' : 'js' }),
          ),
          map: null,
        };
      } catch {
        // The bundler says better what is wrong with it.
        return null;
      }
    },
  };
}

/** A module that keeps its own place, and makes itself known when it runs. Nothing moves to another line. */
function linked(text: string, id: string, tree: Loose): string {
  let code = text.replace(/^#!/, '//');
  const put = (at: number, word: string): unknown =>
    (code = code.slice(0, at) + word + code.slice(at + word.length));
  for (const nodes = [tree]; nodes.length > 0;) {
    const node = nodes.pop();
    const { type, start, end } = node;
    if (type === 'MetaProperty' && node.meta.name === 'import') put(start, 'import_meta');
    else if (type === 'ImportExpression' && node.source.type !== 'Literal') put(start, '__load');
    else if (type === 'BinaryExpression' && /^require\.main ===? module$/.test(text.slice(start, end)))
      put(start, 'import_meta.main'.padEnd(end - start));
    for (const each of Object.values(node)) if (typeof each === 'object' && each !== null) nodes.push(each);
  }
  const names = ['dirname', 'filename']
    .filter(
      (name) =>
        text.includes(`__${name}`) && !new RegExp(`(?:const|let|var|import)\\b[^=;\\n]*__${name}`).test(text),
    )
    .map((name) => `, __${name} = import_meta.${name}`);
  const place =
    code === text && names.length === 0
      ? ''
      : `var import_meta = __detcd.meta(${quoted(id)}), __load = import_meta.load${names.join('')};`;
  const exports =
    tree.body.some(({ type }: Loose) => /^(?:Ex|Im)port/.test(type)) &&
    !/\bmodule\.exports\b|^export =/m.test(text);
  return (
    place +
    (exports ? `import * as __self from ${quoted(id)}; __detcd.give(${quoted(id)}, __self);` : '') +
    code
  );
}

/** `loaded`: modules that the process has already, and must not get a second time. */
export async function bundle(file: string, loaded: readonly string[]): Promise<Bundled> {
  const [place, met] = [rolldownFor(file), new Set<string>()];
  if (place === null) return { complaint: 'it needs a bundler beside it: npm install --save-dev rolldown' };
  try {
    const { build } = await import(pathToFileURL(place).href);
    const { output } = await build({
      input: entry,
      cwd: dirname(file),
      platform: 'neutral',
      resolve: { conditionNames: ['node'], mainFields: ['main'] },
      transform: { target: `node${process.versions.node}` },
      treeshake: false,
      logLevel: 'silent',
      plugins: [plugin(file, loaded, met)],
      write: false,
      output: {
        dir: dirname(file),
        codeSplitting: false,
        strictExecutionOrder: true,
        keepNames: true,
        minify: false,
        polyfillRequire: false,
        sourcemap: 'hidden',
      },
    });
    const [{ code, map }] = output;
    const { sources, sourcesContent, names, mappings } = map;
    return {
      code: code
        .replace(/^export \{\s*\};$/m, '')
        // The bundler takes all that is outside for CommonJS.
        .replace(/^var __toESM = \((\w+).*?=>/m, '$& __detcd.isEsm($1) ? $1 :'),
      met: [...met],
      map: { version: 3, sources, sourcesContent, names, mappings: `;${mappings}` },
    };
  } catch (error) {
    const [first] = (error as Loose).errors ?? [error];
    return { complaint: stripVTControlCharacters(first.message).trim() };
  }
}
