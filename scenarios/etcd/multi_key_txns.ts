import { etcd, type EtcdScenario } from '../../sim/services/etcd/service.ts';
import { subjects } from '../listing/subjects.ts';
import { checkMultiKeyTxns, multiKeyTxns } from '../workloads/multi_key_txns.ts';
import { atEnd } from '../workloads/goals.ts';

const unknownTxn = 'a txn had an unknown outcome';
const caughtUp = 'a member that had lost power in the middle of txns caught up';

export const multiKeyTxnsScenario: EtcdScenario = {
  name: 'multi-key-txns',
  subject: subjects.mixed,
  description:
    'Txns, some of them nested, write, swap and read groups of keys while members lose power and leaders are partitioned. No client may see a partial txn.',
  machines: { etcd: etcd({ members: 3, snapshotCount: 100, catchUpEntries: 10 }) },
  clients: 5,
  durationMs: 25_000,
  workload: multiKeyTxns({ pauseMeanMs: 25 }),
  *nemesis(nemesis) {
    for (;;) {
      const leader = yield* nemesis.untilLeader();
      yield* nemesis.sleepBetween(200, 1500);
      if (leader !== 0 && nemesis.random.chance(1, 2)) {
        nemesis.isolate(leader);
        yield* nemesis.untilLeader(4000, leader);
        yield* nemesis.sleepBetween(0, 500);
        nemesis.heal();
        continue;
      }
      const victims = nemesis.some(nemesis.random.between(1, nemesis.members.length));
      for (const member of victims) nemesis.crash(member);
      yield* nemesis.sleepBetween(20, 800);
      for (const member of victims) nemesis.restart(member);
      const [first = 1] = victims;
      if (yield* nemesis.untilCaughtUp(first, 4000)) nemesis.reached(caughtUp);
    }
  },
  check: checkMultiKeyTxns,
  sometimes: {
    [unknownTxn]: atEnd(({ services }) => services.etcd.facts.unknownOperations > 0),
    [caughtUp]: 'reported',
  },
};
