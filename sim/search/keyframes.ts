/**
 * Seeks to any time of a run.
 *
 * A world cannot be cloned, because scripts are generators and members hold closures, but it is cheap to run
 * again. So this module keeps keyframes: copies of the run that are paused at different times. A seek
 * consumes the nearest earlier keyframe and runs it forward. `refill` rebuilds that keyframe incrementally
 * when the caller is idle.
 *
 *     0 s      2 s      4 s      6 s      8 s
 *     k        k        k        k        k        keyframes
 *                       ---> 5 s                   a seek consumes one
 *                       k'                         and refill later replaces it
 *
 * The survey is a first complete run. It measures the work, in wall time or in events, of each step of
 * virtual time, which decides where the keyframes go.
 */
import { assert } from '../../core/base/assert.ts';
import { nsPerMs } from '../../core/limits.ts';
import { openRun, type Run, type RunRequest } from '../run/run.ts';

/** A seek backwards then replays at most an eighth of the run. Each keyframe holds a whole cluster. */
const defaultKeyframes = 8;

/** The memory budget of all keyframes together. */
const defaultMegabytes = 384;

/** The wall time to run from one keyframe to the next. GC adds up to 90 ms. */
const defaultMsApart = 15;

/**
 * Estimates of a keyframe's memory: the size of a built-in scenario's world without files, and the extra
 * bytes per byte on disk, for the page cache and the loaded state.
 */
const worldBytes = 3_000_000;
const bytesPerDiskByte = 1.6;

/** The number of times that the survey samples the work done so far. */
const surveySteps = 1024;

export interface KeyframeOptions {
  /** The maximum number of keyframes (default 8). More make seeks faster and use more memory. */
  readonly keyframesMax?: number;
  /**
   * Measures work, for example as wall time in milliseconds (default: the run's trace events). It affects
   * only where keyframes are placed, never the run itself.
   */
  readonly clock?: (run: Run) => number;
  /** The least work between keyframes, in the clock's unit (default 15). */
  readonly spacingMin?: number;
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
export class Keyframes {
  private readonly request: RunRequest;
  private readonly keyframesMax: number;
  private readonly spacingMin: number;
  private readonly clock: (run: Run) => number;
  private readonly bytesMax: number;
  /** In ascending order, starting at time 0. Empty until the survey is complete. */
  private keyframes: readonly Keyframe[] = [];
  private survey: Survey | null;
  /** The survey's completed run. Every keyframe is a prefix of it, so they all share its records. */
  private finishedRun: Run | null = null;
  /** The run that the last seek returned. */
  private lastSeek: AdvancingRun | null = null;
  private rebuilding: (AdvancingRun & { readonly keyframe: Keyframe }) | null = null;
  private endNs: number;

  /** Prepares the survey, which `refill` runs. */
  constructor(request: RunRequest, options: KeyframeOptions = {}) {
    const { keyframesMax = defaultKeyframes, clock = ({ trace }) => trace.length } = options;
    const { spacingMin = defaultMsApart, megabytes = defaultMegabytes } = options;
    this.spacingMin = spacingMin;
    assert(
      keyframesMax >= 1 && this.spacingMin > 0,
      'seeking needs at least one keyframe and a positive keyframe spacing',
    );
    this.request = request;
    this.keyframesMax = keyframesMax;
    this.clock = clock;
    this.bytesMax = megabytes * 1_000_000;
    this.survey = { run: openRun(request), nowNs: 0, work: 0, workAt: [0], diskBytes: 0 };
    // The fault phase's end depends on the boot, so this is an upper limit. The survey finds the real end.
    this.endNs = this.survey.run.world.faultsEndNs;
  }

  /** The number of copies of the run in memory. */
  get copyCount(): number {
    const paused = this.keyframes.filter(({ run }) => run !== null).length;
    const advancing = [this.lastSeek, this.rebuilding, this.survey].filter((copy) => copy !== null).length;
    return paused + advancing;
  }

  /** The keyframes' times in ascending order. Empty until the survey is complete. */
  get keyframeTimesNs(): readonly number[] {
    return this.keyframes.map(({ atNs }) => atNs);
  }

  /**
   * Returns the run at `atNs`, including all events of that time. It runs the nearest earlier keyframe
   * forward, or a new run if there is none.
   */
  seek(atNs: number): SeekResult {
    const { run, nowNs: fromNs } = this.takeNearestRun(atNs);
    const fromEvents = run.trace.length;
    const nowNs = run.runUntil(atNs);
    this.lastSeek = { run, nowNs };
    return { run, nowNs, ranNs: nowNs - fromNs, ranEvents: run.trace.length - fromEvents };
  }

  /**
   * Does one slice of background work, of `sliceNs` in virtual time. The first calls complete the survey, and
   * later ones rebuild the missing keyframes, one at a time. Returns false if none is missing.
   */
  refill(sliceNs = 1000 * nsPerMs): boolean {
    if (this.survey !== null) {
      this.advanceSurvey(this.survey, sliceNs);
      return true;
    }
    this.rebuilding ??= this.startRebuilding();
    if (this.rebuilding === null) return false;
    const { run, keyframe, nowNs } = this.rebuilding;
    this.rebuilding.nowNs = run.runUntil(Math.min(keyframe.atNs, nowNs + sliceNs));
    if (this.rebuilding.nowNs >= keyframe.atNs) {
      this.compactPausedRun(run);
      keyframe.run = run;
      this.rebuilding = null;
    }
    return true;
  }

  /** Reduces the memory of a run that will stay paused as a keyframe. */
  private compactPausedRun(run: Run): void {
    // Replace its records of completed operations with the survey's identical ones.
    if (this.finishedRun !== null) run.shareWith(this.finishedRun);
    // Keep one copy of the bytes that are both in the page cache and on the disk.
    for (const disk of run.disks) disk.settle();
  }

  /** Continues the survey by `sliceNs`, in equal steps. At the fault phase's end, places the keyframes. */
  private advanceSurvey(survey: Survey, sliceNs: number): void {
    const stepNs = Math.ceil(this.endNs / surveySteps);
    const sliceEndNs = Math.min(this.endNs, survey.nowNs + sliceNs);
    while (survey.nowNs < sliceEndNs) {
      const stepEndNs = Math.min(this.endNs, survey.nowNs + stepNs);
      survey.nowNs = this.measureStep(survey, stepEndNs);
      // A violation ends the fault phase early, so no later keyframes are needed.
      const hasEndedEarly = survey.nowNs < stepEndNs;
      if (hasEndedEarly) this.endNs = survey.nowNs;
      if (survey.nowNs >= this.endNs) {
        this.keyframes = this.placeKeyframes(survey, stepNs);
        this.finishedRun = survey.run;
        this.survey = null;
        return;
      }
    }
  }

  /** Runs the survey until `untilNs`, and records its work and disk usage. Returns the time reached. */
  private measureStep(survey: Survey, untilNs: number): number {
    const { run } = survey;
    const before = this.clock(run);
    const reachedNs = run.runUntil(untilNs);
    survey.work += this.clock(run) - before;
    survey.workAt.push(survey.work);
    for (const disk of run.disks) survey.diskBytes += disk.usedSpaceBytes;
    return reachedNs;
  }

  /** Spaces the keyframes evenly by work, within the memory budget. */
  private placeKeyframes({ workAt, work: total, diskBytes }: Survey, stepNs: number): Keyframe[] {
    // `diskBytes` is a sum over all steps of the survey, so dividing by their number gives the average.
    const keyframeBytes = worldBytes + (bytesPerDiskByte * diskBytes) / workAt.length;
    const affordable = Math.floor(this.bytesMax / keyframeBytes);
    const useful = Math.floor(total / this.spacingMin);
    const count = Math.max(1, Math.min(this.keyframesMax, affordable, useful));
    const times = new Set<number>();
    for (let i = 0; i < count; i++) {
      // The first step by which i / count of all work is done.
      const step = workAt.findIndex((workSoFar) => workSoFar * count >= total * i);
      times.add(Math.min(this.endNs, step * stepNs));
    }
    return [...times].map((atNs) => ({ atNs, run: null }));
  }

  /**
   * Takes the latest paused run at or before `atNs`: the last seek's or a keyframe's. The caller will advance
   * it, so it is removed from its place. If there is none, opens a new run.
   */
  private takeNearestRun(atNs: number): AdvancingRun {
    const { lastSeek } = this;
    const keyframe = this.keyframes.findLast((each) => each.run !== null && each.atNs <= atNs);
    const isLastSeekNearest =
      lastSeek !== null && lastSeek.nowNs <= atNs && lastSeek.nowNs >= (keyframe?.atNs ?? 0);
    if (isLastSeekNearest) {
      this.lastSeek = null;
      return lastSeek;
    }
    if (keyframe === undefined || keyframe.run === null) return { run: this.open(), nowNs: 0 };
    const { run } = keyframe;
    keyframe.run = null;
    return { run, nowNs: keyframe.atNs };
  }

  /**
   * Opens a run for the missing keyframe nearest to the last seek, where the next seek is likeliest. Returns
   * null if none is missing.
   */
  private startRebuilding(): (AdvancingRun & { readonly keyframe: Keyframe }) | null {
    const lastSeekNs = this.lastSeek?.nowNs ?? 0;
    const distanceNs = ({ atNs }: Keyframe): number => Math.abs(atNs - lastSeekNs);
    const missing = this.keyframes.filter(({ run }) => run === null);
    const [keyframe] = missing.sort((a, b) => distanceNs(a) - distanceNs(b));
    return keyframe === undefined ? null : { run: this.open(), nowNs: 0, keyframe };
  }

  /** Opens a new copy of the run at time 0. It shares the memory of the finished run's trace. */
  private open(): Run {
    const run = openRun(this.request);
    if (this.finishedRun !== null) run.trace.shareColumns(this.finishedRun.trace);
    return run;
  }
}
