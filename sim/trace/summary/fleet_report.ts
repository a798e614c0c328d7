import type { VerdictNotes } from './notes.ts';
import type { Outcome, Reason } from './outcome.ts';

/**
 * The results of a fleet, a set of machines that run seeds in the background. `detcd fleet report` writes
 * this report and the viewer reads it. Times are ISO 8601.
 */
export interface FleetReport {
  /** This field comes first, so that the first bytes of a file identify its format. */
  readonly kind: 'detcd fleet';
  /** The outcome of the open failures and the newest campaign. */
  readonly outcome: Outcome;
  readonly name: string;
  readonly at: string;
  readonly jobs: { readonly waiting: number; readonly running: number };
  /** The machines that finished a batch of seeds within the last hour. */
  readonly machines: readonly { readonly name: string; readonly seedsPerHour: number }[];
  /**
   * The campaigns (runs of many seeds on one build). Continuous campaigns come first, then the most recent
   * ones.
   */
  readonly campaigns: readonly CampaignRow[];
  /** The distinct failures found. Those that are still open come first. */
  readonly failures: readonly FleetFailure[];
  /**
   * `goals` counts the runs that reached each coverage goal, and `failpoints` counts how often each failpoint
   * fired. Both cover only the most recent batches of seeds.
   */
  readonly goals: Readonly<Record<string, number>>;
  readonly failpoints: Readonly<Record<string, number>>;
}

export interface CampaignRow extends VerdictNotes {
  readonly id: number;
  readonly build: string;
  readonly state: 'running' | 'done' | 'stopped';
  /** The error of the campaign's last failed job, or null. */
  readonly lastError: string | null;
  /**
   * Whether this is a mutation testing campaign. If so, `seeds` and `done` count mutants, and `failed` counts
   * the mutants that were detected.
   */
  readonly isMutants: boolean;
  /** The number of seeds to run, or null for a continuous campaign. */
  readonly seeds: number | null;
  readonly done: number;
  readonly failed: number;
  /** The reasons why its passing runs are inconclusive. */
  readonly reasons: readonly Reason[];
}

export interface FleetFailure {
  readonly id: number;
  readonly message: string;
  readonly outcome: Reason['outcome'];
  /**
   * How many seeds failed in this way. `build`, `reproduce`, `shrunk` and `trace` describe the first of those
   * seeds.
   */
  readonly seeds: number;
  readonly build: string;
  readonly reproduce: string;
  /** The entry that marks it as a known failure, as JSON. Null if it cannot be one. */
  readonly entry: string | null;
  readonly firstBad: string | null;
  readonly closedBy: string | null;
  /** For an open failure that the newest builds have not had: how close it is to being closed. Else null. */
  readonly absence: FailureAbsence | null;
  readonly shrunk: readonly string[];
  /** The URL of the failure's trace, relative to the report. */
  readonly trace: string | null;
}

/** The evidence that a failure is fixed. */
export interface FailureAbsence {
  /** The distinct seeds that have passed in builds newer than the last one that had the failure. */
  readonly passedSeeds: number;
  /** The number of such seeds that closes it, at 99 % confidence. */
  readonly neededSeeds: number;
}
