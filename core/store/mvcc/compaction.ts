/**
 * Compaction at revision r makes older revisions unreadable immediately, then deletes unreachable entries in
 * batches.
 *
 *     scheduleCompaction(r)   commits `scheduledCompactRev` = r; reads below r now fail
 *     compactStep, repeated   scans a batch, deletes the entries that the key index does not keep, commits
 *     compactStep, last       writes `finishedCompactRev` = r
 *
 * A member may crash at any point. If it restarts with scheduled > finished, it rescans from the first entry.
 * That is safe because whether an entry is kept depends only on the stored data. key_index.ts decides which
 * entries are kept.
 */
import { assert } from '../../base/assert.ts';
import { type ByteString, emptyByteString, fromBytes, fromText, toBytes } from '../../base/bytes.ts';
import type { BatchTx, BackendReader } from '../../storage/backend/backend.ts';
import { Buckets } from '../../storage/backend/bucket_names.ts';
import {
  decodeKey,
  MvccError,
  notCompacted,
  parseRevisionKey,
  type Revision,
  revisionKey,
} from './revision.ts';
import type { Compaction, RevisionError, StoreState } from './state.ts';
import { keeps } from './key_index.ts';

/**
 * Makes older revisions unreadable and queues their deletion. Starts a backend commit, so that a restarted
 * member resumes the compaction. Returns an error, or null on success.
 */
export function scheduleCompaction(state: StoreState, revision: number): RevisionError | null {
  assert(state.batch === null, 'cannot compact inside a write transaction');
  if (revision <= state.compactRevision) return 'compacted';
  if (revision > state.revision) return 'future';
  const { backend } = state;
  state.compactRevision = revision;
  writeCompactRevision(backend.lockForApply(), scheduledCompactKey, revision);
  backend.unlock();
  state.failpoint('compactBeforeCommitScheduledCompact');
  backend.commit();
  state.failpoint('compactAfterCommitScheduledCompact');
  state.compactions.push({ revision, next: null });
  return null;
}

/**
 * Scans the next batch of the oldest unfinished compaction, deletes unreachable entries and commits. Steps
 * can safely be lost or repeated. Returns whether there is more to do.
 */
export function compactStep(state: StoreState, entriesMax: number): boolean {
  assert(state.batch === null, 'cannot compact inside a write transaction');
  const compaction = state.compactions[0];
  if (compaction === undefined) return false;
  if (compaction.next === null)
    state.index.compact(compaction.revision, tombstonesFrom(state, compaction.revision));
  const { backend } = state;
  const { scanned, removed } = scan(state, compaction, entriesMax);
  const tx = backend.lock();
  for (const key of removed) tx.delete(Buckets.key, key);
  const finished = scanned < entriesMax;
  if (finished) {
    state.failpoint('compactBeforeSetFinishedCompact');
    writeCompactRevision(tx, finishedCompactKey, compaction.revision);
  }
  backend.unlock();
  if (finished) state.failpoint('compactAfterSetFinishedCompact');
  if (!finished) {
    // Commit now, or the deletes would pile up in the read buffer.
    state.failpoint('compactBeforeCommitBatch');
    backend.commit();
    state.failpoint('compactAfterCommitBatch');
    return true;
  }
  state.finishedCompactRevision = compaction.revision;
  state.compactions.shift();
  return state.compactions.length > 0;
}

/**
 * The lowest revision whose tombstones a compaction keeps. It is the compact revision, or one higher with an
 * injected bug.
 */
function tombstonesFrom({ bugs }: StoreState, compactRevision: number): number {
  const dropsItsOwn = bugs.has('compaction-drops-tombstone') || bugs.has('compaction-forgets-revision');
  return dropsItsOwn ? compactRevision + 1 : compactRevision;
}

/** Reads the next batch, and collects the entries to delete. */
function scan(
  state: StoreState,
  compaction: Compaction,
  entriesMax: number,
): { readonly scanned: number; readonly removed: readonly ByteString[] } {
  const removed: ByteString[] = [];
  let scanned = 0;
  const { index } = state;
  const end = revisionKey({ main: compaction.revision + 1, sub: 0 });
  const keptTombstones = tombstonesFrom(state, compaction.revision);
  const view = state.backend.read();
  view.visit(Buckets.key, compaction.next ?? emptyByteString, end, (key, value) => {
    scanned++;
    const stored = parseRevisionKey(key);
    const history = index.find(decodeKey(value));
    const kept =
      history !== undefined && keeps(history, stored.revision, compaction.revision, keptTombstones);
    if (!kept) removed.push(key);
    compaction.next = `${key}\0` as ByteString;
    return scanned < entriesMax;
  });
  view.end();
  return { scanned, removed };
}

/** Returns the last change that a compaction has scanned, which is 0.0 before its first batch. */
export function lastScanned({ next }: Readonly<Compaction>): Revision {
  return next === null ? { main: 0, sub: 0 } : parseRevisionKey(next.slice(0, -1) as ByteString).revision;
}

/** Keys in the `meta` bucket for the last scheduled and the last finished compaction. */
export const scheduledCompactKey = fromText('scheduledCompactRev');
export const finishedCompactKey = fromText('finishedCompactRev');

function writeCompactRevision(tx: BatchTx, key: ByteString, main: number): void {
  tx.put(Buckets.meta, key, toBytes(revisionKey({ main, sub: 0 })));
}

/**
 * Reads the revision of the last scheduled or finished compaction from the `meta` bucket. Returns -1 if there
 * is none. Throws MvccError if it is corrupt.
 */
export function readCompactRevision(reading: BackendReader, key: ByteString): number {
  const bytes = reading.get(Buckets.meta, key);
  if (bytes === undefined) return notCompacted;
  try {
    return parseRevisionKey(fromBytes(bytes)).revision.main;
  } catch (error) {
    if (!(error instanceof RangeError)) throw error;
    throw new MvccError(`${key} of the meta bucket: ${error.message}`);
  }
}
