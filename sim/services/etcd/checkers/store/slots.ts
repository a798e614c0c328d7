/**
 * Indexes a history by revision: which operation produced each one, which observed it, and whether that order
 * respects real time.
 */
import type { EtcdOperation } from '../history/etcd_history.ts';
import { Role } from './columns.ts';
import type { PackedHistory } from './packed_history.ts';

/** `a` had returned before `b` was called. */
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
 * Each revision has a slot with the write that produced it, and a bucket with the operations that observed
 * the resulting state. Slots count from the initial revision: slot 0 has no write, and bucket 0 observed the
 * empty store.
 */
export class Slots {
  readonly initial: number;
  /** Slots 1 to `count` reach up to the highest observed revision. */
  readonly count: number;
  /** The operation that produced each slot, or -1 for an open slot. */
  readonly owner: Int32Array;
  /** Operations of bucket s: `bucket[bucketStart[s]]` up to `bucketStart[s + 1]`. */
  readonly bucket: Int32Array;
  readonly bucketStart: Int32Array;
  readonly open: readonly number[];
  /** Per slot: how many open slots there are below it. */
  private readonly openBelow: Int32Array;
  clash: PairClash | null = null;
  private readonly plan: PackedHistory;
  /** Per slot: the first operation to return among those ordered after its write, or -1. Computed lazily. */
  private firstReturnAfter: Int32Array | null = null;
  private latest: Int32Array | null = null;
  /** Where `lowestSlot` starts its search. */
  private near = 1;

  constructor(plan: PackedHistory, initial: number) {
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
   * Checks real time along write 1, bucket 1, write 2, and so on. No operation may return before one at an
   * earlier position was called. Operations within a bucket are unordered.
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
        // A stale read may return an old revision, but not a future one.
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

  /** Whether there is an open slot in [from, to]. */
  openBetween(from: number, to: number): boolean {
    const { openBelow, count } = this;
    const low = Math.max(0, from);
    const high = Math.min(count, to);
    return low <= high && (openBelow[high + 1] as number) > (openBelow[low] as number);
  }

  /** How many open slots there are up to a slot, itself included: the index of the first above it. */
  openBelowOrAt(slot: number): number {
    return this.openBelow[Math.max(0, Math.min(this.count, slot)) + 1] as number;
  }

  /**
   * Whether an operation can have produced a slot: nothing ordered after the slot had returned before its
   * call.
   */
  fits(operation: number, slot: number): boolean {
    this.firstReturnAfter ??= this.firstReturnsAfter();
    const first = this.firstReturnAfter[slot] as number;
    return first === -1 || !this.ended(first, operation);
  }

  /**
   * The lowest slot that an operation fits. `fits` is monotone and queries come roughly in call order, so
   * this gallops from the previous result.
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
   * The first bucket in which an operation can go: nothing from the next write on had returned before its
   * call.
   */
  lowestBucket(operation: number): number {
    const slot = this.lowestSlot(operation);
    const write = slot > this.count ? -1 : (this.owner[slot] as number);
    return write >= 0 && this.ended(write, operation) ? slot : slot - 1;
  }

  /**
   * The last bucket in which an operation can go: it did not return before the call of anything up to that
   * revision's write.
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

  /** Whether `a` returned before `b`. True if `b` is -1. */
  private returnedFirst(a: number, b: number): boolean {
    if (b === -1) return true;
    const { returnNs, returnSequence } = this.plan.columns;
    const difference = (returnNs[a] as number) - (returnNs[b] as number);
    return (
      difference < 0 || (difference === 0 && (returnSequence[a] as number) < (returnSequence[b] as number))
    );
  }

  /** The slot that a completed compaction compacted, which it must follow. 0 for other operations. */
  private compactedSlot(i: number): number {
    const { input, outcome } = this.plan.at(i);
    if (input.kind !== 'compact' || outcome.status !== 'ok' || outcome.output.kind === 'error') return 0;
    return input.compact.revision - this.initial;
  }

  /** The last-called operation up to and including the slot's write, excluding its bucket. -1 for none. */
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
