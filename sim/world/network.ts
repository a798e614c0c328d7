/**
 * The network: directed links between endpoints, each with its own random stream. What can happen to a message, in the order in which it is
 * decided:
 *
 *     cut         the link drops it; one that is under way when the cut is made is dropped on arrival      until mended
 *     loss        a chance per message                                                                     of all links or one
 *     queue full  a narrow link has no room for it                                                         of one link
 *     hold        it waits on the link, with those before it                                               until mended or let through
 *     delay       a minimum, an exponential part, the time its bytes take, the end of a clog
 *     reorder     a chance per message; all others arrive in the order in which they were sent
 *     duplicate   a chance per message: a second copy comes later
 *     corrupt     a chance per message: one bit flips, which the receiver's machine notices
 *
 * All of them may strike together, on any number of links: a network promises nothing, so no atlas forbids any (see disk/faults.ts).
 * Cuts and holds may be for some sorts of messages alone.
 */
import { AssertionError } from '../../core/base/assert.ts';
import { nsPerSecond } from '../../core/limits.ts';
import type { RandomStream } from './random.ts';

/** How links behave, for all of them at once. Chances are per message, in parts per 10,000. */
export interface LinkParameters {
  readonly delayMinNs: number;
  /** Mean of the exponential part above the minimum. */
  readonly delayMeanNs: number;
  readonly lossPer10k: number;
  readonly duplicatePer10k: number;
  /** A message that is not reordered never overtakes an earlier one on its link (as on one TCP stream). */
  readonly reorderPer10k: number;
}

/** A local network: 0.2 ms and up, exponential tail; lossless until a scenario says otherwise. */
export const defaultLinks: LinkParameters = {
  delayMinNs: 200_000,
  delayMeanNs: 800_000,
  lossPer10k: 0,
  duplicatePer10k: 0,
  reorderPer10k: 500,
};

/** How many delivered messages of each type a link remembers, for them to come once more. */
export const rememberedMessages = 8;

/** How one directed link differs from all others: what is left out is as everywhere. */
export interface LinkSettings extends Partial<LinkParameters> {
  /** Of messages: one bit flips on the way. */
  readonly corruptPer10k?: number;
  /** Messages leave the sender one after the other at this speed. */
  readonly bytesPerSecond?: number;
  /** What would make the sender's queue longer than this is dropped; only with `bytesPerSecond`. */
  readonly queueBytes?: number;
}

/** The sort of what travels: a raft message's type, or this for everything else (requests, answers, watch streams, peers' calls). */
export const otherTraffic = 31;

/** Sorts of traffic, a bit each. */
export type TrafficSet = number;

export const allTraffic: TrafficSet = -1;

function includesTraffic(set: TrafficSet, sort: number): boolean {
  return ((set >>> sort) & 1) === 1;
}

/** Why a message does not arrive. */
export type DropReason =
  'loss' | 'partition' | 'targetDown' | 'queueFull' | 'corrupt' | 'restarted' | 'reset';

/** What happens to one sent message. Times are absolute, -1 for none; `held` messages wait for the link to be mended. */
interface Passage {
  fate: 'deliver' | 'drop' | 'hold';
  reason: DropReason;
  deliverNs: number;
  /** When a second copy arrives. */
  duplicateNs: number;
  /** One of its bits flips on the way. */
  corrupt: boolean;
}

/**
 * The directed links between endpoints (members, then clients, numbered from 1). Decides fates and times; carrying the
 * messages is the scheduler's business. Each link draws from its own random stream.
 */
export class VirtualNetwork {
  private parameters: LinkParameters;
  private readonly random: RandomStream;
  private readonly endpoints: number;
  private readonly links: (Link | undefined)[] = [];
  private readonly names: (endpoint: number) => string;
  /** Some link was narrow at some time; as long as none was, nobody has to look. */
  private everNarrow = false;
  // One passage object for all sends: the caller reads it at once.
  private readonly passage: Passage = {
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
  ) {
    this.endpoints = endpoints;
    this.parameters = parameters;
    this.random = random;
    this.names = names;
  }

  /** Of all links; those with settings of their own keep these. */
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

  /** Gives one direction settings of its own, in place of those it had; `{}`: none. */
  setLink(from: number, to: number, settings: LinkSettings): void {
    this.link(from, to).set(settings, this.parameters);
    this.everNarrow ||= settings.bytesPerSecond !== undefined;
  }

  /** Whether the link must be told how many bytes it is to carry. */
  isNarrow(from: number, to: number): boolean {
    if (!this.everNarrow) return false;
    const { own } = this.link(from, to);
    return own !== null && own.bytesPerSecond !== Infinity;
  }

  /** What is sent on this link arrives at `untilNs` at the earliest. */
  clog(from: number, to: number, untilNs: number): void {
    this.link(from, to).cloggedUntilNs = untilNs;
  }

  private link(from: number, to: number): Link {
    if (!(from > 0 && to > 0 && from <= this.endpoints && to <= this.endpoints))
      throw new AssertionError(`no link ${from} -> ${to}`);
    const slot = from * (this.endpoints + 1) + to;
    let link = this.links[slot];
    if (link === undefined) {
      link = new Link(this.random.fork(`net/${this.names(from)}->${this.names(to)}`));
      this.links[slot] = link;
    }
    return link;
  }

  /**
   * Decides the fate of a message of this sort sent now; `bytes` counts only on a narrow link. The returned object is reused by the
   * next call.
   */
  send(from: number, to: number, nowNs: number, sort = otherTraffic, bytes = 0): Passage {
    const link = this.link(from, to);
    const { passage } = this;
    const parameters = link.own === null ? this.parameters : link.own.parameters;
    passage.deliverNs = -1;
    passage.duplicateNs = -1;
    passage.corrupt = false;
    passage.fate = 'drop';
    if (includesTraffic(link.cutTraffic, sort)) {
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
    passage.fate = includesTraffic(link.heldTraffic, sort) ? 'hold' : 'deliver';
    passage.deliverNs = link.arrivalNs(leavesNs, parameters);
    if (link.random.chance(parameters.duplicatePer10k, 10_000)) {
      passage.duplicateNs = passage.deliverNs + 1 + link.random.exponential(parameters.delayMeanNs);
    }
    passage.corrupt = link.corrupts();
    return passage;
  }

  /** Which of so many bits of a message flips that this link corrupts. */
  corruptBit(from: number, to: number, bits: number): number {
    return this.link(from, to).corruptBit(bits);
  }

  /** Whether something in flight may arrive now: a cut made after the send still stops it. */
  isOpen(from: number, to: number, sort = otherTraffic): boolean {
    return !includesTraffic(this.link(from, to).cutTraffic, sort);
  }

  hold(from: number, to: number, message: HeldMessage, sort = otherTraffic): void {
    this.link(from, to).hold(sort, message);
  }

  cut(from: number, to: number, traffic: TrafficSet = allTraffic): void {
    this.link(from, to).cutTraffic |= traffic;
  }

  startHolding(from: number, to: number, traffic: TrafficSet = allTraffic): void {
    this.link(from, to).heldTraffic |= traffic;
  }

  /** Takes held messages out in the order in which they were sent; the link goes on holding. */
  takeHeld(from: number, to: number, choice: HeldChoice): HeldMessage[] {
    return this.link(from, to).takeHeld(choice);
  }

  /** Removes cut and hold. Returns what was held, in the order it was sent. */
  mend(from: number, to: number): HeldMessage[] {
    const link = this.link(from, to);
    link.cutTraffic = 0;
    link.heldTraffic = 0;
    return link.takeHeld({ traffic: allTraffic, first: Infinity });
  }

  /** Links that are cut or hold messages now, as [from, to], ascending. */
  disturbed(): [number, number][] {
    return this.linksThat((link) => link.disturbed);
  }

  isDisturbed(from: number, to: number): boolean {
    return this.links[from * (this.endpoints + 1) + to]?.disturbed === true;
  }

  hasOwnSettings(): boolean {
    return this.links.some((link) => link !== undefined && link.own !== null);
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

/** A message that a link holds back. */
export interface HeldMessage {
  /** Sends it on, as if it were sent now. */
  release(): void;
  lose(): void;
}

/** Something that was sent and waits for its link. */
interface Held {
  readonly sort: number;
  readonly message: HeldMessage;
}

/** What of the held messages is meant. */
interface HeldChoice {
  readonly traffic: TrafficSet;
  /** The first so many of them, in the order in which they were sent. */
  readonly first: number;
}

/** What a link does beside what every link does. */
interface Own {
  readonly settings: LinkSettings;
  readonly parameters: LinkParameters;
  readonly corruptPer10k: number;
  readonly bytesPerSecond: number;
  readonly queueBytes: number;
}

/** One direction between two endpoints. */
class Link {
  readonly random: RandomStream;
  cutTraffic: TrafficSet = 0;
  heldTraffic: TrafficSet = 0;
  /** Nothing arrives before this time. */
  cloggedUntilNs = 0;
  own: Own | null = null;
  private lastDeliverNs = 0;
  /** When the last byte of what was sent so far has left the sender, on a link with a bandwidth. */
  private sentUntilNs = 0;
  private corruption: RandomStream | null = null;
  private held: Held[] = [];

  constructor(random: RandomStream) {
    this.random = random;
  }

  get disturbed(): boolean {
    return this.cutTraffic !== 0 || this.heldTraffic !== 0;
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
   * When so many bytes, handed over now, have left the sender: behind all that was handed over before. -1: the queue has no room for
   * them.
   */
  transmit(nowNs: number, bytes: number): number {
    if (this.own === null || this.own.bytesPerSecond === Infinity) return nowNs;
    const { bytesPerSecond, queueBytes } = this.own;
    const waitNs = Math.max(0, this.sentUntilNs - nowNs);
    const queued = Math.floor((waitNs * bytesPerSecond) / nsPerSecond);
    // A message that is larger than the whole queue passes when nothing waits.
    if (queued > 0 && queued + bytes > queueBytes) return -1;
    this.sentUntilNs = nowNs + waitNs + Math.ceil((bytes * nsPerSecond) / bytesPerSecond);
    return this.sentUntilNs;
  }

  arrivalNs(fromNs: number, { delayMinNs, delayMeanNs, reorderPer10k }: LinkParameters): number {
    const travelled = fromNs + delayMinNs + this.random.exponential(delayMeanNs);
    const drawn = travelled > this.cloggedUntilNs ? travelled : this.cloggedUntilNs;
    if (this.random.chance(reorderPer10k, 10_000)) return drawn;
    const arrival = drawn > this.lastDeliverNs ? drawn : this.lastDeliverNs;
    this.lastDeliverNs = arrival;
    return arrival;
  }

  /** Draws whether a bit of a message flips; from a stream of its own, so that delays stay what they are. */
  corrupts(): boolean {
    if (this.own === null || this.own.corruptPer10k === 0) return false;
    this.corruption ??= this.random.fork('corrupt');
    return this.corruption.chance(this.own.corruptPer10k, 10_000);
  }

  /** Which bit of a corrupted message flips. */
  corruptBit(bits: number): number {
    this.corruption ??= this.random.fork('corrupt');
    return this.corruption.below(bits);
  }

  hold(sort: number, message: HeldMessage): void {
    this.held.push({ sort, message });
  }

  /** Takes held messages out, in the order in which they were sent. */
  takeHeld({ traffic, first }: HeldChoice): HeldMessage[] {
    const taken: HeldMessage[] = [];
    const left: Held[] = [];
    for (const each of this.held) {
      if (taken.length < first && includesTraffic(traffic, each.sort)) taken.push(each.message);
      else left.push(each);
    }
    this.held = left;
    return taken;
  }
}
