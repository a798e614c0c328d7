/**
 * Executes stored fault steps in one run. They sleep, wait for an anchor, name the leader or inject a fault.
 * An anchor describes an I/O boundary, such as "n1 writes to wal/", and its peer is the other end of its
 * network I/O. An action is harmful if it breaks something, unlike a repair or a note.
 *
 * In a neighbour of the stored run, another machine of the same group (service) may take a stored machine's
 * faults. That stand-in is settled once a step has used it, and then cannot change.
 *
 * A neighbour must stay within the faults that the scenario's nemesis allows. The default nemesis has options
 * that say so. A scenario's own nemesis script has none, so its steps are neither repeated nor stretched, and
 * only replicas with a leader are exchanged.
 */
import { nsPerMs } from '../../../core/limits.ts';
import { UsageError } from '../../base/input.ts';
import type { Lane } from '../../base/lane.ts';
import { isFault } from '../../faults/classify.ts';
import type { Nemesis } from '../../faults/nemesis.ts';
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
} from '../../faults/steps.ts';
import type { NemesisOptions } from '../../faults/strategies/default_nemesis.ts';
import { ordinaryOutageMsMax } from '../../faults/strategies/outage_length.ts';
import type { Run, RunRequest } from '../../run/run.ts';
import type { Boundary } from '../../world/boundaries.ts';
import { conditionPollMs, type Script, sleep, untilBoundary } from '../../world/script.ts';
import { castToScheduledFault, isTarget, laneNamed } from '../step_obstacles.ts';

/** How a run differs from the stored one. */
export interface Variation {
  /** Added to the stored seed. */
  readonly seedOffset: number;
  readonly repeats: boolean;
  /** Whether the steps keep their stored waits the first time. */
  readonly startsAsStored: boolean;
}

/** The stored run has no variation. */
export const storedRun = null;

/** The findings of one failure's runs about its anchors. */
export interface AnchorCoverage {
  /** The anchors that no run has passed, whether or not a step was waiting. */
  readonly unseen: Set<Anchor>;
  /** The anchors that have ended their step's wait in some run. */
  readonly fired: Set<Anchor>;
}

/** How far the steps have come in one run. */
export interface PlayProgress {
  /** Whether some fault had an effect. */
  hasLandedAny: boolean;
  /** Whether the steps also came to their last fault. */
  hasLandedAll: boolean;
  /** Whether each anchor had also fired on the way there. */
  isExercised: boolean;
}

/** Machines are numbered from 1. */
const noMachine = 0;

/** Thrown through a run if that rejects a step. */
export class InvalidFault extends Error {}

/** The factors by which a neighbour changes a sleep. */
const stretchPercents = [25, 50, 75, 150, 200, 300];
/** The limits that a neighbour may put on a sleep, so that a long fault leaves time to repeat it. */
const sleepLimitsMs = [300, 1500, 4000, ordinaryOutageMsMax];
/** The limits of the random pause before a repetition. The longest is drawn twice as often. */
const pauseLimitsMs = [20, 300, 1000, 1000];
/** How much later than the stored run a neighbour may start its steps. */
const startDelayMsMax = 1000;

/** Runs fault steps as the nemesis of one run. */
export class StepPlayer {
  /** The progress of this run so far. */
  readonly progress: PlayProgress = { isExercised: false, hasLandedAll: false, hasLandedAny: false };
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
  private readonly coverage: AnchorCoverage;

  /**
   * The player injects through a nemesis of its own, whose random stream `label` names. `scenarioNemesis`
   * never runs, and only limits how the steps may vary.
   */
  constructor(
    run: Run,
    scenarioNemesis: RunRequest['scenario']['nemesis'],
    { variation, label, coverage }: { variation: Variation | null; label: string; coverage: AnchorCoverage },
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
   * them, so that a neighbour does not wait long for an anchor which no longer occurs.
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
   */
  private *script(steps: readonly FaultStep[]): Script {
    if (steps.length === 0) return;
    if (this.variation === storedRun) yield* this.play(steps, { variesWaits: false });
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
    const mayVary = this.scenarioNemesis !== 'script' && !hasLongOutage(steps);
    yield* this.play(steps, { variesWaits: mayVary && this.nemesis.random.chance(2, 3) });
  }

  /** Plays the steps once. With `variesWaits`, each wait is changed at random with a probability of 1/2. */
  private *play(steps: readonly FaultStep[], { variesWaits }: { variesWaits: boolean }): Script {
    const { random } = this.nemesis;
    this.resetStandIns();
    // Varied waits also get a cap in a repeating run, so that a long fault leaves time to repeat it.
    const isRepeating = this.variation?.repeats === true;
    const limitMs = variesWaits && isRepeating ? random.pick(sleepLimitsMs) : Infinity;
    const injections = steps.filter((step) => 'inject' in step);
    const harmful = injections.filter((step) => this.isHarmful(step.inject));
    // If none is harmful, as with a membership change, the failure needs them all.
    const needed = harmful.length > 0 ? harmful : injections;
    let [haveAllFired, hasEffect] = [true, false];
    for (const step of steps) {
      // Drawn for every step, although only `sleepMs` and `until` steps use it.
      const changesThisWait = variesWaits && random.chance(1, 2);
      if ('sleepMs' in step) yield* this.playSleep(step.sleepMs, limitMs, changesThisWait);
      else if ('until' in step)
        haveAllFired = (yield* this.playUntil(step.until, changesThisWait)) && haveAllFired;
      else if ('leader' in step) yield* this.assignLeader(step.leader);
      else {
        hasEffect = ((yield* this.playInjection(step.inject)) && needed.includes(step)) || hasEffect;
        this.progress.hasLandedAny ||= hasEffect;
        if (step !== needed.at(-1) || !hasEffect) continue;
        this.progress.hasLandedAll = true;
        this.progress.isExercised ||= haveAllFired;
      }
    }
  }

  /** Lets each machine stand in for itself, until a step settles on another. */
  private resetStandIns(): void {
    this.standIns = this.run.world.lanes.map(({ id }) => id);
    this.settled.clear();
  }

  /**
   * Injects a fault once the test's setup, which it must not disturb, is over. Returns false if it was
   * skipped.
   */
  private *playInjection(action: NamedAction): Script<boolean> {
    while (this.run.isSettingUp) yield* sleep(conditionPollMs);
    const countBefore = this.run.faultSchedule.length;
    this.inject(action);
    return this.run.faultSchedule.length > countBefore;
  }

  /** Sleeps for the stored time, or for a random multiple of it if it `varies`, but at most for `limitMs`. */
  private *playSleep(storedMs: number, limitMs: number, varies: boolean): Script {
    const percent = varies ? this.nemesis.random.pick(stretchPercents) : 100;
    yield* sleep(Math.min(limitMs, stretchedMs(storedMs, percent)));
  }

  /**
   * Waits for the stored occurrence of an anchor, or for a random one near it if it `varies`. Returns whether
   * the anchor fired.
   */
  private *playUntil(anchor: Anchor, varies: boolean): Script<boolean> {
    const storedNth = anchor.nth ?? 1;
    const nth = varies ? this.nemesis.random.between(1, storedNth + 1) : storedNth;
    const boundary = yield* this.untilAnchor(this.widenIfUnseen(anchor), nth);
    const hasFired = boundary !== null && this.matchesWithinGroups(anchor, boundary);
    if (hasFired) this.coverage.fired.add(anchor);
    return hasFired;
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
   * That machine and its peer then stand in for the stored ones in the later steps. Returns null on timeout.
   */
  private *untilAnchor(anchor: Anchor, nth: number): Script<Boundary | null> {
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
    if (hasTimedOut) return null;
    this.assignStandIn({ stored: this.numberOf(anchor.machine), standIn: boundary.machine });
    const storedPeer = this.peerOf(anchor);
    // A client gets no stand-in, so that a later step still accepts I/O with any client.
    if (storedPeer === noMachine || this.run.world.lanes[storedPeer]?.kind === 'client') return boundary;
    const actualPeer = this.numberOf(boundary.target);
    this.assignStandIn({ stored: storedPeer, standIn: actualPeer });
    return boundary;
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
export function splitInitialSleep(steps: readonly FaultStep[]): {
  sleepMs: number;
  rest: readonly FaultStep[];
} {
  const [first] = steps;
  const sleepMs = first !== undefined && 'sleepMs' in first ? first.sleepMs : 0;
  return { sleepMs, rest: sleepMs > 0 ? steps.slice(1) : steps };
}

/**
 * Returns the steps with each sleep after the first fault scaled to `percent`, or null if none may change.
 */
export function withStretchedFaults(steps: readonly FaultStep[], percent: number): FaultStep[] | null {
  if (hasLongOutage(steps)) return null;
  const firstFault = steps.findIndex((step) => 'inject' in step);
  const stretched = steps.map((step, index) => {
    if (index < firstFault || !('sleepMs' in step)) return step;
    const sleepMs = stretchedMs(step.sleepMs, percent);
    return sleepMs === step.sleepMs ? step : { sleepMs };
  });
  return stretched.some((step, index) => step !== steps[index]) ? stretched : null;
}

/** An outage that extends the fault phase is meant to outlast a timeout, so its length must stay. */
function hasLongOutage(steps: readonly FaultStep[]): boolean {
  return steps.some((step) => 'inject' in step && step.inject.kind === 'extendFaults');
}

/** Scales a sleep, but does not lengthen it beyond the longest ordinary outage of the default nemesis. */
function stretchedMs(sleepMs: number, percent: number): number {
  return Math.min((sleepMs * percent) / 100, Math.max(sleepMs, ordinaryOutageMsMax));
}
