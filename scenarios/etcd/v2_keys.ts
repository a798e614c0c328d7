import { etcd, type EtcdScenario } from '../../sim/services/etcd/service.ts';
import { subjects } from '../listing/subjects.ts';
import { checkV2Traffic, v2Traffic } from '../workloads/v2_traffic.ts';

const members = 3;
const caughtUp = 'a member caught up from a snapshot during v2 writes';
const changed = 'a new leader was elected during v2 writes';

export const v2Keys: EtcdScenario = {
  name: 'v2-keys',
  subject: subjects.mixed,
  description:
    'Clients on the members’ machines write, compare and read a few nodes through the v2 API, some with short TTLs, while members lose power and leaders are partitioned.',
  machines: {
    etcd: etcd({
      members,
      snapshotCount: 30,
      catchUpEntries: 5,
      builtInOnly: 'it uses the v2 API, which etcd 3.6 removed',
    }),
  },
  clients: 3,
  durationMs: 20_000,
  workload: v2Traffic({ members, pauseMeanMs: 70, ttlPer100: 10 }),
  *nemesis(nemesis) {
    for (;;) {
      const leader = yield* nemesis.untilLeader();
      yield* nemesis.sleepBetween(300, 1500);
      if (leader !== 0 && nemesis.random.chance(1, 2)) {
        nemesis.isolate(leader);
        if ((yield* nemesis.untilLeader(4000, leader)) !== 0) nemesis.reached(changed);
        yield* nemesis.sleepBetween(0, 1000);
        nemesis.heal();
        continue;
      }
      const member = nemesis.random.pick(nemesis.members);
      const before = nemesis.commitIndex(member);
      yield* nemesis.bounce(member, nemesis.random.between(50, 3500));
      if ((yield* nemesis.untilCaughtUp(member, 4000)) && nemesis.commitIndex(member) > before + 40) {
        nemesis.reached(caughtUp);
      }
    }
  },
  check: checkV2Traffic,
  sometimes: { [caughtUp]: 'reported', [changed]: 'reported' },
};
