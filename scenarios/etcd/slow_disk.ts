import { etcd, type EtcdScenario } from '../../sim/services/etcd/service.ts';
import { usualDisk } from '../../sim/faults/nemesis.ts';
import { subjects } from '../listing/subjects.ts';
import { mixedRegisters, registers } from '../workloads/registers.ts';

const keptCommitting = 'a leader with a slow disk kept committing';
const changed = 'the leader’s disk was so slow that another member was elected';

export const slowDisk: EtcdScenario = {
  name: 'slow-disk',
  subject: subjects.disks,
  description:
    'The leader’s disk slows to between 10 ms and over 1 s per fsync, or is limited in throughput. Some leaders keep committing and others are replaced.',
  machines: { etcd: etcd({ members: 3 }) },
  clients: 4,
  durationMs: 30_000,
  workload: registers({ ...mixedRegisters, pauseMeanMs: 30 }),
  *nemesis(nemesis) {
    for (;;) {
      yield* nemesis.sleepBetween(200, 1500);
      const leader = yield* nemesis.untilLeader();
      if (leader === 0) continue;
      const before = nemesis.commitIndex(leader);
      const meanMs = nemesis.random.pick([10, 40, 150, 500, 1500]);
      nemesis.slowDisk(leader, { syncMinMs: meanMs / 2, syncMeanMs: meanMs });
      if (nemesis.random.chance(1, 3)) nemesis.diskFaults(leader, { bytesPerSecond: 20_000 });
      yield* nemesis.sleepBetween(1000, 6000);
      const now = nemesis.leader();
      if (now === leader && nemesis.commitIndex(leader) > before + 5) nemesis.reached(keptCommitting);
      if (now !== leader && now !== 0) nemesis.reached(changed);
      nemesis.slowDisk(leader, usualDisk);
      nemesis.diskFaults(leader, {});
    }
  },
  sometimes: { [keptCommitting]: 'reported', [changed]: 'reported' },
};
