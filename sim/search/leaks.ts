/**
 * Warns of sockets, files and goroutines that grow with each fault and never return. A run only notices that
 * a count has risen in steps (run/world/resources.ts), and correct programs do that too. So a replay goes on
 * beyond the run's faults, and each of its parts rules out one harmless cause:
 *
 *     a round without faults        the count grows with time or with the data
 *     the same faults, repeatedly   a pool or a set of workers fills up to its limit
 *     a long wait without faults    a timeout releases the resources later
 *
 * A run without such a count needs no replay.
 */
import { nsPerMs, nsPerSecond } from '../../core/limits.ts';
import { msg, type StructuredMessage } from '../base/message.ts';
import type { ScheduledFault } from '../faults/schedule.ts';
import { baselineOf, openRun, type Run, type RunRequest } from '../run/run.ts';
import { resourceKey } from '../run/world/resources.ts';
import type { RunFile } from '../trace/codec.ts';
import type { ResourceGrowth, ResourceKind, RunInfo, RunWarning } from '../trace/run_info.ts';
import type { SourceLine } from '../trace/violation.ts';
import { eventsOf } from './budget.ts';
import { caseOf, Replays, requestOfCase } from './replays.ts';
import { faultsOf } from '../faults/registry.ts';
import { genericTasksName } from '../faults/preemption.ts';

/** A leak grows by at least this much in the repetitions, which is more than most pools hold. */
const growthMin = 32;
const roundsMin = 3;
const roundsMax = 24;
/** A repeated fault may miss the operation that leaks, so a single round without growth is allowed. */
const flatRoundsMax = 2;
/** The time after each round in which the programs reconnect. */
const settleNs = 2000 * nsPerMs;
/** The wait exceeds the longest timer by this much, because a periodic sweep may release by age. */
const sweepMs = 60_000;
/** The replay may have this many times the events of the run, within the limits below. */
const eventsFactor = 50;
const eventsFloor = 250_000;
const eventsCeiling = 2_000_000;

/** The result of examining a count that rose in `steps` steps. */
interface Examination {
  readonly steps: number;
  readonly isLeak: boolean;
  readonly source: SourceLine | undefined;
}

const examinations = new WeakMap<object, Map<string, Map<string, Examination>>>();

/**
 * Returns the earlier examinations of a run's program, by `suspicionKey`. Many seeds raise the same
 * suspicion, and a replay costs many runs. Each call of `run` loads its scenario again, so they belong to the
 * baseline, which lasts until the code changes.
 */
function examinationsOf(request: RunRequest, { options, faultSchedule }: RunInfo): Map<string, Examination> {
  const owner = (faultSchedule.length > 0 ? baselineOf(request) : undefined) ?? request.scenario;
  return examinations
    .getOrInsertComputed(owner, () => new Map())
    .getOrInsertComputed(JSON.stringify([options.members, options.clients, options.bugs]), () => new Map());
}

const suspicionKey = (growth: ResourceGrowth): string => `${growth.owner.program} ${resourceKey(growth)}`;
const processKey = ({ owner }: Pick<ResourceGrowth, 'owner'>): string => `${owner.machine} ${owner.pid}`;

/**
 * Adds a warning for each leak to a passing run of `request`. A replay gives up once `hasTime` returns false,
 * because the caller's limit on wall time would otherwise fail a run that has passed.
 */
export function withLeakWarnings(request: RunRequest, file: RunFile, hasTime = (): boolean => true): RunFile {
  const { growth, verdict, warnings = [] } = file.info;
  if (growth === undefined || !verdict.passed) return file;
  const known = examinationsOf(request, file.info);
  const replays = new Replays(request, file);
  for (const ofProcess of Map.groupBy(growth, processKey).values()) {
    const suspects = ofProcess.filter((each) => needsReplay(each, known.get(suspicionKey(each))));
    const leaks = findLeaks(request, file.info, suspects, hasTime);
    for (const suspect of suspects) {
      const isLeak = leaks.includes(suspect);
      const source = isLeak ? (suspect.source ?? findSource(replays, file.info, suspect)) : undefined;
      known.set(suspicionKey(suspect), { steps: suspect.steps, isLeak, source });
    }
  }
  const { tasksName = genericTasksName } = faultsOf(request.scenario);
  const added = [...Map.groupBy(growth, suspicionKey)].flatMap(([key, [first]]) => {
    const examination = known.get(key);
    return examination?.isLeak === true ? describeLeak(first, tasksName, examination.source) : [];
  });
  return added.length === 0 ? file : { ...file, info: { ...file.info, warnings: [...warnings, ...added] } };
}

/** A suspicion that was dismissed gets another replay only from a run with much stronger evidence. */
function needsReplay({ steps }: ResourceGrowth, earlier: Examination | undefined): boolean {
  return earlier === undefined || (!earlier.isLeak && steps >= 1.5 * earlier.steps);
}

/** Returns the leaks among the suspects, which belong to one process. */
function findLeaks(
  request: RunRequest,
  info: RunInfo,
  suspects: ResourceGrowth[],
  hasTime: () => boolean,
): ResourceGrowth[] {
  const [first] = suspects;
  if (first === undefined || !hasTime()) return [];
  let run: Run | undefined;
  try {
    run = openRun(requestOfCase(request, caseOf(info)));
    const replay = new ProlongedReplay(run, info, first.owner.startedAtNs, hasTime);
    return outlastTimeouts(replay, repeatFaults(replay, suspects)).map(({ suspect }) => suspect);
  } catch {
    // The replay is out of events or time, or the scenario cannot go on for so long. The run itself stands.
    return [];
  } finally {
    run?.dispose();
  }
}

/** The count of a suspect over the rounds of a replay. */
interface Trend {
  readonly suspect: ResourceGrowth;
  /** The count before the first repetition. */
  readonly baseline: number;
  /** The growth in a round without faults. */
  readonly drift: number;
  peak: number;
  /** The number of rounds since the faults last made it grow. */
  flatRounds: number;
}

/** Returns the trends of the suspects that keep growing for as long as the faults are repeated. */
function repeatFaults(replay: ProlongedReplay, suspects: readonly ResourceGrowth[]): Trend[] {
  const before = suspects.map((suspect) => ({ suspect, count: replay.count(suspect) }));
  replay.runRound([]);
  let trends = before.map(({ suspect, count }): Trend => {
    const baseline = replay.count(suspect);
    // The round without faults counts as flat, so a full pool costs only one repetition.
    return { suspect, baseline, drift: Math.max(0, baseline - count), peak: baseline, flatRounds: 1 };
  });
  const isUnbounded = (trend: Trend): boolean =>
    trend.flatRounds === 0 && trend.peak - trend.baseline >= growthMin;
  for (let round = 1; round <= roundsMax && trends.length > 0; round++) {
    replay.runRound(replay.faults);
    for (const trend of trends) {
      const count = replay.count(trend.suspect);
      trend.flatRounds = count - trend.peak > 2 * trend.drift ? 0 : trend.flatRounds + 1;
      trend.peak = Math.max(trend.peak, count);
    }
    trends = trends.filter(({ flatRounds }) => flatRounds < flatRoundsMax);
    if (round >= roundsMin && trends.every(isUnbounded)) break;
  }
  return trends.filter(isUnbounded);
}

/** Waits until every timeout has expired, and returns the trends that have kept most of their growth. */
function outlastTimeouts(replay: ProlongedReplay, trends: readonly Trend[]): Trend[] {
  if (trends.length === 0) return [];
  const { world } = replay.run;
  const waitNs = (world.timeouts.longestMs + sweepMs) * nsPerMs;
  // Slowing the workload down saves most of the events.
  world.extendFaults(waitNs, true);
  replay.advance(waitNs);
  return trends.filter(({ suspect, baseline, peak }) => replay.count(suspect) > (baseline + peak) / 2);
}

/** A replay whose fault phase never ends. Its methods throw once it cannot go on. */
class ProlongedReplay {
  readonly run: Run;
  /** The faults to repeat, with their times in a round. */
  readonly faults: readonly ScheduledFault[];
  private readonly roundNs: number;
  private readonly hasTime: () => boolean;

  /** Replays the run's faults. Only those after `startNs` are repeated: the process has survived them. */
  constructor(run: Run, info: RunInfo, startNs: number, hasTime: () => boolean) {
    this.run = run;
    this.hasTime = hasTime;
    this.roundNs = this.run.runUntil(Infinity) - startNs;
    const { faultSchedule } = caseOf(info);
    this.faults = faultSchedule
      // `shortenFaults` would end the replay.
      .filter(({ atNs, kind }) => atNs > startNs && kind !== 'shortenFaults')
      .map((fault) => ({ ...fault, atNs: fault.atNs - startNs }));
    const { world } = this.run;
    world.eventsMax = Math.min(eventsCeiling, Math.max(eventsFloor, eventsFactor * eventsOf(info)));
    world.planFaultsEnd(Infinity);
    this.heal();
  }

  /** Returns how many of these resources their process holds now, which is 0 if it has ended. */
  count(suspect: ResourceGrowth): number {
    const gauges = [...this.run.world.gauges].filter((each) => processKey(each) === processKey(suspect));
    const held = gauges.flatMap((gauge) => [...gauge.list()]);
    return held.filter((each) => resourceKey(each) === resourceKey(suspect)).length;
  }

  runRound(faults: readonly ScheduledFault[]): void {
    const { nowNs } = this.run;
    this.run.scheduleFaults(faults.map((fault) => ({ ...fault, atNs: nowNs + fault.atNs })));
    this.advance(this.roundNs);
    this.heal();
  }

  advance(durationNs: number): void {
    const endNs = this.run.nowNs + durationNs;
    while (this.run.nowNs < endNs) {
      const nextNs = Math.min(endNs, this.run.nowNs + nsPerSecond);
      if (!this.hasTime() || this.run.runUntil(nextNs) < nextNs)
        throw new Error('a violation or a budget has ended the replay');
    }
  }

  private heal(): void {
    const { injector, world } = this.run;
    world.after(0, () => injector.pendingRepairs().forEach((repair) => injector.apply(repair)));
    this.advance(settleNs);
  }
}

/** Finds the line that opened leaked descriptors. A replay with source lines counts each line apart. */
function findSource(replays: Replays, info: RunInfo, leak: ResourceGrowth): SourceLine | undefined {
  const { growth = [] } = replays.run(caseOf(info), { capture: 'sources' }).file?.info ?? {};
  const byLine = growth.filter((each) => processKey(each) === processKey(leak) && each.kind === leak.kind);
  return byLine.sort((a, b) => b.steps - a.steps)[0]?.source;
}

/** Any other resource is a task of the program's runtime. */
const descriptorNames: Partial<Record<ResourceKind, StructuredMessage>> = {
  socket: msg('leak/sockets', 'sockets'),
  acceptedSocket: msg('leak/accepted-sockets', 'accepted connections'),
  file: msg('leak/files', 'file descriptors'),
};

function describeLeak(
  { owner, kind, from, to }: ResourceGrowth,
  tasksName: StructuredMessage,
  location?: SourceLine,
): RunWarning {
  const message = msg(
    'leak/found',
    '{program} leaks {resources}: their number rose from {from} to {to}. It keeps rising when the faults are repeated, and does not return afterwards.',
    { program: owner.program, resources: descriptorNames[kind] ?? tasksName, from, to },
  );
  return { ...message, leaked: kind, ...(location && { location }) };
}
