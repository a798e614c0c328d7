import { describe, expect, it } from 'vitest';
import { errors } from '../../../core/api/errors.ts';
import { LocalCluster } from './local_cluster.ts';
import type { LocalMember } from './local_member.ts';
import { authSetup, get, grant, keepAlive, login, put, revoke, text, timeToLive } from './requests.ts';

function exists(cluster: LocalCluster, member: LocalMember, key: string): boolean {
  const response = cluster.call(member, get(key, true));
  return response.kind === 'range' && response.range.count > 0;
}

/** Three members, and a key attached to lease 7, whose TTL is `ttl` seconds. */
function withLease(ttl: number): { cluster: LocalCluster; leader: LocalMember } {
  const cluster = new LocalCluster();
  const leader = cluster.elect();
  expect(cluster.call(leader, grant(7n, ttl)).kind).toBe('lease_grant');
  expect(cluster.call(leader, put('leased', 'v', 7n)).kind).toBe('put');
  return { cluster, leader };
}

describe('expiry', () => {
  it('is proposed by the leader through the log, so a partitioned member keeps the lease', () => {
    const { cluster, leader } = withLease(3);
    const [reached, partitioned] = cluster.followers();
    if (reached === undefined || partitioned === undefined) throw new Error('expected three members');
    partitioned.isolated = true;
    cluster.run(5000);
    expect(exists(cluster, leader, 'leased')).toBe(false);
    expect(exists(cluster, reached, 'leased')).toBe(false);
    expect(exists(cluster, partitioned, 'leased')).toBe(true);
    partitioned.isolated = false;
    cluster.run(3000);
    expect(exists(cluster, partitioned, 'leased')).toBe(false);
  });

  it('does not happen on followers while there is no leader', () => {
    const { cluster, leader } = withLease(3);
    cluster.crash(leader);
    const left = cluster.members.filter(({ up }) => up);
    cluster.crash(left[1] as LocalMember);
    cluster.run(20_000);
    expect(exists(cluster, left[0] as LocalMember, 'leased')).toBe(true);
  });

  it('a new leader restarts every lease and extends it by an election timeout', () => {
    const { cluster, leader } = withLease(4);
    cluster.run(3000);
    cluster.crash(leader);
    const next = cluster.elect(leader.number);
    const ledNs = cluster.nowNs;
    cluster.run(4000);
    expect(exists(cluster, next, 'leased')).toBe(true);
    cluster.run(3000);
    expect(exists(cluster, next, 'leased')).toBe(false);
    expect(cluster.nowNs - ledNs).toBeLessThan(8_000_000_000);
  });

  it('stops on a deposed leader, which demotes its lessor', () => {
    const { cluster, leader } = withLease(4);
    leader.isolated = true;
    const next = cluster.elect(leader.number);
    cluster.run(20_000);
    expect(exists(cluster, next, 'leased')).toBe(false);
    expect(exists(cluster, leader, 'leased')).toBe(true);
    leader.isolated = false;
    cluster.run(3000);
    expect(exists(cluster, leader, 'leased')).toBe(false);
  });

  it('revokes more leases than the in-flight limit without pausing between batches', () => {
    const cluster = new LocalCluster(1);
    const leader = cluster.elect();
    for (let i = 1; i <= 100; i++) leader.request(grant(BigInt(i), 2));
    cluster.run(100);
    cluster.run(3500);
    const response = cluster.call(leader, { kind: 'lease_leases', lease_leases: {} });
    expect(response).toMatchObject({ lease_leases: { leases: [] } });
  });
});

describe('a stalled leader', () => {
  it('confirms its leadership before it renews, so a deposed leader renews nothing when it resumes', () => {
    const { cluster, leader } = withLease(4);
    leader.paused = true;
    const next = cluster.elect(leader.number);
    cluster.run(8000);
    expect(exists(cluster, next, 'leased')).toBe(false);
    leader.paused = false;
    // Let the old leader's timer tick once, before any message from the new leader arrives. That tick must
    // not make it trust its leadership enough to renew the lease.
    leader.member.onTimer(0);
    const id = leader.request(keepAlive(7n));
    expect(leader.responses.has(id)).toBe(false);
    cluster.run(1000);
    expect(leader.responses.get(id)).toMatchObject({ lease_keep_alive: { TTL: 0 } });
  });

  it('resumes renewing once a quorum has confirmed it', () => {
    const { cluster, leader } = withLease(6);
    leader.paused = true;
    cluster.run(700);
    leader.paused = false;
    const id = leader.request(keepAlive(7n));
    cluster.run(300);
    expect(leader.responses.get(id)).toMatchObject({ lease_keep_alive: { TTL: 6 } });
    // Expiry still works too.
    cluster.run(8000);
    expect(exists(cluster, leader, 'leased')).toBe(false);
  });

  it('does not revoke a lease that the new leader has renewed', () => {
    const { cluster, leader } = withLease(3);
    leader.paused = true;
    const next = cluster.elect(leader.number);
    for (let i = 0; i < 10; i++) {
      cluster.run(1000);
      expect(cluster.call(next, keepAlive(7n))).toMatchObject({ lease_keep_alive: { TTL: 3 } });
    }
    leader.paused = false;
    cluster.run(1500);
    expect(exists(cluster, next, 'leased')).toBe(true);
  });
});

describe('a deposed leader that has not noticed', () => {
  it.each([
    ['a keep-alive', keepAlive(8n), { lease_keep_alive: { TTL: 30 } }],
    ['a time-to-live request', timeToLive(8n), { lease_time_to_live: { grantedTTL: 30 } }],
  ])('does not deny a lease of its successor in response to %s', (_, request, expected) => {
    const { cluster, leader } = withLease(30);
    const others = cluster.followers();
    leader.isolated = true;
    // The others' clocks run fast, so they elect a leader before the old one checks its quorum.
    for (let tick = 0; tick < 60; tick++) {
      for (const { member } of others) member.onTimer(0);
      cluster.run(5);
    }
    expect(cluster.call(others[0] as LocalMember, grant(8n, 30)).kind).toBe('lease_grant');
    expect(leader.member.role).toBe('leader');
    const id = leader.request(request);
    cluster.run(100);
    leader.isolated = false;
    cluster.run(3000);
    expect(leader.responses.get(id)).toMatchObject(expected);
  });

  it('lets a keep-alive of an unknown lease time out while it has no quorum', () => {
    const { cluster, leader } = withLease(30);
    leader.isolated = true;
    expect(cluster.call(leader, keepAlive(8n))).toEqual(errors.timeout);
  });
});

describe('lease requests at any member', () => {
  it('followers forward keep-alives to the leader', () => {
    const { cluster } = withLease(3);
    const [follower] = cluster.followers();
    if (follower === undefined) throw new Error('expected three members');
    for (let i = 0; i < 8; i++) {
      cluster.run(1000);
      expect(cluster.call(follower, keepAlive(7n))).toMatchObject({ lease_keep_alive: { ID: 7n, TTL: 3 } });
    }
    expect(exists(cluster, follower, 'leased')).toBe(true);
  });

  it('a forwarded keep-alive waits for its checkpoint, like one sent to the leader', { tags: 'slow' }, () => {
    const cluster = new LocalCluster(3, { config: { leaseCheckpoints: true } });
    const leader = cluster.elect();
    cluster.call(leader, grant(7n, 1000));
    // Run long enough for the leader to checkpoint the lease's remaining TTL.
    cluster.run(6 * 60 * 1000);
    const [follower] = cluster.followers();
    if (follower === undefined) throw new Error('expected three members');
    expect(cluster.call(follower, keepAlive(7n))).toMatchObject({ lease_keep_alive: { TTL: 1000 } });
  });

  it('a renewal waits until the leader has applied its committed entries', () => {
    const { cluster, leader } = withLease(30);
    leader.stalled = true;
    const revoked = leader.request(revoke(7n));
    cluster.run(100);
    const renewed = leader.request(keepAlive(7n));
    const [follower] = cluster.followers();
    if (follower === undefined) throw new Error('expected three members');
    const forwarded = follower.request(keepAlive(7n));
    cluster.run(100);
    expect(leader.member.commitIndex).toBeGreaterThan(leader.member.appliedIndex);
    expect([leader.responses.has(renewed), follower.responses.has(forwarded)]).toEqual([false, false]);
    leader.stalled = false;
    cluster.run(1000);
    expect(leader.responses.get(revoked)?.kind).toBe('lease_revoke');
    expect(leader.responses.get(renewed)).toMatchObject({ lease_keep_alive: { TTL: 0 } });
    expect(follower.responses.get(forwarded)).toMatchObject({ lease_keep_alive: { TTL: 0 } });
  });

  it('a keep-alive is retried on the new leader after the old one crashes', () => {
    const { cluster, leader } = withLease(20);
    const [follower] = cluster.followers();
    if (follower === undefined) throw new Error('expected three members');
    cluster.crash(leader);
    const id = follower.request(keepAlive(7n));
    cluster.run(6000, () => follower.responses.has(id));
    expect(follower.responses.get(id)).toMatchObject({ lease_keep_alive: { TTL: 20 } });
  });

  it('TimeToLive returns the TTL and the sorted keys, also on a follower', () => {
    const { cluster } = withLease(60);
    const [follower] = cluster.followers();
    if (follower === undefined) throw new Error('expected three members');
    cluster.call(follower, put('another', 'v', 7n));
    cluster.run(2000);
    expect(cluster.call(follower, timeToLive(7n, true))).toMatchObject({
      lease_time_to_live: { ID: 7n, TTL: 58, grantedTTL: 60, keys: ['another', 'leased'] },
    });
    expect(cluster.call(follower, timeToLive(7n))).toMatchObject({ lease_time_to_live: { keys: [] } });
  });

  it('for a missing lease, TimeToLive returns -1, KeepAlive returns 0 and Revoke fails', () => {
    const { cluster, leader } = withLease(60);
    for (const member of [leader, ...cluster.followers()]) {
      expect(cluster.call(member, timeToLive(99n))).toMatchObject({ lease_time_to_live: { TTL: -1 } });
      expect(cluster.call(member, keepAlive(99n))).toMatchObject({ lease_keep_alive: { ID: 99n, TTL: 0 } });
      expect(cluster.call(member, revoke(99n))).toEqual(errors.leaseNotFound);
    }
  });

  it('a grant with ID 0 gets an id from the server, a different one each time', () => {
    const { cluster, leader } = withLease(60);
    const ids = [1, 2, 3].map(() => {
      const response = cluster.call(leader, grant(0n, 10));
      return response.kind === 'lease_grant' ? response.lease_grant.ID : 0n;
    });
    expect(ids).not.toContain(0n);
    expect(new Set(ids).size).toBe(3);
  });

  it('a put without a lease detaches the key', () => {
    const { cluster, leader } = withLease(3);
    cluster.call(leader, put('leased', 'stays'));
    cluster.run(6000);
    expect(exists(cluster, leader, 'leased')).toBe(true);
  });

  it('a lease’s keys are hidden from users who may not read them', () => {
    const { cluster, leader } = withLease(60);
    cluster.call(leader, put('mine', 'v', 7n));
    for (const request of authSetup()) cluster.call(leader, request);
    const [follower] = cluster.followers();
    if (follower === undefined) throw new Error('expected three members');
    for (const member of [leader, follower]) {
      const response = cluster.call(member, login('alice'));
      const alice = response.kind === 'authenticate' ? response.authenticate.token : text('none');
      expect(cluster.call(member, timeToLive(7n, true), alice)).toEqual(errors.permissionDenied);
      expect(cluster.call(member, timeToLive(7n), alice).kind).toBe('lease_time_to_live');
    }
    cluster.call(leader, put('leased'), rootToken(cluster, leader));
    const response = cluster.call(leader, login('alice'));
    const alice = response.kind === 'authenticate' ? response.authenticate.token : text('none');
    expect(cluster.call(leader, timeToLive(7n, true), alice)).toMatchObject({
      lease_time_to_live: { keys: ['mine'] },
    });
  });
});

function rootToken(cluster: LocalCluster, member: LocalMember): ReturnType<typeof text> {
  const response = cluster.call(member, login('root'));
  return response.kind === 'authenticate' ? response.authenticate.token : text('none');
}
