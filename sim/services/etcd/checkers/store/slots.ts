/**
 * Indexes a history by revision: which operation produced each one, which observed it, and whether that order
 * respects real time.
 */
import type { EtcdOperation } from '../history/etcd_history.ts';
import { type IndexedHistory, Role } from './indexed_history.ts';

/** Whether `a` received its response before `b` was called. False if `a` failed or its outcome is unknown. */
export function returnedBefore(a: EtcdOperation, b: EtcdOperation): boolean {
  const { returnNs } = a;
  if (returnNs === null || a.outcome.status !== 'ok') return false;
  if (returnNs !== b.callNs) return returnNs < b.callNs;
  return (a.returnSequence ?? Infinity) < b.callSequence;
}

/** Whether `a` was called after `b`. */
export function calledLater(a: EtcdOperation, b: EtcdOperation): boolean {
  return a.callNs > b.callNs || (a.callNs === b.callNs && a.callSequence > b.callSequence);
}

/** The guess that an open operation produced a slot. */
export interface Guess {
  readonly operation: number;
  readonly slot: number;
}

/** Two operations that contradict each other by their revisions alone. */
export interface PairClash {
  readonly kind: 'same revision' | 'initial revision' | 'real time';
  readonly first: number;
  readonly second: number;
}

/**
 * A history indexed by slot. A slot is a revision, counted from the initial revision. For each slot, `owner`
 * holds the write that produced it, and `bucket` holds the operations that observed the resulting state. Slot
 * 0 is the empty store and has no write. A slot is open if no response claims it.
 */
export class Slots {
  readonly initial: number;
  /** The number of the last slot, which is that of the highest observed revision. */
  readonly count: number;
  /**
   * Per slot (revision): the index of the completed write that produced it, or -1 if no response claims it.
   */
  readonly owner: Int32Array;
  /**
   * The operations that observed each slot's state, grouped by slot. Those of slot s are at the indexes from
   * `bucketStart[s]` up to `bucketStart[s + 1]`.
   */
  readonly bucket: Int32Array;
  readonly bucketStart: Int32Array;
  readonly open: readonly number[];
  /** Per slot (revision): how many lower slots are claimed by no response. */
  private readonly openBelow: Int32Array;
  clash: PairClash | null = null;
  private readonly plan: IndexedHistory;
  /** Per slot: the first operation to return among those ordered after its write, or -1. Computed lazily. */
  private firstReturnAfter: Int32Array | null = null;
  private latest: Int32Array | null = null;
  /** The previous result of `lowestSlot`, from which its next search starts. */
  private near = 1;

  constructor(plan: IndexedHistory, initial: number) {
    this.plan = plan;
    this.initial = initial;
    this.count = plan.lastRevision - initial;
    this.owner = new Int32Array(this.count + 1).fill(-1);
    this.bucketStart = new Int32Array(this.count + 2);
    this.bucket = this.fill();
    const open: number[] = [];
    this.openBelow = new Int32Array(this.count + 2);
    for (let s = 1; s <= this.count; s++) {
      this.openBelow[s] = open.length;
      if (this.owner[s] === -1) open.push(s);
    }
    this.openBelow[this.count + 1] = open.length;
    this.open = open;
  }

  private fill(): Int32Array {
    const { columns, count } = this.plan;
    const { role, revision } = columns;
    const { owner, bucketStart, initial } = this;
    for (let i = 0; i < count; i++) {
      const each = role[i] as number;
      if (each === Role.none || each === Role.open || each === Role.unnumbered) continue;
      const slot = (revision[i] as number) - initial;
      if (each !== Role.write) {
        if (slot < 0) this.clash ??= { kind: 'initial revision', first: i, second: i };
        else bucketStart[slot + 1] = (bucketStart[slot + 1] as number) + 1;
      } else if (slot <= 0) {
        this.clash ??= { kind: 'initial revision', first: i, second: i };
      } else if (owner[slot] !== -1) {
        this.clash ??= { kind: 'same revision', first: owner[slot] as number, second: i };
      } else {
        owner[slot] = i;
      }
    }
    for (let s = 1; s < bucketStart.length; s++) {
      bucketStart[s] = (bucketStart[s] as number) + (bucketStart[s - 1] as number);
    }
    const bucket = new Int32Array(bucketStart[bucketStart.length - 1] as number);
    const next = bucketStart.slice();
    for (let i = 0; i < count; i++) {
      const each = role[i] as number;
      if (each === Role.none || each === Role.open || each === Role.unnumbered || each === Role.write)
        continue;
      const slot = (revision[i] as number) - initial;
      if (slot < 0) continue;
      bucket[next[slot] as number] = i;
      next[slot] = (next[slot] as number) + 1;
    }
    return bucket;
  }

  /** Whether operation `a` had returned before operation `b` was called. */
  private ended(a: number, b: number): boolean {
    const { returnNs, returnSequence, callNs, callSequence } = this.plan.columns;
    const difference = (returnNs[a] as number) - (callNs[b] as number);
    return (
      difference < 0 || (difference === 0 && (returnSequence[a] as number) < (callSequence[b] as number))
    );
  }

  private calledLater(a: number, b: number): boolean {
    const { callNs, callSequence } = this.plan.columns;
    const difference = (callNs[a] as number) - (callNs[b] as number);
    return difference > 0 || (difference === 0 && (callSequence[a] as number) > (callSequence[b] as number));
  }

  /**
   * Checks that the revision order respects real time. That order is: the write of slot 1, the reads of slot
   * 1 (its bucket), the write of slot 2, and so on. No operation may return before an operation earlier in
   * this order was called. Reads of the same slot are unordered.
   */
  walk(): void {
    const { role } = this.plan.columns;
    const { owner, bucket, bucketStart } = this;
    let latest = -1;
    for (let s = 0; s <= this.count; s++) {
      const write = owner[s] as number;
      if (write >= 0) {
        if (latest >= 0 && this.ended(write, latest)) return this.outOfTime(write, latest);
        if (latest < 0 || this.calledLater(write, latest)) latest = write;
      }
      const end = bucketStart[s + 1] as number;
      let next = latest;
      for (let at = bucketStart[s] as number; at < end; at++) {
        const i = bucket[at] as number;
        // Every read, even a serializable (stale) one, must not return before the writes that it saw were
        // called. But a stale read does not constrain later operations.
        if (latest >= 0 && this.ended(i, latest)) return this.outOfTime(i, latest);
        if (role[i] !== Role.stale && (next < 0 || this.calledLater(i, next))) next = i;
      }
      latest = next;
    }
  }

  private outOfTime(early: number, late: number): void {
    this.clash = { kind: 'real time', first: early, second: late };
  }

  /** Whether no response claims the slot's revision. */
  isOpen(slot: number): boolean {
    return slot > 0 && slot <= this.count && this.owner[slot] === -1;
  }

  /** Whether some slot in [from, to] is claimed by no response. */
  openBetween(from: number, to: number): boolean {
    const { openBelow, count } = this;
    const low = Math.max(0, from);
    const high = Math.min(count, to);
    return low <= high && (openBelow[high + 1] as number) > (openBelow[low] as number);
  }

  /**
   * Whether the operation's call time allows it to have produced this slot (revision). It does unless an
   * operation ordered after the slot had already returned.
   */
  fits(operation: number, slot: number): boolean {
    this.firstReturnAfter ??= this.firstReturnsAfter();
    const first = this.firstReturnAfter[slot] as number;
    return first === -1 || !this.ended(first, operation);
  }

  /**
   * Returns the earliest slot that the operation can have produced, given its call time. `fits` is monotone
   * in the slot and queries come roughly in call order, so this uses an exponential search from the previous
   * result.
   */
  lowestSlot(operation: number): number {
    let [low, high, step] = [1, this.count + 1, 64];
    const { near } = this;
    if (near < high && this.fits(operation, near)) {
      for (high = near; high - step >= low && this.fits(operation, high - step); step *= 2) high -= step;
      low = Math.max(low, high - step + 1);
    } else if (near < high) {
      for (low = near + 1; low + step < high && !this.fits(operation, low + step); step *= 2) low += step + 1;
      high = Math.min(high, low + step);
    }
    while (low < high) {
      const middle = (low + high) >> 1;
      if (this.fits(operation, middle)) high = middle;
      else low = middle + 1;
    }
    this.near = Math.max(1, low - 1);
    return low;
  }

  /**
   * Returns the earliest slot whose state the operation can have observed. No operation from the next slot's
   * write onwards may have returned before the operation was called.
   */
  lowestBucket(operation: number): number {
    const slot = this.lowestSlot(operation);
    const write = slot > this.count ? -1 : (this.owner[slot] as number);
    return write >= 0 && this.ended(write, operation) ? slot : slot - 1;
  }

  /**
   * Returns the latest slot whose state the operation can have observed. The operation must not have returned
   * before that slot's write, or any earlier operation, was called.
   */
  highestBucket(operation: number): number {
    let [low, high] = [0, this.count];
    while (low < high) {
      const middle = (low + high + 1) >> 1;
      const latest = this.latestCall(middle);
      if (latest >= 0 && this.ended(operation, latest)) high = middle - 1;
      else low = middle;
    }
    return low;
  }

  private firstReturnsAfter(): Int32Array {
    const { bucket, bucketStart, owner } = this;
    const first = new Int32Array(this.count + 1);
    const compacted = this.plan.unnumbered.filter((i) => this.compactedSlot(i) > 0);
    compacted.sort((a, b) => this.compactedSlot(a) - this.compactedSlot(b) || a - b);
    let earliest = -1;
    for (let s = this.count; s >= 0; s--) {
      while (compacted.length > 0 && this.compactedSlot(compacted.at(-1) as number) >= s) {
        const i = compacted.pop() as number;
        if (this.returnedFirst(i, earliest)) earliest = i;
      }
      const end = bucketStart[s + 1] as number;
      for (let at = bucketStart[s] as number; at < end; at++) {
        const i = bucket[at] as number;
        if (this.returnedFirst(i, earliest)) earliest = i;
      }
      first[s] = earliest;
      const write = owner[s] as number;
      if (write !== -1 && this.returnedFirst(write, earliest)) earliest = write;
    }
    return first;
  }

  /** Whether operation `a` returned before operation `b` returned. True if `b` is -1. */
  private returnedFirst(a: number, b: number): boolean {
    if (b === -1) return true;
    const { returnNs, returnSequence } = this.plan.columns;
    const difference = (returnNs[a] as number) - (returnNs[b] as number);
    return (
      difference < 0 || (difference === 0 && (returnSequence[a] as number) < (returnSequence[b] as number))
    );
  }

  /**
   * If operation `i` is a successful compaction, returns the slot of the revision that it compacted, after
   * which it must be ordered. Otherwise returns 0.
   */
  private compactedSlot(i: number): number {
    const { input, outcome } = this.plan.at(i);
    if (input.kind !== 'compact' || outcome.status !== 'ok' || outcome.output.kind === 'error') return 0;
    return input.compact.revision - this.initial;
  }

  /**
   * Returns the operation that was called last among the slot's write and all operations at earlier
   * revisions, or -1 if there is none.
   */
  latestCall(slot: number): number {
    this.latest ??= this.latestCalls();
    return this.latest[slot] as number;
  }

  private latestCalls(): Int32Array {
    const { role } = this.plan.columns;
    const calls = new Int32Array(this.count + 1).fill(-1);
    let latest = -1;
    const take = (i: number): void => {
      if (role[i] === Role.stale) return;
      if (latest === -1 || this.calledLater(i, latest)) latest = i;
    };
    for (let s = 0; s <= this.count; s++) {
      if (this.owner[s] !== -1) take(this.owner[s] as number);
      calls[s] = latest;
      for (let at = this.bucketStart[s] as number; at < (this.bucketStart[s + 1] as number); at++) {
        take(this.bucket[at] as number);
      }
    }
    return calls;
  }
}
