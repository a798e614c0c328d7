/**
 * Builds the labelled flags of the timeline's fault lane. This runs on the main thread, so that the web
 * worker that loads traces does not have to bundle every fault type's descriptions.
 */
import { familyOf, isRepair } from '../../sim/faults/classify.ts';
import { type FaultGroup, untrustedFaultGroupsOf } from '../../sim/trace/summary/fault_groups.ts';
import { type FaultAction, isSetting } from '../../sim/faults/schedule.ts';
import { Kind } from '../../sim/trace/kinds.ts';
import type { RunFault, RunInfo, Verdict } from '../../sim/trace/run_info.ts';
import { flagEvents } from './faults.ts';
import { eventsOf, type TraceView } from './trace.ts';
import type { StructuredMessage } from '../../sim/base/message.ts';
import { builtInFaults } from '../../sim/services/etcd/faults/index.ts';
import type { FaultNames } from '../../sim/faults/registry.ts';

/** A marker on the fault lane. */
export interface Flag {
  readonly atNs: number;
  readonly event: number;
  /** All trace events that this flag stands for. Faults of the same kind and time share one flag. */
  readonly events: readonly number[];
  readonly kind: 'fault' | 'repair' | 'violation' | 'goal' | 'note';
  readonly label: string;
  /** The translatable form of `label`. */
  readonly description?: StructuredMessage;
  readonly short: string;
  /** The translatable form of `short`. */
  readonly shortDescription?: StructuredMessage;
  /** Whether it marks the run's failure, as opposed to one of its other violations. */
  readonly isFailure?: boolean;
  /**
   * For a violation, the time in the verdict. A check of the history runs at the end, so its event may be
   * much later.
   */
  readonly occurredNs?: number;
  /** Set for a flag of the kind `fault`. */
  readonly fault?: Pick<RunFault, 'family' | 'endNs' | 'targets'>;
}

/** Returns the flags for faults, reached goals, violations and notes, in time order. */
export function flagsOf(
  trace: TraceView,
  run: FaultNames & Pick<RunInfo, 'links'>,
  events = flagEvents(trace),
): readonly Flag[] {
  const flags: Flag[] = [];
  let pending: { readonly event: number; readonly action: FaultAction }[] = [];
  const flush = (): void => {
    const [first] = pending;
    if (first !== undefined) flags.push(faultFlag(trace, run, pending));
    pending = [];
  };
  for (const i of events) {
    const kind = trace.kinds[i];
    if (kind === Kind.fault) {
      const action = actionOf(trace.text(i, 0));
      const [first] = pending;
      const joins =
        first !== undefined &&
        first.action.kind === action.kind &&
        trace.timesNs[first.event] === trace.timesNs[i];
      if (!joins) flush();
      pending.push({ event: i, action });
    } else {
      flush();
      flags.push(annotationFlag(trace, i, kind as number));
    }
  }
  flush();
  return flags;
}

function faultFlag(
  trace: TraceView,
  run: FaultNames & Pick<RunInfo, 'links'>,
  group: readonly { readonly event: number; readonly action: FaultAction }[],
): Flag {
  const actions = group.map(({ action }) => action);
  const { long, short } = builtInFaults.flag(actions, run);
  const event = group[0]?.event ?? 0;
  const atNs = trace.timesNs[event] as number;
  const broken = actions.find((each) => !isRepair(each, builtInFaults, run));
  const isNote = actions.every((each) => builtInFaults.isRequest(each) || isSetting(each));
  const kind = isNote ? 'note' : broken === undefined ? 'repair' : 'fault';
  const family =
    broken === undefined || familyOf(broken) === 'service' ? (broken?.kind ?? '') : familyOf(broken);
  return {
    atNs,
    event,
    events: group.map((member) => member.event),
    kind,
    ...(kind === 'fault' && { fault: { family, endNs: atNs, targets: [] } }),
    label: long.message,
    description: long,
    short: short.message,
    shortDescription: short,
  };
}

/** Adds each fault's end and targets to its flag. The recovery phase starts at `recoveryNs`. */
export function withFaultEnds(
  flags: readonly Flag[],
  faults: readonly RunFault[],
  recoveryNs: number,
): readonly Flag[] {
  const byEvent = new Map(faults.map((fault) => [fault.event, fault]));
  return flags.map((flag) => {
    const fault = byEvent.get(flag.events.find((event) => byEvent.has(event)) ?? -1);
    const { fault: own, ...rest } = flag;
    if (own === undefined) return flag;
    // The recovery phase undoes a step of a clock with another step, which is no fault of the run.
    if (fault === undefined) return flag.atNs >= recoveryNs ? { ...rest, kind: 'repair' } : flag;
    return { ...flag, fault: { ...own, endNs: fault.endNs, targets: fault.targets } };
  });
}

const flagIndexes = new WeakMap<readonly Flag[], ReadonlyMap<number, Flag>>();

/** Returns the flag that stands for an event. The flags are indexed once, for the search. */
export function flagOfEvent(flags: readonly Flag[], event: number): Flag | undefined {
  const index =
    flagIndexes.get(flags) ??
    new Map(flags.flatMap((flag) => flag.events.map((each) => [each, flag] as const)));
  flagIndexes.set(flags, index);
  return index.get(event);
}

/** Returns the largest number of faults that are active at the same time. */
export function overlappingFaults(flags: readonly Flag[]): number {
  let [endsNs, most]: [number[], number] = [[], 0];
  for (const { atNs, fault } of flags) {
    if (fault === undefined) continue;
    endsNs = [...endsNs.filter((endNs) => endNs > atNs), fault.endNs];
    most = Math.max(most, endsNs.length);
  }
  return most;
}

function annotationFlag(trace: TraceView, event: number, kind: number): Flag {
  const label = trace.text(event, 0);
  const shown = kind === Kind.violation ? 'violation' : kind === Kind.sometimes ? 'goal' : 'note';
  return {
    atNs: trace.timesNs[event] as number,
    event,
    events: [event],
    kind: shown,
    label,
    short: shown === 'violation' ? label : '',
  };
}

/**
 * Adds the full description from the verdict to each violation's flag. The trace event itself holds only the
 * id of the violated property.
 */
export function withViolations(flags: readonly Flag[], { violations, damage }: Verdict): readonly Flag[] {
  const unmatched = [...violations, ...(damage?.effects ?? [])];
  return flags.map((flag) => {
    if (flag.kind !== 'violation' && flag.kind !== 'note') return flag;
    const candidates = unmatched.filter(({ id }) => id === flag.label);
    const description = candidates.find(({ evidence }) => evidence.includes(flag.event)) ?? candidates[0];
    if (description === undefined) return flag;
    unmatched.splice(unmatched.indexOf(description), 1);
    return {
      ...flag,
      label: description.message,
      description,
      isFailure: description === violations[0],
      ...(flag.kind === 'violation' && { occurredNs: Math.max(0, description.atNs) }),
    };
  });
}

function actionOf(text: string): FaultAction {
  return builtInFaults.actionIn(text) ?? { kind: 'note', text };
}

/** Returns the run's faults in time order, each with its repairs. */
export function faultGroupsIn(trace: TraceView, info: RunInfo): FaultGroup[] {
  return untrustedFaultGroupsOf(trace, eventsOf(trace, 'fault'), info, builtInFaults);
}
