import { etcd, type EtcdNemesis, type EtcdScenario } from '../../sim/services/etcd/service.ts';
import type { MessageTypeName } from '../../core/raft/message_names.ts';
import type { Script } from '../../sim/world/script.ts';
import { mixedRegisters, registers } from '../workloads/registers.ts';

const types: readonly MessageTypeName[] = [
  ...(['MsgVote', 'MsgVoteResp', 'MsgPreVote', 'MsgPreVoteResp'] as const),
  ...(['MsgApp', 'MsgAppResp', 'MsgHeartbeat', 'MsgHeartbeatResp'] as const),
  ...(['MsgReadIndex', 'MsgReadIndexResp'] as const),
];
const misdirected = 'a message came to a member that it was not for';

/** A few recorded messages, to anybody, whole or cut. */
function* forgeSome(story: EtcdNemesis): Script {
  for (let i = story.random.between(1, 10); i > 0; i--) {
    const [from = 1, to = 2] = story.some(2);
    const reaches = story.random.pick(story.members);
    const type = story.random.pick(types);
    const percent = story.random.chance(1, 4) ? story.random.between(1, 99) : 100;
    story.forge(from, to, type, { last: story.random.between(1, 8), reaches, percent });
    if (reaches !== to && percent === 100) story.reached(misdirected);
  }
  yield* story.sleepBetween(1, 100);
}

/** The leader is away for a while, and somebody else comes to lead. */
function* succeed(story: EtcdNemesis, leader: number): Script {
  if (story.random.chance(1, 2)) {
    yield* story.bounce(leader, story.random.between(50, 1500));
    return;
  }
  story.isolate(leader);
  for (let i = 0; i < 20; i++) yield* forgeSome(story);
  story.heal();
}

/** A follower that was cut off hears what the leader told one that has everything, before it hears what it lacks. */
function* surprise(story: EtcdNemesis, leader: number): Script {
  const [behind = 1, other = 2] = story.random.shuffle(story.others(leader));
  story.isolate(behind);
  yield* story.sleepBetween(200, 1500);
  story.heal();
  for (const type of types) story.forge(leader, other, type, { reaches: behind });
}

export const forgedMessages: EtcdScenario = {
  name: 'forged-messages',
  description:
    "While leaders come and go, somebody in the members' network repeats what he recorded: to whom it was for or to another member, whole or cut short. He can't write a message of his own.",
  machines: { etcd: etcd({ members: 3, membersMin: 3 }) },
  clients: 4,
  durationMs: 20_000,
  workload: registers(mixedRegisters),
  *nemesis(story) {
    for (;;) {
      const leader = yield* story.untilLeader();
      for (let i = 0; i < 20; i++) yield* forgeSome(story);
      if (leader !== 0) yield* story.random.pick([succeed, surprise])(story, leader);
    }
  },
  sometimes: [
    { goal: misdirected },
    {
      goal: 'the leader changed more than twice',
      when: ({ services }) => services.etcd.facts.leaderTerms > 3,
    },
  ],
};
