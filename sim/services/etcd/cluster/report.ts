/** Reports the cluster's invariants, and the liveness properties of its recovery. */
import { countText } from '../../../checkers/history/messages.ts';
import type { CheckReport } from '../../../run/scenario/service.ts';
import { msg, type StructuredMessage } from '../../../base/message.ts';
import { type CheckResult, createViolation, type Violation } from '../../../trace/violation.ts';
import type { BaseCluster, TracedViolation } from './base_cluster.ts';
import type { RecoveryResult } from './recovery.ts';
import { invariantGuarantees, type InvariantName, causeInvariants } from '../invariants/invariants.ts';

/**
 * Reports the results of the cluster's invariant and recovery checks. `end` is the result of the recovery
 * phase, or null if the final reads have not run.
 */
export function reportProperties(cluster: BaseCluster, end: RecoveryResult | null): CheckReport {
  const { atlas, safetyLostNs } = cluster.copies;
  // With more disk damage than Raft tolerates, neither progress nor convergence is guaranteed.
  const exceeded = safetyLostNs >= 0 || atlas.availabilityLost;
  const atEnd = end === null ? [] : endViolations(end, cluster.world.scheduler.nowNs);
  return {
    checks: [...invariantChecks(cluster), ...(end === null ? [] : endChecks(end, exceeded))],
    violations: [...invariantViolations(cluster.violations), ...(exceeded ? [] : atEnd)],
    expected: [...invariantViolations(cluster.expected), ...(exceeded ? atEnd : [])],
  };
}

/**
 * Converts invariant violations for the report. Those that show harm, such as a lost entry, are listed before
 * those that only explain how it happened.
 */
function invariantViolations(seen: readonly TracedViolation[]): Violation[] {
  const isCause = ({ invariant }: TracedViolation): boolean => causeInvariants.has(invariant);
  const inOrder = [...seen.filter((each) => !isCause(each)), ...seen.filter(isCause)];
  return inOrder.map(({ invariant, description, location, atNs, event }) =>
    createViolation(invariantGuarantees[invariant].id, description, atNs, {
      evidence: [event],
      ...(location && { location }),
    }),
  );
}

function timesText(count: number): StructuredMessage {
  return count === 1
    ? msg('check/once', 'once')
    : msg('check/times', '{count} times', { count: countText(count) });
}

function invariantChecks(cluster: BaseCluster): CheckResult[] {
  const { broken, brokenAsExpected, checkCounts } = cluster.world.invariants;
  return (Object.keys(invariantGuarantees) as InvariantName[]).map((key) => {
    if (checkCounts[key] + broken[key] + brokenAsExpected[key] === 0)
      return { ...invariantGuarantees[key], status: 'not exercised' };
    const status = broken[key] > 0 ? 'violated' : brokenAsExpected[key] > 0 ? 'not guaranteed' : 'passed';
    const count = broken[key] > 0 ? broken[key] : brokenAsExpected[key];
    return {
      ...invariantGuarantees[key],
      status,
      detail:
        count === 0
          ? msg('check/checked', 'checked {times}', { times: timesText(checkCounts[key]) })
          : msg('check/violated', 'violated {times}', { times: timesText(count) }),
    };
  });
}

const endGuarantees = {
  progress: {
    id: 'etcd/progress',
    guarantee:
      'After faults are healed, first for a random quorum and then for all members, a client can write and read within a bounded simulated time (liveness).',
  },
  convergence: {
    id: 'etcd/convergence',
    guarantee:
      'Once the cluster is idle, every member has applied the same entries and has the same state (etcd: equal HashKV), and every watcher has received all its events.',
  },
} as const;

function endViolations(end: RecoveryResult, atNs: number): Violation[] {
  const found: Violation[] = [];
  if (!end.checked) return found;
  const add = (id: string, description: StructuredMessage, details: readonly StructuredMessage[]): void => {
    found.push(createViolation(id, description, atNs, { details }));
  };
  if (end.stalled !== null) add(endGuarantees.progress.id, end.stalled, end.waiting);
  if (end.diverged !== null)
    add(endGuarantees.convergence.id, end.diverged, end.stalled === null ? end.waiting : []);
  return found;
}

function endChecks(end: RecoveryResult, exceeded: boolean): CheckResult[] {
  const { lost, stalled, diverged } = end;
  const without =
    lost.length === 0
      ? undefined
      : msg('convergence/excluded-members', 'excluding {members}: permanent disk damage', {
          members: lost.map((member) => `n${member}`),
        });
  return [
    { ...endGuarantees.progress, ...statusOf(stalled, end.checked, exceeded) },
    { ...endGuarantees.convergence, ...statusOf(diverged, end.checked, exceeded, without) },
  ];
}

function statusOf(
  problem: StructuredMessage | null,
  checked: boolean,
  exceeded: boolean,
  detail?: StructuredMessage,
): Pick<CheckResult, 'status' | 'detail'> {
  if (!checked)
    return {
      status: 'unknown',
      detail: msg('check/skipped', 'not checked: an invariant was violated earlier'),
    };
  if (problem === null) return { status: 'passed', ...(detail && { detail }) };
  return exceeded
    ? { status: 'not guaranteed', detail: problem }
    : { status: 'violated', ...(detail && { detail }) };
}
