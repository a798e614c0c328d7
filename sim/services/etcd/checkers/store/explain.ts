/**
 * Explains a store violation with a one-line summary and the smallest set of operations that contradict each
 * other.
 */
import type { ByteString } from '../../../../../core/base/bytes.ts';
import { type EtcdOperation, type EtcdRequest, inRange } from '../history/etcd_history.ts';
import { drawnMax } from '../../../../checkers/linearizability/explanation.ts';
import { minimize } from '../../../../checkers/linearizability/minimize.ts';
import type { TimeText } from '../../../../checkers/linearizability/report.ts';
import type { CandidateOrder } from './candidate_order.ts';
import { hasWritten } from './writes.ts';
import type { RealTimeClash } from './errors_and_compactions.ts';
import { IndexedHistory, Role } from './indexed_history.ts';
import type { StoreSearchResult } from './search.ts';
import { type PairClash, returnedBefore, type Slots } from './slots.ts';
import { StoreFormatter } from './formatter.ts';
import { msg, type StructuredMessage } from '../../../../base/message.ts';
import { counted, indented } from '../../../../checkers/history/messages.ts';
import { about } from '../../../../trace/subject.ts';

/** A violation of store linearizability: messages for people, and operation ids for the viewer. */
export interface StoreViolation extends StructuredMessage {
  readonly details: readonly StructuredMessage[];
  readonly atNs: number;
  /** The id of the operation that cannot be linearized. Null if no single operation is at fault. */
  readonly culprit: number | null;
  /** The revision at which the violation occurs, or null if it concerns no particular revision. */
  readonly revision: number | null;
  /** Operations that contradict each other regardless of the other responses. The culprit comes last. */
  readonly contradiction: readonly number[];
  /**
   * False if minimization was cut short or was inconclusive, so that a smaller set of contradicting
   * operations may exist.
   */
  readonly smallest: boolean;
  /**
   * The ids of the writes without a response that the checker tried, and rejected, as the source of
   * `revision`.
   */
  readonly possible: readonly number[];
  /**
   * The real-time order among the contradicting operations: operation `before` returned before operation
   * `after` was called. Empty if there are too many operations to draw.
   */
  readonly edges: readonly { readonly before: number; readonly after: number }[];
}

/** A violation before it is minimized. Operations are identified by index. */
export interface Finding {
  readonly summary: StructuredMessage;
  /**
   * The index of the operation that cannot be linearized. It is -1 if the violation is caused by a watch, or
   * cannot be blamed on a single operation.
   */
  readonly culprit: number;
  /** Operations whose times or responses contradict the culprit's. */
  readonly others: readonly number[];
  /** Writes whose effects the culprit contradicts. */
  readonly writers: readonly number[];
  readonly revision: number | null;
  readonly possible: readonly number[];
}

const possibleMax = 6;

function moreOperations(count: number): StructuredMessage {
  return msg('history/more-operations', '  and {others}', { others: counted(count, 'other') });
}

export class StoreExplainer {
  private readonly plan: IndexedHistory;
  private readonly initial: number;
  private readonly formatter: StoreFormatter;

  constructor(plan: IndexedHistory, initial: number, time: TimeText) {
    this.plan = plan;
    this.initial = initial;
    this.formatter = new StoreFormatter(time);
  }

  private operation(i: number): EtcdOperation {
    return this.plan.at(i);
  }

  /**
   * Builds the reported violation from a finding and the minimized set of operations that contradict each
   * other.
   */
  violation(
    { summary, culprit, writers, revision, possible }: Finding,
    { held: found, smallest }: Contradiction,
  ): StoreViolation {
    const effects = writers.filter((i, at) => !found.includes(i) && writers.indexOf(i) === at);
    const held = [...effects, ...found].map((i) => this.operation(i));
    const last = held.at(-1);
    const isDrawn = held.length <= drawnMax;
    const size = msg('history/contradiction-size', '{heading} {operations}:', {
      heading: smallest
        ? msg('history/smallest-contradiction', 'The smallest contradiction has')
        : msg('history/contradiction', 'A contradiction has'),
      operations: counted(held.length, 'operation'),
    });
    return {
      ...summary,
      details: [
        ...(held.length > 1 ? [size] : []),
        ...held.slice(-drawnMax).map((each) => indented(this.formatter.line(each))),
        ...(isDrawn ? [] : [moreOperations(held.length - drawnMax)]),
        ...(possible.length > 0
          ? [
              msg(
                'store/candidates',
                'These operations could have produced it, but each conflicts with the state that it or another operation requires:',
              ),
            ]
          : []),
        ...possible.slice(0, possibleMax).map((i) => indented(this.formatter.line(this.operation(i)))),
        ...(possible.length > possibleMax ? [moreOperations(possible.length - possibleMax)] : []),
      ],
      atNs: last === undefined ? 0 : (last.returnNs ?? last.callNs),
      culprit: culprit >= 0 ? this.operation(culprit).id : null,
      revision,
      contradiction: held.map(({ id }) => id),
      smallest,
      possible: possible.map((i) => this.operation(i).id),
      edges: (isDrawn ? held : []).flatMap((before) =>
        held
          .filter((after) => returnedBefore(before, after))
          .map((after) => ({ before: before.id, after: after.id })),
      ),
    };
  }

  private finding(
    summary: StructuredMessage,
    culprit: number,
    others: readonly number[],
    revision: number | null,
    possible: readonly number[] = [],
  ): Finding {
    return { summary, culprit, others, writers: [], revision, possible };
  }

  /** Blames an operation whose response contradicts the others in a way that no other finding describes. */
  unexplainedResponse(i: number): Finding {
    const summary = msg(
      'store/unexplained-response',
      '{operation}: no order of the operations explains this response',
      {
        operation: this.formatter.name(this.operation(i)),
      },
    );
    return this.finding(summary, i, [], null);
  }

  /** Reports that more revisions were observed than the operations can have produced. */
  tooFew(missing: number): Finding {
    const { lastRevision, lastSeenBy } = this.plan;
    const observerName =
      lastSeenBy < 0
        ? msg('store/watcher-subject', 'A watcher')
        : this.formatter.name(this.operation(lastSeenBy));
    const made = counted(this.plan.writes + this.plan.open.length, 'operation');
    const late = this.beganLate()
      ? msg('store/must-start-empty', '. A history has to begin with an empty store')
      : '';
    return this.finding(
      msg(
        'store/too-many-revisions',
        '{observer} saw revision {lastRevision}, but no more than {operations} can have changed the store since revision {initial}: {revisions} cannot be explained{hint}',
        {
          observer: observerName,
          lastRevision,
          operations: made,
          initial: this.initial,
          revisions: counted(missing, 'revision'),
          hint: late,
        },
      ),
      lastSeenBy,
      [],
      lastRevision,
    );
  }

  /**
   * Whether the store was already in use when the history began. That is the case if the lowest revision in
   * any response is too high for the writes without a response to account for.
   */
  private beganLate(): boolean {
    const { columns, open } = this.plan;
    let lowest = Infinity;
    for (const revision of columns.revision) if (revision > 0 && revision < lowest) lowest = revision;
    return lowest - 1 > this.initial + open.length;
  }

  pair({ kind, first, second }: PairClash): Finding {
    const { formatter, plan } = this;
    const [a, b] = [this.operation(first), this.operation(second)];
    const [x, y] = [plan.columns.revision[first] as number, plan.columns.revision[second] as number];
    if (kind === 'same revision') {
      const summary = about('duplicateRevision').msg(
        'store/duplicate-revision',
        '{first} and {second} both got revision {revision}',
        {
          first: formatter.name(a),
          second: formatter.name(b),
          revision: x,
        },
      );
      // Report `first` as a writer, so that it appears in the explanation even if minimization drops its
      // response.
      return { ...this.finding(summary, second, [first], x), writers: [first] };
    }
    if (kind === 'initial revision') {
      const verb =
        plan.columns.role[first] === Role.write ? msg('store/got', 'got') : msg('store/saw', 'saw');
      const summary = msg(
        'store/before-initial-revision',
        '{operation} {verb} revision {revision}, but the store began empty at revision {initial}',
        { operation: formatter.name(a), verb, revision: x, initial: this.initial },
      );
      return this.finding(summary, first, [], x);
    }
    const summary = about('regressedRevision').msg(
      'store/revision-regressed',
      '{operation} returned revision {revision} although it began at {time}, after {earlier} had returned revision {earlierRevision} at {returnTime}',
      {
        operation: formatter.name(b),
        revision: y,
        time: formatter.time(b.callNs),
        earlier: formatter.name(a),
        earlierRevision: x,
        returnTime: formatter.returned(a),
      },
    );
    return this.finding(summary, second, [first], y);
  }

  readAhead(i: number): Finding {
    const revision = this.plan.columns.revision[i] as number;
    const summary = msg(
      'store/unexpected-success',
      '{operation} succeeded although the store was at revision {revision}',
      { operation: this.formatter.name(this.operation(i)), revision },
    );
    return this.finding(summary, i, [], revision);
  }

  impossible({ operation, others, text }: RealTimeClash): Finding {
    return this.finding(
      msg('store/impossible-outcome', '{operation}: but {reason}', {
        operation: this.formatter.name(this.operation(operation)),
        reason: text,
      }),
      operation,
      others,
      null,
    );
  }

  clash(slots: Slots, order: CandidateOrder | null, { clash, tried }: StoreSearchResult): Finding {
    if (clash === null || clash.operation < 0)
      return this.unexplainedRevision(slots, order, clash?.slot ?? 0, tried);
    const culprit = this.operation(clash.operation);
    const writers = clash.key === null ? [] : this.writersOf(clash.key, slots, clash.slot, culprit);
    const summary = msg('store/state-mismatch', '{operation}: but {reason}', {
      operation: this.formatter.name(culprit),
      reason: clash.text,
    });
    return {
      ...this.finding(summary, clash.operation, [], clash.slot + slots.initial),
      writers: writers.filter((i) => i !== clash.operation),
    };
  }

  /**
   * Returns the writes to show when the response of `culprit` disagrees with the state of `key`. They are the
   * last known write of the key up to `slot`, and the write whose mod revision the response reports.
   */
  private writersOf(key: ByteString, slots: Slots, slot: number, culprit: EtcdOperation): number[] {
    const found: number[] = [];
    for (let s = slot; s > 0; s--) {
      const owner = slots.owner[s] as number;
      if (owner < 0 || this.operation(owner) === culprit || !changes(this.operation(owner).input, key))
        continue;
      found.push(owner);
      break;
    }
    const { outcome } = culprit;
    const output = outcome.status === 'ok' ? outcome.output : null;
    const pair = output?.kind === 'range' ? output.range.kvs.find((each) => each.key === key) : undefined;
    const named = slots.owner[(pair?.mod_revision ?? this.initial) - slots.initial] ?? -1;
    if (named >= 0) found.push(named);
    return found;
  }

  /** Reports a revision that no operation can have produced. */
  private unexplainedRevision(
    slots: Slots,
    order: CandidateOrder | null,
    slot: number,
    list: readonly number[],
  ): Finding {
    const { formatter, plan } = this;
    const revision = slot + slots.initial;
    const observer = order?.candidates.unexplainedObserver(slot) ?? -1;
    if (observer >= 0) {
      const summary = msg(
        'store/unexplained-write',
        '{operation}: but no operation can have written that at revision {revision}',
        { operation: formatter.name(this.operation(observer)), revision },
      );
      return this.finding(summary, observer, [], revision);
    }
    const bucket = Array.from(
      slots.bucket.subarray(slots.bucketStart[slot] as number, slots.bucketStart[slot + 1] as number),
    );
    const witness = bucket.find((i) => plan.columns.role[i] !== Role.revoke) ?? this.firstAfter(slots, slot);
    const tried = list.flatMap((entry) =>
      entry >= 0 ? [entry] : (order?.candidates.classes[~entry]?.members.slice(0, 1) ?? []),
    );
    const observerName =
      witness < 0 ? msg('store/watcher', 'a watcher') : formatter.name(this.operation(witness));
    const why =
      tried.length === 0
        ? msg('store/no-candidate', 'no operation without a response fits there')
        : msg('store/no-candidate-fits', 'none of the operations without a response fits there');
    return this.finding(
      msg(
        'store/unexplained-revision',
        'No operation can have produced revision {revision}, which {observer} had reached: no response claims it, and {reason}',
        { revision, observer: observerName, reason: why },
      ),
      witness,
      [],
      revision,
      tried,
    );
  }

  private firstAfter(slots: Slots, slot: number): number {
    for (let s = slot + 1; s <= slots.count; s++) {
      if ((slots.owner[s] as number) >= 0) return slots.owner[s] as number;
      const at = slots.bucketStart[s] as number;
      if (at < (slots.bucketStart[s + 1] as number)) return slots.bucket[at] as number;
    }
    return this.plan.lastSeenBy;
  }
}

function changes(input: EtcdRequest, key: ByteString): boolean {
  if (input.kind === 'put') return input.put.key === key;
  if (input.kind === 'delete_range')
    return inRange(key, input.delete_range.key, input.delete_range.range_end);
  if (input.kind !== 'txn') return false;
  return [...input.txn.success, ...input.txn.failure].some((each) => changes(each, key));
}

export interface Contradiction {
  /**
   * Indexes of operations whose responses and times contradict each other regardless of the rest. The culprit
   * comes last.
   */
  readonly held: readonly number[];
  /**
   * False if minimization was cut short or was inconclusive, so that a smaller set of contradicting
   * operations may exist.
   */
  readonly smallest: boolean;
  /** False if no check showed that `held` is a contradiction. It then holds only the suspects. */
  readonly isConfirmed: boolean;
}

/** Decides whether a subset of a history is linearizable. */
type SubHistoryChecker = (part: IndexedHistory) => 'linearizable' | 'violation' | 'unknown';

/** Longer histories are not minimized, because rechecking them would take too long. */
const operationsMax = 200_000;

/** About as many rechecks as it takes to find a few operations among thousands. */
const rechecksToBisect = 100;

/** The keys that a request names. For a range, that is its first key. */
function keysOf(input: EtcdRequest): ByteString[] {
  if (input.kind === 'put') return [input.put.key];
  if (input.kind === 'range') return [input.range.key];
  if (input.kind === 'delete_range') return [input.delete_range.key];
  if (input.kind !== 'txn') return [];
  const { compare, success, failure } = input.txn;
  return [...compare.map(({ key }) => key), ...success.flatMap(keysOf), ...failure.flatMap(keysOf)];
}

/**
 * Minimizes a violation by removing operations as long as the history remains non-linearizable. A removed
 * write loses its response and its times, but keeps its effect at its revision, so that reads of its value
 * stay valid. Operations without a response are always kept. So are the operations after the culprit:
 * without them, the revisions that concurrent writes and watchers saw would be contradictions of their own.
 */
export class SubHistory {
  private readonly plan: IndexedHistory;
  private readonly check: SubHistoryChecker;
  private culprit = -1;
  private readonly scope: number[] = [];
  /** The remaining budget, in operations rechecked. */
  private left: number;
  private decided = true;

  constructor(plan: IndexedHistory, check: SubHistoryChecker) {
    this.plan = plan;
    this.check = check;
    this.left = plan.count > operationsMax ? 0 : 400_000 + 2 * plan.count;
    // Skip lease expiries (negative ids), because adding a grant to a history adds its expiry again.
    for (let i = 0; i < plan.count && this.left > 0; i++) if (plan.at(i).id >= 0) this.scope.push(i);
  }

  /** Finds a minimal contradiction that includes the culprit, trying the suspects first. */
  find(culprit: number, suspects: readonly number[]): Contradiction {
    this.culprit = culprit;
    const others = suspects.filter((i, at) => i !== culprit && suspects.indexOf(i) === at);
    if (this.contradicts([])) return this.shrink([]);
    if (others.length > 0 && this.contradicts(others)) return this.shrink(others);
    const completed = this.scope.filter((i) => i !== culprit && this.plan.at(i).outcome.status === 'ok');
    // Drop reads first, so that the explanation uses writes where possible.
    const isWrite = (i: number): boolean => hasEffect(this.plan.at(i));
    const all = [...completed.filter((i) => !isWrite(i)), ...completed.filter(isWrite)];
    // Bisecting a long history exceeds the budget, so start from the operations on the culprit's keys.
    if (culprit >= 0 && this.left < this.plan.count * rechecksToBisect) {
      const keys = new Set(keysOf(this.plan.at(culprit).input));
      const related = all.filter((i) => keysOf(this.plan.at(i).input).some((key) => keys.has(key)));
      if (related.length < all.length && this.contradicts(related)) return this.shrink(related);
    }
    if (this.contradicts(all)) return this.shrink(all);
    return { held: this.withCulprit(others), smallest: false, isConfirmed: false };
  }

  /** Returns the contradiction without its culprit, or null if it needs the culprit. */
  withoutCulprit({ held, smallest, isConfirmed }: Contradiction): Contradiction | null {
    const others = held.filter((i) => i !== this.culprit);
    if (!isConfirmed || others.length === 0 || others.length === held.length) return null;
    this.culprit = -1;
    return this.contradicts(others) ? { held: others, smallest, isConfirmed } : null;
  }

  /** Returns the history in which only this operation loses its response and times. */
  without(operation: number): IndexedHistory {
    return this.holding(this.scope.filter((i) => i !== operation));
  }

  /** Returns the history in which only these operations keep their responses and times. */
  holding(operations: readonly number[]): IndexedHistory {
    const held = new Set(operations);
    const part = new IndexedHistory(this.plan.renewalsHold);
    for (const i of this.scope) {
      const operation = this.plan.at(i);
      if (held.has(i) || operation.outcome.status === 'unknown') part.add(operation);
      else if (hasEffect(operation)) addRemoved(part, operation);
    }
    return part;
  }

  private shrink(from: readonly number[]): Contradiction {
    const held = minimize(
      from,
      (kept) => this.contradicts(kept),
      () => this.left > 0,
    );
    return { held: this.withCulprit(held), smallest: this.decided && this.left > 0, isConfirmed: true };
  }

  private withCulprit(others: readonly number[]): number[] {
    const held = [...others].sort((a, b) => this.plan.at(a).id - this.plan.at(b).id);
    return this.culprit < 0 ? held : [...held, this.culprit];
  }

  private contradicts(others: readonly number[]): boolean {
    if (this.left <= 0) return false;
    const part = this.holding([...others, this.culprit]);
    this.left -= part.count + 1;
    const verdict = this.check(part);
    this.decided &&= verdict !== 'unknown';
    return verdict === 'violation';
  }
}

/**
 * Adds to `part` only the effect of an operation that minimization has removed, without its call and return
 * times, so that operations that depend on it stay valid.
 */
function addRemoved(part: IndexedHistory, operation: EtcdOperation): void {
  const timeless = { ...operation, callNs: -Infinity, returnNs: null, returnSequence: null };
  const { input, outcome } = timeless;
  if (outcome.status !== 'ok') return;
  if (input.kind === 'compact') part.add({ ...timeless, outcome: { status: 'unknown' } });
  else if (input.kind === 'lease_grant' || input.kind === 'lease_revoke') part.add(timeless);
  else part.addEffect(timeless, outcome.output);
}

/**
 * Whether an operation succeeded and may have affected other operations: a write, a lease grant or revoke, or
 * a compaction.
 */
function hasEffect({ input, outcome }: EtcdOperation): boolean {
  if (outcome.status !== 'ok' || outcome.output.kind === 'error') return false;
  const { kind } = input;
  return (
    kind === 'lease_grant' ||
    kind === 'lease_revoke' ||
    kind === 'compact' ||
    hasWritten(input, outcome.output)
  );
}
