/**
 * Work queues. Each item is a key, and the item with the lowest create revision is first. Exactly one
 * consumer claims each item.
 *
 * A consumer claims an item in one txn, by moving it to a key named after the consumer. If the response is
 * lost, the item is in one of two places:
 *
 *     jobs/items/5f...   "resize 7"     unclaimed: the next consumer gets it
 *     jobs/claims/w1     "resize 7"     claimed by w1, which gets it again until it acknowledges
 */
import type { Compare, RequestOp, TxnResponse } from '../../api/kv.ts';
import { assert } from '../../base/assert.ts';
import { type ByteString, fromText } from '../../base/bytes.ts';
import type { KeyValue } from '../../store/mvcc/revision.ts';
import type { EtcdClient, Task } from '../api.ts';
import { prefixRange } from '../keys.ts';
import { type RecipeResult, deadlineNs, done, failure, retryUntil, leftMs } from './attempt.ts';

/**
 * A FIFO queue.
 *
 * Guaranteed: items are claimed in the order of their enqueue revisions, each once and by one consumer. A
 * consumer that restarts under the same name gets its unacknowledged item again.
 *
 * Not guaranteed:
 *
 * - Exactly-once processing, if a consumer crashes before it acknowledges.
 * - Whether an `enqueue` with an unknown outcome took effect.
 * - Distinct items for concurrent consumers that share a name.
 */
export class Queue {
  private readonly queue: ClaimingQueue;

  constructor(client: EtcdClient, name: ByteString) {
    this.queue = new ClaimingQueue(client, name, (untilNs) => this.head(untilNs));
  }

  /** Appends an item. The result has the revision at which it was added. */
  enqueue(value: ByteString): Task<RecipeResult<{ readonly revision: number }>> {
    return this.queue.enqueue(this.queue.items, value);
  }

  /** Waits for an item and claims it for this consumer. */
  dequeue(consumer: ByteString, timeoutMs: number): Task<RecipeResult<Claim>> {
    return this.queue.dequeue(consumer, timeoutMs);
  }

  /** Marks the item as processed. The result's value is false if the item was already acknowledged. */
  acknowledge(claim: Claim, timeoutMs: number): Task<RecipeResult<boolean>> {
    return this.queue.acknowledge(claim, timeoutMs);
  }

  private *head(
    untilNs: number,
  ): Task<RecipeResult<{ readonly head: Head | null; readonly revision: number }>> {
    const { client, items } = this.queue;
    const first = yield* retryUntil(client, untilNs, () =>
      client.range({ ...prefixRange(items), sort_order: 'ASCEND', sort_target: 'CREATE', limit: 1 }),
    );
    if (first.status !== 'ok') return failure(first);
    const [item] = first.response.kvs;
    // No extra conditions are needed: the oldest item stays the oldest while it exists.
    return done({
      head: item === undefined ? null : { item, conditions: [] },
      revision: first.response.header.revision,
    });
  }
}

const priorityDigits = 5;
const priorityMax = 99_999;

/**
 * Like `Queue`, but the lowest priority number comes first. Items of equal priority are FIFO.
 *
 * Guaranteed: at the revision at which an item is claimed, the queue has no more urgent item.
 *
 * Not guaranteed: fairness. Less urgent items can starve.
 */
export class PriorityQueue {
  private readonly queue: ClaimingQueue;

  constructor(client: EtcdClient, name: ByteString) {
    this.queue = new ClaimingQueue(client, name, (untilNs) => this.head(untilNs));
  }

  /** Adds an item. `priority` is an integer from 0 (most urgent) to 99,999. */
  enqueue(value: ByteString, priority: number): Task<RecipeResult<{ readonly revision: number }>> {
    assert(
      Number.isInteger(priority) && priority >= 0 && priority <= priorityMax,
      `priority must be an integer from 0 to ${priorityMax}, got ${priority}`,
    );
    const folder = `${this.queue.items}${String(priority).padStart(priorityDigits, '0')}/`;
    return this.queue.enqueue(folder as ByteString, value);
  }

  /** Claims the next item in priority order for `consumer`. Waits up to `timeoutMs` if the queue is empty. */
  dequeue(consumer: ByteString, timeoutMs: number): Task<RecipeResult<Claim>> {
    return this.queue.dequeue(consumer, timeoutMs);
  }

  /** Marks the item as processed. The result's value is false if the item was already acknowledged. */
  acknowledge(claim: Claim, timeoutMs: number): Task<RecipeResult<boolean>> {
    return this.queue.acknowledge(claim, timeoutMs);
  }

  private *head(
    untilNs: number,
  ): Task<RecipeResult<{ readonly head: Head | null; readonly revision: number }>> {
    const { client, items } = this.queue;
    const lowest = yield* retryUntil(client, untilNs, () =>
      client.range({ ...prefixRange(items), limit: 1, keys_only: true }),
    );
    if (lowest.status !== 'ok') return failure(lowest);
    const { revision } = lowest.response.header;
    const [some] = lowest.response.kvs;
    if (some === undefined) return done({ head: null, revision });
    const folder = some.key.slice(0, items.length + priorityDigits + 1) as ByteString;
    const oldest = yield* retryUntil(client, untilNs, () =>
      client.range({ ...prefixRange(folder), sort_order: 'ASCEND', sort_target: 'CREATE', limit: 1 }),
    );
    if (oldest.status !== 'ok') return failure(oldest);
    const [item] = oldest.response.kvs;
    // Other consumers claimed all items of this priority between the two reads. Start over.
    if (item === undefined) return yield* this.head(untilNs);
    return done({ head: { item, conditions: this.nothingBelow(folder) }, revision });
  }

  /**
   * Returns a txn compare that holds if no item sorts before `folder`, that is, if no item is more urgent. It
   * tests for create revision 0, which no existing key has.
   */
  private nothingBelow(folder: ByteString): Head['conditions'] {
    const { items } = this.queue;
    return [{ target: 'CREATE', result: 'EQUAL', key: items, range_end: folder, create_revision: 0 }];
  }
}

/** An item that a consumer has claimed and holds until it acknowledges it. */
export interface Claim {
  /** The item's payload. */
  readonly value: ByteString;
  /** The key that records the claim. */
  readonly key: ByteString;
  /** Identifies the claim. A redelivery of the same claim has the same revision. */
  readonly revision: number;
}

/** The next item, and the conditions that must hold for it to still be next when it is claimed. */
interface Head {
  readonly item: KeyValue;
  readonly conditions: readonly Compare[];
}

/** Finds the next item. `head` is null if the queue was empty at `revision`. */
type FindHead = (
  untilNs: number,
) => Task<RecipeResult<{ readonly head: Head | null; readonly revision: number }>>;

/**
 * The shared implementation of both queues. One txn moves an item to the consumer's claim key, so each item
 * is claimed once. After an unknown outcome, the consumer reads that key and cannot claim a second item by
 * accident.
 */
class ClaimingQueue {
  readonly client: EtcdClient;
  readonly items: ByteString;
  private readonly claims: ByteString;
  private readonly findHead: FindHead;

  constructor(client: EtcdClient, name: ByteString, findHead: FindHead) {
    this.client = client;
    this.items = `${name}/items/` as ByteString;
    this.claims = `${name}/claims/` as ByteString;
    this.findHead = findHead;
  }

  /**
   * Stores the value under a new random key in `folder`. The request is not retried after an unknown outcome,
   * so the item is added at most once.
   */
  *enqueue(folder: ByteString, value: ByteString): Task<RecipeResult<{ readonly revision: number }>> {
    const { client } = this;
    const key = `${folder}${fromText(uniqueName(client))}` as ByteString;
    // Never retried: the first attempt may have been applied and the item already claimed.
    const put = yield* client.txn({
      compare: [absent(key)],
      success: [{ kind: 'put', put: { key, value } }],
      failure: [],
    });
    if (put.status !== 'ok') return failure(put);
    if (!put.response.succeeded)
      return { status: 'fail', message: 'the random item key already exists: enqueue the item again' };
    return done({ revision: put.response.header.revision });
  }

  *dequeue(consumer: ByteString, timeoutMs: number): Task<RecipeResult<Claim>> {
    const untilNs = yield* deadlineNs(this.client, timeoutMs);
    const key = `${this.claims}${consumer}` as ByteString;
    for (;;) {
      const claim = yield* this.claimOf(key, untilNs);
      if (claim.status !== 'ok') return claim;
      if (claim.value !== null) return done(claim.value);
      const found = yield* this.findHead(untilNs);
      if (found.status !== 'ok') return found;
      const { head, revision } = found.value;
      if (head === null) {
        const came = yield* this.waitForItem(revision, untilNs);
        if (came.status !== 'ok') return came;
      } else {
        const moved = yield* this.move(head, key, untilNs);
        if (moved.status !== 'ok') return moved;
        if (moved.value !== null) return done(moved.value);
      }
    }
  }

  /** Marks the item as processed. The result's value is false if the item was already acknowledged. */
  *acknowledge({ key, revision }: Claim, timeoutMs: number): Task<RecipeResult<boolean>> {
    const { client } = this;
    const untilNs = yield* deadlineNs(client, timeoutMs);
    const removed = yield* retryUntil(client, untilNs, () =>
      client.txn({
        compare: [{ target: 'MOD', result: 'EQUAL', key, mod_revision: revision }],
        success: [{ kind: 'delete_range', delete_range: { key } }],
        failure: [],
      }),
    );
    return removed.status === 'ok' ? done(removed.response.succeeded) : failure(removed);
  }

  private *claimOf(key: ByteString, untilNs: number): Task<RecipeResult<Claim | null>> {
    const got = yield* retryUntil(this.client, untilNs, () => this.client.get(key));
    if (got.status !== 'ok') return failure(got);
    const [kv] = got.response.kvs;
    return done(kv === undefined ? null : { value: kv.value, key, revision: kv.mod_revision });
  }

  /**
   * Tries to claim the next item by moving it to the consumer's claim key. The result's value is null if the
   * txn's conditions no longer held, or if the request failed before the deadline. The caller then rereads
   * the claim key to learn whether it has a claim.
   */
  private *move(
    { item, conditions }: Head,
    key: ByteString,
    untilNs: number,
  ): Task<RecipeResult<Claim | null>> {
    const { client } = this;
    const compare: Compare[] = [
      { target: 'MOD', result: 'EQUAL', key: item.key, mod_revision: item.mod_revision },
      absent(key),
      ...conditions,
    ];
    const success: RequestOp[] = [
      { kind: 'delete_range', delete_range: { key: item.key } },
      { kind: 'put', put: { key, value: item.value } },
    ];
    const moved = yield* client.txn({ compare, success, failure: [] });
    if (moved.status === 'ok') return done(claimFrom(moved.response, key, item.value));
    // Before the deadline, let the caller retry. That is safe after an unknown outcome, because the txn fails
    // if the consumer already has a claim.
    const final = failure(moved);
    return (yield* leftMs(client, untilNs)) > 0 && final.status !== 'lost' ? done(null) : final;
  }

  private *waitForItem(revision: number, untilNs: number): Task<RecipeResult<null>> {
    const { client } = this;
    const watch = yield* client.watch({
      ...prefixRange(this.items),
      start_revision: revision + 1,
      filters: ['NODELETE'],
    });
    const update = yield* watch.next(yield* leftMs(client, untilNs));
    yield* watch.cancel();
    return update === null ? { status: 'timeout' } : done(null);
  }
}

function absent(key: ByteString): Compare {
  return { target: 'CREATE', result: 'EQUAL', key, create_revision: 0 };
}

function claimFrom({ succeeded, header }: TxnResponse, key: ByteString, value: ByteString): Claim | null {
  return succeeded ? { value, key, revision: header.revision } : null;
}

function uniqueName({ random }: EtcdClient): string {
  const word = (): string =>
    random
      .below(2 ** 32)
      .toString(16)
      .padStart(8, '0');
  return `${word()}${word()}`;
}
