/**
 * The network model: directed links between endpoints, each with its own random stream. A message passes
 * these steps in order:
 *
 *     partition    the link drops it; a message already in flight is dropped on arrival
 *     loss         dropped with some probability
 *     queue full   dropped if a link with limited bandwidth has no room for it
 *     hold         queued on the link until it is released
 *     delay        a minimum, an exponential part, the zones' distance, the transmission time and any clog
 *     reorder      with some probability it may overtake others; all other messages stay in order
 *     duplicate    with some probability a second copy arrives later
 *     corrupt      with some probability one bit flips, which the receiving machine detects
 *
 * Partitions and holds can be limited to some message types. Any combination of faults is allowed on any
 * number of links: a network guarantees nothing, so it has no fault atlas (compare disk/faults.ts).
 */
import { AssertionError } from '../../core/base/assert.ts';
import { nsPerSecond } from '../../core/limits.ts';
import type { RandomStream } from './random.ts';

/** The parameters that all links share. Probabilities are per message, in parts per 10,000. */
export interface LinkParameters {
  /** The minimum one-way delay, in nanoseconds (default 200,000). */
  readonly delayMinNs: number;
  /**
   * The mean of the exponentially distributed delay that is added to the minimum, in nanoseconds (default
   * 800,000).
   */
  readonly delayMeanNs: number;
  /** The probability that a message is lost, in parts per 10,000 (default 0). */
  readonly lossPer10k: number;
  /** The probability that a message arrives twice, in parts per 10,000 (default 0). */
  readonly duplicatePer10k: number;
  /**
   * The probability that a message may overtake earlier ones on its link, in parts per 10,000 (default 500).
   * All other messages stay in order, as on one TCP stream.
   */
  readonly reorderPer10k: number;
}

/** A local network: a delay of at least 0.2 ms with an exponential tail, and no loss. */
export const defaultLinks: LinkParameters = {
  delayMinNs: 200_000,
  delayMeanNs: 800_000,
  lossPer10k: 0,
  duplicatePer10k: 0,
  reorderPer10k: 500,
};

/**
 * The number of recently delivered messages of each type that are kept per link, so that a fault can deliver
 * them again.
 */
export const rememberedMessages = 8;

/** The overrides of one directed link. Omitted parameters follow the shared `LinkParameters`. */
export interface LinkSettings extends Partial<LinkParameters> {
  /** The probability that one bit of a message flips in transit. */
  readonly corruptPer10k?: number;
  /** The link's bandwidth. Messages leave the sender one after another at this rate. */
  readonly bytesPerSecond?: number;
  /**
   * A message that would make the send queue longer than this is dropped. Applies only with `bytesPerSecond`.
   */
  readonly queueBytes?: number;
}

/**
 * A message's traffic class lets a fault affect only some messages. A Raft message's class is its type
 * number. This constant is the class of all other traffic, such as client requests, responses, watch streams
 * and peer calls.
 */
export const otherTraffic = 31;

/** A set of traffic classes, as a bit mask. */
export type TrafficSet = number;

export const allTraffic: TrafficSet = -1;

function includesTraffic(set: TrafficSet, trafficClass: number): boolean {
  return ((set >>> trafficClass) & 1) === 1;
}

/** The reason why a message does not arrive. */
export type DropReason =
  | 'loss'
  | 'partition'
  | 'targetDown'
  | 'queueFull'
  | 'corrupt'
  | 'restarted'
  | 'reset'
  | 'blackhole'
  | 'stall'
  | 'forgotten'
  | 'closed'
  | 'senderDown';

/**
 * The outcome of sending one message. Times are absolute, and -1 means never. A message with the fate `hold`
 * waits until the link releases it.
 */
interface SendOutcome {
  fate: 'deliver' | 'drop' | 'hold';
  reason: DropReason;
  deliverNs: number;
  /** When a duplicate of the message arrives, or -1 if there is none. */
  duplicateNs: number;
  /** Whether one of the message's bits flips in transit. */
  corrupt: boolean;
}

/**
 * The directed links between endpoints (machines, then clients, numbered from 1). It decides whether and when
 * a message arrives, and the caller schedules the delivery. Each link has its own random stream.
 */
export class VirtualNetwork {
  private parameters: LinkParameters;
  private readonly random: RandomStream;
  private readonly endpoints: number;
  private readonly links: (Link | undefined)[] = [];
  private readonly names: (endpoint: number) => string;
  private readonly zoneDelaysNs: readonly (readonly number[])[];
  /** Whether any link has ever had a bandwidth limit. While false, senders can skip the lookup. */
  private everBandwidthLimited = false;
  /** The arrival of the last message that a fault has delayed singly. */
  private lateUntilNs = 0;
  // All calls of `send` return this one object, to avoid allocation. The caller must read it before the next
  // send.
  private readonly passage: SendOutcome = {
    fate: 'deliver',
    reason: 'loss',
    deliverNs: 0,
    duplicateNs: -1,
    corrupt: false,
  };

  constructor(
    endpoints: number,
    parameters: LinkParameters,
    random: RandomStream,
    names: (endpoint: number) => string,
    zoneDelaysNs: readonly (readonly number[])[] = [],
  ) {
    this.zoneDelaysNs = zoneDelaysNs;
    this.endpoints = endpoints;
    this.parameters = parameters;
    this.random = random;
    this.names = names;
  }

  /** Sets the parameters of all links. Per-link overrides stay in effect. */
  setParameters(parameters: LinkParameters): void {
    const { delayMinNs, delayMeanNs, lossPer10k, duplicatePer10k, reorderPer10k } = parameters;
    this.parameters = { delayMinNs, delayMeanNs, lossPer10k, duplicatePer10k, reorderPer10k };
    for (const link of this.links) {
      if (link !== undefined && link.own !== null) link.set(link.own.settings, this.parameters);
    }
  }

  hasParameters(others: LinkParameters): boolean {
    const own = this.parameters;
    return (Object.keys(own) as (keyof LinkParameters)[]).every((name) => own[name] === others[name]);
  }

  /** Replaces the overrides of one directed link. `{}` removes them. */
  setLink(from: number, to: number, settings: LinkSettings): void {
    this.link(from, to).set(settings, this.parameters);
    this.everBandwidthLimited ||= settings.bytesPerSecond !== undefined;
  }

  /** Whether the link has a bandwidth limit, so that `send` needs the message's size. */
  isBandwidthLimited(from: number, to: number): boolean {
    if (!this.everBandwidthLimited) return false;
    const { own } = this.link(from, to);
    return own !== null && own.bytesPerSecond !== Infinity;
  }

  /** Delays messages sent on this link until at least `untilNs`. */
  clog(from: number, to: number, untilNs: number): void {
    this.link(from, to).cloggedUntilNs = untilNs;
  }

  private link(from: number, to: number): Link {
    if (!(from > 0 && to > 0 && from <= this.endpoints && to <= this.endpoints))
      throw new AssertionError(`there is no network link from machine ${from} to machine ${to}`);
    const slot = from * (this.endpoints + 1) + to;
    let link = this.links[slot];
    if (link === undefined) {
      link = new Link(this.random.fork(`net/${this.names(from)}->${this.names(to)}`));
      link.zoneDelayNs = this.zoneDelaysNs[from]?.[to] ?? 0;
      this.links[slot] = link;
    }
    return link;
  }

  /**
   * Decides what happens to a message that is sent now. `bytes` matters only on a link with a bandwidth
   * limit. The next call reuses the returned object.
   */
  send(from: number, to: number, nowNs: number, trafficClass = otherTraffic, bytes = 0): SendOutcome {
    const link = this.link(from, to);
    const { passage } = this;
    const parameters = link.own === null ? this.parameters : link.own.parameters;
    passage.deliverNs = -1;
    passage.duplicateNs = -1;
    passage.corrupt = false;
    passage.fate = 'drop';
    link.counts.sent++;
    if (includesTraffic(link.partitionedTraffic, trafficClass)) {
      link.counts.partitioned++;
      passage.reason = 'partition';
      return passage;
    }
    if (link.random.chance(parameters.lossPer10k, 10_000)) {
      passage.reason = 'loss';
      return passage;
    }
    const leavesNs = link.transmit(nowNs, bytes);
    if (leavesNs < 0) {
      passage.reason = 'queueFull';
      return passage;
    }
    passage.fate = includesTraffic(link.heldTraffic, trafficClass) ? 'hold' : 'deliver';
    passage.deliverNs = link.arrivalNs(leavesNs, parameters);
    if (link.random.chance(parameters.duplicatePer10k, 10_000)) {
      passage.duplicateNs = passage.deliverNs + 1 + link.random.exponential(parameters.delayMeanNs);
    }
    passage.corrupt = link.corrupts();
    return passage;
  }

  /**
   * Skips a random number on each link, as one more message would. It leaves out a link that loses or
   * duplicates messages, where that would change what the fault does.
   */
  skipLatency(): void {
    this.links.forEach((link) => {
      const { lossPer10k, duplicatePer10k } = link?.own?.parameters ?? this.parameters;
      if (lossPer10k + duplicatePer10k === 0) link?.random.below(2);
    });
  }

  /** Picks which bit of a corrupted message flips. `bits` is the message's length in bits. */
  corruptBit(from: number, to: number, bits: number): number {
    return this.link(from, to).corruptBit(bits);
  }

  /** Whether a message in flight may arrive now. A partition that began after the send still drops it. */
  isOpen(from: number, to: number, trafficClass = otherTraffic): boolean {
    const link = this.link(from, to);
    if (!includesTraffic(link.partitionedTraffic, trafficClass)) return true;
    link.counts.partitioned++;
    return false;
  }

  /** Returns a counter of the messages on these directed links, for `FaultRules.hitCounter`. */
  counter(what: keyof LinkCounts, from: readonly number[], to: readonly number[]): () => number {
    return () => {
      let sum = 0;
      for (const sender of from)
        for (const receiver of to)
          sum += this.links[sender * (this.endpoints + 1) + receiver]?.counts[what] ?? 0;
      return sum;
    };
  }

  /** Calls `visit` for each link that has been used, with the number of messages sent on it. */
  forEachLink(visit: (from: number, to: number, sent: number) => void): void {
    const width = this.endpoints + 1;
    this.links.forEach((link, at) => link && visit(Math.floor(at / width), at % width, link.counts.sent));
  }

  hold(from: number, to: number, message: HeldMessage, trafficClass = otherTraffic): void {
    this.link(from, to).hold(trafficClass, message);
  }

  partition(from: number, to: number, traffic: TrafficSet = allTraffic): void {
    this.link(from, to).partitionedTraffic |= traffic;
  }

  startHolding(from: number, to: number, traffic: TrafficSet = allTraffic): void {
    this.link(from, to).heldTraffic |= traffic;
  }

  /** Removes and returns held messages in send order. The link keeps holding new ones. */
  takeHeld(from: number, to: number, choice: HeldFilter): HeldMessage[] {
    return this.link(from, to).takeHeld(choice);
  }

  /** Ends the link's partition and hold. Returns the held messages in send order. */
  heal(from: number, to: number): HeldMessage[] {
    const link = this.link(from, to);
    link.partitionedTraffic = 0;
    link.heldTraffic = 0;
    return link.takeHeld({ traffic: allTraffic, first: Infinity });
  }

  /** Returns the links that are partitioned or under a `hold` fault, as sorted [from, to] pairs. */
  disturbed(): [number, number][] {
    return this.linksThat((link) => link.disturbed);
  }

  isDisturbed(from: number, to: number): boolean {
    return this.links[from * (this.endpoints + 1) + to]?.disturbed === true;
  }

  hasOwnSettings(): boolean {
    return this.links.some((link) => link !== undefined && link.own !== null);
  }

  /** Records that a fault has delayed one message until `atNs`. Later messages overtake it. */
  addLateMessage(atNs: number): void {
    this.lateUntilNs = Math.max(this.lateUntilNs, atNs);
  }

  /** Whether a fault has left a message that is due after `atNs`, as after a link was slow. */
  hasBacklog(atNs: number): boolean {
    return (
      this.lateUntilNs > atNs || this.links.some((link) => link !== undefined && link.lastDeliverNs > atNs)
    );
  }

  isClogged(nowNs: number): boolean {
    return this.links.some((link) => link !== undefined && link.cloggedUntilNs > nowNs);
  }

  private linksThat(holds: (link: Link) => boolean): [number, number][] {
    const found: [number, number][] = [];
    for (let from = 1; from <= this.endpoints; from++) {
      for (let to = 1; to <= this.endpoints; to++) {
        const link = this.links[from * (this.endpoints + 1) + to];
        if (link !== undefined && holds(link)) found.push([from, to]);
      }
    }
    return found;
  }
}

/** A message that is waiting on a link because of a `hold` fault. */
export interface HeldMessage {
  /** Sends the message as if it were sent now. */
  release(): void;
  lose(): void;
}

/** An entry in a link's queue of held messages. */
interface HeldEntry {
  readonly trafficClass: number;
  readonly message: HeldMessage;
}

/** Selects some of the messages that a `hold` fault is keeping on a link. */
interface HeldFilter {
  readonly traffic: TrafficSet;
  /** Selects at most this many messages, starting with the oldest. */
  readonly first: number;
}

/** A link's overrides, and the effective parameters that result from them. */
interface LinkOverrides {
  readonly settings: LinkSettings;
  readonly parameters: LinkParameters;
  readonly corruptPer10k: number;
  readonly bytesPerSecond: number;
  readonly queueBytes: number;
}

/** The number of messages that were sent on a link, and of those that each fault has affected. */
interface LinkCounts {
  sent: number;
  partitioned: number;
  held: number;
  clogged: number;
}

/** One direction between two endpoints. */
class Link {
  readonly random: RandomStream;
  readonly counts: LinkCounts = { sent: 0, partitioned: 0, held: 0, clogged: 0 };
  partitionedTraffic: TrafficSet = 0;
  heldTraffic: TrafficSet = 0;
  /** No message that is sent on this link arrives before this time. A `clog` fault sets it. */
  cloggedUntilNs = 0;
  /** A delay that no fault or repair changes. */
  zoneDelayNs = 0;
  own: LinkOverrides | null = null;
  lastDeliverNs = 0;
  /** On a link with a bandwidth limit: when the last queued byte will have left the sender. */
  private sentUntilNs = 0;
  private corruption: RandomStream | null = null;
  private held: HeldEntry[] = [];

  constructor(random: RandomStream) {
    this.random = random;
  }

  get disturbed(): boolean {
    return this.partitionedTraffic !== 0 || this.heldTraffic !== 0;
  }

  set(settings: LinkSettings, usual: LinkParameters): void {
    if (Object.keys(settings).length === 0) {
      this.own = null;
      return;
    }
    const { delayMinNs, delayMeanNs, lossPer10k, duplicatePer10k, reorderPer10k } = { ...usual, ...settings };
    const { corruptPer10k = 0, bytesPerSecond = Infinity, queueBytes = Infinity } = settings;
    const parameters = { delayMinNs, delayMeanNs, lossPer10k, duplicatePer10k, reorderPer10k };
    this.own = { settings, parameters, corruptPer10k, bytesPerSecond, queueBytes };
  }

  /**
   * Queues `bytes` for transmission. Returns when they will have left the sender, or -1 if the queue has no
   * room.
   */
  transmit(nowNs: number, bytes: number): number {
    if (this.own === null || this.own.bytesPerSecond === Infinity) return nowNs;
    const { bytesPerSecond, queueBytes } = this.own;
    const waitNs = Math.max(0, this.sentUntilNs - nowNs);
    const queued = Math.floor((waitNs * bytesPerSecond) / nsPerSecond);
    // A message larger than the whole queue is accepted if the queue is empty.
    if (queued > 0 && queued + bytes > queueBytes) return -1;
    this.sentUntilNs = nowNs + waitNs + Math.ceil((bytes * nsPerSecond) / bytesPerSecond);
    return this.sentUntilNs;
  }

  arrivalNs(fromNs: number, { delayMinNs, delayMeanNs, reorderPer10k }: LinkParameters): number {
    const travelled = fromNs + this.zoneDelayNs + delayMinNs + this.random.exponential(delayMeanNs);
    const drawn = travelled > this.cloggedUntilNs ? travelled : this.cloggedUntilNs;
    if (drawn > travelled) this.counts.clogged++;
    if (this.random.chance(reorderPer10k, 10_000)) return drawn;
    const arrival = drawn > this.lastDeliverNs ? drawn : this.lastDeliverNs;
    this.lastDeliverNs = arrival;
    return arrival;
  }

  /**
   * Randomly decides whether a message is corrupted. It uses a separate random stream, so that enabling
   * corruption does not change message delays.
   */
  corrupts(): boolean {
    if (this.own === null || this.own.corruptPer10k === 0) return false;
    this.corruption ??= this.random.fork('corrupt');
    return this.corruption.chance(this.own.corruptPer10k, 10_000);
  }

  /** Picks which bit of a corrupted message flips. */
  corruptBit(bits: number): number {
    this.corruption ??= this.random.fork('corrupt');
    return this.corruption.below(bits);
  }

  hold(trafficClass: number, message: HeldMessage): void {
    this.counts.held++;
    this.held.push({ trafficClass, message });
  }

  /** Removes and returns held messages in send order. */
  takeHeld({ traffic, first }: HeldFilter): HeldMessage[] {
    const taken: HeldMessage[] = [];
    const left: HeldEntry[] = [];
    for (const each of this.held) {
      if (taken.length < first && includesTraffic(traffic, each.trafficClass)) taken.push(each.message);
      else left.push(each);
    }
    this.held = left;
    return taken;
  }
}
