/**
 * Continuously copies all keys under a prefix to another prefix or cluster. The position, which is the last
 * copied source revision, is stored in the destination and updated in the same txn as the data:
 *
 *     source          revision 41: x=1      revision 42: y=2, x deleted
 *     destination     txn: if position is 40, then put x=1 and set position to 41
 *                     crash
 *     another mirror  reads 41 and continues with 42: nothing is missed or copied twice
 *
 * If two mirrors run at once, one finds an unexpected position and stops.
 */
import type { Compare, RequestOp } from '../../api/kv.ts';
import type { ByteString } from '../../base/bytes.ts';
import { txnOperationsMax } from '../../limits.ts';
import type { KeyValue } from '../../store/mvcc/revision.ts';
import type { EtcdClient, Task } from '../api.ts';
import { type RecipeResult, deadlineNs, done, failure, retryUntil } from './attempt.ts';
import { Follower, type PairChange, readAll, type FollowerUpdate } from './follow.ts';

/** The source and the destination of a `Mirror`. */
export interface MirrorEnds {
  /** The client that reads the source. */
  readonly source: EtcdClient;
  /** The prefix to copy. */
  readonly sourcePrefix: ByteString;
  /** A client of another cluster, or of the same cluster if the prefix differs. */
  readonly destination: EtcdClient;
  /** The prefix that replaces `sourcePrefix` in the copied keys. */
  readonly destinationPrefix: ByteString;
  /**
   * The key in the destination that records the last copied source revision (the position). It must be
   * outside `destinationPrefix`.
   */
  readonly positionKey: ByteString;
}

/**
 * The most key changes per txn: the server's limit on operations, minus one for updating the position key.
 */
const operationsMax = txnOperationsMax - 1;

/**
 * Continuously copies the keys under a prefix to another prefix or cluster.
 *
 * Guaranteed: the copy always equals the source at some revision, provided that no single update changes more
 * than 127 keys. The copy never goes back to an older revision, and it eventually catches up.
 *
 * Not guaranteed: that revisions, versions or leases are preserved. A leased key is deleted in the
 * destination when it is deleted in the source. No other client may write to the destination prefix.
 */
export class Mirror {
  private readonly ends: MirrorEnds;
  private follower: Follower | null = null;
  /**
   * The last copied source revision, as stored in the destination's position key. Null if there is none yet.
   */
  private position: ByteString | null = null;

  constructor(ends: MirrorEnds) {
    this.ends = ends;
  }

  /** The source revision that the copy reflects, or 0 if none is known. */
  get revision(): number {
    return Number(this.position ?? '0');
  }

  /** The number of full reads of the source so far. */
  get snapshots(): number {
    return this.follower?.snapshots ?? 0;
  }

  /**
   * Waits for the source's next update, copies it and returns it. The result's value is null if nothing
   * changed before the timeout.
   *
   * The status `lost` means that another mirror is writing to the destination. After that mirror stops, a new
   * `Mirror` can resume its work. After any other failure, call `next` again.
   */
  *next(timeoutMs: number): Task<RecipeResult<FollowerUpdate | null>> {
    const untilNs = yield* deadlineNs(this.ends.source, timeoutMs);
    if (this.follower === null) {
      const resumed = yield* this.resume(untilNs);
      if (resumed.status !== 'ok') return resumed;
      this.follower = resumed.value;
    }
    const { follower } = this;
    const step = yield* follower.next(timeoutMs);
    if (step === null) return done(null);
    const written = yield* this.write(step, untilNs);
    if (written.status === 'ok') return done(step);
    // The `Follower` has already consumed the update that failed to copy. Discard it, so that the next call
    // resumes from what the destination has.
    yield* follower.stop();
    this.follower = null;
    return written;
  }

  /**
   * Creates a `Follower` of the source that starts from what was already copied: the destination's current
   * pairs and position.
   */
  private *resume(untilNs: number): Task<RecipeResult<Follower>> {
    const { source, sourcePrefix, destination, destinationPrefix, positionKey } = this.ends;
    const copy = yield* readAll(destination, destinationPrefix, untilNs);
    if (copy === null) return { status: 'timeout' };
    const stored = yield* retryUntil(destination, untilNs, () =>
      destination.get(positionKey, { revision: copy.revision }),
    );
    if (stored.status !== 'ok') return failure(stored);
    const position = stored.response.kvs[0]?.value ?? null;
    // The pairs and the position were read at the same destination revision.
    this.position = position;
    const pairs = copy.pairs.map(toSource);
    return done(new Follower(source, sourcePrefix, { revision: this.revision, pairs }));

    /**
     * Maps a destination pair to its source key. `mod_revision` -1 matches no source pair, so the next
     * snapshot rewrites it.
     */
    function toSource(pair: KeyValue): KeyValue {
      return {
        ...pair,
        key: `${sourcePrefix}${pair.key.slice(destinationPrefix.length)}` as ByteString,
        mod_revision: -1,
      };
    }
  }

  private *write({ changes, revision }: FollowerUpdate, untilNs: number): Task<RecipeResult<null>> {
    const target = String(revision) as ByteString;
    const operations = changes.map((change) => this.operation(change));
    for (let from = 0; ; from += operationsMax) {
      const part = operations.slice(from, from + operationsMax);
      const last = from + operationsMax >= operations.length;
      const moved = yield* this.writePart(part, last ? target : null, untilNs);
      if (moved.status !== 'ok' || last) return moved;
    }
  }

  private operation({ key, after }: PairChange): RequestOp {
    const { sourcePrefix, destinationPrefix } = this.ends;
    const copied = `${destinationPrefix}${key.slice(sourcePrefix.length)}` as ByteString;
    return after === null
      ? { kind: 'delete_range', delete_range: { key: copied } }
      : { kind: 'put', put: { key: copied, value: after.value } };
  }

  /**
   * Writes one batch of changes in a txn that requires the stored position to be unchanged. That makes it
   * safe to retry after an unknown outcome. `target` is the new position, or null if more batches follow.
   */
  private *writePart(
    operations: readonly RequestOp[],
    target: ByteString | null,
    untilNs: number,
  ): Task<RecipeResult<null>> {
    const { destination, positionKey: key } = this.ends;
    const advance: RequestOp[] = target === null ? [] : [{ kind: 'put', put: { key, value: target } }];
    const written = yield* retryUntil(destination, untilNs, () =>
      destination.txn({
        compare: [this.atPosition(key)],
        success: [...operations, ...advance],
        failure: [{ kind: 'range', range: { key } }],
      }),
    );
    if (written.status !== 'ok') return failure(written);
    const { succeeded, responses } = written.response;
    const [found] = responses;
    const present = !succeeded && found?.kind === 'range' ? found.range.kvs[0]?.value : undefined;
    if (!succeeded && (target === null || present !== target)) return { status: 'lost' };
    if (target !== null) this.position = target;
    return done(null);
  }

  private atPosition(key: ByteString): Compare {
    return this.position === null
      ? { target: 'CREATE', result: 'EQUAL', key, create_revision: 0 }
      : { target: 'VALUE', result: 'EQUAL', key, value: this.position };
  }
}
