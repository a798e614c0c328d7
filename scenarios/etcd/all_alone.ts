import { etcd, type EtcdScenario } from '../../sim/services/etcd/service.ts';
import { usualDisk } from '../../sim/faults/nemesis.ts';
import { subjects } from '../listing/subjects.ts';
import { mixedRegisters, registers } from '../workloads/registers.ts';
import { atEnd } from '../workloads/goals.ts';

const crashedMidWrite = 'power was lost with a write in flight';

export const allAlone: EtcdScenario = {
  name: 'all-alone',
  subject: subjects.crashes,
  description: 'A single-member cluster under load loses power repeatedly, and its disk is sometimes slow.',
  machines: { etcd: etcd({ members: 1, snapshotCount: 200, catchUpEntries: 20 }) },
  clients: 4,
  durationMs: 40_000,
  workload: registers({ ...mixedRegisters, pauseMeanMs: 30 }),
  *nemesis(nemesis) {
    yield* nemesis.untilLeader();
    for (;;) {
      yield* nemesis.sleepBetween(300, 3000);
      if (nemesis.random.chance(1, 2)) {
        nemesis.slowDisk(1, { syncMinMs: 1, syncMeanMs: nemesis.random.between(5, 600) });
      }
      if (nemesis.random.chance(1, 3)) yield* nemesis.sleepBetween(50, 1000);
      yield* nemesis.bounce(1, nemesis.random.between(20, 500));
      yield* nemesis.untilLeader();
      if (nemesis.random.chance(1, 2)) nemesis.slowDisk(1, usualDisk);
    }
  },
  sometimes: {
    [crashedMidWrite]: atEnd(
      ({ services }) => services.etcd.facts.crashes > 0 && services.etcd.facts.unknownOperations > 0,
    ),
    'a torn tail was repaired': atEnd(({ services }) => services.etcd.facts.repairedBytes > 0),
  },
};
