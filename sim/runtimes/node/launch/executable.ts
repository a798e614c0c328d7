/** The code that a process starts with, and its arguments and environment. */

/** The way in which a script or Node's flags start a supervised process. Its paths are simulated ones. */
export interface Launch {
  readonly entry: string;
  /** The code of `--eval`, which runs instead of the file. */
  readonly source?: string;
  readonly cwd: string;
  readonly execArgv: readonly string[];
  /**
   * Whether the command is `node` itself, as opposed to a tool that compiles, such as `tsx`. If it is absent,
   * a TypeScript entry module stands for such a tool. See `Resolver.isPlainNode`.
   */
  readonly isPlainNode?: boolean;
  readonly mounts: readonly (readonly [path: string, folder: string])[];
}

/** The value of `$HOSTNAME` in the arguments and variables of a `Launch`, which all machines share. */
export const hostNameMark = '\u0001hostname';

/** The entry module, arguments and environment of a process. */
export interface ProgramOptions {
  readonly program: string;
  readonly args: readonly string[];
  readonly env: Readonly<Record<string, string>>;
  /** See `NodeOptions.replace`. */
  readonly replace?: Readonly<Record<string, string>>;
  /** Absent if `program` runs in its own project, without flags. */
  readonly launch?: Launch;
  /** The code that a child process or thread runs instead of `program`. See `childProgram`. */
  readonly child?: Pick<Launch, 'entry' | 'source' | 'mounts' | 'isPlainNode'>;
}

/** The options of `node` that affect which modules a program can import. */
export interface ProgramFiles extends Partial<Pick<ProgramOptions, 'replace' | 'launch' | 'env'>> {
  readonly files?: Readonly<Record<string, string>>;
}

/** The way in which a test file runs. */
export interface TestSettings {
  readonly runner: 'vitest' | 'jest' | 'node:test';
  /** The real path of the runner's configuration. */
  readonly config: string | undefined;
  /** The variables that the scenario sets. */
  readonly env: ProgramOptions['env'];
  /** The time between two tests. */
  readonly pauseMs: number;
  /** The names of the tests to skip, because an earlier process has run them. */
  readonly finished: readonly string[];
}

/**
 * The code that a process executes: a user's program, or a built-in one that the worker's entry point
 * registers.
 */
export type Executable =
  | (ProgramOptions & {
      /** Whether the module exports the functions of a workload. */
      readonly isWorkload?: boolean;
      /** Set if the module is a test file. */
      readonly test?: TestSettings;
    })
  | { readonly builtIn: string };
