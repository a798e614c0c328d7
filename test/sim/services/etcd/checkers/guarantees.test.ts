/**
 * Runs every registered checker of etcd histories and of objects on a violating input, so that a checker that
 * always passes cannot be added. forms/forms.test.ts does the same for the recipes,
 * invariant_mutants.test.ts for the invariants of etcd members, and scenario_properties.test.ts for the
 * checks of workloads and protocol models.
 */
import { describe, expect, it } from 'vitest';
import { fromText } from '../../../../../core/base/bytes.ts';
import { nsPerMs } from '../../../../../core/limits.ts';
import { calls } from '../../../../../sim/api/checkers.ts';
import { objects } from '../../../../../sim/checkers/objects/models.ts';
import { checkEtcd, historyCheckers } from '../../../../../sim/services/etcd/checkers/etcd_checks.ts';
import type { EtcdHistory } from '../../../../../sim/services/etcd/checkers/history/etcd_history.ts';
import { parseJsonLines } from '../../../../../sim/services/etcd/checkers/history/json_lines.ts';
import { checkStore } from '../../../../../sim/services/etcd/checkers/store/check.ts';
import { linearizabilityGuarantee } from '../../../../../sim/checkers/linearizability/check.ts';

const budget = { stepsMax: 100_000 };

function historyOf(...records: readonly object[]): EtcdHistory {
  const lines = [{ type: 'history', format: 'detcd', version: 1 }, ...records];
  return parseJsonLines(lines.map((line) => `${JSON.stringify(line)}\n`).join(''));
}

function operation(atMs: number, kind: string, request: object, response: object): object {
  const times = { call: [atMs * nsPerMs, 0], return: [(atMs + 1) * nsPerMs, 1] };
  const call = { request: { kind, ...request }, status: 'ok', response: { kind, ...response } };
  return { type: 'operation', id: atMs, process: 1, ...times, ...call };
}

const put = (revision: number, key: string) =>
  operation(10 * revision, 'put', { key, value: 'x' }, { revision });
const grant = operation(1, 'leaseGrant', { lease: '7', ttl: 2 }, { lease: '7', ttl: 2, revision: 1 });
const renew = (atMs: number, ttl: number) => operation(atMs, 'leaseKeepAlive', { lease: '7' }, { ttl });
const event = (modRevision: number, key: string) => ({ type: 'put', key, value: 'x', modRevision });
const events = (...list: readonly object[]) => ({ kind: 'events', revision: 5, events: list });
const [a, b, c, d] = [event(2, 'a'), event(3, 'b'), event(4, 'c'), event(5, 'd')];

/**
 * Builds a history in which the keys a, b and c are written at revisions 2 to 4, and d and e together at
 * revision 5. It has one watch, which receives `responses`.
 */
function watched(request: object, ...responses: readonly object[]): EtcdHistory {
  const success = ['d', 'e'].map((key) => ({ kind: 'put', key, value: 'x' }));
  const result = { succeeded: true, results: success.map(({ kind }) => ({ kind })), revision: 5 };
  const txn = operation(50, 'txn', { compares: [], success, failure: [] }, result);
  return historyOf(put(2, 'a'), put(3, 'b'), put(4, 'c'), txn, {
    type: 'watch',
    id: 1,
    call: [0, 0],
    request: { key: 'a', rangeEnd: 'z', startRevision: 1, ...request },
    responses: responses.map((response, at) => ({ ...response, at: [(100 + at) * nsPerMs, 0] })),
  });
}

const anonymousPut = { user: null, request: { kind: 'put', put: { key: fromText('a') } } } as const;

/** For each property id, a history that violates it. */
const violating: Readonly<Record<string, EtcdHistory>> = {
  'history/linearizability': historyOf(put(3, 'a')),
  'auth/linearizability': {
    ...historyOf(),
    auth: calls([{ client: 1, input: anonymousPut, start: 0, end: 1, output: 'permissionDenied' }]),
  },
  'watch/filter': watched({ noPut: true }, events(a)),
  'watch/start-revision': watched({ startRevision: 3 }, events(a)),
  'watch/ordered': watched({}, events(a, b, a)),
  'watch/unique': watched({}, events(a, a)),
  'watch/atomic': watched({}, events(a, b, c, d), events(event(5, 'e'))),
  'watch/bookmarkable': watched(
    {},
    events(a, b),
    { kind: 'progress', revision: 3 },
    { kind: 'progress', revision: 2 },
  ),
  'watch/resumable': watched({}, events(b)),
  'watch/reliable': watched({}, events(a, c)),
  'watch/is-create': watched({}, events({ ...a, isCreate: false })),
  'watch/prev-kv': watched(
    { prevKv: true },
    events({ ...a, prevKv: { key: 'a', value: 'y', modRevision: 1 } }),
  ),
  'lease/no-early-expiry': historyOf(grant, renew(500, 0)),
  'lease/renewal-holds': historyOf(grant, renew(1500, 2), renew(2500, 0)),
  'lease/eventual-expiry': historyOf(
    grant,
    // Steady writes and a renewal of another lease prove that one leader was running all the time.
    ...Array.from({ length: 400 }, (_, at) =>
      operation(100 * (at + 1), 'put', { key: 'a', value: 'x' }, { revision: at + 2, term: 1 }),
    ),
    operation(1050, 'leaseGrant', { lease: '8', ttl: 90 }, { lease: '8', ttl: 90, revision: 11, term: 1 }),
    operation(2050, 'leaseKeepAlive', { lease: '8' }, { ttl: 90, term: 1 }),
    operation(40_050, 'put', { key: 'b', value: 'x', lease: '7' }, { revision: 402, term: 1 }),
  ),
};

describe('checkers of etcd histories', () => {
  const properties = [
    linearizabilityGuarantee,
    ...historyCheckers.flatMap(({ guarantees }) => Object.values(guarantees)),
  ];

  it('accept a valid history', () => {
    expect(checkEtcd(watched({}, events(a, b, c, d, event(5, 'e'))), budget).violations).toEqual([]);
  });

  it('have one violating history for each property', () => {
    expect(properties.map(({ id }) => id).toSorted()).toEqual(Object.keys(violating).toSorted());
  });

  it.each(Object.entries(violating))('report a violation of %s', (id, history) => {
    const { checks, violations } = checkEtcd(history, budget);
    expect(violations.map((violation) => violation.id)).toContain(id);
    expect(checks.find((check) => check.id === id)?.status).toBe('violated');
    expect(JSON.stringify(violations)).not.toContain('[object Object]');
  });

  // This also catches a checker that declares no property of its own.
  it.each(historyCheckers)('checker %# rejects some history', ({ concerns, check }) => {
    const violations = Object.values(violating)
      .filter(concerns)
      .flatMap((history) => check(history, checkStore(history, budget).changes(), undefined).violations);
    expect(violations).not.toEqual([]);
  });
});

describe('checkers of objects', () => {
  const call = (f: string, value: unknown = null, output: unknown = value) => ({ f, value, output });
  const read = (output: unknown) => call('read', null, output);
  const readPair = (...values: readonly unknown[]) =>
    call(
      'txn',
      values.map((value, key) => ['r', key, value]),
    );
  const watch = (value: number) => call('watch', null, new Map([[':log', [value]]]));
  const acquire = call('acquire');
  const sameId = call('generate', null, 1);

  /**
   * For each object model, a sequence of calls that violates it. Each call is made by a different client,
   * after the previous call has returned.
   */
  const violatingCalls: Readonly<Record<string, readonly ReturnType<typeof call>[]>> = {
    'multi-register': [call('txn', [['w', 0, 1]]), readPair(2, null)],
    mutex: [acquire, acquire],
    'owned-mutex': [acquire, call('release')],
    'reentrant-mutex': [acquire, acquire],
    semaphore: [acquire, acquire, acquire],
    'fifo-queue': [call('enqueue', 1), call('enqueue', 2), call('dequeue', null, 2)],
    'unordered-queue': [call('enqueue', 1), call('dequeue', null, 2)],
    'total-queue': [call('enqueue', 1)],
    stack: [call('push', 1), call('push', 2), call('pop', null, 1)],
    set: [call('add', 1), read([])],
    'linearizable-set': [call('add', 1), read([]), read([1])],
    counter: [call('add', 1), read(2)],
    'counter-bounds': [call('add', 1), read(2)],
    'eventual-counter': [call('add', 1), read(2)],
    'growing-ids': [call('generate', null, 2), sameId],
    'unique-ids': [sameId, sameId],
    bank: [read({ a: -1, b: 2 })],
    'bank-negative-balances': [read({ a: -1, b: 2 }), read({ a: -1, b: 3 })],
    kafka: [call('send', [['send', 'k', [0, 1]]]), call('send', [['send', 'k', [0, 2]]])],
    watch: [watch(1), watch(2)],
    'long-fork': [readPair(1, null), readPair(null, 1)],
    sequential: [read([1, null])],
    comments: [call('write', 1), call('write', 2), read([2])],
    echo: [call('echo', 1, 2)],
  };

  it.each(Object.entries(objects))('%s reports a violation', (name, check) => {
    const history = (violatingCalls[name] ?? []).map(({ output, ...input }, client) => ({
      client,
      input: { ...input, by: `process ${client}` },
      output,
      start: 10 * client,
      end: 10 * client + 5,
    }));
    const { verdict, violations } = check(calls(history), budget);
    expect(verdict).toBe('violation');
    expect(violations).not.toEqual([]);
    expect(JSON.stringify(violations)).not.toContain('[object Object]');
  });
});
