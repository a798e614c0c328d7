import type { Attempt } from '../../sim/services/etcd/checkers/recipes/permissions.ts';
import { etcd, type EtcdScenario } from '../../sim/services/etcd/service.ts';
import type { Observed } from '../../sim/run/scenario.ts';
import { authChurn as workload, authWindDownMs, judgeAuth } from '../workloads/auth.ts';

function tried({ notes }: Observed, succeeded: boolean): boolean {
  return notes.some(({ topic, data }) => topic === 'attempt' && (data as Attempt).succeeded === succeeded);
}

export const authChurn: EtcdScenario = {
  name: 'auth-churn',
  description:
    'Permissions are given and taken while users read and write, and while members crash and are cut off: nobody sees what is not his.',
  machines: { etcd: etcd({ members: 3, snapshotCount: 100, catchUpEntries: 10 }) },
  clients: 5,
  durationMs: 25_000,
  workload: workload(),
  *nemesis(story) {
    yield* story.untilLeader();
    for (;;) {
      yield* story.sleepBetween(300, 2500);
      const member = story.random.pick(story.members);
      if (story.random.chance(1, 2)) yield* story.bounce(member, story.random.between(50, 2000));
      else {
        story.isolate(member);
        yield* story.sleepBetween(300, 3000);
        story.heal();
      }
    }
  },
  windDownMs: authWindDownMs,
  check: judgeAuth,
  sometimes: [
    { goal: 'somebody did what he was allowed to', when: (observed) => tried(observed, true) },
    { goal: 'somebody was refused what he was not', when: (observed) => tried(observed, false) },
    { goal: 'the leader changed', when: ({ services }) => services.etcd.facts.leaderTerms > 1 },
  ],
};
