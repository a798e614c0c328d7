/**
 * The scenario that `npm start` runs. It is small enough to follow on the timeline. Unlike the scenarios of
 * the catalogue, it draws no knobs and no triggered faults, so its script has every fault that it injects.
 */
import { etcd, type EtcdScenario } from '../sim/services/etcd/service.ts';
import { subjects } from './listing/subjects.ts';
import { mixedRegisters, registers } from './workloads/registers.ts';

const electedAfterPartition = 'new leader during the partition';
const electedAfterCrash = 'new leader after the crash';

export const leaderFailover: EtcdScenario = {
  name: 'leader-failover',
  subject: subjects.firstRun,
  description: 'The leader is partitioned, and later its successor crashes. Each time, a new one is elected.',
  machines: { etcd: etcd({ members: 3 }) },
  clients: 2,
  durationMs: 10_000,
  workload: registers(mixedRegisters),
  *nemesis(nemesis) {
    yield* nemesis.untilLeader();
    yield* nemesis.sleep(1000);
    const first = yield* nemesis.untilLeader();
    nemesis.isolate(first);
    if ((yield* nemesis.untilLeader(8000, first)) !== 0) nemesis.reached(electedAfterPartition);
    yield* nemesis.sleep(1000);
    nemesis.heal();

    yield* nemesis.sleep(1500);
    const second = yield* nemesis.untilLeader();
    nemesis.crash(second);
    if ((yield* nemesis.untilLeader(8000, second)) !== 0) nemesis.reached(electedAfterCrash);
    yield* nemesis.sleep(1000);
    nemesis.restart(second);
  },
  sometimes: { [electedAfterPartition]: 'reported', [electedAfterCrash]: 'reported' },
};
