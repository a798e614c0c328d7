/**
 * What workloads are made of: when a client asks (its pace), for which keys, what how often, and which clients do what. All draws are by
 * integers and from streams of their own, so that a change of one leaves the others as they were.
 */
import { assert } from '../../core/base/assert.ts';
import type { EtcdClient } from '../../core/client/api.ts';
import { nsPerMs } from '../../core/limits.ts';
import type { Workload, WorkloadClient } from '../../sim/services/etcd/scenario.ts';
import type { Goal } from '../../sim/run/scenario.ts';
import type { RandomStream } from '../../sim/world/random.ts';
import type { Script } from '../../sim/world/script.ts';

export interface PaceOptions {
  /**
   * `closed`: a client asks again some time after it was answered, so a slow cluster is asked less. `open`: operations arrive as they do,
   * answered or not (Schroeder, Wierman, Harchol-Balter, "Open Versus Closed"); each client does one at a time, so that `clients` is
   * the most that are under way, and what arrives meanwhile waits in line.
   */
  readonly loop: 'closed' | 'open';
  /** Mean time of one client from an answer to the next operation (closed), or between two arrivals (open), in ms. */
  readonly pauseMeanMs: number;
  /** Open: arrivals that wait for one client; a further one is turned away. */
  readonly waitingMax: number;
}

export const paceDefaults: PaceOptions = { loop: 'closed', pauseMeanMs: 40, waitingMax: 16 };

/** What a client notes when arrivals were turned away: how many, since it last had time. */
export const turnedAwayTopic = 'turned-away';

/** Says when a client does its next operation. */
export class Pace {
  private readonly client: WorkloadClient;
  private readonly options: PaceOptions;
  /** Of its own, so that what the operations draw does not depend on how many arrive. */
  private readonly arrivals: RandomStream;
  private nextNs = -1;
  private waiting = 0;

  constructor(client: WorkloadClient, options: PaceOptions) {
    const { loop, pauseMeanMs } = options;
    assert(loop === 'closed' || pauseMeanMs > 0, 'an open loop needs time between two arrivals');
    this.client = client;
    this.options = options;
    this.arrivals = client.random.fork('arrivals');
  }

  /** Comes back when the next operation is due. */
  *next(): Script {
    const { client, options } = this;
    if (options.loop === 'open') yield* this.nextArrival();
    else yield* client.sleep(client.random.exponential(options.pauseMeanMs * 1000) / 1000);
  }

  private *nextArrival(): Script {
    const { client, options } = this;
    const nowNs = yield* client.etcd.now();
    if (this.nextNs < 0) this.nextNs = nowNs + this.gapNs();
    for (; this.nextNs <= nowNs; this.nextNs += this.gapNs()) this.waiting++;
    const count = this.waiting - options.waitingMax;
    if (count > 0) {
      client.note(turnedAwayTopic, { count });
      this.waiting = options.waitingMax;
    }
    if (this.waiting > 0) {
      this.waiting--;
      return;
    }
    yield* client.sleep((this.nextNs - nowNs) / nsPerMs);
    this.nextNs += this.gapNs();
  }

  private gapNs(): number {
    return this.arrivals.exponential(Math.round(this.options.pauseMeanMs * 1000)) * 1000;
  }
}

/** Which of its keys a client asks for how often. */
export type KeyChoice =
  | { readonly kind: 'uniform' }
  /** The key of rank r is asked for 1/r as often as the first (Zipf's law with exponent 1; YCSB's "zipfian" has 0.99). */
  | { readonly kind: 'zipfian' }
  /** The first `hotKeys` keys get `hotPercent` of a hundred draws, all others share the rest (YCSB's "hotspot"). */
  | { readonly kind: 'hotSpot'; readonly hotKeys: number; readonly hotPercent: number };

export const uniformKeys: KeyChoice = { kind: 'uniform' };

/** A zipfian table has no more ranks, so that its weights, in 1/2^24 of the first, add up to less than 2^32. */
export const zipfRanksMax = 65_536;
const firstWeight = 2 ** 24;

/** Draws positions of keys, with integers only. The lower a position, the hotter. */
export class KeyPicker {
  private readonly choice: KeyChoice;
  /** Entry r: the weights of ranks 0 to r together. It grows with the ranks that are asked for. */
  private readonly cumulative: number[] = [];

  constructor(choice: KeyChoice) {
    if (choice.kind === 'hotSpot') {
      const { hotKeys, hotPercent } = choice;
      assert(Number.isInteger(hotKeys) && hotKeys >= 1, `hotKeys: expected 1 or more, got ${hotKeys}`);
      assert(hotPercent >= 0 && hotPercent <= 100, `hotPercent: expected 0 to 100, got ${hotPercent}`);
    }
    this.choice = choice;
  }

  /** A position in [0, count). */
  pick(random: RandomStream, count: number): number {
    const { choice } = this;
    if (choice.kind === 'uniform') return random.below(count);
    if (choice.kind === 'zipfian') return this.rank(random, count);
    const hot = Math.min(choice.hotKeys, count);
    if (hot === count || random.chance(choice.hotPercent, 100)) return random.below(hot);
    return random.between(hot, count - 1);
  }

  /** `wanted` different positions in [0, count): of one that is taken, the next that is free. */
  pickDistinct(random: RandomStream, count: number, wanted: number): number[] {
    const positions = Array.from({ length: count }, (_, position) => position);
    if (this.choice.kind === 'uniform') return random.shuffle(positions).slice(0, wanted);
    const taken = new Set<number>();
    while (taken.size < Math.min(wanted, count)) {
      let position = this.pick(random, count);
      while (taken.has(position)) position = (position + 1) % count;
      taken.add(position);
    }
    return [...taken];
  }

  private rank(random: RandomStream, count: number): number {
    const { cumulative } = this;
    assert(count >= 1 && count <= zipfRanksMax, `zipfian keys: expected 1 to ${zipfRanksMax}, got ${count}`);
    for (let rank = cumulative.length; rank < count; rank++) {
      cumulative.push((cumulative[rank - 1] ?? 0) + Math.floor(firstWeight / (rank + 1)));
    }
    const draw = random.below(cumulative[count - 1] as number);
    let low = 0;
    let high = count - 1;
    while (low < high) {
      const middle = (low + high) >> 1;
      if (draw < (cumulative[middle] as number)) high = middle;
      else low = middle + 1;
    }
    return low;
  }
}

/** What to do how often, as relative weights. A weight of 0 means never. */
export type Weights<Choice extends string> = Readonly<Partial<Record<Choice, number>>>;

/** Draws by weight, in the order in which the weights are written. */
export function pickWeighted<Choice extends string>(random: RandomStream, weights: Weights<Choice>): Choice {
  const choices = Object.entries(weights) as [Choice, number][];
  let left = random.below(choices.reduce((sum, [, weight]) => sum + weight, 0));
  for (const [choice, weight] of choices) {
    if (left < weight) return choice;
    left -= weight;
  }
  assert(false, 'the weights add up');
}

/** What all mixes have in common: when a client asks, and for which keys. */
export interface TrafficOptions extends PaceOptions {
  readonly keyChoice: KeyChoice;
  /** Of a hundred clients so many use all of the API instead (any_calls.ts). */
  readonly anyCallsPer100: number;
}

export const trafficDefaults: TrafficOptions = {
  ...paceDefaults,
  keyChoice: uniformKeys,
  anyCallsPer100: 0,
};

/** One client that does one operation after the other for as long as it is let. */
export abstract class Traffic {
  protected readonly client: WorkloadClient;
  protected readonly etcd: EtcdClient;
  protected readonly random: RandomStream;
  protected readonly picker: KeyPicker;
  /** The newest revision that this client was answered at. */
  protected lastRevision = 1;
  private readonly pace: Pace;
  private written = 0;

  constructor(client: WorkloadClient, options: TrafficOptions) {
    this.client = client;
    this.etcd = client.etcd;
    this.random = client.random;
    this.picker = new KeyPicker(options.keyChoice);
    this.pace = new Pace(client, options);
  }

  *run(): Script {
    for (;;) {
      yield* this.pace.next();
      yield* this.next();
    }
  }

  /** The next operation, to its answer. */
  protected abstract next(): Script;

  protected heard(revision: number): void {
    this.lastRevision = Math.max(this.lastRevision, revision);
  }

  /** No two writes of a run write the same, so that a read tells whose write it saw. */
  protected value(): string {
    return `c${this.client.number}.${++this.written}`;
  }
}

export interface Role {
  readonly clients: number;
  readonly workload: Workload;
}

/** Clients with different tasks: the first so many do the first role's, the next the second's, and all others `rest`. */
export function roles(counted: readonly Role[], rest: Workload): Workload {
  return (client) => {
    let before = 0;
    for (const { clients, workload } of counted) {
      before += clients;
      if (client.number <= before) return workload(client);
    }
    return rest(client);
  };
}

/** A goal that is reached when a client has noted something under this topic. */
export function noted(goal: string, topic: string): Goal {
  return { goal, when: ({ notes }) => notes.some((note) => note.topic === topic) };
}
