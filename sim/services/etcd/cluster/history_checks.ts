/**
 * Checks the history that a run's clients observed. Single keys are checked for linearizability by value. If
 * the workload used more of etcd's API, the whole store is also checked by revisions, watches and leases.
 *
 * If calls are missing from the history (`CallHistory.gaps`), a checker would blame etcd for their effects.
 * The checks that they can affect are then not applicable.
 */
import { readRaftEntry } from '../../../../core/api/raft_request.ts';
import { EntryType } from '../../../../core/raft/entry.ts';
import type { ClientRequest } from '../../../../core/api/rpcs.ts';
import { authGuarantee } from '../checkers/auth.ts';
import { checkEtcd, historyCheckers } from '../checkers/etcd_checks.ts';
import { type EtcdHistory, isCheckedRequest } from '../checkers/history/etcd_history.ts';
import { storeGuarantee } from '../checkers/store/check.ts';
import type { LinearizabilityReport } from '../../../checkers/linearizability/check.ts';
import { checkLinearizability } from '../../../checkers/linearizability/keys.ts';
import { etcdHistoryOf, registersOf } from '../clients/call_history.ts';
import type { BaseCluster } from './base_cluster.ts';
import { type Era, historyIn, logOf } from './eras.ts';
import { describeRenumbering, renumber } from './renumbering.ts';
import { groupBy } from '../../../base/group_by.ts';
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
}

/** The statuses that one era's result imposes on the whole run, worst first. */
const decisiveStatuses = ['violated', 'unknown', 'not applicable'] as const;

/** Checks the cluster's history, separately before and after each restore. */
export function checkClusterHistory(cluster: BaseCluster): HistoryCheckResult {
  const results = cluster.eras.map((era) => checkEra(cluster, era));
  if (results.length === 1) return results[0] as HistoryCheckResult;
  const checks = groupBy(
    results.flatMap((each) => each.checks),
    ({ id }) => id,
  );
  // An era inherits calls, and with them their violations.
  const violations = groupBy(
    results.flatMap((each) => each.violations),
    ({ id, atNs }) => `${id} ${atNs}`,
  );
  return {
    checks: [...checks.values()].map((all) => {
      const [worst] = decisiveStatuses.flatMap((status) => all.filter((check) => check.status === status));
      return worst ?? (all.at(-1) as CheckResult);
    }),
    violations: [...violations.values()].map(([first]) => first),
    linearizations: results.at(-1)?.linearizations ?? [],
  };
}

function checkEra(cluster: BaseCluster, era: Era): HistoryCheckResult {
  const registers = registersOf(historyIn(era, cluster.history));
  const keys = checkLinearizability(registers, { stepsMax: searchStepsMax });
  const { linearizations } = keys;
  const { gaps } = cluster.history;
  const gap = gaps.get(null) ?? [...gaps.values()][0];
  const hasNoKeys = gap !== undefined && registers.length === 0;
  const byKeys = hasNoKeys ? { checks: notApplicable(keys.checks, gap), violations: [] } : keys;
  // Single-key operations are already checked per key.
  if (!cluster.history.isMoreThanKeys && gap === undefined) return { ...byKeys, linearizations };
  const history = wholeHistoryOf(cluster, era);
  const isImported = cluster.world.options.imported !== undefined;
  const missing = isImported
    ? msg('check/imported-store', 'the writes of the imported data are not in the history')
    : gap;
  const ofStore =
    missing === undefined
      ? checkWholeStore(history)
      : checkDespiteGaps(history, isImported || gaps.has(null), missing);
  return {
    checks: [...byKeys.checks, ...ofStore.checks],
    violations: [
      ...byKeys.violations,
      ...ofStore.violations.map((each) => ({
        ...each,
        details: [...each.details, ...describeRenumbering(era)],
      })),
    ],
    linearizations,
  };
}

/** Returns an era's calls and watches, with the commit order and the bounds of the members' clocks. */
export function wholeHistoryOf(cluster: BaseCluster, era = cluster.era): EtcdHistory {
  const { fastestPpm: fastPpm, slowestPpm: slowPpm } = cluster.injector.clocks;
  return renumber(era, {
    ...etcdHistoryOf(historyIn(era, cluster.history)),
    persisted: logOf(era, cluster.committedEntries()).flatMap(({ entry, revision }) => {
      const read = entry.type === EntryType.normal ? readRaftEntry(entry.data) : null;
      const request = read?.kind === 'v3' ? (read.request as ClientRequest) : null;
      return request !== null && isCheckedRequest(request) ? { request, ...(revision && { revision }) } : [];
    }),
    clocks: { fastPpm, slowPpm, electionMs: cluster.world.timing.electionMs },
  });
}

// --- Checking the whole store

/**
 * The step budget of the whole-store check. One step is one attempt to assign a write to a revision that no
 * response claims. A thousand steps take about 50 ms. Beyond the budget, the run is inconclusive.
 */
const storeStepsMax = 60_000;

/**
 * Checks the whole store. A history that contradicts the commit order may have too many other orders to
 * refute them all. The revisions that detcd's own members were seen to apply then settle it.
 */
export function checkWholeStore(history: EtcdHistory, stepsMax = storeStepsMax): CheckFindings {
  const report = checkEtcd(history, { stepsMax });
  const { persisted = [] } = history;
  if (report.store !== 'unknown' || persisted.every(({ revision }) => revision === undefined)) return report;
  const observed = persisted.map((entry) => ({ ...entry, isObserved: true as const }));
  const { checks, violations } = checkEtcd({ ...history, persisted: observed }, { stepsMax });
  const premise = msg(
    'check/as-applied',
    'The writes without a response are placed as the members applied them.',
  );
  return { checks, violations: violations.map((each) => ({ ...each, details: [...each.details, premise] })) };
}

/** A missing write shifts all later revisions, so at most the check of users and roles still applies. */
function checkDespiteGaps(
  history: EtcdHistory,
  mayAffectAuth: boolean,
  reason: StructuredMessage,
): CheckFindings {
  const ofAuth = checkWholeStore({
    operations: [],
    watches: [],
    auth: mayAffectAuth ? [] : (history.auth ?? []),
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
