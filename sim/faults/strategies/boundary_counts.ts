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
 */
import { getOrInsert } from '../../../core/base/maps.ts';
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

/** The boundaries of one run. It keeps no reference to the run, so that a baseline can outlive that. */
export class BoundaryCounts implements BaselineCounts {
  /** By machine, peer and variant. */
  private readonly ofMachines = new Map<string, Count>();
  /** By group and variant, because the members' roles differ from run to run. */
  private readonly ofGroups = new Map<string, Count>();
  /** The messages between two members of a group, by sender and receiver. */
  private readonly ofLinks = new Map<string, Count>();
  private readonly variants = new Map<string, Set<string>>();
  private readonly turns = new Map<number, { readonly atNs: number; readonly first: string }>();
  private readonly recentSenders: number[] = [];
  private lastNs = 0;

  /** Counts a boundary, and returns its variant if it is rare in this run and in the `baseline`. */
  add(nemesis: Nemesis, boundary: PassedBoundary, baseline?: BaselineCounts): string | undefined {
    const { machine, kind, target } = boundary;
    const { group } = nemesis.lane(machine);
    if (group === undefined) return undefined;
    this.lastNs = nemesis.nowNs;
    const members = nemesis.internals.groups.get(group)?.members ?? [];
    const peer = members.find((member) => nemesis.lane(member).name === target);
    if (peer !== undefined && kind === 'send') {
      this.count(this.ofLinks, `${machine} ${peer}`);
      if (this.recentSenders.push(machine) > recentSendersMax) this.recentSenders.shift();
    }
    const variant = `${group} ${this.variantOf(nemesis, boundary)}`;
    this.count(this.ofGroups, variant);
    if (!this.isRare(this.count(this.ofMachines, `${machine} ${peer} ${variant}`))) return undefined;
    if (baseline === undefined || baseline.isRareVariant(variant)) return variant;
    // Which link is quiet depends on the leader, so only this run can tell.
    return peer !== undefined && baseline.hasQuietLink(members) ? variant : undefined;
  }

  /** Returns the one of these machines that has lately sent the most messages within its group, if any. */
  busiestOf(machines: readonly number[]): number | undefined {
    const sentBy = (machine: number): number => this.recentSenders.filter((each) => each === machine).length;
    return machines.filter((each) => sentBy(each) > 0).sort((a, b) => sentBy(b) - sentBy(a) || a - b)[0];
  }

  private variantOf({ nowNs, internals }: Nemesis, { machine, kind, text, site }: PassedBoundary): string {
    const place = site.slice(site.indexOf(' '));
    const turn = this.turns.get(machine);
    if (turn?.atNs !== nowNs) this.turns.set(machine, { atNs: nowNs, first: place });
    const detail =
      kind === 'log'
        ? text.slice(0, textLengthMax).replace(wordWithDigit, '#')
        : `${internals.tcp.atBoundary?.step.name ?? ''} ${turn?.atNs === nowNs ? turn.first : ''}`;
    const known = getOrInsert(this.variants, place, () => new Set<string>());
    if (known.size < variantsMax) known.add(detail);
    return known.has(detail) ? `${place} ${detail}` : place;
  }

  /** A loop, such as one send for each peer, counts once. */
  private count(counts: Map<string, Count>, key: string): Count {
    const count = getOrInsert(counts, key, () => ({ turns: 0, lastNs: -1 }));
    if (count.lastNs !== this.lastNs) count.turns++;
    count.lastNs = this.lastNs;
    return count;
  }

  private isRare(count: Count | undefined): boolean {
    return (count?.turns ?? 0) <= Math.max(rareCountMax, this.lastNs / (rareIntervalMs * nsPerMs));
  }

  isRareVariant(variant: string): boolean {
    return this.isRare(this.ofGroups.get(variant));
  }

  hasQuietLink(members: readonly number[]): boolean {
    const isQuiet = (from: number, to: number): boolean =>
      (this.ofLinks.get(`${from} ${to}`)?.turns ?? 0) <= rareCountMax;
    return members.some((from) => members.some((to) => from !== to && isQuiet(from, to)));
  }
}
