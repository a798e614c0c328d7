/**
 * One machine's disk, behind a page cache. The disk survives crashes.
 *
 *     write, rename, truncate   change the page cache; reads see the change at once
 *     sync                      makes the dirty data durable after a latency. Syncs of one file complete in
 *                               order. Syncs of different files are independent and can be reordered.
 *     power loss                keeps, drops or tears data that no completed sync covers (`crash`)
 *     process exit              pending syncs complete without a callback (`abandonSyncs`), and the next
 *                               process sees the same page cache
 *
 * Space is counted in blocks. So on a full disk, a file can still grow to the end of its last block:
 *
 *     file of 4,000 bytes       append 50: succeeds       append 50: writes 46       append 50: ENOSPC
 *
 * files.ts stores the contents, and names.ts the directories. faults.ts has the fault model, media_faults.ts
 * corrupts durable contents, and power_loss.ts decides what a crash leaves. The methods of the `Disk` port
 * take paths. Those that take a node are for filesystem.ts, whose open files can have several names or none.
 */
import { assert, AssertionError } from '../../../core/base/assert.ts';
import { nsPerSecond, sectorBytes } from '../../../core/limits.ts';
import {
  bytesOf,
  type BytesOnDemand,
  type Disk,
  DiskError,
  type DiskErrorCode,
  type Random,
  type Token,
} from '../../../core/ports.ts';
import type { DescriptorCount } from '../descriptors.ts';
import type { RandomStream } from '../random.ts';
import { type CrashMode, defaultDiskLatency, type DiskLatency, isUnder, noDiskFaults } from './faults.ts';
import {
  type FileMapping,
  pageBytes,
  type Ranges,
  rangesBytes,
  rangesTouch,
  roundUpToPage,
  VirtualFile,
} from './files.ts';
import {
  copyChange,
  type CopyNode,
  type NameChange,
  type NameCoverage,
  Namespace,
  type Node,
  nodeCopier,
  VirtualDirectory,
} from './names.ts';
import {
  crashFiles,
  type CrashOutcome,
  drawMode,
  kindOfChange,
  lossesOf,
  type SparedLoss,
} from './power_loss.ts';
import { drawTraits, type FilesystemTraits } from './traits.ts';
import { anyBit, filesUnder, flipPlatterBit, hardenMisdirected, type Sector } from './media_faults.ts';

/** The size of a block, which holds one page. */
export const blockBytes = pageBytes;

/** The part of a file that a sync is for. */
export interface SyncScope {
  /** Leaves out the metadata that reading the data does not need, as fdatasync(2) does. */
  readonly isDataOnly: boolean;
  /** The byte range of a synchronous write or of msync(2) (default: the whole file). */
  readonly range?: readonly [start: number, end: number];
}

/** The world's interface for a virtual disk: a clock, a scheduler and trace hooks. */
export interface DiskHost {
  nowNs(): number;
  /**
   * Schedules a call of the disk's `completeSync(id)` at `atNs`. For any one file, `atNs` never decreases
   * from call to call. Its syncs therefore complete in the order of submission if the scheduler breaks ties
   * in FIFO order.
   */
  scheduleCompletion(id: number, atNs: number): void;
  /**
   * `data` is valid only during the call. It is absent if the file was merely given its name, or if the bytes
   * are computed on demand.
   */
  onWrite(path: string, offsetBytes: number, lengthBytes: number, data?: Uint8Array): void;
  /**
   * Called when a sync starts. `bytes` is the amount of data that it will make durable. For `syncDirectory`,
   * `path` is the directory.
   */
  onSyncStart(id: number, path: string, bytes: number): void;
  onSyncDone(id: number, path: string, error: DiskErrorCode | null): void;
  onRename(from: string, to: string): void;
  onTruncate(path: string, sizeBytes: number): void;
  onRemove(path: string): void;
  /** Called when an injected fault takes effect on a byte range. `syncId` is the affected sync, or -1. */
  onFault(text: string, path: string, offsetBytes: number, lengthBytes: number, syncId: number): void;
}

/**
 * A simulated disk. The host provides time and tracing. Latencies come from the disk's own random stream, and
 * crash outcomes from the stream passed to `crash`.
 */
export class VirtualDisk implements Disk {
  /**
   * Set in an experiment. It is called once for each power loss, and returns what that must not undo.
   * @internal
   */
  nextSpared: (() => readonly SparedLoss[]) | undefined;
  readonly faults = noDiskFaults();
  latency: DiskLatency;
  /**
   * Whether an fsync has failed since the last power loss and left its data readable in the page cache. A
   * process that starts in this state reads data that is not durable.
   */
  hidesLoss = false;
  /** Whether a sync has reported success without persisting its data, since the last power loss. */
  hasLied = false;
  /**
   * When a power loss first lost unsynced data after a sync had lied, or Infinity.
   * @internal
   */
  lossAfterLieNs = Infinity;
  /** Whether a process has ever opened a file on this disk through a `FileSystem`. */
  hasOpenedFiles = false;
  /**
   * The number of appends that began inside a file's last block.
   * @internal
   */
  appendCount = 0;
  /** The most descriptors that one process has had open at once. */
  openFilesPeak = 0;
  /** Whether a Node or Go process of this machine has ever opened a socket. */
  hasOpenedSockets = false;
  /**
   * The counts of the running processes that have opened a descriptor.
   * @internal
   */
  readonly descriptorCounts = new Set<DescriptorCount>();
  /**
   * The number of syncs that a fault has slowed or stalled, of reads that one has slowed, and of calls that
   * one has refused without an event in the trace.
   * @internal
   */
  readonly faultCounts = { slowSyncs: 0, slowReads: 0, refusals: 0 };
  /**
   * When a call last failed with EIO, or -1.
   * @internal
   */
  ioErrorNs = -1;
  /**
   * Whether a program has made a blocking sync, which completes at once and so cannot hang.
   * @internal
   */
  hasInstantSyncs = false;
  /**
   * The mappings of all files.
   * @internal
   */
  readonly mappings = new Set<FileMapping>();
  /**
   * Returns the time that a sync spends on bytes that are modelled but not stored.
   * @internal
   */
  paddingNs: ((path: string) => number) | null = null;
  private readonly host: DiskHost;
  private readonly random: RandomStream;
  private readonly faultStreams: FaultStreams;
  private isStalled = false;
  private hits = 0;
  private names = new Namespace();
  private syncs: PendingSync[] = [];
  private nextSyncId = 1;
  private usedBytes = 0;
  /** The descriptors and mappings of each open file. A file without a name keeps its space for them. */
  private readonly holders = new Map<VirtualFile, Set<object>>();
  private drawnTraits: FilesystemTraits | null = null;

  constructor(host: DiskHost, latency: DiskLatency, random: RandomStream) {
    this.host = host;
    this.latency = latency;
    this.random = random;
    this.faultStreams = new FaultStreams(random);
  }

  /** Returns the error that the file's next sync will report because of this write, or null. */
  write(path: string, offsetBytes: number, written: Uint8Array | BytesOnDemand): DiskErrorCode | null {
    if (offsetBytes < 0 || !Number.isSafeInteger(offsetBytes))
      throw new AssertionError(`cannot write to ${path} at the invalid offset ${offsetBytes}`);
    const file = this.names.file(path) ?? this.names.add(path, new VirtualFile());
    const error = this.writeFile(file, path, offsetBytes, written);
    if (error !== null) file.writeError = error;
    return error;
  }

  /**
   * Writes the bytes, and returns any error. With ENOSPC it has written those that fit (see `roomAt`).
   * `path` names the file in the trace.
   */
  writeFile(
    file: VirtualFile,
    path: string,
    offsetBytes: number,
    written: Uint8Array | BytesOnDemand,
  ): DiskErrorCode | null {
    if (this.faultStreams.hits('write error', this.faults.writeErrorPer10k)) {
      this.fault('write error', path, offsetBytes, written.length);
      this.noteIoError();
      return 'EIO';
    }
    const roomBytes = this.roomAt(file, offsetBytes);
    if (written.length <= roomBytes) {
      this.store(file, path, offsetBytes, written);
      return null;
    }
    if (roomBytes > 0) this.store(file, path, offsetBytes, bytesOf(written).subarray(0, roomBytes));
    this.fault('disk full', path, offsetBytes + roomBytes, written.length - roomBytes);
    return 'ENOSPC';
  }

  /**
   * Returns how many bytes fit at an offset, in the file's own blocks and in the free ones.
   * @internal
   */
  roomAt(file: VirtualFile, offsetBytes: number): number {
    const freeBlocks = Math.max(0, Math.floor((this.faults.fullAtBytes - this.usedBytes) / blockBytes));
    return Math.max(0, file.allocatedBytes + freeBlocks * blockBytes - offsetBytes);
  }

  /**
   * Gives a file the blocks up to `endBytes`. If they do not fit, it traces a fault and returns false.
   * @internal
   */
  reserve(file: VirtualFile, path: string, endBytes: number): boolean {
    if (endBytes > this.roomAt(file, 0)) {
      this.fault('disk full', path, file.allocatedBytes, endBytes - file.allocatedBytes);
      return false;
    }
    if (endBytes > file.allocatedBytes) this.setAllocation(file, endBytes);
    return true;
  }

  /**
   * Writes bytes that no fault can refuse, such as those that a process has already changed in a mapping.
   * @internal
   */
  store(file: VirtualFile, path: string, offsetBytes: number, written: Uint8Array | BytesOnDemand): void {
    const endBytes = offsetBytes + written.length;
    if (written.length > 0 && endBytes > file.allocatedBytes) this.setAllocation(file, endBytes);
    if (offsetBytes === file.size && offsetBytes % blockBytes !== 0) this.appendCount++;
    file.write(offsetBytes, written);
    this.host.onWrite(path, offsetBytes, written.length, written instanceof Uint8Array ? written : undefined);
  }

  private setAllocation(file: VirtualFile, endBytes: number): void {
    const allocatedBytes = roundUpToPage(endBytes);
    if (this.takesSpace(file)) this.usedBytes += allocatedBytes - file.allocatedBytes;
    file.allocatedBytes = allocatedBytes;
  }

  private takesSpace(file: VirtualFile): boolean {
    return file.links > 0 || this.holders.has(file);
  }

  private freeIfUnused(file: VirtualFile): void {
    if (!this.takesSpace(file)) this.usedBytes -= file.allocatedBytes;
  }

  /**
   * Keeps the space of a file that has a name or a holder, until `letGo` or a power loss.
   * @internal
   */
  hold(file: VirtualFile, holder: object): void {
    this.holders.getOrInsertComputed(file, () => new Set()).add(holder);
  }

  /**
   * Undoes `hold`, unless that has happened already.
   * @internal
   */
  letGo(file: VirtualFile, holder: object): void {
    const holders = this.holders.get(file);
    if (holders?.delete(holder) !== true || holders.size > 0) return;
    this.holders.delete(file);
    this.freeIfUnused(file);
  }

  /** @internal */
  get traits(): FilesystemTraits {
    return (this.drawnTraits ??= drawTraits(this.random.fork('filesystem')));
  }

  /**
   * The number of creations, removals and renames so far.
   * @internal
   */
  get nameChangeCount(): number {
    return this.names.changeCount;
  }

  get root(): VirtualDirectory {
    return this.names.root;
  }

  /** Gives a new or existing file a name. The trace shows this as a write of no bytes. */
  link(path: string, file: VirtualFile): void {
    this.names.add(path, file);
    this.host.onWrite(path, 0, 0);
  }

  /** Gives an empty file the contents that it had before the run. They are durable, and not traced. */
  preload(file: VirtualFile, bytes: Uint8Array): void {
    file.preload(bytes);
    this.setAllocation(file, bytes.length);
  }

  truncate(path: string, sizeBytes: number): void {
    this.truncateFile(this.existing(path), path, sizeBytes);
  }

  truncateFile(file: VirtualFile, path: string, sizeBytes: number): void {
    // Truncation zeroes the removed bytes in the page cache. A pending sync of this file must not persist
    // those zeros, so make the data that it covers durable now.
    for (const sync of this.syncs) {
      if (sync.file !== file || sync.hardened) continue;
      file.harden(sync.ranges, sync.size);
      sync.hardened = true;
    }
    // Extending a file leaves a hole, which takes no space until it is written.
    if (sizeBytes < file.size) this.setAllocation(file, Math.min(sizeBytes, file.allocatedBytes));
    file.truncate(sizeBytes);
    this.host.onTruncate(path, sizeBytes);
  }

  rename(from: string, to: string): void {
    const replaced = this.names.file(to);
    this.names.rename(from, to);
    if (replaced !== null) this.freeIfUnused(replaced);
    this.host.onRename(from, to);
  }

  remove(path: string): void {
    const removed = this.names.remove(path);
    if (removed === null) return;
    if (removed.kind === 'file') this.freeIfUnused(removed);
    this.host.onRemove(path);
  }

  makeDirectory(path: string): void {
    if (this.names.directory(path) === null) this.names.add(path, new VirtualDirectory());
  }

  sync(path: string, token: Token): void {
    const file = this.existing(path);
    const { size, writeError } = file;
    file.writeError = null;
    const ranges = file.takeDirty();
    const id = this.nextSyncId++;
    this.submit({
      id,
      token,
      path,
      target: file,
      file,
      doneNs: 0,
      ranges,
      size,
      changes: [],
      coveredNames: null,
      writeError,
      hardened: false,
      rescheduled: false,
      abandoned: false,
    });
  }

  syncDirectory(path: string, token: Token): void {
    const directory = this.names.directory(path);
    assert(directory !== null, `sync of ${path}, which is not a directory`);
    const changes = this.names.takePending(directory);
    const id = this.nextSyncId++;
    const nothing = { target: directory, file: null, doneNs: 0, ranges: [], size: 0, writeError: null };
    const untouched = { hardened: false, rescheduled: false, abandoned: false };
    this.submit({ id, token, path, changes, coveredNames: null, ...nothing, ...untouched });
  }

  /**
   * Starts an fsync(2) of a file or directory, or with `scope` one of its relatives. It may also persist the
   * names that lead to the target through the directories `above` it (see `NameCoverage`), but not the other
   * names in those directories.
   */
  fsync(
    target: Node,
    above: readonly VirtualDirectory[],
    path: string,
    token: Token,
    scope?: SyncScope,
  ): void {
    const file = target.kind === 'file' ? target : null;
    const pages = scope?.range && file?.takeDirtyPages(...scope.range);
    // An earlier sync completes first, and the file must not shrink again after that.
    const earlier = pages && this.syncs.findLast((sync) => sync.file === file && !sync.hardened);
    const ranges = pages?.ranges ?? file?.takeDirty() ?? [];
    const commits = this.commitRuleOf(file, scope?.isDataOnly === true, ranges);
    // A sync of a range may leave new blocks unwritten, which the next sync must commit.
    if (file !== null && !file.hasDirtyRanges()) file.hasNewLayout = false;
    this.submit({
      id: this.nextSyncId++,
      token,
      path,
      target,
      file,
      doneNs: 0,
      ranges,
      size: Math.max(pages?.size ?? file?.size ?? 0, earlier?.size ?? 0),
      changes: [],
      coveredNames: { nodes: [target, ...above], before: this.names.changeCount, commits },
      writeError: null,
      hardened: false,
      rescheduled: false,
      abandoned: false,
    });
  }

  /** Applies the table at `NameCoverage`. `file` is null for a directory, whose fdatasync is an fsync. */
  private commitRuleOf(
    file: VirtualFile | null,
    isDataOnly: boolean,
    ranges: Ranges,
  ): NameCoverage['commits'] {
    if (file?.hasNewLayout === true) return 'always';
    const { commitsEagerly } = this.traits;
    if (file !== null && isDataOnly) return commitsEagerly ? 'ifChanged' : 'ifNew';
    // An overwrite changes the inode only if the kernel's coarse clock has ticked since the last one.
    return commitsEagerly && (file === null || ranges.length > 0) ? 'always' : 'ifChanged';
  }

  /** Whether an `fsync` with these arguments would have nothing to write, to wait for or to report. */
  isDurable(target: Node, above: readonly VirtualDirectory[]): boolean {
    if (target.kind === 'file' && (target.hasUnsynced() || target.writeError !== null)) return false;
    return !this.syncs.some((sync) => sync.target === target) && !this.names.hasCovered([target, ...above]);
  }

  /**
   * Skips the latency of the next sync, as one more sync would.
   * @internal
   */
  skipLatency(): void {
    this.random.below(2);
  }

  private submit(sync: PendingSync): void {
    const { latency } = this;
    const { syncMinNs, syncMeanNs } = isUnder(sync.path, latency.under ?? '') ? latency : defaultDiskLatency;
    const bytes = rangesBytes(sync.ranges);
    const { bytesPerSecond } = this.faults;
    const movedBytes = bytesPerSecond === Infinity ? 0 : (sync.file?.transferBytes(sync.ranges) ?? 0);
    const moveNs = movedBytes === 0 ? 0 : Math.ceil((movedBytes * nsPerSecond) / bytesPerSecond);
    const paddingNs = this.paddingNs?.(sync.path) ?? 0;
    const aloneNs = this.host.nowNs() + syncMinNs + this.random.exponential(syncMeanNs) + moveNs + paddingNs;
    const before = this.syncs.findLast(({ target }) => target === sync.target);
    sync.doneNs = Math.max(aloneNs, before?.doneNs ?? 0);
    this.syncs.push(sync);
    if (this.isStalled || this.isSlow(sync)) this.faultCounts.slowSyncs++;
    this.host.onSyncStart(sync.id, sync.path, bytes);
    if (!this.isStalled) this.host.scheduleCompletion(sync.id, sync.doneNs);
  }

  private isSlow({ path }: PendingSync): boolean {
    const { syncMinNs, syncMeanNs, under = '' } = this.latency;
    const isUsual =
      syncMinNs === defaultDiskLatency.syncMinNs && syncMeanNs === defaultDiskLatency.syncMeanNs;
    return (!isUsual && isUnder(path, under)) || this.faults.bytesPerSecond !== Infinity;
  }

  /**
   * Completes a sync that is due. Returns null if there is no callback to run: the machine crashed, the
   * process exited, the disk is stalled, or the sync was rescheduled after a stall.
   */
  completeSync(id: number): SyncCompletion | null {
    const at = this.syncs.findIndex((each) => each.id === id);
    const sync = this.syncs[at];
    if (sync !== undefined && this.isStalled) this.faultCounts.slowSyncs++;
    if (sync === undefined || this.isStalled) return null;
    const first = this.syncs.find(({ target }) => target === sync.target);
    if (first !== sync && !sync.rescheduled)
      throw new AssertionError(`sync ${id} of ${sync.path} completes before sync ${first?.id}`);
    if (first !== sync) return null;
    this.syncs.splice(at, 1);
    const error = this.finish(sync);
    this.host.onSyncDone(id, sync.path, error);
    return sync.abandoned ? null : { token: sync.token, error };
  }

  /**
   * Completes the pending syncs of one file or directory immediately. This supports blocking calls such as
   * `fsyncSync`, during which no other event can happen.
   */
  completeSyncsOf(target: Node): SyncCompletion[] {
    const syncs = this.syncs.filter((sync) => sync.target === target);
    return syncs.flatMap(({ id }) => this.completeSync(id) ?? []);
  }

  /**
   * Returns the time that the last sync of a file or directory has left, or 0 unless a fault slows it.
   * @internal
   */
  slowSyncNs(target: Node): number {
    const sync = this.syncs.findLast((each) => each.target === target);
    return sync !== undefined && this.isSlow(sync) ? sync.doneNs - this.host.nowNs() : 0;
  }

  /** Draws how much longer a read takes because of the `readDelayNs` fault. */
  drawReadDelayNs(): number {
    const { readDelayNs } = this.faults;
    if (readDelayNs === 0) return 0;
    this.faultCounts.slowReads++;
    return this.faultStreams.of('slow read').exponential(readDelayNs);
  }

  private finish(sync: PendingSync): DiskErrorCode | null {
    const { file, ranges, changes } = sync;
    const { faults } = this;
    if (faults.syncError) {
      this.hidesLoss ||= ranges.length > 0 || changes.length > 0;
      this.fault('sync error', sync.path, 0, rangesBytes(ranges), sync.id);
      this.noteIoError();
      return 'EIO';
    }
    if (faults.lyingSync) {
      if (!sync.hardened) file?.returnDirty(ranges);
      if (file !== null && sync.coveredNames?.commits === 'always') file.hasNewLayout = true;
      this.names.returnPending(changes);
      this.hasLied ||= ranges.length > 0 || changes.length > 0 || sync.coveredNames !== null;
      this.fault('lying sync', sync.path, 0, rangesBytes(ranges), sync.id);
      return sync.writeError;
    }
    if (file !== null && !sync.hardened) this.hardenFile(sync, file);
    // An fsync takes its names only now. If it held them while it runs, a concurrent fsync that needs the
    // same names could complete without them.
    const { coveredNames } = sync;
    if (coveredNames !== null) this.hardenNames(sync, this.names.takeCovered(coveredNames));
    else if (file === null) this.hardenNames(sync, changes);
    if (this.faultStreams.hits('bit rot', faults.bitRotPer10k)) this.rot(sync.id);
    return sync.writeError;
  }

  private hardenNames({ id, path }: PendingSync, changes: readonly NameChange[]): void {
    const { lostDirectorySync, lostRename } = this.faults;
    const rename = changes.findIndex(({ removeFrom, addTo }) => removeFrom !== null && addTo !== null);
    const kept = lostDirectorySync ? 0 : lostRename && rename >= 0 ? rename : changes.length;
    this.names.harden(changes.slice(0, kept));
    if (kept === changes.length) return;
    this.names.returnPending(changes.slice(kept));
    this.fault(lostDirectorySync ? 'lost directory sync' : 'lost rename', path, 0, 0, id);
  }

  private hardenFile(sync: PendingSync, file: VirtualFile): void {
    const { ranges, size } = sync;
    const { staleReadPer10k, misdirectPer10k, mediaUnder } = this.faults;
    if (staleReadPer10k > 0) file.remember(ranges);
    const possible = ranges.length > 0 && isUnder(sync.path, mediaUnder);
    if (!possible || !this.faultStreams.hits('misdirect', misdirectPer10k)) {
      file.harden(ranges, size);
      return;
    }
    const misdirected = hardenMisdirected(
      { file, ranges, size },
      filesUnder(this.names, mediaUnder),
      this.faultStreams.of('misdirect'),
    );
    if (misdirected === null) return;
    const { from, to } = misdirected;
    this.evict(from);
    this.evict(to);
    this.fault('misdirected write', sync.path, from.sector * sectorBytes, sectorBytes, sync.id);
    const victim = this.names.pathOf(to.file);
    this.fault('overwritten by a misdirected write', victim, to.sector * sectorBytes, sectorBytes, sync.id);
  }

  /**
   * Evicts a sector from the page cache, so that reads see its corrupted durable copy. Does nothing if the
   * sector is dirty or being synced.
   */
  private evict({ file, sector }: Sector): void {
    const isBeingSynced = this.syncs.some(
      (sync) => sync.file === file && !sync.hardened && rangesTouch(sync.ranges, sector),
    );
    if (!isBeingSynced && !file.isDirty(sector)) file.evict(sector);
  }

  private rot(syncId: number): void {
    const place = anyBit(filesUnder(this.names, this.faults.mediaUnder), this.faultStreams.of('bit rot'));
    if (place !== null) this.flip(place.file, place.bit, syncId);
  }

  private flip(file: VirtualFile, bit: number, syncId: number): boolean {
    if (!flipPlatterBit(file, bit)) return false;
    const byte = Math.floor(bit / 8);
    this.evict({ file, sector: Math.floor(byte / sectorBytes) });
    this.fault('bit rot', this.names.pathOf(file), byte, 1, syncId);
    return true;
  }

  private fault(text: string, path: string, offsetBytes: number, lengthBytes: number, syncId = -1): void {
    this.hits++;
    this.host.onFault(text, path, offsetBytes, lengthBytes, syncId);
  }

  /**
   * The number of times that an injected fault has taken effect on this disk. The start and end of a stall
   * are not counted, because they do no damage.
   */
  get faultsHit(): number {
    return this.hits;
  }

  /** When the last pending sync is due, or 0 if none is pending. */
  get busyUntilNs(): number {
    return this.syncs.reduce((ns, { doneNs }) => Math.max(ns, doneNs), 0);
  }

  get usedSpaceBytes(): number {
    return this.usedBytes;
  }

  /**
   * Called when the process exits while the machine keeps running. Pending syncs still complete, but without
   * a callback.
   */
  abandonSyncs(): void {
    for (const sync of this.syncs) sync.abandoned = true;
  }

  /** Returns the files that have durable contents, sorted by path. */
  durableFiles(): { readonly path: string; readonly bytes: number }[] {
    return durableFiles(this.names);
  }

  /**
   * Flips a bit in a file's durable contents (bit 0 is the lowest bit of byte 0). Returns false if there is
   * no such bit.
   */
  flipBit(path: string, bit: number): boolean {
    const file = this.names.file(path);
    return file !== null && this.flip(file, bit, -1);
  }

  /** Stalls the disk: no sync completes until `release`. The page cache still serves reads. */
  stall(): void {
    if (this.isStalled) return;
    this.isStalled = true;
    this.host.onFault('stall', '', 0, 0, -1);
  }

  /** Whether the disk is stalled. A process that is starting must wait, because its files are not cached. */
  get stalled(): boolean {
    return this.isStalled;
  }

  /** The most descriptors that one process has open now. */
  get openFiles(): number {
    return Math.max(0, ...[...this.descriptorCounts].map(({ open }) => open));
  }

  /**
   * Ends a stall. All pending syncs then complete in order, at one time: when the last of them was originally
   * due, or now if that has passed.
   */
  release(): void {
    if (!this.isStalled) return;
    this.isStalled = false;
    const lastNs = Math.max(this.busyUntilNs, this.host.nowNs());
    for (const sync of this.syncs) {
      sync.rescheduled = true;
      sync.doneNs = lastNs;
      this.host.scheduleCompletion(sync.id, lastNs);
    }
    this.host.onFault('stall ended', '', 0, 0, -1);
  }

  /** Exchanges all files with another disk. Both machines must be down. */
  swapWith(other: VirtualDisk): void {
    assert(this.syncs.length === 0 && other.syncs.length === 0, 'swap of disks with syncs under way');
    [this.names, other.names] = [other.names, this.names];
    [this.usedBytes, other.usedBytes] = [other.usedBytes, this.usedBytes];
    for (const disk of [this, other]) disk.fault('swapped', '', 0, disk.totalFileBytes());
  }

  /** Removes all files, as if the disk were replaced by a new one. The machine must be down. */
  wipe(): void {
    assert(this.syncs.length === 0, 'wipe of a disk with syncs under way');
    this.fault('wiped', '', 0, this.totalFileBytes());
    this.names = new Namespace();
    this.usedBytes = 0;
  }

  /** Becomes a new, empty disk. Unlike `wipe`, this is no fault, and earlier faults no longer count. */
  replace(): void {
    this.syncs = [];
    this.names = new Namespace();
    this.holders.clear();
    this.usedBytes = this.hits = 0;
    this.hidesLoss = this.hasLied = false;
    this.lossAfterLieNs = Infinity;
  }

  private totalFileBytes(): number {
    const named = this.names.files().filter(({ links }) => links > 0);
    return named.reduce((sum, { size }) => sum + size, 0);
  }

  read(path: string, offsetBytes: number, lengthBytes: number): Uint8Array {
    return this.readFile(this.names.file(path), path, offsetBytes, lengthBytes);
  }

  /** @internal */
  noteIoError(): void {
    this.ioErrorNs = this.host.nowNs();
  }

  /** Throws DiskError if the read fails or `file` is null. */
  readFile(file: VirtualFile | null, path: string, offsetBytes: number, lengthBytes: number): Uint8Array {
    if (this.faults.readError) {
      this.fault('read error', path, offsetBytes, lengthBytes);
      this.noteIoError();
      throw new DiskError('EIO', path, 'read');
    }
    if (file === null) throw new DiskError('ENOENT', path, 'read');
    const { staleReadPer10k, mediaUnder } = this.faults;
    if (!isUnder(path, mediaUnder) || !this.faultStreams.hits('stale read', staleReadPer10k))
      return file.read(offsetBytes, lengthBytes);
    const sectors = file.rememberedSectors(offsetBytes, lengthBytes);
    if (sectors.length === 0) return file.read(offsetBytes, lengthBytes);
    const sector = this.faultStreams.of('stale read').pick(sectors);
    this.fault('stale read', path, sector * sectorBytes, sectorBytes);
    return file.readStale(offsetBytes, lengthBytes, sector);
  }

  /**
   * Reads a whole file from the page cache, bypassing all injected faults, for use by checkers. Returns null
   * if the file does not exist.
   */
  peek(path: string): Uint8Array | null {
    const file = this.names.file(path);
    return file === null ? null : file.read(0, file.size);
  }

  /** Like `peek`, but reads the file's durable contents. */
  peekDurable(path: string): Uint8Array | null {
    return this.names.file(path)?.readDurable() ?? null;
  }

  /** @internal */
  fileAt(path: string): VirtualFile | null {
    return this.names.file(path);
  }

  sizeBytes(path: string): number {
    return this.names.file(path)?.size ?? -1;
  }

  isDirectory(path: string): boolean {
    return this.names.directory(path) !== null;
  }

  list(path: string): readonly string[] {
    return this.names.names(path);
  }

  private existing(path: string): VirtualFile {
    const file = this.names.file(path);
    if (file === null) throw new AssertionError(`the simulated disk has no file ${path}`);
    return file;
  }

  get syncingBytes(): number {
    return rangesBytes(this.syncs.at(-1)?.ranges ?? []);
  }

  /** Whether a crash now could lose bytes of this file. */
  isUnsynced(path: string): boolean {
    const file = this.names.file(path);
    return file !== null && (file.hasUnsynced() || this.syncs.some((sync) => sync.file === file));
  }

  /**
   * Whether a `write` has failed, and no sync has reported that yet.
   * @internal
   */
  hasUnreportedError(): boolean {
    return [...this.syncs, ...this.names.files()].some(({ writeError }) => writeError !== null);
  }

  /** Whether a crash now could lose anything, including the error of a failed `write`. */
  hasUnsynced(): boolean {
    return (
      this.syncs.length > 0 ||
      this.names.hasUnsynced() ||
      this.names.files().some((file) => file.hasUnsynced() || file.writeError !== null)
    );
  }

  /**
   * Simulates a power loss. Pending syncs never complete, and afterwards reads return only the durable
   * contents. `mode` decides what happens to unsynced data:
   *
   * - `keep`: all of it survives.
   * - `drop`: none of it survives.
   * - `tear`: each file and each name change is decided separately. A third of the files are kept or dropped
   *   whole, and the rest sector by sector. A file that was truncated and rewritten may be left truncated.
   * - `random`: one of the above.
   */
  crash(random: Random, mode: CrashMode): CrashOutcome {
    for (const mapping of this.mappings) mapping.writeBack(0, Infinity);
    const outcome = mode === 'random' ? drawMode(random) : mode;
    for (const sync of this.syncs.reverse()) {
      if (!sync.hardened) sync.file?.returnDirty(sync.ranges);
      this.names.returnPending(sync.changes);
    }
    this.syncs = [];
    this.hidesLoss = false;
    if (this.hasLied && outcome !== 'keep')
      this.lossAfterLieNs = Math.min(this.lossAfterLieNs, this.host.nowNs());
    this.hasLied = false;
    const spared = this.nextSpared?.() ?? [];
    const damages = crashFiles(this.names, outcome, random, spared);
    const files = damages.filter(({ keptSectors, droppedSectors }) => keptSectors + droppedSectors > 0);
    const { kept, lost } = this.names.crash(
      (change) =>
        outcome === 'keep' ||
        (outcome === 'tear' && random.below(2) === 1) ||
        spared.some(({ kind, path }) => path === change.path && kind === kindOfChange(change)),
    );
    this.holders.clear();
    const survivors = this.names.files();
    for (const file of survivors) file.allocatedBytes = roundUpToPage(file.size);
    this.usedBytes = survivors.reduce((sum, file) => sum + file.allocatedBytes, 0);
    return {
      mode: outcome,
      keptSectors: files.reduce((sum, { keptSectors }) => sum + keptSectors, 0),
      droppedSectors: files.reduce((sum, { droppedSectors }) => sum + droppedSectors, 0),
      tornFiles: files.filter(({ keptSectors, droppedSectors }) => keptSectors > 0 && droppedSectors > 0)
        .length,
      keptNames: kept,
      droppedNames: lost.length,
      files: files.map(({ path, keptSectors, droppedSectors }) => ({ path, keptSectors, droppedSectors })),
      losses: lossesOf(this.names, damages, lost),
    };
  }

  /** Reduces the disk's memory use until it is next used. */
  settle(): void {
    for (const file of this.names.files()) file.settle();
  }

  /**
   * Returns a deep copy of the disk for another simulation. Pending syncs are copied too, and the new host
   * must schedule their completion.
   */
  clone(host: DiskHost, random: RandomStream): VirtualDisk {
    const copy = new VirtualDisk(host, this.latency, random);
    Object.assign(copy.faults, this.faults);
    const copyNode = nodeCopier();
    copy.names = this.names.clone(copyNode);
    copy.syncs = this.syncs.map((sync) => copySync(sync, copyNode));
    copy.nextSyncId = this.nextSyncId;
    copy.usedBytes = this.usedBytes;
    copy.isStalled = this.isStalled;
    copy.hidesLoss = this.hidesLoss;
    copy.hasLied = this.hasLied;
    copy.lossAfterLieNs = this.lossAfterLieNs;
    copy.hits = this.hits;
    copy.drawnTraits = this.drawnTraits;
    copy.appendCount = this.appendCount;
    return copy;
  }
}

/** A sync between submission and completion, with the data that it must make durable. */
interface PendingSync {
  readonly id: number;
  readonly token: Token;
  readonly path: string;
  /** The file or directory being synced. */
  readonly target: VirtualFile | VirtualDirectory;
  /** When the sync is due to complete. */
  doneNs: number;
  /** The file being synced, or null if the target is a directory. */
  readonly file: VirtualFile | null;
  readonly ranges: Ranges;
  readonly size: number;
  readonly changes: readonly NameChange[];
  /** Null for the syncs of the `Disk` port, which persist only what POSIX guarantees. */
  readonly coveredNames: NameCoverage | null;
  readonly writeError: DiskErrorCode | null;
  /**
   * Whether this sync's data has already been made durable, because the file was truncated while the sync was
   * pending.
   */
  hardened: boolean;
  /** Whether the process that requested it has exited. The sync still completes, but without a callback. */
  abandoned: boolean;
  /**
   * Whether the sync was rescheduled when a stall ended. Its original completion event may then still fire,
   * ahead of earlier syncs of the same file. `completeSync` ignores such an event.
   */
  rescheduled: boolean;
}

/**
 * Copies a pending sync for a cloned disk. `copyNode` maps each file and directory to its copy on that disk.
 */
function copySync(sync: PendingSync, copyNode: CopyNode): PendingSync {
  return {
    ...sync,
    target: copyNode(sync.target),
    file: sync.file === null ? null : (copyNode(sync.file) as VirtualFile),
    ranges: [...sync.ranges],
    changes: sync.changes.map((change) => copyChange(change, copyNode)),
    coveredNames: sync.coveredNames && { ...sync.coveredNames, nodes: sync.coveredNames.nodes.map(copyNode) },
  };
}

export interface SyncCompletion {
  readonly token: Token;
  readonly error: DiskErrorCode | null;
}

/**
 * One random stream per kind of disk fault, created on first use, so that enabling one fault does not change
 * the draws of another.
 */
class FaultStreams {
  private readonly random: RandomStream;
  private readonly streams = new Map<string, RandomStream>();

  constructor(random: RandomStream) {
    this.random = random;
  }

  of(fault: string): RandomStream {
    return this.streams.getOrInsertComputed(fault, () => this.random.fork(`fault/${fault}`));
  }

  /** Draws whether the fault occurs. A probability of 0 consumes no randomness. */
  hits(fault: string, per10k: number): boolean {
    return per10k > 0 && this.of(fault).chance(per10k, 10_000);
  }
}

/** Returns the files that have a path and durable contents, sorted by path. */
function durableFiles(names: Namespace): { readonly path: string; readonly bytes: number }[] {
  return names
    .files()
    .map((file) => ({ path: names.pathOf(file), bytes: file.platterSize }))
    .filter(({ path, bytes }) => path !== '' && bytes > 0);
}
