/**
 * Finds an endless exchange by its amount, whatever its bytes are. Two machines are busy in a second in which
 * they exchange ten times the messages that the baseline's busiest pair does on average. After a failover,
 * any other pair may carry that load. A catch-up is busy too, so only one that goes on until the deadline
 * fails.
 *
 * A loop without a delay would take minutes of CPU time to get there. So the default deadline also ends once
 * the pair has sent far more messages than any backlog of this run can explain.
 */
import { nsPerSecond } from '../../../core/limits.ts';
import { msg } from '../../base/message.ts';
import { hintDetail, logLineDetail, type Property } from '../../trace/violation.ts';
import type { World } from '../world/world.ts';
import type { LastingGoal, RecoveryGoals } from '../recovery/goals.ts';

/** Violated by an exchange that outlasts the deadline. */
export const noLivelock: Property = {
  id: 'process/no-livelock',
  kind: 'liveness',
  scope: 'process',
  guarantee: 'Once the faults are healed, no machines keep exchanging far more messages than without faults.',
};

/** The messages per second of a baseline's busiest pair of machines, with its workload and after it. */
export interface NormalTraffic {
  readonly loadedRate: number;
  readonly idleRate: number;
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
  const idleRate = highestRate(workloadEnd ?? end, end);
  const loadedRate = Math.max(highestRate(start, workloadEnd ?? end), idleRate);
  const { clients } = world.sizes;
  const wasIdle = workloadEnd !== undefined && end.atNs - workloadEnd.atNs >= nsPerSecond;
  return { loadedRate, idleRate: wasIdle && clients > 0 ? idleRate : loadedRate, clients };
}

/** Returns the most messages per second that any two machines have exchanged between two samples. */
function highestRate(from: TrafficSample, to: TrafficSample): number {
  let most = 0;
  for (const [key, { messages }] of to.pairs)
    most = Math.max(most, messages - (from.pairs.get(key)?.messages ?? 0));
  return most / Math.max(1, (to.atNs - from.atNs) / nsPerSecond);
}

/** Two machines that have been busy without a break. */
interface BusyPair {
  readonly ends: readonly number[];
  readonly seconds: number;
  readonly messages: number;
}

/** Samples the traffic each second, from the healing until `stop`. */
export class TrafficGoal implements LastingGoal {
  private readonly world: World;
  private readonly goals: RecoveryGoals;
  private readonly normal: NormalTraffic;
  private normalRate: number;
  private isStopped = false;
  private busy = new Map<string, BusyPair>();
  private last: { readonly pair: BusyPair; readonly atNs: number } | undefined;

  constructor(world: World, goals: RecoveryGoals, normal: NormalTraffic) {
    this.world = world;
    this.goals = goals;
    this.normal = normal;
    this.normalRate = normal.loadedRate;
    this.sampleAfter(sampleTraffic(world));
  }

  onWorkloadEnd(): void {
    this.normalRate = this.normal.idleRate;
  }

  stop(): void {
    this.isStopped = true;
    this.busy.clear();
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
    this.stop();
    const { pair, atNs: lastNs } = this.last as NonNullable<typeof this.last>;
    const { ends, seconds, messages } = pair;
    const machines = ends.map((end) => world.nameOf(end));
    const lines = world.logs.lines
      .filter(({ machine, atNs }) => machines.includes(machine) && atNs >= lastNs - seconds * nsPerSecond)
      .slice(-linesShown);
    world.report(
      noLivelock,
      msg(
        'livelock/found',
        '{machines} exchanged {messages} messages in {seconds} s of the recovery phase, against at most {normal} per second between any two machines without faults',
        { machines, messages, seconds, normal: Math.round(this.normalRate) },
      ),
      {
        details: [
          ...lines.map(({ atNs, machine, text }) => logLineDetail(atNs, machine, text)),
          hintDetail(
            msg(
              'livelock/hint',
              'If this is a catch-up that ends later, set `recoverWithinMs` to its length.',
            ),
          ),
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
        if (count <= Math.max(busyPerSecondMin, factor * this.normalRate)) continue;
        const { seconds = 0, messages: earlier = 0 } = this.busy.get(key) ?? {};
        const pair = { ends, seconds: seconds + 1, messages: earlier + count };
        busy.set(key, pair);
        if (pair.seconds < busySecondsMin) continue;
        this.last = { pair, atNs: sample.atNs };
        const backlog = (factor * normal.loadedRate * sample.atNs) / nsPerSecond;
        if (!this.goals.hasUserLimit && pair.messages > excessMessagesMax + backlog) return this.onMissed();
      }
      this.busy = busy;
      this.sampleAfter(sample);
    });
  }
}
