import { nsPerMs } from '../../core/limits.ts';
import { etcd, type EtcdNemesis, type EtcdScenario } from '../../sim/services/etcd/service.ts';
import type { Script } from '../../sim/world/script.ts';
import { subjects } from '../listing/subjects.ts';
import { mixedRegisters, registers } from '../workloads/registers.ts';

const grown = 'a member was added while the leader was disrupted';
const shrunk = 'a member was removed while the leader was disrupted';

/**
 * Waits between two membership changes, in one of five random ways: not at all, briefly, until the first
 * change takes effect, or until a new leader takes over after a leadership transfer or a pause.
 */
function* waitBetweenChanges(nemesis: EtcdNemesis, leader: number, successor: number): Script {
  const draw = nemesis.random.below(5);
  const before = nemesis.members.length;
  if (draw === 0) yield* nemesis.sleepBetween(1, 300);
  else if (draw === 1) yield* nemesis.until(() => nemesis.members.length !== before, 1000);
  else if (draw === 2) {
    nemesis.sendAdmin('moveLeader', successor, leader);
    yield* nemesis.until(() => nemesis.leader() === successor, 1000);
  } else if (draw === 3) {
    yield* nemesis.sleepBetween(1, 60);
    nemesis.pause(leader);
    yield* nemesis.untilLeader(4000, leader);
  }
}

/**
 * Requests two overlapping membership changes from the leader or its successor. Returns the machines that it
 * tried to add, or an empty list if the changes were removals.
 */
function* twoChanges(nemesis: EtcdNemesis, leader: number, successor: number): Script<readonly number[]> {
  const { random, spares } = nemesis;
  const grows = spares.length > 1 && (nemesis.members.length < 4 || random.chance(1, 3));
  const chosen = grows ? nemesis.some(2, spares) : nemesis.some(2, nemesis.others(leader));
  // Sometimes request the same change twice. The duplicate is rejected only at apply time, because both pass
  // the initial check.
  if (random.chance(1, 4)) chosen.fill(chosen[0] ?? leader);
  // Sometimes add both machines as learners. etcd allows only one learner, so the second request is also
  // rejected when it is applied.
  const addition = random.chance(1, 4) ? 'addLearner' : 'addMember';
  for (const [position, member] of chosen.entries()) {
    const via = position === 0 || nemesis.leader() === 0 ? leader : nemesis.leader();
    // Do not let the leader of a two-voter cluster remove itself. It may exit before the other voter learns
    // that the removal was committed. That voter would then wait forever for the removed member's vote, as it
    // does in upstream etcd (see the scenario `leader-removes-itself`).
    const voters = nemesis.members.filter((each) => !nemesis.isLearner(each));
    if (member === via && voters.length <= 2) break;
    nemesis.sendAdmin(grows ? addition : 'removeMember', member, via);
    if (position === 0) yield* waitBetweenChanges(nemesis, leader, successor);
  }
  return grows ? [...new Set(chosen)] : [];
}

/**
 * Disrupts the leader, so that the other members may miss the outcome of the leader's membership changes.
 * `joined` are the machines that were to be added.
 */
function* disruptLeader(nemesis: EtcdNemesis, leader: number, joined: readonly number[]): Script {
  const others = nemesis.others(leader, ...joined);
  if (others.length === 0) return;
  // Resume a member that was paused between the two changes.
  for (const member of others) nemesis.resume(member);
  const draw = nemesis.random.below(4);
  if (draw === 0) nemesis.partitionOneWay([leader], others);
  else if (draw === 1) nemesis.partition([leader, ...joined], others);
  else if (draw === 2) nemesis.pause(leader);
  else nemesis.sendAdmin('moveLeader', nemesis.random.pick(others), leader);
  // Start only the new machines whose addition succeeded.
  for (const member of joined) if (nemesis.members.includes(member)) nemesis.restart(member);
  yield* nemesis.sleepBetween(500, 4500);
}

export const hastyChanges: EtcdScenario = {
  name: 'hasty-changes',
  subject: subjects.membership,
  description:
    'Two operators change the membership of a high-latency cluster at once, just as the leader is partitioned, paused or transferring leadership. The strict reconfiguration check is off.',
  machines: {
    etcd: etcd({
      members: 3,
      spares: 6,
      snapshotCount: 100,
      catchUpEntries: 20,
      strictReconfiguration: false,
    }),
  },
  clients: 4,
  durationMs: 45_000,
  links: { delayMinNs: 40 * nsPerMs, delayMeanNs: 20 * nsPerMs },
  workload: registers({ ...mixedRegisters, pauseMeanMs: 150 }),
  *nemesis(nemesis) {
    for (;;) {
      yield* nemesis.untilLeader();
      yield* nemesis.sleepBetween(1000, 3000);
      const leader = nemesis.leader();
      const before = nemesis.members.length;
      if (leader === 0 || before < 3) continue;
      // Sometimes keep one follower from receiving entries during the change.
      const [successor = leader, ...rest] = nemesis.random.shuffle(nemesis.others(leader));
      if (nemesis.random.chance(1, 2))
        nemesis.partitionOneWay([leader, successor], rest.slice(0, 1), ['MsgApp']);
      const joined = yield* twoChanges(nemesis, leader, successor);
      yield* nemesis.sleepBetween(1, 300);
      yield* disruptLeader(nemesis, nemesis.leader() === 0 ? leader : nemesis.leader(), joined);
      if (nemesis.members.length > before) nemesis.reached(grown);
      if (nemesis.members.length < before) nemesis.reached(shrunk);
      nemesis.heal();
      for (const member of nemesis.members) {
        nemesis.resume(member);
        nemesis.restart(member);
      }
    }
  },
  sometimes: { [grown]: 'reported', [shrunk]: 'reported' },
};
