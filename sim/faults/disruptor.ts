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
 * While a strategy waits to begin, a pair of site and fault that is dealt to this seed is tried as soon as
 * its site comes up (pair_coverage.ts).
 */
import { nsPerMs } from '../../core/limits.ts';
import type { Boundary } from '../world/boundaries.ts';
import type { RandomStream } from '../world/random.ts';
import type { Script } from '../world/script.ts';
import { type Affinity, attractionOf, staleMs, TriggerPicker, pickWeighted } from './trigger_picker.ts';
import type { Nemesis } from './nemesis.ts';
import { drawOrdinaryOutageMs, ordinaryOutageMsMax } from './outage_length.ts';
import type { SeedPlan } from './seed_plan.ts';
import { shuffleWeighted, type TurnStrategy } from './strategy.ts';
import type { Pair } from './pair_coverage.ts';

/** A fault that the default nemesis can start and later heal. */
export interface DisruptionRules {
  /** The fault family. It also names the fault in a pair, unless it has a `variant`. */
  readonly family: string;
  /** Set if its effect differs so much from the others of its family that each site should meet it too. */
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
  /** Set if it drops the victim's unsynced writes, and so can expose a missing fsync. */
  readonly losesUnsynced?: true;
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
const briefStyle: Style = {
  triggeredPercent: 95,
  repeatPercent: 40,
  gapMs: 600,
  downMs: [10, 10, 50, 300],
  stallMs: [100, 1000, 2500],
};
const denseStyle: Style = { ...briefStyle, gapMs: 200, stallMs: [100, 300, 1500] };
const styles: readonly Style[] = [
  briefStyle,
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

/**
 * One fault can hide another one's bug, so some seeds narrow their choice. A restart wipes out what has gone
 * wrong in memory, and a power loss damages a file before a kill gets its chance.
 */
type Focus = 'mixed' | 'no restarts' | 'one interruption';

const quietStartMs = 500;
const recoveryMs = 2000;
/** The shortest wait for a due pair after a fault, because the recovery has sites of its own. */
const recoveryGapMs = 300;
/** The most dealt pairs that a run goes for, so that a program with many sites gets random faults too. */
const dealtPairsMax = 16;
/** The most that it tries in a row, so that the other strategies get turns before the run is over. */
const pairsInRowMax = 5;

const nameOf = ({ family, variant = family }: DisruptionRules): string => variant;

/** Whether the fault's repair heals all links and connections. */
const healsNetwork = ({ family, isInstant }: DisruptionRules): boolean =>
  family === 'partition' || (family === 'connection' && !isInstant);

/** The arguments of `DisruptionRules.start`. */
interface Target {
  readonly victim: number;
  readonly targets: readonly number[];
  readonly peer?: number | undefined;
  /** The pair that counts as tried if the fault is injected. */
  readonly pair?: Pair | undefined;
}

/** The strategy that tries this seed's pairs of site and fault. */
export const untriedSite = { name: 'untried-site' };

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
  private dealtPairsLeft: number;

  constructor(nemesis: Nemesis, faults: readonly DisruptionRules[], { isDense }: SeedPlan) {
    this.nemesis = nemesis;
    this.random = nemesis.random;
    this.triggers = new TriggerPicker(nemesis, (machine, kind) => [
      ...new Set(faults.filter((each) => this.canLand(each, machine, kind)).map(nameOf)),
    ]);
    this.shuffled = shuffleWeighted(this.random, faults);
    this.enabledPercent = this.random.between(10, 100);
    this.style = isDense ? denseStyle : this.random.pick(styles);
    this.focus = this.random.pick(['mixed', 'mixed', 'no restarts', 'one interruption']);
    this.dealtPairsLeft = nemesis.internals.strategies.isSelected(untriedSite) ? dealtPairsMax : 0;
  }

  /** Returns its rows of the table. `playTurns` gives turns to the other strategies. */
  strategies(playTurns: (untilNs: number) => Script): TurnStrategy[] {
    const hasPrematureOutput = (rules: DisruptionRules): boolean =>
      this.triggers.hasPrematureOutput(rules.targets());
    const brief = (): DisruptionRules[] => this.enabled().interruptions.filter((each) => !each.needsTime);
    const powerLosses = (): DisruptionRules[] =>
      this.possible().filter((each) => each.losesUnsynced && hasPrematureOutput(each));
    const breaks = (): DisruptionRules[] =>
      this.possible().filter((each) => each.isInstant && !each.isPermanent);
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
        (rules) => this.degrade(rules, playTurns),
      ),
      this.row('flap', 5, brief, (rules) => this.flap(rules)),
      this.row('missing-sync', 8, powerLosses, (rules) => this.exposeMissingSync(rules)),
      { ...this.row('connection-storm', 3, breaks, () => this.storm(breaks())), needsRepetition: true },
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

  private *afterGap(faults: () => DisruptionRules[], script: (rules: DisruptionRules) => Script): Script {
    yield* this.gap(this.random.between(50, this.style.gapMs));
    const rules = this.pick(faults());
    if (rules !== undefined) yield* script(rules);
  }

  /** Waits for the workload, which often connects before its first operation and expects that to succeed. */
  awaitClients(): Script {
    return this.gap(quietStartMs, () => this.nemesis.internals.areClientsActive);
  }

  /** Starts a condition, and perhaps a second one. Other strategies take turns while they last. */
  private *degrade(first: DisruptionRules, playTurns: (untilNs: number) => Script): Script {
    const { random, nemesis } = this;
    const conditions = new Set([first, this.pickNext(this.enabled().conditions, first)]);
    const heals = [...conditions].map((rules) => this.start(rules, this.targetAt(rules, null)));
    const endNs = nemesis.nowNs + random.between(100, random.pick([1000, 4000, 8000])) * nsPerMs;
    yield* playTurns(endNs);
    for (const heal of heals) heal();
  }

  /**
   * Breaks one connection after another, each after a few messages. No process restarts, so whatever an error
   * path leaks adds up.
   */
  private *storm(faults: readonly DisruptionRules[]): Script {
    const { random, triggers } = this;
    for (let left = random.between(5, 20); left > 0; left--) {
      const rules = random.pick(faults);
      const victim = drawVictim(this.nemesis, rules.targets());
      const boundary = yield* triggers.untilMessage(victim, random.below(10));
      if (boundary === null) return;
      const pair = triggers.pairWith(nameOf(rules));
      this.start(rules, { victim, targets: rules.targets(), peer: this.peerAt(boundary), pair });
      yield* triggers.sleep(random.between(20, 250));
    }
  }

  /** Waits until `ms` have passed without a due pair, and tries the pairs that come up meanwhile. */
  private *gap(ms: number, mayInject = (): boolean => true): Script {
    const isAllowed = (): boolean => this.dealtPairsLeft > 0 && mayInject();
    for (let tried = 0; tried < pairsInRowMax; tried++) {
      const timeoutMs = tried === 0 ? ms : Math.max(ms, recoveryGapMs);
      const boundary = yield* this.triggers.untilDuePair(isAllowed, timeoutMs);
      if (boundary === null) return;
      yield* this.nemesis.internals.strategies.play(untriedSite, this.tryDuePair(boundary));
    }
  }

  /** Injects one of the faults that are due at the current boundary. */
  private *tryDuePair(boundary: Boundary): Script {
    const { triggers, random } = this;
    const { machine: victim, kind } = boundary;
    const fault = random.pick(triggers.dueFaults);
    const pair = triggers.pairWith(fault) as Pair;
    // Also if the fault turns out not to apply, as a reset without a connection.
    pair.isDue = false;
    this.dealtPairsLeft--;
    const rules = this.pick(
      this.shuffled.filter((each) => nameOf(each) === fault && this.canLand(each, victim, kind)),
    );
    if (rules === undefined) return;
    const target = { victim, targets: rules.targets(), peer: this.peerAt(boundary), pair };
    if (rules.affinity !== undefined)
      return yield* this.interruptAt(rules, target, [rules, ...this.enabled().interruptions], briefStyle);
    const heal = this.start(rules, target);
    yield* triggers.sleep(random.between(100, 1000));
    heal();
  }

  private canLand(rules: DisruptionRules, machine: number, kind: string): boolean {
    const affinity = rules.affinity ?? rules.startsAt;
    return (
      affinity !== undefined && attractionOf({ kind }, affinity) > 0 && rules.targets().includes(machine)
    );
  }

  /** Starts a fault on `victim`, now or at one of its sites. Returns a function that heals it. */
  *startSoon(rules: DisruptionRules, victim: number): Script<() => unknown> {
    const { nemesis, triggers } = this;
    const hasTime = nemesis.internals.faultsEndNs - nemesis.nowNs > (staleMs + 1) * nsPerMs;
    const affinity = hasTime && this.random.chance(1, 2) ? rules.affinity : undefined;
    const boundary = affinity ? yield* triggers.untilSite(victim, [victim], affinity) : null;
    const peer = boundary === null ? undefined : this.peerAt(boundary);
    const heal = this.start(rules, { victim, targets: rules.targets(), peer });
    // Leave the boundary, so that it does not become the trigger of the next fault.
    yield* triggers.sleep(1);
    return heal;
  }

  /** Interrupts a machine other than `victim`, with a fault whose repair does not end the `active` one. */
  *interruptOthers(active: DisruptionRules, victim: number): Script {
    const faults = this.enabled()
      .interruptions.filter((each) => !(healsNetwork(each) && healsNetwork(active)))
      .map((each) => ({ ...each, targets: () => each.targets().filter((machine) => machine !== victim) }));
    yield* this.triggers.sleep(this.random.between(50, 3000));
    yield* this.outage(this.pick(faults), faults);
    yield* this.triggers.sleep(1);
  }

  /** Injects a fault that nothing heals as the last one, so that no restart can end a hang that it causes. */
  *forgetAtEnd(): Script {
    const { nemesis } = this;
    yield* nemesis.sleep(Math.max(1, (nemesis.internals.faultsEndNs - nemesis.nowNs) / nsPerMs - 1));
    const rules = this.possible().find(({ isPermanent }) => isPermanent);
    if (rules !== undefined) this.start(rules, this.targetAt(rules, null));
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
    if (target !== null) yield* this.interruptAt(rules, target, others, this.style);
  }

  /** Injects an interruption now, and perhaps more of `interruptions` during the recovery from it. */
  private *interruptAt(
    first: DisruptionRules,
    firstTarget: Target,
    interruptions: readonly DisruptionRules[],
    style: Style,
  ): Script {
    const { triggers, random } = this;
    let rules = first;
    let target: Target | null = firstTarget;
    while (target !== null) {
      const downMs: number = yield* this.startAndHeal(rules, target, interruptions, style);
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
    style: Style,
  ): Script<number> {
    const { triggers, random, nemesis } = this;
    const heals = [this.start(rules, target)];
    if (rules.isInstant === true) return 0;
    const limitMs = random.pick(rules.needsTime === true ? style.stallMs : style.downMs);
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
    for (const heal of heals) heal();
    return downMs;
  }

  /**
   * Hits one machine again and again, each time at another step of its recovery, so that its backlog grows.
   */
  private *flap(rules: DisruptionRules): Script {
    const { triggers, random } = this;
    const first = this.targetAt(rules, yield* this.untilSite(rules));
    if (first === null) return;
    let target = first;
    for (let left = random.between(2, 6); ; left--) {
      const heal = this.start(rules, target);
      if (rules.isInstant !== true) yield* triggers.sleep(random.between(1, 100));
      heal();
      const boundary = left === 0 ? null : yield* triggers.untilRecovery([target.victim], recoveryMs);
      if (boundary === null) return;
      target = { ...target, peer: this.peerAt(boundary), pair: triggers.pairWith(nameOf(rules)) };
    }
  }

  /** Cuts the power right after an output that follows an unsynced write. */
  private *exposeMissingSync(powerLoss: DisruptionRules): Script {
    const { triggers, random } = this;
    const targets = powerLoss.targets();
    const output = yield* triggers.untilPrematureOutput(targets);
    if (output === null) return;
    const restart = this.start(powerLoss, {
      victim: output.machine,
      targets,
      pair: triggers.pairWith(nameOf(powerLoss)),
    });
    // Restart soon, before later writes hide the loss.
    yield* triggers.sleep(random.between(1, random.pick([10, 10, 300])));
    restart();
  }

  private *untilSite(rules: DisruptionRules): Script<Boundary | null> {
    const targets = rules.targets();
    if (rules.affinity === undefined || targets.length === 0) return null;
    if (!this.random.chance(this.style.triggeredPercent, 100)) return null;
    return yield* this.triggers.untilSite(drawVictim(this.nemesis, targets), targets, rules.affinity);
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
    const { nemesis, random } = this;
    const targets = rules.targets();
    if (targets.length === 0) return null;
    if (boundary === null) return { victim: drawVictim(nemesis, targets), targets };
    const { machine } = boundary;
    const peer = this.peerAt(boundary);
    if (random.chance(3, 4))
      return { victim: machine, targets, peer, pair: this.triggers.pairWith(nameOf(rules)) };
    const victim =
      peer !== undefined && targets.includes(peer) && random.chance(2, 3) ? peer : random.pick(targets);
    return { victim, targets, peer: victim === machine ? peer : machine };
  }

  private peerAt({ target }: Boundary): number | undefined {
    const { nemesis } = this;
    return [...nemesis.machines(), ...nemesis.clientEndpoints].find(
      (each) => nemesis.lane(each).name === target,
    );
  }

  private start(rules: DisruptionRules, target: Target | null): () => unknown {
    if (target === null) return () => undefined;
    const { record, pairs } = this.nemesis.internals;
    const { victim, targets, peer, pair } = target;
    const before = record.length;
    const heal = rules.start(this.nemesis, victim, targets, peer);
    if (pair !== undefined && record.length > before) pairs.markTried(pair);
    return heal;
  }
}

/**
 * Whether the machine runs an ordinary program, as opposed to a replica with leader and follower roles. Such
 * a program is usually the code under test.
 */
export function isApplication(nemesis: Nemesis, machine: number): boolean {
  return nemesis.lane(machine).kind === 'machine';
}

/**
 * Picks the machine to target at random. It favours machines that run ordinary programs, and after those,
 * leaders.
 */
function drawVictim(nemesis: Nemesis, targets: readonly number[]): number {
  const { random } = nemesis;
  const applications = targets.filter((each) => isApplication(nemesis, each));
  if (applications.length > 0 && random.chance(2, 3)) return random.pick(applications);
  const leaders = targets.filter((each) => nemesis.believesItLeads(each));
  return random.pick(leaders.length > 0 && random.chance(1, 2) ? leaders : targets);
}
