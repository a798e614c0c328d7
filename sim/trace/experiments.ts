/**
 * The results of the experiments on a failing run (sim/explain/experiments.ts). They are plain JSON, and are
 * stored as `Explanation.experiments`. Every string may come from the program under test, so a renderer must
 * escape it.
 */
import type { StructuredMessage } from '../base/message.ts';
import type { SourceLine } from './violation.ts';

/** The results of the experiments. One is absent if it did not apply, or if its controls did not agree. */
export interface Experiments {
  /** When the decisive fault must land. */
  readonly window?: FaultWindow;
  /** Which losses of unsynced data the failure needs. */
  readonly losses?: NeededLosses;
  /** The condition in a program that decides the failure. */
  readonly condition?: DecidingCondition;
}

/** The name of an experiment. */
export type ExperimentName = keyof Experiments;

/**
 * The reason why an experiment that applies has no result:
 *
 * - `deferred`: it did not fit the budget of the test or the command. `detcd show RUN cause` runs it.
 * - `outOfBudget`: it has used up its own budget.
 * - `inconclusive`: no answer passed its controls.
 * - `notForced`: no other process could repeat the failure, or forced conditions killed several.
 */
export type MissingResult = 'deferred' | 'outOfBudget' | 'inconclusive' | 'notForced';

/** A step that an experiment's result refers to. It need not be among the explanation's steps. */
export interface CitedStep {
  /** When it happened. */
  readonly atNs: number;
  /** The name of the machine or client that took it. */
  readonly actor: string;
  /** The name of the receiver, if it is a message. */
  readonly receiver?: string;
  /** One line that describes it, without those names. */
  readonly label: StructuredMessage;
  /** The user's code that performed it. */
  readonly source?: SourceLine;
  /** Its event in the trace. Absent if it happens only in the run without the fault. */
  readonly event?: number;
}

/**
 * The interval around the decisive fault in which that fails the run. The run passes if the fault lands just
 * before `opens`, or just after `closes`. A program that repeats its work may have further such intervals.
 */
export interface FaultWindow {
  /** The fault, as an index into `Explanation.faults`. */
  readonly fault: number;
  /** The step after which the fault must land. */
  readonly opens: CitedStep;
  /** The step before which it must land, from the run without the fault. */
  readonly closes: CitedStep;
}

/** The losses that a failure needs. It still happens if all other files and names survive the power loss. */
export interface NeededLosses {
  /** How many unsynced files and names the power losses before the violation have lost. */
  readonly lostCount: number;
  /** It does not happen if any one of these survives too. Never empty. */
  readonly needed: readonly NeededLoss[];
}

/** The unsynced contents of a file, or an unsynced change to a name, that a power loss has undone. */
export interface NeededLoss {
  /** The file's contents, or the change to its name. */
  readonly kind: 'contents' | 'create' | 'rename' | 'remove';
  /** The name of the machine. */
  readonly machine: string;
  /** The file's path, with its leading slash. */
  readonly path: string;
  /**
   * The first write during `sync`, or else the last one, or the change to the name. Absent if the trace does
   * not have it.
   */
  readonly change?: CitedStep;
  /** The last completed sync of the file, or for a name of its directory. Absent if there was none. */
  readonly sync?: CitedStep;
  /** The start of `sync`, if that came before `change` and its completion after it. */
  readonly syncStart?: CitedStep;
  /** Set if the disk lied. `sync` is then one that persisted nothing, and `change` the last before it. */
  readonly wasLie?: true;
  /** Set if a sync that covers the change had started, so that the program has not left one out. */
  readonly wasSyncing?: true;
  /**
   * Set if a part of the unsynced data has survived. The failure may then need the tear, and not the loss.
   */
  readonly wasTorn?: true;
}

/** A condition whose other outcome makes the run pass. It locates the decision, and is no fix. */
export interface DecidingCondition {
  /** Its source text, on one line. */
  readonly code: string;
  /** Its place. */
  readonly source: SourceLine;
  /** The outcome with which the run passes. */
  readonly passesIf: boolean;
  /** When it first had the other outcome, among the evaluations that were forced. */
  readonly atNs: number;
  /** How many other failing runs were tried, with the fault at other times. They all pass too. */
  readonly otherRuns: number;
}
