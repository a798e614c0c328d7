/** Explanations of programs that use a service. */
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, it } from 'vitest';
import { etcd } from '../../../sim/api/library.ts';
import { none, unique } from '../../../sim/run/properties/findings.ts';
import { jsonLines } from '../../../sim/trace/json_lines.ts';
import { scenarioOf } from '../runtimes/node/project.ts';
import { root } from '../../tidy/sources.ts';
import { explain, outline } from './support.ts';

it("explains the tutorial's double charge", () => {
  const tutorial = readFileSync(join(root, 'docs/tutorials/test-your-service.md'), 'utf8');
  const worker = /\/\/ worker\.ts\n([^]*?)```/.exec(tutorial)?.[1] ?? '';
  const scenario = scenarioOf({ 'worker.ts': worker }, (program) => ({
    machines: {
      etcd: etcd({ members: 1 }),
      worker: program('worker.ts', { count: 2, env: { ETCD: 'etcd:2379' } }),
    },
    durationMs: 6000,
    recoveryMs: 100,
    // A worker that has just charged an invoice takes the lock again at once.
    *nemesis(nemesis) {
      yield* nemesis.untilBoundary({ machine: 'worker-1', kind: 'log' });
      yield* nemesis.sleep(300);
      nemesis.partition(['worker-1'], ['etcd']);
    },
    check: ({ logs }) => unique(logs('charged'), 'invoice'),
  }));
  const { explanation } = explain({ scenario }, { replays: 1 });
  expect(explanation.columns.map(({ name }) => name)).toEqual(['worker-1', 'etcd', 'worker-2']);
  expect(outline(explanation).join('\n')).toMatch(
    new RegExp(
      [
        String.raw`worker-1 > etcd delivered: lock billing with lease (\d+) => lock granted`,
        'fault',
        String.raw`worker-1: charged \{ invoice: (\d+) \}`,
        String.raw`worker-1 > etcd lost: put charged = \2`,
        String.raw`etcd: lease \1 expires, which deletes billing`,
        String.raw`worker-2 > etcd delivered: lock billing with lease \d+ => lock granted`,
        String.raw`worker-2: charged \{ invoice: \2 \}\nviolation`,
      ].join('[^]*'),
    ),
  );
  const put = explanation.steps.find(({ label }) => label.message.startsWith('put'));
  expect(put?.source?.lines[put.source.line - put.source.firstLine]).toContain("etcd.put('charged')");
  expect(explanation.passing?.firstDifference?.label.fields['call']).toBe(put?.label.message);
});

/** Speaks enough of Redis's protocol for these tests, which therefore need no engine. */
const respServer = String.raw`require('net').createServer((socket) => socket.on('data', (bytes) => {
  for (const command of String(bytes).split('*').slice(1)) socket.write(command.includes('GET') ? '$-1\r\n' : '+OK\r\n');
})).listen(6379);`;

it("redacts etcd's and Redis's authentication", () => {
  const client = `const { Etcd3 } = require('etcd3');
    const cache = require('net').connect(6379, 'redis').resume();
    cache.write('*2\\r\\n$4\\r\\nAUTH\\r\\n$8\\r\\n' + process.env.A + '\\r\\n*2\\r\\n$3\\r\\nGET\\r\\n$1\\r\\nk\\r\\n');
    (async () => {
      const admin = new Etcd3({ hosts: 'etcd:2379' });
      await (await admin.user('root').create(process.env.B)).addRole('root');
      await admin.auth.authEnable();
      await new Etcd3({ hosts: 'etcd:2379', auth: { username: 'root', password: process.env.B } }).put('k').value('v');
      console.log('stored');
    })();`;
  const scenario = scenarioOf({ 'client.cjs': client, 'redis.cjs': respServer }, (program) => ({
    machines: {
      etcd: etcd({ members: 1 }),
      redis: program('redis.cjs'),
      client: program('client.cjs', { env: { A: 'SECRET-1', B: 'SECRET-2' } }),
    },
    durationMs: 3000,
    recoveryMs: 100,
    check: ({ logs }) => none(logs('stored')),
  }));
  const file = explain({ scenario });
  const requests = Object.values(file.info.detail?.events ?? {}).map(({ request }) => request);
  expect(requests).toContainEqual(
    expect.objectContaining({
      title: '/etcdserverpb.Auth/Authenticate',
      body: '{"name":"root","password":"[redacted]"}',
    }),
  );
  expect(requests.flatMap((request) => request?.headers ?? [])).toContainEqual(['token', '[redacted]']);
  expect(requests).toContainEqual({ title: 'AUTH [redacted]' });
  expect([...jsonLines(file)].join('').match(/.{0,40}SECRET.{0,9}/g)).toBeNull();
});

it("leaves out a Redis client's handshake", () => {
  const client = `const cache = require('net').connect(6379, 'redis');
    const commands = [['PING'], ['SELECT', '0'], ['GET', 'k']];
    const send = (words) => cache.write('*' + words.length + '\\r\\n' + words.map((word) => '$' + word.length + '\\r\\n' + word + '\\r\\n').join(''));
    cache.on('data', () => (commands.length > 0 ? send(commands.shift()) : console.log('missed')));
    send(commands.shift());`;
  const scenario = scenarioOf({ 'client.cjs': client, 'redis.cjs': respServer }, (program) => ({
    machines: { redis: program('redis.cjs'), client: program('client.cjs') },
    durationMs: 1000,
    recoveryMs: 100,
    check: ({ logs }) => none(logs('missed')),
  }));
  expect(outline(explain({ scenario, faultSchedule: [] }).explanation)).toEqual([
    'client > redis delivered: GET k => (nil)',
    'client: missed',
    'violation',
  ]);
});
