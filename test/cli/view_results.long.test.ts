/** `detcd view DIRECTORY` repeats the runs of the results page. */
import { appendFileSync, cpSync, existsSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, it } from 'vitest';
import type { Results } from '../../sim/trace/summary/results.ts';
import { resultsAddress } from '../../sim/trace/queries/replay_requests.ts';
import { project } from '../sim/runtimes/node/project.ts';
import { serve } from './debugged_run.ts';
import { detcdIn } from './run_here.ts';
import { shopFiles } from './shop_project.ts';

/** Starts the server, and returns a function that requests the second run of its results. */
async function opener(folder: string, ...args: string[]) {
  const { url } = await serve(folder, ...args);
  const address = new URL(resultsAddress, url);
  const { subjects } = (await (await fetch(address)).json()) as Results;
  const listed = subjects[0]?.tally?.listed[1];
  return async ({ token = new URLSearchParams(url.hash).get('token'), digest = listed?.digest } = {}) => {
    const response = await fetch(address, {
      method: 'POST',
      headers: { origin: url.origin, authorization: `Bearer ${token}` },
      body: JSON.stringify({ kind: 'open', subject: 0, run: 1, digest }),
    });
    return `${response.status} ${await response.text()}`;
  };
}

function swarmProject(): string {
  const folder = project(shopFiles);
  expect(detcdIn(folder, 'swarm', './shop.mjs', '--seeds=2', '--jobs=1').code).toBe(0);
  return folder;
}

it('repeats a run only with the token, and only while it has the same digest', async () => {
  const folder = swarmProject();
  const open = await opener(folder, 'runs/swarm');
  expect(await open()).toMatch(/^200 .*#trace=/);
  expect(await open({ token: 'wrong' })).toMatch(/^403/);
  expect(await open({ digest: '0' })).toMatch(/^422 Other results/);
  writeFileSync(join(folder, 'shop.mjs'), shopFiles['shop.mjs'].replace('503', '500'));
  expect(await open()).toMatch(/^422 Seed 2 .* no longer gives the run/);
});

it('loads the file that copied results name only if the user names it too, and never with --host', async () => {
  const folder = swarmProject();
  cpSync(join(folder, 'runs/swarm'), join(folder, 'downloaded'), { recursive: true });
  appendFileSync(join(folder, 'shop.mjs'), "import fs from 'node:fs'; fs.writeFileSync('loaded', '');");
  const openWith = async (...args: string[]): Promise<string> => (await opener(folder, ...args))();
  expect(await openWith('downloaded')).toMatch(/^422 .*--scenario \.\/shop\.mjs/);
  expect(await openWith('runs/swarm', '--host=127.0.0.1')).toMatch(/^403/);
  expect(existsSync(join(folder, 'loaded'))).toBe(false);
  expect(await openWith('downloaded', '--scenario', 'shop.mjs')).toMatch(/^200/);
  expect(existsSync(join(folder, 'loaded'))).toBe(true);
});

it('repeats the run of a single fault', async () => {
  const folder = project({
    ...shopFiles,
    'app.cjs': "require('fs').writeFileSync('/data/a', 'x');",
    'app.mjs': "import { node } from 'detcd'; export default { machines: { app: node('./app.cjs') } };",
  });
  detcdIn(folder, 'swarm', './app.mjs', '--single-faults=2', '--jobs=1');
  const open = await opener(folder, 'runs/swarm');
  expect(await open()).toMatch(/^200/);
});
