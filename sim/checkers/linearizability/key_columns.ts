/**
 * Finds linearizations for the keys of a Jepsen history of registers or of strings, straight from its
 * columns. It only ever proves a pass. It leaves a key that a short search does not settle to the checkers on
 * objects, which decide and explain, and a whole history if any operation has an unusual form.
 *
 * A state is one integer: the id of a register's value, or the hash of a string. Every operation is "if the
 * state is `required`, make it `state * factor + addend`", so an append extends a hash in constant time.
 * Hashes can collide, so an order of string operations is then replayed on their bytes.
 */
import { EventType, RecentIds } from '../history/event_table.ts';
import type { InitialValue } from '../history/initial_values.ts';
import type { Timeline } from '../history/operation.ts';
import type { OperationTable } from '../history/operation_table.ts';
import {
  absent,
  copyBytes,
  hashFactor,
  haveSameBytes,
  nil,
  type ValueId,
  ValueKind,
  type ValueTable,
} from '../history/values.ts';
import { initialSlot, Search, type StateMachine } from './wing_gong_lowe.ts';

/** The functions of both models. A function's number is its index here. */
const functions = ['read', 'write', 'cas', 'get', 'put', 'append'];
const [read, write, cas, get, put, append] = [0, 1, 2, 3, 4, 5] as const;

/** The limits of the short search: its steps per operation, and the open writes that it adds at once. */
const stepsPerOperation = 48;
const openAheadMax = 2;

/** A key and a valid order of its operations. */
export interface OrderedKey {
  readonly key: ValueId;
  /** The number of its operations that constrain the order. */
  readonly count: number;
  /** The ids of the operations that took effect. */
  readonly order: readonly number[];
}

export interface KeyOrders {
  readonly model: 'registers' | 'texts';
  readonly ordered: readonly OrderedKey[];
  /** Whether an operation, by its index, is on a key for which no order was found. Null if none is. */
  readonly isLeft: ((operation: number) => boolean) | null;
  /** The initial value of registers that the orders need. Undefined if they fit any. */
  readonly initial: InitialValue | undefined;
  readonly steps: number;
}

/** Returns null unless the history is plainly one of registers or of strings, in one order of time. */
export function orderKeys(table: OperationTable, stepsMax: number): KeyOrders | null {
  const numbers = table.events.functions.map((name) => functions.indexOf(name));
  const areTexts = numbers.every((number) => number >= get);
  if (!areTexts && numbers.some((number) => number < 0 || number >= get)) return null;
  if (!table.hasTime || table.ties.length > 0) return null;
  const rows = new KeyedRows(table, numbers);
  if (!rows.translate() || (rows.mayNeedNil && !rows.needsNil)) return null;
  const keys = rows.sortByKey();
  const machine = new ColumnMachine(keys, table.events.values);
  const ordered: OrderedKey[] = [];
  const left = new Set<number>();
  let steps = 0;
  // All registers start as nil, or all as 0. If no operation sees nil, an order that fits nil fits 0 too.
  let initials = areTexts ? [0] : rows.needsNil ? [nil] : [nil, 0];
  for (const [number, key] of rows.keyIds.entries()) {
    const timeline = machine.select(number);
    const count = machine.count;
    if (count === 0) continue;
    let order: Int32Array | null = null;
    for (const [at, initial] of initials.entries()) {
      const search = new Search(machine.startingAt(initial), timeline, openAheadMax);
      const verdict = search.advance(Math.min(stepsPerOperation * count, (stepsMax - steps) / 4 - 1));
      steps += search.steps;
      if (verdict !== 'linearizable') continue;
      order = search.order;
      if (at > 0) initials = [initial];
      break;
    }
    if (order === null || (areTexts && !machine.fitsBytes(order))) left.add(number);
    else ordered.push({ key, count, order: machine.idsOf(order) });
  }
  const { keyOf } = rows;
  const isLeft = left.size === 0 ? null : (operation: number) => left.has(keyOf[operation] as number);
  const isFree = areTexts || initials.length > 1 || ordered.length === 0;
  const initial = isFree ? undefined : rows.needsNil ? null : 0;
  return { model: areTexts ? 'texts' : 'registers', ordered, isLeft, initial, steps };
}

/** A step of the machine is its function, `required`, `factor` and `addend`. */
const stepWords = 4;
/** In place of the function of an operation that constrains nothing: it failed, or is an unanswered read. */
const dropped = -1;
const openBit = 8;
/**
 * An operation's row is its function with `openBit`, and its value. A swap adds the value that it
 * requires. A string's value is its hash, and it adds the start and the length of its bytes.
 */
const rowWords = 4;

/** The operations and their events, key after key. */
interface SortedKeys {
  /** By key, and one more: where its operations and its events start. */
  readonly operationStarts: Int32Array;
  readonly eventStarts: Int32Array;
  readonly rows: Int32Array;
  readonly ids: Int32Array;
  /** As in `Timeline`, with the operations of each key numbered from 0. */
  readonly events: Int32Array;
}

/** Finds each operation's key and arguments. */
class KeyedRows {
  /** The keys in the order of first use. That of a history without keys is `absent`. */
  readonly keyIds: ValueId[] = [];
  readonly keyOf: Int32Array;
  /** Whether an operation on a register saw nil, and whether one without a response may have. */
  needsNil = false;
  mayNeedNil = false;
  private readonly table: OperationTable;
  private readonly values: ValueTable;
  private readonly functionNumbers: readonly number[];
  private readonly keyNumbers = new Map<ValueId, number>();
  private readonly recentKeys = new RecentIds((key) =>
    this.keyNumbers.getOrInsertComputed(key, () => this.keyIds.push(key) - 1),
  );
  private readonly rows: Int32Array;
  private readonly hasKeyField: boolean;
  /** Whether the values are `[key value]`. */
  private readonly arePairs: boolean;

  constructor(table: OperationTable, functionNumbers: readonly number[]) {
    const { events } = table;
    const { values } = events;
    this.table = table;
    this.values = values;
    this.functionNumbers = functionNumbers;
    this.keyOf = new Int32Array(table.count);
    this.rows = new Int32Array(rowWords * table.count);
    const call = table.calls[0] as number;
    const f = functionNumbers[events.function(call)] as number;
    const value = events.value(call);
    this.hasKeyField = events.key(call) !== absent;
    this.arePairs =
      !this.hasKeyField && f < get && this.isPair(value) && (f !== cas || this.isPair(values.second(value)));
  }

  /** Returns false if an operation has an unusual form. */
  translate(): boolean {
    for (let operation = 0; operation < this.table.count; operation++) if (!this.add(operation)) return false;
    return true;
  }

  private isPair(id: ValueId): boolean {
    return this.values.kindOf(id) === ValueKind.pair;
  }

  private add(operation: number): boolean {
    const { table, values, rows } = this;
    const { events } = table;
    const call = table.calls[operation] as number;
    const f = this.functionNumbers[events.function(call)] as number;
    const status = table.statusOf(operation);
    const isRead = f === read || f === get;
    const called = events.value(call);
    const response = status === EventType.ok ? events.value(table.responses[operation] as number) : called;
    if (
      !isRead &&
      response !== called &&
      response !== nil &&
      values.interned(response) !== values.interned(called)
    )
      return false;
    let key = events.key(call);
    let value = isRead ? response : called;
    if ((key !== absent) !== this.hasKeyField) return false;
    if (this.arePairs) {
      if (!this.isPair(called) || !this.isPair(value) || values.first(value) !== values.first(called))
        return false;
      key = values.first(value);
      value = values.second(value);
    }
    if (isRead && !values.isScalar(this.arePairs ? values.second(called) : called)) return false;
    let other = nil;
    if (f === cas) {
      if (!this.isPair(value)) return false;
      other = values.first(value);
      value = values.second(value);
    }
    if (key === nil || !values.isScalar(key) || !values.isScalar(other) || !values.isScalar(value))
      return false;
    if (value === nil ? !isRead : f >= get && values.kindOf(value) !== ValueKind.text) return false;
    const isDropped = status === EventType.fail || (isRead && status !== EventType.ok);
    if (!isDropped && (f === cas ? other === nil : f === read && value === nil)) {
      this.mayNeedNil = true;
      this.needsNil ||= status === EventType.ok;
    }
    rows[rowWords * operation] = isDropped ? dropped : status === EventType.ok ? f : f | openBit;
    // nil has the hash and the length of the empty string.
    rows[rowWords * operation + 1] = f < get ? values.interned(value) : values.hashOf(value);
    rows[rowWords * operation + 2] = f < get ? other : values.first(value);
    rows[rowWords * operation + 3] = f < get ? 0 : values.second(value);
    this.keyOf[operation] = this.recentKeys.get(key);
    return true;
  }

  /** A counting sort, which keeps each key's events in order. */
  sortByKey(): SortedKeys {
    const { length } = this.keyIds;
    const [operationStarts, eventStarts] = [new Int32Array(length + 1), new Int32Array(length + 1)];
    this.countByKey(operationStarts, eventStarts);
    for (const starts of [operationStarts, eventStarts])
      for (let key = 1; key <= length; key++)
        starts[key] = (starts[key] as number) + (starts[key - 1] as number);
    const count = operationStarts[length] as number;
    const sorted = {
      operationStarts,
      eventStarts,
      rows: new Int32Array(rowWords * count),
      ids: new Int32Array(count),
      events: new Int32Array(eventStarts[length] as number),
    };
    this.place(sorted);
    return sorted;
  }

  private countByKey(operations: Int32Array, events: Int32Array): void {
    const { keyOf, rows } = this;
    for (let operation = 0; operation < keyOf.length; operation++) {
      const f = rows[rowWords * operation] as number;
      if (f === dropped) continue;
      const at = (keyOf[operation] as number) + 1;
      operations[at] = (operations[at] as number) + 1;
      events[at] = (events[at] as number) + (f < openBit ? 2 : 1);
    }
  }

  private place(sorted: SortedKeys): void {
    const { keyOf, rows } = this;
    const { timeline } = this.table;
    const [nextOperation, nextEvent] = [sorted.operationStarts.slice(), sorted.eventStarts.slice()];
    for (let rank = 0; rank < timeline.length; rank++) {
      const event = timeline[rank] as number;
      const operation = event < 0 ? ~event : event;
      const f = rows[rowWords * operation] as number;
      if (f === dropped || (event < 0 && f >= openBit)) continue;
      const key = keyOf[operation] as number;
      if (event >= 0) {
        const at = nextOperation[key] as number;
        nextOperation[key] = at + 1;
        sorted.ids[at] = operation + 1;
        sorted.rows[rowWords * at] = f;
        sorted.rows[rowWords * at + 1] = rows[rowWords * operation + 1] as number;
        sorted.rows[rowWords * at + 2] = rows[rowWords * operation + 2] as number;
        sorted.rows[rowWords * at + 3] = rows[rowWords * operation + 3] as number;
        // The row has been copied, so it now keeps the operation's number within its key.
        rows[rowWords * operation + 1] = at - (sorted.operationStarts[key] as number);
      }
      const number = rows[rowWords * operation + 1] as number;
      const at = nextEvent[key] as number;
      nextEvent[key] = at + 1;
      sorted.events[at] = event < 0 ? ~number : number;
    }
  }
}

/** Returns `hashFactor` to a power, modulo 2^32. */
function factorOf(length: number): number {
  let factor = 1;
  for (let left = length, base = hashFactor; left > 0; left >>= 1, base = Math.imul(base, base))
    if ((left & 1) === 1) factor = Math.imul(factor, base);
  return factor;
}

/** One key at a time as a state machine. Its columns have room for the largest key. */
class ColumnMachine implements StateMachine {
  /** The number of operations of the selected key. */
  count = 0;
  readonly open: Uint8Array;
  private readonly keys: SortedKeys;
  private readonly values: ValueTable;
  private start = 0;
  private readonly steps: Int32Array;
  private readonly states: Int32Array;
  private readonly callRank: Int32Array;
  private readonly returnRank: Int32Array;
  private text = new DataView(new ArrayBuffer(256));
  /** Nothing reads it. It keeps the compiler from dropping the loads of `prefetch`. */
  prefetched = 0;

  constructor(keys: SortedKeys, values: ValueTable) {
    const starts = keys.operationStarts;
    let size = 0;
    for (let key = 1; key < starts.length; key++)
      size = Math.max(size, (starts[key] as number) - (starts[key - 1] as number));
    this.keys = keys;
    this.values = values;
    this.open = new Uint8Array(size);
    this.steps = new Int32Array(stepWords * size);
    this.states = new Int32Array(initialSlot + size + 1);
    this.callRank = new Int32Array(size);
    this.returnRank = new Int32Array(size);
  }

  /** Loads a key's operations, and returns their timeline. */
  select(key: number): Timeline {
    const { operationStarts, eventStarts } = this.keys;
    const { callRank, returnRank } = this;
    this.start = operationStarts[key] as number;
    this.count = (operationStarts[key + 1] as number) - this.start;
    for (let operation = 0; operation < this.count; operation++) this.load(operation);
    const events = this.keys.events.subarray(eventStarts[key], eventStarts[key + 1]);
    for (let rank = 0; rank < events.length; rank++) {
      const event = events[rank] as number;
      if (event < 0) returnRank[~event] = rank;
      else callRank[event] = rank;
    }
    return { callRank, returnRank, ranks: events.length, events };
  }

  private load(operation: number): void {
    const { steps } = this;
    const { rows } = this.keys;
    const row = rowWords * (this.start + operation);
    const f = (rows[row] as number) & ~openBit;
    const value = rows[row + 1] as number;
    const isRead = f === read || f === get;
    this.open[operation] = Number(f !== rows[row]);
    const at = stepWords * operation;
    steps[at] = f;
    steps[at + 1] = f === cas ? (rows[row + 2] as number) : value;
    steps[at + 2] = isRead ? 1 : f === append ? factorOf(rows[row + 3] as number) : 0;
    steps[at + 3] = isRead ? 0 : value;
  }

  startingAt(state: number): this {
    this.states[initialSlot] = state;
    return this;
  }

  step(from: number, operation: number, to: number): boolean {
    const { steps, states } = this;
    const at = stepWords * operation;
    const f = steps[at] as number;
    const state = states[from] as number;
    if (state !== steps[at + 1] && f !== write && f < put) return false;
    states[to] = Math.imul(state, steps[at + 2] as number) + (steps[at + 3] as number);
    return true;
  }

  idOf(slot: number): number {
    return this.states[slot] as number;
  }

  isRead(operation: number): boolean {
    const f = this.steps[stepWords * operation];
    return f === read || f === get;
  }

  classOf(operation: number): number {
    return operation;
  }

  isObservable(): boolean {
    return true;
  }

  /** Whether every get returns the string that the operations before it have built. */
  fitsBytes(order: Int32Array): boolean {
    const { rows } = this.keys;
    const { view } = this.values;
    this.prefetch();
    for (let place = 0, size = 0; place < order.length; place++) {
      const operation = order[place] as number;
      const row = rowWords * (this.start + operation);
      const f = (rows[row] as number) & ~openBit;
      const start = rows[row + 2] as number;
      const length = rows[row + 3] as number;
      if (f === put) size = 0;
      if (f === get) {
        if (length !== size || !haveSameBytes(this.text, 0, view, start, length)) return false;
        continue;
      }
      if (size + length + 4 > this.text.byteLength)
        this.text = new DataView(this.text.buffer.transfer(2 * (size + length + 4)));
      copyBytes(view, start, this.text, size, length);
      size += length;
    }
    return true;
  }

  /** A key's strings are spread over the whole table. In a loop of their own, their cache misses overlap. */
  private prefetch(): void {
    const { rows } = this.keys;
    const { bytes } = this.values;
    let bits = 0;
    for (let operation = this.start; operation < this.start + this.count; operation++)
      bits |= bytes[rows[rowWords * operation + 2] as number] as number;
    this.prefetched = bits;
  }

  idsOf(order: Int32Array): number[] {
    const ids: number[] = [];
    for (let place = 0; place < order.length; place++)
      ids.push(this.keys.ids[this.start + (order[place] as number)] as number);
    return ids;
  }
}
