/**
 * The runs that the shrinker and the explanation make of one failure. Each replays the failing run with
 * edited inputs, which are called a case.
 *
 * - **They are shared.** The outcome of each case is remembered. A case runs again only if the caller needs a
 *   trace or a recording that was not kept.
 * - **They are bounded.** An edit can set off an event storm, such as a retry loop without a delay. A replay
 *   that has many more events than the failing run is abandoned. Its verdict is null.
 * - **They can end early,** at the violation that answers the caller's question. That is sound only for the
 *   violations that a run reports as it goes, which are never withdrawn. `check` and the history checkers may
 *   accept a whole run although they would reject a prefix, so they are never called early.
 */
import { isAnnotation, isSetting, type ScheduledFault, withoutRecovery } from '../faults/schedule.ts';
import type { SinglePlay } from '../faults/strategy.ts';
import { openRun, type Run, type RunRequest } from '../run/run.ts';
import type { RunFile } from '../trace/codec.ts';
import { FingerprintUnion } from '../trace/fingerprint.ts';
import { Kind } from '../trace/kinds.ts';
import type { ClientLoad, Knobs, RunInfo, Verdict } from '../trace/run_info.ts';
import { DeterminismError } from '../world/guard.ts';
import { eventsOf, workOf } from './budget.ts';

/** The parts of a run that a replay may change. The scenario and the injected bugs are fixed. */
export interface RunCase {
  readonly members: number;
  readonly clients: number;
  readonly durationMs: number;
  /** See `RunInfo.bootMs`. It follows from the other fields. */
  readonly bootMs?: number;
  readonly faultSchedule: readonly ScheduledFault[];
  /** One entry for each client whose operations were reduced, ordered by client number. */
  readonly load: readonly ClientLoad[];
  /** The knobs that differ from their defaults. */
  readonly knobs: Knobs;
  /** See `RunOptions.inputPath`. */
  readonly inputPath?: readonly number[];
  /** See `RunRequest.draftRecoveryMs`. */
  readonly draftRecoveryMs?: number;
  /** The request's seed, or that of its baseline. */
  readonly seed?: string;
  /** Takes the place of `faultSchedule`, in a candidate of the shrinker. */
  readonly singlePlay?: SinglePlay;
}

/**
 * Returns the inputs that repeat a finished run. It omits the recovery phase's faults, which a replay injects
 * by itself.
 */
export function caseOf({ seed, options, faultSchedule, bootMs }: RunInfo): RunCase {
  const { members, clients, durationMs, load, knobs, inputPath } = options;
  return {
    seed,
    members,
    clients,
    durationMs,
    faultSchedule: withoutRecovery(faultSchedule),
    load: load ?? [],
    knobs: knobs ?? {},
    ...(inputPath && { inputPath }),
    ...(bootMs !== undefined && { bootMs }),
  };
}

/** A case that plays the scenario's nemesis. */
type ScriptedCase = Omit<RunCase, 'faultSchedule'> & { readonly faultSchedule: undefined };

/** Builds the request that runs a case, with the scenario and seed of `base`. */
export function requestOfCase(base: RunRequest, runCase: RunCase | ScriptedCase): RunRequest {
  // The case's load replaces the base's even if it is empty. `bootMs` is a result of a run, not an input.
  const { load: _baseLoad, faultSchedule: _baseFaults, ...fixed } = base;
  const { load, faultSchedule, bootMs: _bootMs, ...edited } = runCase;
  const faults = edited.singlePlay === undefined && faultSchedule && { faultSchedule };
  return { ...fixed, ...edited, ...faults, ...(load.length > 0 && { load }) };
}

/** Identifies a case, whatever the order of its fields is. */
export function caseKey(runCase: RunCase): string {
  const {
    members,
    clients,
    durationMs,
    faultSchedule,
    load,
    knobs,
    inputPath = [],
    draftRecoveryMs,
    seed,
  } = runCase;
  return JSON.stringify([
    members,
    clients,
    durationMs,
    faultSchedule,
    load,
    knobs,
    inputPath,
    draftRecoveryMs,
    seed,
    runCase.singlePlay,
  ]);
}

/** The part of a replay that is small enough to remember. */
export interface Outcome {
  /** Null if the run threw or was abandoned. */
  readonly verdict: Pick<Verdict, 'passed' | 'violations'> | null;
  /** The faults that were injected. */
  readonly faultSchedule: readonly ScheduledFault[];
  /** When the first fault was injected, even if that was in the recovery phase. */
  readonly firstFaultNs?: number | undefined;
  /** See `workOf`. */
  readonly work: number;
  /** Set if it was abandoned because it had too many events, or took too much memory. */
  readonly isTooLong?: true;
}

/** The result of simulating a case. */
export interface Replay {
  readonly outcome: Outcome;
  /** The run, if it reached its end. */
  readonly file?: RunFile & Pick<Run, 'services' | 'world'>;
  /** Set if it was abandoned for lack of memory. */
  readonly isOutOfMemory?: true;
  /** The error that the run threw, if any. */
  readonly error?: unknown;
}

/** Options of one replay. */
export interface ReplayOptions extends Pick<RunRequest, 'capture'> {
  /**
   * Called with the run so far after each violation. The run ends there if this returns true (default: it
   * runs to its end).
   */
  readonly isDecided?: (soFar: Outcome) => boolean;
  /** Called at time 0. Only `simulate` takes it, because it may change the run. */
  readonly onOpen?: (run: Run) => void;
}

/** A replay may have this many times the events of the failing run. */
const growthMax = 4;
/** The limit is never lower than this, because a run that hangs has far fewer events than a healthy one. */
const eventsMaxFloor = 250_000;

/** Each source line takes a stack trace, which can cost ten times as much as the event itself. */
const eventsWithSourcesMax = 250_000;

/** The replays of one failing run. */
export class Replays {
  /** The code that they tested. A replay of other code than the failing run's counts as abandoned. */
  readonly tested = new FingerprintUnion();
  readonly original: RunFile;
  private readonly request: RunRequest;
  private readonly outcomes = new Map<string, Outcome>();
  /** Only the last recording of each kind is kept, because it holds a whole world. */
  private readonly recordings = new Map<RunRequest['capture'], { key: string; replay: Replay }>();

  /**
   * Starts from the failing run of `request`. Its fingerprint lets later replays detect edits to the code.
   */
  constructor(request: RunRequest, original: RunFile) {
    this.request = request;
    this.original = original;
    this.tested.add(original.info.fingerprint);
    this.remember(caseOf(original.info), outcomeOf(original));
  }

  /**
   * Returns the number of events after which a replay is abandoned. A run without faults has the whole
   * budget of a run, because the shrinker can accept nothing unless that run finishes.
   */
  eventsMaxOf({ faultSchedule }: RunCase): number {
    return faultSchedule.length === 0
      ? Infinity
      : Math.max(eventsMaxFloor, growthMax * eventsOf(this.original.info));
  }

  /** Returns the cached outcome of a case, or undefined if it has not run. */
  known(runCase: RunCase): Outcome | undefined {
    return this.outcomes.get(caseKey(runCase));
  }

  /** Caches the outcome of a case, which may have run in another thread. */
  remember(runCase: RunCase, outcome: Outcome): void {
    this.outcomes.set(caseKey(runCase), outcome);
  }

  /** Repeats a run with a recorder for its explanation. */
  record({ info }: RunFile): Replay {
    return this.run(caseOf(info), { capture: captureFor(info) });
  }

  /** Repeats the failing run from its request, with its nemesis, and keeps that run for `record`. */
  repeatOriginal(): RunFile {
    const { info } = this.original;
    const capture = captureFor(info);
    const run = openRun({ ...this.request, capture });
    const file = run.close();
    const replay = { outcome: outcomeOf(file), file: { ...file, services: run.services, world: run.world } };
    this.recordings.set(capture, { key: caseKey(caseOf(info)), replay });
    return file;
  }

  /**
   * Simulates a case and caches its outcome for `known`. `options.capture` names a kind of recording to make
   * for an explanation, and only a repeated request for the last such recording skips the simulation.
   * `options.isDecided` can end the run early. Of the run's errors, only DeterminismError is rethrown.
   */
  run(runCase: RunCase, options: ReplayOptions = {}): Replay {
    const { capture: recordingKind, isDecided } = options;
    const key = caseKey(runCase);
    const lastRecording = recordingKind === undefined ? undefined : this.recordings.get(recordingKind);
    if (lastRecording?.key === key) return lastRecording.replay;
    const replay = simulate(this.request, runCase, this.eventsMaxOf(runCase), options);
    this.tested.add(replay.file?.info.fingerprint);
    // Fingerprints conflict if the code was edited meanwhile. Such a run says nothing about the failure.
    const wasCodeEdited = this.tested.conflicts.length > 0;
    if (wasCodeEdited) return { outcome: { ...replay.outcome, verdict: null } };
    const didFinish = replay.file !== undefined;
    // A run that `isDecided` has stopped lacks its later violations, which another caller may need.
    const mayBePartial = !didFinish && isDecided !== undefined;
    if (!mayBePartial) this.remember(runCase, replay.outcome);
    if (didFinish && recordingKind !== undefined) this.recordings.set(recordingKind, { key, replay });
    return replay;
  }
}

/** The recording of a very long run omits the expensive source lines. */
function captureFor(info: RunInfo): NonNullable<RunRequest['capture']> {
  return eventsOf(info) > eventsWithSourcesMax ? 'messages' : 'sources';
}

/** Reduces a finished run to the part that is cached. */
function outcomeOf({ info, trace }: RunFile): Outcome {
  const { passed, violations } = info.verdict;
  return {
    verdict: { passed, violations },
    faultSchedule: withoutRecovery(info.faultSchedule),
    firstFaultNs: info.faultSchedule.find((each) => !isAnnotation(each) && !isSetting(each))?.atNs,
    work: workOf({ info, trace }),
  };
}

/**
 * Simulates a case for at most `eventsMax` events. An error is part of the result, because a scenario may
 * reject an edited case, and a script may break in a smaller cluster. Only DeterminismError is thrown.
 * `capture` selects a recording for the explanation.
 */
export function simulate(
  base: RunRequest,
  runCase: RunCase | ScriptedCase,
  eventsMax: number,
  { capture, isDecided, onOpen }: ReplayOptions = {},
): Replay {
  let earlyOutcome: Outcome | undefined;
  let run: Run | undefined;
  try {
    // The shrinker needs the violations in the runner's own order: see `findViolation`.
    run = openRun({ ...requestOfCase(base, runCase), failure: undefined, ...(capture && { capture }) });
    onOpen?.(run);
    const { world, services } = run;
    const hasOwnBudget = world.eventsMax <= eventsMax;
    if (!hasOwnBudget) world.eventsMax = eventsMax;
    const pollFailure = watchViolations(run);
    if (isDecided !== undefined)
      world.observe(() => {
        const newFailure = pollFailure();
        if (newFailure === undefined || !isDecided(newFailure)) return;
        earlyOutcome = newFailure;
        world.stop();
      });
    run.finish();
    const isOutOfMemory = world.memory.reached !== undefined;
    // A failure that then uses up the run's own budget is a result that any other replay would repeat.
    const isAbandoned =
      isOutOfMemory || (world.isOverBudget && (!hasOwnBudget || run.infoSoFar().verdict.passed));
    if (earlyOutcome !== undefined || isAbandoned) {
      const work = workOf({ info: run.infoSoFar(), trace: run.trace });
      run.dispose();
      return {
        outcome: earlyOutcome ?? { verdict: null, faultSchedule: [], work, isTooLong: true },
        ...(isOutOfMemory && { isOutOfMemory }),
      };
    }
    const file = run.close();
    return { outcome: outcomeOf(file), file: { ...file, services, world } };
  } catch (error) {
    if (error instanceof DeterminismError) throw error;
    return { outcome: { verdict: null, faultSchedule: [], work: run?.world.events ?? 0 }, error };
  }
}

/**
 * Returns a function that scans the trace events added since its last call. If one is a violation that fails
 * the run, that function returns the outcome so far.
 */
function watchViolations(run: Run): () => Outcome | undefined {
  const { trace } = run;
  let row = 0;
  return () => {
    let hasNewViolation = false;
    for (; row < trace.length; row++) hasNewViolation ||= trace.kinds[row] === Kind.violation;
    if (!hasNewViolation) return undefined;
    const info = run.infoSoFar();
    // The run still passes if the violation is a known failure.
    return info.verdict.passed ? undefined : outcomeOf({ info, trace });
  };
}
