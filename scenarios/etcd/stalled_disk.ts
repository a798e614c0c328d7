import { etcd, type EtcdScenario } from '../../sim/services/etcd/service.ts';
import { subjects } from '../listing/subjects.ts';
import { mixedRegisters, registers } from '../workloads/registers.ts';

const replaced = 'another member was elected while the old leader’s disk was stalled';
const steppedDown = 'the old leader stepped down when its disk recovered';
const waited = 'a member’s startup waited for a stalled disk';

export const stalledDisk: EtcdScenario = {
  name: 'stalled-disk',
  subject: subjects.disks,
  description:
    'The leader’s disk stalls: operations neither complete nor fail. The others elect a new leader, and the old one steps down when its disk recovers. Sometimes it loses power during the stall, and its startup waits for the disk.',
  machines: { etcd: etcd({ members: 5, needs: ['diskStall'] }) },
  clients: 4,
  durationMs: 30_000,
  workload: registers({ ...mixedRegisters, pauseMeanMs: 30 }),
  *nemesis(nemesis) {
    for (;;) {
      yield* nemesis.sleepBetween(200, 2000);
      const leader = yield* nemesis.untilLeader();
      if (leader === 0 || !nemesis.stallDisk(leader)) continue;
      const next = yield* nemesis.untilLeader(8000, leader);
      if (next !== 0) nemesis.reached(replaced);
      const bounced = nemesis.random.chance(1, 3);
      if (bounced) yield* nemesis.bounce(leader, nemesis.random.between(50, 500));
      yield* nemesis.sleepBetween(0, 2000);
      // Detect that the restarted process is running but has not finished starting up, because it is blocked
      // on the stalled disk.
      const waits = bounced && nemesis.isUp(leader) && nemesis.commitIndex(leader) === 0;
      nemesis.releaseDisk(leader);
      if (!(yield* nemesis.untilCaughtUp(leader))) continue;
      if (waits) nemesis.reached(waited);
      else if (!nemesis.believesItLeads(leader)) nemesis.reached(steppedDown);
    }
  },
  sometimes: { [replaced]: 'reported', [steppedDown]: 'reported', [waited]: 'reported' },
};
