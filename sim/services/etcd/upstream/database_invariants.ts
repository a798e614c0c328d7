/**
 * Checks the database files of upstream members, from the page cache and without a request to the member.
 * bbolt commits by writing a meta page, so the file then holds the state at its consistent index:
 *
 *     consistent index        it does not decrease, and does not exceed the entry that the member applies
 *     state machine safety    the state follows from the previous one and the log (database_replay.ts)
 *     compactions             they keep what reads need, and a finished one has removed everything else
 *     crash recovery          pages are synced before their meta page, and a file before it is renamed.
 *                             The database is not behind the member's newest snapshot
 *
 * Reading a state costs time in proportion to the database. So a large database is checked only at some
 * commits, each time against all entries since the last check. A disk that a fault has hit is not checked.
 */
import { basename } from 'node:path/posix';
import { nsPerMs } from '../../../../core/limits.ts';
import type { Entry } from '../../../../core/raft/entry.ts';
import { isStorageError } from '../../../../core/server/apply.ts';
import { dbPath, loadPosition, snapDirectory } from '../../../../core/server/boot.ts';
import type { MemberConfig } from '../../../../core/server/config.ts';
import { type Backend, ConsistentIndex } from '../../../../core/storage/backend/backend.ts';
import { decodeMeta, newestMeta } from '../../../../core/storage/backend/page.ts';
import { finishedCompactKey, scheduledCompactKey } from '../../../../core/store/mvcc/compaction.ts';
import { msg, type StructuredMessage } from '../../../base/message.ts';
import type { Boundary } from '../../../world/boundaries.ts';
import type { VirtualDisk } from '../../../world/disk/disk.ts';
import type { VirtualFile } from '../../../world/disk/files.ts';
import { openDatabase } from '../cluster/offline.ts';
import { describeLostCompaction, findMismatch } from '../invariants/backend_invariants.ts';
import type { InvariantName, Invariants } from '../invariants/invariants.ts';
import { unreadableIn } from '../invariants/ordering_invariants.ts';
import {
  compactRevisionOf,
  type Comparison,
  emptyRevisionsOf,
  replay,
  type Step,
  storedRevisionOf,
} from './database_replay.ts';
import type { UndoneRename } from './evidence.ts';

/** The checks read at most this many bytes of a database for each byte that its member writes to it. */
const readBytesPerWrittenByte = 16;
/** The two meta pages, at the largest page size. */
const metasBytesMax = 2 * 65_536;

/** The entries of one cluster's log. */
export class WrittenEntries {
  /** By index. Null if several leaders have written an entry, so that the committed one is not known. */
  private readonly entries = new Map<number, Entry | null>();

  /** A proposal that a follower forwards has the term 0, and is ignored. */
  add(entry: Entry): void {
    if (entry.term === 0) return;
    const known = this.entries.get(entry.index);
    if (known?.term !== entry.term) this.entries.set(entry.index, known === undefined ? entry : null);
  }

  clear(): void {
    this.entries.clear();
  }

  /** Returns the committed entries after `from`, up to `to`, or null if one is not known. */
  stepOf(from: number, to: number): Step | null {
    const entries: Entry[] = [];
    for (let index = from + 1; index <= to; index++) {
      const entry = this.entries.get(index);
      if (!entry) return null;
      entries.push(entry);
    }
    return { previous: this.entries.get(from) ?? undefined, entries };
  }
}

/** The member whose database is checked. */
export interface DatabaseOwner {
  readonly number: number;
  readonly name: string;
  readonly disk: VirtualDisk;
  readonly config: MemberConfig;
  /** Returns the index of the last entry that it has begun to apply. */
  readonly appliedIndex: () => number;
  /** Receives the revisions that `emptyRevisionsOf` finds. */
  readonly emptyRevisions: Set<number>;
}

/** The database after one commit. */
interface CommittedState {
  readonly bytes: Uint8Array;
  readonly backend: Backend;
  readonly index: number;
  readonly finishedRevision: number;
}

/** Background work that a member has not done. It is a violation if it lasts. */
export interface PendingWork {
  readonly description: StructuredMessage;
  readonly violates: InvariantName;
}

/** Checks the database of one machine. */
export class DatabaseInvariants {
  /** The time at which the member last committed a batch of a compaction. */
  compactedNs = -Infinity;
  private readonly owner: DatabaseOwner;
  private readonly invariants: Invariants;
  private readonly log: WrittenEntries;
  /** The state at the last check. */
  private state: CommittedState | null = null;
  /** The bytes written since then. Infinity makes the next commit due. */
  private writtenBytes = 0;
  private hasUncheckedCommit = false;
  /** Whether the file had unsynced data after the last write or sync. */
  private isUnsynced = false;
  /** The databases that the member has received, with the indexes of their snapshots. */
  private readonly snapshots = new WeakMap<VirtualFile, number>();
  /** Those that it has renamed to its database. It may have received another copy of the same snapshot. */
  private readonly installed = new WeakSet<VirtualFile>();

  constructor(owner: DatabaseOwner, invariants: Invariants, log: WrittenEntries) {
    this.owner = owner;
    this.invariants = invariants;
    this.log = log;
  }

  /** Forgets the last state, because a new cluster starts. */
  reset(): void {
    this.state = null;
  }

  /** Called before a process runs. */
  onStart(): void {
    this.compactedNs = -Infinity;
    // A member that was stopped while it created the file reports that itself.
    if (typeof this.read() === 'string') this.reset();
    else this.check('start');
    this.invariants.local.onRestored(this.owner.number, this.state?.index ?? 0);
    this.writtenBytes = Infinity;
  }

  /** Called after each write of the process to a file. */
  onWrite(file: VirtualFile, offsetBytes: number, bytes: Uint8Array): void {
    const { disk, number, name } = this.owner;
    // A database that a snapshot has replaced commits once more when it is closed, under its old path.
    if (disk.faultsHit > 0 || file !== disk.fileAt(dbPath)) return;
    const wasUnsynced = this.isUnsynced;
    this.isUnsynced = disk.isUnsynced(dbPath);
    this.writtenBytes += bytes.length;
    const meta = offsetBytes <= bytes.length ? decodeMeta(bytes, 0) : null;
    if (meta?.pageBytes !== bytes.length) return;
    this.invariants.checkCounts.bootableDisk++;
    if (wasUnsynced) {
      const description = msg(
        'storage/commit-before-sync',
        '{member} commits its backend before syncing the pages of that commit',
        { member: name },
      );
      this.invariants.violate('bootableDisk', description, [number]);
    }
    this.hasUncheckedCommit = true;
    if (this.writtenBytes * readBytesPerWrittenByte >= meta.highWater * meta.pageBytes) this.check('commit');
  }

  /** Called at each I/O boundary of the process. */
  onBoundary({ kind, target }: Boundary): void {
    if (kind !== 'rename' && kind !== 'synced') return;
    const { disk, number } = this.owner;
    const path = target.slice(1);
    const file = disk.faultsHit === 0 ? disk.fileAt(path) : null;
    if (file === null) return;
    if (path === dbPath) this.isUnsynced = disk.isUnsynced(path);
    if (kind !== 'rename') return;
    this.invariants.ordering.onRename(number, path, disk.isUnsynced(path));
    if (path.endsWith('.snap.db')) this.snapshots.set(file, Number.parseInt(basename(path), 16));
    if (path !== dbPath) return;
    // Any other new file is the result of a defragmentation.
    const index = this.snapshots.get(file);
    this.check(index === undefined ? 'commit' : 'snapshot');
    this.writtenBytes = Infinity;
    if (index === undefined) return;
    this.installed.add(file);
    this.checkHolds(index, msg('storage/installed-snapshot', 'has installed a snapshot'));
  }

  /** Finds the newest installed snapshot whose file has its first name again. Call it after `onStart`. */
  findUndoneRename(): UndoneRename | null {
    const { disk } = this.owner;
    const indexes = disk.list(snapDirectory).flatMap((name) => {
      const file = name.endsWith('.snap.db') ? disk.fileAt(`${snapDirectory}/${name}`) : null;
      return file !== null && this.installed.has(file) ? Number.parseInt(name, 16) : [];
    });
    if (indexes.length === 0 || this.state === null) return null;
    return { snapshotIndex: Math.max(...indexes), consistentIndex: this.state.index };
  }

  /** Called when the member has saved a snapshot of its own. */
  onSnapshotSaved(index: number): void {
    if (this.hasUncheckedCommit && index > (this.state?.index ?? 0)) this.check('commit');
    this.checkHolds(index, msg('storage/saved-snapshot', 'has saved a snapshot'));
  }

  /**
   * Finds a revision up to `revision` that the member has not committed, or a compaction that is not finished
   * and has had no batch since `idleNs` before `nowNs`, apart from its pause.
   */
  findPendingWork(revision: number, nowNs: number, idleNs: number): PendingWork | null {
    const { name: member, disk, config } = this.owner;
    if (this.hasUncheckedCommit) this.check('commit');
    if (this.state === null || disk.faultsHit > 0) return null;
    const { backend, finishedRevision } = this.state;
    this.invariants.checkCounts.maintenance++;
    const storedRevision = storedRevisionOf(backend);
    if (storedRevision < revision) {
      const description = msg(
        'maintenance/revision-not-committed',
        '{member} has applied revision {revision}, but has committed its backend only up to {storedRevision}',
        { member, revision, storedRevision },
      );
      return { description, violates: 'maintenance' };
    }
    const compactRevision = compactRevisionOf(backend, scheduledCompactKey);
    const isRunning = nowNs - this.compactedNs <= idleNs + config.compactionPauseMs * nsPerMs;
    return finishedRevision >= compactRevision || isRunning
      ? null
      : { description: describeLostCompaction(member, compactRevision), violates: 'audited' };
  }

  /** A start reads the log only after the newest snapshot, so the database must have everything before. */
  private checkHolds(snapshotIndex: number, action: StructuredMessage): void {
    const { number, disk } = this.owner;
    if (this.state === null || disk.faultsHit > 0) return;
    const expected = { snapshotIndex, lastIndex: snapshotIndex, consistentIndex: snapshotIndex };
    const found = { ...expected, consistentIndex: this.state.index };
    this.invariants.ordering.onCrashRecoveryTest(number, action, expected, found);
  }

  /** Returns the newest state of the file, the error if it is corrupt, or null if it is not checked. */
  private read(): CommittedState | string | null {
    const { disk } = this.owner;
    const file = disk.faultsHit === 0 ? disk.fileAt(dbPath) : null;
    if (file === null) return null;
    try {
      // bbolt grows the file ahead of its pages.
      const { highWater, pageBytes } = newestMeta(file.read(0, Math.min(file.size, metasBytesMax)));
      const bytes = file.read(0, Math.min(file.size, highWater * pageBytes));
      const backend = openDatabase(bytes);
      const consistentIndex = new ConsistentIndex();
      loadPosition(consistentIndex, backend);
      const finishedRevision = compactRevisionOf(backend, finishedCompactKey);
      return { bytes, backend, index: consistentIndex.position.index, finishedRevision };
    } catch (error) {
      if (!isStorageError(error)) throw error;
      return error.message;
    }
  }

  private check(origin: 'start' | 'commit' | 'snapshot'): void {
    const { audit, local, ordering } = this.invariants;
    const { number, appliedIndex } = this.owner;
    const [before, after] = [this.state, this.read()];
    this.writtenBytes = 0;
    this.hasUncheckedCommit = false;
    this.state = typeof after === 'string' ? null : after;
    if (typeof after === 'string') return audit.onCorruptBackend(number, after);
    if (after === null) return;
    for (const revision of emptyRevisionsOf(after.backend)) this.owner.emptyRevisions.add(revision);
    if (origin === 'commit') local.onConsistentIndex(number, after.index, appliedIndex());
    else local.onRestored(number, after.index);
    if (before === null) return;
    const { backend, finishedRevision } = after;
    if (finishedRevision > before.finishedRevision)
      ordering.onCompacted(number, finishedRevision, unreadableIn(backend, finishedRevision));
    // A new member still creates its buckets at index 0. A power loss can undo a commit or a snapshot.
    if (after.index > 0 && after.index >= before.index) this.checkReplay(before, after);
  }

  private checkReplay(before: CommittedState, { backend, index }: CommittedState): void {
    const { invariants } = this;
    const { number, name: member, config } = this.owner;
    const step = this.log.stepOf(before.index, index);
    if (step === null) return;
    const mismatchOf = ({ stored, expected }: Comparison): StructuredMessage | null =>
      findMismatch(
        [
          () => msg('audit/backend-at-entry', "{member}'s backend at entry {index}", { member, index }),
          stored,
        ],
        [
          () =>
            msg('audit/replayed-backend', 'the result of applying the log to its state at entry {before}', {
              before: before.index,
            }),
          expected,
        ],
      );
    // The first outcome uses up the backend that is open already.
    const unused = [before.backend];
    let reported: { mismatch: StructuredMessage | null; overcompacted: number | null } | undefined;
    for (const each of replay(() => unused.pop() ?? openDatabase(before.bytes), step, backend, config)) {
      if (each === null) return;
      const mismatch = mismatchOf(each);
      if (reported === undefined || mismatch === null)
        reported = { mismatch, overcompacted: each.overcompacted };
      if (mismatch === null) break;
    }
    if (reported === undefined) return;
    const { mismatch, overcompacted } = reported;
    invariants.checkCounts.stateMachineSafety++;
    if (mismatch !== null) invariants.violate('stateMachineSafety', mismatch, [number]);
    const compactRevision = compactRevisionOf(backend, scheduledCompactKey);
    if (compactRevision > 0) invariants.checkCounts.keptRevisions++;
    if (overcompacted !== null) invariants.local.onReadChanged(number, overcompacted, overcompacted);
  }
}
