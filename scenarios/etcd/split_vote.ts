import { etcd, type EtcdScenario } from '../../sim/services/etcd/service.ts';
import { subjects } from '../listing/subjects.ts';
import { mixedRegisters, registers } from '../workloads/registers.ts';
import { atEnd } from '../workloads/goals.ts';

export const splitVote: EtcdScenario = {
  name: 'split-vote',
  subject: subjects.network,
  description:
    'The leader crashes repeatedly on a slow network, so elections have several candidates, which split the vote.',
  machines: { etcd: etcd({ members: 5 }) },
  clients: 3,
  durationMs: 40_000,
  workload: registers({ ...mixedRegisters, pauseMeanMs: 200 }),
  *nemesis(nemesis) {
    yield* nemesis.untilLeader();
    nemesis.links({ delayMinMs: 60, delayMeanMs: 120, reorderPer10k: 2000 });
    for (;;) {
      const leader = yield* nemesis.untilLeader(15_000);
      yield* nemesis.sleepBetween(500, 1500);
      if (leader === 0) continue;
      nemesis.crash(leader, 'keep');
      yield* nemesis.untilLeader(10_000, leader);
      yield* nemesis.sleepBetween(200, 1500);
      nemesis.restart(leader);
    }
  },
  sometimes: {
    'two members campaigned in the same term': atEnd(
      ({ services }) => services.etcd.facts.contestedTerms > 0,
    ),
    'a term passed without a leader': atEnd(({ services }) => services.etcd.facts.leaderlessTerms > 0),
  },
};
