import { defaultNemesis } from '../../sim/faults/default_nemesis.ts';
import { etcd, type EtcdNemesis, type EtcdScenario } from '../../sim/services/etcd/service.ts';
import type { Script } from '../../sim/world/script.ts';
import { subjects } from '../listing/subjects.ts';
import { anyCallsAsAdmin } from '../workloads/any_calls.ts';
import { hasLogged } from '../workloads/client_logs.ts';
import { atEnd } from '../workloads/goals.ts';

/** Adds the spare as a learner, which the clients may promote, or removes it again. */
function* changeMembers(nemesis: EtcdNemesis, spare: number): Script {
  if (nemesis.spares.includes(spare)) yield* nemesis.addMember(spare, 'addLearner');
  else yield* nemesis.admin(nemesis.random.pick(['promoteMember', 'removeMember']), spare);
}

/** Makes a member load its state from its disk or from a snapshot. It may then become the leader. */
function* reload(nemesis: EtcdNemesis): Script {
  const { random } = nemesis;
  const member = random.pick(nemesis.members);
  const downMs = random.pick([50, 1000]);
  if (random.chance(1, 2)) yield* nemesis.bounce(member, downMs);
  else yield* nemesis.restartGracefully(member, downMs);
  yield* nemesis.untilCaughtUp(member, 1000);
  const leader = nemesis.leader();
  if (leader !== 0 && random.chance(1, 2)) nemesis.sendAdmin('moveLeader', member, leader);
}

export const wholeApi: EtcdScenario = {
  name: 'whole-api',
  subject: subjects.mixed,
  description:
    'Clients send a random subset of all requests, with any options and under changing users, while members join, restart and install snapshots.',
  machines: {
    etcd: etcd({
      members: 3,
      spares: 1,
      snapshotCount: 20,
      catchUpEntries: 5,
      // With the strict check, no member could be added within 5 s of a start.
      strictReconfiguration: false,
      // They leave little time in which requests succeed.
      triggeredFaults: false,
      // It is about no single request or fault.
      needs: [],
    }),
  },
  clients: 4,
  durationMs: 10_000,
  windDownMs: 60_000,
  workload: anyCallsAsAdmin,
  *nemesis(nemesis) {
    const {
      random,
      spares: [spare],
    } = nemesis;
    yield* nemesis.untilLeader();
    for (let rounds = random.below(6); rounds > 0; rounds--) {
      yield* nemesis.sleepBetween(300, 2000);
      yield* spare !== undefined && random.chance(1, 3) ? changeMembers(nemesis, spare) : reload(nemesis);
    }
    yield* defaultNemesis()(nemesis);
  },
  sometimes: {
    'auth was enabled': atEnd(hasLogged('auth_enable')),
    'a member was updated': atEnd(hasLogged('member_update')),
    'a member caught up from a snapshot': atEnd(({ services }) => services.etcd.facts.snapshotsInstalled > 0),
  },
};
