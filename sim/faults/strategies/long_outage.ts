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
 *
 * A slow heartbeat first shows in the extension. Its connection is then forgotten, which no earlier fault
 * could have done in silence (world/heartbeats.ts).
 */
import { nsPerMs } from '../../../core/limits.ts';
import type { Script } from '../../world/script.ts';
import type { TcpSocket } from '../../world/tcp_socket.ts';
import { type DisruptionRules, type Disruptor, nameOf } from './disruptor.ts';
import type { Nemesis } from '../nemesis.ts';
import { drawLongOutageMs, ordinaryOutageMsMax } from './outage_length.ts';
import { withDeadline } from '../strategy.ts';

/** The strategy of the outage itself. */
export const longOutage = { name: 'long-outage' };
/** The strategy that injects other faults meanwhile. One of them may end the outage. */
export const duringLongOutage = { name: 'fault-in-long-outage' };

interface Share {
  /** The budget, in percent of the events of an ordinary fault phase. */
  readonly eventsPercent: number;
  /** The length that the outage has even beyond its budget, in order to outlast a timeout of 30 s. */
  readonly guaranteedMs: number;
  /** The numbers of other faults meanwhile, one of which is picked. */
  readonly overlaps: readonly number[];
}

/**
 * Successive outages cycle through the faults, by what a client sees: refused connections, silence that
 * ends, silence and then a server that has forgotten it, or a server that accepts requests and hangs.
 */
const faultCycle: readonly (readonly string[])[] = [
  ['kill', 'stop'],
  ['pause', 'partition', 'stall', 'hold', 'hang'],
  ['kill', 'stop'],
  ['pause', 'partition', 'stall', 'hold', 'hang'],
  ['crash'],
  ['hang', 'fullDisk', 'diskError'],
  ['pause', 'partition', 'stall', 'hold', 'hang'],
];
/** They cycle through these shares of the work too. */
const smallShare: Share = { eventsPercent: 40, guaranteedMs: 0, overlaps: [0, 2, 6] };
// Another fault could restart the process whose timer is about to fire.
const largeShare: Share = { eventsPercent: 350, guaranteedMs: 36_000, overlaps: [0] };
const shareCycle = [smallShare, smallShare, largeShare, smallShare];
/** Even a guaranteed length ends after this many events, as when a program retries without any delay. */
const guaranteedEventsMax = 100_000;
/** The events that an ordinary fault phase counts as at least. Starting the processes costs that much. */
const phaseEventsMin = 5000;
/** The longest time before the first outage, and the time between two, which only a long run reaches. */
const gapNs = 60_000 * nsPerMs;
/** The time that the programs get after an outage, even if the budget is spent. */
const backoffMsMin = 2000;
/** The time between two looks at the budget. */
const budgetPollMs = 250;

/** Programs back off for about as long as an outage has lasted, and commonly for at most 30 s. */
const backoffAfter = (downMs: number): number => Math.min(downMs, 30_000);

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
    const { seedNumber, faultsEndNs } = nemesis.internals;
    this.nemesis = nemesis;
    this.disruptor = disruptor;
    this.pace = mayDelayClients && nemesis.clientCount > 0 ? 'slow' : 'normal';
    this.ordinal = Math.floor(seedNumber / 3);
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
    const { nemesis } = this;
    const rules = this.drawFault();
    const share = shareCycle[this.ordinal++ % shareCycle.length] as Share;
    if (rules !== undefined) {
      const budget = this.eventBudget(share);
      const lastEvent = nemesis.internals.eventCount + budget;
      const hadHeartbeat = this.monitored().length > 0;
      // A fifth of the budget is kept for the time after the outage.
      const downMs = yield* this.outage(rules, share, lastEvent - Math.floor(budget / 5));
      yield* this.awaitBackoff(downMs, lastEvent, !hadHeartbeat);
    }
    this.dueNs = nemesis.nowNs + gapNs;
  }

  /** Starts the fault, and heals it in time or at the run's event `lastEvent`. Returns its length in ms. */
  private *outage(rules: DisruptionRules, share: Share, lastEvent: number): Script<number> {
    const { nemesis, disruptor } = this;
    const { random, internals } = nemesis;
    const victim = this.drawVictim(rules);
    const heal = yield* disruptor.startSoon(rules, victim);
    const plannedMs = Math.max(share.guaranteedMs, drawLongOutageMs(random, internals.timeouts.allMs));
    const [startNs, endNs] = [nemesis.nowNs, nemesis.nowNs + plannedMs * nsPerMs];
    nemesis.extendFaults(plannedMs + backoffAfter(plannedMs), this.pace);
    const leftNs = (): number => (internals.eventCount < lastEvent ? endNs - nemesis.nowNs : 0);
    for (let left = random.pick(share.overlaps); left > 0 && leftNs() > 0; left--) {
      yield* internals.strategies.play(duringLongOutage, withDeadline(this.overlap(rules, victim), leftNs));
    }
    yield* this.sleepUntil(startNs + share.guaranteedMs * nsPerMs, lastEvent + guaranteedEventsMax);
    yield* this.sleepUntil(endNs, lastEvent);
    yield* disruptor.end(heal, victim);
    const downMs = Math.ceil((nemesis.nowNs - startNs) / nsPerMs);
    if (nemesis.nowNs < endNs) nemesis.extendFaults(backoffAfter(downMs), this.pace);
    return downMs;
  }

  /** Mostly interrupts the machines that carry on, because the victim may notice no further fault. */
  private *overlap(active: DisruptionRules, victim: number): Script {
    const { disruptor, nemesis } = this;
    yield* disruptor.triggers.sleep(nemesis.random.between(50, 3000));
    if (nemesis.random.chance(3, 4)) yield* disruptor.interruptOthers(active, victim);
    else {
      const heal = disruptor.startAny(victim);
      yield* disruptor.triggers.sleep(nemesis.random.between(1, 1000));
      heal();
    }
    yield* disruptor.triggers.sleep(1);
  }

  /**
   * Waits while the programs back off, or ends the extension soon after the run's event `lastEvent`. They
   * must get work again, because a liveness property may hold trivially without it.
   */
  private *awaitBackoff(downMs: number, lastEvent: number, forgetsMonitored: boolean): Script {
    const { nemesis, disruptor } = this;
    const endNs = nemesis.nowNs + backoffAfter(downMs) * nsPerMs;
    // A further fault tests the recovery, but it can also end a hang that the outage has caused.
    if (nemesis.random.chance(1, 3)) yield* disruptor.outage();
    yield* disruptor.triggers.sleep(1);
    // The fault phase may end at `endNs`.
    yield* this.sleepUntil(endNs - budgetPollMs * nsPerMs, lastEvent);
    const [found] = forgetsMonitored ? this.monitored() : [];
    if (found !== undefined) disruptor.forgetBetween(found.local.machine, found.remote.machine);
    yield* this.sleepUntil(endNs, lastEvent);
    if (nemesis.nowNs + backoffMsMin * nsPerMs < endNs) nemesis.extendFaults(backoffMsMin, 'normal');
    yield* disruptor.triggers.sleep(backoffMsMin);
  }

  private monitored(): TcpSocket[] {
    const { tcp, heartbeats } = this.nemesis.internals;
    return [...tcp.live].filter((each) => each.isEstablished && heartbeats.isMonitored(each.local));
  }

  /** Returns the events that an outage may take, including those that the fault phase has left anyway. */
  private eventBudget({ eventsPercent }: Share): number {
    const { eventCount, faultsEndNs } = this.nemesis.internals;
    const phaseEvents = Math.floor(eventCount * (faultsEndNs / this.nemesis.nowNs));
    return (
      phaseEvents - eventCount + Math.floor((Math.max(phaseEventsMin, phaseEvents) * eventsPercent) / 100)
    );
  }

  /** Sleeps until `endNs`, or until the run has had `lastEvent` events. */
  private *sleepUntil(endNs: number, lastEvent: number): Script {
    const { nemesis } = this;
    while (nemesis.nowNs < endNs && nemesis.internals.eventCount < lastEvent)
      yield* this.disruptor.triggers.sleep(Math.min(budgetPollMs, (endNs - nemesis.nowNs) / nsPerMs));
  }

  /** Picks a fault of the next entry in the cycle that has a possible one. */
  private drawFault(): DisruptionRules | undefined {
    const first = this.ordinal % faultCycle.length;
    const lasting = this.disruptor.possible().filter(({ isInstant }) => isInstant !== true);
    const candidates = [...faultCycle.slice(first), ...faultCycle.slice(0, first)].map((names) =>
      lasting.filter((each) => names.includes(nameOf(each))),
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
