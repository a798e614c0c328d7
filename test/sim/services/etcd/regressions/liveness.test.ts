/** False positives of the liveness deadlines. Each condition lasts for longer than the rule's deadline. */
import { vi } from 'vitest';
import { nodeId } from '../../../../../core/base/ids.ts';
import { leaseCheckIntervalMs, nsPerMs } from '../../../../../core/limits.ts';
import { makeV2Request } from '../../../../../core/store/v2/request.ts';
import { defaultDiskLatency } from '../../../../../sim/world/disk/faults.ts';
import { disarm, grant, moveLeader, put, text } from '../../../../core/server/requests.ts';
import { type DirectedRun, testRegressions } from './directed_run.ts';

const lease = 7n;

/** Grants a lease, and waits until just before it expires. */
function awaitExpiry(run: DirectedRun): void {
  run.call(grant(lease, 2));
  run.call(put('a', 'v', lease));
  run.sleep((run.state(1).lessor.lookup(lease)?.expiryMs ?? 0) - run.nowMs - 50);
}

/**
 * Whether the lease still exists after a fault-free time that is shorter than the leader's retry interval.
 */
function survivesRevoke(run: DirectedRun): boolean {
  run.sleep(2000);
  const expiryMs = run.state(1).lessor.lookup(lease)?.expiryMs ?? -Infinity;
  return run.cluster.calm.allCalmSinceNs() / nsPerMs < expiryMs && expiryMs < run.nowMs - 2000;
}

/** Returns a function that tells whether the leader has taken the lease from its queue, to revoke it. */
function observeRevoke(run: DirectedRun): () => boolean {
  const { mock } = vi.spyOn(run.state(1).lessor, 'takeExpired');
  return () => mock.results.some((result) => result.type === 'return' && result.value.includes(lease));
}

/** Returns the longest time for which a watch has received nothing. */
function watchSilenceMs({ cluster, nowMs }: DirectedRun): number {
  return (
    nowMs -
    Math.min(...cluster.history.watches.map(({ responses }) => responses.at(-1)?.ns ?? Infinity)) / nsPerMs
  );
}

testRegressions([
  {
    condition: 'a request to move the leader waits for its token on a member that has not yet enabled auth',
    reach(run) {
      run.electFirst();
      run.nemesis.partitionOneWay([1], [3], ['MsgApp']);
      run.enableAuth();
      run.start(({ etcd }) => etcd.call(moveLeader(2), { endpoint: nodeId(3) }));
      run.sleep(100);
      return run.process(3).openRequests.size === 1 && !run.state(3).auth.enabled;
    },
  },
  {
    condition: 'an auth change overtakes the leader’s revoke of a lease',
    etcd: { members: 1 },
    reach(run) {
      run.electFirst();
      run.enableAuth();
      const { mock: leaseChecks } = vi.spyOn(run.state(1).lessor, 'takeExpired');
      awaitExpiry(run);
      const nextCheckMs = (leaseChecks.lastCall?.[0] ?? 0) / nsPerMs + leaseCheckIntervalMs;
      run.sleep(Math.max(0, nextCheckMs - run.nowMs - 5));
      // An auth change is in flight from now on, because no sync is this fast. So the revoke carries an
      // outdated auth revision.
      const stepMs = defaultDiskLatency.syncMinNs / nsPerMs;
      const isRevoking = observeRevoke(run);
      for (let i = 0; i < (2 * leaseCheckIntervalMs) / stepMs && !isRevoking(); i++) {
        run.submit({ kind: 'role_add', role_add: { name: text(`role${i}`) } });
        run.sleep(stepMs);
      }
      return isRevoking() && survivesRevoke(run);
    },
  },
  {
    condition: 'Raft drops the leader’s revoke of a lease, and another lease expires before the retry',
    etcd: { knobs: { leaseRevokesPendingMax: 1 } },
    reach(run) {
      run.electFirst();
      run.call(grant(lease + 1n, 5));
      awaitExpiry(run);
      // A leader drops proposals until its transfer times out.
      run.nemesis.partitionOneWay([1], [2], ['MsgTimeoutNow']);
      run.nemesis.sendAdmin('moveLeader', 2, 1);
      run.until(observeRevoke(run));
      run.sleep(4000);
      const { lessor } = run.state(1);
      return lessor.has(lease) && !lessor.has(lease + 1n);
    },
  },
  {
    condition: 'a short alarm rejects the leader’s revoke of a lease',
    etcd: { members: 1 },
    reach(run) {
      run.electFirst();
      awaitExpiry(run);
      run.submit({ kind: 'alarm', alarm: { action: 'ACTIVATE', alarm: 'CORRUPT', memberID: 1n } });
      run.until(observeRevoke(run));
      run.submit(disarm('CORRUPT', 1));
      return survivesRevoke(run);
    },
  },
  {
    condition: 'a leader that stops on a stalled disk never ends its leadership transfer',
    // The stop gives up waiting before Raft would abort the transfer.
    etcd: { requestTimeoutMs: 300 },
    reach(run) {
      run.electFirst();
      run.nemesis.stallDisk(1);
      run.nemesis.flood(1, 1);
      run.nemesis.sendAdmin('moveLeader', 2, 1);
      run.nemesis.stop(1);
      run.sleep(5000);
      const { role, isStopping, transferee } = run.member(1);
      return role === 'leader' && isStopping && transferee !== 0;
    },
  },
  {
    condition: 'faults drop every attempt of a member to publish its name, while a quorum is healthy',
    etcd: { members: 5 },
    reach(run) {
      run.nemesis.crash(5);
      run.electFirst();
      run.nemesis.partitionOneWay([5], [1], ['MsgProp']);
      run.nemesis.restart(5);
      run.sleep(18_000);
      const { serves, config } = run.process(5);
      return serves && run.state(5).membership.get(config.id)?.clientUrls.length === 0;
    },
  },
  {
    condition: 'at every poll, another v2 call is within a tick of being timed out',
    etcd: { requestTimeoutMs: 500 },
    reach(run) {
      run.electFirst();
      run.nemesis.partitionOneWay([2, 3], [1], ['MsgProp']);
      const followers = [run.process(2), run.process(3)];
      const request = makeV2Request({ method: text('PUT'), path: text('/1/a') });
      let late = followers;
      for (let call = 1; call <= 20; call++) {
        // Each call's timeout ends just before a poll. The member notices that at its next tick.
        run.sleep(run.cluster.liveness.nextNs / nsPerMs - run.nowMs - 1);
        for (const follower of followers) follower.v2Request(call, request, () => undefined);
        const { nextNs } = run.cluster.liveness;
        run.until(() => run.cluster.liveness.nextNs > nextNs);
        const isLate = ({ arrivedNs }: { arrivedNs: number }) => arrivedNs / nsPerMs + 500 <= run.nowMs;
        if (call > 10) late = late.filter(({ openV2Calls }) => [...openV2Calls.values()].some(isLate));
      }
      return late.length > 0;
    },
  },
  {
    condition: 'messages wait behind a late one after their link is fast again',
    scenario: { clients: 4 },
    reach(run) {
      run.electFirst();
      run.nemesis.link([2], [1], { delayMinMs: 4000 });
      run.sleep(500);
      run.nemesis.link([2], [1], {});
      run.sleep(1500);
      // Send several requests, because a link lets a few messages overtake.
      for (const client of [1, 2, 3, 4])
        run.start(({ etcd }) => etcd.call(put('a'), { endpoint: nodeId(2) }), client);
      run.sleep(1000);
      return run.process(2).openRequests.size > 0;
    },
  },
  {
    condition: 'a lagging watcher gets no progress notification',
    etcd: {
      members: 1,
      knobs: { watchProgressIntervalMs: 500, watchSyncIntervalMs: 1000, watchersPerSync: 1 },
    },
    reach(run) {
      run.electFirst();
      run.call(put('other'));
      for (let i = 0; i < 12; i++)
        run.perform(({ etcd }) => etcd.watch({ key: text('a'), start_revision: 1, progress_notify: true }));
      run.sleep(9000);
      return run.state(1).watches.unsyncedCount > 0 && watchSilenceMs(run) > 8000;
    },
  },
  {
    condition:
      'a watch that resumes on an idle store starts in the future, and gets no progress notification',
    etcd: { members: 1, knobs: { watchProgressIntervalMs: 500 } },
    reach(run) {
      run.electFirst();
      run.perform(({ etcd }) => etcd.watch({ key: text('a'), progress_notify: true }));
      run.sleep(100);
      run.call(put('a'));
      run.sleep(100);
      run.nemesis.crash(1);
      run.nemesis.restart(1);
      run.sleep(12_000);
      const { watches, store } = run.state(1);
      const [watcher] = watches.watchers();
      return watcher?.startRevision === store.currentRevision + 1 && watchSilenceMs(run) > 8000;
    },
  },
  {
    condition: 'a watch stays on the machine of a member that lost power and was removed',
    etcd: { members: 3, knobs: { watchProgressIntervalMs: 500 } },
    reach(run) {
      run.electFirst();
      run.sleep(6000);
      run.perform(({ etcd }) => etcd.watch({ key: text('a'), progress_notify: true }));
      run.sleep(1000);
      const lost = [1, 2, 3].find((each) => [...run.state(each).watches.watchers()].length > 0) ?? 0;
      const other = (lost % 3) + 1;
      run.nemesis.crash(lost);
      run.sleep(8000);
      run.perform(() => run.nemesis.admin('removeMember', lost, other));
      run.sleep(12_000);
      return !run.cluster.members.includes(lost) && watchSilenceMs(run) > 16_000;
    },
  },
]);
