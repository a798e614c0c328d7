/**
 * Estimates which faults have caused a failure. Replays without them then test the likeliest ones. A fault's
 * `lanes` are all that it names. Its `targets` are the same, except that for a fault on links they are only
 * the smaller side. `passing` is a replay that passed without one fault. A fault is identified by its trace
 * `event`, and has no `endNs` if no end was recorded. An action is one step of a run: a message, or something
 * local to a machine, such as a write to a file. `actions` are those nominated to explain the violation.
 * `accounts` are the services' own explanations of it, with the steps that led to it and the failpoints that
 * fired.
 *
 * Replays outrank estimates. A shrunk run shows the faults that the shrinker has kept. A fault that a replay
 * has shown to be unneeded is left out, unless a shown step is its direct effect.
 */
import { nsPerMs } from '../../core/limits.ts';
import type { LaneId } from '../base/lane.ts';
import { ordinaryOutageMsMax } from '../faults/strategies/outage_length.ts';
import { Kind } from '../trace/kinds.ts';
import type { FaultGroup } from '../trace/summary/fault_groups.ts';
import { type Action, isDisrupted, lanesOf, type MessageAction, momentOf, slowNs } from './action.ts';
import type { Failure } from './failure.ts';

/** The most faults that are shown on suspicion alone. */
export const faultsMax = 4;
/** Unless one fault is known to be decisive, this many are shown even without a sign that they matter. */
const faultsMin = 2;

/** A member usually acts on an input within this time. */
const reactionNs = 5 * nsPerMs;

/** The weights of the signs that a fault matters. A fault's score is their sum. */
const Weight = { decisive: 8, strong: 4, sameTime: 2, samePlace: 1 } as const;

/** Whether a fault stops a process in the middle of what it is doing. */
export const interruptsProcess = ({ kind }: FaultGroup): boolean =>
  ['crash', 'kill', 'stop', 'pause', 'upgrade'].includes(kind);

/** Returns the faults up to the violation that most likely led to these actions, the likeliest first. */
export function suspectFaults(
  failure: Failure,
  actions: readonly Action[],
  violationNs: number,
): FaultGroup[] {
  const faults = possibleCauses(failure, actions, violationNs);
  const guessesMin = failure.passing === undefined ? faultsMin : 0;
  const ranked = faults
    .map((fault) => ({ fault, score: scoreOf(fault, failure, actions, violationNs) }))
    // A tie goes to the later fault, which is closer to the failure.
    .sort((a, b) => b.score - a.score || b.fault.event - a.fault.event);
  // If not all faults fit, keep those that at least coincide with the actions, and the best few in any case.
  const relevant = ranked.filter(
    ({ score }, position) =>
      faults.length <= faultsMax || score >= Weight.sameTime + Weight.samePlace || position < guessesMin,
  );
  const suspects = relevant.slice(0, faultsMax).map(({ fault }) => fault);
  const ofRecovery = cannotBeRuledOut(failure) ? faults.filter(({ inRecovery }) => inRecovery) : [];
  return [
    ...new Set([...provenFaults(failure), ...suspects, ...keptByShrinker(failure, faults), ...ofRecovery]),
  ];
}

/** Returns the faults that replays have shown to be needed. The steps always have them. */
export function provenFaults({ run, faultGroups, passing, lateFault, experiments }: Failure): FaultGroup[] {
  const { timesNs } = run.capture.trace;
  const powerLosses = (experiments?.neededLosses ?? []).map(({ lane, event }) =>
    faultGroups.find(({ atNs, lanes }) => atNs === timesNs[event] && lanes.includes(lane)),
  );
  return [passing?.faultGroup, lateFault, ...powerLosses].filter((fault) => fault !== undefined);
}

/**
 * Whether the failure may need any fault that the recovery phase has injected before it. A user's property
 * may rest on anything that has happened, and a minimal schedule has `checkMajority` only if it needs that.
 */
function cannotBeRuledOut({ violation, shrunk, run }: Failure): boolean {
  if (violation.scope === 'scenario') return true;
  return (
    shrunk?.isMinimal === true && run.capture.info.faultSchedule.some(({ kind }) => kind === 'checkMajority')
  );
}

/** Returns the faults up to the violation, without those that the failure is known not to need. */
export function possibleCauses(
  failure: Failure,
  actions: readonly Action[],
  violationNs: number,
): FaultGroup[] {
  const { faultGroups, shrunk, passing, withoutFaults } = failure;
  const mayBeNeeded = (fault: FaultGroup): boolean => {
    if (withoutFaults === 'fails') return false;
    if (fault.inRecovery)
      return cannotBeRuledOut(failure) || overlapsFailure(fault, failure, actions, violationNs);
    return shrunk?.isMinimal === true || passing?.unneeded.includes(fault) !== true;
  };
  return faultGroups.filter(
    (fault) => fault.atNs <= violationNs && (mayBeNeeded(fault) || hasDirectEffect(fault, failure, actions)),
  );
}

/** Returns those of `faults` that a shrunk run must show: all if it is minimal, or if they are few. */
export function keptByShrinker({ shrunk }: Failure, faults: readonly FaultGroup[]): FaultGroup[] {
  const kept = faults.filter(({ inRecovery }) => !inRecovery);
  return shrunk !== undefined && (shrunk.isMinimal || kept.length <= faultsMax) ? kept : [];
}

/**
 * Whether the failure happens during a fault of the recovery phase. No replay can remove such a fault, so
 * only its time tells whether it matters.
 */
function overlapsFailure(
  fault: FaultGroup,
  { violation, faultGroups, isExplainedByService }: Failure,
  actions: readonly Action[],
  violationNs: number,
): boolean {
  // A service injects the fault to test its own liveness, and reports the result only after the repair.
  if (violation.kind === 'liveness' && isExplainedByService) return true;
  const endNs = fault.endNs ?? Infinity;
  // Without a fault of the nemesis, nothing else can account for what goes wrong after the repair.
  const untilNs = faultGroups.every(({ inRecovery }) => inRecovery) ? Infinity : endNs;
  return violationNs <= endNs || actions.some(({ atNs }) => atNs >= fault.atNs && atNs <= untilNs);
}

/** Whether a fault has disrupted or caused one of the actions, or one is part of the next restart. */
function hasDirectEffect(fault: FaultGroup, { run, accounts }: Failure, actions: readonly Action[]): boolean {
  const { trace } = run.capture;
  const restartNsOf = (lane: LaneId): number | undefined => {
    let event = fault.event;
    do event = trace.kinds.indexOf(Kind.boot, event + 1);
    while (event >= 0 && event < trace.length && trace.lanes[event] !== lane);
    return event < trace.length ? trace.timesNs[event] : undefined;
  };
  const endsProcess = interruptsProcess(fault) && fault.kind !== 'pause';
  const isAtRestart = ({ lane, atNs }: Action): boolean =>
    endsProcess && fault.targets.includes(lane) && atNs === restartNsOf(lane);
  return (
    actions.some((action) => action.cause === fault.event || isAtRestart(action)) ||
    actions.some((action) => disrupts(fault, action) && action.atNs <= (fault.endNs ?? fault.atNs)) ||
    accounts.firings.some(
      (firing) => firing.fault === fault.event && actions.some(({ order }) => order > firing.event),
    )
  );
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
  // A service's step follows its input only after a sync. That tells little about a fault on many machines.
  const lagNs = failure.isExplainedByService && fault.targets.length === 1 ? reactionNs : 0;
  const interruptsAction = actions.some(
    ({ atNs, lane }) => atNs >= fault.atNs && atNs <= fault.atNs + lagNs && fault.targets.includes(lane),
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
export function affectsPath(
  { lanes, targets, isOnLinks }: FaultGroup,
  endpoints: readonly LaneId[],
): boolean {
  const hasTarget = endpoints.some((lane) => targets.includes(lane));
  if (!isOnLinks) return hasTarget;
  const isWholeNetwork = lanes.length === 0;
  return isWholeNetwork || (hasTarget && endpoints.every((lane) => lanes.includes(lane)));
}
