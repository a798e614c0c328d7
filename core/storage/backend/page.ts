/**
 * The bytes of a database file, as bbolt writes them: little-endian structures in pages of 4096 bytes.
 *
 *     page 0, 1     the two metas: each names the root page of one transaction's state (see `Database`)
 *     page 2 on     branches and leaves of B+trees, in any order. One that is too large goes on in the pages after it (overflow)
 *
 * The root tree holds buckets. A bucket's value is a header with the root page of a tree of its own; a small one has its only
 * leaf right there, after the header (inline).
 *
 * bbolt checks its metas, but not its pages: a changed bit in a key or a value would pass for data. What follows a page's last element
 * means nothing to bbolt, so a page that is written here ends with a mark and the CRC-32C of all before it (a seal). A page that bbolt
 * has written has no seal, and is checked without it: see page_check.ts.
 */
import {
  readUint16,
  readUint32,
  readUint64,
  writeUint16,
  writeUint32,
  writeUint64,
} from '../../base/bytes.ts';
import { crc32c, crc32cOfZeros } from '../../base/crc32c.ts';

// --- page headers

/** Header: id u64, flags u16, count u16, overflow u32. */
export const pageHeaderBytes = 16;

/** What a page is, in its header's flags. */
export const PageFlag = { branch: 0x01, leaf: 0x02, meta: 0x04, freelist: 0x10 } as const;

interface PageHeader {
  readonly id: number;
  readonly flags: number;
  /** Number of elements. */
  readonly count: number;
  /** Pages that follow this one and belong to it. */
  readonly overflow: number;
}

export function readPageHeader(bytes: Uint8Array, at = 0): PageHeader {
  return {
    id: readUint64(bytes, at),
    flags: readUint16(bytes, at + 8),
    count: readUint16(bytes, at + 10),
    overflow: readUint32(bytes, at + 12),
  };
}

export function writePageHeader(bytes: Uint8Array, header: PageHeader): void {
  writeUint64(bytes, 0, header.id);
  writeUint16(bytes, 8, header.flags);
  writeUint16(bytes, 10, header.count);
  writeUint32(bytes, 12, header.overflow);
}

// --- metas

const magic = 0xed0cdaed;
const version = 2;

/** The checksum covers the fields before it; it follows them. */
const checkedBytes = 56;
const checksumAt = pageHeaderBytes + checkedBytes;
const metaEnd = checksumAt + 8;

/** Page numbers 0 and 1 hold the metas. */
export const firstDataPage = 2;

/** What a transaction leaves behind: the way to everything else in the file. */
export interface Meta {
  readonly pageBytes: number;
  /** Root page of the bucket of buckets. */
  readonly root: number;
  /** The root bucket's sequence number. */
  readonly sequence: number;
  /** Page of the stored list of free pages; null if it is not stored, as in etcd, and found by walking the tree. */
  readonly freelist: number | null;
  /** One above the highest page ever allocated. */
  readonly highWater: number;
  readonly txid: number;
}

/** The slot that a transaction's meta is written to, so that its predecessor's stays. */
export function metaSlot(txid: number): number {
  return txid % 2;
}

/** The whole page, `pageBytes` long, for the slot of its transaction. */
export function encodeMetaPage(meta: Meta): Uint8Array {
  const bytes = new Uint8Array(meta.pageBytes);
  const at = pageHeaderBytes;
  writePageHeader(bytes, { id: metaSlot(meta.txid), flags: PageFlag.meta, count: 0, overflow: 0 });
  writeUint32(bytes, at, magic);
  writeUint32(bytes, at + 4, version);
  writeUint32(bytes, at + 8, meta.pageBytes);
  writeUint64(bytes, at + 16, meta.root);
  writeUint64(bytes, at + 24, meta.sequence);
  if (meta.freelist === null) bytes.fill(0xff, at + 32, at + 40);
  else writeUint64(bytes, at + 32, meta.freelist);
  writeUint64(bytes, at + 40, meta.highWater);
  writeUint64(bytes, at + 48, meta.txid);
  const checksum = fnv1a64(bytes, at, checksumAt);
  writeUint32(bytes, checksumAt, Number(checksum & 0xffffffffn));
  writeUint32(bytes, checksumAt + 4, Number(checksum >> 32n));
  return bytes;
}

/** The meta in the page that starts at `start`; null if there is none or its checksum is wrong. */
export function decodeMeta(bytes: Uint8Array, start: number): Meta | null {
  if (start + metaEnd > bytes.length) return null;
  const page = bytes.subarray(start, start + metaEnd);
  const at = pageHeaderBytes;
  if (readUint32(page, at) !== magic || readUint32(page, at + 4) !== version) return null;
  const stored = BigInt(readUint32(page, checksumAt)) | (BigInt(readUint32(page, checksumAt + 4)) << 32n);
  if (stored !== fnv1a64(page, at, checksumAt)) return null;
  const none = page.subarray(at + 32, at + 40).every((byte) => byte === 0xff);
  return {
    pageBytes: readUint32(page, at + 8),
    root: readUint64(page, at + 16),
    sequence: readUint64(page, at + 24),
    freelist: none ? null : readUint64(page, at + 32),
    highWater: readUint64(page, at + 40),
    txid: readUint64(page, at + 48),
  };
}

const pageBytesMin = 1024;
const pageBytesMax = 65536;

/** Of the two metas the valid one with the higher transaction id. Throws BackendError if neither is valid. */
export function newestMeta(bytes: Uint8Array): Meta {
  let best = wellPlaced(decodeMeta(bytes, 0), 0, bytes);
  // Where the second meta is depends on the page size, which a damaged first one does not tell.
  for (let size = pageBytesMin; size <= pageBytesMax; size *= 2) {
    const meta = wellPlaced(decodeMeta(bytes, size), size, bytes);
    if (meta === null || meta.pageBytes !== size) continue;
    if (best === null || meta.txid > best.txid) best = meta;
  }
  if (best === null) {
    throw new BackendError('noValidMeta', -1, 'a meta page', `none in ${bytes.length} bytes`);
  }
  return best;
}

/** Null if the page's header is not a meta's, or is another slot's: a write that went astray. */
function wellPlaced(meta: Meta | null, start: number, bytes: Uint8Array): Meta | null {
  if (meta === null) return null;
  const { id, flags } = readPageHeader(bytes, start);
  return id === start / meta.pageBytes && flags === PageFlag.meta ? meta : null;
}

/** The offset basis 0xcbf29ce484222325 and the prime 2^40 + 0x1b3 in 32-bit halves. */
const basisHigh = 0xcbf29ce4;
const basisLow = 0x84222325;
const primeLow = 0x1b3;
const primeHighShift = 8;
const twoTo32 = 0x1_0000_0000;

/**
 * FNV-1a with 64 bits over bytes[start, end): the checksum of bbolt's meta pages. In two halves, because a BigInt per byte took
 * a tenth of a commit.
 */
export function fnv1a64(bytes: Uint8Array, start: number, end: number): bigint {
  let high = basisHigh;
  let low = basisLow;
  for (let at = start; at < end; at++) {
    low = (low ^ (bytes[at] as number)) >>> 0;
    // Below 2^41, so exact; what is above 2^32 is carried.
    const product = low * primeLow;
    high = (Math.imul(high, primeLow) + (low << primeHighShift) + Math.floor(product / twoTo32)) >>> 0;
    low = product >>> 0;
  }
  return (BigInt(high) << 32n) | BigInt(low);
}

// --- seals

export const sealBytes = 8;
const mark = 0x6c616573;

/** `bytes`: the page with its overflow, whose last `sealBytes` are free; from `used` on up to these it is zero. */
export function seal(bytes: Uint8Array, used: number): void {
  const at = bytes.length - sealBytes;
  writeUint32(bytes, at, mark);
  writeUint32(bytes, at + 4, crc32cOfZeros(crc32c(0, bytes, 0, used), at - used));
}

export function isSealed(bytes: Uint8Array): boolean {
  return readUint32(bytes, bytes.length - sealBytes) === mark;
}

/** Whether a sealed page is as it was written. */
export function isIntact(bytes: Uint8Array): boolean {
  const at = bytes.length - sealBytes;
  return readUint32(bytes, at + 4) === crc32c(0, bytes, 0, at);
}

// --- errors

type BackendErrorKind =
  /** Neither meta page is valid: no database, or both metas are damaged. */
  | 'noValidMeta'
  /** A page that the tree reaches does not look like what bbolt writes, or lies outside of the file. */
  | 'corruptPage'
  /** A page is reached twice. */
  | 'doubleUse'
  /** The members that wrote it were of a later version, whose entries nobody here understands. */
  | 'newerVersion';

/** A database file that can't be trusted. Names the file if it is known, the page, what was expected and what was found. */
export class BackendError extends Error {
  override readonly name = 'BackendError';
  readonly kind: BackendErrorKind;
  /** Page number in the file; -1 if the error is about the whole file. */
  readonly pageId: number;
  private readonly expected: string;
  private readonly found: string;

  constructor(kind: BackendErrorKind, pageId: number, expected: string, found: string, path = '') {
    const places = [pageId < 0 ? '' : ` in page ${pageId}`, path === '' ? '' : ` of ${path}`];
    super(`backend: ${kind}${places.join('')}: expected ${expected}, found ${found}`);
    this.kind = kind;
    this.pageId = pageId;
    this.expected = expected;
    this.found = found;
  }

  /** The same with the name of the file, which the reader of a page does not know. */
  of(path: string): BackendError {
    return new BackendError(this.kind, this.pageId, this.expected, this.found, path);
  }
}
