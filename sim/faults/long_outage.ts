/**
 * The long outage of every third seed. It is sized by the programs' timeouts (outage_length.ts), and makes
 * the fault phase last as long as it needs:
 *
 *     other strategies   |-----------------|
 *     outage                               |---------- 35 s ----------|
 *     extension                            |------------------------------- and 30 s more --|
 *     fault phase        |------- durationMs -------| . . . . . . . . . . . . . . . . . . . | recovery
 *
 * Virtual time is cheap only while the programs are idle, so the extension has a budget of events. On average
 * that is the work of one ordinary run, which makes it a quarter of a test's work. Equal budgets would cut
 * every outage of a busy program short, so one outage in four gets most of their sum.
 */
import { nsPerMs } from '../../core/limits.ts';
import type { Script } from '../world/script.ts';
import type { DisruptionRules, Disruptor } from './disruptor.ts';
import type { Nemesis } from './nemesis.ts';
import { drawLongOutageMs, ordinaryOutageMsMax } from './outage_length.ts';
import { withDeadline } from './strategy.ts';

/** The strategy of the outage itself. */
export const longOutage = { name: 'long-outage' };
/** The strategy that interrupts the other machines meanwhile. */
export const duringLongOutage = { name: 'fault-in-long-outage' };

/**
 * Successive outages cycle through the fault families, by what a client sees: refused connections, silence
 * that ends, or silence and then a server that has forgotten it.
 */
const familyCycle: readonly (readonly string[])[] = [
  ['kill', 'stop'],
  ['pause', 'partition', 'connection'],
  ['kill', 'stop'],
  ['pause', 'partition', 'connection'],
  ['crash'],
];
/** They cycle through these budgets too, in percent of the events of an ordinary fault phase. */
const budgetCycle = [40, 40, 350, 40];
/** The events that an ordinary fault phase counts as at least. Starting the processes costs that much. */
const phaseEventsMin = 5000;
/** The length that it counts as at least. */
const phaseNsMin = 12_000 * nsPerMs;
/** The longest time before the first outage, and the time between two, which only a long run reaches. */
const gapNs = 60_000 * nsPerMs;
/** The longest backoff that programs commonly have. */
const backoffMsMax = 30_000;
/** The time between two looks at the budget. */
const budgetPollMs = 250;

/** The long outages of one run. */
export class LongOutages {
  /** The start of the next one. */
  dueNs: number;
  private readonly nemesis: Nemesis;
  private readonly disruptor: Disruptor;
  private readonly pace: 'normal' | 'slow';
  /** The number of the next outage, counted over consecutive seeds. */
  private ordinal: number;

  /** `mayDelayClients` says whether the scenario allows faults that delay every client's requests. */
  constructor(nemesis: Nemesis, disruptor: Disruptor, mayDelayClients: boolean) {
    const { pairs, faultsEndNs } = nemesis.internals;
    this.nemesis = nemesis;
    this.disruptor = disruptor;
    this.pace = mayDelayClients && nemesis.clientCount > 0 ? 'slow' : 'normal';
    this.ordinal = Math.floor(pairs.seedNumber / 3);
    const leftNs = Math.min(faultsEndNs - nemesis.nowNs, gapNs);
    this.dueNs = nemesis.nowNs + Math.floor((leftNs * nemesis.random.between(40, 65)) / 100);
  }

  /** Whether a program could notice the length: it has connections, or a slow timer. */
  get wouldMatter(): boolean {
    const { usesTcp, internals } = this.nemesis;
    return usesTcp || 2 * internals.timeouts.longestMs > ordinaryOutageMsMax;
  }

  /** Injects the outage that is due, and gives the programs time to get back to work. */
  *run(): Script {
    const { nemesis, disruptor } = this;
    const { random, internals } = nemesis;
    const rules = this.drawFault();
    const budget = this.eventBudget();
    this.ordinal++;
    this.dueNs = Infinity;
    if (rules === undefined) return;
    const victim = this.drawVictim(rules);
    const heal = yield* disruptor.startSoon(rules, victim);
    const [startNs, firstEvent] = [nemesis.nowNs, internals.eventCount];
    const plannedMs = drawLongOutageMs(random, internals.timeouts.allMs);
    nemesis.extendFaults(plannedMs + Math.min(plannedMs, backoffMsMax), this.pace);
    const endNs = startNs + plannedMs * nsPerMs;
    // A fifth of the budget is kept for the time after the outage.
    const lastEvent = firstEvent + Math.floor((4 * budget) / 5);
    const leftNs = (): number => (internals.eventCount < lastEvent ? endNs - nemesis.nowNs : 0);
    for (let left = random.pick([0, 0, 2, 6]); left > 0 && leftNs() > 0; left--)
      yield* internals.strategies.play(
        duringLongOutage,
        withDeadline(disruptor.interruptOthers(rules, victim), leftNs),
      );
    yield* this.sleepUntil(endNs, lastEvent);
    heal();
    // The programs back off for about as long as the outage has lasted. They must then get work again,
    // because a liveness property may hold trivially without it.
    const afterMs = Math.min(Math.ceil((nemesis.nowNs - startNs) / nsPerMs), backoffMsMax);
    if (nemesis.nowNs < endNs) nemesis.extendFaults(afterMs, this.pace);
    const afterNs = nemesis.nowNs + afterMs * nsPerMs;
    // A further fault tests the recovery, but it can also end a hang that the outage has caused.
    if (random.chance(1, 3)) yield* disruptor.outage();
    yield* disruptor.triggers.sleep(1);
    yield* this.sleepUntil(afterNs, firstEvent + budget);
    if (nemesis.nowNs + 1000 * nsPerMs < afterNs) nemesis.extendFaults(1000, 'normal');
    yield* disruptor.triggers.sleep(1000);
    this.dueNs = nemesis.nowNs + gapNs;
  }

  /** Returns the events that the next outage may take, including those that the run would have anyway. */
  private eventBudget(): number {
    const {
      nowNs,
      internals: { eventCount, faultsEndNs },
    } = this.nemesis;
    const phaseEvents = Math.floor(eventCount * (faultsEndNs / nowNs));
    const percent = budgetCycle[this.ordinal % budgetCycle.length] as number;
    // A test of a few seconds must still afford to outlast a common timeout.
    const unitEvents = Math.max(phaseEventsMin, phaseEvents, Math.floor(eventCount * (phaseNsMin / nowNs)));
    return phaseEvents - eventCount + Math.floor((unitEvents * percent) / 100);
  }

  /** Sleeps until `endNs`, or until the run has had `lastEvent` events. */
  private *sleepUntil(endNs: number, lastEvent: number): Script {
    const { nemesis } = this;
    while (nemesis.nowNs < endNs && nemesis.internals.eventCount < lastEvent)
      yield* this.disruptor.triggers.sleep(Math.min(budgetPollMs, (endNs - nemesis.nowNs) / nsPerMs));
  }

  /** Picks a fault of the next families in the cycle that have one. */
  private drawFault(): DisruptionRules | undefined {
    const first = this.ordinal % familyCycle.length;
    const lasting = this.disruptor.possible().filter(({ isInstant }) => isInstant !== true);
    const candidates = [...familyCycle.slice(first), ...familyCycle.slice(0, first)].map((families) =>
      lasting.filter(({ family }) => families.includes(family)),
    );
    return this.disruptor.pick(candidates.find(({ length }) => length > 0) ?? []);
  }

  /** Prefers a server. A process that has ended has no timers left, but those of its clients run out. */
  private drawVictim({ targets, endsProcess }: DisruptionRules): number {
    const { random, internals } = this.nemesis;
    const servers = [...internals.tcp.everBound.values()]
      .map(({ machine }) => machine)
      .filter((each) => targets().includes(each));
    return random.pick(servers.length > 0 && (endsProcess ?? random.chance(1, 2)) ? servers : targets());
  }
}
