import { etcd, type EtcdNemesis, type EtcdScenario } from '../../sim/services/etcd/service.ts';
import { usualDisk } from '../../sim/faults/nemesis.ts';
import type { DiskFaultSettings } from '../../sim/world/disk/faults.ts';
import type { Script } from '../../sim/world/script.ts';
import { subjects } from '../listing/subjects.ts';
import { mixedRegisters, registers } from '../workloads/registers.ts';
import { atEnd } from '../workloads/goals.ts';

const recovered = 'a member whose disk had failed restarted and caught up';
const forbidden = 'the fault atlas refused a fault because too many disks were damaged';

type FaultScript = (nemesis: EtcdNemesis) => Script;

/**
 * Returns a script that injects the faults from `draw` on one disk for a while, then clears them. It usually
 * also restarts the member, in case the faults stopped it.
 */
function badDisk(draw: (nemesis: EtcdNemesis) => DiskFaultSettings): FaultScript {
  return function* (nemesis) {
    const [victim = 1] = nemesis.some(1);
    if (!nemesis.diskFaults(victim, draw(nemesis))) {
      nemesis.reached(forbidden);
      return;
    }
    if (nemesis.random.chance(1, 3)) yield* nemesis.bounce(victim, nemesis.random.between(20, 500));
    yield* nemesis.sleepBetween(200, 3000);
    const stopped = !nemesis.isUp(victim);
    nemesis.diskFaults(victim, {});
    if (nemesis.random.chance(1, 4)) return;
    nemesis.restart(victim);
    if ((yield* nemesis.untilCaughtUp(victim, 4000)) && stopped) nemesis.reached(recovered);
  };
}

function* stalls(nemesis: EtcdNemesis): Script {
  const [victim = 1] = nemesis.some(1);
  if (!nemesis.stallDisk(victim)) return;
  if (nemesis.random.chance(1, 3)) yield* nemesis.bounce(victim, nemesis.random.between(20, 500));
  yield* nemesis.sleepBetween(50, 2500);
  nemesis.releaseDisk(victim);
}

function* slowness(nemesis: EtcdNemesis): Script {
  const [victim = 1] = nemesis.some(1);
  nemesis.slowDisk(victim, { syncMinMs: 1, syncMeanMs: nemesis.random.between(5, 300) });
  yield* nemesis.sleepBetween(500, 3000);
  nemesis.slowDisk(victim, usualDisk);
}

function* rot(nemesis: EtcdNemesis): Script {
  const [victim = 1] = nemesis.some(1);
  if (!nemesis.rotDisk(victim, { bits: nemesis.random.between(1, 3) })) {
    nemesis.reached(forbidden);
    return;
  }
  yield* nemesis.bounce(victim, nemesis.random.between(20, 1000));
}

function* swaps(nemesis: EtcdNemesis): Script {
  const [one = 1, two = 2] = nemesis.some(2);
  for (const member of [one, two]) nemesis.crash(member);
  const swapped = nemesis.swapDisks(one, two);
  for (const member of [one, two]) nemesis.restart(member);
  yield* nemesis.sleepBetween(100, 1000);
  if (swapped) nemesis.swapDisks(one, two);
  for (const member of [one, two]) nemesis.restart(member);
}

function* wipes(nemesis: EtcdNemesis): Script {
  const [victim = 1] = nemesis.some(1);
  nemesis.crash(victim);
  yield* nemesis.sleepBetween(20, 500);
  nemesis.wipeDisk(victim);
  nemesis.restart(victim);
}

function* powerCuts(nemesis: EtcdNemesis): Script {
  const victims = nemesis.random.chance(1, 4) ? nemesis.members : nemesis.some(nemesis.random.between(1, 3));
  for (const member of victims) nemesis.crash(member);
  yield* nemesis.sleepBetween(50, 800);
  for (const member of victims) nemesis.restart(member);
}

const faults: readonly FaultScript[] = [
  badDisk(() => ({ syncError: true })),
  badDisk(() => ({ readError: true })),
  badDisk((nemesis) => ({ writeErrorPer10k: nemesis.random.between(50, 2000) })),
  badDisk(() => ({ lyingSync: true })),
  badDisk(() => ({ lostDirectorySync: true, lostRename: true })),
  badDisk((nemesis) => ({ misdirectPer10k: nemesis.random.between(20, 500) })),
  badDisk((nemesis) => ({ staleReadPer10k: nemesis.random.between(500, 5000) })),
  badDisk((nemesis) => ({ bitRotPer10k: nemesis.random.between(20, 300) })),
  badDisk((nemesis) => ({ bytesPerSecond: nemesis.random.between(20_000, 500_000) })),
  function* fills(nemesis) {
    const [victim = 1] = nemesis.some(1);
    if (!nemesis.fillDisk(victim, nemesis.random.below(10_000))) return;
    yield* nemesis.sleepBetween(200, 3000);
    nemesis.diskFaults(victim, {});
    nemesis.restart(victim);
  },
  stalls,
  slowness,
  rot,
  swaps,
  wipes,
];

export const diskSwarm: EtcdScenario = {
  name: 'disk-swarm',
  subject: subjects.disks,
  description:
    'Each seed picks about half of the disk fault types and mixes them with power losses, never more than the cluster can recover from.',
  machines: { etcd: etcd({ members: 6, membersMin: 2 }) },
  clients: 5,
  durationMs: 30_000,
  workload: registers({ ...mixedRegisters, pauseMeanMs: 30 }),
  *nemesis(nemesis) {
    const drawn = faults.filter(() => nemesis.random.chance(1, 2));
    const families = [powerCuts, ...(drawn.length > 0 ? drawn : faults)];
    yield* nemesis.untilLeader();
    for (;;) {
      yield* nemesis.sleepBetween(50, 1500);
      yield* nemesis.random.pick(families)(nemesis);
    }
  },
  sometimes: {
    [recovered]: 'reported',
    [forbidden]: 'reported',
    'the leader changed': atEnd(({ services }) => services.etcd.facts.leaderTerms > 1),
  },
};
