import { etcd, type EtcdScenario } from '../../sim/services/etcd/service.ts';
import { usualDisk } from '../../sim/faults/nemesis.ts';
import { subjects } from '../listing/subjects.ts';
import { mixedRegisters, registers } from '../workloads/registers.ts';
import { atEnd } from '../workloads/goals.ts';

export const longWayBack: EtcdScenario = {
  name: 'long-way-back',
  subject: subjects.compaction,
  description:
    'Members are partitioned or down until the entries they lack are compacted. They catch up from a snapshot, and some crash while installing it.',
  machines: {
    etcd: etcd({
      members: 3,
      needs: ['catchUpEntries'],
      // Small values, as in etcd's own tests, so that a few seconds of absence require a snapshot.
      snapshotCount: 50,
      catchUpEntries: 10,
    }),
  },
  clients: 5,
  durationMs: 30_000,
  workload: registers({ ...mixedRegisters, pauseMeanMs: 15 }),
  *nemesis(nemesis) {
    yield* nemesis.untilLeader();
    for (;;) {
      const [away = 0] = nemesis.some(1);
      const crashes = nemesis.random.chance(1, 2);
      if (crashes) nemesis.crash(away);
      else nemesis.isolate(away);
      yield* nemesis.sleepBetween(1000, 3000);
      const slow = nemesis.random.chance(1, 2);
      if (slow) nemesis.slowDisk(away, { syncMinMs: 10, syncMeanMs: 40 });
      if (crashes) nemesis.restart(away);
      else nemesis.heal();
      if (slow) {
        // Try to crash the member after the snapshot has arrived but before it is installed.
        yield* nemesis.sleepBetween(50, 500);
        yield* nemesis.bounce(away, nemesis.random.between(50, 300));
      }
      yield* nemesis.sleepBetween(300, 1500);
      if (slow) nemesis.slowDisk(away, usualDisk);
    }
  },
  sometimes: {
    'a member took a snapshot of its own': atEnd(({ services }) => services.etcd.facts.snapshotsSaved > 0),
    "a snapshot from the leader replaced a member's state": atEnd(
      ({ services }) => services.etcd.facts.snapshotsInstalled > 0,
    ),
    'a member crashed before a received snapshot took effect, and started from it': atEnd(
      ({ services }) => services.etcd.facts.snapshotsFoundAtBoot > 0,
    ),
  },
};
