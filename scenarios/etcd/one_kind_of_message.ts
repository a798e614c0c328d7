import { etcd, type EtcdNemesis, type EtcdScenario } from '../../sim/services/etcd/service.ts';
import type { Script } from '../../sim/world/script.ts';
import { subjects } from '../listing/subjects.ts';
import { mixedRegisters, registers } from '../workloads/registers.ts';

const repeated = 'duplicate messages reached a deposed leader';
const resumed = 'a paused leader resumed after the others had continued without it';

const kinds = [
  'MsgApp',
  'MsgAppResp',
  'MsgHeartbeat',
  'MsgHeartbeatResp',
  'MsgPreVote',
  'MsgPreVoteResp',
  'MsgReadIndex',
  'MsgReadIndexResp',
  'MsgSnap',
  'MsgVote',
  'MsgVoteResp',
] as const;

/** Drops or holds a few message types between some members. All other messages are delivered. */
function distort(nemesis: EtcdNemesis): void {
  const { random } = nemesis;
  const from = nemesis.some(random.between(1, 2));
  const to = nemesis.some(random.between(1, nemesis.members.length));
  const only = random.shuffle(kinds).slice(0, random.between(1, 3));
  if (random.chance(1, 2)) nemesis.partitionOneWay(from, to, only);
  else nemesis.hold(from, to, only);
}

/** Holds all messages to the leader, so that it never learns that its leadership transfer succeeded. */
function* holdMessagesToLeader(nemesis: EtcdNemesis, leader: number): Script {
  const others = nemesis.others(leader);
  nemesis.hold(others, [leader]);
  nemesis.sendAdmin('moveLeader', nemesis.random.pick(others), leader);
  yield* nemesis.untilLeader(3000, leader);
  yield* nemesis.sleepBetween(50, 900);
  if (nemesis.believesItLeads(leader)) nemesis.reached(repeated);
  nemesis.repeat(others, [leader], 'MsgReadIndex', nemesis.random.between(1, 3));
  yield* nemesis.sleepBetween(1, 20);
  const how = nemesis.random.pick(['inOrder', 'reversed'] as const);
  nemesis.letThrough(others, [leader], { how, only: ['MsgHeartbeatResp', 'MsgAppResp'] });
  yield* nemesis.sleepBetween(1, 100);
}

function* pauseLeader(nemesis: EtcdNemesis, leader: number): Script {
  nemesis.pause(leader);
  yield* nemesis.sleepBetween(300, 5000);
  nemesis.resume(leader);
  nemesis.reached(resumed);
  yield* nemesis.sleepBetween(50, 1500);
}

export const oneKindOfMessage: EtcdScenario = {
  name: 'one-kind-of-message',
  subject: subjects.network,
  description:
    'A few message types are dropped, delayed or duplicated while the leader is paused, receives nothing, transfers leadership or crashes.',
  machines: {
    etcd: etcd({
      members: 3,
      snapshotCount: 100,
      catchUpEntries: 10,
      builtInOnly: 'it drops Raft messages by type, which upstream sends within TCP streams',
    }),
  },
  clients: 6,
  durationMs: 25_000,
  workload: registers({ ...mixedRegisters, get: 60, pauseMeanMs: 30 }),
  *nemesis(nemesis) {
    for (;;) {
      yield* nemesis.untilLeader();
      yield* nemesis.sleepBetween(50, 1200);
      for (let count = nemesis.random.between(1, 3); count > 0; count--) distort(nemesis);
      yield* nemesis.sleepBetween(1, 300);
      const leader = nemesis.leader();
      if (leader === 0) continue;
      const draw = nemesis.random.below(4);
      if (draw === 0) yield* holdMessagesToLeader(nemesis, leader);
      else if (draw === 1) yield* pauseLeader(nemesis, leader);
      else if (draw === 2)
        yield* nemesis.admin('moveLeader', nemesis.random.pick(nemesis.others(leader)), leader);
      else {
        nemesis.crash(leader);
        yield* nemesis.sleepBetween(300, 3000);
      }
      nemesis.heal();
      yield* nemesis.sleepBetween(0, 1500);
      for (const member of nemesis.members) if (nemesis.random.chance(3, 4)) nemesis.restart(member);
    }
  },
  sometimes: { [repeated]: 'reported', [resumed]: 'reported' },
};
