/**
 * Draws the stage's clients: a card with the latest request and its response, or with what a watch received.
 */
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
import { type BeginnerLevel, colorsOf, type RingFrame } from './ring_frame.ts';

/** Describes a request for beginners. */
export function plainCall({ method, key, request, label }: Operation): string {
  return method === 'range' && request['serializable'] === true ? `get ${key}, quickly` : label;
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
  // An error of etcd's ends with its cause: "etcdserver: mvcc: database space exceeded".
  if (status !== Status.ok) return translated(result.split(': ').at(-1) ?? '');
  if (result === 'null') return t`not found`;
  if (!/^[[{"]/.test(result)) return translated(result.replaceAll(/ \d{9,}/g, ''));
  const { value = response['result'] } = fieldsOf(result);
  if (value === null) return t`not found`;
  return typeof value === 'object' || value === undefined
    ? stringsIn(value).join(' ') || t`done`
    : formatValue(value);
}

/** Returns the last operation that a client had begun by `atNs`, or the one that returns at that instant. */
export function latestOperation({ operations }: RunModel, lane: number, atNs: number): Operation | undefined {
  const rows = operations.rowsOf(lane);
  const next = firstEndingAfter(rows, operations.columns.endNs, atNs - 1);
  const row = [rows[next], rows[next - 1]].find(
    (each) => each !== undefined && (operations.columns.startNs[each] as number) <= atNs,
  );
  return row === undefined ? undefined : operations.at(row);
}

/** The progress of a client's watch. */
export interface WatchProgress {
  readonly revision: number;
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
  lane: number,
  atNs: number,
): WatchProgress | null {
  const [watched, noted] = [rare.get(lane)?.watched, logs.get(lane)].map(
    (index) => index?.refs.subarray(0, lowerBound(index.timesNs, atNs + 1)) ?? new Int32Array(0),
  ) as [Int32Array, Int32Array];
  const last = watched.findLast((event) => trace.arg(event, watchedCount) > 0);
  if (last !== undefined)
    return {
      revision: trace.arg(last, watchedRevision),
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
    return { revision, atNs: trace.timesNs[event] as number, isV2: true, error };
  }
  return null;
}

export function drawClients(frame: RingFrame): void {
  const { canvas, model, atNs, plain, clientHeight } = frame;
  const { palette, font } = canvas;
  const { client: color } = colorsOf(palette);
  for (const { id, name } of frame.clients) {
    const centre = frame.places.get(id) as Point;
    const { lines, isWaiting, isBad } = statusOf(frame, id);
    const hasText = plain !== 'glance' && frame.clientWidth >= 90;
    const box = boxAround(
      centre,
      hasText ? frame.clientWidth : Math.min(frame.clientWidth, 46),
      clientHeight,
    );
    const isAway =
      model.lives.get(id)?.gaps.some(({ startNs, endNs }) => startNs <= atNs && atNs < endNs) === true;
    canvas.reserve(box);
    canvas.add('clients', {
      ...box,
      rx: 9,
      fill: isWaiting && !isAway ? tint(palette, color) : palette.background,
      stroke: isAway ? palette.faultText : isWaiting ? color : palette.faint,
      'stroke-width': 1.5,
      ...(isAway && { 'stroke-dasharray': '4 5' }),
      role: 'img',
      'aria-label': [`${name}:`, ...lines].join(' '),
    });
    if (!hasText || lines.length === 0) {
      canvas.write(name, centre, { size: font + 2, weight: 700 });
      continue;
    }
    const nameWidth = canvas.write(
      name,
      { x: box.x + 7, y: centre.y },
      { size: font + 2, weight: 700, anchor: 'start' },
    );
    const x = box.x + nameWidth + font + 2;
    lines.forEach((line, at) => {
      const y = centre.y + (at - (lines.length - 1) / 2) * (font + 3);
      const isLast = at === lines.length - 1;
      const fill = isLast && isBad ? palette.faultText : isLast && isWaiting ? palette.muted : palette.ink;
      const weight = isLast && !isWaiting ? 650 : 500;
      canvas.write(
        line,
        { x, y },
        { size: font, fill, weight, anchor: 'start', widthMax: box.x + box.width - x - 3 },
      );
    });
  }
}

function statusOf(
  { model, atNs, plain }: RingFrame,
  lane: number,
): { lines: string[]; isWaiting: boolean; isBad: boolean } {
  const [operation, watch] = [latestOperation(model, lane, atNs), watchProgress(model, lane, atNs)];
  if (watch !== null && (operation === undefined || operation.endNs < watch.atNs)) {
    const { revision, isV2, error } = watch;
    const progress =
      error !== null ? t`error ${error}` : isV2 ? t`at change ${revision}` : t`at revision ${revision}`;
    return { lines: [t`watches`, progress], isWaiting: false, isBad: error !== null };
  }
  if (operation === undefined) return { lines: [], isWaiting: false, isBad: false };
  const isWaiting = operation.returnEvent < 0 || atNs < operation.endNs;
  return {
    lines: [shortCall(operation, plain), isWaiting ? t`waiting` : shortResponse(operation, plain)],
    isWaiting,
    isBad: !isWaiting && (operation.status !== Status.ok || operation.illegal !== null),
  };
}
