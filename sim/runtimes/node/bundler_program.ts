/**
 * Bundles a program's TypeScript and ES modules into one function body, which runs again at each process
 * start. Built-in and CommonJS modules are not bundled. modules.ts loads them as Node would, so that a
 * `require` with a computed name works.
 */
import { existsSync, readFileSync, realpathSync, statSync } from 'node:fs';
import { createRequire, isBuiltin } from 'node:module';
import { dirname, isAbsolute, join } from 'node:path';
import type * as Babel from '@babel/parser';
import type { Node, Program } from '@babel/types';
import type * as Swc from '@swc/wasm';
import type { BuildOptions, ImportKind, Loader, PluginBuild } from 'esbuild-wasm';
import { getTsconfig } from 'get-tsconfig';
import { isCommonJs } from './bundler.ts';

const require = createRequire(import.meta.url);
// Load Babel's parser with `require`. An `import` would be slower, because Node would first scan the whole
// file for its export names.
const { parse } = require('@babel/parser') as typeof Babel;
const quoted = JSON.stringify;

/**
 * A source map to attach to generated modules, so that they do not appear in the bundle's source map. esbuild
 * ignores an empty map, so this one maps a line that is never used.
 */
const unusedLineMap = btoa(quoted({ version: 3, sources: ['generated'], mappings: ';;;;AAAA' }));
const unmapped = `\n//# sourceMappingURL=data:application/json;base64,${unusedLineMap}`;

/** Returns esbuild's options for the program `file`. The build adds each ES module it finds to `imported`. */
export function programOptions(
  file: string,
  loaded: ReadonlySet<string>,
  imported: Set<string>,
): BuildOptions {
  return {
    stdin: {
      contents: `import * as all from ${quoted(file)}; __detcd.main(all);${unmapped}`,
      resolveDir: dirname(file),
    },
    platform: 'neutral',
    conditions: ['node'],
    mainFields: ['main'],
    // Ignore annotations such as `sideEffects: false`, so that every side effect is kept. `treeShaking:
    // false` would also keep them, but would run a module's CommonJS imports after its ES imports.
    ignoreAnnotations: true,
    keepNames: true,
    // modules.ts puts a one-line function header before the bundle. Add a placeholder line, which
    // `toFunctionBody` removes again, so that the source map's line numbers allow for that header.
    banner: { js: '//' },
    plugins: [{ name: 'detcd', setup: (build) => addHooks(build, file, loaded, imported) }],
  };
}

function addHooks(
  build: PluginBuild,
  file: string,
  loaded: ReadonlySet<string>,
  imported: Set<string>,
): void {
  const namespace = 'outside';
  const filter = /^/;
  build.onResolve({ filter }, async ({ path: name, importer, kind, resolveDir, pluginData }) => {
    if (pluginData === 'nested' || name === file || name === importer) return null;
    if (isBuiltin(name)) return { path: `${name}.cjs`, namespace };
    const found = await resolveImport(build, name, kind, resolveDir);
    if (found === null) {
      // A missing optional module fails at run time, where the program can catch the error.
      if (kind !== 'import-statement') return { path: `${name}.cjs`, namespace };
      const problem = name.startsWith('.') ? 'does not exist' : 'is not installed';
      return { errors: [{ text: `imports "${name}", which ${problem}` }] };
    }
    if (!isAbsolute(found)) return null;
    const isModule = !isCommonJs(found);
    if (isModule) imported.add(found);
    // Return null for a module that must be bundled, so that esbuild resolves it again. esbuild applies
    // tsconfig.json and a package's `type` only to paths that it resolves itself.
    return isModule && !loaded.has(found) ? null : { path: `${found}.cjs`, namespace };
  });
  build.onLoad({ filter, namespace }, ({ path }) => ({
    contents: `module.exports = __detcd.load(${quoted(path.slice(0, -'.cjs'.length))});${unmapped}`,
  }));
  build.onLoad({ filter, namespace: 'file' }, ({ path }) => {
    const text = readFileSync(path, 'utf8');
    const loader = (/\.[cm]?(tsx?|jsx)$/.exec(path)?.[1] ?? 'js') as Loader;
    const program = parseModule(text, loader);
    if (program === null) return { contents: text, loader };
    const contents = linkModule(text, path, program);
    return { contents: loader === 'ts' ? addDecoratorMetadata(contents, path) : contents, loader };
  });
}

/**
 * Compiles a file with SWC if it uses decorators and its tsconfig.json sets `emitDecoratorMetadata`. esbuild
 * ignores that option, but NestJS and TypeORM rely on it.
 */
function addDecoratorMetadata(code: string, path: string): string {
  const options = /(?:^|[\s(])@\w/.test(code) ? getTsconfig(path)?.config.compilerOptions : undefined;
  if (options?.emitDecoratorMetadata !== true) return code;
  const { useDefineForClassFields = false } = options;
  const compiled = (require('@swc/wasm') as typeof Swc).transformSync(code, {
    filename: path,
    sourceMaps: 'inline',
    jsc: {
      target: 'es2022',
      parser: { syntax: 'typescript', decorators: true },
      transform: { legacyDecorator: true, decoratorMetadata: true, useDefineForClassFields },
    },
  });
  return allowImportedTypes(compiled.code);
}

/**
 * Fixes SWC's decorator metadata for imported types. SWC compiles one file at a time, so the metadata also
 * refers to imported interfaces, which do not exist at run time and cannot be imported by name. This rewrites
 * such references to read from the module's namespace object instead. Line numbers stay the same.
 */
function allowImportedTypes(code: string): string {
  const members = new Map<string, string>();
  return code
    .replaceAll(
      /^import .*\{ (.+) \} from (.+);$/gm,
      (line, names: string, source: string, offset: number) => {
        const namespace = `__detcdTypes${offset}`;
        for (const name of names.split(', ')) {
          const [exported = name, local = exported] = name.split(' as ');
          members.set(local, `${namespace}.${exported}`);
        }
        return `${line} import * as ${namespace} from ${source};`;
      },
    )
    .replaceAll(/typeof ([\w$]+) === "undefined" \? Object : \1(?![\w$.])/g, (reference, name: string) =>
      members.has(name) ? `${members.get(name)} ?? Object` : reference,
    );
}

/** Returns the real path of an import, or null if it does not exist. */
async function resolveImport(
  build: PluginBuild,
  name: string,
  kind: ImportKind,
  resolveDir: string,
): Promise<string | null> {
  // Resolve relative imports directly where possible. `build.resolve` is slow, because it reads every parent
  // directory again on each call.
  if (/^\.\.?\//.test(name)) {
    const exact = join(resolveDir, name);
    const source = exact.replace(/(?:\.js)?$/, '.ts');
    const path = [exact, `${exact}.tsx`, source].find((each) => existsSync(each) && statSync(each).isFile());
    if (path !== undefined) return realpathSync(path);
  }
  const { errors, path } = await build.resolve(name, { kind, resolveDir, pluginData: 'nested' });
  return errors.length > 0 ? null : path;
}

/** Parses a module with Babel. Returns null on a syntax error, which esbuild then reports. */
function parseModule(text: string, loader: Loader): Program | null {
  for (const decorators of ['decorators-legacy', 'decorators'] as const) {
    const plugins: Babel.ParserPlugin[] = [decorators, 'decoratorAutoAccessors'];
    if (loader.startsWith('ts')) plugins.push('typescript');
    if (loader.endsWith('x')) plugins.push('jsx');
    try {
      return parse(text, {
        sourceType: 'module',
        errorRecovery: true,
        attachComment: false,
        createImportExpressions: true,
        plugins,
      }).program;
    } catch {
      // Try the other decorator syntax. Neither one is a superset of the other.
    }
  }
  return null;
}

/**
 * Rewrites a module's source for the simulated loader (modules.ts). The module gets its own `import.meta` and
 * dynamic `import()`, and registers its exports with the loader. Line numbers are preserved.
 */
function linkModule(text: string, id: string, program: Program): string {
  let code = text.replace(/^#!/, '//');
  const put = (at: number, word: string): unknown =>
    (code = code.slice(0, at) + word + code.slice(at + word.length));
  const computedRequires: number[] = [];
  const nodes: Node[] = [program];
  for (const node of nodes) {
    const [start, end] = [node.start ?? 0, node.end ?? 0];
    if (node.type === 'MetaProperty' && node.meta.name === 'import') put(start, 'import_meta');
    else if (node.type === 'ImportExpression' && node.source.type !== 'StringLiteral') put(start, '__load');
    else if (node.type === 'BinaryExpression' && /^require\.main ===? module$/.test(text.slice(start, end)))
      put(start, 'import_meta.main'.padEnd(end - start));
    else if (isComputedRequire(node)) computedRequires.push(start + 'require'.length);
    else if (node.type === 'ImportDeclaration') {
      // Rewrite `assert { type: 'json' }` to `with`. For a module that is not bundled, esbuild accepts only
      // the latter.
      const at = text.slice(start, end).search(/\bassert\s*\{/);
      if (at >= 0) put(start + at, 'with  ');
    }
    for (const child of Object.values(node).flat()) if (isNode(child)) nodes.push(child);
  }
  // Turn each `require(name)` with a computed name into `require?.(name)`, which esbuild leaves alone.
  // Otherwise it would bundle every file that the name could match.
  for (const at of computedRequires.toSorted((a, b) => b - a))
    code = `${code.slice(0, at)}?.${code.slice(at)}`;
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
    program.body.some(({ type }) => /^(?:Ex|Im)port/.test(type)) &&
    !/\bmodule\.exports\b|^export =/m.test(text);
  return (
    place +
    (exports ? `import * as __self from ${quoted(id)}; __detcd.give(${quoted(id)}, __self);` : '') +
    code
  );
}

function isNode(value: unknown): value is Node {
  return typeof value === 'object' && value !== null && 'type' in value;
}

function isComputedRequire(node: Node): boolean {
  return (
    node.type === 'CallExpression' &&
    node.callee.type === 'Identifier' &&
    node.callee.name === 'require' &&
    node.arguments[0]?.type !== 'StringLiteral'
  );
}

/** Adapts esbuild's output for modules.ts. The patterns depend on the pinned version of esbuild. */
export function toFunctionBody(code: string): string {
  return (
    code
      .replace(/^\/\/\n/, '')
      // esbuild converts the exports of every unbundled module as if they were CommonJS. Skip that conversion
      // for ES modules that the process has already loaded.
      .replace(/^var __toESM = \((\w+).*?=>/m, '$& __detcd.isEsm($1) ? $1 :')
      // Remove the names of esbuild's module wrappers. They are real paths, which would differ between hosts
      // and change the run's digest through logged stack traces.
      .replace(/^(var \S+ = __(?:commonJS|esm)\(\{\n +(?:async )?)".*"(?=\()/gm, '$1""')
      // Each module imports itself as `__self` (see `linkModule`). Remove the `await` that esbuild generates
      // for that import in a lazily initialized module, because it would deadlock an import cycle.
      .replace(/^(var (\S+) = __esm\(\{\n.*\n(?: +"use strict";\n)?) +await \2\(\);/gm, '$1')
  );
}
