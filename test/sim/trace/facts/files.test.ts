import { describe, expect, it } from 'vitest';
import { isFalseSync, readDisk } from '../../../../sim/trace/facts/files.ts';
import { TraceBuilder } from '../../../viz/trace_builder.ts';

const wal = 'member/wal/0.wal';

describe('the disk at an event', () => {
  const builder = new TraceBuilder();
  const { trace } = builder;
  const sync = (ms: number, file: string, fault?: string): number => {
    const start = builder.at(ms, 1, 'syncStart', { file });
    if (fault !== undefined) builder.at(ms, 1, 'diskFault', { text: fault, file }, start);
    return builder.at(ms, 1, 'syncDone', { file }, start);
  };
  const write = builder.at(1, 1, 'write', { file: wal, offset: 0, bytes: 100 });
  const start = builder.at(2, 1, 'syncStart', { file: wal, bytes: 100 });
  const second = builder.at(3, 1, 'write', { file: wal, offset: 100, bytes: 50 });
  builder.at(3, 2, 'write', { file: wal, offset: 0, bytes: 7 });
  const done = builder.at(4, 1, 'syncDone', { file: wal }, start);
  const lie = sync(5, wal, 'lying sync');
  const honest = sync(6, wal);
  const renamed = builder.at(7, 1, 'rename', { file: 'member/wal', toFile: 'member/old' });
  const [elsewhere, lostNames, named] = [
    sync(8, 'member/snap'),
    sync(8, 'member', 'lost directory sync'),
    sync(8, 'member'),
  ];
  const old = 'member/old/0.wal';
  builder.at(9, 1, 'write', { file: old, offset: 150, bytes: 10 });
  const crash = builder.at(10, 1, 'crash');
  const cut = builder.at(11, 1, 'truncate', { file: old, size: 150 });
  builder.at(12, 0, 'fault', { text: '{"kind":"diskSwap","members":[1,2]}' });
  const swapped = builder.at(13, 2, 'boot', { incarnation: 2 });
  const rot = builder.at(14, 2, 'diskFault', { text: 'bit rot', file: old });
  const files = (lane: number, event: number): unknown[] =>
    readDisk(trace, lane, event).files.map((file) => [
      file.path,
      file.bytes,
      file.volatileBytes,
      file.syncingBytes,
      file.falselySyncedBytes,
    ]);

  it('has as volatile what no completed fsync covers', () => {
    expect(files(1, write)).toEqual([[wal, 100, 100, 0, 0]]);
    expect(files(1, second)).toEqual([[wal, 150, 150, 100, 0]]);
    expect(files(1, done)).toEqual([[wal, 150, 50, 0, 0]]);
    expect(files(2, done)).toEqual([[wal, 7, 7, 0, 0]]);
  });

  it('keeps bytes volatile after an fsync that lies, until an honest one', () => {
    expect([done, lie, honest].map((event) => isFalseSync(trace, event))).toEqual([false, true, false]);
    expect(files(1, lie)).toEqual([[wal, 150, 50, 0, 50]]);
    expect(files(1, honest)).toEqual([[wal, 150, 0, 0, 0]]);
  });

  it('keeps a rename volatile until an honest fsync of its own directory', () => {
    expect(files(1, renamed)).toEqual([[old, 150, 0, 0, 0]]);
    const events = [renamed, elsewhere, lostNames, named];
    expect(events.map((event) => readDisk(trace, 1, event).volatileNames)).toEqual([1, 1, 1, 0]);
  });

  it('does not know the size of a file that a power loss may have cut, nor what damage has left', () => {
    expect(files(1, crash)).toEqual([[old, null, 0, 0, 0]]);
    expect(files(1, cut)).toEqual([[old, 150, 0, 0, 0]]);
    expect(files(2, rot)).toEqual([[old, 150, null, 0, 0]]);
  });

  it('follows a disk that is swapped', () => {
    expect(files(2, swapped)).toEqual([[old, 150, 0, 0, 0]]);
    expect(files(1, swapped)).toEqual([[wal, 7, 7, 0, 0]]);
  });
});
