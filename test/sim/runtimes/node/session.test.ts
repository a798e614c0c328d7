/** The start of the worker thread that runs Node programs. */
import { spawnSync } from 'node:child_process';
import { expect, it } from 'vitest';
import { waitMsMax } from '../../../support/timeouts.ts';
import { project } from './project.ts';

/** Runs a simulation in a new process, whose program thread first runs `preload`. */
function runWithPreload(preload: string) {
  const cwd = project({
    'app.cjs': '',
    'preload.cjs': `if (require('worker_threads').workerData?.shared) { ${preload} }`,
    'main.mjs': `import { node, run } from 'detcd';
      try { run({ machines: { app: node('./app.cjs') }, nemesis: { faults: [] } }) }
      catch (error) { console.log(String(error)) }`,
  });
  const env = { ...process.env, NODE_OPTIONS: '--require ./preload.cjs' };
  return spawnSync(process.execPath, ['main.mjs'], { cwd, env, encoding: 'utf8', timeout: waitMsMax });
}

it('an error in the setup of the thread is thrown to the caller', { tags: 'slow' }, () => {
  const { status, stdout } = runWithPreload(
    `process.setSourceMapsEnabled = () => { throw new Error('injected') }`,
  );
  expect([status, stdout]).toEqual([0, expect.stringMatching(/^UsageError: .* did not start: .*injected/)]);
});

it(
  "a thread that crashes before detcd's code runs is reported, and its error is printed",
  { tags: 'slow' },
  () => {
    const { status, stdout, stderr } = runWithPreload(`throw new Error('injected')`);
    expect([status, stdout]).toEqual([0, expect.stringMatching(/^UsageError: .* did not start: it crashed/)]);
    expect(stderr).toContain('injected');
  },
);
