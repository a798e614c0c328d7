// `npm run example`: builds detcd and runs the first test of docs/tutorials/test-your-service.md. The files
// go to runs/example, where the user can edit and rerun them.
import { existsSync, mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { root, run } from './setup.mjs';

await import('./build.mjs');
const folder = join(root, 'runs', 'example');
const blocks = readFileSync(join(root, 'docs/tutorials/test-your-service.md'), 'utf8').matchAll(
  /```ts\n\/\/ (\S+)\n([^]*?)```/g,
);
// Without its own configuration, vitest would use the repository's. It would also transform all of detcd,
// which is not in node_modules here, and that slows down every run.
const files = [
  ...[...blocks].map(([, name, text]) => [name, text]),
  [
    'vitest.config.js',
    'export default { test: { server: { deps: { external: [/dist.program.(?!vitest)/] } } } };\n',
  ],
];
mkdirSync(folder, { recursive: true });
for (const [name, text] of files)
  if (!existsSync(join(folder, name))) writeFileSync(join(folder, name), text);
process.stdout.write(
  'This program has a bug, so its test is expected to fail. To edit or rerun it: cd runs/example\n',
);
run(process.execPath, [join(root, 'node_modules/vitest/vitest.mjs'), 'run'], { cwd: folder });
