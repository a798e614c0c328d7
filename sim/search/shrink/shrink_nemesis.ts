/**
 * The shrinker's pass that shrinks the nemesis instead of its output.
 *
 * A strategy aims: it waits for a leader, pauses that one, and resumes it after the next election. A schedule
 * has only the times and the machines that came of it. Without an earlier fault, another member leads, and
 * the same entries miss. So this pass plays the last strategies before the violation alone and once, with new
 * draws, until one has the same violation.
 */
import { nsPerMs } from '../../../core/limits.ts';
import { familyOf } from '../../faults/classify.ts';
import type { ScheduledFault } from '../../faults/schedule.ts';
import { duringLongOutage, longOutage } from '../../faults/strategies/long_outage.ts';
import { attackNames } from '../../faults/strategies/role_faults.ts';
import type { SinglePlay } from '../../faults/strategy.ts';
import type { RunRequest } from '../../run/run.ts';
import type { Search } from './candidates.ts';
import { groupsOf } from './shrink_faults.ts';
import { firstSeenMs } from './shrink_time.ts';

/** With fewer faults, removing them one by one is as cheap. */
const faultsMin = 5;
/** The strategy of each try, counted back from the violation. A test makes one round of these. */
const turns = [0, 0, 0, 0, 1, 0, 0, 1, 0, 0, 0, 2, 0, 0, 1, 0];
/** If the user has set the number of attempts, plays get this share of them, for at most four rounds. */
const share = { ofAttempts: 1 / 8, triesMax: 4 * turns.length };

/** Returns the strategies before the violation, the last one first. Returns none if plays cannot help. */
function lastStrategies(search: Search, request: RunRequest): Omit<SinglePlay, 'draw'>[] {
  // A script's faults are the user's own. A play has no schedule for a control run, so it must be a draft.
  if (typeof request.scenario.nemesis === 'function' || search.draftRecoveryMs === undefined) return [];
  const groups = groupsOf(search, request).filter(({ atNs }) => atNs <= firstSeenMs(search) * nsPerMs);
  if (groups.length < faultsMin) return [];
  const entries = groups.flatMap((each) => each.entries.slice(0, 1)).reverse();
  const byStrategy = Map.groupBy(entries, (entry: ScheduledFault) => search.authors.of(entry));
  return [...byStrategy].flatMap(([strategy, own]) =>
    // A long outage takes no turn, and would not be shorter alone.
    strategy === undefined || strategy === longOutage.name || strategy === duringLongOutage.name
      ? []
      : { strategy, families: [...new Set(own.slice(0, 2).map(familyOf))] },
  );
}

/** Whether the last strategy before the violation aims at a role, such as the leader. */
export function endsWithAttack(search: Search, request: RunRequest): boolean {
  const [last] = lastStrategies(search, request);
  return last !== undefined && attackNames.includes(last.strategy);
}

/** Tries single plays of the last strategies. Returns whether one has the violation with fewer faults. */
export function playLastStrategies(search: Search, request: RunRequest): boolean {
  const { current, attempts } = search;
  const strategies = lastStrategies(search, request);
  if (strategies.length === 0) return false;
  const length = Number.isFinite(attempts)
    ? Math.min(attempts * share.ofAttempts, share.triesMax)
    : turns.length;
  const candidates = Array.from({ length }, (_, draw) => {
    const back = Math.min(turns[draw % turns.length] as number, strategies.length - 1);
    const singlePlay = { ...(strategies[back] as Omit<SinglePlay, 'draw'>), draw };
    // The original's length leaves the play time to end, and no later edit of the faults repeats its key.
    const { durationMs } = search.replays.original.info.options;
    return { ...current, durationMs, faultSchedule: [], singlePlay };
  });
  const count = groupsOf(search, request).length;
  return search.attemptFirst(candidates, (file) => groupsOf({ file }, request).length < count) !== null;
}
