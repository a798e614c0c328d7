import { etcd, type EtcdScenario } from '../../sim/services/etcd/service.ts';
import { subjects } from '../listing/subjects.ts';
import { mixedRegisters, registers } from '../workloads/registers.ts';
import { atEnd } from '../workloads/goals.ts';

export const majorityCrash: EtcdScenario = {
  name: 'majority-crash',
  subject: subjects.crashes,
  description:
    'While the other followers lag, the leader and the majority that has every write lose power at the same instant, along with all unsynced data.',
  machines: { etcd: etcd({ members: 5 }) },
  clients: 5,
  durationMs: 30_000,
  workload: registers({ ...mixedRegisters, pauseMeanMs: 25 }),
  *nemesis(nemesis) {
    for (const member of nemesis.members) nemesis.slowDisk(member, { syncMinMs: 2, syncMeanMs: 12 });
    yield* nemesis.untilLeader();
    for (;;) {
      yield* nemesis.sleepBetween(1000, 3000);
      const leader = yield* nemesis.untilLeader();
      if (leader === 0) continue;
      const victims = [leader, ...nemesis.some(nemesis.majority - 1, nemesis.others(leader))];
      // Hold back the leader's messages to the members that will not crash, so that new entries survive only
      // if the victims wrote them durably.
      nemesis.hold([leader], nemesis.others(...victims));
      yield* nemesis.sleepBetween(100, 600);
      const mode = nemesis.random.pick(['drop', 'drop', 'tear', 'random'] as const);
      for (const victim of victims) nemesis.crash(victim, mode);
      nemesis.heal();
      yield* nemesis.sleepBetween(100, 1500);
      for (const victim of nemesis.random.shuffle(victims)) {
        nemesis.restart(victim);
        yield* nemesis.sleepBetween(0, 300);
      }
    }
  },
  sometimes: {
    'a crash lost writes that had not been synced': atEnd(
      ({ services }) => services.etcd.facts.droppedSectors > 0,
    ),
    'a torn tail of a write-ahead log was repaired': atEnd(
      ({ services }) => services.etcd.facts.repairedBytes > 0,
    ),
  },
};
