import { etcd, type EtcdNemesis, type EtcdScenario } from '../../sim/services/etcd/service.ts';
import { usualDisk } from '../../sim/faults/nemesis.ts';
import type { Script } from '../../sim/world/script.ts';
import { subjects } from '../listing/subjects.ts';
import { mixedRegisters, registers } from '../workloads/registers.ts';
import { atEnd } from '../workloads/goals.ts';

type FaultScript = (nemesis: EtcdNemesis) => Script;

function* crashes(nemesis: EtcdNemesis): Script {
  const [victim = 1] = nemesis.some(1);
  if (nemesis.isUp(victim)) yield* nemesis.bounce(victim, nemesis.random.between(20, 2500));
}

function* pauses(nemesis: EtcdNemesis): Script {
  const [victim = 1] = nemesis.some(1);
  nemesis.pause(victim);
  yield* nemesis.sleepBetween(20, 3000);
  nemesis.resume(victim);
}

function* partitions(nemesis: EtcdNemesis): Script {
  const side = nemesis.some(nemesis.random.between(1, nemesis.members.length - 1));
  if (nemesis.random.chance(1, 3)) nemesis.partitionOneWay(side, nemesis.others(...side));
  else nemesis.partition(side, nemesis.others(...side));
  yield* nemesis.sleepBetween(100, 4000);
  nemesis.heal();
}

function* holds(nemesis: EtcdNemesis): Script {
  const side = nemesis.some(nemesis.random.between(1, 2));
  nemesis.hold(side, nemesis.others(...side));
  yield* nemesis.sleepBetween(50, 2500);
  nemesis.heal();
}

function* storms(nemesis: EtcdNemesis): Script {
  nemesis.links({
    lossPer10k: nemesis.random.below(2500),
    duplicatePer10k: nemesis.random.below(2500),
    reorderPer10k: nemesis.random.below(10_000),
    delayMeanMs: nemesis.random.between(1, 60),
  });
  yield* nemesis.sleepBetween(500, 4000);
  nemesis.links({});
}

function* slowDisks(nemesis: EtcdNemesis): Script {
  const [victim = 1] = nemesis.some(1);
  nemesis.slowDisk(victim, { syncMinMs: 5, syncMeanMs: nemesis.random.between(10, 400) });
  yield* nemesis.sleepBetween(500, 3000);
  nemesis.slowDisk(victim, usualDisk);
}

const faults: readonly FaultScript[] = [crashes, pauses, partitions, holds, storms, slowDisks];

export const everythingAtOnce: EtcdScenario = {
  name: 'everything-at-once',
  subject: subjects.mixed,
  description:
    'Each seed draws about half of the fault families (crashes, pauses, partitions, held links, bad links, slow disks) and mixes them.',
  machines: { etcd: etcd({ members: 5 }) },
  clients: 5,
  durationMs: 30_000,
  workload: registers(mixedRegisters),
  *nemesis(nemesis) {
    const drawn = faults.filter(() => nemesis.random.chance(1, 2));
    const families = drawn.length > 0 ? drawn : faults;
    for (;;) {
      yield* nemesis.sleepBetween(50, 1500);
      yield* nemesis.random.pick(families)(nemesis);
    }
  },
  sometimes: {
    'the leader changed': atEnd(({ services }) => services.etcd.facts.leaderTerms > 1),
    'a write had an unknown outcome': atEnd(({ services }) => services.etcd.facts.unknownOperations > 0),
  },
};
