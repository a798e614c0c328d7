/**
 * Counts the sockets, files and goroutines of programs as each fault begins, and finds the counts that have
 * risen in steps. Counting never changes a run. A step is a rise that is never undone:
 *
 *     count    2  9  3  3  4  8  5      <- the last one is from the end of the run
 *     floor    2  3  3  3  4  5  5      <- the lowest count from there on: three steps
 *
 * That is only a suspicion, because a pool grows in steps too. search/leaks.ts tests it.
 */
import type { ResourceGrowth, ResourceKind } from '../../trace/run_info.ts';
import type { SourceLine } from '../../trace/violation.ts';

/** A socket, file or goroutine that a process holds. */
export interface Resource {
  readonly kind: ResourceKind;
  /** The line that created it. A descriptor has one only in a replay that captures source lines. */
  readonly source?: SourceLine | undefined;
}

/** The counts of one process's resources that have the same kind and source. */
interface Series extends Resource {
  /** By sample. */
  readonly counts: number[];
}

/** Connecting to each peer on demand takes a few steps too. So few steps count only among few faults. */
const stepsMin = 3;
const stepsAmongManyFaults = 6;

/** Returns a string that is equal for resources of the same kind and source. */
export function resourceKey({ kind, source }: Resource): string {
  return source === undefined ? kind : `${kind} ${source.file}:${source.line}`;
}

/** The resources of one process over time. */
export class ResourceGauge {
  readonly owner: ResourceGrowth['owner'];
  /** Lists the resources that the process holds now. */
  readonly list: () => Iterable<Resource>;
  private readonly series = new Map<string, Series>();
  private samples = 0;

  constructor(owner: ResourceGrowth['owner'], list: () => Iterable<Resource>) {
    this.owner = owner;
    this.list = list;
  }

  /** Adds the current counts to the series. */
  sample(): void {
    for (const resource of this.list()) {
      const key = resourceKey(resource);
      const series = this.series.getOrInsertComputed(key, () => ({ ...resource, counts: [] }));
      series.counts[this.samples] = (series.counts[this.samples] ?? 0) + 1;
    }
    this.samples++;
  }

  /** Takes the last sample, and returns the counts that have risen in steps. */
  findGrowth(): ResourceGrowth[] {
    const faults = this.samples;
    if (faults < stepsMin) return [];
    const stepsNeeded = Math.max(stepsMin, Math.min(faults / 2, stepsAmongManyFaults));
    this.sample();
    return [...this.series.values()].flatMap(({ kind, source, counts }) => {
      const to = counts[faults] ?? 0;
      let floor = to;
      let steps = 0;
      for (let sample = faults - 1; sample >= 0; sample--) {
        const count = counts[sample] ?? 0;
        if (count < floor) steps++;
        floor = Math.min(floor, count);
      }
      if (steps < stepsNeeded) return [];
      return { owner: this.owner, kind, ...(source && { source }), from: floor, to, steps };
    });
  }
}
