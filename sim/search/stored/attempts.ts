/**
 * Runs the attempts to find a failure again, until one fails. A stored failure (neighbourhood.ts) and a
 * nemesis script (moved_script.ts) differ only in the attempts that they yield.
 */
import { UsageError } from '../../base/input.ts';
import { openRun, type Run, type RunRequest, runScenario } from '../../run/run.ts';
import type { RunInfo } from '../../trace/run_info.ts';
import type { SearchBudget } from './search_budget.ts';
import { InvalidFault } from './step_player.ts';

/** A run to try. The next one is asked for after it has ended, so it can depend on the results so far. */
export interface Attempt {
  /** With the run's own fault schedule, it repeats the run. */
  readonly request: RunRequest;
  /** The run, if it is more than that of `request` (default: that). */
  readonly run?: Run;
  /**
   * Whether a script injects the faults at boundaries that it was not written for (default false). It may
   * throw there, as when its fault is impossible, so an error counts only if the faults alone cause one too.
   */
  readonly mayThrow?: boolean;
  /** Receives the result if the run neither throws nor is a failure. It may return one more run to try. */
  readonly onEnd?: (info: RunInfo, repetition: RunRequest) => Attempt | undefined | void;
  /** Whether the run ends the search (default: as for the others). */
  readonly isFailure?: (info: RunInfo) => boolean;
}

/**
 * Returns the first run that fails or throws, as a request with its fault schedule. The caller repeats it,
 * and reports the error then. Throws UsageError if a run rejects a stored step.
 */
export function findFailing(
  attempts: Iterable<Attempt>,
  isFailure: (info: RunInfo) => boolean,
  budget?: SearchBudget,
): RunRequest | undefined {
  for (const attempt of attempts) {
    const { request, run = openRun(request), mayThrow = false, onEnd } = attempt;
    const repetition = (): RunRequest => ({ ...request, faultSchedule: run.faultSchedule });
    let info: RunInfo;
    try {
      const file = run.close();
      budget?.charge(file);
      ({ info } = file);
    } catch (error) {
      // A step that the run rejects shows no bug in the program.
      if (error instanceof InvalidFault) throw new UsageError(error.message);
      if (mayThrow && !throws(repetition(), budget)) continue;
      return repetition();
    }
    if ((attempt.isFailure ?? isFailure)(info)) return repetition();
    const further = onEnd?.(info, repetition());
    // It is free, so that it takes no attempt from the search.
    const failing = further && findFailing([further], isFailure);
    if (failing) return failing;
  }
  return undefined;
}

function throws(request: RunRequest, budget?: SearchBudget): boolean {
  try {
    const file = runScenario(request);
    budget?.charge(file);
    return false;
  } catch {
    return true;
  }
}
