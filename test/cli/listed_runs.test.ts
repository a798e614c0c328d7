import { mkdirSync, symlinkSync } from 'node:fs';
import { join } from 'node:path';
import { expect, it } from 'vitest';
import { findListedRun, type SavedResults } from '../../cli/view/listed_runs.ts';
import { project } from '../sim/runtimes/node/project.ts';

it('opens no saved run that a link takes out of the results', () => {
  const folder = project({ 'private/trace.detcd': '', 'results/own/trace.detcd': '' });
  const path = join(folder, 'results');
  mkdirSync(join(path, 'file'));
  symlinkSync(join(folder, 'private'), join(path, 'directory'));
  symlinkSync(join(folder, 'private/trace.detcd'), join(path, 'file/trace.detcd'));
  const open = (saved: string) => {
    const subjects = [{ name: 'gone.mjs', tally: { listed: [{ digest: '0', saved, options: {} }] } }];
    const results = { path, results: { subjects }, isOwn: false } as unknown as SavedResults;
    return findListedRun(results, { kind: 'open', subject: 0, run: 0, digest: '0' }, {});
  };
  expect(open('own')).toBe(join(path, 'own'));
  for (const saved of ['directory', 'file', '../private']) expect(() => open(saved)).toThrow('no such file');
});
