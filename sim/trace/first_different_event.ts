/** Finds where a replay begins to differ from its run. */
import type { RunFile } from './codec.ts';
import { describeEvent } from './json_lines.ts';
import { firstDifference } from './trace.ts';

/** Returns the index of the first event that differs, or else the length of the shorter trace. */
export function firstDifferentEvent(a: RunFile, b: RunFile): number {
  // Prefix digests cover only string ids, so the strings themselves may differ at an earlier event.
  const divergence = firstDifference(a.trace, b.trace);
  let at = 0;
  while (at < divergence && describeEvent(a, at) === describeEvent(b, at)) at++;
  return at;
}
