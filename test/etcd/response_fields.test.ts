/** Walks the schemas of the responses in a history, corrupts one field at a time, and expects a violation. */
import { describe, expect, it } from 'vitest';
import type { RequestOp } from '../../core/api/kv.ts';
import { rpcs, tagged } from '../../core/api/rpcs.ts';
import type { AnySchema, MessageSchema, RawMessage, ValueType } from '../../core/api/schema.ts';
import { watchResponse } from '../../core/api/watch.ts';
import { bytes } from '../../core/client/keys.ts';
import { etcd } from '../../sim/api/library.ts';
import { checkParsedHistory, parseRecorded } from '../../sim/files/history_file.ts';
import { openRun } from '../../sim/run/run.ts';
import { bodyOf, checkedKinds } from '../../sim/services/etcd/checkers/history/etcd_history.ts';
import { writeJsonLines } from '../../sim/services/etcd/checkers/history/json_lines.ts';
import type { BaseCluster } from '../../sim/services/etcd/cluster/base_cluster.ts';
import { checkClusterHistory, wholeHistoryOf } from '../../sim/services/etcd/cluster/history_checks.ts';
import type { RecoveryResult } from '../../sim/services/etcd/cluster/recovery.ts';
import { reportProperties } from '../../sim/services/etcd/cluster/report.ts';
import { type EtcdScenario, findCluster } from '../../sim/services/etcd/service.ts';

type Exemption = readonly [path: RegExp, reason: string];

const undetermined: readonly Exemption[] = [
  [/raft_term$/, 'An election can raise the term at any time.'],
  [/response_\w+\.header\.(cluster|member)_id$/, 'etcd fills in only the outermost header.'],
  [/response_txn\.header\.revision$/, 'etcd leaves the header of a nested txn empty.'],
  [/^(compact|lease_keep_alive|watch)\.header\.revision$/, 'A member reads it apart from the operation.'],
  [
    /^watch\.(header\.\w+_id|watch_id|created|canceled|cancel_reason|fragment)$/,
    'It depends on the stream, and a recorded watch spans several. api_models.test.ts covers streams.',
  ],
  [
    /^watch\.compact_revision$/,
    'It has a meaning only in a cancellation, which watch_mutants.test.ts covers.',
  ],
];

const undeterminedInFiles: readonly Exemption[] = [
  [/header\.(cluster|member)_id$/, 'A file does not tell which member received a request.'],
];

const [a, b, value] = [bytes('a'), bytes('b'), bytes('v')];
const all = { key: a, range_end: bytes('c') };
const operations: readonly RequestOp[] = [
  { kind: 'range', range: { key: a } },
  { kind: 'range', range: { key: bytes('absent') } },
  { kind: 'range', range: all },
  { kind: 'range', range: { ...all, limit: 1, sort_order: 'DESCEND' } },
  { kind: 'range', range: { ...all, keys_only: true, revision: 3 } },
  { kind: 'range', range: { ...all, count_only: true } },
  { kind: 'put', put: { key: a, value, prev_kv: true } },
  { kind: 'delete_range', delete_range: { key: b, prev_kv: true } },
];
const txnOf = (success: readonly RequestOp[]): RequestOp => ({
  kind: 'txn',
  txn: { compare: [], success, failure: [] },
});

const workloads: Record<string, NonNullable<EtcdScenario['workload']>> = {
  *'every request'(client) {
    yield* client.sleep(3000);
    yield* client.etcd.watch({ ...all, prev_kv: true, start_revision: 1 });
    yield* client.etcd.call({ kind: 'lease_grant', lease_grant: { ID: 7n, TTL: 60 } });
    yield* client.etcd.call({ kind: 'lease_keep_alive', lease_keep_alive: { ID: 7n } });
    for (const requests of [operations, [txnOf(operations)], [txnOf([txnOf(operations)])]]) {
      yield* client.etcd.call({ kind: 'put', put: { key: a, value, lease: 7n } });
      yield* client.etcd.call({ kind: 'put', put: { key: b, value } });
      for (const request of requests) yield* client.etcd.call(request);
    }
    yield* client.etcd.call({ kind: 'lease_revoke', lease_revoke: { ID: 7n } });
    yield* client.sleep(1000);
    yield* client.etcd.call({ kind: 'compact', compact: { revision: 2 } });
    yield* client.put('a', 'last');
    yield* client.sleep(1000);
  },
  *'only string methods'(client) {
    yield* client.sleep(3000);
    yield* client.put('b', '1');
    yield* client.get('a');
    yield* client.get('b');
    yield* client.compareAndSwap('b', '1', '2');
    yield* client.compareAndSwap('b', '1', '3');
    yield* client.delete('b');
  },
};

const otherPair = { key: b, value, create_revision: 2, mod_revision: 2, version: 1, lease: 0n };

/** Returns other values of a scalar. They include zero, which a checker could mistake for "not recorded". */
function otherValues(type: ValueType, old: unknown): unknown[] {
  if (type.kind === 'enum') return [...type.names];
  if (typeof old === 'number') return [0, old + 1, old - 1, old + 2 ** 32, old - 2 ** 32];
  if (typeof old === 'bigint') return [0n, old + 1n];
  return typeof old === 'string' ? ['', `${old}x`] : [!old];
}

/** Yields copies of a message with one wrong field each, and that field's path. */
function* corrupt(schema: AnySchema, message: unknown, parent: string): Generator<[string, unknown]> {
  const { fields, toFields, fromFields } = schema as MessageSchema<unknown>;
  const raw = toFields?.(message) ?? (message as RawMessage);
  for (const { name, type, repeated, presence } of fields) {
    const [old, path] = [raw[name], `${parent}.${name}`];
    const withField = (field: unknown): unknown =>
      fromFields?.({ ...raw, [name]: field }) ?? { ...raw, [name]: field };
    if (type.kind !== 'message') {
      for (const other of otherValues(type, old)) if (other !== old) yield [path, withField(other)];
    } else if (repeated) {
      const list = old as unknown[];
      if (type.schema().name === 'mvccpb.KeyValue') yield [path, withField([...list, otherPair])];
      for (const [at, item] of list.entries()) {
        yield [path, withField(list.toSpliced(at, 1))];
        yield [path, withField(list.toSpliced(at, 0, item))];
        for (const [inner, other] of corrupt(type.schema(), item, path))
          yield [inner, withField(list.with(at, other))];
      }
    } else {
      if (presence === 'optional') yield [path, withField(old === undefined ? otherPair : undefined)];
      if (old !== undefined)
        for (const [inner, other] of corrupt(type.schema(), old, path)) yield [inner, withField(other)];
    }
  }
}

/** Corrupts a finished run's responses in turn, wherever it has recorded them. Yields each field's path. */
function* corruptRun({ history, world }: BaseCluster): Generator<string> {
  for (const { id, request, outcome } of history.calls) {
    if (outcome?.status !== 'ok') throw new Error(`the ${request.kind} did not succeed`);
    const exchange = world.exchanges.all.findLast(({ route }) => route.operation === id);
    const set = (response: unknown): void =>
      [outcome, exchange].forEach((each) => Object.assign(each ?? {}, { response }));
    const [{ kind }, { response }] = [request, outcome];
    for (const [path, body] of corrupt(rpcs[kind].response as AnySchema, bodyOf(response), kind)) {
      set(tagged(kind, body));
      yield path;
    }
    set(response);
  }
  // Only a later event shows that one is missing, so the last response stays.
  for (const received of history.watches.flatMap(({ responses }) => responses.slice(0, -1))) {
    const { response } = received;
    for (const [path, other] of corrupt(watchResponse as AnySchema, response, 'watch')) {
      Object.assign(received, { response: other });
      yield path;
    }
    Object.assign(received, { response });
  }
}

function runOf(name: string): BaseCluster {
  const machines = { etcd: etcd({ members: 1, triggeredFaults: false }) };
  const scenario = {
    name: 'fields',
    description: name,
    machines,
    clients: 1,
    durationMs: 8000,
    workload: workloads[name],
    *nemesis() {},
  };
  const run = openRun({ scenario: scenario as EtcdScenario, seed: '1' });
  expect(run.close().info.verdict.violations).toEqual([]);
  return findCluster(run) as BaseCluster;
}

const recovered: RecoveryResult = { checked: true, lost: [], stalled: null, diverged: null, waiting: [] };

function runFails(cluster: BaseCluster): boolean {
  return (
    checkClusterHistory(cluster).violations.length > 0 ||
    reportProperties(cluster, recovered).violations.length > 0
  );
}

function fileFails(cluster: BaseCluster): boolean {
  const file = parseRecorded(writeJsonLines(wholeHistoryOf(cluster)));
  return checkParsedHistory(file, { stepsMax: 10_000 }).verdict === 'failed';
}

describe.each([
  ['a run', runFails, undetermined],
  ['a file', fileFails, [...undetermined, ...undeterminedInFiles]],
] as const)('a wrong field of a response fails %s', (_where, fails, exemptions) => {
  it.each(Object.keys(workloads))('with %s', { tags: 'slow' }, (name) => {
    const cluster = runOf(name);
    const missed = new Set<string>();
    for (const path of corruptRun(cluster))
      if (!exemptions.some(([pattern]) => pattern.test(path)) && !fails(cluster)) missed.add(path);
    expect([...missed]).toEqual([]);
    expect(fails(cluster)).toBe(false);
  });
});

it('the corruptions reach every kind of response', { tags: 'slow' }, () => {
  const paths = [...corruptRun(runOf('every request'))];
  expect(new Set(paths.map((path) => path.split('.')[0]))).toEqual(new Set([...checkedKinds, 'watch']));
  expect(paths).toContain('txn.responses.response_txn.responses.response_delete_range.prev_kvs.lease');
  expect(paths).toContain('watch.events.prev_kv.key');
});
