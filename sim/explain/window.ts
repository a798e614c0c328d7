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
import { msg } from '../base/message.ts';
import { formatShortTime } from '../faults/schedule.ts';
import type { FaultWindow } from '../trace/explanation.ts';

const offsetsMs = [1, 20, 100, 250, 500, 1000, 3000];

/**
 * Replays the run with the fault at another time, and returns whether it fails. Returns null if the fault was
 * not injected then, or if the run fails in another way.
 */
export type Trial = (atNs: number) => boolean | null;

/**
 * Searches with at most `replays` trials, at times from 0 to `lastNs`. Returns undefined without a result.
 */
export function findWindow(
  fault: number,
  atNs: number,
  lastNs: number,
  replays: number,
  trial: Trial,
): FaultWindow | undefined {
  const trials = [{ atNs, fails: true }];
  const search = (direction: number, count: number): number => {
    const times = offsetsMs
      .map((ms) => atNs + direction * ms * nsPerMs)
      .filter((ns) => ns > 0 && ns < lastNs);
    let [failing, other] = [-1, times.length];
    for (let left = count; left > 0 && other - failing > 1; left--) {
      const middle = (failing + other) >> 1;
      const fails = trial(times[middle] as number);
      if (fails !== null) trials.push({ atNs: times[middle] as number, fails });
      if (fails === true) failing = middle;
      else other = middle;
    }
    return times[failing] ?? atNs;
  };
  const [fromNs, toNs] = [search(-1, replays >> 1), search(1, replays >> 1)];
  if (trials.length === 1) return undefined;
  trials.sort((a, b) => a.atNs - b.atNs);
  const timesThat = (wanted: boolean): string[] =>
    trials.filter(({ fails }) => fails === wanted).map((each) => formatShortTime(each.atNs));
  const [failing, others] = [timesThat(true), timesThat(false)];
  const label =
    others.length === 0
      ? msg('explain/window-open', 'The failure occurs with this fault at every time tried: {failing}.', {
          failing,
        })
      : msg(
          'explain/window',
          'The failure occurs with this fault at {failing}, but not at {others}. No other time was tried.',
          {
            failing,
            others,
          },
        );
  return { fault, fromNs, toNs, trials, label };
}
