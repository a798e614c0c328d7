/** Describes a member's log and an operation's path, for the inspector, the timeline and the stage. */
import type { LaneId } from '../../sim/base/lane.ts';
import type { MemberState } from '../../sim/trace/facts/facts.ts';
import type { EntryLoss } from '../../sim/trace/facts/losses.ts';
import type { OperationPath, PathStep } from '../../sim/trace/facts/paths.ts';
import { lagAt, type LagKind, lagKinds } from './lag.ts';
import { isOverwrite } from './member_log.ts';
import type { RunModel } from './run_model.ts';
import { formatCount, t } from './text.ts';

/** Formats an inclusive range of indexes, such as "entry 7" or "entries 7 to 9". */
export function describeEntries(first: number, last: number): string {
  return first === last ? t`entry ${first}` : t`entries ${first} to ${last}`;
}

/** Describes a loss without its member, such as "loses entries 7 to 9". */
export function describeLoss(loss: EntryLoss): string {
  const entries = describeEntries(loss.firstIndex, loss.lastIndex);
  return isOverwrite(loss) ? t`${entries} overwritten` : t`loses ${entries}`;
}

/** Describes a lag in entries, such as "log 12 behind". */
export function describeLag(kind: LagKind, entries: number): string {
  const count = formatCount(entries);
  return { log: t`log ${count} behind`, disk: t`disk ${count} behind`, applied: t`applied ${count} behind` }[
    kind
  ];
}

/** Lists what is wrong with a member's log and disk at a virtual time. */
export function describeStorage({ lags, lives }: RunModel, lane: LaneId, atNs: number): string[] {
  const lag = lags.get(lane);
  const isLying = lives.get(lane)?.lies.some(({ startNs, endNs }) => startNs <= atNs && atNs < endNs);
  return [
    ...(isLying === true ? [t`fsync lies`] : []),
    ...lagKinds.flatMap((kind) => {
      const entries = lag === undefined ? 0 : lagAt(lag[kind], atNs);
      return entries > 0 ? [describeLag(kind, entries)] : [];
    }),
  ];
}

/** Says what a power loss would take from a log. */
export function describeDurability({ lastIndex, synced, durable }: MemberState): string {
  if (lastIndex === null || durable === null) return t`The trace does not record which entries are durable.`;
  if (durable >= lastIndex) return t`Every entry in the log is durable.`;
  const risk = t`A power loss now could lose ${describeEntries(durable + 1, lastIndex)}.`;
  if (synced === null || synced <= durable) return risk;
  return `${risk} ${t`An fsync has reported success for ${describeEntries(durable + 1, synced)}.`}`;
}

/** Names the entries or ReadIndex rounds that carried an operation. */
export function describeCarriers({ entries, rounds }: OperationPath): string[] {
  if (entries === null || rounds === null)
    return [t`The trace does not record its log entry or ReadIndex round.`];
  const carriers = [
    ...entries.map(({ index, term }) => t`Log entry ${index} of term ${term}.`),
    ...rounds.map(({ index }) =>
      index === null ? t`A ReadIndex round that never returned.` : t`A ReadIndex round, at index ${index}.`,
    ),
  ];
  return carriers.length > 0 ? carriers : [t`No log entry and no ReadIndex round.`];
}

/** Describes a step of an operation's path. */
export function describePathStep({ info, trace, facts }: RunModel, step: PathStep): string {
  const { event, lane, entry } = step;
  const nameOf = (id: LaneId): string | undefined => info.lanes[id]?.name;
  const [name, index] = [nameOf(lane), entry?.index];
  switch (step.kind) {
    case 'request':
      return facts.stateAt(lane, event).status === 'paused'
        ? t`the request waits at ${name}, which is paused`
        : t`${name} gets the request`;
    case 'unreachable':
      return t`${name} is down when the request arrives`;
    case 'forward':
      return t`${name} forwards the proposal to ${nameOf(trace.arg(event, 0))}`;
    case 'append':
      return t`${name} appends entry ${index} of term ${entry?.term}`;
    case 'gain':
      return t`${name} gets entry ${index} from a snapshot or its disk`;
    case 'sync':
      return t`${name} has synced entry ${index}`;
    case 'falseSync':
      return t`${name} has synced entry ${index}, but it is not durable`;
    case 'commit':
      return t`${name} knows that entry ${index} is committed`;
    case 'apply': {
      const { applied, revision } = facts.stateAt(lane, event);
      return t`${name} has applied index ${applied ?? index}, revision ${revision ?? t`unknown`}`;
    }
    case 'lose':
      return t`${name} loses ${t`entry ${index}`}`;
    case 'readWait':
      return t`${name} waits for a ReadIndex round`;
    case 'readIndex':
      return t`${name} gets read index ${trace.arg(event, 1)}`;
    case 'response':
      return t`${name} responds`;
  }
}
