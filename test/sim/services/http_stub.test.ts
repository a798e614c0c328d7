import { describe, expect, it } from 'vitest';
import {
  httpStub,
  type HttpStubOptions,
  type ReceivedRequest,
  replay,
  run,
  scenario,
  shrink,
  unique,
} from '../../../sim/api/library.ts';
import type { StubFault } from '../../../sim/api/extend.ts';
import { RequestReader } from '../../../sim/services/http_stub/wire.ts';
import { simulated } from '../runtimes/node/project.ts';

const seeds = (count: number): number[] => Array.from({ length: count }, (_, i) => i + 1);

const payments = (faults: readonly StubFault[] = []) =>
  httpStub({
    state: () => ({ charged: [] as string[] }),
    handle: ({ body }, { charged }) => ({ status: 201, body: { id: charged.push(body) } }),
    faults,
  });

/** Retries every failure without an idempotency key. */
const careless = (faults: readonly StubFault[]) =>
  scenario({
    machines: { pay: payments(faults) },
    clients: 1,
    durationMs: 5000,
    *workload(client) {
      for (let order = 1; ;) {
        const result = yield* client.fetch('http://pay/charges', { method: 'POST', body: String(order) });
        if (result.status === 'ok' && result.response.status === 201) order++;
        yield* client.sleep(200);
      }
    },
    check: ({ services }) => unique(services.pay.state.charged),
  });

it('a `state` that throws is a usage error that names the stub', () => {
  const api = httpStub({ state: () => JSON.parse('{') as unknown });
  expect(() => run({ machines: { api } })).toThrow(
    expect.objectContaining({
      name: 'UsageError',
      message: expect.stringContaining('machines.api: `state`'),
    }),
  );
});

describe('a Node program', () => {
  it(
    'reaches a stub with fetch, http and https, even if the stub is listed after it',
    { tags: 'slow' },
    () => {
      const app = `import http from 'node:http'; import https from 'node:https'; import { text } from 'node:stream/consumers';
      const show = async (response) => console.log(response.status, response.headers.get('x-id'), await response.text());
      await show(await fetch('https://api.example/a?q=caf%C3%A9+x&r', { method: 'POST', body: '{"n":"é"}' }));
      await show(await fetch('http://api.example/b', { method: 'PUT', body: new URLSearchParams({ 'a[b]': '1 2' }) }));
      await show(await fetch('http://api.example/c', { method: 'HEAD' }));
      for (const [module, scheme] of [[http, 'http'], [https, 'https']]) {
        const request = module.request(scheme + '://api.example/chunks', { method: 'POST', headers: { Expect: '100-continue' } });
        request.on('continue', () => { request.write('[1,'); setTimeout(() => request.end('2]'), 50); });
        console.log(await text(await new Promise((resolve) => request.on('response', resolve))));
      }`;
      const api = httpStub({ handle: ({ data }) => ({ headers: { 'X-Id': '7' }, body: data }) });
      let requests: unknown;
      const { logs, violations } = simulated({ 'app.mjs': app }, (program) => ({
        machines: { app: program('app.mjs'), 'api.example': api },
        check: ({ services }) => void ({ requests } = services['api.example'] as { requests: unknown }),
      }));
      expect(violations).toEqual([]);
      expect(logs.filter(({ machine }) => machine === 'app').map(({ text }) => text.trim())).toEqual([
        '200 7 {"n":"é"}',
        '200 7 {"a[b]":"1 2"}',
        '200 7',
        '[1,2]',
        '[1,2]',
      ]);
      expect(requests).toMatchObject([
        {
          method: 'POST',
          path: '/a',
          query: { q: 'café x', r: '' },
          from: 'app',
          handled: true,
          status: 200,
        },
        { method: 'PUT', headers: { host: 'api.example' } },
        { method: 'HEAD' },
        { body: '[1,2]' },
        { body: '[1,2]' },
      ]);
    },
  );
});

describe('the request parser', () => {
  function readerOf(text: string): RequestReader {
    const reader = new RequestReader();
    reader.push(Buffer.from(text));
    return reader;
  }

  it('lower-cases the names of headers, but not their values', () => {
    expect(readerOf('GET / HTTP/1.1\r\nIdempotency-Key: Ab\r\n\r\n').next()).toHaveProperty('headers', {
      'idempotency-key': 'Ab',
    });
  });

  it.each([
    'POST / HTTP/1.1\r\nContent-Length: 3\r\n\r\nabc',
    'POST / HTTP/1.1\r\nTransfer-Encoding: chunked\r\n\r\n2;x=y\r\nab\r\n1\r\nc\r\n0\r\nSum: 1\r\n\r\n',
  ])('waits for the whole request, and stops before the next one: %j', (text) => {
    for (let length = 0; length < text.length; length++)
      expect(readerOf(text.slice(0, length)).next()).toBe('incomplete');
    const reader = readerOf(text + text);
    const request = { method: 'POST', body: 'abc' };
    expect([reader.next(), reader.next(), reader.next()]).toMatchObject([request, request, 'incomplete']);
  });

  it.each(['PING\r\n\r\n', 'GET / HTTP/1.1\r\nContent-Length: -1\r\n\r\n'])('rejects %j', (text) => {
    expect(readerOf(text).next()).toBe('malformed');
  });
});

describe('a fault', () => {
  /** Injects the fault, and sends two requests. */
  function twoRequests(fault: StubFault, delayMs = 3000) {
    let seen = { results: [] as unknown[], atMs: [] as number[], requests: [] as readonly ReceivedRequest[] };
    const { violations } = run({
      machines: { pay: payments() },
      clients: 1,
      durationMs: 5000,
      *nemesis(nemesis) {
        nemesis.stubFault('pay', fault, { delayMs });
        yield* nemesis.sleep(0);
      },
      *workload(client) {
        for (const body of ['a', 'b']) {
          const result = yield* client.fetch('http://pay/', { method: 'POST', body, timeoutMs: 60_000 });
          client.log('result', { status: result.status === 'ok' ? result.response.status : result.status });
        }
      },
      check({ services: { pay }, logs }) {
        const [results, atMs] = [
          logs('result').map(({ status }) => status),
          logs('result').map((each) => each.atMs),
        ];
        seen = { results, atMs, requests: pay.requests };
        expect(pay.state.charged).toEqual(
          pay.requests.filter((each) => each.handled).map(({ body }) => body),
        );
      },
    });
    expect(violations).toEqual([]);
    return seen;
  }

  it.each([
    ['rateLimit', 429, false],
    ['serverError', 500, false],
    ['serverErrorAfterEffect', 500, true],
    ['slowResponse', 201, true],
    ['lostResponse', 'unknown', true],
  ] as const)('%s hits one request with %s, and handled is %s', (fault, result, handled) => {
    expect(twoRequests(fault)).toMatchObject({
      results: [result, 201],
      requests: [
        { fault, handled },
        { fault: null, handled: true },
      ],
    });
  });

  it('delays a slow response, but not beyond the fault phase', () => {
    const seconds = [3000, 45_000].map((ms) =>
      Math.round((twoRequests('slowResponse', ms).atMs[0] ?? 0) / 1000),
    );
    expect(seconds).toEqual([3, 5]);
  });

  it('ends in the recovery phase', () => {
    const { violations } = run({
      ...careless([]),
      *nemesis(nemesis) {
        yield* nemesis.sleep(1);
        nemesis.stubFault('pay', 'rateLimit', { requests: 1_000_000 });
      },
      eventually: { charges: ({ services }) => services.pay.state.charged.length > 0 },
    });
    expect(violations).toEqual([]);
  });

  it('is replayed, and shrunk to one request', { tags: 'slow' }, () => {
    const failed = seeds(10)
      .map((seed) =>
        run({ ...careless(['rateLimit', 'lostResponse']), nemesis: { faults: ['service'] } }, { seed }),
      )
      .find(({ passed }) => !passed);
    if (failed === undefined) return expect.unreachable('no seed lost a response');
    expect(replay(failed).differences).toEqual([]);
    expect(shrink(failed, { attempts: 200 })).toMatchObject({
      faultSchedule: [{ kind: 'lostResponse', requests: 1 }],
      violations: [{ messageId: 'scenario/duplicate' }],
    });
  });
});

it("cites the requests behind a duplicate in the handler's log", () => {
  const { violations } = run({
    machines: { pay: httpStub({ handle: ({ data }, _, log) => log('charged', { order: data }) }) },
    clients: 1,
    durationMs: 1000,
    *workload(client) {
      for (let attempt = 1; attempt <= 2; attempt++)
        yield* client.fetch('http://pay/charges', { method: 'POST', body: '1' });
    },
    *nemesis(nemesis) {
      nemesis.stubFault('pay', 'lostResponse');
      yield* nemesis.sleep(0);
    },
    check: ({ logs }) => unique(logs('charged'), 'order'),
  });
  expect(violations).toMatchObject([
    {
      messageId: 'scenario/duplicate',
      fields: { field: 'order', value: '1' },
      details: [
        { fields: { machine: 'pay', text: 'charged {"order":1} (POST /charges from c1, lostResponse)' } },
        { fields: { machine: 'pay', text: 'charged {"order":1} (POST /charges from c1)' } },
      ],
    },
  ]);
});

describe('the default nemesis', () => {
  const kindsOf = (given: ReturnType<typeof careless>): Set<string> =>
    new Set(seeds(10).flatMap((seed) => run(given, { seed }).faultSchedule.map(({ kind }) => kind)));

  it('injects only the faults that a stub lists', { tags: 'long' }, () => {
    const nemesis = { exempt: ['c1'] };
    expect(kindsOf({ ...careless([]), nemesis })).toEqual(new Set());
    expect(kindsOf({ ...careless(['rateLimit', 'serverError']), nemesis })).toEqual(
      new Set(['rateLimit', 'serverError']),
    );
  });

  it('injects nothing into a stub that is listed as exempt', { tags: 'slow' }, () => {
    expect(kindsOf({ ...careless(['rateLimit']), nemesis: { exempt: ['pay', 'c1'] } })).toEqual(new Set());
  });

  it('crashes a stub that `machines` names', { tags: 'slow' }, () => {
    expect(kindsOf({ ...careless([]), nemesis: { machines: ['pay'] } })).toContain('crash');
  });
});

it("each run gets a new copy of the handler's state", () => {
  const shared = { ...careless([]), nemesis: { faults: [] } };
  expect([run(shared).passed, run(shared).passed]).toEqual([true, true]);
});

describe('a faulty handler', () => {
  const runWith = (handle: unknown) =>
    run({
      ...careless([]),
      machines: { pay: httpStub({ handle } as HttpStubOptions<{ charged: string[] }>) },
      check: () => true,
    });

  it('fails the run at the line that threw', () => {
    const { violations } = runWith(() => JSON.parse('{'));
    expect(violations[0]).toMatchObject({
      id: 'process/no-failure',
      location: { file: 'test/sim/services/http_stub.test.ts' },
    });
  });

  it.each([
    [() => ({ id: 1 }), ['id']],
    [() => Promise.resolve({}), []],
    [async () => ({}), ['handle']],
  ])('is a usage error: %s', (handle, path) => {
    expect(() => runWith(handle)).toThrow(expect.objectContaining({ name: 'UsageError', path }));
  });
});
