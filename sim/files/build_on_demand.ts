/**
 * Builds parts of a clone when a command first needs them. This lets `npm start` print its verdict before it
 * builds the viewer. An installed package is complete, and has no build script.
 */
import { spawnSync } from 'node:child_process';
import { existsSync } from 'node:fs';
import { fileURLToPath } from 'node:url';
import { withHeartbeat } from '../../core/host/heartbeat.ts';
import { packageRoot } from '../../core/host/package_root.ts';
import { UsageError } from '../base/usage_error.ts';

/** One output of each target of tools/build_targets.ts that is built on demand. */
const outputs = {
  report: 'dist/viz/standalone.html',
  viewer: 'dist/viz/index.html',
  types: 'dist/types',
  fleet: 'fleet/dist/command.js',
};

/**
 * The targets that this thread has found or built. A server must not start a build while it handles a
 * request.
 */
const available = new Set<string>();

/**
 * Builds a target unless it is built already, or this is not a clone. The build reports its progress and its
 * errors on stderr. Throws UsageError if it fails.
 */
export function buildIfMissing(target: keyof typeof outputs): void {
  const at = (path: string): string => fileURLToPath(new URL(path, packageRoot));
  const isBuilt =
    available.has(target) || [`dist/stamps/${target}`, outputs[target]].map(at).every(existsSync);
  if (!isBuilt && existsSync(at('tools/build.ts'))) {
    // `npm ci` would delete the packages that this process is using.
    const { status } = withHeartbeat(`building the ${target}`, () =>
      spawnSync(process.execPath, [at('tools/build.ts'), '--no-install', target], {
        stdio: ['ignore', 2, 2],
      }),
    );
    if (status !== 0)
      throw new UsageError(
        `can't build the ${target} in ${at('.')}: run \`npm run build\` there, and try again.`,
      );
  }
  available.add(target);
}
