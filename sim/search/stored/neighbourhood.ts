/**
 * Replays a stored failure. Any edit to a program shifts its run, so the stored run alone would soon pass by
 * luck. The same faults are therefore tried in more runs, until one fails:
 *
 *     stored run    the stored seed, machines and waits
 *     neighbours    eight runs with other seeds and waits (step_player.ts)
 *     search        as many runs as a budget allows (search_budget.ts)
 *
 * The search depends on what the first nine runs have shown:
 *
 *     no steps                other seeds, because the failure is a race that needs no fault
 *     an anchor never fired   the same faults at the other boundaries of its machine (other_boundaries.ts)
 *     all anchors fired       a few of both, because an edit may have moved the bug away from its anchor, and
 *                             the stored run with longer faults, because it may have raised a timeout
 *
 * If the faults list stalls, the search also tries stalls at all lines (moved_stalls.ts).
 *
 * A run exercises the failure if each of its anchors (for the user, a trigger) fires, its faults land, and
 * the stalls that they list occur.
 */
import { nsPerMs } from '../../../core/limits.ts';
import { msg, type StructuredMessage } from '../../base/message.ts';
import { baseSeedOf } from '../../base/seed.ts';
import type { Anchor, FaultStep, NamedAction } from '../../faults/steps.ts';
import { openRun, type RunRequest } from '../../run/run.ts';
import type { Knobs, RunInfo } from '../../trace/run_info.ts';
import { anchorsOf, findObstacle, laneNamed } from '../step_obstacles.ts';
import { type Attempt, findFailing } from './attempts.ts';
import { withMajorityCheck } from './majority_check.ts';
import { findMissedStalls, listsStalls, withStallsAnywhere } from './moved_stalls.ts';
import { type BoundarySearch, BoundarySurvey, movesOf } from './other_boundaries.ts';
import { SearchBudget } from './search_budget.ts';
import {
  type AnchorCoverage,
  splitInitialSleep,
  StepPlayer,
  storedRun,
  type Variation,
  withStretchedFaults,
} from './step_player.ts';

/** A failure as fault steps. It runs with the scenario's own machines, workload and duration. */
export interface StoredFailure {
  /** The id of the violated property. */
  readonly violation: string;
  /** The violation's message, for readers only. */
  readonly message?: string;
  readonly seed: string;
  /** The text of the input that the seed drew, if the scenario has an `input`. */
  readonly input?: string;
  /** The knobs that the failure needs (default: none). */
  readonly knobs?: Knobs;
  /** Whether each run is also tried with a majority check (majority_check.ts, default false). */
  readonly mayNeedMajorityCheck?: true;
  readonly steps: readonly FaultStep[];
}

/** The result of replaying a stored failure. */
export interface FailureReplay {
  /** The run that failed or threw, as a request with its fault schedule. Absent if none did. */
  readonly failing?: RunRequest;
  readonly runs: number;
  /** The number of passing runs that exercised the failure. */
  readonly exercisedRuns: number;
  /** The search that took the place of an anchor which never fired. Absent if there was none. */
  readonly search?: BoundarySearch;
  /** The listed stalls that occurred in no run. Absent if there are none. */
  readonly missedStalls?: readonly string[];
  /** The reason why the failure could not be tried. Absent if it was. */
  readonly obstacle?: StructuredMessage;
}

/** Options of `replayFailure`. */
export interface FailureReplayOptions {
  /** Whether a run ends the replay. */
  readonly isFailure: (info: RunInfo) => boolean;
  /**
   * The positions of the first and the last run to try before the search. The stored run has 1 (default:
   * all).
   */
  readonly first?: number;
  readonly last?: number;
  /** Whether the search follows (default false). */
  readonly searches?: boolean;
  /** Whether most of the faults are unnecessary, so that a run need not come to the last (default false). */
  readonly isUnshrunk?: boolean;
}

/** Far from the seeds that a test runs anyway. */
export const seedStride = 1_000_000;

/** A repetition can also hide a bug, as a restart ends a hang. So some neighbours inject the faults once. */
const neighbours: readonly Variation[] = [
  { seedOffset: 0, repeats: true, startsAsStored: false },
  { seedOffset: 1, repeats: true, startsAsStored: true },
  { seedOffset: 2, repeats: false, startsAsStored: true },
  { seedOffset: 3, repeats: true, startsAsStored: false },
  { seedOffset: 4, repeats: true, startsAsStored: true },
  { seedOffset: 5, repeats: false, startsAsStored: false },
  { seedOffset: 6, repeats: true, startsAsStored: false },
  { seedOffset: 7, repeats: true, startsAsStored: false },
];

/**
 * A stored fault may only just outlast a timeout. A neighbour that draws a longer one also starts at another
 * time, and so rarely meets the bug. These factors change the length alone.
 */
const longerFaultPercents = [150, 300];

/**
 * Runs a stored failure with the scenario and the settings of `base`, until a run fails. If none does, the
 * result says what was tried. Nothing runs if the scenario no longer allows the faults. Throws UsageError if
 * a run rejects a step.
 */
export function replayFailure(
  base: RunRequest,
  stored: StoredFailure,
  options: FailureReplayOptions,
): FailureReplay {
  const obstacle = findObstacle(base, stored);
  if (obstacle !== undefined) return { runs: 0, exercisedRuns: 0, obstacle };
  return new Replay(base, stored, options).run();
}

/** The steps of one run, and how it plays them. */
interface Variant {
  readonly steps: readonly FaultStep[];
  readonly variation: Variation | null;
  /** The first wait that has another boundary than the stored one, and that boundary in the survey. */
  readonly moved?: { readonly until: Anchor; readonly candidate: Anchor };
}

/** The runs of one stored failure. */
class Replay {
  private readonly base: RunRequest;
  private readonly stored: StoredFailure;
  private readonly options: FailureReplayOptions;
  private readonly coverage: AnchorCoverage;
  private readonly budget = new SearchBudget();
  /** The boundaries that the runs before the search have passed. */
  private readonly survey = new BoundarySurvey();
  private isSearching = false;
  private search: BoundarySearch | undefined;
  /** Undefined until a run with the stored steps has passed. */
  private missedStalls: readonly string[] | undefined;
  private runs = 0;
  private exercisedRuns = 0;
  /** Whether some run has passed, and whether one of those also had the faults. */
  private hasPassed = false;
  private wasTried = false;
  /** The input that the stored seed draws now. */
  private input: string | undefined;
  /** The end of the latest run's fault phase, and the current names of the stored machines. */
  private faultsEndMs = 0;
  private currentNameOf = (name: string): string => name;

  constructor(base: RunRequest, stored: StoredFailure, options: FailureReplayOptions) {
    this.base = base;
    this.stored = stored;
    this.options = options;
    this.coverage = { unseen: new Set(anchorsOf(stored.steps)), fired: new Set() };
  }

  run(): FailureReplay {
    const attempts = this.variants().map((variant) => this.open(variant));
    const failing = findFailing(attempts, this.options.isFailure, this.budget);
    if (failing !== undefined) return { failing, runs: this.runs, exercisedRuns: this.exercisedRuns };
    const { runs, exercisedRuns, search, missedStalls = [] } = this;
    const obstacle = this.whyUntried();
    return {
      runs,
      exercisedRuns,
      ...(search && { search }),
      ...(missedStalls.length > 0 && { missedStalls }),
      ...(obstacle && { obstacle }),
    };
  }

  /** Yields the next variant once the previous one has run, because it depends on the results so far. */
  private *variants(): Generator<Variant, void> {
    const { stored, budget, options } = this;
    const { steps } = stored;
    const { first = 1, last = Infinity, searches = false } = options;
    for (const variation of [storedRun, ...neighbours].slice(first - 1, last)) yield { steps, variation };
    if (!searches) return;
    this.isSearching = true;
    const missed = anchorsOf(steps).filter((anchor) => !this.coverage.fired.has(anchor));
    if (steps.length === 0) while (budget.allowsRace(stored.seed)) yield this.furtherNeighbour();
    else if (this.exercisedRuns === 0 && missed.length > 0) yield* this.searchInPlaceOf(missed as [Anchor]);
    else yield* this.searchAround();
    yield* this.searchOtherLines();
  }

  /**
   * Tries the listed stalls at all lines. Even if they occur, an edit may have put other code on their lines.
   * But a script has chosen its lines, so they stay while they stall something.
   */
  private *searchOtherLines(): Generator<Variant, void> {
    const { steps } = this.stored;
    const isChosen = typeof this.base.scenario.nemesis === 'function' && this.missedStalls?.length === 0;
    if (isChosen || !actionsOf(steps).some(listsStalls)) return;
    const allows = this.budget.startBoundarySearch();
    for (let round = 0; allows(); round++)
      yield {
        steps: steps.map((step) =>
          'inject' in step ? { inject: withStallsAnywhere(step.inject, round) } : step,
        ),
        variation: { seedOffset: round, repeats: false, startsAsStored: true },
      };
  }

  /** Tries the faults at other boundaries than the anchors that never fired. */
  private *searchInPlaceOf(missed: readonly [Anchor, ...Anchor[]]): Generator<Variant, void> {
    const [trigger] = missed;
    const total = this.candidatesFor(trigger).length;
    const allows = this.budget.startBoundarySearch();
    const tried = new Set<Anchor>();
    this.search = { trigger, tried: 0, total };
    for (const variant of this.moved(missed)) {
      if (!allows()) return;
      yield variant;
      const { moved } = variant;
      if (moved !== undefined && this.coverage.fired.has(moved.until)) tried.add(moved.candidate);
      this.search = { trigger, tried: tried.size, total };
    }
  }

  /**
   * Tries other boundaries for the first fault, and a further neighbour in every fourth run. Then it tries
   * the stored run with longer faults.
   */
  private *searchAround(): Generator<Variant, void> {
    const { steps } = this.stored;
    const beforeFaults = steps.slice(
      0,
      steps.findIndex((step) => 'inject' in step),
    );
    // A script has chosen its boundary, and a fault at another one may be more than the program must survive.
    const isScripted = typeof this.base.scenario.nemesis === 'function';
    const moved = this.moved(isScripted ? [] : anchorsOf(beforeFaults).slice(-1));
    while (this.budget.allowsNeighbour())
      yield (this.runs % 4 === 0 ? undefined : moved.next().value) ?? this.furtherNeighbour();
    for (const percent of isScripted ? [] : longerFaultPercents) {
      const longer = withStretchedFaults(steps, percent);
      if (longer !== null) yield { steps: longer, variation: storedRun };
    }
  }

  private furtherNeighbour(): Variant {
    const pattern = neighbours[this.runs % neighbours.length] as Variation;
    return { steps: this.stored.steps, variation: { ...pattern, seedOffset: this.runs } };
  }

  private candidatesFor(anchor: Anchor) {
    return this.survey.candidatesFor(anchor, [this.currentNameOf(anchor.machine)]);
  }

  /**
   * Yields the steps with other boundaries in place of these anchors. The rounds differ as follows:
   *
   *     round        0        1        2     3     4     ...
   *     occurrence   stored   stored   2nd   3rd   4th
   *     first sleep  no       yes      no    yes   no        it builds up state, but misses the boot
   *     repeats      yes      no       yes   yes   no
   */
  private *moved(anchors: readonly Anchor[]): Generator<Variant, void> {
    const { steps } = this.stored;
    const { sleepMs, rest } = splitInitialSleep(steps);
    const firstFault = steps.findIndex((step) => 'inject' in step);
    for (const { round, choices } of movesOf(anchors.map((anchor) => this.candidatesFor(anchor)))) {
      let moved: Variant['moved'];
      const replace = (step: FaultStep): FaultStep => {
        const choice = 'until' in step ? choices[anchors.indexOf(step.until)] : undefined;
        if (choice === undefined || !('until' in step)) return step;
        const { machine, kind, nth: storedNth = 1 } = step.until;
        const wanted = round >= 2 ? round : kind === choice.anchor.kind ? storedNth : 1;
        // A longer wait after the first fault would prolong that fault.
        const timeoutMs = steps.indexOf(step) < firstFault ? this.faultsEndMs : step.until.timeoutMs;
        const nth = 1 + ((wanted - 1) % choice.count);
        const until = { ...choice.anchor, machine, nth, ...(timeoutMs !== undefined && { timeoutMs }) };
        moved ??= { until, candidate: choice.anchor };
        return { until };
      };
      const keepsSleep = round % 2 === 1 && (choices[0]?.lastNs ?? 0) > sleepMs * nsPerMs;
      const replaced = (keepsSleep ? steps : rest).map(replace);
      const variation = {
        seedOffset: Math.max(0, round - 1),
        repeats: round % 3 !== 1,
        startsAsStored: true,
      };
      yield { steps: replaced, variation, ...(moved && { moved }) };
    }
  }

  private open({ steps, variation }: Variant): Attempt {
    const { base, stored, options, coverage } = this;
    const seed = seedOf(stored, variation);
    // The empty schedule disables the scenario's nemesis. The player injects the faults instead.
    const request = { ...base, seed, knobs: stored.knobs ?? {}, faultSchedule: [] };
    const run = openRun(request);
    const { lanes } = run.world;
    this.currentNameOf = (name) => laneNamed(lanes, name)?.name ?? name;
    // The label gives each run's player its own random stream.
    const label = `stored/${(options.first ?? 1) + this.runs++}`;
    const player = new StepPlayer(run, base.scenario.nemesis, { variation, label, coverage });
    player.start(steps);
    if (options.searches === true && !this.isSearching && steps.length > 0)
      this.survey.watch(run, () => !run.isSettingUp);
    const onEnd = (info: RunInfo, repetition: RunRequest): Attempt | undefined => {
      this.faultsEndMs = Math.ceil(run.world.faultsEndNs / nsPerMs);
      if (seed === stored.seed) this.input = info.input;
      this.notePass(steps, player, info);
      return (
        stored.mayNeedMajorityCheck && withMajorityCheck(run, repetition, stored.violation, options.isFailure)
      );
    };
    return { request, run, onEnd };
  }

  private notePass(steps: readonly FaultStep[], player: StepPlayer, info: RunInfo): void {
    const { stored, options } = this;
    // A run that was cut short, or left a check undecided, says nothing about the bug.
    if (!info.verdict.passed) return;
    const { isExercised, hasLandedAll, hasLandedAny } = player.progress;
    this.hasPassed = true;
    this.wasTried ||= steps.length === 0 || (options.isUnshrunk === true ? hasLandedAny : hasLandedAll);
    if (steps !== stored.steps) return;
    const missed = findMissedStalls(actionsOf(steps), info);
    this.missedStalls = this.missedStalls?.filter((place) => missed.includes(place)) ?? missed;
    if (isExercised && missed.length === 0) this.exercisedRuns++;
  }

  /** Returns why runs without a failure say nothing about the stored one, if so. */
  private whyUntried(): StructuredMessage | undefined {
    const { stored, input = 'no input' } = this;
    if (!this.hasPassed) return msg('stored/undecided', 'each of its runs was cut short or left undecided');
    if (!this.wasTried)
      return msg(
        'stored/too-short',
        'in no run did all of its faults land: the fault phase ended first, or they had nothing to act on',
      );
    if (stored.input === undefined || stored.input === input) return undefined;
    const fields = { stored: stored.input, input };
    return msg('stored/other-input', 'it had the input {stored}, but its seed now draws {input}', fields);
  }
}

function actionsOf(steps: readonly FaultStep[]): NamedAction[] {
  return steps.filter((step) => 'inject' in step).map((step) => step.inject);
}

/** Returns the seed of the stored run or of a neighbour. */
function seedOf({ seed, input, steps }: StoredFailure, variation: Variation | null): string {
  // Another seed would draw another input than the one that failed. Without steps, nothing else can vary.
  if (input !== undefined && steps.length > 0) return seed;
  if (variation === storedRun || variation.seedOffset === 0) return seed;
  return String(BigInt(baseSeedOf(seed)) + BigInt(variation.seedOffset * seedStride));
}
