import { etcd, type EtcdNemesis, type EtcdScenario } from '../../sim/services/etcd/service.ts';
import type { Script } from '../../sim/world/script.ts';
import { subjects } from '../listing/subjects.ts';
import { checkLeaseHolders, leaseHolders, leaseWindDownMs } from '../workloads/lease_holders.ts';

const steppedBack = 'the leader kept leading after its wall clock jumped back an hour';
const steppedForward = 'the leader kept leading after its wall clock jumped forward an hour';
const missedTime = 'a suspended leader resumed, with a lagging clock, after another was elected';
const frozen = 'a leader with a frozen clock kept leading for two seconds while clients wrote';

const hourMs = 3_600_000;

function* stepLeader(nemesis: EtcdNemesis): Script {
  const leader = nemesis.leader();
  if (leader === 0) return;
  const back = nemesis.random.chance(1, 2);
  nemesis.clockStep(leader, back ? -hourMs : hourMs);
  yield* nemesis.sleepBetween(1500, 2500);
  if (nemesis.leader() === leader) nemesis.reached(back ? steppedBack : steppedForward);
}

function* stepAnyMember(nemesis: EtcdNemesis): Script {
  nemesis.clockStep(nemesis.random.pick(nemesis.members), nemesis.random.between(-10_000, 10_000));
  yield* nemesis.sleepBetween(10, 200);
}

/** Suspends the leader, as in a live migration of a virtual machine. */
function* suspendLeader(nemesis: EtcdNemesis): Script {
  const leader = nemesis.leader();
  if (leader === 0) return;
  nemesis.suspend(leader);
  const next = yield* nemesis.untilLeader(5000, leader);
  yield* nemesis.sleepBetween(0, 4000);
  nemesis.unsuspend(leader);
  if (next !== 0) nemesis.reached(missedTime);
}

function* freezeLeader(nemesis: EtcdNemesis): Script {
  const leader = nemesis.leader();
  if (leader === 0) return;
  nemesis.freezeClock(leader);
  yield* nemesis.sleepBetween(2000, 4000);
  if (nemesis.leader() === leader) nemesis.reached(frozen);
  nemesis.thawClock(leader);
}

const faults = [stepLeader, stepLeader, stepAnyMember, suspendLeader, freezeLeader] as const;

export const clockSteps: EtcdScenario = {
  name: 'clock-steps',
  subject: subjects.clocks,
  description:
    'The time of day jumps forward and back, clocks freeze, and machines are suspended. Leases use monotonic time, so none may expire early.',
  machines: { etcd: etcd({ members: 3 }) },
  clients: 5,
  durationMs: 25_000,
  workload: leaseHolders(),
  *nemesis(nemesis) {
    yield* nemesis.untilLeader();
    for (;;) {
      yield* nemesis.sleepBetween(200, 2000);
      yield* nemesis.random.pick(faults)(nemesis);
    }
  },
  windDownMs: leaseWindDownMs,
  check: checkLeaseHolders,
  sometimes: {
    [steppedBack]: 'reported',
    [steppedForward]: 'reported',
    [missedTime]: 'reported',
    [frozen]: 'reported',
  },
};
