// `npm run bench [-- SUITES] [-- --out FILE]`: runs the benchmark, bundled in the same way as the CLI.
// `npm run bench -- bugs` runs the bug-finding benchmark instead.
import { build, bundle, compile, install, product, requireNode, root, run } from './setup.mjs';

requireNode();
install();
const [first, ...rest] = process.argv.slice(2);
compile(first === 'bugs' ? product : []);
bundle();
if (first === 'bugs') run(process.execPath, [`${root}/tools/bugs/main.mjs`, ...rest], { cwd: process.cwd() });
else {
  build('tools/program.vite.config.mjs', ['--mode', 'bench']);
  run(process.execPath, [`${root}/dist/bench/main.js`, ...process.argv.slice(2)], { cwd: process.cwd() });
}
