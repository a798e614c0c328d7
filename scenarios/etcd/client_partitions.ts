import { etcd, type EtcdScenario } from '../../sim/services/etcd/service.ts';
import { subjects } from '../listing/subjects.ts';
import { mixedRegisters, registers } from '../workloads/registers.ts';
import { atEnd } from '../workloads/goals.ts';

const withoutLeader = 'clients that could not reach the leader wrote through its followers';
const byOne = 'clients that could reach only one member wrote';
const alone = 'clients could reach no member, and the leader was unaffected';

export const clientPartitions: EtcdScenario = {
  name: 'client-partitions',
  subject: subjects.network,
  description:
    'The members stay connected to each other, but clients are partitioned from the leader, from all members but one, or from all.',
  machines: { etcd: etcd({ members: 3 }) },
  clients: 5,
  durationMs: 20_000,
  workload: registers(mixedRegisters),
  *nemesis(nemesis) {
    yield* nemesis.untilLeader();
    for (;;) {
      const leader = yield* nemesis.untilLeader();
      if (leader === 0) continue;
      const [reached = 1] = nemesis.some(1);
      const [lost, goal] = nemesis.random.pick([
        [[leader], withoutLeader],
        [nemesis.others(reached), byOne],
        [nemesis.members, alone],
      ] as const);
      const before = nemesis.commitIndex(leader);
      nemesis.partitionClients(lost);
      yield* nemesis.sleepBetween(1500, 4000);
      const isWritten = nemesis.commitIndex(leader) > before + 5;
      const isLeading = nemesis.leader() === leader;
      if (goal === alone ? isLeading : isWritten && isLeading) nemesis.reached(goal);
      nemesis.heal();
      yield* nemesis.sleepBetween(200, 1000);
    }
  },
  sometimes: {
    [withoutLeader]: 'reported',
    [byOne]: 'reported',
    [alone]: 'reported',
    'a write had an unknown outcome': atEnd(({ services }) => services.etcd.facts.unknownOperations > 0),
  },
};
