import { describe, expect, it } from 'vitest';
import { errors } from '../../../core/api/errors.ts';
import { fromText } from '../../../core/base/bytes.ts';
import { requestBytesMax, requestTimeoutMs, unappliedEntriesMax } from '../../../core/limits.ts';
import { type Message, MessageType } from '../../../core/raft/message.ts';
import { LocalCluster } from './local_cluster.ts';
import { get, put } from './requests.ts';

describe('admission', () => {
  it(
    'rejects proposals with "too many requests" above 5,000 committed but unapplied entries',
    { tags: 'slow' },
    () => {
      const cluster = new LocalCluster();
      const leader = cluster.elect();
      leader.stalled = true;
      // The first put waits for the leader's disk. All others go into the next Ready.
      leader.request(put('first'));
      const ids = Array.from({ length: unappliedEntriesMax + 2 }, (_, i) => leader.request(put(`k${i % 9}`)));
      cluster.settle();
      // Complete one sync. The followers commit the next Ready, but the leader cannot apply it before its own
      // sync.
      leader.stalled = false;
      leader.completeSync();
      leader.stalled = true;
      cluster.run(200);
      expect(leader.member.commitIndex - leader.member.appliedIndex).toBeGreaterThan(unappliedEntriesMax);
      expect(cluster.call(leader, put('late'))).toEqual(errors.tooManyRequests);
      // The limit on unapplied entries rejects only proposals, so a serializable read still succeeds.
      expect(cluster.call(leader, get('first', true)).kind).toBe('range');
      leader.stalled = false;
      cluster.run(200);
      expect(leader.responses.get(ids[0] ?? (0 as never))?.kind).toBe('put');
      expect(cluster.call(leader, put('late')).kind).toBe('put');
    },
  );

  it('rejects an encoded request above 1.5 MiB with "request is too large"', { tags: 'slow' }, () => {
    const cluster = new LocalCluster(1);
    const leader = cluster.elect();
    expect(cluster.call(leader, put('x', 'v'.repeat(requestBytesMax)))).toEqual(errors.requestTooLarge);
    expect(cluster.call(leader, put('x', 'v'.repeat(requestBytesMax - 100))).kind).toBe('put');
  });

  it('a request times out after 5 s plus two election timeouts', () => {
    const cluster = new LocalCluster();
    const leader = cluster.elect();
    const [first, second] = cluster.followers();
    if (first === undefined || second === undefined) throw new Error('expected three members');
    // The followers respond to heartbeats but cannot persist entries.
    first.stalled = true;
    second.stalled = true;
    const id = leader.request(put('x'));
    cluster.run(requestTimeoutMs - 200);
    expect(leader.responses.has(id)).toBe(false);
    cluster.run(400);
    expect(leader.responses.get(id)).toEqual(errors.timeout);
  });

  it('a timeout reports that the previous leader failed', () => {
    const cluster = new LocalCluster();
    const leader = cluster.elect();
    // The forwarded proposals are dropped, then the leader crashes.
    cluster.filter = ({ type }) => type !== MessageType.prop;
    const puts = cluster.followers().map((member) => [member, member.request(put('x'))] as const);
    cluster.settle();
    cluster.crash(leader);
    cluster.run(requestTimeoutMs + 200);
    const byRole = puts.map(([{ member, responses }, id]) => [member.role, responses.get(id)]);
    // As in etcd, only its successor does.
    expect(Object.fromEntries(byRole)).toEqual({
      leader: errors.timeoutLeaderFailure,
      follower: errors.timeout,
    });
  });

  it('a timeout reports that the connection to the leader was lost', () => {
    const cluster = new LocalCluster();
    cluster.elect();
    const [follower] = cluster.followers();
    if (follower === undefined) throw new Error('expected three members');
    cluster.filter = ({ type, from }) => !(type === MessageType.prop && from === follower.number);
    cluster.run(6000);
    const id = follower.request(put('x'));
    cluster.settle();
    follower.isolated = true;
    cluster.run(4000);
    follower.isolated = false;
    cluster.run(requestTimeoutMs - 3900);
    expect(follower.responses.get(id)).toEqual(errors.timeoutConnectionLost);
  });
});

function readIndexContexts(cluster: LocalCluster, from: number): string[] {
  const readRequests = cluster.sent.filter(
    (message): message is Extract<Message, { type: 'MsgReadIndex' }> => {
      return message.type === MessageType.readIndex && message.from === from;
    },
  );
  return readRequests.map((message) => JSON.stringify(message));
}

describe('linearizable reads', () => {
  it('are batched into one ReadIndex request', () => {
    const cluster = new LocalCluster();
    cluster.elect();
    const [follower] = cluster.followers();
    if (follower === undefined) throw new Error('expected three members');
    cluster.sent.length = 0;
    // The first read sends a ReadIndex request. The other nine wait and share the next request.
    const ids = Array.from({ length: 10 }, () => follower.request(get('x')));
    cluster.settle();
    for (const id of ids) expect(follower.responses.get(id)?.kind).toBe('range');
    expect(readIndexContexts(cluster, follower.number)).toHaveLength(2);
  });

  it('use a ReadIndex context that is unique per member and round', () => {
    const cluster = new LocalCluster();
    cluster.elect();
    cluster.sent.length = 0;
    for (const follower of cluster.followers()) {
      for (let i = 0; i < 5; i++) cluster.call(follower, get('x'));
    }
    const readRequests = cluster.sent.filter(({ type }) => type === MessageType.readIndex);
    const contexts = readRequests.map((message) => JSON.stringify({ ...message, from: 0, to: 0 }));
    expect(contexts).toHaveLength(10);
    expect(new Set(contexts).size).toBe(10);
  });

  it('retry a lost ReadIndex request after 500 ms with the same context', () => {
    const cluster = new LocalCluster();
    cluster.elect();
    const [follower] = cluster.followers();
    if (follower === undefined) throw new Error('expected three members');
    cluster.sent.length = 0;
    let losing = true;
    cluster.filter = ({ type }) => !losing || type !== MessageType.readIndex;
    const id = follower.request(get('x'));
    cluster.run(400);
    expect(readIndexContexts(cluster, follower.number)).toHaveLength(1);
    losing = false;
    cluster.run(300);
    const readRequests = readIndexContexts(cluster, follower.number);
    expect(readRequests).toHaveLength(2);
    expect(readRequests[0]).toBe(readRequests[1]);
    expect(follower.responses.get(id)?.kind).toBe('range');
  });

  it('fail with "leader changed" if the leader changes meanwhile', () => {
    const cluster = new LocalCluster();
    const leader = cluster.elect();
    const [follower] = cluster.followers();
    if (follower === undefined) throw new Error('expected three members');
    cluster.filter = ({ type }) => type !== MessageType.readIndex;
    const id = follower.request(get('x'));
    cluster.crash(leader);
    cluster.run(6000, () => follower.responses.has(id));
    expect(follower.responses.get(id)).toEqual(errors.leaderChanged);
  });

  it('wait until the member has applied the read index', () => {
    const cluster = new LocalCluster();
    const leader = cluster.elect();
    const [follower] = cluster.followers();
    if (follower === undefined) throw new Error('expected three members');
    follower.stalled = true;
    cluster.call(leader, put('x', 'new'));
    const id = follower.request(get('x'));
    cluster.run(600);
    expect(follower.responses.has(id)).toBe(false);
    follower.stalled = false;
    cluster.run(200);
    expect(follower.responses.get(id)).toMatchObject({ range: { kvs: [{ value: 'new' }] } });
  });

  it('wait until a new leader has committed an entry in its own term', () => {
    const cluster = new LocalCluster();
    const first = cluster.elect();
    cluster.call(first, put('x', 'old'));
    cluster.crash(first);
    const [second, third] = cluster.followers().filter(({ up }) => up);
    if (second === undefined || third === undefined) throw new Error('expected three members');
    // Votes get through but appends do not, so nothing commits in the new term.
    cluster.filter = ({ type }) => type !== MessageType.app;
    cluster.run(8000, () =>
      [second, third].some(({ member }) => member.role === 'leader' && member.term > 1),
    );
    const leader = [second, third].find(({ member }) => member.role === 'leader');
    if (leader === undefined) throw new Error('no leader was elected');
    const id = leader.request(get('x'));
    cluster.run(300);
    expect(leader.responses.has(id)).toBe(false);
    cluster.filter = () => true;
    cluster.run(1500, () => leader.responses.has(id));
    expect(leader.responses.get(id)).toMatchObject({ range: { kvs: [{ value: 'old' }] } });
  });

  it('are not served by a deposed leader, which still serves stale serializable reads', () => {
    const cluster = new LocalCluster();
    const old = cluster.elect();
    cluster.call(old, put('x', 'old'));
    old.isolated = true;
    const read = old.request(get('x'));
    const fresh = cluster.elect(old.number);
    cluster.call(fresh, put('x', 'new'));
    expect(old.responses.get(read)?.kind).not.toBe('range');
    expect(cluster.call(old, get('x', true))).toMatchObject({ range: { kvs: [{ value: fromText('old') }] } });
  });
});
