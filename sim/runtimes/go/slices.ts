/**
 * Makes a long turn take time. Otherwise a goroutine that spins until something happens would keep it from
 * happening. Each slice of preemption points takes twice as long as the one before, for as long as the
 * spinning goes on. From the longest slice on, the spinning is an open item, which rule 3 requires to end.
 */
import { nsPerMs } from '../../../core/limits.ts';
import type { ProcessHost } from '../../run/machines/process.ts';
import { noSpin, spinCauseOf } from '../../run/machines/spin.ts';
import type { StartedItem } from '../../run/world/open_items.ts';
import { about } from '../../trace/subject.ts';
import type { Site } from './symbols.ts';

/** After this many preemption points in one turn, computing takes time. */
export const pointsPerSlice = 100_000;
const sliceNsMin = nsPerMs;
const sliceNsMax = 128 * nsPerMs;

/** The slices of one process. */
export class Slices {
  private readonly host: ProcessHost;
  private slice = { ns: 0, endNs: -Infinity };
  private item: StartedItem | undefined;
  /** The first line of the program at which one of the item's slices ended. */
  private site: Site | null = null;

  constructor(host: ProcessHost) {
    this.host = host;
  }

  /** Returns how long the last `pointsPerSlice` points took. Every goroutine of this turn waits that long. */
  charge(site: Site | null): number {
    const { scheduler, openItems } = this.host.world;
    const { nowNs } = scheduler;
    if (nowNs < this.slice.endNs) return this.slice.endNs - nowNs;
    const isRenewed = nowNs === this.slice.endNs;
    const ns = isRenewed ? Math.min(2 * this.slice.ns, sliceNsMax) : sliceNsMin;
    this.slice = { ns, endNs: nowNs + ns };
    if (!isRenewed && this.item !== undefined) {
      openItems.end(this.item);
      [this.item, this.site] = [undefined, null];
    }
    if (ns < sliceNsMax) return ns;
    this.site ??= site;
    if (this.item === undefined) openItems.add((this.item = this.createItem(nowNs)));
    return ns;
  }

  private createItem(startNs: number): StartedItem {
    const { host } = this;
    return {
      mustEnd: 'in every run',
      key: host.name,
      startNs,
      property: noSpin,
      // No event marks the end of the spinning: the last slice is just not renewed.
      isAwaited: () => !host.hasEnded && host.world.scheduler.nowNs <= this.slice.endNs,
      describe: () => ({
        ...about('process:spin').msg(
          'go/spin',
          '{machine} spins: a goroutine has kept running since {startNs} without ever blocking',
          { machine: host.name, startNs },
        ),
        ...(this.site && { location: { file: this.site.file, line: this.site.line } }),
        cause: spinCauseOf(host),
      }),
    };
  }
}
