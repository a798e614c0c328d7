import { describe, expect, it, vi } from 'vitest';
import { errors } from '../../../core/api/errors.ts';
import type { RequestOp } from '../../../core/api/kv.ts';
import type { ClientRequest } from '../../../core/api/rpcs.ts';
import type { ByteString } from '../../../core/base/bytes.ts';
import { MessageType } from '../../../core/raft/message.ts';
import { applyAuthRequest } from '../../../core/server/apply_auth.ts';
import { JwtTokens, unprotectedHasher } from '../../../core/store/auth/tokens.ts';
import { AuthBench } from '../store/auth/support.ts';
import { toySigner } from '../store/auth/toy_signer.ts';
import { LocalCluster, type LocalClusterParts } from './local_cluster.ts';
import type { LocalMember } from './local_member.ts';
import { authSetup, get, grant, keepAlive, login, put, text, watchKey } from './requests.ts';

function withAuth(
  members = 3,
  parts: LocalClusterParts = {},
): { cluster: LocalCluster; leader: LocalMember } {
  const cluster = new LocalCluster(members, parts);
  const leader = cluster.elect();
  for (const request of authSetup()) expect(cluster.call(leader, request).kind).not.toBe('error');
  return { cluster, leader };
}

function signIn(cluster: LocalCluster, member: LocalMember, name: string): ByteString {
  const response = cluster.call(member, login(name));
  if (response.kind !== 'authenticate') throw new Error(JSON.stringify(response));
  return response.authenticate.token;
}

const revokeRole: ClientRequest = {
  kind: 'user_revoke_role',
  user_revoke_role: { name: text('alice'), role: text('reader') },
};
const addRole = (name: string): ClientRequest => ({ kind: 'role_add', role_add: { name: text(name) } });

describe('tokens', () => {
  it('rejects a request at apply time if the auth revision changed after admission', () => {
    const { cluster, leader } = withAuth();
    const root = signIn(cluster, leader, 'root');
    const [follower] = cluster.followers();
    if (follower === undefined) throw new Error('expected three members');
    const alice = signIn(cluster, follower, 'alice');
    // The follower accepts the put and forwards it. Hold back that proposal while the leader changes the auth
    // settings.
    const held: Parameters<LocalCluster['deliver']>[1][] = [];
    cluster.filter = (message) => message.type !== MessageType.prop || held.push(message) === 0;
    const id = follower.request(put('mine'), alice);
    cluster.settle();
    cluster.filter = () => true;
    cluster.call(leader, addRole('another'), root);
    for (const message of held) cluster.deliver(leader, message);
    cluster.run(300);
    expect(held.length).toBeGreaterThan(0);
    expect(follower.responses.get(id)).toEqual(errors.authOldRevision);
    expect(cluster.call(follower, put('mine'), alice).kind).toBe('put');
  });

  it('a simple token is 16 letters, a dot and the raft index of its login', () => {
    const { cluster, leader } = withAuth();
    const token = signIn(cluster, leader, 'alice');
    expect(token).toMatch(/^[a-zA-Z]{16}\.\d+$/);
    expect(Number(token.split('.')[1])).toBe(leader.member.appliedIndex);
  });

  it('a request with a simple token waits until the member has applied its login', () => {
    const { cluster, leader } = withAuth();
    const [follower] = cluster.followers();
    if (follower === undefined) throw new Error('expected three members');
    follower.stalled = true;
    const token = signIn(cluster, leader, 'alice');
    const id = follower.request(get('mine', true), token);
    const stream = follower.openStream(10, token);
    follower.member.onWatchRequest(stream.id, watchKey('mine'));
    cluster.run(500);
    expect(follower.responses.has(id)).toBe(false);
    expect(stream.responses).toEqual([]);
    follower.stalled = false;
    cluster.run(500);
    expect(follower.responses.get(id)?.kind).toBe('range');
    expect(stream.responses).toMatchObject([{ created: true, canceled: false }]);
  });

  it('a simple token expires after 300 s without use, and each use resets its TTL', () => {
    const { cluster, leader } = withAuth(1);
    const alice = signIn(cluster, leader, 'alice');
    for (let i = 0; i < 3; i++) {
      cluster.run(200_000);
      expect(cluster.call(leader, get('mine'), alice).kind).toBe('range');
    }
    cluster.run(301_000);
    expect(cluster.call(leader, get('mine'), alice)).toEqual(errors.invalidAuthToken);
  });

  it('lease renewals need a valid token, and each one resets the token’s TTL', { tags: 'slow' }, () => {
    const { cluster, leader } = withAuth(1);
    const alice = signIn(cluster, leader, 'alice');
    cluster.call(leader, grant(7n, 1000), alice);
    for (let i = 0; i < 3; i++) {
      cluster.run(200_000);
      expect(cluster.call(leader, keepAlive(7n), alice)).toMatchObject({ lease_keep_alive: { TTL: 1000 } });
    }
    cluster.run(301_000);
    expect(cluster.call(leader, keepAlive(7n), alice)).toEqual(errors.invalidAuthToken);
  });

  it('a JWT goes stale with any change of auth', () => {
    const tokens = (): JwtTokens => new JwtTokens({ signer: toySigner('k'), originUnixSeconds: 0 });
    const { cluster, leader } = withAuth(3, { security: () => ({ tokens: tokens() }) });
    const root = signIn(cluster, leader, 'root');
    const alice = signIn(cluster, leader, 'alice');
    const [follower] = cluster.followers();
    if (follower === undefined) throw new Error('expected three members');
    // JWTs are stateless, so any member accepts one.
    expect(cluster.call(follower, put('mine'), alice).kind).toBe('put');
    cluster.call(leader, addRole('another'), root);
    expect(cluster.call(follower, put('mine'), alice)).toEqual(errors.authOldRevision);
  });
});

describe('permissions that are not fully checked at apply time', () => {
  it('are checked before proposing, and a denial is confirmed with a read index', () => {
    const { cluster, leader } = withAuth();
    const root = signIn(cluster, leader, 'root');
    const [follower] = cluster.followers();
    if (follower === undefined) throw new Error('expected three members');
    const alice = signIn(cluster, follower, 'alice');
    cluster.call(leader, grant(7n, 1000), root);
    cluster.call(leader, put('hers', 'v', 7n), root);
    const requests: readonly ClientRequest[] = [
      { kind: 'compact', compact: { revision: 1 } },
      keepAlive(7n),
      { kind: 'member_update', member_update: { ID: 1n, peerURLs: [text('http://n1:2380')] } },
    ];
    for (const request of requests)
      expect(cluster.call(follower, request, alice)).toEqual(errors.permissionDenied);
    follower.stalled = true;
    const toRoot = { user: text('alice'), role: text('root') };
    cluster.call(leader, { kind: 'user_grant_role', user_grant_role: toRoot }, root);
    const ids = requests.map((request) => follower.request(request, alice));
    cluster.run(300);
    expect(ids.filter((id) => follower.responses.has(id))).toEqual([]);
    follower.stalled = false;
    cluster.run(500);
    const [compacted, renewed, updated] = ids.map((id) => follower.responses.get(id));
    expect([compacted?.kind, updated?.kind]).toEqual(['compact', 'member_update']);
    // The lease renewal is rejected, because it checks key permissions and those require the current auth
    // revision. Clients retry on this error.
    expect(renewed).toEqual(errors.authOldRevision);
  });

  it('a transaction with keys only in nested txns is rejected if auth changed after admission', () => {
    const { cluster, leader } = withAuth();
    const root = signIn(cluster, leader, 'root');
    const [follower] = cluster.followers();
    if (follower === undefined) throw new Error('expected three members');
    const alice = signIn(cluster, follower, 'alice');
    const txnOf = (success: readonly RequestOp[]): RequestOp => ({
      kind: 'txn',
      txn: { compare: [], success, failure: [] },
    });
    const nested = txnOf([txnOf([put('mine')])]);
    expect(cluster.call(follower, nested, alice).kind).toBe('txn');
    const held: Parameters<LocalCluster['deliver']>[1][] = [];
    cluster.filter = (message) => message.type !== MessageType.prop || held.push(message) === 0;
    const id = follower.request(nested, alice);
    cluster.settle();
    cluster.filter = () => true;
    cluster.call(leader, revokeRole, root);
    for (const message of held) cluster.deliver(leader, message);
    cluster.run(300);
    expect(follower.responses.get(id)).toEqual(errors.authOldRevision);
  });
});

describe('Authenticate', () => {
  it('waits for a read index, so it sees a password changed through another member', () => {
    const { cluster, leader } = withAuth();
    const root = signIn(cluster, leader, 'root');
    const [follower] = cluster.followers();
    if (follower === undefined) throw new Error('expected three members');
    follower.stalled = true;
    const change: ClientRequest = {
      kind: 'user_change_password',
      user_change_password: { name: text('alice'), password: text('other') },
    };
    cluster.call(leader, change, root);
    const id = follower.request(login('alice'));
    cluster.run(300);
    expect(follower.responses.has(id)).toBe(false);
    follower.stalled = false;
    cluster.run(1000);
    expect(follower.responses.get(id)).toEqual(errors.authFailed);
  });

  it('checks the password again if auth changed before the token was applied', () => {
    const { cluster, leader } = withAuth();
    const root = signIn(cluster, leader, 'root');
    const [follower] = cluster.followers();
    if (follower === undefined) throw new Error('expected three members');
    const held: Parameters<LocalCluster['deliver']>[1][] = [];
    cluster.filter = (message) => message.type !== MessageType.prop || held.push(message) === 0;
    const id = follower.request(login('alice'));
    cluster.settle();
    cluster.filter = () => true;
    expect(held).toHaveLength(1);
    const change: ClientRequest = {
      kind: 'user_change_password',
      user_change_password: { name: text('alice'), password: text('other') },
    };
    cluster.call(leader, change, root);
    for (const message of held) cluster.deliver(leader, message);
    cluster.run(1000);
    expect(follower.responses.get(id)).toEqual(errors.authFailed);
  });
});

describe('a restarted member', () => {
  it('loads users, roles and permissions from its backend, with the same auth revision as the others', () => {
    const { cluster, leader } = withAuth();
    const [follower] = cluster.followers();
    if (follower === undefined) throw new Error('expected three members');
    cluster.run(500);
    cluster.restart(follower);
    cluster.run(2000);
    const alice = signIn(cluster, follower, 'alice');
    expect(cluster.call(follower, put('mine'), alice).kind).toBe('put');
    expect(cluster.call(follower, put('other'), alice)).toEqual(errors.permissionDenied);
    // Check that all members still agree on the auth state. If the restarted member had replayed entries that
    // its backend already held, its auth revision would be ahead.
    const root = signIn(cluster, leader, 'root');
    cluster.call(leader, revokeRole, root);
    cluster.run(200);
    const responses = cluster.members.map((member) =>
      cluster.call(member, put('mine'), signIn(cluster, member, 'alice')),
    );
    for (const response of responses) expect(response).toEqual(errors.permissionDenied);
    const hashes = cluster.members.map((member) =>
      cluster.call(member, { kind: 'hash', hash: {} }, signIn(cluster, leader, 'root')),
    );
    expect(
      new Set(hashes.map((response) => (response.kind === 'hash' ? response.hash.hash : response))).size,
    ).toBe(1);
  });

  it('still revokes expired leases while auth is enabled', () => {
    const { cluster, leader } = withAuth(1);
    cluster.call(leader, grant(7n, 5), signIn(cluster, leader, 'root'));
    cluster.run(500);
    cluster.restart(leader);
    cluster.elect();
    cluster.run(10_000);
    const root = signIn(cluster, leader, 'root');
    const response = cluster.call(leader, { kind: 'lease_leases', lease_leases: {} }, root);
    expect(response).toMatchObject({ lease_leases: { leases: [] } });
  });
});

describe('applying auth requests', () => {
  it('does not hash for a no-password user, which would block each member for 100 ms', () => {
    const { auth } = new AuthBench();
    const hash = vi.spyOn(unprotectedHasher, 'hash');
    const user_add = { name: text('guest'), options: { no_password: true } };
    expect(applyAuthRequest(auth, { kind: 'user_add', user_add }, 1).kind).toBe('user_add');
    expect(hash).not.toHaveBeenCalled();
    hash.mockRestore();
  });
});
