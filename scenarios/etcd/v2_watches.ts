import { etcd, type EtcdScenario } from '../../sim/services/etcd/service.ts';
import { v2WatchTopics } from '../../sim/services/etcd/workload/v2.ts';
import type { WorkloadRecord } from '../../sim/run/scenario/scenario.ts';
import { subjects } from '../listing/subjects.ts';
import { type Weights } from '../workloads/traffic.ts';
import { type V2Choice, v2Traffic } from '../workloads/v2_traffic.ts';
import { checkV2Watchers, v2Watcher, v2WatcherTopics } from '../workloads/v2_watches.ts';
import { atEnd } from '../workloads/goals.ts';
import { clientLogs, hasLogged } from '../workloads/client_logs.ts';

const members = 3;
const changed = 'a new leader was elected during v2 watches';

const mix: Weights<V2Choice> = {
  get: 3,
  set: 30,
  create: 8,
  createInOrder: 20,
  update: 10,
  refresh: 8,
  compareAndSwap: 8,
  compareAndDelete: 4,
  delete: 5,
};

/**
 * The paths that clients write. In the v2 API a name that starts with `_` is hidden, so watchers of `/d` do
 * not see changes to `/d/_y`.
 */
const keys = ['/a', '/b', '/d/x', '/d/_y', '/d/e/z'] as const;

const writer = v2Traffic({ members, pauseMeanMs: 5, ttlPer100: 40, mix, keys });
const prompt = { members, pauseMsMax: 0, absencesPer1000: 0, absenceMs: 0 } as const;
const slow = { members, pauseMsMax: 30, absencesPer1000: 100, absenceMs: 11_000 } as const;

/** The workloads of clients 2, 4, 6 and 8, which watch. All other clients write. */
const watchers = [
  v2Watcher({ ...prompt, key: '/d', recursive: true, stream: false }),
  v2Watcher({ ...prompt, key: '/', recursive: true, stream: true }),
  v2Watcher({ ...slow, key: '/d/x', recursive: false, stream: false }),
  v2Watcher({ ...slow, absenceMs: 2500, key: '/', recursive: true, stream: true }),
] as const;

export const v2Watches: EtcdScenario = {
  name: 'v2-watches',
  subject: subjects.leasesAndWatches,
  description:
    'Clients on the members’ machines watch through the v2 API, by long poll or stream, some too slowly for the 1,000-event history. Meanwhile other clients write, members lose power and leaders are partitioned.',
  machines: {
    etcd: etcd({
      members,
      snapshotCount: 120,
      catchUpEntries: 10,
      builtInOnly: 'it uses the v2 API, which etcd 3.6 removed',
    }),
  },
  clients: 8,
  durationMs: 15_000,
  workload: (client) => {
    const watcher = watchers[(client.number >> 1) - 1] ?? writer;
    return (client.number % 2 === 0 ? watcher : writer)(client);
  },
  *nemesis(nemesis) {
    for (;;) {
      const leader = yield* nemesis.untilLeader();
      yield* nemesis.sleepBetween(1000, 2500);
      const draw = nemesis.random.below(3);
      if (draw === 0) {
        yield* nemesis.bounce(nemesis.random.pick(nemesis.members), nemesis.random.between(50, 2000));
        continue;
      }
      if (draw === 1 && leader !== 0) nemesis.isolate(leader);
      else nemesis.isolate(nemesis.random.pick(nemesis.members));
      if (draw === 1 && (yield* nemesis.untilLeader(4000, leader)) !== 0) nemesis.reached(changed);
      yield* nemesis.sleepBetween(1000, 2500);
      nemesis.heal();
    }
  },
  // The time that clients get to finish after the fault phase ends. It allows for one request that times out
  // and two long pauses of a slow watcher.
  windDownMs: 30_000,
  check: checkV2Watchers,
  sometimes: {
    [changed]: 'reported',
    'a watcher’s index had been cleared from the event history': atEnd(hasLogged(v2WatcherTopics.cleared)),
    'a stream was closed because too many events were queued': atEnd(hasLogged(v2WatcherTopics.overflown)),
    'a snapshot skipped changes that a watcher was waiting for': atEnd(hasLogged(v2WatchTopics.skipped)),
    'a watcher received an expire event': atEnd(receivedExpiry),
    'all watchers ran until they had received every event': atEnd(({ woundDown }) => woundDown),
  },
};

function receivedExpiry(observed: WorkloadRecord): boolean {
  return clientLogs<{ readonly event: { readonly action: string } }>(observed, v2WatchTopics.received).some(
    ({ data }) => data.event.action === 'expire',
  );
}
