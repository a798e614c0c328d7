import { join } from 'node:path';
import { describe, expect, it } from 'vitest';
import type { Nemesis } from '../../../../sim/faults/nemesis.ts';
import { explained } from '../../../../sim/report/explained_run.ts';
import { runScenario } from '../../../../sim/run/run.ts';
import type { CompleteScenario, Scenario } from '../../../../sim/run/scenario/scenario.ts';
import { withVacuityCheck } from '../../../../sim/run/verdict/verdict.ts';
import { shrink } from '../../../../sim/search/shrink/shrink.ts';
import { withGateway } from '../../../../sim/services/etcd/gateway/gateway.ts';
import { etcd } from '../../../../sim/services/etcd/service.ts';
import { httpWorkload, type HttpWorkloadOptions } from '../../../../sim/workloads/http/workload.ts';
import type { RunInfo } from '../../../../sim/trace/run_info.ts';
import { project, scenarioOf } from '../../runtimes/node/project.ts';

/** Responds to each chunk after 300 ms. */
const store = `import { createServer } from 'node:net';
  createServer((socket) => socket.on('error', () => {}).on('data', () => setTimeout(() => socket.write('ok'), 300))).listen(7000);
  if (process.env.QUIT) setTimeout(() => process.exit(0), 1000);`;

/** Gets a value from the store, without a timeout. */
const viaStore = `connect(7000, 'store').on('error', () => response.writeHead(502).end())
  .on('data', function () { this.destroy(); response.end(); }).write('get')`;

/** `handler` is the body of the server's handler. `isLate` is true from 1 s after its start. */
function service(
  handler: string,
  {
    nemesis = { faults: [] },
    env = {},
    count = 1,
    ...options
  }: HttpWorkloadOptions & Pick<Scenario, 'nemesis'> & { env?: Record<string, string>; count?: number } = {},
): CompleteScenario {
  const api = `import { createServer } from 'node:http'; import { connect } from 'node:net';
    import fs from 'node:fs'; const isRestart = fs.existsSync('/up'); fs.writeFileSync('/up', '');
    let isLate = false; setTimeout(() => (isLate = true), 1000);
    createServer((request, response) => { ${handler} }).listen(3000, process.env.IP);`;
  return scenarioOf({ 'api.mjs': api, 'store.mjs': store }, (program) => ({
    machines: {
      store: program('store.mjs', { env }),
      api: program('api.mjs', { ready: { port: true }, env, count }),
    },
    workload: httpWorkload('http://api:3000', options),
    durationMs: 2000,
    recoveryMs: 0,
    nemesis,
  }));
}

const infoOf = (scenario: CompleteScenario): RunInfo =>
  withVacuityCheck(runScenario({ scenario, seed: '1' })).info;
const warningsOf = ({ warnings = [] }: RunInfo): string[] => warnings.map(({ messageId }) => messageId);

const powerLoss = (machine: string): NonNullable<Scenario['nemesis']> =>
  function* (nemesis) {
    nemesis.clockStep('api', 5);
    yield* nemesis.sleep(800);
    nemesis.crash(machine);
    yield* nemesis.sleep(100);
    nemesis.restart(machine);
  };

it('is inconclusive if the server never calls its database', { tags: 'slow' }, () => {
  const undecidedFor = (handler: string): string[] => {
    const api = `require('http').createServer((_, response) => { ${handler}; response.end(); }).listen(80);`;
    const scenario = scenarioOf({ 'api.cjs': api }, (program) => ({
      machines: { etcd: withGateway(etcd({ members: 1 })), api: program('api.cjs', { ready: { port: 80 } }) },
      primary: 'api',
      workload: httpWorkload('http://api'),
      nemesis: { faults: [] },
      durationMs: 1000,
      recoveryMs: 0,
    }));
    return infoOf(scenario).verdict.checks.flatMap(({ id, status }) => (status === 'unknown' ? id : []));
  };
  expect(undecidedFor('')).toEqual(['workload/uses-data']);
  const put = `fetch('http://etcd:2379/v3/kv/put', { method: 'POST', body: '{"key":"YQ=="}' })`;
  expect(undecidedFor(put)).toEqual([]);
  expect(undecidedFor(put.replace('kv/put', 'kv/range'))).toEqual([]);
});

describe('a correct server passes', () => {
  it.each([
    ['with 200', 'response.end()'],
    ['with an event stream', "response.writeHead(200, { 'content-type': 'text/event-stream' }).write(':')"],
    ['with a slow body', "response.write('['); setTimeout(() => response.end(']'), 5000)"],
    ['after 20 s', 'setTimeout(() => response.end(), 20_000)'],
  ])('if it responds %s', { tags: 'slow' }, (_, handler) => {
    const info = infoOf(service(handler));
    expect(info.verdict).toMatchObject({ passed: true, violations: [] });
    expect(warningsOf(info)).toEqual([]);
  });

  it("if its power loss leaves the clients' connections half-open", { tags: 'slow' }, () => {
    const info = infoOf(service(viaStore, { nemesis: powerLoss('api') }));
    expect(info.verdict).toMatchObject({ passed: true, violations: [] });
    expect(info.summary.operations.unknown).toBeGreaterThan(0);
  });

  it('if it requires a header', { tags: 'slow' }, () => {
    const handler = "response.writeHead(request.headers.authorization === 'Bearer a' ? 200 : 401).end()";
    expect(warningsOf(infoOf(service(handler, { headers: { Authorization: 'Bearer a' } })))).toEqual([]);
  });
});

it.each([404, 500])('a server that always responds with %i is inconclusive', { tags: 'slow' }, (status) => {
  const { violations, checks } = infoOf(service(`response.writeHead(${status}).end()`)).verdict;
  expect(violations).toEqual([]);
  expect(checks.filter((each) => each.status === 'unknown')).toMatchObject([
    { id: 'workload/operations-succeed' },
  ]);
});

describe('a violation', () => {
  it('is not excused by a peer that has exited for good', { tags: 'slow' }, () => {
    const { violations } = infoOf(service(viaStore, { env: { QUIT: '1' } })).verdict;
    expect(violations.map(({ id }) => id)).toContain('workload/serves-again');
  });

  it('names the route that is no longer served, even on one machine of several', { tags: 'slow' }, () => {
    const handler = "response.writeHead(isRestart && request.url === '/b' ? 500 : 200).end()";
    function* nemesis(own: Nemesis) {
      yield* own.sleep(500);
      own.kill('api-2');
    }
    const scenario = { ...service(handler, { paths: ['/a', '/b'], count: 2, nemesis }), recoveryMs: 3000 };
    expect(infoOf(scenario).verdict.violations).toMatchObject([
      { id: 'workload/serves-again', fields: { machine: 'api-2', kind: 'GET /b' } },
    ]);
  });

  it.each(["{ 'content-length': 2 }", '{}'])(
    'names a body that never ends, with %s',
    { tags: 'slow' },
    (headers) => {
      const handler = `request.url === '/b' ? response.writeHead(200, ${headers}).write('a') : response.end()`;
      expect(infoOf(service(handler, { paths: ['/a', '/b'] })).verdict.violations).toMatchObject([
        { id: 'http/no-hang', messageId: 'http/unfinished', cause: { route: 'GET /b' } },
      ]);
    },
  );

  it('says that the server listens only on localhost', () => {
    expect(infoOf(service('response.end()', { env: { IP: '127.0.0.1' } })).verdict.violations).toMatchObject([
      { id: 'workload/setup', fields: { reason: { fields: { listening: ['localhost:3000'] } } } },
    ]);
  });

  it('of a hang replays, shrinks, and is explained by what the server waits for', { tags: 'long' }, () => {
    const request = { scenario: service(viaStore, { nemesis: powerLoss('store') }), seed: '1' };
    const file = runScenario(request);
    const { verdict, faultSchedule, digest } = file.info;
    expect(verdict.violations).toMatchObject([
      { id: 'http/no-hang', messageId: 'http/hang', cause: { service: 'api' } },
    ]);
    expect(runScenario({ ...request, faultSchedule }).info.digest).toBe(digest);
    const steps = explained(request, file).info.explanation?.steps ?? [];
    expect(steps.map(({ label }) => label.messageId)).toContain('wait/dead-connection');
    const { info } = shrink(request, { attempts: 100 }).file;
    expect(info.faultSchedule).toMatchObject([{ kind: 'crash' }]);
    expect(info.options.clients).toBe(1);
  });
});

it('rejects a URL or a path that cannot work', () => {
  expect(() => httpWorkload('https://api')).toThrow('a URL such as http://api:3000');
  expect(() => httpWorkload('http://api', { paths: ['users'] })).toThrow('starts with /');
  const scenario = scenarioOf({ 'api.mjs': '' }, { workload: httpWorkload('http://localhost:3000') });
  expect(() => infoOf(scenario)).toThrow('"localhost" is not a name in `machines`');
});

it.each([507, 500])('a write that starts to fail with %i fails the baseline', { tags: 'slow' }, (status) => {
  const openApi = join(project({ 'a.yaml': 'openapi: 3.0.0\npaths: { /a: { post: {} } }' }), 'a.yaml');
  const handler = `response.writeHead(isLate ? ${status} : 201).end()`;
  const info = infoOf(service(handler, { openApi, nemesis: powerLoss('store') }));
  expect(info.verdict.violations).toMatchObject([{ messageId: 'workload/stopped' }]);
  expect(warningsOf(info)).toEqual(['baseline/replaces']);
});
