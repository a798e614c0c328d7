/** Tests the checks of requests and the summary of a pass with SQLite, which needs no engine. */
import { join } from 'node:path';
import { describe, expect, it } from 'vitest';
import type { Nemesis } from '../../../sim/faults/nemesis.ts';
import { completeScenario } from '../../../sim/load/complete_scenario.ts';
import { noteLines } from '../../../sim/report/verdict.ts';
import { runScenario } from '../../../sim/run/run.ts';
import type { Scenario } from '../../../sim/run/scenario/scenario.ts';
import { runResultOf, verdictOf } from '../../../sim/run/verdict/verdict.ts';
import type { Client } from '../../../sim/run/workload/clients.ts';
import { node } from '../../../sim/runtimes/node/node.ts';
import { hasCommit } from '../../../sim/services/postgres/commits.ts';
import { tablesWrittenBy, templateOf } from '../../../sim/trace/sql.ts';
import { project } from '../runtimes/node/project.ts';

const server = `const db = new (require('node:sqlite').DatabaseSync)('app.db');
  db.exec('create table if not exists notes (text not null); create table if not exists audit (text)');
  setInterval(() => db.prepare('select * from audit').all(), 200);
  const insert = (table, text) => db.prepare('insert into ' + table + ' values (?)').run(text);
  const routes = {
    health: () => db.prepare('select 1').get(),
    login: () => db.prepare('select * from notes').all(),
    locked: (_, response) => (response.statusCode = 401),
    async notes(name) {
      await crypto.subtle.digest('SHA-256', Buffer.from(name));
      insert('notes', name);
      console.log('between');
      insert('audit', name);
    },
    graphql(name, response) {
      try { insert('notes', null); } catch {}
      const [outcome, encoding] = name.split('-');
      const body = JSON.stringify({ data: null, errors: outcome === 'reports' ? [{ message: 'no' }] : [] });
      if (encoding === 'gzip') response.setHeader('content-encoding', encoding);
      if (encoding === 'br') response.writeHead(200, { 'Content-Encoding': encoding });
      response.write(require('zlib')[{ gzip: 'gzipSync', br: 'brotliCompressSync' }[encoding]]?.(body) ?? body);
    },
    swallowed() { try { insert('notes', null); } catch {} },
  };
  require('node:http').createServer(async (request, response) => {
    const [, route, name] = request.url.split('/');
    await routes[route](name, response);
    response.end();
  }).listen(3000);`;

/** Calls a handler as the library behind Fastify's `inject` does. */
const inject = `const { IncomingMessage, ServerResponse } = require('node:http');
  module.exports = (handler, fields) => handler(Object.assign(new IncomingMessage(), fields), new ServerResponse(fields));`;

function runsFor(paths: readonly string[], more: Scenario = {}, source = server) {
  const given = {
    machines: {
      api: node(
        join(project({ 'app.cjs': source, 'node_modules/light-my-request/index.js': inject }), 'app.cjs'),
        { ready: { port: 3000 } },
      ),
    },
    clients: 1,
    durationMs: 1000,
    recoveryMs: 0,
    nemesis: { faults: [] },
    *workload(client: Client) {
      for (let i = 0; ; i++) {
        yield* client.fetch(`http://api:3000${paths[i % paths.length]}`, { method: 'POST' });
        yield* client.sleep(100);
      }
    },
    ...more,
  } as Scenario;
  const scenario = completeScenario(given, 'notes.ts');
  return ['1', '2'].map((seed) => runScenario({ scenario, seed }).info);
}

function verdictFor(...args: Parameters<typeof runsFor>) {
  return verdictOf(
    runsFor(...args).map((info) => runResultOf(info)),
    'test',
  );
}

/** Returns the first violation's id, and the policies that it advises. */
function adviceFor(...args: Parameters<typeof runsFor>) {
  const [violation] = runsFor(...args).flatMap(({ verdict }) => verdict.violations);
  const line = violation?.details.at(-1)?.fields['line'] as string;
  const entries = [...line.matchAll(/'([^']+)': '(\w+)'/g)].map(([, route, policy]) => [route, policy]);
  return { id: violation?.id, incompleteWrites: Object.fromEntries(entries) };
}

it.each(['plain', 'gzip', 'br'])(
  'a GraphQL response with `errors` acknowledges no write: %s',
  { tags: 'slow' },
  (encoding) => {
    const idsFor = (name: string) =>
      runsFor([`/graphql/${name}-${encoding}`])[0]?.verdict.violations.map(({ id }) => id);
    expect(idsFor('reports')).not.toContain('request/acknowledged-writes');
    expect(idsFor('hides')).toContain('request/acknowledged-writes');
  },
);

it('a pass after a power loss lists the commits of SQLite as unchecked', { tags: 'slow' }, () => {
  function* nemesis(own: Nemesis) {
    yield* own.sleep(550);
    yield* own.bounce('api', 10);
  }
  expect(verdictFor(['/notes/ann'], { nemesis }).notes).toContainEqual(
    expect.objectContaining({ kind: 'unchecked', messageId: 'writes/embedded' }),
  );
});

describe('a request that a kill leaves half done', { tags: 'slow' }, () => {
  const paths = ['/notes/ann', '/notes/bob'];
  function* nemesis(own: Nemesis) {
    yield* own.sleep(500);
    yield* own.untilLog('between');
    own.kill('api');
  }

  it('is listed once for its route by default', () => {
    const { outcome, notes } = verdictFor(paths, { nemesis });
    expect(outcome).toBe('passed');
    expect(notes).toMatchObject([{ kind: 'incompleteWrite', runs: 2, fields: { route: 'POST /notes/*' } }]);
  });

  it('can fail the test, or be accepted by its route', () => {
    const accepting = (route: string) =>
      verdictFor(paths, { nemesis, incompleteWrites: { '*': 'fail', [route]: 'accept' } });
    expect(accepting('POST /other').outcome).toBe('failed');
    expect(accepting('POST /notes/:name')).toMatchObject({ outcome: 'passed', notes: [{ kind: 'excused' }] });
    expect(() => accepting('/notes')).toThrow(/incompleteWrites.*a route such as/);
  });

  it.each([
    'fail',
    { 'POST /notes/ann': 'fail', 'POST /notes/bob': 'fail' },
    { 'POST /notes/*': 'fail' },
  ] as const)('is excused by the advised line, starting from %j', (given) => {
    const { id, incompleteWrites } = adviceFor(paths, { nemesis, incompleteWrites: given });
    expect(id).toBe('request/atomic-writes');
    expect(runsFor(paths, { nemesis, incompleteWrites })[0]?.verdict.passed).toBe(true);
  });

  it("has an advised line that leaves the route's lost writes failing", () => {
    const { incompleteWrites } = adviceFor(paths, { nemesis, incompleteWrites: 'fail' });
    expect(incompleteWrites).toEqual({ '*': 'fail', 'POST /notes/:id': 'accept' });
    const losing = server.replace("insert('audit', name);", 'routes.swallowed();');
    expect(adviceFor(paths, { incompleteWrites }, losing).id).toBe('request/acknowledged-writes');
  });
});

it('advises a line for a lost write that excuses no route below it', { tags: 'slow' }, () => {
  const { incompleteWrites } = adviceFor(['/swallowed/1']);
  expect(incompleteWrites).toEqual({ 'POST /swallowed/:id': 'acceptLost' });
  expect(verdictFor(['/notes/1', '/swallowed/1'], { incompleteWrites }).outcome).toBe('passed');
  expect(verdictFor(['/notes/1', '/swallowed/1/pay'], { incompleteWrites }).outcome).toBe('failed');
  expect(verdictFor(['/notes/1', '/swallowed/1/pay'], { incompleteWrites: 'accept' }).outcome).toBe('passed');
});

it('does not pass `incompleteWrites: fail` if it can see no statement', { tags: 'slow' }, () => {
  const source = "require('node:http').createServer((_, response) => response.end()).listen(3000)";
  expect(verdictFor(['/'], { incompleteWrites: 'fail' }, source).outcome).toBe('inconclusive');
});

it(
  'fails for an acknowledged write that is lost, in a request that is injected without a socket',
  { tags: 'slow' },
  () => {
    const source = `${server}
    require('light-my-request')((_, response) => (routes.swallowed(), response.end()), { method: 'PUT', url: '/a' })`;
    expect(verdictFor(['/notes/1'], {}, source).outcome).toBe('failed');
    expect(verdictFor(['/notes/1'], { incompleteWrites: 'warn' }, source).notes).toMatchObject([
      { fields: { route: 'PUT /a' } },
    ]);
  },
);

it('says so if it cannot tell the requests of a server apart', { tags: 'slow' }, () => {
  const source = `${server.replace('3000', '3001')}
    require('node:net').createServer((socket) => socket.once('data', () => {
      insert('notes', 'a');
      socket.end('HTTP/1.1 204 No Content\\r\\nConnection: close\\r\\n\\r\\n');
    })).listen(3000)`;
  expect(verdictFor(['/'], {}, source)).toMatchObject({ outcome: 'passed', notes: [{ kind: 'unchecked' }] });
});

describe('a pass', () => {
  const exemptsLocked: Scenario = { operationKind: (_, kind) => (kind === 'POST /locked' ? null : kind) };

  it('lists its routes and the tables that were written', { tags: 'slow' }, () => {
    const verdict = verdictFor(['/login', '/notes/1', '/locked'], exemptsLocked);
    expect(verdict.outcome).toBe('passed');
    expect(noteLines(verdict).slice(2, 5)).toEqual([
      'routes that succeeded: POST /login, POST /notes/*',
      'routes that never succeeded: POST /locked',
      'data written: audit, notes',
    ]);
  });

  it('may only read', { tags: 'slow' }, () => {
    expect(verdictFor(['/login']).outcome).toBe('passed');
  });

  it('is not earned by the writes of a restart', { tags: 'slow' }, () => {
    const source = server.replace('const routes', "insert('audit', 'started'); const routes");
    const nemesis = (own: Nemesis) => own.bounce('api', 100);
    expect(verdictFor(['/health'], { nemesis }, source).reasons).toMatchObject([
      { id: 'workload/uses-data' },
    ]);
    expect(verdictFor(['/notes/1'], { nemesis }, source).outcome).toBe('passed');
  });

  it.each([[['/health']], [['/login', '/health', '/locked']], [['/swallowed']]])(
    'is not earned by %j',
    { tags: 'slow' },
    (paths) => {
      expect(verdictFor(paths, { ...exemptsLocked, incompleteWrites: 'warn' }).reasons).toMatchObject([
        { id: 'workload/uses-data', outcome: 'inconclusive' },
      ]);
    },
  );
});

it.each([
  ['INSERT INTO "public"."User" (a) VALUES (1) ON CONFLICT (a) DO UPDATE SET a = 2', ['user']],
  ['with gone as (delete from jobs returning *) insert into done select * from gone', ['jobs', 'done']],
  ['update or ignore t1 set a = 1', ['t1']],
  ["select 'update notes' from jobs for update limit 1 -- into x", []],
])('finds the tables that %s writes', (sql, tables) => {
  expect(tablesWrittenBy(templateOf(sql))).toEqual(tables);
});

it('gives each commit of Postgres to one statement', () => {
  const [a, b] = [
    { fromUs: 0, toUs: 10 },
    { fromUs: 5, toUs: 20 },
  ];
  expect(hasCommit(b, [a], [b], [7])).toBe(false);
  expect(hasCommit(b, [a], [b], [2, 7])).toBe(true);
  expect(hasCommit(b, [], [a, b], [7])).toBeUndefined();
  expect(hasCommit(a, [a], [b], [15])).toBe(false);
});
