import type { DiskErrorCode } from '../../../../core/ports.ts';
import { type DiskHost, type SyncCompletion, VirtualDisk } from '../../../../sim/world/disk/disk.ts';
import type { CrashOutcome } from '../../../../sim/world/disk/power_loss.ts';
import type { CrashMode } from '../../../../sim/world/disk/faults.ts';
import { RandomStream } from '../../../../sim/world/random.ts';

/**
 * A test host for one disk. Completions are queued until the test runs them, and the disk's events are
 * collected as lines.
 */
export class TestHost implements DiskHost {
  now = 0;
  readonly lines: string[] = [];
  readonly scheduled: { readonly id: number; readonly atNs: number }[] = [];

  nowNs(): number {
    return this.now;
  }
  scheduleCompletion(id: number, atNs: number): void {
    this.scheduled.push({ id, atNs });
  }
  onWrite(path: string, offsetBytes: number, lengthBytes: number): void {
    this.lines.push(`write ${path} ${offsetBytes}+${lengthBytes}`);
  }
  onSyncStart(_id: number, path: string, bytes: number): void {
    this.lines.push(`sync ${path} ${bytes}`);
  }
  onSyncDone(_id: number, path: string, error: DiskErrorCode | null): void {
    this.lines.push(`done ${path} ${error ?? 'ok'}`);
  }
  onRename(from: string, to: string): void {
    this.lines.push(`rename ${from} ${to}`);
  }
  onTruncate(path: string, sizeBytes: number): void {
    this.lines.push(`truncate ${path} ${sizeBytes}`);
  }
  onRemove(path: string): void {
    this.lines.push(`remove ${path}`);
  }
  onFault(text: string, path: string): void {
    this.lines.push(`fault ${text} ${path}`);
  }
}

/** A disk with its host, for tests. */
export class DiskBench {
  host = new TestHost();
  readonly random: RandomStream;
  disk: VirtualDisk;

  constructor(seed = 'test') {
    this.random = new RandomStream(seed);
    this.disk = new VirtualDisk(
      this.host,
      { syncMinNs: 1000, syncMeanNs: 5000 },
      this.random.fork('latency'),
    );
  }

  /** Completes the oldest pending sync. Returns null if there is none. */
  completeOne(): SyncCompletion | null {
    const next = this.host.scheduled.shift();
    if (next === undefined) return null;
    this.host.now = next.atNs;
    return this.disk.completeSync(next.id);
  }

  completeAll(): SyncCompletion[] {
    const done: SyncCompletion[] = [];
    while (this.host.scheduled.length > 0) {
      const completion = this.completeOne();
      if (completion !== null) done.push(completion);
    }
    return done;
  }

  crash(mode: CrashMode): CrashOutcome {
    return this.disk.crash(this.random, mode);
  }

  /** Clones the disk, with its pending syncs, onto a new host. */
  fork(seed: string): DiskBench {
    const copy = new DiskBench(seed);
    copy.disk = this.disk.clone(copy.host, copy.random.fork('latency'));
    copy.host.now = this.host.now;
    copy.host.scheduled.push(...this.host.scheduled);
    return copy;
  }

  /** Returns the whole file as a string, or null if it does not exist. */
  text(path: string): string | null {
    const size = this.disk.sizeBytes(path);
    return size < 0 ? null : String.fromCharCode(...this.disk.read(path, 0, size));
  }

  write(path: string, offsetBytes: number, text: string): void {
    this.disk.write(path, offsetBytes, ascii(text));
  }
}

export function ascii(text: string): Uint8Array {
  return Uint8Array.from(text, (character) => character.charCodeAt(0));
}
