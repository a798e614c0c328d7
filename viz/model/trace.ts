/**
 * A recorded trace as the page reads it: the columns of its file (`TraceColumns` in sim/trace/codec.ts), one row for each event. Nothing is
 * an object before it is shown. What is derived from a trace finds its events in one of three ways:
 *
 *     by kind     `eventsOf`    all events of some kinds
 *     by time     `TimeIndex`   events of one sort, counted and found by binary search at any zoom
 *     by cause    `Effects`     what each event caused
 */
import type { TraceColumns } from '../../sim/trace/codec.ts';
import { Kind, type KindName } from '../../sim/trace/kinds.ts';

/**
 * A trace for readers. The simulator's `Trace` is one; the page's own holds exactly as much as the file does, in arrays that can
 * be handed from a worker to the page without copying.
 */
export interface TraceView {
  readonly length: number;
  readonly timesNs: Float64Array;
  readonly kinds: Uint8Array;
  readonly lanes: Uint16Array;
  /** Index of the event that caused this one, -1 for none. */
  readonly causes: Int32Array;
  /** Kept here by `byKindOf`. */
  byKind?: Groups | undefined;
  /** Argument `position` of an event, in the order its kind declares. */
  arg(index: number, position: number): number;
  /** The text an argument refers to, '' for none. */
  text(index: number, position: number): string;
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

  arg(index: number, position: number): number {
    return this.flat[(this.starts[index] as number) + position] as number;
  }

  text(index: number, position: number): string {
    return this.textOf(this.arg(index, position));
  }

  get textCount(): number {
    return this.columns.textEnds.length;
  }

  /** Text `id` of the table of texts, '' for none. */
  textOf(id: number): string {
    const { textEnds, textBytes } = this.columns;
    const end = textEnds[id];
    if (end === undefined) return '';
    const start = id === 0 ? 0 : (textEnds[id - 1] as number);
    // Most are ASCII, and cutting one out is cheaper than decoding it.
    const text = this.textLetters.slice(start, end);
    return /\P{ASCII}/u.test(text) ? utf8.decode(textBytes.subarray(start, end)) : text;
  }

  /** All texts with a letter for each byte, so that a place here is a place in `textBytes`. */
  get textLetters(): string {
    return (this.letters ??= new TextDecoder('latin1').decode(this.columns.textBytes));
  }
}

/** As much of the simulator's trace as is read here. */
interface RecordedTrace extends TraceView {
  readonly argumentStarts: Uint32Array;
  readonly argumentsFlat: Float64Array;
  readonly argumentsLength: number;
  readonly strings: readonly string[];
}

/** A copy of the simulator's trace, without its spare room. */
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
 * The events of some kinds, in the order of the trace. What is derived from a long trace goes over it here and nowhere else, and only
 * once: a dozen loops in as many functions would each run uncompiled at first. Not to be changed: it may be the trace's own list.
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

/** Two lists of events as one. Fresh memory is most of what reading a long trace costs, so nothing is copied that needn't be. */
export function merged(one: Int32Array, other: Int32Array): Int32Array {
  if (one.length === 0) return other;
  const both = new Int32Array(one.length + other.length);
  let [i, j] = [0, 0];
  while (i < one.length && j < other.length)
    both[i + j] = ((one[i] as number) < (other[j] as number) ? one[i++] : other[j++]) as number;
  both.set(i < one.length ? one.subarray(i) : other.subarray(j), i + j);
  return both;
}

/** Events sorted by some number, in one flat list: those with number `k` from `starts[k]` on, in the order of the trace. */
export interface Groups {
  readonly starts: Uint32Array;
  readonly flat: Int32Array;
}

/** The positions of `keys`, by key. Keys are below `count`; negative ones are left out. */
export function grouped(keys: Int32Array, count: number): Groups {
  const starts = new Uint32Array(count + 1);
  for (let i = 0; i < keys.length; i++) {
    const key = keys[i] as number;
    if (key >= 0) starts[key] = (starts[key] as number) + 1;
  }
  for (let key = 0; key < count; key++)
    starts[key + 1] = (starts[key + 1] as number) + (starts[key] as number);
  const flat = new Int32Array(starts[count] as number);
  // From the back, so that each group's end becomes its start.
  for (let i = keys.length - 1; i >= 0; i--) {
    const key = keys[i] as number;
    if (key >= 0) flat[(starts[key] = (starts[key] as number) - 1)] = i;
  }
  return { starts, flat };
}

/** Events by the lane that they are on, each lane's in their order. */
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

/** Events of one sort in time order: counted and found per stretch of time by binary search, exactly, at any zoom. */
export interface TimeIndex {
  readonly timesNs: Float64Array;
  /** What each entry refers to: a trace event or a message row, in the same order. */
  readonly refs: Int32Array;
}

/** Position of the first entry at or after `atNs`. */
export function lowerBound(timesNs: ArrayLike<number>, atNs: number, from = 0): number {
  let low = from;
  let high = timesNs.length;
  while (low < high) {
    const middle = (low + high) >>> 1;
    if ((timesNs[middle] as number) < atNs) low = middle + 1;
    else high = middle;
  }
  return low;
}

/** Like `lowerBound` for an answer that is likely near `from`, as when walking along a time axis. */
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

export function countBetween(index: TimeIndex, startNs: number, endNs: number): number {
  return lowerBound(index.timesNs, endNs) - lowerBound(index.timesNs, startNs);
}

/**
 * Adds to `counts[column]` how many entries fall into each of `counts.length` equal columns of [startNs, endNs). Cost is by
 * columns, not by entries.
 */
export function addCounts(index: TimeIndex, startNs: number, endNs: number, counts: Uint32Array): void {
  const { timesNs } = index;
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
 * Calls `visit(column, position)` once for each of `columns` equal columns of [startNs, endNs] that holds an entry, with the
 * first entry in it. No entry's column is ever left out, so a rare event can't vanish by zooming out.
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
    // Rounding may put the column's end at the entry itself; the entry belongs to this column in any case.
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

/** The events that each event caused. Sorted when somebody first asks: no picture needs them. */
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
 * A sum over kinds, lanes and times of the first `length` events. It tells the page whether a run that was run again in the worker is
 * the one that it shows, up to a moment, without sending the trace.
 */
export function prefixSum(trace: Pick<TraceView, 'kinds' | 'lanes' | 'timesNs'>, length: number): number {
  const { kinds, lanes, timesNs } = trace;
  let sum = 0x811c9dc5;
  for (let i = 0; i < length; i++) {
    sum = Math.imul(sum ^ ((kinds[i] as number) | ((lanes[i] as number) << 8)), 0x01000193);
    const timeNs = timesNs[i] as number;
    sum = Math.imul(sum ^ timeNs, 0x01000193) ^ Math.floor(timeNs / 2 ** 32);
  }
  return sum >>> 0;
}
