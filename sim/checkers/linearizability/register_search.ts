/**
 * Judges the history of one register, a cell that is read, written and swapped: `searchRegister`.
 *
 * Needed because single keys are what most clients use, and because chaos leaves many writes without an answer. Any of these may have taken
 * effect at any later time or never, and the search for any model (wing_gong_lowe.ts) tries subset after subset of them: a violation among
 * 12 open writes took it 450,000 steps, one among 16 it did not find in 5 million, and a run so judged is `unknown`. Here open writes that
 * set the same value count as one kind, and what no later read can tell apart is one configuration. The tests hold both engines to the same
 * verdict.
 *
 * It goes through calls and returns once and keeps every configuration that the register can be in: its value, which pending operations are
 * done, how many open ones were spent. An operation is placed as late as possible, when it returns (just-in-time linearization: Lowe 2017,
 * section 5, done breadth first).
 *
 *     client 1   write 1 |------------|            after the read returned: {value 1, write done}
 *     client 2        read 1 |---|                 when write 1 returns it is done already: nothing is left to try
 */
import type { Timeline } from '../history/operation.ts';
import { judgeUniqueWrites } from './unique_writes.ts';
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

/** Without a search where each value was written once. */
export function judgeRegister(register: Register, budget: Budget): SearchResult {
  return judgeUniqueWrites(register) ?? searchRegister(register, budget);
}

/**
 * Exact. First few configurations are kept, then ever more: where these lead to an order it is found at once, also with 50 clients whose values come
 * again. What keeps the sets small beside that:
 *
 * - Observers are done as soon as the value fits: waiting gains nothing.
 * - A write makes all other pending writes optional, for they may have come right before it, seen by nobody.
 * - A write is applied only when it returns or when a pending operation asks for its effect: until then waiting is as good.
 * - Of pending operations that do the same the one that returns first is applied: the others can still wait.
 * - A configuration that another one covers is dropped; values that nobody will ask for are one value.
 * - A configuration that lost a value which somebody has to see before anybody can write it again is dead.
 */
export function searchRegister(register: Register, budget: Budget): SearchResult {
  const plan = planRegister(register);
  let steps = 0;
  for (let width = 1; ; width = Math.max(secondWidth, width * widening)) {
    const search = new RegisterSearch(register, plan, width);
    const left = { ...budget, stepsMax: budget.stepsMax - steps };
    const found = width === 1 ? search.runWithRetreats(left) : search.run(left);
    steps += found.steps;
    // What was left out might have led to an order.
    if (found.verdict !== 'violation' || !search.isCut) return { ...found, steps };
    const { rank } = search.moment;
    const from = Math.max(0, rank - windowPerPending * plan.slotCount);
    const window = new RegisterSearch(register, plan, windowWidth);
    const looked = window.run({ ...budget, stepsMax: budget.stepsMax - steps }, from, rank);
    steps += looked.steps;
    if (looked.verdict === 'violation' && !window.isCut) return { ...looked, steps };
  }
}

/**
 * Where few configurations end, the reason may lie close by: then no configuration at all gets from a little earlier to there, whatever came
 * before. Events for each operation that may be pending, and configurations.
 */
const windowPerPending = 4;
const windowWidth = 2048;

/** Configurations that are kept from one return to the next. An order is mostly found by keeping one; that there is none takes all. */
const secondWidth = 8;
const widening = 4;

/** Events from one place that the first search can go back to, to the next; and how often it goes back from one dead end, each time twice as far. */
const stageRanks = 32;
const retreatsMax = 4;

/** All that a search knows before an event. */
interface Stage {
  readonly rank: number;
  readonly rows: Int32Array;
  readonly pending: readonly number[];
  /** Classes, and how many were called of each. */
  readonly open: readonly (readonly [number, number])[];
  readonly nextClassDeath: number;
  readonly nextValueEnd: number;
  readonly isCut: boolean;
}

/** Rows that one return may add for each that is kept, before the rest is left out: in the first search, and in the others. */
const firstGrowthMax = 2;
const growthMax = 16;

/** A write without an answer serves at any later time: to spend one costs as much as so many reads bring. */
const openCost = 8;

class RegisterSearch {
  private readonly register: Register;
  private readonly operations: RegisterOperations;
  private readonly timeline: Timeline;
  private readonly plan: RegisterPlan;
  readonly moment: Moment;
  private readonly log = new ChangeLog();
  private current: Configurations;
  private spare: Configurations;
  private readonly closure: Configurations;
  private readonly scratch: Int32Array;
  private nextClassDeath = 0;
  private nextValueEnd = 0;
  private derived = 0;
  private expansions = 0;
  /** By kind of operation, the last expansion in which one of it was tried. */
  private readonly triedAt: Int32Array;
  private width: number;
  private growthMax = growthMax;
  /** Configurations were left out. */
  isCut = false;

  constructor(register: Register, plan: RegisterPlan, width: number) {
    const { operations, timeline } = register;
    this.register = register;
    this.width = width;
    this.operations = operations;
    this.timeline = timeline;
    this.plan = plan;
    this.moment = new Moment(register, plan);
    const make = (): Configurations =>
      new Configurations(wordsOf(this.plan), this.plan.columns, operations.valueCount);
    [this.current, this.spare, this.closure] = [make(), make(), make()];
    this.scratch = new Int32Array(this.closure.stride);
    this.triedAt = new Int32Array(operations.count);
  }

  /** `from`: begins there, with whatever may be by then. `until`: what gets there says nothing more. */
  run(budget: Budget, from = 0, until = never): SearchResult {
    const meter = new Meter(budget);
    if (from === 0) this.begin([0]);
    for (let rank = 0; rank < this.timeline.ranks; rank++) {
      this.moment.rank = rank;
      if (rank === from && from > 0)
        this.begin(Array.from({ length: this.operations.valueCount + 1 }, (_, at) => at - 1));
      if (!this.onEvent(meter)) return this.result('unknown');
      if (rank >= from && this.current.count === 0) return this.result('violation');
      if (rank === until) return this.result('unknown');
    }
    return this.result('linearizable');
  }

  /** The same from the beginning. What a dead end lacks was mostly left out just before it: that stretch is gone through again with more. */
  runWithRetreats(budget: Budget): SearchResult {
    const meter = new Meter(budget);
    const { moment, width } = this;
    const stages: Stage[] = [];
    let [deadEnd, retreats] = [-1, 0];
    this.growthMax = firstGrowthMax;
    this.begin([0]);
    for (; moment.rank < this.timeline.ranks; moment.rank++) {
      if (moment.rank % stageRanks === 0) stages.push(this.stage());
      if (retreats > 0 && moment.rank > deadEnd + stageRanks) [this.width, retreats] = [width, 0];
      if (!this.onEvent(meter)) return this.result('unknown');
      if (this.current.count > 0) continue;
      if (!this.isCut || retreats === retreatsMax) return this.result('violation');
      deadEnd = Math.max(deadEnd, moment.rank);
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
    const { current, moment, nextClassDeath, nextValueEnd, isCut } = this;
    return {
      rank: moment.rank,
      rows: current.rows.slice(0, current.count * current.stride),
      pending: [...moment.pending],
      open: moment.openClasses.map((number) => [number, moment.openCalled[number] as number]),
      nextClassDeath,
      nextValueEnd,
      isCut,
    };
  }

  /** The stage's event is the next. */
  private goBackTo(stage: Stage): void {
    const { current } = this;
    const { rows } = stage;
    this.moment.goBackTo(stage);
    this.isCut = stage.isCut;
    [this.nextClassDeath, this.nextValueEnd] = [stage.nextClassDeath, stage.nextValueEnd];
    for (let base = 0; base < rows.length; base += current.stride)
      if (rows[base + valueAt] !== removed) current.insert(rows, base);
  }

  /** False if the budget ran out. */
  private onEvent(meter: Meter): boolean {
    const event = this.timeline.events[this.moment.rank] as number;
    if (event < 0) return this.onReturn(~event, meter);
    this.onCall(event);
    return true;
  }

  /** The register holds one of these. What is pending needs no more to be done, and still can be: nothing that may have been is better off. */
  private begin(values: readonly number[]): void {
    const { scratch, moment } = this;
    scratch.fill(0);
    scratch[nodeAt] = -1;
    for (const operation of moment.pending) moment.setDone(scratch, 0, operation);
    for (const value of values) {
      scratch[valueAt] = moment.alive(value);
      this.current.insert(scratch, 0);
    }
  }

  private steps(): number {
    const comparisons = this.current.comparisons + this.spare.comparisons + this.closure.comparisons;
    return this.moment.rank + this.derived + comparisons;
  }

  private pathOfFirst(): Change[] {
    for (let row = 0; row < this.current.count; row++) {
      if (this.current.isRemoved(row)) continue;
      return this.log.pathTo(this.current.rows[row * this.current.stride + nodeAt] as number);
    }
    return [];
  }

  private onCall(operation: number): void {
    const { moment, operations } = this;
    if (operations.open[operation] === 1) {
      moment.callOpen(operation);
      return;
    }
    moment.call(operation);
    if (operations.set[operation] !== noValue) return;
    const { rows, stride, count } = this.current;
    for (let base = 0; base < count * stride; base += stride) {
      if (moment.holds(operation, rows[base + valueAt] as number)) moment.setDone(rows, base, operation);
    }
  }

  /** Leaves in `current` the configurations in which the operation is done. False if the budget ran out. */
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

  /** Keeps the most promising. */
  private narrow(): void {
    const { current, spare, width } = this;
    const rows: number[] = [];
    for (let row = 0; row < current.count; row++) if (!current.isRemoved(row)) rows.push(row);
    if (rows.length <= width) return;
    this.isCut = true;
    const scores = new Map(rows.map((row) => [row, this.scoreOf(row)]));
    rows.sort((a, b) => (scores.get(b) as number) - (scores.get(a) as number) || a - b);
    spare.clear();
    for (const row of rows.slice(0, width)) spare.insert(current.rows, row * current.stride);
    [this.current, this.spare] = [spare, current];
  }

  /** It is good to have seen much, and bad to have spent a write that others will want: found by trying, with 10 to 50 clients and 2 to 100 values. */
  private scoreOf(row: number): number {
    const { moment, operations, plan, current } = this;
    const base = row * current.stride;
    let score = 0;
    for (const operation of moment.pending) {
      if (operations.set[operation] === noValue) {
        if (moment.isDone(current.rows, base, operation)) score++;
      } else if ((plan.wantedUntil[operation] as number) > moment.rank) {
        if (moment.isUsed(current.rows, base, operation)) score -= 2;
      }
    }
    for (const number of moment.openClasses)
      score -= openCost * (current.rows[base + moment.counterOf(number)] as number);
    return score;
  }

  /** Whether something is left to try with the returning operation: it isn't done, or done unseen and could still be seen. */
  private mustExpand(rows: Int32Array, base: number, operation: number): boolean {
    if (!this.moment.isDone(rows, base, operation)) return true;
    const set = this.operations.set[operation] as number;
    if (set === noValue || this.moment.isUsed(rows, base, operation)) return false;
    return this.moment.isTellable(set);
  }

  /** Fills `closure` with what can be reached from `current` by orders that end with the operation. */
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
        this.isCut = true;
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
      if (!closure.isRemoved(row) && this.moment.isDone(closure.rows, base, operation))
        spare.insert(closure.rows, base);
    }
    [this.current, this.spare] = [spare, this.current];
  }

  /** Lets go of a returned operation: clears its bits, drops what died with it, merges what nobody can tell apart any more. */
  private forget(operation: number): void {
    const { current, spare, moment } = this;
    const set = this.operations.set[operation] as number;
    const gone = moment.returned(operation);
    const ended = this.endsHere();
    if (current.count === 1 && !gone && !ended) {
      moment.clearBits(current.rows, 0, operation);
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
      moment.clearBits(current.rows, base, operation);
      if (gone && current.rows[base + valueAt] !== set && moment.isLost(current.rows, base, set)) continue;
      spare.insert(current.rows, base);
    }
    [this.current, this.spare] = [spare, current];
  }

  private endsHere(): boolean {
    const { classesByDeath, classes, valuesByLastNamed, lastNamed } = this.plan;
    const { rank } = this.moment;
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
      if ((classes[number] as OpenClass).death > this.moment.rank) break;
      const heir = this.moment.endOpenClass(number);
      const counter = this.moment.counterOf(number);
      for (let base = 0; base < count * stride; base += stride) {
        if (heir >= 0) bump(rows, base + this.moment.counterOf(heir), rows[base + counter] as number);
        rows[base + counter] = 0;
      }
    }
  }

  private endValues(): void {
    const { valuesByLastNamed, lastNamed } = this.plan;
    const { rows, stride, count } = this.current;
    for (; this.nextValueEnd < valuesByLastNamed.length; this.nextValueEnd++) {
      const value = valuesByLastNamed[this.nextValueEnd] as number;
      if ((lastNamed[value] as number) > this.moment.rank) break;
      for (let base = 0; base < count * stride; base += stride) {
        if (rows[base + valueAt] === value) rows[base + valueAt] = anyOther;
      }
    }
  }

  // --- changes

  /** Applies to a configuration every change that may bring the target closer. */
  private expand(row: number, target: number): void {
    const { closure, moment } = this;
    const { condition, set } = this.operations;
    const value = closure.rows[row * closure.stride + valueAt] as number;
    const wantsOther = moment.isOtherWanted(closure.rows, row * closure.stride);
    const helps = (written: number): boolean =>
      (wantsOther && written !== value) || moment.isWanted(closure.rows, row * closure.stride, written);
    const tried = ++this.expansions;
    for (const operation of moment.pending) {
      if (set[operation] === noValue || moment.isUsed(closure.rows, row * closure.stride, operation))
        continue;
      if (!moment.holds(operation, value)) continue;
      const kind = this.plan.kindOf[operation] as number;
      if (this.triedAt[kind] === tried) continue;
      this.triedAt[kind] = tried;
      const waits = condition[operation] === Condition.any && operation !== target;
      if (!waits || helps(moment.alive(set[operation] as number))) this.apply(row, operation);
    }
    for (const number of moment.openClasses) {
      const each = this.plan.classes[number] as OpenClass;
      if (each.condition === Condition.equal && each.conditionValue !== value) continue;
      if (!moment.isAvailable(closure.rows, row * closure.stride, number)) continue;
      if (helps(each.set)) this.apply(row, ~number);
    }
  }

  /** Adds to `closure` what the row becomes by a change: a closed operation, or the complement of an open one's class. */
  private apply(row: number, change: number): void {
    const { closure, scratch, moment } = this;
    this.derived++;
    const base = row * closure.stride;
    for (let i = 0; i < closure.stride; i++) scratch[i] = closure.rows[base + i] as number;
    const before = scratch[valueAt] as number;
    const parent = scratch[nodeAt] as number;
    const value = moment.alive(this.setBy(change));
    scratch[valueAt] = value;
    if (change < 0) {
      bump(scratch, moment.counterOf(~change), 1);
    } else {
      moment.setUsed(scratch, 0, change);
      moment.setDone(scratch, 0, change);
    }
    this.hideWrites(scratch, change);
    this.observe(moment.naming(value), value);
    this.observe(moment.unnamed, value);
    if (before !== anyOther && before !== value && moment.isLost(scratch, 0, before)) return;
    const inserted = closure.insert(scratch, 0);
    if (inserted < 0) return;
    closure.rows[inserted * closure.stride + nodeAt] = this.log.add(parent, change, moment.rank);
  }

  private observe(operations: readonly number[], value: number): void {
    const { moment } = this;
    for (const observer of operations)
      if (this.operations.set[observer] === noValue && moment.holds(observer, value))
        moment.setDone(this.scratch, 0, observer);
  }

  private setBy(change: number): number {
    return change < 0
      ? (this.plan.classes[~change] as OpenClass).set
      : (this.operations.set[change] as number);
  }

  /** Pending blind writes may have come right before this change, as far as its condition allows. */
  private hideWrites(row: Int32Array, change: number): void {
    const { condition, conditionValue, set } = this.operations;
    const kind = change < 0 ? (this.plan.classes[~change] as OpenClass).condition : condition[change];
    if (kind === Condition.equal) return;
    if (kind === Condition.any) return this.moment.setBlindDone(row);
    for (const write of this.moment.pending) {
      if (condition[write] !== Condition.any || set[write] === noValue) continue;
      if (set[write] !== conditionValue[change]) this.moment.setDone(row, 0, write);
    }
  }
}

/**
 * Where the search is in the history (the rank, what is pending and open), and what that means for a configuration. Rows are
 * given as (array, base); see `Configurations` for their layout.
 */
class Moment {
  readonly operations: RegisterOperations;
  readonly plan: RegisterPlan;
  rank = 0;
  /** Closed operations between call and return, in the order of their returns. */
  readonly pending: number[] = [];
  /** Of these, by value, those that set it or must see it; those that ask for no value by name; and the blind writes, as bits. */
  private readonly byValue: (number[] | null)[];
  readonly unnamed: number[] = [];
  private readonly blind: Int32Array;
  /** Classes of open operations that were called and can still matter, and how many were called of each class. */
  readonly openClasses: number[] = [];
  readonly openCalled: Int32Array;
  /** Per value: when the next one is called that may write it, and the first return of those to come that must see it. */
  private readonly nextWriter: Int32Array;
  private readonly nextSeen: Int32Array;
  /** The same after the call of an operation: of what it sets, and of what it must see. */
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
    const words = wordsOf(plan);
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

  /** These events are still to come. */
  private foreseeAll(first: number, last: number): void {
    for (let rank = last; rank >= first; rank--) {
      const operation = this.events[rank] as number;
      if (operation >= 0) this.foresee(operation, rank, this.endOf(operation));
    }
  }

  /** From the last call to the first. */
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

  /** An operation was called: what was to come is a little less. */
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

  /** An operation begins or ceases to be pending. */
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

  /** All lists are in the order of returns. */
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
    return (value === anyOther ? null : this.byValue[value]) ?? nobody;
  }

  /** An open operation was called. One called after its own class died belongs to the heir. */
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

  /** A class ends: what is left over of it goes to the heir, if that one lives on. Returns the heir, or -1. */
  endOpenClass(number: number): number {
    const at = this.openClasses.indexOf(number);
    if (at >= 0) this.openClasses.splice(at, 1);
    const { heir } = this.plan.classes[number] as OpenClass;
    const heirClass = this.plan.classes[heir];
    if (heirClass === undefined || heirClass.death <= this.rank) return -1;
    this.countOpen(heir, this.openCalled[number] as number);
    return heir;
  }

  /** A closed operation returned. True if what it wrote must be seen before anybody else can write it. */
  returned(operation: number): boolean {
    this.list(operation, false);
    const set = this.operations.set[operation] as number;
    return set !== noValue && this.firstToSee(set) < (this.nextWriter[set] as number);
  }

  private endOf(operation: number): number {
    return this.returnRank[operation] as number;
  }

  /** The first return of all that must see a value, whether it was called already or not. */
  private firstToSee(value: number): number {
    const { condition, conditionValue } = this.operations;
    const called = this.naming(value).find(
      (operation) => condition[operation] === Condition.equal && conditionValue[operation] === value,
    );
    const [next, end] = [this.nextSeen[value] as number, called === undefined ? never : this.endOf(called)];
    return Math.min(next, end);
  }

  /** The value, or `anyOther` if nobody will ask for it by name. */
  alive(value: number): number {
    return value !== anyOther && (this.plan.lastNamed[value] as number) >= this.rank ? value : anyOther;
  }

  /** Whether it can make a difference that the register holds this value from now on. */
  isTellable(value: number): boolean {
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

  /** Offset in a row of the count of spent operations of a class. */
  counterOf(number: number): number {
    return this.countersAt + (this.plan.classes[number] as OpenClass).column;
  }

  /** Whether an operation that the configuration has not done waits for the value to be this one. */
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

  /** Whether an operation that the configuration has not done waits for the value to be another one. */
  isOtherWanted(rows: Int32Array, base: number): boolean {
    const { condition, conditionValue } = this.operations;
    const value = rows[base + valueAt] as number;
    for (const operation of this.unnamed) {
      if (condition[operation] !== Condition.notEqual || conditionValue[operation] !== value) continue;
      if (!this.isDone(rows, base, operation)) return true;
    }
    return false;
  }

  /** Whether somebody has to see a value that the configuration doesn't hold, before anybody can write it. */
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

  /** The operation has taken effect, perhaps seen by nobody. */
  isDone(rows: Int32Array, base: number, operation: number): boolean {
    return this.hasBit(rows, base + masksAt, operation);
  }

  /** The operation was applied for its effect and can't be again. */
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

const nobody: readonly number[] = [];

function bump(counts: Int32Array, at: number, by: number): void {
  counts[at] = (counts[at] as number) + by;
}

/** Words of a bit set of all pending operations. */
function wordsOf({ slotCount }: RegisterPlan): number {
  return (slotCount + 31) >>> 5;
}

/** What a configuration says beside its counters. Offsets into a row. */
const valueAt = 0;
/** Node of the log of changes that led here. */
const nodeAt = 1;
const masksAt = 2;

/** A rank behind all others. */
const never = 0x7fffffff;

const initialRows = 16;
const removed = -2;

/**
 * A set of configurations, each a row of integers: value, node, `done` bits, `used` bits, and how many open operations of each
 * class were spent. A configuration covers another one if it has the same value, at least the same obligations done, and
 * spent no more: whatever can follow the other can follow it. Covered ones are dropped, which loses nothing.
 */
class Configurations {
  readonly stride: number;
  readonly words: number;
  rows: Int32Array;
  /** Rows in use, removed ones included. */
  count = 0;
  comparisons = 0;
  private readonly heads: Int32Array;
  private nextRow = new Int32Array(initialRows);

  constructor(words: number, columns: number, valueCount: number) {
    this.words = words;
    this.stride = masksAt + 2 * words + columns;
    this.rows = new Int32Array(initialRows * this.stride);
    // Values from -1 (`anyOther`) up.
    this.heads = new Int32Array(valueCount + 1).fill(-1);
  }

  clear(): void {
    for (let row = 0; row < this.count; row++) {
      const value = this.rows[row * this.stride] as number;
      if (value !== removed) this.heads[value + 1] = -1;
    }
    this.count = 0;
  }

  /** Before a caller changes values in place: this set then only serves to be read row by row. */
  forgetLists(): void {
    this.heads.fill(-1);
  }

  isRemoved(row: number): boolean {
    return this.rows[row * this.stride] === removed;
  }

  /** Copies a row in unless one in the set covers it; drops those that it covers. Returns the row's number, or -1. */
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
      // `from` may be this very array: it stays valid, its rows don't move.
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

/** The changes of the register that were tried, as a tree in columns: memory for the order that explains the history. */
class ChangeLog {
  private parents = new Int32Array(1024);
  private changes = new Int32Array(1024);
  private ranks = new Int32Array(1024);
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

  /** The changes that led to a node, first one first. */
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
