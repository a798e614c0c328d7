/**
 * Bundles a scenario's file for the boots of its callback programs. Unlike the scenario's own bundle, this
 * one includes the installed packages, so each process has its own instance of them. Its function takes a
 * `programHost` (load/program_modules.ts), which supplies Node's modules.
 *
 * The file also imports packages that only its workload or its checks use. So a boot evaluates a package when
 * it first uses one of its exports.
 */
import { isBuiltin } from 'node:module';
import { pathToFileURL } from 'node:url';
import type { BuildOptions, PluginBuild } from 'esbuild-wasm';
import { globalsOfFetch } from '../javascript/global_names.ts';
import { type BundleAttempt, scenarioOptions } from './bundler_scenario.ts';

/** esbuild's namespace for the generated modules. */
export const programNamespace = 'program';

const quoted = JSON.stringify;
/** The test runners' `expect` works only with the runner's own instance. */
const testRunners = ['vitest', '@jest/globals'];

/** Returns the name of the installed package that a file belongs to, if any. */
export function packageAt(path: string): string | undefined {
  return /.*node_modules\/((?:@[^/]+\/)?[^/]+)/.exec(path.replaceAll('\\', '/'))?.[1];
}

/**
 * Returns esbuild's options for a scenario's `file`. Pass the output to `hoistImports` and `deferPackages`.
 */
export function programOptions(file: string, attempt: BundleAttempt): BuildOptions {
  const { plugins = [], ...options } = scenarioOptions(file, 'program', attempt);
  const setup = (build: PluginBuild): void => linkImports(build, [...testRunners, ...attempt.unbundled]);
  const globals = Object.fromEntries(globalsOfFetch.map((name) => [name, `globalThis.${name}`]));
  return {
    ...options,
    define: { ...options.define, ...globals },
    plugins: [{ name: programNamespace, setup }, ...plugins],
  };
}

function linkImports(build: PluginBuild, unbundled: readonly string[]): void {
  const generated = (path: string, contents: string) => ({
    path,
    namespace: programNamespace,
    pluginData: contents,
  });
  build.onLoad({ filter: /^/, namespace: programNamespace }, ({ pluginData }) => ({
    contents: pluginData as string,
    resolveDir: '/',
  }));
  // The extension makes esbuild import CommonJS as Node does.
  build.onResolve({ filter: /^exports:/, namespace: programNamespace }, ({ path }) =>
    generated(
      `${path}/exports.mjs`,
      `import * as all from ${quoted(path.slice('exports:'.length))}; export { all };`,
    ),
  );
  build.onResolve(
    { filter: /^[\w@#]/, namespace: 'file' },
    async ({ path: name, importer, kind, resolveDir, pluginData }) => {
      if (pluginData === 'nested' || /^detcd(?:\/|$)/.test(name)) return null;
      if (/^(?:node:)?process$/.test(name)) return generated(name, 'module.exports = globalThis.process;');
      if (isBuiltin(name)) return generated(name, `module.exports = __detcdHost.builtin(${quoted(name)});`);
      const { path } = await build.resolve(name, { kind, resolveDir, pluginData: 'nested' });
      const owner = packageAt(path);
      if (owner === undefined) return null;
      if (unbundled.includes(owner))
        return { path: kind.startsWith('require') ? path : pathToFileURL(path).href, external: true };
      if (kind !== 'import-statement' || packageAt(importer) !== undefined || !/\.[cm]?js$/.test(path))
        return null;
      return generated(
        `${path}/detcd_package`,
        `module.exports = require(${quoted(`exports:${path}`)}).all;`,
      );
    },
  );
}

/**
 * Delays the evaluation of the packages that the user's files import. The pattern depends on esbuild's
 * version.
 */
export function deferPackages(code: string): string {
  return code.replaceAll(
    /^( *(?:var )?([\w$]+) = )__toESM\((require_detcd_package\d*)\(\)(?:, 1)?\);$/gm,
    (_, assignment: string, name: string, load: string) =>
      // An import without a use is there for its side effects.
      code.includes(`${name}.`)
        ? `${assignment}__detcdHost.defer(() => ${name} = ${load}());`
        : `${assignment}${load}();`,
  );
}
