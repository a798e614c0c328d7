/**
 * The current state of etcd's store during a replay: one column per field, one row per key, and an undo log.
 * A change allocates nothing.
 */
import { type ByteString, emptyByteString } from '../../../../../core/base/bytes.ts';
import type { KeyTable } from './key_table.ts';

/** One bit per key of a history, in byte order. A range read skips the absent keys a word at a time. */
class ExistingKeys {
  private readonly order: Int32Array;
  /** Per key: its index in `order`. */
  private readonly place: Int32Array;
  private readonly words: Int32Array;

  constructor(order: Int32Array, mod: Int32Array) {
    this.order = order;
    this.place = new Int32Array(order.length);
    this.words = new Int32Array((order.length + 31) >>> 5);
    order.forEach((key, at) => {
      this.place[key] = at;
      this.set(key, mod[key] !== 0);
    });
  }

  set(key: number, exists: boolean): void {
    const at = this.place[key] as number;
    const [word, bit] = [this.words[at >>> 5] as number, 1 << (at & 31)];
    this.words[at >>> 5] = exists ? word | bit : word & ~bit;
  }

  /** Returns the existing keys whose index in `order` is in [from, to). */
  between(from: number, to: number): number[] {
    const keys: number[] = [];
    for (let at = from; at < to; at++) {
      const rest = (this.words[at >>> 5] as number) >>> (at & 31);
      if (rest === 0) at |= 31;
      else if ((rest & 1) === 1) keys.push(this.order[at] as number);
    }
    return keys;
  }
}

export class ReplayStore {
  readonly value: ByteString[];
  /** Per key: its mod revision, or 0 if the key is absent. */
  readonly mod: Int32Array;
  readonly create: Int32Array;
  readonly version: Int32Array;
  /** Per key: the number of its lease in `LeaseTable`, or -1 for none. */
  readonly lease: Int32Array;
  /**
   * Per key: the revision of its last change that certainly happened. This excludes writes without a
   * response, which the checker only assumes to have happened while it searches for a valid order. When a
   * read of the key mismatches, the checker reconsiders only its assumptions after this revision.
   */
  readonly lastSure: Int32Array;
  /**
   * Per lease: how many times it has been revoked or has expired. A lease id can be granted again after it
   * ends.
   */
  readonly ended: Int32Array;
  private readonly leaseHead: Int32Array;
  private readonly leaseNext: Int32Array;
  private readonly leasePrevious: Int32Array;
  /**
   * The undo log, with six numbers per row. A key's row holds its previous state: (key, mod, create, version,
   * lease, lastSure). A lease's row uses only two numbers: (~lease, ended).
   */
  private log = new Int32Array(0);
  private logValues: ByteString[] = [];
  private logRows = 0;
  private logging = false;
  /** Built by the first read of several keys. */
  private existing: ExistingKeys | null = null;

  constructor(keys: number, leases: number) {
    this.value = Array.from({ length: keys }, () => emptyByteString);
    this.mod = new Int32Array(keys);
    this.create = new Int32Array(keys);
    this.version = new Int32Array(keys);
    this.lease = new Int32Array(keys).fill(-1);
    this.lastSure = new Int32Array(keys);
    this.ended = new Int32Array(leases);
    this.leaseHead = new Int32Array(leases).fill(-1);
    this.leaseNext = new Int32Array(keys).fill(-1);
    this.leasePrevious = new Int32Array(keys).fill(-1);
  }

  put(key: number, value: ByteString, lease: number, revision: number, sure: boolean): void {
    if (this.logging) this.remember(key);
    if (this.mod[key] === 0) {
      this.create[key] = revision;
      this.version[key] = 1;
    } else {
      this.version[key] = (this.version[key] as number) + 1;
    }
    this.mod[key] = revision;
    this.existing?.set(key, true);
    this.value[key] = value;
    if (this.lease[key] !== lease) this.attach(key, lease);
    if (sure) this.lastSure[key] = revision;
  }

  /**
   * Deletes a key, which must exist. `sure` is false if the delete got no response and the checker only
   * assumes that it happened.
   */
  remove(key: number, revision: number, sure: boolean): void {
    if (this.logging) this.remember(key);
    this.mod[key] = 0;
    this.existing?.set(key, false);
    this.create[key] = 0;
    this.version[key] = 0;
    this.value[key] = emptyByteString;
    if (this.lease[key] !== -1) this.attach(key, -1);
    if (sure) this.lastSure[key] = revision;
  }

  /** Returns the existing keys of a range, in byte order. `table` has numbered this store's keys. */
  keysIn(table: KeyTable, key: ByteString, rangeEnd: ByteString | undefined): number[] {
    if (rangeEnd === undefined || rangeEnd === '') {
      const id = table.find(key);
      return id >= 0 && this.mod[id] !== 0 ? [id] : [];
    }
    this.existing ??= new ExistingKeys(table.inOrder(), this.mod);
    return this.existing.between(table.lowerBound(key), table.upperBound(rangeEnd));
  }

  hasKeys(lease: number): boolean {
    return this.leaseHead[lease] !== -1;
  }

  /** Returns the first key in the lease's unordered list of keys, or -1 if the lease has none. */
  firstKey(lease: number): number {
    return this.leaseHead[lease] as number;
  }

  /** The next key of the same lease, or -1. */
  nextKey(key: number): number {
    return this.leaseNext[key] as number;
  }

  /** Sets how many of the lease's grants have ended. */
  end(lease: number, lives: number): void {
    if (this.logging) this.rememberEnd(lease);
    this.ended[lease] = lives;
  }

  // --- Undoing changes when the checker backtracks

  /** Starts the undo log. `changes` is the expected number of changes. */
  keepLog(changes: number): void {
    this.logging = true;
    this.log = new Int32Array(6 * changes);
    this.logValues = new Array<ByteString>(changes);
  }

  /** The current position in the undo log, for `rollBack`. */
  mark(): number {
    return this.logRows;
  }

  /** The keys changed since `mark`, in order of change. */
  keysChangedSince(mark: number): number[] {
    const keys: number[] = [];
    for (let row = mark; row < this.logRows; row++) keys.push(this.log[row * 6] as number);
    return keys.filter((key) => key >= 0);
  }

  rollBack(mark: number): void {
    const { log } = this;
    while (this.logRows > mark) {
      const row = --this.logRows;
      const base = row * 6;
      const key = log[base] as number;
      if (key < 0) {
        this.ended[~key] = log[base + 1] as number;
        continue;
      }
      this.mod[key] = log[base + 1] as number;
      this.existing?.set(key, this.mod[key] !== 0);
      this.create[key] = log[base + 2] as number;
      this.version[key] = log[base + 3] as number;
      const lease = log[base + 4] as number;
      if (this.lease[key] !== lease) this.attach(key, lease);
      this.lastSure[key] = log[base + 5] as number;
      this.value[key] = this.logValues[row] as ByteString;
    }
  }

  private remember(key: number): void {
    const base = this.append();
    const { log } = this;
    log[base] = key;
    log[base + 1] = this.mod[key] as number;
    log[base + 2] = this.create[key] as number;
    log[base + 3] = this.version[key] as number;
    log[base + 4] = this.lease[key] as number;
    log[base + 5] = this.lastSure[key] as number;
    this.logValues[this.logRows - 1] = this.value[key] as ByteString;
  }

  private rememberEnd(lease: number): void {
    const base = this.append();
    this.log[base] = ~lease;
    this.log[base + 1] = this.ended[lease] as number;
    this.logValues[this.logRows - 1] = emptyByteString;
  }

  /** Appends a row to the undo log and returns its offset. */
  private append(): number {
    const base = this.logRows++ * 6;
    if (base + 6 > this.log.length) {
      const grown = new Int32Array(Math.max(6 * 1024, this.log.length * 4));
      grown.set(this.log);
      this.log = grown;
    }
    return base;
  }

  // --- Keeping each lease's keys in a doubly linked list

  private attach(key: number, lease: number): void {
    const old = this.lease[key] as number;
    const { leaseNext, leasePrevious, leaseHead } = this;
    if (old !== -1) {
      const [next, previous] = [leaseNext[key] as number, leasePrevious[key] as number];
      if (previous === -1) leaseHead[old] = next;
      else leaseNext[previous] = next;
      if (next !== -1) leasePrevious[next] = previous;
    }
    this.lease[key] = lease;
    if (lease === -1) return;
    const head = leaseHead[lease] as number;
    leaseNext[key] = head;
    leasePrevious[key] = -1;
    if (head !== -1) leasePrevious[head] = key;
    leaseHead[lease] = key;
  }
}
