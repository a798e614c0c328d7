import { describe, expect, it } from 'vitest';
import { bytes, prefixRange } from '../../../../core/client/keys.ts';
import { type FailpointSite, failpointSites } from '../../../../core/server/config.ts';
import type { LeaseId } from '../../../../core/store/mvcc/revision.ts';
import { etcdMixes, etcdTraffic } from '../../../../scenarios/workloads/etcd_traffic.ts';
import { roles } from '../../../../scenarios/workloads/traffic.ts';
import { runScenario } from '../../../../sim/run/run.ts';
import type { EtcdScenario } from '../../../../sim/services/etcd/service.ts';
import type { WorkloadClient } from '../../../../sim/services/etcd/workload/scenario.ts';
import { eventsOfKind } from '../../../../sim/trace/trace.ts';
import type { Script } from '../../../../sim/world/script.ts';
import { earlyEtcd } from './early_etcd.ts';

/**
 * A workload of the operations that reach the rarer failpoints: leases, watches, compaction and
 * defragmentation.
 */
function* rare(client: WorkloadClient): Script {
  const { etcd } = client;
  const range = prefixRange(bytes('key'));
  let lease: LeaseId | null = null;
  for (;;) {
    if (lease === null) {
      const granted = yield* etcd.leaseGrant(1000);
      if (granted.status === 'ok') lease = granted.response.ID;
    }
    const now = yield* etcd.range({ ...range, count_only: true });
    const revision = now.status === 'ok' ? now.response.header.revision : 1;
    const watch = yield* etcd.watch({ ...range, start_revision: Math.max(1, revision - 20) });
    yield* watch.next(100);
    yield* watch.progress();
    yield* watch.next(100);
    if (lease !== null) {
      yield* etcd.leaseKeepAlive(lease);
      yield* etcd.leaseTimeToLive(lease, true);
    }
    yield* etcd.compact(revision);
    yield* etcd.call({ kind: 'defragment', defragment: {} });
    yield* watch.cancel();
    yield* client.sleep(150);
  }
}

const firstMembers = [1, 2, 3];
const addLearner = 'beforeApplyOneConfChange';

/**
 * The failpoints that each need a separate run, because reaching them takes long. Members can be added only
 * after the cluster has been stable for a while, and the log is kept for 30 s after a snapshot.
 */
const alone: readonly FailpointSite[] = [
  addLearner,
  'raftBeforeApplySnap',
  'applyBeforeOpenSnapshot',
  'applyAfterOpenSnapshot',
  'raftAfterApplySnap',
  'raftAfterWALRelease',
];
/** Whether only some members reach this failpoint, and only occasionally. */
function isRare(site: FailpointSite): boolean {
  return /^compact|^defrag|Watch|Progress|Lease|LeaderSend/.test(site);
}

/**
 * Returns a scenario that enables each failpoint in turn and restarts the member that crashes at it. If the
 * failpoint needs a snapshot, it first isolates a follower.
 */
function armed(sites: readonly FailpointSite[]): EtcdScenario {
  return {
    name: 'armed',
    description: 'Members crash at one failpoint after another.',
    machines: {
      etcd: earlyEtcd({
        members: 3,
        spares: 1,
        snapshotCount: 20,
        catchUpEntries: 2,
        compactionBatchLimit: 5,
      }),
    },
    clients: 5,
    durationMs: (sites.some(isRare) ? 5000 : sites.length === 1 ? 8000 : 2000) * sites.length + 4500,
    workload: roles(
      [{ clients: 2, workload: rare }],
      etcdTraffic({ mix: etcdMixes.EtcdPut, pauseMeanMs: 15 }),
    ),
    *nemesis(nemesis) {
      yield* nemesis.untilLeader();
      // Members are added only when all have been connected for 5 s.
      if (sites.includes(addLearner)) yield* nemesis.sleep(5500);
      for (const site of sites) {
        const leader = nemesis.leader();
        const [victim = 0] = nemesis.followers();
        if (alone.includes(site) && site !== addLearner) {
          nemesis.isolate(victim);
          yield* nemesis.sleep(1500);
        }
        // Enable a frequently reached failpoint on one member only. Enable a rare one on all members, because
        // any of them may be the one to reach it.
        const armedOnes = isRare(site) ? firstMembers : [victim];
        for (const member of armedOnes) nemesis.failpoint(member, site);
        nemesis.heal();
        if (site === addLearner) yield* nemesis.addMember(4, 'addLearner');
        yield* nemesis.until(() => firstMembers.some((member) => !nemesis.isUp(member)), 6000);
        // On the other members, it would fire later, and end the wait for the next failpoint.
        nemesis.disarmFailpoints(armedOnes);
        yield* nemesis.sleep(100);
        for (const member of firstMembers) nemesis.restart(member);
        if (isRare(site) || leader === 0) yield* nemesis.untilLeader();
      }
    },
  };
}

/**
 * The failpoints that are not tested here, because they need a run of several minutes or a client that never
 * reads. test/core/server/failpoints.test.ts covers them.
 */
const elsewhere: readonly FailpointSite[] = ['beforeCheckpointInLeaseRenew', 'beforeMoveVictims'];
const reachable = failpointSites.filter((site) => !elsewhere.includes(site) && !alone.includes(site));
const groups: (readonly FailpointSite[])[] = alone.map((site) => [site]);
for (let from = 0; from < reachable.length; from += 6) groups.push(reachable.slice(from, from + 6));

describe('every failpoint', () => {
  it('has a unique name', () => {
    expect(new Set(failpointSites).size).toBe(failpointSites.length);
  });

  it.each(groups.map((sites) => ({ sites })))(
    'is reached and crashes the member without data loss: $sites',
    ({ sites }) => {
      const { info, trace } = runScenario({ scenario: armed(sites), seed: '1' });
      const texts = eventsOfKind(trace, 'note').map((row) => trace.text(row, 0));
      const ended = sites.filter((site) =>
        texts.some((text) => text.endsWith(`crashed at failpoint ${site}`)),
      );
      expect(ended).toEqual(sites);
      expect(info.verdict.violations.map(({ message }) => message)).toEqual([]);
      expect(info.verdict.passed).toBe(true);
      const recorded = info.faultSchedule.filter(({ kind }) => kind === 'failpoint');
      expect(recorded.length).toBeGreaterThanOrEqual(sites.length);
    },
  );

  it('is recorded and replayed', () => {
    const scenario = armed(['raftBeforeSave', 'afterCommit']);
    const { info } = runScenario({ scenario, seed: '2' });
    const again = runScenario({ scenario, seed: '2', faultSchedule: info.faultSchedule });
    expect(again.info.digest).toBe(info.digest);
  });
});
