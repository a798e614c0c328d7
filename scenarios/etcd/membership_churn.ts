import { etcd, type EtcdNemesis, type EtcdScenario } from '../../sim/services/etcd/service.ts';
import type { Script } from '../../sim/world/script.ts';
import { subjects } from '../listing/subjects.ts';
import { mixedRegisters, registers } from '../workloads/registers.ts';

const promoted = 'a learner caught up and became a voter';
const leaderRemoved = 'the leader was removed from its own cluster';
const refused = 'a change that could lose the quorum was rejected';
const replaced = 'an initial member was replaced and the cluster still accepted writes';

const strictRefusals: readonly string[] = [
  'etcdserver: unhealthy cluster',
  'etcdserver: re-configuration failed due to not enough started members',
];

function recordResult(nemesis: EtcdNemesis, result: string): boolean {
  if (strictRefusals.includes(result)) nemesis.reached(refused);
  return result === 'ok';
}

/**
 * Partitions the leader together with a learner. The learner's responses must not count towards commits,
 * reads or CheckQuorum.
 */
function* isolateWithLeader(nemesis: EtcdNemesis, learner: number): Script {
  yield* nemesis.untilCaughtUp(learner, 2000);
  const leader = nemesis.leader();
  if (leader === 0 || !nemesis.members.includes(learner)) return;
  nemesis.partition([leader, learner], nemesis.others(leader, learner));
  yield* nemesis.sleepBetween(500, 4000);
  nemesis.heal();
}

/**
 * Sometimes crashes a member, which may make the next membership change unsafe. It may then wait 3 s, so that
 * the change is tested both before and after the other members notice the crash.
 */
function* maybeOneDown(nemesis: EtcdNemesis, among: readonly number[]): Script {
  if (!nemesis.random.chance(1, 3)) return;
  nemesis.crash(nemesis.random.pick(among));
  if (nemesis.random.chance(2, 3)) yield* nemesis.sleep(3000);
}

function* grow(nemesis: EtcdNemesis, spare: number): Script {
  yield* maybeOneDown(nemesis, nemesis.members);
  const asLearner = nemesis.random.chance(1, 2);
  const result = yield* nemesis.addMember(spare, asLearner ? 'addLearner' : 'addMember');
  if (!recordResult(nemesis, result) || !asLearner) return;
  if (nemesis.random.chance(1, 2)) yield* isolateWithLeader(nemesis, spare);
  for (let tries = 0; tries < 20 && nemesis.isLearner(spare); tries++) {
    yield* nemesis.sleepBetween(100, 600);
    if (recordResult(nemesis, yield* nemesis.admin('promoteMember', spare))) nemesis.reached(promoted);
  }
}

function* shrink(nemesis: EtcdNemesis): Script {
  const leader = nemesis.leader();
  const victim = nemesis.random.chance(1, 3) && leader !== 0 ? leader : nemesis.random.pick(nemesis.members);
  yield* maybeOneDown(nemesis, nemesis.others(victim));
  if (!recordResult(nemesis, yield* nemesis.admin('removeMember', victim))) return;
  if (victim === leader) nemesis.reached(leaderRemoved);
  const next = yield* nemesis.untilLeader(10_000, victim);
  const before = nemesis.commitIndex(next);
  yield* nemesis.sleep(500);
  if (next !== 0 && victim <= 3 && nemesis.commitIndex(next) > before) nemesis.reached(replaced);
}

export const membershipChurn: EtcdScenario = {
  name: 'membership-churn',
  subject: subjects.membership,
  description:
    'Under load, members join as learners or voters, learners are promoted, followers and leaders are removed, and some members crash.',
  machines: { etcd: etcd({ members: 3, spares: 4, snapshotCount: 100, catchUpEntries: 20 }) },
  clients: 4,
  durationMs: 45_000,
  workload: registers(mixedRegisters),
  *nemesis(nemesis) {
    yield* nemesis.untilLeader();
    for (;;) {
      // etcd accepts a membership change only after all voters have been connected for 5 s. Some requests
      // deliberately come too early.
      yield* nemesis.sleepBetween(2500, 7500);
      for (const member of nemesis.members) nemesis.restart(member);
      const [spare] = nemesis.spares;
      const grows = nemesis.members.length < 3 || (nemesis.members.length < 5 && nemesis.random.chance(1, 2));
      if (spare !== undefined && grows) yield* grow(nemesis, spare);
      else if (nemesis.members.length > 2) yield* shrink(nemesis);
      if (nemesis.random.chance(1, 4)) {
        const member = nemesis.random.pick(nemesis.members);
        yield* nemesis.bounce(member, nemesis.random.between(50, 800));
      }
    }
  },
  sometimes: {
    [promoted]: 'reported',
    [leaderRemoved]: 'reported',
    [refused]: 'reported',
    [replaced]: 'reported',
  },
};
