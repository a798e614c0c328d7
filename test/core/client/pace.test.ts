import { describe, expect, it } from 'vitest';
import { hotKeys } from '../../../scenarios/etcd/hot_keys.ts';
import { etcdMixes, etcdTraffic } from '../../../scenarios/workloads/etcd_traffic.ts';
import { kubernetesMixes, kubernetesTraffic } from '../../../scenarios/workloads/kubernetes_traffic.ts';
import { checkMultiKeyTxns, multiKeyTxns } from '../../../scenarios/workloads/multi_key_txns.ts';
import { mixedRegisters, registers } from '../../../scenarios/workloads/registers.ts';
import { turnedAwayTopic } from '../../../scenarios/workloads/traffic.ts';
import { openRun, runScenario } from '../../../sim/run/run.ts';
import { clusterOf, etcd, type EtcdScenario } from '../../../sim/services/etcd/service.ts';
import type { Workload } from '../../../sim/services/etcd/workload/scenario.ts';
import type { WorkloadRecord } from '../../../sim/run/scenario/scenario.ts';
import { argument, Kind, statusNames } from '../../../sim/trace/kinds.ts';
import type { Trace } from '../../../sim/trace/trace.ts';
import { RandomStream } from '../../../sim/world/random.ts';
import { runs } from '../../support/runs.ts';
import { logsOf } from '../../support/client_lines.ts';

const calm: EtcdScenario = {
  name: 'paced',
  description: 'Nothing goes wrong.',
  machines: { etcd: etcd({ members: 1 }) },
  clients: 2,
  durationMs: 10_000,
  workload: () => (function* () {})(),
  *nemesis() {},
};

const seconds = 1_000_000_000;

/** Returns the indexes of the trace events of one kind that occur after the first 4 s. */
function lateRows(trace: Trace, kind: number): number[] {
  const rows = Array.from({ length: trace.length }, (_, row) => row);
  return rows.filter((row) => trace.kinds[row] === kind && (trace.timesNs[row] as number) > 4 * seconds);
}

/** Counts the operations invoked after 4 s. With `slow`, every sync takes 200 ms from then on. */
function lateCalls(workload: Workload, slow: boolean): number {
  const scenario: EtcdScenario = {
    ...calm,
    // Two writers would keep the disk busy in either loop.
    clients: 1,
    workload,
    *nemesis(nemesis) {
      yield* nemesis.sleep(4000 - nemesis.nowNs / 1e6);
      if (slow)
        for (const member of nemesis.members) nemesis.slowDisk(member, { syncMinMs: 200, syncMeanMs: 1 });
    },
  };
  const run = openRun({ scenario, seed: '1' });
  run.runUntil(10 * seconds);
  return lateRows(run.trace, Kind.invoke).length;
}

const mixes = {
  registers: (loop: 'open' | 'closed') => registers({ ...mixedRegisters, loop, pauseMeanMs: 100 }),
  etcd: (loop: 'open' | 'closed') => etcdTraffic({ mix: etcdMixes.EtcdDelete, loop, pauseMeanMs: 100 }),
  'multi-key': (loop: 'open' | 'closed') => multiKeyTxns({ mix: { write: 1 }, loop, pauseMeanMs: 100 }),
};

/** The workloads to test. `npm test` runs only the first, and the thorough suite runs all. */
const tried = Object.entries(mixes).slice(0, runs(1, 3));

describe.each(tried)('%s', (_name, mixed) => {
  it('sends a slow cluster fewer requests in a closed loop than in an open loop', { tags: 'long' }, () => {
    const [closedWell, closedSlow] = [lateCalls(mixed('closed'), false), lateCalls(mixed('closed'), true)];
    expect(closedSlow).toBeLessThan(0.6 * closedWell);
    const [openWell, openSlow] = [lateCalls(mixed('open'), false), lateCalls(mixed('open'), true)];
    // On a slow cluster the open loop still sends more requests. Its only limit is that the client has
    // one request in flight at a time.
    expect(openSlow).toBeGreaterThan(closedSlow);
    expect(openWell).toBeGreaterThan(0.8 * 60);
    expect(openWell).toBeLessThan(1.2 * 60);
  });
});

describe('an open loop', () => {
  const arrivals = (waitingMax: number): EtcdScenario => ({
    ...calm,
    clients: 1,
    durationMs: 8000,
    workload: registers({ ...mixedRegisters, get: 0, loop: 'open', pauseMeanMs: 20, waitingMax }),
    *nemesis(nemesis) {
      yield* nemesis.sleep(4000);
      for (const member of nemesis.members) nemesis.slowDisk(member, { syncMinMs: 150, syncMeanMs: 1 });
    },
    sometimes: {
      'turned away': ({ isFinal, logs }) => isFinal && logs(turnedAwayTopic).length > 0,
    },
  });

  it('drops arrivals only when too many are waiting', { tags: 'slow' }, () => {
    const reached = (waitingMax: number): boolean =>
      runScenario({ scenario: arrivals(waitingMax), seed: '1' }).info.sometimes[0]?.reached === true;
    expect(reached(10)).toBe(true);
    expect(reached(100_000)).toBe(false);
  });

  it('has exponential gaps with the configured mean, over 100,000 draws', () => {
    const random = new RandomStream('arrivals');
    const gaps = Array.from({ length: 100_000 }, () => random.exponential(40_000));
    const mean = gaps.reduce((sum, gap) => sum + gap, 0) / gaps.length;
    expect(Math.abs(mean / 40_000 - 1)).toBeLessThan(0.02);
    // The fraction of an exponential distribution above its mean, and above twice its mean.
    for (const [times, share] of [
      [1, Math.exp(-1)],
      [2, Math.exp(-2)],
    ] as const) {
      const above = gaps.filter((gap) => gap > times * 40_000).length / gaps.length;
      expect(Math.abs(above - share)).toBeLessThan(0.01);
    }
  });
});

describe('a workload’s keys', () => {
  /** The fraction of a run's operations that use the first key. */
  const shareOfFirst = (workload: Workload): number => {
    const run = openRun({ scenario: { ...calm, clients: 3, workload }, seed: '2' });
    run.runUntil(10 * seconds);
    const { trace } = clusterOf(run).clusterState;
    const texts = lateRows(trace, Kind.invoke).map((row) => trace.text(row, argument('invoke', 'text')));
    expect(texts.length).toBeGreaterThan(300);
    return texts.filter((text) => /\bkey0\b/.test(text)).length / texts.length;
  };

  it('follow the configured distribution, with and without a hot spot', { tags: 'long' }, () => {
    const mix = { put: 1 };
    const options = { mix, keys: 10, pauseMeanMs: 20, anyCallsPer100: 0 };
    const hotSpot = { kind: 'hotSpot', hotKeys: 1, hotPercent: 90 } as const;
    expect(shareOfFirst(etcdTraffic({ ...options, keyChoice: hotSpot }))).toBeGreaterThan(0.85);
    expect(shareOfFirst(etcdTraffic(options))).toBeLessThan(0.2);
  });

  it('can be zipfian in the Kubernetes workload', { tags: 'slow' }, () => {
    const workload = kubernetesTraffic({
      mix: kubernetesMixes.Kubernetes,
      keyChoice: { kind: 'zipfian' },
      pauseMeanMs: 20,
    });
    const { verdict, summary } = runScenario({
      scenario: { ...calm, workload, durationMs: 4000 },
      seed: '1',
    }).info;
    expect(verdict.violations).toEqual([]);
    expect(summary.operations.ok).toBeGreaterThan(50);
  });
});

describe('multi-key txns', () => {
  it('the checker reports a partially written group', () => {
    const observed: WorkloadRecord = {
      ...logsOf([
        { client: 1, ns: 5, topic: 'groups-read', data: { count: 25 } },
        { client: 2, ns: 7, topic: 'mixed-group', data: { group: 3, values: ['c1.1', '', 'c1.1'] } },
      ]),
      clients: 2,
      healedNs: 0,
      woundDown: true,
      idle: false,
    };
    const [check] = checkMultiKeyTxns(observed);
    expect(check?.violations).toEqual([
      {
        messageId: 'workload/torn-group-read',
        fields: { client: 2, group: 3, values: 'c1.1, nothing, c1.1' },
        message: 'c2 read values from different writes in group 3: c1.1, nothing, c1.1',
        atNs: 7,
      },
    ]);
    expect(check?.detail?.message).toBe('more than 25 reads of whole groups');
  });

  it('run successfully, including nested ones', { tags: 'slow' }, () => {
    const workload = multiKeyTxns({ pauseMeanMs: 10 });
    const scenario = { ...calm, workload, durationMs: 6000, check: checkMultiKeyTxns };
    const { info, trace } = runScenario({ scenario, seed: '1' });
    expect(info.verdict.violations).toEqual([]);
    const status = argument('return', 'status');
    const statuses = lateRows(trace, Kind.return).map((row) => statusNames[trace.arg(row, status)]);
    expect(statuses.length).toBeGreaterThan(100);
    // A few txns must fail as a whole, because they refer to a lease that does not exist.
    const failed = statuses.filter((each) => each !== 'ok').length;
    expect(failed).toBeGreaterThan(0);
    expect(failed).toBeLessThan(statuses.length / 20);
  });
});

it('the hot keys scenario repeatedly deposes the leader', { tags: 'long' }, () => {
  const { summary, verdict } = runScenario({
    scenario: hotKeys,
    seed: '1',
    members: 3,
    durationMs: 10_000,
  }).info;
  expect(verdict.violations).toEqual([]);
  expect(summary.elections).toBeGreaterThan(3);
});
