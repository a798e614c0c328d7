import { etcd, type EtcdScenario } from '../../sim/services/etcd/service.ts';
import { mixedRegisters, registers } from '../workloads/registers.ts';

export const lossyNetwork: EtcdScenario = {
  name: 'lossy-network',
  description: 'Every link loses, doubles and reorders messages, worse and worse, with calm in between.',
  machines: { etcd: etcd({ members: 5 }) },
  clients: 5,
  durationMs: 30_000,
  workload: registers(mixedRegisters),
  *nemesis(story) {
    yield* story.untilLeader();
    for (let storm = 1; ; storm++) {
      story.links({
        lossPer10k: Math.min(8000, 2000 + 1500 * storm),
        duplicatePer10k: story.random.between(0, 2000),
        reorderPer10k: 10_000,
        delayMeanMs: story.random.between(1, 25),
      });
      yield* story.sleepBetween(2000, 5000);
      story.links({});
      yield* story.sleepBetween(500, 1500);
    }
  },
  sometimes: [
    {
      goal: 'more than a hundred messages were lost',
      when: ({ services }) => services.etcd.facts.lostMessages > 100,
    },
    { goal: 'the leader changed', when: ({ services }) => services.etcd.facts.leaderTerms > 1 },
  ],
};
