/**
 * The budgets of work for a default test, and for everything that follows a failure. The unit of the latter
 * is the work of the failing run, so the wait stays in proportion to the test, and a short candidate is
 * charged less than a long one.
 *
 * Work is estimated from a run's events and never from wall time, so one failure always gives one report.
 * The budget limits only optional runs. The few that verify, record and store the result are always made.
 */
import type { LaneId } from '../base/lane.ts';
import type { RunFile } from '../trace/codec.ts';
import { countRead } from '../trace/fingerprint.ts';
import type { RunInfo } from '../trace/run_info.ts';
import { eventsOfKind } from '../trace/trace.ts';

/**
 * The budget of a test without `seeds` or `timeMs`, by `testCosts`. An expensive program still gets one seed
 * of each plan (seed_plan.ts).
 */
export const defaultBudget = { work: 1_200_000, seedsMin: 6, seedsMax: 500 };

/** The most work for each purpose, in units. Unused work is not passed on, because the user is waiting. */
const unitsFor = {
  /** The report and the stored failure both depend on this. It usually takes a small part of its share. */
  removingFaults: 30,
  /** Shrinking the workload, the times and the faults' parameters. */
  simplifying: 1,
  /** The same for a scenario with an `input`, whose simplest value is a part of the finding. */
  simplifyingInput: 10,
  /** Simplifying an input that the fault script reads. These runs keep the scenario's whole length. */
  replayingScript: 5,
  /** Removing each remaining fault once more, in a full run. */
  confirmingFaults: 4,
  /** The search for a passing run, and the run without faults. The unit is the shown run. */
  explaining: 4,
  /**
   * The experiments of sim/explain/experiments.ts. Each usually ends, or does not apply, well before that.
   */
  narrowingLosses: 12,
  movingFault: 32,
  forcing: 28,
  /** One of the attempts that the user has asked for: a candidate and its control run. */
  attempt: 3,
};

/** A purpose that has a budget. */
export type Purpose = keyof typeof unitsFor;

/** The smallest unit, so that a cheap failure gets more runs. */
const unitMin = 100_000;
/**
 * An expensive test removes faults for only this many units. Its baseline, its failing run and the repetition
 * of that precede the notice, so the wait at most doubles. `detcd shrink` goes on.
 */
const runsBeforeNotice = 3;
/** See `patienceFor`: this many times the work of the failing run, or more if that is cheap. */
const patience = { runs: 40, workMin: 4 * unitMin };
/** The unit counts only this many of the run's events, so that an event storm gets fewer runs. */
const unitEventsMax = 170_000;

/** Rough costs, where an event of the simulator's own code costs 1. A boot loads the files of its program. */
const shrinkCosts = { run: 1000, programEvent: 40, programBoot: 2000, loadedFile: 50 };
/** The shrinker assumes a slow program, because the user is waiting. A test assumes a typical one. */
export const testCosts = { run: 1500, programEvent: 2, programBoot: 600, loadedFile: 30 };

/** Counts a run's scheduler events and trace events. A runaway loop may show in only one of the two. */
export function eventsOf({ summary }: RunInfo): number {
  return summary.schedulerEvents + summary.traceEvents;
}

/** Estimates the work of a run. */
export function workOf({ info, trace }: RunFile, costOf = shrinkCosts): number {
  const runsProgram = (lane: LaneId | undefined): boolean => info.lanes[lane ?? 0]?.kind === 'machine';
  const programShare = trace.lanes.subarray(0, trace.length).filter(runsProgram).length / (trace.length || 1);
  const perEvent = 1 + programShare * costOf.programEvent;
  const boots = eventsOfKind(trace, 'boot').filter((event) => runsProgram(trace.lanes[event])).length;
  const perBoot = costOf.programBoot + costOf.loadedFile * countRead(info.fingerprint ?? {});
  return Math.round(costOf.run + eventsOf(info) * perEvent + boots * perBoot);
}

/** Returns the work that a failing run may get for one purpose. */
export function budgetFor(purpose: Purpose, failing: RunFile): number {
  const unit = Math.max(unitMin, countedWorkOf(failing));
  if (purpose !== 'removingFaults') return unitsFor[purpose] * unit;
  return Math.max(unitsFor[purpose] * unitMin, runsBeforeNotice * unit);
}

/** The fewest trials with which an experiment usually has a result. With less budget, it does not start. */
const trialsMin = { losses: 6, window: 12, condition: 12 };
/** The start of a test runner, and that of the process in which conditions are forced, by `testCosts`. */
const startWork = { test: 60_000, process: 25_000 };
/** The most work of all trials together, unless the user has asked for them. */
const trialsWorkMax = 5_000_000;
/** That limit falls with each further file that a run loads, because large packages make its events slow. */
const loadedFiles = { free: 100, perHalving: 25 };

/** Whether an experiment can be expected to end within this much work. */
export function fitsWork(experiment: keyof typeof trialsMin, failing: RunFile, work: number): boolean {
  return trialsMin[experiment] * workOf(failing) <= work;
}

/** Returns what is left of `work` in a new process, which first records the failing run and its control. */
export function workInNewProcess(failing: RunFile, work: number): number {
  return work - fromTestCosts(startWork.process, failing) - runsBeforeNotice * workOf(failing);
}

/** Estimates the work of recording, explaining and storing a shrunk run. */
export function reportWorkOf(failing: RunFile): number {
  return unitsFor.explaining * workOf(failing);
}

/** Returns the most work for the experiments that follow a failure unasked. */
export function experimentWorkFor({ info }: RunFile): number {
  const files = countRead(info.fingerprint ?? {});
  return trialsWorkMax / (1 + Math.max(0, files - loadedFiles.free) / loadedFiles.perHalving);
}

/** Estimates the work before a test's notice. `searched` is the work of its seeds, by `testCosts`. */
export function workBeforeNotice(failing: RunFile, searched: number): number {
  return fromTestCosts(startWork.test + searched, failing) + (runsBeforeNotice - 1) * workOf(failing);
}

/** Converts work by `testCosts`, which is closer to CPU time, to the same number of runs by `workOf`. */
function fromTestCosts(work: number, run: RunFile): number {
  return (work * workOf(run)) / workOf(run, testCosts);
}

/**
 * Returns the work after which a search that stops early gives up, counted from its last gain. Candidates get
 * cheaper as a run shrinks, so a run that shrinks well is simplified to the end.
 */
export function patienceFor(failing: RunFile): number {
  return Math.max(patience.workMin, patience.runs * countedWorkOf(failing));
}

function countedWorkOf(failing: RunFile): number {
  return Math.min(1, unitEventsMax / eventsOf(failing.info)) * workOf(failing);
}
