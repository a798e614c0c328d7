import { etcd, type EtcdNemesis, type EtcdScenario } from '../../sim/services/etcd/service.ts';
import type { Script } from '../../sim/world/script.ts';
import { subjects } from '../listing/subjects.ts';
import { checkLeaseHolders, leaseHolders, leaseWindDownMs } from '../workloads/lease_holders.ts';
import { atEnd } from '../workloads/goals.ts';
import { hasLogged } from '../workloads/client_logs.ts';

const fastLed = 'a leader with a fast clock managed the leases';
const slowLed = 'a leader with a slow clock managed the leases';

/**
 * The maximum clock drift: 20% fast or slow. The lease clients and the checks are configured to tolerate this
 * much.
 */
const driftPpmMax = 200_000;

/** Gives the current leader the maximum clock drift for a few seconds. */
function* driftLeader(nemesis: EtcdNemesis): Script {
  const leader = yield* nemesis.untilLeader();
  if (leader === 0) return;
  const ppm = nemesis.random.chance(1, 2) ? driftPpmMax : -driftPpmMax;
  nemesis.clockDrift(leader, ppm);
  yield* nemesis.sleepBetween(2000, 6000);
  if (nemesis.leader() === leader) nemesis.reached(ppm > 0 ? fastLed : slowLed);
}

function* bounceLeader(nemesis: EtcdNemesis): Script {
  const leader = nemesis.leader();
  if (leader !== 0) yield* nemesis.bounce(leader, nemesis.random.between(50, 1500));
}

export const clockDrift: EtcdScenario = {
  name: 'clock-drift',
  subject: subjects.clocks,
  description:
    'Clocks run up to 20% fast or slow while leaders change. No lease may expire earlier than the fastest clock allows.',
  machines: { etcd: etcd({ members: 3 }) },
  clients: 5,
  durationMs: 25_000,
  workload: leaseHolders({ clockFastPpm: driftPpmMax }),
  *nemesis(nemesis) {
    nemesis.driftClocks(driftPpmMax);
    for (;;) {
      yield* driftLeader(nemesis);
      if (nemesis.random.chance(1, 2)) yield* bounceLeader(nemesis);
      if (nemesis.random.chance(1, 4)) nemesis.driftClocks(driftPpmMax);
    }
  },
  windDownMs: leaseWindDownMs,
  check: checkLeaseHolders,
  sometimes: {
    [fastLed]: 'reported',
    [slowLed]: 'reported',
    'a lease expired without being renewed': atEnd(hasLogged('gone')),
  },
};
