import { execFileSync } from 'node:child_process';
import { existsSync, readdirSync, readFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { expect, it } from 'vitest';
import { root, sources } from './sources.ts';

/** The directories of `test` that stand for a kind of test, and not for a part of the repository. */
const kinds = ['e2e', 'external', 'soak', 'support', 'tidy', 'verdicts'];

it('test has only directories, beside its configuration', () => {
  const entries = readdirSync(join(root, 'test'), { withFileTypes: true });
  const files = entries.filter((entry) => entry.isFile() && !entry.name.startsWith('.'));
  expect(files.map(({ name }) => name)).toEqual(['tsconfig.json']);
});

it('every other directory of tests has the path of the code that it tests', () => {
  // Below a runtime, a service or a workload, and below any other second level, tests group themselves.
  const mirrored = /^test\/(sim\/(?:runtimes|services|workloads)\/\w+|\w+\/\w+|\w+)\//;
  const directories = new Set(
    sources(/^test\/.*\.test\.ts$/).map(({ path }) => mirrored.exec(path)?.[1] ?? path),
  );
  expect(directories).toContain('sim/services/etcd');
  expect(
    [...directories].filter(
      (directory) => !kinds.includes(directory.split('/')[0] ?? '') && !existsSync(join(root, directory)),
    ),
  ).toEqual([]);
});

it('every `file:` dependency leads to the package of its name', () => {
  type Manifest = { name?: string } & Partial<
    Record<'dependencies' | 'devDependencies', Record<string, string>>
  >;
  const read = (path: string): Manifest =>
    existsSync(join(root, path)) ? (JSON.parse(readFileSync(join(root, path), 'utf8')) as Manifest) : {};
  const manifests = execFileSync('git', ['ls-files', '*package.json'], { cwd: root, encoding: 'utf8' });
  const links = manifests
    .trim()
    .split('\n')
    .flatMap((path) => {
      const { dependencies, devDependencies } = read(path);
      return Object.entries({ ...dependencies, ...devDependencies })
        .filter(([, range]) => range.startsWith('file:'))
        .map(([name, range]) => {
          const target = join(dirname(path), range.slice('file:'.length), 'package.json');
          return { path, name, found: read(target).name };
        });
    });
  expect(links.map(({ path }) => path)).toContain('bench/bugs/programs/package.json');
  expect(links.filter(({ name, found }) => found !== name)).toEqual([]);
});
