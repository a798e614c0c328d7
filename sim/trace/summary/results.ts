/**
 * The data of the results page, for tests, swarms, comparisons and the fleet. It is plain JSON, and its size
 * does not grow with the number of runs: it has the totals of all runs, and lists only some of them.
 */
import type { StructuredMessage } from '../../base/message.ts';
import type { KnownFailure } from '../known_failure.ts';
import type { VerdictNotes } from './notes.ts';
import type { Outcome, Reason } from './outcome.ts';
import type { RunOptions } from '../run_info.ts';
import type { FleetReport } from './fleet_report.ts';
import type { MetricRow } from './comparison.ts';
import type { ServiceOverrides } from '../service_overrides.ts';

/** The content of one page. */
export interface Results {
  /** This field comes first, so that the first bytes of a file identify its format. */
  readonly kind: 'detcd results';
  readonly subjects: readonly SubjectResults[];
  /** Absent for a suite of tests, each of which has a verdict of its own. */
  readonly campaign?: {
    readonly outcome: Outcome;
    readonly reasons: readonly Reason[];
    /** Whether the subjects are variants, with the baseline first. */
    readonly isComparison: boolean;
    readonly build: string;
    readonly elapsedMs: number;
    readonly seedsPerMinute: number;
    readonly virtualNs: number;
    readonly canary: { readonly bug: string; readonly runs: number; readonly found: number };
    /** How often each failpoint fired. */
    readonly failpoints: Readonly<Record<string, number>>;
  };
}

/** The content of a fleet's page. Its subjects have the latest seeds of the newest campaign. */
export interface FleetResults extends FleetReport {
  readonly subjects?: readonly SubjectResults[];
}

/** A test, a scenario of a swarm, or a variant in a comparison. */
export interface SubjectResults {
  readonly name: string;
  /** `unfinished` stays if a test's process is killed. */
  readonly status: Outcome | 'unfinished' | 'notApplicable';
  /** The reason for that status, if the runs do not show it. */
  readonly summary?: string;
  /** A test's file, and when it ran, in ISO 8601. */
  readonly test?: { readonly file: string; readonly recordedAt: string };
  /** Absent if there is no run to show. */
  readonly tally?: SubjectTally | undefined;
}

/** A position in `SubjectTally.listed`. */
export type RunIndex = number;

/** The totals of one subject's runs. */
export interface SubjectTally extends VerdictNotes {
  /** The scenario's file or test, as commands name it. Absent for a built-in scenario. */
  readonly address?: string | undefined;
  /** The known failures that an option or a flag added. */
  readonly tolerated?: readonly KnownFailure[] | undefined;
  /** See `RunOptions.env`. */
  readonly env?: RunOptions['env'] | undefined;
  /** The number of faults in all runs. */
  readonly faults: number;
  /** The run with the longest outage. Absent if there was none. */
  readonly outageRun?: RunIndex | undefined;
  /** The first seeds in their order, and then the other runs that the fields below refer to. */
  readonly listed: readonly ListedRun[];
  /** The most frequent findings, out of `findingCount`. */
  readonly findings: readonly RunFinding[];
  readonly findingCount: number;
  readonly machines: readonly string[];
  /** The pairs of fault family and machine that were tested. */
  readonly cells: readonly GridCell[];
  readonly untestedFamilies: readonly string[];
  /** Empty outside a comparison. */
  readonly distributions: readonly Distribution[];
  /** The numbers of runs that exercised each property, and that violated it. */
  readonly properties: readonly { readonly id: string; readonly runs: number; readonly violated: number }[];
  readonly goals: readonly { readonly goal: string; readonly reached: number }[];
}

/** A run, with the inputs that repeat it. */
export interface ListedRun {
  readonly seed: string;
  readonly passed: boolean;
  /** Null if it did not finish. */
  readonly digest: string | null;
  readonly options: Pick<RunOptions, 'members' | 'clients' | 'durationMs' | 'bugs'> & ServiceOverrides;
  readonly command: string;
  /** The directory with its trace and report, relative to the page, if they were saved. */
  readonly saved?: string | undefined;
}

/** The runs that failed in the same way. */
export interface RunFinding {
  readonly id: string;
  /** The first is the headline. */
  readonly messages: readonly StructuredMessage[];
  /** It is `passed` for a known failure. */
  readonly outcome: Outcome;
  readonly runs: number;
  /** The smallest runs, smallest first, and any that were saved. */
  readonly examples: readonly RunIndex[];
  /** The run that `messages` describe, which the terminal names too. Absent if it is another subject's. */
  readonly described?: RunIndex;
  /** In a swarm, the position of its cause in the terminal's list. Several subjects can share a cause. */
  readonly cause?: number;
}

/** The number of faults of one family that reached one machine. */
export interface GridCell {
  readonly family: string;
  readonly machine: string;
  readonly tries: number;
}

/** The values that a metric had in the runs. */
export interface Distribution extends MetricRow {
  /** The runs at evenly spaced ranks, from the lowest value to the highest. */
  readonly points: readonly (readonly [value: number, run: RunIndex])[];
}
