/**
 * The plan by which a seed of the default nemesis plays foreground strategies (strategy.ts). A mix of all
 * strategies finds shallow bugs soonest. A deep bug often needs the same attack dozens of times, with no
 * restart in between that wipes out the damage. Consecutive seeds cycle through the plans, so that even a
 * small test has each.
 */
import { nsPerMs } from '../../../core/limits.ts';
import type { Script } from '../../world/script.ts';
import type { Nemesis } from '../nemesis.ts';
import { type Strategy, type TurnStrategy, withDeadline } from '../strategy.ts';
import { pickWeighted } from './trigger_picker.ts';

/** The shape of one seed's fault phase. */
export interface SeedPlan {
  /** The numbers of strategies that are played, one of which is picked (default: all strategies). */
  readonly strategyCounts?: readonly number[];
  /** Set if it prefers the strategies with `needsRepetition`. */
  readonly prefersRepetition?: true;
  readonly hasLongOutage?: true;
  /** Set if a NAT forgets a connection at the very end. */
  readonly forgetsAtEnd?: true;
  /**
   * The groups whose leaders are attacked (role_faults.ts), which leaves less time for the ordinary faults.
   * With `programs`, that is only a group of the user's programs that is the only target.
   */
  readonly attacks?: 'any group' | 'programs';
  /** The most steps at rare moments with which it ends (rare_moments.ts, default 0). */
  readonly lastSteps?: number;
  /** Set if its recovery starts with a bare majority. That would cure the harm of a last fault. */
  readonly checksMajority?: true;
}

/** By the seed's number. */
const plans: readonly SeedPlan[] = [
  { strategyCounts: [1, 2], forgetsAtEnd: true, attacks: 'programs', lastSteps: 4 },
  { attacks: 'any group', lastSteps: 2 },
  { strategyCounts: [2, 3, 4], hasLongOutage: true, attacks: 'programs', checksMajority: true },
  { strategyCounts: [1, 2], prefersRepetition: true, checksMajority: true },
  // Neither last steps nor a majority check follow, because both would cure what the last attack has done.
  { strategyCounts: [1], prefersRepetition: true, attacks: 'any group' },
  { hasLongOutage: true, attacks: 'any group', checksMajority: true },
];

/** The number of seeds after which the plans repeat. */
export const planCount: number = plans.length;

/** Returns the plan of the seed with this number. */
export function planOf(seedNumber: number): SeedPlan {
  return plans[seedNumber % plans.length] as SeedPlan;
}

/** The longest wait for a seed's first choice to apply, which may need an election. */
const firstChoiceWaitMs = 2500;
/** The time between two looks for a strategy that applies. */
const pollMs = 100;

const applies = (row: TurnStrategy): boolean => row.applies?.() ?? true;

/** Picks and plays the foreground strategies of one run. */
export class ForegroundPlayer {
  private readonly nemesis: Nemesis;
  private readonly sleep: (ms: number) => Script;
  private readonly startNs: number;
  private readonly deadlineNs: () => number;
  /** The strategies in this seed's order of preference. The first `count` that apply are played. */
  private readonly ranked: readonly TurnStrategy[];
  private count: number;
  /** The strategies that are being played. There are several if one of them plays others. */
  private readonly playing = new Set<TurnStrategy>();

  /** `sleep` passes the time while no strategy applies. A play is cut short at `deadlineNs`. */
  constructor(
    nemesis: Nemesis,
    table: readonly Strategy[],
    plan: SeedPlan,
    sleep: (ms: number) => Script,
    deadlineNs: () => number,
  ) {
    const ranked = nemesis.internals.strategies.rank(table, nemesis.random.fork('strategies'));
    const preferred = ranked.filter((row) => plan.prefersRepetition && row.needsRepetition);
    this.nemesis = nemesis;
    this.sleep = sleep;
    this.startNs = nemesis.nowNs;
    this.deadlineNs = deadlineNs;
    this.ranked = [...new Set([...preferred, ...ranked])];
    this.count = nemesis.random.pick(plan.strategyCounts ?? [Infinity]);
  }

  /** Gives the strategy that this seed repeats some time to apply, so that no other takes its place. */
  *awaitFirstChoice(): Script {
    const {
      nemesis,
      ranked: [first],
    } = this;
    if (this.count === Infinity || first?.needsRepetition !== true) return;
    const limitMs = Math.min(
      firstChoiceWaitMs,
      (nemesis.internals.faultsEndNs - nemesis.nowNs) / nsPerMs / 8,
    );
    for (let waitedMs = 0; waitedMs < limitMs && !applies(first); waitedMs += pollMs)
      yield* this.sleep(pollMs);
  }

  /** Plays strategies until one ends after `untilNs`, or until the deadline. */
  *play(untilNs = Infinity): Script {
    while (this.nemesis.nowNs < Math.min(untilNs, this.deadlineNs())) yield* this.playOne();
  }

  /** Whether half of the fault phase has passed, and no strategy has injected a fault. */
  private get isFruitless(): boolean {
    const { nowNs, internals } = this.nemesis;
    const isLate = nowNs - this.startNs > internals.faultsEndNs - nowNs;
    return isLate && !this.ranked.some(({ name }) => internals.strategies.used.has(name));
  }

  private *playOne(): Script {
    const { nemesis, playing } = this;
    // A strategy can apply and yet wait in vain, as for a message on an idle connection.
    if (this.isFruitless) this.count = Infinity;
    const enabled = this.ranked.filter(applies).slice(0, this.count);
    const row = pickWeighted(nemesis.random, enabled, (each) => (playing.has(each) ? 0 : each.weight));
    if (row === undefined) return yield* this.sleep(pollMs);
    playing.add(row);
    yield* nemesis.internals.strategies.play(
      row,
      withDeadline(row.run(), () => this.deadlineNs() - nemesis.nowNs),
    );
    playing.delete(row);
    // Leave the strategy's last boundary, so that it does not become the trigger of the next fault.
    yield* this.sleep(1);
  }
}
