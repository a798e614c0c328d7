/**
 * The permissions that each request needs while auth is enabled. The table was recorded by sending each
 * request with each token to etcd 3.5.36, the first 3.5 release with all of these checks
 * (GHSA-q8m4-xhhv-38mg, CVE-2026-33343). etcd 3.4 checks less.
 */
import { expect, it } from 'vitest';
import { errors } from '../../../core/api/errors.ts';
import type { RequestOp, TxnRequest } from '../../../core/api/kv.ts';
import { type ClientRequest, type RequestKind, requestKinds } from '../../../core/api/rpcs.ts';
import type { ByteString } from '../../../core/base/bytes.ts';
import { LocalCluster } from './local_cluster.ts';
import { addMember, del, get, grant, keepAlive, login, put, revoke, text, timeToLive } from './requests.ts';

/**
 * The expected results, one letter each for: no token, an invalid token, a user without a role, a reader of
 * k, a writer of k, a user with both permissions, and root.
 */
type Row = readonly [expected: string, request: ClientRequest];

// E: user name is empty. B: invalid auth token. D: permission denied. +: not rejected by auth.
const root = 'EBDDDD+';
const user = 'EB+++++';
const reader = 'EBD+D++';
const writer = 'EBDD+++';
const both = 'EBDDD++';

const txn = (parts: Partial<TxnRequest>): RequestOp => ({
  kind: 'txn',
  txn: { compare: [], success: [], failure: [], ...parts },
});
const nested = (op: RequestOp): RequestOp => txn({ success: [txn({ failure: [op] })] });
const compare = txn({ compare: [{ target: 'VERSION', result: 'LESS', version: 0, key: text('k') }] });
const withPrevious: RequestOp = { kind: 'put', put: { key: text('k'), prev_kv: true } };
const name = text('zz');
const bare = (kind: RequestKind): ClientRequest => ({ kind, [kind]: {} }) as unknown as ClientRequest;
const alarm = (action: 'GET' | 'ACTIVATE' | 'DEACTIVATE'): ClientRequest => ({
  kind: 'alarm',
  alarm: { action, memberID: 9n, alarm: 'NONE' },
});
const userGet = (username: string): ClientRequest => ({
  kind: 'user_get',
  user_get: { name: text(username) },
});
const roleGet = (role: string): ClientRequest => ({ kind: 'role_get', role_get: { role: text(role) } });

/**
 * The expected results for each kind of request. Lease 1 is attached to the key k, lease 2 to another key,
 * and lease 3 to no key.
 */
const rights: Readonly<Record<RequestKind, readonly Row[]>> = {
  range: [
    [reader, get('k')],
    [reader, get('k', true)],
    [root, get('other')],
  ],
  put: [
    [writer, put('k')],
    [both, withPrevious],
    [writer, put('k', 'v', 3n)],
    [root, put('k', 'v', 2n)],
    [writer, put('k', 'v', 1n)],
  ],
  delete_range: [
    [root, del('other2')],
    [writer, del('k')],
    [writer, put('k', 'v', 1n)],
  ],
  txn: [
    ['+B+++++', txn({})],
    [writer, txn({ success: [put('k', 'v', 1n)] })],
    [both, txn({ failure: [withPrevious] })],
    [root, txn({ failure: [put('k', 'v', 2n)] })],
    [reader, compare],
    [reader, nested(get('k'))],
    [reader, nested(compare)],
    [writer, nested(put('k', 'v', 1n))],
    [both, nested(withPrevious)],
    [writer, put('k', 'v', 1n)],
  ],
  compact: [[root, { kind: 'compact', compact: { revision: 1 } }]],
  lease_grant: [[user, grant(0n, 100)]],
  lease_revoke: [
    [user, revoke(99n)],
    [root, revoke(2n)],
  ],
  lease_keep_alive: [
    [user, keepAlive(3n)],
    [user, keepAlive(99n)],
    [writer, keepAlive(1n)],
  ],
  lease_time_to_live: [
    [user, timeToLive(1n)],
    [reader, timeToLive(1n, true)],
    [user, timeToLive(3n, true)],
  ],
  lease_leases: [[reader, bare('lease_leases')]],
  member_add: [[root, addMember(4, true)]],
  member_remove: [[root, { kind: 'member_remove', member_remove: { ID: 99n } }]],
  member_update: [
    [root, { kind: 'member_update', member_update: { ID: 99n, peerURLs: [text('http://h:1')] } }],
  ],
  member_promote: [[root, { kind: 'member_promote', member_promote: { ID: 99n } }]],
  member_list: [[user, bare('member_list')]],
  alarm: [
    [user, alarm('GET')],
    [root, alarm('ACTIVATE')],
    [root, alarm('DEACTIVATE')],
  ],
  status: [[user, bare('status')]],
  defragment: [[root, bare('defragment')]],
  hash: [[root, bare('hash')]],
  hash_kv: [[root, bare('hash_kv')]],
  move_leader: [[root, { kind: 'move_leader', move_leader: { targetID: 99n } }]],
  authenticate: [['+++++++', login('root')]],
  auth_enable: [[root, bare('auth_enable')]],
  user_add: [[root, { kind: 'user_add', user_add: { name } }]],
  user_get: [
    [root, userGet('root')],
    ['EBD+DD+', userGet('read')],
  ],
  user_list: [[root, bare('user_list')]],
  user_delete: [[root, { kind: 'user_delete', user_delete: { name: text('nobody') } }]],
  user_change_password: [
    [root, { kind: 'user_change_password', user_change_password: { name: text('nobody') } }],
  ],
  user_grant_role: [[root, { kind: 'user_grant_role', user_grant_role: { user: name, role: name } }]],
  user_revoke_role: [[root, { kind: 'user_revoke_role', user_revoke_role: { name, role: name } }]],
  role_add: [[root, { kind: 'role_add', role_add: { name } }]],
  role_get: [
    [root, roleGet('root')],
    ['EBD+DD+', roleGet('read')],
  ],
  role_list: [[root, bare('role_list')]],
  role_delete: [[root, { kind: 'role_delete', role_delete: { role: text('nobody') } }]],
  role_grant_permission: [
    [
      root,
      {
        kind: 'role_grant_permission',
        role_grant_permission: { name, perm: { permType: 'READ', key: name, range_end: text('') } },
      },
    ],
  ],
  role_revoke_permission: [
    [root, { kind: 'role_revoke_permission', role_revoke_permission: { role: name, key: name } }],
  ],
  auth_status: [[root, bare('auth_status')]],
  auth_disable: [[root, bare('auth_disable')]],
};

const users = { none: null, read: 'READ', write: 'WRITE', both: 'READWRITE' } as const;

function setup(): ClientRequest[] {
  const withRole = (username: string): ClientRequest[] => [
    { kind: 'user_add', user_add: { name: text(username), password: text('pw') } },
    { kind: 'role_add', role_add: { name: text(username) } },
    { kind: 'user_grant_role', user_grant_role: { user: text(username), role: text(username) } },
  ];
  const permitted = Object.entries(users).flatMap(([username, permType]): ClientRequest[] => {
    if (permType === null) return withRole(username).slice(0, 1);
    const perm = { permType, key: text('k'), range_end: text('') };
    return [
      ...withRole(username),
      { kind: 'role_grant_permission', role_grant_permission: { name: text(username), perm } },
    ];
  });
  const leases = [1n, 2n, 3n].map((id) => grant(id, 100_000));
  const keys = [put('k', 'v', 1n), put('other', 'v', 2n)];
  return [...withRole('root'), ...permitted, ...leases, ...keys, { kind: 'auth_enable', auth_enable: {} }];
}

const letters = new Map([
  [errors.userEmpty, 'E'],
  [errors.invalidAuthToken, 'B'],
  [errors.permissionDenied, 'D'],
]);

it('every request needs the same permissions as in etcd 3.5.36', { tags: 'slow' }, () => {
  const cluster = new LocalCluster(1);
  const member = cluster.elect();
  for (const request of setup()) expect(cluster.call(member, request).kind).not.toBe('error');
  const tokens = [...Object.keys(users), 'root'].map((username): ByteString => {
    const response = cluster.call(member, login(username));
    return response.kind === 'authenticate' ? response.authenticate.token : text('');
  });
  const kinds = Object.keys(rights) as RequestKind[];
  expect(new Set(kinds)).toEqual(new Set(requestKinds));
  for (const kind of kinds) {
    for (const [expected, request] of rights[kind]) {
      const results = [undefined, text('bad.1'), ...tokens].map((token) => {
        const response = cluster.call(member, request, token);
        return letters.get(response as typeof errors.userEmpty) ?? '+';
      });
      expect([request, results.join('')]).toEqual([request, expected]);
    }
  }
});
