/** The lab, as a student gets it from the installed package. */
import { readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, it } from 'vitest';
import { referenceSource } from '../../scenarios/lab/reference.ts';
import { alone, equipped, sh, write } from './installed.ts';

it('the package does not contain the reference solution', () => {
  const names = ['onAppendEntriesReply', 'onInstallSnapshot'];
  for (const name of names) expect(referenceSource).toContain(name);
  const entries = readdirSync(join(alone(), 'node_modules/detcd'), { recursive: true, withFileTypes: true });
  const paths = entries.filter((each) => each.isFile()).map(({ parentPath, name }) => join(parentPath, name));
  expect(paths.filter((path) => path.endsWith('raft.ts'))).toEqual([
    expect.stringMatching(/lab.template.raft/),
  ]);
  expect(paths.filter((path) => names.some((name) => readFileSync(path).includes(name)))).toEqual([]);
});

it('a new lab compiles and fails, and passes with the reference solution', async () => {
  expect((await sh('npx detcd lab init ../raft-lab', alone())).code).toBe(0);
  const folder = join(alone(), '../raft-lab');
  const typecheck = join(equipped(), 'node_modules/.bin/tsc');
  expect(await sh(typecheck, folder)).toEqual({ code: 0, output: '' });
  expect(await sh('npm test', folder)).toEqual({ code: 1, output: expect.stringContaining('lab/election') });
  // Installing the compiler must keep the link to detcd.
  expect((await sh('npm install --no-audit --no-fund', folder)).code).toBe(0);
  write(folder, { 'raft.ts': referenceSource });
  expect(await sh('npm run --silent typecheck', folder)).toEqual({ code: 0, output: '' });
  expect((await sh('npm test -- 5 --seeds 2', folder)).code).toBe(0);
});
