import { etcd, type EtcdScenario } from '../../sim/services/etcd/service.ts';
import { subjects } from '../listing/subjects.ts';
import { mixedRegisters, registers } from '../workloads/registers.ts';

const electedMeanwhile = 'a new leader was elected while the old one was partitioned';
const steppedDown = 'the old leader stepped down once it learned of the new term';

export const leaderIsolated: EtcdScenario = {
  name: 'leader-isolated',
  subject: subjects.network,
  description:
    'The leader is repeatedly partitioned from the other members, which elect a new one. Most seeds add other faults.',
  machines: { etcd: etcd({ members: 5 }) },
  clients: 5,
  durationMs: 30_000,
  workload: registers(mixedRegisters),
  *nemesis(nemesis) {
    yield* nemesis.untilLeader();
    for (;;) {
      yield* nemesis.sleepBetween(1500, 4000);
      const old = yield* nemesis.untilLeader();
      if (old === 0) continue;
      nemesis.note(`isolating the leader n${old}`);
      nemesis.isolate(old);
      const elected = yield* nemesis.untilLeader(8000, old);
      if (elected !== 0) nemesis.reached(electedMeanwhile);
      yield* nemesis.sleepBetween(500, 2500);
      nemesis.heal();
      const obeyed = yield* nemesis.until(
        () => nemesis.leader() !== 0 && !nemesis.believesItLeads(old),
        3000,
      );
      if (obeyed && elected !== 0) nemesis.reached(steppedDown);
    }
  },
  sometimes: { [electedMeanwhile]: 'reported', [steppedDown]: 'reported' },
};
