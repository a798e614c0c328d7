import { beforeAll, describe, expect, it } from 'vitest';
import type { SuccessResponse } from '../../../core/api/rpcs.ts';
import { bytes } from '../../../core/client/keys.ts';
import { etcdMixes, etcdTraffic, etcdTrafficRange } from '../../../scenarios/workloads/etcd_traffic.ts';
import { roles } from '../../../scenarios/workloads/traffic.ts';
import { watchReaders } from '../../../scenarios/workloads/watch_readers.ts';
import { watchResponseKind } from '../../../sim/services/etcd/checkers/history/etcd_history.ts';
import type { RecordedWatch } from '../../../sim/services/etcd/clients/call_history.ts';
import { etcdHistoryOf, registersOf } from '../../../sim/services/etcd/clients/checker_histories.ts';
import type { Cluster } from '../../../sim/services/etcd/builtin/cluster.ts';
import type { Verdict } from '../../../sim/trace/run_info.ts';
import { eventsOfKind } from '../../../sim/trace/trace.ts';
import { firstRead, falsifyRead } from '../../support/recorded_reads.ts';
import { finish, runMs } from './simulated.ts';
import { openCluster } from '../../sim/services/etcd/open_cluster.ts';

/** A finished run with every kind of operation. The tests below corrupt parts of its history. */
function ended(seed: string): { readonly cluster: Cluster; readonly verdict: () => Verdict } {
  const { cluster, run } = openCluster({ seed: `history/${seed}`, clients: 4 });
  const mix = etcdMixes.EtcdPutDeleteLease;
  const workload = roles(
    [{ clients: 1, workload: watchReaders(etcdTrafficRange) }],
    etcdTraffic({ mix, pauseMeanMs: 10, anyCallsPer100: 0 }),
  );
  for (const client of cluster.clients) client.start(workload(client.workloadClient));
  runMs(cluster, 2800);
  run.finish();
  return { cluster, verdict: () => run.close().info.verdict };
}

function statuses({ checks }: Verdict): Record<string, string> {
  return Object.fromEntries(checks.map(({ id, status }) => [id, status]));
}

describe('a run with all of etcd’s API', () => {
  let cluster: Cluster;
  let verdict: () => Verdict;
  beforeAll(() => {
    ({ cluster, verdict } = ended('1'));
  });

  it('passes all checks', () => {
    const result = verdict();
    expect(result.violations).toEqual([]);
    expect(result.passed).toBe(true);
    expect(statuses(result)).toMatchObject({
      'history/linearizability': 'passed',
      'watch/reliable': 'passed',
      'watch/bookmarkable': 'passed',
      'lease/no-early-expiry': 'passed',
    });
  });

  it('records every kind of request and watch response', () => {
    const { operations, watches } = etcdHistoryOf(cluster.history);
    const kinds = new Set(operations.map(({ input }) => input.kind));
    expect([...kinds].sort((a, b) => (a < b ? -1 : 1))).toEqual([
      'delete_range',
      'lease_grant',
      'lease_revoke',
      'put',
      'range',
      'txn',
    ]);
    const received = new Set(
      watches.flatMap(({ responses }) => responses.map(({ response }) => watchResponseKind(response))),
    );
    expect([...received].sort((a, b) => (a < b ? -1 : 1))).toEqual(['created', 'events', 'progress']);
    const ids = operations.map(({ id }) => id);
    expect(new Set(ids).size).toBe(ids.length);
    expect(ids).toEqual([...ids].sort((a, b) => a - b));
  });

  it('has no process with two operations open at once', () => {
    const open = new Map<number, number>();
    for (const { process, callSequence, returnSequence } of etcdHistoryOf(cluster.history).operations) {
      expect(callSequence).toBeGreaterThan(open.get(process) ?? -1);
      open.set(process, returnSequence ?? Infinity);
    }
    expect(open.size).toBeGreaterThan(0);
  });

  it('checks per-key linearizability only for keys without multi-key writes', () => {
    const keys = new Set(registersOf(cluster.history).map(({ input }) => input.key));
    // The workload's keys are excluded from the per-key check, because txns with several operations write all
    // of them.
    expect([...keys].filter((key) => key.startsWith('key'))).toEqual([]);
  });

  it('records watchers’ events in the trace', () => {
    const { trace } = cluster.clusterState;
    const rows = eventsOfKind(trace, 'watched');
    const counted = rows.reduce((sum, row) => sum + trace.arg(row, 2), 0);
    const received = cluster.history.watches.flatMap(({ responses }) => responses);
    expect(counted).toBe(received.reduce((sum, { response }) => sum + (response.events?.length ?? 0), 0));
    expect(counted).toBeGreaterThan(100);
  });
});

describe('a corrupted history', () => {
  it('with a wrong read fails the store linearizability check', { tags: 'slow' }, () => {
    const { cluster, verdict } = ended('2');
    const read = falsifyRead(
      cluster.history.calls.find((call) => !call.isText && (firstRead(call)?.value ?? '') !== ''),
    );
    const result = verdict();
    expect(result.passed).toBe(false);
    expect(statuses(result)['history/linearizability']).toBe('violated');
    expect(result.violations[0]?.operations).toContain(read.id);
  });

  it('with a missing or duplicate event fails the watch checks', { tags: 'slow' }, () => {
    const { cluster, verdict } = ended('3');
    const eventsOf = (watch: RecordedWatch): number[] =>
      watch.responses.flatMap(({ response }, i) => (watchResponseKind(response) === 'events' ? [i] : []));
    const watch = cluster.history.watches.find((each) => eventsOf(each).length > 3);
    if (watch === undefined) throw new Error('no watch received enough events');
    const [, second = 0] = eventsOf(watch);
    const [skipped] = watch.responses.splice(second, 1);
    const missed = verdict();
    expect(statuses(missed)['watch/reliable']).toBe('violated');
    if (skipped !== undefined) watch.responses.splice(second, 0, skipped, skipped);
    expect(statuses(verdict())['watch/unique']).toBe('violated');
  });

  it('with a wrongly sorted range fails, inside or outside a txn', { tags: 'long' }, () => {
    const { cluster, verdict } = ended('4');
    finish(cluster, 1, function* ({ etcd }) {
      const all = { key: bytes('\0'), range_end: bytes('\0') };
      const range = { ...all, sort_order: 'DESCEND' as const, sort_target: 'MOD' as const };
      yield* etcd.txn({ compare: [], success: [{ kind: 'range', range }], failure: [] });
      yield* etcd.range({ ...range, sort_order: 'ASCEND' });
    });
    expect(statuses(verdict())['history/linearizability']).toBe('passed');
    for (const request of cluster.history.calls.slice(-2)) {
      const { outcome } = request;
      if (outcome?.status !== 'ok') throw new Error('expected a successful outcome');
      const { response } = outcome;
      const reversed = <Success extends SuccessResponse>(original: Success): Success =>
        original.kind === 'range'
          ? { ...original, range: { ...original.range, kvs: original.range.kvs.toReversed() } }
          : original;
      const corrupted: SuccessResponse =
        response.kind === 'txn'
          ? { kind: 'txn', txn: { ...response.txn, responses: response.txn.responses.map(reversed) } }
          : reversed(response);
      request.outcome = { status: 'ok', response: corrupted };
      expect(statuses(verdict())['history/linearizability']).toBe('violated');
      request.outcome = outcome;
    }
  });
});
