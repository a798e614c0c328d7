import { compactionSites } from '../../core/store/mvcc/state.ts';
import { etcd, type EtcdScenario } from '../../sim/services/etcd/service.ts';
import { etcdMixes, etcdTraffic, etcdTrafficRange } from '../workloads/etcd_traffic.ts';
import { roles } from '../workloads/traffic.ts';
import { compactor, watchReaders } from '../workloads/watch_readers.ts';

const inTheMiddle = 'a member ended in the middle of a compaction';
const goneOn = 'a watch went on at another member';

export const compactionStorm: EtcdScenario = {
  name: 'compaction-storm',
  description:
    'The history is compacted again and again, close behind those who read and watch it, and members end in the middle of a compaction.',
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
  *nemesis(story) {
    yield* story.untilLeader();
    for (;;) {
      yield* story.sleepBetween(200, 1500);
      const member = story.random.pick(story.members);
      story.failpoint(member, story.random.pick(compactionSites), story.random.below(3));
      if (yield* story.until(() => !story.isUp(member), 1500)) {
        story.reached(inTheMiddle);
        yield* story.sleepBetween(50, 1000);
      }
      story.restart(member);
    }
  },
  sometimes: [
    { goal: inTheMiddle },
    { goal: goneOn, when: ({ services }) => services.etcd.facts.watchesResumed > 0 },
  ],
};
