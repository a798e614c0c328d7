/**
 * Bundles a scenario's file for the boots of its callback programs. Unlike the scenario's own bundle, this
 * one includes the installed packages, so each process has its own instance of them. Its function takes a
 * `programHost` (load/program_modules.ts), which supplies Node's modules.
 *
 * The file also imports packages that only its workload or its checks use. So a boot evaluates a package when
 * it first uses one of its exports.
 *
 * A package may import what cannot be bundled, such as an add-on or an optional dependency. The next attempt
 * leaves those imports to the boot's `require`. If that fails too, the one after it leaves the whole package.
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

/** Returns how many attempts have failed in a package. */
export function failuresOf(name: string | undefined, { failedPackages }: BundleAttempt): number {
  return failedPackages.filter((each) => each === name).length;
}

/**
 * Returns esbuild's options for a scenario's `file`. Pass the output to `hoistImports` and `deferPackages`.
 */
export function programOptions(
  file: string,
  target: 'program' | 'caller',
  attempt: BundleAttempt,
): BuildOptions {
  const { plugins = [], ...options } = scenarioOptions(file, target, attempt);
  const setup = (build: PluginBuild): void => linkImports(build, attempt);
  // A computed `import()` becomes a call of the boot's `require`.
  const supported = { ...options.supported, 'dynamic-import': false };
  const globals = Object.fromEntries(globalsOfFetch.map((name) => [name, `globalThis.${name}`]));
  const define = { ...options.define, ...globals };
  return { ...options, supported, define, plugins: [...plugins, { name: programNamespace, setup }] };
}

function linkImports(build: PluginBuild, attempt: BundleAttempt): void {
  const generated = (path: string, contents: string) => ({
    path,
    namespace: programNamespace,
    pluginData: contents,
  });
  const required = (name: string, importer: string) =>
    generated(
      `${importer}/${name}/detcd_require`,
      `module.exports = __detcdHost.createRequire(${quoted(importer)})(${quoted(name)});`,
    );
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
  build.onResolve({ filter: /^require:/, namespace: programNamespace }, ({ path }) =>
    required(path.slice('require:'.length), path.slice('require:'.length)),
  );
  build.onResolve(
    { filter: attempt.failedPackages.length > 0 ? /^/ : /^[\w@#]/, namespace: 'file' },
    async ({ path: name, importer, kind, resolveDir, pluginData }) => {
      if (pluginData === 'nested' || /^detcd(?:\/|$)/.test(name)) return null;
      if (/^(?:node:)?process$/.test(name)) return generated(name, 'module.exports = globalThis.process;');
      if (isBuiltin(name)) return generated(name, `module.exports = __detcdHost.builtin(${quoted(name)});`);
      const [from, to] = [packageAt(importer), packageAt(`node_modules/${name}`)];
      // Each `resolve` reads the directories again, which is slow for the many imports of a large package.
      const isPlain =
        failuresOf(from, attempt) + failuresOf(to, attempt) === 0 && !testRunners.includes(to ?? '');
      if (from !== undefined && isPlain) return null;
      const { path } = await build.resolve(name, { kind, resolveDir, pluginData: 'nested' });
      if (from !== undefined && !/\.(?:[cm]?js|json)$/.test(path)) return required(name, importer);
      const owner = packageAt(path);
      if (owner === undefined) return null;
      if (testRunners.includes(owner))
        return { path: kind.startsWith('require') ? path : pathToFileURL(path).href, external: true };
      const isBundled = failuresOf(owner, attempt) < 2;
      if (kind !== 'import-statement' || from !== undefined || !/\.[cm]?js$/.test(path))
        return isBundled ? null : required(path, importer);
      return generated(
        `${path}/detcd_package`,
        `module.exports = require(${quoted(`exports:${isBundled ? '' : 'require:'}${path}`)}).all;`,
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
