/**
 * Derives client operations from a trace, with their labels and linearization points. drawing/operations.ts
 * draws them, and operation_path.ts traces them through the cluster.
 *
 * The checker reports the order in which a key's operations took effect, but not when. For drawing, each
 * operation gets a time within its interval that is not before its predecessor's. Here the order is put, get:
 *
 *     put x = 1   0 |--------------------| 10    earliest 0, latest 6 (the get's): drawn at 3
 *     get x             4 |---| 6                earliest 4, latest 6: drawn at 5
 */
import type { LaneId } from '../../sim/base/lane.ts';
import { isServedReturn } from '../../sim/trace/availability.ts';
import { operationLabel } from '../../sim/trace/operation_label.ts';
import { argument, operationKindNames, statusNames } from '../../sim/trace/kinds.ts';
import type { RunInfo } from '../../sim/trace/run_info.ts';
import { translatable } from './text.ts';
import { eventsOf, lowerBound, type TraceView } from './trace.ts';
import type { Violation } from '../../sim/trace/violation.ts';

export const Status = { ok: 0, fail: 1, unknown: 2 } as const;

/** A client's operation from its invocation to its return. */
export interface Operation {
  readonly id: number;
  readonly lane: LaneId;
  readonly kind: number;
  readonly key: string;
  /**
   * The request's kind, such as 'put', 'range', 'leaseGrant' or 'defragment'. It is 'other' for a request to
   * a system other than etcd.
   */
  readonly method: string;
  /** The fields of the request's JSON, such as `value`. */
  readonly request: Fields;
  /** The fields of the response's JSON. A string response or an error message is in `value`. */
  readonly response: Fields;
  /** For display only, such as "put x = 3". */
  readonly label: string;
  /** For display only, such as "= 3", "done" or "unknown: timed out". Empty until the operation returns. */
  readonly result: string;
  readonly invokeEvent: number;
  /** -1 if the operation never returned. */
  readonly returnEvent: number;
  readonly startNs: number;
  /** When the operation returned or timed out, or else the end of the run. */
  readonly endNs: number;
  readonly status: number;
  /** Whether the system gave its answer, even if that is no. A 503 has the status `ok`, and is not served. */
  readonly isServed: boolean;
  /** The violation that blames this operation, if any. */
  readonly illegal: Violation | null;
  /** The virtual time at which to draw the operation's linearization point, or -1 if it has none. */
  readonly placeNs: number;
  /**
   * The operation's position in its linearization, counted from 1, or 0 if it has none.
   * `orderOf` is the length of that order.
   */
  readonly order: number;
  readonly orderOf: number;
}

const invokeOperation = argument('invoke', 'operation');
const invokeKind = argument('invoke', 'operationKind');
const invokeText = argument('invoke', 'text');
const returnOperation = argument('return', 'operation');
const returnStatus = argument('return', 'status');
const returnText = argument('return', 'text');

/** All operations of a run, stored in columns with one row per operation, in invocation order. */
export interface OperationColumns {
  readonly ids: Int32Array;
  readonly lanes: Uint16Array;
  readonly invokeEvents: Int32Array;
  readonly returnEvents: Int32Array;
  readonly startNs: Float64Array;
  readonly endNs: Float64Array;
  readonly statuses: Uint8Array;
  /** 1 if the operation was served, and otherwise 0. */
  readonly served: Uint8Array;
  readonly places: LinearizationPoints;
  /** The operation ids in ascending order, for binary search. `rowsById` holds the row of each. */
  readonly sortedIds: Int32Array;
  readonly rowsById: Int32Array;
  readonly rowsByLane: ReadonlyMap<number, Int32Array>;
}

export function operationColumns(trace: TraceView, info: RunInfo, endOfRunNs: number): OperationColumns {
  const invokeEvents = eventsOf(trace, 'invoke');
  const ids = invokeEvents.map((event) => trace.arg(event, invokeOperation));
  const rowsById = ids.map((_, row) => row);
  // Ids are assigned in invocation order, so sorting is rarely needed.
  if (ids.some((id, row) => row > 0 && id < (ids[row - 1] as number)))
    rowsById.sort((a, b) => (ids[a] as number) - (ids[b] as number) || a - b);
  const sortedIds = rowsById.map((row) => ids[row] as number);
  const rowOf = (id: number): number => rowOfId(sortedIds, rowsById, id);
  const returnEvents = new Int32Array(invokeEvents.length).fill(-1);
  const returns = eventsOf(trace, 'return');
  const returned = returns.map((event) => rowOf(trace.arg(event, returnOperation)));
  returned.forEach((row, at) => row >= 0 && (returnEvents[row] = returns[at] as number));
  const timesOf = (events: Int32Array): Float64Array =>
    new Float64Array(events).map((event) => (event < 0 ? endOfRunNs : (trace.timesNs[event] as number)));
  const columns = {
    ids,
    lanes: new Uint16Array(invokeEvents.map((event) => trace.lanes[event] as number)),
    invokeEvents,
    returnEvents,
    served: new Uint8Array(returnEvents.map((event) => Number(event >= 0 && isServedReturn(trace, event)))),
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

/** Access to operations by row or id. Each `Operation` object is built on first use. */
export class OperationTable {
  readonly length: number;
  readonly columns: OperationColumns;
  private readonly trace: TraceView;
  private readonly made = new Map<number, Operation>();
  private readonly illegal = new Map<number, Violation>();
  /**
   * For each row, 1 if a violation blames the operation. This is an array rather than a map lookup, because
   * every frame checks every visible operation.
   */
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
  rowsOf(lane: LaneId): Int32Array {
    return this.columns.rowsByLane.get(lane) ?? noRows;
  }

  isIllegal(row: number): boolean {
    return this.illegalRows[row] === 1;
  }

  /** Returns an operation's invoke event, or -1 for an unknown id. */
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
    const status = columns.statuses[row] as number;
    const id = columns.ids[row] as number;
    const request = fieldsOf(text);
    const recorded = returnEvent < 0 ? {} : fieldsOf(trace.text(returnEvent, returnText));
    const read = status === Status.ok ? valueRead(request, recorded) : undefined;
    const response = read === undefined ? recorded : { ...recorded, value: read };
    const kind = trace.arg(invokeEvent, invokeKind);
    const label = formatCall(kind, request, text);
    return {
      id,
      lane: columns.lanes[row] as number,
      kind,
      key: keyOf(text),
      method: read === undefined ? methodOf(trace, invokeEvent) : 'get',
      request,
      response,
      label,
      result:
        returnEvent < 0 ? '' : formatResult(read === undefined ? kind : getKind, status, response, label),
      invokeEvent,
      returnEvent,
      startNs: columns.startNs[row] as number,
      endNs: columns.endNs[row] as number,
      status,
      isServed: columns.served[row] === 1,
      illegal: this.illegal.get(id) ?? null,
      placeNs: columns.places.atNs[row] as number,
      order: columns.places.order[row] as number,
      orderOf: columns.places.of[row] as number,
    };
  }
}

/**
 * Returns the position in `rows` of the first operation that ends after `atNs`. The operations must not
 * overlap.
 */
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

/** The requests to etcd and the HTTP methods that change nothing. Any other request counts as a write. */
const readMethods = new Set([
  'GET',
  'HEAD',
  'get',
  'range',
  'leaseKeepAlive',
  'lease_time_to_live',
  'lease_leases',
  'member_list',
  'status',
  'hash',
  'hash_kv',
  'auth_status',
  'user_get',
  'user_list',
  'role_get',
  'role_list',
]);

/** Whether an operation may change data. A program's call states that it does not. */
export function isWrite({ method, request }: Pick<Operation, 'method' | 'request'>): boolean {
  const changes = ({ kind }: Fields): boolean => kind === 'put' || kind === 'deleteRange';
  if (method === 'txn' && 'description' in request) return partsOf(request).some(changes);
  return !readMethods.has(method) && request['isRead'] !== true;
}

/** Returns a request, and the comparisons and requests of a txn, at any depth. */
function partsOf(request: Fields): Fields[] {
  const nested = Object.values(request).flatMap((value): unknown[] => (Array.isArray(value) ? value : []));
  return [
    request,
    ...nested.flatMap((each) => (typeof each === 'object' && each ? partsOf(each as Fields) : [])),
  ];
}

/** Returns the keys that the JSON of a request or of a watch's events names. */
export function keysIn(text: string): string[] {
  const key = keyIn(text);
  if (key !== null) return [key];
  return partsOf(fieldsOf(text))
    .flatMap((part) => [part['key'], part['keys']].flat())
    .filter((each) => typeof each === 'string');
}

const getKind = operationKindNames.indexOf('get');

/**
 * Whether a request is a get that the trace records as a range, because it has options such as
 * `serializable`.
 */
const isRangeOfOneKey = ({ kind, rangeEnd }: Fields): boolean => kind === 'range' && rangeEnd === undefined;

/**
 * Returns the value that such a get has read, null if the key is absent, or undefined if the trace lacks it.
 */
function valueRead(request: Fields, { description, count }: Fields): string | null | undefined {
  if (!isRangeOfOneKey(request) || typeof description !== 'string') return undefined;
  // The trace has the value only in the description, which is part of the digest.
  const prefix = `${formatValue(request['key'])} = `;
  if (count === 0) return null;
  return description.startsWith(prefix) ? description.slice(prefix.length) : undefined;
}

/** Returns the `Operation.method` of an invoke event. */
function methodOf(trace: TraceView, invokeEvent: number): string {
  const name = operationKindNames[trace.arg(invokeEvent, invokeKind)] ?? 'other';
  if (name !== 'other') return name;
  const request = fieldsOf(trace.text(invokeEvent, invokeText));
  const method = request['method'] ?? request['kind'];
  return typeof method === 'string' ? method : name;
}

/** The linearization points of all operations, indexed by row of `OperationColumns`. */
interface LinearizationPoints {
  /** The virtual time of each operation's linearization point, or -1 if it has none. */
  readonly atNs: Float64Array;
  /** Each operation's position in its linearization, counted from 1, or 0 if it has none. */
  readonly order: Int32Array;
  readonly of: Int32Array;
}

/**
 * Chooses a linearization point for each operation: within its interval, and not before its predecessor's.
 * The earliest and latest possible points both increase along the order, so their midpoint does too.
 */
export function linearizationPlaces(
  operations: Pick<OperationColumns, 'startNs' | 'endNs' | 'statuses'>,
  orders: RunInfo['linearizations'],
  rowOf: (id: number) => number,
): LinearizationPoints {
  const count = operations.startNs.length;
  const places: LinearizationPoints = {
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
  places: LinearizationPoints,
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

/**
 * Parses the JSON of an operation's request or response. A primitive is returned as `{ value }`. So is text
 * that is not valid JSON, which an untrusted trace may contain.
 */
export function fieldsOf(text: string): Fields {
  if (text === '') return {};
  try {
    const parsed: unknown = JSON.parse(text);
    return typeof parsed === 'object' && parsed !== null ? (parsed as Fields) : { value: parsed };
  } catch {
    return { value: text };
  }
}

/** Formats a field of a request or response. */
export function formatValue(value: unknown): string {
  if (value === null || value === undefined) return '(none)';
  if (typeof value === 'string') return value === '' ? '""' : value;
  if (typeof value === 'number' || typeof value === 'boolean') return String(value);
  return JSON.stringify(value);
}

/** Formats the key and value of a put, such as "x = 3". */
export function formatAssignment({ key, request }: Operation): string {
  return `${key} = ${formatValue(request['value'])}`;
}

/** Whether an operation is a get that succeeded. Its value is `response.value`. */
export function isSuccessfulGet({ method, status }: Operation): boolean {
  return method === 'get' && status === Status.ok;
}

const keyFirst = '{"key":"';

/**
 * Extracts the key from an operation's JSON, or returns null. The viewer's search bar calls this for many
 * events, so the common case avoids parsing.
 */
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

/** Formats a request, such as "put x = 3", "get x", "delete x" or "swap x: 3 → 4". */
function formatCall(kind: number, request: Fields, text: string): string {
  const fields = request as {
    key?: unknown;
    value?: unknown;
    expected?: unknown;
    name?: unknown;
    description?: unknown;
  };
  const key = formatValue(fields.key ?? '');
  switch (operationKindNames[kind]) {
    case 'put':
      return `put ${key} = ${formatValue(fields.value)}`;
    case 'get':
      return `get ${key}`;
    case 'delete':
      return `delete ${key}`;
    case 'compareAndSwap':
      return `swap ${key}: ${formatValue(fields.expected)} \u2192 ${formatValue(fields.value)}`;
    default:
      return typeof fields.description === 'string'
        ? operationLabel(
            isRangeOfOneKey(request) ? fields.description.replace(/^range/, 'get') : fields.description,
          )
        : typeof fields.name === 'string'
          ? fields.name
          : text || 'operation';
  }
}

/** Formats a result, such as "= 3", "done", "swapped", "failed: ..." or "unknown: ...". */
function formatResult(kind: number, status: number, response: Fields, label: string): string {
  const fields = response as {
    value?: unknown;
    error?: unknown;
    message?: unknown;
    deleted?: unknown;
    swapped?: unknown;
    succeeded?: unknown;
    description?: unknown;
  };
  const reason = fields.error ?? fields.message ?? fields.value ?? fields.description;
  if (statusNames[status] !== 'ok') {
    const verb = statusNames[status] === 'fail' ? translatable('failed') : translatable('unknown');
    if (typeof reason !== 'string' || reason === '') return verb;
    // A workload's own result may begin with its status.
    return reason.startsWith(verb) ? reason : `${verb}: ${reason}`;
  }
  const flag = fields.swapped ?? fields.deleted ?? fields.succeeded ?? fields.value;
  switch (operationKindNames[kind]) {
    case 'get':
      return `= ${formatValue(fields.value)}`;
    case 'delete':
      return flag === false ? translatable('nothing to delete') : translatable('deleted');
    case 'compareAndSwap':
      return flag === false ? translatable('not swapped') : translatable('swapped');
    default:
      // PostgreSQL responds to `commit` with `COMMIT`, which adds nothing.
      return typeof fields.description === 'string' &&
        !['', label.toLowerCase()].includes(fields.description.toLowerCase())
        ? fields.description
        : translatable('done');
  }
}

/**
 * One horizontal line of a key's lane: operations on that key that do not overlap in time. `rows` are their
 * rows in the operation table, in invocation order.
 */
export interface KeyTrack {
  readonly key: string;
  /** The track's index within its key. Track 0 is labelled with the key. */
  readonly place: number;
  readonly rows: Int32Array;
}

/**
 * Only the `keysMax` busiest keys get lanes. A key's concurrent operations are spread over at most
 * `tracksMax` lines (tracks). If that is not enough, operations overlap on the last track.
 */
const keysMax = 24;
const tracksMax = 6;

/**
 * Returns the tracks of the `keysMax` busiest keys, with keys sorted by name. Each operation on those keys is
 * on exactly one track.
 */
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

/**
 * Distributes operations over tracks (horizontal lines). Each goes on the first track that is free when it
 * starts, or on the last track if all `tracksMax` are busy.
 */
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
