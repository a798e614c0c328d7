/**
 * The strategy that lands a fault inside the reaction to another one, such as an election or a rejoin. It
 * knows no protocol: a rare boundary (boundary_counts.ts) marks the reaction.
 *
 *     n1  leads . . . paused . . . . . . . . . . . . . resumes
 *     n2                 logs "became candidate", syncs, crashes, restarts
 *                        ^ rare                   ^ a few boundaries later
 *
 * The second fault causes a reaction too, and so does each repair, so one play is a chain of such steps.
 *
 * A later fault often cures what such a fault has caused: the next election brings a stuck member back. So
 * some seeds end their fault phase with single steps, and take the next one only once the system is calm:
 *
 *     step  . . calm . .  step  . . calm . .  step  still passes novel boundaries, so no fault follows
 */
import { nsPerMs } from '../../../core/limits.ts';
import type { PassedBoundary } from '../../world/boundaries.ts';
import type { RandomStream } from '../../world/random.ts';
import type { Script } from '../../world/script.ts';
import { BoundaryCounts, type UnusualBoundary } from './boundary_counts.ts';
import { blocksLinks, type DisruptionRules, type Disruptor } from './disruptor.ts';
import type { Nemesis } from '../nemesis.ts';
import type { TurnStrategy } from '../strategy.ts';

/** The strategy's name, which its plays and the last fault share. */
export const rareMoment = { name: 'rare-moment' };

/** Longer than the usual election and suspicion timeouts. */
const reactionMsMax = 6000;
/** The limits of the wait for a reaction, one of which is picked. */
const reactionMs = [1000, 2500, 2500, reactionMsMax] as const;
/** The time in which a fault has its immediate effects, such as a boot or a closed connection. */
const aftermathMs = 150;
/** The longest wait for the boundaries that follow a rare one. */
const stepMs = 100;
/** The time without a rare boundary after which a system counts as back to normal. */
const calmMs = 2000;
/** The runner looks at the phase's end only a few times a second. */
const restMs = 300;

type Heal = () => unknown;

/** The faults at rare moments of one run. */
export class RareMoments {
  /** Its row of the table. By default, it is played only if the programs have replicas. */
  readonly row: TurnStrategy;
  private readonly nemesis: Nemesis;
  private readonly disruptor: Disruptor;
  /** Limits the planned number of last steps. Programs without replicas get one, in only a few seeds. */
  private readonly limitSteps: (planned: number) => number;
  private readonly random: RandomStream;
  private readonly counts = new BoundaryCounts();
  /** The share of faults that end a process. A restart wipes out what has gone wrong in memory. */
  private readonly restartPercent: number;
  /** The number of faults that each variant of a rare boundary has drawn. */
  private readonly hits = new Map<string, number>();
  /** The boundary that is being passed, if that is unusual. */
  private unusual: UnusualBoundary | undefined;

  /** It watches the boundaries of `targets`. `isChosen` is set if the user lists strategies. */
  constructor(nemesis: Nemesis, disruptor: Disruptor, targets: readonly number[], isChosen: boolean) {
    const { internals } = nemesis;
    const random = nemesis.random.fork('rare moments');
    const programs = targets.filter((each) => !internals.servers().includes(each));
    const watched = isChosen ? targets : programs;
    const isSelected = internals.strategies.isSelected(rareMoment) && watched.length > 0;
    const isSuitable = (): boolean => isSelected && (isChosen || hasReplicas(nemesis, programs));
    const applies = (): boolean => isSuitable() && this.interruptions().length > 0;
    const isSampled = isSelected && random.chance(1, 6);
    this.nemesis = nemesis;
    this.disruptor = disruptor;
    this.random = random;
    this.restartPercent = random.pick([10, 50, 50, 80]);
    this.row = { ...rareMoment, weight: 48, applies, run: () => this.chain() };
    let limit = 0;
    this.limitSteps = (planned) => {
      if (limit < Infinity && applies()) limit = Infinity;
      if (limit === 0 && isSampled && this.interruptions().length > 0) limit = 1;
      return Math.min(planned, limit);
    };
    // Counting is costly, and a second server may begin to listen at any time.
    if (!isSelected || (!isSampled && !isChosen && programs.length < 2)) return;
    const baseline = internals.baselineCounts();
    disruptor.triggers.onBoundary = (boundary) => {
      this.unusual = watched.includes(boundary.machine)
        ? this.counts.add(nemesis, boundary, baseline)
        : undefined;
    };
  }

  /** Returns when the other strategies must make way for `endPhase`, or Infinity if it has no step. */
  lastStepsNs(planned: number): number {
    const steps = this.limitSteps(planned);
    if (steps === 0) return Infinity;
    const { faultsEndNs } = this.nemesis.internals;
    return faultsEndNs - Math.min(steps * 2 * calmMs * nsPerMs, Math.floor((faultsEndNs * (steps + 1)) / 8));
  }

  /**
   * Plays up to `planned` steps, and ends the fault phase with the last one's fault. The phase is extended
   * until then, but never shortened, because a check may expect the work of the whole `durationMs`.
   */
  *endPhase(planned: number): Script {
    const { nemesis } = this;
    const steps = this.limitSteps(planned);
    for (let step = 0; step < steps; step++) {
      nemesis.extendFaults(5 * reactionMsMax);
      if (!(yield* this.untilCalm())) break;
      yield* this.lastStep();
    }
    nemesis.extendFaults(restMs);
  }

  private *lastStep(): Script {
    const { random } = this;
    const { triggers } = this.disruptor;
    let heal = yield* this.provoke();
    let boundary = random.chance(3, 4) ? yield* this.untilRare(reactionMsMax) : null;
    if (boundary === null) {
      // The step then aims at the reaction to the repair.
      yield* triggers.sleep(random.between(1, random.pick(reactionMs)));
      heal();
      heal = () => undefined;
      boundary = yield* this.untilRare(random.pick(reactionMs));
    }
    // The last fault is brief, and only a restart does harm however brief it is.
    if (boundary !== null) heal = yield* this.interrupt(boundary, heal, 100);
    yield* triggers.sleep(random.between(1, random.pick([10, 300])));
    heal();
  }

  /** Waits until the system has stopped reacting to earlier faults. Returns false after `reactionMsMax`. */
  private *untilCalm(): Script<boolean> {
    const { nemesis, disruptor } = this;
    const endNs = nemesis.nowNs + reactionMsMax * nsPerMs;
    while (nemesis.nowNs < endNs)
      if ((yield* disruptor.triggers.untilBoundary(() => this.unusual?.isNovel === true, calmMs)) === null)
        return true;
    // Leave the boundary, so that it does not become the trigger of the next fault.
    yield* disruptor.triggers.sleep(1);
    return false;
  }

  private *chain(): Script {
    const { random } = this;
    const { triggers } = this.disruptor;
    yield* triggers.sleep(random.between(50, 500));
    let heal: Heal | null = yield* this.provoke();
    for (let left = random.between(1, 6); left > 0; left--) {
      const boundary: PassedBoundary | null = yield* this.untilRare(
        heal === null ? reactionMs[0] : random.pick(reactionMs),
      );
      if (boundary !== null) heal = yield* this.interrupt(boundary, heal, this.restartPercent);
      else if (heal === null) return;
      else {
        heal();
        heal = null;
      }
    }
    // Clients get the time to see what the faults have done.
    yield* triggers.sleep(random.between(1, random.pick([100, 1500])));
    heal?.();
  }

  /** Starts a fault that lasts, mostly on the leader, whose loss no system can ignore. */
  private *provoke(): Script<Heal> {
    const { nemesis, random } = this;
    const rules = this.drawFault(this.restartPercent / 2);
    if (rules === undefined) return () => undefined;
    const targets = rules.targets();
    const leader = targets.find((each) => nemesis.believesItLeads(each)) ?? this.counts.busiestOf(targets);
    const victim = leader !== undefined && random.chance(3, 4) ? leader : random.pick(targets);
    return yield* this.disruptor.startSoon(rules, victim);
  }

  /** Waits for a rare boundary, and then for one of the next of its machine. Returns null on timeout. */
  private *untilRare(timeoutMs: number): Script<PassedBoundary | null> {
    const { nemesis, random } = this;
    const { triggers } = this.disruptor;
    // The immediate effects of a fault would take nearly all draws from the reactions that need a timeout.
    if (random.chance(2, 3)) yield* triggers.sleep(aftermathMs);
    const turnsInOne = random.pick([1, 2, 3]);
    const needsNovel = random.chance(1, 2);
    let drawnNs = -1;
    const rare = yield* triggers.untilBoundary(() => {
      // Each turn gets one draw, so that a program that logs much is treated like one that logs nothing.
      if (this.unusual?.isRare !== true || drawnNs === nemesis.nowNs) return false;
      const { variant, isNovel } = this.unusual;
      if (needsNovel && !isNovel) return false;
      drawnNs = nemesis.nowNs;
      const hits = this.hits.get(variant) ?? 0;
      if (!random.chance(1, turnsInOne + hits)) return false;
      this.hits.set(variant, hits + 1);
      return true;
    }, timeoutMs);
    if (rare === null) return null;
    // A decision is saved and announced, often in two rounds, and the harm is greatest between the two.
    const [wanted, countMax] = random.pick([
      ['any', 0],
      ['any', 11],
      ['sync', 2],
      ['synced', 2],
      ['send', 3],
    ] as const);
    if (countMax === 0) return rare;
    let left = random.between(1, countMax);
    const isDue = ({ machine, kind }: PassedBoundary): boolean =>
      machine === rare.machine && (wanted === 'any' || kind === wanted) && --left === 0;
    return (yield* triggers.untilBoundary(isDue, stepMs)) ?? rare;
  }

  /**
   * Injects a fault at a boundary. It replaces the `active` fault or joins it, and a process that it ends
   * often restarts at once. Returns a function that heals what is left.
   */
  private *interrupt(boundary: PassedBoundary, active: Heal | null, restartPercent: number): Script<Heal> {
    const { disruptor, random } = this;
    const { triggers } = disruptor;
    const heals = active === null ? [] : [active];
    const replaced = random.chance(2, 3) ? heals.splice(0) : [];
    const rules = this.drawFault(restartPercent);
    // Repairs leave the boundary first, so that it does not become their trigger. The repair of a partition
    // would end a new one too, so it comes before that.
    if (rules !== undefined && blocksLinks(rules) && replaced.length > 0) {
      yield* triggers.sleep(0.001);
      replaced.pop()?.();
    }
    if (rules !== undefined) heals.push(disruptor.startAt(rules, boundary));
    yield* triggers.sleep(1);
    replaced.pop()?.();
    if (rules?.endsProcess === true && random.chance(1, 2)) heals.pop()?.();
    return () => heals.forEach((heal) => heal());
  }

  /** Picks a fault that takes its victim out, and at times any other interruption. */
  private drawFault(restartPercent: number): DisruptionRules | undefined {
    const { disruptor, random } = this;
    const all = this.interruptions();
    const isRestart = random.chance(restartPercent, 100);
    const suitable = all.filter((each) => (isRestart ? each.endsProcess : each.silences));
    return disruptor.pick(suitable.length > 0 && random.chance(5, 6) ? suitable : all);
  }

  private interruptions(): DisruptionRules[] {
    return this.disruptor.possible().filter((each) => each.affinity && !each.isPermanent);
  }
}

/** Whether some of these machines may replace each other: they are in one group, or are all servers. */
function hasReplicas(nemesis: Nemesis, programs: readonly number[]): boolean {
  const { internals } = nemesis;
  const groups = new Set(programs.map((each) => nemesis.lane(each).group));
  const listeners = new Set([...internals.tcp.everBound.values()].map(({ machine }) => machine));
  return groups.size < programs.length || programs.filter((each) => listeners.has(each)).length > 1;
}
