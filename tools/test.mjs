// `npm test [-- FILE... OPTIONS]`: installs, builds and runs the quick tests. Named files also run their slow
// tests (test/tiers.ts). Options go to vitest. Types are checked by `npm run lint`, not here.
import { build } from './build_targets.mjs';
import { root, run } from './setup.mjs';

await build('modules', 'program', 'report', 'fleet');
const args = ['run', ...process.argv.slice(2)];
const { parseCLI } = await import('vitest/node');
const { filter, options } = parseCLI(['vitest', ...args.filter((arg) => !/^(?:-h|--help)$/.test(arg))], {
  allowUnknownOptions: true,
});
const isQuick = filter.length === 0 && !(options.config || options.tagsFilter || options.testNamePattern);
if (isQuick) args.push('--tagsFilter=!slow');
else await build('viewer');
// Make the tests import the compiled code instead of the sources (see test/compiled.ts).
process.env.DETCD_COMPILED = '1';
run(process.execPath, [`${root}/node_modules/vitest/vitest.mjs`, ...args]);
