import * as fc from 'fast-check';
import { expect, it } from 'vitest';
import { crc32c } from '../../../../core/base/crc32c.ts';
import { VirtualFile } from '../../../../sim/world/disk/files.ts';
import { RandomStream } from '../../../../sim/world/random.ts';
import { runs } from '../../../support/runs.ts';

type Step = readonly [kind: number, offset: number, length: number, isSeen: boolean];

const counts = () => ({ kept: 0, dropped: 0 });

const sectors = 40;

/** Returns block-aligned data, like a database's pages. */
function pages(
  offset: number,
  length: number,
  seed: number,
): { readonly at: number; readonly bytes: Uint8Array } {
  const pageBytes = 4096 >> (seed % 5 === 4 ? length % 4 : 0);
  const bytes = Uint8Array.from({ length: pageBytes * (1 + (length % 2)) }, (_, i) => (i + seed) % 251);
  return { at: pageBytes * (offset % 4), bytes };
}

/** Applies one step to a file. */
function applyStep(file: VirtualFile, [kind, offset, length]: Step, seed: number, onDemand: boolean): void {
  const { at, bytes } = pages(offset, length, seed);
  if (kind === 0) file.write(offset, new Uint8Array(length).fill(1 + (seed % 250)));
  else if (kind >= 8) file.write(at, onDemand ? { length: bytes.length, bytes: () => bytes } : bytes);
  else if (kind === 1) file.truncate(offset);
  else if (kind === 2) file.harden(file.takeDirty(), file.size);
  else if (kind === 3) file.crashDropping(counts());
  else if (kind === 4) file.crashTearing(new RandomStream(String(seed)), counts());
  else if (kind === 5) file.setPlatterSector(offset >> 9, new Uint8Array(512).fill(7));
  else if (kind === 6) file.evict(offset >> 9);
  else file.takeDirty();
}

/** Returns a fingerprint of a file's observable state. */
function fingerprint(file: VirtualFile): readonly number[] {
  const platter = Array.from({ length: sectors }, (_, sector) => crc32c(0, file.platterSector(sector)));
  return [file.size, file.platterSize, crc32c(0, file.read(0, 512 * sectors)), ...platter];
}

it('settling a file and writing lazily do not change its observable state', { tags: 'slow' }, async () => {
  const step = fc.tuple(fc.nat(11), fc.nat(9000), fc.nat(1500), fc.boolean());
  await fc.assert(
    fc.property(fc.array(step, { maxLength: 12 }), (steps) => {
      const [plain, settled] = [new VirtualFile(), new VirtualFile()];
      for (const [at, each] of steps.entries()) {
        settled.settle();
        applyStep(plain, each, at, false);
        applyStep(settled, each, at, true);
        if (each[3]) expect(fingerprint(settled)).toEqual(fingerprint(plain));
      }
      expect(fingerprint(settled)).toEqual(fingerprint(plain));
    }),
    { numRuns: runs(50, 600) },
  );
});

it('a settled file stores its synced data only once', () => {
  const file = new VirtualFile();
  file.write(0, new Uint8Array(100_000).fill(3));
  file.harden(file.takeDirty(), file.size);
  file.write(100_000, new Uint8Array(600).fill(4));
  const bytesIn = (value: unknown): number => {
    if (value instanceof Uint8Array) return value.length;
    return typeof value === 'object' && value !== null
      ? Object.values(value).reduce<number>((sum, each) => sum + bytesIn(each), 0)
      : 0;
  };
  const bytes = (): number => bytesIn(file);
  const before = bytes();
  file.settle();
  expect(before - bytes()).toBe(100_000);
  file.crashDropping(counts());
  expect(file.size).toBe(100_000);
  expect(file.read(99_999, 10)).toEqual(new Uint8Array([3]));
});
