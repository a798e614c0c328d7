/** The operations and faults that properties and models read of a run, without detcd's own. */
import assert from 'node:assert/strict';
import { describe, expect, expectTypeOf, it } from 'vitest';
import { bytes, type EtcdInput, mixedRegisters, registers, steadyWrites } from '../../../scenarios/api.ts';
import type { EtcdOutput, WorkloadClient } from '../../../scenarios/api.ts';
import {
  callback,
  etcd,
  type EtcdService,
  type HistoryEntry,
  httpStub,
  impossible,
  type InjectedFault,
  none,
  type OperationFilter,
  run,
  type Run,
  type Scenario,
  scenario,
} from '../../../sim/api/library.ts';
import { explainRun } from '../../../sim/explain/explain.ts';
import { completeScenario } from '../../../sim/load/complete_scenario.ts';
import { formatSummary } from '../../../sim/report/summary_text.ts';
import { runScenario } from '../../../sim/run/run.ts';
import { undecidedIn } from './support.ts';

type OnEtcd = Scenario<{ etcd: EtcdService }>;

const base = { machines: { etcd: etcd() }, durationMs: 3000, workload: steadyWrites() };
const noFaults = { faults: [] };
const isOk = ({ status }: Pick<HistoryEntry, 'status'>): boolean => status === 'ok';
const runOn = (fields: OnEtcd, seed = 1): Run => run({ ...base, ...fields }, { seed });
/** Returns the ids of the violated properties, or else those of the undecided ones. */
const problemsOf = (result: Run): string[] =>
  [...result.violations, ...undecidedIn(result)].map(({ id }) => id);

function fileOf(fields: OnEtcd) {
  const request = { scenario: completeScenario({ ...base, ...fields }, import.meta.filename), seed: '1' };
  const file = runScenario(request);
  return file.info.verdict.passed ? file : explainRun(request, file);
}

function textOf(fields: OnEtcd): string {
  const { info, trace } = fileOf(fields);
  const { sentence, body } = formatSummary(info, false, trace);
  return [sentence, ...body].join(' ').replaceAll(/\s+/g, ' ');
}

const isolating: OnEtcd = {
  *nemesis(nemesis) {
    yield* nemesis.sleep(500);
    nemesis.isolate('n3');
    yield* nemesis.sleep(1500);
    nemesis.heal();
  },
};

describe('the check of a majority', { tags: 'slow' }, () => {
  const followerLoss = (asks: boolean): OnEtcd => ({
    durationMs: 1500,
    *nemesis(nemesis) {
      yield* nemesis.sleep(500);
      nemesis.kill(nemesis.followers()[0] as number);
      if (asks) nemesis.checkMajority('etcd', 'partitioned');
    },
    check: ({ summary }) => summary.elections === 1,
  });
  const seeds = [1, 2, 3, 4, 5, 6, 7, 8];
  const hasRecoveryFault = ({ faultSchedule }: Run): boolean => faultSchedule.some((each) => each.inRecovery);

  it('is left out of a script that does not ask for it', () => {
    const runs = seeds.map((seed) => runOn(followerLoss(false), seed));
    expect([runs.flatMap(problemsOf), runs.filter(hasRecoveryFault)]).toEqual([[], []]);
  });

  it('is in the steps of a failure that needs it', () => {
    const runs = seeds.map((seed) => runOn(followerLoss(true), seed));
    expect(runs.every(hasRecoveryFault)).toBe(true);
    expect(runs.flatMap(problemsOf)).toContain('scenario/check');
    const needsIt = { ...followerLoss(true), check: ({ faults }) => faults.length < 2 } satisfies OnEtcd;
    expect(fileOf(needsIt).info.explanation?.faults).toContainEqual(
      expect.objectContaining({ kind: 'partition', inRecovery: true }),
    );
  });

  it.each(['down', 'paused', 'partitioned', 'mute', 'deaf'] as const)(
    'passes with a minority %s',
    (state) => {
      const result = runOn({
        durationMs: 1000,
        *nemesis(nemesis) {
          nemesis.checkMajority('etcd', state);
          yield* nemesis.bounce('n1', 100);
        },
      });
      expect([problemsOf(result), hasRecoveryFault(result)]).toEqual([[], true]);
    },
  );

  it('is drawn by the default nemesis, unless `failover` says otherwise', () => {
    const asks = (fields: OnEtcd, seed: number): boolean =>
      runOn(fields, seed).faultSchedule.some(({ kind }) => kind === 'checkMajority');
    expect([asks({}, 3), asks({}, 4), asks({ failover: { etcd: false } }, 3)]).toEqual([true, false, false]);
  });
});

function* enableAuth({ etcd: api }: WorkloadClient) {
  const name = bytes('root');
  yield* api.call({ kind: 'user_add', user_add: { name, password: bytes('fake') } });
  yield* api.call({ kind: 'role_add', role_add: { name } });
  yield* api.call({ kind: 'user_grant_role', user_grant_role: { user: name, role: name } });
  yield* api.call({ kind: 'auth_enable', auth_enable: {} });
}

describe("detcd's probes", { tags: 'slow' }, () => {
  it.each([false, true])('leave no key, revision or operation behind, with checkMajority: %s', (asks) => {
    const result = runOn({
      clients: 1,
      *workload(client) {
        yield* client.put('a', '1');
      },
      *nemesis(nemesis) {
        if (asks) nemesis.checkMajority('etcd');
        yield* nemesis.sleep(500);
        yield* nemesis.bounce(nemesis.leader(), 500);
      },
      check({ services, summary, history }) {
        assert.deepEqual({ ...services.etcd.keys() }, { a: '1' });
        assert.deepEqual([summary.revision, summary.operations], [2, { ok: 1, fail: 0, unknown: 0 }]);
        assert.equal(history().length, 1);
      },
    });
    expect(problemsOf(result)).toEqual([]);
  });
});

it("the steps of a scenario's own property show no probe", { tags: 'slow' }, () => {
  const { info } = fileOf({ nemesis: noFaults, check: () => false });
  expect(info.explanation?.steps).toBeDefined();
  expect(JSON.stringify(info.explanation?.steps)).not.toMatch(/\bget /);
});

describe('a test of a refusal', { tags: 'slow' }, () => {
  const exemptsPuts: OnEtcd = { operationKind: (_, kind) => (kind === 'put' ? null : kind) };
  const locked: OnEtcd = {
    setup: enableAuth,
    nemesis: noFaults,
    check: ({ history }) => none(history({ kind: 'put' }).filter(isOk)),
  };

  it('passes once it is declared, and is inconclusive otherwise', () => {
    expect(problemsOf(runOn({ ...locked, ...exemptsPuts }))).toEqual([]);
    expect(problemsOf(runOn(locked))).toEqual(['workload/operations-succeed']);
  });

  it('fails if the request is served', () => {
    expect(problemsOf(runOn({ ...locked, ...exemptsPuts, *setup() {} }))).toEqual(['scenario/check']);
  });

  const endsFull = (quotaBytes: number): OnEtcd => ({
    machines: { etcd: etcd({ quotaBytes }) },
    workload: steadyWrites({ valueBytes: 2000 }),
    nemesis: noFaults,
    *finalReads(client) {
      yield* client.put('one more', 'x');
    },
    check: ({ history }) =>
      none(history({ phase: 'finalReads' }).filter(({ error }) => !error?.includes('space exceeded'))),
  });

  it('may end with NOSPACE', () => {
    expect(problemsOf(runOn({ ...endsFull(100_000), ...exemptsPuts }))).toEqual([]);
    expect(problemsOf(runOn(endsFull(100_000)))).toEqual(['workload/final-reads']);
    expect(problemsOf(runOn({ ...endsFull(1e9), ...exemptsPuts }))).toEqual(['scenario/check']);
  });

  it('is inconclusive if a put with a lease never succeeds', () => {
    const result = runOn({
      nemesis: noFaults,
      *workload(client) {
        yield* client.etcd.put(bytes('a'), bytes('1'), { lease: 5n });
        yield* client.get('a');
      },
    });
    expect(undecidedIn(result)).toMatchObject([
      { id: 'workload/operations-succeed', message: expect.stringContaining('lease not found') },
    ]);
  });

  it('is not needed for the random requests of a ready-made workload', () => {
    const workload = registers({ ...mixedRegisters, anyCallsPer100: 100 });
    expect(problemsOf(runOn({ workload, nemesis: noFaults }))).toEqual([]);
  });
});

describe('history', { tags: 'slow' }, () => {
  const noWriteOn = (machine: string): OnEtcd => ({
    ...isolating,
    check: ({ history }) => none(history({ kind: 'write', machine, during: 'partition' }).filter(isOk)),
  });

  it('selects the operations on a machine during a fault', () => {
    expect(problemsOf(runOn(noWriteOn('n3')))).toEqual([]);
    const { verdict, explanation } = fileOf(noWriteOn('n1')).info;
    expect(verdict.violations).toMatchObject([
      { id: 'scenario/check', fields: { first: expect.stringMatching(/^c\d -> n1 put key\d = .*: ok$/) } },
    ]);
    expect(verdict.violations[0]?.operations).toHaveLength(3);
    expect(explanation?.steps.filter(({ isEvidence }) => isEvidence).length).toBeGreaterThanOrEqual(3);
  });

  it('leaves out a write that succeeds only after the fault', () => {
    const result = runOn({
      clients: 1,
      *workload(client) {
        yield* client.sleep(100);
        yield* client.etcd.put(bytes('a'), bytes('1'), { endpoint: 1 });
      },
      *nemesis(nemesis) {
        nemesis.pause('n1');
        yield* nemesis.sleep(300);
        nemesis.resume('n1');
      },
      check: ({ history }) => none(history({ during: 'pause' }).filter(isOk)),
    });
    expect(undecidedIn(result)).toMatchObject([
      { id: 'scenario/check', fields: { hint: { fields: { kinds: ['put'], families: ['pause'] } } } },
    ]);
  });

  it('shows the operation at which a plain assertion fails', () => {
    const check: OnEtcd['check'] = ({ history }) => {
      for (const { request } of history({ kind: 'put', client: 2 })) assert(!request.value.startsWith('7.'));
    };
    expect(textOf({ nemesis: noFaults, check })).toMatch(/c2 -> \w+ put key2 = 7\./);
  });

  it('gives a replay that explains a failure the same entries as the run', () => {
    const { info } = fileOf({
      ...isolating,
      check({ history }) {
        const during = history({ during: 'partition' });
        structuredClone(during);
        none(history().filter((each) => during.includes(each)));
      },
    });
    expect(info.verdict.violations).toMatchObject([{ id: 'scenario/check' }]);
    expect(info.explanation?.steps.length).toBeGreaterThan(0);
  });

  it("refuses an invariant that reorders one of etcd's responses", () => {
    const fields: OnEtcd = {
      nemesis: noFaults,
      clients: 1,
      *workload(client) {
        for (const key of ['k1', 'k2']) yield* client.put(key, 'v');
        yield* client.etcd.range({ key: bytes('k'), range_end: bytes('l') });
      },
      always: {
        reversed: ({ history }) =>
          history({ kind: 'get' }).every(
            ({ response }) => (response?.kvs as unknown[] | undefined)?.reverse() ?? true,
          ),
      },
    };
    expect(() => runOn(fields)).toThrow('reverse() on recorded data');
  });

  it('marks the faults of the recovery phase', () => {
    let marks: boolean[] = [];
    runOn({
      *nemesis(nemesis) {
        nemesis.checkMajority('etcd', 'partitioned');
        yield* nemesis.sleep(100);
        nemesis.isolate('n1');
      },
      check: ({ faults }) => void (marks = faults.map(({ inRecovery }) => inRecovery)),
    });
    expect(marks).toEqual([false, true]);
  });

  it('gives an invariant the pending operations and the active faults', () => {
    const seen = { statuses: new Set<string>(), ends: new Set<number>() };
    const result = runOn({
      ...isolating,
      always: {
        watches({ history, faults }) {
          for (const { status } of history({ during: 'partition' })) seen.statuses.add(status);
          for (const { fromMs, toMs } of faults) seen.ends.add(Math.round(toMs - fromMs));
        },
        strict: ({ history }) => none(history({ machine: 'n3', during: 'partition' }).filter(isOk)),
      },
    });
    expect(problemsOf(result)).toEqual([]);
    expect(seen).toEqual({
      statuses: new Set(['pending', 'ok', 'unknown']),
      ends: new Set([Infinity, 1500]),
    });
  });

  it('has the client, the machine, the phase and the times of each operation, and typed data', () => {
    let seen: { entries: unknown[]; faults: readonly InjectedFault[] } | undefined;
    run(
      scenario({
        machines: { etcd: etcd() },
        clients: 1,
        durationMs: 1000,
        *setup(client) {
          yield* client.etcd.put(bytes('ü'), bytes('1'), { endpoint: 2 });
        },
        *workload(client) {
          yield* client.etcd.get(bytes('ü'), { serializable: true, endpoint: 2 });
        },
        *finalReads(client) {
          yield* client.compareAndSwap('ü', '0', '2');
        },
        *nemesis(nemesis) {
          yield* nemesis.sleep(100);
          nemesis.partitionOneWay(nemesis.peers(3), 3);
          yield* nemesis.bounce('n1', 200);
        },
        check({ history, faults }) {
          expectTypeOf(history({ kind: 'get' })[0]?.response?.value).toEqualTypeOf<
            string | null | undefined
          >();
          expect(history({ during: undefined })).toEqual([]);
          expect(history({ kind: 'txn' })[0]?.response?.txn.succeeded).toBe(false);
          seen = { entries: history().filter(({ startMs, endMs }) => startMs < endMs), faults };
        },
      }),
    );
    expect(seen).toMatchObject({
      entries: [
        { client: 1, machine: 'n2', phase: 'setup', request: { kind: 'put', key: 'ü', value: '1' } },
        { phase: 'faults', request: { kind: 'get', serializable: true }, response: { value: '1' } },
        { phase: 'finalReads', kind: 'compareAndSwap', status: 'ok', response: { succeeded: false } },
      ],
      faults: [
        { family: 'partition', machines: ['n3'] },
        { family: 'crash', machines: ['n1'] },
      ],
    });
    const crash = seen?.faults[1] as InjectedFault;
    expect(crash.toMs - crash.fromMs).toBeCloseTo(200);
  });

  it('shares its filter with measure()', () => {
    const { metrics } = runOn({
      ...isolating,
      metrics: ({ measure }) => ({
        isolated: measure({ machine: 'n3', during: 'partition' }).availability,
        connected: measure({ machine: 'n1', toMs: 1800 }).availability,
        withoutFault: measure({ during: 'crash' }).availability,
      }),
    }).summary;
    expect(metrics).toEqual({ isolated: expect.closeTo(0, 0), connected: 1 });
  });

  it.each([
    [{ during: 'isolate' }, /"isolate", which is no family/],
    [{ machine: 'n4' }, /not one of n1, n2, n3/],
    [{ status: 'ok' }, /status/],
    [{ phase: 'final' }, /phase/],
  ])('rejects the filter %o', (filter, error) => {
    const check: OnEtcd['check'] = ({ history }) => void history(filter as OperationFilter);
    expect(() => runOn({ durationMs: 100, nemesis: noFaults, check })).toThrow(error);
  });

  it('has the operations of any other workload', () => {
    const seen: HistoryEntry[] = [];
    run({
      machines: {
        store: callback(() => ({ onRequest: (_, respond) => respond('done') }), { count: 2 }),
        api: httpStub({ handle: () => ({ status: 503 }) }),
      },
      clients: 1,
      durationMs: 500,
      nemesis: noFaults,
      operationKind: () => null,
      *workload(client) {
        yield* client.request(2, { op: 'add' });
        yield* client.request(1, { op: 'find' }, { inHistory: false });
        yield* client.fetch('http://api/orders', { method: 'POST' });
      },
      check: ({ history }) => void seen.splice(0, Infinity, ...history()),
    });
    expect(seen).toMatchObject([
      { kind: 'add', machine: 'store-2', request: { op: 'add' }, status: 'ok', response: 'done' },
      { kind: 'POST api/orders', machine: 'api', status: 'ok', response: { status: 503 } },
    ]);
  });
});

describe('a model of etcd', { tags: 'slow' }, () => {
  /** It knows only the four kinds of request on one key. */
  const model = {
    initial: null,
    part: ({ key }: { key: string }) => key,
    step(state: string | null, request: EtcdInput, response: EtcdOutput | undefined) {
      if (request.kind === 'put') return request.value;
      if (request.kind === 'delete') return null;
      if (request.kind === 'compareAndSwap') {
        const holds = 'value' in request.expected && request.expected.value === state;
        const isRight = response?.kind !== 'compareAndSwap' || response.succeeded === holds;
        return isRight ? (holds ? request.value : state) : impossible;
      }
      return response === undefined || Reflect.get(response, 'value') === state ? state : impossible;
    },
  };
  const staleReads = (serializable: boolean): OnEtcd => ({
    ...isolating,
    *workload(client) {
      for (let i = 0; ; i++) {
        if (client.number === 1) yield* client.etcd.put(bytes('x'), bytes(`v${i}`), { endpoint: 1 });
        else yield* client.etcd.get(bytes('x'), { serializable, endpoint: 3 });
        yield* client.sleep(100);
      }
    },
    *nemesis(nemesis) {
      yield* nemesis.moveLeader('n1');
      yield* (isolating.nemesis as Extract<OnEtcd['nemesis'], (argument: never) => unknown>)(nemesis);
    },
  });

  it('gets the serializable reads', () => {
    expect(problemsOf(runOn({ ...staleReads(true), model }))).toEqual(['history/linearizability']);
    expect(textOf({ ...staleReads(false), model })).toMatch(/^the history is linearizable, and/);
    expect(textOf(staleReads(true))).toMatch(
      /^the history is linearizable apart from \d+ serializable reads/,
    );
  });

  it('gets leases, leased keys, txns and every other call', () => {
    const kinds = new Set<string>();
    const put = (key: string) => ({ kind: 'put', put: { key: bytes(key), value: bytes('1') } }) as const;
    runOn({
      clients: 1,
      nemesis: noFaults,
      *workload({ etcd: api }) {
        yield* api.leaseGrant(60, 7n);
        yield* api.put(bytes('a'), bytes('1'), { lease: 7n });
        yield* api.txn({ compare: [], success: [put('b'), put('c')], failure: [] });
        yield* api.get(bytes('a'), { range_end: bytes('z') });
        yield* api.call({ kind: 'status', status: {} });
      },
      model: {
        initial: 0,
        step(state, request, response) {
          kinds.add([request.kind, request.lease, response.count].filter(Boolean).join(' '));
          return state;
        },
      },
    });
    expect(kinds).toEqual(new Set(['lease_grant', 'put 7', 'txn', 'get 3', 'status']));
  });

  it.each([
    [1, []],
    [2, ['history/linearizability']],
  ])('decides on a compaction of revision %i that it examines', (revision, problems) => {
    const result = runOn({
      nemesis: noFaults,
      clients: 1,
      *workload(client) {
        yield* client.put('k', 'v');
        yield* client.etcd.compact(revision);
      },
      model: {
        initial: 1,
        step: (newest: number, input: EtcdInput) =>
          input.kind !== 'compact'
            ? newest + 1
            : (input.compact.revision ?? 0) < newest
              ? newest
              : impossible,
      },
    });
    expect(problemsOf(result)).toEqual(problems);
  });

  it('skips a call without data only if it says so, which a pass counts', () => {
    const workload: OnEtcd['workload'] = function* (client) {
      yield* client.put('a', '1');
      yield* client.etcd.call({ kind: 'status', status: {} });
    };
    expect(problemsOf(runOn({ workload, nemesis: noFaults, model }))).toEqual(['history/linearizability']);
    const skips = ({ kind }: EtcdInput): boolean => kind === 'status';
    expect(textOf({ workload, nemesis: noFaults, model: { ...model, skips } })).toMatch(
      /linearizable apart from 3 operations that the model skips/,
    );
    expect(runOn({ workload, nemesis: noFaults, model: { ...model, skips: () => true } })).toMatchObject({
      passed: false,
      checks: expect.arrayContaining([
        expect.objectContaining({ detail: expect.objectContaining({ messageId: 'model/skips-all' }) }),
      ]),
    });
  });

  it('skips random requests only if it says so', () => {
    const fields = { workload: registers({ ...mixedRegisters, anyCallsPer100: 50 }), nemesis: noFaults };
    const step = (state: null, { kind }: EtcdInput) => (kind === 'txn' ? impossible : state);
    expect(runOn({ ...fields, model: { initial: null, step } }).violations).toMatchObject([
      {
        id: 'history/linearizability',
        details: expect.arrayContaining([expect.objectContaining({ messageId: 'model/random-request' })]),
      },
    ]);
    expect(
      textOf({ ...fields, clients: 6, model: { ...model, skips: (_, { isRandom }) => isRandom } }),
    ).toMatch(/linearizable apart from \d+ operations that the model skips/);
  });
});

describe('the facts of a run', { tags: 'slow' }, () => {
  const lying = (how: 'kill' | 'crash', target: string): OnEtcd => ({
    *nemesis(nemesis) {
      nemesis.diskFaults('n1', { lyingSync: true });
      yield* nemesis.sleep(500);
      nemesis[how](target);
    },
  });

  it('are inconclusive if no lying disk loses power', () => {
    for (const slip of [lying('kill', 'n1'), lying('crash', 'n2')])
      expect(undecidedIn(runOn(slip))).toMatchObject([{ messageId: 'script/lie-without-crash' }]);
    expect(problemsOf(runOn(lying('crash', 'n1')))).toEqual([]);
  });

  it('include a fault during which no operation ran', () => {
    const notesOf = (fields: OnEtcd) =>
      runOn({ ...isolating, ...fields }).warnings.map((each) => each.messageId);
    const early: OnEtcd['workload'] = function* (client) {
      yield* client.put('a', '1');
    };
    expect([notesOf({ workload: early }), notesOf({})]).toEqual([['activity/unloaded-fault'], []]);
  });

  it('include a torn write', () => {
    const crashing = (mode: 'tear' | 'drop'): OnEtcd => ({
      workload: steadyWrites({ valueBytes: 20_000 }),
      durationMs: 1000,
      *nemesis(nemesis) {
        nemesis.slowDisk('n1', { syncMinMs: 300 });
        yield* nemesis.sleep(200);
        nemesis.crash('n1', mode);
      },
    });
    expect(textOf(crashing('tear'))).toContain('the crash tears a write on n1');
    expect(textOf(crashing('drop'))).not.toContain('tears');
  });

  it('include a second vote for one candidate', () => {
    const text = textOf({
      durationMs: 5000,
      *nemesis(nemesis) {
        yield* nemesis.moveLeader('n3');
        yield* nemesis.sleep(300);
        for (const member of ['n2', 'n3']) nemesis.diskFaults(member, { lyingSync: true });
        yield* nemesis.sleep(200);
        nemesis.crash('etcd', 'drop');
        nemesis.restart('n3');
        yield* nemesis.sleep(1500);
        nemesis.restart('n2');
      },
    });
    expect(text).toMatch(/n2 votes for n3 in term (\d+).*n3 is elected in term \1 .*by n2, n3 of the voters/);
  });

  it.each([0, 3000])('give a lease the due time of a clock that is fast from %i ms on', (fromMs) => {
    const { explanation } = fileOf({
      durationMs: 10_000,
      clients: 1,
      *workload(client) {
        yield* client.sleep(300);
        yield* client.etcd.leaseGrant(10, 7n);
        yield* client.etcd.put(bytes('lock'), bytes('c1'), { lease: 7n });
        yield* client.sleep(9000);
        yield* client.get('lock');
      },
      *nemesis(nemesis) {
        yield* nemesis.sleep(fromMs);
        nemesis.clockDrift(nemesis.leader(), 400_000);
      },
      check: ({ history }) =>
        none(history({ kind: 'get' }).filter(({ response }) => response?.value !== 'c1')),
    }).info;
    const start = explanation?.steps.find(({ label }) => label.messageId === 'etcd-step/lease-starts');
    const trueMs = Math.max(0, fromMs - 300);
    const lengthMs = (Number(start?.label.fields['dueNs']) - Number(start?.atNs)) / 1e6;
    expect(lengthMs / 100).toBeCloseTo((trueMs + (10_000 - trueMs) / 1.4) / 100, 0);
  });
});
