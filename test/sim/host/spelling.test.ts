/** Tests a host that ignores case, as Windows and macOS do, through its filesystem calls. */
import fs from 'node:fs';
import { basename, dirname, join } from 'node:path';
import { expect, it, onTestFinished, vi } from 'vitest';
import { hostFiles, lookAgain } from '../../../sim/host/inputs.ts';
import { Mounts } from '../../../sim/host/mounts.ts';
import { project } from '../runtimes/node/project.ts';

/** Makes the host's filesystem ignore case and Unicode's normal forms, and list names in reverse. */
function ignoreCase(): void {
  const { existsSync, readdirSync, statSync } = fs;
  const fold = (name: string) => name.normalize().toLowerCase();
  const find = (path: string): string => {
    if (existsSync(path)) return path;
    const folder = find(dirname(path));
    const names = existsSync(folder) ? readdirSync(folder) : [];
    return join(folder, names.find((name) => fold(name) === fold(basename(path))) ?? basename(path));
  };
  vi.spyOn(fs, 'existsSync').mockImplementation((path) => existsSync(find(String(path))));
  vi.spyOn(fs, 'readdirSync').mockImplementation(((path: string) =>
    readdirSync(find(path)).reverse()) as never);
  vi.spyOn(fs, 'statSync').mockImplementation(((path: string, options: object) => {
    const stats = statSync(find(path), options);
    return stats && Object.assign(stats, { dev: -1 });
  }) as never);
  onTestFinished(() => void vi.restoreAllMocks());
  lookAgain();
}

const files = {
  'greeting.cjs': '',
  'lib/Util.cjs': '',
  'lib/1': '',
  'caf\u00e9': '',
  'node_modules/a/package.json': '{}',
};

it('a program finds a file only under its exact name', () => {
  const folder = project(files);
  ignoreCase();
  const mounts = new Mounts();
  mounts.add('/app', folder);
  const wrong = [
    'Greeting.cjs',
    'lib/util.cjs',
    'Lib/Util.cjs',
    'LIB/1',
    'cafe\u0301',
    'node_modules/A/package.json',
  ];
  expect(wrong.filter((name) => fs.existsSync(join(folder, name)))).toEqual(wrong);
  const found = [...Object.keys(files), ...wrong].filter((name) => mounts.find(`/app/${name}`) !== null);
  expect(found).toEqual(Object.keys(files));
});

it('the path to a project may be in any case', () => {
  const folder = project(files);
  ignoreCase();
  const typed = join(dirname(folder), basename(folder).toUpperCase());
  expect(['greeting.cjs', 'Greeting.cjs'].map((name) => hostFiles.entry(join(typed, name)))).toEqual([
    { isDirectory: false, size: 0 },
    null,
  ]);
});

it("the order of a directory's names is not the host's", () => {
  const folder = project({ 'a/a': '', 'a/B': '', 'a/c': '' });
  ignoreCase();
  expect(hostFiles.names(join(folder, 'a'))).toEqual(['B', 'a', 'c']);
});
