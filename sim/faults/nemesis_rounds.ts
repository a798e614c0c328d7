/**
 * The timing of the default nemesis. Each seed enables a random subset of the faults (swarm testing) and
 * draws a style. It then repeats one round:
 *
 *     conditions      |---------- slow disk, lossy links, ... ----------|
 *     interruptions      kill --- restart   reset   crash --- restart
 *                        ^                  ^       ^
 *                        at a site          during the recovery from the previous one
 *
 * A condition degrades the environment for as long as it lasts. An interruption does its harm at the moment
 * at which it lands, so it is often triggered by an I/O boundary (trigger_picker.ts).
 *
 * Two things take precedence over the random choice. A pair of site and fault that is dealt to this seed is
 * tried as soon as its site comes up between two interruptions (pair_coverage.ts). And every third seed has
 * one outage that is as long as the programs' timeouts (long_outage.ts).
 *
 * If a service has roles, some seeds replace most interruptions with attacks on those (role_faults.ts).
 */
import { nsPerMs } from '../../core/limits.ts';
import type { Boundary } from '../world/boundaries.ts';
import type { RandomStream } from '../world/random.ts';
import type { Script } from '../world/script.ts';
import { type Affinity, attractionOf, TriggerPicker, pickWeighted } from './trigger_picker.ts';
import type { Nemesis } from './nemesis.ts';
import { LongOutages } from './long_outage.ts';
import { drawLongOutageMs, drawOrdinaryOutageMs, ordinaryOutageMsMax } from './outage_length.ts';
import type { RoleFaults } from './role_faults.ts';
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
/** An attack on roles may take this long, and must not delay a long outage. */
const attackMs = 5000;
/** The shortest wait for a due pair after a fault, because the recovery has sites of its own. */
const recoveryGapMs = 300;
/** The most dealt pairs that a run goes for, so that a program with many sites gets random faults too. */
const dealtPairsMax = 16;

const nameOf = ({ family, variant = family }: DisruptionRules): string => variant;

/** The arguments of `DisruptionRules.start`. */
interface Target {
  readonly victim: number;
  readonly targets: readonly number[];
  readonly peer?: number | undefined;
  /** The pair that counts as tried if the fault is injected. */
  readonly pair?: Pair | undefined;
}

/** The default nemesis' rounds in one run. */
export class NemesisRounds<Rules extends DisruptionRules> {
  private readonly nemesis: Nemesis;
  private readonly random: RandomStream;
  private readonly triggers: TriggerPicker;
  private readonly targetsFor: (rules: Rules) => readonly number[];
  private readonly shuffled: readonly Rules[];
  private readonly enabledPercent: number;
  private readonly style: Style;
  private readonly focus: Focus;
  private dealtPairsLeft = dealtPairsMax;
  private readonly longOutages: LongOutages;
  private readonly roles: RoleFaults;

  /**
   * `targetsFor` returns the machines that a fault can target at the time of the call.
   * `mayDelayClients` is that of `LongOutages`.
   */
  constructor(
    nemesis: Nemesis,
    faults: readonly Rules[],
    targetsFor: (rules: Rules) => readonly number[],
    mayDelayClients: boolean,
    roles: RoleFaults,
  ) {
    this.roles = roles;
    this.nemesis = nemesis;
    this.random = nemesis.random;
    this.triggers = new TriggerPicker(nemesis, (machine, kind) => [
      ...new Set(faults.filter((each) => this.canLand(each, machine, kind)).map(nameOf)),
    ]);
    this.targetsFor = targetsFor;
    // A heavier fault tends to come earlier, and so is enabled in more seeds.
    const rankOf = ({ weight = 1 }: Rules): number =>
      Math.min(...Array.from({ length: weight }, () => this.random.below(1_000_000)));
    this.shuffled = faults
      .map((rules) => ({ rules, rank: rankOf(rules) }))
      .sort((a, b) => a.rank - b.rank)
      .map(({ rules }) => rules);
    this.enabledPercent = this.random.between(10, 100);
    this.style = this.random.pick(styles);
    this.focus = this.random.pick(['mixed', 'mixed', 'no restarts', 'one interruption']);
    this.longOutages = new LongOutages(nemesis, this.triggers, mayDelayClients);
  }

  /** Runs until the fault phase ends. */
  *run(): Script {
    const { triggers, random, nemesis } = this;
    // A workload often connects before its first operation, and does not expect that to fail.
    yield* this.gap(quietStartMs, () => nemesis.internals.areClientsActive);
    for (;;) {
      while (this.hasTimeToAttack && this.roles.isExclusive) {
        yield* this.roles.attack();
        yield* this.roles.settle();
      }
      yield* this.gap(random.between(50, this.style.gapMs));
      if (this.longOutages.isDue) yield* this.longOutage();
      const { interruptions, conditions } = this.enabled();
      const count = interruptions.length === 0 ? 2 : random.below(3);
      const picked = new Set(Array.from({ length: count }, () => this.pick(conditions)));
      const heals = [...picked].flatMap((rules) =>
        rules === undefined ? [] : this.start(rules, this.targetAt(rules, null)),
      );
      // A condition needs time to have an effect, with and without an interruption.
      const lastsMs = heals.length === 0 ? 0 : random.between(100, random.pick([1000, 4000, 8000]));
      const endNs = Math.min(nemesis.nowNs + lastsMs * nsPerMs, this.longOutages.dueNs);
      do {
        if (heals.length > 0) yield* triggers.sleep(random.between(50, this.style.gapMs));
        yield* this.interrupt(interruptions);
      } while (nemesis.nowNs < endNs);
      // Leave the boundary of the last interruption, so that it does not become the trigger of the repairs.
      yield* triggers.sleep(1);
      for (const heal of heals) heal();
    }
  }

  private get hasTimeToAttack(): boolean {
    const { nemesis, longOutages } = this;
    return nemesis.nowNs + attackMs * nsPerMs < longOutages.dueNs || !longOutages.wouldMatter;
  }

  /** Waits until `ms` have passed without a due pair, and tries the pairs that come up meanwhile. */
  private *gap(ms: number, mayInject = (): boolean => true): Script {
    const isAllowed = (): boolean => this.dealtPairsLeft > 0 && !this.longOutages.isDue && mayInject();
    for (let timeoutMs = ms; ; timeoutMs = Math.max(ms, recoveryGapMs)) {
      const boundary = yield* this.triggers.untilDuePair(isAllowed, timeoutMs);
      if (boundary === null) return;
      yield* this.tryDuePair(boundary);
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
    const target = { victim, targets: this.targetsFor(rules), peer: this.peerAt(boundary), pair };
    if (rules.affinity !== undefined)
      return yield* this.interruptAt(rules, target, [rules, ...this.enabled().interruptions], briefStyle);
    const heal = this.start(rules, target);
    yield* triggers.sleep(random.between(100, 1000));
    heal();
  }

  private canLand(rules: Rules, machine: number, kind: string): boolean {
    const affinity = rules.affinity ?? rules.startsAt;
    return (
      affinity !== undefined &&
      attractionOf({ kind }, affinity) > 0 &&
      this.targetsFor(rules).includes(machine)
    );
  }

  /** Injects one outage that is sized by the programs' timeouts, and perhaps a fault as they recover. */
  private *longOutage(): Script {
    const { nemesis, random, triggers, longOutages } = this;
    const lasting = this.shuffled.filter(
      (each) => each.isInstant !== true && this.targetsFor(each).length > 0,
    );
    const rules = this.pick(longOutages.takeTurn(lasting));
    if (rules?.affinity === undefined || !longOutages.wouldMatter) return;
    const targets = this.targetsFor(rules);
    const victim = longOutages.drawVictim(targets, rules.endsProcess === true);
    const isTriggered = random.chance(1, 2) && longOutages.hasTimeForTrigger;
    const boundary = isTriggered ? yield* triggers.untilSite(victim, [victim], rules.affinity) : null;
    const downMs = drawLongOutageMs(random, nemesis.internals.timeouts.allMs);
    const heal = this.start(rules, {
      victim,
      targets,
      peer: boundary === null ? undefined : this.peerAt(boundary),
    });
    const afterMs = yield* longOutages.wait(downMs);
    heal();
    // Further faults test the recovery, but they can also end a hang that the outage has caused.
    yield* random.chance(1, 3) ? this.gap(recoveryGapMs) : triggers.sleep(afterMs);
  }

  /** Returns this seed's faults. They change as machines begin to use their disks and TCP. */
  private enabled(): { interruptions: Rules[]; conditions: Rules[] } {
    const { focus, enabledPercent } = this;
    const subsetOf = (faults: Rules[]): Rules[] =>
      faults.slice(0, Math.ceil((faults.length * enabledPercent) / 100));
    const possible = this.shuffled.filter((each) => this.targetsFor(each).length > 0);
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
  private *interrupt(interruptions: readonly Rules[]): Script {
    const { random } = this;
    if (this.hasTimeToAttack && (yield* this.roles.attack())) return;
    const powerLoss = interruptions.find((each) => each.losesUnsynced);
    if (powerLoss !== undefined && random.chance(1, 3) && (yield* this.exposeMissingSync(powerLoss))) return;
    const rules = this.pick(interruptions);
    const target = rules === undefined ? null : this.targetAt(rules, yield* this.untilSite(rules));
    if (rules === undefined || target === null) return;
    if (rules.needsTime !== true && random.chance(1, 5)) yield* this.flap(rules, target);
    else yield* this.interruptAt(rules, target, interruptions, this.style);
  }

  /** Injects an interruption now, and perhaps more of `interruptions` during the recovery from it. */
  private *interruptAt(
    first: Rules,
    firstTarget: Target,
    interruptions: readonly Rules[],
    style: Style,
  ): Script {
    const { triggers, random } = this;
    let rules = first;
    let target: Target | null = firstTarget;
    while (target !== null) {
      const downMs: number = yield* this.outage(rules, target, interruptions, style);
      if (this.longOutages.isDue || !random.chance(style.repeatPercent, 100)) return;
      rules = this.pickNext(interruptions, rules);
      const boundary: Boundary | null = yield* triggers.untilRecovery(
        this.targetsFor(rules),
        Math.min(recoveryMs, 300 + 2 * downMs),
      );
      target = boundary && this.targetAt(rules, boundary);
    }
  }

  /** Starts a fault, waits and heals it. Returns how long it lasted, in ms. */
  private *outage(
    rules: Rules,
    target: Target,
    interruptions: readonly Rules[],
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
    const endNs = Math.min(nemesis.nowNs + downMs * nsPerMs, this.longOutages.dueNs + recoveryMs * nsPerMs);
    if (random.chance(1, 3)) {
      // Overlap two faults. The second one lands at once, or as a client fails over.
      const second = this.pickNext(interruptions, rules);
      const isAtOnce = random.chance(1, 2);
      const failover = isAtOnce ? null : yield* triggers.untilRecovery(this.targetsFor(second), downMs);
      if (isAtOnce || failover !== null) heals.push(this.start(second, this.targetAt(second, failover)));
    }
    yield* triggers.sleep(Math.max(1, (endNs - nemesis.nowNs) / nsPerMs));
    for (const heal of heals) heal();
    return downMs;
  }

  /**
   * Hits one machine again and again, each time at another step of its recovery, so that its backlog grows.
   */
  private *flap(rules: Rules, first: Target): Script {
    const { triggers, random } = this;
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

  /** Cuts the power right after an output that follows an unsynced write. Returns false if there is none. */
  private *exposeMissingSync(powerLoss: Rules): Script<boolean> {
    const { triggers, random } = this;
    const targets = this.targetsFor(powerLoss);
    const output = yield* triggers.untilPrematureOutput(targets);
    if (output === null) return false;
    const restart = this.start(powerLoss, {
      victim: output.machine,
      targets,
      pair: triggers.pairWith(nameOf(powerLoss)),
    });
    // Restart soon, before later writes hide the loss.
    yield* triggers.sleep(random.between(1, random.pick([10, 10, 300])));
    restart();
    return true;
  }

  private *untilSite(rules: Rules): Script<Boundary | null> {
    const targets = this.targetsFor(rules);
    if (rules.affinity === undefined || targets.length === 0) return null;
    if (!this.random.chance(this.style.triggeredPercent, 100)) return null;
    return yield* this.triggers.untilSite(drawVictim(this.nemesis, targets), targets, rules.affinity);
  }

  private pick(faults: readonly Rules[]): Rules | undefined {
    return pickWeighted(this.random, faults, ({ weight = 1 }) => weight);
  }

  /** Recovery code often fails on the very fault that it recovers from, so that fault is favoured. */
  private pickNext(faults: readonly Rules[], previous: Rules): Rules {
    return this.random.chance(1, 2) ? previous : (this.pick(faults) ?? previous);
  }

  /**
   * Picks a fault's victim, or returns null if it has no target now. At a boundary, that is usually the
   * machine that passes it, and otherwise the peer or any target.
   */
  private targetAt(rules: Rules, boundary: Boundary | null): Target | null {
    const { nemesis, random } = this;
    const targets = this.targetsFor(rules);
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

  private start(rules: Rules, target: Target | null): () => unknown {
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
