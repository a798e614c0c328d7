/**
 * Finds the window in which a fault causes a failure, by replaying the run with the fault moved in time. In
 * each direction it searches a ladder of offsets by bisection, so that three replays tell 1 ms from 3 s:
 *
 *     offset     1   20   100   250   500   1000   3000 ms
 *     tried                      x     o      o               x fails, o does not
 *
 * A failure need not be monotonic in time, least of all in a program that loops. So the result lists its
 * trials, and claims nothing about the times between them.
 */
import { nsPerMs } from '../../core/limits.ts';
import { msg, type StructuredMessage } from '../base/message.ts';
import { formatShortTime } from '../faults/schedule.ts';
import type { FaultWindow } from '../trace/explanation.ts';

/** The most replays for one window. */
export const movesMax = 6;

const offsetsMs = [1, 20, 100, 250, 500, 1000, 3000];

/** The result of a replay. It is `unknown` if the fault was not injected, or the run fails in another way. */
export type TrialResult = 'fails' | 'passes' | 'unknown';

/** The search for the window of a fault that causes the failure at `atNs`. */
interface WindowSearch extends Pick<FaultWindow, 'fault'> {
  readonly atNs: number;
  /** Only earlier times are tried. */
  readonly limitNs: number;
  readonly trialsMax: number;
  /** Replays the run with the fault at another time. */
  readonly tryAt: (atNs: number) => TrialResult;
}

type Trial = FaultWindow['trials'][number];

/** Returns the window, or undefined if no replay has a result. */
export function findWindow(search: WindowSearch): FaultWindow | undefined {
  const { fault, atNs } = search;
  const earlier = offsetsMs.map((ms) => atNs - ms * nsPerMs);
  const later = offsetsMs.map((ms) => atNs + ms * nsPerMs);
  const moved = [...bisect(search, earlier), ...bisect(search, later)];
  if (moved.length === 0) return undefined;
  const trials = [{ atNs, fails: true }, ...moved].sort((a, b) => a.atNs - b.atNs);
  const failingNs = trials.filter(({ fails }) => fails).map((trial) => trial.atNs);
  const label = describeTrials(trials);
  return { fault, fromNs: Math.min(...failingNs), toNs: Math.max(...failingNs), trials, label };
}

/**
 * Bisects times, which are sorted by distance from the original one, for the farthest that still fails.
 * Returns the trials that had a result. Each of the two directions gets half of the allowed trials.
 */
function bisect({ limitNs, trialsMax, tryAt }: WindowSearch, timesNs: readonly number[]): Trial[] {
  const trials: Trial[] = [];
  let untried = timesNs.filter((ns) => ns > 0 && ns < limitNs);
  for (let left = Math.floor(trialsMax / 2); left > 0 && untried.length > 0; left--) {
    const middle = Math.floor((untried.length - 1) / 2);
    const atNs = untried[middle] as number;
    const result = tryAt(atNs);
    if (result !== 'unknown') trials.push({ atNs, fails: result === 'fails' });
    // Only a failure is a reason to look farther away. An unknown result narrows the search as a pass does.
    untried = result === 'fails' ? untried.slice(middle + 1) : untried.slice(0, middle);
  }
  return trials;
}

/** States at which of the tried times the fault causes the failure. */
function describeTrials(trials: readonly Trial[]): StructuredMessage {
  const failing = trials.filter(({ fails }) => fails).map(({ atNs }) => formatShortTime(atNs));
  const others = trials.filter(({ fails }) => !fails).map(({ atNs }) => formatShortTime(atNs));
  if (others.length === 0)
    return msg('explain/window-open', 'The failure occurs with this fault at every time tried: {failing}.', {
      failing,
    });
  return msg(
    'explain/window',
    'The failure occurs with this fault at {failing}, but not at {others}. No other time was tried.',
    { failing, others },
  );
}
