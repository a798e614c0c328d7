import { etcd, type EtcdNemesis, type EtcdScenario } from '../../sim/services/etcd/service.ts';
import type { Script } from '../../sim/world/script.ts';
import { subjects } from '../listing/subjects.ts';
import {
  handOverMs,
  checkLeaseLifetimes,
  lateRenewals,
  leasesOneByOne,
  leasesTogether,
  expiryWatcher,
} from '../workloads/lease_handovers.ts';
import { roles } from '../workloads/traffic.ts';
import { atEnd } from '../workloads/goals.ts';
import { hasLogged } from '../workloads/client_logs.ts';

const parts = 3;
const restarted = 'a follower was restarted';
const stalled = 'nothing was committed for a while, and the leader stayed';

function* restartFollower(nemesis: EtcdNemesis): Script {
  const [follower = 0] = nemesis.some(1, nemesis.followers());
  yield* nemesis.bounce(follower, nemesis.random.between(50, 500));
  if (yield* nemesis.untilCaughtUp(follower, 2000)) nemesis.reached(restarted);
}

/**
 * Holds back the followers' append responses for a while, so that the leader keeps its leadership but cannot
 * commit anything.
 */
function* stallCommits(nemesis: EtcdNemesis): Script {
  const leader = yield* nemesis.untilLeader();
  if (leader === 0) return;
  const followers = nemesis.others(leader);
  nemesis.hold(followers, [leader], ['MsgAppResp']);
  yield* nemesis.sleepBetween(300, 900);
  if (nemesis.leader() === leader) nemesis.reached(stalled);
  nemesis.release(followers, [leader]);
}

function* transferLeadership(nemesis: EtcdNemesis): Script {
  const leader = yield* nemesis.untilLeader();
  if (leader === 0 || nemesis.members.length === 1) return;
  yield* nemesis.admin('moveLeader', nemesis.random.pick(nemesis.others(leader)), leader);
}

export const leaseHandOvers: EtcdScenario = {
  name: 'lease-handovers',
  subject: subjects.leasesAndWatches,
  description:
    'Leases expire during repeated leadership transfers, follower restarts and commit stalls. With TTL checkpoints in the log, no lease may live forever.',
  machines: {
    etcd: etcd({
      members: 3,
      needs: ['leaseCheckpointMs'],
      leaseCheckpoints: true,
      leaseCheckpointMs: 1000,
      persistLeaseCheckpoints: true,
    }),
  },
  clients: 6,
  durationMs: 50_000,
  workload: roles(
    [
      { clients: 1, workload: expiryWatcher() },
      { clients: 2, workload: leasesOneByOne() },
      { clients: 1, workload: leasesTogether() },
    ],
    lateRenewals(),
  ),
  *nemesis(nemesis) {
    yield* nemesis.untilLeader();
    for (;;) {
      // Wait at least `handOverMs` between leadership transfers, because the check's limit on lease lifetime
      // assumes that.
      for (let part = 1; part <= parts; part++) {
        yield* nemesis.sleepBetween(handOverMs / parts, handOverMs / parts + 400);
        if (part < parts) yield* nemesis.random.pick([restartFollower, stallCommits, stallCommits])(nemesis);
      }
      yield* transferLeadership(nemesis);
    }
  },
  check: checkLeaseLifetimes,
  sometimes: {
    [restarted]: 'reported',
    [stalled]: 'reported',
    'a lease ended': atEnd(hasLogged('ended')),
    'the leader changed': atEnd(({ services }) => services.etcd.facts.leaderTerms > 1),
  },
};
