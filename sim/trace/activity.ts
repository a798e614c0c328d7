/**
 * The record of the faults, operations and reads that a run exercised. Summed over seeds, it decides whether
 * a pass is vacuous (sim/run/verdict/vacuity.ts).
 */
import type { StructuredMessage } from '../base/message.ts';

/**
 * The faults, operations and reads that a run exercised. It is plain JSON. A built-in scenario records only
 * its faults.
 */
export interface Activity {
  /** The number of injected faults, by family. Repairs do not count. */
  readonly faults: Readonly<Record<string, number>>;
  /** Whether the scenario's nemesis is meant to inject faults. */
  readonly expectsFaults: boolean;
  readonly reads: readonly PropertyRead[];
  readonly operations: readonly KindOutcomes[];
  /** The id of the model's property, if the model had no successful operation to check. */
  readonly unexercisedModel?: string;
}

/** One source of data that a property read. An empty source that it passed to `none` is not listed. */
export interface PropertyRead {
  /** The property's id, such as `scenario/check`. */
  readonly property: string;
  /** The expression that read the data, such as `logs('charged')`. */
  readonly source: string;
  readonly isEmpty: boolean;
  /** Whether the source is a log topic with lines of the workload's clients. */
  readonly hasClientLines?: boolean;
  /** A possible reason why the source is empty. */
  readonly hint?: StructuredMessage;
  /** Whether the hint shows a defect of the test, as opposed to an event that this seed did not have. */
  readonly isSuspect?: boolean;
}

/** The outcomes of one kind of operation. */
export interface KindOutcomes {
  readonly kind: string;
  /** A wider kind that includes this one: `POST` for `POST /orders`. */
  readonly parent?: string;
  readonly attempts: number;
  readonly successes: number;
  /**
   * The reason why the attempts failed, such as an error response that one of them got. Present only if none
   * succeeded.
   */
  readonly failure?: StructuredMessage;
}
