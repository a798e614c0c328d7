/**
 * The notes next to a verdict: what was excused, left out or unchecked, the programs' errors, and the longest
 * outage. Notes are plain JSON, and those of runs, batches and shards add up in any grouping.
 */
import { type StructuredMessage, templateKey, verbatim } from '../../base/message.ts';
import { type Exercised, isSuiteRun, sumExercised, type TestFileActivity } from '../activity.ts';
import { type KnownFailureCount, sumKnownFailures, type WithKnownFailures } from '../known_failure.ts';
import type { LongestOutage, RunInfo, RunSummary, RunWarning, ServiceSummary } from '../run_info.ts';
import type { CheckResult } from '../violation.ts';

/** The parts of a run from which its verdict and its notes follow. */
export interface VerdictFacts
  extends
    Pick<RunInfo, 'scenario' | 'seed' | 'activity' | 'warnings' | 'errors'>,
    Pick<RunSummary, 'service' | 'metrics'>,
    WithKnownFailures {
  /** The ids of the checks that did not pass, by status. Absent if all passed. */
  readonly checks?: Readonly<Partial<Record<CheckResult['status'], readonly string[]>>>;
}

/** Identifies a run. */
export type RunName = Pick<RunInfo, 'scenario' | 'seed'>;

/** A warning, an error or the status of a check, with the first run that had it. */
export interface Note extends StructuredMessage, RunName, Pick<RunWarning, 'location' | 'leaked'> {
  readonly kind: NonNullable<RunWarning['kind']> | 'notApplicable' | 'warning' | 'error';
  /** The value that equal notes share. */
  readonly key: string;
  /** The number of runs that had it. */
  readonly runs: number;
  /** The number of its occurrences in all runs. */
  readonly count: number;
  /** Set if it is about a check. Its message is then the property's id. */
  readonly status?: CheckResult['status'];
  /** The user's frames of an error. */
  readonly stack?: readonly string[];
}

/** The notes of any number of runs. */
export interface VerdictNotes {
  readonly runs: number;
  /** The most frequent come first. */
  readonly notes: readonly Note[];
  readonly knownFailures: readonly KnownFailureCount[];
  /** The routes, tables and keys of all runs. */
  readonly exercised?: Exercised;
  /** Set if the workload is `tests()`. */
  readonly tests?: TestTotals;
  /** The workload's operations in all runs, and the longest outage with its run. */
  readonly service?: ServiceSummary & { readonly longestOutage?: LongestOutage & RunName };
}

/** The results of a project's own tests. */
export interface TestTotals {
  /** The tests that have passed at least once, as `FILE: NAME`. */
  readonly passed: readonly string[];
  /** The number of times that any test ended, and the failures among those. */
  readonly results: number;
  readonly failures: number;
  /** Without faults: the number of seeds in which each test has run, by `FILE: NAME`. */
  readonly seeds?: Readonly<Record<string, number>>;
}

const kindOfStatus = [
  ['not guaranteed', 'excused'],
  ['not exercised', 'unchecked'],
  ['not applicable', 'notApplicable'],
] as const;

/** Extracts the facts of a finished run. */
export function factsOf({
  scenario,
  seed,
  verdict,
  summary,
  activity,
  warnings,
  errors,
}: RunInfo): VerdictFacts {
  const notPassed = verdict.checks.filter(({ status }) => status !== 'passed');
  const checks = [...Map.groupBy(notPassed, ({ status }) => status)].map(
    ([status, own]) => [status, own.map(({ id }) => id)] as const,
  );
  return {
    scenario,
    seed,
    ...(checks.length > 0 && { checks: Object.fromEntries(checks) }),
    ...(activity && { activity }),
    ...(warnings && { warnings }),
    ...(errors && { errors }),
    ...(verdict.knownFailures && { knownFailures: verdict.knownFailures }),
    ...(summary.metrics && { metrics: summary.metrics }),
    ...(summary.service && { service: summary.service }),
  };
}

/** Returns the notes of one run. */
export function notesOf(run: VerdictFacts): VerdictNotes {
  const { scenario, seed, warnings = [], errors = [], checks = {}, knownFailures = [], service } = run;
  const once = { scenario, seed, runs: 1, count: 1 };
  const outage = service?.longestOutage;
  const notes = [
    ...warnings.map(({ kind, topic, evidence: _evidence, ...warning }): Note => {
      // Times and counts vary from seed to seed.
      const key = JSON.stringify(
        [templateKey(warning), warning.location?.line.toString(), warning.location?.file, warning.fields],
        (name, value: unknown) => (typeof value === 'number' || name === 'message' ? undefined : value),
      );
      return { ...once, ...warning, kind: kind ?? 'warning', key: topic ?? key };
    }),
    ...errors.map(({ service: name, text, ...error }): Note => ({
      ...once,
      ...error,
      ...verbatim(`${name}: ${text}`),
      kind: 'error',
      key: `${name} ${error.key}`,
    })),
    ...kindOfStatus.flatMap(([status, kind]) =>
      (checks[status] ?? []).map((id): Note => ({ ...once, ...verbatim(id), kind, status, key: id })),
    ),
  ];
  return {
    runs: 1,
    notes: joinEqual(notes).map((note) => ({ ...note, runs: 1 })),
    knownFailures,
    ...(run.activity?.exercised && !isSuiteRun(run.activity) && { exercised: run.activity.exercised }),
    ...sumTests((run.activity?.tests ?? []).map((file) => totalsOf(file, isSuiteRun(run.activity)))),
    ...sumServices(service ? [{ ...service, longestOutage: outage && { ...outage, scenario, seed } }] : []),
  };
}

/** Adds up the operations of disjoint sets of runs. An outage that never ended is longer than any other. */
export function sumServices(
  all: readonly (Omit<ServiceSummary, 'longestOutage'> & {
    readonly longestOutage?: (LongestOutage & RunName) | undefined;
  })[],
): Pick<VerdictNotes, 'service'> {
  if (all.length === 0) return {};
  const [longestOutage] = all
    .flatMap((each) => each.longestOutage ?? [])
    .sort((a, b) => Number(b.end === 'never') - Number(a.end === 'never') || b.durationNs - a.durationNs);
  const counts = { attempts: sum(all, 'attempts'), served: sum(all, 'served') };
  return { service: { ...counts, ...(longestOutage && { longestOutage }) } };
}

/** Adds up the notes of disjoint sets of runs. */
export function sumNotes(all: readonly VerdictNotes[]): VerdictNotes {
  const exercised = all.flatMap((each) => each.exercised ?? []);
  return {
    runs: sum(all, 'runs'),
    notes: joinEqual(all.flatMap(({ notes }) => notes)),
    knownFailures: sumKnownFailures(all),
    ...(exercised.length > 0 && { exercised: sumExercised(exercised) }),
    ...sumTests(all.flatMap(({ tests }) => tests ?? [])),
    ...sumServices(all.flatMap(({ service }) => service ?? [])),
  };
}

function totalsOf({ file, tests }: TestFileActivity, isSuite: boolean): TestTotals {
  // Subtests may have other names in each seed.
  const ran = tests.filter(({ name, skipped }) => skipped === undefined && /^[^/]+$/.test(name));
  return {
    ...(isSuite && { seeds: Object.fromEntries(ran.map(({ name }) => [`${file}: ${name}`, 1])) }),
    passed: tests.filter(({ passed }) => passed > 0).map(({ name }) => `${file}: ${name}`),
    results: sum(tests, 'passed') + sum(tests, 'failed'),
    failures: sum(tests, 'failed'),
  };
}

function sumTests(all: readonly TestTotals[]): Pick<VerdictNotes, 'tests'> {
  if (all.length === 0) return {};
  const passed = [...new Set(all.flatMap((each) => each.passed))];
  const seeds = new Map<string, number>();
  for (const [test, count] of all.flatMap((each) => Object.entries(each.seeds ?? {})))
    seeds.set(test, (seeds.get(test) ?? 0) + count);
  const counts = { results: sum(all, 'results'), failures: sum(all, 'failures') };
  return { tests: { passed, ...counts, ...(seeds.size > 0 && { seeds: Object.fromEntries(seeds) }) } };
}

function joinEqual(notes: readonly Note[]): Note[] {
  return [...Map.groupBy(notes, ({ kind, key }) => `${kind} ${key}`).values()]
    .map((own) => ({ ...own[0], runs: sum(own, 'runs'), count: sum(own, 'count') }))
    .sort((a, b) => b.runs - a.runs);
}

function sum<Field extends string>(items: readonly Record<Field, number>[], field: Field): number {
  return items.reduce((total, item) => total + item[field], 0);
}
