/**
 * The messages of PostgreSQL's frontend/backend protocol, version 3 (chapter "Message Formats" of its
 * manual). decoder.ts splits a connection into messages. This module reads their fields, and
 * encodes them.
 */
import type { ServerError } from './server_error.ts';
import type { PostgresFrame } from './decoder.ts';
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

  constructor({ type, body, start, end }: PostgresFrame) {
    this.type = type;
    this.body = Buffer.from(body.buffer, body.byteOffset, body.length);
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
