/**
 * Checks errors and compactions. Their responses carry no usable revision, so they are ordered by their call
 * and return times alone. None of them may return before an operation that must precede it was called. A
 * "compacted" error needs a compaction that can have happened by then. Leases are checked in lease_order.ts.
 */
import { assert } from '../../../../../core/base/assert.ts';
import { partitionPoint } from '../../../../../core/base/binary_search.ts';
import type { EtcdOperation, EtcdRequest } from '../history/etcd_history.ts';
import { type IndexedHistory, type PastRead, Role } from './indexed_history.ts';
import { calledLater, returnedBefore, type Slots } from './slots.ts';
import { msg, type StructuredMessage } from '../../../../base/message.ts';

interface Compaction {
  readonly operation: number;
  readonly revision: number;
  /**
   * The index of the operation that was called last among this compaction and all operations that must be
   * linearized before it. The compaction cannot have taken effect before that call.
   */
  after: number;
}

/** A history's compactions. `chain` holds the completed ones, sorted by the revision that they compacted. */
export class Compactions {
  readonly chain: Compaction[] = [];
  /** Compactions without a response, which may have taken effect. */
  readonly maybe: Compaction[] = [];
  private readonly plan: IndexedHistory;
  private readonly slots: Slots;
  /** Entry i is the compaction that returned first among `chain[i]` and all later entries of `chain`. */
  private readonly firstReturn: EtcdOperation[] = [];

  constructor(plan: IndexedHistory, slots: Slots) {
    this.plan = plan;
    this.slots = slots;
    // The highest slot that the store can have reached. Writes without a response may have produced revisions
    // after the last observed one.
    const reachable = slots.count + Math.max(0, plan.open.length - slots.open.length);
    for (const i of plan.unnumbered) {
      const { input, outcome } = plan.at(i);
      if (input.kind !== 'compact') continue;
      const each = { operation: i, revision: input.compact.revision, after: i };
      if (outcome.status === 'unknown') {
        if (input.compact.revision - slots.initial <= reachable) this.maybe.push(each);
      }
      if (outcome.status === 'ok' && outcome.output.kind !== 'error') this.chain.push(each);
    }
    this.chain.sort(compareCompactions);
    this.maybe.sort(compareCompactions);
    for (let k = this.chain.length - 1; k >= 0; k--) {
      const own = plan.at((this.chain[k] as Compaction).operation);
      this.firstReturn[k] = firstToReturn(own, this.firstReturn[k + 1]);
    }
  }

  /** The index in `chain` of the first compaction above a revision. */
  placeAbove(revision: number): number {
    return partitionPoint(this.chain, (each) => each.revision <= revision);
  }

  firstAbove(revision: number): Compaction | null {
    return this.chain[this.placeAbove(revision)] ?? null;
  }

  /**
   * Whether operation `i`, a txn without a response that reads the older `revision`, can have produced
   * `slot`. It cannot if a compaction had certainly discarded that revision by then.
   */
  allow(i: number, slot: number, revision: number): boolean {
    const first = this.firstReturn[this.placeAbove(revision)];
    if (first === undefined) return true;
    const latest = this.slots.latestCall(slot);
    return (
      !returnedBefore(first, this.plan.at(i)) && (latest < 0 || !returnedBefore(first, this.plan.at(latest)))
    );
  }

  /**
   * Returns the operation that was called last among operation `i` and all operations whose revisions order
   * them before `i`.
   */
  latestWith(i: number): number {
    const { role, revision } = this.plan.columns;
    const hasPlace = role[i] === Role.write || role[i] === Role.observe;
    if (!hasPlace) return i;
    return this.later(i, this.slots.latestCall((revision[i] as number) - this.slots.initial));
  }

  /** Returns the operation called later. -1 stands for none. */
  later(a: number, b: number): number {
    if (a < 0 || b < 0) return Math.max(a, b);
    return calledLater(this.plan.at(a), this.plan.at(b)) ? a : b;
  }
}

function compareCompactions(a: Compaction, b: Compaction): number {
  return a.revision - b.revision || a.operation - b.operation;
}

function firstToReturn(a: EtcdOperation, b: EtcdOperation | undefined): EtcdOperation {
  if (b === undefined) return a;
  const [x, y] = [a.returnNs ?? Infinity, b.returnNs ?? Infinity];
  if (x !== y) return x < y ? a : b;
  return (a.returnSequence ?? Infinity) <= (b.returnSequence ?? Infinity) ? a : b;
}

/**
 * An error or compaction whose call and return times fit no valid order, and the operations that it conflicts
 * with.
 */
export interface RealTimeClash {
  readonly operation: number;
  readonly others: readonly number[];
  readonly text: StructuredMessage;
}

/**
 * Returns the first error or compaction whose call and return times fit no valid order, or null if there is
 * none.
 */
export function checkWithoutRevision(
  plan: IndexedHistory,
  slots: Slots,
  compactions: Compactions,
  past: readonly PastRead[],
): RealTimeClash | null {
  return new RealTimeCheck(plan, slots, compactions, past).run();
}

class RealTimeCheck {
  private readonly plan: IndexedHistory;
  private readonly slots: Slots;
  private readonly compactions: Compactions;
  /** Completed reads of older revisions, sorted by the revision read. */
  private readonly past: readonly PastRead[];
  private clash: RealTimeClash | null = null;

  constructor(plan: IndexedHistory, slots: Slots, compactions: Compactions, past: readonly PastRead[]) {
    this.plan = plan;
    this.slots = slots;
    this.compactions = compactions;
    this.past = past.filter(({ by }) => by >= 0 && plan.columns.role[by] !== Role.stale);
  }

  run(): RealTimeClash | null {
    const { plan } = this;
    this.chain();
    if (this.clash === null) this.possible();
    for (const i of plan.unnumbered) {
      if (this.clash !== null) break;
      const { input, outcome } = this.operation(i);
      if (outcome.status !== 'ok' || outcome.output.kind !== 'error') continue;
      if (outcome.output.error === 'futureRevision') this.future(i, input);
      else if (outcome.output.error === 'compacted') this.compacted(i, input);
    }
    return this.clash;
  }

  private operation(i: number): EtcdOperation {
    return this.plan.at(i);
  }

  private fail(operation: number, others: readonly number[], text: StructuredMessage): void {
    this.clash ??= { operation, others: others.filter((other) => other !== operation), text };
  }

  /**
   * Checks that each completed compaction can be ordered after the write of its revision, after all
   * successful reads of older revisions, and after the previous compaction.
   */
  private chain(): void {
    const { slots } = this;
    const { chain } = this.compactions;
    for (let k = 0; k < chain.length; k++) {
      const each = chain[k] as Compaction;
      const before = chain[k - 1];
      if (before?.revision === each.revision) {
        this.fail(
          each.operation,
          [before.operation],
          msg('store/compacted-twice', 'revision {revision} was compacted twice', {
            revision: each.revision,
          }),
        );
      }
      if (each.revision - slots.initial > slots.count) {
        this.fail(
          each.operation,
          [],
          msg('store/revision-not-reached', 'the store never reached revision {revision}', {
            revision: each.revision,
          }),
        );
        return;
      }
      this.placeAfterItsWrite(each);
    }
    for (const { by, revision } of this.past) {
      // The read succeeded, so it must precede the first compaction that discards the revision that it read.
      const first = this.compactions.firstAbove(revision);
      if (first !== null) this.placeAfter(first, this.compactions.latestWith(by));
    }
    for (let k = 0; k < chain.length; k++) {
      const each = chain[k] as Compaction;
      const before = chain[k - 1];
      if (before !== undefined) this.placeAfter(each, before.after);
      if (returnedBefore(this.operation(each.operation), this.operation(each.after))) {
        this.fail(
          each.operation,
          [each.after],
          msg('store/returned-earlier', 'it returned before an operation that must precede it began'),
        );
      }
    }
  }

  private placeAfter(compaction: Compaction, operation: number): void {
    compaction.after = this.compactions.later(compaction.after, operation);
  }

  private placeAfterItsWrite(compaction: Compaction): void {
    const { slots } = this;
    const slot = Math.min(slots.count, Math.max(0, compaction.revision - slots.initial));
    this.placeAfter(compaction, slots.latestCall(slot));
  }

  /**
   * Computes the earliest time (`after`) at which each compaction without a response can have taken effect.
   * It must follow the write of its revision, all successful reads of older revisions, and all completed
   * compactions at lower revisions.
   */
  private possible(): void {
    const { chain, maybe } = this.compactions;
    let [k, read, latest] = [0, 0, -1];
    for (const each of maybe) {
      for (; k < chain.length && (chain[k] as Compaction).revision < each.revision; k++)
        latest = this.compactions.later(latest, (chain[k] as Compaction).after);
      for (; read < this.past.length && (this.past[read] as PastRead).revision < each.revision; read++)
        latest = this.compactions.later(
          latest,
          this.compactions.latestWith((this.past[read] as PastRead).by),
        );
      this.placeAfterItsWrite(each);
      if (latest >= 0) this.placeAfter(each, latest);
    }
  }

  /**
   * Checks that an earlier compaction can explain a "compacted" error. For a read, the compaction's revision
   * must be above the revision read. For a compact request, it must be at or above the requested revision.
   */
  private compacted(i: number, input: EtcdRequest): void {
    if (isBelowZero(input)) return;
    const above =
      input.kind === 'compact' ? input.compact.revision - 1 : Math.min(...revisionsBehindError(input));
    const operation = this.operation(i);
    const first = this.compactions.firstAbove(above);
    if (first !== null && !returnedBefore(operation, this.operation(first.after))) return;
    // A compaction without a response may also explain the error, unless a completed compaction has the same
    // revision. Compacting a revision twice fails, so only the completed one can have taken effect.
    const possible = this.compactions.maybe.some(
      ({ revision, after }) =>
        revision > above &&
        this.compactions.firstAbove(revision - 1)?.revision !== revision &&
        !returnedBefore(operation, this.operation(after)),
    );
    if (possible) return;
    this.fail(
      i,
      first === null ? [] : [first.operation, first.after],
      msg('store/not-compacted', 'revision {revision} was not compacted yet', {
        revision: above + (input.kind === 'compact' ? 1 : 0),
      }),
    );
  }

  /** Checks a "future revision" error: the revision must not have existed yet. */
  private future(i: number, input: EtcdRequest): void {
    const revision =
      input.kind === 'compact' ? input.compact.revision : Math.max(...revisionsBehindError(input));
    const slot = revision - this.slots.initial;
    if (slot > this.slots.count) return;
    if (slot <= 0)
      this.fail(
        i,
        [],
        msg('store/initial-revision', 'the store had revision {revision} from the beginning', { revision }),
      );
    // The error is wrong if an operation had already returned this revision or a later one before this
    // request was called.
    else if (!this.slots.fits(i, slot) || this.writtenBefore(slot, i)) {
      const write = this.slots.owner[slot] as number;
      this.fail(
        i,
        write >= 0 ? [write] : [],
        msg(
          'store/revision-already-reached',
          'the store had reached revision {revision} before the request began',
          {
            revision,
          },
        ),
      );
    }
  }

  private writtenBefore(slot: number, i: number): boolean {
    const write = this.slots.owner[slot] as number;
    return write >= 0 && returnedBefore(this.operation(write), this.operation(i));
  }
}

function revisionsRead(input: EtcdRequest): number[] {
  if (input.kind === 'range') return (input.range.revision ?? 0) > 0 ? [input.range.revision as number] : [];
  return input.kind === 'txn' ? [...input.txn.success, ...input.txn.failure].flatMap(revisionsRead) : [];
}

/**
 * Whether the request names a negative revision. etcd treats that as already compacted, except in a top-level
 * range, where it means the latest (etcd: checkRequestRange).
 */
function isBelowZero(input: EtcdRequest): boolean {
  if (input.kind === 'compact') return input.compact.revision < 0;
  if (input.kind !== 'txn') return false;
  return [...input.txn.success, ...input.txn.failure].some((each) =>
    each.kind === 'range' ? (each.range.revision ?? 0) < 0 : isBelowZero(each),
  );
}

function revisionsBehindError(input: EtcdRequest): number[] {
  const revisions = revisionsRead(input);
  assert(revisions.length > 0, 'an error about a revision is malformed unless the request reads one');
  return revisions;
}
