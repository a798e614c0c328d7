/** A fleet's results. `detcd fleet report` writes it and the viewer reads it. Times are ISO 8601. */
export interface FleetReport {
  /** This field comes first, so that the first bytes of a file identify its format. */
  readonly kind: 'detcd fleet';
  readonly name: string;
  readonly at: string;
  readonly jobs: { readonly waiting: number; readonly running: number };
  /** The machines that finished a batch within the last hour. */
  readonly machines: readonly { readonly name: string; readonly seedsPerHour: number }[];
  /** Continuous campaigns first, then the most recent ones. */
  readonly campaigns: readonly CampaignRow[];
  /** Open failures come first. */
  readonly failures: readonly FleetFailure[];
  /** For the most recent batches: how many runs reached each goal, and how often each failpoint fired. */
  readonly goals: Readonly<Record<string, number>>;
  readonly failpoints: Readonly<Record<string, number>>;
}

export interface CampaignRow {
  readonly id: number;
  readonly build: string;
  readonly state: 'running' | 'done' | 'stopped';
  /** The error of the campaign's last failed job, or null. */
  readonly lastError: string | null;
  /**
   * Whether this is a mutation campaign. If so, each "seed" is a mutant, and a failed one is a detected
   * mutant.
   */
  readonly isMutants: boolean;
  /** The number of seeds to run, or null for a continuous campaign. */
  readonly seeds: number | null;
  readonly done: number;
  readonly failed: number;
}

export interface FleetFailure {
  readonly id: number;
  readonly message: string;
  /** How many seeds failed this way. The remaining fields describe the first of them. */
  readonly seeds: number;
  readonly build: string;
  readonly reproduce: string;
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
