/** detcd as a git dependency, which npm builds while it installs. */
import { cpSync, readdirSync } from 'node:fs';
import { join } from 'node:path';
import { pathToFileURL } from 'node:url';
import { expect, it } from 'vitest';
import { copyClone } from '../../tools/fresh_clone.ts';
import { type Command, followBlocks } from './documents.ts';
import { alone, home, sh, write } from './installed.ts';

const succeeds = async (line: string, folder: string): Promise<void> =>
  expect(await sh(line, folder)).toMatchObject({ code: 0 });

const filesIn = (project: string): string[] =>
  readdirSync(join(project, 'node_modules/detcd'), { recursive: true, encoding: 'utf8' }).sort();

it("installs the files of the tarball from git, and runs the README's scenario", async () => {
  const [repository, project] = [join(home(), 'repository'), join(home(), 'from-git')];
  copyClone(repository);
  const commit = 'git -c user.name=test -c user.email=test@example.com commit --quiet --message=all';
  await succeeds(`git init --quiet && git add --all && ${commit}`, repository);
  write(project, { 'package.json': '{}' });
  await succeeds(`npm install --save-dev git+${pathToFileURL(repository).href}`, project);
  expect(filesIn(project)).toEqual(filesIn(alone()));
  const lineOf = ({ line }: Command): string | null => (line.includes('chaos.mjs') ? line : null);
  expect(await followBlocks('README.md', project, [], lineOf)).toContain('chaos.mjs');
});

it('says so if the copy is not built', async () => {
  const folder = join(home(), 'unbuilt');
  cpSync(join(alone(), 'node_modules/detcd/cli'), join(folder, 'cli'), { recursive: true });
  expect(await sh('node cli/detcd.mjs list', folder)).toEqual({
    code: 2,
    output: expect.stringContaining('is not built'),
  });
});
