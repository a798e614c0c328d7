// `npm run example`: install, build, and run the first test of docs/tutorials/test-your-service.md in runs/example, where it can be changed and run again.
import { existsSync, mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { root, run } from './setup.mjs';

await import('./build.mjs');
const folder = join(root, 'runs', 'example');
const blocks = readFileSync(join(root, 'docs/tutorials/test-your-service.md'), 'utf8').matchAll(
  /```ts\n\/\/ (\S+)\n([^]*?)```/g,
);
// Without a configuration of its own vitest would take that of the repository.
const files = [
  ...[...blocks].map(([, name, text]) => [name, text]),
  ['vitest.config.js', 'export default {};\n'],
];
mkdirSync(folder, { recursive: true });
for (const [name, text] of files)
  if (!existsSync(join(folder, name))) writeFileSync(join(folder, name), text);
process.stdout.write(
  'The program has a bug, so its test is to fail. To change it, or to run a seed again: cd runs/example\n',
);
run(process.execPath, [join(root, 'node_modules/vitest/vitest.mjs'), 'run'], { cwd: folder });
