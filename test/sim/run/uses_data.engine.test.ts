/** Which uses of a database earn an HTTP workload its pass. */
import { describe, expect, it } from 'vitest';
import { httpWorkload, postgres, processes, redis } from '../../../sim/api/library.ts';
import type { ReadyCondition } from '../../../sim/run/machines/readiness.ts';
import { findUnusedData } from '../../../sim/run/activity/exercised.ts';
import { withGateway } from '../../../sim/services/etcd/gateway/gateway.ts';
import { etcd } from '../../../sim/services/etcd/service.ts';
import { canUseEngine } from '../../support/engines.ts';
import { simulated } from '../runtimes/node/project.ts';

const prelude = String.raw`const { once } = require('events');
  const encode = (words) => ['*' + words.length, ...words.flatMap((word) => ['$' + word.length, word]), ''].join('\r\n');
  const connect = () => require('net').connect(6379, 'db').resume();
  const send = (words) => {
    const socket = connect();
    socket.write(encode(words));
    return once(socket, 'data').then(() => socket.end());
  };
  const kv = (verb, fields) =>
    fetch('http://db:2379/v3/kv/' + verb, { method: 'POST', body: JSON.stringify({ key: 'YQ==', ...fields }) })
      .then((response) => response.text());
  const sql = async (text) => {
    const client = new (require('pg').Client)('postgres://postgres@db/postgres');
    await client.connect();
    await client.query(text).catch(() => {});
    await client.end();
  };
  const serve = (handle = () => {}) =>
    require('http').createServer(async ({ url }, response) => (await handle(url), response.end())).listen(80);`;

const databases = {
  Redis: {
    create: () => redis(),
    read: `send(['GET', 'a'])`,
    rejectedRead: `send(['LRANGE', 'a', 'x', 'y'])`,
    write: `send(['INCR', 'a'])`,
  },
  etcd: {
    create: () => withGateway(etcd({ members: 1 })),
    read: `kv('range')`,
    rejectedRead: `kv('range', { revision: 1000 })`,
    write: `kv('put')`,
  },
  Postgres: {
    create: () => postgres({ setup: { sql: 'create table users (n int)' } }),
    read: `sql('select * from users')`,
    rejectedRead: `sql('select * from missing')`,
    write: `sql('insert into users values (1)')`,
  },
};

/** Returns whether requests for `/` earn a pass. A slowly starting sidecar shares the service's machine. */
function usesData(
  database: keyof typeof databases,
  body: string,
  { ready = { port: 80 }, restarts }: { ready?: ReadyCondition; restarts?: 'server' | 'sidecar' } = {},
): boolean {
  const files = {
    'server.cjs': `${prelude} (async () => { ${body} })();`,
    'sidecar.cjs': `setInterval(() => console.log('up'), 5000);`,
  };
  const { info, violations } = simulated(files, (program) => ({
    machines: {
      db: databases[database].create(),
      api: processes({
        server: program('server.cjs', { ready }),
        sidecar: program('sidecar.cjs', { ready: { log: 'up' } }),
      }),
    },
    primary: 'api',
    workload: httpWorkload('http://api'),
    durationMs: 1000,
    recoveryMs: 0,
    *nemesis(nemesis) {
      if (restarts === undefined) return;
      nemesis.stop('api', restarts);
      yield* nemesis.sleep(200);
      nemesis.restart('api', restarts);
    },
  }));
  expect([violations, info.activity?.exercised?.routes]).toEqual([[], ['GET /']]);
  return findUnusedData(info.activity ? [info.activity] : []).length === 0;
}

describe.runIf(canUseEngine('valkey') && canUseEngine('postgres'))('workload/uses-data', () => {
  describe.each(['Redis', 'etcd', 'Postgres'] as const)('with %s', (name) => {
    const { read, rejectedRead, write } = databases[name];
    const ready = { url: 'http://localhost/ready' };

    it("counts the read of a request, but not that of detcd's readiness probe", () => {
      expect(usesData(name, `serve(() => ${read})`, { ready })).toBe(true);
      expect(usesData(name, `serve((url) => url === '/ready' && ${read})`, { ready })).toBe(false);
    });

    it('does not count a rejected read', () => {
      expect(usesData(name, `serve(() => ${rejectedRead})`)).toBe(false);
    });

    it('counts the write of a request, but not those of a start or a shutdown', () => {
      const hooks = `await ${write}; process.on('SIGTERM', () => ${write}.then(() => process.exit(0)));`;
      expect(usesData(name, `${hooks} serve(() => ${write})`, { restarts: 'server' })).toBe(true);
      expect(usesData(name, `${hooks} serve()`, { restarts: 'server' })).toBe(false);
    });
  });

  it("does not count a start's command whose reply arrives later", () => {
    const body = `const socket = connect(); await once(socket, 'connect'); socket.write(encode(['INCR', 'a'])); serve()`;
    expect(usesData('Redis', body, { restarts: 'server' })).toBe(false);
  });

  it('counts a command while another process of the machine starts', () => {
    const body = `serve(() => process.uptime() > 5.5 && send(['INCR', 'a']))`;
    expect(usesData('Redis', body, { restarts: 'sidecar' })).toBe(true);
  });

  it.for([
    ['KEYS', 'a*'],
    ['SCAN', '0'],
    ['PUBLISH', 'news', 'x'],
  ])('counts %s, although it names no key', (command) => {
    expect(usesData('Redis', `serve(() => send(${JSON.stringify(command)}))`)).toBe(true);
  });

  it('accepts a command with more keys than fit on the stack', () => {
    const body = `serve(() => send(['GET', 'a']));
      await send(['ZUNIONSTORE', 'a', '150000', ...Array(150000).fill('k')]);`;
    expect(usesData('Redis', body)).toBe(true);
  });
});
