/** The one function that turns the results of runs into a verdict, for every command, test and page. */
import { groupBy } from '../../base/group_by.ts';
import { msg } from '../../base/message.ts';
import type { RunFile } from '../../trace/codec.ts';
import { factsOf, notesOf, type RunFacts, sumNotes, type VerdictNotes } from '../../trace/notes.ts';
import { type Outcome, outcomeOf, precedence, type Reason } from '../../trace/outcome.ts';
import { type RunInfo, verdictNameOf } from '../../trace/run_info.ts';
import {
  type InconclusiveReason,
  inconclusiveReasons,
  lostSubject,
  markVacuousChecks,
  findNeverHeld,
  type Scope,
  currentBuild,
} from './vacuity.ts';
import { hasKnownFailure } from '../../trace/known_failure.ts';

/** The result of one run. */
export interface RunResult extends RunFacts {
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
  const unpassed = groupBy(runs, ({ passed, outcome = 'failed' }) => (passed ? null : outcome));
  const reasons = [
    ...[...unpassed].map(([outcome, { length }]) => ({
      outcome,
      ...describeRuns(outcome, length, runs.length),
    })),
    ...ofSearch,
    // A run that did not pass may have ended early, so its lack of activity means nothing.
    ...(unpassed.size > 0 ? [] : findVacuity(runs, scope)),
  ].sort((a, b) => precedence.indexOf(a.outcome) - precedence.indexOf(b.outcome));
  // A scenario gets a warning if all of its runs had a known failure.
  const scenariosWithCleanRun = new Set(
    runs.filter((run) => !hasKnownFailure(run)).map(({ scenario }) => scenario),
  );
  const notes = runs.map((run) =>
    notesOf(
      scenariosWithCleanRun.has(run.scenario)
        ? run
        : { ...run, warnings: [...(run.warnings ?? []), alwaysKnown] },
    ),
  );
  return { outcome: outcomeOf(reasons), reasons, ...sumNotes(notes) };
}

/** Returns the result of a finished run. */
export function runResultOf(info: RunInfo): RunResult {
  const outcome = verdictNameOf(info.verdict);
  return { ...factsOf(info), passed: outcome === 'passed', ...(outcome === 'inconclusive' && { outcome }) };
}

/** Applies `verdictOf` to a single run, and records the result in its checks. */
export function withVacuityCheck(file: RunFile): RunFile {
  const { verdict, activity } = file.info;
  if (!verdict.passed || activity === undefined) return file;
  const { outcome, reasons } = verdictOf([runResultOf(file.info)], 'sample');
  const checks = markVacuousChecks(
    verdict,
    activity,
    reasons.map((reason) => ({ id: '', ...reason })),
  );
  return { ...file, info: { ...file.info, verdict: { ...verdict, passed: outcome === 'passed', checks } } };
}

/** Says that `count` of the runs had this outcome. */
function describeRuns(outcome: Reason['outcome'], count: number, runs: number) {
  if (outcome === 'failed')
    return msg('swarm/runs-failed', '{failedRuns} of {runs} runs failed', { failedRuns: count, runs });
  return outcome === 'inconclusive'
    ? msg('verdict/undecided', '{count} of {runs} runs were not decided', { count, runs })
    : msg('verdict/aborted', '{count} of {runs} runs could not be completed', { count, runs });
}

/** Returns the reasons why passing runs have tested too little. Each scenario is judged on its own runs. */
function findVacuity(runs: readonly RunResult[], scope: Scope): Reason[] {
  const outcome = 'inconclusive';
  if (runs.length === 0) return [{ outcome, ...msg('earned/no-run', 'no seed ran') }];
  return [...groupBy(runs, ({ scenario }) => scenario)].flatMap(([scenario, own]) =>
    [
      ...findStaleBuild(own),
      ...lostSubject(own),
      ...inconclusiveReasons(
        own.flatMap(({ activity }) => activity ?? []),
        scope,
      ),
      // One seed that meets a known failure says nothing about the others.
      ...(scope === 'test' ? findNeverHeld(own) : []),
    ].map((reason): Reason => ({ ...reason, outcome, scenario })),
  );
}

/** Returns a reason if a run has warned that a program was not built from its current source. */
function findStaleBuild(runs: readonly RunResult[]): InconclusiveReason[] {
  const isStale = runs.some(({ warnings = [] }) => warnings.some(({ kind }) => kind === 'stale'));
  const reason = msg('verdict/stale', 'the program that ran is not built from the current source');
  return isStale ? [{ id: currentBuild.id, ...reason }] : [];
}
