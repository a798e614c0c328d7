/**
 * Snapshots: taken so that the log need not be kept, received from the leader, and sent to followers that need what the log has dropped.
 *
 * A snapshot is the backend's file and a small `.snap` file that says up to which entry it goes. Taking one has four steps, each durable
 * before the next may reach the disk: the backend, the `.snap` file, its record in the log; then the log before it may go.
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
import type { DbReceipt, SnapDbs } from '../storage/snap/snap_db.ts';
import type { Snapshotter } from '../storage/snap/snapshotter.ts';
import type { Wal } from '../storage/wal/wal.ts';
import type { MemberConfig } from './config.ts';
import type { MemberObserver } from './observer.ts';
import { Owner, type Tokens } from './ports.ts';

/** What a snapshot says of the state machine. */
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

/** What is awaited. */
type Stage = 'nothing' | 'backend' | 'file' | 'record';

/** Takes a snapshot every so many entries. The member goes on meanwhile (etcd: EtcdServer.snapshot). */
export class SnapshotMaker {
  private readonly parts: SnapshotParts;
  private stage: Stage = 'nothing';
  private token: Token = -1;
  private making: Snapshot | null = null;
  /** Index of the newest snapshot that was begun or received. */
  private lastIndex: number;

  constructor(parts: SnapshotParts, lastIndex: number) {
    this.parts = parts;
    this.lastIndex = lastIndex;
  }

  /** One is being made. */
  get busy(): boolean {
    return this.stage !== 'nothing';
  }

  /** Whether enough was applied since the last one. */
  isDue(appliedIndex: number): boolean {
    return this.stage === 'nothing' && appliedIndex - this.lastIndex > this.parts.config.snapshotCount;
  }

  /** Call when one is due, and what was applied is in the stable log. */
  begin(state: AppliedState, backend: Backend): void {
    const { storage, tokens } = this.parts;
    const snapshot = storage.createSnapshot(state.index, state.confState, state.data());
    // A snapshot that was received just now is newer.
    if (snapshot instanceof RaftError) return;
    this.lastIndex = state.index;
    this.making = snapshot;
    this.stage = 'backend';
    this.token = tokens.next(Owner.snapshot);
    // The consistent index on disk must not be below the snapshot's.
    backend.commit(this.token);
  }

  /** A snapshot from the leader took the place of everything: what is being made is old. */
  onReceived(index: number): void {
    this.lastIndex = Math.max(this.lastIndex, index);
    this.stage = 'nothing';
    this.making = null;
    this.token = -1;
  }

  /** A sync of a step is done. `compactable` is false while a follower is being sent a snapshot. */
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
      // A start takes no snapshot beyond the log's commit index, and that may lag: what raft learnt from the backend it never saves (boot.ts).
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

  /** A follower that needs what is dropped here needs a snapshot, so some entries are kept for the slow ones. */
  private compact(index: number): void {
    const { storage, config } = this.parts;
    const upTo = index - config.catchUpEntries;
    if (upTo >= storage.firstIndex()) storage.compact(upTo);
  }
}

/** Null: the snapshot is durable and raft has its message; else why it was not taken. */
export type SnapshotReport = (refused: string | null) => void;

interface Waiting {
  readonly message: SnapMessage;
  readonly report: SnapshotReport;
}

/** Snapshots that came from the leader: raft gets a snapshot's message only when its backend is durable. */
export class SnapshotInbox {
  private readonly snapDbs: SnapDbs;
  private readonly tokens: Tokens;
  private readonly waiting = new Map<Token, Waiting>();
  private readonly pins: boolean;

  constructor(snapDbs: SnapDbs, tokens: Tokens, bugs: BugSwitches = noBugs) {
    this.snapDbs = snapDbs;
    this.tokens = tokens;
    this.pins = !bugs.has('snapshot-released-early');
  }

  /** The backend of this message's snapshot is going to come in pieces: then `finish`. */
  begin(message: SnapMessage): DbReceipt {
    return this.snapDbs.receive(message.snapshot.metadata.index);
  }

  /** All pieces are here. */
  finish(message: SnapMessage, receipt: DbReceipt, report: SnapshotReport): void {
    const refused = whyUnfit(() => receipt.read());
    if (refused === null) return this.keep(message, receipt, report);
    receipt.abort();
    report(refused);
  }

  /**
   * All bytes of the backend are here. Returns why they can't be taken, or null: what is no database must not come near the one
   * that is there, and raft sends another.
   */
  receive(message: SnapMessage, db: Uint8Array): string | null {
    const refused = whyUnfit(() => db);
    if (refused !== null) return refused;
    const receipt = this.begin(message);
    receipt.write(db);
    this.keep(message, receipt, () => undefined);
    return null;
  }

  private keep(message: SnapMessage, receipt: DbReceipt, report: SnapshotReport): void {
    const token = this.tokens.next(Owner.receipt);
    if (this.pins) this.snapDbs.pin(message.snapshot.metadata.index);
    this.waiting.set(token, { message, report });
    receipt.finish(receipt.sizeBytes, token);
  }

  /**
   * A sync is done. Returns the message that may be given to raft now, with who is to get a report then. Removes older backends that
   * nobody is going to open.
   */
  onSynced(token: Token): Waiting | undefined {
    const waiting = this.waiting.get(token);
    this.waiting.delete(token);
    if (waiting !== undefined) this.snapDbs.release(waiting.message.snapshot.metadata.index);
    return waiting;
  }
}

function whyUnfit(database: () => Uint8Array): string | null {
  try {
    readDatabase(database());
    return null;
  } catch (error) {
    if (error instanceof BackendError || error instanceof DiskError) return error.message;
    throw error;
  }
}

/**
 * Counts the snapshots on their way to followers: while there is one, and for a while after it arrived, the log is not compacted,
 * or its receiver would need the next snapshot at once.
 */
export class SnapshotOutbox {
  private readonly releaseDelayNs: number;
  private readonly underWay: NodeId[] = [];
  private readonly releasedAtNs: number[] = [];

  /** `releaseDelayMs`: the while. */
  constructor(releaseDelayMs: number) {
    this.releaseDelayNs = releaseDelayMs * nsPerMs;
  }

  get sending(): number {
    return this.underWay.length;
  }

  begin(to: NodeId): void {
    this.underWay.push(to);
  }

  /** Returns false for a report about nothing that was sent. */
  end(to: NodeId, delivered: boolean, nowNs: number): boolean {
    const position = this.underWay.indexOf(to);
    if (position < 0) return false;
    this.underWay.splice(position, 1);
    if (delivered) this.releasedAtNs.push(nowNs + this.releaseDelayNs);
    return true;
  }

  /** Whether the log may be compacted. */
  isQuiet(nowNs: number): boolean {
    while ((this.releasedAtNs[0] ?? Infinity) <= nowNs) this.releasedAtNs.shift();
    return this.underWay.length === 0 && this.releasedAtNs.length === 0;
  }
}
