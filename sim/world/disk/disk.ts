/**
 * One member's disk, behind a page cache. It outlives the member's crashes.
 *
 *     write, rename, truncate      change the cache, and reads see them at once
 *     sync                         takes what is dirty with it, and makes it durable when its time has come: those of one file in their order,
 *                                  two files on their own, so that what was written last may be durable first
 *     power loss                   keeps, drops or tears what no finished sync has covered (`crash`)
 *     the process alone ends       syncs go on and nobody is told (`abandonSyncs`); the next process reads the cache as it is
 *
 * What is on it stands in files.ts, what can go wrong in faults.ts.
 */
import { assert, AssertionError } from '../../../core/base/assert.ts';
import { compareStrings } from '../../../core/base/bytes.ts';
import { nsPerSecond, sectorBytes } from '../../../core/limits.ts';
import {
  type BytesOnDemand,
  type Disk,
  DiskError,
  type DiskErrorCode,
  type Random,
  type Token,
} from '../../../core/ports.ts';
import type { RandomStream } from '../random.ts';
import { type CrashMode, defaultDiskLatency, type DiskLatency, isUnder, noDiskFaults } from './faults.ts';
import {
  copyChange,
  type CopyNode,
  type NameChange,
  Namespace,
  nodeCopier,
  type Ranges,
  rangesBytes,
  rangesTouch,
  type SectorCounts,
  touchedSectors,
  VirtualDirectory,
  VirtualFile,
} from './files.ts';

/** What a virtual disk needs from the world: a clock, a call back later, and someone who writes the trace. */
export interface DiskHost {
  nowNs(): number;
  /**
   * Calls `completeSync(id)` of the disk at `atNs`. Of one file times never go back from one call to the next, so a scheduler that
   * breaks ties by order of scheduling keeps the order of submission.
   */
  scheduleCompletion(id: number, atNs: number): void;
  onWrite(path: string, offsetBytes: number, lengthBytes: number): void;
  /** `bytes` is how much this sync will make durable; `path` is a directory's for syncDirectory. */
  onSyncStart(id: number, path: string, bytes: number): void;
  onSyncDone(id: number, path: string, error: DiskErrorCode | null): void;
  onRename(from: string, to: string): void;
  onTruncate(path: string, sizeBytes: number): void;
  onRemove(path: string): void;
  /** An injected fault took effect on this range, while the given sync was being done; -1 for none. */
  onFault(text: string, path: string, offsetBytes: number, lengthBytes: number, syncId: number): void;
}

/** Time and trace are the host's; chance comes from the disk's own random stream (latencies) and from the caller of `crash`. */
export class VirtualDisk implements Disk {
  readonly faults = noDiskFaults();
  latency: DiskLatency;
  /** A sync failed and reads still show what it did not write: whoever starts on this page cache builds on sand. */
  hidesLoss = false;
  /** It has said of something that it is durable, and it was not, since the last power loss. */
  hasLied = false;
  private readonly host: DiskHost;
  private readonly random: RandomStream;
  private readonly chances: FaultStreams;
  private standsStill = false;
  private hits = 0;
  private names = new Namespace();
  private syncs: PendingSync[] = [];
  private nextSyncId = 1;
  private usedBytes = 0;

  constructor(host: DiskHost, latency: DiskLatency, random: RandomStream) {
    this.host = host;
    this.latency = latency;
    this.random = random;
    this.chances = new FaultStreams(random);
  }

  write(path: string, offsetBytes: number, written: Uint8Array | BytesOnDemand): void {
    if (offsetBytes < 0 || !Number.isSafeInteger(offsetBytes))
      throw new AssertionError(`write to ${path} at offset ${offsetBytes}`);
    const file = this.names.file(path) ?? this.names.add(path, new VirtualFile());
    if (this.chances.hits('write error', this.faults.writeErrorPer10k)) {
      file.writeError = 'EIO';
      this.fault('write error', path, offsetBytes, written.length);
      return;
    }
    const growth = written.length === 0 ? 0 : Math.max(0, offsetBytes + written.length - file.size);
    if (this.usedBytes + growth > this.faults.fullAtBytes) {
      file.writeError = 'ENOSPC';
      this.fault('disk full', path, offsetBytes, written.length);
      return;
    }
    this.usedBytes += growth;
    file.write(offsetBytes, written);
    this.host.onWrite(path, offsetBytes, written.length);
  }

  truncate(path: string, sizeBytes: number): void {
    const file = this.existing(path);
    // Bytes that a sync on its way has promised must not become zeros under it: they are durable early.
    for (const sync of this.syncs) {
      if (sync.file !== file || sync.hardened) continue;
      file.harden(sync.ranges, sync.size);
      sync.hardened = true;
    }
    this.usedBytes += sizeBytes - file.size;
    file.truncate(sizeBytes);
    this.host.onTruncate(path, sizeBytes);
  }

  rename(from: string, to: string): void {
    const replaced = this.names.file(to);
    if (replaced !== null) this.usedBytes -= replaced.size;
    this.names.rename(from, to);
    this.host.onRename(from, to);
  }

  remove(path: string): void {
    const removed = this.names.remove(path);
    if (removed === null) return;
    if (removed.kind === 'file') this.usedBytes -= removed.size;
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
      writeError,
      hardened: false,
      moved: false,
      abandoned: false,
    });
  }

  syncDirectory(path: string, token: Token): void {
    const directory = this.names.directory(path);
    assert(directory !== null, `sync of ${path}, which is no directory`);
    const changes = this.names.takePending(directory);
    const id = this.nextSyncId++;
    const nothing = { target: directory, file: null, doneNs: 0, ranges: [], size: 0, writeError: null };
    const untouched = { hardened: false, moved: false, abandoned: false };
    this.submit({ id, token, path, changes, ...nothing, ...untouched });
  }

  private submit(sync: PendingSync): void {
    const { latency } = this;
    const { syncMinNs, syncMeanNs } = isUnder(sync.path, latency.under ?? '') ? latency : defaultDiskLatency;
    const bytes = rangesBytes(sync.ranges);
    const moveNs = bytes === 0 ? 0 : Math.ceil((bytes * nsPerSecond) / this.faults.bytesPerSecond);
    const aloneNs = this.host.nowNs() + syncMinNs + this.random.exponential(syncMeanNs) + moveNs;
    const before = this.syncs.findLast(({ target }) => target === sync.target);
    sync.doneNs = Math.max(aloneNs, before?.doneNs ?? 0);
    this.syncs.push(sync);
    this.host.onSyncStart(sync.id, sync.path, bytes);
    if (!this.standsStill) this.host.scheduleCompletion(sync.id, sync.doneNs);
  }

  /** The time of a sync has come. Null if nobody is to be told: a crash came first, or the disk stands still, or stood still. */
  completeSync(id: number): SyncCompletion | null {
    const at = this.syncs.findIndex((each) => each.id === id);
    const sync = this.syncs[at];
    if (sync === undefined || this.standsStill) return null;
    const first = this.syncs.find(({ target }) => target === sync.target);
    if (first !== sync && !sync.moved)
      throw new AssertionError(`sync ${id} of ${sync.path} completes before sync ${first?.id}`);
    if (first !== sync) return null;
    this.syncs.splice(at, 1);
    const error = this.finish(sync);
    this.host.onSyncDone(id, sync.path, error);
    return sync.abandoned ? null : { token: sync.token, error };
  }

  /** For a program that waits for its sync without letting time pass. */
  completeAll(): SyncCompletion[] {
    return this.syncs.map(({ id }) => id).flatMap((id) => this.completeSync(id) ?? []);
  }

  private finish(sync: PendingSync): DiskErrorCode | null {
    const { file, ranges, changes } = sync;
    const { faults } = this;
    if (faults.syncError) {
      this.hidesLoss ||= ranges.length > 0 || changes.length > 0;
      this.fault('sync error', sync.path, 0, rangesBytes(ranges), sync.id);
      return 'EIO';
    }
    if (faults.lyingSync) {
      if (!sync.hardened) file?.returnDirty(ranges);
      this.names.returnPending(changes);
      this.hasLied ||= ranges.length > 0 || changes.length > 0;
      this.fault('lying sync', sync.path, 0, rangesBytes(ranges), sync.id);
      return sync.writeError;
    }
    if (file === null) this.hardenNames(sync);
    else if (!sync.hardened) this.hardenFile(sync, file);
    if (this.chances.hits('bit rot', faults.bitRotPer10k)) this.rot(sync.id);
    return sync.writeError;
  }

  private hardenNames({ id, path, changes }: PendingSync): void {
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
    if (!possible || !this.chances.hits('misdirect', misdirectPer10k)) {
      file.harden(ranges, size);
      return;
    }
    const moved = hardenMisdirected(
      { ...sync, file },
      filesUnder(this.names, mediaUnder),
      this.chances.of('misdirect'),
    );
    if (moved === null) return;
    const { from, to } = moved;
    this.evict(from);
    this.evict(to);
    this.fault('misdirected write', sync.path, from.sector * sectorBytes, sectorBytes, sync.id);
    const victim = this.names.pathOf(to.file);
    this.fault('overwritten by it', victim, to.sector * sectorBytes, sectorBytes, sync.id);
  }

  /** The cache forgets a sector that the platter lost behind its back, unless it is yet to be written. */
  private evict({ file, sector }: Sector): void {
    const promised = this.syncs.some(
      (sync) => sync.file === file && !sync.hardened && rangesTouch(sync.ranges, sector),
    );
    if (!promised && !file.isDirty(sector)) file.evict(sector);
  }

  private rot(syncId: number): void {
    const place = anyBit(filesUnder(this.names, this.faults.mediaUnder), this.chances.of('bit rot'));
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

  /** How often a fault took effect; a stall is none, for it does no harm of its own. */
  get faultsHit(): number {
    return this.hits;
  }

  /** When the last of the syncs under way is due; 0 if there is none. */
  get busyUntilNs(): number {
    return this.syncs.reduce((ns, { doneNs }) => Math.max(ns, doneNs), 0);
  }

  get usedSpaceBytes(): number {
    return this.usedBytes;
  }

  /** Whatever is on its way will be done, but nobody is left to be told: the process is gone, its machine runs. */
  abandonSyncs(): void {
    for (const sync of this.syncs) sync.abandoned = true;
  }

  /** Files with something durable, in path order. */
  durableFiles(): { readonly path: string; readonly bytes: number }[] {
    return durableFiles(this.names);
  }

  /** Flips a bit of what is durable of a file (bit 0 is the lowest of byte 0). False if it has no such bit. */
  flipBit(path: string, bit: number): boolean {
    const file = this.names.file(path);
    return file !== null && this.flip(file, bit, -1);
  }

  /** From now on no sync completes and no read succeeds, until `release`. */
  stall(): void {
    if (this.standsStill) return;
    this.standsStill = true;
    this.host.onFault('stall', '', 0, 0, -1);
  }

  /** Reads fail while this is so: a member that starts must wait. */
  get stalled(): boolean {
    return this.standsStill;
  }

  /** Ends a stall. What waited completes now, in order, or with what was to complete last before the stall. */
  release(): void {
    if (!this.standsStill) return;
    this.standsStill = false;
    const lastNs = Math.max(this.busyUntilNs, this.host.nowNs());
    for (const sync of this.syncs) {
      sync.moved = true;
      sync.doneNs = lastNs;
      this.host.scheduleCompletion(sync.id, lastNs);
    }
    this.host.onFault('stall ended', '', 0, 0, -1);
  }

  /** Exchanges all files with another disk, as when two disks are put into each other's machines. Both members must be down. */
  swapWith(other: VirtualDisk): void {
    assert(this.syncs.length === 0 && other.syncs.length === 0, 'swap of disks with syncs under way');
    [this.names, other.names] = [other.names, this.names];
    [this.usedBytes, other.usedBytes] = [other.usedBytes, this.usedBytes];
    for (const disk of [this, other]) disk.fault('swapped', '', 0, disk.usedBytes);
  }

  /** Removes all, as a new disk in the old one's place. The member must be down. */
  wipe(): void {
    assert(this.syncs.length === 0, 'wipe of a disk with syncs under way');
    this.fault('wiped', '', 0, this.usedBytes);
    this.names = new Namespace();
    this.usedBytes = 0;
  }

  read(path: string, offsetBytes: number, lengthBytes: number): Uint8Array {
    if (this.faults.readError || this.standsStill) {
      const fault = this.standsStill ? 'read of a stalled disk' : 'read error';
      this.fault(fault, path, offsetBytes, lengthBytes);
      throw new DiskError('EIO', path, 'read');
    }
    const file = this.names.file(path);
    if (file === null) throw new DiskError('ENOENT', path, 'read');
    const { staleReadPer10k, mediaUnder } = this.faults;
    if (!isUnder(path, mediaUnder) || !this.chances.hits('stale read', staleReadPer10k))
      return file.read(offsetBytes, lengthBytes);
    const sectors = file.rememberedSectors(offsetBytes, lengthBytes);
    if (sectors.length === 0) return file.read(offsetBytes, lengthBytes);
    const sector = this.chances.of('stale read').pick(sectors);
    this.fault('stale read', path, sector * sectorBytes, sectorBytes);
    return file.readStale(offsetBytes, lengthBytes, sector);
  }

  /** Reads a whole file from the page cache for a checker: no fault applies. Null if it does not exist. */
  peek(path: string): Uint8Array | null {
    const file = this.names.file(path);
    return file === null ? null : file.read(0, file.size);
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
    if (file === null) throw new AssertionError(`no file ${path}`);
    return file;
  }

  /** Whether a crash now could lose bytes of this file. */
  isUnsynced(path: string): boolean {
    const file = this.names.file(path);
    return file !== null && (file.hasUnsynced() || this.syncs.some((sync) => sync.file === file));
  }

  /** Whether a crash now could lose anything. */
  hasUnsynced(): boolean {
    return (
      this.syncs.length > 0 ||
      this.names.hasUnsynced() ||
      this.names.files().some((file) => file.hasUnsynced())
    );
  }

  /**
   * Power loss. 'keep': all that was written survives; 'drop': nothing that was not synced; 'tear': every file on its own,
   * a third of them whole, the others sector by sector, and every name; 'random' draws one of them. Syncs on their way never complete. Afterwards the cache holds
   * what the platter holds.
   */
  crash(random: Random, mode: CrashMode): CrashOutcome {
    const outcome = mode === 'random' ? drawMode(random) : mode;
    for (const sync of this.syncs.reverse()) {
      if (!sync.hardened) sync.file?.returnDirty(sync.ranges);
      this.names.returnPending(sync.changes);
    }
    this.syncs = [];
    this.hidesLoss = false;
    this.hasLied = false;
    const files = crashFiles(this.names, outcome, random);
    const keepName = (chance: Random) => outcome === 'keep' || (outcome === 'tear' && chance.below(2) === 1);
    const nameCounts = this.names.crash(keepName, random);
    this.usedBytes = this.names.files().reduce((sum, file) => sum + file.size, 0);
    return {
      mode: outcome,
      keptSectors: files.reduce((sum, { keptSectors }) => sum + keptSectors, 0),
      droppedSectors: files.reduce((sum, { droppedSectors }) => sum + droppedSectors, 0),
      tornFiles: files.filter(({ keptSectors, droppedSectors }) => keptSectors > 0 && droppedSectors > 0)
        .length,
      keptNames: nameCounts.kept,
      droppedNames: nameCounts.dropped,
      files,
    };
  }

  /** Takes less memory until it is used again. */
  settle(): void {
    for (const file of this.names.files()) file.settle();
  }

  /** A copy that shares no state, for another world. Syncs on their way are copied; the new host must schedule them. */
  clone(host: DiskHost, random: RandomStream): VirtualDisk {
    const copy = new VirtualDisk(host, this.latency, random);
    Object.assign(copy.faults, this.faults);
    const copyNode = nodeCopier();
    copy.names = this.names.clone(copyNode);
    copy.syncs = this.syncs.map((sync) => copySync(sync, copyNode));
    copy.nextSyncId = this.nextSyncId;
    copy.usedBytes = this.usedBytes;
    copy.standsStill = this.standsStill;
    copy.hidesLoss = this.hidesLoss;
    copy.hasLied = this.hasLied;
    copy.hits = this.hits;
    return copy;
  }
}

/** A sync between its submission and its completion, with what it promised to make durable. */
interface PendingSync {
  readonly id: number;
  readonly token: Token;
  readonly path: string;
  /** What is synced: the file or the directory. */
  readonly target: VirtualFile | VirtualDirectory;
  /** When it is done. */
  doneNs: number;
  /** Null for a directory. */
  readonly file: VirtualFile | null;
  readonly ranges: Ranges;
  readonly size: number;
  readonly changes: readonly NameChange[];
  readonly writeError: DiskErrorCode | null;
  /** It had to be made durable before its time. */
  hardened: boolean;
  /** Whoever asked for it is gone: it is done, and nobody is told. */
  abandoned: boolean;
  /** It was scheduled a second time, after a stall: completions may come out of turn, and are void then. */
  moved: boolean;
}

/** Of another world's disk, whose files `copyNode` copies. */
function copySync(sync: PendingSync, copyNode: CopyNode): PendingSync {
  return {
    ...sync,
    target: copyNode(sync.target),
    file: sync.file === null ? null : (copyNode(sync.file) as VirtualFile),
    ranges: [...sync.ranges],
    changes: sync.changes.map((change) => copyChange(change, copyNode)),
  };
}

export interface SyncCompletion {
  readonly token: Token;
  readonly error: DiskErrorCode | null;
}

/** What a crash did to what had not been synced. */
export interface CrashOutcome {
  /** 'random' is replaced by what was drawn. */
  readonly mode: CrashMode;
  readonly keptSectors: number;
  readonly droppedSectors: number;
  /** Files of which some un-synced sectors were kept and others lost. */
  readonly tornFiles: number;
  readonly keptNames: number;
  readonly droppedNames: number;
  /** Files that had un-synced sectors, in path order. */
  readonly files: readonly FileOutcome[];
}

interface FileOutcome {
  readonly path: string;
  readonly keptSectors: number;
  readonly droppedSectors: number;
}

/** `member/snap/db: kept 3, lost 2; 1 name lost`; empty if all was synced. */
export function crashWords({ files, keptNames, droppedNames }: CrashOutcome): string {
  const counts = (kept: number, dropped: number): string =>
    [...(kept > 0 ? [`kept ${kept}`] : []), ...(dropped > 0 ? [`lost ${dropped}`] : [])].join(', ');
  const parts = files.map((each) => `${each.path}: ${counts(each.keptSectors, each.droppedSectors)}`);
  if (keptNames + droppedNames > 0) parts.push(`names: ${counts(keptNames, droppedNames)}`);
  return parts.join('; ');
}

/**
 * What a power loss does to the bytes of files, each in its turn; `mode` is not 'random' any more. Returns those that had something
 * un-synced, in path order.
 */
function crashFiles(names: Namespace, mode: CrashMode, random: Random): FileOutcome[] {
  const outcomes: FileOutcome[] = [];
  for (const file of names.files()) {
    const counts = { kept: 0, dropped: 0 };
    if (mode === 'keep') file.crashKeeping(counts);
    else if (mode === 'drop') file.crashDropping(counts);
    else tearFile(file, random, counts);
    const { kept: keptSectors, dropped: droppedSectors } = counts;
    if (keptSectors + droppedSectors > 0) {
      outcomes.push({ path: names.pathOf(file), keptSectors, droppedSectors });
    }
  }
  return outcomes.sort((a, b) => compareStrings(a.path, b.path));
}

/** The kernel writes back file by file: one may be as new as it was in memory, and the next one, written before it, old. */
function tearFile(file: VirtualFile, random: Random, counts: SectorCounts): void {
  const draw = file.hasUnsynced() ? random.below(6) : 0;
  if (draw === 0) file.crashKeeping(counts);
  else if (draw === 1) file.crashDropping(counts);
  else file.crashTearing(random, counts);
}

// Tearing finds the most; a crash that keeps or drops all is what most people imagine.
export function drawMode(random: Random): CrashMode {
  const draw = random.below(4);
  return draw === 0 ? 'keep' : draw === 1 ? 'drop' : 'tear';
}

/** The chances of a disk's faults: a stream per fault, made when the fault is first on, so that none shifts another. */
class FaultStreams {
  private readonly random: RandomStream;
  private readonly streams = new Map<string, RandomStream>();

  constructor(random: RandomStream) {
    this.random = random;
  }

  of(fault: string): RandomStream {
    let stream = this.streams.get(fault);
    if (stream === undefined) {
      stream = this.random.fork(`fault/${fault}`);
      this.streams.set(fault, stream);
    }
    return stream;
  }

  /** A chance of 0 draws nothing. */
  hits(fault: string, per10k: number): boolean {
    return per10k > 0 && this.of(fault).chance(per10k, 10_000);
  }
}

/** A place on the platter. */
interface Sector {
  readonly file: VirtualFile;
  readonly sector: number;
}

/** Picks a sector of the files' platters, each with the same chance; null if there are none. */
function anySector(files: readonly VirtualFile[], random: RandomStream): Sector | null {
  const counts = files.map((file) => Math.ceil(file.platterSize / sectorBytes));
  const total = counts.reduce((sum, count) => sum + count, 0);
  if (total === 0) return null;
  let place = random.below(total);
  for (const [i, file] of files.entries()) {
    const count = counts[i] as number;
    if (place < count) return { file, sector: place };
    place -= count;
  }
  return null;
}

/** Picks a bit of the files' platters; null if there is none. */
function anyBit(
  files: readonly VirtualFile[],
  random: RandomStream,
): { readonly file: VirtualFile; readonly bit: number } | null {
  const place = anySector(files, random);
  if (place === null) return null;
  const start = place.sector * sectorBytes;
  const byte = start + random.below(Math.min(sectorBytes, place.file.platterSize - start));
  return { file: place.file, bit: byte * 8 + random.below(8) };
}

/** Files in a folder or below it, in path order. */
function filesUnder(names: Namespace, folder: string): VirtualFile[] {
  const files = names.files();
  return folder === '' ? files : files.filter((file) => isUnder(names.pathOf(file), folder));
}

/** Files that have something durable and a path, in path order. */
function durableFiles(names: Namespace): { readonly path: string; readonly bytes: number }[] {
  return names
    .files()
    .map((file) => ({ path: names.pathOf(file), bytes: file.platterSize }))
    .filter(({ path, bytes }) => path !== '' && bytes > 0);
}

/** Makes a sync durable but for one sector, which goes elsewhere. Returns where from and where to, null if all went right. */
function hardenMisdirected(
  sync: PendingSync & { readonly file: VirtualFile },
  files: readonly VirtualFile[],
  random: RandomStream,
): { readonly from: Sector; readonly to: Sector } | null {
  const { file, ranges, size } = sync;
  const sectors = touchedSectors(ranges).filter((sector) => sector * sectorBytes < size);
  const victim = sectors[sectors.length === 0 ? 0 : random.below(sectors.length)];
  const before = victim === undefined ? null : file.platterSector(victim);
  file.harden(ranges, size);
  const to = anySector(files, random);
  if (victim === undefined || before === null || to === null) return null;
  if (to.file === file && to.sector === victim) return null;
  const bytes = file.platterSector(victim);
  file.setPlatterSector(victim, before);
  to.file.setPlatterSector(to.sector, bytes);
  return { from: { file, sector: victim }, to };
}

/** Flips one bit of the platter. False if it lies beyond the end. */
function flipPlatterBit(file: VirtualFile, bit: number): boolean {
  const at = Math.floor(bit / 8);
  if (at >= file.platterSize) return false;
  const sector = Math.floor(at / sectorBytes);
  const bytes = file.platterSector(sector);
  bytes[at % sectorBytes] = (bytes[at % sectorBytes] as number) ^ (1 << (bit % 8));
  file.setPlatterSector(sector, bytes);
  return true;
}
