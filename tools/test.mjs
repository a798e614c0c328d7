// `npm test [-- OPTIONS]`: installs, builds and runs the tests. Options go to vitest. Types are checked by
// `npm run lint`, not here.
import { build } from './build_targets.mjs';
import { root, run } from './setup.mjs';

await build('modules', 'program', 'viewer', 'fleet');
// Make the tests import the compiled code instead of the sources (see test/compiled.ts).
process.env.DETCD_COMPILED = '1';
run(process.execPath, [`${root}/node_modules/vitest/vitest.mjs`, 'run', ...process.argv.slice(2)]);
