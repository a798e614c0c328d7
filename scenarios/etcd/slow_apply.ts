import type { Workload } from '../../sim/services/etcd/scenario.ts';
import { etcd, type EtcdScenario } from '../../sim/services/etcd/service.ts';
import { usualDisk } from '../../sim/faults/nemesis.ts';
import { etcdMixes, etcdTraffic } from '../workloads/etcd_traffic.ts';
import { roles } from '../workloads/traffic.ts';

/** Clients that are granted leases, and renew each at once. */
function quickRenewals(): Workload {
  return function* renew({ etcd, random }) {
    for (;;) {
      const granted = yield* etcd.leaseGrant(60);
      if (granted.status === 'ok') yield* etcd.leaseKeepAlive(granted.response.ID);
      yield* etcd.sleep(random.between(1, 60));
    }
  };
}

const slowed = 'a leader with a slow disk stayed the leader';

export const slowApply: EtcdScenario = {
  name: 'slow-apply',
  description:
    'Members apply one entry at a time, so that a leader with a slow disk lags behind what it commits; clients write at all members, and renew leases that they were granted just now.',
  machines: { etcd: etcd({ members: 3, messageBytesMax: 1 }) },
  clients: 6,
  durationMs: 15_000,
  workload: roles(
    [{ clients: 3, workload: quickRenewals() }],
    etcdTraffic({ mix: etcdMixes.EtcdPut, pauseMeanMs: 20 }),
  ),
  *nemesis(story) {
    for (;;) {
      const leader = yield* story.untilLeader();
      yield* story.sleepBetween(100, 1000);
      story.slowDisk(leader, { syncMinMs: 100, syncMeanMs: story.random.between(10, 200) });
      yield* story.sleepBetween(500, 3000);
      if (story.leader() === leader) story.reached(slowed);
      story.slowDisk(leader, usualDisk);
    }
  },
  sometimes: [{ goal: slowed }],
};
