/** Stores the views that the worker records, and finds the one that a machine had at a given time. */
import type { LaneId } from '../../sim/base/lane.ts';
import type { ViewSample } from '../../sim/trace/machine_view.ts';

/** The samples of all machines. It only grows, so the models of a live run share one. */
export class ViewHistory {
  /**
   * The longest election timeout so far. All timers are drawn on this scale, so that they can be compared.
   */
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
  at(lane: LaneId, atNs: number): ViewSample | undefined {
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
