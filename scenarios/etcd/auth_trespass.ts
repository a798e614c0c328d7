import { bytes } from '../../core/client/keys.ts';
import type { Attempt } from '../../sim/services/etcd/checkers/recipes/permissions.ts';
import type { WorkloadClient } from '../../sim/services/etcd/scenario.ts';
import { etcd, type EtcdScenario } from '../../sim/services/etcd/service.ts';
import type { Script } from '../../sim/world/script.ts';
import { authChurn, authWindDownMs, judgeAuth, userPassword } from '../workloads/auth.ts';
import { judgeLeases, leaseHolders, leaseWindDownMs } from '../workloads/lease_holders.ts';

/** The last client; before it come root and the users. */
const leaseHolder = 6;

/** Root holds leases, too: the members revoke them in root's name. */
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
  description:
    'Users try every way to keys that are not theirs, by open ranges, watches, previous pairs and nested txns, while permissions come and go, members come back by snapshots, and leases end.',
  machines: { etcd: etcd({ members: 3, membersMin: 2, snapshotCount: 40, catchUpEntries: 3 }) },
  clients: leaseHolder,
  durationMs: 20_000,
  workload: (client) => (client.number === leaseHolder ? holdLeases(client) : churn(client)),
  *nemesis(story) {
    yield* story.untilLeader();
    for (;;) {
      yield* story.sleepBetween(500, 2500);
      const leader = yield* story.untilLeader();
      if (leader === 0) continue;
      const away = story.random.pick(story.others(leader));
      story.isolate(away);
      yield* story.until(() => story.commitIndex(leader) > story.commitIndex(away) + 50, 4000);
      story.heal();
      yield* story.untilCaughtUp(away, 2000);
      const what = story.random.below(4);
      const now = story.leader();
      if (what < 2 && now !== 0) yield* story.admin('moveLeader', away, now);
      else if (what === 2) yield* story.bounce(story.random.pick(story.members), 300);
    }
  },
  windDownMs: authWindDownMs + leaseWindDownMs,
  check: (observed) => [...judgeAuth(observed), ...judgeLeases(observed)],
  sometimes: [
    {
      goal: 'somebody did what he was allowed to',
      when: ({ notes }) =>
        notes.some(({ topic, data }) => topic === 'attempt' && (data as Attempt).succeeded),
    },
    { goal: 'a lease ended', when: ({ notes }) => notes.some(({ topic }) => topic === 'gone') },
    {
      goal: 'a member came back by a snapshot',
      when: ({ services }) => services.etcd.facts.snapshotsInstalled > 0,
    },
    { goal: 'the leader changed', when: ({ services }) => services.etcd.facts.leaderTerms > 1 },
  ],
};
