import { etcd, type EtcdScenario } from '../../sim/services/etcd/service.ts';
import { subjects } from '../listing/subjects.ts';
import { mixedRegisters, registers } from '../workloads/registers.ts';

const stopped = 'a member stopped because an fsync failed';
const again = 'the member stopped again because its disk was still failing';
const cameBack = 'a member whose fsync had failed restarted and caught up';

export const fsyncErrors: EtcdScenario = {
  name: 'fsync-errors',
  subject: subjects.disks,
  description:
    'Members in turn get an error from fsync, or occasionally from a write, and stop because the disk’s contents are unknown. After a power cycle they recover from what is really on disk.',
  machines: { etcd: etcd({ members: 3 }) },
  clients: 4,
  durationMs: 30_000,
  workload: registers({ ...mixedRegisters, pauseMeanMs: 30 }),
  *nemesis(nemesis) {
    for (;;) {
      yield* nemesis.untilLeader();
      yield* nemesis.sleepBetween(200, 1500);
      const [victim = 1] = nemesis.some(1);
      const faults = nemesis.random.chance(1, 4) ? { writeErrorPer10k: 300 } : { syncError: true };
      if (!nemesis.diskFaults(victim, faults)) continue;
      if (yield* nemesis.until(() => !nemesis.isUp(victim), 5000)) nemesis.reached(stopped);
      yield* nemesis.sleepBetween(100, 1500);
      if (nemesis.random.chance(1, 3) && nemesis.restart(victim)) {
        if (yield* nemesis.until(() => !nemesis.isUp(victim), 3000)) nemesis.reached(again);
      }
      nemesis.diskFaults(victim, {});
      nemesis.restart(victim);
      if (yield* nemesis.untilCaughtUp(victim)) nemesis.reached(cameBack);
    }
  },
  sometimes: { [stopped]: 'reported', [again]: 'reported', [cameBack]: 'reported' },
};
