/**
 * Compaction: revisions below r become unreadable at once, and what no read can reach any more is removed bit by bit.
 *
 *     scheduleCompaction(r)   commits `scheduledCompactRev` = r, and from then on refuses reads below r
 *     compactStep, often      looks at the next entries, removes those that the key index does not keep, and commits
 *     compactStep, at last    writes `finishedCompactRev` = r
 *
 * A member may end at any of these points. If it starts with scheduled above finished, it goes through the entries again from the first:
 * whether one is kept depends on what is stored alone, so it does not matter how far the steps had come. Which entries a compaction keeps
 * is worked out in state.ts.
 */
import { assert } from '../../base/assert.ts';
import { type ByteString, fromBytes, fromText, toBytes } from '../../base/bytes.ts';
import { compactionHashesKept } from '../../limits.ts';
import type { BatchTx, Reading } from '../../storage/backend/backend.ts';
import { Buckets } from '../../storage/backend/bucket_names.ts';
import { decodeKey, KvHasher, MvccError, notCompacted, parseRevisionKey, revisionKey } from './revision.ts';
import type { Compaction, CompactionProgress, RevisionError, StoreState } from './state.ts';
import { keeps } from './key_index.ts';

/**
 * Makes revisions below this one unreadable and plans the removal of what no read can reach. That is on its way to the disk when
 * this returns, so that a member that starts again goes on with it. Returns why not, or null.
 */
export function scheduleCompaction(state: StoreState, revision: number): RevisionError | null {
  assert(state.batch === null, 'no compaction within a write transaction');
  if (revision <= state.compactRevision) return 'compacted';
  if (revision > state.revision) return 'future';
  const { backend, compactRevision: previous } = state;
  state.compactRevision = revision;
  writeCompactRevision(backend.lockForApply(), scheduledCompactKey, revision);
  backend.unlock();
  state.pass('compactBeforeCommitScheduledCompact');
  backend.commit();
  state.pass('compactAfterCommitScheduledCompact');
  state.compactions.push({ revision, previous, resumed: false, progress: null });
  return null;
}

/**
 * Looks at the next entries of the oldest compaction that has work left, removes those that no read can reach, and commits. Any
 * number of steps may be lost or done again: which entries go depends on what is stored alone. Returns whether there is more to do.
 */
export function compactStep(state: StoreState, entriesMax: number): boolean {
  assert(state.batch === null, 'no compaction within a write transaction');
  const compaction = state.compactions[0];
  if (compaction === undefined) return false;
  compaction.progress ??= begin(state, compaction);
  const { backend } = state;
  const { scanned, removed } = scan(state, compaction, compaction.progress, entriesMax);
  const tx = backend.lock();
  for (const key of removed) tx.delete(Buckets.key, key);
  const finished = scanned < entriesMax;
  if (finished) {
    state.pass('compactBeforeSetFinishedCompact');
    writeCompactRevision(tx, finishedCompactKey, compaction.revision);
  }
  backend.unlock();
  if (finished) state.pass('compactAfterSetFinishedCompact');
  if (!finished) {
    // Deletes would pile up in the readers' buffer.
    state.pass('compactBeforeCommitBatch');
    backend.commit();
    state.pass('compactAfterCommitBatch');
    return true;
  }
  state.finishedCompactRevision = compaction.revision;
  state.compactions.shift();
  if (!compaction.resumed) {
    state.compactionHashes.push(compaction.progress.hasher.finish());
    if (state.compactionHashes.length > compactionHashesKept) state.compactionHashes.shift();
  }
  return state.compactions.length > 0;
}

function begin(state: StoreState, { revision, previous }: Compaction): CompactionProgress {
  state.index.compact(revision, tombstonesFrom(state, revision));
  return {
    next: '' as ByteString,
    hasher: new KvHasher(previous, revision),
    keysExist: state.index.hasKeysAt(revision),
  };
}

/** The first revision whose tombstones a compaction keeps: its own. */
function tombstonesFrom({ bugs }: StoreState, compactRevision: number): number {
  const dropsItsOwn = bugs.has('compaction-drops-tombstone') || bugs.has('compaction-forgets-revision');
  return dropsItsOwn ? compactRevision + 1 : compactRevision;
}

/** Reads and hashes the next entries, and finds those to remove. */
function scan(
  state: StoreState,
  compaction: Compaction,
  progress: CompactionProgress,
  entriesMax: number,
): { readonly scanned: number; readonly removed: readonly ByteString[] } {
  const removed: ByteString[] = [];
  let scanned = 0;
  const { index } = state;
  const end = revisionKey({ main: compaction.revision + 1, sub: 0 });
  const keptTombstones = tombstonesFrom(state, compaction.revision);
  const view = state.backend.read();
  view.visit(Buckets.key, progress.next, end, (key, value) => {
    scanned++;
    const stored = parseRevisionKey(key);
    const history = index.find(decodeKey(value));
    const kept =
      history !== undefined && keeps(history, stored.revision, compaction.revision, keptTombstones);
    if (!kept) removed.push(key);
    // With no key left at the revision, what the compaction before left counts; see hashKv.
    progress.hasher.add(key, value, stored, () => kept || !progress.keysExist);
    progress.next = `${key}\0` as ByteString;
    return scanned < entriesMax;
  });
  view.end();
  return { scanned, removed };
}

/** Keys of the `meta` bucket: the last compaction that was requested, and the last whose removals are done. */
export const scheduledCompactKey = fromText('scheduledCompactRev');
export const finishedCompactKey = fromText('finishedCompactRev');

function writeCompactRevision(tx: BatchTx, key: ByteString, main: number): void {
  tx.put(Buckets.meta, key, toBytes(revisionKey({ main, sub: 0 })));
}

/** -1 if there is none. Throws MvccError. */
export function readCompactRevision(reading: Reading, key: ByteString): number {
  const bytes = reading.get(Buckets.meta, key);
  if (bytes === undefined) return notCompacted;
  try {
    return parseRevisionKey(fromBytes(bytes)).revision.main;
  } catch (error) {
    if (!(error instanceof RangeError)) throw error;
    throw new MvccError(`${key} of the meta bucket: ${error.message}`);
  }
}
