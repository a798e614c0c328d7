// `npm run bench [-- SUITES] [-- --out FILE]`: runs the benchmark, bundled in the same way as the CLI.
// `bugs` and `verdict` as the first argument run the benchmark in the directory of that name instead.
import { build } from './build_targets.mjs';
import { root, run } from './setup.mjs';

const [first, ...rest] = process.argv.slice(2);
if (first === 'bugs' || first === 'verdict') {
  await build('program', 'report');
  run(process.execPath, [`${root}/tools/${first}/main.mjs`, ...rest], { cwd: process.cwd() });
} else {
  await build('bench');
  run(process.execPath, [`${root}/dist/bench/main.js`, ...process.argv.slice(2)], { cwd: process.cwd() });
}
