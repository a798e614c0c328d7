/**
 * Replays a WAL from its first record to its last.
 *
 * The WAL is append-only, so later records supersede earlier ones:
 *
 *     entry 5 of term 1, entry 6 of term 1    received from the leader of term 1
 *     state term 2                            that leader is deposed
 *     entry 5 of term 2                       replaces the old entries 5 and 6
 *
 * A record's type has no checksum, so replay also validates the sequence of records. Terms and the commit
 * index must not decrease, a committed entry must not be replaced, and indexes must have no gaps.
 */
import { equalBytes, writeUint64 } from '../../base/bytes.ts';
import type { NodeIdTable } from '../../base/ids.ts';
import { ProtobufError, ProtobufReader } from '../../base/protobuf.ts';
import { type BugSwitches, noBugs } from '../../bugs.ts';
import type { Disk } from '../../ports.ts';
import { emptyHardState, type Entry, type HardState, makeEntry } from '../../raft/entry.ts';
import { readEntry } from '../../raft/wire.ts';
import {
  formatCrc,
  decodedExactly,
  formatSegmentName,
  type HardStateCodec,
  hardStateCodec,
  readSnapshotMark,
  RecordType,
  type SegmentName,
  SegmentReader,
  type SnapshotMark,
  WalError,
  type WalErrorKind,
  writeWalEntry,
} from './record.ts';
import { isTornTail, isZero, lostBit, lostLength } from './tail.ts';

export interface ReadLog {
  readonly replay: Replay;
  readonly tail: LastSegment;
}

/** The state of the last file, used to repair it before appending. */
interface LastSegment {
  readonly path: string;
  /** The file's contents, including any repairs that `restore` made. */
  readonly bytes: Uint8Array;
  readonly end: number;
  readonly crc: number;
  readonly truncatedBytes: number;
  /** Whether the last record is torn. A copy of the file is then kept as `.broken`. */
  readonly broken: boolean;
}

/**
 * Reads and validates the segments, which must end with the WAL's last one, without modifying them. `base` is
 * the snapshot to start from, and only entries after it are kept. If `base` is null, no entries are kept and
 * no snapshot record is required. Throws WalError and DiskError.
 */
export function readLog(
  disk: Disk,
  directory: string,
  segments: readonly SegmentName[],
  base: SnapshotMark | null,
  ids: NodeIdTable,
  bugs: BugSwitches = noBugs,
): ReadLog {
  const replay = new Replay(base, ids, !bugs.has('log-chain-per-file'));
  let tail: LastSegment | null = null;
  let crc: number | null = null;
  segments.forEach((segment, position) => {
    const path = `${directory}/${formatSegmentName(segment)}`;
    if (position === 0) replay.startLog(segment.firstIndex);
    replay.startSegment(path);
    const bytes = disk.read(path, 0, disk.sizeBytes(path));
    const isTorn = position === segments.length - 1 ? tornTailPredicate(bugs) : () => false;
    tail = readSegment(path, bytes, replay, crc, position === segments.length - 1, isTorn);
    crc = tail.crc;
    replay.finishSegment(tail.end);
  });
  replay.finishLog();
  return { replay, tail: tail as unknown as LastSegment };
}

/** Returns the predicate that decides whether an error in the last file is a torn write. */
function tornTailPredicate(bugs: BugSwitches): (reader: SegmentReader) => boolean {
  if (bugs.has('log-cut-at-any-damage')) return () => true;
  if (bugs.has('torn-tail-is-fatal')) return () => false;
  return isTornTail;
}

function readSegment(
  path: string,
  bytes: Uint8Array,
  replay: Replay,
  crcBefore: number | null,
  last: boolean,
  isTorn: (reader: SegmentReader) => boolean,
): LastSegment {
  const reader = new SegmentReader(bytes, crcBefore ?? 0);
  let before = crcBefore;
  for (;;) {
    while (reader.next()) {
      replay.take(reader, before);
      before = reader.crc;
    }
    if (!last || !restore(reader)) break;
  }
  const { offset, crc, damage } = reader;
  const whole = damage === null && isZero(bytes, offset, bytes.length);
  if (!whole && !isTorn(reader)) {
    const stale = {
      kind: 'badRecord',
      expected: 'zeros after the last record',
      found: 'other bytes',
    } as const;
    const { kind, expected, found } = damage ?? stale;
    throw new WalError(kind, path, offset, expected, found);
  }
  let end = bytes.length;
  while (end > offset && bytes[end - 1] === 0) end--;
  return { path, bytes, end: offset, crc, truncatedBytes: end - offset, broken: damage !== null };
}

/**
 * Repairs a zeroed length field or a single lost bit in memory if the record's CRC proves the original value,
 * so that reading can continue. Returns whether it repaired anything.
 */
function restore(reader: SegmentReader): boolean {
  const { bytes, offset } = reader;
  if (reader.damage === null) {
    const length = lostLength(reader);
    if (length > 0) writeUint64(bytes, offset, length);
    return length > 0;
  }
  const bit = lostBit(reader);
  if (bit === null) return false;
  bytes[bit.offset] = (bytes[bit.offset] as number) | bit.mask;
  reader.damage = null;
  return true;
}

/** Validates and accumulates WAL records in order. */
export class Replay {
  metadata: Uint8Array | null = null;
  hardState: HardState = emptyHardState;
  /** The contiguous entries after `base`. */
  readonly entries: Entry[] = [];
  readonly snapshots: SnapshotMark[] = [];
  /** Index of the last entry or of a snapshot that replaced the log, 0 for none. */
  lastIndex = 0;
  /** The term of the entry at `lastIndex`, or 0 if that entry precedes the files read. */
  private lastTerm = 0;
  /** The snapshot to start from. Null if the caller does not need entries. */
  private readonly base: SnapshotMark | null;
  /**
   * Whether the WAL record of the `base` snapshot was seen. A new WAL starts with such a record for index 0
   * (etcd: wal.Create).
   */
  private baseFound: boolean;
  /** Term of the entry at the index of the `base` snapshot, or 0 if no such entry was read. */
  private termAtBase = 0;
  private readonly codec: HardStateCodec;
  private path = '';
  private offset = 0;
  private recordsInSegment = 0;
  private readonly chained: boolean;

  /** `chained` checks that each file continues the previous file's CRC. Only an injected bug turns it off. */
  constructor(base: SnapshotMark | null, ids: NodeIdTable, chained = true) {
    this.base = base;
    this.chained = chained;
    this.baseFound = base === null;
    this.codec = hardStateCodec(ids);
  }

  /**
   * Starts the replay. `firstIndex` comes from the first segment's file name, and is one more than the log's
   * last index when that segment was created.
   */
  startLog(firstIndex: number): void {
    this.lastIndex = Math.max(0, firstIndex - 1);
  }

  startSegment(path: string): void {
    this.path = path;
    this.recordsInSegment = 0;
  }

  /**
   * Checks that the segment had its two header records (crc and metadata). They are synced before the file
   * gets its final name, so a crash cannot explain their absence.
   */
  finishSegment(endOffset: number): void {
    this.offset = endOffset;
    if (this.recordsInSegment < 2) {
      throw this.error('torn', 'a crc and a metadata record', `${this.recordsInSegment} records`);
    }
  }

  /** Call after the last segment. Checks that the log continues from `base` and reaches the commit index. */
  finishLog(): void {
    const { base, entries } = this;
    if (base === null) return;
    if (!this.baseFound) throw this.error('snapshotNotFound', formatMark(base), 'no record of it');
    const { commit } = this.hardState;
    if (base.index > commit) {
      throw this.error('snapshotNotFound', `a commit of at least ${base.index}`, `commit ${commit}`);
    }
    const end = base.index + entries.length;
    if (commit > end) throw this.error('gap', `entries up to commit ${commit}`, `entries up to ${end}`);
  }

  /**
   * Validates and applies the record that `reader` has just read. `crcBefore` is the checksum of the chain
   * before this record, or null for the first record of the log.
   */
  take(reader: SegmentReader, crcBefore: number | null): void {
    this.offset = reader.frameStart;
    const position = this.recordsInSegment++;
    const { type } = reader;
    if (position === 0 || type === RecordType.crc) this.takeCrc(reader, position, crcBefore);
    else if (position === 1 || type === RecordType.metadata) this.takeMetadata(reader, position);
    else if (type === RecordType.entry) this.takeEntry(reader.data);
    else if (type === RecordType.state) this.takeState(reader.data);
    else this.takeSnapshot(reader.data);
  }

  private takeCrc(reader: SegmentReader, position: number, crcBefore: number | null): void {
    if (position !== 0 || reader.type !== RecordType.crc) {
      const found = `a record of type ${reader.type} as number ${position}`;
      throw this.error('badRecord', 'a crc record as number 0 and nowhere else', found);
    }
    if (this.chained && crcBefore !== null && crcBefore !== reader.crc) {
      throw this.error('crcMismatch', formatCrc(crcBefore), formatCrc(reader.crc));
    }
  }

  private takeMetadata(reader: SegmentReader, position: number): void {
    if (reader.type !== RecordType.metadata || position !== 1) {
      const found = `a record of type ${reader.type} as number ${position}`;
      throw this.error('badRecord', 'a metadata record as number 1 and nowhere else', found);
    }
    if (this.metadata !== null && !equalBytes(this.metadata, reader.data)) {
      const bytes = (data: Uint8Array) => `metadata of ${data.length} bytes: ${data.join(' ')}`;
      throw this.error('metadataConflict', bytes(this.metadata), bytes(reader.data));
    }
    this.metadata = reader.data.slice();
  }

  /**
   * Applies an entry record. It replaces any entry at the same index and all later entries, which came from a
   * deposed leader.
   */
  private takeEntry(data: Uint8Array): void {
    const entry = decodedExactly(readEntry, writeWalEntry, data);
    if (entry === null) throw this.error('badRecord', 'an entry', `${data.length} other bytes`);
    const { index, term } = entry;
    const { commit } = this.hardState;
    if (index > this.lastIndex + 1) {
      throw this.error('gap', `an entry of at most index ${this.lastIndex + 1}`, `index ${index}`);
    }
    if (index <= commit) throw this.error('badRecord', `an entry above commit ${commit}`, `index ${index}`);
    const before = this.termBefore(index);
    if (term < before || term === 0) {
      throw this.error('badRecord', `an entry of term ${Math.max(before, 1)} or above`, `term ${term}`);
    }
    this.keep(entry);
    this.lastIndex = index;
    this.lastTerm = term;
  }

  /** Term of the entry before this index, 0 if it is not known. */
  private termBefore(index: number): number {
    if (index === this.lastIndex + 1) return this.lastTerm;
    return this.base === null ? 0 : (this.entries[index - this.base.index - 2]?.term ?? 0);
  }

  private keep(entry: Entry): void {
    const { base, entries } = this;
    if (base === null) return;
    const place = entry.index - base.index - 1;
    if (place > entries.length) {
      const expected = `an entry of at most index ${base.index + entries.length + 1}`;
      throw this.error('gap', expected, `index ${entry.index}`);
    }
    if (place < entries.length) entries.length = Math.max(0, place);
    // Copy the data, because a view would keep the whole segment in memory.
    if (place >= 0) entries.push(makeEntry(entry.term, entry.index, entry.type, entry.data.slice()));
    else this.termAtBase = place === -1 ? entry.term : 0;
  }

  private takeState(data: Uint8Array): void {
    const state = decodedExactly(this.codec.read, this.codec.write, data);
    if (state === null) throw this.error('badRecord', 'a hard state', `${data.length} other bytes`);
    const { term, vote, commit } = this.hardState;
    const votedOtherwise = state.term === term && vote !== 0 && state.vote !== vote;
    if (state.term < term || state.term === 0 || votedOtherwise || state.commit < commit) {
      const expected = `a hard state after term ${term}, vote ${vote}, commit ${commit}`;
      const found = `term ${state.term}, vote ${state.vote}, commit ${state.commit}`;
      throw this.error('badRecord', expected, found);
    }
    if (state.commit > this.lastIndex) {
      throw this.error('badRecord', `a commit of at most ${this.lastIndex}`, `commit ${state.commit}`);
    }
    this.hardState = state;
  }

  private takeSnapshot(data: Uint8Array): void {
    try {
      const mark = readSnapshotMark(new ProtobufReader(data));
      this.snapshots.push(mark);
      this.applySnapshot(mark);
    } catch (error) {
      if (!(error instanceof ProtobufError)) throw error;
      throw this.error('badRecord', 'a snapshot mark', error.message);
    }
  }

  /**
   * Applies a snapshot record. If the log so far ends before the snapshot's entry or has a different term
   * there, the snapshot came from the leader and replaces the log. Otherwise the log is unchanged, as for the
   * member's own snapshots.
   */
  private applySnapshot(mark: SnapshotMark): void {
    const { base, entries } = this;
    const place = base === null ? -1 : mark.index - base.index - 1;
    if (base !== null && mark.index === base.index) {
      if (mark.term !== base.term) throw this.error('snapshotMismatch', formatMark(base), formatMark(mark));
      this.baseFound = true;
    }
    const known = place >= 0 ? (entries[place]?.term ?? 0) : place === -1 ? this.termAtBase : mark.term;
    const replaces = mark.index > this.lastIndex || (base !== null && known !== 0 && known !== mark.term);
    if (!replaces) return;
    this.lastIndex = mark.index;
    this.lastTerm = mark.term;
    if (place < 0) entries.length = 0;
    else if (place < entries.length) entries.length = place;
  }

  error(kind: WalErrorKind, expected: string, found: string): WalError {
    return new WalError(kind, this.path, this.offset, expected, found);
  }
}

function formatMark({ index, term }: SnapshotMark): string {
  return `a snapshot of index ${index}, term ${term}`;
}
