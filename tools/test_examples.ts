// `npm run suite -- examples [-- OPTIONS]`: builds detcd, installs the dependencies of the examples and runs
// their tests.
import { join } from 'node:path';
import { build } from './build_targets.ts';
import { withPatternCheck } from './name_pattern.ts';
import { install, root, run } from './setup.ts';

await build('program', 'report');
const cwd = join(root, 'examples');
install(cwd);
const vitest = [join(cwd, 'node_modules/vitest/vitest.mjs'), 'run', '--config=shrinking.config.js'];
run(process.execPath, [...vitest, ...withPatternCheck(process.argv.slice(2))], { cwd });
