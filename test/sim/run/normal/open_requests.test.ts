/** One request of many misbehaves, so that only the list of open items can show it. */
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { describe, expect, it } from 'vitest';
import { runScenario } from '../../../../sim/run/run.ts';
import type { Scenario } from '../../../../sim/run/scenario/scenario.ts';
import type { Client } from '../../../../sim/run/workload/clients.ts';
import { go } from '../../../../sim/runtimes/go/go.ts';
import { nodeWorkload } from '../../../../sim/runtimes/node/workload.ts';
import { httpWorkload } from '../../../../sim/workloads/http/workload.ts';
import { tests } from '../../../../sim/workloads/tests/workload.ts';
import { hasGo } from '../../runtimes/go/support.ts';
import { project, scenarioOf } from '../../runtimes/node/project.ts';

const inProject = (name: string, text: string): string => join(project({ [name]: text }), name);
const program = (body: string) =>
  nodeWorkload(
    inProject(
      'clients.mjs',
      `import http from 'node:http'; import https from 'node:https';
      const get = (signal) => fetch('http://api/items', { signal }).then((response) => response.text());
      export default async (client) => { for (;; await client.sleep(200)) { ${body} } };`,
    ),
  );

const workloads = {
  function: () =>
    function* (client: Client) {
      for (; ; yield* client.sleep(200)) yield* client.fetch('http://api/items');
    },
  httpWorkload: () => httpWorkload('http://api', { paths: ['/items'] }),
  nodeWorkload: () => program("await client.operation({ op: 'list' }, get)"),
  tests: () =>
    tests(
      inProject(
        'a.test.mjs',
        `import { test } from 'node:test';
        test('a', () => fetch('http://api/items', { signal: AbortSignal.timeout(500) }).then((r) => r.text()).catch(() => {}));`,
      ),
    ),
};

/**
 * Returns the violations of a run. `third` is the code that handles the server's third request, unless
 * the run is the baseline, whose clock is not stepped.
 */
function violationsOf(third: string, fields: Scenario = {}, module = 'http') {
  const api = `let count = 0, isStepped = false; const startMs = Date.now();
    require('${module}').createServer({ key: 'k', cert: 'c' }, (request, response) => {
      isStepped ||= Date.now() - startMs >= 1e6;
      if (++count !== 3 || !isStepped) return response.end();
      console.log('third');
      ${third}
    }).on('upgrade', (_, socket) => socket.on('error', () => {}).write('HTTP/1.1 101 Switching Protocols\\r\\n\\r\\n'))
      .listen(80);`;
  const scenario = scenarioOf({ 'api.cjs': api }, (node) => ({
    machines: { api: node('api.cjs', { ready: { port: 80 } }) },
    workload: workloads.function(),
    clients: 1,
    durationMs: 4000,
    recoveryMs: 0,
    *nemesis(nemesis) {
      yield* nemesis.sleep(100);
      nemesis.clockStep('api', 1e6);
    },
    ...fields,
  }));
  const { info, trace } = runScenario({ scenario, seed: '1' });
  if (fields.machines === undefined) expect(trace.strings).toContain('third');
  return info.verdict.violations;
}

const hang = [{ id: 'http/no-hang', messageId: 'http/hang', fields: { request: 'GET /items' } }];
const unfinished = [{ id: 'http/no-hang', messageId: 'http/unfinished' }];
const hangsOf = (violations: ReturnType<typeof violationsOf>) =>
  violations.filter(({ id }) => id === 'http/no-hang');

describe.each(Object.entries(workloads))('under %s', { tags: 'slow' }, (_, create) => {
  it('a request without a response fails, with the line that would allow it', () => {
    const found = hangsOf(violationsOf('', { workload: create() }));
    expect(found).toMatchObject(hang);
    expect(found[0]?.cause).toEqual({ service: 'api' });
    const line = found[0]?.details.at(-1)?.message;
    // oxlint-disable-next-line typescript/no-implied-eval
    const declaration = new Function(`return { ${line} }`)() as Scenario;
    expect(violationsOf('', { workload: create(), ...declaration })).toEqual([]);
  });

  it('a route that may keep failing still must not hang', () => {
    const fields = { workload: create(), operationKind: () => null };
    const found = hangsOf(violationsOf('', { ...fields, durationMs: 6000 }));
    expect(found).toMatchObject(hang);
    expect(found[0]?.details.at(-1)?.message).toBe("  mayStayOpen: ['GET /items']");
    expect(violationsOf('', { ...fields, durationMs: 6000, mayStayOpen: ['GET /*'] })).toEqual([]);
  });

  it('a body that never ends fails', () => {
    expect(hangsOf(violationsOf("response.write('[')", { workload: create() }))).toMatchObject(unfinished);
  });

  it.each([
    ['a late response', 'setTimeout(() => response.end(), 8000)'],
    ['an event stream', "response.writeHead(200, { 'content-type': 'text/event-stream' }).write(':')"],
  ])('%s passes', (_name, third) => expect(violationsOf(third, { workload: create() })).toEqual([]));
});

describe("after its client's timeout, a Node handler", { tags: 'slow' }, () => {
  it.each([
    ['tests for the client', 'setTimeout(() => response.socket?.writable && response.end(), 3000)'],
    [
      'cancels its work',
      "const timer = setTimeout(() => response.end(), 5000); response.on('close', () => clearTimeout(timer))",
    ],
    ['pipes later', "setTimeout(() => require('stream').Readable.from(['a', 'b']).pipe(response), 3000)"],
    ['sends a large body late', 'setTimeout(() => response.end(Buffer.alloc(3e6)), 3000)'],
    ["has Node's timeout", 'response.setTimeout(5000)'],
    ['destroys the socket', 'setTimeout(() => request.socket.destroy(), 3000)'],
    ['exits', 'setTimeout(() => process.exit(0), 1500)'],
  ])('does not hang if it %s', (_, third) => expect(hangsOf(violationsOf(third))).toEqual([]));

  it.each([
    ['listens to the response', "response.on('close', () => {})", hang],
    ['ends only when its client leaves', "request.socket.on('close', () => response.end())", hang],
    ['pipes a stream that has stalled', "new (require('stream').PassThrough)().pipe(response)", hang],
    ['sends a heartbeat', "setInterval(() => response.destroyed || response.write(' '), 300)", unfinished],
  ])('hangs if it %s', (_, third, expected) => expect(violationsOf(third)).toMatchObject(expected));
});

describe('a client that leaves without faults too', { tags: 'slow' }, () => {
  const violationsWith = (onReport: string, fields: Scenario = {}) => {
    const api = `let count = 0;
      require('http').createServer(({ url }, response) => {
        if (url === '/' || ++count % 2 === 0) return response.end();
        ${onReport}
      }).listen(80);`;
    const scenario = scenarioOf({ 'api.cjs': api }, (node) => ({
      machines: { api: node('api.cjs', { ready: { port: 80 } }) },
      clients: 1,
      durationMs: 2000,
      *workload(client: Client) {
        for (;;) yield* client.fetch('http://api/report', { timeoutMs: 300 });
      },
      nemesis: { faults: [] },
      ...fields,
    }));
    return runScenario({ scenario, seed: '1' }).info.verdict.violations;
  };

  it('is seen to leave, so that its work is cancelled', () => {
    const cancels = `const timer = setTimeout(() => response.end(), 5000);
      response.on('close', () => (clearTimeout(timer), console.log('cancelled')));`;
    expect(violationsWith(cancels, { check: ({ logs }) => logs('cancelled').length >= 6 })).toEqual([]);
  });

  it('hides no hang', () => {
    expect(violationsWith("response.on('close', () => {})")).toMatchObject([{ id: 'http/no-hang' }]);
  });
});

describe('on a connection that a fault has ended', { tags: 'slow' }, () => {
  describe.each(['resetConnections', 'forgetConnections', 'blackholeConnections'] as const)(
    'by %s',
    (fault) => {
      const fields = (): Scenario => ({
        workload: workloads.function(),
        *nemesis(nemesis) {
          nemesis.clockStep('api', 1e6);
          yield* nemesis.sleep(900);
          nemesis[fault]('c1', 'api');
        },
      });

      it('a response that is lost is no hang', () => {
        const third = 'setTimeout(() => response.end(Buffer.alloc(3e6)), 2000)';
        expect(violationsOf(third, fields())).toEqual([]);
      });

      it('a hang is still one', () => {
        expect(violationsOf("response.on('close', () => {})", fields())).toMatchObject(hang);
      });

      it.runIf(fault === 'resetConnections')('a handler sees the reset, and may then drop its work', () => {
        const third = `const timer = setTimeout(() => response.end(), 2000);
          response.on('close', () => response.writableEnded || (clearTimeout(timer), console.log('cancelled')));`;
        const check: Scenario['check'] = ({ logs }) => logs('cancelled').length === 1;
        expect(violationsOf(third, { ...fields(), check })).toEqual([]);
      });
    },
  );
});

describe('a workload program', { tags: 'slow' }, () => {
  const besides = (once: string) =>
    program(`if (!globalThis.hasRun) { globalThis.hasRun = true; ${once}.on('error', () => {}); }
      await client.operation({ op: 'list' }, get)`);

  it.each([
    [
      'an upgrade',
      "http.get('http://api/', { headers: { connection: 'upgrade', upgrade: 'a' } }).on('upgrade', () => {})",
    ],
    ['a response to HEAD', "http.request('http://api/', { method: 'HEAD' }).end()"],
  ])('may keep the connection of %s', (_, once) => {
    expect(violationsOf('response.end()', { workload: besides(once) })).toEqual([]);
  });

  it('may leave its own request unfinished', () => {
    const workload = program(`await client.operation('put', async () => {
      http.request('http://api/', { method: 'PUT' }).on('error', () => {}).write('a'); })`);
    expect(violationsOf("request.resume().on('end', () => response.end())", { workload })).toEqual([]);
  });

  it('declares nothing with an `operationKind` that throws on the request', () => {
    const operationKind = ({ op }: { op: string }) => op.toUpperCase();
    expect(violationsOf('', { workload: workloads.nodeWorkload(), operationKind })).toMatchObject(hang);
  });

  it('shows a hang behind TLS', () => {
    const workload = program(`await client.operation('list', (signal) => new Promise((resolve, reject) =>
      https.get('https://api:80/items', { signal }, (body) => resolve(!body.resume())).on('error', reject)))`);
    expect(violationsOf('', { workload }, 'https')).toMatchObject(hang);
    expect(violationsOf('setTimeout(() => response.end(), 3000)', { workload }, 'https')).toEqual([]);
  });
});

it.each([
  ['real TLS', "net.connect(80, 'api').end(Buffer.from([0x16, 3, 1, 0, 1, 1]))", ['http/encrypted']],
  ["Node's simulated TLS", "tls.connect(443, 'api').end('a')", []],
])('a connection with %s, and the notes on its requests', { tags: 'slow' }, (_, connect, expected) => {
  const api = `const serve = (socket) => socket.on('data', () => console.log('read'));
    require('net').createServer(serve).listen(80); require('tls').createServer({}, serve).listen(443);`;
  const scenario = scenarioOf({ 'api.cjs': api }, (node) => ({
    machines: { api: node('api.cjs', { ready: { port: 80 } }) },
    workload: program(`const [net, tls] = [await import('node:net'), await import('node:tls')];
      await client.operation('send', async () => void ${connect}.on('error', () => {}))`),
    clients: 1,
    durationMs: 500,
    recoveryMs: 0,
    nemesis: { faults: [] },
  }));
  const { info, trace } = runScenario({ scenario, seed: '1' });
  expect(trace.strings).toContain('read');
  const notes = (info.warnings ?? []).filter(({ messageId }) => messageId?.startsWith('http/'));
  expect(notes).toMatchObject(expected.map((messageId) => ({ messageId, kind: 'unchecked' })));
});

describe('a long poll for which `operationKind` returns null', { tags: 'slow' }, () => {
  const api = `const waiting = [];
    require('http').createServer(({ method }, response) => {
      if (method === 'GET') return waiting.push(response);
      for (const each of [response, ...waiting.splice(0)]) each.end();
    }).listen(80);`;
  const violationsWith = (fields: Scenario) => {
    const scenario = scenarioOf({ 'api.cjs': api }, (node) => ({
      machines: { api: node('api.cjs', { ready: { port: 80 } }) },
      clients: 2,
      durationMs: 4000,
      *nemesis(nemesis) {
        yield* nemesis.sleep(100);
        nemesis.clockStep('api', 1e6);
      },
      ...fields,
    }));
    const seeds = ['1', '2', '3'];
    return seeds.flatMap((seed) => runScenario({ scenario, seed }).info.verdict.violations);
  };

  it.each([100, 1500, 60_000])('passes with an update every %i ms', (pauseMs) => {
    function* workload(client: Client) {
      for (; client.number === 1; yield* client.sleep(pauseMs))
        yield* client.fetch('http://api/items', { method: 'POST' });
      for (; ; yield* client.sleep(90)) yield* client.fetch('http://api/updates', { timeoutMs: 5000 });
    }
    const operationKind = (_: unknown, kind: string) => (kind === 'GET /updates' ? null : kind);
    expect(violationsWith({ workload, operationKind })).toEqual([]);
  });

  it("may be named by a program's own operation", () => {
    const operationKind = ({ op }: { op: string }) => (op.startsWith('list') ? null : op);
    expect(violationsWith({ workload: workloads.nodeWorkload(), operationKind })).toEqual([]);
  });
});

it('a request of the final reads must end too', { tags: 'slow' }, () => {
  function* once(client: Client) {
    yield* client.sleep(500);
    yield* client.fetch('http://api/items');
  }
  function* finalReads(client: Client) {
    yield* once(client);
    yield* once(client);
  }
  expect(violationsOf('', { workload: once, finalReads })).toMatchObject(hang);
});

it.runIf(hasGo).each([
  ['hangs', hang],
  ['stops in its body', unfinished],
  ['is slow', []],
  ['is cancelled', hang],
])('a Go handler that %s, whose client leaves', { tags: 'long' }, (THIRD, expected) => {
  const api = go(fileURLToPath(new URL('testdata/server', import.meta.url)), {
    env: { THIRD },
    ready: { port: 80 },
  });
  expect(violationsOf('', { machines: { api } })).toMatchObject(expected);
});
