/**
 * Groups a run's fault events so that each group is what a reader calls one fault: the two directions of a
 * partition with the heal that ends them, or a crash with its restart.
 */
import type { LaneId } from '../../base/lane.ts';
import { msg, type StructuredMessage } from '../../base/message.ts';
import { isRepair } from '../../faults/classify.ts';
import { referencesIn } from '../../faults/fields.ts';
import type { FaultRegistry } from '../../faults/registry.ts';
import { type FaultAction, isAnnotation, isSetting, type ScheduledFault } from '../../faults/schedule.ts';
import { describeTrigger } from '../../faults/trigger.ts';
import { type EventSource, findLastWhere } from '../facts/events.ts';
import type { ExplainedFault } from '../explanation.ts';
import type { RunInfo } from '../run_info.ts';
import type { RunFile } from '../codec.ts';
import { argument } from '../kinds.ts';
import { eventsOfKind } from '../trace.ts';

/** The parts of a run's description that its faults are read from. */
export type FaultedRun = Pick<RunInfo, 'faultSchedule' | 'faultDescriptions' | 'lanes' | 'links'>;

/** The faults of one kind that were injected at the same time, with their repairs. */
export interface FaultGroup extends ExplainedFault {
  /** Its `label` without the trigger. */
  readonly effect: StructuredMessage;
  /** Its first repair of a link or a machine, if that was before `endNs`. It is shown only until then. */
  readonly wholeUntilNs: number | undefined;
  /** The machines and clients that it names. Empty if it affects the whole network. */
  readonly lanes: readonly LaneId[];
  /** Whether it acts on links, and not on machines. */
  readonly isOnLinks: boolean;
  /** Whether it drops all messages between two sides, in both directions. */
  readonly isTwoWayPartition: boolean;
  /** The lanes that stand for it in a diagram: its machines, or the smaller side of its links. */
  readonly targets: readonly LaneId[];
  /** Its entries in the fault schedule, and those of its repairs. */
  readonly entries: readonly ScheduledFault[];
  readonly repairs: readonly ScheduledFault[];
}

/** A `fault` event. The recovery phase's repairs have no entry in the schedule. */
interface Injection extends TracedFault {
  readonly entry: ScheduledFault | undefined;
  readonly isRepair: boolean;
  readonly lanes: readonly LaneId[];
  /** The same lanes, by the field that names them. Only a fault on links has more than one. */
  readonly sides: readonly (readonly LaneId[])[];
  /** The action without its targets, as JSON. */
  readonly settings: string;
}

/** A `fault` event with its parsed text. */
interface TracedFault {
  readonly event: number;
  readonly atNs: number;
  readonly action: FaultAction;
}

/** Returns the run's fault groups in time order. A request that the schedule sends is no fault. */
export function faultGroupsOf(file: RunFile, registry: FaultRegistry): FaultGroup[] {
  return scheduleGroupsOf(file, registry).filter(
    ({ entries }) => !entries.every((entry) => registry.isRequest(entry)),
  );
}

/**
 * Returns the run with a schedule that also lists the repairs of the recovery phase that are faults
 * themselves, such as the step with which a clock is set back. No schedule records what that phase derives.
 */
export function withHarmfulRepairs({ trace, info }: RunFile, registry: FaultRegistry): RunFile {
  const derived = injectionsOf(tracedFaultsOf(trace), info, registry)
    .filter((each) => each.entry === undefined && !each.isRepair)
    .map(({ action, atNs }): ScheduledFault => ({ ...action, atNs, inRecovery: true }));
  return { trace, info: { ...info, faultSchedule: [...info.faultSchedule, ...derived] } };
}

function tracedFaultsOf(trace: RunFile['trace']): TracedFault[] {
  return eventsOfKind(trace, 'fault').map((event) => ({
    event,
    atNs: trace.timesNs[event] as number,
    action: JSON.parse(trace.text(event, argument('fault', 'text'))) as FaultAction,
  }));
}

/**
 * Like `faultGroupsOf`, but also has the requests that the schedule sends, such as a put in a live run.
 * `later` are the repairs that will follow the trace.
 */
export function scheduleGroupsOf(
  { trace, info }: Pick<RunFile, 'trace'> & { readonly info: FaultedRun },
  registry: FaultRegistry,
  later: readonly Omit<TracedFault, 'event'>[] = [],
): FaultGroup[] {
  const traced = tracedFaultsOf(trace);
  return groupFaults([...traced, ...later.map((each) => ({ ...each, event: trace.length }))], info, registry);
}

/** Like `scheduleGroupsOf`, for the `fault` events of a file. It skips those that are malformed. */
export function untrustedFaultGroupsOf(
  trace: EventSource,
  events: Iterable<number>,
  info: FaultedRun,
  registry: FaultRegistry,
): FaultGroup[] {
  const traced = [...events].flatMap((event) => {
    const action = registry.actionIn(trace.text(event, argument('fault', 'text')));
    return action === null ? [] : { event, atNs: trace.timesNs[event] as number, action };
  });
  return groupFaults(traced, info, registry);
}

/** Groups the `fault` events of a run, which must be in trace order. */
function groupFaults(
  traced: readonly TracedFault[],
  info: FaultedRun,
  registry: FaultRegistry,
): FaultGroup[] {
  const injections = injectionsOf(traced, info, registry);
  // A long run has thousands of faults, so each one is compared only with the kinds that can end it.
  const endsByKind = Map.groupBy(
    injections.flatMap((end) =>
      [...(end.isRepair ? [end.action.kind] : []), ...(registry.find(end.action)?.ends ?? [])].map(
        (kind) => ({ kind, end }),
      ),
    ),
    ({ kind }) => kind,
  );
  const groups: [Injection, ...Injection[]][] = [];
  for (const each of injections) {
    if (each.entry === undefined || each.isRepair || isSetting(each.action)) continue;
    const last = groups.at(-1);
    if (last?.[0].atNs === each.atNs && last[0].action.kind === each.action.kind) last.push(each);
    else groups.push([each]);
  }
  return groups.map((group): FaultGroup => {
    const [{ event, atNs, action, sides, entry: first }] = group;
    const candidates = endsByKind.get(action.kind) ?? [];
    const next = findLastWhere(candidates.length, (at) => (candidates[at]?.end.event ?? 0) <= event) + 1;
    const findEnd = (isEnd: (end: Injection) => boolean): Injection | undefined => {
      for (let at = next; at < candidates.length; at++) {
        const end = candidates[at]?.end;
        if (end !== undefined && isEnd(end)) return end;
      }
      return undefined;
    };
    const ends = group.map((start) => findEnd((end) => endsFault(end, start)));
    const endsNs = group.map((start, at) => Math.min(expiryNsOf(start), ends[at]?.atNs ?? Infinity));
    const endNs = Math.max(...endsNs);
    const lanes = [...new Set(group.flatMap((each) => each.lanes))];
    const smallest = group
      .flatMap((each) => each.sides)
      .reduce((a, b) => (b.length < a.length ? b : a), lanes);
    const isOnLinks = sides.length !== 1;
    const firstEnd = findEnd((end) =>
      isOnLinks ? group.some((start) => endsLink(end, start, registry)) : ends.includes(end),
    );
    const wholeUntilNs = firstEnd !== undefined && firstEnd.atNs < endNs ? firstEnd.atNs : undefined;
    const effect = groupLabel(info, registry, group);
    const fault = withOccasion(effect, info, group);
    const namesEnding = (isFirst: boolean): string =>
      group
        .filter((_, at) => (ends[at]?.atNs === wholeUntilNs) === isFirst)
        .flatMap((each) => each.lanes.map((lane) => info.lanes[lane]?.name))
        .join(' ');
    const describeInPart = (): StructuredMessage => {
      if (isOnLinks) return msg('explain/healed-in-part', '{fault} (some links for longer)', { fault });
      return wholeUntilNs === atNs
        ? msg('explain/ends-at-once', '{fault} (ends at once on {machines})', {
            fault,
            machines: namesEnding(true),
          })
        : msg('explain/repaired-in-part', '{fault} ({machines} for longer)', {
            fault,
            machines: namesEnding(false),
          });
    };
    return {
      kind: action.kind,
      label: wholeUntilNs === undefined ? fault : describeInPart(),
      ...(first?.inRecovery && { inRecovery: true }),
      effect,
      wholeUntilNs,
      atNs,
      ...(endNs < Infinity && { endNs }),
      event,
      lanes,
      isOnLinks,
      isTwoWayPartition: isTwoWayPartition(group),
      targets: sides.length > 1 ? smallest : lanes,
      entries: group.flatMap(({ entry }) => entry ?? []),
      repairs: [...new Set(ends.flatMap((end) => (end?.isRepair === true ? (end.entry ?? []) : [])))],
    };
  });
}

function injectionsOf(
  traced: readonly TracedFault[],
  info: FaultedRun,
  registry: FaultRegistry,
): Injection[] {
  const entries = info.faultSchedule.filter((entry) => !isAnnotation(entry));
  const clients = info.lanes.filter(({ kind }) => kind === 'client');
  return traced.map(({ event, atNs, action }): Injection => {
    // A fault that waits for the end of a turn may be traced after one that was recorded later.
    const at = entries.findIndex((entry) => entry.atNs === atNs && entry.kind === action.kind);
    const references = referencesIn(registry.find(action)?.fields ?? {}, action).map(
      ({ name, target, number }) => ({
        name,
        lane: target === 'client' ? (clients[number - 1]?.id ?? 0) : number,
      }),
    );
    const names = [...new Set(references.map(({ name }) => name))];
    return {
      event,
      atNs,
      action,
      entry: at < 0 ? undefined : entries.splice(at, 1)[0],
      isRepair: isRepair(action, registry, info),
      lanes: references.map(({ lane }) => lane),
      settings: JSON.stringify(
        Object.entries(action).filter(([key]) => key !== 'process' && !names.includes(key)),
      ),
      sides: names.map((field) => references.filter(({ name }) => name === field).map(({ lane }) => lane)),
    };
  });
}

/** Returns when a fault with a duration of its own ends without a repair, or Infinity for any other. */
function expiryNsOf({ atNs, action }: Injection): number {
  const startNs = atNs + ('afterNs' in action && typeof action.afterNs === 'number' ? action.afterNs : 0);
  return 'forNs' in action && typeof action.forNs === 'number' ? startNs + action.forNs : Infinity;
}

/** Whether `later`, whose kind can end that of `start`, does so on all of its machines or links. */
function endsFault(later: Injection, start: Injection): boolean {
  if (later.event <= start.event) return false;
  return later.sides.every((side, at) => (start.sides[at] ?? []).every((lane) => side.includes(lane)));
}

/** Whether `later` heals at least one link of a fault on links. */
function endsLink(later: Injection, start: Injection, registry: FaultRegistry): boolean {
  if (later.event <= start.event || start.sides.length !== 2) return false;
  if (registry.find(later.action)?.ends?.includes(start.action.kind) !== true) return false;
  const [from = [], to = []] = start.sides.map((side, at) =>
    side.filter((lane) => later.sides[at]?.includes(lane) ?? true),
  );
  return from.some((sender) => to.some((receiver) => receiver !== sender));
}

function withOccasion(
  fault: StructuredMessage,
  info: FaultedRun,
  [first]: readonly Injection[],
): StructuredMessage {
  if (first?.entry?.inRecovery === true)
    return msg('fault/in-recovery', '{fault}, in the recovery phase', { fault });
  const trigger = first?.entry?.trigger;
  if (trigger === undefined) return fault;
  return msg('fault/triggered', '{fault}, {trigger}', {
    fault,
    trigger: describeTrigger(trigger, (lane) => info.lanes[lane]?.name ?? ''),
  });
}

function isTwoWayPartition([first, second, ...others]: readonly Injection[]): boolean {
  if (first === undefined || second === undefined || others.length > 0) return false;
  const isWhole = ({ action }: Injection): boolean =>
    action.kind === 'partition' && action.only === undefined;
  return isWhole(first) && isWhole(second) && first.sides.join('|') === second.sides.toReversed().join('|');
}

function withoutTrigger({ action }: Injection): FaultAction {
  const { trigger: _, ...rest } = action as ScheduledFault;
  return rest;
}

function groupLabel(
  info: FaultedRun,
  registry: FaultRegistry,
  group: readonly Injection[],
): StructuredMessage {
  const [first, second] = group as [Injection, ...Injection[]];
  if (second === undefined) return registry.describe(withoutTrigger(first), info);
  // One label for several machines states the first fault's settings, so it would be false for the others.
  const variants = [...Map.groupBy(group, ({ settings }) => settings).values()];
  if (variants.length > 1)
    return variants
      .map((each) => groupLabel(info, registry, each))
      .filter((label, at, all) => all.findIndex(({ message }) => message === label.message) === at)
      .reduce((earlier, later) => msg('explain/faults', '{earlier}; {later}', { earlier, later }));
  if (!isTwoWayPartition(group)) return registry.flag(group.map(withoutTrigger), info).long;
  const [few = [], many = []] = first.sides
    .toSorted((a, b) => a.length - b.length)
    .map((side) => side.map((lane) => info.lanes[lane]?.name ?? ''));
  return few.length + many.length === info.lanes.length - 1 && many.length > 2
    ? msg('explain/isolate', 'partition {few} from all others', { few })
    : msg('explain/partition', 'partition {few} from {many}', { few, many });
}
