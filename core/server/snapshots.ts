/**
 * Takes snapshots so that the log can be truncated, receives them from the leader, and tracks those sent to
 * lagging followers.
 *
 * A snapshot is the backend file plus a small `.snap` file that records the last included entry. To take one,
 * the member commits the backend, writes the `.snap` file, writes the WAL record and releases the older log.
 * Each step is durable before the next begins.
 */
import type { NodeId } from '../base/ids.ts';
import { type BugSwitches, noBugs } from '../bugs.ts';
import { nsPerMs } from '../limits.ts';
import { DiskError, type Token } from '../ports.ts';
import type { ConfState, Snapshot } from '../raft/entry.ts';
import { type MemoryStorage, RaftError } from '../raft/log.ts';
import type { SnapMessage } from '../raft/message.ts';
import type { Backend } from '../storage/backend/backend.ts';
import { readDatabase } from '../storage/backend/database.ts';
import { BackendError } from '../storage/backend/page.ts';
import type { DbTransfer, SnapDbs } from '../storage/snap/snap_db.ts';
import type { Snapshotter } from '../storage/snap/snapshotter.ts';
import type { Wal } from '../storage/wal/wal.ts';
import type { MemberConfig } from './config.ts';
import type { MemberObserver } from './observer.ts';
import { Owner, type Tokens } from './ports.ts';

/** The state machine's contribution to a snapshot. */
interface AppliedState {
  readonly index: number;
  readonly confState: ConfState;
  /** Bytes for the `.snap` file. */
  readonly data: () => Uint8Array;
}

interface SnapshotParts {
  readonly storage: MemoryStorage;
  readonly wal: Wal;
  readonly snapshotter: Snapshotter;
  readonly snapDbs: SnapDbs;
  readonly tokens: Tokens;
  readonly config: Pick<MemberConfig, 'snapshotCount' | 'catchUpEntries' | 'failpoint'>;
  readonly observer: MemberObserver | null;
}

/** The sync that the snapshot in progress is waiting for. */
type Stage = 'nothing' | 'backend' | 'file' | 'record';

/**
 * Takes a snapshot every `snapshotCount` entries, without blocking the member (etcd: EtcdServer.snapshot).
 */
export class SnapshotMaker {
  private readonly parts: SnapshotParts;
  private stage: Stage = 'nothing';
  private token: Token = -1;
  private making: Snapshot | null = null;
  /** Index of the newest snapshot that was started or received. */
  private lastIndex: number;

  constructor(parts: SnapshotParts, lastIndex: number) {
    this.parts = parts;
    this.lastIndex = lastIndex;
  }

  /** Whether a snapshot is in progress. */
  get busy(): boolean {
    return this.stage !== 'nothing';
  }

  /** Whether enough entries were applied since the last snapshot. */
  isDue(appliedIndex: number): boolean {
    return this.stage === 'nothing' && appliedIndex - this.lastIndex > this.parts.config.snapshotCount;
  }

  /** Starts a snapshot. Requires `isDue`, and that all applied entries are in the stable log. */
  begin(state: AppliedState, backend: Backend): void {
    const { storage, tokens } = this.parts;
    const snapshot = storage.createSnapshot(state.index, state.confState, state.data());
    // Raft's storage refuses if it already has a newer snapshot, received from the leader.
    if (snapshot instanceof RaftError) return;
    this.lastIndex = state.index;
    this.making = snapshot;
    this.stage = 'backend';
    this.token = tokens.next(Owner.snapshot);
    // Commit the backend first, so that the applied index stored in it is not below the snapshot's index.
    backend.commit(this.token);
  }

  /** Abandons the snapshot in progress, because a snapshot from the leader replaced the state. */
  onReceived(index: number): void {
    this.lastIndex = Math.max(this.lastIndex, index);
    this.stage = 'nothing';
    this.making = null;
    this.token = -1;
  }

  /**
   * Runs the next step of the snapshot in progress after a sync. `compactable` says whether the last step may
   * compact the in-memory log. It is false during and shortly after a snapshot transfer to a follower.
   */
  onSynced(token: Token, compactable: boolean): void {
    const { making, parts } = this;
    if (token !== this.token || making === null) return;
    const { index, term, confState } = making.metadata;
    this.token = parts.tokens.next(Owner.snapshot);
    if (this.stage === 'backend') {
      this.stage = 'file';
      parts.config.failpoint('raftBeforeSaveSnap');
      parts.snapshotter.save(making, this.token);
    } else if (this.stage === 'file') {
      this.stage = 'record';
      parts.config.failpoint('raftAfterSaveSnap');
      parts.config.failpoint('raftBeforeWALSaveSnapshot');
      parts.wal.saveSnapshot({ index, term });
      // Also save `index` as committed, because recovery ignores a snapshot beyond the WAL's commit index.
      // The WAL's commit index may lag, because Raft never saves a commit index that was recovered from the
      // backend (`recoverCommitIndex` in boot.ts).
      parts.wal.saveCommit(index);
      parts.config.failpoint('walBeforeSync');
      parts.wal.sync(this.token);
    } else {
      this.stage = 'nothing';
      this.making = null;
      parts.config.failpoint('walAfterSync');
      parts.wal.release(index);
      parts.snapshotter.release(index);
      parts.snapDbs.release(index);
      parts.observer?.onSnapshotSaved(index, term, confState);
      if (compactable) this.compact(index);
    }
  }

  /**
   * Compacts the in-memory log after a snapshot at `index`. Keeps `catchUpEntries` earlier entries, so that
   * slightly slow followers can catch up without a snapshot.
   */
  private compact(index: number): void {
    const { storage, config } = this.parts;
    const upTo = index - config.catchUpEntries;
    if (upTo >= storage.firstIndex()) storage.compact(upTo);
  }
}

/** Called with null once the snapshot is durable and passed to Raft, or with the reason it was rejected. */
export type SnapshotReport = (refused: string | null) => void;

interface PendingSnapshot {
  readonly message: SnapMessage;
  readonly report: SnapshotReport;
}

/** Receives snapshots from the leader. Raft gets the MsgSnap only after the snapshot's backend is durable. */
export class SnapshotInbox {
  private readonly snapDbs: SnapDbs;
  private readonly tokens: Tokens;
  private readonly waiting = new Map<Token, PendingSnapshot>();
  private readonly pins: boolean;

  constructor(snapDbs: SnapDbs, tokens: Tokens, bugs: BugSwitches = noBugs) {
    this.snapDbs = snapDbs;
    this.tokens = tokens;
    this.pins = !bugs.has('snapshot-released-early');
  }

  /** Starts receiving the snapshot's backend in chunks. Call `finish` after the last one. */
  begin(message: SnapMessage): DbTransfer {
    return this.snapDbs.receive(message.snapshot.metadata.index);
  }

  /** Validates the received backend and syncs it, or rejects it. */
  finish(message: SnapMessage, receipt: DbTransfer, report: SnapshotReport): void {
    const refused = validateDatabase(() => receipt.read());
    if (refused === null) return this.keep(message, receipt, report);
    receipt.abort();
    report(refused);
  }

  /**
   * Receives a whole backend at once. Returns the reason for rejecting it, or null. An invalid database must
   * never replace the current one; the leader will send another snapshot.
   */
  receive(message: SnapMessage, db: Uint8Array): string | null {
    const refused = validateDatabase(() => db);
    if (refused !== null) return refused;
    const receipt = this.begin(message);
    receipt.write(db);
    this.keep(message, receipt, () => undefined);
    return null;
  }

  private keep(message: SnapMessage, receipt: DbTransfer, report: SnapshotReport): void {
    const token = this.tokens.next(Owner.receipt);
    if (this.pins) this.snapDbs.pin(message.snapshot.metadata.index);
    this.waiting.set(token, { message, report });
    receipt.finish(receipt.sizeBytes, token);
  }

  /**
   * Handles a completed sync. Returns the message that can now be passed to Raft, with its callback. Deletes
   * older received backends that are no longer needed.
   */
  onSynced(token: Token): PendingSnapshot | undefined {
    const waiting = this.waiting.get(token);
    this.waiting.delete(token);
    if (waiting !== undefined) this.snapDbs.release(waiting.message.snapshot.metadata.index);
    return waiting;
  }
}

function validateDatabase(database: () => Uint8Array): string | null {
  try {
    readDatabase(database());
    return null;
  } catch (error) {
    if (error instanceof BackendError || error instanceof DiskError) return error.message;
    throw error;
  }
}

/**
 * Tracks snapshots in flight to followers. The log is not compacted during a transfer or shortly after it,
 * because the follower would immediately need another snapshot.
 */
export class SnapshotOutbox {
  private readonly releaseDelayNs: number;
  private readonly inFlight: NodeId[] = [];
  private readonly releasedAtNs: number[] = [];

  /** `releaseDelayMs` is how long compaction stays blocked after a delivery. */
  constructor(releaseDelayMs: number) {
    this.releaseDelayNs = releaseDelayMs * nsPerMs;
  }

  get sending(): number {
    return this.inFlight.length;
  }

  begin(to: NodeId): void {
    this.inFlight.push(to);
  }

  /** Ends a transfer. Returns false if none to this member was in flight. */
  end(to: NodeId, delivered: boolean, nowNs: number): boolean {
    const position = this.inFlight.indexOf(to);
    if (position < 0) return false;
    this.inFlight.splice(position, 1);
    if (delivered) this.releasedAtNs.push(nowNs + this.releaseDelayNs);
    return true;
  }

  /** Whether the log may be compacted. */
  allowsCompaction(nowNs: number): boolean {
    while ((this.releasedAtNs[0] ?? Infinity) <= nowNs) this.releasedAtNs.shift();
    return this.inFlight.length === 0 && this.releasedAtNs.length === 0;
  }
}
