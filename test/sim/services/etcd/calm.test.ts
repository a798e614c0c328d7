import { afterEach, expect, it, vi } from 'vitest';
import { fromText } from '../../../../core/base/bytes.ts';
import { nodeId } from '../../../../core/base/ids.ts';
import { nsPerMs } from '../../../../core/limits.ts';
import { Member } from '../../../../core/server/member.ts';
import { MvccStore } from '../../../../core/store/mvcc/store.ts';
import { openRun, runScenario } from '../../../../sim/run/run.ts';
import type { EtcdScenario } from '../../../../sim/services/etcd/service.ts';
import { put } from '../../../core/server/requests.ts';
import { earlyEtcd } from './early_etcd.ts';
import { DirectedRun } from './regressions/directed_run.ts';

afterEach(() => vi.restoreAllMocks());

/** Starts three members that n1 leads, and waits until they are calm. */
function start() {
  const scenario = {
    name: 'calm',
    description: 'Nothing happens.',
    machines: { etcd: earlyEtcd() },
    clients: 1,
    durationMs: 0,
    *workload() {},
  };
  const run = openRun({ scenario, seed: '1', faultSchedule: [] });
  const directed = new DirectedRun(run);
  directed.electFirst();
  directed.sleep(2000);
  const { exchanges } = directed.cluster.clusterState;
  const calmAfter = (ms: number): number[] => {
    directed.sleep(ms);
    return [1, 2, 3].filter((member) => exchanges.isCalm(member, directed.nowMs * nsPerMs));
  };
  return { run, directed, nemesis: directed.nemesis, calmAfter };
}

it('a faulty minority disturbs only itself, and a faulty majority everyone', () => {
  const { nemesis, calmAfter } = start();
  expect(calmAfter(0)).toEqual([1, 2, 3]);
  nemesis.kill(3);
  expect(calmAfter(0)).toEqual([1, 2]);
  expect(calmAfter(5000)).toEqual([1, 2]);
  nemesis.pause(2);
  expect(calmAfter(0)).toEqual([]);
  nemesis.resume(2);
  nemesis.restart(3);
  expect(calmAfter(900)).toEqual([]);
  expect(calmAfter(2000)).toEqual([1, 2, 3]);
});

it('the cluster is calm only while all members are', () => {
  const { directed, nemesis } = start();
  const isCalmAfter = (ms: number): boolean => {
    directed.sleep(ms);
    return directed.cluster.calm.allCalmSinceNs() <= directed.nowMs * nsPerMs;
  };
  expect(isCalmAfter(0)).toBe(true);
  nemesis.kill(3);
  expect([isCalmAfter(0), isCalmAfter(3000)]).toEqual([false, false]);
  nemesis.restart(3);
  expect([isCalmAfter(900), isCalmAfter(2000)]).toEqual([false, true]);
});

it('a problem of the leader, or of the network, disturbs everyone until a round after its end', () => {
  const { nemesis, calmAfter } = start();
  nemesis.slowDisk(1, { syncMinMs: 50 });
  expect(calmAfter(3000)).toEqual([]);
  nemesis.slowDisk(1, { syncMinMs: 0.3, syncMeanMs: 1 });
  expect(calmAfter(1500)).toEqual([1, 2, 3]);
  nemesis.partition([2], [3]);
  expect(calmAfter(3000)).toEqual([]);
  nemesis.heal();
  expect(calmAfter(900)).toEqual([]);
  expect(calmAfter(600)).toEqual([1, 2, 3]);
});

it('a membership change disturbs everyone at once', () => {
  const { directed, nemesis, calmAfter } = start();
  directed.sleep(6000);
  nemesis.sendAdmin('removeMember', 1, 1);
  directed.until(() => directed.cluster.voterCount === 2);
  expect(calmAfter(0)).toEqual([]);
});

it(
  'counts a peer as connected only after the health interval, and after its old connections have timed out',
  { tags: 'slow' },
  () => {
    const { directed, nemesis } = start();
    const connectedAfter = (ms: number): number => {
      directed.sleep(ms);
      return directed.cluster.calm.connectivity(1).connected;
    };
    expect([connectedAfter(0), connectedAfter(10_000)]).toEqual([1, 3]);
    nemesis.kill(3);
    expect(connectedAfter(500)).toBe(2);
    nemesis.restart(3);
    expect([connectedAfter(10_000), connectedAfter(3000)]).toEqual([2, 3]);
  },
);

it('fails a run in which a member ignores a request while another one is down', () => {
  const { run, directed, nemesis } = start();
  nemesis.kill(3);
  directed.sleep(500);
  vi.spyOn(Member.prototype, 'onRequest').mockImplementationOnce(() => undefined);
  directed.start((client) => client.etcd.call(put('a', 'b'), { endpoint: nodeId(1) }));
  directed.sleep(1000);
  expect(run.close().info.verdict.violations).toContainEqual(
    expect.objectContaining({
      id: 'api/responsiveness',
      fields: expect.objectContaining({ request: 'put' }),
    }),
  );
});

it('a connection that catches up disturbs no member, but its entries extend the deadlines', () => {
  const { directed, calmAfter } = start();
  const onBacklog = vi.spyOn(directed.cluster.clusterState.exchanges, 'onBacklog');
  const socket = { isRetransmitting: true, local: { machine: 9 }, remote: { machine: 9 } };
  Object.defineProperty(directed.cluster.injector.tcp, 'live', { value: new Set([socket]) });
  expect(calmAfter(1000)).toEqual([1, 2, 3]);
  socket.isRetransmitting = false;
  for (let count = 0; count < 7; count++) directed.cluster.request(1, put('a', 'b'), -1, () => undefined);
  expect(calmAfter(600)).toEqual([1, 2, 3]);
  expect(onBacklog.mock.calls).toEqual([[7]]);
});

const withoutFaults = (changes: Partial<EtcdScenario>): EtcdScenario => ({
  name: 'calm',
  description: 'Nothing goes wrong.',
  machines: { etcd: earlyEtcd() },
  clients: 6,
  durationMs: 20_000,
  nemesis: { faults: [] },
  ...changes,
});

it.each([
  ['the leader', 1, Infinity],
  ['a follower', 2, 1],
])('the removal of %s is no failure', { tags: 'slow' }, (_, member, failedMax) => {
  let [result, failed] = ['' as unknown, 0];
  const scenario = withoutFaults({
    clients: 3,
    durationMs: 13_000,
    *workload(client) {
      yield* client.sleep(6000);
      while (!client.over) {
        if ((yield* client.put('a', 'b')).status !== 'ok') failed++;
        yield* client.sleep(50);
      }
    },
    *nemesis(nemesis) {
      yield* nemesis.moveLeader(1);
      yield* nemesis.sleep(7000);
      result = yield* nemesis.admin('removeMember', member, 3);
    },
  });
  expect(runScenario({ scenario, seed: '1' }).info.verdict.violations).toEqual([]);
  expect(result).toBe('ok');
  expect(failed).toBeLessThanOrEqual(failedMax);
});

it('allows for the batches of a physical compaction, but not for one that stops', { tags: 'slow' }, () => {
  let tookNs = 0;
  const scenario = withoutFaults({
    machines: { etcd: earlyEtcd({ members: 1, compactionBatchLimit: 2, compactionPauseMs: 100 }) },
    clients: 1,
    *workload(client) {
      yield* client.sleep(3000);
      for (let count = 0; count < 50; count++) yield* client.put('a', String(count));
      const startNs = yield* client.etcd.now();
      const compact = { revision: 51, physical: true };
      yield* client.etcd.call({ kind: 'compact', compact }, { timeoutMs: 15_000 });
      tookNs = (yield* client.etcd.now()) - startNs;
    },
  });
  const broken = () => runScenario({ scenario, seed: '1' }).info.verdict.violations.map(({ id }) => id);
  expect(broken()).toEqual([]);
  expect(tookNs).toBeGreaterThan(2000 * nsPerMs);
  vi.spyOn(MvccStore.prototype, 'compactStep').mockReturnValue(true);
  expect(broken()).toContain('api/responsiveness');
});

it('allows a compaction any number of batches, as long as it advances', { tags: 'slow' }, () => {
  let tookNs = 0;
  const puts = Array.from(
    { length: 110 },
    (_, at) => ({ kind: 'put', put: { key: fromText(`k${at}`) } }) as const,
  );
  const scenario = withoutFaults({
    machines: { etcd: earlyEtcd({ members: 1, compactionBatchLimit: 1 }) },
    clients: 1,
    durationMs: 42_000,
    *workload(client) {
      yield* client.sleep(3000);
      for (let count = 0; count < 30; count++)
        yield* client.etcd.txn({ compare: [], success: puts, failure: [] });
      const startNs = yield* client.etcd.now();
      const compact = { revision: 31, physical: true };
      yield* client.etcd.call({ kind: 'compact', compact }, { timeoutMs: 36_000 });
      tookNs = (yield* client.etcd.now()) - startNs;
    },
  });
  const broken = () =>
    runScenario({ scenario, seed: '1' }).info.verdict.violations.map(({ messageId }) => messageId);
  expect(broken()).toEqual([]);
  expect(tookNs).toBeGreaterThan(32_000 * nsPerMs);
  vi.spyOn(MvccStore.prototype, 'compactStep').mockReturnValue(true);
  expect(broken()).toEqual(['liveness/compaction-stalled']);
});

it('allows for slow links', { tags: 'slow' }, () => {
  const scenario = withoutFaults({
    links: { delayMeanNs: 80 * nsPerMs },
    *workload(client) {
      for (;;) yield* client.get('a');
    },
  });
  expect(runScenario({ scenario, seed: '1' }).info.verdict.violations).toEqual([]);
});

it('allows for a narrow watch window, but not for one that stays closed', { tags: 'slow' }, () => {
  const scenario = withoutFaults({
    machines: { etcd: earlyEtcd({ knobs: { clientWatchWindow: 1 } }) },
    links: { delayMeanNs: 50 * nsPerMs },
    clients: 1,
    *workload(client) {
      yield* client.sleep(3000);
      // The stream carries one response in each round trip.
      for (let count = 0; count < 30; count++) yield* client.etcd.watch({ key: fromText('a') });
      for (const value of 'abc') yield* client.put('a', value);
    },
  });
  const broken = () => runScenario({ scenario, seed: '1' }).info.verdict.violations.map(({ id }) => id);
  expect(broken()).toEqual([]);
  vi.spyOn(Member.prototype, 'onWatchTaken').mockImplementation(() => undefined);
  expect(broken()).toContain('etcd/convergence');
});

it('followers stay connected with a long heartbeat interval', () => {
  const flags = '--heartbeat-interval=3000 --election-timeout=15000';
  let response: unknown;
  const scenario = withoutFaults({
    machines: { etcd: earlyEtcd({ spares: 1, flags }) },
    durationMs: 70_000,
    *nemesis(nemesis) {
      yield* nemesis.sleep(55_000);
      response = yield* nemesis.admin('addLearner', 'n4', nemesis.followers()[0]);
    },
  });
  expect(runScenario({ scenario, seed: '1' }).info.verdict.violations).toEqual([]);
  expect(JSON.stringify(response)).not.toContain('unhealthy');
});

it('rejects an endpoint that is no member', () => {
  const scenario = withoutFaults({
    *workload(client) {
      yield* client.etcd.call(put('a', 'b'), { endpoint: nodeId(4) });
    },
  });
  expect(() => runScenario({ scenario, seed: '1' })).toThrow(/`endpoint`.*1 to 3/);
});
