import { etcd, type EtcdScenario } from '../../sim/services/etcd/service.ts';
import { usualDisk } from '../../sim/faults/nemesis.ts';
import { subjects } from '../listing/subjects.ts';
import { mixedRegisters, registers } from '../workloads/registers.ts';

const replaced = 'a new leader was elected while a follower was syncing the old leader’s entries';

/**
 * The follower's stalled disk makes it collect one batch whose first entries are committed and whose last
 * ones are not. The new leader's first append then conflicts with the middle of a write that is in progress.
 */
export const overwrittenWrites: EtcdScenario = {
  name: 'overwritten-writes',
  subject: subjects.disks,
  description:
    'A follower slowly syncs a batch of entries, of which only the first are committed. Meanwhile a new leader replaces the others, so the follower must write that part of its log again.',
  machines: { etcd: etcd({ members: 5, needs: ['diskStall'] }) },
  clients: 8,
  durationMs: 30_000,
  workload: registers({ ...mixedRegisters, pauseMeanMs: 60 }),
  *nemesis(nemesis) {
    for (;;) {
      yield* nemesis.sleepBetween(500, 1500);
      const leader = yield* nemesis.untilLeader();
      const [follower] = nemesis.some(1, nemesis.followers());
      if (leader === 0 || follower === undefined || !nemesis.stallDisk(follower)) continue;
      yield* nemesis.sleepBetween(50, 200);
      // The leader still receives forwarded proposals, but only the follower gets their entries.
      nemesis.partitionOneWay([leader], nemesis.others(leader, follower));
      yield* nemesis.sleepBetween(200, 500);
      nemesis.slowDisk(follower, { syncMinMs: 2500, syncMeanMs: 2600 });
      nemesis.releaseDisk(follower);
      if ((yield* nemesis.untilLeader(2500, leader)) !== 0) nemesis.reached(replaced);
      nemesis.slowDisk(follower, usualDisk);
      nemesis.heal();
      yield* nemesis.untilCaughtUp(follower);
    }
  },
  sometimes: { [replaced]: 'reported' },
};
