/** The build's libraries for YAML and globs. Most runs need neither, so they are a bundle of their own. */
import { createRequire } from 'node:module';
import { fileURLToPath } from 'node:url';
import { packageRoot } from '../../core/host/package_root.ts';
import type * as Parsers from './parsers_main.ts';

let loaded: typeof Parsers | undefined;

/** Loads the libraries synchronously, at the first call. */
export function parsers(): typeof Parsers {
  return (loaded ??= createRequire(import.meta.url)(
    fileURLToPath(new URL('dist/program/libraries/parsers.cjs', packageRoot)),
  ) as typeof Parsers);
}
