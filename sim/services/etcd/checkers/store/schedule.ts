/**
 * At which open revisions the changes are best made that something seen later calls for. This only says what to try first: a schedule that is
 * not the best one costs a longer search, never a wrong verdict.
 */
import { addTo, type Candidate, type Candidates } from './candidates.ts';
import type { KeyFacts } from './key_facts.ts';
import type { MissingChange } from './observed_writes.ts';
import { Cursor, Lists, lowerBound } from './slot_lists.ts';
import type { Slots } from './slots.ts';

/** Looks at taken slots, for each of them. */
const looksPerSlot = 64;

/** Operations without an answer that can make the changes of one key. Each is counted on once. */
class Makers {
  puts: readonly number[] = [];
  deletes: readonly number[] = [];
  readonly swaps: Candidate[] = [];
  /** Slots that some swap took for the key's last change: who asks for a revision has most often seen it. */
  readonly guesses: number[] = [];
  /** Up to which slot the last maker fits: a swap only until its key is known to change. */
  highest = Infinity;
  private putsUsed = 0;
  private deletesUsed = 0;

  /** The lowest slot that a maker of the next change fits, which is made behind one slot, up to another. */
  next({ isPut, from, to }: MissingChange, lowest: Float64Array): number {
    const at = isPut ? this.swaps.findIndex((each) => each.lowest <= to && each.highest > from) : -1;
    const [swap] = at < 0 ? [] : this.swaps.splice(at, 1);
    this.highest = swap?.highest ?? Infinity;
    if (swap !== undefined) return swap.lowest;
    const maker = isPut ? this.puts[this.putsUsed++] : this.deletes[this.deletesUsed++];
    const slot = maker === undefined ? 0 : (lowest[maker] as number);
    // Then somebody else made it.
    return slot > to ? 0 : slot;
  }
}

/**
 * The most urgent change first is not good enough: a key is often known to have been left alone in the middle of the time in which it was
 * changed.
 */
export class Schedule {
  private readonly candidates: Candidates;
  private readonly slots: Slots;
  private readonly facts: KeyFacts;
  /** Open slots of whose change nothing is known. */
  private readonly hidden: number[] = [];
  /** Per index of an open slot: how many of `hidden` are before it. */
  private readonly hiddenBefore: Int32Array;
  private readonly matching: Matching;
  /** Per change of the matching: the segment that counts it, or the complement of its number in `facts.missing`. */
  private readonly cause: number[] = [];
  /** Slots of each segment's changes, ascending, from `start[segment]` on. */
  private readonly start: Int32Array;
  private readonly planned: Int32Array;
  /** Per key, by the slot until which it must have been changed: where that is done best. */
  private readonly plannedBefore = new Map<number, Map<number, number>>();
  /** Per slot: 1 + the key that some swap expects to have been changed there, if such a change is called for; else 0. */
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
    this.matching = new Matching(this.hidden.length, looksPerSlot);
    this.expected = new Int32Array(slots.count + 1);
    this.collect();
    this.matching.run();
    this.start = new Int32Array(this.facts.quota.length + 1);
    this.planned = this.bySegment();
  }

  /** The slot for the nth change of a segment, counted from 0; 0 if there is none for it. */
  slotOf(segment: number, nth: number): number {
    const at = (this.start[segment] as number) + nth;
    return at < (this.start[segment + 1] as number) ? (this.planned[at] as number) : 0;
  }

  /** Whether a key is best changed at this very slot, not sooner. */
  isExpected(key: number, slot: number): boolean {
    return this.expected[slot] === key + 1;
  }

  /** The slot for the change of a key that must have been made by another slot. */
  slotBefore(key: number, to: number): number {
    return this.plannedBefore.get(key)?.get(to) ?? to;
  }

  // --- what is to be made, and when it can be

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
    /** Those that are due by a slot; returns how many of them a segment counts. */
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

  /** Adds `count` changes, all with the same need. */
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

  /** The places behind one slot, up to another, at which the key is not known to have been left alone. */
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

  /** The place of the first hidden slot from a slot on. */
  private placeFrom(slot: number): number {
    return this.hiddenBefore[this.slots.openBelowOrAt(slot - 1)] as number;
  }

  /** Whether somebody saw the change that a need is about. */
  private isSeen({ key, from, to }: MissingChange): boolean {
    const { start, value: calmFrom } = this.facts.calm;
    const end = start[key + 1] as number;
    for (let at = lowerBound(calmFrom, from + 1, start[key] as number, end); at < end; at++) {
      if ((calmFrom[at] as number) > to) return false;
      if (this.slots.isOpen(calmFrom[at] as number)) return true;
    }
    return false;
  }

  // --- what came of it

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
 * How many blind puts of a key can be used where nothing calls for one, when all that is called for later is made by such. A put
 * can be used from the slot on at which it was called.
 */
export class Supply {
  /**
   * Slots at which a key is put by somebody unknown, as far as that is planned or seen; with the puts that are there by then, less those
   * that are needed by then, the least from there on.
   */
  private readonly demands = new Lists();
  /** Per key: the number of its class of blind puts, -1 for none, ... */
  private readonly classOf: Int32Array;
  /** ... and how many of them are not needed at all. */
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

  /** Negative: some of what is called for must be made by others. `extra`: per class, puts that were used without a call. */
  spare(key: number, slot: number, extra: Int32Array): number {
    const number = this.classOf[key] as number;
    if (number < 0) return -1;
    const { start, other: left } = this.demands;
    const at = this.next.placeAbove(key, slot - 1);
    const least = at < (start[key + 1] as number) ? (left[at] as number) : (this.unneeded[key] as number);
    return least - (extra[number] as number);
  }

  /** Returns how many are left behind the last demand. */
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
 * Gives each of many jobs a place of its own among those that will do for it: a maximum matching, by augmenting paths (Berge 1957).
 * The places of a job are a few stretches of consecutive ones, so that a free one is found without a look at those that are taken.
 */
export class Matching {
  /** Per place: its job, -1 for none. */
  readonly jobAt: Int32Array;
  /** Per job: its place, -1 for none. */
  readonly placeOf: number[] = [];
  // Stretches [low, high) of places. Those of a job: from `first` up to `end`, cut off below `lowest` and from `limit` on.
  private readonly low: number[] = [];
  private readonly high: number[] = [];
  private readonly first: number[] = [];
  private readonly end: number[] = [];
  private readonly lowest: number[] = [];
  private readonly limit: number[] = [];
  private firstStretch = 0;
  /** Per place: one at or behind it that is not taken yet, or on the way there. */
  private readonly free: Int32Array;
  // Per place that is taken: the job whose search came by last, and the job that would move there.
  private readonly seen: Int32Array;
  private readonly mover: Int32Array;
  private looksLeft: number;

  /** After so many looks at places that are taken, per place, jobs that find none are left without. */
  constructor(places: number, looksPerPlace: number) {
    this.jobAt = new Int32Array(places).fill(-1);
    this.free = new Int32Array(places + 1);
    for (let place = 0; place <= places; place++) this.free[place] = place;
    this.seen = new Int32Array(places).fill(-1);
    this.mover = new Int32Array(places);
    this.looksLeft = looksPerPlace * places;
  }

  /** What is stretched from now on is for the jobs that are added next. */
  begin(): void {
    this.firstStretch = this.low.length;
  }

  stretch(low: number, high: number): void {
    if (low >= high) return;
    this.low.push(low);
    this.high.push(high);
  }

  /** A job that takes places from `lowest` on, before `limit`. */
  add(lowest: number, limit: number): void {
    this.first.push(this.firstStretch);
    this.end.push(this.low.length);
    this.lowest.push(lowest);
    this.limit.push(limit);
    this.placeOf.push(-1);
  }

  /** A job's first choice, if it will do and is free; it may have to move later. */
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
    // Without gaps in its places the job that must be first is best served first, and nobody has to move.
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
    // Who has a place may move, but the place stays taken.
    this.free[place] = place + 1;
  }

  /** The first place that is free and will do, or -1. */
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

  /** Moves others, each to a place that will do for it, until one comes to a free place. */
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
          if (--this.looksLeft < 0) return;
          if (seen[place] === job) continue;
          seen[place] = job;
          mover[place] = each;
          queue.push(this.jobAt[place] as number);
        }
      }
    }
  }

  /** The last one found a free place; each of those before it takes the place of the next. */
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
