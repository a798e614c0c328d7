/**
 * What observed writes say of each key: when it was left alone, and how often it must have been changed. A pair that is read tells its mod
 * revision and its version, and both rule things out:
 *
 *     read at revision  4:  x = "a", mod revision 4, version 1
 *     read at revision 12:  x = "c", mod revision 9, version 3
 *
 * So x was put once at revisions 5 to 8, at 9, and was left alone from 10 to 12.
 */
import { Plain } from './columns.ts';
import type { MissingChange, ObservedWrite, ObservedWrites } from './observed_writes.ts';
import type { PackedHistory } from './packed_history.ts';
import { Cursor, Lists } from './slot_lists.ts';
import type { Slots } from './slots.ts';

/** Which keys can have been changed at open slots, and must have been. */
export class KeyFacts {
  readonly evidence: ReadonlyMap<number, readonly ObservedWrite[]>;
  readonly persisted: ReadonlyMap<number, string>;
  /**
   * Slots at which somebody saw that a key was put, and, the second number, until which nothing changed it again. Only those with an
   * open slot in them, or made by one.
   */
  readonly calm = new Lists();
  /**
   * Segments of slots (from, to] of one key, in which versions tell how many changes nobody is known to have made, without those
   * that somebody saw: `quota`. Those of key k are `segmentStart[k]` up to `segmentStart[k + 1]`, ascending. Only those with an
   * open slot in them.
   */
  readonly segmentStart: Int32Array;
  readonly segmentFrom: Int32Array;
  readonly segmentTo: Int32Array;
  readonly quota: Int32Array;
  /** Per key: slots (from, until] at which it was found to have been left alone last, where nobody saw the slot's own change. */
  readonly leftFrom: Int32Array;
  readonly leftUntil: Int32Array;
  readonly missing: readonly MissingChange[];
  private readonly seen: ObservedWrites;
  private readonly calms: Cursor;
  private readonly known: Cursor;
  private readonly exists: Cursor;
  private readonly gone: Cursor;
  private readonly changes: Cursor;
  private readonly segmentPlace: Int32Array;

  constructor(plan: PackedHistory, slots: Slots, seen: ObservedWrites) {
    this.seen = seen;
    this.evidence = seen.evidence;
    this.persisted = seen.persisted;
    this.missing = seen.missing.found;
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
    this.leftFrom = new Int32Array(keys);
    this.leftUntil = new Int32Array(keys);
  }

  /** The segment of the key that the slot lies in, or -1. */
  segmentAt(key: number, slot: number): number {
    const at = this.segmentEndingFrom(key, slot);
    return at >= 0 && (this.segmentFrom[at] as number) < slot ? at : -1;
  }

  /** The first segment of the key that ends at a slot or behind it, or -1. */
  segmentEndingFrom(key: number, slot: number): number {
    const { segmentTo, segmentStart } = this;
    const [start, end] = [segmentStart[key] as number, segmentStart[key + 1] as number];
    let at = Math.max(start, this.segmentPlace[key] as number);
    while (at < end && (segmentTo[at] as number) < slot) at++;
    while (at > start && (segmentTo[at - 1] as number) >= slot) at--;
    this.segmentPlace[key] = at;
    return at < end ? at : -1;
  }

  /** Whether the key may have been changed at the slot: nobody saw an older change behind it. */
  mayChange(key: number, slot: number): boolean {
    // The last one that began before the slot reaches furthest: those before it end where it begins.
    const at = this.calms.placeAbove(key, slot - 1) - 1;
    if (at >= (this.calm.start[key] as number)) {
      const until = this.calm.other[at] as number;
      if (until >= slot) {
        this.leftFrom[key] = this.calm.value[at] as number;
        this.leftUntil[key] = until;
        return false;
      }
    }
    const segment = this.segmentAt(key, slot);
    if (segment < 0 || (this.quota[segment] as number) > 0 || this.seen.evidence.has(slot)) return true;
    this.leftFrom[key] = this.segmentFrom[segment] as number;
    this.leftUntil[key] = this.segmentTo[segment] as number;
    return false;
  }

  /** The first known write of the key behind a slot; Infinity if there is none. */
  nextWrite(key: number, slot: number): number {
    return this.known.above(key, slot);
  }

  /** The first slot behind this one at which the key is put or deleted by somebody known, or seen to be put. */
  rewritten(key: number, slot: number): number {
    return Math.min(this.known.above(key, slot), this.calms.above(key, slot));
  }

  /** The first slot from this one on at which the key is seen to exist, ... */
  presentFrom(key: number, slot: number): number {
    return this.exists.above(key, slot - 1);
  }

  /** ... to be absent, ... */
  absentFrom(key: number, slot: number): number {
    return this.gone.above(key, slot - 1);
  }

  /** ... not to have some mod revision. */
  differsFrom(key: number, slot: number): number {
    return this.changes.above(key, slot - 1);
  }

  /**
   * What is seen of the key next, from a slot on, before it is written again by somebody known, given its mod revision now.
   * `at`: where, Infinity if nothing is.
   */
  next(key: number, slot: number, mod: number, found: NextSeen): void {
    const rewritten = this.rewritten(key, slot);
    const present = this.presentFrom(key, slot);
    const absent = this.absentFrom(key, slot);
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

  /** The first slot from this one on, before another, at which the key had been changed since a mod revision. */
  changedBefore(key: number, slot: number, mod: number, end: number): number {
    const { start, value: at, other: from } = this.seen.differs;
    const last = start[key + 1] as number;
    for (let n = this.changes.placeAbove(key, slot - 1); n < last && (at[n] as number) < end; n++) {
      if (from[n] === mod) return at[n] as number;
    }
    return Infinity;
  }
}

/** What is seen of a key next. */
export interface NextSeen {
  kind: 'present' | 'absent' | 'nothing';
  at: number;
  /** Where it is seen that it was changed; Infinity if it need not be. */
  changed: number;
}

/** Segments in order of their keys, then slots; those of key k are `start[k]` up to `start[k + 1]`. */
interface SegmentColumns {
  readonly start: Int32Array;
  readonly from: Int32Array;
  readonly to: Int32Array;
  readonly quota: Int32Array;
}

/** Cuts the history of each key where its version was told, and counts the changes in between that are not known. */
class Segments {
  private readonly plan: PackedHistory;
  private readonly slots: Slots;
  private readonly seen: ObservedWrites;
  /** Per slot: how often its key had been changed by then, its own change included; of slots with one key. */
  private readonly ordinal: Int32Array;
  private readonly moreOrdinals = new Map<number, Map<number, number>>();
  // Per key: changes so far, and where its version was told last.
  private readonly changes: Int32Array;
  private readonly at: Int32Array;
  private readonly version: Int32Array;
  private readonly create: Int32Array;
  private readonly base: Int32Array;
  /** Of each key's segments where they begin and end, ... */
  private readonly ends = new Lists();
  /** ... and their quotas. */
  private readonly quotas = new Lists();

  constructor(plan: PackedHistory, slots: Slots, seen: ObservedWrites) {
    this.plan = plan;
    this.slots = slots;
    this.seen = seen;
    this.ordinal = new Int32Array(slots.count + 1);
    const perKey = (): Int32Array => new Int32Array(plan.table.size);
    [this.changes, this.at, this.version, this.create, this.base] = [
      perKey(),
      perKey(),
      perKey(),
      perKey(),
      perKey(),
    ];
  }

  /** `calm` is told of each time in which a key was left alone, in the order of slots. */
  collect(calm: (key: number, from: number, until: number) => void): SegmentColumns {
    const { slots, seen, plan, ordinal, changes } = this;
    const { seenKey, seenUntil, seenVersion, seenCreate, seenMore, moreVersions } = seen;
    const { plain, key: keyOf } = plan.columns;
    const { owner } = slots;
    for (let slot = 1; slot <= slots.count; slot++) {
      const write = owner[slot] as number;
      if (write >= 0 && plain[write] !== Plain.no) {
        const key = keyOf[write] as number;
        ordinal[slot] = changes[key] = (changes[key] as number) + 1;
      } else {
        this.count(slot, write);
      }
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

  /** Counts the changes of a slot that may be of several keys. */
  private count(slot: number, write: number): void {
    const { seen } = this;
    if (write >= 0) {
      for (const key of seen.changedKeys.get(slot) ?? []) this.countKey(slot, key);
      return;
    }
    for (const { key, value } of seen.evidence.get(slot) ?? [])
      if (value !== null && key >= 0) this.countKey(slot, key);
  }

  private countKey(slot: number, key: number): void {
    const known = this.moreOrdinals.get(slot);
    if (known?.has(key) === true) return;
    const ordinal = (this.changes[key] as number) + 1;
    this.changes[key] = ordinal;
    if (known === undefined) this.moreOrdinals.set(slot, new Map([[key, ordinal]]));
    else known.set(key, ordinal);
  }

  /** Changes of the key up to a slot that changed it; -1 if it is not known to have. */
  private ordinalAt(slot: number, key: number): number {
    const write = this.slots.owner[slot];
    if (write !== undefined && write >= 0 && this.plan.isPlain(write)) {
      return this.plan.columns.key[write] === key ? (this.ordinal[slot] as number) : -1;
    }
    return this.moreOrdinals.get(slot)?.get(key) ?? -1;
  }

  private versionSeen(key: number, slot: number, createRevision: number, version: number): void {
    const { at, base, create } = this;
    const created = createRevision - this.slots.initial;
    const ordinal = this.ordinalAt(slot, key);
    if (create[key] !== created) {
      const first = this.ordinalAt(created, key);
      // Then somebody lied, or it was created before all that is known.
      if (first < 0) return;
      at[key] = created - 1;
      this.version[key] = 0;
      create[key] = created;
      base[key] = first - 1;
    }
    if (ordinal < 0) return;
    if (this.slots.openBetween((at[key] as number) + 1, slot)) {
      this.ends.add(key, at[key] as number, slot);
      this.quotas.add(key, version - (this.version[key] as number) - (ordinal - (base[key] as number)), 0);
    }
    at[key] = slot;
    this.version[key] = version;
    base[key] = ordinal;
  }
}
