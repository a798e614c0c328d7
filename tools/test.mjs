// `npm test [-- OPTIONS]`: install, build, run the tests. Options go to vitest. Types of the tests are checked by `npm run lint`.
import { bundle, compile, install, requireNode, root, run } from './setup.mjs';

requireNode();
install();
compile(['cli']);
bundle();
// See test/compiled.ts.
process.env.DETCD_COMPILED = '1';
run(process.execPath, [`${root}/node_modules/vitest/vitest.mjs`, 'run', ...process.argv.slice(2)]);
