import * as fc from 'fast-check';
import { expect, it } from 'vitest';
import { walExists } from '../../../../core/storage/wal/wal.ts';
import type { CrashMode } from '../../../../sim/world/disk/faults.ts';
import { runs } from '../../../support/runs.ts';
import { contentText, type SavePlan, savePlan } from './history.ts';
import { RecordedLog } from './recorded_log.ts';
import { directory, type WalBench } from './support.ts';

type Step =
  | { readonly kind: 'save'; readonly plan: SavePlan }
  | { readonly kind: 'sync' }
  | { readonly kind: 'settle'; readonly count: number }
  | { readonly kind: 'crash'; readonly mode: CrashMode };

const anyStep: fc.Arbitrary<Step> = fc.oneof(
  { weight: 5, arbitrary: fc.record({ kind: fc.constant('save' as const), plan: savePlan }) },
  { weight: 3, arbitrary: fc.record({ kind: fc.constant('sync' as const) }) },
  {
    weight: 3,
    arbitrary: fc.record({ kind: fc.constant('settle' as const), count: fc.integer({ min: 1, max: 4 }) }),
  },
  {
    weight: 2,
    arbitrary: fc.record({
      kind: fc.constant('crash' as const),
      mode: fc.constantFrom<CrashMode[]>('tear', 'tear', 'tear', 'drop', 'keep'),
    }),
  },
);

/**
 * Writes to a WAL and crashes it, and compares each recovered WAL with a list of the records that were
 * written.
 */
class Run {
  private readonly log: RecordedLog;
  private readonly bench: WalBench;
  /**
   * Counts recoveries that lost unsynced records, truncated a tail, found several segments, or found no WAL.
   */
  readonly seen = { lost: 0, cut: 0, segments: 0, vanished: 0 };

  constructor(seed: string, segmentBytes: number, settled: boolean, preallocationBytes: number) {
    this.log = new RecordedLog(seed, segmentBytes);
    this.bench = this.log.bench;
    // The WAL already exists, so this setting takes effect only when it is reopened after the first crash.
    this.bench.preallocationBytes = preallocationBytes;
    // Half of the runs finish creating the WAL first. Otherwise most crashes would hit its creation.
    if (settled) this.bench.settle();
  }

  take(step: Step): void {
    if (step.kind === 'save') this.log.save(step.plan);
    else if (step.kind === 'sync') this.log.sync();
    else if (step.kind === 'settle') this.settle(step.count);
    else this.crash(step.mode);
  }

  private settle(count: number): void {
    this.bench.done.length = 0;
    this.bench.settle(count);
    for (const token of this.bench.done) this.log.acknowledge(token);
  }

  private crash(mode: CrashMode): void {
    const { bench, log } = this;
    bench.crash(mode);
    log.dropPendingSyncs();
    if (!walExists(bench.disk, directory)) {
      expect(log.acked).toBe(0);
      this.seen.vanished++;
      log.forget();
      bench.makeParent();
      bench.create();
      return;
    }
    const recovered = bench.recover();
    const text = contentText(recovered);
    if (recovered.truncatedBytes > 0) this.seen.cut++;
    if (recovered.wal.segmentNames.length > 1) this.seen.segments++;
    const written = log.records.length;
    log.keepPrefix(text, log.acked);
    if (log.acked < written) this.seen.lost++;
    // A second recovery, after a crash in the middle of the first, changes nothing.
    bench.crash(mode);
    expect(contentText(bench.recover())).toBe(text);
    bench.settle();
    bench.crash('drop');
    const third = bench.recover();
    expect([contentText(third), third.truncatedBytes]).toEqual([text, 0]);
    bench.settle();
  }
}

it('recovers every acknowledged record and no unwritten one, after any crash', { tags: 'slow' }, async () => {
  const seen = { lost: 0, cut: 0, segments: 0, vanished: 0 };
  await fc.assert(
    fc.property(
      fc.array(anyStep, { maxLength: 40, size: 'max' }),
      fc.constantFrom(500, 2000, 64_000_000),
      fc.nat(),
      fc.constantFrom(0, 5000),
      (steps, segmentBytes, seed, preallocationBytes) => {
        const run = new Run(`crash ${seed}`, segmentBytes, seed % 2 === 0, preallocationBytes);
        for (const next of steps) run.take(next);
        run.take({ kind: 'crash', mode: 'tear' });
        for (const name of ['lost', 'cut', 'segments', 'vanished'] as const) seen[name] += run.seen[name];
      },
    ),
    { numRuns: runs(150, 5000) },
  );
  // Make sure that the runs exercised every kind of recovery. Otherwise the test would prove nothing.
  for (const count of Object.values(seen)) expect(count).toBeGreaterThan(10);
});
