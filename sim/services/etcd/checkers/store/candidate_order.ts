/**
 * Heuristics for the store checker's backtracking search (search.ts). The search assigns a write without a
 * response (an open operation) to each revision that no response claims (an open slot). This file decides
 * which writes it tries first. It is the entry point to observed_writes.ts, key_facts.ts, candidates.ts and
 * schedule.ts.
 *
 * The order does not affect the verdict. Without it, a wrong choice often surfaces many revisions later, and
 * backtracking grows exponentially with the number of open writes. With it the search rarely backtracks, and
 * checks a million operations in about a second.
 */
import type { EtcdHistory } from '../history/etcd_history.ts';
import { Candidates, explainsAll, type OpenClass } from './candidates.ts';
import { KeyFacts, type NextSeen } from './key_facts.ts';
import { type ObservedWrite, ObservedWrites } from './observed_writes.ts';
import type { PackedHistory, PastRead } from './packed_history.ts';
import { Schedule, Supply } from './schedule.ts';
import { Lists, lowerBound } from './slot_lists.ts';
import type { Slots } from './slots.ts';

/**
 * Tracks which writes without a response the checker has already assigned to revisions, while it searches for
 * a valid order.
 */
interface Usage {
  /**
   * Per class of interchangeable writes (`OpenClass`): how many of its writes have been assigned to revisions
   * beyond the writes that the key's observed version numbers require.
   */
  readonly extra: Int32Array;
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
  scarce: 2 ** 41,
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
 * If more keys than this can change at one revision, `bestAt` samples only this many keys and returns a
 * plausible candidate instead of the best one.
 */
const guessedKeysMin = 256;

/** Builds the heuristic that ranks the candidate writes for each unclaimed revision. */
export function orderCandidates(
  plan: PackedHistory,
  slots: Slots,
  watches: EtcdHistory['watches'],
  past: readonly PastRead[],
): CandidateOrder {
  const facts = new KeyFacts(plan, slots, new ObservedWrites(plan, slots, watches, past));
  return new CandidateOrder(new Candidates(plan, slots, facts), slots, plan.effects.size > 0);
}

/**
 * For each revision that no response claims (an open slot), ranks the writes without a response that may have
 * produced it.
 */
export class CandidateOrder {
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
  private readonly supply: Supply;
  private readonly schedule: Schedule;
  private readonly active: ActiveKeys;
  private readonly required: RequiredChanges;
  /** Per key: the index of its first entry in `candidates.classes`. The entries of one key are contiguous. */
  private readonly firstClass: Int32Array;
  private readonly lowestOfClass: Float64Array;
  // The candidate writes for the revision that was ranked most recently, and their ranks.
  private readonly entries: number[] = [];
  private readonly ranks: number[] = [];
  /**
   * `ranked` is the index in `slots.open` of the revision whose complete ranking is cached in `entries` and
   * `ranks`, or -1 if none. `rankedCount` is the number of cached entries.
   */
  private ranked = -1;
  private rankedCount = 0;
  /** True if the last `bestAt` result came from a sample and may not be the best. */
  isGuess = false;

  /**
   * `hasEffects` is true if the history has writes that were added with `PackedHistory.addEffect`, whose
   * responses are not checked. `KeyFacts` does not account for such writes.
   */
  constructor(candidates: Candidates, slots: Slots, hasEffects: boolean) {
    this.hasEffects = hasEffects;
    this.candidates = candidates;
    this.facts = candidates.facts;
    this.slots = slots;
    const lowestOfKey = new Float64Array(candidates.touchedFrom.length).fill(Infinity);
    this.firstClass = new Int32Array(lowestOfKey.length).fill(-1);
    candidates.classes.forEach(({ key, members }, number) => {
      if (this.firstClass[key] === -1) this.firstClass[key] = number;
      const lowest = candidates.lowest[members[0] as number] as number;
      if (lowest < (lowestOfKey[key] as number)) lowestOfKey[key] = lowest;
    });
    this.active = new ActiveKeys(slots, this.facts, lowestOfKey);
    this.required = new RequiredChanges(this.facts, lowestOfKey.length);
    this.lowestOfClass = Float64Array.from(
      candidates.classes,
      ({ members }) => candidates.lowest[members[0] as number] as number,
    );
    this.hidden = slots.open.filter((_, index) => candidates.identified[index] === null);
    this.deadlines = new Int32Array(this.facts.quota.length);
    this.schedule = new Schedule(candidates, slots);
    this.supply = new Supply(candidates, slots, this.schedule);
  }

  private readonly found: NextSeen = { kind: 'nothing', at: 0, changed: 0 };
  /** The key whose next observation is cached in `found`, or -1 if none. */
  private foundKey = -1;

  /**
   * Lists the candidates that may have produced an open slot (a revision that no response claims). `mod`
   * holds each key's current mod revision. A candidate is an operation index, or `~n` for any operation of
   * class n. The order is:
   *
   * - changes that a later observation requires, earliest deadline first (Jackson 1955)
   * - changes that nothing contradicts, preferring classes with more spare operations
   * - changes that would have to be undone before a later observation
   */
  listAt(index: number, mod: Int32Array, usage: Usage): readonly number[] {
    const identified = this.candidates.identified[index];
    if (identified) return identified;
    const count = this.ranked === index ? this.rankedCount : this.rankAll(index, mod, usage, false);
    const { entries, ranks } = this;
    const order = Array.from({ length: count }, (_, at) => at);
    order.sort(
      (a, b) =>
        (ranks[a] as number) - (ranks[b] as number) || (entries[a] as number) - (entries[b] as number),
    );
    return order.map((at) => entries[at] as number);
  }

  /**
   * Returns the candidate that `listAt` would list first, without sorting the others, or null if there is no
   * candidate. With many keys it may return a merely plausible candidate and set `isGuess`.
   */
  bestAt(index: number, mod: Int32Array, usage: Usage): number | null {
    const identified = this.candidates.identified[index];
    this.isGuess = false;
    if (identified) return identified[0] ?? null;
    const slot = this.slots.open[index] as number;
    const evidence = this.facts.evidence.get(slot);
    if (evidence === undefined) {
      // Usually a later read requires some key to change, so first rank only the candidates for those keys.
      const best = this.bestOf(this.rankAll(index, mod, usage, true));
      if (best >= 0 && (this.ranks[best] as number) <= this.slots.count) return this.entries[best] as number;
      const guess = this.active.count > guessedKeysMin ? this.guess(index, slot, mod, usage) : null;
      this.isGuess = guess !== null;
      if (guess !== null) return guess;
    }
    const count = this.rankAll(index, mod, usage, false);
    // Cache the ranking: if the best candidate fails, `listAt` is called next.
    [this.ranked, this.rankedCount] = [index, count];
    const best = this.bestOf(count);
    return best < 0 ? null : (this.entries[best] as number);
  }

  /**
   * Ranks the writes of a sample of keys. Returns the best of them if no later observation contradicts it, or
   * else null.
   */
  private guess(index: number, slot: number, mod: Int32Array, usage: Usage): number | null {
    const { active } = this;
    let count = 0;
    for (let at = 0; at < guessedKeysMin; at++) {
      const key = active.keys[(at + index) % active.count] as number;
      count = this.rankClasses(key, slot, false, mod, usage, count);
    }
    const best = this.bestOf(count);
    return best >= 0 && (this.ranks[best] as number) <= Rank.free ? (this.entries[best] as number) : null;
  }

  /** The index of the best-ranked entry, or -1 if there is none. */
  private bestOf(count: number): number {
    const { entries, ranks } = this;
    let best = -1;
    for (let at = 0; at < count; at++) {
      const better =
        best < 0 ||
        (ranks[at] as number) < (ranks[best] as number) ||
        (ranks[at] === ranks[best] && (entries[at] as number) < (entries[best] as number));
      if (better) best = at;
    }
    return best;
  }

  /**
   * Ranks the candidate writes for the revision `slots.open[index]`, stores them in `entries` and `ranks`,
   * and returns their number. If `calledFor` is true, a key's classes of interchangeable writes are ranked
   * only if a later read requires that key to change.
   */
  private rankAll(index: number, mod: Int32Array, usage: Usage, calledFor: boolean): number {
    const slot = this.slots.open[index] as number;
    this.ranked = -1;
    this.foundKey = -1;
    const evidence = this.facts.evidence.get(slot);
    let count = this.rankOthers(slot, evidence, mod, usage);
    if (evidence !== undefined) return this.rankSeen(slot, evidence, mod, usage, count);
    const { active, required } = this;
    active.moveTo(index);
    for (let at = 0; at < active.count; at++) {
      const key = active.keys[at] as number;
      if (calledFor && !required.isRequired(key, slot, mod[key] as number, usage.spent)) continue;
      count = this.rankClasses(key, slot, false, mod, usage, count);
    }
    return count;
  }

  /**
   * Ranks the candidates that are not in any class of interchangeable operations, and writes them to the
   * start of `entries`. Returns how many it wrote.
   */
  private rankOthers(
    slot: number,
    evidence: readonly ObservedWrite[] | undefined,
    mod: Int32Array,
    usage: Usage,
  ): number {
    const { candidates, entries, ranks } = this;
    let count = 0;
    for (const candidate of candidates.singles) {
      const { operation, certain, lowest, highest, expects } = candidate;
      if (lowest > slot) break;
      if (highest < slot) continue;
      if (expects >= 0 && mod[certain[0] as number] !== expects) {
        entries[count] = operation;
        ranks[count++] = Rank.nothing;
        continue;
      }
      if (!candidates.fits(candidate, slot) || (evidence !== undefined && !explainsAll(candidate, evidence)))
        continue;
      let rank = certain.length === 0 ? Rank.free : Infinity;
      for (const key of certain) {
        const until = this.rank(key, true, slot, mod[key] as number, usage.spent);
        // Prefer a compare-and-swap to an unconditional put: the put can still take effect later, but the
        // swap fails once its key changes. If there are too few other puts to explain the key's observed
        // versions, the swap is also due by the last revision at which its compare holds.
        const isNeeded = until < Rank.free && this.supply.spare(key, slot, usage.extra) < 0;
        const due = isNeeded ? Math.min(until, highest) : until;
        rank = Math.min(rank, due < Rank.free ? due - 0.5 : due);
      }
      if (rank === Rank.never && expects >= 0 && evidence === undefined) continue;
      entries[count] = operation;
      ranks[count++] = rank;
    }
    return count;
  }

  /**
   * If reads or watch events show that exactly one key changed at this slot, adds that key's classes of
   * operations to `entries`. Returns the new number of entries.
   */
  private rankSeen(
    slot: number,
    evidence: readonly ObservedWrite[],
    mod: Int32Array,
    usage: Usage,
    count: number,
  ): number {
    const key = evidence[0]?.key ?? -1;
    const isOne = key >= 0 && evidence.every((each) => each.key === key);
    if (!isOne || !this.facts.mayChange(key, slot)) return count;
    return this.rankClasses(key, slot, true, mod, usage, count);
  }

  /**
   * Ranks each class of interchangeable operations on `key` and appends it to `entries`, starting at index
   * `from`. Returns the new number of entries.
   */
  private rankClasses(
    key: number,
    slot: number,
    isSeen: boolean,
    mod: Int32Array,
    usage: Usage,
    from: number,
  ): number {
    const { facts, candidates, entries, ranks, lowestOfClass } = this;
    const { classes } = candidates;
    const segment = isSeen ? -1 : facts.segmentAt(key, slot);
    const isSpent = segment >= 0 && (usage.spent[segment] as number) >= (facts.quota[segment] as number);
    let [count, putRank] = [from, isSpent ? Rank.usedUp : -1];
    for (let number = this.firstClass[key] as number; classes[number]?.key === key; number++) {
      const each = classes[number] as OpenClass;
      const { isPut, isCreate } = each;
      // Skip a class whose operations were all called too late for this slot. Also skip deletes if the change
      // at this slot was observed, or if the slot lies between two observed versions of the key (a segment).
      if ((lowestOfClass[number] as number) > slot || (!isPut && (isSeen || segment >= 0))) continue;
      let rank: number;
      if (!this.hasFree(each, usage.firstFree[number] as number, slot)) rank = Rank.usedUp;
      else if (isCreate && mod[key] !== 0) rank = Rank.nothing;
      else if (!isPut) rank = this.rank(key, false, slot, mod[key] as number, usage.spent);
      else
        rank = putRank = putRank >= 0 ? putRank : this.rank(key, true, slot, mod[key] as number, usage.spent);
      if (rank === Rank.free && isPut && !isCreate) {
        const spare = this.supply.spare(key, slot, usage.extra);
        rank = spare > 0 ? Rank.free - Math.min(spare, 2 ** 20) : Rank.scarce;
      }
      if (rank === Rank.never && !isSeen) continue;
      if (rank === Rank.against && !this.canUndo(key, isPut, usage)) rank = Rank.nothing;
      entries[count] = ~number;
      ranks[count++] = rank;
    }
    return count;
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
  private canUndo(key: number, isPut: boolean, { firstFree }: Usage): boolean {
    const { classes } = this.candidates;
    for (let number = this.firstClass[key] as number; classes[number]?.key === key; number++) {
      const each = classes[number] as OpenClass;
      if (each.isPut !== isPut && this.hasFree(each, firstFree[number] as number, this.found.at)) return true;
    }
    return false;
  }

  private hasFree({ members }: OpenClass, firstFree: number, slot: number): boolean {
    if (firstFree >= members.length) return false;
    return (this.candidates.lowest[members[firstFree] as number] as number) <= slot;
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
    let last = lowerBound(hidden, slot, 0, hidden.length) - 1;
    // Skip back over the intervals in which the key is known to be unchanged.
    for (; at >= first && last >= 0 && (until[at] as number) >= (hidden[last] as number); at--) {
      if ((from[at] as number) >= (hidden[last] as number)) continue;
      slot = from[at] as number;
      last = lowerBound(hidden, slot, 0, hidden.length) - 1;
    }
    const deadline = Math.max(1, last < 0 ? 0 : (hidden[last] as number));
    this.deadlines[segment] = deadline;
    return deadline;
  }

  /**
   * Ranks a put or a delete of `key` at `slot`. Lower ranks are tried first. If a later read requires the
   * change, the rank is the slot by which it must happen. Otherwise it is a `Rank` value.
   */
  private rank(key: number, isPut: boolean, slot: number, mod: number, spent: Int32Array): number {
    const { facts, found } = this;
    const segment = isPut ? facts.segmentAt(key, slot) : -1;
    if (segment >= 0) {
      // Give this put top priority: a compare-and-swap without a response expects the key to have this mod
      // revision, and would fail after any other choice.
      if (this.schedule.isExpected(key, slot)) return 1;
      const planned = this.schedule.slotOf(segment, spent[segment] as number);
      if (planned > slot && this.schedule.isExpected(key, planned)) return Rank.scarce;
      const deadline = planned > 0 ? planned : this.deadlineOf(key, segment);
      return Math.min(deadline, facts.changedBefore(key, slot, mod, deadline));
    }
    const exists = mod !== 0;
    if (!isPut && !exists) return Rank.nothing;
    if (this.foundKey !== key) facts.next(key, slot, mod, found);
    this.foundKey = key;
    const { kind, at, changed } = found;
    if (isPut) {
      if (kind === 'present')
        return exists ? Math.min(changed, Rank.free) : this.schedule.slotBefore(key, at);
      if (kind === 'absent') {
        if (this.cannotBeDeleted(key, at)) return Rank.never;
        return exists ? Rank.undone : Rank.against;
      }
      return Math.min(changed, Rank.free);
    }
    if (kind === 'absent') return this.schedule.slotBefore(key, at);
    return kind === 'present' ? Rank.against : changed < Infinity ? Rank.free : Rank.freeDelete;
  }
}

/**
 * The keys that can have changed at one revision that no response claims (an open slot), according to the
 * recorded reads and writes. `moveTo` updates the set incrementally, so the cost per revision does not depend
 * on the total number of keys.
 */
class ActiveKeys {
  /** The first `count` entries are the active keys, unordered. */
  readonly keys: Int32Array;
  count = 0;
  private readonly place: Int32Array;
  /**
   * The keys that join the set at each open slot (a revision that no response claims). For open slot i, they
   * are the entries of `enter.value` from `enter.start[i]` up to `enter.start[i + 1]`.
   */
  private readonly enter: Lists;
  /** The keys that leave the set at each open slot, stored like `enter`. */
  private readonly leave: Lists;
  /** The index in `slots.open` of the revision that the set currently describes. */
  private at = -1;

  /**
   * `lowest` gives, per key, the first slot (revision) at which the key can change, or Infinity if it never
   * can.
   */
  constructor(slots: Slots, facts: KeyFacts, lowest: Float64Array) {
    this.keys = new Int32Array(lowest.length);
    this.place = new Int32Array(lowest.length).fill(-1);
    const [enter, leave] = [new Lists(), new Lists()];
    for (let each = 0; each < lowest.length; each++) {
      if (lowest[each] === Infinity) continue;
      collect(slots, facts, each, lowest[each] as number, (start, end) => {
        enter.add(start, each, 0);
        leave.add(end, each, 0);
      });
    }
    [this.enter, this.leave] = [enter.finish(slots.open.length + 1), leave.finish(slots.open.length + 1)];
  }

  /**
   * Updates the set to the keys that can change at the revision `slots.open[index]`. It can move forwards or
   * backwards.
   */
  moveTo(index: number): void {
    const { enter, leave } = this;
    while (this.at < index) {
      this.at++;
      for (let n = leave.start[this.at] as number; n < (leave.start[this.at + 1] as number); n++)
        this.remove(leave.value[n] as number);
      for (let n = enter.start[this.at] as number; n < (enter.start[this.at + 1] as number); n++)
        this.add(enter.value[n] as number);
    }
    while (this.at > index) {
      for (let n = enter.start[this.at] as number; n < (enter.start[this.at + 1] as number); n++)
        this.remove(enter.value[n] as number);
      for (let n = leave.start[this.at] as number; n < (leave.start[this.at + 1] as number); n++)
        this.add(leave.value[n] as number);
      this.at--;
    }
  }

  private add(key: number): void {
    this.place[key] = this.count;
    this.keys[this.count++] = key;
  }

  private remove(key: number): void {
    const last = this.keys[--this.count] as number;
    const place = this.place[key] as number;
    this.keys[place] = last;
    this.place[last] = place;
    this.place[key] = -1;
  }
}

/**
 * Calls `found` with each range [start, end) of indexes in `slots.open` (the revisions that no response
 * claims) at which `key` can have changed. The key cannot have changed where reads prove that it stayed the
 * same, or where known writes already explain its observed version numbers.
 */
function collect(
  slots: Slots,
  facts: KeyFacts,
  key: number,
  lowest: number,
  found: (start: number, end: number) => void,
): void {
  const { open } = slots;
  const { value: from, other: until } = facts.calm;
  const [firstCalm, endCalm] = [facts.calm.start[key] as number, facts.calm.start[key + 1] as number];
  const segmentEnd = facts.segmentStart[key + 1] as number;
  let segment = facts.segmentStart[key] as number;
  /** The index of the key's first interval without changes that starts at or after the current slot. */
  let calm = firstCalm;
  let start = -1;
  for (let index = slots.openBelowOrAt(lowest - 1); index < open.length;) {
    const slot = open[index] as number;
    while (calm < endCalm && (from[calm] as number) < slot) calm++;
    while (segment < segmentEnd && (facts.segmentTo[segment] as number) < slot) segment++;
    // Find the next slot at which the answer can differ: the start or end of an interval without changes, or
    // of a segment between two observed versions.
    let next = calm < endCalm ? (from[calm] as number) : Infinity;
    let isFree = true;
    // Intervals do not overlap, so only the last one that started before the slot can contain it.
    if (calm > firstCalm && (until[calm - 1] as number) >= slot) {
      isFree = false;
      next = Math.min(next, until[calm - 1] as number);
    }
    if (segment < segmentEnd) {
      const isIn = (facts.segmentFrom[segment] as number) < slot;
      next = Math.min(next, (isIn ? facts.segmentTo : facts.segmentFrom)[segment] as number);
      if (isIn && (facts.quota[segment] as number) <= 0) isFree = false;
    }
    if (isFree && start < 0) start = index;
    if (!isFree && start >= 0) {
      found(start, index);
      start = -1;
    }
    index = next === Infinity ? open.length : Math.max(index + 1, slots.openBelowOrAt(next));
  }
  if (start >= 0) found(start, open.length);
}

/**
 * Codes for the condition under which a later read requires a key to change. `RequiredChanges` caches one
 * number per key. A negative number is one of these codes. Any other number is the index of a segment (the
 * revisions between two observed versions of the key) that may need unobserved puts.
 */
const Requirement = { nothing: -1, ifAbsent: -2, ifPresent: -3, perhaps: -4 } as const;

/**
 * Determines whether a later read or watch event requires a key to change. It is queried for many keys at
 * every revision that no response claims, so it caches each result for a range of revisions.
 */
export class RequiredChanges {
  private readonly facts: KeyFacts;
  /** Per key: the cached result is valid for the slots [from, until]. */
  private readonly from: Int32Array;
  private readonly until: Int32Array;
  private readonly call: Int32Array;

  constructor(facts: KeyFacts, keys: number) {
    this.facts = facts;
    this.from = new Int32Array(keys).fill(1);
    this.until = new Int32Array(keys);
    this.call = new Int32Array(keys);
  }

  /**
   * Whether a later observation requires the key to change. `mod` is the key's current mod revision, or 0 if
   * it is absent. `spent` counts the changes already assigned to each segment (the revisions between two
   * observed versions of a key).
   */
  isRequired(key: number, slot: number, mod: number, spent: Int32Array): boolean {
    if (slot > (this.until[key] as number) || slot < (this.from[key] as number)) this.refresh(key, slot);
    const call = this.call[key] as number;
    if (call >= 0) return (spent[call] as number) < (this.facts.quota[call] as number);
    if (call === Requirement.nothing) return false;
    return call === Requirement.perhaps || (call === Requirement.ifAbsent) === (mod === 0);
  }

  private refresh(key: number, slot: number): void {
    const { facts } = this;
    const segment = facts.segmentEndingFrom(key, slot);
    this.from[key] = slot;
    if (segment >= 0 && (facts.segmentFrom[segment] as number) < slot) {
      this.until[key] = facts.segmentTo[segment] as number;
      this.call[key] = segment;
      return;
    }
    const rewritten = facts.rewritten(key, slot);
    const present = facts.presentFrom(key, slot);
    const absent = facts.absentFrom(key, slot);
    const differs = facts.differsFrom(key, slot);
    const end = segment >= 0 ? (facts.segmentFrom[segment] as number) : 2 ** 31 - 1;
    this.until[key] = Math.min(rewritten - 1, present, absent, differs, end);
    this.call[key] =
      differs < rewritten
        ? Requirement.perhaps
        : present < rewritten && present <= absent
          ? Requirement.ifAbsent
          : absent < rewritten
            ? Requirement.ifPresent
            : Requirement.nothing;
  }
}
