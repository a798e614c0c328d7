/** The records of a run on upstream etcd from which a swarm reports on a patch. No trace stores them. */
import type { WatchResponse } from '../../../../core/api/watch.ts';
import { nsPerMs } from '../../../../core/limits.ts';
import type { Trace } from '../../../trace/trace.ts';
import type { Exchange } from '../checkers/api/exchanges.ts';

/** A busy line is recorded only this often. */
const resolutionNs = 100 * nsPerMs;

const ofTraces = new WeakMap<Trace, Observations>();

/** Returns the records of the run that has made a trace in this thread, if it ran upstream etcd. */
export const observationsOf = (trace: Trace): Observations | undefined => ofTraces.get(trace);

/** The records of one run. */
export class Observations {
  readonly exchanges: readonly Exchange[];
  /** The responses on the watch streams of the workload's clients. */
  readonly watchMessages: { stream: number; member: number; atNs: number; watch: WatchResponse }[] = [];
  /** By changed line: the times at which a member has passed it. */
  readonly passes = new Map<string, number[]>();
  /** The first time at which a fault has landed at a changed line. */
  lineFaultNs = Infinity;

  constructor(trace: Trace, exchanges: readonly Exchange[]) {
    this.exchanges = exchanges;
    ofTraces.set(trace, this);
  }

  onLine(site: string, nowNs: number, isFiring: boolean): void {
    const times = this.passes.get(site);
    if (times === undefined) this.passes.set(site, [nowNs]);
    else if (nowNs - (times.at(-1) as number) >= resolutionNs) times.push(nowNs);
    if (isFiring) this.lineFaultNs = Math.min(this.lineFaultNs, nowNs);
  }
}
