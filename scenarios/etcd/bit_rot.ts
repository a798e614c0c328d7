import { etcd, type EtcdScenario } from '../../sim/services/etcd/service.ts';
import { subjects } from '../listing/subjects.ts';
import { mixedRegisters, registers } from '../workloads/registers.ts';

const refused = 'a member found its log corrupt and refused to start';
const replaced = 'a member with a corrupt log got an empty disk and stayed down';
const progressed = 'the other members kept committing without the corrupt one';

export const bitRot: EtcdScenario = {
  name: 'bit-rot',
  subject: subjects.disks,
  description:
    'A bit flips in a follower’s WAL, and the member refuses to restart. Its disk is replaced, but it stays down: it must not rejoin under its old id without the entries it acknowledged.',
  machines: { etcd: etcd({ members: 5 }) },
  clients: 4,
  durationMs: 30_000,
  workload: registers({ ...mixedRegisters, pauseMeanMs: 30 }),
  *nemesis(nemesis) {
    for (;;) {
      yield* nemesis.untilLeader();
      yield* nemesis.sleepBetween(300, 3000);
      const followers = nemesis.followers().filter((member) => nemesis.isUp(member));
      const [victim = 1] = nemesis.some(1, followers);
      if (nemesis.rotDisk(victim)) {
        yield* nemesis.sleepBetween(0, 2000);
        yield* nemesis.bounce(victim, nemesis.random.between(50, 1000));
        if (yield* nemesis.until(() => !nemesis.isUp(victim), 2000)) nemesis.reached(refused);
        if (nemesis.wipeDisk(victim) && !nemesis.restart(victim)) nemesis.reached(replaced);
        const before = nemesis.commitIndex(nemesis.leader());
        if (yield* nemesis.until(() => nemesis.commitIndex(nemesis.leader()) > before, 5000))
          nemesis.reached(progressed);
      } else {
        // The bit flip was refused, usually because the cluster could not tolerate another corrupt disk. Only
        // crash and restart this member.
        yield* nemesis.bounce(victim, nemesis.random.between(50, 1500));
      }
    }
  },
  sometimes: { [refused]: 'reported', [replaced]: 'reported', [progressed]: 'reported' },
};
