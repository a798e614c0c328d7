/** The TCP and DNS faults, as Node programs see them. */
import { describe, expect, it } from 'vitest';
import { httpStub, type Nemesis } from '../../../sim/api/library.ts';
import { runScenario } from '../../../sim/run/run.ts';
import type { Client } from '../../../sim/run/workload/clients.ts';
import { scenarioOf, simulated } from '../runtimes/node/project.ts';

const server = `require('net').createServer((socket) => socket.on('error', ({ code }) => console.log('server', code))
  .on('data', (text) => console.log('got', String(text)))).listen(7)`;

/** Injects a fault at 1 s. The recovery phase heals it at 3 s. */
function withFault(
  client: string,
  inject: (nemesis: Nemesis) => unknown,
  options: { durationMs?: number; recoveryMs?: number } = {},
) {
  return simulated(
    { 'server.js': server, 'client.js': client },
    {
      durationMs: 3000,
      ...options,
      *nemesis(nemesis) {
        yield* nemesis.sleep(1000);
        inject(nemesis);
      },
    },
  );
}

const twoConnections = `setTimeout(() => ['a', 'b'].forEach((name, i) => setTimeout(() => {
  const socket = require('net').connect(7, 'server').on('error', ({ code }) => console.log(name, code)).resume();
  setTimeout(() => socket.destroyed || socket.write(name), 1500);
}, 100 * i)), 100)`;

it('a reset reaches both ends of one connection', () => {
  const { lines } = withFault(twoConnections, (nemesis) => nemesis.resetConnections('server', 'client', 1));
  expect(lines.toSorted()).toEqual(['b ECONNRESET', 'got a', 'server ECONNRESET']);
});

describe('the identity of a connection', () => {
  const reconnecting = `const open = (name) => require('net').connect(7, 'server').resume()
    .on('error', ({ code }) => (console.log(name, code), setTimeout(open, 50, name)));
  ['a', 'b'].forEach((name, i) => setTimeout(open, 100 + 100 * i, name))`;
  const resets = (...choices: Parameters<Nemesis['resetConnections']>[2][]) => {
    const { lines, info } = simulated(
      { 'server.js': server, 'client.js': reconnecting },
      {
        durationMs: 3000,
        *nemesis(nemesis) {
          for (const which of choices) {
            yield* nemesis.sleep(700);
            nemesis.resetConnections('server', 'client', which);
          }
        },
      },
    );
    return { hit: lines.filter((line) => !line.startsWith('server')), schedule: info.faultSchedule };
  };
  const named = (slot: number, port = 7) => ({ opener: 'to', port, slot }) as const;

  it('replaces a position in the recorded schedule, and survives a reconnection', () => {
    const { hit, schedule } = resets(0, 0, 0);
    expect(hit).toEqual(['a ECONNRESET', 'b ECONNRESET', 'a ECONNRESET']);
    expect(schedule).toMatchObject([0, 1, 0].map((slot) => ({ connection: named(slot) })));
    expect(schedule.filter((each) => 'nth' in each)).toEqual([]);
  });

  it('selects the same connection without an earlier fault, and after the port has changed', () => {
    expect(resets(named(1)).hit).toEqual(['b ECONNRESET']);
    expect(resets(named(1, 8)).schedule).toMatchObject([{ connection: named(1) }]);
  });
});

it('a proxy closes one connection without an error', () => {
  const { lines } = withFault(twoConnections, (nemesis) => nemesis.closeConnections('server', 'client', 1));
  expect(lines).toEqual(['got a']);
});

it.for([
  ['exits with an error', 'process.exit(1)', []],
  ['ends for good', '', ['process/keeps-running']],
  ['has a bug', 'null.retry()', ['process/no-failure']],
] as const)(
  "the verdict on a subscriber that %s after a proxy's close",
  { tags: 'slow' },
  ([, onEnd, ids]) => {
    const { lines, violations } = simulated(
      {
        'server.js': `require('net').createServer((socket) => setInterval(() => socket.write('x'), 100, socket.on('error', () => {}))).listen(7)`,
        'client.js': `setTimeout(() => require('net').connect(7, 'server').resume().on('end', () => { console.log('end'); ${onEnd} }), 100)`,
      },
      {
        durationMs: 2000,
        *nemesis(nemesis) {
          yield* nemesis.sleep(1000);
          nemesis.closeConnections('client', 'server');
        },
      },
    );
    expect(lines).toContain('end');
    expect(violations.map(({ id }) => id)).toEqual(ids);
  },
);

it.for([
  [true, 'unknown'],
  [false, 'ok'],
] as const)(
  'a workload takes a body without a length only if no proxy has cut it (%s)',
  ([isCut, status]) => {
    const source = `require('net').createServer((socket) => {
    socket.on('error', () => {}).resume().write('HTTP/1.1 200 OK\\r\\n\\r\\n1');
    setTimeout(() => socket.end('2'), 100);
  }).listen(80)`;
    const statuses: string[] = [];
    simulated(
      { 'server.js': source },
      {
        clients: 1,
        durationMs: 2000,
        *workload(client: Client) {
          yield* client.sleep(1000);
          statuses.push((yield* client.fetch('http://server/')).status);
        },
        *nemesis(nemesis) {
          yield* nemesis.untilBoundary({ machine: 'server', kind: 'send' });
          yield* nemesis.sleep(50);
          if (isCut) nemesis.closeConnections('server', 'c1');
        },
      },
    );
    expect(statuses.at(-1)).toBe(status);
  },
);

it('a stall delays one connection until the recovery phase', () => {
  const { lines, logs } = withFault(twoConnections, (nemesis) =>
    nemesis.stallConnections('client', 'server', 0),
  );
  expect(lines).toEqual(['got b', 'got a']);
  expect(logs.map(({ atMs }) => atMs > 3000)).toEqual([false, true]);
});

it(
  'nothing revives a blackholed connection, and the recovery phase does not wait for it',
  { tags: 'slow' },
  () => {
    const client = `${twoConnections}; setTimeout(() => require('net').connect(7, 'server').end('new'), 2000);
    setTimeout(console.log, 4400, 'late')`;
    const run = (inject: (nemesis: Nemesis) => unknown) =>
      withFault(client, inject, { durationMs: 3200, recoveryMs: 1000 }).lines;
    const lines = run((nemesis) => {
      nemesis.stallConnections('client', 'server', 0);
      nemesis.blackholeConnections('client', 'server', 0);
      nemesis.stallConnections('client', 'server', 0);
      nemesis.release('client', 'server');
      nemesis.heal();
    });
    expect(lines).toEqual(['got b', 'got new']);
    expect(run((nemesis) => nemesis.stallConnections('client', 'server', 0))).toContain('late');
  },
);

it('a forgotten connection is reset only for the end that sends', () => {
  const { lines, logs } = withFault(twoConnections, (nemesis) => {
    nemesis.forgetConnections('client', 'server', 0);
    nemesis.heal();
  });
  expect(lines).toEqual(['a ECONNRESET', 'got b']);
  expect(logs[0]?.atMs).toBeGreaterThan(1600);
});

it.for([
  ['blackholeConnections', 'ETIMEDOUT'],
  ['forgetConnections', 'ECONNRESET'],
] as const)('after %s, keep-alive reports %s', ([method, code]) => {
  const client = `setTimeout(() => require('net').connect(7, 'server').setKeepAlive(true, 5000)
    .on('error', ({ code }) => console.log(code)), 100)`;
  const { lines } = withFault(client, (nemesis) => nemesis[method]('client', 'server'), {
    recoveryMs: 20_000,
  });
  expect(lines).toEqual([code]);
});

it.for<[string, (nemesis: Nemesis) => unknown]>([
  ['reset', (nemesis) => nemesis.resetConnections('server', 'client')],
  ['partition', (nemesis) => nemesis.partitionOneWay('server', 'client')],
  ['power loss', (nemesis) => nemesis.crash('server', 'tear')],
])("a %s can tear a server's greeting", { tags: 'slow' }, ([, inject]) => {
  const { logs } = simulated(
    {
      'server.js': `require('net').createServer((socket) => socket.on('error', () => {}).write('hello')).listen(7)`,
      'client.js': `setInterval(() => require('net').connect(7, 'server').on('error', () => {})
        .on('data', (text) => console.log(String(text))), 500)`,
    },
    {
      durationMs: 5000,
      *nemesis(nemesis) {
        for (;;) {
          yield* nemesis.untilBoundary({ machine: 'server', kind: 'send' });
          inject(nemesis);
          yield* nemesis.sleep(100);
          nemesis.heal();
          nemesis.restart('server');
        }
      },
    },
  );
  expect(logs.filter(({ text }) => /^h(e|el|ell)?$/.test(text))).not.toEqual([]);
});

it('what queued up during a pause is one read', () => {
  const client = `const socket = require('net').connect(7, 'server'); [1100, 1500].forEach((ms) => setTimeout(() => socket.write('x'), ms))`;
  expect(withFault(client, (nemesis) => nemesis.pause('server')).lines).toEqual(['got xx']);
});

it('reads are split until the recovery phase', { tags: 'slow' }, () => {
  const client = `const socket = require('net').connect(7, 'server'); setInterval(() => socket.write('hello'), 100)`;
  const { logs } = withFault(client, (nemesis) => nemesis.segmentation('server', 'split'));
  const seconds = logs.filter(({ text }) => text !== 'got hello').map(({ atMs }) => Math.floor(atMs / 1000));
  expect([...new Set(seconds)]).toEqual([1, 2]);
});

const lookups = `const look = (name) => { const start = Date.now(); return require('dns').promises.lookup(name, { all: true })
  .then((all) => all.map(({ address }) => address).join(), ({ code }) => code).then((result) => console.log(result, Date.now() - start >= 100)); };
  setTimeout(() => look('client').then(() => look('server')), 1500); setTimeout(look, 7000, 'server')`;

it.for([
  ['slow', '10.0.0.1 true'],
  ['fail', 'EAI_AGAIN false'],
  ['stale', '10.1.0.1,10.0.0.1 false'],
] as const)('DNS in the mode %s', ([mode, line]) => {
  const { lines } = withFault(lookups, (nemesis) => nemesis.dns('client', mode));
  expect(lines).toEqual(['10.0.0.2 false', line, '10.0.0.1 false']);
});

it("a resolver's timeout ends a slow query", () => {
  const client = `setTimeout(() => {
    const { Resolver } = require('dns').promises;
    for (const options of [{ timeout: 50, tries: 1 }, { timeout: 50 * 1000, tries: 1 }])
      new Resolver(options).resolve4('server').then(String, ({ code }) => code).then(console.log);
  }, 1500); setInterval(() => {}, 1000)`;
  const { lines } = withFault(client, (nemesis) => nemesis.dns('client', 'slow'));
  expect(lines).toEqual(['ETIMEOUT', '10.0.0.1']);
});

it('a connection to a stale address fails, and is not a wrong address', () => {
  const client = `setTimeout(() => require('net').connect({ port: 7, host: 'server', autoSelectFamily: false })
    .on('error', ({ code }) => console.log(code)), 1500); setInterval(() => {}, 1000)`;
  const { lines, violations } = withFault(client, (nemesis) => nemesis.dns('client', 'stale'));
  expect([lines, violations]).toEqual([['EHOSTUNREACH'], []]);
});

it(
  'the default nemesis injects each of them, a correct client survives, and the run replays',
  { tags: 'long' },
  () => {
    const app = `setInterval(() => fetch('http://api/', { signal: AbortSignal.timeout(900) })
    .then((response) => response.text()).then(() => console.log('ok'), () => {}), 1000)`;
    const scenario = scenarioOf({ 'app.js': app }, (program) => ({
      machines: { api: httpStub(), app: program('app.js') },
      nemesis: { faults: ['connection', 'segmentation', 'dns'], machines: ['api', 'app'] },
      check: ({ logs, nowMs }) => (logs('ok').at(-1)?.atMs ?? 0) > nowMs - 2000,
    }));
    const missing = new Set(['tcpReset', 'tcpClose', 'tcpStall', 'tcpSegmentation', 'dns']);
    for (let seed = 1; seed <= 50 && missing.size > 0; seed++) {
      const request = { scenario, seed: String(seed) };
      const { faultSchedule, digest, verdict } = runScenario(request).info;
      for (const { kind } of faultSchedule) missing.delete(kind);
      expect(verdict.violations).toEqual([]);
      expect(runScenario({ ...request, faultSchedule }).info.digest).toBe(digest);
    }
    expect([...missing]).toEqual([]);
  },
);
