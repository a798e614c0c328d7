/** The rows of the table of verdicts. Keep their runs short: each is simulated about a hundred times. */
import { hasGo } from '../sim/runtimes/go/support.ts';
import { canUseEngine } from '../support/engines.ts';
import type { Row } from './row.ts';

/** The fields of a short run that kills and restarts one machine. */
const restarting = (
  machine: string,
): string => `clients: 1, durationMs: 1000, recoveryMs: 500, recoverWithinMs: 3000,
  *nemesis(nemesis) { yield* nemesis.sleep(400); yield* nemesis.bounce('${machine}', 100); },`;

/** A callback program on the machine `app`, which logs each boot. */
const booting = `machines: { app: callback(({ log }) => (log('booted'), {}), { count: 1 }) },`;

/** An HTTP server on the machine `app`. `isRestart` says whether it has run before. */
const server = (handler: string, atStart = ''): Record<string, string> => ({
  'app.cjs': `const fs = require('fs');
    const isRestart = fs.existsSync('/data/pid');
    fs.writeFileSync('/data/pid', '1', { flush: true });
    fs.fsyncSync(fs.openSync('/data', 'r'));
    ${atStart}
    require('http').createServer((request, response) => { ${handler} }).listen(80);`,
});
const app = `app: node('./app.cjs', { ready: { port: 80 } })`;

const polling = `*workload(client) { for (;;) { yield* client.fetch('http://app/'); yield* client.sleep(100); } },`;

/** One property for a cache on a generator and under `node()`: each watch resumes where its list ended. */
const skipsNoRevision = `durationMs: 1000, nemesis: { faults: [] },
  check({ history }) {
    const lists = history({ service: 'etcd', kind: 'get' });
    none(history({ service: 'etcd', kind: 'watch' }).filter(({ caller, startMs, response }) => {
      const list = lists.findLast((each) => each.caller === caller && each.endMs <= startMs);
      return response?.startRevision !== list.response.revision + 1;
    }));
  },`;

export const rows: readonly Row[] = [
  {
    name: 'generator-cache-skips-a-revision',
    covers: ['properties hold', 'generator'],
    outcome: 'failed',
    cause: 'scenario/check',
    scenario: `machines: { etcd: etcd({ members: 1 }) }, clients: 1, ${skipsNoRevision}
      *workload(client) {
        const { response } = yield* client.etcd.get('a');
        yield* client.put('a', '1');
        const watch = yield* client.etcd.watch({ key: 'a', start_revision: response.header.revision + (BROKEN ? 2 : 1) });
        yield* watch.next(100);
      },`,
  },
  {
    name: 'node-cache-skips-a-revision',
    covers: ['properties hold', 'node', 'client program'],
    outcome: 'failed',
    cause: 'scenario/check',
    files: {
      'cache.mjs': `const post = (path, body) => fetch('http://etcd:2379/v3/' + path, { method: 'POST', body: JSON.stringify(body) });
        const key = btoa('a');
        const { header } = await (await post('kv/range', { key })).json();
        await post('kv/put', { key, value: btoa('1') });
        const watch = await post('watch', { create_request: { key, start_revision: Number(header.revision) + (BROKEN ? 2 : 1) } });
        for await (const chunk of watch.body) console.log('update');`,
    },
    scenario: `machines: { etcd: etcd({ members: 1 }), cache: node('./cache.mjs') }, ${skipsNoRevision}`,
  },
  {
    name: 'exits-without-faults',
    covers: ['works without faults', 'node'],
    outcome: 'failed',
    cause: 'process/no-failure',
    // The restart comes first in every run but the baseline.
    files: server('response.end();', `if (BROKEN && !isRestart) setTimeout(() => process.exit(1), 700);`),
    scenario: `machines: { ${app} }, ${polling} ${restarting('app')}`,
  },
  {
    name: 'crashes-after-restart',
    covers: ['nothing crashes', 'node', 'generator'],
    outcome: 'failed',
    cause: 'process/no-failure',
    files: server(`if (BROKEN && isRestart && !fs.existsSync('/data/once')) {
        fs.writeFileSync('/data/once', '');
        null.field;
      }
      response.end();`),
    scenario: `machines: { ${app} }, ${polling} ${restarting('app')}`,
  },
  {
    name: 'stale-pid-file',
    covers: ['returns to normal', 'node', 'httpWorkload'],
    outcome: 'failed',
    cause: 'workload/serves-again',
    files: server(`response.writeHead(BROKEN && isRestart ? 500 : 200).end();`),
    scenario: `machines: { ${app} }, workload: httpWorkload('http://app'), ${restarting('app')}`,
  },
  {
    name: 'test-fails-for-good',
    covers: ['returns to normal', 'node', 'tests()'],
    outcome: 'failed',
    cause: 'tests/pass-again',
    files: {
      ...server(`response.end(BROKEN && isRestart ? 'wrong' : 'right');`),
      'app.e2e.mjs': `import assert from 'node:assert';
        import { test } from 'node:test';
        test('responds', async () => assert.equal(await (await fetch('http://app/')).text(), 'right'));`,
    },
    scenario: `machines: { ${app} }, workload: tests('./app.e2e.mjs'), ${restarting('app')}`,
  },
  {
    name: 'test-loses-data',
    covers: ['properties hold', 'node', 'tests()'],
    outcome: 'failed',
    cause: 'tests/no-lost-data',
    files: {
      ...server(`if (request.method === 'PUT') {
          globalThis.url = request.url;
          if (!BROKEN) fs.writeFileSync('/data/pid.' + request.url.slice(1), '', { flush: true });
          fs.fsyncSync(fs.openSync('/data', 'r'));
        }
        response.end(String(globalThis.url === request.url || fs.existsSync('/data/pid.' + request.url.slice(1))));`),
      'app.e2e.mjs': `import assert from 'node:assert';
        import { test } from 'node:test';
        test('reads what it wrote', async () => {
          const url = 'http://app/' + crypto.randomUUID();
          await (await fetch(url, { method: 'PUT' })).text();
          await new Promise((resolve) => setTimeout(resolve, 700));
          assert.equal(await (await fetch(url)).text(), 'true');
        });`,
    },
    scenario: `machines: { ${app} }, workload: tests('./app.e2e.mjs'), ${restarting('app')}`,
  },
  {
    name: 'hangs-with-a-listener',
    covers: ['returns to normal', 'node', 'generator'],
    outcome: 'failed',
    cause: 'http/no-hang',
    files: server(`if (!isRestart || globalThis.hasWaited) return response.end();
      globalThis.hasWaited = true;
      const work = BROKEN ? undefined : setTimeout(() => response.end(), 1500);
      response.on('close', () => clearTimeout(work));`),
    scenario: `machines: { ${app} }, ${polling} ${restarting('app')}`,
  },
  {
    name: 'hangs-behind-a-reset',
    covers: ['returns to normal', 'node', 'generator'],
    outcome: 'failed',
    cause: 'http/no-hang',
    files: server(
      `if (Date.now() - startMs < 1e6 || globalThis.hasWaited) return response.end();
      globalThis.hasWaited = true;
      console.log('waits');
      const work = BROKEN ? undefined : setTimeout(() => response.end(), 500);
      response.on('close', () => clearTimeout(work));`,
      'const startMs = Date.now();',
    ),
    scenario: `machines: { ${app} }, ${polling} clients: 1, durationMs: 1500, recoveryMs: 500, recoverWithinMs: 3000,
      *nemesis(nemesis) {
        yield* nemesis.sleep(400);
        nemesis.clockStep('app', 1e6);
        yield* nemesis.untilLog('waits');
        nemesis.resetConnections('c1', 'app');
      },`,
  },
  {
    name: 'test-forgets-to-await',
    covers: ['works without faults', 'node', 'tests()'],
    outcome: 'failed',
    cause: 'tests/pass',
    files: {
      ...server(`response.end(BROKEN ? 'wrong' : 'right');`),
      'app.e2e.mjs': `import assert from 'node:assert';
        import { test } from 'node:test';
        test('responds', () => {
          fetch('http://app/').then((response) => response.text()).then((text) => assert.equal(text, 'right'), () => {});
        });`,
    },
    scenario: `machines: { ${app} }, workload: tests('./app.e2e.mjs'), ${restarting('app')}`,
  },
  {
    name: 'logs-without-a-newline',
    covers: ['properties hold', 'node'],
    outcome: 'failed',
    cause: 'always/intact',
    files: server(
      'response.end();',
      `if (isRestart) process.stdout.write(BROKEN ? 'corrupted' : 'recovered');`,
    ),
    scenario: `machines: { ${app} }, ${polling} ${restarting('app')}
      always: { intact: ({ logs }) => none(logs('corrupted')) },`,
  },
  {
    name: 'imports-in-a-cycle',
    covers: ['works without faults', 'node'],
    outcome: 'failed',
    cause: 'process/no-failure',
    files: {
      'app.mjs': `import { createServer } from 'node:http';
        import './limits.mjs';
        export const limit = 3;
        createServer((_, response) => response.end()).listen(80);`,
      'limits.mjs': `import { limit } from './app.mjs';
        const read = () => limit;
        export const own = BROKEN ? read() : read;`,
    },
    scenario: `machines: { app: node('./app.mjs', { ready: { port: 80 } }) }, ${polling} ${restarting('app')}`,
  },
  {
    name: 'repeats-ids',
    covers: ['properties hold', 'node', 'client program'],
    outcome: 'failed',
    cause: 'always/unique-ids',
    files: {
      ...server(
        `response.end(BROKEN ? String((globalThis.id = (globalThis.id ?? 0) + 1)) : crypto.randomUUID());`,
      ),
      'client.mjs': `const take = async () => console.log('took', { id: await (await fetch('http://app/')).text() });
        setInterval(() => take().catch(() => {}), 100);`,
    },
    scenario: `machines: { ${app}, client: node('./client.mjs') }, ${restarting('app')}
      always: { 'unique-ids': ({ logs }) => unique(logs('took'), 'id') },`,
  },
  {
    name: 'loses-a-write',
    covers: ['properties hold', 'node', 'async workload'],
    outcome: 'failed',
    cause: 'history/linearizability',
    files: {
      ...server(`if (request.method === 'PUT') globalThis.isWritten = true;
        response.end(globalThis.isWritten || (isRestart && !BROKEN) ? 'written' : '');`),
      'clients.mjs': `const call = async (method) => (await fetch('http://app/', { method })).text();
        export const setup = (client) => client.operation({ f: 'write', value: 'written' }, () => call('PUT'));
        export default async function (client) {
          for (; !client.over; await client.sleep(100)) await client.operation({ f: 'read' }, () => call('GET'));
        }`,
    },
    preamble: `import { registerModel } from 'detcd/checkers';`,
    scenario: `machines: { ${app} }, workload: nodeWorkload('./clients.mjs'), model: registerModel(''),
      ${restarting('app')}`,
  },
  {
    name: 'never-catches-up',
    covers: ['properties hold', 'callback'],
    outcome: 'failed',
    cause: 'eventually/reboots',
    scenario: `${booting} ${restarting('app')}
      eventually: { reboots: ({ logs }) => logs('booted').length > (BROKEN ? 2 : 1) },`,
  },
  {
    name: 'memory-store',
    covers: ['fresh modules', 'properties hold', 'callback', 'generator'],
    outcome: 'failed',
    cause: 'scenario/check',
    preamble: `const entries = new Set();
      function store({ disk }) {
        if (!BROKEN) for (const entry of (disk.readText('entries') ?? '').split(' ')) entries.add(entry);
        const onRequest = (entry, respond) => {
          entries.add(entry);
          disk.append('entries', ' ' + entry + ' ');
          disk.sync('entries', () => respond('added'));
        };
        return { entries, onRequest };
      }`,
    scenario: `machines: { app: callback(store, { count: 1 }) }, ${restarting('app')}
      *workload(client) {
        for (let i = 0; ; i++, yield* client.sleep(100))
          if ((yield* client.request(1, 'e' + i)).status === 'ok') client.log('added', { entry: 'e' + i });
      },
      check: ({ logs, services }) => none(logs('added').filter(({ entry }) => !services.app[0].program.entries.has(entry))),`,
  },
  {
    name: 'check-without-return',
    covers: ['tested something', 'callback'],
    outcome: 'usage',
    cause: 'drops the result of',
    scenario: `${booting} ${restarting('app')}
      check: BROKEN ? ({ logs }) => { logs('booted').length === 0; } : ({ logs }) => logs('booted').length > 0,`,
  },
  {
    name: 'check-with-async-code',
    covers: ['tested something', 'callback'],
    outcome: 'usage',
    cause: 'nothing awaits this async code',
    preamble: `import assert from 'node:assert';`,
    scenario: `${booting} ${restarting('app')}
      check({ logs }) { logs('booted').forEach(async ({ machine }) => assert.equal(machine === 'other', BROKEN)); },`,
  },
  {
    name: 'invariant-sorts-a-response',
    covers: ['properties hold', 'callback', 'generator'],
    outcome: 'usage',
    cause: 'sort() on recorded data',
    scenario: `machines: { app: callback(() => ({ onRequest: (_, respond) => respond([2, 1]) }), { count: 1 }) },
      ${restarting('app')}
      *workload(client) { for (;; yield* client.sleep(100)) yield* client.request(1, 'read'); },
      always: {
        short: ({ history }) => history().every(({ response }) => !response || (BROKEN ? response : [...response]).sort().length === 2),
      },`,
  },
  {
    name: 'misspelt-topic',
    covers: ['tested something', 'callback'],
    outcome: 'inconclusive',
    cause: "logs('boot')",
    scenario: `${booting} ${restarting('app')} check: ({ logs }) => logs(BROKEN ? 'boot' : 'booted').length < 3,`,
  },
  {
    name: 'misspelt-filter',
    covers: ['tested something', 'callback', 'generator'],
    outcome: 'inconclusive',
    cause: 'the kind `ad`, which no operation had',
    scenario: `machines: { app: callback(() => ({ onRequest: (_, respond) => respond(1) }), { count: 1 }) },
      ${restarting('app')}
      *workload(client) { for (;; yield* client.sleep(100)) for (const f of ['add', 'read']) yield* client.request(1, { f }); },
      check({ history }) {
        none(history({ kind: BROKEN ? 'ad' : 'add' }).filter(({ response }) => response === 2));
        return history({ kind: 'read' }).length > 0;
      },`,
  },
  {
    name: 'stuck-in-a-loop',
    covers: ['tested something', 'callback'],
    outcome: 'inconclusive',
    cause: 'never left the loop',
    scenario: `${booting} durationMs: 500, check: ({ logs }) => logs('booted').length > 0,
      *nemesis(nemesis) {
        yield* nemesis.bounce('app', 100);
        while (nemesis.isUp('app') === BROKEN) yield* nemesis.sleep(50);
        nemesis.crash('app');
      },`,
  },
  {
    name: 'refused-step',
    covers: ['tested something'],
    outcome: 'inconclusive',
    cause: 'removeMember(n4) never succeeded',
    scenario: `machines: { etcd: etcd({ members: 3, spares: 1 }) }, durationMs: 3000,
      *nemesis(nemesis) {
        const leader = yield* nemesis.untilLeader();
        yield* nemesis.admin(...(BROKEN ? ['removeMember', 'n4'] : ['moveLeader', nemesis.followers()[0]]), leader);
      },`,
  },
  {
    name: 'model-rejects-a-call',
    covers: ['properties hold', 'generator'],
    outcome: 'failed',
    cause: 'history/linearizability',
    preamble: `import { impossible } from 'detcd';`,
    scenario: `machines: { etcd: etcd({ members: 1 }) }, clients: 1, durationMs: 1500, nemesis: { faults: [] },
      *workload(client) { yield* client.put('a', '1'); yield* client.etcd.call({ kind: 'status', status: {} }); },
      model: {
        initial: null,
        step: (state, { kind }) => (kind === 'put' ? state : impossible),
        skips: ({ kind }) => !BROKEN && kind === 'status',
      },`,
  },
  {
    name: 'misspelt-path',
    covers: ['tested something', 'node', 'generator'],
    outcome: 'inconclusive',
    cause: '`GET /order` never succeeded',
    files: server(`response.writeHead(request.url === '/order' ? 404 : 200).end();`),
    scenario: `machines: { ${app} }, ${restarting('app')}
      *workload(client) {
        for (;; yield* client.sleep(100))
          for (const path of ['/', BROKEN ? '/order' : '/orders']) yield* client.fetch('http://app' + path);
      },`,
  },
  {
    name: 'wait-never-ends',
    covers: ['tested something', 'callback'],
    outcome: 'inconclusive',
    cause: 'scenario/started-work-ends',
    scenario: `machines: { app: callback(({ log, after }) => (after(200, () => log('ready')), {}), { count: 1 }) },
      durationMs: 500, check: ({ logs }) => logs('ready').length > 0,
      *nemesis(nemesis) {
        yield* nemesis.bounce('app', 100);
        yield* nemesis.untilLog(BROKEN ? 'raedy' : 'ready');
      },`,
  },
  {
    name: 'fault-reaches-nothing',
    covers: ['tested something', 'callback'],
    outcome: 'inconclusive',
    cause: 'injected no fault that reached anything',
    seeds: 3,
    scenario: `machines: { app: callback(({ log }) => (log('booted'), {}), { count: 2 }) }, durationMs: 500,
      check: ({ logs }) => logs('booted').length > 0,
      *nemesis(nemesis) { yield* nemesis.sleep(100); BROKEN ? nemesis.isolate(1) : yield* nemesis.bounce(1, 100); },`,
  },
  {
    name: 'always-excused',
    covers: ['tested something', 'callback'],
    outcome: 'inconclusive',
    cause: 'it held in no run',
    seeds: 3,
    scenario: `${booting} ${restarting('app')} check: ({ logs }) => logs('booted').length === (BROKEN ? 1 : 2),
      knownFailures: [{ id: 'scenario/check', reason: 'It boots twice.' }],`,
  },
  {
    name: 'skips-every-test',
    covers: ['tested something', 'node', 'tests()'],
    outcome: 'inconclusive',
    cause: /no test ran and passed|tests\/usable/,
    files: {
      ...server('response.end();'),
      'app.e2e.mjs': `import { test } from 'node:test';
        test('responds', { skip: BROKEN }, async () => void (await (await fetch('http://app/')).text()));`,
    },
    scenario: `machines: { ${app} }, workload: tests('./app.e2e.mjs'), ${restarting('app')}`,
  },
  {
    name: 'missed-goal',
    covers: ['goals', 'callback'],
    outcome: 'failed',
    cause: 'boots often',
    seeds: 12,
    scenario: `${booting} ${restarting('app')}
      sometimes: { 'boots often': ({ logs }) => logs('booted').length > (BROKEN ? 2 : 1) },`,
  },
  {
    name: 'state-between-runs',
    covers: ['determinism', 'callback', 'generator'],
    outcome: 'failed',
    cause: /Nondeterminism detected|run\/deterministic/,
    scenario: `machines: { app: callback(() => ({ onRequest: (_, respond) => respond(1) }), { count: 1 }) },
      ${restarting('app')}
      *workload(client) {
        globalThis.runsSoFar = (globalThis.runsSoFar ?? 0) + 1;
        yield* client.sleep(BROKEN ? globalThis.runsSoFar : 1);
        for (;; yield* client.sleep(100)) yield* client.request(1, 'read');
      },`,
  },
  {
    name: 'leaks-files',
    covers: ['leaks', 'node', 'client program'],
    outcome: 'passed',
    cause: 'leaks file descriptors',
    files: {
      'app.cjs': `require('net').createServer((socket) => socket.on('error', () => {})).listen(80);`,
      'client.cjs': `const fs = require('fs');
        function onError() {
          const file = fs.openSync('/data/errors', 'a');
          if (!BROKEN) fs.closeSync(file);
        }
        const connect = () => require('net').connect(80, 'app').on('error', onError).on('close', () => setTimeout(connect, 50));
        connect();`,
    },
    scenario: `machines: { app: node('./app.cjs'), client: node('./client.cjs') }, durationMs: 3000, recoveryMs: 500,
      *nemesis(nemesis) {
        for (let i = 0; i < 5; i++) yield* nemesis.sleep(500), nemesis.resetConnections(['client'], ['app']);
      },`,
  },
  {
    name: 'rollout-without-ready',
    covers: ['properties hold', 'node'],
    outcome: 'failed',
    cause: 'scenario/check',
    files: {
      'app.cjs': `setTimeout(() => require('net').createServer().listen(80, () => console.log('serves', { more: 1 })), 1200);
        process.on('SIGTERM', () => (console.log('serves', { more: -1 }), process.exit()));`,
    },
    preamble: `const version = node('./app.cjs', BROKEN ? {} : { ready: { port: 80 } });`,
    scenario: `machines: { app: versions({ v1: version, v2: version }, { count: 2, rollout: 'script' }) },
      durationMs: 7000, recoveryMs: 0,
      *nemesis(nemesis) { yield* nemesis.sleep(1500); yield* nemesis.rollingUpgrade('app', 'v2'); },
      check({ logs }) { let serving = 0; return logs('serves').every(({ more }) => (serving += more) > 0); },`,
  },
  {
    name: 'graphql-errors-for-good',
    covers: ['returns to normal', 'node', 'generator'],
    outcome: 'failed',
    cause: 'workload/serves-again',
    files: server(
      `response.end(BROKEN && isRestart ? '{"errors":[{"message":"no database"}]}' : '{"data":{}}');`,
    ),
    scenario: `machines: { ${app} }, ${polling} ${restarting('app')}`,
  },
  {
    name: 'tls-is-unchecked',
    covers: ['node'],
    outcome: 'passed',
    cause: 'TLS keys and certificates',
    files: server(
      'response.end();',
      `if (BROKEN) require('tls').createServer({ key: 'x' }).listen(443, () => require('tls').connect(443));`,
    ),
    scenario: `machines: { ${app} }, ${polling} ${restarting('app')}`,
  },
  ...['Math', 'Array.prototype'].map((holder, isLazy): Row => ({
    name: isLazy ? 'counts-on-a-prototype' : 'counts-on-math',
    covers: ['fresh modules', 'callback'],
    outcome: 'failed',
    cause: 'scenario/check',
    preamble: `const key = Symbol.for('counter');
      if (BROKEN && ${!isLazy}) ${holder}[key] ??= { last: 0 };
      function counter({ log, after, wallMs }) {
        after(10, () => log('took', { id: BROKEN ? ++(${holder}[key] ??= { last: 0 }).last : wallMs() }));
        return {};
      }`,
    scenario: `machines: { app: callback(counter, { count: 1 }) }, ${restarting('app')}
      check: ({ logs }) => unique(logs('took'), 'id'),`,
  })),
  {
    name: 'changed-data-file',
    covers: ['data files', 'callback'],
    outcome: 'failed',
    cause: 'scenario/check',
    files: { 'limit.txt': 'BROKEN' },
    preamble: `import { readFileSync } from 'node:fs';
      const limit = readFileSync('changed-data-file/limit.txt', 'utf8') === 'true' ? 1 : 2;`,
    scenario: `${booting} ${restarting('app')} check: ({ logs }) => logs('booted').length <= limit,`,
  },
  {
    name: 'go-forgets-its-counter',
    covers: ['properties hold', 'go'],
    outcome: 'failed',
    cause: 'scenario/check',
    canRun: hasGo,
    files: {
      'app/go.mod': 'module app\n\ngo 1.27\n',
      'app/main.go': `package main
        import ("fmt"; "time")
        func main() {
          for id := int64(0); ; id++ {
            if !BROKEN { id = time.Now().UnixNano() }
            fmt.Printf("took {\\"id\\":\\"%d\\"}\\n", id)
            time.Sleep(100 * time.Millisecond)
          }
        }`,
    },
    scenario: `machines: { app: go('./app') }, ${restarting('app')} check: ({ logs }) => unique(logs('took'), 'id'),`,
  },
  {
    name: 'etcd-client-asserts',
    covers: ['properties hold', 'generator'],
    outcome: 'failed',
    cause: 'workload/assertion',
    preamble: `import assert from 'node:assert';`,
    scenario: `machines: { etcd: etcd({ members: 1 }) }, ${restarting('c1')}
      *workload(client) {
        const created = yield* client.compareAndSwap('owner', null, 'c1');
        if (BROKEN && created.status === 'ok') assert.equal(created.value, true);
        for (;;) { yield* client.get('owner'); yield* client.sleep(100); }
      },`,
  },
  {
    name: 'paused-lease-holder',
    covers: ['properties hold', 'generator'],
    outcome: 'failed',
    cause: 'scenario/check',
    scenario: `machines: { etcd: etcd({ members: 1 }) }, clients: 1, durationMs: 4000,
      *workload(client) {
        yield* client.put('data', 'old');
        const { ID: lease } = (yield* client.etcd.leaseGrant(2)).response;
        yield* client.etcd.keepAlive(lease, 2);
        const { revision } = (yield* client.etcd.put('lock', 'c1', { lease })).response.header;
        client.log('locked');
        yield* client.sleep(100);
        const compare = BROKEN ? [] : [{ key: 'lock', target: 'CREATE', result: 'EQUAL', create_revision: revision }];
        yield* client.etcd.txn({ compare, success: [{ kind: 'put', put: { key: 'data', value: 'x' } }], failure: [] });
      },
      *nemesis(nemesis) {
        yield* nemesis.untilLog('locked');
        nemesis.pause('c1');
        yield* nemesis.sleep(3000);
        nemesis.resume('c1');
      },
      check: ({ services }) => 'lock' in services.etcd.keys() || services.etcd.keys().data === 'old',`,
  },
  {
    name: 'known-issue-loses-data',
    covers: ['tested something', 'go', 'generator'],
    outcome: 'inconclusive',
    cause: 'etcd-22498',
    canRun: hasGo,
    isExpensive: true,
    scenario: `machines: {
        etcd: etcd({ version: '3.6', triggeredFaults: false, snapshotCount: 10, catchUpEntries: 2, releaseDelayAfterSnapshotMs: 0 }),
      },
      clients: 1, durationMs: 2500,
      *workload(client) {
        for (let i = 0; i < 15; i++, yield* client.sleep(100)) yield* client.etcd.put('k' + i, 'v', { endpoint: 1 });
      },
      *nemesis(nemesis) {
        yield* nemesis.moveLeader(1);
        nemesis.partition([2], nemesis.peers(2));
        nemesis.flood(nemesis.leader(), 50);
        yield* nemesis.sleep(700);
        nemesis.resetConnections([2], nemesis.peers(2));
        nemesis.heal();
        yield* nemesis.untilBoundary({ machine: 2, kind: 'log', text: 'closed old backend file' });
        yield* nemesis.bounce(2, 50, BROKEN ? 'drop' : 'keep');
      },`,
  },
  {
    name: 'redis-without-persistence',
    covers: ['properties hold', 'posix', 'client program'],
    outcome: 'failed',
    cause: 'scenario/check',
    canRun: canUseEngine('valkey'),
    files: {
      'client.cjs': `setInterval(() => {
        const socket = require('net').connect(6379, 'cache', () => socket.write('INCR id\\r\\n')).on('error', () => {});
        socket.once('data', (reply) => (/^:/.test(reply) && console.log('took', { id: String(reply) }), socket.end()));
      }, 100);`,
    },
    scenario: `machines: { cache: redis({ config: { appendonly: !BROKEN, appendfsync: 'always' } }), client: node('./client.cjs') },
      ${restarting('cache')} check: ({ logs }) => unique(logs('took'), 'id'),`,
  },
];
