/**
 * Checks linearizability of etcd's whole store, using the revisions in its responses. The entry point is
 * `checkStore`.
 *
 * Revisions almost determine the order: each write reports the revision it produced, and each read the
 * revision it saw. It remains to check that no two writes share a revision, that the order respects real
 * time, and that a replay yields the same responses. All of that takes linear time. A search is needed only
 * for revisions that no response claims. If the members' log is known, it follows that log (commit_order.ts).
 *
 * Terms used in this directory:
 *
 * - slot: a revision, counted from the initial one. Its maker is the operation that produced it.
 * - open slot: a slot that no response claims.
 * - open operation: a write with an unknown outcome, which may have produced an open slot.
 * - bucket: the operations that observed the state at one slot.
 */
import { type EtcdHistory, grantedLease, type PersistedEntry } from '../history/etcd_history.ts';
import { linearizabilityGuarantee } from '../../../../checkers/linearizability/check.ts';
import { type Budget, describeSpentBudget } from '../../../../checkers/linearizability/model.ts';
import {
  type HistoryCheck,
  type TimeText,
  virtualTime,
} from '../../../../checkers/linearizability/report.ts';
import { CandidateOrder } from './candidate_order.ts';
import { type Changes, changesOf } from './changes.ts';
import { checkWithoutRevision, Compactions, type RealTimeClash } from './errors_and_compactions.ts';
import { type Finding, StoreExplainer, type StoreViolation, SubHistory } from './explain.ts';
import { leaseEndsOf } from './lease_ends.ts';
import { checkLeases, type LeaseClash } from './lease_order.ts';
import { comparePastReads, IndexedHistory, type PastRead, Role } from './indexed_history.ts';
import { describeMalformed } from './malformed.ts';
import { type Restrictions, StoreSearch, type StoreSearchResult, unrestricted } from './search.ts';
import { type Guess, Slots } from './slots.ts';
import { WatchConstraints } from './watched.ts';
import { msg, type StructuredMessage } from '../../../../base/message.ts';
import { counted, groupedCount, withRemark } from '../../../../checkers/history/messages.ts';

/**
 * Options of the store check. The budget is counted in steps. One step is one attempt to assign a write to a
 * revision that no response claims.
 */
export interface StoreOptions extends Budget {
  /** Formats times in messages. Default: milliseconds of virtual time. */
  readonly time?: TimeText;
  /** The revision of the empty store at the start of the history. Default: 1, as in etcd. */
  readonly initialRevision?: number;
}

export interface StoreReport {
  /**
   * The result of the check. It is `inapplicable` if some response lacks the revision that this checker
   * needs.
   */
  readonly verdict: 'linearizable' | 'violation' | 'unknown' | 'inapplicable';
  readonly check: HistoryCheck;
  readonly violation: StoreViolation | null;
  /**
   * Returns a linearization: the ids of the operations that produced or observed a revision, except for
   * serializable reads. A lease expiry has a negative id. Empty unless the history is linearizable.
   */
  readonly order: () => readonly number[];
  readonly steps: number;
  /** Every change of every key, for the watch checks. Null unless linearizable. */
  readonly changes: () => Changes | null;
}

/**
 * Checks that a history is linearizable, using the revisions in its responses. If `renewalsHold` is false,
 * lease renewals are ignored and a lease may expire at any time after its initial TTL.
 */
export function checkStore(history: EtcdHistory, options: StoreOptions, renewalsHold = false): StoreReport {
  const { time = virtualTime, initialRevision = 1, ...budget } = options;
  const plan = new IndexedHistory(renewalsHold);
  for (const operation of history.operations) plan.add(operation);
  const explainer = new StoreExplainer(plan, initialRevision, time);
  for (let i = 0; i < plan.count; i++) {
    const text = describeMalformed(plan.at(i));
    if (text === null) continue;
    const finding = explainer.impossible({ operation: i, others: [], text });
    const violation = explainer.violation(finding, { held: [i], smallest: true, isConfirmed: true });
    const check = checkOf(plan, 'violation', null);
    return { verdict: 'violation', check, violation, order: () => [], steps: 0, changes: () => null };
  }
  const { verdict, detail, steps, finding, makers } = decide(
    plan,
    history,
    explainer,
    budget,
    initialRevision,
  );
  const violation =
    finding === null ? null : explainFinding(plan, history, explainer, finding, initialRevision, time);
  return {
    verdict,
    check: checkOf(plan, verdict, detail),
    violation,
    order: () => (makers === null ? [] : linearize(plan, new Slots(plan, initialRevision), makers)),
    steps,
    changes: () => (makers === null ? null : changesOf(plan, initialRevision, makers)),
  };
}

function linearize(plan: IndexedHistory, { bucket, bucketStart }: Slots, makers: Int32Array): number[] {
  const ids: number[] = [];
  makers.forEach((maker, slot) => {
    if (slot > 0) ids.push(plan.at(maker).id);
    const observers = bucket.subarray(bucketStart[slot], bucketStart[slot + 1]);
    // They saw the same state, so only real time orders them.
    observers.sort(
      (a, b) => plan.at(a).callNs - plan.at(b).callNs || plan.at(a).callSequence - plan.at(b).callSequence,
    );
    for (const i of observers)
      if (i !== maker && plan.columns.role[i] !== Role.stale) ids.push(plan.at(i).id);
  });
  return ids;
}

type Observed = Pick<EtcdHistory, 'watches' | 'persisted'>;

interface StoreVerdict {
  readonly verdict: StoreReport['verdict'];
  readonly detail: StructuredMessage | null;
  readonly steps: number;
  /** The evidence against linearizability, if the verdict is a violation. Null otherwise. */
  readonly finding: Finding | null;
  /**
   * Per slot (revision, counted from the initial revision): the index of the operation that produced it. Null
   * unless the history is linearizable.
   */
  readonly makers: Int32Array | null;
  /** Like `makers`, as far as a search got that found a violation. -1 for the slots that it left open. */
  readonly guessed?: Int32Array;
}

function decide(
  plan: IndexedHistory,
  history: Observed,
  explainer: StoreExplainer,
  budget: Budget,
  initialRevision: number,
): StoreVerdict {
  plan.finish(history.watches);
  if (plan.lastRevision < initialRevision) plan.lastRevision = initialRevision;
  const violation = (finding: Finding, steps = 0): StoreVerdict => {
    return { verdict: 'violation', detail: null, steps, finding, makers: null };
  };
  const undecided = (
    verdict: 'unknown' | 'inapplicable',
    detail: StructuredMessage,
    steps = 0,
  ): StoreVerdict => {
    return { verdict, detail, steps, finding: null, makers: null };
  };
  if (plan.lacksRevision)
    return undecided('inapplicable', msg('store/missing-revision', 'a response carries no revision'));
  const missing = plan.lastRevision - initialRevision - plan.writes - plan.open.length;
  if (missing > 0) return violation(explainer.tooFew(missing));
  const slots = new Slots(plan, initialRevision);
  if (slots.clash === null) slots.walk();
  if (slots.clash !== null) return violation(explainer.pair(slots.clash));
  const ahead = plan.past.find((read) => isAhead(plan, read));
  if (ahead !== undefined) return violation(explainer.readAhead(ahead.by));
  for (const i of plan.unnumbered) optionalGrant(plan, slots, i);
  const compactions = new Compactions(plan, slots);
  const search = (restrictions: Restrictions, stepsMax = budget.stepsMax) =>
    searchWith(plan, slots, compactions, history, { ...budget, stepsMax }, restrictions);
  const leaseEnds = leaseEndsOf(plan, slots);
  const informed = search({ ruledOut: [], leaseEnds });
  // If the ends of leases exclude every order, an order that ignores them shows which response it
  // contradicts.
  const { found, order } =
    informed.found.verdict === 'violation' && leaseEnds.bySlot.size > 0 ? search(unrestricted) : informed;
  const { steps } = found;
  if (found.verdict === 'violation')
    return { ...violation(explainer.clash(slots, order, found), steps), guessed: found.makers };
  if (found.verdict === 'unknown') return undecided('unknown', describeSpentBudget(budget), steps);
  const outOfTime = checkWithoutRevision(plan, slots, compactions, plan.past) ?? checkRenewedTtls(plan);
  if (outOfTime !== null) return violation(explainer.impossible(outOfTime), steps);
  const makers = fittingLeases(
    plan,
    slots,
    found.makers,
    (ruledOut, stepsMax) => search({ ruledOut, leaseEnds }, stepsMax),
    budget,
  );
  if (makers === 'unknown') return undecided('unknown', describeSpentBudget(budget), steps);
  if (!(makers instanceof Int32Array)) return violation(explainer.impossible(makers), steps);
  return { verdict: 'linearizable', detail: null, steps, finding: null, makers };
}

/** Finds a renewal that returned another TTL than the lease's grant did. */
function checkRenewedTtls({ lives, operations }: IndexedHistory): RealTimeClash | null {
  for (const { holds, ttlNs } of lives.values()) {
    const [grant, renewal] = [holds[0]?.operation, holds.find(({ forNs }) => forNs !== ttlNs)?.operation];
    if (grant?.outcome.status !== 'ok' || renewal === undefined) continue;
    const { output } = grant.outcome;
    if (output.kind !== 'lease_grant' || output.lease_grant.TTL === undefined) continue;
    const text = msg('lease/wrong-ttl', 'the lease was granted with another time to live');
    return { operation: operations.indexOf(renewal), others: [operations.indexOf(grant)], text };
  }
  return null;
}

/** Each repeated search rules out one more guess, and the searches nest. This keeps the stack shallow. */
const ruledOutMax = 500;

/**
 * Finds a linearization that is also consistent with the lease operations.
 *
 * `search` assigns writes without a response to revisions (each assignment is a `Guess`), but it knows
 * only when leases had certainly ended. So it may still use a lease at a time when a client found it gone.
 * One of the guesses must then be wrong, so this function calls `search` again with each suspect guess ruled
 * out in turn.
 *
 * Returns the operation that produced each revision, the first conflict if no linearization is consistent, or
 * `unknown` if it cannot decide.
 */
function fittingLeases(
  plan: IndexedHistory,
  slots: Slots,
  first: Int32Array,
  search: (ruledOut: readonly Guess[], stepsMax: number) => SearchOutcome,
  budget: Budget,
): Int32Array | LeaseClash | 'unknown' {
  const firstClash = checkLeases(plan, slots, first);
  if (firstClash === null || firstClash === 'unknown') return firstClash ?? first;
  let left = budget.stepsMax;
  /** Returns null if no order avoids the clash. */
  const avoiding = ({ guesses }: LeaseClash, ruledOut: readonly Guess[]): Int32Array | 'unknown' | null => {
    for (const guess of guesses) {
      if (left <= 0 || ruledOut.length >= ruledOutMax || budget.isOver?.() === true) return 'unknown';
      const without = [...ruledOut, guess];
      const { found } = search(without, left);
      if (found.verdict === 'unknown') return 'unknown';
      // Every search replays the whole history, however few guesses it makes.
      left -= found.steps + plan.count;
      if (found.verdict === 'violation') continue;
      const clash = checkLeases(plan, slots, found.makers);
      if (clash === null || clash === 'unknown') return clash ?? found.makers;
      const other = avoiding(clash, without);
      if (other !== null) return other;
    }
    return null;
  };
  return avoiding(firstClash, []) ?? firstClash;
}

/** The step limit for each recheck of a part of the history while a violation is minimized. */
const explainingStepsMax = 20_000;

/**
 * Minimizes a violation. The search looks ahead, so an impossible response can make it fail at an earlier
 * revision, where it blames a bystander. If the contradiction holds without the culprit, the blame moves.
 */
function explainFinding(
  plan: IndexedHistory,
  history: Observed,
  explainer: StoreExplainer,
  finding: Finding,
  initialRevision: number,
  time: TimeText,
): StoreViolation {
  let observed = history;
  const decidePart = (part: IndexedHistory): StoreVerdict =>
    decide(
      part,
      observed,
      new StoreExplainer(part, initialRevision, time),
      { stepsMax: explainingStepsMax },
      initialRevision,
    );
  const parts = new SubHistory(plan, (part) => {
    const { verdict } = decidePart(part);
    return verdict === 'inapplicable' ? 'unknown' : verdict;
  });
  // Removed responses no longer show which open operation produced a revision, and every recheck would have
  // to search for that. So the order that explains the other responses serves as the members' log.
  if (plan.open.length > 0 && (history.persisted ?? []).length === 0) {
    const rest = parts.without(finding.culprit);
    observed = { ...history, persisted: logOf(rest, decidePart(rest), initialRevision) };
  }
  const contradiction = parts.find(finding.culprit, finding.others);
  const reduced = parts.withoutCulprit(contradiction);
  if (reduced === null) return explainer.violation(finding, contradiction);
  const part = parts.holding(reduced.held);
  const again = decidePart(part).finding;
  const blamed = reduced.held.find((i) => plan.at(i).id === part.operations[again?.culprit ?? -1]?.id);
  const culprit = blamed ?? (reduced.held.at(-1) as number);
  const general = explainer.unexplainedResponse(culprit);
  return explainer.violation(
    again === null || blamed === undefined
      ? general
      : { ...general, summary: again.summary, revision: again.revision },
    { ...reduced, held: [...reduced.held.filter((i) => i !== culprit), culprit] },
  );
}

/** Returns a log of the open operations that a search has assigned to revisions. */
function logOf(
  plan: IndexedHistory,
  { makers, guessed }: StoreVerdict,
  initialRevision: number,
): PersistedEntry[] {
  const log: PersistedEntry[] = [];
  (makers ?? guessed)?.forEach((maker, slot) => {
    if (maker >= 0 && plan.columns.role[maker] !== Role.write)
      log.push({ request: plan.at(maker).input, revision: slot + initialRevision });
  });
  return log;
}

interface SearchOutcome {
  readonly found: StoreSearchResult;
  /** The heuristic that ordered the candidate writes. Null if responses claim every revision. */
  readonly order: CandidateOrder | null;
}

/**
 * Searches for a linearization that also agrees with the watch events. If there is none, searches again
 * without the events, so that the watch checks can report the faulty watch.
 */
function searchWith(
  plan: IndexedHistory,
  slots: Slots,
  compactions: Compactions,
  history: Observed,
  budget: Budget,
  restrictions: Restrictions,
): SearchOutcome {
  const [firstOpen] = slots.open;
  const { persisted = [] } = history;
  const search = (watched: WatchConstraints | null): SearchOutcome => {
    const past = watched === null ? plan.past : [...plan.past, ...watched.reads()].sort(comparePastReads);
    const order = firstOpen === undefined ? null : new CandidateOrder(plan, slots, history.watches, past);
    const run = (log: readonly PersistedEntry[]): StoreSearchResult =>
      new StoreSearch(plan, slots, order, compactions, past, watched, log).run(budget, restrictions);
    const found = run(persisted);
    // A wrong log may have led the search astray.
    return { found: found.verdict === 'unknown' && persisted.length > 0 ? run([]) : found, order };
  };
  if (firstOpen === undefined || history.watches.length === 0) return search(null);
  const withAll = search(new WatchConstraints(history.watches, plan.table, firstOpen + slots.initial));
  if (withAll.found.verdict === 'linearizable') return withAll;
  const without = search(null);
  // If the search with watch constraints was undecided, a linearization that fits the watches may still
  // exist. Return the undecided result, so that the watches are not checked against a linearization that
  // ignores them.
  return withAll.found.verdict !== 'violation' && without.found.verdict === 'linearizable'
    ? withAll
    : without;
}

/**
 * Whether a read at an explicit revision asks for a revision that did not exist yet. A txn that writes cannot
 * read the revision that it produces.
 */
function isAhead({ columns }: IndexedHistory, { by, revision }: PastRead): boolean {
  const own = columns.role[by] === Role.write ? 1 : 0;
  return revision > (columns.revision[by] as number) - own;
}

/**
 * If operation `i` is a lease grant with no response, or with no revision in its response, records that it
 * may have created its lease at any revision that its call time allows.
 */
function optionalGrant(plan: IndexedHistory, slots: Slots, i: number): void {
  const { leases, columns } = plan;
  const operation = plan.at(i);
  const { input, outcome } = operation;
  if (columns.role[i] !== Role.unnumbered || input.kind !== 'lease_grant') return;
  if (outcome.status === 'ok' && outcome.output.kind === 'error') return;
  const lease = grantedLease(operation);
  if (lease !== null) leases.maybeGranted(leases.intern(lease), slots.initial + slots.lowestBucket(i));
}

function checkOf(
  { count, lastRevision }: IndexedHistory,
  verdict: StoreReport['verdict'],
  detail: StructuredMessage | null,
): HistoryCheck {
  const status = verdict === 'linearizable' ? 'passed' : verdict === 'violation' ? 'violated' : 'unknown';
  const size = msg('store/checked', '{operations} up to revision {lastRevision}', {
    operations: counted(count, 'operation'),
    lastRevision: groupedCount(lastRevision),
  });
  return { ...linearizabilityGuarantee, status, detail: withRemark(size, detail) };
}
