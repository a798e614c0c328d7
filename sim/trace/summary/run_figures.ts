/**
 * Computes the figures of a run's summary: its faults, its outages, its leader changes and the operations
 * that were served. The runner and every reader of a trace compute them here.
 * docs/reference/scenarios.md defines them.
 */
import { isMachine } from '../../base/lane.ts';
import { msg, type StructuredMessage } from '../../base/message.ts';
import { familyOf } from '../../faults/classify.ts';
import { formatShortDuration } from '../../faults/fault.ts';
import { canInterrupt } from '../../faults/families.ts';
import type { FaultRegistry } from '../../faults/registry.ts';
import { faultsEndNsOf, type ScheduledFault } from '../../faults/schedule.ts';
import {
  type Attempt,
  findOutages,
  finiteOf,
  type Interruption,
  longestOf,
  measureOperations,
  type ServiceEvents,
  workloadEventsOf,
} from '../availability.ts';
import { type EventSource, positionAt } from '../facts/events.ts';
import { TraceFacts } from '../facts/facts.ts';
import { type FaultedRun, type FaultGroup, untrustedFaultGroupsOf } from './fault_groups.ts';
import { readMeasuredEvents } from './leader_changes.ts';
import type { Outage, RunFault, RunInfo, RunSummary } from '../run_info.ts';
import { eventsOfKind } from '../trace.ts';

/** The fields of a summary that `measureRun` computes. */
export type RunFigures = Required<Pick<RunSummary, 'faults' | 'outages'>> &
  Pick<RunSummary, 'service' | 'calls' | 'leaderChanges'>;

/** A run whose summary may lack the figures. */
interface MeasurableRun {
  readonly trace: EventSource;
  readonly info: RunInfo;
}

/** Completes the summary of a run that was read from a file. `registry` describes its faults. */
export function withFigures<Run extends MeasurableRun>(run: Run, registry: FaultRegistry): Run {
  const { info, trace } = run;
  const groups = untrustedFaultGroupsOf(trace, eventsOfKind(trace, 'fault'), info, registry);
  return { ...run, info: { ...info, summary: completeSummary(run, groups, registry) } };
}

/** Returns a run's summary with the figures of `measureRun`, and with its default metrics. */
export function completeSummary(
  run: MeasurableRun,
  groups: readonly FaultGroup[],
  registry: FaultRegistry,
  events = serviceEventsOf(run),
): RunSummary {
  const { info } = run;
  const summary = { ...info.summary, ...measureRun(run, groups, registry, events) };
  if (info.measurement?.hasDefaultMetrics !== true) return summary;
  const workload = workloadOf(events, info);
  const metrics = finiteOf(measureOperations(workload, workload.attempts, {}, false).figures);
  return Object.keys(metrics).length === 0 ? summary : { ...summary, metrics };
}

/** Reads all operations and calls of a run. */
export function serviceEventsOf({ trace, info }: MeasurableRun): ServiceEvents {
  return readMeasuredEvents(trace, info.lanes, faultsEndOf(info));
}

/** Selects the operations that a run's figures count. */
export function workloadOf(events: ServiceEvents, { measurement }: RunInfo): ServiceEvents {
  const { fromNs = 0, toNs = Infinity, usualNs } = measurement ?? {};
  return { ...workloadEventsOf(events, { fromNs, toNs }), usualNs };
}

/** Returns when the fault phase of a run ended. */
export function faultsEndOf({ measurement, bootMs = 0, options, faultSchedule }: RunInfo): number {
  return measurement?.faultsEndNs ?? faultsEndNsOf(bootMs + options.durationMs, faultSchedule);
}

/** Measures a run. `groups` are its fault groups. Pass `events` if they have been read already. */
export function measureRun(
  { trace, info }: MeasurableRun,
  groups: readonly FaultGroup[],
  registry: FaultRegistry,
  events = serviceEventsOf({ trace, info }),
): RunFigures {
  const faultsEndNs = faultsEndOf(info);
  const operations = events.attempts.filter(({ isOfWorkload }) => isOfWorkload);
  const workload = workloadOf(events, info);
  const gaps = findOutages(workload);
  const hasUnknownKind = info.faultSchedule.some((entry) => registry.find(entry) === undefined);
  const faults =
    (hasUnknownKind ? info.summary.faults : undefined) ??
    listFaults(trace, info, groups, registry, info.summary.virtualNs);
  const endOf = ({ isFinal, endNs }: Interruption): Outage['end'] => {
    if (!isFinal) return 'served';
    const healedNs = faults.reduce((last, fault) => Math.max(last, fault.endNs), faultsEndNs);
    const wasTriedAgain = (workload.attempts.at(-1)?.startNs ?? 0) > healedNs;
    const wasServedLater = operations.some((each) => each.result === 'served' && each.endNs > endNs);
    return wasTriedAgain && !wasServedLater ? 'never' : 'stopped';
  };
  // An outage that never ended is longer than any other.
  const longest = gaps.find((gap) => endOf(gap) === 'never') ?? longestOf(gaps, lengthOf);
  const longestOutage = longest && {
    durationNs: lengthOf(longest),
    end: endOf(longest),
    startNs: longest.startNs,
    ...(longest.workedNs === -Infinity && { isFromStart: true as const }),
    faults: faults.filter((fault) => overlaps(fault, longest)).map(({ label }) => label),
  };
  const service = { ...countServed(workload.attempts), ...(longestOutage && { longestOutage }) };
  const calls = countServed(events.attempts.filter(({ isOfWorkload }) => !isOfWorkload));
  return {
    faults,
    outages: gaps.map((gap) => ({
      startNs: gap.startNs,
      endNs: gap.endNs,
      event: gap.event,
      end: endOf(gap),
    })),
    ...(service.attempts + gaps.length > 0 && { service }),
    ...(calls.attempts > 0 && { calls }),
    ...(workload.leaderChanges && { leaderChanges: workload.leaderChanges.length }),
  };
}

const lengthOf = ({ startNs, endNs }: Interruption): number => endNs - startNs;

/** A fault without a duration, such as a reset, comes a little before the first attempt that fails. */
const overlaps = (fault: RunFault, { workedNs, endNs }: Interruption): boolean =>
  fault.atNs < endNs && fault.endNs >= workedNs;

function countServed(attempts: readonly Attempt[]): NonNullable<RunSummary['calls']> {
  const ended = attempts.filter(({ result }) => result !== 'none');
  return { attempts: ended.length, served: ended.filter(({ result }) => result === 'served').length };
}

/**
 * Returns the family of a group. The faults that a service defines have nothing in common, so each kind is
 * one.
 */
export function familyOfGroup({ kind, entries }: FaultGroup): string {
  const family = familyOf(entries[0] as ScheduledFault);
  return family === 'service' ? kind : family;
}

/** Returns the faults of these groups, in a trace that ends at `traceEndNs`. */
export function listFaults(
  trace: EventSource,
  info: FaultedRun,
  all: readonly FaultGroup[],
  registry: FaultRegistry,
  traceEndNs: number,
): RunFault[] {
  const groups = all.filter(({ entries }) => !entries.every((entry) => registry.isRequest(entry)));
  const facts = new TraceFacts(trace, info.lanes, traceEndNs);
  const [latest, nextEvents] = [new Map<string, number>(), new Map<number, number>()];
  // Go backwards, so that a fault ends where the next one of its kind replaces it on the same lanes.
  return groups
    .toReversed()
    .map((group) => {
      const { kind, lanes, atNs, event, targets } = group;
      const key = `${kind} ${lanes.join()} ${targets.join()}`;
      // A fault ends with its repair, as in an explanation, unless its machines were up again before that.
      const ownEndNs = Math.min(upAgainNsOf(group, facts, nextEvents) ?? Infinity, group.endNs ?? Infinity);
      const endNs = Math.min(ownEndNs < Infinity ? ownEndNs : atNs, latest.get(key) ?? Infinity);
      latest.set(key, atNs);
      if (!group.isOnLinks) for (const lane of lanes) nextEvents.set(lane, event);
      const isOnLeader = targets.length === 1 && wasLeader(facts, targets[0] as number, event);
      const fault = withPartialEnd(labelOf(group, isOnLeader, info, registry), group, endNs);
      const label = group.inRecovery
        ? msg('fault/by-recovery', '{fault}, by the recovery phase', { fault })
        : fault;
      return { atNs, endNs, event, family: familyOfGroup(group), label, targets, isOnLeader };
    })
    .toReversed();
}

/** The kinds that take a machine down at once, so that its life shows when they end. */
const immediateKinds = ['crash', 'kill', 'pause'];

/** Notes that a fault on several machines or links did not last until `endNs` on all of them. */
function withPartialEnd(
  fault: StructuredMessage,
  { kind, atNs, wholeUntilNs = Infinity }: FaultGroup,
  endNs: number,
): StructuredMessage {
  if (wholeUntilNs >= endNs || immediateKinds.includes(kind)) return fault;
  const length = formatShortDuration(wholeUntilNs - atNs);
  return msg('fault/ends-in-part', '{fault} (ends in part after {length})', { fault, length });
}

/** Whether a machine was a leader when the fault with this event was injected. */
function wasLeader(facts: TraceFacts, lane: number, event: number): boolean {
  const { roles } = facts.lifeOf(lane);
  const span = roles[positionAt(roles, event)];
  return span?.role === 'leader' && event < (span.endEvent ?? Infinity);
}

/**
 * Returns when the last machine that a fault took down ran again, or undefined if it took none down. A
 * process that a supervisor restarts has no repair in the trace. `nextEvents` has each machine's next fault.
 */
function upAgainNsOf(
  group: FaultGroup,
  facts: TraceFacts,
  nextEvents: ReadonlyMap<number, number>,
): number | undefined {
  const { isOnLinks, lanes, event, atNs } = group;
  if (isOnLinks || !canInterrupt(familyOfGroup(group))) return undefined;
  const endsNs = lanes.flatMap((lane) => {
    const { gaps } = facts.lifeOf(lane);
    const gap = gaps[positionAt(gaps, event) + 1];
    return gap?.startNs === atNs && gap.event < (nextEvents.get(lane) ?? Infinity) && gap.kind !== 'paused'
      ? gap.endNs
      : [];
  });
  return endsNs.length === 0 ? undefined : Math.max(...endsNs);
}

const labelLengthMax = 200;

function labelOf(
  { kind, effect, entries, lanes, targets, isTwoWayPartition }: FaultGroup,
  isOnLeader: boolean,
  info: FaultedRun,
  registry: FaultRegistry,
): StructuredMessage {
  const machines = info.lanes.filter(isMachine);
  const target = targets.length === 1 ? machines.find(({ id }) => id === targets[0]) : undefined;
  const machine = target?.name ?? '';
  const isolates =
    isTwoWayPartition &&
    target !== undefined &&
    machines.length > 2 &&
    machines.every(({ id }) => lanes.includes(id));
  if (!isolates && !['crash', 'kill', 'stop', 'pause'].includes(kind)) {
    // The settings of many machines or links would fill a paragraph.
    if (entries.length > 2 && effect.message.length > labelLengthMax)
      return msg('fault/many', '{count} `{kind}` faults', { count: entries.length, kind });
    return isOnLeader
      ? msg('fault/names-leader', '{fault} ({machine} is the leader)', { fault: effect, machine })
      : effect;
  }
  const fault = isolates
    ? msg('fault/isolate', 'isolate {machine}', { machine })
    : registry.flag(entries, info).short;
  return isOnLeader ? msg('fault/on-leader', '{fault} (leader)', { fault }) : fault;
}
