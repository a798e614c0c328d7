/** Reports the cluster's invariants, the checks of its API, and the liveness properties of its recovery. */
import { requestTimeoutMsOf } from '../../../../core/limits.ts';
import { memberDefaults } from '../../../../core/server/config.ts';
import { countText } from '../../../checkers/history/messages.ts';
import type { CheckReport } from '../../../run/scenario/service.ts';
import { msg, type StructuredMessage } from '../../../base/message.ts';
import type { DiskDamage } from '../../../trace/run_info.ts';
import {
  type CheckResult,
  createViolation,
  type Property,
  type Violation,
} from '../../../trace/violation.ts';
import { apiGuarantees, type ApiReport, checkApi } from '../checkers/api/check.ts';
import type { ApiSettings } from '../checkers/api/model.ts';
import type { BaseCluster, TracedViolation } from './base_cluster.ts';
import { type Era, exchangesIn } from './eras.ts';
import type { RecoveryResult } from './recovery.ts';
import {
  causeInvariants,
  endGuarantees,
  invariantGuarantees,
  type InvariantName,
} from '../invariants/invariants.ts';
import { flagValue } from '../state/flags.ts';

/**
 * Reports the results of the cluster's invariant and recovery checks. `end` is the result of the recovery
 * phase, or null if the final reads have not run.
 */
export function reportProperties(cluster: BaseCluster, end: RecoveryResult | null): CheckReport {
  const atEnd = end === null ? [] : endViolations(end, cluster.clusterState.scheduler.nowNs);
  // The models take time, so a run in progress does without them.
  const gap = whyNoModels(cluster);
  const api = end === null || gap !== undefined ? [] : cluster.eras.map((era) => checkApiIn(cluster, era));
  const ofApi = api.flatMap(({ violations }) => violations);
  const { broken, diskEffectCounts, checkCounts } = cluster.clusterState.invariants;
  const names = Object.keys(invariantGuarantees) as InvariantName[];
  // Some properties are checked both in the members' memory and through the API.
  const properties = new Set<Property>([
    ...Object.values(invariantGuarantees),
    ...Object.values(apiGuarantees),
  ]);
  const checks = [...properties].map((property): CheckResult => {
    const name = names.find((each) => invariantGuarantees[each] === property);
    if (name === undefined && gap !== undefined)
      return { ...property, status: 'not applicable', detail: gap };
    const sum = (counts: typeof broken, more: readonly Violation[]): number =>
      (name === undefined ? 0 : counts[name]) + more.filter(({ id }) => id === property.id).length;
    const checked = api.reduce(
      (total, { counts }) => total + (counts.get(property.id) ?? 0),
      sum(checkCounts, []),
    );
    return {
      ...property,
      ...statusOfCounts(checked, sum(broken, ofApi), sum(diskEffectCounts, [])),
    };
  });
  return {
    checks: [...checks, ...(end === null ? [] : endChecks(end))],
    violations: [...invariantViolations(cluster.violations), ...ofApi, ...atEnd],
  };
}

/** Reports the damage that disk faults did to the members, or null if there was none. */
export function reportDamage({ copies, diskEffects }: BaseCluster): DiskDamage | null {
  const members = copies.damagedMembers();
  return members.length === 0 ? null : { members, effects: invariantViolations(diskEffects) };
}

function checkApiIn(cluster: BaseCluster, era: Era): ApiReport {
  const { exchanges } = cluster.clusterState;
  const all = exchangesIn(era, exchanges.all);
  const streamProblems = exchanges.streamProblems.filter(
    ({ atNs }) => era === cluster.eras.findLast(({ startNs }) => startNs <= atNs),
  );
  return checkApi({ all, streamProblems }, apiSettingsOf(cluster, era), era.start.exchanges);
}

function whyNoModels({ clusterState, history }: BaseCluster): StructuredMessage | undefined {
  return clusterState.options.imported === undefined
    ? history.gaps.get(null)
    : msg('api/imported', 'the requests that made the imported data are not known');
}

function apiSettingsOf(cluster: BaseCluster, { founders, backup }: Era): ApiSettings {
  const { clusterState, injector, copies, history } = cluster;
  const isDamaged = copies.damagedMembers().length > 0;
  const compactsItself = (clusterState.options.member?.autoCompaction?.mode ?? 'off') !== 'off';
  const limitOf = (flag: string): number | undefined => {
    const value = flagValue(clusterState.options.upstreamFlags ?? [], flag);
    return value === undefined ? undefined : Number(value);
  };
  return {
    founders: Array.from({ length: Math.max(...founders) }, (_, i) =>
      founders.includes(i + 1) ? cluster.firstIdOf(i + 1) : undefined,
    ),
    mayHaveJoined:
      isDamaged ||
      cluster.processes.slice(clusterState.options.members).some(({ incarnation }) => incarnation > 0),
    quotaBytes: clusterState.options.member?.quotaBytes ?? memberDefaults.quotaBytes,
    paddingBytes: clusterState.databaseSize?.sizeBytes,
    txnOperationsMax: limitOf('max-txn-ops'),
    requestBytesMax: limitOf('max-request-bytes'),
    learnersMax: clusterState.options.member?.learnersMax,
    tokenTtlSeconds: clusterState.knob('authTokenTtlSeconds'),
    heartbeatMs: clusterState.timing.heartbeatMs,
    electionMs: clusterState.timing.electionMs,
    commitMs: clusterState.knob('batchIntervalMs') + clusterState.timing.roundMs / 2,
    settleMs: 3 * clusterState.timing.roundMs,
    hasSnapshots: clusterState.facts.snapshotsInstalled > 0 || backup !== null,
    compactsItself,
    fastPpm: injector.clocks.fastestPpm,
    isDamaged,
    mayHashDifferently: cluster.mayHashDifferently,
    hasHiddenWrites: history.gaps.size > 0,
    hasHadFault: cluster.calm.hasHadFault,
    requestTimeoutMs: Math.min(
      clusterState.knob('requestTimeoutMs'),
      requestTimeoutMsOf(clusterState.timing.electionMs),
    ),
    rejectsLoad: clusterState.hasChanged('unappliedEntriesMax'),
    compactionBatchLimit: clusterState.knob('compactionBatchLimit'),
    compactionPauseMs: clusterState.knob('compactionPauseMs'),
    automaticCompactions: (compactsItself ? history.calls : []).flatMap(({ request, outcome, callNs }) =>
      request.kind === 'compact' && outcome === null ? { revision: request.compact.revision, callNs } : [],
    ),
    tolerates: cluster.tolerates,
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
    createViolation(invariantGuarantees[invariant], description, atNs, {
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

function statusOfCounts(
  checked: number,
  broken: number,
  diskEffects: number,
): Pick<CheckResult, 'status' | 'detail'> {
  if (broken > 0)
    return {
      status: 'violated',
      detail: msg('check/violated', 'violated {times}', { times: timesText(broken) }),
    };
  if (diskEffects > 0)
    return {
      status: 'passed',
      detail: msg('check/excluded-disks', 'excluding the members whose disks lost synced data'),
    };
  if (checked === 0) return { status: 'not exercised' };
  return { status: 'passed', detail: msg('check/checked', 'checked {times}', { times: timesText(checked) }) };
}

function endViolations(end: RecoveryResult, atNs: number): Violation[] {
  const found: Violation[] = [];
  if (!end.checked) return found;
  const add = (
    property: Property,
    description: StructuredMessage,
    details: readonly StructuredMessage[],
  ): void => {
    found.push(createViolation(property, description, atNs, { details }));
  };
  if (end.stalled !== null) add(endGuarantees.progress, end.stalled, end.waiting);
  if (end.diverged !== null)
    add(endGuarantees.convergence, end.diverged, end.stalled === null ? end.waiting : []);
  return found;
}

function endChecks(end: RecoveryResult): CheckResult[] {
  const { lost, stalled, diverged } = end;
  const without =
    lost.length === 0
      ? undefined
      : msg('convergence/excluded-members', 'excluding {members}: permanent disk damage', {
          members: lost.map((member) => `n${member}`),
        });
  return [
    { ...endGuarantees.progress, ...statusOf(stalled, end.checked) },
    { ...endGuarantees.convergence, ...statusOf(diverged, end.checked, without) },
  ];
}

function statusOf(
  problem: StructuredMessage | null,
  checked: boolean,
  detail?: StructuredMessage,
): Pick<CheckResult, 'status' | 'detail'> {
  if (!checked)
    return {
      status: 'unknown',
      detail: msg('check/skipped', 'not checked: an invariant was violated earlier'),
    };
  return { status: problem === null ? 'passed' : 'violated', ...(detail && { detail }) };
}
