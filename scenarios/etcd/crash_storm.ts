import { etcd, type EtcdScenario } from '../../sim/services/etcd/service.ts';
import { subjects } from '../listing/subjects.ts';
import { mixedRegisters, registers } from '../workloads/registers.ts';
import { atEnd } from '../workloads/goals.ts';

const allDown = 'all members were down at the same time';

export const crashStorm: EtcdScenario = {
  name: 'crash-storm',
  subject: subjects.crashes,
  description:
    'Members crash and restart at random times, often several at once and occasionally all of them.',
  machines: { etcd: etcd({ members: 5 }) },
  clients: 5,
  durationMs: 30_000,
  workload: registers({ ...mixedRegisters, pauseMeanMs: 30 }),
  *nemesis(nemesis) {
    yield* nemesis.untilLeader();
    for (;;) {
      yield* nemesis.sleepBetween(50, 900);
      const up = nemesis.members.filter((member) => nemesis.isUp(member));
      const down = nemesis.others(...up);
      if (up.length > 0 && (down.length === 0 || nemesis.random.chance(1, 2))) {
        const count = nemesis.random.chance(1, 12) ? up.length : 1 + nemesis.random.below(2);
        for (const victim of nemesis.some(count, up)) nemesis.crash(victim);
        if (nemesis.members.every((member) => !nemesis.isUp(member))) nemesis.reached(allDown);
      } else {
        for (const member of nemesis.some(1 + nemesis.random.below(down.length), down))
          nemesis.restart(member);
      }
    }
  },
  sometimes: {
    [allDown]: 'reported',
    'a torn tail of a write-ahead log was repaired': atEnd(
      ({ services }) => services.etcd.facts.repairedBytes > 0,
    ),
  },
};
