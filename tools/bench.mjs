// `npm run bench [-- SUITES] [-- --out FILE]`: runs the benchmark, bundled in the same way as the CLI.
import { build, bundle, compile, install, requireNode, root, run } from './setup.mjs';

requireNode();
install();
compile();
bundle();
build('tools/program.vite.config.mjs', ['--mode', 'bench']);
run(process.execPath, [`${root}/dist/bench/main.js`, ...process.argv.slice(2)], { cwd: process.cwd() });
