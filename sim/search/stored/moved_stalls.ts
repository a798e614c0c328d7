/**
 * Keeps a shrunk `preempt` fault guarding after its lines are gone. An edit can move them, and a release can
 * have other preemption points. The fault is then still injected, but stalls nothing. So it is also tried at
 * all lines, as it was before it was shrunk.
 */
import { nsPerMs, nsPerSecond } from '../../../core/limits.ts';
import type { AnyAction } from '../../faults/fault.ts';
import type { RunInfo } from '../../trace/run_info.ts';
import { endsWithLine, type PreemptionSettings } from '../../world/preemption.ts';

/** The longest `preempt` fault of the default nemesis, and the longest stall in a test suite. */
const widenedForNs = 5 * nsPerSecond;
const testStallNsMax = 150 * nsPerMs;

/** Whether an action is a `preempt` fault that stalls only at the places that it lists. */
export function listsStalls(action: AnyAction): action is AnyAction & PreemptionSettings {
  const { lines, points, stalls } = action as Partial<PreemptionSettings>;
  return action.kind === 'preempt' && (stalls ?? points ?? lines) !== undefined;
}

/** Returns the places that these actions list, and at which a run has had no stall. */
export function findMissedStalls(actions: readonly AnyAction[], info: RunInfo): string[] {
  const { stalledLines = [], stalledPoints = [], testStalls } = info;
  // Only a run with hundreds of stalls has no list.
  const occurred = testStalls === undefined ? [] : testStalls.list;
  const missed = actions.filter(listsStalls).flatMap(({ lines = [], points, stalls }) => {
    if (stalls !== undefined)
      return stalls.flatMap(({ test, line, point, visit }) => {
        const hasOccurred = occurred?.some(
          (each) =>
            each.test === test &&
            each.visit === visit &&
            (point === undefined ? each.line === line : each.point === point),
        );
        return hasOccurred === false ? line : [];
      });
    if (points !== undefined)
      return points.filter((point) => !stalledPoints.some((each) => each.point === point));
    return lines.filter((line) => !stalledLines.some((each) => endsWithLine(each, line)));
  });
  return [...new Set(missed)];
}

/** Returns an action that lists no places. `seed` chooses its stalls. Any other action stays as it is. */
export function withStallsAnywhere<Action extends AnyAction>(action: Action, seed: number): Action {
  if (!listsStalls(action)) return action;
  const { lines: _lines, points: _points, stalls: _stalls, afterNs = 0, ...rest } = action;
  const forNs = Math.max(afterNs + action.forNs, widenedForNs);
  // A test's stalls were shortened to the least that fails it, and a random stall may take half of `stallNs`.
  const forTests = {
    oneIn: 1,
    stallNs: Math.max(action.stallNs, Math.min(2 * action.stallNs, testStallNsMax)),
    sparesTimeouts: true,
  };
  return { ...rest, seed, forNs, ...(action.decays === true && forTests) } as unknown as Action;
}
