/**
 * Reads a member's WAL and snapshot files without modifying them. Corruption is reported in the result
 * instead of thrown.
 */
import { existsSync, statSync } from 'node:fs';
import { NodeIdTable } from '../../core/base/ids.ts';
import { ProtobufReader } from '../../core/base/protobuf.ts';
import { type Disk, DiskError } from '../../core/ports.ts';
import type { Entry } from '../../core/raft/entry.ts';
import { ReadOnlyDisk } from '../../core/serve/host/disk.ts';
import { readEntry } from '../../core/raft/wire.ts';
import { parseSnapName, Publisher, SnapError, Snapshotter } from '../../core/storage/snap/snapshotter.ts';
import {
  formatSegmentName,
  RecordType,
  type SegmentName,
  SegmentReader,
  type SnapshotMark,
  WalError,
} from '../../core/storage/wal/record.ts';
import { contiguousSuffix, listSegments } from '../../core/storage/wal/recover.ts';
import { readLog, Replay } from '../../core/storage/wal/replay.ts';
import { isTornTail, isZero } from '../../core/storage/wal/tail.ts';
import { recordOpenedPath } from '../../sim/files/errors.ts';
import { UsageError } from '../../sim/base/usage_error.ts';
import { hexId } from './readable.ts';

/** The locations of a member's WAL and snapshot directories. */
interface MemberPaths {
  readonly disk: ReadOnlyDisk;
  /**
   * The WAL and snapshot directories, relative to `disk`. `snap` is null if the snapshot directory is missing
   * or empty.
   */
  readonly wal: string;
  readonly snap: string | null;
}

/**
 * Locates the WAL, given a data directory, its `member`, its `member/wal`, or any other directory of WAL
 * segments. Throws UsageError if there is no WAL.
 */
export function findMember(path: string): MemberPaths {
  mustBeDirectory(path);
  recordOpenedPath(path);
  for (const [up, wal, snap] of [
    ['', 'member/wal', 'member/snap'],
    ['', 'wal', 'snap'],
    ['/..', 'wal', 'snap'],
  ] as const) {
    const disk = new ReadOnlyDisk(`${path}${up}`);
    const wanted = up === '' || /(^|\/)wal\/*$/.test(path);
    if (!wanted || !hasLog(disk, wal)) continue;
    return { disk, wal, snap: disk.list(snap).length > 0 ? snap : null };
  }
  const bare = new ReadOnlyDisk(path);
  if (hasLog(bare, '')) return { disk: bare, wal: '.', snap: null };
  throw new UsageError(
    `${path}: expected a member's data directory, with files member/wal/*.wal, and found none.`,
  );
}

function hasLog(disk: ReadOnlyDisk, wal: string): boolean {
  return disk.list(wal).some((name) => name.endsWith('.wal'));
}

function mustBeDirectory(path: string): void {
  if (!existsSync(path)) throw new UsageError(`${path}: no such file or directory.`);
  if (!statSync(path).isDirectory()) {
    throw new UsageError(`${path}: expected a directory, found a file.`);
  }
}

export interface DumpedSegment {
  readonly name: string;
  readonly sizeBytes: number;
  readonly records: number;
  /** The offset after the last complete record. */
  readonly logBytes: number;
  /** 'skipped' means that the segment comes after corruption, or before a gap in the segment sequence. */
  readonly status: 'read' | 'skipped';
}

export interface DumpedEntry {
  readonly entry: Entry;
  /** Whether a later leader overwrote this entry. */
  replaced: boolean;
}

interface WalDamage {
  readonly file: string;
  readonly offsetBytes: number;
  /** A description of the damage, with the expected and the actual value. */
  readonly text: string;
  /** 'repairable' means that a crash can cause this damage and opening the WAL repairs it. */
  readonly verdict: 'repairable' | 'fatal';
}

export interface WalDump {
  readonly node: bigint;
  readonly cluster: bigint;
  readonly segments: readonly DumpedSegment[];
  readonly snapshots: readonly SnapshotMark[];
  readonly hardState: { readonly term: number; readonly vote: bigint; readonly commit: number };
  /** In WAL order, including replaced entries. */
  readonly entries: readonly DumpedEntry[];
  readonly damage: WalDamage | null;
}

/** Reads the WAL record by record, up to the first corruption. Throws WalError if there is no WAL. */
export function dumpWal(disk: Disk, directory: string): WalDump {
  const all = listSegments(disk, directory);
  const row = contiguousSuffix(all);
  const walk = new WalScanner(disk, directory);
  const segments = all.map((segment) => {
    const last = segment === row.at(-1);
    return row.includes(segment) && walk.damage === null
      ? walk.segment(segment, last)
      : walk.skipped(segment);
  });
  const { replay, ids, damage } = walk;
  const owner = ownerOf(replay.metadata ?? new Uint8Array(0));
  const { term, vote, commit } = replay.hardState;
  return {
    ...owner,
    segments,
    snapshots: replay.snapshots,
    hardState: { term, vote: ids.foreign(vote), commit },
    entries: walk.entries,
    damage: damage === null ? null : { ...damage, verdict: verdictOn(disk, directory, row) },
  };
}

/**
 * Classifies WAL damage by reading the log as a starting member would. `row` is the WAL's last gap-free
 * sequence of segments.
 */
function verdictOn(disk: Disk, directory: string, row: readonly SegmentName[]): WalDamage['verdict'] {
  try {
    readLog(disk, directory, row, null, new NodeIdTable());
    return 'repairable';
  } catch (error) {
    if (error instanceof WalError || error instanceof DiskError) return 'fatal';
    throw error;
  }
}

class WalScanner {
  readonly ids = new NodeIdTable();
  readonly replay = new Replay(null, this.ids);
  readonly entries: DumpedEntry[] = [];
  damage: Omit<WalDamage, 'verdict'> | null = null;
  private readonly disk: Disk;
  private readonly directory: string;
  /** The positions in `entries` of the entries that were not replaced, in index order. */
  private readonly live: number[] = [];
  private crc: number | null = null;

  constructor(disk: Disk, directory: string) {
    this.disk = disk;
    this.directory = directory;
  }

  private path(segment: SegmentName): string {
    return `${this.directory}/${formatSegmentName(segment)}`;
  }

  skipped(segment: SegmentName): DumpedSegment {
    const sizeBytes = this.disk.sizeBytes(this.path(segment));
    return { name: formatSegmentName(segment), sizeBytes, records: 0, logBytes: 0, status: 'skipped' };
  }

  segment(segment: SegmentName, last: boolean): DumpedSegment {
    const { disk, replay } = this;
    const path = this.path(segment);
    const name = formatSegmentName(segment);
    const sizeBytes = disk.sizeBytes(path);
    if (this.crc === null) replay.startLog(segment.firstIndex);
    replay.startSegment(path);
    const bytes = disk.read(path, 0, sizeBytes);
    const reader = new SegmentReader(bytes, this.crc ?? 0);
    let records = 0;
    let end = 0;
    try {
      while (reader.next()) {
        replay.take(reader, this.crc);
        if (reader.type === RecordType.entry) this.keep(readEntry(new ProtobufReader(reader.data)));
        this.crc = reader.crc;
        records++;
        end = reader.offset;
      }
      this.checkEnd(reader, name, last);
      if (this.damage === null) replay.finishSegment(end);
    } catch (error) {
      if (!(error instanceof WalError)) throw error;
      this.damage = { file: name, offsetBytes: error.offsetBytes, text: describeDamage(error) };
    }
    return { name, sizeBytes, records, logBytes: end, status: 'read' };
  }

  /** Records damage if the reader stopped anywhere but at a clean end of the log. */
  private checkEnd(reader: SegmentReader, file: string, last: boolean): void {
    const { bytes, offset, damage } = reader;
    if (damage !== null) {
      const torn = last && isTornTail(reader) ? 'torn tail: ' : '';
      const text = `${torn}expected ${damage.expected}, found ${damage.found}`;
      this.damage = { file, offsetBytes: offset, text };
    } else if (!isZero(bytes, offset, bytes.length)) {
      const text = 'expected zeros after the end of the log, found other bytes';
      this.damage = { file, offsetBytes: offset, text };
    }
  }

  private keep(entry: Entry): void {
    for (;;) {
      const last = this.entries[this.live.at(-1) ?? -1];
      if (last === undefined || last.entry.index < entry.index) break;
      last.replaced = true;
      this.live.pop();
    }
    this.live.push(this.entries.length);
    this.entries.push({ entry, replaced: false });
  }
}

/** Decodes the member id and cluster id from a WAL's metadata record (etcdserverpb.Metadata). */
function ownerOf(metadata: Uint8Array): { readonly node: bigint; readonly cluster: bigint } {
  const reader = new ProtobufReader(metadata);
  let node = 0n;
  let cluster = 0n;
  while (reader.next()) {
    if (reader.field === 1) node = reader.uint64();
    else if (reader.field === 2) cluster = reader.uint64();
    else reader.skip();
  }
  return { node, cluster };
}

/** Describes the damage without its location, which is reported separately. */
function describeDamage({ expected, found }: WalError | SnapError): string {
  return `expected ${expected}, found ${found}`;
}

export interface DumpedSnap {
  readonly name: string;
  readonly sizeBytes: number;
  /** 'valid' means that a member can start from the file. 'unused' means that a member would ignore it. */
  readonly status: 'valid' | 'unused' | 'damaged';
  /** A description of the snapshot, or of the problem. */
  readonly text: string;
}

const noStep = 0;

/** Describes every file in the snapshot directory except the database, oldest snapshot first. */
export function dumpSnaps(disk: Disk, directory: string, wal: WalDump): readonly DumpedSnap[] {
  const ids = new NodeIdTable();
  const snapshotter = new Snapshotter(disk, directory, new Publisher(disk, noStep), ids);
  return disk
    .list(directory)
    .filter((name) => name !== 'db')
    .map((name) => {
      const sizeBytes = disk.sizeBytes(`${directory}/${name}`);
      if (parseSnapName(name) === null) return { name, sizeBytes, status: 'unused', text: kindOf(name) };
      return { name, sizeBytes, ...checkSnapshot(snapshotter, name, wal, ids) };
    });
}

function kindOf(name: string): string {
  if (name.endsWith('.snap.db')) return 'a database received with a snapshot';
  if (name.endsWith('.broken')) return 'set aside as damaged';
  return 'left over';
}

function checkSnapshot(
  snapshotter: Snapshotter,
  name: string,
  wal: WalDump,
  ids: NodeIdTable,
): Pick<DumpedSnap, 'status' | 'text'> {
  try {
    const { index, term, confState } = snapshotter.load(name).metadata;
    const voters = confState.voters.map((id) => hexId(ids.foreign(id))).join(' ');
    const learners = confState.learners.map((id) => hexId(ids.foreign(id))).join(' ');
    const members = `voters ${voters}${learners === '' ? '' : `, learners ${learners}`}`;
    const recorded = wal.snapshots.some((mark) => mark.index === index && mark.term === term);
    const valid = recorded && index <= wal.hardState.commit;
    const validity = valid ? 'valid' : recorded ? 'not committed in the log' : 'not recorded in the log';
    return {
      status: valid ? 'valid' : 'unused',
      text: `term ${term}, index ${index}, ${validity}, ${members}`,
    };
  } catch (error) {
    if (!(error instanceof SnapError || error instanceof DiskError)) throw error;
    return {
      status: 'damaged',
      text: `DAMAGED: ${error instanceof SnapError ? describeDamage(error) : error.message}`,
    };
  }
}
