/**
 * The build's copy of fast-check. Only a workload with an OpenAPI document loads it. The user's
 * own fast-check is not used, because its version would change the requests of every seed.
 */
import { createRequire } from 'node:module';
import { fileURLToPath } from 'node:url';
import { packageRoot } from '../../../core/host/package_root.ts';
import type * as Libraries from './libraries_main.ts';

let loaded: typeof Libraries | undefined;

/** Loads the bundle synchronously, at the first call. */
export function libraries(): typeof Libraries {
  return (loaded ??= createRequire(import.meta.url)(
    fileURLToPath(new URL('dist/program/libraries/openapi.cjs', packageRoot)),
  ) as typeof Libraries);
}
