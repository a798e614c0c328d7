import { etcd, type EtcdScenario } from '../../sim/services/etcd/service.ts';
import { subjects } from '../listing/subjects.ts';
import { mixedRegisters, registers } from '../workloads/registers.ts';
import { atEnd } from '../workloads/goals.ts';

export const lossyNetwork: EtcdScenario = {
  name: 'lossy-network',
  subject: subjects.network,
  description: 'Every link drops, duplicates and reorders messages, in increasingly severe bursts.',
  machines: { etcd: etcd({ members: 5 }) },
  clients: 5,
  durationMs: 30_000,
  workload: registers(mixedRegisters),
  *nemesis(nemesis) {
    yield* nemesis.untilLeader();
    for (let storm = 1; ; storm++) {
      nemesis.links({
        lossPer10k: Math.min(8000, 2000 + 1500 * storm),
        duplicatePer10k: nemesis.random.between(0, 2000),
        reorderPer10k: 10_000,
        delayMeanMs: nemesis.random.between(1, 25),
      });
      yield* nemesis.sleepBetween(2000, 5000);
      nemesis.links({});
      yield* nemesis.sleepBetween(500, 1500);
    }
  },
  sometimes: {
    'more than a hundred messages were lost': atEnd(({ services }) => services.etcd.facts.lostMessages > 100),
    'the leader changed': atEnd(({ services }) => services.etcd.facts.leaderTerms > 1),
  },
};
