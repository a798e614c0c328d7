/**
 * The `preempt` fault. One record stands for all the stalls of a stretch of time, which can be thousands. The
 * shrinker narrows it down to the source lines that matter (sim/search/shrink/shrink.ts), and then to the
 * time.
 */
import * as z from 'zod';
import { durationMsMax, nsPerMs, nsPerSecond } from '../../core/limits.ts';
import { checkInput, wholeNumber } from '../base/input.ts';
import { msg, type StructuredMessage } from '../base/message.ts';
import { Preemption, type Stall } from '../world/preemption.ts';
import { fault, faultLabel, formatShortDuration, namesIn, type VerbHost } from './fault.ts';
import { aMachine, type MachineRef, millisecondsBetween, nanoseconds } from './fields.ts';

/** Options of `nemesis.preempt`. */
export interface PreemptOptions {
  /**
   * The milliseconds for which goroutines keep being stalled (default 1,000). 0 ends the previous `preempt`.
   */
  readonly forMs?: number;
  /**
   * A goroutine stalls at one in this many points (default 30, or 1 with `lines`, `oneLineIn` or `decays`).
   */
  readonly oneIn?: number;
  /** The longest stall in milliseconds (default 10, at most 1,000). Each lasts at least half as long. */
  readonly stallMs?: number;
  /** The only lines at which goroutines stall, such as `store.go:42` (default: all). */
  readonly lines?: readonly string[];
  /**
   * The same places by function and ordinal, as the shrinker lists them. They decide instead of `lines`, so
   * the fault survives an edit that moves lines (default: none).
   */
  readonly points?: readonly string[];
  /** Goroutines stall only at a random subset of the lines: one in this many (default 1). */
  readonly oneLineIn?: number;
  /** The milliseconds until the first stall (default 0). */
  readonly afterMs?: number;
  /**
   * For Go tests, from the first one on: the nth visit to a line in a test stalls only one time in
   * `oneIn` * (n + 1) (default false).
   */
  readonly decays?: boolean;
  /**
   * Ends each stall halfway to the program's next timeout, and lets stalls take at most half of any timeout
   * (default false). Sleeps and tickers are no timeouts.
   */
  readonly sparesTimeouts?: boolean;
  /** With `decays`: the only stalls, as the shrinker lists them (default: random ones). */
  readonly stalls?: readonly Stall[];
  /** Decides which points stall (default: drawn from the nemesis's stream). */
  readonly seed?: number;
}

/** The default of `Service.tasksName`. */
export const genericTasksName = msg('fault/tasks', 'tasks');

const seedsMax = 1_000_000;
const linesShown = 4;
/** The shrinker does not split a time that is shorter than this. */
const forNsMin = 2 * nsPerMs;
const time = millisecondsBetween(0, durationMsMax);

/** `inject` validates the options that become fields unchanged. */
const optionsSchema = z
  .strictObject({
    forMs: time,
    oneIn: z.unknown(),
    stallMs: millisecondsBetween(0, 1000),
    lines: z.unknown(),
    points: z.unknown(),
    oneLineIn: z.unknown(),
    afterMs: time,
    decays: z.unknown(),
    sparesTimeouts: z.unknown(),
    stalls: z.unknown(),
    seed: z.unknown(),
  })
  .partial();

const stallSchema = z.strictObject({
  test: z.string(),
  line: z.string(),
  point: z.string().optional(),
  visit: wholeNumber(1, Number.MAX_SAFE_INTEGER),
  stallNs: wholeNumber(1, nsPerSecond),
});

function describeLines(lines: readonly string[] | undefined, oneLineIn = 1): StructuredMessage | string {
  if (lines === undefined)
    return oneLineIn === 1
      ? msg('fault/preempt-anywhere', 'any line')
      : msg('fault/preempt-some-lines', '1 line in {oneLineIn}', { oneLineIn });
  if (lines.length > linesShown) return msg('fault/preempt-lines', '{count} lines', { count: lines.length });
  return lines.map((line) => line.split('/').slice(-2).join('/')).join(', ');
}

export const preempt = fault('preempt', {
  member: aMachine,
  seed: wholeNumber(0, seedsMax),
  oneIn: wholeNumber(1, 1_000_000),
  stallNs: wholeNumber(1, nsPerSecond),
  afterNs: nanoseconds.optional(),
  forNs: nanoseconds,
  lines: z
    .array(z.string().regex(/.:\d+$/, 'a file and a line, such as store.go:42'))
    .readonly()
    .optional(),
  points: z.array(z.string()).readonly().optional(),
  oneLineIn: wholeNumber(1, 1_000_000).optional(),
  decays: z.boolean().optional(),
  sparesTimeouts: z.boolean().optional(),
  stalls: z.array(stallSchema).readonly().optional(),
})({
  does: "stalls goroutines of a machine's Go programs at random preemption points, for `forNs`",
  family: 'preemption',
  whyNotDrawn: null,
  whyImpossible(world, { member, forNs }, nameOf) {
    const { isUp, booting, isClient, isPreemptible } = world.machine(member);
    // A machine becomes preemptible when its Go program starts.
    if (isPreemptible || forNs === 0 || !isUp || booting || isClient) return undefined;
    return msg('fault/not-preemptible', '{machine} runs no program whose runtime can be preempted', {
      machine: nameOf(member),
    });
  },
  hasEffect: (world, { member, forNs }) =>
    forNs > 0 || (world.machine(member).preemption?.endNs ?? 0) > world.nowNs,
  apply(world, action) {
    world.machine(action.member).preemption = action.forNs === 0 ? null : new Preemption(action, world.nowNs);
  },
  hitCounter(world, { member }) {
    const { preemption } = world.machine(member);
    return () => preemption?.stalls ?? 0;
  },
  // On a client it varies the scheduling of Go tests, which may outlast the fault phase.
  restoresMachine: ({ number, preemption, isClient }) =>
    preemption === null || isClient
      ? []
      : [{ kind: 'preempt', member: number, seed: 0, oneIn: 1, stallNs: 1, forNs: 0 }],
  repairs: ({ forNs }) => forNs === 0,
  describe(
    { member, oneIn, stallNs, afterNs = 0, forNs, lines, oneLineIn, decays, stalls },
    nameOf,
    tasksName,
  ) {
    const machine = nameOf(member);
    if (forNs === 0) return msg('fault/preempt-end', 'stop preempting {machine}', { machine });
    if (decays === true)
      return msg('fault/preempt-tests', 'stall the tests of {machine} for up to {stall} at {where}', {
        machine,
        stall: formatShortDuration(stallNs),
        where: describeLines(stalls ? [...new Set(stalls.map(({ line }) => line))] : lines, oneLineIn),
      });
    const during = formatShortDuration(forNs);
    return msg(
      'fault/preempt-tasks',
      'stall {tasks} of {machine} for up to {stall} at {where}, 1 time in {oneIn}, {when}',
      {
        tasks: tasksName ?? genericTasksName,
        machine,
        stall: formatShortDuration(stallNs),
        where: describeLines(lines, oneLineIn),
        oneIn,
        when:
          afterNs === 0
            ? msg('fault/preempt-during', 'for at most {during}', { during })
            : msg('fault/preempt-later', 'after {after} and for at most {during}', {
                during,
                after: formatShortDuration(afterNs),
              }),
      },
    );
  },
  flag: (actions, nameOf) =>
    faultLabel(
      actions[0].forNs === 0
        ? msg('fault/preempt-end', 'stop preempting {machine}', { machine: namesIn(actions, nameOf) })
        : msg('fault/preempt-flag', 'preempt {machines}', { machines: namesIn(actions, nameOf) }),
    ),
  shrink(action) {
    const { afterNs = 0, forNs } = action;
    if (forNs < forNsMin || action.decays === true) return [];
    const partNs = (divisor: number): number => Math.ceil(forNs / divisor / nsPerMs) * nsPerMs;
    // Halves, and then quarters, because the stalls that matter may lie on both sides of the middle.
    return [...new Set([partNs(2), partNs(4)])].flatMap((cutNs) => [
      { ...action, forNs: forNs - cutNs },
      { ...action, afterNs: afterNs + cutNs, forNs: forNs - cutNs },
    ]);
  },
  line({ member, seed, oneIn, stallNs, afterNs, forNs, ...choice }, literal) {
    const { lines, points, oneLineIn, decays, sparesTimeouts, stalls } = choice;
    const options = {
      ...(lines && { lines }),
      ...(points && { points }),
      ...(oneLineIn !== undefined && { oneLineIn }),
      ...(afterNs !== undefined && { afterMs: afterNs / nsPerMs }),
      ...(decays && { decays }),
      ...(sparesTimeouts && { sparesTimeouts }),
      ...(stalls && { stalls }),
      forMs: forNs / nsPerMs,
      oneIn,
      stallMs: stallNs / nsPerMs,
      seed,
    };
    return `preempt(${member}, ${literal(options)})`;
  },
  parameters: { preempt: ['member', 'options'] },
  nemesisMethods: {
    preempt(this: VerbHost, member: MachineRef, options: PreemptOptions = {}): void {
      checkInput(optionsSchema, options, 'preempt');
      const {
        lines,
        points,
        oneLineIn,
        afterMs,
        decays,
        sparesTimeouts,
        stalls,
        forMs = 1000,
        oneIn = lines || oneLineIn || decays ? 1 : 30,
        stallMs = 10,
      } = options;
      this.inject({
        kind: 'preempt',
        member,
        seed: options.seed ?? this.random.below(seedsMax),
        oneIn,
        stallNs: Math.max(1, Math.round(stallMs * nsPerMs)),
        ...(afterMs !== undefined && { afterNs: Math.round(afterMs * nsPerMs) }),
        forNs: Math.round(forMs * nsPerMs),
        ...(lines && { lines }),
        ...(points && { points }),
        ...(oneLineIn !== undefined && { oneLineIn }),
        ...(decays !== undefined && { decays }),
        ...(sparesTimeouts !== undefined && { sparesTimeouts }),
        ...(stalls && { stalls }),
      });
    },
  },
});

/** The nemesis methods of the `preempt` fault. */
export interface PreemptionMethods {
  /**
   * Stalls goroutines of the machine's Go programs at random preemption points, for a while. It replaces the
   * machine's previous `preempt`. The machine must run a Go program.
   */
  preempt(member: MachineRef, options?: PreemptOptions): void;
}
