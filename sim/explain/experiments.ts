/**
 * Narrows the cause of a failure by experiment. Each experiment has its own budget (search/budget.ts), and
 * has a result only if its controls agree:
 *
 *     needed_losses.ts        which unsynced files and names must be lost
 *     fault_window.ts         between which steps the decisive fault must land
 *     deciding_condition.ts   which condition in a program decides the failure
 */
import { isSetting, type ScheduledFault } from '../faults/schedule.ts';
import type { RunRequest } from '../run/run.ts';
import { originOf } from '../run/scenario/origin.ts';
import type { Branch } from '../run/world/conditions.ts';
import type {
  DecidingCondition,
  ExperimentName,
  MissingResult,
  NeededLoss,
  NeededLosses,
} from '../trace/experiments.ts';
import type { Explanation } from '../trace/explanation.ts';
import type { FaultGroup } from '../trace/summary/fault_groups.ts';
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
   * Called before a condition is first forced, and returns false to skip it (default: that experiment is
   * deferred). A forced condition can kill the process that runs it, so it is null if none may ever be.
   */
  readonly mayForce?: ((branch: Branch) => boolean) | null;
  /** The most work of all trials together (default: each experiment has only its own budget). */
  readonly workMax?: number;
}

/** If no single fault is decisive, they all count as one, which has no window. */
function decisiveFaultOf({ passing, withoutFaults, faultGroups }: Failure): FaultGroup | undefined {
  return passing?.faultGroup ?? (withoutFaults === 'passes' ? faultGroups[0] : undefined);
}

/** Returns the experiments that can have a result for a failure, whose violation is complete at `endNs`. */
export function applicableExperiments(
  { scenario }: RunRequest,
  failure: Failure,
  endNs: number,
): ExperimentName[] {
  const { run, passing, withoutFaults, faultGroups } = failure;
  if (withoutFaults === 'fails' || faultGroups.length === 0) return [];
  const hasConditions = originOf(scenario)?.probeMachines !== undefined || run.capture.world.hasConditions;
  const applies: Record<ExperimentName, boolean> = {
    losses: lossesUpTo(run.capture, endNs).length > 0,
    window: passing !== undefined && isInstantaneous(passing.faultGroup),
    condition: hasConditions && decisiveFaultOf(failure) !== undefined,
  };
  return (Object.keys(applies) as ExperimentName[]).filter((name) => applies[name]);
}

/** Returns why each of these experiments has no result, if it has none. Without `trials`, none has run. */
export function unansweredOf(
  names: readonly ExperimentName[],
  { experiments = {} }: Failure,
  trials: Trials | undefined,
  { mayForce }: ExperimentOptions,
): Pick<Explanation, 'unanswered'> {
  const reasonOf = (name: ExperimentName): MissingResult => {
    if (trials === undefined) return 'deferred';
    if (name === 'condition' && !mayForce) return mayForce === null ? 'notForced' : 'deferred';
    return trials.unfinished.get(name) ?? 'inconclusive';
  };
  const missing = names.filter((name) => experiments[name] === undefined);
  return missing.length === 0
    ? {}
    : { unanswered: Object.fromEntries(missing.map((name) => [name, reasonOf(name)])) };
}

/** Runs the experiments with these names on a failure, whose violation is complete at `endNs`. */
export function runExperiments(
  names: readonly ExperimentName[],
  trials: Trials,
  failure: Failure,
  schedule: readonly ScheduledFault[],
  endNs: number,
  mayForce: ExperimentOptions['mayForce'],
): ExperimentResults {
  const { run, passing } = failure;
  const lost = lossesUpTo(run.capture, endNs);
  const neededLosses = names.includes('losses')
    ? trials.within('losses', () => findNeededLosses(trials, lost))
    : undefined;
  const losses = neededLosses && describeLosses(failure, lost.length, neededLosses);

  const fault = decisiveFaultOf(failure);
  if (fault === undefined) return { neededLosses, losses };
  const profile =
    mayForce && names.includes('condition')
      ? trials.within('condition', () => profileOf(trials, fault.atNs))
      : undefined;
  const search = { fault, schedule, probeFromNs: profile && fault.atNs };
  const edges =
    passing !== undefined && names.includes('window')
      ? trials.within('window', () => findWindow(trials, { ...search, passingSchedule: passing.schedule }))
      : undefined;

  const decide = (): DecidingCondition | undefined => {
    // If a window closes again, the wrong decision was probably made when it opened, which is before the
    // fault.
    const fromNs = edges?.opens.step.atNs ?? fault.atNs;
    const dated = fromNs === fault.atNs ? profile : profileOf(trials, fromNs);
    const decisive = passing
      ? [...fault.entries, ...fault.repairs]
      : schedule.filter((each) => !isSetting(each));
    return dated && mayForce
      ? findCondition(trials, { schedule, decisive, profile: dated, fromNs, endNs, mayForce })
      : undefined;
  };
  const condition = profile && trials.within('condition', decide);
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
      ...(loss.isTorn && { wasTorn: true }),
    };
  };
  return needed.length === 0 ? undefined : { lostCount, needed: needed.map(describe) };
}
