/**
 * Turns a fault schedule into fault steps, by replaying it and noting what happened just before each fault:
 *
 *     schedule   at 7.412803 s pause machine 3
 *     run        ... worker-2 logs "charged" at 7.4101 s, and sends to db at 7.4105 s
 *     steps      sleep 7400 ms, until worker-2 logs "charged", until it sends to db, sleep 2.3 ms, pause it
 *
 * The steps inject each fault at the same instant as the schedule. Time only selects among many occurrences
 * of an anchor, sets how long a fault lasts, and places the faults that degrade a machine for a while.
 */
import { nsPerMs } from '../../core/limits.ts';
import type { AnyAction } from '../faults/fault.ts';
import { isAnnotation, type ScheduledFault } from '../faults/schedule.ts';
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
} from '../faults/steps.ts';
import type { Run } from '../run/run.ts';
import { isFault } from '../run/verdict/fault_counts.ts';
import { familyOf } from '../faults/classify.ts';
import type { Boundary } from '../world/boundaries.ts';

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

/**
 * Runs the fault phase of a run that has a fault schedule and has not started, and returns its faults as
 * steps. They end with the repairs that the recovery phase would make, so that they work in a longer run.
 */
export function anchorFaults(run: Run, options: AnchorOptions): FaultStep[] {
  const { world, injector } = run;
  const primary = injector.groups.get(run.services.find(({ isPrimary }) => isPrimary)?.name ?? '');
  const boundaries: TimedBoundary[] = [];
  const stopListening = world.boundaries.listen(({ machine, kind, target, text }) => {
    const leader = primary?.leader() ?? 0;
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
  const writer = new StepWriter(run, boundaries, options);
  for (const [index, fault] of injector.record.entries())
    if (options.isExact === true || !isAnnotation(fault)) writer.addFault(fault, index);
  writer.addRepairs(injector.pendingRepairs());
  return writer.steps;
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
  private nextIndex = 0;
  private leader = 0;
  private hasActiveFault = false;

  constructor(run: Run, boundaries: readonly TimedBoundary[], options: AnchorOptions) {
    this.run = run;
    this.boundaries = boundaries;
    this.options = options;
  }

  /** Adds the steps that wait for a fault's moment and inject it. `position` is its place in the schedule. */
  addFault(fault: ScheduledFault, position: number): void {
    const { atNs, trigger, ...action } = fault;
    const index = this.boundaryIndexOfFault(position);
    const isHarmful = isFault(fault, this.run.injector.faults, this.run.world.links);
    if (trigger === undefined) {
      const dependsOnTiming = isHarmful && interruptions.has(familyOf(fault));
      if (dependsOnTiming && this.options.isExact !== true) this.addWaitForVictim(fault, index);
      this.addSleepUntil(atNs);
      this.nextIndex = Math.max(this.nextIndex, index);
    } else if (index >= this.nextIndex) {
      // Several faults may share a trigger, and only the first one waits for it.
      this.addWait(index);
    }
    if (isHarmful) this.noteLeader(index);
    this.hasActiveFault = isHarmful;
    this.addInjection(action);
  }

  /**
   * Returns the index of the boundary that triggered the fault at this position of the schedule, or else of
   * the first one after it. That is the number of boundaries if none follows.
   */
  private boundaryIndexOfFault(position: number): number {
    const index = this.boundaries.findIndex(({ faultCount }) => faultCount > position);
    return index < 0 ? this.boundaries.length : index;
  }

  /** Adds a wait for the last I/O of the fault's target before the boundary `end`, if it did any recently. */
  private addWaitForVictim(fault: ScheduledFault, end: number): void {
    const victims = victimsOf<number>(fault, this.run.injector.faults);
    const index = this.findLastRecent(end, fault.atNs, ({ machine }) => victims.includes(machine));
    if (index >= 0) this.addWait(index);
  }

  /** Adds repairs at the end of the fault phase. */
  addRepairs(repairs: readonly AnyAction[]): void {
    if (repairs.length === 0 || this.steps.length === 0) return;
    // Not earlier than the end, so that a run of the same length leaves them to its recovery phase.
    this.steps.push({ sleepMs: Math.floor((this.run.nowNs - this.nowNs) / nsPerMs) + 1 });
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

  /** Adds a `leader` step if the leader just before this boundary is not the one that was last noted. */
  private noteLeader(index: number): void {
    const leader = this.boundaries[index - 1]?.leader ?? 0;
    if (leader === 0 || leader === this.leader) return;
    this.leader = leader;
    this.steps.push({ leader: this.run.world.nameOf(leader) });
  }

  /**
   * Returns the index of the last accepted boundary before `end`, or -1. It must come after the steps so far,
   * and at most `recentNs` before `atNs`.
   */
  private findLastRecent(end: number, atNs: number, accepts: (boundary: TimedBoundary) => boolean): number {
    for (let index = end - 1; index >= this.nextIndex; index--) {
      const boundary = this.boundaries[index] as TimedBoundary;
      if (atNs - boundary.atNs > recentNs) break;
      if (accepts(boundary)) return index;
    }
    return -1;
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
      const earlier = this.findLastRecent(index, boundary.atNs, isRecognizable);
      const isClose = earlier >= 0 && this.similarBoundaries(earlier + 1, index).length <= nthMax;
      if (isClose) this.addUntil(earlier);
    }
    this.addUntil(index);
  }

  /**
   * Adds an `until` step that ends at a boundary. It counts up to `nthMax` similar boundaries, as in "the
   * second write to the log". If there are more, a sleep skips the earlier ones.
   */
  private addUntil(index: number): void {
    const boundary = this.boundaries[index] as TimedBoundary;
    let similar = this.similarBoundaries(this.nextIndex, index);
    const previous = similar.findLast(({ atNs }) => atNs < boundary.atNs);
    if (similar.length > nthMax && previous !== undefined) {
      this.addSleepUntil(
        this.nowNs + roundestBetween(previous.atNs - this.nowNs, boundary.atNs - this.nowNs),
      );
      similar = similar.filter(({ atNs }) => atNs === boundary.atNs);
    }
    this.noteLeader(index);
    const timeoutMs = this.timeoutMsFor((boundary.atNs - this.nowNs) / nsPerMs);
    const until = {
      ...this.anchorAt(boundary),
      ...(similar.length > 1 && { nth: similar.length }),
      ...(timeoutMs !== undefined && { timeoutMs }),
    };
    this.steps.push({ until });
    this.nowNs = boundary.atNs;
    this.nextIndex = index + 1;
  }

  /** Returns the timeout of a wait that took `waitMs` in this run, or undefined if the default is enough. */
  private timeoutMsFor(waitMs: number): number | undefined {
    // A longer wait would prolong the active fault beyond what the scenario's script allows.
    if (this.options.isScripted && this.hasActiveFault) return Math.floor(waitMs) + 1;
    // Otherwise allow twice the time, in whole seconds.
    const timeoutMs = Math.ceil((2 * waitMs) / 1000) * 1000;
    return timeoutMs > anchorTimeoutMs ? timeoutMs : undefined;
  }

  /** Returns the boundaries from `first` to `last` that a wait for `last` could not tell from it. */
  private similarBoundaries(first: number, last: number): TimedBoundary[] {
    const wanted = this.boundaries[last] as TimedBoundary;
    const anchor = this.anchorAt(wanted);
    return this.boundaries
      .slice(first, last + 1)
      .filter(
        (each) => each.machine === wanted.machine && hasKindAndText(anchor, each) && hasTarget(anchor, each),
      );
  }

  /** Describes a boundary without the parts that vary: a write to `wal/0007.log` has the target `wal/`. */
  private anchorAt({ machine, kind, target, text }: Boundary): Anchor {
    const { redact = (each: string): string => each } = this.options;
    const stableTarget = targetsPeer(kind) ? target : redact(target).replace(variableSuffix, '');
    const stableText = kind === 'log' ? topicOf(text, redact(text)) : text;
    return {
      machine: this.run.world.nameOf(machine),
      kind,
      ...(stableTarget !== '' && { target: stableTarget }),
      ...(stableText !== '' && { text: stableText }),
    };
  }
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
  for (let unit = 1000 * nsPerMs; ; unit /= 10) {
    const value = (Math.floor(lowNs / unit) + 1) * unit;
    if (value <= highNs) return value;
  }
}
