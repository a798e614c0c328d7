/** Async workloads. The modules are CommonJS, which needs no bundling, and use `http`, which loads fast. */
import { join } from 'node:path';
import * as fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import { registerModel } from '../../../../sim/api/checkers.ts';
import { etcd, node, nodeWorkload, replay, run, type Scenario, shrink } from '../../../../sim/api/library.ts';
import { completeScenario } from '../../../../sim/load/complete_scenario.ts';
import { runScenario } from '../../../../sim/run/run.ts';
import { type ClientLog, clientLogs } from '../../../../scenarios/workloads/client_logs.ts';
import { project } from './project.ts';
import { undecidedIn } from '../../run/support.ts';

/** A register that a restart erases. It never responds to `/hang`, and accepts any upgrade. */
const store = `let held = 'null';
  require('http').createServer(({ url }, response) => {
    if (url.startsWith('/write/')) held = url.slice(7);
    if (url !== '/hang') response.end(held);
  }).on('upgrade', (_, socket) => {
    socket.end('HTTP/1.1 101 Switching Protocols\\r\\nConnection: Upgrade\\r\\nUpgrade: websocket\\r\\n\\r\\n');
  }).listen(80);`;

const prelude = `const { once } = require('events'), { json } = require('stream/consumers');
  const get = (path) => once(require('http').get('http://store' + path), 'response').then(([r]) => json(r));
  const read = (client) => client.operation({ f: 'read' }, () => get('/'));
  const write = (client, value) => client.operation({ f: 'write', value }, () => get('/write/' + value));
`.replaceAll('\n', ' ');

/** Runs the module on one client, by default without faults. */
function runClients(module: string, fields: Scenario = {}) {
  const folder = project({ 'store.cjs': store, 'clients.cjs': `${prelude}\n${module}` });
  const lines: ClientLog[] = [];
  const result = run({
    machines: { store: node(join(folder, 'store.cjs')) },
    workload: nodeWorkload(join(folder, 'clients.cjs'), { env: { NAME: 'given' } }),
    clients: 1,
    durationMs: 3000,
    nemesis: { faults: [] },
    check: (state) => void lines.splice(0, Infinity, ...clientLogs(state)),
    ...fields,
  });
  return { result, violations: result.violations, lines, data: lines.map(({ data }) => data) };
}

it.for([
  [{}, ['dns', 'tcpSegmentation']],
  [{ exempt: ['c1'] }, []],
  [{ machines: ['store'] }, []],
] as const)('with %j, the default nemesis gives a client %j', { tags: 'slow' }, ([options, kinds]) => {
  const folder = project({ 'store.cjs': store, 'clients.cjs': 'module.exports = () => {}' });
  const { faultSchedule } = runScenario({
    seed: '1',
    scenario: completeScenario(
      {
        machines: { store: node(join(folder, 'store.cjs')) },
        workload: nodeWorkload(join(folder, 'clients.cjs')),
        clients: 1,
        durationMs: 60_000,
        nemesis: { faults: ['segmentation', 'dns', 'clock', 'pause'], ...options },
      },
      'test.ts',
    ),
  }).info;
  const ofClient = faultSchedule.filter(
    (fault) =>
      ('machines' in fault && fault.machines.includes(2)) || ('member' in fault && fault.member === 2),
  );
  expect([...new Set(ofClient.map(({ kind }) => kind))].sort()).toEqual(kinds);
});

it('every phase gets the generated input', () => {
  const { data } = runClients(
    `const log = async (client) => void client.log('input', client.input);
    module.exports = { default: log, setup: log, finalReads: log };`,
    { input: fc.constant({ items: [1, 2] }) } as Scenario,
  );
  expect(data).toEqual([{ items: [1, 2] }, { items: [1, 2] }, { items: [1, 2] }]);
});

const killAt = (ms: number): Scenario => ({
  *nemesis(nemesis) {
    yield* nemesis.sleep(ms);
    nemesis.kill('store');
    nemesis.restart('store');
  },
});

it('an operation is ok, refused, or unknown after an error or a timeout', { tags: 'slow' }, () => {
  const { result, data } = runClients(`module.exports = async (client) => {
    let signal;
    client.log('result', await write(client, 1));
    client.log('result', await client.operation('a', async () => client.refused));
    client.log('result', await client.operation('b', async () => { throw new Error('lost'); }));
    client.log('result', await client.operation('c', (s) => ((signal = s), get('/hang')), { timeoutMs: 50 }));
    client.log('seen', { seen: [signal.aborted, process.env.NAME] });
  };`);
  expect(data).toEqual([
    { status: 'ok', response: 1 },
    { status: 'refused' },
    { status: 'unknown' },
    { status: 'unknown' },
    { seen: [true, 'given'] },
  ]);
  // The HTTP requests inside the operations are not counted again.
  expect(result).toMatchObject({
    violations: [{ id: 'http/no-hang', cause: { route: 'GET /hang' } }],
    summary: { operations: { ok: 1, fail: 1, unknown: 2 } },
  });
});

it('an operation that opens a WebSocket is served, unless that fails', { tags: 'slow' }, () => {
  const { result } = runClients(
    `const headers = { connection: 'Upgrade', upgrade: 'websocket' };
    const open = () => once(require('http').get('http://store', { headers }), 'upgrade')
      .then(([, socket]) => (socket.destroy(), 'open'), () => 'closed');
    module.exports = async (client) => {
      for (const ms of [300, 300, 900]) await client.sleep(ms), await client.operation('open', open);
    };`,
    {
      *nemesis(nemesis) {
        yield* nemesis.sleep(1200);
        nemesis.kill('store');
      },
    },
  );
  expect(result.summary.service).toMatchObject({ attempts: 3, served: 2 });
});

it('overlapping operations are linearizable, and replay exactly', { tags: 'slow' }, () => {
  const { result } = runClients(
    `module.exports = async (client) => {
      for (let i = 0; i < 3; i++) await Promise.all([write(client, client.random.below(1e6)), read(client)]);
    };`,
    { clients: 2, model: registerModel(), check: () => true },
  );
  expect(result).toMatchObject({ passed: true, summary: { operations: { ok: 12 } } });
  expect(replay(result).differences).toEqual([]);
});

it('the model finds a lost write, and the shrinker removes the other operations', { tags: 'long' }, () => {
  const { result } = runClients(
    `module.exports = async (client) => {
      await read(client);
      await write(client, 1);
      for (;;) { await client.sleep(400); await read(client); }
    };`,
    { ...killAt(1000), durationMs: 2000, model: registerModel() },
  );
  expect(result.violations).toMatchObject([{ id: 'history/linearizability' }]);
  const { summary, faultSchedule } = shrink(result);
  expect(summary.operations).toEqual({ ok: 2, fail: 0, unknown: 0 });
  expect(faultSchedule.map(({ kind }) => kind)).toContain('kill');
});

it(
  'a client keeps its process from the setup to the final reads, and its workload stops in between',
  { tags: 'slow' },
  () => {
    const { violations, lines } = runClients(
      `let writes = 0;
    exports.setup = async (client) => { await client.sleep(300); await write(client, ++writes); client.log('setup'); };
    exports.default = async (client) => {
      client.log('workload', { writes });
      for (;;) { await write(client, 7); writes++; await client.sleep(1000); }
    };
    exports.finalReads = async (client) => client.log('final', { writes, read: await read(client) });`,
      { clients: 2 },
    );
    const seven = { status: 'ok', response: 7 };
    expect(violations).toEqual([]);
    expect(lines.filter(({ client }) => client === 1).map(({ data }) => data)).toEqual([
      {},
      { writes: 1 },
      { writes: 4, read: seven },
    ]);
    expect(lines.filter(({ client }) => client === 2).map(({ data }) => data)).toEqual([
      { writes: 0 },
      { writes: 3, read: seven },
    ]);
    expect(lines[0]?.topic).toBe('setup');
  },
);

it('a workload sees `over`, and can use `windDownMs` to finish', () => {
  const { result } = runClients(
    `module.exports = async (client) => {
      while (!client.over) await new Promise((resolve) => setTimeout(resolve, 500));
      await write(client, 1);
    };`,
    { windDownMs: 2000, check: ({ woundDown }) => woundDown },
  );
  expect(result).toMatchObject({ passed: true, summary: { operations: { ok: 1 } } });
});

it('the default nemesis leaves the processes of the clients alone', { tags: 'slow' }, () => {
  const { result, data } = runClients(
    `module.exports = async (client) => {
      client.log('start');
      for (;;) { await read(client); await client.sleep(2000); }
    };`,
    { nemesis: { faults: ['crash', 'kill', 'pause'] }, durationMs: 20_000 },
  );
  expect(result.faultSchedule.length).toBeGreaterThan(4);
  expect(result.faultSchedule.filter((fault) => 'member' in fault && fault.member !== 1)).toEqual([]);
  expect(data).toEqual([{}]);
});

it('it runs against etcd, in place of the built-in clients', { tags: 'slow' }, () => {
  const { violations, data } = runClients(
    `module.exports = async (client) => client.log('version', await client.operation('version', () =>
      once(require('http').get('http://etcd:2379/version'), 'response').then(([r]) => r.statusCode)));`,
    { machines: { etcd: etcd() } },
  );
  expect(violations).toEqual([]);
  expect(data).toEqual([{ status: 'ok', response: 200 }]);
});

describe('a workload that tests nothing does not pass', () => {
  it('if a kind of operation always throws, with the last error', () => {
    const { result } = runClients(`module.exports = (client) => client.operation('a', async () => null.x);`);
    const error: unknown = expect.stringContaining('TypeError');
    expect(result.checks[0]).toMatchObject({
      id: 'workload/operations-succeed',
      detail: { fields: { failure: { messageId: 'operations/last-error', fields: { error } } } },
    });
  });

  it('if an assertion fails inside an operation, with the line', () => {
    const { violations } = runClients(`module.exports = async (client) => {
      for (const n of [1, 2, 1]) await client.operation('a', async () => require('assert').equal(n, 1));
    };`);
    expect(violations[0]).toMatchObject({
      id: 'workload/assertion',
      location: { file: 'clients.cjs', line: 3 },
    });
  });

  it('if a kind of operation succeeds only in the setup', () => {
    const { result } = runClients(`exports.setup = (client) => write(client, 1);
      exports.default = async (client) => {
        await client.operation({ f: 'write', value: 2 }, async () => client.refused);
        await read(client);
      };`);
    expect(result.checks).toContainEqual(
      expect.objectContaining({ id: 'workload/operations-succeed', status: 'unknown' }),
    );
  });

  it('if its check reads only the generated input and empty logs', () => {
    const check: Scenario['check'] = ({ input, logs }) => input !== null && logs('stored').length < 2;
    const { result } = runClients('module.exports = read;', { input: fc.constant([1]), check } as Scenario);
    expect(result.checks).toContainEqual(
      expect.objectContaining({ id: 'scenario/check', status: 'unknown' }),
    );
  });

  it('if it calls the wrong port', () => {
    const { violations } = runClients(`module.exports = (client) =>
      client.operation('a', () => once(require('net').connect(81, 'store'), 'connect'));`);
    expect(violations).toMatchObject([{ messageId: 'node/unanswered', fields: { address: 'store:81' } }]);
  });

  it('if it performs no operation', () => {
    const { result } = runClients(`module.exports = () => get('/');`);
    expect(undecidedIn(result)).toMatchObject([
      { id: 'workload/not-idle', messageId: 'workload/no-operation' },
    ]);
  });

  it('if only its setup performs an operation', () => {
    const { result } = runClients(`exports.setup = read; exports.default = async () => {};`);
    expect(undecidedIn(result)).toMatchObject([
      { id: 'workload/not-idle', messageId: 'workload/no-operation-in-faults' },
    ]);
  });

  it('if it only logs, and no property reads the lines', () => {
    const { result } = runClients(
      `module.exports = async (client) => client.log('got', { body: await get('/') });`,
      { check: undefined } as never,
    );
    expect(undecidedIn(result)).toMatchObject([
      { id: 'workload/not-idle', messageId: 'workload/no-operation' },
    ]);
  });

  it('if its setup throws, with the line', () => {
    const { violations } = runClients(`exports.default = read;
      exports.setup = async () => { throw new Error('no table'); };`);
    expect(violations[0]).toMatchObject({ id: 'workload/setup', location: { file: 'clients.cjs', line: 3 } });
  });

  it('if its final reads throw, even with a handler for rejections', () => {
    const { violations } = runClients(`exports.default = read;
      process.on('unhandledRejection', () => {});
      exports.finalReads = async () => require('assert').equal(1, 2);`);
    expect(violations.map(({ id }) => id)).toContain('workload/final-reads');
  });

  it.each([
    ['async (client) => { read(client); }', /clients.cjs:1: `workload` returned before .* await missing/],
    ['async (client) => { for (;;) read(client); }', /1000 operations .* await missing/],
    ['async (client) => { setTimeout(() => read(client), 9); }', /starts after `workload` has returned/],
    ["(client) => client.operation(1, () => { get('/'); })", /clients.cjs:2: .* must return a Promise/],
    ["(client) => client.operation(1, get('/'))", /clients.cjs:2: expected a function/],
    ['(client) => client.operation(1, async () => typo)', /clients.cjs:2: ReferenceError: typo/],
    ['(client) => client.operation(1, async () => new Date())', /clients.cjs:2: .* got a Date/],
    ["(client) => client.operation(1, () => fetch('http://store'))", /got a Response. Throw unless/],
    ["(client) => client.operation(1, () => get('/'), { timeout: 1 })", /Did you mean timeoutMs/],
    ['(client) => client.sleep()', /clients.cjs:2: client.sleep\(\)/],
    ['function* () {}', /clients.cjs: expected `export default async function/],
    ['{ default: read, finalRead: read }', /`finalRead`. Did you mean finalReads/],
  ])('with a usage error: %s', { tags: 'slow' }, (exported, error) => {
    expect(() => runClients(`module.exports = ${exported};`)).toThrow(error);
  });
});

it('an inline async function is rejected with the fix', () => {
  for (const field of ['workload', 'setup', 'finalReads'])
    expect(() => run({ [field]: async () => undefined })).toThrow(/nodeWorkload\('.\/clients.ts'\)/);
  expect(() => runClients('', { *setup() {} })).toThrow(/export `setup` from that module/);
});

// The stopped nemesis must leave no event behind, because a replay has no nemesis.
it('a run whose setup outlasts the fault phase replays exactly', () => {
  const ticking = `${store} setInterval(console.log, 300, 'tick');`;
  const result = run({
    machines: { store: node(join(project({ 'store.cjs': ticking }), 'store.cjs')) },
    nemesis: { faults: [] },
    durationMs: 1000,
    recoveryMs: 1000,
    *setup(client) {
      yield* client.sleep(2000);
      yield* client.fetch('http://store/');
    },
  });
  expect(replay(result)).toMatchObject({ digest: result.digest, summary: result.summary });
});
