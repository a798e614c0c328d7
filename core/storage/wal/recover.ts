/**
 * WAL recovery: selects the needed segments, reads them, truncates a torn tail and syncs the result.
 *
 * A snapshot replaces the log up to its index, so earlier segments may be missing. They may even have gaps,
 * because a purge does not sync its removals and a crash can restore any of the files.
 */
import { NodeIdTable } from '../../base/ids.ts';
import { type BugSwitches, noBugs } from '../../bugs.ts';
import type { Disk } from '../../ports.ts';
import type { Entry, HardState } from '../../raft/entry.ts';
import {
  formatSegmentName,
  parseSegmentName,
  type SegmentName,
  type SnapshotMark,
  WalError,
} from './record.ts';
import { type ReadLog, readLog } from './replay.ts';
import { Wal, type WalOptions, type WalTail } from './wal.ts';

export interface RecoveredWal {
  /**
   * The WAL, ready for appends. The recovered state may not be durable yet, so do not send a response that
   * depends on it until a `sync` has completed.
   */
  readonly wal: Wal;
  readonly metadata: Uint8Array;
  readonly hardState: HardState;
  /** The contiguous entries after the snapshot, or from index 1 without one. */
  readonly entries: readonly Entry[];
  /** The snapshot records in the files that were read, in WAL order. */
  readonly snapshots: readonly SnapshotMark[];
  /** The number of bytes truncated from a torn tail, or 0. */
  readonly truncatedBytes: number;
}

/** The starting point of a WAL without a snapshot. */
export const noSnapshot: SnapshotMark = { index: 0, term: 0 };

/**
 * Opens a WAL after a restart, starting at `snapshot` (`noSnapshot` for the beginning). Reads only the files
 * that can hold later entries, and truncates a torn tail in the last file.
 *
 * The snapshot must be recorded and committed in the WAL (see `validSnapshots`). Throws WalError if it is
 * not, or if the WAL is missing or corrupt. Throws DiskError on a read error.
 */
export function openWal(
  disk: Disk,
  directory: string,
  snapshot: SnapshotMark,
  options: WalOptions,
): RecoveredWal {
  const segments = listSegments(disk, directory);
  const { from, wanted } = segmentsFrom(segments, directory, snapshot.index);
  const ids = options.ids ?? new NodeIdTable();
  const log = readLog(disk, directory, wanted, snapshot, ids, options.bugs);
  return repairAndOpen(disk, directory, log, { segments, keptFrom: from }, { ...options, ids });
}

/** Repairs the last file and opens the WAL for appending. */
function repairAndOpen(
  disk: Disk,
  directory: string,
  { replay, tail }: ReadLog,
  files: Pick<WalTail, 'segments' | 'keptFrom'>,
  options: WalOptions,
): RecoveredWal {
  const { metadata, hardState, entries, snapshots, lastIndex } = replay;
  if (metadata === null) throw replay.error('badRecord', 'a metadata record', 'none');
  const { path, bytes, crc, truncatedBytes } = tail;
  const offsetBytes = (options.bugs ?? noBugs).has('log-reopens-at-start') ? 0 : tail.end;
  const position = { ...files, metadata, hardState, crc, offsetBytes, lastIndex };
  const wal = new Wal(disk, directory, position, options);
  for (const name of disk.list(directory)) {
    if (name.endsWith('.tmp')) disk.remove(`${directory}/${name}`);
  }
  if (tail.broken) {
    const copy = `${path}.broken`;
    if (disk.sizeBytes(copy) >= 0) disk.remove(copy);
    disk.write(copy, 0, bytes);
    wal.step(() => disk.sync(copy, options.stepToken));
  }
  if (tail.end < bytes.length) disk.truncate(path, tail.end);
  // Rewrite and sync the last file, so that everything just recovered is durable. A killed process may have
  // left data only in the page cache, and a failed sync may have left pages marked clean that never reached
  // the disk.
  disk.write(path, 0, bytes.subarray(0, tail.end));
  wal.step(() => disk.sync(path, options.stepToken));
  wal.step(() => disk.syncDirectory(directory, options.stepToken));
  return { wal, metadata, hardState, entries, snapshots, truncatedBytes };
}

// --- selecting segments

/** The log's files, first to last. Throws WalError if there are none. */
export function listSegments(disk: Disk, directory: string): SegmentName[] {
  const segments: SegmentName[] = [];
  for (const name of disk.list(directory)) {
    const segment = parseSegmentName(name);
    if (segment !== null) segments.push(segment);
  }
  if (segments.length === 0) throw new WalError('notFound', directory, 0, 'files *.wal', 'none');
  return segments.sort((a, b) => a.sequence - b.sequence || a.firstIndex - b.firstIndex);
}

/**
 * Selects the files needed for entries after `index`, starting with the last file whose first index is <=
 * `index`.
 */
function segmentsFrom(
  segments: readonly SegmentName[],
  directory: string,
  index: number,
): { readonly from: number; readonly wanted: readonly SegmentName[] } {
  const from = segments.findLastIndex(({ firstIndex }) => firstIndex <= index);
  if (from < 0) {
    const path = pathOf(directory, segments[0]);
    const found = `the first begins at ${segments[0]?.firstIndex}`;
    throw new WalError('missingSegment', path, 0, `a file that begins at index ${index} or below`, found);
  }
  const broken = lastGap(segments);
  if (broken > from) {
    const expected = `number ${(segments[broken - 1] as SegmentName).sequence + 1}`;
    const found = `number ${(segments[broken] as SegmentName).sequence}`;
    throw new WalError('missingSegment', pathOf(directory, segments[broken]), 0, expected, found);
  }
  return { from, wanted: segments.slice(from) };
}

/** Returns the longest suffix of segments with consecutive sequence numbers. */
export function contiguousSuffix(segments: readonly SegmentName[]): readonly SegmentName[] {
  return segments.slice(lastGap(segments));
}

/**
 * Returns the position of the last segment that follows a gap in sequence numbers, or 0 if there is no gap.
 */
function lastGap(segments: readonly SegmentName[]): number {
  for (let i = segments.length - 1; i > 0; i--) {
    if (segments[i]?.sequence !== (segments[i - 1] as SegmentName).sequence + 1) return i;
  }
  return 0;
}

function pathOf(directory: string, segment: SegmentName | undefined): string {
  return segment === undefined ? directory : `${directory}/${formatSegmentName(segment)}`;
}

// --- read-only access

/**
 * Returns the snapshots that a member may start from, oldest first: those recorded in the WAL at or below its
 * commit index (etcd: ValidSnapshotEntries). A record above the commit index is left by a crash between
 * writing the record and writing the hard state. Modifies no files. Throws WalError and DiskError.
 */
export function validSnapshots(
  disk: Disk,
  directory: string,
  bugs: BugSwitches = noBugs,
): readonly SnapshotMark[] {
  const segments = contiguousSuffix(listSegments(disk, directory));
  const { snapshots, hardState } = readLog(disk, directory, segments, null, new NodeIdTable(), bugs).replay;
  return snapshots.filter(({ index }) => index <= hardState.commit);
}

interface WalSummary {
  readonly metadata: Uint8Array;
  readonly hardState: HardState;
  readonly entryCount: number;
  readonly lastIndex: number;
  /** Bytes of a torn tail, which opening the WAL would truncate. */
  readonly tornBytes: number;
  /** Maps the node ids in this summary, such as the vote, to their 64-bit ids. */
  readonly ids: NodeIdTable;
}

/** A dry run of `openWal`: reads the same files and throws the same errors, but modifies nothing. */
export function verifyWal(disk: Disk, directory: string, snapshot: SnapshotMark): WalSummary {
  const { wanted } = segmentsFrom(listSegments(disk, directory), directory, snapshot.index);
  const ids = new NodeIdTable();
  const { replay, tail } = readLog(disk, directory, wanted, snapshot, ids);
  if (replay.metadata === null) throw replay.error('badRecord', 'a metadata record', 'none');
  return {
    metadata: replay.metadata,
    hardState: replay.hardState,
    entryCount: replay.entries.length,
    lastIndex: replay.lastIndex,
    tornBytes: tail.truncatedBytes,
    ids,
  };
}
