import { readdirSync, utimesSync } from 'node:fs';
import { join } from 'node:path';
import { expect, it } from 'vitest';
import { pruneCache } from '../../../sim/runtimes/node/disk_cache.ts';
import { project } from './project.ts';

it('the cache drops old entries, then the oldest beyond its size, and no other file', () => {
  const dayMs = 86_400_000;
  const names = ['a'.repeat(64), 'b'.repeat(64), 'c'.repeat(64), `${'d'.repeat(64)}.1-0`, 'notes.txt'];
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
