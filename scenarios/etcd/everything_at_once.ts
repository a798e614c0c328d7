import { etcd, type EtcdNemesis, type EtcdScenario } from '../../sim/services/etcd/service.ts';
import { usualDisk } from '../../sim/faults/nemesis.ts';
import type { Script } from '../../sim/world/script.ts';
import { mixedRegisters, registers } from '../workloads/registers.ts';

type Trouble = (story: EtcdNemesis) => Script;

function* crashes(story: EtcdNemesis): Script {
  const [victim = 1] = story.some(1);
  if (story.isUp(victim)) yield* story.bounce(victim, story.random.between(20, 2500));
}

function* pauses(story: EtcdNemesis): Script {
  const [victim = 1] = story.some(1);
  story.pause(victim);
  yield* story.sleepBetween(20, 3000);
  story.resume(victim);
}

function* partitions(story: EtcdNemesis): Script {
  const side = story.some(story.random.between(1, story.members.length - 1));
  if (story.random.chance(1, 3)) story.cutOneWay(side, story.others(...side));
  else story.partition(side, story.others(...side));
  yield* story.sleepBetween(100, 4000);
  story.heal();
}

function* holds(story: EtcdNemesis): Script {
  const side = story.some(story.random.between(1, 2));
  story.hold(side, story.others(...side));
  yield* story.sleepBetween(50, 2500);
  story.heal();
}

function* storms(story: EtcdNemesis): Script {
  story.links({
    lossPer10k: story.random.below(2500),
    duplicatePer10k: story.random.below(2500),
    reorderPer10k: story.random.below(10_000),
    delayMeanMs: story.random.between(1, 60),
  });
  yield* story.sleepBetween(500, 4000);
  story.links({});
}

function* slowDisks(story: EtcdNemesis): Script {
  const [victim = 1] = story.some(1);
  story.slowDisk(victim, { syncMinMs: 5, syncMeanMs: story.random.between(10, 400) });
  yield* story.sleepBetween(500, 3000);
  story.slowDisk(victim, usualDisk);
}

const troubles: readonly Trouble[] = [crashes, pauses, partitions, holds, storms, slowDisks];

export const everythingAtOnce: EtcdScenario = {
  name: 'everything-at-once',
  description:
    'Each seed draws about half of the fault families (crashes, pauses, partitions, held links, bad links, slow disks) and mixes them.',
  machines: { etcd: etcd({ members: 5 }) },
  clients: 5,
  durationMs: 30_000,
  workload: registers(mixedRegisters),
  *nemesis(story) {
    const drawn = troubles.filter(() => story.random.chance(1, 2));
    const families = drawn.length > 0 ? drawn : troubles;
    for (;;) {
      yield* story.sleepBetween(50, 1500);
      yield* story.random.pick(families)(story);
    }
  },
  sometimes: [
    { goal: 'the leader changed', when: ({ services }) => services.etcd.facts.leaderTerms > 1 },
    {
      goal: 'a client did not learn what became of its write',
      when: ({ services }) => services.etcd.facts.unknownOperations > 0,
    },
  ],
};
