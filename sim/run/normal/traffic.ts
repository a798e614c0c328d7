/**
 * Finds an endless exchange by its amount, whatever its bytes are. Two machines are busy in a second in which
 * they exchange ten times the messages that any such pair does on average in the baseline. A catch-up is busy
 * too, so only one that goes on until the deadline fails.
 *
 * A loop without a delay would take minutes of CPU time to get there. So the default deadline also ends once
 * the pair has sent far more messages than any backlog of this run can explain.
 */
import { nsPerSecond } from '../../../core/limits.ts';
import { msg } from '../../base/message.ts';
import { logLineDetail, type Property } from '../../trace/violation.ts';
import type { World } from '../world/world.ts';
import type { LastingGoal, RecoveryGoals } from '../recovery/goals.ts';

/** Violated by an exchange that outlasts the deadline. */
export const noLivelock: Property = {
  id: 'process/no-livelock',
  kind: 'liveness',
  scope: 'process',
  guarantee: 'Once the faults are healed, no machines keep exchanging far more messages than without faults.',
};

/** Messages per second between two machines, by the pair of their services. */
type Rates = ReadonlyMap<string, number>;

/** The traffic of a baseline, with its workload and after it. */
export interface NormalTraffic {
  readonly loaded: Rates;
  readonly idle: Rates;
  readonly clients: number;
}

/** The messages so far between each two machines. */
export interface TrafficSample {
  readonly atNs: number;
  readonly pairs: ReadonlyMap<string, { readonly ends: readonly number[]; readonly messages: number }>;
}

const busyFactor = 10;
/** Heartbeats and polls stay below this rate. */
const busyPerSecondMin = 50;
/** A shorter burst may be a periodic job. */
const busySecondsMin = 3;
/** A few seconds of CPU time. */
const excessMessagesMax = 10_000;
const linesShown = 6;

/** Counts the messages so far. A TCP segment is a message too. */
export function sampleTraffic({ network, scheduler }: World): TrafficSample {
  const pairs = new Map<string, { ends: number[]; messages: number }>();
  network.forEachLink((from, to, sent) => {
    const ends = [Math.min(from, to), Math.max(from, to)];
    const key = ends.join();
    if (from !== to) pairs.set(key, { ends, messages: sent + (pairs.get(key)?.messages ?? 0) });
  });
  return { atNs: scheduler.nowNs, pairs };
}

/** Returns the traffic of a finished run. Its workload, if it had one, ended at `workloadEnd`. */
export function findNormalTraffic(world: World, workloadEnd: TrafficSample | undefined): NormalTraffic {
  const [start, end] = [{ atNs: 0, pairs: new Map() }, sampleTraffic(world)];
  const loaded = ratesIn(world, [start, workloadEnd ?? end], [workloadEnd ?? end, end]);
  const wasIdle = workloadEnd !== undefined && end.atNs - workloadEnd.atNs >= nsPerSecond;
  const { clients } = world.sizes;
  return { loaded, idle: wasIdle && clients > 0 ? ratesIn(world, [workloadEnd, end]) : loaded, clients };
}

/** Returns the highest rate that any pair of machines has in one of the periods. */
function ratesIn(world: World, ...periods: (readonly [TrafficSample, TrafficSample])[]): Rates {
  const rates = new Map<string, number>();
  for (const [from, to] of periods)
    for (const [key, { ends, messages }] of to.pairs) {
      const count = messages - (from.pairs.get(key)?.messages ?? 0);
      const rate = count / Math.max(1, (to.atNs - from.atNs) / nsPerSecond);
      rates.set(servicesOf(world, ends), Math.max(rate, rates.get(servicesOf(world, ends)) ?? 0));
    }
  return rates;
}

/** A client has no service. */
const servicesOf = ({ lanes }: World, ends: readonly number[]): string =>
  ends.map((end) => lanes[end]?.group).join();

/** Two machines that have been busy without a break. */
interface BusyPair {
  readonly ends: readonly number[];
  readonly seconds: number;
  readonly messages: number;
  readonly normalRate: number;
}

/** Samples the traffic each second, from the healing until `stop`. */
export class TrafficGoal implements LastingGoal {
  private readonly world: World;
  private readonly goals: RecoveryGoals;
  private readonly normal: NormalTraffic;
  private rates: Rates;
  private isStopped = false;
  private busy = new Map<string, BusyPair>();
  private last: { readonly pair: BusyPair; readonly atNs: number } | undefined;

  constructor(world: World, goals: RecoveryGoals, normal: NormalTraffic) {
    this.world = world;
    this.goals = goals;
    this.normal = normal;
    this.rates = normal.loaded;
    this.sampleAfter(sampleTraffic(world));
  }

  onWorkloadEnd(): void {
    this.rates = this.normal.idle;
  }

  stop(): void {
    this.isStopped = true;
  }

  brokenNs(): number {
    return this.last?.atNs ?? -Infinity;
  }

  isConfirmed(): boolean {
    return this.busy.size === 0;
  }

  /** Reports the last busy pair, and stops the run, because each further deadline would be expensive. */
  onMissed(): void {
    const { world } = this;
    const { ends, seconds, messages, normalRate } = (this.last as NonNullable<typeof this.last>).pair;
    const machines = ends.map((end) => world.nameOf(end));
    const lines = world.logs.lines.filter(({ machine }) => machines.includes(machine)).slice(-linesShown);
    world.report(
      noLivelock,
      msg(
        'livelock/found',
        '{machines} exchanged {messages} messages in {seconds} s after all faults had ended, against {normal} per second without faults',
        { machines, messages, seconds, normal: Math.round(normalRate) },
      ),
      {
        details: [
          ...lines.map(({ atNs, machine, text }) => logLineDetail(atNs, machine, text)),
          msg('livelock/hint', 'If this is a catch-up that ends later, set `recoverWithinMs` to its length.'),
        ],
        evidence: lines.map(({ event }) => event),
      },
    );
    if (world.violations.some((each) => each.id === noLivelock.id && world.isNew(each))) world.stop();
  }

  private sampleAfter(before: TrafficSample): void {
    const { world, normal } = this;
    world.after(nsPerSecond, () => {
      if (this.isStopped) return;
      const sample = sampleTraffic(world);
      // A flag may have added clients.
      const factor = busyFactor * Math.max(1, world.sizes.clients / (normal.clients || 1));
      const busy = new Map<string, BusyPair>();
      for (const [key, { ends, messages }] of sample.pairs) {
        const count = messages - (before.pairs.get(key)?.messages ?? 0);
        const normalRate = this.rates.get(servicesOf(world, ends)) ?? 0;
        if (count <= Math.max(busyPerSecondMin, factor * normalRate)) continue;
        const { seconds = 0, messages: earlier = 0 } = this.busy.get(key) ?? {};
        const pair = { ends, normalRate, seconds: seconds + 1, messages: earlier + count };
        busy.set(key, pair);
        if (pair.seconds < busySecondsMin) continue;
        this.last = { pair, atNs: sample.atNs };
        const backlog =
          (factor * (normal.loaded.get(servicesOf(world, ends)) ?? 0) * sample.atNs) / nsPerSecond;
        if (!this.goals.hasUserLimit && pair.messages > excessMessagesMax + backlog) return this.onMissed();
      }
      this.busy = busy;
      this.sampleAfter(sample);
    });
  }
}
