/**
 * Later reads can prove that a key changed at one of several revisions that no response claims (open slots).
 * This file plans an open slot for each such change. The plan only decides what the checker's backtracking
 * search (search.ts) tries first. A poor plan makes the search longer but never changes the verdict.
 */
import { addTo, type Candidate, type Candidates } from './candidates.ts';
import type { KeyFacts } from './key_facts.ts';
import type { MissingChange } from './observed_writes.ts';
import { Cursor, Lists, lowerBound } from './slot_lists.ts';
import type { Slots } from './slots.ts';

/**
 * Limits the work of the bipartite matching: on average it may visit each already assigned slot this many
 * times.
 */
const visitsPerSlot = 64;

/** The writes without a response that can change one key. `Schedule` uses each of them at most once. */
class Makers {
  puts: readonly number[] = [];
  deletes: readonly number[] = [];
  readonly swaps: Candidate[] = [];
  /**
   * The open slots (unclaimed revisions) that some compare-and-swap expects as this key's mod revision. Its
   * client had probably read that revision, so the key probably changed there.
   */
  readonly guesses: number[] = [];
  /**
   * The last slot (revision) at which the write most recently picked by `next()` can take effect. It is
   * finite only for a compare-and-swap, which fails once its key has changed.
   */
  highest = Infinity;
  private putsUsed = 0;
  private deletesUsed = 0;

  /**
   * Picks an unused write to make a change in the slots (from, to], and returns the earliest slot at which
   * that write can take effect.
   */
  next({ isPut, from, to }: MissingChange, lowest: Float64Array): number {
    const at = isPut ? this.swaps.findIndex((each) => each.lowest <= to && each.highest > from) : -1;
    const [swap] = at < 0 ? [] : this.swaps.splice(at, 1);
    this.highest = swap?.highest ?? Infinity;
    if (swap !== undefined) return swap.lowest;
    const maker = isPut ? this.puts[this.putsUsed++] : this.deletes[this.deletesUsed++];
    const slot = maker === undefined ? 0 : (lowest[maker] as number);
    // If this write was called too late, some other operation must have made the change, so return 0 for no
    // lower bound.
    return slot > to ? 0 : slot;
  }
}

/**
 * Assigns each change that later reads require to a revision that no response claims (an open slot), by
 * bipartite matching. Assigning by earliest deadline is not enough, because a change's possible slots often
 * have gaps in which the key is known to be unchanged.
 */
export class Schedule {
  private readonly candidates: Candidates;
  private readonly slots: Slots;
  private readonly facts: KeyFacts;
  /**
   * The open slots (revisions that no response claims) for which no read or watch event shows what changed.
   */
  private readonly hidden: number[] = [];
  /** For each open slot, indexed like `slots.open`: how many entries of `hidden` precede it. */
  private readonly hiddenBefore: Int32Array;
  private readonly matching: Matching;
  /**
   * The reason why each change in the matching is required: the index of the segment whose version difference
   * implies it, or `~n` if it is `facts.missing[n]`.
   */
  private readonly cause: number[] = [];
  /**
   * `planned` holds the slots planned for each segment's changes, in ascending order. Those of segment s
   * begin at index `start[s]`.
   */
  private readonly start: Int32Array;
  private readonly planned: Int32Array;
  /**
   * Per key: for each change in `facts.missing`, maps the last slot at which it can happen to the slot
   * planned for it.
   */
  private readonly plannedBefore = new Map<number, Map<number, number>>();
  /**
   * Per slot: `key + 1` if a compare-and-swap without a response expects that key to have been put at this
   * slot, and the put is required. Otherwise 0.
   */
  private readonly expected: Int32Array;

  constructor(candidates: Candidates, slots: Slots) {
    this.candidates = candidates;
    this.slots = slots;
    this.facts = candidates.facts;
    this.hiddenBefore = new Int32Array(slots.open.length + 1);
    slots.open.forEach((slot, index) => {
      if (candidates.identified[index] === null && !this.facts.evidence.has(slot)) this.hidden.push(slot);
      this.hiddenBefore[index + 1] = this.hidden.length;
    });
    this.matching = new Matching(this.hidden.length, visitsPerSlot);
    this.expected = new Int32Array(slots.count + 1);
    this.collect();
    this.matching.run();
    this.start = new Int32Array(this.facts.quota.length + 1);
    this.planned = this.bySegment();
  }

  /** Returns the slot planned for a segment's nth change (counted from 0), or 0 if none is planned. */
  slotOf(segment: number, nth: number): number {
    const at = (this.start[segment] as number) + nth;
    return at < (this.start[segment + 1] as number) ? (this.planned[at] as number) : 0;
  }

  /**
   * Whether a compare-and-swap without a response expects the key to have been put at exactly this slot
   * (revision), and later reads require such a put.
   */
  isExpected(key: number, slot: number): boolean {
    return this.expected[slot] === key + 1;
  }

  /**
   * Returns the slot (revision) planned for the key's change that must happen by slot `to`. Returns `to` if
   * none is planned.
   */
  slotBefore(key: number, to: number): number {
    return this.plannedBefore.get(key)?.get(to) ?? to;
  }

  // --- Collecting the changes that later reads require, and the slots at which each can happen

  private collect(): void {
    const { facts } = this;
    const makers = this.makers();
    const missing = new Map<number, number[]>();
    facts.missing.forEach((change, number) => {
      if (!this.isSeen(change)) addTo(missing, change.key, number);
    });
    makers.forEach((ofKey, key) => this.collectKey(key, missing.get(key) ?? [], ofKey));
  }

  private collectKey(key: number, missing: number[], makers: Makers): void {
    const { facts } = this;
    missing.sort((a, b) => (facts.missing[a] as MissingChange).to - (facts.missing[b] as MissingChange).to);
    let next = 0;
    /**
     * Adds to the matching the key's entries of `facts.missing` that must happen by `slot`. Returns how many
     * of them lie within `segment`, so that the caller does not count them again among the puts that the
     * segment's versions imply.
     */
    const addMissing = (slot: number, segment: number): number => {
      let counted = 0;
      for (; next < missing.length; next++) {
        const number = missing[next] as number;
        const need = facts.missing[number] as MissingChange;
        if (need.to > slot) break;
        const isCounted = segment >= 0 && need.from >= (facts.segmentFrom[segment] as number);
        this.add(need, 1, isCounted ? segment : ~number, makers);
        if (isCounted) counted++;
      }
      return counted;
    };
    for (let at = facts.segmentStart[key] as number; at < (facts.segmentStart[key + 1] as number); at++) {
      const quota = facts.quota[at] as number;
      if (quota <= 0) continue;
      const [from, to] = [facts.segmentFrom[at] as number, facts.segmentTo[at] as number];
      addMissing(from, -1);
      this.add({ key, isPut: true, from, to }, quota - addMissing(to, at), at, makers);
    }
    addMissing(Infinity, -1);
  }

  private makers(): Makers[] {
    const { classes, singles, touchedFrom } = this.candidates;
    const makers = Array.from(touchedFrom, () => new Makers());
    for (const { key, isPut, isCreate, members } of classes) {
      if (!isCreate) (makers[key] as Makers)[isPut ? 'puts' : 'deletes'] = members;
    }
    for (const each of singles) {
      const ofKey = each.expects < 0 ? undefined : makers[each.certain[0] as number];
      if (ofKey === undefined) continue;
      ofKey.swaps.push(each);
      const slot = each.expects - this.slots.initial;
      if (this.slots.isOpen(slot) && !ofKey.guesses.includes(slot)) ofKey.guesses.push(slot);
    }
    return makers;
  }

  /** Adds `count` changes to the matching. All have the key and the range of slots given by `need`. */
  private add(need: MissingChange, count: number, cause: number, makers: Makers): void {
    if (count <= 0) return;
    const { matching } = this;
    const { key } = need;
    const first = this.cause.length;
    matching.begin();
    this.stretches(need);
    for (let n = 0; n < count; n++) {
      const lowest = makers.next(need, this.candidates.lowest);
      matching.add(this.placeFrom(lowest), this.placeFrom(Math.min(need.to, makers.highest) + 1));
      this.cause.push(cause);
    }
    for (const slot of makers.guesses) {
      if (slot <= need.from || slot > need.to) continue;
      const place = this.placeFrom(slot);
      if (this.hidden[place] !== slot) continue;
      for (let change = first; change < this.cause.length; change++) {
        if (!matching.prefer(change, place)) continue;
        this.expected[slot] = key + 1;
        break;
      }
    }
  }

  /**
   * Tells the matching which slots are allowed for the changes that are added next: the entries of `hidden`
   * in (from, to], except those at which the key is known to be unchanged.
   */
  private stretches({ key, from, to }: MissingChange): void {
    const { facts, matching } = this;
    const { start, value: calmFrom, other: calmUntil } = facts.calm;
    const end = start[key + 1] as number;
    let slot = from + 1;
    for (let calm = lowerBound(calmUntil, slot, start[key] as number, end); calm < end; calm++) {
      if ((calmFrom[calm] as number) > to) break;
      matching.stretch(this.placeFrom(slot), this.placeFrom((calmFrom[calm] as number) + 1));
      slot = Math.max(slot, (calmUntil[calm] as number) + 1);
    }
    matching.stretch(this.placeFrom(slot), this.placeFrom(to + 1));
  }

  /** Returns the index in `hidden` of its first slot at or after `slot`. */
  private placeFrom(slot: number): number {
    return this.hiddenBefore[this.slots.openBelowOrAt(slot - 1)] as number;
  }

  /**
   * Whether a read has already identified an unclaimed revision in (from, to] at which the key was put, so
   * that the change needs no planning.
   */
  private isSeen({ key, from, to }: MissingChange): boolean {
    const { start, value: calmFrom } = this.facts.calm;
    const end = start[key + 1] as number;
    for (let at = lowerBound(calmFrom, from + 1, start[key] as number, end); at < end; at++) {
      if ((calmFrom[at] as number) > to) return false;
      if (this.slots.isOpen(calmFrom[at] as number)) return true;
    }
    return false;
  }

  // --- Reading the plan from the finished matching

  private bySegment(): Int32Array {
    const { start, cause, hidden } = this;
    const { jobAt } = this.matching;
    for (const change of jobAt) {
      const segment = change < 0 ? -1 : (cause[change] as number);
      if (segment >= 0) start[segment + 1] = (start[segment + 1] as number) + 1;
    }
    for (let n = 1; n < start.length; n++) start[n] = (start[n] as number) + (start[n - 1] as number);
    const next = start.slice();
    const planned = new Int32Array(start[start.length - 1] as number);
    jobAt.forEach((change, place) => {
      if (change < 0) return;
      const segment = cause[change] as number;
      if (segment < 0)
        return this.planBefore(this.facts.missing[~segment] as MissingChange, hidden[place] as number);
      const at = next[segment] as number;
      next[segment] = at + 1;
      planned[at] = hidden[place] as number;
    });
    return planned;
  }

  private planBefore({ key, to }: MissingChange, slot: number): void {
    const known = this.plannedBefore.get(key);
    if (known === undefined) this.plannedBefore.set(key, new Map([[to, slot]]));
    else known.set(to, slot);
  }
}

/**
 * Counts each key's spare puts. Of a key's unconditional puts without a response, some must be reserved for
 * changes that later reads require, and the rest are spare. A put is available from the first revision that
 * its call time allows.
 */
export class Supply {
  /**
   * Per key: the slots (revisions) at which a put without a response is needed, because it is planned or was
   * observed there. Each entry's `other` is the number of spare puts from that slot on.
   */
  private readonly demands = new Lists();
  /** Per key: the index in `Candidates.classes` of its unconditional puts without a response, or -1. */
  private readonly classOf: Int32Array;
  /** Per key: how many of its unconditional puts are left after all entries in `demands` are met. */
  private readonly unneeded: Int32Array;
  private readonly next: Cursor;

  constructor(candidates: Candidates, slots: Slots, schedule: Schedule) {
    const { facts, classes, lowest, identified } = candidates;
    const keys = candidates.touchedFrom.length;
    this.classOf = new Int32Array(keys).fill(-1);
    this.unneeded = new Int32Array(keys);
    slots.open.forEach((slot, index) => {
      if (identified[index] !== null) return;
      for (const { key, value } of facts.evidence.get(slot) ?? [])
        if (key >= 0 && value !== null) this.demands.add(key, slot, 0);
    });
    classes.forEach(({ key, isPut, isCreate }, number) => {
      if (!isPut || isCreate) return;
      this.classOf[key] = number;
      for (let at = facts.segmentStart[key] as number; at < (facts.segmentStart[key + 1] as number); at++) {
        for (let n = 0; n < (facts.quota[at] as number); n++)
          this.demands.add(key, schedule.slotOf(at, n) || (facts.segmentTo[at] as number), 0);
      }
    });
    this.next = new Cursor(this.demands.finish(keys).putInOrder());
    classes.forEach(({ key, members }, number) => {
      if (this.classOf[key] === number) this.unneeded[key] = this.countLeft(key, members, lowest);
    });
  }

  /**
   * Returns how many unconditional puts of the key are spare from `slot` on. A negative result means that
   * other operations must make some required changes. `extra` counts, per class of interchangeable writes,
   * the puts already assigned to revisions at which none was required.
   */
  spare(key: number, slot: number, extra: Int32Array): number {
    const number = this.classOf[key] as number;
    if (number < 0) return -1;
    const { start, other: left } = this.demands;
    const at = this.next.placeAbove(key, slot - 1);
    const least = at < (start[key + 1] as number) ? (left[at] as number) : (this.unneeded[key] as number);
    return least - (extra[number] as number);
  }

  /**
   * Computes, for each of the key's entries in `demands`, how many puts are spare from that slot on. Returns
   * the number of puts that are left after the last entry.
   */
  private countLeft(key: number, members: readonly number[], lowest: Float64Array): number {
    const { start, value: slot, other: left } = this.demands;
    const [first, end] = [start[key] as number, start[key + 1] as number];
    let known = 0;
    for (let at = first; at < end; at++) {
      while (known < members.length && (lowest[members[known] as number] as number) <= (slot[at] as number))
        known++;
      left[at] = known - (at - first) - 1;
    }
    const unneeded = members.length - (end - first);
    let least = unneeded;
    for (let at = end - 1; at >= first; at--) left[at] = least = Math.min(least, left[at] as number);
    return unneeded;
  }
}

/**
 * Assigns each job a distinct allowed place: a maximum bipartite matching by augmenting paths (Berge 1957). A
 * job's places are a few contiguous ranges, so a free one is found without visiting the taken ones.
 */
export class Matching {
  /** Per place: the job assigned to it, or -1 if it is free. */
  readonly jobAt: Int32Array;
  /** Per job: its place, -1 for none. */
  readonly placeOf: number[] = [];
  // `low` and `high` list ranges [low, high) of places. Each job may use the ranges with indexes from its
  // `first` up to its `end`, clipped to its [lowest, limit).
  private readonly low: number[] = [];
  private readonly high: number[] = [];
  private readonly first: number[] = [];
  private readonly end: number[] = [];
  private readonly lowest: number[] = [];
  private readonly limit: number[] = [];
  private firstStretch = 0;
  /** Union-find links from each place to the next free place at or after it. */
  private readonly free: Int32Array;
  // State of the augmenting-path search, per taken place. `seen` is the job whose search last visited the
  // place, and `mover` is the job that would move into it.
  private readonly seen: Int32Array;
  private readonly mover: Int32Array;
  private visitsLeft: number;

  /**
   * The search for augmenting paths may make `looksPerPlace * places` visits to taken places in total. After
   * that, a job without a free place stays unmatched.
   */
  constructor(places: number, looksPerPlace: number) {
    this.jobAt = new Int32Array(places).fill(-1);
    this.free = new Int32Array(places + 1);
    for (let place = 0; place <= places; place++) this.free[place] = place;
    this.seen = new Int32Array(places).fill(-1);
    this.mover = new Int32Array(places);
    this.visitsLeft = looksPerPlace * places;
  }

  /**
   * Starts a new set of allowed ranges. Add ranges to it with `stretch`, then call `add` for each job that
   * may use them.
   */
  begin(): void {
    this.firstStretch = this.low.length;
  }

  stretch(low: number, high: number): void {
    if (low >= high) return;
    this.low.push(low);
    this.high.push(high);
  }

  /** Adds a job that accepts places in [lowest, limit). */
  add(lowest: number, limit: number): void {
    this.first.push(this.firstStretch);
    this.end.push(this.low.length);
    this.lowest.push(lowest);
    this.limit.push(limit);
    this.placeOf.push(-1);
  }

  /** Gives a job its preferred place, if that is allowed and free. The job may be moved later. */
  prefer(job: number, place: number): boolean {
    if (this.jobAt[place] !== -1 || this.placeOf[job] !== -1) return false;
    if (place < (this.lowest[job] as number) || place >= (this.limit[job] as number)) return false;
    for (let n = this.first[job] as number; n < (this.end[job] as number); n++) {
      if (place < (this.low[n] as number) || place >= (this.high[n] as number)) continue;
      this.take(place, job);
      return true;
    }
    return false;
  }

  run(): void {
    const { first, end, high, low, placeOf } = this;
    const last = (job: number): number =>
      first[job] === end[job]
        ? 0
        : Math.min(this.limit[job] as number, high[(end[job] as number) - 1] as number);
    const begin = (job: number): number =>
      first[job] === end[job] ? 0 : (low[first[job] as number] as number);
    // Assign the jobs earliest deadline first. If every job's allowed places are contiguous, this order never
    // has to move an assigned job.
    const order = Array.from(placeOf.keys()).filter((job) => placeOf[job] === -1);
    order.sort((a, b) => last(a) - last(b) || begin(a) - begin(b) || a - b);
    for (const job of order) {
      const place = this.freePlace(job);
      if (place >= 0) this.take(place, job);
      else this.makeRoom(job);
    }
  }

  private take(place: number, job: number): void {
    this.jobAt[place] = job;
    this.placeOf[job] = place;
    // A place never becomes free again: if its job moves later, another job takes the place.
    this.free[place] = place + 1;
  }

  /** The job's first free allowed place, or -1. */
  private freePlace(job: number): number {
    const { low, high } = this;
    const lowest = this.lowest[job] as number;
    for (let n = this.first[job] as number; n < (this.end[job] as number); n++) {
      const place = this.nextFree(Math.max(lowest, low[n] as number));
      if (place < (high[n] as number) && place < (this.limit[job] as number)) return place;
    }
    return -1;
  }

  private nextFree(from: number): number {
    const { free } = this;
    let place = Math.min(from, free.length - 1);
    while (free[place] !== place) {
      const next = free[place] as number;
      free[place] = free[next] as number;
      place = next;
    }
    return place;
  }

  /** Searches breadth first for an augmenting path: a chain of moves that ends at a free place. */
  private makeRoom(job: number): void {
    const { low, high, seen, mover } = this;
    const queue = [job];
    for (const each of queue) {
      const free = each === job ? -1 : this.freePlace(each);
      if (free >= 0) return this.move(each, free, job);
      const [lowest, limit] = [this.lowest[each] as number, this.limit[each] as number];
      for (let n = this.first[each] as number; n < (this.end[each] as number); n++) {
        const end = Math.min(limit, high[n] as number);
        for (let place = Math.max(lowest, low[n] as number); place < end; place++) {
          if (--this.visitsLeft < 0) return;
          if (seen[place] === job) continue;
          seen[place] = job;
          mover[place] = each;
          queue.push(this.jobAt[place] as number);
        }
      }
    }
  }

  /**
   * Applies an augmenting path. The job `last` moves to the free place. Then each earlier job on the path,
   * back to `first`, takes the place that was just vacated.
   */
  private move(last: number, free: number, first: number): void {
    let [job, to] = [last, free];
    for (;;) {
      const from = this.placeOf[job] as number;
      this.take(to, job);
      if (job === first) return;
      job = this.mover[from] as number;
      to = from;
    }
  }
}
