/**
 * What is on a disk, twice: as reads see it (the page cache), and as a power loss leaves it (the platter).
 *
 *     write "abc" to f       cache f = abc     platter -           dirty 0..3
 *     sync f                 cache f = abc     platter f = abc     f has no durable name yet
 *     syncDirectory          a power loss now leaves f = abc
 *     write "x" at 0         cache f = xbc     platter f = abc     a power loss leaves abc, or xbc if its sector was kept
 *
 * Bytes become durable by the sync of their file, names by that of their directory. What differs is remembered: of files as dirty ranges, of
 * names as changes in their order.
 */
import { assert } from '../../../core/base/assert.ts';
import { compareStrings } from '../../../core/base/bytes.ts';
import { sectorBytes } from '../../../core/limits.ts';
import type { BytesOnDemand, DiskErrorCode, Random } from '../../../core/ports.ts';

const nothing = new Uint8Array(0);
const capacityMin = 1024;

/** As a database's pages are mostly; some runs have smaller ones. */
const blockBytesMax = 4096;

/** What covers whole blocks from `start` on, and has not been made. */
interface Unmade {
  readonly start: number;
  readonly written: BytesOnDemand;
}

/**
 * The bytes of one side of a file. What was written as bytes on demand, in whole blocks, stays so until somebody reads any byte of this
 * side; it can be replaced, and copied to the other side, without ever being made.
 */
class Content {
  private made: Uint8Array = nothing;
  /** By where each block begins. */
  private readonly unmade = new Map<number, Unmade>();
  private blockBytes = blockBytesMax;

  get isMade(): boolean {
    return this.unmade.size === 0;
  }

  /** All the bytes, and zeros after them, at least up to `end`: to be read, and to be changed. */
  upTo(end: number): Uint8Array {
    if (end > this.made.length) this.made = grown(this.made, end);
    if (this.unmade.size > 0) this.make();
    return this.made;
  }

  private make(): void {
    let from: Unmade | null = null;
    let bytes: Uint8Array = nothing;
    for (const [at, each] of this.unmade) {
      if (each !== from) bytes = each.written.bytes();
      from = each;
      const end = at + this.blockBytes;
      if (end > this.made.length) this.made = grown(this.made, end);
      this.made.set(bytes.subarray(at - each.start, end - each.start), at);
    }
    this.unmade.clear();
  }

  private useBlocksOf(bytes: number): void {
    if (bytes === this.blockBytes) return;
    this.make();
    this.blockBytes = bytes;
  }

  write(start: number, written: Uint8Array | BytesOnDemand): void {
    const end = start + written.length;
    if (written instanceof Uint8Array) {
      this.upTo(end).set(written, start);
      return;
    }
    let { blockBytes } = this;
    while (start % blockBytes !== 0 || end % blockBytes !== 0) blockBytes /= 2;
    if (blockBytes < sectorBytes) return this.write(start, written.bytes());
    this.useBlocksOf(blockBytes);
    const unmade = { start, written };
    for (let at = start; at < end; at += blockBytes) this.unmade.set(at, unmade);
  }

  /** Takes over the bytes [start, end) of the file's other side. */
  copy(from: Content, start: number, end: number): void {
    let at = start;
    if (!from.isMade) {
      const { blockBytes } = from;
      this.useBlocksOf(blockBytes);
      for (; at + blockBytes <= end; at += blockBytes) {
        const unmade = from.unmade.get(at);
        if (unmade === undefined) break;
        this.unmade.set(at, unmade);
      }
    }
    if (at < end) this.upTo(end).set(from.upTo(end).subarray(at, end), at);
  }

  clone(): Content {
    const copy = new Content();
    copy.made = this.made.slice();
    copy.blockBytes = this.blockBytes;
    for (const [at, unmade] of this.unmade) copy.unmade.set(at, unmade);
    return copy;
  }
}

export interface SectorCounts {
  kept: number;
  dropped: number;
}

/**
 * One file, twice: `cache` is what reads see, `platter` what a crash leaves. Both are zero beyond their sizes. What differs
 * between them is covered by the dirty ranges, unless a failed sync gave those up.
 */
export class VirtualFile {
  readonly kind = 'file';
  size = 0;
  platterSize = 0;
  /** An error of an earlier write, reported by the next sync. */
  writeError: DiskErrorCode | null = null;
  private cache = new Content();
  private platter = new Content();
  /** While nobody uses the file there is no platter but these sectors, where it differs from the cache. */
  private apart: ReadonlyMap<number, Uint8Array> | null = null;
  private dirty: Ranges = [];
  /** Sectors as they were before the last sync that covered them; filled only while stale reads are wanted. */
  private older = new Map<number, Uint8Array>();

  write(offset: number, written: Uint8Array | BytesOnDemand): void {
    if (written.length === 0) return;
    this.part();
    const end = offset + written.length;
    this.cache.write(offset, written);
    // A gap is written as zeros: the platter may hold older bytes there that an un-synced truncate has not reached.
    const start = offset > this.size ? this.size : offset;
    // Mostly it is the only one since the last sync: a literal has room for it, an empty array that is pushed to makes room for 17 numbers.
    if (this.dirty.length === 0) this.dirty = [start, end];
    else addRange(this.dirty, start, end);
    if (end > this.size) this.size = end;
  }

  truncate(size: number): void {
    this.part();
    if (size < this.size) this.cache.upTo(this.size).fill(0, size, this.size);
    else addRange(this.dirty, this.size, size);
    this.size = size;
  }

  read(offset: number, length: number): Uint8Array {
    const bytes = this.cache.upTo(this.size);
    return bytes.slice(Math.min(offset, this.size), Math.min(offset + length, this.size));
  }

  hasUnsynced(): boolean {
    return this.dirty.length > 0 || this.size !== this.platterSize;
  }

  /** Hands the dirty ranges over to a sync. */
  takeDirty(): Ranges {
    const taken = this.dirty;
    this.dirty = [];
    return taken;
  }

  /** A sync that covered these ranges did not happen: they are un-synced again. */
  returnDirty(ranges: Ranges): void {
    this.dirty = [...ranges, ...this.dirty];
  }

  /** Makes the ranges durable, and the size the file had when their sync was submitted. */
  harden(ranges: Ranges, size: number): void {
    this.part();
    for (let i = 0; i < ranges.length; i += 2) {
      const start = ranges[i] as number;
      const end = Math.min(ranges[i + 1] as number, size);
      if (start < end) this.platter.copy(this.cache, start, end);
    }
    this.setPlatterSize(size);
  }

  private setPlatterSize(size: number): void {
    if (size < this.platterSize) this.platter.upTo(this.platterSize).fill(0, size, this.platterSize);
    this.platterSize = size;
  }

  /** Keeps what the platter holds where these ranges are about to go. */
  remember(ranges: Ranges): void {
    for (const sector of touchedSectors(ranges)) this.older.set(sector, this.platterSector(sector));
  }

  /** Sectors of this part of the file that can be read as they were before, ascending. */
  rememberedSectors(offset: number, length: number): number[] {
    const end = Math.min(offset + length, this.size);
    const inside = [...this.older.keys()].filter(
      (at) => at * sectorBytes < end && (at + 1) * sectorBytes > offset,
    );
    return inside.sort((a, b) => a - b);
  }

  /** As `read`, but with an older sector in it. */
  readStale(offset: number, length: number, sector: number): Uint8Array {
    const bytes = this.read(offset, length);
    const older = this.older.get(sector) as Uint8Array;
    const start = sector * sectorBytes;
    for (let i = Math.max(start, offset); i < Math.min(start + sectorBytes, offset + bytes.length); i++) {
      bytes[i - offset] = older[i - start] as number;
    }
    return bytes;
  }

  /** A copy of one sector of the platter, zero beyond its end. */
  platterSector(sector: number): Uint8Array {
    this.part();
    const bytes = new Uint8Array(sectorBytes);
    const start = sector * sectorBytes;
    const end = Math.max(start, Math.min(start + sectorBytes, this.platterSize));
    bytes.set(this.platter.upTo(this.platterSize).subarray(start, end));
    return bytes;
  }

  /** Writes one sector of the platter behind the cache's back, as far as the platter's size goes. */
  setPlatterSector(sector: number, bytes: Uint8Array): void {
    this.part();
    const start = sector * sectorBytes;
    const end = Math.min(start + sectorBytes, this.platterSize);
    if (start < end) this.platter.upTo(end).set(bytes.subarray(0, end - start), start);
  }

  isDirty(sector: number): boolean {
    return rangesTouch(this.dirty, sector);
  }

  /** Reads will see what the platter holds. Not for sectors that are yet to be synced. */
  evict(sector: number): void {
    this.part();
    const start = sector * sectorBytes;
    const end = Math.min(start + sectorBytes, this.size);
    if (start < end) this.cache.upTo(end).set(this.platterSector(sector).subarray(0, end - start), start);
  }

  /** Power loss that keeps every un-synced byte. */
  crashKeeping(counts: SectorCounts): void {
    counts.kept += touchedSectors(this.dirty).length;
    this.harden(this.dirty, this.size);
    this.reload();
  }

  /** Power loss that drops every un-synced byte. */
  crashDropping(counts: SectorCounts): void {
    counts.dropped += touchedSectors(this.dirty).length;
    this.reload();
  }

  /** Power loss that keeps or loses each un-synced sector on its own, and the size. Returns whether it kept and lost. */
  crashTearing(random: Random, counts: SectorCounts): boolean {
    this.part();
    const sectors = touchedSectors(this.dirty);
    const size = this.tornSize(random, sectors);
    const cache = this.cache.upTo(size);
    const platter = this.platter.upTo(size);
    let kept = 0;
    for (const sector of sectors) {
      if (random.below(2) === 0) continue;
      kept++;
      const start = sector * sectorBytes;
      const end = Math.min(start + sectorBytes, size);
      if (start < end) platter.set(cache.subarray(start, end), start);
    }
    counts.kept += kept;
    counts.dropped += sectors.length - kept;
    this.setPlatterSize(size);
    this.reload();
    return kept > 0 && kept < sectors.length;
  }

  /** A size change is lost, kept, or (growing) got as far as some un-synced sector: file systems write it with the pages. */
  private tornSize(random: Random, sectors: readonly number[]): number {
    if (this.size === this.platterSize) return this.size;
    const grew = this.size > this.platterSize && sectors.length > 0;
    const choice = random.below(grew ? 3 : 2);
    if (choice === 0) return this.platterSize;
    if (choice === 1) return this.size;
    const sector = sectors[random.below(sectors.length)] as number;
    return Math.max(this.platterSize, Math.min(this.size, (sector + 1) * sectorBytes));
  }

  private reload(): void {
    this.part();
    this.dirty = [];
    this.writeError = null;
    this.size = this.platterSize;
    this.cache = this.platter.clone();
  }

  /** Keeps one copy of what both sides have, for as long as nobody uses the file. */
  settle(): void {
    // Both sides have what is not made in common.
    if (this.apart !== null || !this.cache.isMade || !this.platter.isMade) return;
    const cache = this.cache.upTo(this.platterSize);
    const platter = this.platter.upTo(this.platterSize);
    const apart = new Map<number, Uint8Array>();
    for (let start = 0; start < this.platterSize; start += sectorBytes) {
      if (isEqualSector(cache, platter, start)) continue;
      const sector = start / sectorBytes;
      apart.set(sector, this.platterSector(sector));
      // Then two copies are as good.
      if (apart.size * apartShare > this.platterSize / sectorBytes) return;
    }
    this.apart = apart;
    this.platter = new Content();
  }

  /** Before the platter is read or either side changes: two copies again. */
  private part(): void {
    const { apart } = this;
    if (apart === null) return;
    this.apart = null;
    this.platter = this.cache.clone();
    this.platter.upTo(this.platterSize).fill(0, this.platterSize);
    for (const [sector, bytes] of apart) this.setPlatterSector(sector, bytes);
  }

  clone(): VirtualFile {
    this.part();
    const copy = new VirtualFile();
    copy.size = this.size;
    copy.platterSize = this.platterSize;
    copy.writeError = this.writeError;
    copy.cache = this.cache.clone();
    copy.platter = this.platter.clone();
    copy.dirty = [...this.dirty];
    copy.older = new Map(this.older);
    return copy;
  }
}

/** One sector in so many may differ. */
const apartShare = 8;

function isEqualSector(a: Uint8Array, b: Uint8Array, start: number): boolean {
  for (let i = start; i < start + sectorBytes; i++) if ((a[i] ?? 0) !== (b[i] ?? 0)) return false;
  return true;
}

function grown(bytes: Uint8Array, needed: number): Uint8Array {
  const larger = new Uint8Array(Math.max(needed, bytes.length * 2, capacityMin));
  larger.set(bytes);
  return larger;
}

/**
 * Byte ranges in the order they were written, flat: [start, end, start, end, ...]. Appending to the last one extends it, so a
 * file that only grows has one range however many writes it got.
 */
export type Ranges = number[];

function addRange(ranges: Ranges, start: number, end: number): void {
  if (start >= end) return;
  const last = ranges.length - 2;
  if (last >= 0 && start <= (ranges[last + 1] as number) && end >= (ranges[last] as number)) {
    if (start < (ranges[last] as number)) ranges[last] = start;
    if (end > (ranges[last + 1] as number)) ranges[last + 1] = end;
    return;
  }
  ranges.push(start, end);
}

export function rangesBytes(ranges: Ranges): number {
  let bytes = 0;
  for (let i = 0; i < ranges.length; i += 2) bytes += (ranges[i + 1] as number) - (ranges[i] as number);
  return bytes;
}

/** Numbers of the sectors that the ranges touch, ascending, each once. */
export function touchedSectors(ranges: Ranges): number[] {
  const spans: [number, number][] = [];
  for (let i = 0; i < ranges.length; i += 2) {
    const start = ranges[i] as number;
    const end = ranges[i + 1] as number;
    spans.push([Math.floor(start / sectorBytes), Math.floor((end - 1) / sectorBytes)]);
  }
  spans.sort((a, b) => a[0] - b[0] || a[1] - b[1]);
  const sectors: number[] = [];
  let next = 0;
  for (const [first, last] of spans) {
    for (let sector = Math.max(first, next); sector <= last; sector++) sectors.push(sector);
    next = Math.max(next, last + 1);
  }
  return sectors;
}

export function rangesTouch(ranges: Ranges, sector: number): boolean {
  const start = sector * sectorBytes;
  for (let i = 0; i < ranges.length; i += 2) {
    if ((ranges[i] as number) < start + sectorBytes && (ranges[i + 1] as number) > start) return true;
  }
  return false;
}

type Node = VirtualFile | VirtualDirectory;

/** Names twice, as files have bytes twice: `live` is what lookups see, `durable` what a crash leaves. */
export class VirtualDirectory {
  readonly kind = 'directory';
  live = new Map<string, Node>();
  durable = new Map<string, Node>();
}

/** A change of names that no crash may split: a journal keeps all of a rename or nothing. */
export interface NameChange {
  readonly removeFrom: VirtualDirectory | null;
  readonly removeName: string;
  readonly addTo: VirtualDirectory | null;
  readonly addName: string;
  readonly node: Node;
}

/** The tree of directories and the name changes that no directory sync has covered yet, oldest first. */
export class Namespace {
  root = new VirtualDirectory();
  private pending: NameChange[] = [];
  // Paths of files found before; emptied when a name goes away.
  private readonly found = new Map<string, VirtualFile>();

  file(path: string): VirtualFile | null {
    const known = this.found.get(path);
    if (known !== undefined) return known;
    const node = this.lookup(path);
    if (node?.kind !== 'file') return null;
    this.found.set(path, node);
    return node;
  }

  directory(path: string): VirtualDirectory | null {
    const node = this.lookup(path);
    return node?.kind === 'directory' ? node : null;
  }

  private lookup(path: string): Node | null {
    if (path === '' || path === '.') return this.root;
    let node: Node | undefined = this.root;
    for (const part of path.split('/')) {
      if (node?.kind !== 'directory') return null;
      node = node.live.get(part);
    }
    return node ?? null;
  }

  private parent(path: string): VirtualDirectory {
    const slash = path.lastIndexOf('/');
    const directory = this.directory(slash < 0 ? '' : path.slice(0, slash));
    assert(directory !== null, `no directory for ${path}`);
    return directory;
  }

  add<Made extends Node>(path: string, node: Made): Made {
    const directory = this.parent(path);
    directory.live.set(lastPart(path), node);
    this.pending.push({
      removeFrom: null,
      removeName: '',
      addTo: directory,
      addName: lastPart(path),
      node,
    });
    return node;
  }

  rename(from: string, to: string): void {
    const source = this.parent(from);
    const target = this.parent(to);
    const node = source.live.get(lastPart(from));
    assert(node !== undefined, `rename of ${from}, which does not exist`);
    source.live.delete(lastPart(from));
    target.live.set(lastPart(to), node);
    this.pending.push({
      removeFrom: source,
      removeName: lastPart(from),
      addTo: target,
      addName: lastPart(to),
      node,
    });
    this.found.clear();
  }

  /** Returns what was removed, null if there was nothing. */
  remove(path: string): Node | null {
    const directory = this.parent(path);
    const node = directory.live.get(lastPart(path));
    if (node === undefined) return null;
    assert(node.kind === 'file' || node.live.size === 0, `remove of ${path}, a directory that is not empty`);
    directory.live.delete(lastPart(path));
    this.pending.push({
      removeFrom: directory,
      removeName: lastPart(path),
      addTo: null,
      addName: '',
      node,
    });
    this.found.clear();
    return node;
  }

  names(path: string): string[] {
    const directory = this.directory(path);
    return directory === null ? [] : [...directory.live.keys()].sort(compareStrings);
  }

  /** Hands the changes that touch a directory over to its sync. */
  takePending(directory: VirtualDirectory): NameChange[] {
    const touches = (change: NameChange) => change.removeFrom === directory || change.addTo === directory;
    const taken = this.pending.filter(touches);
    this.pending = this.pending.filter((change) => !touches(change));
    return taken;
  }

  /** A sync that covered these changes did not happen: they are un-synced again. */
  returnPending(changes: readonly NameChange[]): void {
    this.pending = [...changes, ...this.pending];
  }

  harden(changes: readonly NameChange[]): void {
    for (const { removeFrom, removeName, addTo, addName, node } of changes) {
      if (removeFrom?.durable.get(removeName) === node) removeFrom.durable.delete(removeName);
      addTo?.durable.set(addName, node);
    }
  }

  hasUnsynced(): boolean {
    return this.pending.length > 0;
  }

  /** Every file that a name leads to, before or after a crash, in path order; each once. */
  files(): VirtualFile[] {
    const seen = new Set<Node>();
    const files: VirtualFile[] = [];
    const visit = (directory: VirtualDirectory): void => {
      for (const names of [directory.live, directory.durable]) {
        for (const name of [...names.keys()].sort(compareStrings)) {
          const node = names.get(name) as Node;
          if (seen.has(node)) continue;
          seen.add(node);
          if (node.kind === 'file') files.push(node);
          else visit(node);
        }
      }
    };
    visit(this.root);
    for (const { node } of this.pending) {
      if (node.kind === 'file' && !seen.has(node)) files.push(node);
      seen.add(node);
    }
    return files;
  }

  /** The path that leads to a file now, else the one that a crash would bring back; '' if there is none. */
  pathOf(file: VirtualFile): string {
    const find = (directory: VirtualDirectory, names: 'live' | 'durable', above: string): string => {
      for (const [name, node] of directory[names]) {
        if (node === file) return above + name;
        const below = node.kind === 'directory' ? find(node, names, `${above}${name}/`) : '';
        if (below !== '') return below;
      }
      return '';
    };
    const live = find(this.root, 'live', '');
    return live === '' ? find(this.root, 'durable', '') : live;
  }

  /** Keeps each un-synced change for which `keep` says so; then names are what is durable. */
  crash(keep: (random: Random) => boolean, random: Random): { kept: number; dropped: number } {
    const kept = this.pending.filter(() => keep(random));
    const dropped = this.pending.length - kept.length;
    this.harden(kept);
    this.pending = [];
    this.found.clear();
    const reload = (directory: VirtualDirectory): void => {
      directory.live = new Map(directory.durable);
      for (const node of directory.live.values()) if (node.kind === 'directory') reload(node);
    };
    reload(this.root);
    return { kept: kept.length, dropped };
  }

  /** A copy of the tree, made with one `nodeCopier`. */
  clone(copyNode: CopyNode): Namespace {
    const made = new Namespace();
    made.root = copyNode(this.root) as VirtualDirectory;
    made.pending = this.pending.map((change) => copyChange(change, copyNode));
    return made;
  }
}

export type CopyNode = (node: Node) => Node;

/** Copies nodes with all below them, each node once however many names lead to it. */
export function nodeCopier(): CopyNode {
  const copies = new Map<Node, Node>();
  const copyNode = (node: Node): Node => {
    const known = copies.get(node);
    if (known !== undefined) return known;
    const copy = node.kind === 'file' ? node.clone() : new VirtualDirectory();
    copies.set(node, copy);
    if (node.kind === 'directory' && copy.kind === 'directory') {
      for (const [name, child] of node.live) copy.live.set(name, copyNode(child));
      for (const [name, child] of node.durable) copy.durable.set(name, copyNode(child));
    }
    return copy;
  };
  return copyNode;
}

export function copyChange(change: NameChange, copyNode: CopyNode): NameChange {
  const { removeFrom, addTo } = change;
  return {
    ...change,
    removeFrom: removeFrom === null ? null : (copyNode(removeFrom) as VirtualDirectory),
    addTo: addTo === null ? null : (copyNode(addTo) as VirtualDirectory),
    node: copyNode(change.node),
  };
}

function lastPart(path: string): string {
  return path.slice(path.lastIndexOf('/') + 1);
}
