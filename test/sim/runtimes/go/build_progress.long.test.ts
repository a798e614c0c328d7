import { spawnSync } from 'node:child_process';
import { chmodSync, closeSync, openSync, readFileSync } from 'node:fs';
import { delimiter, join } from 'node:path';
import { expect, it } from 'vitest';
import { root } from '../../../tidy/sources.ts';
import { project } from '../node/project.ts';

it.skipIf(process.platform === 'win32').each([
  ['the CLI', [join(root, 'cli/detcd.mjs'), 'run', './app.mjs']],
  ['a test', ['node_modules/vitest/vitest.mjs', 'run']],
])('%s prints progress while Go blocks it', (_, args) => {
  const cwd = project({
    // This toolchain hangs until it has seen a line of progress. It runs in the program's folder.
    'bin/go': '#!/bin/sh\nfor i in $(seq 60); do grep -q "(3 s)" ../stderr.txt && exit 1; sleep 1; done',
    'app/main.go': '',
    'app.mjs': `import { go } from 'detcd';\nexport default { machines: { app: go('./app') } };`,
    'app.test.mjs': `import { simTest } from 'detcd/vitest';
import app from './app.mjs';
simTest('app', { seeds: 1 }, app);`,
  });
  chmodSync(join(cwd, 'bin/go'), 0o755);
  const stderr = openSync(join(cwd, 'stderr.txt'), 'a');
  const env = { PATH: `${join(cwd, 'bin')}${delimiter}${process.env['PATH']}` };
  spawnSync(process.execPath, args, { cwd, env, stdio: ['ignore', 'ignore', stderr] });
  closeSync(stderr);
  const text = readFileSync(join(cwd, 'stderr.txt'), 'utf8');
  expect(text).toMatch(/still building .*app \(3 s\)\n/);
  expect(text).toContain('go env ended with 1');
});
