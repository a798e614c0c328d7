import { nsPerMs } from '../../core/limits.ts';
import { etcd, type EtcdScenario } from '../../sim/services/etcd/service.ts';
import { mixedRegisters, registers } from '../workloads/registers.ts';

const removed = 'the leader applied its own removal';

/**
 * A known way to lose a cluster, which `hasty-changes` avoids. The seeds that partition the members fail, on
 * detcd's own etcd and on upstream's: see docs/reference/upstream-findings.md.
 */
export const leaderRemovesItself: EtcdScenario = {
  name: 'leader-removes-itself',
  description:
    'The leader of two members removes itself and exits. In half of the seeds, a partition keeps the other member from learning that the removal was committed.',
  machines: { etcd: etcd({ members: 2, membersMin: 2, triggeredFaults: false }) },
  clients: 1,
  durationMs: 25_000,
  links: { delayMinNs: 40 * nsPerMs, delayMeanNs: 20 * nsPerMs },
  workload: registers({ ...mixedRegisters, pauseMeanMs: 300, anyCallsPer100: 0 }),
  *nemesis(nemesis) {
    // etcd accepts a membership change only after all voters have been connected for 5 s.
    yield* nemesis.sleep(8000);
    const leader = yield* nemesis.untilLeader();
    if (leader === 0) return;
    const others = nemesis.others(leader);
    nemesis.sendAdmin('removeMember', leader, leader);
    if (!(yield* nemesis.until(() => !nemesis.members.includes(leader), 2000))) return;
    nemesis.reached(removed);
    if (nemesis.random.chance(1, 2)) return;
    nemesis.partition([leader], others);
    // Long enough for the leader to exit. Upstream's first waits for its requests to end.
    yield* nemesis.sleep(10_000);
    nemesis.heal();
  },
  sometimes: { [removed]: 'reported' },
};
