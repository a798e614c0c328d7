import { describe, expect, it } from 'vitest';
import { powerFailure } from '../../../../scenarios/etcd/power_failure.ts';
import { mixedRegisters, registers } from '../../../../scenarios/workloads/registers.ts';
import type { Cluster } from '../../../../sim/services/etcd/builtin/cluster.ts';
import { type Run, runScenario } from '../../../../sim/run/run.ts';
import { firstRead, falsifyRead } from '../../../support/recorded_reads.ts';
import { runs } from '../../../support/runs.ts';
import { withStoredFaults } from '../../../support/fault_schedules.ts';
import { openCluster, type OpenCluster } from './open_cluster.ts';

function loaded(): OpenCluster {
  const workload = registers({ ...mixedRegisters, anyCallsPer100: 0, pauseMeanMs: 10 });
  const opened = openCluster({ seed: 'verdict', clients: 2, workload });
  opened.cluster.run(3_000_000_000);
  return opened;
}

function statuses(run: Run): Record<string, string> {
  const { verdict } = run.close().info;
  return Object.fromEntries(verdict.checks.map(({ id, status }) => [id, status]));
}

describe('the verdict', () => {
  it('passes a fault-free run, in which every applicable check has run', { tags: 'slow' }, () => {
    const { cluster, run } = loaded();
    const { verdict } = run.close().info;
    expect(verdict.passed).toBe(true);
    expect(verdict.checks.length).toBeGreaterThanOrEqual(9);
    const others = verdict.checks.filter(({ status }) => status !== 'passed');
    expect(others.map(({ id, status }) => [id, status])).toEqual(
      [
        'raft/single-membership-change',
        'storage/sync-on-start',
        'lease/renewed-by-leader',
        'client/lease-deadline',
        'client/watch-resumption',
        'watch/cancellation',
        'client/watch-delivery',
        'api/membership',
        'api/lease-listings',
        'api/permissions',
      ].map((id) => [id, 'not exercised']),
    );
    for (const { guarantee } of verdict.checks) expect(guarantee.length).toBeGreaterThan(20);
    const unseen = Object.entries(cluster.clusterState.invariants.checkCounts).filter(
      ([, times]) => times === 0,
    );
    // These invariants are never evaluated, because no member restarts and the clients only read and write.
    expect(unseen.map(([name]) => name)).toEqual([
      'singleChanges',
      'syncedStart',
      'leadersRenew',
      'claimedLeases',
      'resumedWatches',
      'endedWatches',
      'watchDelivery',
    ]);
  });

  /**
   * Corrupts a member's WAL. It bypasses the fault atlas, which tracks disk damage, so the checkers do not
   * expect the damage.
   */
  function damageLog(cluster: Cluster, member: number): void {
    const log = cluster
      .disk(member)
      .durableFiles()
      .find(({ path }) => path.endsWith('.wal'));
    expect(cluster.disk(member).flipBit(log?.path ?? '', 8 * 300)).toBe(true);
    cluster.injector.apply({ kind: 'crash', member, mode: 'drop' });
  }

  it('explains what each member waits for if the members diverge', { tags: 'slow' }, () => {
    const { cluster, run } = loaded();
    damageLog(cluster, 1);
    const { verdict } = run.close().info;
    expect(verdict.violations.map(({ id }) => id)).toEqual(['etcd/convergence']);
    expect(verdict.violations[0]?.details.slice(3)).toMatchObject([{ messageId: 'convergence/waited' }]);
    expect(verdict.violations[0]?.details.map(({ message }) => message)[0]).toMatch(/^n1 is down: .*\.wal/);
  });

  it('fails a cluster that makes no progress because two of three logs are corrupt', { tags: 'slow' }, () => {
    const { cluster, run } = loaded();
    for (const member of [1, 2]) damageLog(cluster, member);
    expect(statuses(run)).toMatchObject({
      'etcd/progress': 'violated',
      'etcd/convergence': 'violated',
    });
  });

  it('fails a falsified history, and reports that violation first', { tags: 'slow' }, () => {
    const { cluster, run } = loaded();
    run.finish();
    const read = falsifyRead(cluster.history.calls.find((call) => firstRead(call) !== undefined));
    const { verdict } = run.close().info;
    expect(verdict.passed).toBe(false);
    expect(verdict.violations[0]?.operations).toContain(read.id);
    expect(verdict.violations[0]?.message).toContain('never written');
  });

  it('fails if a member panics, and the run still completes', { tags: 'slow' }, () => {
    const { cluster, run } = loaded();
    const [first] = cluster.processes;
    first?.requireMember().onDisk(99_999, null);
    cluster.clusterState.invariants.onPanic(1, 'made up');
    cluster.run(cluster.clusterState.scheduler.nowNs + 1_000_000_000);
    expect(statuses(run)).toMatchObject({
      'etcd/no-panic': 'violated',
      'etcd/progress': 'unknown',
    });
  });

  it('shows the injected bug as a client-visible violation within a few seeds', { tags: 'long' }, () => {
    // The first run replays faults under which a client sees the bug. The others are random.
    const seeds = Array.from({ length: runs(1, 20) }, (_, i) => String(i + 7));
    const infos = seeds.map((seed, i) => {
      const request = { scenario: powerFailure, seed, bugs: ['respond-before-fsync'] } as const;
      return runScenario(i === 0 ? withStoredFaults(request) : request).info;
    });
    expect(infos.filter(({ verdict }) => verdict.passed)).toEqual([]);
    for (const { verdict } of infos) {
      // Each violation that blames no operation must have its own trace event as evidence. Violations that
      // blame operations are excluded, because several may blame the same one.
      const marked = verdict.violations
        .filter(({ operations }) => operations.length === 0)
        .flatMap(({ evidence }) => evidence);
      expect(new Set(marked).size).toBe(marked.length);
    }
    const clientVisible = infos.filter(
      ({ verdict }) => verdict.violations[0]?.id === 'history/linearizability',
    );
    expect(clientVisible.length).toBeGreaterThan(0);
    expect(clientVisible[0]?.verdict.violations[0]?.operations.length).toBeGreaterThan(0);
  });
});
