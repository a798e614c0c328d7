import { etcd, type EtcdScenario } from '../../sim/services/etcd/service.ts';
import { subjects } from '../listing/subjects.ts';
import { mixedRegisters, registers } from '../workloads/registers.ts';
import { atEnd } from '../workloads/goals.ts';

const overwritten = 'entries that only the minority had were overwritten after the partition healed';

export const minorityPartition: EtcdScenario = {
  name: 'minority-partition',
  subject: subjects.network,
  description:
    'The cluster is partitioned into a majority and a minority that contains the leader. Clients write to both, and PreVote keeps the minority from raising its term until the partition heals.',
  machines: { etcd: etcd({ members: 5 }) },
  clients: 5,
  durationMs: 30_000,
  workload: registers(mixedRegisters),
  *nemesis(nemesis) {
    yield* nemesis.untilLeader();
    for (;;) {
      yield* nemesis.sleepBetween(1000, 3000);
      const leader = yield* nemesis.untilLeader();
      if (leader === 0) continue;
      const companions = nemesis.some(
        Math.max(0, nemesis.members.length - nemesis.majority - 1),
        nemesis.others(leader),
      );
      const minority = [leader, ...companions];
      nemesis.note(`splitting off ${minority.map((member) => `n${member}`).join(' and ')}`);
      nemesis.partition(minority, nemesis.others(...minority));
      yield* nemesis.sleepBetween(2500, 5000);
      nemesis.heal();
      yield* nemesis.sleepBetween(1000, 2000);
    }
  },
  sometimes: {
    [overwritten]: atEnd(({ services }) => services.etcd.facts.truncatedEntries > 0),
    'a write had an unknown outcome': atEnd(({ services }) => services.etcd.facts.unknownOperations > 0),
  },
};
