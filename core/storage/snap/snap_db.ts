/**
 * Whole backends that a leader has sent with a snapshot, because the log no longer reaches back far enough: `<index>.snap.db`.
 *
 * One stands beside the `.snap` file of its index until it takes the place of the member's own backend.
 */
import { assert } from '../../base/assert.ts';
import type { Disk, Token } from '../../ports.ts';
import { formatSnapDbName, makingSuffix, parseSnapDbName, type Publisher, SnapError } from './snapshotter.ts';

/** Defragmentation copies the backend under such a name; a crash leaves it behind. */
const defragPrefix = 'db.tmp';

/** One backend on its way from the leader. */
export interface DbReceipt {
  /** Appends the next bytes. */
  write(bytes: Uint8Array): void;
  /** As many came so far. */
  readonly sizeBytes: number;
  /** What came so far. Throws DiskError. */
  read(): Uint8Array;
  /**
   * All bytes are here. The token completes when the file is durable under its name; only then may the snapshot's message be
   * handed to raft. Throws SnapError('wrongSize'), and the file is gone, if the bytes are not as many as were announced.
   */
  finish(sizeBytes: number, token: Token): void;
  /** The connection broke: what came is removed. */
  abort(): void;
}

export class SnapDbs {
  private readonly disk: Disk;
  private readonly directory: string;
  private readonly publisher: Publisher;
  /** How often each is pinned: a leader may send one snapshot again and again. */
  private readonly pins = new Map<number, number>();
  private nextReceipt = 1;

  /** The directory must exist. */
  constructor(disk: Disk, directory: string, publisher: Publisher) {
    this.disk = disk;
    this.directory = directory;
    this.publisher = publisher;
  }

  /** Starts to receive the backend of this snapshot, under a name of its own: two senders may be at it at once. */
  receive(index: number): DbReceipt {
    const { disk } = this;
    const path = `${this.directory}/${formatSnapDbName(index)}`;
    const making = `${path}.${this.nextReceipt++}${makingSuffix}`;
    if (disk.sizeBytes(making) >= 0) disk.remove(making);
    let offset = 0;
    let open = true;
    const close = () => {
      assert(open, `the receipt of ${path} is over`);
      open = false;
    };
    return {
      write: (bytes) => {
        assert(open, `the receipt of ${path} is over`);
        disk.write(making, offset, bytes);
        offset += bytes.length;
      },
      get sizeBytes() {
        return offset;
      },
      read: () => disk.read(making, 0, offset),
      finish: (sizeBytes, token) => {
        close();
        if (offset !== sizeBytes || offset === 0) {
          disk.remove(making);
          throw new SnapError('wrongSize', path, `${sizeBytes} bytes`, `${offset} bytes`);
        }
        this.publisher.publish(making, path, token);
      },
      abort: () => {
        close();
        disk.remove(making);
      },
    };
  }

  /** The file of this snapshot's backend. Throws SnapError if there is none (etcd: ErrNoDBSnapshot). */
  path(index: number): string {
    const path = `${this.directory}/${formatSnapDbName(index)}`;
    if (this.disk.sizeBytes(path) < 0) throw new SnapError('notFound', path, 'a received backend', 'no file');
    return path;
  }

  /** Whoever is going to open this backend pins it, so that a newer snapshot's release leaves it (etcd issue 18055). */
  pin(index: number): void {
    this.pins.set(index, (this.pins.get(index) ?? 0) + 1);
  }

  unpin(index: number): void {
    const left = (this.pins.get(index) ?? 0) - 1;
    if (left > 0) this.pins.set(index, left);
    else this.pins.delete(index);
  }

  /** Removes the backends of older snapshots than this one, unless they are pinned. Returns how many. */
  release(index: number): number {
    return this.removeWhere((found) => found < index && !this.pins.has(found));
  }

  /**
   * Removes the backends of snapshots below an entry that is applied, pinned or not: raft had no use for them, or took a newer one before
   * they were opened. Returns how many.
   */
  purge(appliedIndex: number): number {
    for (const index of this.pins.keys()) if (index < appliedIndex) this.pins.delete(index);
    return this.release(appliedIndex);
  }

  /**
   * At boot, before anything is received: removes what a crash left half-made, and backends of snapshots that were never
   * recorded. `index` is that of the snapshot that the member starts from, 0 for none; its backend stays. Returns how many
   * files went.
   */
  removeOrphans(index: number): number {
    let removed = this.removeWhere((found) => found !== index);
    for (const name of this.disk.list(this.directory)) {
      if (!name.endsWith(makingSuffix) && !name.startsWith(defragPrefix)) continue;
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
