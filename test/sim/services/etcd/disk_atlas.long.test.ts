import { describe, expect, it } from 'vitest';
import type { BugId } from '../../../../core/bugs.ts';
import { nsPerMs } from '../../../../core/limits.ts';
import { mixedRegisters, registers } from '../../../../scenarios/workloads/registers.ts';
import type { Cluster } from '../../../../sim/services/etcd/builtin/cluster.ts';
import type { FaultAction } from '../../../../sim/faults/schedule.ts';
import type { Verdict } from '../../../../sim/trace/run_info.ts';
import type { VirtualDisk } from '../../../../sim/world/disk/disk.ts';
import type { CheckResult } from '../../../../sim/trace/violation.ts';
import { openCluster } from './open_cluster.ts';
import { UsageError } from '../../../../sim/base/usage_error.ts';

interface Bench {
  readonly cluster: Cluster;
  /** Advances simulated time. */
  readonly wait: (ms: number) => void;
  readonly end: () => { readonly verdict: Verdict };
}

function loaded(members: number, bugs: readonly BugId[] = [], seed = 'atlas'): Bench {
  const workload = registers({ ...mixedRegisters, anyCallsPer100: 0, pauseMeanMs: 10 });
  const { cluster, run } = openCluster({ seed, members, clients: 2, bugs, workload });
  const wait = (ms: number): void => cluster.run(cluster.clusterState.scheduler.nowNs + ms * nsPerMs);
  wait(2000);
  return { cluster, wait, end: () => run.close().info };
}

const failing = (member: number): FaultAction => ({
  kind: 'diskFaults',
  member,
  faults: { syncError: true },
});
const good = (member: number): FaultAction => ({ kind: 'diskFaults', member, faults: {} });
const lying = (member: number): FaultAction => ({
  kind: 'diskFaults',
  member,
  faults: { lyingSync: true },
});
const crash = (member: number): FaultAction => ({ kind: 'crash', member, mode: 'drop' });
const restart = (member: number): FaultAction => ({ kind: 'restart', member });

function statusOf(verdict: Verdict, name: string): CheckResult['status'] | undefined {
  return verdict.checks.find((check) => check.id === name)?.status;
}

describe('the fault atlas in a cluster', () => {
  it('vetoes excess damage: the fault is neither injected nor recorded', () => {
    const { cluster } = loaded(3);
    expect(cluster.injector.apply(failing(1))).toBe(true);
    const before = cluster.clusterState.trace.length;
    expect(cluster.injector.apply(failing(2))).toBe(false);
    expect(cluster.injector.apply(lying(2))).toBe(false);
    expect(cluster.injector.apply({ kind: 'diskStall', member: 3 })).toBe(false);
    expect(cluster.injector.record.map(({ kind }) => kind)).toEqual(['diskFaults']);
    expect(cluster.clusterState.trace.length).toBe(before);
    expect(cluster.disk(2).faults.syncError).toBe(false);
  });

  it('counts a member as repaired only after it has restarted on a healthy disk and caught up', () => {
    const { cluster, wait } = loaded(3);
    cluster.injector.apply(failing(1));
    wait(500);
    expect(cluster.isUp(1)).toBe(false);
    cluster.injector.apply(good(1));
    expect(cluster.injector.apply(failing(2))).toBe(false);
    cluster.injector.apply(crash(1));
    cluster.injector.apply(restart(1));
    expect(cluster.injector.apply(failing(2))).toBe(false);
    wait(2000);
    expect(cluster.injector.apply(failing(2))).toBe(true);
  });

  it('needs no restart after a stall, or after a fault that never took effect', () => {
    const { cluster, wait } = loaded(3);
    const readError: FaultAction = { kind: 'diskFaults', member: 1, faults: { readError: true } };
    expect(cluster.injector.apply(readError)).toBe(true);
    cluster.injector.apply(good(1));
    wait(100);
    expect(cluster.injector.apply({ kind: 'diskStall', member: 2 })).toBe(true);
    wait(500);
    expect(cluster.injector.apply(readError)).toBe(false);
    cluster.injector.apply({ kind: 'diskRelease', member: 2 });
    wait(1000);
    expect(cluster.injector.apply(readError)).toBe(true);
  });

  it('vetoes a start on a page cache that hides a failed sync', () => {
    const { cluster, wait } = loaded(3);
    cluster.injector.apply(failing(1));
    wait(500);
    cluster.injector.apply(good(1));
    expect(cluster.disk(1).hidesLoss).toBe(true);
    expect(cluster.injector.apply(restart(1))).toBe(false);
    expect(cluster.injector.apply(crash(1))).toBe(true);
    expect(cluster.disk(1).hidesLoss).toBe(false);
    expect(cluster.injector.apply(restart(1))).toBe(true);
  });

  it('a fault on a member that does not exist is a usage error', () => {
    const { cluster } = loaded(3);
    expect(() => cluster.injector.apply(failing(4))).toThrow('c1 is a client');
    expect(() => cluster.injector.apply(failing(6))).toThrow(UsageError);
  });
});

describe('the verdict on damaged disks', () => {
  it('requires a member to recover after a transient fault', () => {
    const { cluster, wait, end } = loaded(3);
    cluster.injector.apply(failing(1));
    wait(500);
    cluster.injector.apply(crash(1));
    const disk = cluster.disk(1);
    const log = disk.durableFiles().find(({ path }) => path.endsWith('.wal'));
    expect(disk.flipBit(log?.path ?? '', 8 * 300)).toBe(true);
    const { verdict } = end();
    expect(statusOf(verdict, 'etcd/convergence')).toBe('violated');
    expect(statusOf(verdict, 'etcd/progress')).toBe('passed');
  });

  it('restarts a member whose sync has failed while it was paused', () => {
    const { cluster, wait, end } = loaded(3);
    const { scheduler } = cluster.clusterState;
    cluster.run(scheduler.nowNs + 1000 * nsPerMs, () => cluster.disk(1).busyUntilNs > scheduler.nowNs);
    cluster.injector.apply({ kind: 'pause', member: 1 });
    cluster.injector.apply(failing(1));
    wait(100);
    expect([cluster.isUp(1), cluster.disk(1).hidesLoss]).toEqual([true, true]);
    cluster.injector.apply(good(1));
    // After a membership request, no quorum is healed first, so a second healing cannot hide the stop.
    cluster.injector.apply({ kind: 'admin', via: 2, request: 'promoteMember', member: 3 });
    expect(statusOf(end().verdict, 'etcd/convergence')).toBe('passed');
  });

  it('a power loss clears a failed write, even if the member is down and nothing else is unsynced', () => {
    const { cluster } = loaded(3);
    const disk = cluster.disk(1);
    cluster.injector.apply(crash(1));
    cluster.injector.apply({ kind: 'diskFaults', member: 1, faults: { writeErrorPer10k: 10_000 } });
    disk.write('member/snap/db', 0, new Uint8Array(1));
    expect(disk.hasUnreportedError()).toBe(true);
    cluster.injector.apply(crash(1));
    expect(disk.hasUnreportedError()).toBe(false);
  });

  it('passes if only a forgetful member has lost entries, and reports that loss', () => {
    const { cluster, wait, end } = loaded(4);
    const liar = cluster.members.find((member) => member !== cluster.leader()) ?? 0;
    cluster.injector.apply(lying(liar));
    wait(1000);
    cluster.injector.apply(crash(liar));
    cluster.injector.apply(restart(liar));
    wait(1000);
    const { verdict } = end();
    expect(verdict.passed).toBe(true);
    expect(verdict.violations).toEqual([]);
    expect(statusOf(verdict, 'etcd/acknowledged-writes')).toBe('passed');
    expect(statusOf(verdict, 'history/linearizability')).toBe('passed');
    expect(verdict.damage?.effects[0]?.message).toMatch(
      /^n\d acknowledged entry .* its disk does not have it$/,
    );
  });

  it('does not excuse other members because of a forgetful one', () => {
    const { cluster, wait } = loaded(4);
    cluster.injector.apply(lying(1));
    const { invariants } = cluster.clusterState;
    const blamed = (): unknown => invariants.violations.map(({ members }) => members);
    // The disk has not yet falsely acknowledged a sync, so a panic is not excused and counts as a violation.
    invariants.onPanic(1, 'made up');
    expect(blamed()).toEqual([[1]]);
    wait(500);
    invariants.onPanic(1, 'made up');
    expect(blamed()).toEqual([[1]]);
    invariants.onPanic(2, 'made up');
    expect(blamed()).toEqual([[1], [2]]);
    expect(invariants.diskEffects).toHaveLength(1);
  });

  it('still finds an injected bug on damaged disks', () => {
    const { cluster, wait, end } = loaded(3, ['respond-before-fsync']);
    cluster.injector.apply({
      kind: 'disk',
      member: 2,
      syncMinNs: 50_000_000,
      syncMeanNs: 0,
      lyingSync: false,
    });
    cluster.injector.apply({ kind: 'diskStall', member: 2 });
    wait(500);
    cluster.injector.apply(crash(2));
    cluster.injector.apply({ kind: 'diskRelease', member: 2 });
    cluster.injector.apply(restart(2));
    wait(1000);
    const { verdict } = end();
    expect(verdict.passed).toBe(false);
    expect(statusOf(verdict, 'raft/durable-state')).toBe('violated');
  });

  it('a member may not start on a swapped disk without a log if another member has already lost data', () => {
    const { cluster, wait } = loaded(6);
    cluster.injector.apply(crash(3));
    cluster.injector.apply({ kind: 'diskWipe', member: 3 });
    expect(cluster.injector.apply(restart(3))).toBe(true);
    const disk = cluster.processes[2]?.disk as VirtualDisk;
    // Wait until the temporary WAL directory is renamed to `member/wal`. At that point its content is
    // durable, but the new name is not yet.
    while (disk.list('member/wal').length === 0) wait(0.1);
    cluster.injector.apply(crash(3));
    expect(disk.list('').length).toBeGreaterThan(0);
    expect(disk.list('member/wal')).toEqual([]);
    cluster.injector.apply(crash(1));
    expect(cluster.injector.apply({ kind: 'diskSwap', members: [1, 3] })).toBe(true);
    expect(cluster.injector.apply(restart(1))).toBe(false);
  });
});
