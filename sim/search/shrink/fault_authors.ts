/** Tracks the strategies behind a run's faults while it shrinks. A replay has no nemesis to name them. */
import { sortedJson } from '../../base/sorted_json.ts';
import type { ScheduledFault } from '../../faults/schedule.ts';
import type { RunFile } from '../../trace/codec.ts';
import type { RunInfo } from '../../trace/run_info.ts';

/** The shrinker moves a fault in time, and may give it another trigger. */
const keyOf = ({ atNs: _atNs, trigger: _trigger, ...action }: ScheduledFault): string => sortedJson(action);

/** The strategy that last injected each fault of one failure. */
export class FaultAuthors {
  private readonly byFault = new Map<string, string>();
  private readonly strategies: RunInfo['strategies'];

  constructor(original: RunInfo) {
    this.strategies = original.strategies;
    this.learn(original);
  }

  /** Adds the faults of a run that has played the nemesis. Those after its violation did not cause it. */
  learn({ faultSchedule, faultStrategies = [], verdict }: RunInfo): void {
    const failedNs = verdict.violations[0]?.atNs ?? Infinity;
    for (const [index, entry] of faultSchedule.entries()) {
      const strategy = faultStrategies[index];
      if (typeof strategy === 'string' && entry.atNs <= failedNs) this.byFault.set(keyOf(entry), strategy);
    }
  }

  /** Returns the foreground strategy of an entry, or undefined if it has none. */
  of(entry: ScheduledFault): string | undefined {
    return this.byFault.get(keyOf(entry));
  }

  /** Returns the run with `strategies` and `faultStrategies`. */
  addTo(file: RunFile): RunFile {
    const { strategies } = this;
    if (strategies === undefined) return file;
    const names = file.info.faultSchedule.map((entry) => this.of(entry) ?? null);
    const faultStrategies = names.slice(0, names.findLastIndex((name) => name !== null) + 1);
    return {
      ...file,
      info: { ...(faultStrategies.length > 0 && { faultStrategies }), ...file.info, strategies },
    };
  }
}
