// `npm run example [-- DIRECTORY]`: builds detcd and runs the billing test of docs/tutorials/test-your-service.md.
// The files go to runs/example by default, where the user can edit and rerun them. Another directory must be able
// to import detcd, etcd3 and vitest.
import { existsSync, mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join, relative, resolve } from 'node:path';
import { build } from './build_targets.ts';
import { root, run } from './setup.ts';

await build('quick-program');
const folder = resolve(root, process.argv[2] ?? 'runs/example');
// Each file keeps the comment with its name, so that its line numbers are those of the tutorial.
const blocks = readFileSync(join(root, 'docs/tutorials/test-your-service.md'), 'utf8').matchAll(
  /```ts\n(\/\/ (\S+)\n[^]*?)```/g,
);
// Without its own configuration, vitest would use the repository's. It would also transform all of detcd,
// which is not in node_modules here, and that slows down every run.
const files: [name: string, text: string][] = [
  ...[...blocks].map(([, text, name]) => [name, text] as [string, string]),
  [
    'vitest.config.js',
    `import { detcd } from 'detcd/vitest-plugin';

export default { plugins: [detcd()], test: { server: { deps: { external: [/dist.program.(?!vitest)/] } } } };\n`,
  ],
];
mkdirSync(folder, { recursive: true });
// This keeps the user's edits, and the first version of a file that the tutorial later fixes.
for (const [name, text] of files)
  if (!existsSync(join(folder, name))) writeFileSync(join(folder, name), text);
process.stdout.write(
  `This program has a bug, so its test is expected to fail.\nTo edit it, or to use the commands and the trace below, first run: cd ${relative(root, folder)}\n`,
);
run(process.execPath, [join(root, 'node_modules/vitest/vitest.mjs'), 'run'], { cwd: folder });
