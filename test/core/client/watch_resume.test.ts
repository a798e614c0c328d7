import { revisionOf } from '../../../sim/services/etcd/checkers/history/etcd_history.ts';
import { describe, expect, it } from 'vitest';
import { bytes } from '../../../core/client/keys.ts';
import type { Cluster } from '../../../sim/services/etcd/builtin/cluster.ts';
import type { WorkloadClient } from '../../../sim/services/etcd/workload/scenario.ts';
import type { Script } from '../../../sim/world/script.ts';
import { runs } from '../../support/runs.ts';
import {
  counting,
  finish,
  type WatchLog,
  watchForever,
  newestRevision,
  newWatchLog,
  runMs,
  simulated,
} from './simulated.ts';

/** The number of clients that watch from the first revision. Client 1 writes. */
const watchers = 3;

function loaded(seed: string): { readonly cluster: Cluster; readonly logs: readonly WatchLog[] } {
  const cluster = simulated(seed, 2 + watchers);
  const logs = Array.from({ length: watchers }, newWatchLog);
  start(cluster, 1, (client) => counting(client, 5));
  logs.forEach((each, i) => start(cluster, 2 + i, (client) => watchForever(client, 2, each)));
  // Wait for a leader and the first events.
  runMs(cluster, 2500);
  return { cluster, logs };
}

function start(cluster: Cluster, number: number, script: (client: WorkloadClient) => Script): void {
  const actor = cluster.clients[number - 1];
  actor?.start(script(actor.workloadClient));
}

/** Stops the writer and lets the watchers catch up. Returns the last revision. */
function settle(cluster: Cluster): number {
  cluster.clients[0]?.stop();
  runMs(cluster, 8000);
  return newestRevision(cluster);
}

/** Every change is a put to a watched key, so the watcher must see every revision from 2 to `last`. */
function expectEverything(logs: WatchLog, last: number): void {
  expect(logs.revisions).toEqual(Array.from({ length: last - 1 }, (_, i) => i + 2));
}

/** Checks that the watcher received every acknowledged write, with its value. */
function expectAcknowledged(cluster: Cluster, { lines }: WatchLog): void {
  const received = new Set(lines);
  let checked = 0;
  for (const { request, outcome } of cluster.history.calls) {
    if (request.kind !== 'put' || outcome?.status !== 'ok') continue;
    const { key, value } = request.put;
    expect(received).toContain(`${revisionOf(outcome.response)} PUT ${key}=${value}`);
    checked++;
  }
  expect(checked).toBeGreaterThan(50);
}

const seeds = Array.from({ length: runs(1, 20) }, (_, i) => String(i + 1));

describe.each(seeds)('watches, seed %s', (seed) => {
  it('resume across member crashes without missing or duplicate events', { tags: 'slow' }, () => {
    const { cluster, logs } = loaded(`crash/${seed}`);
    for (let round = 0; round < 6; round++) {
      runMs(cluster, 700);
      const member = (round % 3) + 1;
      cluster.injector.apply({ kind: 'crash', member, mode: 'drop' });
      runMs(cluster, 300);
      cluster.injector.apply({ kind: 'restart', member });
    }
    const last = settle(cluster);
    for (const each of logs) expectEverything(each, last);
    for (const each of logs) expectAcknowledged(cluster, each);
    expect(cluster.clusterState.facts.watchesResumed).toBeGreaterThan(watchers);
  });

  it('resume across partitions of clients and of members', { tags: 'long' }, () => {
    const { cluster, logs } = loaded(`partition/${seed}`);
    for (let round = 0; round < 6; round++) {
      runMs(cluster, 500);
      const member = (round % 3) + 1;
      const clients = logs.map((_, i) => cluster.clusterState.world.endpointOfClient(2 + i));
      if (round % 2 === 0) cluster.injector.apply({ kind: 'partition', from: [member], to: clients });
      else
        cluster.injector.apply({
          kind: 'partition',
          from: [member],
          to: [1, 2, 3].filter((each) => each !== member),
        });
      runMs(cluster, 1500);
      cluster.injector.apply({ kind: 'heal' });
    }
    const last = settle(cluster);
    for (const each of logs) expectEverything(each, last);
    for (const each of logs) expectAcknowledged(cluster, each);
    expect(cluster.clusterState.facts.watchesResumed).toBeGreaterThan(0);
  });

  it('that fall behind a compaction are notified, and miss only compacted events', { tags: 'slow' }, () => {
    const { cluster, logs } = loaded(`compact/${seed}`);
    const late = newWatchLog();
    for (let round = 0; round < 3; round++) {
      runMs(cluster, 600);
      finish(cluster, 5, function* ({ etcd }) {
        const now = yield* etcd.get(bytes('k0'));
        if (now.status === 'ok') yield* etcd.compact(now.response.header.revision - 5);
      });
      cluster.injector.apply({ kind: 'crash', member: round + 1, mode: 'drop' });
      runMs(cluster, 200);
      cluster.injector.apply({ kind: 'restart', member: round + 1 });
    }
    start(cluster, 5, (client) => watchForever(client, 2, late));
    const last = settle(cluster);
    for (const each of [...logs, late]) {
      const { revisions, lines } = each;
      expect(revisions.at(-1)).toBe(last);
      // A gap may follow only a `compacted` update, and must end at the reported revision.
      lines.forEach((line, i) => {
        const [before, after] = [Number.parseInt(lines[i - 1] ?? '1', 10), Number.parseInt(line, 10)];
        if (line.startsWith('compacted')) {
          const next = lines[i + 1] ?? '';
          expect(next.startsWith('compacted') || next.startsWith(`${line.split(' ')[1] ?? ''} `)).toBe(true);
        } else if (!(lines[i - 1] ?? '').startsWith('compacted')) expect(after).toBe(before + 1);
      });
    }
    expect(late.compactions).toBeGreaterThan(0);
  });
});
