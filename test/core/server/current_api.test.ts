/** The RPCs and fields that etcd has added since 3.4. */
import { expect, it } from 'vitest';
import { errors } from '../../../core/api/errors.ts';
import { LocalCluster } from './local_cluster.ts';
import type { LocalMember } from './local_member.ts';
import { put, text } from './requests.ts';

const authStatus = { kind: 'auth_status', auth_status: {} } as const;

it('Status, HashKV and Alarm have the fields of etcd 3.6', () => {
  const cluster = new LocalCluster(1, { config: { quotaBytes: 5_000_000 } });
  const member = cluster.elect();
  for (const value of ['1', '2']) cluster.call(member, put('k', value));
  const downgradeInfo = { enabled: false, targetVersion: '' };
  expect(cluster.call(member, { kind: 'status', status: {} })).toMatchObject({
    status: { version: '3.6.18', storageVersion: '3.4.0', dbSizeQuota: 5_000_000, downgradeInfo },
  });
  expect(
    [0, 2].map((revision) => cluster.call(member, { kind: 'hash_kv', hash_kv: { revision } })),
  ).toMatchObject([3, 2].map((hash_revision) => ({ hash_kv: { header: { revision: 3 }, hash_revision } })));
  expect(cluster.call(member, { kind: 'alarm', alarm: {} })).toMatchObject({
    alarm: { header: { member_id: 1n, revision: 3 } },
  });
});

it('AuthStatus is linearizable, and appends no entry, which etcd 3.4 could not apply', () => {
  const cluster = new LocalCluster(3);
  const leader = cluster.elect();
  const [follower] = cluster.followers() as [LocalMember];
  follower.isolated = true;
  cluster.call(leader, { kind: 'role_add', role_add: { name: text('r') } });
  expect(cluster.call(follower, authStatus)).toEqual(errors.timeout);
  follower.isolated = false;
  cluster.run(3000);
  const { commitIndex } = leader.member;
  expect(cluster.call(follower, authStatus)).toMatchObject({
    auth_status: { enabled: false, authRevision: 2 },
  });
  expect(leader.member.commitIndex).toBe(commitIndex);
});
