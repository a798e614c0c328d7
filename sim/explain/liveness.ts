/**
 * Selects the steps of a failure in which something never happened. They are facts, in time order:
 *
 *     4.0 s  c1 -> api  GET /export => 200               the last progress
 *     4.5 s  FAULT      kill archive                     the faults around it
 *     5.0 s  api        GET archive/: ECONNREFUSED       the failed calls and error lines since
 *     6.0 s  c1 -> api  70 times: GET /export => 429     a repeated one has one row, at its first time
 *     6.0 s  api        waits for a mutex from here on   the waits that began then and never ended (waits.ts)
 *
 * A fault can do its damage long before the progress stops. The calls that it interrupted are then shown too,
 * with their retries. So are a close that discarded bytes, and the successor of a connection or its absence
 * (closes.ts).
 */
import { noFailure } from '../run/machines/process.ts';
import { noLivelock } from '../run/normal/traffic.ts';
import { majorityServes } from '../run/phases/majority.ts';
import type { FaultGroup } from '../trace/summary/fault_groups.ts';
import { argument, statusNames } from '../trace/kinds.ts';
import { eventsOfKind } from '../trace/trace.ts';
import {
  type Action,
  byOrder,
  contentOf,
  isErrorResponse,
  isProcessChange,
  lanesOf,
  outcomeOf,
  withoutNumbers,
} from './action.ts';
import { discardingCloses, successorOf, unreplacedConnections } from './closes.ts';
import { findRetry, lostWork, missedBeforeBoot } from './disruptions.ts';
import type { Failure } from './failure.ts';
import { isWarning } from './first_error.ts';
import { lastOfEach, sortByPreference } from './lists.ts';
import { actionsRead } from './reads.ts';
import type { RunActions } from './run_actions.ts';
import { rowsOfExperiments, type Selection } from './select.ts';
import { disrupts, faultsMax, keptByShrinker, possibleCauses, provenFaults } from './suspect_faults.ts';
import { endlessWaits } from './waits.ts';

/** The most rows before the violation's. Most calls take one, although they count as two. */
const rowsMax = 15;
const interruptedCallsMax = 2;
/** The rows that the waits get if there are many failures too. */
const waitRowsMin = 5;

/** Actions that differ only in numbers and ids, in order. */
type Series = readonly [Action, ...Action[]];

/** Whether a failure is a missed deadline, a crash loop, or a deadlock that Go reports. */
export function lacksProgress({ run, violation, isExplainedByService }: Failure): boolean {
  if (isExplainedByService) return false;
  if (violation.kind === 'liveness' || violation.subject?.kind === 'process:crashLoop') return true;
  return (
    violation.id === noFailure.id && run.capture.recorder.snapshots.get(violation.id)?.atNs === violation.atNs
  );
}

/** Selects the actions and faults to show for a failure that `lacksProgress`. */
export function selectLiveness(failure: Failure): Selection {
  const { run, violation } = failure;
  const { world, recorder } = run.capture;
  const endNs = violation.atNs;
  const actions = run.all.filter(({ atNs }) => atNs <= endNs);
  // What still happens in the second half of the wait for a recovery has not stopped.
  const lateNs = ((world.healedNs < endNs ? world.healedNs : 0) + endNs) / 2;
  const progress = findLastProgress(failure, actions, lateNs);
  const sinceNs = progress?.atNs ?? 0;
  const cited = actions.filter(({ events }) => violation.evidence.includes(events[0] as number));
  const lanes = new Set([run.failedLaneOf(violation), ...[...cited, progress ?? []].flat().flatMap(lanesOf)]);
  const isInvolved = (action: Action): boolean => lanesOf(action).some((lane) => lanes.has(lane));

  const isSince = (action: Action): boolean => action !== progress && endOf(action) >= sinceNs;
  const errors = new Set(failuresAmong(run, actions, endNs).filter(isSince));
  const failures = seriesOf(run, [...errors]);
  const isLasting = (series: Series): boolean => (series.at(-1) as Action).atNs >= lateNs;
  // The last progress has succeeded despite the failures that began before its end.
  const progressNs = progress && endOf(progress);
  const involved = failures.filter(([action]) => isInvolved(action));
  const first =
    progressNs === undefined ? undefined : (involved.find(([{ atNs }]) => atNs >= progressNs) ?? involved[0]);
  // Many programs report their errors on stdout, where a line has no level.
  const lines = actions.filter(
    (action) => action.kind === 'log' && !errors.has(action) && isInvolved(action),
  );
  const newLine = seriesOf(run, lines).find((each) => isSince(each[0]) && isLasting(each));
  const series = [
    ...loopOf(failure, actions),
    ...sortByPreference(
      // Without a last progress, the latest failures say most.
      [...(progress === undefined ? failures.toReversed() : failures), ...(newLine ? [newLine] : [])],
      (each) => each === first,
      isLasting,
      ([action]) => isInvolved(action),
    ),
  ];
  const snapshot = recorder.snapshots.get(violation.id);
  // Go reports a deadlock at once, so its waits are not long.
  const untilNs = violation.kind === 'liveness' ? lateNs : endNs;
  const waits = snapshot === undefined ? [] : endlessWaits(run, snapshot, { sinceNs, untilNs, isInvolved });

  const symptoms = [series[0]?.[0], waits[0]].filter((action) => action !== undefined);
  const faultGroups = faultsAround(failure, progress, symptoms);
  const failed = series.map(([action]) => action);
  const earlier = actions.filter((action) => action !== progress && !isSince(action));
  const needed = neededFaults(failure, faultGroups);
  const interrupted = needed.flatMap((fault) => interruptedCalls(fault, earlier));
  // Without a last progress, the last lines that the property read show the state that it rejects.
  const read = progress ? [] : actionsRead(failure, actions).flatMap((list) => list.slice(-1));
  const unreplaced =
    snapshot === undefined ? [] : unreplacedConnections(run, snapshot, { sinceNs, untilNs, isInvolved });
  const discarding = discardingCloses(run, [progress ?? read, failed.slice(0, 1)].flat(), endNs);
  const byImportance = [
    ...(progress === undefined ? read : [progress]),
    ...failed.slice(0, 1),
    ...lostWork(failure, actions),
    ...(failure.passing || progress ? [] : missedBeforeBoot(actions).slice(0, 1)),
    ...needed.slice(0, 1).flatMap((fault) => successorOf(run, fault, endNs)),
    ...interrupted.slice(0, 1).flat(),
    ...waits.slice(0, waitRowsMin),
    ...unreplaced.slice(0, 1),
    ...discarding.slice(-1),
    ...interrupted.slice(1, interruptedCallsMax).flat(),
    ...failed,
    ...waits,
  ];
  const rows = rowsMax - rowsOfExperiments(failure) - Math.min(faultGroups.length, faultsMax);
  const shown = fitRows([...new Set(byImportance)], rows);
  return {
    actions: shown,
    evidence: new Set(shown.filter((action) => action === failed[0] || action === waits[0])),
    progress,
    repeats: new Map(series.filter(({ length }) => length > 1).map((each) => [each[0], repeatsOf(each)])),
    faultGroups,
    endNs,
  };
}

/** Returns when an action has had its outcome, or else when it began. */
function endOf(action: Action): number {
  if (action.kind !== 'message') return action.atNs;
  return (action.failure ?? action.response?.arrival ?? action).atNs;
}

/**
 * Returns the last success of the operation that has not recovered. For a property, it returns the last line
 * or write that it reads of a machine that has stopped making them. If it reads several topics or files, the
 * one that stopped first counts.
 */
function findLastProgress(failure: Failure, actions: readonly Action[], lateNs: number): Action | undefined {
  const { run, violation } = failure;
  const { trace, recorder } = run.capture;
  const success = recorder.lastSuccesses.get(String(violation.cause?.['operation'] ?? violation.id));
  if (success !== undefined) return actions.find(({ operation }) => operation === success);
  const stopped = actionsRead(failure, actions).flatMap((read) => {
    const successes = read.filter((action) => !isWarning(trace, action));
    const lastOfMachines = lastOfEach(successes, ({ lane }) => lane).sort(byOrder);
    return lastOfMachines.findLast(({ atNs }) => atNs < lateNs) ?? [];
  });
  return stopped.sort(byOrder)[0];
}

/** Returns the calls that have failed by `endNs`, the error lines and the exits. */
function failuresAmong({ capture }: RunActions, actions: readonly Action[], endNs: number): Action[] {
  const { trace } = capture;
  const failedOperations = new Set<number | undefined>(
    eventsOfKind(trace, 'return')
      .filter((event) => statusNames[trace.arg(event, argument('return', 'status'))] !== 'ok')
      .map((event) => trace.arg(event, argument('return', 'operation'))),
  );
  const instantOf = ({ lane, atNs }: Action): string => `${lane} ${atNs}`;
  const exits = new Set(actions.filter((action) => isProcessChange(action, 'failure')).map(instantOf));
  const linesAtExits = actions.filter((action) => action.kind === 'log' && exits.has(instantOf(action)));
  const exitLines = new Set(lastOfEach(linesAtExits, instantOf));
  return actions.filter((action) => {
    if (action.kind === 'log') return isWarning(trace, action) || exitLines.has(action);
    if (action.kind === 'file') return action.change.kind === 'failedSync';
    if (action.kind === 'process') return isProcessChange(action, 'failure', 'exit');
    if (endOf(action) > endNs) return false;
    if (failedOperations.has(action.operation) || action.sql?.result?.error !== undefined) return true;
    return action.kind === 'message' && (action.failure !== undefined || isErrorResponse(action));
  });
}

/** Returns the commonest messages of a livelock since the last fault began, or none for another failure. */
function loopOf({ run, violation, faultGroups }: Failure, actions: readonly Action[]): Series[] {
  if (violation.id !== noLivelock.id) return [];
  const machines = violation.fields['machines'] as readonly string[];
  const fromNs = faultGroups.at(-1)?.atNs ?? 0;
  const messages = actions.filter(
    (action) =>
      action.kind === 'message' &&
      action.atNs >= fromNs &&
      lanesOf(action).every((lane) => machines.includes(run.nameOf(lane))),
  );
  const commonestFirst = seriesOf(run, messages).sort((a, b) => b.length - a.length);
  // One for each direction.
  return lastOfEach(commonestFirst.toReversed(), ([{ lane }]) => lane);
}

/** Groups the actions that differ only in their client, numbers and ids. An HTTP status is not ignored. */
function seriesOf({ capture }: RunActions, actions: readonly Action[]): Series[] {
  const keyOf = (action: Action): string => {
    const actor = capture.info.lanes[action.lane]?.kind === 'client' ? 'client' : action.lane;
    const outcome = action.kind === 'operation' ? action.outcome : outcomeOf(action);
    const [status] = /^\d{3}\b/.exec(outcome) ?? [];
    const receiver = action.kind === 'message' && action.to !== action.lane ? action.to : '';
    return `${actor} ${receiver} ${status} ${withoutNumbers(`${headOf(action)} ${outcome}`)}`;
  };
  return [...Map.groupBy(actions, keyOf).values()];
}

/** Returns an action's content without a request's query and body, or a log line's timestamp. */
function headOf(action: Action): string {
  if (action.kind === 'log') return action.summary;
  return ((action.kind === 'message' && action.request.payload?.title) || contentOf(action)).replace(
    /\?\S*/,
    '',
  );
}

/** Counts a series, and tells whether its rows would all read the same. */
function repeatsOf(series: Series) {
  const textOf = (action: Action): string =>
    `${action.lane} ${action.kind === 'log' ? action.summary : contentOf(action)} ${outcomeOf(action)}`;
  return { count: series.length, areEqual: new Set(series.map(textOf)).size === 1 };
}

/**
 * Returns the faults to show, the likeliest first: those between the last progress and the first symptom, and
 * then the nearest earlier ones. After that symptom, only the first fault since the progress can matter.
 */
function faultsAround(
  failure: Failure,
  progress: Action | undefined,
  symptoms: readonly Action[],
): FaultGroup[] {
  const { passing, violation } = failure;
  const symptomNs = Math.min(violation.atNs, ...symptoms.map(endOf));
  const anchorNs = progress?.atNs ?? symptomNs;
  const progressNs = progress === undefined ? 0 : endOf(progress);
  const faults = possibleCauses(failure, symptoms, violation.atNs);
  const lastNs = Math.max(symptomNs, faults.find(({ atNs }) => atNs >= (progress?.atNs ?? 0))?.atNs ?? 0);
  const distanceOf = ({ atNs }: FaultGroup): number => Math.abs(atNs - anchorNs);
  const nearestFirst = faults
    .filter(({ atNs }) => atNs <= lastNs)
    .sort((a, b) => distanceOf(a) - distanceOf(b) || b.event - a.event);
  // The last progress has survived the earlier faults, so they get only one place beside these.
  const between = nearestFirst.filter(({ atNs }) => atNs >= progressNs).slice(0, faultsMax - 1);
  const suspects = new Set([...(passing ? [passing.faultGroup] : []), ...between, ...nearestFirst]);
  const count = between.length === 0 ? faultsMax - 1 : between.length + 1;
  const nearest = [...suspects].slice(0, count);
  return [
    ...new Set([
      ...faultsOfMinority(failure),
      ...nearest,
      ...provenFaults(failure),
      ...keptByShrinker(failure, faults),
    ]),
  ];
}

const minorityFaultKinds = new Set(['kill', 'crash', 'stop', 'pause', 'partition']);

/** Returns the faults that kept members out while a majority did not serve, or none for another failure. */
function faultsOfMinority({ violation, faultGroups }: Failure): FaultGroup[] {
  if (violation.id !== majorityServes.id) return [];
  return faultGroups.filter(
    ({ kind, endNs = Infinity }) => minorityFaultKinds.has(kind) && endNs >= violation.atNs,
  );
}

/** Returns those of the shown faults that the failure needs, as far as replays have shown that. */
function neededFaults(failure: Failure, shown: readonly FaultGroup[]): FaultGroup[] {
  const { passing, withoutFaults, faultGroups } = failure;
  const isOnlyFault = faultGroups.length === 1 && withoutFaults !== 'fails';
  const kept = keptByShrinker(failure, shown);
  return shown.filter((fault) => isOnlyFault || fault === passing?.faultGroup || kept.includes(fault));
}

/**
 * Returns the calls that were in flight when a fault disrupted them, or else the first that it disrupted.
 * Each is followed by its retry, if it has one.
 */
function interruptedCalls(fault: FaultGroup, actions: readonly Action[]): Action[][] {
  const calls = actions.filter((each) => each.kind === 'message' && !each.isSetup && disrupts(fault, each));
  const inFlight = calls.filter(({ atNs }) => atNs <= fault.atNs);
  // The innermost call began last. The calls that wait for it only pass its failure on.
  const shown = inFlight.length > 0 ? inFlight.slice(-interruptedCallsMax).reverse() : calls.slice(0, 1);
  return shown.map((call) => [call, findRetry(call, actions)].filter((action) => action !== undefined));
}

/** Returns the first actions that fit the rows, in time order. */
function fitRows(actions: readonly Action[], rows: number): Action[] {
  const rowsOf = (action: Action): number => {
    if (action.kind !== 'message' || action.to === action.lane) return 1;
    return 1 + [action.attempts?.[0], action.response, action.failure].filter(Boolean).length;
  };
  let rowsLeft = rows;
  return actions.filter((action) => (rowsLeft -= rowsOf(action)) >= 0).sort(byOrder);
}
