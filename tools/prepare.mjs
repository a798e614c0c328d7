// npm's `prepare` script, which is the only one that builds a git dependency. npm also runs it for `npm install` and
// `npx detcd` in a clone, for a project that links to a clone, and for `npm pack` in an installed package. None of those
// needs a build. The package contains this file, but no other of `tools`.
import { existsSync, realpathSync } from 'node:fs';
import { join, sep } from 'node:path';

const root = realpathSync(process.cwd());
const project = process.env.npm_config_local_prefix;
const isForThisClone = project !== undefined && (realpathSync(project) + sep).startsWith(root + sep);
if (!isForThisClone && !existsSync(join(root, 'dist/program'))) {
  await import('../cli/require_node.mjs');
  const { buildTargets } = await import('./build_targets.ts');
  await buildTargets(['package'], { installs: !existsSync(join(root, 'node_modules')) });
}
