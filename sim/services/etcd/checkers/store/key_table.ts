/** Assigns numbers to a history's keys and leases, so that their state can be stored in typed arrays. */
import { partitionPoint } from '../../../../../core/base/binary_search.ts';
import { type ByteString, compareStrings } from '../../../../../core/base/bytes.ts';
import { type LeaseId, noLease, toTheEnd } from '../history/etcd_history.ts';

/**
 * Assigns each key a number, in order of first use. It also keeps the keys sorted in byte order for range
 * lookups.
 */
export class KeyTable {
  readonly keys: ByteString[] = [];
  private readonly ids = new Map<string, number>();
  private sorted: Int32Array | null = null;

  get size(): number {
    return this.keys.length;
  }

  /** Returns the key's number, assigning one if needed. */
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

  /** Returns the key's number, or -1 if it has none. */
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

  /** The index in `inOrder` of the first key that is not below `key`. */
  lowerBound(key: string): number {
    return partitionPoint(this.inOrder(), (id) => (this.keys[id] as string) < key);
  }

  /** Returns the index in `inOrder` just after the last key of a range that ends at `rangeEnd`. */
  upperBound(rangeEnd: string): number {
    return rangeEnd === toTheEnd ? this.inOrder().length : this.lowerBound(rangeEnd);
  }

  /** Calls `visitor` with the number of each known key in a range. */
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
 * Assigns each lease id a number, and records the revisions at which the lease was granted. An id may be
 * granted again after its lease ended. A grant does not produce a revision, so it is ordered after the
 * revision in its response.
 */
export class LeaseTable {
  readonly leases: LeaseId[] = [];
  /**
   * Per lease: `grants` lists the revisions at which it was certainly granted. `maybe` lists the earliest
   * possible revision of each grant whose outcome or revision is unknown.
   */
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

  /** Returns the lease's number, or -1 if it has none. */
  find(lease: LeaseId): number {
    return this.ids.get(lease) ?? -1;
  }

  /** Returns the id of an entry of `ReplayStore.lease`. */
  idOf(lease: number): LeaseId {
    return lease < 0 ? noLease : (this.leases[lease] as LeaseId);
  }

  granted(lease: number, revision: number): void {
    this.grants[lease]?.push(revision);
  }

  maybeGranted(lease: number, fromRevision: number): void {
    this.maybe[lease]?.push(fromRevision);
  }

  /** Returns the number of times that the lease was certainly granted before a revision. */
  surelyGranted(lease: number, revision: number): number {
    return countBelow(this.grants[lease] ?? [], revision);
  }

  /** Like `surelyGranted`, but also counts the grants whose outcome or revision is unknown. */
  possiblyGranted(lease: number, revision: number): number {
    return this.surelyGranted(lease, revision) + countBelow(this.maybe[lease] ?? [], revision);
  }
}

function countBelow(revisions: readonly number[], limit: number): number {
  let count = 0;
  for (const revision of revisions) if (revision < limit) count++;
  return count;
}
