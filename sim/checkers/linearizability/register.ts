/**
 * A register's history in columnar form, the plan computed before the search, and the witness built after it.
 *
 * The plan records when each value stops mattering: after the last operation that mentions a value, it is
 * indistinguishable from any other. The witness expands the search result into a full linearization. `refute`
 * verifies that order independently, so that a bug in the search cannot produce a false pass.
 */
import { assert } from '../../../core/base/assert.ts';
import { type Operation, type Timeline, timelineOf } from '../history/operation.ts';
import { isOpen } from './model.ts';

/**
 * Operations on one register (a cell that holds one value) in columns of numbers. Values are numbered: 0 is
 * the initial value; equal values have equal numbers. Every operation has the form "if the value is (not)
 * this, set it to that":
 *
 * | operation                 | condition     | set   |
 * |---------------------------|---------------|-------|
 * | read that returned v      | equal v       |       |
 * | write v                   | any           | v     |
 * | swap e -> n, succeeded    | equal e       | n     |
 * | swap e -> n, failed       | not equal e   |       |
 * | delete that found nothing | equal 0       |       |
 * | delete that deleted       | not equal 0   | 0     |
 */
export interface RegisterOperations {
  readonly count: number;
  readonly valueCount: number;
  readonly condition: Uint8Array;
  readonly conditionValue: Int32Array;
  /** The value that each operation writes, or `noValue` if it changes nothing. */
  readonly set: Int32Array;
  /** 1 for operations that may take effect at any time after their call, or never. */
  readonly open: Uint8Array;
}

export const Condition = { any: 0, equal: 1, notEqual: 2 } as const;
type ConditionKind = (typeof Condition)[keyof typeof Condition];
export const noValue = -1;

export interface Register {
  readonly operations: RegisterOperations;
  readonly timeline: Timeline;
}

/** A row of the table at `RegisterOperations`. */
type RegisterStep = readonly [condition: ConditionKind, conditionValue: number, set: number];

/** Builds a register's columns. `stepOf` translates an operation, and numbers its values with `numberOf`. */
export function buildRegister<Input, Output, Value = string | null>(
  history: readonly Operation<Input, Output>[],
  initial: NoInfer<Value>,
  stepOf: (
    input: Input,
    output: Output | undefined,
    numberOf: (value: Value) => number,
    at: number,
  ) => RegisterStep,
): Register {
  const count = history.length;
  const numbers = new Map([[initial, 0]]);
  const numberOf = (value: Value): number => numbers.get(value) ?? numbers.set(value, numbers.size).size - 1;
  const [condition, open] = [new Uint8Array(count), new Uint8Array(count)];
  const [conditionValue, set] = [new Int32Array(count), new Int32Array(count)];
  history.forEach(({ input, outcome }, at) => {
    const [kind, required, written] = stepOf(
      input,
      outcome.status === 'ok' ? outcome.output : undefined,
      numberOf,
      at,
    );
    condition[at] = kind;
    conditionValue[at] = required;
    // An operation that sets the value it requires changes nothing, so treat it as a read.
    set[at] = kind === Condition.equal && written === required ? noValue : written;
    open[at] = outcome.status === 'ok' ? 0 : 1;
  });
  return {
    operations: { count, valueCount: numbers.size, condition, conditionValue, set, open },
    timeline: timelineOf(history, isOpen),
  };
}

/**
 * A placeholder for any value that no later operation mentions. The search need not distinguish between such
 * values.
 */
export const anyOther = -1;

/**
 * A class of interchangeable writes without a response (open operations). They all have the same condition
 * and write the same value.
 */
export interface OpenClass {
  readonly condition: number;
  readonly conditionValue: number;
  /** The value written, or `anyOther` once no future operation mentions it. */
  readonly set: number;
  readonly birth: number;
  /**
   * The last timeline position (rank) at which any operation can observe whether a write of this class took
   * effect.
   */
  readonly death: number;
  /**
   * The class to which this class's unused writes move after `death`, or -1 if none. It has the same
   * condition but writes `anyOther`.
   */
  heir: number;
  /** The index, within a search configuration, of the counter of this class's used writes. */
  column: number;
}

/**
 * Facts about a register's history that are computed before the search. Ranks are positions in the timeline.
 */
export interface RegisterPlan {
  /**
   * Per completed operation: the index of the bit that represents it in a search configuration between its
   * call and its return.
   */
  readonly slot: Int32Array;
  readonly slotCount: number;
  /** Per operation: a number that is equal for operations with the same condition and effect. */
  readonly kindOf: Int32Array;
  /**
   * Per write: among the operations that must observe its value and are called before it returns, the rank of
   * the last call. -1 if there is none.
   */
  readonly wantedUntil: Int32Array;
  /** Per value: the last rank at which a pending operation mentions it, or -1 if none ever does. */
  readonly lastNamed: Int32Array;
  /** The last rank at which any "not equal" operation is pending. */
  readonly lastNotEqual: number;
  readonly classes: readonly OpenClass[];
  /**
   * Per operation without a response: the index of its class, or -1 if no operation could observe its effect.
   */
  readonly classOf: Int32Array;
  readonly columns: number;
  /**
   * Classes sorted by `death`, and values sorted by `lastNamed`. Values that no operation mentions are
   * omitted.
   */
  readonly classesByDeath: readonly number[];
  readonly valuesByLastNamed: readonly number[];
}

export function planRegister({ operations, timeline }: Register): RegisterPlan {
  const { lastNamed, lastNotEqual } = lastNamedRanks(operations, timeline);
  const { classes, classOf } = classify(operations, timeline, lastNamed, lastNotEqual);
  const columns = colour(classes);
  const { slot, slotCount } = assignSlots(operations, timeline);
  const byDeath = classes.map((_, i) => i);
  byDeath.sort((a, b) => (classes[a] as OpenClass).death - (classes[b] as OpenClass).death || a - b);
  const values: number[] = [];
  for (let value = 0; value < lastNamed.length; value++)
    if ((lastNamed[value] as number) >= 0) values.push(value);
  values.sort((a, b) => (lastNamed[a] as number) - (lastNamed[b] as number) || a - b);
  return {
    slot,
    slotCount,
    kindOf: kindsOf(operations),
    wantedUntil: wantedUntil(operations, timeline),
    lastNamed,
    lastNotEqual,
    classes,
    classOf,
    columns,
    classesByDeath: byDeath,
    valuesByLastNamed: values,
  };
}

function kindsOf({ count, valueCount, condition, conditionValue, set }: RegisterOperations): Int32Array {
  const numbers = new Map<number, number>();
  const kindOf = new Int32Array(count);
  for (let i = 0; i < count; i++) {
    const values = ((set[i] as number) + 1) * valueCount + (conditionValue[i] as number);
    kindOf[i] = numbers.getOrInsert(3 * values + (condition[i] as number), numbers.size);
  }
  return kindOf;
}

function wantedUntil(
  { count, valueCount, condition, conditionValue, set, open }: RegisterOperations,
  { events, ranks }: Timeline,
): Int32Array {
  const until = new Int32Array(count).fill(-1);
  const lastCall = new Int32Array(valueCount).fill(-1);
  for (let rank = 0; rank < ranks; rank++) {
    const event = events[rank] as number;
    if (event < 0) until[~event] = lastCall[set[~event] as number] ?? -1;
    else if (condition[event] === Condition.equal && open[event] === 0)
      lastCall[conditionValue[event] as number] = rank;
  }
  return until;
}

function lastNamedRanks(
  { count, valueCount, condition, conditionValue, set, open }: RegisterOperations,
  { returnRank }: Timeline,
): { lastNamed: Int32Array; lastNotEqual: number } {
  const lastNamed = new Int32Array(valueCount).fill(-1);
  let lastNotEqual = -1;
  const openSwaps: number[] = [];
  for (let i = 0; i < count; i++) {
    if (condition[i] === Condition.any) continue;
    if (open[i] === 1) {
      openSwaps.push(i);
      continue;
    }
    const value = conditionValue[i] as number;
    const rank = returnRank[i] as number;
    if (rank > (lastNamed[value] as number)) lastNamed[value] = rank;
    if (condition[i] === Condition.notEqual && rank > lastNotEqual) lastNotEqual = rank;
  }
  // A compare-and-swap without a response keeps its expected value relevant for as long as the value that it
  // writes is relevant.
  for (let changed = true; changed;) {
    changed = false;
    for (const i of openSwaps) {
      const expected = conditionValue[i] as number;
      const until = set[i] === noValue ? -1 : (lastNamed[set[i] as number] as number);
      if (until <= (lastNamed[expected] as number)) continue;
      lastNamed[expected] = until;
      changed = true;
    }
  }
  return { lastNamed, lastNotEqual };
}

function classify(
  { count, condition, conditionValue, set, open }: RegisterOperations,
  { callRank }: Timeline,
  lastNamed: Int32Array,
  lastNotEqual: number,
): { classes: OpenClass[]; classOf: Int32Array } {
  const classes: OpenClass[] = [];
  const numbers = new Map<string, number>();
  const classOf = new Int32Array(count).fill(-1);
  const openWrites: number[] = [];
  for (let i = 0; i < count; i++) if (open[i] === 1 && set[i] !== noValue) openWrites.push(i);
  openWrites.sort((a, b) => (callRank[a] as number) - (callRank[b] as number));
  const numberOf = (i: number, value: number, death: number): number => {
    const birth = callRank[i] as number;
    if (death < birth) return -1;
    const name = `${condition[i]} ${conditionValue[i]} ${value}`;
    let number = numbers.get(name);
    if (number !== undefined) return number;
    numbers.set(name, (number = classes.length));
    classes.push({
      condition: condition[i] as number,
      conditionValue: conditionValue[i] as number,
      set: value,
      birth,
      death,
      heir: -1,
      column: 0,
    });
    return number;
  };
  for (const i of openWrites) {
    const expectedUntil =
      condition[i] === Condition.any ? lastNotEqual : (lastNamed[conditionValue[i] as number] as number);
    const heir = numberOf(i, anyOther, Math.min(lastNotEqual, expectedUntil));
    const own = numberOf(i, set[i] as number, lastNamed[set[i] as number] as number);
    if (own >= 0) (classes[own] as OpenClass).heir = heir;
    classOf[i] = own >= 0 ? own : heir;
  }
  return { classes, classOf };
}

/**
 * Assigns each class a counter column by interval colouring, so that classes with disjoint lifetimes share a
 * column. Returns the number of columns.
 */
function colour(classes: readonly OpenClass[]): number {
  const deathOfColumn: number[] = [];
  for (const each of [...classes].sort((a, b) => a.birth - b.birth)) {
    let column = deathOfColumn.findIndex((death) => death < each.birth);
    if (column < 0) column = deathOfColumn.length;
    deathOfColumn[column] = each.death;
    each.column = column;
  }
  return deathOfColumn.length;
}

function assignSlots(
  { count, open }: RegisterOperations,
  { events, ranks }: Timeline,
): { slot: Int32Array; slotCount: number } {
  const slot = new Int32Array(count).fill(-1);
  const free: number[] = [];
  let slotCount = 0;
  for (let rank = 0; rank < ranks; rank++) {
    const event = events[rank] as number;
    if (event < 0) free.push(slot[~event] as number);
    else if (open[event] === 0) slot[event] = free.pop() ?? slotCount++;
  }
  return { slot, slotCount };
}

/**
 * One write that the search applied. `change` is the index of a completed operation, or `~n` for some
 * operation of class n that has no response.
 */
export interface Change {
  readonly change: number;
  /** The rank of the return at which the change was applied. */
  readonly rank: number;
}

/**
 * Expands the sequence of writes that the search found into a full linearization, and verifies it. Each read
 * is placed where the register first has its value. A write that is not in the sequence is placed right
 * before another write, where no read observes it.
 */
export function orderOf(register: Register, plan: RegisterPlan, path: readonly Change[]): number[] {
  return proven(register, new Witness(register, plan, path).build());
}

/** Returns `order` after asserting that it is a valid linearization. */
export function proven(register: Register, order: number[]): number[] {
  const wrong = refute(register, order);
  assert(wrong === null, `the search produced an invalid linearization: ${wrong}`);
  return order;
}

class Witness {
  private readonly operations: RegisterOperations;
  private readonly timeline: Timeline;
  private readonly path: readonly Change[];
  private readonly plan: RegisterPlan;
  private readonly named: Uint8Array;
  private readonly placed: Uint8Array;
  private readonly openOperations: number[] = [];
  private readonly order: number[] = [];
  private waiting: number[] = [];
  private value = 0;

  constructor({ operations, timeline }: Register, plan: RegisterPlan, path: readonly Change[]) {
    this.operations = operations;
    this.timeline = timeline;
    this.plan = plan;
    this.path = path;
    this.named = new Uint8Array(operations.count);
    this.placed = new Uint8Array(operations.count);
    for (const { change } of path) if (change >= 0) this.named[change] = 1;
  }

  build(): number[] {
    const { events, ranks } = this.timeline;
    let next = 0;
    for (let rank = 0; rank < ranks; rank++) {
      const event = events[rank] as number;
      if (event >= 0) this.call(event);
      for (; next < this.path.length && this.path[next]?.rank === rank; next++)
        this.change(this.path[next] as Change);
    }
    return this.order;
  }

  private call(operation: number): void {
    const { open, set } = this.operations;
    if (open[operation] === 1) this.openOperations.push(operation);
    else if (set[operation] === noValue && this.holds(operation)) this.place(operation);
    else if (this.named[operation] === 0) this.waiting.push(operation);
  }

  private change({ change, rank }: Change): void {
    const { condition, conditionValue, set } = this.operations;
    const operation =
      change >= 0 ? change : this.openOperationOf(this.plan.classes[~change] as OpenClass, rank);
    if (condition[operation] !== Condition.equal) {
      this.placeWaiting(
        (write) =>
          set[write] !== noValue &&
          !(condition[operation] === Condition.notEqual && set[write] === conditionValue[operation]),
      );
    }
    this.place(operation);
    this.value = set[operation] as number;
    this.placeWaiting((observer) => set[observer] === noValue && this.holds(observer));
  }

  private placeWaiting(fits: (operation: number) => boolean): void {
    const left: number[] = [];
    for (const operation of this.waiting) {
      if (fits(operation)) this.place(operation);
      else left.push(operation);
    }
    this.waiting = left;
  }

  private place(operation: number): void {
    this.order.push(operation);
    this.placed[operation] = 1;
  }

  /** Returns the earliest-called unplaced operation of a class. */
  private openOperationOf(wanted: OpenClass, rank: number): number {
    const { condition, conditionValue, set } = this.operations;
    const fits = (operation: number): boolean => {
      if (this.placed[operation] === 1 || condition[operation] !== wanted.condition) return false;
      if (conditionValue[operation] !== wanted.conditionValue) return false;
      const value = set[operation] as number;
      return wanted.set === anyOther ? (this.plan.lastNamed[value] as number) < rank : value === wanted.set;
    };
    const found = this.openOperations.find(fits);
    assert(found !== undefined, 'the search spent more open operations than there are');
    return found;
  }

  private holds(operation: number): boolean {
    const { condition, conditionValue } = this.operations;
    if (condition[operation] === Condition.any) return true;
    return (condition[operation] === Condition.equal) === (conditionValue[operation] === this.value);
  }
}

/**
 * Verifies a linearization in O(n) time, independently of the search. Returns the reason why it is invalid,
 * or null if it is valid.
 */
export function refute({ operations, timeline }: Register, order: readonly number[]): string | null {
  const { count, condition, conditionValue, set, open } = operations;
  const { callRank, returnRank } = timeline;
  const seen = new Uint8Array(count);
  let value = 0;
  let latestCall = -1;
  for (const operation of order) {
    if (seen[operation] === 1) return `operation ${operation} occurs twice`;
    seen[operation] = 1;
    latestCall = Math.max(latestCall, callRank[operation] as number);
    if ((returnRank[operation] as number) < latestCall) return `operation ${operation} had returned before`;
    const equal = conditionValue[operation] === value;
    if (condition[operation] !== Condition.any && equal !== (condition[operation] === Condition.equal)) {
      return `operation ${operation} finds ${value}`;
    }
    if (set[operation] !== noValue) value = set[operation] as number;
  }
  for (let i = 0; i < count; i++) if (open[i] === 0 && seen[i] === 0) return `operation ${i} is missing`;
  return null;
}
