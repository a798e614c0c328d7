// `npm test [-- OPTIONS]`: installs, builds and runs the tests. Options go to vitest. The tests are
// type-checked by `npm run lint`, not here.
import { bundle, compile, install, requireNode, root, run } from './setup.mjs';

requireNode();
install();
compile(['cli']);
bundle();
// Make the tests import the compiled code instead of the sources (see test/compiled.ts).
process.env.DETCD_COMPILED = '1';
run(process.execPath, [`${root}/node_modules/vitest/vitest.mjs`, 'run', ...process.argv.slice(2)]);
