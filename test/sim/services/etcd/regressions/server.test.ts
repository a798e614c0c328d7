/** Bugs in detcd's own etcd that the catalogue found. */
import { expect, vi } from 'vitest';
import { nodeId } from '../../../../../core/base/ids.ts';
import { get, grant, keepAlive, put, text } from '../../../../core/server/requests.ts';
import { type DirectedRun, testRegressions } from './directed_run.ts';

testRegressions([
  {
    condition: 'a member crashes after an entry with more lease checkpoints than fit into a backend batch',
    etcd: {
      leaseCheckpoints: true,
      persistLeaseCheckpoints: true,
      leaseCheckpointMs: 5000,
      batchOperationsMax: 5,
      batchIntervalMs: 5000,
    },
    reach(run) {
      run.electFirst();
      for (let id = 1n; id <= 7n; id++) run.submit(grant(id, 60));
      run.sleep(500);
      // A new leader schedules the checkpoints of all leases for the same time.
      run.nemesis.sendAdmin('moveLeader', 2, 1);
      const entries = vi.spyOn(run.state(3).lessor, 'checkpoint').mock.calls;
      run.until(() => entries.length > 0);
      run.sleep(100);
      run.nemesis.crash(3, 'drop');
      return entries[0]?.[0].length === 7;
    },
  },
  {
    condition: 'a leader that has forgotten a checkpoint renews its lease, and another member takes over',
    etcd: { leaseCheckpoints: true, leaseCheckpointMs: 5000 },
    reach(run) {
      const remainingOn = (member: number) => run.state(member).lessor.lookup(7n)?.remainingTtl ?? 0;
      run.electFirst();
      run.call(grant(7n, 20));
      run.until(() => remainingOn(2) > 0 && remainingOn(3) > 0);
      // A later write moves the backend past the checkpoint, so a restart does not apply it again.
      run.call(put('k', 'v'));
      run.sleep(500);
      run.nemesis.crash(3, 'drop');
      run.nemesis.restart(3);
      run.sleep(1000);
      run.nemesis.sendAdmin('moveLeader', 3, 1);
      run.until(() => run.state(3).lessor.isPrimary);
      const disagree = remainingOn(3) === 0 && remainingOn(2) > 0;
      run.call(keepAlive(7n), 3);
      run.nemesis.sendAdmin('moveLeader', 2, 3);
      run.until(() => run.state(2).lessor.isPrimary);
      run.sleep(1000);
      return disagree;
    },
  },
  {
    condition: 'the leader changes while a forbidden lease renewal waits for a read index',
    scenario: { clients: 2 },
    reach(run) {
      run.electFirst();
      run.enableAuth();
      run.call(grant(7n, 60));
      run.call(put('only for root', 'v', 7n));
      run.signIn('alice', 2);
      run.sleep(100);
      run.nemesis.partitionOneWay([3], [1], ['MsgReadIndex']);
      const renewal = run.start(({ etcd }) => etcd.call(keepAlive(7n), { endpoint: nodeId(3) }), 2);
      run.sleep(100);
      const wasWaiting = run.process(3).openRequests.size === 1;
      run.nemesis.sendAdmin('moveLeader', 2, 1);
      expect(renewal().status).not.toBe('ok');
      return wasWaiting && run.member(3).leader !== 1;
    },
  },
  {
    condition: 'Raft ignores a second copy of the snapshot that is being installed, and a newer one follows',
    etcd: { snapshotCount: 5, catchUpEntries: 1, releaseDelayAfterSnapshotMs: 0 },
    reach(run) {
      const follower = run.process(3);
      const write = (): void => {
        for (let i = 0; i < 10; i++) run.call(put('a'));
      };
      run.electFirst();
      run.nemesis.isolate(3);
      write();
      // Intercept three snapshots with different indexes, and then deliver them at once.
      const intercepted = vi.spyOn(follower, 'snapshot').mockReturnValue();
      const next = () => {
        write();
        const count = intercepted.mock.calls.length + 2;
        run.until(() => intercepted.mock.calls.length >= count);
        return intercepted.mock.calls.slice(-1);
      };
      run.nemesis.heal();
      const [first, second, third] = [next(), next(), next()];
      intercepted.mockRestore();
      for (const snapshot of [...first, ...second, ...first, ...third]) follower.snapshot(...snapshot);
      run.sleep(500);
      // The third replaces the second while the first is being installed.
      return run.cluster.clusterState.facts.snapshotsInstalled === 2;
    },
  },
  {
    condition: 'an automatic compaction is dropped, and no write follows',
    etcd: { autoCompaction: { mode: 'periodic', ms: 1000 } },
    reach(run) {
      run.electFirst();
      run.nemesis.crash(3);
      run.call(put('a'));
      run.sleep(600);
      // A leader drops proposals during a transfer. This one fails after an election timeout.
      run.nemesis.sendAdmin('moveLeader', 3, 1);
      run.sleep(700);
      const { store } = run.state(1);
      const wasDropped = run.member(1).transferee === 3 && store.compactRevision < store.currentRevision;
      run.sleep(1000);
      expect(store.compactRevision).toBe(store.currentRevision);
      return wasDropped;
    },
  },
  {
    condition: 'more watchers are due a progress notification than their stream’s channel has slots',
    etcd: { members: 1, knobs: { watchChannelSlots: 1, watchProgressIntervalMs: 500 } },
    reach(run) {
      run.electFirst();
      for (let i = 0; i < 3; i++)
        run.perform(({ etcd }) => etcd.watch({ key: text('a'), progress_notify: true }));
      run.sleep(100);
      run.call(put('other'));
      run.sleep(8000);
      return run.state(1).watches.syncedCount > run.process(1).config.watchChannelSlots;
    },
  },
  {
    condition: 'a deposed leader is to renew a lease that its successor has granted',
    reach(run) {
      const { nemesis } = run;
      run.electFirst();
      nemesis.partition([1], [2, 3]);
      nemesis.freezeClock(1);
      run.until(() => nemesis.leader() > 1);
      run.call(grant(7n, 60), nemesis.leader());
      const requests = vi.spyOn(run.process(1), 'request').mock.calls;
      run.start(({ etcd }) => etcd.call(keepAlive(7n), { endpoint: nodeId(1) }));
      run.until(() => requests.length > 0);
      return nemesis.believesItLeads(1) && !run.state(1).lessor.has(7n);
    },
  },
  // Upstream's old database gets the snapshot's index, and hides that the rename is undone (etcd#22498).
  ...[true, false].map((isUndone) => ({
    condition: `a follower loses power just after a snapshot, which ${isUndone ? 'undoes' : 'keeps'} its rename`,
    etcd: { snapshotCount: 5, catchUpEntries: 1 },
    reach(run: DirectedRun) {
      const { nemesis } = run;
      run.electFirst();
      run.call(put('before'));
      nemesis.isolate(3);
      for (let i = 0; i < 20; i++) run.call(put(`k${i}`));
      nemesis.heal();
      run.until(() => run.cluster.clusterState.facts.snapshotsInstalled > 0);
      if (!isUndone) run.sleep(50);
      nemesis.crash(3, 'drop');
      const hasFile = run.cluster
        .disk(3)
        .list('member/snap')
        .some((name) => name.endsWith('.snap.db'));
      nemesis.restart(3);
      run.sleep(1000);
      const read = run.perform(({ etcd }) => etcd.call(get('k0'), { endpoint: nodeId(3) }));
      expect(read).toMatchObject({ response: { range: { count: 1, header: { revision: 22 } } } });
      return hasFile === isUndone;
    },
  })),
]);
