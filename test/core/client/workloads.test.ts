import { describe, expect, it } from 'vitest';
import { crashStorm } from '../../../scenarios/etcd/crash_storm.ts';
import { etcdMixes, etcdTraffic, etcdTrafficRange } from '../../../scenarios/workloads/etcd_traffic.ts';
import {
  kubernetesMixes,
  kubernetesRange,
  kubernetesTraffic,
} from '../../../scenarios/workloads/kubernetes_traffic.ts';
import { pickWeighted, roles } from '../../../scenarios/workloads/traffic.ts';
import { compactor, watchReaders } from '../../../scenarios/workloads/watch_readers.ts';
import { watchResponseKind } from '../../../sim/services/etcd/checkers/history/etcd_history.ts';
import { openRun, runScenario } from '../../../sim/run/run.ts';
import { clusterOf, type EtcdScenario } from '../../../sim/services/etcd/service.ts';
import type { Workload } from '../../../sim/services/etcd/workload/scenario.ts';
import { RandomStream } from '../../../sim/world/random.ts';
import { sample } from '../../support/runs.ts';

type Range = typeof etcdTrafficRange;

const traffics: readonly (readonly [string, Range, Workload])[] = [
  ...Object.entries(etcdMixes).map(([name, mix]) => [name, etcdTrafficRange, etcdTraffic({ mix })] as const),
  ...Object.entries(kubernetesMixes).map(
    ([name, mix]) => [name, kubernetesRange, kubernetesTraffic({ mix })] as const,
  ),
];

function stormy(range: Range, traffic: Workload): EtcdScenario {
  const workload = roles(
    [
      { clients: 1, workload: compactor() },
      { clients: 2, workload: watchReaders(range) },
    ],
    traffic,
  );
  return { ...crashStorm, name: 'stormy', clients: 6, durationMs: 4000, workload };
}

/** The workloads to test. `npm test` runs every sixth one, and the thorough suite runs all. */
const tried = sample(traffics, 6);

describe.each(tried)('%s under repeated crashes', (_name, range, traffic) => {
  const scenario = stormy(range, traffic);

  it('passes, and gives the same run for the same seed', { tags: 'slow' }, () => {
    const first = runScenario({ scenario, seed: '1' }).info;
    expect(first.verdict.violations).toEqual([]);
    expect(first.verdict.passed).toBe(true);
    expect(runScenario({ scenario, seed: '1' }).info.digest).toBe(first.digest);
    expect(first.summary.operations.ok).toBeGreaterThan(30);
  });
});

describe('watch readers', () => {
  it(
    'start before, at and after the current revision, and encounter compactions and broken streams',
    { tags: 'long' },
    () => {
      const run = openRun({
        scenario: stormy(etcdTrafficRange, etcdTraffic({ mix: etcdMixes.EtcdPut })),
        seed: '3',
        durationMs: 12_000,
      });
      run.finish();
      const { watches } = clusterOf(run).history;
      const starts = watches.map(({ request }) => request.start_revision ?? 0);
      expect(starts).toContain(0);
      expect(Math.max(...starts)).toBeGreaterThan(50);
      const kinds = new Set(
        watches.flatMap(({ responses }) => responses.map(({ response }) => watchResponseKind(response))),
      );
      for (const kind of ['created', 'events', 'progress', 'canceled'] as const)
        expect(kinds).toContain(kind);
      expect(clusterOf(run).clusterState.facts.watchesResumed).toBeGreaterThan(0);
    },
  );
});

it('pickWeighted chooses in proportion to the weights', () => {
  const random = new RandomStream('weights');
  const counts = { often: 0, seldom: 0, never: 0 };
  for (let i = 0; i < 1000; i++) counts[pickWeighted(random, { often: 9, seldom: 1, never: 0 })]++;
  expect(counts.never).toBe(0);
  expect(counts.seldom).toBeGreaterThan(50);
  expect(counts.often).toBeGreaterThan(800);
});
