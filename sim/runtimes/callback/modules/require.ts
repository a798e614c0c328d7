/**
 * The `require` that `createRequire` gives a callback program. Node's own would hand the real modules and
 * globals to whatever it loads. This one evaluates CommonJS for each boot, with that boot's.
 */
import { readFileSync } from 'node:fs';
import { createRequire as createRealRequire, isBuiltin } from 'node:module';
import { dirname, extname } from 'node:path';
import { fileURLToPath } from 'node:url';
import { compileFunction } from 'node:vm';
import { UsageError } from '../../../base/usage_error.ts';
import { withoutGuard } from '../../../world/guard.ts';
import { globalsOfFetch } from '../../javascript/global_names.ts';
import { asyncHelpersKey } from '../../standard_globals.ts';
import type { Boot } from './boot.ts';
import { compileAsync, helpersVariable, importVariable } from './compile_async.ts';
import { whileLoading } from './top_level.ts';

interface LoadedModule {
  exports: unknown;
}

/** Returns the globals that belong to a boot, and that a file gets as variables. */
function ownGlobalsIn(text: string): string[] {
  // To create one of these is expensive.
  return [
    'globalThis',
    'global',
    'process',
    ...globalsOfFetch.filter((name) => new RegExp(`\\b${name}\\b`).test(text)),
  ];
}

const parameters = ['exports', 'require', 'module', '__filename', '__dirname'];
const compiled = new Map<
  string,
  { readonly text: string; readonly wrap: ReturnType<typeof compileFunction> }
>();
const caches = new WeakMap<Boot, Record<string, LoadedModule>>();

/** Returns a function that takes a boot's variables, and returns the function that evaluates the file. */
function compile(filename: string, text: string): ReturnType<typeof compileFunction> {
  const known = compiled.get(filename);
  if (known?.text === text) return known.wrap;
  // The inner function lets the file declare its own `process` or `WebSocket`.
  const code = `return function (${parameters.join(', ')}) {${compileAsync(text.replace(/^#!/, '//'))}\n};`;
  const wrap = compileFunction(code, [...ownGlobalsIn(text), helpersVariable, importVariable], { filename });
  compiled.set(filename, { text, wrap });
  return wrap;
}

/** Returns what `import()` makes of the exports of a CommonJS module. */
function namespaceOf(exports: unknown): object {
  const descriptors = Object.entries(Object.getOwnPropertyDescriptors(Object(exports)));
  const named = descriptors
    .filter(([, { enumerable }]) => enumerable)
    .map(([name]) => [name, { enumerable: true, get: () => Reflect.get(Object(exports), name) }]);
  return Object.create(null, {
    ...Object.fromEntries(named),
    default: { value: exports, enumerable: true },
  }) as object;
}

function evaluate(boot: Boot, filename: string, module: LoadedModule, adviceForEsm: string): void {
  const { loop, global } = boot;
  // A library that only probes for an add-on can catch this.
  if (extname(filename) === '.node')
    throw new UsageError(
      `${filename}: a callback program cannot load a native add-on. Run it with node() instead of callback().`,
    );
  const text = withoutGuard(() => readFileSync(filename, 'utf8')).replace(/^\uFEFF/, '');
  if (extname(filename) === '.json') return void (module.exports = JSON.parse(text));
  let wrap: ReturnType<typeof compileFunction>;
  try {
    wrap = withoutGuard(() => compile(filename, text));
  } catch (error) {
    if (!/^\s*(?:import|export)\b/m.test(text) && !filename.endsWith('ts')) throw error;
    throw loop.refuse(`require() of the ES module ${filename}`, adviceForEsm);
  }
  const require = createRequire(boot, filename, adviceForEsm);
  const importModule = (name: unknown) =>
    loop.Promise.resolve().then(() => namespaceOf(require(String(name))));
  const helpers: unknown = Reflect.get(loop.Promise, Symbol.for(asyncHelpersKey));
  const run = wrap(
    ...ownGlobalsIn(text).map((name) => Reflect.get(global, name)),
    helpers,
    importModule,
  ) as typeof wrap;
  Object.assign(module, {
    id: filename,
    filename,
    path: dirname(filename),
    require,
    children: [],
    loaded: false,
  });
  run.call(module.exports, module.exports, require, module, filename, dirname(filename));
  Object.assign(module, { loaded: true });
}

/**
 * Returns the `require` of the module at `file`, which is an absolute path or a `file:` URL. It refuses an ES
 * module, with `adviceForEsm`.
 */
export function createRequire(
  boot: Boot,
  file: string | URL,
  adviceForEsm = 'Load it with an import statement.',
): (name: string) => unknown {
  const real = createRealRequire(file);
  const cache = caches.getOrInsertComputed(boot, () => Object.create(null) as Record<string, LoadedModule>);
  const resolve = (name: string, options?: NodeJS.RequireResolveOptions): string =>
    withoutGuard(() => real.resolve(name.startsWith('file:') ? fileURLToPath(name) : name, options));
  const require = (name: string): unknown => {
    if (isBuiltin(name)) return boot.builtin(name);
    const filename = resolve(name);
    const loaded = cache[filename];
    if (loaded !== undefined) return loaded.exports;
    const module = (cache[filename] = { exports: {} });
    try {
      whileLoading(() => evaluate(boot, filename, module, adviceForEsm));
    } catch (error) {
      Reflect.deleteProperty(cache, filename);
      throw error;
    }
    return module.exports;
  };
  return Object.assign(require, { resolve, cache });
}
