/**
 * Rebuilds the in-memory store from a backend, at startup or after a snapshot.
 *
 * Entries are replayed into the index in revision order. The replay must also handle an interrupted
 * compaction. Suppose a key was put at 2 and deleted at 5, and the process crashed during a compaction at 5:
 *
 *     entries left   5†               the put is deleted, but its tombstone remains
 *     scheduled 5    finished none    so the revision is at least 5, and the compaction restarts
 *
 * The tombstone must be indexed although no put precedes it, because a watch from 5 must see it (etcd issue
 * 19179).
 */
import type { ByteString } from '../../base/bytes.ts';
import type { BugSwitches } from '../../bugs.ts';
import type { Failpoint } from '../../ports.ts';
import type { Backend } from '../../storage/backend/backend.ts';
import { Buckets } from '../../storage/backend/bucket_names.ts';
import { finishedCompactKey, readCompactRevision, scheduledCompactKey } from './compaction.ts';
import {
  addPair,
  compareRevisions,
  decodeRecord,
  hashPair,
  MvccError,
  noLease,
  removePair,
  type Revision,
  type RevisionRecord,
} from './revision.ts';
import { type CompactionSite, type LeaseAttachments, newStoreState, type StoreState } from './state.ts';
import { addPut, addTombstone, isLive } from './key_index.ts';

/**
 * Builds the store's in-memory state in one pass over the backend's revisions, and requeues an unfinished
 * compaction. Throws MvccError.
 */
export function restoreState(
  backend: Backend,
  leases: LeaseAttachments,
  failpoint: Failpoint<CompactionSite>,
  bugs: BugSwitches,
  cacheBytesMax: number,
): StoreState {
  const tx = backend.lock();
  tx.createBucket(Buckets.key);
  tx.createBucket(Buckets.meta);
  backend.unlock();
  const state = newStoreState(backend, leases, failpoint, bugs, cacheBytesMax);
  const view = backend.read();
  const finished = readCompactRevision(view, finishedCompactKey);
  const scheduled = readCompactRevision(view, scheduledCompactKey);
  let last: Revision = { main: 0, sub: -1 };
  view.visit(Buckets.key, '' as ByteString, undefined, (key, value) => {
    const record = decodeRecord(key, value);
    const { main, sub } = record.revision;
    // Reject a duplicate revision. A corrupt bucket can hold one, because a put and a tombstone at the same
    // revision have different bucket keys.
    if (compareRevisions(last, record.revision) >= 0)
      throw new MvccError(`revision ${main}.${sub} occurs twice`);
    last = record.revision;
    restoreRecord(state, record);
    return true;
  });
  view.end();
  state.index.sortKeys();
  // The store's revision is at least the compact revision. The entries alone may not show that, because even
  // an unfinished compaction may have deleted all of them (etcd issue 17780).
  const known = bugs.has('compaction-forgets-revision') ? finished : Math.max(finished, scheduled);
  state.revision = Math.max(state.revision, known);
  state.finishedCompactRevision = finished;
  state.compactRevision = Math.max(finished, scheduled);
  if (scheduled > finished) {
    state.compactions.push({ revision: scheduled, next: null });
  }
  // Attach keys to leases only after the replay, when each key's final lease is known.
  state.index.visitLive((key, index) => {
    if (index.lease !== noLease) leases.attach(index.lease, key);
  });
  return state;
}

function restoreRecord(state: StoreState, { revision, tombstone, kv }: RevisionRecord): void {
  const { digest } = state;
  state.revision = revision.main;
  // An unfinished compaction may have deleted the puts before a tombstone. Index it anyway (etcd issue
  // 19179).
  const found = state.index.find(kv.key);
  if (found === undefined && tombstone && state.bugs.has('restart-forgets-tombstone')) return;
  const index = found ?? state.index.insertUnsorted(kv.key);
  const known = index.changes.length > 0;
  if (isLive(index)) removePair(digest, index.hashLow, index.hashHigh);
  else if (known && tombstone) {
    throw new MvccError(`revision ${revision.main}.${revision.sub} deletes a key that does not exist`);
  }
  if (tombstone) {
    addTombstone(index, revision);
    index.lease = noLease;
    return;
  }
  if (kv.version < 1)
    throw new MvccError(`revision ${revision.main}.${revision.sub} puts version ${kv.version}`);
  addPut(index, revision);
  // Earlier puts may be compacted, so take the create revision and version from the pair itself.
  index.created = kv.create_revision;
  index.version = kv.version;
  index.lease = kv.lease;
  const hash = hashPair(kv);
  index.hashLow = hash.low;
  index.hashHigh = hash.high;
  addPair(digest, hash.low, hash.high);
  state.pairs.set(index, kv);
}
