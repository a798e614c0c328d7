/**
 * An action is something that a reader would call one step of a run: a call with its response, a log line, a
 * write to a file. It may span many trace events. An explanation shows a selection of a run's actions.
 */
import { printable } from '../../core/base/bytes.ts';
import { nsPerMs } from '../../core/limits.ts';
import { renderField, type StructuredMessage } from '../base/message.ts';
import type { ByteStream, Moment, Recorder } from '../run/world/recorder.ts';
import type { Run } from '../run/run.ts';
import type { RunFile } from '../trace/codec.ts';
import type { LocalStep, Payload } from '../trace/explanation.ts';
import type { LockWait, SqlFacts } from '../trace/sql.ts';
import type { Trace } from '../trace/trace.ts';
import type { SourceLine } from '../trace/violation.ts';

/** A finished replay, with what it captured. */
export interface Capture extends RunFile, Pick<Run, 'services' | 'world'> {
  readonly recorder: Recorder;
}

/** A request, a response or a datagram on its way. It starts at its `Moment`. */
export interface Leg extends Moment {
  readonly label: string;
  /** The label as a message, if detcd wrote it. */
  readonly message?: StructuredMessage;
  readonly payload?: Payload;
  /** The line that sent it. */
  readonly source?: SourceLine | undefined;
  /** When the receiving process got it. Absent if it never did. */
  readonly arrival?: Moment | undefined;
  /** The trace events with which the receiving process was given it, or parts of it. */
  readonly deliveries: readonly number[];
  /**
   * A description of its framing, if one write did not become one read. A careless parser depends on that.
   */
  readonly framing?: StructuredMessage | undefined;
  /** If the receiver was given only a prefix of it: that prefix's length and its own. */
  readonly torn?: { readonly readBytes: number; readonly bytes: number } | undefined;
  /** Whether its sender never wrote the end of it. */
  readonly isUnfinished?: boolean | undefined;
  /** The cause of its loss or delay, as a noun phrase: `a partition`. */
  readonly obstacle?: StructuredMessage | undefined;
}

interface ActionBase extends Moment {
  readonly lane: number;
  /** Its trace events, the main one first. */
  readonly events: readonly number[];
  readonly source?: SourceLine | undefined;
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
  readonly to: number;
  readonly request: Leg;
  readonly response?: Leg | undefined;
  /** The direction of the TCP connection that carries `request`. */
  readonly stream?: ByteStream;
  /** The caller's error, if the call ended without a response. */
  readonly failure?: (Moment & { readonly text: string }) | undefined;
  /** The id of the client operation that it is. */
  readonly operation?: number;
  /** For a client operation, the requests that it sent before `request`. */
  readonly attempts?: readonly { readonly to: number; readonly request: Leg }[];
  /** Whether it only sets up or probes a connection, which client libraries do of their own accord. */
  readonly isSetup?: boolean;
}

/** An action on one machine or client. */
export interface LocalAction extends ActionBase, Pick<LocalStep, 'kind' | 'text' | 'fields'> {
  readonly label: StructuredMessage;
  /** The path that a `file` action changes, without a leading slash. */
  readonly path?: string;
  /** The id of the client operation that it is. */
  readonly operation?: number;
  /** Whether it failed, or a fault may have undone it, as a crash may an unsynced write. */
  readonly isHit?: boolean;
  /** The event of that fault, if it is known. */
  readonly hitBy?: number;
}

export type Action = MessageAction | LocalAction;

/** Returns when a trace event happened. */
export function momentOf(trace: Trace, event: number): Moment {
  return { atNs: trace.timesNs[event] as number, order: event, cause: trace.causes[event] as number };
}

/** Returns the action that consists of one trace event. */
export function localAction(
  { trace, recorder }: Capture,
  kind: LocalAction['kind'],
  event: number,
  label: StructuredMessage,
): LocalAction {
  const [lane, source] = [trace.lanes[event] as number, recorder.sources.get(event)];
  return { kind, ...momentOf(trace, event), lane, events: [event], source, label };
}

/** The text that describes an action, without its outcome. */
export function textOf(action: Action): string {
  if (action.kind === 'message') return action.request.label;
  // The label of a change that a crash may have undone wraps the original one.
  const { change } = action.label.fields;
  return action.text ?? renderField('change', change ?? action.label);
}

/** Equal for actions in which the same machine does the same thing. */
export function identityOf(action: Action): string {
  const body = action.kind === 'message' ? (action.request.payload?.body ?? '') : '';
  return `${action.lane} ${textOf(action)} ${body}`;
}

/** The outcome of an action that its machine has seen by `endNs`. Empty if there is none. */
export function outcomeOf(action: Action, endNs = Infinity): string {
  if (action.kind !== 'message') return '';
  const { failure, response } = action;
  if (failure !== undefined) return failure.atNs <= endNs ? failure.text : '';
  return response?.arrival !== undefined && response.arrival.atNs <= endNs ? response.label : '';
}

/** Equal for actions that differ only in numbers and ids, such as the repetitions of a loop. */
export function shapeOf(action: Action): string {
  return `${action.lane} ${withoutNumbers(`${textOf(action)} ${outcomeOf(action)}`)}`;
}

/** Replaces the numbers and hexadecimal ids in a text. */
export function withoutNumbers(text: string): string {
  return text.replaceAll(/[\da-f-]+/g, (word) => (/\d/.test(word) ? '#' : word));
}

/** A message that takes longer than this was held up by something. */
export const slowNs = 100 * nsPerMs;

/** Whether a message arrived late, or not at all. */
export function isSlow(sent: Moment, arrival: Moment | undefined): boolean {
  return arrival === undefined || arrival.atNs - sent.atNs >= slowNs;
}

/** Whether something went wrong with the action: a message was dropped or held up, or a write was lost. */
export function isHit(action: Action): boolean {
  if (action.kind !== 'message') return action.isHit === true;
  const legs = action.response === undefined ? [action.request] : [action.request, action.response];
  return (
    action.failure !== undefined || legs.some((leg) => leg.obstacle !== undefined || isSlow(leg, leg.arrival))
  );
}

/** Whether an action is a client library's routine, and nothing went wrong with it. */
export function isHousekeeping(action: Action): boolean {
  return action.kind === 'message' && action.isSetup === true && !isHit(action);
}

/**
 * Whether a string of bytes looks like text. Binary data is never shown: it may hold credentials in any form.
 */
export function isText(bytes: string): boolean {
  // oxlint-disable-next-line no-control-regex
  return !/[\0-\x08\x0e-\x1f]/.test(bytes);
}

/** The lanes that take part in an action. */
export function lanesOf(action: Action): number[] {
  if (action.kind !== 'message') return [action.lane];
  const first = action.attempts?.[0];
  return first === undefined ? [action.lane, action.to] : [action.lane, first.to, action.to];
}

/**
 * Shortens text to one line of at most `length` characters. It cuts between words, so that it never leaves
 * the start of a credential that redaction would then fail to recognize.
 */
export function abridge(text: string, length: number): string {
  const oneLine = (part: string): string => printable(part.replaceAll(/\s+/g, ' ')).trim();
  // The start of a long text is enough, unless it is mostly indentation.
  const start = oneLine(text.slice(0, 4 * length));
  const line = start.length > length || text.length <= 4 * length ? start : oneLine(text);
  if (line.length <= length) return line;
  const words = line.slice(0, length).replace(/[^\s,{(?&]*$/, '');
  return `${words === '' ? line.slice(0, length - 1) : words}\u2026`;
}
