import type { BytesOnDemand, DiskErrorCode, Token } from '../../../core/ports.ts';
import { type DiskHost, VirtualDisk } from '../../../sim/world/disk/disk.ts';
import { RandomStream } from '../../../sim/world/random.ts';

export type FailingKind = 'write' | 'full' | 'sync' | 'read';

export interface Failure {
  readonly kind: FailingKind;
  /** The 1-based position of the failing operation among those of its kind. */
  readonly number: number;
}

/** A disk on which exactly one operation fails. A failed write is reported by the next sync of its file. */
export class FailingDisk extends VirtualDisk {
  failure: Failure | null = null;
  /** The number of operations so far, by kind. */
  readonly counts: Record<FailingKind, number> = { write: 0, full: 0, sync: 0, read: 0 };
  /** The path of the failed operation, once it has failed. */
  failedPath: string | null = null;
  /** Whether that path is a directory. */
  directoryFailed = false;
  private readonly syncPaths: string[] = [];

  constructor(host: DiskHost) {
    super(host, { syncMinNs: 1, syncMeanNs: 0 }, new RandomStream('disk'));
  }

  private fails(kind: FailingKind, path: string): boolean {
    const { failure } = this;
    if (++this.counts[kind] !== failure?.number || failure.kind !== kind) return false;
    this.failedPath = path;
    this.directoryFailed = this.sizeBytes(path) < 0;
    return true;
  }

  override write(path: string, offsetBytes: number, written: Uint8Array | BytesOnDemand) {
    const { faults } = this;
    if (this.fails('write', path)) faults.writeErrorPer10k = 10_000;
    const error = super.write(path, offsetBytes, written);
    faults.writeErrorPer10k = 0;
    return error;
  }

  /** Even an overwrite can find the disk full, as on a copy-on-write filesystem. */
  override writeFile(...write: Parameters<VirtualDisk['writeFile']>): DiskErrorCode | null {
    return this.fails('full', write[1]) ? 'ENOSPC' : super.writeFile(...write);
  }

  override sync(path: string, token: Token): void {
    this.syncPaths.push(path);
    super.sync(path, token);
  }

  override syncDirectory(path: string, token: Token): void {
    this.syncPaths.push(path);
    super.syncDirectory(path, token);
  }

  override completeSync(id: number): { readonly token: Token; readonly error: DiskErrorCode | null } | null {
    this.faults.syncError = this.fails('sync', this.syncPaths.shift() ?? '');
    const done = super.completeSync(id);
    this.faults.syncError = false;
    return done;
  }

  override crash(...how: Parameters<VirtualDisk['crash']>): ReturnType<VirtualDisk['crash']> {
    this.syncPaths.length = 0;
    return super.crash(...how);
  }

  override read(path: string, offsetBytes: number, lengthBytes: number): Uint8Array {
    this.faults.readError = this.fails('read', path);
    try {
      return super.read(path, offsetBytes, lengthBytes);
    } finally {
      this.faults.readError = false;
    }
  }
}
