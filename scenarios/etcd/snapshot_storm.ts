import { nodeId } from '../../core/base/ids.ts';
import { usualDisk } from '../../sim/faults/nemesis.ts';
import { etcd, type EtcdNemesis, type EtcdScenario } from '../../sim/services/etcd/service.ts';
import type { Workload } from '../../sim/services/etcd/workload/scenario.ts';
import type { Script } from '../../sim/world/script.ts';
import { subjects } from '../listing/subjects.ts';
import { etcdMixes, etcdTraffic, etcdTrafficRange } from '../workloads/etcd_traffic.ts';
import { atEnd } from '../workloads/goals.ts';
import { roles } from '../workloads/traffic.ts';
import { watchReaders } from '../workloads/watch_readers.ts';

/** In half of the seeds, keeps defragmenting random members. */
const defragmenter: Workload = function* (client): Script {
  const { etcd, random } = client;
  if (random.chance(1, 2)) return;
  for (;;) {
    yield* client.sleep(random.between(10, 200));
    yield* etcd.defragment(nodeId(1 + random.below(client.members)), { timeoutMs: 300 });
  }
};

/** Makes a member take long to install a snapshot or to defragment. */
function slowDown(nemesis: EtcdNemesis, member: number): void {
  const { random } = nemesis;
  const sites = nemesis
    .failpointSites('sleep')
    .filter((site) => /^(?:apply\w+Snapshot|defragBefore)/.test(site));
  if (sites.length > 0 && random.chance(2, 3))
    nemesis.failpoint(member, random.pick(sites), 0, { sleepMs: random.between(100, 3000) });
  else nemesis.slowDisk(member, { syncMinMs: 5, syncMeanMs: random.between(5, 100) });
}

/** Partitions a follower from its peers until it needs a snapshot. Its clients stay connected. */
function* forceSnapshot(nemesis: EtcdNemesis, member: number): Script {
  const leader = yield* nemesis.untilLeader(4000, member);
  if (leader === 0) return;
  nemesis.partition([member], nemesis.peers(member));
  nemesis.flood(leader, 30);
  yield* nemesis.sleepBetween(100, 700);
  // Otherwise TCP would deliver the missing entries after all.
  nemesis.resetConnections([member], nemesis.peers(member));
  nemesis.heal();
}

export const snapshotStorm: EtcdScenario = {
  name: 'snapshot-storm',
  subject: subjects.compaction,
  description:
    'A slow follower needs several snapshots in quick succession, while clients watch on it and defragment it.',
  machines: {
    etcd: etcd({
      members: 3,
      needs: ['catchUpEntries'],
      membersMin: 3,
      snapshotCount: 10,
      catchUpEntries: 2,
      releaseDelayAfterSnapshotMs: 0,
      watchProgressIntervalMs: 100,
    }),
  },
  clients: 6,
  durationMs: 15_000,
  workload: roles(
    [
      { clients: 3, workload: watchReaders({ ...etcdTrafficRange, watchMeanMs: 3000, stays: true }) },
      { clients: 1, workload: defragmenter },
    ],
    etcdTraffic({ mix: etcdMixes.EtcdPut, anyCallsPer100: 0 }),
  ),
  *nemesis(nemesis) {
    for (;;) {
      yield* nemesis.untilLeader();
      yield* nemesis.sleepBetween(100, 800);
      const [member] = nemesis.some(1, nemesis.followers());
      if (member === undefined) continue;
      slowDown(nemesis, member);
      for (let left = nemesis.random.between(1, 3); left > 0; left--) {
        yield* forceSnapshot(nemesis, member);
        yield* nemesis.sleepBetween(200, 700);
      }
      nemesis.slowDisk(member, usualDisk);
      nemesis.restart(member);
    }
  },
  sometimes: {
    'members installed five snapshots': atEnd(({ services }) => services.etcd.facts.snapshotsInstalled >= 5),
  },
};
