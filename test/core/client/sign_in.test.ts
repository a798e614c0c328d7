import { describe, expect, it } from 'vitest';
import { errors } from '../../../core/api/errors.ts';
import { bytes } from '../../../core/client/keys.ts';
import { done, ScriptedCluster } from './scripted.ts';

const key = bytes('x');
const value = bytes('1');

function token(name: string) {
  return done('authenticate', { token: bytes(name) });
}

function signedIn(): ScriptedCluster {
  const world = new ScriptedCluster();
  world.run(world.etcd.authenticate(bytes('ann'), bytes('secret')));
  world.respond(token('t1'));
  return world;
}

describe('authentication', () => {
  it('puts the token on every call from then on', () => {
    const world = new ScriptedCluster();
    world.run(world.etcd.get(key));
    expect(world.last.token).toBeUndefined();
    const signingIn = world.run(world.etcd.authenticate(bytes('ann'), bytes('secret')));
    expect(world.last.token).toBeUndefined();
    world.respond(token('t1'));
    expect(signingIn.result).toMatchObject({ status: 'ok', response: { token: 't1' } });
    world.run(world.etcd.put(key, value));
    expect(world.last.token).toBe('t1');
    world.run(world.etcd.signOut());
    world.run(world.etcd.put(key, value));
    expect(world.last.token).toBeUndefined();
  });

  it('that fails keeps the previous token and credentials', () => {
    const world = signedIn();
    const again = world.run(world.etcd.authenticate(bytes('bob'), bytes('wrong')));
    world.respond(errors.authFailed);
    expect(again.result).toMatchObject({ status: 'fail', error: errors.authFailed });
    world.run(world.etcd.put(key, value));
    expect(world.last.token).toBe('t1');
    world.respond(errors.invalidAuthToken);
    expect(world.last.request).toMatchObject({ authenticate: { name: 'ann' } });
  });

  it.each(['invalidAuthToken', 'authOldRevision', 'userEmpty'] as const)(
    'is repeated after "%s", and even a write is retried with the new token',
    (name) => {
      const world = signedIn();
      const put = world.run(world.etcd.put(key, value));
      world.respond(errors[name]);
      expect(world.last.request).toEqual({
        kind: 'authenticate',
        authenticate: { name: 'ann', password: 'secret' },
      });
      world.respond(token('t2'));
      expect(world.last).toMatchObject({ token: 't2', request: { kind: 'put' } });
      world.respond(done('put'));
      expect(put.result?.status).toBe('ok');
      expect(world.observed.filter((line) => line.includes('by client'))).toEqual([
        'invoke 3 authenticate by client',
      ]);
    },
  );

  it('is repeated once for all affected calls, and new calls wait for it', () => {
    const world = signedIn();
    const calls = [world.run(world.etcd.put(key, value)), world.run(world.etcd.get(key))];
    const [first, second] = world.sent.slice(-2);
    world.respond(errors.invalidAuthToken, first);
    const renewal = world.last;
    world.respond(errors.invalidAuthToken, second);
    calls.push(world.run(world.etcd.delete(key)));
    expect(world.last).toBe(renewal);
    world.respond(token('t2'), renewal);
    expect(world.sent.slice(-3).map(({ request, token: sent }) => [request.kind, sent])).toEqual([
      ['put', 't2'],
      ['range', 't2'],
      ['delete_range', 't2'],
    ]);
  });

  it('is repeated a limited number of times, and only if the client has credentials', () => {
    const world = signedIn();
    const put = world.run(world.etcd.put(key, value));
    for (let i = 0; i < 20 && !put.done; i++) {
      world.respond(world.last.request.kind === 'put' ? errors.authOldRevision : token(`t${i}`));
    }
    expect(put.result).toMatchObject({ status: 'fail', error: errors.authOldRevision });
    const anonymous = new ScriptedCluster();
    const refused = anonymous.run(anonymous.etcd.put(key, value));
    anonymous.respond(errors.userEmpty);
    expect(refused.result).toMatchObject({ status: 'fail', error: errors.userEmpty });
  });

  it('that is rejected fails the waiting calls definitely', () => {
    const world = signedIn();
    const put = world.run(world.etcd.put(key, value));
    world.respond(errors.invalidAuthToken);
    world.respond(errors.authFailed);
    expect(put.result).toMatchObject({ status: 'fail', error: errors.invalidAuthToken });
  });

  it('is dropped once auth is disabled', () => {
    const world = signedIn();
    const put = world.run(world.etcd.put(key, value));
    world.respond(errors.invalidAuthToken);
    world.respond(errors.authNotEnabled);
    expect(world.last).toMatchObject({ token: undefined, request: { kind: 'put' } });
    world.respond(done('put'));
    expect(put.result?.status).toBe('ok');
  });
});
