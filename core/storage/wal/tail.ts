/**
 * Distinguishes a torn write at the end of the WAL from corruption of synced data.
 *
 * A disk writes 512-byte sectors atomically and in any order. The WAL is append-only, so a sector lost in a
 * crash is either zero after the synced part or beyond the end of the file. Here 328 bytes are synced, and
 * the power fails while a record is written to bytes 328 to 1359:
 *
 *     lost                 found                         action
 *     bytes 328 to 511     no length at 328              the log ends at 328: truncate the rest
 *     bytes 512 to 1023    a record with a zero sector   torn: truncate at 328, keep a .broken copy
 *     bytes 1024 to 1359   a truncated record            torn: same as above
 *     one flipped bit      bad CRC, no zero sector       corrupt: refuse to open
 *
 * An unsynced record was never acknowledged, so truncating it is safe. Truncating corrupt data would silently
 * lose acknowledged entries. These checks are stricter than etcd's, which treats any zero chunk in a record
 * as a torn write and so accepts some bit flips.
 */
import { crc32c } from '../../base/crc32c.ts';
import { sectorBytes } from '../../limits.ts';
import { frameLength, lengthFieldBytes, parseRecord, type SegmentReader } from './record.ts';

/** Whether the reader stopped at a torn write, so that the log can safely be truncated there. */
export function isTornTail(reader: SegmentReader): boolean {
  const { bytes, offset, damage } = reader;
  if (damage === null) {
    // The length field is zero but some later bytes are not. This counts as a torn write in two cases,
    // neither of which a single bit flip can cause:
    //
    // - The rest of the sector is zero: the sector was lost.
    // - At least `frameBytesMin` bytes are zero: a write failed and a later one succeeded.
    return isZero(bytes, offset, sectorEnd(offset)) || isZero(bytes, offset, offset + frameBytesMin);
  }
  if (bytes.length - offset < lengthFieldBytes) return true;
  // A length field lies within one sector, so a crash leaves it either intact or zero.
  const length = frameLength(bytes, offset);
  if (length < 0) return false;
  const start = offset + lengthFieldBytes;
  if (headerContradicts(bytes, start, start + length)) return false;
  if (start + length > bytes.length) return true;
  if (!hasLostSector(bytes, offset, start + length)) return false;
  return damage.kind !== 'crcMismatch' || flippedBit(reader, start) === null;
}

export function isZero(bytes: Uint8Array, from: number, to: number): boolean {
  const end = Math.min(to, bytes.length);
  for (let i = from; i < end; i++) if (bytes[i] !== 0) return false;
  return true;
}

/** The size of the smallest frame: a length field and the shortest record, padded. */
const frameBytesMin = 2 * lengthFieldBytes;

function sectorEnd(offset: number): number {
  return (Math.floor(offset / sectorBytes) + 1) * sectorBytes;
}

/** Maximum size of a record's type, crc and length fields. */
const headerBytesMax = 14;

/** Whether the record's header disagrees with the frame length in a way that a lost sector cannot explain. */
function headerContradicts(bytes: Uint8Array, start: number, end: number): boolean {
  const boundary = start % sectorBytes === 0 ? start : sectorEnd(start);
  const record = parseRecord(bytes, start, bytes.length);
  if (record !== null && (record.dataStart <= boundary || !isZero(bytes, boundary, sectorEnd(boundary)))) {
    return record.dataEnd !== end;
  }
  // The header is unreadable, either because it continues into a lost sector or because it is corrupt.
  const straddles = boundary < start + headerBytesMax && isZero(bytes, boundary, sectorEnd(boundary));
  return !straddles;
}

/** Whether the record extends into a sector that is entirely zero. */
function hasLostSector(bytes: Uint8Array, frameStart: number, recordEnd: number): boolean {
  for (let sector = sectorEnd(frameStart); sector < recordEnd; sector += sectorBytes) {
    if (isZero(bytes, sector, sector + sectorBytes)) return true;
  }
  return false;
}

// --- cases where a lost sector and a single bit flip are indistinguishable

/**
 * Recovers a zeroed length field at the very end of a sector. The cause is either a lost sector or one
 * flipped bit in a power-of-two length. Returns the length if a record with a valid CRC follows, otherwise 0.
 * Keeping the record is safe in both cases, and necessary if it was acknowledged.
 */
export function lostLength(reader: SegmentReader): number {
  const { bytes, offset } = reader;
  const start = offset + lengthFieldBytes;
  if (start % sectorBytes !== 0 || start >= bytes.length || frameLength(bytes, offset) !== 0) return 0;
  const record = parseRecord(bytes, start, bytes.length);
  if (record === null || !record.hasData || record.dataEnd > bytes.length) return 0;
  const length = record.dataEnd - start;
  const powerOfTwo = length >= lengthFieldBytes && (length & (length - 1)) === 0;
  const fits = powerOfTwo && crc32c(reader.crc, bytes, record.dataStart, record.dataEnd) === record.crc;
  return fits ? length : 0;
}

/** One bit of a record: the byte's offset in the file (-1 for the CRC field itself) and a bit mask. */
interface Bit {
  readonly offset: number;
  readonly mask: number;
}

/**
 * Finds the one bit whose loss explains a CRC mismatch, if that bit lies in an otherwise zero sector. The
 * cause may be a bit flip, or the loss of a sector that held exactly one set bit. Restoring the bit is safe
 * in both cases. Returns null for any other error.
 */
export function lostBit(reader: SegmentReader): Bit | null {
  const { bytes, offset, damage } = reader;
  if (damage?.kind !== 'crcMismatch') return null;
  const bit = flippedBit(reader, offset + lengthFieldBytes);
  if (bit === null || bit.offset < sectorEnd(offset)) return null;
  const sector = sectorEnd(bit.offset) - sectorBytes;
  return isZero(bytes, sector, sector + sectorBytes) ? bit : null;
}

/**
 * Returns the single flipped bit that explains a CRC mismatch, or null. This matters because a record may
 * legitimately contain a zero sector, and a bit flip elsewhere in it would then look like a torn write.
 *
 * Each bit produces a distinct CRC difference. A real torn write matches one by accident with probability
 * 2^-32 per bit, and is then reported as corruption.
 */
function flippedBit(reader: SegmentReader, start: number): Bit | null {
  const { bytes } = reader;
  const record = parseRecord(bytes, start, bytes.length);
  if (record === null) return null;
  const { dataStart, dataEnd } = record;
  const difference = (crc32c(reader.crc, bytes, dataStart, dataEnd) ^ record.crc) >>> 0;
  if ((difference & (difference - 1)) === 0) return { offset: -1, mask: 0 };
  // Compute each bit's effect on the CRC, starting at the last byte and moving backwards.
  const effects = Array.from({ length: 8 }, (_, bit) => rawStep(1 << bit));
  for (let offset = dataEnd - 1; offset >= dataStart; offset--) {
    for (let bit = 0; bit < 8; bit++) {
      const effect = effects[bit] as number;
      if (effect === difference) return { offset, mask: 1 << bit };
      effects[bit] = ((effect >>> 8) ^ rawStep(effect & 255)) >>> 0;
    }
  }
  return null;
}

const steps = new Uint32Array(256);
const one = new Uint8Array(1);

/**
 * Returns the CRC-32C table entry for a byte: the byte's effect on the checksum without the initial and final
 * inversions.
 */
function rawStep(byte: number): number {
  if (steps[1] === 0) {
    const ofZero = crc32c(0, one);
    for (let i = 1; i < 256; i++) steps[i] = crc32c(0, Uint8Array.of(i)) ^ ofZero;
  }
  return steps[byte] as number;
}
