import { etcd, type EtcdNemesis, type EtcdScenario } from '../../sim/services/etcd/service.ts';
import type { Script } from '../../sim/world/script.ts';
import { subjects } from '../listing/subjects.ts';
import { checkLeaseHolders, leaseHolders, leaseWindDownMs } from '../workloads/lease_holders.ts';
import { atEnd } from '../workloads/goals.ts';
import { hasLogged } from '../workloads/client_logs.ts';

const pausedOut = 'a leader was paused until another was elected, and resumed with stale leases';

/** Pauses the leader for longer than many lease TTLs. */
function* pauseLeader(nemesis: EtcdNemesis): Script {
  const leader = nemesis.leader();
  if (leader === 0) return;
  nemesis.pause(leader);
  const next = yield* nemesis.untilLeader(6000, leader);
  yield* nemesis.sleepBetween(0, 6000);
  nemesis.resume(leader);
  if (next !== 0) nemesis.reached(pausedOut);
}

function* stallLeader(nemesis: EtcdNemesis): Script {
  const leader = nemesis.leader();
  if (leader === 0 || !nemesis.stallDisk(leader)) return;
  yield* nemesis.sleepBetween(1000, 5000);
  nemesis.releaseDisk(leader);
}

function* transferLeadership(nemesis: EtcdNemesis): Script {
  const leader = nemesis.leader();
  if (leader !== 0) yield* nemesis.admin('moveLeader', nemesis.random.pick(nemesis.others(leader)), leader);
}

function* isolateLeader(nemesis: EtcdNemesis): Script {
  const leader = nemesis.leader();
  if (leader === 0) return;
  nemesis.isolate(leader);
  yield* nemesis.sleepBetween(300, 5000);
  nemesis.heal();
}

function* bounceLeader(nemesis: EtcdNemesis): Script {
  const leader = nemesis.leader();
  if (leader !== 0) yield* nemesis.bounce(leader, nemesis.random.between(50, 2000));
}

const faults = [
  pauseLeader,
  pauseLeader,
  stallLeader,
  transferLeadership,
  isolateLeader,
  bounceLeader,
] as const;

export const leaseHoldersScenario: EtcdScenario = {
  name: 'lease-holders',
  subject: subjects.leasesAndWatches,
  description:
    'Clients hold leased keys while leaders are paused, stalled, partitioned, crashed and replaced. No lease may expire early or live forever.',
  machines: { etcd: etcd({ members: 3 }) },
  clients: 5,
  durationMs: 30_000,
  workload: leaseHolders(),
  *nemesis(nemesis) {
    yield* nemesis.untilLeader();
    for (;;) {
      yield* nemesis.sleepBetween(200, 3000);
      yield* nemesis.random.pick(faults)(nemesis);
    }
  },
  windDownMs: leaseWindDownMs,
  check: checkLeaseHolders,
  sometimes: {
    [pausedOut]: 'reported',
    'a lease expired without being renewed': atEnd(hasLogged('gone')),
    'the leader changed': atEnd(({ services }) => services.etcd.facts.leaderTerms > 1),
  },
};
