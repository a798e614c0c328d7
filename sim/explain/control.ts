/** Replays a failing run without any fault, to tell whether the failure needs one. */
import { isSetting, type ScheduledFault } from '../faults/schedule.ts';
import type { Outcome } from '../search/replays.ts';
import type { Explanation } from '../trace/explanation.ts';
import { violationKey } from '../trace/violation.ts';
import type { Failure } from './failure.ts';
import type { ReplayBudget } from './replay_budget.ts';

/** Returns what that run shows, or undefined if it was not made or fails in another way. */
export function runWithoutFaults(
  { violation, faultGroups }: Failure,
  schedule: readonly ScheduledFault[],
  budget: ReplayBudget,
): Explanation['withoutFaults'] {
  if (faultGroups.every(({ inRecovery }) => inRecovery)) return undefined;
  const sameViolationIn = ({ verdict }: Outcome) =>
    verdict?.violations.find((each) => violationKey(each) === violationKey(violation));
  // Without its settings, a run that a long outage has extended could end before the failure.
  const outcome = budget.outcomeOf(
    schedule.filter(isSetting),
    (soFar) => sameViolationIn(soFar) !== undefined,
  );
  if (outcome === undefined) return undefined;
  // The recovery phase may inject faults of its own.
  const { firstFaultNs = Infinity, verdict } = outcome;
  if (verdict?.passed === true) return firstFaultNs === Infinity ? 'passes' : undefined;
  return (sameViolationIn(outcome)?.atNs ?? Infinity) < firstFaultNs ? 'fails' : undefined;
}
