import { etcd, type EtcdNemesis, type EtcdScenario } from '../../sim/services/etcd/service.ts';
import type { Script } from '../../sim/world/script.ts';
import { subjects } from '../listing/subjects.ts';
import { mixedRegisters, registers } from '../workloads/registers.ts';

const overBridge = 'a write was committed over a bridge between two halves';
const inThree = 'three groups without a majority committed nothing until the partition healed';
const inRing = 'a ring, in which each member reached only two others, had no leader or kept committing';

/** Returns the highest commit index of any member. */
function committed(nemesis: EtcdNemesis): number {
  return Math.max(...nemesis.members.map((member) => nemesis.commitIndex(member)));
}

/**
 * Partitions the cluster into a ring, in which each member reaches only its two neighbours. In a cluster of
 * five, a member and its neighbours are still a majority.
 */
function* ring(nemesis: EtcdNemesis): Script {
  const before = committed(nemesis);
  nemesis.ring();
  yield* nemesis.sleepBetween(1500, 4000);
  if (committed(nemesis) > before || nemesis.leader() === 0) nemesis.reached(inRing);
}

function* bridge(nemesis: EtcdNemesis): Script {
  const [member = 1] = nemesis.some(1);
  const before = committed(nemesis);
  nemesis.bridge(member);
  yield* nemesis.sleepBetween(2500, 4000);
  if (committed(nemesis) > before) nemesis.reached(overBridge);
}

/** Splits five members into groups of at most two, so that nothing can commit. */
function* threeGroups(nemesis: EtcdNemesis): Script {
  const [alone = 1, ...rest] = nemesis.some(nemesis.members.length);
  nemesis.partition([alone], rest.slice(0, 2), rest.slice(2));
  // Wait before reading the commit index, because entries acknowledged before the partition may still be
  // committed.
  yield* nemesis.sleep(500);
  const before = committed(nemesis);
  yield* nemesis.sleepBetween(1500, 3000);
  if (committed(nemesis) === before) nemesis.reached(inThree);
}

function* anySplit(nemesis: EtcdNemesis): Script {
  nemesis.split(nemesis.random.between(2, 4));
  yield* nemesis.sleepBetween(500, 3000);
}

const shapes = [ring, bridge, threeGroups, anySplit] as const;

export const oddPartitions: EtcdScenario = {
  name: 'odd-partitions',
  subject: subjects.network,
  description:
    'The network is partitioned in unusual shapes: a ring, two halves joined by a bridge member, and three groups without a majority.',
  machines: { etcd: etcd({ members: 5 }) },
  clients: 5,
  durationMs: 25_000,
  workload: registers(mixedRegisters),
  *nemesis(nemesis) {
    yield* nemesis.untilLeader();
    for (;;) {
      yield* nemesis.random.pick(shapes)(nemesis);
      nemesis.heal();
      yield* nemesis.sleepBetween(300, 1500);
    }
  },
  sometimes: { [overBridge]: 'reported', [inThree]: 'reported', [inRing]: 'reported' },
};
