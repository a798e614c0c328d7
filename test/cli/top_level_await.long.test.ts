/** A test whose file has a top-level await and a computed import can be run, replayed and questioned. */
import { spawnSync } from 'node:child_process';
import { mkdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, it } from 'vitest';
import { readRunFile } from '../../sim/files/run_files.ts';
import { project } from '../sim/runtimes/node/project.ts';
import { serve } from './debugged_run.ts';
import { bin } from './run_here.ts';

const files = {
  'app.cjs': `let count = 0;
    setInterval(() => {
      require('fs').writeFileSync('/data/count', String(++count));
    }, 100);`,
  'scenario.mjs': `import { node } from 'detcd';
    export default { machines: { app: node('./app.cjs') }, durationMs: 1000, *nemesis() {}, check: () => false };`,
  'app.test.mjs': `import { setTimeout as sleep } from 'node:timers/promises';
    import { simTest } from 'detcd';
    await sleep(10);
    for (const name of ['scenario']) simTest('counts', { seeds: 1 }, (await import(\`./\${name}.mjs\`)).default);`,
};

it('serves every command', async () => {
  const folder = project(files);
  mkdirSync(join(folder, 'temp'));
  // `simTest` would take the child for a worker of vitest.
  const env = Object.fromEntries(Object.entries(process.env).filter(([name]) => !name.startsWith('VITEST')));
  const node = (...args: string[]) =>
    spawnSync(process.execPath, args, { cwd: folder, env, encoding: 'utf8' });
  expect(node('app.test.mjs').stdout).toContain('scenario/check');
  const run = 'runs/app.test.mjs/counts-1';
  expect(node(bin, 'show', run, 'file', 'app:/data/count', '--at', '0.55s')).toMatchObject({
    stdout: '5\n',
    stderr: expect.stringContaining('1 byte'),
  });
  const { stdout, stderr } = node(bin, 'show', 'value', 'app.cjs:3', 'count > 4', '--json');
  expect(JSON.parse(stdout).hits, 'only changes').toMatchObject([{ value: 'false' }, { value: 'true' }]);
  expect(stderr.match(/last failure/g)).toHaveLength(1);
  expect(node(bin, 'replay', run).status).toBe(1);
  expect(node(bin, 'swarm', './app.test.mjs', '--seeds=2', '--jobs=2', '--out=swarm').status).toBe(1);

  const { url } = await serve(folder, run);
  const response = await fetch(new URL('/trace/trace.detcd', url), {
    method: 'POST',
    headers: { origin: url.origin, authorization: `Bearer ${new URLSearchParams(url.hash).get('token')}` },
    body: JSON.stringify({ kind: 'sources', digest: readRunFile(join(folder, run)).info.digest }),
  });
  expect(await response.text()).toContain('app.cjs');

  writeFileSync(join(folder, 'app.test.mjs'), "await Promise.reject(new Error('no settings'));");
  expect(node(bin, 'replay', run)).toMatchObject({
    status: 2,
    stderr: expect.stringContaining('no settings'),
  });
});
