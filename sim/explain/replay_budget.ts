/**
 * Makes the replays of one explanation, within its budget. A replay counts even if the shrinker has already
 * made it, so the explanation does not depend on which recordings the shrinker's own thread has kept.
 */
import type { StructuredMessage } from '../base/message.ts';
import { UsageError } from '../base/usage_error.ts';
import type { ScheduledFault } from '../faults/schedule.ts';
import type { RunRequest } from '../run/run.ts';
import type { Recorder } from '../run/world/recorder.ts';
import { budgetFor, workOf } from '../search/budget.ts';
import {
  caseOf,
  type Outcome,
  type Replay,
  type ReplayOptions,
  type Replays,
  simulate,
} from '../search/replays.ts';
import type { RunFile } from '../trace/codec.ts';
import { DeterminismError } from '../world/guard.ts';
import type { Capture } from './action.ts';
import { describeDivergence } from './divergence.ts';
import { givePlacebo } from './placebo.ts';

export interface ReplayBudgetOptions {
  /** The most replays besides the first (default: as budget.ts allows). explain.ts caps them too. */
  readonly replays?: number;
  /** Called before each replay, with its number from 1. */
  readonly onReplay?: (number: number) => void;
}

export class ReplayBudget {
  /** The number of optional replays that may still start. */
  private left: number;
  private readonly replayer: Replays;
  private readonly failing: RunFile;
  private readonly onReplay: ReplayBudgetOptions['onReplay'];
  private count = 0;
  private workLeft: number;

  constructor(replayer: Replays, failing: RunFile, options: ReplayBudgetOptions) {
    this.replayer = replayer;
    this.failing = failing;
    this.workLeft = options.replays === undefined ? budgetFor('explaining', failing) : Infinity;
    this.left = options.replays ?? Math.floor(this.workLeft / workOf(failing));
    // A run without its fault often does more work, because nothing is down.
    this.workLeft *= 3;
    this.onReplay = options.onReplay;
  }

  /** Records the failing run, or returns why its replay is not the same run. This replay is not optional. */
  recordFailing(): { readonly capture: Capture } | { readonly divergence: StructuredMessage } {
    const replay = this.attempt(() => this.replayer.record(this.failing));
    const capture = captureOf(replay);
    if (capture?.info.digest === this.failing.info.digest) return { capture };
    return { divergence: describeDivergence(this.failing, replay, this.replayer.tested.conflicts) };
  }

  /** Returns the outcome of the run with other faults, if any is made, and its recording if it passes. */
  recordIfPassing(faultSchedule: readonly ScheduledFault[]): { outcome?: Outcome; capture?: Capture } {
    // `isDecided` stops the replay at its first violation, after which it cannot pass.
    const replay = this.runOptional(faultSchedule, { capture: 'messages', isDecided: () => true });
    const capture = replay?.outcome.verdict?.passed === true ? captureOf(replay) : undefined;
    return { ...(replay && { outcome: replay.outcome }), ...(capture && { capture }) };
  }

  /** Returns the outcome of the run with other faults, unless the budget is used up. */
  outcomeOf(
    faultSchedule: readonly ScheduledFault[],
    isDecided: (soFar: Outcome) => boolean,
  ): Outcome | undefined {
    return this.runOptional(faultSchedule, { isDecided })?.outcome;
  }

  /**
   * Returns the outcome of a placebo of the failing run of `request` at `atNs`. This replay is not optional,
   * because no passing run is stated without it. It has the failing run's inputs, so it is not cached.
   */
  placeboAt(request: RunRequest, atNs: number, isDecided: (soFar: Outcome) => boolean): Outcome {
    const runCase = caseOf(this.failing.info);
    const options: ReplayOptions = { isDecided, onOpen: (run) => givePlacebo(run, atNs) };
    return this.attempt(() => simulate(request, runCase, this.replayer.eventsMaxOf(runCase), options))
      .outcome;
  }

  /**
   * Spends one replay, if any is left, on the failing run's inputs with another schedule. A known outcome is
   * reused, unless it is a pass and `options.capture` asks for a recording of its messages.
   */
  private runOptional(faultSchedule: readonly ScheduledFault[], options: ReplayOptions): Replay | undefined {
    if (this.left <= 0) return undefined;
    const edited = { ...caseOf(this.failing.info), faultSchedule };
    const known = this.replayer.known(edited);
    // Only a passing run is compared with the failure, so a failing one needs no recording.
    const needsRecording = options.capture !== undefined && known?.verdict?.passed === true;
    const needsRun = known === undefined || needsRecording;
    const replay = needsRun ? this.attempt(() => this.replayer.run(edited, options)) : { outcome: known };
    this.workLeft -= replay.outcome.work;
    // Replays that are much longer than planned use up the whole budget early.
    this.left = this.workLeft > 0 ? this.left - 1 : 0;
    return replay;
  }

  /** Reports that a replay starts, which may be a trial of an experiment. */
  announceReplay(): void {
    this.onReplay?.(++this.count);
  }

  /** Runs a replay. It has no verdict if the scenario rejects the schedule or is not deterministic. */
  private attempt(run: () => Replay): Replay {
    this.announceReplay();
    try {
      const replay = run();
      if ('error' in replay) throw replay.error;
      return replay;
    } catch (error) {
      if (!(error instanceof UsageError || error instanceof DeterminismError)) throw error;
      return { outcome: { verdict: null, faultSchedule: [], work: 0 }, error };
    }
  }
}

/** Returns a replay's run together with its recorder, or undefined if it did not reach its end. */
export function captureOf(replay: Replay | undefined): Capture | undefined {
  return replay?.file && { ...replay.file, recorder: replay.file.world.recorder as Recorder };
}
