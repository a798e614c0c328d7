import { bytes, prefixRange, text } from '../../../core/client/keys.ts';
import { nsPerMs } from '../../../core/limits.ts';
import type { MvccStore } from '../../../core/store/mvcc/store.ts';
import type { Cluster } from '../../../sim/services/etcd/builtin/cluster.ts';
import type { WorkloadClient } from '../../../sim/services/etcd/workload/scenario.ts';
import type { Script } from '../../../sim/world/script.ts';
import { openCluster } from '../../sim/services/etcd/open_cluster.ts';

/**
 * Creates a simulated three-member cluster with idle clients. The test then starts a script on each client.
 */
export function simulated(seed: string, clients: number): Cluster {
  return openCluster({ seed, clients }).cluster;
}

export function runMs(cluster: Cluster, ms: number): void {
  cluster.run(cluster.clusterState.scheduler.nowNs + ms * nsPerMs);
}

/** Runs one script of a client to its end. */
export function finish(cluster: Cluster, client: number, script: (client: WorkloadClient) => Script): void {
  const actor = cluster.clients[client - 1];
  if (actor === undefined) throw new Error(`there is no client ${client}`);
  actor.start(script(actor.workloadClient));
  cluster.run(cluster.clusterState.scheduler.nowNs + 60_000 * nsPerMs, () => actor.finished);
  if (!actor.finished) throw new Error(`the script of client ${client} did not end`);
}

export const watched = prefixRange(bytes('k'));

/** Puts increasing values to k0 to k6 in rotation, forever. */
export function* counting({ etcd }: WorkloadClient, pauseMs: number): Script {
  for (let i = 0; ; i++) {
    yield* etcd.sleep(pauseMs);
    yield* etcd.put(bytes(`k${i % 7}`), bytes(String(i)));
  }
}

/** A watcher's log: one line per event, and `compacted <revision>` wherever it had to skip ahead. */
export interface WatchLog {
  readonly lines: string[];
  readonly revisions: number[];
  compactions: number;
}

export function newWatchLog(): WatchLog {
  return { lines: [], revisions: [], compactions: 0 };
}

/** Watches from a revision forever. After a compaction, restarts at the compact revision. */
export function* watchForever({ etcd }: WorkloadClient, start: number, log: WatchLog): Script {
  let watch = yield* etcd.watch({ ...watched, start_revision: start });
  for (;;) {
    const update = yield* watch.next(10_000);
    if (update?.kind === 'compacted') {
      log.compactions++;
      log.lines.push(`compacted ${update.compactRevision}`);
      yield* watch.cancel();
      watch = yield* etcd.watch({ ...watched, start_revision: update.compactRevision });
    } else if (update?.kind === 'events') {
      for (const { type, kv } of update.events) {
        log.revisions.push(kv.mod_revision);
        log.lines.push(`${kv.mod_revision} ${type} ${text(kv.key)}=${text(kv.value)}`);
      }
    }
  }
}

/** The highest revision in any member's store. */
export function newestRevision(cluster: Cluster): number {
  return Math.max(...cluster.processes.map(({ member }) => member?.store?.currentRevision ?? 0));
}

export function storeOf(cluster: Cluster): MvccStore {
  const store = cluster.processes.find(({ isUp }) => isUp)?.member?.store;
  if (store === undefined || store === null) throw new Error('no member is running');
  return store;
}
