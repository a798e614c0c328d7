import type { DiskHost } from '../../sim/world/disk/disk.ts';

/** A disk host that only queues completions, so that the benchmark measures just the caller and the disk. */
export class BenchHost implements DiskHost {
  readonly due: number[] = [];
  nowNs(): number {
    return 0;
  }
  scheduleCompletion(id: number): void {
    this.due.push(id);
  }
  onWrite(): void {}
  onSyncStart(): void {}
  onSyncDone(): void {}
  onRename(): void {}
  onTruncate(): void {}
  onRemove(): void {}
  onFault(): void {}
}
