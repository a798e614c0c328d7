/** False positives of the safety invariants and of the recorded history. */
import { vi } from 'vitest';
import { errors } from '../../../../../core/api/errors.ts';
import { nodeId } from '../../../../../core/base/ids.ts';
import { messageReject, MessageType } from '../../../../../core/raft/message.ts';
import { walDirectory } from '../../../../../core/server/boot.ts';
import { get, put, text } from '../../../../core/server/requests.ts';
import { testRegressions } from './directed_run.ts';

testRegressions([
  {
    condition: 'a follower acknowledges an entry that a later leader has replaced meanwhile, and crashes',
    etcd: { members: 5 },
    reach(run) {
      const { nemesis } = run;
      run.electFirst();
      nemesis.stallDisk(5);
      nemesis.partitionOneWay([1], [2, 3, 4]);
      run.submit(put('a'));
      run.sleep(50);
      const [{ term }, lastIndex] = [run.member(5), run.cluster.lastIndex(5)];
      nemesis.isolate(1);
      run.until(() => run.member(5).termAt(lastIndex) > term);
      const sent = vi.spyOn(run.process(5), 'send').mock.calls;
      nemesis.releaseDisk(5);
      run.until(() => sent.some(([, each]) => each.type === MessageType.appResp && each.term === term));
      nemesis.crash(5, 'drop');
      nemesis.restart(5);
      run.until(() => run.process(5).member?.termAt(lastIndex) === term);
      return true;
    },
  },
  {
    condition: 'a leader is paused and deposed between confirming a renewal and responding to it',
    reach(run) {
      const { nemesis } = run;
      run.electFirst();
      nemesis.hold([2, 3], [1], ['MsgAppResp', 'MsgHeartbeatResp']);
      // The leader does not know the lease yet, so it asks a quorum before it renews.
      run.submit({ kind: 'lease_grant', lease_grant: { ID: 7n, TTL: 60 } });
      run.sleep(50);
      const responses = vi.spyOn(run.process(1), 'respond').mock.calls;
      run.submit({ kind: 'lease_keep_alive', lease_keep_alive: { ID: 7n } });
      run.sleep(10);
      nemesis.pause(1);
      nemesis.letThrough([2, 3], [1]);
      run.sleep(5500);
      const isRenewed = (): boolean =>
        responses.some(([, each]) => each.kind === 'lease_keep_alive' && each.lease_keep_alive.TTL > 0);
      const isLate = !isRenewed() && nemesis.leader() > 1;
      nemesis.resume(1);
      run.sleep(50);
      return isLate && isRenewed();
    },
  },
  {
    condition: 'a WAL segment fails to sync, and is never renamed',
    etcd: { batchIntervalMs: 5000, knobs: { walSegmentBytes: 1000, walPreallocationBytes: 8000 } },
    reach(run) {
      const { disk } = run.process(3);
      run.electFirst();
      // The entry fits into the preallocated segment, but there is no space for the next segment.
      run.nemesis.fillDisk(3, 0);
      run.call(put('a', 'x'.repeat(1000)));
      run.until(() => !run.process(3).isUp);
      const temporary = disk.list(walDirectory).find((name) => name.endsWith('.tmp'));
      run.nemesis.diskFaults(3, {});
      run.nemesis.restart(3);
      // From now on, a commit needs the log of n3.
      run.nemesis.crash(2);
      run.call(put('b'));
      return temporary !== undefined && !disk.list(walDirectory).some((name) => temporary.startsWith(name));
    },
  },
  {
    condition: 'a follower grants a pre-vote for a term that has begun',
    reach(run) {
      run.nemesis.partitionOneWay([2, 3], [1, 2, 3], ['MsgPreVote']);
      // Without the leader's entries, n3 still finds the log in the pre-vote up to date.
      run.nemesis.partitionOneWay([1], [3], ['MsgApp']);
      run.nemesis.hold([1], [3], ['MsgPreVote']);
      run.until(() => run.process(3).member?.leader === 1);
      run.sleep(200);
      const sent = vi.spyOn(run.process(3), 'send').mock.calls;
      run.nemesis.letThrough([1], [3]);
      run.sleep(200);
      return sent.some(
        ([, message]) =>
          message.type === MessageType.preVoteResp &&
          !messageReject(message) &&
          message.term === run.member(3).term,
      );
    },
  },
  {
    condition: 'a member is added between a read’s quorum and its confirmation',
    etcd: { spares: 1, strictReconfiguration: false },
    reach(run) {
      const { nemesis } = run;
      run.electFirst();
      nemesis.hold([2, 3], [1], ['MsgHeartbeatResp']);
      const read = run.start(({ etcd }) => etcd.call(get('a'), { endpoint: nodeId(2) }));
      run.sleep(100);
      // While the leader waits for its disk, the followers commit the change and n2 completes the quorum.
      nemesis.stallDisk(1);
      nemesis.sendAdmin('addMember', 4, 1);
      nemesis.release([2], [1]);
      run.sleep(100);
      const sent = vi.spyOn(run.process(1), 'send').mock.calls;
      nemesis.releaseDisk(1);
      run.until(() => sent.some(([, { type }]) => type === MessageType.readIndexResp));
      return run.member(1).configuration?.voters.length === 4 && read().status === 'ok';
    },
  },
  {
    condition: 'a snapshot lacks the name of a member that has not published it',
    etcd: { members: 5, snapshotCount: 10, catchUpEntries: 1 },
    reach(run) {
      for (const member of [4, 5]) run.nemesis.crash(member);
      run.electFirst();
      for (let i = 0; i < 15; i++) run.call(put('a', `${i}`));
      run.sleep(500);
      run.nemesis.restart(4);
      run.sleep(3000);
      const nameAt = (member: number) => run.state(member).membership.get(nodeId(5))?.name;
      return run.member(1).appliedIndex === run.member(4).appliedIndex && nameAt(1) !== nameAt(4);
    },
  },
  {
    condition: 'a lying disk would bring back a tail that was replaced, so that detcd draws no restart',
    // With three members, a lying disk would void safety from the start.
    etcd: { members: 4 },
    reach(run) {
      const { nemesis, cluster } = run;
      run.electFirst();
      nemesis.isolate(1);
      nemesis.flood(1, 10);
      run.until(() => nemesis.leader() > 1);
      nemesis.diskFaults(1, { lyingSync: true });
      const committed = cluster.commitIndex(1);
      nemesis.heal();
      run.until(() => cluster.commitIndex(1) > committed);
      run.sleep(200);
      nemesis.crash(1, 'drop');
      return !nemesis.restart(1) && cluster.clusterState.invariants.logs.hasStaleTail(1);
    },
  },
  {
    condition: 'a call ends with the error of the authentication that it waited for',
    etcd: { members: 1 },
    scenario: { clients: 2 },
    reach(run) {
      run.electFirst();
      run.enableAuth();
      run.signIn('alice', 2);
      run.call({
        kind: 'user_change_password',
        user_change_password: { name: text('alice'), password: text('new') },
      });
      // The first call finds the token invalid. The second starts while the client authenticates again.
      const requests = vi.spyOn(run.process(1), 'request').mock.calls;
      run.nemesis.call(2, { kind: 'get', key: 'mine' });
      run.until(() => requests.some(([{ request }]) => request.kind === 'authenticate'));
      const outcome = run.perform(({ etcd }) => etcd.call(put('mine')), 2);
      return outcome.status === 'fail' && outcome.error === errors.authFailed;
    },
  },
]);
