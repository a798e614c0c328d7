/**
 * From a database to a store: at a start, and when a snapshot brings another database.
 *
 * The entries are read in the order of their revisions, and each is added to the index as if it happened now. What an interrupted
 * compaction leaves has to be understood as well. A key was put at 2 and deleted at 5, and the process ended halfway through a
 * compaction at 5:
 *
 *     entries left   5†               the put is gone, its tombstone is not
 *     scheduled 5    finished none    so the revision is at least 5, and the compaction begins again
 *
 * The tombstone belongs to the key although nothing before it is known: a watch from 5 on has to see it (etcd issue 19179).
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
 * Builds the state from what a backend holds, in one pass over the revisions in order. A compaction that was requested and did not
 * finish is planned again. Throws MvccError.
 */
export function restoreState(
  backend: Backend,
  leases: LeaseAttachments,
  pass: Failpoint<CompactionSite>,
  bugs: BugSwitches,
  cacheBytesMax: number,
): StoreState {
  const tx = backend.lock();
  tx.createBucket(Buckets.key);
  tx.createBucket(Buckets.meta);
  backend.unlock();
  const state = newStoreState(backend, leases, pass, bugs, cacheBytesMax);
  const view = backend.read();
  const finished = readCompactRevision(view, finishedCompactKey);
  const scheduled = readCompactRevision(view, scheduledCompactKey);
  let last: Revision = { main: 0, sub: -1 };
  view.visit(Buckets.key, '' as ByteString, undefined, (key, value) => {
    const record = decodeRecord(key, value);
    const { main, sub } = record.revision;
    // A put and a tombstone with one revision have two keys.
    if (compareRevisions(last, record.revision) >= 0)
      throw new MvccError(`revision ${main}.${sub} is there twice`);
    last = record.revision;
    restoreRecord(state, record);
    return true;
  });
  view.end();
  state.index.sortKeys();
  // A compaction may have removed every revision up to its own, even one that did not finish (etcd issue 17780).
  const known = bugs.has('compaction-forgets-revision') ? finished : Math.max(finished, scheduled);
  state.revision = Math.max(state.revision, known);
  state.finishedCompactRevision = finished;
  state.compactRevision = Math.max(finished, scheduled);
  if (scheduled > finished) {
    state.compactions.push({ revision: scheduled, previous: finished, resumed: true, progress: null });
  }
  // Only now is it known which pairs are live, and so which leases their keys are attached to.
  state.index.visitLive((key, index) => {
    if (index.lease !== noLease) leases.attach(index.lease, key);
  });
  return state;
}

function restoreRecord(state: StoreState, { revision, tombstone, kv }: RevisionRecord): void {
  const { digest } = state;
  state.revision = revision.main;
  // A compaction that did not finish may have removed the puts before a tombstone: it still belongs to the key (etcd issue 19179).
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
  // A compaction may have removed the puts before this one: the pair itself says when its key was created, and which put it is.
  index.created = kv.create_revision;
  index.version = kv.version;
  index.lease = kv.lease;
  const hash = hashPair(kv);
  index.hashLow = hash.low;
  index.hashHigh = hash.high;
  addPair(digest, hash.low, hash.high);
  state.pairs.set(index, kv);
}
