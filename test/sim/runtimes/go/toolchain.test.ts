/** The parts of a build that need no Go: the checks of the toolchain, and the lock. */
import { spawnSync } from 'node:child_process';
import { existsSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterEach, describe, expect, it, vi } from 'vitest';
import { buildGo } from '../../../../sim/runtimes/go/build.ts';
import { withLock } from '../../../../sim/runtimes/go/lock.ts';
import { standardOverlay } from '../../../../sim/runtimes/go/overlay.ts';
import { hasGo } from '../../../../sim/runtimes/go/toolchain.ts';
import { folderWith } from './support.ts';

afterEach(() => vi.unstubAllEnvs());

describe('the toolchain', () => {
  it('must be installed', () => {
    const folder = folderWith({});
    vi.stubEnv('PATH', folder);
    expect(() => buildGo(folder)).toThrow(/need the `go` command.*go\.dev\/dl/);
  });

  it.skipIf(process.platform === 'win32')('must be a supported release', () => {
    const folder = folderWith({});
    writeFileSync(join(folder, 'go'), '#!/bin/sh\necho go1.26.8\n', { mode: 0o755 });
    vi.stubEnv('PATH', folder);
    expect(() => buildGo(folder)).toThrow(/need Go 1\.27, but `go` is go1\.26\.8.*GOTOOLCHAIN=go1\.27/);
  });

  it.skipIf(process.platform === 'win32')(
    "is selected in the program's directory, by the user's GOTOOLCHAIN",
    () => {
      const folder = folderWith({ 'app/version': 'go1.99.' });
      writeFileSync(join(folder, 'go'), '#!/bin/sh\nread v <version\necho $v$GOTOOLCHAIN\n', { mode: 0o755 });
      vi.stubEnv('PATH', folder);
      vi.stubEnv('GOTOOLCHAIN', '7');
      expect(() => buildGo(join(folder, 'app'))).toThrow('`go` is go1.99.7.');
    },
  );

  it.skipIf(process.platform === 'win32')('counts as missing if it fails', () => {
    const folder = folderWith({});
    writeFileSync(join(folder, 'go'), '#!/bin/sh\nexit 1\n', { mode: 0o755 });
    vi.stubEnv('PATH', folder);
    expect(hasGo()).toBe(false);
  });

  it('must have the sources that the overlay edits', () => {
    const toolchain = { version: 'go1.27.0', root: folderWith({}), moduleCache: '' };
    expect(() => standardOverlay(toolchain)).toThrow(/cannot adapt the standard library of go1\.27\.0/);
  });
});

it.each([
  ['a process that has died', () => `${spawnSync(process.execPath, ['--version']).pid} `],
  ['a process that died before it wrote its id', () => ''],
  ['an earlier process with the same id', () => `${process.pid} 1`],
])('a lock is taken over from %s, and is released', { tags: 'slow' }, (_, owner) => {
  const path = join(folderWith({}), 'lock');
  writeFileSync(path, owner());
  const work = vi.fn<() => void>();
  withLock(path, work);
  expect([work.mock.calls.length, existsSync(path)]).toEqual([1, false]);
});
