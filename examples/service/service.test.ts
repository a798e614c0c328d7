import { spawnSync } from 'node:child_process';
import { mkdtempSync, readFileSync, rmSync } from 'node:fs';
import { createRequire } from 'node:module';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { replay } from 'detcd';
import { simTest } from 'detcd/vitest';
import { expect, onTestFinished, test } from 'vitest';
import logins from './logins.ts';
import { loginService } from './service.ts';

const property = 'login/sessions-readable';

simTest('keeping the last two keys breaks a session', { ...logins, seeds: 20, finds: property });

simTest('keeping the keys in use does not', {
  ...logins,
  machines: { login: loginService('while-in-use') },
  seeds: 20,
});

test('the CLI finds the bug, shrinks it to two rotations and writes a timeline', { timeout: 600_000 }, () => {
  const cwd = mkdtempSync(join(tmpdir(), 'detcd-service-'));
  onTestFinished(() => rmSync(cwd, { recursive: true }));
  const bin = join(createRequire(import.meta.url).resolve('detcd/package.json'), '../cli/detcd.mjs');
  const detcd = (...args: string[]) => spawnSync(process.execPath, [bin, ...args], { cwd, encoding: 'utf8' });
  const file = join(import.meta.dirname, 'logins.ts');

  const swarm = detcd('swarm', file, '--seeds', '20', '--jobs', '1', '--out', 'swarm');
  expect(swarm.status, swarm.stderr).toBe(1);
  const results = readFileSync(join(cwd, 'swarm/results.jsonl'), 'utf8').trim().split('\n');
  const { seed } = results.map((line) => JSON.parse(line)).find(({ passed }) => passed === false);

  const shrink = detcd('shrink', file, '--seed', String(seed), '--out', 'shrunk');
  expect(shrink.status, shrink.stderr).toBe(0);
  expect(shrink.stdout).toContain('rotate the key of login');
  expect(readFileSync(join(cwd, 'shrunk/report.html'), 'utf8')).toContain('<html');
  expect(replay(join(cwd, 'shrunk/trace.detcd'), logins)).toMatchObject({
    differences: [],
    violations: [{ id: property }],
    faultSchedule: [{ kind: 'rotateKey' }, { kind: 'rotateKey' }],
  });
});
