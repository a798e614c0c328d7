/** Walks the schemas of the responses of every RPC, corrupts one field at a time, and expects a violation. */
import { describe, expect, it } from 'vitest';
import type { RequestOp } from '../../../../core/api/kv.ts';
import {
  type ClientRequest,
  type RequestBodies,
  type RequestKind,
  requestKinds,
  type ResponseBodies,
  rpcs,
  tagged,
} from '../../../../core/api/rpcs.ts';
import type { AnySchema, MessageSchema, RawMessage, ValueType } from '../../../../core/api/schema.ts';
import { watchResponse } from '../../../../core/api/watch.ts';
import { bytes } from '../../../../core/client/keys.ts';
import { etcd } from '../../../../sim/api/library.ts';
import { checkParsedHistory, parseRecorded } from '../../../../sim/files/history_file.ts';
import { openRun } from '../../../../sim/run/run.ts';
import { bodyOf, checkedKinds } from '../../../../sim/services/etcd/checkers/history/etcd_history.ts';
import { writeJsonLines } from '../../../../sim/services/etcd/checkers/history/json_lines.ts';
import type { BaseCluster } from '../../../../sim/services/etcd/cluster/base_cluster.ts';
import { checkClusterHistory, wholeHistoryOf } from '../../../../sim/services/etcd/cluster/history_checks.ts';
import type { RecoveryResult } from '../../../../sim/services/etcd/cluster/recovery.ts';
import { reportProperties } from '../../../../sim/services/etcd/cluster/report.ts';
import { type EtcdScenario, findCluster } from '../../../../sim/services/etcd/service.ts';

type Exemption = readonly [path: RegExp, reason: string];

const undetermined: readonly Exemption[] = [
  [/raft_term$/, 'An election can raise the term at any time.'],
  [/response_\w+\.header\.(cluster|member)_id$/, 'etcd fills in only the outermost header.'],
  [/response_txn\.header\.revision$/, 'etcd leaves the header of a nested txn empty.'],
  [
    /^(lease_keep_alive|lease_time_to_live|watch)\.header\.revision$/,
    'A member reads it apart from the operation.',
  ],
  [/^member_\w+\.header\.revision$/, 'The Cluster service reports no revision.'],
  [/^member_(list|promote)\.members\.clientURLs\.missing$/, 'A member may not have published them yet.'],
  [/^lease_time_to_live\.TTL$/, 'It is rounded. api_models.test.ts covers its bounds.'],
  [
    /^status\.(leader|raftTerm|raftIndex|raftAppliedIndex)$/,
    'Elections change it. response_invariants.ts compares it with the state of a built-in member.',
  ],
  [
    /^(status\.(version|storageVersion|dbSize|dbSizeInUse)|hash(_kv)?\.hash)$/,
    'It depends on the release and its storage format.',
  ],
  [
    /^(status\.downgradeInfo|hash_kv\.hash_revision|alarm\.header)$/,
    'Older releases omit it. api_models.test.ts covers a wrong revision.',
  ],
  [/^auth_status\.authRevision$/, 'Releases differ in the requests that raise it.'],
  [/^hash_kv\.compact_revision$/, 'A member can compact on its own. api_models.test.ts covers its bounds.'],
  [
    /^member_(add|update)\.members\.name$/,
    'A new member may have started. api_models.test.ts covers one that has not.',
  ],
  [/^authenticate\.token$/, 'It is random.'],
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
  [/^compact\.header\.revision$/, 'A member reads it apart from the operation.'],
  [new RegExp(`^(?!(watch|${checkedKinds.join('|')})\\.)`), 'A file cannot hold the other RPCs.'],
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

type Workload = NonNullable<EtcdScenario['workload']>;

const workloads: Record<string, Workload> = {
  *'keys and leases'(client) {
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
    yield* client.get('a');
    yield* client.put('a', 'last');
    yield* client.sleep(1000);
  },
  *'the other services'(client) {
    function* call<Kind extends RequestKind>(kind: Kind, body: RequestBodies[Kind]) {
      const outcome = yield* client.etcd.call(tagged(kind, body) as ClientRequest);
      if (outcome.status !== 'ok') throw new Error(`${kind}: ${outcome.message}`);
      return bodyOf(outcome.response) as unknown as ResponseBodies[Kind];
    }
    const [name, password] = [bytes('root'), value];
    yield* client.sleep(3000);
    yield* call('lease_grant', { ID: 7n, TTL: 60 });
    yield* call('put', { key: a, value, lease: 7n });
    // A file does not state the minimum TTL, so only a renewal shows that a grant's is too long.
    yield* call('lease_keep_alive', { ID: 7n });
    yield* call('lease_leases', {});
    for (const ID of [7n, 9n]) yield* call('lease_time_to_live', { ID, keys: true });
    const { leader } = yield* call('status', {});
    yield* call('move_leader', { targetID: leader });
    for (const kind of ['defragment', 'hash', 'hash_kv', 'member_list'] as const) yield* call(kind, {});
    for (const action of ['ACTIVATE', 'GET', 'DEACTIVATE'] as const)
      yield* call('alarm', { action, alarm: 'NOSPACE', memberID: leader });
    const { member } = yield* call('member_add', { peerURLs: [bytes('http://x:2380')], isLearner: true });
    yield* call('member_update', { ID: member.ID, peerURLs: [bytes('http://y:2380')] });
    yield* call('member_remove', { ID: member.ID });
    yield* call('user_add', { name, password: a });
    yield* call('user_change_password', { name, password });
    for (const role of [name, a]) {
      yield* call('role_add', { name: role });
      yield* call('user_grant_role', { user: name, role });
    }
    yield* call('role_grant_permission', { name: a, perm: { permType: 'WRITE', ...all } });
    yield* call('role_get', { role: a });
    yield* call('user_get', { name });
    for (const kind of ['user_list', 'role_list', 'auth_status', 'auth_enable'] as const)
      yield* call(kind, {});
    yield* client.etcd.authenticate(name, password);
    yield* call('role_revoke_permission', { role: a, ...all });
    yield* call('user_revoke_role', { name, role: a });
    yield* call('role_delete', { role: a });
    yield* call('auth_disable', {});
    yield* call('user_delete', { name });
    yield* client.get('a');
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

/** Returns other values of a scalar or a list of strings. They include zero, which a checker could mistake for "not recorded". */
function otherValues(type: ValueType, old: unknown): unknown[] {
  if (type.kind === 'enum') return [...type.names];
  if (Array.isArray(old))
    return [[...old, 'x'], ...old.flatMap((item, at) => [old.toSpliced(at, 0, item), old.with(at, 'x')])];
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
      if (Array.isArray(old))
        for (const at of old.keys()) yield [`${path}.missing`, withField(old.toSpliced(at, 1))];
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
function* corruptRun({ history, clusterState }: BaseCluster): Generator<string> {
  const calls = [...history.calls, ...history.authCalls];
  for (const exchange of clusterState.exchanges.all) {
    const { route, response } = exchange;
    if (!response || response.kind === 'error' || response.kind === 'watch') continue;
    const { kind } = response;
    const outcome = calls.find(({ id }) => id === route.operation)?.outcome;
    const set = (other: unknown): void =>
      [outcome, exchange].forEach((each) => Object.assign(each ?? {}, { response: other }));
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
  const machines = { etcd: etcd({ members: 1, spares: 1, triggeredFaults: false }) };
  const scenario: EtcdScenario = {
    name: 'fields',
    description: name,
    machines,
    clients: 1,
    durationMs: 12_000,
    workload: workloads[name] as Workload,
    *nemesis(nemesis) {
      if (name !== 'the other services') return;
      yield* nemesis.sleep(7000);
      yield* nemesis.addMember('n2', 'addLearner');
      yield* nemesis.sleep(2000);
      yield* nemesis.admin('promoteMember', 'n2', 'n1');
      // A new member's id is checked against its other responses, so it must send several.
      yield* nemesis.sleep(500);
      for (const key of ['a', 'b']) nemesis.call('c1', { kind: 'get', key, via: 'n2' });
    },
  };
  const run = openRun({ scenario, seed: '1' });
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
  const paths = Object.keys(workloads).flatMap((name) => [...corruptRun(runOf(name))]);
  expect(new Set(paths.map((path) => path.split('.')[0]))).toEqual(new Set([...requestKinds, 'watch']));
  expect(paths).toContain('txn.responses.response_txn.responses.response_delete_range.prev_kvs.lease');
  expect(paths).toContain('watch.events.prev_kv.key');
});
