/**
 * Bundles untrusted code, which may import only `detcd` and the sources in its own folder. esbuild reads no
 * file itself, so no package.json, tsconfig.json, source map or glob import can lead it elsewhere.
 */
import { readFileSync, realpathSync, statSync } from 'node:fs';
import { basename, dirname, extname, join, relative, sep } from 'node:path';
import type { BuildOptions, Loader, PluginBuild } from 'esbuild-wasm';

/** esbuild's namespace for the sources. Their paths are relative to the folder. */
export const confinedNamespace = 'confined';

/** The limit for all sources together. Their source map is parsed outside any time limit. */
const sourceKilobytesMax = 256;

/** Returns esbuild's options for the entry module `file`, whose directory must be a real path. */
export function confinedOptions(file: string): BuildOptions {
  const folder = dirname(file);
  let bytes = 0;
  const setup = (build: PluginBuild): void => {
    build.onResolve({ filter: /^/ }, ({ path: request, importer }) => {
      if (request === 'detcd' || request === 'detcd/lab') return { external: true };
      const path = request.startsWith('.') && findSource(folder, join(folder, dirname(importer), request));
      if (path) return { path, namespace: confinedNamespace };
      const text = `can't import "${request}": use only detcd, and source files in the solution's folder`;
      return { errors: [{ text }] };
    });
    build.onLoad({ filter: /^/, namespace: confinedNamespace }, ({ path }) => {
      bytes += statSync(join(folder, path)).size;
      if (bytes > sourceKilobytesMax * 1024)
        return { errors: [{ text: `the solution's sources exceed ${sourceKilobytesMax} KB` }] };
      return {
        // esbuild would read the files that an inline source map names.
        contents: readFileSync(join(folder, path), 'utf8').replaceAll(
          'sourceMappingURL=',
          'sourceMappingURL =',
        ),
        loader: extname(path).replace(/^\.[cm]?/, '') as Loader,
      };
    });
  };
  return {
    entryPoints: [`./${basename(file)}`],
    format: 'cjs',
    // The result must not depend on the version of Node.
    target: 'es2023',
    tsconfigRaw: {},
    // Node would reject an `import()` with an error of its own realm.
    supported: { 'dynamic-import': false },
    plugins: [{ name: confinedNamespace, setup }],
  };
}

/** Returns the source that an import of `path` means, relative to `folder`, unless it is outside of that. */
function findSource(folder: string, path: string): string | undefined {
  const suffixes = ['', '.ts', '.js', '/index.ts', '/index.js'];
  const found = [...suffixes.map((suffix) => path + suffix), path.replace(/js$/, 'ts')].find((each) =>
    statSync(each, { throwIfNoEntry: false })?.isFile(),
  );
  if (found === undefined) return undefined;
  const real = realpathSync(found);
  const names = relative(folder, real).split(sep);
  const isOwn = real.startsWith(folder + sep) && !names.includes('node_modules');
  return isOwn && /\.(?:[cm]?[jt]s|json)$/.test(real) ? names.join('/') : undefined;
}
