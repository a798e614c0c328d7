import type { WorkloadClient } from '../../sim/services/etcd/workload/scenario.ts';
import { etcd, type EtcdScenario } from '../../sim/services/etcd/service.ts';
import type { Script } from '../../sim/world/script.ts';
import { subjects } from '../listing/subjects.ts';
import { checkLeaseHolders, leaseHolders, leaseWindDownMs } from '../workloads/lease_holders.ts';
import { atEnd } from '../workloads/goals.ts';
import { hasLogged } from '../workloads/client_logs.ts';

const replaced = 'the leader’s disk stalled until another leader was elected, then recovered';
const writer = 6;

/** Keeps writing, because an idle leader is not affected by a stalled disk. */
function* write(client: WorkloadClient): Script {
  for (let count = 1; !client.over; count++) {
    yield* client.sleep(client.random.between(20, 200));
    yield* client.put('busy', String(count));
  }
}

export const hungLeader: EtcdScenario = {
  name: 'hung-leader',
  subject: subjects.disks,
  description:
    'The leader’s disk stalls for longer than many lease TTLs, while the others elect a new leader and clients renew their leases with it.',
  machines: { etcd: etcd({ members: 3, needs: ['diskStall'] }) },
  clients: writer,
  durationMs: 30_000,
  workload: (client) => (client.number === writer ? write(client) : leaseHolders()(client)),
  *nemesis(nemesis) {
    for (;;) {
      const leader = yield* nemesis.untilLeader();
      yield* nemesis.sleepBetween(500, 2500);
      if (!nemesis.stallDisk(leader)) continue;
      const next = yield* nemesis.untilLeader(6000, leader);
      yield* nemesis.sleepBetween(0, 5000);
      nemesis.releaseDisk(leader);
      if (next !== 0) nemesis.reached(replaced);
    }
  },
  windDownMs: leaseWindDownMs,
  check: checkLeaseHolders,
  sometimes: {
    [replaced]: 'reported',
    'a lease expired without being renewed': atEnd(hasLogged('gone')),
  },
};
