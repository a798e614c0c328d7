/** Locates an operation's path (sim/trace/facts/paths.ts) in the viewer's table of messages. */
import type { PathStep } from '../../sim/trace/facts/paths.ts';
import { Kind } from '../../sim/trace/kinds.ts';
import type { Operation } from './operations.ts';
import type { RunModel } from './run_model.ts';

/** The steps and messages that the timeline highlights for an operation. */
export interface OperationPath {
  readonly operation: number;
  readonly steps: readonly PathStep[];
  /** Rows of the `MessageTable`. */
  readonly messages: readonly number[];
}

export function operationPath({ facts, messages }: RunModel, { id }: Operation): OperationPath {
  const path = facts.pathOf(id);
  const rows = path.messages.map((send) => messages.rowOfEvent[send] ?? -1);
  return { operation: id, steps: path.steps, messages: rows.filter((row) => row >= 0) };
}

/** Returns the operations that an event's message or log entries carry. */
export function carriedOperations({ facts, messages, operations }: RunModel, event: number): Operation[] {
  const send = messages.sendEvents[messages.rowOfEvent[event] ?? -1];
  return facts.carriedBy(send ?? event).flatMap((id) => operations.byId(id) ?? []);
}

/**
 * Returns the event to go back to, or -1. That is the event's cause, unless the causes lead to none of the
 * operations that it carries: the acknowledgement of one write can make a leader send the next one.
 */
export function originOf({ trace }: RunModel, event: number, carried: readonly Operation[]): number {
  const cause = trace.causes[event] as number;
  const [first] = carried;
  if (first === undefined) return cause;
  let root = event;
  while (root >= 0 && trace.kinds[root] !== Kind.invoke)
    root = Math.min(root - 1, trace.causes[root] as number);
  return carried.some(({ invokeEvent }) => invokeEvent === root) ? cause : first.invokeEvent;
}
