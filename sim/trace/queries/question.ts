/**
 * The questions that a replay can answer about a run, and their answers. Both are plain JSON. cli/ask answers
 * them, for `detcd show` and for the viewer. All event ids are those of the saved trace.
 */
import type { LoggedLine, Period, RunMoment } from './listings.ts';
import type { SourceLine } from '../violation.ts';

/** The contents of a file, or the entries of a directory. */
export interface FileQuestion {
  readonly kind: 'file';
  readonly machine: string;
  readonly path: string;
  /** Default: the end of the run, as `check` sees it. */
  readonly at?: RunMoment | undefined;
  /** Whether to leave out all that a power loss could undo (default false). */
  readonly durable?: boolean | undefined;
}

/** A query in a service's own language: SQL, a Redis command, or etcd's `get KEY [--prefix]`. */
export interface QueryQuestion {
  readonly kind: 'query';
  /** A key of the scenario's `machines`, or one machine. `box/db` is one of the `processes()` of `box`. */
  readonly service: string;
  readonly text: string;
  /** Default: the end of the run. */
  readonly at?: RunMoment | undefined;
}

/** Each time that a line of JavaScript or TypeScript is about to run. `file` may be any end of its path. */
export interface ValueQuestion extends Omit<SourceLine, 'function'>, Period {
  readonly kind: 'value';
  /** Without one, each hit has the frame's variables. */
  readonly expression?: string | undefined;
  /** Whether to leave out a hit with the same values as its machine's previous one (default false). */
  readonly onlyChanges?: boolean | undefined;
  /** The most hits to return (default 100). */
  readonly limit?: number | undefined;
}

/** The lines that the current code logs. `logsOf` returns the recorded ones without a replay. */
export interface LogsQuestion extends Period {
  readonly kind: 'logs';
}

/** The kinds of question, with their answers. A runtime adds its own by augmenting this interface. */
export interface KnownQuestions {
  readonly file: [FileQuestion, FileAnswer | DirectoryAnswer];
  readonly query: [QueryQuestion, QueryAnswer];
  readonly value: [ValueQuestion, ValueAnswer];
  readonly logs: [LogsQuestion, LogsAnswer];
}

export type Question = KnownQuestions[keyof KnownQuestions][0];

/** A time in a run, with the last event up to it. */
export interface Position {
  readonly atNs: number;
  readonly event: number;
}

export interface FileAnswer extends Position {
  readonly kind: 'file';
  /** The file's size in bytes. */
  readonly size: number;
  /** `base64` if the file is not text. */
  readonly encoding: 'utf8' | 'base64';
  readonly content: string;
  /** Whether `content` has only the first MiB. */
  readonly isTruncated: boolean;
}

export interface DirectoryAnswer extends Position {
  readonly kind: 'directory';
  readonly entries: readonly {
    readonly name: string;
    readonly type: 'file' | 'directory' | 'symlink' | 'device' | 'socket';
    readonly size: number;
  }[];
}

export interface QueryAnswer extends Position {
  readonly kind: 'query';
  /** JSON. A list of objects is a table, as from Postgres and etcd. Redis's replies are any other value. */
  readonly result: unknown;
  /** The machines in question that are down. */
  readonly down: readonly string[];
}

/** The result of one hit. It has exactly one of these fields, and values are formatted as text. */
export interface Evaluation {
  readonly value?: string;
  /** The reason why the expression has no value at this hit. */
  readonly error?: string;
  /** By name, from the innermost scope on. */
  readonly variables?: Readonly<Record<string, string>>;
}

/** One time that a line was about to run. Several hits can have the same event. */
export interface Hit extends Position, Evaluation {
  readonly machine: string;
  /** Innermost first. */
  readonly stack: readonly SourceLine[];
}

export interface ValueAnswer {
  readonly kind: 'value';
  /** Empty if the line never ran. */
  readonly hits: readonly Hit[];
  /** How often the line ran, before the first hit beyond `limit`. */
  readonly count: number;
  /** Whether there are more hits than `limit`. */
  readonly isTruncated: boolean;
}

export interface LogsAnswer {
  readonly kind: 'logs';
  readonly logs: readonly LoggedLine[];
}

export type Answer = KnownQuestions[keyof KnownQuestions][1] & {
  /** The files and options that have changed since the run was saved. Absent if there are none. */
  readonly changed?: readonly string[];
};
