/**
 * The messages of PostgreSQL's frontend/backend protocol, version 3 (chapter "Message Formats" of its manual).
 * A message is a type byte, a 32-bit length that includes itself, and a body. The client's first messages have
 * no type byte.
 */
import type { ServerError } from './server_error.ts';
import type { ByteRange } from '../../trace/sql.ts';

/** The port on which the servers listen. */
export const postgresPort = 5432;
/** The first field of a startup message: version 3.0. Other values of its upper half mark other requests. */
export const protocolVersion = 3 << 16;

/** The type OIDs that detcd decodes. They are fixed in pg_type.dat. */
export const TypeOid = {
  bool: 16,
  int8: 20,
  int2: 21,
  int4: 23,
  oid: 26,
  json: 114,
  float4: 700,
  float8: 701,
  numeric: 1700,
  uuid: 2950,
  jsonb: 3802,
} as const;

/** A column of a result. */
export interface Column {
  readonly name: string;
  readonly type: number;
}

/** One message, whose fields are read in order. Reading past its end throws RangeError. */
export class Message implements ByteRange {
  /** Empty for a message without a type byte. */
  readonly type: string;
  readonly start: number;
  readonly end: number;
  private readonly body: Buffer;
  private at = 0;

  constructor(type: string, body: Buffer, start: number, end: number) {
    this.type = type;
    this.body = body;
    this.start = start;
    this.end = end;
  }

  byte(): string {
    return String.fromCharCode(this.body.readUInt8(this.at++));
  }

  uint16(): number {
    return this.body.readUInt16BE((this.at += 2) - 2);
  }

  int32(): number {
    return this.body.readInt32BE((this.at += 4) - 4);
  }

  string(): string {
    const [start, end] = [this.at, this.body.indexOf(0, this.at)];
    if (end < 0) throw new RangeError('a string has no terminator');
    this.at = end + 1;
    return this.body.toString('utf8', start, end);
  }

  /** Reads a 16-bit count, and then that many items. */
  list<Item>(read: () => Item): Item[] {
    return Array.from({ length: this.uint16() }, read);
  }

  /** Reads the values of a DataRow or a Bind. */
  values(): (Buffer | null)[] {
    return this.list(() => {
      const length = this.int32();
      return length < 0 ? null : this.body.subarray(this.at, (this.at += length));
    });
  }

  /** Reads a RowDescription. */
  columns(): Column[] {
    return this.list(() => {
      const name = this.string();
      this.at += 6; // The table and the column's number in it.
      const type = this.int32();
      this.at += 8; // The type's size and modifier, and the format.
      return { name, type };
    });
  }

  /** Reads an ErrorResponse. */
  error(): ServerError {
    const fields = new Map<string, string>();
    for (let code = this.byte(); code !== '\0'; code = this.byte()) fields.set(code, this.string());
    return {
      code: fields.get('C') ?? '',
      message: fields.get('M') ?? '',
      detail: fields.get('D'),
      hint: fields.get('H'),
      context: fields.get('W'),
      position: fields.has('P') ? Number(fields.get('P')) : undefined,
    };
  }
}

/** Splits one direction of a connection into messages. */
export class MessageReader {
  /** The number of bytes that have been taken. */
  offset = 0;
  private chunks: Buffer[] = [];
  private length = 0;

  /** Adds a copy of the bytes. */
  push(bytes: Uint8Array): void {
    this.chunks.push(Buffer.from(bytes));
    this.length += bytes.length;
  }

  /** Returns the next message, or null until it is complete. Throws RangeError for an invalid length. */
  next(hasType = true): Message | null {
    const typeBytes = hasType ? 1 : 0;
    const header = this.peek(typeBytes + 4);
    if (header === null) return null;
    const length = header.readInt32BE(typeBytes);
    if (length < 4) throw new RangeError('a message is shorter than its header');
    const start = this.offset;
    const bytes = this.take(typeBytes + length);
    if (bytes === null) return null;
    const type = bytes.toString('latin1', 0, typeBytes);
    return new Message(type, bytes.subarray(typeBytes + 4), start, this.offset);
  }

  /** Returns the next `count` bytes, or null until there are that many. */
  take(count: number): Buffer | null {
    const bytes = this.peek(count);
    if (bytes === null) return null;
    if (bytes.length === count) this.chunks.shift();
    else this.chunks[0] = bytes.subarray(count);
    this.length -= count;
    this.offset += count;
    return bytes.subarray(0, count);
  }

  /** Returns the first chunk, after making it at least `count` bytes long. */
  private peek(count: number): Buffer | null {
    if (this.length < count) return null;
    if ((this.chunks[0] as Buffer).length < count) this.chunks = [Buffer.concat(this.chunks)];
    return this.chunks[0] as Buffer;
  }
}

/** Encodes a message. A string gets its terminator, and a number has 32 bits. */
export function encode(type: string, ...fields: readonly (string | number | Uint8Array)[]): Buffer {
  const parts = fields.map((field) =>
    typeof field === 'string' ? Buffer.from(`${field}\0`) : typeof field === 'number' ? int32(field) : field,
  );
  const length = parts.reduce((sum, part) => sum + part.length, 4);
  return Buffer.concat([Buffer.from(type), int32(length), ...parts]);
}

/** Encodes a 16-bit field. */
export function uint16(value: number): Uint8Array {
  return Uint8Array.of(value >> 8, value);
}

function int32(value: number): Uint8Array {
  return Uint8Array.of(value >> 24, value >> 16, value >> 8, value);
}
