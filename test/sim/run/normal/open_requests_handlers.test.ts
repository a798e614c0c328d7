/** The requests whose bytes do not show a hang: HTTP/2, gRPC, and those within a test's own process. */
import { join } from 'node:path';
import { describe, expect, it } from 'vitest';
import { runScenario } from '../../../../sim/run/run.ts';
import type { Scenario } from '../../../../sim/run/scenario/scenario.ts';
import { nodeWorkload } from '../../../../sim/runtimes/node/workload.ts';
import { root } from '../../../tidy/sources.ts';
import { project, scenarioOf } from '../../runtimes/node/project.ts';
import { infoOf, suiteOf } from '../../workloads/tests/suites.ts';

const hang = [{ id: 'http/no-hang' }];
const stepsClock: Scenario = {
  clients: 1,
  durationMs: 3000,
  recoveryMs: 0,
  *nemesis(nemesis) {
    yield* nemesis.sleep(100);
    nemesis.clockStep('api', 1e6);
  },
};
/** `isHit()` is true once, after the fault. */
const trigger = `const startMs = Date.now(); let count = 0;
  const isHit = () => Date.now() - startMs >= 1e6 && ++count === 2 && !console.log('hit');`;

function violationsOf(api: string, call: string, top: string, fields: Scenario = {}) {
  const clients = `import { createRequire } from 'node:module'; const require = createRequire(import.meta.url);
    ${top}
    export default async (client) => {
      for (;; await client.sleep(200)) await client.operation('get', () => new Promise((resolve, reject) => { ${call} }));
    };`;
  const scenario = scenarioOf({ 'api.cjs': trigger + api }, (node) => ({
    machines: { api: node('api.cjs', { ready: { port: 80 } }) },
    workload: nodeWorkload(join(project({ 'clients.mjs': clients }), 'clients.mjs')),
    ...stepsClock,
    ...fields,
  }));
  const { info, trace } = runScenario({ scenario, seed: '1' });
  expect(trace.strings).toContain('hit');
  return info.verdict.violations;
}

describe('over HTTP/2, whose client has a timeout', { tags: 'slow' }, () => {
  const run = (server: string) =>
    violationsOf(
      `require('http2').createServer()${server}.listen(80)`,
      `session.request({ ':path': '/items' }, { signal: AbortSignal.timeout(300) }).on('error', reject).on('end', resolve).resume()`,
      "const session = require('http2').connect('http://api');",
    );

  it.each([
    ['does nothing', '', hang],
    ['sends a heartbeat', "setInterval(() => response.write(' '), 100)", hang],
    ['is slow', 'setTimeout(() => response.end(), 3000)', []],
    ['listens for the departure', "response.on('close', () => {})", hang],
    ['tests for the client', 'setTimeout(() => request.aborted || response.end(), 3000)', []],
    ['destroys the response', 'response.destroy()', []],
    ['streams events', "response.writeHead(200, { 'content-type': 'text/event-stream' }).write(':')", []],
  ])('a handler of requests that %s', (_, hit, expected) => {
    const server = `.on('request', (request, response) => { if (!isHit()) return response.end(); ${hit} })`;
    expect(run(server)).toMatchObject(expected);
  });

  it.each([
    ['does nothing', '', hang],
    ['is slow', 'setTimeout(() => stream.destroyed || respond(), 3000)', []],
    ['listens for the departure', "stream.on('close', () => {})", hang],
    ['closes the stream', 'stream.close(7)', []],
  ])('a handler of streams that %s', (_, hit, expected) => {
    const server = `.on('stream', (stream) => { const respond = () => stream.respond({}, { endStream: true });
      stream.on('error', () => {}); if (!isHit()) return respond(); ${hit} })`;
    expect(run(server)).toMatchObject(expected);
  });
});

it.each([
  ['does nothing', '', hang],
  ['is slow', 'setTimeout(() => response.end(), 3000)', []],
])('an HTTP/2 handler that %s, whose connection a fault resets', { tags: 'slow' }, (_, hit, expected) => {
  const api = `require('http2').createServer((_, response) => { if (!isHit()) return response.end(); ${hit} }).listen(80)`;
  const call = `const session = require('http2').connect('http://api').on('error', reject);
    session.request({ ':path': '/items' }).on('error', reject).on('end', () => resolve(session.close())).resume()`;
  const found = violationsOf(api, call, '', {
    *nemesis(nemesis) {
      yield* nemesis.sleep(100);
      nemesis.clockStep('api', 1e6);
      yield* nemesis.untilLog('hit');
      nemesis.resetConnections('c1', 'api');
    },
  });
  expect(found).toMatchObject(expected);
});

it.each([
  ['does nothing', '', [{ ...hang[0], fields: { request: 'POST /Shop/Get' } }]],
  ['is slow', "setTimeout(() => respond(null, 'a'), 3000)", []],
  ['throws', "throw new Error('no')", []],
  ['listens for the cancellation', "call.on('cancelled', () => {})", hang],
  ['tests for the cancellation', "setTimeout(() => call.cancelled || respond(null, 'a'), 3000)", []],
])('a unary gRPC handler that %s, whose client has a deadline', { tags: 'slow' }, (_, hit, expected) => {
  const grpc = `const grpc = require(${JSON.stringify(join(root, 'node_modules/@grpc/grpc-js'))});`;
  const api = `${grpc} const server = new grpc.Server();
    server.register('/Shop/Get', (call, respond) => { if (!isHit()) return respond(null, 'a'); ${hit} }, Buffer.from, String, 'unary');
    server.register('/Shop/Watch', () => {}, Buffer.from, String, 'serverStream');
    server.bindAsync('0.0.0.0:80', grpc.ServerCredentials.createInsecure(), () => {});`;
  const top = `${grpc} const shop = new grpc.Client('api:80', grpc.credentials.createInsecure());
    shop.makeServerStreamRequest('/Shop/Watch', Buffer.from, String, 'a').on('error', () => {});`;
  const call = `shop.makeUnaryRequest('/Shop/Get', Buffer.from, String, 'a', { deadline: Date.now() + 300 },
    (error) => (error ? reject(error) : resolve()))`;
  expect(violationsOf(api, call, top)).toMatchObject(expected);
});

it('a handler of HTTP/2 hangs while its client stays', { tags: 'slow' }, () => {
  const api = "require('http2').createServer((_, response) => isHit() || response.end()).listen(80)";
  const call = "session.request({ ':path': '/items' }).on('end', resolve).resume(); setTimeout(reject, 300)";
  expect(violationsOf(api, call, "const session = require('http2').connect('http://api');")).toMatchObject(
    hang,
  );
});

it('a response of HTTP/2 may wait for a client that does not read', { tags: 'slow' }, () => {
  const api = `require('http2').createServer((_, response) =>
    response.end(isHit() ? Buffer.alloc(300_000) : '')).listen(80)`;
  const call =
    "require('http2').connect('http://api').request({ ':path': '/items' }).on('response', () => resolve())";
  expect(violationsOf(api, call, '')).toEqual([]);
});

describe('a gRPC stream', { tags: 'slow' }, () => {
  const grpc = `const grpc = require(${JSON.stringify(join(root, 'node_modules/@grpc/grpc-js'))});`;
  const run = (hit: string, options: string, usual = 'call.end()') =>
    violationsOf(
      `${grpc} const server = new grpc.Server();
      server.register('/Shop/List', (call) => { if (isHit()) { ${hit} } else { ${usual} } }, Buffer.from, String, 'serverStream');
      server.register('/Shop/Watch', (call) => call.write('a'), Buffer.from, String, 'serverStream');
      server.bindAsync('0.0.0.0:80', grpc.ServerCredentials.createInsecure(), () => {});`,
      `const call = shop.makeServerStreamRequest('/Shop/List', Buffer.from, String, 'a', ${options});
      call.on('error', reject).on('status', () => resolve()); call.resume(); setTimeout(resolve, 300);`,
      `${grpc} const shop = new grpc.Client('api:80', grpc.credentials.createInsecure());
      shop.makeServerStreamRequest('/Shop/Watch', Buffer.from, String, 'a').on('error', () => {}).resume();`,
    );
  const listHangs = [{ ...hang[0], fields: { request: 'POST /Shop/List' } }];

  it.each([
    ['does nothing', '', listHangs],
    ['sends only a part', "call.write('a')", listHangs],
    ['listens for the cancellation', "call.on('cancelled', () => {})", listHangs],
    ['tests for the cancellation', 'setTimeout(() => call.cancelled || call.end(), 3000)', []],
    ['is slow', "setTimeout(() => { call.write('a'); call.end(); }, 3000)", []],
    ['fails', "call.emit('error', { code: 14 })", []],
    ['throws', "throw new Error('no')", []],
  ])('whose handler %s', (_, hit, expected) => {
    expect(run(hit, '{}')).toMatchObject(expected);
    expect(run(hit, '{ deadline: Date.now() + 200 }')).toMatchObject(expected);
  });

  it('must end if it takes long without faults, but ends', () => {
    expect(run('', '{}', 'setTimeout(() => call.end(), 1500)')).toMatchObject(listHangs);
  });

  it('may stay open if it does without faults', () => {
    expect(run('', '{}', "call.write('a')")).toEqual([]);
  });
});

describe.each([
  ['node:test', "import { after, it } from 'node:test';"],
  ['vitest', "import { afterAll as after, it } from 'vitest';"],
])("an application in the test's own process, under %s", { tags: 'slow' }, (_, imports) => {
  const api = `import { createServer } from 'node:http'; ${trigger}
    createServer((_, response) => response.writeHead(isHit() ? 500 : 200).end()).listen(3000);`;
  const run = (onError: string, timeoutMs = 300) => {
    const test = `${imports} import { createServer } from 'node:http';
      const app = createServer(async (request, response) => {
        if (request.url === '/stub') return;
        if ((await fetch('http://api:3000/')).ok) return response.end();
        ${onError}
      }).listen(0);
      const get = (path, ms) => fetch('http://localhost:' + app.address().port + path, { signal: AbortSignal.timeout(ms) });
      it('times out', () => get('/stub', 50).catch(() => {}));
      it('lists', () => get('/items', ${timeoutMs}));
      after(() => app.close().closeAllConnections());`;
    const info = infoOf(suiteOf({ 'api.mjs': api, 'a.test.mjs': test }, stepsClock));
    return info.verdict.violations;
  };

  it.each([300, 600_000])('fails if it never responds to a client that waits %i ms', (timeoutMs) => {
    expect(run('', timeoutMs)).toMatchObject([{ ...hang[0], fields: { request: 'GET /items' } }]);
  });

  it('passes if it responds late, although a stub hangs', () => {
    expect(run('setTimeout(() => response.end(), 4000)')).toEqual([]);
  });
});
