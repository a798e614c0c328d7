import { describe, expect, it } from 'vitest';
import { grpcCodes } from '../../../../core/api/errors.ts';
import { type AuthRequest, isAuthRequest } from '../../../../core/api/rpcs.ts';
import { type ByteString, emptyByteString, toBytes } from '../../../../core/base/bytes.ts';
import { applyAuthRequest, withHashedPassword } from '../../../../core/server/apply_auth.ts';
import { Buckets } from '../../../../core/storage/backend/bucket_names.ts';
import { authErrors } from '../../../../core/store/auth/errors.ts';
import { accessOf } from '../../../../core/store/auth/permissions.ts';
import { decodeRole, decodeUser, encodeRole, encodeUser } from '../../../../core/store/auth/records.ts';
import { unprotectedHasher } from '../../../../core/store/auth/tokens.ts';
import { StorageBench } from '../../storage/backend/support.ts';
import { AuthBench, done, errorOf, permission, text, user, valueOf } from './support.ts';

function bytesOf(hex: string): Uint8Array {
  return Uint8Array.from(Buffer.from(hex, 'hex'));
}

function hexOf(bytes: Uint8Array): string {
  return Buffer.from(bytes).toString('hex');
}

describe('records', () => {
  const options = { no_password: false };

  it.each([
    // Written by etcd 3.4.23. The second user's password is truncated.
    ['0a036e703222020801', { name: 'np2', password: '', roles: [], options: { no_password: true } }],
    ['0a016f120224321a01711a01722200', { name: 'o', password: '$2', roles: ['q', 'r'], options }],
    // Before 3.4 there were no options.
    ['0a016f12022432', { name: 'o', password: '$2', roles: [], options: null }],
  ] as const)('user %s', (hex, expected) => {
    expect(decodeUser(bytesOf(hex))).toEqual(expected);
    expect(hexOf(encodeUser(decodeUser(bytesOf(hex))))).toBe(hex);
  });

  it('role', () => {
    // Written by an etcd 3.4.23.
    const hex =
      '0a0172120012031a010012071201001a02000012061201611a0163' +
      '12050802120161120312016112061201621a016112061201621a016212071201621a020061';
    const role = decodeRole(bytesOf(hex));
    expect(hexOf(encodeRole(role))).toBe(hex);
    expect(role.name).toBe('r');
    expect(role.keyPermission.slice(1, 5)).toEqual([
      permission('READ', '', '\0'),
      permission('READ', '\0', '\0\0'),
      permission('READ', 'a', 'c'),
      permission('READWRITE', 'a'),
    ]);
  });

  it('with an unknown permission type are preserved and grant nothing', () => {
    const role = decodeRole(bytesOf('0a0172120508031201 6b'.replace(' ', '')));
    expect(role.keyPermission).toEqual([{ permType: 3, key: 'k', range_end: '' }]);
    expect(hexOf(encodeRole(role))).toBe('0a01721205080312016b');
    const reader = { name: text('u'), password: text(''), roles: [text('r')], options: null };
    const { read, write } = accessOf(reader, () => role);
    const key = { low: text('k'), high: text('k\0') };
    expect([read.contains(key), write.contains(key)]).toEqual([false, false]);
  });
});

describe('the store', () => {
  it('creates its buckets once, with revision 1', () => {
    const bench = new AuthBench();
    expect(bench.buckets()).toEqual([`${Buckets.auth}/authRevision=0000000000000001`]);
    expect(bench.backend.bucketNames()).toEqual(['auth', 'authRoles', 'authUsers']);
    bench.addUser('ann', 'pw');
    bench.restart();
    expect(bench.buckets()).toEqual([
      'auth/authRevision=0000000000000002',
      `authUsers/ann=0a03616e6e1210${Buffer.from('unprotected$7077').toString('hex')}2200`,
    ]);
  });

  it('creates missing buckets in a snapshot’s backend', () => {
    const bench = new AuthBench();
    bench.addUser('ann');
    const empty = new StorageBench('empty').backend();
    bench.auth.recover(empty);
    expect([bench.auth.revision, bench.auth.userList()]).toEqual([1, []]);
    bench.addUser('bob');
    expect(empty.bucketNames()).toEqual(['auth', 'authRoles', 'authUsers']);
  });

  it('keeps its data across a restart', () => {
    const bench = new AuthBench();
    bench.enable();
    bench.addUserWith('ann', permission('READ', 'a', 'c'), permission('WRITE', 'b'));
    bench.addRole('empty');
    const before = [bench.buckets(), bench.auth.status(), bench.auth.userList(), bench.auth.roleList()];
    bench.restart();
    expect([bench.buckets(), bench.auth.status(), bench.auth.userList(), bench.auth.roleList()]).toEqual(
      before,
    );
    expect(bench.auth.status()).toEqual({ enabled: true, authRevision: 9 });
    expect(valueOf(bench.auth.userGet(text('ann')))).toEqual(['ann-role']);
    expect(bench.buckets()[0]).toBe('auth/authEnabled=01');
    done(bench.auth.disable());
    bench.restart();
    expect(bench.auth.status()).toEqual({ enabled: false, authRevision: 10 });
    expect(bench.buckets()[0]).toBe('auth/authEnabled=00');
  });

  it('a rejected operation changes nothing', () => {
    const bench = new AuthBench();
    bench.enable();
    bench.addUserWith('ann', permission('READ', 'a'));
    const before = bench.buckets();
    const { auth } = bench;
    const refusals: readonly (string | null)[] = [
      auth.userAdd(user('', 'pw')),
      auth.userAdd(user('ann', 'pw')),
      auth.userDelete(text('bob')),
      auth.userDelete(text('root')),
      auth.userChangePassword(text('bob'), text('x')),
      auth.userGrantRole(text('bob'), text('ann-role')),
      auth.userGrantRole(text('ann'), text('nothing')),
      auth.userRevokeRole(text('bob'), text('ann-role')),
      auth.userRevokeRole(text('ann'), text('nothing')),
      auth.userRevokeRole(text('root'), text('root')),
      auth.roleAdd(text('')),
      auth.roleAdd(text('ann-role')),
      auth.roleDelete(text('nothing')),
      auth.roleDelete(text('root')),
      auth.roleGrantPermission(text('nothing'), permission('READ', 'a')),
      auth.roleGrantPermission(text('ann-role'), null),
      auth.roleRevokePermission(text('nothing'), text('a'), text('')),
      auth.roleRevokePermission(text('ann-role'), text('a'), text('b')),
      errorOf(auth.userGet(text('bob'))),
      errorOf(auth.roleGet(text('nothing'))),
    ];
    expect(refusals).toEqual([
      'userEmpty',
      'userAlreadyExist',
      'userNotFound',
      'invalidAuthManagement',
      'userNotFound',
      'userNotFound',
      'roleNotFound',
      'userNotFound',
      'roleNotGranted',
      'invalidAuthManagement',
      'roleEmpty',
      'roleAlreadyExist',
      'roleNotFound',
      'invalidAuthManagement',
      'roleNotFound',
      'permissionNotGiven',
      'roleNotFound',
      'permissionNotGranted',
      'userNotFound',
      'roleNotFound',
    ]);
    expect(bench.buckets()).toEqual(before);
  });

  it('root can be deleted while auth is disabled', () => {
    const bench = new AuthBench();
    bench.enable();
    done(bench.auth.disable());
    done(bench.auth.userRevokeRole(text('root'), text('root')));
    done(bench.auth.userDelete(text('root')));
    expect(bench.auth.enable()).toBe('rootUserNotExist');
  });

  it('deleting a role revokes it from its users and keeps their other roles', () => {
    const bench = new AuthBench();
    bench.enable();
    for (const name of ['ann', 'bob']) {
      bench.addUserWith(name, permission('READ', name));
    }
    bench.addRole('shared', permission('READ', 's'));
    for (const name of ['ann', 'bob']) done(bench.auth.userGrantRole(text(name), text('shared')));
    expect(bench.auth.checkRange(bench.as('ann'), text('s'))).toBe(null);
    done(bench.auth.roleDelete(text('shared')));
    bench.addRole('shared', permission('READ', 's'));
    for (const name of ['ann', 'bob']) {
      expect(bench.auth.checkRange(bench.as(name), text('s'))).toBe('permissionDenied');
      expect(bench.auth.checkRange(bench.as(name), text(name))).toBe(null);
      expect(valueOf(bench.auth.userGet(text(name)))).toEqual([`${name}-role`]);
    }
  });

  it('roles of a user are in byte order', () => {
    const bench = new AuthBench();
    bench.addUser('ann');
    for (const name of ['b', 'ö', 'a', 'Z']) {
      bench.addRole(name);
      done(bench.auth.userGrantRole(text('ann'), text(name)));
    }
    expect(valueOf(bench.auth.userGet(text('ann')))).toEqual(['Z', 'a', 'b', text('ö')]);
    expect(bench.auth.roleList()).toEqual(['Z', 'a', 'b', text('ö')]);
  });

  it('invalid permissions stored by an older etcd grant nothing', () => {
    const bench = new AuthBench();
    bench.enable();
    bench.addUserWith('ann');
    const tx = bench.backend.lock();
    // Two permissions: from the empty key to "\0", and from "b" to "a".
    tx.put(Buckets.authRoles, text('ann-role'), bytesOf('0a08616e6e2d726f6c6512031a010012061201621a0161'));
    bench.backend.unlock();
    bench.restart();
    expect(valueOf(bench.auth.roleGet(text('ann-role')))).toHaveLength(2);
    expect(bench.auth.checkRange(bench.as('ann'), text('b'))).toBe('permissionDenied');
    expect(bench.auth.checkRange(bench.as('ann'), text('a'), text('\0'))).toBe('permissionDenied');
  });

  it('users may read their own record and their roles', () => {
    const bench = new AuthBench();
    bench.enable();
    bench.addUserWith('ann');
    bench.addUserWith('bob');
    const { auth } = bench;
    const ann = bench.as('ann');
    expect([auth.checkUserGet(ann, text('ann')), auth.checkUserGet(ann, text('bob'))]).toEqual([
      null,
      'permissionDenied',
    ]);
    expect([auth.checkRoleGet(ann, text('ann-role')), auth.checkRoleGet(ann, text('bob-role'))]).toEqual([
      null,
      'permissionDenied',
    ]);
    expect([auth.checkUserGet(null, text('ann')), auth.checkRoleGet(null, text('ann-role'))]).toEqual([
      'userEmpty',
      'userEmpty',
    ]);
    expect(auth.checkUserGet(bench.as('root'), text('bob'))).toBe(null);
  });
});

describe('errors', () => {
  it('have valid gRPC codes and distinct messages', () => {
    const texts = Object.values(authErrors).map((each) => each.message);
    expect(new Set(texts).size).toBe(texts.length);
    for (const [name, { code, message, outcome }] of Object.entries(authErrors)) {
      const uncoded = name === 'noPasswordUser' || name === 'tokenVerifyOnly';
      expect(Object.values<number>(grpcCodes).includes(code) || code === 2).toBe(true);
      expect(message).toMatch(uncoded ? /^auth: \w/ : /^etcdserver: \w/);
      expect(code === 2).toBe(uncoded);
      expect(outcome).toBe('not-applied');
    }
  });
});

describe('requests', () => {
  const run = (bench: AuthBench, request: AuthRequest): unknown =>
    applyAuthRequest(
      bench.auth,
      withHashedPassword(bench.auth, request, () => emptyByteString),
      5,
    );

  it('each kind of auth request takes effect and returns its response', () => {
    const bench = new AuthBench();
    const header = { cluster_id: 0n, member_id: 0n, revision: 5, raft_term: 0 };
    const a = text('a');
    const r = text('r');
    const steps: AuthRequest[] = [
      { kind: 'user_add', user_add: { name: text('root'), password: text('pw') } },
      { kind: 'user_grant_role', user_grant_role: { user: text('root'), role: text('root') } },
      { kind: 'auth_enable', auth_enable: {} },
      { kind: 'user_add', user_add: { name: a, password: text('1') } },
      { kind: 'user_change_password', user_change_password: { name: a, password: text('2') } },
      { kind: 'role_add', role_add: { name: r } },
      { kind: 'role_grant_permission', role_grant_permission: { name: r, perm: permission('READ', 'k') } },
      { kind: 'role_grant_permission', role_grant_permission: { name: r, perm: permission('READ', 'l') } },
      { kind: 'role_revoke_permission', role_revoke_permission: { role: r, key: text('l') } },
      { kind: 'user_grant_role', user_grant_role: { user: a, role: r } },
    ];
    for (const step of steps) {
      expect(isAuthRequest(step)).toBe(true);
      expect(run(bench, step)).toEqual({ kind: step.kind, [step.kind]: { header } });
    }
    expect(errorOf(bench.auth.checkPassword(a, text('1')))).toBe('authFailed');
    expect(errorOf(bench.auth.checkPassword(a, text('2')))).toBe(null);
    expect(run(bench, { kind: 'user_get', user_get: { name: a } })).toEqual({
      kind: 'user_get',
      user_get: { header, roles: ['r'] },
    });
    expect(run(bench, { kind: 'role_get', role_get: { role: r } })).toEqual({
      kind: 'role_get',
      role_get: { header, perm: [permission('READ', 'k')] },
    });
    expect(run(bench, { kind: 'user_list', user_list: {} })).toEqual({
      kind: 'user_list',
      user_list: { header, users: ['a', 'root'] },
    });
    expect(run(bench, { kind: 'role_list', role_list: {} })).toEqual({
      kind: 'role_list',
      role_list: { header, roles: ['r'] },
    });
    run(bench, { kind: 'user_revoke_role', user_revoke_role: { name: a, role: r } });
    expect(valueOf(bench.auth.userGet(a))).toEqual([]);
    run(bench, { kind: 'role_delete', role_delete: { role: r } });
    run(bench, { kind: 'user_delete', user_delete: { name: a } });
    run(bench, { kind: 'auth_disable', auth_disable: {} });
    expect([bench.auth.roleList(), bench.auth.userList(), bench.auth.enabled]).toEqual([[], ['root'], false]);
    expect(isAuthRequest({ kind: 'authenticate' })).toBe(false);
    expect(isAuthRequest({ kind: 'put' })).toBe(false);
  });

  it('rejections are returned as etcd’s errors', () => {
    const bench = new AuthBench();
    expect(run(bench, { kind: 'role_get', role_get: { role: text('r') } })).toEqual({
      kind: 'error',
      code: 9,
      message: 'etcdserver: role name not found',
    });
    expect(run(bench, { kind: 'role_grant_permission', role_grant_permission: { name: text('r') } })).toEqual(
      {
        kind: 'error',
        code: 3,
        message: 'etcdserver: permission not given',
      },
    );
  });

  it('a change to an empty password locks the user out, but a user can be added with one', () => {
    const bench = new AuthBench();
    const fields = { name: text('a'), password: emptyByteString };
    const signsInAfter = (request: AuthRequest): boolean => {
      const proposed = withHashedPassword(bench.auth, request, () => emptyByteString);
      expect(applyAuthRequest(bench.auth, proposed, 5).kind).toBe(request.kind);
      if (!bench.auth.enabled) bench.enable();
      return bench.auth.checkPassword(fields.name, emptyByteString).kind !== 'refused';
    };
    expect(signsInAfter({ kind: 'user_add', user_add: fields })).toBe(true);
    expect(signsInAfter({ kind: 'user_change_password', user_change_password: fields })).toBe(false);
  });

  it('passwords are hashed before proposing, and plaintext ones in the log are hashed at apply time', () => {
    const bench = new AuthBench();
    const add: AuthRequest = { kind: 'user_add', user_add: { name: text('a'), password: text('secret') } };
    const proposed = withHashedPassword(bench.auth, add, () => emptyByteString);
    expect(proposed).toEqual({
      kind: 'user_add',
      user_add: { name: 'a', hashedPassword: btoa(unprotectedHasher.hash(text('secret'))) },
    });
    // An etcd 3.4 member reads only the plaintext password.
    expect(withHashedPassword(bench.auth, add, (password) => password)).toMatchObject({
      user_add: { password: 'secret' },
    });
    const withoutPassword = { name: text('c'), password: text('secret'), options: { no_password: true } };
    const without = withHashedPassword(
      bench.auth,
      { kind: 'user_add', user_add: withoutPassword },
      () => emptyByteString,
    );
    expect(without).toEqual({ kind: 'user_add', user_add: { name: 'c', options: { no_password: true } } });
    const other = { name: text('a'), password: text('secret') };
    const changing = { kind: 'user_change_password', user_change_password: other } as const;
    const change = withHashedPassword(bench.auth, changing, () => emptyByteString);
    expect(JSON.stringify(change)).not.toContain('"secret"');
    bench.enable();
    for (const request of [proposed, without]) applyAuthRequest(bench.auth, request, 5);
    // Apply a request with a plaintext password, as an etcd 3.4 member would propose it.
    applyAuthRequest(
      bench.auth,
      { kind: 'user_add', user_add: { name: text('b'), password: text('secret') } },
      5,
    );
    const junk = { name: text('d'), hashedPassword: '%' as ByteString };
    expect(applyAuthRequest(bench.auth, { kind: 'user_add', user_add: junk }, 5)).toMatchObject({
      message: expect.stringContaining('no password user'),
    });
    const check = (name: string, password: string): string | null =>
      errorOf(bench.auth.checkPassword(text(name), text(password)));
    expect([check('a', 'secret'), check('b', 'secret'), check('a', 'x')]).toEqual([null, null, 'authFailed']);
    expect([check('c', 'secret'), check('d', ''), check('d', '%')]).toEqual([
      'noPasswordUser',
      'authFailed',
      'authFailed',
    ]);
  });
});

it('the simulation hasher matches only the right password', () => {
  const hash = unprotectedHasher.hash(text('pw'));
  expect(toBytes(hash).every((byte) => byte < 0x80)).toBe(true);
  expect(unprotectedHasher.matches(hash, text('pw'))).toBe(true);
  expect(unprotectedHasher.matches(hash, text('pW'))).toBe(false);
  expect(unprotectedHasher.matches(text(''), text(''))).toBe(false);
  expect(unprotectedHasher.matches(text('pw'), text('pw'))).toBe(false);
});
