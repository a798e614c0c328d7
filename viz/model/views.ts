/**
 * The machines' views over time: their data, timers, logs and so on. The worker records them while it
 * simulates (sim/run/machines/view_recorder.ts). For a run that the viewer cannot replay, only etcd's logs
 * are known, from sim/trace/facts.
 */
import type { Lane, LaneId } from '../../sim/base/lane.ts';
import { positionAt } from '../../sim/trace/facts/events.ts';
import type { EntryLoss } from '../../sim/trace/facts/losses.ts';
import type { Countdown, LogEntryView, LogView, MachineView } from '../../sim/trace/machine_view.ts';
import { isEtcdMember } from './lanes.ts';
import { type LogEntry, lostEntries, newestEntries, openLossAt } from './member_log.ts';
import type { RunModel } from './run_model.ts';

/** Returns how much of a machine's timer is left at `atNs`. */
export function remainingMs({ views }: RunModel, lane: LaneId, { endMs }: Countdown, atNs: number): number {
  const sample = views?.at(lane, atNs);
  return sample === undefined ? 0 : Math.max(0, endMs - sample.clockMs - (atNs - sample.atNs) / 1e6);
}

/** A log as the stage draws it. An entry whose term is unknown has term 0. */
export interface StageLog extends LogView {
  /** The entries after its end that its disk has lost. */
  readonly lost?: readonly LogEntryView[];
  /** Whether the trace does not tell what the log has. */
  readonly isUnknown?: boolean;
}

/** A machine as the stage draws it. */
export interface StageView extends MachineView {
  readonly log?: StageLog | undefined;
}

const entriesMax = 56;

/**
 * Returns a machine's view at `atNs`. It is empty if the machine has none. A member's own view says what it
 * believes, and stays as it was when the member went down. So the facts decide what is durable or lost.
 */
export function viewAt(model: RunModel, lane: Lane, atNs: number): StageView {
  const view = model.views?.at(lane.id, atNs)?.view ?? {};
  if (!isEtcdMember(lane)) return view;
  const event = model.facts.eventAt(atNs);
  const state = model.facts.stateAt(lane.id, event);
  if (state.status === 'notStarted' && model.views !== undefined) return view;
  const lastIndex = state.lastIndex ?? 0;
  const loss = openLossAt(model, lane.id, event);
  const lost =
    loss === undefined
      ? []
      : lostEntries(loss, Math.max(lastIndex + 1, loss.lastIndex - entriesMax + 1), loss.lastIndex).map(
          (entry) => withCommand(entry, logBefore(model, loss)),
        );
  const durableIndex = state.status === 'notStarted' ? 0 : state.durable;
  const isRunning = state.commit !== null;
  if (isRunning && view.log !== undefined) return { ...view, log: { ...view.log, durableIndex, lost } };
  const lastCommit = view.log?.commitIndex ?? lastCommitOf(model, lane.id, event);
  const compactedIndex = Math.min(view.log?.compactedIndex ?? 0, lastIndex);
  const log: StageLog = {
    entries: (newestEntries(state, entriesMax) ?? [])
      .filter(({ index }) => index > compactedIndex)
      .map((entry) => withCommand(entry, view.log)),
    commitIndex: state.commit ?? Math.min(lastCommit, lastIndex),
    compactedIndex,
    durableIndex,
    lost,
    isUnknown: state.log === null && state.status !== 'notStarted',
  };
  // Its last values may be the effects of entries that it has lost.
  return lastCommit > (state.lastIndex ?? Infinity)
    ? { ...view, data: undefined, history: undefined, log }
    : { ...view, log };
}

/** Returns the commit index that a member had when it last ran. */
function lastCommitOf({ facts }: RunModel, lane: LaneId, event: number): number {
  const points = facts.progressOf(lane);
  let at = positionAt(points, event);
  while (points[at]?.commit === null) at--;
  return points[at]?.commit ?? 0;
}

/** Returns the view of a member's log right before a loss, which has the commands of the lost entries. */
export function logBefore({ views }: RunModel, { lane, atNs }: EntryLoss): LogView | undefined {
  return views?.at(lane, atNs - 1)?.view.log;
}

function withCommand({ index, term }: LogEntry, log: LogView | undefined): LogEntryView {
  const known = log?.entries.find((entry) => entry.index === index && entry.term === term);
  return known ?? { index, term: term ?? 0, command: '' };
}

/** Returns a machine's value of a key right after `event`, or undefined if it has none. */
export function valueAt(
  { views, trace }: RunModel,
  lane: LaneId,
  key: string,
  event: number,
): string | undefined {
  return views?.at(lane, trace.timesNs[event] as number)?.view.data?.values[key];
}
