import { etcd, type EtcdScenario } from '../../sim/services/etcd/service.ts';
import { subjects } from '../listing/subjects.ts';
import { mixedRegisters, registers } from '../workloads/registers.ts';

const noQuorum = 'a majority of the members was disconnected, then reconnected one by one';
const reelected = 'the remaining members elected a new leader';

export const swizzle: EtcdScenario = {
  name: 'swizzle',
  subject: subjects.network,
  description:
    'Members are disconnected one by one and reconnected in a different order (FoundationDB’s swizzle-clogging).',
  machines: { etcd: etcd({ members: 5 }) },
  clients: 5,
  durationMs: 25_000,
  workload: registers(mixedRegisters),
  *nemesis(nemesis) {
    yield* nemesis.untilLeader();
    for (;;) {
      yield* nemesis.sleepBetween(300, 1500);
      const few = nemesis.random.chance(1, 2);
      const leaving = nemesis.some(few ? 2 : nemesis.random.between(2, Math.max(2, nemesis.members.length)));
      const leader = nemesis.leader();
      yield* nemesis.swizzle(leaving, 1500);
      nemesis.heal();
      const next = yield* nemesis.untilLeader(3000, leader);
      if (leaving.length >= nemesis.majority) nemesis.reached(noQuorum);
      else if (next !== 0 && leaving.includes(leader)) nemesis.reached(reelected);
    }
  },
  sometimes: { [noQuorum]: 'reported', [reelected]: 'reported' },
};
