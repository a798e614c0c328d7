/**
 * The strategies that suit any program. They start and heal the faults that default_nemesis.ts lists. Each
 * seed enables a random subset of those faults (swarm testing), and draws a style for their timing:
 *
 *     conditions      |---------- slow disk, lossy links, ... ----------|
 *     interruptions      kill --- restart   reset   crash --- restart
 *                        ^                  ^       ^
 *                        at a site          during the recovery from the previous one
 *
 * A condition degrades the environment for as long as it lasts. An interruption does its harm at the moment
 * at which it lands, so it is often triggered by an I/O boundary (trigger_picker.ts).
 *
 * A mix of faults can hide a bug that needs many tries of one. So some seeds play only a storm: faults of
 * one sort, again and again on one machine.
 */
import { nsPerMs } from '../../../core/limits.ts';
import type { Boundary } from '../../world/boundaries.ts';
import type { RandomStream } from '../../world/random.ts';
import type { Script } from '../../world/script.ts';
import { type Affinity, staleMs, TriggerPicker, pickWeighted } from './trigger_picker.ts';
import type { Nemesis } from '../nemesis.ts';
import { drawOrdinaryOutageMs, ordinaryOutageMsMax } from './outage_length.ts';
import { shuffleWeighted, type TurnStrategy } from '../strategy.ts';

/** A fault that the default nemesis can start and later heal. */
export interface DisruptionRules {
  /** The fault family. It also names the fault, unless it has a `variant`. */
  readonly family: string;
  /** Set if its effect differs so much from the others of its family that it is a single fault too. */
  readonly variant?: string;
  /** The boundaries that can trigger an interruption. A fault without this field is a condition. */
  readonly affinity?: Affinity;
  /** The boundaries at which a condition matters most if it has just begun, as DNS does at a boot. */
  readonly startsAt?: Affinity;
  /** Set if it does harm mainly by outlasting timeouts, or by letting requests pile up. */
  readonly needsTime?: true;
  /** Set if it is over at once, so that there is nothing to heal. */
  readonly isInstant?: true;
  /** Set if nothing heals it. */
  readonly isPermanent?: true;
  /** Set if it ends processes. */
  readonly endsProcess?: true;
  /** Set if the victim keeps its state, but no other machine hears from it. */
  readonly silences?: true;
  /** Set if it drops the victim's unsynced writes, and so can expose a missing fsync. */
  readonly losesUnsynced?: true;
  /** Set if it tests how a program uses its files. A store gets it more often. */
  readonly testsFiles?: true;
  /** How often it is picked, relative to the other interruptions or conditions (default 1). */
  readonly weight?: number;
  /** Returns the machines that it can target now. */
  readonly targets: () => readonly number[];
  /**
   * Starts the fault and returns a function that heals it. Besides `victim`, the fault may affect the other
   * `targets`. `peer` is the other end of the I/O that triggered it, if there is one.
   */
  readonly start: (
    nemesis: Nemesis,
    victim: number,
    targets: readonly number[],
    peer?: number,
  ) => () => unknown;
}

/** The timing parameters that a seed draws, besides its set of faults. */
interface Style {
  /** The share of interruptions that are triggered by an I/O boundary. */
  readonly triggeredPercent: number;
  /** The share of interruptions that are followed by another one during the recovery. */
  readonly repeatPercent: number;
  /** The longest wait between two interruptions. */
  readonly gapMs: number;
  /** The limits on the duration of an interruption, one of which is picked each time. */
  readonly downMs: readonly number[];
  /** The same for an interruption that `needsTime`. */
  readonly stallMs: readonly number[];
}

/**
 * Brief outages allow many attempts in a run, and end before peers and clients have moved on. Long ones let
 * timeouts fire and leases expire.
 */
const styles: readonly Style[] = [
  {
    triggeredPercent: 95,
    repeatPercent: 40,
    gapMs: 400,
    downMs: [10, 10, 50, 300],
    stallMs: [100, 1000, 2500],
  },
  {
    triggeredPercent: 80,
    repeatPercent: 50,
    gapMs: 800,
    downMs: [20, 300, 1500, 3000],
    stallMs: [1000, 3000, 6000],
  },
  {
    triggeredPercent: 50,
    repeatPercent: 30,
    gapMs: 1000,
    downMs: [1000, 4000, ordinaryOutageMsMax],
    stallMs: [2000, 5000, ordinaryOutageMsMax],
  },
];

/** One sort of storm. No fault hides the bugs of another one in the same storm. */
interface StormRules {
  readonly selects: (rules: DisruptionRules) => boolean | undefined;
  /** The weight of its strategy, and the same if the programs keep their state in files. */
  readonly weight: number;
  readonly weightInStore: number;
  /** Each seed picks one of these. */
  readonly styles: readonly StormStyle[];
}

/** The timing of a storm's faults, and what accompanies them. */
interface StormStyle {
  /** Whether a condition, or an operation of a service, may accompany it. */
  readonly allows: (rules: DisruptionRules) => boolean | undefined;
  /** The limits on the duration of its faults, one of which is picked. */
  readonly downMs: readonly number[];
  /** Returns the longest wait between two faults. */
  readonly drawGapMs: (random: RandomStream) => number;
  /** The longest wait for a message to interrupt (default: the gap). */
  readonly messageWaitMs?: number;
  /** How many of six faults follow the previous one without a gap. */
  readonly followersOfSix: number;
  /** The longest that a follower waits for a step of the recovery. With 0, it lands at once. */
  readonly recoveryWaitMs: number;
}

const mixedStorm: StormStyle = {
  allows: () => true,
  downMs: [20, 300],
  drawGapMs: (random) => random.pick([250, 250, 1000]),
  followersOfSix: 4,
  recoveryWaitMs: 1000,
};

/** Only interrupts requests, as many as it can, as a leak needs. */
const plainStorm: StormStyle = {
  ...mixedStorm,
  allows: () => false,
  drawGapMs: () => 250,
  messageWaitMs: staleMs,
  followersOfSix: 0,
};

/** A disk's fault must last until the next write. A follower meets the requests that have piled up. */
const diskStorm: StormStyle = {
  ...mixedStorm,
  allows: (each) => each.testsFiles ?? each.family === 'service',
  downMs: [300, 1000],
  recoveryWaitMs: 0,
};

const storms: readonly StormRules[] = [
  {
    selects: (each) => each.isInstant && !each.isPermanent,
    weight: 8,
    weightInStore: 4,
    styles: [plainStorm, mixedStorm],
  },
  {
    selects: (each) => each.endsProcess,
    weight: 3,
    weightInStore: 9,
    styles: [{ ...mixedStorm, followersOfSix: 3 }],
  },
  {
    selects: (each) => each.testsFiles && !each.endsProcess,
    weight: 1,
    weightInStore: 12,
    styles: [diskStorm],
  },
];

/** Whatever its style, a seed has some outages of any length. */
const allScalesMs = [1, 10, 100, 1000, ordinaryOutageMsMax];

/**
 * One fault can hide another one's bug, so some seeds narrow their choice. A restart wipes out what has gone
 * wrong in memory, and a power loss damages a file before a kill gets its chance.
 */
type Focus = 'mixed' | 'no restarts' | 'one interruption';

/** The time for the workload, which often connects before its first operation and expects that to succeed. */
export const quietStartMs = 500;
const recoveryMs = 2000;

/** Returns the name that tells a fault from those with another effect. */
export const nameOf = ({ family, variant = family }: DisruptionRules): string => variant;

/** Whether `nemesis.heal()` ends the fault, along with all others of this sort. */
export const blocksLinks = (rules: DisruptionRules): boolean =>
  ['partition', 'stall', 'hold'].includes(nameOf(rules));

/** The arguments of `DisruptionRules.start`. */
interface Target {
  readonly victim: number;
  readonly targets: readonly number[];
  readonly peer?: number | undefined;
}

/** Starts and heals the default nemesis' faults in one run. */
export class Disruptor {
  readonly triggers: TriggerPicker;
  private readonly nemesis: Nemesis;
  private readonly random: RandomStream;
  /** A heavier fault tends to come earlier, and so is enabled in more seeds. */
  private readonly shuffled: readonly DisruptionRules[];
  private readonly enabledPercent: number;
  private readonly style: Style;
  private readonly focus: Focus;
  private readonly sameVictimPercent: number;
  private lastVictim = 0;

  constructor(nemesis: Nemesis, faults: readonly DisruptionRules[]) {
    this.nemesis = nemesis;
    this.random = nemesis.random;
    this.triggers = new TriggerPicker(nemesis);
    this.shuffled = shuffleWeighted(this.random, faults);
    this.enabledPercent = this.random.between(10, 100);
    this.style = this.random.pick(styles);
    this.focus = this.random.pick(['mixed', 'mixed', 'no restarts', 'one interruption']);
    this.sameVictimPercent = this.random.pick([0, 50, 95]);
  }

  /** Returns its rows of the table. `playOthers` plays the other strategies. */
  strategies(playOthers: (untilNs: number) => Script): TurnStrategy[] {
    const hasPrematureOutput = (rules: DisruptionRules): boolean =>
      this.triggers.hasPrematureOutput(rules.targets());
    const powerLosses = (): DisruptionRules[] =>
      this.possible().filter((each) => each.losesUnsynced && hasPrematureOutput(each));
    return [
      this.row(
        'outage',
        24,
        () => this.enabled().interruptions,
        (rules) => this.outage(rules),
      ),
      this.row(
        'degrade',
        30,
        () => this.enabled().conditions,
        (rules) => this.degrade(rules, playOthers),
      ),
      this.row('missing-sync', 8, powerLosses, (rules) => this.exposeMissingSync(rules)),
      ...storms.map((storm) => this.stormRow(storm)),
    ];
  }

  /** Returns a strategy that waits for a moment, and then runs `script` with one of the `faults`. */
  private row(
    name: string,
    weight: number,
    faults: () => DisruptionRules[],
    script: (rules: DisruptionRules) => Script,
  ): TurnStrategy {
    return { name, weight, applies: () => faults().length > 0, run: () => this.afterGap(faults, script) };
  }

  private stormRow(storm: StormRules): TurnStrategy {
    const faults = (): DisruptionRules[] =>
      this.possible().filter((each) => each.affinity && storm.selects(each));
    const weight = this.nemesis.internals.isStore() ? storm.weightInStore : storm.weight;
    const style = this.random.fork('storms').pick(storm.styles);
    return {
      ...this.row('storm', weight, faults, (first) => this.storm(style, first, faults())),
      needsRepetition: true,
    };
  }

  private *afterGap(faults: () => DisruptionRules[], script: (rules: DisruptionRules) => Script): Script {
    yield* this.triggers.sleep(this.random.between(50, this.style.gapMs));
    const rules = this.pick(faults());
    if (rules !== undefined) yield* script(rules);
  }

  /** Starts a condition, and perhaps a second one. Other strategies are played while they last. */
  private *degrade(first: DisruptionRules, playOthers: (untilNs: number) => Script): Script {
    const { random, nemesis } = this;
    const conditions = new Set([first, this.pickNext(this.enabled().conditions, first)]);
    const heals = [...conditions].map((rules) => this.start(rules, this.targetAt(rules, null)));
    const endNs = nemesis.nowNs + random.between(100, random.pick([1000, 4000, 8000])) * nsPerMs;
    yield* playOthers(endNs);
    for (const heal of heals) heal();
  }

  /**
   * Hits one machine again and again, at its sites or at the steps of its recovery, often under a condition
   * and along with the services' own operations. Whatever an error path leaks or leaves behind adds up.
   */
  private *storm(style: StormStyle, first: DisruptionRules, faults: readonly DisruptionRules[]): Script {
    const { nemesis, random, triggers } = this;
    const victim = this.drawVictim(first.targets());
    const others = this.possible().filter((each) => each.affinity === undefined && style.allows(each));
    const conditions = others.filter(({ family }) => family !== 'service');
    const healCondition = this.startNear(random.chance(2, 3) ? this.pick(conditions) : undefined, victim);
    const operations = random.chance(2, 3) ? others.filter(({ family }) => family === 'service') : [];
    const downMs = random.pick(style.downMs);
    const gapMs = style.drawGapMs(random);
    for (let left = random.between(5, 20), follows = false; left > 0; left--) {
      const rules = this.pick(faults.filter((each) => each.targets().includes(victim)));
      if (rules === undefined) break;
      let boundary: Boundary | null = null;
      if (!follows) {
        yield* triggers.sleep(random.between(20, gapMs));
        boundary = yield* rules.isInstant
          ? triggers.untilMessage(victim, random.below(10), style.messageWaitMs ?? gapMs)
          : triggers.untilSite(victim, [victim], rules.affinity as Affinity);
      } else if (style.recoveryWaitMs > 0)
        boundary = yield* triggers.untilRecovery([victim], style.recoveryWaitMs);
      const peer = boundary === null ? undefined : peerAt(nemesis, boundary);
      const heal = this.start(rules, { victim, targets: rules.targets(), peer });
      const healOperation = this.startNear(this.pick(operations), victim);
      yield* triggers.sleep(rules.isInstant ? 1 : random.between(1, downMs));
      heal();
      healOperation();
      follows = random.chance(style.followersOfSix, 6);
    }
    // Leave the last boundary, so that it does not become the trigger of the repair.
    yield* triggers.sleep(1);
    healCondition();
  }

  /** Starts a fault on `victim`, now or at one of its sites. Returns a function that heals it. */
  *startSoon(rules: DisruptionRules, victim: number): Script<() => unknown> {
    const { nemesis, triggers } = this;
    const hasTime = nemesis.internals.faultsEndNs - nemesis.nowNs > (staleMs + 1) * nsPerMs;
    const affinity = hasTime && this.random.chance(1, 2) ? rules.affinity : undefined;
    const boundary = affinity ? yield* triggers.untilSite(victim, [victim], affinity) : null;
    const peer = boundary === null ? undefined : peerAt(this.nemesis, boundary);
    const heal = this.start(rules, { victim, targets: rules.targets(), peer });
    // Leave the boundary, so that it does not become the trigger of the next fault.
    yield* triggers.sleep(1);
    return heal;
  }

  /** Starts a fault, if possible on the machine that passes a boundary. Returns a function that heals it. */
  startAt(rules: DisruptionRules, boundary: Boundary): () => unknown {
    return this.startNear(rules, boundary.machine, peerAt(this.nemesis, boundary));
  }

  /** Injects any fault that can be healed, if possible on `victim`. Returns a function that heals it. */
  startAny(victim: number): () => unknown {
    return this.startNear(this.pick(this.possible().filter(({ isPermanent }) => !isPermanent)), victim);
  }

  /** Starts a fault on `victim`, or on another machine if that is no target of it. */
  private startNear(rules: DisruptionRules | undefined, victim: number, peer?: number): () => unknown {
    if (rules === undefined) return () => undefined;
    const targets = rules.targets();
    return this.start(rules, {
      victim: targets.includes(victim) ? victim : this.drawVictim(targets),
      targets,
      peer,
    });
  }

  /**
   * Heals an outage of `victim`. Sometimes another fault comes just before, as when an operator restarts a
   * process that hangs, or a server compacts its history while a client is away.
   */
  *end(heal: () => unknown, victim: number): Script {
    const { random, triggers } = this;
    const healLast = random.chance(1, 4) ? this.startAny(victim) : undefined;
    if (healLast !== undefined) yield* triggers.sleep(random.between(1, 100));
    heal();
    healLast?.();
  }

  /** Interrupts machines other than `victim`, with faults whose repair does not end the `active` one. */
  *interruptOthers(active: DisruptionRules, victim: number): Script {
    const faults = this.enabled()
      .interruptions.filter((each) => !(blocksLinks(each) && blocksLinks(active)))
      .map((each) => ({ ...each, targets: () => each.targets().filter((machine) => machine !== victim) }));
    yield* this.outage(this.pick(faults), faults);
  }

  /** Injects a fault that nothing heals as the last one, so that no restart can end a hang that it causes. */
  *forgetAtEnd(): Script {
    const { nemesis } = this;
    yield* nemesis.sleep(Math.max(1, (nemesis.internals.faultsEndNs - nemesis.nowNs) / nsPerMs - 1));
    const rules = this.possible().find(({ isPermanent }) => isPermanent);
    if (rules !== undefined) this.start(rules, this.targetAt(rules, null));
  }

  /** Makes the network forget a connection between two machines, if the scenario allows that. */
  forgetBetween(machine: number, peer: number): void {
    const rules = this.possible().find(({ isPermanent }) => isPermanent);
    if (rules?.targets().includes(machine) === true) this.startNear(rules, machine, peer);
    else if (rules?.targets().includes(peer) === true) this.startNear(rules, peer, machine);
  }

  /** Returns the faults that have a target now, whether or not this seed enables them. */
  possible(): DisruptionRules[] {
    return this.shuffled.filter((each) => each.targets().length > 0);
  }

  /** Returns this seed's faults. They change as machines begin to use their disks and TCP. */
  private enabled(): { interruptions: DisruptionRules[]; conditions: DisruptionRules[] } {
    const { focus, enabledPercent } = this;
    const subsetOf = (faults: DisruptionRules[]): DisruptionRules[] =>
      faults.slice(0, Math.ceil((faults.length * enabledPercent) / 100));
    const possible = this.possible();
    const conditions = subsetOf(possible.filter((each) => each.affinity === undefined));
    const all = possible.filter((each) => each.affinity !== undefined);
    const survivable = all.filter((each) => each.endsProcess !== true);
    const subset = subsetOf(focus === 'no restarts' && survivable.length > 0 ? survivable : all);
    const interruptions = focus === 'one interruption' ? all.slice(0, 1) : subset;
    // A program that hangs early would show no other bug, and a later restart would hide the hang.
    const isLate = 2 * this.nemesis.nowNs > this.nemesis.internals.faultsEndNs;
    return { interruptions: interruptions.filter((each) => isLate || each.isPermanent !== true), conditions };
  }

  /** Injects one interruption, and perhaps more while the system reacts to it and recovers from it. */
  *outage(rules = this.pick(this.enabled().interruptions), others = this.enabled().interruptions): Script {
    if (rules === undefined) return;
    const target = this.targetAt(rules, yield* this.untilSite(rules));
    if (target !== null) yield* this.interruptAt(rules, target, others);
  }

  /** Injects an interruption now, and perhaps more of `interruptions` during the recovery from it. */
  private *interruptAt(
    first: DisruptionRules,
    firstTarget: Target,
    interruptions: readonly DisruptionRules[],
  ): Script {
    const { triggers, random, style } = this;
    let rules = first;
    let target: Target | null = firstTarget;
    while (target !== null) {
      const downMs: number = yield* this.startAndHeal(rules, target, interruptions);
      if (!random.chance(style.repeatPercent, 100)) return;
      rules = this.pickNext(interruptions, rules);
      const boundary: Boundary | null = yield* triggers.untilRecovery(
        rules.targets(),
        Math.min(recoveryMs, 300 + 2 * downMs),
      );
      target = boundary && this.targetAt(rules, boundary);
    }
  }

  /** Starts a fault, waits and heals it. Returns how long it lasted, in ms. */
  private *startAndHeal(
    rules: DisruptionRules,
    target: Target,
    interruptions: readonly DisruptionRules[],
  ): Script<number> {
    const { triggers, random, nemesis, style } = this;
    const heals = [this.start(rules, target)];
    if (rules.isInstant === true) return 0;
    const usualMs = rules.needsTime === true ? style.stallMs : style.downMs;
    const limitMs = random.pick(random.chance(1, 6) ? allScalesMs : usualMs);
    const sizedMs = random.chance(1, 3)
      ? drawOrdinaryOutageMs(random, nemesis.internals.timeouts.allMs, 2 * limitMs)
      : null;
    const downMs = sizedMs ?? random.between(Math.ceil(limitMs / 5), limitMs);
    const endNs = nemesis.nowNs + downMs * nsPerMs;
    if (random.chance(1, 3)) {
      // Overlap two faults. The second one lands at once, or as a client fails over.
      const second = this.pickNext(interruptions, rules);
      const isAtOnce = random.chance(1, 2);
      const failover = isAtOnce ? null : yield* triggers.untilRecovery(second.targets(), downMs);
      if (isAtOnce || failover !== null) heals.push(this.start(second, this.targetAt(second, failover)));
    }
    yield* triggers.sleep(Math.max(1, (endNs - nemesis.nowNs) / nsPerMs));
    yield* this.end(() => heals.forEach((heal) => heal()), target.victim);
    return downMs;
  }

  /** Cuts the power right after an output that follows an unsynced write. */
  private *exposeMissingSync(powerLoss: DisruptionRules): Script {
    const { triggers, random } = this;
    const targets = powerLoss.targets();
    const output = yield* triggers.untilPrematureOutput(targets);
    if (output === null) return;
    const restart = this.start(powerLoss, { victim: output.machine, targets });
    // Restart soon, before later writes hide the loss.
    yield* triggers.sleep(random.between(1, random.pick([10, 10, 300])));
    restart();
  }

  private *untilSite(rules: DisruptionRules): Script<Boundary | null> {
    const targets = rules.targets();
    if (rules.affinity === undefined || targets.length === 0) return null;
    if (!this.random.chance(this.style.triggeredPercent, 100)) return null;
    return yield* this.triggers.untilSite(this.drawVictim(targets), targets, rules.affinity);
  }

  /** Picks one of the faults by weight. */
  pick(faults: readonly DisruptionRules[]): DisruptionRules | undefined {
    return pickWeighted(this.random, faults, ({ weight = 1 }) => weight);
  }

  /** Recovery code often fails on the very fault that it recovers from, so that fault is favoured. */
  private pickNext(faults: readonly DisruptionRules[], previous: DisruptionRules): DisruptionRules {
    return this.random.chance(1, 2) ? previous : (this.pick(faults) ?? previous);
  }

  /**
   * Picks a fault's victim, or returns null if it has no target now. At a boundary, that is usually the
   * machine that passes it, and otherwise the peer or any target.
   */
  private targetAt(rules: DisruptionRules, boundary: Boundary | null): Target | null {
    const { random } = this;
    const targets = rules.targets();
    if (targets.length === 0) return null;
    if (boundary === null) return { victim: this.drawVictim(targets), targets };
    const { machine } = boundary;
    const peer = peerAt(this.nemesis, boundary);
    if (random.chance(3, 4)) return { victim: machine, targets, peer };
    const victim =
      peer !== undefined && targets.includes(peer) && random.chance(2, 3) ? peer : random.pick(targets);
    return { victim, targets, peer: victim === machine ? peer : machine };
  }

  /**
   * Picks the machine to target. Faults combine mostly on one machine, so this often keeps the last one. Else
   * it favours machines that run ordinary programs, and after those, leaders.
   */
  private drawVictim(targets: readonly number[]): number {
    const { nemesis, random, lastVictim } = this;
    if (targets.includes(lastVictim) && random.chance(this.sameVictimPercent, 100)) return lastVictim;
    const applications = targets.filter((each) => isApplication(nemesis, each));
    if (applications.length > 0 && random.chance(2, 3)) return random.pick(applications);
    const leaders = targets.filter((each) => nemesis.believesItLeads(each));
    return random.pick(leaders.length > 0 && random.chance(1, 2) ? leaders : targets);
  }

  private start(rules: DisruptionRules, target: Target | null): () => unknown {
    if (target === null) return () => undefined;
    const { victim, targets, peer } = target;
    this.lastVictim = victim;
    return rules.start(this.nemesis, victim, targets, peer);
  }
}

/** Returns the other end of a boundary's network I/O, if it has one. */
export function peerAt(nemesis: Nemesis, { target }: Boundary): number | undefined {
  return [...nemesis.machines(), ...nemesis.clientEndpoints].find(
    (each) => nemesis.lane(each).name === target,
  );
}

/**
 * Whether the machine runs an ordinary program, as opposed to a replica with leader and follower roles. Such
 * a program is usually the code under test.
 */
export function isApplication(nemesis: Nemesis, machine: number): boolean {
  return nemesis.lane(machine).kind === 'machine';
}
