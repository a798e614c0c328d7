/**
 * The events of a Jepsen history in the order of its lines, as rows of integers. The readers of all its
 * formats fill this one table, and operation_table.ts pairs its rows.
 */
import { asWritten, type Edn, identityOf, isVector, keywordOf } from './edn.ts';
import type { OnProgress } from './file_reading.ts';
import { watchWentBack } from './operation.ts';
import { absent, grown, nil, type ValueId, ValueKind, ValueTable } from './values.ts';

/** The values of `:type`. */
export const eventTypes: readonly string[] = ['invoke', 'ok', 'fail', 'info'];
export const EventType = { invoke: 0, ok: 1, fail: 2, info: 3 } as const;

/** The fields of an event that have a meaning. A reader passes their ids in this order. */
export const fieldNames = ['process', 'type', 'f', 'key', 'value', 'final?', 'error', 'index', 'time'];
export const Field = {
  process: 0,
  type: 1,
  f: 2,
  key: 3,
  value: 4,
  final: 5,
  error: 6,
  index: 7,
  time: 8,
} as const;

/** A row is the line, the process, the key, the value, and the bits of type, `isFinal` and function. */
const rowWords = 5;
const finalBit = 4;
const functionShift = 3;

const eventsPerProgress = 4096;

/** The `:index` or the `:time` of each event. */
export class Stamps {
  /** The number of events that have the field. */
  count = 0;
  /** Whether each is a number, and greater than that of the event before. */
  isRising = true;
  /** The number of events up to the last one that has the field. */
  private length = 0;
  /** NaN for an event whose stamp is missing or no number. */
  private numbers = new Float64Array(0);
  private readonly others = new Map<number, Edn>();

  set(event: number, stamp: number): void {
    if (event >= this.numbers.length) {
      const longer = new Float64Array(4 * event + 256);
      longer.set(this.numbers);
      this.numbers = longer;
    }
    while (this.length < event) this.numbers[this.length++] = NaN;
    this.length = event + 1;
    this.numbers[event] = stamp;
    if (!(stamp > (event === 0 ? -Infinity : (this.numbers[event - 1] as number)))) this.isRising = false;
    this.count++;
  }

  setParsed(event: number, stamp: Edn): void {
    if (stamp === null) return;
    this.set(event, typeof stamp === 'number' ? stamp : NaN);
    if (typeof stamp !== 'number') this.others.set(event, stamp);
  }

  /** Returns null if the event has none. */
  get(event: number): Edn {
    const stamp = event < this.length ? (this.numbers[event] as number) : NaN;
    return Number.isNaN(stamp) ? (this.others.get(event) ?? null) : stamp;
  }
}

const recentIds = 4096;

/** Remembers a number for each of a few thousand ids. It is several times faster than a Map. */
export class RecentIds {
  private readonly ids = new Int32Array(recentIds);
  private readonly numbers = new Int32Array(recentIds);
  private readonly compute: (id: ValueId) => number;

  constructor(compute: (id: ValueId) => number) {
    this.compute = compute;
    // No id is in the slot of another.
    this.ids[0] = 1;
  }

  get(id: ValueId): number {
    const slot = id & (recentIds - 1);
    if (this.ids[slot] !== id) {
      this.numbers[slot] = this.compute(id);
      this.ids[slot] = id;
    }
    return this.numbers[slot] as number;
  }
}

export class EventTable {
  readonly values: ValueTable;
  /** The names of the functions (`:f`) without the colon, by their numbers. */
  readonly functions: string[] = [];
  readonly indexes = new Stamps();
  readonly times = new Stamps();
  readonly onProgress: OnProgress | undefined;
  count = 0;
  private rows = new Int32Array(256 * rowWords);
  private readonly functionNumbers = new Map<string, number>();
  /** The named processes that have logged more than `:info` events. */
  private readonly namedClients = new Set<string>();
  private readonly typeIds = new RecentIds((id) => eventTypes.indexOf(keywordOf(this.values.edn(id)) ?? ''));
  private readonly functionIds = new RecentIds((id) => this.functionNamed(keywordOf(this.values.edn(id))));

  constructor(isJson: boolean, onProgress?: OnProgress) {
    this.values = new ValueTable(isJson);
    this.onProgress = onProgress;
  }

  line(event: number): number {
    return this.rows[rowWords * event] as number;
  }

  process(event: number): ValueId {
    return this.rows[rowWords * event + 1] as number;
  }

  /** `absent` if the key is part of the value, or if the test has only one object. */
  key(event: number): ValueId {
    return this.rows[rowWords * event + 2] as number;
  }

  value(event: number): ValueId {
    return this.rows[rowWords * event + 3] as number;
  }

  type(event: number): number {
    return (this.rows[rowWords * event + 4] as number) & (finalBit - 1);
  }

  isFinal(event: number): boolean {
    return ((this.rows[rowWords * event + 4] as number) & finalBit) !== 0;
  }

  /** Returns an index into `functions`. */
  function(event: number): number {
    return (this.rows[rowWords * event + 4] as number) >> functionShift;
  }

  /** Whether a value is one of `eventTypes`. */
  isType(id: ValueId): boolean {
    return this.typeIds.get(id) >= 0;
  }

  /**
   * Adds an event, whose type must be valid, without its stamps. Returns false for an event of the nemesis,
   * which it skips.
   */
  add(line: number, fields: Int32Array): boolean {
    const process = fields[Field.process] as number;
    let type = this.typeIds.get(fields[Field.type] as number);
    if (process < 0 && this.isNemesis(process, type)) return false;
    const f = this.functionIds.get(fields[Field.f] as number);
    const key = fields[Field.key] as number;
    let value = fields[Field.value] as number;
    if (value === absent) value = nil;
    else if (key === absent && this.values.kindOf(value) === ValueKind.other)
      value = this.unflattened(f, value);
    // A watch that failed with `:nonmonotonic-watch` did observe something, so that error is its result.
    if (fields[Field.error] !== absent && type !== EventType.invoke && this.isWatchBack(f, fields)) {
      type = EventType.ok;
      value = this.values.idOf(watchWentBack);
    }
    const isFinal = fields[Field.final] !== absent && this.values.edn(fields[Field.final] as number) === true;
    const at = rowWords * this.count;
    if (at === this.rows.length) this.rows = grown(this.rows);
    const { rows } = this;
    rows[at] = line;
    rows[at + 1] = process === absent ? nil : process;
    rows[at + 2] = key;
    rows[at + 3] = value;
    rows[at + 4] = type | (isFinal ? finalBit : 0) | (f << functionShift);
    if (++this.count % eventsPerProgress === 0) this.onProgress?.(line);
    return true;
  }

  /** A named process that only logs `:info` events is a nemesis, so its fields must not decide the order. */
  private isNemesis(id: ValueId, type: number): boolean {
    const process = this.values.sharedEdn(id);
    if (process === null || typeof process === 'number') return false;
    if (keywordOf(process) === 'nemesis') return true;
    if (type === EventType.info) return !this.namedClients.has(identityOf(process));
    this.namedClients.add(identityOf(process));
    return false;
  }

  private isWatchBack(f: number, fields: Int32Array): boolean {
    if (this.functions[f]?.endsWith('watch') !== true) return false;
    return asWritten(this.values.edn(fields[Field.error] as number)).includes(watchWentBack.slice(1));
  }

  /** Turns a compare-and-swap's `[key old new]` into `[key [old new]]`. */
  private unflattened(f: number, id: ValueId): ValueId {
    const value = this.values.edn(id);
    if (this.functions[f] !== 'cas' || !isVector(value) || value.length !== 3) return id;
    return this.values.idOf([value[0] as Edn, value.slice(1)]);
  }

  /**
   * Numbers a function. Elle's examples omit `:f :txn`, Maelstrom's `broadcast` is an `add` to a grow-only
   * set, and a `final-read` is a `read`.
   */
  private functionNamed(given: string | null): number {
    const name = given === 'broadcast' ? 'add' : given === 'final-read' ? 'read' : (given ?? 'txn');
    return this.functionNumbers.getOrInsertComputed(name, () => this.functions.push(name) - 1);
  }
}
