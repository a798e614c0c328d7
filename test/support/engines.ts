/** The database engines, for the tests that need one. */
import { join } from 'node:path';
import { type EngineName, enginesCacheDirectory, hasEngine } from '../../sim/runtimes/posix/engine.ts';
import { reportSkip } from './oracle.ts';

/**
 * Returns whether the tests that need this engine should run, and reports it if not. With
 * DETCD_REQUIRE_ENGINES=1 they run and fail instead. The merge gate does not set that, as it builds no
 * engine.
 */
export function canUseEngine(name: EngineName): boolean {
  if (hasEngine(name) || process.env['DETCD_REQUIRE_ENGINES'] === '1') return true;
  reportSkip(`the ${name} engine not found; run \`npm run engines -- ${name}\``);
  return false;
}

/**
 * Returns the source tree that `npm run engines` built the engine from. It has the server's own test suites.
 */
export function engineSourceDirectory(name: EngineName): string {
  return join(enginesCacheDirectory(), `${name}-source`);
}
