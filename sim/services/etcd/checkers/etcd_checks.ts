/**
 * What a history of etcd's API is held to, whoever judges it: `detcd check` a recorded file, a run what its own clients saw.
 *
 * The store comes first. Its check finds the one order of all operations, and with it what the store did at each revision. Every other
 * promise is a record in `historyCheckers`: what it says in reports, which histories it is about, and how it judges them. The lines of the
 * report, `detcd check`, the page and the exit code all follow from the record, so a new checker is a record here; a large one has
 * its own chapter, as watches and leases have, and one line here.
 */
import { authGuarantee, checkAuth } from './auth.ts';
import { type EtcdHistory, onFastestClock } from './history/etcd_history.ts';
import { checkLeases, leaseGuarantees } from './leases.ts';
import type { HistoryCheck, TimeText } from '../../../checkers/linearizability/report.ts';
import type { Changes } from './store/changes.ts';
import {
  checkPacked,
  checkStore,
  storeGuarantee,
  type StoreOptions,
  type StoreReport,
} from './store/check.ts';
import type { PackedHistory } from './store/packed_history.ts';
import { checkWatches, watchGuarantees } from './watches.ts';
import type { StructuredMessage } from '../../../base/message.ts';
import { createViolation, type Property, type Violation } from '../../../trace/violation.ts';
import { summaryOf } from '../../../checkers/history/messages.ts';

interface HistoryChecker {
  /** By the names under which its violations refer to them. */
  readonly guarantees: Readonly<Record<string, Property>>;
  /** Whether the history has anything in it that could break the promise. */
  readonly concerns: (history: EtcdHistory) => boolean;
  /** `changes`: of the order that the store's check found; null: there is none, or it is not known. */
  readonly judge: (
    history: EtcdHistory,
    changes: Changes | null,
    time: TimeText | undefined,
  ) => { readonly checks: readonly HistoryCheck[]; readonly violations: readonly Broken[] };
}

/** What every checker says of a violation. */
interface Broken extends StructuredMessage {
  readonly guarantee: string;
  readonly details: readonly StructuredMessage[];
  readonly atNs: number;
  /** The one that is wrong first; none where it is not about single operations. */
  readonly operations?: readonly number[];
}

/** In the order of the report. */
export const historyCheckers: readonly HistoryChecker[] = [
  {
    guarantees: { auth: authGuarantee },
    concerns: ({ auth = [] }) => auth.length > 0,
    judge({ auth = [] }, _changes, time) {
      const { checks, violations } = checkAuth(auth, time);
      return { checks, violations: violations.map((each) => ({ ...each, guarantee: 'auth' })) };
    },
  },
  {
    guarantees: watchGuarantees,
    concerns: ({ watches }) => watches.length > 0,
    judge: (history, changes, time) => checkWatches(history, changes, time),
  },
  {
    guarantees: leaseGuarantees,
    concerns: ({ operations }) => operations.some(({ input }) => input.kind === 'lease_grant'),
    judge: (history, _changes, time) =>
      checkLeases(history, { ...history.clocks, ...(time === undefined ? {} : { time }) }),
  },
];

export interface EtcdViolation extends Violation {
  /** The checker's own words, for programs. */
  readonly data: unknown;
}

export interface EtcdReport {
  /** `inapplicable`: answers carry no revisions, so that nobody can tell. */
  readonly store: StoreReport['verdict'];
  readonly checks: readonly HistoryCheck[];
  readonly violations: readonly EtcdViolation[];
}

/** `packed`: all operations of a history without leases, if they are in columns already; `history` then needs only those that are not plain. */
export function checkEtcd(history: EtcdHistory, options: StoreOptions, packed?: PackedHistory): EtcdReport {
  const store =
    packed !== undefined
      ? checkPacked(packed, history, options)
      : checkStore(onFastestClock(history, history.clocks?.fastPpm ?? 0), options, areRenewalsOpen(history));
  const checks: HistoryCheck[] = [store.check];
  const violations: EtcdViolation[] = storeViolations(store);
  const concerned = historyCheckers.filter(({ concerns }) => concerns(history));
  const changes = concerned.length === 0 ? null : store.changes();
  for (const { guarantees, judge } of concerned) {
    const found = judge(history, changes, options.time);
    checks.push(...found.checks);
    for (const each of found.violations) {
      const { guarantee, atNs, details, operations = [] } = each;
      const { id } = guarantees[guarantee] as Property;
      violations.push({ ...createViolation(id, summaryOf(each), atNs, { details, operations }), data: each });
    }
  }
  return { store: store.verdict, checks, violations };
}

/**
 * A key that goes with a lease which was just renewed is a matter of the order, and so is a lease that is there behind a renewal that found it gone.
 * Where two answers alone contradict each other the checks of leases say it better.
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
      ...createViolation(storeGuarantee.id, summaryOf(violation), atNs, { details, operations }),
      data: violation,
    },
  ];
}
