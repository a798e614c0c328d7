/**
 * The notes next to a verdict: what was excused, left out or unchecked, the programs' errors, and the worst
 * recovery and outage. Notes are plain JSON, and those of runs, batches and shards add up in any grouping.
 */
import { nsPerMs } from '../../core/limits.ts';
import { groupBy } from '../base/group_by.ts';
import { type StructuredMessage, templateKey, verbatim } from '../base/message.ts';
import { type Exercised, sumExercised, type TestFileActivity } from './activity.ts';
import { outageNsMin } from './availability.ts';
import { type KnownFailureCount, sumKnownFailures, type WithKnownFailures } from './known_failure.ts';
import type { RecoveryTime, RunInfo, RunSummary, RunWarning } from './run_info.ts';
import type { CheckResult } from './violation.ts';

/** The parts of a run from which its verdict and its notes follow. */
export interface RunFacts
  extends
    Pick<RunInfo, 'scenario' | 'seed' | 'activity' | 'warnings' | 'errors'>,
    Pick<RunSummary, 'recovery' | 'service' | 'metrics'>,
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
  /** The longest recovery. */
  readonly recovery?: RecoveryTime & RunName;
  /** The workload's operations in all runs, and the run with the longest outage. */
  readonly service?: Pick<NonNullable<RunSummary['service']>, 'attempts' | 'served' | 'longestOutageNs'> &
    RunName;
}

/** The results of a project's own tests. */
export interface TestTotals {
  /** The tests that have passed at least once, as `FILE: NAME`. */
  readonly passed: readonly string[];
  /** The number of times that any test ended, and the failures among those. */
  readonly results: number;
  readonly failures: number;
}

const kindOfStatus = [
  ['not guaranteed', 'excused'],
  ['not exercised', 'unchecked'],
  ['not applicable', 'notApplicable'],
] as const;

/** Extracts the facts of a finished run. */
export function factsOf({ scenario, seed, verdict, summary, activity, warnings, errors }: RunInfo): RunFacts {
  const checks = [...groupBy(verdict.checks, ({ status }) => (status === 'passed' ? null : status))].map(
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
    ...(summary.recovery && { recovery: summary.recovery }),
    ...(summary.metrics && { metrics: summary.metrics }),
    ...(summary.service && { service: summary.service }),
  };
}

/** Returns the notes of one run. */
export function notesOf(run: RunFacts): VerdictNotes {
  const {
    scenario,
    seed,
    warnings = [],
    errors = [],
    checks = {},
    knownFailures = [],
    recovery,
    service,
  } = run;
  const once = { scenario, seed, runs: 1, count: 1 };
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
    ...(run.activity?.exercised && { exercised: run.activity.exercised }),
    ...sumTests((run.activity?.tests ?? []).map(totalsOf)),
    ...(recovery && recovery.durationNs > 0 && { recovery: { ...recovery, scenario, seed } }),
    ...(service && { service: { ...service, longestOutageNs: notableOutageNs(run), scenario, seed } }),
  };
}

/** The metric comes first, so that a report has one figure. `service` also covers the recovery phase. */
function notableOutageNs({ metrics, service }: RunFacts): number {
  const measuredMs = metrics?.['longestOutageMs'];
  const ns = measuredMs === undefined ? (service?.longestOutageNs ?? 0) : Math.round(measuredMs * nsPerMs);
  return ns < outageNsMin ? 0 : ns;
}

/** Adds up the notes of disjoint sets of runs. */
export function sumNotes(all: readonly VerdictNotes[]): VerdictNotes {
  const exercised = all.flatMap((each) => each.exercised ?? []);
  const [recovery] = all.flatMap((each) => each.recovery ?? []).sort((a, b) => b.durationNs - a.durationNs);
  const services = all.flatMap((each) => each.service ?? []);
  const [worst] = services.toSorted((a, b) => b.longestOutageNs - a.longestOutageNs);
  return {
    runs: sum(all, 'runs'),
    notes: joinEqual(all.flatMap(({ notes }) => notes)),
    knownFailures: sumKnownFailures(all),
    ...(exercised.length > 0 && { exercised: sumExercised(exercised) }),
    ...sumTests(all.flatMap(({ tests }) => tests ?? [])),
    ...(recovery && { recovery }),
    ...(worst && {
      service: {
        attempts: sum(services, 'attempts'),
        served: sum(services, 'served'),
        longestOutageNs: worst.longestOutageNs,
        scenario: worst.scenario,
        seed: worst.seed,
      },
    }),
  };
}

function totalsOf({ file, tests }: TestFileActivity): TestTotals {
  return {
    passed: tests.filter(({ passed }) => passed > 0).map(({ name }) => `${file}: ${name}`),
    results: sum(tests, 'passed') + sum(tests, 'failed'),
    failures: sum(tests, 'failed'),
  };
}

function sumTests(all: readonly TestTotals[]): Pick<VerdictNotes, 'tests'> {
  if (all.length === 0) return {};
  const passed = [...new Set(all.flatMap((each) => each.passed))];
  return { tests: { passed, results: sum(all, 'results'), failures: sum(all, 'failures') } };
}

function joinEqual(notes: readonly Note[]): Note[] {
  return [...groupBy(notes, ({ kind, key }) => `${kind} ${key}`).values()]
    .map((own) => ({ ...own[0], runs: sum(own, 'runs'), count: sum(own, 'count') }))
    .sort((a, b) => b.runs - a.runs);
}

function sum<Field extends string>(items: readonly Record<Field, number>[], field: Field): number {
  return items.reduce((total, item) => total + item[field], 0);
}
