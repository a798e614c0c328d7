import { etcd, type EtcdScenario } from '../../sim/services/etcd/service.ts';
import { subjects } from '../listing/subjects.ts';
import { mixedRegisters, registers } from '../workloads/registers.ts';

const progressed = 'a member restarted, and the cluster kept committing';

/** The default scenario of `detcd etcd import`. It works with any cluster size, including one member. */
export const calmDays: EtcdScenario = {
  name: 'calm-days',
  subject: subjects.crashes,
  description: 'A healthy cluster in which one member at a time is occasionally restarted.',
  machines: { etcd: etcd({ members: 3 }) },
  clients: 4,
  durationMs: 20_000,
  workload: registers(mixedRegisters),
  *nemesis(nemesis) {
    yield* nemesis.untilLeader();
    for (;;) {
      yield* nemesis.sleepBetween(1500, 4000);
      const [member = 1] = nemesis.some(1);
      const before = nemesis.commitIndex(member);
      yield* nemesis.bounce(
        member,
        nemesis.random.between(50, 400),
        nemesis.random.chance(1, 2) ? 'keep' : 'drop',
      );
      yield* nemesis.untilLeader();
      if (yield* nemesis.until(() => nemesis.commitIndex(member) > before, 5000)) nemesis.reached(progressed);
    }
  },
  sometimes: { [progressed]: 'reported' },
};
