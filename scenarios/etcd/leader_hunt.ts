import { etcd, type EtcdNemesis, type EtcdScenario } from '../../sim/services/etcd/service.ts';
import { usualDisk } from '../../sim/faults/nemesis.ts';
import type { Script } from '../../sim/world/script.ts';
import { mixedRegisters, registers } from '../workloads/registers.ts';

const threeStruck = 'three leaders in a row were struck down as soon as they led';
const looped = 'a member that was killed in a loop caught up in the end';
const cacheLost = 'the power failed soon after a killed member had started, with something un-synced';
const slowLed = 'the disk of whoever led was slow, and writes still came through';

function* crash(story: EtcdNemesis, leader: number): Script {
  yield* story.bounce(leader, story.random.between(100, 1500));
}

function* cutOff(story: EtcdNemesis, leader: number): Script {
  story.isolate(leader);
  yield* story.sleepBetween(1200, 2500);
  story.heal();
}

function* freeze(story: EtcdNemesis, leader: number): Script {
  story.suspend(leader);
  yield* story.sleepBetween(1200, 2500);
  story.unsuspend(leader);
}

function* hunt(story: EtcdNemesis): Script {
  const struck: number[] = [];
  yield* story.huntLeaders(3, function* (leader) {
    struck.push(leader);
    yield* story.random.pick([crash, cutOff, freeze])(story, leader);
  });
  if (struck.length === 3) story.reached(threeStruck);
}

function* loop(story: EtcdNemesis): Script {
  const [member = 1] = story.some(1);
  yield* story.killInALoop(member, story.random.between(3, 8), 150);
  if (yield* story.untilCaughtUp(member, 5000)) story.reached(looped);
}

/** Processes are killed and started on what their page caches hold; the power fails only then. A slow disk keeps much in the cache. */
function* killThenPowerLoss(story: EtcdNemesis): Script {
  const members = story.some(story.random.between(1, story.members.length));
  for (const member of members) story.slowDisk(member, { syncMinMs: 1, syncMeanMs: 30 });
  for (let round = story.random.between(1, 3); round > 0; round--) {
    yield* story.sleepBetween(50, 400);
    const killed = members.filter((member) => story.kill(member));
    for (const member of killed) story.restart(member);
    yield* story.sleepBetween(21, 150);
    for (const member of killed) {
      if (story.disk(member).hasUnsynced()) story.reached(cacheLost);
      story.crash(member);
      story.restart(member);
    }
  }
  for (const member of members) story.slowDisk(member, usualDisk);
}

function* slowDisks(story: EtcdNemesis): Script {
  const before = story.commitIndex(story.leader());
  yield* story.slowLeaderDisk(3000, { syncMinMs: 20, syncMeanMs: 100 });
  if (story.commitIndex(story.leader()) > before + 5) story.reached(slowLed);
}

export const leaderHunt: EtcdScenario = {
  name: 'leader-hunt',
  description:
    'Whoever leads is struck: by a crash, a cut, a suspension, or a slow disk that follows the lead; and now and then a member is killed again and again as it starts.',
  machines: { etcd: etcd({ members: 5 }) },
  clients: 4,
  durationMs: 25_000,
  workload: registers(mixedRegisters),
  *nemesis(story) {
    yield* story.untilLeader();
    for (;;) {
      yield* story.random.pick([hunt, hunt, loop, killThenPowerLoss, slowDisks])(story);
      yield* story.sleepBetween(200, 1000);
    }
  },
  sometimes: [{ goal: threeStruck }, { goal: looped }, { goal: cacheLost }, { goal: slowLed }],
};
