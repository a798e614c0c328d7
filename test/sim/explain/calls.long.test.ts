/** The calls of Node and Go programs read alike in the trace, its detail and the steps. */
import { fileURLToPath } from 'node:url';
import { describe, expect, it } from 'vitest';
import { etcd, go, none } from '../../../sim/api/library.ts';
import type { RunFile } from '../../../sim/trace/codec.ts';
import { argument, statusNames } from '../../../sim/trace/kinds.ts';
import { eventsOfKind } from '../../../sim/trace/trace.ts';
import { hasGo } from '../runtimes/go/support.ts';
import { scenarioOf } from '../runtimes/node/project.ts';
import { explain, outline } from './support.ts';

const api = `require('http').createServer(({ url }, response) => url === '/slow' || response.writeHead(404).end()).listen(80);
require('http2').createServer().on('stream', (stream, headers) => {
  const error = { 'grpc-status': 5, 'grpc-message': 'no%20caf%C3%A9' };
  stream.resume().on('end', () => stream.respond(headers[':path'] === '/orders' ? { ':status': 201 } : error, { endStream: true }));
}).listen(81);`;

const wrappers = `import { connect } from 'node:http2';
import { request } from 'node:http';
export { setTimeout as sleep } from 'node:timers/promises';
export const frame = (message) => Buffer.from([0, 0, 0, 0, message.length, ...Buffer.from(message)]);
export const open = (url, type = 'application/grpc') =>
  connect(url).request({ ':method': 'POST', ':path': new URL(url).pathname, 'content-type': type }).resume();
const closed = (stream) => new Promise((resolve) => stream.on('error', () => {}).on('close', resolve));
export const post = (url) => closed(open(url, 'text/plain').end());
export const grpc = (url, message) => closed(open(url).end(frame(message)));
export const send = (url) =>
  closed(request(url, { method: 'POST', signal: AbortSignal.timeout(300) }, (response) => response.resume()).end());`;

/** Explains the log line `claimed` of a Node program, or else of the Go program. */
function explained(body?: string) {
  const app = `import { frame, grpc, open, post, send, sleep } from './wrappers.mjs'; await sleep(500);
    ${body}
    console.log('claimed');`;
  const folder = fileURLToPath(new URL('../runtimes/go/testdata/calls', import.meta.url));
  const scenario = scenarioOf({ 'api.cjs': api, 'app.mjs': app, 'wrappers.mjs': wrappers }, (program) => ({
    machines: {
      etcd: etcd({ members: 1 }),
      api: program('api.cjs'),
      app: body === undefined ? go(folder) : program('app.mjs'),
    },
    durationMs: 3000,
    recoveryMs: 0,
    check: ({ logs }) => none(logs('claimed')),
  }));
  return explain({ scenario, faultSchedule: [] });
}

function callsOf({ trace, info: { detail } }: RunFile) {
  const textOf = (event: number, kind: 'invoke' | 'return'): string =>
    JSON.parse(trace.text(event, argument(kind, 'text'))).description;
  const returns = new Map(eventsOfKind(trace, 'return').map((event) => [trace.causes[event], event]));
  return eventsOfKind(trace, 'invoke').map((invoke) => {
    const end = returns.get(invoke) as number;
    const status = statusNames[trace.arg(end, argument('return', 'status'))];
    const { source = -1, stack, request, response } = detail?.events[invoke] ?? {};
    return {
      text: `${textOf(invoke, 'invoke')} => ${status} ${textOf(end, 'return')}`,
      titles: [request?.title, response?.title],
      line: detail?.sources[source]?.line,
      stack: stack?.map((index) => detail?.sources[index]?.function),
    };
  });
}

function expectSameCalls(file: ReturnType<typeof explained>): void {
  expect(callsOf(file).map(({ text, titles }) => [text, ...titles])).toEqual([
    ['POST api/slow => unknown no response', 'POST /slow', undefined],
    ['POST api/missing => fail 404', 'POST /missing', '404 Not Found'],
    ['POST api:81/orders => ok 201', 'POST /orders', '201'],
    ['shop.Users/Find => fail NotFound: no caf\u00e9', '/shop.Users/Find', 'NotFound: no caf\u00e9'],
    ['get owner => ok absent', '/etcdserverpb.KV/Range', 'absent'],
    ['put owner = me => ok ok', '/etcdserverpb.KV/Put', 'ok'],
  ]);
  // A sleep lies between the read and the write that it leads to.
  expect(outline(file.explanation)).toContain('app > etcd delivered: get owner => absent');
  expect(outline(file.explanation)).toContain('app > etcd delivered: put owner = me => ok');
}

describe("a program's calls", () => {
  it('are decoded for Node', () => {
    const file = explained(String.raw`send('http://api/slow'); await sleep(50);
      await send('http://api/missing');
      await post('http://api:81/orders');
      await grpc('http://api:81/shop.Users/Find', '');
      await grpc('http://etcd:2379/etcdserverpb.KV/Range', '\n\x05owner'); await sleep(500);
      await grpc('http://etcd:2379/etcdserverpb.KV/Put', '\n\x05owner\x12\x02me');`);
    expectSameCalls(file);
    // `post` has one caller, so its own line is enough.
    expect(callsOf(file).map(({ line }) => line)).toEqual([2, 3, 6, 5, 6, 7]);
  });

  it.skipIf(!hasGo)('are decoded for Go, with the stack of the goroutine that waits for each', () => {
    const file = explained();
    expectSameCalls(file);
    expect(callsOf(file).map(({ line }) => line)).toEqual([33, 35, 36, 37, 38, 40]);
    expect(callsOf(file)[1]?.stack).toEqual(['main.post', 'main.send', 'main.main']);
  });

  it("include each request of etcd's streams, and a watch's event answers none", () => {
    const file = explained(String.raw`const url = 'http://etcd:2379/etcdserverpb.';
      const [watches, renewals] = [open(url + 'Watch/Watch'), open(url + 'Lease/LeaseKeepAlive')];
      watches.write(frame('\n\x03\n\x01a'));
      await sleep(100);
      await grpc(url + 'KV/Put', '\n\x01a\x12\x011');
      await grpc(url + 'Lease/LeaseGrant', '\x08\x3c\x10\x07');
      watches.write(frame('\x1a\x00'));
      watches.write(frame('\n\x03\n\x01b'));
      renewals.write(frame('\x08\x07'));
      renewals.write(frame('\x08\x09'));
      await sleep(500);`);
    expect(callsOf(file).map(({ text, titles }) => [text, titles[1]])).toEqual([
      ['watch a => ok watch: created', 'watch: created'],
      ['put a = 1 => ok ok', 'ok'],
      ['grant a lease of 60 s => ok lease 7', 'lease 7'],
      ['watch b => ok watch: created', 'watch: created'],
      ['renew lease 7 => ok renewed for 60 s', 'renewed for 60 s'],
      ['renew lease 9 => ok lease not found', 'lease not found'],
    ]);
  });
});
