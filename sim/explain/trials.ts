/** Makes the replays of the experiments on one failure, which are called trials, within their budget. */
import { UsageError } from '../base/usage_error.ts';
import type { Run, RunRequest } from '../run/run.ts';
import { originOf, withOrigin } from '../run/scenario/origin.ts';
import { type Branch, ConditionProbe, type ProbeResult } from '../run/world/conditions.ts';
import { budgetFor, eventsOf, fitsWork } from '../search/budget.ts';
import { caseOf, type Outcome, type Replay, type RunCase, simulate } from '../search/replays.ts';
import type { RunFile } from '../trace/codec.ts';
import type { ExperimentName, MissingResult } from '../trace/experiments.ts';
import { FingerprintUnion } from '../trace/fingerprint.ts';
import { type Violation, violationKey } from '../trace/violation.ts';
import { DeterminismError } from '../world/guard.ts';
import { givePlacebo } from './placebo.ts';

/** A replay of the failing run with edited inputs. */
export interface Trial extends Replay {
  /** `fails` means with the same violation. `unclear` is any other violation, or a run that was abandoned. */
  readonly result: 'passes' | 'fails' | 'unclear';
  /** The conditions that it evaluated, if it was probed. */
  readonly conditions?: ProbeResult;
}

/** Options of one trial. */
export interface TrialOptions extends Pick<RunRequest, 'capture'> {
  /** Called at time 0. */
  readonly onOpen?: (run: Run) => void;
  /** Probes the programs' conditions, and dates them from this time on (default: no probe). */
  readonly probeFromNs?: number | undefined;
  /** The outcome that one condition has from that time on (default: none is forced). */
  readonly forced?: Branch;
  /** Whether it goes on after a violation, so that it has a trace (default false). */
  readonly isWhole?: boolean;
  /**
   * Whether it gives up early on a recovery that never comes. Confirm what such a trial shows (default
   * false).
   */
  readonly isDraft?: boolean;
}

class OutOfBudget extends Error {}

/** A trial is abandoned at this many times the events of the failing run, or at `eventsMaxFloor`. */
const growthMax = 4;
const eventsMaxFloor = 30_000;
const draftRecoveryMs = 15_000;
const purposes = { losses: 'narrowingLosses', window: 'movingFault', condition: 'forcing' } as const;

/** The trials of one failure. */
export class Trials {
  /** The failing run. */
  readonly failing: RunFile;
  /** The probed trials in which nothing was forced. They show which branches go with the failure. */
  readonly samples: Trial[] = [];
  /** The experiments that lacked budget: that of the caller, or their own. */
  readonly unfinished = new Map<ExperimentName, MissingResult>();
  private readonly workMax: number;
  private readonly request: RunRequest;
  private readonly violation: Violation;
  private readonly onReplay: () => void;
  private readonly tested = new FingerprintUnion();
  private probedRequest: RunRequest | undefined;
  private workAllowed = 0;
  private workDone = 0;

  /** `workMax` limits all trials together. */
  constructor(
    request: RunRequest,
    failing: RunFile,
    violation: Violation,
    onReplay: () => void,
    workMax = Infinity,
  ) {
    this.workMax = workMax;
    this.request = request;
    this.failing = failing;
    this.violation = violation;
    this.onReplay = onReplay;
    this.tested.add(failing.info.fingerprint);
  }

  /** Runs a part of an experiment within its budget. Returns undefined if that is not enough. */
  within<Result>(name: ExperimentName, experiment: () => Result): Result | undefined {
    const ownLimit = this.workDone + budgetFor(purposes[name], this.failing);
    this.workAllowed = Math.min(this.workMax, ownLimit);
    try {
      if (!fitsWork(name, this.failing, this.workMax - this.workDone)) throw new OutOfBudget();
      return experiment();
    } catch (error) {
      if (error instanceof OutOfBudget)
        this.unfinished.set(name, this.workDone < ownLimit ? 'deferred' : 'outOfBudget');
      // A program that is not deterministic, or cannot be rewritten, must not hide its failure.
      else if (!(error instanceof UsageError || error instanceof DeterminismError)) throw error;
      return undefined;
    }
  }

  /** Runs a trial. Call it only inside `within`. */
  run(edits: Partial<RunCase>, options: TrialOptions = {}): Trial {
    if (this.workDone >= this.workAllowed) throw new OutOfBudget();
    this.onReplay();
    const { capture, probeFromNs: fromNs, forced, isWhole = false, isDraft = false } = options;
    const probe = fromNs === undefined ? undefined : new ConditionProbe({ fromNs, forced });
    const request = probe === undefined ? this.request : (this.probedRequest ??= probed(this.request));
    const { info } = this.failing;
    const eventsMax = Math.max(eventsMaxFloor, growthMax * eventsOf(info));
    const draft = isDraft && this.violation.kind === 'liveness' && { draftRecoveryMs };
    const replay = simulate(request, { ...caseOf(info), ...edits, ...draft }, eventsMax, {
      ...(capture && { capture }),
      ...(!isWhole && { isDecided: (soFar) => forced !== undefined || this.hasViolation(soFar) }),
      onOpen(run) {
        run.world.conditionProbe = probe;
        options.onOpen?.(run);
      },
    });
    this.workDone += replay.outcome.work;
    this.tested.add(replay.file?.info.fingerprint);
    // Fingerprints conflict if the code was edited meanwhile.
    const result = this.tested.conflicts.length === 0 ? this.resultOf(replay.outcome) : 'unclear';
    if (probe !== undefined && forced === undefined)
      this.samples.push({ outcome: replay.outcome, result, conditions: probe });
    return { ...replay, result, ...(probe && { conditions: probe }) };
  }

  /** Whether the run, as `onOpen` changes it, still fails with each of two placebos at `atNs`. */
  survivesPlacebos(atNs: number, onOpen?: (run: Run) => void): boolean {
    return [1, 2].every(
      (dose) =>
        this.run({}, { onOpen: (run) => (onOpen?.(run), givePlacebo(run, atNs, dose)) }).result === 'fails',
    );
  }

  /** Whether a trial lacks the violation, and breaks no property that the failing run has not broken too. */
  avoidsViolation({ result, outcome, file }: Trial): boolean {
    const { violations } = this.failing.info.verdict;
    const isOther = ({ id }: Violation): boolean =>
      id !== this.violation.id && violations.some((each) => each.id === id);
    return (
      result === 'passes' ||
      (file !== undefined &&
        outcome.verdict?.violations.every(isOther) === true &&
        outcome.verdict.violations.length > 0)
    );
  }

  private resultOf(outcome: Outcome): Trial['result'] {
    if (outcome.verdict?.passed === true) return 'passes';
    return this.hasViolation(outcome) ? 'fails' : 'unclear';
  }

  private hasViolation({ verdict }: Outcome): boolean {
    return verdict?.violations.some((each) => violationKey(each) === violationKey(this.violation)) === true;
  }
}

/** Returns the request with callback programs whose conditions can be probed. Node programs always can. */
function probed(request: RunRequest): RunRequest {
  const origin = originOf(request.scenario);
  const reloadMachines = origin?.probeMachines?.();
  if (reloadMachines === undefined) return request;
  return { ...request, scenario: withOrigin(request.scenario, { ...origin, reloadMachines }) };
}
