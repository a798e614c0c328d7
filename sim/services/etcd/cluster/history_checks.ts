/**
 * Checks the history that a run's clients observed against the model of etcd's store, with its watches and
 * leases.
 *
 * If calls are missing from the history (`CallHistory.gaps`, or imported data), that model would blame etcd
 * for their effects. The keys that those calls cannot have written are then checked as registers.
 */
import { readRaftEntry } from '../../../../core/api/raft_request.ts';
import { EntryType } from '../../../../core/raft/entry.ts';
import type { ClientRequest } from '../../../../core/api/rpcs.ts';
import { authGuarantee } from '../checkers/auth.ts';
import { checkEtcd, type EtcdReport, historyCheckers } from '../checkers/etcd_checks.ts';
import { type EtcdHistory, isCheckedRequest, isLocalRead } from '../checkers/history/etcd_history.ts';
import { describeMalformed } from '../checkers/store/malformed.ts';
import { countText, withRemark } from '../../../checkers/history/messages.ts';
import type { KvOperation } from '../../../checkers/history/registers.ts';
import {
  linearizabilityGuarantee,
  type LinearizabilityReport,
} from '../../../checkers/linearizability/check.ts';
import { checkLinearizability } from '../../../checkers/linearizability/keys.ts';
import { etcdHistoryOf, registersOf } from '../clients/checker_histories.ts';
import type { BaseCluster } from './base_cluster.ts';
import { type Era, historyIn, logOf } from './eras.ts';
import { describeRenumbering, renumber } from './renumbering.ts';
import { msg, type StructuredMessage } from '../../../base/message.ts';
import { withUnchecked } from '../../../trace/summary/held_text.ts';
import type { CheckResult, Property, Violation } from '../../../trace/violation.ts';

/**
 * The step limit of the linearizability search per key. Beyond it the result is "unknown", and the run does
 * not pass.
 */
const searchStepsMax = 5_000_000;
/** The limit of the same search if it only adds to a failure that is already certain. */
const explainingStepsMax = 500_000;

export interface HistoryCheckResult {
  readonly checks: readonly CheckResult[];
  readonly violations: readonly Violation[];
  readonly linearizations: LinearizabilityReport['linearizations'];
}

/** The statuses that one era's result imposes on the whole run, worst first. */
const decisiveStatuses = ['violated', 'unknown', 'not applicable'] as const;

/** Checks the cluster's history, separately before and after each restore. */
export function checkClusterHistory(cluster: BaseCluster): HistoryCheckResult {
  const results = cluster.eras.map((era) => checkEra(cluster, era));
  if (results.length === 1) return results[0] as HistoryCheckResult;
  const checks = Map.groupBy(
    results.flatMap((each) => each.checks),
    ({ id }) => id,
  );
  // An era inherits calls, and with them their violations.
  const violations = Map.groupBy(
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
  const recorded = historyIn(era, cluster.history);
  const history = wholeHistoryOf(cluster, era);
  const { gaps } = cluster.history;
  const isImported = cluster.clusterState.options.imported !== undefined;
  const gap = isImported
    ? msg('check/imported-store', 'the writes of the imported data are not in the history')
    : (gaps.get(null) ?? [...gaps.values()][0]);
  if (gap !== undefined)
    return checkDespiteGaps(history, registersOf(recorded), isImported || gaps.has(null), gap);
  const { store, order, checks, violations: found } = checkWholeStore(history);
  const violations = found.map((each) => ({
    ...each,
    details: [...each.details, ...describeRenumbering(era)],
  }));
  if (store === 'linearizable') {
    // The order also has lease expiries, and the writes that stand for a revision bump.
    const ids = new Set(recorded.calls.map(({ id }) => id));
    const count = recorded.calls.filter(
      ({ request, outcome }) => outcome?.status === 'ok' && isLocalRead(request),
    ).length;
    const localReads =
      count === 1
        ? msg('check/one-serializable-read', '1 serializable read')
        : msg('check/serializable-reads', '{count} serializable reads', { count: countText(count) });
    return {
      checks: checks.map((check) =>
        count > 0 && isLinearizability(check) ? withUnchecked(check, localReads) : check,
      ),
      violations,
      linearizations: [{ key: '', operations: order().filter((id) => ids.has(id)) }],
    };
  }
  // The run does not pass. If the values of one key contradict each other, that is the clearest evidence.
  const stepsMax = store === 'violation' ? explainingStepsMax : searchStepsMax;
  const keys = checkLinearizability(registersOf(recorded), { stepsMax });
  const ofKey = keys.violations.filter(isLinearizability);
  return {
    checks: checks.map((check) =>
      ofKey.length > 0 && isLinearizability(check) ? { ...check, status: 'violated' } : check,
    ),
    violations: [...ofKey, ...violations],
    linearizations: keys.linearizations,
  };
}

function isLinearizability({ id }: Pick<Property, 'id'>): boolean {
  return id === linearizabilityGuarantee.id;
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
    clocks: { fastPpm, slowPpm, electionMs: cluster.clusterState.timing.electionMs },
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
export function checkWholeStore(history: EtcdHistory, stepsMax = storeStepsMax): EtcdReport {
  const report = checkEtcd(history, { stepsMax });
  const { persisted = [] } = history;
  if (report.store !== 'unknown' || persisted.every(({ revision }) => revision === undefined)) return report;
  const observed = persisted.map((entry) => ({ ...entry, isObserved: true as const }));
  const { violations, ...settled } = checkEtcd({ ...history, persisted: observed }, { stepsMax });
  const premise = msg(
    'check/as-applied',
    'The writes without a response are placed as the members applied them.',
  );
  return {
    ...settled,
    violations: violations.map((each) => ({ ...each, details: [...each.details, premise] })),
  };
}

/**
 * A missing write shifts all later revisions. That leaves the registers, the form of each response, and
 * perhaps users and roles.
 */
function checkDespiteGaps(
  history: EtcdHistory,
  registers: readonly KvOperation[],
  mayAffectAuth: boolean,
  reason: StructuredMessage,
): HistoryCheckResult {
  const keys = checkLinearizability(registers, { stepsMax: searchStepsMax });
  // A pass would claim too much if the registers leave operations out.
  const isPartial = registers.length === 0 || registers.length < history.operations.length;
  const ofKeys = keys.checks.map((check): CheckResult => ({
    ...check,
    status: isPartial && check.status === 'passed' ? 'not applicable' : check.status,
    detail: withRemark(check.detail, reason),
  }));
  const rest = checkWholeStore({
    operations: history.operations.filter(describeMalformed).slice(0, 1),
    watches: [],
    auth: mayAffectAuth ? [] : (history.auth ?? []),
  });
  const decided = rest.checks.filter(({ id, status }) => id === authGuarantee.id || status === 'violated');
  const others = historyCheckers.flatMap(({ concerns, guarantees }) =>
    concerns(history) ? Object.values(guarantees) : [],
  );
  return {
    checks: [...ofKeys, ...notApplicable(others, reason)].map(
      (check) => decided.find(({ id }) => id === check.id) ?? check,
    ),
    violations: [...keys.violations, ...rest.violations],
    linearizations: keys.linearizations,
  };
}

function notApplicable(properties: readonly Property[], detail: StructuredMessage): CheckResult[] {
  return properties.map(({ id, guarantee }) => ({ id, guarantee, status: 'not applicable', detail }));
}
