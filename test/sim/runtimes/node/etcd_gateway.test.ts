/** Node programs as etcd's only clients. */
import { readFileSync } from 'node:fs';
import { expect, it } from 'vitest';
import type { RunRequest } from '../../../../sim/run/run.ts';
import type { Scenario } from '../../../../sim/run/scenario/scenario.ts';
import { withGateway } from '../../../../sim/services/etcd/gateway/gateway.ts';
import { etcd, type EtcdState } from '../../../../sim/services/etcd/service.ts';
import { simulated } from './project.ts';

const prelude = `
  const get = (path, init, host = 'etcd') => fetch('http://' + host + ':2379' + path, init).then((response) => response.text());
  const post = async (path, body, host, headers) => JSON.parse(await get('/v3/' + path, { method: 'POST', headers, body: JSON.stringify(body) }, host));
  const sleep = require('timers/promises').setTimeout, key = btoa('k'), value = btoa('v');`;

function runClient(code: string, fields: Scenario = {}, request: Partial<RunRequest> = {}) {
  return simulated(
    { 'a.js': `${prelude} (async () => { ${code} })()` },
    (program) => ({
      machines: { etcd: withGateway(etcd()), a: program('a.js') },
      durationMs: 100,
      ...fields,
    }),
    request,
  );
}

it('serves v3 and v2 over HTTP, including watches and errors', { tags: 'slow' }, () => {
  const { lines, violations } = runClient(
    `get('/v2/keys/x?wait=true').then((text) => console.log(JSON.parse(text).node.value));
    await post('kv/put', { key, value });
    for (const method of ['GET', 'DELETE']) console.log(JSON.parse(await get('/v2/keys/x', { method })).errorCode);
    await get('/v2/keys/x?value=new', { method: 'PUT' });`,
    { check: ({ services }) => (services['etcd'] as EtcdState).keys()['k'] === 'v' },
  );
  expect([lines, violations]).toEqual([['100', '100', 'new'], []]);
});

it('serves health, metrics, members, locks and snapshots', { tags: 'slow' }, () => {
  const { lines, violations } = runClient(`
    console.log(await get('/health'), /^etcd_server_has_leader .*/m.exec(await get('/metrics'))[0]);
    console.log(JSON.parse(await get('/v2/members')).members.length, JSON.parse(await get('/v2/stats/self', {}, 'n2')).name);
    const { ID: lease } = await post('lease/grant', { TTL: 2 });
    console.log(atob((await post('lock/lock', { name: key, lease })).key).slice(0, 2));
    console.log((await get('/v3/maintenance/snapshot', { method: 'POST', body: '{}' })).includes('"blob"'));`);
  expect([lines, violations]).toEqual([
    ['{"health":"true","reason":""} etcd_server_has_leader 1', '3 n2', 'k/', 'true'],
    [],
  ]);
});

it('the history checkers and the invariants catch an injected bug', { tags: 'slow' }, () => {
  const code = `await sleep(4000);
    for (const host of ['n1', 'n2']) await post('kv/put', { key, value }, host);
    await post('kv/range', { key }, 'n3');`;
  const fields: Scenario = {
    durationMs: 10_000,
    *nemesis(nemesis) {
      nemesis.partition([1, 2], [3]);
      yield* nemesis.sleep(0);
    },
  };
  expect(runClient(code, fields).violations).toEqual([]);
  const { violations } = runClient(code, fields, { bugs: ['local-reads'] });
  expect(violations.map(({ id }) => id)).toEqual(
    expect.arrayContaining(['history/linearizability', 'raft/read-index']),
  );
});

it('a series of timeouts on an isolated member is no liveness violation', { tags: 'long' }, () => {
  const code = `for (let i = 0; i < 60; i++, await sleep(40)) post('kv/put', { key, value }, 'n3');`;
  const { violations } = runClient(code, {
    durationMs: 15_000,
    *nemesis(nemesis) {
      nemesis.partition([1, 2], [3]);
      yield* nemesis.sleep(0);
    },
  });
  expect(violations).toEqual([]);
});

it('a member that stops finishes an open call, and refuses new connections', { tags: 'slow' }, () => {
  const code = `await sleep(200);
    post('kv/put', { key, value }, 'n1').then(({ header }) => console.log(header.revision));
    await sleep(300);
    await get('/version', {}, 'n1').catch(({ cause }) => console.log(cause.code));`;
  const { lines, violations } = runClient(code, {
    durationMs: 5000,
    *nemesis(nemesis) {
      for (const member of [1, 2, 3]) nemesis.stallDisk(member);
      yield* nemesis.sleep(400);
      nemesis.stop(1);
      yield* nemesis.sleep(300);
      for (const member of [1, 2, 3]) nemesis.releaseDisk(member);
    },
  });
  expect([lines, violations]).toEqual([['ECONNREFUSED', '2'], []]);
});

it('attributes calls to the user of their token', { tags: 'slow' }, () => {
  const { lines, info } = runClient(`
    const root = { name: 'root', password: 'secret' };
    await post('auth/user/add', root);
    await post('auth/role/add', { name: 'root' });
    await post('auth/user/grant', { user: 'root', role: 'root' });
    await post('auth/enable', {});
    const { token } = await post('auth/authenticate', root);
    for (const headers of [{}, { authorization: 'wrong' }, { authorization: token }])
      console.log('header' in (await post('kv/put', { key, value }, 'etcd', headers)));`);
  expect([lines, info.verdict.violations]).toEqual([['false', 'false', 'true'], []]);
  expect(info.verdict.checks).toContainEqual(
    expect.objectContaining({ id: 'auth/linearizability', status: 'passed' }),
  );
});

it('a program may use a lease id again', { tags: 'long' }, () => {
  const { info } = runClient(`
    for (const TTL of [60, 2, 2, 60]) {
      await post('lease/grant', { ID: 7, TTL });
      await post('kv/put', { key, value, lease: 7 });
      await post('lease/keepalive', { ID: 7 });
      await (TTL === 2 ? sleep(4000) : post('lease/revoke', { ID: 7 }));
      await post('lease/keepalive', { ID: 7 });
      await post('kv/range', { key });
    }`);
  expect([info.verdict.passed, info.verdict.violations]).toEqual([true, []]);
});

it.each(['1', '2'])(
  'a real client library under random faults passes and replays: seed %s',
  { tags: 'long' },
  (seed) => {
    const files = { 'a.js': readFileSync(new URL('testdata/etcd_client.cjs', import.meta.url), 'utf8') };
    const run = (request: Partial<RunRequest>) =>
      simulated(
        files,
        (program) => ({
          machines: { etcd: withGateway(etcd()), a: program('a.js', { count: 3, mayFail: true }) },
          nemesis: {},
          durationMs: 10_000,
          recoveryMs: 2000,
        }),
        { seed, ...request },
      ).info;
    const { verdict, faultSchedule, digest } = run({});
    expect([verdict.passed, verdict.violations]).toEqual([true, []]);
    expect(verdict.checks.some(({ id }) => id.startsWith('watch'))).toBe(true);
    expect(run({ faultSchedule }).digest).toBe(digest);
  },
);
