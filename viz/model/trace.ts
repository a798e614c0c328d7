/**
 * Read access to a recorded trace, stored in columns with one row per event (`TraceColumns` in
 * sim/trace/codec.ts). Objects are created only for what is displayed. There are three ways to look up
 * events:
 *
 *     by kind     `eventsOf`    all events of the given kinds
 *     by time     `TimeIndex`   binary search and counting over one category of events
 *     by cause    `Effects`     the events that each event caused
 */
import type { TraceColumns } from '../../sim/trace/codec.ts';
import { Kind, type KindName } from '../../sim/trace/kinds.ts';
import type { TracePosition } from '../../sim/trace/trace.ts';

/** A read-only trace. Both the simulator's `Trace` and the viewer's `ColumnTrace` implement it. */
export interface TraceView {
  readonly length: number;
  readonly timesNs: Float64Array;
  readonly kinds: Uint8Array;
  readonly lanes: Uint16Array;
  /** Index of the event that caused this one, -1 for none. */
  readonly causes: Int32Array;
  /** The events grouped by kind. `byKindOf` computes this on first use and caches it here. */
  byKind?: Groups | undefined;
  /**
   * Returns argument number `position` of the event at `index`. Each kind of event declares the order of its
   * arguments.
   */
  arg(index: TracePosition, position: number): number;
  /** Returns the string that an event's argument refers to in the string table, or '' if there is none. */
  text(index: TracePosition, position: number): string;
}

const utf8 = new TextDecoder();

export class ColumnTrace implements TraceView {
  readonly length: number;
  readonly timesNs: Float64Array;
  readonly kinds: Uint8Array;
  readonly lanes: Uint16Array;
  readonly causes: Int32Array;
  readonly columns: TraceColumns;
  byKind: Groups | undefined;
  private readonly starts: Uint32Array;
  private readonly flat: Float64Array;
  private letters: string | undefined;

  constructor(columns: TraceColumns, byKind?: Groups) {
    this.columns = columns;
    this.byKind = byKind;
    this.length = columns.kinds.length;
    this.timesNs = columns.timesNs;
    this.kinds = columns.kinds;
    this.lanes = columns.lanes;
    this.causes = columns.causes;
    this.starts = columns.argumentStarts;
    this.flat = columns.argumentsFlat;
  }

  arg(index: TracePosition, position: number): number {
    return this.flat[(this.starts[index] as number) + position] as number;
  }

  text(index: TracePosition, position: number): string {
    return this.textOf(this.arg(index, position));
  }

  get textCount(): number {
    return this.columns.textEnds.length;
  }

  /** Returns entry `id` of the string table, or ''. */
  textOf(id: number): string {
    const { textEnds, textBytes } = this.columns;
    const end = textEnds[id];
    if (end === undefined) return '';
    const start = id === 0 ? 0 : (textEnds[id - 1] as number);
    // Most strings are ASCII, and slicing is cheaper than decoding.
    const text = this.textLetters.slice(start, end);
    return /\P{ASCII}/u.test(text) ? utf8.decode(textBytes.subarray(start, end)) : text;
  }

  /**
   * The whole string table decoded as Latin-1. That gives one character per byte, so string offsets equal the
   * byte offsets in `textBytes`.
   */
  get textLetters(): string {
    return (this.letters ??= new TextDecoder('latin1').decode(this.columns.textBytes));
  }
}

/** The subset of the simulator's `Trace` that this module reads. */
interface RecordedTrace extends TraceView {
  readonly argumentStarts: Uint32Array;
  readonly argumentsFlat: Float64Array;
  readonly argumentsLength: number;
  readonly strings: readonly string[];
}

/**
 * Copies the simulator's trace into the viewer's columns, leaving out the unused capacity at the end of its
 * arrays.
 */
export function columnsOfTrace(trace: RecordedTrace): TraceColumns {
  const { length, strings } = trace;
  const encoder = new TextEncoder();
  const texts = strings.map((text) => encoder.encode(text));
  const textEnds = new Uint32Array(texts.length);
  let end = 0;
  texts.forEach((bytes, id) => {
    end += bytes.length;
    textEnds[id] = end;
  });
  const textBytes = new Uint8Array(end);
  texts.forEach((bytes, id) => textBytes.set(bytes, (textEnds[id] as number) - bytes.length));
  return {
    timesNs: trace.timesNs.slice(0, length),
    kinds: trace.kinds.slice(0, length),
    lanes: trace.lanes.slice(0, length),
    causes: trace.causes.slice(0, length),
    argumentStarts: trace.argumentStarts.slice(0, length),
    argumentsFlat: trace.argumentsFlat.slice(0, trace.argumentsLength),
    textEnds,
    textBytes,
  };
}

/**
 * Returns the events of the given kinds, in trace order. Do not modify the result, because it may be a view
 * of a cached array.
 *
 * The trace is grouped by kind once, and all callers share the result. A separate loop in each caller would
 * be slower, because each would run before the JIT has optimized it.
 */
export function eventsOf(trace: TraceView, ...names: readonly KindName[]): Int32Array {
  const { starts, flat } = byKindOf(trace);
  return names
    .map((name) => flat.subarray(starts[Kind[name]], starts[Kind[name] + 1]))
    .sort((one, other) => one.length - other.length)
    .reduce(merged, new Int32Array(0));
}

export function byKindOf(trace: TraceView): Groups {
  if (trace.byKind?.flat.length !== trace.length)
    trace.byKind = grouped(new Int32Array(trace.kinds.subarray(0, trace.length)), 256);
  return trace.byKind;
}

/**
 * Merges two sorted event lists. If `one` is empty, it returns `other` without copying, because allocation
 * dominates load time.
 */
export function merged(one: Int32Array, other: Int32Array): Int32Array {
  if (one.length === 0) return other;
  const both = new Int32Array(one.length + other.length);
  let [i, j] = [0, 0];
  while (i < one.length && j < other.length)
    both[i + j] = ((one[i] as number) < (other[j] as number) ? one[i++] : other[j++]) as number;
  both.set(i < one.length ? one.subarray(i) : other.subarray(j), i + j);
  return both;
}

/**
 * Events grouped by an integer key in one flat array. Group `k` starts at `starts[k]` and is in trace order.
 */
export interface Groups {
  readonly starts: Uint32Array;
  readonly flat: Int32Array;
}

/**
 * Groups the indexes of `keys` by value (a counting sort). Keys must be below `count`. Negative keys are
 * skipped.
 */
export function grouped(keys: Int32Array, count: number): Groups {
  const starts = new Uint32Array(count + 1);
  for (let i = 0; i < keys.length; i++) {
    const key = keys[i] as number;
    if (key >= 0) starts[key] = (starts[key] as number) + 1;
  }
  for (let key = 0; key < count; key++)
    starts[key + 1] = (starts[key + 1] as number) + (starts[key] as number);
  const flat = new Int32Array(starts[count] as number);
  // Fill backwards, so that each group's end offset becomes its start offset.
  for (let i = keys.length - 1; i >= 0; i--) {
    const key = keys[i] as number;
    if (key >= 0) flat[(starts[key] = (starts[key] as number) - 1)] = i;
  }
  return { starts, flat };
}

/** Groups events by lane, preserving their order. */
export function byLane({ lanes }: TraceView, events: Int32Array): ReadonlyMap<number, Int32Array> {
  const keys = new Int32Array(events.length);
  for (let at = 0; at < keys.length; at++) keys[at] = lanes[events[at] as number] as number;
  const { starts, flat: sorted } = grouped(keys, highestOf(keys) + 1);
  for (let at = 0; at < sorted.length; at++) sorted[at] = events[sorted[at] as number] as number;
  const found = new Map<number, Int32Array>();
  for (let at = 0; at < sorted.length;) {
    const lane = lanes[sorted[at] as number] as number;
    found.set(lane, sorted.subarray(at, (at = starts[lane + 1] as number)));
  }
  return found;
}

export function highestOf(numbers: ArrayLike<number>): number {
  let highest = 0;
  for (let i = 0; i < numbers.length; i++) highest = Math.max(highest, numbers[i] as number);
  return highest;
}

/** Entries sorted by time, so that binary search can count or find those in any time range. */
export interface TimeIndex {
  readonly timesNs: Float64Array;
  /**
   * For each entry of `timesNs`, what it refers to: the index of a trace event, or a row of the message
   * table.
   */
  readonly refs: Int32Array;
}

/** Position of the first entry at or after `atNs`. */
export function lowerBound(timesNs: ArrayLike<number>, atNs: number): number {
  let low = 0;
  let high = timesNs.length;
  while (low < high) {
    const middle = (low + high) >>> 1;
    if ((timesNs[middle] as number) < atNs) low = middle + 1;
    else high = middle;
  }
  return low;
}

/** Like `lowerBound`, but uses exponential search, which is faster when the result is near `from`. */
export function gallop(timesNs: ArrayLike<number>, atNs: number, from: number): number {
  let step = 1;
  let low = from;
  let high = from;
  while (high < timesNs.length && (timesNs[high] as number) < atNs) {
    low = high + 1;
    high += step;
    step *= 2;
  }
  high = Math.min(high, timesNs.length);
  while (low < high) {
    const middle = (low + high) >>> 1;
    if ((timesNs[middle] as number) < atNs) low = middle + 1;
    else high = middle;
  }
  return low;
}

/**
 * Divides [startNs, endNs) into `counts.length` equal columns and adds the number of sorted `timesNs` in each
 * to `counts`. The cost depends on the number of columns, not entries.
 */
export function addCounts(timesNs: Float64Array, startNs: number, endNs: number, counts: Uint32Array): void {
  const columns = counts.length;
  const widthNs = (endNs - startNs) / columns;
  let at = lowerBound(timesNs, startNs);
  for (let column = 0; column < columns && at < timesNs.length; column++) {
    const columnEndNs = startNs + (column + 1) * widthNs;
    if ((timesNs[at] as number) >= columnEndNs) continue;
    const next = gallop(timesNs, columnEndNs, at);
    counts[column] = (counts[column] as number) + (next - at);
    at = next;
  }
}

/**
 * Divides [startNs, endNs] into equal columns and calls `visit` once for each non-empty one, with the
 * position of its first entry and its entry count. So a rare event stays visible at any zoom level.
 */
export function visitColumns(
  index: TimeIndex,
  startNs: number,
  endNs: number,
  columns: number,
  visit: (column: number, position: number, count: number) => void,
): void {
  const { timesNs } = index;
  const widthNs = (endNs - startNs) / columns;
  let at = lowerBound(timesNs, startNs);
  while (at < timesNs.length) {
    const timeNs = timesNs[at] as number;
    if (timeNs > endNs) return;
    const column = Math.min(columns - 1, Math.floor((timeNs - startNs) / widthNs));
    // Always advance by at least one entry, because rounding may put the column's end at this entry.
    const next = Math.max(at + 1, gallop(timesNs, startNs + (column + 1) * widthNs, at));
    visit(column, at, next - at);
    at = next;
  }
}

/** Collects entries that arrive in time order. */
export class TimeIndexBuilder {
  private readonly timesNs: number[] = [];
  private readonly refs: number[] = [];

  add(atNs: number, ref: number): void {
    this.timesNs.push(atNs);
    this.refs.push(ref);
  }

  finish(): TimeIndex {
    return { timesNs: Float64Array.from(this.timesNs), refs: Int32Array.from(this.refs) };
  }
}

/**
 * Maps each event to the events that it caused. The index is built on first use, because drawing does not
 * need it.
 */
export class Effects {
  private readonly trace: TraceView;
  private groups: Groups | undefined;

  constructor(trace: TraceView) {
    this.trace = trace;
  }

  of(event: number): Int32Array {
    const { causes, length } = this.trace;
    const { starts, flat } = (this.groups ??= grouped(causes.subarray(0, length), length));
    return flat.subarray(starts[event] as number, starts[event + 1] as number);
  }
}

/**
 * Hashes the kinds, lanes and times of the first `length` events. The viewer uses this to verify that a
 * replay in the worker matches the displayed run, without sending the trace.
 */
export function prefixHash(trace: Pick<TraceView, 'kinds' | 'lanes' | 'timesNs'>, length: number): number {
  const { kinds, lanes, timesNs } = trace;
  let sum = 0x811c9dc5;
  for (let i = 0; i < length; i++) {
    sum = Math.imul(sum ^ ((kinds[i] as number) | ((lanes[i] as number) << 8)), 0x01000193);
    const timeNs = timesNs[i] as number;
    sum = Math.imul(sum ^ timeNs, 0x01000193) ^ Math.floor(timeNs / 2 ** 32);
  }
  return sum >>> 0;
}
