import { describe, expect, it, vi } from 'vitest';
import { errors } from '../../core/api/errors.ts';
import type { RequestOp } from '../../core/api/kv.ts';
import type { ClientRequest } from '../../core/api/rpcs.ts';
import type { ByteString } from '../../core/base/bytes.ts';
import { MessageType } from '../../core/raft/message.ts';
import { applyAuthRequest } from '../../core/server/apply_auth.ts';
import { JwtTokens, unprotectedHasher } from '../../core/store/auth/tokens.ts';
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
  for (const request of authSetup()) expect(cluster.ask(leader, request).kind).not.toBe('error');
  return { cluster, leader };
}

function signIn(cluster: LocalCluster, member: LocalMember, name: string): ByteString {
  const answer = cluster.ask(member, login(name));
  if (answer.kind !== 'authenticate') throw new Error(JSON.stringify(answer));
  return answer.authenticate.token;
}

const revokeRole: ClientRequest = {
  kind: 'user_revoke_role',
  user_revoke_role: { name: text('alice'), role: text('reader') },
};
const addRole = (name: string): ClientRequest => ({ kind: 'role_add', role_add: { name: text(name) } });

describe('tokens', () => {
  it('the revision of a token is frozen at admission and checked again at apply: revision of auth store is old', () => {
    const { cluster, leader } = withAuth();
    const root = signIn(cluster, leader, 'root');
    const [follower] = cluster.followers();
    if (follower === undefined) throw new Error('three members');
    const alice = signIn(cluster, follower, 'alice');
    // Admitted by the follower, on its way to the leader while the leader changes auth.
    const held: Parameters<LocalCluster['deliver']>[1][] = [];
    cluster.filter = (message) => message.type !== MessageType.prop || held.push(message) === 0;
    const id = follower.request(put('mine'), alice);
    cluster.settle();
    cluster.filter = () => true;
    cluster.ask(leader, addRole('another'), root);
    for (const message of held) cluster.deliver(leader, message);
    cluster.run(300);
    expect(held.length).toBeGreaterThan(0);
    expect(follower.answers.get(id)).toEqual(errors.authOldRevision);
    expect(cluster.ask(follower, put('mine'), alice).kind).toBe('put');
  });

  it('a simple token is 16 letters, a dot and the raft index of its login', () => {
    const { cluster, leader } = withAuth();
    const token = signIn(cluster, leader, 'alice');
    expect(token).toMatch(/^[a-zA-Z]{16}\.\d+$/);
    expect(Number(token.split('.')[1])).toBe(leader.member.appliedIndex);
  });

  it('a simple token waits at a member until that has applied its login', () => {
    const { cluster, leader } = withAuth();
    const [follower] = cluster.followers();
    if (follower === undefined) throw new Error('three members');
    follower.stalled = true;
    const token = signIn(cluster, leader, 'alice');
    const id = follower.request(get('mine', true), token);
    const stream = follower.openStream(10, token);
    follower.member.onWatchRequest(stream.id, watchKey('mine'));
    cluster.run(500);
    expect(follower.answers.has(id)).toBe(false);
    expect(stream.responses).toEqual([]);
    follower.stalled = false;
    cluster.run(500);
    expect(follower.answers.get(id)?.kind).toBe('range');
    expect(stream.responses).toMatchObject([{ created: true, canceled: false }]);
  });

  it('a simple token ends after 300 s without use, and each use starts it anew', () => {
    const { cluster, leader } = withAuth(1);
    const alice = signIn(cluster, leader, 'alice');
    for (let i = 0; i < 3; i++) {
      cluster.run(200_000);
      expect(cluster.ask(leader, get('mine'), alice).kind).toBe('range');
    }
    cluster.run(301_000);
    expect(cluster.ask(leader, get('mine'), alice)).toEqual(errors.invalidAuthToken);
  });

  it('a lease can be kept alive as long as the token is good, which each renewal makes last', () => {
    const { cluster, leader } = withAuth(1);
    const alice = signIn(cluster, leader, 'alice');
    cluster.ask(leader, grant(7n, 1000), alice);
    for (let i = 0; i < 3; i++) {
      cluster.run(200_000);
      expect(cluster.ask(leader, keepAlive(7n), alice)).toMatchObject({ lease_keep_alive: { TTL: 1000 } });
    }
    cluster.run(301_000);
    expect(cluster.ask(leader, keepAlive(7n), alice)).toEqual(errors.invalidAuthToken);
  });

  it('a JWT goes stale with any change of auth', () => {
    const tokens = (): JwtTokens => new JwtTokens({ signer: toySigner('k'), originUnixSeconds: 0 });
    const { cluster, leader } = withAuth(3, { security: () => ({ tokens: tokens() }) });
    const root = signIn(cluster, leader, 'root');
    const alice = signIn(cluster, leader, 'alice');
    const [follower] = cluster.followers();
    if (follower === undefined) throw new Error('three members');
    // No member keeps it: any of them takes it.
    expect(cluster.ask(follower, put('mine'), alice).kind).toBe('put');
    cluster.ask(leader, addRole('another'), root);
    expect(cluster.ask(follower, put('mine'), alice)).toEqual(errors.authOldRevision);
  });
});

describe('what is not looked at again when it is committed', () => {
  it('is looked at before, and made sure of: a right that another member knows of already counts', () => {
    const { cluster, leader } = withAuth();
    const root = signIn(cluster, leader, 'root');
    const [follower] = cluster.followers();
    if (follower === undefined) throw new Error('three members');
    const alice = signIn(cluster, follower, 'alice');
    cluster.ask(leader, grant(7n, 1000), root);
    cluster.ask(leader, put('hers', 'v', 7n), root);
    const requests: readonly ClientRequest[] = [
      { kind: 'compact', compact: { revision: 1 } },
      keepAlive(7n),
      { kind: 'member_update', member_update: { ID: 1n, peerURLs: [text('http://n1:2380')] } },
    ];
    for (const request of requests)
      expect(cluster.ask(follower, request, alice)).toEqual(errors.permissionDenied);
    follower.stalled = true;
    const toRoot = { user: text('alice'), role: text('root') };
    cluster.ask(leader, { kind: 'user_grant_role', user_grant_role: toRoot }, root);
    const ids = requests.map((request) => follower.request(request, alice));
    cluster.run(300);
    expect(ids.filter((id) => follower.answers.has(id))).toEqual([]);
    follower.stalled = false;
    cluster.run(500);
    const [compacted, renewed, updated] = ids.map((id) => follower.answers.get(id));
    expect([compacted?.kind, updated?.kind]).toEqual(['compact', 'member_update']);
    // What is about keys asks for a fresh look at who asks: clients then try again.
    expect(renewed).toEqual(errors.authOldRevision);
  });

  it('a transaction whose keys are all in nested ones is refused if rights changed on its way', () => {
    const { cluster, leader } = withAuth();
    const root = signIn(cluster, leader, 'root');
    const [follower] = cluster.followers();
    if (follower === undefined) throw new Error('three members');
    const alice = signIn(cluster, follower, 'alice');
    const txnOf = (success: readonly RequestOp[]): RequestOp => ({
      kind: 'txn',
      txn: { compare: [], success, failure: [] },
    });
    const nested = txnOf([txnOf([put('mine')])]);
    expect(cluster.ask(follower, nested, alice).kind).toBe('txn');
    const held: Parameters<LocalCluster['deliver']>[1][] = [];
    cluster.filter = (message) => message.type !== MessageType.prop || held.push(message) === 0;
    const id = follower.request(nested, alice);
    cluster.settle();
    cluster.filter = () => true;
    cluster.ask(leader, revokeRole, root);
    for (const message of held) cluster.deliver(leader, message);
    cluster.run(300);
    expect(follower.answers.get(id)).toEqual(errors.authOldRevision);
  });
});

describe('signing in', () => {
  it('waits for a linearizable read: a password that was changed elsewhere counts', () => {
    const { cluster, leader } = withAuth();
    const root = signIn(cluster, leader, 'root');
    const [follower] = cluster.followers();
    if (follower === undefined) throw new Error('three members');
    follower.stalled = true;
    const change: ClientRequest = {
      kind: 'user_change_password',
      user_change_password: { name: text('alice'), password: text('other') },
    };
    cluster.ask(leader, change, root);
    const id = follower.request(login('alice'));
    cluster.run(300);
    expect(follower.answers.has(id)).toBe(false);
    follower.stalled = false;
    cluster.run(1000);
    expect(follower.answers.get(id)).toEqual(errors.authFailed);
  });

  it('compares the password again if auth changed between the comparison and the record of the token', () => {
    const { cluster, leader } = withAuth();
    const root = signIn(cluster, leader, 'root');
    const [follower] = cluster.followers();
    if (follower === undefined) throw new Error('three members');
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
    cluster.ask(leader, change, root);
    for (const message of held) cluster.deliver(leader, message);
    cluster.run(1000);
    expect(follower.answers.get(id)).toEqual(errors.authFailed);
  });
});

describe('a member that starts again', () => {
  it('knows users, roles and permissions from its backend, and the auth revision is the same on all', () => {
    const { cluster, leader } = withAuth();
    const [follower] = cluster.followers();
    if (follower === undefined) throw new Error('three members');
    cluster.run(500);
    cluster.restart(follower);
    cluster.run(2000);
    const alice = signIn(cluster, follower, 'alice');
    expect(cluster.ask(follower, put('mine'), alice).kind).toBe('put');
    expect(cluster.ask(follower, put('other'), alice)).toEqual(errors.permissionDenied);
    // A second application of what the backend holds would have moved its revision.
    const root = signIn(cluster, leader, 'root');
    cluster.ask(leader, revokeRole, root);
    cluster.run(200);
    const answers = cluster.members.map((member) =>
      cluster.ask(member, put('mine'), signIn(cluster, member, 'alice')),
    );
    for (const answer of answers) expect(answer).toEqual(errors.permissionDenied);
    const hashes = cluster.members.map((member) =>
      cluster.ask(member, { kind: 'hash', hash: {} }, signIn(cluster, leader, 'root')),
    );
    expect(new Set(hashes.map((answer) => (answer.kind === 'hash' ? answer.hash.hash : answer))).size).toBe(
      1,
    );
  });

  it('goes on ending leases through the log while auth is on', () => {
    const { cluster, leader } = withAuth(1);
    cluster.ask(leader, grant(7n, 5), signIn(cluster, leader, 'root'));
    cluster.run(500);
    cluster.restart(leader);
    cluster.elect();
    cluster.run(10_000);
    const root = signIn(cluster, leader, 'root');
    const answer = cluster.ask(leader, { kind: 'lease_leases', lease_leases: {} }, root);
    expect(answer).toMatchObject({ lease_leases: { leases: [] } });
  });
});

describe('applying', () => {
  it('makes no hash for a user without a password: it would hold up each member for 100 ms', () => {
    const { auth } = new AuthBench();
    const hash = vi.spyOn(unprotectedHasher, 'hash');
    const user_add = { name: text('guest'), options: { no_password: true } };
    expect(applyAuthRequest(auth, { kind: 'user_add', user_add }, 1).kind).toBe('user_add');
    expect(hash).not.toHaveBeenCalled();
    hash.mockRestore();
  });
});
