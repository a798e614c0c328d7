import { execFile } from 'node:child_process';
import { randomUUID } from 'node:crypto';
import fs, {
  closeSync,
  copyFileSync,
  existsSync,
  openSync,
  readdirSync,
  readFileSync,
  truncateSync,
  utimesSync,
  writeFileSync,
} from 'node:fs';
import { syncBuiltinESMExports } from 'node:module';
import { basename, dirname, join } from 'node:path';
import { pathToFileURL } from 'node:url';
import { promisify } from 'node:util';
import { describe, expect, it, onTestFinished, vi } from 'vitest';
import {
  cachedOnDisk,
  codeHashOf,
  entryPathOf,
  pruneCache,
  readAndTouch,
  readEntry,
  writeEntry,
} from '../../../sim/host/disk_cache.ts';
import { root } from '../../tidy/sources.ts';
import { project } from '../runtimes/node/project.ts';

const entryName = (digit: string): string => `${digit.repeat(64)}.entry`;

it('the cache drops old entries, then the oldest beyond its size, and no other file', () => {
  const dayMs = 86_400_000;
  const names = [entryName('a'), entryName('b'), entryName('c'), `${entryName('d')}.1-0`, 'notes.txt'];
  const folder = join(
    project(Object.fromEntries(names.map((name) => [`cache/${name}`, '0123456789']))),
    'cache',
  );
  for (const [at, name] of names.entries()) {
    const written = new Date((100 - 11 * at) * dayMs);
    utimesSync(join(folder, name), written, written);
  }
  const keptWithin = (bytes: number): string => (
    pruneCache(folder, 100 * dayMs, bytes),
    readdirSync(folder)
      .map((name) => name[0])
      .join('')
  );
  expect([keptWithin(1000), keptWithin(25)]).toEqual(['abcn', 'abn']);
});

it("Go builds share the limit, a use counts as recent, and the user's files stay", () => {
  const build = (digit: string): string => `go/${digit.repeat(64)}.wasm`;
  const used = [entryName('a'), build('a'), `${build('a')}.json`];
  const unused = [
    entryName('b'),
    ...['', '.json', '.lock', '.detcd-go-x1Y2z3'].map((end) => build('b') + end),
  ];
  const foreign = [
    'c'.repeat(64),
    'go/main.wasm',
    `${build('c')}.old`,
    `${build('d')}/file`,
    `engines/${entryName('e')}`,
  ];
  const names = [...foreign, ...used, ...unused];
  const folder = project(Object.fromEntries(names.map((name) => [name, '0123456789'])));
  const anHourAgo = Date.now() / 1000 - 3600;
  for (const [at, name] of names.entries()) utimesSync(join(folder, name), anHourAgo, anHourAgo + at);
  for (const name of used) readAndTouch(join(folder, name));
  const keptWithin = (bytes?: number): string[] => {
    pruneCache(folder, undefined, bytes);
    return names.filter((name) => existsSync(join(folder, name)));
  };
  expect([keptWithin(), keptWithin(30), keptWithin(0)]).toEqual([names, [...foreign, ...used], foreign]);
});

it('removes old compiled code, and what a killed process has left', () => {
  const names = ['compile/v26-x64/0123abcd', 'scratch/detcd-go-x1Y2z3/overlay.json', 'scratch/notes'];
  const folder = project(Object.fromEntries(names.map((name) => [name, ''])));
  const keptAfter = (days: number): string[] => {
    pruneCache(folder, Date.now() + days * 86_400_000);
    return names.filter((name) => existsSync(join(folder, name)));
  };
  expect([keptAfter(1), keptAfter(31)]).toEqual([names, ['scratch/notes']]);
});

describe('an entry', () => {
  const bytes = Buffer.from('the result');
  const entryIn = (folder: string, digit = 'a'): string => join(folder, 'cache', entryName(digit));

  it('is missing if it was cut short, changed or copied from another name', () => {
    const folder = project({});
    const file = entryIn(folder);
    writeEntry(file, bytes);
    expect(readEntry(file)).toEqual(bytes);
    const whole = readFileSync(file);
    copyFileSync(file, entryIn(folder, 'b'));
    expect(readEntry(entryIn(folder, 'b'))).toBeUndefined();
    for (let at = 0; at < whole.length; at++)
      for (const damaged of [whole.subarray(0, at), whole.map((byte, i) => (i === at ? byte ^ 1 : byte))]) {
        writeFileSync(file, damaged);
        expect(readEntry(file)).toBeUndefined();
      }
  });

  it('is computed again if it is damaged', () => {
    const inputs = [randomUUID()];
    let computations = 0;
    const get = (): number => cachedOnDisk(inputs, () => ++computations);
    expect([get(), get()]).toEqual([1, 1]);
    truncateSync(entryPathOf(inputs) as string, 33);
    expect([get(), get()]).toEqual([2, 2]);
  });

  it('is replaced in one step, so a reader that has opened it gets all the old bytes', () => {
    const file = entryIn(project({}));
    writeEntry(file, bytes);
    const [whole, descriptor] = [readFileSync(file), openSync(file, 'r')];
    onTestFinished(() => closeSync(descriptor));
    writeEntry(file, Buffer.from('another result'));
    expect(readFileSync(descriptor)).toEqual(whole);
  });

  it('is always one whole result while several processes write it', { tags: 'slow' }, async () => {
    const file = entryIn(project({}));
    const cache = pathToFileURL(join(root, 'sim/host/disk_cache.ts'));
    // Each writer fills its result with its own number, and reads the entry after each write.
    const writer = `import { readEntry, writeEntry } from '${cache.href}';
      const [file, number] = process.argv.slice(1);
      for (let i = 0; i < 100; i++) {
        writeEntry(file, Buffer.alloc(number * 50_000, Number(number)));
        const read = readEntry(file);
        if (!read?.equals(Buffer.alloc(read[0] * 50_000, read[0]))) throw new Error('a missing or mixed entry');
      }`;
    const write = (number: string) =>
      promisify(execFile)(process.execPath, ['--input-type=module', '--eval', writer, file, number]);
    await Promise.all(['1', '2', '3'].map(write));
    expect(readdirSync(dirname(file))).toEqual([basename(file)]);
  });

  it('leaves no file and throws no error if it cannot be written', () => {
    const folder = project({ [`cache/${entryName('a')}/obstacle`]: '' });
    writeEntry(entryIn(folder), bytes);
    writeEntry(entryIn(join(folder, 'package.json')), bytes);
    expect(readdirSync(join(folder, 'cache'))).toEqual([entryName('a')]);
  });

  it('cleans up the cache if it is large', () => {
    const folder = project({});
    writeEntry(entryIn(folder), bytes);
    utimesSync(entryIn(folder), 0, 0);
    writeEntry(entryIn(folder, 'b'), new Uint8Array(2 ** 20));
    expect(readdirSync(join(folder, 'cache'))).toEqual([entryName('b')]);
  });
});

it("the hash of detcd's code does not depend on the path separator", () => {
  // Windows lists the file `a` of the directory `parts` as `parts\a`. It sorts after `partsA` only there.
  const folder = project({ 'dist/program/parts/a.js': '1', 'dist/program/partsA.js': '2' });
  const own = codeHashOf(pathToFileURL(`${folder}/`));
  const names = ['parts\\a.js', 'partsA.js'];
  const listing = vi.spyOn(fs, 'readdirSync').mockReturnValue(names as never);
  syncBuiltinESMExports();
  const onWindows = codeHashOf(pathToFileURL(`${folder}/`));
  expect(listing).toHaveBeenCalled();
  listing.mockRestore();
  syncBuiltinESMExports();
  expect(onWindows).toBe(own);
});

it("the hash of detcd's code covers each chunk and package.json, but not the directory", () => {
  const hashOf = (files: Record<string, string>): string =>
    codeHashOf(pathToFileURL(`${project({ 'dist/program/parts/a.js': '1', ...files })}/`));
  const hashes = [{}, {}, { 'dist/program/parts/a.js': '2' }, { 'package.json': '{ }' }].map(hashOf);
  expect(hashes.map((hash) => hashes.indexOf(hash))).toEqual([0, 0, 2, 3]);
});
