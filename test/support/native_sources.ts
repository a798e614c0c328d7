import { fileURLToPath } from 'node:url';

const root = RegExp.escape(fileURLToPath(new URL('../..', import.meta.url)).replaceAll('\\', '/'));

/**
 * Vitest's `server` option that leaves the product's sources and its bundle to Node. Vitest's own loader is
 * slower, because it turns every use of an import into a getter call.
 */
export const nativeSources = {
  deps: { external: [new RegExp(`${root}(?:(?:core|sim|scenarios|cli|fleet)/|dist/program/(?!vitest))`)] },
};
