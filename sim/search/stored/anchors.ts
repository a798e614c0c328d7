/**
 * Converts a fault schedule to fault steps, by replaying it and noting what happened just before each fault:
 *
 *     schedule   at 7.412803 s pause machine 3
 *     run        ... worker-2 logs "charged" at 7.4101 s, and sends to db at 7.4105 s
 *     steps      sleep 7400 ms, until worker-2 logs "charged", until it sends to db, sleep 2.3 ms, pause it
 *
 * A boundary is a point at which a program does I/O. An anchor describes a boundary for an `until` step, in a
 * way that survives edits to the program. Unlike a time, it still finds the right moment in a shifted run.
 *
 * The steps inject each fault at the same instant as the schedule. Time only selects among many occurrences
 * of an anchor, sets how long a fault lasts, and places the faults that degrade a machine for a while.
 *
 * A schedule entry is harmful if it breaks something, unlike a note or a repair, which ends a fault. A
 * `leader` step names the current leader, so that a replay which elects another can redirect the faults.
 */
import { nsPerMs } from '../../../core/limits.ts';
import type { AnyAction } from '../../faults/fault.ts';
import { isAnnotation, type ScheduledFault } from '../../faults/schedule.ts';
import {
  type Anchor,
  anchorTimeoutMs,
  type FaultStep,
  hasKindAndText,
  hasTarget,
  type NamedAction,
  replaceMachines,
  targetsPeer,
  victimsOf,
} from '../../faults/steps.ts';
import type { Run } from '../../run/run.ts';
import { familyOf, isFault } from '../../faults/classify.ts';
import type { Boundary } from '../../world/boundaries.ts';

/** The families whose harm depends on the instant at which they land. */
const interruptions = new Set([
  'crash',
  'kill',
  'stop',
  'upgrade',
  'pause',
  'partition',
  'connection',
  'fullDisk',
  'diskError',
]);
/** A later occurrence than this is found by time, because any edit would change its number. */
const nthMax = 3;
/** An event that is older than this says little about a fault. */
const recentNs = 1000 * nsPerMs;

/** The end of a path, from its first random id, counter or credential on. It differs between runs. */
const variableSuffix = /(?:[\da-f-]{8,}|\d|\[redacted).*/s;

/** Options of `anchorFaults`. */
export interface AnchorOptions {
  /** Whether the scenario's nemesis is a script. No wait may then make one of its faults last longer. */
  readonly isScripted: boolean;
  /**
   * Whether the steps must repeat this very run rather than survive edits (default false). They then include
   * its notes and goals, and wait for a boundary only if that triggered the fault.
   */
  readonly isExact?: boolean;
  /** Replaces the credentials in a log line or a path, for steps that get committed (default: none). */
  readonly redact?: (text: string) => string;
}

/** An I/O boundary that the run passed, with the state of the run at that moment. */
interface TimedBoundary extends Boundary {
  readonly atNs: number;
  /** The length of the fault schedule so far, including the faults that this boundary has triggered. */
  readonly faultCount: number;
  readonly leader: number;
}

/** Machines are numbered from 1. */
const noLeader = 0;

/**
 * Runs the fault phase of `run`, which must not have started, and returns its scheduled faults as steps. The
 * last steps heal the faults that are still active, which would otherwise last longer in a longer run.
 */
export function anchorFaults(run: Run, options: AnchorOptions): FaultStep[] {
  const boundaries = recordFaultPhase(run);
  const writer = new StepWriter(run, boundaries, options);
  const injectedFaults = run.injector.record;
  for (const [position, fault] of injectedFaults.entries())
    // Notes and goals have no effect, so only an exact copy of the run needs them.
    if (options.isExact === true || !isAnnotation(fault))
      writer.addEntry(fault, boundaryIndexOfFault(boundaries, position));
  writer.addRepairs(run.injector.pendingRepairs());
  return writer.steps;
}

/**
 * Runs the fault phase, and returns the boundaries that it passed. Each has its time, the number of faults so
 * far, and the leader of the scenario's primary service, if there is one.
 */
function recordFaultPhase(run: Run): TimedBoundary[] {
  const { world, injector } = run;
  const primaryName = run.services.find(({ isPrimary }) => isPrimary)?.name ?? '';
  const primary = injector.groups.get(primaryName);
  const boundaries: TimedBoundary[] = [];
  const stopListening = world.boundaries.listen(({ machine, kind, target, text }) => {
    const leader = primary?.leader() ?? noLeader;
    boundaries.push({
      machine,
      kind,
      target,
      text,
      leader,
      atNs: run.nowNs,
      faultCount: injector.record.length,
    });
  });
  run.runUntil(Infinity);
  stopListening();
  return boundaries;
}

/**
 * Returns the index of the boundary that triggered the schedule's fault at `position`, or else of the first
 * boundary after that fault. Without either, returns the number of boundaries.
 */
function boundaryIndexOfFault(boundaries: readonly TimedBoundary[], position: number): number {
  // `faultCount` is the number of faults injected up to and including a boundary.
  const index = boundaries.findIndex(({ faultCount }) => faultCount > position);
  return index < 0 ? boundaries.length : index;
}

/**
 * Rounds each sleep for readers: to whole milliseconds from 10 ms on, and else to hundredths, but never to
 * zero. That moves the faults a little.
 */
export function withRoundSleeps(steps: readonly FaultStep[]): FaultStep[] {
  const round = (ms: number): number => (ms >= 10 ? Math.round(ms) : Math.max(1, Math.round(ms * 100)) / 100);
  return steps.map((step) => ('sleepMs' in step ? { sleepMs: round(step.sleepMs) } : step));
}

/** Builds the steps fault by fault. An `index` is a position in `boundaries`. */
class StepWriter {
  readonly steps: FaultStep[] = [];
  private readonly run: Run;
  private readonly options: AnchorOptions;
  private readonly boundaries: readonly TimedBoundary[];
  /** The time at which the steps so far end, and the index of the first boundary after that. */
  private nowNs = 0;
  private firstUnpassedIndex = 0;
  private lastAwaitedIndex = -1;
  private lastNamedLeader = noLeader;
  /** Whether the last injection was a fault, which is then still active, rather than a repair or a note. */
  private wasLastEntryHarmful = false;

  constructor(run: Run, boundaries: readonly TimedBoundary[], options: AnchorOptions) {
    this.run = run;
    this.boundaries = boundaries;
    this.options = options;
  }

  /**
   * Adds the steps that wait for a schedule entry's time or trigger, and inject it. `boundaryIndex` is that
   * of the entry's trigger or, for a timed entry, of the next boundary.
   */
  addEntry(entry: ScheduledFault, boundaryIndex: number): void {
    const { atNs: _, trigger, ...action } = entry;
    const isHarmful = isFault(entry, this.run.injector.faults, this.run.world.links);
    const isTimed = trigger === undefined;
    if (isTimed) this.addWaitForTime(entry, boundaryIndex, isHarmful);
    else this.addWaitForTrigger(boundaryIndex);
    // A replay may elect another leader, and then redirects the fault. A repair just follows its fault.
    if (isHarmful) this.addLeaderStepIfChanged(boundaryIndex);
    // `timeoutMsFor` reads this, so that the next wait does not prolong an active fault.
    this.wasLastEntryHarmful = isHarmful;
    this.addInjection(action);
  }

  /**
   * Adds a sleep until the time of a fault without a trigger. If the instant matters, as for a crash, and the
   * steps are not exact, they first wait for the victim's last I/O, so that the fault follows that I/O in a
   * shifted run too. `nextBoundaryIndex` is that of the first recorded boundary after the fault.
   */
  private addWaitForTime(fault: ScheduledFault, nextBoundaryIndex: number, isHarmful: boolean): void {
    // The entry may also be a repair or a note, whose exact instant does not matter.
    const dependsOnInstant = isHarmful && interruptions.has(familyOf(fault));
    const mustSurviveEdits = this.options.isExact !== true;
    if (dependsOnInstant && mustSurviveEdits) {
      const victims = victimsOf<number>(fault, this.run.injector.faults);
      const lastIo = this.lastRecentBoundaryBefore(nextBoundaryIndex, fault.atNs, ({ machine }) =>
        victims.includes(machine),
      );
      if (lastIo !== null) this.addWait(lastIo);
    }
    this.addSleepUntil(fault.atNs);
    // The sleep has passed all boundaries before the fault, so no later step can wait for them.
    this.firstUnpassedIndex = Math.max(this.firstUnpassedIndex, nextBoundaryIndex);
  }

  /** Adds a wait for the boundary that triggered a fault, unless an earlier fault has waited for it too. */
  private addWaitForTrigger(index: number): void {
    if (index >= this.firstUnpassedIndex) this.addWait(index);
  }

  /** If the steps leave faults active, adds a sleep until the end of the fault phase, and their repairs. */
  addRepairs(repairs: readonly AnyAction[]): void {
    if (repairs.length === 0 || this.steps.length === 0) return;
    const remainingMs = (this.run.nowNs - this.nowNs) / nsPerMs;
    // Wake just after the end, so that a run of the same length leaves the repairs to its recovery phase.
    this.steps.push({ sleepMs: Math.floor(remainingMs) + 1 });
    for (const action of repairs) this.addInjection(action);
  }

  /** Adds the step that injects a fault, with names in place of the numbers of its machines and clients. */
  private addInjection(action: AnyAction): void {
    const { world, injector } = this.run;
    const nameOf = (number: number, isClient: boolean) => (isClient ? `c${number}` : world.nameOf(number));
    this.steps.push({ inject: replaceMachines(action, injector.faults, nameOf) as NamedAction });
  }

  /** Adds a sleep from the end of the steps so far until `atNs`, unless they end there already. */
  private addSleepUntil(atNs: number): void {
    if (atNs > this.nowNs) this.steps.push({ sleepMs: (atNs - this.nowNs) / nsPerMs });
    this.nowNs = atNs;
  }

  /** Appends a `leader` step if the leader at the boundary before `index` is not the last one named. */
  private addLeaderStepIfChanged(index: number): void {
    const leader = this.boundaries[index - 1]?.leader ?? noLeader;
    if (leader === noLeader || leader === this.lastNamedLeader) return;
    this.lastNamedLeader = leader;
    this.steps.push({ leader: this.run.world.nameOf(leader) });
  }

  /**
   * Searches backwards from the index `end` for a boundary that `accepts`, and returns its index or null. It
   * ignores boundaries that the steps have already passed, and those more than `recentNs` before `atNs`.
   */
  private lastRecentBoundaryBefore(
    end: number,
    atNs: number,
    accepts: (boundary: TimedBoundary) => boolean,
  ): number | null {
    for (let index = end - 1; index >= this.firstUnpassedIndex; index--) {
      const boundary = this.boundaries[index] as TimedBoundary;
      if (atNs - boundary.atNs > recentNs) break;
      if (accepts(boundary)) return index;
    }
    return null;
  }

  /**
   * Adds the steps that wait for a boundary. Bytes on a connection could be any message, so the steps first
   * wait for a recognizable event just before them: "until worker logs `charged`, then until it sends to db".
   */
  private addWait(index: number): void {
    const boundary = this.boundaries[index] as TimedBoundary;
    if (isUntypedTraffic(boundary)) {
      const isRecognizable = (each: TimedBoundary): boolean =>
        each.machine === boundary.machine && !isUntypedTraffic(each);
      const earlier = this.lastRecentBoundaryBefore(index, boundary.atNs, isRecognizable);
      // That event helps only if the boundary is among the first few of its kind after it.
      const isClose = earlier !== null && this.similarBoundaries(earlier + 1, index).length <= nthMax;
      if (isClose) this.addUntil(earlier);
    }
    this.addUntil(index);
  }

  /**
   * Adds an `until` step that ends at the boundary with this index, such as "until the second write to the
   * log". A sleep before it may skip earlier occurrences. Fields that have their default are left out.
   */
  private addUntil(index: number): void {
    const boundary = this.boundaries[index] as TimedBoundary;
    const { wakeNs, nth } = this.planWait(index);
    this.addSleepUntil(wakeNs);
    // A replay must identify its leader before the wait, which may be for I/O of that leader.
    this.addLeaderStepIfChanged(index);
    const timeoutMs = this.timeoutMsFor((boundary.atNs - this.nowNs) / nsPerMs);
    const until = {
      ...this.anchorAt(boundary),
      ...(nth > 1 && { nth }),
      ...(timeoutMs !== undefined && { timeoutMs }),
    };
    this.steps.push({ until });
    this.nowNs = boundary.atNs;
    this.lastAwaitedIndex = index;
    this.firstUnpassedIndex = index + 1;
  }

  /**
   * Plans how to reach a boundary: sleep until `wakeNs`, then wait for its `nth` occurrence after waking.
   * "The 40th write" would not survive an edit, so with more than `nthMax` occurrences, the sleep skips the
   * earlier ones. It has the roundest length that ends between the last skipped one and the target. From time
   * 0, to reach the last of these writes:
   *
   *     at 1 and 2 s                  no sleep, then the second write
   *     at 1, 2, 3, 4.5 and 4.5 s     sleep 4 s (above 3, at most 4.5), then the second write
   */
  private planWait(index: number): { wakeNs: number; nth: number } {
    const { atNs } = this.boundaries[index] as TimedBoundary;
    const occurrences = this.similarBoundaries(this.firstUnpassedIndex, index);
    // No sleep can separate the occurrences of one instant, so only earlier ones can be skipped.
    const simultaneous = occurrences.filter((each) => each.atNs === atNs);
    // A boundary between two faults of one instant may follow both in a script, so it cannot be counted.
    const possible = this.similarBoundaries(this.lastAwaitedIndex + 1, index).filter(
      (each) => each.atNs >= this.nowNs,
    );
    const isCountable = possible.length === occurrences.length && possible.length <= nthMax;
    const lastSkippable = possible.findLast((each) => each.atNs < atNs);
    if (isCountable || lastSkippable === undefined) return { wakeNs: this.nowNs, nth: occurrences.length };
    const untilSkippedNs = lastSkippable.atNs - this.nowNs;
    const untilTargetNs = atNs - this.nowNs;
    const sleepNs = roundestBetween(untilSkippedNs, untilTargetNs);
    return { wakeNs: this.nowNs + sleepNs, nth: simultaneous.length };
  }

  /** Returns the timeout of a wait that took `waitMs` in this run, or undefined if the default is enough. */
  private timeoutMsFor(waitMs: number): number | undefined {
    // Time out just after `waitMs`. More would prolong the fault beyond what the scenario's script allows.
    if (this.options.isScripted && this.wasLastEntryHarmful) return Math.floor(waitMs) + 1;
    // Otherwise allow twice the time, in whole seconds.
    const timeoutMs = Math.ceil((2 * waitMs) / 1000) * 1000;
    return timeoutMs > anchorTimeoutMs ? timeoutMs : undefined;
  }

  /** Returns the boundaries from the index `first` to `last` that match the anchor of the one at `last`. */
  private similarBoundaries(first: number, last: number): TimedBoundary[] {
    const wanted = this.boundaries[last] as TimedBoundary;
    const anchor = this.anchorAt(wanted);
    return this.boundaries
      .slice(first, last + 1)
      .filter(
        (each) => each.machine === wanted.machine && hasKindAndText(anchor, each) && hasTarget(anchor, each),
      );
  }

  private anchorAt(boundary: Boundary): Anchor {
    return anchorOf(boundary, this.run.world.nameOf(boundary.machine), this.options.redact);
  }
}

/**
 * Describes a boundary of the machine with this name, without the parts that vary: a write to `wal/0007.log`
 * has the target `wal/`.
 */
export function anchorOf(
  { kind, target, text }: Boundary,
  machine: string,
  redact = (unchanged: string): string => unchanged,
): Anchor {
  // The target is a peer's name, which never varies, or else a path.
  const stableTarget = targetsPeer(kind) ? target : redact(target).replace(variableSuffix, '');
  // A log line is reduced to one identifying word. Other text, such as a message's type, is kept.
  const stableText = kind === 'log' ? topicOf(text, redact(text)) : text;
  return {
    machine,
    kind,
    ...(stableTarget !== '' && { target: stableTarget }),
    ...(stableText !== '' && { text: stableText }),
  };
}

/** Whether a boundary sends or receives bytes whose type of message is unknown. */
function isUntypedTraffic({ kind, text }: Boundary): boolean {
  return text === '' && (kind === 'send' || kind === 'receive');
}

/**
 * Returns the word that identifies a program's log line, or the empty string: `charged` for both
 * `INFO charged invoice 7` and `{"level":30,"msg":"charged invoice 7"}`.
 */
function topicOf(line: string, redactedLine: string): string {
  const jsonMessage = /"(?:msg|message)":\s*"([^"]*)/;
  const wordWithoutDigits = /(?<![\w-])[a-z][a-z_-]+(?![\w-])/gi;
  const logLevel = /^(?:trace|debug|info|warn|warning)$/i;
  // A line that is not JSON is itself the message.
  const message = jsonMessage.exec(redactedLine)?.[1] ?? redactedLine;
  const words: readonly string[] = message.match(wordWithoutDigits) ?? [];
  // The redaction adds words that the program never logs.
  return words.find((word) => !logLevel.test(word) && line.includes(word)) ?? '';
}

/**
 * Returns the roundest duration above `lowNs` and at most `highNs`, in units of at most a second: 7.4 s
 * between 7.38 s and 7.41 s.
 */
function roundestBetween(lowNs: number, highNs: number): number {
  // Try the first multiple above `lowNs` of ever smaller units.
  for (let unit = 1000 * nsPerMs; ; unit /= 10) {
    const value = (Math.floor(lowNs / unit) + 1) * unit;
    if (value <= highNs) return value;
  }
}
