/**
 * Incremental encoders for large messages. They produce the same bytes as `messageToJson` and
 * `encodeMessage`, but do a bounded amount of work per iteration and never hold the whole encoding.
 */
import { encodeBase64 } from '../base/base64.ts';
import { type ByteString, toBytes } from '../base/bytes.ts';
import { ProtobufWriter } from '../base/protobuf.ts';
import { responseChunkBytes } from '../limits.ts';
import { fieldToJson, isLeftOut, messageToJson } from './json.ts';
import type { MessageSchema, NamedField, RawMessage } from './schema.ts';
import { wireCodec } from './wire.ts';

/**
 * The size that `estimateBytes` adds for each object and array element, so that many tiny items count as a
 * large message.
 */
const itemBytes = 32;

/** Estimates the encoded size of plain data. Stops counting once the estimate exceeds `limit`. */
export function estimateBytes(value: unknown, limit: number): number {
  if (typeof value === 'string') return value.length;
  if (typeof value !== 'object' || value === null) return 0;
  let bytes = itemBytes;
  if (Array.isArray(value)) {
    for (let i = 0; i < value.length && bytes <= limit; i++)
      bytes += itemBytes + estimateBytes(value[i], limit - bytes);
  } else if (bytes <= limit) {
    for (const field of Object.values(value)) bytes += estimateBytes(field, limit - bytes);
  }
  return bytes;
}

/** Part of a field's value: a large message, a large byte string, or a value to encode in one step. */
type Segment =
  | { readonly kind: 'message'; readonly schema: MessageSchema<unknown>; readonly value: unknown }
  | { readonly kind: 'bytes'; readonly value: ByteString }
  /**
   * A value that is encoded in one step. For a repeated field, `value` is an array of consecutive elements.
   */
  | { readonly kind: 'whole'; readonly value: unknown };

function* splitField({ type, repeated }: NamedField, field: unknown, chunkBytes: number): Generator<Segment> {
  const isSplittable =
    type.kind === 'message' || type.kind === 'bytes' || (type.kind === 'string' && repeated);
  if (!isSplittable || estimateBytes(field, chunkBytes) <= chunkBytes) {
    yield { kind: 'whole', value: field };
    return;
  }
  let batch: unknown[] = [];
  let batchBytes = 0;
  for (const value of repeated ? (field as readonly unknown[]) : [field]) {
    const bytes = estimateBytes(value, chunkBytes);
    if (batch.length > 0 && batchBytes + bytes > chunkBytes) {
      yield { kind: 'whole', value: batch };
      batch = [];
      batchBytes = 0;
    }
    // Text is never split, because a cut could fall inside a UTF-8 sequence.
    if (bytes <= chunkBytes || type.kind === 'string') {
      batch.push(value);
      batchBytes += bytes;
    } else if (type.kind === 'bytes') yield { kind: 'bytes', value: value as ByteString };
    else yield { kind: 'message', schema: type.schema() as MessageSchema<unknown>, value };
  }
  if (batch.length > 0) yield { kind: 'whole', value: batch };
}

function* sliceBytes(bytes: ByteString, length: number): Generator<ByteString> {
  for (let at = 0; at < bytes.length; at += length) yield bytes.slice(at, at + length) as ByteString;
}

function fieldsOf<T>({ toFields }: MessageSchema<T>, message: T): RawMessage {
  return toFields === undefined ? (message as RawMessage) : toFields(message);
}

/** Encodes a message as JSON, in chunks that each cover about `chunkBytes` of its data. */
export function* jsonChunks<T>(
  schema: MessageSchema<T>,
  message: T,
  chunkBytes = responseChunkBytes,
): Generator<string> {
  if (estimateBytes(message, chunkBytes) <= chunkBytes) {
    yield messageToJson(schema, message);
    return;
  }
  const fields = fieldsOf(schema, message);
  const present = schema.fields.filter(
    (spec) => fields[spec.name] !== undefined && !isLeftOut(spec, fields[spec.name]),
  );
  yield '{';
  for (const [index, spec] of present.entries()) {
    let separator = `${index === 0 ? '' : ','}"${spec.name}":${spec.repeated ? '[' : ''}`;
    for (const segment of splitField(spec, fields[spec.name], chunkBytes)) {
      yield separator;
      yield* segmentToJson(spec, segment, chunkBytes);
      separator = ',';
    }
    if (spec.repeated) yield ']';
  }
  yield '}';
}

function* segmentToJson(spec: NamedField, segment: Segment, chunkBytes: number): Generator<string> {
  if (segment.kind === 'message') yield* jsonChunks(segment.schema, segment.value, chunkBytes);
  else if (segment.kind === 'whole') {
    const json = fieldToJson(spec, segment.value);
    yield spec.repeated ? json.slice(1, -1) : json;
  } else {
    yield '"';
    // A multiple of three bytes needs no base64 padding, so the slices can be concatenated.
    for (const slice of sliceBytes(segment.value, 3 * Math.ceil(chunkBytes / 3))) yield encodeBase64(slice);
    yield '"';
  }
}

/** A protobuf message whose length is known and whose bytes are encoded on demand. */
export interface MeasuredMessage {
  readonly length: number;
  readonly chunks: Iterable<Uint8Array>;
}

/** A scratch buffer. All messages can share it, because its contents are never needed across a `yield`. */
const scratch = new ProtobufWriter();

/**
 * Computes a message's protobuf length incrementally. Protobuf puts the length before the bytes, so encoding
 * in chunks takes two passes: this one measures, and the returned `chunks` encode. Yields the number of bytes
 * that each step processed.
 */
export function* measureProtobuf<T>(
  schema: MessageSchema<T>,
  message: T,
  chunkBytes = responseChunkBytes,
): Generator<number, MeasuredMessage> {
  const codec = wireCodec(schema);
  const fields = fieldsOf(schema, message);
  const parts: ProtobufPart[] = [];
  let length = 0;
  for (const spec of schema.fields.toSorted((a, b) => a.number - b.number)) {
    if (fields[spec.name] === undefined) continue;
    for (const segment of splitField(spec, fields[spec.name], chunkBytes)) {
      let body: MeasuredMessage | null = null;
      if (segment.kind === 'message')
        body = yield* measureProtobuf(segment.schema, segment.value, chunkBytes);
      if (segment.kind === 'bytes')
        body = { length: segment.value.length, chunks: byteChunks(segment.value, chunkBytes) };
      const writeHead = (): ProtobufWriter => {
        scratch.reset();
        if (body === null) codec.writeField(scratch, spec.number, segment.value);
        else {
          scratch.rawVarint(spec.number * 8 + 2);
          scratch.rawVarint(body.length);
        }
        return scratch;
      };
      const headBytes = writeHead().length;
      parts.push({ writeHead, body });
      length += headBytes + (body?.length ?? 0);
      yield headBytes;
    }
  }
  return { length, chunks: partChunks(parts) };
}

interface ProtobufPart {
  /**
   * Encodes the start of this part: the field's tag and length if `body` follows, and otherwise the whole
   * field.
   */
  readonly writeHead: () => ProtobufWriter;
  readonly body: MeasuredMessage | null;
}

function* partChunks(parts: readonly ProtobufPart[]): Generator<Uint8Array> {
  for (const { writeHead, body } of parts) {
    yield writeHead().finish();
    if (body !== null) yield* body.chunks;
  }
}

function* byteChunks(bytes: ByteString, chunkBytes: number): Generator<Uint8Array> {
  for (const slice of sliceBytes(bytes, chunkBytes)) yield toBytes(slice);
}
