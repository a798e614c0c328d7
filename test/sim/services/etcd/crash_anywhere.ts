import * as fc from 'fast-check';
import { nsPerMs } from '../../../../core/limits.ts';
import { mixedRegisters, registers } from '../../../../scenarios/workloads/registers.ts';
import type { CrashMode } from '../../../../sim/world/disk/faults.ts';
import { openCluster } from './open_cluster.ts';

export interface CrashPlan {
  readonly seed: number;
  readonly members: number;
  /**
   * When to cut the power of all members. Each element is the number of scheduler events from the previous
   * crash to the next.
   */
  readonly events: readonly number[];
  readonly modes: readonly CrashMode[];
  /** The number of entries between snapshots. A small value makes snapshots and log compaction frequent. */
  readonly snapshotCount: number;
  /** Whether the last member is isolated before each crash, so that it has a lot to catch up on. */
  readonly isolatesLast: boolean;
}

export const crashPlans = fc.record<CrashPlan>({
  seed: fc.nat({ max: 1_000_000 }),
  members: fc.constantFrom(1, 3, 5),
  events: fc.array(fc.oneof(fc.nat({ max: 200 }), fc.nat({ max: 4000 })), { minLength: 1, maxLength: 3 }),
  modes: fc.array(fc.constantFrom('keep' as const, 'drop' as const, 'tear' as const), {
    minLength: 5,
    maxLength: 5,
  }),
  snapshotCount: fc.constantFrom(10, 30, 100_000),
  isolatesLast: fc.boolean(),
});

/** Runs under load, crashes all members at the planned events, and returns the violation messages. */
export function crashEveryMemberAt(plan: CrashPlan): string[] {
  const { cluster, run } = openCluster({
    seed: String(plan.seed),
    members: plan.members,
    clients: 3,
    workload: registers({ ...mixedRegisters, pauseMeanMs: 5 }),
    snapshotCount: plan.snapshotCount,
    catchUpEntries: Math.min(5, plan.snapshotCount - 1),
  });
  const { scheduler } = cluster.clusterState;
  const last = [plan.members];
  const others = cluster.members.slice(0, -1);
  for (const events of plan.events) {
    if (plan.isolatesLast && plan.members > 1) {
      cluster.injector.apply({ kind: 'partition', from: others, to: last });
      cluster.injector.apply({ kind: 'partition', from: last, to: others });
      cluster.run(scheduler.nowNs + 3000 * nsPerMs);
      cluster.injector.apply({ kind: 'heal' });
    }
    const until = scheduler.processed + events;
    cluster.run(Infinity, () => scheduler.processed >= until);
    cluster.members.forEach((member, i) => {
      cluster.injector.apply({ kind: 'crash', member, mode: plan.modes[i % plan.modes.length] ?? 'drop' });
    });
    for (const member of cluster.members) cluster.injector.apply({ kind: 'restart', member });
  }
  const { verdict } = run.close().info;
  const unknown = verdict.checks
    .filter(({ status }) => status === 'unknown')
    .map(({ id }) => `${id}: unknown`);
  return [...verdict.violations.map(({ id, message }) => `${id}: ${message}`), ...unknown];
}
