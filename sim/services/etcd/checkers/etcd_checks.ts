/**
 * Runs all checkers on a history of etcd's API. Both `detcd check` and simulated runs use it.
 *
 * The store check runs first. It finds a linearization of all operations, and with it the store's changes at
 * each revision. Every other guarantee is an entry in `historyCheckers`. The report, `detcd check`, the
 * viewer and the exit code all derive from that list, so add an entry to add a checker.
 */
import { authGuarantee, checkAuth } from './auth.ts';
import { type EtcdHistory, onFastestClock } from './history/etcd_history.ts';
import { checkLeases, leaseGuarantees } from './leases.ts';
import { linearizabilityGuarantee } from '../../../checkers/linearizability/check.ts';
import type { HistoryCheck, TimeText } from '../../../checkers/linearizability/report.ts';
import type { Changes } from './store/changes.ts';
import { checkStore, type StoreOptions, type StoreReport } from './store/check.ts';
import { checkWatches, watchGuarantees } from './watches.ts';
import type { StructuredMessage } from '../../../base/message.ts';
import { createViolation, type Property, type Violation } from '../../../trace/violation.ts';
import { violationMessageOf } from '../../../trace/subject.ts';

interface HistoryChecker {
  /**
   * The guarantees that this checker verifies. The `guarantee` field of each of its violations is a key of
   * this record.
   */
  readonly guarantees: Readonly<Record<string, Property>>;
  /** Whether the history contains anything that this checker applies to. */
  readonly concerns: (history: EtcdHistory) => boolean;
  /**
   * Runs the checker. `changes` lists the store's changes at each revision, as reconstructed by the store's
   * linearizability check. It is null if that check found no linearization.
   */
  readonly check: (
    history: EtcdHistory,
    changes: Changes | null,
    time: TimeText | undefined,
  ) => { readonly checks: readonly HistoryCheck[]; readonly violations: readonly CheckerViolation[] };
}

/** The fields that every checker's violations have. */
interface CheckerViolation extends StructuredMessage {
  readonly guarantee: string;
  readonly details: readonly StructuredMessage[];
  readonly atNs: number;
  /** Operation ids, culprit first. Absent if no specific operation is at fault. */
  readonly operations?: readonly number[];
}

/** The checkers that run after the store check, in the order in which reports list them. */
export const historyCheckers: readonly HistoryChecker[] = [
  {
    guarantees: { auth: authGuarantee },
    concerns: ({ auth = [] }) => auth.length > 0,
    check({ auth = [] }, _changes, time) {
      const { checks, violations } = checkAuth(auth, time);
      return { checks, violations: violations.map((each) => ({ ...each, guarantee: 'auth' })) };
    },
  },
  {
    guarantees: watchGuarantees,
    concerns: ({ watches }) => watches.length > 0,
    check: (history, changes, time) => checkWatches(history, changes, time),
  },
  {
    guarantees: leaseGuarantees,
    concerns: ({ operations }) => operations.some(({ input }) => input.kind === 'lease_grant'),
    check: (history, _changes, time) =>
      checkLeases(history, { ...history.clocks, ...(time === undefined ? {} : { time }) }),
  },
];

export interface EtcdViolation extends Violation {
  /** The checker's original violation, for programmatic use. */
  readonly data: unknown;
}

export interface EtcdReport {
  /**
   * The verdict of the store's linearizability check. It is `inapplicable` if the responses carry no
   * revisions.
   */
  readonly store: StoreReport['verdict'];
  readonly order: StoreReport['order'];
  readonly checks: readonly HistoryCheck[];
  readonly violations: readonly EtcdViolation[];
}

/** Runs all checkers on an etcd history. */
export function checkEtcd(history: EtcdHistory, options: StoreOptions): EtcdReport {
  const store = checkStore(
    onFastestClock(history, history.clocks?.fastPpm ?? 0),
    options,
    areRenewalsOpen(history),
  );
  const checks: HistoryCheck[] = [store.check];
  const violations: EtcdViolation[] = storeViolations(store);
  const concerned = historyCheckers.filter(({ concerns }) => concerns(history));
  const changes = concerned.length === 0 ? null : store.changes();
  for (const { guarantees, check } of concerned) {
    const found = check(history, changes, options.time);
    checks.push(...found.checks);
    for (const each of found.violations) {
      const { guarantee, atNs, details, operations = [] } = each;
      const property = guarantees[guarantee] as Property;
      violations.push({
        ...createViolation(property, violationMessageOf(each), atNs, { details, operations }),
        data: each,
      });
    }
  }
  return { store: store.verdict, order: store.order, checks, violations };
}

/**
 * Whether the store's linearizability search must include lease renewals. Some violations show only when
 * renewals are ordered with other operations: a key expires just after a renewal, or a lease exists after a
 * renewal found it gone. Returns false if the lease checker already finds a violation, because its message is
 * clearer.
 */
function areRenewalsOpen(history: EtcdHistory): boolean {
  return (
    history.operations.some(({ input }) => input.kind === 'lease_keep_alive') &&
    checkLeases(history, { ...history.clocks }).violations.length === 0
  );
}

function storeViolations({ violation }: StoreReport): EtcdViolation[] {
  if (violation === null) return [];
  const { culprit, contradiction, atNs, details } = violation;
  const others = contradiction.filter((id) => id !== culprit);
  const operations = culprit === null ? others : [culprit, ...others];
  return [
    {
      ...createViolation(linearizabilityGuarantee, violationMessageOf(violation), atNs, {
        details,
        operations,
      }),
      data: violation,
    },
  ];
}
