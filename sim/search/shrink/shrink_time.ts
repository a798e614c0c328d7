/** The shrinker's passes that shorten a run, and move its faults and operations in time. */
import { nsPerMs } from '../../../core/limits.ts';
import { faultsEndNsOf } from '../../faults/schedule.ts';
import type { Search } from './candidates.ts';
import { isForbiddenLine } from '../kept_parts.ts';
import type { RunCase } from '../replays.ts';

/** Returns when the current run's violation became certain. Of several forbidden lines, the first decides. */
export function firstSeenMs({ violation: { atNs, subject, evidence }, file }: Search): number {
  const firstLineNs = isForbiddenLine(subject) ? file.trace.timesNs[evidence[0] as number] : undefined;
  return Math.ceil((firstLineNs ?? atNs) / nsPerMs);
}

/** Tries to end the fault phase at the violation, unless that would make the phase empty or no shorter. */
export function endAtViolation(search: Search): void {
  const { current } = search;
  const seenMs = firstSeenMs(search);
  if (seenMs > 0 && seenMs < faultPhaseEndMs(current)) search.attempt(endingAt(current, seenMs));
}

/** The fractions of the fault phase to try keeping. All are exact in floating point. */
const durationFractions = [1 / 4, 1 / 2, 3 / 4, 7 / 8];

/** Shortens the fault phase: first to the violation, then to fractions of its length after the boot. */
export function shortenRun(search: Search): void {
  endAtViolation(search);
  for (const fraction of durationFractions) {
    // Repeat this fraction for as long as the violation reproduces.
    for (;;) {
      const { bootMs = 0 } = search.current;
      const endMs = bootMs + Math.floor((faultPhaseEndMs(search.current) - bootMs) * fraction);
      const wouldBeEmpty = endMs <= bootMs;
      // Other passes remove faults, so a cut before the first one would only repeat the control run.
      const losesAllFaults = endMs * nsPerMs < (search.current.faultSchedule[0]?.atNs ?? 0);
      if (wouldBeEmpty || losesAllFaults || !search.attempt(endingAt(search.current, endMs))) break;
    }
  }
}

/** Returns the time at which the fault phase ends, including its extensions for long outages. */
export function faultPhaseEndMs({ bootMs = 0, durationMs, faultSchedule }: RunCase): number {
  return faultsEndNsOf(bootMs + durationMs, faultSchedule) / nsPerMs;
}

/**
 * Cuts the fault phase off at `endMs`, but leaves at least 1 ms after the boot. Later faults are dropped. An
 * `extendFaults` entry prolongs the phase, so it is shortened to end by then too.
 */
export function endingAt(runCase: RunCase, endMs: number): RunCase {
  const endNs = endMs * nsPerMs;
  const faultSchedule = runCase.faultSchedule
    .filter(({ atNs }) => atNs <= endNs)
    .map((each) =>
      each.kind === 'extendFaults' ? { ...each, forNs: Math.min(each.forNs, endNs - each.atNs) } : each,
    );
  const durationMs = Math.min(runCase.durationMs, Math.max(1, endMs - (runCase.bootMs ?? 0)));
  return { ...runCase, durationMs, faultSchedule };
}

/** Shortens the gaps between faults and operations, including the gap before the first one. */
export function closeGaps(search: Search): void {
  // Each accepted shift changes the times, so they are read again for each gap.
  for (let i = 0; i < startTimesOf(search.current).length; i++) {
    if (search.isOutOfBudget) return;
    const { current } = search;
    const times = startTimesOf(current);
    const timeNs = times[i] as number;
    const gapNs = timeNs - (times[i - 1] ?? 0);
    // Try to keep ever larger fractions of the gap. A tiny shift is not worth a run.
    const shifts = gapFractions
      .map((fraction) => gapNs - Math.floor(gapNs * fraction))
      .filter((byNs) => byNs >= gapMinNs);
    search.attemptFirst(shifts.map((byNs) => shiftedEarlier(current, timeNs, byNs)));
  }
}

/** The fractions of a gap to try keeping: none, a quarter and a half. */
const gapFractions = [0, 1 / 4, 1 / 2];

/** A shorter shift than this is not worth a run. */
const gapMinNs = 20 * nsPerMs;

/** Returns the distinct start times of a case's faults and operation ranges, in ascending order. */
function startTimesOf({ faultSchedule, load }: RunCase): number[] {
  const times = new Set(faultSchedule.map(({ atNs }) => atNs));
  for (const { operations } of load) for (const { atNs } of operations) times.add(atNs);
  return [...times].sort((a, b) => a - b);
}

/** Moves everything at or after `fromNs`, and the end of the run, earlier by `byNs`. */
function shiftedEarlier(runCase: RunCase, fromNs: number, byNs: number): RunCase {
  const moved = withMovedTimes(runCase, (atNs) => (atNs < fromNs ? atNs : atNs - byNs));
  const endMs = Math.ceil(faultPhaseEndMs(runCase)) - Math.floor(byNs / nsPerMs);
  return endingAt(moved, Math.max(1, endMs));
}

/** Returns the case with `move` applied to the start time of each fault and each range of operations. */
function withMovedTimes(runCase: RunCase, move: (atNs: number) => number): RunCase {
  const load = runCase.load.map(({ client, operations }) => ({
    client,
    operations: operations.map((range) => ({ ...range, atNs: move(range.atNs) })),
  }));
  const faultSchedule = runCase.faultSchedule.map((each) => ({ ...each, atNs: move(each.atNs) }));
  return { ...runCase, faultSchedule, load };
}

const unitsMs = [1000, 500, 100, 50, 10, 5, 1];

/** Rounds times to the coarsest unit that still reproduces: all times together, then each one separately. */
export function roundTimes(search: Search): void {
  for (const unitMs of unitsMs) {
    if (search.isOutOfBudget) return;
    if (search.attempt(withMovedTimes(search.current, (atNs) => roundNs(atNs, unitMs * nsPerMs)))) break;
  }
  for (let i = 0; i < startTimesOf(search.current).length; i++) roundTime(search, i);
  // The duration is rounded up, so that no fault is cut off.
  for (const unitMs of unitsMs) {
    const durationMs = Math.ceil(search.current.durationMs / unitMs) * unitMs;
    if (search.isOutOfBudget || search.attempt({ ...search.current, durationMs })) return;
  }
}

/** Rounds one start time to the coarsest unit that still reproduces, keeping the order of all times. */
function roundTime(search: Search, index: number): void {
  for (const unitMs of unitsMs) {
    const times = startTimesOf(search.current);
    const timeNs = times[index];
    // An accepted run drops the faults without an effect, so the index may no longer exist.
    if (search.isOutOfBudget || timeNs === undefined) return;
    const roundedNs = roundNs(timeNs, unitMs * nsPerMs);
    const isAlreadyRound = roundedNs === timeNs;
    if (isAlreadyRound) return;
    const previousNs = times[index - 1] ?? 0;
    const nextNs = times[index + 1] ?? Infinity;
    const keepsOrder = previousNs < roundedNs && roundedNs < nextNs;
    const rounded = withMovedTimes(search.current, (atNs) => (atNs === timeNs ? roundedNs : atNs));
    if (keepsOrder && search.attempt(rounded)) return;
  }
}

function roundNs(ns: number, unitNs: number): number {
  return Math.round(ns / unitNs) * unitNs;
}
