import { expect, it } from 'vitest';
import { drawMode } from '../../../../sim/world/disk/power_loss.ts';
import { RandomStream } from '../../../../sim/world/random.ts';
import { DiskBench } from './host.ts';

const draws = 100_000;
const sectors = 8;
const old = new Uint8Array(512 * sectors);
const fresh = new Uint8Array(512 * sectors).fill(1);

function written(): DiskBench {
  const bench = new DiskBench('distributions');
  bench.disk.write('a', 0, old);
  bench.disk.sync('a', 1);
  bench.disk.syncDirectory('', 2);
  bench.completeAll();
  return bench;
}

/**
 * Expects `hits / of` to be within five standard deviations of `share`. A correct implementation fails this
 * by chance about once in two million tests.
 */
function expectShare(hits: number, of: number, share: number): void {
  expect(Math.abs(hits / of - share)).toBeLessThan(5 * Math.sqrt((share * (1 - share)) / of));
}

it('sync latency is a minimum plus an exponential part', { tags: 'slow' }, () => {
  const bench = written();
  let [least, sum, long] = [Infinity, 0, 0];
  for (let i = 0; i < draws; i++) {
    const startNs = bench.host.now;
    bench.disk.sync('a', 1);
    const [next] = bench.host.scheduled;
    const tookNs = (next?.atNs ?? 0) - startNs - 1000;
    least = Math.min(least, tookNs);
    sum += tookNs;
    if (tookNs > 10_000) long++;
    bench.completeOne();
  }
  expect(least).toBeGreaterThanOrEqual(0);
  // The exponential distribution is sampled from a lookup table, whose mean is accurate to 1 %.
  expect(sum / draws / 5000).toBeCloseTo(1, 1);
  expect(long / draws).toBeCloseTo(Math.exp(-2), 2);
});

it(
  'write errors, bit rot, misdirected writes and stale reads occur at the configured rates',
  { tags: 'long' },
  () => {
    const bench = written();
    const { faults } = bench.disk;
    faults.writeErrorPer10k = 300;
    faults.bitRotPer10k = 200;
    faults.misdirectPer10k = 500;
    faults.staleReadPer10k = 700;
    for (let i = 0; i < draws; i++) {
      bench.write('a', 512 * (i % sectors), 'y');
      bench.disk.sync('a', 1);
      bench.completeOne();
      bench.disk.read('a', 0, 512);
    }
    const found = (fault: string): number =>
      bench.host.lines.filter((line) => line === `fault ${fault} a`).length;
    expectShare(found('write error'), draws, 0.03);
    expectShare(found('bit rot'), draws, 0.02);
    expectShare(found('stale read'), draws, 0.07);
    // Exclude syncs that failed with a write error, because they write no data. Also, one in eight
    // misdirected sectors lands in the right place by chance.
    expectShare(found('misdirected write'), draws - found('write error'), (0.05 * (sectors - 1)) / sectors);
  },
);

it(
  'a random crash keeps 1/4, drops 1/4 and tears 1/2 of the time; tearing treats 1/3 of the files as a whole',
  { tags: 'slow' },
  () => {
    const random = new RandomStream('modes');
    const modes = { keep: 0, drop: 0, tear: 0, random: 0 };
    for (let i = 0; i < draws; i++) modes[drawMode(random)]++;
    expectShare(modes.keep, draws, 0.25);
    expectShare(modes.drop, draws, 0.25);
    expect(modes.keep + modes.drop + modes.tear).toBe(draws);

    const bench = written();
    const kept = Array.from({ length: sectors }, () => 0);
    let both = 0;
    const crashes = draws / sectors;
    for (let i = 0; i < crashes; i++) {
      bench.disk.write('a', 0, old);
      bench.disk.sync('a', 1);
      bench.completeAll();
      bench.disk.write('a', 0, fresh);
      bench.crash('tear');
      const isKept = kept.map((_, sector) => bench.disk.read('a', 512 * sector, 1)[0] === 1);
      for (const [sector, is] of isKept.entries()) kept[sector] = (kept[sector] ?? 0) + Number(is);
      both += Number(isKept[0] === true && isKept[1] === true);
    }
    for (const count of kept) expectShare(count, crashes, 0.5);
    // Both sectors survive if the crash keeps the whole file (1/6), or if it treats sectors independently (2/3)
    // and keeps both (1/4).
    expectShare(both, crashes, 1 / 6 + (2 / 3) * 0.25);
  },
);

it('half of the tears of a write across two sectors keep only its start, and every outcome occurs', () => {
  const bench = written();
  const crashes = 600;
  const outcomes = Array.from({ length: crashes }, () => {
    bench.disk.write('a', 0, old);
    bench.disk.sync('a', 1);
    bench.completeAll();
    bench.disk.write('a', 511, fresh.subarray(0, 2));
    bench.crash('tear');
    return bench.disk.read('a', 511, 2).join('');
  });
  expect(new Set(outcomes).size).toBe(4);
  expectShare(outcomes.filter((each) => each === '10').length, crashes, 1 / 2);
});
