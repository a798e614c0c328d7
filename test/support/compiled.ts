/**
 * A Vitest plugin that redirects imports of product code to the compiled files in dist/, which Node then
 * loads directly. Vitest's own loader is slower, because it transforms the code again and turns every use of
 * an import into a getter call. `npm test` compiles first and uses this plugin. Plain `npx vitest` uses the
 * sources.
 */
import { relative, resolve, sep } from 'node:path';
import { fileURLToPath } from 'node:url';
import type { ViteUserConfig } from 'vitest/config';

const root = fileURLToPath(new URL('../..', import.meta.url));

function resolveId(name: string, importer = root): string | null {
  if (!name.startsWith('.') || !name.endsWith('.ts')) return null;
  const path = relative(root, resolve(importer, '..', name)).replaceAll(sep, '/');
  return /^(?:core|sim|scenarios|cli|fleet)\//.test(path)
    ? resolve(root, 'dist', path.replace(/\.ts$/, '.js'))
    : null;
}

export function withCompiled(config: ViteUserConfig): ViteUserConfig {
  if (process.env['DETCD_COMPILED'] !== '1') return config;
  const external = [/\/dist\/(?:core|sim|scenarios|cli|fleet)\//, /\/dist\/program\/(?!vitest)/];
  return {
    ...config,
    plugins: [{ name: 'compiled', enforce: 'pre', resolveId }],
    test: { ...config.test, server: { deps: { external } } },
  };
}
