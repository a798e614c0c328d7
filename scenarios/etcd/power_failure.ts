import { etcd, type EtcdScenario } from '../../sim/services/etcd/service.ts';
import { subjects } from '../listing/subjects.ts';
import { mixedRegisters, registers } from '../workloads/registers.ts';
import { atEnd } from '../workloads/goals.ts';

const cameBack = 'all members lost power at once, and the cluster recovered';

export const powerFailure: EtcdScenario = {
  name: 'power-failure',
  subject: subjects.crashes,
  description:
    'All members lose power at once under load. Only what they have synced to the WAL is sure to survive, and no acknowledged write may be lost.',
  machines: { etcd: etcd({ members: 5 }) },
  clients: 5,
  durationMs: 30_000,
  workload: registers({ ...mixedRegisters, pauseMeanMs: 20 }),
  *nemesis(nemesis) {
    for (const member of nemesis.members) nemesis.slowDisk(member, { syncMinMs: 2, syncMeanMs: 12 });
    yield* nemesis.untilLeader();
    for (;;) {
      yield* nemesis.sleepBetween(800, 3500);
      const mode = nemesis.random.pick(['drop', 'tear', 'random'] as const);
      for (const member of nemesis.members) nemesis.crash(member, mode);
      yield* nemesis.sleepBetween(200, 1000);
      for (const member of nemesis.random.shuffle(nemesis.members)) {
        nemesis.restart(member);
        yield* nemesis.sleepBetween(0, 100);
      }
      if ((yield* nemesis.untilLeader(8000)) !== 0) nemesis.reached(cameBack);
    }
  },
  sometimes: {
    [cameBack]: 'reported',
    'a crash lost writes that had not been synced': atEnd(
      ({ services }) => services.etcd.facts.droppedSectors > 0,
    ),
  },
};
