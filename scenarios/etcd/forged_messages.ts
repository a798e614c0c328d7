import { etcd, type EtcdNemesis, type EtcdScenario } from '../../sim/services/etcd/service.ts';
import type { MessageTypeName } from '../../core/raft/message_names.ts';
import type { Script } from '../../sim/world/script.ts';
import { subjects } from '../listing/subjects.ts';
import { mixedRegisters, registers } from '../workloads/registers.ts';
import { atEnd } from '../workloads/goals.ts';

const types: readonly MessageTypeName[] = [
  ...(['MsgVote', 'MsgVoteResp', 'MsgPreVote', 'MsgPreVoteResp'] as const),
  ...(['MsgApp', 'MsgAppResp', 'MsgHeartbeat', 'MsgHeartbeatResp'] as const),
  ...(['MsgReadIndex', 'MsgReadIndexResp'] as const),
];
const misdirected = 'a message was delivered to the wrong member';

/** Replays a few recorded messages to random members, whole or truncated. */
function* forgeSome(nemesis: EtcdNemesis): Script {
  for (let i = nemesis.random.between(1, 10); i > 0; i--) {
    const [from = 1, to = 2] = nemesis.some(2);
    const reaches = nemesis.random.pick(nemesis.members);
    const type = nemesis.random.pick(types);
    const percent = nemesis.random.chance(1, 4) ? nemesis.random.between(1, 99) : 100;
    nemesis.forge(from, to, type, { last: nemesis.random.between(1, 8), reaches, percent });
    if (reaches !== to && percent === 100) nemesis.reached(misdirected);
  }
  yield* nemesis.sleepBetween(1, 100);
}

/** Crashes or isolates the leader for a while, so that another member can take over. */
function* replaceLeader(nemesis: EtcdNemesis, leader: number): Script {
  if (nemesis.random.chance(1, 2)) {
    yield* nemesis.bounce(leader, nemesis.random.between(50, 1500));
    return;
  }
  nemesis.isolate(leader);
  for (let i = 0; i < 20; i++) yield* forgeSome(nemesis);
  nemesis.heal();
}

/** Before a lagging follower catches up, sends it messages that were meant for an up-to-date follower. */
function* misleadLaggingFollower(nemesis: EtcdNemesis, leader: number): Script {
  const [behind = 1, other = 2] = nemesis.random.shuffle(nemesis.others(leader));
  nemesis.isolate(behind);
  yield* nemesis.sleepBetween(200, 1500);
  nemesis.heal();
  for (const type of types) nemesis.forge(leader, other, type, { reaches: behind });
}

export const forgedMessages: EtcdScenario = {
  name: 'forged-messages',
  subject: subjects.auth,
  description:
    'While leaders change, an attacker on the peer network replays recorded messages, whole or truncated, to any member. The attacker cannot create new messages.',
  machines: {
    etcd: etcd({
      members: 3,
      membersMin: 3,
      builtInOnly: 'it replays single Raft messages, which upstream sends within TCP streams',
    }),
  },
  clients: 4,
  durationMs: 20_000,
  workload: registers(mixedRegisters),
  *nemesis(nemesis) {
    for (;;) {
      const leader = yield* nemesis.untilLeader();
      for (let i = 0; i < 20; i++) yield* forgeSome(nemesis);
      if (leader !== 0) yield* nemesis.random.pick([replaceLeader, misleadLaggingFollower])(nemesis, leader);
    }
  },
  sometimes: {
    [misdirected]: 'reported',
    'the leader changed more than twice': atEnd(({ services }) => services.etcd.facts.leaderTerms > 3),
  },
};
