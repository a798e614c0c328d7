/**
 * Narrows the cause of a failure by experiment. Each experiment has its own budget (search/budget.ts), and
 * has a result only if its controls agree:
 *
 *     needed_losses.ts        which unsynced files and names must be lost
 *     fault_window.ts         between which steps the decisive fault must land
 *     deciding_condition.ts   which condition in a program decides the failure
 */
import { isSetting, type ScheduledFault } from '../faults/schedule.ts';
import { noLivelock } from '../run/normal/traffic.ts';
import type { Branch } from '../run/world/conditions.ts';
import type { DecidingCondition, NeededLoss, NeededLosses } from '../trace/experiments.ts';
import type { Explanation } from '../trace/explanation.ts';
import { citeFileEvent } from './cited_steps.ts';
import { findCondition, profileOf } from './deciding_condition.ts';
import type { ExperimentResults, Failure } from './failure.ts';
import { findWindow, isInstantaneous, type WindowEdges } from './fault_window.ts';
import { findNeededLosses, historyOf, lossesUpTo, type PlacedLoss } from './needed_losses.ts';
import type { Trials } from './trials.ts';

/** The options of an explanation that concern its experiments. Only sim/pool/experiments.ts sets them. */
export interface ExperimentOptions {
  /** Whether to narrow the cause by experiments, unless `replays` is 0 (default false). */
  readonly hasExperiments?: boolean;
  /**
   * Called before a condition is first forced, and returns false to skip it (default: none is forced). A
   * forced condition can kill the process that runs it.
   */
  readonly mayForce?: (branch: Branch) => boolean;
}

/** Whether an experiment may apply to a failure that has been explained without them. */
export function hasExperiments(explanation: Explanation | undefined): boolean {
  if (explanation === undefined) return false;
  const { faults, withoutFaults, violation } = explanation;
  return faults.length > 0 && withoutFaults !== 'fails' && violation.id !== noLivelock.id;
}

/** Runs the experiments that apply to a failure, whose violation is complete at `endNs`. */
export function runExperiments(
  trials: Trials,
  failure: Failure,
  schedule: readonly ScheduledFault[],
  endNs: number,
  mayForce: ExperimentOptions['mayForce'],
): ExperimentResults {
  const { run, passing, withoutFaults, faultGroups } = failure;
  if (withoutFaults === 'fails') return {};
  const lost = lossesUpTo(run.capture, endNs);
  const neededLosses =
    lost.length === 0 ? undefined : trials.within('narrowingLosses', () => findNeededLosses(trials, lost));
  const losses = neededLosses && describeLosses(failure, lost.length, neededLosses);

  // If no single fault is decisive, they all count as one, which has no window.
  const fault = passing?.faultGroup ?? (withoutFaults === 'passes' ? faultGroups[0] : undefined);
  if (fault === undefined) return { neededLosses, losses };
  const profile =
    mayForce && trials.mayHaveConditions
      ? trials.within('forcing', () => profileOf(trials, fault.atNs))
      : undefined;
  const search = { fault, schedule, probeFromNs: profile && fault.atNs };
  const edges =
    passing !== undefined && isInstantaneous(fault)
      ? trials.within('movingFault', () =>
          findWindow(trials, { ...search, passingSchedule: passing.schedule }),
        )
      : undefined;

  const decide = (): DecidingCondition | undefined => {
    // If a window closes again, the wrong decision was probably made when it opened, which is before the
    // fault.
    const fromNs = edges?.opens.step.atNs ?? fault.atNs;
    const dated = fromNs === fault.atNs ? profile : profileOf(trials, fromNs);
    const decisive = passing
      ? [...fault.entries, ...fault.repairs]
      : schedule.filter((each) => !isSetting(each));
    return (
      dated &&
      mayForce &&
      findCondition(trials, { schedule, decisive, profile: dated, fromNs, endNs, mayForce })
    );
  };
  const condition = profile && trials.within('forcing', decide);
  return { neededLosses, losses, window: edges && describeWindow(edges, fault.event), condition };
}

/** The two runs have the same events only up to the fault. */
function describeWindow({ opens, closes }: WindowEdges, faultEvent: number): ExperimentResults['window'] {
  const { event: _, ...later } = closes.step;
  const { event = Infinity, ...earlier } = opens.step;
  return { opens: event < faultEvent ? opens.step : earlier, closes: later };
}

function describeLosses(
  { run: { capture }, accounts }: Failure,
  lostCount: number,
  needed: readonly PlacedLoss[],
): NeededLosses | undefined {
  const stepOf = (event: number | undefined) =>
    event === undefined ? undefined : citeFileEvent(capture, event)?.step;
  const describe = (loss: PlacedLoss): NeededLoss => {
    const history = historyOf(
      capture,
      loss,
      accounts.steps.flatMap(({ events }) => events),
    );
    const [change, syncStart, sync] = [history.change, history.syncStart, history.sync].map(stepOf);
    const machine = capture.world.nameOf(loss.lane);
    return {
      kind: loss.kind,
      machine,
      path: `/${loss.path}`,
      ...(change && { change }),
      ...(syncStart && { syncStart }),
      ...(sync && { sync }),
      ...(history.wasLie && { wasLie: true }),
      ...(history.wasSyncing && { wasSyncing: true }),
    };
  };
  return needed.length === 0 ? undefined : { lostCount, needed: needed.map(describe) };
}
