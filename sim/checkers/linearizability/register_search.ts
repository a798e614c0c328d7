/**
 * A linearizability search specialized for one register (read, write, compare-and-swap). The entry point is
 * `searchRegister`.
 *
 * Faults leave many writes without a response. Each such open write may take effect at any later time or
 * never, and the generic search (wing_gong_lowe.ts) tries their subsets. It needed 450,000 steps for a
 * violation among 12 open writes, and did not find one among 16 in 5 million. This search groups open writes
 * of the same value into a class, and merges configurations that no later read can distinguish. The tests
 * check that both searches agree.
 *
 * The search sweeps over calls and returns once and keeps every possible configuration: the register's value,
 * which pending operations have taken effect, and how many open operations were used. Each operation is
 * placed as late as possible, at its return (just-in-time linearization, Lowe 2017, section 5, done breadth
 * first).
 *
 *     client 1   write 1 |------------|            after the read returns: {value 1, write done}
 *     client 2        read 1 |---|                 when the write returns it is already done
 */
import type { Timeline } from '../history/operation.ts';
import { checkUniqueWrites } from './unique_writes.ts';
import { type Budget, Meter, type SearchResult } from './model.ts';
import {
  anyOther,
  type Change,
  Condition,
  noValue,
  type OpenClass,
  orderOf,
  planRegister,
  type Register,
  type RegisterOperations,
  type RegisterPlan,
} from './register.ts';

/** Checks one register. Skips the search if each value was written only once. */
export function checkRegister(register: Register, budget: Budget): SearchResult {
  return checkUniqueWrites(register) ?? searchRegister(register, budget);
}

/**
 * An exact beam search. It starts with a narrow beam and widens it until the verdict is certain. A narrow
 * beam usually finds an order, even with 50 clients and repeated values. These rules keep the configuration
 * sets small:
 *
 * - A read is marked done as soon as the value matches.
 * - A write makes all other pending writes optional, because they may have happened, unobserved, just before
 *   it.
 * - A write is applied only when it returns or when a pending operation needs its effect.
 * - Among identical pending operations, the first to return is applied first.
 * - A configuration that another one dominates is dropped. Values that no later operation mentions are
 *   merged.
 * - A configuration is dropped if it lost a value that must be read before it can be written again.
 */
export function searchRegister(register: Register, budget: Budget): SearchResult {
  const plan = planRegister(register);
  let steps = 0;
  for (let width = 1; ; width = Math.max(secondWidth, width * widening)) {
    const search = new RegisterSearch(register, plan, width);
    const left = { ...budget, stepsMax: budget.stepsMax - steps };
    const found = width === 1 ? search.runWithRetreats(left) : search.run(left);
    steps += found.steps;
    // A violation is only certain if the beam pruned nothing.
    if (found.verdict !== 'violation' || !search.isPruned) return { ...found, steps };
    const { rank } = search.position;
    const from = Math.max(0, rank - windowPerPending * plan.slotCount);
    const window = new RegisterSearch(register, plan, windowWidth);
    const windowResult = window.run({ ...budget, stepsMax: budget.stepsMax - steps }, from, rank);
    steps += windowResult.steps;
    if (windowResult.verdict === 'violation' && !window.isPruned) return { ...windowResult, steps };
  }
}

/**
 * When a narrow beam runs out of configurations, the cause is often local. So a second search starts shortly
 * before that point, from every possible value. If it also runs out, the violation is certain. These
 * constants set its length (in events per pending operation) and its beam width.
 */
const windowPerPending = 4;
const windowWidth = 2048;

/**
 * The beam width of the second attempt, and the factor by which it then grows. A width of 1 usually finds an
 * order, but proving that none exists needs all configurations.
 */
const secondWidth = 8;
const widening = 4;

/**
 * The first attempt saves a checkpoint every `stageRanks` events. At a dead end it backtracks up to
 * `retreatsMax` times, twice as far each time.
 */
const stageRanks = 32;
const retreatsMax = 4;

/** A checkpoint of the search state before an event. */
interface Stage {
  readonly rank: number;
  readonly rows: Int32Array;
  readonly pending: readonly number[];
  /** Each class of writes without a response, with the number of its operations called so far. */
  readonly open: readonly (readonly [number, number])[];
  readonly nextClassDeath: number;
  readonly nextValueEnd: number;
  readonly isPruned: boolean;
}

/**
 * How many new configurations one return event may generate per kept configuration before the rest are
 * pruned. The first limit applies in the first attempt, and the second in later attempts.
 */
const firstGrowthMax = 2;
const growthMax = 16;

/**
 * The score penalty for using up a write without a response, in units of one satisfied read. It is high
 * because such a write would otherwise stay usable indefinitely.
 */
const openCost = 8;

class RegisterSearch {
  private readonly register: Register;
  private readonly operations: RegisterOperations;
  private readonly timeline: Timeline;
  private readonly plan: RegisterPlan;
  readonly position: SearchPosition;
  private readonly log = new ChangeLog();
  private current: Configurations;
  private spare: Configurations;
  private readonly closure: Configurations;
  private readonly scratch: Int32Array;
  private nextClassDeath = 0;
  private nextValueEnd = 0;
  private derived = 0;
  private expansions = 0;
  /**
   * For each group of identical operations (`plan.kindOf`): the number of the last expansion that tried one
   * of them. An expansion tries only one per group.
   */
  private readonly triedAt: Int32Array;
  private width: number;
  private growthMax = growthMax;
  /** True if the beam dropped any configuration. */
  isPruned = false;

  constructor(register: Register, plan: RegisterPlan, width: number) {
    const { operations, timeline } = register;
    this.register = register;
    this.width = width;
    this.operations = operations;
    this.timeline = timeline;
    this.plan = plan;
    this.position = new SearchPosition(register, plan);
    const make = (): Configurations =>
      new Configurations(bitSetWordCount(this.plan), this.plan.columns, operations.valueCount);
    [this.current, this.spare, this.closure] = [make(), make(), make()];
    this.scratch = new Int32Array(this.closure.stride);
    this.triedAt = new Int32Array(operations.count);
  }

  /**
   * Runs the search. With `from`, starts at that rank from every possible value. Returns "unknown" on
   * reaching rank `until`.
   */
  run(budget: Budget, from = 0, until = never): SearchResult {
    const meter = new Meter(budget);
    if (from === 0) this.begin([0]);
    for (let rank = 0; rank < this.timeline.ranks; rank++) {
      this.position.rank = rank;
      if (rank === from && from > 0)
        this.begin(Array.from({ length: this.operations.valueCount + 1 }, (_, at) => at - 1));
      if (!this.onEvent(meter)) return this.result('unknown');
      if (rank >= from && this.current.count === 0) return this.result('violation');
      if (rank === until) return this.result('unknown');
    }
    return this.result('linearizable');
  }

  /**
   * Like `run`, but at a dead end it backtracks a short way and retries with a wider beam. The missing
   * configuration was usually pruned recently.
   */
  runWithRetreats(budget: Budget): SearchResult {
    const meter = new Meter(budget);
    const { position, width } = this;
    const stages: Stage[] = [];
    let [deadEnd, retreats] = [-1, 0];
    this.growthMax = firstGrowthMax;
    this.begin([0]);
    for (; position.rank < this.timeline.ranks; position.rank++) {
      if (position.rank % stageRanks === 0) stages.push(this.stage());
      if (retreats > 0 && position.rank > deadEnd + stageRanks) [this.width, retreats] = [width, 0];
      if (!this.onEvent(meter)) return this.result('unknown');
      if (this.current.count > 0) continue;
      if (!this.isPruned || retreats === retreatsMax) return this.result('violation');
      deadEnd = Math.max(deadEnd, position.rank);
      this.width *= widening;
      this.goBackTo(stages.splice(-(2 << retreats++))[0] as Stage);
    }
    return this.result('linearizable');
  }

  private result(verdict: SearchResult['verdict']): SearchResult {
    const order = verdict === 'linearizable' ? orderOf(this.register, this.plan, this.pathOfFirst()) : [];
    return { verdict, order, steps: this.steps() };
  }

  private stage(): Stage {
    const { current, position, nextClassDeath, nextValueEnd, isPruned } = this;
    return {
      rank: position.rank,
      rows: current.rows.slice(0, current.count * current.stride),
      pending: [...position.pending],
      open: position.openClasses.map((number) => [number, position.openCalled[number] as number]),
      nextClassDeath,
      nextValueEnd,
      isPruned,
    };
  }

  /** Restores a checkpoint, so that its event is processed next. */
  private goBackTo(stage: Stage): void {
    const { current } = this;
    const { rows } = stage;
    this.position.goBackTo(stage);
    this.isPruned = stage.isPruned;
    [this.nextClassDeath, this.nextValueEnd] = [stage.nextClassDeath, stage.nextValueEnd];
    for (let base = 0; base < rows.length; base += current.stride)
      if (rows[base + valueAt] !== removed) current.insert(rows, base);
  }

  /** Processes the call or return at the current position. Returns false if the budget ran out. */
  private onEvent(meter: Meter): boolean {
    const event = this.timeline.events[this.position.rank] as number;
    if (event < 0) return this.onReturn(~event, meter);
    this.onCall(event);
    return true;
  }

  /**
   * Initializes the search with one configuration per value. Pending operations are marked as done but can
   * still be applied, so these configurations allow everything that any really reachable configuration would.
   */
  private begin(values: readonly number[]): void {
    const { scratch, position } = this;
    scratch.fill(0);
    scratch[nodeAt] = -1;
    for (const operation of position.pending) position.setDone(scratch, 0, operation);
    for (const value of values) {
      scratch[valueAt] = position.alive(value);
      this.current.insert(scratch, 0);
    }
  }

  private steps(): number {
    const comparisons = this.current.comparisons + this.spare.comparisons + this.closure.comparisons;
    return this.position.rank + this.derived + comparisons;
  }

  private pathOfFirst(): Change[] {
    for (let row = 0; row < this.current.count; row++) {
      if (this.current.isRemoved(row)) continue;
      return this.log.pathTo(this.current.rows[row * this.current.stride + nodeAt] as number);
    }
    return [];
  }

  private onCall(operation: number): void {
    const { position, operations } = this;
    if (operations.open[operation] === 1) {
      position.callOpen(operation);
      return;
    }
    position.call(operation);
    if (operations.set[operation] !== noValue) return;
    const { rows, stride, count } = this.current;
    for (let base = 0; base < count * stride; base += stride) {
      if (position.holds(operation, rows[base + valueAt] as number)) position.setDone(rows, base, operation);
    }
  }

  /**
   * Keeps in `current` only the configurations in which the operation is done. Returns false if the budget
   * ran out.
   */
  private onReturn(operation: number, meter: Meter): boolean {
    const { current } = this;
    let settled = true;
    for (let row = 0; row < current.count && settled; row++) {
      if (!current.isRemoved(row)) settled = !this.mustExpand(current.rows, row * current.stride, operation);
    }
    if (!settled) {
      if (!this.close(operation, meter)) return false;
      this.collect(operation);
    }
    this.forget(operation);
    if (this.current.count > this.width) this.narrow();
    return true;
  }

  /** Prunes the beam to the best-scoring configurations. */
  private narrow(): void {
    const { current, spare, width } = this;
    const rows: number[] = [];
    for (let row = 0; row < current.count; row++) if (!current.isRemoved(row)) rows.push(row);
    if (rows.length <= width) return;
    this.isPruned = true;
    const scores = new Map(rows.map((row) => [row, this.scoreOf(row)]));
    rows.sort((a, b) => (scores.get(b) as number) - (scores.get(a) as number) || a - b);
    spare.clear();
    for (const row of rows.slice(0, width)) spare.insert(current.rows, row * current.stride);
    [this.current, this.spare] = [spare, current];
  }

  /**
   * Scores a configuration for beam pruning. It rewards satisfied reads, and penalizes having used writes
   * that later operations need. The weights were tuned with 10 to 50 clients and 2 to 100 values.
   */
  private scoreOf(row: number): number {
    const { position, operations, plan, current } = this;
    const base = row * current.stride;
    let score = 0;
    for (const operation of position.pending) {
      if (operations.set[operation] === noValue) {
        if (position.isDone(current.rows, base, operation)) score++;
      } else if ((plan.wantedUntil[operation] as number) > position.rank) {
        if (position.isUsed(current.rows, base, operation)) score -= 2;
      }
    }
    for (const number of position.openClasses)
      score -= openCost * (current.rows[base + position.counterOf(number)] as number);
    return score;
  }

  /**
   * Whether the search must explore further from this configuration before `operation` returns. It must if
   * the operation has not taken effect yet, or if it is a write that was assumed to be overwritten unobserved
   * but could still be observed.
   */
  private mustExpand(rows: Int32Array, base: number, operation: number): boolean {
    if (!this.position.isDone(rows, base, operation)) return true;
    const set = this.operations.set[operation] as number;
    if (set === noValue || this.position.isUsed(rows, base, operation)) return false;
    return this.position.isObservable(set);
  }

  /** Fills `closure` with the configurations reachable from `current` by orders that end with `operation`. */
  private close(operation: number, meter: Meter): boolean {
    const { current, closure } = this;
    closure.clear();
    for (let row = 0; row < current.count; row++) {
      if (!current.isRemoved(row)) closure.insert(current.rows, row * current.stride);
    }
    let settled = 0;
    for (let row = 0; row < closure.count; row++) {
      if (closure.isRemoved(row)) continue;
      if (!this.mustExpand(closure.rows, row * closure.stride, operation)) {
        settled++;
        continue;
      }
      if (meter.isSpent(this.steps(), closure.count)) return false;
      if (settled > 0 && row > this.width * this.growthMax) {
        this.isPruned = true;
        return true;
      }
      this.expand(row, operation);
    }
    return true;
  }

  private collect(operation: number): void {
    const { closure, spare } = this;
    spare.clear();
    for (let row = 0; row < closure.count; row++) {
      const base = row * closure.stride;
      if (!closure.isRemoved(row) && this.position.isDone(closure.rows, base, operation))
        spare.insert(closure.rows, base);
    }
    [this.current, this.spare] = [spare, this.current];
  }

  /**
   * Retires a returned operation: clears its bits, drops dead configurations and merges indistinguishable
   * ones.
   */
  private forget(operation: number): void {
    const { current, spare, position } = this;
    const set = this.operations.set[operation] as number;
    const gone = position.returned(operation);
    const ended = this.endsHere();
    if (current.count === 1 && !gone && !ended) {
      position.clearBits(current.rows, 0, operation);
      return;
    }
    if (ended) {
      current.forgetLists();
      this.endClasses();
      this.endValues();
    }
    spare.clear();
    for (let row = 0; row < current.count; row++) {
      if (current.isRemoved(row)) continue;
      const base = row * current.stride;
      position.clearBits(current.rows, base, operation);
      if (gone && current.rows[base + valueAt] !== set && position.isLost(current.rows, base, set)) continue;
      spare.insert(current.rows, base);
    }
    [this.current, this.spare] = [spare, current];
  }

  private endsHere(): boolean {
    const { classesByDeath, classes, valuesByLastNamed, lastNamed } = this.plan;
    const { rank } = this.position;
    const number = classesByDeath[this.nextClassDeath];
    const value = valuesByLastNamed[this.nextValueEnd];
    return (
      (number !== undefined && (classes[number] as OpenClass).death <= rank) ||
      (value !== undefined && (lastNamed[value] as number) <= rank)
    );
  }

  private endClasses(): void {
    const { classesByDeath, classes } = this.plan;
    const { rows, stride, count } = this.current;
    for (; this.nextClassDeath < classes.length; this.nextClassDeath++) {
      const number = classesByDeath[this.nextClassDeath] as number;
      if ((classes[number] as OpenClass).death > this.position.rank) break;
      const heir = this.position.endOpenClass(number);
      const counter = this.position.counterOf(number);
      for (let base = 0; base < count * stride; base += stride) {
        if (heir >= 0) bump(rows, base + this.position.counterOf(heir), rows[base + counter] as number);
        rows[base + counter] = 0;
      }
    }
  }

  private endValues(): void {
    const { valuesByLastNamed, lastNamed } = this.plan;
    const { rows, stride, count } = this.current;
    for (; this.nextValueEnd < valuesByLastNamed.length; this.nextValueEnd++) {
      const value = valuesByLastNamed[this.nextValueEnd] as number;
      if ((lastNamed[value] as number) > this.position.rank) break;
      for (let base = 0; base < count * stride; base += stride) {
        if (rows[base + valueAt] === value) rows[base + valueAt] = anyOther;
      }
    }
  }

  // --- changes

  /** Applies to a configuration every change that may help to linearize `target`. */
  private expand(row: number, target: number): void {
    const { closure, position } = this;
    const { condition, set } = this.operations;
    const value = closure.rows[row * closure.stride + valueAt] as number;
    const wantsOther = position.isOtherWanted(closure.rows, row * closure.stride);
    const helps = (written: number): boolean =>
      (wantsOther && written !== value) || position.isWanted(closure.rows, row * closure.stride, written);
    const tried = ++this.expansions;
    for (const operation of position.pending) {
      if (set[operation] === noValue || position.isUsed(closure.rows, row * closure.stride, operation))
        continue;
      if (!position.holds(operation, value)) continue;
      const kind = this.plan.kindOf[operation] as number;
      if (this.triedAt[kind] === tried) continue;
      this.triedAt[kind] = tried;
      const waits = condition[operation] === Condition.any && operation !== target;
      if (!waits || helps(position.alive(set[operation] as number))) this.apply(row, operation);
    }
    for (const number of position.openClasses) {
      const each = this.plan.classes[number] as OpenClass;
      if (each.condition === Condition.equal && each.conditionValue !== value) continue;
      if (!position.isAvailable(closure.rows, row * closure.stride, number)) continue;
      if (helps(each.set)) this.apply(row, ~number);
    }
  }

  /**
   * Applies a change to a row and adds the result to `closure`. `change` is a closed operation, or the
   * bitwise complement of an open class.
   */
  private apply(row: number, change: number): void {
    const { closure, scratch, position } = this;
    this.derived++;
    const base = row * closure.stride;
    for (let i = 0; i < closure.stride; i++) scratch[i] = closure.rows[base + i] as number;
    const before = scratch[valueAt] as number;
    const parent = scratch[nodeAt] as number;
    const value = position.alive(this.setBy(change));
    scratch[valueAt] = value;
    if (change < 0) {
      bump(scratch, position.counterOf(~change), 1);
    } else {
      position.setUsed(scratch, 0, change);
      position.setDone(scratch, 0, change);
    }
    this.hideWrites(scratch, change);
    this.observe(position.naming(value), value);
    this.observe(position.unnamed, value);
    if (before !== anyOther && before !== value && position.isLost(scratch, 0, before)) return;
    const inserted = closure.insert(scratch, 0);
    if (inserted < 0) return;
    closure.rows[inserted * closure.stride + nodeAt] = this.log.add(parent, change, position.rank);
  }

  private observe(operations: readonly number[], value: number): void {
    const { position } = this;
    for (const observer of operations)
      if (this.operations.set[observer] === noValue && position.holds(observer, value))
        position.setDone(this.scratch, 0, observer);
  }

  private setBy(change: number): number {
    return change < 0
      ? (this.plan.classes[~change] as OpenClass).set
      : (this.operations.set[change] as number);
  }

  /**
   * Marks pending unconditional writes as done. They may have happened just before this change and been
   * overwritten unobserved, if the change's condition allows that.
   */
  private hideWrites(row: Int32Array, change: number): void {
    const { condition, conditionValue, set } = this.operations;
    const kind = change < 0 ? (this.plan.classes[~change] as OpenClass).condition : condition[change];
    if (kind === Condition.equal) return;
    if (kind === Condition.any) return this.position.setBlindDone(row);
    for (const write of this.position.pending) {
      if (condition[write] !== Condition.any || set[write] === noValue) continue;
      if (set[write] !== conditionValue[change]) this.position.setDone(row, 0, write);
    }
  }
}

/**
 * The search's position in the history: the current rank and the pending and open operations. Also evaluates
 * configurations at that position. Rows are passed as (array, base). See `Configurations` for their layout.
 */
class SearchPosition {
  readonly operations: RegisterOperations;
  readonly plan: RegisterPlan;
  rank = 0;
  /**
   * The completed operations whose call, but not yet return, the search has passed. They are sorted by
   * return.
   */
  readonly pending: number[] = [];
  /**
   * Lookup structures over `pending`:
   *
   * - `byValue` lists the operations that write or must observe each value.
   * - `unnamed` lists those that require no specific value.
   * - `blind` is a bit set of the unconditional writes.
   */
  private readonly byValue: (number[] | null)[];
  readonly unnamed: number[] = [];
  private readonly blind: Int32Array;
  /**
   * `openClasses` lists the classes of writes without a response that have been called and can still be
   * observed. `openCalled` counts the calls so far per class.
   */
  readonly openClasses: number[] = [];
  readonly openCalled: Int32Array;
  /**
   * Per value: the next call that may write it, and the earliest return among future operations that must
   * observe it.
   */
  private readonly nextWriter: Int32Array;
  private readonly nextSeen: Int32Array;
  /** Per operation: the values of `nextWriter` and `nextSeen` after its call. */
  private readonly writerAfter: Int32Array;
  private readonly seenAfter: Int32Array;
  private readonly usedAt: number;
  private readonly countersAt: number;
  private readonly returnRank: Int32Array;
  private readonly events: Int32Array;

  constructor({ operations, timeline }: Register, plan: RegisterPlan) {
    this.operations = operations;
    this.plan = plan;
    this.returnRank = timeline.returnRank;
    this.events = timeline.events;
    const { count, valueCount } = operations;
    const words = bitSetWordCount(plan);
    this.usedAt = masksAt + words;
    this.countersAt = masksAt + 2 * words;
    this.byValue = Array.from({ length: valueCount }, () => null);
    this.blind = new Int32Array(words);
    this.openCalled = new Int32Array(plan.classes.length);
    this.nextWriter = new Int32Array(valueCount).fill(never);
    this.nextSeen = new Int32Array(valueCount).fill(never);
    this.writerAfter = new Int32Array(count);
    this.seenAfter = new Int32Array(count);
    this.foreseeAll(0, timeline.ranks - 1);
  }

  goBackTo({ rank, pending, open }: Stage): void {
    this.foreseeAll(rank, this.rank);
    this.rank = rank - 1;
    for (const operation of this.pending.toReversed()) this.list(operation, false);
    for (const operation of pending) this.list(operation, true);
    this.openClasses.length = 0;
    this.openCalled.fill(0);
    for (const [number, called] of open) this.countOpen(number, called);
  }

  /** Adds the calls in this range of ranks to the lookahead tables, `nextWriter` and `nextSeen`. */
  private foreseeAll(first: number, last: number): void {
    for (let rank = last; rank >= first; rank--) {
      const operation = this.events[rank] as number;
      if (operation >= 0) this.foresee(operation, rank, this.endOf(operation));
    }
  }

  /** Adds a future call to the lookahead tables. Calls must be added in reverse order. */
  private foresee(operation: number, callRank: number, returnRank: number): void {
    const { condition, conditionValue, set, open } = this.operations;
    const [seen, written] = [conditionValue[operation] as number, set[operation] as number];
    if (written !== noValue) {
      this.writerAfter[operation] = this.nextWriter[written] as number;
      this.nextWriter[written] = callRank;
    }
    if (condition[operation] !== Condition.equal || open[operation] === 1) return;
    this.seenAfter[operation] = this.nextSeen[seen] as number;
    this.nextSeen[seen] = Math.min(returnRank, this.nextSeen[seen] as number);
  }

  /** Removes a called operation from the lookahead tables. */
  private pass(operation: number): void {
    const { condition, conditionValue, set, open } = this.operations;
    const written = set[operation] as number;
    if (written !== noValue) this.nextWriter[written] = this.writerAfter[operation] as number;
    if (condition[operation] === Condition.equal && open[operation] === 0)
      this.nextSeen[conditionValue[operation] as number] = this.seenAfter[operation] as number;
  }

  call(operation: number): void {
    this.pass(operation);
    this.list(operation, true);
  }

  /** Adds an operation to the pending lists, or removes it. */
  private list(operation: number, isPending: boolean): void {
    const { condition, conditionValue, set } = this.operations;
    const written = set[operation] as number;
    this.listIn(this.pending, operation, isPending);
    if (written !== noValue) this.listIn((this.byValue[written] ??= []), operation, isPending);
    if (condition[operation] === Condition.equal)
      this.listIn((this.byValue[conditionValue[operation] as number] ??= []), operation, isPending);
    else if (condition[operation] === Condition.notEqual || written === noValue)
      this.listIn(this.unnamed, operation, isPending);
    else if (isPending) this.setBit(this.blind, 0, operation);
    else this.clearBit(this.blind, 0, operation);
  }

  /** Inserts into or removes from a list, keeping it sorted by return. */
  private listIn(list: number[], operation: number, isPending: boolean): void {
    if (!isPending) {
      list.splice(list.indexOf(operation), 1);
      return;
    }
    let at = list.length;
    for (; at > 0 && this.endOf(list[at - 1] as number) > this.endOf(operation); at--)
      list[at] = list[at - 1] as number;
    list[at] = operation;
  }

  /** The pending operations that set a value or must see it. */
  naming(value: number): readonly number[] {
    return (value === anyOther ? null : this.byValue[value]) ?? noOperations;
  }

  /**
   * Records the call of a write without a response. If its class's value can no longer be observed, it is
   * counted in the class that took over (`heir`).
   */
  callOpen(operation: number): void {
    this.pass(operation);
    let number = this.plan.classOf[operation] as number;
    if (number < 0) return;
    const { death, heir } = this.plan.classes[number] as OpenClass;
    if (death < this.rank && heir >= 0) number = heir;
    this.countOpen(number, 1);
  }

  private countOpen(number: number, by: number): void {
    if (!this.openClasses.includes(number)) this.openClasses.push(number);
    bump(this.openCalled, number, by);
  }

  /**
   * Retires a class whose value can no longer be observed, and adds its call count to its `heir` class if
   * that is still active. Returns the heir, or -1.
   */
  endOpenClass(number: number): number {
    const at = this.openClasses.indexOf(number);
    if (at >= 0) this.openClasses.splice(at, 1);
    const { heir } = this.plan.classes[number] as OpenClass;
    const heirClass = this.plan.classes[heir];
    if (heirClass === undefined || heirClass.death <= this.rank) return -1;
    this.countOpen(heir, this.openCalled[number] as number);
    return heir;
  }

  /**
   * Records a closed operation's return. Returns true if its value must be observed before any other
   * operation can write it.
   */
  returned(operation: number): boolean {
    this.list(operation, false);
    const set = this.operations.set[operation] as number;
    return set !== noValue && this.firstToSee(set) < (this.nextWriter[set] as number);
  }

  private endOf(operation: number): number {
    return this.returnRank[operation] as number;
  }

  /** The earliest return among pending and future operations that must observe a value. */
  private firstToSee(value: number): number {
    const { condition, conditionValue } = this.operations;
    const called = this.naming(value).find(
      (operation) => condition[operation] === Condition.equal && conditionValue[operation] === value,
    );
    const [next, end] = [this.nextSeen[value] as number, called === undefined ? never : this.endOf(called)];
    return Math.min(next, end);
  }

  /** Returns the value, or `anyOther` if no remaining operation mentions it. */
  alive(value: number): number {
    return value !== anyOther && (this.plan.lastNamed[value] as number) >= this.rank ? value : anyOther;
  }

  /** Whether a remaining operation could observe that the register holds this value. */
  isObservable(value: number): boolean {
    return this.alive(value) !== anyOther || this.plan.lastNotEqual >= this.rank;
  }

  holds(operation: number, value: number): boolean {
    const condition = this.operations.condition[operation];
    if (condition === Condition.any) return true;
    return (condition === Condition.equal) === (this.operations.conditionValue[operation] === value);
  }

  isAvailable(rows: Int32Array, base: number, number: number): boolean {
    const spent = rows[base + this.counterOf(number)] as number;
    return spent < (this.openCalled[number] as number);
  }

  /** Returns the offset, within a configuration's row, of the counter of this class's used writes. */
  counterOf(number: number): number {
    return this.countersAt + (this.plan.classes[number] as OpenClass).column;
  }

  /** Whether an operation that is not yet done in this configuration needs the register to hold `value`. */
  isWanted(rows: Int32Array, base: number, value: number): boolean {
    if (value === anyOther) return false;
    const { condition, conditionValue } = this.operations;
    for (const operation of this.naming(value)) {
      if (condition[operation] !== Condition.equal || conditionValue[operation] !== value) continue;
      if (!this.isDone(rows, base, operation)) return true;
    }
    for (const number of this.openClasses) {
      const each = this.plan.classes[number] as OpenClass;
      if (each.condition !== Condition.equal || each.conditionValue !== value) continue;
      if (this.isAvailable(rows, base, number)) return true;
    }
    return false;
  }

  /** Whether an operation that is not yet done in this configuration needs the value to change. */
  isOtherWanted(rows: Int32Array, base: number): boolean {
    const { condition, conditionValue } = this.operations;
    const value = rows[base + valueAt] as number;
    for (const operation of this.unnamed) {
      if (condition[operation] !== Condition.notEqual || conditionValue[operation] !== value) continue;
      if (!this.isDone(rows, base, operation)) return true;
    }
    return false;
  }

  /**
   * Whether the configuration is dead: it no longer holds `value`, which must be observed before it can be
   * written again.
   */
  isLost(rows: Int32Array, base: number, value: number): boolean {
    const { condition, conditionValue, set } = this.operations;
    const next = this.nextWriter[value] as number;
    let isNeeded = (this.nextSeen[value] as number) < next;
    for (const operation of this.naming(value)) {
      if (set[operation] === value && !this.isUsed(rows, base, operation)) return false;
      isNeeded ||=
        condition[operation] === Condition.equal &&
        conditionValue[operation] === value &&
        this.endOf(operation) < next &&
        !this.isDone(rows, base, operation);
    }
    if (!isNeeded) return false;
    return !this.openClasses.some(
      (number) =>
        (this.plan.classes[number] as OpenClass).set === value && this.isAvailable(rows, base, number),
    );
  }

  // --- bits of pending operations

  /** Whether the operation has taken effect in this configuration, possibly without being observed. */
  isDone(rows: Int32Array, base: number, operation: number): boolean {
    return this.hasBit(rows, base + masksAt, operation);
  }

  /**
   * Whether this configuration applied the operation's write explicitly, so that it cannot be applied again.
   */
  isUsed(rows: Int32Array, base: number, operation: number): boolean {
    return this.hasBit(rows, base + this.usedAt, operation);
  }

  setDone(rows: Int32Array, base: number, operation: number): void {
    this.setBit(rows, base + masksAt, operation);
  }

  setBlindDone(row: Int32Array): void {
    const { blind } = this;
    for (let word = 0; word < blind.length; word++)
      row[masksAt + word] = (row[masksAt + word] as number) | (blind[word] as number);
  }

  setUsed(rows: Int32Array, base: number, operation: number): void {
    this.setBit(rows, base + this.usedAt, operation);
  }

  clearBits(rows: Int32Array, base: number, operation: number): void {
    this.clearBit(rows, base + masksAt, operation);
    this.clearBit(rows, base + this.usedAt, operation);
  }

  private hasBit(rows: Int32Array, mask: number, operation: number): boolean {
    const slot = this.plan.slot[operation] as number;
    return (((rows[mask + (slot >>> 5)] as number) >>> (slot & 31)) & 1) !== 0;
  }

  private setBit(rows: Int32Array, mask: number, operation: number): void {
    const slot = this.plan.slot[operation] as number;
    const word = mask + (slot >>> 5);
    rows[word] = (rows[word] as number) | (1 << (slot & 31));
  }

  private clearBit(rows: Int32Array, mask: number, operation: number): void {
    const slot = this.plan.slot[operation] as number;
    const word = mask + (slot >>> 5);
    rows[word] = (rows[word] as number) & ~(1 << (slot & 31));
  }
}

const noOperations: readonly number[] = [];

function bump(counts: Int32Array, at: number, by: number): void {
  counts[at] = (counts[at] as number) + by;
}

/** The number of 32-bit words in a bit set of pending operations. */
function bitSetWordCount({ slotCount }: RegisterPlan): number {
  return (slotCount + 31) >>> 5;
}

/** Offsets of the fixed fields in a configuration's row. */
const valueAt = 0;
/** The `ChangeLog` node that led to this configuration. */
const nodeAt = 1;
const masksAt = 2;

/** A rank after all others. */
const never = 0x7fffffff;

const initialRows = 16;
const removed = -2;

/**
 * A set of configurations. Each is a row of integers: value, node, `done` bits, `used` bits, and the number
 * of used open operations per class.
 *
 * A configuration covers (dominates) another if it has the same value, has done at least the same operations
 * and has used no more. Any continuation of the covered one also works for it, so covered configurations are
 * dropped.
 */
class Configurations {
  readonly stride: number;
  readonly words: number;
  rows: Int32Array;
  /** The number of rows in use, including those marked as removed. */
  count = 0;
  comparisons = 0;
  private readonly heads: Int32Array;
  private nextRow = new Int32Array(initialRows);

  constructor(words: number, columns: number, valueCount: number) {
    this.words = words;
    this.stride = masksAt + 2 * words + columns;
    this.rows = new Int32Array(initialRows * this.stride);
    // One list head per value, plus one for `anyOther` (-1). The index is the value plus 1.
    this.heads = new Int32Array(valueCount + 1).fill(-1);
  }

  clear(): void {
    for (let row = 0; row < this.count; row++) {
      const value = this.rows[row * this.stride] as number;
      if (value !== removed) this.heads[value + 1] = -1;
    }
    this.count = 0;
  }

  /**
   * Drops the per-value index so that the caller can change values in place. The set can then only be
   * iterated.
   */
  forgetLists(): void {
    this.heads.fill(-1);
  }

  isRemoved(row: number): boolean {
    return this.rows[row * this.stride] === removed;
  }

  /**
   * Adds a configuration unless one in the set dominates it, and removes those that it dominates. Returns its
   * row number, or -1 if it was not added.
   */
  insert(from: Int32Array, fromBase: number): number {
    const value = from[fromBase] as number;
    let previous = -1;
    for (let row = this.heads[value + 1] as number; row >= 0; row = this.nextRow[row] as number) {
      this.comparisons++;
      if (this.covers(this.rows, row * this.stride, from, fromBase)) return -1;
      if (this.covers(from, fromBase, this.rows, row * this.stride)) {
        this.unlink(value, previous, row);
      } else {
        previous = row;
      }
    }
    return this.append(from, fromBase, value);
  }

  private covers(a: Int32Array, aBase: number, b: Int32Array, bBase: number): boolean {
    const doneEnd = masksAt + this.words;
    const usedEnd = doneEnd + this.words;
    for (let i = masksAt; i < doneEnd; i++) {
      if (((b[bBase + i] as number) & ~(a[aBase + i] as number)) !== 0) return false;
    }
    for (let i = doneEnd; i < usedEnd; i++) {
      if (((a[aBase + i] as number) & ~(b[bBase + i] as number)) !== 0) return false;
    }
    for (let i = usedEnd; i < this.stride; i++) {
      if ((a[aBase + i] as number) > (b[bBase + i] as number)) return false;
    }
    return true;
  }

  private unlink(value: number, previous: number, row: number): void {
    const following = this.nextRow[row] as number;
    if (previous < 0) this.heads[value + 1] = following;
    else this.nextRow[previous] = following;
    this.rows[row * this.stride] = removed;
  }

  private append(from: Int32Array, fromBase: number, value: number): number {
    const row = this.count++;
    const base = row * this.stride;
    if (base + this.stride > this.rows.length) {
      const grown = new Int32Array(this.rows.length * 2);
      grown.set(this.rows);
      // `from` may be the old `this.rows`. That is safe, because the old array stays readable after it is
      // replaced.
      this.rows = grown;
    }
    if (row >= this.nextRow.length) {
      const grown = new Int32Array(this.nextRow.length * 2);
      grown.set(this.nextRow);
      this.nextRow = grown;
    }
    for (let i = 0; i < this.stride; i++) this.rows[base + i] = from[fromBase + i] as number;
    this.nextRow[row] = this.heads[value + 1] as number;
    this.heads[value + 1] = row;
    return row;
  }
}

/** The changes that the search tried, stored as a tree. The linearization is rebuilt from it. */
class ChangeLog {
  private parents = new Int32Array(16);
  private changes = new Int32Array(16);
  private ranks = new Int32Array(16);
  private count = 0;

  add(parent: number, change: number, rank: number): number {
    if (this.count === this.parents.length) {
      this.parents = doubled(this.parents);
      this.changes = doubled(this.changes);
      this.ranks = doubled(this.ranks);
    }
    this.parents[this.count] = parent;
    this.changes[this.count] = change;
    this.ranks[this.count] = rank;
    return this.count++;
  }

  /** The changes from the root to a node. */
  pathTo(node: number): Change[] {
    const path: Change[] = [];
    for (let at = node; at >= 0; at = this.parents[at] as number) {
      path.push({ change: this.changes[at] as number, rank: this.ranks[at] as number });
    }
    return path.reverse();
  }
}

function doubled(array: Int32Array): Int32Array<ArrayBuffer> {
  const grown = new Int32Array(array.length * 2);
  grown.set(array);
  return grown;
}
