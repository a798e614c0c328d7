import { describe, expect, it } from 'vitest';
import { diskStateAt, describeTraceEvent, modelOf, raftLogAt } from './page_model.ts';
import { TraceBuilder, headOf } from './trace_builder.ts';
import { flagText } from './lanes.ts';

const wal = 'member/wal/0.wal';

describe('the disk at an event', () => {
  const builder = new TraceBuilder();
  const write = builder.at(1, 1, 'write', { file: wal, offset: 0, bytes: 100 });
  const start = builder.at(2, 1, 'syncStart', { file: wal, bytes: 100 });
  const second = builder.at(3, 1, 'write', { file: wal, offset: 100, bytes: 50 });
  const other = builder.at(3, 2, 'write', { file: wal, offset: 0, bytes: 7 });
  const done = builder.at(4, 1, 'syncDone', { file: wal }, start);
  const renamed = builder.at(5, 1, 'rename', { file: 'member/wal', toFile: 'member/old' });
  const lie = builder.at(6, 1, 'diskFault', { text: 'lying sync' });
  const crash = builder.at(7, 1, 'crash');
  const swap = builder.at(8, 0, 'fault', { text: '{"kind":"diskSwap","members":[1,2]}' });
  const after = builder.at(9, 2, 'boot', { incarnation: 2 });
  const model = modelOf({ info: headOf(), trace: builder.trace });
  const risk = (lane: number, event: number): unknown[] =>
    diskStateAt(model, lane, event).files.map((file) => [
      file.path,
      file.bytes,
      file.cachedBytes,
      file.syncingBytes,
    ]);

  it('has in the page cache what no completed sync covers', () => {
    expect(risk(1, write)).toEqual([[wal, 100, 100, 0]]);
    expect(risk(1, start)).toEqual([[wal, 100, 100, 100]]);
    expect(risk(1, second)).toEqual([[wal, 150, 150, 100]]);
    expect(risk(1, done)).toEqual([[wal, 150, 50, 0]]);
    expect(risk(2, done)).toEqual([[wal, 7, 7, 0]]);
    expect(other).toBeLessThan(done);
  });

  it('tracks a renamed file, whose name is not durable until a directory is synced', () => {
    expect(risk(1, renamed)).toEqual([['member/old/0.wal', 150, 50, 0]]);
    expect(diskStateAt(model, 1, renamed).looseNames).toEqual(['renamed to member/old']);
    expect(diskStateAt(model, 1, lie).lyingSyncs).toBe(1);
    expect(diskStateAt(model, 1, crash)).toMatchObject({ looseNames: [], files: [{ cachedBytes: 0 }] });
  });

  it('follows a disk that is swapped', () => {
    expect(risk(2, after)).toEqual([['member/old/0.wal', 150, 0, 0]]);
    expect(risk(1, after)).toEqual([[wal, 7, 7, 0]]);
    expect(risk(1, swap - 1)).toEqual([['member/old/0.wal', 150, 0, 0]]);
  });
});

describe('the log at an event', () => {
  const builder = new TraceBuilder();
  builder.at(0, 1, 'recovered', { entries: 0 });
  builder.at(1, 1, 'append', { firstIndex: 1, count: 2, term: 1 });
  const start = builder.at(1, 1, 'syncStart', { file: wal });
  const done = builder.at(2, 1, 'syncDone', { file: wal }, start);
  builder.at(3, 1, 'append', { firstIndex: 2, count: 2, term: 2 });
  const unsynced = builder.at(3, 1, 'commit', { index: 1, term: 2 });
  const next = builder.at(4, 1, 'syncStart', { file: wal });
  const crash = builder.at(5, 1, 'crash');
  const back = builder.at(6, 1, 'recovered', { entries: 2, commit: 1 });
  const model = modelOf({ info: headOf(), trace: builder.trace });
  const log = (event: number): string[] =>
    raftLogAt(model, 1, event).map(
      ({ index, term, durability, committed }) => `${index} t${term} ${durability}${committed ? ' c' : ''}`,
    );

  it("shows each entry's durability", () => {
    expect(log(start)).toEqual(['2 t1 syncing', '1 t1 syncing']);
    expect(log(done)).toEqual(['2 t1 durable', '1 t1 durable']);
    expect(log(unsynced)).toEqual(['3 t2 cached', '2 t2 cached', '1 t1 durable c']);
    expect(log(next)).toEqual(['3 t2 syncing', '2 t2 syncing', '1 t1 durable c']);
    expect(crash).toBeLessThan(back);
  });

  it('shows the recovered entries after a crash', () => {
    expect(log(back)).toEqual(['2 t2 durable', '1 t1 durable c']);
  });
});

describe('descriptions of storage, peer and watch events', () => {
  it.each([
    ['snapshotSaved', { index: 51, term: 2 }, 'n1 has a durable snapshot of its state at index 51, term 2'],
    [
      'snapshotInstalled',
      { index: 238, term: 2, revision: 195 },
      'a snapshot from the leader replaces the state of n1: index 238, term 2, revision 195',
    ],
    [
      'recovered',
      { entries: 3, commit: 9, snapshot: 6 },
      'n1 recovered 3 entries from its log after its snapshot at 6, commit 9',
    ],
    ['peerRequest', { to: 2, text: 'version' }, 'n1 calls n2: version'],
    ['peerResponse', { to: 3, text: 'version' }, 'n1 responds to n3: version'],
    ['watched', { watch: 4, revision: 12, count: 2 }, 'n1 receives 2 events on watch 4, up to revision 12'],
  ] as const)('%s', (kind, args, words) => {
    const builder = new TraceBuilder();
    const event = builder.at(1, 1, kind, args);
    expect(describeTraceEvent(modelOf({ info: headOf(), trace: builder.trace }), event)).toBe(words);
  });

  it('failpoints and requests to change the cluster', () => {
    expect(flagText([{ kind: 'failpoint', member: 2, site: 'beforeSync', skip: 3 }]).long).toBe(
      'n2 will lose power at beforeSync after passing it 3 times',
    );
    expect(flagText([{ kind: 'admin', via: 1, request: 'addLearner', member: 4 }]).long).toBe(
      'n1 receives a request: add n4 as a learner',
    );
  });
});
