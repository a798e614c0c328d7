/**
 * Finds the window in which an instantaneous fault must land. Trials move the fault from slot to slot of the
 * run without it, outwards and then by bisection, until the run passes. The slots are just before and just
 * after each instant at which the fault's machines do something, and at each I/O boundary in between:
 *
 *     | receive | write | sync |   |       | synced | send |   |
 *      \------ one instant -------/         \-- the next one --/
 *
 * An edge counts only if a step lies between its two slots. Otherwise time alone has closed the window.
 */
import { nsPerMs } from '../../core/limits.ts';
import type { LaneId } from '../base/lane.ts';
import { sortedJson } from '../base/sorted_json.ts';
import type { ScheduledFault } from '../faults/schedule.ts';
import { type FaultTrigger, triggerAt } from '../faults/trigger.ts';
import type { Run } from '../run/run.ts';
import type { RunFile } from '../trace/codec.ts';
import type { FaultGroup } from '../trace/summary/fault_groups.ts';
import type { TracePosition } from '../trace/trace.ts';
import { type PlacedCitation, stepsAt } from './cited_steps.ts';
import { givePlacebo } from './placebo.ts';
import { captureOf } from './replay_budget.ts';
import { RunActions } from './run_actions.ts';
import type { Trial, Trials } from './trials.ts';

/** A place at which a fault can land. */
interface Slot {
  readonly atNs: number;
  readonly trigger?: FaultTrigger;
  /** The instant that it belongs to, and its order within that if the run has a recorder. */
  readonly instantNs: number;
  readonly order: TracePosition;
  /** Whether its instant is one of a service that may hide its boundaries. */
  readonly isOpaque?: boolean;
}

/** Two slots: the fault fails the run at the first, and not at the second. */
type Edge = readonly [inside: number, outside: number];

/** The steps at the edges of a window, in the run without the fault. */
export interface WindowEdges {
  readonly opens: PlacedCitation;
  readonly closes: PlacedCitation;
}

/** The inputs of `findWindow`. */
export interface WindowSearch {
  readonly fault: FaultGroup;
  /** The failing run's schedule, and the one without the fault, with which it passes. */
  readonly schedule: readonly ScheduledFault[];
  readonly passingSchedule: readonly ScheduledFault[];
  /** Set if the trials also serve as samples of the programs' conditions. */
  readonly probeFromNs: number | undefined;
}

const instantKinds = ['crash', 'kill', 'stop', 'tcpReset', 'tcpClose', 'tcpBlackhole', 'tcpForget'];
/**
 * The factor by which the distance grows. A larger one would jump into the next window of a periodic program.
 */
const growth = 1.5;
/** The edges of a wider window say little. */
const stopsMax = 100;
/**
 * The controls repeat each edge in a full run with a placebo, and delay the restart by this much. Edges that
 * move then are due to chance.
 */
const restartDelayNs = 3 * nsPerMs;

/** Whether a fault does its harm at one instant. The window of any other would depend on its length. */
export const isInstantaneous = ({ kind }: FaultGroup): boolean => instantKinds.includes(kind);

/** Returns the edges of the fault's window, or undefined unless the run passes beyond both. */
export function findWindow(trials: Trials, search: WindowSearch): WindowEdges | undefined {
  const { fault, schedule, passingSchedule, probeFromNs } = search;
  const survey = (options: Parameters<Trials['run']>[1]) => {
    const boundaries: Slot[] = [];
    const onOpen = (run: Run): void => listenForSlots(run, fault.lanes, boundaries);
    const trial = trials.run({ faultSchedule: passingSchedule }, { ...options, onOpen });
    const slots = trial.result === 'passes' && trial.file ? slotsOf(trial.file, fault.lanes, boundaries) : [];
    return { trial, slots };
  };
  const { slots } = survey({ probeFromNs });
  const ofKind = (all: readonly ScheduledFault[]) => all.filter(({ kind }) => kind === fault.kind).length;
  const resultAt = (index: number, isControl = false): Trial['result'] => {
    const slot = slots[index] as Slot;
    const faultSchedule = withFaultAt(schedule, fault, slot, isControl ? restartDelayNs : 0);
    const options = isControl ? { onOpen: (run: Run) => givePlacebo(run, slot.atNs) } : { isDraft: true };
    const { result, outcome } = trials.run({ faultSchedule }, { probeFromNs, ...options });
    // A fault that was skipped, because it had nothing to act on, shows no edge.
    return result === 'passes' && ofKind(outcome.faultSchedule) < ofKind(schedule) ? 'unclear' : result;
  };
  const start = indexOfFault(slots, fault);
  if (start < 0 || resultAt(start) !== 'fails') return undefined;
  const edges: Edge[] = [];
  for (const direction of [1, -1]) {
    const edge = findEdge(start, stopsFrom(slots, start, direction), resultAt);
    if (edge === undefined || slots[edge[0]]?.instantNs !== slots[edge[1]]?.instantNs) return undefined;
    edges.push(edge);
  }
  const holds = ([inside, outside]: Edge): boolean =>
    resultAt(inside, true) === 'fails' && resultAt(outside, true) === 'passes';
  if (!edges.every(holds)) return undefined;

  const recorded = survey({ capture: 'sources' });
  const capture = captureOf(recorded.trial);
  if (capture === undefined || recorded.slots.length !== slots.length) return undefined;
  const actions = new RunActions(capture);
  const [closing = [], opening = []] = edges.map((edge) => {
    const [from, to] = edge.toSorted((a, b) => a - b).map((index) => recorded.slots[index]) as [Slot, Slot];
    const steps = stepsAt(actions, fault.lanes, from.instantNs);
    return steps.filter(({ order }) => order > from.order && order < to.order);
  });
  // No trial has separated the steps between two slots, so those that are nearest to the window stand for
  // all.
  const [opens, closes] = [opening.at(-1), closing[0]];
  return opens && closes && { opens, closes };
}

/**
 * Returns the slots that lead away from `start`: the far end of each instant with a boundary. The built-in
 * etcd reports few boundaries, so there every instant counts.
 */
function stopsFrom(slots: readonly Slot[], start: number, direction: number): number[] {
  const withBoundary = new Set(slots.filter(({ trigger }) => trigger).map(({ instantNs }) => instantNs));
  const stops: number[] = [];
  for (let index = start + direction; slots[index] && stops.length < stopsMax; index += direction) {
    const { order, instantNs, isOpaque } = slots[index] as Slot;
    if (order === direction * Infinity && (isOpaque === true || withBoundary.has(instantNs)))
      stops.push(index);
  }
  return stops;
}

/**
 * Returns the first edge from `start` along the `stops`, or undefined if the run fails at all that it tries.
 */
function findEdge(
  start: number,
  stops: readonly number[],
  resultAt: (index: number) => Trial['result'],
): Edge | undefined {
  const path = [start, ...stops];
  const bisect = ([inside, outside]: Edge, slotOf: (at: number) => number): Edge | undefined => {
    if (Math.abs(outside - inside) <= 1) return [slotOf(inside), slotOf(outside)];
    const middle = (inside + outside) >> 1;
    const result = resultAt(slotOf(middle));
    if (result === 'unclear') return undefined;
    return bisect(result === 'fails' ? [middle, outside] : [inside, middle], slotOf);
  };
  for (let inside = 0; inside < stops.length;) {
    const next = Math.min(stops.length, Math.max(inside + 1, Math.round(inside * growth)));
    const result = resultAt(path[next] as number);
    if (result === 'unclear') break;
    if (result === 'passes') {
      const coarse = bisect([inside, next], (at) => path[at] as number);
      return coarse && bisect(coarse, (index) => index);
    }
    inside = next;
  }
  return undefined;
}

function listenForSlots({ world }: Run, lanes: readonly LaneId[], slots: Slot[]): void {
  world.boundaries.listen((boundary) => {
    if (!lanes.includes(boundary.machine)) return;
    const { nowNs } = world.scheduler;
    const order = world.recorder?.now({ number: boundary.machine, cause: -1 }).order ?? 0;
    slots.push({ atNs: nowNs, instantNs: nowNs, order, trigger: triggerAt(boundary) });
  });
}

/** Returns the slots of a finished run's fault phase, in order. */
function slotsOf(
  { trace, world, info }: RunFile & Pick<Run, 'world'>,
  lanes: readonly LaneId[],
  boundaries: readonly Slot[],
): Slot[] {
  const byInstant = Map.groupBy(boundaries, ({ instantNs }) => instantNs);
  const instants = new Set(byInstant.keys());
  for (let event = 0; event < trace.length; event++)
    if (lanes.includes(trace.lanes[event] as LaneId)) instants.add(trace.timesNs[event] as number);
  const isOpaque = lanes.some((lane) => info.lanes[lane]?.kind === 'member');
  return [...instants]
    .filter((instantNs) => instantNs > 0 && instantNs < world.faultsEndNs)
    .sort((a, b) => a - b)
    .flatMap((instantNs) => [
      { atNs: instantNs - 1, instantNs, order: -Infinity, isOpaque },
      ...(byInstant.get(instantNs) ?? []),
      { atNs: instantNs + 1, instantNs, order: Infinity, isOpaque },
    ]);
}

/** Returns the slot at which the fault has landed, or else the last one before it. */
function indexOfFault(slots: readonly Slot[], { atNs, entries }: FaultGroup): number {
  const trigger = entries[0]?.trigger;
  if (trigger === undefined) return slots.findLastIndex((slot) => !slot.trigger && slot.atNs <= atNs);
  const isSame = (slot: Slot): boolean =>
    slot.atNs === atNs && slot.trigger !== undefined && sortedJson(slot.trigger) === sortedJson(trigger);
  const exact = slots.findIndex(isSame);
  return exact >= 0 ? exact : slots.findLastIndex(({ instantNs }) => instantNs <= atNs);
}

/** Returns the schedule with the fault at a slot. Its repairs keep their distance, plus `delayNs`. */
function withFaultAt(
  schedule: readonly ScheduledFault[],
  fault: FaultGroup,
  { atNs: slotNs, trigger }: Slot,
  delayNs: number,
): ScheduledFault[] {
  const moved = schedule.map((entry): ScheduledFault => {
    const isRepair = fault.repairs.includes(entry);
    if (!isRepair && !fault.entries.includes(entry)) return entry;
    const { trigger: _, ...plain } = entry;
    const atNs = slotNs + entry.atNs - fault.atNs + (isRepair ? delayNs : 0);
    return { ...plain, atNs, ...(atNs === slotNs && trigger && { trigger }) };
  });
  return moved.sort((a, b) => a.atNs - b.atNs);
}
