/** Keys and leases of a history by number, so that all that is known of them stands in columns. */
import { type ByteString, compareStrings } from '../../../../../core/base/bytes.ts';
import { type LeaseId, noLease, toTheEnd } from '../history/etcd_history.ts';

/** Numbers for keys, in order of first mention, and their byte order for ranges. */
export class KeyTable {
  readonly keys: ByteString[] = [];
  private readonly ids = new Map<string, number>();
  private sorted: Int32Array | null = null;

  get size(): number {
    return this.keys.length;
  }

  /** The key's number, a new one if it has none. */
  intern(key: ByteString): number {
    let id = this.ids.get(key);
    if (id === undefined) {
      id = this.keys.length;
      this.ids.set(key, id);
      this.keys.push(key);
      this.sorted = null;
    }
    return id;
  }

  /** The key's number, or -1. */
  find(key: string): number {
    return this.ids.get(key) ?? -1;
  }

  /** Numbers of all keys in byte order. */
  inOrder(): Int32Array {
    if (this.sorted !== null) return this.sorted;
    const order = Int32Array.from(this.keys.keys());
    order.sort((a, b) => compareStrings(this.keys[a] as string, this.keys[b] as string));
    this.sorted = order;
    return order;
  }

  /** Place in `inOrder` of the first key that is not below `key`. */
  lowerBound(key: string): number {
    const order = this.inOrder();
    let [low, high] = [0, order.length];
    while (low < high) {
      const middle = (low + high) >> 1;
      if ((this.keys[order[middle] as number] as string) < key) low = middle + 1;
      else high = middle;
    }
    return low;
  }

  /** Place behind the last key of a range. */
  upperBound(rangeEnd: string): number {
    return rangeEnd === toTheEnd ? this.inOrder().length : this.lowerBound(rangeEnd);
  }

  /** Calls back with every known key of a range. */
  visit(key: ByteString, rangeEnd: ByteString | undefined, visitor: (id: number) => void): void {
    if (rangeEnd === undefined || rangeEnd === '') {
      const id = this.find(key);
      if (id >= 0) visitor(id);
      return;
    }
    const order = this.inOrder();
    const end = this.upperBound(rangeEnd);
    for (let at = this.lowerBound(key); at < end; at++) visitor(order[at] as number);
  }
}

/**
 * Numbers for leases, and when they were granted: one may be granted again after its end. A grant makes no revision: it comes behind the one
 * that its answer names.
 */
export class LeaseTable {
  readonly leases: LeaseId[] = [];
  /** Per lease the revisions at which it was granted; and those from which on it may have been, at any later one. */
  private readonly grants: number[][] = [];
  private readonly maybe: number[][] = [];
  private readonly ids = new Map<LeaseId, number>();

  get size(): number {
    return this.leases.length;
  }

  intern(lease: LeaseId): number {
    let id = this.ids.get(lease);
    if (id === undefined) {
      id = this.leases.length;
      this.ids.set(lease, id);
      this.leases.push(lease);
      this.grants.push([]);
      this.maybe.push([]);
    }
    return id;
  }

  /** The lease's number; -1 for none. Every lease of the history is known. */
  find(lease: LeaseId | undefined): number {
    return lease === undefined || lease === noLease ? -1 : (this.ids.get(lease) ?? -1);
  }

  granted(lease: number, revision: number): void {
    this.grants[lease]?.push(revision);
  }

  maybeGranted(lease: number, fromRevision: number): void {
    this.maybe[lease]?.push(fromRevision);
  }

  /** How often it was granted before a revision was made. */
  surelyGranted(lease: number, revision: number): number {
    return countBelow(this.grants[lease] ?? [], revision);
  }

  /** How often it was or may have been. */
  possiblyGranted(lease: number, revision: number): number {
    return this.surelyGranted(lease, revision) + countBelow(this.maybe[lease] ?? [], revision);
  }
}

function countBelow(revisions: readonly number[], limit: number): number {
  let count = 0;
  for (const revision of revisions) if (revision < limit) count++;
  return count;
}
