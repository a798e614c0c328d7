#!/usr/bin/env node
import './require_node.mjs';
import { existsSync } from 'node:fs';
import { fileURLToPath } from 'node:url';

/** @param {string} path */
const at = (path) => new URL(`../${path}`, import.meta.url);
// A clone builds itself on first use. The published package is already built, and has no tools.
const isBuilt = ['dist/stamps/quick-program', 'dist/program/compile_cache.js'].every((path) =>
  existsSync(at(path)),
);
if (!isBuilt && existsSync(at('tools/build_targets.ts'))) {
  const { buildTargets } = await import('../tools/build_targets.ts');
  // `npm ci` would delete the packages that are there.
  await buildTargets(['quick-program'], { installs: !existsSync(at('node_modules/.package-lock.json')) });
}
if (!existsSync(at('dist/program/main.js'))) {
  process.stderr.write(
    `detcd: the copy in ${fileURLToPath(at(''))} is not built. An install from git builds it in the \`prepare\` script.
Install it again with scripts allowed (no --ignore-scripts), or install the tarball that \`npm pack\` writes in a clone.\n`,
  );
  process.exit(2);
}
await import(at('dist/program/compile_cache.js').href);
await import(at('dist/program/main.js').href);
