/**
 * The record of the faults, operations and reads that a run exercised. Summed over seeds, it decides whether
 * a test has tested something (sim/run/verdict/tested_something.ts).
 */
import type { StructuredMessage } from '../base/message.ts';
import type { SourceLine } from './violation.ts';

/**
 * The faults, operations and reads that a run exercised. It is plain JSON. A built-in scenario records only
 * its faults.
 */
export interface Activity {
  /** The number of faults that reached something, by family. Repairs do not count. */
  readonly faults: Readonly<Record<string, number>>;
  /** The families whose faults were injected, but all reached nothing. Absent if there are none. */
  readonly idleFaults?: readonly string[];
  /** The names of the machines. */
  readonly machines: readonly string[];
  /** The faults that reached something, by family and machine. */
  readonly tries: readonly FaultTries[];
  /** Whether the scenario's nemesis is meant to inject faults. */
  readonly expectsFaults: boolean;
  readonly reads: readonly PropertyRead[];
  /**
   * The kinds that the workload performs without faults, each with the baseline's counts or else the run's.
   */
  readonly operations: readonly KindOutcomes[];
  /** Absent if the run had no HTTP request, and used no database. */
  readonly exercised?: Exercised;
  /** The ids of the properties that the user wrote, or else of all that were checked. */
  readonly properties?: readonly string[];
  /** The id of the model's property, if the model had no successful operation to check. */
  readonly unexercisedModel?: string;
  /** Absent if there are none. */
  readonly nearMatches?: readonly NearMatch[];
  /** Set if the workload is `tests()`. */
  readonly tests?: readonly TestFileActivity[];
  /** The items that the run started, and of which none with the same key ended. Absent if there are none. */
  readonly open?: readonly OpenItem[];
  /** The keys of the items that ended. Absent if there are none. */
  readonly ended?: readonly string[];
}

/** Something that was started and did not end, such as a wait that never matched. */
export interface OpenItem extends StructuredMessage {
  /** The name of whatever opened it, which is the same in every run. */
  readonly key: string;
  /** The line that opened it, if that is known. */
  readonly location?: SourceLine;
}

/** Whether a run executed a project's tests once, without faults. Their results are then its subject. */
export function isSuiteRun(activity: Activity | undefined): boolean {
  return activity?.tests !== undefined && !activity.expectsFaults;
}

/** The use that a run made of one test file. */
export interface TestFileActivity {
  readonly file: string;
  /** The services that its processes have connected to. */
  readonly services: readonly string[];
  /** The longest time in which no test started or ended. Absent if it is unknown. */
  readonly longestSilenceNs?: number;
  readonly tests: readonly TestOutcomes[];
}

/** The number of times that one test ended in each way. */
export interface TestOutcomes {
  readonly name: string;
  readonly passed: number;
  readonly failed: number;
  /** Absent instead of 0, like `unfinished`. */
  readonly skipped?: number;
  /** It was given up when it had used its budget of events. */
  readonly unfinished?: number;
  /** The summary of its failure before the first fault, if it had one. */
  readonly failure?: string;
}

/** The routes and the data that some runs have used, each sorted. A key is a pattern, such as `user:*`. */
export interface Exercised {
  /** The routes on which a request of the workload succeeded, such as `GET /orders/*`. */
  readonly routes: readonly string[];
  /** The routes on which none did. */
  readonly failedRoutes: readonly string[];
  /** The tables and keys that programs have read, and the SQL routines that they have called. */
  readonly read: readonly string[];
  /** The tables and keys that they have changed. */
  readonly written: readonly string[];
  /** The tables and keys on which every write failed. */
  readonly failedWrites: readonly string[];
  /** The names of the scenario's databases. */
  readonly databases: readonly string[];
}

/** A longer list has data among its names, and would grow with every run. */
const exercisedNamesMax = 200;

/** Joins the lists of several runs. A name that succeeded in any of them does not count as failed. */
export function sumExercised(all: readonly Exercised[]): Exercised {
  const namesIn = (field: keyof Exercised): Set<string> => new Set(all.flatMap((each) => each[field]));
  const list = (field: keyof Exercised, except = new Set<string>()): string[] =>
    [...namesIn(field)]
      .filter((name) => !except.has(name))
      .sort((a, b) => (a < b ? -1 : 1))
      .slice(0, exercisedNamesMax);
  return {
    routes: list('routes'),
    failedRoutes: list('failedRoutes', namesIn('routes')),
    read: list('read'),
    written: list('written'),
    failedWrites: list('failedWrites', namesIn('written')),
    databases: list('databases'),
  };
}

/**
 * The number of faults of one family on one machine (null: all of them). It is a tuple, because a results
 * file has dozens for each run.
 */
export type FaultTries = readonly [family: string, machine: string | null, count: number];

/** A logged line that resembles an empty topic which a property passed to `none`. */
export interface NearMatch {
  /** The property's id. */
  readonly property: string;
  readonly topic: string;
  /** A message that quotes the line. */
  readonly hint: StructuredMessage;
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
}

/** The outcomes of one kind of operation. */
export interface KindOutcomes {
  readonly kind: string;
  readonly successes: number;
  /** The reason why none succeeded, such as an error response that one of them got. Absent otherwise. */
  readonly failure?: StructuredMessage;
  /** Set if none succeeded in a run with faults, and no baseline shows how they fare without. */
  readonly hadFaults?: true;
}
