/** The options of `simTest`, and their validation. */
import * as z from 'zod';
import { plainFunction, wholeNumber } from '../base/input.ts';
import type { Violation } from '../trace/violation.ts';
import { scenarioSchema } from '../load/scenario_schema.ts';
import { overridesSchema, type RunOverrides } from '../load/run_overrides.ts';
import { jobsMax } from '../../core/limits.ts';
import { type FailurePattern, failurePatternSchema } from '../trace/known_failure.ts';

/** Options of `simTest`. */
export interface SimTestOptions extends RunOverrides {
  /**
   * The number of new seeds to run, after the stored failures and the single faults. By default a test has a
   * budget of work, which is the same on every machine, and gives from 6 to 500 seeds. With `timeMs`, there
   * is no default limit.
   */
  readonly seeds?: number;
  /**
   * The milliseconds of wall time after which no further new seed starts (default: no limit). At least one
   * always runs.
   */
  readonly timeMs?: number;
  /**
   * The number of threads that run seeds and shrink, including the test's own. DETCD_JOBS overrides any value
   * but 1. By default, a test that takes more than a few seconds shares the cores with the other `simTest`s
   * that are running. Each further thread evaluates the test file again, or `file` if that is given, and has
   * its own copy of that file's variables. The result does not depend on the number.
   */
  readonly jobs?: number;
  /** The first new seed (default 1). */
  readonly from?: number;
  /**
   * Whether each goal must be reached by some seed (default: true if at least 10 seeds run).
   */
  readonly goals?: boolean;
  /**
   * The file whose default export is the scenario, relative to the working directory or else to the test
   * (default: none). The test then loads it as the CLI does, with fresh module state for each run, and
   * a failure also prints a `detcd run` command. The test fails with
   * UsageError if its scenario is a modified copy. Under Jest, worker threads need this option.
   */
  readonly file?: string;
  /**
   * Like `file`, but the test takes only the `callback` programs from it, for its groups of the same names
   * (default: none). Use it if a boot cannot evaluate the test file, as with mocks. It may have
   * parameters, as in `./cluster.ts?members=5`.
   */
  readonly programs?: string;
  /**
   * The wall-time limit for the whole test, in milliseconds (default: 10 min, or 10 s per seed and single
   * fault plus 100 s, or `timeMs` plus 10 min). Each stored failure of the file adds 10 min, as does an
   * exported test, and all single faults count as 30 min. It must be at least 1. Infinity means no limit.
   * It is checked between runs, and a failure that was found is still shrunk and reported.
   */
  readonly timeoutMs?: number;
  /**
   * The most candidate runs to try when shrinking a failing seed, or Infinity. 0 turns shrinking off. By
   * default, a budget in proportion to the failing run's cost covers shrinking, explaining and storing it.
   */
  readonly shrinkAttempts?: number;
  /**
   * The number of single faults to try before the seeds, each alone in a short run. Infinity tries every
   * fault at every I/O boundary of the first seed's run without faults. Unless it is 0, each program is
   * also restarted gracefully in a run of its own. The default is 12, but at most `seeds`, of which the
   * restarts replace up to half. It is 0 if the nemesis is a script or lists its strategies. It is 2 if
   * `failover` is `true` for every group, because such a system's bugs mostly need several faults.
   */
  readonly singleFaults?: number;
  /**
   * Inverts the test, to show that it detects a bug (default: not inverted). It passes as soon as a seed has
   * a violation with this property id, or one that this pattern or predicate accepts. It fails if no seed
   * has, or if an earlier seed fails in another way. To tolerate a bug and search on, use `knownFailures`.
   */
  readonly finds?: string | FailurePattern | ((violation: Violation) => boolean);
}

export const optionsSchema = overridesSchema.extend({
  seeds: wholeNumber(0).optional(),
  timeMs: wholeNumber(1).optional(),
  jobs: wholeNumber(1, jobsMax).optional(),
  from: wholeNumber(0).optional(),
  goals: z.boolean().optional(),
  file: z.string().optional(),
  programs: z.string().optional(),
  timeoutMs: z
    .custom((ms) => typeof ms === 'number' && ms >= 1, 'a number from 1, or Infinity for no limit')
    .optional(),
  shrinkAttempts: wholeNumber(0).or(z.literal(Infinity)).optional(),
  singleFaults: wholeNumber(0).or(z.literal(Infinity)).optional(),
  finds: z
    .union(
      [z.string(), failurePatternSchema, plainFunction],
      "a property id such as 'scenario/check', a pattern or a predicate",
    )
    .optional(),
});
export const optionsWithScenarioSchema = optionsSchema.extend(scenarioSchema.shape);

/** The arguments of `simTest.each(rows)(name, build)`. */
export const tableSchema = z.object({
  rows: z.custom((rows) => Array.isArray(rows) && rows.length > 0, 'an array with at least one row'),
  build: z.custom((build) => typeof build === 'function', "a function that returns a row's test"),
});
