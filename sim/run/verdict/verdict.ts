/**
 * The one function that turns the results of runs into a verdict, for every command, test and page. The scope
 * says whether the runs are all seeds of a test (`test`), or only some (`sample`).
 *
 * Five rules decide, each in the module of its name. docs/reference/verdicts.md states them for users:
 *
 *     1  works_without_faults.ts     the baseline passes
 *     2  nothing_crashes.ts          no error escapes, and no programming error ends a process
 *     3  returns_to_normal.ts        after the faults, it does as well as the baseline
 *     4  properties_hold.ts          `always`, `eventually`, `model` and `check`
 *     5  tested_something.ts         otherwise it is inconclusive
 *
 * The only excuses are the user's own: see known_failures.ts.
 */
import { msg } from '../../base/message.ts';
import type { RunFile } from '../../trace/codec.ts';
import {
  factsOf,
  notesOf,
  type VerdictFacts,
  sumNotes,
  type VerdictNotes,
} from '../../trace/summary/notes.ts';
import { type Outcome, outcomeOf, precedence, type Reason } from '../../trace/summary/outcome.ts';
import { type RunInfo, verdictNameOf } from '../../trace/run_info.ts';
import { inconclusiveReasons, markVacuousChecks, type Scope } from './tested_something.ts';
import { hasKnownFailure } from '../../trace/known_failure.ts';

/** The result of one run. */
export interface RunResult extends VerdictFacts {
  readonly passed: boolean;
  /** The outcome of a run that did not pass (default: `failed`). */
  readonly outcome?: Reason['outcome'];
}

/** The verdict on any number of runs. It is plain JSON. */
export interface TestVerdict extends VerdictNotes {
  readonly outcome: Outcome;
  /** Empty for a pass. Otherwise the first one has caused the outcome. */
  readonly reasons: readonly Reason[];
}

/** The reason of a search that was stopped before its end. */
export const interrupted: Reason = {
  outcome: 'inconclusive',
  ...msg('verdict/interrupted', 'the search was interrupted'),
};

const alwaysKnown = msg(
  'verdict/always-known',
  'every run had a known failure, so the code and the assertions after it may be untested',
);

/**
 * Returns the verdict on the runs of one or more scenarios. `ofSearch` has the reasons that no run shows,
 * such as an interruption or a missed canary.
 */
export function verdictOf(
  runs: readonly RunResult[],
  scope: Scope,
  ofSearch: readonly Reason[] = [],
): TestVerdict {
  const notPassed = runs.filter(({ passed }) => !passed);
  const byOutcome = Map.groupBy(notPassed, ({ outcome }) => outcome ?? 'failed');
  const ofRuns = [...byOutcome].map(([outcome, own]) => ({
    outcome,
    ...describeRuns(outcome, own.length, runs.length),
  }));
  // A run that did not pass may have ended early, so its lack of activity means nothing.
  const ofTestingTooLittle = notPassed.length > 0 ? [] : findVacuity(runs, scope);
  const reasons = [...ofRuns, ...ofSearch, ...ofTestingTooLittle];
  // The reason that decides the outcome comes first.
  reasons.sort((a, b) => precedence.indexOf(a.outcome) - precedence.indexOf(b.outcome));
  return { outcome: outcomeOf(reasons), reasons, ...collectNotes(runs) };
}

/**
 * Sums the runs' notes, such as warnings. It also warns if each run of a scenario had a known failure,
 * because that failure may have kept all of them from testing the rest.
 */
function collectNotes(runs: readonly RunResult[]): VerdictNotes {
  const scenariosWithCleanRun = new Set(
    runs.filter((run) => !hasKnownFailure(run)).map(({ scenario }) => scenario),
  );
  const notes = runs.map((run) => {
    if (scenariosWithCleanRun.has(run.scenario)) return notesOf(run);
    return notesOf({ ...run, warnings: [...(run.warnings ?? []), alwaysKnown] });
  });
  return sumNotes(notes);
}

/** Returns the result of a finished run. A failed run needs no `outcome`, because that is the default. */
export function runResultOf(info: RunInfo): RunResult {
  const outcome = verdictNameOf(info.verdict);
  return { ...factsOf(info), passed: outcome === 'passed', ...(outcome === 'inconclusive' && { outcome }) };
}

/** Makes a single passing run inconclusive if it has tested nothing, and marks the checks that show why. */
export function withVacuityCheck(file: RunFile): RunFile {
  const { verdict, activity } = file.info;
  // `activity` records what the run did. Without it, nothing can show that the pass is vacuous.
  if (!verdict.passed || activity === undefined) return file;
  const { outcome, reasons } = verdictOf([runResultOf(file.info)], 'sample');
  // A reason that is about no particular property gets an empty id.
  const reasonsWithId = reasons.map((reason) => ({ id: '', ...reason }));
  const checks = markVacuousChecks(verdict, activity, reasonsWithId);
  return { ...file, info: { ...file.info, verdict: { ...verdict, passed: outcome === 'passed', checks } } };
}

/** Gives a replay the vacuity check if that may have made the recorded run inconclusive. */
export function asRecorded(recorded: RunFile, replayed: RunFile): RunFile {
  return verdictNameOf(recorded.info.verdict) === 'inconclusive' ? withVacuityCheck(replayed) : replayed;
}

function describeRuns(outcome: Reason['outcome'], count: number, runs: number) {
  if (outcome === 'failed')
    return msg('swarm/runs-failed', '{failedRuns} of {runs} runs failed', { failedRuns: count, runs });
  return outcome === 'inconclusive'
    ? msg('verdict/undecided', '{count} of {runs} runs were not decided', { count, runs })
    : msg('verdict/aborted', '{count} of {runs} runs could not be completed', { count, runs });
}

/** Returns the reasons of rule 5. Each scenario is checked on its own runs. */
function findVacuity(runs: readonly RunResult[], scope: Scope): Reason[] {
  const outcome = 'inconclusive';
  if (runs.length === 0) return [{ outcome, ...msg('earned/no-run', 'no seed ran') }];
  return [...Map.groupBy(runs, ({ scenario }) => scenario)].flatMap(([scenario, own]) =>
    inconclusiveReasons(own, scope).map((reason): Reason => ({ ...reason, outcome, scenario })),
  );
}
