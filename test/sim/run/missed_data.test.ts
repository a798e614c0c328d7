/** A filter that selects nothing, a condition that is dropped, and a step that etcd refuses are no pass. */
import assert from 'node:assert/strict';
import { describe, expect, it } from 'vitest';
import { steadyWrites } from '../../../scenarios/api.ts';
import {
  callback,
  type Client,
  etcd,
  none,
  run,
  type RunState,
  type Scenario,
  unique,
} from '../../../sim/api/library.ts';
import { completeScenario } from '../../../sim/load/complete_scenario.ts';
import { runScenario } from '../../../sim/run/run.ts';
import { runResultOf, verdictOf } from '../../../sim/run/verdict/verdict.ts';
import type { EtcdNemesis } from '../../../sim/services/etcd/service.ts';
import type { Script } from '../../../sim/world/script.ts';
import { undecidedIn } from './support.ts';

type Check = (state: RunState) => unknown;

const base: Scenario = {
  machines: {
    list: callback(({ log }) => ({ onRequest: (_, respond) => (log('served'), respond(1)) }), { count: 1 }),
  },
  clients: 2,
  durationMs: 300,
  nemesis: { faults: [] },
  *workload(client: Client) {
    yield* client.request(1, { f: client.number === 1 ? 'add' : 'read' });
  },
};
const withProperty = (fields: object): Scenario => ({ ...base, ...fields });
const hasReads = ({ history }: RunState): boolean => history({ kind: 'read' }).length > 0;

describe('a filter beside one that has data', () => {
  const isLate = ({ startMs }: { startMs: number }): boolean => startMs > 1e6;
  const reasonsOf = (other: Check) => {
    const holds: Check = (state) => void (hasReads(state) && other(state));
    return [{ check: holds }, { always: { holds } }].map((fields) =>
      undecidedIn(run(withProperty(fields))).map(({ messageId }) => messageId),
    );
  };

  it.each<[string, string, Check]>([
    ['a misspelt kind', 'reads/unknown-kind', ({ history }) => none(history({ kind: 'put' }).filter(isLate))],
    ['a misspelt kind in none()', 'reads/unknown-kind', ({ history }) => none(history({ kind: 'ad' }))],
    ['a fault that never came', 'reads/empty-filter', ({ history }) => history({ during: 'crash' }).length],
    ['a time after the run', 'reads/empty-filter', ({ history }) => history({ fromMs: 1e6 }).length],
    ['a misspelt topic', 'reads/misspelt-topic', ({ logs }) => unique(logs('serevd'), 'id')],
  ])('is inconclusive with %s', { tags: 'slow' }, (_, id, other) => {
    expect(reasonsOf(other)).toEqual([[id], [id]]);
  });

  it.each<[string, Check]>([
    ['data of its own', ({ history }) => none(history({ kind: 'add' }).filter(isLate))],
    ['none()', ({ history }) => [none(history({ kind: 'delete' })), none(history({ during: 'crash' }))]],
    ['a loop over clients', ({ history }) => [1, 2].map((client) => history({ client, kind: 'add' }))],
    ['a topic that a correct program never logs', ({ logs }) => logs('corrupted').length === 0],
  ])('passes with %s', { tags: 'slow' }, (_, other) => {
    expect(reasonsOf(other)).toEqual([[], []]);
  });

  it('needs data in only one run', () => {
    const given = withProperty({
      *workload(client: Client) {
        yield* client.request(1, { f: 'read' });
        if (client.random.chance(1, 4)) yield* client.request(1, { f: 'add' });
      },
      check: (state) => hasReads(state) && state.history({ kind: 'add' }).length < 9,
    } satisfies Scenario);
    const scenario = completeScenario(given, import.meta.filename);
    const runs = [1, 2, 3, 4, 5, 6].map((seed) =>
      runResultOf(runScenario({ scenario, seed: `${seed}` }).info),
    );
    const open = runs.filter(({ activity }) => activity?.open !== undefined);
    expect(verdictOf(open, 'test').reasons).toMatchObject([{ id: 'scenario/started-work-ends' }]);
    expect(verdictOf(runs, 'test').outcome).toBe('passed');
  });
});

describe('a property that returns nothing', () => {
  // The linter would reject these bodies, and the compiler may drop them.
  const load = (body: string, field = 'check') => {
    // oxlint-disable-next-line typescript/no-implied-eval
    const holds = new Function('state', body);
    return () =>
      completeScenario(
        withProperty({ [field]: field === 'check' ? holds : { holds } }),
        import.meta.filename,
      );
  };

  it.each([
    'a === 0;',
    'assert(a); if (b) { a.length > 0 }',
    '!a.length;',
    'a.every((each) => each.ok);',
    "a.length > 0 || 'no data';",
    'a.forEach((each) => each.status === 200);',
    'a.forEach((each) => { if (each.bad) return false; });',
    'hasReads(state);',
  ])('is a usage error if it drops a condition: %s', (body) => {
    expect(load(body)).toThrow(/`check` drops the result of/);
    expect(load(body, 'always')).toThrow(/`always.holds` drops the result of/);
  });

  it.each([
    ['console.assert(a === 0);', /`check` calls `console\.assert`, which only prints/],
    ["return a.at(-1)?.response?.startsWith('a');", /`check` returns `a.*`, which is undefined if/],
    ['return a.length > 0 && a[0].ids?.includes(1);', /Add `\?\? false` or `\?\? true`/],
  ])('is a usage error if a false condition would pass: %s', (body, message) => {
    expect(load(body)).toThrow(message);
  });

  it.each([
    "'use strict'; return a === 0;",
    "return a?.startsWith('a') ?? false;",
    'return none(a.filter((each) => { return each.ids?.includes(1); }));',
    'expect(a).includes(1); expect(a).to.be.true;',
    'a.length > 0 && none(a);',
    'a.every((each) => assert(each.ok));',
    'a.some((each) => { verify(each); return each.isLast; });',
    'a.forEach((each) => seen.add(each));',
    'verifyReads(state);',
  ])('loads if it may assert: %s', (body) => {
    expect(load(body)).not.toThrow();
  });

  it('passes if its helper asserts', () => {
    const verifyReads = (state: RunState): boolean => (assert.ok(hasReads(state)), state.nowMs > 0);
    const check: Check = (state) => {
      verifyReads(state);
    };
    expect(run(withProperty({ check })).passed).toBe(true);
  });
});

describe("a model's step", { tags: 'slow' }, () => {
  const runWith = (initial: unknown, next: unknown) => () =>
    run(withProperty({ model: { initial, step: () => next } })).passed;

  it.each([[false], ['impossible'], [[false, 0]]])('is a usage error if it returns %j', (verdict) => {
    expect(runWith(0, verdict)).toThrow(/expected `model\.step` to return the next state, or `impossible`/);
  });

  it.each([
    [true, false],
    ['impossible', 'impossible'],
    [
      [true, 0],
      [false, 0],
    ],
  ])('may go from %j to %j', (initial, next) => {
    expect(runWith(initial, next)()).toBe(true);
  });
});

it('unique() and none() name an argument that is no collection', () => {
  expect(() => unique([1].values() as never)).toThrow(/^unique\(\): expected an array/);
  expect(() => none(false as never)).toThrow(
    /^none\(\): expected the items that must not exist, found false/,
  );
});

describe('async code in a scenario', { tags: 'slow' }, () => {
  const verify = async (isTrue: boolean): Promise<void> => assert.ok(isTrue);
  const verifyLater = (): void => void Promise.resolve(false).then(assert.ok);

  it.each<[string, Scenario]>([
    ['check', { check: (state) => void verify(!hasReads(state)) }],
    ['always', { always: { holds: (state) => void verify(!hasReads(state)) } }],
    ['a callback of then()', { check: (state) => void (hasReads(state) && verifyLater()) }],
    [
      'the workload',
      {
        *workload(client: Client) {
          void verify((yield* client.request(1, { f: 'read' })).status !== 'ok');
        },
      },
    ],
  ])('is a usage error with its line in %s', (_, fields) => {
    expect(() => run(withProperty(fields))).toThrow(/missed_data\.test\.ts:\d+: nothing awaits/);
  });

  it('passes if it has ended without an error', () => {
    expect(run(withProperty({ check: (state: RunState) => void verify(hasReads(state)) })).passed).toBe(true);
  });
});

describe('a step that etcd refuses', { tags: 'slow' }, () => {
  function stepsLeftBy(runbook: (nemesis: EtcdNemesis) => Script<unknown>) {
    const result = run({
      machines: { etcd: etcd({ members: 3, spares: 2 }) },
      durationMs: 9000,
      clients: 1,
      workload: steadyWrites({ intervalMs: 500 }),
      *nemesis(nemesis) {
        yield* nemesis.untilLeader();
        yield* nemesis.bounce(nemesis.followers()[0] as number, 10);
        yield* runbook(nemesis);
      },
    });
    expect(result.violations).toEqual([]);
    return undecidedIn(result).map(({ fields }) => fields);
  }

  it('is inconclusive, with its error', () => {
    expect(stepsLeftBy((n) => n.addMember('n4'))).toMatchObject([
      { step: 'addMember(n4)', result: 'etcdserver: unhealthy cluster' },
    ]);
  });

  it("is not hidden by its line's success for another member", () => {
    const left = stepsLeftBy(function* (n) {
      yield* n.sleep(6000);
      for (const member of ['n4', 'n5']) yield* n.admin('addLearner', member, n.leader());
    });
    expect(left).toMatchObject([{ step: 'addLearner(n5)' }]);
  });

  it('passes if a retry succeeds, or if it is optional', () => {
    const left = stepsLeftBy(function* (n) {
      assert.notEqual(yield* n.ifPossible(() => n.addMember('n5')), 'ok');
      assert.notEqual(yield* n.addMember('n4'), 'ok');
      yield* n.sleep(6000);
      yield* n.addMember('n4');
    });
    expect(left).toEqual([]);
  });
});
