import { compactionSites } from '../../core/store/mvcc/state.ts';
import { etcd, type EtcdScenario } from '../../sim/services/etcd/service.ts';
import { subjects } from '../listing/subjects.ts';
import { etcdMixes, etcdTraffic, etcdTrafficRange } from '../workloads/etcd_traffic.ts';
import { roles } from '../workloads/traffic.ts';
import { compactor, watchReaders } from '../workloads/watch_readers.ts';
import { atEnd } from '../workloads/goals.ts';

const inTheMiddle = 'a member crashed during a compaction';
const watchResumed = 'a watch resumed on another member';

export const compactionStorm: EtcdScenario = {
  name: 'compaction-storm',
  subject: subjects.compaction,
  description:
    'The MVCC history and its key index are compacted repeatedly, close behind readers and watchers, and members crash during compactions.',
  machines: { etcd: etcd({ members: 3, snapshotCount: 150, catchUpEntries: 10, compactionBatchLimit: 20 }) },
  clients: 6,
  durationMs: 20_000,
  workload: roles(
    [
      { clients: 2, workload: compactor({ intervalMs: 60 }) },
      { clients: 2, workload: watchReaders({ ...etcdTrafficRange, offsetMax: 40 }) },
    ],
    etcdTraffic({ mix: etcdMixes.EtcdPutDeleteLease, pauseMeanMs: 25 }),
  ),
  *nemesis(nemesis) {
    yield* nemesis.untilLeader();
    for (;;) {
      yield* nemesis.sleepBetween(200, 1500);
      const member = nemesis.random.pick(nemesis.members);
      nemesis.failpoint(member, nemesis.random.pick(compactionSites), nemesis.random.below(3));
      if (yield* nemesis.until(() => !nemesis.isUp(member), 1500)) {
        nemesis.reached(inTheMiddle);
        yield* nemesis.sleepBetween(50, 1000);
      }
      nemesis.restart(member);
    }
  },
  sometimes: {
    [inTheMiddle]: 'reported',
    [watchResumed]: atEnd(({ services }) => services.etcd.facts.watchesResumed > 0),
  },
};
