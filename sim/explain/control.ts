/**
 * Tests whether a failure needs its faults. Removing a fault also shifts everything after it, so one passing
 * replay may only have missed a race. The control runs lack the fault too, and have other timings.
 */
import type { ScheduledFault } from '../faults/schedule.ts';
import { withTiming } from '../run/world/world.ts';
import { withoutFaultGroup } from '../search/fault_edits.ts';
import type { Outcome } from '../search/replays.ts';
import type { ControlRuns } from '../trace/explanation.ts';
import { violationKey } from '../trace/violation.ts';
import type { Failure } from './failure.ts';
import type { ReplayBudget } from './replay_budget.ts';

/** The most other timings, if the budget allows them. Fewer suffice if no fault would be blamed. */
const timingsMax = { withSuspect: 16, withoutSuspect: 3 };

/** Tries the run without the suspected fault. Unless that one is to blame, tries it without any fault. */
export function runControls(
  failure: Failure,
  schedule: readonly ScheduledFault[],
  budget: ReplayBudget,
): ControlRuns | undefined {
  const { passing, faultGroups } = failure;
  const removable = faultGroups.filter(({ inRecovery }) => !inRecovery);
  if (removable.length === 0) return undefined;
  if (passing === undefined) return tryTimings(failure, [], budget);
  const rest = withoutFaultGroup(schedule, passing.faultGroup);
  const withoutFault = faultGroups.indexOf(passing.faultGroup);
  const withoutOne = { ...tryTimings(failure, rest, budget), withoutFault };
  if (withoutOne.failing === undefined || removable.length === 1) return withoutOne;
  const withoutAll = tryTimings(failure, [], budget);
  return withoutAll.failing === undefined ? withoutOne : withoutAll;
}

/** Replays the run with this schedule, in one timing after another, until one has the same violation. */
function tryTimings(
  { run, violation, passing }: Failure,
  schedule: readonly ScheduledFault[],
  budget: ReplayBudget,
): ControlRuns {
  const { info } = run.capture;
  const count = passing === undefined ? timingsMax.withoutSuspect : timingsMax.withSuspect;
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
