/**
 * Derives facts about each key from observed writes: when it was unchanged, and how often it must have
 * changed. A pair's mod revision and version both constrain the order:
 *
 *     read at revision  4:  x = "a", mod revision 4, version 1
 *     read at revision 12:  x = "c", mod revision 9, version 3
 *
 * So x was put once between revisions 5 and 8, again at 9, and was unchanged from 10 to 12.
 */
import { lowerBound } from '../../../../../core/base/binary_search.ts';
import type { ObservedWrite, ObservedWrites } from './observed_writes.ts';
import type { IndexedHistory } from './indexed_history.ts';
import { Cursor, Lists } from './slot_lists.ts';
import type { Slots } from './slots.ts';

/**
 * Determines which keys can have changed, and which must have changed, at the revisions that no response
 * claims (open slots).
 */
export class KeyFacts {
  readonly evidence: ReadonlyMap<number, readonly ObservedWrite[]>;
  /**
   * Per key: the intervals of slots (revisions) in which reads prove that the key did not change. In each
   * entry, `value` is the slot of an observed put, and `other` is the last slot at which that put was still
   * seen. An interval is kept only if it includes a revision that no response claims.
   */
  readonly calm = new Lists();
  /**
   * A segment is the range of slots (revisions) (from, to] between two observed versions of one key. Its
   * `quota` is the number of puts in it that are still unexplained: the difference between the two versions,
   * minus the puts that a response claims or a read observed.
   *
   * The segments of key k have the indexes from `segmentStart[k]` up to `segmentStart[k + 1]`, in slot order.
   * A segment is kept only if it includes a revision that no response claims.
   */
  readonly segmentStart: Int32Array;
  readonly segmentFrom: Int32Array;
  readonly segmentTo: Int32Array;
  readonly quota: Int32Array;
  private readonly seen: ObservedWrites;
  private readonly calms: Cursor;
  private readonly known: Cursor;
  private readonly exists: Cursor;
  private readonly gone: Cursor;
  private readonly changes: Cursor;
  private readonly segmentPlace: Int32Array;

  constructor(plan: IndexedHistory, slots: Slots, seen: ObservedWrites) {
    this.seen = seen;
    this.evidence = seen.evidence;
    const keys = plan.table.size;
    const segments = new Segments(plan, slots, seen).collect((key, from, until) => {
      if (slots.isOpen(from) || slots.openBetween(from + 1, until)) this.calm.add(key, from, until);
    });
    this.segmentStart = segments.start;
    this.segmentFrom = segments.from;
    this.segmentTo = segments.to;
    this.quota = segments.quota;
    this.calms = new Cursor(this.calm.finish(keys));
    this.known = new Cursor(seen.writes);
    this.exists = new Cursor(seen.present);
    this.gone = new Cursor(seen.absent);
    this.changes = new Cursor(seen.differs);
    this.segmentPlace = new Int32Array(keys);
  }

  /**
   * Returns the index of the key's segment (a range between two observed versions) that contains `slot`, or
   * -1.
   */
  segmentAt(key: number, slot: number): number {
    const { segmentTo, segmentStart } = this;
    const [start, end] = [segmentStart[key] as number, segmentStart[key + 1] as number];
    let at = Math.max(start, this.segmentPlace[key] as number);
    while (at < end && (segmentTo[at] as number) < slot) at++;
    while (at > start && (segmentTo[at - 1] as number) >= slot) at--;
    this.segmentPlace[key] = at;
    return at < end && (this.segmentFrom[at] as number) < slot ? at : -1;
  }

  /** Whether the key may have changed at the slot, given the mod revisions and versions observed later. */
  mayChange(key: number, slot: number): boolean {
    // Intervals do not overlap, so only the last one that started before the slot can contain it.
    const at = this.calms.placeAbove(key, slot - 1) - 1;
    if (at >= (this.calm.start[key] as number) && (this.calm.other[at] as number) >= slot) return false;
    const segment = this.segmentAt(key, slot);
    return segment < 0 || (this.quota[segment] as number) > 0 || this.seen.evidence.has(slot);
  }

  /**
   * Returns the first slot (revision) after `slot` at which a completed write changed the key, or Infinity.
   */
  nextWrite(key: number, slot: number): number {
    return this.known.above(key, slot);
  }

  /**
   * Finds the next observation of the key at or after `slot` and before the key's next known write, and
   * stores it in `found`. `mod` is the key's current mod revision. `found.at` is Infinity if there is no such
   * observation.
   */
  next(key: number, slot: number, mod: number, found: NextSeen): void {
    const rewritten = Math.min(this.known.above(key, slot), this.calms.above(key, slot));
    const present = this.exists.above(key, slot - 1);
    const absent = this.gone.above(key, slot - 1);
    found.kind = 'nothing';
    found.at = Infinity;
    if (present < rewritten && present <= absent) {
      found.kind = 'present';
      found.at = present;
    } else if (absent < rewritten) {
      found.kind = 'absent';
      found.at = absent;
    }
    found.changed = this.changedBefore(key, slot, mod, rewritten);
  }

  /**
   * Returns the first slot in [slot, end) at which a failed compare showed that the key's mod revision was
   * not `mod`. Returns Infinity if there is none.
   */
  changedBefore(key: number, slot: number, mod: number, end: number): number {
    const { start, value: at, other: from } = this.seen.differs;
    const last = start[key + 1] as number;
    for (let n = this.changes.placeAbove(key, slot - 1); n < last && (at[n] as number) < end; n++) {
      if (from[n] === mod) return at[n] as number;
    }
    return Infinity;
  }
}

/**
 * The result of `KeyFacts.next`: whether a key is next observed to be present or absent, and at which slot
 * (revision).
 */
export interface NextSeen {
  kind: 'present' | 'absent' | 'nothing';
  at: number;
  /** The slot by which the key must have changed. Infinity if it need not change. */
  changed: number;
}

/**
 * All segments (see `KeyFacts`) as parallel arrays, sorted by key and then by slot. The segments of key k
 * have the indexes from `start[k]` up to `start[k + 1]`.
 */
interface SegmentColumns {
  readonly start: Int32Array;
  readonly from: Int32Array;
  readonly to: Int32Array;
  readonly quota: Int32Array;
}

/**
 * Splits each key's history into segments at its observed versions, and counts the unexplained puts in each
 * segment.
 */
class Segments {
  private readonly plan: IndexedHistory;
  private readonly slots: Slots;
  private readonly seen: ObservedWrites;
  /** Per key: the slots at which it is known to have changed, so far. */
  private readonly changes: number[][];
  // Per key: `at`, `version` and `create` describe its last observed version, and `base` is the number of
  // its `changes` up to that version.
  private readonly at: Int32Array;
  private readonly version: Int32Array;
  private readonly create: Int32Array;
  private readonly base: Int32Array;
  /** Per key: the first and last slot of each of its segments. */
  private readonly ends = new Lists();
  /** For each segment in `ends`: how many puts in it are unaccounted for (see `KeyFacts.quota`). */
  private readonly quotas = new Lists();

  constructor(plan: IndexedHistory, slots: Slots, seen: ObservedWrites) {
    this.plan = plan;
    this.slots = slots;
    this.seen = seen;
    this.changes = plan.table.keys.map(() => []);
    const perKey = (): Int32Array => new Int32Array(plan.table.size);
    [this.at, this.version, this.create, this.base] = [perKey(), perKey(), perKey(), perKey()];
  }

  /** Builds the segments. Calls `calm` for each interval in which a key was unchanged, in slot order. */
  collect(calm: (key: number, from: number, until: number) => void): SegmentColumns {
    const { slots, seen, plan } = this;
    const { seenKey, seenUntil, seenVersion, seenCreate, seenMore, moreVersions } = seen;
    for (let slot = 1; slot <= slots.count; slot++) {
      for (const key of seen.changedKeys[slot] ?? []) this.countKey(slot, key);
      for (const { key, value } of seen.evidence.get(slot) ?? [])
        if (value !== null && key >= 0) this.countKey(slot, key);
      const key = seenKey[slot] as number;
      if (key < 0) continue;
      calm(key, slot, seenUntil[slot] as number);
      if (seenVersion[slot] !== 0)
        this.versionSeen(key, slot, seenCreate[slot] as number, seenVersion[slot] as number);
      if (seenMore.size === 0) continue;
      for (const [other, until] of seenMore.get(slot) ?? []) calm(other, slot, until);
      for (const [other, [create, version]] of moreVersions.get(slot) ?? [])
        this.versionSeen(other, slot, create, version);
    }
    const keys = plan.table.size;
    const { start, value: from, other: to } = this.ends.finish(keys);
    return { start, from, to, quota: this.quotas.finish(keys).value };
  }

  private countKey(slot: number, key: number): void {
    const slots = this.changes[key] as number[];
    if (slots.at(-1) !== slot) slots.push(slot);
  }

  /**
   * Returns the number of known changes of the key up to and including `slot`. Returns -1 unless the key is
   * known to have changed at `slot`.
   */
  private ordinalAt(slot: number, key: number): number {
    const slots = this.changes[key] as number[];
    const at = lowerBound(slots, slot);
    return slots[at] === slot ? at + 1 : -1;
  }

  private versionSeen(key: number, slot: number, createRevision: number, version: number): void {
    const { at, base, create } = this;
    const created = createRevision - this.slots.initial;
    const ordinal = this.ordinalAt(slot, key);
    if (create[key] !== created) {
      const first = this.ordinalAt(created, key);
      // Either a response is wrong, or the key was created before the history began.
      if (first < 0) return;
      at[key] = created - 1;
      this.version[key] = 0;
      create[key] = created;
      base[key] = first - 1;
    }
    if (ordinal < 0) return;
    if (this.slots.openBetween((at[key] as number) + 1, slot)) {
      this.ends.add(key, at[key] as number, slot);
      const missing = version - (this.version[key] as number) - (ordinal - (base[key] as number));
      // An absurd version must not overflow the quota's 32 bits.
      this.quotas.add(key, Math.min(missing, this.slots.open.length), 0);
    }
    at[key] = slot;
    this.version[key] = version;
    base[key] = ordinal;
  }
}
