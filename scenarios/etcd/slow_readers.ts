import { etcd, type EtcdNemesis, type EtcdScenario } from '../../sim/services/etcd/service.ts';
import type { Script } from '../../sim/world/script.ts';
import { subjects } from '../listing/subjects.ts';
import { etcdMixes, etcdTraffic, etcdTrafficRange } from '../workloads/etcd_traffic.ts';
import { roles } from '../workloads/traffic.ts';
import { compactor, watchReaders } from '../workloads/watch_readers.ts';
import { atEnd } from '../workloads/goals.ts';
import { hasLogged } from '../workloads/client_logs.ts';

const readers = 3;
const notRead = 'a client stopped reading its stream for a while';
const negativeRevision = 'a client requested a watch from a negative revision';
/**
 * The virtual time at which the compacting client starts. Until then, watches can start from any past
 * revision.
 */
const compactedFromMs = 6000;

function* slowDown(nemesis: EtcdNemesis): Script {
  const reader = nemesis.random.between(1, readers);
  const stops = nemesis.random.chance(1, 2);
  nemesis.slowClient(reader, stops || { takeEveryMs: nemesis.random.between(5, 60) });
  yield* nemesis.sleepBetween(500, 2500);
  if (stops) nemesis.reached(notRead);
  const ends = nemesis.some(nemesis.random.below(2));
  for (const member of ends) nemesis.crash(member, 'keep', true);
  nemesis.slowClient(reader, false);
  for (const member of ends) nemesis.restart(member);
}

/** Isolates a follower until the entries it lacks are compacted. Its clients stay connected. */
function* isolateUntilSnapshot(nemesis: EtcdNemesis): Script {
  const leader = yield* nemesis.untilLeader();
  const away = nemesis.random.pick(nemesis.others(leader));
  nemesis.isolate(away);
  // The writers alone are too slow, because they keep waiting for the isolated member.
  nemesis.flood(leader, 40);
  yield* nemesis.until(() => nemesis.commitIndex(leader) > nemesis.commitIndex(away) + 60, 2500);
  nemesis.heal();
  yield* nemesis.untilCaughtUp(away, 2000);
}

export const slowReaders: EtcdScenario = {
  name: 'slow-readers',
  subject: subjects.leasesAndWatches,
  description:
    'Clients watch from past and future revisions, read their streams slowly or not at all, and stay connected to partitioned members that need a snapshot. Later the history is also compacted.',
  machines: {
    etcd: etcd({
      members: 3,
      membersMin: 2,
      // The small `watchResponseBytesMax` splits watch responses into fragments, so that a stream that is not
      // being read can stall in the middle of a response.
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
          triesNegativeRevision: true,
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
  *nemesis(nemesis) {
    yield* nemesis.untilLeader();
    for (;;) {
      yield* nemesis.sleepBetween(200, 800);
      yield* nemesis.random.pick([slowDown, isolateUntilSnapshot])(nemesis);
    }
  },
  sometimes: {
    [notRead]: 'reported',
    [negativeRevision]: atEnd(hasLogged('negative-revision')),
    'a member with active watchers installed a snapshot': atEnd(
      ({ services }) => services.etcd.facts.snapshotsInstalled > 0,
    ),
  },
};
