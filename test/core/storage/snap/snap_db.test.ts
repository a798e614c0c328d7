import { describe, expect, it } from 'vitest';
import { formatSnapDbName } from '../../../../core/storage/snap/snapshotter.ts';
import { ascii } from '../../../sim/world/disk/host.ts';
import { directory, SnapBench, snapshot } from './support.ts';

function received(bench: SnapBench, index: number, text = `db ${index}`): void {
  const transfer = bench.dbs.receive(index);
  transfer.write(ascii(text.slice(0, 2)));
  transfer.write(ascii(text.slice(2)));
  transfer.finish(text.length, 20 + index);
  bench.settle();
}

describe('receiving a backend', () => {
  it('produces a complete and durable file', () => {
    const bench = new SnapBench();
    received(bench, 7);
    expect(bench.done).toEqual([27]);
    bench.crash('drop');
    expect(bench.dbs.path(7)).toBe(`${directory}/${formatSnapDbName(7)}`);
    expect(bench.text(bench.dbs.path(7))).toBe('db 7');
    const kinds = bench.host.lines.map((line) => line.split(' ')[0]);
    expect(kinds).toEqual(['write', 'write', 'sync', 'done', 'rename', 'sync', 'done']);
  });

  it('leaves either the whole file or none after a crash', () => {
    const found = new Set<string>();
    for (let steps = 0; steps <= 2; steps++) {
      for (let seed = 0; seed < 20; seed++) {
        const bench = new SnapBench(`db ${steps} ${seed}`);
        const transfer = bench.dbs.receive(3);
        transfer.write(ascii('x'.repeat(3000)));
        transfer.finish(3000, 10);
        bench.settle(steps);
        bench.crash('tear');
        bench.restart();
        const text = bench.text(`${directory}/${formatSnapDbName(3)}`);
        expect([null, 'x'.repeat(3000)]).toContain(text);
        if (bench.done.includes(10)) expect(text).not.toBe(null);
        found.add(`${steps} ${text === null ? 'none' : 'whole'}`);
      }
    }
    expect([...found].sort((a, b) => (a < b ? -1 : 1))).toEqual(['0 none', '1 none', '1 whole', '2 whole']);
  });

  it('leaves nothing when bytes are missing or the connection breaks', () => {
    const bench = new SnapBench();
    const short = bench.dbs.receive(3);
    short.write(ascii('abc'));
    expect(() => short.finish(4, 10)).toThrow('wrongSize');
    const broken = bench.dbs.receive(3);
    broken.write(ascii('abc'));
    broken.abort();
    expect(() => bench.dbs.receive(4).finish(0, 10)).toThrow('wrongSize');
    expect(() => broken.write(ascii('x'))).toThrow('has already ended');
    expect(() => short.finish(3, 10)).toThrow('has already ended');
    expect(bench.names()).toEqual([]);
    expect(() => bench.dbs.path(3)).toThrow('notFound');
  });

  it('may run twice for one snapshot', () => {
    const bench = new SnapBench();
    const [first, second] = [bench.dbs.receive(3), bench.dbs.receive(3)];
    first.write(ascii('aa'));
    second.write(ascii('bbb'));
    first.finish(2, 10);
    second.finish(3, 11);
    bench.settle();
    expect(bench.done).toEqual([10, 11]);
    expect(bench.text(bench.dbs.path(3))).toBe('bbb');
  });
});

describe('old backends', () => {
  it('are removed by the release of a newer snapshot, unless pinned', () => {
    const bench = new SnapBench();
    for (const index of [3, 5, 8]) received(bench, index);
    bench.dbs.pin(3);
    // Pin it a second time and unpin it once, as when a snapshot is received twice and one copy is ignored.
    // It must stay pinned.
    bench.dbs.pin(3);
    bench.dbs.unpin(3);
    expect(bench.dbs.release(8)).toBe(1);
    expect(bench.names()).toEqual([formatSnapDbName(3), formatSnapDbName(8)]);
    bench.dbs.unpin(3);
    expect(bench.dbs.release(8)).toBe(1);
    expect(bench.dbs.release(8)).toBe(0);
    expect(bench.names()).toEqual([formatSnapDbName(8)]);
  });

  it('are removed when a later entry is applied, even if pinned', () => {
    const bench = new SnapBench();
    for (const index of [3, 5, 8]) received(bench, index);
    bench.dbs.pin(3);
    expect(bench.dbs.purge(8)).toBe(2);
    expect(bench.names()).toEqual([formatSnapDbName(8)]);
  });

  it('and temporary files are removed at boot', () => {
    const bench = new SnapBench().saved(snapshot(5));
    for (const index of [3, 5, 8]) received(bench, index);
    bench.dbs.receive(9).write(ascii('half'));
    bench.snapshotter.save(snapshot(6), 10);
    bench.overwrite('db', ascii('kept'));
    bench.overwrite('db.tmp.123', ascii('defragmentation'));
    bench.crash('keep');
    bench.restart();
    expect(bench.dbs.removeOrphans(5)).toBe(5);
    expect(bench.names()).toEqual(['0000000000000001-0000000000000005.snap', formatSnapDbName(5), 'db']);
  });
});
