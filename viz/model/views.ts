/**
 * The machines' views over time: their data, timers, logs and so on. The worker records them while it
 * simulates (sim/run/machines/view_recorder.ts). For a run that the viewer cannot replay, only etcd's logs
 * can be derived from the trace.
 */
import type { Lane, LaneId } from '../../sim/base/lane.ts';
import type { Countdown, LogView, MachineView } from '../../sim/trace/machine_view.ts';
import { raftLogAt } from './disk.ts';
import { isEtcdMember } from './lanes.ts';
import { memberStateAt } from './members.ts';
import type { RunModel } from './run_model.ts';
import { lowerBound } from './trace.ts';

/** Returns how much of a machine's timer is left at `atNs`. */
export function remainingMs({ views }: RunModel, lane: LaneId, { endMs }: Countdown, atNs: number): number {
  const sample = views?.at(lane, atNs);
  return sample === undefined ? 0 : Math.max(0, endMs - sample.clockMs - (atNs - sample.atNs) / 1e6);
}

/** Returns a machine's view at `atNs`. It is empty if the machine has none. */
export function viewAt(model: RunModel, lane: Lane, atNs: number): MachineView {
  const view = model.views?.at(lane.id, atNs)?.view ?? {};
  if (!isEtcdMember(lane)) return view;
  if (model.views === undefined) return { log: tracedLog(model, lane.id, atNs) };
  // With an injected bug, a member may take an entry for durable before its sync. The trace knows better.
  if (view.log === undefined || model.info.options.bugs.length === 0) return view;
  return { ...view, log: { ...view.log, durableIndex: tracedLog(model, lane.id, atNs).durableIndex } };
}

const tracedEntries = 24;

function tracedLog(model: RunModel, lane: LaneId, atNs: number): LogView {
  const { trace, lives, progress } = model;
  const event = lowerBound(trace.timesNs, atNs + 1) - 1;
  const newest = raftLogAt(model, lane, event, tracedEntries);
  return {
    entries: newest.map(({ index, term }) => ({ index, term, command: '' })).reverse(),
    commitIndex: memberStateAt(trace, lives.get(lane), progress.get(lane), event).commit,
    durableIndex: (newest.findLast(({ durability }) => durability !== 'durable')?.index ?? Infinity) - 1,
  };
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
