import { AssertionError } from './assert.ts';
import { type ByteString, copyBytes, fromBytes, writeByteString } from './bytes.ts';

/**
 * The protocol buffers wire format: tag = field << 3 | type, type 0 varint, 1 fixed64, 2 length-delimited, 5
 * fixed32. Message codecs are built on top, in field order, so that the bytes equal those of etcd's
 * generated Go code.
 */
export class ProtobufError extends Error {
  override readonly name = 'ProtobufError';
}

/**
 * The initial size of a writer's buffer. V8 allocates typed arrays up to this size cheaply on its own heap,
 * whereas larger ones need the system allocator.
 */
const initialCapacity = 64;

/** Appends fields to one growing buffer. Reuse a writer with `reset()`: `finish()` copies the bytes out. */
export class ProtobufWriter {
  private buffer = new Uint8Array(initialCapacity);
  length = 0;

  reset(): void {
    this.length = 0;
  }

  private reserve(bytes: number): void {
    const needed = this.length + bytes;
    if (needed <= this.buffer.length) return;
    const grown = new Uint8Array(Math.max(needed, this.buffer.length * 2));
    grown.set(this.buffer);
    this.buffer = grown;
  }

  /** A bare varint. Negative numbers take ten bytes, as int64 does in protobuf. */
  rawVarint(value: number): void {
    // Fast path: most varints (tags, lengths, flags) fit into one byte.
    if ((value & 0x7f) === value && this.length < this.buffer.length) this.buffer[this.length++] = value;
    else this.longVarint(value);
  }

  private longVarint(value: number): void {
    if (!Number.isSafeInteger(value))
      throw new AssertionError(`varint: expected an integer within 2^53, got ${value}`);
    this.reserve(10);
    if (value < 0) return this.negativeVarint(value);
    let rest = value;
    while (rest >= 0x10000000) {
      this.buffer[this.length++] = (rest & 0x7f) | 0x80;
      rest = Math.floor(rest / 128);
    }
    while (rest >= 0x80) {
      this.buffer[this.length++] = (rest & 0x7f) | 0x80;
      rest >>>= 7;
    }
    this.buffer[this.length++] = rest;
  }

  private negativeVarint(value: number): void {
    let rest = BigInt.asUintN(64, BigInt(value));
    for (let i = 0; i < 9; i++) {
      this.buffer[this.length++] = Number(rest & 0x7fn) | 0x80;
      rest >>= 7n;
    }
    this.buffer[this.length++] = Number(rest);
  }

  rawBytes(bytes: Uint8Array, start = 0, end = bytes.length): void {
    this.reserve(end - start);
    copyBytes(bytes, start, end, this.buffer, this.length);
    this.length += end - start;
  }

  /** Writes the field even when it is 0, as gogo protobuf does for non-nullable proto2 fields. */
  varint(field: number, value: number): void {
    this.rawVarint(field * 8);
    this.rawVarint(value);
  }

  /** Writes the field unless it is 0, as proto3 does. */
  varintNonZero(field: number, value: number): void {
    if (value !== 0) this.varint(field, value);
  }

  /**
   * Writes a uint64 or int64 field whose value may exceed 2^53. Negative numbers are written as two's
   * complement.
   */
  uint64(field: number, value: bigint): void {
    this.rawVarint(field * 8);
    this.reserve(10);
    // Work on two 32-bit halves, because bigint arithmetic is much slower.
    const wide = BigInt.asUintN(64, value);
    let low = Number(wide & 0xffff_ffffn);
    let high = Number(wide >> 32n);
    while (high > 0 || low >= 0x80) {
      this.buffer[this.length++] = (low & 0x7f) | 0x80;
      low = ((low >>> 7) | (high << 25)) >>> 0;
      high >>>= 7;
    }
    this.buffer[this.length++] = low;
  }

  bool(field: number, value: boolean): void {
    this.varint(field, value ? 1 : 0);
  }

  boolTrue(field: number, value: boolean | undefined): void {
    if (value === true) this.varint(field, 1);
  }

  bytes(field: number, bytes: Uint8Array): void {
    this.rawVarint(field * 8 + 2);
    this.rawVarint(bytes.length);
    this.rawBytes(bytes);
  }

  byteString(field: number, text: ByteString): void {
    this.rawVarint(field * 8 + 2);
    this.rawVarint(text.length);
    this.reserve(text.length);
    writeByteString(text, this.buffer, this.length);
    this.length += text.length;
  }

  byteStringNonEmpty(field: number, text: ByteString | undefined): void {
    if (text !== undefined && text.length > 0) this.byteString(field, text);
  }

  /** Writes a nested message: its body is written in place, then moved to make room for its length. */
  message<T>(field: number, value: T, encode: (writer: ProtobufWriter, value: T) => void): void {
    this.rawVarint(field * 8 + 2);
    const start = this.length;
    this.reserve(1);
    this.length++;
    encode(this, value);
    const size = this.length - start - 1;
    if (size < 0x80) {
      this.buffer[start] = size;
      return;
    }
    const extra = varintSize(size) - 1;
    this.reserve(extra);
    this.buffer.copyWithin(start + 1 + extra, start + 1, this.length);
    this.length = start;
    this.rawVarint(size);
    this.length += size;
  }

  /** The internal buffer, without a copy. Its first `length` bytes are valid until the next write. */
  get written(): Uint8Array {
    return this.buffer;
  }

  finish(): Uint8Array {
    return this.buffer.slice(0, this.length);
  }
}

/** Returns the number of an enum value. An unknown value is already a number and is returned unchanged. */
export function enumNumber(names: readonly string[], value: string | number): number {
  return typeof value === 'number' ? value : names.indexOf(value);
}

export function varintSize(value: number): number {
  if (value < 0) return 10;
  let size = 1;
  for (let rest = value; rest >= 0x80; rest = Math.floor(rest / 128)) size++;
  return size;
}

/**
 * Reads the fields of one protobuf message. Call `next()` to advance to a field and check its number in
 * `field`. Then read the value, or `skip()` it.
 */
export class ProtobufReader {
  private readonly buffer: Uint8Array;
  private at: number;
  private readonly end: number;
  field = 0;
  private wireType = 0;

  constructor(buffer: Uint8Array, start = 0, end = buffer.length) {
    this.buffer = buffer;
    this.at = start;
    this.end = end;
  }

  /** The offset of the next byte to read. */
  get position(): number {
    return this.at;
  }

  next(): boolean {
    if (this.at >= this.end) return false;
    const tag = this.rawVarint();
    this.field = Math.floor(tag / 8);
    this.wireType = tag & 7;
    if (this.field === 0) throw new ProtobufError(`invalid field number 0 at byte ${this.at}`);
    return true;
  }

  private byte(): number {
    if (this.at >= this.end) throw new ProtobufError(`unexpected end of message at byte ${this.at}`);
    return this.buffer[this.at++] as number;
  }

  private rawVarint(): number {
    const short = this.shortVarint();
    return short >= 0 ? short : this.longVarint();
  }

  /**
   * Reads a varint of up to four bytes. Returns -1 and consumes nothing if it is longer.
   *
   * This is separate from `longVarint` because once V8 sees a large number in a function, it returns doubles
   * from it. Every term, index and revision field would then be boxed.
   */
  private shortVarint(): number {
    const { buffer, end } = this;
    let value = 0;
    for (let { at } = this, shift = 0; at < end && shift < 28; shift += 7) {
      const byte = buffer[at++] as number;
      value |= (byte & 0x7f) << shift;
      if (byte >= 0x80) continue;
      this.at = at;
      return value;
    }
    return -1;
  }

  private longVarint(): number {
    let value = 0;
    let scale = 1;
    for (let i = 0; i < 10; i++) {
      const byte = this.byte();
      value += (byte & 0x7f) * scale;
      if (byte < 0x80) {
        if (value > Number.MAX_SAFE_INTEGER) throw new ProtobufError(`varint above 2^53 at byte ${this.at}`);
        return value;
      }
      scale *= 128;
    }
    throw new ProtobufError(`varint longer than ten bytes at byte ${this.at}`);
  }

  private expect(wireType: number): void {
    if (this.wireType === wireType) return;
    throw new ProtobufError(`field ${this.field}: expected wire type ${wireType}, found ${this.wireType}`);
  }

  /** Reads an unsigned integer. Throws ProtobufError if it is not below 2^53. */
  uint(): number {
    this.expect(0);
    return this.rawVarint();
  }

  /** Reads an int64. Throws ProtobufError if it is not a safe integer. */
  int(): number {
    const start = this.at;
    const value = this.smallVarint();
    if (value >= 0) return value;
    this.at = start;
    const wide = BigInt.asIntN(64, this.uint64());
    if (wide > BigInt(Number.MAX_SAFE_INTEGER) || wide < BigInt(Number.MIN_SAFE_INTEGER)) {
      throw new ProtobufError(`field ${this.field}: int64 beyond 2^53: ${wide}`);
    }
    return Number(wide);
  }

  /** Reads a uint64, clamped to 2^53 - 1. */
  uintClamped(): number {
    const start = this.at;
    const value = this.smallVarint();
    if (value >= 0) return value;
    this.at = start;
    const wide = this.uint64();
    return wide > BigInt(Number.MAX_SAFE_INTEGER) ? Number.MAX_SAFE_INTEGER : Number(wide);
  }

  /** Reads an int64, clamped to the safe integer range. */
  intClamped(): number {
    const start = this.at;
    const value = this.smallVarint();
    if (value >= 0) return value;
    this.at = start;
    const wide = BigInt.asIntN(64, this.uint64());
    if (wide > BigInt(Number.MAX_SAFE_INTEGER)) return Number.MAX_SAFE_INTEGER;
    return wide < BigInt(Number.MIN_SAFE_INTEGER) ? Number.MIN_SAFE_INTEGER : Number(wide);
  }

  /** Reads a varint without using slow bigints. Returns -1 if it is not below 2^53. */
  private smallVarint(): number {
    this.expect(0);
    const short = this.shortVarint();
    if (short >= 0) return short;
    let value = 0;
    let scale = 1;
    for (let i = 0; i < 8; i++) {
      const byte = this.byte();
      value += (byte & 0x7f) * scale;
      if (byte < 0x80) return value <= Number.MAX_SAFE_INTEGER ? value : -1;
      scale *= 128;
    }
    return -1;
  }

  /** Reads a varint and truncates it to int32, as Go's generated code does. */
  private int32(): number {
    const start = this.at;
    const value = this.smallVarint();
    if (value >= 0) return value | 0;
    this.at = start;
    return Number(BigInt.asIntN(32, this.uint64()));
  }

  /** Reads an enum value. Returns its name, or its number if the value is unknown. */
  enumValue<Name extends string>(names: readonly Name[]): Name | number {
    const value = this.int32();
    return names[value] ?? value;
  }

  /**
   * Reads a repeated enum field: all values if the field is packed (the proto3 default), otherwise the next
   * value.
   */
  enumValues<Name extends string>(names: readonly Name[]): (Name | number)[] {
    if (this.wireType === 0) return [this.enumValue(names)];
    const inner = this.message();
    const values: (Name | number)[] = [];
    while (inner.at < inner.end) values.push(inner.enumValue(names));
    return values;
  }

  /** Reads a uint64 with full precision, such as an etcd member id. */
  uint64(): bigint {
    this.expect(0);
    let low = 0;
    let high = 0;
    for (let shift = 0; shift < 70; shift += 7) {
      const byte = this.byte();
      const bits = byte & 0x7f;
      if (shift <= 28) low |= bits << shift;
      if (shift === 28) high = bits >> 4;
      else if (shift > 28) high |= bits << (shift - 32);
      if (byte < 0x80) {
        const least = BigInt(low >>> 0);
        return high === 0 ? least : (BigInt(high >>> 0) << 32n) | least;
      }
    }
    throw new ProtobufError(`varint longer than ten bytes at byte ${this.at}`);
  }

  /** Reads a bool. Any number other than 0 is true. */
  bool(): boolean {
    return this.uintClamped() !== 0;
  }

  /** A view of the field's bytes, not a copy. */
  bytes(): Uint8Array {
    const start = this.delimited();
    return this.buffer.subarray(start, this.at);
  }

  byteString(): ByteString {
    const start = this.delimited();
    return fromBytes(this.buffer, start, this.at);
  }

  /** A reader over the nested message of this field. */
  message(): ProtobufReader {
    const start = this.delimited();
    return new ProtobufReader(this.buffer, start, this.at);
  }

  private delimited(): number {
    this.expect(2);
    const length = this.rawVarint();
    const start = this.at;
    if (length > this.end - start) {
      throw new ProtobufError(`field ${this.field}: ${length} bytes announced, ${this.end - start} left`);
    }
    this.at += length;
    return start;
  }

  skip(): void {
    if (this.wireType === 0) this.uint64();
    else if (this.wireType === 2) this.delimited();
    else if (this.wireType === 1) this.advance(8);
    else if (this.wireType === 5) this.advance(4);
    else if (this.wireType === 3) this.skipGroup();
    else throw new ProtobufError(`field ${this.field}: unknown wire type ${this.wireType}`);
  }

  /**
   * Skips a group, proto2's deprecated form of a nested message: the fields between a start tag and an end
   * tag.
   */
  private skipGroup(): void {
    for (let depth = 1; depth > 0;) {
      if (!this.next()) throw new ProtobufError(`field ${this.field}: unexpected end of group`);
      if (this.wireType === 3) depth++;
      else if (this.wireType === 4) depth--;
      else this.skip();
    }
  }

  private advance(bytes: number): void {
    if (bytes > this.end - this.at) throw new ProtobufError(`field ${this.field}: unexpected end of message`);
    this.at += bytes;
  }
}
