import { etcd, type EtcdNemesis, type EtcdScenario } from '../../sim/services/etcd/service.ts';
import type { Script } from '../../sim/world/script.ts';
import { etcdMixes, etcdTraffic, etcdTrafficRange } from '../workloads/etcd_traffic.ts';
import { roles } from '../workloads/traffic.ts';
import { compactor, watchReaders } from '../workloads/watch_readers.ts';

const readers = 3;
const notRead = 'a client read nothing of its stream for a while';
const nonsense = 'a client asked for a watch from a negative revision';
/** Until then the whole history can be watched. */
const compactedFromMs = 6000;

function* slowDown(story: EtcdNemesis): Script {
  const reader = story.random.between(1, readers);
  const stops = story.random.chance(1, 2);
  story.slowClient(reader, stops || { takeEveryMs: story.random.between(5, 60) });
  yield* story.sleepBetween(500, 2500);
  if (stops) story.reached(notRead);
  const ends = story.some(story.random.below(2));
  for (const member of ends) story.crash(member, 'keep', true);
  story.slowClient(reader, false);
  for (const member of ends) story.restart(member);
}

/** Its clients stay with it, while the others throw away the log that it lacks. */
function* cutOffUntilSnapshot(story: EtcdNemesis): Script {
  const leader = yield* story.untilLeader();
  const away = story.random.pick(story.others(leader));
  story.isolate(away);
  yield* story.until(() => story.commitIndex(leader) > story.commitIndex(away) + 60, 2500);
  story.heal();
  yield* story.untilCaughtUp(away, 2000);
}

export const slowReaders: EtcdScenario = {
  name: 'slow-readers',
  description:
    'Clients watch from the past and the future, read their streams slowly or not at all for a while, and stay with members that are cut off until only a snapshot brings them back; later the history is compacted, too.',
  machines: {
    etcd: etcd({
      members: 3,
      membersMin: 2,
      // Answers come in fragments, so that a stream which is not read stops in the midst of one.
      snapshotCount: 30,
      catchUpEntries: 3,
      watchResponseBytesMax: 200,
    }),
  },
  clients: readers + 3,
  durationMs: 16_000,
  workload: roles(
    [
      {
        clients: readers,
        workload: watchReaders({
          ...etcdTrafficRange,
          watchMeanMs: 4000,
          stays: true,
          asksNonsense: true,
          joining: 3,
        }),
      },
      {
        clients: 1,
        workload: function* (client) {
          yield* client.sleep(compactedFromMs);
          yield* compactor()(client);
        },
      },
    ],
    etcdTraffic({ mix: etcdMixes.EtcdPut, pauseMeanMs: 20 }),
  ),
  *nemesis(story) {
    yield* story.untilLeader();
    for (;;) {
      yield* story.sleepBetween(200, 800);
      yield* story.random.pick([slowDown, cutOffUntilSnapshot])(story);
    }
  },
  sometimes: [
    { goal: notRead },
    { goal: nonsense, when: ({ notes }) => notes.some(({ topic }) => topic === 'nonsense') },
    {
      goal: 'a snapshot replaced a member under its watchers',
      when: ({ services }) => services.etcd.facts.snapshotsInstalled > 0,
    },
  ],
};
