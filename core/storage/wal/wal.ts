/**
 * The append-only write-ahead log of a running member. Hard states and entries are synced before they are
 * acknowledged.
 *
 * When a segment is full, the WAL rotates to a new one in these steps:
 *
 *     write    the rest of the old file, and the header records of <next>.tmp
 *     sync     both. Only the last file may have a torn tail, so the old one must be complete first
 *     rename   <next>.tmp to <next>
 *     sync     the directory, so that the new name survives a crash
 *     write    the records saved in the meantime to the new file
 *
 * During rotation (`ready` is false), saved records are buffered in memory and syncs are deferred.
 */
import { assert } from '../../base/assert.ts';
import { NodeIdTable } from '../../base/ids.ts';
import { ProtobufWriter } from '../../base/protobuf.ts';
import { type BugSwitches, noBugs } from '../../bugs.ts';
import { sectorBytes, walFilesKept, walSegmentBytes } from '../../limits.ts';
import { type Disk, parentOf, type Token } from '../../ports.ts';
import { emptyHardState, type Entry, type HardState, isEmptyHardState } from '../../raft/entry.ts';
import {
  formatSegmentName,
  FrameWriter,
  type HardStateCodec,
  hardStateCodec,
  RecordType,
  type SegmentName,
  type SnapshotMark,
  writeSnapshotMark,
  writeWalEntry,
} from './record.ts';

export interface WalOptions {
  /** The token for the WAL's internal syncs. The member must pass their completions to `onDisk`. */
  readonly stepToken: Token;
  /** The WAL rotates to a new segment at this size. */
  readonly segmentBytes?: number;
  /**
   * Bytes of zeros to write ahead of the log's end. Default: none. Later syncs are then cheaper, because
   * overwriting allocated bytes needs no file system journal commit. Readers treat zeros as the end of the
   * log, as with etcd's preallocated files.
   */
  readonly preallocationBytes?: number;
  /** Maps 64-bit node ids. Default: a new table. */
  readonly ids?: NodeIdTable;
  readonly bugs?: BugSwitches;
}

/** The append position and state of a new or recovered WAL. */
export interface WalTail {
  readonly segments: readonly SegmentName[];
  /** The position in `segments` of the first segment that is still needed. Default: 0. */
  readonly keptFrom?: number;
  readonly metadata: Uint8Array;
  readonly hardState: HardState;
  readonly lastIndex: number;
  readonly crc: number;
  readonly offsetBytes: number;
}

export class Wal {
  private readonly disk: Disk;
  private readonly directory: string;
  private readonly stepToken: Token;
  private readonly segmentBytes: number;
  private readonly preallocationBytes: number;
  private readonly segments: SegmentName[];
  private readonly metadata: Uint8Array;
  private readonly writer: FrameWriter;
  private readonly codec: HardStateCodec;
  private hardState: HardState;
  private keptFrom: number;
  private lastIndex: number;
  /** The end of the log in the last file, excluding records still buffered in `writer`. */
  private offset: number;
  /** The end of the preallocated zeros in the last file. */
  private allocatedBytes = 0;
  private tailPath: string;
  /** Internal syncs in flight. Writes are buffered until this is 0. */
  private stepsInFlight = 0;
  private pendingRename: PendingRename | null = null;
  private waitingSyncs: Token[] = [];
  private readonly syncsNames: boolean;

  constructor(disk: Disk, directory: string, tail: WalTail, options: WalOptions) {
    this.disk = disk;
    this.directory = directory;
    this.stepToken = options.stepToken;
    this.segmentBytes = options.segmentBytes ?? walSegmentBytes;
    this.preallocationBytes = options.preallocationBytes ?? 0;
    this.segments = [...tail.segments];
    this.metadata = tail.metadata;
    this.writer = new FrameWriter(tail.crc);
    this.codec = hardStateCodec(options.ids ?? new NodeIdTable());
    this.hardState = tail.hardState;
    this.keptFrom = tail.keptFrom ?? 0;
    this.lastIndex = tail.lastIndex;
    this.offset = tail.offsetBytes;
    this.tailPath = `${directory}/${formatSegmentName(this.lastSegment)}`;
    this.syncsNames = !(options.bugs ?? noBugs).has('rename-not-synced');
  }

  /**
   * Creates an empty WAL. Its directory gets its final name only when the first file is complete. Call `sync`
   * to wait until that is durable. The parent directory must exist. Leftovers of an earlier attempt are
   * replaced.
   */
  static create(disk: Disk, directory: string, metadata: Uint8Array, options: WalOptions): Wal {
    assert(!walExists(disk, directory), `${directory} already holds a log`);
    const first = { sequence: 0, firstIndex: 0 };
    const tail = {
      segments: [first],
      metadata,
      hardState: emptyHardState,
      lastIndex: 0,
      crc: 0,
      offsetBytes: 0,
    };
    const wal = new Wal(disk, directory, tail, options);
    const tempPath = `${directory}.tmp`;
    for (const name of disk.list(tempPath)) disk.remove(`${tempPath}/${name}`);
    disk.makeDirectory(tempPath);
    wal.writer.append(RecordType.crc, null);
    wal.writer.append(RecordType.metadata, metadata);
    wal.append(RecordType.snapshot, writeSnapshotMark, { index: 0, term: 0 });
    const file = `${tempPath}/${formatSegmentName(first)}`;
    wal.flushTo(file);
    wal.step(() => disk.sync(file, wal.stepToken));
    wal.step(() => disk.syncDirectory(tempPath, wal.stepToken));
    wal.pendingRename = { from: tempPath, to: directory, parent: parentOf(directory) };
    return wal;
  }

  /** False while an internal sync is in flight. `save` and `sync` may still be called. */
  get ready(): boolean {
    return this.stepsInFlight === 0;
  }

  /** The segment files, first to last. */
  get segmentNames(): readonly SegmentName[] {
    return this.segments;
  }

  /** Index of the last entry saved. */
  get lastEntryIndex(): number {
    return this.lastIndex;
  }

  private get lastSegment(): SegmentName {
    const last = this.segments.at(-1);
    assert(last !== undefined, 'a WAL must have at least one segment');
    return last;
  }

  /**
   * Appends the entries, then the hard state unless it is null or empty. Returns whether responses that
   * depend on them must wait for a sync. A write error is reported when the next sync completes.
   */
  save(hardState: HardState | null, entries: readonly Entry[]): boolean {
    const needsSync = mustSync(hardState, this.hardState, entries.length);
    for (const entry of entries) {
      this.append(RecordType.entry, writeWalEntry, entry);
      this.lastIndex = entry.index;
    }
    if (hardState !== null && !isEmptyHardState(hardState)) {
      this.append(RecordType.state, this.codec.write, hardState);
      this.hardState = hardState;
    }
    this.flush();
    return needsSync;
  }

  private append<Value>(
    type: RecordType,
    write: (writer: ProtobufWriter, value: Value) => void,
    value: Value,
  ): void {
    body.reset();
    write(body, value);
    this.writer.append(type, body.written, body.length);
  }

  /** Saves a hard state with this commit index, unless the saved one is already as high. */
  saveCommit(commit: number): void {
    if (this.hardState.commit < commit) this.save({ ...this.hardState, commit }, []);
  }

  /** Appends a snapshot record. The snapshot file must already be durable. */
  saveSnapshot(mark: SnapshotMark): void {
    this.append(RecordType.snapshot, writeSnapshotMark, mark);
    if (mark.index > this.lastIndex) this.lastIndex = mark.index;
    this.flush();
  }

  /**
   * Syncs the WAL. `onDisk` receives the token once everything saved so far is durable. Syncs complete in the
   * order in which they were requested.
   */
  sync(token: Token): void {
    if (this.ready) this.disk.sync(this.tailPath, token);
    else this.waitingSyncs.push(token);
  }

  /**
   * Handles a successful sync. Returns true if it was one of the WAL's internal syncs. After a failed sync
   * the WAL's contents are unknown, so the member must stop instead of calling this.
   */
  onDisk(token: Token): boolean {
    if (token !== this.stepToken) return false;
    assert(this.stepsInFlight > 0, 'an internal WAL sync completed while none was in flight');
    this.stepsInFlight--;
    if (this.stepsInFlight > 0) return true;
    const { pendingRename, disk } = this;
    if (pendingRename === null) {
      this.resume();
      return true;
    }
    this.pendingRename = null;
    disk.rename(pendingRename.from, pendingRename.to);
    if (this.syncsNames) this.step(() => disk.syncDirectory(pendingRename.parent, this.stepToken));
    else this.resume();
    return true;
  }

  /**
   * Starts an internal sync, which must complete before the WAL writes to disk again. `submit` must request
   * exactly one sync, with `stepToken`.
   */
  step(submit: () => void): void {
    this.stepsInFlight++;
    submit();
  }

  /**
   * Reports that a snapshot covers the log up to `index`, so earlier files may be purged. The file that
   * contains the index is kept, because recovery starts there. A lower index than before is ignored.
   */
  release(index: number): void {
    const reached = this.segments.findIndex(({ firstIndex }) => firstIndex >= index);
    const kept = Math.max(0, (reached < 0 ? this.segments.length : reached) - 1);
    if (kept > this.keptFrom) this.keptFrom = kept;
  }

  /**
   * Removes the oldest files that `release` has marked as obsolete, but keeps at least `keepFiles` files.
   * Returns the number removed. The removals need not be durable: a file restored by a crash is ignored and
   * purged again.
   */
  purge(keepFiles = walFilesKept): number {
    const count = Math.max(0, Math.min(this.keptFrom, this.segments.length - keepFiles));
    for (const segment of this.segments.splice(0, count)) {
      this.disk.remove(`${this.directory}/${formatSegmentName(segment)}`);
    }
    this.keptFrom -= count;
    return count;
  }

  private resume(): void {
    const waiting = this.waitingSyncs;
    this.waitingSyncs = [];
    this.flush();
    for (const token of waiting) this.sync(token);
  }

  private flush(): void {
    if (!this.ready || this.writer.length === 0) return;
    // Preallocate only for small writes. For large ones it would just double the bytes written.
    const isSmall = 4 * this.writer.length < this.preallocationBytes;
    this.flushTo(this.tailPath);
    if (this.offset >= this.segmentBytes) this.cut();
    else if (isSmall && this.offset > this.allocatedBytes) this.preallocate();
  }

  /**
   * Writes zeros ahead of the log's end, with two constraints:
   *
   * - They stop at the segment size, because a finished file must end with its last record.
   * - They end on a sector boundary. A crash may revert the file to this size in the middle of a record, and
   *   tail.ts treats a record that is cut anywhere else as corrupt.
   */
  private preallocate(): void {
    const wanted = Math.min(this.offset + this.preallocationBytes, this.segmentBytes);
    this.allocatedBytes = wanted - (wanted % sectorBytes);
    if (this.allocatedBytes > this.offset)
      this.disk.write(this.tailPath, this.offset, new Uint8Array(this.allocatedBytes - this.offset));
  }

  private flushTo(path: string): void {
    this.disk.write(path, this.offset, this.writer.view());
    this.offset += this.writer.length;
    this.writer.clear();
  }

  /**
   * Rotates to the next segment. It has a temporary name until both files are durable, because only the last
   * file may have a torn tail.
   */
  private cut(): void {
    const { disk } = this;
    const finished = this.tailPath;
    const next = { sequence: this.lastSegment.sequence + 1, firstIndex: this.lastIndex + 1 };
    this.segments.push(next);
    this.tailPath = `${this.directory}/${formatSegmentName(next)}`;
    this.offset = this.allocatedBytes = 0;
    this.writer.append(RecordType.crc, null);
    this.writer.append(RecordType.metadata, this.metadata);
    if (!isEmptyHardState(this.hardState)) {
      this.append(RecordType.state, this.codec.write, this.hardState);
    }
    const tempPath = `${this.tailPath}.tmp`;
    this.flushTo(tempPath);
    this.step(() => disk.sync(finished, this.stepToken));
    this.step(() => disk.sync(tempPath, this.stepToken));
    this.pendingRename = { from: tempPath, to: this.tailPath, parent: this.directory };
  }
}

const body = new ProtobufWriter();

interface PendingRename {
  readonly from: string;
  readonly to: string;
  /** The directory to sync after the rename. */
  readonly parent: string;
}

/** Whether responses must wait for a sync. False if only the commit index changed (etcd: raft.MustSync). */
export function mustSync(next: HardState | null, previous: HardState, entryCount: number): boolean {
  if (entryCount > 0) return true;
  return next !== null && (next.term !== previous.term || next.vote !== previous.vote);
}

/** Whether the directory holds a WAL, possibly a corrupt one. It must then be opened rather than created. */
export function walExists(disk: Disk, directory: string): boolean {
  return disk.list(directory).some((name) => name.endsWith('.wal'));
}
