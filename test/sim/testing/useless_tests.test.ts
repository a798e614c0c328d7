/** Tests that check nothing must not pass, and the message must name the cause. */
import { join } from 'node:path';
import { describe, expect, it, onTestFinished, vi } from 'vitest';
import { type Client, node, type Scenario, unique } from '../../../sim/api/library.ts';
import { runSimTest } from '../../../sim/testing/running_test.ts';
import { project, simulated } from '../runtimes/node/project.ts';
import { loader } from '../../../cli/shared/run_selection.ts';
import { hideFailureNotices } from './quiet_notices.ts';

hideFailureNotices();

const serve = (handler: string, listen = '80'): string =>
  `require('http').createServer((request, response) => { ${handler} }).listen(${listen});`;
const api = serve('response.end()');
const chargeEverySecond = (log: string): string => `setInterval(() => console.log(${log}), 1000);`;
const chargedOnce: Scenario = { check: ({ logs }) => unique(logs('charged'), 'invoice') };

function requests(...calls: (readonly [method: string, url: string])[]): Scenario {
  return {
    *workload(client: Client) {
      for (let i = 0; ; i++) {
        for (const [method, url] of calls) yield* client.fetch(url.replace('ID', String(i)), { method });
        yield* client.sleep(300);
      }
    },
  };
}

/** Runs each program on a machine of its name. Returns the test's error message, or what it printed. */
async function outcomeOf(programs: Record<string, string>, fields: Scenario, options = {}): Promise<string> {
  const folder = project(
    Object.fromEntries(Object.entries(programs).map(([name, code]) => [`${name}.js`, code])),
  );
  const machines = Object.fromEntries(
    Object.keys(programs).map((name) => [name, node(join(folder, `${name}.js`), options)]),
  );
  const scenario = { machines, durationMs: 2000, recoveryMs: 1000, nemesis: { faults: [] }, ...fields };
  const write = vi.spyOn(process.stdout, 'write').mockReturnValue(true);
  const cwd = process.cwd();
  onTestFinished(() => write.mockRestore());
  process.chdir(folder);
  try {
    await runSimTest(
      loader,
      'it works',
      { seeds: 3, singleFaults: 0, shrinkAttempts: 0 },
      scenario,
      join(folder, 'a.test.ts'),
    );
    return write.mock.calls.map(([text]) => text).join('');
  } catch (error) {
    return (error as Error).message;
  } finally {
    process.chdir(cwd);
  }
}

const useless: [name: string, programs: Record<string, string>, Scenario, cause: string, options?: object][] =
  [
    [
      'the workload calls the wrong port',
      { api },
      requests(['GET', 'http://api:8080/']),
      'nothing ever listened on api:8080, only on api:80',
    ],
    [
      'the server listens on localhost only',
      { api: serve('response.end()', "80, '127.0.0.1'") },
      requests(['GET', 'http://api/']),
      'only on localhost:80',
    ],
    [
      'a program calls the wrong port and swallows the error',
      { api, shop: `fetch('http://api:81').then(() => console.log('charged', { invoice: 1 }), () => {});` },
      chargedOnce,
      'shop calls api:81, where nothing ever listens',
    ],
    [
      'the workload calls a misspelt path',
      { api: serve(`response.statusCode = request.url === '/orders' ? 200 : 404; response.end()`) },
      requests(['POST', 'http://api/orders'], ['POST', 'http://api/payment/ID']),
      '`POST /payment/*` never succeeded',
    ],
    [
      'every write gets a 500',
      {
        api: serve(`if (request.method === 'PUT') response.statusCode = 500; response.end('no such table')`),
      },
      requests(['PUT', 'http://api/kv/ID'], ['GET', 'http://api/kv/ID']),
      'no such table',
    ],
    [
      'a missing await lets the program exit before its work',
      {
        app: `const work = async () => { await new Promise((done) => setTimeout(done, 9)); console.log('charged'); }; work(); process.exit(0);`,
      },
      chargedOnce,
      'app exited with code 0 at',
    ],
    [
      'the check returns a Promise, which is never awaited',
      { api },
      { check: (() => Promise.resolve(false)) as never },
      'it returned a Promise',
    ],
    [
      'the workload lacks a yield*',
      { api },
      {
        *workload(client: Client) {
          void client.fetch('http://api/');
          yield* client.sleep(10);
        },
      },
      'yield*',
    ],
    [
      'the workload is idle',
      { api },
      { workload: (client: Client) => client.sleep(10) },
      'no client sent a request',
    ],
    [
      'the program swallows its errors',
      {
        app: `setInterval(() => { try { charge(); } catch (error) { console.log('retrying:', error.message); } }, 500);`,
      },
      chargedOnce,
      '`retrying: charge is not defined`',
    ],
    [
      '`mayFail` hides a crash loop',
      { app: `throw new Error('no config');` },
      chargedOnce,
      'no config',
      { mayFail: true },
    ],
    ['the program hangs', { app: 'setInterval(() => {}, 1000);' }, chargedOnce, 'no process logged anything'],
    [
      'the topic is misspelt',
      { app: chargeEverySecond(`'charged', { invoice: 1 }`) },
      { check: ({ logs }) => unique(logs('charge'), 'invoice') },
      'lines have `charged`',
    ],
    [
      'the check reads the wrong file',
      { app: `require('fs').writeFileSync('ledger', '1\\n1');` },
      { check: ({ file }) => unique(file('app', '/ledger')?.split('\n') ?? []) },
      "was empty: file('app', '/ledger')",
    ],
    [
      'the run ends before the first fault',
      { api },
      { durationMs: 400, nemesis: { strategies: ['!first-boot', '!long-outage'] } },
      'injected no fault in 3 runs',
    ],
  ];

it.each(useless)('does not pass if %s', { tags: 'slow' }, async (...[, programs, fields, cause, options]) => {
  const outcome = await outcomeOf(programs, fields, typeof options === 'object' ? options : {});
  expect(outcome).not.toContain('PASSED');
  expect(outcome).toContain(cause);
});

it.each([`'[billing] charged', { invoice: 1 }`, String.raw`'\x1b[32minfo\x1b[39m: charged {"invoice":1}'`])(
  'finds a double charge that is logged as %s',
  { tags: 'slow' },
  async (log) => {
    expect(await outcomeOf({ app: chargeEverySecond(log) }, chargedOnce)).toContain(
      'invoice 1 occurred twice',
    );
  },
);

it(
  'a useful test passes without a warning, if it declares that a key is never found',
  { tags: 'slow' },
  async () => {
    const store = serve(`response.statusCode = request.url === '/kv/absent' ? 404 : 200; response.end()`);
    const fields = requests(['GET', 'http://api/kv/a'], ['GET', 'http://api/kv/absent']);
    const operationKind = (_: unknown, kind: string) => (kind === 'GET /kv/absent' ? null : kind);
    expect(await outcomeOf({ api: store }, { ...fields, operationKind })).toMatch(
      /^PASSED {2}it works: 3 seeds\n {2}faults +none\n {2}operations \d+ of \d+ served\n {2}outage +none\n(?: {2}routes that .*\n){2}$/,
    );
  },
);

describe('the root cause comes first', { tags: 'slow' }, () => {
  const caller = `fetch('http://api/');`;
  const crashesLater = `setTimeout(() => { throw new Error('no config'); }, 300);`;
  const crash = { id: 'process/no-failure', fields: { machine: 'api', text: 'no config' } };

  it('a crash at boot, not the check or the workload that it fails', () => {
    const fields = { ...requests(['GET', 'http://api/']), durationMs: 1000, check: () => false };
    const { violations } = simulated({ 'api.js': `throw new Error('no config');` }, fields);
    expect(violations).toMatchObject([crash, { id: 'scenario/check' }]);
  });

  it('a crash before listening, not the earlier crash of a refused caller', () => {
    const { violations } = simulated({ 'shop.js': caller, 'api.js': crashesLater }, { durationMs: 1000 });
    expect(violations).toMatchObject([crash, { fields: { machine: 'shop' } }]);
  });

  it('also if the server may fail', () => {
    const { violations } = simulated({ 'shop.js': caller, 'api.js': crashesLater }, (program) => ({
      durationMs: 1000,
      machines: { api: program('api.js', { mayFail: true }), shop: program('shop.js') },
    }));
    expect(violations[0]).toMatchObject({
      messageId: 'node/never-listened',
      fields: { machine: 'api', text: expect.stringContaining('no config') },
    });
  });

  it('a wrong port, not the crash of its caller', () => {
    const { violations } = simulated({ 'api.js': serve('', '81'), 'shop.js': caller }, { durationMs: 1000 });
    expect(violations[0]).toMatchObject({ messageId: 'node/unanswered', fields: { address: 'api:80' } });
  });
});
