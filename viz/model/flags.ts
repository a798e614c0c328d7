/**
 * Flags of the world's lane, and their words. They are made on the page and not by the workers that read files, each of which would have to
 * load the words of all faults.
 */
import { type FaultAction } from '../../sim/faults/schedule.ts';
import { Kind } from '../../sim/trace/kinds.ts';
import type { Verdict } from '../../sim/trace/run_info.ts';
import { flagEvents } from './faults.ts';
import type { TraceView } from './trace.ts';
import type { StructuredMessage } from '../../sim/base/message.ts';
import { builtInFaults } from '../../sim/services/etcd/faults/index.ts';
import type { FaultNames } from '../../sim/faults/registry.ts';

/** A flag on the world's lane. */
export interface Flag {
  readonly atNs: number;
  readonly event: number;
  /** Interventions of one kind and moment share a flag. */
  readonly events: readonly number[];
  readonly kind: 'fault' | 'repair' | 'violation' | 'goal' | 'note';
  readonly words: string;
  /** The translatable form of `words`. */
  readonly description?: StructuredMessage;
  readonly short: string;
  /** The translatable form of `short`. */
  readonly shortDescription?: StructuredMessage;
}

/** What the world's lane shows, in time order: faults, goals reached, violations, notes. */
export function flagsOf(trace: TraceView, run: FaultNames, events = flagEvents(trace)): readonly Flag[] {
  const flags: Flag[] = [];
  let pending: { readonly event: number; readonly action: FaultAction }[] = [];
  const flush = (): void => {
    const [first] = pending;
    if (first !== undefined) flags.push(interventionFlag(trace, run, pending));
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
      flags.push(saidFlag(trace, i, kind as number));
    }
  }
  flush();
  return flags;
}

function interventionFlag(
  trace: TraceView,
  run: FaultNames,
  group: readonly { readonly event: number; readonly action: FaultAction }[],
): Flag {
  const actions = group.map(({ action }) => action);
  const { long, short } = builtInFaults.flag(actions, run);
  const event = group[0]?.event ?? 0;
  return {
    atNs: trace.timesNs[event] as number,
    event,
    events: group.map((member) => member.event),
    kind: actions.every((each) => builtInFaults.isRequest(each))
      ? 'note'
      : actions.every((each) => builtInFaults.isRepair(each))
        ? 'repair'
        : 'fault',
    words: long.message,
    description: long,
    short: short.message,
    shortDescription: short,
  };
}

function saidFlag(trace: TraceView, event: number, kind: number): Flag {
  const words = trace.text(event, 0);
  const shown = kind === Kind.violation ? 'violation' : kind === Kind.sometimes ? 'goal' : 'note';
  return {
    atNs: trace.timesNs[event] as number,
    event,
    events: [event],
    kind: shown,
    words,
    short: shown === 'violation' ? 'violation' : '',
  };
}

/** A trace row holds only a property id. This attaches the matching violation from the verdict. */
export function withViolations(flags: readonly Flag[], { violations, damage }: Verdict): readonly Flag[] {
  const unmatched = [...violations, ...(damage?.expected ?? [])];
  return flags.map((flag) => {
    if (flag.kind !== 'violation' && flag.kind !== 'note') return flag;
    const candidates = unmatched.filter(({ id }) => id === flag.words);
    const description = candidates.find(({ evidence }) => evidence.includes(flag.event)) ?? candidates[0];
    if (description === undefined) return flag;
    unmatched.splice(unmatched.indexOf(description), 1);
    return { ...flag, words: description.message, description };
  });
}

function actionOf(text: string): FaultAction {
  return builtInFaults.actionIn(text) ?? { kind: 'note', text };
}
