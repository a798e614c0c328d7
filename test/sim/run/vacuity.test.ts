/** A pass needs data in the checks, a success of each kind of operation, and faults. */
import { describe, expect, it } from 'vitest';
import { completeScenario } from '../../../sim/load/complete_scenario.ts';
import {
  callback,
  etcd,
  httpStub,
  none,
  refused,
  replay,
  run,
  type Scenario,
  unique,
  type Client,
} from '../../../sim/api/library.ts';
import { emptyReadLines, faultsLine } from '../../../sim/report/pass_summary.ts';
import { runScenario } from '../../../sim/run/run.ts';
import { resultOf, type SwarmResult, tally } from '../../../sim/search/swarm.ts';
import { chain } from './chain.ts';
import { verdictOf } from '../../../sim/run/verdict/verdict.ts';

function resultsOf(given: Scenario, seeds = 3): SwarmResult[] {
  const scenario = completeScenario(given, 'test.ts');
  return Array.from({ length: seeds }, (_, at) =>
    resultOf(runScenario({ scenario, seed: String(at + 1) }), { wallMs: 0, endedMs: 0 }, []),
  );
}

function reasonsOf(given: Scenario, seeds?: number) {
  const counted = tally(resultsOf(given, seeds));
  expect(counted.groups).toEqual([]);
  return verdictOf(counted.results, 'test').reasons;
}

const calm = { durationMs: 1000, nemesis: { faults: [] } };
const logging = (...lines: string[]): Scenario => ({
  ...calm,
  machines: { app: callback(({ log }) => (lines.forEach((line) => log(line)), {}), { count: 1 }) },
});

describe('a property that read only empty data', () => {
  it.each<[string, Scenario]>([
    ['scenario/check', { check: ({ logs }) => unique(logs('paid'), 'id') }],
    ['scenario/check', { check: ({ logs, nowMs }) => logs('paid').every(({ atMs }) => atMs < nowMs) }],
    ['scenario/check', { check: ({ file }) => !file('app', '/lost')?.includes('x') }],
    ['scenario/check', { check: ({ logs }) => [none(logs('lost')), unique(logs('paid'), 'id')] }],
    ['scenario/check', { check: ({ logs }) => none(logs('paid').filter(({ twice }) => twice)) }],
    ['scenario/check', { check: ({ logs, summary }) => summary.crashes > 0 || unique(logs('paid'), 'id') }],
    ['always/once', { always: { once: ({ logs }) => unique(logs('paid'), 'id') } }],
    ['eventually/all', { eventually: { all: ({ logs }) => logs('sent').length === logs('got').length } }],
  ])('is inconclusive: %s (%#)', (id, properties) => {
    expect(reasonsOf({ ...logging('started'), ...properties })).toMatchObject([{ id }]);
  });

  it("is inconclusive if it read a service's empty collection", () => {
    const check = ({ services }: { services: object }): void =>
      unique(Object.values(Reflect.get(services, 'etcd').keys('/jobs/')));
    expect(reasonsOf({ ...calm, machines: { etcd: etcd({ members: 1 }) }, check }, 1)).toMatchObject([
      { fields: { sources: ["services.etcd.keys('/jobs/')"] } },
    ]);
  });

  it('is inconclusive if it read a state whose collections are all empty, unless it asserts that', () => {
    const machines = { pay: httpStub({ state: () => ({ orders: [] }) }) };
    const checking = (assertion: (orders: unknown[]) => void): Scenario => ({
      ...calm,
      machines,
      check: ({ services }) => assertion((services['pay'] as { state: { orders: unknown[] } }).state.orders),
    });
    expect(reasonsOf(checking(unique), 1)).toMatchObject([{ fields: { sources: ['services.pay.state'] } }]);
    expect(reasonsOf(checking(none), 1)).toEqual([]);
  });

  it.each([
    ['charged 1', 'charge', { messageId: 'reads/near-topic', fields: { near: 'charged', lines: 1 } }],
    ['info: charged', 'chagred', { messageId: 'reads/near-topic', fields: { near: 'charged' } }],
    [
      'billing: charged',
      'charged',
      { messageId: 'reads/topic-inside', fields: { example: 'billing: charged' } },
    ],
  ])('suggests a near match, and one seed is enough: %j for %j', (line, topic, hint) => {
    const result = run({ ...logging(line), check: ({ logs }) => unique(logs(topic), 'id') });
    expect(result).toMatchObject({ passed: false, violations: [] });
    expect(result.checks.filter(({ status }) => status === 'unknown')).toMatchObject([
      { id: 'scenario/check', detail: { fields: { hint } } },
    ]);
  });

  it('is only marked in a single run in which another property has data', () => {
    const result = run({
      ...logging('started'),
      eventually: { starts: ({ logs }) => logs('started').length > 0 },
      check: ({ logs }) => unique(logs('paid'), 'id'),
    });
    expect(result.passed).toBe(true);
    expect(result.checks.find(({ id }) => id === 'scenario/check')?.status).toBe('not exercised');
  });

  it('stays inconclusive in a replay', () => {
    expect(replay(run({ ...logging(), check: ({ logs }) => unique(logs('paid'), 'id') })).passed).toBe(false);
  });

  it('passes if one seed had data', () => {
    const app = callback(({ log, random }) => (random.path.includes('/3') && log('paid', { id: 1 }), {}), {
      count: 1,
    });
    const given: Scenario = { ...calm, machines: { app }, check: ({ logs }) => unique(logs('paid'), 'id') };
    expect(reasonsOf(given, 2)).toHaveLength(1);
    expect(reasonsOf(given, 3)).toEqual([]);
  });
});

describe('a property that selects its data', () => {
  const loggingIds: Scenario = {
    ...calm,
    machines: { app: callback(() => ({ applied: [], onRequest() {} })), api: httpStub() },
    *workload(client: Client) {
      client.log('id', { id: client.number });
      yield* client.sleep(1);
    },
  };
  const uniqueLines = (wanted: string): Scenario => ({
    check: ({ logs }) =>
      unique(
        logs()
          .filter(({ text }) => text.startsWith(`${wanted} `))
          .map(({ id }) => id),
      ),
  });
  const applied: Scenario['check'] = ({ services }) =>
    unique((services['app'] as { program: { applied: [] } }[]).flatMap(({ program }) => program.applied));

  it.each<[string, Scenario]>([
    ['reads/nothing-selected', uniqueLines('ids')],
    ['reads/nothing-selected', { check: applied }],
    ['reads/no-state', { check: () => unique([]) }],
  ])('is inconclusive if unique() never got a value: %s (%#)', (messageId, properties) => {
    expect(reasonsOf({ ...loggingIds, ...properties }, 1)).toMatchObject([
      { fields: { hint: { messageId } } },
    ]);
  });

  it.each<Scenario>([
    uniqueLines('id'),
    { check: () => unique([1]) },
    { check: ({ logs }) => [none(logs().filter(({ text }) => text === 'lost')), unique([])] },
    { check: ({ summary }) => summary.crashes === 0 },
  ])('passes otherwise (%#)', (properties) => {
    expect(reasonsOf({ ...loggingIds, ...properties }, 1)).toEqual([]);
  });

  it('is inconclusive if it waits for all requests of a stub that got none', () => {
    const eventually: Scenario['eventually'] = {
      ok: ({ services }) => (services['api'] as { requests: unknown[] }).requests.every(Boolean),
    };
    expect(reasonsOf({ ...loggingIds, eventually }, 1)).toMatchObject([
      { id: 'eventually/ok', fields: { sources: ['services.api.requests'] } },
    ]);
  });
});

describe('none()', () => {
  const properties: Scenario = {
    check: ({ logs, exits, file }) => [none(logs('lost')), none(exits), none(file('app', '/core'))],
    always: { intact: ({ logs }) => none(logs('corrupt')) },
  };

  it('asserts that something never happens', () => {
    expect(reasonsOf({ ...logging(), ...properties })).toEqual([]);
  });

  it('fails with the lines as evidence', () => {
    expect(run({ ...logging('ok', 'lost 7'), ...properties }).violations).toMatchObject([
      { messageId: 'scenario/unexpected', fields: { count: 1 }, details: [{ fields: { text: 'lost 7' } }] },
    ]);
  });
});

describe('the evidence of unique(values)', () => {
  const check: Scenario['check'] = ({ logs }) => {
    const [got, sent] = [logs('got'), logs('sent')];
    unique(got.map(({ n }) => n));
    return sent.length > 0;
  };
  const evidence = (...topics: string[]) =>
    run({ ...logging(...topics.map((topic) => `${topic} { n: 1 }`)), check }).violations[0]?.details;

  it('is the two lines that the values came from', () => {
    const got = { fields: { text: 'got { n: 1 }' } };
    expect(evidence('sent', 'got', 'got')).toMatchObject([got, got]);
  });

  it('is left out if two topics have the same values', () => {
    expect(evidence('sent', 'sent', 'got', 'got')).toEqual([]);
  });
});

describe('a kind of operation that never succeeded', () => {
  it.each([
    ['never-delivers', '{key, value}'],
    ['refuses-writes', '{key, value}'],
    ['refuses-reads', '{key}'],
  ] as const)('is inconclusive: a chain that %s', { tags: 'slow' }, (bug, kind) => {
    expect(reasonsOf(chain(bug), 1)).toMatchObject([{ id: 'workload/operations-succeed', fields: { kind } }]);
    expect(run(chain(bug))).toMatchObject({ passed: false, violations: [] });
  });

  it('does not occur in a correct chain', { tags: 'slow' }, () => {
    expect(reasonsOf(chain())).toEqual([]);
  });

  /** The server responds to the first request, and gives `failure` for the second. */
  const sending = (good: unknown, bad: unknown, failure: unknown = refused): Scenario => ({
    ...calm,
    machines: {
      app: callback(() => ({
        onRequest: (request, respond) => respond(JSON.stringify(request) === JSON.stringify(good) || failure),
      })),
    },
    *workload(client: Client) {
      yield* client.sleep(100);
      yield* client.request(1, good);
      yield* client.request(1, bad);
    },
  });

  it.each([
    [{ op: 'get', key: 'a' }, { op: 'put', key: 'a' }, refused, 'put'],
    [['GET', 'a'], ['SET', 'a', 1], { error: 'read-only' }, 'SET'],
    ['get a', 'set a 1', { ok: false }, 'set'],
    [{ f: 'read' }, { f: 'write' }, { status: 500, body: 'broken' }, 'write'],
    [{ f: 'read' }, { f: 'write' }, { statusCode: 403 }, 'write'],
    [{ get: 'a' }, { set: 'a' }, refused, '{set}'],
  ])('is distinguished from %j without glue: %j', (good, bad, failure, kind) => {
    expect(reasonsOf(sending(good, bad, failure), 1)).toMatchObject([{ fields: { kind } }]);
  });

  it('can be named or exempted with `operationKind`', () => {
    const given = sending({ n: 1 }, { n: -1 });
    const named = (kind: string | null): Scenario => ({
      ...given,
      operationKind: ({ n }) => (n < 0 ? kind : 'deposit'),
    });
    expect(reasonsOf(given, 1)).toEqual([]);
    expect(reasonsOf(named('withdraw'), 1)).toMatchObject([{ fields: { kind: 'withdraw' } }]);
    expect(reasonsOf(named(null), 1)).toEqual([]);
    expect(() => run(named(undefined as never))).toThrow('`operationKind`');
  });
});

describe('a model without a successful operation', () => {
  const given: Scenario = {
    ...calm,
    machines: { app: callback(() => ({ onRequest: (_, respond) => respond(1) })) },
    clients: 1,
    model: { initial: 0, step: (state: number) => state },
    *workload(client: Client) {
      yield* client.sleep(100);
      yield* client.request(1, 'read', { inHistory: client.random.path.includes('/3') });
    },
  };

  it('is inconclusive only if no seed had one', () => {
    expect(reasonsOf(given, 2)).toMatchObject([
      { id: 'history/linearizability', messageId: 'scenario/model-without-response' },
    ]);
    expect(reasonsOf(given, 4)).toEqual([]);
  });

  it('is only marked in a single run', () => {
    const { passed, checks } = run(given, { seed: 1 });
    expect([passed, checks[0]?.status]).toEqual([true, 'not exercised']);
  });
});

it('a swarm without runs is inconclusive', () => {
  expect(verdictOf([], 'test').reasons).toMatchObject([{ messageId: 'earned/no-run' }]);
});

it('the summary of a pass counts faults by family, without their repairs', () => {
  const results = resultsOf({
    machines: {
      app: callback(({ number, log, send, after }) => {
        log('up');
        for (let ms = 20; ms < 1000; ms += 20) after(ms, () => send(number === 1 ? 2 : 1, 'ping'));
        return { onMessage() {} };
      }),
    },
    durationMs: 2000,
    *nemesis(nemesis) {
      yield* nemesis.sleep(500);
      nemesis.isolate(1);
      nemesis.links({ delayMeanMs: 50 });
      yield* nemesis.bounce(2, 100);
      nemesis.links({});
      nemesis.heal();
      yield* nemesis.bounce(3, 100);
    },
    sometimes: { always: () => true, never: 'reported' },
    check: ({ logs }) => logs('up').length > logs('dwon').length,
  });
  expect(faultsLine(results)).toBe('faults     12: crash 6, network 3, partition 3');
  expect(emptyReadLines(results)).toEqual(["always empty: logs('dwon')"]);
});
