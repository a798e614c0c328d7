/** Tests the summary on programs whose outage is known. test/viz/chapters.test.ts has handmade traces. */
import { describe, expect, it } from 'vitest';
import { callback, etcd, httpStub, run, scenario } from '../../../sim/api/library.ts';
import type { Client } from '../../../sim/run/workload/clients.ts';
import { isServedReturn } from '../../../sim/trace/availability.ts';
import { eventsOfKind } from '../../../sim/trace/trace.ts';
import type { Script } from '../../../sim/world/script.ts';
import { api } from '../../e2e/idioms/support.ts';
import { isThorough } from '../../support/runs.ts';
import { hasGo } from '../runtimes/go/support.ts';
import { simulated } from '../runtimes/node/project.ts';
import { expectOutageOfPause, pausedStore } from './known_outage.ts';

const every100Ms = (operation: (client: Client) => Script<unknown>) =>
  function* (client: Client): Script {
    for (;;) {
      yield* operation(client);
      yield* client.sleep(100);
    }
  };

describe('a pause of two seconds is one outage', () => {
  it.each([300, 5000])('of a callback program, with a timeout of %i ms', (timeoutMs) => {
    const { summary } = run({
      ...pausedStore,
      machines: {
        store: callback(() => ({ onRequest: (_, respond) => respond({ ok: false }) }), { count: 1 }),
      },
      workload: every100Ms((client) => client.request(1, 'get', { timeoutMs })),
    });
    expectOutageOfPause(summary);
    expect(summary.service?.served === summary.service?.attempts).toBe(timeoutMs > 2000);
  });

  it.for(isThorough && hasGo ? (['node', 'go'] as const) : (['node'] as const))(
    'of a %s program that responds with 503',
    { tags: 'slow' },
    (runtime) => {
      const { summary } = run({
        ...pausedStore,
        machines: {
          store: httpStub({}),
          api: api(runtime, { env: { BUG: 'slot', FIXED: '1' }, ready: { port: 80 } }),
        },
        workload: every100Ms((client) => client.fetch('http://api/items')),
      });
      expectOutageOfPause(summary);
      // A failed attempt and its sleep take 300 ms.
      expect(Number(summary.service?.attempts) - Number(summary.service?.served)).toBeOneOf([6, 7]);
    },
  );

  it('of etcd, whose "lease not found" is served', { tags: 'slow' }, () => {
    const { summary } = run(
      scenario({
        ...pausedStore,
        machines: { store: etcd({ members: 1 }) },
        *workload(client) {
          for (;;) {
            yield* client.etcd.leaseRevoke(7n);
            yield* client.sleep(100);
          }
        },
      }),
    );
    expectOutageOfPause(summary);
    expect(summary.service?.served).toBeGreaterThan(summary.operations.ok + 10);
  });
});

it('etcd serves nothing without a leader', { tags: 'slow' }, () => {
  const { summary } = run(
    scenario({
      machines: { etcd: etcd({ members: 3, knobs: { earlyStart: 1 } }) },
      durationMs: 3000,
      *nemesis(nemesis) {
        nemesis.partition([1], [2], [3]);
        yield* nemesis.sleep(3000);
      },
      *workload(client) {
        for (;;) {
          yield* client.put('x', '1');
          yield* client.sleep(100);
        }
      },
    }),
  );
  expect(summary.operations.fail).toBeGreaterThan(10);
  expect([summary.service?.served, summary.outages?.length]).toEqual([0, 1]);
  expect(summary.service?.longestOutage?.durationNs).toBeGreaterThan(2.8e9);
});

describe("a program's own calls", { tags: 'slow' }, () => {
  const store = `require('http').createServer((request, response) => response.writeHead(request.url.slice(1)).end()).listen(80)`;

  it('are counted apart, and make no outage', () => {
    const { info, trace } = simulated({
      'store.js': store,
      'app.js': `[200, 404, 500, 503].forEach((status, at) => setTimeout(() => fetch('http://store/' + status), at * 1000))`,
    });
    expect(eventsOfKind(trace, 'return').map((event) => isServedReturn(trace, event))).toEqual([
      true,
      true,
      false,
      false,
    ]);
    expect([info.summary.service, info.summary.calls]).toEqual([undefined, { attempts: 4, served: 2 }]);
  });

  it.each([
    `fetch(url, { signal }).catch(() => {})`,
    `fetch(new Request(url, { signal })).catch(() => {})`,
    `require('http').get(url, { signal }).on('error', () => {})`,
    `require('http2').connect(url).on('error', () => {}).request({}, { signal }).on('error', () => {})`,
    `fetch(url); signal.onabort = () => process.exit()`,
  ])('end when the program gives up connecting: %s', (call) => {
    const app = `setTimeout(() => { const url = 'http://store/200', signal = AbortSignal.timeout(100); ${call} }, 1000)`;
    const { trace } = simulated(
      { 'store.js': store, 'app.js': app },
      { durationMs: 3000, nemesis: (nemesis) => nemesis.bounce('store', 2500) },
    );
    const [startNs, endNs] = (['invoke', 'return'] as const).map(
      (kind) => trace.timesNs[eventsOfKind(trace, kind)[0] as number],
    );
    expect((Number(endNs) - Number(startNs)) / 1e6).toBeCloseTo(100, -1);
  });
});
