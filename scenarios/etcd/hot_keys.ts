import { etcd, type EtcdNemesis, type EtcdScenario } from '../../sim/services/etcd/service.ts';
import type { Script } from '../../sim/world/script.ts';
import { subjects } from '../listing/subjects.ts';
import { etcdMixes, etcdTraffic } from '../workloads/etcd_traffic.ts';

const inARow = 'three successive leaders were disabled';
const wonAgain = 'a leader that had been disabled was elected again';

/** Crashes, pauses or partitions the leader, and waits for a successor. The caller undoes the fault. */
function* disableLeader(nemesis: EtcdNemesis, leader: number): Script {
  const way = nemesis.random.below(4);
  if (way === 0) nemesis.crash(leader);
  else if (way === 1) nemesis.pause(leader);
  else if (way === 2) nemesis.isolate(leader);
  else nemesis.partitionOneWay([leader], nemesis.others(leader));
  yield* nemesis.untilLeader(4000, leader);
}

function release(nemesis: EtcdNemesis, member: number): void {
  nemesis.resume(member);
  nemesis.restart(member);
}

export const hotKeys: EtcdScenario = {
  name: 'hot-keys',
  subject: subjects.mixed,
  description:
    '90% of operations go to two keys, and each new leader soon crashes, is paused or is partitioned.',
  machines: { etcd: etcd({ members: 5 }) },
  clients: 6,
  durationMs: 25_000,
  workload: etcdTraffic({
    mix: etcdMixes.EtcdPutDeleteLease,
    keys: 20,
    keyChoice: { kind: 'hotSpot', hotKeys: 2, hotPercent: 90 },
    pauseMeanMs: 30,
  }),
  *nemesis(nemesis) {
    const disabled: number[] = [];
    for (;;) {
      const leader = yield* nemesis.untilLeader();
      // Let the leader commit some entries first, so that its successor has more to recover.
      yield* nemesis.sleepBetween(0, 900);
      if (leader === 0 || nemesis.leader() !== leader) continue;
      if (disabled.includes(leader)) nemesis.reached(wonAgain);
      yield* disableLeader(nemesis, leader);
      disabled.push(leader);
      if (new Set(disabled.slice(-3)).size === 3) nemesis.reached(inARow);
      if (nemesis.random.chance(1, 2)) yield* nemesis.sleepBetween(0, 1500);
      nemesis.heal();
      release(nemesis, leader);
    }
  },
  sometimes: { [inARow]: 'reported', [wonAgain]: 'reported' },
};
