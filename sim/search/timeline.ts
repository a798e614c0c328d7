/**
 * Going to any time of a run, and forking it there. Worlds can't be cloned (scripts are generators, members hold closures), but they are cheap to
 * run again: some stand still along the way, and a seek runs the nearest one before it forward. It is gone from its place then; `refill` brings
 * another there, bit by bit, whenever the caller has time.
 *
 *     0 s      2 s      4 s      6 s      8 s
 *     w        w        w        w        w        worlds that stand still
 *                       ---> 5 s                   a seek takes one from its place
 *                       w'                         and later another is brought there
 */
import { assert } from '../../core/base/assert.ts';
import { nsPerMs } from '../../core/limits.ts';
import type { ScheduledFault } from '../faults/schedule.ts';
import { openRun, type Run, type RunRequest } from '../run/run.ts';
import type { RunFile } from '../trace/codec.ts';
import { Kind } from '../trace/kinds.ts';
import type { Trace } from '../trace/trace.ts';

/**
 * More worlds than this cost more than they gain: all of them are live memory, and what the slowest of many seeks waits for is that the
 * collector of garbage goes through it.
 */
const defaultKeyframes = 48;

/** For all worlds that stand still together. */
const defaultMegabytes = 384;

/** With a clock: the way from one world to the next, to which the collector of garbage adds up to 90 ms. */
const defaultMsApart = 15;

/** A world of the catalogue without its files; and what a byte on its disks costs beside, for the page cache and the state that was read. */
const worldBytes = 3_000_000;
const bytesPerDiskByte = 1.6;

/** So many events take some 15 ms. */
const defaultEventsApart = 8000;

/** A start reads and applies its log again: that costs about two events an entry, and most of a story with many crashes. */
const eventsPerEntryRead = 2;

/** How often the first run of all is asked how many events there were. */
const marks = 1024;

export interface TimelineOptions {
  /** How many worlds stand still along the run at most: more make seeking quicker and take more memory. */
  readonly keyframes?: number;
  /** From each to the next there are at least so many events, if there is no clock. */
  readonly eventsApart?: number;
  /**
   * Real time in ms, to measure what it costs to run each part of the run: a restart that reads a long log is many events' work. It decides
   * only where worlds stand still, never what happens in them.
   */
  readonly clock?: () => number;
  /** From each to the next it takes at least so many ms, by that clock. */
  readonly msApart?: number;
  /** What the worlds may take together, by an estimate. */
  readonly megabytes?: number;
}

/** A world at a virtual time. It may be looked at until the next seek. */
interface Moment {
  readonly run: Run;
  /** Where it stands: the time that was asked for, or the end of the load if that is earlier. */
  readonly nowNs: number;
  /** Virtual time, and events of the trace, that had to be run to come here. */
  readonly ranNs: number;
  readonly ranEvents: number;
}

/** A world on its way to its place, or beyond it. */
interface Walking {
  readonly run: Run;
  nowNs: number;
}

/** The first run of all: how much there is to do until when. */
interface Survey extends Walking {
  /** Rows of the trace that are counted. */
  looked: number;
  work: number;
  /** After every step of time. */
  readonly workAt: number[];
  /** On all disks together, summed up over the steps. */
  diskBytes: number;
}

/** Where a world is to stand still. */
interface Place {
  readonly atNs: number;
  run: Run | null;
}

/**
 * A run at any of its times. The first thing that `refill` does is to run the whole once: then it knows how much work there is when, and the
 * places are as far apart in work, not in time, for a second of an election storm costs ten of a calm one.
 */
export class Timeline {
  readonly request: RunRequest;
  private readonly keyframes: number;
  /** How much work there is at least from a place to the next: ms if there is a clock, else events. */
  private readonly apart: number;
  private readonly clock: (() => number) | undefined;
  private readonly bytesMax: number;
  /** Ascending; the first stands at the start. None before the whole was run once. */
  private places: readonly Place[] = [];
  private survey: Survey | null;
  /** The whole run, once it is known. All worlds begin alike, so they share its records. */
  private whole: Run | null = null;
  /** The world of the last seek. */
  private visited: Walking | null = null;
  private filling: (Walking & { readonly place: Place }) | null = null;
  private endNs: number;

  constructor(request: RunRequest, options: TimelineOptions = {}) {
    const { keyframes = defaultKeyframes, eventsApart = defaultEventsApart, clock } = options;
    const { msApart = defaultMsApart, megabytes = defaultMegabytes } = options;
    this.apart = clock === undefined ? eventsApart : msApart;
    assert(keyframes >= 1 && this.apart > 0, 'a timeline has a keyframe, and work between two');
    this.request = request;
    this.endNs = (request.durationMs ?? request.scenario.durationMs) * nsPerMs;
    this.keyframes = keyframes;
    this.clock = clock;
    this.bytesMax = megabytes * 1_000_000;
    this.survey = { run: openRun(request), nowNs: 0, looked: 0, work: 0, workAt: [0], diskBytes: 0 };
  }

  /** Worlds in memory. */
  get worlds(): number {
    const standing = this.places.filter(({ run }) => run !== null).length;
    const walking = [this.visited, this.filling, this.survey].filter((world) => world !== null).length;
    return standing + walking;
  }

  /** When worlds stand still, ascending; empty as long as that is not known. */
  get placesNs(): readonly number[] {
    return this.places.map(({ atNs }) => atNs);
  }

  /**
   * The world at this time, every event of that time included: the nearest before it is run forward, or a new one from the start if
   * there is none.
   */
  seek(atNs: number): Moment {
    const world = this.take(atNs);
    const { trace } = world.run;
    const [fromNs, fromEvents] = [world.nowNs, trace.length];
    world.nowNs = world.run.runUntil(atNs);
    this.visited = world;
    const ranEvents = trace.length - fromEvents;
    return { run: world.run, nowNs: world.nowNs, ranNs: world.nowNs - fromNs, ranEvents };
  }

  /** Runs `sliceNs` of virtual time towards a world in every place. False when there is nothing left to do. */
  refill(sliceNs = 1000 * nsPerMs): boolean {
    if (this.survey !== null) {
      this.goOnWithSurvey(this.survey, sliceNs);
      return true;
    }
    this.filling ??= this.nextFilling();
    const { filling } = this;
    if (filling === null) return false;
    const { place } = filling;
    filling.nowNs = filling.run.runUntil(Math.min(place.atNs, filling.nowNs + sliceNs));
    if (filling.nowNs >= place.atNs) {
      if (this.whole !== null) filling.run.shareWith(this.whole);
      for (const disk of filling.run.disks) disk.settle();
      place.run = filling.run;
      this.filling = null;
    }
    return true;
  }

  private goOnWithSurvey(survey: Survey, sliceNs: number): void {
    const stepNs = Math.ceil(this.endNs / marks);
    const towardsNs = Math.min(this.endNs, survey.nowNs + sliceNs);
    const { trace, disks } = survey.run;
    while (survey.nowNs < towardsNs) {
      const nextNs = Math.min(this.endNs, survey.nowNs + stepNs);
      const beganMs = this.clock?.() ?? 0;
      survey.nowNs = survey.run.runUntil(nextNs);
      survey.work += this.clock === undefined ? workIn(trace, survey.looked) : this.clock() - beganMs;
      survey.looked = trace.length;
      survey.workAt.push(survey.work);
      for (const disk of disks) survey.diskBytes += disk.usedSpaceBytes;
      // A run in which something broke ends before its time: then there are no later places.
      if (survey.nowNs < nextNs) this.endNs = survey.nowNs;
      if (survey.nowNs >= this.endNs) {
        this.places = this.chosenPlaces(survey, stepNs);
        this.whole = survey.run;
        this.survey = null;
        return;
      }
    }
  }

  /** As much work from each to the next, and no more of them than there is memory for. */
  private chosenPlaces({ workAt, work: total, diskBytes }: Survey, stepNs: number): Place[] {
    const eachBytes = worldBytes + (bytesPerDiskByte * diskBytes) / workAt.length;
    const most = Math.min(this.keyframes, Math.floor(this.bytesMax / eachBytes));
    const count = Math.max(1, Math.min(most, Math.floor(total / this.apart)));
    const times = new Set<number>();
    for (let i = 0; i < count; i++) {
      const step = workAt.findIndex((before) => before * count >= total * i);
      times.add(Math.min(this.endNs, step * stepNs));
    }
    return [...times].map((atNs) => ({ atNs, run: null }));
  }

  /**
   * A world of its own that has run until just before the fork's time and goes on otherwise: `close` gives its file. `recorded` is the
   * record of this timeline's run. Throws ForkError.
   */
  fork(fork: Fork, recorded: readonly ScheduledFault[]): Run {
    if (fork.atNs < 1 || fork.atNs > this.endNs)
      throw new ForkError(
        `expected a time until the load ends at ${this.endNs / 1e9} s, got ${fork.atNs / 1e9} s`,
      );
    const { run } = this.hasFaultsOf(fork)
      ? this.take(fork.atNs - 1)
      : { run: openRun(beginningOf(this.request, recorded, fork.rest)) };
    run.runUntil(fork.atNs - 1);
    run.trace.writeAlone();
    if (fork.rest === 'nemesis') checkSameBeginning(run, recorded, fork.atNs);
    goOnOtherwise(run, fork);
    return run;
  }

  /** Whether the worlds here have the faults before them that the fork goes on with: a script, or a list. */
  private hasFaultsOf({ rest }: Fork): boolean {
    const isScript = this.request.faultSchedule === undefined;
    return rest === 'nothing' || isScript === (rest === 'nemesis');
  }

  /** The nearest world at or before a time, taken away from where it was; a new one if there is none. */
  private take(atNs: number): Walking {
    const { visited } = this;
    const place = this.places.findLast((each) => each.run !== null && each.atNs <= atNs);
    if (visited !== null && visited.nowNs <= atNs && visited.nowNs >= (place?.atNs ?? 0)) {
      this.visited = null;
      return visited;
    }
    if (place === undefined || place.run === null) return { run: this.open(), nowNs: 0 };
    const { run } = place;
    place.run = null;
    return { run, nowNs: place.atNs };
  }

  /** A new world for the place that misses one: the nearest to where the person looks, of two the earlier. */
  private nextFilling(): (Walking & { readonly place: Place }) | null {
    const lookedNs = this.visited?.nowNs ?? 0;
    let best: Place | null = null;
    for (const place of this.places) {
      if (place.run !== null) continue;
      if (best === null || Math.abs(place.atNs - lookedNs) < Math.abs(best.atNs - lookedNs)) best = place;
    }
    return best === null ? null : { run: this.open(), nowNs: 0, place: best };
  }

  /** A new world at the start of the run. */
  private open(): Run {
    const run = openRun(this.request);
    if (this.whole !== null) run.trace.writeInto(this.whole.trace);
    return run;
  }
}

/** The whole file of a fork of a run, from its start. */
export function forkRun(request: RunRequest, recorded: readonly ScheduledFault[], fork: Fork): RunFile {
  return new Timeline(beginningOf(request, recorded, fork.rest), { keyframes: 1 })
    .fork(fork, recorded)
    .close();
}

/** What the rows from here on cost to run again, in events. */
function workIn(trace: Trace, from: number): number {
  let work = trace.length - from;
  for (let row = from; row < trace.length; row++)
    if (trace.kinds[row] === Kind.recovered) work += eventsPerEntryRead * trace.arg(row, 0);
  return work;
}

/** What happens after the moment of a fork, beside what is given. */
export type Rest =
  /** The faults of the run that is forked go on as they were recorded. */
  | 'recorded'
  /** No faults but the given ones. */
  | 'nothing'
  /** The scenario's nemesis goes on, sees the changed world, and may do something else. Only for a run whose faults are its. */
  | 'nemesis';

export interface Fork {
  /**
   * Events before this virtual time are as they were; what is given for this time comes before all other events of the time, but
   * after the recorded faults of the time.
   */
  readonly atNs: number;
  readonly rest: Rest;
  readonly faultSchedule: readonly ScheduledFault[];
}

/** A fork that can't be: its interventions lie before it, or the nemesis it is to go on with did not do what was recorded. */
export class ForkError extends Error {
  override readonly name = 'ForkError';
}

/** The whole list of a fork as data. Not for `nemesis`, whose further faults are known only by running it. */
export function forkedList(
  recorded: readonly ScheduledFault[],
  { atNs, rest, faultSchedule }: Fork,
): readonly ScheduledFault[] {
  checkTimes(atNs, faultSchedule);
  const kept = rest === 'recorded' ? recorded : recorded.filter((each) => each.atNs < atNs);
  // Stable: at one time the recorded ones come first, and each list keeps its order.
  return [...kept, ...faultSchedule].sort((a, b) => a.atNs - b.atNs);
}

function checkTimes(atNs: number, faultSchedule: readonly ScheduledFault[]): void {
  const early = faultSchedule.find((each) => each.atNs < atNs);
  if (early === undefined) return;
  throw new ForkError(
    `${early.kind} at ${early.atNs / 1e9} s: a fork at ${atNs / 1e9} s changes nothing before its own time`,
  );
}

/**
 * Goes on otherwise from where an open run stands: just before `atNs`. `request` is what was opened. Afterwards `run.close()` gives the
 * fork's file, an ordinary one.
 */
function goOnOtherwise(run: Run, { atNs, rest, faultSchedule }: Fork): void {
  checkTimes(atNs, faultSchedule);
  const { nowNs } = run;
  if (nowNs >= atNs)
    throw new ForkError(`the run stands at ${nowNs / 1e9} s already, the fork is at ${atNs / 1e9} s`);
  if (rest === 'nothing') run.stopNemesis();
  run.scheduleInterventions([...faultSchedule].sort((a, b) => a.atNs - b.atNs));
}

/** The request that runs a fork's beginning. With `nemesis` the scenario's own script runs from the start, else the record is played. */
export function beginningOf(request: RunRequest, recorded: readonly ScheduledFault[], rest: Rest): RunRequest {
  const { faultSchedule: _, ...live } = request;
  return rest === 'nemesis' ? (live as RunRequest) : { ...request, faultSchedule: recorded };
}

/** Throws ForkError unless what the nemesis did until now is what was recorded. */
export function checkSameBeginning(run: Run, recorded: readonly ScheduledFault[], atNs: number): void {
  const before = JSON.stringify(recorded.filter((each) => each.atNs < atNs));
  if (JSON.stringify(run.faultSchedule) === before) return;
  throw new ForkError(
    'the faults of this run are not those of its scenario (it was shortened or forked), so its nemesis can not go on; go on with the recorded faults, or with none',
  );
}
