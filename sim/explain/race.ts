/**
 * Finds both sides of a race between goroutines. No runtime traces memory, so they are the line at which a
 * fault stalled a goroutine, and the lines that others reached meanwhile.
 */
import type { SourceLine } from '../trace/violation.ts';
import { type Action, noteAt } from './action.ts';
import { placeOf } from './action_text.ts';
import type { RunActions } from './run_actions.ts';

const overtakingsMax = 2;

/**
 * Returns the last stall up to `endNs` during which other goroutines ran in the same source file, and the
 * lines that they reached nearest to the stalled one. Returns none if there is no such stall.
 */
export function raceActions({ all, capture }: RunActions, endNs: number): Action[] {
  const stalls = all.filter(({ isStall, atNs }) => isStall && atNs <= endNs);
  for (const stall of stalls.toReversed()) {
    const { lane, source, order } = stall;
    // A stall at an unknown line has no file to compare.
    if (source === undefined) continue;
    // An overtaking belongs to the last stall before it on its machine.
    const nextStall = stalls.find((each) => each.lane === lane && each.order > order);
    const meanwhile = capture.recorder.overtakings
      .filter((each) => each.lane === lane && each.atNs <= endNs)
      .filter((each) => each.order > order && each.order < (nextStall?.order ?? Infinity));
    // Code that shares data is usually close together.
    const distanceOf = ({ line }: SourceLine): number => Math.abs(line - source.line);
    const rows = meanwhile
      .filter((each) => each.source.file === source.file)
      .sort((a, b) => distanceOf(a.source) - distanceOf(b.source))
      .slice(0, overtakingsMax)
      .map((other) => noteAt(other, 'service', other.describe({ place: placeOf(other.source) })));
    if (rows.length > 0) return [stall, ...rows];
  }
  return [];
}
