import { expect, it } from 'vitest';
import { etcd } from '../../../../../sim/api/library.ts';
import { openRun } from '../../../../../sim/run/run.ts';
import { checkEtcd } from '../../../../../sim/services/etcd/checkers/etcd_checks.ts';
import type { BaseCluster } from '../../../../../sim/services/etcd/cluster/base_cluster.ts';
import { wholeHistoryOf } from '../../../../../sim/services/etcd/cluster/history_checks.ts';
import { clusters } from '../../../../../sim/services/etcd/cluster/instance.ts';
import type { EtcdScenario } from '../../../../../sim/services/etcd/service.ts';
import { lostResponses } from '../lost_responses.ts';
import { hasGo } from '../../../runtimes/go/support.ts';

it.runIf(hasGo)("upstream's WALs give the commit order, across a change of the leader", () => {
  const scenario: EtcdScenario = {
    ...lostResponses,
    machines: { etcd: etcd({ version: '3.6', triggeredFaults: false }) },
    *nemesis(nemesis) {
      yield* nemesis.sleep(2800);
      yield* nemesis.bounce(nemesis.leader(), 1000);
    },
  };
  const run = openRun({ scenario, seed: '1' });
  const cluster = clusters.get(run.world) as BaseCluster;
  const { verdict, summary } = run.close().info;
  expect([verdict.passed, summary.elections > 1]).toEqual([true, true]);
  const { operations: all, persisted: log = [] } = wholeHistoryOf(cluster);
  const operations = all.map((each) =>
    each.input.kind === 'txn' ? { ...each, outcome: { status: 'unknown' as const } } : each,
  );
  const verdicts = [log, []].map(
    (persisted) => checkEtcd({ operations, watches: [], persisted }, { stepsMax: 200 }).store,
  );
  expect(verdicts).toEqual(['linearizable', 'unknown']);
});
