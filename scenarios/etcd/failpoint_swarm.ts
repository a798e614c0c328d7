import { etcd, type EtcdNemesis, type EtcdScenario } from '../../sim/services/etcd/service.ts';
import { subjects } from '../listing/subjects.ts';
import { etcdMixes, etcdTraffic, etcdTrafficRange } from '../workloads/etcd_traffic.ts';
import { roles } from '../workloads/traffic.ts';
import { compactor, watchReaders } from '../workloads/watch_readers.ts';

const crashed = 'a member crashed at an armed failpoint';
const caughtUp = 'a member that had crashed at a failpoint caught up';
const several = 'members crashed at three different failpoints in one run';

/**
 * A probability of 1 in 4, used twice, as in FoundationDB's buggify: to choose which failpoints are enabled
 * in a run, and to decide whether an enabled failpoint fires each time that it is reached.
 */
const probability = [1, 4] as const;

/** Draws how many times execution passes the failpoint before it fires. */
function drawSkippedHits(nemesis: EtcdNemesis): number {
  let hits = 0;
  while (!nemesis.random.chance(...probability)) hits++;
  return hits;
}

export const failpointSwarm: EtcdScenario = {
  name: 'failpoint-swarm',
  subject: subjects.crashes,
  description:
    'Each seed arms about a quarter of all failpoints. One hit in four crashes the member at that point.',
  machines: {
    etcd: etcd({
      members: 3,
      snapshotCount: 40,
      catchUpEntries: 3,
      compactionBatchLimit: 20,
      leaseCheckpoints: true,
    }),
  },
  clients: 6,
  durationMs: 25_000,
  workload: roles(
    [
      { clients: 1, workload: compactor() },
      { clients: 2, workload: watchReaders(etcdTrafficRange) },
    ],
    etcdTraffic({ mix: etcdMixes.EtcdPutDeleteLease, pauseMeanMs: 20 }),
  ),
  *nemesis(nemesis) {
    const sites = nemesis.failpointSites();
    const armed = sites.filter(() => nemesis.random.chance(...probability));
    yield* nemesis.untilLeader();
    const seen = new Set<string>();
    for (;;) {
      yield* nemesis.sleepBetween(100, 1000);
      const member = nemesis.random.pick(nemesis.members);
      const site = armed.length === 0 ? nemesis.random.pick(sites) : nemesis.random.pick(armed);
      nemesis.failpoint(member, site, drawSkippedHits(nemesis));
      // Make the member lag, because only a lagging member reaches the snapshot failpoints.
      if (nemesis.random.chance(1, 4)) {
        nemesis.isolate(member);
        yield* nemesis.sleepBetween(300, 1200);
        nemesis.heal();
      }
      if (!(yield* nemesis.until(() => !nemesis.isUp(member), 1500))) continue;
      nemesis.reached(crashed);
      seen.add(site);
      if (seen.size === 3) nemesis.reached(several);
      yield* nemesis.sleepBetween(20, 600);
      nemesis.restart(member);
      if (yield* nemesis.untilCaughtUp(member, 2000)) nemesis.reached(caughtUp);
    }
  },
  sometimes: { [crashed]: 'reported', [caughtUp]: 'reported', [several]: 'reported' },
};
