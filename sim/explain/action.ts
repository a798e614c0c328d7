/**
 * An action is something that a reader would call one step of a run: a call with its response, a log line, a
 * write to a file. It may span many trace events. An explanation shows a selection of a run's actions.
 */
import { type ByteString, printable, toText } from '../../core/base/bytes.ts';
import { nsPerMs } from '../../core/limits.ts';
import type { LaneId } from '../base/lane.ts';
import type { StructuredMessage } from '../base/message.ts';
import type { CallSite } from '../run/world/location.ts';
import type { ByteStream, Moment, Recorder } from '../run/world/recorder.ts';
import type { Run } from '../run/run.ts';
import type { RunFile } from '../trace/codec.ts';
import type { LocalStep, Payload } from '../trace/explanation.ts';
import type { LockWait, SqlFacts } from '../trace/sql.ts';
import type { Trace, TracePosition } from '../trace/trace.ts';
import type { Loss } from '../world/disk/power_loss.ts';

/** A finished replay, with what it captured. */
export interface Capture extends RunFile, Pick<Run, 'services' | 'world'> {
  readonly recorder: Recorder;
}

/** A request, a response or a datagram on its way. It starts at its `Moment`. */
export interface Leg extends Moment {
  /** The start of its content, on one line: `POST /orders {"id":1}`. */
  readonly summary: string;
  /** Its number from 1, if it is a request of an operation that was retried. */
  readonly attempt?: number | undefined;
  /** The text that `summary` was cut from. */
  readonly text?: string;
  /** A service's description of its own message, which is shown instead of `summary`. */
  readonly label?: StructuredMessage;
  readonly payload?: Payload;
  /** The line that sent it. */
  readonly source?: CallSite | undefined;
  /** When the receiving process got it. Absent if it never did. */
  readonly arrival?: Moment | undefined;
  /** The trace events with which the receiving process was given it, or parts of it. */
  readonly deliveries: readonly number[];
  /** Set if one write did not become one read. A careless parser depends on that. */
  readonly framing?: Readonly<{ kind: 'split'; sizes: readonly number[] } | { kind: 'joined' }> | undefined;
  /** If the receiver was given only a prefix of it: that prefix's length and its own. */
  readonly torn?: { readonly readBytes: number; readonly bytes: number } | undefined;
  /** Whether its sender never wrote the end of it. */
  readonly isUnfinished?: boolean | undefined;
  /** The cause of its loss or delay, as a noun phrase: `a partition`. */
  readonly obstacle?: StructuredMessage | undefined;
}

interface ActionBase extends Moment {
  readonly lane: LaneId;
  /** Its trace events, the main one first. */
  readonly events: readonly number[];
  readonly source?: CallSite | undefined;
  /** The id of the client operation that it is. */
  readonly operation?: number | undefined;
  /** Set if it is a SQL statement. */
  readonly sql?: SqlFacts | undefined;
  /** Set if it is a database's report that a transaction waits. */
  readonly lockWait?: LockWait;
  /** Set if a `preempt` fault stalled a goroutine. */
  readonly isStall?: true;
}

/** A call or a one-way message. */
export interface MessageAction extends ActionBase {
  readonly kind: 'message';
  readonly to: LaneId;
  readonly request: Leg;
  readonly response?: Leg | undefined;
  /** The direction of the TCP connection that carries `request`. */
  readonly stream?: ByteStream;
  /** The caller's error, if the call ended without a response. */
  readonly failure?: (Moment & { readonly text: string }) | undefined;
  /** For a client operation, the requests that it sent before `request`. */
  readonly attempts?: readonly { readonly to: LaneId; readonly request: Leg }[];
  /** Whether it only sets up or probes a connection, which client libraries do of their own accord. */
  readonly isSetup?: boolean | undefined;
  /** Whether no response is paired with it, because it needs none or its protocol is not decoded. */
  readonly isUnpaired?: boolean;
}

/** A change to a file. Paths have no leading slash. */
export type FileChange = { readonly path: string } & Readonly<
  | { kind: 'write' | 'truncate'; bytes: number }
  | { kind: 'writeText'; data: string }
  | { kind: 'rename'; from: string }
  | { kind: 'create' | 'remove' | 'syncStart' | 'sync' | 'lyingSync' }
  | { kind: 'failedSync'; error: string }
  | { kind: 'diskFault'; fault: string }
>;

/** An event in the life of a machine's process, or of a further process that it runs. */
export type ProcessChange = Readonly<
  | { kind: 'start' | 'restart' }
  | { kind: 'exit'; isIdle?: true }
  | { kind: 'failure'; reason: string }
  | { kind: 'childStart'; name: string }
  | { kind: 'childExit'; name: string; code: number }
  | { kind: 'dataLoss'; files: readonly { path: string; sectors: number }[]; directoryEntries: number }
>;

interface LocalActionBase extends ActionBase, Pick<LocalStep, 'text' | 'fields'> {
  /** Whether it failed, or a fault may have undone it, as a crash may an unsynced write. */
  readonly isDisrupted?: boolean;
  /** The event of that fault, if it is known. */
  readonly disruptedBy?: number;
}

/**
 * An action on one machine or client. A `summary` is the start of the program's own text. A sync has a
 * `start` if it does not cover a change that came before its completion.
 */
export type LocalAction = LocalActionBase &
  Readonly<
    | { kind: 'log'; summary: string }
    | { kind: 'operation'; summary: string; outcome: string }
    | { kind: 'file'; change: FileChange; isUnsynced?: true; loss?: Loss; start?: Moment }
    | { kind: 'process'; change: ProcessChange }
    | { kind: 'service'; label: StructuredMessage }
    | { kind: 'note'; shownAs: LocalStep['kind']; label: StructuredMessage }
  >;

export type Action = MessageAction | LocalAction;

/** Returns when a trace event happened. */
export function momentOf(trace: Trace, event: number): Moment {
  return { atNs: trace.timesNs[event] as number, order: event, cause: trace.causes[event] as number };
}

/** Returns the moment just after the last trace event of a time. */
export function momentAfter(trace: Trace, atNs: number): Moment {
  const event = trace.timesNs.subarray(0, trace.length).findLastIndex((each) => each <= atNs);
  // The recorder's moments between two events come later.
  return { atNs, order: event + 1e-7, cause: -1 };
}

/** Returns the last trace event at or before an order. Something without an event of its own links to it. */
export const lastEventAt = (order: TracePosition): number => Math.floor(order);

/** Returns an event's cause, which only the recorder knows if a timer of Go lies between them. */
export function causeOfEvent(
  { trace, recorder }: Pick<Capture, 'trace' | 'recorder'>,
  event: number,
): number {
  return recorder.causes.get(event) ?? (trace.causes[event] as number);
}

/** Returns the time, the lane and the source line of an action that consists of one trace event. */
export function actionAt({ trace, recorder }: Capture, event: number): ActionBase {
  const lane = trace.lanes[event] as LaneId;
  const cause = causeOfEvent({ trace, recorder }, event);
  return { ...momentOf(trace, event), cause, lane, events: [event], source: recorder.sources.get(event) };
}

/** Creates the action for a row that has no trace event, such as a wait. `shownAs` is the row's style. */
export function noteAt(
  place: Moment & Pick<ActionBase, 'lane'> & Partial<ActionBase>,
  shownAs: LocalStep['kind'],
  label: StructuredMessage,
): LocalAction {
  return { events: [lastEventAt(place.order)], ...place, kind: 'note', shownAs, label };
}

/** Sorts things in the order in which they happened. */
export const byOrder = (a: { order: TracePosition }, b: { order: TracePosition }): number =>
  a.order - b.order;

/** Whether an action is one of these events in the life of a process. */
export function isProcessChange(action: Action, ...kinds: ProcessChange['kind'][]): boolean {
  return action.kind === 'process' && kinds.includes(action.change.kind);
}

/** Whether an action creates a file. That is an action only in a run that loses the file. */
export const isCreation = (action: Action): boolean =>
  action.kind === 'file' && action.change.kind === 'create';

/** Returns a key that is equal for actions whose rows show the same data. It is never displayed. */
export function labelKeyOf(action: LocalAction): string {
  if (action.kind === 'log') return action.summary;
  if (action.kind === 'operation') return `${action.summary} ${action.outcome}`;
  if (action.kind === 'file' || action.kind === 'process') return JSON.stringify(action.change);
  // A service's event or a note has no data but its label.
  return action.label.message;
}

/** Returns an action's data, without a response to it, as a string to compare or to search. */
export function contentOf(action: Action): string {
  if (action.kind === 'message') return action.request.summary;
  // `text` is the full text of a log line or a statement, of which the label may show only a part.
  return action.text ?? labelKeyOf(action);
}

/** Returns a key that is equal for actions in which the same machine does the same thing. */
export function identityOf(action: Action): string {
  const body = action.kind === 'message' ? (action.request.payload?.body ?? '') : '';
  return `${action.lane} ${contentOf(action)} ${body}`;
}

/** Returns the error or the response that a caller has seen by `endNs`, as text, or '' if none. */
export function outcomeOf(action: Action, endNs = Infinity): string {
  if (action.kind !== 'message') return '';
  const { failure, response } = action;
  if (failure !== undefined) return failure.atNs <= endNs ? failure.text : '';
  return response?.arrival !== undefined && response.arrival.atNs <= endNs ? response.summary : '';
}

/** Returns a key that is equal for actions that differ only in numbers and ids, as in a loop. */
export function shapeOf(action: Action): string {
  return `${action.lane} ${withoutNumbers(`${contentOf(action)} ${outcomeOf(action)}`)}`;
}

/** Masks the numbers and hexadecimal ids in a text: `GET /jobs/7f3a` becomes `GET /jobs/#`. */
export function withoutNumbers(text: string): string {
  const hexOrUuid = /[\da-f-]+/g;
  // A match without a digit, such as `added`, is ordinary text.
  return text.replaceAll(hexOrUuid, (word) => (/\d/.test(word) ? '#' : word));
}

/** Rounds a time to whole milliseconds, which are much easier to read. */
export const roundToMs = (ns: number): number => Math.round(ns / nsPerMs) * nsPerMs;

/** A message that takes longer than this was held up by something. */
export const slowNs = 100 * nsPerMs;

/** Whether a message arrived late, or not at all. */
export function isSlow(sent: Moment, arrival: Moment | undefined): boolean {
  return arrival === undefined || arrival.atNs - sent.atNs >= slowNs;
}

/** Whether something went wrong with the action: a message was dropped or held up, or a write was lost. */
export function isDisrupted(action: Action): boolean {
  if (action.kind !== 'message') return action.isDisrupted === true;
  const legs = action.response === undefined ? [action.request] : [action.request, action.response];
  const isHeldUp = legs.some((leg) => leg.obstacle !== undefined || isSlow(leg, leg.arrival));
  return isHeldUp || action.failure !== undefined;
}

/** Whether a call's response has an HTTP status of 400 or more. */
export const isErrorResponse = ({ response, sql, isUnpaired }: MessageAction): boolean =>
  sql === undefined && isUnpaired !== true && /^[45]\d\d\b/.test(response?.payload?.title ?? '');

/** Whether an action is a client library's handshake or ping, and nothing went wrong with it. */
export function isRoutineSetup(action: Action): boolean {
  return action.kind === 'message' && action.isSetup === true && !isDisrupted(action);
}

/** Whether bytes look like text. Binary data is never shown: it may hold credentials in any form. */
export function isText(bytes: string): boolean {
  // oxlint-disable-next-line no-control-regex
  const controlExceptWhitespace = /[\0-\x08\x0e-\x1f]/;
  return !controlExceptWhitespace.test(bytes);
}

const replacementCharacter = '\ufffd';

/** Returns bytes as text if they are valid UTF-8 text, and otherwise only their number. */
export function textOrSize(bytes: string): string {
  const text = toText(bytes as ByteString);
  return isText(bytes) && !text.includes(replacementCharacter) ? text : `(${bytes.length} bytes)`;
}

/** Returns the lanes that an action's rows touch. A retried operation also shows its first attempt. */
export function lanesOf(action: Action): LaneId[] {
  if (action.kind !== 'message') return [action.lane];
  const first = action.attempts?.[0];
  return first === undefined ? [action.lane, action.to] : [action.lane, first.to, action.to];
}

export const ellipsis = '\u2026';
const lastWord = /[^\s,{(?&]*$/;
/** The characters of a text that `abridge` reads at first, for each one that it may return. */
const scannedPerShown = 4;

/**
 * Shortens text to one line of at most `length` characters. It cuts between words, so that it never leaves
 * the start of a credential that redaction would then fail to recognize.
 */
export function abridge(text: string, length: number): string {
  const oneLine = (part: string): string => printable(part.replaceAll(/\s+/g, ' ')).trim();
  // For speed, try only the start of a long text. That is enough, unless it is mostly whitespace.
  const start = oneLine(text.slice(0, scannedPerShown * length));
  const line = start.length > length ? start : oneLine(text);
  if (line.length <= length) return line;
  const wholeWords = line.slice(0, length).replace(lastWord, '');
  // A single word that fills the whole line has to be cut after all.
  return (wholeWords === '' ? line.slice(0, length - 1) : wholeWords) + ellipsis;
}
