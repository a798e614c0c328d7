/**
 * Collects what reads and watch events reveal about open slots (revisions that no response claims):
 * which key changed there, and to which value.
 */
import type { DeleteRangeRequest, RangeRequest, RequestOp } from '../../../../../core/api/kv.ts';
import { type ByteString, emptyByteString } from '../../../../../core/base/bytes.ts';
import {
  type DeleteRangeResult,
  type EtcdHistory,
  type EtcdRequest,
  type EtcdResponse,
  expectedMod,
  pairBefore,
  isFiltered,
  isOneKey,
  keepsSomething,
  type Pair,
  type RangeResult,
} from '../history/etcd_history.ts';
import { swapOf } from './writes.ts';
import type { IndexedHistory, PastRead } from './indexed_history.ts';
import { Lists } from './slot_lists.ts';
import type { Slots } from './slots.ts';

/** An observation, by a read or a watch event, of the change at a revision that no response claims. */
export interface ObservedWrite {
  readonly key: number;
  /** Null: the key was deleted. Undefined: it was put, but the value was not seen. */
  readonly value: ByteString | null | undefined;
  /** The index of the operation that observed the change, or -1 if a watch event showed it. */
  readonly seenBy: number;
}

/**
 * An index of the writes that the history's reads and watch events reveal, by slot (revision) and key.
 * It is built only if there is an open slot: a revision that no response claims. To save memory, the per-key
 * lists keep only the first entry after each open slot.
 */
export class ObservedWrites {
  /**
   * For each revision that no response claims, by slot: what was observed about the change that produced it.
   */
  readonly evidence = new Map<number, ObservedWrite[]>();
  /** Per key: the slots (revisions) at which a completed write changed it. */
  readonly writes = new Lists();
  /** Per key: the slots (revisions) at which it was observed to be absent. */
  readonly absent = new Lists();
  /**
   * Per key: the slots (revisions) at which it was observed to exist, but its mod revision was not observed.
   */
  readonly present = new Lists();
  /**
   * Per key: the slots at which a txn's compare of its mod revision failed. Each entry's `other` is the mod
   * revision that the compare expected.
   */
  readonly differs = new Lists();
  /** Per slot (revision): the key that a read or compare shows to have been put at that slot, or -1. */
  readonly seenKey: Int32Array;
  /** Per slot: the last slot through which the key in `seenKey` is known to be unchanged. */
  readonly seenUntil: Int32Array;
  /** Per slot: the create revision and version of the key in `seenKey`, or 0 if no response reported them. */
  readonly seenCreate: Int32Array;
  readonly seenVersion: Int32Array;
  /**
   * The same data as in `seenUntil`, `seenCreate` and `seenVersion`, for further keys that were put at the
   * same slot. Indexed by slot and then by key.
   */
  readonly seenMore = new Map<number, Map<number, number>>();
  readonly moreVersions = new Map<number, Map<number, readonly [number, number]>>();
  /** Per slot: the keys that its write changed, if that write is known. */
  readonly changedKeys: (number[] | undefined)[];
  // Per key: the slot most recently added to `writes`, `absent` and `present`, or -1.
  private readonly lastWrite: Int32Array;
  private readonly lastAbsent: Int32Array;
  private readonly lastPresent: Int32Array;
  private readonly plan: IndexedHistory;
  private readonly slots: Slots;

  constructor(
    plan: IndexedHistory,
    slots: Slots,
    watches: EtcdHistory['watches'],
    past: readonly PastRead[],
  ) {
    this.plan = plan;
    this.slots = slots;
    const keys = plan.table.size;
    const none = (): Int32Array => new Int32Array(keys).fill(-1);
    [this.lastWrite, this.lastAbsent, this.lastPresent] = [none(), none(), none()];
    this.seenKey = new Int32Array(slots.count + 1).fill(-1);
    this.seenUntil = new Int32Array(slots.count + 1);
    this.seenCreate = new Int32Array(slots.count + 1);
    this.seenVersion = new Int32Array(slots.count + 1);
    this.changedKeys = Array.from({ length: slots.count + 1 }, () => undefined);
    this.collect();
    for (const { by, revision, request, response } of past)
      this.visitRange(by, request, response, revision - slots.initial, -1);
    for (const { responses } of watches) {
      for (const { response } of responses) {
        for (const { type, kv } of response.events ?? []) {
          this.add(kv.mod_revision - slots.initial, {
            key: plan.table.find(kv.key),
            value: type === 'PUT' ? kv.value : null,
            seenBy: -1,
          });
        }
      }
    }
    this.deduce();
    for (const lists of [this.writes, this.absent, this.present, this.differs]) lists.finish(keys);
    // Sort the lists. Reads of old revisions are added out of order, and an observed create revision adds an
    // entry for an earlier slot.
    for (const lists of [this.writes, this.absent, this.present]) lists.putInOrder();
  }

  /**
   * Infers further observations. If only one compare-and-swap without a response can have written an observed
   * value, that swap succeeded, so the key had the mod revision that the swap expected.
   */
  private deduce(): void {
    const { plan, slots } = this;
    if (this.evidence.size === 0) return;
    /** Per key and value: the open operation that would write it, or -1 if there are several. */
    const writers = plan.table.keys.map(() => new Map<ByteString, number>());
    /** Keys put with ignore_value. Their observed value does not identify the writer. */
    const kept = new Set<number>();
    const note = (i: number, key: number, value: ByteString): void => {
      const ofKey = writers[key] as Map<ByteString, number>;
      ofKey.set(value, ofKey.has(value) ? -1 : i);
    };
    const visit = (i: number, input: EtcdRequest): void => {
      if (input.kind === 'put') {
        const key = plan.table.find(input.put.key);
        if (input.put.ignore_value === true) kept.add(key);
        else note(i, key, input.put.value ?? emptyByteString);
      } else if (input.kind === 'txn') {
        for (const each of input.txn.success) visit(i, each);
        for (const each of input.txn.failure) visit(i, each);
      }
    };
    for (const i of plan.open) visit(i, plan.at(i).input);
    for (const [slot, evidence] of this.evidence) {
      for (const { key, value } of evidence) {
        if (key < 0 || typeof value !== 'string' || kept.has(key)) continue;
        const i = writers[key]?.get(value) ?? -1;
        const swap = i < 0 ? null : swapOf(plan.at(i).input);
        if (swap !== null) this.expected(i, key, swap.expects - slots.initial, slot - 1);
      }
    }
  }

  private collect(): void {
    const { owner, bucket, bucketStart, count } = this.slots;
    for (let s = 0; s <= count; s++) {
      const write = owner[s] as number;
      if (write >= 0) this.visit(write, s, true);
      const end = bucketStart[s + 1] as number;
      for (let b = bucketStart[s] as number; b < end; b++) this.visit(bucket[b] as number, s, false);
    }
  }

  private visit(i: number, at: number, isWrite: boolean): void {
    const { input, outcome } = this.plan.at(i);
    if (outcome.status !== 'ok') return;
    this.visitResponse(i, input, outcome.output, isWrite ? at - 1 : at, isWrite ? at : -1);
  }

  /**
   * Records that at slot `at`, a successful compare by operation `i` showed the key's last put to be at
   * `slot`. A `slot` of `-slots.initial` means mod revision 0, that is, the key was absent.
   */
  private expected(i: number, key: number, slot: number, at: number): void {
    if (slot === -this.slots.initial) return this.sawAbsent(key, at);
    this.calmTo(key, slot, at);
    if (this.slots.owner[slot] === -1) this.add(slot, { key, value: undefined, seenBy: i });
  }

  /**
   * Records what the response of operation `i` reveals. `at` is the slot whose state the operation saw, and
   * `made` is the slot that it produced, or -1.
   */
  private visitResponse(i: number, input: EtcdRequest, output: EtcdResponse, at: number, made: number): void {
    const { table } = this.plan;
    if (input.kind === 'range' && output.kind === 'range') {
      this.visitRange(i, input.range, output.range, at, made);
    } else if (input.kind === 'put' && made >= 0) {
      const key = table.find(input.put.key);
      this.wrote(key, made);
      if (keepsSomething(input.put)) this.sawPresent(key, made - 1);
      const found = output.kind === 'put' ? pairBefore(output.put, input.put.prev_kv) : undefined;
      if (found === null) this.sawAbsent(key, made - 1);
      else if (found !== undefined) this.sawPair(i, found, at, made, false);
    } else if (input.kind === 'delete_range' && output.kind === 'delete_range') {
      this.visitDelete(i, input.delete_range, output.delete_range, at, made);
    } else if (input.kind === 'txn' && output.kind === 'txn') {
      const { succeeded, responses } = output.txn;
      for (const compare of succeeded ? input.txn.compare : []) {
        const mod = expectedMod(compare);
        if (mod >= 0) this.expected(i, table.find(compare.key), mod - this.slots.initial, at);
      }
      const swap = succeeded ? null : swapOf(input);
      if (swap !== null) this.differs.add(table.find(swap.key), at, swap.expects);
      const operations = succeeded ? input.txn.success : input.txn.failure;
      for (let n = 0; n < operations.length; n++) {
        const response = responses[n];
        if (response !== undefined) this.visitResponse(i, operations[n] as RequestOp, response, at, made);
      }
    }
  }

  private visitDelete(
    i: number,
    { key: from, range_end }: DeleteRangeRequest,
    { deleted, prev_kvs = [] }: DeleteRangeResult,
    at: number,
    made: number,
  ): void {
    const { table } = this.plan;
    for (const pair of prev_kvs) this.sawPair(i, pair, at, made, false);
    if (made >= 0 && deleted > 0) {
      table.visit(from, range_end, (key) => this.wrote(key, made));
      if (isOneKey(range_end)) this.sawPresent(table.find(from), made - 1);
    }
    if (made < 0 && isOneKey(range_end)) this.sawAbsent(table.find(from), at);
  }

  private visitRange(i: number, input: RangeRequest, output: RangeResult, at: number, made: number): void {
    // Reads of old revisions are collected separately.
    if (i >= 0 && this.isPast(input, at)) return;
    for (const pair of output.kvs) this.sawPair(i, pair, at, made, input.keys_only === true);
    const isOne = isOneKey(input.range_end);
    // If the read is part of a txn that writes (`made >= 0`), an empty result proves nothing about earlier
    // slots, because the txn itself may have deleted the key.
    const isAbsent =
      output.kvs.length === 0 &&
      (output.count === 0 || (output.count === undefined && input.count_only !== true && !isFiltered(input)));
    if (isOne && isAbsent && made < 0) this.sawAbsent(this.plan.table.find(input.key), at);
  }

  private isPast({ revision = 0 }: RangeRequest, at: number): boolean {
    return revision > 0 && revision - this.slots.initial !== at;
  }

  private sawPair(i: number, pair: Pair, at: number, made: number, keysOnly: boolean): void {
    const { value, mod_revision, create_revision, version } = pair;
    if (mod_revision === undefined) return;
    const slot = mod_revision - this.slots.initial;
    if (slot === made || slot <= 0 || slot > this.slots.count) return;
    const key = this.plan.table.find(pair.key);
    this.calmTo(key, slot, at);
    if (key >= 0 && create_revision !== undefined && version !== undefined)
      this.sawVersion(i, key, slot, create_revision, version);
    if (this.slots.owner[slot] === -1)
      this.add(slot, { key, value: keysOnly ? undefined : value, seenBy: i });
  }

  private add(slot: number, evidence: ObservedWrite): void {
    if (!this.slots.isOpen(slot)) return;
    const known = this.evidence.get(slot);
    if (known === undefined) this.evidence.set(slot, [evidence]);
    else if (
      !known.some(
        ({ key, value }) =>
          key === evidence.key && (value === evidence.value || evidence.value === undefined),
      )
    )
      known.push(evidence);
  }

  private calmTo(key: number, slot: number, until: number): void {
    if (key < 0 || slot < 0 || slot > this.slots.count || until < slot) return;
    const { seenKey, seenUntil } = this;
    if (seenKey[slot] === -1) seenKey[slot] = key;
    if (seenKey[slot] === key) {
      if (until > (seenUntil[slot] as number)) seenUntil[slot] = until;
      return;
    }
    const others = this.seenMore.get(slot) ?? new Map<number, number>();
    others.set(key, Math.max(until, others.get(key) ?? 0));
    this.seenMore.set(slot, others);
  }

  private sawVersion(i: number, key: number, slot: number, create: number, version: number): void {
    const created = create - this.slots.initial;
    if (created !== slot && this.slots.owner[created] === -1) {
      this.add(created, { key, value: undefined, seenBy: i });
    }
    if (created > 0) this.sawAbsent(key, created - 1);
    if (this.seenKey[slot] === key) {
      this.seenCreate[slot] = create;
      this.seenVersion[slot] = version;
      return;
    }
    const others = this.moreVersions.get(slot) ?? new Map<number, readonly [number, number]>();
    others.set(key, [create, version]);
    this.moreVersions.set(slot, others);
  }

  private wrote(key: number, slot: number): void {
    const keys = this.changedKeys[slot];
    if (keys === undefined) this.changedKeys[slot] = [key];
    else if (!keys.includes(key)) keys.push(key);
    this.note(this.writes, this.lastWrite, key, slot);
  }

  private sawAbsent(key: number, slot: number): void {
    if (key >= 0) this.note(this.absent, this.lastAbsent, key, slot);
  }

  private sawPresent(key: number, slot: number): void {
    if (key >= 0) this.note(this.present, this.lastPresent, key, slot);
  }

  /**
   * Adds `slot` to the key's list in `lists`. It skips `slot` if responses claim every revision since the
   * key's previous entry, because lookups need only the first entry after each unclaimed revision.
   */
  private note(lists: Lists, lastOf: Int32Array, key: number, slot: number): void {
    const last = lastOf[key] as number;
    if (last >= 0 && slot >= last && !this.slots.openBetween(last, slot)) return;
    lastOf[key] = slot;
    lists.add(key, slot, 0);
  }
}
