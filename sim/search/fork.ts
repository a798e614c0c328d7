/**
 * Runs a fork, which equals a run up to some time, and then adds faults. Its `rest` selects the other faults
 * that follow: the recorded ones, the nemesis's, or none.
 */
import { faultsEndNsOf, type ScheduledFault } from '../faults/schedule.ts';
import { openRun, type Run, type RunRequest } from '../run/run.ts';
import type { RunFile } from '../trace/codec.ts';
import type { Fork, ForkContinuation } from '../trace/fork.ts';

/** A fork's time or faults are out of range, or the nemesis does not reproduce the recorded faults. */
export class ForkError extends Error {
  override readonly name = 'ForkError';
}

/** Runs a fork of the run that has the `recorded` faults, from time 0 to its end. Throws ForkError. */
export function forkRun(request: RunRequest, recorded: readonly ScheduledFault[], fork: Fork): RunFile {
  const { atNs, rest } = fork;
  const run = openRun(requestBeforeFork(request, recorded, rest));
  const plannedEndNs = run.world.faultsEndNs;
  run.runUntil(atNs - 1);
  // The planned end accounts neither for the boot nor for a `shortenFaults`.
  const endNs = Math.min(plannedEndNs, run.world.faultsEndNs, faultsEndNsOf(Infinity, recorded));
  if (atNs < 1 || atNs > endNs) {
    run.dispose();
    throw new ForkError(
      `expected a time after 0 and no later than the end of the fault phase at ${endNs / 1e9} s, got ${atNs / 1e9} s`,
    );
  }
  if (rest === 'nemesis') checkSameBeginning(run, recorded, atNs);
  const early = fork.faultSchedule.find((each) => each.atNs < atNs);
  if (early !== undefined)
    throw new ForkError(
      `${early.kind} at ${early.atNs / 1e9} s: a fork at ${atNs / 1e9} s cannot add a fault before its own time`,
    );
  // The recorded faults or the nemesis go on by themselves, unless they are stopped here.
  if (rest === 'nothing') run.stopNemesis();
  run.scheduleFaults(
    fork.faultSchedule.toSorted((a, b) => a.atNs - b.atNs),
    (error) => {
      throw error;
    },
  );
  return run.close();
}

/**
 * Returns the request that runs the part before a fork. It replays the recorded schedule, unless the nemesis
 * is to continue after the fork. The nemesis must then run from the start, which a schedule would prevent.
 */
export function requestBeforeFork(
  request: RunRequest,
  recorded: readonly ScheduledFault[],
  rest: ForkContinuation,
): RunRequest {
  // A fork may fail, which takes the full recovery.
  const { faultSchedule: _faults, hasBriefRecovery: _isBrief, ...live } = request;
  return rest === 'nemesis' ? live : { ...live, faultSchedule: recorded };
}

/**
 * Throws ForkError unless the nemesis has drawn the recorded faults again, which it must in order to continue
 * after a fork. `run` is a rerun with the nemesis, paused just before `atNs`, so it has no later faults.
 */
export function checkSameBeginning(run: Run, recorded: readonly ScheduledFault[], atNs: number): void {
  const before = JSON.stringify(recorded.filter((each) => each.atNs < atNs));
  if (JSON.stringify(run.faultSchedule) === before) return;
  throw new ForkError(
    'the nemesis cannot continue, because this run was shrunk or forked and has other faults: continue with the recorded faults, or with none',
  );
}
