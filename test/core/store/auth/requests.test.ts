import { describe, expect, it } from 'vitest';
import { type ClientRequest, type RequestKind, requestKinds, rpcs } from '../../../../core/api/rpcs.ts';
import { checkAuth } from '../../../../core/server/apply_auth.ts';
import { AuthBench, done, permission, text } from './support.ts';

function bench(): AuthBench {
  const made = new AuthBench();
  made.enable();
  made.addUserWith('ann', permission('WRITE', 'w', 'x'), permission('READ', 'w'));
  return made;
}

/** A request with an empty body, for kinds whose permission check ignores the body. */
function bare(kind: RequestKind): ClientRequest {
  return { kind, [kind]: {} } as unknown as ClientRequest;
}

describe('required permissions', () => {
  const forRoot = requestKinds.filter((kind) => rpcs[kind].needs === 'root');

  it.each(forRoot)('%s requires root', (kind) => {
    const made = bench();
    const check = (name: string): string | null => checkAuth(made.auth, made.as(name), bare(kind), () => []);
    expect([check('root'), check('ann'), check('nobody')]).toEqual([
      null,
      'permissionDenied',
      'permissionDenied',
    ]);
    expect(checkAuth(made.auth, null, bare(kind), () => [])).toBe('userEmpty');
    // An outdated auth revision is accepted here, because etcd checks only whether the user currently has the
    // root role.
    expect(checkAuth(made.auth, { username: text('root'), revision: 1 }, bare(kind), () => [])).toBe(null);
    done(made.auth.disable());
    expect(checkAuth(made.auth, null, bare(kind), () => [])).toBe(null);
  });

  it('a user may read only its own user record and roles', () => {
    const made = bench();
    const check = (request: ClientRequest): string | null =>
      checkAuth(made.auth, made.as('ann'), request, () => []);
    expect(check({ kind: 'user_get', user_get: { name: text('ann') } })).toBe(null);
    expect(check({ kind: 'user_get', user_get: { name: text('root') } })).toBe('permissionDenied');
    expect(check({ kind: 'role_get', role_get: { role: text('ann-role') } })).toBe(null);
    expect(check({ kind: 'role_get', role_get: { role: text('other') } })).toBe('permissionDenied');
  });
});

it('a delete with prev_kv needs read permission on the whole range', () => {
  const made = bench();
  const check = (end: string, prev_kv: boolean): string | null =>
    checkAuth(
      made.auth,
      made.as('ann'),
      { kind: 'delete_range', delete_range: { key: text('w'), range_end: text(end), prev_kv } },
      () => [],
    );
  expect([check('x', false), check('', true), check('x', true)]).toEqual([null, null, 'permissionDenied']);
});

it('auth revision 0 counts as unauthenticated', () => {
  const made = bench();
  expect(made.auth.checkPut({ username: text('ann'), revision: 0 }, text('w'))).toBe('userEmpty');
  expect(made.auth.checkPut({ username: text('ann'), revision: 1 }, text('w'))).toBe('authOldRevision');
});
