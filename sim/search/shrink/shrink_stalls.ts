/**
 * Shrinks the stalls of Go tests to those that a failure needs, and each of them to its least length:
 *
 *     random stalls   ->   at fewer lines   ->   a list   ->   a shorter list   ->   shorter stalls
 *
 * A race needs only the shortest stall, which reorders goroutines. A tight timeout needs a long one, or many.
 */
import { nsPerMs } from '../../../core/limits.ts';
import type { Stall } from '../../world/preemption.ts';
import type { Search } from './candidates.ts';
import { bisect, removeChunks } from './removal.ts';
import { attemptReplacement, removeStalledLines } from './shrink_faults.ts';

const lengthsNs = [0.05, 0.2, 0.5, 1, 2, 5, 10, 20, 30, 50, 70, 100].map((ms) => ms * nsPerMs);
/** After this many rejected lists in a row, the failure evidently needs the sum of many stalls. */
const missesMax = 24;
/** Longer lists get only one length for all of their stalls. */
const shortenedMax = 4;

/** Shrinks the one `preempt` fault of a suite's run, if it has one. */
export function shrinkTestStalls(search: Search): void {
  const listed = (): readonly Stall[] | undefined => search.file.info.testStalls?.list;
  if (listed() === undefined) removeStalledLines(search);
  if (listed() === undefined) return;
  let misses = 0;
  removeChunks(listed() ?? [], (subsets) => {
    for (const [position, stalls] of [...subsets].entries()) {
      if (stalls.length === 0 || misses++ >= missesMax || !attemptStalls(search, stalls)) continue;
      misses = 0;
      // The run's own list lacks the stalls that were no longer reached.
      return { position, remaining: listed() ?? [] };
    }
    return null;
  });
  shorten(search, () => true);
  const stalls = listed() ?? [];
  if (stalls.length > 1 && stalls.length <= shortenedMax)
    for (const { line, visit } of stalls)
      shorten(search, (each) => each.line === line && each.visit === visit);
  attemptList(search, listed() ?? []);
}

/** Finds the least limit on the length of the selected stalls. */
function shorten(search: Search, isSelected: (stall: Stall) => boolean): void {
  const stalls = search.file.info.testStalls?.list ?? [];
  const longestNs = Math.max(...stalls.filter(isSelected).map(({ stallNs }) => stallNs));
  const limits = lengthsNs.filter((ns) => ns < longestNs);
  bisect(0, limits.length, (at) =>
    attemptStalls(
      search,
      stalls.map((each) =>
        isSelected(each) ? { ...each, stallNs: Math.min(each.stallNs, limits[at] as number) } : each,
      ),
    ),
  );
}

/**
 * Tries the stalls by line, because an ordinal can change when other stalls go. Only the result gets points.
 */
function attemptStalls(search: Search, stalls: readonly Stall[]): boolean {
  return attemptList(
    search,
    stalls.map(({ test, line, visit, stallNs }) => ({ test, line, visit, stallNs })),
  );
}

function attemptList(search: Search, stalls: readonly Stall[]): boolean {
  const index = search.current.faultSchedule.findIndex(({ kind }) => kind === 'preempt');
  const fault = search.current.faultSchedule[index];
  if (fault?.kind !== 'preempt' || stalls.length === 0) return false;
  const { lines: _, points: _points, ...settings } = fault;
  const stallNs = Math.max(...stalls.map((each) => each.stallNs));
  return attemptReplacement(search, index, { ...settings, stallNs, stalls });
}
