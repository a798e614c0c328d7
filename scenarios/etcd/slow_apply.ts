import type { Workload } from '../../sim/services/etcd/workload/scenario.ts';
import { etcd, type EtcdScenario } from '../../sim/services/etcd/service.ts';
import { usualDisk } from '../../sim/faults/nemesis.ts';
import { subjects } from '../listing/subjects.ts';
import { etcdMixes, etcdTraffic } from '../workloads/etcd_traffic.ts';
import { roles } from '../workloads/traffic.ts';

/** Grants leases and renews each one immediately. */
function quickRenewals(): Workload {
  return function* renew({ etcd, random }) {
    for (;;) {
      const granted = yield* etcd.leaseGrant(60);
      if (granted.status === 'ok') yield* etcd.leaseKeepAlive(granted.response.ID);
      yield* etcd.sleep(random.between(1, 60));
    }
  };
}

const applySite = 'beforeApplyOneEntryNormal';
const slowed = 'a leader with a slow disk stayed the leader';

export const slowApply: EtcdScenario = {
  name: 'slow-apply',
  subject: subjects.disks,
  description:
    'Members apply one entry at a time, so a leader with a slow disk lags behind its commit index. Clients write to all members and renew newly granted leases.',
  machines: {
    etcd: etcd({
      members: 3,
      needs: ['messageBytesMax'],
      messageBytesMax: 1,
    }),
  },
  clients: 6,
  durationMs: 15_000,
  workload: roles(
    [{ clients: 3, workload: quickRenewals() }],
    etcdTraffic({ mix: etcdMixes.EtcdPut, pauseMeanMs: 20 }),
  ),
  *nemesis(nemesis) {
    for (;;) {
      const leader = yield* nemesis.untilLeader();
      if (leader === 0) continue;
      yield* nemesis.sleepBetween(100, 1000);
      // Upstream applies in a goroutine of its own, which a slow disk does not hold up.
      if (nemesis.failpointSites('sleep').includes(applySite))
        nemesis.failpoint(nemesis.random.pick(nemesis.members), applySite, 0, {
          sleepMs: nemesis.random.between(10, 100),
          times: 30,
        });
      nemesis.slowDisk(leader, { syncMinMs: 100, syncMeanMs: nemesis.random.between(10, 200) });
      yield* nemesis.sleepBetween(500, 3000);
      if (nemesis.leader() === leader) nemesis.reached(slowed);
      nemesis.slowDisk(leader, usualDisk);
    }
  },
  sometimes: { [slowed]: 'reported' },
};
