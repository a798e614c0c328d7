/** What a fleet has done, as `detcd fleet report` writes it and the page reads it. Times are ISO 8601. */
export interface FleetReport {
  /** First, so that a file is known by its beginning. */
  readonly kind: 'detcd fleet';
  readonly name: string;
  readonly at: string;
  readonly jobs: { readonly waiting: number; readonly running: number };
  /** Those that ended a batch within the last hour. */
  readonly machines: readonly { readonly name: string; readonly seedsPerHour: number }[];
  /** Those that run for ever, then the newest. */
  readonly campaigns: readonly CampaignRow[];
  /** The open ones first. */
  readonly failures: readonly FleetFailure[];
  /** In the newest batches: how many runs reached each goal, and how often each failpoint ended a member. */
  readonly goals: Readonly<Record<string, number>>;
  readonly failpoints: Readonly<Record<string, number>>;
}

export interface CampaignRow {
  readonly id: number;
  readonly build: string;
  readonly state: 'running' | 'done' | 'stopped';
  /** Why a job of it last failed. */
  readonly trouble: string | null;
  /** Then a seed is a mistake that was made on purpose, and one that failed was found. */
  readonly isMutants: boolean;
  /** Null: for ever. */
  readonly seeds: number | null;
  readonly done: number;
  readonly failed: number;
}

export interface FleetFailure {
  readonly id: number;
  readonly sentence: string;
  /** How many seeds failed so; the rest is of the first. */
  readonly seeds: number;
  readonly build: string;
  readonly again: string;
  readonly firstBad: string | null;
  readonly closedBy: string | null;
  readonly shrunk: readonly string[];
  /** Where its trace is, from the report's own address. */
  readonly trace: string | null;
}
