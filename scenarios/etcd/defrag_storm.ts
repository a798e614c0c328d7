import { nodeId } from '../../core/base/ids.ts';
import { bytes } from '../../core/client/keys.ts';
import type { Workload, WorkloadClient } from '../../sim/services/etcd/workload/scenario.ts';
import { etcd, type EtcdScenario } from '../../sim/services/etcd/service.ts';
import { usualDisk } from '../../sim/faults/nemesis.ts';
import type { Script } from '../../sim/world/script.ts';
import { subjects } from '../listing/subjects.ts';
import { etcdMixes, etcdTraffic, etcdTrafficRange } from '../workloads/etcd_traffic.ts';
import { roles } from '../workloads/traffic.ts';
import { compactor, watchReaders } from '../workloads/watch_readers.ts';

const inTheMiddle = 'a member crashed during a defragmentation';
const slowlyBack = 'a member with a slow disk caught up from a snapshot';

const sites = [
  'defragBeforeCopy',
  'defragBeforeRename',
  'beforeSyncDataPages',
  'beforeSyncMetaPage',
] as const;

/** Keeps defragmenting random members, and often uses one at once afterwards. */
const defragmenter: Workload = function* (client): Script {
  const { etcd, random } = client;
  for (;;) {
    yield* client.sleep(random.between(10, 150));
    const member = nodeId(1 + random.below(client.members));
    const done = yield* etcd.defragment(member, { timeoutMs: 300 });
    if (done.status !== 'ok' || random.chance(1, 3)) continue;
    yield* etcd.setEndpoints([member]);
    yield* grantAndWatch(client);
    yield* etcd.setEndpoints(Array.from({ length: client.members }, (_, at) => at + 1));
  }
};

/** Sends a write without a key, and a watch that must catch up. A rebuilt backend's buffers are empty. */
function* grantAndWatch({ etcd }: WorkloadClient): Script {
  const granted = yield* etcd.leaseGrant(5);
  if (granted.status !== 'ok') return;
  const watch = yield* etcd.watch({ ...etcdTrafficRange, start_revision: granted.response.header.revision });
  // A member serves the watches that are behind every 100 ms.
  yield* watch.next(110);
  yield* watch.cancel();
}

/**
 * Sends txns that write a key and read a past revision. If that revision is compacted, the txn must have no
 * effect.
 */
const pastRevisionTxns: Workload = function* (client): Script {
  const { etcd, random } = client;
  for (let count = 1; ; count++) {
    yield* client.sleep(random.between(5, 60));
    const now = yield* etcd.get(bytes('key0'));
    if (now.status !== 'ok') continue;
    const revision = Math.max(1, now.response.header.revision - random.below(40));
    const key = bytes(`key${random.below(10)}`);
    yield* etcd.txn({
      compare: [],
      success: [
        { kind: 'put', put: { key, value: bytes(`h${client.number}.${count}`) } },
        { kind: 'range', range: { key, revision } },
      ],
      failure: [],
    });
  }
};

export const defragStorm: EtcdScenario = {
  name: 'defrag-storm',
  subject: subjects.compaction,
  description:
    'Defragmentations rebuild each member’s B+tree under load, and during compactions, power losses and snapshot installations on slow disks.',
  machines: {
    etcd: etcd({
      members: 3,
      needs: ['defragment'],
      snapshotCount: 40,
      catchUpEntries: 3,
      compactionBatchLimit: 20,
      walSegmentBytes: 16 * 1024,
    }),
  },
  clients: 7,
  durationMs: 20_000,
  workload: roles(
    [
      { clients: 2, workload: defragmenter },
      { clients: 1, workload: compactor({ intervalMs: 80 }) },
      { clients: 1, workload: pastRevisionTxns },
      { clients: 1, workload: watchReaders({ ...etcdTrafficRange, offsetMax: 40 }) },
    ],
    etcdTraffic({ mix: etcdMixes.EtcdPutDeleteLease, pauseMeanMs: 15 }),
  ),
  *nemesis(nemesis) {
    yield* nemesis.untilLeader();
    for (;;) {
      yield* nemesis.sleepBetween(100, 1000);
      const member = nemesis.random.pick(nemesis.members);
      if (nemesis.random.chance(1, 2)) {
        const before = nemesis.commitIndex(member);
        nemesis.slowDisk(member, { syncMinMs: 5, syncMeanMs: nemesis.random.between(5, 60) });
        nemesis.isolate(member);
        yield* nemesis.sleepBetween(300, 1500);
        nemesis.heal();
        if ((yield* nemesis.untilCaughtUp(member, 2500)) && nemesis.commitIndex(member) > before + 40)
          nemesis.reached(slowlyBack);
        if (nemesis.random.chance(1, 2)) {
          yield* nemesis.sleepBetween(0, 500);
          yield* nemesis.bounce(member, nemesis.random.between(20, 300));
        }
        nemesis.slowDisk(member, usualDisk);
        continue;
      }
      nemesis.failpoint(member, nemesis.random.pick(sites), nemesis.random.below(2));
      if (yield* nemesis.until(() => !nemesis.isUp(member), 1000)) nemesis.reached(inTheMiddle);
      yield* nemesis.sleepBetween(20, 500);
      nemesis.restart(member);
    }
  },
  sometimes: { [inTheMiddle]: 'reported', [slowlyBack]: 'reported' },
};
