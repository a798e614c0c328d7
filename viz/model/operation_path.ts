/** Locates an operation's path (sim/trace/facts/paths.ts) in the viewer's table of messages. */
import type { PathStep } from '../../sim/trace/facts/paths.ts';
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
