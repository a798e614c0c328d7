/**
 * Flags of the world's lane, and their words. They are made on the page and not by the workers that read files, each of which would have to
 * load the words of all faults.
 */
import { actionIn } from '../../sim/faults/check.ts';
import {
  type InterventionAction,
  interventionWords,
  isRepair,
  isRequest,
} from '../../sim/faults/intervention.ts';
import { Kind } from '../../sim/trace/kinds.ts';
import { inSeconds } from '../../sim/trace/moment_text.ts';
import type { Lane } from '../../sim/trace/run_info.ts';
import { flagEvents } from './faults.ts';
import type { TraceView } from './trace.ts';

/** A flag on the world's lane. */
export interface Flag {
  readonly atNs: number;
  readonly event: number;
  /** Interventions of one kind and moment share a flag. */
  readonly events: readonly number[];
  readonly kind: 'fault' | 'repair' | 'violation' | 'goal' | 'note';
  readonly words: string;
  readonly short: string;
}

/** What the world's lane shows, in time order: faults, goals reached, violations, notes. */
export function flagsOf(trace: TraceView, events = flagEvents(trace)): readonly Flag[] {
  const flags: Flag[] = [];
  let pending: { readonly event: number; readonly action: InterventionAction }[] = [];
  const flush = (): void => {
    const [first] = pending;
    if (first !== undefined) flags.push(interventionFlag(trace, pending));
    pending = [];
  };
  for (const i of events) {
    const kind = trace.kinds[i];
    if (kind === Kind.intervene) {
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

/** A fault calls every machine by its number on the network, where clients come behind the members: n9 may be c4. */
export function withClientNames(flags: readonly Flag[], lanes: readonly Lane[]): readonly Flag[] {
  const named = (text: string): string => withLaneNames(text, lanes);
  return flags.map((flag) =>
    flag.kind === 'fault' || flag.kind === 'repair'
      ? { ...flag, words: named(flag.words), short: named(flag.short) }
      : flag,
  );
}

function interventionFlag(
  trace: TraceView,
  group: readonly { readonly event: number; readonly action: InterventionAction }[],
): Flag {
  const actions = group.map(({ action }) => action);
  const { long, short } = interventionWords(actions);
  const event = group[0]?.event ?? 0;
  return {
    atNs: trace.timesNs[event] as number,
    event,
    events: group.map((member) => member.event),
    kind: actions.every(isRequest) ? 'note' : actions.every(isRepair) ? 'repair' : 'fault',
    words: long,
    short,
  };
}

function saidFlag(trace: TraceView, event: number, kind: number): Flag {
  const said = violationSentence(trace.text(event, 0));
  const words = kind === Kind.violation ? said : trace.text(event, 0);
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

/** A violation's text is its sentence, or JSON with a sentence in it. */
function violationSentence(text: string): string {
  const value = parsed(text) as { sentence?: unknown } | null;
  return inSeconds(typeof value?.sentence === 'string' ? value.sentence : text);
}

function actionOf(text: string): InterventionAction {
  return actionIn(text) ?? { kind: 'note', text };
}

function parsed(text: string): unknown {
  if (!text.startsWith('{')) return null;
  try {
    return JSON.parse(text);
  } catch {
    return null;
  }
}

/** Faults know machines by their numbers alone: `n4` may be `worker-1`. */
export function withLaneNames(text: string, lanes: readonly Lane[]): string {
  return text.replaceAll(/\bn(\d+)\b/g, (name, number: string) => lanes[Number(number)]?.name ?? name);
}
