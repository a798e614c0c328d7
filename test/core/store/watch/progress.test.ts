import { describe, expect, it } from 'vitest';
import { nsPerMs, watchChannelSlots, watchProgressIntervalMs } from '../../../../core/limits.ts';
import { take, text, WatchBench } from './support.ts';

const intervalNs = watchProgressIntervalMs * nsPerMs;
/** A time after `count` intervals, including the maximum jitter. */
const afterInterval = (count: number): number => Math.floor(intervalNs * 1.1 * count);

describe('progress on request', () => {
  it('covers the whole stream and has id -1', () => {
    const bench = new WatchBench();
    const stream = bench.stream();
    stream.create({ key: text('a') });
    stream.create({ key: text('b') });
    take(stream);
    bench.put('x');
    expect(stream.requestProgress()).toBe(true);
    expect(take(stream)).toEqual(['#-1 @2']);
  });

  it('goes through the watch channel, after the events', () => {
    const bench = new WatchBench();
    const stream = bench.stream();
    stream.create({ key: text('a') });
    bench.put('a', '1');
    stream.requestProgress();
    expect(take(stream)).toEqual(['#0 @1 created', '#0 @2 a=1@2', '#-1 @2']);
  });

  it('is sent only if all watchers of the stream are synced', () => {
    const bench = new WatchBench({ channelSlots: 2 });
    bench.put('a', '1');
    const stream = bench.stream();
    stream.create({ key: text('a') });
    stream.create({ key: text('a'), start_revision: 2 });
    take(stream);
    expect(stream.requestProgress()).toBe(false);
    bench.sync();
    expect(stream.requestProgress()).toBe(true);
    expect(take(stream)).toEqual(['#1 @2 a=1@2', '#-1 @2']);

    // A victim (a watcher whose events did not fit into its stream's queue) does not count as synced either.
    bench.put('a', '2');
    bench.put('a', '3');
    expect(take(stream)).toHaveLength(2);
    expect(stream.requestProgress()).toBe(false);
    bench.sync();
    expect(take(stream)).toHaveLength(2);
    expect(stream.requestProgress()).toBe(true);

    bench.restore([[['a', '4']]]);
    expect(stream.requestProgress()).toBe(false);
  });

  it('is not sent while a watcher starts after the current revision', () => {
    const bench = new WatchBench();
    const stream = bench.stream();
    stream.create({ key: text('a'), start_revision: 3 });
    take(stream);
    expect(stream.requestProgress()).toBe(false);
    bench.put('b');
    expect(stream.requestProgress()).toBe(false);
    bench.put('b');
    expect(stream.requestProgress()).toBe(true);
    expect(take(stream)).toEqual(['#-1 @3']);
  });

  it('is not sent on a stream without watchers', () => {
    expect(new WatchBench().stream().requestProgress()).toBe(false);
  });

  it('is not sent until the client has canceled a compacted watcher', () => {
    const bench = new WatchBench();
    for (const value of ['1', '2']) bench.put('a', value);
    bench.compact(3);
    const stream = bench.stream();
    stream.create({ key: text('a') });
    stream.create({ key: text('a'), start_revision: 2 });
    bench.sync();
    expect(stream.requestProgress()).toBe(false);
    stream.cancel(1);
    expect(stream.requestProgress()).toBe(true);
  });

  it('is not sent while the channel is full', () => {
    const bench = new WatchBench();
    const stream = bench.stream();
    stream.create({ key: text('a') });
    for (let i = 0; i < watchChannelSlots; i++) bench.put('a');
    expect(stream.requestProgress()).toBe(false);
    expect(take(stream)).toHaveLength(1 + watchChannelSlots);
  });
});

describe('periodic progress notifications', () => {
  it('are sent every ten minutes plus up to 10% jitter, to watchers that enabled them', () => {
    const bench = new WatchBench();
    const stream = bench.stream();
    stream.create({ key: text('a'), progress_notify: true });
    stream.create({ key: text('a') });
    take(stream);
    bench.put('x');
    bench.watch.tickProgress(intervalNs - 1);
    expect(take(stream)).toEqual([]);
    bench.watch.tickProgress(afterInterval(1));
    bench.watch.tickProgress(afterInterval(1));
    expect(take(stream)).toEqual(['#0 @2']);
    bench.watch.tickProgress(afterInterval(2));
    expect(take(stream)).toEqual(['#0 @2']);
  });

  describe('for more watchers than the channel has slots', () => {
    const last = watchChannelSlots;
    function overflowed() {
      const bench = new WatchBench();
      const stream = bench.stream();
      for (let id = 0; id <= last; id++) {
        stream.create({ key: text(id === last ? 'last' : 'a'), progress_notify: true });
        take(stream);
      }
      const tick = (intervals: number) => (bench.watch.tickProgress(afterInterval(intervals)), take(stream));
      expect(tick(1)).toHaveLength(watchChannelSlots);
      return { bench, stream, tick };
    }

    it('the rest follow at the next tick', () => {
      const { tick } = overflowed();
      expect([tick(1), tick(1)]).toEqual([[`#${last} @1`], []]);
    });

    it('the rest go first if that tick starts the next interval', () => {
      expect(overflowed().tick(2)[0]).toBe(`#${last} @1`);
    });

    it.each(['was canceled', 'received an event'])('a watcher that %s meanwhile gets none', (what) => {
      const { bench, stream, tick } = overflowed();
      if (what === 'was canceled') stream.cancel(last);
      else bench.put('last');
      take(stream);
      expect(tick(1)).toEqual([]);
    });
  });

  it('an interval is skipped if events were sent in it', () => {
    const bench = new WatchBench();
    const stream = bench.stream();
    stream.create({ key: text('a'), progress_notify: true });
    bench.put('a');
    take(stream);
    bench.watch.tickProgress(afterInterval(1));
    expect(take(stream)).toEqual([]);
    bench.watch.tickProgress(afterInterval(2));
    expect(take(stream)).toEqual(['#0 @2']);
  });

  it('are jittered across streams', () => {
    const bench = new WatchBench();
    const streams = Array.from({ length: 20 }, () => bench.stream());
    for (const stream of streams) stream.create({ key: text('a'), progress_notify: true });
    bench.watch.takeReadyStreams();
    for (const stream of streams) take(stream);
    bench.watch.tickProgress(Math.floor(intervalNs * 1.05));
    const reported = bench.watch.takeReadyStreams().length;
    expect(reported).toBeGreaterThan(0);
    expect(reported).toBeLessThan(20);
    bench.watch.tickProgress(afterInterval(1));
    expect(reported + bench.watch.takeReadyStreams().length).toBe(20);
  });

  it('are not sent to a watcher that lags or starts in the future', () => {
    const bench = new WatchBench();
    bench.put('a');
    const stream = bench.stream();
    stream.create({ key: text('a'), start_revision: 2, progress_notify: true });
    stream.create({ key: text('a'), start_revision: 9, progress_notify: true });
    take(stream);
    bench.watch.tickProgress(afterInterval(1));
    expect(take(stream)).toEqual([]);
  });
});
