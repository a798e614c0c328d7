/** Clients that watch from past, current and future revisions, and a client that compacts the history. */
import type { ByteString } from '../../core/base/bytes.ts';
import type { WatchUpdate, WatchHandle } from '../../core/client/api.ts';
import { bytes } from '../../core/client/keys.ts';
import type { Workload, WorkloadClient } from '../../sim/services/etcd/workload/scenario.ts';
import type { Script } from '../../sim/world/script.ts';
import { checkInput } from '../../sim/base/input.ts';
import { compactorSchema, watchReadersSchema } from './options.ts';

/** Options of `watchReaders`. */
export interface WatchReaderOptions {
  /** The start of the key range to watch. */
  readonly key: ByteString;
  /** The exclusive end of the key range. */
  readonly range_end: ByteString;
  /** Watches start up to this many revisions before or after the current one. Default: 100. */
  readonly offsetMax: number;
  /** The mean time for which a watch is read. Default: 1500. */
  readonly watchMeanMs: number;
  /** The number of concurrent watches per client, all on one stream. Default: 3. */
  readonly watches: number;
  /**
   * Whether to read the current revision with a serializable read. That read succeeds on a partitioned
   * member, so the client goes on opening watches there. Default: false.
   */
  readonly stays: boolean;
  /** Occasionally request a watch from a negative revision, which must be rejected. Default: false. */
  readonly triesNegativeRevision: boolean;
  /**
   * The maximum number of extra watches from past revisions that are added to the stream over time. Default:
   * 0.
   */
  readonly joining: number;
}

const watchReaderDefaults = {
  offsetMax: 100,
  watchMeanMs: 1500,
  watches: 3,
  stays: false,
  triesNegativeRevision: false,
  joining: 0,
} as const;

/**
 * Returns a workload that only watches, from past, current and future revisions, with previous values and
 * progress notifications.
 */
export function watchReaders(
  options: Partial<WatchReaderOptions> & Pick<WatchReaderOptions, 'key' | 'range_end'>,
): Workload {
  checkInput(watchReadersSchema, options, 'watchReaders()');
  return (client) => readWatches(client, { ...watchReaderDefaults, ...options });
}

function* readWatches(client: WorkloadClient, options: WatchReaderOptions): Script {
  for (;;) {
    const start = yield* startRevision(client, options);
    if (start < 0) yield* client.sleep(20);
    else yield* readSome(client, options, start);
  }
}

/** Picks a start revision. Returns 0 to watch from now, or -1 if reading the current revision failed. */
function* startRevision({ etcd, random }: WorkloadClient, options: WatchReaderOptions): Script<number> {
  if (random.chance(1, 5)) return 0;
  const { key, range_end, stays } = options;
  const now = yield* etcd.range({
    key,
    range_end,
    count_only: true,
    ...(stays ? { serializable: true } : {}),
  });
  if (now.status !== 'ok') return -1;
  const { offsetMax } = options;
  return Math.max(1, now.response.header.revision + random.between(-offsetMax, offsetMax));
}

/**
 * Opens several watches, 10 revisions apart from `start` on (or all from now if `start` is 0), and reads them
 * in random order for a while. A compacted watch restarts at the compaction revision.
 */
function* readSome(client: WorkloadClient, options: WatchReaderOptions, start: number): Script {
  const { etcd, random } = client;
  const { key, range_end } = options;
  const create = { key, range_end, prev_kv: true, progress_notify: true, fragment: random.chance(1, 2) };
  const watches: WatchHandle[] = [];
  if (options.triesNegativeRevision && random.chance(1, 4)) {
    watches.push(yield* etcd.watch({ ...create, start_revision: -1 }));
    client.log('negative-revision', {});
  }
  for (let i = 0; i < options.watches; i++) {
    const own = start === 0 || i === 0 ? start : start + i * 10;
    watches.push(yield* etcd.watch(own === 0 ? create : { ...create, start_revision: own }));
  }
  const untilNs = (yield* etcd.now()) + (1 + random.exponential(options.watchMeanMs)) * 1_000_000;
  while ((yield* etcd.now()) < untilNs) {
    if (watches.length < options.watches + options.joining && random.chance(1, 30)) {
      const past = Math.max(1, start - random.below(options.offsetMax));
      watches.push(yield* etcd.watch({ ...create, start_revision: past }));
    }
    const at = random.below(watches.length);
    const watch = watches[at] as WatchHandle;
    const response: WatchUpdate | null = yield* watch.next(1 + random.below(40));
    if (response?.kind === 'compacted') {
      yield* watch.cancel();
      watches[at] = yield* etcd.watch({ ...create, start_revision: response.compactRevision });
    } else if (response?.kind === 'canceled') {
      yield* etcd.sleep(1);
    } else if (response === null && random.chance(1, 4)) {
      yield* watch.progress();
    }
  }
  for (const watch of watches) yield* watch.cancel();
}

/** Options of `compactor`. */
export interface CompactorOptions {
  /** The pause between compactions. Default: 200. */
  readonly intervalMs: number;
  /**
   * Compactions request revisions up to `beyond - 1` past the current one. A request for a future revision
   * must be rejected. Default: 5.
   */
  readonly beyond: number;
}

/**
 * The defaults follow etcd's robustness suite: compact every 200 ms, at a revision between the last compacted
 * one and slightly beyond the current one.
 */
const compactorDefaults: CompactorOptions = { intervalMs: 200, beyond: 5 };

/** Returns a workload that repeatedly compacts the store at a random revision. */
export function compactor(options: Partial<CompactorOptions> = {}): Workload {
  checkInput(compactorSchema, options, 'compactor()');
  return (client) => compact(client, { ...compactorDefaults, ...options });
}

function* compact(client: WorkloadClient, options: CompactorOptions): Script {
  const { etcd, random } = client;
  let last = 0;
  for (;;) {
    yield* client.sleep(options.intervalMs);
    const now = yield* etcd.get(bytes('compact-revision'));
    if (now.status !== 'ok') continue;
    const { revision } = now.response.header;
    const wanted = random.between(last, Math.max(last, revision + options.beyond - 1));
    const done = yield* etcd.compact(wanted);
    if (done.status === 'ok') last = wanted;
  }
}
