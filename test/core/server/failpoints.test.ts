import { describe, expect, it } from 'vitest';
import { watchChannelSlots } from '../../../core/limits.ts';
import type { FailpointSite } from '../../../core/server/config.ts';
import { LocalCluster } from './local_cluster.ts';
import { grant, keepAlive, put, watchKey } from './requests.ts';

describe('rarely reached failpoints', () => {
  it('beforeMoveVictims is reached when a client stops reading and its channel is full', () => {
    const passed: FailpointSite[] = [];
    const failpoint = (site: FailpointSite): void => void passed.push(site);
    const cluster = new LocalCluster(1, { config: { failpoint } });
    const leader = cluster.elect();
    const stream = leader.openStream(1);
    leader.member.onWatchRequest(stream.id, watchKey('x'));
    for (let i = 0; i < watchChannelSlots + 5; i++) cluster.call(leader, put('x', String(i)));
    expect(passed).not.toContain('beforeMoveVictims');
    cluster.run(100);
    expect(passed).toContain('beforeMoveVictims');
  });

  it('beforeCheckpointInLeaseRenew is reached when a checkpointed lease is renewed', () => {
    const passed: FailpointSite[] = [];
    const failpoint = (site: FailpointSite): void => void passed.push(site);
    const cluster = new LocalCluster(1, { config: { failpoint, leaseCheckpoints: true } });
    const leader = cluster.elect();
    cluster.call(leader, grant(7n, 1000));
    cluster.run(6 * 60 * 1000);
    expect(passed).not.toContain('beforeCheckpointInLeaseRenew');
    expect(cluster.call(leader, keepAlive(7n))).toMatchObject({ lease_keep_alive: { TTL: 1000 } });
    expect(passed).toContain('beforeCheckpointInLeaseRenew');
  });

  it('a write reaches the Raft failpoints in etcd’s order', () => {
    const passed: FailpointSite[] = [];
    const failpoint = (site: FailpointSite): void => void passed.push(site);
    const cluster = new LocalCluster(1, { config: { failpoint } });
    const leader = cluster.elect();
    cluster.run(1000);
    passed.length = 0;
    leader.request(put('x'));
    cluster.settle();
    const raft = passed.filter((site) => /^(raft|wal|beforeApply)/.test(site));
    expect(raft.slice(0, 6)).toEqual([
      'raftBeforeLeaderSend',
      'raftBeforeSave',
      'walBeforeSync',
      'walAfterSync',
      'raftAfterSave',
      'raftBeforeAdvance',
    ]);
    expect(raft[6]).toBe('beforeApplyOneEntryNormal');
  });
});
