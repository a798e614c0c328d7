/** The commands report a vacuous pass as inconclusive, and never overwrite another scenario's files. */
import { mkdirSync, readdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, it } from 'vitest';
import { project } from '../sim/runtimes/node/project.ts';
import { detcdIn } from './run_here.ts';

const reading = (topic: string): string => `
  import { callback, scenario, unique } from 'detcd';
  export default scenario({
    machines: { app: callback(({ log }) => (log('charged', { id: 1 }), {}), { count: 1 }) },
    durationMs: 1000,
    nemesis: { faults: [] },
    check: ({ logs }) => unique(logs('${topic}'), 'id'),
  });`;

it('run, swarm and report are inconclusive if the check read nothing', () => {
  const folder = project({ 'typo.ts': reading('charge') });
  expect(detcdIn(folder, 'run', './typo.ts', '--no-out')).toMatchObject({
    code: 3,
    out: expect.stringContaining('`charged`'),
  });
  expect(detcdIn(folder, 'swarm', './typo.ts', '--seeds=2', '--jobs=1').code).toBe(3);
  const report = detcdIn(folder, 'show', 'runs/swarm', '--json');
  expect(report.code).toBe(3);
  expect(JSON.parse(report.out)).toMatchObject({
    passed: false,
    inconclusive: [{ scenario: 'typo', id: 'scenario/check', messageId: 'earned/empty-logs' }],
  });
});

it('scenario files with the same name get different folders, and each keeps its own', () => {
  const folder = project({ 'store.ts': reading('charged') });
  mkdirSync(join(folder, 'other'));
  writeFileSync(join(folder, 'other/store.ts'), reading('charged'));
  for (const path of ['./store.ts', './other/store.ts', './store.ts'])
    expect(detcdIn(folder, 'run', path).code).toBe(0);
  expect(readdirSync(join(folder, 'runs'))).toEqual(['store-1', 'store-1.2']);
});
