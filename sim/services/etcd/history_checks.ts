/**
 * What the clients of a run saw, judged: single keys by their values, and, if they used more of etcd than that, the whole store by its revisions,
 * watches and leases. It is promised as long as safety is: when safety was lost on the way, a history that does not hold is judged again by
 * what had happened until then.
 */
import { checkEtcd } from './checkers/etcd_checks.ts';
import type { EtcdHistory } from './checkers/history/etcd_history.ts';
import type { Operation } from '../../checkers/history/operation.ts';
import type { LinearizabilityReport } from '../../checkers/linearizability/check.ts';
import { checkLinearizability } from '../../checkers/linearizability/keys.ts';
import { etcdHistoryOf, registersOf } from './call_history.ts';
import type { Cluster } from './cluster.ts';
import { msg } from '../../base/message.ts';
import type { CheckResult, Violation } from '../../trace/violation.ts';

/** Steps a search may take, for the registers per key; beyond, the answer is "unknown", and the run has not passed. */
const searchStepsMax = 5_000_000;

interface Found {
  readonly checks: readonly CheckResult[];
  readonly violations: readonly Violation[];
}

export interface JudgedHistory extends Found {
  readonly linearizations: LinearizabilityReport['linearizations'];
  /** What broke, but was not promised any more. */
  readonly expected: readonly Violation[];
}

/** `safetyLostNs`: -1 if it was not. */
export function judgeHistory(cluster: Cluster, safetyLostNs: number): JudgedHistory {
  const registers = registersOf(cluster.history);
  const keys = checkLinearizability(registers, { stepsMax: searchStepsMax });
  const { linearizations } = keys;
  const byKeys = promised(keys, safetyLostNs, () =>
    checkLinearizability(until(registers, safetyLostNs), { stepsMax: searchStepsMax }),
  );
  if (!isMoreThanKeys(cluster)) return { ...byKeys, linearizations };
  const { fastestPpm: fastPpm, slowestPpm: slowPpm } = cluster.injector.clocks;
  const history = { ...etcdHistoryOf(cluster.history), clocks: { fastPpm, slowPpm } };
  const ofStore = promised(judgeStore(history), safetyLostNs, () =>
    judgeStore(historyUntil(history, safetyLostNs)),
  );
  return {
    checks: [...byKeys.checks, ...ofStore.checks],
    violations: [...byKeys.violations, ...ofStore.violations],
    expected: [...byKeys.expected, ...ofStore.expected],
    linearizations,
  };
}

/** Keys by themselves are judged by their values already. Where members began on foreign data, nobody knows the store's start. */
function isMoreThanKeys({ history, world }: Cluster): boolean {
  return history.isMoreThanKeys && world.options.imported === undefined;
}

function promised(
  whole: Found,
  safetyLostNs: number,
  again: () => Found,
): Found & { readonly expected: readonly Violation[] } {
  if (safetyLostNs < 0 || whole.violations.length === 0) return { ...whole, expected: [] };
  const before = again();
  const checks = before.checks.map((check): CheckResult => {
    const broken = whole.checks.some(({ id, status }) => id === check.id && status === 'violated');
    if (check.status !== 'passed' || !broken) return check;
    return {
      ...check,
      status: 'not guaranteed',
      detail: msg('check/held-while-guaranteed', 'held as long as it was promised: {detail}', {
        detail: check.detail ?? '',
      }),
    };
  });
  return { checks, violations: before.violations, expected: whole.violations };
}

// --- the whole store

/** Attempts to fill revisions that nobody said they made; a thousand take some 50 ms. */
const storeStepsMax = 60_000;
/** So often the history is halved. */
const halvingsMax = 6;

/**
 * Where hundreds of calls have no answer there may be too many orders to find one. Then what was seen in the first half of the time is judged, and so
 * on: what holds to the end holds at any time before.
 */
function judgeStore(history: EtcdHistory): Found {
  let endNs = Math.max(0, ...history.operations.slice(-1).map(({ callNs }) => callNs));
  let judged = checkEtcd(history, { stepsMax: storeStepsMax });
  let isPartial = false;
  for (let halvings = 0; judged.store === 'unknown' && halvings < halvingsMax; halvings++) {
    endNs = Math.floor(endNs / 2);
    isPartial = true;
    judged = checkEtcd(historyUntil(history, endNs), { stepsMax: storeStepsMax });
  }
  if (!isPartial) return judged;
  const checks = judged.checks.map((check) => ({
    ...check,
    detail: msg('check/partial-history', '{detail}; only what was seen until {endNs}', {
      detail: check.detail ?? '',
      endNs,
    }),
  }));
  return { checks, violations: judged.violations };
}

// --- what was known at some time: later answers had not come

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
