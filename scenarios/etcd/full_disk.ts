import { etcd, type EtcdScenario } from '../../sim/services/etcd/service.ts';
import { subjects } from '../listing/subjects.ts';
import { mixedRegisters, registers } from '../workloads/registers.ts';

const stopped = 'a member stopped because its disk was full';
const leaderStopped = 'the leader stopped because its disk was full';
const cameBack = 'a member whose disk had been full restarted and caught up';

export const fullDisk: EtcdScenario = {
  name: 'full-disk',
  subject: subjects.disks,
  description:
    'The members’ disks fill up in turn. A member stops at the first write that does not fit, and restarts once space is freed.',
  machines: { etcd: etcd({ members: 3 }) },
  clients: 4,
  durationMs: 30_000,
  workload: registers({ ...mixedRegisters, pauseMeanMs: 30 }),
  *nemesis(nemesis) {
    for (;;) {
      const leader = yield* nemesis.untilLeader();
      yield* nemesis.sleepBetween(200, 1500);
      const victim = nemesis.random.chance(1, 2) && leader !== 0 ? leader : (nemesis.some(1)[0] ?? 1);
      const led = nemesis.believesItLeads(victim);
      if (!nemesis.fillDisk(victim, nemesis.random.below(20_000))) continue;
      if (yield* nemesis.until(() => !nemesis.isUp(victim), 8000))
        nemesis.reached(led ? leaderStopped : stopped);
      yield* nemesis.sleepBetween(100, 1500);
      // If the disk is still full, the member replays its log and stops again at its next write.
      if (nemesis.random.chance(1, 3)) {
        nemesis.restart(victim);
        yield* nemesis.sleepBetween(500, 1500);
      }
      nemesis.diskFaults(victim, {});
      nemesis.restart(victim);
      if (yield* nemesis.untilCaughtUp(victim)) nemesis.reached(cameBack);
    }
  },
  sometimes: { [stopped]: 'reported', [leaderStopped]: 'reported', [cameBack]: 'reported' },
};
