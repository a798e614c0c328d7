import { etcd, type EtcdScenario } from '../../sim/services/etcd/service.ts';
import { subjects } from '../listing/subjects.ts';
import { mixedRegisters, registers } from '../workloads/registers.ts';

const replaced = 'a new machine replaced a failed one';
const refused = 'adding a replacement was rejected because the cluster was unhealthy';

export const replacedMachines: EtcdScenario = {
  name: 'replaced-machines',
  subject: subjects.membership,
  description:
    'Members fail permanently, one at a time. A new machine with an empty disk is added at the same address before the failed member is removed.',
  machines: {
    etcd: etcd({
      members: 3,
      spares: 3,
      sparesTakeOver: true,
      snapshotCount: 100,
      catchUpEntries: 20,
      messageBytesMax: 2000,
    }),
  },
  clients: 4,
  durationMs: 40_000,
  workload: registers(mixedRegisters),
  *nemesis(nemesis) {
    yield* nemesis.untilLeader();
    for (const lost of nemesis.random.shuffle([...nemesis.members])) {
      // etcd adds a member only after all members have been connected for 5 s.
      yield* nemesis.sleepBetween(6000, 8000);
      nemesis.crash(lost);
      yield* nemesis.sleepBetween(0, 3500);
      yield* nemesis.untilLeader(5000, lost);
      const others = nemesis.others(lost);
      const result = yield* nemesis.addMember(3 + lost, 'addMember');
      if (result !== 'ok') {
        nemesis.reached(refused);
        nemesis.restart(lost);
        continue;
      }
      yield* nemesis.sleepBetween(0, 1000);
      if ((yield* nemesis.admin('removeMember', lost, nemesis.random.pick(others))) === 'ok')
        nemesis.reached(replaced);
    }
  },
  sometimes: { [replaced]: 'reported', [refused]: 'reported' },
};
