/**
 * Explains a failing run. It needs only replays, so it costs nothing while runs pass:
 *
 *     1 replay     with a recorder: source lines, headers, bodies and the services' events
 *     up to 3      each without one suspected fault, until one passes
 *     up to 1      without any fault, if none of those passes
 *     up to 1      with a placebo, if one of those has passed (placebo.ts)
 *     the trials   of the experiments, if the caller asks for them (experiments.ts)
 *
 * A long run gets fewer of the optional replays, and each ends at the violation that decides it. The budget
 * counts events and not wall time, so the same run always gets the same explanation.
 *
 * An action is something that a program did, and a step is a row of the diagram. A fault group is what a
 * reader sees as one fault, such as all links of a partition. A service, such as etcd, may explain a
 * violation with steps of its own, its account. `passing` is a replay that passes because it lacks one fault
 * group. The detail is extra data for the viewer's timeline. `endNs` is the violation's time in the diagram.
 */
import type { LaneId } from '../base/lane.ts';
import { messageOf, type StructuredMessage } from '../base/message.ts';
import { faultsOf } from '../faults/registry.ts';
import { isAnnotation, isSetting, type ScheduledFault, withoutRecovery } from '../faults/schedule.ts';
import { noLivelock } from '../run/normal/traffic.ts';
import type { RunRequest } from '../run/run.ts';
import { eventsOf } from '../search/budget.ts';
import { type Outcome, Replays } from '../search/replays.ts';
import type { RunFile } from '../trace/codec.ts';
import type { CapturedDetail, EventDetail } from '../trace/detail.ts';
import type { Experiments } from '../trace/experiments.ts';
import type { ExplainedFault, Explanation, PassingRun, SourceExcerpt, Step } from '../trace/explanation.ts';
import { eventsOfKind } from '../trace/trace.ts';
import { ranOutOfMemory, type RunInfo } from '../trace/run_info.ts';
import { type SourceFile, type SourceLine, type Violation, violationKey } from '../trace/violation.ts';
import {
  type Action,
  byOrder,
  type Capture,
  lanesOf,
  lastEventAt,
  type Leg,
  type MessageAction,
} from './action.ts';
import { align, counterparts, describeDifference, firstDifference } from './compare.ts';
import { distinctSummaries } from './distinguish.ts';
import { withDivergence } from './divergence.ts';
import { type FaultGroup, faultGroupsOf, withHarmfulRepairs } from '../trace/summary/fault_groups.ts';
import { ReplayBudget, type ReplayBudgetOptions } from './replay_budget.ts';
import { RunActions } from './run_actions.ts';
import { lacksProgress, selectLiveness } from './liveness.ts';
import { selectSafety, type Selection } from './select.ts';
import {
  type ExperimentOptions,
  applicableExperiments,
  runExperiments,
  unansweredOf,
} from './experiments.ts';
import type { Difference, Failure, Passing } from './failure.ts';
import { serviceAccountsOf } from './service_accounts.ts';
import { Trials } from './trials.ts';
import { StackLabels } from './stacks.ts';
import { Columns, fateOf, type Layout, layOut, type PlacedStep, shownEndOf } from './steps.ts';

/** Options of `explainRun`. */
export interface ExplainOptions extends ReplayBudgetOptions, ExperimentOptions {
  /** See `Explanation.shrunk` (default: the run was not shrunk). */
  readonly shrunk?: Explanation['shrunk'];
  /** The name of the test (default: the scenario's). */
  readonly test?: string;
  /** Returns the text of a source file, or undefined (default: no excerpts). */
  readonly readSource?: (file: SourceFile) => string | undefined;
  /** The shrinker's runs of this failure, which need not be repeated (default: none). */
  readonly earlier?: Replays;
}

const removalsMax = 3;
/** The analysis takes several times as long as the run, and keeps an object for each message. */
const explainedEventsMax = 2_000_000;
/** A fault on more machines than this does not give each of them a column. */
const faultColumnsMax = 2;
const excerptRadius = 3;
const excerptLineMax = 200;
/** The most events with detail. The last ones before the violation are kept. */
const detailedEventsMax = 5000;

/**
 * Returns the run with `explanation` and `detail` for its first violation. `request` is the one that the run,
 * or the run that it was shrunk from, was started with. Returns the run as it is if it has no violation or
 * millions of events. If its replay differs from it, the violation says so instead: see divergence.ts.
 * Credentials are not redacted yet: see `redactRun`.
 */
export function explainRun(request: RunRequest, file: RunFile, options: ExplainOptions = {}): RunFile {
  const { info } = file;
  const [violation] = info.verdict.violations;
  if (violation === undefined || eventsOf(info) > explainedEventsMax) return file;
  // Each further replay might have to sit through a livelock again.
  const limits = violation.id === noLivelock.id ? { ...options, replays: 0 } : options;
  const budget = new ReplayBudget(options.earlier ?? new Replays(request, file), file, limits);
  const recording = budget.recordFailing();
  if ('divergence' in recording) return withDivergence(file, recording.divergence);
  const faultTypes = faultsOf(request.scenario);
  // Each replay derives the faults of the final recovery phase again, so they are not part of its input.
  const schedule = withoutRecovery(info.faultSchedule);
  const observed = {
    ...analyze(recording.capture, violation, faultGroupsOf(withHarmfulRepairs(file, faultTypes), faultTypes)),
    shrunk: options.shrunk,
  };
  const analysis = { ...observed, lateFault: findLateFault(observed, schedule, budget) };
  const passing = findPassing(analysis, schedule, budget);
  const withoutFaults = passing ? undefined : runWithoutFaults(analysis, schedule, budget);
  const removed = passing?.faultGroup ?? (withoutFaults === 'passes' ? analysis.faultGroups[0] : undefined);
  const hasViolation = (outcome: Outcome): boolean => findViolation(outcome, violation) !== undefined;
  const mayBeShift = removed && !hasViolation(budget.placeboAt(request, removed.atNs, hasViolation));
  let tested: Failure = { ...analysis, passing, withoutFaults };
  let selection = select(tested);
  const names = limits.replays === 0 ? [] : applicableExperiments(request, tested, selection.endNs);
  let trials: Trials | undefined;
  if (options.hasExperiments === true && names.length > 0) {
    trials = new Trials(request, file, violation, () => budget.announceReplay(), options.workMax);
    const experiments = runExperiments(names, trials, tested, schedule, selection.endNs, options.mayForce);
    tested = { ...tested, experiments };
    // A service follows the files whose loss is needed.
    if (tested.experiments?.losses !== undefined) tested = { ...tested, accounts: serviceAccountsOf(tested) };
    selection = select(tested);
  }
  const failure = { ...tested, faultGroups: listedFaults(analysis.faultGroups, selection) };
  // A crash may have kept the failing run from reaching a wrapper's other callers.
  const code = codeReaderOf([...failure.run.all, ...(failure.passing?.run.all ?? [])], options.readSource);
  const { accounts, faultGroups } = failure;
  const explanation: Explanation = {
    test: options.test ?? info.scenario,
    seed: info.seed,
    violation,
    guarantee: info.verdict.checks.find(({ id }) => id === violation.id)?.guarantee ?? '',
    faults: faultGroups.map(explainedFaultOf),
    ...(options.shrunk && { shrunk: options.shrunk }),
    ...drawDiagram(failure, selection, code),
    ...(accounts.figures.length > 0 && { figures: accounts.figures }),
    ...(withoutFaults && { withoutFaults }),
    ...(mayBeShift && { mayBeShift }),
    ...storedExperimentsOf(failure),
    ...unansweredOf(names, failure, trials, options),
  };
  const detail = detailOf(failure.run, selection.endNs, code);
  return { ...file, info: { ...info, explanation, detail } };
}

/** Returns why `explainRun` has not explained a run, if its replay has diverged. */
export function divergenceOf(info: RunInfo): StructuredMessage | undefined {
  const wasReplayed = eventsOf(info) <= explainedEventsMax;
  return wasReplayed && info.explanation === undefined ? info.verdict.violations[0]?.details[0] : undefined;
}

/**
 * Returns a run that needs no explanation with its `detail`, unless it is very large. It replays the
 * run, unless `recorded` is what a recorder has captured of it.
 */
export function withDetail(
  request: RunRequest,
  file: RunFile,
  readSource: ExplainOptions['readSource'],
  recorded?: Capture,
): RunFile {
  if (eventsOf(file.info) > explainedEventsMax || ranOutOfMemory(file.info)) return file;
  const recording =
    recorded === undefined
      ? new ReplayBudget(new Replays(request, file), file, {}).recordFailing()
      : { capture: recorded };
  if ('divergence' in recording) return withDivergence(file, recording.divergence);
  const run = new RunActions(recording.capture, detailedEventsMax);
  const detail = detailOf(run, 0, codeReaderOf(run.all, readSource));
  return { ...file, info: { ...file.info, detail } };
}

/** Collects the recorded run's actions and faults, and the services' accounts of the violation. */
function analyze(capture: Capture, violation: Violation, allFaults: readonly FaultGroup[]): Failure {
  const run = new RunActions(capture);
  // A fault of the recovery phase matters only if it came before the violation.
  const faultGroups = allFaults.filter(({ inRecovery, atNs }) => !inRecovery || atNs < violation.atNs);
  const accounts = serviceAccountsOf({ run, violation, faultGroups });
  const isExplainedByService = accounts.steps.length > 0;
  return { run, violation, faultGroups, accounts, isExplainedByService };
}

/** Selects the actions and faults to show. */
const select = (failure: Failure): Selection =>
  lacksProgress(failure) ? selectLiveness(failure) : selectSafety(failure);

/**
 * Returns the explanation's list of faults. One of the recovery phase is listed if it is shown, or if the
 * run would otherwise seem to have had no fault.
 */
function listedFaults(all: readonly FaultGroup[], { faultGroups: shown }: Selection): readonly FaultGroup[] {
  const listed = all.filter((fault) => !fault.inRecovery || shown.includes(fault));
  return listed.length > 0 ? listed : all;
}

/** Returns the fields of a fault that an explanation stores. */
function explainedFaultOf(faultGroup: FaultGroup): ExplainedFault {
  const { kind, label, atNs, event, inRecovery } = faultGroup;
  return { kind, label, atNs, event, ...shownEndOf(faultGroup), ...(inRecovery && { inRecovery }) };
}

/** Returns the results of the experiments as an explanation stores them. */
function storedExperimentsOf({ experiments = {}, passing, faultGroups }: Failure): {
  experiments?: Experiments;
} {
  const { window, losses, condition } = experiments;
  const stored = {
    ...(window && passing && { window: { fault: faultGroups.indexOf(passing.faultGroup), ...window } }),
    ...(losses && { losses }),
    ...(condition && { condition }),
  };
  return Object.keys(stored).length === 0 ? {} : { experiments: stored };
}

// --- Replays with other faults

/**
 * Returns the last fault that a failure needs, if that comes after the violation's time. A final check dates
 * its violation at the operation or the line that it cites, but a later fault may have made that one wrong.
 * A minimal schedule needs all its faults. Otherwise replays bisect the schedule, as far as the budget goes.
 */
function findLateFault(
  { run, violation, faultGroups, shrunk }: Failure,
  schedule: readonly ScheduledFault[],
  budget: ReplayBudget,
): FaultGroup | undefined {
  const { trace } = run.capture;
  const reported = eventsOfKind(trace, 'violation').find((event) => violation.evidence.includes(event));
  const later = faultGroups.filter(
    ({ atNs, event, inRecovery }) => !inRecovery && atNs > violation.atNs && event < (reported ?? Infinity),
  );
  if (shrunk?.isMinimal === true) return later.at(-1);
  if (violation.scope !== 'scenario') return undefined;
  const hasViolation = (outcome: Outcome): boolean => findViolation(outcome, violation) !== undefined;
  /** The run fails with the first `enough` of the later faults, and has not with fewer than `least`. */
  let [least, enough] = [0, later.length];
  // Usually none is needed, so that comes first.
  for (let count = 0; least < enough; count = (least + enough) >> 1) {
    const faultSchedule = later.slice(count).reduce(withoutFaultGroup, [...schedule]);
    const outcome = budget.outcomeOf(faultSchedule, hasViolation);
    if (outcome === undefined) break;
    if (hasViolation(outcome)) enough = count;
    else least = count + 1;
  }
  return least > 0 ? later[enough - 1] : undefined;
}

/**
 * Replays the run without each of the likeliest faults in turn. Returns the first replay that passes, with
 * the fault that it lacks and the first action in which the selected programs behave differently.
 */
function findPassing(
  failure: Failure,
  schedule: ScheduledFault[],
  budget: ReplayBudget,
): Passing | undefined {
  const { faultGroups, actions, endNs } = select(failure);
  // `schedule` does not include the recovery phase, so a fault of that phase cannot be removed from it.
  const suspects = faultGroups.filter(({ inRecovery }) => !inRecovery);
  const unneeded: FaultGroup[] = [];
  for (const faultGroup of suspects.slice(0, removalsMax)) {
    const rest = withoutFaultGroup(schedule, faultGroup);
    const { outcome, capture: passingCapture } = budget.recordIfPassing(rest);
    if (outcome && findViolation(outcome, failure.violation)) unneeded.push(faultGroup);
    if (passingCapture === undefined) continue;
    // Without one fault, the trigger of another may never fire. The pass may then be due to either.
    const wasInjected = ({ kind, atNs }: FaultGroup): boolean =>
      passingCapture.info.faultSchedule.some((entry) => entry.kind === kind && entry.atNs >= atNs);
    if (!suspects.every((other) => other === faultGroup || wasInjected(other))) continue;
    const run = new RunActions(passingCapture);
    // The clients' first difference says nothing about a failure inside a service.
    const found = { run, faultGroup, schedule: rest, unneeded };
    if (failure.isExplainedByService) return { ...found, difference: undefined };
    const selectedLanes = new Set(actions.flatMap(lanesOf));
    return { ...found, difference: firstDifference(failure.run, run, selectedLanes, endNs) };
  }
  return undefined;
}

/** Returns the schedule without the group's faults. Its repairs stay, because they may end others too. */
function withoutFaultGroup(schedule: readonly ScheduledFault[], faultGroup: FaultGroup): ScheduledFault[] {
  const rest = schedule.filter((entry) => !faultGroup.entries.includes(entry));
  // If no fault remains, drop its repairs too: the shrinker has already run the empty schedule.
  const others = rest.filter((entry) => !faultGroup.repairs.includes(entry));
  return others.every((entry) => isAnnotation(entry) || isSetting(entry)) ? others : rest;
}

/** Replays the run without any fault. Returns undefined if that is skipped, or fails in another way. */
function runWithoutFaults(
  { violation, faultGroups }: Failure,
  schedule: readonly ScheduledFault[],
  budget: ReplayBudget,
): Explanation['withoutFaults'] {
  if (faultGroups.every(({ inRecovery }) => inRecovery)) return undefined;
  // Without its settings, a run that a long outage has extended could end before the failure.
  const outcome = budget.outcomeOf(
    schedule.filter((each) => isSetting(each) && each.kind !== 'checkMajority'),
    (soFar) => findViolation(soFar, violation) !== undefined,
  );
  if (outcome === undefined) return undefined;
  // The recovery phase may inject faults of its own.
  const { firstFaultNs = Infinity, verdict } = outcome;
  if (verdict?.passed === true) return firstFaultNs === Infinity ? 'passes' : undefined;
  return (findViolation(outcome, violation)?.atNs ?? Infinity) < firstFaultNs ? 'fails' : undefined;
}

/** Returns a replay's violation that counts as the same bug as `violation`. */
function findViolation({ verdict }: Outcome, violation: Violation): Violation | undefined {
  return verdict?.violations.find((each) => violationKey(each) === violationKey(violation));
}

// --- The diagram

/**
 * Lays out the selected steps of the failing run. There are three cases for the passing run:
 *
 * - None was found: the diagram does not mention one.
 * - A service explains the failure: only the removed fault is named, as that run has no account to compare.
 * - Otherwise the steps of both runs are shown side by side, and `rows` pairs them up.
 */
function drawDiagram(
  failure: Failure,
  selection: Selection,
  code: CodeReader,
): Pick<Explanation, 'columns' | 'steps' | 'passing'> {
  const { run, faultGroups, passing, isExplainedByService } = failure;
  const passingActions =
    passing && !isExplainedByService ? counterparts(selection, run, passing.run, passing.difference) : [];
  const settings = sharedSettingsOf(failure, selection, passingActions, code);
  const steps = [
    ...layOut(settings, selection.actions, selection.faultGroups),
    violationStep(settings, failure),
  ];
  const diagram = { columns: settings.columns.list, steps: steps.map(({ step }) => step) };
  if (passing === undefined) return diagram;
  const removedFaultIndex = faultGroups.indexOf(passing.faultGroup);
  if (isExplainedByService)
    return { ...diagram, passing: { withoutFault: removedFaultIndex, steps: [], rows: [] } };
  const comparison = compareSteps(settings, passing, steps, passingActions);
  return { ...diagram, passing: { withoutFault: removedFaultIndex, ...comparison } };
}

/** Returns the columns, labels and other settings that the steps of both runs share. */
function sharedSettingsOf(
  failure: Failure,
  selection: Selection,
  passingActions: Action[],
  code: CodeReader,
): Layout {
  const draft = {
    capture: failure.run.capture,
    columns: columnsOf(failure, selection, passingActions),
    endNs: selection.endNs,
    evidence: selection.evidence,
    progress: selection.progress,
    repeats: selection.repeats,
    ...code,
    firings: failure.accounts.firings, // The failpoints that fired.
    faultGroups: failure.faultGroups,
  };
  // Add new labels (`summaries`) for different texts that would read the same once they are shortened.
  return withDistinctSummaries(draft, selection, passingActions);
}

/** Lays out the passing run's actions, without faults. That run has no violation to end the diagram. */
function layOutPassing(layout: Layout, actions: readonly Action[]): PlacedStep[] {
  return layOut({ ...layout, endNs: Infinity }, actions, []);
}

/** Does a trial layout of both runs, and replaces the shortened labels that would wrongly read the same. */
function withDistinctSummaries(draft: Layout, failing: Selection, passingActions: readonly Action[]): Layout {
  const steps = [
    ...layOut(draft, failing.actions, failing.faultGroups),
    ...layOutPassing(draft, passingActions),
  ];
  const labelled: (Action | Leg)[] = [];
  for (const { legs, action } of steps) {
    // An arrow takes its labels from its request and response (its legs), and another step from its action.
    if (legs !== undefined) labelled.push(...legs);
    else if (action !== undefined) labelled.push(action);
  }
  return { ...draft, summaries: distinctSummaries(labelled) };
}

/**
 * Returns the columns for the shown actions, the shown faults that hit few machines, and the machine that
 * failed. Each machine has its own, but those of a service usually share one.
 */
function columnsOf(
  { run, violation, accounts }: Failure,
  selection: Selection,
  passingActions: Action[],
): Columns {
  const actionLanes = [...selection.actions, ...passingActions].flatMap(lanesOf);
  // A fault on many machines adds no columns, which would make the diagram too wide.
  const narrowFaults = selection.faultGroups.filter(({ targets }) => targets.length <= faultColumnsMax);
  const faultLanes = narrowFaults.flatMap(({ targets }) => targets);
  const lanes = [...actionLanes, ...faultLanes, run.failedLaneOf(violation)].filter(
    (lane) => lane !== undefined,
  );
  // A service's machines share one column, unless it has given an account (`owners`), or a fault sets them
  // apart, as when one of several called members crashes.
  const servicesWithAccount = accounts.owners;
  const setApart = run.capture.services.filter(({ machines }) => needsSeparateColumns(machines, selection));
  const expandedServices = new Set([...servicesWithAccount, ...setApart.map(({ name }) => name)]);
  // Columns normally follow first appearance. With an account, sort them all so that its members are in
  // order.
  if (servicesWithAccount.length > 0) lanes.sort((a, b) => a - b);
  return new Columns(run.capture, lanes, expandedServices);
}

/** Whether it matters which of a service's machines is called: several are, and a fault affects only some. */
function needsSeparateColumns(members: readonly LaneId[], { actions, faultGroups }: Selection): boolean {
  const countMembersIn = (list: readonly LaneId[]): number =>
    members.filter((member) => list.includes(member)).length;
  const called = actions.filter((action) => action.kind === 'message').map(({ to }) => to);
  const affectsOnlySome = (fault: FaultGroup): boolean => {
    const affectedCount = countMembersIn(fault.targets);
    if (affectedCount === 0) return false;
    if (!fault.isOnLinks) return affectedCount < members.length;
    // A fault on links has its smaller side in `targets`, and both sides in `lanes`. It needs a member on
    // each side: the partition m1 | m2, m3 divides the service, but m1 | client does not.
    const countOnOtherSide = countMembersIn(fault.lanes) - affectedCount;
    return countOnOtherSide > 0;
  };
  return countMembersIn(called) > 1 && faultGroups.some(affectsOnlySome);
}

/** Puts the steps of both runs side by side, and marks the row of their first difference if it is shown. */
function compareSteps(
  layout: Layout,
  { run, faultGroup: removed, difference }: Passing,
  failingSteps: readonly PlacedStep[],
  passingActions: readonly Action[],
): Omit<PassingRun, 'withoutFault'> {
  // The passing run has the other faults at the same times, so their steps are copied and merged in by time.
  const { trace } = run.capture;
  const faultsNs = new Set(eventsOfKind(trace, 'fault').map((event) => trace.timesNs[event]));
  const faults = failingSteps.filter(({ step }) => {
    const fault = step.kind === 'fault' ? layout.faultGroups[step.fault] : undefined;
    // Its recovery phase may have less to repair.
    return fault !== undefined && fault !== removed && (!fault.inRecovery || faultsNs.has(fault.atNs));
  });
  const passingSteps = [...layOutPassing(layout, passingActions), ...faults].sort(
    (a, b) => a.step.atNs - b.step.atNs || byOrder(a, b),
  );
  const rows = align(failingSteps, passingSteps);
  // The passing run's trace is not stored, so its steps link to no events.
  const steps = passingSteps.map(({ step }): Step => ({ ...step, events: [] }));
  if (difference === undefined) return { steps, rows };
  const row = rowOfDifference(difference, rows, failingSteps, passingSteps);
  if (row === undefined) return { steps, rows };
  const label = describeDifference(difference, run.nameOf(difference.lane), layout.endNs);
  return { steps, rows, firstDifference: { row, label } };
}

/** Returns the index of the first unequal row that shows one of the two actions of a difference. */
function rowOfDifference(
  difference: Difference,
  rows: PassingRun['rows'],
  failingSteps: readonly PlacedStep[],
  passingSteps: readonly PlacedStep[],
): number | undefined {
  const differingActions = [difference.failing, difference.passing].filter((action) => action !== undefined);
  for (const [index, { isSame, failing: leftIndex, passing: rightIndex }] of rows.entries()) {
    // A row has an index into each run's steps, or undefined where its side is blank.
    const left = leftIndex === undefined ? undefined : failingSteps[leftIndex]?.action;
    const right = rightIndex === undefined ? undefined : passingSteps[rightIndex]?.action;
    if (!isSame && differingActions.some((action) => action === left || action === right)) return index;
  }
  return undefined;
}

/** Returns the last row, which shows the violation, in the column of the failed machine if there is one. */
function violationStep({ columns, endNs, excerptOf }: Layout, { run, violation }: Failure): PlacedStep {
  const lane = run.failedLaneOf(violation);
  const step: Step = {
    kind: 'violation',
    atNs: endNs,
    label: messageOf(violation),
    // The viewer selects a step's first event. That should be the last evidence, which completes the proof.
    events: violation.evidence.toReversed(),
    ...(lane !== undefined && { column: columns.indexOf(lane) }),
    ...(violation.location && { source: excerptOf(violation.location) }),
  };
  return { step, order: Infinity };
}

// --- Source lines, and the detail of the viewer's timeline

type CodeReader = Pick<Layout, 'excerptOf' | 'codeOf'>;

/** Returns the functions that read the source lines and the stacks of these actions. */
function codeReaderOf(actions: readonly Action[], readSource: ExplainOptions['readSource']): CodeReader {
  const excerptOf = cachedExcerpts(readSource);
  const labels = new StackLabels(actions);
  return {
    excerptOf,
    codeOf: (site) => ({
      source: excerptOf(labels.frameOf(site)),
      ...(site.stack && { stack: site.stack.map(excerptOf) }),
    }),
  };
}

/** Returns a function that reads the excerpt of a line, and gives the same object for the same line. */
function cachedExcerpts(readSource: ExplainOptions['readSource']): Layout['excerptOf'] {
  const cache = new Map<string, SourceExcerpt>();
  return (source) => {
    const key = `${source.package} ${source.file}:${source.line} ${source.function}`;
    if (!cache.has(key)) cache.set(key, excerptAround(source, readSource?.(source)));
    return cache.get(key) as SourceExcerpt;
  };
}

/** Returns the lines around a line of code, or none if its file's text is unknown. */
function excerptAround(
  { file, package: name, line, function: caller }: SourceLine,
  fileText: string | undefined,
): SourceExcerpt {
  const firstLine = Math.max(1, line - excerptRadius);
  const all = fileText?.trimEnd().split(/\r?\n/) ?? [];
  const lines = all.slice(firstLine - 1, line + excerptRadius).map((text) => text.slice(0, excerptLineMax));
  return {
    file,
    ...(name !== undefined && { package: name }),
    line,
    ...(caller !== undefined && { function: caller }),
    firstLine,
    lines,
  };
}

/** Returns the source lines, payloads and service events that the viewer shows for the events of a trace. */
function detailOf(run: RunActions, endNs: number, { codeOf }: CodeReader): CapturedDetail {
  const detailed = detailedActions(run, endNs);
  // Each excerpt is stored once, and events refer to it by index. `excerptOf` returns one object per line.
  const indexes = new Map<SourceExcerpt, number>();
  const indexOf = (excerpt: SourceExcerpt): number => {
    if (!indexes.has(excerpt)) indexes.set(excerpt, indexes.size);
    return indexes.get(excerpt) as number;
  };
  const events: Record<number, EventDetail> = {};
  for (const [event, action] of detailed) {
    const { source, stack } = action.source === undefined ? {} : codeOf(action.source);
    events[event] = {
      ...(source && { source: indexOf(source) }),
      ...(stack && { stack: stack.map(indexOf) }),
      ...(action.kind === 'message' && payloadDetailOf(action)),
    };
  }
  // A service's reports of its own work are not in the trace, so each links to the trace event before it.
  const serviceEvents = run.capture.recorder.serviceEvents.map(({ atNs, lane, order, label }) => ({
    atNs,
    lane,
    event: lastEventAt(order),
    label,
  }));
  return { events, sources: [...indexes.keys()], serviceEvents };
}

/**
 * Returns the actions with a source line or a message's content for the viewer, by their main trace event.
 * The viewer shows one action per event, so the first one wins.
 */
function detailedActions({ all, capture: { trace } }: RunActions, endNs: number): Map<number, Action> {
  // A call that never got a connection is addressed to its own lane, and has no content.
  const hasDetail = (action: Action): boolean =>
    action.source !== undefined || (action.kind === 'message' && action.to !== action.lane);
  const byEvent = new Map<number, Action>();
  for (const action of limitAround(all.filter(hasDetail), endNs, detailedEventsMax)) {
    const event = action.events[0] as number;
    // A TCP write that sent no packet at once has no event of its own, and borrows the preceding one. If that
    // is another machine's event, the detail would appear on the wrong lane.
    const isOtherLane = action.kind === 'message' && trace.lanes[event] !== action.lane;
    if (!isOtherLane && !byEvent.has(event)) byEvent.set(event, action);
  }
  return byEvent;
}

/**
 * Keeps the last `count` actions up to `endNs`, and fills any spare room with later ones. With a count of 3
 * and `|` at `endNs`, `a b c d | e` gives `b c d`, and `a | b c d` gives `a b c`.
 */
function limitAround(actions: readonly Action[], endNs: number, count: number): Action[] {
  const countUpToEnd = actions.findLastIndex(({ atNs }) => atNs <= endNs) + 1;
  const start = Math.max(0, countUpToEnd - count);
  return actions.slice(start, start + count);
}

/** Returns the contents of a call's request and response, and whether each ever arrived. */
function payloadDetailOf({ to, request, response }: MessageAction): EventDetail {
  const endOfRunNs = Infinity;
  // A request without a payload never got a connection, so it has no real receiver (`to`).
  return {
    ...(request.payload && { to, request: request.payload, requestFate: fateOf(request, endOfRunNs) }),
    ...(response?.payload && { response: response.payload, responseFate: fateOf(response, endOfRunNs) }),
  };
}
