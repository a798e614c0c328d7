import { nsPerMs } from '../../core/limits.ts';
import { etcd, type EtcdNemesis, type EtcdScenario } from '../../sim/services/etcd/service.ts';
import type { Script } from '../../sim/world/script.ts';
import { subjects } from '../listing/subjects.ts';
import { mixedRegisters, registers } from '../workloads/registers.ts';
import { atEnd } from '../workloads/goals.ts';

const overwritten = 'entries of one leader were overwritten by another';

/**
 * Lets the leader replicate to one follower only, by dropping its appends to the other followers. Usually
 * also partitions those followers from the leader and that one follower.
 */
function* replicateToMinority(nemesis: EtcdNemesis): Script {
  const leader = yield* nemesis.untilLeader();
  if (leader === 0) return;
  const [ally = 1, ...far] = nemesis.random.shuffle(nemesis.others(leader));
  nemesis.partitionOneWay([leader, ...far], far, ['MsgApp']);
  yield* nemesis.sleepBetween(50, 600);
  if (nemesis.random.chance(2, 3)) nemesis.partition([leader, ally], far);
  // The remaining members may elect a new leader. Its heartbeats get through to them, but its appends are
  // dropped.
  yield* nemesis.untilLeader(4000, leader);
  yield* nemesis.sleepBetween(50, 600);
  nemesis.heal();
}

/** Isolates the leader until a new one is elected. Often partitions the new leader right away too. */
function* replaceLeader(nemesis: EtcdNemesis): Script {
  const leader = nemesis.leader();
  if (leader === 0) return;
  nemesis.isolate(leader);
  const next = yield* nemesis.untilLeader(4000, leader);
  yield* nemesis.sleepBetween(1, 400);
  nemesis.heal();
  if (next === 0 || nemesis.random.chance(1, 3)) return;
  const [ally = next] = nemesis.some(1, nemesis.others(next, leader));
  const gone = nemesis.random.chance(1, 2) ? [next] : [next, ally];
  nemesis.partition(gone, nemesis.others(...gone));
  yield* nemesis.sleepBetween(500, 3500);
  nemesis.heal();
}

function* leaderDown(nemesis: EtcdNemesis): Script {
  const leader = nemesis.leader();
  if (leader !== 0) yield* nemesis.bounce(leader, nemesis.random.between(100, 2500));
}

export const oneEntryAtATime: EtcdScenario = {
  name: 'one-entry-at-a-time',
  subject: subjects.network,
  description:
    'Replication sends one entry per append over slow links, while successive leaders are left in a minority, lose their appends or crash.',
  machines: {
    etcd: etcd({
      members: 5,
      messageBytesMax: 1,
      snapshotCount: 100,
      catchUpEntries: 20,
      builtInOnly: 'it drops appends by type, which upstream sends within TCP streams',
    }),
  },
  clients: 5,
  durationMs: 40_000,
  links: { delayMinNs: 10 * nsPerMs, delayMeanNs: 15 * nsPerMs },
  workload: registers({ ...mixedRegisters, pauseMeanMs: 120 }),
  *nemesis(nemesis) {
    yield* nemesis.untilLeader();
    for (;;) {
      yield* nemesis.sleepBetween(100, 1500);
      yield* replicateToMinority(nemesis);
      if (nemesis.random.chance(3, 4)) yield* replaceLeader(nemesis);
      else yield* leaderDown(nemesis);
    }
  },
  sometimes: {
    [overwritten]: atEnd(({ services }) => services.etcd.facts.truncatedEntries > 0),
    'three leaders were elected in one run': atEnd(({ services }) => services.etcd.facts.leaderTerms > 2),
  },
};
