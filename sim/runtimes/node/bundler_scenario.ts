/**
 * Turns a scenario's file and its own imports into an ES module whose default export evaluates them again at
 * each call. Built-in modules, detcd and installed packages stay outside, and Node loads them once.
 */
import { readFileSync, realpathSync } from 'node:fs';
import { isBuiltin } from 'node:module';
import { dirname } from 'node:path';
import { pathToFileURL } from 'node:url';
import type { BuildOptions, Loader, PluginBuild } from 'esbuild-wasm';
import { resolveComputedImports } from './computed_imports.ts';

const quoted = JSON.stringify;

/** esbuild's namespace for the substitutes of a test runner's modules. */
export const runnerNamespace = 'test-runner';
/** The description of the global symbol under which a test file's bundle expects its runner's functions. */
export const substitutesKey = 'detcd: test runner';
/** The names of the hooks of vitest, Jest and node:test, and of the objects with which they create mocks. */
export const hooksAndMocks: readonly string[] = [
  ...['before', 'after', 'around'].flatMap((when) => [when, `${when}All`, `${when}Each`]),
  'vi',
  'vitest',
  'jest',
  'mock',
];

const runnerFunctions = ['describe', 'suite', 'it', 'test', ...hooksAndMocks].join(', ');

/** They hide the globals of these names from a program's modules (callback/modules/global_object.ts). */
const programParameters =
  '__detcdHost, __detcdRunner, globalThis = __detcdHost.createGlobal(), { global, process } = globalThis';

/** The parameters of the bundle's function. Jest and vitest can also provide their functions as globals. */
const parametersOf = {
  node: '',
  test: '',
  program: programParameters,
  caller: `${programParameters}, { ${runnerFunctions} } = __detcdRunner, expect = __detcdRunner.muted(__detcdExpect)`,
};

type Target = keyof typeof parametersOf;

/** The settings that depend on how an earlier attempt to bundle the file has failed. */
export interface BundleAttempt {
  /** Whether the modules may have a top-level await. The bundle's function then returns a promise. */
  readonly isAsync: boolean;
  /** Whether the files that a computed `import()` may load are bundled too. */
  readonly hasMatches: boolean;
  /**
   * The names of the packages in which earlier attempts have met an error, once for each
   * (bundler_program.ts).
   */
  readonly failedPackages: readonly string[];
}

/** Returns esbuild's options for a scenario's or a test's `file`. Pass the output to `hoistImports`. */
export function scenarioOptions(
  file: string,
  target: Target,
  { isAsync, hasMatches }: BundleAttempt,
): BuildOptions {
  const path = realpathSync(file);
  const url = pathToFileURL(path);
  // A script may call detcd under `if (import.meta.main)`.
  const main = target === 'caller' ? path : undefined;
  return {
    stdin: {
      contents: `import * as all from ${quoted(path)}; __detcdExports = all;`,
      resolveDir: dirname(path),
    },
    platform: 'node',
    // With Node's conditions instead of esbuild's `module`, packages resolve as they do in Node.
    conditions: ['module-sync', 'node-addons'],
    // This includes the package's subpaths.
    external: ['detcd'],
    ignoreAnnotations: true,
    // Template literals become one-line strings, so that `hoistImports` cannot match a line inside one.
    supported: { 'top-level-await': isAsync, 'template-literal': false },
    define: { 'import.meta': '__detcdMeta' },
    sourceRoot: new URL('.', url).href,
    sourcesContent: false,
    ...(target === 'caller' && isAsync ? asyncWrapper : wrapperOf(url, target, isAsync)),
    plugins: [
      ...(target === 'test' || target === 'caller'
        ? [{ name: runnerNamespace, setup: (build: PluginBuild) => substituteRunners(build, target) }]
        : []),
      ...(target === 'node' || target === 'test' ? [{ name: 'packages', setup: leavePackages }] : []),
      { name: 'detcd', setup: (build: PluginBuild) => loadSources(build, hasMatches, main) },
    ],
  };
}

function wrapperOf(url: URL, target: Target, isAsync: boolean): BuildOptions {
  const expect = target === 'caller' ? 'const __detcdExpect = globalThis.expect;' : '';
  const require =
    parametersOf[target] === ''
      ? `process.getBuiltinModule('module').createRequire(${quoted(url)})`
      : `__detcdHost.createRequire(${quoted(url)})`;
  return {
    banner: {
      js: `${expect} export default ${isAsync ? 'async ' : ''}function (${parametersOf[target]}) { var require = ${require}; let __detcdExports;`,
    },
    footer: { js: 'return __detcdExports; }' },
  };
}

const asyncWrapper = {
  banner: { js: '__detcdExports = (async () => {' },
  footer: { js: '})(); export {};' },
};

/**
 * Returns the options that turn the `code` of a caller with a top-level await into its bundle. That code has
 * the modules in an async function, which this pass can compile.
 */
export function secondPassOptions(file: string, code: string): BuildOptions {
  const url = pathToFileURL(realpathSync(file));
  return {
    stdin: { contents: code, resolveDir: dirname(realpathSync(file)) },
    platform: 'node',
    external: ['*'],
    ignoreAnnotations: true,
    supported: { 'template-literal': false },
    sourceRoot: new URL('.', url).href,
    sourcesContent: false,
    ...wrapperOf(url, 'caller', false),
  };
}

/**
 * Replaces the functions that declare tests. vitest's other exports, such as `expect`, work without the
 * runner.
 */
function substituteRunners(build: PluginBuild, target: Target): void {
  const filter = /^(?:vitest|detcd\/vitest|node:test|@jest\/globals)$/;
  build.onResolve({ filter }, async ({ path, resolveDir, pluginData }) => {
    if (pluginData === 'nested') return null;
    const options = { kind: 'import-statement', resolveDir, pluginData: 'nested' } as const;
    const real = path === 'vitest' ? (await build.resolve(path, options)).path : '';
    return { path, namespace: runnerNamespace, pluginData: real };
  });
  build.onResolve({ filter: /^file:/, namespace: runnerNamespace }, () => ({ external: true }));
  build.onLoad({ filter, namespace: runnerNamespace }, ({ path, pluginData: real }) => {
    const runner =
      target === 'caller' ? '__detcdRunner' : `globalThis[Symbol.for(${quoted(substitutesKey)})]`;
    // This way, vitest need not be installed where the tests are only loaded.
    if (path === 'detcd/vitest')
      return { contents: `export { simTest, SimTestError } from 'detcd'; ${runner}.useVitest();` };
    const url = real === '' ? '' : quoted(pathToFileURL(String(real)));
    const lines = [
      `export const { ${runnerFunctions} } = ${runner};`,
      'export default test;',
      url === '' ? '' : `export * from ${url}; import { expect as real } from ${url};`,
      `export const expect = ${runner}.muted(${url !== '' ? 'real' : target === 'caller' ? '__detcdExpect' : 'undefined'});`,
    ];
    return { contents: lines.join('\n') };
  });
}

function leavePackages(build: PluginBuild): void {
  build.onResolve({ filter: /^[\w@]/ }, async ({ path: name, kind, resolveDir, pluginData }) => {
    if (pluginData === 'nested' || isBuiltin(name) || /^detcd(?:\/|$)/.test(name)) return null;
    const { path } = await build.resolve(name, { kind, resolveDir, pluginData: 'nested' });
    if (!/[\\/]node_modules[\\/].*\.[cm]?js$/.test(path)) return null;
    return { path: kind.startsWith('require') ? path : pathToFileURL(path).href, external: true };
  });
}

function loadSources(build: PluginBuild, hasMatches: boolean, main: string | undefined): void {
  build.onLoad({ filter: /\.[cm]?[jt]sx?$/, namespace: 'file' }, ({ path }) => {
    const source = readFileSync(path, 'utf8').replace(/^#!/, '//');
    // Reading the source maps of a large package would take a quarter of the time.
    const isInstalled = /[\\/]node_modules[\\/]/.test(path);
    const text = isInstalled ? source.replace(/^\/\/# sourceMappingURL=.*\s*(?![^])/m, '') : source;
    const loader = (/\.[cm]?(tsx?|jsx)$/.exec(path)?.[1] ?? 'js') as Loader;
    return {
      contents: placeOf(path, text, path === main) + resolveComputedImports(path, text, hasMatches),
      loader,
    };
  });
}

/**
 * Returns declarations of `import.meta`, `__dirname` and `__filename`, for those that the module uses. They
 * have no line break, so the module's line numbers stay the same.
 */
function placeOf(path: string, text: string, isMain: boolean): string {
  const meta = { url: pathToFileURL(path), dirname: dirname(path), filename: path, main: isMain };
  const names = (['dirname', 'filename'] as const).filter(
    (name) =>
      text.includes(`__${name}`) && !new RegExp(`(?:const|let|var|import)\\b[^=;\\n]*__${name}`).test(text),
  );
  return [
    ...(text.includes('import.meta') ? [`var __detcdMeta = ${quoted(meta)};`] : []),
    ...names.map((name) => `var __${name} = ${quoted(meta[name])};`),
  ].join('');
}

/**
 * Moves the import declarations out of the exported function, where they are not allowed. They go to the end
 * of the module, so that the source map stays valid. The pattern depends on the pinned version of esbuild.
 */
export function hoistImports(code: string): string {
  const imports: string[] = [];
  const body = code.replaceAll(
    /^import (?:[^;"]*? from )?"[^"\n]*"(?: with \{[^}]*\})?;$/gm,
    (declaration) => {
      imports.push(`${declaration}\n`);
      return declaration.replaceAll(/[^\n]/g, '');
    },
  );
  const end = body.lastIndexOf('//# sourceMappingURL=');
  return body.slice(0, end) + imports.join('') + body.slice(end);
}
