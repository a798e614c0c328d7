/**
 * Converts a failing run to a stored failure: a seed, and steps that wait for events and inject faults. A
 * test later replays the steps with other seeds too, where a workload of three operations would rarely meet
 * the bug. So the steps come from the shrinker's smallest case that still has the whole workload and all
 * machines.
 *
 * A run's case is the part of its input that shrinking edits: its sizes, faults, knobs and operations.
 */
import { openRun, type RunRequest } from '../../run/run.ts';
import type { RunInfo } from '../../trace/run_info.ts';
import { type Violation, violationKey } from '../../trace/violation.ts';
import { anchorFaults, type AnchorOptions, withRoundSleeps } from './anchors.ts';
import { replayFailure, type StoredFailure } from './neighbourhood.ts';
import { caseOf, requestOfCase, type RunCase } from '../replays.ts';
import type { ShrinkResult } from '../shrink/shrink.ts';

type Redact = NonNullable<AnchorOptions['redact']>;

/** Identifies the machines, the workload and the input of a case. */
function workloadKey({ members, clients, load, inputPath }: RunCase): string {
  return JSON.stringify([members, clients, load, inputPath]);
}

/** Returns a predicate that accepts the runs with the same failure as this violation. */
export function hasViolation(violation: Violation): (info: RunInfo) => boolean {
  return ({ verdict }) => verdict.violations.some((each) => violationKey(each) === violationKey(violation));
}

/**
 * Converts the shrunk failure of `request` to the shortest steps that are seen to reproduce its violation, or
 * returns null if none do. `redact` removes credentials from the steps. `onReproduced` receives the run in
 * which the returned steps had the violation.
 */
export function stepsOfShrunk(
  request: RunRequest,
  { before, history, violation, replays }: ShrinkResult,
  redact: Redact,
  onReproduced?: (info: RunInfo) => void,
): StoredFailure | null {
  const cases = history.filter((each) => workloadKey(each) === workloadKey(before));
  const isFailure = (info: RunInfo): boolean => {
    const isReproduced = hasViolation(violation)(info);
    if (isReproduced) onReproduced?.(info);
    return isReproduced;
  };
  // `replayFailure` tries the stored run, then variations. The steps must fail as they are stored.
  const failsInFirstRun = (stored: StoredFailure): boolean =>
    replayFailure(request, stored, { isFailure, last: 1 }).failing !== undefined;
  // Steps are replayed at the scenario's full duration, where the faults of a shortened run may no longer
  // cause the failure. So fall back to less shrunk cases, in growing strides.
  for (const runCase of new Set([1, 2, 4, 8, cases.length].flatMap((back) => cases.at(-back) ?? []))) {
    const exact = anchoredFailure(request, replays.original.info, redact, runCase);
    // Round sleeps are easier to read, but they move the faults and may lose the bug.
    const rounded = { ...exact, steps: withRoundSleeps(exact.steps) };
    if (failsInFirstRun(rounded)) return rounded;
    if (failsInFirstRun(exact)) return exact;
  }
  return null;
}

/**
 * Repeats a case of the failing run `info` to find the event before each fault, and returns it as a stored
 * failure. `redact` removes credentials from the steps.
 */
export function anchoredFailure(
  request: RunRequest,
  info: RunInfo,
  redact: Redact,
  runCase = caseOf(info),
): StoredFailure {
  const { seed, input, verdict } = info;
  const { knobs } = runCase;
  const run = openRun(requestOfCase(request, runCase));
  // The steps must not make a fault last longer than a scenario's own nemesis script does.
  const isScripted = typeof request.scenario.nemesis === 'function';
  const steps = anchorFaults(run, { isScripted, redact });
  run.dispose();
  return {
    violation: verdict.violations[0]?.id ?? '',
    seed,
    ...(input !== undefined && { input }),
    ...(Object.keys(knobs).length > 0 && { knobs }),
    steps,
  };
}
