/**
 * Replays a stored failure. Any edit to a program shifts its run, so the stored run alone would soon pass by
 * luck. The same faults are therefore also tried in a fixed list of neighbouring runs:
 *
 *     stored run    the stored seed, machines and waits
 *     neighbours    other seeds and waits. A machine of the same group may stand in for a stored one, and
 *                   the steps may repeat until the fault phase ends
 *
 * The faults are stored as steps, which sleep, wait for an anchor, name the leader or inject a fault. An
 * anchor describes an I/O boundary, such as "n1 writes to wal/". A stand-in is the machine that takes a
 * stored machine's faults in this run. It is settled once a step has used it, and then cannot change. The
 * coverage records which anchors the runs have passed, and whether one run injected all faults. A failure is
 * unexercised if its runs could not test it.
 *
 * A neighbour must stay within the faults that the scenario's nemesis allows. The default nemesis has options
 * that say so. A scenario's own nemesis script has none, so its steps are neither repeated nor stretched, and
 * only replicas with a leader are exchanged.
 *
 * The player (`StepPlayer`) executes the steps in one run. A group is the machines of one service, and the
 * primary service is the one that the workload uses. An anchor's peer is the other end of its network I/O. An
 * action is harmful if it breaks something, unlike a repair or a note.
 */
import { nsPerMs } from '../../core/limits.ts';
import { baseSeedOf } from '../base/seed.ts';
import { UsageError } from '../base/input.ts';
import type { Lane } from '../base/lane.ts';
import { msg, type StructuredMessage } from '../base/message.ts';
import { hintFor } from '../base/near_name.ts';
import type { NemesisOptions } from '../faults/strategies/default_nemesis.ts';
import type { Nemesis } from '../faults/nemesis.ts';
import { ordinaryOutageMsMax } from '../faults/strategies/outage_length.ts';
import { type FaultRegistry, faultsOf } from '../faults/registry.ts';
import type { ScheduledFault } from '../faults/schedule.ts';
import {
  type Anchor,
  anchorTimeoutMs,
  type FaultStep,
  hasKindAndText,
  type NamedAction,
  repeatedTimeoutMs,
  replaceMachines,
  stemOf,
  targetsPeer,
  victimsOf,
} from '../faults/steps.ts';
import { describeTrigger } from '../faults/trigger.ts';
import { injectsFaults, openRun, type Run, type RunRequest } from '../run/run.ts';
import { layoutOf } from '../run/scenario/layout.ts';
import { familyOf, isFault } from '../faults/classify.ts';
import type { Knobs, RunInfo } from '../trace/run_info.ts';
import { type Boundary, boundaryKinds } from '../world/boundaries.ts';
import { defaultLinks } from '../world/network.ts';
import { conditionPollMs, type Script, sleep, untilBoundary } from '../world/script.ts';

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
  readonly steps: readonly FaultStep[];
}

/** The result of replaying a stored failure. */
export interface FailureReplay {
  /** The run that failed or threw, as a request with its fault schedule. Absent if none did. */
  readonly failing?: RunRequest;
  readonly runs: number;
  /** The reason why no run tested what the failure needs. Absent if one did. */
  readonly unexercised?: StructuredMessage;
  /** Set if the reason is that the seed now draws another input. */
  readonly isOtherInput?: true;
}

/** Options of `replayFailure`. */
export interface FailureReplayOptions {
  /** Whether a run ends the replay. */
  readonly isFailure: (info: RunInfo) => boolean;
  /** The positions of the first and the last run to try. The stored run has 1 (default: all runs). */
  readonly first?: number;
  readonly last?: number;
}

/** How a run differs from the stored one. */
interface Variation {
  /** Added to the stored seed. */
  readonly seedOffset: number;
  readonly repeats: boolean;
  /** Whether the steps keep their stored waits the first time. */
  readonly startsAsStored: boolean;
}

/** The stored run has no variation. */
const storedRun = null;

/** Far from the seeds that a test runs anyway. */
const seedStride = 1_000_000;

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

/** The most runs for a stored failure: its seed with the nemesis, the stored run and the neighbours. */
export const runsPerStoredFailure = 2 + neighbours.length;

/**
 * Runs a stored failure and its neighbours with the scenario and the settings of `base`, until one fails. If
 * none does, the result also says whether the runs missed something that the failure needs. Nothing runs if
 * the scenario no longer allows the faults. `first` and `last` select runs, and the stored run is number 1.
 */
export function replayFailure(
  base: RunRequest,
  stored: StoredFailure,
  { isFailure, first = 1, last = Infinity }: FailureReplayOptions,
): FailureReplay {
  const obstacle = findObstacle(base, stored);
  if (obstacle !== undefined) return { runs: 0, unexercised: obstacle };
  // Each run's player records here how much of the steps it has reached.
  const coverage: ReplayCoverage = { unseen: new Set(anchorsOf(stored.steps)), haveAllFaultsLanded: false };
  let runs = 0;
  for (const variation of [storedRun, ...neighbours].slice(first - 1, last)) {
    const seed = seedOf(stored, variation);
    // The empty schedule turns the scenario's nemesis off. The player injects the faults instead.
    const request = { ...base, seed, knobs: stored.knobs ?? {}, faultSchedule: [] };
    const run = openRun(request);
    // The label gives each run's player its own random stream.
    const label = `stored/${first + runs}`;
    new StepPlayer(run, base.scenario.nemesis, { variation, label, coverage }).start(stored.steps);
    runs++;
    let hasFailed: boolean;
    try {
      // `close` simulates the run to its end.
      const { info } = run.close();
      hasFailed = isFailure(info);
      // `whyUnexercised` compares this with the stored input.
      coverage.input = info.input;
    } catch (error) {
      // A step that the run rejects shows no bug in the program.
      if (error instanceof InvalidFault) return { runs, unexercised: invalidFault(error) };
      // The error is not lost: the caller repeats the failing run, and reports it then.
      hasFailed = true;
    }
    if (hasFailed) return { failing: { ...request, faultSchedule: run.faultSchedule }, runs };
  }
  return { runs, ...whyUnexercised(stored, coverage) };
}

function anchorsOf(steps: readonly FaultStep[]): Anchor[] {
  return steps.filter((step) => 'until' in step).map((step) => step.until);
}

/** Returns the reason to report for an unexercised failure, if a run rejected its fault with this error. */
export function invalidFault({ message }: Error): StructuredMessage {
  return msg('stored/invalid-fault', 'a step is invalid: {reason}', { reason: message });
}

/** How much of a stored failure its runs have reached together. */
interface ReplayCoverage {
  /** The anchors that no run has passed. */
  readonly unseen: Set<Anchor>;
  /** Whether some run has injected all faults. */
  haveAllFaultsLanded: boolean;
  /** The input that the runs drew. */
  input?: string | undefined;
}

/**
 * Returns why passing runs did not test a stored failure, if so: an anchor (for the user, a trigger) never
 * occurred, no run had time for all faults, or the seed now draws another input.
 */
function whyUnexercised(
  stored: StoredFailure,
  { unseen, haveAllFaultsLanded, input = 'no input' }: ReplayCoverage,
): Pick<FailureReplay, 'unexercised' | 'isOtherInput'> | undefined {
  const [missed] = unseen;
  if (missed !== undefined)
    return {
      unexercised: msg(
        'stored/no-trigger',
        'its trigger ({trigger}) no longer occurs, so its faults landed elsewhere. No run failed. Change its `until` to what the program does now',
        { trigger: describeAnchor(missed) },
      ),
    };
  if (!haveAllFaultsLanded)
    return {
      unexercised: msg('stored/too-short', 'the fault phase ended before all of its faults had landed'),
    };
  if (stored.input === undefined || stored.input === input) return undefined;
  const fields = { stored: stored.input, input };
  return {
    unexercised: msg(
      'stored/other-input',
      'it had the input {stored}, but its seed now draws {input}',
      fields,
    ),
    isOtherInput: true,
  };
}

/** Describes an anchor. The formatter looks up a machine by number, so it gets a dummy and a fixed name. */
function describeAnchor(anchor: Anchor) {
  const nameOfMachine = (): string => anchor.machine;
  return describeTrigger({ ...anchor, machine: noMachine }, nameOfMachine);
}

/** Returns the seed of the stored run or of a neighbour. */
function seedOf({ seed, input }: StoredFailure, variation: Variation | null): string {
  // Another seed would draw another input than the one that failed.
  if (input !== undefined) return seed;
  if (variation === storedRun || variation.seedOffset === 0) return seed;
  return String(BigInt(baseSeedOf(seed)) + BigInt(variation.seedOffset * seedStride));
}

/** Returns the reason why the scenario no longer allows one of the stored faults, if there is one. */
export function findObstacle(
  base: RunRequest,
  { steps }: Pick<StoredFailure, 'steps'>,
): StructuredMessage | undefined {
  const { scenario } = base;
  const { lanes } = layoutOf(scenario, base);
  const registry = faultsOf(scenario);
  const awaited = anchorsOf(steps).map((anchor) => anchor.machine);
  const missing = awaited.find((name) => laneNamed(lanes, name) === undefined);
  if (missing !== undefined)
    return msg('stored/no-anchor-machine', 'the scenario has no machine {machine}', { machine: missing });
  for (const { inject: action } of steps.filter((step) => 'inject' in step)) {
    const obstacle = findObstacleToFault(action, scenario, registry, lanes);
    if (obstacle !== undefined) return obstacle;
  }
  return undefined;
}

/** Returns a reason if a stored fault's machines are gone, or the scenario's nemesis now rules it out. */
function findObstacleToFault(
  action: NamedAction,
  scenario: RunRequest['scenario'],
  registry: FaultRegistry,
  lanes: readonly Lane[],
): StructuredMessage | undefined {
  const { kind } = action;
  const named = lanesNamedBy(action, registry, lanes);
  if (named === null)
    return msg('stored/no-machine', 'the scenario no longer has the machines of its {kind}', { kind });
  // Upgrades come from a `versions` service, so the nemesis cannot rule them out.
  if (kind === 'upgrade') return undefined;
  // The run itself reports an unknown kind of fault.
  if (registry.find(action) === undefined) return undefined;
  const fault = castToScheduledFault(action);
  // An action that sets the links back to the scenario's usual parameters counts as a repair.
  const isHarmful = isFault(fault, registry, { ...defaultLinks, ...scenario.links });
  // A harmless action, such as a repair, is always allowed.
  if (!isHarmful || nemesisAllows(scenario, fault, named, lanes)) return undefined;
  return msg('stored/ruled-out', '`nemesis` now rules out its {kind}', { kind });
}

/** A step's action lacks a scheduled fault's time and machine numbers, but classifying it needs neither. */
function castToScheduledFault(action: NamedAction): ScheduledFault {
  return action as unknown as ScheduledFault;
}

/**
 * Returns those of a fault's machines and clients that still exist. Returns null if the fault is no longer
 * possible, as when a whole side of a partition is gone.
 */
function lanesNamedBy(action: NamedAction, registry: FaultRegistry, lanes: readonly Lane[]): Lane[] | null {
  const named: Lane[] = [];
  // `replaceMachines` visits each name in the fault, and returns null if too few of them resolve.
  const resolved = replaceMachines(action, registry, (name: string) => {
    const lane = laneNamed(lanes, name);
    if (lane !== undefined) named.push(lane);
    return lane?.id;
  });
  return resolved === null ? null : named;
}

/**
 * Whether the scenario's nemesis could inject this fault. `named` are the machines and clients that the fault
 * names, and `lanes` are all of the scenario's.
 */
function nemesisAllows(
  scenario: RunRequest['scenario'],
  fault: ScheduledFault,
  named: readonly Lane[],
  lanes: readonly Lane[],
): boolean {
  const { nemesis = {} } = scenario;
  // A script that injects any fault at all might inject this one.
  if (typeof nemesis === 'function') return injectsFaults(scenario);
  // The stalls of tests belong to no family.
  if (fault.kind === 'preempt' && fault.decays === true) return true;
  // Without a list of fault families, the scenario rules out none.
  const isEnabled = nemesis.faults === undefined || nemesis.faults.some((each) => each === familyOf(fault));
  if (!isEnabled) return false;
  // This kind affects every machine, so all must be targets. The first lane is the simulator's own.
  if (fault.kind === 'links')
    return lanes.slice(1).every((each) => each.kind === 'client' || isTarget(nemesis, each));
  // Clients get faults without being targets, so a fault that names no machine needs no target.
  if (named.every(({ kind }) => kind === 'client')) return true;
  // One target is enough, because a partition also names the machines on the other side.
  return named.some((each) => isTarget(nemesis, each));
}

/**
 * Whether the default nemesis may inject faults into a machine. Its options list machines by name or by
 * group. Without a list, it spares only clients.
 */
function isTarget({ machines, exempt = [] }: NemesisOptions, { name, group = name, kind }: Lane): boolean {
  const isIn = (names: readonly string[]): boolean => names.includes(name) || names.includes(group);
  if (isIn(exempt)) return false;
  return machines === undefined ? kind !== 'client' : isIn(machines);
}

/**
 * Finds a machine or a client by its stored name. If its group has grown, `worker` finds `worker-1`. If the
 * group has shrunk to one machine, any `worker-N` finds `worker`.
 */
function laneNamed(lanes: readonly Lane[], name: string): Lane | undefined {
  const groupGrew = (lane: Lane): boolean => lane.name === `${name}-1`;
  // `stemOf` drops the final number: `worker-2` gives `worker-`.
  const groupShrank = (lane: Lane): boolean => `${lane.name}-` === stemOf(name);
  const exact = lanes.find((lane) => lane.name === name);
  return exact ?? lanes.find((lane) => groupGrew(lane) || groupShrank(lane));
}

/** Machines are numbered from 1. */
const noMachine = 0;

class InvalidFault extends Error {}

/** The factors by which a neighbour changes a sleep. */
const stretchPercents = [25, 50, 75, 150, 200, 300];
/** The limits that a neighbour may put on a sleep, so that a long fault leaves time to repeat it. */
const sleepLimitsMs = [300, 1500, 4000, ordinaryOutageMsMax];
/** The limits of the random pause before a repetition. The longest is drawn twice as often. */
const pauseLimitsMs = [20, 300, 1000, 1000];
/** How much later than the stored run a neighbour may start its steps. */
const startDelayMsMax = 1000;

/** Runs fault steps as the nemesis of one run. */
class StepPlayer {
  private readonly run: Run;
  private readonly nemesis: Nemesis;
  private readonly primaryGroup: string;
  /** The options of the scenario's default nemesis, unless it has its own script. */
  private readonly scenarioNemesis: NemesisOptions | 'script';
  /** Null for the stored run. */
  private readonly variation: Variation | null;
  /** By stored machine: the machine that stands in for it in this repetition. */
  private standIns: number[] = [];
  /** The stored machines whose stand-in is settled, because a step has singled them out. */
  private readonly settled = new Set<number>();
  /** If so, the replicas differ only in which of them leads. */
  private stepsNameLeader = false;
  /** Shared by all runs of this failure. */
  private readonly coverage: ReplayCoverage;

  /**
   * The player injects through a nemesis of its own, whose random stream `label` names. `scenarioNemesis`
   * never runs, and only limits how the steps may vary.
   */
  constructor(
    run: Run,
    scenarioNemesis: RunRequest['scenario']['nemesis'],
    { variation, label, coverage }: { variation: Variation | null; label: string; coverage: ReplayCoverage },
  ) {
    this.primaryGroup = run.services.find(({ isPrimary }) => isPrimary)?.name ?? '';
    this.run = run;
    // The default nemesis's steps are varied and repeated, so they need its limits.
    const origin = typeof scenarioNemesis === 'function' ? 'replayed' : 'drawn';
    this.nemesis = run.injector.createNemesis(this.primaryGroup, label, origin);
    this.scenarioNemesis = typeof scenarioNemesis === 'function' ? 'script' : (scenarioNemesis ?? {});
    this.coverage = coverage;
    this.variation = variation;
  }

  /**
   * Starts the steps. It also notes which anchors the run passes at any time, even while no step waits for
   * them, so that an anchor which no longer occurs can be reported.
   */
  start(steps: readonly FaultStep[]): void {
    const { world } = this.run;
    const { unseen } = this.coverage;
    // `areInterchangeable` needs this to decide whether one replica may stand in for another.
    this.stepsNameLeader = steps.some((step) => 'leader' in step);
    if (unseen.size > 0)
      world.boundaries.listen((boundary) => {
        for (const anchor of unseen) if (this.matchesWithinGroups(anchor, boundary)) unseen.delete(anchor);
      });
    world.startNemesis(this.script(steps));
  }

  /**
   * The run's nemesis script. The stored run plays the steps once and unchanged, and a neighbour varies them.
   * A failure without steps needs no fault, so any run covers it.
   */
  private *script(steps: readonly FaultStep[]): Script {
    this.checkAnchorKinds();
    if (steps.length === 0) this.coverage.haveAllFaultsLanded = true;
    else if (this.variation === storedRun) yield* this.play(steps, { variesWaits: false });
    else yield* this.playNeighbour(steps, this.variation);
  }

  /**
   * Plays the steps of a neighbour. `repeats` is ignored if the scenario has its own nemesis script.
   *
   *                       without `repeats`           with `repeats`
   *     startsAsStored    once, at the stored time    at the stored time, and then repeatedly
   *     otherwise         once, at a random time      repeatedly
   */
  private *playNeighbour(steps: readonly FaultStep[], { startsAsStored, repeats }: Variation): Script {
    if (startsAsStored) yield* this.play(steps, { variesWaits: false });
    // Faults at random times wait for the boot, as those of the scenario's nemesis do.
    while (this.run.isBooting) yield* sleep(conditionPollMs);
    if (repeats && this.scenarioNemesis !== 'script') yield* this.playRepeatedly(steps);
    else if (!startsAsStored) yield* this.playAtRandomTime(steps);
  }

  /** Throws InvalidFault if a step waits for a kind of boundary that does not exist, as after a typo. */
  private checkAnchorKinds(): void {
    const kinds = [...boundaryKinds, ...this.run.injector.serviceBoundaryKinds];
    // An anchor that some run has passed is evidently valid.
    for (const { kind } of this.coverage.unseen)
      if (!kinds.includes(kind))
        throw new InvalidFault(
          `\`until\` has no kind "${kind}". ${hintFor(kind, kinds, `Use ${kinds.join(', ')}.`)}`,
        );
  }

  /** Plays the steps until the fault phase ends, with a random pause in place of their initial sleep. */
  private *playRepeatedly(steps: readonly FaultStep[]): Script {
    const { rest } = splitInitialSleep(steps);
    for (;;) {
      yield* this.nemesis.sleepBetween(1, this.nemesis.random.pick(pauseLimitsMs));
      yield* this.playVaried(rest);
    }
  }

  /** Plays the steps once, after a random time from half of their initial sleep to a little more than it. */
  private *playAtRandomTime(steps: readonly FaultStep[]): Script {
    const { sleepMs, rest } = splitInitialSleep(steps);
    yield* this.nemesis.sleepBetween(Math.ceil(sleepMs / 2), Math.ceil(sleepMs) + startDelayMsMax);
    yield* this.playVaried(rest);
  }

  /** Plays the steps once. Under the default nemesis, it varies their waits two times out of three. */
  private *playVaried(steps: readonly FaultStep[]): Script {
    // An outage that extends the fault phase is meant to outlast a timeout, so its length must stay.
    const hasLongOutage = steps.some((step) => 'inject' in step && step.inject.kind === 'extendFaults');
    const mayVary = this.scenarioNemesis !== 'script' && !hasLongOutage;
    yield* this.play(steps, { variesWaits: mayVary && this.nemesis.random.chance(2, 3) });
  }

  /** Plays the steps once. With `variesWaits`, each wait is changed at random with a probability of 1/2. */
  private *play(steps: readonly FaultStep[], { variesWaits }: { variesWaits: boolean }): Script {
    const { random } = this.nemesis;
    this.resetStandIns();
    // Varied waits also get a cap in a repeating run, so that a long fault leaves time to repeat it.
    const isRepeating = this.variation?.repeats === true;
    const limitMs = variesWaits && isRepeating ? random.pick(sleepLimitsMs) : Infinity;
    const lastFault = steps.findLast((step) => 'inject' in step && this.isHarmful(step.inject));
    // The run covers the failure once its last harmful fault lands. If none is harmful, any injection does.
    const completesCoverage = (step: FaultStep): boolean => step === lastFault || lastFault === undefined;
    for (const step of steps) {
      // Drawn for every step, although only `sleepMs` and `until` steps use it.
      const changesThisWait = variesWaits && random.chance(1, 2);
      if ('sleepMs' in step) yield* this.playSleep(step.sleepMs, limitMs, changesThisWait);
      else if ('until' in step) yield* this.playUntil(step.until, changesThisWait);
      else if ('leader' in step) yield* this.assignLeader(step.leader);
      else {
        yield* this.playInjection(step.inject);
        if (completesCoverage(step)) this.coverage.haveAllFaultsLanded = true;
      }
    }
  }

  /** Lets each machine stand in for itself, until a step settles on another. */
  private resetStandIns(): void {
    this.standIns = this.run.world.lanes.map(({ id }) => id);
    this.settled.clear();
  }

  /** Injects a fault once the test's setup, which it must not disturb, is over. */
  private *playInjection(action: NamedAction): Script {
    while (this.run.isSettingUp) yield* sleep(conditionPollMs);
    this.inject(action);
  }

  /** Sleeps for the stored time, or for a random multiple of it if it `varies`, but at most for `limitMs`. */
  private *playSleep(storedMs: number, limitMs: number, varies: boolean): Script {
    const percent = varies ? this.nemesis.random.pick(stretchPercents) : 100;
    yield* sleep(Math.min(limitMs, stretchedMs(storedMs, percent)));
  }

  /** Waits for the stored occurrence of an anchor, or for a random one near it if it `varies`. */
  private *playUntil(anchor: Anchor, varies: boolean): Script {
    const storedNth = anchor.nth ?? 1;
    const nth = varies ? this.nemesis.random.between(1, storedNth + 1) : storedNth;
    yield* this.untilAnchor(this.widenIfUnseen(anchor), nth);
  }

  /**
   * Returns the anchor to wait for. If no run has passed the stored one, its log line or file may have been
   * renamed. A neighbour then waits briefly for any boundary of that kind on that machine.
   */
  private widenIfUnseen(anchor: Anchor): Anchor {
    if (this.variation === storedRun || !this.coverage.unseen.has(anchor)) return anchor;
    const { machine, kind, timeoutMs = anchorTimeoutMs } = anchor;
    const durationMs = this.run.world.faultsEndNs / nsPerMs;
    // Drop `target` and `text`. Borrow a repeated step's short timeout, so that the faults still land.
    return { machine, kind, timeoutMs: Math.min(timeoutMs, repeatedTimeoutMs(durationMs)) };
  }

  /** Whether a step's action harms the system, unlike a repair or a note. */
  private isHarmful(action: NamedAction): boolean {
    const { injector, world } = this.run;
    return isFault(castToScheduledFault(action), injector.faults, world.links);
  }

  /**
   * Waits until the anchor's machine, or one that may stand in for it, passes the anchor for the `nth` time.
   * That machine and its peer then stand in for the stored ones in the later steps.
   */
  private *untilAnchor(anchor: Anchor, nth: number): Script {
    const { timeoutMs = anchorTimeoutMs } = anchor;
    const countByMachine = new Map<number, number>();
    const boundary = yield* untilBoundary((each) => {
      if (!this.matchesWithStandIns(anchor, each)) return false;
      const count = (countByMachine.get(each.machine) ?? 0) + 1;
      countByMachine.set(each.machine, count);
      return count === nth;
    }, timeoutMs);
    const hasTimedOut = boundary === null;
    // The later steps still run, with the stand-ins as they are.
    if (hasTimedOut) return;
    this.assignStandIn({ stored: this.numberOf(anchor.machine), standIn: boundary.machine });
    const storedPeer = this.peerOf(anchor);
    // A client gets no stand-in, so that a later step still accepts I/O with any client.
    if (storedPeer === noMachine || this.run.world.lanes[storedPeer]?.kind === 'client') return;
    const actualPeer = this.numberOf(boundary.target);
    this.assignStandIn({ stored: storedPeer, standIn: actualPeer });
  }

  /** Returns the machine at the other end of an anchor's network I/O, or `noMachine` if it names none. */
  private peerOf({ kind, target = '' }: Anchor): number {
    return targetsPeer(kind) ? this.numberOf(target) : noMachine;
  }

  /** Whether a boundary has the anchor's I/O, and its machine and peer may stand in for the anchor's. */
  private matchesWithStandIns(anchor: Anchor, boundary: Boundary): boolean {
    if (!this.matchesWithinGroups(anchor, boundary)) return false;
    if (!this.mayStandIn(boundary.machine, this.numberOf(anchor.machine))) return false;
    const storedPeer = this.peerOf(anchor);
    return storedPeer === noMachine || this.mayStandIn(this.numberOf(boundary.target), storedPeer);
  }

  /** Whether a boundary matches an anchor if the machines of one group, such as n1 and n2, count as equal. */
  private matchesWithinGroups(anchor: Anchor, boundary: Boundary): boolean {
    const { target = '' } = anchor;
    if (!hasKindAndText(anchor, boundary)) return false;
    if (!this.isInGroupOf(this.run.world.nameOf(boundary.machine), anchor.machine)) return false;
    // The target is either a peer's name or the start of a path.
    const isTargetMachine = this.peerOf(anchor) !== noMachine;
    return isTargetMachine ? this.isInGroupOf(boundary.target, target) : boundary.target.startsWith(target);
  }

  /** Whether a machine's name differs from a stored machine's only in its final number. */
  private isInGroupOf(name: string, storedName: string): boolean {
    // A stored `worker` is now called `worker-1` if its group has grown.
    const currentName = this.run.world.lanes[this.numberOf(storedName)]?.name ?? storedName;
    return stemOf(name) === stemOf(currentName);
  }

  /**
   * Waits for a leader, and makes it the stand-in for the stored leader `name`, so that the faults hit the
   * same role. Nothing changes in the stored run, for a settled machine, or if the wait times out.
   */
  private *assignLeader(name: string): Script {
    const { nemesis } = this;
    const stored = this.numberOf(name);
    if (this.variation === storedRun || this.settled.has(stored)) return;
    const hasEligibleLeader = (): boolean =>
      nemesis.leader() !== noMachine && this.mayStandIn(nemesis.leader(), stored);
    const isElected = hasEligibleLeader() || (yield* nemesis.until(hasEligibleLeader, anchorTimeoutMs));
    if (isElected) this.assignStandIn({ stored, standIn: nemesis.leader() });
  }

  /**
   * Injects a stored fault into the stand-ins of its machines, which are settled from then on. It skips a
   * restart that would run a finished job twice. Throws InvalidFault if the run rejects the fault.
   */
  private inject(action: NamedAction): void {
    const registry = this.run.injector.faults;
    for (const name of victimsOf<string>(action, registry)) this.settled.add(this.numberOf(name));
    const retargeted = this.retarget(action);
    try {
      if (!this.revivesFinishedJob(retargeted)) this.nemesis.inject(retargeted);
    } catch (error) {
      throw error instanceof UsageError ? new InvalidFault(error.message) : error;
    }
  }

  /** Returns a fault in which the number of each machine's stand-in replaces its stored name. */
  private retarget(action: NamedAction): NamedAction {
    const retargeted = replaceMachines(action, this.run.injector.faults, (name: string, isClient) => {
      // Clients have no stand-ins.
      if (isClient) return name;
      const stored = this.numberOf(name);
      // A machine that no longer exists is left out of the fault.
      return stored === noMachine ? undefined : this.standIns[stored];
    });
    // If too few of its machines still exist, the fault keeps its stored names for the nemesis to reject.
    return retargeted ?? action;
  }

  /**
   * Whether an action would restart a job that has finished earlier than in the stored run. Running it twice
   * would be a new fault.
   */
  private revivesFinishedJob({ kind, member }: NamedAction): boolean {
    if (kind !== 'restart' || typeof member !== 'number') return false;
    // The scenario's own script may have restarted a finished job on purpose.
    const isExactReplayOfScript = this.scenarioNemesis === 'script' && this.variation === storedRun;
    return !isExactReplayOfScript && this.run.injector.machine(member).isFinished;
  }

  /** Returns the number of the machine or client with this name, or `noMachine`. */
  private numberOf(name: string): number {
    return laneNamed(this.run.world.lanes, name)?.id ?? noMachine;
  }

  /** Whether a machine stands in for a stored one already, or still can. Only neighbours swap machines. */
  private mayStandIn(machine: number, stored: number): boolean {
    const { standIns, settled } = this;
    if (standIns[stored] === machine) return true;
    if (this.variation === storedRun) return false;
    // A swap also affects the stored machine that `machine` stands in for so far.
    const otherStored = standIns.indexOf(machine);
    if (settled.has(stored) || settled.has(otherStored)) return false;
    const { lanes } = this.run.world;
    return this.areInterchangeable(lanes[machine] as Lane, lanes[stored] as Lane);
  }

  /** Whether two machines are of one group, and the scenario's nemesis would treat them alike. */
  private areInterchangeable(one: Lane, other: Lane): boolean {
    const { scenarioNemesis } = this;
    if (one.kind !== other.kind || one.group !== other.group) return false;
    // Clients get faults without being targets of the nemesis, so they are all alike.
    if (one.kind === 'client') return true;
    // A script may single out any machine, so only replicas that elect a leader count as equal.
    if (scenarioNemesis === 'script') return this.stepsNameLeader && one.group === this.primaryGroup;
    return isTarget(scenarioNemesis, one) === isTarget(scenarioNemesis, other);
  }

  /**
   * Makes a machine the settled stand-in for a stored one, if it may be. `standIns[stored]` takes the stored
   * machine's faults. Two entries are swapped, so that no machine stands in for two.
   */
  private assignStandIn({ stored, standIn }: { stored: number; standIn: number }): void {
    const { standIns } = this;
    if (stored === noMachine || !this.mayStandIn(standIn, stored)) return;
    const otherStored = standIns.indexOf(standIn);
    standIns[otherStored] = standIns[stored] as number;
    standIns[stored] = standIn;
    this.settled.add(stored);
  }
}

/** Separates the sleep with which the steps start, if any, from the others. */
function splitInitialSleep(steps: readonly FaultStep[]): { sleepMs: number; rest: readonly FaultStep[] } {
  const [first] = steps;
  const sleepMs = first !== undefined && 'sleepMs' in first ? first.sleepMs : 0;
  return { sleepMs, rest: sleepMs > 0 ? steps.slice(1) : steps };
}

/** Scales a sleep, but does not lengthen it beyond the longest ordinary outage of the default nemesis. */
function stretchedMs(sleepMs: number, percent: number): number {
  return Math.min((sleepMs * percent) / 100, Math.max(sleepMs, ordinaryOutageMsMax));
}
