/**
 * A member's snapshot files, `<term>-<index>.snap`: the configuration and the v2 store as of one entry of the log.
 *
 * A snapshot may be used only if the log has a record of it, and the record may be written only when the file is durable. So a
 * crash at any point leaves a file that counts for nothing, never a record without a file:
 *
 *     write <name>.tmp    sync it    rename it    sync the directory    then the log's record, then its sync
 *
 * A file that can't be trusted becomes `.broken`, and the next older one is tried.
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
  /** Null: no file matches a record of the log, so the log must be read from its first entry on. */
  readonly snapshot: Snapshot | null;
  /** Files that could not be trusted and were renamed to `.broken`, newest first. */
  readonly broken: readonly SnapError[];
}

export class Snapshotter {
  private readonly disk: Disk;
  private readonly directory: string;
  private readonly publisher: Publisher;
  private readonly ids: NodeIdTable;
  private nextSave = 1;
  /** The newest snapshot of which the log durably has a record. */
  private releasedIndex = 0;

  /** The directory must exist. */
  constructor(disk: Disk, directory: string, publisher: Publisher, ids: NodeIdTable) {
    this.disk = disk;
    this.directory = directory;
    this.publisher = publisher;
    this.ids = ids;
  }

  /**
   * Writes the snapshot's file. The token completes when it is durable under its name: only then may the log get its record of
   * the snapshot, or a crash between the two leaves a record without a snapshot (etcd: SaveSnap, then the WAL).
   */
  save(snapshot: Snapshot, token: Token): void {
    const path = `${this.directory}/${formatSnapName(snapshot.metadata)}`;
    const making = `${path}.${this.nextSave++}${makingSuffix}`;
    if (this.disk.sizeBytes(making) >= 0) this.disk.remove(making);
    this.disk.write(making, 0, encodeSnapFile(snapshot, this.ids));
    this.publisher.publish(making, path, token);
  }

  /**
   * The newest snapshot that the log has a record of (of `marks`, see the log's `validSnapshots`). A file that can't be trusted
   * becomes `.broken`, and the next older one is tried. Throws DiskError if a file can't be read: it may be right.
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
        // Not synced: after a crash the file is found broken again.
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

  /** The log's record of this snapshot is durable: files of older ones may be purged. Releasing an older one changes nothing. */
  release(index: number): void {
    if (index > this.releasedIndex) this.releasedIndex = index;
  }

  /**
   * Removes the oldest files until `keepFiles` are left, but never the newest that the log has a record of: after crashes
   * between file and record, all that are newer may be of no use. Returns their names. A crash may bring them back; nothing
   * rests on them.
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

// --- names become visible only for whole files

interface Publication {
  readonly making: string;
  readonly path: string;
  readonly directory: string;
  readonly token: Token;
}

/** Names of files whose bytes are not durable yet. */
export const makingSuffix = '.tmp';

/**
 * Gives files their names only when their bytes are durable, so that a name always stands for a whole file. Any number may be
 * waiting: one after the other is synced and named, in the order of submission.
 */
export class Publisher {
  private readonly disk: Disk;
  private readonly stepToken: Token;
  /** The first is being synced. */
  private readonly waiting: Publication[] = [];

  /** `stepToken` is this object's own: the member hands its completions to `onDisk`. */
  constructor(disk: Disk, stepToken: Token) {
    this.disk = disk;
    this.stepToken = stepToken;
  }

  /** Syncs `making`, renames it to `path`, syncs the directory; then `token` completes: the file is durable under its name. */
  publish(making: string, path: string, token: Token): void {
    this.waiting.push({ making, path, directory: parentOf(path), token });
    if (this.waiting.length === 1) this.disk.sync(making, this.stepToken);
  }

  /** Tells of a completed sync. True if it was one of the steps. A sync that failed must not be handed over: the member stops. */
  onDisk(token: Token): boolean {
    if (token !== this.stepToken) return false;
    const done = this.waiting.shift();
    assert(done !== undefined, 'a completed step of a snapshot was under way');
    this.disk.rename(done.making, done.path);
    this.disk.syncDirectory(done.directory, done.token);
    const next = this.waiting[0];
    if (next !== undefined) this.disk.sync(next.making, this.stepToken);
    return true;
  }
}

// --- a file's bytes

/** A `.snap` file's bytes: {1: CRC-32C of data, 2: data}, data a raftpb.Snapshot, in which ids have 64 bits. */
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
 * The snapshot in a file's bytes; `path` is for the error. What stands around the data has no checksum, so only the bytes that
 * a writer writes are taken.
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
      throw new SnapError('badFile', path, 'a checksum and data', 'other bytes around them');
    }
    const snapshot = readSnapshot(new ProtobufReader(data), ids);
    // A copy: a view would keep the whole file in memory.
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

// --- names

/** Which snapshot a `.snap` file holds, as its name says. */
interface SnapName {
  readonly term: number;
  readonly index: number;
}

const snapPattern = /^([0-9a-f]{16})-([0-9a-f]{16})\.snap$/;
const dbPattern = /^([0-9a-f]{16})\.snap\.db$/;

/** `%016x-%016x.snap`, term first: names sort as snapshots do. */
export function formatSnapName({ term, index }: SnapName): string {
  return `${hexDigits(term, 16)}-${hexDigits(index, 16)}.snap`;
}

/** Null if the name is not that of a snapshot file. */
export function parseSnapName(name: string): SnapName | null {
  const match = snapPattern.exec(name);
  if (match === null) return null;
  const term = Number.parseInt(match[1] ?? '', 16);
  const index = Number.parseInt(match[2] ?? '', 16);
  return Number.isSafeInteger(term) && Number.isSafeInteger(index) ? { term, index } : null;
}

/** `%016x.snap.db`: the backend that came with the snapshot of this index. */
export function formatSnapDbName(index: number): string {
  return `${hexDigits(index, 16)}.snap.db`;
}

/** The snapshot's index; null if the name is not that of a received backend. */
export function parseSnapDbName(name: string): number | null {
  const match = dbPattern.exec(name);
  const index = match === null ? null : Number.parseInt(match[1] ?? '', 16);
  return index !== null && Number.isSafeInteger(index) ? index : null;
}

// --- errors

type SnapErrorKind =
  /** The file has no bytes, or no snapshot in it. */
  | 'empty'
  /** The snapshot's bytes do not give the checksum beside them. */
  | 'crcMismatch'
  /** Bytes that no writer writes. */
  | 'badFile'
  /** The file holds another snapshot than its name says. */
  | 'wrongName'
  /** A received backend has another size than was announced. */
  | 'wrongSize'
  /** There is no such file. */
  | 'notFound';

/** A snapshot file that can't be trusted or isn't there. Names the file, what was expected and what was found. */
export class SnapError extends Error {
  override readonly name = 'SnapError';
  readonly kind: SnapErrorKind;
  readonly path: string;

  constructor(kind: SnapErrorKind, path: string, expected: string, found: string) {
    super(`snap: ${kind} in ${path}: expected ${expected}, found ${found}`);
    this.kind = kind;
    this.path = path;
  }
}
