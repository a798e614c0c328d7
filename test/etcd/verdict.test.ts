import { describe, expect, it } from 'vitest';
import type { BugId } from '../../core/bugs.ts';
import { powerFailure } from '../../scenarios/etcd/power_failure.ts';
import { mixedRegisters, registers } from '../../scenarios/workloads/registers.ts';
import { Cluster } from '../../sim/services/etcd/cluster.ts';
import { finale } from '../../sim/services/etcd/finale.ts';
import { judge, runScenario } from '../../sim/services/etcd/run.ts';
import { defaultLinks } from '../../sim/world/network.ts';
import { firstRead, lieAbout } from '../recorded_reads.ts';
import { runs } from '../runs.ts';
import { withStoredFaults } from '../fault_schedules.ts';

function loaded(bugs: readonly BugId[] = []): Cluster {
  const cluster = new Cluster({
    seed: 'verdict',
    members: 3,
    clients: 2,
    links: defaultLinks,
    bugs: new Set(bugs),
  });
  cluster.bootAll();
  const workload = registers({ ...mixedRegisters, pauseMeanMs: 10 });
  for (const client of cluster.clients) client.start(workload(client.workloadClient));
  cluster.run(3_000_000_000);
  return cluster;
}

function statuses(cluster: Cluster): Record<string, string> {
  const { verdict } = judge(cluster, finale(cluster));
  return Object.fromEntries(verdict.checks.map(({ name, status }) => [name, status]));
}

describe('the verdict', () => {
  it('passes a quiet run, and every check has looked', () => {
    const cluster = loaded();
    const { verdict } = judge(cluster, finale(cluster));
    expect(verdict.passed).toBe(true);
    expect(verdict.checks.length).toBeGreaterThanOrEqual(9);
    for (const check of verdict.checks) expect([check.name, check.status]).toEqual([check.name, 'passed']);
    for (const { guarantee } of verdict.checks) expect(guarantee.length).toBeGreaterThan(20);
    const unseen = Object.entries(cluster.world.invariants.looked).filter(([, times]) => times === 0);
    // Nobody restarts, clients only read and write, and duties and chores are asked for by whoever runs a scenario.
    expect(unseen.map(([name]) => name)).toEqual([
      'singleChanges',
      'syncedStart',
      'leadersRenew',
      'leaseTimes',
      'claimedLeases',
      'resumedWatches',
      'endedWatches',
      'handedOn',
      'duties',
      'housekeeping',
      'ownState',
    ]);
  });

  /** Without telling the atlas. */
  function damageLog(cluster: Cluster, member: number): void {
    const log = cluster
      .disk(member)
      .durableFiles()
      .find(({ path }) => path.endsWith('.wal'));
    expect(cluster.disk(member).flipBit(log?.path ?? '', 8 * 300)).toBe(true);
    cluster.intervene({ kind: 'crash', member, mode: 'drop' });
  }

  it('members that end apart are told with what each waits for', () => {
    const cluster = loaded();
    damageLog(cluster, 1);
    const { verdict } = judge(cluster, finale(cluster));
    expect(verdict.violations.map(({ check }) => check)).toEqual(['members agree in the end']);
    expect(verdict.violations[0]?.lines).toHaveLength(3);
    expect(verdict.violations[0]?.lines[0]).toMatch(/^n1 is down: .*\.wal/);
  });

  it('a cluster that makes no progress after healing is red: two of three logs are damaged, and nobody knows', () => {
    const cluster = loaded();
    for (const member of [1, 2]) damageLog(cluster, member);
    expect(statuses(cluster)).toMatchObject({
      'progress after healing': 'violated',
      'members agree in the end': 'violated',
    });
  });

  it('a lie of the history is red, and is told first', () => {
    const cluster = loaded();
    const end = finale(cluster);
    const read = lieAbout(cluster.history.calls.find((call) => firstRead(call) !== undefined));
    const { verdict } = judge(cluster, end);
    expect(verdict.passed).toBe(false);
    expect(verdict.violations[0]?.operations).toContain(read.id);
    expect(verdict.violations[0]?.sentence).toContain('never written');
  });

  it('a member that panics is red, and the run goes on to its end', () => {
    const cluster = loaded();
    const [first] = cluster.processes;
    first?.requireMember().onDisk(99_999, null);
    cluster.world.invariants.onPanic(1, 'made up');
    cluster.run(cluster.world.scheduler.nowNs + 1_000_000_000);
    expect(statuses(cluster)).toMatchObject({
      'no member panics': 'violated',
      'progress after healing': 'unknown',
    });
  });

  it('shows the planted bug in terms of a client, in one of a few seeds', () => {
    // The first run replays faults under which a client sees the bug. The others are random.
    const seeds = Array.from({ length: runs(1, 20) }, (_, i) => String(i + 7));
    const infos = seeds.map((seed, i) => {
      const request = { scenario: powerFailure, seed, bugs: ['respond-before-fsync'] } as const;
      return runScenario(i === 0 ? withStoredFaults(request) : request).info;
    });
    expect(infos.filter(({ verdict }) => verdict.passed)).toEqual([]);
    for (const { verdict } of infos) {
      const marked = verdict.violations.flatMap(({ events }) => events);
      expect(new Set(marked).size).toBe(marked.length);
    }
    const told = infos.filter(({ verdict }) => verdict.violations[0]?.check === 'linearizability');
    expect(told.length).toBeGreaterThan(0);
    expect(told[0]?.verdict.violations[0]?.operations.length).toBeGreaterThan(0);
  });
});
