/** Reports the cluster's invariants, and the liveness properties of its recovery. */
import { countText } from '../../checkers/history/messages.ts';
import type { CheckReport } from '../../run/service.ts';
import { msg, type StructuredMessage } from '../../base/message.ts';
import { type CheckResult, createViolation, type Violation } from '../../trace/violation.ts';
import type { Cluster, SeenViolation } from './cluster.ts';
import type { Finale } from './recovery.ts';
import { invariantGuarantees, type InvariantName, reasonInvariants } from './invariants.ts';

/** `end` is null before the final reads. */
export function reportProperties(cluster: Cluster, end: Finale | null): CheckReport {
  const { atlas, safetyLostNs } = cluster.faultSchedule.copies;
  // With more disk damage than Raft tolerates, neither progress nor convergence is guaranteed.
  const exceeded = safetyLostNs >= 0 || atlas.availabilityLost;
  const atEnd = end === null ? [] : endViolations(end, cluster.world.scheduler.nowNs);
  return {
    checks: [...invariantChecks(cluster), ...(end === null ? [] : endChecks(end, exceeded))],
    violations: [...invariantViolations(cluster.violations), ...(exceeded ? [] : atEnd)],
    expected: [...invariantViolations(cluster.expected), ...(exceeded ? atEnd : [])],
  };
}

/** Effects, such as a lost entry, come before the violations that explain them. */
function invariantViolations(seen: readonly SeenViolation[]): Violation[] {
  const isReason = ({ invariant }: SeenViolation): boolean => reasonInvariants.has(invariant);
  const inOrder = [...seen.filter((each) => !isReason(each)), ...seen.filter(isReason)];
  return inOrder.map(({ invariant, description, atNs, event }) =>
    createViolation(invariantGuarantees[invariant].id, description, atNs, { evidence: [event] }),
  );
}

function timesText(count: number): StructuredMessage {
  return count === 1
    ? msg('check/once', 'once')
    : msg('check/times', '{count} times', { count: countText(count) });
}

function invariantChecks(cluster: Cluster): CheckResult[] {
  const { broken, brokenAsExpected, looked } = cluster.world.invariants;
  return (Object.keys(invariantGuarantees) as InvariantName[]).map((key) => {
    const status = broken[key] > 0 ? 'violated' : brokenAsExpected[key] > 0 ? 'not guaranteed' : 'passed';
    const count = broken[key] > 0 ? broken[key] : brokenAsExpected[key];
    return {
      ...invariantGuarantees[key],
      status,
      detail:
        count === 0
          ? msg('check/checked', 'checked {times}', { times: timesText(looked[key]) })
          : msg('check/violated', 'broken {times}', { times: timesText(count) }),
    };
  });
}

const endGuarantees = {
  progress: {
    id: 'etcd/progress',
    guarantee:
      'When the faults have ended, at first for a random quorum alone and then for all, a client can write and read within a bounded virtual time (liveness).',
  },
  convergence: {
    id: 'etcd/convergence',
    guarantee:
      'When all is quiet, every member has applied the same entries and has the same state (etcd: equal HashKV), and every watcher was handed all of it.',
  },
} as const;

function endViolations(end: Finale, atNs: number): Violation[] {
  const found: Violation[] = [];
  if (!end.judged) return found;
  const add = (id: string, description: StructuredMessage, details: readonly StructuredMessage[]): void => {
    found.push(createViolation(id, description, atNs, { details }));
  };
  if (end.stalled !== null) add(endGuarantees.progress.id, end.stalled, end.waiting);
  if (end.diverged !== null)
    add(endGuarantees.convergence.id, end.diverged, end.stalled === null ? end.waiting : []);
  return found;
}

function endChecks(end: Finale, exceeded: boolean): CheckResult[] {
  const { lost, stalled, diverged } = end;
  const without =
    lost.length === 0
      ? undefined
      : msg('convergence/excluded-members', 'without {members}: disk damaged for good', {
          members: lost.map((member) => `n${member}`),
        });
  return [
    { ...endGuarantees.progress, ...statusOf(stalled, end.judged, exceeded) },
    { ...endGuarantees.convergence, ...statusOf(diverged, end.judged, exceeded, without) },
  ];
}

function statusOf(
  fault: StructuredMessage | null,
  judged: boolean,
  exceeded: boolean,
  detail?: StructuredMessage,
): Pick<CheckResult, 'status' | 'detail'> {
  if (!judged)
    return { status: 'unknown', detail: msg('check/skipped', 'not judged: an invariant had broken before') };
  if (fault === null) return { status: 'passed', ...(detail && { detail }) };
  return exceeded
    ? { status: 'not guaranteed', detail: fault }
    : { status: 'violated', ...(detail && { detail }) };
}
