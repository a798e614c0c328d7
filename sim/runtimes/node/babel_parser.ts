/** The build's copy of @babel/parser. As a dependency, it would install 5 MB more that it never loads. */
import { createRequire } from 'node:module';
import { fileURLToPath } from 'node:url';
import type * as Babel from '@babel/parser';
import { packageRoot } from '../../../core/host/package_root.ts';

export const parserDirectory = fileURLToPath(new URL('dist/program/babel_parser', packageRoot));

/**
 * Loads the parser with `load`. An `import` would make every run load it, and Node would first scan it for
 * its export names.
 */
export function babelParser(load: (path: string) => unknown = createRequire(import.meta.url)): typeof Babel {
  return load(`${parserDirectory}/index.js`) as typeof Babel;
}
