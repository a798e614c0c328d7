import { etcd, type EtcdScenario } from '../../sim/services/etcd/service.ts';
import { subjects } from '../listing/subjects.ts';
import { mixedRegisters, registers } from '../workloads/registers.ts';

const wokeUpDeposed = 'a paused leader resumed after another was elected';

export const pausedLeader: EtcdScenario = {
  name: 'paused-leader',
  subject: subjects.crashes,
  description: 'The leader’s process is paused, and resumes after the others have elected a new leader.',
  machines: { etcd: etcd({ members: 5 }) },
  clients: 5,
  durationMs: 30_000,
  workload: registers({ ...mixedRegisters, get: 60 }),
  *nemesis(nemesis) {
    yield* nemesis.untilLeader();
    for (;;) {
      yield* nemesis.sleepBetween(1000, 3000);
      const leader = yield* nemesis.untilLeader();
      if (leader === 0) continue;
      nemesis.pause(leader);
      const successor = yield* nemesis.untilLeader(6000, leader);
      yield* nemesis.sleepBetween(0, 2000);
      if (successor !== 0 && nemesis.believesItLeads(leader)) nemesis.reached(wokeUpDeposed);
      nemesis.resume(leader);
    }
  },
  sometimes: { [wokeUpDeposed]: 'reported' },
};
