import { describe, expect, it } from 'vitest';
import type { WatchedChange } from '../../sim/trace/kinds.ts';
import { modelOf } from './page_model.ts';
import { keyTracks } from '../../viz/model/operations.ts';
import { type WatchFlaw, watchTracks } from '../../viz/model/watches.ts';
import { runningModel } from './running_model.ts';
import { headOf, TraceBuilder } from './trace_builder.ts';

describe('lanes by key', () => {
  it(
    'put each operation on one track of its key, without overlaps until tracks run out',
    { tags: 'slow' },
    () => {
      const { operations } = runningModel('leader-isolated', 2000);
      const tracks = keyTracks(operations);
      const shown = tracks.flatMap(({ rows }) => [...rows]).sort((a, b) => a - b);
      const all = Array.from({ length: operations.length }, (_, row) => row);
      // User and lease operations have no key.
      expect(shown).toEqual(all.filter((row) => operations.at(row).key !== ''));
      const { startNs, endNs } = operations.columns;
      for (const { key, place, rows } of tracks) {
        for (const [i, row] of rows.entries()) {
          expect(operations.at(row).key).toBe(key);
          const before = rows[i - 1];
          if (before !== undefined && place < 5)
            expect(startNs[row]).toBeGreaterThanOrEqual(endNs[before] as number);
        }
      }
      expect(tracks.map(({ key }) => key)).toEqual(tracks.map(({ key }) => key).toSorted());
    },
  );
});

interface WatchResponse {
  readonly watch: number;
  readonly revision: number;
  readonly text: object;
}

function flawsOf(responses: readonly WatchResponse[]): (readonly WatchFlaw[])[] {
  const builder = new TraceBuilder();
  const opened = new Set<number>();
  for (const [i, { watch, revision, text }] of responses.entries()) {
    if (!opened.has(watch)) {
      opened.add(watch);
      const payload = JSON.stringify({ kind: 'opened', key: 'a', rangeEnd: 'c', startRevision: 1 });
      builder.at(i, 4, 'watched', { watch, revision: 1, text: payload });
    }
    builder.at(i + 1, 4, 'watched', { watch, revision, count: 1, text: JSON.stringify(text) });
  }
  const tracks = watchTracks(modelOf({ info: headOf(), trace: builder.trace }));
  return tracks.find(({ watch }) => watch === 2)?.points.map(({ flaws }) => flaws) ?? [];
}

const put = (key: string, value: string, revision: number): WatchedChange => ({
  type: 'put',
  key,
  value,
  revision,
});
const deletion = (key: string, revision: number): WatchedChange => ({ type: 'delete', key, revision });
const events = (watch: number, ...changes: readonly WatchedChange[]): WatchResponse => ({
  watch,
  revision: 9,
  text: { kind: 'events', events: changes },
});
const others = [
  events(1, put('a', '1', 2)),
  events(1, put('b', '2', 3)),
  events(1, deletion('a', 4), put('z', '1', 5)),
];

describe('watch histories', () => {
  it('have no anomalies in a run without bugs, despite delays and losses', { tags: 'long' }, () => {
    for (const scenario of ['slow-readers', 'watch-behind-snapshots']) {
      const tracks = watchTracks(runningModel(scenario, 8000));
      const points = tracks.flatMap((track) => track.points);
      expect(points.filter(({ kind }) => kind === 'events').length).toBeGreaterThan(5);
      expect(points.filter(({ flaws }) => flaws.length > 0)).toEqual([]);
    }
  });

  it('mark a gap when an event in range is skipped by a later event or a progress notification', () => {
    expect(flawsOf([...others, events(2, put('a', '1', 2)), events(2, deletion('a', 4))])).toEqual([
      [],
      ['gap'],
    ]);
    const report: WatchResponse = { watch: 2, revision: 5, text: { kind: 'progress' } };
    expect(flawsOf([...others, events(2, put('a', '1', 2)), report])).toEqual([[], ['gap']]);
    expect(
      flawsOf([
        ...others,
        events(2, put('a', '1', 2), put('b', '2', 3)),
        events(2, deletion('a', 4)),
        report,
      ]),
    ).toEqual([[], [], []]);
  });

  it('mark duplicate and out-of-order events', () => {
    expect(flawsOf([events(2, put('a', '1', 2)), events(2, put('a', '1', 2))])).toEqual([[], ['duplicate']]);
    expect(flawsOf([events(2, put('b', '2', 3)), events(2, put('a', '1', 2))])).toEqual([
      ['gap'],
      ['backward'],
    ]);
  });
});
