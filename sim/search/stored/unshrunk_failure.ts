/**
 * Replays a failure that was stored as its whole fault schedule, because it had not been shrunk yet. An edit
 * to a program shifts its run, so the faults are then also tried as steps, like those of a shrunk failure.
 *
 * `base` is the request that supplies the scenario and its settings.
 */
import { nsPerMs } from '../../../core/limits.ts';
import { checkInput } from '../../base/input.ts';
import { faultsOf } from '../../faults/registry.ts';
import type { ScheduledFault } from '../../faults/schedule.ts';
import { type FaultStep, type NamedAction, replaceMachines } from '../../faults/steps.ts';
import { boundaryOf, triggerSchema } from '../../faults/trigger.ts';
import { openRun, type RunRequest } from '../../run/run.ts';
import { layoutOf } from '../../run/scenario/layout.ts';
import type { RunInfo } from '../../trace/run_info.ts';
import { findFailing } from './attempts.ts';
import { withMajorityCheck } from './majority_check.ts';
import { type FailureReplay, replayFailure } from './neighbourhood.ts';
import { findMissedStalls } from './moved_stalls.ts';
import { anchorFaults, anchorOf } from './anchors.ts';
import { checkAnchor, checkInjection, findObstacle, laneNamed } from '../step_obstacles.ts';

/** A failing run that has not been shrunk. */
export interface UnshrunkFailure {
  readonly seed: string;
  /** The run's machines and clients, in the order in which its faults number them. */
  readonly machines: readonly string[];
  readonly faults: readonly ScheduledFault[];
  /** The text of the input that the seed drew, if the scenario has an `input`. */
  readonly input?: string;
  /** See `StoredFailure`. */
  readonly mayNeedMajorityCheck?: true;
}

/**
 * Throws UsageError, with the fault's place, if a fault is malformed or names a machine that does not exist.
 */
export function checkUnshrunk(base: RunRequest, unshrunk: UnshrunkFailure): void {
  const { lanes } = layoutOf(base.scenario, base);
  const registry = faultsOf(base.scenario);
  for (const [index, fault] of unshrunk.faults.entries()) {
    const place = `faults[${index}]`;
    checkInput(triggerSchema.optional(), fault.trigger, `${place}.trigger`);
    for (const step of stepsOfSchedule(base, { ...unshrunk, faults: [fault] }))
      if ('until' in step) checkAnchor(base, lanes, step.until, place);
      else if ('inject' in step) checkInjection(registry, lanes, step.inject, place);
  }
}

/**
 * Converts the schedule to steps without a run, so that they keep the faults whose triggers no longer fire.
 */
export function stepsOfSchedule(base: RunRequest, { machines, faults }: UnshrunkFailure): FaultStep[] {
  const registry = faultsOf(base.scenario);
  const nameOf = (number: number, isClient = false): string =>
    isClient ? `c${number}` : (machines[number - 1] ?? String(number));
  return faults.flatMap((fault, index): FaultStep[] => {
    const { atNs, trigger, inRecovery: _, ...action } = fault;
    const gapMs = Math.max(0, atNs - (faults[index - 1]?.atNs ?? 0)) / nsPerMs;
    const inject = (replaceMachines(action, registry, nameOf) ?? action) as NamedAction;
    if (trigger === undefined) return [{ sleepMs: gapMs }, { inject }];
    // The wait starts early, because the trigger may now come sooner.
    const until = anchorOf(boundaryOf(trigger), nameOf(trigger.machine));
    return [{ sleepMs: Math.floor(gapMs / 2) }, { until }, { inject }];
  });
}

/** Returns the request that applies a valid schedule to the machines that now have the recorded names. */
export function requestOfUnshrunk(base: RunRequest, { seed, machines, faults }: UnshrunkFailure): RunRequest {
  const { lanes } = layoutOf(base.scenario, base);
  // Maps each recorded number, which counts from 1, to the machine's current one.
  const numbers = new Map<number, number>();
  for (const [index, name] of machines.entries()) {
    const lane = laneNamed(lanes, name);
    if (lane !== undefined) numbers.set(index + 1, lane.id);
  }
  return { ...base, seed, faultSchedule: faultsOf(base.scenario).renumbered(faults, numbers) };
}

/**
 * Replays the recorded schedule and, if that run passes, its neighbours and the search (see `replayFailure`).
 * Nothing runs if the scenario no longer allows the faults. Throws UsageError if a run rejects one.
 */
export function replayUnshrunk(
  base: RunRequest,
  unshrunk: UnshrunkFailure,
  isFailure: (info: RunInfo) => boolean,
): FailureReplay {
  const recordedSteps = stepsOfSchedule(base, unshrunk);
  const obstacle = findObstacle(base, { steps: recordedSteps });
  if (obstacle !== undefined) return { runs: 0, exercisedRuns: 0, obstacle };
  const request = requestOfUnshrunk(base, unshrunk);
  const run = openRun(request);
  const failed = { failing: request, runs: 1, exercisedRuns: 0 };
  let anchored: FaultStep[];
  let info: RunInfo;
  try {
    // `anchorFaults` simulates the fault phase while it converts the schedule, and `close` runs the rest.
    anchored = anchorFaults(run, { isScripted: typeof base.scenario.nemesis === 'function' });
    ({ info } = run.close());
  } catch {
    // The run threw. The test repeats it, and reports the error.
    return failed;
  }
  if (isFailure(info)) return failed;
  const checked = unshrunk.mayNeedMajorityCheck && withMajorityCheck(run, request, '', isFailure);
  const failing = checked && findFailing([checked], isFailure);
  if (failing !== undefined) return { ...failed, failing };
  // The steps that a run yields are more precise, but have only the faults that landed in it.
  const hasLandedAll = run.faultSchedule.length >= unshrunk.faults.length;
  const steps = hasLandedAll ? anchored : recordedSteps;
  // A replay ignores the `violation` id, because `isFailure` decides what counts.
  const stored = { ...unshrunk, violation: '', steps, knobs: info.options.knobs ?? {} };
  const others = replayFailure(base, stored, { isFailure, first: 2, searches: true, isUnshrunk: true });
  const hasStalled = findMissedStalls(unshrunk.faults, info).length === 0;
  const isExercised = hasLandedAll && hasStalled && steps.length > 0 && info.verdict.passed;
  return { ...others, runs: 1 + others.runs, exercisedRuns: Number(isExercised) + others.exercisedRuns };
}
