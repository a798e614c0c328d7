/**
 * The limit on a process's descriptors (RLIMIT_NOFILE in getrlimit(2)). Files and sockets count together, and
 * a call that needs one more fails with EMFILE. `FileSystem` counts files. A runtime counts its sockets,
 * because only it knows when its program has accepted a connection.
 */

/**
 * Linux's own hard limit (INR_OPEN_MAX in linux/fs.h). The soft limit of 1,024 does not apply, because Node
 * and Go raise it to the hard limit when they start.
 */
export const defaultOpenFilesMax = 4096;

/** The values that `openFilesMax` may have. The largest is Linux's default for fs.nr_open (proc(5)). */
export const openFilesRange = [16, 1_048_576] as const;

/** Standard input, output and error. */
export const standardDescriptors = 3;

/** The members of `VirtualDisk` that a count uses. They are documented there. */
interface MachineDescriptors {
  readonly faults: { readonly openFilesMax: number };
  readonly descriptorCounts: Set<DescriptorCount>;
  readonly faultCounts: { refusals: number };
  openFilesPeak: number;
  hasOpenedSockets: boolean;
}

type DescriptorKind = 'file' | 'socket' | 'acceptedSocket';

/** The number of descriptors that one process has open. */
export class DescriptorCount {
  /** The descriptors besides the standard ones, by the object that stands for each in its runtime. */
  readonly held = new Map<object, DescriptorKind>();
  /** Called for each new descriptor, with the arguments of `add`. */
  onOpen: ((holder: object, listener?: object) => void) | undefined;
  /** The standing limit. A fault may set a lower one. */
  limit = Infinity;
  private readonly disk: MachineDescriptors;

  constructor(disk: MachineDescriptors) {
    this.disk = disk;
  }

  get open(): number {
    return standardDescriptors + this.held.size;
  }

  /** Whether the process may open another descriptor. If not, the call must fail with EMFILE. */
  admits(): boolean {
    if (this.open >= this.limit) return false;
    if (this.open < this.disk.faults.openFilesMax) return true;
    this.disk.faultCounts.refusals++;
    return false;
  }

  /** Counts a descriptor that `admits` has allowed. `listener` is the holder of the one that accepted it. */
  add(holder: object, kind: DescriptorKind, listener?: object): void {
    const { disk } = this;
    this.held.set(holder, kind);
    this.onOpen?.(holder, listener);
    disk.descriptorCounts.add(this);
    disk.openFilesPeak = Math.max(disk.openFilesPeak, this.open);
    disk.hasOpenedSockets ||= kind !== 'file';
  }

  /** Stops counting a descriptor, if it is open. */
  remove(holder: object | undefined): void {
    if (holder !== undefined) this.held.delete(holder);
  }

  /** Called when the process ends. */
  end(): void {
    this.disk.descriptorCounts.delete(this);
  }
}
