/**
 * Derives the lasting effects of faults: partitions over time, and the state of each clock. flags.ts labels
 * the individual faults, and drawing/faults.ts draws both.
 */
import type { ScheduledFault } from '../../sim/faults/schedule.ts';
import { Kind } from '../../sim/trace/kinds.ts';
import { parseClientLog } from './logs.ts';
import { fieldsOf } from './operations.ts';
import { eventsOf, type TraceView } from './trace.ts';
import { isMachine, type Lane } from '../../sim/base/lane.ts';
import type { NameOf } from '../../sim/faults/fault.ts';

/**
 * Returns the events that get a flag: faults, violations, goals and notes. Clients' logs go on their own
 * lanes instead.
 */
export function flagEvents(trace: TraceView): Int32Array {
  return eventsOf(trace, 'fault', 'violation', 'sometimes', 'note').filter(
    (event) => trace.kinds[event] !== Kind.note || parseClientLog(trace.text(event, 0)) === null,
  );
}

/**
 * Returns every fault that the run applied, at the time at which it took effect. Unlike the fault schedule,
 * this includes the repairs of the recovery phase.
 */
export function appliedFaults(trace: TraceView): readonly ScheduledFault[] {
  return [...eventsOf(trace, 'fault')].map(
    (event) => ({ ...fieldsOf(trace.text(event, 0)), atNs: trace.timesNs[event] }) as ScheduledFault,
  );
}

/**
 * A time range in which the same set of network links was either dropping messages (cut) or holding them
 * back.
 */
export interface CutSpan {
  readonly startNs: number;
  readonly endNs: number;
  /** The text that describes the partition, such as "n1 | n2 n3 n4 n5" or "n1 ↛ n2 n3". */
  readonly label: string;
  /**
   * The members to shade on the timeline: those outside the largest connected group. If all members are still
   * connected, the senders on the cut links are shaded.
   */
  readonly cutOff: readonly number[];
  /** The sides of the partition. There is only one group if the partition is one-way or partial. */
  readonly groups: readonly (readonly number[])[];
}

/** The way in which a link blocks its messages: it drops all, holds them back, or stops only some types. */
export type Blockage = 'dropped' | 'held' | 'filtered';

/** Replays the faults to find the partitions between machines. */
export function cutSpans(
  faultSchedule: readonly ScheduledFault[],
  lanes: readonly Lane[],
  endOfRunNs: number,
): readonly CutSpan[] {
  const members = lanes.filter(isMachine).length;
  const nameOf = (machine: number): string => lanes[machine]?.name ?? '';
  const links = new Map<number, Blockage>();
  const spans: CutSpan[] = [];
  let sinceNs = 0;
  let before = '';
  let hasChanged = false;
  let open: Omit<CutSpan, 'startNs' | 'endNs'> | null = null;
  const close = (atNs: number): void => {
    if (open !== null && atNs > sinceNs) spans.push({ ...open, startNs: sinceNs, endNs: atNs });
  };
  faultSchedule.forEach((fault, i) => {
    // A fault that affects only some message types is shown as a flag, but is not drawn as a partition.
    const isFiltered = (fault.kind === 'partition' || fault.kind === 'hold') && fault.only !== undefined;
    if (!isFiltered && changeLinks(links, fault)) hasChanged = true;
    // The two directions of a partition are separate faults with the same time, so apply all of them before
    // describing the result.
    if (!hasChanged || faultSchedule[i + 1]?.atNs === fault.atNs) return;
    hasChanged = false;
    const described = describe(links, members, nameOf);
    const signature = described === null ? '' : described.label;
    if (signature === before) return;
    close(fault.atNs);
    sinceNs = fault.atNs;
    before = signature;
    open = described;
  });
  close(endOfRunNs);
  return spans;
}

/** A link's key is `from * linkStride + to`. */
export const linkStride = 1024;

/** Applies a fault to the blocked links. Returns false if it is not about them. */
export function changeLinks(links: Map<number, Blockage>, fault: ScheduledFault): boolean {
  if (fault.kind === 'heal') {
    links.clear();
    return true;
  }
  if (fault.kind !== 'partition' && fault.kind !== 'hold' && fault.kind !== 'release') return false;
  // The faults may come from an untrusted file.
  if (!Array.isArray(fault.from) || !Array.isArray(fault.to)) return false;
  for (const from of fault.from as readonly number[]) {
    for (const link of (fault.to as readonly number[]).map((to) => from * linkStride + to)) {
      if (fault.kind === 'release') links.delete(link);
      else if (links.get(link) === 'dropped') continue;
      else if (fault.kind === 'hold') links.set(link, 'held');
      else links.set(link, fault.only === undefined ? 'dropped' : 'filtered');
    }
  }
  return true;
}

function describe(
  all: ReadonlyMap<number, Blockage>,
  members: number,
  nameOf: NameOf,
): Omit<CutSpan, 'startNs' | 'endNs'> | null {
  const joinsMembers = (from: number, to: number): boolean => from !== to && Math.max(from, to) <= members;
  const links = new Map([...all].filter(([link]) => joinsMembers(senderOf(link), link % linkStride)));
  if (links.size === 0) return null;
  const groups = groupsOf(links, members);
  const bySender = Map.groupBy(
    [...links.keys()].sort((a, b) => a - b),
    senderOf,
  );
  const isComplete = groups.length > 1 && acrossOnly(links, groups);
  const label = isComplete
    ? groups.map((group) => group.map(nameOf).join(' ')).join('  |  ')
    : describeOneWay(bySender, nameOf);
  return {
    label: [...links.values()].every((state) => state === 'held') ? `held: ${label}` : label,
    cutOff: groups.length > 1 ? groups.slice(1).flat() : [...bySender.keys()],
    groups: isComplete ? groups : groups.slice(0, 1),
  };
}

const senderOf = (link: number): number => Math.floor(link / linkStride);

/** Returns the connected components over links that work in both directions, largest first. */
function groupsOf(links: ReadonlyMap<number, Blockage>, members: number): number[][] {
  const groups: number[][] = [];
  const seen = new Set<number>();
  for (let start = 1; start <= members; start++) {
    if (seen.has(start)) continue;
    const group = [start];
    seen.add(start);
    for (const at of group) {
      for (let to = 1; to <= members; to++) {
        const open = !links.has(at * linkStride + to) && !links.has(to * linkStride + at);
        if (!seen.has(to) && open) {
          seen.add(to);
          group.push(to);
        }
      }
    }
    groups.push(group.toSorted((a, b) => a - b));
  }
  return groups.toSorted((a, b) => b.length - a.length || (a[0] ?? 0) - (b[0] ?? 0));
}

/** Whether this is a complete partition: every link between different groups is cut in both directions. */
function acrossOnly(links: ReadonlyMap<number, Blockage>, groups: readonly number[][]): boolean {
  return groups.every((group) =>
    groups.every(
      (other) => group === other || group.every((a) => other.every((b) => links.has(a * linkStride + b))),
    ),
  );
}

function describeOneWay(bySender: ReadonlyMap<number, readonly number[]>, nameOf: NameOf): string {
  const parts = [...bySender].map(
    ([from, links]) => `${nameOf(from)} \u219b ${links.map((link) => nameOf(link % linkStride)).join(' ')}`,
  );
  return (parts.length > 3 ? [...parts.slice(0, 3), `${parts.length - 3} more`] : parts).join(', ');
}

/** A machine's clock at a point in time, after the faults so far. */
interface ClockState {
  /** The monotonic clock's offset from true virtual time. Positive means ahead. */
  readonly offsetNs: number;
  /** The clock's drift in parts per million. Positive means fast. */
  readonly driftPpm: number;
  readonly frozen: boolean;
  /**
   * The sum of all jumps that faults applied to the wall clock. It adds to `offsetNs`. Positive means
   * forward.
   */
  readonly steppedNs: number;
}

const million = 1_000_000;

/** Converts a duration of virtual time to whole nanoseconds on a clock with this drift. */
function localElapsed(elapsedNs: number, driftPpm: number): number {
  const rate = million + driftPpm;
  return Math.floor(elapsedNs / million) * rate + Math.floor(((elapsedNs % million) * rate) / million);
}

/** Returns a member's clock state at virtual time `atNs`, including faults at exactly that time. */
export function clockAt(faultSchedule: readonly ScheduledFault[], member: number, atNs: number): ClockState {
  let localNs = 0;
  let sinceNs = 0;
  let driftPpm = 0;
  let frozen = false;
  let steppedNs = 0;
  const goOn = (worldNs: number): void => {
    if (!frozen) localNs += localElapsed(worldNs - sinceNs, driftPpm);
    sinceNs = worldNs;
  };
  for (const one of faultSchedule) {
    if (one.atNs > atNs) continue;
    const isClocks = one.kind === 'clockDrift' || one.kind === 'clockFreeze' || one.kind === 'clockThaw';
    if (one.kind === 'clockStep' && one.member === member) steppedNs += one.byNs;
    if (!isClocks || one.member !== member) continue;
    goOn(one.atNs);
    if (one.kind === 'clockDrift') driftPpm = one.ppm;
    else frozen = one.kind === 'clockFreeze';
  }
  goOn(atNs);
  return { offsetNs: localNs - atNs, driftPpm, frozen, steppedNs };
}

/** Whether the clock shows true virtual time. */
export function isAccurate({ offsetNs, driftPpm, frozen, steppedNs }: ClockState): boolean {
  return offsetNs === 0 && driftPpm === 0 && !frozen && steppedNs === 0;
}
