/**
 * Reads a consistent copy of the database file while the member keeps writing to it.
 *
 * An open read transaction stops the pages of a committed state from being reused (like bbolt's Tx.WriteTo).
 * That state must reach the file, which takes two syncs, before the first chunk is read:
 *
 * 1. Commit, open a read transaction and read the file's meta page. Suppose it shows transaction 40. Commit
 *    41 may be in flight, so our commit is at most 42.
 * 2. Poll every 5 ms until the meta page shows 42 or no commit is in flight.
 * 3. Open the file and check its inode. If the file was replaced, start over.
 */
import { closeSync, fstatSync, openSync, readSync } from 'node:fs';
import { type FileHandle, open } from 'node:fs/promises';
import type { Backend, ReadView } from '../../storage/backend/backend.ts';
import {
  encodeMetaPage,
  firstDataPage,
  type Meta,
  metaSlot,
  newestMeta,
} from '../../storage/backend/page.ts';
import { RequestFailure } from '../config/errors.ts';
import { type ErrorResponse, errors } from '../../api/errors.ts';
import { snapshotRpc } from '../../api/rpcs.ts';
import type { ByteString } from '../../base/bytes.ts';
import { checkRight } from '../../server/apply_auth.ts';
import type { MemberState } from '../../server/state.ts';

/** The number of bytes to read from the start of the file. It covers both meta pages at any page size. */
const headBytes = 2 * 65_536;
/** How often to check whether the commit has reached the file. */
const pollMs = 5;

/** The access to a running member that a backup needs. */
export interface BackupSource {
  /** The path of the database file. */
  readonly path: string;
  /**
   * Runs `work` on the backend while the member is not handling another event. Rejects with RequestFailure if
   * the member has stopped.
   */
  withBackend<Result>(work: (backend: Backend) => Result): Promise<Result>;
}

/** The inode and newest meta page of the database file. */
interface FileState {
  readonly inode: number;
  readonly meta: Meta;
}

/**
 * The database file's state when a backup starts, and the read transaction that protects the backup's pages.
 */
interface BackupStart extends FileState {
  /**
   * An open read transaction. It keeps the backend from reusing the pages of this committed state and all
   * later ones.
   */
  readonly view: ReadView;
}

/**
 * A consistent copy of the database file, including free pages. Close it promptly: the file grows while it is
 * open.
 */
export class Backup {
  readonly sizeBytes: number;
  private readonly file: FileHandle;
  private readonly view: ReadView;
  private readonly head: Uint8Array;

  private constructor(file: FileHandle, view: ReadView, meta: Meta) {
    this.file = file;
    this.view = view;
    this.sizeBytes = meta.highWater * meta.pageBytes;
    this.head = new Uint8Array(firstDataPage * meta.pageBytes);
    for (const older of [{ ...meta, txid: meta.txid - 1 }, meta])
      this.head.set(encodeMetaPage(older), metaSlot(older.txid) * meta.pageBytes);
  }

  /**
   * Commits pending writes and waits until they are in the file. Rejects with RequestFailure if the member
   * stops.
   */
  static async open(source: BackupSource): Promise<Backup> {
    for (;;) {
      const start = await source.withBackend((backend): BackupStart => {
        backend.commit();
        return { view: backend.read(), ...inspectPath(source.path) };
      });
      const file = await fileWithCommit(source, start);
      if (file !== null) return new Backup(file, start.view, inspectFile(file.fd).meta);
      // A defragmentation or a snapshot from the leader replaced the file, so retry.
      start.view.end();
    }
  }

  /**
   * Reads exactly `lengthBytes` bytes of the backup. The meta pages come from a copy made when the backup was
   * opened, because the member keeps overwriting those in the file.
   */
  async read(offsetBytes: number, lengthBytes: number): Promise<Uint8Array> {
    const bytes = new Uint8Array(lengthBytes);
    for (let at = 0; at < lengthBytes;) {
      const { bytesRead } = await this.file.read(bytes, at, lengthBytes - at, offsetBytes + at);
      if (bytesRead === 0) throw new RequestFailure(errors.stopped);
      at += bytesRead;
    }
    if (offsetBytes < this.head.length) bytes.set(this.head.subarray(offsetBytes, offsetBytes + lengthBytes));
    return bytes;
  }

  async close(): Promise<void> {
    this.view.end();
    await this.file.close();
  }
}

/**
 * Waits until the commit made at `start` has reached the database file, then opens the file. Returns null if
 * the file was replaced meanwhile.
 */
async function fileWithCommit(source: BackupSource, start: BackupStart): Promise<FileHandle | null> {
  let file: FileHandle | null = null;
  try {
    for (;;) {
      const { inode, meta, settled } = await source.withBackend((backend) => ({
        ...inspectPath(source.path),
        settled: backend.settled,
      }));
      if (inode !== start.inode) return null;
      if (settled || meta.txid >= start.meta.txid + 2) break;
      await new Promise((resolve) => setTimeout(resolve, pollMs));
    }
    file = await open(source.path, 'r');
    if (inspectFile(file.fd).inode === start.inode) return file;
    await file.close();
    return null;
  } catch (error) {
    start.view.end();
    await file?.close();
    throw error;
  }
}

function inspectPath(path: string): FileState {
  const descriptor = openSync(path, 'r');
  try {
    return inspectFile(descriptor);
  } finally {
    closeSync(descriptor);
  }
}

function inspectFile(descriptor: number): FileState {
  const head = new Uint8Array(headBytes);
  const count = readSync(descriptor, head, 0, headBytes, 0);
  return { inode: fstatSync(descriptor).ino, meta: newestMeta(head.subarray(0, count)) };
}

/** Returns the error if the token lacks permission to take a backup, or else null. */
export function backupRefusal(
  { auth }: MemberState,
  token: ByteString | undefined,
  nowNs: number,
): ErrorResponse | null {
  const info = auth.authInfo(token, nowNs);
  const denied = info.kind === 'refused' ? info.error : checkRight(auth, info.value, snapshotRpc.needs);
  return denied === null ? null : errors[denied];
}
