/**
 * bbolt's file format: little-endian structures in pages of (usually) 4096 bytes.
 *
 *     pages 0, 1   meta pages. Each points to the root page of one transaction's state (see `Database`)
 *     pages 2...   B+tree branches and leaves, in any order. A large node continues in overflow pages
 *
 * The root tree holds buckets. A bucket's value is a header that points to the root page of its own tree. A
 * small bucket is stored inline, with its single leaf directly after the header.
 *
 * bbolt checksums only its meta pages, so a flipped bit in a key or value goes undetected. bbolt ignores the
 * bytes after a page's last element, so detcd ends each page with a "seal": a marker and the CRC-32C of the
 * page. Pages written by bbolt have no seal and get only structural checks (see page_check.ts).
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

/** The page types stored in the header's flags. */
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

// --- Meta pages

const magic = 0xed0cdaed;
const version = 2;

/** The number of bytes of a meta that its checksum covers. The checksum is stored directly after them. */
const checkedBytes = 56;
const checksumAt = pageHeaderBytes + checkedBytes;
const metaEnd = checksumAt + 8;

/** Page numbers 0 and 1 hold the metas. */
export const firstDataPage = 2;

/** A meta page: the entry point to the state committed by one transaction. */
export interface Meta {
  readonly pageBytes: number;
  /** Root page of the root bucket. */
  readonly root: number;
  /** The root bucket's sequence number. */
  readonly sequence: number;
  /**
   * The page of the stored freelist. Null if it is not stored, as in etcd, and must be rebuilt by walking the
   * tree.
   */
  readonly freelist: number | null;
  /** One above the highest page ever allocated. */
  readonly highWater: number;
  readonly txid: number;
}

/** The meta page (0 or 1) of a transaction. Alternating preserves the previous transaction's meta. */
export function metaSlot(txid: number): number {
  return txid % 2;
}

/** Encodes a full meta page for the slot of its transaction. */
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

/** Returns the valid meta with the higher transaction id. Throws BackendError if neither is valid. */
export function newestMeta(bytes: Uint8Array): Meta {
  let best = wellPlaced(decodeMeta(bytes, 0), 0, bytes);
  // The second meta's offset is the page size, which is unknown if the first meta is corrupt. Try all sizes.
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

/**
 * Returns `meta`, or null if its page header does not belong at this offset, which indicates a misdirected
 * write.
 */
function wellPlaced(meta: Meta | null, start: number, bytes: Uint8Array): Meta | null {
  if (meta === null) return null;
  const { id, flags } = readPageHeader(bytes, start);
  return id === start / meta.pageBytes && flags === PageFlag.meta ? meta : null;
}

/** The FNV-1a offset basis 0xcbf29ce484222325 and prime 2^40 + 0x1b3, split for 32-bit arithmetic. */
const basisHigh = 0xcbf29ce4;
const basisLow = 0x84222325;
const primeLow = 0x1b3;
const primeHighShift = 8;
const twoTo32 = 0x1_0000_0000;

/**
 * 64-bit FNV-1a over bytes[start, end), the checksum of bbolt's meta pages. It uses two 32-bit halves,
 * because BigInt arithmetic would take a tenth of a commit's time.
 */
export function fnv1a64(bytes: Uint8Array, start: number, end: number): bigint {
  let high = basisHigh;
  let low = basisLow;
  for (let at = start; at < end; at++) {
    low = (low ^ (bytes[at] as number)) >>> 0;
    // The product is below 2^41 and therefore exact. Bits above 2^32 carry into the high half.
    const product = low * primeLow;
    high = (Math.imul(high, primeLow) + (low << primeHighShift) + Math.floor(product / twoTo32)) >>> 0;
    low = product >>> 0;
  }
  return (BigInt(high) << 32n) | BigInt(low);
}

// --- seals (page checksums)

export const sealBytes = 8;
const mark = 0x6c616573;

/**
 * Writes the page's seal (a marker and a checksum) into the last `sealBytes` of the page, including its
 * overflow pages. The bytes from `used` up to the seal must be zero.
 */
export function seal(bytes: Uint8Array, used: number): void {
  const at = bytes.length - sealBytes;
  writeUint32(bytes, at, mark);
  writeUint32(bytes, at + 4, crc32cOfZeros(crc32c(0, bytes, 0, used), at - used));
}

export function isSealed(bytes: Uint8Array): boolean {
  return readUint32(bytes, bytes.length - sealBytes) === mark;
}

/** Whether a sealed page matches its checksum. */
export function isIntact(bytes: Uint8Array): boolean {
  const at = bytes.length - sealBytes;
  return readUint32(bytes, at + 4) === crc32c(0, bytes, 0, at);
}

// --- errors

type BackendErrorKind =
  /** Neither meta page is valid: the file is not a database, or both are corrupt. */
  | 'noValidMeta'
  /** A reachable page is malformed or lies outside the file. */
  | 'corruptPage'
  /** A page is referenced twice. */
  | 'doubleUse'
  /** The database was written by a newer etcd version, whose entries detcd cannot apply. */
  | 'newerVersion';

/**
 * A corrupt or unsupported database file. The message has the path (if known), the page, and what was
 * expected and found.
 */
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

  /** Returns a copy of this error with the file's path added. */
  of(path: string): BackendError {
    return new BackendError(this.kind, this.pageId, this.expected, this.found, path);
  }
}
