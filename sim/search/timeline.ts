/**
 * Seeks to any time of a run, and forks it there.
 *
 * A world cannot be cloned, because scripts are generators and members hold closures, but it is cheap to run
 * again. So the timeline keeps keyframes: copies of the run that are paused at different times. A seek
 * consumes the nearest earlier keyframe and runs it forward. `refill` rebuilds that keyframe incrementally
 * when the caller is idle.
 *
 *     0 s      2 s      4 s      6 s      8 s
 *     k        k        k        k        k        keyframes
 *                       ---> 5 s                   a seek consumes one
 *                       k'                         and refill later replaces it
 */
import { assert } from '../../core/base/assert.ts';
import { nsPerMs } from '../../core/limits.ts';
import type { ScheduledFault } from '../faults/schedule.ts';
import { openRun, type Run, type RunRequest } from '../run/run.ts';
import type { RunFile } from '../trace/codec.ts';
import { Kind } from '../trace/kinds.ts';
import type { Trace } from '../trace/trace.ts';

/** More keyframes make seeks slower: they are all live memory, and GC pauses dominate the slowest seeks. */
const defaultKeyframes = 48;

/** The memory budget of all keyframes together. */
const defaultMegabytes = 384;

/** The wall time to run from one keyframe to the next, when a clock is given. GC adds up to 90 ms. */
const defaultMsApart = 15;

/**
 * Estimates of a keyframe's memory: the size of a built-in scenario's world without files, and the extra
 * bytes per byte on disk, for the page cache and the loaded state.
 */
const worldBytes = 3_000_000;
const bytesPerDiskByte = 1.6;

/** This many events take about 15 ms. */
const defaultEventsApart = 8000;

/**
 * A restart replays its log at a cost of about two events per entry. This dominates runs with many crashes.
 */
const eventsPerEntryRead = 2;

/** The number of times that the survey samples the work done so far. */
const surveySteps = 1024;

export interface TimelineOptions {
  /** The maximum number of keyframes (default 48). More make seeks faster and use more memory. */
  readonly keyframesMax?: number;
  /** The minimum number of events between keyframes (default 8,000). Used only without `clock`. */
  readonly eventsApart?: number;
  /**
   * Returns wall time in milliseconds, for measuring the cost of each part of the run more exactly than by
   * counting events. It affects only where keyframes are placed, never the run itself.
   */
  readonly clock?: () => number;
  /** The minimum wall time between keyframes (default 15). Used only with `clock`. */
  readonly msApart?: number;
  /** The estimated memory that all keyframes may use together (default 384). */
  readonly megabytes?: number;
}

/** A run that is paused at a virtual time. It is valid until the next seek. */
interface SeekResult {
  readonly run: Run;
  /** The requested time, or the end of the fault phase if that is earlier. */
  readonly nowNs: number;
  /** The virtual time that this seek had to simulate. `ranEvents` is the same in trace events. */
  readonly ranNs: number;
  readonly ranEvents: number;
}

/** A copy of the run that is being advanced. */
interface AdvancingRun {
  readonly run: Run;
  nowNs: number;
}

/** The first complete run, which measures how work is distributed over virtual time. */
interface Survey extends AdvancingRun {
  /** The number of trace events counted so far. */
  eventsCounted: number;
  work: number;
  /** The cumulative work after each time step. */
  readonly workAt: number[];
  /** The bytes used on all disks, summed over all time steps. */
  diskBytes: number;
}

/** A keyframe's time, and its paused run unless a seek has consumed it. */
interface Keyframe {
  readonly atNs: number;
  run: Run | null;
}

/**
 * Random access to the states of a run. `refill` first surveys the whole run, then spaces the keyframes
 * evenly by work rather than by time. A second of an election storm costs ten times as much as a quiet one.
 */
export class Timeline {
  readonly request: RunRequest;
  private readonly keyframesMax: number;
  /** The minimum work between keyframes: milliseconds with a clock, else events. */
  private readonly apart: number;
  private readonly clock: (() => number) | undefined;
  private readonly bytesMax: number;
  /** In ascending order, starting at time 0. Empty until the survey is complete. */
  private slots: readonly Keyframe[] = [];
  private survey: Survey | null;
  /** The survey's completed run. Every keyframe is a prefix of it, so they all share its records. */
  private whole: Run | null = null;
  /** The run that the last seek returned. */
  private visited: AdvancingRun | null = null;
  private filling: (AdvancingRun & { readonly keyframe: Keyframe }) | null = null;
  private endNs: number;

  constructor(request: RunRequest, options: TimelineOptions = {}) {
    const { keyframesMax = defaultKeyframes, eventsApart = defaultEventsApart, clock } = options;
    const { msApart = defaultMsApart, megabytes = defaultMegabytes } = options;
    this.apart = clock === undefined ? eventsApart : msApart;
    assert(
      keyframesMax >= 1 && this.apart > 0,
      'a timeline needs at least one keyframe and a positive keyframe spacing',
    );
    this.request = request;
    this.keyframesMax = keyframesMax;
    this.clock = clock;
    this.bytesMax = megabytes * 1_000_000;
    this.survey = { run: openRun(request), nowNs: 0, eventsCounted: 0, work: 0, workAt: [0], diskBytes: 0 };
    // This allows for the longest boot that `ready` permits. The survey finds the real end.
    this.endNs = this.survey.run.world.faultsEndNs;
  }

  /** The number of copies of the run in memory. */
  get worlds(): number {
    const paused = this.slots.filter(({ run }) => run !== null).length;
    const advancing = [this.visited, this.filling, this.survey].filter((world) => world !== null).length;
    return paused + advancing;
  }

  /** The keyframes' times in ascending order. Empty until the survey is complete. */
  get keyframeTimesNs(): readonly number[] {
    return this.slots.map(({ atNs }) => atNs);
  }

  /**
   * Returns the run at `atNs`, including all events of that time. It runs the nearest earlier keyframe
   * forward, or a new run if there is none.
   */
  seek(atNs: number): SeekResult {
    const world = this.take(atNs);
    const { trace } = world.run;
    const [fromNs, fromEvents] = [world.nowNs, trace.length];
    world.nowNs = world.run.runUntil(atNs);
    this.visited = world;
    const ranEvents = trace.length - fromEvents;
    return { run: world.run, nowNs: world.nowNs, ranNs: world.nowNs - fromNs, ranEvents };
  }

  /**
   * Spends `sliceNs` of virtual time on the survey or on a missing keyframe. Returns false if none is
   * missing.
   */
  refill(sliceNs = 1000 * nsPerMs): boolean {
    if (this.survey !== null) {
      this.advanceSurvey(this.survey, sliceNs);
      return true;
    }
    this.filling ??= this.nextFilling();
    const { filling } = this;
    if (filling === null) return false;
    const { keyframe } = filling;
    filling.nowNs = filling.run.runUntil(Math.min(keyframe.atNs, filling.nowNs + sliceNs));
    if (filling.nowNs >= keyframe.atNs) {
      if (this.whole !== null) filling.run.shareWith(this.whole);
      for (const disk of filling.run.disks) disk.settle();
      keyframe.run = filling.run;
      this.filling = null;
    }
    return true;
  }

  private advanceSurvey(survey: Survey, sliceNs: number): void {
    const stepNs = Math.ceil(this.endNs / surveySteps);
    const towardsNs = Math.min(this.endNs, survey.nowNs + sliceNs);
    const { trace, disks } = survey.run;
    while (survey.nowNs < towardsNs) {
      const nextNs = Math.min(this.endNs, survey.nowNs + stepNs);
      const beganMs = this.clock?.() ?? 0;
      survey.nowNs = survey.run.runUntil(nextNs);
      survey.work += this.clock === undefined ? workIn(trace, survey.eventsCounted) : this.clock() - beganMs;
      survey.eventsCounted = trace.length;
      survey.workAt.push(survey.work);
      for (const disk of disks) survey.diskBytes += disk.usedSpaceBytes;
      // A violation ends the fault phase early, so no later keyframes are needed.
      if (survey.nowNs < nextNs) this.endNs = survey.nowNs;
      if (survey.nowNs >= this.endNs) {
        this.slots = this.placeKeyframes(survey, stepNs);
        this.whole = survey.run;
        this.survey = null;
        return;
      }
    }
  }

  /** Spaces the keyframes evenly by work, within the memory budget. */
  private placeKeyframes({ workAt, work: total, diskBytes }: Survey, stepNs: number): Keyframe[] {
    const eachBytes = worldBytes + (bytesPerDiskByte * diskBytes) / workAt.length;
    const most = Math.min(this.keyframesMax, Math.floor(this.bytesMax / eachBytes));
    const count = Math.max(1, Math.min(most, Math.floor(total / this.apart)));
    const times = new Set<number>();
    for (let i = 0; i < count; i++) {
      const step = workAt.findIndex((before) => before * count >= total * i);
      times.add(Math.min(this.endNs, step * stepNs));
    }
    return [...times].map((atNs) => ({ atNs, run: null }));
  }

  /**
   * Returns an independent run that is paused just before the fork's time, with the fork's faults scheduled.
   * `close` finishes it. `recorded` is the fault schedule of this timeline's run. Throws ForkError.
   */
  fork(fork: Fork, recorded: readonly ScheduledFault[]): Run {
    if (fork.atNs < 1 || fork.atNs > this.endNs)
      throw new ForkError(
        `expected a time after 0 and no later than the end of the fault phase at ${this.endNs / 1e9} s, got ${fork.atNs / 1e9} s`,
      );
    const { run } = this.hasFaultsOf(fork)
      ? this.take(fork.atNs - 1)
      : { run: openRun(beginningOf(this.request, recorded, fork.rest)) };
    run.runUntil(fork.atNs - 1);
    run.trace.unshareColumns();
    if (fork.rest === 'nemesis') checkSameBeginning(run, recorded, fork.atNs);
    applyFork(run, fork);
    return run;
  }

  /** Whether the keyframes use the fault source that the fork needs: the nemesis, or a recorded schedule. */
  private hasFaultsOf({ rest }: Fork): boolean {
    const isScript = this.request.faultSchedule === undefined;
    return rest === 'nothing' || isScript === (rest === 'nemesis');
  }

  /** Consumes the nearest run at or before `atNs`. Opens a new run if there is none. */
  private take(atNs: number): AdvancingRun {
    const { visited } = this;
    const keyframe = this.slots.findLast((each) => each.run !== null && each.atNs <= atNs);
    if (visited !== null && visited.nowNs <= atNs && visited.nowNs >= (keyframe?.atNs ?? 0)) {
      this.visited = null;
      return visited;
    }
    if (keyframe === undefined || keyframe.run === null) return { run: this.open(), nowNs: 0 };
    const { run } = keyframe;
    keyframe.run = null;
    return { run, nowNs: keyframe.atNs };
  }

  /** Starts rebuilding the missing keyframe nearest to the last seek. A tie goes to the earlier one. */
  private nextFilling(): (AdvancingRun & { readonly keyframe: Keyframe }) | null {
    const lastSeekNs = this.visited?.nowNs ?? 0;
    let best: Keyframe | null = null;
    for (const keyframe of this.slots) {
      if (keyframe.run !== null) continue;
      if (best === null || Math.abs(keyframe.atNs - lastSeekNs) < Math.abs(best.atNs - lastSeekNs))
        best = keyframe;
    }
    return best === null ? null : { run: this.open(), nowNs: 0, keyframe: best };
  }

  /** Opens a new copy of the run at time 0. */
  private open(): Run {
    const run = openRun(this.request);
    if (this.whole !== null) run.trace.shareColumns(this.whole.trace);
    return run;
  }
}

/** Runs a fork from time 0 to its end. */
export function forkRun(request: RunRequest, recorded: readonly ScheduledFault[], fork: Fork): RunFile {
  return new Timeline(beginningOf(request, recorded, fork.rest), { keyframesMax: 1 })
    .fork(fork, recorded)
    .close();
}

/** Estimates the cost, in events, of simulating the trace from row `from` onwards. */
function workIn(trace: Trace, from: number): number {
  let work = trace.length - from;
  for (let row = from; row < trace.length; row++)
    if (trace.kinds[row] === Kind.recovered) work += eventsPerEntryRead * trace.arg(row, 0);
  return work;
}

/** The faults that follow the fork's time, in addition to the fork's own. */
export type ForkContinuation =
  /** The original run's faults continue as recorded. */
  | 'recorded'
  /** No other faults follow. */
  | 'nothing'
  /**
   * The nemesis continues and reacts to the changed run. The original's faults must have come from that
   * nemesis.
   */
  | 'nemesis';

export interface Fork {
  /**
   * Events before this virtual time are unchanged. New faults at this time apply after the recorded faults of
   * the same time, and before all other events.
   */
  readonly atNs: number;
  readonly rest: ForkContinuation;
  readonly faultSchedule: readonly ScheduledFault[];
}

/**
 * An invalid fork: a fault precedes the fork's time, or the nemesis does not reproduce the recorded faults.
 */
export class ForkError extends Error {
  override readonly name = 'ForkError';
}

/**
 * Returns a fork's complete fault schedule. Not valid for `nemesis`, whose faults are known only by running
 * it.
 */
export function forkedSchedule(
  recorded: readonly ScheduledFault[],
  { atNs, rest, faultSchedule }: Fork,
): readonly ScheduledFault[] {
  checkTimes(atNs, faultSchedule);
  const kept = rest === 'recorded' ? recorded : recorded.filter((each) => each.atNs < atNs);
  // The sort is stable, so at equal times the recorded faults come first and each list keeps its order.
  return [...kept, ...faultSchedule].sort((a, b) => a.atNs - b.atNs);
}

function checkTimes(atNs: number, faultSchedule: readonly ScheduledFault[]): void {
  const early = faultSchedule.find((each) => each.atNs < atNs);
  if (early === undefined) return;
  throw new ForkError(
    `${early.kind} at ${early.atNs / 1e9} s: a fork at ${atNs / 1e9} s cannot add a fault before its own time`,
  );
}

/**
 * Schedules a fork's faults on a run that is paused before `atNs`. `run.close()` then returns an ordinary
 * trace.
 */
function applyFork(run: Run, { atNs, rest, faultSchedule }: Fork): void {
  checkTimes(atNs, faultSchedule);
  const { nowNs } = run;
  if (nowNs >= atNs)
    throw new ForkError(`the run is already at ${nowNs / 1e9} s, but the fork is at ${atNs / 1e9} s`);
  if (rest === 'nothing') run.stopNemesis();
  run.scheduleFaults([...faultSchedule].sort((a, b) => a.atNs - b.atNs));
}

/**
 * Returns the request that runs the part before a fork: with the nemesis for `nemesis`, else with the
 * recorded schedule.
 */
export function beginningOf(
  request: RunRequest,
  recorded: readonly ScheduledFault[],
  rest: ForkContinuation,
): RunRequest {
  const { faultSchedule: _, ...live } = request;
  return rest === 'nemesis' ? (live as RunRequest) : { ...request, faultSchedule: recorded };
}

/** Throws ForkError unless the faults injected before `atNs` equal the recorded ones. */
export function checkSameBeginning(run: Run, recorded: readonly ScheduledFault[], atNs: number): void {
  const before = JSON.stringify(recorded.filter((each) => each.atNs < atNs));
  if (JSON.stringify(run.faultSchedule) === before) return;
  throw new ForkError(
    'the nemesis cannot continue, because this run was shrunk or forked and has other faults: continue with the recorded faults, or with none',
  );
}
