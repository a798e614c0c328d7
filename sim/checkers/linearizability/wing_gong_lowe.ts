/**
 * The generic linearizability search. It sees an object only as a `StateMachine`, so the same loop serves a
 * user's model (model_search.ts) and the columns of a file (key_columns.ts).
 *
 * The algorithm is Wing and Gong's depth-first search (1993). It picks an operation that no other must
 * precede, steps the machine, and backtracks at a dead end. Lowe (Testing for linearizability, 2017) added a
 * doubly linked list of calls and returns, and a memo of (linearized operations, state) pairs. Without the
 * memo, 20 concurrent operations could take 20! attempts. A path never meets itself, so the memo needs only
 * the pairs that led nowhere. The search is still exponential in the concurrency, so it has a budget.
 *
 * An operation without a response is open: it may take effect at any time after its call, or never. The
 * search looks only for an order with as few of them as possible, each as late as possible. So it skips an
 * open operation that:
 *
 * - changes nothing, or nothing that a response shows (`isObservable`)
 * - is overwritten by the next operation, or could as well follow it
 * - has an unused equal that was called earlier (`classOf`)
 */
import type { Timeline } from '../history/operation.ts';
import { type Budget, Meter, type SearchResult, type SearchVerdict } from './model.ts';
import { InternedBitSet, SearchMemo, WindowedBitSet } from './search_memo.ts';

const none = -1;

/** A state is kept in a numbered slot. The first two are scratch, and the rest follow the search's path. */
export const initialSlot = 2;

/** The class of an open operation whose effect no response can show. */
export const unobserved = -1;

/** An object and the operations on it, which are numbered as in their timeline. */
export interface StateMachine {
  /** By operation: 1 if it has no response. */
  readonly open: Uint8Array;
  /** Applies an operation to the slot `from`, and stores the result. False if it is impossible. */
  step(from: number, operation: number, to: number): boolean;
  /** Returns a 32-bit integer that is equal only for equal states. */
  idOf(slot: number): number;
  /** Whether an operation leaves every state as it is. If it fits, no alternative can then be better. */
  isRead(operation: number): boolean;
  /** Returns a number that is equal only for interchangeable open operations, or `unobserved`. */
  classOf(operation: number): number;
  /** False if an open operation that led to this state cannot have contributed to any response. */
  isObservable(slot: number): boolean;
}

/** The open operations that can matter, in the order of their calls. */
interface OpenOperations {
  readonly operations: readonly number[];
  /** By index into `operations`: the previous one of the same class, or `none`. */
  readonly equalBefore: readonly number[];
  readonly linearized: InternedBitSet;
}

/** A depth-first search that can be paused. It tries open operations last, because most never matter. */
export class Search {
  steps = 0;
  /** The value of `steps` when the search last linearized more completed operations than ever before. */
  progressStep = 0;
  /** True if `openAheadMax` kept the search from trying an operation. A violation is then not certain. */
  isPruned = false;
  private readonly machine: StateMachine;
  private readonly timeline: Timeline;
  /**
   * A doubly linked list of the calls and returns of completed operations, indexed by timeline position
   * (rank). The index `ranks` is the sentinel at both ends.
   */
  private readonly next: Int32Array;
  private readonly previous: Int32Array;
  /** Each operation's bit in its set of linearized operations. The bits of each set are in call order. */
  private readonly bit: Int32Array;
  private readonly path: Int32Array;
  private depth = 0;
  private readonly linearizedClosed: WindowedBitSet;
  private closedLeft = 0;
  private leastClosedLeft: number;
  /** Null until the first dead end. */
  private open: OpenOperations | null = null;
  private openUsed = 0;
  private openAllowed: number;
  private readonly openAheadMax: number;
  /** The configurations that lead nowhere: (state, linearized operations). Null while there are none. */
  private deadEnds: SearchMemo | null = null;
  /** By the value of `closedLeft`: 1 if `deadEnds` has such a configuration. */
  private readonly hasDeadEnd: Int32Array;
  /**
   * The next candidate. `at` is a position in the event list. Once it reaches a return, `openAt` iterates
   * over the open operations instead.
   */
  private at: number;
  private openAt = none;

  /** `openAheadMax` limits how many open operations the search may add to get further than it has been. */
  constructor(machine: StateMachine, timeline: Timeline, openAheadMax: number) {
    const { ranks, events } = timeline;
    const { open } = machine;
    this.machine = machine;
    this.timeline = timeline;
    const words = new Int32Array(5 * (ranks + 1));
    const column = (at: number): Int32Array => words.subarray(at * (ranks + 1), (at + 1) * (ranks + 1));
    this.next = column(0);
    this.previous = column(1);
    this.bit = column(2);
    this.path = column(3);
    this.hasDeadEnd = column(4);
    let last = ranks;
    for (let rank = 0; rank < ranks; rank++) {
      const event = events[rank] as number;
      if (event >= 0 && open[event] === 1) continue;
      if (event >= 0) this.bit[event] = this.closedLeft++;
      this.link(last, rank);
      last = rank;
    }
    this.link(last, ranks);
    this.at = this.next[ranks] as number;
    this.linearizedClosed = new WindowedBitSet(this.closedLeft);
    this.leastClosedLeft = this.closedLeft;
    this.openAheadMax = this.openAllowed = Math.min(openAheadMax, ranks);
  }

  get entries(): number {
    return this.deadEnds?.entries ?? 0;
  }

  /** The operations that are linearized so far. */
  get order(): Int32Array {
    return this.path.subarray(0, this.depth);
  }

  /** Takes up to `count` more steps. Returns `unknown` if those do not decide. */
  advance(count: number): SearchVerdict {
    const { events } = this.timeline;
    for (const stepsMax = this.steps + count; this.closedLeft > 0;) {
      if (this.steps >= stepsMax) return 'unknown';
      this.steps++;
      const event = events[this.at] as number;
      if (event >= 0) {
        if (!this.tryOperation(event)) this.at = this.next[this.at] as number;
        continue;
      }
      // This return's operation is not linearized, so no later call can go next. Only open operations remain.
      const operation = this.nextOpen();
      if (operation !== none) this.tryOperation(operation);
      else if (!this.backtrack()) return 'violation';
    }
    return 'linearizable';
  }

  /** Linearizes an operation next, unless that is impossible or known to lead nowhere. */
  private tryOperation(operation: number): boolean {
    const { machine, depth } = this;
    const slot = initialSlot + depth;
    if (!machine.step(slot, operation, slot + 1)) return false;
    const isOpen = machine.open[operation] === 1;
    if (isOpen && (!machine.isObservable(slot + 1) || machine.idOf(slot + 1) === machine.idOf(slot)))
      return false;
    if (this.openUsed > 0 && this.makesLastNeedless(operation)) return false;
    this.toggle(operation, 1);
    if (this.hasDeadEnd[this.closedLeft] === 1 && this.isDeadEnd(slot + 1)) {
      this.toggle(operation, -1);
      return false;
    }
    this.path[this.depth++] = operation;
    if (!isOpen) {
      this.lift(this.timeline.callRank[operation] as number);
      this.lift(this.timeline.returnRank[operation] as number);
    }
    if (this.closedLeft < this.leastClosedLeft) {
      this.leastClosedLeft = this.closedLeft;
      this.openAllowed = this.openUsed + this.openAheadMax;
      this.progressStep = this.steps;
    }
    this.at = this.next[this.timeline.ranks] as number;
    this.openAt = none;
    return true;
  }

  /**
   * Whether the last operation is open, and `operation` leads to the same state without it or before it. The
   * search tries those orders anyway. Otherwise n open writes would give 2^n paths to the same state.
   */
  private makesLastNeedless(operation: number): boolean {
    const { machine, depth } = this;
    const last = this.path[depth - 1] as number;
    if (machine.open[last] === 0 || !machine.step(initialSlot + depth - 1, operation, 0)) return false;
    const id = machine.idOf(initialSlot + depth + 1);
    if (machine.idOf(0) === id) return true;
    return machine.open[operation] === 0 && machine.step(0, last, 1) && machine.idOf(1) === id;
  }

  private isDeadEnd(slot: number): boolean {
    const { words, from, to } = this.linearizedClosed;
    return (
      this.deadEnds?.has(this.machine.idOf(slot), this.open?.linearized.id ?? 0, words, from, to) === true
    );
  }

  /** Undoes the last choice that has alternatives. Returns false if there is none. */
  private backtrack(): boolean {
    const { machine, timeline } = this;
    const deadEnds = (this.deadEnds ??= new SearchMemo());
    while (this.depth > 0) {
      const { words, from, to } = this.linearizedClosed;
      deadEnds.idOf(machine.idOf(initialSlot + this.depth), this.open?.linearized.id ?? 0, words, from, to);
      this.hasDeadEnd[this.closedLeft] = 1;
      const undone = this.path[--this.depth] as number;
      this.toggle(undone, -1);
      if (machine.open[undone] === 1) {
        this.at = this.next[timeline.ranks] as number;
        while ((timeline.events[this.at] as number) >= 0) this.at = this.next[this.at] as number;
        this.openAt = this.bit[undone] as number;
        return true;
      }
      this.lower(timeline.returnRank[undone] as number);
      this.lower(timeline.callRank[undone] as number);
      if (machine.isRead(undone)) continue;
      this.at = this.next[timeline.callRank[undone] as number] as number;
      this.openAt = none;
      return true;
    }
    return false;
  }

  /** Moves `openAt` to the next open operation that may go before the return at `at`, and returns that. */
  private nextOpen(): number {
    const { operations, equalBefore, linearized } = (this.open ??= this.findOpen());
    while (++this.openAt < operations.length) {
      const operation = operations[this.openAt] as number;
      if ((this.timeline.callRank[operation] as number) > this.at) break;
      const equal = equalBefore[this.openAt] as number;
      if (linearized.has(this.openAt) || (equal !== none && !linearized.has(equal))) continue;
      if (this.openUsed < this.openAllowed) return operation;
      this.isPruned = true;
      break;
    }
    return none;
  }

  private findOpen(): OpenOperations {
    const { machine } = this;
    const { events, ranks } = this.timeline;
    const operations: number[] = [];
    const equalBefore: number[] = [];
    const lastOfClass = new Map<number, number>();
    for (let rank = 0; rank < ranks; rank++) {
      const event = events[rank] as number;
      const number = event >= 0 && machine.open[event] === 1 ? machine.classOf(event) : unobserved;
      if (number === unobserved) continue;
      equalBefore.push(lastOfClass.get(number) ?? none);
      lastOfClass.set(number, operations.length);
      this.bit[event] = operations.push(event) - 1;
    }
    return { operations, equalBefore, linearized: new InternedBitSet(operations.length) };
  }

  /** Adds an operation to the linearized ones if `change` is 1, and removes it if that is -1. */
  private toggle(operation: number, change: number): void {
    const bit = this.bit[operation] as number;
    if (this.machine.open[operation] === 1) {
      this.open?.linearized.toggle(bit);
      this.openUsed += change;
    } else {
      this.linearizedClosed.toggle(bit);
      this.closedLeft -= change;
    }
  }

  private link(rank: number, following: number): void {
    this.next[rank] = following;
    this.previous[following] = rank;
  }

  private lift(rank: number): void {
    this.link(this.previous[rank] as number, this.next[rank] as number);
  }

  /**
   * Reinserts an event that `lift` removed from the list. The event's own links still point at its neighbours
   * (Knuth's dancing links).
   */
  private lower(rank: number): void {
    this.next[this.previous[rank] as number] = rank;
    this.previous[this.next[rank] as number] = rank;
  }
}

/** The most steps between two looks at the budget. */
const sliceStepsMax = 4096;

/** The steps per event that a limited search may take without progress, and their growth with its limit. */
const patiencePerEvent = 32;
const patienceGrowth = 4;

/**
 * Decides a history, and tries the fewest open operations first. A depth-first search alone would try every
 * combination of them at a dead end, before it revised an earlier choice. So two searches alternate:
 *
 * - A limited one allows no open operation at first, then one to get past each dead end, then two, and so on.
 *   It finds most orders.
 * - The complete one starts when the limited one has had to skip an operation. It proves most violations.
 */
export function searchMachine(create: () => StateMachine, timeline: Timeline, budget: Budget): SearchResult {
  const meter = new Meter(budget);
  let limit = 0;
  let patience = patiencePerEvent * timeline.ranks;
  let limited = new Search(create(), timeline, limit);
  let complete: Search | null = null;
  let steps = 0;
  for (let slice = 0; ; slice++) {
    // The complete search gets two slices in three.
    const search: Search =
      (limit > 0 || limited.isPruned) && slice % 3 > 0
        ? (complete ??= new Search(create(), timeline, Infinity))
        : limited;
    const before = search.steps;
    const verdict = search.advance(
      Math.min(sliceStepsMax, timeline.ranks + slice, budget.stepsMax + 1 - steps),
    );
    steps += search.steps - before;
    if (steps > budget.stepsMax) return { verdict: 'unknown', order: [], steps };
    if (verdict === 'linearizable') return { verdict, order: Array.from(search.order), steps };
    if (verdict === 'violation' && !search.isPruned) return { verdict, order: [], steps };
    if (meter.isSpent(steps, limited.entries + (complete?.entries ?? 0)))
      return { verdict: 'unknown', order: [], steps };
    if (search.isPruned && (verdict === 'violation' || search.steps - search.progressStep > patience)) {
      limited = new Search(create(), timeline, ++limit);
      patience *= patienceGrowth;
    }
  }
}
