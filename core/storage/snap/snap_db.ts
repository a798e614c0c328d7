/**
 * Backend files received from the leader with a snapshot, named `<index>.snap.db`. Each is kept next to its
 * `.snap` file until it replaces the member's backend.
 */
import { assert } from '../../base/assert.ts';
import type { Disk, Token } from '../../ports.ts';
import { formatSnapDbName, tempSuffix, parseSnapDbName, type Publisher, SnapError } from './snapshotter.ts';

/** Prefix of defragmentation's temporary files, which a crash can leave behind. */
const defragPrefix = 'db.tmp';

/** A backend file being received from the leader. */
export interface DbTransfer {
  /** Appends the next bytes. */
  write(bytes: Uint8Array): void;
  /** The number of bytes received so far. */
  readonly sizeBytes: number;
  /** Returns the bytes received so far. Throws DiskError. */
  read(): Uint8Array;
  /**
   * Completes the transfer. The token completes when the file is durable under its final name, and only then
   * may the MsgSnap be passed to Raft. If the size differs from `sizeBytes`, removes the file and throws
   * SnapError('wrongSize').
   */
  finish(sizeBytes: number, token: Token): void;
  /** Cancels the transfer and removes the partial file. */
  abort(): void;
}

export class SnapDbs {
  private readonly disk: Disk;
  private readonly directory: string;
  private readonly publisher: Publisher;
  /**
   * For each snapshot index, how many times its file is pinned against deletion (see `pin`). A leader may
   * send the same snapshot several times.
   */
  private readonly pins = new Map<number, number>();
  private nextTransfer = 1;

  /** `directory` holds the snapshot files and must already exist. */
  constructor(disk: Disk, directory: string, publisher: Publisher) {
    this.disk = disk;
    this.directory = directory;
    this.publisher = publisher;
  }

  /**
   * Starts receiving the backend of a snapshot. The temporary name is unique, because transfers can overlap.
   */
  receive(index: number): DbTransfer {
    const { disk } = this;
    const path = `${this.directory}/${formatSnapDbName(index)}`;
    const tempPath = `${path}.${this.nextTransfer++}${tempSuffix}`;
    if (disk.sizeBytes(tempPath) >= 0) disk.remove(tempPath);
    let offset = 0;
    let open = true;
    const close = () => {
      assert(open, `the transfer of ${path} has already ended`);
      open = false;
    };
    return {
      write: (bytes) => {
        assert(open, `the transfer of ${path} has already ended`);
        disk.write(tempPath, offset, bytes);
        offset += bytes.length;
      },
      get sizeBytes() {
        return offset;
      },
      read: () => disk.read(tempPath, 0, offset),
      finish: (sizeBytes, token) => {
        close();
        if (offset !== sizeBytes || offset === 0) {
          disk.remove(tempPath);
          throw new SnapError('wrongSize', path, `${sizeBytes} bytes`, `${offset} bytes`);
        }
        this.publisher.publish(tempPath, path, token);
      },
      abort: () => {
        close();
        disk.remove(tempPath);
      },
    };
  }

  /** The file of this snapshot's backend. Throws SnapError if there is none (etcd: ErrNoDBSnapshot). */
  path(index: number): string {
    const path = `${this.directory}/${formatSnapDbName(index)}`;
    if (this.disk.sizeBytes(path) < 0) throw new SnapError('notFound', path, 'a received backend', 'no file');
    return path;
  }

  /**
   * Protects a received backend file from deletion until it has been opened. Otherwise a newer snapshot could
   * delete it through `release` first (etcd issue 18055).
   */
  pin(index: number): void {
    this.pins.set(index, (this.pins.get(index) ?? 0) + 1);
  }

  unpin(index: number): void {
    const left = (this.pins.get(index) ?? 0) - 1;
    if (left > 0) this.pins.set(index, left);
    else this.pins.delete(index);
  }

  /** Removes the unpinned backends of snapshots below `index`. Returns the number removed. */
  release(index: number): number {
    return this.removeWhere((found) => found < index && !this.pins.has(found));
  }

  /**
   * Removes the received backends of snapshots below the applied index, and returns how many. Pinned files
   * are removed too, because the member is past those snapshots and will never install them.
   */
  purge(appliedIndex: number): number {
    for (const index of this.pins.keys()) if (index < appliedIndex) this.pins.delete(index);
    return this.release(appliedIndex);
  }

  /**
   * Cleans up at startup. Removes temporary files, and all received backends except the one for the snapshot
   * that the member starts from (`index`, or 0 for none). Call it before receiving anything. Returns the
   * number of files removed.
   */
  removeOrphans(index: number): number {
    let removed = this.removeWhere((found) => found !== index);
    for (const name of this.disk.list(this.directory)) {
      if (!name.endsWith(tempSuffix) && !name.startsWith(defragPrefix)) continue;
      this.disk.remove(`${this.directory}/${name}`);
      removed++;
    }
    return removed;
  }

  private removeWhere(test: (index: number) => boolean): number {
    let removed = 0;
    for (const name of this.disk.list(this.directory)) {
      const index = parseSnapDbName(name);
      if (index === null || !test(index)) continue;
      this.disk.remove(`${this.directory}/${name}`);
      removed++;
    }
    return removed;
  }
}
