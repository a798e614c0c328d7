/**
 * Turns a failing run into a stored failure: a seed, and steps that wait for events and inject faults. A test
 * later replays the steps with other seeds too, where a workload of three operations would rarely meet the
 * bug. So only the faults, the knobs and the duration are shrunk, and never the workload or the machines.
 *
 * A run's case is the part of its input that shrinking edits: its sizes, faults, knobs and operations.
 */
import { isAnnotation, withoutRecovery } from '../faults/schedule.ts';
import { openRun, type RunRequest } from '../run/run.ts';
import type { RunFile } from '../trace/codec.ts';
import type { RunInfo } from '../trace/run_info.ts';
import { type Violation, violationKey } from '../trace/violation.ts';
import { anchorFaults, type AnchorOptions, withRoundSleeps } from './anchors.ts';
import { replayFailure, type StoredFailure } from './neighbourhood.ts';
import { caseOf, requestOfCase } from './replays.ts';
import { shrink, type ShrinkOptions } from './shrink.ts';

type Redact = NonNullable<AnchorOptions['redact']>;

/** A schedule with more entries is shrunk further, even if the budget for its report has run out. */
const reviewableLength = 6;
/** The budget for that. It is spent once, and the result is kept for years. */
export const stepsBudget = { attempts: 100, eventsMax: 4_000_000 };

/** Whether a shrunk run still has the machines, the workload and the input of the run that it came from. */
export function hasSameWorkload({ options }: RunInfo, { options: original }: RunInfo): boolean {
  const workloadKey = ({ members, clients, load, inputPath }: RunInfo['options']): string =>
    JSON.stringify([members, clients, load, inputPath]);
  return workloadKey(options) === workloadKey(original);
}

/** Returns a predicate that accepts the runs with the same failure as this violation. */
export function hasViolation(violation: Violation): (info: RunInfo) => boolean {
  return ({ verdict }) => verdict.violations.some((each) => violationKey(each) === violationKey(violation));
}

/**
 * Converts a failing run to the shortest steps that are seen to reproduce its first violation, or returns
 * null if none do. `original` is the run of `request`. `reported` is the run that the user was shown: the
 * same one, or a shrunk one with the same workload. `redact` removes credentials from the steps, and `onRun`
 * is called after each shrink attempt.
 */
export function shrinkToSteps(
  request: RunRequest,
  original: RunFile,
  reported: RunFile,
  { redact, onRun }: { readonly redact: Redact; readonly onRun?: ShrinkOptions['onRun'] },
): StoredFailure | null {
  // The shrinking of `reported` may have stopped with many faults left.
  const shrunk = shrinkForReview(request, reported, onRun);
  const isFailure = hasViolation(reported.info.verdict.violations[0] as Violation);
  // `replayFailure` tries the stored run, then variations. The steps must fail as they are stored.
  const failsInFirstRun = (stored: StoredFailure): boolean =>
    replayFailure(request, stored, { isFailure, last: 1 }).failing !== undefined;
  // Steps are replayed at the scenario's full duration, where the faults of a shortened run may no longer
  // cause the failure. So fall back to the less shrunk runs.
  for (const { info } of new Set([shrunk, reported, original])) {
    const exact = anchoredFailure(request, info, redact);
    // Round sleeps are easier to read, but they move the faults and may lose the bug.
    const rounded = { ...exact, steps: withRoundSleeps(exact.steps) };
    if (failsInFirstRun(rounded)) return rounded;
    if (failsInFirstRun(exact)) return exact;
  }
  return null;
}

/** Shrinks a run's faults further if they are too many for a person to review. Else returns the same run. */
function shrinkForReview(request: RunRequest, file: RunFile, onRun: ShrinkOptions['onRun']): RunFile {
  const faults = withoutRecovery(file.info.faultSchedule).filter((each) => !isAnnotation(each));
  if (faults.length <= reviewableLength) return file;
  // Passing `original` saves the shrinker from repeating that run. `onRun` reports its progress.
  const options = { ...stepsBudget, onlyFaults: true, original: file, ...(onRun && { onRun }) };
  const replayRequest = requestOfCase(request, caseOf(file.info));
  return shrink(replayRequest, options).file;
}

/**
 * Repeats a failing run to find the event before each fault, and returns it as a stored failure. `info`
 * describes that run, which may be a shrunk version of `request`. `redact` removes credentials from the
 * steps.
 */
export function anchoredFailure(request: RunRequest, info: RunInfo, redact: Redact): StoredFailure {
  const { seed, input, options, verdict } = info;
  const run = openRun(requestOfCase(request, caseOf(info)));
  // The steps must not make a fault last longer than a scenario's own nemesis script does.
  const isScripted = typeof request.scenario.nemesis === 'function';
  const steps = anchorFaults(run, { isScripted, redact });
  run.dispose();
  return {
    violation: verdict.violations[0]?.id ?? '',
    seed,
    ...(input !== undefined && { input }),
    ...(options.knobs && { knobs: options.knobs }),
    steps,
  };
}
