// Runs confd and metad without the simulator: against etcd if it is installed, or else against `detcd etcd serve`.
import { spawn, spawnSync } from 'node:child_process';
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, it, onTestFinished, vi } from 'vitest';

it('confd and metad follow changes on a real server', { timeout: 600_000 }, async () => {
  const cwd = mkdtempSync(join(tmpdir(), 'detcd-example-'));
  onTestFinished(() => rmSync(cwd, { recursive: true, maxRetries: 3 }));
  const start = (command, ...args) => {
    const child = spawn(command, args, { cwd, stdio: 'ignore' });
    onTestFinished(() => child.kill('SIGKILL'));
  };
  const node = (path) => [process.execPath, join(import.meta.dirname, '..', path)];
  const soon = (work) => vi.waitFor(work, 180_000);
  const url = 'http://127.0.0.1:23791';
  const server =
    spawnSync('etcd', ['--version']).status === 0 ? ['etcd'] : [...node('../cli/detcd.mjs'), 'etcd', 'serve'];
  start(
    ...server,
    `--listen-client-urls=${url}`,
    `--advertise-client-urls=${url}`,
    '--listen-peer-urls=http://127.0.0.1:23792',
  );
  writeFileSync(join(cwd, 'template'), '{{#each.metad.data}}{{key}}={{value}}{{/each.metad.data}}');
  start(
    ...node('confd/main.js'),
    `--etcd=${url}`,
    '--template=template',
    '--dest=out',
    '--check=grep -q zone $FILE',
    '--reload=cat out >>reloads',
  );
  start(...node('metad/main.js'), `--etcd=${url}`, '--port=23793');
  const put = (key, value) =>
    soon(async () => {
      const body = JSON.stringify({ key: btoa(key), value: btoa(value) });
      expect((await fetch(`${url}/v3/kv/put`, { method: 'POST', body })).status).toBe(200);
    });
  await put('/metad/mapping/127.0.0.1/mine', 'zone');
  for (const [zone, reloads] of [
    ['a', 'zone=a'],
    ['a', 'zone=a'],
    ['b', 'zone=azone=b'],
  ]) {
    await put('/metad/data/zone', zone);
    await soon(() => expect(readFileSync(join(cwd, 'reloads'), 'utf8')).toBe(reloads));
    await soon(async () =>
      expect(await (await fetch('http://127.0.0.1:23793/self')).json()).toEqual({ mine: zone }),
    );
  }
});
