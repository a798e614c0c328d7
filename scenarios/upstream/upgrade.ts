import { etcd, type EtcdNemesis, type EtcdScenario } from '../../sim/services/etcd/service.ts';
import type { Script } from '../../sim/world/script.ts';
import { etcdMixes, etcdTraffic, etcdTrafficRange } from '../workloads/etcd_traffic.ts';
import { roles } from '../workloads/traffic.ts';
import { compactor, watchReaders } from '../workloads/watch_readers.ts';

const upgrades = ['3.6', '3.7'] as const;
const reachedGoal = (version: string): string => `the cluster version became ${version}`;

/** Upgrades the members one by one. Some lose power while the new version starts on the old one's files. */
function* upgradeAll(nemesis: EtcdNemesis, version: string): Script {
  for (const member of nemesis.random.shuffle(nemesis.members)) {
    yield* nemesis.sleepBetween(200, 1000);
    yield* nemesis.rollingUpgrade([member], version, {
      stepMs: nemesis.random.between(20, 200),
      waitsForReady: false,
    });
    if (nemesis.random.chance(1, 3)) yield* nemesis.bounce(member, nemesis.random.between(50, 500));
    yield* nemesis.untilCaughtUp(member);
  }
}

export const upstreamUpgrade: EtcdScenario = {
  name: 'upstream-upgrade',
  description:
    'Under load, upstream etcd is upgraded one member at a time from 3.5 to 3.6, and then to 3.7. Some members lose power during their first start on the new version.',
  machines: { etcd: etcd({ members: 3, version: '3.5', upgrades, snapshotCount: 100, catchUpEntries: 10 }) },
  clients: 4,
  durationMs: 40_000,
  workload: roles(
    [
      { clients: 1, workload: compactor({ intervalMs: 1000 }) },
      { clients: 1, workload: watchReaders(etcdTrafficRange) },
    ],
    // Arbitrary requests and keys-only ranges would find etcd #18667 and #22209, whatever the upgrade does.
    etcdTraffic({
      mix: { ...etcdMixes.EtcdPutDeleteLease, listKeysOnly: 0 },
      pauseMeanMs: 80,
      anyCallsPer100: 0,
    }),
  ),
  *nemesis(nemesis) {
    yield* nemesis.untilLeader();
    for (const version of upgrades) {
      yield* upgradeAll(nemesis, version);
      // A member refuses to start in a cluster that is two minor versions older. The leader raises the
      // cluster version once all members have the new one, and each member then migrates its storage within
      // 4 s.
      const isRaised = yield* nemesis.untilLog(
        new RegExp(`"updated cluster version".*"to":"${version}"`),
        10_000,
      );
      if (isRaised === null) return;
      nemesis.reached(reachedGoal(version));
      yield* nemesis.sleep(5000);
    }
  },
  sometimes: Object.fromEntries(upgrades.map((version) => [reachedGoal(version), 'reported'])),
};
