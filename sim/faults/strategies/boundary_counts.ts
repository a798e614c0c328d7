/**
 * Counts I/O boundaries in order to recognise the rare ones. A system passes those while it reacts to a
 * fault, whatever its protocol is:
 *
 *     a new log line or message type       "became candidate", a vote
 *     a usual call with an unusual cause   a write that a timer has started, instead of a message
 *     traffic on a quiet link              one follower sends to another
 *
 * So boundaries are told apart more finely than sites (see `siteOf`): by their whole text, by the step of
 * their protocol, and by the first boundary of their turn.
 *
 * The first sign is the surest, because a delay alone can cause the others. A boundary is novel if the
 * baseline has seldom passed its text or step, however often this run has.
 */
import { nsPerMs } from '../../../core/limits.ts';
import type { PassedBoundary } from '../../world/boundaries.ts';
import type { BaselineCounts, Nemesis } from '../nemesis.ts';

/** A boundary is rare while it has been passed at most this often, or at most once in `rareIntervalMs`. */
const rareCountMax = 3;
const rareIntervalMs = 2000;
/** Texts may contain data, which would make each one new. Further variants of a site count as one. */
const variantsMax = 64;
const textLengthMax = 120;
const wordWithDigit = /[a-z]*\d\w*/gi;
/** The number of recent messages that show which member is the busiest. */
const recentSendersMax = 24;

interface Count {
  turns: number;
  lastNs: number;
}

const newCount = (): Count => ({ turns: 0, lastNs: -1 });

/** Returns a number for a machine and its peer, which is 0 if there is none. */
const pairOf = (machine: number, peer: number): number => machine * 0x1_0000 + peer;

/** The boundaries of one place that have the same detail. */
interface Variant {
  /** It is the same in every run. */
  readonly name: string;
  /** The name and the count that it shares with the variants that differ only in their turns. */
  readonly detail: string;
  readonly ofDetail: Count;
  /** The count of the whole group, because the members' roles differ from run to run. */
  readonly ofGroup: Count;
  /** By `pairOf` the machine and its peer. */
  readonly ofMachines: Map<number, Count>;
}

/** A boundary that is rare, novel or both. */
export interface UnusualBoundary {
  readonly variant: string;
  /** Whether its variant is rare in this run and in the baseline. */
  readonly isRare: boolean;
  readonly isNovel: boolean;
}

/** A site as the machines of a group share it. */
interface Place {
  readonly name: string;
  /** By the text or the step of the protocol, and then by the place at which the turn began. */
  readonly variants: Map<string, Map<Place | undefined, Variant>>;
  variantCount: number;
}

/** The boundaries of one run. It keeps no reference to the run, so that a baseline can outlive that. */
export class BoundaryCounts implements BaselineCounts {
  private readonly places = new Map<string, Place>();
  private readonly placesBySite = new Map<string, Place>();
  private readonly variants = new Map<string, Variant>();
  private readonly ofDetails = new Map<string, Count>();
  /** The messages between two members of a group, by `pairOf` the sender and the receiver. */
  private readonly ofLinks = new Map<number, Count>();
  /** The latest turn of each machine. */
  private readonly turns: ({ readonly atNs: number; readonly first: Place } | undefined)[] = [];
  private readonly recentSenders: number[] = [];
  private lanesByName: ReadonlyMap<string, number> | undefined;
  private lastNs = 0;

  /** Counts a boundary, and describes it if it is unusual. Without a `baseline`, this run stands in. */
  add(nemesis: Nemesis, boundary: PassedBoundary, baseline?: BaselineCounts): UnusualBoundary | undefined {
    const { machine, kind, target } = boundary;
    const { lanes, groups, nowNs } = nemesis.internals;
    const group = lanes[machine]?.group;
    if (group === undefined) return undefined;
    this.lastNs = nowNs;
    this.lanesByName ??= new Map(lanes.map(({ name, id }) => [name, id]));
    const other = this.lanesByName.get(target) ?? 0;
    const peer = lanes[other]?.group === group ? other : 0;
    const pair = pairOf(machine, peer);
    let endsSilence = false;
    if (peer !== 0 && kind === 'send') {
      endsSilence = nowNs - (this.ofLinks.get(pair)?.lastNs ?? -Infinity) > rareIntervalMs * nsPerMs;
      this.count(this.ofLinks, pair);
      if (this.recentSenders.push(machine) > recentSendersMax) this.recentSenders.shift();
    }
    const { name, detail, ofDetail, ofGroup, ofMachines } = this.variantOf(nemesis, boundary, group);
    this.countTurn(ofDetail);
    this.countTurn(ofGroup);
    const isNovel = (baseline ?? this).isRareDetail(detail);
    const isRare =
      this.isRare(this.count(ofMachines, pair)) &&
      (baseline === undefined ||
        baseline.isRareVariant(name) ||
        // Which link is quiet depends on the leader, so only this run can tell.
        (endsSilence && baseline.hasQuietLink(groups.get(group)?.members ?? [])));
    return isRare || isNovel ? { variant: name, isRare, isNovel } : undefined;
  }

  /** Returns the one of these machines that has lately sent the most messages within its group, if any. */
  busiestOf(machines: readonly number[]): number | undefined {
    const sentBy = (machine: number): number => this.recentSenders.filter((each) => each === machine).length;
    return machines.filter((each) => sentBy(each) > 0).sort((a, b) => sentBy(b) - sentBy(a) || a - b)[0];
  }

  /** Every boundary comes here, so a known variant is found without building a string. */
  private variantOf({ internals }: Nemesis, boundary: PassedBoundary, group: string): Variant {
    const { machine, kind, text, site } = boundary;
    const place = this.placesBySite.get(site) ?? this.addSite(site, group);
    const turn = this.turns[machine];
    const isFirst = turn?.atNs !== this.lastNs;
    if (isFirst) this.turns[machine] = { atNs: this.lastNs, first: place };
    const first = isFirst || kind === 'log' ? undefined : turn.first;
    const detail =
      kind === 'log'
        ? text.slice(0, textLengthMax).replace(wordWithDigit, '#')
        : (internals.tcp.atBoundary?.step.name ?? '');
    const known = place.variants.get(detail)?.get(first);
    if (known !== undefined) return known;
    if (place.variantCount === variantsMax) return this.variantNamed(place.name, undefined);
    const variant = this.variantNamed(`${place.name} ${detail}`, first);
    place.variantCount++;
    place.variants
      .getOrInsertComputed(detail, () => new Map<Place | undefined, Variant>())
      .set(first, variant);
    return variant;
  }

  private addSite(site: string, group: string): Place {
    const name = `${group}${site.slice(site.indexOf(' '))}`;
    const place = this.places.getOrInsertComputed(name, (): Place => ({
      name,
      variants: new Map(),
      variantCount: 0,
    }));
    this.placesBySite.set(site, place);
    return place;
  }

  private variantNamed(detail: string, first: Place | undefined): Variant {
    const name = `${detail} ${first?.name ?? ''}`;
    return this.variants.getOrInsertComputed(name, (): Variant => {
      const ofDetail = this.ofDetails.getOrInsertComputed(detail, newCount);
      return { name, detail, ofDetail, ofGroup: newCount(), ofMachines: new Map() };
    });
  }

  private count(counts: Map<number, Count>, pair: number): Count {
    return this.countTurn(counts.getOrInsertComputed(pair, newCount));
  }

  /** A loop, such as one send for each peer, counts once. */
  private countTurn(count: Count): Count {
    if (count.lastNs !== this.lastNs) count.turns++;
    count.lastNs = this.lastNs;
    return count;
  }

  private isRare(count: Count | undefined): boolean {
    return (count?.turns ?? 0) <= Math.max(rareCountMax, this.lastNs / (rareIntervalMs * nsPerMs));
  }

  isRareVariant(variant: string): boolean {
    return this.isRare(this.variants.get(variant)?.ofGroup);
  }

  isRareDetail(detail: string): boolean {
    return this.isRare(this.ofDetails.get(detail));
  }

  hasQuietLink(members: readonly number[]): boolean {
    const isQuiet = (from: number, to: number): boolean =>
      (this.ofLinks.get(pairOf(from, to))?.turns ?? 0) <= rareCountMax;
    return members.some((from) => members.some((to) => from !== to && isQuiet(from, to)));
  }
}
