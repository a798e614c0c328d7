/**
 * The WAL format: segment files of framed records, compatible with etcd.
 *
 * A frame is a length field, a walpb.Record and zero padding to a multiple of 8 bytes, so that a length field
 * never straddles two sectors. This is an entry with term 1, index 1 and data "x" at the start of a CRC
 * chain:
 *
 *     13 00 00 00 00 00 00 85              19 bytes of record, then 5 of padding (0x80 + 5)
 *     08 02                                type 2: entry
 *     10 dd ed d7 89 0a                    CRC of all record data so far, including this record's
 *     1a 09  08 00 10 01 18 01 22 01 78    9 bytes of data: raftpb.Entry
 *     00 00 00 00 00
 *
 * The CRCs are chained, so a lost, duplicated or foreign record breaks the chain. Each segment starts with a
 * crc record that continues the chain, followed by the WAL's metadata. The CRC does not cover the type and
 * length fields. Readers therefore accept only the canonical encoding, and `replay.ts` validates the order of
 * records.
 */
import { copyBytes, emptyBytes, equalBytes, hexDigits, writeUint64 } from '../../base/bytes.ts';
import { crc32c } from '../../base/crc32c.ts';
import { type NodeIdTable, noNode } from '../../base/ids.ts';
import { ProtobufError, ProtobufReader, ProtobufWriter } from '../../base/protobuf.ts';
import { walFrameAlignmentBytes } from '../../limits.ts';
import { type Entry, EntryType, type HardState } from '../../raft/entry.ts';
import { writeEntry } from '../../raft/wire.ts';

// --- segment files

/** A segment file's sequence number, and the index that followed the last entry when the file was created. */
export interface SegmentName {
  readonly sequence: number;
  readonly firstIndex: number;
}

const pattern = /^([0-9a-f]{16})-([0-9a-f]{16})\.wal$/;

/** Formats a segment's file name: `<sequence>-<firstIndex>.wal`, both in 16 hex digits. */
export function formatSegmentName({ sequence, firstIndex }: SegmentName): string {
  return `${hexDigits(sequence, 16)}-${hexDigits(firstIndex, 16)}.wal`;
}

/** Parses a segment's file name. Returns null if it is not `<sequence>-<firstIndex>.wal`. */
export function parseSegmentName(name: string): SegmentName | null {
  const match = pattern.exec(name);
  if (match === null) return null;
  const segment = {
    sequence: Number.parseInt(match[1] ?? '', 16),
    firstIndex: Number.parseInt(match[2] ?? '', 16),
  };
  const safe = Number.isSafeInteger(segment.sequence) && Number.isSafeInteger(segment.firstIndex);
  return safe ? segment : null;
}

// --- writing frames

/** etcd's walpb record types. */
export const RecordType = { metadata: 1, entry: 2, state: 3, crc: 4, snapshot: 5 } as const;
export type RecordType = (typeof RecordType)[keyof typeof RecordType];
const recordTypeMax = 5;
export const lengthFieldBytes = 8;
const paddedFlag = 0x80;

/** Protobuf tags of walpb.Record: 1 type, 2 crc, 3 data. */
const tagType = 0x08;
const tagCrc = 0x10;
const tagData = 0x1a;

const initialCapacity = 1024;

/** Appends frames to a buffer and carries the chain of checksums from record to record. */
export class FrameWriter {
  /** Checksum of all data so far in the chain. */
  crc: number;
  length = 0;
  private buffer = new Uint8Array(initialCapacity);

  constructor(crc: number) {
    this.crc = crc;
  }

  /**
   * Returns the frames written since the last `clear`. The result is a view of the buffer, valid until the
   * next write.
   */
  view(): Uint8Array {
    return this.buffer.subarray(0, this.length);
  }

  clear(): void {
    this.length = 0;
  }

  /**
   * Appends a record with the first `dataBytes` of `data`. Null data (a crc record) omits the field and
   * leaves the CRC unchanged.
   */
  append(type: RecordType, data: Uint8Array | null, dataBytes = data?.length ?? 0): void {
    if (data !== null) this.crc = crc32c(this.crc, data, 0, dataBytes);
    const start = this.length;
    this.reserve(lengthFieldBytes + 2 + 6 + 6 + dataBytes + walFrameAlignmentBytes);
    this.length += lengthFieldBytes;
    this.byte(tagType);
    this.byte(type);
    this.byte(tagCrc);
    this.varint(this.crc);
    if (data !== null) {
      this.byte(tagData);
      this.varint(dataBytes);
      copyBytes(data, 0, dataBytes, this.buffer, this.length);
      this.length += dataBytes;
    }
    this.finishFrame(start);
  }

  private finishFrame(start: number): void {
    const { buffer } = this;
    const recordBytes = this.length - start - lengthFieldBytes;
    writeUint64(buffer, start, recordBytes);
    const padding = paddingOf(recordBytes);
    buffer[start + lengthFieldBytes - 1] = padding === 0 ? 0 : paddedFlag | padding;
    for (let i = 0; i < padding; i++) buffer[this.length++] = 0;
  }

  private byte(value: number): void {
    this.buffer[this.length++] = value;
  }

  private varint(value: number): void {
    let rest = value;
    while (rest >= 0x80) {
      this.buffer[this.length++] = (rest & 0x7f) | 0x80;
      rest >>>= 7;
    }
    this.buffer[this.length++] = rest;
  }

  private reserve(bytes: number): void {
    const needed = this.length + bytes;
    if (needed <= this.buffer.length) return;
    const grown = new Uint8Array(Math.max(needed, this.buffer.length * 2));
    grown.set(this.buffer.subarray(0, this.length));
    this.buffer = grown;
  }
}

function paddingOf(recordBytes: number): number {
  return (walFrameAlignmentBytes - (recordBytes % walFrameAlignmentBytes)) % walFrameAlignmentBytes;
}

// --- reading frames

/**
 * Returns the record length of the frame at `at`, 0 at the end of the log, or -1 for an invalid length field.
 */
export function frameLength(bytes: Uint8Array, at: number): number {
  let length = 0;
  for (let i = lengthFieldBytes - 2; i >= 0; i--) length = length * 256 + (bytes[at + i] as number);
  const top = bytes[at + lengthFieldBytes - 1] as number;
  if (length === 0 && top === 0) return 0;
  if (!Number.isSafeInteger(length)) return -1;
  const padding = paddingOf(length);
  return length > 0 && top === (padding === 0 ? 0 : paddedFlag | padding) ? length : -1;
}

/** A record's header fields and the position of its data in the file. */
interface RecordLayout {
  readonly type: RecordType;
  readonly crc: number;
  readonly hasData: boolean;
  readonly dataStart: number;
  readonly dataEnd: number;
}

/**
 * Parses the record at `start`, reading no further than `limit`. Returns null unless it has etcd's canonical
 * encoding (same fields, same order, shortest varints). The header has no checksum, so any other encoding
 * counts as corruption.
 */
export function parseRecord(bytes: Uint8Array, start: number, limit: number): RecordLayout | null {
  const type = start + 1 < limit ? (bytes[start + 1] as number) : 0;
  if (bytes[start] !== tagType || type < 1 || type > recordTypeMax) return null;
  if (start + 2 >= limit || bytes[start + 2] !== tagCrc) return null;
  const crc = readVarint(bytes, start + 3, limit);
  if (crc < 0 || crc > 0xffffffff) return null;
  const dataTag = start + 3 + varintBytes(crc);
  if (type === RecordType.crc) {
    return { type, crc, hasData: false, dataStart: dataTag, dataEnd: dataTag };
  }
  if (dataTag >= limit || bytes[dataTag] !== tagData) return null;
  const length = readVarint(bytes, dataTag + 1, limit);
  if (length < 0) return null;
  const dataStart = dataTag + 1 + varintBytes(length);
  return { type: type as RecordType, crc, hasData: true, dataStart, dataEnd: dataStart + length };
}

/** Reads a varint of up to five bytes. Returns -1 if it is longer, truncated or not in its shortest form. */
function readVarint(bytes: Uint8Array, at: number, limit: number): number {
  let value = 0;
  let scale = 1;
  for (let i = 0; i < 5 && at + i < limit; i++) {
    const byte = bytes[at + i] as number;
    value += (byte & 0x7f) * scale;
    if (byte < 0x80) return byte === 0 && i > 0 ? -1 : value;
    scale *= 128;
  }
  return -1;
}

function varintBytes(value: number): number {
  let size = 1;
  for (let rest = value; rest >= 0x80; rest = Math.floor(rest / 128)) size++;
  return size;
}

/** The error that stopped a reader before the end of the log. */
interface Damage {
  readonly kind: Extract<WalErrorKind, 'badFrame' | 'torn' | 'badRecord' | 'crcMismatch'>;
  readonly expected: string;
  readonly found: string;
}

/**
 * Iterates over the frames of one segment. `next()` loads the next record into the fields. It returns false
 * at the end of the log or on corruption, leaving `offset` at the unreadable frame.
 */
export class SegmentReader {
  readonly bytes: Uint8Array;
  /** Start of the frame that `next` reads next. */
  offset = 0;
  /** Start of the frame that was read last. */
  frameStart = 0;
  /** Checksum of the chain up to the record that was read last. */
  crc: number;
  damage: Damage | null = null;
  type: RecordType = RecordType.crc;
  hasData = false;
  data: Uint8Array;

  constructor(bytes: Uint8Array, crc: number) {
    this.bytes = bytes;
    this.crc = crc;
    this.data = bytes.subarray(0, 0);
  }

  next(): boolean {
    const { bytes, offset } = this;
    const left = bytes.length - offset;
    if (left === 0) return false;
    if (left < lengthFieldBytes)
      return this.stop('torn', `a frame of ${lengthFieldBytes} bytes or more`, left);
    const length = frameLength(bytes, offset);
    if (length === 0) return false;
    if (length < 0) return this.stop('badFrame', 'a length and its padding', hex(bytes, offset));
    const start = offset + lengthFieldBytes;
    const end = start + length + paddingOf(length);
    if (end > bytes.length) return this.stop('torn', `${end - offset} bytes`, left);
    const record = parseRecord(bytes, start, start + length);
    if (record?.dataEnd !== start + length) {
      return this.stop('badRecord', `a record of ${length} bytes`, hex(bytes, start));
    }
    const { type, dataStart, dataEnd } = record;
    // A crc record carries the checksum from which the chain continues. `Replay` checks that such a record is
    // allowed at this position.
    const crc = type === RecordType.crc ? record.crc : crc32c(this.crc, bytes, dataStart, dataEnd);
    if (crc !== record.crc) return this.stop('crcMismatch', formatCrc(crc), formatCrc(record.crc));
    this.crc = crc;
    this.type = type;
    this.hasData = record.hasData;
    this.data = bytes.subarray(dataStart, dataEnd);
    this.frameStart = offset;
    this.offset = end;
    return true;
  }

  private stop(kind: Damage['kind'], expected: string, found: string | number): false {
    this.damage = { kind, expected, found: typeof found === 'number' ? `${found} bytes` : found };
    return false;
  }
}

export function formatCrc(crc: number): string {
  return `crc ${hexDigits(crc, 8)}`;
}

function hex(bytes: Uint8Array, at: number): string {
  let text = '';
  for (let i = at; i < Math.min(at + lengthFieldBytes, bytes.length); i++) {
    text += hexDigits(bytes[i] as number, 2);
  }
  return `bytes ${text}`;
}

// --- record payloads

/**
 * Encodes an entry for the WAL. An empty conf change keeps its empty data field. Otherwise its bytes would
 * equal those of a hard state, and only the record type, which has no checksum, would distinguish them.
 */
export function writeWalEntry(writer: ProtobufWriter, entry: Entry): void {
  writeEntry(writer, entry);
  if (entry.type !== EntryType.normal && entry.data.length === 0) writer.bytes(4, emptyBytes);
}

/** Encodes and decodes raftpb.HardState, mapping the vote to and from its 64-bit member id. */
export interface HardStateCodec {
  readonly read: (reader: ProtobufReader) => HardState;
  readonly write: (writer: ProtobufWriter, state: HardState) => void;
}

export function hardStateCodec(ids: NodeIdTable): HardStateCodec {
  return {
    read(reader) {
      let term = 0;
      let vote = noNode;
      let commit = 0;
      while (reader.next()) {
        if (reader.field === 1) term = reader.uint();
        else if (reader.field === 2) vote = ids.read(reader);
        else if (reader.field === 3) commit = reader.uint();
        else reader.skip();
      }
      return { term, vote, commit };
    },
    write(writer, state) {
      writer.varint(1, state.term);
      ids.write(writer, 2, state.vote);
      writer.varint(3, state.commit);
    },
  };
}

/** The WAL record of a snapshot (walpb.Snapshot). */
export interface SnapshotMark {
  readonly index: number;
  readonly term: number;
}

export function writeSnapshotMark(writer: ProtobufWriter, mark: SnapshotMark): void {
  writer.varint(1, mark.index);
  writer.varint(2, mark.term);
}

/**
 * Decodes a snapshot record. etcd 3.5 and later add the cluster configuration in an extra field, which is
 * skipped.
 */
export function readSnapshotMark(reader: ProtobufReader): SnapshotMark {
  let index = 0;
  let term = 0;
  while (reader.next()) {
    if (reader.field === 1) index = reader.uint();
    else if (reader.field === 2) term = reader.uint();
    else reader.skip();
  }
  return { index, term };
}

const scratch = new ProtobufWriter();

/**
 * Decodes a value, and returns null unless re-encoding it gives the same bytes. This detects a corrupted
 * record type, since protobuf would otherwise parse the bytes as the wrong type without an error. A number
 * that is 0 may be absent, because etcd 3.7 omits the fields that it has not set.
 */
export function decodedExactly<Value>(
  read: (reader: ProtobufReader) => Value,
  write: (writer: ProtobufWriter, value: Value) => void,
  bytes: Uint8Array,
): Value | null {
  try {
    const value = read(new ProtobufReader(bytes));
    scratch.reset();
    write(scratch, value);
    const isExact =
      equalBytes(bytes, scratch.written, scratch.length) || lacksOnlyZeros(bytes, scratch.finish());
    return isExact ? value : null;
  } catch (error) {
    if (error instanceof ProtobufError) return null;
    throw error;
  }
}

/** Whether `bytes` is the message `full` without some of its varint fields that are 0. */
function lacksOnlyZeros(bytes: Uint8Array, full: Uint8Array): boolean {
  const reader = new ProtobufReader(full);
  let at = 0;
  for (let start = 0; reader.next(); start = reader.position) {
    reader.skip();
    const field = full.subarray(start, reader.position);
    const isZero = field.length === 2 && ((field[0] as number) & 7) === 0 && field[1] === 0;
    if (equalBytes(bytes.subarray(at, at + field.length), field)) at += field.length;
    else if (!isZero) return false;
  }
  return at === bytes.length;
}

// --- errors

export type WalErrorKind =
  /** There is no write-ahead log in the directory. */
  | 'notFound'
  /** A file between the first and the last is missing. */
  | 'missingSegment'
  /** A record's data does not match the CRC chain. */
  | 'crcMismatch'
  /**
   * A record is truncated or has a zeroed sector, in a place where a crash cannot cause that. A crash can
   * tear only the end of the last file.
   */
  | 'torn'
  /** A frame has an invalid length field. */
  | 'badFrame'
  /** A record is malformed or out of place. */
  | 'badRecord'
  /** An entry's index is beyond the end of the log. */
  | 'gap'
  /** Two metadata records differ. */
  | 'metadataConflict'
  /**
   * The WAL has no record of the snapshot that recovery starts from, or the snapshot's index is above the
   * WAL's commit index.
   */
  | 'snapshotNotFound'
  /** The WAL's record of the snapshot that recovery starts from has a different term. */
  | 'snapshotMismatch';

// etcd's wording for these errors, so that users can search for them.
const etcdTexts: Partial<Record<WalErrorKind, string>> = {
  snapshotNotFound: 'snapshot not found',
  snapshotMismatch: 'snapshot mismatch',
};

/** A corrupt or missing WAL. The message has the path, the offset, and what was expected and found. */
export class WalError extends Error {
  override readonly name = 'WalError';
  readonly kind: WalErrorKind;
  readonly path: string;
  /** The offset of the frame in its file. */
  readonly offsetBytes: number;
  readonly expected: string;
  readonly found: string;

  constructor(kind: WalErrorKind, path: string, offsetBytes: number, expected: string, found: string) {
    super(
      `wal: ${etcdTexts[kind] ?? kind} in ${path} at byte ${offsetBytes}: expected ${expected}, found ${found}`,
    );
    this.kind = kind;
    this.path = path;
    this.offsetBytes = offsetBytes;
    this.expected = expected;
    this.found = found;
  }
}
