import { etcd, type EtcdScenario } from '../../sim/services/etcd/service.ts';
import { subjects } from '../listing/subjects.ts';
import { etcdMixes, etcdTraffic, etcdTrafficRange } from '../workloads/etcd_traffic.ts';
import { pinned } from '../workloads/pinned.ts';
import { roles } from '../workloads/traffic.ts';
import { watchReaders } from '../workloads/watch_readers.ts';
import { atEnd } from '../workloads/goals.ts';

export const watchBehindSnapshots: EtcdScenario = {
  name: 'watch-behind-snapshots',
  subject: subjects.leasesAndWatches,
  description:
    'Clients watch on followers that are partitioned until they need a snapshot, and on members that crash while installing one.',
  machines: {
    etcd: etcd({
      members: 3,
      needs: ['catchUpEntries'],
      membersMin: 2,
      snapshotCount: 30,
      catchUpEntries: 3,
    }),
  },
  clients: 6,
  durationMs: 25_000,
  workload: roles(
    [{ clients: 3, workload: watchReaders({ ...etcdTrafficRange, offsetMax: 60, watchMeanMs: 4000 }) }],
    // The writes must go on during a partition, or the victim would not fall behind.
    pinned(etcdTraffic({ mix: etcdMixes.EtcdPut, pauseMeanMs: 15 })),
  ),
  *nemesis(nemesis) {
    yield* nemesis.untilLeader();
    for (;;) {
      yield* nemesis.sleepBetween(200, 1000);
      const leader = yield* nemesis.untilLeader();
      const victim = nemesis.random.pick(nemesis.others(leader));
      // Partition the victim from the other members only, so that its clients keep watching.
      nemesis.partition([victim], nemesis.others(victim));
      yield* nemesis.sleepBetween(500, 2500);
      if (nemesis.random.chance(1, 3)) {
        const site = nemesis.random.pick([
          'applyBeforeOpenSnapshot',
          'applyAfterOpenSnapshot',
          'raftAfterApplySnap',
        ] as const);
        nemesis.failpoint(victim, site);
      } else if (nemesis.random.chance(1, 2)) nemesis.crash(victim);
      nemesis.heal();
      yield* nemesis.sleepBetween(300, 1200);
      nemesis.restart(victim);
    }
  },
  sometimes: {
    'a member with active watchers installed a snapshot': atEnd(
      ({ services }) => services.etcd.facts.snapshotsInstalled > 0,
    ),
    'a watch resumed on another member': atEnd(({ services }) => services.etcd.facts.watchesResumed > 0),
  },
};
