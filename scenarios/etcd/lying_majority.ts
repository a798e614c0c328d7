import { etcd, type EtcdScenario } from '../../sim/services/etcd/service.ts';
import { subjects } from '../listing/subjects.ts';
import { mixedRegisters, registers } from '../workloads/registers.ts';

const lost = 'after the power failure the cluster had committed less than before';
const kept = 'the cluster happened to recover everything that it had committed';

export const lyingMajority: EtcdScenario = {
  name: 'lying-majority',
  subject: subjects.disks,
  description:
    'A majority of disks ignore fsync, then the power fails, which is more than Raft tolerates. All guarantees must hold until then, and lost writes are reported as expected losses.',
  machines: { etcd: etcd({ members: 5 }) },
  clients: 4,
  durationMs: 20_000,
  workload: registers({ ...mixedRegisters, pauseMeanMs: 30 }),
  *nemesis(nemesis) {
    yield* nemesis.untilLeader();
    yield* nemesis.sleepBetween(500, 4000);
    nemesis.unrestricted();
    const liars = nemesis.some(nemesis.majority);
    for (;;) {
      for (const liar of liars) nemesis.diskFaults(liar, { lyingSync: true });
      yield* nemesis.sleepBetween(500, 4000);
      const before = nemesis.commitIndex(nemesis.leader());
      const mode = nemesis.random.pick(['drop', 'drop', 'keep'] as const);
      for (const member of nemesis.members) nemesis.crash(member, mode);
      yield* nemesis.sleepBetween(50, 500);
      for (const liar of liars) nemesis.diskFaults(liar, {});
      for (const member of nemesis.random.shuffle(nemesis.members)) {
        nemesis.restart(member);
        yield* nemesis.sleepBetween(0, 200);
      }
      const leader = yield* nemesis.untilLeader(8000);
      if (leader !== 0) nemesis.reached(nemesis.commitIndex(leader) < before ? lost : kept);
      // Restart any member that stopped itself because its log was shorter than the leader expected.
      for (const member of nemesis.members) nemesis.restart(member);
    }
  },
  sometimes: { [lost]: 'reported', [kept]: 'reported' },
};
