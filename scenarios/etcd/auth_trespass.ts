import { bytes } from '../../core/client/keys.ts';
import type { Attempt } from '../../sim/services/etcd/checkers/recipes/permissions.ts';
import type { WorkloadClient } from '../../sim/services/etcd/workload/scenario.ts';
import { etcd, type EtcdScenario } from '../../sim/services/etcd/service.ts';
import type { Script } from '../../sim/world/script.ts';
import { subjects } from '../listing/subjects.ts';
import { authChurn, authWindDownMs, checkAuthAttempts, userPassword } from '../workloads/auth.ts';
import { checkLeaseHolders, leaseHolders, leaseWindDownMs } from '../workloads/lease_holders.ts';
import { atEnd } from '../workloads/goals.ts';
import { clientLogs, hasLogged } from '../workloads/client_logs.ts';

/**
 * The number of the client that holds leases. It is the last client: the earlier ones act as root and as
 * ordinary users.
 */
const leaseHolder = 6;

/**
 * Holds leases as root, to exercise revocation with auth enabled: the leader revokes expired leases as root.
 */
function* holdLeases(client: WorkloadClient): Script {
  while ((yield* client.etcd.authenticate(bytes('root'), userPassword)).status !== 'ok') {
    if (client.over) return;
    yield* client.sleep(200);
  }
  yield* leaseHolders()(client);
}

const churn = authChurn({ trespass: true, quietMs: leaseWindDownMs });

export const authTrespass: EtcdScenario = {
  name: 'auth-trespass',
  subject: subjects.auth,
  description:
    'Users try to reach forbidden keys through open ranges, watches, previous values and nested txns, while permissions change, members install snapshots and leases expire.',
  machines: {
    etcd: etcd({ members: 3, needs: [], membersMin: 2, snapshotCount: 40, catchUpEntries: 3 }),
  },
  clients: leaseHolder,
  durationMs: 20_000,
  workload: (client) => (client.number === leaseHolder ? holdLeases(client) : churn(client)),
  *nemesis(nemesis) {
    yield* nemesis.untilLeader();
    for (;;) {
      yield* nemesis.sleepBetween(500, 2500);
      const leader = yield* nemesis.untilLeader();
      if (leader === 0) continue;
      const away = nemesis.random.pick(nemesis.others(leader));
      nemesis.isolate(away);
      yield* nemesis.until(() => nemesis.commitIndex(leader) > nemesis.commitIndex(away) + 50, 4000);
      nemesis.heal();
      yield* nemesis.untilCaughtUp(away, 2000);
      const what = nemesis.random.below(4);
      const now = nemesis.leader();
      if (what < 2 && now !== 0) yield* nemesis.admin('moveLeader', away, now);
      else if (what === 2) yield* nemesis.bounce(nemesis.random.pick(nemesis.members), 300);
    }
  },
  windDownMs: authWindDownMs + leaseWindDownMs,
  check: (observed) => [...checkAuthAttempts(observed), ...checkLeaseHolders(observed)],
  sometimes: {
    'a permitted request succeeded': atEnd((observed) =>
      clientLogs<Attempt>(observed, 'attempt').some(({ data }) => data.succeeded),
    ),
    'a lease ended': atEnd(hasLogged('gone')),
    'a member caught up from a snapshot': atEnd(({ services }) => services.etcd.facts.snapshotsInstalled > 0),
    'the leader changed': atEnd(({ services }) => services.etcd.facts.leaderTerms > 1),
  },
};
