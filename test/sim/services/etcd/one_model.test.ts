/** Every workload is checked against the model of the store. Registers decide only if calls are missing. */
import { expect, it } from 'vitest';
import { bytes } from '../../../../core/client/keys.ts';
import { etcd } from '../../../../sim/api/library.ts';
import { verbatim } from '../../../../sim/base/message.ts';
import { checkParsedHistory, parseRecorded } from '../../../../sim/files/history_file.ts';
import { openRun } from '../../../../sim/run/run.ts';
import { writeJsonLines } from '../../../../sim/services/etcd/checkers/history/json_lines.ts';
import type { BaseCluster } from '../../../../sim/services/etcd/cluster/base_cluster.ts';
import { checkClusterHistory, wholeHistoryOf } from '../../../../sim/services/etcd/cluster/history_checks.ts';
import { type EtcdScenario, findCluster } from '../../../../sim/services/etcd/service.ts';
import { lostResponses } from './lost_responses.ts';

const id = 'history/linearizability';

function passingRun(fields: Partial<EtcdScenario>) {
  const machines = { etcd: etcd({ members: 1, triggeredFaults: false }) };
  const base = { name: 'model', description: '', machines, clients: 1, durationMs: 5000, *nemesis() {} };
  const run = openRun({ scenario: { ...base, ...fields } as EtcdScenario, seed: '1' });
  const { info } = run.close();
  expect(info.verdict.passed).toBe(true);
  return { info, cluster: findCluster(run) as BaseCluster };
}

const simple: Partial<EtcdScenario> = {
  *workload(client) {
    yield* client.sleep(3000);
    yield* client.put('b', '1');
    yield* client.get('b');
    yield* client.get('a');
    yield* client.put('b', '2');
    yield* client.get('b');
  },
};

it.each([
  ['another key', 2, false, { messageId: 'store/impossible-outcome' }],
  ['another key', 2, true, { messageId: 'store/impossible-outcome' }],
  ['an old value', 4, false, { subject: { kind: 'staleRead' } }],
  ['an old value', 4, true, { subject: { kind: 'staleRead' } }],
])('a get that returns %s fails (call %i, with a gap: %s)', (_what, at, hasGap, fields) => {
  const { cluster } = passingRun(simple);
  const { calls, gaps } = cluster.history;
  if (hasGap) gaps.set(bytes('locks/'), verbatim('a gap'));
  expect(checkClusterHistory(cluster).violations).toEqual([]);
  Object.assign(calls[at] ?? {}, { outcome: calls[1]?.outcome });
  const { checks, violations } = checkClusterHistory(cluster);
  expect(violations[0]).toMatchObject({ id, ...fields });
  expect(violations[0]?.operations[0]).toBe(calls[at]?.id);
  expect(checks.filter((check) => check.id === id)).toMatchObject([{ status: 'violated' }]);
});

it('linearizability does not count as passed if a gap leaves operations unchecked', () => {
  const { cluster } = passingRun(simple);
  cluster.history.gaps.set(bytes('a'), verbatim('a gap'));
  expect(checkClusterHistory(cluster).checks[0]).toMatchObject({ id, status: 'not applicable' });
});

it('the history file of a run with binary keys passes', () => {
  const { cluster } = passingRun({
    *workload(client) {
      yield* client.sleep(3000);
      yield* client.etcd.put('id/\udc80', bytes('first'));
      yield* client.etcd.put('id/\udc81', bytes('second'));
      yield* client.etcd.get('id/\udc80');
    },
  });
  const text = writeJsonLines(wholeHistoryOf(cluster));
  expect(text).toContain('"kvs":[{"key":{"hex":"69642f80"}');
  expect(checkParsedHistory(parseRecorded(text), { stepsMax: 100 }).verdict).toBe('passed');
});

it('optimistic updates with lost responses are ordered by the store check alone', { tags: 'slow' }, () => {
  const { info, cluster } = passingRun({
    ...lostResponses,
    *workload(client) {
      const [key, options] = [bytes('config'), { timeoutMs: 100 }];
      let seen = 0;
      yield* client.sleep(2000);
      for (let n = 0; n < 40; n++) {
        const put = { kind: 'put', put: { key, value: bytes(`${client.number}.${n}`) } } as const;
        const compare = [{ key, target: 'MOD', result: 'EQUAL', mod_revision: seen }] as const;
        if (client.random.chance(1, 2)) yield* client.etcd.call(put, options);
        else yield* client.etcd.txn({ compare, success: [put], failure: [] }, options);
        const read = yield* client.etcd.call({ kind: 'range', range: { key } }, options);
        if (read.status === 'ok' && read.response.kind === 'range')
          seen = read.response.range.kvs[0]?.mod_revision ?? 0;
        yield* client.sleep(20);
      }
    },
  });
  expect(info.summary.operations.unknown).toBeGreaterThan(50);
  expect(info.verdict.checks.filter((check) => check.id.startsWith('history/'))).toMatchObject([
    { id, detail: { messageId: 'store/checked' } },
  ]);
  expect(info.linearizations.map(({ key }) => key)).toEqual(['']);
  const { calls } = cluster.history;
  const order = (info.linearizations[0]?.operations ?? []).flatMap((each) =>
    calls.filter((call) => call.id === each),
  );
  for (const call of calls.filter(({ outcome }) => outcome?.status === 'ok')) {
    const at = order.indexOf(call);
    expect(at).not.toBe(-1);
    expect(order.slice(0, at).filter(({ callSequence }) => callSequence > call.returnSequence)).toEqual([]);
  }
});
