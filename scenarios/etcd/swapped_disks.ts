import { etcd, type EtcdScenario } from '../../sim/services/etcd/service.ts';
import { subjects } from '../listing/subjects.ts';
import { mixedRegisters, registers } from '../workloads/registers.ts';

const refused = 'two members found each other’s disks and refused to start';
const cameBack = 'both members restarted with their own disks and caught up';

export const swappedDisks: EtcdScenario = {
  name: 'swapped-disks',
  subject: subjects.disks,
  description:
    'Two members are shut down and their disks are swapped. Each detects that the log belongs to another member and refuses to start until the disks are swapped back.',
  machines: { etcd: etcd({ members: 5, membersMin: 2 }) },
  clients: 4,
  durationMs: 30_000,
  workload: registers({ ...mixedRegisters, pauseMeanMs: 30 }),
  *nemesis(nemesis) {
    for (;;) {
      yield* nemesis.untilLeader();
      yield* nemesis.sleepBetween(200, 2500);
      const [one = 1, two = 2] = nemesis.some(2);
      for (const member of [one, two]) nemesis.crash(member);
      yield* nemesis.sleepBetween(50, 1000);
      const swapped = nemesis.swapDisks(one, two);
      for (const member of [one, two]) nemesis.restart(member);
      yield* nemesis.sleepBetween(200, 2000);
      if (swapped) {
        if (!nemesis.isUp(one) && !nemesis.isUp(two)) nemesis.reached(refused);
        nemesis.swapDisks(one, two);
        for (const member of [one, two]) nemesis.restart(member);
      }
      const caughtUp = (yield* nemesis.untilCaughtUp(one)) && (yield* nemesis.untilCaughtUp(two));
      if (swapped && caughtUp) nemesis.reached(cameBack);
    }
  },
  sometimes: { [refused]: 'reported', [cameBack]: 'reported' },
};
