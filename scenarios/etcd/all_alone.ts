import { etcd, type EtcdScenario } from '../../sim/services/etcd/service.ts';
import { usualDisk } from '../../sim/faults/nemesis.ts';
import { mixedRegisters, registers } from '../workloads/registers.ts';

const unheard = 'power was lost with a write under way';

export const allAlone: EtcdScenario = {
  name: 'all-alone',
  description:
    'A cluster of one loses power again and again, on a disk that is slow for a while, under load.',
  machines: { etcd: etcd({ members: 1, snapshotCount: 200, catchUpEntries: 20 }) },
  clients: 4,
  durationMs: 40_000,
  workload: registers({ ...mixedRegisters, pauseMeanMs: 30 }),
  *nemesis(story) {
    yield* story.untilLeader();
    for (;;) {
      yield* story.sleepBetween(300, 3000);
      if (story.random.chance(1, 2)) {
        story.slowDisk(1, { syncMinMs: 1, syncMeanMs: story.random.between(5, 600) });
      }
      if (story.random.chance(1, 3)) yield* story.sleepBetween(50, 1000);
      yield* story.bounce(1, story.random.between(20, 500));
      yield* story.untilLeader();
      if (story.random.chance(1, 2)) story.slowDisk(1, usualDisk);
    }
  },
  sometimes: [
    {
      goal: unheard,
      when: ({ services }) => services.etcd.facts.crashes > 0 && services.etcd.facts.unknownOperations > 0,
    },
    { goal: 'a torn tail was repaired', when: ({ services }) => services.etcd.facts.repairedBytes > 0 },
  ],
};
