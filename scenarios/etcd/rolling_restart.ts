import { etcd, type EtcdScenario } from '../../sim/services/etcd/service.ts';
import { subjects } from '../listing/subjects.ts';
import { mixedRegisters, registers } from '../workloads/registers.ts';
import { atEnd } from '../workloads/goals.ts';

const everyMember = 'every member was restarted and the cluster still accepted writes';

export const rollingRestart: EtcdScenario = {
  name: 'rolling-restart',
  subject: subjects.crashes,
  description: 'Each member in turn is crashed and restarted under load, as in a careless upgrade.',
  machines: { etcd: etcd({ members: 5 }) },
  clients: 5,
  durationMs: 30_000,
  workload: registers({ ...mixedRegisters, pauseMeanMs: 30 }),
  *nemesis(nemesis) {
    yield* nemesis.untilLeader();
    for (;;) {
      for (const member of nemesis.random.shuffle(nemesis.members)) {
        yield* nemesis.sleepBetween(200, 1200);
        yield* nemesis.bounce(member, nemesis.random.between(50, 1500));
      }
      const leader = yield* nemesis.untilLeader();
      const before = nemesis.commitIndex(leader);
      yield* nemesis.sleep(1500);
      if (leader !== 0 && nemesis.commitIndex(nemesis.leader()) > before) nemesis.reached(everyMember);
    }
  },
  sometimes: {
    [everyMember]: 'reported',
    'a crash lost writes that had not been synced': atEnd(
      ({ services }) => services.etcd.facts.droppedSectors > 0,
    ),
  },
};
