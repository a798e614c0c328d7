import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, it, onTestFinished } from 'vitest';
import { installIn } from '../search/swarm/my_scenario.ts';
import { detcdIn } from './run_here.ts';

/** Fails after a restart, and in the second other timing without one. */
const source = `export default {
  durationMs: 1000,
  machines: { app: { kind: 'app', members: 1, create({ spawn, parameters: { seed } }) {
    let restarts = 0;
    spawn({ name: 'app', start: (host) => (host.log(restarts++ > 0 || seed === '1~2' ? 'bad' : 'good'), {}) });
    return {};
  } } },
  *nemesis(nemesis) { yield* nemesis.sleep(100); yield* nemesis.bounce(1, 50); },
  check: ({ logs }) => logs('bad').length === 0,
};`;

it('`replay --control` reproduces a failure without its fault, as a run of its own', { tags: 'long' }, () => {
  const folder = mkdtempSync(join(tmpdir(), 'detcd-control-'));
  onTestFinished(() => rmSync(folder, { recursive: true }));
  installIn(folder);
  writeFileSync(join(folder, 'race.mjs'), source);
  expect(detcdIn(folder, 'run', 'race.mjs').out).toMatch(/No fault is needed.*replay --control/);
  const control = detcdIn(folder, 'replay', '--control', 'runs/race-1/trace.detcd', '--json');
  expect(control.code, control.err).toBe(1);
  expect(JSON.parse(control.out)).toMatchObject({ seed: '1~2', explanation: { faults: [] } });
  expect(JSON.parse(detcdIn(folder, 'replay', 'runs/race-1-control', '--json').out)).toMatchObject({
    same: true,
  });
  expect(detcdIn(folder, 'replay', '--control', 'runs/race-1-control').code).toBe(2);
});
