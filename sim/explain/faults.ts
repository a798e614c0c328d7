/**
 * Groups a run's fault events so that each group is what a reader calls one fault: the two directions of a
 * partition with the heal that ends them, or a crash with its restart. It also edits fault schedules, to
 * remove a group or to move it in time.
 */
import { groupBy } from '../base/group_by.ts';
import { msg, type StructuredMessage } from '../base/message.ts';
import { referencesIn } from '../faults/fields.ts';
import type { FaultRegistry } from '../faults/registry.ts';
import { type FaultAction, isAnnotation, isSetting, type ScheduledFault } from '../faults/schedule.ts';
import type { CompleteScenario } from '../run/scenario/scenario.ts';
import { isRepair } from '../search/recovery.ts';
import type { RunFile } from '../trace/codec.ts';
import type { ExplainedFault } from '../trace/explanation.ts';
import { eventsOfKind } from '../trace/trace.ts';
import { describeTrigger } from '../faults/trigger.ts';

/** The faults of one kind that were injected at the same time, with their repairs. */
export interface FaultGroup extends ExplainedFault {
  /** When its first link was healed, if that was before `endNs`. An explanation shows it only until then. */
  readonly wholeUntilNs: number | undefined;
  /** The machines and clients that it names. Empty if it affects the whole network. */
  readonly lanes: readonly number[];
  /** Whether it acts on links, and not on machines. */
  readonly isOnLinks: boolean;
  /** The lanes that stand for it in a diagram: its machines, or the smaller side of its links. */
  readonly targets: readonly number[];
  /** Its entries in the fault schedule, and those of its repairs. */
  readonly entries: readonly ScheduledFault[];
  readonly repairs: readonly ScheduledFault[];
}

/** A `fault` event. The recovery phase's repairs have no entry in the schedule. */
interface Injection {
  readonly event: number;
  readonly atNs: number;
  readonly action: FaultAction;
  readonly entry: ScheduledFault | undefined;
  readonly isRepair: boolean;
  readonly lanes: readonly number[];
  /** The same lanes, by the field that names them. Only a fault on links has more than one. */
  readonly sides: readonly (readonly number[])[];
  /** The action without its targets, as JSON. */
  readonly settings: string;
}

/** Returns the run's fault groups in time order. */
export function faultGroupsOf(
  file: RunFile,
  registry: FaultRegistry,
  scenario: CompleteScenario,
): FaultGroup[] {
  const injections = injectionsOf(file, registry, scenario);
  const groups: [Injection, ...Injection[]][] = [];
  for (const each of injections) {
    if (each.entry === undefined || each.isRepair || isSetting(each.action)) continue;
    const last = groups.at(-1);
    if (last?.[0].atNs === each.atNs && last[0].action.kind === each.action.kind) last.push(each);
    else groups.push([each]);
  }
  return groups.map((group): FaultGroup => {
    const [{ event, atNs, action, sides }] = group;
    const ends = group.map((start) => injections.find((later) => endsFault(later, start, registry)));
    const lasting = 'forNs' in action && typeof action.forNs === 'number' ? atNs + action.forNs : Infinity;
    const endNs = Math.min(lasting, Math.max(...ends.map((end) => end?.atNs ?? Infinity)));
    const lanes = [...new Set(group.flatMap((each) => each.lanes))];
    const smallest = group
      .flatMap((each) => each.sides)
      .reduce((a, b) => (b.length < a.length ? b : a), lanes);
    const firstEnd = injections.find((later) => group.some((start) => endsLink(later, start, registry)));
    const wholeUntilNs = firstEnd !== undefined && firstEnd.atNs < endNs ? firstEnd.atNs : undefined;
    const fault = labelOf(file, registry, group);
    return {
      kind: action.kind,
      label:
        wholeUntilNs === undefined
          ? fault
          : msg('explain/healed-in-part', '{fault} (some links for longer)', { fault }),
      wholeUntilNs,
      atNs,
      ...(endNs < Infinity && { endNs }),
      event,
      lanes,
      isOnLinks: sides.length !== 1,
      targets: sides.length > 1 ? smallest : lanes,
      entries: group.flatMap(({ entry }) => entry ?? []),
      repairs: [...new Set(ends.flatMap((end) => (end?.isRepair === true ? (end.entry ?? []) : [])))],
    };
  });
}

/** Counts the fault groups of a fault schedule. */
export function countFaultGroups(
  schedule: readonly ScheduledFault[],
  registry: FaultRegistry,
  scenario: CompleteScenario,
): number {
  const faults = schedule.filter(
    (entry) => !isAnnotation(entry) && !isSetting(entry) && !isRepair(entry, registry, scenario),
  );
  return faults.filter(({ atNs, kind }, at) => atNs !== faults[at - 1]?.atNs || kind !== faults[at - 1]?.kind)
    .length;
}

function injectionsOf({ trace, info }: RunFile, registry: FaultRegistry, scenario: CompleteScenario) {
  const entries = info.faultSchedule.filter((entry) => !isAnnotation(entry));
  const clients = info.lanes.filter(({ kind }) => kind === 'client');
  return eventsOfKind(trace, 'fault').map((event): Injection => {
    const atNs = trace.timesNs[event] as number;
    const action = JSON.parse(trace.text(event, 0)) as FaultAction;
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
      isRepair: isRepair({ ...action, atNs }, registry, scenario),
      lanes: references.map(({ lane }) => lane),
      settings: JSON.stringify(
        Object.entries(action).filter(([key]) => key !== 'process' && !names.includes(key)),
      ),
      sides: names.map((field) => references.filter(({ name }) => name === field).map(({ lane }) => lane)),
    };
  });
}

function endsFault(later: Injection, start: Injection, registry: FaultRegistry): boolean {
  if (later.event <= start.event) return false;
  const isSameKind = later.isRepair && later.action.kind === start.action.kind;
  if (!isSameKind && registry.find(later.action)?.ends?.includes(start.action.kind) !== true) return false;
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

function labelOf({ info }: RunFile, registry: FaultRegistry, group: readonly Injection[]): StructuredMessage {
  const [first, second] = group as [Injection, ...Injection[]];
  if (second === undefined) return registry.describe(first.action, info);
  const [fault, trigger] = [groupLabel(info, registry, group), first.entry?.trigger];
  if (trigger === undefined) return fault;
  return msg('fault/triggered', '{fault}, {trigger}', {
    fault,
    trigger: describeTrigger(trigger, (lane) => info.lanes[lane]?.name ?? ''),
  });
}

function groupLabel(
  info: RunFile['info'],
  registry: FaultRegistry,
  group: readonly Injection[],
): StructuredMessage {
  // One label for several machines states the first fault's settings, so it would be false for the others.
  const variants = [...groupBy(group, ({ settings }) => settings).values()];
  if (variants.length > 1)
    return variants
      .map((each) =>
        each[0] !== undefined && each.length === 1
          ? registry.describe(each[0].action, info)
          : groupLabel(info, registry, each),
      )
      .reduce((earlier, later) => msg('explain/faults', '{earlier}; {later}', { earlier, later }));
  const [first, second, ...others] = group as [Injection, Injection, ...Injection[]];
  const isTwoWay = others.length === 0 && first.sides.join('|') === second.sides.toReversed().join('|');
  if (!isTwoWay || first.action.kind !== 'partition' || first.action.only !== undefined)
    return registry.flag(
      group.map(({ action }) => action),
      info,
    ).long;
  const [few = [], many = []] = first.sides
    .toSorted((a, b) => a.length - b.length)
    .map((side) => side.map((lane) => info.lanes[lane]?.name ?? ''));
  return few.length + many.length === info.lanes.length - 1 && many.length > 2
    ? msg('explain/isolate', 'partition {few} from all others', { few })
    : msg('explain/partition', 'partition {few} from {many}', { few, many });
}

/** Returns the schedule without the group's faults. Its repairs stay, because they may end others too. */
export function withoutFaultGroup(
  schedule: readonly ScheduledFault[],
  faultGroup: FaultGroup,
): ScheduledFault[] {
  const rest = schedule.filter((entry) => !faultGroup.entries.includes(entry));
  // With no other fault, this is the shrinker's control run, which need not be repeated.
  return rest.every((entry) => faultGroup.repairs.includes(entry)) ? [] : rest;
}

/**
 * Returns the schedule with the group moved by `byNs`. A triggered fault loses its trigger, so that it lands
 * at that very time. A repair that also ends another fault stays.
 */
export function withFaultGroupMoved(
  schedule: readonly ScheduledFault[],
  faultGroup: FaultGroup,
  faultGroups: readonly FaultGroup[],
  byNs: number,
): ScheduledFault[] {
  const shared = faultGroups.flatMap((other) => (other === faultGroup ? [] : other.repairs));
  const moved = [...faultGroup.entries, ...faultGroup.repairs.filter((entry) => !shared.includes(entry))];
  return schedule
    .map((entry) => {
      const { atNs, trigger: _, ...action } = entry;
      return moved.includes(entry) ? { ...action, atNs: atNs + byNs } : entry;
    })
    .sort((a, b) => a.atNs - b.atNs);
}
