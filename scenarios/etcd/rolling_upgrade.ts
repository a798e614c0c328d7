import { etcd, type EtcdScenario } from '../../sim/services/etcd/service.ts';
import { subjects } from '../listing/subjects.ts';
import { mixedRegisters, registers } from '../workloads/registers.ts';
import { atEnd } from '../workloads/goals.ts';

const mixedLed = 'an upgraded member led a mixed-version cluster';
const backAgain = 'every member was upgraded and then rolled back';

/**
 * The injected bugs that simulate another version of etcd. That version differs only in how it handles a txn
 * that fails partway, so the workload must not send such a txn.
 */
const otherVersion = ['partial-txn'] as const;

export const rollingUpgrade: EtcdScenario = {
  name: 'rolling-upgrade',
  subject: subjects.membership,
  description:
    'Members are stopped gracefully, upgraded one by one and later rolled back. The workload avoids the one behaviour that differs, so clients must see no difference.',
  machines: {
    etcd: etcd({
      members: 3,
      builtInOnly: 'its versions are injected bugs (upstream-upgrade has real ones)',
    }),
  },
  clients: 4,
  durationMs: 20_000,
  workload: registers({ ...mixedRegisters, anyCallsPer100: 0 }),
  *nemesis(nemesis) {
    yield* nemesis.untilLeader();
    for (let round = 0; ; round++) {
      const upgraded: number[] = [];
      for (const member of nemesis.random.shuffle(nemesis.members)) {
        nemesis.version(member, round % 2 === 0 ? otherVersion : []);
        yield* nemesis.restartGracefully(member, nemesis.random.between(50, 400));
        yield* nemesis.untilCaughtUp(member);
        upgraded.push(member);
        const leader = yield* nemesis.untilLeader();
        const some = upgraded.length < nemesis.members.length;
        if (round % 2 === 0 && some && upgraded.includes(leader)) nemesis.reached(mixedLed);
        yield* nemesis.sleepBetween(100, 800);
      }
      if (round % 2 === 1) nemesis.reached(backAgain);
    }
  },
  sometimes: {
    [mixedLed]: 'reported',
    [backAgain]: 'reported',
    'a member shut down gracefully': atEnd(({ services }) => services.etcd.facts.gracefulStops > 0),
  },
};
