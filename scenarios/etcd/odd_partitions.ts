import { etcd, type EtcdNemesis, type EtcdScenario } from '../../sim/services/etcd/service.ts';
import type { Script } from '../../sim/world/script.ts';
import { mixedRegisters, registers } from '../workloads/registers.ts';

const overBridge = 'a write was committed over a bridge between two halves';
const inThree = 'three groups without a majority committed nothing until they met again';
const inRing =
  'members in a ring, each of which reached only two others, elected nobody or a leader that committed';

/** What any member knows to be committed. */
function committed(story: EtcdNemesis): number {
  return Math.max(...story.members.map((member) => story.commitIndex(member)));
}

/** Three of five are a majority, but no member of the ring sees more than its neighbours: still enough for a leader. */
function* ring(story: EtcdNemesis): Script {
  const before = committed(story);
  story.ring();
  yield* story.sleepBetween(1500, 4000);
  if (committed(story) > before || story.leader() === 0) story.reached(inRing);
}

function* bridge(story: EtcdNemesis): Script {
  const [member = 1] = story.some(1);
  const before = committed(story);
  story.bridge(member);
  yield* story.sleepBetween(2500, 4000);
  if (committed(story) > before) story.reached(overBridge);
}

/** In groups of at most two of five, nothing can be committed. */
function* threeGroups(story: EtcdNemesis): Script {
  const [alone = 1, ...rest] = story.some(story.members.length);
  story.partition([alone], rest.slice(0, 2), rest.slice(2));
  // What was acknowledged before may still become known as committed.
  yield* story.sleep(500);
  const before = committed(story);
  yield* story.sleepBetween(1500, 3000);
  if (committed(story) === before) story.reached(inThree);
}

function* anySplit(story: EtcdNemesis): Script {
  story.split(story.random.between(2, 4));
  yield* story.sleepBetween(500, 3000);
}

const shapes = [ring, bridge, threeGroups, anySplit] as const;

export const oddPartitions: EtcdScenario = {
  name: 'odd-partitions',
  description:
    'The network falls apart in odd shapes: a ring in which each member reaches two others, two halves with a bridge, three groups without a majority.',
  machines: { etcd: etcd({ members: 5 }) },
  clients: 5,
  durationMs: 25_000,
  workload: registers(mixedRegisters),
  *nemesis(story) {
    yield* story.untilLeader();
    for (;;) {
      yield* story.random.pick(shapes)(story);
      story.heal();
      yield* story.sleepBetween(300, 1500);
    }
  },
  sometimes: [{ goal: overBridge }, { goal: inThree }, { goal: inRing }],
};
