/**
 * Draws the stage's clients: a card with the latest request and its response, or with what a watch received.
 */
import type { LaneId } from '../../sim/base/lane.ts';
import { argument } from '../../sim/trace/kinds.ts';
import { briefRequest } from '../model/brief_request.ts';
import { parseClientLog } from '../model/logs.ts';
import {
  fieldsOf,
  firstEndingAfter,
  formatValue,
  isSuccessfulGet,
  type Operation,
  Status,
} from '../model/operations.ts';
import type { RunModel } from '../model/run_model.ts';
import { t, translatable, translated } from '../model/text.ts';
import { lowerBound } from '../model/trace.ts';
import { boxAround, type Point, tint } from './ring_canvas.ts';
import { type BeginnerLevel, type CardText, colorsOf, type RingFrame } from './ring_frame.ts';

/** Describes a request for beginners. */
export function plainCall({ key, request, label }: Operation): string {
  return request['kind'] === 'range' && request['serializable'] === true ? `get ${key}, quickly` : label;
}

/** Describes a response for beginners. */
export function plainResponse(operation: Operation): string {
  const { status, key, result } = operation;
  if (status !== Status.ok) return translatable('no reply');
  return isSuccessfulGet(operation) ? `${key} ${result}` : result;
}

/**
 * Describes a request briefly. JSON is reduced to its strings: `{"op": "get", "path": "/x", "seen": 0}`
 * becomes "get /x". Long ids are left out.
 */
export function shortCall(operation: Operation, plain: BeginnerLevel | null): string {
  const { method, label, request } = operation;
  if (plain !== null) return translated(plainCall(operation));
  const brief = method === 'other' ? undefined : briefRequest(request);
  if (brief !== undefined) return brief;
  if (method !== 'other' || !/^[[{"]/.test(label)) return label.replaceAll(/ \d{9,}/g, '');
  const { op, path, ...others } = fieldsOf(label);
  return stringsIn([op, path, others]).join(' ').trim() || label;
}

/** Returns the strings in a JSON value, in order, without the field names. */
function stringsIn(value: unknown): string[] {
  if (typeof value === 'string') return [value];
  return typeof value === 'object' && value !== null ? Object.values(value).flatMap(stringsIn) : [];
}

/** Describes a response briefly. */
export function shortResponse(operation: Operation, plain: BeginnerLevel | null): string {
  const { status, result, response } = operation;
  if (plain !== null) return translated(plainResponse(operation));
  if (isSuccessfulGet(operation)) return response['value'] === null ? t`not found` : plainResponse(operation);
  if (response['succeeded'] === false) return t`condition failed`;
  if (status !== Status.ok && (!result.includes(': ') || result.includes('no response')))
    return t`no response`;
  // etcd rejects requests in these words until its first leader has set the cluster's version.
  if (result.endsWith('not capable')) return t`not ready`;
  if (result.endsWith('raft proposal dropped')) return t`request dropped`;
  if (result.endsWith('database space exceeded')) return t`out of space`;
  // An error of etcd's ends with its cause: "etcdserver: request timed out".
  if (status !== Status.ok) return translated(result.split(': ').at(-1) ?? '');
  if (operation.method === 'leaseKeepAlive' && response['ttl'] === 0) return t`not found`;
  if (result === 'null') return t`not found`;
  if (!/^[[{"]/.test(result)) return translated(result.replaceAll(/ \d{9,}/g, ''));
  const { value = response['result'] } = fieldsOf(result);
  if (value === null) return t`not found`;
  return typeof value === 'object' || value === undefined
    ? stringsIn(value).join(' ') || t`done`
    : formatValue(value);
}

/** Returns the last operation that a client had begun by `atNs`, or the one that returns at that instant. */
export function latestOperation({ operations }: RunModel, lane: LaneId, atNs: number): Operation | undefined {
  const rows = operations.rowsOf(lane);
  const next = firstEndingAfter(rows, operations.columns.endNs, atNs - 1);
  const row = [rows[next], rows[next - 1]].find(
    (each) => each !== undefined && (operations.columns.startNs[each] as number) <= atNs,
  );
  return row === undefined ? undefined : operations.at(row);
}

/** The progress of a client's watch. */
export interface WatchProgress {
  /** The position after which it waits for changes. */
  readonly revision: number;
  /** The last change that it received. A v2 watcher that starts over skips those up to `revision`. */
  readonly received: number;
  readonly atNs: number;
  /** Whether it uses etcd's v2 API, which numbers changes instead of revisions. */
  readonly isV2: boolean;
  /** The error code if the member rejected the latest request, otherwise null. */
  readonly error: number | null;
}

const [watchedRevision, watchedCount] = [argument('watched', 'revision'), argument('watched', 'count')];
/** A v2 watcher's last event is among its last few log lines. */
const notesSearched = 12;

/** Returns the last change that a client's watch received by `atNs`, or null. */
export function watchProgress(
  { rare, logs, trace }: RunModel,
  lane: LaneId,
  atNs: number,
): WatchProgress | null {
  const [watched, noted] = [rare.get(lane)?.watched, logs.get(lane)].map(
    (index) => index?.refs.subarray(0, lowerBound(index.timesNs, atNs + 1)) ?? new Int32Array(0),
  ) as [Int32Array, Int32Array];
  const last = watched.findLast((event) => trace.arg(event, watchedCount) > 0);
  if (last !== undefined)
    return {
      revision: trace.arg(last, watchedRevision),
      received: trace.arg(last, watchedRevision),
      atNs: trace.timesNs[last] as number,
      isV2: false,
      error: null,
    };
  let request: { readonly waitIndex: number; readonly refused: number | null } | undefined;
  for (const event of [...noted.subarray(-notesSearched)].reverse()) {
    const { topic, data } = parseClientLog(trace.text(event, 0)) ?? {};
    if (topic === 'v2-watch-request') request ??= (data ?? undefined) as typeof request;
    const index =
      topic === 'v2-watch-event' ? (data as { event?: { index?: number } } | null)?.event?.index : undefined;
    if (index === undefined) continue;
    const error = request?.refused ?? null;
    const revision = error === null ? Math.max(index, (request?.waitIndex ?? 0) - 1) : index;
    return { revision, received: index, atNs: trace.timesNs[event] as number, isV2: true, error };
  }
  return null;
}

export function drawClients(frame: RingFrame): void {
  for (const { id, name } of frame.clients)
    frame.canvas.dimming(frame.dimmed.has(id), () => drawCard(frame, id, name));
}

function drawCard(frame: RingFrame, id: number, name: string): void {
  const { canvas, model, atNs, plain, cardHeight } = frame;
  const { palette, font } = canvas;
  const { client: color, data } = colorsOf(palette);
  const [centre, width] = [frame.places.get(id) as Point, frame.cardWidths.get(id) as number];
  const { lines, outcome, isActive = false } = frame.goal?.cards?.get(id) ?? statusOf(frame, id);
  const hasText = width >= 90;
  const box = boxAround(centre, hasText ? width : Math.min(width, 46), cardHeight);
  const isAway =
    model.lives.get(id)?.gaps.some(({ startNs, endNs }) => startNs <= atNs && atNs < endNs) === true;
  const accent = isActive ? data : outcome === 'pending' ? color : undefined;
  canvas.reserve(box);
  if (frame.marked.has(id)) canvas.halo(boxAround(centre, box.width + 10, box.height + 10), 13);
  canvas.add('clients', {
    ...box,
    rx: 9,
    fill: accent === undefined || isAway ? palette.background : tint(palette, accent),
    stroke: isAway ? palette.faultText : (accent ?? palette.faint),
    'stroke-width': isActive ? 3 : 1.5,
    ...(isAway && { 'stroke-dasharray': '4 5' }),
    'aria-label': [`${name}:`, ...lines].join(' '),
    ...(plain === null && !frame.isFixed
      ? { 'data-lane': id, role: 'button', tabindex: 0 }
      : { role: 'img' }),
  });
  const nameStyle = { size: font + 2, weight: 700 };
  if (!hasText || lines.length === 0) return void canvas.write(name, centre, nameStyle);
  const nameWidth = canvas.write(name, { x: box.x + 7, y: centre.y }, { ...nameStyle, anchor: 'start' });
  const x = box.x + nameWidth + font + 2;
  lines.forEach((line, at) => {
    const y = centre.y + (at - (lines.length - 1) / 2) * (font + 3);
    const isLast = at === lines.length - 1;
    const fill = isLast
      ? { bad: palette.faultText, pending: palette.muted, good: palette.ink }[outcome]
      : palette.ink;
    const weight = isLast && outcome !== 'pending' ? 650 : 500;
    const widthMax = box.x + box.width - x - 3;
    canvas.write(line, { x, y }, { size: font, fill, weight, anchor: 'start', widthMax });
  });
}

function statusOf({ model, atNs, plain }: RingFrame, lane: LaneId): CardText {
  const [operation, watch] = [latestOperation(model, lane, atNs), watchProgress(model, lane, atNs)];
  if (watch !== null && (operation === undefined || operation.endNs < watch.atNs)) {
    const { revision, isV2, error } = watch;
    const progress =
      error !== null ? t`error ${error}` : isV2 ? t`at change ${revision}` : t`at revision ${revision}`;
    return { lines: [t`watches`, progress], outcome: error === null ? 'good' : 'bad' };
  }
  if (operation === undefined) return { lines: [], outcome: 'good' };
  const call = shortCall(operation, plain);
  if (operation.returnEvent < 0 || atNs < operation.endNs)
    return { lines: [call, t`waiting`], outcome: 'pending' };
  const isBad = operation.status !== Status.ok || !operation.isServed || operation.illegal !== null;
  return { lines: [call, shortResponse(operation, plain)], outcome: isBad ? 'bad' : 'good' };
}
