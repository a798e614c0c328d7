/**
 * The generic linearizability search. It handles every object that is not a plain register, such as the whole
 * store without revisions, the v2 store, membership and strings with repeated appends.
 *
 * The algorithm is Wing and Gong's depth-first search (1993). It picks an operation that no other must
 * precede, steps the model, and backtracks at a dead end. Lowe (Testing for linearizability, 2017) added a
 * doubly linked list of calls and returns, and a memo of visited (linearized operations, state) pairs.
 * Without the memo, 20 concurrent operations could take 20! attempts. The search is still exponential in the
 * concurrency, so it returns `unknown` when its budget runs out.
 */
import { type Timeline, timelineOf } from '../history/operation.ts';
import {
  type Budget,
  type FullModel,
  fullModel,
  impossible,
  isOpen,
  type PartitionChecker,
  Meter,
  type Model,
  type SearchResult,
} from './model.ts';
import { InternedBitSet, SearchMemo, WindowedBitSet } from './search_memo.ts';

const none = -1;

/**
 * One operation as the search sees it. `open` is true if it got no response, so that it may take effect at
 * any time after its call, or never.
 */
interface Candidate<Input, Output> {
  readonly input: Input;
  readonly output: Output | undefined;
  readonly open: boolean;
}

interface InternedState<State> {
  readonly id: number;
  readonly state: State;
  readonly next: InternedState<State> | null;
}

/**
 * The depth-first search for a linearization. Operations without a response (open operations) are stored
 * separately and tried last, because most of them never matter.
 */
class Search<State, Input, Output> {
  private readonly model: FullModel<State, Input, Output>;
  private readonly candidates: readonly Candidate<Input, Output>[];
  private readonly timeline: Timeline;
  /**
   * A doubly linked list of the calls and returns of completed operations, indexed by timeline position
   * (rank). The index `ranks` is the sentinel at both ends.
   */
  private readonly next: Int32Array;
  private readonly previous: Int32Array;
  /** The operations without a response, in the order of their calls. */
  private readonly open: number[] = [];
  /** Each operation's bit in its set of linearized operations. The bits of each set are in call order. */
  private readonly bit: Int32Array;
  private readonly linearizedClosed: WindowedBitSet;
  private readonly linearizedOpen: InternedBitSet;
  private closedLeft = 0;

  private readonly order: number[] = [];
  private readonly undoStates: State[] = [];
  /** Maps a state key to a linked list of the states that share it, with their ids. */
  private readonly stateIds = new Map<string | number, InternedState<State>>();
  private states = 0;
  /** Caches the last `idOf` lookup. */
  private lastState: State;
  private lastId = none;
  /** The visited configurations: (state, linearized operations). */
  private readonly memo = new SearchMemo();

  constructor(
    model: FullModel<State, Input, Output>,
    candidates: readonly Candidate<Input, Output>[],
    timeline: Timeline,
  ) {
    this.model = model;
    this.lastState = model.initial;
    this.candidates = candidates;
    this.timeline = timeline;
    const { ranks, events } = timeline;
    this.next = new Int32Array(ranks + 1).fill(ranks);
    this.previous = new Int32Array(ranks + 1).fill(ranks);
    this.bit = new Int32Array(candidates.length);
    let last = ranks;
    for (let rank = 0; rank < ranks; rank++) {
      const event = events[rank] as number;
      if (event >= 0 && candidates[event]?.open === true) {
        this.bit[event] = this.open.push(event) - 1;
        continue;
      }
      if (event >= 0) this.bit[event] = this.closedLeft++;
      this.link(last, rank);
      last = rank;
    }
    this.link(last, ranks);
    this.linearizedClosed = new WindowedBitSet(this.closedLeft);
    this.linearizedOpen = new InternedBitSet(this.open.length);
  }

  private link(rank: number, following: number): void {
    this.next[rank] = following;
    this.previous[following] = rank;
  }

  run(budget: Budget): SearchResult {
    const meter = new Meter(budget);
    const { model, candidates, timeline, order, undoStates } = this;
    const end = timeline.ranks;
    let state = model.initial;
    let steps = 0;
    // The next candidate to try. `at` is a position in the event list. Once it reaches a return, `openAt`
    // iterates over the operations without a response instead.
    let at = this.next[end] as number;
    let openAt = none;
    while (this.closedLeft > 0) {
      if (meter.isSpent(++steps, this.memo.entries)) return { verdict: 'unknown', order: [], steps };
      const event = timeline.events[at] as number;
      // This return's operation is not linearized, so no later call can go next. Only open operations remain
      // to try.
      if (openAt === none && event < 0) openAt = 0;
      let operation = openAt === none ? event : none;
      if (openAt !== none) {
        operation = this.nextOpen(openAt, at);
        if (operation === none) {
          const undone = order.pop();
          if (undone === undefined) return { verdict: 'violation', order: [], steps };
          state = undoStates.pop() as State;
          this.unlinearize(undone);
          const wasOpen = candidates[undone]?.open === true;
          at = wasOpen ? this.firstReturn() : (this.next[timeline.callRank[undone] as number] as number);
          openAt = wasOpen ? (this.bit[undone] as number) + 1 : none;
          continue;
        }
        openAt = (this.bit[operation] as number) + 1;
      }
      const { input, output } = candidates[operation] as Candidate<Input, Output>;
      const stepped = model.step(state, input, output);
      // Skip an open operation that changes nothing: it is equivalent to never applying it.
      const isIdle = openAt !== none && stepped !== impossible && this.idOf(stepped) === this.idOf(state);
      if (
        stepped !== impossible &&
        !isIdle &&
        !this.hidesLast(input, output, stepped) &&
        this.linearize(operation, stepped)
      ) {
        undoStates.push(state);
        order.push(operation);
        state = stepped;
        at = this.next[end] as number;
        openAt = none;
      } else if (openAt === none) {
        at = this.next[at] as number;
      }
    }
    return { verdict: 'linearizable', order, steps };
  }

  /**
   * Whether this operation overwrites the operation placed just before it, and that one has no response. The
   * state would then be the same without that operation, and the search tries that order anyway. Without this
   * pruning, n writes without a response give 2^n paths to the same state.
   */
  private hidesLast(input: Input, output: Output | undefined, stepped: State): boolean {
    const last = this.order.at(-1);
    if (last === undefined || this.candidates[last]?.open !== true) return false;
    const without = this.model.step(this.undoStates.at(-1) as State, input, output);
    return without !== impossible && (without === stepped || this.idOf(without) === this.idOf(stepped));
  }

  private nextOpen(from: number, beforeRank: number): number {
    for (let i = from; i < this.open.length; i++) {
      const operation = this.open[i] as number;
      if ((this.timeline.callRank[operation] as number) > beforeRank) return none;
      if (!this.linearizedOpen.has(i)) return operation;
    }
    return none;
  }

  /**
   * Returns the first return event in the list. One exists as long as some completed operation is not yet
   * linearized.
   */
  private firstReturn(): number {
    let at = this.next[this.timeline.ranks] as number;
    while ((this.timeline.events[at] as number) >= 0) at = this.next[at] as number;
    return at;
  }

  /**
   * Marks the operation as linearized and unlinks it. Returns false if the configuration was already visited.
   */
  private linearize(operation: number, state: State): boolean {
    this.toggle(operation);
    const { words, from, to } = this.linearizedClosed;
    if (!this.memo.add(this.idOf(state), this.linearizedOpen.id, words, from, to)) {
      this.toggle(operation);
      return false;
    }
    if (this.candidates[operation]?.open !== true) {
      this.lift(this.timeline.callRank[operation] as number);
      this.lift(this.timeline.returnRank[operation] as number);
      this.closedLeft--;
    }
    return true;
  }

  /**
   * Interns a state. The last lookup is cached, because keys of large states are expensive and reads do not
   * change the state.
   */
  private idOf(state: State): number {
    if (this.lastId !== none && state === this.lastState) return this.lastId;
    const { key: keyOf, equal } = this.model;
    const key = keyOf(state);
    const first = this.stateIds.get(key) ?? null;
    let known = first;
    while (known !== null && equal?.(known.state, state) === false) known = known.next;
    if (known === null) {
      // Retain the state only if `equal` will need it.
      known = { id: this.states++, state: equal === undefined ? this.model.initial : state, next: first };
      this.stateIds.set(key, known);
    }
    const { id } = known;
    this.lastState = state;
    this.lastId = id;
    return id;
  }

  private lift(rank: number): void {
    this.link(this.previous[rank] as number, this.next[rank] as number);
  }

  private toggle(operation: number): void {
    const bit = this.bit[operation] as number;
    if (this.candidates[operation]?.open === true) this.linearizedOpen.toggle(bit);
    else this.linearizedClosed.toggle(bit);
  }

  private unlinearize(operation: number): void {
    this.toggle(operation);
    if (this.candidates[operation]?.open === true) return;
    this.lower(this.timeline.returnRank[operation] as number);
    this.lower(this.timeline.callRank[operation] as number);
    this.closedLeft++;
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

/** Returns a checker that runs the generic search, ignoring the model's fast path. */
export function searchByModel<State, Input, Output>(
  model: Model<State, Input, Output>,
): PartitionChecker<Input, Output> {
  const full = fullModel(model);
  return (operations, budget) => {
    const candidates = operations.map((operation): Candidate<Input, Output> => ({
      input: operation.input,
      output: operation.outcome.status === 'ok' ? operation.outcome.output : undefined,
      open: isOpen(operation),
    }));
    return new Search(full, candidates, timelineOf(operations, isOpen)).run(budget);
  };
}
