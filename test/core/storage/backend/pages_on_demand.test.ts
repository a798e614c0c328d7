import * as fc from 'fast-check';
import { expect, it } from 'vitest';
import { crc32c } from '../../../../core/base/crc32c.ts';
import { type BytesOnDemand, bytesOf } from '../../../../core/ports.ts';
import { runs } from '../../../support/runs.ts';
import { bytes, numbered, path, StorageBench, text } from './support.ts';

/**
 * A change to one key: a put of `length` bytes, or a delete if `length` is null. A round is one commit's
 * changes, after which the test may serialize one earlier disk write.
 */
type Change = readonly [key: number, length: number | null];
type Round = readonly [changes: readonly Change[], serialized: number | null];

const rounds: fc.Arbitrary<Round[]> = fc.array(
  fc.tuple(
    fc.array(fc.tuple(fc.nat(120), fc.option(fc.nat(1200), { nil: null, freq: 2 })), { maxLength: 40 }),
    fc.option(fc.nat(), { nil: null }),
  ),
  { minLength: 2, maxLength: 12 },
);

/** Commits each round's changes to a database, and calls `write` for every resulting disk write. */
function* writtenBy(steps: readonly Round[], write: (written: Uint8Array | BytesOnDemand) => void) {
  const bench = new StorageBench();
  const { disk } = bench;
  const plainWrite = disk.write.bind(disk);
  disk.write = (to, offsetBytes, written) => {
    write(written);
    return plainWrite(to, offsetBytes, written);
  };
  const database = bench.database();
  bench.settle();
  for (const [at, [changes]] of steps.entries()) {
    const transaction = database.write();
    const bucket = transaction.root.bucket(text('keys')) ?? transaction.root.createBucket(text('keys'));
    for (const [key, length] of changes) {
      if (length === null) bucket.delete(numbered(key));
      else bucket.put(numbered(key), bytes(String.fromCharCode(97 + at).repeat(length)));
    }
    database.commit(transaction);
    yield;
    // Leave the last commit unsynced, so that the crash tears it.
    if (at < steps.length - 1) bench.settle();
  }
  bench.crash('tear');
  return disk.sizeBytes(path) < 0 ? 0 : crc32c(0, bench.file());
}

it(
  'lazy and eager page serialization give the same bytes, also after a crash',
  { tags: 'slow' },
  async () => {
    await fc.assert(
      fc.property(rounds, (steps) => {
        const atOnce: number[] = [];
        const onDemand: (Uint8Array | BytesOnDemand)[] = [];
        const first = writtenBy(steps, (written) => atOnce.push(written.length, crc32c(0, bytesOf(written))));
        const second = writtenBy(steps, (written) => onDemand.push(written));
        for (const [, serialized] of steps) {
          first.next();
          second.next();
          if (serialized !== null) bytesOf(onDemand[serialized % onDemand.length] as BytesOnDemand);
        }
        expect(second.next().value).toBe(first.next().value);
        const made = onDemand.flatMap((written) => [written.length, crc32c(0, bytesOf(written))]);
        expect(made).toEqual(atOnce);
      }),
      { numRuns: runs(15, 500) },
    );
  },
);
