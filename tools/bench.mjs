// `npm run bench [-- SUITES] [-- --out FILE]`: runs the benchmark, bundled in the same way as the CLI.
// `bugs` and `verdict` as the first argument run the benchmark in the directory of that name instead.
import { build, bundle, compile, install, product, requireNode, root, run } from './setup.mjs';

requireNode();
install();
const [first, ...rest] = process.argv.slice(2);
const isSeparate = first === 'bugs' || first === 'verdict';
compile(isSeparate ? product : []);
bundle();
if (isSeparate) run(process.execPath, [`${root}/tools/${first}/main.mjs`, ...rest], { cwd: process.cwd() });
else {
  build('tools/program.vite.config.mjs', ['--mode', 'bench']);
  run(process.execPath, [`${root}/dist/bench/main.js`, ...process.argv.slice(2)], { cwd: process.cwd() });
}
