/**
 * Linearizability of etcd's whole store, by the revisions that its answers carry: `checkStore`.
 *
 * A revision counts the changes of the store, so that answers nearly tell the order by themselves: each write names the revision that it made,
 * each read the one that it saw. What is left to check is that no two writes made the same one, that real time agrees with the order, and that a
 * replay gives the same answers. All of that is linear in the history. Only revisions that no answer names have to be searched for.
 */
import { type EtcdHistory, grantedLease } from '../history/etcd_history.ts';
import { type Budget, spentText } from '../../../../checkers/linearizability/model.ts';
import {
  type HistoryCheck,
  type TimeText,
  virtualTime,
} from '../../../../checkers/linearizability/report.ts';
import { type CandidateOrder, orderCandidates } from './candidate_order.ts';
import { type Changes, changesOf } from './changes.ts';
import { Role } from './columns.ts';
import { checkWithoutRevision, Compactions } from './errors_and_compactions.ts';
import { type Finding, StoreExplainer, type StoreViolation, SubHistory } from './explain.ts';
import { checkLeases, type LeaseClash } from './lease_order.ts';
import { comparePastReads, PackedHistory, type PastRead } from './packed_history.ts';
import { type Guess, StoreSearch, type StoreSearchResult } from './search.ts';
import { Slots } from './slots.ts';
import { Watched } from './watched.ts';
import { msg, type StructuredMessage } from '../../../../base/message.ts';
import { counted, groupedCount, withRemark } from '../../../../checkers/history/messages.ts';

export const storeGuarantee = {
  id: 'store/linearizability',
  guarantee:
    'All answers are those of one order of all operations on all keys, in which revisions count the changes and nothing moves before its call or behind its answer (etcd: KV API guarantees, strict serializability).',
} as const;

/** Steps are attempts to fill revisions that nobody said they made. */
export interface StoreOptions extends Budget {
  /** How sentences tell times; milliseconds unless told. */
  readonly time?: TimeText;
  /** Revision of the empty store that the history begins with; etcd's is 1. */
  readonly initialRevision?: number;
}

export interface StoreReport {
  /** `inapplicable`: an answer carries no revision, so that this check can't tell. */
  readonly verdict: 'linearizable' | 'violation' | 'unknown' | 'inapplicable';
  readonly check: HistoryCheck;
  readonly violation: StoreViolation | null;
  /** Ids of the operations that made the revisions from the first on; -1 - n for a lease that ran out. Empty unless linearizable. */
  readonly order: () => readonly number[];
  readonly steps: number;
  /** Every change of every key, for the checks of watches; null unless linearizable. */
  readonly changes: () => Changes | null;
}

/** Judges a history by revisions. `renewalsHold`: else a lease may run out at any time after that of its grant. */
export function checkStore(history: EtcdHistory, options: StoreOptions, renewalsHold = false): StoreReport {
  const packed = new PackedHistory(history.operations.length, renewalsHold);
  for (const operation of history.operations) packed.add(operation);
  return checkPacked(packed, history, options);
}

/** The same for a history that was packed while it was recorded or read; `history` holds what else was seen. */
export function checkPacked(
  plan: PackedHistory,
  history: Observed,
  { time = virtualTime, initialRevision = 1, ...budget }: StoreOptions,
): StoreReport {
  const explainer = new StoreExplainer(plan, initialRevision, time);
  const { verdict, detail, steps, finding, makers } = judge(
    plan,
    history,
    explainer,
    budget,
    initialRevision,
  );
  const violation = finding === null ? null : explained(plan, history, explainer, finding, initialRevision);
  return {
    verdict,
    check: checkOf(plan, verdict, detail),
    violation,
    order: () => Array.from(makers?.subarray(1) ?? [], (i) => plan.columns.id[i] as number),
    steps,
    changes: () => (makers === null ? null : changesOf(plan, initialRevision, makers)),
  };
}

type Observed = Pick<EtcdHistory, 'watches' | 'persisted'>;

interface Judged {
  readonly verdict: StoreReport['verdict'];
  readonly detail: StructuredMessage | null;
  readonly steps: number;
  /** Of a violation. */
  readonly finding: Finding | null;
  /** Per slot the operation that made it; null unless linearizable. */
  readonly makers: Int32Array | null;
}

function judge(
  plan: PackedHistory,
  history: Observed,
  explainer: StoreExplainer,
  budget: Budget,
  initialRevision: number,
): Judged {
  plan.finish(history.watches);
  if (plan.lastRevision < initialRevision) plan.lastRevision = initialRevision;
  const violation = (finding: Finding, steps = 0): Judged => {
    return { verdict: 'violation', detail: null, steps, finding, makers: null };
  };
  const undecided = (verdict: 'unknown' | 'inapplicable', detail: StructuredMessage, steps = 0): Judged => {
    return { verdict, detail, steps, finding: null, makers: null };
  };
  if (plan.withoutRevision >= 0)
    return undecided(
      'inapplicable',
      msg('store/missing-revision', 'an answer carries no revision, or one that is too large'),
    );
  const missing = plan.lastRevision - initialRevision - plan.writes - plan.open.length;
  if (missing > 0) return violation(explainer.tooFew(missing));
  const slots = new Slots(plan, initialRevision);
  if (slots.clash === null) slots.walk();
  if (slots.clash !== null) return violation(explainer.pair(slots.clash));
  const ahead = plan.past.find((read) => isAhead(plan, read));
  if (ahead !== undefined) return violation(explainer.readAhead(ahead.by));
  for (const i of plan.unnumbered) optionalGrant(plan, slots, i);
  const compactions = new Compactions(plan, slots);
  const search = (ruledOut: readonly Guess[]) =>
    searchWith(plan, slots, compactions, history, budget, ruledOut);
  const { found, order } = search([]);
  if (found === null)
    return undecided('unknown', msg('store/too-many-unknown', 'too many operations without an answer'));
  const { steps } = found;
  if (found.verdict === 'violation') return violation(explainer.clash(slots, order, found), steps);
  if (found.verdict === 'unknown') return undecided('unknown', spentText(budget), steps);
  const outOfTime = checkWithoutRevision(plan, slots, compactions, plan.past);
  if (outOfTime !== null) return violation(explainer.outOfTime(outOfTime), steps);
  const makers = fittingLeases(plan, slots, found.makers, search);
  if (makers === 'unknown')
    return undecided(
      'unknown',
      msg('store/too-many-unknown', 'too many operations without an answer'),
      steps,
    );
  if (!(makers instanceof Int32Array)) return violation(explainer.outOfTime(makers), steps);
  return { verdict: 'linearizable', detail: null, steps, finding: null, makers };
}

const searchesMax = 16;

/**
 * The search knows nothing of refusals: it may let a lease delete a key when somebody had found that lease gone. Then one of the guesses on which
 * the clash rests is wrong, and it is asked for an order without each in turn. Returns the makers of one that fits; what is wrong with the first
 * only if it is certain that none does.
 */
function fittingLeases(
  plan: PackedHistory,
  slots: Slots,
  first: Int32Array,
  search: (ruledOut: readonly Guess[]) => Searched,
): Int32Array | LeaseClash | 'unknown' {
  let searches = 0;
  const fitting = (makers: Int32Array, ruledOut: readonly Guess[]): Int32Array | LeaseClash | 'unknown' => {
    const clash = checkLeases(plan, slots, makers);
    if (clash === null || clash === 'unknown') return clash ?? makers;
    for (const guess of clash.guesses) {
      const without = [...ruledOut, guess];
      const found = ++searches > searchesMax ? null : search(without).found;
      if (found === null || found.verdict === 'unknown') return 'unknown';
      if (found.verdict === 'violation') continue;
      const other = fitting(found.makers, without);
      if (other === 'unknown' || other instanceof Int32Array) return other;
    }
    return clash;
  };
  return fitting(first, []);
}

/** Steps for one question of an explanation. */
const explainingStepsMax = 20_000;

function explained(
  plan: PackedHistory,
  history: Observed,
  explainer: StoreExplainer,
  finding: Finding,
  initialRevision: number,
): StoreViolation {
  const parts = new SubHistory(
    plan,
    (packed) => {
      const words = new StoreExplainer(packed, initialRevision, virtualTime);
      const { verdict } = judge(packed, history, words, { stepsMax: explainingStepsMax }, initialRevision);
      return verdict === 'inapplicable' ? 'unknown' : verdict;
    },
    finding.culprit,
  );
  return explainer.violation(finding, parts.find(finding.others));
}

interface Searched {
  /** Null: too much to list. */
  readonly found: StoreSearchResult | null;
  /** Null: no revision is open, or there is too much to list. */
  readonly order: CandidateOrder | null;
}

/**
 * Searches with all that watchers heard. If nothing explains that, then without what they heard beyond the changes: whether that was
 * a mistake of the watch is for the checks of watches to say.
 */
function searchWith(
  plan: PackedHistory,
  slots: Slots,
  compactions: Compactions,
  history: Observed,
  budget: Budget,
  ruledOut: readonly Guess[],
): Searched {
  const [firstOpen] = slots.open;
  const search = (watched: Watched | null): Searched => {
    const past = watched === null ? plan.past : [...plan.past, ...watched.reads()].sort(comparePastReads);
    const order = firstOpen === undefined ? null : orderCandidates(plan, slots, history, past);
    if (firstOpen !== undefined && order === null) return { found: null, order };
    return {
      found: new StoreSearch(plan, slots, order, compactions, past, watched).run(budget, ruledOut),
      order,
    };
  };
  if (firstOpen === undefined || history.watches.length === 0) return search(null);
  const withAll = search(new Watched(history.watches, plan.table, firstOpen + slots.initial));
  if (withAll.found?.verdict === 'linearizable') return withAll;
  const without = search(null);
  // An order that fits the watchers may be among those that were not tried: no watch is to be held against another one.
  return withAll.found?.verdict !== 'violation' && without.found?.verdict === 'linearizable'
    ? withAll
    : without;
}

/** A read of a revision that was not there yet: a write's own is not there for its reads. */
function isAhead({ columns }: PackedHistory, { by, revision }: PastRead): boolean {
  const own = columns.role[by] === Role.write ? 1 : 0;
  return revision > (columns.revision[by] as number) - own;
}

/** A grant that names no revision, or has no answer, may have made its lease from the first moment on that real time allows. */
function optionalGrant(plan: PackedHistory, slots: Slots, i: number): void {
  const { leases, columns } = plan;
  const operation = plan.at(i);
  const { input, outcome } = operation;
  if (columns.role[i] !== Role.unnumbered || input.kind !== 'lease_grant') return;
  if (outcome.status === 'ok' && outcome.output.kind === 'error') return;
  const lease = grantedLease(operation);
  if (lease !== null) leases.maybeGranted(leases.intern(lease), slots.initial + slots.lowestBucket(i));
}

function checkOf(
  { count, lastRevision }: PackedHistory,
  verdict: StoreReport['verdict'],
  detail: StructuredMessage | null,
): HistoryCheck {
  const status = verdict === 'linearizable' ? 'passed' : verdict === 'violation' ? 'violated' : 'unknown';
  const size = msg('store/checked', '{operations} up to revision {lastRevision}', {
    operations: counted(count, 'operation'),
    lastRevision: groupedCount(lastRevision),
  });
  return { ...storeGuarantee, status, detail: withRemark(size, detail) };
}
