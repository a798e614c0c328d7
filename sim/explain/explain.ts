/**
 * Explains a failing run. It needs only replays, so it costs nothing while runs pass:
 *
 *     1 replay     with a recorder: source lines, headers, bodies and the services' events
 *     up to 3      each without one suspected fault, until one passes
 *     up to 6      with that fault at other times
 *
 * A long run gets fewer of the optional replays, and each ends at the violation that decides it. The budget
 * counts events and not wall time, so the same run always gets the same explanation.
 */
import { faultsOf } from '../faults/registry.ts';
import { faultsEndNsOf, isAnnotation, withoutRecovery } from '../faults/schedule.ts';
import type { RunRequest } from '../run/run.ts';
import { eventsOf, type Outcome, Replays } from '../search/replays.ts';
import type { RunFile } from '../trace/codec.ts';
import type { CapturedDetail, EventDetail } from '../trace/detail.ts';
import type { Explanation, PassingRun, SourceExcerpt, Step } from '../trace/explanation.ts';
import { type SourceFile, type SourceLine, type Violation, violationKey } from '../trace/violation.ts';
import { type Action, type Capture, lanesOf } from './action.ts';
import { align, counterparts, describeDifference, type Difference, firstDifference } from './compare.ts';
import { completeDiagnosis, diagnose } from './diagnose.ts';
import { withDistinctLabels } from './distinguish.ts';
import { faultGroupsOf, withFaultGroupMoved, withoutFaultGroup } from './faults.ts';
import type { FaultGroup } from '../trace/fault_groups.ts';
import { ReplayBudget, type ReplayBudgetOptions } from './replay_budget.ts';
import { RunActions } from './run_actions.ts';
import { select, type Selection } from './select.ts';
import { serviceAccountsOf } from './service_accounts.ts';
import { Columns, fateOf, type Layout, layOut, type PlacedStep } from './steps.ts';
import { findWindow } from './window.ts';

/** Options of `explainRun`. */
export interface ExplainOptions extends Pick<Explanation, 'shrunk'>, ReplayBudgetOptions {
  /** The name of the test (default: the scenario's). */
  readonly test?: string;
  /** Returns the text of a source file, or undefined (default: no excerpts). */
  readonly readSource?: (file: SourceFile) => string | undefined;
  /** The shrinker's runs of this failure, which need not be repeated (default: none). */
  readonly earlier?: Replays;
}

const removalsMax = 3;
const movesMax = 6;
/** The analysis takes several times as long as the run, and keeps an object for each message. */
const explainedEventsMax = 2_000_000;
const excerptRadius = 3;
const excerptLineMax = 200;
/** The most events with detail. The last ones before the violation are kept. */
const detailedEventsMax = 5000;

/**
 * Returns the run with `explanation` and `detail` for its first violation. `request` is the one that the run,
 * or the run that it was shrunk from, was started with. Returns the run as it is if it has no violation, if
 * it has millions of events, or if its replay differs from it. Credentials are not redacted yet: see
 * `redactRun`.
 */
export function explainRun(request: RunRequest, file: RunFile, options: ExplainOptions = {}): RunFile {
  const { info } = file;
  const [violation] = info.verdict.violations;
  if (violation === undefined || eventsOf(info) > explainedEventsMax) return file;
  const budget = new ReplayBudget(options.earlier ?? new Replays(request, file), file, options);
  const capture = budget.recordFailing();
  if (capture?.info.digest !== info.digest) return file;
  const run = new RunActions(capture);
  const faultGroups = faultGroupsOf(file, faultsOf(request.scenario)).filter(
    ({ inRecovery, atNs }) => inRecovery !== true || atNs < violation.atNs,
  );
  const { given, flawed, owners, firings, figures } = serviceAccountsOf(run, violation);
  const expanded = new Set(owners);
  const diagnosis = given.length === 0 ? diagnose(run, violation) : undefined;
  const input = { run, violation, faultGroups, given, flawed, firings, diagnosis };
  const draft = select(input);
  // The clients' first difference says nothing about a failure inside a service.
  const passing = findPassing(given.length > 0 ? { ...draft, actions: [] } : draft, run, (faultGroup) =>
    budget.recordIfPassing(withoutFaultGroup(withoutRecovery(info.faultSchedule), faultGroup)),
  );
  const selection = passing
    ? select({ ...input, passing: { ...passing, differing: passing.difference?.failing } })
    : draft;
  // A service's steps have no counterparts, and a blank next to each would say that they do not happen.
  const isCompared = passing !== undefined && given.length === 0;
  const theirs = isCompared ? counterparts(selection, run, passing.run, passing.difference) : [];
  const failed = info.lanes.find(({ name }) => name === violation.fields['machine'])?.id;
  const lanes = [
    ...[...selection.actions, ...theirs].flatMap(lanesOf),
    ...selection.faultGroups.flatMap(({ targets }) => (targets.length > 2 ? [] : targets)),
    ...(failed === undefined ? [] : [failed]),
  ];
  for (const name of dividedServices(capture, selection)) expanded.add(name);
  const excerptOf = excerpts(options.readSource);
  // The members of a service are easier to find in the order of their names.
  if (owners.length > 0) lanes.sort((a, b) => a - b);
  const layout = {
    ...selection,
    capture,
    columns: new Columns(capture, lanes, expanded),
    excerptOf,
    firings,
  };
  const steps = [
    ...layOut(layout, selection.actions, selection.faultGroups, faultGroups),
    violationStep(layout, violation, failed),
  ];
  const window =
    passing &&
    findWindow(
      faultGroups.indexOf(passing.faultGroup),
      passing.faultGroup.atNs,
      faultsEndNsOf((info.bootMs ?? 0) + info.options.durationMs, info.faultSchedule),
      Math.min(budget.left, movesMax),
      (atNs) => {
        const { faultGroup } = passing;
        const isInjected = ({ faultSchedule }: Outcome): boolean =>
          faultSchedule.some((entry) => entry.atNs === atNs && !isAnnotation(entry));
        const fails = (outcome: Outcome): boolean => isInjected(outcome) && hasViolation(outcome, violation);
        const moved = budget.outcomeOf(
          withFaultGroupMoved(
            withoutRecovery(info.faultSchedule),
            faultGroup,
            faultGroups,
            atNs - faultGroup.atNs,
          ),
          fails,
        );
        if (moved === undefined || !isInjected(moved)) return null;
        if (fails(moved)) return true;
        return moved.verdict?.passed === true ? false : null;
      },
    );
  const explanation: Explanation = {
    test: options.test ?? info.scenario,
    seed: info.seed,
    violation,
    guarantee: info.verdict.checks.find(({ id }) => id === violation.id)?.guarantee ?? '',
    faults: faultGroups.map(
      ({ kind, label, atNs, endNs: lastNs, wholeUntilNs: endNs = lastNs, event, inRecovery }) => ({
        kind,
        label,
        atNs,
        event,
        ...(endNs !== undefined && { endNs }),
        ...(inRecovery && { inRecovery }),
      }),
    ),
    ...(options.shrunk && { shrunk: options.shrunk }),
    ...(diagnosis && { diagnosis: completeDiagnosis(diagnosis, excerptOf) }),
    columns: layout.columns.list,
    steps: steps.map(({ step }) => step),
    ...(figures.length > 0 && { figures }),
    ...(passing && {
      passing: isCompared
        ? comparison(layout, steps, passing, theirs, selection, faultGroups)
        : { withoutFault: faultGroups.indexOf(passing.faultGroup), steps: [], rows: [] },
    }),
    ...(window && { window }),
  };
  return {
    ...file,
    info: {
      ...info,
      explanation: withDistinctLabels(explanation),
      detail: detailOf(run, selection.endNs, excerptOf),
    },
  };
}

function hasViolation({ verdict }: Outcome, violation: Violation): boolean {
  return verdict?.violations.some((each) => violationKey(each) === violationKey(violation)) === true;
}

/** The services in which it matters which machine was called, because a fault singles out one of them. */
function dividedServices({ services }: Capture, { actions, faultGroups }: Selection): string[] {
  const called = actions.flatMap((action) => (action.kind === 'message' ? action.to : []));
  const isDivided = (machines: readonly number[]): boolean => {
    const countIn = (lanes: readonly number[]): number =>
      machines.filter((lane) => lanes.includes(lane)).length;
    const divides = ({ targets, lanes, isOnLinks }: FaultGroup): boolean =>
      countIn(targets) > 0 && countIn(targets) < (isOnLinks ? countIn(lanes) : machines.length);
    return countIn(called) > 1 && faultGroups.some(divides);
  };
  return services.filter(({ machines }) => isDivided(machines)).map(({ name }) => name);
}

/** The passing run, with the fault that it lacks. */
interface Passing {
  readonly run: RunActions;
  readonly faultGroup: FaultGroup;
  readonly difference: Difference | undefined;
}

function findPassing(
  { faultGroups, actions, endNs }: Selection,
  failing: RunActions,
  runWithout: (faultGroup: FaultGroup) => Capture | undefined,
): Passing | undefined {
  const lanes = new Set(actions.flatMap(lanesOf));
  for (const faultGroup of faultGroups
    .filter(({ inRecovery }) => inRecovery !== true)
    .slice(0, removalsMax)) {
    const capture = runWithout(faultGroup);
    if (capture === undefined) continue;
    const run = new RunActions(capture);
    return { run, faultGroup, difference: firstDifference(failing, run, lanes, endNs) };
  }
  return undefined;
}

function comparison(
  layout: Layout,
  failing: readonly PlacedStep[],
  { run, faultGroup, difference }: Passing,
  actions: readonly Action[],
  { faultGroups: shown }: Selection,
  faultGroups: readonly FaultGroup[],
): PassingRun {
  const { capture } = run;
  const own = layOut({ ...layout, capture, endNs: Infinity }, actions, [], faultGroups);
  // The other faults are at the same times in both runs, but not at the same events.
  const others = failing.filter(
    ({ step }) =>
      step.kind === 'fault' && shown.some((each) => each !== faultGroup && faultGroups[step.fault] === each),
  );
  const steps = [...own, ...others].sort((a, b) => a.step.atNs - b.step.atNs || a.order - b.order);
  const rows = align(failing, steps);
  const row = rows.findIndex(
    (each) =>
      !each.isSame &&
      ((difference?.failing !== undefined && failing[each.failing ?? -1]?.action === difference.failing) ||
        (difference?.passing !== undefined && steps[each.passing ?? -1]?.action === difference.passing)),
  );
  return {
    withoutFault: faultGroups.indexOf(faultGroup),
    steps: steps.map(({ step }): Step => ({ ...step, events: [] })),
    rows,
    ...(difference !== undefined &&
      row >= 0 && {
        firstDifference: {
          row,
          label: describeDifference(difference, capture.world.nameOf(difference.lane), layout.endNs),
        },
      }),
  };
}

function violationStep(
  { columns, endNs, excerptOf }: Layout,
  violation: Violation,
  lane: number | undefined,
): PlacedStep {
  const { messageId, fields, message, evidence, location } = violation;
  const step: Step = {
    kind: 'violation',
    atNs: endNs,
    label: { messageId, fields, message },
    events: evidence.toReversed(),
    ...(lane !== undefined && { column: columns.of(lane) }),
    ...(location && { source: excerptOf(location) }),
  };
  return { step, order: Infinity };
}

/** Returns a function that gives the same excerpt for the same line. */
function excerpts(readSource: ExplainOptions['readSource']): (line: SourceLine) => SourceExcerpt {
  const known = new Map<string, SourceExcerpt>();
  return ({ file, package: name, line }) => {
    const place = { file, ...(name !== undefined && { package: name }) };
    const key = `${name} ${file}:${line}`;
    if (!known.has(key)) {
      const firstLine = Math.max(1, line - excerptRadius);
      const lines =
        readSource?.(place)
          ?.trimEnd()
          .split(/\r?\n/)
          .slice(firstLine - 1, line + excerptRadius) ?? [];
      known.set(key, {
        ...place,
        line,
        firstLine,
        lines: lines.map((text) => text.slice(0, excerptLineMax)),
      });
    }
    return known.get(key) as SourceExcerpt;
  };
}

function detailOf(
  run: RunActions,
  endNs: number,
  excerptOf: (line: SourceLine) => SourceExcerpt,
): CapturedDetail {
  const indexes = new Map<SourceExcerpt, number>();
  const indexOf = (line: SourceLine): number => {
    const excerpt = excerptOf(line);
    return indexes.get(excerpt) ?? indexes.set(excerpt, indexes.size).size - 1;
  };
  const detailed = run.all.filter(
    (action) => action.source !== undefined || (action.kind === 'message' && action.to !== action.lane),
  );
  const before = detailed.findLastIndex(({ atNs }) => atNs <= endNs) + 1;
  const start = Math.max(0, before - detailedEventsMax);
  const events: Record<number, EventDetail> = {};
  for (const action of detailed.slice(start, start + detailedEventsMax)) {
    const [event = -1] = action.events;
    if (run.capture.trace.lanes[event] !== action.lane && action.kind === 'message') continue;
    const { request, response, to } =
      action.kind === 'message' ? action : { request: undefined, response: undefined, to: 0 };
    events[event] ??= {
      ...(action.source && { source: indexOf(action.source) }),
      ...(request?.payload && { to, request: request.payload, requestFate: fateOf(request, Infinity) }),
      ...(response?.payload && { response: response.payload, responseFate: fateOf(response, Infinity) }),
    };
  }
  const serviceEvents = run.capture.recorder.serviceEvents.map(({ atNs, lane, order, label }) => ({
    atNs,
    lane,
    event: Math.floor(order),
    label,
  }));
  return { events, sources: [...indexes.keys()], serviceEvents };
}
