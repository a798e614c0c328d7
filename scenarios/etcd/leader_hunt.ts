import { etcd, type EtcdNemesis, type EtcdScenario } from '../../sim/services/etcd/service.ts';
import { usualDisk } from '../../sim/faults/nemesis.ts';
import type { Script } from '../../sim/world/script.ts';
import { subjects } from '../listing/subjects.ts';
import { mixedRegisters, registers } from '../workloads/registers.ts';

const threeDisabled = 'three successive leaders were disabled as soon as they were elected';
const looped = 'a member that was killed in a loop eventually caught up';
const cacheLost = 'a member lost power with unsynced data soon after a kill and restart';
const slowLed = 'writes kept committing while each leader’s disk was slow';

function* crash(nemesis: EtcdNemesis, leader: number): Script {
  yield* nemesis.bounce(leader, nemesis.random.between(100, 1500));
}

function* isolate(nemesis: EtcdNemesis, leader: number): Script {
  nemesis.isolate(leader);
  yield* nemesis.sleepBetween(1200, 2500);
  nemesis.heal();
}

function* suspend(nemesis: EtcdNemesis, leader: number): Script {
  nemesis.suspend(leader);
  yield* nemesis.sleepBetween(1200, 2500);
  nemesis.unsuspend(leader);
}

function* hunt(nemesis: EtcdNemesis): Script {
  const disabled: number[] = [];
  yield* nemesis.huntLeaders(3, function* (leader) {
    disabled.push(leader);
    yield* nemesis.random.pick([crash, isolate, suspend])(nemesis, leader);
  });
  if (disabled.length === 3) nemesis.reached(threeDisabled);
}

function* loop(nemesis: EtcdNemesis): Script {
  const [member = 1] = nemesis.some(1);
  yield* nemesis.killInALoop(member, nemesis.random.between(3, 8), 150);
  if (yield* nemesis.untilCaughtUp(member, 5000)) nemesis.reached(looped);
}

/**
 * Kills and restarts processes, which keeps their page caches, and only then cuts the power. A slow disk
 * leaves more unsynced data.
 */
function* killThenPowerLoss(nemesis: EtcdNemesis): Script {
  const members = nemesis.some(nemesis.random.between(1, nemesis.members.length));
  for (const member of members) nemesis.slowDisk(member, { syncMinMs: 1, syncMeanMs: 30 });
  for (let round = nemesis.random.between(1, 3); round > 0; round--) {
    yield* nemesis.sleepBetween(50, 400);
    const killed = members.filter((member) => nemesis.kill(member));
    for (const member of killed) nemesis.restart(member);
    yield* nemesis.sleepBetween(21, 150);
    for (const member of killed) {
      if (nemesis.disk(member).hasUnsynced()) nemesis.reached(cacheLost);
      nemesis.crash(member);
      nemesis.restart(member);
    }
  }
  for (const member of members) nemesis.slowDisk(member, usualDisk);
}

function* slowDisks(nemesis: EtcdNemesis): Script {
  const before = nemesis.commitIndex(nemesis.leader());
  yield* nemesis.slowLeaderDisk(3000, { syncMinMs: 20, syncMeanMs: 100 });
  if (nemesis.commitIndex(nemesis.leader()) > before + 5) nemesis.reached(slowLed);
}

export const leaderHunt: EtcdScenario = {
  name: 'leader-hunt',
  subject: subjects.crashes,
  description:
    'Each leader suffers a crash, a partition, a suspension or a slow disk. Occasionally a member is killed repeatedly during startup.',
  machines: { etcd: etcd({ members: 5 }) },
  clients: 4,
  durationMs: 25_000,
  workload: registers(mixedRegisters),
  *nemesis(nemesis) {
    yield* nemesis.untilLeader();
    for (;;) {
      yield* nemesis.random.pick([hunt, hunt, loop, killThenPowerLoss, slowDisks])(nemesis);
      yield* nemesis.sleepBetween(200, 1000);
    }
  },
  sometimes: {
    [threeDisabled]: 'reported',
    [looped]: 'reported',
    [cacheLost]: 'reported',
    [slowLed]: 'reported',
  },
};
