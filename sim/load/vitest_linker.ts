/** Evaluates modules that vitest has transformed (vitest_modules.ts), as vitest's own module runner does. */
import { createRequire } from 'node:module';
import { dirname, isAbsolute } from 'node:path';
import { pathToFileURL } from 'node:url';

type Exports = Record<string, unknown>;

/** A module of a test file's graph. */
export interface LinkedModule {
  readonly path: string;
  /** An external module itself. Otherwise its default export evaluates the module. */
  readonly namespace: Exports;
  /** The positions of its imports in the graph, by URL. Null if it is external. */
  readonly imports: Readonly<Record<string, number>> | null;
}

/** The settings of vitest that apply. */
export interface LinkOptions {
  /** The fields of `import.meta.env` that are not strings. */
  readonly env: object;
  readonly interopDefault: boolean;
}

/** The variables that a transformed module expects. */
export const moduleParameters: readonly string[] = [
  ...['exports', 'import_meta', 'import', 'exportAll', 'exportName'].map((name) => `__vite_ssr_${name}__`),
  '__filename',
  '__dirname',
  'module',
  'exports',
  'require',
];

/** Evaluates the first module and its imports. `substitutes` replace exports of `vitest`. */
export function linkModules(
  modules: readonly LinkedModule[],
  options: LinkOptions,
  substitutes: object,
): void {
  const evaluated = new Map<number, Exports>();
  const load = (index: number): Exports => {
    const { path, namespace, imports } = modules[index] as LinkedModule;
    if (/[\\/]vitest[\\/]dist[\\/]index\.js$/.test(path)) return { ...namespace, ...substitutes };
    if (imports === null)
      return options.interopDefault && !path.endsWith('.mjs') ? interop(namespace) : namespace;
    const known = evaluated.get(index);
    if (known !== undefined) return known;
    const exports = Object.create(null) as Exports;
    evaluated.set(index, exports);
    const exportName = (name: string, get: () => unknown): unknown =>
      Object.defineProperty(exports, name, { enumerable: true, configurable: true, get });
    const exportAll = (from: Exports): void => {
      for (const name in from)
        if (name !== 'default' && !(name in exports)) exportName(name, () => from[name]);
    };
    const url = isAbsolute(path) ? pathToFileURL(path).href : import.meta.url;
    const meta = { url, filename: path, dirname: dirname(path), env: { ...process.env, ...options.env } };
    const initial = {};
    const module = { exports: initial as Exports };
    const importUrl = (each: string): Exports => load(imports[each] as number);
    const run = namespace['default'] as (...args: unknown[]) => void;
    run(
      exports,
      meta,
      importUrl,
      exportAll,
      exportName,
      path,
      meta.dirname,
      module,
      initial,
      createRequire(url),
    );
    if (module.exports !== initial || Object.keys(initial).length > 0) {
      exportAll(Object(module.exports) as Exports);
      exports['default'] =
        module.exports === initial && 'default' in initial ? initial.default : module.exports;
    }
    return exports;
  };
  load(0);
}

/** vitest also looks for a named import in the default export. */
function interop(namespace: Exports): Exports {
  if (!('default' in namespace)) return namespace;
  const outer = Object(namespace['default']) as Exports;
  const module = '__esModule' in outer ? outer : namespace;
  const main = ('default' in module ? module['default'] : module) as Exports | undefined;
  return new Proxy(module, {
    get: (_, name: string) => (name === 'default' ? main : (module[name] ?? main?.[name])),
  });
}
