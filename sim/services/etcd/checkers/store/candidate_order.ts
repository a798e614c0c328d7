/**
 * Heuristics for the store checker's backtracking search (search.ts). The search assigns a write without a
 * response (an open operation) to each revision that no response claims (an open slot). This file decides
 * which writes it tries first where the commit order (commit_order.ts) is unknown or does not fit. It is the
 * entry point to observed_writes.ts, key_facts.ts and candidates.ts.
 *
 * The order does not affect the verdict. Without it, a wrong choice often surfaces many revisions later, and
 * backtracking grows exponentially with the number of open writes.
 */
import { lowerBound } from '../../../../../core/base/binary_search.ts';
import type { EtcdHistory } from '../history/etcd_history.ts';
import { type Candidate, Candidates, explainsAll, type OpenClass } from './candidates.ts';
import { KeyFacts, type NextSeen } from './key_facts.ts';
import { ObservedWrites } from './observed_writes.ts';
import type { IndexedHistory, PastRead } from './indexed_history.ts';
import type { Slots } from './slots.ts';

/**
 * Tracks which writes without a response the checker has already assigned to revisions, while it searches for
 * a valid order.
 */
interface Usage {
  /**
   * Per class of interchangeable writes: the index of its first write that has not been assigned to a
   * revision yet.
   */
  readonly firstFree: Int32Array;
  /**
   * Per segment (the revisions between two observed versions of a key, see `KeyFacts`): how many changes of
   * the key have been assigned to revisions in that segment.
   */
  readonly spent: Int32Array;
}

/**
 * Ranks of candidate writes, from most to least likely. The checker tries lower ranks first. These values are
 * for changes that no later read requires. A required change instead gets the slot (revision) by which it
 * must happen as its rank, which is lower than all these values.
 */
const Rank = {
  free: 2 ** 40,
  freeDelete: 2 ** 42,
  undone: 2 ** 43,
  against: 2 ** 44,
  nothing: 2 ** 45,
  usedUp: 2 ** 46,
  /**
   * The change cannot have happened at this revision, regardless of which operations produced the other
   * revisions.
   */
  never: 2 ** 47,
} as const;

/**
 * For each revision that no response claims (an open slot), ranks the writes without a response that may have
 * produced it.
 */
export class CandidateOrder {
  /** Whether some writes were added with `IndexedHistory.addEffect`. `KeyFacts` does not account for them. */
  private readonly hasEffects: boolean;
  readonly candidates: Candidates;
  private readonly facts: KeyFacts;
  private readonly slots: Slots;
  /**
   * The open slots (revisions that no response claims) for which no read or watch event shows what changed.
   */
  private readonly hidden: readonly number[];
  /**
   * Caches the result of `deadlineOf` for each segment (the revisions between two observed versions of a
   * key). 0 if not computed yet.
   */
  private readonly deadlines: Int32Array;
  /** The next observation of the key that was ranked last. */
  private readonly found: NextSeen = { kind: 'nothing', at: 0, changed: 0 };

  constructor(
    plan: IndexedHistory,
    slots: Slots,
    watches: EtcdHistory['watches'],
    past: readonly PastRead[],
  ) {
    this.hasEffects = plan.effects.size > 0;
    this.facts = new KeyFacts(plan, slots, new ObservedWrites(plan, slots, watches, past));
    this.candidates = new Candidates(plan, slots, this.facts);
    this.slots = slots;
    this.hidden = slots.open.filter((_, index) => this.candidates.identified[index] === null);
    this.deadlines = new Int32Array(this.facts.quota.length);
  }

  /**
   * Lists the candidates that may have produced an open slot (a revision that no response claims). `mod`
   * holds each key's current mod revision. A candidate is an operation index, or `~n` for any operation of
   * class n. The order is:
   *
   * - changes that a later observation requires, earliest deadline first (Jackson 1955)
   * - changes that nothing contradicts
   * - changes that would have to be undone before a later observation
   */
  listAt(index: number, mod: Int32Array, usage: Usage): readonly number[] {
    const identified = this.candidates.identified[index];
    if (identified) return identified;
    const { candidates, facts } = this;
    const slot = this.slots.open[index] as number;
    const evidence = facts.evidence.get(slot) ?? [];
    const ranked: { readonly entry: number; readonly rank: number }[] = [];
    const add = (entry: number, rank: number): unknown =>
      (rank < Rank.never || evidence.length > 0) && ranked.push({ entry, rank });
    for (const each of candidates.singles) {
      if (each.lowest > slot) break;
      if (candidates.fits(each, slot) && explainsAll(each, evidence))
        add(each.operation, this.rankSingle(each, slot, mod));
    }
    candidates.classes.forEach(({ key, isPut, members }, number) => {
      if ((candidates.lowest[members[0] as number] as number) > slot || !facts.mayChange(key, slot)) return;
      // An observed change that identifies no operation is a put. Between two versions, there is no delete.
      if (
        isPut
          ? evidence.every((each) => each.key === key)
          : evidence.length === 0 && facts.segmentAt(key, slot) < 0
      )
        add(~number, this.rankClass(number, slot, mod[key] as number, usage));
    });
    return ranked.sort((a, b) => a.rank - b.rank || a.entry - b.entry).map(({ entry }) => entry);
  }

  /** Ranks an operation that is not in any class of interchangeable operations. */
  private rankSingle({ certain, expects }: Candidate, slot: number, mod: Int32Array): number {
    if (expects >= 0 && mod[certain[0] as number] !== expects) return Rank.nothing;
    if (certain.length === 0) return Rank.free;
    const rank = Math.min(...certain.map((key) => this.rank(key, true, slot, mod[key] as number)));
    // Prefer a compare-and-swap to an unconditional put: the put can still take effect later, but the swap
    // fails once its key changes.
    if (rank < Rank.free) return rank - 0.5;
    // Only a compare-and-swap is known to put its key. Another operation may delete it.
    return expects >= 0 ? rank : Math.min(rank, Rank.usedUp);
  }

  private rankClass(number: number, slot: number, mod: number, usage: Usage): number {
    const { facts } = this;
    const { key, isPut, isCreate } = this.candidates.classes[number] as OpenClass;
    if (!this.hasFree(number, slot, usage)) return Rank.usedUp;
    if (isCreate && mod !== 0) return Rank.nothing;
    const segment = facts.evidence.has(slot) ? -1 : facts.segmentAt(key, slot);
    if (segment >= 0 && (usage.spent[segment] as number) >= (facts.quota[segment] as number))
      return Rank.usedUp;
    const rank = this.rank(key, isPut, slot, mod);
    return rank === Rank.against && !this.canUndo(number, usage) ? Rank.nothing : rank;
  }

  /**
   * Whether it is impossible that any operation deleted the key by slot (revision) `absentAt`, where a read
   * found the key absent. If so, the key cannot have been put before that slot either.
   */
  private cannotBeDeleted(key: number, absentAt: number): boolean {
    return absentAt < (this.candidates.deletedFrom[key] as number) && !this.hasEffects;
  }

  /**
   * Whether an unused write without a response can reverse this change before the key is next observed. A
   * delete reverses a put, and a put reverses a delete.
   */
  private canUndo(number: number, usage: Usage): boolean {
    const { classes } = this.candidates;
    const { key, isPut } = classes[number] as OpenClass;
    // A key has at most three classes, and they are adjacent.
    for (let other = Math.max(0, number - 2); other <= number + 2; other++) {
      const each = classes[other];
      if (each?.key === key && each.isPut !== isPut && this.hasFree(other, this.found.at, usage)) return true;
    }
    return false;
  }

  private hasFree(number: number, slot: number, { firstFree }: Usage): boolean {
    const { classes, lowest } = this.candidates;
    const member = classes[number]?.members[firstFree[number] as number];
    return member !== undefined && (lowest[member] as number) <= slot;
  }

  /**
   * Returns the last slot in a key's segment (the range between two observed versions) at which the key can
   * have changed without being observed.
   */
  private deadlineOf(key: number, segment: number): number {
    const known = this.deadlines[segment] as number;
    if (known > 0) return known;
    const { facts, hidden } = this;
    const { start, value: from, other: until } = facts.calm;
    const first = start[key] as number;
    let slot = facts.segmentTo[segment] as number;
    let at = lowerBound(from, slot, first, start[key + 1] as number) - 1;
    let last = lowerBound(hidden, slot) - 1;
    // Skip back over the intervals in which the key is known to be unchanged.
    for (; at >= first && last >= 0 && (until[at] as number) >= (hidden[last] as number); at--) {
      if ((from[at] as number) >= (hidden[last] as number)) continue;
      slot = from[at] as number;
      last = lowerBound(hidden, slot) - 1;
    }
    const deadline = Math.max(1, last < 0 ? 0 : (hidden[last] as number));
    this.deadlines[segment] = deadline;
    return deadline;
  }

  /**
   * Ranks a put or a delete of `key` at `slot`. Lower ranks are tried first. If a later read requires the
   * change, the rank is the slot by which it must happen. Otherwise it is a `Rank` value.
   */
  private rank(key: number, isPut: boolean, slot: number, mod: number): number {
    const { facts, found } = this;
    const segment = isPut ? facts.segmentAt(key, slot) : -1;
    if (segment >= 0) {
      const deadline = this.deadlineOf(key, segment);
      return Math.min(deadline, facts.changedBefore(key, slot, mod, deadline));
    }
    const exists = mod !== 0;
    if (!isPut && !exists) return Rank.nothing;
    facts.next(key, slot, mod, found);
    const { kind, at, changed } = found;
    if (isPut) {
      if (kind === 'present') return exists ? Math.min(changed, Rank.free) : at;
      if (kind === 'absent') {
        if (this.cannotBeDeleted(key, at)) return Rank.never;
        return exists ? Rank.undone : Rank.against;
      }
      return Math.min(changed, Rank.free);
    }
    if (kind === 'absent') return at;
    return kind === 'present' ? Rank.against : changed < Infinity ? Rank.free : Rank.freeDelete;
  }
}
