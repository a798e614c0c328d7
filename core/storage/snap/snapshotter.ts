/**
 * A member's snapshot files, `<term>-<index>.snap`. Each holds the configuration and the v2 store as of one
 * log entry.
 *
 * A snapshot is used only if the WAL has a record of it, and that record is written only after the file is
 * durable. A crash can thus leave an unused file, but never a record without a file. The order is:
 *
 *     write <name>.tmp, sync it, rename it, sync the directory, write the WAL record, sync the WAL
 *
 * A corrupt file is renamed to `.broken`, and the next older one is tried.
 */
import { assert } from '../../base/assert.ts';
import { compareStrings, emptyBytes, equalBytes, hexDigits } from '../../base/bytes.ts';
import { crc32c } from '../../base/crc32c.ts';
import type { NodeIdTable } from '../../base/ids.ts';
import { ProtobufError, ProtobufReader, ProtobufWriter } from '../../base/protobuf.ts';
import { snapshotFilesKept } from '../../limits.ts';
import { type Disk, parentOf, type Token } from '../../ports.ts';
import type { Snapshot } from '../../raft/entry.ts';
import { readSnapshot, writeSnapshot } from '../../raft/wire.ts';
import type { SnapshotMark } from '../wal/record.ts';

interface LoadedSnapshot {
  /** Null if no file matches a WAL record, in which case the WAL must be read from its first entry. */
  readonly snapshot: Snapshot | null;
  /** Errors for the corrupt files that were renamed to `.broken`, newest first. */
  readonly broken: readonly SnapError[];
}

export class Snapshotter {
  private readonly disk: Disk;
  private readonly directory: string;
  private readonly publisher: Publisher;
  private readonly ids: NodeIdTable;
  private nextSave = 1;
  /** The index of the newest snapshot with a durable WAL record. */
  private releasedIndex = 0;

  /** `directory` holds the snapshot files and must already exist. */
  constructor(disk: Disk, directory: string, publisher: Publisher, ids: NodeIdTable) {
    this.disk = disk;
    this.directory = directory;
    this.publisher = publisher;
    this.ids = ids;
  }

  /**
   * Writes the snapshot file. The token completes when the file is durable under its final name. Write the
   * WAL record only after that, or a crash could leave a record without a file (etcd: SaveSnap, then the
   * WAL).
   */
  save(snapshot: Snapshot, token: Token): void {
    const path = `${this.directory}/${formatSnapName(snapshot.metadata)}`;
    const tempPath = `${path}.${this.nextSave++}${tempSuffix}`;
    if (this.disk.sizeBytes(tempPath) >= 0) this.disk.remove(tempPath);
    this.disk.write(tempPath, 0, encodeSnapFile(snapshot, this.ids));
    this.publisher.publish(tempPath, path, token);
  }

  /**
   * Loads the newest snapshot that is listed in `marks` (see `validSnapshots`). Renames corrupt files to
   * `.broken` and skips them. Throws DiskError on a read error, since the file itself may be intact.
   */
  loadNewest(marks: readonly SnapshotMark[]): LoadedSnapshot {
    const broken: SnapError[] = [];
    for (const name of this.names().reverse()) {
      const path = `${this.directory}/${name}`;
      try {
        const snapshot = this.load(name);
        const { index, term } = snapshot.metadata;
        if (marks.some((mark) => mark.index === index && mark.term === term)) {
          this.release(index);
          return { snapshot, broken };
        }
      } catch (error) {
        if (!(error instanceof SnapError)) throw error;
        // The rename need not be durable: after a crash, the file is detected as corrupt again.
        this.disk.rename(path, `${path}.broken`);
        broken.push(error);
      }
    }
    return { snapshot: null, broken };
  }

  /** Reads one file. Throws SnapError and DiskError. */
  load(name: string): Snapshot {
    const path = `${this.directory}/${name}`;
    const snapshot = decodeSnapFile(this.disk.read(path, 0, this.disk.sizeBytes(path)), path, this.ids);
    const actual = formatSnapName(snapshot.metadata);
    if (actual !== name) throw new SnapError('wrongName', path, name, actual);
    return snapshot;
  }

  /** Names of the snapshot files, oldest first. */
  names(): string[] {
    const names = this.disk.list(this.directory).filter((name) => parseSnapName(name) !== null);
    return names.sort(compareStrings);
  }

  /**
   * Reports that this snapshot's WAL record is durable, so older files may be purged. A lower index than
   * before is ignored.
   */
  release(index: number): void {
    if (index > this.releasedIndex) this.releasedIndex = index;
  }

  /**
   * Removes the oldest snapshot files until `keepFiles` remain, and returns their names. It removes only
   * files older than the newest snapshot with a WAL record, because a restart needs that snapshot. The
   * removals need not be durable.
   */
  purge(keepFiles = snapshotFilesKept): readonly string[] {
    const names = this.names();
    const removed = names
      .slice(0, Math.max(0, names.length - keepFiles))
      .filter((name) => (parseSnapName(name)?.index ?? 0) < this.releasedIndex);
    for (const name of removed) this.disk.remove(`${this.directory}/${name}`);
    return removed;
  }
}

// --- atomic file publication

interface Publication {
  readonly tempPath: string;
  readonly path: string;
  readonly directory: string;
  readonly token: Token;
}

/** Suffix of files whose contents are not durable yet. */
export const tempSuffix = '.tmp';

/**
 * Renames temporary files to their final names once they are durable, so that a final name always refers to a
 * complete file. Files are processed one at a time, in submission order.
 */
export class Publisher {
  private readonly disk: Disk;
  private readonly stepToken: Token;
  /** The files waiting to be published, in order. The first one is being synced. */
  private readonly waiting: Publication[] = [];

  /**
   * `stepToken` is for the publisher's internal syncs. The member must pass their completions to `onDisk`.
   */
  constructor(disk: Disk, stepToken: Token) {
    this.disk = disk;
    this.stepToken = stepToken;
  }

  /**
   * Syncs `tempPath`, renames it to `path` and syncs the directory. `token` completes when all of that is
   * durable.
   */
  publish(tempPath: string, path: string, token: Token): void {
    this.waiting.push({ tempPath, path, directory: parentOf(path), token });
    if (this.waiting.length === 1) this.disk.sync(tempPath, this.stepToken);
  }

  /**
   * Handles a successful sync. Returns true if it was one of the publisher's. After a failed sync, the member
   * must stop instead of calling this.
   */
  onDisk(token: Token): boolean {
    if (token !== this.stepToken) return false;
    const done = this.waiting.shift();
    assert(done !== undefined, 'a sync completed while no snapshot file was being published');
    this.disk.rename(done.tempPath, done.path);
    this.disk.syncDirectory(done.directory, done.token);
    const next = this.waiting[0];
    if (next !== undefined) this.disk.sync(next.tempPath, this.stepToken);
    return true;
  }
}

// --- file format

/**
 * Encodes a `.snap` file. It is a protobuf message whose field 2 is the raftpb.Snapshot, with 64-bit node
 * ids, and whose field 1 is the CRC-32C of field 2.
 */
export function encodeSnapFile(snapshot: Snapshot, ids: NodeIdTable): Uint8Array {
  const inner = new ProtobufWriter();
  writeSnapshot(inner, snapshot, ids);
  return framed(inner.finish());
}

function framed(data: Uint8Array): Uint8Array {
  const writer = new ProtobufWriter();
  writer.varint(1, crc32c(0, data));
  writer.bytes(2, data);
  return writer.finish();
}

/**
 * Decodes a `.snap` file. `path` is used only in error messages. The checksum does not cover the outer
 * protobuf message, so any non-canonical encoding of that message counts as corruption. Throws SnapError.
 */
export function decodeSnapFile(bytes: Uint8Array, path: string, ids: NodeIdTable): Snapshot {
  if (bytes.length === 0) throw new SnapError('empty', path, 'a snapshot', 'no bytes');
  try {
    const { crc, data } = readFrame(bytes);
    if (data.length === 0 || crc === 0) throw new SnapError('empty', path, 'a checksum and data', 'none');
    const actual = crc32c(0, data);
    if (actual !== crc)
      throw new SnapError('crcMismatch', path, `crc ${hexDigits(crc, 8)}`, `crc ${hexDigits(actual, 8)}`);
    if (!equalBytes(framed(data), bytes)) {
      throw new SnapError('badFile', path, 'a checksum and data', 'non-canonical framing');
    }
    const snapshot = readSnapshot(new ProtobufReader(data), ids);
    // Copy the data, because a view would keep the whole file in memory.
    return { ...snapshot, data: snapshot.data.slice() };
  } catch (error) {
    if (!(error instanceof ProtobufError)) throw error;
    throw new SnapError('badFile', path, 'a snapshot', error.message);
  }
}

function readFrame(bytes: Uint8Array): { readonly crc: number; readonly data: Uint8Array } {
  const reader = new ProtobufReader(bytes);
  let crc = 0;
  let data: Uint8Array = emptyBytes;
  while (reader.next()) {
    if (reader.field === 1) crc = reader.uint();
    else if (reader.field === 2) data = reader.bytes();
    else reader.skip();
  }
  return { crc, data };
}

// --- Snapshot file names

/** The term and index in a `.snap` file's name. */
interface SnapName {
  readonly term: number;
  readonly index: number;
}

const snapPattern = /^([0-9a-f]{16})-([0-9a-f]{16})\.snap$/;
const dbPattern = /^([0-9a-f]{16})\.snap\.db$/;

/**
 * Formats a snapshot file's name as `<term>-<index>.snap`, both in 16 hex digits. Sorting the names orders
 * the snapshots from oldest to newest.
 */
export function formatSnapName({ term, index }: SnapName): string {
  return `${hexDigits(term, 16)}-${hexDigits(index, 16)}.snap`;
}

/** Parses a snapshot file's name. Returns null if it is not `<term>-<index>.snap`. */
export function parseSnapName(name: string): SnapName | null {
  const match = snapPattern.exec(name);
  if (match === null) return null;
  const term = Number.parseInt(match[1] ?? '', 16);
  const index = Number.parseInt(match[2] ?? '', 16);
  return Number.isSafeInteger(term) && Number.isSafeInteger(index) ? { term, index } : null;
}

/** Formats the name of the backend file received with a snapshot: `<index>.snap.db`, in 16 hex digits. */
export function formatSnapDbName(index: number): string {
  return `${hexDigits(index, 16)}.snap.db`;
}

/** Returns the snapshot index in a file name of the form `<index>.snap.db`, or null for any other name. */
export function parseSnapDbName(name: string): number | null {
  const match = dbPattern.exec(name);
  const index = match === null ? null : Number.parseInt(match[1] ?? '', 16);
  return index !== null && Number.isSafeInteger(index) ? index : null;
}

// --- errors

type SnapErrorKind =
  /** The file has no bytes, or no snapshot in it. */
  | 'empty'
  /** The data does not match its checksum. */
  | 'crcMismatch'
  /** The file is malformed. */
  | 'badFile'
  /** The snapshot's term and index do not match the file name. */
  | 'wrongName'
  /** A received backend's size differs from the announced size. */
  | 'wrongSize'
  /** There is no such file. */
  | 'notFound';

/** A corrupt or missing snapshot file. The message has the path, and what was expected and found. */
export class SnapError extends Error {
  override readonly name = 'SnapError';
  readonly kind: SnapErrorKind;
  readonly path: string;
  readonly expected: string;
  readonly found: string;

  constructor(kind: SnapErrorKind, path: string, expected: string, found: string) {
    super(`snap: ${kind} in ${path}: expected ${expected}, found ${found}`);
    this.kind = kind;
    this.path = path;
    this.expected = expected;
    this.found = found;
  }
}
