import { etcd, type EtcdScenario } from '../../sim/services/etcd/service.ts';
import { subjects } from '../listing/subjects.ts';
import { mixedRegisters, registers } from '../workloads/registers.ts';

const forgot = 'the member with the lying disk restarted with less than it had acknowledged';
const alone = 'the member stopped because its log was shorter than the leader expected';
const together = 'all members lost power, one of them with a lying disk';

export const lyingFsync: EtcdScenario = {
  name: 'lying-fsync',
  subject: subjects.disks,
  description:
    'One of four disks reports successful syncs without persisting anything, so its member loses acknowledged entries on power loss. Every acknowledged write must still survive, because two healthy disks have it.',
  machines: { etcd: etcd({ members: 4 }) },
  clients: 4,
  durationMs: 30_000,
  workload: registers({ ...mixedRegisters, pauseMeanMs: 30 }),
  *nemesis(nemesis) {
    yield* nemesis.untilLeader();
    yield* nemesis.sleepBetween(100, 2000);
    const [liar = 1] = nemesis.some(1);
    for (;;) {
      const lies = nemesis.diskFaults(liar, { lyingSync: true });
      yield* nemesis.sleepBetween(500, 3000);
      const before = nemesis.commitIndex(liar);
      if (nemesis.random.chance(1, 3)) {
        for (const member of nemesis.members) nemesis.crash(member, 'drop');
        if (lies) nemesis.reached(together);
        yield* nemesis.sleepBetween(50, 500);
        for (const member of nemesis.random.shuffle(nemesis.others(liar))) nemesis.restart(member);
      } else {
        nemesis.crash(liar, 'drop');
      }
      yield* nemesis.sleepBetween(50, 1500);
      nemesis.restart(liar);
      yield* nemesis.until(() => !nemesis.isUp(liar) || nemesis.commitIndex(liar) > 0, 1000);
      if (lies && nemesis.isUp(liar) && nemesis.commitIndex(liar) < before) nemesis.reached(forgot);
      if (yield* nemesis.until(() => !nemesis.isUp(liar), 500)) {
        if (lies) nemesis.reached(alone);
        // The member stopped because the leader expects entries that its disk lost. Force an election,
        // because a new leader has no match index for it and so lets it catch up.
        yield* nemesis.bounce(nemesis.leader() || liar, 300);
        yield* nemesis.untilLeader();
        nemesis.restart(liar);
      }
      if (nemesis.random.chance(1, 2)) nemesis.diskFaults(liar, {});
      yield* nemesis.untilCaughtUp(liar, 5000);
    }
  },
  sometimes: { [forgot]: 'reported', [alone]: 'reported', [together]: 'reported' },
};
