import * as fc from 'fast-check';
import { expect, it } from 'vitest';
import { crc32c } from '../../../core/base/crc32c.ts';
import { type BytesOnDemand, bytesOf } from '../../../core/ports.ts';
import { runs } from '../../runs.ts';
import { bytes, numbered, path, StorageBench, text } from './support.ts';

/** A put of so many bytes, or a delete; afterwards an earlier write may be asked for its bytes. */
type Change = readonly [key: number, length: number | null];
type Round = readonly [changes: readonly Change[], asked: number | null];

const rounds: fc.Arbitrary<Round[]> = fc.array(
  fc.tuple(
    fc.array(fc.tuple(fc.nat(120), fc.option(fc.nat(1200), { nil: null, freq: 2 })), { maxLength: 40 }),
    fc.option(fc.nat(), { nil: null }),
  ),
  { minLength: 2, maxLength: 12 },
);

/** A database that goes through the rounds; `write` is told of everything that it writes. */
function* writtenBy(steps: readonly Round[], write: (written: Uint8Array | BytesOnDemand) => void) {
  const bench = new StorageBench();
  const { disk } = bench;
  const plainWrite = disk.write.bind(disk);
  disk.write = (to, offsetBytes, written) => {
    write(written);
    plainWrite(to, offsetBytes, written);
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
    // The last commit is lost in part.
    if (at < steps.length - 1) bench.settle();
  }
  bench.crash('tear');
  return disk.sizeBytes(path) < 0 ? 0 : crc32c(0, bench.file());
}

it('bytes made on demand, whenever that is, are those made at once; so is what a crash leaves of them', () => {
  fc.assert(
    fc.property(rounds, (steps) => {
      const atOnce: number[] = [];
      const onDemand: (Uint8Array | BytesOnDemand)[] = [];
      const first = writtenBy(steps, (written) => atOnce.push(written.length, crc32c(0, bytesOf(written))));
      const second = writtenBy(steps, (written) => onDemand.push(written));
      for (const [, asked] of steps) {
        first.next();
        second.next();
        if (asked !== null) bytesOf(onDemand[asked % onDemand.length] as BytesOnDemand);
      }
      expect(second.next().value).toBe(first.next().value);
      const made = onDemand.flatMap((written) => [written.length, crc32c(0, bytesOf(written))]);
      expect(made).toEqual(atOnce);
    }),
    { numRuns: runs(15, 500) },
  );
});
