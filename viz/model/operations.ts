/**
 * What clients asked for: every operation from its invocation to its return, its words, and its place in the order that the checker found.
 * How it looks: drawing/operations.ts. Its way through the cluster: operation_path.ts.
 *
 * A checker says in which order the operations of a key took effect, but not when. To be drawn each needs a moment, within the operation and
 * not before its predecessor's. Here the order is put, get:
 *
 *     put x = 1   0 |--------------------| 10    earliest 0, latest 6 (the get's): drawn at 3
 *     get x             4 |---| 6                earliest 4, latest 6: drawn at 5
 */
import { argument, operationKindNames, statusNames } from '../../sim/trace/kinds.ts';
import type { RunInfo } from '../../sim/trace/run_info.ts';
import { later } from './text.ts';
import { eventsOf, lowerBound, type TraceView } from './trace.ts';
import type { Violation } from '../../sim/trace/violation.ts';

export const Status = { ok: 0, fail: 1, unknown: 2 } as const;

/** A client's operation from its invocation to its return. */
export interface Operation {
  readonly id: number;
  readonly lane: number;
  readonly process: number;
  readonly kind: number;
  readonly key: string;
  /** "put x = 3". */
  readonly words: string;
  /** "= 3", "done", "unknown: timed out"; '' while open. */
  readonly result: string;
  readonly invokeEvent: number;
  /** -1 when it never returned. */
  readonly returnEvent: number;
  readonly startNs: number;
  /** When it returned or its client gave up; the end of the run when neither. */
  readonly endNs: number;
  readonly status: number;
  /** The violation that says it can't be placed, if any. */
  readonly illegal: Violation | null;
  /** Where the checker's order places it, -1 where it has no place. */
  readonly placeNs: number;
  /** Its number in that order per key, from 1; 0 for none. */
  readonly order: number;
  readonly orderOf: number;
}

const invokeOperation = argument('invoke', 'operation');
const invokeProcess = argument('invoke', 'process');
const invokeKind = argument('invoke', 'operationKind');
const invokeText = argument('invoke', 'text');
const returnOperation = argument('return', 'operation');
const returnStatus = argument('return', 'status');
const returnText = argument('return', 'text');

/** All operations in the order of their invocation, by row. */
export interface OperationColumns {
  readonly ids: Int32Array;
  readonly lanes: Uint16Array;
  readonly invokeEvents: Int32Array;
  readonly returnEvents: Int32Array;
  readonly startNs: Float64Array;
  readonly endNs: Float64Array;
  readonly statuses: Uint8Array;
  readonly places: Places;
  /** Ids ascending, and the row of each. */
  readonly sortedIds: Int32Array;
  readonly rowsById: Int32Array;
  readonly rowsByLane: ReadonlyMap<number, Int32Array>;
}

export function operationColumns(trace: TraceView, info: RunInfo, endOfRunNs: number): OperationColumns {
  const invokeEvents = eventsOf(trace, 'invoke');
  const ids = invokeEvents.map((event) => trace.arg(event, invokeOperation));
  const rowsById = ids.map((_, row) => row);
  // They are counted as they are invoked, so there is rarely anything to sort.
  if (ids.some((id, row) => row > 0 && id < (ids[row - 1] as number)))
    rowsById.sort((a, b) => (ids[a] as number) - (ids[b] as number) || a - b);
  const sortedIds = rowsById.map((row) => ids[row] as number);
  const rowOf = (id: number): number => rowOfId(sortedIds, rowsById, id);
  const returnEvents = new Int32Array(invokeEvents.length).fill(-1);
  for (const event of eventsOf(trace, 'return')) {
    const row = rowOf(trace.arg(event, returnOperation));
    if (row >= 0) returnEvents[row] = event;
  }
  const timesOf = (events: Int32Array): Float64Array =>
    new Float64Array(events).map((event) => (event < 0 ? endOfRunNs : (trace.timesNs[event] as number)));
  const columns = {
    ids,
    lanes: new Uint16Array(invokeEvents.map((event) => trace.lanes[event] as number)),
    invokeEvents,
    returnEvents,
    startNs: timesOf(invokeEvents),
    endNs: timesOf(returnEvents),
    statuses: new Uint8Array(
      returnEvents.map((event) => (event < 0 ? Status.unknown : trace.arg(event, returnStatus))),
    ),
    sortedIds,
    rowsById,
  };
  return {
    ...columns,
    places: linearizationPlaces(columns, info.linearizations, rowOf),
    rowsByLane: rowsByLane(columns.lanes),
  };
}

function rowOfId(sortedIds: Int32Array, rowsById: Int32Array, id: number): number {
  const at = lowerBound(sortedIds, id);
  return sortedIds[at] === id ? (rowsById[at] as number) : -1;
}

function rowsByLane(lanes: Uint16Array): ReadonlyMap<number, Int32Array> {
  const lists = new Map<number, number[]>();
  lanes.forEach((lane, row) => {
    const rows = lists.get(lane) ?? [];
    lists.set(lane, rows);
    rows.push(row);
  });
  return new Map([...lists].map(([lane, rows]) => [lane, Int32Array.from(rows)]));
}

const noRows = new Int32Array(0);

/** Operations by row; what is shown of one is made when it is first asked for. */
export class OperationTable {
  readonly length: number;
  readonly columns: OperationColumns;
  private readonly trace: TraceView;
  private readonly made = new Map<number, Operation>();
  private readonly illegal = new Map<number, Violation>();
  /** Asked of every operation in every picture. */
  private readonly illegalRows: Uint8Array;

  constructor(columns: OperationColumns, trace: TraceView, info: RunInfo) {
    this.columns = columns;
    this.trace = trace;
    this.length = columns.ids.length;
    for (const violation of info.verdict.violations) {
      const [first] = violation.operations;
      if (first !== undefined && !this.illegal.has(first)) this.illegal.set(first, violation);
    }
    this.illegalRows = new Uint8Array(this.length);
    for (const id of this.illegal.keys())
      this.illegalRows[rowOfId(columns.sortedIds, columns.rowsById, id)] = 1;
  }

  /** Rows of a client's operations in the order of their invocation. */
  rowsOf(lane: number): Int32Array {
    return this.columns.rowsByLane.get(lane) ?? noRows;
  }

  isIllegal(row: number): boolean {
    return this.illegalRows[row] === 1;
  }

  /** -1 for none. */
  invokeEventOf(id: number): number {
    const row = rowOfId(this.columns.sortedIds, this.columns.rowsById, id);
    return row < 0 ? -1 : (this.columns.invokeEvents[row] as number);
  }

  byId(id: number): Operation | undefined {
    const row = rowOfId(this.columns.sortedIds, this.columns.rowsById, id);
    return row < 0 ? undefined : this.at(row);
  }

  at(row: number): Operation {
    const known = this.made.get(row);
    if (known !== undefined) return known;
    const fresh = this.make(row);
    this.made.set(row, fresh);
    return fresh;
  }

  private make(row: number): Operation {
    const { columns, trace } = this;
    const invokeEvent = columns.invokeEvents[row] as number;
    const returnEvent = columns.returnEvents[row] as number;
    const text = trace.text(invokeEvent, invokeText);
    const kind = trace.arg(invokeEvent, invokeKind);
    const status = columns.statuses[row] as number;
    const id = columns.ids[row] as number;
    return {
      id,
      lane: columns.lanes[row] as number,
      process: trace.arg(invokeEvent, invokeProcess),
      kind,
      key: keyOf(text),
      words: callWords(kind, text),
      result: returnEvent < 0 ? '' : resultWords(kind, status, trace.text(returnEvent, returnText)),
      invokeEvent,
      returnEvent,
      startNs: columns.startNs[row] as number,
      endNs: columns.endNs[row] as number,
      status,
      illegal: this.illegal.get(id) ?? null,
      placeNs: columns.places.atNs[row] as number,
      order: columns.places.order[row] as number,
      orderOf: columns.places.of[row] as number,
    };
  }
}

/** Position of the first of a client's operations that ends after `atNs`; a client does one at a time. */
export function firstEndingAfter(rows: Int32Array, endNs: Float64Array, atNs: number): number {
  let low = 0;
  let high = rows.length;
  while (low < high) {
    const middle = (low + high) >>> 1;
    if ((endNs[rows[middle] as number] as number) <= atNs) low = middle + 1;
    else high = middle;
  }
  return low;
}

export function isWrite(operation: Pick<Operation, 'kind'>): boolean {
  return operation.kind !== 1;
}

/** By row: where the checker's order places the operation. */
interface Places {
  /** -1 where it has no place. */
  readonly atNs: Float64Array;
  /** From 1; 0 for none. */
  readonly order: Int32Array;
  readonly of: Int32Array;
}

/**
 * A moment for each operation of the checker's orders: within the operation, and never before its predecessor's. The earliest
 * and the latest such moments both grow along the order, so their middle does, too.
 */
export function linearizationPlaces(
  operations: Pick<OperationColumns, 'startNs' | 'endNs' | 'statuses'>,
  orders: RunInfo['linearizations'],
  rowOf: (id: number) => number,
): Places {
  const count = operations.startNs.length;
  const places: Places = {
    atNs: new Float64Array(count).fill(-1),
    order: new Int32Array(count),
    of: new Int32Array(count),
  };
  for (const { operations: ids } of orders) {
    placeOrder(
      operations,
      ids.map(rowOf).filter((row) => row >= 0),
      places,
    );
  }
  return places;
}

function placeOrder(
  operations: Pick<OperationColumns, 'startNs' | 'endNs' | 'statuses'>,
  rows: readonly number[],
  places: Places,
): void {
  const earliest = new Float64Array(rows.length);
  let at = 0;
  rows.forEach((row, i) => {
    at = Math.max(at, operations.startNs[row] as number);
    earliest[i] = at;
  });
  let latest = Infinity;
  for (let i = rows.length - 1; i >= 0; i--) {
    const row = rows[i] as number;
    const early = earliest[i] as number;
    const endNs = operations.endNs[row] as number;
    // An operation of unknown outcome may take effect after its client gave up on it.
    const bound = operations.statuses[row] === Status.unknown ? Math.max(early, endNs) : endNs;
    latest = Math.min(latest, bound);
    places.atNs[row] = (early + Math.max(early, latest)) / 2;
    places.order[row] = i + 1;
    places.of[row] = rows.length;
  }
}

type Fields = Readonly<Record<string, unknown>>;

/** The JSON of an operation's text as an object; anything else becomes an empty one, for a trace may hold any text. */
export function fieldsOf(text: string): Fields {
  if (text === '') return {};
  try {
    const parsed: unknown = JSON.parse(text);
    return typeof parsed === 'object' && parsed !== null ? (parsed as Fields) : { value: parsed };
  } catch {
    return { value: text };
  }
}

function valueWords(value: unknown): string {
  if (value === null || value === undefined) return '(none)';
  if (typeof value === 'string') return value === '' ? '""' : value;
  if (typeof value === 'number' || typeof value === 'boolean') return String(value);
  return JSON.stringify(value);
}

const keyFirst = '{"key":"';

/** The key of an operation's text, null for none. A search asks for thousands, so the usual text is not taken apart as a whole. */
export function keyIn(text: string): string | null {
  if (text.startsWith(keyFirst)) {
    const end = text.indexOf('"', keyFirst.length);
    const key = text.slice(keyFirst.length, end);
    if (end > 0 && text.endsWith('}') && !key.includes('\\') && !text.includes('"key"', end)) return key;
  }
  const { key } = fieldsOf(text) as { key?: unknown };
  return typeof key === 'string' ? key : null;
}

function keyOf(text: string): string {
  return keyIn(text) ?? '';
}

/** "put x = 3", "get x", "delete x", "swap x: 3 to 4". */
function callWords(kind: number, text: string): string {
  const fields = fieldsOf(text) as {
    key?: unknown;
    value?: unknown;
    expected?: unknown;
    name?: unknown;
    words?: unknown;
  };
  const key = valueWords(fields.key ?? '');
  switch (operationKindNames[kind]) {
    case 'put':
      return `put ${key} = ${valueWords(fields.value)}`;
    case 'get':
      return `get ${key}`;
    case 'delete':
      return `delete ${key}`;
    case 'compareAndSwap':
      return `swap ${key}: ${valueWords(fields.expected)} \u2192 ${valueWords(fields.value)}`;
    default:
      return typeof fields.words === 'string'
        ? fields.words
        : typeof fields.name === 'string'
          ? fields.name
          : text || 'operation';
  }
}

/** What came back: "= 3", "done", "swapped", "not deleted", "failed: ...", "unknown: ...". */
function resultWords(kind: number, status: number, text: string): string {
  const fields = fieldsOf(text) as {
    value?: unknown;
    error?: unknown;
    message?: unknown;
    deleted?: unknown;
    swapped?: unknown;
    succeeded?: unknown;
    words?: unknown;
  };
  const said = fields.error ?? fields.message ?? fields.value;
  if (statusNames[status] !== 'ok') {
    const verb = statusNames[status] === 'fail' ? later('failed') : later('unknown');
    return typeof said === 'string' && said !== '' ? `${verb}: ${said}` : verb;
  }
  const flag = fields.swapped ?? fields.deleted ?? fields.succeeded ?? fields.value;
  switch (operationKindNames[kind]) {
    case 'get':
      return `= ${valueWords(fields.value)}`;
    case 'delete':
      return flag === false ? later('nothing to delete') : later('deleted');
    case 'compareAndSwap':
      return flag === false ? later('not swapped') : later('swapped');
    default:
      return typeof fields.words === 'string' ? fields.words : later('done');
  }
}

/** Operations of one key that do not overlap, by row, in the order of their invocation. */
export interface KeyTrack {
  readonly key: string;
  /** 0 for the key's first track, which bears its name. */
  readonly place: number;
  readonly rows: Int32Array;
}

/** Keys beyond these, which have the fewest operations, have no lanes; tracks beyond these share the last. */
const keysMax = 24;
const tracksMax = 6;

/** A group of tracks per key, the keys in the order of their names. One operation lies on one track. */
export function keyTracks(table: OperationTable): readonly KeyTrack[] {
  const rowsOfKey = new Map<string, number[]>();
  for (let row = 0; row < table.length; row++) {
    const { key } = table.at(row);
    if (key === '') continue;
    const rows = rowsOfKey.get(key) ?? [];
    rowsOfKey.set(key, rows);
    rows.push(row);
  }
  const busiest = [...rowsOfKey].sort(([a, x], [b, y]) => y.length - x.length || (a < b ? -1 : 1));
  const shown = busiest.slice(0, keysMax).sort(([a], [b]) => (a < b ? -1 : a > b ? 1 : 0));
  return shown.flatMap(([key, rows]) => pack(table, key, rows));
}

/** Each operation on the first track that is free when it begins. */
export function pack({ columns }: OperationTable, key: string, rows: readonly number[]): KeyTrack[] {
  const { startNs, endNs } = columns;
  const tracks: { rows: number[]; freeNs: number }[] = [];
  for (const row of rows) {
    const from = startNs[row] as number;
    let track = tracks.find(({ freeNs }) => freeNs <= from);
    if (track === undefined && tracks.length < tracksMax) {
      track = { rows: [], freeNs: 0 };
      tracks.push(track);
    }
    track ??= tracks.at(-1) as (typeof tracks)[number];
    track.rows.push(row);
    track.freeNs = Math.max(track.freeNs, endNs[row] as number);
  }
  return tracks.map((track, place) => ({ key, place, rows: Int32Array.from(track.rows) }));
}
