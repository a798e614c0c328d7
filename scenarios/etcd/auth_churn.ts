import type { Attempt } from '../../sim/services/etcd/checkers/recipes/permissions.ts';
import { etcd, type EtcdScenario } from '../../sim/services/etcd/service.ts';
import type { WorkloadRecord } from '../../sim/run/scenario/scenario.ts';
import { subjects } from '../listing/subjects.ts';
import { authChurn as workload, authWindDownMs, checkAuthAttempts } from '../workloads/auth.ts';
import { atEnd } from '../workloads/goals.ts';
import { clientLogs } from '../workloads/client_logs.ts';

function tried(observed: WorkloadRecord, succeeded: boolean): boolean {
  return clientLogs<Attempt>(observed, 'attempt').some(({ data }) => data.succeeded === succeeded);
}

export const authChurn: EtcdScenario = {
  name: 'auth-churn',
  subject: subjects.auth,
  description:
    'Permissions are granted and revoked while users read and write, and members crash and are partitioned. No user may access a key without permission.',
  machines: { etcd: etcd({ members: 3, snapshotCount: 100, catchUpEntries: 10 }) },
  clients: 5,
  durationMs: 25_000,
  workload: workload(),
  *nemesis(nemesis) {
    yield* nemesis.untilLeader();
    for (;;) {
      yield* nemesis.sleepBetween(300, 2500);
      const member = nemesis.random.pick(nemesis.members);
      if (nemesis.random.chance(1, 2)) yield* nemesis.bounce(member, nemesis.random.between(50, 2000));
      else {
        nemesis.isolate(member);
        yield* nemesis.sleepBetween(300, 3000);
        nemesis.heal();
      }
    }
  },
  windDownMs: authWindDownMs,
  check: checkAuthAttempts,
  sometimes: {
    'a permitted request succeeded': atEnd((observed) => tried(observed, true)),
    'a forbidden request was denied': atEnd((observed) => tried(observed, false)),
    'the leader changed': atEnd(({ services }) => services.etcd.facts.leaderTerms > 1),
  },
};
