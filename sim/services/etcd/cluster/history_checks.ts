/**
 * Checks the history that a run's clients observed. Single keys are checked for linearizability by value. If
 * the workload used more of etcd's API, the whole store is also checked by revisions, watches and leases.
 *
 * A correct history is guaranteed only as long as Raft's safety holds. If disk damage voided safety during
 * the run and a check fails, only the history before that damage is checked again.
 *
 * If calls are missing from the history (`CallHistory.gaps`), a checker would blame etcd for their effects.
 * The checks that they can affect are then not applicable.
 */
import { readRaftEntry } from '../../../../core/api/raft_request.ts';
import { EntryType } from '../../../../core/raft/entry.ts';
import { mayWrite } from '../checkers/store/columns.ts';
import { authGuarantee } from '../checkers/auth.ts';
import { checkEtcd, historyCheckers } from '../checkers/etcd_checks.ts';
import type { EtcdHistory, EtcdRequest } from '../checkers/history/etcd_history.ts';
import { storeGuarantee } from '../checkers/store/check.ts';
import type { Operation } from '../../../checkers/history/operation.ts';
import type { LinearizabilityReport } from '../../../checkers/linearizability/check.ts';
import { checkLinearizability } from '../../../checkers/linearizability/keys.ts';
import { type CallHistory, etcdHistoryOf, registersOf } from '../clients/call_history.ts';
import type { BaseCluster } from './base_cluster.ts';
import { msg, type StructuredMessage } from '../../../base/message.ts';
import type { CheckResult, Property, Violation } from '../../../trace/violation.ts';

/**
 * The step limit of the linearizability search per key. Beyond it the result is "unknown", and the run does
 * not pass.
 */
const searchStepsMax = 5_000_000;

interface CheckFindings {
  readonly checks: readonly CheckResult[];
  readonly violations: readonly Violation[];
}

export interface HistoryCheckResult extends CheckFindings {
  readonly linearizations: LinearizabilityReport['linearizations'];
  /**
   * The violations found in the full history of a run in which disk damage voided Raft's safety. They are
   * reported as expected.
   */
  readonly expected: readonly Violation[];
}

/**
 * Checks the cluster's history. `safetyLostNs` is when disk damage voided Raft's safety guarantees, or -1 if
 * it never did.
 */
export function checkClusterHistory(cluster: BaseCluster, safetyLostNs: number): HistoryCheckResult {
  const registers = registersOf(cluster.history);
  const keys = checkLinearizability(registers, { stepsMax: searchStepsMax });
  const { linearizations } = keys;
  const { gaps } = cluster.history;
  const gap = gaps.get(null) ?? [...gaps.values()][0];
  const hasNoKeys = gap !== undefined && registers.length === 0;
  const ofKeys = hasNoKeys ? { checks: notApplicable(keys.checks, gap), violations: [] } : keys;
  const byKeys = limitToGuaranteed(ofKeys, safetyLostNs, () =>
    checkLinearizability(until(registers, safetyLostNs), { stepsMax: searchStepsMax }),
  );
  if (!isMoreThanKeys(cluster)) return { ...byKeys, linearizations };
  const history = wholeHistoryOf(cluster);
  const check = (part: EtcdHistory): CheckFindings =>
    gap === undefined ? checkWholeStore(part) : checkDespiteGaps(part, gaps, gap);
  const ofStore = limitToGuaranteed(check(history), safetyLostNs, () =>
    check(historyUntil(history, safetyLostNs)),
  );
  return {
    checks: [...byKeys.checks, ...ofStore.checks],
    violations: [...byKeys.violations, ...ofStore.violations],
    expected: [...byKeys.expected, ...ofStore.expected],
    linearizations,
  };
}

/** Returns the clients' calls and watches, with the commit order and the bounds of the members' clocks. */
export function wholeHistoryOf(cluster: BaseCluster): EtcdHistory {
  const { fastestPpm: fastPpm, slowestPpm: slowPpm } = cluster.injector.clocks;
  return {
    ...etcdHistoryOf(cluster.history),
    persisted: cluster.committedEntries().flatMap(({ entry, revision }) => {
      const read = entry.type === EntryType.normal ? readRaftEntry(entry.data) : null;
      const request = read?.kind === 'v3' ? (read.request as EtcdRequest) : null;
      return request !== null && mayWrite(request) ? { request, ...(revision && { revision }) } : [];
    }),
    clocks: { fastPpm, slowPpm, electionMs: cluster.world.timing.electionMs },
  };
}

/**
 * Whether to run the whole-store check. It is skipped if the workload used only single-key operations, which
 * are already checked per key. It is also skipped with imported data, because the store's initial state is
 * then unknown.
 */
function isMoreThanKeys({ history, world }: BaseCluster): boolean {
  return (history.isMoreThanKeys || history.gaps.size > 0) && world.options.imported === undefined;
}

function limitToGuaranteed(
  whole: CheckFindings,
  safetyLostNs: number,
  checkPrefix: () => CheckFindings,
): CheckFindings & { readonly expected: readonly Violation[] } {
  if (safetyLostNs < 0 || whole.violations.length === 0) return { ...whole, expected: [] };
  const before = checkPrefix();
  const checks = before.checks.map((check): CheckResult => {
    const broken = whole.checks.some(({ id, status }) => id === check.id && status === 'violated');
    if (check.status !== 'passed' || !broken) return check;
    return {
      ...check,
      status: 'not guaranteed',
      detail: msg('check/held-while-guaranteed', 'held for as long as it was guaranteed: {detail}', {
        detail: check.detail ?? '',
      }),
    };
  });
  return { checks, violations: before.violations, expected: whole.violations };
}

// --- Checking the whole store

/**
 * The step budget of the whole-store check. One step is one attempt to assign a write to a revision that no
 * response claims. A thousand steps take about 50 ms. Beyond the budget, the run is inconclusive.
 */
const storeStepsMax = 60_000;

const checkWholeStore = (history: EtcdHistory): CheckFindings =>
  checkEtcd(history, { stepsMax: storeStepsMax });

/** A missing write shifts all later revisions, so at most the check of users and roles still applies. */
function checkDespiteGaps(
  history: EtcdHistory,
  gaps: CallHistory['gaps'],
  reason: StructuredMessage,
): CheckFindings {
  const ofAuth = checkWholeStore({
    operations: [],
    watches: [],
    auth: gaps.has(null) ? [] : (history.auth ?? []),
  });
  const applicable = ofAuth.checks.filter(({ id }) => id === authGuarantee.id);
  const others = historyCheckers
    .flatMap(({ concerns, guarantees }) => (concerns(history) ? Object.values(guarantees) : []))
    .filter(({ id }) => !applicable.some((check) => check.id === id));
  return {
    checks: [...applicable, ...notApplicable([storeGuarantee, ...others], reason)],
    violations: ofAuth.violations,
  };
}

function notApplicable(properties: readonly Property[], detail: StructuredMessage): CheckResult[] {
  return properties.map(({ id, guarantee }) => ({ id, guarantee, status: 'not applicable', detail }));
}

// --- Truncating a history at a given time (calls that return after it get an unknown outcome)

function historyUntil({ operations, watches, auth = [], ...more }: EtcdHistory, ns: number): EtcdHistory {
  return {
    ...more,
    auth: until(auth, ns),
    operations: until(operations, ns),
    watches: watches
      .filter(({ callNs }) => callNs < ns)
      .map((watch) => ({ ...watch, responses: watch.responses.filter((each) => each.ns < ns) })),
  };
}

function until<Input, Output>(
  history: readonly Operation<Input, Output>[],
  ns: number,
): Operation<Input, Output>[] {
  const begun = history.filter(({ callNs }) => callNs < ns);
  return begun.map((operation) => {
    if (operation.returnNs === null || operation.returnNs < ns) return operation;
    return { ...operation, returnNs: null, returnSequence: null, outcome: { status: 'unknown' } };
  });
}
