import * as fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import { DiskError } from '../../../../core/ports.ts';
import { WalError } from '../../../../core/storage/wal/record.ts';
import { walExists } from '../../../../core/storage/wal/wal.ts';
import { type CrashMode, type DiskFaultKind, failureModeOf } from '../../../../sim/world/disk/faults.ts';
import { runs } from '../../../support/runs.ts';
import { contentText, type SavePlan, savePlan } from './history.ts';
import { RecordedLog } from './recorded_log.ts';
import { directory, type WalBench } from './support.ts';

type Step =
  | { readonly kind: 'save'; readonly plan: SavePlan }
  | { readonly kind: 'sync' }
  | { readonly kind: 'settle'; readonly count: number }
  | { readonly kind: 'crash'; readonly mode: CrashMode }
  | { readonly kind: 'fault'; readonly pick: number; readonly size: number }
  | { readonly kind: 'calm' };

const anyStep: fc.Arbitrary<Step> = fc.oneof(
  { weight: 6, arbitrary: fc.record({ kind: fc.constant('save' as const), plan: savePlan }) },
  { weight: 4, arbitrary: fc.record({ kind: fc.constant('sync' as const) }) },
  {
    weight: 4,
    arbitrary: fc.record({ kind: fc.constant('settle' as const), count: fc.integer({ min: 1, max: 6 }) }),
  },
  {
    weight: 2,
    arbitrary: fc.record({
      kind: fc.constant('crash' as const),
      mode: fc.constantFrom<CrashMode[]>('tear', 'tear', 'drop', 'keep'),
    }),
  },
  {
    weight: 2,
    arbitrary: fc.record({ kind: fc.constant('fault' as const), pick: fc.nat(), size: fc.nat(1 << 20) }),
  },
  { weight: 1, arbitrary: fc.record({ kind: fc.constant('calm' as const) }) },
);

const kindsOf = (...modes: readonly string[]) =>
  (Object.keys(failureModeOf) as DiskFaultKind[]).filter(
    (kind) => kind !== 'swap' && modes.includes(failureModeOf[kind]),
  );

/** Drives a WAL like a member would: it stops at the first error and restarts after a power cycle. */
class Run {
  private readonly log: RecordedLog;
  private readonly bench: WalBench;
  private readonly kinds: readonly DiskFaultKind[];
  private readonly mayForget: boolean;
  private rotten = false;
  /** Set when the WAL cannot be opened, which ends the run. */
  failed = false;
  readonly seen = { failed: 0, errors: 0, forgotten: 0, recovered: 0 };

  constructor(seed: string, segmentBytes: number, kinds: readonly DiskFaultKind[]) {
    this.log = new RecordedLog(seed, segmentBytes);
    this.bench = this.log.bench;
    this.kinds = kinds;
    this.mayForget = kinds.some((kind) => failureModeOf[kind] === 'forgets');
    this.bench.settle();
  }

  take(step: Step): void {
    if (this.failed) return;
    if (step.kind === 'save') this.log.save(step.plan);
    else if (step.kind === 'sync') this.log.sync();
    else if (step.kind === 'settle') this.settle(step.count);
    else if (step.kind === 'crash') this.restart(step.mode);
    else if (step.kind === 'fault') this.fault(this.kinds[step.pick % this.kinds.length], step.size);
    else this.calm();
  }

  private settle(count: number): void {
    const { bench } = this;
    for (let i = 0; i < count && bench.host.scheduled.length > 0; i++) {
      const completion = bench.completeOne();
      if (completion === null) continue;
      if (completion.error !== null) {
        this.seen.errors++;
        this.restart('tear');
        return;
      }
      if (bench.wal?.onDisk(completion.token) === true) continue;
      this.log.acknowledge(completion.token);
    }
  }

  private fault(kind: DiskFaultKind | undefined, size: number): void {
    const { disk } = this.bench;
    const { faults } = disk;
    if (kind === 'bitRot') this.rot(size);
    else if (kind === 'stall') disk.stall();
    else if (kind === 'wipe') this.wipe();
    else if (kind === 'slow') faults.bytesPerSecond = 1 + size;
    else if (kind === 'full')
      faults.fullAtBytes = disk.sizeBytes(`${directory}/${this.lastFile}`) + (size % 2000);
    else if (kind === 'writeError') faults.writeErrorPer10k = 3000;
    else if (kind === 'misdirectedWrite') faults.misdirectPer10k = 3000;
    else if (kind === 'staleRead') faults.staleReadPer10k = 3000;
    else if (kind !== undefined && kind !== 'swap') faults[kind] = true;
  }

  private get lastFile(): string {
    return this.bench.disk.list(directory).at(-1) ?? '';
  }

  /**
   * Flips one bit in a WAL file, at most once between two recoveries. The CRC would also detect several
   * flips, but next to zero bytes they can be mistaken for a torn write at the end of the log.
   */
  private rot(size: number): void {
    const names = this.bench.disk.list(directory);
    const path = `${directory}/${names[size % Math.max(1, names.length)]}`;
    const bits = this.bench.disk.sizeBytes(path) * 8;
    if (!this.rotten && bits > 0) this.rotten = this.bench.disk.flipBit(path, (size * 7919) % bits);
  }

  private wipe(): void {
    this.bench.crash('drop');
    this.bench.disk.wipe();
    this.begin();
  }

  private begin(): void {
    if (this.log.acked > 0) this.seen.forgotten++;
    this.log.forget();
    this.bench.makeParent();
    this.bench.create();
  }

  private calm(): void {
    Object.assign(this.bench.disk.faults, {
      lyingSync: false,
      syncError: false,
      lostDirectorySync: false,
      lostRename: false,
      readError: false,
      fullAtBytes: Infinity,
      writeErrorPer10k: 0,
      misdirectPer10k: 0,
    });
    this.bench.disk.release();
  }

  private restart(mode: CrashMode): void {
    const { bench, log } = this;
    bench.crash(mode);
    log.dropPendingSyncs();
    const { readError } = bench.disk.faults;
    if (readError) expect(() => bench.recover()).toThrow(/EIO|notFound|missingSegment/);
    this.calm();
    if (!walExists(bench.disk, directory)) {
      if (!this.mayForget) expect(log.acked).toBe(0);
      this.begin();
      return;
    }
    const text = this.recovered();
    if (text === null) return;
    this.seen.recovered++;
    this.keepPrefix(text);
    if (bench.disk.faults.staleReadPer10k === 0) {
      // A second recovery, after a crash in the middle of the first, changes nothing.
      bench.crash(mode);
      expect(contentText(bench.recover())).toBe(text);
    }
    bench.settle();
    this.rotten = false;
  }

  /**
   * Returns the recovered content, or null if recovery reports an error. An error is allowed only after a
   * disk fault.
   */
  private recovered(): string | null {
    try {
      return contentText(this.bench.recover());
    } catch (error) {
      if (!(error instanceof WalError || error instanceof DiskError)) throw error;
      expect(this.bench.host.lines.some((line) => line.startsWith('fault'))).toBe(true);
      this.failed = true;
      this.seen.failed++;
      return null;
    }
  }

  /**
   * Checks that the recovered content is a prefix of what was written. It must include every acknowledged
   * record, unless the disk has falsely reported a sync as successful.
   */
  private keepPrefix(text: string): void {
    const { log } = this;
    const { acked } = log;
    log.keepPrefix(text, this.mayForget ? 0 : acked, this.bench.disk.faults.staleReadPer10k > 0);
    if (log.acked < acked) this.seen.forgotten++;
  }
}

/** Runs random sequences with these fault kinds and returns the outcome counts. */
async function explore(kinds: readonly DiskFaultKind[], numRuns: number): Promise<Run['seen']> {
  const seen = { failed: 0, errors: 0, forgotten: 0, recovered: 0 };
  const inputs = [
    fc.array(anyStep, { maxLength: 40, size: 'max' }),
    fc.constantFrom(500, 2000, 64_000_000),
    fc.nat(),
  ] as const;
  await fc.assert(
    fc.property(...inputs, (steps, segmentBytes, seed) => {
      const run = new Run(`faults ${seed}`, segmentBytes, kinds);
      for (const next of steps) run.take(next);
      run.take({ kind: 'crash', mode: 'tear' });
      for (const name of ['failed', 'errors', 'forgotten', 'recovered'] as const)
        seen[name] += run.seen[name];
    }),
    { numRuns },
  );
  return seen;
}

describe('a WAL under combined disk faults and crashes', () => {
  it(
    'keeps every acknowledged record or reports corruption, if the disk does not lie about syncs',
    { tags: 'slow' },
    async () => {
      const seen = await explore(kindsOf('stops', 'delays'), runs(90, 2000));
      expect(seen.forgotten).toBe(0);
      for (const name of ['failed', 'errors', 'recovered'] as const) expect(seen[name]).toBeGreaterThan(0);
    },
  );

  it('never returns an unwritten record, even if the disk lies', { tags: 'slow' }, async () => {
    const seen = await explore(kindsOf('stops', 'delays', 'forgets'), runs(90, 2000));
    for (const name of ['failed', 'errors', 'recovered', 'forgotten'] as const) {
      expect(seen[name]).toBeGreaterThan(0);
    }
  });
});
