/**
 * Estimates which faults have caused a failure. Replays without them then test the likeliest ones. A fault's
 * `lanes` are all that it names. Its `targets` are the same, except that for a fault on links they are only
 * the smaller side. `passing` is a replay that passed without one fault. A fault is identified by its trace
 * `event`, and has no `endNs` if no end was recorded. An action is one step of a run: a message, or something
 * local to a machine, such as a write to a file. `actions` are those nominated to explain the violation.
 * `accounts` are the services' own explanations of it, with the steps that led to it and the failpoints that
 * fired.
 */
import { nsPerMs } from '../../core/limits.ts';
import type { LaneId } from '../base/lane.ts';
import { ordinaryOutageMsMax } from '../faults/strategies/outage_length.ts';
import type { FaultGroup } from '../trace/summary/fault_groups.ts';
import { type Action, isDisrupted, lanesOf, type MessageAction, momentOf, slowNs } from './action.ts';
import type { Failure } from './failure.ts';

const faultsMax = 4;
/** This many faults are shown even without a sign that they matter. */
const faultsMin = 2;

/** The weights of the signs that a fault matters. A fault's score is their sum. */
const Weight = { decisive: 8, strong: 4, sameTime: 2, samePlace: 1 } as const;

/** Whether a fault stops a process in the middle of what it is doing. */
export const interruptsProcess = ({ kind }: FaultGroup): boolean =>
  ['crash', 'kill', 'stop', 'pause', 'upgrade'].includes(kind);

/** Returns the few faults up to the violation that most likely led to these actions, the likeliest first. */
export function suspectFaults(
  failure: Failure,
  actions: readonly Action[],
  violationNs: number,
): FaultGroup[] {
  const faults = failure.faultGroups.filter(({ atNs }) => atNs <= violationNs);
  const ranked = faults
    .map((fault) => ({ fault, score: scoreOf(fault, failure, actions, violationNs) }))
    // A tie goes to the later fault, which is closer to the failure.
    .sort((a, b) => b.score - a.score || b.fault.event - a.fault.event);
  // If not all faults fit, keep those that at least coincide with the actions, and the best few in any case.
  const relevant = ranked.filter(
    ({ score }, position) =>
      faults.length <= faultsMax || score >= Weight.sameTime + Weight.samePlace || position < faultsMin,
  );
  return relevant.slice(0, faultsMax).map(({ fault }) => fault);
}

/** Adds up the weights of the signs that a fault has led to these actions. */
function scoreOf(
  fault: FaultGroup,
  failure: Failure,
  actions: readonly Action[],
  violationNs: number,
): number {
  const { run, passing, accounts } = failure;
  const startNs = Math.min(violationNs, ...actions.map(({ atNs }) => atNs));
  // A fault that arms a failpoint takes effect only when that fires.
  const firings = accounts.firings.filter((firing) => firing.fault === fault.event);
  const passesWithoutIt = fault === passing?.faultGroup;
  const disruptsAction = actions.some((action) => disrupts(fault, action));
  const causesServiceStep = accounts.steps.some(({ cause }) => cause === fault.event);
  const firesDuringActions = firings.some(({ event }) => momentOf(run.capture.trace, event).atNs >= startNs);
  // A long outage expires timeouts and leases, so it is a good guess as long as there is no better one.
  const isDefaultSuspect = passing === undefined && isLongOutage(fault);
  // A fault without a recorded end counts as an instant.
  const lastsIntoActions = (fault.endNs ?? fault.atNs) >= startNs;
  const targetsTheirMachine = actions.flatMap(lanesOf).some((lane) => fault.targets.includes(lane));
  const interruptsAction = actions.some(
    ({ atNs, lane }) => atNs === fault.atNs && fault.targets.includes(lane),
  );
  const count = (...signs: boolean[]): number => signs.filter(Boolean).length;
  return (
    Weight.decisive * count(passesWithoutIt) +
    Weight.strong *
      count(disruptsAction, interruptsAction, causesServiceStep, firesDuringActions, isDefaultSuspect) +
    Weight.sameTime * count(lastsIntoActions) +
    Weight.samePlace * count(targetsTheirMachine)
  );
}

/** Whether a fault makes a machine unreachable for long enough to outlast the usual timeouts. */
function isLongOutage(fault: FaultGroup): boolean {
  const { kind, atNs, endNs = atNs } = fault;
  return (kind === 'partition' || interruptsProcess(fault)) && endNs - atNs > ordinaryOutageMsMax * nsPerMs;
}

/** Whether something went wrong with an action while a fault was active on its machines or their link. */
export function disrupts(fault: FaultGroup, action: Action): boolean {
  if (!isDisrupted(action)) return false;
  if (action.atNs > (fault.endNs ?? Infinity)) return false;
  if (action.kind !== 'message') {
    // A local action may know the event of the fault that undid it. Otherwise, go by place and time.
    if (action.disruptedBy !== undefined) return action.disruptedBy === fault.event;
    return fault.targets.includes(action.lane) && action.atNs >= fault.atNs;
  }
  return endOfMessageNs(action) >= fault.atNs && affectsPath(fault, lanesOf(action));
}

/** Returns when a call failed, or else when its last message arrived. */
function endOfMessageNs({ request, response, failure }: MessageAction): number {
  if (failure !== undefined) return failure.atNs;
  const { atNs: sentNs, arrival } = response ?? request;
  // A message that never arrived counts as on its way for `slowNs`, the longest that an ordinary one takes.
  return arrival?.atNs ?? sentNs + slowNs;
}

/**
 * Whether a fault affects the messages between these endpoints. A fault on machines must target an endpoint.
 * A partition of `a` from `b, c` has the target `a` and all three as `lanes`, so it affects a-b, but neither
 * b-c nor a-d. A fault on links without any `lanes` affects every path.
 */
function affectsPath({ lanes, targets, isOnLinks }: FaultGroup, endpoints: readonly LaneId[]): boolean {
  const hasTarget = endpoints.some((lane) => targets.includes(lane));
  if (!isOnLinks) return hasTarget;
  const isWholeNetwork = lanes.length === 0;
  return isWholeNetwork || (hasTarget && endpoints.every((lane) => lanes.includes(lane)));
}
