/**
 * Tests whether a failure needs its faults. Removing a fault also shifts everything after it, so one passing
 * replay may only have missed a race. The control runs lack the fault too, and have other timings.
 */
import { movesMax } from './window.ts';
import { isSetting, type ScheduledFault } from '../faults/schedule.ts';
import { withTiming } from '../run/world/world.ts';
import { withoutFaultGroup } from '../search/fault_edits.ts';
import type { Outcome } from '../search/replays.ts';
import type { ControlRuns } from '../trace/explanation.ts';
import { violationKey } from '../trace/violation.ts';
import type { Failure } from './failure.ts';
import type { ReplayBudget } from './replay_budget.ts';

/** The number of other timings. Only a suspected fault gets more than the least. */
const timings = { min: 3, max: 16 };

/** Tries the run without the suspected fault. Unless that one is to blame, tries it without any fault. */
export function runControls(
  failure: Failure,
  schedule: readonly ScheduledFault[],
  budget: ReplayBudget,
): ControlRuns | undefined {
  const { passing, faultGroups } = failure;
  const removable = faultGroups.filter(({ inRecovery }) => !inRecovery);
  if (removable.length === 0) return undefined;
  // Without its settings, a run that a long outage has extended could end before the failure.
  const settings = schedule.filter(isSetting);
  if (passing === undefined) return tryTimings(failure, settings, budget);
  const rest = withoutFaultGroup(schedule, passing.faultGroup);
  const withoutFault = faultGroups.indexOf(passing.faultGroup);
  const withoutOne = { ...tryTimings(failure, rest, budget), withoutFault };
  if (withoutOne.failing === undefined || removable.length === 1) return withoutOne;
  const withoutAll = tryTimings(failure, settings, budget);
  return withoutAll.failing === undefined ? withoutOne : withoutAll;
}

/** Replays the run with this schedule, in one timing after another, until one has the same violation. */
function tryTimings(
  { run, violation, passing, diagnosis }: Failure,
  schedule: readonly ScheduledFault[],
  budget: ReplayBudget,
): ControlRuns {
  const { info } = run.capture;
  // Some replays are left for the fault's window, except for a deadlock, which is often a rare race.
  const spare = diagnosis?.isInsideProcess === true ? budget.left : budget.left - movesMax;
  const count = passing === undefined ? timings.min : Math.min(Math.max(spare, timings.min), timings.max);
  const sameViolationIn = ({ verdict }: Outcome) =>
    verdict?.violations.find((each) => violationKey(each) === violationKey(violation));
  const result = { tried: 0, passed: 0 };
  // A passing run has already had the seed's own timing, which is number 0.
  for (let timing = passing === undefined ? 0 : 1; timing <= count; timing++) {
    const seed = timing === 0 ? undefined : withTiming(info.seed, timing);
    const outcome = budget.outcomeOf(schedule, (soFar) => sameViolationIn(soFar) !== undefined, seed);
    if (outcome === undefined) break;
    result.tried++;
    if (outcome.verdict?.passed === true) result.passed++;
    const same = sameViolationIn(outcome);
    if (same === undefined) continue;
    const isAfterFault = (outcome.firstFaultNs ?? Infinity) <= same.atNs;
    return { ...result, failing: { seed: seed ?? info.seed, isAfterFault } };
  }
  return result;
}
