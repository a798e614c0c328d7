/** The moments of a saved run: their validation, and their place in its trace. */
import { formatVirtualTime } from '../../sim/base/format_values.ts';
import { UsageError } from '../../sim/base/usage_error.ts';
import { nsPerMs } from '../../core/limits.ts';
import type { RunFile } from '../../sim/trace/codec.ts';
import type { Period, RunMoment } from '../../sim/trace/queries/listings.ts';
import type { Position } from '../../sim/trace/queries/question.ts';

/** Returns a moment's time, and the last event up to it. Either may be past the end. */
export function positionOf({ trace }: RunFile, moment: RunMoment): Position {
  const timesNs = trace.timesNs.subarray(0, trace.length);
  if ('event' in moment) return { event: moment.event, atNs: timesNs[moment.event] ?? Infinity };
  return { atNs: moment.atNs, event: timesNs.findLastIndex((atNs) => atNs <= moment.atNs) };
}

/** Returns the earliest time that a report prints as `atNs`, if that is a whole millisecond. */
export function earliestShownAs(atNs: number): number {
  return atNs % nsPerMs === 0 ? Math.max(0, atNs - nsPerMs / 2) : atNs;
}

/** Throws UsageError if a question is about a moment that the run does not have. */
export function checkMoments(
  file: RunFile,
  { at, from, to }: Period & { readonly at?: RunMoment | undefined },
): void {
  const start = at ?? from;
  if (start === undefined) return;
  const { atNs, event } = positionOf(file, start);
  const endNs = file.info.summary.virtualNs;
  // Reports round the end to a millisecond.
  const atMs = Math.floor(atNs / nsPerMs);
  const name = 'event' in start ? `event ${event}` : formatVirtualTime(atMs * nsPerMs);
  if (atMs > Math.ceil(endNs / nsPerMs))
    throw new UsageError(
      `${name} is past the end of the run. Choose a time up to ${formatVirtualTime(endNs)}, or an event up to ${file.trace.length - 1}.`,
    );
  if (to !== undefined && positionOf(file, to).atNs < atNs)
    throw new UsageError(`--from: ${name} is after --to. Swap them.`);
}
