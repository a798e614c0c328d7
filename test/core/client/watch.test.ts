import { describe, expect, it } from 'vitest';
import { errors } from '../../../core/api/errors.ts';
import { fromText } from '../../../core/base/bytes.ts';
import type { WatchUpdate, WatchOptions } from '../../../core/client/api.ts';
import { bytes, prefixRange } from '../../../core/client/keys.ts';
import { watchReopenMinMs, watchWindow } from '../../../core/limits.ts';
import { done, put, ScriptedCluster } from './scripted.ts';

const range = prefixRange(bytes('k'));

/** Starts a script that reads a watch to its end, and returns the updates that it receives. */
function reading(
  world: ScriptedCluster,
  options: Partial<WatchOptions> = {},
): { readonly updates: (WatchUpdate | null)[] } {
  const updates: (WatchUpdate | null)[] = [];
  const { etcd } = world;
  world.run(
    (function* () {
      const watch = yield* etcd.watch({ ...range, ...options });
      for (;;) {
        const update = yield* watch.next(1_000_000);
        updates.push(update);
        if (update === null || update.kind === 'compacted' || update.kind === 'canceled') return;
      }
    })(),
  );
  return { updates };
}

/** The revisions of all received events. */
function revisions({ updates }: { readonly updates: readonly (WatchUpdate | null)[] }): number[] {
  return updates.flatMap((update) =>
    update?.kind === 'events' ? update.events.map(({ kv }) => kv.mod_revision) : [],
  );
}

describe('a watch', () => {
  it('is created with the given options and a client-chosen id, and delivers updates as they arrive', () => {
    const world = new ScriptedCluster();
    const watch = reading(world, { start_revision: 5, prev_kv: true, created_notify: true });
    expect(world.stream()).toMatchObject({ to: 1, window: watchWindow });
    expect(world.created()).toEqual({ ...range, start_revision: 5, prev_kv: true, watch_id: 1 });
    world.sendWatchResponse({ created: true, revision: 9 });
    world.sendWatchResponse({ events: [put('k1', 5), put('k2', 6)], revision: 9 });
    expect(watch.updates[0]).toEqual({ kind: 'created', revision: 9 });
    expect(revisions(watch)).toEqual([5, 6]);
  });

  it('resumes after its last event on another endpoint', () => {
    const world = new ScriptedCluster();
    const watch = reading(world, { start_revision: 5 });
    world.sendWatchResponse({ created: true, revision: 9 });
    world.sendWatchResponse({ events: [put('k1', 5), put('k1', 7), put('k2', 7)], revision: 9 });
    world.break();
    world.advance(watchReopenMinMs);
    expect(world.stream().to).toBe(2);
    expect(world.created().start_revision).toBe(8);
    world.sendWatchResponse({ created: true, revision: 9 });
    world.sendWatchResponse({ events: [put('k1', 9)], revision: 9 });
    expect(revisions(watch)).toEqual([5, 7, 7, 9]);
    expect(world.observed).toContain('resume 1 at 8');
    expect(world.observed.filter((line) => line.includes('created'))).toEqual(['received 1 created @9']);
  });

  it('resumes after its last progress notification', () => {
    const world = new ScriptedCluster();
    const watch = reading(world, { start_revision: 5 });
    world.sendWatchResponse({ created: true, revision: 9 });
    world.sendWatchResponse({ revision: 20 });
    world.break();
    world.advance(watchReopenMinMs);
    expect(world.created().start_revision).toBe(21);
    expect(watch.updates).toEqual([]);
  });

  it('without a start revision resumes after the revision of its first Created response', () => {
    const world = new ScriptedCluster();
    reading(world);
    expect(world.created().start_revision).toBeUndefined();
    world.break();
    world.advance(watchReopenMinMs);
    expect(world.created().start_revision).toBeUndefined();
    world.sendWatchResponse({ created: true, revision: 12 });
    world.break();
    world.advance(watchReopenMinMs);
    expect(world.created().start_revision).toBe(13);
    world.sendWatchResponse({ created: true, revision: 30 });
    world.break();
    world.advance(watchReopenMinMs);
    expect(world.created().start_revision).toBe(13);
  });

  it('with a future start revision is not moved back by progress notifications', () => {
    const world = new ScriptedCluster();
    reading(world, { start_revision: 100, progress_notify: true });
    world.sendWatchResponse({ created: true, revision: 9 });
    world.sendWatchResponse({ revision: 9 });
    world.break();
    world.advance(watchReopenMinMs);
    expect(world.created().start_revision).toBe(100);
  });

  it('reassembles fragments, and discards incomplete ones when the stream breaks', () => {
    const world = new ScriptedCluster();
    const watch = reading(world, { start_revision: 5, fragment: true });
    world.sendWatchResponse({ created: true, revision: 9 });
    world.sendWatchResponse({ events: [put('k1', 5)], fragment: true, revision: 9 });
    expect(watch.updates).toEqual([]);
    world.sendWatchResponse({ events: [put('k2', 5)], revision: 9 });
    expect(revisions(watch)).toEqual([5, 5]);
    expect(watch.updates.length).toBe(1);
    world.sendWatchResponse({ events: [put('k1', 6)], fragment: true, revision: 9 });
    world.break();
    world.advance(watchReopenMinMs);
    expect(world.created().start_revision).toBe(6);
    world.sendWatchResponse({ created: true, revision: 9 });
    world.sendWatchResponse({ events: [put('k1', 6)], fragment: true, revision: 9 });
    world.sendWatchResponse({ events: [put('k2', 6)], revision: 9 });
    expect(revisions(watch)).toEqual([5, 5, 6, 6]);
    expect(world.observed.filter((line) => line.includes('events'))).toEqual([
      'received 1 2 events @9',
      'received 1 2 events @9',
    ]);
  });

  it('reports a compaction, and keeps returning it', () => {
    const world = new ScriptedCluster();
    const { etcd } = world;
    const twice = world.run(
      (function* () {
        const watch = yield* etcd.watch({ ...range, start_revision: 2 });
        return [yield* watch.next(1000), yield* watch.next(1000)];
      })(),
    );
    world.sendWatchResponse({ created: true, revision: 30 });
    world.sendWatchResponse({ canceled: true, compact_revision: 11 });
    const end = { kind: 'compacted', compactRevision: 11 };
    expect(twice.result).toEqual([end, end]);
    expect(world.stream().closed).toBe(true);
    world.advance(10_000);
    expect(world.streams.length).toBe(1);
  });

  it('cancels a compacted watcher, so that the member responds to progress requests again', () => {
    const world = new ScriptedCluster();
    reading(world);
    const { watch_id = 0 } = world.created();
    reading(world);
    world.sendWatchResponse({ watch_id, created: true, revision: 30 });
    world.sendWatchResponse({ watch_id, canceled: true, compact_revision: 11 });
    expect(world.stream().requests.at(-1)).toEqual({ kind: 'cancel', cancel: { watch_id } });
  });

  it('reports a rejection', () => {
    const world = new ScriptedCluster();
    const watch = reading(world);
    const reason = fromText('mvcc: watcher range is empty');
    world.sendWatchResponse({ watch_id: -1, created: true, canceled: true, cancel_reason: reason });
    expect(watch.updates).toEqual([{ kind: 'canceled', reason: 'mvcc: watcher range is empty' }]);
  });

  it('reconnects with exponential backoff, rotating through the endpoints', () => {
    const world = new ScriptedCluster();
    reading(world);
    const at: number[] = [];
    for (let i = 0; i < 10; i++) {
      world.break();
      const before = world.nowNs;
      while (world.streams.length < i + 2) world.advance(1);
      at.push((world.nowNs - before) / 1_000_000);
    }
    expect(at).toEqual([1, 2, 4, 8, 16, 32, 64, 100, 100, 100]);
    expect(world.streams.slice(0, 4).map(({ to }) => to)).toEqual([1, 2, 3, 1]);
  });

  it('buffers updates until they are read, and returns null on timeout', () => {
    const world = new ScriptedCluster();
    const { etcd } = world;
    const script = world.run(
      (function* () {
        const watch = yield* etcd.watch(range);
        const none = yield* watch.next(5);
        yield* etcd.sleep(10);
        return [none, yield* watch.next(0), yield* watch.next(0)].map((update) => update?.kind);
      })(),
    );
    world.sendWatchResponse({ created: true, revision: 9 });
    world.advance(6);
    world.sendWatchResponse({ events: [put('k', 10)], revision: 10 });
    world.advance(11);
    expect(script.result).toEqual([undefined, 'events', undefined]);
  });

  it('reports requested progress once', () => {
    const world = new ScriptedCluster();
    const { etcd } = world;
    const script = world.run(
      (function* () {
        const watch = yield* etcd.watch(range);
        yield* watch.progress();
        return [yield* watch.next(100), yield* watch.next(100)];
      })(),
    );
    expect(world.stream().requests.at(-1)?.kind).toBe('progress');
    world.sendWatchResponse({ created: true, revision: 9 });
    world.sendWatchResponse({ watch_id: -1, revision: 15 });
    world.sendWatchResponse({ watch_id: -1, revision: 16 });
    world.advance(100);
    expect(script.result).toEqual([{ kind: 'progress', revision: 15 }, null]);
  });
});

describe('the watches of a client', () => {
  it('share one stream, are distinguished by id, and resume together', () => {
    const world = new ScriptedCluster();
    const one = reading(world, { start_revision: 2 });
    const other = reading(world, { start_revision: 4 });
    expect(world.streams.length).toBe(1);
    world.sendWatchResponse({ created: true, revision: 9 });
    world.sendWatchResponse({ watch_id: 2, created: true, revision: 9 });
    world.sendWatchResponse({ watch_id: 2, events: [put('k', 4)], revision: 9 });
    world.sendWatchResponse({ watch_id: 1, events: [put('k', 3)], revision: 9 });
    expect([revisions(one), revisions(other)]).toEqual([[3], [4]]);
    world.break();
    world.advance(watchReopenMinMs);
    const starts = world
      .stream()
      .requests.map((each) => each.kind === 'create' && each.create.start_revision);
    expect(starts).toEqual([4, 5]);
  });

  it('acknowledge responses before the flow control window is exhausted', () => {
    const world = new ScriptedCluster();
    reading(world);
    world.sendWatchResponse({ created: true, revision: 9 });
    for (let i = 1; i < 3 * watchWindow; i++)
      world.sendWatchResponse({ events: [put('k', 9 + i)], revision: 9 + i });
    const { taken } = world.stream();
    expect(taken.reduce((sum, count) => sum + count, 0)).toBe(3 * watchWindow);
    expect(Math.max(...taken)).toBeLessThan(watchWindow);
  });

  it('are canceled at the member, and canceling the last one closes the stream', () => {
    const world = new ScriptedCluster();
    const { etcd } = world;
    world.run(
      (function* () {
        const one = yield* etcd.watch(range);
        const other = yield* etcd.watch(range);
        yield* one.cancel();
        yield* etcd.sleep(1);
        yield* other.cancel();
      })(),
    );
    expect(world.stream().requests.at(-1)).toEqual({ kind: 'cancel', cancel: { watch_id: 1 } });
    // Create responses arrive in request order, including the one for the canceled watch.
    world.sendWatchResponse({ created: true, revision: 9 });
    world.sendWatchResponse({ watch_id: 2, created: true, revision: 9 });
    expect(world.observed).toContain('received 2 created @9');
    world.advance(1);
    expect(world.stream().closed).toBe(true);
  });

  it('retry once with a new token if permission is denied', () => {
    const world = new ScriptedCluster();
    world.run(world.etcd.authenticate(bytes('ann'), bytes('secret')));
    world.respond(done('authenticate', { token: bytes('t1') }));
    const watch = reading(world);
    expect(world.stream().token).toBe('t1');
    const reason = fromText(`rpc error: code = PermissionDenied desc = ${errors.permissionDenied.message}`);
    const refusal = { watch_id: -1, created: true, canceled: true, cancel_reason: reason } as const;
    world.sendWatchResponse(refusal);
    expect(watch.updates).toEqual([]);
    world.respond(done('authenticate', { token: bytes('t2') }));
    expect([world.stream(1).closed, world.stream().token]).toEqual([true, 't2']);
    world.sendWatchResponse(refusal);
    expect(watch.updates[0]?.kind).toBe('canceled');
  });
});
