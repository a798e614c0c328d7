/**
 * Evaluates a project's configuration of vitest without Vite, which needs native code. Its plugins are left
 * out: the usual ones compile TypeScript and apply tsconfig's `paths`, as the loader does.
 */
import { posix } from 'node:path';
import dotenv from 'dotenv';
import type { Callback } from '../process.ts';
import type { TestProcess } from './test_process.ts';

type Alias = { readonly find: string | RegExp; readonly replacement: string };
type Aliases = Readonly<Record<string, string>> | Alias[];

/** The `test` options that the adapter reads. vitest gets all others as they are. */
export interface VitestConfig {
  readonly root: string;
  readonly alias?: Aliases;
  readonly setupFiles?: string | readonly string[];
  readonly globalSetup?: string | readonly string[];
  readonly env?: object;
  readonly environment?: string;
  readonly sequence?: object;
  readonly fakeTimers?: object;
}

interface ViteConfig {
  readonly root?: string;
  readonly resolve?: { readonly alias?: Aliases };
  readonly test?: Partial<VitestConfig>;
}

/** A plugin's module: any export of it, and any method of that, does nothing. */
const plugin: Callback = new Proxy(() => undefined, { get: () => plugin });
const pluginPackage = /^(?:@vitejs\/|(?:@[^/]+\/)?(?:vite-|unplugin-|rollup-plugin-))/;

/** Returns the `test` options, and applies the aliases to the process's loader. */
export async function loadVitestConfig(test: TestProcess): Promise<VitestConfig> {
  const { loader, settings } = test;
  if (settings.config === undefined) return { root: loader.absolute('.') };
  const helpers = createHelpers(test);
  loader.stubOf = (request) => {
    if (request === 'vite' || request === 'vitest/config') return helpers;
    return pluginPackage.test(request) || request === 'detcd/vitest-plugin' ? plugin : undefined;
  };
  // Vite defines it even in an ES module.
  Reflect.set(globalThis, '__dirname', posix.dirname(settings.config));
  const exported = await test.importDefault<ViteConfig | Callback>(settings.config);
  const config = (
    typeof exported === 'function' ? await exported({ mode: 'test', command: 'serve' }) : exported
  ) as ViteConfig;
  Reflect.deleteProperty(globalThis, '__dirname');
  loader.stubOf = undefined;
  test.ignoredOption = ['projects', 'workspace'].find((option) => option in (config.test ?? {}));
  const root = loader.absolute(config.test?.root ?? config.root ?? '.');
  const aliases = [config.test?.alias, config.resolve?.alias].flatMap(listOf);
  loader.resolver.aliasesOf = (request) => {
    const alias = aliases.find(({ find }) =>
      typeof find === 'string' ? `${request}/`.startsWith(posix.join(find, '/')) : find.test(request),
    );
    if (alias === undefined) return [];
    const target = request.replace(alias.find, alias.replacement);
    return [target, posix.join(root, target)];
  };
  return { ...config.test, root };
}

function listOf(aliases: Aliases = []): Alias[] {
  if (Array.isArray(aliases)) return aliases;
  return Object.entries(aliases).map(([find, replacement]) => ({ find, replacement }));
}

/** Returns the exports of `vite` and `vitest/config` that configurations use. */
function createHelpers({ loader }: TestProcess): object {
  const lists = { include: [], exclude: [] };
  return {
    defineConfig: (config: unknown) => config,
    defineProject: (config: unknown) => config,
    mergeConfig: merge,
    configDefaults: { ...lists, coverage: lists },
    coverageConfigDefaults: lists,
    defaultInclude: [],
    defaultExclude: [],
    loadEnv(mode: string, folder: string, prefixes: string | string[] = 'VITE_') {
      const fromFiles = ['', '.local', `.${mode}`, `.${mode}.local`]
        .map((suffix) => loader.absolute(posix.join(folder, `.env${suffix}`)))
        .filter((path) => loader.resolver.kindOf(path) === 'file')
        .map((path) => dotenv.parse(loader.resolver.read(path)));
      const all = Object.entries(Object.assign({}, ...fromFiles, loader.process.api.env) as object);
      return Object.fromEntries(
        all.filter(([name]) => [prefixes].flat().some((each) => name.startsWith(each))),
      );
    },
  };
}

function merge(base: unknown, override: unknown): unknown {
  if (base === undefined || override === undefined) return override ?? base;
  if (Array.isArray(base) || Array.isArray(override)) return [base, override].flat();
  if (typeof base !== 'object' || typeof override !== 'object') return override;
  const keys = Object.keys({ ...base, ...override });
  return Object.fromEntries(keys.map((key) => [key, merge(Object(base)[key], Object(override)[key])]));
}
