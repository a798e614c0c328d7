/**
 * The generic fault types, and the type of a fault schedule's entries. A nemesis affects a run only through
 * its fault schedule.
 */
import * as z from 'zod';
import { nsPerMs } from '../../core/limits.ts';
import { msg, verbatim } from '../base/message.ts';
import { clockFaults, type ClockFaultMethods } from './clock.ts';
import { diskFaultRecords, type DiskFaultMethods } from './disk.ts';
import { type AnyAction, breaksNothing, fault, faultLabel } from './fault.ts';
import type { ActionOf, Fields } from './fields.ts';
import { checkMajority, type MajorityMethods } from './majority.ts';
import { networkFaults, type NetworkFaultMethods } from './network.ts';
import { preempt, type PreemptionMethods } from './preemption.ts';
import { endFaults, lifeFaults, type ProcessFaultMethods } from './process.ts';
import type { FaultTrigger } from './trigger.ts';
import { tcpFaults, type TcpFaultMethods } from './tcp.ts';
import {
  continueFaults,
  endAfterExtension,
  extendFaults,
  shortenFaults,
  type ExtensionMethods,
} from './extension.ts';

// A script's notes and goals are part of the fault schedule, so that a replay reproduces them too.
const note = fault('note', { text: z.string() })({
  does: "has no effect: adds a script's note to the timeline",
  family: null,
  whyNotDrawn: breaksNothing,
  isAnnotation: true,
  apply: (world, action) => world.annotate('note', action.text),
  describe: ({ text }) => msg('fault/note', 'note: {text}', { text }),
  flag: ([{ text }]) => faultLabel(verbatim(text)),
  line: (action, literal) => `note(${literal(action.text)})`,
});

const goal = fault('goal', { goal: z.string() })({
  does: 'has no effect: records that the script reached a goal',
  family: null,
  whyNotDrawn: breaksNothing,
  isAnnotation: true,
  apply: (world, action) => world.reached(action.goal),
  describe: (action) => msg('fault/goal', 'goal: {goal}', { goal: action.goal }),
  flag: ([action]) => faultLabel(verbatim(action.goal)),
  line: (action, literal) => `reached(${literal(action.goal)})`,
});

/** The fault types that every scenario has. When all faults are healed, they are healed in this order. */
export const genericFaults = [
  ...lifeFaults,
  ...networkFaults,
  ...tcpFaults,
  ...endFaults,
  ...clockFaults,
  ...diskFaultRecords,
  preempt,
  extendFaults,
  shortenFaults,
  checkMajority,
  continueFaults,
  note,
  goal,
] as const;

/**
 * The nemesis methods of the generic faults. Each module declares those of its own records, because the
 * compiler drops docstrings from inferred types.
 *
 * `member` may also be a group or a zone, which stands for each of its members.
 * A method with a `process` parameter acts on that process of the machine, and by default on all of them.
 * A method throws UsageError if its fault is impossible. A result of false means that nothing changed.
 */
export interface FaultMethods
  extends
    ProcessFaultMethods,
    PreemptionMethods,
    NetworkFaultMethods,
    TcpFaultMethods,
    ClockFaultMethods,
    DiskFaultMethods,
    ExtensionMethods,
    MajorityMethods {}

/**
 * The fault types that are known at compile time. A service adds its own by augmenting this interface. At run
 * time a fault schedule may also contain other kinds, so code must not assume that it has handled them all.
 * @public
 */
export interface KnownFaults {
  readonly generic: typeof genericFaults;
}

type ActionIn<Of> = Of extends {
  readonly kind: infer Kind extends string;
  readonly fields: infer Names extends Fields;
}
  ? ActionOf<Kind, Names>
  : never;

/**
 * A fault without its time: its `kind` (docs/api/fault-kinds.md), and the parameters of that kind.
 */
export type FaultAction = ActionIn<KnownFaults[keyof KnownFaults][number]>;

/**
 * One entry of a fault schedule: a fault and the time at which it is injected. With a `trigger`, the fault
 * waits from that time on for an I/O boundary, and lands there.
 */
export type ScheduledFault = {
  readonly atNs: number;
  readonly trigger?: FaultTrigger;
  /** Set if the recovery phase injected it. A replay skips the entry, because that phase derives it again. */
  readonly inRecovery?: true;
} & FaultAction;

/** Returns the entries that are a run's input, which a shrinker, a fork or an export can change. */
export function withoutRecovery(schedule: readonly ScheduledFault[]): ScheduledFault[] {
  return schedule.filter(({ inRecovery }) => inRecovery !== true);
}

/** Formats a time to the millisecond: `2.541 s`. Checkers' messages use a more precise format. */
export function formatShortTime(atNs: number): string {
  return `${(atNs / 1e9).toFixed(3)} s`;
}

/** Whether a fault schedule entry only annotates the run, as notes and goals do, and has no effect on it. */
export function isAnnotation({ kind }: AnyAction): boolean {
  return genericFaults.some((each) => each.kind === kind && each.isAnnotation === true);
}

/** Whether a fault schedule entry only shapes the phases of the run, and breaks nothing itself. */
export function isSetting({ kind }: AnyAction): boolean {
  return ['extendFaults', 'shortenFaults', 'checkMajority', 'continueFaults'].includes(kind);
}

/** Returns when the fault phase of a run ends, unless a violation ends it early. */
export function faultsEndNsOf(durationMs: number, schedule: readonly ScheduledFault[]): number {
  let plannedNs = durationMs * nsPerMs;
  let endNs = plannedNs;
  for (const each of schedule) {
    if (each.kind === 'extendFaults') endNs = endAfterExtension(plannedNs, endNs, each);
    if (each.kind === 'shortenFaults') endNs = Math.min(endNs, each.atNs + each.forNs);
    plannedNs = Math.min(plannedNs, endNs);
  }
  return endNs;
}
