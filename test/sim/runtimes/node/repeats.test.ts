/** Checks that what a program prints depends neither on earlier runs nor on being observed. */
import { deserialize, serialize } from 'node:v8';
import { expect, it, onTestFinished, vi } from 'vitest';
import { runScenario } from '../../../../sim/run/run.ts';
import { retireWorker } from '../../../../sim/runtimes/node/session.ts';
import { scenarioOf, simulated } from './project.ts';

const prelude = `const [http, http2, https, util] = ['http', 'http2', 'https', 'util'].map((name) => require(name));
  const show = (...all) => console.log(util.inspect(all, { depth: 9, showHidden: true }), util.inspect(all, { depth: 9, customInspect: false }));`;

const programs = {
  'sockets, timers and requests': `http.createServer((request, response) => (show(request), response.end())).listen(80, () => {
      const request = http.get('http://a', (response) => show(response.resume(), setTimeout(() => {}), setImmediate(() => {})));
      request.on('socket', (socket) => process.nextTick(show, socket));
    })`,
  'promises and async resources': `process.on('unhandledRejection', (_, promise) => show(promise));
    Promise.reject(1);
    queueMicrotask(() => show(new Error(), new (require('async_hooks').AsyncResource)('a')))`,
  'stacks in callbacks': `Error.stackTraceLimit = 50; require('fs').readFile(__filename, () => show(new Error()));
    require('crypto').randomBytes(1, () => show(new Error()));
    require('stream').finished(require('stream').Readable.from([]).resume(), () => show(new Error()))`,
  'a formatter of stacks that has effects': `Error.prepareStackTrace = () => (require('fs').writeFileSync('/tmp/a', 'a'), '');
    setTimeout(async () => console.log(await 1), 1)`,
  'the pools of https': `https.get('https://a', { checkServerIdentity() {}, pskCallback() {} }).on('error', () => {});
    show(Object.keys(https.globalAgent.sockets))`,
  'the times of HTTP/2': `http2.createServer((_, response) => response.end()).listen(80, () => {
      const session = http2.connect('http://a', () => {
        session.settings({}, (_, __, ms) => show(ms));
        session.ping((_, ms, payload) => show(ms, payload));
        session.request().on('response', ({ date }) => show(date, Math.abs(new Date(date) - Date.now()) < 1100 || process.exit(1)));
      });
    })`,
  'serialized values': `const v8 = require('v8'), make = () => [1, 2];
    show(v8.serialize({ unitCost: 1 }), v8.serialize(make()), v8.serialize('€a'.slice(1)));
    globalThis.later = { unitCost: 0.5 };
    for (let i = 0; i < 99; i++) make()[5] = 1`,
};

it.for(Object.entries(programs))('repeats %s', { tags: 'slow' }, ([, program]) => {
  const scenario = scenarioOf({ 'a.cjs': prelude + program }, { durationMs: 500, recoveryMs: 0 });
  const runs = [{}, {}, { capture: 'sources' as const }].map((more) =>
    runScenario({ scenario, seed: '1', ...more }),
  );
  const [first, ...others] = runs.map(({ trace }) => trace.strings.join('\n').split('\n'));
  expect(others).toEqual([first, first]);
  expect(runs.map(({ info }) => [info.digest, info.verdict.violations])).toEqual(
    runs.map(() => [runs[0]?.info.digest, []]),
  );
});

it('writes each serialized value in one form, which reads back', { tags: 'slow' }, () => {
  const source = `(() => { const shared = { n: -3, big: 2 ** 31, zero: -0, half: 0.5 }, holey = new Array(2).fill('é');
    return [shared, shared, [1, 2.5, -(2 ** 31)], Object.assign(holey, { extra: 1 }), [1, , 3], new Array(0), '€', 12345678901234567890n,
      new Map([[1, new Set([2])]]), new Date(5), /a/gi, Object(1), Object('s'), Object(true), Object(3n), null, undefined,
      Buffer.from('ab'), new Float64Array(1), new ArrayBuffer(2), Object.assign(new RangeError('m', { cause: 1 }), { stack: 's' }), [1.5, 7].slice(1)] })()`;
  const program = `const { serialize } = require('v8'); console.log(serialize(${source}).toString('hex'));
    for (const each of [[1.5, 7].slice(1), new Array(1).fill(7)]) console.log(serialize(each).toString('hex'))`;
  const [all = '', ...sevens] = simulated({ 'a.cjs': program }).lines;
  // oxlint-disable-next-line no-eval
  expect(deserialize(Buffer.from(all, 'hex'))).toEqual(eval(source));
  expect(sevens).toEqual(Array(2).fill(serialize(JSON.parse('[7]')).toString('hex')));
  // The rewriter has reached the last element.
  expect(all).toContain(sevens[0]?.slice(4));
});

it.for([
  { everyMs: 50, options: {}, expected: 'done' },
  { everyMs: 1, options: {}, expected: 'goaway 2' },
  { everyMs: 50, options: { streamResetBurst: 10, streamResetRate: 1 }, expected: 'goaway 2' },
])(
  'limits the resets of HTTP/2 on the virtual clock: %j',
  { tags: 'slow' },
  ({ everyMs, options, expected }) => {
    const program = `const http2 = require('http2'), end = (...words) => (console.log(...words), process.exit(0));
    http2.createServer(${JSON.stringify(options)}).on('stream', (stream) => stream.on('error', () => {}).respond()).listen(80, async () => {
      const session = http2.connect('http://a').on('goaway', (code) => end('goaway', code));
      for (let count = 0; count < 1300; count++) {
        const stream = session.request({}, { endStream: false }).on('error', () => {});
        await new Promise((resolve) => setTimeout(resolve, ${everyMs}));
        stream.close(http2.constants.NGHTTP2_CANCEL);
      }
      end('done');
    })`;
    expect(simulated({ 'a.cjs': program }, { durationMs: 70_000 }).lines).toEqual([expected]);
  },
);

it.for([
  { everyMs: 300, expected: 'done' },
  { everyMs: 0, expected: 'goaway 11' },
])(
  'limits the ignored frames of HTTP/2 on the virtual clock: %j',
  { tags: 'slow' },
  ({ everyMs, expected }) => {
    // An empty SETTINGS frame, and then 10,700 frames of an unknown type.
    const program = `const end = (...words) => (console.log(...words), process.exit(0));
    require('net').createServer(async (socket) => {
      socket.write(Buffer.from('000000040000000000', 'hex'));
      for (let count = 0; count < 107; count++) {
        socket.write(Buffer.from('000000630000000000'.repeat(100), 'hex'));
        await new Promise((resolve) => setTimeout(resolve, ${everyMs}));
      }
      setTimeout(end, 500, 'done');
      socket.on('data', (bytes) => bytes.at(-14) === 7 && end('goaway', bytes.at(-1)));
    }).listen(80, () => require('http2').connect('http://a').on('error', () => {}))`;
    expect(simulated({ 'a.cjs': program }, { durationMs: 40_000 }).lines).toEqual([expected]);
  },
);

it('GC does not decide whether a socket gets the bytes after its HTTP/2 session', { tags: 'slow' }, () => {
  // Large buffers make V8 collect garbage.
  const programOf = (buffers: number): string => `const net = require('net');
    net.createServer({ allowHalfOpen: true }, (socket) => socket.resume().on('end', () => setTimeout(() => {
      for (let count = 0; count < ${buffers}; count++) new ArrayBuffer(2 ** 27);
      socket.end('late');
    }, 100))).listen(80, () => {
      const socket = net.connect(80, 'a', () => {
        const session = require('http2').connect('http://a', { createConnection: () => socket }, () => session.close());
        socket.on('data', (bytes) => console.log(String(bytes))).on('close', () => console.log('closed'));
      });
    })`;
  for (const buffers of [0, 40]) expect(simulated({ 'a.cjs': programOf(buffers) }).lines).toEqual(['closed']);
});

it('a `vm` context has no weak references, and waits on the virtual clock', { tags: 'slow' }, () => {
  const program = `const sandbox = {}, inContext = (code) => require('vm').runInNewContext(code, sandbox);
    console.log(inContext('WeakRef') === WeakRef, inContext('FinalizationRegistry') === FinalizationRegistry, sandbox);
    inContext('Atomics.waitAsync(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 1000).value').then(console.log);
    setTimeout(() => {}, 2000)`;
  expect(simulated({ 'a.cjs': program }).lines).toEqual(['true true {}', 'timed-out']);
});

it("parses odd dates without the host's time zone", { tags: 'slow' }, () => {
  const texts = [
    '12345',
    '123456',
    '0001-13-01',
    '2020-02',
    'GMT Jan 5 2020',
    'Jan 5 2020 (open',
    '5 Jan 2020 (a (b)) EST',
    '1/5/2020 10:5 +0100',
  ];
  const parseIn = (TZ: string): number[] => (vi.stubEnv('TZ', TZ), texts.map((text) => Date.parse(text)));
  onTestFinished(() => (vi.unstubAllEnvs(), retireWorker()));
  const inUtc = parseIn('UTC');
  expect(parseIn('Asia/Tokyo')).not.toEqual(inUtc);
  retireWorker();
  const { lines } = simulated({ 'a.cjs': `console.log(${JSON.stringify(texts)}.map(Date.parse).join())` });
  expect(lines).toEqual([inUtc.join()]);
});
