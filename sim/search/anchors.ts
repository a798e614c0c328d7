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

/** Options of `anchorFaults`. */
export interface AnchorOptions {
  /** Whether the scenario's nemesis is a script. No wait may then make one of its faults last longer. */
  readonly isScripted: boolean;
  /** Whether notes and goals become steps too (default false). */
  readonly keepsAnnotations?: boolean;
  /** Replaces the credentials in a log line or a path, for steps that get committed (default: none). */
  readonly redact?: (text: string) => string;
}

interface Sighting extends Boundary {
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
  const sightings: Sighting[] = [];
  const stopListening = world.boundaries.listen(({ machine, kind, target, text }) => {
    const [atNs, faultCount, leader] = [run.nowNs, injector.record.length, primary?.leader() ?? 0];
    sightings.push({ machine, kind, target, text, atNs, faultCount, leader });
  });
  run.runUntil(Infinity);
  stopListening();
  const writer = new StepWriter(run, sightings, options);
  for (const [index, fault] of injector.record.entries())
    if (options.keepsAnnotations === true || !isAnnotation(fault)) writer.add(fault, index);
  writer.addRepairs(injector.pendingRepairs());
  return writer.steps;
}

/** Returns the steps with sleeps that a person would write. That moves the faults a little. */
export function withRoundSleeps(steps: readonly FaultStep[]): FaultStep[] {
  const round = (ms: number): number => (ms >= 10 ? Math.round(ms) : Math.max(1, Math.round(ms * 100)) / 100);
  return steps.map((step) => ('sleepMs' in step ? { sleepMs: round(step.sleepMs) } : step));
}

class StepWriter {
  readonly steps: FaultStep[] = [];
  private readonly run: Run;
  private readonly options: AnchorOptions;
  private readonly sightings: readonly Sighting[];
  /** The time at which the steps so far end, and the index of the first sighting after that. */
  private nowNs = 0;
  private next = 0;
  private leader = 0;
  private hasActiveFault = false;

  constructor(run: Run, sightings: readonly Sighting[], options: AnchorOptions) {
    [this.run, this.sightings, this.options] = [run, sightings, options];
  }

  /** Adds the fault that has this index in the run's schedule. */
  add(fault: ScheduledFault, index: number): void {
    const { sightings, run } = this;
    const { atNs, trigger, ...action } = fault;
    const found = sightings.findIndex(({ faultCount }) => faultCount > index);
    const after = found < 0 ? sightings.length : found;
    const breaks = isFault(fault, run.injector.faults, run.world.links);
    if (trigger !== undefined) {
      if (after >= this.next) this.waitFor(after);
    } else {
      if (breaks && interruptions.has(familyOf(fault))) {
        const victims = victimsOf<number>(action, run.injector.faults);
        const anchor = this.lastRecent(after, atNs, ({ machine }) => victims.includes(machine));
        if (anchor >= 0) this.waitFor(anchor);
      }
      this.sleepUntil(atNs);
      this.next = Math.max(this.next, after);
    }
    if (breaks) this.noteLeader(after);
    this.hasActiveFault = breaks;
    this.inject(action);
  }

  /** Adds repairs at the end of the fault phase. */
  addRepairs(repairs: readonly AnyAction[]): void {
    if (repairs.length === 0 || this.steps.length === 0) return;
    // Not earlier than the end, so that a run of the same length leaves them to its recovery phase.
    this.steps.push({ sleepMs: Math.floor((this.run.nowNs - this.nowNs) / nsPerMs) + 1 });
    for (const action of repairs) this.inject(action);
  }

  private inject(action: AnyAction): void {
    const { world, injector } = this.run;
    const nameOf = (number: number, isClient: boolean) => (isClient ? `c${number}` : world.nameOf(number));
    this.steps.push({ inject: replaceMachines(action, injector.faults, nameOf) as NamedAction });
  }

  private sleepUntil(atNs: number): void {
    if (atNs > this.nowNs) this.steps.push({ sleepMs: (atNs - this.nowNs) / nsPerMs });
    this.nowNs = atNs;
  }

  /** Adds the leader as of just before a sighting, if it has changed. */
  private noteLeader(index: number): void {
    const leader = this.sightings[index - 1]?.leader ?? 0;
    if (leader === 0 || leader === this.leader) return;
    this.leader = leader;
    this.steps.push({ leader: this.run.world.nameOf(leader) });
  }

  /** Returns the last unused sighting before `end` that is recent at `atNs` and is accepted, or -1. */
  private lastRecent(end: number, atNs: number, accepts: (sighting: Sighting) => boolean): number {
    for (let index = end - 1; index >= this.next; index--) {
      const sighting = this.sightings[index] as Sighting;
      if (atNs - sighting.atNs > recentNs) break;
      if (accepts(sighting)) return index;
    }
    return -1;
  }

  /** Bytes on a connection could be any message, so an event before them tells which one is meant. */
  private waitFor(index: number): void {
    const sighting = this.sightings[index] as Sighting;
    if (isAnonymous(sighting)) {
      const { machine, atNs } = sighting;
      const landmark = this.lastRecent(index, atNs, (each) => each.machine === machine && !isAnonymous(each));
      if (landmark >= 0 && this.occurrences(landmark + 1, index).length <= nthMax) this.addAnchor(landmark);
    }
    this.addAnchor(index);
  }

  private addAnchor(index: number): void {
    const sighting = this.sightings[index] as Sighting;
    let occurrences = this.occurrences(this.next, index);
    const previous = occurrences.findLast(({ atNs }) => atNs < sighting.atNs);
    if (occurrences.length > nthMax && previous !== undefined) {
      this.sleepUntil(this.nowNs + roundestBetween(previous.atNs - this.nowNs, sighting.atNs - this.nowNs));
      occurrences = occurrences.filter(({ atNs }) => atNs === sighting.atNs);
    }
    this.noteLeader(index);
    const waitMs = (sighting.atNs - this.nowNs) / nsPerMs;
    const isTight = this.options.isScripted && this.hasActiveFault;
    const timeoutMs = isTight ? Math.floor(waitMs) + 1 : Math.ceil(waitMs / 500) * 1000;
    const until = {
      ...this.anchorAt(sighting),
      ...(occurrences.length > 1 && { nth: occurrences.length }),
      ...((isTight || timeoutMs > anchorTimeoutMs) && { timeoutMs }),
    };
    this.steps.push({ until });
    [this.nowNs, this.next] = [sighting.atNs, index + 1];
  }

  /** Returns the sightings from `first` to `last` that the anchor of the last one matches. */
  private occurrences(first: number, last: number): Sighting[] {
    const wanted = this.sightings[last] as Sighting;
    const anchor = this.anchorAt(wanted);
    const { kind, target = '' } = anchor;
    return this.sightings
      .slice(first, last + 1)
      .filter((each) => each.machine === wanted.machine && hasKindAndText(anchor, each))
      .filter((each) => (targetsPeer(kind) ? each.target === target : each.target.startsWith(target)));
  }

  private anchorAt({ machine, kind, target, text }: Boundary): Anchor {
    const { redact = (each: string): string => each } = this.options;
    // Counters and random names differ from one file to the next.
    const stableTarget = targetsPeer(kind)
      ? target
      : redact(target).replace(/(?:[\da-f-]{8,}|\d|\[redacted).*/s, '');
    const stableText = kind === 'log' ? topicOf(text, redact(text)) : text;
    return {
      machine: this.run.world.nameOf(machine),
      kind,
      ...(stableTarget !== '' && { target: stableTarget }),
      ...(stableText !== '' && { text: stableText }),
    };
  }
}

function isAnonymous({ kind, text }: Boundary): boolean {
  return text === '' && (kind === 'send' || kind === 'receive');
}

/** Returns the first word of a log line's message, or the empty string. `safe` is the redacted line. */
function topicOf(line: string, safe: string): string {
  const message = /"(?:msg|message)":\s*"([^"]*)/.exec(safe)?.[1] ?? safe;
  const words: readonly string[] = message.match(/(?<![\w-])[a-z][a-z_-]+(?![\w-])/gi) ?? [];
  return (
    words.find((word) => !/^(?:trace|debug|info|warn|warning)$/i.test(word) && line.includes(word)) ?? ''
  );
}

/** Returns the number with the most trailing zeros that is above `low` and at most `high`. */
function roundestBetween(low: number, high: number): number {
  for (let unit = 1000 * nsPerMs; ; unit /= 10) {
    const value = (Math.floor(low / unit) + 1) * unit;
    if (value <= high) return value;
  }
}
