/**
 * The machines' views over time: their data, timers, logs and so on. The worker records them while it simulates
 * (sim/run/view_recorder.ts). For a run that the viewer cannot replay, only etcd's logs can be derived from the
 * trace.
 */
import type { Lane } from '../../sim/base/lane.ts';
import type { Countdown, LogView, MachineView, ViewSample } from '../../sim/trace/machine_view.ts';
import { raftLogAt } from './disk.ts';
import { isEtcdMember } from './lanes.ts';
import { memberStateAt } from './members.ts';
import type { RunModel } from './run_model.ts';
import { lowerBound } from './trace.ts';

/** The samples of all machines. It only grows, so the models of a live run share one. */
export class ViewHistory {
  /** The longest election timeout so far. All timers are drawn on this scale, so that they can be compared. */
  longestTimerMs = 1;
  private readonly byLane = new Map<number, ViewSample[]>();

  constructor(samples: readonly ViewSample[] = []) {
    this.append(samples);
  }

  append(samples: readonly ViewSample[]): void {
    for (const sample of samples) {
      const own = this.byLane.get(sample.lane) ?? [];
      this.byLane.set(sample.lane, own);
      own.push(sample);
      const { timer } = sample.view;
      if (timer !== undefined)
        this.longestTimerMs = Math.max(this.longestTimerMs, timer.endMs - timer.startMs);
    }
  }

  /** Returns a machine's last sample up to and including `atNs`. */
  at(lane: number, atNs: number): ViewSample | undefined {
    const own = this.byLane.get(lane) ?? [];
    let [low, high] = [0, own.length];
    while (low < high) {
      const middle = (low + high) >>> 1;
      if ((own[middle] as ViewSample).atNs <= atNs) low = middle + 1;
      else high = middle;
    }
    return own[low - 1];
  }
}

/** Returns how much of a machine's timer is left at `atNs`. */
export function remainingMs({ views }: RunModel, lane: number, { endMs }: Countdown, atNs: number): number {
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

function tracedLog(model: RunModel, lane: number, atNs: number): LogView {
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
  lane: number,
  key: string,
  event: number,
): string | undefined {
  return views?.at(lane, trace.timesNs[event] as number)?.view.data?.values[key];
}
