/**
 * Sizes outages by the programs' own timeouts (sim/world/timeouts.ts). The code that handles a timeout runs
 * only if the outage is longer. An outage that is just shorter makes the late response race with it.
 */
import type { RandomStream } from '../../world/random.ts';

/** The longest ordinary outage. Only some seeds have a longer one (long_outage.ts). */
export const ordinaryOutageMsMax = 8000;

/**
 * Timeouts that no timer shows, such as a server's TTL or the sum of a client's retries, are usually at most
 * one of these.
 */
const commonTimeoutsMs = [10_000, 10_000, 15_000, 30_000];

/** Returns a length close to a timeout. Some heartbeats give up only after their second period. */
function around(random: RandomStream, timeoutMs: number): number {
  const [lowPercent, highPercent] = random.pick([
    [90, 99],
    [101, 110],
    [101, 110],
    [110, 130],
    [201, 210],
  ] as const);
  return Math.ceil((timeoutMs * random.between(lowPercent, highPercent)) / 100);
}

/** Returns a length close to one of the timeouts that is at most `limitMs`, or null if there is none. */
export function drawOrdinaryOutageMs(
  random: RandomStream,
  timeoutsMs: readonly number[],
  limitMs: number,
): number | null {
  const short = timeoutsMs.filter((ms) => ms < limitMs);
  return short.length === 0 ? null : Math.min(around(random, random.pick(short)), ordinaryOutageMsMax);
}

/** Returns the length of a long outage. `timeoutsMs` is in ascending order. */
export function drawLongOutageMs(random: RandomStream, timeoutsMs: readonly number[]): number {
  const long = timeoutsMs.filter((ms) => 2 * ms > ordinaryOutageMsMax);
  const longestMs = long.at(-1);
  // The longest timeout comes up often, because outlasting it also outlasts all others.
  if (longestMs !== undefined && random.chance(1, 3))
    return Math.max(ordinaryOutageMsMax, Math.ceil((longestMs * random.between(105, 125)) / 100));
  const timeoutMs = random.pick(long.length > 0 && random.chance(2, 3) ? long : commonTimeoutsMs);
  return Math.max(ordinaryOutageMsMax, around(random, timeoutMs));
}
