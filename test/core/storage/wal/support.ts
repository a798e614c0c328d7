import { nodeId } from '../../../../core/base/ids.ts';
import { type Entry, EntryType, type HardState, makeEntry } from '../../../../core/raft/entry.ts';
import type { SnapshotMark, WalError } from '../../../../core/storage/wal/record.ts';
import { noSnapshot, openWal, type RecoveredWal } from '../../../../core/storage/wal/recover.ts';
import { Wal } from '../../../../core/storage/wal/wal.ts';
import { ascii, DiskBench } from '../../../sim/world/disk/host.ts';

export const directory = 'member/wal';
export const metadata = Uint8Array.of(8, 1, 16, 2);
export const stepToken = 1;
const firstName = '0000000000000000-0000000000000000.wal';
export const firstPath = `${directory}/${firstName}`;

export function entry(index: number, term = 1, data = `entry ${index}`): Entry {
  return makeEntry(term, index, EntryType.normal, ascii(data));
}

export function state(term: number, vote: number, commit: number): HardState {
  return { term, vote: nodeId(vote), commit };
}

/** A test disk with a WAL on it. `done` lists the tokens of the syncs that have completed. */
export class WalBench extends DiskBench {
  wal: Wal | null = null;
  readonly done: number[] = [];
  readonly segmentBytes: number;
  preallocationBytes = 0;

  constructor(seed = 'wal', segmentBytes = 64_000_000) {
    super(seed);
    this.segmentBytes = segmentBytes;
    this.makeParent();
  }

  makeParent(): void {
    this.disk.makeDirectory('member');
    this.disk.syncDirectory('', 0);
  }

  private get options() {
    return { stepToken, segmentBytes: this.segmentBytes, preallocationBytes: this.preallocationBytes };
  }

  create(): Wal {
    this.wal = Wal.create(this.disk, directory, metadata, this.options);
    return this.wal;
  }

  recover(): RecoveredWal {
    const recovered = openWal(this.disk, directory, noSnapshot, this.options);
    this.wal = recovered.wal;
    return recovered;
  }

  /** Opens the WAL at a snapshot. */
  open(index: number, term: number): RecoveredWal {
    const mark: SnapshotMark = { index, term };
    const recovered = openWal(this.disk, directory, mark, this.options);
    this.wal = recovered.wal;
    return recovered;
  }

  /** Returns the error that recovery throws. */
  recoverError(recover = () => this.recover()): WalError {
    try {
      recover();
    } catch (error) {
      return error as WalError;
    }
    throw new Error('expected recovery to throw');
  }

  /** Completes up to `count` syncs, oldest first, and passes them to the WAL. */
  settle(count = Infinity): void {
    for (let i = 0; i < count; i++) {
      const completion = this.completeOne();
      if (completion === null && this.host.scheduled.length === 0) return;
      if (completion === null || this.wal?.onDisk(completion.token) === true) continue;
      this.done.push(completion.token);
    }
  }

  bytes(path = firstPath): Uint8Array {
    return this.disk.read(path, 0, this.disk.sizeBytes(path));
  }

  /** Replaces a file's bytes durably. */
  overwrite(bytes: Uint8Array, path = firstPath): void {
    this.disk.truncate(path, 0);
    this.disk.write(path, 0, bytes);
    this.disk.sync(path, 0);
    this.completeAll();
  }
}

/** Creates a WAL with these saves written and synced. */
export function walWith(
  saves: readonly (readonly [HardState | null, readonly Entry[]])[],
  segmentBytes?: number,
) {
  const bench = new WalBench('wal', segmentBytes);
  const wal = bench.create();
  for (const [hardState, entries] of saves) wal.save(hardState, entries);
  wal.sync(9);
  bench.settle();
  return { bench, wal };
}

/**
 * Returns the offset at which each frame of a WAL file starts, followed by the offset at which the last one
 * ends.
 */
export function frameStarts(bytes: Uint8Array): number[] {
  const starts: number[] = [];
  const view = new DataView(bytes.buffer, bytes.byteOffset, bytes.length);
  let at = 0;
  while (at + 8 <= bytes.length) {
    const length = view.getUint32(at, true);
    if (length === 0) break;
    starts.push(at);
    at += 8 + length + ((bytes[at + 7] as number) & 7);
  }
  return [...starts, at];
}
