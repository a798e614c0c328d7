/**
 * Replays a failure that was stored as its whole fault schedule, because it had not been shrunk yet. An edit
 * to a program shifts its run, so the faults are also tried in neighbours: runs with other seeds and waits. A
 * result is `unexercised` if the runs could not test the failure.
 *
 * `base` is the request that supplies the scenario and its settings.
 */
import { UsageError } from '../../base/input.ts';
import { msg } from '../../base/message.ts';
import { faultsOf } from '../../faults/registry.ts';
import type { ScheduledFault } from '../../faults/schedule.ts';
import type { FaultStep } from '../../faults/steps.ts';
import { openRun, type Run, type RunRequest } from '../../run/run.ts';
import { layoutOf } from '../../run/scenario/layout.ts';
import type { RunInfo } from '../../trace/run_info.ts';
import { anchorFaults } from './anchors.ts';
import {
  type FailureReplay,
  findObstacle,
  invalidFault,
  replayFailure,
  type StoredFailure,
} from '../neighbourhood.ts';

/** A failing run that has not been shrunk. */
export interface UnshrunkFailure {
  readonly seed: string;
  /** The run's machines and clients, in the order in which its faults number them. */
  readonly machines: readonly string[];
  readonly faults: readonly ScheduledFault[];
  /** The text of the input that the seed drew, if the scenario has an `input`. */
  readonly input?: string;
}

/**
 * Returns the request that applies a recorded schedule to the machines that now have the recorded names. A
 * fault whose machines no longer exist is dropped.
 */
export function requestOfUnshrunk(base: RunRequest, { seed, machines, faults }: UnshrunkFailure): RunRequest {
  // Maps each recorded number, which counts from 1, to the machine's current one.
  const numbers = new Map<number, number>();
  for (const { id, name } of layoutOf(base.scenario, base).lanes)
    if (machines.includes(name)) numbers.set(machines.indexOf(name) + 1, id);
  const registry = faultsOf(base.scenario);
  return { ...base, seed, faultSchedule: registry.renumbered(faults, numbers) };
}

/**
 * Replays the recorded schedule. If that run passes, and the scenario still allows its faults, runs the
 * neighbours until one fails. They need the faults as steps, which wait for events rather than for times, so
 * the first run also converts the schedule.
 */
export function replayUnshrunk(
  base: RunRequest,
  unshrunk: UnshrunkFailure,
  isFailure: (info: RunInfo) => boolean,
): FailureReplay {
  const request = requestOfUnshrunk(base, unshrunk);
  let run: Run;
  try {
    run = openRun(request);
  } catch (error) {
    if (!(error instanceof UsageError)) throw error;
    // The scenario has changed, and rejects a recorded fault.
    return { runs: 0, unexercised: invalidFault(error) };
  }
  let steps: FaultStep[];
  let info: RunInfo;
  try {
    // `anchorFaults` simulates the fault phase while it converts the schedule, and `close` runs the rest.
    steps = anchorFaults(run, { isScripted: typeof base.scenario.nemesis === 'function' });
    ({ info } = run.close());
  } catch {
    // The run threw. The test repeats it, and reports the error.
    return { failing: request, runs: 1 };
  }
  // This comes first, because a failure under faults that the scenario now rules out shows no bug.
  const whyDisallowed = findObstacle(base, { steps });
  if (whyDisallowed !== undefined) return { runs: 1, unexercised: whyDisallowed };
  if (isFailure(info)) return { failing: request, runs: 1 };
  const hasLostAllFaults = steps.length === 0 && unshrunk.faults.length > 0;
  if (hasLostAllFaults)
    return { runs: 1, unexercised: msg('stored/no-fault', 'none of its faults could be injected') };
  // A replay ignores the `violation` id, because `isFailure` decides what counts.
  const stored = { ...unshrunk, violation: '', steps, knobs: info.options.knobs ?? {} };
  const neighbours = replayNeighbours(base, stored, isFailure);
  return { ...neighbours, runs: 1 + neighbours.runs };
}

/** Runs only the neighbours, until one fails. The recorded schedule has already served as the first run. */
function replayNeighbours(
  base: RunRequest,
  stored: StoredFailure,
  isFailure: (info: RunInfo) => boolean,
): FailureReplay {
  const { failing, runs, unexercised, isOtherInput } = replayFailure(base, stored, { isFailure, first: 2 });
  if (failing !== undefined) return { runs, failing };
  // A replay is unexercised if a stored fault never fired, or if the scenario's input has changed. Only the
  // latter is reported, because most unshrunk faults are unnecessary.
  return isOtherInput === true && unexercised !== undefined ? { runs, unexercised } : { runs };
}
