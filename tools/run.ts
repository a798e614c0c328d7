// `node tools/run.ts FILE.ts [ARGS]`: build, then run one TypeScript entry point of this repository.
import { build } from './build_targets.ts';
import { fail, root, run } from './setup.ts';

const [entry, ...args] = process.argv.slice(2);
if (!entry?.endsWith('.ts')) fail('usage: node tools/run.ts FILE.ts [ARGS]');
await build('modules', 'program', 'viewer');
// Ctrl-C also reaches the child, which may have results to write before the prompt returns.
process.on('SIGINT', () => undefined);
run(process.execPath, [`${root}/dist/${entry.slice(0, -3)}.js`, ...args], { cwd: process.cwd() });
