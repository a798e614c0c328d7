/** One benchmark result. `target` is its minimum, or its maximum if `lower` is true. */
export interface Figure {
  readonly name: string;
  readonly unit: string;
  readonly value: number;
  readonly target?: number;
  readonly lower?: boolean;
}

/** Whether the result meets its target, if it has one. */
export function isMet({ value, target, lower = false }: Figure): boolean {
  return target === undefined || (lower ? value <= target : value >= target);
}

/** CPU time of this process, including GC and JIT. Other processes affect it less than wall time. */
export function cpuSecondsOf(work: () => void): number {
  const start = process.cpuUsage();
  work();
  const { user, system } = process.cpuUsage(start);
  return (user + system) / 1e6;
}

/** The lowest CPU time of `times` runs of `work`, after one warm-up. */
export function leastCpuSeconds(times: number, work: () => void): number {
  work();
  let least = Infinity;
  for (let i = 0; i < times; i++) least = Math.min(least, cpuSecondsOf(work));
  return least;
}
