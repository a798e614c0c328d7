/**
 * A diagnosis states in a few sentences why a run hangs or a process crashed, and names the actions that show
 * it. Like a step, each finding is a fact of the run. Only the choice of findings is a heuristic.
 */
import type { StructuredMessage } from '../base/message.ts';
import type { Diagnosis } from '../trace/explanation.ts';
import type { SourceLine } from '../trace/violation.ts';
import type { Action } from './action.ts';
import { quote } from './action_text.ts';

/** One sentence of a diagnosis. */
export interface DraftFinding {
  readonly label: StructuredMessage;
  readonly source?: SourceLine | undefined;
  /** The actions that the diagram should show for it, the most important first. */
  readonly actions?: readonly (Action | undefined)[];
  /** The trace event of the fault that it blames. */
  readonly fault?: number | undefined;
}

/** A diagnosis before its source lines are read. */
export interface DraftDiagnosis extends Pick<Diagnosis, 'kind'> {
  readonly findings: readonly DraftFinding[];
  /** The lanes that take part. If set, the diagram leaves out the others. */
  readonly lanes?: ReadonlySet<number>;
  /** Whether a hang was traced to goroutines that wait for each other. */
  readonly isInsideProcess?: boolean;
  /** The first error that lasts, if there is one. */
  readonly firstError?: Action | undefined;
}

/** Formats a line of code as `app.js:7`. */
export const placeOf = ({ file, line }: SourceLine): string => `${file}:${line}`;

/** Returns ` (app.js:7)`, or nothing if the line is unknown. */
export const placeSuffix = (source: SourceLine | undefined): string =>
  source ? ` (${placeOf(source)})` : '';

/** Quotes an action with its line of code: `"GET /jobs" (app.js:7)`. */
export const quoteWithPlace = (action: Action): string => quote(action) + placeSuffix(action.source);
